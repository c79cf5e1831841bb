//! Error type of health checks.

use std::time::Duration;

/// Reason why a health check failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CheckError {
    /// The check timed out.
    #[error("no answer within {}", humantime::format_duration(*.0))]
    Timeout(Duration),
    /// The connection failed.
    #[error("cannot connect to {target}: {reason}")]
    Unreachable {
        /// The address.
        target: String,
        /// The reason.
        reason: String,
    },
    /// The service gave an unexpected response.
    #[error("{0}")]
    BadResponse(String),
    /// The check itself cannot be run.
    #[error("the check cannot be made: {0}")]
    CannotRun(String),
}
