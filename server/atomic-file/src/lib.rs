//! Atomic file writes. Each file is written under another name and then renamed, so it is either complete or absent.
//! Only its owner has access, from the start.
//!
//! A program's own files have one writer, and go through `NAME.tmp`, so crashes leave at most one file behind. A file in a
//! user's folder is a [`Draft`].

mod draft;
pub mod frame;

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

pub use draft::Draft;

/// Permissions of a file with cluster data: only its owner has access.
pub const MODE: u32 = 0o600;

/// Replaces the content of a file durably.
///
/// # Errors
/// I/O errors. After an error the file may have its new content already.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_spare(path, bytes)?.sync_all()?;
    rename_durably(&spare_path(path), path)
}

/// Replaces the content of a file without waiting for the disk. Only a reader in the same boot can rely on it.
///
/// # Errors
/// I/O errors.
pub fn replace_unsynced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let spare = spare_path(path);
    write_spare(path, bytes).and_then(|_| fs::rename(&spare, path)).inspect_err(|_| drop(fs::remove_file(&spare)))
}

/// Returns the name under which the next content of a file is written.
#[must_use]
pub fn spare_path(path: &Path) -> PathBuf {
    path.with_added_extension("tmp")
}

/// Writes the next content of a file to its [`spare_path`]. A file that is there is overwritten in place, so its space
/// serves on a full disk.
///
/// # Errors
/// I/O errors.
pub fn write_spare(path: &Path, bytes: &[u8]) -> io::Result<File> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(false).mode(MODE).open(spare_path(path))?;
    file.write_all(bytes)?;
    file.set_len(bytes.len() as u64)?;
    Ok(file)
}

/// Renames a complete file durably. It replaces any file that had this name.
///
/// # Errors
/// I/O errors. After an error the file may have its new name already.
pub fn rename_durably(new: &Path, path: &Path) -> io::Result<()> {
    fs::rename(new, path)?;
    sync_folder(path.parent().unwrap_or(Path::new("")))
}

/// Syncs a folder, which makes the file names in it durable. An empty path is the working directory.
///
/// # Errors
/// I/O errors.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn rename_replaces_existing_file() {
        let folder = tempfile::tempdir().unwrap();
        let [new, path] = ["new", "old"].map(|name| folder.path().join(name));
        fs::write(&new, "1").unwrap();
        fs::write(&path, "0").unwrap();
        rename_durably(&new, &path).unwrap();
        assert_eq!((fs::read(&path).unwrap().as_slice(), new.exists()), (&b"1"[..], false));
        assert!(rename_durably(&new, &path).is_err());
        sync_folder(Path::new("")).unwrap();
    }

    #[test]
    fn replacement_is_private_and_takes_the_space_of_the_spare_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.json");
        for replace in [replace, replace_unsynced] {
            let spare = write_spare(&path, b"half a file").unwrap();
            replace(&path, b"new").unwrap();
            let file = path.metadata().unwrap();
            assert_eq!((file.ino(), file.mode() & 0o777), (spare.metadata().unwrap().ino(), MODE));
            assert_eq!((fs::read(&path).unwrap().as_slice(), spare_path(&path).exists()), (&b"new"[..], false));
        }
    }
}
