//! The open database file with its state machine. Changes share one transaction until a read needs them or the batch is
//! full.

use std::{
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use quorate_core::values::{Command, Entry, Machine, Outcome, Tables};
use redb::{Database, ReadableDatabase};

use crate::{
    place::Place,
    tables::{ChangedRows, Reading, Result, Writing, error},
};

/// Maximum size of the changes in one transaction, in bytes.
const BATCH_BYTES: u64 = 1024 * 1024;
/// Overhead in bytes that an entry counts in addition to its paths and contents.
const ENTRY_BYTES: u64 = 256;

pub struct File {
    /// The open transaction. It must be dropped before the database.
    batch: Option<Writing>,
    batch_bytes: u64,
    /// Bytes that were changed, and may not be on the disk.
    pub unsettled: u64,
    /// The rows that changed during a rebuild. While a transaction is open, it holds this record instead.
    pub changed_rows: ChangedRows,
    pub machine: Machine,
    pub database: Arc<Database>,
}

impl File {
    pub fn load(database: Database, place: &Place) -> Result<Self> {
        let machine = Machine::load(&Reading(database.begin_read().map_err(error)?), place.cache_bytes / 3)?;
        Ok(Self {
            batch: None,
            batch_bytes: 0,
            unsettled: 0,
            changed_rows: None,
            machine,
            database: Arc::new(database),
        })
    }

    pub fn apply(&mut self, entry: Entry, command: Command<'_>) -> Result<Outcome> {
        let mut batch = self.batch.take().map_or_else(|| Writing::begin(&self.database), Ok)?;
        batch.1 = batch.1.or(self.changed_rows.take());
        let outcome = self.machine.apply(&mut batch, entry, command)?;
        self.batch = Some(batch);
        let bytes = match command {
            Command::Change(change) => ENTRY_BYTES + change.bytes() as u64,
            Command::Stage { piece, .. } => ENTRY_BYTES + piece.len() as u64,
            Command::Cleanup(_) | Command::Activate { .. } => BATCH_BYTES,
        };
        (self.batch_bytes, self.unsettled) = (self.batch_bytes + bytes, self.unsettled + bytes);
        if self.batch_bytes >= BATCH_BYTES {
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
        batch.0.commit().map_err(error)
    }

    pub fn read(&mut self) -> Result<Reading> {
        self.commit()?;
        self.database.begin_read().map(Reading).map_err(error)
    }

    /// Calls the machine with the current tables, without a commit.
    pub fn consult<T>(&mut self, call: impl FnOnce(&mut Machine, &dyn Tables) -> Result<T>) -> Result<T> {
        match &self.batch {
            Some(batch) => call(&mut self.machine, batch),
            None => self.read().and_then(|tables| call(&mut self.machine, &tables)),
        }
    }

    /// Waits for the readers to end. Returns the database if they have.
    pub fn exclusive(&mut self, limit: Duration) -> Option<&mut Database> {
        let begun = Instant::now();
        while Arc::strong_count(&self.database) > 1 && begun.elapsed() < limit {
            thread::sleep(Duration::from_millis(1));
        }
        Arc::get_mut(&mut self.database)
    }
}
