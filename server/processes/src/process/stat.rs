//! The part of `/proc/<pid>/stat` that this crate uses.

use procfs::FromRead as _;

/// The kernel's status of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Stat {
    pub pid: i32,
    pub state: char,
    pub parent: i32,
    pub group: i32,
    pub session: i32,
    pub start: u64,
}

impl Stat {
    pub(crate) fn read(pid: i32) -> Option<Self> {
        let stat = procfs::process::Stat::from_file(format!("/proc/{pid}/stat")).ok()?;
        Some(Self {
            pid,
            state: stat.state,
            parent: stat.ppid,
            group: stat.pgrp,
            session: stat.session,
            start: stat.starttime,
        })
    }

    /// Whether the process has exited. It may still be a zombie.
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, 'Z' | 'X' | 'x')
    }

    /// Whether the process is stopped until it is resumed.
    pub(crate) fn is_stopped(&self) -> bool {
        matches!(self.state, 'T' | 't')
    }

    /// Whether the process is stopped or has exited.
    pub(crate) fn is_halted(&self) -> bool {
        self.is_stopped() || self.has_ended()
    }

    /// Whether the process is in uninterruptible sleep: it waits in the kernel, and at most SIGKILL ends the wait.
    pub(crate) fn is_uninterruptible(&self) -> bool {
        self.state == 'D'
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_name_is_not_parsed_as_fields() {
        // Each thread has a status and a name of its own.
        let read = || {
            let thread = rustix::thread::gettid().as_raw_pid();
            let before = Stat::read(thread).unwrap();
            rustix::thread::set_name(c"a) Z 1 1\n(\xff").unwrap();
            assert_eq!(Stat::read(thread), Some(before));
        };
        std::thread::spawn(read).join().unwrap();
    }

    #[test]
    fn stat_of_own_process_is_read() {
        let pid = rustix::process::getpid().as_raw_pid();
        let stat = Stat::read(pid).unwrap();
        assert_eq!(stat.pid, pid);
        assert!(!stat.has_ended() && stat.start > 0);
    }
}
