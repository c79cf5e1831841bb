//! The errors of `quorated join`, and the exit code of each.

use quorate_agent_access::admission::refusal;
use quorate_proto::store::v1::AdmissionRefusal as Refusal;

/// Error of `quorated join`.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The argument is no invitation.
    #[error("the invitation is incomplete or mistyped: copy the whole output of `quorate node invite`")]
    Unreadable,
    /// No member gave a final answer. Each text has an address and its last failure.
    #[error("no member admitted this node in time; it is safe to try again:\n  {}", .0.join("\n  "))]
    NoResponse(Vec<String>),
    /// The cluster refused.
    #[error("{}", refusal::text(*refusal, node))]
    Refused {
        /// The invited node.
        node: String,
        /// The reason.
        refusal: Refusal,
    },
}

impl JoinError {
    /// The exit code, as `quorated join --help` documents it.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::NoResponse(_) => 1,
            Self::Unreadable => 2,
            Self::Refused { .. } => 5,
        }
    }
}
