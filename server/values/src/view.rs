//! Read-only snapshots of the durable values, which later changes do not affect.

use std::{fmt, io, sync::Arc};

use quorate_core::{
    types::Path,
    values::{
        ChangesSince, Export, Page, PathRange, Query, Reader, RevisionUnavailable, StorageError, Tally, Value, etcd,
    },
};
use redb::Database;

use crate::{Store, tables::ReadTables};

/// A snapshot of the values. All calls block, and fail if the disk fails or the file is damaged.
pub struct View {
    pub(crate) tables: ReadTables,
    pub(crate) revision: u64,
    pub(crate) etcd: etcd::Head,
    pub(crate) store: Store,
    /// Keeps the file open, and keeps it from being compacted.
    pub(crate) _database: Arc<Database>,
}

/// The rows of a view, in pieces.
pub type Pieces = Box<dyn Iterator<Item = io::Result<Vec<u8>>> + Send>;

#[allow(clippy::missing_errors_doc)]
impl View {
    /// Returns the revision of the last change.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the counters of the keys of etcd's clients.
    #[must_use]
    pub fn etcd(&self) -> etcd::Head {
        self.etcd
    }

    /// Reads a value.
    pub fn get(&self, path: &Path) -> io::Result<Option<Value>> {
        let page = self.page(&Query { path: Some(path.clone()), ..Query::default() })?;
        Ok(page.unwrap_or_default().values.pop().map(|(_, value)| value))
    }

    /// Reads a page.
    pub fn page(&self, query: &Query) -> io::Result<Result<Page, RevisionUnavailable>> {
        self.store.record_failure(Reader::new(&self.tables).and_then(|reader| reader.page(query)))
    }

    /// Counts a range before its deletion; none if it is small enough to be deleted at once.
    pub fn tally(&self, range: &PathRange) -> io::Result<Option<Tally>> {
        self.store.record_failure(Reader::new(&self.tables).and_then(|reader| reader.tally(range)))
    }

    pub(crate) fn since(&self, revision: u64, bytes: usize) -> io::Result<ChangesSince> {
        self.store.record_failure(Reader::new(&self.tables).and_then(|reader| reader.changes_since(revision, bytes)))
    }

    /// Reads the keys of etcd's clients. The results may take `max_bytes`.
    pub fn read_keys<T>(
        &self,
        max_bytes: u64,
        read: impl FnOnce(&mut etcd::Reader<'_>) -> Result<T, StorageError>,
    ) -> io::Result<T> {
        self.store.record_failure(etcd::Reader::new(&self.tables, max_bytes).and_then(|mut reader| read(&mut reader)))
    }

    /// Returns the pieces of an export.
    pub fn pieces(self: Arc<Self>, mut export: Export) -> Pieces {
        Box::new(std::iter::from_fn(move || self.store.record_failure(export.next_piece(&self.tables)).transpose()))
    }
}

impl fmt::Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("View").field("revision", &self.revision).finish_non_exhaustive()
    }
}
