//! Where a node keeps its databases: in a folder of its machine, or in a volume.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_files::{MODE, put_in_place};
use redb::{StorageBackend, backends::FileBackend};
use rustix::fs::{SeekFrom, seek};

use crate::volume::Volume;

/// Bytes that are copied at once.
const PIECE: usize = 1024 * 1024;

/// Where a node keeps its databases. All calls may block.
#[derive(Clone, Debug)]
pub enum Files {
    /// In a folder.
    Folder(PathBuf),
    /// In a volume.
    Volume(Volume),
}

impl<P: AsRef<Path> + ?Sized> From<&P> for Files {
    fn from(folder: &P) -> Self {
        Self::Folder(folder.as_ref().into())
    }
}

impl From<Volume> for Files {
    fn from(volume: Volume) -> Self {
        Self::Volume(volume)
    }
}

/// The name under which the next version of a file is made.
#[must_use]
pub fn spare(name: &str) -> String {
    format!("{name}.new")
}

impl Files {
    /// Where a file is, for messages.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        match self {
            Self::Folder(folder) => folder.join(name),
            Self::Volume(volume) => Path::new(volume.prefix()).join(name),
        }
    }

    /// The bytes of a file, if there is one.
    ///
    /// # Errors
    /// When it cannot be opened.
    pub fn open(&self, name: &str) -> io::Result<Option<Arc<dyn StorageBackend>>> {
        match self {
            Self::Folder(folder) => match OpenOptions::new().read(true).write(true).open(folder.join(name)) {
                Ok(file) => storage(file).map(Some),
                Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(None),
                Err(why) => Err(why),
            },
            Self::Volume(volume) => volume.open(name),
        }
    }

    /// An empty file, for its owner alone. What there was under this name is gone.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn make(&self, name: &str) -> io::Result<Arc<dyn StorageBackend>> {
        match self {
            Self::Folder(folder) => storage(create(&folder.join(name))?),
            Self::Volume(volume) => volume.make(name),
        }
    }

    /// Gives a complete file another name, for good. It takes the place of the file that had this name.
    ///
    /// # Errors
    /// When that fails: the file may have the new name already.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        match self {
            Self::Folder(folder) => put_in_place(&folder.join(from), &folder.join(to)),
            Self::Volume(volume) => volume.rename(from, to),
        }
    }

    /// Removes a file, if there is one.
    ///
    /// # Errors
    /// When it is still there.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Folder(folder) => match fs::remove_file(folder.join(name)) {
                Err(why) if why.kind() != io::ErrorKind::NotFound => Err(why),
                _ => Ok(()),
            },
            Self::Volume(volume) => volume.remove(name),
        }
    }

    /// Writes a file once more after a failure, while nobody has it open. After a failed write, the kernel still shows the data to
    /// readers, but forgets that it is not on the disk. The bytes go to their old places, so this takes no space. A volume shows only
    /// what is durable.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn rewrite(&self, name: &str) -> io::Result<()> {
        let Self::Folder(folder) = self else { return Ok(()) };
        let file = OpenOptions::new().read(true).write(true).open(folder.join(name))?;
        let (mut buffer, mut end) = (vec![0; PIECE], 0);
        loop {
            let start = match seek(&file, SeekFrom::Data(end)) {
                Err(rustix::io::Errno::NXIO) => return file.sync_all(),
                start => start?,
            };
            end = seek(&file, SeekFrom::Hole(start))?;
            for at in (start..end).step_by(PIECE) {
                let piece = &mut buffer[..(end - at).min(PIECE as u64) as usize];
                file.read_exact_at(piece, at)?;
                file.write_all_at(piece, at)?;
            }
        }
    }
}

fn storage(file: File) -> io::Result<Arc<dyn StorageBackend>> {
    Ok(Arc::new(FileBackend::new(file).map_err(io::Error::other)?))
}

pub(crate) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(true).mode(MODE).open(path)
}
