//! Proposals of changes, and retries while the library refuses them.

use std::{future::Future, time::Duration};

use openraft::errors::{ClientWriteError, ForwardToLeader, LinearizableReadError, RaftError};
use quorate_core::types::NodeId;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Attempt, Consensus, running::ActiveRaft};
use crate::{
    error::ProposeError,
    limits::MAX_CHANGE_BYTES,
    machine::Machine,
    raft::{Change, Types},
};

/// Time for which a leader retries after the library refuses it. A new leader is refused until a majority has responded to it
/// for the first time.
const REFUSAL_RETRY_TIMEOUT: Duration = Duration::from_millis(200);
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// The reason that the library refused a request.
pub(super) enum Refusal {
    /// Another node leads, or none does, or this node leads without a majority.
    Forward(ForwardToLeader<Types>),
    /// Anything else.
    Final(ProposeError),
}

impl<M: Machine> Consensus<M> {
    /// Makes a change, and returns the machine's response. On return, the change is durable at a majority and applied
    /// here.
    ///
    /// # Errors
    /// [`ProposeError`] says whether the change was made; after [`ProposeError::Unknown`] it may be made yet.
    pub async fn propose(&self, change: Vec<u8>) -> Result<Vec<u8>, ProposeError> {
        self.propose_as(self.begin_attempt(), change, None).await
    }

    /// Announces a change that the caller [proposes](Self::propose_as) only after other waits. The caller must not
    /// [read](Self::confirm_leadership) while it holds the attempt.
    #[must_use]
    pub fn begin_attempt(&self) -> Attempt {
        self.0.attempts.begin()
    }

    /// Makes later reads wait for all attempts so far: the caller of one of them, at another node, may have left.
    pub fn abandon_attempts(&self) {
        self.0.attempts.abandon_all();
    }

    /// Makes a change like [`propose`](Self::propose). Without a time limit, [`Options::request_timeout`](crate::Options) applies.
    ///
    /// # Errors
    /// Those of [`propose`](Self::propose).
    pub async fn propose_as(
        &self,
        attempt: Attempt,
        change: Vec<u8>,
        limit: Option<Duration>,
    ) -> Result<Vec<u8>, ProposeError> {
        if change.len() > MAX_CHANGE_BYTES {
            return Err(ProposeError::TooLarge { size: change.len(), limit: MAX_CHANGE_BYTES });
        }
        let running = self.require_running()?;
        if self.0.notifier.has_failed() {
            return Err(ProposeError::Stopped);
        }
        let (change, limit) = (Change(change), limit.unwrap_or(self.0.options.request_timeout));
        let write = || async {
            // The library may have sent the entry to other voters before it stopped (C1).
            let written =
                running.batcher.write(change.clone(), &attempt).await.ok_or(Refusal::Final(ProposeError::Unknown))?;
            written.map_err(|error| Refusal::from(RaftError::APIError(error)))
        };
        Ok(self.retry(&running, (limit, ProposeError::Unknown), write).await?.response.0)
    }

    /// Whether this node leads, as far as it knows.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.0.running().is_some_and(|running| running.is_leader())
    }

    /// Returns the term in which this node leads, as far as it knows.
    #[must_use]
    pub fn leader_term(&self) -> Option<u64> {
        self.0.running()?.leader_term()
    }

    /// Returns the term and the index of the last entry in the log of this node, committed or not.
    #[must_use]
    pub fn log_end(&self) -> Option<(u64, u64)> {
        self.0.running()?.log_end()
    }

    pub(super) fn require_running(&self) -> Result<std::sync::Arc<ActiveRaft<M>>, ProposeError> {
        // A node outside any cluster is no leader.
        self.0.running().ok_or(ProposeError::NotLeader { leader: None })
    }

    /// Retries until there is an outcome, but only briefly if this node leads and is refused. Returns the error `timeout_error`
    /// on a timeout.
    pub(super) async fn retry<T, F>(
        &self,
        running: &ActiveRaft<M>,
        (limit, timeout_error): (Duration, ProposeError),
        mut attempt: impl FnMut() -> F,
    ) -> Result<T, ProposeError>
    where
        F: Future<Output = Result<T, Refusal>>,
    {
        let start = Instant::now();
        loop {
            let forward = match timeout_at(start + limit, attempt()).await {
                Err(_) => return Err(timeout_error),
                Ok(Ok(value)) => return Ok(value),
                Ok(Err(Refusal::Final(error))) => return Err(error),
                Ok(Err(Refusal::Forward(forward))) => forward,
            };
            let is_leader = running.is_leader();
            let leader = forward.leader_id.map(NodeId::from).filter(|leader| *leader != self.0.me.id);
            if leader.is_some() || !is_leader {
                return Err(ProposeError::NotLeader { leader });
            }
            if start.elapsed() >= REFUSAL_RETRY_TIMEOUT {
                return Err(ProposeError::NoQuorum);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }
}

impl From<RaftError<Types, ClientWriteError<Types>>> for Refusal {
    fn from(error: RaftError<Types, ClientWriteError<Types>>) -> Self {
        use openraft::errors::ChangeMembershipError::InProgress;
        match error {
            RaftError::Fatal(_) => Self::Final(ProposeError::Stopped),
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => Self::Forward(forward),
            RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => Self::Final(ProposeError::Unknown),
            RaftError::APIError(ClientWriteError::ChangeMembershipError(InProgress(_))) => {
                Self::Final(ProposeError::Changing)
            }
            RaftError::APIError(other) => Self::Final(ProposeError::Refused(other.to_string())),
        }
    }
}

impl From<RaftError<Types, LinearizableReadError<Types>>> for Refusal {
    fn from(error: RaftError<Types, LinearizableReadError<Types>>) -> Self {
        match error {
            RaftError::Fatal(_) => Self::Final(ProposeError::Stopped),
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => Self::Forward(forward),
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => Self::Final(ProposeError::NoQuorum),
        }
    }
}
