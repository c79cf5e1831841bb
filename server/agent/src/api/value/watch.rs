//! One stream of `WatchValues`. [`Feed`] decides what the reader gets, and this module reads it.

use quorate_core::{
    access::Sight,
    types::{Epoch, Features, Revision},
    values::{Feed, FeedMessage, Page, Query},
};
use quorate_proto::v1::{
    Bookmark, SnapshotReason, ValueDeleted, ValueSnapshot, WatchValuesRequest, WatchValuesResponse,
    watch_values_response::Message,
};
use tokio::{sync::OwnedSemaphorePermit, time::Instant};

use super::{message::value, request::check_own, visible::at_revision};
use crate::api::shared::{
    context::{Caller, Watcher, filtered},
    cursor::{Point, WHOLE},
    error::ApiError,
    relay::Changes,
    watch::{QUIET, Watch},
};

/// One stream of `WatchValues`.
#[derive(Debug)]
pub struct ValueWatch {
    caller: Caller,
    prefix: String,
    with_previous: bool,
    /// The paths that the reader may see.
    sight: Sight,
    feed: Feed,
    /// The reason for the next snapshot.
    reason: SnapshotReason,
    changes: Changes,
    quiet_at: Instant,
    /// The memory of the last page, until the transport has taken it.
    page_permit: Option<OwnedSemaphorePermit>,
    _watcher: Watcher,
}

/// Returns the mark of `sight` in a cursor. A cursor resumes a stream only for a reader that sees the same paths.
fn mark(sight: &Sight) -> u32 {
    if sight.is_full() { WHOLE } else { sight.fingerprint() }
}

impl ValueWatch {
    pub async fn open(caller: &Caller, request: WatchValuesRequest) -> Result<Self, ApiError> {
        let WatchValuesRequest { prefix, cursor, exact, with_previous, after_revision: revision, .. } = request;
        check_own(caller, &prefix)?;
        let path = exact.then(|| caller.readable("prefix", &prefix)).transpose()?;
        let (prefix, sight) = (caller.prefix("prefix", prefix)?, caller.permit.sight());
        if !cursor.is_empty() || revision != 0 || caller.expects_cluster().await? {
            caller.check_joined()?;
        }
        let (at, reason) = match caller.cursors.read_point(&cursor)? {
            None if revision == 0 => (None, SnapshotReason::Start),
            None => {
                let probe = Query { revision, count: 1, paths_only: true, ..Query::default() };
                at_revision(revision, caller.read_values(probe, false).await?)?;
                (Some(revision), SnapshotReason::HistoryDropped)
            }
            Some(Point { origin: Epoch(0), revision, told }) if told == mark(&sight) => {
                (Some(revision.0), SnapshotReason::HistoryDropped)
            }
            Some(Point { origin: Epoch(0), .. }) => (None, SnapshotReason::AccessChanged),
            // The cluster was formed anew since.
            Some(Point { origin: Epoch(u64::MAX), .. }) => (None, SnapshotReason::HistoryDropped),
            Some(_) => return Err(ApiError::BadCursor("is not a cursor of durable values")),
        };
        if with_previous {
            caller.use_features(Features::VALUE_HISTORY).await?;
        }
        let (feed, changes) = (Feed::new(prefix.clone(), path, at), Changes::under(&prefix));
        // A revision does not name its cluster, so the reader gets a cursor at once.
        let quiet_at = if cursor.is_empty() && at.is_some() { Instant::now() } else { Instant::now() + QUIET };
        let (_watcher, caller) = (caller.watcher()?, caller.clone());
        Ok(Self { caller, prefix, with_previous, sight, feed, reason, changes, quiet_at, page_permit: None, _watcher })
    }

    /// Reads a page; none if its revision is compacted.
    async fn read(&mut self, query: Query) -> Result<Option<Page>, ApiError> {
        match Box::pin(self.caller.visible_values(query, false, &self.sight)).await {
            Err(ApiError::Compacted { .. }) => Ok(None),
            page => page.map(Some),
        }
    }

    /// Gives the feed its next input.
    async fn advance(&mut self) -> Result<(), ApiError> {
        self.page_permit = None;
        if let Some(query) = self.feed.query() {
            self.page_permit = self.caller.memory.admit_page().await;
            let page = self.read(query).await?;
            self.feed.on_page(page);
            self.changes.reset();
            return Ok(());
        }
        if self.feed.is_open() {
            self.changes.reset();
        }
        let (mut at, quiet) = (self.feed.revision(), self.quiet_at - Instant::now());
        let since = self.changes.after(&self.caller.context, &mut at, quiet).await?;
        self.caller.permit.review(0).await?;
        let sight = self.caller.permit.sight();
        if sight != self.sight {
            (self.sight, self.reason) = (sight, SnapshotReason::AccessChanged);
            self.feed.restart();
            return Ok(());
        }
        self.feed.on_changes(at, since, |path| sight.shows(path.as_str()), Instant::now() >= self.quiet_at);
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
                let values = page.values.iter().map(|(path, found)| value(path, found)).collect();
                let snapshot = ValueSnapshot { reason: self.reason.into(), values, more: page.more, first };
                self.reason = if page.more { self.reason } else { SnapshotReason::HistoryDropped };
                (page.revision, Message::Snapshot(snapshot))
            }
            FeedMessage::Change(changed) => {
                let (revision, path) = (changed.revision, &changed.path);
                if self.with_previous && changed.value.as_ref().is_none_or(|new| new.mark.created != revision) {
                    let query = Query { path: Some(path.clone()), revision: revision - 1, ..Query::default() };
                    let Some(page) = self.read(query).await?.filter(|page| page.revision < revision) else {
                        return Ok(None);
                    };
                    previous = page.values.first().map(|(path, found)| value(path, found));
                }
                let deleted = || Message::Deleted(ValueDeleted { path: path.to_string(), revision });
                (revision, changed.value.as_ref().map_or_else(deleted, |new| Message::Put(value(path, new))))
            }
            FeedMessage::Bookmark => (self.feed.revision(), Message::Bookmark(Bookmark {})),
        };
        let point = cursor.map(|at| Point { origin: Epoch(0), revision: Revision(at), told: mark(&self.sight) });
        let header = self.caller.storage_header(revision);
        Ok(Some(WatchValuesResponse {
            header: filtered(header, &self.sight, &self.prefix),
            cursor: point.map(|point| self.caller.cursors.write_point(point)).unwrap_or_default(),
            message: Some(message),
            previous,
        }))
    }
}

impl Watch for ValueWatch {
    type Message = WatchValuesResponse;

    async fn next(&mut self) -> Result<Vec<WatchValuesResponse>, ApiError> {
        let mut ready = Vec::new();
        // Each previous value may be large, so only one is in memory.
        while ready.is_empty() || !self.with_previous {
            match self.feed.pop() {
                Some((message, cursor)) => match self.response(message, cursor).await? {
                    Some(response) => ready.push(response),
                    None => self.feed.restart(),
                },
                None if ready.is_empty() => self.advance().await?,
                None => break,
            }
        }
        self.quiet_at = Instant::now() + QUIET;
        Ok(ready)
    }
}
