//! Client of the Quorate cluster agent.
//!
//! [`Client`] talks to any of several agents of one cluster: a call that one of them does not answer is tried on the
//! next, within a deadline, where the method allows it. [`Client::watch_membership`] and [`Client::watch_events`] give
//! streams that reconnect and resume by themselves, on whichever agent answers, without a gap or a duplicate.
//!
//! ```no_run
//! # async fn run() -> Result<(), quorate::Error> {
//! let client = quorate::Client::connect(["127.0.0.1:7401", "127.0.0.1:7402"]).await?;
//! let answer = client.view().await?;
//! for member in answer.view.unwrap_or_default().members {
//!     println!("{}", member.node_name);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! Requests and responses are the generated types of the schema, re-exported as [`v1`]; their comments are the
//! contract.
//! Programs that use shared resources take part in recovery after a change of the cluster with [`Client::participate`].
//!
//! Everything runs on tokio. Dropping a future or a stream cancels its call. One task is spawned for each open [`Session`],
//! which keeps it alive and ends with it, one for each [`Cache`] and [`QuorumLease`], and one that probes an agent while calls wait there.
//! (The HTTP/2 connections are driven by tasks of the transport; they end with the last clone of the client.)

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

mod access;
mod address;
mod admission;
mod attempt;
mod backup;
mod barrier;
mod cache;
mod client;
mod clock;
mod election;
mod error;
mod fencing;
mod held;
mod key;
mod liveness;
mod lock;
mod lookup;
mod name;
mod observe;
mod options;
mod pages;
mod participant;
mod pool;
mod probe;
mod quorum_lease;
mod rate_limit;
mod reason;
mod recovery;
mod request;
mod retry;
mod role;
mod rotation;
mod session;
mod staleness;
mod streamed;
mod tls;
mod uncertainty;
mod upgrade;
mod value;
mod watch;

pub use attempt::Attempt;
pub use backup::{BackupOptions, BackupReader};
pub use cache::Cache;
pub use client::Client;
pub use error::{Cause, Error, OptionsError, Refusal, Tried};
pub use held::Held;
pub use lookup::LookupOptions;
pub use observe::AttemptReport;
pub use options::ClientOptions;
pub use participant::{Notice, Participant, ParticipantOptions, PhaseError};
pub use quorate_proto::{ERROR_DOMAIN, v1};
pub use quorate_tls::{Fault, FileError};
pub use quorum_lease::QuorumLease;
pub use rate_limit::retry_at_limit;
pub use reason::Reason;
pub use retry::Safety;
pub use session::{Loss, Session, SessionOptions};
pub use tls::TlsOptions;
pub use tonic::Code;
pub use value::{ReadOptions, ValueRange, new_period};
pub use watch::{EventWatchOptions, MembershipWatchOptions, NameWatchOptions, ValueWatchOptions, Watch, WatchStatus};
