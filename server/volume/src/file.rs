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
pub const PAGE: usize = 4096;
/// Maximum number of buffered pages. Beyond it, pages are written before the sync.
const GATHERED: usize = 4 * 1024 * 1024 / PAGE;

/// Access to the stored pages of all files. Each file has a number.
pub(crate) trait Pages: Send + Sync {
    /// Reads one page of a file.
    fn get(&self, number: u64, page: u64) -> io::Result<Option<Arc<[u8]>>>;

    /// Puts pages of a file, the last ones together with its length if that is given.
    fn put(&self, number: u64, pages: Vec<(u64, Option<Arc<[u8]>>)>, len: Option<u64>) -> io::Result<()>;
}

/// An open file.
pub(crate) struct File {
    volume: Arc<dyn Pages>,
    number: u64,
    state: Mutex<State>,
    /// Held while pages are written to the backend.
    putting: Mutex<()>,
    /// Whether a database holds the exclusive lock.
    is_locked: AtomicBool,
}

/// The state of an open file. Pages have no trailing zeros, and pages of only zeros are not in the backend.
#[derive(Default)]
struct State {
    len: u64,
    /// The length in the backend.
    known_len: u64,
    /// The pages in the backend.
    known: BTreeSet<u64>,
    /// Changed pages that are buffered.
    gathered: BTreeMap<u64, Vec<u8>>,
    /// Pages that are being written to the backend.
    leaving: BTreeMap<u64, Arc<[u8]>>,
    has_failed: bool,
}

impl State {
    /// Returns a page, unless only the backend has it.
    fn page(&self, page: u64) -> Option<&[u8]> {
        let here =
            self.gathered.get(&page).map(Vec::as_slice).or_else(|| self.leaving.get(&page).map(|bytes| &**bytes));
        here.or_else(|| (!self.known.contains(&page)).then_some(&[]))
    }
}

impl File {
    pub fn open(volume: Arc<dyn Pages>, number: u64, len: u64, known: BTreeSet<u64>) -> io::Result<Self> {
        let state = State { len, known_len: len, known, ..State::default() };
        let (putting, is_locked) = (Mutex::default(), AtomicBool::new(false));
        let file = Self { volume, number, state: Mutex::new(state), putting, is_locked };
        // Pages may have been written without the new length that should have followed.
        file.cut(&mut *file.state()?, len)?;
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
        self.volume.get(self.number, page)
    }

    fn page(&self, state: &State, page: u64) -> io::Result<Vec<u8>> {
        let missing = || io::Error::new(io::ErrorKind::InvalidData, format!("page {page} is missing"));
        match state.page(page) {
            Some(bytes) => Ok(bytes.to_vec()),
            None => Ok(self.fetch(page)?.ok_or_else(missing)?.to_vec()),
        }
    }

    /// Zeroes everything from `len` on.
    fn cut(&self, state: &mut State, len: u64) -> io::Result<()> {
        let from = len / PAGE as u64..;
        let mut pages: BTreeSet<u64> = state.known.range(from.clone()).copied().collect();
        pages.extend(state.gathered.range(from.clone()).map(|(page, _)| page));
        pages.extend(state.leaving.range(from).map(|(page, _)| page));
        for page in pages {
            let kept = len.saturating_sub(page * PAGE as u64) as usize;
            let mut bytes = if kept > 0 { self.page(state, page)? } else { Vec::new() };
            if kept == 0 || bytes.len() > kept {
                bytes.truncate(kept);
                state.gathered.insert(page, bytes);
            }
        }
        Ok(())
    }

    /// Writes the buffered pages to the backend; the length and the first page only at a sync. The first page goes last:
    /// a database records there which other pages are valid, so those must be stored before.
    fn put(&self, is_sync: bool) -> io::Result<()> {
        let _putting = self.putting.lock().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.state()?;
        let mut leaving = std::mem::take(&mut state.gathered);
        if !is_sync && let Some(first) = leaving.remove(&0) {
            state.gathered.insert(0, first);
        }
        state.leaving = leaving.into_iter().map(|(page, bytes)| (page, trimmed(&bytes).into())).collect();
        let is_changed = |(page, bytes): &(&u64, &Arc<[u8]>)| !bytes.is_empty() || state.known.contains(page);
        let edit = |(page, bytes): (&u64, &Arc<[u8]>)| (*page, (!bytes.is_empty()).then(|| bytes.clone()));
        let edits = state.leaving.iter().rev().filter(is_changed).map(edit).collect();
        let len = state.len;
        let changed_len = (is_sync && len != state.known_len).then_some(len);
        drop(state);
        let put = self.volume.put(self.number, edits, changed_len);
        let mut state = self.lock();
        if put.is_err() {
            state.has_failed = true;
            return put;
        }
        for (page, bytes) in std::mem::take(&mut state.leaving) {
            if bytes.is_empty() {
                state.known.remove(&page);
            } else {
                state.known.insert(page);
            }
        }
        state.known_len = changed_len.unwrap_or(state.known_len);
        Ok(())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let end = offset.checked_add(out.len() as u64);
        for (page, within, range) in parts(offset, out.len()) {
            let state = self.state()?;
            if end.is_none_or(|end| end > state.len) {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let out = &mut out[range];
            if let Some(bytes) = state.page(page) {
                copy(bytes, within, out);
                continue;
            }
            // Release the lock, so that other threads can continue during the read.
            drop(state);
            match self.fetch(page)? {
                Some(bytes) => copy(&bytes, within, out),
                // The page has just become zero, or it is missing.
                None => copy(&self.page(&*self.state()?, page)?, within, out),
            }
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut state = self.state()?;
        for (page, within, range) in parts(offset, data.len()) {
            let (end, data) = (within + range.len(), &data[range]);
            let before = self.page(&state, page)?;
            let mut bytes = before.clone();
            bytes.resize(bytes.len().max(end), 0);
            bytes[within..end].copy_from_slice(data);
            if trimmed(&bytes) != trimmed(&before) {
                state.gathered.insert(page, bytes);
            }
        }
        state.len = state.len.max(offset + data.len() as u64);
        let is_much = state.gathered.len() > GATHERED;
        drop(state);
        if is_much { self.put(false) } else { Ok(()) }
    }
}

/// Returns a page without its trailing zeros.
fn trimmed(page: &[u8]) -> &[u8] {
    let end = page.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    &page[..end]
}

/// Copies a part of a page whose trailing zeros may be trimmed.
fn copy(page: &[u8], within: usize, out: &mut [u8]) {
    let there = page.get(within..).unwrap_or_default();
    let size = there.len().min(out.len());
    out[..size].copy_from_slice(&there[..size]);
    out[size..].fill(0);
}

/// Splits `len` bytes at `offset` at page boundaries. Each part is the page, the offset in it, and the range in the
/// bytes.
pub fn parts(offset: u64, len: usize) -> impl Iterator<Item = (u64, usize, Range<usize>)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let place = offset + at as u64;
        let within = (place % PAGE as u64) as usize;
        let size = (PAGE - within).min(len - at);
        let part = (place / PAGE as u64, within, at..at + size);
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
    fn len(&self) -> io::Result<u64> {
        Ok(self.file.state()?.len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut state = self.file.state()?;
        if len < state.len {
            self.file.cut(&mut state, len)?;
        }
        state.len = len;
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.put(true)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.file.write(offset, data)
    }

    fn close(&self) -> io::Result<()> {
        self.unlock();
        Ok(())
    }

    /// Locks only the whole file. A database falls back to that when ranges cannot be locked.
    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        if (start, end) != (Bound::Unbounded, Bound::Unbounded) {
            return Err(BackendError::Unsupported);
        }
        let got = !self.file.is_locked.swap(true, Ordering::SeqCst);
        self.has_lock.fetch_or(got, Ordering::SeqCst);
        Ok(got)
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
