//! The overlay: which members watch each other. Each member watches its neighbours in four rings, so at most eight
//! members, and they watch it. Up to nine members all watch each other.
//!
//! After Rapid's monitoring overlay (Suresh and others, "Stable and Consistent Membership at Scale with Rapid", USENIX
//! ATC 2018, section 4.1): each ring orders the members by a hash of their names. Rapid has K rings. In each ring a
//! member watches its predecessor and is watched by its successor, which takes 2 K links per member. Here one link
//! serves both ends, so K watchers take K links, and an idle member sends as much in a cluster of a thousand as in a
//! cluster of nine (V8). The union of random rings is still an expander (Friedman, "A proof of Alon's second eigenvalue
//! conjecture", 2008). The hash depends on the ring and not on the view, so a change of one member changes the
//! neighbours of only a few.

use alloc::{vec, vec::Vec};

use super::roster::{AdjacencyLists, NodeSet, RINGS, Roster};
use crate::types::{Member, ViewRecord};

/// Maximum number of members that a member of a large cluster watches: two in each ring.
pub const MAX_WATCHERS: usize = 2 * RINGS;

/// The overlay of one set of members.
#[derive(Clone, Debug, Default)]
pub struct Overlay {
    numbers: Vec<u32>,
    members: NodeSet,
    /// Members that watch each other.
    watchers: AdjacencyLists,
}

impl Overlay {
    /// The overlay of these members, in the order given.
    pub fn new(roster: &Roster, numbers: Vec<u32>) -> Self {
        let mut members = vec![false; roster.len()];
        for &number in &numbers {
            members[number as usize] = true;
        }
        let pairs = if numbers.len() <= MAX_WATCHERS + 1 { all_pairs(&numbers) } else { ring_pairs(roster, &members) };
        Self { watchers: AdjacencyLists::collect(roster.len(), &pairs), numbers, members }
    }

    /// Builds the overlay of a view's members, in their order. All members must have numbers.
    pub fn of_view(roster: &Roster, view: &ViewRecord) -> Self {
        let number = |member: &Member| roster.number(&member.identity.name);
        let numbers: Option<Vec<usize>> = view.members.iter().map(number).collect();
        let numbers = numbers.expect("the members of a view are numbered when it is taken in");
        Self::new(roster, numbers.into_iter().map(|number| number as u32).collect())
    }

    /// The numbers of the members, in the order given.
    pub fn numbers(&self) -> &[u32] {
        &self.numbers
    }

    /// Whether a node is a member.
    pub fn has(&self, number: usize) -> bool {
        self.members.get(number).copied().unwrap_or_default()
    }

    /// The watchers of a member, which are also the members that it watches.
    pub fn watchers(&self, member: usize) -> impl Iterator<Item = usize> {
        self.watchers.get(member).iter().map(|&number| number as usize)
    }

    /// The possible watchers of a node that is not a member: its neighbours in each ring.
    pub fn future_watchers(&self, roster: &Roster, outsider: usize) -> Vec<usize> {
        if self.numbers.len() <= MAX_WATCHERS {
            return self.numbers.iter().map(|&number| number as usize).collect();
        }
        let mut watchers = Vec::with_capacity(MAX_WATCHERS);
        for number in 0..RINGS {
            let ring = roster.ring(number);
            let (before, after) = ring.split_at(roster.ring_position(number, outsider));
            let member = |number: &u32| self.has(*number as usize);
            let predecessor = before.iter().rev().chain(after.iter().rev()).copied().find(member);
            let successor = after.iter().chain(before).copied().find(member);
            for watcher in predecessor.into_iter().chain(successor).map(|number| number as usize) {
                if !watchers.contains(&watcher) {
                    watchers.push(watcher);
                }
            }
        }
        watchers
    }
}

fn all_pairs(numbers: &[u32]) -> Vec<(u32, u32)> {
    let others =
        |&watcher: &u32| numbers.iter().filter(move |&&other| other != watcher).map(move |&other| (watcher, other));
    numbers.iter().flat_map(others).collect()
}

/// Returns all pairs of members that are adjacent in a ring, once in each direction.
fn ring_pairs(roster: &Roster, members: &NodeSet) -> Vec<(u32, u32)> {
    let mut pairs = Vec::new();
    for number in 0..RINGS {
        let ring: Vec<u32> = roster.ring(number).iter().copied().filter(|&other| members[other as usize]).collect();
        let next = ring.iter().cycle().skip(1);
        pairs.extend(ring.iter().zip(next).flat_map(|(&member, &next)| [(member, next), (next, member)]));
    }
    pairs.sort_unstable();
    pairs.dedup();
    pairs
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, format, vec::Vec};

    use super::{MAX_WATCHERS, Overlay};
    use crate::{integration::roster::Roster, types::NodeName};

    fn overlay(n: usize) -> (Roster, Overlay) {
        let mut roster = Roster::default();
        let numbers = (0..n).map(|i| roster.intern(&NodeName::new(&format!("n{i}")).unwrap()) as u32).collect();
        let overlay = Overlay::new(&roster, numbers);
        (roster, overlay)
    }

    #[test]
    fn up_to_nine_members_everyone_watches_everyone() {
        for n in 1..=9 {
            let (_, overlay) = overlay(n);
            assert!((0..n).all(|member| overlay.watchers(member).count() == n - 1), "{n}");
        }
    }

    #[test]
    fn large_cluster_has_few_mutual_watchers() {
        for n in [10, 11, 40, 300] {
            let (_, overlay) = overlay(n);
            for member in 0..n {
                let watchers: BTreeSet<_> = overlay.watchers(member).collect();
                assert_eq!(watchers.len(), overlay.watchers(member).count(), "distinct");
                assert!(
                    (3..=MAX_WATCHERS).contains(&watchers.len()) && !watchers.contains(&member),
                    "{n}: {watchers:?}"
                );
                assert!(watchers.iter().all(|&other| overlay.watchers(other).any(|watcher| watcher == member)));
            }
        }
    }

    #[test]
    fn future_watchers_match_watchers_after_join() {
        for n in [8, 9, 10, 40] {
            let (mut roster, before) = overlay(n);
            let outsider = roster.intern(&NodeName::new("outsider").unwrap());
            let predicted: BTreeSet<_> = before.future_watchers(&roster, outsider).into_iter().collect();
            let after = Overlay::new(&roster, (0..=n as u32).collect());
            let watchers: BTreeSet<_> = after.watchers(outsider).collect();
            assert_eq!(watchers, predicted, "{n}");
        }
    }

    #[test]
    fn v8_new_member_changes_few_neighbours() {
        let ((_, before), (_, after)) = (overlay(300), overlay(301));
        let watchers = |overlay: &Overlay, member| overlay.watchers(member).collect::<Vec<_>>();
        let changed = (0..300).filter(|&member| watchers(&before, member) != watchers(&after, member)).count();
        assert!(changed <= 2 * MAX_WATCHERS, "{changed}");
    }
}
