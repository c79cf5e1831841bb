//! Receives a copy of another node's durable values.

use std::io;

use quorate_core::values::{Machine, StorageError, Table, TablesMut, import};
use redb::Database;

use crate::{
    place::Place,
    store::{CLUSTERS, Store, UNSETTLED_BYTES},
    tables::{Result, Writing, error},
};

/// An incoming copy. It replaces the values when it is complete. If it is dropped before that, it leaves nothing
/// behind.
#[derive(Debug)]
pub struct Incoming {
    store: Store,
    place: Place,
    database: Option<Database>,
    unsettled: u64,
    is_complete: bool,
}

impl Store {
    /// Begins to receive a copy from another node. Blocks.
    ///
    /// # Errors
    /// Disk errors.
    pub fn receive(&self) -> io::Result<Incoming> {
        let place = self.place().spare();
        let database =
            Some(place.make().map_err(|why| place.named(why)).inspect_err(|why| self.note_copy_failure(why))?);
        Ok(Incoming { store: self.clone(), place, database, unsettled: 0, is_complete: false })
    }
}

impl Incoming {
    /// Stores the next piece.
    ///
    /// # Errors
    /// Disk errors; an invalid piece; [`io::ErrorKind::StorageFull`] before the copy would fill the disk.
    pub fn take(&mut self, piece: &[u8]) -> io::Result<()> {
        self.write(piece).map_err(|why| self.place.named(why)).inspect_err(|why| self.store.note_copy_failure(why))
    }

    fn begin(&self) -> Result<Writing> {
        Writing::begin(self.database.as_ref().ok_or_else(|| StorageError::Io("the copy is finished".into()))?)
    }

    fn write(&mut self, piece: &[u8]) -> Result<()> {
        if self.unsettled > 0 && self.place.spare_bytes() == 0 {
            return Err(StorageError::Full("the disk has no room for a copy of the values".into()));
        }
        let mut tables = self.begin()?;
        self.is_complete = import(&mut tables, piece)?;
        self.unsettled += piece.len() as u64;
        if self.unsettled <= UNSETTLED_BYTES {
            return tables.0.commit().map_err(error);
        }
        self.unsettled = 0;
        tables.sync()
    }

    /// Replaces the values by the copy, which belongs to this cluster.
    ///
    /// # Errors
    /// Disk errors, and an incomplete copy. The values then stay as they are.
    pub fn finish(self, cluster: [u8; 16]) -> io::Result<()> {
        if !self.is_complete {
            return Err(self.place.named(StorageError::Damaged("the copy is not complete".into())));
        }
        self.install(cluster)
    }

    pub(crate) fn install(mut self, cluster: [u8; 16]) -> io::Result<()> {
        let synced = self.begin().and_then(|mut tables| {
            Machine::finish_import(&mut tables)?;
            tables.insert(Table::Meta, CLUSTERS, &cluster)?;
            tables.sync()
        });
        synced.map_err(|why| self.place.named(why))?;
        self.database.take().map_or(Ok(()), |database| self.store.replace(database))
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        if self.database.take().is_some() {
            self.place.remove();
        }
    }
}
