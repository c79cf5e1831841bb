//! Locates, opens and creates the database file of the values.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use quorate_core::values::{Machine, StorageError, Table};
use quorate_volume::{Checked, Files, spare};
use redb::{Database, StorageBackend, backends::InMemoryBackend};

use crate::tables::{Result, Writing, error};

#[derive(Debug, thiserror::Error)]
#[error("{subject} {source}")]
struct FileError {
    subject: String,
    source: StorageError,
}

/// The location of a database file of values.
#[derive(Clone, Debug)]
pub struct Place {
    /// None for values in memory.
    pub files: Option<Files>,
    pub name: String,
    /// Bytes of memory for pages and for the last changes.
    pub cache_bytes: usize,
}

impl Place {
    /// Adds the path of the file to an error.
    pub fn named(&self, why: StorageError) -> io::Error {
        let path = self.files.as_ref().map_or_else(|| self.name.clone().into(), |files| files.path(&self.name));
        let (kind, separator) = match why {
            StorageError::Damaged(_) => (io::ErrorKind::InvalidData, " is damaged:"),
            StorageError::Full(_) => (io::ErrorKind::StorageFull, ":"),
            StorageError::Newer(_) | StorageError::Io(_) => (io::ErrorKind::Other, ":"),
        };
        io::Error::new(kind, FileError { subject: format!("{}{separator}", path.display()), source: why })
    }

    /// Returns the location in which a replacement is made.
    pub fn spare(&self) -> Self {
        Self { name: spare(&self.name), ..self.clone() }
    }

    /// Returns the location in which a compact copy is made.
    pub fn rebuild(&self) -> Self {
        Self { name: format!("{}.compact", self.name), ..self.clone() }
    }

    pub fn spare_bytes(&self) -> u64 {
        self.files.as_ref().map_or(u64::MAX, Files::spare_bytes)
    }

    pub fn remove(&self) {
        // The next copy removes what is left.
        let _ = self.files.as_ref().map(|files| files.remove(&self.name));
    }

    /// Opens the file, if it exists, and verifies every page of it (D2). The backend of a paged store has done so already.
    pub fn open(&self) -> Result<Option<Database>> {
        let Some(files) = &self.files else { return Ok(None) };
        let Some(file) = files.open(&self.name).map_err(error)? else { return Ok(None) };
        if file.len().map_err(error)? == 0 {
            return Err(StorageError::Damaged("it is empty".into()));
        }
        // redb asserts some properties of the header instead of reporting them.
        let open = AssertUnwindSafe(|| self.database(file, matches!(files, Files::Folder(_))).map(Some));
        catch_unwind(open).unwrap_or_else(|_| Err(StorageError::Damaged("its header is invalid".into())))
    }

    /// Makes an empty file in place of the existing one.
    pub fn make(&self) -> Result<Database> {
        self.remove();
        let file = match &self.files {
            Some(files) => files.make(&self.name).map_err(error)?,
            None => Arc::new(InMemoryBackend::new()),
        };
        let database = self.database(file, false)?;
        let mut tables = Writing::begin(&database)?;
        // Release 0.3.0 needs these tables.
        [Table::Values, Table::Requests].into_iter().try_for_each(|table| tables.create(table))?;
        Machine::default().flush(&mut tables)?;
        tables.sync()?;
        Ok(database)
    }

    /// Moves the file from another location to this one.
    pub fn take(&self, from: &Self) -> Result<()> {
        self.files.as_ref().map_or(Ok(()), |files| files.rename(&from.name, &self.name).map_err(error))
    }

    fn database(&self, file: Arc<dyn StorageBackend>, verifies: bool) -> Result<Database> {
        let mut builder = Database::builder();
        builder.set_cache_size(self.cache_bytes / 3 * 2).set_check_integrity_on_open(verifies);
        builder.create_with_backend(Checked::new(file)).map_err(error)
    }
}
