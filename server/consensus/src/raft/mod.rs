//! The type configuration for openraft, and the serialization of its types.
//!
//! Each term has one leader (the classic form), not several. So identical first entries of several founders are the
//! same entry, and the node that campaigns first can win.

pub(crate) mod codec;
mod runtime;

use std::{collections::BTreeMap, fmt};

use openraft::type_config::alias::{
    CommittedLeaderIdOf, EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use quorate_core::types::NodeId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::ids::Voter;

openraft::declare_raft_types!(
    pub(crate) Types:
        D = Change,
        R = ChangeResponse,
        NodeId = Peer,
        Node = NodeInfo,
        LeaderId = openraft::impls::leader_id_std::LeaderId<u64, Peer>,
        AsyncRuntime = runtime::Runtime,
);

pub(crate) type Entry = EntryOf<Types>;
pub(crate) type LogId = LogIdOf<Types>;
pub(crate) type Vote = VoteOf<Types>;
pub(crate) type Membership = openraft::Membership<Peer, NodeInfo>;
pub(crate) type StoredMembership = StoredMembershipOf<Types>;
pub(crate) type SnapshotMeta = SnapshotMetaOf<Types>;
pub(crate) type Snapshot = SnapshotOf<Types, Vec<u8>>;

/// A node id, as the library uses it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub(crate) struct Peer(#[serde(with = "serde_bytes")] pub [u8; 16]);

impl From<NodeId> for Peer {
    fn from(id: NodeId) -> Self {
        Self(id.0)
    }
}

impl From<Peer> for NodeId {
    fn from(peer: Peer) -> Self {
        Self(peer.0)
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Uuid::from_bytes(self.0).fmt(f)
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The data that the log stores about a node besides its id.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct NodeInfo {
    pub name: String,
}

/// Converts voters or learners to the library's map of nodes.
pub(crate) fn node_map(voters: Vec<Voter>) -> BTreeMap<Peer, NodeInfo> {
    voters.into_iter().map(|voter| (voter.id.into(), NodeInfo { name: voter.name })).collect()
}

/// An encoded change for the machine.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl fmt::Debug for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The machine's response to a change.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ChangeResponse(#[serde(with = "serde_bytes")] pub Vec<u8>);

/// Term of a log id.
pub(crate) fn term(id: &LogId) -> u64 {
    id.committed_leader_id().term
}

/// Returns the id of the entry with this term and index.
pub(crate) fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderIdOf::<Types>::new(term), index)
}

/// The library's tests identify nodes by numbers.
#[cfg(test)]
impl From<u64> for Peer {
    fn from(number: u64) -> Self {
        let mut id = [0; 16];
        id[8..].copy_from_slice(&number.to_be_bytes());
        Self(id)
    }
}
