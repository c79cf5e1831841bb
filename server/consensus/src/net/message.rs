//! The requests and replies that consensus nodes exchange.

use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use quorate_core::types::NodeId;
use serde::{Deserialize, Serialize};

use crate::raft::{Entry, Peer, SnapshotMeta, Types, Vote};

/// A request to another node.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Appends entries, or is only a heartbeat of the leader.
    Append(AppendEntriesRequest<Types>),
    /// Asks for a vote.
    Vote(VoteRequest<Types>),
    /// Asks whether the node would grant its vote.
    PreVote(VoteRequest<Types>),
    /// Transfers the leadership to another node.
    Transfer(TransferLeaderRequest<Types>),
    /// A snapshot follows.
    SnapshotHead {
        vote: Vote,
        meta: SnapshotMeta,
        size: u64,
        checksum: u32,
        /// Whether pieces of the machine's bulk follow.
        bulk: bool,
    },
    /// The bytes of the snapshot from this offset on.
    SnapshotPiece {
        offset: u64,
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// The next piece of the bulk; the last one has no bytes.
    BulkPiece {
        number: u64,
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
}

/// The reply to a request.
#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Append(AppendEntriesResponse<Types>),
    Vote(VoteResponse<Types>),
    Transfer(TransferLeaderResponse<Types>),
    Snapshot(Receipt),
}

/// The receiver's progress with a snapshot.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Receipt {
    /// All bytes up to this offset have arrived.
    Upto(u64),
    /// The snapshot has arrived, and this many pieces of the bulk.
    Bulk(u64),
    /// The snapshot was installed, or was not needed, or its sender no longer leads. Has the current vote of the
    /// receiver.
    Over(Vote),
    /// The receiver knows nothing of the snapshot. The transfer must start again.
    Lost,
    /// The receiver cannot accept the snapshot.
    Refused(String),
}

impl Request {
    /// Whether this is a valid request from the node `from`. An invalid request would later cause an impossible state,
    /// and would stop this node.
    pub(crate) fn is_valid(&self, from: NodeId) -> bool {
        match self {
            Self::Append(append) => {
                is_vote_for(&append.vote, from) && append.vote.committed && has_consecutive_entries(append)
            }
            Self::Vote(request) | Self::PreVote(request) => is_vote_for(&request.vote, from) && !request.vote.committed,
            Self::Transfer(transfer) => is_vote_for(transfer.from_leader(), from),
            Self::SnapshotHead { vote, meta, .. } => {
                let end = meta.last_log_id;
                is_vote_for(vote, from)
                    && vote.committed
                    && end.is_some_and(|end| end.leader_id.term <= vote.leader_id.term)
            }
            Self::SnapshotPiece { .. } | Self::BulkPiece { .. } => true,
        }
    }
}

fn is_vote_for(vote: &Vote, from: NodeId) -> bool {
    vote.leader_id.voted_for == Peer::from(from)
}

/// Whether the entries are consecutive, and none is of a later term than the vote.
fn has_consecutive_entries(append: &AppendEntriesRequest<Types>) -> bool {
    let mut previous = append.prev_log_id;
    append.entries.iter().all(|Entry { log_id, .. }| {
        let next = previous.map_or(Some(0), |id| id.index.checked_add(1));
        let follows = Some(log_id.index) == next && previous <= Some(*log_id);
        previous = Some(*log_id);
        follows && log_id.leader_id.term <= append.vote.leader_id.term
    })
}
