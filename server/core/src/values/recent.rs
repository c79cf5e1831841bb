//! A cache of the last changes, so that watches that have caught up need no disk.

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};

use super::Value;
use crate::types::Path;

/// Maximum number of changes of a revision that are passed on at once. Only deletions of ranges and leases have more.
pub const MAX_CHANGES: usize = 1000;
/// Bytes that a change takes in addition to its path and its content.
const OVERHEAD_BYTES: usize = 192;

/// A value was set or deleted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChangeEvent {
    /// The revision, which all changes of a transaction share.
    pub revision: u64,
    /// The path.
    pub path: Path,
    /// The new value; none after a deletion.
    pub value: Option<Value>,
}

impl ChangeEvent {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        OVERHEAD_BYTES + self.path.as_str().len() + self.value.as_ref().map_or(0, |value| value.value.len())
    }
}

/// The changes after a revision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChangesSince {
    /// Whole revisions in order, without a gap.
    Changes(Vec<Arc<ChangeEvent>>),
    /// The next change has this revision, and deleted many values. [`Query::replaced`](super::Query::replaced) reads them in pages.
    BulkDeletion(u64),
    /// The changes are compacted.
    Compacted,
}

#[derive(Clone, Debug, Default)]
pub struct ChangeCache {
    /// The cache has all changes after this revision.
    from: u64,
    changes: VecDeque<Arc<ChangeEvent>>,
    bytes: usize,
    capacity: usize,
}

impl ChangeCache {
    pub fn new(from: u64, capacity: usize) -> Self {
        Self { from, capacity, ..Self::default() }
    }

    /// Drops all changes up to this revision, which is the current one.
    pub fn reset(&mut self, revision: u64) {
        *self = Self::new(revision, self.capacity);
    }

    pub fn push(&mut self, change: ChangeEvent) {
        self.bytes += change.size();
        self.changes.push_back(Arc::new(change));
        while self.bytes > self.capacity
            && let Some(oldest) = self.changes.pop_front()
        {
            self.bytes -= oldest.size();
            self.from = oldest.revision;
        }
    }

    /// Answers like [`Reader::changes_since`](super::Reader::changes_since), if the cache reaches back so far.
    pub fn changes_since(&self, revision: u64, bytes: usize) -> Option<ChangesSince> {
        if revision < self.from {
            return None;
        }
        let first = self.changes.partition_point(|cached| cached.revision <= revision);
        let (mut changes, mut size) = (Vec::<Arc<ChangeEvent>>::new(), 0);
        for change in self.changes.range(first..) {
            if size > bytes && changes.last().is_some_and(|last| last.revision != change.revision) {
                break;
            }
            size += change.size();
            changes.push(change.clone());
        }
        Some(ChangesSince::Changes(changes))
    }
}
