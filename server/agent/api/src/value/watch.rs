//! One stream of `WatchValues`. [`Feed`] decides what the reader gets, and this module reads it.

use quorate_core::{
    access::PathFilter,
    types::{Epoch, Features, Revision},
    values::{ChangesSince, Feed, FeedMessage, Page, Query},
};
use quorate_proto::v1::{
    Bookmark, SnapshotReason, ValueDeleted, ValueSnapshot, WatchValuesRequest, WatchValuesResponse,
    watch_values_response::Message,
};
use tokio::time::Instant;

use super::{message::value, request::check_reserved_path, visible::check_revision};
use crate::shared::{
    context::{Caller, WatchSlot, mark_filtered},
    cursor::{ALL_CHANGES, LogPosition},
    error::ApiError,
    output::LARGE_BYTES,
    relay::ValueChangeReader,
    watch::{BOOKMARK_INTERVAL, FIRST_BOOKMARK_DELAY, Watch},
};

/// One stream of `WatchValues`.
#[derive(Debug)]
pub struct ValueWatch {
    caller: Caller,
    prefix: String,
    with_previous: bool,
    /// The paths that the reader may see.
    path_filter: PathFilter,
    feed: Feed,
    /// The reason for the next snapshot.
    reason: SnapshotReason,
    changes: ValueChangeReader,
    bookmark_at: Instant,
    /// Whether the last input was dropped for lack of memory, and is to be read again in turn.
    needs_turn: bool,
    _watcher: WatchSlot,
}

/// Returns the mark of `path_filter` in a cursor. A cursor resumes a stream only for a reader that sees the same paths.
fn filter_fingerprint(path_filter: &PathFilter) -> u32 {
    if path_filter.is_unrestricted() { ALL_CHANGES } else { path_filter.fingerprint() }
}

impl ValueWatch {
    pub async fn open(caller: &Caller, request: WatchValuesRequest) -> Result<Self, ApiError> {
        let WatchValuesRequest { prefix, cursor, exact, with_previous, after_revision: revision, .. } = request;
        check_reserved_path(caller, &prefix)?;
        let path = exact.then(|| caller.readable_path("prefix", &prefix)).transpose()?;
        let (prefix, path_filter) = (caller.readable_prefix("prefix", prefix)?, caller.permit.path_filter());
        if !cursor.is_empty() || revision != 0 || caller.expects_cluster().await? {
            caller.check_joined()?;
        }
        let (at, reason) = match caller.cursors.read_position(&cursor)? {
            None if revision == 0 => (None, SnapshotReason::Start),
            None => {
                let probe = Query { revision, count: 1, paths_only: true, ..Query::default() };
                check_revision(revision, caller.read_values(probe, false).await?)?;
                (Some(revision), SnapshotReason::HistoryDropped)
            }
            Some(LogPosition { origin: Epoch(0), revision, changes_sent: fingerprint })
                if fingerprint == filter_fingerprint(&path_filter) =>
            {
                (Some(revision.0), SnapshotReason::HistoryDropped)
            }
            Some(LogPosition { origin: Epoch(0), .. }) => (None, SnapshotReason::AccessChanged),
            // The cluster was formed anew since.
            Some(LogPosition { origin: Epoch(u64::MAX), .. }) => (None, SnapshotReason::HistoryDropped),
            Some(_) => return Err(ApiError::BadCursor("is not a cursor of durable values")),
        };
        if with_previous {
            caller.require_features(Features::VALUE_HISTORY).await?;
        }
        let (feed, changes) = (Feed::new(prefix.clone(), path, at), ValueChangeReader::for_prefix(&prefix));
        let bookmark_at = match at {
            None => Instant::now() + BOOKMARK_INTERVAL,
            // A revision does not name its cluster, so the reader gets a cursor at once.
            Some(_) if cursor.is_empty() => Instant::now(),
            Some(_) => Instant::now() + FIRST_BOOKMARK_DELAY,
        };
        let (_watcher, caller) = (caller.watch_slot()?, caller.clone());
        Ok(Self {
            caller,
            prefix,
            with_previous,
            path_filter,
            feed,
            reason,
            changes,
            bookmark_at,
            needs_turn: false,
            _watcher,
        })
    }

    /// Reads a page; none if its revision is compacted.
    async fn read(&self, query: Query) -> Result<Option<Page>, ApiError> {
        match Box::pin(self.caller.visible_values(query, false, &self.path_filter)).await {
            Err(ApiError::Compacted { .. }) => Ok(None),
            page => page.map(Some),
        }
    }

    /// Gives the feed its next input. A stream that waits for memory holds none, so a large input that finds no room is dropped.
    async fn advance(&mut self) -> Result<(), ApiError> {
        let context = &self.caller.context;
        let turn =
            if std::mem::take(&mut self.needs_turn) { Some(Box::pin(context.output.turn()).await) } else { None };
        let has_room = |bytes: usize| turn.is_some() || context.output.has_room(bytes);
        if let Some(query) = self.feed.query() {
            let _memory = context.memory.admit_page().await;
            let page = self.read(query).await?;
            let values = page.iter().flat_map(|page| &page.values);
            if !has_room(values.map(|(path, value)| path.as_str().len() + value.value.len()).sum()) {
                self.needs_turn = true;
                return Ok(());
            }
            self.feed.on_page(page);
            self.changes.reset();
            return Ok(());
        }
        if self.feed.lacks_cursor() {
            self.changes.reset();
        }
        let (mut at, max_wait) = (self.feed.revision(), self.bookmark_at - Instant::now());
        let since = self.changes.after(&self.caller.context, &mut at, max_wait).await?;
        if let ChangesSince::Changes(changes) = &since
            && !has_room(
                changes
                    .iter()
                    .filter(|change| change.path.as_str().starts_with(&self.prefix))
                    .map(|change| change.size())
                    .sum(),
            )
        {
            self.changes.reset();
            self.needs_turn = true;
            return Ok(());
        }
        self.caller.permit.recheck(0).await?;
        let path_filter = self.caller.permit.path_filter();
        if path_filter != self.path_filter {
            (self.path_filter, self.reason) = (path_filter, SnapshotReason::AccessChanged);
            self.feed.restart();
            return Ok(());
        }
        self.feed.on_changes(
            at,
            since,
            |path| path_filter.is_visible(path.as_str()),
            Instant::now() >= self.bookmark_at,
        );
        Ok(())
    }

    /// Converts a message of the feed; none if its previous value is compacted.
    async fn response(
        &mut self,
        message: FeedMessage,
        cursor: Option<u64>,
    ) -> Result<Option<WatchValuesResponse>, ApiError> {
        let mut previous = None;
        let (revision, message) = match message {
            FeedMessage::Snapshot { page, first } => {
                let values = page.values.iter().map(|(path, stored)| value(path, stored)).collect();
                let snapshot = ValueSnapshot { reason: self.reason.into(), values, more: page.more, first };
                self.reason = if page.more { self.reason } else { SnapshotReason::HistoryDropped };
                (page.revision, Message::Snapshot(snapshot))
            }
            FeedMessage::Change(changed) => {
                let (revision, path) = (changed.revision, &changed.path);
                if self.with_previous && changed.value.as_ref().is_none_or(|new| new.meta.created != revision) {
                    if !self.caller.output.has_room(LARGE_BYTES) {
                        drop(Box::pin(self.caller.output.turn()).await);
                    }
                    let query = Query { path: Some(path.clone()), revision: revision - 1, ..Query::default() };
                    let Some(page) = self.read(query).await?.filter(|page| page.revision < revision) else {
                        return Ok(None);
                    };
                    previous = page.values.first().map(|(path, stored)| value(path, stored));
                }
                let deleted = || Message::Deleted(ValueDeleted { path: path.to_string(), revision });
                (revision, changed.value.as_ref().map_or_else(deleted, |new| Message::Put(value(path, new))))
            }
            FeedMessage::Bookmark => (self.feed.revision(), Message::Bookmark(Bookmark {})),
        };
        let point = cursor.map(|at| LogPosition {
            origin: Epoch(0),
            revision: Revision(at),
            changes_sent: filter_fingerprint(&self.path_filter),
        });
        let header = self.caller.storage_header(revision);
        Ok(Some(WatchValuesResponse {
            header: mark_filtered(header, &self.path_filter, &self.prefix),
            cursor: point.map(|point| self.caller.cursors.write_position(point)).unwrap_or_default(),
            message: Some(message),
            previous,
        }))
    }
}

impl Watch for ValueWatch {
    type Message = WatchValuesResponse;

    async fn next(&mut self) -> Result<Vec<WatchValuesResponse>, ApiError> {
        let mut responses = Vec::new();
        // Each previous value may be large, so only one is in memory.
        while responses.is_empty() || !self.with_previous {
            match self.feed.pop() {
                Some((message, cursor)) => match self.response(message, cursor).await? {
                    Some(response) => responses.push(response),
                    None => self.feed.restart(),
                },
                None if responses.is_empty() => self.advance().await?,
                None => break,
            }
        }
        self.bookmark_at = Instant::now() + BOOKMARK_INTERVAL;
        Ok(responses)
    }
}
