//! Sessions: the leases that own a program's locks, names and other holdings in the cluster.

mod keepalive;
mod options;
mod path_mutex;
mod pending;
pub(crate) mod queue_guard;
mod tokens;
mod withdrawal;

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::once;
use quorate_proto::v1;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::sleep;
use tonic::Response;

use self::keepalive::{KeepAliveTask, SessionState};
pub use self::options::SessionOptions;
use self::path_mutex::PathMutexes;
use self::pending::PendingRequests;
use self::tokens::LockTokens;
use crate::client::Client;
use crate::clock::BootInstant;
use crate::error::{Error, stream_ended};
use crate::lookup::LookupOptions;
use crate::request::request_id;

/// Maximum interval between checks of the clock. Timers fire late by the duration of a suspension of the machine.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A session that is kept alive at whichever agent answers. Cheap to clone.
///
/// Its names, locks, elections, and places in queues and at barriers are released when it ends: when it is
/// [closed](Self::close), or expires because no agent received a keepalive for its TTL. It survives the loss of agents.
///
/// **Before you act** on what the session holds, check that the session [is live](Self::is_live), and stop when
/// [`lost`](Self::lost) returns. A session is live for its TTL after the last answered keepalive was *sent*, by a clock
/// that includes suspensions. No other session gets its locks before that. The program can also be paused between the check
/// and the action, so use fencing tokens: have the protected resource refuse tokens below the highest one it has seen.
///
/// **The task.** Each session has a task that keeps it alive. The task ends with the last clone, and the session expires
/// after that.
#[derive(Debug, Clone)]
pub struct Session {
    pub(crate) client: Client,
    pub(crate) token: Arc<str>,
    id: Arc<str>,
    ttl: Duration,
    state: watch::Receiver<SessionState>,
    pub(crate) pending: PendingRequests,
    pub(crate) path_mutexes: PathMutexes,
    pub(crate) lock_tokens: LockTokens,
    /// Whether the session stays in queues when a waiting call is cancelled.
    keeps_places: bool,
    _keepalive: Arc<AbortOnDrop>,
}

/// Ends the keepalive task when the last clone is dropped.
#[derive(Debug)]
struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The reason why a program must stop acting on what its session holds.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Loss {
    /// No agent answered in time, so other sessions may soon get what this one holds. If an agent answers again before the
    /// session has expired, the session [is live](Session::is_live) again.
    #[error("no agent could keep the session alive in time")]
    Silent,
    /// The session is over: `SESSION_ENDED`, `SESSION_LOST`, or another refusal.
    #[error(transparent)]
    Ended(Error),
}

impl Client {
    /// Opens a session, and keeps it alive from then on.
    ///
    /// Blocks until the session is open. Repeated when needed, and opens only one session. Reasons: `BAD_REQUEST`,
    /// `LIMIT_REACHED`, `NOT_SERVED`.
    pub async fn open_session(&self, options: SessionOptions) -> Result<Session, Error> {
        options.check()?;
        let SessionOptions { ttl, label, group, process } = options;
        let message = v1::OpenSessionRequest {
            ttl: ttl.try_into().ok(),
            label,
            group,
            request_id: request_id(),
            process_id: process,
        };
        let sent_at = BootInstant::now();
        let response = self.unary(message, |a, r| async move { a.sessions().open_session(r).await }).await?;
        Ok(self.start_keepalive(response.session, response.session_id, ttl, sent_at))
    }

    /// Resumes a session that was opened elsewhere, or by this program before a restart, by its [token](Session::token), and
    /// keeps it alive from then on. The session still holds its locks: the same call returns the same fencing token.
    ///
    /// Blocks until a keepalive has succeeded. Repeated when needed. Reasons: `BAD_REQUEST`, `SESSION_UNKNOWN`,
    /// `SESSION_ENDED`, `SESSION_LOST`, `SESSION_TOKEN_WRONG`, `NOT_SERVED`.
    pub async fn resume_session(&self, token: &str) -> Result<Session, Error> {
        let sent_at = BootInstant::now();
        let request = v1::KeepAliveRequest { session: token.to_owned() };
        let renewal = self
            .unary(request, |a, r| async move {
                let mut responses = a.sessions().keep_alive(r.map(|request| once(ready(request)))).await?.into_inner();
                let response = responses.message().await?;
                response.map(Response::new).ok_or_else(stream_ended)
            })
            .await?;
        let ttl = renewal.ttl.and_then(|ttl| ttl.try_into().ok()).unwrap_or_default();
        Ok(self.start_keepalive(token.to_owned(), renewal.session_id, ttl, sent_at))
    }

    /// Keeps a session alive whose last keepalive was sent at this moment.
    fn start_keepalive(&self, token: String, id: String, ttl: Duration, sent_at: BootInstant) -> Session {
        let (state_sender, state) = watch::channel(SessionState::LiveUntil(sent_at.plus(ttl)));
        let keepalive = KeepAliveTask { pool: self.pool.clone(), session: token.clone(), ttl, state: state_sender };
        let keepalive = Arc::new(AbortOnDrop(tokio::spawn(keepalive.run()).abort_handle()));
        let (client, token, id) = (self.clone(), token.into(), id.into());
        let (pending, path_mutexes, lock_tokens) = Default::default();
        Session {
            client,
            token,
            id,
            ttl,
            state,
            pending,
            path_mutexes,
            lock_tokens,
            keeps_places: false,
            _keepalive: keepalive,
        }
    }

    /// Returns the current sessions, in the order in which they were opened; all pages as one response.
    ///
    /// Repeated when needed. Reasons: `NOT_SERVED`.
    pub async fn sessions(&self) -> Result<v1::ListSessionsResponse, Error> {
        self.sessions_with(LookupOptions::new()).await
    }

    /// Like [`sessions`](Self::sessions), but can read from the agent's own copy.
    pub async fn sessions_with(&self, options: LookupOptions) -> Result<v1::ListSessionsResponse, Error> {
        let consistency = options.consistency();
        self.list_all_pages(|a, page_size, page_token| async move {
            let request =
                a.request(v1::ListSessionsRequest { consistency, page_size, page_token, require_quorum: false });
            a.sessions().list_sessions(request).await
        })
        .await
    }

    /// Returns the current state of one session.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `SESSION_UNKNOWN`, `SESSION_ENDED`, `SESSION_LOST`,
    /// `NOT_SERVED`.
    pub async fn session(&self, session_id: &str) -> Result<v1::GetSessionResponse, Error> {
        self.session_with(session_id, LookupOptions::new()).await
    }

    /// Like [`session`](Self::session), but can read from the agent's own copy.
    pub async fn session_with(
        &self,
        session_id: &str,
        options: LookupOptions,
    ) -> Result<v1::GetSessionResponse, Error> {
        let (session_id, consistency) = (session_id.to_owned(), options.consistency());
        let message = v1::GetSessionRequest { session_id, consistency, require_quorum: false };
        self.unary(message, |a, r| async move { a.sessions().get_session(r).await }).await
    }

    /// Ends the session of another program, for operators. The program learns so from the answer to its next keepalive, and its locks
    /// stay reserved until then. With `release_now` they are free at once: use it only if the program has certainly ended.
    ///
    /// Blocks until the session has ended. Repeated when needed. Reasons: `BAD_REQUEST`, `SESSION_UNKNOWN`,
    /// `SESSION_LOST`, `CLUSTER_STATE` (the session belongs to an agent), `NOT_SERVED`, `OUTCOME_UNKNOWN`.
    pub async fn end_session(&self, session_id: &str, release_now: bool) -> Result<v1::EndSessionResponse, Error> {
        let message = v1::EndSessionRequest { session_id: session_id.to_owned(), release_now };
        self.unary(message, |a, r| async move { a.sessions().end_session(r).await }).await
    }
}

impl Session {
    /// The id of the session. Others can see it; it is not a secret.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The secret that proves ownership of the session, for calls made by other means. Any program that knows it can act for
    /// the session.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Returns a handle to the same session that stays in queues. A cancelled call keeps its place at the lock,
    /// election or barrier, and the same call continues from there. Meanwhile the session may acquire what it waited
    /// for.
    #[must_use]
    pub fn keeping_places(&self) -> Self {
        Self { keeps_places: true, ..self.clone() }
    }

    /// Returns the time for which the session lasts without a keepalive.
    pub fn ttl(&self) -> Duration {
        self.ttl
    }

    /// Whether the program may act now on what the session holds.
    pub fn is_live(&self) -> bool {
        !self.left().is_zero()
    }

    /// Returns the guaranteed remaining time of the session if no further keepalive is answered; zero if that is
    /// unknown.
    pub fn left(&self) -> Duration {
        match &*self.state.borrow() {
            SessionState::LiveUntil(end) => end.remaining(),
            SessionState::Ended(_) => Duration::ZERO,
        }
    }

    /// Waits until the session has ended, or until less than `margin` of its time is left, so that the program can stop in
    /// time. A keepalive is sent about every third of the TTL, so choose a margin below two thirds of it.
    ///
    /// After a suspension of the machine this can return up to 1 s late. [`is_live`](Self::is_live) is always correct.
    pub async fn lost(&self, margin: Duration) -> Loss {
        let mut state = self.state.clone();
        loop {
            let end = match &*state.borrow_and_update() {
                SessionState::LiveUntil(end) => *end,
                SessionState::Ended(error) => return Loss::Ended(error.clone()),
            };
            let remaining = end.remaining().saturating_sub(margin);
            if remaining.is_zero() {
                return Loss::Silent;
            }
            tokio::select! {
                Ok(()) = state.changed() => {}
                () = sleep(remaining.min(CLOCK_CHECK_INTERVAL)) => {}
            }
        }
    }

    /// Ends the session, and releases all that it holds at once.
    ///
    /// Blocks until the session has ended. Repeated when needed. Reasons: `SESSION_LOST`, `NOT_SERVED`.
    pub async fn close(self) -> Result<(), Error> {
        let message = v1::CloseSessionRequest { session: self.token.to_string() };
        self.client.unary(message, |a, r| async move { a.sessions().close_session(r).await }).await.map(drop)
    }
}
