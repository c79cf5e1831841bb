//! Atomic, durable file writes. Each file is written under another name and then renamed, so it is either complete or
//! absent.

pub mod frame;

use std::{
    fs::{self, File},
    io,
    path::Path,
};

/// Permissions of a file with cluster data: only its owner has access.
pub const MODE: u32 = 0o600;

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
}
