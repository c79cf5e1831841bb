//! Fans out changes of values to watch streams. One task follows the changes for all streams that have caught up, and
//! wakes only the affected streams.
//!
//! The task runs while there is such a stream. A stream that is behind reads the changes itself.

use std::{
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use quorate_core::values::{Changed, Since};
use tokio::time::timeout;

use super::{context::Context, error::ApiError, watch::QUIET};
use crate::{
    audience::{Audience, Interest, Item, Reader, Topic},
    lock,
};

/// Batches by which a stream may lag before it reads the changes itself. A batch may have megabytes.
const BATCHES: usize = 16;

/// The subscribers of the task, while it runs.
#[derive(Debug, Default)]
pub struct Relay(Mutex<Weak<Audience<Batch>>>);

/// The changes up to a revision, or the error from reading them.
#[derive(Clone, Debug)]
struct Batch(u64, Result<Vec<Arc<Changed>>, ApiError>);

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
pub struct Changes {
    interest: Interest,
    reader: Option<Reader<Batch>>,
}

impl Changes {
    /// Creates a reader for the changes of the paths that begin with `prefix`.
    #[must_use]
    pub fn under(prefix: &str) -> Self {
        Self { interest: Interest::paths(prefix), reader: None }
    }

    /// Resets the reader when the stream starts over, possibly at an earlier revision.
    pub fn reset(&mut self) {
        self.reader = None;
    }

    /// Returns the changes after `at`, waiting about `quiet` for them. Changes of other paths may be left out; `at`
    /// then moves past them.
    ///
    /// # Errors
    /// Those of [`Context::values_after`].
    pub async fn after(&mut self, context: &Arc<Context>, at: &mut u64, quiet: Duration) -> Result<Since, ApiError> {
        if let Some(reader) = &mut self.reader {
            let next = timeout(quiet, reader.next()).await;
            if let Ok(Ok(batch)) = next {
                let changes = batch.1.as_ref().map_err(Clone::clone)?;
                return Ok(Since::Changes(changes.iter().filter(|one| one.revision > *at).cloned().collect()));
            }
            *at = reader.passed().max(*at);
            if next.is_err() {
                return Ok(Since::Changes(Vec::new()));
            }
            self.reader = None;
        }
        let since = Box::pin(context.values_after(*at, quiet)).await?;
        if let Since::Changes(changes) = &since {
            let reached = changes.last().map_or(*at, |last| last.revision);
            self.reader = join(context, self.interest.clone(), reached);
        }
        Ok(since)
    }
}

/// Subscribes to all changes after a revision; none if the task has passed that revision.
fn join(context: &Arc<Context>, interest: Interest, revision: u64) -> Option<Reader<Batch>> {
    let mut running = lock(&context.value_relay.0);
    if let Some(audience) = running.upgrade() {
        return Some(audience.join(interest)).filter(|reader| reader.passed() <= revision);
    }
    let audience = Arc::new(Audience::new(BATCHES, revision));
    *running = Arc::downgrade(&audience);
    let reader = audience.join(interest);
    tokio::spawn(follow(Arc::clone(context), audience, revision));
    Some(reader)
}

/// Publishes changes to the subscribers. After this task ends, they read the changes themselves.
async fn follow(context: Arc<Context>, audience: Arc<Audience<Batch>>, mut at: u64) {
    while !audience.is_empty() {
        match context.values_after(at, QUIET).await {
            Ok(Since::Changes(changes)) => {
                let Some(last) = changes.last() else { continue };
                at = last.revision;
                audience.publish(&Batch(at, Ok(changes)));
            }
            Ok(Since::Forgotten | Since::BulkDeletion(_)) => return,
            Err(why) => return audience.publish(&Batch(at, Err(why))),
        }
    }
}
