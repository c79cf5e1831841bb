//! Lease votes. In its heartbeats each voter says how long it supports the current grant, and each node counts the
//! votes that it receives. So quorum lasts while a majority of the voters answers, whichever node is silent.
//! A *grant* gives quorum to one view, and is identified by its epoch.
//!
//! The voter sets on which leases depend are numbered (`VoterSets`) and travel with each vote. A node always uses the
//! highest number that it knows. When a majority of the old voters has voted with a new number for the longest validity
//! of a vote, nobody can count a majority without knowing the new sets.

use alloc::{collections::BTreeMap, sync::Arc};

use super::tally::majority_value;
use crate::types::{Epoch, Instant, NodeId, VoterSets};

/// The newest vote of another voter.
#[derive(Clone, Hash, Debug)]
struct Vote {
    epoch: Epoch,
    until: Instant,
    voter_sets: Arc<VoterSets>,
}

/// The lease votes that this node has received, and the voter sets on which leases depend.
#[derive(Clone, Hash, Debug, Default)]
pub struct Votes {
    received: BTreeMap<NodeId, Vote>,
    /// The newest known voter sets of the newest known grant.
    voter_sets: Option<(Epoch, Arc<VoterSets>)>,
}

impl Votes {
    /// Records that a voter supports a grant until `until`.
    pub fn on_vote(&mut self, now: Instant, voter: NodeId, epoch: Epoch, until: Instant, voter_sets: &Arc<VoterSets>) {
        self.update_voter_sets(epoch, voter_sets);
        self.received.retain(|_, vote| vote.until > now);
        match self.received.get_mut(&voter) {
            Some(previous) if previous.epoch > epoch => {}
            Some(previous) if previous.epoch == epoch => {
                previous.until = previous.until.max(until);
                if previous.voter_sets.number < voter_sets.number {
                    previous.voter_sets = voter_sets.clone();
                }
            }
            _ => {
                self.received.insert(voter, Vote { epoch, until, voter_sets: voter_sets.clone() });
            }
        }
    }

    /// Sets the voter sets on which the leases of this grant depend, unless newer sets are known.
    pub fn update_voter_sets(&mut self, epoch: Epoch, voter_sets: &Arc<VoterSets>) {
        let order = |(epoch, voter_sets): &(Epoch, Arc<VoterSets>)| (*epoch, voter_sets.number);
        if self.voter_sets.as_ref().is_none_or(|current| order(current) < (epoch, voter_sets.number)) {
            self.voter_sets = Some((epoch, voter_sets.clone()));
        }
    }

    /// Returns the voter sets on which the leases of this grant depend.
    pub fn voter_sets(&self, epoch: Epoch) -> Option<&Arc<VoterSets>> {
        self.voter_sets.as_ref().filter(|(current, _)| *current == epoch).map(|(_, voter_sets)| voter_sets)
    }

    /// Returns until when a majority supports this grant. `me`, if given, supports it without a time limit.
    pub fn majority_until(&self, epoch: Epoch, me: Option<NodeId>) -> Instant {
        let Some(voter_sets) = self.voter_sets(epoch) else { return Instant::ZERO };
        majority_value(&voter_sets.sets, |id| self.until(id, epoch, me))
    }

    /// Returns until when a majority of other voters supports this grant. Only voters known to use its newest voter
    /// sets count.
    pub fn others_majority_until(&self, epoch: Epoch) -> Instant {
        let Some(voter_sets) = self.voter_sets(epoch) else { return Instant::ZERO };
        let uses_newest_sets = |id: &NodeId| self.has_voted_with(id, epoch, voter_sets.number);
        majority_value(
            &voter_sets.sets,
            |id| if uses_newest_sets(id) { self.until(id, epoch, None) } else { Instant::ZERO },
        )
    }

    /// Returns until when a voter supports this grant: time zero if it does not, and the greatest time if it is `me`.
    pub fn until(&self, voter: &NodeId, epoch: Epoch, me: Option<NodeId>) -> Instant {
        if me == Some(*voter) {
            return Instant::from_nanos(u64::MAX);
        }
        self.received.get(voter).filter(|vote| vote.epoch == epoch).map(|vote| vote.until).unwrap_or_default()
    }

    /// Whether a voter has voted with voter sets of at least this number.
    pub fn has_voted_with(&self, voter: &NodeId, epoch: Epoch, number: u64) -> bool {
        self.received.get(voter).is_some_and(|vote| vote.epoch == epoch && vote.voter_sets.number >= number)
    }
}

#[cfg(test)]
mod tests {
    use alloc::{sync::Arc, vec::Vec};

    use super::Votes;
    use crate::types::{Epoch, Instant, NodeId, VoterSets};

    fn id(number: u8) -> NodeId {
        NodeId([number; 16])
    }

    fn at(millis: u64) -> Instant {
        Instant::from_nanos(millis * 1_000_000)
    }

    fn voter_sets(number: u64, sets: &[&[u8]]) -> Arc<VoterSets> {
        let sets: Vec<_> = sets.iter().map(|set| set.iter().copied().map(id).collect()).collect();
        Arc::new(VoterSets { number, index: 0, sets })
    }

    #[test]
    fn q4_lease_holds_while_any_majority_votes() {
        let mut votes = Votes::default();
        let voters = voter_sets(1, &[&[1, 2, 3, 4, 5]]);
        for (voter, until) in [(2, 300), (3, 400), (4, 500), (5, 50)] {
            votes.on_vote(at(0), id(voter), Epoch(7), at(until), &voters);
        }
        assert_eq!(votes.majority_until(Epoch(7), Some(id(1))), at(400), "two others and this node");
        assert_eq!(votes.majority_until(Epoch(7), None), at(300), "this node does not vote");
        assert_eq!(votes.majority_until(Epoch(8), Some(id(1))), Instant::ZERO, "nobody voted for that");
    }

    #[test]
    fn q1_new_voter_set_needs_its_own_majority() {
        let mut votes = Votes::default();
        let (old, both) = (voter_sets(1, &[&[1, 2, 3]]), voter_sets(2, &[&[1, 2, 3], &[3, 4, 5]]));
        votes.on_vote(at(0), id(2), Epoch(1), at(400), &old);
        assert_eq!(votes.majority_until(Epoch(1), Some(id(1))), at(400));
        votes.on_vote(at(10), id(2), Epoch(1), at(410), &both);
        assert_eq!(votes.majority_until(Epoch(1), Some(id(1))), Instant::ZERO);
        votes.on_vote(at(10), id(3), Epoch(1), at(300), &old);
        votes.on_vote(at(10), id(4), Epoch(1), at(350), &old);
        assert_eq!(votes.majority_until(Epoch(1), Some(id(1))), at(300), "the newest voter sets stay in force");
        assert!(votes.has_voted_with(&id(2), Epoch(1), 2) && !votes.has_voted_with(&id(3), Epoch(1), 2));
    }

    #[test]
    fn q4_old_voter_counts_until_others_use_new_sets() {
        let mut votes = Votes::default();
        let both = voter_sets(2, &[&[1, 2, 3, 4, 5], &[2, 3, 4, 5, 6]]);
        let new = voter_sets(3, &[&[2, 3, 4, 5, 6]]);
        let vote = |votes: &mut Votes, voter_sets| {
            [2, 3, 6].into_iter().for_each(|voter| votes.on_vote(at(0), id(voter), Epoch(7), at(400), voter_sets));
        };
        vote(&mut votes, &both);
        assert_eq!(votes.majority_until(Epoch(7), Some(id(1))), at(400));
        assert_eq!(votes.others_majority_until(Epoch(7)), Instant::ZERO, "4 and 5 have failed");
        votes.update_voter_sets(Epoch(7), &new);
        assert_eq!(votes.others_majority_until(Epoch(7)), Instant::ZERO, "the others have not heard of it");
        vote(&mut votes, &new);
        assert_eq!(votes.others_majority_until(Epoch(7)), at(400));
    }

    #[test]
    fn q2_a_late_vote_for_an_earlier_grant_does_not_count() {
        let mut votes = Votes::default();
        let voters = voter_sets(1, &[&[1, 2, 3]]);
        votes.on_vote(at(0), id(2), Epoch(2), at(400), &voters);
        votes.on_vote(at(0), id(2), Epoch(1), at(900), &voters);
        assert_eq!(votes.majority_until(Epoch(2), Some(id(1))), at(400));
        assert_eq!(votes.majority_until(Epoch(1), Some(id(1))), Instant::ZERO);
    }
}
