//! Serializes the requests of a session's tasks for each path, because the cluster sees only the session and not its
//! tasks.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Mutex as Gate, OwnedMutexGuard, watch};

use crate::error::Error;

/// One mutex for each path for which a session currently has requests.
#[derive(Debug, Clone, Default)]
pub(crate) struct Turns(Arc<Mutex<HashMap<String, Line>>>);

/// The mutex of one path, and the state of its holder.
#[derive(Debug, Default)]
struct Line {
    gate: Arc<Gate<()>>,
    stage: watch::Sender<Stage>,
}

/// The state of the task that holds a path's mutex.
#[derive(Debug, Clone, Default)]
enum Stage {
    #[default]
    Used,
    /// The holder's queue place or grant is being released; with the error of the last attempt.
    Ending(Option<Error>),
}

/// Guard of a path's mutex. Dropping it lets the next task proceed.
#[derive(Debug)]
pub(crate) struct Turn {
    turns: Turns,
    path: String,
    passed: Option<OwnedMutexGuard<()>>,
}

impl Turns {
    /// Locks the path's mutex, after all tasks that came earlier.
    pub(crate) async fn take(&self, path: &str) -> Turn {
        // The guard is created first, so that its drop cleans up if this future is cancelled.
        let mut turn = self.wanted(path);
        let gate = self.lock().entry(path.to_owned()).or_default().gate.clone();
        turn.passed = Some(gate.lock_owned().await);
        turn
    }

    /// Locks the path's mutex if no other task of this session wants it. Waits only for a release in progress, and
    /// returns its error if no agent is reachable.
    pub(crate) async fn take_free(&self, path: &str) -> Result<Option<Turn>, Error> {
        let mut turn = self.wanted(path);
        loop {
            let mut stage = {
                let mut known = self.lock();
                let line = known.entry(path.to_owned()).or_default();
                if let Ok(passed) = line.gate.clone().try_lock_owned() {
                    turn.passed = Some(passed);
                    return Ok(Some(turn));
                }
                line.stage.subscribe()
            };
            if matches!(*stage.borrow_and_update(), Stage::Used) {
                return Ok(None);
            }
            // If the mutex was removed, the path is free.
            if stage.changed().await.is_ok()
                && let Stage::Ending(Some(error)) = &*stage.borrow()
            {
                return Err(error.clone());
            }
        }
    }

    fn wanted(&self, path: &str) -> Turn {
        Turn { turns: self.clone(), path: path.to_owned(), passed: None }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Line>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn {
    /// Marks the holder's queue place or grant as being released. `failed` is the error of the last attempt.
    pub(crate) fn ends(&self, failed: Option<Error>) {
        self.set(&self.turns.lock(), Stage::Ending(failed));
    }

    fn set(&self, known: &HashMap<String, Line>, stage: Stage) {
        if let Some(line) = known.get(&self.path).filter(|_| self.passed.is_some()) {
            line.stage.send_replace(stage);
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut known = self.turns.lock();
        self.set(&known, Stage::Used);
        self.passed = None;
        if known.get(&self.path).is_some_and(|line| Arc::strong_count(&line.gate) == 1) {
            known.remove(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::{Turn, Turns};
    use crate::error::Error;

    async fn free(turns: &Turns, path: &str) -> Option<Turn> {
        turns.take_free(path).await.expect("nothing is being given up")
    }

    #[tokio::test]
    async fn turns_of_one_path_come_one_after_the_other_and_leave_nothing() {
        let turns = Turns::default();
        let first = turns.take("a").await;
        assert!(free(&turns, "a").await.is_none() && free(&turns, "b").await.is_some());
        let mut given_up = Box::pin(turns.take("a"));
        let mut third = Box::pin(turns.take("a"));
        assert!(given_up.as_mut().now_or_never().is_none() && third.as_mut().now_or_never().is_none());
        drop(given_up);
        drop(first);
        let third = third.await;
        assert!(free(&turns, "a").await.is_none());
        drop(third);
        assert!(turns.lock().is_empty());
    }

    #[tokio::test]
    async fn who_does_not_wait_for_others_waits_for_what_is_being_given_up() {
        let turns = Turns::default();
        let first = turns.take("a").await;
        first.ends(None);
        let mut next = Box::pin(turns.take_free("a"));
        assert!(next.as_mut().now_or_never().is_none());
        let silent = Error::Unavailable { tried: vec![] };
        first.ends(Some(silent.clone()));
        assert_eq!(next.await.expect_err("no agent answers"), silent);

        let mut next = Box::pin(turns.take_free("a"));
        assert!(next.as_mut().now_or_never().is_none());
        drop(first);
        let second = next.await.expect("it was given up").expect("nobody wants it any more");
        second.ends(None);
        let mut next = Box::pin(turns.take_free("a"));
        assert!(next.as_mut().now_or_never().is_none());
        let mut third = Box::pin(turns.take("a"));
        assert!(third.as_mut().now_or_never().is_none());
        drop(second);
        assert!(next.await.expect("it was given up").is_none(), "another one came before");
        drop(third.await);
        assert!(turns.lock().is_empty());
    }
}
