//! What is asked of the node that leads, by itself or by another one, and what its answers mean.

use prost::Message;
use quorate_core::{
    database::{Applied, Change, Database},
    quorum::Unanswered,
};
use quorate_proto::store::v1::{self as pb, leader_answer::Kind as Answered, leader_request::Kind as Asked};

use super::records;

/// How often the database is read anew because it changed meanwhile.
const READS: usize = 20;

/// What came of a request.
pub type Reply = Result<Vec<u8>, Unanswered>;

/// A change for the log, as it is asked of the leader.
#[must_use]
pub fn proposal(change: &Change) -> Vec<u8> {
    proposal_of(records::change_out(change))
}

/// The same for a change that is encoded.
#[must_use]
pub fn proposal_of(change: Vec<u8>) -> Vec<u8> {
    pb::LeaderRequest { kind: Some(Asked::Propose(change)) }.encode_to_vec()
}

/// A proposal with the caller that asked for it.
#[must_use]
pub fn signed(proposal: &[u8], author: Option<pb::Author>) -> Vec<u8> {
    let Ok(pb::LeaderRequest { kind: Some(Asked::Propose(mut change)) }) = pb::LeaderRequest::decode(proposal) else {
        return proposal.to_vec();
    };
    // Two encoded messages in a row are one message with the fields of both.
    change.extend(pb::Change { author, ..pb::Change::default() }.encode_to_vec());
    proposal_of(change)
}

/// What came of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The change was made.
    Applied(Applied),
    /// Nobody is known to lead, or who was asked does not, or reaches no majority, or has too much to do. Nothing was done.
    Refused,
    /// Whether it was done is not known.
    Unknown,
}

/// Reads an answer; one that cannot be read tells nothing.
#[must_use]
pub fn answer(reply: Reply) -> Answer {
    let kind = match reply {
        Ok(bytes) => pb::LeaderAnswer::decode(bytes.as_slice()).ok().and_then(|answer| answer.kind),
        Err(Unanswered::Unsent) => return Answer::Refused,
        Err(Unanswered::Lost) => None,
    };
    match kind {
        Some(Answered::Applied(bytes)) => records::applied(&bytes).map_or(Answer::Unknown, Answer::Applied),
        Some(Answered::NotLeader(_) | Answered::NoQuorum(_) | Answered::Busy(_)) => Answer::Refused,
        Some(
            Answered::Unknown(_)
            | Answered::Piece(_)
            | Answered::Recovery(_)
            | Answered::Values(_)
            | Answered::Access(_)
            | Answered::Program(_)
            | Answered::Outdated(_)
            | Answered::Admission(_),
        )
        | None => Answer::Unknown,
    }
}

/// Reads the whole database from the node that leads, piece by piece; none when it cannot be reached.
///
/// # Errors
/// Those of `ask`.
pub async fn fetch<E, F>(mut ask: impl FnMut(Vec<u8>) -> F) -> Result<Option<Database>, E>
where
    F: Future<Output = Result<Reply, E>>,
{
    for _ in 0..READS {
        let (mut revision, mut bytes) = (0, Vec::new());
        loop {
            let Some(piece) = piece(ask(read(revision, bytes.len() as u64)).await?) else { return Ok(None) };
            if !bytes.is_empty() && piece.revision != revision || piece.bytes.is_empty() {
                break;
            }
            revision = piece.revision;
            bytes.extend(piece.bytes);
            if bytes.len() as u64 >= piece.total {
                let message = pb::Database::decode(bytes.as_slice()).ok();
                return Ok(message.and_then(|message| records::database(message).ok()));
            }
        }
    }
    Ok(None)
}

/// The revision of the database at the node that leads; none when it cannot be reached.
///
/// # Errors
/// Those of `ask`.
pub async fn revision<E, F>(ask: impl FnOnce(Vec<u8>) -> F) -> Result<Option<u64>, E>
where
    F: Future<Output = Result<Reply, E>>,
{
    // The answer about a revision that does not exist has only the present one.
    Ok(piece(ask(read(u64::MAX, 0)).await?).map(|piece| piece.revision))
}

fn read(revision: u64, offset: u64) -> Vec<u8> {
    pb::LeaderRequest { kind: Some(Asked::Read(pb::ReadPiece { revision, offset })) }.encode_to_vec()
}

fn piece(reply: Reply) -> Option<pb::DatabasePiece> {
    match pb::LeaderAnswer::decode(reply.ok()?.as_slice()).ok()?.kind? {
        Answered::Piece(piece) => Some(piece),
        _ => None,
    }
}
