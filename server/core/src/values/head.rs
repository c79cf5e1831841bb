//! Counters of the value store, which are kept in the table `Meta`.

use super::{
    codec::{encode, take_numbers},
    tables::{Result, StorageError, Table, Tables, TablesMut},
    tombstones::Tombstones,
};

/// Key of the format: 1 without history, 2 with it, 3 while there are tombstones.
const FORMAT_KEY: &[u8] = b"format";
/// Key of the counters of both formats.
pub const HEAD_KEY: &[u8] = b"head";
/// Key of the further counters of format 2.
pub const HISTORY_KEY: &[u8] = b"history";
/// Key of the progress of a restore: its id, the number of the next batch of rows, and the count and bytes of values.
pub const STAGE_KEY: &[u8] = b"stage";

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Head {
    /// Index of the last log entry that was applied.
    pub applied: u64,
    pub revision: u64,
    pub count: u64,
    /// Bytes of all paths and contents.
    pub bytes: u64,
    pub has_history: bool,
    /// The oldest revision that can be read.
    pub oldest: u64,
    pub history_bytes: u64,
    /// Number of the last content that was split into chunks.
    pub last_content: u64,
    pub leases: u64,
    /// Revision of the backup that is being restored.
    pub staged_revision: u64,
    /// Number of the next request.
    pub next_request: u64,
}

impl Head {
    pub fn load(tables: &dyn Tables) -> Result<Self> {
        if let Some([format @ (4..)]) = read(tables, FORMAT_KEY)? {
            return Err(StorageError::Newer(format));
        }
        let [applied, revision, count, bytes] = read(tables, HEAD_KEY)?.unwrap_or_default();
        let head = Self { applied, revision, count, bytes, oldest: revision, ..Self::default() };
        let Some([oldest, history_bytes, last_content, leases, staged_revision, next_request]) =
            read(tables, HISTORY_KEY)?
        else {
            return Ok(head);
        };
        Ok(Self {
            has_history: true,
            oldest,
            history_bytes,
            last_content,
            leases,
            staged_revision,
            next_request,
            ..head
        })
    }

    pub fn store(&self, tables: &mut dyn TablesMut, tombstones: &Tombstones) -> Result<()> {
        let format = if tombstones.is_empty() { 1 + u64::from(self.has_history) } else { 3 };
        tables.insert(Table::Meta, FORMAT_KEY, &encode([format]))?;
        if self.has_history {
            let Self { oldest, history_bytes, last_content, leases, staged_revision, next_request, .. } = *self;
            let counters = encode([oldest, history_bytes, last_content, leases, staged_revision, next_request]);
            tables.insert(Table::Meta, HISTORY_KEY, &counters)?;
        }
        tables.insert(Table::Meta, HEAD_KEY, &encode([self.applied, self.revision, self.count, self.bytes]))
    }
}

/// Reads the numbers of a row of `Meta`.
pub fn read<const N: usize>(tables: &dyn Tables, key: &[u8]) -> Result<Option<[u64; N]>> {
    tables.get(Table::Meta, key)?.map(|row| take_numbers(&mut row.as_slice())).transpose()
}
