//! The value that a rising number had some time ago.

use alloc::collections::VecDeque;

use crate::types::{Duration, Instant};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// Samples of a rising number.
#[derive(Clone, Debug, Default)]
pub struct DelayedCounter {
    /// The time at which each sample is old enough.
    samples: VecDeque<(Instant, u64)>,
    value: u64,
}

impl DelayedCounter {
    /// Takes a sample, and returns a value that is at least `delay` old.
    pub fn advance(&mut self, now: Instant, delay: Duration, current: u64) -> u64 {
        match self.samples.back_mut() {
            Some((due, value)) if *due >= now + delay || *value == current => *value = current,
            None if self.value == current => {}
            _ => self.samples.push_back((now + delay + SAMPLE_INTERVAL, current)),
        }
        while let Some((_, value)) = self.samples.front().filter(|(due, _)| *due <= now) {
            self.value = *value;
            self.samples.pop_front();
        }
        self.value
    }

    /// Returns the time at which the value changes next.
    pub fn next_change(&self) -> Option<Instant> {
        self.samples.front().map(|(due, _)| *due)
    }
}
