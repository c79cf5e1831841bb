//! The core of Quorate: membership, quorum, coordination and recovery as pure state machines, without I/O.
//!
//! Events pass up through the layers, and effects pass down. No layer names a higher layer, and only [`node`] knows
//! them all:
//!
//! ```text
//!   recovery      services and programs, level by level after each change
//!   coordination  sessions, names, barriers: a log in memory, copied to all members
//!   quorum        voters, lease, epoch; a consensus library replicates the cluster database
//!   integration   membership: link states in, agreed member lists (views) out
//!   discovery     addresses in, peers to link to out
//!   link          channels bound into one ordered stream to a peer
//!   channel       heartbeats, up or down, round-trip time
//! ```
//!
//! A cluster can itself be a node of a cluster of clusters ([`seat`]).
//!
//! The core never waits, opens, spawns or reads a clock. The crate is `no_std`, and the checks build it for a target
//! without sockets and without a clock. [`Node::handle`] takes the time and an event, and returns effects. The same
//! code runs in the agent and in the simulator.
//!
//! Codes such as Q7 in comments and test names are the invariants of `docs/internals/invariants.md`.

#![no_std]

extern crate alloc;

pub mod access;
pub mod channel;
pub mod coordination;
pub mod database;
pub mod discovery;
pub mod integration;
pub mod link;
pub mod node;
pub mod quorum;
pub mod recovery;
pub mod request;
pub mod seat;
pub mod settings;
pub mod status;
pub mod types;
pub mod values;
pub mod wire;

pub use discovery::STORED_PEERS_SOURCE;
pub use node::{
    Command, DepartureKind, DepartureVerdict, DurableState, Effect, Event, LogEvent, Node, NotReady, Outcome,
    Publication, Readiness, StaleReason, Timer,
};
pub use settings::{Settings, SettingsError};
