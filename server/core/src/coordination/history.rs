//! Bounded history of recent coordination changes, for watchers that resume (L1).

use alloc::collections::VecDeque;

use super::state::{BarrierStep, StateChange, StateEvent};
use crate::types::Revision;

/// Maximum number of stored changes.
const MAX_CHANGES: usize = 16_384;
/// Approximate limit for the bytes of the values in the stored changes.
const MAX_BYTES: usize = 16 * 1024 * 1024;

/// The stored changes.
#[derive(Clone, Hash, Debug, Default)]
pub struct History {
    /// All changes after this revision are stored.
    since: Revision,
    changes: VecDeque<StateChange>,
    bytes: usize,
}

impl History {
    /// A history that begins after this revision.
    pub fn after(since: Revision) -> Self {
        Self { since, ..Self::default() }
    }

    /// Adds the changes of one entry.
    pub fn extend(&mut self, changes: &[StateChange]) {
        for change in changes {
            self.bytes += change.bytes();
            self.changes.push_back(change.clone());
        }
        while self.changes.len() > MAX_CHANGES || self.bytes > MAX_BYTES {
            let Some(first) = self.changes.pop_front() else { return };
            self.since = self.since.max(first.revision);
            self.bytes -= first.bytes();
        }
    }

    /// The changes after this revision, in order; none if they were dropped.
    #[must_use]
    pub fn after_revision(&self, revision: Revision) -> Option<impl Iterator<Item = &StateChange>> {
        if revision < self.since {
            return None;
        }
        let first = self.changes.partition_point(|change| change.revision <= revision);
        Some(self.changes.range(first..))
    }
}

impl StateChange {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match &self.event {
            StateEvent::Bound(binding) | StateEvent::Unbound { binding, .. } => 192 + binding.value.len(),
            StateEvent::Barrier {
                step: BarrierStep::Released(outcome) | BarrierStep::Completed(outcome) | BarrierStep::Aborted(outcome),
                ..
            } => outcome.bytes(),
            _ => 128,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{History, MAX_CHANGES};
    use crate::{
        coordination::state::{EndCause, StateChange, StateEvent},
        types::{Revision, SessionId},
    };

    fn change(revision: u64) -> StateChange {
        let event = StateEvent::Ended { session: SessionId::default(), label: "".into(), end: EndCause::Closed };
        StateChange { revision: Revision(revision), event }
    }

    #[test]
    fn e1_changes_after_a_revision_are_complete_or_none() {
        let mut history = History::after(Revision(3));
        history.extend(&[change(4), change(6)]);
        assert!(history.after_revision(Revision(2)).is_none());
        assert_eq!(history.after_revision(Revision(3)).unwrap().count(), 2);
        assert!(history.after_revision(Revision(5)).unwrap().eq([&change(6)]));
        assert_eq!(history.after_revision(Revision(9)).unwrap().next(), None);
        let pairs: alloc::vec::Vec<StateChange> =
            (7..MAX_CHANGES as u64 + 6).flat_map(|revision| [change(revision), change(revision)]).collect();
        history.extend(&pairs);
        history.extend(&[change(MAX_CHANGES as u64 + 6)]);
        assert!(history.changes.len() <= MAX_CHANGES);
        let first = history.changes[0].revision;
        assert!(history.after_revision(Revision(first.0 - 1)).is_none(), "half of it is gone");
        assert!(history.after_revision(first).is_some());
    }
}
