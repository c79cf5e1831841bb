//! The stream of `WatchMembership`: views and transitions from the event stream, nodes and links as they change.

use std::{iter, sync::Arc, time::Duration};

use futures_util::future::OptionFuture;
use quorate_core::types::ViewId;
use quorate_proto::v1::{
    Bookmark, MembershipSnapshot, NodeForgotten, SnapshotReason, WatchMembershipResponse, event::Kind,
    watch_membership_response::Message,
};
use tokio::time::{Interval, MissedTickBehavior, interval_at};

use super::changes::{Changes, News};
use crate::{
    api::shared::{
        context::{Caller, Context},
        error::ApiError,
        events::happened,
        map,
        page::pack,
        watch::{Feed, Step, Watch},
    },
    driver::{Beginning, ClusterEvent, Seen},
};

/// Shortest time between two reports of figures.
const MIN_FIGURES: Duration = Duration::from_millis(100);
/// Longest time between two reports of figures.
const MAX_FIGURES: Duration = Duration::from_secs(3600);

/// Checks the time between two reports of figures.
///
/// # Errors
/// [`ApiError::BadRequest`].
pub fn figures_interval(asked: Option<prost_types::Duration>) -> Result<Option<Duration>, ApiError> {
    let Some(asked) = asked else { return Ok(None) };
    let span = u64::try_from(asked.seconds).ok().zip(u32::try_from(asked.nanos).ok());
    let span =
        span.and_then(|(seconds, nanos)| Duration::from_secs(seconds).checked_add(Duration::from_nanos(nanos.into())));
    match span {
        Some(span) if (MIN_FIGURES..=MAX_FIGURES).contains(&span) => Ok(Some(span)),
        _ => Err(ApiError::bad_request("figures_interval", "must be 100 ms to 1 h")),
    }
}

/// One stream of `WatchMembership`.
#[derive(Debug)]
pub struct MembershipWatch {
    context: Arc<Context>,
    feed: Feed,
    changes: Changes,
    figures: Option<Interval>,
    seen: Seen,
    head: Option<ViewId>,
}

impl MembershipWatch {
    /// Opens a stream after `cursor`, with figures at this interval.
    ///
    /// # Errors
    /// Those of [`Feed::open`].
    pub async fn open(caller: &Caller, cursor: &str, figures: Option<Duration>) -> Result<Self, ApiError> {
        let feed = Feed::open(caller, cursor, true).await?;
        let figures = figures.map(|span| {
            let mut ticks = interval_at(tokio::time::Instant::now() + span, span);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            ticks
        });
        let context = Arc::clone(&caller.context);
        Ok(Self { context, feed, changes: Changes::new(), figures, seen: Seen::default(), head: None })
    }

    /// Returns the snapshot, followed by the nodes that do not fit into it.
    async fn begin(&mut self, beginning: Beginning, reason: SnapshotReason) -> Result<Vec<Message>, ApiError> {
        let nodes = self.context.handle.nodes().await?;
        self.changes.told_all(&nodes);
        let me = &self.context.about.identity;
        let mut parts =
            pack(nodes.iter().map(|node| map::node(node, &me.name)), prost::Message::encoded_len).into_iter();
        let snapshot = MembershipSnapshot {
            reason: reason.into(),
            view: beginning.view.as_ref().map(|view| map::view(view, !view.contains(me))),
            state: map::view_state(beginning.state).into(),
            nodes: parts.next().unwrap_or_default(),
        };
        (self.seen, self.head) = (beginning.seen, beginning.head);
        Ok(iter::once(Message::Snapshot(snapshot)).chain(parts.flatten().map(Message::Node)).collect())
    }

    fn happened(&mut self, event: &ClusterEvent) -> Option<Message> {
        self.seen.clone_from(&event.seen);
        self.head.clone_from(&event.head);
        match happened(&event.what) {
            Kind::View(view) => Some(Message::View(view)),
            Kind::TransitionStarted(started) => Some(Message::TransitionStarted(started)),
            Kind::ViewStable(stable) => Some(Message::ViewStable(stable)),
            Kind::Quorum(_)
            | Kind::Session(_)
            | Kind::Name(_)
            | Kind::Barrier(_)
            | Kind::Recovery(_)
            | Kind::Refusal(_) => None,
        }
    }

    async fn fetch_changes(&mut self) -> Result<Vec<Message>, ApiError> {
        let News { nodes, forgotten } = self.changes.fetch(&self.context.handle).await?;
        let nodes = nodes.iter().map(|node| Message::Node(map::node(node, &self.context.about.identity.name)));
        let forgotten = forgotten.iter().map(|name| NodeForgotten { node_name: name.to_string() });
        Ok(nodes.chain(forgotten.map(Message::NodeForgotten)).collect())
    }

    async fn said(&mut self) -> Result<Vec<Message>, ApiError> {
        tokio::select! {
            step = self.feed.next() => Ok(match step? {
                Step::Begin(beginning, reason) => self.begin(beginning, reason).await?,
                Step::Event(event) => self.happened(&event).into_iter().collect(),
                Step::Quiet => vec![Message::Bookmark(Bookmark {})],
                Step::Changed(name) => {
                    self.changes.changed(name);
                    Vec::new()
                }
                Step::AllChanged => {
                    self.changes.all_changed();
                    Vec::new()
                }
            }),
            () = self.changes.due() => self.fetch_changes().await,
            Some(_) = OptionFuture::from(self.figures.as_mut().map(Interval::tick)) => {
                self.changes.all_changed();
                self.fetch_changes().await
            }
        }
    }
}

impl Watch for MembershipWatch {
    type Message = WatchMembershipResponse;

    async fn next(&mut self) -> Result<Vec<WatchMembershipResponse>, ApiError> {
        let said = self.said().await?;
        if said.is_empty() {
            return Ok(Vec::new());
        }
        self.feed.sent();
        let cursor = self.context.cursors.write(&self.seen);
        let header = self.context.header_at(self.head.as_ref());
        let response = |message| WatchMembershipResponse {
            header: header.clone(),
            cursor: cursor.clone(),
            message: Some(message),
        };
        Ok(said.into_iter().map(response).collect())
    }
}
