//! Implements the core's tables of durable values on redb.

use std::{collections::BTreeSet, io};

use quorate_core::values::{Row, StorageError, Table, Tables, TablesMut};
use redb::{
    Key, ReadTransaction, ReadableTable, ReadableTableMetadata, TableDefinition, TableError, TableHandle,
    WriteTransaction,
};

pub type Result<T> = std::result::Result<T, StorageError>;

/// Bytes after which no further row is read ahead.
const READ_AHEAD_BYTES: usize = 256 * 1024;

/// Rows of a cleared table that are removed in one step. A larger table is *discarded*: it gets another name, and is emptied later (L4).
const CLEARED_ROWS_PER_STEP: u64 = 256;
/// Prefix of the names of discarded tables, which are `PREFIX NUMBER NAME`.
const DISCARDED: &str = "discarded";

/// Bytes of memory that a recorded key takes beside its content.
const KEY_OVERHEAD_BYTES: usize = 80;
pub const ALL_TABLES: [Table; 17] = [
    Table::Meta,
    Table::Values,
    Table::Chunks,
    Table::Leases,
    Table::Changes,
    Table::Versions,
    Table::Rewritten,
    Table::Requests,
    Table::StagedValues,
    Table::StagedChunks,
    Table::StagedLeases,
    Table::Keys,
    Table::KeyLeases,
    Table::KeyChanges,
    Table::KeyVersions,
    Table::StagedKeys,
    Table::StagedKeyLeases,
];

/// The keys of all rows that were changed; none if they are not recorded, or are too many.
pub type ChangedRows = Option<BoundedKeySet>;

/// A set of keys with a limit for its memory (D5).
pub struct BoundedKeySet {
    pub set: BTreeSet<(Table, Vec<u8>)>,
    remaining_bytes: usize,
}

impl BoundedKeySet {
    pub fn new(remaining_bytes: usize) -> Self {
        Self { set: BTreeSet::new(), remaining_bytes }
    }

    /// Adds a key, and returns whether the set is within its limit.
    fn add(&mut self, table: Table, key: &[u8]) -> bool {
        if self.set.insert((table, key.to_vec())) {
            self.remaining_bytes = self.remaining_bytes.saturating_sub(KEY_OVERHEAD_BYTES + key.len());
        }
        self.remaining_bytes > 0
    }
}

/// A transaction that reads.
pub struct ReadTables(pub ReadTransaction);
/// A transaction that writes.
pub struct WriteTables(pub WriteTransaction, pub ChangedRows);

/// Converts an error of redb or of the disk.
pub fn storage_error(error: impl Into<redb::Error>) -> StorageError {
    use io::ErrorKind::{InvalidData, QuotaExceeded, StorageFull, UnexpectedEof};
    match error.into() {
        redb::Error::Io(error) if matches!(error.kind(), StorageFull | QuotaExceeded) => {
            StorageError::Full(error.to_string())
        }
        redb::Error::Io(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
            StorageError::Damaged(error.to_string())
        }
        redb::Error::Io(error) => StorageError::Io(error.to_string()),
        error @ (redb::Error::Corrupted(_) | redb::Error::UpgradeRequired(_)) => {
            StorageError::Damaged(error.to_string())
        }
        error => StorageError::Io(error.to_string()),
    }
}

/// A type of keys. The tables of format 1 have texts and numbers.
trait KeyType: Key + Sized + 'static {
    fn decode(bytes: &[u8]) -> Option<Self::SelfType<'_>>;

    fn encode(key: Self::SelfType<'_>) -> Vec<u8>;

    fn key(bytes: &[u8]) -> Result<Self::SelfType<'_>> {
        Self::decode(bytes).ok_or_else(|| StorageError::Damaged("a key is invalid".into()))
    }

    fn definition(table: Table) -> TableDefinition<'static, Self, &'static [u8]> {
        TableDefinition::new(match table {
            Table::Meta => "meta",
            Table::Values => "values",
            Table::Chunks => "chunks",
            Table::Leases => "leases",
            Table::Changes => "changes",
            Table::Versions => "versions",
            Table::Rewritten => "rewritten",
            Table::Requests => "requests",
            Table::StagedValues => "staged",
            Table::StagedChunks => "staged-chunks",
            Table::StagedLeases => "staged-leases",
            Table::Keys => "keys",
            Table::KeyLeases => "key-leases",
            Table::KeyChanges => "key-changes",
            Table::KeyVersions => "key-versions",
            Table::StagedKeys => "staged-keys",
            Table::StagedKeyLeases => "staged-key-leases",
        })
    }
}

impl KeyType for &'static str {
    fn decode(bytes: &[u8]) -> Option<&str> {
        str::from_utf8(bytes).ok()
    }

    fn encode(key: &str) -> Vec<u8> {
        key.into()
    }
}

impl KeyType for &'static [u8] {
    fn decode(bytes: &[u8]) -> Option<&[u8]> {
        Some(bytes)
    }

    fn encode(key: &[u8]) -> Vec<u8> {
        key.into()
    }
}

impl KeyType for u64 {
    /// Returns the first number that does not sort before these bytes.
    fn decode(bytes: &[u8]) -> Option<Self> {
        let Some((number, rest)) = bytes.split_first_chunk() else { return bytes.is_empty().then_some(0) };
        Self::from_be_bytes(*number).checked_add((!rest.is_empty()).into())
    }

    fn encode(key: Self) -> Vec<u8> {
        key.to_be_bytes().into()
    }
}

/// Evaluates an expression with `K` as the type of the keys of a table.
macro_rules! typed {
    ($table:expr, $body:expr) => {
        match $table {
            Table::Meta | Table::Values | Table::StagedValues => {
                type K = &'static str;
                $body
            }
            Table::Requests => {
                type K = u64;
                $body
            }
            _ => {
                type K = &'static [u8];
                $body
            }
        }
    };
}

type TableResult<T> = std::result::Result<T, TableError>;

fn existing<T>(table: TableResult<T>) -> Result<Option<T>> {
    match table {
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        table => table.map(Some).map_err(storage_error),
    }
}

fn get<K: KeyType>(table: TableResult<impl ReadableTable<K, &'static [u8]>>, key: &[u8]) -> Result<Option<Vec<u8>>> {
    let Some(table) = existing(table)? else { return Ok(None) };
    Ok(table.get(K::key(key)?).map_err(storage_error)?.map(|row| row.value().to_vec()))
}

fn rows<K: KeyType>(
    table: TableResult<impl ReadableTable<K, &'static [u8]>>,
    from: &[u8],
    limit: usize,
) -> Result<Vec<Row>> {
    let Some(table) = existing(table)? else { return Ok(Vec::new()) };
    let (mut rows, mut bytes) = (Vec::new(), 0);
    for row in table.range(K::key(from)?..).map_err(storage_error)?.take(limit) {
        let (key, content) = row.map_err(storage_error)?;
        bytes += content.value().len();
        rows.push((K::encode(key.value()), content.value().to_vec()));
        if bytes > READ_AHEAD_BYTES {
            break;
        }
    }
    Ok(rows)
}

macro_rules! readable {
    ($($transaction:ty),*) => { $(
        impl Tables for $transaction {
            fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>> {
                typed!(table, get(self.0.open_table(K::definition(table)), key))
            }

            fn rows(&self, table: Table, from: &[u8], limit: usize) -> Result<Vec<Row>> {
                typed!(table, rows(self.0.open_table(K::definition(table)), from, limit))
            }
        }
    )* };
}

readable!(ReadTables, WriteTables);

impl ReadTables {
    /// Returns the name of a discarded table, and the table that it was.
    pub fn first_discarded(&self) -> Result<Option<(String, Table)>> {
        let mut handles = self.0.list_tables().map_err(storage_error)?;
        let Some(handle) = handles.find(|handle| handle.name().starts_with(DISCARDED)) else { return Ok(None) };
        let was = |table: &Table| handle.name().split(' ').nth(2) == Some(<&[u8]>::definition(*table).name());
        Ok(ALL_TABLES.into_iter().find(was).map(|table| (handle.name().to_owned(), table)))
    }
}

impl WriteTables {
    /// Begins a transaction that does not wait for the disk.
    pub fn begin(database: &redb::Database) -> Result<Self> {
        let mut write = database.begin_write().map_err(storage_error)?;
        write.set_durability(redb::Durability::None).map_err(storage_error)?;
        Ok(Self(write, None))
    }

    /// Commits, and waits until this transaction and all before it are on the disk.
    pub fn sync(mut self) -> Result<()> {
        self.0.set_durability(redb::Durability::Immediate).map_err(storage_error)?;
        // This commits in two phases, so a damaged page cannot pass for a torn write.
        self.0.set_quick_repair(true);
        self.0.commit().map_err(storage_error)
    }

    /// Removes some rows of a discarded table, and at last the table itself.
    pub fn shrink_discarded(&self, name: &str, was: Table) -> Result<()> {
        typed!(was, {
            let mut table = self.0.open_table(TableDefinition::<K, &[u8]>::new(name)).map_err(storage_error)?;
            if table.len().map_err(storage_error)? <= CLEARED_ROWS_PER_STEP {
                return self.0.delete_table(table).map(drop).map_err(storage_error);
            }
            (0..CLEARED_ROWS_PER_STEP).try_for_each(|_| table.pop_first().map(drop).map_err(storage_error))
        })
    }

    fn discard<K: KeyType>(&self, table: Table) -> Result<()> {
        let definition = K::definition(table);
        if self.open::<K>(table)?.len().map_err(storage_error)? <= CLEARED_ROWS_PER_STEP {
            return self.0.delete_table(definition).map(drop).map_err(storage_error);
        }
        let handles = self.0.list_tables().map_err(storage_error)?;
        let last = handles.filter_map(|handle| handle.name().split(' ').nth(1)?.parse::<u64>().ok()).max();
        let name = format!("{DISCARDED} {} {}", last.unwrap_or(0) + 1, definition.name());
        self.0.rename_table(definition, TableDefinition::<K, &[u8]>::new(&name)).map_err(storage_error)
    }

    /// Makes a table, unless it exists.
    fn create(&self, table: Table) -> Result<()> {
        typed!(table, self.open::<K>(table).map(drop))
    }

    fn record(&mut self, table: Table, key: &[u8]) {
        self.1.take_if(|keys| !keys.add(table, key));
    }

    fn open<K: KeyType>(&self, table: Table) -> Result<redb::Table<'_, K, &'static [u8]>> {
        self.0.open_table(K::definition(table)).map_err(storage_error)
    }
}

impl TablesMut for WriteTables {
    fn insert(&mut self, table: Table, key: &[u8], content: &[u8]) -> Result<()> {
        self.record(table, key);
        typed!(table, self.open::<K>(table)?.insert(K::key(key)?, content).map(drop).map_err(storage_error))
    }

    fn remove(&mut self, table: Table, key: &[u8]) -> Result<()> {
        self.record(table, key);
        typed!(table, self.open::<K>(table)?.remove(K::key(key)?).map(drop).map_err(storage_error))
    }

    fn clear(&mut self, table: Table) -> Result<()> {
        self.1 = None;
        typed!(table, self.discard::<K>(table))
    }

    fn rename(&mut self, from: Table, to: Table) -> Result<()> {
        self.create(from)?;
        self.clear(to)?;
        typed!(from, self.0.rename_table(K::definition(from), K::definition(to)).map_err(storage_error))
    }
}
