//! Online compaction: copies the rows to a new file while reads and changes continue, and then copies the changed rows
//! again.

use std::{io, mem, sync::Arc};

use quorate_core::values::{StorageError, Table, Tables, TablesMut};
use redb::Database;

use super::{Store, UNSETTLED_BYTES};
use crate::{
    place::Place,
    tables::{ALL, ChangedRows, Keys, Result, Writing, error},
};

/// Rows that are read at once.
const ROWS: usize = 1024;
/// Number of rounds for changed rows before the final round, which blocks changes.
const ROUNDS: usize = 4;

/// The new file. It is removed unless it has replaced the old one.
pub struct Rebuild<'a> {
    store: &'a Store,
    place: Place,
    database: Arc<Database>,
}

impl<'a> Rebuild<'a> {
    pub fn begin(store: &'a Store) -> io::Result<Self> {
        let place = store.place().rebuild();
        let rebuild = Self { store, database: Arc::new(place.make().map_err(|why| place.named(why))?), place };
        store.with_file(|file| file.commit().map(|()| file.changed_rows = Some(rebuild.new_record())))?;
        Ok(rebuild)
    }

    fn new_record(&self) -> Keys {
        Keys::new(self.place.cache_bytes)
    }

    fn write(&self, syncs: bool, work: impl FnOnce(&mut Writing) -> Result<()>) -> io::Result<()> {
        let written = Writing::begin(&self.database).and_then(|mut tables| {
            if self.place.spare_bytes() == 0 {
                return Err(StorageError::Full("the disk has no room for it".into()));
            }
            work(&mut tables)?;
            if syncs { tables.sync() } else { tables.0.commit().map_err(error) }
        });
        written.map_err(|why| self.place.named(why))
    }

    /// Copies all rows. They need not come from one snapshot.
    pub fn copy_all(&self) -> io::Result<()> {
        let mut unsettled = 0;
        for table in ALL {
            let mut from = Vec::new();
            loop {
                let rows = self.store.consult(|_, tables| tables.rows(table, &from, ROWS))?;
                let Some((last, _)) = rows.last() else { break };
                from = [last.as_slice(), &[0]].concat();
                unsettled += rows.iter().map(|(key, row)| (key.len() + row.len()) as u64).sum::<u64>();
                let syncs = unsettled >= UNSETTLED_BYTES;
                self.write(syncs, |new| rows.iter().try_for_each(|(key, row)| new.insert(table, key, row)))?;
                unsettled %= UNSETTLED_BYTES;
            }
        }
        Ok(())
    }

    fn copy_changed(&self, rows: ChangedRows, old: &dyn Tables) -> io::Result<()> {
        let rows = rows.ok_or_else(|| io::Error::other("too much has changed meanwhile"))?;
        let copy = |new: &mut Writing, (table, key): &(Table, Vec<u8>)| match old.get(*table, key)? {
            Some(row) => new.insert(*table, key, &row),
            None => new.remove(*table, key),
        };
        self.write(true, |new| rows.set.iter().try_for_each(|row| copy(new, row)))
    }

    /// Catches up, and replaces the old file. Its readers keep it until they end.
    pub fn finish(self) -> io::Result<()> {
        for _ in 0..ROUNDS {
            let rows = self.store.with_file(|file| {
                file.commit().map(|()| file.changed_rows.as_mut().map(|keys| mem::replace(keys, self.new_record())))
            })?;
            self.copy_changed(rows, &self.store.view()?.tables)?;
        }
        // The old file is closed after the lock is free. A failure of the new file leaves the old one in use.
        let old = self.store.with_file(|file| {
            let tables = file.read()?;
            if let Err(why) = self.copy_changed(file.changed_rows.take(), &tables) {
                return Ok(Err(why));
            }
            self.store.place().take(&self.place)?;
            Ok(Ok(mem::replace(&mut file.database, self.database.clone())))
        });
        old?.map(drop)
    }
}

impl Drop for Rebuild<'_> {
    fn drop(&mut self) {
        // A store that has failed is reopened without this record.
        let _ = self.store.with_file(|file| file.commit().map(|()| file.changed_rows = None));
        self.place.remove();
    }
}
