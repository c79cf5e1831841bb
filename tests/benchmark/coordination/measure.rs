//! Operations of the coordination benchmark, and their results.

use std::fmt;

/// System under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum System {
    Quorate,
    Etcd,
    ZooKeeper,
}

/// Measured operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    /// A round trip on an open stream to a bare server.
    Stream,
    /// A call to a bare server.
    Call,
    /// Acquire and release, by this many clients with a lock each.
    Lock(usize),
    /// Acquire and release by 64 clients, beside this many watchers of other paths.
    LockWatched(usize),
    /// Acquire and release by one client, in a cluster of this many members.
    LockInClusterOf(usize),
    /// Time from a release until the next waiter, at another member, has the lock. The lock is first held for this many
    /// milliseconds.
    HandOff(u64),
    /// Creation of an exclusive key or name that lasts as long as its session.
    ExclusiveBind,
    /// Time until the last of this many participants has passed a barrier.
    Barrier(usize),
    /// Like `Barrier`, but the participants enter and leave.
    DoubleBarrier(usize),
    /// Time until the last of this many watchers has received a change.
    FanOut(usize),
    /// Time from a session's last activity until a watcher sees its names removed. The session's lifetime is this many
    /// seconds.
    Expiry(u64),
    /// Time from kill -9 of the leading program until the next program leads.
    Succession,
    /// Like `Succession`, with a session that is tied to the program.
    TiedSuccession,
}

impl System {
    pub(super) const ALL: [Self; 3] = [Self::Quorate, Self::Etcd, Self::ZooKeeper];
}

/// Results of one operation on one system.
#[derive(Debug, Clone)]
pub(super) struct Measurement {
    pub(super) system: System,
    pub(super) operation: Operation,
    /// Duration of each operation in seconds.
    pub(super) seconds: Vec<f64>,
    /// Operations per second, over all clients.
    pub(super) per_second: Option<f64>,
    runs: u32,
}

impl Measurement {
    pub(super) fn new(system: System, operation: Operation, seconds: Vec<f64>, per_second: Option<f64>) -> Self {
        Self { system, operation, seconds, per_second, runs: 1 }
    }

    /// Adds another run of the same length.
    pub(super) fn merge(&mut self, run: Self) {
        self.runs += 1;
        let rates = self.per_second.zip(run.per_second);
        self.per_second = rates.map(|(mean, rate)| mean + (rate - mean) / f64::from(self.runs));
        self.seconds.extend(run.seconds);
    }

    /// Returns the quantile at `share`; 0.5 is the median.
    pub(super) fn quantile(&self, share: f64) -> Option<f64> {
        crate::spread::quantile(self.seconds.iter().copied(), share)
    }
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Quorate => "Quorate",
            Self::Etcd => "etcd",
            Self::ZooKeeper => "ZooKeeper",
        })
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stream => write!(f, "bare gRPC: a message on a stream and its answer"),
            Self::Call => write!(f, "bare gRPC: a call"),
            Self::Lock(clients) => write!(f, "lock and unlock, {clients} clients"),
            Self::LockWatched(watchers) => write!(f, "lock and unlock, 64 clients, {watchers} watchers of other paths"),
            Self::LockInClusterOf(members) => write!(f, "lock and unlock, {members} members"),
            Self::HandOff(millis) => write!(f, "hand-off to a waiter, held {millis} ms"),
            Self::ExclusiveBind => write!(f, "exclusive bind"),
            Self::Barrier(parties) => write!(f, "barrier of {parties}"),
            Self::DoubleBarrier(parties) => write!(f, "double barrier of {parties}, in and out"),
            Self::FanOut(watchers) => write!(f, "last of {watchers} watchers"),
            Self::Expiry(seconds) => write!(f, "expiry of a session of {seconds} s"),
            Self::Succession => write!(f, "kill -9 of who leads until another does"),
            Self::TiedSuccession => write!(f, "the same, with a session tied to the process"),
        }
    }
}

impl fmt::Display for Measurement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = |share| self.quantile(share).map_or(f64::NAN, |seconds| 1e3 * seconds);
        write!(f, "{}, {}: median {:.3} ms, p99 {:.3} ms", self.system, self.operation, millis(0.5), millis(0.99))?;
        self.per_second.map_or(Ok(()), |rate| write!(f, ", {rate:.0} a second"))
    }
}
