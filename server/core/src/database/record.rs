//! The history of views, grants and operators' decisions.

use alloc::{
    collections::{BTreeMap, VecDeque},
    string::{String, ToString},
    vec::Vec,
};
use core::cmp::Reverse;

use crate::{
    access::Author,
    types::{CauseKind, Duration, Epoch, NodeName, ViewId, ViewRecord, VoterPolicy, WallTime},
};

/// Maximum number of stored records. The oldest are dropped first (L1).
pub const MAX_RECORDS: usize = 4096;
/// Maximum total size of the records in bytes, approximately as they are stored.
pub const MAX_HISTORY_BYTES: usize = 4 * 1024 * 1024;
/// Maximum number of records of refused calls.
pub const MAX_REFUSALS: usize = 1024;
/// The size of a record without texts.
const RECORD_BYTES: usize = 64;
/// Maximum number of names, and of causes, in one record.
pub const MAX_NAMES: usize = 64;
/// Prefix of the text of an action that changed the access rules.
pub(super) const ACCESS_PREFIX: &str = "access: ";
/// Maximum length of a cause, in bytes.
const MAX_CAUSE_BYTES: usize = 256;

/// An entry of the history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// Rises by one with each record.
    pub number: u64,
    /// Clock time of the node that recorded it, for display only.
    pub time: WallTime,
    /// The epoch that the event began, or under which it happened.
    pub epoch: Epoch,
    /// The recorded event.
    pub kind: RecordKind,
    /// The caller that requested the change.
    pub author: Option<Author>,
}

/// The recorded event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RecordKind {
    /// A view was formed.
    View {
        /// The view.
        id: ViewId,
        /// Number of members.
        members: u32,
        /// Nodes that joined, at most 64.
        joined: Vec<NodeName>,
        /// Nodes that left, at most 64.
        departed: Vec<NodeName>,
        /// The causes, as text.
        causes: Vec<String>,
    },
    /// Quorum was granted.
    Granted {
        /// The view that received the grant.
        view: ViewId,
        /// The primary of the grant.
        primary: NodeName,
    },
    /// The policy for choosing voters changed.
    Policy(VoterPolicy),
    /// How long missing voters keep their place; none for the setting of each agent.
    VoterGrace(Option<Duration>),
    /// A node was evicted.
    Evicted {
        /// Its name.
        name: NodeName,
        /// The reason.
        reason: String,
    },
    /// The eviction of a node was lifted.
    Readmitted {
        /// Its name.
        name: NodeName,
    },
    /// Services were defined, removed, stopped or started, or nodes were drained. Holds a short summary of each edit,
    /// at most 64.
    Catalog(Vec<String>),
    /// The access rules changed, or an operator did something that has no other record.
    Action(String),
    /// Calls were refused.
    Refused {
        /// The method, and what the caller lacked.
        text: String,
        /// The number of calls.
        count: u64,
    },
    /// A backup was restored.
    Restored {
        /// When the backup was made.
        made: WallTime,
        /// The highest epoch in the backup.
        epoch: Epoch,
    },
    /// An operator created a new cluster from a minority.
    Forced {
        /// The node whose agent did it.
        by: NodeName,
    },
}

impl RecordKind {
    /// Whether the record describes a change of the access rules.
    #[must_use]
    pub fn changes_access(&self) -> bool {
        matches!(self, Self::Action(text) if text.starts_with(ACCESS_PREFIX))
    }
}

/// The stored records, oldest first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History {
    records: VecDeque<Record>,
    next: u64,
    bytes: usize,
}

impl Record {
    /// Returns the approximate size of the record, in bytes.
    fn bytes(&self) -> usize {
        let names = |names: &[NodeName]| names.iter().map(|name| name.as_str().len() + 2).sum::<usize>();
        let texts = match &self.kind {
            RecordKind::View { joined, departed, causes, .. } => {
                names(joined) + names(departed) + causes.iter().map(|cause| cause.len() + 3).sum::<usize>()
            }
            RecordKind::Evicted { reason, .. } => reason.len(),
            RecordKind::Action(text) | RecordKind::Refused { text, .. } => text.len(),
            RecordKind::Catalog(changes) => changes.iter().map(|change| change.len() + 3).sum(),
            RecordKind::Policy(VoterPolicy::Pinned { names }) => names.iter().map(|name| name.as_str().len() + 2).sum(),
            _ => 0,
        };
        let author =
            self.author.iter().flat_map(|author| [&author.account, &author.credential, &author.address, &author.node]);
        RECORD_BYTES + texts + author.map(|text| text.len()).sum::<usize>()
    }
}

impl History {
    /// Restores stored records.
    #[must_use]
    pub fn restore(next: u64, records: Vec<Record>) -> Self {
        let bytes = records.iter().map(Record::bytes).sum();
        Self { next: next.max(records.last().map_or(0, |last| last.number + 1)), records: records.into(), bytes }
    }

    /// The number of the next record.
    #[must_use]
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Returns the stored records, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Record> {
        self.records.iter()
    }

    /// Adds a record.
    pub fn push(&mut self, time: WallTime, epoch: Epoch, kind: RecordKind) {
        self.push_by(time, epoch, kind, None);
    }

    /// Adds a record of something that a caller asked for.
    pub fn push_by(&mut self, time: WallTime, epoch: Epoch, kind: RecordKind, author: Option<Author>) {
        let max_records = if matches!(kind, RecordKind::Refused { .. }) { MAX_REFUSALS } else { MAX_RECORDS };
        let record = Record { number: self.next, time, epoch, kind, author };
        self.next += 1;
        self.bytes += record.bytes();
        self.records.push_back(record);
        while self.records.len() > max_records || self.bytes > MAX_HISTORY_BYTES {
            let index = self.oldest_of_largest_source(self.records.len() > max_records);
            let Some(oldest) = self.records.remove(index) else { return };
            self.bytes -= oldest.bytes();
        }
    }

    /// Returns the position of the record to drop, so that a flood from one source displaces only its own records
    /// (A15). Each account is a source. The notes of agents form one source, and all other records form another.
    fn oldest_of_largest_source(&self, by_count: bool) -> usize {
        let mut sources: BTreeMap<_, (usize, Reverse<usize>)> = BTreeMap::new();
        for (index, record) in self.records.iter().enumerate() {
            let account = record.author.as_ref().map(|author| &*author.account);
            let source = (account, account.is_none() && matches!(record.kind, RecordKind::Action(_)));
            sources.entry(source).or_insert((0, Reverse(index))).0 += if by_count { 1 } else { record.bytes() };
        }
        sources.into_values().max().map_or(0, |(_, Reverse(index))| index)
    }

    /// Returns whether any record was dropped.
    #[must_use]
    pub fn has_gaps(&self) -> bool {
        (self.records.len() as u64) < self.next
    }

    /// Adds the records of another history after these.
    pub(super) fn append(&mut self, other: Self) {
        for Record { time, epoch, kind, author, .. } in other.records {
            self.push_by(time, epoch, kind, author);
        }
    }

    /// Adds a view, unless it is known.
    pub fn push_view(&mut self, epoch: Epoch, view: &ViewRecord) {
        let is_same_view = |record: &Record| matches!(&record.kind, RecordKind::View { id, .. } if *id == view.id);
        if self.records.iter().rev().any(is_same_view) {
            return;
        }
        let names = |joined: bool| {
            let is_selected =
                |kind| matches!(kind, CauseKind::Joined | CauseKind::Restarted | CauseKind::Returned) == joined;
            let changed =
                view.causes.iter().filter(move |cause| cause.kind != CauseKind::Interrupted && is_selected(cause.kind));
            changed.map(|cause| cause.name.clone()).take(MAX_NAMES).collect()
        };
        let truncate = |mut text: String| {
            while text.len() > MAX_CAUSE_BYTES {
                text.pop();
            }
            text
        };
        let causes = view.causes.iter().take(MAX_NAMES).map(|cause| truncate(cause.to_string())).collect();
        let members = view.members.len() as u32;
        let kind =
            RecordKind::View { id: view.id.clone(), members, joined: names(true), departed: names(false), causes };
        self.push(view.committed, epoch, kind);
    }
}

#[cfg(test)]
mod tests {
    use super::{History, MAX_HISTORY_BYTES, MAX_RECORDS, RecordKind};
    use crate::types::{Epoch, NodeName, WallTime};

    fn evicted(reason_bytes: usize) -> RecordKind {
        RecordKind::Evicted { name: NodeName::new("n1").unwrap(), reason: "x".repeat(reason_bytes) }
    }

    #[test]
    fn a15_flood_of_one_account_displaces_only_its_own_records() {
        let mut history = History::default();
        let author = |account: &str| Some(crate::access::Author { account: account.into(), ..<_>::default() });
        history.push(WallTime(0), Epoch(1), evicted(0));
        history.push_by(WallTime(0), Epoch(1), evicted(0), author("root"));
        for reason in [0; MAX_RECORDS].into_iter().chain([MAX_HISTORY_BYTES / 10; 12]) {
            history.push_by(WallTime(0), Epoch(1), evicted(reason), author("team"));
        }
        assert!(history.iter().take(2).map(|record| record.number).eq([0, 1]) && history.has_gaps());
    }

    #[test]
    fn l1_oldest_records_are_dropped_by_count_and_size() {
        let mut history = History::default();
        for _ in 0..MAX_RECORDS + 10 {
            history.push(WallTime(0), Epoch(1), evicted(0));
        }
        assert_eq!((history.iter().count(), history.iter().next().unwrap().number), (MAX_RECORDS, 10));
        for _ in 0..100 {
            history.push(WallTime(0), Epoch(1), evicted(MAX_HISTORY_BYTES / 10));
        }
        assert_eq!(history.iter().count(), 9);
        let restored = History::restore(history.next(), history.iter().cloned().collect());
        assert_eq!(restored, history);
    }
}
