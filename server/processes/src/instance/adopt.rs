//! Adoption of an instance: inspects its folder, and reconnects to its runner if that still runs.

use std::{io, path::Path, time::Duration};

use tokio::{sync::mpsc, time::sleep};

use super::{Instance, connect::connect};
use crate::{end::End, event::Event, facts::Facts, folder::Folder, process::ProcessId, remains::Remains};

/// Number of attempts to reach a runner that is starting or exiting, and the pause between attempts.
const LOOKS: (u32, Duration) = (50, Duration::from_millis(100));

/// The state of the instance in a folder.
#[derive(Debug)]
pub enum Found {
    /// A runner, which is connected. Its event stream begins with the past events. Boxed because of its size.
    Running(Box<Instance>, mpsc::Receiver<Event>),
    /// No process of the instance is left. The value says how it ended.
    Gone(End),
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
    #[error("runner {} is there, but does not answer: {why}", .runner.pid)]
    Silent {
        /// The runner.
        runner: ProcessId,
        /// The error of the last attempt.
        #[source]
        why: io::Error,
    },
}

impl AdoptError {
    /// Returns the runner if it is alive but has lost its socket.
    #[must_use]
    pub fn unreachable_runner(&self) -> Option<ProcessId> {
        let Self::Silent { runner, why } = self else { return None };
        matches!(why.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused).then_some(*runner)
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
            .repair(&Facts { service: snapshot.service, ..Facts::of_runner(snapshot.run, snapshot.runner)? })
    }
}

/// Connects to the runner in a folder, or reports what is left of its instance.
///
/// # Errors
/// [`AdoptError`]. The state of the instance is then unknown, and the caller must not start a replacement.
pub async fn adopt(folder: &Path) -> Result<Found, AdoptError> {
    let folder = Folder::new(folder);
    let mut looks = 0;
    loop {
        let facts = match folder.facts() {
            Err(why) if why.kind() == io::ErrorKind::InvalidData && folder.take_confirmation() => {
                folder.remove_facts().map_err(AdoptError::Folder)?;
                None
            }
            facts => facts.map_err(AdoptError::Folder)?,
        };
        let Some(facts) = facts else {
            // The run record may have been removed while its runner is still alive.
            let Ok((instance, events)) = connect(&folder.socket()).await else { return Ok(Found::Nothing) };
            return Ok(found(instance, events).await);
        };
        if !facts.has_runner() {
            let end = match folder.end() {
                // No process survives a reboot, so it does not matter how the instance ended.
                Err(_) if !facts.are_of_this_boot() => None,
                end => end.map_err(AdoptError::Folder)?.filter(|end| end.run == facts.run),
            };
            return Ok(end.map_or_else(|| Found::Remains(Remains::new(folder, facts)), Found::Gone));
        }
        let why = match connect(&folder.socket()).await {
            Ok((instance, events)) => return Ok(found(instance, events).await),
            Err(why) => why,
        };
        looks += 1;
        // A runner creates its socket before its run record, and keeps the socket until it has recorded the end.
        let has_lost_socket = why.kind() == io::ErrorKind::NotFound && looks > 1 && folder.is_in_use();
        if looks == LOOKS.0 || has_lost_socket || why.kind() == io::ErrorKind::TimedOut {
            return Err(AdoptError::Silent { runner: facts.runner, why });
        }
        sleep(LOOKS.1).await;
    }
}

/// Releases a runner that only stayed to report the end of its instance, and waits for its exit: it owns the folder
/// until then.
async fn found(instance: Instance, events: mpsc::Receiver<Event>) -> Found {
    let Some(end) = instance.snapshot().end.clone() else { return Found::Running(Box::new(instance), events) };
    let _ = instance.bye();
    for _ in 0..LOOKS.0 {
        if !instance.runner().is_alive() {
            break;
        }
        sleep(LOOKS.1).await;
    }
    Found::Gone(end)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::end::Why;

    #[tokio::test]
    async fn operator_confirms_the_end_of_an_instance_with_damaged_facts() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("facts.json"), "{").unwrap();
        assert!(matches!(adopt(root.path()).await, Err(AdoptError::Folder(_))));
        fs::write(root.path().join(crate::CONFIRMATION_FILE), "").unwrap();
        for _ in 0..2 {
            assert!(matches!(adopt(root.path()).await, Ok(Found::Nothing)));
        }
    }

    /// Simulates a power loss while an instance ran or ended, with each state in which that can leave the files.
    #[tokio::test]
    async fn what_was_there_before_a_boot_is_cleaned_away_without_its_end() {
        for torn in [None, Some(""), Some("{\"run\":")] {
            let root = tempfile::tempdir().unwrap();
            let folder = Folder::make(root.path()).unwrap();
            let mut facts = Facts::of_this_process();
            facts.boot.push('x');
            folder.write_facts(&facts).unwrap();
            if let Some(torn) = torn {
                fs::write(root.path().join("end.json"), torn).unwrap();
            }
            let Ok(Found::Remains(remains)) = adopt(root.path()).await else { panic!("no remains: {torn:?}") };
            let end = remains.clean(Duration::ZERO).await.unwrap();
            assert_eq!((end.run, end.why), (facts.run, Why::RunnerDied));
            assert!(matches!(adopt(root.path()).await, Ok(Found::Gone(_))));
        }
    }
}
