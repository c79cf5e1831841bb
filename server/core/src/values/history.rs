//! History of durable values, as an undo log. Each change keeps the version that it replaced.

use alloc::vec::Vec;

use super::{
    Cleanup,
    codec::{key, split_key},
    head::Head,
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
    tombstones::Tombstones,
};

/// Maximum number of bytes that one revision adds to the history. A larger deletion ends the history instead, so that
/// it needs no disk space (D5).
pub const MAX_HISTORY_GROWTH: u64 = 4 * 1024 * 1024;
/// Maximum number of rows that one log entry compacts. A chunk of 32 KiB counts as one row.
const MAX_COMPACTED_ROWS: u64 = 1024;
/// Bytes that a change takes in addition to its paths and its content.
const OVERHEAD_BYTES: u64 = 96;
/// Bytes after the path in a key of `Versions`.
const KEY_SUFFIX_BYTES: usize = 10;

fn version_key(path: &[u8], revision: u64) -> Vec<u8> {
    [path, &[0, 0], &revision.to_be_bytes()].concat()
}

/// Returns the bytes that a change takes in the history.
pub fn size(path: &[u8], previous: Option<&Record>) -> u64 {
    OVERHEAD_BYTES + 2 * path.len() as u64 + previous.map_or(0, |record| record.size(&[]))
}

/// Returns the bytes that a change adds to the disk. Chunks stay where they are.
pub fn new_bytes(path: &[u8], previous: Option<&Record>) -> u64 {
    size(path, previous) - previous.map_or(0, |record| record.chunk_bytes)
}

/// Decodes a row of `Changes`: the replaced version; none if the change created the value.
pub fn decode(path: &[u8], row: &[u8]) -> Result<Option<Record>> {
    (!row.is_empty()).then(|| Record::decode(path, row)).transpose()
}

/// Records that the next revision replaces `previous`.
pub fn push(tables: &mut dyn TablesMut, head: &mut Head, path: &[u8], previous: Option<&Record>) -> Result<()> {
    let revision = head.revision + 1;
    head.history_bytes += size(path, previous);
    tables.insert(
        Table::Changes,
        &key(revision, path),
        &previous.map(|record| record.encode(path)).unwrap_or_default(),
    )?;
    tables.insert(Table::Versions, &version_key(path, revision), &[])
}

/// Returns the version that a path had at a revision of the history.
pub fn version_at(tables: &dyn Tables, tombstones: &Tombstones, path: &[u8], revision: u64) -> Result<Option<Record>> {
    let from = version_key(path, revision + 1);
    let next = Cursor::new(Table::Versions, &from).next(tables)?;
    let Some(later) = next.as_ref().and_then(|(found_key, _)| found_key.strip_prefix(&from[..from.len() - 8])) else {
        return tombstones.current(tables, path);
    };
    let row = tables.get(Table::Changes, &[later, path].concat())?;
    decode(path, &row.ok_or_else(|| damaged("a change is missing in the history"))?)
}

/// Returns the first path from `from` on that has a history.
pub fn first_path(tables: &dyn Tables, from: &[u8]) -> Result<Option<Vec<u8>>> {
    let row = Cursor::new(Table::Versions, from).next(tables)?;
    Ok(row.map(|(key, _)| key[..key.len().saturating_sub(KEY_SUFFIX_BYTES)].to_vec()))
}

/// Returns the revision of the oldest stored change.
pub fn first_revision(tables: &dyn Tables) -> Result<Option<u64>> {
    Cursor::new(Table::Changes, &[]).next(tables)?.map(|(key, _)| Ok(split_key(&key)?.0)).transpose()
}

/// Removes the oldest changes, and the remains of a revision that an earlier entry removed in part.
pub fn compact(tables: &mut dyn TablesMut, head: &mut Head, cleanup: &Cleanup) -> Result<()> {
    let (mut cursor, mut work) = (Cursor::new(Table::Changes, &[]), 0);
    while work < MAX_COMPACTED_ROWS
        && let Some((key, row)) = cursor.next(tables)?
    {
        let (revision, path) = split_key(&key)?;
        if revision > cleanup.revision.max(head.oldest) && head.history_bytes <= cleanup.history_bytes {
            break;
        }
        let previous = decode(path, &row)?;
        previous.iter().try_for_each(|record| record.remove_chunks(tables))?;
        tables.remove(Table::Changes, &key)?;
        tables.remove(Table::Versions, &version_key(path, revision))?;
        let size = size(path, previous.as_ref());
        head.history_bytes = head.history_bytes.saturating_sub(size);
        head.oldest = head.oldest.max(revision);
        work += 1 + (size >> 15);
    }
    Ok(())
}
