//! Rank: the order in which nodes become controller. Voters come first, then the longest membership, then the name.

use crate::types::{Incarnation, Suffrage};

/// The rank of a node; the least is the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rank {
    tier: Tier,
    suffrage: Suffrage,
    since: Incarnation,
    /// The position in the order of the names.
    ordinal: u32,
}

/// Nodes of a cluster precede nodes that are alone in a view, and these precede nodes without a view. So a new node
/// never takes over the cluster that it joins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Tier {
    Clustered,
    Alone,
    Forming,
    Unknown,
}

impl Rank {
    /// Returns the rank of a node that entered its cluster at `since`, or has no cluster.
    pub fn new(since: Option<Incarnation>, has_view: bool, suffrage: Suffrage, ordinal: u32) -> Self {
        let tier = match (since, has_view) {
            (Some(_), _) => Tier::Clustered,
            (None, true) => Tier::Alone,
            (None, false) => Tier::Forming,
        };
        Self { tier, suffrage, since: since.unwrap_or_default(), ordinal }
    }

    /// When the node entered its cluster, if it is in one.
    pub fn since(&self) -> Option<Incarnation> {
        (self.tier == Tier::Clustered).then_some(self.since)
    }

    /// The rank of a node that nothing is known of.
    pub fn unknown(ordinal: u32) -> Self {
        Self { tier: Tier::Unknown, suffrage: Suffrage::NonVoter, since: Incarnation::default(), ordinal }
    }
}

#[cfg(test)]
mod tests {
    use super::Rank;
    use crate::types::{Incarnation, Suffrage};

    #[test]
    fn rank_orders_by_tier_vote_seniority_and_name() {
        let non_voter = Suffrage::NonVoter;
        let mut ranks = [
            Rank::unknown(0),
            Rank::new(None, false, Suffrage::Voter, 0),
            Rank::new(None, true, non_voter, 4),
            Rank::new(Some(Incarnation(7)), true, non_voter, 1),
            Rank::new(Some(Incarnation(3)), true, non_voter, 3),
            Rank::new(Some(Incarnation(3)), true, non_voter, 2),
            Rank::new(Some(Incarnation(1)), true, Suffrage::Witness, 6),
            Rank::new(Some(Incarnation(8)), true, Suffrage::Voter, 5),
        ];
        ranks.sort();
        assert_eq!(ranks.map(|rank| rank.ordinal), [5, 2, 3, 1, 6, 4, 0, 0]);
    }
}
