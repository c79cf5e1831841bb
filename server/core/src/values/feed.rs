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

use super::{Changed, Page, PathRange, Query, Since};
use crate::types::Path;

/// Maximum number of values in a page.
const PAGE: u32 = 1000;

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
    Change(Arc<Changed>),
    /// Nothing but a cursor.
    Bookmark,
}

/// The state of one watch.
#[derive(Clone, Debug, Default)]
pub struct Feed {
    prefix: String,
    /// The only path, if any.
    path: Option<Path>,
    /// The feed has all changes up to this revision.
    at: u64,
    /// The next page of a snapshot or of a bulk deletion.
    query: Option<Query>,
    /// For each page of the snapshot: the path before it, and its revision. Kept until the changes have reached all
    /// these revisions.
    pages: Vec<(String, u64)>,
    /// Whether the last message had no cursor.
    is_open: bool,
    ready: VecDeque<(FeedMessage, Option<u64>)>,
}

impl Feed {
    /// Begins a watch of a prefix, or of the path that equals it: after a revision, or with a snapshot.
    #[must_use]
    pub fn new(prefix: String, path: Option<Path>, after: Option<u64>) -> Self {
        let mut feed = Self { prefix, path, at: after.unwrap_or(0), ..Self::default() };
        if after.is_none() {
            feed.restart();
        }
        feed
    }

    /// Begins a new snapshot.
    pub fn restart(&mut self) {
        self.ready.clear();
        self.query = Some(Query {
            path: self.path.clone(),
            range: PathRange::under(&self.prefix),
            count: PAGE,
            ..Query::default()
        });
    }

    /// Takes the next message, with its cursor.
    pub fn pop(&mut self) -> Option<(FeedMessage, Option<u64>)> {
        self.ready.pop_front()
    }

    /// Returns the page that the feed needs next. Otherwise it needs the changes after [`Self::revision`].
    #[must_use]
    pub fn query(&self) -> Option<Query> {
        self.query.clone()
    }

    /// Returns the revision up to which the feed has all changes.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.at
    }

    /// Returns whether the last message lacks a cursor. The next changes must then be as new as the pages were.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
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
            page.values.into_iter().for_each(|(path, _)| self.offer(Arc::new(Changed { revision, path, value: None })));
        } else {
            let first = query.after.is_empty();
            if first {
                (self.at, self.pages) = (revision, Vec::new());
            }
            self.pages.push((query.after, revision));
            self.push(FeedMessage::Snapshot { page, first });
        }
        if !more {
            self.reach(if query.replaced { revision } else { self.at });
        }
    }

    /// Handles the changes after `from`. No change up to `from` may concern the watch. With `is_quiet`, a bookmark is
    /// due.
    pub fn on_changes(&mut self, from: u64, since: Since, is_visible: impl Fn(&Path) -> bool, is_quiet: bool) {
        let changes = match since {
            Since::Changes(changes) => changes,
            Since::Forgotten => return self.restart(),
            Since::BulkDeletion(revision) => {
                let range = PathRange::under(&self.prefix);
                return self.query =
                    Some(Query { range, count: PAGE, paths_only: true, revision, replaced: true, ..Query::default() });
            }
        };
        // The pages may show revisions that changed only the cluster's own values.
        let is_current = changes.is_empty();
        self.reach(self.pages.iter().filter(|_| is_current).map(|(_, revision)| *revision).fold(from, u64::max));
        for transaction in changes.chunk_by(|one, next| one.revision == next.revision) {
            transaction
                .iter()
                .filter(|changed| is_visible(&changed.path))
                .for_each(|changed| self.offer(changed.clone()));
            self.reach(transaction[0].revision);
        }
        if is_quiet && self.ready.is_empty() {
            self.push(FeedMessage::Bookmark);
            self.reach(self.at);
        }
    }

    fn offer(&mut self, changed: Arc<Changed>) {
        let path = changed.path.as_str();
        let page = self.pages.iter().rfind(|(before, _)| before.as_str() < path);
        let is_new = page.is_none_or(|(_, revision)| changed.revision > *revision);
        if is_new && path.starts_with(&self.prefix) && self.path.as_ref().is_none_or(|only| *only == changed.path) {
            self.push(FeedMessage::Change(changed));
        }
    }

    fn push(&mut self, message: FeedMessage) {
        self.is_open = true;
        self.ready.push_back((message, None));
    }

    /// Ends a revision, and gives the last message its cursor.
    fn reach(&mut self, revision: u64) {
        self.at = revision;
        if self.is_open && self.pages.iter().all(|(_, page)| *page <= revision) {
            (self.is_open, self.pages) = (false, Vec::new());
            let last = self.ready.pop_back().map_or(FeedMessage::Bookmark, |(message, _)| message);
            self.ready.push_back((last, Some(revision)));
        }
    }
}
