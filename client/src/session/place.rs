//! A session's place in the queue of a lock, election or barrier. Cancelling the wait leaves the queue.

use std::time::Duration;

use quorate_proto::v1;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use super::turns::Turn;
use crate::error::Error;
use crate::reason::Reason;
use crate::session::Session;

/// Pause between attempts to leave while no agent answers.
const AGAIN: Duration = Duration::from_secs(1);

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
pub(crate) struct Place {
    session: Session,
    path: String,
    queue: Queue,
    turn: Option<Turn>,
    gives_up: bool,
}

impl Place {
    pub(crate) fn new(session: &Session, path: &str, queue: Queue, turn: Turn) -> Self {
        let gives_up = !session.keeps_places;
        Self { session: session.clone(), path: path.to_owned(), queue, turn: Some(turn), gives_up }
    }

    /// Unlocks the path's mutex without releasing the place or grant.
    pub(crate) fn settle(mut self) {
        self.gives_up = false;
    }

    /// Marks the place as granted. The grant is released when this value is dropped.
    pub(crate) fn held(mut self) -> Self {
        self.gives_up = true;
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
    pub(crate) async fn give_up(self) -> Result<(), Error> {
        let result = self.session.leave(&self.path, &self.queue).await;
        if result.as_ref().err().is_none_or(Error::is_certain_refusal) {
            self.settle();
        }
        result
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let Some(turn) = self.turn.take().filter(|_| self.gives_up) else { return };
        let (session, path, queue) = (self.session.clone(), std::mem::take(&mut self.path), self.queue.clone());
        // Without a runtime the program ends, and the session with it.
        if let Ok(runtime) = Handle::try_current() {
            turn.ends(None);
            runtime.spawn(async move {
                while let Err(error @ (Error::Unavailable { .. } | Error::Deadline { .. })) =
                    session.leave(&path, &queue).await
                {
                    if !session.is_live() {
                        break;
                    }
                    turn.ends(Some(error));
                    sleep(AGAIN).await;
                }
                drop(turn);
            });
        }
    }
}

impl Session {
    async fn leave(&self, path: &str, queue: &Queue) -> Result<(), Error> {
        let left = self.give_back(path, queue).await;
        match queue {
            Queue::Lock(Some(request)) if is_unknown(&left) => {
                repeat(self.client.wait_by(|a| a.acquire_lock(request))).await;
            }
            Queue::Election(Some(request)) if is_unknown(&left) => {
                repeat(self.client.wait(request.clone(), |a, r| async move { a.elections().campaign(r).await })).await;
            }
            _ => return left,
        }
        self.give_back(path, queue).await
    }

    async fn give_back(&self, path: &str, queue: &Queue) -> Result<(), Error> {
        match queue {
            Queue::Lock(_) => self.release(path).await.map(drop),
            Queue::Election(_) => self.resign(path).await.map(drop),
            Queue::Barrier => {
                let left = self.leave_barrier(path).await.map(drop);
                self.pending.forget(path);
                left
            }
        }
    }
}

/// Resends a request that a silent agent may still hold and forward later. The cluster then knows the request, and
/// executes it once, at this point.
async fn repeat(request: impl Future) {
    let _ = timeout(AGAIN, request).await;
}

/// Whether the session neither held the name nor queued for it.
fn is_unknown(left: &Result<(), Error>) -> bool {
    matches!(left, Err(error) if error.reason() == Some(&Reason::NameNotHeld))
}
