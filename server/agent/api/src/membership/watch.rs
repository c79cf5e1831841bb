//! The stream of `WatchMembership`: views and transitions from the event stream, nodes and links as they change.

use std::{iter, sync::Arc, time::Duration};

use futures_util::future::OptionFuture;
use quorate_agent_runtime::driver::{ClusterEvent, StreamStart, ViewCursor};
use quorate_core::types::ViewId;
use quorate_proto::v1::{
    Bookmark, MembershipSnapshot, NodeForgotten, SnapshotReason, WatchMembershipRequest, WatchMembershipResponse,
    event::Kind, watch_membership_response::Message,
};
use tokio::time::{Interval, MissedTickBehavior, interval_at};

use super::changes::{ChangedNodes, NodeUpdate};
use crate::shared::{
    context::{Caller, Context},
    error::ApiError,
    events::event_payload,
    map,
    page::split_by_size,
    watch::{ClusterFeed, ClusterFeedItem, Watch},
};

/// Shortest time between two reports of figures.
const MIN_FIGURES_INTERVAL: Duration = Duration::from_millis(100);
/// Longest time between two reports of figures.
const MAX_FIGURES_INTERVAL: Duration = Duration::from_secs(3600);

/// Checks the time between two reports of figures.
fn figures_interval(requested: Option<prost_types::Duration>) -> Result<Option<Duration>, ApiError> {
    let Some(requested) = requested else { return Ok(None) };
    let interval = u64::try_from(requested.seconds).ok().zip(u32::try_from(requested.nanos).ok());
    let interval = interval
        .and_then(|(seconds, nanos)| Duration::from_secs(seconds).checked_add(Duration::from_nanos(nanos.into())));
    match interval {
        Some(interval) if (MIN_FIGURES_INTERVAL..=MAX_FIGURES_INTERVAL).contains(&interval) => Ok(Some(interval)),
        _ => Err(ApiError::bad_request("figures_interval", "must be 100 ms to 1 h")),
    }
}

/// One stream of `WatchMembership`.
#[derive(Debug)]
pub struct MembershipWatch {
    context: Arc<Context>,
    feed: ClusterFeed,
    changes: ChangedNodes,
    figures_timer: Option<Interval>,
    view_cursor: ViewCursor,
    head: Option<ViewId>,
}

impl MembershipWatch {
    /// Opens a stream.
    ///
    /// # Errors
    /// [`ApiError::BadRequest`], and those of [`ClusterFeed::open`].
    pub async fn open(caller: &Caller, request: WatchMembershipRequest) -> Result<Self, ApiError> {
        let figures = figures_interval(request.figures_interval)?;
        let feed = ClusterFeed::open(caller, &request.cursor, true).await?.with_missed_views(request.with_missed_views);
        let figures = figures.map(|interval| {
            let mut ticks = interval_at(tokio::time::Instant::now() + interval, interval);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            ticks
        });
        let context = Arc::clone(&caller.context);
        Ok(Self {
            context,
            feed,
            changes: ChangedNodes::new(),
            figures_timer: figures,
            view_cursor: ViewCursor::default(),
            head: None,
        })
    }

    /// Returns the snapshot, followed by the nodes that do not fit into it.
    async fn on_start(&mut self, start: StreamStart, reason: SnapshotReason) -> Result<Vec<Message>, ApiError> {
        let nodes = self.context.handle.nodes().await?;
        self.changes.on_snapshot(&nodes);
        let me = &self.context.info.identity;
        let mut parts =
            split_by_size(nodes.iter().map(|node| map::node(node, &me.name)), prost::Message::encoded_len).into_iter();
        let snapshot = MembershipSnapshot {
            reason: reason.into(),
            view: start.view.as_ref().map(|view| map::view(view, !view.contains(me))),
            state: map::view_state(start.state).into(),
            nodes: parts.next().unwrap_or_default(),
        };
        (self.view_cursor, self.head) = (start.cursor, start.head);
        Ok(iter::once(Message::Snapshot(snapshot)).chain(parts.flatten().map(Message::Node)).collect())
    }

    fn on_event(&mut self, event: &ClusterEvent) -> Option<Message> {
        self.view_cursor.clone_from(&event.cursor);
        self.head.clone_from(&event.head);
        match event_payload(&event.kind) {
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
        let NodeUpdate { nodes, forgotten } = self.changes.fetch(&self.context.handle).await?;
        let nodes = nodes.iter().map(|node| Message::Node(map::node(node, &self.context.info.identity.name)));
        let forgotten = forgotten.iter().map(|name| NodeForgotten { node_name: name.to_string() });
        Ok(nodes.chain(forgotten.map(Message::NodeForgotten)).collect())
    }

    async fn next_messages(&mut self) -> Result<Vec<Message>, ApiError> {
        tokio::select! {
            step = self.feed.next() => Ok(match step? {
                ClusterFeedItem::Snapshot(start, reason) => self.on_start(start, reason).await?,
                ClusterFeedItem::Event(event) => self.on_event(&event).into_iter().collect(),
                ClusterFeedItem::Idle => vec![Message::Bookmark(Bookmark {})],
                ClusterFeedItem::NodeChanged(name) => {
                    self.changes.mark_changed(name);
                    Vec::new()
                }
                ClusterFeedItem::AllNodesChanged => {
                    self.changes.mark_all_changed();
                    Vec::new()
                }
            }),
            () = self.changes.wait_until_due() => self.fetch_changes().await,
            Some(_) = OptionFuture::from(self.figures_timer.as_mut().map(Interval::tick)) => {
                self.changes.mark_all_changed();
                self.fetch_changes().await
            }
        }
    }
}

impl Watch for MembershipWatch {
    type Message = WatchMembershipResponse;

    async fn next(&mut self) -> Result<Vec<WatchMembershipResponse>, ApiError> {
        let messages = self.next_messages().await?;
        if messages.is_empty() {
            return Ok(Vec::new());
        }
        self.feed.on_sent();
        let cursor = self.context.cursors.write(&self.view_cursor);
        let header = self.context.header_for_view(self.head.as_ref());
        let response = |message| WatchMembershipResponse {
            header: header.clone(),
            cursor: cursor.clone(),
            message: Some(message),
        };
        Ok(messages.into_iter().map(response).collect())
    }
}
