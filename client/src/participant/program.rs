//! The trait that a program implements to take part in recovery, and its options.

use std::error::Error as StdError;
use std::fmt;
use std::time::Duration;

use quorate_proto::v1::{self, LatePolicy, Phase};

use crate::error::{OptionsError, Tried};
use crate::options::{HOUR, check_range};

const MIN_DEADLINE: Duration = Duration::from_millis(100);

/// Options of a recovery participant.
#[derive(Debug, Clone)]
pub struct ParticipantOptions {
    name: String,
    level: u32,
    requires: Vec<String>,
    deadline: Option<Duration>,
    late: LatePolicy,
    pub(super) idle_timeout: Duration,
}

impl ParticipantOptions {
    /// Returns options for a participant of this name (1 to 128 bytes), on level 0 and without requirements.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            level: 0,
            requires: Vec::new(),
            deadline: None,
            late: LatePolicy::Isolate,
            idle_timeout: Duration::from_secs(15),
        }
    }

    /// Sets the level, 0 to 1,000. The participant recovers after everything on lower levels, on all members. Default:
    /// 0.
    #[must_use]
    pub fn level(mut self, level: u32) -> Self {
        self.level = level;
        self
    }

    /// Sets the services that must be ready before the participant recovers: at most 64. Default: none.
    #[must_use]
    pub fn requires(mut self, services: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.requires = services.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the deadline for each phase: 100 ms to 1 h. Default: 30 s.
    #[must_use]
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// Sets the policy for a program that exceeds the deadline. Default: the cluster continues without the program.
    #[must_use]
    pub fn late(mut self, policy: LatePolicy) -> Self {
        self.late = policy;
        self
    }

    /// Sets the time of silence after which an agent counts as failed: 100 ms to 1 h, default 15 s. Agents send a
    /// message every 5 s.
    #[must_use]
    pub fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.idle_timeout = timeout;
        self
    }

    pub(super) fn check(&self) -> Result<(), OptionsError> {
        check_range("idle_timeout", self.idle_timeout, MIN_DEADLINE..=HOUR)?;
        self.deadline.map_or(Ok(()), |deadline| check_range("deadline", deadline, MIN_DEADLINE..=HOUR))
    }

    /// Returns the first message to an agent.
    pub(super) fn registration(&self) -> v1::Participant {
        v1::Participant {
            name: self.name.clone(),
            level: self.level,
            requires: self.requires.clone(),
            deadline: self.deadline.and_then(|deadline| deadline.try_into().ok()),
            late: self.late.into(),
        }
    }
}

/// Error of a failed phase. Any error type is allowed.
pub type PhaseError = Box<dyn StdError + Send + Sync>;

/// A program that takes part in recovery; see [`Client::participate`](crate::Client::participate).
///
/// A phase is acknowledged when its method returns `Ok`. After an error the program counts as late with that phase until the
/// cluster changes again. Errors are passed only to [`notice`](Self::notice).
///
/// Methods take `&self`, since notices can come during a phase. Two phases never run at once.
pub trait Participant: Sync {
    /// Stop using shared resources.
    ///
    /// Called first of all, and again as soon as the cluster begins to change, with the epoch that ends: from epoch 7 to 8 the
    /// calls are `prepare(Some(7))` and `recover(8)`. If the cluster changes again before the program has prepared, the call is
    /// repeated with the epoch that ends then. Also called within an epoch, when a service that the program requires is no longer
    /// ready. All phases then repeat with the same epoch, so never skip a phase because it was done in that epoch before.
    ///
    /// Called without an epoch as soon as the agent fails, since the state of the cluster is unknown then. The future is never
    /// dropped before it has finished. If more happened meanwhile, the call is repeated.
    fn prepare(&self, epoch: Option<u64>) -> impl Future<Output = Result<(), PhaseError>> + Send;

    /// Recover. Everything on lower levels has recovered on all members. Can be called more than once in an epoch.
    ///
    /// If the cluster changes meanwhile or the agent fails, the future is dropped where it waits, and
    /// [`prepare`](Self::prepare) follows.
    fn recover(&self, epoch: u64) -> impl Future<Output = Result<(), PhaseError>> + Send;

    /// Continue, and use shared resources again: everything has recovered. Return soon, and do the work itself in other tasks.
    ///
    /// If the cluster changes meanwhile or the agent fails, the future is dropped where it waits, and
    /// [`prepare`](Self::prepare) follows.
    fn resume(&self, epoch: u64) -> impl Future<Output = Result<(), PhaseError>> + Send;

    /// Receives a notice that is worth logging. Must not block. Default: does nothing.
    fn notice(&self, notice: Notice) {
        drop(notice);
    }
}

/// An event of a participant, for its log.
#[derive(Debug)]
#[non_exhaustive]
pub enum Notice {
    /// The program has joined at this agent.
    Joined {
        /// The endpoint as `host:port`.
        endpoint: String,
    },
    /// The agent failed, or could not be reached. The next agent is tried.
    Away(Tried),
    /// The program exceeded the deadline of this phase. The cluster continues without it until it has finished the phase.
    Isolated(Phase),
    /// A phase returned an error, so it is not acknowledged.
    Failed {
        /// The phase.
        phase: Phase,
        /// The epoch of the order; none if the agent was gone.
        epoch: Option<u64>,
        /// The error that the phase returned.
        error: PhaseError,
    },
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Joined { endpoint } => write!(f, "takes part at {endpoint}"),
            Self::Away(tried) => write!(f, "no agent: {tried}"),
            Self::Isolated(phase) => write!(f, "was late: {}", phase_name(*phase)),
            Self::Failed { phase, error, .. } => write!(f, "failed to {}: {error}", phase_name(*phase)),
        }
    }
}

fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::Prepare => "prepare",
        Phase::Recover => "recover",
        Phase::Resume => "resume",
        Phase::Unspecified => "do something unknown",
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn options_are_checked_and_converted_to_registration() {
        let options = ParticipantOptions::new("store").level(3).requires(["disk"]).deadline(Duration::from_secs(2));
        options.check().unwrap();
        let registration = options.clone().late(LatePolicy::Wait).registration();
        assert_eq!(
            (registration.name.as_str(), registration.level, registration.late()),
            ("store", 3, LatePolicy::Wait)
        );
        assert_eq!(registration.deadline.unwrap().seconds, 2);
        let error = options.deadline(Duration::ZERO).check().unwrap_err();
        assert_eq!(error.to_string(), "deadline is 0ns, allowed is 100ms to 3600s");
    }
}
