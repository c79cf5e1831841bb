//! Deterministic cluster simulator: many cores in one process, with a virtual clock, network and disks driven by a
//! seed.
//!
//! ```text
//!   random faults --> World: queue of events, hosts, network, disks --> Checkers of the invariants
//! ```
//!
//! The same seed always gives the same run, frame by frame. [`run::random`] generates a cluster and a series of faults,
//! and checks the invariants at every step. `quorate-sim --seed N --trace` shows the run.

pub mod check;
mod config;
pub mod containment;
pub mod dice;
pub mod disk;
pub mod episode;
pub mod fault;
pub mod hierarchy;
pub mod host;
pub mod maintenance;
pub mod moves;
pub mod network;
mod plan;
pub mod replacement;
pub mod returns;
pub mod run;
pub mod site;
pub mod storm;
pub mod values;
pub mod world;
