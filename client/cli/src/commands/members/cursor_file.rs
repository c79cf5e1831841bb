//! The file in which `quorate members` keeps the last change that its command has handled.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::PathBuf;

use crate::failure::Failure;
use crate::files::unusable;

/// A cursor file that no other process uses.
pub struct CursorFile {
    path: PathBuf,
    cursor: String,
    /// The lock is on a second file, since each write replaces the first.
    _lock: File,
}

impl CursorFile {
    /// Reads the file. One that does not exist has no cursor.
    pub fn open(path: PathBuf) -> Result<Self, Failure> {
        let lock = File::create(path.with_added_extension("lock")).map_err(|error| unusable(&path, error))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => unusable(&path, "another `quorate members` uses it"),
            TryLockError::Error(error) => unusable(&path, error),
        })?;
        let cursor = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            text => text.map_err(|error| unusable(&path, error))?.trim().to_owned(),
        };
        Ok(Self { path, cursor, _lock: lock })
    }

    pub fn cursor(&self) -> &str {
        &self.cursor
    }

    /// Stores a cursor durably.
    pub fn save(&mut self, cursor: String) -> Result<(), Failure> {
        if cursor != self.cursor {
            quorate_atomic_file::replace(&self.path, format!("{cursor}\n").as_bytes())
                .map_err(|error| unusable(&self.path, error))?;
            self.cursor = cursor;
        }
        Ok(())
    }
}
