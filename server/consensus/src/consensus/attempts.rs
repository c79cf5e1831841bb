//! The attempts at changes that this node holds, from their arrival until they are decided (D9).
//!
//! A caller that got no outcome reads to learn it. So a read waits for the attempts whose callers have left. It does not wait
//! for the others: their callers cannot know yet whether the change comes before or after the read.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::{sync::Notify, time::Instant};

use crate::lock::lock;

/// The undecided attempts.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    state: Mutex<State>,
    decided: Notify,
}

#[derive(Debug, Default)]
struct State {
    next_number: u64,
    /// The time of arrival, by number.
    undecided: BTreeMap<u64, Instant>,
    /// Callers may have left the attempts below this number.
    abandoned_below: u64,
}

/// An attempt at a change, from [`Consensus::begin_attempt`](super::Consensus::begin_attempt). If it is dropped while
/// its change is in a queue or in the log, reads wait for the outcome.
#[derive(Debug)]
pub struct Attempt(Arc<Undecided>);

/// Keeps an attempt undecided while it exists.
#[derive(Debug)]
pub(super) struct Undecided {
    attempts: Arc<Attempts>,
    number: u64,
}

impl Attempts {
    pub(super) fn begin(self: &Arc<Self>) -> Attempt {
        let mut state = lock(&self.state);
        let number = state.next_number;
        state.next_number += 1;
        state.undecided.insert(number, Instant::now());
        Attempt(Arc::new(Undecided { attempts: self.clone(), number }))
    }

    pub(super) fn abandon_all(&self) {
        let mut state = lock(&self.state);
        state.abandoned_below = state.next_number;
    }

    /// Returns the number below which a read that begins now must wait for attempts; none if all those are decided. A caller
    /// may leave without notice, so that includes the attempts that take longer than `overdue`.
    pub(super) fn barrier(&self, overdue: Duration) -> Option<u64> {
        let state = lock(&self.state);
        let is_awaited =
            |(number, arrival): &(&u64, &Instant)| **number < state.abandoned_below || arrival.elapsed() >= overdue;
        state.undecided.iter().take_while(is_awaited).last().map(|(number, _)| number + 1)
    }

    /// Waits until the attempts below a barrier are decided.
    pub(super) async fn wait(&self, barrier: u64) {
        loop {
            let decided = self.decided.notified();
            if lock(&self.state).undecided.range(..barrier).next().is_none() {
                return;
            }
            decided.await;
        }
    }
}

impl Attempt {
    /// Returns the share that travels with the change.
    pub(super) fn share(&self) -> Arc<Undecided> {
        self.0.clone()
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if Arc::strong_count(&self.0) > 1 {
            let mut state = lock(&self.0.attempts.state);
            state.abandoned_below = state.abandoned_below.max(self.0.number + 1);
        }
    }
}

impl Drop for Undecided {
    fn drop(&mut self) {
        lock(&self.attempts.state).undecided.remove(&self.number);
        self.attempts.decided.notify_waiters();
    }
}
