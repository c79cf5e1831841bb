//! Access control in the agent: identifies callers, keeps the rules up to date, and audits calls. The core makes the
//! decisions.
//!
//! ```text
//!   connection, metadata --identity--> Credentials --+
//!   schema --methods--> right -----------------------+--> Permit (one for each call) --> report, audit, limits
//!   cluster database, leader, file --> AccessPolicy -+
//! ```
//!
//! Each level of an agent has one [`Gate`], which holds these parts. The crate also admits nodes ([`admission`]) and monitors
//! certificate files ([`certificates`]). It serves no gRPC: `quorate-agent-api` asks it for a [`Permit`] for each call.

pub mod admission;
mod audit;
pub mod certificates;
mod connections;
mod error;
mod expiry;
mod file;
mod gate;
mod identity;
mod limits;
mod methods;
pub mod peer_requests;
mod permit;
mod policy;
mod remedy;
mod report;

pub use self::{
    error::AccessError,
    gate::{ApiTrust, Gate, GateOptions},
    identity::{BrowserCaller, VerifiedCredentials},
    limits::WatchGuard,
    methods::Method,
    permit::Permit,
    report::MAX_KINDS,
};
