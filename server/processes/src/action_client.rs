//! Requests actions from a runner, and kills the processes of an instance whose demotion has failed.

use std::{collections::BTreeMap, io, path::Path, time::Duration};

use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    time::{Instant, sleep},
};

use crate::{
    action::Action,
    folder::Folder,
    process::{ProcessId, Stat, descendants},
    remains::Remains,
    wire::{self, MAX_LINE_BYTES},
};

/// Time for killed processes to exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause between two checks whether they have.
const KILL_INTERVAL: Duration = Duration::from_millis(2);
/// Maximum number of searches for processes. An instance that is stopping starts commands all the time.
const MAX_KILL_ROUNDS: usize = 4;

/// The one line that a client sends.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ActionRequest {
    pub action: Action,
    /// Additions to the environment of the instance.
    pub variables: BTreeMap<String, String>,
}

/// The one line that a runner answers: the output of `Score`, or the reason of a failure.
pub(crate) type ActionResult = Result<String, String>;

/// Has the runner in a folder execute an action, and returns the output of `Score`. Dropping the future cancels the action.
///
/// # Errors
/// The reason why the action has failed, or why its result is unknown.
pub async fn run_action(folder: &Path, action: Action, variables: BTreeMap<String, String>) -> Result<String, String> {
    let folder = Folder::new(folder);
    match exchange(&folder, &ActionRequest { action, variables }).await {
        Ok(result) => result,
        Err(_) if matches!(action, Action::Demote | Action::Release) && !folder.is_in_use() => Ok(String::new()),
        Err(error) => Err(format!("the runner of its instance does not answer: {error}")),
    }
}

/// Returns whether the socket for actions is missing from a folder. The instance must restart to get a new one.
#[must_use]
pub fn lacks_action_socket(folder: &Path) -> bool {
    Folder::new(folder).action_socket().try_exists().is_ok_and(|exists| !exists)
}

async fn exchange(folder: &Folder, request: &ActionRequest) -> io::Result<ActionResult> {
    let mut stream = UnixStream::connect(folder.action_socket()).await?;
    stream.write_all(&wire::encode(request)?).await?;
    let mut line = Vec::new();
    BufReader::new(stream.take(MAX_LINE_BYTES as u64)).read_until(b'\n', &mut line).await?;
    if line.is_empty() { Err(io::ErrorKind::UnexpectedEof.into()) } else { wire::decode(&line) }
}

/// Kills the processes of the instance in a folder, without the help of its runner. The runner stays, unless its socket is lost.
///
/// # Errors
/// The reason why a process may be left.
pub async fn kill_processes(folder: &Path) -> Result<(), String> {
    let folder = Folder::new(folder);
    let record = match folder.run_record() {
        Ok(Some(record)) => record,
        _ if let Some(record) = folder.find_runner() => record,
        other => return other.map(drop).map_err(|error| error.to_string()),
    };
    if record.has_runner() && lacks_action_socket(folder.path()) {
        // Only the end of the instance can confirm the demotion.
        let _ = record.runner.signal(Signal::TERM);
    }
    let lock = (!record.has_runner()).then(|| folder.lock_remains());
    if matches!(lock, Some(Ok(None))) {
        return Err("the remains of its instance are being cleaned up".into());
    }
    let deadline = Instant::now() + KILL_TIMEOUT;
    for _ in 0..MAX_KILL_ROUNDS {
        let found = match record.has_runner() {
            true => descendants(record.runner.pid).map(|all| all.iter().map(Stat::id).collect()),
            false if folder.is_in_use() => Remains::new(folder.clone(), record.clone()).processes(),
            false => break,
        };
        let mut processes: Vec<ProcessId> = found.map_err(|error| error.to_string())?;
        processes.retain(|process| process.is_alive());
        if processes.is_empty() {
            break;
        }
        processes.iter().for_each(|process| drop(process.signal(Signal::KILL)));
        while let Some(process) = processes.iter().find(|process| process.is_alive()) {
            if Instant::now() > deadline {
                return Err(format!("process {} is still there although it was killed", process.pid));
            }
            sleep(KILL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Kills a process and its descendants.
pub fn kill_tree(pid: i32) {
    let descendants = descendants(pid).unwrap_or_default();
    let all = ProcessId::of(pid).into_iter().chain(descendants.iter().map(Stat::id));
    all.for_each(|process| drop(process.signal(Signal::KILL)));
}
