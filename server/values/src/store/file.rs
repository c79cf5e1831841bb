//! The open database file with its state machine. Changes share one transaction until a read needs them or the batch is
//! full.

use std::{
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use quorate_core::values::{Command, Entry, Machine, Outcome, Tables, etcd};
use redb::{Database, ReadableDatabase};

use crate::{
    location::FileLocation,
    tables::{ChangedRows, ReadTables, Result, WriteTables, storage_error},
};

/// Maximum size of the changes in one transaction, in bytes.
const MAX_BATCH_BYTES: u64 = 1024 * 1024;
/// Overhead in bytes that an entry counts in addition to its paths and contents.
const ENTRY_OVERHEAD_BYTES: u64 = 256;

pub struct OpenFile {
    /// The open transaction. It must be dropped before the database.
    batch: Option<WriteTables>,
    batch_bytes: u64,
    /// Bytes that were changed, and may not be on the disk.
    pub unsynced_bytes: u64,
    /// The rows that changed during a rebuild. While a transaction is open, it holds this record instead.
    pub changed_rows: ChangedRows,
    pub machine: Machine,
    pub database: Arc<Database>,
}

impl OpenFile {
    pub fn load(database: Database, location: &FileLocation) -> Result<Self> {
        let machine =
            Machine::load(&ReadTables(database.begin_read().map_err(storage_error)?), location.cache_bytes / 3)?;
        Ok(Self {
            batch: None,
            batch_bytes: 0,
            unsynced_bytes: 0,
            changed_rows: None,
            machine,
            database: Arc::new(database),
        })
    }

    pub fn apply(&mut self, entry: Entry, command: Command<'_>) -> Result<Outcome> {
        let bytes = match command {
            Command::Change(change) => ENTRY_OVERHEAD_BYTES + change.bytes() as u64,
            Command::Stage { piece, .. } => ENTRY_OVERHEAD_BYTES + piece.len() as u64,
            Command::Cleanup(_) | Command::Activate { .. } => MAX_BATCH_BYTES,
        };
        self.write(bytes, |machine, batch| machine.apply(batch, entry, command))
    }

    /// Applies a change of keys whose log entry has this size.
    pub fn apply_etcd(&mut self, entry: Entry, change: &etcd::Change, bytes: u64) -> etcd::Verdict<etcd::Receipt> {
        self.write(ENTRY_OVERHEAD_BYTES + bytes, |machine, batch| machine.apply_etcd(batch, entry, change))
    }

    /// Removes some rows of a discarded table. Returns false if there is none.
    pub fn shrink_discarded(&mut self) -> Result<bool> {
        let Some((name, was)) = self.read()?.first_discarded()? else { return Ok(false) };
        self.write(MAX_BATCH_BYTES / 4, |_, batch| batch.shrink_discarded(&name, was)).map(|()| true)
    }

    fn write<T>(&mut self, bytes: u64, apply: impl FnOnce(&mut Machine, &mut WriteTables) -> Result<T>) -> Result<T> {
        let mut batch = self.batch.take().map_or_else(|| WriteTables::begin(&self.database), Ok)?;
        batch.1 = batch.1.or(self.changed_rows.take());
        let outcome = apply(&mut self.machine, &mut batch)?;
        self.batch = Some(batch);
        (self.batch_bytes, self.unsynced_bytes) = (self.batch_bytes + bytes, self.unsynced_bytes + bytes);
        if self.batch_bytes >= MAX_BATCH_BYTES {
            self.commit()?;
        }
        Ok(outcome)
    }

    /// Makes all changes visible to readers.
    pub fn commit(&mut self) -> Result<()> {
        let Some(mut batch) = self.batch.take() else { return Ok(()) };
        self.batch_bytes = 0;
        self.machine.flush(&mut batch)?;
        self.changed_rows = batch.1;
        batch.0.commit().map_err(storage_error)
    }

    pub fn read(&mut self) -> Result<ReadTables> {
        self.commit()?;
        self.database.begin_read().map(ReadTables).map_err(storage_error)
    }

    /// Calls the machine with the current tables, without a commit.
    pub fn with_machine<T>(&mut self, call: impl FnOnce(&mut Machine, &dyn Tables) -> Result<T>) -> Result<T> {
        match &self.batch {
            Some(batch) => call(&mut self.machine, batch),
            None => self.read().and_then(|tables| call(&mut self.machine, &tables)),
        }
    }

    /// Waits for the readers to end. Returns the database if they have.
    pub fn wait_exclusive(&mut self, timeout: Duration) -> Option<&mut Database> {
        let start = Instant::now();
        while Arc::strong_count(&self.database) > 1 && start.elapsed() < timeout {
            thread::sleep(Duration::from_millis(1));
        }
        Arc::get_mut(&mut self.database)
    }
}
