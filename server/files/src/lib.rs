//! Files that are complete and durable under their names, or not there: each is written under another name, and renamed.

pub mod frame;

use std::{
    fs::{self, File},
    io,
    path::Path,
};

/// The permissions of a file with data of the cluster: it is for its owner alone.
pub const MODE: u32 = 0o600;

/// Gives a complete file its name, for good. It takes the place of the file that had this name.
///
/// # Errors
/// Those of the disk. After an error the file may have its name already.
pub fn put_in_place(new: &Path, path: &Path) -> io::Result<()> {
    fs::rename(new, path)?;
    sync_folder(path.parent().unwrap_or(Path::new("")))
}

/// Makes the names in a folder durable: a name is as durable as its folder is. An empty path is the working directory.
///
/// # Errors
/// Those of the disk.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_file_takes_the_place_of_another() {
        let folder = tempfile::tempdir().unwrap();
        let [new, path] = ["new", "old"].map(|name| folder.path().join(name));
        fs::write(&new, "1").unwrap();
        fs::write(&path, "0").unwrap();
        put_in_place(&new, &path).unwrap();
        assert_eq!((fs::read(&path).unwrap().as_slice(), new.exists()), (&b"1"[..], false));
        assert!(put_in_place(&new, &path).is_err());
        sync_folder(Path::new("")).unwrap();
    }
}
