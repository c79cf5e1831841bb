//! One stream of `WatchEvents`: a snapshot, then the events of three independent sources. These are views and quorum as
//! this node sees them, the log of sessions, names and barriers, and recovery as its primary reports it. The cursor
//! holds the positions in the first two.

use std::time::SystemTime;

use futures_util::future::OptionFuture;
use quorate_agent_runtime::driver::{ClusterEvent, StreamStart, ViewCursor};
use quorate_core::{
    access::{Need, Right},
    types::{Revision, ViewId},
};
use quorate_proto::v1::{
    Bookmark, Event, EventKind, EventSnapshot, Refusal, SnapshotReason, WatchEventsResponse, event,
    watch_events_response::Message,
};
use tokio::sync::broadcast;

use super::{
    coordination::{CoordinationFeed, CoordinationFilter, CoordinationUpdate},
    recovery::{RecoveryEvent, RecoveryFeed},
};
use crate::shared::{
    context::Caller,
    cursor::LogPosition,
    error::ApiError,
    events::{event_kind, event_message},
    leader::AtRevision,
    map, quorum,
    watch::{ClusterFeed, ClusterFeedItem, Watch},
};

/// One stream of `WatchEvents`.
pub struct EventWatch {
    caller: Caller,
    feed: ClusterFeed,
    kinds: Vec<EventKind>,
    view_cursor: ViewCursor,
    head: Option<ViewId>,
    coordination: Option<CoordinationFeed>,
    recovery: Option<RecoveryFeed>,
    refusals: Option<broadcast::Receiver<Refusal>>,
}

impl EventWatch {
    /// Opens a stream after `cursor` with these kinds of events. An empty list selects all kinds. Names and barriers
    /// are limited to the paths that begin with `prefix`.
    ///
    /// # Errors
    /// Those of [`ClusterFeed::open`].
    pub async fn open(
        caller: &Caller,
        cursor: &str,
        kinds: Vec<EventKind>,
        prefix: String,
        with_missed_views: bool,
    ) -> Result<Self, ApiError> {
        let (_, position) = caller.cursors.read_both(cursor)?;
        let refusals = kinds.contains(&EventKind::Refusal).then(|| caller.gate.audit.refusals());
        if refusals.is_some() {
            caller.require(Need::Right(Right::Root))?;
        }
        let feed = ClusterFeed::open(caller, cursor, false).await?.with_missed_views(with_missed_views);
        let coordination =
            CoordinationFilter::of(&kinds, prefix).map(|filter| CoordinationFeed::new(caller, filter, position));
        let has_recovery = kinds.is_empty() || kinds.contains(&EventKind::Recovery);
        let recovery = has_recovery.then(|| RecoveryFeed::new(&caller.recovery));
        Ok(Self {
            caller: caller.clone(),
            feed,
            kinds,
            view_cursor: ViewCursor::default(),
            head: None,
            coordination,
            recovery,
            refusals,
        })
    }

    fn on_start(&mut self, start: StreamStart, reason: SnapshotReason) -> Message {
        let me = &self.caller.info.identity;
        let snapshot = EventSnapshot {
            reason: reason.into(),
            view: start.view.as_ref().map(|view| map::view(view, !view.contains(me))),
            state: map::view_state(start.state).into(),
            quorum: Some(quorum::state_message(&start.quorum)),
        };
        (self.view_cursor, self.head) = (start.cursor, start.head);
        Message::Snapshot(snapshot)
    }

    fn on_event(&mut self, event: &ClusterEvent) -> Option<Message> {
        self.view_cursor.clone_from(&event.cursor);
        self.head.clone_from(&event.head);
        let is_selected = self.kinds.is_empty() || self.kinds.contains(&event_kind(&event.kind));
        is_selected.then(|| Message::Event(event_message(event, self.cursor(self.log_position()))))
    }

    fn log_position(&self) -> Option<LogPosition> {
        self.coordination.as_ref().and_then(CoordinationFeed::position)
    }

    fn cursor(&self, position: Option<LogPosition>) -> String {
        self.caller.cursors.write_both(&self.view_cursor, position)
    }

    fn on_step(&mut self, step: ClusterFeedItem) -> Vec<WatchEventsResponse> {
        let messages = match step {
            ClusterFeedItem::Snapshot(start, reason) => Some(self.on_start(start, reason)),
            ClusterFeedItem::Event(event) => self.on_event(&event),
            ClusterFeedItem::Idle => Some(Message::Bookmark(Bookmark {})),
            ClusterFeedItem::NodeChanged(_) | ClusterFeedItem::AllNodesChanged => None,
        };
        messages.into_iter().map(|message| self.response(message)).collect()
    }

    fn on_coordination(&self, update: CoordinationUpdate) -> Vec<WatchEventsResponse> {
        match update {
            CoordinationUpdate::Snapshot(part) => {
                let cursor = if part.more { String::new() } else { self.cursor(self.log_position()) };
                let header = self.caller.header_at_revision(AtRevision(Revision(part.revision)));
                vec![WatchEventsResponse { header, cursor, message: Some(Message::Coordination(part)) }]
            }
            CoordinationUpdate::Events(events) => {
                let observed_time = Some(SystemTime::now().into());
                let response = |(position, kind): (LogPosition, _)| {
                    let (header, cursor) =
                        (self.caller.header_at_revision(AtRevision(position.revision)), self.cursor(Some(position)));
                    let event = Event { cursor: cursor.clone(), observed_time, kind: Some(kind) };
                    WatchEventsResponse { header, cursor, message: Some(Message::Event(event)) }
                };
                events.into_iter().map(response).collect()
            }
        }
    }

    fn on_recovery(&self, update: RecoveryEvent) -> Vec<WatchEventsResponse> {
        match update {
            RecoveryEvent::Snapshot(snapshot) => vec![self.response(Message::Recovery(*snapshot))],
            RecoveryEvent::Changes(changes) => {
                changes.into_iter().map(|change| self.local_event(event::Kind::Recovery(change))).collect()
            }
        }
    }

    /// Builds an event that has no position of its own in the cursor.
    fn local_event(&self, kind: event::Kind) -> WatchEventsResponse {
        let (cursor, observed_time) = (self.cursor(self.log_position()), Some(SystemTime::now().into()));
        self.response(Message::Event(Event { cursor, observed_time, kind: Some(kind) }))
    }

    fn response(&self, message: Message) -> WatchEventsResponse {
        let (header, cursor) = (self.caller.header_for_view(self.head.as_ref()), self.cursor(self.log_position()));
        WatchEventsResponse { header, cursor, message: Some(message) }
    }
}

/// Returns the next refusal. Never completes if refusals are filtered out. A reader that is minutes behind misses some.
async fn next_refusal(refusals: &mut Option<broadcast::Receiver<Refusal>>) -> Refusal {
    while let Some(open) = refusals.as_mut().filter(|open| !open.is_closed()) {
        if let Ok(refusal) = open.recv().await {
            return refusal;
        }
    }
    std::future::pending().await
}

impl Watch for EventWatch {
    type Message = WatchEventsResponse;

    async fn next(&mut self) -> Result<Vec<WatchEventsResponse>, ApiError> {
        let is_free = !self.coordination.as_ref().is_some_and(CoordinationFeed::is_in_snapshot);
        let coordination = OptionFuture::from(self.coordination.as_mut().map(|feed| feed.next(&self.caller)));
        let recovery = OptionFuture::from(self.recovery.as_mut().map(RecoveryFeed::next));
        let mut responses = tokio::select! {
            biased;
            step = self.feed.next(), if is_free => { let step = step?; self.on_step(step) }
            Some(update) = coordination => { let update = update?; self.on_coordination(update) }
            Some(event) = recovery, if is_free => { let event = event?; self.on_recovery(event) }
            refusal = next_refusal(&mut self.refusals), if is_free => vec![self.local_event(event::Kind::Refusal(refusal))],
        };
        if self.coordination.as_ref().is_some_and(CoordinationFeed::is_filtered) {
            responses.iter_mut().flat_map(|response| &mut response.header).for_each(|header| header.filtered = true);
        }
        if !responses.is_empty() {
            self.feed.on_sent();
        }
        Ok(responses)
    }
}
