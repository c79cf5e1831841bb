//! A session's place in the queue of a lock, election or barrier. Cancelling the wait leaves the queue.

use std::time::Duration;

use quorate_proto::v1;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use super::path_mutex::PathGuard;
use crate::error::Error;
use crate::reason::Reason;
use crate::session::Session;

/// Pause between attempts to leave while no agent answers.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The kind of object that a session waits for or holds, with the request while it is unanswered.
#[derive(Debug, Clone)]
pub(crate) enum Queue {
    Lock(Option<v1::AcquireLockRequest>),
    Election(Option<v1::CampaignRequest>),
    Barrier,
}

/// A session's place in a queue, or the grant itself. Dropping it releases the place in the background. Until then, the
/// session sends no other request for that path.
#[derive(Debug)]
pub(crate) struct QueueGuard {
    session: Session,
    path: String,
    queue: Queue,
    path_guard: Option<PathGuard>,
    releases_on_drop: bool,
}

impl QueueGuard {
    pub(crate) fn new(session: &Session, path: &str, queue: Queue, path_guard: PathGuard) -> Self {
        let releases_on_drop = !session.keeps_places;
        Self { session: session.clone(), path: path.to_owned(), queue, path_guard: Some(path_guard), releases_on_drop }
    }

    /// Unlocks the path's mutex without releasing the place or grant.
    pub(crate) fn disarm(mut self) {
        self.releases_on_drop = false;
    }

    /// Marks the place as granted. The grant is released when this value is dropped.
    pub(crate) fn into_granted(mut self) -> Self {
        self.releases_on_drop = true;
        match &mut self.queue {
            Queue::Lock(request) => *request = None,
            Queue::Election(request) => *request = None,
            Queue::Barrier => {}
        }
        self
    }

    pub(crate) fn session(&self) -> &Session {
        &self.session
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Releases the place or grant at once.
    pub(crate) async fn release(self) -> Result<(), Error> {
        let result = self.session.leave(&self.path, &self.queue).await;
        if result.as_ref().err().is_none_or(Error::is_certain_refusal) {
            self.disarm();
        }
        result
    }
}

impl Drop for QueueGuard {
    fn drop(&mut self) {
        let Some(path_guard) = self.path_guard.take().filter(|_| self.releases_on_drop) else { return };
        let (session, path, queue) = (self.session.clone(), std::mem::take(&mut self.path), self.queue.clone());
        // Without a runtime the program ends, and the session with it.
        if let Ok(runtime) = Handle::try_current() {
            path_guard.mark_releasing(None);
            runtime.spawn(async move {
                while let Err(error @ (Error::Unavailable { .. } | Error::Deadline { .. })) =
                    session.leave(&path, &queue).await
                {
                    if !session.is_live() {
                        break;
                    }
                    path_guard.mark_releasing(Some(error));
                    sleep(RETRY_INTERVAL).await;
                }
                drop(path_guard);
            });
        }
    }
}

impl Session {
    async fn leave(&self, path: &str, queue: &Queue) -> Result<(), Error> {
        let result = self.send_release(path, queue).await;
        match queue {
            Queue::Lock(Some(request)) if is_not_held(&result) => {
                resend(self.client.wait_unary_with(|a| a.acquire_lock(request))).await;
            }
            Queue::Election(Some(request)) if is_not_held(&result) => {
                resend(self.client.wait_unary(request.clone(), |a, r| async move { a.elections().campaign(r).await }))
                    .await;
            }
            _ => return result,
        }
        self.send_release(path, queue).await
    }

    async fn send_release(&self, path: &str, queue: &Queue) -> Result<(), Error> {
        match queue {
            Queue::Lock(_) => self.release(path).await.map(drop),
            Queue::Election(_) => self.resign(path).await.map(drop),
            Queue::Barrier => {
                let result = self.leave_barrier(path).await.map(drop);
                self.pending.forget(path);
                result
            }
        }
    }
}

/// Resends a request that a silent agent may still hold and forward later. The cluster then knows the request, and
/// executes it once, at this point.
async fn resend(request: impl Future) {
    let _ = timeout(RETRY_INTERVAL, request).await;
}

/// Whether the session neither held the name nor queued for it.
fn is_not_held(result: &Result<(), Error>) -> bool {
    matches!(result, Err(error) if error.reason() == Some(&Reason::NameNotHeld))
}
