//! An in-memory buffer of the entries that are in the journal and not in the database yet.
//!
//! A write to the database takes more processor time than one to the journal, and many entries take little more than
//! one. So entries are buffered here, and go to the database together: with the next write to it, or when there are
//! many. Until then they are read from here.

use std::{ops::RangeBounds, sync::Mutex};

use super::{
    fault::Fault,
    journal::{self, COMMITTED},
    table,
};
use crate::{
    lock::lock,
    raft::{Entry, LogId},
};

/// Number of entries, or of bytes, at which the buffer goes to the database.
const MANY: usize = 1024;
const LARGE: usize = 1 << 20;

/// Entries that are in the journal and not in the database yet, the oldest first.
#[derive(Default)]
pub(super) struct Ahead(Mutex<Gathered>);

#[derive(Default)]
struct Gathered {
    entries: Vec<journal::Entry>,
    bytes: usize,
}

impl Ahead {
    /// Adds entries. Returns whether it is time to write them to the database.
    pub(super) fn take(&self, entries: Vec<journal::Entry>) -> bool {
        let mut gathered = lock(&self.0);
        gathered.bytes += entries.iter().map(|(_, bytes)| bytes.len()).sum::<usize>();
        gathered.entries.extend(entries);
        gathered.entries.len() >= MANY || gathered.bytes >= LARGE
    }

    /// Returns all buffered entries.
    pub(super) fn all(&self) -> Vec<journal::Entry> {
        lock(&self.0).entries.clone()
    }

    /// Empties the buffer, once the database has all its entries.
    pub(super) fn clear(&self) {
        *lock(&self.0) = Gathered::default();
    }

    /// The entries of a range, each with its size.
    pub(super) fn entries(&self, range: impl RangeBounds<u64>) -> Result<Vec<(Entry, usize)>, Fault> {
        let found = |(index, _): &&journal::Entry| *index != COMMITTED && range.contains(index);
        let these: Vec<_> = lock(&self.0).entries.iter().filter(found).cloned().collect();
        these.iter().map(|(index, bytes)| Ok((table::entry_of(*index, bytes)?, bytes.len()))).collect()
    }

    /// The last entry.
    pub(super) fn last(&self) -> Result<Option<LogId>, Fault> {
        let last = lock(&self.0).entries.iter().rfind(|(index, _)| *index != COMMITTED).cloned();
        last.map(|(index, bytes)| Ok(table::entry_of::<Entry>(index, &bytes)?.log_id)).transpose()
    }

    /// Returns the committed position of the log, if the buffer has a record of it.
    pub(super) fn committed(&self) -> Result<Option<LogId>, Fault> {
        let noted = lock(&self.0).entries.iter().rfind(|(index, _)| *index == COMMITTED).cloned();
        noted.map(|(_, bytes)| table::meta_of(table::COMMITTED, &bytes)).transpose()
    }
}
