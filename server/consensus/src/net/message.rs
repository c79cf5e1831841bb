//! The requests and replies that consensus nodes exchange.
//!
//! Agents of different releases exchange them during an upgrade, so their encoding must not change with openraft. Release 0.4.0
//! neither sends nor reads the fields for [evidence](super::evidence).

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use quorate_core::types::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    history::History,
    raft::{Entry, LogId, Peer, SnapshotMeta, Types, Vote},
};

/// A request to another node.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Appends entries, or is only a heartbeat of the leader.
    Append(Append),
    /// Asks for a vote.
    Vote(Candidacy),
    /// Asks whether the node would grant its vote.
    PreVote(Candidacy),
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
        /// The entries that the leader has applied.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        history: Option<History>,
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
    /// Asks for the history of the applied entries. Release 0.4.0 does not respond.
    History,
}

/// The reply to a request.
#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Append(AppendReply),
    Vote(VoteResponse<Types>),
    Transfer(TransferLeaderResponse<Types>),
    Snapshot(Receipt),
    History(History),
}

/// Entries, or a heartbeat.
#[derive(Serialize, Deserialize)]
pub(crate) struct Append {
    pub vote: Vote,
    pub prev_log_id: Option<LogId>,
    pub entries: Vec<Entry>,
    pub leader_commit: Option<LogId>,
    /// The entries that the leader has applied, until the receiver has confirmed the previous entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
    /// The checksum of the previous entry, for as long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prev_checksum: Option<u32>,
    /// The index of the leader's last entry, for as long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_index: Option<u64>,
}

impl From<AppendEntriesRequest<Types>> for Append {
    fn from(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }: AppendEntriesRequest<Types>) -> Self {
        Self { vote, prev_log_id, entries, leader_commit, history: None, prev_checksum: None, last_index: None }
    }
}

impl From<Append> for AppendEntriesRequest<Types> {
    fn from(Append { vote, prev_log_id, entries, leader_commit, .. }: Append) -> Self {
        Self { vote, prev_log_id, entries, leader_commit }
    }
}

/// A request for a vote.
#[derive(Serialize, Deserialize)]
pub(crate) struct Candidacy {
    pub vote: Vote,
    pub last_log_id: Option<LogId>,
    /// Whether the leader of the previous term has asked the candidate to take over.
    leadership_transfer: bool,
    /// The entries that the candidate has applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
}

impl From<VoteRequest<Types>> for Candidacy {
    fn from(VoteRequest { vote, last_log_id, leadership_transfer_from }: VoteRequest<Types>) -> Self {
        Self { vote, last_log_id, leadership_transfer: leadership_transfer_from.is_some(), history: None }
    }
}

impl Candidacy {
    /// Returns the request for a voter with the vote `own`. A transfer overrides only the lease of the leader that began it.
    pub(crate) fn into_request(self, own: Vote) -> VoteRequest<Types> {
        let Self { vote, last_log_id, leadership_transfer, history: _ } = self;
        let follows_previous_leader = own.committed && own.leader_id.term.checked_add(1) == Some(vote.leader_id.term);
        let leadership_transfer_from = (leadership_transfer && follows_previous_leader).then_some(own);
        VoteRequest { vote, last_log_id, leadership_transfer_from }
    }
}

/// The reply to entries or a heartbeat.
#[derive(Serialize, Deserialize)]
pub(crate) enum AppendReply {
    /// The follower has all entries of the request.
    Success,
    /// The follower lacks the entry before them.
    Conflict,
    /// The follower has this vote, which is higher than that of the sender.
    HigherVote(Vote),
}

impl From<AppendResult<Types>> for AppendReply {
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { log_id: _, hint: _ }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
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
            Self::SnapshotPiece { .. } | Self::BulkPiece { .. } | Self::History => true,
        }
    }
}

fn is_vote_for(vote: &Vote, from: NodeId) -> bool {
    vote.leader_id.voted_for == Peer::from(from)
}

/// Whether the entries are consecutive, and none is of a later term than the vote.
fn has_consecutive_entries(append: &Append) -> bool {
    let mut previous = append.prev_log_id;
    append.entries.iter().all(|Entry { log_id, .. }| {
        let next = previous.map_or(Some(0), |id| id.index.checked_add(1));
        let follows = Some(log_id.index) == next && previous <= Some(*log_id);
        previous = Some(*log_id);
        follows && log_id.leader_id.term <= append.vote.leader_id.term
    })
}

#[cfg(test)]
mod tests {
    use openraft::impls::leader_id_std::LeaderId;
    use serde_json::{Value, json};

    use super::*;
    use crate::raft::{codec, log_id};

    fn vote(term: u64, node: u64, committed: bool) -> Vote {
        Vote { leader_id: LeaderId { term, voted_for: node.into() }, committed }
    }

    fn encoded_vote(term: u64, node: u64, committed: bool) -> Value {
        json!({ "leader_id": { "term": term, "voted_for": Peer::from(node).0 }, "committed": committed })
    }

    fn candidacy(leadership_transfer_from: Option<Vote>) -> Candidacy {
        VoteRequest { vote: vote(5, 2, false), last_log_id: None, leadership_transfer_from }.into()
    }

    #[test]
    fn messages_have_the_fields_that_releases_read() {
        assert_eq!(
            json!(Request::Vote(candidacy(Some(vote(4, 1, true))))),
            json!({ "Vote": { "vote": encoded_vote(5, 2, false), "last_log_id": null, "leadership_transfer": true } })
        );
        let replies = [AppendReply::Success, AppendReply::Conflict, AppendReply::HigherVote(vote(4, 1, true))];
        assert_eq!(
            json!(replies.map(Reply::Append)),
            json!([{ "Append": "Success" }, { "Append": "Conflict" }, { "Append": { "HigherVote": encoded_vote(4, 1, true) } }])
        );
    }

    #[test]
    fn entries_are_understood_with_and_without_evidence() {
        #[derive(Serialize, Deserialize)]
        enum Released {
            Append(AppendEntriesRequest<Types>),
        }
        let prev_log_id = Some(log_id(4, 9));
        let plain = AppendEntriesRequest { vote: vote(4, 1, true), prev_log_id, entries: vec![], leader_commit: None };
        let released = codec::encode(&Released::Append(plain.clone())).unwrap();
        assert_eq!(codec::encode(&Request::Append(plain.clone().into())).unwrap(), released);
        assert!(matches!(codec::decode(&released), Ok(Request::Append(Append { history: None, .. }))));
        let full = Append { history: Some(History::of(prev_log_id)), prev_checksum: Some(7), ..plain.into() };
        let Released::Append(read) = codec::decode(&codec::encode(&Request::Append(full)).unwrap()).unwrap();
        assert_eq!(read.prev_log_id, prev_log_id);
    }

    #[test]
    fn transfer_overrides_only_the_lease_of_the_previous_term() {
        let leader = vote(4, 1, true);
        assert_eq!(candidacy(Some(leader)).into_request(leader).leadership_transfer_from, Some(leader));
        assert_eq!(candidacy(None).into_request(leader).leadership_transfer_from, None);
        for other in [vote(3, 3, true), vote(5, 3, true), vote(4, 3, false)] {
            assert_eq!(candidacy(Some(leader)).into_request(other).leadership_transfer_from, None, "{other}");
        }
    }
}
