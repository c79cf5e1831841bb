//! Saves the coordination log of a *seat*, the node that represents a site in a cluster of sites. The site stores the
//! log, so a seat that moves to another machine still has every entry that it has acknowledged.

use alloc::{sync::Arc, vec::Vec};

use super::{Coordination, snapshot::IncomingSnapshot, state::Record};
use crate::{
    types::{Epoch, Instant, Revision},
    wire::Entry,
};

/// Minimum number of entries that are appended before the whole log is written again. A log with more records allows
/// one entry for each record.
const MIN_APPENDS: usize = 1024;

/// The log of a seat.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SavedLog {
    /// The last revision that a majority of the voters held.
    pub committed: Revision,
    /// The state.
    pub records: Vec<Record>,
    /// Later entries.
    pub entries: Vec<Arc<Entry>>,
}

/// Identity and end position of a stored log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogMark {
    /// The epoch with which its state began.
    pub origin: Epoch,
    /// The last entry.
    pub end: Revision,
    /// The epoch of that entry.
    pub epoch: Epoch,
    /// How many more entries may be stored one by one.
    pub appends_left: usize,
}

/// A change of a stored log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LogChange {
    /// Delete the log.
    Delete,
    /// Replace the log: it is a different log, or has so many entries that a rewrite is shorter.
    Replace(SavedLog),
    /// Append these entries.
    Append(Vec<Arc<Entry>>),
}

impl SavedLog {
    /// Returns the position of the log; none if its first record is not a head.
    #[must_use]
    pub fn mark(&self) -> Option<LogMark> {
        let Some(Record::Head { origin, epoch, revision, .. }) = self.records.first() else { return None };
        let (end, epoch) = self.entries.last().map_or((*revision, *epoch), |last| (last.revision, last.epoch));
        let appends_left = MIN_APPENDS.max(self.records.len()).saturating_sub(self.entries.len());
        Some(LogMark { origin: *origin, end, epoch, appends_left })
    }
}

impl LogChange {
    /// Applies the change to a stored log.
    pub fn apply(self, log: &mut Option<SavedLog>) {
        match self {
            Self::Delete => *log = None,
            Self::Replace(saved) => *log = Some(saved),
            Self::Append(entries) => log.get_or_insert_default().entries.extend(entries),
        }
    }

    /// Returns the position of a log after this change, given its position `previous`.
    #[must_use]
    pub fn mark(&self, previous: Option<LogMark>) -> Option<LogMark> {
        match self {
            Self::Delete => None,
            Self::Replace(saved) => saved.mark(),
            Self::Append(entries) => previous.map(|previous| {
                let (end, epoch) =
                    entries.last().map_or((previous.end, previous.epoch), |last| (last.revision, last.epoch));
                LogMark { end, epoch, appends_left: previous.appends_left.saturating_sub(entries.len()), ..previous }
            }),
        }
    }
}

impl Coordination {
    /// Whether the local log differs from the stored log, or extends it.
    #[must_use]
    pub fn differs_from(&self, stored: Option<&LogMark>) -> bool {
        match (&self.replica, stored) {
            (None, None) => false,
            (Some(replica), Some(stored)) => {
                (replica.state.origin(), replica.log.end()) != (stored.origin, (stored.end, stored.epoch))
            }
            _ => true,
        }
    }

    /// Returns the change that brings the stored log up to date.
    #[must_use]
    pub fn change_since(&self, now: Instant, stored: Option<LogMark>) -> LogChange {
        let Some(replica) = &self.replica else { return LogChange::Delete };
        let (origin, (end, _)) = (replica.state.origin(), replica.log.end());
        let can_append = |stored: &LogMark| {
            let is_same = stored.origin == origin && replica.log.epoch(stored.end) == Some(stored.epoch);
            is_same && end.0 - stored.end.0 <= stored.appends_left as u64
        };
        match stored.filter(can_append) {
            Some(stored) => LogChange::Append(replica.log.entries_after(stored.end).cloned().collect()),
            None => {
                let entries = replica.log.entries_after(replica.state.revision()).cloned().collect();
                LogChange::Replace(SavedLog { committed: replica.committed, records: replica.records(now), entries })
            }
        }
    }

    /// Restores the replica from a stored log. Its timers resume with the next grant.
    pub fn resume(&mut self, now: Instant, saved: Option<SavedLog>) {
        let Some(saved) = saved else { return };
        let mut snapshot = IncomingSnapshot::default();
        snapshot.add_records(now, saved.records);
        let mut replica = snapshot.finish(saved.committed);
        saved.entries.iter().for_each(|entry| replica.log.push(entry.clone()));
        replica.timers.pause(now);
        self.published_epoch = replica.log_epoch();
        self.replica = Some(replica);
    }
}
