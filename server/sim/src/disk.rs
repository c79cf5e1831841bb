//! A host's disk: what is synced survives a crash, what is not may or may not.

use quorate_core::{
    Durable,
    types::{Duration, Instant as Time},
};

use crate::dice::Dice;

/// One disk.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    synced: Durable,
    starts: u64,
    in_flight: Vec<(u64, Durable)>,
    /// When all writes so far are synced.
    busy: Time,
}

impl Disk {
    /// The features that an agent needs to start on this disk.
    #[must_use]
    pub fn features_used(&self) -> quorate_core::types::Features {
        self.synced.features_used
    }

    /// A write begins.
    pub fn write(&mut self, number: u64, durable: Durable) {
        self.in_flight.push((number, durable));
    }

    /// The writes in flight take until then.
    pub fn take_until(&mut self, time: Time) {
        self.busy = self.busy.max(time);
    }

    /// Whether a write is in flight that takes longer than usual.
    #[must_use]
    pub fn is_late(&self, now: Time) -> bool {
        !self.in_flight.is_empty() && self.busy > now + Duration::from_millis(3)
    }

    /// The write with this number, and all before it, are synced. Returns false when it is not in flight any more.
    pub fn sync(&mut self, number: u64) -> bool {
        let Some(at) = self.in_flight.iter().position(|(n, _)| *n == number) else { return false };
        let (_, durable) = self.in_flight.drain(..=at).next_back().unwrap_or_default();
        self.synced = durable;
        true
    }

    /// The machine loses power: of the writes in flight any number may have arrived.
    pub fn crash(&mut self, dice: &mut Dice) {
        let arrived = dice.below(self.in_flight.len() + 1);
        self.in_flight.truncate(arrived);
        self.busy = Time::ZERO;
        if let Some((_, durable)) = self.in_flight.drain(..).next_back() {
            self.synced = durable;
        }
    }

    /// It is another one, and empty. Starts are counted on, as by the clocks of real machines.
    pub fn replace(&mut self) {
        *self = Self { starts: self.starts, ..Self::default() };
    }

    /// Whether nothing was promised or started since this copy was made. The rest a node is told again by the others:
    /// which cluster it is part of, and who was evicted.
    #[must_use]
    pub fn has_all_of(&self, later: &Self) -> bool {
        self.synced.promised == later.synced.promised && self.starts == later.starts
    }

    /// From now on starts have higher numbers than this one.
    pub fn count_from(&mut self, newest: u64) {
        self.starts = self.starts.max(newest);
    }

    /// Starts are counted from the beginning again: it was made by a clock that is behind.
    pub fn forget_starts(&mut self) {
        self.starts = 0;
    }

    /// What an agent finds at its start, and how many starts there were, this one included.
    pub fn start(&mut self) -> (Durable, u64) {
        self.starts += 1;
        (self.synced.clone(), self.starts)
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::{
        Durable,
        types::{ClusterUid, Incarnation},
    };

    use super::Disk;

    #[test]
    fn a_copy_is_as_good_as_the_disk_until_the_next_promise_or_start() {
        let mut disk = Disk::default();
        let mut write = |number, promised, cluster| {
            disk.write(number, Durable { promised: Incarnation(promised), cluster, ..Durable::default() });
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
