//! Common file operations for a node's databases, in a local folder or in a paged store.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_atomic_file::{MODE, rename_durably};
use redb::{StorageBackend, backends::FileBackend};
use rustix::fs::{SeekFrom, seek};

use crate::paged_store::PagedStore;

/// Bytes that are copied at once.
const COPY_BUFFER_BYTES: usize = 1024 * 1024;

/// The location of a node's databases. All calls may block.
#[derive(Clone, Debug)]
pub enum Files {
    /// In a folder.
    Folder(PathBuf),
    /// In a paged store.
    Paged(PagedStore),
}

impl<P: AsRef<Path> + ?Sized> From<&P> for Files {
    fn from(folder: &P) -> Self {
        Self::Folder(folder.as_ref().into())
    }
}

impl From<PagedStore> for Files {
    fn from(store: PagedStore) -> Self {
        Self::Paged(store)
    }
}

/// Returns the temporary name under which the next version of a file is written.
#[must_use]
pub fn temporary_name(name: &str) -> String {
    format!("{name}.new")
}

impl Files {
    /// Returns the path of a file, for messages.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        match self {
            Self::Folder(folder) => folder.join(name),
            Self::Paged(store) => Path::new(store.prefix()).join(name),
        }
    }

    /// Opens a file, if it exists.
    ///
    /// # Errors
    /// When it cannot be opened.
    pub fn open(&self, name: &str) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        match self {
            Self::Folder(folder) => match OpenOptions::new().read(true).write(true).open(folder.join(name)) {
                Ok(file) => Ok(Some(storage(file))),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                Err(error) => Err(error),
            },
            Self::Paged(store) => store.open(name),
        }
    }

    /// Creates an empty file that only its owner may access. Replaces any file with this name.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn create(&self, name: &str) -> io::Result<Arc<dyn StorageBackend>> {
        match self {
            Self::Folder(folder) => Ok(storage(create(&folder.join(name))?)),
            Self::Paged(store) => store.create(name),
        }
    }

    /// Durably renames a complete file. Replaces any file with the new name.
    ///
    /// # Errors
    /// When that fails: the file may have the new name already.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        match self {
            Self::Folder(folder) => rename_durably(&folder.join(from), &folder.join(to)),
            Self::Paged(store) => store.rename(from, to),
        }
    }

    /// Removes a file, if there is one.
    ///
    /// # Errors
    /// When the file cannot be removed.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Folder(folder) => match fs::remove_file(folder.join(name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(()),
            },
            Self::Paged(store) => store.remove(name),
        }
    }

    /// Rewrites a file after a failure, while it is not open. After a failed write, the kernel still shows the data to
    /// readers, but forgets that it is not on the disk. The bytes go to their old places, so this takes no space. A
    /// paged store needs no rewrite, because it shows only durable data.
    ///
    /// # Errors
    /// Disk errors.
    pub fn rewrite(&self, name: &str) -> io::Result<()> {
        let Self::Folder(folder) = self else { return Ok(()) };
        let file = OpenOptions::new().read(true).write(true).open(folder.join(name))?;
        let (mut buffer, mut end) = (vec![0; COPY_BUFFER_BYTES], 0);
        loop {
            let start = match seek(&file, SeekFrom::Data(end)) {
                Err(rustix::io::Errno::NXIO) => return file.sync_all(),
                start => start?,
            };
            end = seek(&file, SeekFrom::Hole(start))?;
            for offset in (start..end).step_by(COPY_BUFFER_BYTES) {
                let piece = &mut buffer[..(end - offset).min(COPY_BUFFER_BYTES as u64) as usize];
                file.read_exact_at(piece, offset)?;
                file.write_all_at(piece, offset)?;
            }
        }
    }
}

fn storage(file: File) -> Arc<dyn StorageBackend> {
    Arc::new(FileBackend::new(file))
}

pub(crate) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(true).mode(MODE).open(path)
}
