//! Online compaction: copies the rows to a new file while reads and changes continue, and then copies the changed rows
//! again.

use std::{io, mem, sync::Arc};

use quorate_core::values::{StorageError, Table, Tables, TablesMut};
use redb::Database;

use super::{MAX_UNSYNCED_BYTES, Store};
use crate::{
    location::FileLocation,
    tables::{ALL_TABLES, BoundedKeySet, ChangedRows, Result, WriteTables, storage_error},
};

/// Rows that are read at once.
const ROWS_PER_READ: usize = 1024;
/// Number of rounds for changed rows before the final round, which blocks changes.
const CATCH_UP_ROUNDS: usize = 4;

/// The new file. It is removed unless it has replaced the old one.
pub struct Rebuild<'a> {
    store: &'a Store,
    location: FileLocation,
    database: Arc<Database>,
}

impl<'a> Rebuild<'a> {
    pub fn begin(store: &'a Store) -> io::Result<Self> {
        let location = store.location().for_rebuild();
        let rebuild =
            Self { store, database: Arc::new(location.create().map_err(|error| location.with_path(error))?), location };
        store.with_file(|file| file.commit().map(|()| file.changed_rows = Some(rebuild.new_key_set())))?;
        Ok(rebuild)
    }

    fn new_key_set(&self) -> BoundedKeySet {
        BoundedKeySet::new(self.location.cache_bytes)
    }

    fn write(&self, should_sync: bool, work: impl FnOnce(&mut WriteTables) -> Result<()>) -> io::Result<()> {
        let written = WriteTables::begin(&self.database).and_then(|mut tables| {
            if self.location.available_bytes() == 0 {
                return Err(StorageError::Full("the disk has no room for it".into()));
            }
            work(&mut tables)?;
            if should_sync { tables.sync() } else { tables.0.commit().map_err(storage_error) }
        });
        written.map_err(|cause| self.location.with_path(cause))
    }

    /// Copies all rows. They need not come from one snapshot.
    pub fn copy_all(&self) -> io::Result<()> {
        let mut unsynced_bytes = 0;
        for table in ALL_TABLES {
            let mut from = Vec::new();
            loop {
                let rows = self.store.with_machine(|_, tables| tables.rows(table, &from, ROWS_PER_READ))?;
                let Some((last, _)) = rows.last() else { break };
                from = [last.as_slice(), &[0]].concat();
                unsynced_bytes += rows.iter().map(|(key, row)| (key.len() + row.len()) as u64).sum::<u64>();
                let should_sync = unsynced_bytes >= MAX_UNSYNCED_BYTES;
                self.write(should_sync, |new| rows.iter().try_for_each(|(key, row)| new.insert(table, key, row)))?;
                unsynced_bytes %= MAX_UNSYNCED_BYTES;
            }
        }
        Ok(())
    }

    fn copy_changed(&self, rows: ChangedRows, old: &dyn Tables) -> io::Result<()> {
        let rows = rows.ok_or_else(|| io::Error::other("too much has changed meanwhile"))?;
        let copy = |new: &mut WriteTables, (table, key): &(Table, Vec<u8>)| match old.get(*table, key)? {
            Some(row) => new.insert(*table, key, &row),
            None => new.remove(*table, key),
        };
        self.write(true, |new| rows.set.iter().try_for_each(|row| copy(new, row)))
    }

    /// Catches up, and replaces the old file. Its readers keep it until they end.
    pub fn finish(self) -> io::Result<()> {
        for _ in 0..CATCH_UP_ROUNDS {
            let rows = self.store.with_file(|file| {
                file.commit().map(|()| file.changed_rows.as_mut().map(|keys| mem::replace(keys, self.new_key_set())))
            })?;
            self.copy_changed(rows, &self.store.view()?.tables)?;
        }
        // The old file is closed after the lock is free. A failure of the new file leaves the old one in use.
        let old = self.store.with_file(|file| {
            let tables = file.read()?;
            if let Err(error) = self.copy_changed(file.changed_rows.take(), &tables) {
                return Ok(Err(error));
            }
            self.store.location().rename_from(&self.location)?;
            Ok(Ok(mem::replace(&mut file.database, self.database.clone())))
        });
        old?.map(drop)
    }
}

impl Drop for Rebuild<'_> {
    fn drop(&mut self) {
        // A store that has failed is reopened without this record.
        let _ = self.store.with_file(|file| file.commit().map(|()| file.changed_rows = None));
        self.location.remove();
    }
}
