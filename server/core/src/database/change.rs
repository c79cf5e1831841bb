//! Changes of the database.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    access::AccessState,
    database::{
        catalog::{Edit, Finished},
        fencing::FenceChange,
    },
    types::{Duration, Epoch, Features, Identity, NodeName, Slot, ViewId, ViewRecord, VoterPolicy, WallTime},
    wire::Eviction,
};

/// A change of the database.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// Clock time of the proposer, for display only.
    pub wall: WallTime,
    /// The change itself.
    pub kind: ChangeKind,
}

/// The kind of a change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChangeKind {
    /// A view is granted quorum, under a higher epoch than any before.
    Grant {
        /// The view.
        view: ViewId,
        /// The primary of the grant.
        primary: Identity,
        /// Views since the last grant, to be remembered.
        views: Vec<Arc<ViewRecord>>,
    },
    /// Voters are chosen otherwise.
    Policy(VoterPolicy),
    /// How long missing voters keep their place; none for the setting of each agent.
    VoterGrace(Option<Duration>),
    /// Evict nodes, or readmit them.
    Evictions(Vec<Eviction>),
    /// Edit the catalog. No effect if its revision differs from the expected one.
    Catalog {
        /// The changes.
        edits: Vec<Edit>,
        /// The revision by which they were decided.
        expected: u64,
    },
    /// Replace the access rules. No effect unless they have the revision before this one.
    Access(Arc<AccessState>),
    /// The cluster uses these features from now on.
    Features(Features),
    /// A task has done its work.
    Finished {
        /// The instance, and its node if the task runs on every node.
        finished: Finished,
        /// The version of its service.
        version: u64,
    },
    /// An instance begins or ends to run in maintenance, also without its agent.
    Kept {
        /// Which, and where.
        unit: (Slot, NodeName),
        /// Whether it does.
        kept: bool,
        /// The origin of the record, if the instance is a ticket.
        origin: Option<super::catalog::Origin>,
    },
    /// Changes duties and proofs.
    Fencing {
        /// The grant under which the changes were decided. They have no effect under another one.
        epoch: Epoch,
        /// The changes.
        changes: Vec<FenceChange>,
    },
    /// No session lasts for longer than this after its last sign of life.
    LongestTtl {
        /// The longest session time.
        ttl: Duration,
        /// The epoch of the primary that reports it. A primary of an earlier grant can only raise the value, since it
        /// does not know all sessions.
        epoch: Epoch,
    },
}

/// The result of a change.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Applied {
    /// Quorum was granted.
    Granted {
        /// Under this epoch.
        epoch: Epoch,
    },
    /// It is done.
    Done,
    /// The catalog or the access rules had been changed meanwhile. Nothing was changed.
    Stale {
        /// Its revision.
        revision: u64,
    },
    /// Older access rules than this revision allowed the change. Nothing was changed.
    Outdated(u64),
    /// It means nothing here: it is of a kind, or belongs to something, that is not known. Nothing was changed.
    Unknown,
}
