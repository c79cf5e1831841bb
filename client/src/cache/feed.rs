//! The task that feeds a cache from a watch.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use tokio::sync::watch::{Receiver, Sender, channel};
use tokio::task::AbortHandle;

use super::update::Update;
use crate::error::Error;
use crate::watch::Watch;

/// Content of a cache.
#[derive(Debug)]
pub(super) struct State<T> {
    pub(super) entries: BTreeMap<String, T>,
    /// None before the first snapshot.
    pub(super) revision: Option<u64>,
    pub(super) is_stale: bool,
    pub(super) has_ended: bool,
    pub(super) error: Option<Error>,
}

/// Handle of the task. Dropping it ends the task.
#[derive(Debug)]
pub(super) struct Feed<T> {
    state: Sender<State<T>>,
    task: AbortHandle,
}

impl<T: Send + Sync + 'static> Feed<T> {
    pub(super) fn start(watch: Watch<impl Update<Entry = T>>) -> (Self, Receiver<State<T>>) {
        let (state, reader) =
            channel(State { entries: BTreeMap::new(), revision: None, is_stale: true, has_ended: false, error: None });
        let task = tokio::spawn(follow(watch, state.clone())).abort_handle();
        (Self { state, task }, reader)
    }

    pub(super) fn stop(&self) {
        self.task.abort();
        self.state.send_modify(|state| state.end(None));
    }
}

impl<T> Drop for Feed<T> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn follow<M: Update>(mut watch: Watch<M>, state: Sender<State<M::Entry>>) {
    let (mut connection, mut batch) = (watch.state.clone(), Vec::new());
    let error = loop {
        let message = tokio::select! {
            biased;
            message = watch.next() => match message {
                Some(Ok(message)) => message,
                end => break end.and_then(Result::err),
            },
            // A new stream makes the cache current only with its first cursor.
            Ok(()) = connection.changed() => {
                state.send_if_modified(|state| state.set_stale(true));
                continue;
            }
        };
        let completed = message.completed_revision();
        batch.push(message);
        if let Some(revision) = completed {
            connection.mark_unchanged();
            state.send_if_modified(|state| state.apply(std::mem::take(&mut batch), revision, watch.is_stale()));
        }
    };
    state.send_modify(|state| state.end(error));
}

impl<T> State<T> {
    /// Returns whether readers see a change.
    fn apply(&mut self, batch: Vec<impl Update<Entry = T>>, revision: u64, is_stale: bool) -> bool {
        if self.has_ended {
            return false;
        }
        self.revision = Some(revision);
        let mut has_changed = self.set_stale(is_stale);
        for message in batch {
            has_changed |= message.apply(&mut self.entries);
        }
        has_changed
    }

    fn set_stale(&mut self, is_stale: bool) -> bool {
        std::mem::replace(&mut self.is_stale, is_stale) != is_stale
    }

    fn end(&mut self, error: Option<Error>) {
        (self.is_stale, self.has_ended) = (true, true);
        self.error = self.error.take().or(error);
    }
}
