//! Atomic writes of small files. They also work on a full disk, because each folder reserves some space.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Mutex,
};

use quorate_atomic_file::{replace_unsynced, spare_path};

/// Name of the file that reserves the space.
const RESERVE_FILE: &str = "reserve";
/// Size of that file in bytes: enough for all writes from one start of a service to the next.
const RESERVE_BYTES: usize = 16 * 1024;
/// Number of runs for which the spare files last.
const SPARE_RUNS: usize = 24;
const FILES_PER_RUN: usize = 5;

/// Writes a file that only its owner may read. A reader in the same boot finds the old or the new content. On a full
/// disk, uses the folder's reserved space.
///
/// # Errors
/// File system errors.
pub fn write_atomically(path: &Path, content: &[u8]) -> io::Result<()> {
    match replace_unsynced(path, content) {
        Err(error) if is_full(&error) && write_through_spare_file(path, content).is_ok() => Ok(()),
        Err(error) if is_full(&error) && fs::remove_file(path.with_file_name(RESERVE_FILE)).is_ok() => {
            replace_unsynced(path, content)
        }
        result => result,
    }
}

/// Reserves space in a folder for the next files, if the disk has any.
pub(crate) fn reserve_space(folder: &Path) {
    let reserve = folder.join(RESERVE_FILE);
    let is_reserved = fs::metadata(&reserve).is_ok_and(|metadata| metadata.len() == RESERVE_BYTES as u64);
    if !is_reserved && fs::write(&reserve, [0; RESERVE_BYTES]).is_err() {
        let _ = fs::remove_file(&reserve);
    }
}

/// Creates spare files and folders beside the folder of an instance, for all instances. Unlike the space of a reserve,
/// theirs is never free, so a program that keeps the disk full cannot take it.
///
/// # Errors
/// File system errors.
pub fn create_spares(folder: &Path) -> io::Result<()> {
    static CREATION: Mutex<()> = Mutex::new(());
    let _guard = CREATION.lock();
    spare_folders(folder).try_for_each(fs::create_dir_all)?;
    spare_files(folder)
        .filter(|spare| !spare.exists())
        .try_for_each(|spare| replace_unsynced(&spare, &[0; RESERVE_BYTES]))
}

/// Creates the folder of an instance. On a full disk, takes a spare one.
///
/// # Errors
/// File system errors.
pub fn create_folder(folder: &Path) -> io::Result<()> {
    match fs::create_dir_all(folder) {
        Err(error) if is_full(&error) && spare_folders(folder).any(|spare| fs::rename(spare, folder).is_ok()) => Ok(()),
        result => result,
    }
}

fn spare_files(folder: &Path) -> impl Iterator<Item = PathBuf> {
    (0..SPARE_RUNS * FILES_PER_RUN).map(move |number| folder.with_file_name(format!(".spare/file-{number}")))
}

fn spare_folders(folder: &Path) -> impl Iterator<Item = PathBuf> {
    (0..SPARE_RUNS).map(move |number| folder.with_file_name(format!(".spare/folder-{number}")))
}

fn write_through_spare_file(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut spares = path.parent().into_iter().flat_map(spare_files);
    spares.find(|spare| fs::rename(spare, spare_path(path)).is_ok()).ok_or(io::ErrorKind::StorageFull)?;
    replace_unsynced(path, content)
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
