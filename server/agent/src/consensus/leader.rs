//! What the node that leads answers.

use std::sync::{Arc, OnceLock};

use prost::Message;
use quorate_consensus::{Consensus, ProposeError};
use quorate_core::database::Database;
use quorate_proto::store::v1::{self as pb, leader_answer::Kind as Answered, leader_request::Kind as Asked};
use tokio::sync::Semaphore;

use super::{machine::Keeper, records};
use crate::admission::{self, Issuer};

/// Most requests that are served at once; more are told so.
const LIMIT: usize = 256;
/// Bytes of the database that one answer has.
const PIECE: usize = 128 * 1024;

/// Serves requests, a bounded number at once.
#[derive(Clone, Debug)]
pub(super) struct Leader {
    consensus: Consensus<Keeper>,
    places: Arc<Semaphore>,
    /// Set if certificates come from the cluster's own CA.
    pub(super) issuer: Arc<OnceLock<Arc<Issuer>>>,
}

impl Leader {
    pub(super) fn new(consensus: Consensus<Keeper>) -> Self {
        Self { consensus, places: Arc::new(Semaphore::new(LIMIT)), issuer: Arc::default() }
    }

    /// The database as this node has it.
    pub(super) fn database(&self) -> Database {
        self.consensus.read(|keeper| keeper.database().clone())
    }

    /// Serves one request.
    pub(super) async fn serve(&self, request: &[u8]) -> Vec<u8> {
        let kind = match self.places.try_acquire() {
            Ok(_place) => self.carry_out(request).await,
            Err(_) => Answered::Busy(true),
        };
        pb::LeaderAnswer { kind: Some(kind) }.encode_to_vec()
    }

    async fn carry_out(&self, request: &[u8]) -> Answered {
        let asked = pb::LeaderRequest::decode(request).ok().and_then(|request| request.kind);
        match asked {
            Some(Asked::Propose(change)) => match self.consensus.propose(change).await {
                Ok(applied) => Answered::Applied(applied),
                Err(ProposeError::NotLeader { .. } | ProposeError::Stopped) => Answered::NotLeader(true),
                Err(ProposeError::Unknown) => Answered::Unknown(true),
                Err(_) => Answered::NoQuorum(true),
            },
            Some(Asked::Read(pb::ReadPiece { revision, offset })) if self.consensus.state().leading => {
                self.piece(revision, offset)
            }
            Some(Asked::Admission(request)) => Answered::Admission(admission::answer_of(match self.issuer.get() {
                Some(issuer) => issuer.serve(request).await,
                None => Err(pb::AdmissionRefusal::NotConfigured),
            })),
            // A request of a later version is not done here; another node may know it. The driver answers for recovery.
            Some(Asked::Read(_) | Asked::Recovery(_) | Asked::Values(_) | Asked::Access(_) | Asked::Program(_))
            | None => Answered::NotLeader(true),
        }
    }

    fn piece(&self, revision: u64, offset: u64) -> Answered {
        let database = self.database();
        let mut piece = pb::DatabasePiece { revision: database.revision, ..pb::DatabasePiece::default() };
        if revision == 0 || revision == database.revision {
            let bytes = records::database_out(&database).encode_to_vec();
            let from = usize::try_from(offset).unwrap_or(usize::MAX).min(bytes.len());
            piece.total = bytes.len() as u64;
            piece.bytes = bytes[from..(from + PIECE).min(bytes.len())].to_vec();
        }
        Answered::Piece(piece)
    }
}
