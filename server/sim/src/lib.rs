//! Deterministic cluster simulator: many cores in one process, with a virtual clock, network and disks driven by a
//! seed.
//!
//! ```text
//!   random faults --> World: queue of events, hosts, network, disks --> Checkers of the invariants
//! ```
//!
//! The same seed always gives the same run, frame by frame. [`run::random`] generates a cluster and a series of faults,
//! and checks the invariants at every step. `quorate-sim --seed N --trace` shows the run. A [`scenario`] plays
//! one story of services and faults instead.

pub mod check;
mod config;
pub mod containment;
mod cost;
pub mod disk;
pub mod episode;
pub mod fault;
pub mod hierarchy;
pub mod host;
mod injection;
pub mod maintenance;
pub mod network;
mod repair;
pub mod replacement;
pub mod rng;
mod roles;
pub mod run;
pub mod scenario;
pub mod seat_moves;
pub mod site;
pub mod stale_disk;
pub mod storm;
pub mod values;
pub mod world;
