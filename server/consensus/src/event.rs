//! The events and the state that consensus reports to the agent.

use std::collections::BTreeMap;

use quorate_core::types::NodeId;

use crate::ids::ClusterUid;

/// A notification or a request from consensus to its caller.
#[derive(Clone, PartialEq, Debug)]
pub enum Event {
    /// The state of this node has changed. Only the newest state is reported. A change of [`State::last`] alone causes
    /// no event.
    State(State),
    /// A message must be sent to another node.
    Send {
        /// The receiver.
        to: NodeId,
        /// The bytes to pass to [`deliver`](crate::Consensus::deliver) on that node.
        message: Vec<u8>,
    },
    /// Consensus cannot continue: the disk failed, or an impossible state was reached. Until [`Event::Recovered`], this
    /// node neither leads nor votes, and changes are refused. It keeps trying to recover by itself.
    Failed {
        /// A description of the failure.
        reason: String,
    },
    /// Consensus has recovered from a failure, with all acknowledged changes.
    Recovered,
    /// After a failure, a file turned out to be damaged. The node must not take part under this identity again.
    Damaged {
        /// The file and its damage.
        reason: String,
    },
    /// The leader's log differs from entries that this node knows to be committed: most voters have lost changes. The node
    /// keeps its files as they are, and takes no further part. Each request that it declines repeats the event.
    Contradicted {
        /// The index of an entry that differs.
        index: u64,
    },
}

/// The consensus state of this node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct State {
    /// The cluster, or `None` if the node takes part in none.
    pub cluster: Option<ClusterUid>,
    /// The election term. It only grows.
    pub term: u64,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Whether this node leads and has committed an entry in its term, so that it may propose. It stays true while the
    /// leader is cut off from the others. A proposal is refused then.
    pub leading: bool,
    /// The voters: normally one set, and none while they are unknown. During a change there are two sets, the new one
    /// last. If the leader is lost during a change, both sets stay until a caller [asks for it
    /// again](crate::Consensus::set_voters).
    pub voters: Vec<BTreeMap<NodeId, String>>,
    /// Index of the entry in the log that made them voters.
    pub voters_index: u64,
    /// Nodes that get the log but have no vote, yet.
    pub learners: BTreeMap<NodeId, String>,
    /// Term and index of the last entry in the log here.
    pub last: (u64, u64),
}

impl State {
    /// Whether the states differ in anything but the end of the log.
    pub(crate) fn differs(&self, other: &Self) -> bool {
        let Self { cluster, term, leader, leading, voters, voters_index, learners, last: _ } = self;
        (cluster, term, leader, leading) != (&other.cluster, &other.term, &other.leader, &other.leading)
            || (voters, voters_index, learners) != (&other.voters, &other.voters_index, &other.learners)
    }
}
