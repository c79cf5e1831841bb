//! Export and import of the tables in pieces: for a peer that needs a copy, and for backups.
//!
//! A *piece* is a batch of rows (a *chunk* is a part of one large value). Each row has a tag, and then the key and the
//! content, each with a length prefix. The *head*, the row of counters, is the last row of the export.

use alloc::vec::Vec;

use super::{
    INTERNAL_PREFIX, MAX_VALUE_BYTES,
    codec::{self, put_field, take_field, take_numbers},
    etcd,
    head::{HEAD_KEY, HISTORY_KEY, STAGE_KEY},
    leases::Lease,
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
    tombstones::{TOMBSTONES_KEY, Tombstones},
};

/// Size in bytes after which a piece gets no further row.
const PIECE_BYTES: usize = 256 * 1024;

pub const VALUE_TAG: u8 = b'v';
pub const LEASE_TAG: u8 = b'l';
pub const HEAD_TAG: u8 = b'h';
pub const KEY_TAG: u8 = b'k';
pub const KEY_LEASE_TAG: u8 = b't';
pub const ETCD_HEAD_TAG: u8 = b'e';
/// The tag of each table. A backup has the first four.
const TABLES: [(u8, Table); 16] = [
    (VALUE_TAG, Table::Values),
    (LEASE_TAG, Table::Leases),
    (KEY_TAG, Table::Keys),
    (KEY_LEASE_TAG, Table::KeyLeases),
    (b'r', Table::Requests),
    (b's', Table::StagedValues),
    (b'c', Table::Chunks),
    (b'u', Table::Changes),
    (b'i', Table::Versions),
    (b'C', Table::StagedChunks),
    (b'L', Table::StagedLeases),
    (b'U', Table::KeyChanges),
    (b'I', Table::KeyVersions),
    (b'K', Table::StagedKeys),
    (b'T', Table::StagedKeyLeases),
    (b'w', Table::Rewritten),
];
/// The tags of rows of `Meta` that precede the head. A backup has the first one.
const COUNTERS: [(u8, &[u8]); 4] =
    [(ETCD_HEAD_TAG, etcd::HEAD_KEY), (b'g', STAGE_KEY), (b'H', HISTORY_KEY), (b'd', TOMBSTONES_KEY)];

/// Progress of an export from tables that do not change meanwhile.
#[derive(Debug)]
pub struct Export {
    is_backup: bool,
    /// Index in `TABLES`. At the end of the selected tables the head is next, and beyond it the export is complete.
    table: usize,
    cursor: Option<Cursor>,
}

impl Export {
    /// Begins an export of everything.
    #[must_use]
    pub fn for_peer() -> Self {
        Self { is_backup: false, table: 0, cursor: None }
    }

    /// Begins an export of the users' values, keys and leases.
    #[must_use]
    pub fn for_backup() -> Self {
        Self { is_backup: true, ..Self::for_peer() }
    }

    /// Returns the next piece, which is never empty; none after the last.
    ///
    /// # Errors
    /// Storage errors of the tables.
    pub fn next_piece(&mut self, tables: &dyn Tables) -> Result<Option<Vec<u8>>> {
        let (selection, mut piece) = (if self.is_backup { &TABLES[..4] } else { &TABLES[..] }, Vec::new());
        if self.table > selection.len() {
            return Ok(None);
        }
        let tombstones = Tombstones::load(tables)?;
        while let Some(&(tag, table)) = selection.get(self.table) {
            if piece.len() >= PIECE_BYTES {
                return Ok(Some(piece));
            }
            match self.cursor.get_or_insert_with(|| Cursor::new(table, &[])).next(tables)? {
                None => (self.table, self.cursor) = (self.table + 1, None),
                Some((key, row)) if !self.is_backup => put_row(&mut piece, tag, &convert_key(table, &key), &row),
                Some((path, row))
                    if table == Table::Keys
                        || table == Table::Values && !path.starts_with(INTERNAL_PREFIX.as_bytes()) =>
                {
                    let record = Record::decode(&path, &row)?;
                    if table == Table::Values && tombstones.is_dead(&path, &record) {
                        continue;
                    }
                    let whole = Record { tail: record.content(tables)?, content_number: 0, chunk_bytes: 0, ..record };
                    put_row(&mut piece, tag, &path, &whole.encode(&path));
                }
                Some((id, row)) if matches!(table, Table::Leases | Table::KeyLeases) && !row.is_empty() => {
                    put_row(&mut piece, tag, &id, &row)
                }
                Some(_) => {}
            }
        }
        for (tag, key) in COUNTERS.into_iter().filter(|(tag, _)| !self.is_backup || *tag == ETCD_HEAD_TAG) {
            tables.get(Table::Meta, key)?.iter().for_each(|row| put_row(&mut piece, tag, &[], row));
        }
        put_row(&mut piece, HEAD_TAG, &[], tables.get(Table::Meta, HEAD_KEY)?.as_deref().unwrap_or(&[0; 32]));
        self.table += 1;
        Ok(Some(piece))
    }
}

/// Converts a key between a table and a piece, where the numbers of requests are little-endian.
fn convert_key(table: Table, key: &[u8]) -> Vec<u8> {
    if table == Table::Requests { key.iter().rev().copied().collect() } else { key.to_vec() }
}

fn put_row(piece: &mut Vec<u8>, tag: u8, key: &[u8], content: &[u8]) {
    piece.push(tag);
    put_field(piece, key);
    put_field(piece, content);
}

/// Returns the tag, the key and the content of each row of a piece.
pub fn rows(mut piece: &[u8]) -> impl Iterator<Item = Result<(u8, &[u8], &[u8])>> {
    core::iter::from_fn(move || {
        let tag = *piece.split_off_first()?;
        Some(take_field(&mut piece).and_then(|key| Ok((tag, key, take_field(&mut piece)?))))
    })
}

/// Writes a piece from a peer. Returns whether it was the last one.
///
/// # Errors
/// Storage errors of the tables, and [`StorageError::Damaged`](super::StorageError::Damaged) for an invalid piece.
pub fn import(tables: &mut dyn TablesMut, piece: &[u8]) -> Result<bool> {
    let mut is_last = false;
    for row in rows(piece) {
        let (tag, key, content) = row?;
        if tag == VALUE_TAG || tag == KEY_TAG {
            Record::decode(key, content)?;
        }
        if let Some((_, table)) = TABLES.into_iter().find(|(known, _)| *known == tag) {
            tables.insert(table, &convert_key(table, key), content)?;
        } else {
            let counter = COUNTERS.into_iter().chain([(HEAD_TAG, HEAD_KEY)]).find(|(known, _)| *known == tag);
            tables.insert(Table::Meta, counter.ok_or_else(|| damaged("a piece has an unknown table"))?.1, content)?;
        }
        is_last = tag == HEAD_TAG;
    }
    Ok(is_last)
}

/// Checks a piece of a backup. Only a valid piece may enter the log, since every voter must be able to apply it.
///
/// # Errors
/// [`StorageError::Damaged`](super::StorageError::Damaged).
pub fn check_piece(piece: &[u8]) -> Result<()> {
    for row in rows(piece) {
        let is_valid = match row? {
            (VALUE_TAG, path, row) => {
                let record = Record::decode(path, row)?;
                !codec::decode_path(path)?.as_str().starts_with(INTERNAL_PREFIX)
                    && record.chunk_bytes == 0
                    && record.tail.len() <= MAX_VALUE_BYTES
            }
            (LEASE_TAG, id, row) => id.len() == 8 && Lease::decode(row).is_ok(),
            (KEY_TAG, key, row) => etcd::is_valid_key(key, row)?,
            (KEY_LEASE_TAG, id, row) => etcd::is_valid_lease(id, row),
            (ETCD_HEAD_TAG, _, mut row) => take_numbers(&mut row).map(etcd::Head::from).is_ok(),
            (HEAD_TAG, _, mut row) => take_numbers::<4>(&mut row).is_ok(),
            _ => false,
        };
        if !is_valid {
            return Err(damaged("a row of the values is invalid"));
        }
    }
    Ok(())
}
