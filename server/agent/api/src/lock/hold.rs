//! `HoldLock`: a lock that is held for as long as the call lasts.
//!
//! The stream first reports that the caller must wait, then how long the caller may act. It reports the loss of the
//! lock before anybody else can acquire it. The caller's time counts from the last answered renewal, on a clock that
//! includes suspend time.

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, future::OptionFuture, stream::try_unfold};
use quorate_agent_runtime::driver::{NodeReader, PendingCall};
use quorate_core::{
    coordination::{EndCause, Reply, WaitUntil},
    types::{Path, SessionId, Token},
    wire::{Act, Claim, Denial, Done, Request},
};
use quorate_proto::v1::{HoldLockResponse, LockExtended, LockHeld, LockLost, LockQueued, hold_lock_response::Message};
use tokio::time::sleep;
use tonic::{Extensions, Status};

use crate::shared::{
    context::Caller,
    coordination::{duration, end_reason, token},
    error::ApiError,
    implicit::{EndAction, ImplicitSession, SessionExpiry},
    leader::{AtRevision, granted_token, next_result},
    reasons::end_text,
    request::SessionProof,
};

/// Wait after which the caller learns that it is queued. Also the interval for checking the queue.
const QUEUE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Longest silence of the stream. Proxies end a call that is silent for a minute or less.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of holders in a response.
const MAX_LISTED_HOLDERS: usize = 100;

/// A lock that a caller holds, or waits for.
#[derive(Debug)]
pub struct LockHold {
    caller: Caller,
    claim: Claim,
    proof: SessionProof,
    /// The implicit session of the call, and its remaining lifetime.
    implicit: Option<(ImplicitSession, SessionExpiry)>,
    /// The pending request to acquire the lock.
    pending: Option<PendingCall>,
    has_reported_queue: bool,
    requires_quorum: bool,
    grant: Option<LockGrant>,
    is_finished: bool,
}

#[derive(Debug)]
struct LockGrant {
    call: PendingCall,
    token: Token,
    revision: AtRevision,
}

impl LockHold {
    /// Creates a hold under a session of the caller, which the caller keeps alive.
    pub fn with_session(caller: &Caller, claim: Claim, proof: SessionProof) -> Self {
        Self {
            caller: caller.clone(),
            claim,
            proof,
            implicit: None,
            pending: None,
            has_reported_queue: false,
            requires_quorum: false,
            grant: None,
            is_finished: false,
        }
    }

    /// Creates a hold under an implicit session, which lasts as long as the call.
    ///
    /// # Errors
    /// The error from opening the session.
    pub async fn with_implicit_session(
        caller: &Caller,
        claim: Claim,
        ttl: Duration,
        label: Arc<str>,
        extensions: &Extensions,
    ) -> Result<Self, ApiError> {
        let session = ImplicitSession::open(caller, ttl, label, extensions).await?;
        let (proof, expiry) = (session.proof(), session.expiry());
        Ok(Self { implicit: Some((session, expiry)), ..Self::with_session(caller, claim, proof) })
    }

    /// Makes the stream end when the agent turns stale, unless that would free a lock on which the client still relies.
    pub fn requiring_quorum(self, requires_quorum: bool) -> Self {
        Self { requires_quorum, ..self }
    }

    /// Waits until the lock is granted. Cancel-safe.
    async fn acquire(&mut self) -> Result<LockGrant, ApiError> {
        loop {
            let call = match self.pending.take() {
                Some(call) => call,
                None => {
                    // No change of the access rules takes a lock from its holder (A7).
                    let permission = self.caller.permit.permission().filter(|_| self.grant.is_none());
                    let request = Request {
                        session: Some(self.proof),
                        id: None,
                        act: Act::Acquire(self.claim.clone()),
                        permission,
                    };
                    self.caller.handle.coordinate(request, WaitUntil::Lost).await?
                }
            };
            let call = self.pending.insert(call);
            let reply = tokio::select! {
                reply = next_result(call) => reply?,
                () = self.caller.stopping.cancelled() => return Err(ApiError::Stopping),
            };
            match (reply, self.pending.take()) {
                ((Ok(done), at_revision), Some(call)) => {
                    if done == Done::Released {
                        self.caller.recheck_after_dequeue().await?;
                    }
                    return Ok(LockGrant { call, token: granted_token(&done)?, revision: at_revision });
                }
                // This agent missed the outcome: the lock may be held by now.
                ((Ok(_) | Err(Denial::Uncertain), _), _) => {}
                ((Err(Denial::Outdated(revision)), _), _) => self.caller.permit.recheck(revision).await?,
                ((Err(denial), _), _) => return Err(ApiError::Denied(denial)),
            }
        }
    }

    /// Returns the next response; none after the last.
    async fn next(&mut self) -> Result<Option<HoldLockResponse>, ApiError> {
        if self.is_finished {
            return Ok(None);
        }
        let Some(held) = &mut self.grant else {
            let pause = if self.has_reported_queue { HEARTBEAT_INTERVAL } else { QUEUE_POLL_INTERVAL };
            let system = Caller::system(&self.caller.context);
            let queued = wait_until_queued(system, self.claim.path.clone(), self.proof.0, pause);
            let (stale, requires_quorum) = (self.caller.until_stale(), self.requires_quorum);
            let held = tokio::select! {
                held = self.acquire() => held?,
                stale = stale, if requires_quorum => return Err(stale),
                (queued, revision) = queued => {
                    self.has_reported_queue = true;
                    return Ok(Some(self.response(revision, Message::Queued(queued))));
                }
            };
            let valid_for = self.implicit.as_ref().and_then(|(_, expiry)| duration(expiry.remaining()));
            let session_id = self.proof.0.to_string();
            let message = LockHeld { token: Some(token(held.token)), session_id, valid_for };
            let revision = held.revision;
            self.grant = Some(held);
            self.set_at_end(EndAction::CloseIfClientEnded);
            return Ok(Some(self.response(revision, Message::Held(message))));
        };
        let (revision, stopping) = (held.revision, self.caller.stopping.clone());
        let may_end = self.requires_quorum && self.implicit.is_none();
        loop {
            // Only the caller knows how long a session of its own lasts.
            let extended = OptionFuture::from(self.implicit.as_mut().map(|(_, expiry)| expiry.next_extension()));
            let reply = tokio::select! {
                reply = held.call.next() => reply,
                Some(remaining) = extended => return Ok(Some(match remaining {
                    Some(remaining) => self.response(revision, Message::Extended(LockExtended { valid_for: duration(remaining) })),
                    None => {
                        let text = "the lock was not extended in time, because this agent has no quorum or the client answered \
                                    no ping: another client may get the lock soon";
                        self.finish(revision, EndCause::Expired, text)
                    }
                })),
                () = sleep(HEARTBEAT_INTERVAL) => {
                    let valid_for = self.implicit.as_ref().and_then(|(_, expiry)| duration(expiry.remaining()));
                    return Ok(Some(self.response(revision, Message::Extended(LockExtended { valid_for }))));
                }
                stale = self.caller.until_stale(), if may_end => return Err(stale),
                () = stopping.cancelled() => return Err(ApiError::Stopping),
            };
            match reply {
                Some(Reply::Lost(end)) => return Ok(Some(self.finish(revision, end, end_text(end)))),
                // The grant was already reported.
                Some(Reply::Answer(answer)) if answer.outcome.is_ok() => {}
                Some(Reply::Answer(_)) => break,
                None => return Err(ApiError::Stopping),
            }
        }
        // This agent has missed the outcome for the lock.
        let (before, reacquired) = (held.token, self.acquire().await?);
        if reacquired.token != before {
            return Ok(Some(self.finish(revision, EndCause::Expired, end_text(EndCause::Expired))));
        }
        self.grant = Some(reacquired);
        Box::pin(self.next()).await
    }

    fn set_at_end(&self, at_end: EndAction) {
        if let Some((session, _)) = &self.implicit {
            session.set_end_action(at_end);
        }
    }

    fn finish(&mut self, revision: AtRevision, end: EndCause, text: &str) -> HoldLockResponse {
        self.is_finished = true;
        self.set_at_end(EndAction::Close);
        self.response(revision, Message::Lost(LockLost { reason: end_reason(end).into(), text: text.to_owned() }))
    }

    fn response(&self, revision: AtRevision, message: Message) -> HoldLockResponse {
        HoldLockResponse { header: self.caller.header_at_revision(revision), message: Some(message) }
    }
}

/// Waits for `pause`, and until this agent sees the session in the lock's queue. Returns the holders, and the session's
/// position in the queue.
async fn wait_until_queued(
    system: Caller,
    path: Path,
    session: SessionId,
    mut pause: Duration,
) -> (LockQueued, AtRevision) {
    loop {
        sleep(std::mem::replace(&mut pause, QUEUE_POLL_INTERVAL)).await;
        let path = path.clone();
        let read = move |access: NodeReader<'_>| {
            let state = access.state()?;
            let name = state.name(path.as_str())?;
            Some(LockQueued {
                ahead: name.ahead(session)?,
                holder_session_ids: name.holders.keys().take(MAX_LISTED_HOLDERS).map(ToString::to_string).collect(),
                delayed: state.is_reserved(Some(name)),
            })
        };
        if let Ok((Some(queued), revision)) = system.read_state(false, read).await {
            return (queued, revision);
        }
    }
}

/// Returns the stream of responses for a hold.
pub fn stream(hold: LockHold) -> impl Stream<Item = Result<HoldLockResponse, Status>> + Send {
    try_unfold(hold, async |mut hold| {
        let next = hold.next().await;
        // The error may never arrive, and the client may use the lock for the time that it was promised.
        if next.is_err() && hold.grant.is_some() {
            hold.set_at_end(EndAction::Expire);
        }
        Ok(next?.map(|message| (message, hold)))
    })
}
