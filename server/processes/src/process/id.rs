//! Process identity that is safe against the reuse of pids.

use std::io;

use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open, pidfd_send_signal},
};
use serde::{Deserialize, Serialize};

use super::stat::Stat;

/// The identity of a process: its pid and its start time, because pids are reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProcessId {
    /// The pid.
    pub pid: i32,
    /// The start time, in ticks of the kernel since boot.
    pub start: u64,
}

impl ProcessId {
    /// Returns the process that currently has this pid.
    #[must_use]
    pub fn of(pid: i32) -> Option<Self> {
        Stat::read(pid).map(|stat| stat.id())
    }

    /// This process.
    ///
    /// # Errors
    /// When `/proc` cannot be read.
    pub fn current() -> io::Result<Self> {
        Self::of(rustix::process::getpid().as_raw_pid())
            .ok_or_else(|| io::Error::other("/proc does not know this process"))
    }

    /// Whether the process still runs. A zombie does not.
    #[must_use]
    pub fn is_alive(self) -> bool {
        Stat::read(self.pid).is_some_and(|stat| stat.id() == self && !stat.has_ended())
    }

    /// Sends it SIGCONT if a signal has stopped it, and returns whether that was done. A debugger keeps its process.
    #[must_use]
    pub fn resume(self) -> bool {
        Stat::read(self.pid).is_some_and(|stat| stat.state == 'T') && self.signal(Signal::CONT).unwrap_or(false)
    }

    /// Sends a signal to exactly this process. Returns whether the process existed.
    ///
    /// # Errors
    /// When the kernel refuses the signal.
    pub fn signal(self, signal: Signal) -> io::Result<bool> {
        let Some(pid) = Pid::from_raw(self.pid) else { return Ok(false) };
        let pidfd = match pidfd_open(pid, PidfdFlags::empty()) {
            Ok(pidfd) => pidfd,
            Err(Errno::SRCH | Errno::INVAL) => return Ok(false),
            Err(Errno::NOSYS) => return self.signal_by_pid(signal),
            Err(error) => return Err(error.into()),
        };
        // The pidfd refers to one process. If the pid still belongs to the expected process, so does the pidfd.
        if Self::of(self.pid) != Some(self) {
            return Ok(false);
        }
        was_delivered(pidfd_send_signal(&pidfd, signal))
    }

    /// Fallback for Linux before 5.3, which has no pidfd. The process may exit between the check and the signal, and
    /// its pid may be reused at that moment.
    fn signal_by_pid(self, signal: Signal) -> io::Result<bool> {
        match Pid::from_raw(self.pid) {
            Some(pid) if Self::of(self.pid) == Some(self) => was_delivered(kill_process(pid, signal)),
            _ => Ok(false),
        }
    }
}

impl Stat {
    /// Returns the identity of the process.
    pub(crate) fn id(&self) -> ProcessId {
        ProcessId { pid: self.pid, start: self.start }
    }
}

fn was_delivered(result: Result<(), Errno>) -> io::Result<bool> {
    match result {
        Ok(()) => Ok(true),
        Err(Errno::SRCH) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{os::unix::process::ExitStatusExt, process::Command};

    use super::{ProcessId, Signal};

    #[test]
    fn this_process_is_alive() {
        assert!(ProcessId::current().unwrap().is_alive());
    }

    #[test]
    fn signal_by_pid_spares_process_with_other_start_time() {
        let mut child = Command::new("sleep").arg("1000").spawn().unwrap();
        let process = ProcessId::of(i32::try_from(child.id()).unwrap()).unwrap();
        let earlier = ProcessId { start: process.start - 1, ..process };
        assert!(!earlier.signal_by_pid(Signal::TERM).unwrap());
        assert!(process.signal_by_pid(Signal::KILL).unwrap());
        assert_eq!(child.wait().unwrap().signal(), Some(9));
        assert!(!process.signal_by_pid(Signal::KILL).unwrap());
    }
}
