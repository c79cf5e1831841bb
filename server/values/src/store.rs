//! The store of durable values: the lifecycle of its file, and access from several threads.

#[cfg(test)]
mod damage_tests;
mod file;
mod rebuild;
mod space;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod volume_tests;

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicBool},
    time::Duration,
};

use quorate_core::{
    types::WallTime,
    values::{Command, Entry, Export, Machine, Outcome, Since, StorageError, Table, Tables, TablesMut, Usage},
};
use quorate_volume::{Compaction, Files};
use redb::Database;
use tokio::sync::watch;

use self::file::File;
use crate::{
    place::Place,
    tables::{Result, Writing, error},
    view::{Pieces, View},
};

/// Name of the file.
pub const FILE: &str = "values.redb";
/// Key of the clusters to which the values belong, 16 bytes each. There are several while a cluster is formed anew.
pub(crate) const CLUSTERS: &[u8] = b"clusters";
/// Bytes of changes after which the store syncs. The pages that they replaced become free only then.
pub(crate) const UNSETTLED_BYTES: u64 = 8 * 1024 * 1024;
/// Maximum time that closing the file waits for readers.
const CLOSE_LIMIT: Duration = Duration::from_secs(5);

/// Durable values. Clones are the same store.
///
/// Calls block unless they say otherwise. Their errors name the file: [`io::ErrorKind::InvalidData`] means damage. After an error all
/// calls fail until the store is [reopened](Self::mend).
#[derive(Clone)]
pub struct Store(Arc<Inner>);

struct Inner {
    place: Place,
    /// None while the file is closed.
    file: Mutex<Option<File>>,
    usage: watch::Sender<Usage>,
    /// The first failure since the file was opened.
    failure: watch::Sender<Option<StorageError>>,
    compaction: Mutex<Compaction>,
    is_compacting: AtomicBool,
    /// The last failure of a copy from another node, until it is reported.
    copy_failure: Mutex<Option<String>>,
}

#[allow(clippy::missing_errors_doc)]
impl Store {
    /// Opens the values among the files of a node, and makes the file if there is none. The caches may take `cache_bytes`.
    pub fn open(files: impl Into<Files>, cache_bytes: usize) -> io::Result<Self> {
        Self::at(Place { files: Some(files.into()), name: FILE.into(), cache_bytes })
    }

    /// Makes a store without a file, for tests.
    pub fn in_memory() -> io::Result<Self> {
        Self::at(Place { files: None, name: FILE.into(), cache_bytes: 16 * 1024 * 1024 })
    }

    fn at(place: Place) -> io::Result<Self> {
        [place.spare(), place.rebuild()].iter().for_each(Place::remove);
        let make = || place.spare().make().and_then(|database| place.take(&place.spare()).map(|()| database));
        let file = place.open().and_then(|known| File::load(known.map_or_else(make, Ok)?, &place));
        let file = file.map_err(|why| place.named(why))?;
        let (usage, file) = (watch::Sender::new(file.machine.usage()), Mutex::new(Some(file)));
        let (failure, compaction, is_compacting, copy_failure) = Default::default();
        Ok(Self(Arc::new(Inner { place, file, usage, failure, compaction, is_compacting, copy_failure })))
    }

    pub(crate) fn place(&self) -> &Place {
        &self.0.place
    }

    fn lock(&self) -> MutexGuard<'_, Option<File>> {
        self.0.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a failure of the file.
    pub(crate) fn checked<T>(&self, result: Result<T>) -> io::Result<T> {
        result.map_err(|why| {
            self.0.failure.send_if_modified(|first| first.is_none() && first.replace(why.clone()).is_none());
            self.0.place.named(why)
        })
    }

    fn with_file<T>(&self, work: impl FnOnce(&mut File) -> Result<T>) -> io::Result<T> {
        let mut file = self.lock();
        if let Some(why) = self.0.failure.borrow().clone() {
            return Err(self.0.place.named(why));
        }
        let file = file.as_mut().ok_or_else(|| self.0.place.named(StorageError::Io("it is closed".into())))?;
        let result = self.checked(work(file))?;
        let usage = file.machine.usage();
        self.0.usage.send_if_modified(|known| std::mem::replace(known, usage) != usage);
        Ok(result)
    }

    /// Returns the uids of the clusters that the values belong to, the oldest first.
    pub fn clusters(&self) -> io::Result<Vec<[u8; 16]>> {
        self.consult(|_, tables| Ok(tables.get(Table::Meta, CLUSTERS)?.unwrap_or_default().as_chunks().0.to_vec()))
    }

    fn set_clusters(&self, clusters: &[[u8; 16]], skip: Option<WallTime>) -> io::Result<()> {
        self.with_file(|file| {
            file.commit()?;
            let mut tables = Writing::begin(&file.database)?;
            file.changed_rows = None;
            skip.into_iter().for_each(|now| file.machine.skip_revisions(now));
            file.machine.flush(&mut tables)?;
            tables.insert(Table::Meta, CLUSTERS, &clusters.concat())?;
            tables.sync()
        })
    }

    /// Assigns the values to this cluster. Values of another cluster are removed.
    pub fn begin(&self, cluster: [u8; 16], now: WallTime) -> io::Result<()> {
        match self.clusters()?.as_slice() {
            [only] if *only == cluster => Ok(()),
            // The lost majority may have issued revisions that a forced cluster does not know (D4).
            known if known.contains(&cluster) => self.set_clusters(&[cluster], (known[0] != cluster).then_some(now)),
            _ => self.receive()?.install(cluster),
        }
    }

    /// Lets the values also belong to a cluster that is being formed from them.
    pub fn also_of(&self, cluster: [u8; 16]) -> io::Result<()> {
        let others = self.clusters()?.into_iter().filter(|known| *known != cluster);
        self.set_clusters(&others.chain([cluster]).collect::<Vec<_>>(), None)
    }

    /// Applies an entry of the log. After a failure, earlier entries may have to be applied again.
    pub fn apply(&self, entry: Entry, command: Command<'_>) -> io::Result<Outcome> {
        let (outcome, unsettled) = self.with_file(|file| Ok((file.apply(entry, command)?, file.unsettled)))?;
        // A cleanup replaces many scattered pages.
        if unsettled > UNSETTLED_BYTES || matches!(command, Command::Cleanup(_)) && self.spare_bytes() == 0 {
            self.settle()?;
        }
        Ok(outcome)
    }

    /// Calls the state machine for a decision of the leader.
    pub fn consult<T>(&self, call: impl FnOnce(&mut Machine, &dyn Tables) -> Result<T>) -> io::Result<T> {
        self.with_file(|file| file.consult(call))
    }

    /// Waits until all applied entries are on the disk.
    pub fn settle(&self) -> io::Result<()> {
        // The transaction waits for an earlier sync, which may still be under way. It begins before the next batch does, which may
        // stay open for long. Readers do not wait for it.
        let (_database, tables, unsettled) = self.with_file(|file| {
            file.commit()?;
            Ok((file.database.clone(), Writing::begin(&file.database)?, std::mem::take(&mut file.unsettled)))
        })?;
        self.checked(if unsettled == 0 { tables.0.abort().map_err(error) } else { tables.sync() })
    }

    /// Syncs the file also without changes, which notices a file that was cut short.
    pub fn verify_length(&self) -> io::Result<()> {
        self.with_file(|file| {
            file.unsettled += 1;
            Ok(())
        })?;
        self.settle()
    }

    /// Closes the file for all clones. Waits up to 5 s for readers.
    pub fn close(&self) {
        let file = self.lock().take();
        if let Some(mut file) = file {
            file.exclusive(CLOSE_LIMIT);
        }
    }

    /// Returns a snapshot of the values.
    pub fn view(&self) -> io::Result<View> {
        self.with_file(|file| {
            let revision = file.machine.usage().revision;
            Ok(View { tables: file.read()?, revision, store: self.clone(), _database: file.database.clone() })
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
        let first = self.0.failure.subscribe().wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        first.map_or_else(|| io::ErrorKind::NotConnected.into(), |why| self.0.place.named(why))
    }

    /// Returns why a copy from another node has failed since the last call. Does not block.
    #[must_use]
    pub fn take_copy_failure(&self) -> Option<String> {
        self.0.copy_failure.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    pub(crate) fn note_copy_failure(&self, why: &io::Error) {
        *self.0.copy_failure.lock().unwrap_or_else(PoisonError::into_inner) = Some(why.to_string());
    }

    /// Returns the changes after a revision, up to about `bytes` bytes.
    pub fn since(&self, revision: u64, bytes: usize) -> io::Result<Since> {
        self.with_file(|file| Ok(file.machine.since(revision, bytes)))?
            .map_or_else(|| self.view()?.since(revision, bytes), Ok)
    }

    /// Returns the same if that needs no waiting.
    #[must_use]
    pub fn try_since(&self, revision: u64, bytes: usize) -> Option<Since> {
        self.0.file.try_lock().ok()?.as_ref()?.machine.since(revision, bytes)
    }

    /// Reopens the file if it has failed. Needs no disk space. Fails while a reader still uses the file.
    pub fn mend(&self) -> io::Result<()> {
        let (mut file, place) = (self.lock(), &self.0.place);
        let (Some(files), Some(failure)) = (&place.files, self.0.failure.borrow().clone()) else { return Ok(()) };
        if file.as_mut().is_some_and(|file| file.exclusive(Duration::ZERO).is_none()) {
            return Err(place.named(StorageError::Io(format!("it is still being read after this failure: {failure}"))));
        }
        *file = None;
        if !matches!(failure, StorageError::Damaged(_)) {
            files.rewrite(FILE)?;
        }
        let missing = || StorageError::Damaged("it is missing".into());
        let opened = place.open().and_then(|known| File::load(known.ok_or_else(missing)?, place));
        self.set_file(&mut file, opened.map_err(|why| place.named(why))?);
        Ok(())
    }

    /// Replaces the values by those in the temporary file.
    pub(crate) fn replace(&self, database: Database) -> io::Result<()> {
        let new = File::load(database, &self.0.place).map_err(|why| self.0.place.spare().named(why))?;
        let mut file = self.lock();
        self.checked(self.0.place.take(&self.0.place.spare()))?;
        self.set_file(&mut file, new);
        Ok(())
    }

    fn set_file(&self, slot: &mut Option<File>, file: File) {
        self.0.usage.send_replace(slot.insert(file).machine.usage());
        self.0.failure.send_replace(None);
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("place", &self.0.place).finish_non_exhaustive()
    }
}
