//! Calls without a session: the call is the session. The agent opens one, keeps it alive for as long as the call lasts and
//! the client answers pings, and closes it when the call ends, however it does.

use std::{sync::Arc, time::Duration};

use quorate_core::{
    types::Instant,
    wire::{Act, Done},
};
use tokio::{sync::watch, time::sleep};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::Extensions;

use super::{
    context::Context,
    error::ApiError,
    leader::opening,
    request::{Proof, client_of},
};
use crate::{
    access::Permit,
    clock::Clock,
    transport::{Pinger, SocketInfo},
};

/// A session that lasts as long as this.
#[derive(Debug)]
pub struct Implicit {
    proof: Proof,
    until: Until,
    _end: DropGuard,
}

/// Until when a session surely lives, by a clock that counts suspensions, as that is extended.
#[derive(Clone, Debug)]
pub struct Until {
    clock: Arc<Clock>,
    end: watch::Receiver<Instant>,
}

impl Until {
    /// How long that still is.
    #[must_use]
    pub fn left(&self) -> Duration {
        self.end.borrow().since(self.clock.now().at)
    }

    /// Waits until it is extended, and says how long it is then; none when it runs out before.
    pub async fn extended(&mut self) -> Option<Duration> {
        loop {
            let left = self.left();
            if left.is_zero() {
                return None;
            }
            tokio::select! {
                changed = self.end.changed() => match changed {
                    Ok(()) => return Some(self.left()).filter(|left| !left.is_zero()),
                    // It is not extended any more.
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
    /// Those of [`Context::coordinate`].
    pub async fn open(
        context: &Arc<Context>,
        ttl: Duration,
        label: Arc<str>,
        from: &Extensions,
    ) -> Result<Self, ApiError> {
        let clock = Arc::new(Clock::start());
        let begun = clock.now().at;
        let act = Act::Open(opening(context, ttl, label, "".into(), client_of(from)));
        let (done, _) = context.coordinate(None, None, act).await?;
        let Done::Opened { session, secret, ttl } = done else {
            return Err(ApiError::Internal("unexpected response to OpenSession"));
        };
        let (extend, end) = watch::channel(begun + ttl);
        let (stop, until) = (CancellationToken::new(), Until { clock: Arc::clone(&clock), end });
        let client = from.get::<SocketInfo>().map(|socket| Arc::clone(&socket.pinger)).unwrap_or_default();
        let lease = Lease { context: Arc::clone(context), proof: (session, secret), ttl, clock, extend, client };
        tokio::spawn(lease.keep(Permit::current(), stop.clone()));
        Ok(Self { proof: (session, secret), until, _end: stop.drop_guard() })
    }

    /// The session, and its proof.
    #[must_use]
    pub fn proof(&self) -> Proof {
        self.proof
    }

    /// Until when it surely lives.
    #[must_use]
    pub fn until(&self) -> Until {
        self.until.clone()
    }
}

/// A session that is kept alive.
struct Lease {
    context: Arc<Context>,
    proof: Proof,
    ttl: Duration,
    clock: Arc<Clock>,
    extend: watch::Sender<Instant>,
    client: Arc<Pinger>,
}

impl Lease {
    /// Keeps it alive until `stop`, then closes it.
    async fn keep(self, permit: Permit, stop: CancellationToken) {
        let Self { context, proof, ttl, clock, extend, client } = self;
        loop {
            tokio::select! {
                () = stop.cancelled() => break,
                () = async { sleep(ttl / 3).await; client.ping().await } => {}
            }
            // The session of a removed account runs out. Closing it would free a lock on which the client still relies (A7).
            if permit.require_session(proof.1).is_err() {
                return;
            }
            let sent = clock.now().at;
            tokio::select! {
                () = stop.cancelled() => break,
                renewed = context.coordinate(Some(proof), None, Act::Renew) => match renewed {
                    Ok(_) => drop(extend.send(sent + ttl)),
                    // Whoever waits sees that the time is not extended.
                    Err(ApiError::Denied(_)) => return,
                    Err(_) => {}
                },
            }
        }
        // When nobody can be reached, its time runs out.
        let _ = context.coordinate(Some(proof), None, Act::Close).await;
    }
}
