//! Records the requests and responses of clients, with their times.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use super::model::{Invocation, Reply};

/// A call, from its start to its response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The request.
    pub request: Invocation,
    /// Start time, since the creation of the recorder.
    pub start_time: Duration,
    /// Time and content of the response. `None` without a response: the call may have taken effect at any time after
    /// its start, or never.
    pub response: Option<(Duration, Reply)>,
}

/// The calls of all clients, by path.
#[derive(Debug)]
pub struct Recorder {
    origin: Instant,
    calls: Mutex<BTreeMap<String, Vec<Call>>>,
}

impl Default for Recorder {
    fn default() -> Self {
        Self { origin: Instant::now(), calls: Mutex::default() }
    }
}

impl Recorder {
    /// Returns the current time on the clock of the calls.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    /// Records a call that has just ended.
    pub fn record(&self, path: &str, request: Invocation, start_time: Duration, response: Option<Reply>) {
        let timed_response = response.map(|response| (self.now(), response));
        self.lock().entry(path.to_owned()).or_default().push(Call { request, start_time, response: timed_response });
    }

    /// Removes and returns the calls of all paths for which `is_past` holds.
    pub fn take(&self, is_past: impl Fn(&str) -> bool) -> BTreeMap<String, Vec<Call>> {
        let mut calls = self.lock();
        let (past, rest) = mem::take(&mut *calls).into_iter().partition(|(path, _)| is_past(path));
        *calls = rest;
        past
    }

    /// Ignores poisoning: a panic elsewhere leaves the list intact.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Call>>> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
