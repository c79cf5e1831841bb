//! Reports database files that were deleted, replaced or truncated while they are open (D2).
//! The agent can use a deleted or replaced file until it ends, so a backup still saves its data.

use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_agent_host::problems::{Problems, Subject};
use quorate_agent_runtime::values::read_blocking;
use quorate_values::Store;
use tokio::{task::spawn_blocking, time::sleep};

/// Time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The device and the inode of a file.
type FileId = (u64, u64);

pub(super) async fn watch(folder: PathBuf, values: Option<Store>, problems: Problems) {
    // A node that started on a full disk has no journal.
    let names = [quorate_consensus::FILE, quorate_consensus::JOURNAL, quorate_values::FILE];
    let mut files: Vec<_> =
        names.into_iter().filter_map(|name| Some((name, file_id(&folder.join(name)).ok()?))).collect();
    let mut length = 0;
    loop {
        if let Some(store) = &values {
            let path = folder.join(quorate_values::FILE);
            length = read_blocking(store, move |store| check_length(store, &path, length)).await;
        }
        sleep(CHECK_INTERVAL).await;
        for (name, id) in &mut files {
            let (path, previous) = (folder.join(*name), *id);
            let result = spawn_blocking(move || check(&path, previous)).await.unwrap_or(Ok(previous));
            *id = result.unwrap_or(previous);
            let text = result.err().map(|loss| {
                format!(
                    "{} was {loss}, and this node may lose its data when the agent ends: take a backup, then restart the agent",
                    folder.join(*name).display()
                )
            });
            problems.set(Subject::DataFolder, name, text);
        }
    }
}

/// Returns the length of the file of the values. The store verifies each new length, and reports damage itself.
fn check_length(store: &Store, path: &Path, previous: u64) -> u64 {
    let length = path.metadata().map_or(previous, |file| file.len());
    if previous != 0 && length != previous {
        let _ = store.verify_length();
    }
    length
}

/// Returns the id of a file, or how the file was lost. `previous` is the id that passed the last check.
/// When the agent replaces a file itself, it has the new one open.
fn check(path: &Path, previous: FileId) -> Result<FileId, &'static str> {
    match file_id(path) {
        Ok(current) if current != previous && !is_open(current) && is_open(previous) => Err("replaced"),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err("deleted"),
        _ if is_short_journal(path) => Err("cut short"),
        current => Ok(current.unwrap_or(previous)),
    }
}

fn is_short_journal(path: &Path) -> bool {
    let length = quorate_consensus::Options::default().journal_bytes;
    path.ends_with(quorate_consensus::JOURNAL) && path.metadata().is_ok_and(|file| file.len() < length)
}

/// Returns whether this process has a file open; true if that cannot be determined.
fn is_open(file: FileId) -> bool {
    let Ok(descriptors) = fs::read_dir("/proc/self/fd") else { return true };
    descriptors.flatten().any(|descriptor| file_id(&descriptor.path()).is_ok_and(|open| open == file))
}

fn file_id(path: &Path) -> io::Result<FileId> {
    path.metadata().map(|file| (file.dev(), file.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d2_open_file_replaced_by_a_copy_is_reported() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let [path, old] = ["file", "old"].map(|name| folder.path().join(name));
        let first = fs::File::create(&path)?;
        let previous = file_id(&path)?;
        assert_eq!(check(&path, previous), Ok(previous));
        fs::rename(&path, &old)?;
        assert_eq!(check(&path, previous), Err("deleted"));
        fs::copy(&old, &path)?;
        assert_eq!(check(&path, previous), Err("replaced"));
        // The agent replaces a file itself, while a backup reads the earlier one.
        let second = fs::File::open(&path)?;
        assert_eq!(check(&path, previous), Ok(file_id(&path)?));
        drop((first, second));
        Ok(())
    }
}
