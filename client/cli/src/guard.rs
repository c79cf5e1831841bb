//! The guard: a process between `quorate` and the command that `quorate` runs while it holds something. The guard ends the
//! command, and all processes that the command has started, when the lock is lost or `quorate` has ended for any reason.
//!
//! The kernel tells the guard when `quorate` has ended. It also makes the guard the parent of every process below the guard
//! that loses its own parent. (Only Linux does both.)

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt};
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use rustix::process::{Pid, Signal, WaitOptions, getpid, getppid, kill_process, kill_process_group, wait};
use tokio::signal::unix::{SignalKind, signal};

use crate::failure::Failure;
use crate::signals::{Signals, exit_code, keep_exit_codes};

/// The first argument of a guard.
const WORD: &str = "__guard";
/// The signal by which a guard is told to kill everything at once.
pub const KILL: Signal = Signal::USR2;

/// The guard for a command. `grouped` says that the command gets a process group of its own.
pub fn around(command: &[OsString], grouped: bool) -> io::Result<Command> {
    let mut guard = Command::new(own_program()?);
    guard.arg0(std::env::args_os().next().unwrap_or_default());
    guard.arg(WORD).arg(getpid().to_string()).arg(if grouped { "group" } else { "terminal" }).args(command);
    Ok(guard)
}

/// The program of this process. An upgrade may have replaced or removed its file while this process waited for a lock.
fn own_program() -> io::Result<PathBuf> {
    if cfg!(target_os = "linux") { Ok(PathBuf::from("/proc/self/exe")) } else { std::env::current_exe() }
}

/// The task of a guard.
pub struct Guard {
    parent: String,
    grouped: bool,
    command: Vec<OsString>,
}

impl Guard {
    /// Reads the arguments of this process; none when it is no guard.
    pub fn asked_for(mut args: impl Iterator<Item = OsString>) -> Option<Self> {
        args.next().filter(|word| word == OsStr::new(WORD))?;
        let parent = args.next()?.into_string().ok()?;
        let grouped = args.next()? == *"group";
        Some(Self { parent, grouped, command: args.collect() })
    }

    /// Runs the command, and ends as it does.
    pub async fn run(self) -> ExitCode {
        match self.watch().await {
            Ok(code) => ExitCode::from(code),
            Err(why) => {
                let failure = Failure::cannot_run(&self.command, &why);
                failure.report(crate::args::Format::Table)
            }
        }
    }

    async fn watch(&self) -> io::Result<u8> {
        let (mut signals, mut kill) = (Signals::take()?, signal(SignalKind::user_defined2())?);
        // The terminal sends it to the command, too.
        let _quit = signal(SignalKind::quit())?;
        keep_exit_codes()?;
        // Otherwise the process has the name "exe", after the last part of the path that it was started by.
        let _ = std::fs::write("/proc/self/comm", env!("CARGO_BIN_NAME"));
        tie_to_parent()?;
        if getppid().map(|parent| parent.to_string()).as_ref() != Some(&self.parent) {
            return Err(io::Error::other("quorate has ended"));
        }
        let (program, args) = self.command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        let mut command = Command::new(program);
        command.args(args);
        if self.grouped {
            command.process_group(0);
        }
        let mut child = tokio::process::Command::from(command).spawn()?;
        let pid = child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        let mut is_over = false;
        loop {
            tokio::select! {
                biased;
                ended = child.wait() => {
                    if is_over {
                        kill_all();
                    }
                    return Ok(exit_code(ended?));
                }
                _ = kill.recv() => {
                    // That also waits for the command, whose status is then gone.
                    kill_all();
                    return Ok(exit_code(ExitStatusExt::from_raw(Signal::KILL.as_raw())));
                }
                // The terminal has sent it to both.
                signal = signals.next() => if let Some(pid) = pid.filter(|_| self.grouped || signal != Signal::INT) {
                    is_over = true;
                    let _ = if self.grouped { kill_process_group(pid, signal) } else { kill_process(pid, signal) };
                },
            }
        }
    }
}

/// Has the kernel tell this process when its parent ends, and give it every process below it that loses its own.
#[cfg(target_os = "linux")]
fn tie_to_parent() -> io::Result<()> {
    rustix::process::set_child_subreaper(Some(getpid()))?;
    Ok(rustix::process::set_parent_process_death_signal(Some(KILL))?)
}

#[cfg(not(target_os = "linux"))]
fn tie_to_parent() -> io::Result<()> {
    Ok(())
}

/// Kills all processes below this one. Those that lose their parent become children of this process, and are killed next.
fn kill_all() {
    loop {
        for child in children() {
            let _ = kill_process(child, Signal::KILL);
        }
        if wait(WaitOptions::empty()).is_err() {
            return;
        }
    }
}

fn children() -> Vec<Pid> {
    let own = getpid().to_string();
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let child = |entry: std::fs::DirEntry| {
        let pid = entry.file_name().to_str()?.parse().ok().and_then(Pid::from_raw)?;
        let stat = std::fs::read_to_string(entry.path().join("stat")).ok()?;
        // The name before it may have any characters.
        let parent = stat.rsplit_once(") ")?.1.split(' ').nth(1)?;
        (parent == own).then_some(pid)
    };
    entries.filter_map(child).collect()
}
