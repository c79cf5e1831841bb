//! The driver's interface to sessions, names and barriers: requests, reads of the state, and subscriptions to changes.

use std::{collections::BTreeSet, ops::Deref};

use quorate_consensus::DiskStats;
use quorate_core::{
    DepartureKind, DepartureVerdict, Node,
    coordination::{RemainingTimes, Reply, State, StateEvent, Update},
    recovery::Recovery,
    types::{Duration, Epoch, NodeName, Now, Path, Revision},
    values::Usage,
};
use tokio::sync::mpsc;

use crate::subscribers::{Interest, Item, Reader, Subscribers, Topic};

/// Maximum number of replies to one request: its response, a grant, and the end of the grant.
const MAX_REPLIES: usize = 4;

/// The position up to which the state is committed at this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CommitPosition {
    /// The epoch with which the state began; zero when this node has none.
    pub origin: Epoch,
    /// The revision.
    pub revision: Revision,
    /// Whether requests are currently served.
    pub is_serving: bool,
}

/// Channel for the replies to a caller. They are boxed, since each channel allocates room for 32 messages.
pub(super) type ReplySender = mpsc::Sender<Box<Reply>>;

/// A pending request. Dropping it stops the wait, but the request may still be executed.
#[derive(Debug)]
pub struct PendingCall {
    request_id: u64,
    replies: mpsc::Receiver<Box<Reply>>,
    cancellations: mpsc::UnboundedSender<u64>,
}

impl PendingCall {
    pub(super) fn new(request_id: u64, cancellations: mpsc::UnboundedSender<u64>) -> (ReplySender, Self) {
        let (sender, replies) = mpsc::channel(MAX_REPLIES);
        (sender, Self { request_id, replies, cancellations })
    }

    /// Returns the next reply; none after the last, and when the agent stops.
    pub async fn next(&mut self) -> Option<Reply> {
        self.replies.recv().await.map(|reply| *reply)
    }
}

impl Drop for PendingCall {
    fn drop(&mut self) {
        // After the last reply, the driver has already forgotten the call. The driver may also have stopped.
        if !self.replies.is_closed() {
            let _ = self.cancellations.send(self.request_id);
        }
    }
}

/// A read guard for the node, within one step of the driver. It adds the queries that need the time or the driver's state.
#[derive(Clone, Copy, Debug)]
pub struct NodeReader<'a> {
    pub(super) node: &'a Node,
    pub(super) now: Now,
    pub(super) subscribers: &'a Subscribers<Update>,
    pub(super) database: DiskStats,
    pub(super) values: Usage,
}

impl Deref for NodeReader<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.node
    }
}

impl<'a> NodeReader<'a> {
    /// Returns the usage of this node's durable values.
    #[must_use]
    pub fn values(&self) -> Usage {
        self.values
    }

    /// Returns the number and the duration of writes to the cluster database.
    #[must_use]
    pub fn database(&self) -> DiskStats {
        self.database
    }

    /// Returns the recovery state: this node's services and, if it leads, those of all nodes.
    #[must_use]
    pub fn recovery(&self) -> &'a Recovery {
        self.node.recovery_layer()
    }

    /// Returns the state of this site's tickets; none unless this node is the primary, and knows what runs.
    #[must_use]
    pub fn ticket_survey(&self) -> Option<quorate_core::recovery::SiteSurvey> {
        self.node.ticket_survey(self.now)
    }

    /// Whether this node is the only voter, and other members are about to get its data and vote.
    #[must_use]
    pub fn awaits_copies(&self) -> bool {
        self.node.awaits_copies(self.now)
    }

    /// Returns the effect on quorum if this member went now.
    #[must_use]
    pub fn departure_verdict(
        &self,
        name: &NodeName,
        kind: DepartureKind,
        unfit: &BTreeSet<NodeName>,
    ) -> DepartureVerdict {
        self.node.departure_verdict(self.now, name, kind, unfit)
    }

    /// Returns the current time.
    #[must_use]
    pub fn now(&self) -> Now {
        self.now
    }

    /// Returns the coordination state, if this node has one. On the leader, it may be ahead of the committed entries.
    #[must_use]
    pub fn state(&self) -> Option<&'a State> {
        self.node.coordination_state().map(|(state, _)| state)
    }

    /// Subscribes to the changes that are committed from now on.
    #[must_use]
    pub fn watch(&self, interest: Interest) -> Reader<Update> {
        self.subscribers.subscribe(interest)
    }

    /// Returns how long a name stays reserved, since a former holder may still rely on it.
    #[must_use]
    pub fn reserved_for(&self, path: &Path) -> Option<Duration> {
        self.node.reserved_for(self.now, Some(path))
    }

    /// Returns how long all names stay reserved after a loss of state, since former holders may still rely on them.
    #[must_use]
    pub fn all_reserved_for(&self) -> Option<Duration> {
        self.node.reserved_for(self.now, None)
    }

    /// Returns the remaining times of the sessions, as known here.
    #[must_use]
    pub fn remaining_times(&self) -> RemainingTimes {
        self.node.remaining_times(self.now)
    }
}

impl Item for Update {
    type Head = (Epoch, Revision);

    fn head(&self) -> Self::Head {
        (self.origin, self.revision)
    }

    fn topics(&self, (origin, _): Self::Head) -> impl Iterator<Item = Topic<'_>> {
        let is_new_state = self.changes.is_none() || self.origin != origin;
        let topics = self.changes.iter().flat_map(|changes| changes.iter()).map(|change| match &change.event {
            StateEvent::Rules(_) => Topic::All,
            StateEvent::GrantBegan { .. } | StateEvent::Opened { .. } | StateEvent::Ended { .. } => Topic::Sessions,
            StateEvent::Bound(binding) | StateEvent::Unbound { binding, .. } => Topic::Path(&binding.path),
            StateEvent::Unqueued { path, .. } | StateEvent::Barrier { path, .. } => Topic::Path(path),
        });
        topics.chain(is_new_state.then_some(Topic::All))
    }
}

/// Returns the position up to which a node's state is committed.
pub(super) fn commit_position(node: &Node) -> CommitPosition {
    let Some((state, committed)) = node.coordination_state() else { return CommitPosition::default() };
    CommitPosition { origin: state.origin(), revision: state.revision().min(committed), is_serving: node.is_serving() }
}

/// Returns the revision of the access rules in a node's state.
pub(super) fn rules_revision(node: &Node) -> u64 {
    node.coordination_state().map_or(0, |(state, _)| state.rules_revision())
}
