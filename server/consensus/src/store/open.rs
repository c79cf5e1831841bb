//! Opens the database file: checks it first, and only then lets the database write to it.
//!
//! The check goes through an overlay, because the database writes to a file while it opens it. So a defect is found
//! before anything has changed. A new file is created under another name and renamed when it is complete, so that there
//! is never a partial one.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::PathBuf,
    sync::{Arc, PoisonError},
};

use quorate_core::types::NodeId;
use quorate_volume::{Checked, Files, spare};
use redb::{Database, Durability, ReadableDatabase, StorageBackend};

use super::{
    Disk, Pace, check,
    fault::Fault,
    format::{self, COMPLETE, FILE, WATERMARK},
    insert,
    journal::{self, Journal, Mark},
    overlay::Overlay,
    source::{Backends, Source},
    table::{self, CLUSTER, FORMAT, JOURNAL, LOG, META, NODE, OPENED, SNAPSHOT},
    watermark::{self, Position, Watermark},
};
use crate::{error::OpenError, ids::ClusterUid, lock::lock, options::Options, raft::Peer};

/// An opened database, and the metadata that the caller needs.
pub(crate) struct Opened {
    pub disk: Disk,
    /// How often the file was opened, this time included.
    pub times: u32,
    /// The cluster that the node takes part in.
    pub cluster: Option<ClusterUid>,
}

/// The parameters for opening the database.
pub(super) struct Door<'a> {
    pub path: PathBuf,
    pub me: NodeId,
    pub pace: Pace,
    /// The caller's copy of the watermark.
    pub watermark: Position,
    /// Tests whether the state machine accepts a snapshot.
    pub restore: &'a mut dyn FnMut(&[u8]) -> Result<(), String>,
}

impl Opened {
    /// Opens the database among the files of the node. Creates it if it is missing, unless it must exist. Blocks.
    pub(crate) fn among(
        files: Files,
        me: NodeId,
        options: &Options,
        restore: &mut dyn FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<Self, OpenError> {
        let path = files.path(FILE);
        let pace = Pace::among(&files, options);
        let found = files.open(FILE).and_then(|file| file.map(|file| file.len()).transpose());
        if found.map_err(|why| Fault::from(why).at(&path, me))?.is_none_or(|len| len == 0) {
            if options.must_exist {
                return Err(OpenError::Missing { path });
            }
            make(&files, me, pace).map_err(|source| OpenError::Io { action: "make", path: path.clone(), source })?;
        }
        Door { path, me, pace, watermark: options.watermark, restore }.open(Arc::new(files))
    }

    /// Opens storage that is not a file. Blocks.
    pub(crate) fn on_backends(
        backends: Backends,
        me: NodeId,
        options: &Options,
        restore: &mut dyn FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<Self, OpenError> {
        let door = Door { path: FILE.into(), me, pace: options.into(), watermark: options.watermark, restore };
        door.open(Arc::new(backends))
    }
}

impl Door<'_> {
    fn open(mut self, source: Arc<dyn Source>) -> Result<Opened, OpenError> {
        let (cluster, database, mark) = self.enter(&*source)?;
        let disk = Disk::new(self.path, self.me, source, self.pace, database, mark);
        disk.use_watermark();
        if mark.in_use && lock(&disk.journal).watermark.as_ref().is_some_and(|watermark| watermark.position().is_none())
        {
            let journal = format::JOURNAL;
            tracing::warn!(
                "{WATERMARK} is missing or damaged, so the agent cannot verify that {journal} has its last writes"
            );
        }
        let times = disk.begin(self.me).and_then(|times| disk.use_journal(false).map(|()| times));
        let times = times.map_err(|source| OpenError::Io { action: "write", path: disk.path.clone(), source })?;
        Ok(Opened { disk, times, cluster })
    }

    fn enter(&mut self, source: &dyn Source) -> Result<(Option<ClusterUid>, Database, Mark), OpenError> {
        let (path, me) = (self.path.clone(), self.me);
        let mut open = || -> Result<_, Fault> {
            let storage = Checked::new(source.storage()?);
            let cluster = self.look(source, storage.clone())?;
            let database = self.builder().create_with_backend(storage.reopened(source.storage()?))?;
            let mark = self.replay(&database, source)?;
            Ok((cluster, database, mark))
        };
        open().map_err(|fault| fault.at(&path, me))
    }

    fn builder(&self) -> redb::Builder {
        let mut builder = Database::builder();
        builder.set_cache_size(self.pace.cache);
        builder
    }

    /// Reads and checks the whole database without changing it. Returns its cluster.
    fn look(&mut self, source: &dyn Source, storage: Checked) -> Result<Option<ClusterUid>, Fault> {
        if storage.len()? == 0 {
            return Ok(None);
        }
        let over = Overlay::over(Arc::new(storage))?;
        // The database claims to report damage as errors, but some of its checks panic.
        let look = AssertUnwindSafe(|| {
            let database = self.builder().set_check_integrity_on_open(true).create_with_backend(over)?;
            let read = database.begin_read()?;
            if check::is_blank(&read)? {
                return Ok(None);
            }
            let cluster = check::owner(&read, self.me)?;
            self.replay(&database, source)?;
            check::contents(&database, self.restore)?;
            Ok(cluster)
        });
        catch_unwind(look).unwrap_or_else(|_| Err(Fault::Damaged("the database cannot read it".into())))
    }

    /// Replays the journal into the database, without a sync. Returns the database's mark of the journal.
    fn replay(&self, database: &Database, source: &dyn Source) -> Result<Mark, Fault> {
        let read = database.begin_read()?;
        if check::is_blank(&read)? {
            return Ok(Mark::default());
        }
        let mark = table::get_meta::<Mark>(&read.open_table(META)?, JOURNAL)?.unwrap_or_default();
        let watermark = source.folder().map_or(Ok(None), |files| files.open(WATERMARK))?;
        let written = watermark.and_then(|file| Watermark { file, node: self.me }.position());
        let mut frames = 0;
        if mark.in_use {
            let file = source
                .journal()?
                .ok_or_else(|| Fault::Damaged(format!("its journal is missing: {}", format::JOURNAL)))?;
            if written.is_none() && source.folder().is_some() && file.len()? < self.pace.journal {
                return Err(Fault::Damaged(format!("its journal was cut short: {}", format::JOURNAL)));
            }
            let mut write = database.begin_write()?;
            write.set_durability(Durability::None)?;
            let entries;
            (entries, frames) = journal::read(&*file, mark.generation)?;
            insert(&write, &entries)?;
            write.commit()?;
        }
        watermark::check((mark.generation, frames), written.unwrap_or_default(), WATERMARK)?;
        watermark::check((mark.generation, frames), self.watermark, "the identity of this node")?;
        Ok(mark)
    }
}

/// Returns the cluster of the database among the files of a node, if that can be read. Changes nothing.
#[must_use]
pub fn cluster_in(files: impl Into<Files>) -> Option<ClusterUid> {
    let over = Overlay::over(files.into().storage().ok()?).ok()?;
    let look = AssertUnwindSafe(|| {
        let database = Database::builder().create_with_backend(over).ok()?;
        let read = database.begin_read().ok()?;
        table::get_meta::<Peer>(&read.open_table(META).ok()?, CLUSTER).ok()?
    });
    catch_unwind(look).ok().flatten().map(|uid| ClusterUid(uid.0))
}

impl Disk {
    /// Reopens the file after a failure. Blocks.
    pub(crate) fn mend(&self) -> Result<(), OpenError> {
        self.close();
        self.source.folder().into_iter().for_each(Files::use_reserve);
        // After a failure other than a full disk, the system may treat data as written that has not reached the disk.
        let unsure = self.first_error().is_some_and(|why| why.kind() != io::ErrorKind::StorageFull);
        if unsure {
            let failed = |source| OpenError::Io { action: "rewrite", path: self.path.clone(), source };
            self.source.rewrite().map_err(failed)?;
        }
        let path = self.path.clone();
        // The later start from the snapshot reports if the snapshot cannot be restored.
        let mut door =
            Door { path, me: self.me, pace: self.pace, watermark: Position::default(), restore: &mut |_| Ok(()) };
        let (_, database, mark) = door.enter(&*self.source)?;
        *self.database.write().unwrap_or_else(PoisonError::into_inner) = Some(database);
        *lock(&self.journal) = Journal::after(mark);
        self.use_watermark();
        self.ahead.clear();
        *lock(&self.failed) = None;
        // Test a write too: the fault may still be there.
        let written = self.write(|_| Ok(())).and_then(|()| self.use_journal(unsure));
        written.map_err(|source| OpenError::Io { action: "write", path: self.path.clone(), source })
    }

    /// Opens the watermark, or makes it. On a full disk the node works without one.
    fn use_watermark(&self) {
        let open = |files: &Files| files.open(WATERMARK).ok()?.or_else(|| files.make(WATERMARK).ok());
        lock(&self.journal).watermark =
            self.source.folder().and_then(open).map(|file| Watermark { file, node: self.me });
    }

    /// Counts this opening, and creates the tables in a new file.
    fn begin(&self, me: NodeId) -> io::Result<u32> {
        self.write(|write| {
            let mut meta = write.open_table(META)?;
            write.open_table(LOG)?;
            write.open_table(SNAPSHOT)?;
            let times = table::get_meta::<u32>(&meta, OPENED)?.unwrap_or(0).wrapping_add(1);
            if times == 1 {
                table::put_meta(&mut meta, FORMAT, &COMPLETE)?;
                table::put_meta(&mut meta, NODE, &Peer::from(me))?;
            }
            table::put_meta(&mut meta, OPENED, &times)?;
            Ok(times)
        })
    }
}

/// Creates a new file atomically.
fn make(files: &Files, me: NodeId, pace: Pace) -> io::Result<()> {
    files.remove(WATERMARK)?;
    let new = spare(FILE);
    let path = files.path(&new);
    let storage = Checked::new(files.make(&new)?);
    let database = Database::builder().create_with_backend(storage);
    let database = database.map_err(|why| Fault::from(why).during("make", &path))?;
    let disk = Disk::new(path, me, Arc::new(files.clone()), pace, database, Mark::default());
    disk.begin(me)?;
    disk.close();
    files.rename(&new, FILE)
}
