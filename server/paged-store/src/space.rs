//! Disk space: the margin that values leave free, a reserve for deletions on a full disk, and the return of unused space (D5).

use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    time::{Duration, Instant},
};

use rustix::fs::{FallocateFlags, fallocate, statvfs};

use crate::files::{Files, create};

const MIB: u64 = 1024 * 1024;
/// Bytes that values leave free for the log, deletions and other programs. At most a quarter of the disk.
const MARGIN_BYTES: u64 = 32 * MIB;
const RESERVE_FILE: &str = "reserve";
const RESERVE_BYTES: u64 = 8 * MIB;
/// A large file is created only if the free space is at least this multiple of its size.
const FREE_SPACE_FACTOR: u64 = 4;
/// Shortest pause between two compactions. The pause is also as long as the last compaction took.
const MIN_COMPACTION_INTERVAL: Duration = Duration::from_secs(2);

impl Files {
    /// Returns the free bytes and the margin, or `None` if the file system does not report them.
    fn free_and_margin(&self) -> Option<(u64, u64)> {
        let Self::Folder(folder) = self else { return None };
        let disk = statvfs(folder).ok().filter(|disk| disk.f_blocks > 0)?;
        Some((
            disk.f_bavail.saturating_mul(disk.f_frsize),
            MARGIN_BYTES.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 4),
        ))
    }

    /// Returns the free bytes above the margin.
    #[must_use]
    pub fn available_bytes(&self) -> u64 {
        self.free_and_margin().map_or(u64::MAX, |(free, margin)| free.saturating_sub(margin))
    }

    /// Returns whether half of the margin stays free after `bytes` more bytes.
    #[must_use]
    pub fn keeps_half_margin(&self, bytes: u64) -> bool {
        self.free_and_margin().is_none_or(|(free, margin)| free >= bytes + margin / 2)
    }

    /// Checks that there is room for a file that takes all its bytes at once.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`].
    pub fn check_room(&self, bytes: u64) -> io::Result<()> {
        if self.free_and_margin().is_some_and(|(free, _)| free < bytes * FREE_SPACE_FACTOR) {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "the disk is nearly full"));
        }
        Ok(())
    }

    /// Returns the bytes that a file takes on the disk; 0 in a paged store.
    #[must_use]
    pub fn disk_bytes(&self, name: &str) -> u64 {
        let Self::Folder(folder) = self else { return 0 };
        fs::metadata(folder.join(name)).map_or(0, |file| file.blocks() * 512)
    }

    /// Returns whether these files and the reserve take more than half of the disk.
    #[must_use]
    pub fn fills_most_of_disk(&self, names: &[&str]) -> bool {
        let Self::Folder(folder) = self else { return false };
        let bytes: u64 = names.iter().chain(&[RESERVE_FILE]).map(|name| self.disk_bytes(name)).sum();
        statvfs(folder).is_ok_and(|disk| bytes > disk.f_blocks.saturating_mul(disk.f_frsize) / 2)
    }

    /// Makes the reserve, if it is missing and there is room.
    pub fn ensure_reserve(&self) {
        let Self::Folder(folder) = self else { return };
        let path = folder.join(RESERVE_FILE);
        if !path.exists() && self.available_bytes() > 2 * RESERVE_BYTES {
            // Some file systems cannot reserve space, and the agent works without.
            let _ = create(&path).map(|file| fallocate(file, FallocateFlags::empty(), 0, RESERVE_BYTES));
        }
    }

    /// Removes the reserve if the disk is full.
    pub fn release_reserve_if_full(&self) {
        if self.free_and_margin().is_some_and(|(free, _)| free < RESERVE_BYTES) {
            // The next write reports a disk that refuses this.
            let _ = self.remove(RESERVE_FILE);
        }
    }
}

/// The rule for when a database file is compacted.
#[derive(Debug, Default)]
pub struct CompactionPolicy {
    /// Bytes of the file and of its data after the last compaction.
    last_sizes: (u64, u64),
    not_before: Option<Instant>,
}

impl CompactionPolicy {
    /// Returns whether a file has much unused space, beyond what the last compaction had to leave.
    #[must_use]
    pub fn is_needed(&self, file_bytes: u64, data_bytes: u64, is_disk_full: bool) -> bool {
        let (unused, last_unused) =
            (file_bytes.saturating_sub(data_bytes), self.last_sizes.0.saturating_sub(self.last_sizes.1));
        if is_disk_full {
            return unused > last_unused + MIB / 2;
        }
        unused > data_bytes * 3 / 4 + 12 * MIB && unused > last_unused + data_bytes / 4 + 4 * MIB
    }

    /// Returns whether the pause after the last compaction is over.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        self.not_before.is_none_or(|time| time <= Instant::now())
    }

    /// Records an attempt that began at this time, with the bytes of the file and of its data if it was made.
    pub fn record(&mut self, start: Instant, sizes: Option<(u64, u64)>) {
        self.not_before = Some(Instant::now() + MIN_COMPACTION_INTERVAL.max(start.elapsed()));
        self.last_sizes = sizes.unwrap_or(self.last_sizes);
    }
}
