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
    snapshot::{ListFn, Part, Snapshot, StateCopy},
    watch::IdleTimer,
};

/// Approximate maximum bytes of the changes that a reader gets at a time.
const PORTION_BYTES: usize = 64 * 1024;

/// The next output of the feed.
#[derive(Debug)]
pub enum ChangeFeedItem<T> {
    /// A part of the snapshot with which the stream begins, or starts over.
    Snapshot(LogPosition, SnapshotReason, Part<T>),
    /// Changes, each with the point after it.
    Changes(Vec<(LogPosition, StateChange)>),
    /// Nothing has changed for a while.
    Idle(LogPosition),
}

/// What a reader gets before further live changes.
enum Backlog<T> {
    Snapshot(SnapshotReason, Snapshot<T>),
    /// Those of these changes that are after the position. With `more`, the history has further ones.
    Changes {
        changes: Arc<[StateChange]>,
        more: bool,
    },
}

/// Feed of changes for one reader. `T` is an item of its snapshot.
pub struct ChangeFeed<T> {
    list: ListFn<T>,
    interest: Interest,
    reader: Reader<Update>,
    backlog: Option<Backlog<T>>,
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
    /// Opens a feed of the changes after `cursor`, or of a snapshot and the changes from now on. Changes outside
    /// `interest` may be left out.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when this agent has no copy.
    pub async fn open(
        caller: &Caller,
        interest: Interest,
        cursor: Option<LogPosition>,
        list: ListFn<T>,
    ) -> Result<Self, ApiError> {
        if let Some(cursor) = cursor {
            // The cursor may come from an agent that is ahead. This agent soon catches up.
            caller
                .await_committed(|committed| committed.origin != cursor.origin || committed.revision >= cursor.revision)
                .await?;
        }
        let reason = if cursor.is_some() { SnapshotReason::HistoryDropped } else { SnapshotReason::Start };
        let path_filter = caller.permit.path_filter();
        let (reader, backlog, position) = subscribe(caller, &interest, cursor, reason, &list).await?;
        Ok(Self {
            list,
            interest,
            reader,
            backlog: Some(backlog),
            pending: None,
            path_filter,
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
            if let (Some(reason), None) = (self.restart_reason, &self.pending) {
                // The reader gets the changes that it missed, if they are still known. Otherwise the stream starts over.
                let filter = caller.permit.path_filter();
                let (cursor, reason) = if filter == self.path_filter {
                    (Some(self.position), reason)
                } else {
                    (None, SnapshotReason::AccessChanged)
                };
                let is_in_snapshot = matches!(self.backlog, Some(Backlog::Snapshot(..)));
                let cursor = cursor.filter(|_| reason != SnapshotReason::AccessChanged && !is_in_snapshot);
                let (reader, backlog, position) =
                    Box::pin(subscribe(caller, &self.interest, cursor, reason, &self.list)).await?;
                self.path_filter = filter;
                (self.reader, self.backlog, self.position, self.restart_reason) =
                    (reader, Some(backlog), position, None);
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
            if self.backlog.is_some() {
                self.take_from_backlog(caller).await;
                continue;
            }
            match self.idle.wait_for(self.reader.next()).await? {
                Some(Ok(update)) => match &update.changes {
                    Some(changes) if update.origin == self.position.origin => {
                        self.backlog = Some(Backlog::Changes { changes: Arc::clone(changes), more: false });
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

    /// Makes the next part or portion pending, or ends the backlog. Cancel-safe.
    async fn take_from_backlog(&mut self, caller: &Caller) {
        match &mut self.backlog {
            Some(Backlog::Snapshot(reason, snapshot)) => {
                let Some(part) = Box::pin(snapshot.next_part(&caller.output)).await else {
                    return self.restart_reason = Some(SnapshotReason::Lagged);
                };
                let (reason, more) = (*reason, part.more);
                self.pending = Some(ChangeFeedItem::Snapshot(self.position, reason, part));
                self.backlog.take_if(|_| !more);
            }
            Some(Backlog::Changes { changes, more }) => {
                let (mut portion, mut bytes) = (Vec::new(), 0);
                let mut unsent = changes_after(self.position, changes).peekable();
                while let Some(next) = unsent.next_if(|_| bytes < PORTION_BYTES) {
                    bytes += next.1.bytes();
                    portion.push(next);
                }
                if !caller.output.has_room(bytes) {
                    drop(Box::pin(caller.output.turn()).await);
                }
                let (is_last, more) = (unsent.peek().is_none(), *more);
                self.position = portion.last().map_or(self.position, |(position, _)| *position);
                let portion = portion.into_iter().map(|(position, change)| (position, change.clone()));
                self.pending = Some(ChangeFeedItem::Changes(portion.collect()));
                drop(unsent);
                self.backlog.take_if(|_| is_last);
                self.restart_reason = (is_last && more).then_some(SnapshotReason::Lagged);
            }
            None => {}
        }
    }

    fn advance(&mut self, (origin, revision): (Epoch, Revision)) {
        if origin == self.position.origin && revision > self.position.revision {
            self.position = LogPosition { origin, revision, changes_sent: ALL_CHANGES };
        }
    }
}

/// Subscribes to the changes. Returns what the reader gets first, the missed changes or else a snapshot, and its position.
async fn subscribe<T: Send + 'static>(
    caller: &Caller,
    interest: &Interest,
    cursor: Option<LogPosition>,
    reason: SnapshotReason,
    list: &ListFn<T>,
) -> Result<(Reader<Update>, Backlog<T>, LogPosition), ApiError> {
    let (interest, filter) = (interest.clone(), caller.permit.path_filter());
    let read = move |access: NodeReader<'_>| {
        let state = access.state().cloned().unwrap_or_default();
        let missed =
            cursor.filter(|cursor| cursor.revision <= state.revision()).and_then(|cursor| missed(access, cursor));
        (access.watch(interest), missed, StateCopy { state, times: access.remaining_times(), filter })
    };
    let ((reader, missed, copy), _) = caller.read_state(false, read).await?;
    let reason = match missed.zip(cursor) {
        Some(((changes, more), cursor)) => {
            if !changes_after(cursor, &changes).any(|(_, change)| matches!(change.event, StateEvent::Rules(_))) {
                return Ok((reader, Backlog::Changes { changes, more }, cursor));
            }
            // It is no longer known which paths the reader could see before.
            SnapshotReason::AccessChanged
        }
        None => reason,
    };
    let head = LogPosition { origin: copy.state.origin(), revision: copy.state.revision(), changes_sent: ALL_CHANGES };
    Ok((reader, Backlog::Snapshot(reason, Snapshot::new(list(copy))), head))
}

/// Returns the first revisions that a reader has missed, and whether the history has more; none if they were dropped. Changes that
/// are not committed yet arrive through the live stream.
fn missed(access: NodeReader<'_>, cursor: LogPosition) -> Option<(Arc<[StateChange]>, bool)> {
    // Some changes of the last revision may have been sent already.
    let from = if cursor.changes_sent == ALL_CHANGES { cursor.revision } else { previous_revision(cursor.revision) };
    let mut history = access.changes_after(cursor.origin, from)?.peekable();
    let (mut missed, mut bytes, mut last) = (Vec::new(), 0, from);
    while let Some(change) = history.next_if(|next| bytes < PORTION_BYTES || next.revision == last) {
        (bytes, last) = (bytes + change.bytes(), change.revision);
        missed.push(change.clone());
    }
    Some((missed.into(), history.peek().is_some()))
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
fn changes_after(position: LogPosition, all: &[StateChange]) -> impl Iterator<Item = (LogPosition, &StateChange)> {
    let revisions = all.chunk_by(|previous, next| previous.revision == next.revision);
    revisions.filter(move |changes| changes[0].revision >= position.revision).flat_map(move |changes| {
        let sent = if changes[0].revision == position.revision { position.changes_sent as usize } else { 0 };
        changes.iter().zip(1..).skip(sent.min(changes.len())).map(move |(change, number)| {
            let changes_sent = if number as usize == changes.len() { ALL_CHANGES } else { number };
            (LogPosition { revision: change.revision, changes_sent, ..position }, change)
        })
    })
}
