//! The in-memory coordination log: entries that are not applied yet, and some earlier ones for members that lag.

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};

use crate::{
    types::{Epoch, Revision},
    wire::{Act, Entry, EntryKind},
};

/// Maximum number of applied entries to retain (L1).
const MAX_ENTRIES: usize = 65_536;
/// Approximate maximum size of the retained entries, in bytes.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// Maximum number of entries in a batch.
const MAX_BATCH_ENTRIES: usize = 1024;
/// Approximate maximum size of a batch, in bytes. One entry is always sent.
const MAX_BATCH_BYTES: usize = 256 * 1024;

/// Entries in order, without a gap.
#[derive(Clone, Hash, Debug, Default)]
pub struct Log {
    /// The revision before the first entry, and the epoch of the entry at that revision.
    base: (Revision, Epoch),
    entries: VecDeque<Arc<Entry>>,
    bytes: usize,
}

impl Log {
    /// A log that continues after this entry.
    pub fn after(revision: Revision, epoch: Epoch) -> Self {
        Self { base: (revision, epoch), ..Self::default() }
    }

    /// Returns the revision and the epoch of the last entry.
    pub fn end(&self) -> (Revision, Epoch) {
        self.entries.back().map_or(self.base, |last| (last.revision, last.epoch))
    }

    /// The revision before the first retained entry.
    pub fn start(&self) -> Revision {
        self.base.0
    }

    /// Returns the epoch of an entry, if it is still known.
    pub fn epoch(&self, revision: Revision) -> Option<Epoch> {
        if revision == self.base.0 { Some(self.base.1) } else { self.get(revision).map(|entry| entry.epoch) }
    }

    /// Returns an entry, if the log still has it.
    pub fn get(&self, revision: Revision) -> Option<&Arc<Entry>> {
        let index = revision.0.checked_sub(self.base.0.0 + 1)?;
        self.entries.get(usize::try_from(index).ok()?)
    }

    /// Returns the retained entries after this revision.
    pub fn entries_after(&self, after: Revision) -> impl Iterator<Item = &Arc<Entry>> {
        (after.0 + 1..=self.end().0.0).filter_map(move |revision| self.get(Revision(revision)))
    }

    /// Adds an entry, which follows the last one.
    pub fn push(&mut self, entry: Arc<Entry>) {
        assert_eq!(entry.revision, self.end().0.next(), "entries have no gap");
        self.bytes += bytes(&entry);
        self.entries.push_back(entry);
    }

    /// Removes all entries after this revision.
    pub fn truncate(&mut self, revision: Revision) {
        while self.entries.back().is_some_and(|last| last.revision > revision) {
            if let Some(last) = self.entries.pop_back() {
                self.bytes -= bytes(&last);
            }
        }
    }

    /// Drops the oldest entries, up to `applied` at most, while the log exceeds its limits.
    pub fn prune(&mut self, applied: Revision) {
        while self.entries.len() > MAX_ENTRIES || self.bytes > MAX_BYTES {
            let Some(first) = self.entries.front().filter(|first| first.revision <= applied).cloned() else { return };
            self.entries.pop_front();
            self.base = (first.revision, first.epoch);
            self.bytes -= bytes(&first);
        }
    }

    /// Returns one batch of the entries after `after`, up to `last` at most; none if they were dropped.
    pub fn batch(&self, after: Revision, last: Revision) -> Option<Arc<[Arc<Entry>]>> {
        if after < self.base.0 {
            return None;
        }
        let (mut batch, mut size) = (Vec::new(), 0);
        let first = (after.0 - self.base.0.0) as usize;
        for entry in self.entries.iter().skip(first).take(MAX_BATCH_ENTRIES).take_while(|entry| entry.revision <= last)
        {
            size += bytes(entry);
            if size > MAX_BATCH_BYTES && !batch.is_empty() {
                break;
            }
            batch.push(entry.clone());
        }
        Some(batch.into())
    }
}

/// Returns the approximate size of an entry, in bytes.
fn bytes(entry: &Entry) -> usize {
    let payload = match &entry.kind {
        EntryKind::Begin(begin) => begin.members.len() * 128,
        EntryKind::Request { request, .. } => match &request.act {
            Act::Bind { value, .. } | Act::Proclaim { value, .. } => value.len(),
            Act::Acquire(claim) => claim.value.len(),
            Act::Enter(entrance) => entrance.value.len(),
            _ => 0,
        },
        EntryKind::Expire(_)
        | EntryKind::Rules(_)
        | EntryKind::ReservationExpired { .. }
        | EntryKind::BarrierTimedOut { .. }
        | EntryKind::LostSessionsExpired => 0,
    };
    256 + payload
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;

    use super::{Log, MAX_ENTRIES};
    use crate::{
        types::{Epoch, Revision, SessionId},
        wire::{Entry, EntryKind},
    };

    fn entry(revision: u64, epoch: u64) -> Arc<Entry> {
        let kind = EntryKind::Expire(SessionId::default());
        Arc::new(Entry { revision: Revision(revision), epoch: Epoch(epoch), kind })
    }

    #[test]
    fn l1_applied_entries_are_pruned_over_the_limit() {
        let mut log = Log::after(Revision(5), Epoch(1));
        for revision in 6..=MAX_ENTRIES as u64 + 105 {
            log.push(entry(revision, 2));
        }
        log.prune(Revision(50));
        assert_eq!(log.start(), Revision(50), "what is not applied stays");
        log.prune(Revision(1000));
        assert_eq!(log.start(), Revision(105));
        let end = log.end().0;
        assert!(log.get(Revision(105)).is_none() && log.get(Revision(106)).is_some());
        assert!(log.batch(Revision(104), end).is_none());
        assert_eq!(log.batch(Revision(105), end).unwrap()[0].revision, Revision(106));
        assert_eq!(log.batch(Revision(105), Revision(107)).unwrap().len(), 2);
        assert!(log.batch(end, end).unwrap().is_empty());
    }

    #[test]
    fn truncate_removes_later_entries() {
        let mut log = Log::after(Revision(0), Epoch(0));
        (1..=3).for_each(|revision| log.push(entry(revision, revision)));
        log.truncate(Revision(2));
        assert_eq!(log.end(), (Revision(2), Epoch(2)));
        log.truncate(Revision(0));
        assert_eq!(log.end(), (Revision(0), Epoch(0)));
    }
}
