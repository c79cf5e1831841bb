//! The driver's queue of armed timers. A timer is never cancelled. The same timer for the same time is stored once.

use std::collections::BTreeSet;

use quorate_core::{Timer, types::Instant};

/// All timers that are not yet due.
#[derive(Debug, Default)]
pub(super) struct Timers {
    armed: BTreeSet<(Instant, Timer)>,
}

impl Timers {
    pub(super) fn arm(&mut self, timer: Timer, at: Instant) {
        self.armed.insert((at, timer));
    }

    /// Returns when the first timer is due.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.armed.first().map(|(at, _)| *at)
    }

    /// Removes and returns the due timers. A timer that their handlers arm comes with the next call, so this always
    /// ends.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Timer> {
        let mut due = Vec::new();
        while self.next_deadline().is_some_and(|at| at <= now) {
            due.extend(self.armed.pop_first().map(|(_, timer)| timer));
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::{Timer, types::Instant};

    use super::Timers;

    #[test]
    fn timers_fire_in_order_and_once() {
        let at = Instant::from_nanos;
        let mut timers = Timers::default();
        timers.arm(Timer::Leave, at(30));
        timers.arm(Timer::Heartbeat, at(10));
        timers.arm(Timer::Heartbeat, at(10));
        timers.arm(Timer::Batch, at(20));
        assert_eq!(timers.next_deadline(), Some(at(10)));
        assert_eq!(timers.take_due(at(9)), []);
        assert_eq!(timers.take_due(at(20)), [Timer::Heartbeat, Timer::Batch]);
        assert_eq!(timers.next_deadline(), Some(at(30)));
    }
}
