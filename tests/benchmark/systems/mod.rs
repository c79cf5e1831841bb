//! Common interface of the systems in the membership benchmark: a group of members, one in each namespace.

mod corosync;
mod daemons;
mod quorate;
mod serf;

use std::{
    env, fmt, io,
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

pub(crate) use self::quorate::Agents;
use crate::member_counts::MemberCounts;

/// A membership system under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum System {
    /// Quorate with its defaults.
    Quorate,
    /// Serf with the profile `lan`, its default.
    Serf,
    /// Corosync with its defaults.
    Corosync,
    /// Corosync with the token time-out that its documentation suggests for fast networks.
    CorosyncToken,
}

/// Running members of one system; all end when the group is dropped. Nodes are counted from 1.
pub(crate) trait Group: Send + Sync {
    /// Returns the start time of the first member.
    fn started(&self) -> Instant;
    /// Returns the observations of each member, in the order of the nodes.
    fn member_counts(&self) -> &[MemberCounts];
    /// Returns the process id of a member.
    fn pid(&self, node: usize) -> u32;
    /// Kills a member as a crash would.
    fn kill(&mut self, node: usize);
    /// Silently disconnects a member from the network.
    fn cut(&mut self, node: usize);
    /// Returns the end of a member's log, for failure messages.
    fn log_tail(&self, node: usize) -> String;
}

impl System {
    /// All systems, in the order of the runs and of the report.
    pub(crate) const ALL: [Self; 4] = [Self::Quorate, Self::Serf, Self::Corosync, Self::CorosyncToken];

    /// Whether Quorate is compared with this system.
    pub(crate) fn is_peer(self) -> bool {
        self != Self::Quorate
    }

    /// Whether the system's program is installed.
    pub(crate) fn is_installed(&self) -> bool {
        let program = match self {
            Self::Quorate => return true,
            Self::Corosync | Self::CorosyncToken => "corosync",
            Self::Serf => "serf",
        };
        is_in_path(program)
    }

    /// Returns the largest size at which the system is measured.
    pub(crate) fn max_size(self) -> usize {
        // Corosync's extra time-out per member soon outweighs the shorter token time-out.
        if self == Self::CorosyncToken { 16 } else { usize::MAX }
    }

    /// Returns the timeout of each wait for a group of this size.
    pub(crate) fn timeout(self, size: usize) -> Duration {
        let per_member = if matches!(self, Self::Corosync | Self::CorosyncToken) { 2 } else { 0 };
        Duration::from_secs(60 + per_member * size as u64)
    }

    /// Starts `size` members together.
    ///
    /// # Errors
    /// When they cannot be started.
    pub(crate) fn start(self, size: usize) -> Result<Box<dyn Group>, String> {
        Ok(match self {
            Self::Quorate => Box::new(Agents::start(size, false)),
            Self::Corosync => Box::new(corosync::start(size, None)?),
            Self::CorosyncToken => Box::new(corosync::start(size, Some(corosync::TOKEN_TIMEOUT_MS))?),
            Self::Serf => Box::new(serf::start(size)?),
        })
    }
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Quorate => "Quorate",
            Self::Corosync => "Corosync",
            Self::CorosyncToken => "Corosync, token 1000",
            Self::Serf => "Serf",
        })
    }
}

/// A child process that is killed when this value is dropped.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    /// Starts a process without input and output.
    pub(crate) fn start_silent(command: &mut Command) -> io::Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    /// Kills the process with signal 9, and waits for its end.
    pub(crate) fn kill(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Whether a program is in `PATH`.
pub(crate) fn is_in_path(program: &str) -> bool {
    env::var_os("PATH").is_some_and(|path| env::split_paths(&path).any(|folder| folder.join(program).is_file()))
}

/// Returns the last lines of a file, for failure messages.
pub(crate) fn tail(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(3)..].join(" | ")
}
