//! Adopts or cleans up all instances of a node when its agent starts.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use tokio::{
    fs::DirEntry,
    sync::{Semaphore, mpsc},
    time::timeout,
};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    end::EndRecord,
    event::Event,
    folder::Folder,
    instance::{AdoptError, AdoptOutcome, Instance, adopt},
    remains::RemainsError,
    runner_scan::find_runners,
};

/// Longest time for the clean-up of one instance. The agent joins only afterwards, so it finishes a slower one as a member.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of folders that are inspected at once. Each inspection mostly waits: for a runner that exits or does
/// not answer, or for killed processes.
const MAX_CONCURRENT: usize = 32;

/// The result of the sweep for one folder.
#[derive(Debug)]
pub enum SweepOutcome {
    /// The instance runs, and was adopted.
    Running(Box<Instance>, mpsc::Receiver<Event>),
    /// The instance has ended.
    Gone(EndRecord),
    /// Its runner had died, and the remaining processes were killed.
    Cleaned(EndRecord),
    /// It may still run: its runner does not answer, or its folder cannot be read.
    AdoptFailed(AdoptError),
    /// Its runner had died, and it may still run.
    CleanupFailed(RemainsError),
}

/// Inspects every folder below `root`, adopts the running instances, and kills the remains of dead runners. Skips
/// folders that never had an instance.
///
/// # Errors
/// When `root` cannot be read, or the lost folder of a runner cannot be recreated. No instance was adopted then.
pub async fn sweep(root: &Path) -> io::Result<Vec<(PathBuf, SweepOutcome)>> {
    for (path, record) in find_runners(root) {
        Folder::new(&path).repair(&record)?;
    }
    let permits = Arc::new(Semaphore::new(MAX_CONCURRENT));
    let start = |entry: DirEntry| (entry.path(), AbortOnDropHandle::new(tokio::spawn(inspect(entry, permits.clone()))));
    let tasks: Vec<_> = entries(root).await?.into_iter().map(start).collect();
    let mut outcomes = Vec::new();
    for (path, look) in tasks {
        let result = look.await.unwrap_or_else(|error| Some(unreadable(io::Error::other(error))));
        outcomes.extend(result.map(|result| (path, result)));
    }
    Ok(outcomes)
}

async fn entries(root: &Path) -> io::Result<Vec<DirEntry>> {
    let mut folder = match tokio::fs::read_dir(root).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let mut entries = Vec::new();
    while let Some(entry) = folder.next_entry().await? {
        entries.push(entry);
    }
    Ok(entries)
}

/// Inspects one folder, after it gets a permit from `permits`.
async fn inspect(entry: DirEntry, permits: Arc<Semaphore>) -> Option<SweepOutcome> {
    let _permit = permits.acquire().await;
    match entry.file_type().await {
        Ok(kind) if kind.is_dir() => {}
        Ok(_) => return None,
        Err(error) => return Some(unreadable(error)),
    }
    Some(match adopt(&entry.path()).await {
        Ok(AdoptOutcome::Nothing) => return None,
        Ok(AdoptOutcome::Running(instance, events)) => SweepOutcome::Running(instance, events),
        Ok(AdoptOutcome::Gone(end)) => SweepOutcome::Gone(end),
        Ok(AdoptOutcome::Remains(remains)) => match timeout(CLEANUP_TIMEOUT, remains.clean(CLEANUP_TIMEOUT)).await {
            Ok(Ok(end)) => SweepOutcome::Cleaned(end),
            Ok(Err(error)) => SweepOutcome::CleanupFailed(error),
            Err(_) => SweepOutcome::CleanupFailed(RemainsError::Timeout),
        },
        Err(error) => SweepOutcome::AdoptFailed(error),
    })
}

fn unreadable(error: io::Error) -> SweepOutcome {
    SweepOutcome::AdoptFailed(AdoptError::Folder(error))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::{io::AsyncWriteExt as _, net::UnixListener, sync::Barrier};

    use super::*;
    use crate::{
        run_record::RunRecord,
        snapshot::Snapshot,
        wire::{self, Report, VERSION},
    };

    /// Returns the hello message of a runner in this folder, with this process as the runner.
    fn hello(folder: &Path) -> Vec<u8> {
        let record = RunRecord::of_this_process();
        Folder::create(folder).unwrap().write_run_record(&record).unwrap();
        let snapshot = Snapshot {
            version: VERSION,
            kept: false,
            run: record.run,
            runner: record.runner,
            service: None,
            ready: true,
            status: None,
            frozen: false,
            lapsed: false,
            stopping: None,
            exit: None,
            end: None,
        };
        wire::encode(&Report::Hello(Box::new(snapshot))).unwrap()
    }

    /// Each runner responds only when all of them have a connection.
    #[tokio::test]
    async fn sweep_is_concurrent_and_survives_unreadable_folder() {
        const RUNNERS: usize = 3;
        let root = tempfile::tempdir().unwrap();
        let all = Arc::new(Barrier::new(RUNNERS));
        for number in 0..RUNNERS {
            let folder = root.path().join(number.to_string());
            let (hello, all) = (hello(&folder), all.clone());
            let listener = UnixListener::bind(folder.join("runner.sock")).unwrap();
            tokio::spawn(async move {
                let (mut stream, _) = listener.accept().await.unwrap();
                all.wait().await;
                stream.write_all(&hello).await.unwrap();
                std::future::pending::<()>().await;
            });
        }
        fs::create_dir(root.path().join("torn")).unwrap();
        fs::write(root.path().join("torn/facts.json"), "{").unwrap();
        fs::write(root.path().join("file"), "").unwrap();
        let outcomes = sweep(root.path()).await.unwrap();
        let running = outcomes.iter().filter(|(_, outcomes)| matches!(outcomes, SweepOutcome::Running(..)));
        assert_eq!((running.count(), outcomes.len()), (RUNNERS, RUNNERS + 1), "{outcomes:?}");
        let torn = outcomes.iter().find(|(path, _)| path.ends_with("torn")).map(|(_, outcomes)| outcomes);
        assert!(matches!(torn, Some(SweepOutcome::AdoptFailed(AdoptError::Folder(_)))), "{torn:?}");
    }
}
