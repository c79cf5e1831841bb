//! What this node tells others about its log, so that their [witnesses](super::witness) can compare it with their own.
//!
//! The library names the entry before a request only by its term and index. Until a follower has accepted that entry from
//! this leader, requests also carry its checksum, the history and the end of the log. A follower that keeps up gets none of it.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use super::message::Append;
use crate::{
    history::{self, History},
    lock::lock,
    raft::{LogId, Peer, Vote},
    store::LogStore,
};

/// The source of evidence for all links.
pub(crate) struct Evidence {
    history: Arc<Mutex<History>>,
    log: LogStore,
    /// The last entry that each node has accepted since its last failure, and the vote under which it was sent.
    accepted: Mutex<BTreeMap<Peer, (Vote, Option<LogId>)>>,
}

impl Evidence {
    pub(crate) fn new(history: Arc<Mutex<History>>, log: LogStore) -> Self {
        Self { history, log, accepted: Mutex::default() }
    }

    pub(super) fn history(&self) -> History {
        lock(&self.history).clone()
    }

    /// Adds the evidence that a node needs for this request.
    pub(super) fn attach(&self, to: Peer, append: Append) -> Append {
        let accepted = lock(&self.accepted).get(&to).copied();
        if accepted.is_some_and(|(vote, last)| vote == append.vote && append.prev_log_id <= last) {
            return append;
        }
        // A deposed leader may have replaced the entry.
        let previous = append.prev_log_id.and_then(|id| self.log.entry(id.index).filter(|entry| entry.log_id == id));
        let prev_checksum = previous.as_ref().map(history::checksum);
        Append { history: Some(self.history()), prev_checksum, last_index: self.log.last_index(), ..append }
    }

    pub(super) fn on_accepted(&self, by: Peer, vote: Vote, last: Option<LogId>) {
        let mut accepted = lock(&self.accepted);
        let earlier = accepted.get(&by).filter(|(earlier, _)| *earlier == vote).and_then(|(_, last)| *last);
        accepted.insert(by, (vote, last.max(earlier)));
    }

    pub(super) fn on_failed(&self, to: Peer) {
        lock(&self.accepted).remove(&to);
    }
}
