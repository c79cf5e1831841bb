//! Events of views and quorum for watchers, and subscriptions to the event stream.

use std::sync::Arc;

use quorate_core::{
    quorum::NoQuorumReason,
    status::ViewState,
    types::{Duration, Epoch, NodeName, ViewId, ViewRecord, WallTime},
};
use tokio::sync::broadcast;

use super::cursor::ViewCursor;

/// An event of the cluster, as sent to watchers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterEvent {
    /// The content of the event.
    pub kind: ClusterEventKind,
    /// The point in history after the event.
    pub cursor: ViewCursor,
    /// The view that this node had installed last at the time of the event.
    pub head: Option<ViewId>,
    /// Time when this node observed the event.
    pub observed_at: WallTime,
}

/// The kind and content of an event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClusterEventKind {
    /// This node installed a view, or learned of one.
    View {
        /// The view. Unless it is missed, a stream has it with the causes for its reader (M1).
        view: Arc<ViewRecord>,
        /// Whether the view is only history: this node did not install it, or the reader was cut off from it.
        missed: bool,
    },
    /// This node left its view.
    TransitionStarted {
        /// The view that was left.
        left: Option<ViewId>,
        /// The controller of the transition, if known.
        controller: Option<NodeName>,
        /// The cause of the transition.
        summary: String,
    },
    /// Every member has installed the view.
    Stable {
        /// The view.
        id: ViewId,
        /// Time of the second phase, when known.
        install: Option<Duration>,
    },
    /// This node was granted quorum, or lost it.
    Quorum(QuorumState),
}

/// The status of quorum at this node, as sent to watchers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QuorumState {
    /// The epoch and the view for which this node has quorum.
    pub granted: Option<(Epoch, ViewId)>,
    /// The reason why this node has no quorum.
    pub lack: Option<NoQuorumReason>,
}

/// The reason for the position at which a stream begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StartReason {
    /// The stream has no cursor.
    Start,
    /// The stream resumes at its cursor.
    Resumed,
    /// The cursor's point is not known here, or no longer.
    Dropped,
}

/// The state at which a stream begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamStart {
    /// The reason why the stream begins here.
    pub reason: StartReason,
    /// The last installed view at that point.
    pub view: Option<Arc<ViewRecord>>,
    /// The node's state in that view.
    pub state: ViewState,
    /// The point in history.
    pub cursor: ViewCursor,
    /// The view this node has installed last.
    pub head: Option<ViewId>,
    /// The status of quorum at that point.
    pub quorum: QuorumState,
}

/// A subscription to the event stream.
#[derive(Debug)]
pub struct Subscription {
    /// The state at which the stream begins.
    pub start: StreamStart,
    /// The events that the reader has missed since then, in order.
    pub backlog: Vec<ClusterEvent>,
    /// All later events.
    pub live: broadcast::Receiver<Arc<ClusterEvent>>,
    /// Names of the nodes whose status changes.
    pub changes: broadcast::Receiver<NodeName>,
}

/// Past views, as events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ViewHistory {
    /// The events, oldest first.
    pub events: Vec<ClusterEvent>,
    /// Whether events before the first were dropped.
    pub dropped: bool,
    /// The view this node has installed last.
    pub head: Option<ViewId>,
}
