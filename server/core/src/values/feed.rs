//! Produces the messages of one watch of durable values: a snapshot, and then each change in order (C4).
//!
//! A message has a cursor exactly if the messages up to it add up to the values of one revision. All pages of a
//! snapshot show one revision if the history allows it. Otherwise the feed leaves out the changes that a later page
//! already includes, and cursors begin after them.

use alloc::{
    collections::VecDeque,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{ChangeEvent, ChangesSince, Page, PathRange, Query};
use crate::types::Path;

/// Maximum number of values in a page.
const MAX_PAGE_VALUES: u32 = 1000;

/// A message of a watch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeedMessage {
    /// A part of a snapshot.
    Snapshot {
        /// The values.
        page: Page,
        /// Whether the snapshot begins here.
        first: bool,
    },
    /// A value was set or deleted.
    Change(Arc<ChangeEvent>),
    /// Nothing but a cursor.
    Bookmark,
}

/// The state of one watch.
#[derive(Clone, Debug, Default)]
pub struct Feed {
    prefix: String,
    /// The only watched path; none if the whole prefix is watched.
    path: Option<Path>,
    /// The feed has all changes up to this revision.
    revision: u64,
    /// The next page of a snapshot or of a bulk deletion.
    query: Option<Query>,
    /// For each page of the snapshot: the path before it, and its revision. Kept until the changes have reached all
    /// these revisions.
    pages: Vec<(String, u64)>,
    /// Whether the last message had no cursor.
    lacks_cursor: bool,
    queue: VecDeque<(FeedMessage, Option<u64>)>,
}

impl Feed {
    /// Begins a watch of a prefix, or of the path that equals it: after a revision, or with a snapshot.
    #[must_use]
    pub fn new(prefix: String, path: Option<Path>, after: Option<u64>) -> Self {
        let mut feed = Self { prefix, path, revision: after.unwrap_or(0), ..Self::default() };
        if after.is_none() {
            feed.restart();
        }
        feed
    }

    /// Begins a new snapshot.
    pub fn restart(&mut self) {
        self.queue.clear();
        self.query = Some(Query {
            path: self.path.clone(),
            range: PathRange::under(&self.prefix),
            count: MAX_PAGE_VALUES,
            ..Query::default()
        });
    }

    /// Takes the next message, with its cursor.
    pub fn pop(&mut self) -> Option<(FeedMessage, Option<u64>)> {
        self.queue.pop_front()
    }

    /// Returns the page that the feed needs next. Otherwise it needs the changes after [`Self::revision`].
    #[must_use]
    pub fn query(&self) -> Option<Query> {
        self.query.clone()
    }

    /// Returns the revision up to which the feed has all changes.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns whether the last message lacks a cursor. The next changes must then be as new as the pages were.
    #[must_use]
    pub fn lacks_cursor(&self) -> bool {
        self.lacks_cursor
    }

    /// Handles the visible values of [`Self::query`]; none if its revision is compacted.
    pub fn on_page(&mut self, page: Option<Page>) {
        let Some(query) = self.query.take() else { return };
        let page = match page {
            Some(page) => page,
            None if query.replaced => return self.restart(),
            None => return self.query = Some(Query { revision: 0, ..query }),
        };
        let (revision, more) = (page.revision, page.more);
        let last = page.values.last().filter(|_| more);
        self.query = last.map(|(path, _)| Query { after: path.to_string(), revision, ..query.clone() });
        if query.replaced {
            page.values
                .into_iter()
                .for_each(|(path, _)| self.push_if_new(Arc::new(ChangeEvent { revision, path, value: None })));
        } else {
            let first = query.after.is_empty();
            if first {
                (self.revision, self.pages) = (revision, Vec::new());
            }
            self.pages.push((query.after, revision));
            self.push(FeedMessage::Snapshot { page, first });
        }
        if !more {
            self.finish_revision(if query.replaced { revision } else { self.revision });
        }
    }

    /// Handles the changes after `from`. No change up to `from` may concern the watch. With `is_bookmark_due`, queues a
    /// bookmark if there is no other message.
    pub fn on_changes(
        &mut self,
        from: u64,
        since: ChangesSince,
        is_visible: impl Fn(&Path) -> bool,
        is_bookmark_due: bool,
    ) {
        let changes = match since {
            ChangesSince::Changes(changes) => changes,
            ChangesSince::Compacted => return self.restart(),
            ChangesSince::BulkDeletion(revision) => {
                let range = PathRange::under(&self.prefix);
                return self.query = Some(Query {
                    range,
                    count: MAX_PAGE_VALUES,
                    paths_only: true,
                    revision,
                    replaced: true,
                    ..Query::default()
                });
            }
        };
        // A page's revision may have changed only internal values, and never arrive. So without changes, skip to it.
        let is_caught_up = changes.is_empty();
        self.finish_revision(
            self.pages.iter().filter(|_| is_caught_up).map(|(_, revision)| *revision).fold(from, u64::max),
        );
        for transaction in changes.chunk_by(|previous, next| previous.revision == next.revision) {
            transaction
                .iter()
                .filter(|change| is_visible(&change.path))
                .for_each(|change| self.push_if_new(change.clone()));
            self.finish_revision(transaction[0].revision);
        }
        if is_bookmark_due && self.queue.is_empty() {
            self.push(FeedMessage::Bookmark);
            self.finish_revision(self.revision);
        }
    }

    fn push_if_new(&mut self, change: Arc<ChangeEvent>) {
        let path = change.path.as_str();
        let page = self.pages.iter().rfind(|(before, _)| before.as_str() < path);
        let is_new = page.is_none_or(|(_, revision)| change.revision > *revision);
        if is_new && path.starts_with(&self.prefix) && self.path.as_ref().is_none_or(|only| *only == change.path) {
            self.push(FeedMessage::Change(change));
        }
    }

    fn push(&mut self, message: FeedMessage) {
        self.lacks_cursor = true;
        self.queue.push_back((message, None));
    }

    /// Ends a revision, and gives the last message its cursor.
    fn finish_revision(&mut self, revision: u64) {
        self.revision = revision;
        if self.lacks_cursor && self.pages.iter().all(|(_, page)| *page <= revision) {
            (self.lacks_cursor, self.pages) = (false, Vec::new());
            let last = self.queue.pop_back().map_or(FeedMessage::Bookmark, |(message, _)| message);
            self.queue.push_back((last, Some(revision)));
        }
    }
}
