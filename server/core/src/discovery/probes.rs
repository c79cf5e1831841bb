//! Chooses which addresses without a known node to dial next.
//!
//! A few addresses are tried at a time, and others in the next turn. Any node that answers knows the others, so trying
//! all addresses would only create unneeded links. Each node starts at a different address, so nodes that start
//! together do not all try the same few.

use alloc::collections::BTreeSet;
use core::ops::Bound;

use crate::types::{Address, Duration, Instant};

/// Number of addresses that are tried in a turn.
const PROBES_PER_TURN: usize = 4;
/// Length of a turn, after which other addresses are tried.
const TURN_DURATION: Duration = Duration::from_secs(2);

/// The addresses of the current turn.
#[derive(Clone, Debug, Default)]
pub struct Probes {
    chosen: BTreeSet<Address>,
    last: Option<Address>,
    turn_end: Instant,
    /// Position of the first address to try, as a fraction of 2^32.
    start: u32,
}

impl Probes {
    /// Creates the state before the first turn. `start` says where that turn begins.
    pub fn new(start: u32) -> Self {
        Self { chosen: BTreeSet::new(), last: None, turn_end: Instant::ZERO, start }
    }

    /// The addresses of this turn. Addresses that are not `unknown` any more have had their turn, and are not replaced
    /// before the turn ends.
    pub fn choose(&mut self, now: Instant, unknown: &BTreeSet<Address>) -> &BTreeSet<Address> {
        if now >= self.turn_end {
            self.chosen.clear();
            self.turn_end = now + TURN_DURATION;
        }
        let count = PROBES_PER_TURN.min(self.chosen.len() + unknown.difference(&self.chosen).count());
        while self.chosen.len() < count {
            let Some(next) = self.next(unknown) else { break };
            self.chosen.insert(next.clone());
            self.last = Some(next);
        }
        &self.chosen
    }

    /// Returns the address after the last chosen address, wrapping around at the end.
    fn next(&self, unknown: &BTreeSet<Address>) -> Option<Address> {
        let next = match &self.last {
            Some(last) => unknown.range((Bound::Excluded(last), Bound::Unbounded)).next(),
            None => unknown.iter().nth((self.start as usize * unknown.len()) >> 32),
        };
        next.or_else(|| unknown.first()).cloned()
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, format};

    use super::{PROBES_PER_TURN, Probes, TURN_DURATION};
    use crate::types::{Address, Instant};

    fn addresses(count: usize) -> BTreeSet<Address> {
        (0..count).map(|i| Address::new(&format!("a:{i:03}"))).collect()
    }

    #[test]
    fn few_addresses_are_probed_in_one_turn() {
        let unknown = addresses(3);
        assert_eq!(*Probes::new(u32::MAX).choose(Instant::ZERO, &unknown), unknown);
    }

    #[test]
    fn every_address_is_probed_from_any_start() {
        let unknown = addresses(10);
        for start in [0, 1 << 30, u32::MAX] {
            let mut probes = Probes::new(start);
            let turns = (0..3).map(|turn| probes.choose(Instant::ZERO + TURN_DURATION * turn, &unknown).clone());
            assert_eq!(turns.flatten().collect::<BTreeSet<_>>(), unknown);
        }
    }

    #[test]
    fn identified_address_is_not_replaced_within_its_turn() {
        let mut unknown = addresses(10);
        let mut probes = Probes::new(0);
        assert_eq!(probes.choose(Instant::ZERO, &unknown).len(), PROBES_PER_TURN);
        unknown.pop_first();
        let chosen = probes.choose(Instant::ZERO, &unknown);
        assert_eq!(chosen.intersection(&unknown).count(), PROBES_PER_TURN - 1);
        let chosen = probes.choose(Instant::ZERO + TURN_DURATION, &unknown);
        assert_eq!(chosen.intersection(&unknown).count(), PROBES_PER_TURN);
    }
}
