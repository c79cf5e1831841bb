//! Reports of database files that were deleted or replaced while they are open (D2).
//! The agent can use them until it ends, so a backup still saves their data.

use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{task::spawn_blocking, time::sleep};

use crate::problems::{Problems, Subject};

/// Time between two checks.
const INTERVAL: Duration = Duration::from_secs(5);

pub(super) async fn watch(folder: PathBuf, problems: Problems) {
    let folder = folder.canonicalize().unwrap_or(folder);
    // A node that started on a full disk has no journal.
    let names = [quorate_consensus::FILE, quorate_consensus::JOURNAL, quorate_values::FILE];
    let mut files: Vec<_> =
        names.into_iter().filter(|name| folder.join(name).exists()).map(|name| (name, None)).collect();
    loop {
        sleep(INTERVAL).await;
        for (name, inode) in &mut files {
            let (path, known) = (folder.join(*name), *inode);
            match spawn_blocking(move || check(&path, known)).await.unwrap_or(Ok(known)) {
                Ok(found) => {
                    *inode = found;
                    problems.end(Subject::DataFolder, name);
                }
                Err(loss) => {
                    let text = format!(
                        "{} was {loss}, and this node loses its data when the agent ends: take a backup, then restart the agent",
                        folder.join(*name).display()
                    );
                    problems.begin(Subject::DataFolder, name, text);
                }
            }
        }
    }
}

/// Returns the inode of a file, or how the file was lost. `known` is the inode that passed the last check.
fn check(path: &Path, known: Option<u64>) -> Result<Option<u64>, &'static str> {
    match path.metadata().map(|file| Some(file.ino())) {
        Ok(inode) if inode != known && is_replaced(path) => Err("replaced"),
        Err(why) if why.kind() == io::ErrorKind::NotFound => Err("deleted"),
        inode => Ok(inode.unwrap_or(known)),
    }
}

/// Returns whether only an earlier file of this path is open. When the agent replaces a file itself, it has the new one open.
fn is_replaced(path: &Path) -> bool {
    let descriptors = fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let open: Vec<_> = descriptors.filter_map(|descriptor| descriptor.path().read_link().ok()).collect();
    let mut earlier = path.as_os_str().to_owned();
    earlier.push(" (deleted)");
    open.contains(&earlier.into()) && !open.iter().any(|file| file == path)
}
