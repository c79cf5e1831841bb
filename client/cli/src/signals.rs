//! Signal handling of this program, and the exit codes of its child processes.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use procfs_core::{FromRead as _, process::Stat};
use rustix::process::Signal;
use tokio::signal::unix::{Signal as SignalStream, SignalKind, signal};

use crate::failure::Failure;

/// The exit code of a process, as shells report it.
pub fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX)
}

/// Makes sure that the system keeps the exit codes of child processes. The parent of this program may have set SIGCHLD
/// to be ignored.
pub fn keep_exit_codes() -> io::Result<()> {
    signal(SignalKind::child()).map(drop)
}

/// Keeps job control, such as Ctrl-Z, from stopping this process. Job control still stops the commands.
pub fn prevent_stops() -> io::Result<()> {
    let mut stops = [Signal::TSTP, Signal::TTIN, Signal::TTOU].into_iter().filter(|stop| !is_ignored(*stop));
    stops.try_for_each(|stop| signal(SignalKind::from_raw(stop.as_raw())).map(drop))
}

/// Returns whether this process ignores a signal. Installing a handler would undo that, also for child commands.
fn is_ignored(signal: Signal) -> bool {
    Stat::from_file("/proc/self/stat").is_ok_and(|stat| stat.sigignore & (1 << (signal.as_raw() - 1)) != 0)
}

/// The signals that ask this program to end.
pub struct Signals {
    interrupt: SignalStream,
    terminate: SignalStream,
    /// None under `nohup`.
    hang_up: Option<SignalStream>,
}

impl Signals {
    /// Installs handlers, so that these signals do not end the program at once.
    pub fn install() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hang_up: (!is_ignored(Signal::HUP)).then(|| signal(SignalKind::hangup())).transpose()?,
        })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) -> Signal {
        tokio::select! {
            _ = self.interrupt.recv() => Signal::INT,
            _ = self.terminate.recv() => Signal::TERM,
            Some(()) = async { self.hang_up.as_mut()?.recv().await } => Signal::HUP,
        }
    }
}

/// Runs an endless future until Ctrl-C, which counts as success.
pub async fn until_interrupted(future: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    tokio::select! {
        result = future => result,
        interrupted = tokio::signal::ctrl_c() => Ok(interrupted?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_are_those_of_shells() {
        assert_eq!(exit_code(ExitStatus::from_raw(3 << 8)), 3);
        assert_eq!(exit_code(ExitStatus::from_raw(9)), 137);
    }
}
