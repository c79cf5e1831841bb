//! A file in a paged store. Writes are buffered in memory, and go to the backend at a sync.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    ops::{Bound, Range},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use redb::{BackendError, StorageBackend};

/// Size of a page in bytes: the unit in which databases and journals write.
///
/// A page is stored without its trailing zeros, so a journal entry costs little more than its own bytes. With pages of
/// 16 KiB it would also rewrite the blocks before it, 6 KiB on average. Larger pages only save edits for large writes:
/// 1 MiB takes three changes of the backend, and would take one.
pub const PAGE_BYTES: usize = 4096;
/// Maximum number of buffered pages. Beyond it, pages are written before the sync.
const MAX_BUFFERED_PAGES: usize = 4 * 1024 * 1024 / PAGE_BYTES;

/// Access to the stored pages of all files. Each file has a number.
pub(crate) trait Pages: Send + Sync {
    /// Reads one page of a file.
    fn get(&self, number: u64, page: u64) -> io::Result<Option<Arc<[u8]>>>;

    /// Puts pages of a file, the last ones together with its length if that is given.
    fn put(&self, number: u64, pages: Vec<(u64, Option<Arc<[u8]>>)>, len: Option<u64>) -> io::Result<()>;
}

/// An open file.
pub(crate) struct File {
    store: Arc<dyn Pages>,
    number: u64,
    state: Mutex<State>,
    /// Held while pages are written to the backend.
    flush_lock: Mutex<()>,
    /// Whether a database holds the exclusive lock.
    is_locked: AtomicBool,
}

/// The state of an open file. Pages have no trailing zeros, and pages of only zeros are not in the backend.
#[derive(Default)]
struct State {
    len: u64,
    /// The length in the backend.
    stored_len: u64,
    /// The pages in the backend.
    stored: BTreeSet<u64>,
    /// Changed pages that are buffered.
    buffered: BTreeMap<u64, Vec<u8>>,
    /// Pages that are being written to the backend.
    in_flight: BTreeMap<u64, Arc<[u8]>>,
    has_failed: bool,
}

impl State {
    /// Returns a page, unless only the backend has it.
    fn page(&self, page: u64) -> Option<&[u8]> {
        let in_memory =
            self.buffered.get(&page).map(Vec::as_slice).or_else(|| self.in_flight.get(&page).map(|bytes| &**bytes));
        in_memory.or_else(|| (!self.stored.contains(&page)).then_some(&[]))
    }
}

impl File {
    pub fn open(store: Arc<dyn Pages>, number: u64, len: u64, stored: BTreeSet<u64>) -> io::Result<Self> {
        let state = State { len, stored_len: len, stored, ..State::default() };
        let (flush_lock, is_locked) = (Mutex::default(), AtomicBool::new(false));
        let file = Self { store, number, state: Mutex::new(state), flush_lock, is_locked };
        // Pages may have been written without the new length that should have followed.
        file.zero_from(&mut *file.state()?, len)?;
        Ok(file)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn has_failed(&self) -> bool {
        self.lock().has_failed
    }

    fn state(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.lock();
        if state.has_failed { Err(io::Error::other("an earlier write failed")) } else { Ok(state) }
    }

    /// Reads a page from the backend.
    fn fetch(&self, page: u64) -> io::Result<Option<Arc<[u8]>>> {
        self.store.get(self.number, page)
    }

    fn page(&self, state: &State, page: u64) -> io::Result<Vec<u8>> {
        let missing = || io::Error::new(io::ErrorKind::InvalidData, format!("page {page} is missing"));
        match state.page(page) {
            Some(bytes) => Ok(bytes.to_vec()),
            None => Ok(self.fetch(page)?.ok_or_else(missing)?.to_vec()),
        }
    }

    /// Zeroes everything from `len` on.
    fn zero_from(&self, state: &mut State, len: u64) -> io::Result<()> {
        let from = len / PAGE_BYTES as u64..;
        let mut pages: BTreeSet<u64> = state.stored.range(from.clone()).copied().collect();
        pages.extend(state.buffered.range(from.clone()).map(|(page, _)| page));
        pages.extend(state.in_flight.range(from).map(|(page, _)| page));
        for page in pages {
            let retained = len.saturating_sub(page * PAGE_BYTES as u64) as usize;
            let mut bytes = if retained > 0 { self.page(state, page)? } else { Vec::new() };
            if retained == 0 || bytes.len() > retained {
                bytes.truncate(retained);
                state.buffered.insert(page, bytes);
            }
        }
        Ok(())
    }

    /// Writes the buffered pages to the backend; the length and the first page only at a sync. The first page goes last:
    /// a database records there which other pages are valid, so those must be stored before.
    fn flush(&self, is_sync: bool) -> io::Result<()> {
        let _guard = self.flush_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.state()?;
        let mut in_flight = std::mem::take(&mut state.buffered);
        if !is_sync && let Some(first) = in_flight.remove(&0) {
            state.buffered.insert(0, first);
        }
        state.in_flight = in_flight.into_iter().map(|(page, bytes)| (page, trimmed(&bytes).into())).collect();
        let is_changed = |(page, bytes): &(&u64, &Arc<[u8]>)| !bytes.is_empty() || state.stored.contains(page);
        let edit = |(page, bytes): (&u64, &Arc<[u8]>)| (*page, (!bytes.is_empty()).then(|| bytes.clone()));
        let edits = state.in_flight.iter().rev().filter(is_changed).map(edit).collect();
        let len = state.len;
        let changed_len = (is_sync && len != state.stored_len).then_some(len);
        drop(state);
        let result = self.store.put(self.number, edits, changed_len);
        let mut state = self.lock();
        if result.is_err() {
            state.has_failed = true;
            return result;
        }
        for (page, bytes) in std::mem::take(&mut state.in_flight) {
            if bytes.is_empty() {
                state.stored.remove(&page);
            } else {
                state.stored.insert(page);
            }
        }
        state.stored_len = changed_len.unwrap_or(state.stored_len);
        Ok(())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let end = offset.checked_add(out.len() as u64);
        for (page, page_offset, range) in split_by_page(offset, out.len()) {
            let state = self.state()?;
            if end.is_none_or(|end| end > state.len) {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let out = &mut out[range];
            if let Some(bytes) = state.page(page) {
                copy_padded(bytes, page_offset, out);
                continue;
            }
            // Release the lock, so that other threads can continue during the read.
            drop(state);
            match self.fetch(page)? {
                Some(bytes) => copy_padded(&bytes, page_offset, out),
                // The page has just become zero, or it is missing.
                None => copy_padded(&self.page(&*self.state()?, page)?, page_offset, out),
            }
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut state = self.state()?;
        for (page, page_offset, range) in split_by_page(offset, data.len()) {
            let (end, data) = (page_offset + range.len(), &data[range]);
            let before = self.page(&state, page)?;
            let mut bytes = before.clone();
            bytes.resize(bytes.len().max(end), 0);
            bytes[page_offset..end].copy_from_slice(data);
            if trimmed(&bytes) != trimmed(&before) {
                state.buffered.insert(page, bytes);
            }
        }
        state.len = state.len.max(offset + data.len() as u64);
        let is_buffer_full = state.buffered.len() > MAX_BUFFERED_PAGES;
        drop(state);
        if is_buffer_full { self.flush(false) } else { Ok(()) }
    }
}

/// Returns a page without its trailing zeros.
fn trimmed(page: &[u8]) -> &[u8] {
    let end = page.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    &page[..end]
}

/// Copies a part of a page whose trailing zeros may be trimmed.
fn copy_padded(page: &[u8], page_offset: usize, out: &mut [u8]) {
    let available = page.get(page_offset..).unwrap_or_default();
    let size = available.len().min(out.len());
    out[..size].copy_from_slice(&available[..size]);
    out[size..].fill(0);
}

/// Splits `len` bytes at `offset` at page boundaries. Each part is the page, the offset in it, and the range in the
/// bytes.
pub fn split_by_page(offset: u64, len: usize) -> impl Iterator<Item = (u64, usize, Range<usize>)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let position = offset + at as u64;
        let page_offset = (position % PAGE_BYTES as u64) as usize;
        let size = (PAGE_BYTES - page_offset).min(len - at);
        let part = (position / PAGE_BYTES as u64, page_offset, at..at + size);
        at += size;
        (size > 0).then_some(part)
    })
}

/// One caller's handle to an open file.
pub(crate) struct Handle {
    file: Arc<File>,
    /// Whether this handle holds the exclusive lock.
    has_lock: AtomicBool,
}

impl Handle {
    pub fn new(file: Arc<File>) -> Self {
        Self { file, has_lock: AtomicBool::new(false) }
    }

    fn unlock(&self) {
        if self.has_lock.swap(false, Ordering::SeqCst) {
            self.file.is_locked.store(false, Ordering::SeqCst);
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.unlock();
    }
}

impl StorageBackend for Handle {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.file.state()?.len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.file.read(offset, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut state = self.file.state()?;
        if len < state.len {
            self.file.zero_from(&mut state, len)?;
        }
        state.len = len;
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.file.flush(true)?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.file.write(offset, data)?)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.unlock();
        Ok(())
    }

    /// Locks only the whole file. A database falls back to that when ranges cannot be locked.
    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        if (start, end) != (Bound::Unbounded, Bound::Unbounded) {
            return Err(BackendError::Unsupported);
        }
        let is_acquired = !self.file.is_locked.swap(true, Ordering::SeqCst);
        self.has_lock.fetch_or(is_acquired, Ordering::SeqCst);
        Ok(is_acquired)
    }

    fn unlock_range(&self, _: Bound<u64>, _: Bound<u64>) -> Result<(), BackendError> {
        self.unlock();
        Ok(())
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").field("number", &self.file.number).finish_non_exhaustive()
    }
}
