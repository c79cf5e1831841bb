//! The leader's timers: for leases, the history and stored responses. They use its monotonic clock, and start again in each term.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use super::{
    head::Head,
    history, leases,
    requests::{RETRY_WINDOW, Requests},
    tables::{Result, Tables},
};
use crate::types::{Duration, Instant};

const HISTORY_RETENTION: Duration = Duration::from_secs(3600);
/// Size in bytes that the history may always reach.
const MIN_HISTORY_LIMIT: u64 = 32 * 1024 * 1024;
/// Time for which a response is stored. The margin is for a retry in flight.
const RESPONSE_RETENTION: Duration = RETRY_WINDOW.saturating_add(Duration::from_secs(30));
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// Time between two polls while there are leases.
const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time that counts for leases between two calls. In a longer gap, the leader could not serve renewals (D6).
const MAX_LEASE_STEP: Duration = Duration::from_millis(500);
/// Maximum number of leases that one log entry ends.
const MAX_EXPIRED_LEASES: usize = 1000;

/// A log entry that removes expired history, stored responses and leases. One entry may do only a part of the work.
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

/// The times of a lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeaseTimes {
    /// The time to live.
    pub ttl: Duration,
    /// The time until it expires.
    pub remaining: Duration,
}

/// Samples of a rising number, which give its value of some time ago.
#[derive(Clone, Debug, Default)]
struct DelayedCounter {
    /// The time at which each sample is old enough.
    samples: VecDeque<(Instant, u64)>,
    value: u64,
}

impl DelayedCounter {
    fn advance(&mut self, now: Instant, delay: Duration, current: u64) -> u64 {
        match self.samples.back_mut() {
            Some((due, value)) if *due >= now + delay || *value == current => *value = current,
            None if self.value == current => {}
            _ => self.samples.push_back((now + delay + SAMPLE_INTERVAL, current)),
        }
        while let Some((_, value)) = self.samples.front().filter(|(due, _)| *due <= now) {
            self.value = *value;
            self.samples.pop_front();
        }
        self.value
    }
}

#[derive(Clone, Debug, Default)]
pub struct Schedule {
    pub term: u64,
    /// Leases whose time starts when the clock is next read.
    unstarted: BTreeMap<u64, Duration>,
    /// The time of the last call, and the clock of the leases then. Deadlines are times of that clock.
    last_call: Instant,
    lease_clock: Instant,
    deadlines: BTreeMap<u64, Instant>,
    queue: BTreeSet<(Instant, u64)>,
    revision: DelayedCounter,
    request: DelayedCounter,
}

impl Schedule {
    pub fn load(tables: &dyn Tables, term: u64) -> Result<Self> {
        let mut schedule = Self { term, ..Self::default() };
        leases::for_each(tables, |id, lease| schedule.add(id, lease.ttl))?;
        Ok(schedule)
    }

    pub fn add(&mut self, id: u64, ttl: Duration) {
        self.unstarted.insert(id, ttl);
    }

    pub fn remove(&mut self, id: u64) {
        self.unstarted.remove(&id);
        if let Some(deadline) = self.deadlines.remove(&id) {
            self.queue.remove(&(deadline, id));
        }
    }

    /// Advances the clock of the leases, and starts the new ones.
    fn advance(&mut self, now: Instant) {
        self.lease_clock = self.lease_clock + now.since(self.last_call).min(MAX_LEASE_STEP);
        self.last_call = now;
        for (id, ttl) in core::mem::take(&mut self.unstarted) {
            self.deadlines.insert(id, self.lease_clock + ttl);
            self.queue.insert((self.lease_clock + ttl, id));
        }
    }

    /// Reads or renews a lease. Returns none after its deadline, since its expiry may be in the log already.
    pub fn lease(&mut self, now: Instant, id: u64, ttl: Duration, renew: bool) -> Option<LeaseTimes> {
        self.advance(now);
        let deadline = self.deadlines.get(&id).copied().filter(|deadline| *deadline > self.lease_clock)?;
        if renew {
            self.remove(id);
            self.add(id, ttl);
            self.advance(now);
        }
        Some(LeaseTimes { ttl, remaining: if renew { ttl } else { deadline.since(self.lease_clock) } })
    }

    pub fn poll(
        &mut self,
        tables: &dyn Tables,
        head: &Head,
        requests: &Requests,
        now: Instant,
        is_disk_full: bool,
    ) -> Result<Poll> {
        self.advance(now);
        let limit = if is_disk_full { 0 } else { MIN_HISTORY_LIMIT.max(head.bytes / 2) };
        let is_large = head.history_bytes > limit;
        let expired = self.queue.iter().take_while(|(deadline, _)| *deadline <= self.lease_clock);
        let cleanup = Cleanup {
            revision: self.revision.advance(now, HISTORY_RETENTION, head.revision),
            history_bytes: if is_large { limit - limit / 8 } else { limit },
            request: self.request.advance(now, RESPONSE_RETENTION, requests.next),
            leases: expired.take(MAX_EXPIRED_LEASES).map(|(_, id)| *id).collect(),
        };
        let compacts = history::first_revision(tables)?
            .is_some_and(|first| is_large || first <= cleanup.revision.max(head.oldest));
        if compacts || cleanup.request > requests.first || !cleanup.leases.is_empty() {
            return Ok(Poll::Due(cleanup));
        }
        let lease =
            self.queue.first().map(|(deadline, _)| now + deadline.since(self.lease_clock).min(LEASE_POLL_INTERVAL));
        let timers = [self.revision.samples.front(), self.request.samples.front()];
        Ok(Poll::Wait(timers.into_iter().flatten().map(|(due, _)| *due).chain(lease).min()))
    }
}
