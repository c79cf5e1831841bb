//! Locates, opens and creates the database file of the values.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use quorate_core::values::{Machine, StorageError};
use quorate_paged_store::{ChecksummedStorage, Files, temporary_name};
use redb::{Database, StorageBackend, backends::InMemoryBackend};

use crate::tables::{Result, WriteTables, storage_error};

#[derive(Debug, thiserror::Error)]
#[error("{subject} {source}")]
struct FileError {
    subject: String,
    source: StorageError,
}

/// The location of a database file of values.
#[derive(Clone, Debug)]
pub struct FileLocation {
    /// None for values in memory.
    pub files: Option<Files>,
    pub name: String,
    /// Bytes of memory for pages and for the last changes.
    pub cache_bytes: usize,
}

impl FileLocation {
    /// Adds the path of the file to an error.
    pub fn with_path(&self, error: StorageError) -> io::Error {
        let path = self.files.as_ref().map_or_else(|| self.name.clone().into(), |files| files.path(&self.name));
        let (kind, separator) = match error {
            StorageError::Damaged(_) => (io::ErrorKind::InvalidData, " is damaged:"),
            StorageError::Full(_) => (io::ErrorKind::StorageFull, ":"),
            StorageError::Newer(_) | StorageError::Io(_) => (io::ErrorKind::Other, ":"),
        };
        io::Error::new(kind, FileError { subject: format!("{}{separator}", path.display()), source: error })
    }

    /// Returns the location in which a replacement is made.
    pub fn temporary(&self) -> Self {
        Self { name: temporary_name(&self.name), ..self.clone() }
    }

    /// Returns the location in which a compact copy is made.
    pub fn for_rebuild(&self) -> Self {
        Self { name: format!("{}.compact", self.name), ..self.clone() }
    }

    pub fn available_bytes(&self) -> u64 {
        self.files.as_ref().map_or(u64::MAX, Files::available_bytes)
    }

    pub fn remove(&self) {
        // The next copy removes what is left.
        let _ = self.files.as_ref().map(|files| files.remove(&self.name));
    }

    /// Opens the file, if it exists, and verifies every page of it (D2). The backend of a paged store has done so already.
    pub fn open(&self) -> Result<Option<Database>> {
        let Some(files) = &self.files else { return Ok(None) };
        let Some(file) = files.open(&self.name).map_err(storage_error)? else { return Ok(None) };
        if file.len().map_err(storage_error)? == 0 {
            return Err(StorageError::Damaged("it is empty".into()));
        }
        // redb asserts some properties of the header instead of reporting them.
        let open = AssertUnwindSafe(|| self.open_database(file, matches!(files, Files::Folder(_))).map(Some));
        catch_unwind(open).unwrap_or_else(|_| Err(StorageError::Damaged("its header is invalid".into())))
    }

    /// Makes an empty file in place of the existing one.
    pub fn create(&self) -> Result<Database> {
        self.remove();
        let file = match &self.files {
            Some(files) => files.create(&self.name).map_err(storage_error)?,
            None => Arc::new(InMemoryBackend::new()),
        };
        let database = self.open_database(file, false)?;
        let mut tables = WriteTables::begin(&database)?;
        Machine::default().flush(&mut tables)?;
        tables.sync()?;
        Ok(database)
    }

    /// Moves the file from another location to this one.
    pub fn rename_from(&self, from: &Self) -> Result<()> {
        self.files.as_ref().map_or(Ok(()), |files| files.rename(&from.name, &self.name).map_err(storage_error))
    }

    fn open_database(&self, file: Arc<dyn StorageBackend>, check_integrity: bool) -> Result<Database> {
        let mut builder = Database::builder();
        builder.set_cache_size(self.cache_bytes / 3 * 2).set_check_integrity_on_open(check_integrity);
        builder.create_with_backend(ChecksummedStorage::new(file)).map_err(storage_error)
    }
}
