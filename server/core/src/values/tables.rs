//! Storage interface of the durable values: tables of byte strings, ordered by key.

use alloc::{
    collections::BTreeMap,
    string::String,
    vec::{self, Vec},
};

pub(super) type Result<T> = core::result::Result<T, StorageError>;
/// A key and its content.
pub type Row = (Vec<u8>, Vec<u8>);

/// Maximum number of rows that a cursor reads ahead.
const READ_AHEAD: usize = 256;

/// A table, described as "key: content". Numbers in keys have 8 bytes, and are big-endian.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Table {
    /// Name: counters and the format.
    Meta,
    /// Path: the current record.
    Values,
    /// Number of a content, and one byte: a chunk of that content.
    Chunks,
    /// Id: a lease. Id and path: nothing, for each value of the lease.
    Leases,
    /// Revision and path: the record that this revision replaced, or nothing.
    Changes,
    /// Path, two zero bytes and revision: nothing. It is the index of `Changes`.
    Versions,
    /// Path: nothing, for each value that was written under a tombstone.
    Rewritten,
    /// Number: a request with its outcome.
    Requests,
    /// `Values` of a restore in progress.
    StagedValues,
    /// `Chunks` of a restore in progress.
    StagedChunks,
    /// `Leases` of a restore in progress.
    StagedLeases,
    /// Key of etcd's clients: the current record.
    Keys,
    /// `Leases` of the keys.
    KeyLeases,
    /// Revision and number of a change: its key, and the record that it replaced.
    KeyChanges,
    /// Key, revision and number: nothing. It is the index of `KeyChanges`.
    KeyVersions,
    /// `Keys` of a restore in progress.
    StagedKeys,
    /// `KeyLeases` of a restore in progress.
    StagedKeyLeases,
}

/// Failure of the storage. The state machine must be loaded again after such a failure.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StorageError {
    /// The data is not what was written.
    #[error("{0}")]
    Damaged(String),
    /// A later release wrote the data.
    #[error("it has format {0}: run a newer quorated")]
    Newer(u64),
    /// The disk is full.
    #[error("{0}")]
    Full(String),
    /// The disk failed otherwise.
    #[error("{0}")]
    Io(String),
}

pub(super) fn damaged(reason: impl Into<String>) -> StorageError {
    StorageError::Damaged(reason.into())
}

/// Read access to the tables. A table that was never written is empty.
#[allow(clippy::missing_errors_doc)]
pub trait Tables {
    /// Returns the content of a row.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// Returns the first rows from a key on: at most `limit`, and at least one if there is any.
    fn rows(&self, table: Table, from: &[u8], limit: usize) -> Result<Vec<Row>>;
}

/// Write access to the tables.
#[allow(clippy::missing_errors_doc)]
pub trait TablesMut: Tables {
    /// Sets a row.
    fn insert(&mut self, table: Table, key: &[u8], content: &[u8]) -> Result<()>;

    /// Removes a row, if it exists.
    fn remove(&mut self, table: Table, key: &[u8]) -> Result<()>;

    /// Removes all rows.
    fn clear(&mut self, table: Table) -> Result<()>;

    /// Replaces the rows of `to` by those of `from`, which becomes empty.
    fn rename(&mut self, from: Table, to: Table) -> Result<()>;
}

/// Position in a table. Rows behind it may be changed meanwhile.
#[derive(Debug)]
pub(super) struct Cursor {
    table: Table,
    from: Vec<u8>,
    buffered: vec::IntoIter<Row>,
    limit: usize,
}

impl Cursor {
    pub fn new(table: Table, from: &[u8]) -> Self {
        Self { table, from: from.to_vec(), buffered: vec::IntoIter::default(), limit: 1 }
    }

    pub fn next(&mut self, tables: &dyn Tables) -> Result<Option<Row>> {
        if self.buffered.len() == 0 {
            let rows = tables.rows(self.table, &self.from, self.limit)?;
            if let Some((last, _)) = rows.last() {
                self.from = [last.as_slice(), &[0]].concat();
            }
            (self.buffered, self.limit) = (rows.into_iter(), READ_AHEAD.min(self.limit * 4));
        }
        Ok(self.buffered.next())
    }
}

/// Tables in memory, for the simulator and tests.
#[derive(Clone, Debug, Default)]
pub struct MemoryTables(BTreeMap<Table, BTreeMap<Vec<u8>, Vec<u8>>>);

impl Tables for MemoryTables {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.0.get(&table).and_then(|rows| rows.get(key)).cloned())
    }

    fn rows(&self, table: Table, from: &[u8], limit: usize) -> Result<Vec<Row>> {
        let rows = self.0.get(&table).into_iter().flat_map(|rows| rows.range(from.to_vec()..));
        Ok(rows.take(limit).map(|(key, content)| (key.clone(), content.clone())).collect())
    }
}

impl TablesMut for MemoryTables {
    fn insert(&mut self, table: Table, key: &[u8], content: &[u8]) -> Result<()> {
        self.0.entry(table).or_default().insert(key.to_vec(), content.to_vec());
        Ok(())
    }

    fn remove(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.0.entry(table).or_default().remove(key);
        Ok(())
    }

    fn clear(&mut self, table: Table) -> Result<()> {
        self.0.remove(&table);
        Ok(())
    }

    fn rename(&mut self, from: Table, to: Table) -> Result<()> {
        let rows = self.0.remove(&from).unwrap_or_default();
        self.0.insert(to, rows);
        Ok(())
    }
}
