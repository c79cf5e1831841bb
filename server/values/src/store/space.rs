//! Manages the disk space of the values: admission, reserve and compaction (D5).

use std::{
    io,
    sync::{PoisonError, atomic::Ordering},
    thread,
    time::{Duration, Instant},
};

use super::{FILE, MAX_UNSYNCED_BYTES, Store, rebuild::Rebuild};
use crate::tables::storage_error;

/// Bytes that a value, a lease or a response takes beside its path and its content.
const ROW_OVERHEAD_BYTES: u64 = 96;
/// Disk bytes for each byte of a log entry, in the log and in the values together.
const BACKLOG_FACTOR: u64 = 3;
const SMALL_WRITE_BYTES: u64 = 256 * 1024;
/// Amount of data from which a compaction in place would block callers for too long.
const MIN_REBUILD_BYTES: u64 = 8 * 1024 * 1024;
/// Time for which a compaction waits for readers. A backup or a copy for a peer postpones it.
const READER_TIMEOUT: Duration = Duration::from_millis(100);
/// Pause between two steps of background work. The lock of the file is not fair.
const STEP_PAUSE: Duration = Duration::from_millis(1);

#[allow(clippy::missing_errors_doc)]
impl Store {
    /// Returns the free bytes that values may still take. Blocks.
    #[must_use]
    pub fn available_bytes(&self) -> u64 {
        self.0.location.available_bytes()
    }

    /// Checks that the disk has room for a backlog of `bytes` bytes of log entries. A refusal counts as a failed copy.
    /// Blocks.
    ///
    /// A backlog may use half of the margin, since its later entries may be deletions.
    pub fn admit_backlog(&self, bytes: u64) -> io::Result<()> {
        if self.0.location.files.iter().all(|files| files.keeps_half_margin(bytes * BACKLOG_FACTOR)) {
            return Ok(());
        }
        let error = io::Error::new(io::ErrorKind::StorageFull, "the disk has no room for the missed changes");
        self.record_copy_failure(&error);
        Err(error)
    }

    /// Makes the reserve for deletions, if there is room. Blocks.
    pub fn ensure_reserve(&self) {
        self.0.location.files.iter().for_each(quorate_paged_store::Files::ensure_reserve);
    }

    /// Gives up the reserve if the disk is full. Blocks.
    pub fn release_reserve_if_full(&self) {
        self.0.location.files.iter().for_each(quorate_paged_store::Files::release_reserve_if_full);
    }

    /// Gives up the reserve if the disk is full, and returns whether a few small writes fit. Blocks.
    #[must_use]
    pub fn make_working_room(&self) -> bool {
        self.release_reserve_if_full();
        self.0.location.files.iter().all(|files| files.check_room(SMALL_WRITE_BYTES).is_ok())
    }

    /// Returns unused space to the file system, if there is much. Returns false if that must be tried again later. Blocks.
    pub fn reclaim_space(&self) -> io::Result<bool> {
        self.remove_discarded_tables()?;
        let Some(files) = &self.0.location.files else { return Ok(true) };
        let usage = self.usage();
        if usage.is_purging {
            return Ok(false);
        }
        let rows = usage.total_count() + usage.total_leases() + usage.requests;
        let data_bytes = usage.total_bytes() + usage.staged_bytes + rows * ROW_OVERHEAD_BYTES;
        let mut policy = self.0.compaction.lock().unwrap_or_else(PoisonError::into_inner);
        let is_needed = policy.is_needed(files.disk_bytes(FILE), data_bytes, files.available_bytes() == 0);
        if !is_needed || !policy.is_allowed() {
            return Ok(!is_needed);
        }
        let start = Instant::now();
        if data_bytes >= MIN_REBUILD_BYTES && files.available_bytes() > 2 * data_bytes {
            let is_done =
                Rebuild::begin(self).and_then(|rebuild| rebuild.copy_all().and_then(|()| rebuild.finish())).is_ok();
            policy.record(start, is_done.then(|| (files.disk_bytes(FILE), data_bytes)));
            return Ok(false);
        }
        self.0.is_compacting.store(true, Ordering::SeqCst);
        let compacted = self.with_file(|file| {
            file.commit()?;
            let compact = |database: &mut redb::Database| database.compact(redb::CompactionMode::Balanced);
            file.wait_exclusive(READER_TIMEOUT).map(compact).transpose().map_err(storage_error)
        });
        self.0.is_compacting.store(false, Ordering::SeqCst);
        // A failure counts as an attempt, so that a full disk is not tried again and again.
        policy.record(start, (!matches!(compacted, Ok(None))).then(|| (files.disk_bytes(FILE), data_bytes)));
        Ok(compacted?.is_some())
    }

    /// Frees the tables that a restore has replaced, in steps between which changes go on.
    fn remove_discarded_tables(&self) -> io::Result<()> {
        while let Some(unsynced_bytes) =
            self.with_file(|file| Ok(file.shrink_discarded()?.then_some(file.unsynced_bytes)))?
        {
            if unsynced_bytes > MAX_UNSYNCED_BYTES || self.available_bytes() == 0 {
                self.sync()?;
            }
            thread::sleep(STEP_PAUSE);
        }
        Ok(())
    }

    /// Returns whether a compaction keeps other calls waiting.
    #[must_use]
    pub fn is_compacting(&self) -> bool {
        self.0.is_compacting.load(Ordering::SeqCst)
    }
}
