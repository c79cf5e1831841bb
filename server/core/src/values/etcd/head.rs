//! Counters of the key space, which are kept in the table `Meta`.

use crate::{
    database::{EPOCHS_SKIPPED, skip_numbers},
    types::WallTime,
    values::{
        MAX_TOTAL_BYTES,
        codec::encode,
        head::read,
        restore::REVISIONS_PER_SECOND,
        tables::{Result, Table, Tables, TablesMut},
    },
};

/// Key of the counters. The row exists from the first change of the key space on.
pub const HEAD_KEY: &[u8] = b"etcd";
/// Maximum of [`Head::quota_bytes`].
pub const QUOTA_BYTES: u64 = MAX_TOTAL_BYTES;
/// Bytes that a key takes in addition to its name and its value.
pub const KEY_OVERHEAD_BYTES: u64 = 96;
/// Number of revisions of the values for which an unused key space keeps its revision.
const UNUSED_REVISION_STEP: u64 = 1 << 16;

/// The revisions and the size of the key space.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Head {
    /// Revision of the last change. An unused key space of a new cluster is at revision 1.
    pub revision: u64,
    /// The oldest revision that clients may read, or 0.
    pub compacted: u64,
    /// The history has all changes from this revision on. It lags behind `compacted`, for reads that are under way.
    pub history_from: u64,
    /// Number of keys.
    pub count: u64,
    /// Bytes of all keys and values.
    pub bytes: u64,
    /// Bytes of the history.
    pub history_bytes: u64,
    /// Number of leases.
    pub leases: u64,
    /// Revision of the backup that is being restored, or 0.
    pub staged_revision: u64,
    /// Whether an import lacks its last batch. Clients must not take a part of their keys for all.
    pub is_incomplete: bool,
    /// The same for the backup that is being restored.
    pub is_staged_incomplete: bool,
    /// The first and the last revision that clients may have seen in this cluster, or zeros. Another cluster has used the same numbers.
    pub own_revisions: [u64; 2],
    /// Whether a client may ever have changed a key. An import and an expiry do not count.
    pub was_written: bool,
}

impl Default for Head {
    fn default() -> Self {
        Self::from([1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0])
    }
}

impl From<[u64; 13]> for Head {
    fn from(numbers: [u64; 13]) -> Self {
        let [revision, compacted, history_from, count, bytes, history_bytes, leases, staged_revision, ..] = numbers;
        let [is_incomplete, is_staged_incomplete] = [numbers[8] != 0, numbers[9] != 0];
        Self {
            revision,
            compacted,
            history_from,
            count,
            bytes,
            history_bytes,
            leases,
            staged_revision,
            is_incomplete,
            is_staged_incomplete,
            own_revisions: [numbers[10], numbers[11]],
            was_written: numbers[12] != 0,
        }
    }
}

impl Head {
    /// Reads the counters; none if the key space was never used.
    pub(in crate::values) fn load(tables: &dyn Tables) -> Result<Option<Self>> {
        Ok(read(tables, HEAD_KEY)?.map(Self::from))
    }

    pub(in crate::values) fn store(&self, tables: &mut dyn TablesMut) -> Result<()> {
        let Self { revision, compacted, history_from, count, bytes, history_bytes, leases, staged_revision, .. } =
            *self;
        let counters =
            encode([revision, compacted, history_from, count, bytes, history_bytes, leases, staged_revision]);
        let flags = encode([self.is_incomplete.into(), self.is_staged_incomplete.into()]);
        let [first_own, last_own] = self.own_revisions;
        let usage = encode([first_own, last_own, self.was_written.into()]);
        tables.insert(Table::Meta, HEAD_KEY, &[counters, flags, usage].concat())
    }

    /// Returns the bytes that count towards the quota.
    #[must_use]
    pub fn quota_bytes(&self) -> u64 {
        self.bytes + self.count * KEY_OVERHEAD_BYTES
    }

    /// Returns the oldest revision at which a new watch may start.
    #[must_use]
    pub fn oldest_watch(&self) -> u64 {
        self.compacted.max(self.history_from)
    }

    /// Returns the counters before the first change, at this revision of the values. If a forced cluster or a restore has skipped
    /// revisions of the values, a lost copy may have had keys (D4).
    pub(in crate::values) fn unused(values_revision: u64) -> Self {
        let mut head = Self::default();
        if values_revision >= EPOCHS_SKIPPED {
            head.continue_after(values_revision.next_multiple_of(UNUSED_REVISION_STEP));
            (head.own_revisions, head.was_written) = ([1, head.revision], true);
        }
        head
    }

    /// Returns whether a client may know this revision from this cluster. A key from elsewhere must not have it (D4).
    pub(super) fn has_used(&self, revision: u64) -> bool {
        let [first, last] = self.own_revisions;
        last > 0 && (first..=last).contains(&revision)
    }

    /// Skips all revisions that another copy may have issued (D4).
    pub(in crate::values) fn skip_revisions(&mut self, time: WallTime) {
        self.continue_after(skip_numbers(self.revision, time, REVISIONS_PER_SECOND));
    }

    /// Begins the next revision.
    pub(super) fn advance(&mut self) {
        self.revision += 1;
        let [first, _] = self.own_revisions;
        self.own_revisions = [if first == 0 { self.revision } else { first }, self.revision];
    }

    /// Continues after this revision, and makes all clients read the keys again. A watch that has seen everything waits for the next
    /// revision, so that one is compacted too.
    pub(in crate::values) fn continue_after(&mut self, revision: u64) {
        let revision = self.revision.max(revision) + 2;
        (self.revision, self.compacted, self.history_from) = (revision, revision, revision);
    }
}
