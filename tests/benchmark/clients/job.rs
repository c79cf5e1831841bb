//! The loads that clients put on a cluster, and their description for a driver.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

/// Size of a value in bytes.
const VALUE_BYTES: usize = 256;
/// Number of values in a list, and of watchers.
const ITEMS: usize = 1000;
/// Time between two requests at the steady rate.
const INTERVAL: Duration = Duration::from_millis(10);

/// The request that clients repeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Work {
    Write,
    Read,
    List,
    Lock,
    Watch,
}

/// The number of clients, their members and their pace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pattern {
    /// One client of the leader, without pauses.
    AtLeader,
    /// One client of a follower, without pauses.
    AtFollower,
    /// One client of a follower, with a request every 10 ms.
    Steady,
    /// 64 clients, spread over all members, without pauses.
    Many,
}

/// The protocol of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Protocol {
    Quorate,
    Etcd,
}

/// One row of the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Load {
    pub(super) work: Work,
    pub(super) pattern: Pattern,
}

/// One measurement, as a driver reads it. Times are in seconds.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) api: Protocol,
    pub(super) work: Work,
    pub(super) endpoints: Vec<String>,
    pub(super) prefix: String,
    pub(super) clients: usize,
    pub(super) items: usize,
    pub(super) bytes: usize,
    pub(super) interval: f64,
    pub(super) warm_up: f64,
    pub(super) seconds: f64,
}

impl Load {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let every = &[Pattern::AtLeader, Pattern::AtFollower, Pattern::Steady, Pattern::Many][..];
        let patterns = [
            (Work::Write, every),
            (Work::Read, every),
            (Work::List, &every[..2]),
            (Work::Lock, every),
            (Work::Watch, &[Pattern::AtLeader, Pattern::Many]),
        ];
        patterns.into_iter().flat_map(|(work, patterns)| patterns.iter().map(move |&pattern| Self { work, pattern }))
    }

    /// Whether the rate matters more than the time of a request.
    pub(super) fn is_throughput(self) -> bool {
        self.pattern == Pattern::Many && self.work != Work::Watch
    }

    /// Returns the job for members with these endpoints, of which the leader's is the first.
    pub(super) fn job(self, api: Protocol, endpoints: &[String], time: Duration) -> Job {
        let (endpoints, clients) = match self.pattern {
            Pattern::AtLeader => (&endpoints[..1], 1),
            Pattern::AtFollower | Pattern::Steady => (&endpoints[1..2], 1),
            Pattern::Many => (endpoints, 64),
        };
        Job {
            api,
            work: self.work,
            endpoints: endpoints.to_vec(),
            prefix: format!("{:?}/{:?}/", self.work, self.pattern).to_lowercase(),
            clients,
            items: ITEMS,
            bytes: VALUE_BYTES,
            interval: if self.pattern == Pattern::Steady { INTERVAL.as_secs_f64() } else { 0.0 },
            warm_up: time.as_secs_f64() / 5.0,
            seconds: time.as_secs_f64(),
        }
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let work = match self.work {
            Work::Write => "write",
            Work::Read => "latest read",
            Work::List => "list of 1,000 values",
            Work::Lock => "lock and unlock",
            Work::Watch if self.pattern == Pattern::Many => return f.pad("1,000 watchers in 64 clients"),
            Work::Watch => return f.pad("1,000 watchers in one client"),
        };
        let pattern = match self.pattern {
            Pattern::AtLeader => "at the leader",
            Pattern::AtFollower => "at a follower",
            Pattern::Steady => "every 10 ms",
            Pattern::Many => "64 clients",
        };
        write!(f, "{work}, {pattern}")
    }
}
