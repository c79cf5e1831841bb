//! A copy-on-write overlay for inspecting a file without changing it. The writes that the database makes while it
//! opens, to repair itself or to mark itself as in use, stay in memory.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fmt, io,
    ops::Bound,
    sync::{Arc, Mutex},
};

use quorate_paged_store::split_by_page;
use redb::{BackendError, StorageBackend};

use crate::lock::lock;

const PAGE_BYTES: u64 = quorate_paged_store::PAGE_BYTES as u64;

/// Storage that leaves the underlying storage unchanged. Locks are taken on the underlying storage, so that no other
/// process writes it meanwhile.
pub(super) struct Overlay {
    base: Arc<dyn StorageBackend>,
    state: Mutex<OverlayState>,
}

struct OverlayState {
    len: u64,
    pages: BTreeMap<u64, Box<[u8]>>,
    locked: Vec<(Bound<u64>, Bound<u64>)>,
}

impl Overlay {
    pub(super) fn new(base: Arc<dyn StorageBackend>) -> io::Result<Self> {
        let state = OverlayState { len: base.len()?, pages: BTreeMap::new(), locked: Vec::new() };
        Ok(Self { base, state: Mutex::new(state) })
    }

    /// Reads a page of the underlying storage. Bytes beyond its end are zero.
    fn read_base_page(&self, page: u64) -> io::Result<Box<[u8]>> {
        let mut bytes = vec![0; PAGE_BYTES as usize].into_boxed_slice();
        let (start, end) = (page * PAGE_BYTES, self.base.len()?.min((page + 1) * PAGE_BYTES));
        if start < end {
            self.base.read(start, &mut bytes[..(end - start) as usize])?;
        }
        Ok(bytes)
    }

    fn record_lock(&self, start: Bound<u64>, end: Bound<u64>) {
        lock(&self.state).locked.push((start, end));
    }
}

impl StorageBackend for Overlay {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(lock(&self.state).len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let state = lock(&self.state);
        if offset.checked_add(out.len() as u64).is_none_or(|end| end > state.len) {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        for (page, page_offset, range) in split_by_page(offset, out.len()) {
            let size = range.len();
            match state.pages.get(&page) {
                Some(bytes) => out[range].copy_from_slice(&bytes[page_offset..page_offset + size]),
                None => out[range].copy_from_slice(&self.read_base_page(page)?[page_offset..page_offset + size]),
            }
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut state = lock(&self.state);
        // Bytes that are truncated and later regrown must be zero, also where the underlying storage has other data.
        let (first, last) = (len.min(state.len) / PAGE_BYTES, state.len.div_ceil(PAGE_BYTES));
        for page in first..last {
            let mut bytes = match state.pages.remove(&page) {
                Some(bytes) => bytes,
                None => self.read_base_page(page)?,
            };
            let retained = len.saturating_sub(page * PAGE_BYTES).min(PAGE_BYTES) as usize;
            bytes[retained..].fill(0);
            state.pages.insert(page, bytes);
        }
        state.len = len;
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut state = lock(&self.state);
        state.len = state.len.max(offset + data.len() as u64);
        for (page, page_offset, range) in split_by_page(offset, data.len()) {
            let bytes = match state.pages.entry(page) {
                Entry::Occupied(bytes) => bytes.into_mut(),
                Entry::Vacant(slot) => slot.insert(self.read_base_page(page)?),
            };
            bytes[page_offset..page_offset + range.len()].copy_from_slice(&data[range]);
        }
        Ok(())
    }

    fn close(&self) -> Result<(), BackendError> {
        for (start, end) in std::mem::take(&mut lock(&self.state).locked) {
            self.base.unlock_range(start, end).map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        let is_locked = self.base.try_lock_range(start, end)?;
        if is_locked {
            self.record_lock(start, end);
        }
        Ok(is_locked)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        let is_locked = self.base.try_lock_shared_range(start, end)?;
        if is_locked {
            self.record_lock(start, end);
        }
        Ok(is_locked)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.base.lock_range(start, end)?;
        self.record_lock(start, end);
        Ok(())
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.base.lock_shared_range(start, end)?;
        self.record_lock(start, end);
        Ok(())
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.base.unlock_range(start, end)?;
        let mut state = lock(&self.state);
        if let Some(at) = state.locked.iter().position(|range| *range == (start, end)) {
            state.locked.remove(at);
        }
        Ok(())
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.base.query_lock_range(start, end)
    }
}

impl fmt::Debug for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Overlay").field("below", &self.base).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use redb::backends::InMemoryBackend;

    use super::*;

    #[derive(Debug, Clone)]
    enum Step {
        Write(u64, Vec<u8>),
        Len(u64),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            (0..20_000_u64, prop::collection::vec(1..255_u8, 1..6000)).prop_map(|(at, bytes)| Step::Write(at, bytes)),
            (0..30_000_u64).prop_map(Step::Len),
        ]
    }

    fn bytes_of(storage: &dyn StorageBackend) -> Vec<u8> {
        let mut bytes = vec![0; storage.len().unwrap() as usize];
        storage.read(0, &mut bytes).unwrap();
        bytes
    }

    proptest! {
        #[test]
        fn overlay_reads_like_plain_file_and_leaves_base_unchanged(steps in prop::collection::vec(step(), 0..12)) {
            let below = Arc::new(InMemoryBackend::new());
            below.set_len(9000).unwrap();
            below.write(0, &[7; 9000]).unwrap();
            let over = Overlay::new(below.clone()).unwrap();
            let mut plain = vec![7_u8; 9000];
            for step in steps {
                match step {
                    Step::Write(at, bytes) => {
                        let end = at as usize + bytes.len();
                        plain.resize(plain.len().max(end), 0);
                        plain[at as usize..end].copy_from_slice(&bytes);
                        over.write(at, &bytes).unwrap();
                    }
                    Step::Len(len) => {
                        plain.resize(len as usize, 0);
                        over.set_len(len).unwrap();
                    }
                }
                prop_assert_eq!(bytes_of(&over), plain.clone());
            }
            prop_assert_eq!(bytes_of(below.as_ref()), vec![7_u8; 9000]);
        }
    }
}
