//! Adoption of an instance: inspects its folder, and reconnects to its runner if that still runs.

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{sync::mpsc, task::spawn_blocking, time::sleep};

use super::{Instance, connect::connect};
use crate::{
    end::EndRecord, event::Event, folder::Folder, process::ProcessId, remains::Remains, run_record::RunRecord,
};

/// Number of attempts to reach a runner that is starting or exiting, and the pause between attempts.
const CONNECT_RETRY: (u32, Duration) = (50, Duration::from_millis(100));
/// Pause between two attempts to write a missing end record.
const END_RECORD_INTERVAL: Duration = Duration::from_secs(1);

/// The state of the instance in a folder.
#[derive(Debug)]
pub enum AdoptOutcome {
    /// A runner, which is connected. Its event stream begins with the past events. Boxed because of its size.
    Running(Box<Instance>, mpsc::Receiver<Event>),
    /// No process of the instance is left. The value says how it ended.
    Gone(EndRecord),
    /// The folder never had an instance.
    Nothing,
    /// The runner has died, and has left its instance behind.
    Remains(Remains),
}

/// The reason why the state of an instance cannot be determined.
#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    /// The folder cannot be read.
    #[error("the folder of the instance cannot be read: {0}")]
    Folder(#[source] io::Error),
    /// The runner exists but does not answer: it is suspended or starved. It still acts on its own if it can.
    #[error("runner {} is there, but does not answer: {error}", .runner.pid)]
    Unresponsive {
        /// The runner.
        runner: ProcessId,
        /// The error of the last attempt.
        #[source]
        error: io::Error,
    },
}

impl AdoptError {
    /// Returns the runner if it is alive but has lost its socket.
    #[must_use]
    pub fn unreachable_runner(&self) -> Option<ProcessId> {
        let Self::Unresponsive { runner, error } = self else { return None };
        matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused).then_some(*runner)
    }

    /// Sends SIGTERM to a runner without a socket, so that it ends its instance. Returns whether there is such a
    /// runner.
    pub fn terminate_unreachable(&self) -> bool {
        self.unreachable_runner().is_some_and(|runner| runner.signal(rustix::process::Signal::TERM).is_ok())
    }
}

impl Instance {
    /// Recreates the folder of the instance if it was lost, so that [`adopt`] finds the remaining processes.
    ///
    /// # Errors
    /// File system errors.
    pub fn repair_folder(&self, folder: &Path) -> io::Result<()> {
        let snapshot = self.snapshot();
        Folder::new(folder)
            .repair(&RunRecord { service: snapshot.service, ..RunRecord::of_runner(snapshot.run, snapshot.runner)? })
    }
}

/// Writes the end of a run that its runner could not write, as soon as the folder allows it. Otherwise the next launch
/// would repeat the stop, and the stop of a role kills its replica.
pub async fn restore_end_record(folder: PathBuf, end: EndRecord) {
    loop {
        sleep(END_RECORD_INTERVAL).await;
        let (folder, end) = (Folder::new(&folder), end.clone());
        if !matches!(spawn_blocking(move || folder.restore_end_record(&end)).await, Ok(Err(_))) {
            return;
        }
    }
}

/// Connects to the runner in a folder, or reports what is left of its instance.
///
/// # Errors
/// [`AdoptError`]. The state of the instance is then unknown, and the caller must not start a replacement.
pub async fn adopt(folder: &Path) -> Result<AdoptOutcome, AdoptError> {
    let folder = Folder::new(folder);
    let mut attempts = 0;
    loop {
        let record = match folder.run_record() {
            Err(error) if error.kind() == io::ErrorKind::InvalidData && folder.take_confirmation() => {
                folder.remove_run_record().map_err(AdoptError::Folder)?;
                None
            }
            record => record.map_err(AdoptError::Folder)?,
        };
        let Some(record) = record else {
            // The run record may have been removed while its runner is still alive.
            let Ok((instance, events)) = connect(&folder.socket()).await else { return Ok(AdoptOutcome::Nothing) };
            return Ok(into_outcome(instance, events).await);
        };
        if !record.has_runner() {
            let end = match folder.end_record() {
                // No process survives a reboot, so it does not matter how the instance ended.
                Err(_) if !record.is_of_this_boot() => None,
                end => end.map_err(AdoptError::Folder)?.filter(|end| end.run == record.run),
            };
            return Ok(end.map_or_else(|| AdoptOutcome::Remains(Remains::new(folder, record)), AdoptOutcome::Gone));
        }
        let error = match connect(&folder.socket()).await {
            Ok((instance, events)) => return Ok(into_outcome(instance, events).await),
            Err(error) => error,
        };
        attempts += 1;
        // A runner creates its socket before its run record, and keeps the socket until it has recorded the end.
        let has_lost_socket = error.kind() == io::ErrorKind::NotFound && attempts > 1 && folder.is_in_use();
        if attempts == CONNECT_RETRY.0 || has_lost_socket || error.kind() == io::ErrorKind::TimedOut {
            return Err(AdoptError::Unresponsive { runner: record.runner, error });
        }
        sleep(CONNECT_RETRY.1).await;
    }
}

/// Releases a runner that only stayed to report the end of its instance, and waits for its exit: it owns the folder
/// until then.
async fn into_outcome(instance: Instance, events: mpsc::Receiver<Event>) -> AdoptOutcome {
    let Some(end) = instance.snapshot().end.clone() else { return AdoptOutcome::Running(Box::new(instance), events) };
    let _ = instance.release();
    for _ in 0..CONNECT_RETRY.0 {
        if !instance.runner().is_alive() {
            break;
        }
        sleep(CONNECT_RETRY.1).await;
    }
    AdoptOutcome::Gone(end)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::end::StopReason;

    #[tokio::test]
    async fn confirmation_clears_damaged_run_record() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("facts.json"), "{").unwrap();
        assert!(matches!(adopt(root.path()).await, Err(AdoptError::Folder(_))));
        fs::write(root.path().join(crate::CONFIRMATION_FILE), "").unwrap();
        for _ in 0..2 {
            assert!(matches!(adopt(root.path()).await, Ok(AdoptOutcome::Nothing)));
        }
    }

    /// Simulates a power loss while an instance ran or ended, with each state in which that can leave the files.
    #[tokio::test]
    async fn run_of_earlier_boot_is_cleaned_without_end_record() {
        for torn in [None, Some(""), Some("{\"run\":")] {
            let root = tempfile::tempdir().unwrap();
            let folder = Folder::create(root.path()).unwrap();
            let mut record = RunRecord::of_this_process();
            record.boot.push('x');
            folder.write_run_record(&record).unwrap();
            if let Some(torn) = torn {
                fs::write(root.path().join("end.json"), torn).unwrap();
            }
            let Ok(AdoptOutcome::Remains(remains)) = adopt(root.path()).await else { panic!("no remains: {torn:?}") };
            let end = remains.clean(Duration::ZERO).await.unwrap();
            assert_eq!((end.run, end.why), (record.run, StopReason::RunnerDied));
            assert!(matches!(adopt(root.path()).await, Ok(AdoptOutcome::Gone(_))));
        }
    }
}
