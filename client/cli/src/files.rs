//! Files that commands read and write. The name `-` stands for standard input or output.

use std::fmt::Display;
use std::fs::{File, Permissions};
use std::io::{self, Seek};
use std::os::fd::AsFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use quorate_atomic_file::{Draft, MODE};

use crate::failure::Failure;
use crate::signals::Signals;

/// Whether a path stands for standard input or output.
pub fn is_stdio(path: &Path) -> bool {
    path == Path::new("-")
}

/// Opens a file, or standard input.
pub fn open(path: &Path) -> io::Result<File> {
    if is_stdio(path) { Ok(io::stdin().as_fd().try_clone_to_owned()?.into()) } else { File::open(path) }
}

/// Returns the device and inode of an input, which are the same under all its names.
pub fn identity(path: &Path) -> io::Result<(u64, u64)> {
    let metadata = if is_stdio(path) { open(path)?.metadata() } else { path.metadata() }?;
    Ok((metadata.dev(), metadata.ino()))
}

/// Returns standard output. If it is a new file, makes it readable only by its owner.
pub fn private_stdout() -> io::Result<File> {
    let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    if file.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0) {
        // The file may belong to another user, who has then chosen its mode.
        let _ = file.set_permissions(Permissions::from_mode(MODE));
    }
    Ok(file)
}

/// Creates an unnamed temporary file, which `fill` writes. Errors of that file name its folder.
pub fn temporary(fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<File> {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    let name_folder =
        |error| io::Error::other(format!("cannot copy it to {} (TMPDIR): {error}", std::env::temp_dir().display()));
    let mut file = tempfile::tempfile().map_err(name_folder)?;
    match fill(&mut file) {
        Err(error) if matches!(error.kind(), FileTooLarge | QuotaExceeded | StorageFull) => Err(name_folder(error)),
        result => result.and_then(|()| file.rewind()).map(|()| file),
    }
}

/// Creates a file that only its owner can read, which `fill` writes. The file appears complete and durable, or not at
/// all.
pub async fn create<T>(
    path: &Path,
    overwrite: bool,
    fill: impl AsyncFnOnce(&File) -> Result<T, Failure>,
) -> Result<T, Failure> {
    check_target(path, overwrite)?;
    let mut signals = Signals::install()?;
    let result = tokio::select! {
        result = write_and_rename(path, overwrite, fill) => result,
        signal = signals.next() => Err(Failure::Interrupted(signal)),
    };
    match result {
        Err(Failure::Io(error)) => Err(unusable(path, error)),
        result => result,
    }
}

/// Allows only a regular file to be replaced. A link is not followed: it may point to an older backup, or belong to
/// another user.
fn check_target(path: &Path, overwrite: bool) -> Result<(), Failure> {
    let problem = match path.symlink_metadata() {
        Ok(metadata) if metadata.is_symlink() => "is a symbolic link: give its target, or - for standard output",
        Ok(metadata) if !metadata.is_file() => "is not a regular file: give a file, or - for standard output",
        Ok(_) if !overwrite => "exists: give --force to overwrite it",
        _ => return Ok(()),
    };
    Err(Failure::Usage(format!("{} {problem}", path.display())))
}

/// The unfinished file is removed after a failure, and when the future is dropped.
async fn write_and_rename<T>(
    path: &Path,
    overwrite: bool,
    fill: impl AsyncFnOnce(&File) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let draft = Draft::of(path)?;
    let result = fill(draft.file()).await?;
    // Without `overwrite`, a file that was made meanwhile stays.
    draft.commit(overwrite)?;
    Ok(result)
}

/// Returns the failure for a file that cannot be used.
pub fn unusable(path: &Path, error: impl Display) -> Failure {
    Failure::Usage(format!("{}: {error}", path.display()))
}
