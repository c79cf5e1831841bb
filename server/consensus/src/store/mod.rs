//! The storage of consensus: the log, the votes and the last snapshot in a database, with a journal for new entries.
//!
//! Everything is on the disk before it is acknowledged. New entries are written to the journal, with one sync.
//! Everything else is a commit of the database. On a disk, a commit has two phases, so that not even a damaged page can
//! bring back an older state. Every value carries a checksum. An invalid file is refused with an error that names it,
//! and stays unchanged: it may be all that is left of a cluster.
//!
//! This module stores the data of the library, and does not interpret entries.

mod ahead;
mod check;
mod fault;
mod format;
mod frame;
mod journal;
mod life;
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
use quorate_volume::{Compaction, Files};
use redb::{Database, Durability, ReadTransaction, ReadableDatabase, WriteTransaction};

use self::{
    ahead::Ahead,
    format::{COMPLETE, VERSION},
    journal::{Entries, Journal, Mark},
    source::Source,
};
pub(crate) use self::{fault::Fault, log::Log, open::Opened, tail::Pass};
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
    source: Arc<dyn Source>,
    pace: Pace,
    /// `None` after the file was closed, also for tasks that still hold the disk.
    database: RwLock<Option<Database>>,
    /// Changed only by the writer of the database.
    journal: Mutex<Journal>,
    ahead: Ahead,
    /// The committed position, if it is not written yet. It goes along with the next write: it only saves time after a
    /// restart, and is not worth a sync of its own.
    committed: Mutex<Option<LogId>>,
    /// The era whose writes from the library are accepted.
    era: AtomicU64,
    /// The first failure. After it, the database refuses everything until it is reopened.
    failed: Mutex<Option<Failure>>,
    usage: Mutex<DiskUse>,
    compaction: Mutex<Compaction>,
}

/// The settings for writes; see [`Options`].
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    blocking: bool,
    delay: Duration,
    /// Bytes of a new journal.
    journal: u64,
    /// Bytes of memory for pages.
    cache: usize,
    /// Whether a commit takes two syncs. The second one is for the record of which pages are valid.
    in_two_phases: bool,
}

/// Maximum size of a journal in a paged store, in bytes: each of its pages is read when the database is opened, one at a
/// time.
const VOLUME_JOURNAL: u64 = 1024 * 1024;

impl From<&Options> for Pace {
    fn from(options: &Options) -> Self {
        let Options { blocking, write_delay: delay, journal_bytes: journal, cache_bytes: cache, .. } = *options;
        Self { blocking, delay, journal, cache, in_two_phases: true }
    }
}

impl Pace {
    /// Returns the settings for these files. A paged store writes the record of valid pages at the end of a sync, and never
    /// shows a damaged page as a good one. So one phase is as safe as two.
    fn among(files: &Files, options: &Options) -> Self {
        let pace = Self::from(options);
        match files {
            Files::Folder(_) => pace,
            Files::Volume(_) => Self { journal: pace.journal.min(VOLUME_JOURNAL), in_two_phases: false, ..pace },
        }
    }
}

/// The failure after which the database refuses everything.
struct Failure {
    why: String,
    kind: io::ErrorKind,
}

/// The number and duration of writes since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskUse {
    /// Number of finished writes.
    pub writes: u64,
    /// Their total duration.
    pub took: Duration,
    /// The start of the write that is under way.
    pub since: Option<Instant>,
}

impl Disk {
    fn new(path: PathBuf, me: NodeId, source: Arc<dyn Source>, pace: Pace, database: Database, mark: Mark) -> Self {
        Self {
            path,
            me,
            source,
            pace,
            database: RwLock::new(Some(database)),
            journal: Mutex::new(Journal::after(mark)),
            ahead: Ahead::default(),
            committed: Mutex::default(),
            era: AtomicU64::new(0),
            failed: Mutex::default(),
            usage: Mutex::default(),
            compaction: Mutex::default(),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the first failure, if there was one.
    pub(crate) fn failure(&self) -> Option<String> {
        lock(&self.failed).as_ref().map(|failure| failure.why.clone())
    }

    /// Returns the first failure as an error with its kind.
    pub(crate) fn first_error(&self) -> Option<io::Error> {
        lock(&self.failed).as_ref().map(|failure| io::Error::new(failure.kind, failure.why.clone()))
    }

    /// Returns the number and duration of writes.
    pub(crate) fn how_used(&self) -> DiskUse {
        *lock(&self.usage)
    }

    /// Waits for the current write.
    pub(crate) fn wait(&self) -> io::Result<()> {
        let result = self.with_database(|database| Ok(database.begin_write()?.abort()?));
        result.map_err(|fault| self.failing("write", fault))
    }

    /// Moves everything into the database. After an orderly end, nothing then has to be learned again, and agents
    /// without journals can read the file.
    pub(crate) fn settle(&self) -> io::Result<()> {
        if self.failure().is_some() {
            return Ok(());
        }
        lock(&self.journal).close();
        self.write(|_| Ok(()))
    }

    /// Sends new entries to the journal from now on. After a failure, the journal is recreated. Without room for a
    /// journal, the store works without one.
    fn use_journal(&self, anew: bool) -> io::Result<()> {
        let known =
            self.source.journal()?.filter(|file| !anew && file.len().is_ok_and(|size| size == self.pace.journal));
        match known.map_or_else(|| self.source.make_journal(self.pace.journal), Ok) {
            Ok(file) => lock(&self.journal).open(file, self.pace.journal),
            Err(why) => {
                tracing::warn!(%why, "the cluster database has no journal: writes take longer");
                return Ok(());
            }
        }
        self.write(|_| Ok(()))
    }

    /// Returns unused space to the file system, if the file is much larger than `needed` bytes. Returns false if that must wait.
    pub(crate) fn reclaim_space(&self, needed: u64) -> io::Result<bool> {
        let Some(files) = self.source.folder() else { return Ok(true) };
        let (mut rule, begun) = (lock(&self.compaction), Instant::now());
        let is_needed = rule.is_needed(files.disk_bytes(FILE), needed, false);
        if !is_needed || !rule.is_allowed() {
            return Ok(!is_needed);
        }
        let compacted = self.database.write().unwrap_or_else(PoisonError::into_inner).as_mut().map(Database::compact);
        rule.record(begun, Some((files.disk_bytes(FILE), needed)));
        compacted.transpose().map(|_| true).map_err(|why| self.failing("compact", why.into()))
    }

    /// Closes the file, after the current write.
    pub(crate) fn close(&self) {
        drop(self.database.write().unwrap_or_else(PoisonError::into_inner).take());
    }

    /// Waits for the artificial delay of a write.
    async fn delay(&self) {
        if !self.pace.delay.is_zero() {
            tokio::time::sleep(self.pace.delay).await;
        }
    }

    /// Runs disk work on a blocking thread, unless that is switched off.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.delay().await;
        let disk = self.clone();
        bulk::run(self.pace.blocking, move || work(&disk)).await
    }

    /// Runs a read transaction.
    fn read<T>(&self, look: impl FnOnce(&ReadTransaction) -> Result<T, Fault>) -> io::Result<T> {
        self.with_database(|database| look(&database.begin_read()?)).map_err(|fault| self.failing("read", fault))
    }

    /// Runs a write transaction. On return, all of the change is on the disk or none of it. After an error, it is
    /// unknown which.
    fn write<T>(&self, change: impl FnOnce(&WriteTransaction) -> Result<T, Fault>) -> io::Result<T> {
        self.timed(|database| self.transact(database.begin_write()?, change))
    }

    fn timed<T>(&self, work: impl FnOnce(&Database) -> Result<T, Fault>) -> io::Result<T> {
        let begun = Instant::now();
        lock(&self.usage).since.get_or_insert(begun);
        let result = self.with_database(|database| match self.failure() {
            // The journal does not know by itself that it must not be used any more.
            Some(_) => Err(io::Error::other("an earlier write failed").into()),
            None => work(database),
        });
        let mut used = lock(&self.usage);
        *used = DiskUse { writes: used.writes + 1, took: used.took + begun.elapsed(), since: None };
        drop(used);
        result.map_err(|fault| self.failing("write", fault))
    }

    /// Like `write`, but fails unless `era` is the current era. The change may also remove entries.
    fn write_in<T>(&self, era: u64, change: impl FnOnce(&WriteTransaction) -> Result<T, Fault>) -> io::Result<T> {
        self.timed(|database| {
            // Readers also find entries in `ahead`, so it must have none that the change removes.
            self.merge(database)?;
            self.transact(database.begin_write()?, |write| self.is_valid(era).and_then(|()| change(write)))
        })
    }

    /// Fails unless this era is the current one. There is one transaction at a time, so a writer that begins a new era
    /// sees all writes of the old one.
    fn is_valid(&self, era: u64) -> Result<(), Fault> {
        if self.era.load(Ordering::SeqCst) == era { Ok(()) } else { Err(Fault::Closed) }
    }

    /// Adds entries to the log: to the journal, or to the database when the journal is full. Returns whether it is time to
    /// [merge](Self::gather) them into the database.
    fn add(&self, era: u64, entries: &Entries) -> io::Result<bool> {
        self.timed(|database| {
            let mut journal = lock(&self.journal);
            self.is_valid(era)?;
            let committed = *lock(&self.committed);
            let mut all = entries.to_vec();
            if let Some(id) = &committed {
                all.push((journal::COMMITTED, table::meta_bytes(table::COMMITTED, id)?.into()));
            }
            if !journal.write(&all)? {
                drop(journal);
                self.transact(database.begin_write()?, |write| {
                    self.is_valid(era)?;
                    insert(write, entries)
                })?;
                return Ok(false);
            }
            let are_many = self.ahead.take(all);
            let mut noted = lock(&self.committed);
            if *noted == committed {
                *noted = None;
            }
            Ok(are_many)
        })
    }

    /// Moves the entries that only the journal has into the database, to free their memory.
    fn gather(&self) -> io::Result<()> {
        self.timed(|database| self.merge(database))
    }

    /// Writes the entries that only the journal has to the database, without a sync.
    fn merge(&self, database: &Database) -> Result<(), Fault> {
        let mut write = database.begin_write()?;
        write.set_durability(Durability::None)?;
        // The lock prevents new entries meanwhile.
        let _journal = lock(&self.journal);
        let entries = self.ahead.all();
        if entries.is_empty() {
            return Ok(());
        }
        insert(&write, &entries)?;
        write.commit()?;
        self.ahead.clear();
        Ok(())
    }

    /// Makes a change, and syncs it with all unsynced data. The journal can then start its next generation.
    fn transact<T>(
        &self,
        mut write: WriteTransaction,
        change: impl FnOnce(&WriteTransaction) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        write.set_two_phase_commit(self.pace.in_two_phases);
        write.set_durability(Durability::Immediate)?;
        let mut journal = lock(&self.journal);
        insert(&write, &self.ahead.all())?;
        let (committed, next) = (lock(&self.committed).take(), journal.next());
        let mut meta = write.open_table(table::META)?;
        if let Some(committed) = committed {
            table::put_meta(&mut meta, table::COMMITTED, &committed)?;
        }
        if let Some(mark) = &next {
            table::put_meta(&mut meta, table::JOURNAL, mark)?;
            table::put_meta(&mut meta, table::FORMAT, if mark.in_use { &VERSION } else { &COMPLETE })?;
        }
        drop(meta);
        let value = change(&write)?;
        write.commit()?;
        self.ahead.clear();
        journal.synced(next);
        Ok(value)
    }

    fn with_database<T>(&self, work: impl FnOnce(&Database) -> Result<T, Fault>) -> Result<T, Fault> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        work(database.as_ref().ok_or(Fault::Closed)?)
    }

    fn failing(&self, action: &str, fault: Fault) -> io::Error {
        let closed = matches!(fault, Fault::Closed);
        let why = fault.during(action, &self.path);
        if !closed {
            // Only the first error has the cause. Later ones only say that the database refuses.
            lock(&self.failed).get_or_insert_with(|| Failure { why: why.to_string(), kind: why.kind() });
        }
        why
    }
}

/// Inserts entries of the journal into the database.
fn insert(write: &WriteTransaction, entries: &Entries) -> Result<(), Fault> {
    let (mut log, mut meta) = (write.open_table(table::LOG)?, write.open_table(table::META)?);
    for (index, bytes) in entries {
        if *index == journal::COMMITTED {
            meta.insert(table::COMMITTED, &**bytes)?;
        } else {
            log.insert(index, &**bytes)?;
        }
    }
    Ok(())
}
