//! An in-memory buffer of the entries that are in the journal and not in the database yet.
//!
//! A write to the database takes more processor time than one to the journal, and many entries take little more than
//! one. So entries are buffered here, and go to the database together: with the next write to it, or when there are
//! many. Until then they are read from here.

use std::{ops::RangeBounds, sync::Mutex};

use super::{
    fault::StoreError,
    journal::{self, COMMITTED_INDEX},
    table,
};
use crate::{
    lock::lock,
    raft::{Entry, LogId},
};

/// Number of entries, or of bytes, at which the buffer goes to the database.
const MAX_ENTRIES: usize = 1024;
const MAX_BYTES: usize = 1 << 20;

/// Entries that are in the journal and not in the database yet, the oldest first.
#[derive(Default)]
pub(super) struct JournalBuffer(Mutex<BufferState>);

#[derive(Default)]
struct BufferState {
    entries: Vec<journal::Entry>,
    bytes: usize,
}

impl JournalBuffer {
    /// Adds entries. Returns whether it is time to write them to the database.
    pub(super) fn append(&self, entries: Vec<journal::Entry>) -> bool {
        let mut state = lock(&self.0);
        state.bytes += entries.iter().map(|(_, bytes)| bytes.len()).sum::<usize>();
        state.entries.extend(entries);
        state.entries.len() >= MAX_ENTRIES || state.bytes >= MAX_BYTES
    }

    /// Returns all buffered entries.
    pub(super) fn all(&self) -> Vec<journal::Entry> {
        lock(&self.0).entries.clone()
    }

    /// Empties the buffer, once the database has all its entries.
    pub(super) fn clear(&self) {
        *lock(&self.0) = BufferState::default();
    }

    /// The entries of a range, each with its size.
    pub(super) fn entries(&self, range: impl RangeBounds<u64>) -> Result<Vec<(Entry, usize)>, StoreError> {
        let is_in_range = |(index, _): &&journal::Entry| *index != COMMITTED_INDEX && range.contains(index);
        let encoded: Vec<_> = lock(&self.0).entries.iter().filter(is_in_range).cloned().collect();
        encoded.iter().map(|(index, bytes)| Ok((table::decode_entry(*index, bytes)?, bytes.len()))).collect()
    }

    /// The last entry.
    pub(super) fn last(&self) -> Result<Option<LogId>, StoreError> {
        let last = lock(&self.0).entries.iter().rfind(|(index, _)| *index != COMMITTED_INDEX).cloned();
        last.map(|(index, bytes)| Ok(table::decode_entry::<Entry>(index, &bytes)?.log_id)).transpose()
    }

    /// Returns the committed position of the log, if the buffer has a record of it.
    pub(super) fn committed(&self) -> Result<Option<LogId>, StoreError> {
        let record = lock(&self.0).entries.iter().rfind(|(index, _)| *index == COMMITTED_INDEX).cloned();
        record.map(|(_, bytes)| table::decode_meta(table::COMMITTED, &bytes)).transpose()
    }
}
