//! The identity of a voter. The ids of nodes and clusters come from the core.

pub use quorate_core::types::{ClusterUid, NodeId};

/// A current or future voter.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Voter {
    /// The id of the data folder that stores the node's votes.
    pub id: NodeId,
    /// The human-readable name of the node.
    pub name: String,
}
