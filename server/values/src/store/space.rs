//! Manages the disk space of the values: admission, reserve and compaction (D5).

use std::{
    io,
    sync::{PoisonError, atomic::Ordering},
    time::{Duration, Instant},
};

use quorate_core::values::Usage;

use super::{FILE, Store, rebuild::Rebuild};
use crate::tables::error;

/// Bytes that a value, a lease or a response takes beside its path and its content.
const ROW_BYTES: u64 = 96;
/// Disk bytes for each byte of a log entry, in the log and in the values together.
const BACKLOG_FACTOR: u64 = 3;
const SMALL_WRITE: u64 = 256 * 1024;
/// Amount of data from which a compaction in place would block callers for too long.
const REBUILD_FROM: u64 = 8 * 1024 * 1024;
/// Time for which a compaction waits for readers. A backup or a copy for a peer postpones it.
const READERS: Duration = Duration::from_millis(100);

#[allow(clippy::missing_errors_doc)]
impl Store {
    /// Returns the free bytes that values may still take. Blocks.
    #[must_use]
    pub fn spare_bytes(&self) -> u64 {
        self.0.place.spare_bytes()
    }

    /// Checks that the disk has room for a backlog of `bytes` bytes of log entries. A refusal counts as a failed copy.
    /// Blocks.
    ///
    /// A backlog may use half of the margin, since its later entries may be deletions.
    pub fn admit_backlog(&self, bytes: u64) -> io::Result<()> {
        if self.0.place.files.iter().all(|files| files.keeps_half_margin(bytes * BACKLOG_FACTOR)) {
            return Ok(());
        }
        let why = io::Error::new(io::ErrorKind::StorageFull, "the disk has no room for the missed changes");
        self.note_copy_failure(&why);
        Err(why)
    }

    /// Makes the reserve for deletions, if there is room. Blocks.
    pub fn keep_reserve(&self) {
        self.0.place.files.iter().for_each(quorate_volume::Files::keep_reserve);
    }

    /// Gives up the reserve if the disk is full. Blocks.
    pub fn use_reserve(&self) {
        self.0.place.files.iter().for_each(quorate_volume::Files::use_reserve);
    }

    /// Gives up the reserve if the disk is full, and returns whether a few small writes fit. Blocks.
    #[must_use]
    pub fn make_working_room(&self) -> bool {
        self.use_reserve();
        self.0.place.files.iter().all(|files| files.has_room(SMALL_WRITE).is_ok())
    }

    /// Returns unused space to the file system, if there is much. Returns false if that must be tried again later. Blocks.
    pub fn reclaim_space(&self) -> io::Result<bool> {
        let Some(files) = &self.0.place.files else { return Ok(true) };
        let Usage { count, bytes, history_bytes, staged_bytes, leases, requests, .. } = self.usage();
        let data = bytes + history_bytes + staged_bytes + (count + leases + requests) * ROW_BYTES;
        let mut rule = self.0.compaction.lock().unwrap_or_else(PoisonError::into_inner);
        let is_needed = rule.is_needed(files.disk_bytes(FILE), data, files.spare_bytes() == 0);
        if !is_needed || !rule.is_allowed() {
            return Ok(!is_needed);
        }
        let begun = Instant::now();
        if data >= REBUILD_FROM && files.spare_bytes() > 2 * data {
            let is_done =
                Rebuild::begin(self).and_then(|rebuild| rebuild.copy_all().and_then(|()| rebuild.finish())).is_ok();
            rule.record(begun, is_done.then(|| (files.disk_bytes(FILE), data)));
            return Ok(false);
        }
        self.0.is_compacting.store(true, Ordering::SeqCst);
        let compacted = self.with_file(|file| {
            file.commit()?;
            file.exclusive(READERS).map(redb::Database::compact).transpose().map_err(error)
        });
        self.0.is_compacting.store(false, Ordering::SeqCst);
        // A failure counts as an attempt, so that a full disk is not tried again and again.
        rule.record(begun, (!matches!(compacted, Ok(None))).then(|| (files.disk_bytes(FILE), data)));
        Ok(compacted?.is_some())
    }

    /// Returns whether a compaction keeps other calls waiting.
    #[must_use]
    pub fn is_compacting(&self) -> bool {
        self.0.is_compacting.load(Ordering::SeqCst)
    }
}
