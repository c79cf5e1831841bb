//! Compares the logs of other nodes with the entries that this node knows to be committed (D8).
//!
//! The library does not: it takes any entry up to its committed index for its own, and lets a snapshot replace its state.
//! So each request passes the witness first. After a contradiction, the node accepts nothing more.

use std::sync::{Arc, Mutex, OnceLock};

use openraft::{RaftMetrics, async_runtime::watch::WatchReceiver as _, type_config::alias::WatchReceiverOf};

use super::message::{Append, Candidacy, Request};
use crate::{
    bulk::Bulk,
    history::{self, History},
    lock::lock,
    raft::{LogId, Types, Vote, term},
    store::LogStore,
};

/// What this node can say about the committed entries.
pub(crate) struct Witness {
    history: Arc<Mutex<History>>,
    log: LogStore,
    metrics: WatchReceiverOf<Types, RaftMetrics<Types>>,
    bulk: Option<Arc<dyn Bulk>>,
    /// The last index in the bulk, which may be ahead of the log, and the highest term that this entry can have.
    bulk_end: Mutex<(u64, u64)>,
    /// The last committed index at the start. A request may be older than what this node has learned since.
    initial_end: u64,
    /// The index at which a leader has contradicted this node.
    contradiction: OnceLock<u64>,
}

impl Witness {
    pub(crate) fn new(
        history: Arc<Mutex<History>>,
        log: LogStore,
        metrics: WatchReceiverOf<Types, RaftMetrics<Types>>,
        bulk: Option<Arc<dyn Bulk>>,
    ) -> Self {
        let committed = metrics.borrow_watched().local_committed.map_or(0, |id| id.index);
        let initial_end = committed.max(bulk.as_ref().map_or(0, |bulk| bulk.applied_index()));
        let (bulk_end, contradiction) = Default::default();
        let witness = Self { history, log, metrics, bulk, bulk_end, initial_end, contradiction };
        // The bound is the tighter, the earlier it is taken.
        witness.bulk_end();
        witness
    }

    /// Returns the index at which a leader has contradicted this node.
    pub(crate) fn contradiction(&self) -> Option<u64> {
        self.contradiction.get().copied()
    }

    /// Examines a request, and returns the [contradiction](Self::contradiction) that it or an earlier one has shown.
    pub(crate) fn examine(&self, request: &Request) -> Option<u64> {
        let found = match request {
            Request::Append(append) => self.difference_of_entries(append).zip(Some(&append.vote)),
            Request::SnapshotHead { vote, meta, history, .. } => {
                self.difference(meta.last_log_id, history.as_ref()).zip(Some(vote))
            }
            _ => None,
        };
        // A deposed leader may well have other entries. The term is read last, since it rises before entries are committed.
        if let Some((index, _)) = found.filter(|(_, vote)| self.is_current(vote)) {
            self.contradiction.get_or_init(|| index);
        }
        self.contradiction()
    }

    /// Examines the history of a node that speaks for the cluster, like [`examine`](Self::examine).
    pub(crate) fn examine_history(&self, history: &History) -> Option<u64> {
        self.difference(None, Some(history)).map(|index| *self.contradiction.get_or_init(|| index))
    }

    /// Whether this node knows no later term than that of a vote.
    pub(crate) fn is_current(&self, vote: &Vote) -> bool {
        vote.leader_id.term >= self.log.0.term()
    }

    /// Whether a candidate lacks committed entries, although its log may look newer. A single node that returns with
    /// another history must not displace that of a majority.
    pub(crate) fn opposes(&self, candidate: &Candidacy) -> bool {
        let (last, committed) = (candidate.last_log_id, self.metrics.borrow_watched().local_committed);
        last > committed && last.map(|id| id.index) < committed.map(|id| id.index)
            || self.difference(None, candidate.history.as_ref()).is_some()
    }

    fn difference_of_entries(&self, append: &Append) -> Option<u64> {
        let ids = append.prev_log_id.into_iter().chain(append.entries.iter().map(|entry| entry.log_id));
        let end = self.metrics.borrow_watched().last_log_index;
        let known = append.entries.iter().take_while(|entry| Some(entry.log_id.index) <= end);
        let known = known.map(|entry| (entry.log_id, history::checksum(entry)));
        // The library would keep an own entry of the same id, committed or not.
        let has_other_content = |(id, checksum): &(LogId, u32)| {
            self.log.entry(id.index).is_some_and(|own| own.log_id == *id && history::checksum(&own) != *checksum)
        };
        let lacking = append.last_index.filter(|last| *last < self.initial_end).map(|last| last + 1);
        self.difference(ids, append.history.as_ref()).or(lacking).or_else(|| {
            let previous = append.prev_log_id.zip(append.prev_checksum);
            previous.into_iter().chain(known).find(has_other_content).map(|(id, _)| id.index)
        })
    }

    /// Returns an index at which a log with these entries and this history differs from the committed entries.
    fn difference(&self, ids: impl IntoIterator<Item = LogId>, other: Option<&History>) -> Option<u64> {
        let committed = History::of(self.metrics.borrow_watched().local_committed);
        let (bulk_index, bulk_term) = self.bulk_end();
        let applied = lock(&self.history);
        let is_excluded = |&(term, index): &(u64, u64)| {
            applied.excludes(term, index) || committed.excludes(term, index) || index <= bulk_index && term > bulk_term
        };
        let entries = ids.into_iter().map(|id| (term(&id), id.index));
        let excluded = other.into_iter().flat_map(History::bounds).chain(entries).find(is_excluded);
        excluded.map(|(_, index)| index).or_else(|| applied.differing_sample(other?))
    }

    fn bulk_end(&self) -> (u64, u64) {
        let mut end = lock(&self.bulk_end);
        let index = self.bulk.as_ref().map_or(0, |bulk| bulk.applied_index());
        // A node that has deleted its log has forgotten its term too.
        let term = self.log.0.term();
        if index != end.0 && term > 0 {
            *end = (index, term);
        }
        *end
    }
}
