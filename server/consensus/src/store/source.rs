//! The storage backends of the database and its journal: files of the node, or other storage for tests. The store gets
//! both from here each time it opens the database.

use std::{io, sync::Arc};

use quorate_paged_store::{Files, temporary_name};
use redb::StorageBackend;

use super::{
    fault::StoreError,
    format::{FILE, JOURNAL},
    journal,
};

/// Provides the storage of the database and its journal.
pub(super) trait StorageSource: Send + Sync {
    /// Opens the storage of the database.
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, StoreError>;

    /// Opens the storage of the journal, if there is one.
    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>>;

    /// Creates an empty journal, which replaces any existing one.
    fn create_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>>;

    /// Rewrites the whole database, which must not be open.
    fn rewrite(&self) -> io::Result<()>;

    /// Returns the files, if they are in a folder.
    fn folder(&self) -> Option<&Files> {
        None
    }
}

impl StorageSource for Files {
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, StoreError> {
        self.open(FILE)?.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound).into())
    }

    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        self.open(JOURNAL)
    }

    fn create_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>> {
        self.check_room(capacity)?;
        let new = temporary_name(JOURNAL);
        let file = self.create(&new)?;
        let created = journal::initialize(&*file, capacity).and_then(|()| self.rename(&new, JOURNAL));
        if created.is_err() {
            // The new file may have taken the last space on the disk.
            let _ = self.remove(&new);
        }
        created.map(|()| file)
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

impl StorageSource for Backends {
    fn storage(&self) -> Result<Arc<dyn StorageBackend>, StoreError> {
        Ok(self.database.clone())
    }

    fn journal(&self) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        Ok(Some(self.journal.clone()).filter(|journal| journal.len().is_ok_and(|length| length > 0)))
    }

    fn create_journal(&self, capacity: u64) -> io::Result<Arc<dyn StorageBackend>> {
        journal::initialize(&*self.journal, capacity)?;
        Ok(self.journal.clone())
    }

    fn rewrite(&self) -> io::Result<()> {
        Ok(())
    }
}
