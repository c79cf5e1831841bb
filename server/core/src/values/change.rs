//! Changes of values, their conditions and their outcomes.

use alloc::{string::String, sync::Arc, vec::Vec};

use super::Tally;
use crate::{
    access::AccountLimits,
    types::{Duration, Epoch, Path, WallTime},
};

/// Maximum size of a value, in bytes.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024;
/// Maximum number of values that one change sets or deletes, and of its conditions.
pub const MAX_EDITS: usize = 128;
/// Maximum size of all paths and values of one change, in bytes.
pub const MAX_CHANGE_BYTES: usize = 2 * 1024 * 1024;
/// Maximum number of values in the cluster.
pub const MAX_VALUES: u64 = 1_000_000;
/// Maximum size of all paths and values, in bytes.
pub const MAX_TOTAL_BYTES: u64 = 2 * 1024 * 1024 * 1024;
/// Maximum number of leases.
pub const MAX_LEASES: u64 = 100_000;
/// Maximum number of stored responses. Beyond it the leader refuses changes, since it must not forget a response early.
pub const MAX_REQUESTS: u64 = 8_000_000;

/// An atomic change that sets and deletes values.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ValuesChange {
    /// Request id. It is the same for all attempts of one request, so the request is executed once.
    pub id: Option<Arc<str>>,
    /// The epoch of quorum in which the leader found that the caller holds the names (locks) that the change requires.
    /// The change is void in a later epoch. None if no name has to be held.
    pub fence: Option<Epoch>,
    /// The conditions.
    pub conditions: Vec<Condition>,
    /// The edits, at most one for each path.
    pub edits: Vec<Edit>,
    /// The account to which the values count, and its limits; none while the cluster has no access rules.
    pub writer: Option<(Arc<str>, AccountLimits)>,
    /// A range to delete, in place of edits.
    pub delete_range: Option<PathRange>,
    /// The leader's count of that range, if it is large. The deletion then leaves a tombstone, and ends the history.
    pub tally: Option<Tally>,
    /// A new lease, to which the values of the edits belong.
    pub grant: Option<LeaseGrant>,
    /// A lease to revoke, in place of edits.
    pub revoke: Option<u64>,
    /// Whether the leader found that a required name is not held.
    pub not_held: bool,
    /// Whether this retry comes after the retry window, so that it may only repeat the first response.
    pub is_late: bool,
    /// Whether an earlier attempt got no response, and so may still arrive.
    pub is_retry: bool,
}

/// A range of paths, in the order of their bytes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct PathRange {
    /// The prefix of all paths.
    pub prefix: String,
    /// The first path, or empty.
    pub start: String,
    /// The first path after the range, or empty.
    pub end: String,
}

/// A new lease.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct LeaseGrant {
    /// A random number, from which the id is derived.
    pub seed: u64,
    /// The time to live.
    pub ttl: Duration,
}

/// A condition on a value.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Condition {
    /// The value was last changed at this revision; 0 means that the value does not exist.
    Modified {
        /// Path of the value.
        path: Path,
        /// The revision.
        revision: u64,
    },
    /// The value does not exist, or its last change is at least this old.
    OlderThan {
        /// Path of the value.
        path: Path,
        /// Minimum age.
        age: Duration,
        /// With history, in place of the age: the last change was in another period of this length.
        period: Option<Duration>,
    },
}

/// Sets a value, or deletes it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Edit {
    /// Path of the value.
    pub path: Path,
    /// The value; none deletes it.
    pub value: Option<Arc<[u8]>>,
    /// Lease of the value, or 0.
    pub lease: u64,
}

/// The metadata of a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct ValueMeta {
    /// The revision at which the value was last created.
    pub created: u64,
    /// The revision at which the value was last changed.
    pub modified: u64,
    /// Time of that change, by the clock of the leader at the time.
    pub time: WallTime,
    /// Lease of the value, or 0.
    pub lease: u64,
}

/// The result of a change.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Outcome {
    /// The change was applied.
    Done {
        /// Revision of the change; the newest revision if nothing had to be changed.
        revision: u64,
        /// How many values were set or deleted.
        changed: u32,
        /// The lease that the change granted, or 0.
        lease: u64,
    },
    /// A condition does not hold.
    Unmet {
        /// Path of the value.
        path: Path,
        /// Revision of the value's last change; 0 if the value does not exist.
        modified: u64,
    },
    /// The epoch has changed since the required names were checked, so they must be checked again.
    Fenced,
    /// The id was used for another change.
    OtherRequest,
    /// The account would have more values than this.
    AccountValues(u64),
    /// The values of the account would have more bytes than this.
    AccountBytes(u64),
    /// A limit of the cluster is reached.
    Limit(Limit),
    /// A required name is not held.
    NotHeld,
    /// The account has no lease with this id.
    NoLease(u64),
    /// The outcome of an earlier attempt is no longer known.
    Forgotten,
}

/// A limit of the cluster. The numbers are stored, and sent to peers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Limit {
    /// [`MAX_VALUES`].
    Values = 0,
    /// [`MAX_TOTAL_BYTES`].
    Bytes = 1,
    /// [`MAX_LEASES`].
    Leases = 2,
    /// [`MAX_REQUESTS`].
    Requests = 3,
    /// The free space on the disks of the voters.
    Disk = 4,
}

impl Limit {
    /// Returns the limit with this number.
    #[must_use]
    pub fn from_number(number: u32) -> Option<Self> {
        [Self::Values, Self::Bytes, Self::Leases, Self::Requests, Self::Disk].get(number as usize).copied()
    }
}

impl ValuesChange {
    /// Returns the bytes of all paths and contents of the change.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.edits.iter().map(Edit::bytes).sum()
    }

    /// Returns whether the change stores anything new.
    #[must_use]
    pub fn adds_data(&self) -> bool {
        self.grant.is_some() || self.edits.iter().any(|edit| edit.value.is_some())
    }

    /// Returns whether the change needs the feature `value-history`.
    #[must_use]
    pub fn needs_history(&self) -> bool {
        self.delete_range.is_some()
            || self.grant.is_some()
            || self.revoke.is_some()
            || self.edits.iter().any(|edit| edit.lease != 0)
    }

    pub(super) fn account(&self) -> &[u8] {
        self.writer.as_ref().map_or(&[], |(account, _)| account.as_bytes())
    }
}

impl Edit {
    pub(super) fn bytes(&self) -> usize {
        self.path.as_str().len() + self.value.as_ref().map_or(0, |value| value.len())
    }
}

impl PathRange {
    /// Returns the range of all paths with a prefix.
    pub fn under(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), ..Self::default() }
    }

    pub(super) fn first(&self) -> &[u8] {
        self.prefix.as_bytes().max(self.start.as_bytes())
    }

    pub(super) fn contains(&self, path: &[u8]) -> bool {
        path.starts_with(self.prefix.as_bytes())
            && path >= self.first()
            && (self.end.is_empty() || path < self.end.as_bytes())
    }
}

impl Condition {
    /// Returns the path of the value.
    #[must_use]
    pub fn path(&self) -> &Path {
        let (Self::Modified { path, .. } | Self::OlderThan { path, .. }) = self;
        path
    }

    pub(super) fn holds(&self, current: Option<ValueMeta>, now: WallTime, has_periods: bool) -> bool {
        match (self, current) {
            (Self::Modified { revision, .. }, _) => current.map_or(0, |meta| meta.modified) == *revision,
            (Self::OlderThan { .. }, None) => true,
            (Self::OlderThan { period: Some(period), .. }, Some(meta)) if has_periods => {
                is_other_period(meta.time, now, *period)
            }
            // The clock of an earlier leader may have been ahead, so a time far in the future also counts as long ago.
            (Self::OlderThan { age, .. }, Some(meta)) => u128::from(meta.time.0.abs_diff(now.0)) >= age.as_millis(),
        }
    }
}

/// Returns whether `last` and `now` are in different periods. Periods begin early, since cron starts its jobs right at
/// a boundary, by clocks that may be ahead. A minimum distance covers machines that start a job just before and just
/// after a boundary. An earlier period counts only if `last` is so far in the future that its clock must have been
/// wrong.
fn is_other_period(last: WallTime, now: WallTime, period: Duration) -> bool {
    let length = period.as_millis().max(1);
    let number = |time: WallTime| (u128::from(time.0) + (length / 10).min(30_000)) / length;
    let distance = if last <= now { (length / 10).min(60_000) } else { length.max(3_600_000) };
    number(last) != number(now) && u128::from(last.0.abs_diff(now.0)) >= distance
}
