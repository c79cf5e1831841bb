//! The parts of reports and orders that serve promoted roles. A *replica* is an instance of a service that has such a
//! role. An *election* notifies all replicas before one promotion, and so gives them a last chance to change the scores.

use alloc::collections::BTreeSet;

use crate::types::NodeName;

/// The state of a replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ReplicaReport {
    /// The last result of its score command.
    pub score: Option<i64>,
    /// The promoted nodes that it was told of; none if an earlier agent has started it.
    pub follows: Option<BTreeSet<NodeName>>,
    /// Whether it was the last to be promoted, so that no replica has more data.
    pub was_promoted: bool,
    /// Whether it was found promoted without the role, and has not been demoted since.
    pub has_wrong_role: bool,
    /// Whether another replica had the role during its run. That tells a failover from a start of all replicas.
    pub has_seen_holder: bool,
    /// For a promoted replica: the nodes that were active before its last score was taken. That score covers all
    /// writes that other nodes have confirmed.
    pub score_peers: BTreeSet<NodeName>,
    /// Whether its node holds the name of the role, and waits only for an election.
    pub is_candidate: bool,
    /// Whether it is handling a notification.
    pub is_notifying: bool,
    /// The last election that it was notified of.
    pub election: u64,
    /// The last election after which its promotion began.
    pub used_election: u64,
}

/// The orders for a replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct RoleOrders {
    /// The nodes whose replicas take part in elections.
    pub active: BTreeSet<NodeName>,
    /// The nodes whose replicas are promoted.
    pub promoted: BTreeSet<NodeName>,
    /// The election that is under way.
    pub election: Option<Election>,
}

/// One attempt to choose the promoted replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Election {
    /// A number that no other election has, in any epoch.
    pub id: u64,
    /// The node that holds the name of the role.
    pub candidate: NodeName,
    /// The active nodes whose replicas were just demoted.
    pub former: BTreeSet<NodeName>,
    /// Whether all replicas were notified, and the candidate is still the best. It may then be promoted once.
    pub is_won: bool,
    /// Whether an operator accepts that the candidate lacks data.
    pub is_forced: bool,
}

impl ReplicaReport {
    /// Returns whether the replica has finished its notification of an election.
    #[must_use]
    pub fn has_finished(&self, election: &Election) -> bool {
        self.election == election.id && !self.is_notifying
    }

    /// Returns the promoted nodes that the replica has yet to be told of.
    #[must_use]
    pub fn unannounced(&self, promoted: &BTreeSet<NodeName>) -> BTreeSet<NodeName> {
        self.follows.as_ref().map(|known| promoted - known).unwrap_or_default()
    }
}
