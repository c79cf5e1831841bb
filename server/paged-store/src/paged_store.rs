//! A paged store: named files whose pages are values in a key-value store, the backend.

use std::{
    collections::BTreeMap,
    fmt, io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
};

use redb::StorageBackend;

use crate::{
    backend::{Edit, MAX_BYTES, MAX_EDITS, PageBackend},
    directory::{Directory, Entry},
    file::{File, Handle, Pages},
};

/// Named files in a backend, all below one path prefix. Clones refer to the same store.
///
/// Only one store at a time may write to a prefix. A caller that creates another one must make the backend refuse the
/// edits of the first.
#[derive(Clone)]
pub struct PagedStore(Arc<Inner>);

pub(crate) struct Inner {
    backend: Arc<dyn PageBackend>,
    prefix: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The directory as it is in the backend. `None` before it was read, and after a failure.
    directory: Option<Directory>,
    /// The open files, by number. Their names may meanwhile refer to other files.
    open: BTreeMap<u64, Weak<File>>,
    /// The file without a name that is being removed, and the paths of its pages.
    purging: Option<(u64, Vec<String>)>,
}

impl PagedStore {
    /// Creates the store below a prefix, which is a path without a trailing `/`. Reads nothing yet.
    #[must_use]
    pub fn new(backend: Arc<dyn PageBackend>, prefix: impl Into<String>) -> Self {
        Self(Arc::new(Inner { backend, prefix: prefix.into(), state: Mutex::default() }))
    }

    /// Returns the prefix of all its paths.
    #[must_use]
    pub fn prefix(&self) -> &str {
        &self.0.prefix
    }

    /// Opens a file, if it exists. All callers that open the same file share it. After a failed write the file must be
    /// opened again, and then has the content of the backend. Blocks.
    ///
    /// # Errors
    /// Errors of the backend.
    pub fn open(&self, name: &str) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        let mut state = self.0.lock();
        let Some(entry) = self.0.directory(&mut state)?.files.get(name).copied() else { return Ok(None) };
        self.0.handle(&mut state, entry).map(Some)
    }

    /// Creates an empty file, which replaces any file with this name. Blocks.
    ///
    /// # Errors
    /// Errors of the backend. An empty file may exist then.
    pub fn create(&self, name: &str) -> io::Result<Arc<dyn StorageBackend>> {
        let mut state = self.0.lock();
        let entry = Entry { number: self.0.directory(&mut state)?.next_number(), len: 0 };
        self.0.update_directory(&mut state, Vec::new(), |directory| directory.insert(name, entry))?;
        let file = self.0.handle(&mut state, entry);
        drop(state);
        self.0.purge_removed()?;
        file
    }

    /// Durably renames a file, and replaces any file with the new name. Open handles keep the replaced file. Blocks.
    ///
    /// # Errors
    /// Errors of the backend, after which the file may have its new name. [`io::ErrorKind::NotFound`] if the file does
    /// not exist.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.0.lock();
        let existing = self.0.directory(&mut state)?.files.get(from).copied();
        let Some(entry) = existing else {
            return Err(io::Error::new(io::ErrorKind::NotFound, format!("there is no file {from:?}")));
        };
        self.0.update_directory(&mut state, Vec::new(), |directory| {
            directory.files.remove(from);
            directory.insert(to, entry);
        })?;
        drop(state);
        self.0.purge_removed()
    }

    /// Removes a file, if it exists. Open handles keep it. Blocks.
    ///
    /// # Errors
    /// Errors of the backend.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        let mut state = self.0.lock();
        let Some(entry) = self.0.directory(&mut state)?.files.get(name).copied() else { return Ok(()) };
        self.0.update_directory(&mut state, Vec::new(), |directory| {
            directory.files.remove(name);
            directory.removed.insert(entry.number);
        })?;
        drop(state);
        self.0.purge_removed()
    }
}

impl Pages for Inner {
    fn get(&self, number: u64, page: u64) -> io::Result<Option<Arc<[u8]>>> {
        self.backend.get(&self.path(number, &format!("{page:x}")))
    }

    fn put(&self, number: u64, pages: Vec<(u64, Option<Arc<[u8]>>)>, len: Option<u64>) -> io::Result<()> {
        let (mut edits, mut bytes) = (Vec::new(), 0);
        for (page, value) in pages {
            let path = self.path(number, &format!("{page:x}"));
            let size = path.len() + value.as_ref().map_or(0, |value| value.len());
            // Leave room for the list of files.
            if edits.len() + 1 == MAX_EDITS || bytes + size > MAX_BYTES {
                self.backend.put(std::mem::take(&mut edits))?;
                bytes = 0;
            }
            bytes += size;
            edits.push((path, value));
        }
        // A put that does not change the length waits for no other file.
        let state = if len.is_some() { Some(self.lock()) } else { self.state.try_lock().ok() };
        match state {
            Some(mut state) if len.is_some() || state.removable().is_some() => {
                self.update_directory(&mut state, edits, |directory| {
                    let entry = directory.files.values_mut().find(|entry| entry.number == number);
                    if let (Some(entry), Some(len)) = (entry, len) {
                        entry.len = len;
                    }
                })
            }
            state => {
                drop(state);
                if edits.is_empty() { Ok(()) } else { self.backend.put(edits) }
            }
        }
    }
}

impl Inner {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the path of a page. With an empty `page`, returns the prefix of all pages of the file.
    fn path(&self, number: u64, page: &str) -> String {
        format!("{}/{number}/{page}", self.prefix)
    }

    fn directory<'a>(&self, state: &'a mut State) -> io::Result<&'a Directory> {
        let directory = match state.directory.take() {
            Some(cached) => cached,
            None => match self.backend.get(&format!("{}/files", self.prefix))? {
                Some(bytes) => Directory::decode(&bytes)?,
                None => Directory::default(),
            },
        };
        Ok(state.directory.insert(directory))
    }

    fn handle(
        self: &Arc<Self>,
        state: &mut State,
        Entry { number, len }: Entry,
    ) -> io::Result<Arc<dyn StorageBackend>> {
        let open = state.open.get(&number).and_then(Weak::upgrade).filter(|file| !file.has_failed());
        let file = match open {
            Some(file) => file,
            None => {
                let paths = self.backend.paths(&self.path(number, ""))?;
                let pages = paths.iter().filter_map(|path| u64::from_str_radix(path.rsplit('/').next()?, 16).ok());
                Arc::new(File::open(self.clone(), number, len, pages.collect())?)
            }
        };
        state.open.retain(|_, file| file.strong_count() > 0);
        state.open.insert(number, Arc::downgrade(&file));
        Ok(Arc::new(Handle::new(file)))
    }

    /// Changes the list of files together with some pages. Also deletes the pages of removed files, as far as there is
    /// room.
    fn update_directory(
        &self,
        state: &mut State,
        mut edits: Vec<Edit>,
        change: impl FnOnce(&mut Directory),
    ) -> io::Result<()> {
        let previous = self.directory(state)?.clone();
        let mut directory = previous.clone();
        change(&mut directory);
        // Files that have only just lost their names may be open.
        if let Some(number) = state.removable() {
            let paths = match state.purging.take() {
                Some((purging, paths)) if purging == number => paths,
                _ => self.backend.paths(&self.path(number, ""))?,
            };
            let mut paths = paths.into_iter();
            edits.extend(paths.by_ref().take(MAX_EDITS - 1 - edits.len()).map(|path| (path, None)));
            if paths.len() == 0 {
                directory.removed.remove(&number);
            } else {
                state.purging = Some((number, paths.collect()));
            }
        }
        if directory != previous {
            edits.push((format!("{}/files", self.prefix), Some(directory.encode().into_bytes().into())));
        }
        let result = if edits.is_empty() { Ok(()) } else { self.backend.put(edits) };
        // After a failure, the next read shows whether the change was made.
        (state.directory, state.purging) = match &result {
            Ok(()) => (Some(directory), state.purging.take()),
            Err(_) => (None, None),
        };
        result
    }

    /// Deletes the pages of all removed files that are not open.
    fn purge_removed(&self) -> io::Result<()> {
        loop {
            // Lock for each round, so that other threads can make changes in between.
            let mut state = self.lock();
            if state.removable().is_none() {
                return Ok(());
            }
            self.update_directory(&mut state, Vec::new(), |_| ())?;
        }
    }
}

impl State {
    /// Returns a removed file that is not open.
    fn removable(&self) -> Option<u64> {
        let is_closed = |number: &&u64| self.open.get(number).is_none_or(|file| file.strong_count() == 0);
        self.directory.as_ref()?.removed.iter().find(is_closed).copied()
    }
}

impl fmt::Debug for PagedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PagedStore").field("prefix", &self.0.prefix).finish_non_exhaustive()
    }
}
