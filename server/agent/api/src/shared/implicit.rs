//! Implicit sessions, for calls without a session. The agent opens a session, keeps it alive while the call lasts and
//! the client answers pings, and closes it when the call ends. A session on which the client may still rely expires
//! instead.

use std::{sync::Arc, time::Duration};

use quorate_agent_host::clock::Clock;
use quorate_agent_transport::{Pinger, SocketInfo};
use quorate_core::{
    types::Instant,
    wire::{Act, Done},
};
use tokio::{sync::watch, time::sleep};
use tonic::Extensions;

use super::{
    context::Caller,
    error::ApiError,
    leader::session_parameters,
    request::{SessionProof, client_of},
};

/// A session that is renewed until this value is dropped.
#[derive(Debug)]
pub struct ImplicitSession {
    proof: SessionProof,
    expiry: SessionExpiry,
    /// Dropping this sender ends the renewals.
    end_action: watch::Sender<EndAction>,
    client: Arc<Pinger>,
}

/// The action on the session when its call ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndAction {
    /// The session is closed.
    Close,
    /// The session is closed if the client has ended the call. Otherwise it expires.
    CloseIfClientEnded,
    /// The session is closed, unless the agent is stale. The client may then continue at another agent.
    CloseUnlessStale,
    /// The session expires.
    Expire,
}

/// The time until which a session is certain to live, on a clock that includes suspend time. Renewals extend it.
#[derive(Clone, Debug)]
pub struct SessionExpiry {
    clock: Arc<Clock>,
    expires_at: watch::Receiver<Instant>,
}

impl SessionExpiry {
    /// Returns the remaining time.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.expires_at.borrow().since(self.clock.now().at)
    }

    /// Waits for the next extension, and returns the remaining time; none if the time runs out first.
    pub async fn next_extension(&mut self) -> Option<Duration> {
        loop {
            let remaining = self.remaining();
            if remaining.is_zero() {
                return None;
            }
            tokio::select! {
                changed = self.expires_at.changed() => match changed {
                    Ok(()) => return Some(self.remaining()).filter(|remaining| !remaining.is_zero()),
                    // No further extension will come.
                    Err(_) => sleep(remaining).await,
                },
                () = sleep(remaining) => {}
            }
        }
    }
}

impl ImplicitSession {
    /// Opens a session for a call with these extensions.
    ///
    /// # Errors
    /// Those of [`Caller::coordinate`].
    pub async fn open(
        caller: &Caller,
        ttl: Duration,
        label: Arc<str>,
        extensions: &Extensions,
    ) -> Result<Self, ApiError> {
        let clock = Arc::new(Clock::start());
        let sent_at = clock.now().at;
        let act = Act::Open(session_parameters(caller, ttl, label, "".into(), client_of(extensions)));
        let (done, _) = caller.coordinate(None, None, act).await?;
        let Done::Opened { session, secret, ttl } = done else {
            return Err(ApiError::Internal("unexpected response to OpenSession"));
        };
        let (extend, end) = watch::channel(sent_at + ttl);
        let ((end_action, stop), until) =
            (watch::channel(EndAction::Close), SessionExpiry { clock: Arc::clone(&clock), expires_at: end });
        let client = extensions.get::<SocketInfo>().map(|socket| Arc::clone(&socket.pinger)).unwrap_or_default();
        let renewer = SessionRenewer {
            caller: caller.clone(),
            proof: (session, secret),
            ttl,
            clock,
            expiry: extend,
            client: Arc::clone(&client),
        };
        tokio::spawn(renewer.run(stop));
        Ok(Self { proof: (session, secret), expiry: until, end_action, client })
    }

    /// Waits until the client has shown that it is there, and has not ended the call before this moment.
    pub async fn ping_client(&self) {
        // The first answer may be older bytes, among them the end of the call.
        self.client.ping().await;
        self.client.ping().await;
    }

    /// Sets the action on the session when the call ends.
    pub fn set_end_action(&self, end_action: EndAction) {
        self.end_action.send_replace(end_action);
    }

    /// Returns the session's id and secret.
    #[must_use]
    pub fn proof(&self) -> SessionProof {
        self.proof
    }

    /// Returns the time until which the session is certain to live.
    #[must_use]
    pub fn expiry(&self) -> SessionExpiry {
        self.expiry.clone()
    }
}

/// A session that is kept alive.
struct SessionRenewer {
    caller: Caller,
    proof: SessionProof,
    ttl: Duration,
    clock: Arc<Clock>,
    expiry: watch::Sender<Instant>,
    client: Arc<Pinger>,
}

impl SessionRenewer {
    /// Keeps the session alive until the sender of `end_action` is dropped.
    async fn run(self, mut end_action: watch::Receiver<EndAction>) {
        let Self { caller, proof, ttl, clock, expiry: extend, client } = self;
        let system = Caller::system(&caller.context);
        loop {
            tokio::select! {
                () = wait_for_drop(&mut end_action) => break,
                () = async { sleep(ttl / 3).await; client.ping().await } => {}
            }
            // The session of a removed account runs out. Closing it would free a lock on which the client still relies (A7).
            if caller.permit.require_session(proof.1).is_err() {
                return;
            }
            let sent = clock.now().at;
            tokio::select! {
                () = wait_for_drop(&mut end_action) => break,
                renewed = system.coordinate(Some(proof), None, Act::Renew) => match renewed {
                    Ok(_) => drop(extend.send(sent + ttl)),
                    // The caller notices that the time is not extended.
                    Err(ApiError::Denied(_)) => return,
                    Err(_) => {}
                },
            }
        }
        let closes = match *end_action.borrow() {
            EndAction::Close => true,
            EndAction::CloseIfClientEnded => !client.is_silent(),
            EndAction::CloseUnlessStale => !caller.header().is_some_and(|header| header.stale),
            EndAction::Expire => false,
        };
        if closes {
            // If no leader can be reached, the session expires.
            let _ = system.coordinate(Some(proof), None, Act::Close).await;
        }
    }
}

async fn wait_for_drop(end_action: &mut watch::Receiver<EndAction>) {
    while end_action.changed().await.is_ok() {}
}
