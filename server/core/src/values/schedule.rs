//! The leader's timers: for leases, the history and stored responses. They use its monotonic clock, and start again in each term.

use alloc::vec::Vec;

use super::{
    delayed_counter::DelayedCounter,
    etcd,
    head::Head,
    history,
    lease_timers::LeaseTimers,
    leases,
    requests::{RETRY_WINDOW, Requests},
    tables::{Result, Tables},
};
use crate::types::{Duration, Instant};

const HISTORY_RETENTION: Duration = Duration::from_secs(3600);
/// Size in bytes that the history may always reach.
const MIN_HISTORY_LIMIT: u64 = 32 * 1024 * 1024;
/// Time for which a response is stored. The margin is for a retry in flight.
const RESPONSE_RETENTION: Duration = RETRY_WINDOW.saturating_add(Duration::from_secs(30));

/// A log entry that removes expired history, stored responses and leases, and purges the rows of large deletions.
/// One entry may do only a part of the work.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cleanup {
    /// The revision up to which the history is compacted.
    pub revision: u64,
    /// Maximum size of the remaining history, in bytes.
    pub history_bytes: u64,
    /// Number of the first request that stays.
    pub request: u64,
    /// Ids of expired leases.
    pub leases: Vec<u64>,
    /// The work in the key space of etcd's clients.
    pub etcd: Option<etcd::Cleanup>,
}

/// The term and the clock of the leader.
#[derive(Clone, Copy, Debug)]
pub struct Leadership {
    /// The term of the log.
    pub term: u64,
    /// The current time.
    pub now: Instant,
}

/// The leader's next task.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Poll {
    /// Propose this entry, and poll again.
    Due(Cleanup),
    /// Poll again after the next change, or at this time if one is given.
    Wait(Option<Instant>),
}

#[derive(Clone, Debug, Default)]
pub struct Schedule {
    pub term: u64,
    pub leases: LeaseTimers,
    pub etcd: etcd::Timers,
    revision: DelayedCounter,
    request: DelayedCounter,
}

impl Schedule {
    pub fn load(tables: &dyn Tables, term: u64) -> Result<Self> {
        let mut schedule = Self { term, etcd: etcd::Timers::load(tables)?, ..Self::default() };
        leases::for_each(tables, |id, lease| schedule.leases.add(id, lease.ttl))?;
        Ok(schedule)
    }

    pub fn poll(
        &mut self,
        tables: &dyn Tables,
        (head, etcd): (&Head, Option<etcd::Head>),
        requests: &Requests,
        now: Instant,
        [is_disk_full, is_purging]: [bool; 2],
    ) -> Result<Poll> {
        let limit = if is_disk_full { 0 } else { MIN_HISTORY_LIMIT.max(head.bytes / 2) };
        let is_large = head.history_bytes > limit;
        let etcd = etcd.map(|etcd| self.etcd.poll(tables, (&etcd, head.applied), now, is_disk_full)).transpose()?;
        let cleanup = Cleanup {
            revision: self.revision.advance(now, HISTORY_RETENTION, head.revision),
            history_bytes: if is_large { limit - limit / 8 } else { limit },
            request: self.request.advance(now, RESPONSE_RETENTION, requests.next),
            leases: self.leases.expired(now),
            etcd: etcd.flatten(),
        };
        let compacts = history::first_revision(tables)?
            .is_some_and(|first| is_large || first <= cleanup.revision.max(head.oldest));
        let expires = cleanup.request > requests.first || !cleanup.leases.is_empty();
        if compacts || expires || is_purging || cleanup.etcd.is_some() {
            return Ok(Poll::Due(cleanup));
        }
        let timers =
            [self.revision.next_change(), self.request.next_change(), self.leases.next_poll(), self.etcd.next_poll()];
        Ok(Poll::Wait(timers.into_iter().flatten().min()))
    }
}
