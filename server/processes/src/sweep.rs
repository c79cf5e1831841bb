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
    detached::runners_below,
    end::End,
    event::Event,
    folder::Folder,
    instance::{AdoptError, Found, Instance, adopt},
    remains::RemainsError,
};

/// Longest time for the clean-up of one instance. The agent joins only afterwards, so it finishes a slower one as a member.
const CLEAN: Duration = Duration::from_secs(10);

/// Maximum number of folders that are inspected at once. Each inspection mostly waits: for a runner that exits or does
/// not answer, or for killed processes.
const AT_ONCE: usize = 32;

/// The result of the sweep for one folder.
#[derive(Debug)]
pub enum Swept {
    /// The instance runs, and was adopted.
    Running(Box<Instance>, mpsc::Receiver<Event>),
    /// The instance has ended.
    Gone(End),
    /// Its runner had died, and the remaining processes were killed.
    Cleaned(End),
    /// It may still run: its runner does not answer, or its folder cannot be read.
    Silent(AdoptError),
    /// Its runner had died, and it may still run.
    Left(RemainsError),
}

/// Inspects every folder below `root`, adopts the running instances, and kills the remains of dead runners. Skips
/// folders that never had an instance.
///
/// # Errors
/// When `root` cannot be read, or the lost folder of a runner cannot be recreated. No instance was adopted then.
pub async fn sweep(root: &Path) -> io::Result<Vec<(PathBuf, Swept)>> {
    for (path, facts) in runners_below(root) {
        Folder::new(&path).repair(&facts)?;
    }
    let turns = Arc::new(Semaphore::new(AT_ONCE));
    let begin = |entry: DirEntry| (entry.path(), AbortOnDropHandle::new(tokio::spawn(look(entry, turns.clone()))));
    let looks: Vec<_> = entries(root).await?.into_iter().map(begin).collect();
    let mut swept = Vec::new();
    for (path, look) in looks {
        let result = look.await.unwrap_or_else(|why| Some(unreadable(io::Error::other(why))));
        swept.extend(result.map(|result| (path, result)));
    }
    Ok(swept)
}

async fn entries(root: &Path) -> io::Result<Vec<DirEntry>> {
    let mut folder = match tokio::fs::read_dir(root).await {
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let mut entries = Vec::new();
    while let Some(entry) = folder.next_entry().await? {
        entries.push(entry);
    }
    Ok(entries)
}

/// Inspects one folder, after it gets a permit from `turns`.
async fn look(entry: DirEntry, turns: Arc<Semaphore>) -> Option<Swept> {
    let _turn = turns.acquire().await;
    match entry.file_type().await {
        Ok(kind) if kind.is_dir() => {}
        Ok(_) => return None,
        Err(why) => return Some(unreadable(why)),
    }
    Some(match adopt(&entry.path()).await {
        Ok(Found::Nothing) => return None,
        Ok(Found::Running(instance, events)) => Swept::Running(instance, events),
        Ok(Found::Gone(end)) => Swept::Gone(end),
        Ok(Found::Remains(remains)) => match timeout(CLEAN, remains.clean(CLEAN)).await {
            Ok(Ok(end)) => Swept::Cleaned(end),
            Ok(Err(why)) => Swept::Left(why),
            Err(_) => Swept::Left(RemainsError::Slow),
        },
        Err(why) => Swept::Silent(why),
    })
}

fn unreadable(why: io::Error) -> Swept {
    Swept::Silent(AdoptError::Folder(why))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::{io::AsyncWriteExt as _, net::UnixListener, sync::Barrier};

    use super::*;
    use crate::{
        facts::Facts,
        snapshot::Snapshot,
        wire::{self, Report, VERSION},
    };

    /// Returns the hello message of a runner in this folder, with this process as the runner.
    fn hello(folder: &Path) -> Vec<u8> {
        let facts = Facts::of_this_process();
        Folder::make(folder).unwrap().write_facts(&facts).unwrap();
        let snapshot = Snapshot {
            version: VERSION,
            kept: false,
            run: facts.run,
            runner: facts.runner,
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
    async fn all_are_looked_at_at_once_and_one_that_cannot_be_read_costs_nobody_else() {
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
        let swept = sweep(root.path()).await.unwrap();
        let running = swept.iter().filter(|(_, swept)| matches!(swept, Swept::Running(..)));
        assert_eq!((running.count(), swept.len()), (RUNNERS, RUNNERS + 1), "{swept:?}");
        let torn = swept.iter().find(|(path, _)| path.ends_with("torn")).map(|(_, swept)| swept);
        assert!(matches!(torn, Some(Swept::Silent(AdoptError::Folder(_)))), "{torn:?}");
    }
}
