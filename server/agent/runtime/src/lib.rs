//! Runs the pure core: the driver turns I/O into the core's events, and the core's effects into I/O.
//!
//! ```text
//!   callers --Handle--> driver --> consensus --> values      requests: the typed path from any agent to the leader
//!   peers, timers ----> (core) --> subscribers, metrics
//! ```
//!
//! This crate knows neither gRPC clients nor access rules. Its callers attach their access decisions to requests.

pub mod consensus;
pub mod details;
pub mod driver;
pub mod members;
pub mod metrics;
pub mod recovery_status;
pub mod requests;
pub mod sampling;
pub mod subscribers;
pub mod values;
