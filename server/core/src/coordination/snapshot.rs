//! Sends a whole replica to another member, and receives one. Both go chunk by chunk, so that no step takes long (L2).

use alloc::{sync::Arc, vec::Vec};

use super::{
    replica::Replica,
    request_ids::RequestIds,
    state::{Record, Records, State},
    timers::{RemainingTimes, Timers},
};
use crate::{
    types::{Epoch, Instant, Revision},
    wire::SnapshotChunk,
};

/// Approximate maximum size of a chunk, in bytes.
pub const MAX_CHUNK_BYTES: usize = 128 * 1024;

/// The rest of a snapshot that is being sent.
#[derive(Clone, Hash, Debug)]
pub struct OutgoingSnapshot {
    epoch: Epoch,
    committed: Revision,
    next_chunk: u32,
    records: Records,
    clocks: RemainingTimes,
    /// The lowest id of a request that is still to be sent.
    next_request_id: u64,
}

impl OutgoingSnapshot {
    /// Begins a snapshot of a replica as it is now.
    pub fn new(now: Instant, epoch: Epoch, replica: &Replica) -> Self {
        let (records, clocks) = (replica.state.records(), replica.timers.remaining_times(now));
        Self { epoch, committed: replica.committed, next_chunk: 0, records, clocks, next_request_id: 0 }
    }

    /// Returns the next chunk, and its size. The ids of requests follow the records. They may be later ones, which the receiver
    /// would get with the log anyway.
    pub fn next_chunk(&mut self, ids: &RequestIds) -> (SnapshotChunk, usize) {
        let (mut bytes, mut records) = (0, Vec::new());
        while bytes < MAX_CHUNK_BYTES
            && let Some(record) = self.records.next().or_else(|| self.clocks.next().map(Record::Clock))
        {
            bytes += record.bytes();
            records.push(record);
        }
        let mut ids = ids.iter_from(self.next_request_id);
        let request_ids = ids.by_ref().take(MAX_CHUNK_BYTES.saturating_sub(bytes) / size_of::<u64>());
        let (request_ids, next_id): (Arc<[u64]>, _) = (request_ids.collect(), ids.next());
        let (number, last) = (self.next_chunk, bytes < MAX_CHUNK_BYTES && next_id.is_none());
        (self.next_chunk, self.next_request_id) = (number + 1, next_id.unwrap_or_default());
        bytes += size_of_val(&*request_ids);
        let (epoch, committed) = (self.epoch, self.committed);
        (SnapshotChunk { epoch, number, last, records: records.into(), request_ids, committed }, bytes)
    }
}

/// A snapshot that is being received.
#[derive(Clone, Hash, Debug, Default)]
pub struct IncomingSnapshot {
    pub next_chunk: u32,
    state: State,
    timers: Timers,
    request_ids: RequestIds,
}

impl IncomingSnapshot {
    /// Adds the next chunk.
    pub fn add_chunk(&mut self, now: Instant, chunk: &SnapshotChunk) {
        self.next_chunk += 1;
        self.add_records(now, chunk.records.iter().cloned());
        chunk.request_ids.iter().for_each(|digest| self.request_ids.insert(now, *digest));
    }

    /// Adds records. Their timers start now.
    pub fn add_records(&mut self, now: Instant, records: impl IntoIterator<Item = Record>) {
        for record in records {
            match record {
                Record::Clock(clock) => self.timers.start(now, clock),
                record => self.state.restore(record),
            }
        }
    }

    /// Returns the replica.
    pub fn finish(self, committed: Revision) -> Replica {
        Replica { timers: self.timers, request_ids: self.request_ids, ..Replica::new(self.state, committed) }
    }
}
