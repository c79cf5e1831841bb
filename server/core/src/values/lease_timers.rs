//! The deadlines of leases. Only the leader has them, and they start again in each term.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use crate::types::{Duration, Instant};

/// Time between two polls while there are leases.
const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time that counts for leases between two calls. In a longer gap, the leader could not serve renewals (D6).
const MAX_LEASE_STEP: Duration = Duration::from_millis(500);
/// Maximum number of leases that one log entry ends.
const MAX_EXPIRED_LEASES: usize = 1000;

/// The times of a lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeaseTimes {
    /// The time to live.
    pub ttl: Duration,
    /// The time until it expires.
    pub remaining: Duration,
}

#[derive(Clone, Debug, Default)]
pub struct LeaseTimers {
    /// Leases whose time starts when the clock is next read.
    unstarted: BTreeMap<u64, Duration>,
    /// The time of the last call, and the clock of the leases then. Deadlines are times of that clock.
    last_call: Instant,
    lease_clock: Instant,
    deadlines: BTreeMap<u64, Instant>,
    queue: BTreeSet<(Instant, u64)>,
}

impl LeaseTimers {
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

    /// Returns the first leases that have expired.
    pub fn expired(&mut self, now: Instant) -> Vec<u64> {
        self.advance(now);
        let expired = self.queue.iter().take_while(|(deadline, _)| *deadline <= self.lease_clock);
        expired.take(MAX_EXPIRED_LEASES).map(|(_, id)| *id).collect()
    }

    /// Returns the time of the next poll; none without leases.
    pub fn next_poll(&self) -> Option<Instant> {
        let (deadline, _) = self.queue.first()?;
        Some(self.last_call + deadline.since(self.lease_clock).min(LEASE_POLL_INTERVAL))
    }
}
