//! Types of quorum: epochs, grants, voters, and the profile of a node.
//! A *grant* gives quorum to one view. A *seat* is a node that represents a cluster (*site*) in a cluster of clusters.

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::fmt;

use super::{Identity, NodeId, NodeName, ViewId};

/// The number of a grant. Each grant has a higher epoch than all earlier ones (Q2).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Epoch(pub u64);

impl Epoch {
    /// Returns the next epoch.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}", self.0)
    }
}

/// Identity of a cluster, created when the cluster forms. Two clusters with the same name have different uids, and
/// never merge.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ClusterUid(pub [u8; 16]);

impl ClusterUid {
    /// Returns the uid of a forced cluster that replaces this cluster: 6 random bytes, a counter that rises by one, and
    /// 8 unchanged bytes.
    #[must_use]
    pub fn successor(self, random: Self) -> Self {
        let mut bytes = self.0;
        bytes[..6].copy_from_slice(&random.0[..6]);
        bytes[6..8].copy_from_slice(&self.generation().wrapping_add(1).to_be_bytes());
        Self(bytes)
    }

    /// Returns whether this cluster has replaced another one, directly or through others.
    #[must_use]
    pub fn supersedes(self, other: Self) -> bool {
        self.has_origin_of(other) && self.generation().wrapping_sub(other.generation()) > 0
    }

    /// Returns whether two clusters are the same, or were forced from one original.
    #[must_use]
    pub fn has_origin_of(self, other: Self) -> bool {
        self.0[8..] == other.0[8..]
    }

    fn generation(self) -> i16 {
        i16::from_be_bytes([self.0[6], self.0[7]])
    }
}

impl fmt::Display for ClusterUid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, byte) in self.0.iter().enumerate() {
            if matches!(index, 4 | 6 | 8 | 10) {
                f.write_str("-")?;
            }
            write!(f, "{byte:02x}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for ClusterUid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One grant of quorum to one view.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Grant {
    /// The number of the grant.
    pub epoch: Epoch,
    /// The view that has quorum.
    pub view: ViewId,
    /// The node that leads coordination and recovery under this grant.
    pub primary: Identity,
}

/// The voter sets on which leases depend: a majority of each set must support a grant. There is one set, or two while
/// the voters change.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct VoterSets {
    /// Rises with each change within a grant. It is even if the primary made the change, and odd if another node did
    /// because the log has switched to one of the sets.
    pub number: u64,
    /// Log index of the voters that were in force at that change.
    pub index: u64,
    /// The sets, by the data folders of the voters.
    pub sets: Vec<BTreeSet<NodeId>>,
}

/// A node that votes. The id of its data folder identifies it; the name is for display.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Voter {
    /// The data folder.
    pub id: NodeId,
    /// The name.
    pub name: NodeName,
}

impl From<&Identity> for Voter {
    fn from(identity: &Identity) -> Self {
        Self { id: identity.id, name: identity.name.clone() }
    }
}

/// Voting role of a node. Lower values are preferred as leader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Suffrage {
    /// The node votes.
    Voter,
    /// The node does not vote.
    #[default]
    NonVoter,
    /// The node votes and runs no services. It leads only if no other node can.
    Witness,
}

/// Whether a node may be made a voter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Candidacy {
    /// When the cluster needs it as a voter.
    #[default]
    Auto,
    /// Never.
    Never,
    /// In preference to all other nodes. The node runs no services.
    Witness,
}

/// How the cluster chooses its voters.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum VoterPolicy {
    /// Automatically: an odd number of nodes.
    Auto {
        /// Maximum number of voters (1 to 7, odd).
        most: u32,
    },
    /// The nodes with these names.
    Pinned {
        /// Their names, in order.
        names: BTreeSet<NodeName>,
    },
}

impl Default for VoterPolicy {
    fn default() -> Self {
        Self::Auto { most: 5 }
    }
}

/// Fixed properties of a node, from its start to its end.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Profile {
    /// Whether the node may vote.
    pub candidacy: Candidacy,
    /// Number of nodes that may vote and must be in one view to form the cluster for the first time; 0 if this node
    /// never forms a cluster.
    pub bootstrap_expect: u32,
    /// Labels, in order of their keys.
    pub labels: Vec<(String, String)>,
    /// The features that the node supports.
    pub features: super::Features,
    /// Whether the node can represent its cluster in a cluster of clusters.
    pub seat: SeatAbility,
    /// The URL at which etcd's clients reach the node; empty if it has no such listener.
    pub etcd_url: String,
    /// The address of the node's metrics, as `host:port`; empty if it serves none.
    pub http_address: String,
    /// The address of the node's API, as `host:port`; empty if other members cannot reach it.
    pub api_address: String,
}

/// State of a node's disk in which another voter should lead.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum DiskFault {
    /// The disk has no space for new values. A leader would refuse them for the whole cluster (D5).
    Full,
    /// A write does not end. A leader would go on with its heartbeats, but apply no change.
    Stalled,
}

/// The ability of a node to hold the seat of its site. Only the primary holds it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum SeatAbility {
    /// The node has not reported it.
    #[default]
    Unknown,
    /// The node is not configured for a cluster of clusters.
    Unconfigured,
    /// The node is configured, but could not use its files when it started.
    Broken,
    /// The node can hold the seat. The number identifies the member that it would be in the cluster of clusters.
    Able(u64),
}

impl SeatAbility {
    /// Returns whether the node is known to be unable to hold the seat.
    #[must_use]
    pub fn is_unable(self) -> bool {
        matches!(self, Self::Unconfigured | Self::Broken)
    }
}

impl Default for Profile {
    fn default() -> Self {
        let (candidacy, bootstrap_expect, labels, seat, etcd_url, http_address, api_address) = <_>::default();
        let features = super::Features::known();
        Self { candidacy, bootstrap_expect, labels, seat, etcd_url, http_address, api_address, features }
    }
}

impl Profile {
    /// The value of a label.
    #[must_use]
    pub fn label(&self, key: &str) -> Option<&str> {
        let index = self.labels.binary_search_by(|(other, _)| other.as_str().cmp(key)).ok()?;
        Some(&self.labels[index].1)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::ClusterUid;

    #[test]
    fn a_cluster_uid_reads_as_a_uuid() {
        let uid = ClusterUid([0x12; 16]);
        assert_eq!(uid.to_string(), "12121212-1212-1212-1212-121212121212");
    }
}
