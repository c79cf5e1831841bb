//! Requests to the leader of coordination, which has the sessions, names, locks, elections and barriers.

use std::{sync::Arc, time::Duration};

use quorate_agent_access::AccessError;
use quorate_agent_runtime::driver::{CommitPosition, NodeReader, PendingCall};
use quorate_core::{
    access::{Need, PathAccess},
    coordination::{Reply, WaitUntil},
    request::Certainty,
    types::{Epoch, Path, Revision, Secret, Token},
    values::RETRY_WINDOW,
    wire::{Act, Denial, Done, Opening, Request},
};
use quorate_proto::v1::ResponseHeader;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::{
    certainty,
    context::{Caller, Context},
    deadline::with_deadline,
    error::ApiError,
    request::{SessionProof, parse_duration},
};

/// Timeout of a call that does not wait for other clients. It covers a change of the leader.
pub const COORDINATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The revision that an answer reflects.
#[derive(Clone, Copy, Debug)]
pub struct AtRevision(pub Revision);

/// An answer and its revision.
pub type CoordinationResult = (Done, AtRevision);

impl Caller {
    /// Makes a request that does not wait for other clients.
    ///
    /// # Errors
    /// [`ApiError::Denied`], [`ApiError::NotServed`], [`ApiError::OutcomeUnknown`], [`ApiError::Stopping`].
    pub async fn coordinate(
        &self,
        session: Option<SessionProof>,
        id: Option<Arc<str>>,
        act: Act,
    ) -> Result<CoordinationResult, ApiError> {
        let mut committed = self.handle.watch_committed();
        let was_serving = committed.borrow_and_update().is_serving;
        let response = self.send_and_retry(request(session, id, act), WaitUntil::Answer);
        tokio::pin!(response);
        let deadline = Instant::now() + COORDINATION_TIMEOUT;
        match with_deadline(COORDINATION_TIMEOUT, &mut response).await {
            Some(result) => result,
            // There was no leader since the request was made, so no leader has it.
            None if !was_serving && !committed.has_changed().unwrap_or(false) => Err(ApiError::NotServed),
            // A client with a shorter deadline asks another agent, which may know more.
            None => timeout_at(deadline, response).await.unwrap_or(Err(ApiError::OutcomeUnknown)),
        }
    }

    /// Makes a change under a session, as [`Self::coordinate`] does. `age` is that of a retry: a late one never runs anew (C6).
    ///
    /// # Errors
    /// Those of [`Self::coordinate`]; [`ApiError::RequestForgotten`].
    pub async fn change_once(
        &self,
        proof @ (session, secret): SessionProof,
        (id, age): (Option<Arc<str>>, Option<prost_types::Duration>),
        act: Act,
    ) -> Result<CoordinationResult, ApiError> {
        if parse_duration("request_age", age.unwrap_or_default())? >= RETRY_WINDOW {
            let id = id.clone();
            let is_forgotten = move |access: NodeReader<'_>| {
                let session = access.state().and_then(|state| state.check_session(session, secret).ok());
                session.is_some_and(|session| id.is_none_or(|id| !session.has_response(id)))
            };
            if Box::pin(self.read_state(true, is_forgotten)).await?.0 {
                return Err(ApiError::RequestForgotten);
            }
        }
        self.coordinate(Some(proof), id, act).await
    }

    /// Makes a request that may queue behind other clients, for as long as the caller waits and the rules allow it.
    ///
    /// # Errors
    /// As [`Self::coordinate`].
    pub async fn coordinate_queued(
        &self,
        session: Option<SessionProof>,
        id: Option<Arc<str>>,
        act: Act,
    ) -> Result<CoordinationResult, ApiError> {
        // The primary takes refused sessions out of the queues of names by itself.
        let withdrawal =
            if let Act::Enter(entrance) = &act { Some(Act::Leave { path: entrance.path.clone() }) } else { None };
        let refusal = tokio::select! {
            biased;
            result = self.send_and_retry(request(session, id, act), WaitUntil::Granted) => return result,
            () = self.stopping.cancelled() => return Err(ApiError::Stopping),
            refusal = self.permit.until_refused() => refusal,
        };
        if let Some(leave) = withdrawal {
            // The barrier may have opened meanwhile.
            drop(Box::pin(Caller::system(&self.context).coordinate(session, None, leave)).await);
        }
        Err(refusal.into())
    }

    /// Sends a request and waits for the answer. Retries if this agent has missed the outcome; the request id makes
    /// that safe.
    async fn send_and_retry(&self, mut request: Request, wait_for: WaitUntil) -> Result<CoordinationResult, ApiError> {
        self.authorize(&request).await?;
        let effect_if_lost =
            if matches!(request.act, Act::Renew | Act::Sync) { Certainty::NoEffect } else { Certainty::Unknown };
        loop {
            request.permission = if request.act.only_keeps_or_releases() { None } else { self.permit.permission() };
            let mut call = self.handle.coordinate(request.clone(), wait_for).await?;
            // The driver may have sent the request before it stopped.
            match next_result(&mut call).await.inspect_err(|_| certainty::record(effect_if_lost))? {
                (Err(Denial::Uncertain), _) => certainty::record(effect_if_lost),
                (Err(Denial::Outdated(revision)), _) => self.permit.recheck(revision).await?,
                (Ok(Done::Released), at) if matches!(request.act, Act::Acquire(_)) => {
                    self.recheck_after_dequeue().await?;
                    return Ok((Done::Released, at));
                }
                (Err(Denial::Forgotten), _) if !matches!(request.act, Act::Enter(_) | Act::Leave { .. }) => {
                    return Err(ApiError::RequestForgotten);
                }
                (outcome, at) => return Ok((outcome.map_err(ApiError::Denied)?, at)),
            }
        }
    }

    /// Handles the loss of the caller's place in a queue. Fails if new access rules are the cause.
    ///
    /// # Errors
    /// [`ApiError::Access`], [`ApiError::Stopping`].
    pub async fn recheck_after_dequeue(&self) -> Result<(), ApiError> {
        let revision = self.handle.inspect(|access| access.state().map_or(0, |state| state.rules_revision())).await?;
        Ok(self.permit.recheck(revision).await?)
    }

    /// Checks the caller's access to the path of a request.
    async fn authorize(&self, request: &Request) -> Result<(), ApiError> {
        let need = match (&request.act, request.session) {
            // Only a holder may release a hidden path. The answer would tell others whether it is in use (A2).
            (Act::Unbind { path, .. } | Act::Release { path, .. } | Act::Leave { path }, Some(proof))
                if self.permit.is_hidden(path) =>
            {
                self.is_non_holder(proof, path.clone()).await?.then(|| Need::Path(path.clone(), PathAccess::See))
            }
            (act, _) => Need::for_act(act),
        };
        Ok(need.map_or(Ok(()), |need| self.permit.require(need))?)
    }

    /// Whether a session exists, and has no name or barrier at this path.
    async fn is_non_holder(&self, (session, secret): SessionProof, path: Path) -> Result<bool, ApiError> {
        // The renewal brings this agent's state up to date. A made-up session adds nothing to the log.
        let (renewed, _) = next_result(&mut self.begin_call(Some((session, secret)), None, Act::Renew).await?).await?;
        renewed.map_err(ApiError::Denied)?;
        let read = self.handle.inspect(move |access| {
            let known = access.state().and_then(|state| state.check_session(session, secret).ok());
            known.is_some_and(|known| !known.names.contains(&path) && !known.barriers.contains(&path))
        });
        Ok(read.await?)
    }

    /// Reads this agent's coordination state. With `latest`, first asks the leader for the end of the log, and waits
    /// for that revision.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when this agent has no state yet, or there is no leader.
    pub async fn read_state<T: Send + 'static>(
        &self,
        latest: bool,
        read: impl FnOnce(NodeReader<'_>) -> T + Send + 'static,
    ) -> Result<(T, AtRevision), ApiError> {
        let filter = self.permit.path_filter();
        if latest {
            let synced = with_deadline(
                COORDINATION_TIMEOUT,
                self.send_and_retry(request(None, None, Act::Sync), WaitUntil::Answer),
            );
            synced.await.ok_or(ApiError::NotServed)??;
        }
        // An agent that has just started gets its copy before long.
        self.await_committed(|committed| committed.origin != Epoch::default()).await?;
        let result = self.handle.inspect(|access| {
            let at = access.state().map(|state| (state.origin(), state.revision(), state.rules_revision()));
            at.map(|at| (read(access), at))
        });
        let (value, (origin, revision, rules)) = result.await?.ok_or(ApiError::NotServed)?;
        // The state must not be newer than the rules by which the caller sees it.
        self.permit.recheck(rules).await?;
        if self.permit.path_filter() != filter {
            return Err(AccessError::NoRules.into());
        }
        // The leader is ahead of the committed entries. An answer must not show what may still be lost.
        let reached =
            self.await_committed(|committed| committed.origin != origin || committed.revision >= revision).await?;
        if reached.origin == origin { Ok((value, AtRevision(revision))) } else { Err(ApiError::NotServed) }
    }
}

impl Context {
    /// Starts a request whose call reports first the answer, then the end. Access rules do not apply to it.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn begin_call(
        &self,
        session: Option<SessionProof>,
        id: Option<Arc<str>>,
        act: Act,
    ) -> Result<PendingCall, ApiError> {
        Ok(self.handle.coordinate(Request { session, id, act, permission: None }, WaitUntil::Lost).await?)
    }

    /// Waits, for a bounded time, until the committed position at this agent satisfies `reached`.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when it does not come, and [`ApiError::Stopping`].
    pub async fn await_committed(
        &self,
        reached: impl FnMut(&CommitPosition) -> bool,
    ) -> Result<CommitPosition, ApiError> {
        match with_deadline(COORDINATION_TIMEOUT, self.handle.watch_committed().wait_for(reached)).await {
            Some(Ok(committed)) => Ok(*committed),
            Some(Err(_)) => Err(ApiError::Stopping),
            None => Err(ApiError::NotServed),
        }
    }

    /// Returns the response header with the revision that an answer reflects.
    #[must_use]
    pub fn header_at_revision(&self, AtRevision(revision): AtRevision) -> Option<ResponseHeader> {
        self.header().map(|header| ResponseHeader { revision: revision.0, ..header })
    }
}

/// Builds a request that is safe to retry. Generates an id if the client gives none.
fn request(session: Option<SessionProof>, id: Option<Arc<str>>, act: Act) -> Request {
    let is_idempotent = matches!(act, Act::Renew | Act::Close | Act::Sync);
    let id = id.or_else(|| (!is_idempotent).then(|| Uuid::new_v4().simple().to_string().into()));
    Request { session, id, act, permission: None }
}

/// Waits for the answer to a call.
///
/// # Errors
/// [`ApiError::Stopping`] when the agent stops.
pub async fn next_result(call: &mut PendingCall) -> Result<(Result<Done, Denial>, AtRevision), ApiError> {
    match call.next().await {
        Some(Reply::Answer(answer)) => Ok((answer.outcome, AtRevision(answer.revision))),
        // The session, or the requested item, ended before the answer was delivered.
        Some(Reply::Lost(_)) => Ok((Err(Denial::SessionEnded), AtRevision(Revision::default()))),
        None => Err(ApiError::Stopping),
    }
}

/// Returns the parameters of a session that is opened through this agent.
#[must_use]
pub fn session_parameters(
    caller: &Caller,
    ttl: Duration,
    label: Arc<str>,
    group: Arc<str>,
    client: Arc<str>,
) -> Opening {
    let (secret, node) =
        (caller.permit.bind_secret(Secret(*Uuid::new_v4().as_bytes())), caller.info.identity.name.clone());
    Opening { ttl, secret, label, group, client, node, member: None }
}

/// Returns the fencing token of a grant.
///
/// # Errors
/// [`ApiError::Denied`] when the place in the queue was given up by another call.
pub fn granted_token(done: &Done) -> Result<Token, ApiError> {
    match done {
        Done::Held { token } => Ok(*token),
        Done::Released => Err(ApiError::Denied(Denial::NotHeld)),
        _ => Err(ApiError::Internal("unexpected response to a lock request")),
    }
}
