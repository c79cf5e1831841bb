//! The leader's timers of the key space: for leases, and for the history.

use alloc::vec::Vec;

use super::{Head, history, leases};
use crate::{
    types::{Duration, Instant},
    values::{
        delayed_counter::DelayedCounter,
        lease_timers::LeaseTimers,
        tables::{Result, Tables},
    },
};

/// Time for which the history is kept, unless a client compacts it.
const HISTORY_RETENTION: Duration = Duration::from_secs(24 * 3600);
/// Size in bytes that the history may always reach.
const MIN_HISTORY_LIMIT: u64 = 128 * 1024 * 1024;
/// Time for which even a compacted change stays, for the response to its request and for watches that follow closely.
const SETTLE_TIME: Duration = Duration::from_secs(5);

/// The part of a [cleanup](crate::values::Cleanup) for the key space.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cleanup {
    /// The newest revision whose changes may be removed.
    pub settled_revision: u64,
    /// The revision before which the history has expired.
    pub expired_revision: u64,
    /// Maximum size of the remaining history, in bytes.
    pub history_bytes: u64,
    /// Ids of expired leases.
    pub leases: Vec<i64>,
    /// Index of the last log entry that the leader had applied. A lease of a later entry is another one with the same id.
    pub index: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Timers {
    pub leases: LeaseTimers,
    settled: DelayedCounter,
    expired: DelayedCounter,
}

impl Timers {
    pub fn load(tables: &dyn Tables) -> Result<Self> {
        let mut timers = Self::default();
        leases::for_each(tables, |id, lease| timers.leases.add(id.cast_unsigned(), lease.ttl()))?;
        Ok(timers)
    }

    /// Returns the work that is due. `index` is that of the last applied entry.
    pub fn poll(
        &mut self,
        tables: &dyn Tables,
        (head, index): (&Head, u64),
        now: Instant,
        is_disk_full: bool,
    ) -> Result<Option<Cleanup>> {
        let limit = if is_disk_full { 0 } else { MIN_HISTORY_LIMIT.max(head.bytes) };
        let cleanup = Cleanup {
            settled_revision: self.settled.advance(now, SETTLE_TIME, head.revision),
            expired_revision: self.expired.advance(now, HISTORY_RETENTION, head.revision),
            history_bytes: if head.history_bytes > limit { limit - limit / 8 } else { limit },
            leases: self
                .leases
                .expired(now)
                .into_iter()
                .filter(|_| !head.is_incomplete)
                .map(u64::cast_signed)
                .collect(),
            index,
        };
        Ok((!cleanup.leases.is_empty() || history::is_due(tables, head, &cleanup)?).then_some(cleanup))
    }

    /// Returns the time of the next poll.
    pub fn next_poll(&self) -> Option<Instant> {
        [self.settled.next_change(), self.expired.next_change(), self.leases.next_poll()].into_iter().flatten().min()
    }
}
