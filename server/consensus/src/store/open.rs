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
use quorate_paged_store::{ChecksummedStorage, Files, temporary_name};
use redb::{Database, Durability, ReadableDatabase, StorageBackend};

use super::{
    Disk, DiskConfig, check,
    fault::StoreError,
    format::{self, CLOSED_FORMAT, FILE, WATERMARK},
    insert_entries,
    journal::{self, Journal, JournalMark},
    overlay::Overlay,
    source::{Backends, StorageSource},
    table::{self, CLUSTER, FORMAT, JOURNAL, LOG, META, NODE, OPEN_COUNT, SNAPSHOT},
    watermark::{self, Position, Watermark},
};
use crate::{error::OpenError, ids::ClusterUid, lock::lock, options::Options, raft::Peer};

/// An opened database, and the metadata that the caller needs.
pub(crate) struct OpenedDisk {
    pub disk: Disk,
    /// How often the file was opened, this time included.
    pub open_count: u32,
    /// The cluster that the node takes part in.
    pub cluster: Option<ClusterUid>,
}

/// The parameters for opening the database.
pub(super) struct Opener<'a> {
    pub path: PathBuf,
    pub me: NodeId,
    pub config: DiskConfig,
    /// The caller's copy of the watermark.
    pub watermark: Position,
    /// Tests whether the state machine accepts a snapshot.
    pub restore: &'a mut dyn FnMut(&[u8]) -> Result<(), String>,
}

impl OpenedDisk {
    /// Opens the database among the files of the node. Creates it if it is missing, unless it must exist. Blocks.
    pub(crate) fn in_files(
        files: Files,
        me: NodeId,
        options: &Options,
        restore: &mut dyn FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<Self, OpenError> {
        let path = files.path(FILE);
        let config = DiskConfig::for_files(&files, options);
        let length = files.open(FILE).and_then(|file| Ok(file.map(|file| file.len()).transpose()?));
        if length.map_err(|error| StoreError::from(error).into_open_error(&path, me))?.is_none_or(|len| len == 0) {
            if options.must_exist {
                return Err(OpenError::Missing { path });
            }
            create_file(&files, me, config).map_err(|source| OpenError::Io {
                action: "make",
                path: path.clone(),
                source,
            })?;
        }
        Opener { path, me, config, watermark: options.watermark, restore }.open(Arc::new(files))
    }

    /// Opens storage that is not a file. Blocks.
    pub(crate) fn on_backends(
        backends: Backends,
        me: NodeId,
        options: &Options,
        restore: &mut dyn FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<Self, OpenError> {
        let opener = Opener { path: FILE.into(), me, config: options.into(), watermark: options.watermark, restore };
        opener.open(Arc::new(backends))
    }
}

impl Opener<'_> {
    fn open(mut self, source: Arc<dyn StorageSource>) -> Result<OpenedDisk, OpenError> {
        let (cluster, database, mark) = self.open_database(&*source)?;
        let disk = Disk::new(self.path, self.me, source, self.config, database, mark);
        disk.open_watermark();
        if mark.in_use && lock(&disk.journal).watermark.as_ref().is_some_and(|watermark| watermark.position().is_none())
        {
            let journal = format::JOURNAL;
            tracing::warn!(
                "{WATERMARK} is missing or damaged, so the agent cannot verify that {journal} has its last writes"
            );
        }
        let open_count =
            disk.record_open(self.me).and_then(|open_count| disk.enable_journal(false).map(|()| open_count));
        let open_count =
            open_count.map_err(|source| OpenError::Io { action: "write", path: disk.path.clone(), source })?;
        Ok(OpenedDisk { disk, open_count, cluster })
    }

    fn open_database(
        &mut self,
        source: &dyn StorageSource,
    ) -> Result<(Option<ClusterUid>, Database, JournalMark), OpenError> {
        let (path, me) = (self.path.clone(), self.me);
        let mut open = || -> Result<_, StoreError> {
            let storage = ChecksummedStorage::new(source.storage()?);
            let cluster = self.verify(source, storage.clone())?;
            let database = self.builder().create_with_backend(storage.reopened(source.storage()?))?;
            let mark = self.replay(&database, source)?;
            Ok((cluster, database, mark))
        };
        open().map_err(|error| error.into_open_error(&path, me))
    }

    fn builder(&self) -> redb::Builder {
        let mut builder = Database::builder();
        builder.set_cache_size(self.config.cache_bytes);
        builder
    }

    /// Reads and checks the whole database without changing it. Returns its cluster.
    fn verify(
        &mut self,
        source: &dyn StorageSource,
        storage: ChecksummedStorage,
    ) -> Result<Option<ClusterUid>, StoreError> {
        if storage.len()? == 0 {
            return Ok(None);
        }
        let overlay = Overlay::new(Arc::new(storage))?;
        // The database claims to report damage as errors, but some of its checks panic.
        let inspect = AssertUnwindSafe(|| {
            let database = self.builder().set_check_integrity_on_open(true).create_with_backend(overlay)?;
            let read = database.begin_read()?;
            if check::is_blank(&read)? {
                return Ok(None);
            }
            let cluster = check::verify_owner(&read, self.me)?;
            self.replay(&database, source)?;
            check::verify_contents(&database, self.restore)?;
            Ok(cluster)
        });
        catch_unwind(inspect).unwrap_or_else(|_| Err(StoreError::Damaged("the database cannot read it".into())))
    }

    /// Replays the journal into the database, without a sync. Returns the database's mark of the journal.
    fn replay(&self, database: &Database, source: &dyn StorageSource) -> Result<JournalMark, StoreError> {
        let read = database.begin_read()?;
        if check::is_blank(&read)? {
            return Ok(JournalMark::default());
        }
        let mark = table::get_meta::<JournalMark>(&read.open_table(META)?, JOURNAL)?.unwrap_or_default();
        let watermark = source.folder().map_or(Ok(None), |files| files.open(WATERMARK))?;
        let written = watermark.and_then(|file| Watermark { file, node: self.me }.position());
        let mut frames = 0;
        if mark.in_use {
            let file = source
                .journal()?
                .ok_or_else(|| StoreError::Damaged(format!("its journal is missing: {}", format::JOURNAL)))?;
            if written.is_none() && source.folder().is_some() && file.len()? < self.config.journal_bytes {
                return Err(StoreError::Damaged(format!("its journal was cut short: {}", format::JOURNAL)));
            }
            let mut write = database.begin_write()?;
            write.set_durability(Durability::None)?;
            let entries;
            (entries, frames) = journal::read(&*file, mark.generation)?;
            insert_entries(&write, &entries)?;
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
    let overlay = Overlay::new(files.into().storage().ok()?).ok()?;
    let inspect = AssertUnwindSafe(|| {
        let database = Database::builder().create_with_backend(overlay).ok()?;
        let read = database.begin_read().ok()?;
        table::get_meta::<Peer>(&read.open_table(META).ok()?, CLUSTER).ok()?
    });
    catch_unwind(inspect).ok().flatten().map(|uid| ClusterUid(uid.0))
}

impl Disk {
    /// Reopens the file after a failure. Blocks.
    pub(crate) fn reopen(&self) -> Result<(), OpenError> {
        self.close();
        self.source.folder().into_iter().for_each(Files::release_reserve_if_full);
        // After a failure other than a full disk, the system may treat data as written that has not reached the disk.
        let needs_rewrite = self.first_error().is_some_and(|cause| cause.kind() != io::ErrorKind::StorageFull);
        if needs_rewrite {
            let rewrite_error = |source| OpenError::Io { action: "rewrite", path: self.path.clone(), source };
            self.source.rewrite().map_err(rewrite_error)?;
        }
        let path = self.path.clone();
        // The later start from the snapshot reports if the snapshot cannot be restored.
        let mut opener =
            Opener { path, me: self.me, config: self.config, watermark: Position::default(), restore: &mut |_| Ok(()) };
        let (_, database, mark) = opener.open_database(&*self.source)?;
        *self.database.write().unwrap_or_else(PoisonError::into_inner) = Some(database);
        *lock(&self.journal) = Journal::new(mark);
        self.open_watermark();
        self.buffer.clear();
        *lock(&self.failure) = None;
        // Test a write too: the fault may still be there.
        let written = self.write(|_| Ok(())).and_then(|()| self.enable_journal(needs_rewrite));
        written.map_err(|source| OpenError::Io { action: "write", path: self.path.clone(), source })
    }

    /// Opens the watermark, or makes it. On a full disk the node works without one.
    fn open_watermark(&self) {
        let open = |files: &Files| files.open(WATERMARK).ok()?.or_else(|| files.create(WATERMARK).ok());
        lock(&self.journal).watermark =
            self.source.folder().and_then(open).map(|file| Watermark { file, node: self.me });
    }

    /// Counts this opening, and creates the tables in a new file.
    fn record_open(&self, me: NodeId) -> io::Result<u32> {
        self.write(|write| {
            let mut meta = write.open_table(META)?;
            write.open_table(LOG)?;
            write.open_table(SNAPSHOT)?;
            let open_count = table::get_meta::<u32>(&meta, OPEN_COUNT)?.unwrap_or(0).wrapping_add(1);
            if open_count == 1 {
                table::put_meta(&mut meta, FORMAT, &CLOSED_FORMAT)?;
                table::put_meta(&mut meta, NODE, &Peer::from(me))?;
            }
            table::put_meta(&mut meta, OPEN_COUNT, &open_count)?;
            Ok(open_count)
        })
    }
}

/// Creates a new file atomically.
fn create_file(files: &Files, me: NodeId, config: DiskConfig) -> io::Result<()> {
    files.remove(WATERMARK)?;
    let new = temporary_name(FILE);
    let path = files.path(&new);
    let storage = ChecksummedStorage::new(files.create(&new)?);
    let database = Database::builder().create_with_backend(storage);
    let database = database.map_err(|error| StoreError::from(error).into_io_error("make", &path))?;
    let disk = Disk::new(path, me, Arc::new(files.clone()), config, database, JournalMark::default());
    disk.record_open(me)?;
    disk.close();
    files.rename(&new, FILE)
}
