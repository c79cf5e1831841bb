//! The result of probing an agent, which the calls of one connection share.

use std::sync::Mutex;

use tokio::sync::watch;

/// The result of the last probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Liveness {
    Current,
    /// The agent answers, but is cut off or has not joined.
    Stale,
    Silent,
}

/// The probe of one connection.
#[derive(Debug, Default)]
pub(crate) struct Prober(pub(crate) Mutex<Option<watch::Sender<Liveness>>>);
