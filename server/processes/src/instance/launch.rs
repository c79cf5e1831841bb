//! Launch of an instance: starts a runner for a program in a folder, and connects to it.

use std::{ffi::OsString, io, path::Path, process::Stdio, time::Duration};

use tokio::{
    io::{AsyncWriteExt as _, BufReader},
    process::{Child, Command},
    sync::mpsc,
    time::timeout,
};

use super::{
    AdoptError, AdoptOutcome, Instance,
    adopt::adopt,
    connect::{connect, read_line},
};
use crate::{
    event::Event,
    file_limit,
    folder::Folder,
    launch::{Launch, LaunchResponse, RunId},
    refusal::Refusal,
    run_record::RunRecord,
    runner_scan::{FOLDER_VARIABLE, ID_VARIABLE},
    wire::{self, MAX_LINE_BYTES},
};

/// Timeout for the runner's answer to a launch.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why a launch failed. No process is left running, unless the variant says so.
#[derive(Debug, thiserror::Error)]
pub enum LaunchError {
    /// The runner refused, or could not start the program.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The folder has an instance that runs, or that must be cleaned up first.
    #[error("the folder is in use: {0}")]
    InUse(&'static str),
    /// The state of the folder cannot be determined.
    #[error(transparent)]
    Folder(#[from] AdoptError),
    /// The runner itself could not be started.
    #[error("the runner cannot be started: {0}")]
    Runner(#[source] io::Error),
    /// The runner is gone or unreachable. The caller must use [`adopt`] to find any processes that it started.
    #[error("the runner was started, but does not answer: {0}")]
    Unresponsive(#[source] io::Error),
}

impl Instance {
    /// Starts a program under a new runner. Creates the folder if necessary; the folder must not belong to a running
    /// instance. `runner_command` is the program, with its arguments, that calls [`crate::runner::main`].
    ///
    /// If the future is cancelled, the runner may or may not exist: use [`adopt`] to find out.
    ///
    /// # Errors
    /// [`LaunchError`].
    pub async fn launch(
        folder: &Path,
        runner_command: &[OsString],
        launch: Launch,
    ) -> Result<(Self, mpsc::Receiver<Event>), LaunchError> {
        launch.program.validate()?;
        let folder = Folder::create(folder).map_err(|error| Refusal::System(error.to_string()))?;
        if is_live(&folder)? {
            // Do not connect: a new connection would replace the runner's current one.
            return Err(LaunchError::InUse("its runner is there"));
        }
        match adopt(folder.path()).await? {
            AdoptOutcome::Nothing | AdoptOutcome::Gone(_) => {}
            AdoptOutcome::Running(..) => return Err(LaunchError::InUse("its service runs")),
            AdoptOutcome::Remains(_) => {
                return Err(LaunchError::InUse("its runner died, and its remains were not cleaned up"));
            }
        }
        folder.clear().map_err(|error| Refusal::System(error.to_string()))?;
        let mut child = spawn(&folder, runner_command, launch.run).map_err(LaunchError::Runner)?;
        // The runner starts no process before it gets the launch request.
        child.id().into_iter().for_each(file_limit::restore);
        let response = timeout(RESPONSE_TIMEOUT, send_launch(&mut child, &launch)).await;
        let response = response.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        if response.is_err() {
            // A runner that does not answer is useless, and its processes would have no supervision.
            let _ = child.start_kill();
        }
        // Reap the runner when it exits. The agent may exit before that.
        let exit = tokio::spawn(async move { child.wait().await });
        match response.map_err(LaunchError::Unresponsive)? {
            LaunchResponse::Refused(refusal) => {
                // The runner owns the folder until it exits.
                let _ = timeout(RESPONSE_TIMEOUT, exit).await;
                Err(refusal.into())
            }
            LaunchResponse::Running { .. } => connect(&folder.socket()).await.map_err(LaunchError::Unresponsive),
        }
    }
}

/// Whether the folder has a live runner that has not yet recorded the end of its instance.
fn is_live(folder: &Folder) -> Result<bool, AdoptError> {
    let record = folder.run_record().map_err(AdoptError::Folder)?;
    let Some(record) = record.filter(RunRecord::has_runner) else { return Ok(false) };
    let end = folder.end_record().map_err(AdoptError::Folder)?;
    Ok(end.is_none_or(|end| end.run != record.run))
}

fn spawn(folder: &Folder, runner_command: &[OsString], run: RunId) -> io::Result<Child> {
    let [program, arguments @ ..] = runner_command else {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "there is no command for it"));
    };
    let mut command = Command::new(program);
    // A program uses this path to start itself. With `arg0`, `ps` shows the runner under the name of the program.
    if program == "/proc/self/exe" {
        command.arg0(std::env::args_os().next().unwrap_or_default());
    }
    command.args(arguments).current_dir(folder.path());
    command.env(FOLDER_VARIABLE, folder.path()).env(ID_VARIABLE, serde_json::to_string(&run)?);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(folder.open_error_log()?);
    command.spawn()
}

async fn send_launch(child: &mut Child, launch: &Launch) -> io::Result<LaunchResponse> {
    let (Some(mut stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
        return Err(io::ErrorKind::BrokenPipe.into());
    };
    stdin.write_all(&wire::encode(launch)?).await?;
    drop(stdin);
    let line = read_line(&mut BufReader::new(stdout), MAX_LINE_BYTES).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    wire::decode(&line)
}
