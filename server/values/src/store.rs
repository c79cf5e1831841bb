//! The store of durable values: the lifecycle of its file, and access from several threads.

#[cfg(test)]
mod damage_tests;
mod file;
#[cfg(test)]
mod paged_store_tests;
mod rebuild;
mod space;
#[cfg(test)]
mod tests;

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicBool},
    time::Duration,
};

use quorate_core::{
    types::WallTime,
    values::{
        ChangesSince, Command, Entry, Export, Machine, Outcome, StorageError, Table, Tables, TablesMut, Usage, etcd,
    },
};
use quorate_paged_store::{CompactionPolicy, Files};
use redb::Database;
use tokio::sync::watch;

use self::file::OpenFile;
use crate::{
    location::FileLocation,
    tables::{Result, WriteTables, storage_error},
    view::{Pieces, View},
};

/// Name of the file.
pub const FILE: &str = "values.redb";
/// Key of the clusters to which the values belong, 16 bytes each. There are several while a cluster is formed anew.
pub(crate) const CLUSTERS_KEY: &[u8] = b"clusters";
/// Bytes of changes after which the store syncs. The pages that they replaced become free only then.
pub(crate) const MAX_UNSYNCED_BYTES: u64 = 8 * 1024 * 1024;
/// Maximum time that closing the file waits for readers.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Durable values. Clones are the same store.
///
/// Calls block unless they say otherwise. Their errors name the file: [`io::ErrorKind::InvalidData`] means damage. After an error all
/// calls fail until the store is [reopened](Self::reopen).
#[derive(Clone)]
pub struct Store(Arc<Inner>);

struct Inner {
    location: FileLocation,
    /// None while the file is closed.
    file: Mutex<Option<OpenFile>>,
    usage: watch::Sender<Usage>,
    /// The first failure since the file was opened.
    failure: watch::Sender<Option<StorageError>>,
    compaction: Mutex<CompactionPolicy>,
    is_compacting: AtomicBool,
    /// The last failure of a copy from another node, until it is reported.
    copy_failure: Mutex<Option<String>>,
}

#[allow(clippy::missing_errors_doc)]
impl Store {
    /// Opens the values among the files of a node, and makes the file if there is none. The caches may take `cache_bytes`.
    pub fn open(files: impl Into<Files>, cache_bytes: usize) -> io::Result<Self> {
        Self::open_at(FileLocation { files: Some(files.into()), name: FILE.into(), cache_bytes })
    }

    /// Makes a store without a file, for tests.
    pub fn in_memory() -> io::Result<Self> {
        Self::open_at(FileLocation { files: None, name: FILE.into(), cache_bytes: 16 * 1024 * 1024 })
    }

    fn open_at(location: FileLocation) -> io::Result<Self> {
        [location.temporary(), location.for_rebuild()].iter().for_each(FileLocation::remove);
        let create = || {
            location
                .temporary()
                .create()
                .and_then(|database| location.rename_from(&location.temporary()).map(|()| database))
        };
        let file = location.open().and_then(|existing| OpenFile::load(existing.map_or_else(create, Ok)?, &location));
        let file = file.map_err(|error| location.with_path(error))?;
        let (usage, file) = (watch::Sender::new(file.machine.usage()), Mutex::new(Some(file)));
        let (failure, compaction, is_compacting, copy_failure) = Default::default();
        Ok(Self(Arc::new(Inner { location, file, usage, failure, compaction, is_compacting, copy_failure })))
    }

    pub(crate) fn location(&self) -> &FileLocation {
        &self.0.location
    }

    fn lock(&self) -> MutexGuard<'_, Option<OpenFile>> {
        self.0.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a failure of the file.
    pub(crate) fn record_failure<T>(&self, result: Result<T>) -> io::Result<T> {
        result.map_err(|error| {
            self.0.failure.send_if_modified(|first| first.is_none() && first.replace(error.clone()).is_none());
            self.0.location.with_path(error)
        })
    }

    fn with_file<T>(&self, work: impl FnOnce(&mut OpenFile) -> Result<T>) -> io::Result<T> {
        let mut file = self.lock();
        if let Some(error) = self.0.failure.borrow().clone() {
            return Err(self.0.location.with_path(error));
        }
        let file = file.as_mut().ok_or_else(|| self.0.location.with_path(StorageError::Io("it is closed".into())))?;
        let result = self.record_failure(work(file))?;
        let usage = file.machine.usage();
        self.0.usage.send_if_modified(|previous| std::mem::replace(previous, usage) != usage);
        Ok(result)
    }

    /// Returns the uids of the clusters that the values belong to, the oldest first.
    pub fn clusters(&self) -> io::Result<Vec<[u8; 16]>> {
        self.with_machine(|_, tables| {
            Ok(tables.get(Table::Meta, CLUSTERS_KEY)?.unwrap_or_default().as_chunks().0.to_vec())
        })
    }

    fn set_clusters(&self, clusters: &[[u8; 16]], skip_to: Option<WallTime>) -> io::Result<()> {
        self.with_file(|file| {
            file.commit()?;
            let mut tables = WriteTables::begin(&file.database)?;
            file.changed_rows = None;
            if let Some(now) = skip_to {
                file.machine.skip_revisions(now);
                Machine::end_etcd_renewals(&mut tables)?;
            }
            file.machine.flush(&mut tables)?;
            tables.insert(Table::Meta, CLUSTERS_KEY, &clusters.concat())?;
            tables.sync()
        })
    }

    /// Assigns the values to this cluster. Values of another cluster are removed.
    pub fn assign_cluster(&self, cluster: [u8; 16], now: WallTime) -> io::Result<()> {
        match self.clusters()?.as_slice() {
            [only] if *only == cluster => Ok(()),
            // The lost majority may have issued revisions that a forced cluster does not know (D4).
            known if known.contains(&cluster) => self.set_clusters(&[cluster], (known[0] != cluster).then_some(now)),
            _ => self.receive()?.install(cluster),
        }
    }

    /// Lets the values also belong to a cluster that is being formed from them.
    pub fn add_cluster(&self, cluster: [u8; 16]) -> io::Result<()> {
        let others = self.clusters()?.into_iter().filter(|known| *known != cluster);
        self.set_clusters(&others.chain([cluster]).collect::<Vec<_>>(), None)
    }

    /// Applies an entry of the log. After a failure, earlier entries may have to be applied again.
    pub fn apply(&self, entry: Entry, command: Command<'_>) -> io::Result<Outcome> {
        let (outcome, unsynced_bytes) =
            self.with_file(|file| Ok((file.apply(entry, command)?, file.unsynced_bytes)))?;
        // A cleanup replaces many scattered pages.
        if unsynced_bytes > MAX_UNSYNCED_BYTES || matches!(command, Command::Cleanup(_)) && self.available_bytes() == 0
        {
            self.sync()?;
        }
        Ok(outcome)
    }

    /// Applies an entry of `bytes` bytes that changes the keys of etcd's clients, like [`Self::apply`].
    pub fn apply_etcd(
        &self,
        entry: Entry,
        change: &etcd::Change,
        bytes: u64,
    ) -> io::Result<std::result::Result<etcd::Receipt, etcd::Error>> {
        let (result, unsynced_bytes) =
            self.with_file(|file| Ok((file.apply_etcd(entry, change, bytes)?, file.unsynced_bytes)))?;
        if unsynced_bytes > MAX_UNSYNCED_BYTES {
            self.sync()?;
        }
        Ok(result)
    }

    /// Calls the state machine for a decision of the leader.
    pub fn with_machine<T>(&self, call: impl FnOnce(&mut Machine, &dyn Tables) -> Result<T>) -> io::Result<T> {
        self.with_file(|file| file.with_machine(call))
    }

    /// Waits until all applied entries are on the disk.
    pub fn sync(&self) -> io::Result<()> {
        // The transaction waits for an earlier sync, which may still be under way. It begins before the next batch does, which may
        // stay open for long. Readers do not wait for it.
        let (_database, tables, unsynced_bytes) = self.with_file(|file| {
            file.commit()?;
            Ok((file.database.clone(), WriteTables::begin(&file.database)?, std::mem::take(&mut file.unsynced_bytes)))
        })?;
        self.record_failure(if unsynced_bytes == 0 { tables.0.abort().map_err(storage_error) } else { tables.sync() })
    }

    /// Syncs the file also without changes, which notices a file that was cut short.
    pub fn verify_length(&self) -> io::Result<()> {
        self.with_file(|file| {
            file.unsynced_bytes += 1;
            Ok(())
        })?;
        self.sync()
    }

    /// Closes the file for all clones. Waits up to 5 s for readers.
    pub fn close(&self) {
        let file = self.lock().take();
        if let Some(mut file) = file {
            file.wait_exclusive(CLOSE_TIMEOUT);
        }
    }

    /// Returns a snapshot of the values.
    pub fn view(&self) -> io::Result<View> {
        self.with_file(|file| {
            let Usage { revision, etcd, .. } = file.machine.usage();
            Ok(View { tables: file.read()?, revision, etcd, store: self.clone(), _database: file.database.clone() })
        })
    }

    /// Returns a complete snapshot in pieces, for another node.
    pub fn pieces(&self) -> io::Result<Pieces> {
        Ok(Arc::new(self.view()?).pieces(Export::for_peer()))
    }

    /// Returns the amount of data. Does not block.
    #[must_use]
    pub fn usage(&self) -> Usage {
        *self.0.usage.borrow()
    }

    /// Returns a receiver for changes of the amount of data.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Usage> {
        self.0.usage.subscribe()
    }

    /// Waits until the store fails and needs repair, and returns the cause.
    pub async fn failure(&self) -> io::Error {
        let first = self.0.failure.subscribe().wait_for(Option::is_some).await.ok().and_then(|error| error.clone());
        first.map_or_else(|| io::ErrorKind::NotConnected.into(), |error| self.0.location.with_path(error))
    }

    /// Returns why a copy from another node has failed since the last call. Does not block.
    #[must_use]
    pub fn take_copy_failure(&self) -> Option<String> {
        self.0.copy_failure.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    pub(crate) fn record_copy_failure(&self, error: &io::Error) {
        *self.0.copy_failure.lock().unwrap_or_else(PoisonError::into_inner) = Some(error.to_string());
    }

    /// Returns the changes after a revision, up to about `bytes` bytes.
    pub fn since(&self, revision: u64, bytes: usize) -> io::Result<ChangesSince> {
        self.with_file(|file| Ok(file.machine.changes_since(revision, bytes)))?
            .map_or_else(|| self.view()?.since(revision, bytes), Ok)
    }

    /// Returns the same if that needs no waiting.
    #[must_use]
    pub fn try_since(&self, revision: u64, bytes: usize) -> Option<ChangesSince> {
        self.0.file.try_lock().ok()?.as_ref()?.machine.changes_since(revision, bytes)
    }

    /// Reopens the file if it has failed. Needs no disk space. Fails while a reader still uses the file.
    pub fn reopen(&self) -> io::Result<()> {
        let (mut file, location) = (self.lock(), &self.0.location);
        let (Some(files), Some(failure)) = (&location.files, self.0.failure.borrow().clone()) else { return Ok(()) };
        if file.as_mut().is_some_and(|file| file.wait_exclusive(Duration::ZERO).is_none()) {
            return Err(
                location.with_path(StorageError::Io(format!("it is still being read after this failure: {failure}")))
            );
        }
        *file = None;
        if !matches!(failure, StorageError::Damaged(_)) {
            files.rewrite(FILE)?;
        }
        let missing = || StorageError::Damaged("it is missing".into());
        let opened = location.open().and_then(|existing| OpenFile::load(existing.ok_or_else(missing)?, location));
        self.set_file(&mut file, opened.map_err(|error| location.with_path(error))?);
        Ok(())
    }

    /// Replaces the values by those in the temporary file.
    pub(crate) fn replace(&self, database: Database) -> io::Result<()> {
        let new =
            OpenFile::load(database, &self.0.location).map_err(|error| self.0.location.temporary().with_path(error))?;
        let mut file = self.lock();
        self.record_failure(self.0.location.rename_from(&self.0.location.temporary()))?;
        self.set_file(&mut file, new);
        Ok(())
    }

    fn set_file(&self, slot: &mut Option<OpenFile>, file: OpenFile) {
        self.0.usage.send_replace(slot.insert(file).machine.usage());
        self.0.failure.send_replace(None);
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("place", &self.0.location).finish_non_exhaustive()
    }
}
