//! Atomic writes of small files. They also work on a full disk, because each folder reserves some space.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

/// Name of the file that reserves the space.
const RESERVE: &str = "reserve";
/// Size of that file in bytes: enough for all writes from one start of a service to the next.
const ROOM: usize = 16 * 1024;

/// Writes a file that only its owner may read. A reader in the same boot finds the old or the new content. On a full
/// disk, uses the folder's reserved space.
///
/// # Errors
/// File system errors.
pub fn write_whole(path: &Path, content: &[u8]) -> io::Result<()> {
    match attempt(path, content) {
        Err(why) if is_full(&why) && fs::remove_file(path.with_file_name(RESERVE)).is_ok() => attempt(path, content),
        result => result,
    }
}

/// Reserves space in a folder for the next files, if the disk has any.
pub(crate) fn keep(folder: &Path) {
    let reserve = folder.join(RESERVE);
    let is_kept = fs::metadata(&reserve).is_ok_and(|facts| facts.len() == ROOM as u64);
    if !is_kept && fs::write(&reserve, [0; ROOM]).is_err() {
        let _ = fs::remove_file(&reserve);
    }
}

fn attempt(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    let new = path.with_file_name(name);
    let mut file = OpenOptions::new().create(true).write(true).truncate(true).mode(0o600).open(&new)?;
    let written = file.write_all(content).and_then(|()| fs::rename(&new, path));
    if written.is_err() {
        let _ = fs::remove_file(&new);
    }
    written
}

fn is_full(why: &io::Error) -> bool {
    matches!(why.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
