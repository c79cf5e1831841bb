//! A session's place in the queue of a lock, election or barrier. Cancelling the wait leaves the queue.

use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::sleep;

use super::path_mutex::PathGuard;
pub(crate) use super::withdrawal::Queue;
use super::withdrawal::{Withdrawal, is_unfinished};
use crate::error::Error;
use crate::session::Session;

/// Pause between attempts to leave while no agent answers.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A session's place in a queue, or the grant itself. Dropping it releases the place in the background. Until then, the
/// session sends no other request for that path.
#[derive(Debug)]
pub(crate) struct QueueGuard {
    withdrawal: Withdrawal,
    path_guard: Option<PathGuard>,
    releases_on_drop: bool,
}

impl QueueGuard {
    pub(crate) fn new(session: &Session, path: &str, queue: Queue, path_guard: PathGuard) -> Self {
        let withdrawal = Withdrawal::new(session, path, queue);
        Self { withdrawal, path_guard: Some(path_guard), releases_on_drop: !session.keeps_places }
    }

    /// Unlocks the path's mutex without releasing the place or grant.
    pub(crate) fn disarm(mut self) {
        self.releases_on_drop = false;
    }

    /// Replaces the place by its grant. The grant is released when this value is dropped.
    pub(crate) fn into_granted(mut self, grant: Queue) -> Self {
        self.releases_on_drop = true;
        self.withdrawal.queue = grant;
        self
    }

    pub(crate) fn session(&self) -> &Session {
        &self.withdrawal.session
    }

    pub(crate) fn path(&self) -> &str {
        &self.withdrawal.path
    }

    /// Releases the place or grant at once.
    pub(crate) async fn release(mut self) -> Result<(), Error> {
        let result = self.withdrawal.run().await;
        if !result.as_ref().is_err_and(is_unfinished) {
            self.disarm();
        }
        result
    }
}

impl Drop for QueueGuard {
    fn drop(&mut self) {
        let Some(path_guard) = self.path_guard.take().filter(|_| self.releases_on_drop) else { return };
        let mut withdrawal = self.withdrawal.clone();
        // Without a runtime the program ends, and the session with it.
        if let Ok(runtime) = Handle::try_current() {
            path_guard.mark_releasing(None);
            runtime.spawn(async move {
                // This outlasts the TTL: a session that is not live may live again, and then still holds the path.
                while let Some(error) = withdrawal.run().await.err().filter(is_unfinished) {
                    path_guard.mark_releasing(Some(error));
                    sleep(RETRY_INTERVAL).await;
                }
                drop(path_guard);
            });
        }
    }
}
