//! Large deletions: a *tombstone* hides a range at once, and later entries of the log purge its rows in small steps (L4).
//!
//! A row is *dead* if a tombstone covers its path, and it was written before that tombstone. No read shows it, and no counter has it.

use alloc::{format, string::String, vec::Vec};

use super::{
    INTERNAL_PREFIX, PathRange,
    codec::{decode_path, encode, put_field, take_field, take_numbers},
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
};

/// Key of the tombstones in `Meta`. The row exists only while there are any.
pub const TOMBSTONES_KEY: &[u8] = b"tombstones";
/// Maximum number of rows that one log entry purges. A chunk of 32 KiB counts as one row.
const MAX_PURGED_ROWS: u64 = 256;

#[derive(Clone, Debug)]
struct Tombstone {
    revision: u64,
    /// The part of the deleted range that is not yet purged.
    range: PathRange,
}

impl Tombstone {
    fn covers(&self, path: &[u8]) -> bool {
        self.range.contains(path) && !path.starts_with(INTERNAL_PREFIX.as_bytes())
    }

    /// Returns a key up to which all rows after the dead row at `path` are dead too.
    fn end_of_gap(&self, tables: &dyn Tables, path: &[u8]) -> Result<Vec<u8>> {
        let rewritten = Cursor::new(Table::Rewritten, &[path, &[0]].concat()).next(tables)?.map(|(path, _)| path);
        let bounds = [self.range.end.as_bytes(), INTERNAL_PREFIX.as_bytes(), rewritten.as_deref().unwrap_or_default()];
        let end_of_prefix = format!("{}{}", self.range.prefix, char::MAX);
        Ok(bounds.into_iter().filter(|bound| *bound > path).fold(end_of_prefix.as_bytes(), Ord::min).to_vec())
    }
}

/// The tombstones whose rows are not yet purged, the oldest first.
#[derive(Clone, Debug, Default)]
pub struct Tombstones(Vec<Tombstone>);

impl Tombstones {
    pub fn load(tables: &dyn Tables) -> Result<Self> {
        let row = tables.get(Table::Meta, TOMBSTONES_KEY)?.unwrap_or_default();
        let (mut all, mut rest) = (Vec::new(), row.as_slice());
        while !rest.is_empty() {
            let [revision] = take_numbers(&mut rest)?;
            let mut text =
                || String::from_utf8(take_field(&mut rest)?.to_vec()).map_err(|_| damaged("a tombstone is invalid"));
            all.push(Tombstone { revision, range: PathRange { prefix: text()?, start: text()?, end: text()? } });
        }
        Ok(Self(all))
    }

    fn store(&self, tables: &mut dyn TablesMut) -> Result<()> {
        if self.is_empty() {
            tables.clear(Table::Rewritten)?;
            return tables.remove(Table::Meta, TOMBSTONES_KEY);
        }
        let mut row = Vec::new();
        for Tombstone { revision, range: PathRange { prefix, start, end } } in &self.0 {
            row.extend(encode([*revision]));
            [prefix, start, end].into_iter().for_each(|text| put_field(&mut row, text.as_bytes()));
        }
        tables.insert(Table::Meta, TOMBSTONES_KEY, &row)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, tables: &mut dyn TablesMut, revision: u64, range: PathRange) -> Result<()> {
        self.0.push(Tombstone { revision, range });
        self.store(tables)
    }

    /// Removes all tombstones, since their rows were replaced.
    pub fn clear(&mut self, tables: &mut dyn TablesMut) -> Result<()> {
        self.0.clear();
        self.store(tables)
    }

    /// Records that a path is written, so that a cursor finds it among dead rows.
    pub fn record_write(&self, tables: &mut dyn TablesMut, path: &[u8]) -> Result<()> {
        let is_covered = self.0.iter().any(|tombstone| tombstone.covers(path));
        if is_covered { tables.insert(Table::Rewritten, path, &[]) } else { Ok(()) }
    }

    fn hiding(&self, path: &[u8], record: &Record) -> Option<&Tombstone> {
        self.0.iter().find(|tombstone| record.meta.modified < tombstone.revision && tombstone.covers(path))
    }

    pub fn is_dead(&self, path: &[u8], record: &Record) -> bool {
        self.hiding(path, record).is_some()
    }

    /// Returns the current version of a path.
    pub fn current(&self, tables: &dyn Tables, path: &[u8]) -> Result<Option<Record>> {
        Ok(Record::get(tables, Table::Values, path)?.filter(|record| !self.is_dead(path, record)))
    }

    /// Returns the next value at a cursor of `Values`. It jumps over dead rows.
    pub fn next_value(&self, tables: &dyn Tables, cursor: &mut Cursor) -> Result<Option<(Vec<u8>, Record)>> {
        while let Some((path, row)) = cursor.next(tables)? {
            let record = Record::decode(&path, &row)?;
            let Some(tombstone) = self.hiding(&path, &record) else { return Ok(Some((path, record))) };
            let end = tombstone.end_of_gap(tables, &path)?;
            if end > path {
                *cursor = Cursor::new(Table::Values, &end);
            }
        }
        Ok(None)
    }

    /// Returns the next dead rows, which the caller must remove, and shrinks the oldest tombstone by them.
    pub fn take_dead_rows(&mut self, tables: &mut dyn TablesMut) -> Result<Vec<(Vec<u8>, Record)>> {
        let Some(Tombstone { range, .. }) = self.0.first().cloned() else { return Ok(Vec::new()) };
        let (mut cursor, mut dead, mut work) = (Cursor::new(Table::Values, range.first()), Vec::new(), 0);
        loop {
            match cursor.next(tables)?.filter(|(path, _)| range.contains(path)) {
                Some((path, row)) if work < MAX_PURGED_ROWS => {
                    let record = Record::decode(&path, &row)?;
                    work += 1 + (record.chunk_bytes >> 15);
                    if self.is_dead(&path, &record) {
                        dead.push((path, record));
                    }
                }
                Some((path, _)) => break self.0[0].range.start = decode_path(&path)?.as_str().into(),
                None => break drop(self.0.remove(0)),
            }
        }
        self.store(tables).map(|()| dead)
    }
}
