//! A file of any size in a folder that others may write to as well.

use std::{
    fs::{File, Permissions},
    io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use tempfile::{Builder, NamedTempFile};

use crate::{MODE, sync_folder};

/// An unfinished file with a random name. It is removed when it is dropped.
#[derive(Debug)]
pub struct Draft {
    file: NamedTempFile,
    path: PathBuf,
}

impl Draft {
    /// Creates an empty draft of the file at `path`.
    ///
    /// # Errors
    /// I/O errors.
    pub fn of(path: &Path) -> io::Result<Self> {
        let mut prefix = path.file_name().ok_or_else(|| io::Error::other("this is not the name of a file"))?.to_owned();
        prefix.push(".");
        let mode = Permissions::from_mode(MODE);
        let file = Builder::new().prefix(&prefix).suffix(".part").permissions(mode).tempfile_in(folder(path))?;
        Ok(Self { file, path: path.to_owned() })
    }

    /// Returns the file to write to.
    #[must_use]
    pub fn file(&self) -> &File {
        self.file.as_file()
    }

    /// Gives the file its name, durably.
    ///
    /// # Errors
    /// I/O errors. Without `overwrite`, also if a file has this name.
    pub fn commit(self, overwrite: bool) -> io::Result<()> {
        let Self { file, path } = self;
        file.as_file().sync_all()?;
        if overwrite { file.persist(&path) } else { file.persist_noclobber(&path) }?;
        // Some folders cannot be read, and some file systems cannot sync one.
        match sync_folder(folder(&path)) {
            Err(error) if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidInput) => {
                Ok(())
            }
            result => result,
        }
    }
}

fn folder(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{fs, io::Write as _};

    use super::*;

    #[test]
    fn draft_replaces_a_file_only_on_request_and_leaves_nothing_behind() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("backup");
        let draft =
            |text: &str| Draft::of(&path).inspect(|draft| draft.file().write_all(text.as_bytes()).unwrap()).unwrap();
        draft("first").commit(false).unwrap();
        assert_eq!(draft("second").commit(false).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        drop(draft("third"));
        assert_eq!(fs::read_to_string(&path).unwrap(), "first");
        draft("fourth").commit(true).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "fourth");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, MODE);
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }
}
