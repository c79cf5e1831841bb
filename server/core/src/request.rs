//! Failures of requests between agents, and the rule for reporting them truthfully (C1).

use alloc::string::String;

/// Failure of one attempt.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RequestError {
    /// The attempt had no effect, and a retry may succeed.
    #[error("not done: {0:?}")]
    NotDone(Obstacle),
    /// The attempt may have taken effect, or may still do so.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
    /// The request was allowed only by access rules older than this revision. It had no effect.
    #[error("refused: the access rules are at revision {0}")]
    Refused(u64),
    /// An agent has a fault that a retry does not fix.
    #[error("{0}")]
    Internal(String),
}

/// Reason why an attempt had no effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Obstacle {
    /// No leader is known, or there is no link to the receiver.
    NoLink,
    /// The receiver does not lead, or does not know this kind of request.
    NotLeader,
    /// The leader reaches no majority.
    NoQuorum,
    /// The receiver has too many requests, or is not ready.
    Busy,
    /// The leader is still counting the values of a large deletion.
    Counting,
    /// This agent is stopping.
    Stopping,
}

/// Whether any attempt of one call has taken effect, as far as known.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Certainty {
    /// No attempt can have changed anything.
    #[default]
    NoEffect,
    /// An attempt made a change.
    Effect,
    /// An attempt may have made a change.
    Unknown,
}

impl Certainty {
    /// Adds a failed attempt of a change. A later refusal never clears an earlier unknown outcome.
    #[must_use]
    pub fn after(self, failure: &RequestError) -> Self {
        match failure {
            RequestError::OutcomeUnknown | RequestError::Internal(_) => Self::Unknown,
            RequestError::NotDone(_) | RequestError::Refused(_) => self,
        }
    }
}
