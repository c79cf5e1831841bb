//! Simulated disk of a host: synced writes survive a crash, and other writes may or may not.

use quorate_core::{
    DurableState,
    types::{Duration, Instant as Time},
};

use crate::rng::Rng;

/// A simulated disk.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    synced: DurableState,
    starts: u64,
    in_flight: Vec<(u64, DurableState)>,
    /// The time at which all writes so far are synced.
    busy_until: Time,
}

impl Disk {
    /// The features that an agent needs to start on this disk.
    #[must_use]
    pub fn features_used(&self) -> quorate_core::types::Features {
        self.synced.features_used
    }

    /// Begins a write.
    pub fn write(&mut self, number: u64, durable: DurableState) {
        self.in_flight.push((number, durable));
    }

    /// Delays the writes in flight until `time`.
    pub fn delay_until(&mut self, time: Time) {
        self.busy_until = self.busy_until.max(time);
    }

    /// Whether a write is in flight that takes longer than usual.
    #[must_use]
    pub fn is_slow(&self, now: Time) -> bool {
        !self.in_flight.is_empty() && self.busy_until > now + Duration::from_millis(3)
    }

    /// Completes the write with this number, and all earlier writes. Returns false if it is no longer in flight.
    pub fn sync(&mut self, number: u64) -> bool {
        let Some(at) = self.in_flight.iter().position(|(n, _)| *n == number) else { return false };
        let (_, durable) = self.in_flight.drain(..=at).next_back().unwrap_or_default();
        self.synced = durable;
        true
    }

    /// Simulates a power loss: any number of the writes in flight may have reached the disk.
    pub fn crash(&mut self, rng: &mut Rng) {
        let arrived = rng.below(self.in_flight.len() + 1);
        self.in_flight.truncate(arrived);
        self.busy_until = Time::ZERO;
        if let Some((_, durable)) = self.in_flight.drain(..).next_back() {
            self.synced = durable;
        }
    }

    /// Replaces the disk with an empty one. The start count continues, as it does by the clocks of real machines.
    pub fn replace(&mut self) {
        *self = Self { starts: self.starts, ..Self::default() };
    }

    /// Whether `later` has no promise or start that this copy lacks. A node learns the rest again from the others: its
    /// cluster, and which nodes were evicted.
    #[must_use]
    pub fn has_all_of(&self, later: &Self) -> bool {
        self.synced.promised == later.synced.promised && self.starts == later.starts
    }

    /// Makes the numbers of all later starts higher than `newest`.
    pub fn count_from(&mut self, newest: u64) {
        self.starts = self.starts.max(newest);
    }

    /// Resets the start count, as for a data folder that was created under a clock that is behind.
    pub fn reset_starts(&mut self) {
        self.starts = 0;
    }

    /// Counts a start. Returns the stored state, and the number of starts including this one.
    pub fn start(&mut self) -> (DurableState, u64) {
        self.starts += 1;
        (self.synced.clone(), self.starts)
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::{
        DurableState,
        types::{ClusterUid, Incarnation},
    };

    use super::Disk;

    #[test]
    fn backup_is_current_until_next_promise_or_start() {
        let mut disk = Disk::default();
        let mut write = |number, promised, cluster| {
            disk.write(number, DurableState { promised: Incarnation(promised), cluster, ..DurableState::default() });
            assert!(disk.sync(number));
            disk.clone()
        };
        let copy = write(1, 5, None);
        let adopted = write(2, 5, Some(ClusterUid([1; 16])));
        let promised = write(3, 6, Some(ClusterUid([1; 16])));
        let mut started = copy.clone();
        started.start();
        assert!(copy.has_all_of(&adopted));
        assert!(!copy.has_all_of(&promised) && !copy.has_all_of(&started));
    }
}
