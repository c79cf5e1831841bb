//! Fans out changes of values to watch streams. One task follows the changes for all streams that have caught up, and
//! wakes only the affected streams.
//!
//! The task runs while there is such a stream. A stream that is behind reads the changes itself.

use std::{
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use quorate_agent_host::lock;
use quorate_agent_runtime::subscribers::{Interest, Item, Reader, Subscribers, Topic};
use quorate_core::values::{ChangeEvent, ChangesSince};
use tokio::time::timeout;

use super::{context::Context, error::ApiError, watch::BOOKMARK_INTERVAL};

/// Batches by which a stream may lag before it reads the changes itself. A batch may have megabytes.
const MAX_LAG_BATCHES: usize = 16;

/// The subscribers of the task, while it runs.
#[derive(Debug, Default)]
pub struct ValueRelay(Mutex<Weak<Subscribers<Batch>>>);

/// The changes up to a revision, or the error from reading them.
#[derive(Clone, Debug)]
struct Batch(u64, Result<Vec<Arc<ChangeEvent>>, ApiError>);

impl Item for Batch {
    type Head = u64;

    fn head(&self) -> u64 {
        self.0
    }

    fn topics(&self, _: u64) -> impl Iterator<Item = Topic<'_>> {
        let paths = self.1.iter().flatten().map(|changed| Topic::Path(&changed.path));
        paths.chain(self.1.is_err().then_some(Topic::All))
    }
}

/// The changes for one stream.
#[derive(Debug)]
pub struct ValueChangeReader {
    interest: Interest,
    reader: Option<Reader<Batch>>,
}

impl ValueChangeReader {
    /// Creates a reader for the changes of the paths that begin with `prefix`.
    #[must_use]
    pub fn for_prefix(prefix: &str) -> Self {
        Self { interest: Interest::paths(prefix), reader: None }
    }

    /// Resets the reader when the stream starts over, possibly at an earlier revision.
    pub fn reset(&mut self) {
        self.reader = None;
    }

    /// Returns the changes after `position`, waiting about `max_wait` for them. Changes of other paths may be left out; `position`
    /// then moves past them.
    ///
    /// # Errors
    /// Those of [`Context::values_after`].
    pub async fn after(
        &mut self,
        context: &Arc<Context>,
        position: &mut u64,
        max_wait: Duration,
    ) -> Result<ChangesSince, ApiError> {
        if let Some(reader) = &mut self.reader {
            let next = timeout(max_wait, reader.next()).await;
            if let Ok(Ok(batch)) = next {
                let changes = batch.1.as_ref().map_err(Clone::clone)?;
                return Ok(ChangesSince::Changes(
                    changes.iter().filter(|change| change.revision > *position).cloned().collect(),
                ));
            }
            *position = reader.position().max(*position);
            if next.is_err() {
                return Ok(ChangesSince::Changes(Vec::new()));
            }
            self.reader = None;
        }
        let since = Box::pin(context.values_after(*position, max_wait)).await?;
        if let ChangesSince::Changes(changes) = &since {
            let reached = changes.last().map_or(*position, |last| last.revision);
            self.reader = subscribe(context, self.interest.clone(), reached);
        }
        Ok(since)
    }
}

/// Subscribes to all changes after a revision; none if the task has passed that revision.
fn subscribe(context: &Arc<Context>, interest: Interest, revision: u64) -> Option<Reader<Batch>> {
    let mut running = lock(&context.value_relay.0);
    if let Some(subscribers) = running.upgrade() {
        return Some(subscribers.subscribe(interest)).filter(|reader| reader.position() <= revision);
    }
    let subscribers = Arc::new(Subscribers::new(MAX_LAG_BATCHES, revision));
    *running = Arc::downgrade(&subscribers);
    let reader = subscribers.subscribe(interest);
    tokio::spawn(run_relay(Arc::clone(context), subscribers, revision));
    Some(reader)
}

/// Publishes changes to the subscribers. After this task ends, they read the changes themselves.
async fn run_relay(context: Arc<Context>, subscribers: Arc<Subscribers<Batch>>, mut position: u64) {
    while !subscribers.is_empty() {
        match context.values_after(position, BOOKMARK_INTERVAL).await {
            Ok(ChangesSince::Changes(changes)) => {
                let Some(last) = changes.last() else { continue };
                position = last.revision;
                subscribers.publish(&Batch(position, Ok(changes)));
            }
            Ok(ChangesSince::Compacted | ChangesSince::BulkDeletion(_)) => return,
            Err(error) => return subscribers.publish(&Batch(position, Err(error))),
        }
    }
}
