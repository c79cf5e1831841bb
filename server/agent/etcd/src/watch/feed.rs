//! Follows the events of all keys while any stream needs them. Streams that have caught up share its batches, and the others read
//! the history themselves.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_api::{Caller, Context};
use quorate_core::values::etcd::{EventQuery, KeyRange};
use quorate_proto::{
    etcd::{
        etcdserverpb::WatchResponse,
        mvccpb::{Event, KeyValue},
    },
    store::v1::{EtcdEventQuery, etcd_request::Kind},
};
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};
use tonic::Status;

use crate::error::status;

/// Bytes of batches that are kept for streams that follow closely.
const CACHE_BYTES: usize = 4 * 1024 * 1024;
/// Bytes that an event or a batch takes beside its encoded size.
const OVERHEAD_BYTES: usize = 256;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Events in whole revisions.
#[derive(Debug)]
pub struct Batch {
    /// The first revision that the batch covers, and the first one after it.
    from: u64,
    pub next: u64,
    pub events: Vec<Event>,
    /// The memory that it takes.
    pub bytes: usize,
}

/// The result of a read.
pub enum Found {
    Batch(Arc<Batch>),
    /// Events are available only from this revision on.
    Unavailable(u64),
}

impl Found {
    pub fn bytes(&self) -> usize {
        if let Self::Batch(batch) = self { batch.bytes } else { 0 }
    }
}

#[derive(Debug, Default)]
struct Recent {
    /// All revisions before this one exist.
    next: u64,
    /// The batches up to `next`, without a gap.
    batches: VecDeque<Arc<Batch>>,
    bytes: usize,
}

#[derive(Debug, Default)]
pub struct Feed {
    recent: watch::Sender<Recent>,
    has_reader: Notify,
}

/// A stream's access to events, which no access rule has filtered.
pub struct FeedReader {
    recent: watch::Receiver<Recent>,
    system: Caller,
}

impl Feed {
    pub fn reader(&self, context: &Arc<Context>) -> FeedReader {
        let recent = self.recent.subscribe();
        self.has_reader.notify_one();
        FeedReader { recent, system: Caller::system(context) }
    }

    /// Runs until it is aborted.
    pub async fn run(self: Arc<Self>, context: Arc<Context>) {
        let system = Caller::system(&context);
        loop {
            self.recent.send_replace(Recent::default());
            while self.recent.receiver_count() == 0 {
                self.has_reader.notified().await;
            }
            if self.follow(&system).await.is_err() {
                sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// Follows from the current revision on, until nobody reads or the events have a gap.
    async fn follow(&self, system: &Caller) -> Result<(), Status> {
        let cluster = system.handle.cluster();
        let (revision, ()) = system.read_keys_locally(Kind::Status(true)).await.map_err(status)?;
        let mut from = revision + 1;
        self.recent.send_modify(|recent| recent.next = from);
        while self.recent.receiver_count() > 0
            && let Found::Batch(batch) =
                fetch(system, EventQuery { from, range: KeyRange::default(), with_previous: true }).await?
            && system.handle.cluster() == cluster
        {
            if std::mem::replace(&mut from, batch.next) < batch.next {
                self.recent.send_modify(|recent| recent.push(batch));
            }
        }
        Ok(())
    }
}

impl Recent {
    fn push(&mut self, batch: Arc<Batch>) {
        (self.next, self.bytes) = (batch.next, self.bytes + batch.bytes);
        self.batches.push_back(batch);
        while self.bytes > CACHE_BYTES
            && self.batches.len() > 1
            && let Some(oldest) = self.batches.pop_front()
        {
            self.bytes -= oldest.bytes;
        }
    }

    fn find(&self, revision: u64) -> Option<Arc<Batch>> {
        let batch = self.batches.get(self.batches.partition_point(|batch| batch.next <= revision))?;
        (batch.from <= revision).then(|| Arc::clone(batch))
    }
}

impl FeedReader {
    /// Waits until a revision exists, and returns the newest one. The wait may be cancelled.
    pub async fn wait(&mut self, revision: u64) -> u64 {
        let newest = self.recent.wait_for(|recent| recent.next > revision).await.map(|recent| recent.next - 1).ok();
        match newest {
            Some(newest) => newest,
            None => std::future::pending().await,
        }
    }

    /// Returns whether [`Self::read`] finds a revision in memory.
    pub fn has_cached(&self, revision: u64) -> bool {
        self.recent.borrow().find(revision).is_some()
    }

    /// Returns events from a revision on. They may begin earlier, and include other keys than those of `query`.
    pub async fn read(&self, from: u64, query: impl FnOnce() -> EventQuery) -> Result<Found, Status> {
        let cached = self.recent.borrow().find(from);
        match cached {
            Some(batch) => Ok(Found::Batch(batch)),
            None => fetch(&self.system, query()).await,
        }
    }

    /// Waits for the first event in a range, from a revision on, that passes a test. Returns none if events are no longer available.
    pub async fn next_event(
        &mut self,
        range: KeyRange,
        mut from: u64,
        test: fn(&Event) -> bool,
    ) -> Result<Option<Event>, Status> {
        loop {
            self.wait(from).await;
            let query = || EventQuery { from, range: range.clone(), with_previous: false };
            let Found::Batch(batch) = self.read(from, query).await? else { return Ok(None) };
            let is_selected = |key: &KeyValue| key.mod_revision.unsigned_abs() >= from && range.contains(&key.key);
            if let Some(event) =
                batch.events.iter().find(|event| event.kv.as_ref().is_some_and(is_selected) && test(event))
            {
                return Ok(Some(event.clone()));
            }
            from = batch.next;
        }
    }
}

async fn fetch(system: &Caller, EventQuery { from, range, with_previous }: EventQuery) -> Result<Found, Status> {
    let (key, range_end) = range.into_bounds();
    let found = system.read_keys_locally(Kind::Events(EtcdEventQuery { from, key, range_end, with_previous })).await;
    Ok(match found.map_err(status)? {
        (last, WatchResponse { compact_revision: 0, events, .. }) => {
            let bytes = events.iter().fold(OVERHEAD_BYTES, |bytes, event| bytes + event.encoded_len() + OVERHEAD_BYTES);
            Found::Batch(Arc::new(Batch { from, next: last + 1, events, bytes }))
        }
        (_, response) => Found::Unavailable(response.compact_revision.unsigned_abs()),
    })
}
