//! Implicit sessions, for calls without a session. The agent opens a session, keeps it alive while the call lasts and
//! the client answers pings, and closes it when the call ends. A session on which the client may still rely expires
//! instead.

use std::{sync::Arc, time::Duration};

use quorate_core::{
    types::Instant,
    wire::{Act, Done},
};
use tokio::{sync::watch, time::sleep};
use tonic::Extensions;

use super::{
    context::Caller,
    error::ApiError,
    leader::opening,
    request::{Proof, client_of},
};
use crate::{
    clock::Clock,
    transport::{Pinger, SocketInfo},
};

/// A session that is renewed until this value is dropped.
#[derive(Debug)]
pub struct Implicit {
    proof: Proof,
    until: Until,
    /// Dropping this sender ends the renewals.
    at_end: watch::Sender<AtEnd>,
}

/// The action on the session when its call ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AtEnd {
    /// The session is closed.
    Close,
    /// The session is closed if the client has ended the call. Otherwise it expires.
    CloseForClient,
    /// The session expires.
    Expire,
}

/// The time until which a session is certain to live, on a clock that includes suspend time. Renewals extend it.
#[derive(Clone, Debug)]
pub struct Until {
    clock: Arc<Clock>,
    end: watch::Receiver<Instant>,
}

impl Until {
    /// Returns the remaining time.
    #[must_use]
    pub fn left(&self) -> Duration {
        self.end.borrow().since(self.clock.now().at)
    }

    /// Waits for the next extension, and returns the remaining time; none if the time runs out first.
    pub async fn extended(&mut self) -> Option<Duration> {
        loop {
            let left = self.left();
            if left.is_zero() {
                return None;
            }
            tokio::select! {
                changed = self.end.changed() => match changed {
                    Ok(()) => return Some(self.left()).filter(|left| !left.is_zero()),
                    // No further extension will come.
                    Err(_) => sleep(left).await,
                },
                () = sleep(left) => {}
            }
        }
    }
}

impl Implicit {
    /// Opens a session for a call with these extensions.
    ///
    /// # Errors
    /// Those of [`Caller::coordinate`].
    pub async fn open(caller: &Caller, ttl: Duration, label: Arc<str>, from: &Extensions) -> Result<Self, ApiError> {
        let clock = Arc::new(Clock::start());
        let begun = clock.now().at;
        let act = Act::Open(opening(caller, ttl, label, "".into(), client_of(from)));
        let (done, _) = caller.coordinate(None, None, act).await?;
        let Done::Opened { session, secret, ttl } = done else {
            return Err(ApiError::Internal("unexpected response to OpenSession"));
        };
        let (extend, end) = watch::channel(begun + ttl);
        let ((at_end, stop), until) = (watch::channel(AtEnd::Close), Until { clock: Arc::clone(&clock), end });
        let client = from.get::<SocketInfo>().map(|socket| Arc::clone(&socket.pinger)).unwrap_or_default();
        let lease = Lease { caller: caller.clone(), proof: (session, secret), ttl, clock, extend, client };
        tokio::spawn(lease.keep(stop));
        Ok(Self { proof: (session, secret), until, at_end })
    }

    /// Sets the action on the session when the call ends.
    pub fn set_at_end(&self, at_end: AtEnd) {
        self.at_end.send_replace(at_end);
    }

    /// Returns the session's id and secret.
    #[must_use]
    pub fn proof(&self) -> Proof {
        self.proof
    }

    /// Returns the time until which the session is certain to live.
    #[must_use]
    pub fn until(&self) -> Until {
        self.until.clone()
    }
}

/// A session that is kept alive.
struct Lease {
    caller: Caller,
    proof: Proof,
    ttl: Duration,
    clock: Arc<Clock>,
    extend: watch::Sender<Instant>,
    client: Arc<Pinger>,
}

impl Lease {
    /// Keeps the session alive until the sender of `at_end` is dropped.
    async fn keep(self, mut at_end: watch::Receiver<AtEnd>) {
        let Self { caller, proof, ttl, clock, extend, client } = self;
        let system = Caller::system(&caller.context);
        loop {
            tokio::select! {
                () = ended(&mut at_end) => break,
                () = async { sleep(ttl / 3).await; client.ping().await } => {}
            }
            // The session of a removed account runs out. Closing it would free a lock on which the client still relies (A7).
            if caller.permit.require_session(proof.1).is_err() {
                return;
            }
            let sent = clock.now().at;
            tokio::select! {
                () = ended(&mut at_end) => break,
                renewed = system.coordinate(Some(proof), None, Act::Renew) => match renewed {
                    Ok(_) => drop(extend.send(sent + ttl)),
                    // The caller notices that the time is not extended.
                    Err(ApiError::Denied(_)) => return,
                    Err(_) => {}
                },
            }
        }
        let at_end = *at_end.borrow();
        if at_end == AtEnd::Close || at_end == AtEnd::CloseForClient && !client.is_silent() {
            // If no leader can be reached, the session expires.
            let _ = system.coordinate(Some(proof), None, Act::Close).await;
        }
    }
}

async fn ended(at_end: &mut watch::Receiver<AtEnd>) {
    while at_end.changed().await.is_ok() {}
}
