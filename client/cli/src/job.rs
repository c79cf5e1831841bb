//! A command that is run while something is held.
//!
//! Without a terminal as its standard input it gets a process group of its own, and a signal reaches all that it started.
//! With one it stays in the terminal's group, or it could not read from it; the terminal then sends Ctrl-C to it as well.

use std::ffi::{OsStr, OsString};
use std::io::{self, IsTerminal};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command as StdCommand;

use rustix::fs::{Access, access};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::failure::Failure;
use crate::guard;
use crate::signals::{exit_code, keep_exit_codes};

/// A command that runs, behind its guard.
pub struct Job {
    guard: Child,
    pid: Option<Pid>,
    grouped: bool,
}

impl Job {
    /// Starts a command with these variables in its environment besides ours.
    pub fn start(command: &[OsString], env: &[(&str, String)]) -> Result<Self, Failure> {
        find(command).map_err(|error| Failure::cannot_run(command, &error))?;
        keep_exit_codes()?;
        let grouped = !io::stdin().is_terminal();
        let mut built = guard::around(command, grouped)?;
        built.envs(env.iter().map(|(name, value)| (name, value)));
        if grouped {
            // SIGKILL to the group of this program, as `timeout` sends it, must not end the guard: the command would go on.
            built.process_group(0);
        }
        let guard = Command::from(built).spawn()?;
        let pid = guard.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        Ok(Self { guard, pid, grouped })
    }

    /// Sends it a signal; SIGKILL goes to all that it started. Whoever is gone already needs none.
    pub fn signal(&self, signal: Signal) {
        if let Some(pid) = self.pid {
            let _ = kill_process(pid, if signal == Signal::KILL { guard::KILL } else { signal });
        }
    }

    /// Passes on a signal that this program got, unless the terminal has sent it to both.
    pub fn pass_on(&self, signal: Signal) {
        if self.grouped || signal != Signal::INT {
            self.signal(signal);
        }
    }

    /// Waits until it ends.
    pub async fn ended(&mut self) -> Result<(), Failure> {
        match exit_code(self.guard.wait().await?) {
            0 => Ok(()),
            code => Err(Failure::Command(code)),
        }
    }
}

/// Looks whether a command can be run, before anything is started for it.
fn find(command: &[OsString]) -> io::Result<()> {
    let program = command.first().map_or_else(|| OsStr::new(""), OsString::as_os_str);
    let look = |path: &Path| Ok(access(path, Access::EXEC_OK)?);
    if program.as_encoded_bytes().contains(&b'/') {
        return look(Path::new(program));
    }
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let mut found = std::env::split_paths(&folders).map(|folder| look(&folder.join(program)));
    found.find(Result::is_ok).unwrap_or_else(|| Err(Errno::NOENT.into()))
}

/// Becomes a command: returns only when that cannot be run.
pub fn become_command(command: &[OsString], env: &[(&str, String)]) -> Failure {
    Failure::cannot_run(command, &build(command, env).exec())
}

fn build(command: &[OsString], env: &[(&str, String)]) -> StdCommand {
    let (program, args) =
        command.split_first().map_or((OsString::new(), &[][..]), |(first, rest)| (first.clone(), rest));
    let mut built = StdCommand::new(program);
    built.args(args).envs(env.iter().map(|(name, value)| (name, value)));
    built
}
