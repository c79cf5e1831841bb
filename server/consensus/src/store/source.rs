//! The storage backends of the database and its journal: files of the node, or other storage for tests. The store gets
//! both from here each time it opens the database.

use std::{io, sync::Arc};

use quorate_volume::{Files, spare};
use redb::StorageBackend;

use super::{
    fault::Fault,
    format::{FILE, JOURNAL},
    journal,
};

/// Provides the storage of the database and its journal.
pub(super) trait Source: Send + Sync {
    /// Opens the storage of the database.
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, Fault>;

    /// Opens the storage of the journal, if there is one.
    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>>;

    /// Creates an empty journal, which replaces any existing one.
    fn make_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>>;

    /// Rewrites the whole database, which must not be open.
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
            // The new file may have taken the last space on the disk.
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

/// Storage that is not in files, for tests and simulations. It lives as long as this value.
#[derive(Clone, Debug)]
pub struct Backends {
    /// The storage of the database.
    pub database: Arc<dyn StorageBackend>,
    /// The storage of the journal; empty at first.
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
