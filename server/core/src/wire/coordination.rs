//! Messages that replicate the coordination log (sessions, locks, barriers). A *grant* gives quorum to one view under
//! a new epoch, and names the *primary*, which leads the log.

use alloc::{sync::Arc, vec::Vec};

use super::{
    entry::{Begin, Entry},
    request::{Denial, Request},
    snapshot::Record,
};
use crate::types::{Epoch, Incarnation, Revision};

/// A message between the coordination layers of two nodes. Each belongs to one grant, and the receiver drops messages
/// of grants before its own.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum CoordinationMessage {
    /// The primary asks how far the receiver's replica goes. From then on the receiver accepts no entry of an earlier
    /// grant.
    GetLogState {
        /// The grant.
        epoch: Epoch,
    },
    /// The answer to [`CoordinationMessage::GetLogState`].
    LogState {
        /// The grant.
        epoch: Epoch,
        /// The state of the sender's replica.
        state: LogState,
    },
    /// The primary asks for entries that it lacks.
    Fetch {
        /// The grant.
        epoch: Epoch,
        /// The revision up to which the primary's replica is committed; none if its replica is of no use.
        after: Option<Revision>,
    },
    /// Entries of the log.
    Entries(Batch),
    /// The receiver of entries confirms them.
    Ack {
        /// The grant.
        epoch: Epoch,
        /// The last entry that the sender has.
        revision: Revision,
    },
    /// A chunk of the whole state, in order. Entries continue after the last chunk.
    Snapshot(SnapshotChunk),
    /// Requests on their way to the primary.
    Requests {
        /// The grant.
        epoch: Epoch,
        /// The lowest number whose request has no answer yet.
        first_pending: u64,
        /// The requests, each with its number at the sender.
        requests: Vec<(u64, Request)>,
    },
    /// The requests that the primary refused. The others are answered by their log entries.
    Denials {
        /// The grant.
        epoch: Epoch,
        /// For each request number: the end of the log at that time, and why the request was denied.
        denials: Vec<(u64, Revision, Denial)>,
    },
}

/// State of a member's replica of the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LogState {
    /// The highest incarnation (view number) that the member had promised when its agent started. So it cannot have
    /// lost entries of a later view in a restart.
    pub promised_at_start: Incarnation,
    /// The position of the replica; none if the member has had no replica since its start.
    pub head: Option<Head>,
}

/// Position of a replica in the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Head {
    /// The epoch with which the replica's state began.
    pub origin: Epoch,
    /// The last epoch whose log the replica has followed.
    pub epoch: Epoch,
    /// The last entry of the replica.
    pub end: Revision,
    /// Last revision known to be held by a majority.
    pub committed: Revision,
    /// Last revision that is applied.
    pub applied: Revision,
    /// The first entry of `epoch`, if the replica has it.
    pub begin: Option<Begin>,
}

/// Entries of the log, in order and without a gap.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Batch {
    /// The grant.
    pub epoch: Epoch,
    /// The revision before the first entry.
    pub after: Revision,
    /// The entries.
    pub entries: Arc<[Arc<Entry>]>,
    /// Last revision that a majority holds.
    pub committed: Revision,
    /// Whether sender and receiver are a majority by themselves, so that the entries that the receiver has are
    /// committed.
    pub commits_on_receipt: bool,
}

/// A chunk of a snapshot of the whole state.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SnapshotChunk {
    /// The grant.
    pub epoch: Epoch,
    /// Number of the chunk, from 0.
    pub number: u32,
    /// Whether this is the last chunk.
    pub last: bool,
    /// The records of the chunk.
    pub records: Arc<[Record]>,
    /// Digests of the ids of recent requests whose responses their sessions have dropped.
    pub request_ids: Arc<[u64]>,
    /// Last revision that a majority holds.
    pub committed: Revision,
}
