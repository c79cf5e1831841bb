//! Implements the library's log storage interface.
//!
//! Reads run on the caller's thread, since they nearly always come from memory. Writes wait for the disk, on a separate
//! thread unless that is switched off. The library is notified only when the data is on the disk. New entries are in
//! flight for a while (`tail`). All other writes wait until those entries are on the disk.

use std::{
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
};

use openraft::{
    OptionalSend, RaftLogReader,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use redb::{ReadTransaction, ReadableTable};

use super::{
    Disk,
    fault::StoreError,
    table::{self, COMMITTED, LOG, META, PURGED, VOTE},
    tail::DiskWriter,
};
use crate::{
    ids::ClusterUid,
    limits::MAX_BATCH_BYTES,
    lock::lock,
    raft::{Entry, LogId, Types, Vote, term},
};

/// The log storage for the library.
#[derive(Clone)]
pub(crate) struct LogStore(pub DiskWriter);

impl Disk {
    /// Returns the id of the last entry, or of the last purged entry if the log is empty.
    pub(crate) fn last_log_id(&self) -> io::Result<Option<LogId>> {
        // Read `buffer` first: an entry that has left it by then is in the database.
        let buffered = self.buffer.last();
        self.read(|read| buffered?.map_or_else(|| read_last_log_id(read), |id| Ok(Some(id))))
    }

    /// Returns the last entry that can be purged so that the log keeps at least `bytes`. Returns `None` if the log is
    /// smaller.
    pub(crate) fn last_purgeable_index(&self, bytes: u64) -> io::Result<Option<u64>> {
        self.read(|read| {
            let mut size = 0;
            for item in read.open_table(LOG)?.iter()?.rev() {
                let (index, value) = item?;
                if size >= bytes {
                    return Ok(Some(index.value()));
                }
                size += value.value().len() as u64;
            }
            Ok(None)
        })
    }

    /// Returns the last known committed position of the log.
    fn committed(&self) -> io::Result<Option<LogId>> {
        let buffered = self.buffer.committed();
        self.read(|read| match buffered? {
            Some(committed) => Ok(Some(committed)),
            None => table::get_meta(&read.open_table(META)?, COMMITTED),
        })
    }

    /// Raises the committed position to what the watermark and a bulk with entries up to `applied` prove (D8).
    pub(crate) fn recall_committed(&self, cluster: ClusterUid, applied: u64) -> io::Result<()> {
        let id_at =
            |index: u64| self.entries(index..=index, 0).map(|entries| entries.first().map(|entry| entry.log_id));
        let noted = match self.watermark().and_then(|watermark| watermark.committed(cluster)) {
            Some(noted) => id_at(noted.index)?.filter(|own| *own == noted),
            None => None,
        };
        // A bulk may have come from another node, and the log may have an entry at its index that never was committed. An entry of
        // the newest leader is the committed one.
        let voted_term = self.vote()?.map(|vote| vote.leader_id.term);
        let in_bulk = id_at(applied)?.filter(|own| applied > 0 && Some(term(own)) == voted_term);
        let (proven, stored) = (noted.max(in_bulk), self.committed()?);
        let mut unsaved = lock(&self.committed);
        if proven > stored.max(*unsaved) {
            *unsaved = proven;
        }
        Ok(())
    }

    fn purged(&self) -> io::Result<Option<LogId>> {
        self.read(|read| table::get_meta(&read.open_table(META)?, PURGED))
    }

    pub(crate) fn vote(&self) -> io::Result<Option<Vote>> {
        self.read(|read| table::get_meta(&read.open_table(META)?, VOTE))
    }

    /// The entries in a range, up to `limit` bytes but at least one. A hole is an error.
    pub(crate) fn entries(&self, range: impl RangeBounds<u64>, limit: usize) -> io::Result<Vec<Entry>> {
        let mut batch = EntryBatch::new(limit);
        self.read_into(&mut batch, range)?;
        Ok(batch.entries)
    }

    fn read_into(&self, batch: &mut EntryBatch, range: impl RangeBounds<u64>) -> io::Result<()> {
        let start = range.start_bound().cloned();
        // Read `buffer` first: an entry that has left it by then is in the database.
        let buffered = self.buffer.entries((start, range.end_bound().cloned()));
        let buffered = buffered.map_err(|error| self.record_failure("read", error))?;
        let first = buffered.first().map(|(entry, _)| entry.log_id.index);
        if !first.is_some_and(|first| begins_at(start, first)) {
            let end = first.map_or(range.end_bound().cloned(), Bound::Excluded);
            self.read(|read| {
                for item in read.open_table(LOG)?.range((start, end))? {
                    let (index, value) = item?;
                    if !batch.add(table::decode_entry(index.value(), value.value())?, value.value().len())? {
                        break;
                    }
                }
                Ok(())
            })?;
        }
        let added = buffered.into_iter().try_for_each(|(entry, bytes)| batch.add(entry, bytes).map(drop));
        added.map_err(|error| self.record_failure("read", error))
    }

    fn save_vote(&self, era: u64, vote: &Vote) -> io::Result<()> {
        self.write_in_era(era, |write| table::put_meta(&mut write.open_table(META)?, VOTE, vote))
    }

    /// Removes the entries from `index` on.
    fn truncate(&self, era: u64, index: u64) -> io::Result<()> {
        self.write_in_era(era, |write| Ok(write.open_table(LOG)?.retain_in(index.., |_, _| false)?))
    }

    /// Removes the entries up to `id`, and records `id` as purged.
    fn purge(&self, era: u64, id: &LogId) -> io::Result<()> {
        self.write_in_era(era, |write| {
            table::put_meta(&mut write.open_table(META)?, PURGED, id)?;
            Ok(write.open_table(LOG)?.retain_in(..=id.index, |_, _| false)?)
        })
    }
}

fn read_last_log_id(read: &ReadTransaction) -> Result<Option<LogId>, StoreError> {
    match read.open_table(LOG)?.last()? {
        Some((index, value)) => Ok(Some(table::decode_entry::<Entry>(index.value(), value.value())?.log_id)),
        None => table::get_meta(&read.open_table(META)?, PURGED),
    }
}

/// Consecutive entries, up to a limit in bytes, but at least one.
struct EntryBatch {
    entries: Vec<Entry>,
    remaining_bytes: usize,
    is_full: bool,
}

impl EntryBatch {
    fn new(limit: usize) -> Self {
        Self { entries: Vec::new(), remaining_bytes: limit, is_full: false }
    }

    /// Adds the next entry; false when there is no room for it.
    fn add(&mut self, entry: Entry, bytes: usize) -> Result<bool, StoreError> {
        self.is_full |= bytes > self.remaining_bytes && !self.entries.is_empty();
        if self.is_full {
            return Ok(false);
        }
        let index = entry.log_id.index;
        if self.entries.last().is_some_and(|last| last.log_id.index + 1 != index) {
            return Err(StoreError::Damaged(format!("there is a hole in the log before entry {index}")));
        }
        self.remaining_bytes = self.remaining_bytes.saturating_sub(bytes);
        self.entries.push(entry);
        Ok(true)
    }
}

/// Whether a range has nothing before the entry `first`.
fn begins_at(start: Bound<u64>, first: u64) -> bool {
    matches!(start, Bound::Included(start) if start >= first)
}

impl LogStore {
    /// The index of the last entry, if it can be read.
    pub(crate) fn last_index(&self) -> Option<u64> {
        // Read the tail first: an entry that has left it by then is on the disk.
        self.0.tail.last_index().or_else(|| Some(self.0.disk.last_log_id().ok()??.index))
    }

    /// The entry at an index, if the log has it and it can be read.
    pub(crate) fn entry(&self, index: u64) -> Option<Entry> {
        self.entries(index..=index, 0).ok()?.pop()
    }

    /// The entries in a range, up to `limit` bytes but at least one.
    fn entries(&self, range: impl RangeBounds<u64>, limit: usize) -> io::Result<Vec<Entry>> {
        let (start, end) = (range.start_bound().cloned(), range.end_bound().cloned());
        // Read the tail first: an entry that has left it by then is on the disk.
        let tail = self.0.tail.entries((start, end));
        let first = tail.first().map(|(entry, _)| entry.log_id.index);
        let (disk, mut batch) = (&self.0.disk, EntryBatch::new(limit));
        if !first.is_some_and(|first| begins_at(start, first)) {
            disk.read_into(&mut batch, (start, first.map_or(end, Bound::Excluded)))?;
        }
        let added = tail.into_iter().try_for_each(|(entry, bytes)| batch.add(entry, bytes).map(drop));
        added.map_err(|error| disk.record_failure("read", error))?;
        Ok(batch.entries)
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        self.entries(range, usize::MAX)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.entries(start..end, MAX_BATCH_BYTES)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.0.disk.vote()?.inspect(|vote| self.0.record_vote(vote)))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        self.0.wait_idle().await;
        Ok(LogState { last_purged_log_id: self.0.disk.purged()?, last_log_id: self.0.disk.last_log_id()? })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.0.record_vote(vote);
        self.0.wait_idle().await;
        let vote = *vote;
        self.0.run(move |disk, era| disk.save_vote(era, &vote)).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        *lock(&self.0.disk.committed) = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        let unsaved = *lock(&self.0.disk.committed);
        let committed = match unsaved {
            Some(committed) => Some(committed),
            None => self.0.disk.committed()?,
        };
        // An entry may be committed by others before it is on this disk, and a power cut may take it from here: the leader
        // sends it again.
        Ok(committed.min(self.0.disk.last_log_id()?))
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.0.wait_for_room().await;
        self.0.append(entries.into_iter().collect(), flushed)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.0.wait_idle().await;
        let from = last.map_or(0, |id| id.index + 1);
        self.0.run(move |disk, era| disk.truncate(era, from)).await
    }

    async fn purge(&mut self, id: LogId) -> io::Result<()> {
        self.0.wait_idle().await;
        self.0.run(move |disk, era| disk.purge(era, &id)).await
    }
}
