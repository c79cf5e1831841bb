//! One stream of `WatchEvents`: a snapshot, then the events of three independent sources. These are views and quorum as
//! this node sees them, the log of sessions, names and barriers, and recovery as its primary reports it. The cursor
//! holds the positions in the first two.

use std::time::SystemTime;

use futures_util::future::OptionFuture;
use quorate_core::{
    access::{Need, Right},
    types::ViewId,
};
use quorate_proto::v1::{
    Bookmark, Event, EventKind, EventSnapshot, Refusal, SnapshotReason, WatchEventsResponse, event,
    watch_events_response::Message,
};
use tokio::sync::broadcast;

use super::{
    coordination::{StandingFeed, Told, Wanted},
    recovery::{News, RecoveryFeed},
};
use crate::{
    api::shared::{
        context::Caller,
        cursor::Point,
        error::ApiError,
        events::{kind_of, told_of},
        leader::At,
        map, quorum,
        watch::{Feed, Step, Watch},
    },
    driver::{Beginning, ClusterEvent, Seen},
};

/// One stream of `WatchEvents`.
pub struct EventWatch {
    caller: Caller,
    feed: Feed,
    kinds: Vec<EventKind>,
    seen: Seen,
    head: Option<ViewId>,
    standing: Option<StandingFeed>,
    recovery: Option<RecoveryFeed>,
    refusals: Option<broadcast::Receiver<Refusal>>,
}

impl EventWatch {
    /// Opens a stream after `cursor` with these kinds of events. An empty list selects all kinds. Names and barriers
    /// are limited to the paths that begin with `prefix`.
    ///
    /// # Errors
    /// Those of [`Feed::open`].
    pub async fn open(caller: &Caller, cursor: &str, kinds: Vec<EventKind>, prefix: String) -> Result<Self, ApiError> {
        let (_, point) = caller.cursors.read_both(cursor)?;
        let refusals = kinds.contains(&EventKind::Refusal).then(|| caller.gate.audit.refusals());
        if refusals.is_some() {
            caller.require(Need::Right(Right::Root))?;
        }
        let feed = Feed::open(caller, cursor, false).await?;
        let standing = Wanted::of(&kinds, prefix).map(|wanted| StandingFeed::new(caller, wanted, point));
        let recovers = kinds.is_empty() || kinds.contains(&EventKind::Recovery);
        let recovery = recovers.then(|| RecoveryFeed::new(&caller.recovery));
        Ok(Self {
            caller: caller.clone(),
            feed,
            kinds,
            seen: Seen::default(),
            head: None,
            standing,
            recovery,
            refusals,
        })
    }

    fn begin(&mut self, beginning: Beginning, reason: SnapshotReason) -> Message {
        let me = &self.caller.about.identity;
        let snapshot = EventSnapshot {
            reason: reason.into(),
            view: beginning.view.as_ref().map(|view| map::view(view, !view.contains(me))),
            state: map::view_state(beginning.state).into(),
            quorum: Some(quorum::news(&beginning.quorum)),
        };
        (self.seen, self.head) = (beginning.seen, beginning.head);
        Message::Snapshot(snapshot)
    }

    fn happened(&mut self, event: &ClusterEvent) -> Option<Message> {
        self.seen.clone_from(&event.seen);
        self.head.clone_from(&event.head);
        let wanted = self.kinds.is_empty() || self.kinds.contains(&kind_of(&event.what));
        wanted.then(|| Message::Event(told_of(event, self.cursor(self.point()))))
    }

    fn point(&self) -> Option<Point> {
        self.standing.as_ref().and_then(StandingFeed::at)
    }

    fn cursor(&self, point: Option<Point>) -> String {
        self.caller.cursors.write_both(&self.seen, point)
    }

    fn on_step(&mut self, step: Step) -> Vec<WatchEventsResponse> {
        let said = match step {
            Step::Begin(beginning, reason) => Some(self.begin(beginning, reason)),
            Step::Event(event) => self.happened(&event),
            Step::Quiet => Some(Message::Bookmark(Bookmark {})),
            Step::Changed(_) | Step::AllChanged => None,
        };
        said.into_iter().map(|message| self.say(message)).collect()
    }

    fn on_told(&self, told: Told) -> Vec<WatchEventsResponse> {
        match told {
            Told::Snapshot(parts) => {
                let (cursor, point) = (self.cursor(self.point()), self.point());
                let header = point.and_then(|point| self.caller.header_when(At(point.revision)));
                let said = |part: quorate_proto::v1::CoordinationSnapshot| WatchEventsResponse {
                    header: header.clone(),
                    cursor: if part.more { String::new() } else { cursor.clone() },
                    message: Some(Message::Coordination(part)),
                };
                parts.into_iter().map(said).collect()
            }
            Told::Events(events) => {
                let observed_time = Some(SystemTime::now().into());
                let said = |(point, kind): (Point, _)| {
                    let (header, cursor) = (self.caller.header_when(At(point.revision)), self.cursor(Some(point)));
                    let event = Event { cursor: cursor.clone(), observed_time, kind: Some(kind) };
                    WatchEventsResponse { header, cursor, message: Some(Message::Event(event)) }
                };
                events.into_iter().map(said).collect()
            }
        }
    }

    fn on_news(&self, news: News) -> Vec<WatchEventsResponse> {
        match news {
            News::Snapshot(snapshot) => vec![self.say(Message::Recovery(*snapshot))],
            News::Changes(changes) => {
                changes.into_iter().map(|change| self.local_event(event::Kind::Recovery(change))).collect()
            }
        }
    }

    /// Builds an event that has no position of its own in the cursor.
    fn local_event(&self, kind: event::Kind) -> WatchEventsResponse {
        let (cursor, observed_time) = (self.cursor(self.point()), Some(SystemTime::now().into()));
        self.say(Message::Event(Event { cursor, observed_time, kind: Some(kind) }))
    }

    fn say(&self, message: Message) -> WatchEventsResponse {
        let (header, cursor) = (self.caller.header_at(self.head.as_ref()), self.cursor(self.point()));
        WatchEventsResponse { header, cursor, message: Some(message) }
    }
}

/// Returns the next refusal. Never completes if refusals are filtered out. A reader that is minutes behind misses some.
async fn refusal(refusals: &mut Option<broadcast::Receiver<Refusal>>) -> Refusal {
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
        let standing = OptionFuture::from(self.standing.as_mut().map(|feed| feed.next(&self.caller)));
        let recovery = OptionFuture::from(self.recovery.as_mut().map(RecoveryFeed::next));
        let mut said = tokio::select! {
            biased;
            step = self.feed.next() => { let step = step?; self.on_step(step) }
            Some(told) = standing => { let told = told?; self.on_told(told) }
            Some(news) = recovery => { let news = news?; self.on_news(news) }
            refusal = refusal(&mut self.refusals) => vec![self.local_event(event::Kind::Refusal(refusal))],
        };
        if self.standing.as_ref().is_some_and(StandingFeed::is_filtered) {
            said.iter_mut().flat_map(|one| &mut one.header).for_each(|header| header.filtered = true);
        }
        if !said.is_empty() {
            self.feed.sent();
        }
        Ok(said)
    }
}
