//! Requests to the leader of coordination, which has the sessions, names, locks, elections and barriers.

use std::{sync::Arc, time::Duration};

use quorate_core::{
    access::{Need, Reach},
    coordination::{Patience, Reply},
    request::Certainty,
    types::{Epoch, Path, Revision, Secret, Token},
    wire::{Act, Denial, Done, Opening, Request},
};
use quorate_proto::v1::ResponseHeader;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::{
    certainty,
    context::{Caller, Context},
    deadline::in_time,
    error::ApiError,
    request::Proof,
};
use crate::{
    access::AccessError,
    driver::{Access, Call, Committed},
};

/// Timeout of a call that does not wait for other clients. It covers a change of the leader.
pub const PATIENCE: Duration = Duration::from_secs(10);

/// The revision that an answer reflects.
#[derive(Clone, Copy, Debug)]
pub struct At(pub Revision);

/// An answer and its revision.
pub type Answered = (Done, At);

impl Caller {
    /// Makes a request that does not wait for other clients.
    ///
    /// # Errors
    /// [`ApiError::Denied`], [`ApiError::NotServed`], [`ApiError::OutcomeUnknown`], [`ApiError::Stopping`].
    pub async fn coordinate(
        &self,
        session: Option<Proof>,
        id: Option<Arc<str>>,
        act: Act,
    ) -> Result<Answered, ApiError> {
        let mut committed = self.handle.watch_committed();
        let served = committed.borrow_and_update().served;
        let answer = self.await_answer(request(session, id, act), Patience::Answer);
        tokio::pin!(answer);
        let latest = Instant::now() + PATIENCE;
        match in_time(PATIENCE, &mut answer).await {
            Some(answered) => answered,
            // There was no leader since the request was made, so no leader has it.
            None if !served && !committed.has_changed().unwrap_or(false) => Err(ApiError::NotServed),
            // A client with a shorter deadline asks another agent, which may know more.
            None => timeout_at(latest, answer).await.unwrap_or(Err(ApiError::OutcomeUnknown)),
        }
    }

    /// Makes a request that may queue behind other clients, for as long as the caller waits.
    ///
    /// # Errors
    /// As [`Self::coordinate`].
    pub async fn coordinate_patiently(
        &self,
        session: Option<Proof>,
        id: Option<Arc<str>>,
        act: Act,
    ) -> Result<Answered, ApiError> {
        tokio::select! {
            answered = self.await_answer(request(session, id, act), Patience::Granted) => answered,
            () = self.stopping.cancelled() => Err(ApiError::Stopping),
        }
    }

    /// Sends a request and waits for the answer. Retries if this agent has missed the outcome; the request id makes
    /// that safe.
    async fn await_answer(&self, mut request: Request, patience: Patience) -> Result<Answered, ApiError> {
        self.authorize(&request).await?;
        let doubt =
            if matches!(request.act, Act::Renew | Act::Sync) { Certainty::NoEffect } else { Certainty::Unknown };
        loop {
            request.permission = if request.act.only_keeps_or_releases() { None } else { self.permit.permission() };
            let mut call = self.handle.coordinate(request.clone(), patience).await?;
            // The driver may have sent the request before it stopped.
            match answer(&mut call).await.inspect_err(|_| certainty::record(doubt))? {
                (Err(Denial::Uncertain), _) => certainty::record(doubt),
                (Err(Denial::Outdated(revision)), _) => self.permit.review(revision).await?,
                (Ok(Done::Released), at) if matches!(request.act, Act::Acquire(_)) => {
                    self.review_lost_place().await?;
                    return Ok((Done::Released, at));
                }
                (outcome, at) => return Ok((outcome.map_err(ApiError::Denied)?, at)),
            }
        }
    }

    /// Handles the loss of the caller's place in a queue. Fails if new access rules are the cause.
    ///
    /// # Errors
    /// [`ApiError::Access`], [`ApiError::Stopping`].
    pub async fn review_lost_place(&self) -> Result<(), ApiError> {
        let revision = self.handle.look(|access| access.state().map_or(0, |state| state.rules_revision())).await?;
        Ok(self.permit.review(revision).await?)
    }

    /// Checks the caller's access to the path of a request.
    async fn authorize(&self, request: &Request) -> Result<(), ApiError> {
        let need = match (&request.act, request.session) {
            // Only a holder may release a hidden path. The answer would tell others whether it is in use (A2).
            (Act::Unbind { path, .. } | Act::Release { path, .. } | Act::Leave { path }, Some(proof))
                if self.permit.is_hidden(path) =>
            {
                self.is_stranger(proof, path.clone()).await?.then(|| Need::Path(path.clone(), Reach::See))
            }
            (act, _) => Need::of_act(act),
        };
        Ok(need.map_or(Ok(()), |need| self.permit.require(need))?)
    }

    /// Whether a session exists, and has no name or barrier at this path.
    async fn is_stranger(&self, (session, secret): Proof, path: Path) -> Result<bool, ApiError> {
        // The renewal brings this agent's state up to date. A made-up session adds nothing to the log.
        let (renewed, _) = answer(&mut self.begin_call(Some((session, secret)), None, Act::Renew).await?).await?;
        renewed.map_err(ApiError::Denied)?;
        let look = self.handle.look(move |access| {
            let known = access.state().and_then(|state| state.check(session, secret).ok());
            known.is_some_and(|known| !known.names.contains(&path) && !known.barriers.contains(&path))
        });
        Ok(look.await?)
    }

    /// Reads this agent's coordination state. With `latest`, first asks the leader for the end of the log, and waits
    /// for that revision.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when this agent has no state yet, or there is no leader.
    pub async fn look<T: Send + 'static>(
        &self,
        latest: bool,
        look: impl FnOnce(Access<'_>) -> T + Send + 'static,
    ) -> Result<(T, At), ApiError> {
        let sight = self.permit.sight();
        if latest {
            self.coordinate(None, None, Act::Sync).await?;
        }
        // An agent that has just started gets its copy before long.
        self.await_committed(|committed| committed.origin != Epoch::default()).await?;
        let seen = self.handle.look(|access| {
            let at = access.state().map(|state| (state.origin(), state.revision(), state.rules_revision()));
            at.map(|at| (look(access), at))
        });
        let (value, (origin, revision, rules)) = seen.await?.ok_or(ApiError::NotServed)?;
        // The state must not be newer than the rules by which the caller sees it.
        self.permit.review(rules).await?;
        if self.permit.sight() != sight {
            return Err(AccessError::NoRules.into());
        }
        // The leader is ahead of the committed entries. An answer must not show what may still be lost.
        let reached =
            self.await_committed(|committed| committed.origin != origin || committed.revision >= revision).await?;
        if reached.origin == origin { Ok((value, At(revision))) } else { Err(ApiError::NotServed) }
    }
}

impl Context {
    /// Starts a request whose call reports first the answer, then the end. Access rules do not apply to it.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn begin_call(&self, session: Option<Proof>, id: Option<Arc<str>>, act: Act) -> Result<Call, ApiError> {
        Ok(self.handle.coordinate(Request { session, id, act, permission: None }, Patience::Lost).await?)
    }

    /// Waits, for a bounded time, until the committed position at this agent satisfies `reached`.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when it does not come, and [`ApiError::Stopping`].
    pub async fn await_committed(&self, reached: impl FnMut(&Committed) -> bool) -> Result<Committed, ApiError> {
        match in_time(PATIENCE, self.handle.watch_committed().wait_for(reached)).await {
            Some(Ok(committed)) => Ok(*committed),
            Some(Err(_)) => Err(ApiError::Stopping),
            None => Err(ApiError::NotServed),
        }
    }

    /// Returns the response header with the revision that an answer reflects.
    #[must_use]
    pub fn header_when(&self, At(revision): At) -> Option<ResponseHeader> {
        self.header().map(|header| ResponseHeader { revision: revision.0, ..header })
    }
}

/// Builds a request that is safe to retry. Generates an id if the client gives none.
fn request(session: Option<Proof>, id: Option<Arc<str>>, act: Act) -> Request {
    let repeats = matches!(act, Act::Renew | Act::Close | Act::Sync);
    let id = id.or_else(|| (!repeats).then(|| Uuid::new_v4().simple().to_string().into()));
    Request { session, id, act, permission: None }
}

/// Waits for the answer to a call.
///
/// # Errors
/// [`ApiError::Stopping`] when the agent stops.
pub async fn answer(call: &mut Call) -> Result<(Result<Done, Denial>, At), ApiError> {
    match call.next().await {
        Some(Reply::Answer(answer)) => Ok((answer.outcome, At(answer.revision))),
        // The session, or the requested item, ended before the answer was delivered.
        Some(Reply::Lost(_)) => Ok((Err(Denial::SessionEnded), At(Revision::default()))),
        None => Err(ApiError::Stopping),
    }
}

/// Returns the parameters of a session that is opened through this agent.
#[must_use]
pub fn opening(caller: &Caller, ttl: Duration, text: Arc<str>, group: Arc<str>, client: Arc<str>) -> Opening {
    let (secret, node) = (caller.permit.bind(Secret(*Uuid::new_v4().as_bytes())), caller.about.identity.name.clone());
    Opening { ttl, secret, label: text, group, client, node, member: None }
}

/// Returns the fencing token of a grant.
///
/// # Errors
/// [`ApiError::Denied`] when the place in the queue was given up by another call.
pub fn granted(done: &Done) -> Result<Token, ApiError> {
    match done {
        Done::Held { token } => Ok(*token),
        Done::Released => Err(ApiError::Denied(Denial::NotHeld)),
        _ => Err(ApiError::Internal("unexpected response to a lock request")),
    }
}
