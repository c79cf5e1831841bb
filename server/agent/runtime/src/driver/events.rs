//! The event stream of this node: sends each published event to all subscribers, with the cursor after that event.
//!
//! A subscriber gets its initial state and its position in the live stream in one step of the driver. So there is
//! neither a gap nor a duplicate between replayed and live events (E1). The channel reports to a reader that it lags.
//! The driver waits for no reader.

use std::sync::Arc;

use quorate_core::{
    Publication,
    status::{ViewState, ViewStatus},
    types::{History, KnownMembers, NodeName, ViewId, ViewRecord, WallTime},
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
    replay: Option<Replay>,
    live: broadcast::Receiver<Arc<ClusterEvent>>,
    changes: broadcast::Receiver<NodeName>,
}

/// The start of a stream for a reader with a cursor, before the live events.
#[derive(Debug)]
struct Replay {
    history: History,
    /// The views after the cursor.
    missing: Vec<(Arc<ViewRecord>, Observation)>,
    /// The view that this node has installed last.
    head: Option<(Arc<ViewRecord>, Observation)>,
    /// The event that tells the state of that view.
    state_event: Option<ClusterEvent>,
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
            Publication::View { mut view, installed } => {
                self.observations.record(&view.id, Observation { at: observed_at, installed }, history);
                self.cursor.advance(&view, installed);
                if installed {
                    self.head = Some(view.id.clone());
                    self.state_event = None;
                    self.cursor.prune(history);
                    view = self.cursor.enter(&view, history);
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
        let (live, changes) = (self.live.subscribe(), self.changes.subscribe());
        let Some(mut cursor) = cursor else {
            return RawSubscription {
                start: self.current_start(StartReason::Start, status),
                replay: None,
                live,
                changes,
            };
        };
        let base = cursor.base.as_ref().and_then(|base| history.get(base));
        cursor.members = cursor.members.or_else(|| base.map(|base| Arc::new(KnownMembers::of(base))));
        let (head, state_event) =
            (status.view.clone().map(|view| self.with_observation(view)), self.state_event(status.state));
        let missing = cursor.missing(history);
        let start = if missing.is_some() {
            self.resumed_start(cursor, status.state, history)
        } else {
            let mut start = self.current_start(StartReason::Dropped, status);
            // A reader whose cursor names a view, but not its members, has only the snapshot.
            start.cursor.members = cursor.members.or(start.cursor.members.filter(|_| cursor.base.is_some()));
            start
        };
        let missing = missing.into_iter().flatten().map(|view| self.with_observation(view)).collect();
        RawSubscription {
            start,
            replay: Some(Replay { history: history.clone(), missing, head, state_event }),
            live,
            changes,
        }
    }

    fn current_start(&self, reason: StartReason, status: ViewStatus) -> StreamStart {
        let (cursor, head, quorum) = (self.cursor.clone(), self.head.clone(), self.quorum.clone());
        StreamStart { reason, view: status.view, state: status.state, cursor, head, quorum }
    }

    fn resumed_start(&self, cursor: ViewCursor, state: ViewState, history: &History) -> StreamStart {
        let mut ids = cursor.members.iter().map(|members| &members.view).chain(&cursor.base);
        let view = ids.find_map(|id| history.get(id)).cloned();
        let state = match (&view, cursor.stable) {
            (Some(_), true) => ViewState::Stable,
            (Some(_), false) => ViewState::Installed,
            (None, _) if self.head.is_none() => state,
            (None, _) => ViewState::Forming,
        };
        let (head, quorum) = (self.head.clone(), self.quorum.clone());
        StreamStart { reason: StartReason::Resumed, view, state, cursor, head, quorum }
    }

    /// Returns the event that tells that the node is between views, or that its view is stable.
    fn state_event(&self, state: ViewState) -> Option<ClusterEvent> {
        self.state_event.clone().filter(|event| match event.kind {
            ClusterEventKind::View { .. } | ClusterEventKind::Quorum(_) => false,
            ClusterEventKind::TransitionStarted { .. } => state == ViewState::Transition,
            ClusterEventKind::Stable { .. } => state == ViewState::Stable,
        })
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

impl Replay {
    /// Returns the events that lead a reader from its start to the present.
    fn into_events(self, start: &StreamStart) -> Vec<ClusterEvent> {
        let Self { history, missing, head, state_event } = self;
        let (mut cursor, mut events) = (start.cursor.clone(), Vec::new());
        let event = |view, missed, cursor: &ViewCursor, observed_at| ClusterEvent {
            kind: ClusterEventKind::View { view, missed },
            cursor: cursor.clone(),
            head: start.head.clone(),
            observed_at,
        };
        for (view, Observation { at, installed }) in missing {
            // The reader may come from the other side of a partition than this node.
            let follows = |known: &Arc<KnownMembers>| history.ancestors(&view.id).contains(&known.view);
            let is_next =
                installed && (start.head.as_ref() == Some(&view.id) || cursor.members.as_ref().is_none_or(follows));
            cursor.advance(&view, false);
            let view = if is_next { cursor.enter(&view, &history) } else { view };
            events.push(event(view, !is_next, &cursor, at));
        }
        // After a gap, the reader has the present view only from a snapshot, which a reader of causes does not apply.
        if let Some((head, observation)) = head
            && !history.causes_since(cursor.members.as_deref(), &head).is_empty()
        {
            let view = cursor.enter(&head, &history);
            events.push(event(view, false, &cursor, observation.at));
        }
        let is_news = |event: &ClusterEvent| match &event.kind {
            _ if !events.is_empty() => true,
            ClusterEventKind::Stable { id, .. } => !cursor.stable || cursor.base.as_ref() != Some(id),
            _ => start.reason == StartReason::Resumed,
        };
        if let Some(state_event) = state_event.filter(is_news) {
            if let ClusterEventKind::Stable { id, .. } = &state_event.kind {
                cursor.stabilise(id);
            }
            events.push(ClusterEvent { cursor, ..state_event });
        }
        events
    }
}

impl RawSubscription {
    pub(super) fn finish(self) -> Subscription {
        let backlog = self.replay.map(|replay| replay.into_events(&self.start)).unwrap_or_default();
        Subscription { start: self.start, backlog, live: self.live, changes: self.changes }
    }
}

impl RawHistory {
    pub(super) fn finish(self) -> ViewHistory {
        let mut cursor = ViewCursor { members: None, ..self.from };
        let event = |(view, observation): (Arc<ViewRecord>, Observation)| {
            cursor.advance(&view, false);
            let kind = ClusterEventKind::View { view, missed: !observation.installed };
            ClusterEvent { kind, cursor: cursor.clone(), head: self.head.clone(), observed_at: observation.at }
        };
        let events = self.views.into_iter().map(event).collect();
        ViewHistory { events, dropped: self.dropped, head: self.head }
    }
}
