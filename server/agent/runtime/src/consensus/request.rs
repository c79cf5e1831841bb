//! Requests to the leader about the cluster database.

use prost::Message;
use quorate_agent_host::clock::wall;
use quorate_core::database::{Applied, Change, ChangeKind, Database};
use quorate_proto::store::v1::{self as pb, change::Kind};

use super::records;
use crate::requests::{Obstacle, Request, RequestError, Response, TypedRequest, unexpected};

/// Maximum number of attempts to read a database that changes during the read.
const MAX_READ_ATTEMPTS: usize = 20;

/// An entry for the log that may be appended twice.
#[derive(Clone, Debug)]
pub struct Proposal {
    /// The encoded entry.
    pub entry: Vec<u8>,
    /// Whether the entry only prepares the change that a caller asked for.
    is_preparation: bool,
}

impl From<&Change> for Proposal {
    fn from(change: &Change) -> Self {
        Self { entry: records::change_to_pb(change), is_preparation: matches!(change.kind, ChangeKind::Features(_)) }
    }
}

impl From<Kind> for Proposal {
    fn from(kind: Kind) -> Self {
        let is_preparation =
            matches!(kind, Kind::StagedValues(_) | Kind::Restore(pb::RestorePiece { last: false, .. }));
        Self {
            entry: pb::Change { unix_millis: wall().0, author: None, kind: Some(kind) }.encode_to_vec(),
            is_preparation,
        }
    }
}

impl TypedRequest for Proposal {
    type Response = Applied;

    fn wrap(mut self, author: Option<pb::Author>) -> Request {
        // Two encoded messages in a row are one message with the fields of both.
        self.entry.extend(pb::Change { author, ..pb::Change::default() }.encode_to_vec());
        Request::Propose(self.entry)
    }

    fn response(response: Response) -> Result<Applied, RequestError> {
        let Response::Applied(result) = response else { return Err(unexpected()) };
        match records::applied(&result).map_err(|_| unexpected())? {
            Applied::Outdated(revision) => Err(RequestError::Refused(revision)),
            applied => Ok(applied),
        }
    }

    fn is_change(&self) -> bool {
        !self.is_preparation
    }

    fn was_applied(applied: &Applied) -> bool {
        *applied == Applied::Done
    }
}

/// Reads the whole database from the leader, piece by piece.
///
/// # Errors
/// Those of `read_piece`, and [`Obstacle::Busy`] if the database keeps changing.
pub async fn fetch<E, F>(mut read_piece: impl FnMut(pb::ReadPiece) -> F) -> Result<Database, E>
where
    E: From<RequestError>,
    F: Future<Output = Result<pb::DatabasePiece, E>>,
{
    for _ in 0..MAX_READ_ATTEMPTS {
        let (mut revision, mut bytes) = (0, Vec::new());
        loop {
            let piece = read_piece(pb::ReadPiece { revision, offset: bytes.len() as u64 }).await?;
            if !bytes.is_empty() && piece.revision != revision || piece.bytes.is_empty() {
                break;
            }
            revision = piece.revision;
            bytes.extend(piece.bytes);
            if bytes.len() as u64 >= piece.total {
                let message = pb::Database::decode(bytes.as_slice()).map_err(|_| unexpected())?;
                return Ok(records::database(message).map_err(|_| unexpected())?);
            }
        }
    }
    Err(RequestError::NotDone(Obstacle::Busy).into())
}
