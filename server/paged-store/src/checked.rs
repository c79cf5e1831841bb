//! Storage that notices when a page changes while the file is open (D2).
//!
//! redb verifies its checksums only when it opens a file. This storage keeps a checksum of each page that it has read or written since.

use std::{
    io,
    ops::Bound,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use redb::{BackendError, StorageBackend};

use crate::PAGE_BYTES;

/// The checksum of a page that has not been seen.
const UNKNOWN_CHECKSUM: u32 = 0;

/// Storage with a checksum of each page in memory.
#[derive(Debug, Clone)]
pub struct ChecksummedStorage {
    storage: Arc<dyn StorageBackend>,
    checksums: Arc<Mutex<Vec<u32>>>,
    /// The length that the file must have at least; 0 while it is unknown.
    min_length: Arc<Mutex<u64>>,
}

impl ChecksummedStorage {
    /// Wraps storage. The first read of each page is trusted, so the database must verify it.
    #[must_use]
    pub fn new(storage: Arc<dyn StorageBackend>) -> Self {
        Self { storage, checksums: Arc::default(), min_length: Arc::default() }
    }

    /// Wraps another handle of the same file.
    #[must_use]
    pub fn reopened(self, storage: Arc<dyn StorageBackend>) -> Self {
        Self { storage, ..self }
    }

    /// Locks the length of the file, and fails if another program has cut the file short.
    fn verified_length(&self) -> io::Result<MutexGuard<'_, u64>> {
        let mut expected = self.min_length.lock().unwrap_or_else(PoisonError::into_inner);
        let actual = self.storage.len()?;
        if actual < *expected {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("it was cut from {expected} to {actual} bytes"),
            ));
        }
        *expected = actual;
        Ok(expected)
    }

    /// Locks the checksums, and extends them to at least `pages` entries.
    fn checksums(&self, pages: usize) -> MutexGuard<'_, Vec<u32>> {
        let mut checksums = self.checksums.lock().unwrap_or_else(PoisonError::into_inner);
        let pages = pages.max(checksums.len());
        checksums.resize(pages, UNKNOWN_CHECKSUM);
        checksums
    }
}

/// Returns the number and the checksum of each whole page among these bytes.
fn page_checksums(offset: u64, bytes: &[u8]) -> impl Iterator<Item = (usize, u32)> {
    let first = offset.div_ceil(PAGE_BYTES as u64);
    let whole = bytes.get((first * PAGE_BYTES as u64 - offset) as usize..).unwrap_or_default();
    (first as usize..).zip(whole.as_chunks::<PAGE_BYTES>().0.iter().map(|page| crc32fast::hash(page).max(1)))
}

impl StorageBackend for ChecksummedStorage {
    fn len(&self) -> Result<u64, BackendError> {
        self.storage.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.storage.read(offset, out)?;
        for (page, checksum) in page_checksums(offset, out) {
            let expected = &mut self.checksums(page + 1)[page];
            if ![UNKNOWN_CHECKSUM, checksum].contains(expected) {
                return Err(
                    io::Error::new(io::ErrorKind::InvalidData, format!("checksum mismatch in page {page}")).into()
                );
            }
            *expected = checksum;
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.checksums(0).truncate((len / PAGE_BYTES as u64) as usize);
        let mut expected = self.verified_length()?;
        *expected = 0;
        self.storage.set_len(len).map(|()| *expected = len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        drop(self.verified_length()?);
        self.storage.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let end = (offset + data.len() as u64).div_ceil(PAGE_BYTES as u64) as usize;
        self.checksums(end)[(offset / PAGE_BYTES as u64) as usize..end].fill(UNKNOWN_CHECKSUM);
        self.storage.write(offset, data)?;
        page_checksums(offset, data).for_each(|(page, checksum)| self.checksums(end)[page] = checksum);
        Ok(())
    }

    fn close(&self) -> Result<(), BackendError> {
        self.storage.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.storage.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.storage.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.storage.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.storage.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.storage.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.storage.query_lock_range(start, end)
    }
}
