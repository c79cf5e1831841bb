//! The coordination part of an event stream: a snapshot of the requested sessions, names and barriers, then each
//! change.
//!
//! This part begins as soon as this agent has a copy of the state, and starts over when the agent gets another copy. The rest of
//! the stream does not wait for it.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream::BoxStream};
use prost::Message as _;
use quorate_agent_runtime::{driver::CommitPosition, subscribers::Interest};
use quorate_core::{
    access::PathFilter,
    coordination::{StateChange, StateEvent, state::BarrierStep},
    wire::Ending,
};
use quorate_proto::v1::{
    self, BarrierStepKind, CoordinationSnapshot, EventKind, NameChange, NameUnbound, SessionChange, SessionEnded,
    SnapshotReason, event, name_change, session_change,
};
use tokio::sync::watch;

use crate::shared::{
    barriers::{barriers, break_text},
    change_feed::{ChangeFeed, ChangeFeedItem},
    context::{Caller, Context},
    coordination::{binding, binding_size, bindings, duration, end_reason, free_text, session},
    cursor::LogPosition,
    error::ApiError,
    snapshot::{Part, StateCopy},
};

/// Filter for events of sessions, names and barriers.
#[derive(Clone, Debug)]
pub struct CoordinationFilter {
    sessions: bool,
    names: bool,
    barriers: bool,
    /// Prefix of the wanted paths.
    prefix: String,
}

impl CoordinationFilter {
    /// Builds the filter for these event kinds. An empty list selects all kinds. Returns none if no kind concerns
    /// sessions, names or barriers.
    #[must_use]
    pub fn of(kinds: &[EventKind], prefix: String) -> Option<Self> {
        let has = |kind| kinds.is_empty() || kinds.contains(&kind);
        let (sessions, names, barriers) = (has(EventKind::Session), has(EventKind::Name), has(EventKind::Barrier));
        (sessions || names || barriers).then_some(Self { sessions, names, barriers, prefix })
    }

    /// Lists the selected items of a state, each with its approximate bytes.
    fn list(self, StateCopy { state, times, filter }: StateCopy) -> BoxStream<'static, (Item, usize)> {
        let items = async_stream::stream! {
            if self.sessions {
                for known in state.sessions() {
                    yield Item::Session(session(known, &times, &filter));
                }
            }
            if self.names {
                for bound in bindings(&state, &filter, &self.prefix, "") {
                    yield Item::Binding(binding(&bound, &filter));
                }
            }
            if self.barriers {
                for barrier in barriers(&state, &filter, &self.prefix, "") {
                    yield Item::Barrier(Box::new(barrier));
                }
            }
        };
        items.map(Item::with_bytes).boxed()
    }

    /// Converts a change to an event; none if the filter excludes it.
    #[must_use]
    pub fn event(
        &self,
        StateChange { revision, event }: &StateChange,
        path_filter: &PathFilter,
    ) -> Option<event::Kind> {
        let revision = revision.0;
        let has_prefix = |path: &str| path.starts_with(&self.prefix);
        Some(match event {
            StateEvent::Opened { session, info } if self.sessions => {
                let opened = v1::Session {
                    session_id: session.to_string(),
                    account: info.account.to_string(),
                    label: free_text(&info.label, path_filter),
                    group: free_text(&info.group, path_filter),
                    ttl: duration(info.ttl),
                    node_name: info.node.to_string(),
                    ..v1::Session::default()
                };
                let change = Some(session_change::Change::Opened(opened));
                event::Kind::Session(SessionChange { revision, change })
            }
            StateEvent::Ended { session, label, end } if self.sessions => {
                let (session_id, label) = (session.to_string(), free_text(label, path_filter));
                let ended = SessionEnded { session_id, label, reason: end_reason(*end).into() };
                let change = Some(session_change::Change::Ended(ended));
                event::Kind::Session(SessionChange { revision, change })
            }
            StateEvent::Bound(bound) if self.names && has_prefix(bound.path.as_str()) => {
                let change = Some(name_change::Change::Bound(binding(bound, path_filter)));
                event::Kind::Name(NameChange { revision, change })
            }
            StateEvent::Unbound { binding: previous, end } if self.names && has_prefix(previous.path.as_str()) => {
                let unbound =
                    NameUnbound { binding: Some(binding(previous, path_filter)), reason: end_reason(*end).into() };
                event::Kind::Name(NameChange { revision, change: Some(name_change::Change::Unbound(unbound)) })
            }
            StateEvent::Barrier { path, generation, step } if self.barriers && has_prefix(path.as_str()) => {
                event::Kind::Barrier(barrier_step(revision, path.as_str(), *generation, step)?)
            }
            _ => return None,
        })
    }
}

fn barrier_step(revision: u64, path: &str, generation: u64, step: &BarrierStep) -> Option<v1::BarrierStep> {
    let (kind, session, broken) = match step {
        BarrierStep::Arrived(session) => (BarrierStepKind::Arrived, Some(session), None),
        BarrierStep::Withdrawn(session) => (BarrierStepKind::Gone, Some(session), None),
        BarrierStep::Released(_) => (BarrierStepKind::Released, None, None),
        BarrierStep::Left(session) => (BarrierStepKind::Left, Some(session), None),
        BarrierStep::Completed(_) => (BarrierStepKind::Completed, None, None),
        BarrierStep::Closed => (BarrierStepKind::Closed, None, None),
        BarrierStep::Aborted(outcome) => {
            let Ending::Broken(reason) = &outcome.ending else { return None };
            (BarrierStepKind::Broken, None, Some(break_text(reason, &outcome.absent)))
        }
        // These concern one caller alone.
        BarrierStep::Called(_) | BarrierStep::Missed(..) | BarrierStep::Admitted(..) => return None,
    };
    Some(v1::BarrierStep {
        revision,
        path: path.to_owned(),
        generation,
        kind: kind.into(),
        session_id: session.map(ToString::to_string).unwrap_or_default(),
        broken: broken.unwrap_or_default(),
    })
}

/// An item of a snapshot.
#[derive(Debug)]
enum Item {
    Session(v1::Session),
    Binding(v1::Binding),
    Barrier(Box<v1::Barrier>),
}

impl Item {
    fn with_bytes(self) -> (Self, usize) {
        let bytes = match &self {
            Self::Session(session) => size_of::<Self>() + session.encoded_len(),
            Self::Binding(binding) => binding_size(binding),
            Self::Barrier(barrier) => size_of::<v1::Barrier>() + barrier.encoded_len(),
        };
        (self, bytes)
    }
}

fn snapshot_message(position: LogPosition, reason: SnapshotReason, part: Part<Item>) -> CoordinationSnapshot {
    let mut message = CoordinationSnapshot {
        reason: reason.into(),
        revision: position.revision.0,
        more: part.more,
        ..<_>::default()
    };
    for item in part.items {
        match item {
            Item::Session(session) => message.sessions.push(session),
            Item::Binding(binding) => message.bindings.push(binding),
            Item::Barrier(barrier) => message.barriers.push(*barrier),
        }
    }
    message
}

/// Feed of changes for one reader. The reader may have to wait for the first snapshot.
pub struct CoordinationFeed {
    filter: CoordinationFilter,
    /// The reader's position; none before the first snapshot.
    position: Option<LogPosition>,
    feed: Option<ChangeFeed<Item>>,
    /// Whether the reader has only some parts of a snapshot.
    is_in_snapshot: bool,
    committed: watch::Receiver<CommitPosition>,
}

impl CoordinationFeed {
    /// Creates a feed of the changes after `cursor`, or from the time when this agent has a copy.
    #[must_use]
    pub fn new(context: &Context, filter: CoordinationFilter, cursor: Option<LogPosition>) -> Self {
        Self {
            filter,
            position: cursor,
            feed: None,
            is_in_snapshot: false,
            committed: context.handle.watch_committed(),
        }
    }

    /// Returns the reader's position after all delivered messages.
    #[must_use]
    pub fn position(&self) -> Option<LogPosition> {
        self.position
    }

    /// Whether the next update continues a snapshot. No other message may come between its parts.
    #[must_use]
    pub fn is_in_snapshot(&self) -> bool {
        self.is_in_snapshot
    }

    /// Whether the access rules hide some of the wanted paths.
    #[must_use]
    pub fn is_filtered(&self) -> bool {
        self.path_filter().hides_some(&self.filter.prefix)
    }

    fn path_filter(&self) -> PathFilter {
        self.feed.as_ref().map(|feed| feed.path_filter().clone()).unwrap_or_default()
    }

    /// Returns the next snapshot or events, with the position after each. Cancel-safe.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] ends the stream. So does [`ApiError::NotServed`] if a snapshot cannot be completed: its parts do not
    /// show where a new one begins, so the reader has to call again.
    pub async fn next(&mut self, caller: &Caller) -> Result<CoordinationUpdate, ApiError> {
        let step = loop {
            match self.step(caller).await {
                Ok(step) => break step,
                // This agent has no copy at present. The next copy continues from here, if it can.
                Err(ApiError::NotServed) if !self.is_in_snapshot => {
                    self.feed = None;
                    self.committed.changed().await.map_err(|_| ApiError::Stopping)?;
                }
                Err(error) => return Err(error),
            }
        };
        Ok(match step {
            ChangeFeedItem::Snapshot(.., Part { first: true, .. }) if self.is_in_snapshot => {
                return Err(ApiError::NotServed);
            }
            ChangeFeedItem::Snapshot(position, reason, part) => {
                (self.position, self.is_in_snapshot) = (Some(position), part.more);
                CoordinationUpdate::Snapshot(snapshot_message(position, reason, part))
            }
            ChangeFeedItem::Changes(changes) => {
                self.position = changes.last().map(|(position, _)| *position).or(self.position);
                let path_filter = self.path_filter();
                CoordinationUpdate::Events(
                    changes
                        .iter()
                        .filter_map(|(position, change)| Some((*position, self.filter.event(change, &path_filter)?)))
                        .collect(),
                )
            }
            ChangeFeedItem::Idle(position) => {
                self.position = Some(position);
                CoordinationUpdate::Events(Vec::new())
            }
        })
    }

    async fn step(&mut self, caller: &Caller) -> Result<ChangeFeedItem<Item>, ApiError> {
        if let Some(feed) = &mut self.feed {
            return feed.next(caller).await;
        }
        self.committed
            .wait_for(|committed| committed.origin != <_>::default())
            .await
            .map_err(|_| ApiError::Stopping)?;
        let filter = self.filter.clone();
        // Follow all changes: the cursors of the other sources' events include the position in this log, which must
        // stay current.
        let all = Interest::paths("").and_sessions();
        let feed =
            ChangeFeed::open(caller, all, self.position, Arc::new(move |copy| filter.clone().list(copy))).await?;
        self.feed.insert(feed).next(caller).await
    }
}

/// The next output of the feed.
#[derive(Debug)]
pub enum CoordinationUpdate {
    /// A part of the current state.
    Snapshot(CoordinationSnapshot),
    /// The changes, with the position after each change.
    Events(Vec<(LogPosition, event::Kind)>),
}
