//! History of the keys, as an undo log. Each change keeps the version that it replaced.
//!
//! ```text
//!   KeyChanges    position: key, and the replaced record or nothing
//!   KeyVersions   escaped key | 0 | 0 | position: nothing
//! ```

use alloc::vec::Vec;

use super::{Cleanup, Head};
use crate::values::{
    codec::{put_field, split_key, take_field},
    history,
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
};

/// Maximum number of changes that one log entry removes. A chunk of 32 KiB counts as one change.
const MAX_REMOVED_CHANGES: u64 = 1024;
/// Bytes after the escaped key in a row of `KeyVersions`.
const SUFFIX_BYTES: usize = 18;

/// The place of a change in the history. As a point in time, it is the moment before that change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Position {
    pub revision: u64,
    /// Number of earlier changes in the same revision.
    pub index: u64,
}

impl Position {
    /// Returns the moment at which a revision is complete.
    pub fn after(revision: u64) -> Self {
        Self { revision: revision + 1, index: 0 }
    }

    pub fn encode(self) -> Vec<u8> {
        [self.revision.to_be_bytes(), self.index.to_be_bytes()].concat()
    }

    pub fn decode(bytes: &[u8]) -> Result<Self> {
        let (revision, rest) = split_key(bytes)?;
        Ok(Self { revision, index: split_key(rest)?.0 })
    }
}

/// Escapes zero bytes, so that the versions of a key sort before all longer keys.
fn escape(key: &[u8]) -> Vec<u8> {
    key.iter().flat_map(|byte| [*byte].into_iter().chain((*byte == 0).then_some(1))).collect()
}

fn version_key(key: &[u8], position: Position) -> Vec<u8> {
    [escape(key).as_slice(), &[0, 0], &position.encode()].concat()
}

/// Returns the first row of the index that is not before this key and position.
pub fn seek(tables: &dyn Tables, key: &[u8], position: Position) -> Result<Option<(Vec<u8>, Position)>> {
    let Some((row, _)) = Cursor::new(Table::KeyVersions, &version_key(key, position)).next(tables)? else {
        return Ok(None);
    };
    let (escaped, suffix) = row.split_last_chunk::<SUFFIX_BYTES>().ok_or_else(|| damaged("a key is too short"))?;
    let mut is_escape = false;
    let key = escaped.iter().copied().filter(|byte| !core::mem::replace(&mut is_escape, *byte == 0));
    Ok(Some((key.collect(), Position::decode(&suffix[2..])?)))
}

/// Returns the key of a row of `KeyChanges`.
pub fn changed_key(mut row: &[u8]) -> Result<&[u8]> {
    take_field(&mut row)
}

/// Returns the version that a row of `KeyChanges` replaced; none if the change created the key.
pub fn replaced(mut row: &[u8]) -> Result<Option<Record>> {
    let key = take_field(&mut row)?;
    history::decode(key, row)
}

/// Returns the version that the change at this position replaced.
pub fn replaced_at(tables: &dyn Tables, position: Position) -> Result<Option<Record>> {
    let row = tables.get(Table::KeyChanges, &position.encode())?;
    replaced(&row.ok_or_else(|| damaged("a change is missing in the history"))?)
}

/// Records a change.
pub fn push(
    tables: &mut dyn TablesMut,
    head: &mut Head,
    position: Position,
    key: &[u8],
    previous: Option<&Record>,
) -> Result<()> {
    let mut row = Vec::new();
    put_field(&mut row, key);
    row.extend(previous.map(|record| record.encode(key)).unwrap_or_default());
    head.history_bytes += history::size(key, previous);
    tables.insert(Table::KeyChanges, &position.encode(), &row)?;
    tables.insert(Table::KeyVersions, &version_key(key, position), &[])
}

/// Returns whether a cleanup removes the oldest change.
pub fn is_due(tables: &dyn Tables, head: &Head, cleanup: &Cleanup) -> Result<bool> {
    let Some((position, _)) = Cursor::new(Table::KeyChanges, &[]).next(tables)? else { return Ok(false) };
    Ok(is_removable(head, cleanup, Position::decode(&position)?.revision))
}

fn is_removable(head: &Head, cleanup: &Cleanup, revision: u64) -> bool {
    let is_needless =
        revision < head.compacted.max(cleanup.expired_revision) || head.history_bytes > cleanup.history_bytes;
    revision < head.history_from || is_needless && revision <= cleanup.settled_revision
}

/// Removes the oldest changes, as far as one log entry may.
pub fn compact(tables: &mut dyn TablesMut, head: &mut Head, cleanup: &Cleanup) -> Result<()> {
    let (mut cursor, mut work) = (Cursor::new(Table::KeyChanges, &[]), 0);
    while work < MAX_REMOVED_CHANGES
        && let Some((position, row)) = cursor.next(tables)?
        && let position = Position::decode(&position)?
        && is_removable(head, cleanup, position.revision)
    {
        let (key, previous) = (changed_key(&row)?, replaced(&row)?);
        previous.iter().try_for_each(|record| record.remove_chunks(tables))?;
        tables.remove(Table::KeyChanges, &position.encode())?;
        tables.remove(Table::KeyVersions, &version_key(key, position))?;
        let size = history::size(key, previous.as_ref());
        head.history_bytes = head.history_bytes.saturating_sub(size);
        head.history_from = head.history_from.max(position.revision + 1);
        head.compacted = head.compacted.max(head.history_from.min(head.revision));
        work += 1 + (size >> 15);
    }
    Ok(())
}
