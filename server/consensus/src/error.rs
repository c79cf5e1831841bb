//! The errors that consensus returns to its caller.

use std::{io, path::PathBuf};

use quorate_core::types::NodeId;
use uuid::Uuid;

use crate::{ids::ClusterUid, options::OptionsError};

/// Error of opening the database. The file was not changed then.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The file system failed.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The failed action.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// Another process uses the file.
    #[error("another process has {} open: stop it first", path.display())]
    Locked {
        /// The file.
        path: PathBuf,
    },
    /// The file is damaged.
    #[error("{} is damaged ({reason})", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// A description of the damage.
        reason: String,
    },
    /// A file that existed before is missing or empty.
    #[error("{} is missing or empty, and this node may have voted in its cluster", path.display())]
    Missing {
        /// The file.
        path: PathBuf,
    },
    /// A later version wrote the file.
    #[error("{} has format {version}, and this version supports formats up to {known}: run a newer quorated", path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// The format version of the file.
        version: u32,
        /// The newest format known.
        known: u32,
    },
    /// The file belongs to another node.
    #[error(
        "{} belongs to node {}, and this node is {}: move the file back to its own node",
        path.display(), Uuid::from_bytes(found.0), Uuid::from_bytes(expected.0)
    )]
    OtherNode {
        /// The file.
        path: PathBuf,
        /// The node in the file.
        found: NodeId,
        /// This node.
        expected: NodeId,
    },
    /// An option is out of range.
    #[error(transparent)]
    Options(#[from] OptionsError),
}

/// Error of founding, joining or leaving a cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// This node takes part in another cluster; nothing was changed.
    #[error("this node is already in cluster {found}, not in {requested}")]
    OtherCluster {
        /// The cluster of this node.
        found: ClusterUid,
        /// The cluster that was asked for.
        requested: ClusterUid,
    },
    /// This node takes part in no cluster; nothing was changed.
    #[error("this node is in no cluster")]
    NoCluster,
    /// The voters do not name this node; nothing was changed.
    #[error("this node is not among the voters")]
    NotAVoter,
    /// The disk failed. [`Event::Failed`](crate::Event::Failed) follows. The call may be repeated once the failure is
    /// [over](crate::Consensus::recovered).
    #[error("{0}")]
    Failed(String),
    /// The consensus was closed.
    #[error("consensus was closed")]
    Stopped,
}

/// Error of a change that was not confirmed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead. The change was not made.
    #[error("this node does not lead")]
    NotLeader {
        /// The leader, if it is known.
        leader: Option<NodeId>,
    },
    /// This node leads but does not hear from a majority. The change was not made.
    #[error("the leader does not reach a majority of the voters")]
    NoQuorum,
    /// The outcome is unknown: the change may have been made or not, or may be made yet.
    #[error("whether the change was made is unknown")]
    Unknown,
    /// The change has too many bytes. It was not made.
    #[error("the change has {size} bytes, {limit} are allowed")]
    TooLarge {
        /// The size of the change in bytes.
        size: usize,
        /// The maximum size in bytes.
        limit: usize,
    },
    /// A new voter did not catch up in time. It stays a learner; the voters are as they were.
    #[error("node {} did not catch up in time", Uuid::from_bytes(node.0))]
    Behind {
        /// The new voter.
        node: NodeId,
    },
    /// Another change of the voters is under way. Nothing was changed.
    #[error("the voters are being changed already")]
    Changing,
    /// Voters cannot be changed to this. Nothing was changed.
    #[error("{0}")]
    Refused(String),
    /// The consensus was closed, or has failed.
    #[error("consensus has stopped")]
    Stopped,
}
