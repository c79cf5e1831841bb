//! Serializes the requests of a session's tasks for each path, because the cluster sees only the session and not its
//! tasks.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, watch};

use crate::error::Error;

/// One mutex for each path for which a session currently has requests.
#[derive(Debug, Clone, Default)]
pub(crate) struct PathMutexes(Arc<Mutex<HashMap<String, PathMutex>>>);

/// The mutex of one path, and the state of its holder.
#[derive(Debug, Default)]
struct PathMutex {
    mutex: Arc<AsyncMutex<()>>,
    state: watch::Sender<HolderState>,
}

/// The state of the task that holds a path's mutex.
#[derive(Debug, Clone, Default)]
enum HolderState {
    #[default]
    InUse,
    /// The holder's queue place or grant is being released; with the error of the last attempt.
    Releasing(Option<Error>),
}

/// Guard of a path's mutex. Dropping it lets the next task proceed.
#[derive(Debug)]
pub(crate) struct PathGuard {
    mutexes: PathMutexes,
    path: String,
    locked: Option<OwnedMutexGuard<()>>,
}

impl PathMutexes {
    /// Locks the path's mutex, after all tasks that came earlier.
    pub(crate) async fn acquire(&self, path: &str) -> PathGuard {
        // The guard is created first, so that its drop cleans up if this future is cancelled.
        let mut guard = self.unlocked_guard(path);
        let mutex = self.lock().entry(path.to_owned()).or_default().mutex.clone();
        guard.locked = Some(mutex.lock_owned().await);
        guard
    }

    /// Locks the path's mutex if no other task of this session wants it. Waits only for a release in progress, and
    /// returns its error if no agent is reachable.
    pub(crate) async fn try_acquire(&self, path: &str) -> Result<Option<PathGuard>, Error> {
        let mut guard = self.unlocked_guard(path);
        loop {
            let mut state = {
                let mut paths = self.lock();
                let entry = paths.entry(path.to_owned()).or_default();
                if let Ok(locked) = entry.mutex.clone().try_lock_owned() {
                    guard.locked = Some(locked);
                    return Ok(Some(guard));
                }
                entry.state.subscribe()
            };
            if matches!(*state.borrow_and_update(), HolderState::InUse) {
                return Ok(None);
            }
            // If the mutex was removed, the path is free.
            if state.changed().await.is_ok()
                && let HolderState::Releasing(Some(error)) = &*state.borrow()
            {
                return Err(error.clone());
            }
        }
    }

    fn unlocked_guard(&self, path: &str) -> PathGuard {
        PathGuard { mutexes: self.clone(), path: path.to_owned(), locked: None }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, PathMutex>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PathGuard {
    /// Marks the holder's queue place or grant as being released. `failed` is the error of the last attempt.
    pub(crate) fn mark_releasing(&self, failed: Option<Error>) {
        self.set_state(&self.mutexes.lock(), HolderState::Releasing(failed));
    }

    fn set_state(&self, paths: &HashMap<String, PathMutex>, state: HolderState) {
        if let Some(entry) = paths.get(&self.path).filter(|_| self.locked.is_some()) {
            entry.state.send_replace(state);
        }
    }
}

impl Drop for PathGuard {
    fn drop(&mut self) {
        let mut paths = self.mutexes.lock();
        self.set_state(&paths, HolderState::InUse);
        self.locked = None;
        if paths.get(&self.path).is_some_and(|entry| Arc::strong_count(&entry.mutex) == 1) {
            paths.remove(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::{PathGuard, PathMutexes};
    use crate::error::Error;

    async fn acquire_if_free(mutexes: &PathMutexes, path: &str) -> Option<PathGuard> {
        mutexes.try_acquire(path).await.expect("nothing is being given up")
    }

    #[tokio::test]
    async fn guards_of_one_path_are_exclusive_and_leave_no_entry() {
        let mutexes = PathMutexes::default();
        let first = mutexes.acquire("a").await;
        assert!(acquire_if_free(&mutexes, "a").await.is_none() && acquire_if_free(&mutexes, "b").await.is_some());
        let mut cancelled = Box::pin(mutexes.acquire("a"));
        let mut third = Box::pin(mutexes.acquire("a"));
        assert!(cancelled.as_mut().now_or_never().is_none() && third.as_mut().now_or_never().is_none());
        drop(cancelled);
        drop(first);
        let third = third.await;
        assert!(acquire_if_free(&mutexes, "a").await.is_none());
        drop(third);
        assert!(mutexes.lock().is_empty());
    }

    #[tokio::test]
    async fn try_acquire_waits_only_for_release_in_progress() {
        let mutexes = PathMutexes::default();
        let first = mutexes.acquire("a").await;
        first.mark_releasing(None);
        let mut next = Box::pin(mutexes.try_acquire("a"));
        assert!(next.as_mut().now_or_never().is_none());
        let unavailable = Error::Unavailable { tried: vec![] };
        first.mark_releasing(Some(unavailable.clone()));
        assert_eq!(next.await.expect_err("no agent answers"), unavailable);

        let mut next = Box::pin(mutexes.try_acquire("a"));
        assert!(next.as_mut().now_or_never().is_none());
        drop(first);
        let second = next.await.expect("it was given up").expect("nobody wants it any more");
        second.mark_releasing(None);
        let mut next = Box::pin(mutexes.try_acquire("a"));
        assert!(next.as_mut().now_or_never().is_none());
        let mut third = Box::pin(mutexes.acquire("a"));
        assert!(third.as_mut().now_or_never().is_none());
        drop(second);
        assert!(next.await.expect("it was given up").is_none(), "another one came before");
        drop(third.await);
        assert!(mutexes.lock().is_empty());
    }
}
