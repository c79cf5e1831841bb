//! Runs a child command while a lock or another grant is held.
//!
//! If standard input is not a terminal, the command gets its own process group, and a signal reaches all processes that
//! it started. Otherwise the command stays in the terminal's group, so that it can read from the terminal. The terminal
//! then sends it Ctrl-C as well.

use std::ffi::{OsStr, OsString};
use std::io::{self, IsTerminal};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command as StdCommand;

use rustix::fs::{Access, access};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::deadline::{Sender, TimeLeft};
use crate::failure::Failure;
use crate::guard;
use crate::signals::{exit_code, keep_exit_codes};

/// A running command and its guard.
pub struct Job {
    guard: Child,
    pid: Option<Pid>,
    grouped: bool,
    deadline: Sender,
    /// Children that this process had before the job, such as the children of a shell that it has replaced.
    unrelated_children: Vec<Pid>,
}

impl Job {
    /// Starts a command with these additional environment variables. The command does not outlast the time that is left.
    pub fn start(command: &[OsString], env: &[(&str, String)], left: TimeLeft) -> Result<Self, Failure> {
        check_executable(command).map_err(|error| Failure::cannot_run(command, &error))?;
        keep_exit_codes()?;
        let grouped = !io::stdin().is_terminal();
        guard::adopt_orphans()?;
        let unrelated = guard::running_children();
        let deadline = Sender::new(left)?;
        let mut process = guard::guard_command(command, grouped, deadline.path())?;
        process.envs(env.iter().map(|(name, value)| (name, value)));
        if grouped {
            // SIGKILL to the group of this program, as `timeout` sends it, must not end the guard: the command would go on.
            process.process_group(0);
        }
        let guard = Command::from(process).spawn()?;
        let pid = guard.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        Ok(Self { guard, pid, grouped, deadline, unrelated_children: unrelated })
    }

    /// Sends a signal to the command. SIGKILL goes to all processes that it started. Processes that have exited are
    /// ignored.
    pub fn signal(&self, signal: Signal) {
        if let Some(pid) = self.pid {
            let _ = kill_process(pid, if signal == Signal::KILL { guard::KILL_SIGNAL } else { signal });
            // A paused guard would not handle the signal.
            let _ = kill_process(pid, Signal::CONT);
        }
    }

    /// Forwards a signal that this program received, unless the terminal has also sent it to the command.
    pub fn forward_signal(&self, signal: Signal) {
        if self.grouped || signal != Signal::INT {
            self.signal(signal);
        }
    }

    /// Whether this result of [`wait`](Self::wait) means that the guard has killed the command at its deadline.
    pub fn has_expired(&self, result: &Result<(), Failure>) -> bool {
        matches!(result, Err(Failure::Command(guard::KILLED_EXIT_CODE))) && self.deadline.has_passed()
    }

    /// Whether the command has ended. After a pause of this program, [`wait`](Self::wait) may notice the end late.
    pub fn has_ended(&mut self) -> bool {
        matches!(self.guard.try_wait(), Ok(Some(_)))
    }

    /// Waits until the command ends, and extends its deadline meanwhile.
    pub async fn wait(&mut self) -> Result<(), Failure> {
        let status = tokio::select! {
            status = self.guard.wait() => status?,
            never = self.deadline.keep_sending() => match never {},
        };
        self.pid = None;
        if status.code().is_none() {
            // A signal has ended the guard itself.
            guard::kill_all_except(&self.unrelated_children);
        }
        match exit_code(status) {
            0 => Ok(()),
            code => Err(Failure::Command(code)),
        }
    }
}

/// Checks that a command can be run, before any process is started for it.
pub fn check_executable(command: &[OsString]) -> io::Result<()> {
    let program = command.first().map_or_else(|| OsStr::new(""), OsString::as_os_str);
    let check = |path: &Path| Ok(access(path, Access::EXEC_OK)?);
    if program.as_encoded_bytes().contains(&b'/') {
        return check(Path::new(program));
    }
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let mut results = std::env::split_paths(&folders).map(|folder| check(&folder.join(program)));
    results.find(Result::is_ok).unwrap_or_else(|| Err(Errno::NOENT.into()))
}

/// Replaces this process with a command. Returns only if the command cannot be run.
pub fn exec_command(command: &[OsString], env: &[(&str, String)]) -> Failure {
    let mut process = StdCommand::new(command.first().cloned().unwrap_or_default());
    process.args(command.iter().skip(1)).envs(env.iter().map(|(name, value)| (name, value)));
    Failure::cannot_run(command, &process.exec())
}
