//! Feed of changes of sessions, names and barriers for one reader: a snapshot, then each change, and bookmarks while
//! nothing changes.
//!
//! The snapshot and the position in the stream of changes are taken in one step of the driver, so no change is missed
//! or sent twice (E1). The stream starts over, and says so, when the reader is too slow, when its agent gets a new
//! copy, or when the access rules change which paths the reader may see.

use std::sync::Arc;

use quorate_agent_runtime::{
    driver::NodeReader,
    subscribers::{Interest, ReadError, Reader},
};
use quorate_core::{
    access::PathFilter,
    coordination::{StateChange, StateEvent, Update},
    types::{Epoch, Revision},
};
use quorate_proto::v1::SnapshotReason;

use super::{
    context::Caller,
    cursor::{ALL_CHANGES, LogPosition},
    error::ApiError,
    watch::IdleTimer,
};

/// The next output of the feed.
#[derive(Debug)]
pub enum ChangeFeedItem<T> {
    /// The stream begins, or starts over.
    Snapshot(LogPosition, SnapshotReason, T),
    /// Changes, each with the point after it.
    Changes(Vec<(LogPosition, StateChange)>),
    /// Nothing has changed for a while.
    Idle(LogPosition),
}

/// Function that builds the snapshot with which a stream begins.
type SnapshotFn<T> = Arc<dyn Fn(NodeReader<'_>, &PathFilter) -> T + Send + Sync>;

/// Feed of changes for one reader. `T` is the type of its snapshot.
pub struct ChangeFeed<T> {
    snapshot: SnapshotFn<T>,
    interest: Interest,
    reader: Reader<Update>,
    /// The next step, while the access rules for it are checked.
    pending: Option<ChangeFeedItem<T>>,
    /// The paths that the reader could see when the stream began, or started over.
    path_filter: PathFilter,
    /// The reason to start over, if there is one.
    restart_reason: Option<SnapshotReason>,
    position: LogPosition,
    idle: IdleTimer,
}

impl<T: Send + 'static> ChangeFeed<T> {
    /// Opens a feed of the changes after `cursor`, or of a `snapshot` and the changes from now on. Changes outside
    /// `interest` may be left out.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when this agent has no copy.
    pub async fn open(
        caller: &Caller,
        interest: Interest,
        cursor: Option<LogPosition>,
        snapshot: impl Fn(NodeReader<'_>, &PathFilter) -> T + Send + Sync + 'static,
    ) -> Result<Self, ApiError> {
        let snapshot: SnapshotFn<T> = Arc::new(snapshot);
        if let Some(cursor) = cursor {
            // The cursor may come from an agent that is ahead. This agent soon catches up.
            caller
                .await_committed(|committed| committed.origin != cursor.origin || committed.revision >= cursor.revision)
                .await?;
        }
        let reason = if cursor.is_some() { SnapshotReason::HistoryDropped } else { SnapshotReason::Start };
        let (reader, first_step, position) = subscribe(caller, &interest, cursor, reason, &snapshot).await?;
        Ok(Self {
            snapshot,
            interest,
            reader,
            pending: Some(first_step),
            path_filter: caller.permit.path_filter(),
            restart_reason: None,
            position,
            idle: if cursor.is_some() { IdleTimer::resumed(caller) } else { IdleTimer::new(caller) },
        })
    }

    /// The paths that the reader may see.
    pub fn path_filter(&self) -> &PathFilter {
        &self.path_filter
    }

    /// Postpones the next bookmark after a message was sent.
    pub fn on_sent(&mut self) {
        self.idle.on_sent();
    }

    /// Returns the next step. Cancel-safe.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] and [`ApiError::NotServed`] end the stream.
    pub async fn next(&mut self, caller: &Caller) -> Result<ChangeFeedItem<T>, ApiError> {
        loop {
            if let Some(reason) = self.restart_reason {
                // The reader gets the changes that it missed, if they are still known. Otherwise the stream starts over.
                let filter = caller.permit.path_filter();
                let (cursor, reason) = if filter == self.path_filter {
                    (Some(self.position), reason)
                } else {
                    (None, SnapshotReason::AccessChanged)
                };
                let cursor = cursor.filter(|_| reason != SnapshotReason::AccessChanged);
                let (reader, first_step, position) =
                    Box::pin(subscribe(caller, &self.interest, cursor, reason, &self.snapshot)).await?;
                self.path_filter = filter;
                (self.reader, self.pending, self.position, self.restart_reason) =
                    (reader, Some(first_step), position, None);
            }
            if self.pending.is_some() {
                let permit = &caller.permit;
                let min_revision = if let Some(ChangeFeedItem::Changes(changes)) = &self.pending {
                    newest_rules_revision(changes)
                } else {
                    None
                };
                permit.recheck(min_revision.unwrap_or_default()).await?;
                match self.pending.take().filter(|_| permit.path_filter() == self.path_filter) {
                    Some(ChangeFeedItem::Changes(mut changes)) => {
                        changes.retain(|(_, change)| is_visible(change, &self.path_filter));
                        return Ok(ChangeFeedItem::Changes(changes));
                    }
                    Some(step) => return Ok(step),
                    None => {
                        self.restart_reason = Some(SnapshotReason::AccessChanged);
                        continue;
                    }
                }
            }
            match self.idle.wait_for(self.reader.next()).await? {
                Some(Ok(update)) => match &update.changes {
                    Some(changes) if update.origin == self.position.origin => {
                        self.pending = Some(ChangeFeedItem::Changes(changes_after(self.position, changes)));
                        self.advance((update.origin, update.revision));
                    }
                    _ => self.restart_reason = Some(SnapshotReason::HistoryDropped),
                },
                Some(Err(ReadError::Lagged)) => {
                    self.advance(self.reader.position());
                    self.restart_reason = Some(SnapshotReason::Lagged);
                }
                Some(Err(ReadError::Closed)) => return Err(ApiError::Stopping),
                None => {
                    // The bookmark moves past the changes of other paths, so that it stays within the history.
                    self.advance(self.reader.position());
                    self.pending = Some(ChangeFeedItem::Idle(self.position));
                }
            }
        }
    }

    fn advance(&mut self, (origin, revision): (Epoch, Revision)) {
        if origin == self.position.origin && revision > self.position.revision {
            self.position = LogPosition { origin, revision, changes_sent: ALL_CHANGES };
        }
    }
}

type FeedStart<T> = (Reader<Update>, ChangeFeedItem<T>, LogPosition);

/// Subscribes to the changes, and returns the first step: a snapshot, or the missed changes.
async fn subscribe<T: Send + 'static>(
    caller: &Caller,
    interest: &Interest,
    cursor: Option<LogPosition>,
    reason: SnapshotReason,
    snapshot: &SnapshotFn<T>,
) -> Result<FeedStart<T>, ApiError> {
    let (snapshot, interest, filter) = (Arc::clone(snapshot), interest.clone(), caller.permit.path_filter());
    let read = move |access: NodeReader<'_>| {
        let reader = access.watch(interest);
        let head = access.state().map(|state| (state.origin(), state.revision())).unwrap_or_default();
        let head = LogPosition { origin: head.0, revision: head.1, changes_sent: ALL_CHANGES };
        // Some changes of the last revision may have been sent already.
        let from = |cursor: LogPosition| {
            if cursor.changes_sent == ALL_CHANGES { cursor.revision } else { previous_revision(cursor.revision) }
        };
        let missed = cursor.filter(|cursor| cursor.revision <= head.revision);
        let missed = missed.and_then(|cursor| access.changes_after(cursor.origin, from(cursor)));
        match (missed, cursor) {
            (Some(missed), Some(cursor)) => {
                // Changes that are not committed yet arrive through the live stream.
                let last = missed.last().map(|last| LogPosition {
                    revision: last.revision,
                    changes_sent: ALL_CHANGES,
                    ..cursor
                });
                let missed = changes_after(cursor, &missed);
                match newest_rules_revision(&missed) {
                    // It is no longer known which paths the reader could see before.
                    Some(_) => (
                        reader,
                        ChangeFeedItem::Snapshot(head, SnapshotReason::AccessChanged, snapshot(access, &filter)),
                        head,
                    ),
                    None => (reader, ChangeFeedItem::Changes(missed), last.unwrap_or(cursor)),
                }
            }
            _ => (reader, ChangeFeedItem::Snapshot(head, reason, snapshot(access, &filter)), head),
        }
    };
    Ok(caller.read_state(false, read).await?.0)
}

/// Returns the revision of the access rules after these changes, if they changed it.
fn newest_rules_revision(changes: &[(LogPosition, StateChange)]) -> Option<u64> {
    changes
        .iter()
        .rev()
        .find_map(|(_, change)| if let StateEvent::Rules(revision) = change.event { Some(revision) } else { None })
}

fn is_visible(change: &StateChange, filter: &PathFilter) -> bool {
    match &change.event {
        StateEvent::Bound(binding) | StateEvent::Unbound { binding, .. } => filter.is_visible(binding.path.as_str()),
        StateEvent::Barrier { path, .. } | StateEvent::Unqueued { path, .. } => filter.is_visible(path.as_str()),
        StateEvent::GrantBegan { .. } | StateEvent::Rules(_) | StateEvent::Opened { .. } | StateEvent::Ended { .. } => {
            true
        }
    }
}

fn previous_revision(revision: Revision) -> Revision {
    Revision(revision.0.saturating_sub(1))
}

/// Returns the changes after `position`, each with the point after it.
fn changes_after(position: LogPosition, all: &[StateChange]) -> Vec<(LogPosition, StateChange)> {
    let mut unsent = Vec::with_capacity(all.len());
    let mut counter = (Revision::default(), 0);
    for (index, change) in all.iter().enumerate() {
        counter = if counter.0 == change.revision { (counter.0, counter.1 + 1) } else { (change.revision, 1) };
        let is_last = all.get(index + 1).is_none_or(|next| next.revision != change.revision);
        let changes_sent = if is_last { ALL_CHANGES } else { counter.1 };
        let is_unsent = change.revision > position.revision
            || change.revision == position.revision && counter.1 > position.changes_sent;
        if is_unsent {
            unsent.push((LogPosition { revision: change.revision, changes_sent, ..position }, change.clone()));
        }
    }
    unsent
}
