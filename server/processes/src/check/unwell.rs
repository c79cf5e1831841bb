//! Error type of health checks.

use std::time::Duration;

/// Reason why a health check failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unwell {
    /// The check timed out.
    #[error("no answer within {}", humantime::format_duration(*.0))]
    Late(Duration),
    /// The connection failed.
    #[error("cannot connect to {to}: {why}")]
    Unreachable {
        /// The address.
        to: String,
        /// The reason.
        why: String,
    },
    /// The service gave an unexpected response.
    #[error("{0}")]
    Answer(String),
    /// The check itself cannot be run.
    #[error("the check cannot be made: {0}")]
    Check(String),
}
