//! Leases and lease votes: expiring promises that heartbeats carry for the quorum layer. Each belongs to a *grant*,
//! which gives quorum to one view and is identified by its epoch.

use alloc::{collections::BTreeSet, sync::Arc};

use crate::types::{Duration, Epoch, Instant, NodeName, VoterSets};

/// The lease and the lease vote that heartbeats carry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Leases {
    /// A lease, and the members that share it.
    pub lease: Option<Lease>,
    /// The grant that this node votes for.
    pub vote: Option<LeaseVote>,
}

/// The right to report quorum until a deadline. A node shares it with other members.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Lease {
    /// The grant.
    pub epoch: Epoch,
    /// When the lease ends.
    pub until: Instant,
    /// The members that share it.
    pub recipients: Arc<BTreeSet<NodeName>>,
    /// Whether members also pass the lease on to each other. Extensions are then sent at once, since each hop would
    /// otherwise delay them by up to one heartbeat.
    pub is_forwarded: bool,
}

/// The lease vote of this node, renewed with each heartbeat.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LeaseVote {
    /// The grant.
    pub epoch: Epoch,
    /// The voter sets that leases under this grant need.
    pub voter_sets: Arc<VoterSets>,
    /// The nodes that count the vote.
    pub recipients: Arc<BTreeSet<NodeName>>,
    /// Validity of the vote from each heartbeat, on a path without delay.
    pub length: Duration,
}
