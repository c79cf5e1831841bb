//! Local caches of values and names, which a watch keeps current.

mod feed;
mod update;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1;
use tokio::sync::watch;

use self::feed::{Feed, State};
use self::update::Update;
use crate::client::Client;
use crate::error::Error;
use crate::watch::{NameWatchOptions, ValueWatchOptions, Watch, WatchStatus};

/// A local copy of all entries with a prefix, keyed by path. Reads make no call. Cheap to clone.
///
/// A task keeps it current through outages of any length, and applies each snapshot and transaction atomically. The task ends
/// with [`close`](Self::close), with the last clone, or with an [`error`](Self::error).
#[derive(Debug, Clone)]
pub struct Cache<T> {
    state: watch::Receiver<State<T>>,
    feed: Arc<Feed<T>>,
}

impl Client {
    /// Opens a cache of the durable values with a prefix.
    ///
    /// Blocks until the cache has all values, and fails with [`Error::Deadline`] after `timeout`. Reasons:
    /// `BAD_REQUEST`, `CLUSTER_STATE`.
    pub async fn cache_values(&self, prefix: &str, timeout: Duration) -> Result<Cache<v1::Value>, Error> {
        Cache::open(self.watch_values(ValueWatchOptions::new(prefix))?, timeout).await
    }

    /// Opens a cache of the names with a prefix. Each path has one binding, or several if it is shared.
    ///
    /// Blocks until the cache has all names, and fails with [`Error::Deadline`] after `timeout`. Reasons:
    /// `BAD_REQUEST`.
    pub async fn cache_names(&self, prefix: &str, timeout: Duration) -> Result<Cache<Vec<v1::Binding>>, Error> {
        Cache::open(self.watch_names(NameWatchOptions::new(prefix))?, timeout).await
    }
}

impl<T: Clone + Send + Sync + 'static> Cache<T> {
    async fn open(watch: Watch<impl Update<Entry = T>>, timeout: Duration) -> Result<Self, Error> {
        let connection = watch.state.clone();
        let (feed, state) = Feed::start(watch);
        let mut cache = Self { state, feed: Arc::new(feed) };
        let loaded = cache.state.wait_for(|state| state.revision.is_some() || state.has_ended);
        if tokio::time::timeout(timeout, loaded).await.is_err() {
            let tried = match &connection.borrow().status {
                WatchStatus::Connecting { failed, .. } => failed.iter().cloned().collect(),
                WatchStatus::Connected { .. } => Vec::new(),
            };
            return Err(Error::Deadline { limit: timeout, tried });
        }
        cache.error().map_or(Ok(cache), Err)
    }

    /// Returns the entry of a path.
    pub fn get(&self, path: &str) -> Option<T> {
        self.state.borrow().entries.get(path).cloned()
    }

    /// Returns a copy of all entries, as they were at one revision.
    pub fn entries(&self) -> BTreeMap<String, T> {
        self.state.borrow().entries.clone()
    }

    /// Returns the revision that the entries reflect.
    pub fn revision(&self) -> u64 {
        self.state.borrow().revision.unwrap_or_default()
    }

    /// Whether the entries may be out of date: there is no stream, its agent is cut off, or the cache has ended.
    pub fn is_stale(&self) -> bool {
        self.state.borrow().is_stale
    }

    /// Returns the refusal that has ended the cache, such as `ACCESS_DENIED`.
    pub fn error(&self) -> Option<Error> {
        self.state.borrow().error.clone()
    }

    /// Waits until the entries or [`is_stale`](Self::is_stale) have changed since the last call on this clone. Returns false
    /// when the cache has ended.
    pub async fn changed(&mut self) -> bool {
        let has_ended = self.state.borrow().has_ended;
        !has_ended && self.state.changed().await.is_ok() && !self.state.borrow().has_ended
    }

    /// Ends the updates, for all clones. The entries stay readable, and are stale.
    pub fn close(&self) {
        self.feed.stop();
    }
}
