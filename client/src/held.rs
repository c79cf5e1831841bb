//! The guard that holds a lock or a leadership until it is dropped.

use std::fmt;

use quorate_proto::v1;

use crate::error::Error;
use crate::session::Session;
use crate::session::queue_guard::QueueGuard;

/// A lock, or the leadership of an election, that is held until this guard is [released](Self::release) or dropped, also
/// by a panic or a cancelled task.
///
/// Tasks that share a session hold the lock one after the other. The lock is lost together with the session, so check
/// [`is_valid`](Self::is_valid) before you act, and make the protected resource refuse tokens below the highest that it
/// has seen.
#[must_use = "it is given up at once when it is dropped"]
pub struct Held {
    guard: QueueGuard,
    token: v1::Token,
}

impl Held {
    pub(crate) fn new(guard: QueueGuard, token: Option<v1::Token>) -> Self {
        Self { guard, token: token.unwrap_or_default() }
    }

    /// The path of the lock or election.
    pub fn path(&self) -> &str {
        self.guard.path()
    }

    /// The fencing token of the grant.
    pub fn token(&self) -> v1::Token {
        self.token
    }

    /// Whether the program may act on the lock now. Becomes false before another session can get the lock.
    pub fn is_valid(&self) -> bool {
        self.session().is_live()
    }

    /// The session that holds the lock or leadership.
    pub fn session(&self) -> &Session {
        self.guard.session()
    }

    /// Releases the lock or leadership, and waits until other sessions can get it.
    ///
    /// Repeated when needed. If no agent answers, or the outcome is unknown, the attempts continue in the background.
    /// Reasons: the `SESSION` reasons, `NAME_NOT_HELD`, `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn release(self) -> Result<(), Error> {
        self.guard.release().await
    }
}

impl fmt::Debug for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Held").field("path", &self.path()).field("token", &self.token).finish_non_exhaustive()
    }
}
