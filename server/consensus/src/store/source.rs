//! Where the database and its journal are: in files of the node, or in other storage for tests. The store gets both from here each time
//! it opens the database.

use std::{io, sync::Arc};

use quorate_volume::{Files, spare};
use redb::StorageBackend;

use super::{
    fault::Fault,
    format::{FILE, JOURNAL},
    journal,
};

/// Where the database and its journal are.
pub(super) trait Source: Send + Sync {
    /// The bytes of the database, for one who opens it.
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, Fault>;

    /// Those of the journal, if there is one.
    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>>;

    /// An empty journal in the place of the one there is, if any.
    fn make_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>>;

    /// Writes all of it once more, while nobody has it open.
    fn rewrite(&self) -> io::Result<()>;

    /// Returns the files, if they are in a folder.
    fn folder(&self) -> Option<&Files> {
        None
    }
}

impl Source for Files {
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, Fault> {
        self.open(FILE)?.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound).into())
    }

    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        self.open(JOURNAL)
    }

    fn make_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>> {
        self.has_room(capacity)?;
        let new = spare(JOURNAL);
        let file = self.make(&new)?;
        let made = journal::make(&*file, capacity).and_then(|()| self.rename(&new, JOURNAL));
        if made.is_err() {
            // It may have taken the last room on the disk.
            let _ = self.remove(&new);
        }
        made.map(|()| file)
    }

    fn rewrite(&self) -> io::Result<()> {
        Self::rewrite(self, FILE)
    }

    fn folder(&self) -> Option<&Files> {
        matches!(self, Self::Folder(_)).then_some(self)
    }
}

/// Storage that is not in files: for tests and simulations. It lasts as long as this.
#[derive(Clone, Debug)]
pub struct Backends {
    /// That of the database.
    pub database: Arc<dyn StorageBackend>,
    /// That of its journal; empty at first.
    pub journal: Arc<dyn StorageBackend>,
}

impl Source for Backends {
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, Fault> {
        Ok(self.database.clone())
    }

    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        Ok(Some(self.journal.clone()).filter(|journal| journal.len().is_ok_and(|length| length > 0)))
    }

    fn make_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>> {
        journal::make(&*self.journal, capacity)?;
        Ok(self.journal.clone())
    }

    fn rewrite(&self) -> io::Result<()> {
        Ok(())
    }
}
