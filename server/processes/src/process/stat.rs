//! Parser for `/proc/<pid>/stat`.

/// The kernel's status of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Stat {
    pub pid: i32,
    pub state: u8,
    pub parent: i32,
    pub group: i32,
    pub session: i32,
    pub start: u64,
}

impl Stat {
    pub(crate) fn read(pid: i32) -> Option<Self> {
        Self::parse(&std::fs::read(format!("/proc/{pid}/stat")).ok()?)
    }

    /// Whether the process has exited. It may still be a zombie.
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, b'Z' | b'X' | b'x')
    }

    /// Whether the process is stopped until it is resumed.
    pub(crate) fn is_stopped(&self) -> bool {
        matches!(self.state, b'T' | b't')
    }

    /// Whether the process is stopped or has exited.
    pub(crate) fn is_halted(&self) -> bool {
        self.is_stopped() || self.has_ended()
    }

    /// Whether the process is in uninterruptible sleep: it waits in the kernel, and at most SIGKILL ends the wait.
    pub(crate) fn is_uninterruptible(&self) -> bool {
        self.state == b'D'
    }

    /// Parses a line. The process chooses its name, which may contain anything, even text that looks like the other
    /// fields.
    fn parse(line: &[u8]) -> Option<Self> {
        let end = line.iter().rposition(|byte| *byte == b')')?;
        let pid = std::str::from_utf8(line.split(|byte| *byte == b' ').next()?).ok()?;
        let mut rest = std::str::from_utf8(line.get(end + 1..)?).ok()?.split_ascii_whitespace();
        Some(Self {
            pid: pid.parse().ok()?,
            state: *rest.next()?.as_bytes().first()?,
            parent: rest.next()?.parse().ok()?,
            group: rest.next()?.parse().ok()?,
            session: rest.next()?.parse().ok()?,
            start: rest.nth(15)?.parse().ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_name_is_not_parsed_as_fields() {
        let line = b"42 (a) R 1 1 (\xff) S 7 8 9 0 -1 4194304 1 2 3 4 5 6 7 8 20 0 1 0 4711 999 1\n";
        let stat = Stat::parse(line).unwrap();
        assert_eq!(stat, Stat { pid: 42, state: b'S', parent: 7, group: 8, session: 9, start: 4711 });
        assert_eq!(Stat::parse(b"42 (a"), None);
        assert_eq!(Stat::parse(b""), None);
    }

    #[test]
    fn stat_of_own_process_is_read() {
        let pid = rustix::process::getpid().as_raw_pid();
        let stat = Stat::read(pid).unwrap();
        assert_eq!(stat.pid, pid);
        assert!(!stat.has_ended() && stat.start > 0);
    }
}
