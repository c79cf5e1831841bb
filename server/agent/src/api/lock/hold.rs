//! `HoldLock`: a lock that is held for as long as the call lasts.
//!
//! The stream first reports that the caller must wait, then how long the caller may act. It reports the loss of the
//! lock before anybody else can acquire it. The caller's time counts from the last answered renewal, on a clock that
//! includes suspend time.

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, future::OptionFuture, stream::try_unfold};
use quorate_core::{
    coordination::{End, Patience, Reply},
    types::{Path, SessionId, Token},
    wire::{Act, Claim, Denial, Done, Request},
};
use quorate_proto::v1::{HoldLockResponse, LockExtended, LockHeld, LockLost, LockQueued, hold_lock_response::Message};
use tokio::time::sleep;
use tonic::{Extensions, Status};

use crate::{
    api::shared::{
        context::Caller,
        coordination::{duration, reason, token},
        error::ApiError,
        implicit::{AtEnd, Implicit, Until},
        leader::{At, answer, granted},
        reasons::lost,
        request::Proof,
    },
    driver::{Access, Call},
};

/// Wait after which the caller learns that it is queued. Also the interval for checking the queue.
const SOON: Duration = Duration::from_millis(100);
/// Longest silence of the stream. Proxies end a call that is silent for a minute or less.
const REPEAT: Duration = Duration::from_secs(5);
/// Maximum number of holders in a response.
const TOLD: usize = 100;

/// A lock that a caller holds, or waits for.
#[derive(Debug)]
pub struct Hold {
    caller: Caller,
    claim: Claim,
    proof: Proof,
    /// The implicit session of the call, and its remaining lifetime.
    own: Option<(Implicit, Until)>,
    /// The pending request to acquire the lock.
    asked: Option<Call>,
    told_of_queue: bool,
    requires_quorum: bool,
    held: Option<Held>,
    over: bool,
}

#[derive(Debug)]
struct Held {
    call: Call,
    token: Token,
    at: At,
}

impl Hold {
    /// Creates a hold under a session of the caller, which the caller keeps alive.
    pub fn of(caller: &Caller, claim: Claim, proof: Proof) -> Self {
        Self {
            caller: caller.clone(),
            claim,
            proof,
            own: None,
            asked: None,
            told_of_queue: false,
            requires_quorum: false,
            held: None,
            over: false,
        }
    }

    /// Creates a hold under an implicit session, which lasts as long as the call.
    ///
    /// # Errors
    /// The error from opening the session.
    pub async fn implicit(
        caller: &Caller,
        claim: Claim,
        ttl: Duration,
        label: Arc<str>,
        from: &Extensions,
    ) -> Result<Self, ApiError> {
        let own = Implicit::open(caller, ttl, label, from).await?;
        let (proof, until) = (own.proof(), own.until());
        Ok(Self { own: Some((own, until)), ..Self::of(caller, claim, proof) })
    }

    /// Makes the stream end when the agent turns stale, unless that would free a lock on which the client still relies.
    pub fn requiring_quorum(self, requires_quorum: bool) -> Self {
        Self { requires_quorum, ..self }
    }

    /// Waits until the lock is granted. Cancel-safe.
    async fn acquire(&mut self) -> Result<Held, ApiError> {
        loop {
            let call = match self.asked.take() {
                Some(call) => call,
                None => {
                    // No change of the access rules takes a lock from its holder (A7).
                    let permission = self.caller.permit.permission().filter(|_| self.held.is_none());
                    let request = Request {
                        session: Some(self.proof),
                        id: None,
                        act: Act::Acquire(self.claim.clone()),
                        permission,
                    };
                    self.caller.handle.coordinate(request, Patience::Lost).await?
                }
            };
            let call = self.asked.insert(call);
            let answered = tokio::select! {
                answered = answer(call) => answered?,
                () = self.caller.stopping.cancelled() => return Err(ApiError::Stopping),
            };
            match (answered, self.asked.take()) {
                ((Ok(done), at), Some(call)) => {
                    if done == Done::Released {
                        self.caller.review_lost_place().await?;
                    }
                    return Ok(Held { call, token: granted(&done)?, at });
                }
                // This agent missed the outcome: the lock may be held by now.
                ((Ok(_) | Err(Denial::Uncertain), _), _) => {}
                ((Err(Denial::Outdated(revision)), _), _) => self.caller.permit.review(revision).await?,
                ((Err(denial), _), _) => return Err(ApiError::Denied(denial)),
            }
        }
    }

    /// Returns the next response; none after the last.
    async fn next(&mut self) -> Result<Option<HoldLockResponse>, ApiError> {
        if self.over {
            return Ok(None);
        }
        let Some(held) = &mut self.held else {
            let pause = if self.told_of_queue { REPEAT } else { SOON };
            let system = Caller::system(&self.caller.context);
            let queued = queued(system, self.claim.path.clone(), self.proof.0, pause);
            let (stale, requires_quorum) = (self.caller.until_stale(), self.requires_quorum);
            let held = tokio::select! {
                held = self.acquire() => held?,
                stale = stale, if requires_quorum => return Err(stale),
                (queued, at) = queued => {
                    self.told_of_queue = true;
                    return Ok(Some(self.say(at, Message::Queued(queued))));
                }
            };
            let valid_for = self.own.as_ref().and_then(|(_, until)| duration(until.left()));
            let session_id = self.proof.0.to_string();
            let told = LockHeld { token: Some(token(held.token)), session_id, valid_for };
            let at = held.at;
            self.held = Some(held);
            self.set_at_end(AtEnd::CloseForClient);
            return Ok(Some(self.say(at, Message::Held(told))));
        };
        let (at, stopping) = (held.at, self.caller.stopping.clone());
        let may_end = self.requires_quorum && self.own.is_none();
        loop {
            // Only the caller knows how long a session of its own lasts.
            let extended = OptionFuture::from(self.own.as_mut().map(|(_, until)| until.extended()));
            let reply = tokio::select! {
                reply = held.call.next() => reply,
                Some(left) = extended => return Ok(Some(match left {
                    Some(left) => self.say(at, Message::Extended(LockExtended { valid_for: duration(left) })),
                    None => {
                        let text = "the lock was not extended in time, because this agent has no quorum or the client answered \
                                    no ping: another client may get the lock soon";
                        self.end(at, End::Expired, text)
                    }
                })),
                () = sleep(REPEAT) => {
                    let valid_for = self.own.as_ref().and_then(|(_, until)| duration(until.left()));
                    return Ok(Some(self.say(at, Message::Extended(LockExtended { valid_for }))));
                }
                stale = self.caller.until_stale(), if may_end => return Err(stale),
                () = stopping.cancelled() => return Err(ApiError::Stopping),
            };
            match reply {
                Some(Reply::Lost(end)) => return Ok(Some(self.end(at, end, lost(end)))),
                // The grant was already reported.
                Some(Reply::Answer(answer)) if answer.outcome.is_ok() => {}
                Some(Reply::Answer(_)) => break,
                None => return Err(ApiError::Stopping),
            }
        }
        // This agent has missed the outcome for the lock.
        let (before, again) = (held.token, self.acquire().await?);
        if again.token != before {
            return Ok(Some(self.end(at, End::Expired, lost(End::Expired))));
        }
        self.held = Some(again);
        Box::pin(self.next()).await
    }

    fn set_at_end(&self, at_end: AtEnd) {
        if let Some((own, _)) = &self.own {
            own.set_at_end(at_end);
        }
    }

    fn end(&mut self, at: At, end: End, text: &str) -> HoldLockResponse {
        self.over = true;
        self.set_at_end(AtEnd::Close);
        self.say(at, Message::Lost(LockLost { reason: reason(end).into(), text: text.to_owned() }))
    }

    fn say(&self, at: At, message: Message) -> HoldLockResponse {
        HoldLockResponse { header: self.caller.header_when(at), message: Some(message) }
    }
}

/// Waits for `pause`, and until this agent sees the session in the lock's queue. Returns the holders, and the session's
/// position in the queue.
async fn queued(system: Caller, path: Path, session: SessionId, mut pause: Duration) -> (LockQueued, At) {
    loop {
        sleep(std::mem::replace(&mut pause, SOON)).await;
        let path = path.clone();
        let look = move |access: Access<'_>| {
            let state = access.state()?;
            let name = state.name(path.as_str())?;
            Some(LockQueued {
                ahead: name.ahead(session)?,
                holder_session_ids: name.holders.keys().take(TOLD).map(ToString::to_string).collect(),
                delayed: state.is_delayed(Some(name)),
            })
        };
        if let Ok((Some(queued), at)) = system.look(false, look).await {
            return (queued, at);
        }
    }
}

/// Returns the stream of responses for a hold.
pub fn stream(hold: Hold) -> impl Stream<Item = Result<HoldLockResponse, Status>> + Send {
    try_unfold(hold, async |mut hold| {
        let next = hold.next().await;
        // The error may never arrive, and the client may use the lock for the time that it was promised.
        if next.is_err() && hold.held.is_some() {
            hold.set_at_end(AtEnd::Expire);
        }
        Ok(next?.map(|message| (message, hold)))
    })
}
