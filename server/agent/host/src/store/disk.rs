//! Durable file operations: a change that has returned without an error survives a power loss.

use std::{
    fs::{DirBuilder, rename},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use quorate_atomic_file::{spare_path, write_spare};
use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::error::StoreError;

/// Creates a folder and its ancestors, if they are missing. Only the owner can list the folder. Everybody may pass
/// through it, because a service of another user must reach the socket on which it reports readiness.
pub(super) fn make_folder(dir: &Path) -> Result<(), StoreError> {
    let missing: Vec<_> =
        dir.ancestors().take_while(|folder| !folder.as_os_str().is_empty() && !folder.exists()).collect();
    let result = DirBuilder::new().recursive(true).mode(0o711).create(dir);
    result.map_err(io_error("make the data folder", dir))?;
    // A new folder is durable when its parent is.
    missing.into_iter().filter_map(Path::parent).try_for_each(sync_folder)
}

/// Replaces the content of `dir/name` atomically, and makes it durable.
pub fn replace(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), StoreError> {
    let target = dir.join(name);
    quorate_atomic_file::replace(&target, bytes).map_err(io_error("write", &target))
}

/// Replaces a file that must be writable on a full disk too. The old content stays in a spare file, whose space the next
/// write reuses.
pub(super) fn exchange(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), StoreError> {
    let target = dir.join(name);
    let spare = prepare(&target, bytes)?;
    // At first there is nothing to exchange, and some file systems cannot.
    let result = renameat_with(CWD, &spare, CWD, &target, RenameFlags::EXCHANGE);
    result.or_else(|_| rename(&spare, &target)).map_err(io_error("replace", &target))?;
    sync_folder(dir)
}

/// Tests whether the disk will accept the next [`exchange`].
pub(super) fn check_writable(dir: &Path, name: &str) -> Result<(), StoreError> {
    prepare(&dir.join(name), &[0]).map(drop)
}

/// Makes the names in a folder durable.
fn sync_folder(dir: &Path) -> Result<(), StoreError> {
    quorate_atomic_file::sync_folder(dir).map_err(io_error("make durable", dir))
}

/// Writes the next content of a file durably, and returns where it is.
fn prepare(target: &Path, bytes: &[u8]) -> Result<PathBuf, StoreError> {
    let spare = spare_path(target);
    write_spare(target, bytes).and_then(|file| file.sync_all()).map_err(io_error("write", &spare))?;
    Ok(spare)
}

/// Returns a function that builds the error for a failed `action` on `path`.
pub(super) fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    let path = PathBuf::from(path);
    move |source| StoreError::Io { action, path, source }
}
