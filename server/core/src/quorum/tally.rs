//! Majority calculations over voter sets, including the two sets of a voter change.

use alloc::{collections::BTreeSet, vec::Vec};

use crate::types::NodeId;

/// Voter sets that must each agree by a majority: normally one set, and two while the voters change.
pub type Configs = Vec<BTreeSet<NodeId>>;

/// Returns the size of a majority of `voters`.
#[must_use]
pub const fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// Whether the voters for which `has` is true are a majority of each set.
#[must_use]
pub fn has_majority(configs: &Configs, has: impl Fn(&NodeId) -> bool) -> bool {
    let is_majority = |set: &BTreeSet<NodeId>| set.iter().filter(|id| has(id)).count() >= majority(set.len());
    !configs.is_empty() && configs.iter().all(is_majority)
}

/// Returns the highest value that a majority of each set reaches. `until` gives each voter's value: the time until
/// which the voter is bound, or the end of its log.
#[must_use]
pub fn majority_value<T: Ord + Copy + Default>(configs: &Configs, until: impl Fn(&NodeId) -> T) -> T {
    let of_set = |set: &BTreeSet<NodeId>| {
        let mut ends: Vec<T> = set.iter().map(&until).collect();
        ends.sort_unstable_by(|a, b| b.cmp(a));
        ends.get(majority(set.len()) - 1).copied().unwrap_or_default()
    };
    configs.iter().map(of_set).min().unwrap_or_default()
}

/// Returns when the leases and votes of a majority of each set have expired, or none while too few voters have
/// reported. `end` gives the time for each voter.
#[must_use]
pub fn majority_expiry<T: Ord + Copy>(configs: &Configs, end: impl Fn(&NodeId) -> Option<T>) -> Option<T> {
    let of_set = |set: &BTreeSet<NodeId>| {
        let mut ends: Vec<T> = set.iter().filter_map(&end).collect();
        ends.sort_unstable();
        ends.get(majority(set.len()) - 1).copied()
    };
    let ends: Option<Vec<T>> = configs.iter().map(of_set).collect();
    ends?.into_iter().max()
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, vec};

    use super::{Configs, has_majority, majority, majority_expiry, majority_value};
    use crate::types::{Instant, NodeId};

    fn set(ids: &[u8]) -> BTreeSet<NodeId> {
        ids.iter().map(|id| NodeId([*id; 16])).collect()
    }

    #[test]
    fn any_two_majorities_share_a_voter() {
        for voters in 1..=7 {
            assert!(majority(voters) * 2 > voters && majority(voters) <= voters);
        }
    }

    #[test]
    fn q1_lease_ends_with_the_majority_of_votes() {
        let ends = |id: &NodeId| Instant::from_nanos(u64::from(id.0[0]) * 10);
        assert_eq!(majority_value(&vec![set(&[1, 2, 3])], ends), Instant::from_nanos(20));
        assert_eq!(majority_value(&vec![set(&[1, 2, 3, 4])], ends), Instant::from_nanos(20));
        assert_eq!(majority_value(&vec![set(&[1, 2, 3]), set(&[7, 8, 9])], ends), Instant::from_nanos(20));
        assert_eq!(majority_value(&Configs::new(), ends), Instant::ZERO);
        assert_eq!(majority_value(&vec![set(&[])], ends), Instant::ZERO);
    }

    #[test]
    fn q4_late_voter_does_not_delay_expiry() {
        let at = |number: u8| Instant::from_nanos(u64::from(number) * 10);
        let expiry = |sets: &Configs, reported: &[u8]| {
            majority_expiry(sets, |id| reported.contains(&id.0[0]).then(|| at(id.0[0])))
        };
        let five = vec![set(&[1, 2, 3, 4, 5])];
        assert_eq!(expiry(&five, &[1, 2]), None);
        assert_eq!(expiry(&five, &[1, 2, 3]), Some(at(3)));
        assert_eq!(expiry(&five, &[1, 2, 3, 5]), Some(at(3)));
        let both = vec![set(&[1, 2, 3]), set(&[3, 4, 5])];
        assert_eq!(expiry(&both, &[1, 2, 3]), None, "each set must have a majority");
        assert_eq!(expiry(&both, &[1, 2, 3, 4]), Some(at(4)));
        assert_eq!(expiry(&Configs::new(), &[1]), None, "nobody votes: nothing is over");
    }

    #[test]
    fn both_sets_must_agree_while_voters_change() {
        let both: Configs = vec![set(&[1, 2, 3]), set(&[3, 4, 5])];
        let has = |ids: &[u8]| has_majority(&both, |id| ids.contains(&id.0[0]));
        assert!(has(&[2, 3, 4]));
        assert!(!has(&[1, 2, 3]) && !has(&[3, 4, 5]) && !has(&[]));
        assert!(!has_majority(&Configs::new(), |_| true), "nobody votes: nothing is backed");
    }
}
