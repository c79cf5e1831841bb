//! The storage of consensus: the log, the votes and the last snapshot in a database, with a journal for new entries.
//!
//! Everything is on the disk before it is acknowledged. New entries are written to the journal, with one sync.
//! Everything else is a commit of the database. On a disk, a commit has two phases, so that not even a damaged page can
//! bring back an older state. Every value carries a checksum. An invalid file is refused with an error that names it,
//! and stays unchanged: it may be all that is left of a cluster.
//!
//! This module stores the data of the library, and does not interpret entries.

mod buffer;
mod check;
mod fault;
mod format;
mod frame;
mod journal;
mod lifecycle;
mod log;
mod open;
mod overlay;
mod snapshot;
mod source;
mod table;
mod tail;
#[cfg(test)]
mod tests;
mod watermark;

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError, RwLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use quorate_core::types::NodeId;
use quorate_paged_store::{CompactionPolicy, Files};
use redb::{CompactionMode, Database, Durability, ReadTransaction, ReadableDatabase, WriteTransaction};

use self::{
    buffer::JournalBuffer,
    format::{CLOSED_FORMAT, JOURNAL_FORMAT},
    journal::{Entries, Journal, JournalMark},
    source::StorageSource,
};
pub(crate) use self::{fault::StoreError, log::LogStore, open::OpenedDisk, tail::DiskWriter, watermark::Watermark};
pub use self::{
    format::{FILE, JOURNAL, WATERMARK},
    open::cluster_in,
    source::Backends,
    watermark::{Position, watermark_in},
};
use crate::{bulk, lock::lock, options::Options, raft::LogId};

/// The open file.
pub(crate) struct Disk {
    path: PathBuf,
    me: NodeId,
    source: Arc<dyn StorageSource>,
    config: DiskConfig,
    /// `None` after the file was closed, also for tasks that still hold the disk.
    database: RwLock<Option<Database>>,
    /// Changed only by the writer of the database.
    journal: Mutex<Journal>,
    buffer: JournalBuffer,
    /// The committed position, if it is not written yet. It goes along with the next write: it only saves time after a
    /// restart, and is not worth a sync of its own.
    committed: Mutex<Option<LogId>>,
    /// The era whose writes from the library are accepted.
    era: AtomicU64,
    /// The first failure. After it, the database refuses everything until it is reopened.
    failure: Mutex<Option<Failure>>,
    stats: Mutex<DiskStats>,
    compaction: Mutex<CompactionPolicy>,
}

/// The settings for writes; see [`Options`].
#[derive(Clone, Copy)]
pub(crate) struct DiskConfig {
    blocking: bool,
    write_delay: Duration,
    /// Bytes of a new journal.
    journal_bytes: u64,
    /// Bytes of memory for pages.
    cache_bytes: usize,
    /// Whether a commit takes two syncs. The second one is for the record of which pages are valid.
    two_phase_commit: bool,
}

/// Maximum size of a journal in a paged store, in bytes: each of its pages is read when the database is opened, one at a
/// time.
const MAX_PAGED_JOURNAL_BYTES: u64 = 1024 * 1024;

impl From<&Options> for DiskConfig {
    fn from(options: &Options) -> Self {
        let Options { blocking, write_delay: delay, journal_bytes: journal, cache_bytes: cache, .. } = *options;
        Self { blocking, write_delay: delay, journal_bytes: journal, cache_bytes: cache, two_phase_commit: true }
    }
}

impl DiskConfig {
    /// Returns the settings for these files. A paged store writes the record of valid pages at the end of a sync, and never
    /// shows a damaged page as a good one. So one phase is as safe as two.
    fn for_files(files: &Files, options: &Options) -> Self {
        let config = Self::from(options);
        match files {
            Files::Folder(_) => config,
            Files::Paged(_) => Self {
                journal_bytes: config.journal_bytes.min(MAX_PAGED_JOURNAL_BYTES),
                two_phase_commit: false,
                ..config
            },
        }
    }
}

/// The failure after which the database refuses everything.
struct Failure {
    reason: String,
    kind: io::ErrorKind,
}

/// The number and duration of writes since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskStats {
    /// Number of finished writes.
    pub writes: u64,
    /// Their total duration.
    pub total_time: Duration,
    /// The start of the write that is under way.
    pub pending_since: Option<Instant>,
}

impl Disk {
    fn new(
        path: PathBuf,
        me: NodeId,
        source: Arc<dyn StorageSource>,
        config: DiskConfig,
        database: Database,
        mark: JournalMark,
    ) -> Self {
        Self {
            path,
            me,
            source,
            config,
            database: RwLock::new(Some(database)),
            journal: Mutex::new(Journal::new(mark)),
            buffer: JournalBuffer::default(),
            committed: Mutex::default(),
            era: AtomicU64::new(0),
            failure: Mutex::default(),
            stats: Mutex::default(),
            compaction: Mutex::default(),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the watermark, if the files have one.
    pub(crate) fn watermark(&self) -> Option<Watermark> {
        lock(&self.journal).watermark.clone()
    }

    /// Returns the first failure, if there was one.
    pub(crate) fn failure(&self) -> Option<String> {
        lock(&self.failure).as_ref().map(|failure| failure.reason.clone())
    }

    /// Returns the first failure as an error with its kind.
    pub(crate) fn first_error(&self) -> Option<io::Error> {
        lock(&self.failure).as_ref().map(|failure| io::Error::new(failure.kind, failure.reason.clone()))
    }

    /// Returns the number and duration of writes.
    pub(crate) fn stats(&self) -> DiskStats {
        *lock(&self.stats)
    }

    /// Waits for the current write.
    pub(crate) fn wait_for_write(&self) -> io::Result<()> {
        let result = self.with_database(|database| Ok(database.begin_write()?.abort()?));
        result.map_err(|error| self.record_failure("write", error))
    }

    /// Moves everything into the database. After an orderly end, nothing then has to be learned again, and agents
    /// without journals can read the file.
    pub(crate) fn checkpoint(&self) -> io::Result<()> {
        if self.failure().is_some() {
            return Ok(());
        }
        lock(&self.journal).close();
        self.write(|_| Ok(()))
    }

    /// Sends new entries to the journal from now on. After a failure, the journal is recreated. Without room for a
    /// journal, the store works without one.
    fn enable_journal(&self, recreate: bool) -> io::Result<()> {
        let existing = self
            .source
            .journal()?
            .filter(|file| !recreate && file.len().is_ok_and(|size| size == self.config.journal_bytes));
        match existing.map_or_else(|| self.source.create_journal(self.config.journal_bytes), Ok) {
            Ok(file) => lock(&self.journal).open(file, self.config.journal_bytes),
            Err(why) => {
                tracing::warn!(%why, "the cluster database has no journal: writes take longer");
                return Ok(());
            }
        }
        self.write(|_| Ok(()))?;
        if self.cluster()?.is_some() { self.allocate_journal() } else { Ok(()) }
    }

    /// Gives the journal its space. Only a voter needs that, so most nodes of a large cluster start without writing megabytes.
    fn allocate_journal(&self) -> io::Result<()> {
        if self.source.folder().is_none() {
            return Ok(());
        }
        let Err(why) = lock(&self.journal).allocate() else { return Ok(()) };
        tracing::warn!(%why, "the cluster database has no journal: writes take longer");
        self.checkpoint()
    }

    /// Returns unused space to the file system, if the file is much larger than `needed_bytes` bytes. Returns false if that must wait.
    pub(crate) fn reclaim_space(&self, needed_bytes: u64) -> io::Result<bool> {
        let Some(files) = self.source.folder() else { return Ok(true) };
        let (mut policy, start) = (lock(&self.compaction), Instant::now());
        let is_needed = policy.is_needed(files.disk_bytes(FILE), needed_bytes, false);
        if !is_needed || !policy.is_allowed() {
            return Ok(!is_needed);
        }
        let compacted = self
            .database
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .as_mut()
            .map(|database| database.compact(CompactionMode::Balanced));
        policy.record(start, Some((files.disk_bytes(FILE), needed_bytes)));
        compacted.transpose().map(|_| true).map_err(|error| self.record_failure("compact", error.into()))
    }

    /// Closes the file, after the current write.
    pub(crate) fn close(&self) {
        drop(self.database.write().unwrap_or_else(PoisonError::into_inner).take());
    }

    /// Waits for the artificial delay of a write.
    async fn delay(&self) {
        if !self.config.write_delay.is_zero() {
            tokio::time::sleep(self.config.write_delay).await;
        }
    }

    /// Runs disk work on a blocking thread, unless that is switched off.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.delay().await;
        let disk = self.clone();
        bulk::run(self.config.blocking, move || work(&disk)).await
    }

    /// Runs a read transaction.
    fn read<T>(&self, reader: impl FnOnce(&ReadTransaction) -> Result<T, StoreError>) -> io::Result<T> {
        self.with_database(|database| reader(&database.begin_read()?))
            .map_err(|error| self.record_failure("read", error))
    }

    /// Runs a write transaction. On return, all of the change is on the disk or none of it. After an error, it is
    /// unknown which.
    fn write<T>(&self, change: impl FnOnce(&WriteTransaction) -> Result<T, StoreError>) -> io::Result<T> {
        self.timed_write(|database| self.transact(database.begin_write()?, change))
    }

    fn timed_write<T>(&self, work: impl FnOnce(&Database) -> Result<T, StoreError>) -> io::Result<T> {
        let start = Instant::now();
        lock(&self.stats).pending_since.get_or_insert(start);
        let result = self.with_database(|database| match self.failure() {
            // The journal does not know by itself that it must not be used any more.
            Some(_) => Err(io::Error::other("an earlier write failed").into()),
            None => work(database),
        });
        let mut stats = lock(&self.stats);
        *stats =
            DiskStats { writes: stats.writes + 1, total_time: stats.total_time + start.elapsed(), pending_since: None };
        drop(stats);
        result.map_err(|error| self.record_failure("write", error))
    }

    /// Like `write`, but fails unless `era` is the current era. The change may also remove entries.
    fn write_in_era<T>(
        &self,
        era: u64,
        change: impl FnOnce(&WriteTransaction) -> Result<T, StoreError>,
    ) -> io::Result<T> {
        self.timed_write(|database| {
            // Readers also find entries in `buffer`, so it must have none that the change removes.
            self.merge(database)?;
            self.transact(database.begin_write()?, |write| self.check_era(era).and_then(|()| change(write)))
        })
    }

    /// Fails unless this era is the current one. There is one transaction at a time, so a writer that begins a new era
    /// sees all writes of the old one.
    fn check_era(&self, era: u64) -> Result<(), StoreError> {
        if self.era.load(Ordering::SeqCst) == era { Ok(()) } else { Err(StoreError::Closed) }
    }

    /// Adds entries to the log: to the journal, or to the database when the journal is full. Returns whether it is time to
    /// [merge](Self::merge_buffer) them into the database.
    fn append(&self, era: u64, entries: &Entries) -> io::Result<bool> {
        self.timed_write(|database| {
            let mut journal = lock(&self.journal);
            self.check_era(era)?;
            let committed = *lock(&self.committed);
            let mut records = entries.to_vec();
            if let Some(id) = &committed {
                records.push((journal::COMMITTED_INDEX, table::encode_meta(table::COMMITTED, id)?.into()));
            }
            if !journal.write(&records)? {
                drop(journal);
                self.transact(database.begin_write()?, |write| {
                    self.check_era(era)?;
                    insert_entries(write, entries)
                })?;
                return Ok(false);
            }
            let is_buffer_full = self.buffer.append(records);
            let mut unsaved = lock(&self.committed);
            if *unsaved == committed {
                *unsaved = None;
            }
            Ok(is_buffer_full)
        })
    }

    /// Moves the entries that only the journal has into the database, to free their memory.
    fn merge_buffer(&self) -> io::Result<()> {
        self.timed_write(|database| self.merge(database))
    }

    /// Writes the entries that only the journal has to the database, without a sync.
    fn merge(&self, database: &Database) -> Result<(), StoreError> {
        let mut write = database.begin_write()?;
        write.set_durability(Durability::None)?;
        // The lock prevents new entries meanwhile.
        let _journal = lock(&self.journal);
        let entries = self.buffer.all();
        if entries.is_empty() {
            return Ok(());
        }
        insert_entries(&write, &entries)?;
        write.commit()?;
        self.buffer.clear();
        Ok(())
    }

    /// Makes a change, and syncs it with all unsynced data. The journal can then start its next generation.
    fn transact<T>(
        &self,
        mut write: WriteTransaction,
        change: impl FnOnce(&WriteTransaction) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        write.set_two_phase_commit(self.config.two_phase_commit);
        write.set_durability(Durability::Immediate)?;
        let mut journal = lock(&self.journal);
        insert_entries(&write, &self.buffer.all())?;
        let (committed, next) = (lock(&self.committed).take(), journal.next_mark());
        let mut meta = write.open_table(table::META)?;
        if let Some(committed) = committed {
            table::put_meta(&mut meta, table::COMMITTED, &committed)?;
        }
        if let Some(mark) = &next {
            table::put_meta(&mut meta, table::JOURNAL, mark)?;
            table::put_meta(&mut meta, table::FORMAT, if mark.in_use { &JOURNAL_FORMAT } else { &CLOSED_FORMAT })?;
        }
        drop(meta);
        let value = change(&write)?;
        write.commit()?;
        self.buffer.clear();
        journal.on_synced(next);
        Ok(value)
    }

    fn with_database<T>(&self, work: impl FnOnce(&Database) -> Result<T, StoreError>) -> Result<T, StoreError> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        work(database.as_ref().ok_or(StoreError::Closed)?)
    }

    fn record_failure(&self, action: &str, error: StoreError) -> io::Error {
        let is_closed = matches!(error, StoreError::Closed);
        let io_error = error.into_io_error(action, &self.path);
        if !is_closed {
            // Only the first error has the cause. Later ones only say that the database refuses.
            lock(&self.failure).get_or_insert_with(|| Failure { reason: io_error.to_string(), kind: io_error.kind() });
        }
        io_error
    }
}

/// Inserts entries of the journal into the database.
fn insert_entries(write: &WriteTransaction, entries: &Entries) -> Result<(), StoreError> {
    let (mut log, mut meta) = (write.open_table(table::LOG)?, write.open_table(table::META)?);
    for (index, bytes) in entries {
        if *index == journal::COMMITTED_INDEX {
            meta.insert(table::COMMITTED, &**bytes)?;
        } else {
            log.insert(index, &**bytes)?;
        }
    }
    Ok(())
}
