//! The driver's interface to sessions, names and barriers: requests, reads of the state, and subscriptions to changes.

use std::{collections::BTreeSet, ops::Deref};

use quorate_consensus::DiskUse;
use quorate_core::{
    DepartureKind, DepartureVerdict, Node,
    coordination::{Reply, State, Update, What},
    recovery::Recovery,
    types::{Duration, Epoch, NodeName, Now, Path, Revision, SessionId},
    values::Usage,
};
use tokio::sync::mpsc;

use crate::audience::{Audience, Interest, Item, Reader, Topic};

/// Maximum number of replies to one request: its response, a grant, and the end of the grant.
const REPLIES: usize = 4;

/// The position up to which the state is committed at this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Committed {
    /// The epoch with which the state began; zero when this node has none.
    pub origin: Epoch,
    /// The revision.
    pub revision: Revision,
    /// Whether requests are currently served.
    pub served: bool,
}

/// Channel for the replies to a caller.
pub(super) type Line = mpsc::Sender<Reply>;

/// A pending request. Dropping it stops the wait, but the request may still be executed.
#[derive(Debug)]
pub struct Call {
    ticket: u64,
    replies: mpsc::Receiver<Reply>,
    forgotten: mpsc::UnboundedSender<u64>,
}

impl Call {
    pub(super) fn new(ticket: u64, forgotten: mpsc::UnboundedSender<u64>) -> (Line, Self) {
        let (line, replies) = mpsc::channel(REPLIES);
        (line, Self { ticket, replies, forgotten })
    }

    /// Returns the next reply; none after the last, and when the agent stops.
    pub async fn next(&mut self) -> Option<Reply> {
        self.replies.recv().await
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        // After the last reply, the driver has already forgotten the call. The driver may also have stopped.
        if !self.replies.is_closed() {
            let _ = self.forgotten.send(self.ticket);
        }
    }
}

/// A read guard for the node, within one step of the driver. It adds the queries that need the time or the driver's state.
#[derive(Clone, Copy, Debug)]
pub struct Access<'a> {
    pub(super) node: &'a Node,
    pub(super) now: Now,
    pub(super) live: &'a Audience<Update>,
    pub(super) database: DiskUse,
    pub(super) values: Usage,
}

impl Deref for Access<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.node
    }
}

impl<'a> Access<'a> {
    /// Returns the usage of this node's durable values.
    #[must_use]
    pub fn values(&self) -> Usage {
        self.values
    }

    /// Returns the number and the duration of writes to the cluster database.
    #[must_use]
    pub fn database(&self) -> DiskUse {
        self.database
    }

    /// Returns the recovery state: this node's services and, if it leads, those of all nodes.
    #[must_use]
    pub fn recovery(&self) -> &'a Recovery {
        self.node.recovers()
    }

    /// Returns the state of this site's tickets; none unless this node is the primary, and knows what runs.
    #[must_use]
    pub fn survey(&self) -> Option<quorate_core::recovery::Survey> {
        self.node.survey(self.now)
    }

    /// Whether this node is the only voter, and other members are about to get its data and vote.
    #[must_use]
    pub fn awaits_copies(&self) -> bool {
        self.node.awaits_copies(self.now)
    }

    /// Returns the effect on quorum if this member went now.
    #[must_use]
    pub fn judge_departure(
        &self,
        name: &NodeName,
        kind: DepartureKind,
        unfit: &BTreeSet<NodeName>,
    ) -> DepartureVerdict {
        self.node.judge_departure(self.now, name, kind, unfit)
    }

    /// Returns the current time.
    #[must_use]
    pub fn now(&self) -> Now {
        self.now
    }

    /// Returns the coordination state, if this node has one. On the leader, it may be ahead of the committed entries.
    #[must_use]
    pub fn state(&self) -> Option<&'a State> {
        self.node.coordinated().map(|(state, _)| state)
    }

    /// Subscribes to the changes that are committed from now on.
    #[must_use]
    pub fn watch(&self, interest: Interest) -> Reader<Update> {
        self.live.join(interest)
    }

    /// Returns how long a name stays reserved, since a former holder may still rely on it.
    #[must_use]
    pub fn reserved(&self, path: &Path) -> Option<Duration> {
        self.node.reserved(self.now, Some(path))
    }

    /// Returns how long all names stay reserved after a loss of state, since former holders may still rely on them.
    #[must_use]
    pub fn all_reserved(&self) -> Option<Duration> {
        self.node.reserved(self.now, None)
    }

    /// Returns the remaining time of a session, as known here.
    #[must_use]
    pub fn left(&self, session: SessionId) -> Option<Duration> {
        self.node.session_left(self.now, session)
    }
}

impl Item for Update {
    type Head = (Epoch, Revision);

    fn head(&self) -> Self::Head {
        (self.origin, self.revision)
    }

    fn topics(&self, (origin, _): Self::Head) -> impl Iterator<Item = Topic<'_>> {
        let is_new_state = self.news.is_none() || self.origin != origin;
        let topics = self.news.iter().flat_map(|news| news.iter()).map(|one| match &one.what {
            What::Rules(_) => Topic::All,
            What::Begun { .. } | What::Opened { .. } | What::Ended { .. } => Topic::Sessions,
            What::Bound(binding) | What::Unbound { binding, .. } => Topic::Path(&binding.path),
            What::Unqueued { path, .. } | What::Barrier { path, .. } => Topic::Path(path),
        });
        topics.chain(is_new_state.then_some(Topic::All))
    }
}

/// Returns the position up to which a node's state is committed.
pub(super) fn committed(node: &Node) -> Committed {
    let Some((state, committed)) = node.coordinated() else { return Committed::default() };
    Committed { origin: state.origin(), revision: state.revision().min(committed), served: node.is_served() }
}

/// Returns the revision of the access rules in a node's state.
pub(super) fn rules_revision(node: &Node) -> u64 {
    node.coordinated().map_or(0, |(state, _)| state.rules_revision())
}
