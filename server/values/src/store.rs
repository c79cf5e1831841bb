//! The values and how they are changed.

mod pending;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod volume_tests;

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock},
    thread,
    time::{Duration, Instant},
};

use quorate_core::{
    database::values::{Outcome, ValuesChange},
    types::{Epoch, WallTime},
};
use quorate_volume::Files;
use redb::{Database, ReadableDatabase, Table, WriteTransaction};
use tokio::sync::watch;

use self::pending::Pending;
use crate::{
    pieces::Pieces,
    place::Place,
    recent::Since,
    table::{self, CLUSTERS, Fault, META, table_with},
    view::View,
};

/// Name of the file.
pub const FILE: &str = "values.redb";
/// Bytes that are changed before they have to be on the disk: no more is kept in memory.
const UNSETTLED: u64 = 32 * 1024 * 1024;

/// How long closing the file waits for whoever reads it.
const CLOSE_LIMIT: Duration = Duration::from_secs(5);

/// Durable values. Clones are the same ones.
#[derive(Clone)]
pub struct Store(Arc<Inner>);

struct Inner {
    place: Place,
    /// None while the file is reopened, and after it was closed.
    database: RwLock<Option<Arc<Database>>>,
    pending: Mutex<Pending>,
    /// As it was after the last change: nobody has to wait for the disk to know it.
    usage: watch::Sender<Usage>,
}

/// How much there is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Usage {
    /// Values.
    pub count: u64,
    /// Bytes of all paths and values.
    pub bytes: u64,
    /// The revision of the last change.
    pub revision: u64,
}

impl Store {
    /// Opens the values among the files of a node, in a folder or in a [volume](quorate_volume::Volume), and makes the file when there is
    /// none. Blocks.
    ///
    /// # Errors
    /// Those of the disk; what is damaged, or of a later version. Nothing was changed then.
    pub fn open(files: impl Into<Files>) -> io::Result<Self> {
        Self::at(Place::File(files.into(), FILE.to_owned()))
    }

    /// Values that are gone with this: for tests.
    ///
    /// # Errors
    /// None that can be expected.
    pub fn in_memory() -> io::Result<Self> {
        Self::at(Place::Memory)
    }

    fn at(place: Place) -> io::Result<Self> {
        let file = place.file();
        place.spare().remove();
        let opened = place.open().and_then(|known| known.map_or_else(|| place.found(), Ok));
        let loaded = opened.and_then(|database| Ok((Pending::load(&database)?, database)));
        let (pending, database) = loaded.map_err(|fault| fault.with(&file))?;
        let usage = watch::Sender::new(pending.usage());
        let (database, pending) = (RwLock::new(Some(Arc::new(database))), Mutex::new(pending));
        Ok(Self(Arc::new(Inner { place, database, pending, usage })))
    }

    fn database(&self) -> io::Result<Arc<Database>> {
        let open = self.0.database.read().unwrap_or_else(PoisonError::into_inner).clone();
        let closed = || Fault::Io(io::Error::new(io::ErrorKind::NotConnected, "it is closed"));
        self.named(open.ok_or_else(closed))
    }

    /// The same with all that was applied.
    fn current(&self) -> io::Result<Arc<Database>> {
        self.named(self.pending().commit())?;
        self.database()
    }

    fn put(&self, database: Option<Arc<Database>>) {
        *self.0.database.write().unwrap_or_else(PoisonError::into_inner) = database;
    }

    fn pending(&self) -> MutexGuard<'_, Pending> {
        self.0.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn named<T>(&self, result: Result<T, Fault>) -> io::Result<T> {
        result.map_err(|fault| fault.with(&self.0.place.file()))
    }

    /// The values belong to this cluster from now on: those of another one are removed. Blocks.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn begin(&self, cluster: [u8; 16]) -> io::Result<()> {
        let database = self.current()?;
        let known = self.named(clusters(&database))?;
        if known == [cluster] {
            return Ok(());
        }
        if known.contains(&cluster) {
            return self.named(table_with(&database, META, |meta| name(meta, &[cluster])));
        }
        drop(database);
        let (spare, database) = self.spare()?;
        self.named(table_with(&database, META, |meta| name(meta, &[cluster])))?;
        self.replace(&spare, Arc::new(database))
    }

    /// The values belong to this cluster, too: it is formed anew from what is here. Blocks until that is on the disk.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn also_of(&self, cluster: [u8; 16]) -> io::Result<()> {
        let database = self.current()?;
        let known = self.named(clusters(&database))?;
        let all: Vec<_> = known.into_iter().filter(|known| *known != cluster).chain([cluster]).collect();
        self.named(table_with(&database, META, |meta| name(meta, &all)))
    }

    /// Applies the change at `index` of the log; one that was applied before changes nothing.
    ///
    /// # Errors
    /// Those of the disk. Then nothing works until this was [mended](Self::mend), and changes may have to be applied again.
    pub fn apply(&self, index: u64, now: WallTime, epoch: Epoch, change: &ValuesChange) -> io::Result<Outcome> {
        let mut pending = self.pending();
        let database = self.database()?;
        let outcome = pending.apply(&database, index, now, epoch, change);
        let outcome = self.named(pending.checked(outcome))?;
        let is_due = pending.unsettled > UNSETTLED;
        self.tell(&pending);
        drop(pending);
        if is_due {
            self.settle()?;
        }
        Ok(outcome)
    }

    /// Waits until all that was applied is on the disk. Blocks.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn settle(&self) -> io::Result<()> {
        let (unsettled, write) = {
            let mut pending = self.pending();
            self.named(pending.commit())?;
            if pending.unsettled == 0 {
                return Ok(());
            }
            // It has to begin before the next batch does, which may stay open for long.
            let write = self.named(self.database()?.begin_write().map_err(Fault::from))?;
            (std::mem::take(&mut pending.unsettled), write)
        };
        let settled = self.named(sync(write));
        if settled.is_err() {
            self.pending().unsettled += unsettled;
        }
        settled
    }

    /// Closes the file for all clones. Blocks until those who read it have ended, for 5 s at most.
    pub fn close(&self) {
        let open = {
            // Nobody begins a batch meanwhile.
            let mut pending = self.pending();
            pending.drop_batch();
            self.0.database.write().unwrap_or_else(PoisonError::into_inner).take()
        };
        if let Some(database) = open {
            let begun = Instant::now();
            while Arc::strong_count(&database) > 1 && begun.elapsed() < CLOSE_LIMIT {
                thread::sleep(Duration::from_millis(1));
            }
        }
    }

    /// The values at this moment.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn view(&self) -> io::Result<View> {
        let file = Arc::from(self.0.place.file());
        self.named(View::new(self.current()?, file))
    }

    /// Whether it has to be [mended](Self::mend).
    #[must_use]
    pub fn is_broken(&self) -> bool {
        self.pending().is_broken
    }

    /// How much there is. Does not block.
    #[must_use]
    pub fn usage(&self) -> Usage {
        *self.0.usage.borrow()
    }

    fn tell(&self, pending: &Pending) {
        let now = pending.usage();
        self.0.usage.send_if_modified(|known| std::mem::replace(known, now) != now);
    }

    /// What changed after a revision, of about so many bytes.
    #[must_use]
    pub fn since(&self, revision: u64, bytes: usize) -> Since {
        self.pending().recent.since(revision, bytes)
    }

    /// The same without blocking; none while a change is being written.
    #[must_use]
    pub fn try_since(&self, revision: u64, bytes: usize) -> Option<Since> {
        Some(self.0.pending.try_lock().ok()?.recent.since(revision, bytes))
    }

    /// The usage, as it changes.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Usage> {
        self.0.usage.subscribe()
    }

    /// All values at this moment, for another node.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn pieces(&self) -> io::Result<Pieces> {
        Ok(Pieces::new(self.view()?, true))
    }

    /// All values at this moment, for a backup.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn backup(&self) -> io::Result<Pieces> {
        Ok(Pieces::new(self.view()?, false))
    }

    /// Keeps a piece of a backup beside the values, for the restore with this id. Pieces come in order, and the first begins anew.
    ///
    /// # Errors
    /// Those of the disk, and what is no piece or not the next one.
    pub fn stage(&self, index: u64, id: u64, number: u64, piece: &[u8]) -> io::Result<()> {
        let mut pending = self.pending();
        self.named(pending.commit())?;
        self.named(pending.stage(&*self.database()?, index, id, number, piece))?;
        let is_due = pending.unsettled > UNSETTLED;
        drop(pending);
        if is_due {
            self.settle()?;
        }
        Ok(())
    }

    /// Puts what was kept for this restore in the place of the values.
    ///
    /// # Errors
    /// Those of the disk, and when nothing was kept.
    pub fn activate(&self, index: u64, id: u64) -> io::Result<()> {
        let mut pending = self.pending();
        self.named(pending.commit())?;
        self.named(pending.activate(&*self.database()?, index, id))?;
        self.tell(&pending);
        Ok(())
    }

    /// An empty file beside this one.
    pub(crate) fn spare(&self) -> io::Result<(Place, Database)> {
        let spare = self.0.place.spare();
        let database = self.named(spare.make())?;
        Ok((spare, database))
    }

    /// Goes on after a failure, from what the disk has. All is written once more: when the system could not write something, it forgets
    /// that it has to, though it still shows it to whoever reads. Blocks.
    ///
    /// # Errors
    /// Those of the disk, and while somebody still reads.
    pub fn mend(&self) -> io::Result<()> {
        let mut pending = self.pending();
        let Place::File(files, name) = &self.0.place else { return Ok(()) };
        pending.drop_batch();
        self.put(None);
        files.rewrite(name)?;
        let missing = || Fault::Io(io::ErrorKind::NotFound.into());
        let opened = self.0.place.open().and_then(|known| known.ok_or_else(missing));
        let opened = opened.and_then(|database| Ok((Pending::load(&database)?, database)));
        let (loaded, database) = self.named(opened)?;
        self.put(Some(Arc::new(database)));
        *pending = loaded;
        self.tell(&pending);
        Ok(())
    }

    /// Puts other values in the place of these.
    pub(crate) fn replace(&self, from: &Place, database: Arc<Database>) -> io::Result<()> {
        let mut pending = self.pending();
        let loaded = self.named(Pending::load(&database))?;
        self.named(self.0.place.take(from))?;
        self.put(Some(database));
        *pending = loaded;
        self.tell(&pending);
        Ok(())
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("place", &self.0.place).finish_non_exhaustive()
    }
}

/// Has everything on the disk that was committed before.
fn sync(mut write: WriteTransaction) -> Result<(), Fault> {
    write.set_quick_repair(true);
    drop(write.open_table(META)?);
    Ok(write.commit()?)
}

fn clusters(database: &Database) -> Result<Vec<[u8; 16]>, Fault> {
    let known = table::meta(&database.begin_read()?.open_table(META)?, CLUSTERS)?.unwrap_or_default();
    Ok(known.as_chunks().0.to_vec())
}

fn name(meta: &mut Table<'_, &'static str, &'static [u8]>, clusters: &[[u8; 16]]) -> Result<(), Fault> {
    meta.insert(CLUSTERS, clusters.concat().as_slice())?;
    Ok(())
}
