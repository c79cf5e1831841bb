//! One stream of `WatchValues`: all values first, then each change in order.
//!
//! The values come page by page, each as it is then. A change that a page has already is left out afterwards; when all of these have
//! passed, the reader is at one moment, and messages have cursors from there on.

use std::sync::Arc;

use quorate_core::{
    access::Sight,
    types::{Epoch, Revision},
};
use quorate_proto::{
    store::v1::ReadValues,
    v1::{
        Bookmark, ResponseHeader, SnapshotReason, ValueDeleted, ValueSnapshot, WatchValuesResponse,
        watch_values_response::Message,
    },
};
use quorate_values::{Changed, Since};
use tokio::time::Instant;

use super::message::value;
use crate::{
    access::Permit,
    api::shared::{
        context::{Context, Watcher, filtered},
        cursor::{Point, WHOLE},
        error::ApiError,
        relay::Changes,
        watch::{QUIET, Watch},
    },
};

/// Most values of one message.
const PAGE: u32 = 1000;

/// One stream of `WatchValues`.
#[derive(Debug)]
pub struct ValueWatch {
    context: Arc<Context>,
    prefix: String,
    /// The paths that the reader may see.
    sight: Sight,
    /// All changes up to this revision were told.
    at: u64,
    /// The last path of each page of the snapshot, with the revision of the page.
    pages: Vec<(String, u64)>,
    /// While all values are told: why, and up to which path.
    snapshot: Option<(SnapshotReason, String)>,
    changes: Changes,
    quiet_at: Instant,
    ready: Vec<WatchValuesResponse>,
    _watcher: Watcher,
}

/// A cursor resumes a stream only for a reader that sees the same paths.
fn mark(sight: &Sight) -> u32 {
    if sight.is_full() { WHOLE } else { sight.fingerprint() }
}

impl ValueWatch {
    /// A stream of what begins with `prefix`, after `cursor` or from now on.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`], [`ApiError::LimitReached`].
    pub fn open(context: &Arc<Context>, prefix: String, cursor: &str) -> Result<Self, ApiError> {
        let point = context.cursors.read_point(cursor)?;
        let sight = Permit::current().sight();
        let (at, snapshot) = match point {
            None => (0, Some((SnapshotReason::Start, String::new()))),
            Some(Point { origin: Epoch(0), revision, told }) if told == mark(&sight) => (revision.0, None),
            Some(Point { origin: Epoch(0), .. }) => (0, Some((SnapshotReason::AccessChanged, String::new()))),
            // The cluster was formed anew since.
            Some(Point { origin: Epoch(u64::MAX), .. }) => (0, Some((SnapshotReason::HistoryDropped, String::new()))),
            Some(_) => return Err(ApiError::BadCursor("is not a cursor of durable values")),
        };
        let (watcher, quiet_at) = (context.watcher()?, Instant::now() + QUIET);
        let (context, pages, ready) = (Arc::clone(context), Vec::new(), Vec::new());
        let changes = Changes::under(&prefix);
        Ok(Self { context, prefix, sight, at, pages, snapshot, changes, quiet_at, ready, _watcher: watcher })
    }

    fn say(&mut self, revision: u64, resumable: bool, message: Message) {
        let point = Point { origin: Epoch(0), revision: Revision(self.at), told: mark(&self.sight) };
        // Until all pages are of one moment, there is no moment to go on from.
        let is_whole = self.pages.iter().all(|(_, page)| *page <= self.at);
        let cursor = if resumable && is_whole { self.context.cursors.write_point(point) } else { String::new() };
        let header = self.context.header().map(|header| ResponseHeader { revision, ..header });
        self.ready.push(WatchValuesResponse {
            header: filtered(header, &self.sight, &self.prefix),
            cursor,
            message: Some(message),
        });
    }

    /// Starts over if the access rules have changed what the reader may see. Returns whether they have.
    fn follow_sight(&mut self) -> bool {
        let sight = Permit::current().sight();
        let has_changed = sight != self.sight;
        if has_changed {
            (self.sight, self.snapshot) = (sight, Some((SnapshotReason::AccessChanged, String::new())));
        }
        has_changed
    }

    /// The next page of all values.
    async fn page(&mut self, reason: SnapshotReason, after: String) -> Result<(), ApiError> {
        let is_first = after.is_empty();
        let read = ReadValues { prefix: self.prefix.clone(), after, count: PAGE, ..ReadValues::default() };
        let (revision, page) = self.context.visible_values(read, false, &self.sight).await?;
        if is_first {
            (self.at, self.pages) = (revision, Vec::new());
            self.changes.reset();
        }
        let last = page.values.last().map(|(path, _)| path.to_string()).filter(|_| page.more);
        self.pages.push((last.clone().unwrap_or_else(|| char::MAX.to_string()), revision));
        self.snapshot = last.map(|last| (reason, last));
        let values = page.values.iter().map(|(path, found)| value(path.as_str(), found)).collect();
        let snapshot = ValueSnapshot { reason: reason.into(), values, more: page.more };
        self.say(revision, !page.more, Message::Snapshot(snapshot));
        Ok(())
    }

    /// Whether the snapshot has a change already.
    fn is_told(&self, changed: &Changed) -> bool {
        let page = self.pages.iter().find(|(last, _)| changed.path.as_str() <= last.as_str());
        page.is_some_and(|(_, revision)| changed.revision <= *revision)
    }

    fn news(&mut self, changes: &[Arc<Changed>]) {
        for (number, changed) in changes.iter().enumerate() {
            let is_last = changes.get(number + 1).is_none_or(|next| next.revision != changed.revision);
            if is_last {
                self.at = changed.revision;
            }
            if !changed.path.as_str().starts_with(&self.prefix)
                || !self.sight.shows(changed.path.as_str())
                || self.is_told(changed)
            {
                continue;
            }
            let message = match &changed.value {
                Some(found) => Message::Put(value(changed.path.as_str(), found)),
                None => Message::Deleted(ValueDeleted { path: changed.path.to_string(), revision: changed.revision }),
            };
            self.say(changed.revision, is_last, message);
        }
        if self.pages.iter().all(|(_, page)| *page <= self.at) {
            self.pages.clear();
        }
    }
}

impl Watch for ValueWatch {
    type Message = WatchValuesResponse;

    async fn next(&mut self) -> Result<Vec<WatchValuesResponse>, ApiError> {
        while self.ready.is_empty() {
            if let Some((reason, after)) = self.snapshot.clone() {
                Box::pin(self.page(reason, after)).await?;
                continue;
            }
            let quiet = self.quiet_at.saturating_duration_since(Instant::now());
            let since = self.changes.after(&self.context, &mut self.at, quiet).await?;
            Permit::current().review(0).await?;
            if self.follow_sight() {
                continue;
            }
            match since {
                Since::Changes(changes) => self.news(&changes),
                Since::Forgotten => {
                    let reason = match self.pages.is_empty() && self.at == 0 {
                        true => SnapshotReason::HistoryDropped,
                        false => SnapshotReason::Lagged,
                    };
                    self.snapshot = Some((reason, String::new()));
                }
            }
            if self.ready.is_empty() && self.snapshot.is_none() && Instant::now() >= self.quiet_at {
                self.say(self.at, true, Message::Bookmark(Bookmark {}));
            }
        }
        self.quiet_at = Instant::now() + QUIET;
        Ok(std::mem::take(&mut self.ready))
    }
}
