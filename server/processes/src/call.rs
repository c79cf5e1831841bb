//! Runs a short program that no runner supervises, such as a fence agent or a probe.

use std::{
    collections::BTreeMap,
    io,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    process::{Child, Command},
    time::timeout,
};

use crate::{
    process::descendants,
    program::{LANG, PATH},
};

/// Maximum number of bytes that are kept from the end of each output.
const MAX_OUTPUT_BYTES: usize = 256 * 1024;
/// Time for the rest of the output after the exit. A child of the program may keep the pipes open.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// The result of a call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallOutput {
    /// The exit code; none after a signal.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

/// A process group that is killed with its descendants when its call is abandoned. Drop it before its child, while the
/// process id is still in use.
#[derive(Debug)]
pub(crate) struct GroupGuard(pub Option<Pid>);

impl GroupGuard {
    pub(crate) fn of(child: &Child) -> Self {
        Self(child.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?)))
    }
}

impl Drop for GroupGuard {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // A program such as `su` starts a session of its own.
            let descendants = descendants(group.as_raw_pid()).unwrap_or_default();
            let _ = kill_process_group(group, Signal::KILL);
            descendants.iter().for_each(|stat| drop(stat.id().signal(Signal::KILL)));
        }
    }
}

/// Runs a program in a clean environment, in `group` or a new process group. Kills that group after `limit`, or
/// when the future is dropped.
///
/// # Errors
/// The program cannot be started, or [`io::ErrorKind::TimedOut`].
pub async fn call(
    argv: &[String],
    variables: &BTreeMap<String, String>,
    input: &str,
    limit: Duration,
    group: Option<Pid>,
) -> io::Result<CallOutput> {
    let (program, arguments) = argv.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut command = Command::new(program);
    command.args(arguments).current_dir("/").process_group(Pid::as_raw(group)).kill_on_drop(true);
    command
        .env_clear()
        .env("PATH", PATH)
        .env("LANG", LANG)
        .envs(std::env::home_dir().map(|home| ("HOME", home)))
        .envs(variables);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let mut group = if group.is_some() { GroupGuard(group) } else { GroupGuard::of(&child) };
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (mut out, mut err) = (Vec::new(), Vec::new());
    // The program need not read its input.
    let write = async move { stdin?.write_all(input.as_bytes()).await.ok() };
    let pipes = async { tokio::join!(write, read_tail(stdout, &mut out), read_tail(stderr, &mut err)) };
    let status = timeout(limit, wait_with_pipes(&mut child, pipes)).await??;
    group.0 = None;
    let [stdout, stderr] = [out, err].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    Ok(CallOutput { code: status.code(), stdout, stderr })
}

/// Waits for the exit of a child, while a future serves its pipes.
pub(crate) async fn wait_with_pipes(child: &mut Child, pipes: impl Future) -> io::Result<ExitStatus> {
    let mut pipes = std::pin::pin!(pipes);
    tokio::select! {
        _ = &mut pipes => child.wait().await,
        status = child.wait() => {
            let _ = timeout(DRAIN_TIMEOUT, pipes).await;
            status
        }
    }
}

pub(crate) async fn read_tail(pipe: Option<impl AsyncRead + Unpin>, tail: &mut Vec<u8>) {
    let Some(mut pipe) = pipe else { return };
    while pipe.read_buf(tail).await.is_ok_and(|count| count > 0) {
        tail.drain(..tail.len().saturating_sub(MAX_OUTPUT_BYTES));
    }
}
