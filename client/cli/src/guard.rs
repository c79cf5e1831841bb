//! The guard: a process between `quorate` and the command that `quorate` runs while it holds something. The guard ends the
//! command, and all processes that the command has started, when the lock is lost or `quorate` has ended for any reason.
//!
//! The kernel tells the guard when `quorate` has ended. It also makes the guard the parent of every process below the guard
//! that loses its own parent. (Only Linux does both.)
//!
//! | event | who kills the command |
//! |---|---|
//! | `quorate` is killed | the guard, at once |
//! | `quorate` is paused | the guard, at the [deadline](crate::deadline) |
//! | the guard is killed | `quorate`, before it releases anything |
//! | both are killed | the kernel, but not the processes that the command has started |

use std::ffi::{OsStr, OsString};
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use futures_util::future::OptionFuture;
use procfs_core::{FromRead as _, process::Stat};
use rustix::process::{Pid, Signal, WaitOptions, getpid, getppid, kill_process, kill_process_group, wait, waitpid};
use tokio::signal::unix::{SignalKind, signal};

use crate::deadline::Receiver;
use crate::failure::Failure;
use crate::signals::{Signals, exit_code, keep_exit_codes, prevent_stops};

/// The first argument of a guard.
const GUARD_ARG: &str = "__guard";
/// The mode in which a process ties itself to its guard, and then executes the command.
const EXEC_MODE: &str = "exec";
/// The signal that makes a guard kill all its processes at once.
pub const KILL_SIGNAL: Signal = Signal::USR2;
/// The exit code of a guard that has killed its command, as after SIGKILL.
pub const KILLED_EXIT_CODE: u8 = 137;
/// Interval of the checks for processes that a command has left.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of these checks after which the user is told.
const ROUNDS_BEFORE_NOTE: u64 = 20;

/// Builds the guard process for a command. With `grouped`, the command gets its own process group.
pub fn guard_command(command: &[OsString], grouped: bool, deadline: Option<PathBuf>) -> io::Result<Command> {
    command_in_mode(if grouped { "group" } else { "terminal" }, command, deadline)
}

fn command_in_mode(mode: &str, command: &[OsString], deadline: Option<PathBuf>) -> io::Result<Command> {
    let mut guard = Command::new(own_executable()?);
    guard.arg0(std::env::args_os().next().unwrap_or_default());
    guard.arg(GUARD_ARG).arg(getpid().to_string()).arg(mode).arg(deadline.unwrap_or_default()).args(command);
    Ok(guard)
}

/// Returns the executable of this process. An upgrade may have replaced or removed the file while this process waited
/// for a lock.
fn own_executable() -> io::Result<PathBuf> {
    if cfg!(target_os = "linux") { Ok(PathBuf::from("/proc/self/exe")) } else { std::env::current_exe() }
}

/// The arguments of a guard process.
pub struct Guard {
    parent: String,
    mode: OsString,
    deadline: Option<PathBuf>,
    command: Vec<OsString>,
}

impl Guard {
    /// Parses the arguments of this process; none if the process is not a guard.
    pub fn from_args(mut args: impl Iterator<Item = OsString>) -> Option<Self> {
        args.next().filter(|arg| arg == OsStr::new(GUARD_ARG))?;
        let parent = args.next()?.into_string().ok()?;
        let mode = args.next()?;
        let deadline = Some(args.next()?).filter(|path| !path.is_empty()).map(PathBuf::from);
        Some(Self { parent, mode, deadline, command: args.collect() })
    }

    /// Runs the command, and returns its exit code.
    pub async fn run(self) -> ExitCode {
        let result = if self.mode == EXEC_MODE { self.exec() } else { self.supervise().await };
        match result {
            Ok(code) => ExitCode::from(code),
            Err(error) => {
                let failure = Failure::cannot_run(&self.command, &error);
                failure.report(crate::args::Format::Table)
            }
        }
    }

    fn exec(&self) -> io::Result<u8> {
        self.tie_to_parent(Signal::KILL)?;
        let (program, args) = self.command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        Err(Command::new(program).args(args).exec())
    }

    async fn supervise(&self) -> io::Result<u8> {
        let (mut signals, mut kill) = (Signals::install()?, signal(SignalKind::user_defined2())?);
        // The terminal sends SIGQUIT to the command, too.
        let _quit = signal(SignalKind::quit())?;
        keep_exit_codes()?;
        // If the guard were stopped, the command could run on after its deadline.
        prevent_stops()?;
        // Otherwise the process has the name "exe", after the last part of the path that it was started by.
        let _ = std::fs::write("/proc/self/comm", env!("CARGO_BIN_NAME"));
        adopt_orphans()?;
        self.tie_to_parent(KILL_SIGNAL)?;
        let mut deadline = self.open_deadline()?;
        if deadline.as_mut().is_some_and(|deadline| deadline.remaining().is_none()) {
            return Ok(KILLED_EXIT_CODE);
        }
        let grouped = self.mode == "group";
        let mut command = command_in_mode(EXEC_MODE, &self.command, None)?;
        if grouped {
            command.process_group(0);
        }
        let mut child = tokio::process::Command::from(command).spawn()?;
        let pid = child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        let mut is_terminating = false;
        let work = async {
            let code = loop {
                tokio::select! {
                    biased;
                    status = child.wait() => break exit_code(status?),
                    // The terminal has already sent SIGINT to both processes.
                    signal = signals.next() => if let Some(pid) = pid.filter(|_| grouped || signal != Signal::INT) {
                        is_terminating = true;
                        let _ = if grouped { kill_process_group(pid, signal) } else { kill_process(pid, signal) };
                    },
                }
            };
            if is_terminating || code != 0 {
                return Ok(code);
            }
            // What the command has left behind may still do its work, so the grant lasts until that has ended.
            tokio::select! {
                () = wait_for_children() => Ok(0),
                _ = signals.next() => Ok(KILLED_EXIT_CODE),
            }
        };
        let code = tokio::select! {
            biased;
            code = work => code,
            _ = kill.recv() => Ok(KILLED_EXIT_CODE),
            Some(()) = OptionFuture::from(deadline.as_mut().map(Receiver::expired)) => Ok(KILLED_EXIT_CODE),
        };
        kill_all();
        code
    }

    /// Makes the kernel send a signal to this process when its parent ends.
    fn tie_to_parent(&self, signal: Signal) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        rustix::process::set_parent_process_death_signal(Some(signal))?;
        #[cfg(not(target_os = "linux"))]
        let _ = signal;
        if getppid().map(|parent| parent.to_string()).as_ref() != Some(&self.parent) {
            return Err(io::Error::other("quorate has ended"));
        }
        Ok(())
    }

    /// Opens the deadline pipe. The kernel refuses this if the program is setuid or unreadable.
    fn open_deadline(&self) -> io::Result<Option<Receiver>> {
        let explain = |error| {
            io::Error::other(format!(
                "it could not be stopped while quorate is paused ({error}): make the program quorate readable, and not setuid"
            ))
        };
        self.deadline.as_deref().map(Receiver::open).transpose().map_err(explain)
    }
}

/// Waits until all descendants have ended, and says so if that takes long.
async fn wait_for_children() {
    for round in 0_u64.. {
        let children = running_children();
        let Some(first) = children.first() else { return };
        if round == ROUNDS_BEFORE_NOTE {
            let _ = writeln!(io::stderr(), "note: the command has ended; waiting for its process {first}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Makes this process the parent of every orphaned descendant.
pub fn adopt_orphans() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_child_subreaper(Some(getpid()))?;
    Ok(())
}

/// Kills all descendants. Orphans become children of this process, and are killed next.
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

/// Kills all descendants, except the `spared` children and their descendants.
pub fn kill_all_except(spared: &[Pid]) {
    while let Some(child) = children().into_iter().find(|child| !spared.contains(child)) {
        let _ = kill_process(child, Signal::KILL);
        if waitpid(Some(child), WaitOptions::empty()).is_err() {
            return;
        }
    }
}

/// Returns the children that still run, and reaps the others.
pub fn running_children() -> Vec<Pid> {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some(_)) => {}
            Ok(None) => return children(),
            Err(_) => return Vec::new(),
        }
    }
}

fn children() -> Vec<Pid> {
    let own_pid = getpid().as_raw_pid();
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let child = |entry: std::fs::DirEntry| {
        let pid = entry.file_name().to_str()?.parse().ok().and_then(Pid::from_raw)?;
        (Stat::from_file(entry.path().join("stat")).ok()?.ppid == own_pid).then_some(pid)
    };
    entries.filter_map(child).collect()
}
