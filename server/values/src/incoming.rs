//! Receives a copy of another node's durable values.

use std::io;

use quorate_core::values::{Machine, StorageError, Table, TablesMut, import};
use redb::Database;

use crate::{
    location::FileLocation,
    store::{CLUSTERS_KEY, MAX_UNSYNCED_BYTES, Store},
    tables::{Result, WriteTables, storage_error},
};

/// An incoming copy. It replaces the values when it is complete. If it is dropped before that, it leaves nothing
/// behind.
#[derive(Debug)]
pub struct IncomingCopy {
    store: Store,
    location: FileLocation,
    database: Option<Database>,
    unsynced_bytes: u64,
    is_complete: bool,
}

impl Store {
    /// Begins to receive a copy from another node. Blocks.
    ///
    /// # Errors
    /// Disk errors.
    pub fn receive(&self) -> io::Result<IncomingCopy> {
        let location = self.location().temporary();
        let database = Some(
            location
                .create()
                .map_err(|error| location.with_path(error))
                .inspect_err(|error| self.record_copy_failure(error))?,
        );
        Ok(IncomingCopy { store: self.clone(), location, database, unsynced_bytes: 0, is_complete: false })
    }
}

impl IncomingCopy {
    /// Stores the next piece.
    ///
    /// # Errors
    /// Disk errors; an invalid piece; [`io::ErrorKind::StorageFull`] before the copy would fill the disk.
    pub fn write_piece(&mut self, piece: &[u8]) -> io::Result<()> {
        self.write(piece)
            .map_err(|error| self.location.with_path(error))
            .inspect_err(|error| self.store.record_copy_failure(error))
    }

    fn begin(&self) -> Result<WriteTables> {
        WriteTables::begin(self.database.as_ref().ok_or_else(|| StorageError::Io("the copy is finished".into()))?)
    }

    fn write(&mut self, piece: &[u8]) -> Result<()> {
        if self.unsynced_bytes > 0 && self.location.available_bytes() == 0 {
            return Err(StorageError::Full("the disk has no room for a copy of the values".into()));
        }
        let mut tables = self.begin()?;
        self.is_complete = import(&mut tables, piece)?;
        self.unsynced_bytes += piece.len() as u64;
        if self.unsynced_bytes <= MAX_UNSYNCED_BYTES {
            return tables.0.commit().map_err(storage_error);
        }
        self.unsynced_bytes = 0;
        tables.sync()
    }

    /// Replaces the values by the copy, which belongs to this cluster.
    ///
    /// # Errors
    /// Disk errors, and an incomplete copy. The values then stay as they are.
    pub fn finish(self, cluster: [u8; 16]) -> io::Result<()> {
        if !self.is_complete {
            return Err(self.location.with_path(StorageError::Damaged("the copy is not complete".into())));
        }
        self.install(cluster)
    }

    pub(crate) fn install(mut self, cluster: [u8; 16]) -> io::Result<()> {
        let synced = self.begin().and_then(|mut tables| {
            Machine::finish_import(&mut tables)?;
            tables.insert(Table::Meta, CLUSTERS_KEY, &cluster)?;
            tables.sync()
        });
        synced.map_err(|error| self.location.with_path(error))?;
        self.database.take().map_or(Ok(()), |database| self.store.replace(database))
    }
}

impl Drop for IncomingCopy {
    fn drop(&mut self) {
        if self.database.take().is_some() {
            self.location.remove();
        }
    }
}
