//! The changes that the replicated log applies to the cluster database, and their results.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    access::AccessState,
    database::{
        attributes::{Attribute, AttributeKey},
        catalog::{Edit, FinishedInstance},
        fencing::FenceChange,
    },
    types::{Duration, Epoch, Features, Identity, NodeName, Slot, ViewId, ViewRecord, VoterPolicy, WallTime},
    wire::Eviction,
};

/// A change of the database.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// Wall-clock time of the proposer.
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
    /// Set the policy for choosing voters.
    Policy(VoterPolicy),
    /// How long missing voters keep their place; none for the setting of each agent.
    VoterGrace(Option<Duration>),
    /// Evict nodes, or readmit them.
    Evictions(Vec<Eviction>),
    /// Edit the catalog. No effect if its revision differs from the expected one.
    Catalog {
        /// The changes.
        edits: Vec<Edit>,
        /// The catalog revision on which the edits are based.
        expected: u64,
    },
    /// Replace the access rules. No effect unless the new revision directly follows the current one.
    Access(Arc<AccessState>),
    /// The cluster uses these features from now on.
    Features(Features),
    /// A task (a service that runs once) has finished.
    Finished {
        /// The instance, and its node if the task runs on every node.
        finished: FinishedInstance,
        /// The version of its service.
        version: u64,
    },
    /// An instance starts or stops running unsupervised: in maintenance, even without its agent.
    Unsupervised {
        /// The instance and its node.
        unit: (Slot, NodeName),
        /// Whether the instance runs unsupervised.
        unsupervised: bool,
        /// Set only in a cluster of clusters, where the node is a site and the instance is a ticket that it holds.
        origin: Option<super::catalog::TicketOrigin>,
    },
    /// Change the records of where instances may run (*duties*), and of the evidence that they have ended (*proofs*).
    Fencing {
        /// The grant under which the changes were decided. They have no effect under another grant.
        epoch: Epoch,
        /// The changes, in order.
        changes: Vec<FenceChange>,
    },
    /// Set or delete an attribute. The result is [`Applied::Unknown`] if there is no room for it.
    Attribute {
        /// The identity of the attribute.
        key: AttributeKey,
        /// Its content; none to delete it.
        attribute: Option<Attribute>,
    },
    /// Set the longest time that a session lasts after its last keep-alive.
    LongestTtl {
        /// The longest session time.
        ttl: Duration,
        /// The epoch of the primary that reports it. A primary of an earlier grant can only raise the value, since it
        /// does not know all sessions.
        epoch: Epoch,
    },
}

impl ChangeKind {
    /// Returns the features that the cluster must use before this change enters the log.
    #[must_use]
    pub fn needed_features(&self) -> Features {
        // The other edits are those of operators, which an upgrade needs.
        let defines =
            |edit: &Edit| matches!(edit, Edit::Put(_) | Edit::UpdateInPlace(_) | Edit::Revert(_) | Edit::Fencing(_));
        match self {
            Self::Access(_) => Features::ACCESS_RULES,
            Self::Attribute { .. } => Features::ROLES,
            Self::Catalog { edits, .. } if edits.iter().any(defines) => {
                Features::TICKETS | Features::DAEMON_OPTIONS | Features::FENCING | Features::ROLES
            }
            _ => Features::default(),
        }
    }
}

/// The result of a change.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Applied {
    /// Quorum was granted.
    Granted {
        /// Under this epoch.
        epoch: Epoch,
    },
    /// The change was applied.
    Done,
    /// The catalog or the access rules had been changed meanwhile. Nothing was changed.
    Stale {
        /// The current revision.
        revision: u64,
    },
    /// The change was allowed by access rules older than this revision. Nothing was changed.
    Outdated(u64),
    /// The change is of an unknown kind, or refers to something unknown. Nothing was changed.
    Unknown,
}
