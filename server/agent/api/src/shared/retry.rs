//! The retry loop for all requests to the leader.

use std::time::Duration;

use quorate_agent_access::Permit;
use quorate_agent_runtime::{
    driver::QuorumState,
    requests::{Obstacle, RequestError, TypedRequest},
};
use quorate_core::request::Certainty;
use tokio::time::{Instant, sleep, timeout};

use super::{certainty, context::Caller, deadline::time_left, error::ApiError};

/// Time for which a request is repeated. It covers a change of the leader.
pub const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// Time after which an attempt that changes nothing gives way to a new leader.
const OVERDUE_AFTER: Duration = Duration::from_millis(500);
/// Time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl Caller {
    /// Asks the leader on behalf of the caller, until it responds or the time is up.
    ///
    /// # Errors
    /// [`ApiError::OutcomeUnknown`] if any attempt may have made a change (C1). Otherwise [`ApiError::QuorumLost`],
    /// [`ApiError::Access`], [`ApiError::Stopping`] or [`ApiError::Peer`].
    pub async fn request_leader<R: TypedRequest>(&self, request: R) -> Result<R::Response, ApiError> {
        self.request_leader_until(request, |_| true).await
    }

    /// Asks like [`Self::request_leader`], and also again after a response that is not final.
    ///
    /// # Errors
    /// Those of [`Self::request_leader`].
    pub async fn request_leader_until<R: TypedRequest>(
        &self,
        request: R,
        is_final: fn(&R::Response) -> bool,
    ) -> Result<R::Response, ApiError> {
        let (mut deadline, mut effect) = (Instant::now() + time_left(LEADER_TIMEOUT), Certainty::NoEffect);
        let result = loop {
            let author = self.permit.log_author();
            let known_rules = author.as_ref().map_or(0, |author| author.rules_revision);
            // For a change, an early timeout would give the caller no more information than its own deadline does.
            let limit = if request.is_change() { Duration::MAX } else { time_left(Duration::MAX) };
            let reply = tokio::select! {
                biased;
                reply = timeout(limit, self.handle.request_as(author, None, request.clone())) => reply,
                () = self.until_next_grant(), if !request.is_change() => Ok(Err(RequestError::NotDone(Obstacle::NotLeader))),
            };
            let last = match reply.unwrap_or(Err(RequestError::OutcomeUnknown)) {
                Ok(response) if is_final(&response) => break Ok(response),
                Ok(response) => Ok(response),
                Err(counting @ RequestError::NotDone(Obstacle::Counting)) => {
                    deadline = Instant::now() + time_left(LEADER_TIMEOUT);
                    Err(counting.into())
                }
                Err(failure) => {
                    effect = if request.is_change() { effect.after(&failure) } else { effect };
                    if effect == Certainty::Unknown && !request.is_idempotent() {
                        break Err(ApiError::OutcomeUnknown);
                    }
                    if let Err(error) = prepare_retry(failure, &self.permit, known_rules).await {
                        break Err(error);
                    }
                    Err(ApiError::QuorumLost)
                }
            };
            if self.stopping.run_until_cancelled(sleep(RETRY_INTERVAL.min(deadline - Instant::now()))).await.is_none() {
                break Err(ApiError::Stopping);
            }
            if Instant::now() >= deadline {
                break last;
            }
        };
        let was_made = request.is_change() && result.as_ref().is_ok_and(R::was_applied);
        certainty::record(if was_made { effect.max(Certainty::Effect) } else { effect });
        result.map_err(|error| error.with_certainty(effect))
    }

    /// Waits until an attempt is overdue and quorum has been granted anew. A leader whose disk hangs keeps its links, but another
    /// node takes over, and a renewal must reach that one before its lease ends (D6).
    fn until_next_grant(&self) -> impl Future<Output = ()> + Send {
        let known = self.handle.epoch();
        async move {
            sleep(OVERDUE_AFTER).await;
            let is_newer = |state: &QuorumState| state.granted.as_ref().is_some_and(|(epoch, _)| epoch.0 > known);
            if self.handle.watch_quorum().wait_for(is_newer).await.is_err() {
                std::future::pending().await
            }
        }
    }
}

/// Prepares a retry. Fails if a retry cannot fix the failure.
async fn prepare_retry(failure: RequestError, permit: &Permit, known_rules: u64) -> Result<(), ApiError> {
    match failure {
        RequestError::Refused(revision) => Ok(permit.recheck(revision.max(known_rules + 1)).await?),
        RequestError::NotDone(Obstacle::Stopping) | RequestError::Internal(_) => Err(failure.into()),
        RequestError::NotDone(_) | RequestError::OutcomeUnknown => Ok(()),
    }
}
