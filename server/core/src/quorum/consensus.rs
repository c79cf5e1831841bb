//! The interface to the consensus library. The library keeps one ordered, durable log on the voters. The meaning of its
//! entries, the choice of voters and the choice of a leader are decided here.
//!
//! This layer relies on two properties. An entry that was reported as applied is durable at a majority of the voters,
//! and has the same position everywhere (D1). A leader has all such entries. A failed proposal may still have been
//! accepted.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::tally::Configs;
use crate::{
    database::{Applied, Change, Rules},
    types::{ClusterUid, NodeId, NodeName, Voter},
};

/// A command for the library, which executes commands in sequence.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Order {
    /// Start an empty log with these voters. No effect if a log exists, unless its founding has a higher uid and this
    /// node's vote cannot have elected a leader in it.
    Bootstrap {
        /// The cluster.
        cluster: ClusterUid,
        /// Its voters.
        voters: Vec<Voter>,
    },
    /// Take part with an empty log; the leader sends the missing entries. No effect if the node already takes part.
    Join {
        /// The cluster.
        cluster: ClusterUid,
    },
    /// Delete the log, the votes and the applied state.
    DeleteLog,
    /// Start a new log with the applied state. This node is its only voter.
    Refound {
        /// The cluster from now on.
        cluster: ClusterUid,
    },
    /// Campaign to become leader.
    Campaign,
    /// Hand the lead over.
    Transfer {
        /// To this voter.
        to: NodeId,
    },
    /// Append a change. The result carries the same number.
    Propose {
        /// The number.
        number: u64,
        /// The change.
        change: Change,
    },
    /// Replace the voters. The result carries the same number.
    SetVoters {
        /// The number.
        number: u64,
        /// All voters.
        voters: Vec<Voter>,
    },
    /// Replace the nodes that receive the log without a vote. The result carries the same number.
    SetLearners {
        /// The number.
        number: u64,
        /// All learners.
        learners: Vec<Voter>,
    },
    /// Deliver a received message.
    Deliver {
        /// The sender.
        from: NodeId,
        /// The message.
        message: Vec<u8>,
    },
    /// The peer will not answer open requests.
    Unreachable {
        /// The peer.
        peer: NodeId,
    },
}

/// An event from the library.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fact {
    /// The state of the library.
    State(State),
    /// A proposal or a change of voters has finished.
    Done {
        /// Its number.
        number: u64,
        /// The result; none if it is unknown.
        applied: Option<Applied>,
    },
    /// An applied entry changed the cluster-wide rules. A new leader receives them before it learns that it leads.
    Rules(Rules),
    /// A message to send.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: Vec<u8>,
    },
}

/// The state of the library.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct State {
    /// The cluster that this node takes part in.
    pub cluster: Option<ClusterUid>,
    /// Whether a leader was ever seen in that cluster. Until then the founding may have failed.
    pub confirmed: bool,
    /// The term.
    pub term: u64,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// Whether this node leads and has every entry that was ever applied.
    pub leading: bool,
    /// The voters in force; two sets while they change.
    pub voters: Vec<BTreeMap<NodeId, NodeName>>,
    /// Index of the log entry that set the voters.
    pub voters_index: u64,
    /// Nodes that receive the log without a vote.
    pub learners: BTreeMap<NodeId, NodeName>,
}

impl State {
    /// Returns the voter sets, for counting majorities.
    #[must_use]
    pub fn configs(&self) -> Configs {
        self.voters.iter().map(|set| set.keys().copied().collect::<BTreeSet<_>>()).collect()
    }

    /// Whether a node votes.
    #[must_use]
    pub fn is_voter(&self, id: &NodeId) -> bool {
        self.voters.iter().any(|set| set.contains_key(id))
    }

    /// All voters, in order.
    #[must_use]
    pub fn all_voters(&self) -> Vec<Voter> {
        let all: BTreeMap<&NodeId, &NodeName> = self.voters.iter().flatten().collect();
        all.into_iter().map(|(id, name)| Voter { id: *id, name: name.clone() }).collect()
    }
}
