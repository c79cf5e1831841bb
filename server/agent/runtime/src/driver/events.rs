//! The event stream of this node: sends each published event to all subscribers, with the cursor after that event.
//!
//! A subscriber gets its initial state and its position in the live stream in one step of the driver. So there is
//! neither a gap nor a duplicate between replayed and live events (E1). The channel reports to a reader that it lags.
//! The driver waits for no reader.

use std::sync::Arc;

use quorate_core::{
    Publication,
    status::{ViewState, ViewStatus},
    types::{History, NodeName, ViewId, ViewRecord, WallTime},
};
use tokio::sync::broadcast;

use super::{
    cluster_event::{ClusterEvent, ClusterEventKind, QuorumState, StartReason, StreamStart, Subscription, ViewHistory},
    cursor::{Observation, Observations, ViewCursor},
};

/// The driver's response to a subscription. [`RawSubscription::finish`] does the rest of the work in the reader's own task.
#[derive(Debug)]
pub(super) struct RawSubscription {
    start: StreamStart,
    missing: Vec<(Arc<ViewRecord>, Observation)>,
    state_event: Option<ClusterEvent>,
    live: broadcast::Receiver<Arc<ClusterEvent>>,
    changes: broadcast::Receiver<NodeName>,
}

/// The retained views, for a listing.
#[derive(Debug)]
pub(super) struct RawHistory {
    pub(super) from: ViewCursor,
    pub(super) views: Vec<(Arc<ViewRecord>, Observation)>,
    pub(super) dropped: bool,
    pub(super) head: Option<ViewId>,
}

/// The event stream of a node.
#[derive(Debug)]
pub(super) struct EventLog {
    cursor: ViewCursor,
    head: Option<ViewId>,
    observations: Observations,
    /// The last `TransitionStarted` or `Stable` event, until a view is installed.
    state_event: Option<ClusterEvent>,
    quorum: QuorumState,
    live: broadcast::Sender<Arc<ClusterEvent>>,
    changes: broadcast::Sender<NodeName>,
}

impl EventLog {
    /// Creates an empty stream. A reader may lag `buffer` events behind.
    pub(super) fn new(buffer: usize) -> Self {
        let buffer = buffer.max(1);
        Self {
            cursor: ViewCursor::default(),
            head: None,
            observations: Observations::default(),
            state_event: None,
            quorum: QuorumState::default(),
            live: broadcast::Sender::new(buffer),
            changes: broadcast::Sender::new(buffer),
        }
    }

    /// Adds a publication of the core to the stream. `history` already contains it.
    pub(super) fn publish(&mut self, publication: Publication, observed_at: WallTime, history: &History) {
        let kind = match publication {
            Publication::Coordination(_) | Publication::Recovery(_) => return,
            Publication::NodeChanged { name } => {
                // There may be no subscribers.
                let _ = self.changes.send(name);
                return;
            }
            Publication::View { view, installed } => {
                self.observations.record(&view.id, Observation { at: observed_at, installed }, history);
                self.cursor.advance(&view, installed);
                if installed {
                    self.head = Some(view.id.clone());
                    self.state_event = None;
                    self.cursor.prune(history);
                }
                ClusterEventKind::View { view, missed: !installed }
            }
            Publication::TransitionStarted { left, controller, summary } => {
                ClusterEventKind::TransitionStarted { left, controller, summary }
            }
            Publication::Stable { id, install } => {
                self.cursor.stabilise(&id);
                ClusterEventKind::Stable { id, install }
            }
            Publication::Quorum { granted, lack } => {
                self.quorum = QuorumState { granted, lack };
                ClusterEventKind::Quorum(self.quorum.clone())
            }
        };
        let event = ClusterEvent { kind, cursor: self.cursor.clone(), head: self.head.clone(), observed_at };
        if !matches!(event.kind, ClusterEventKind::View { .. } | ClusterEventKind::Quorum(_)) {
            self.state_event = Some(event.clone());
        }
        let _ = self.live.send(Arc::new(event));
    }

    /// Subscribes to the stream, after `cursor` or at its current end.
    pub(super) fn subscribe(
        &self,
        cursor: Option<ViewCursor>,
        status: ViewStatus,
        history: &History,
    ) -> RawSubscription {
        let (start, missing, state_event) = match cursor.map(|position| (position.missing(history), position)) {
            Some((Some(missing), position)) => {
                let state_event = self.state_event_after(&position, !missing.is_empty(), status.state);
                (self.resumed_start(position, status.state, history), missing, state_event)
            }
            Some((None, _)) => (self.current_start(StartReason::Dropped, status), Vec::new(), None),
            None => (self.current_start(StartReason::Start, status), Vec::new(), None),
        };
        RawSubscription {
            start,
            missing: missing.into_iter().map(|view| self.with_observation(view)).collect(),
            state_event,
            live: self.live.subscribe(),
            changes: self.changes.subscribe(),
        }
    }

    fn current_start(&self, reason: StartReason, status: ViewStatus) -> StreamStart {
        let (cursor, head, quorum) = (self.cursor.clone(), self.head.clone(), self.quorum.clone());
        StreamStart { reason, view: status.view, state: status.state, cursor, head, quorum }
    }

    fn resumed_start(&self, cursor: ViewCursor, state: ViewState, history: &History) -> StreamStart {
        let view = cursor.base.as_ref().and_then(|base| history.get(base)).cloned();
        let state = match (&view, cursor.stable) {
            (Some(_), true) => ViewState::Stable,
            (Some(_), false) => ViewState::Installed,
            (None, _) if self.head.is_none() => state,
            (None, _) => ViewState::Forming,
        };
        let (head, quorum) = (self.head.clone(), self.quorum.clone());
        StreamStart { reason: StartReason::Resumed, view, state, cursor, head, quorum }
    }

    /// Returns the event that a resumed reader needs besides the missed views: that the node is between views, or that
    /// the view is stable, unless the reader already knows that.
    fn state_event_after(&self, cursor: &ViewCursor, missed_any: bool, state: ViewState) -> Option<ClusterEvent> {
        let event = self.state_event.as_ref()?;
        let is_needed = match &event.kind {
            ClusterEventKind::View { .. } | ClusterEventKind::Quorum(_) => false,
            ClusterEventKind::TransitionStarted { .. } => state == ViewState::Transition,
            ClusterEventKind::Stable { id, .. } => {
                state == ViewState::Stable && (missed_any || !cursor.stable || cursor.base.as_ref() != Some(id))
            }
        };
        is_needed.then(|| event.clone())
    }

    /// Returns the retained views, after `cursor` if there is one.
    pub(super) fn list(&self, cursor: Option<ViewCursor>, history: &History) -> RawHistory {
        let (from, views, dropped) = match cursor.map(|position| (position.missing(history), position)) {
            Some((Some(missing), position)) => (position, missing, false),
            Some((None, _)) => (ViewCursor::default(), history.iter().cloned().collect(), true),
            None => (ViewCursor::default(), history.iter().cloned().collect(), history.has_dropped()),
        };
        let views = views.into_iter().map(|view| self.with_observation(view)).collect();
        RawHistory { from, views, dropped, head: self.head.clone() }
    }

    fn with_observation(&self, view: Arc<ViewRecord>) -> (Arc<ViewRecord>, Observation) {
        let observation = self.observations.get(&view);
        (view, observation)
    }
}

/// Converts past views to events for a reader that starts at `from`.
fn replay(from: &ViewCursor, views: Vec<(Arc<ViewRecord>, Observation)>, head: Option<&ViewId>) -> Vec<ClusterEvent> {
    let mut cursor = from.clone();
    let event = |(view, observation): (Arc<ViewRecord>, Observation)| {
        cursor.advance(&view, false);
        let kind = ClusterEventKind::View { view, missed: !observation.installed };
        ClusterEvent { kind, cursor: cursor.clone(), head: head.cloned(), observed_at: observation.at }
    };
    views.into_iter().map(event).collect()
}

impl RawSubscription {
    pub(super) fn finish(self) -> Subscription {
        let head = self.start.head.as_ref();
        let mut backlog = replay(&self.start.cursor, self.missing, head);
        if let Some(state_event) = self.state_event {
            let mut cursor = backlog.last().map_or_else(|| self.start.cursor.clone(), |last| last.cursor.clone());
            if let ClusterEventKind::Stable { id, .. } = &state_event.kind {
                cursor.stabilise(id);
            }
            backlog.push(ClusterEvent { cursor, ..state_event });
        }
        Subscription { start: self.start, backlog, live: self.live, changes: self.changes }
    }
}

impl RawHistory {
    pub(super) fn finish(self) -> ViewHistory {
        let events = replay(&self.from, self.views, self.head.as_ref());
        ViewHistory { events, dropped: self.dropped, head: self.head }
    }
}
