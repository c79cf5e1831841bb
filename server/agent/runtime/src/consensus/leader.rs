//! The leader's handler of requests about the cluster database.

use std::sync::{Arc, OnceLock};

use prost::Message;
use quorate_consensus::Consensus;
use quorate_core::database::Database;
use quorate_proto::store::v1 as pb;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{machine::StateMachine, records};
use crate::requests::{
    Obstacle, Reply, RequestError, Response,
    admission::{self, AdmissionHandler},
    log_error,
};

/// Maximum number of concurrent requests. Further requests are refused.
const MAX_CONCURRENT_REQUESTS: usize = 256;
/// Bytes of the database in one response.
const PIECE_BYTES: usize = 128 * 1024;

/// Serves requests, a bounded number at once.
#[derive(Clone, Debug)]
pub struct LeaderHandler {
    consensus: Consensus<StateMachine>,
    permits: Arc<Semaphore>,
    /// Set if certificates come from the cluster's own CA.
    pub(super) issuer: Arc<OnceLock<Arc<dyn AdmissionHandler>>>,
}

impl LeaderHandler {
    pub(super) fn new(consensus: Consensus<StateMachine>) -> Self {
        Self { consensus, permits: Arc::new(Semaphore::new(MAX_CONCURRENT_REQUESTS)), issuer: Arc::default() }
    }

    /// Returns this node's copy of the database.
    pub(super) fn database(&self) -> Database {
        self.consensus.read(|machine| machine.database().clone())
    }

    fn acquire(&self) -> Result<SemaphorePermit<'_>, RequestError> {
        self.permits.try_acquire().map_err(|_| RequestError::NotDone(Obstacle::Busy))
    }

    /// Proposes an entry. The attempt begins at once.
    pub fn propose(self, entry: Vec<u8>) -> impl Future<Output = Reply> {
        let attempt = self.consensus.begin_attempt();
        async move {
            let _permit = self.acquire()?;
            self.consensus.propose_as(attempt, entry, None).await.map(Response::Applied).map_err(log_error)
        }
    }

    pub async fn admit(self, request: pb::AdmissionRequest) -> Reply {
        let _permit = self.acquire()?;
        Ok(Response::Admission(Box::new(admission::to_answer(match self.issuer.get() {
            Some(issuer) => issuer.handle(request).await,
            None => Err(pb::AdmissionRefusal::NotConfigured),
        }))))
    }

    pub fn read(&self, pb::ReadPiece { revision, offset }: pb::ReadPiece) -> Reply {
        if !self.consensus.state().leading {
            return Err(RequestError::NotDone(Obstacle::NotLeader));
        }
        let database = self.database();
        let mut piece = pb::DatabasePiece { revision: database.revision, ..pb::DatabasePiece::default() };
        if revision == 0 || revision == database.revision {
            let bytes = records::database_to_pb(&database).encode_to_vec();
            let from = usize::try_from(offset).unwrap_or(usize::MAX).min(bytes.len());
            piece.total = bytes.len() as u64;
            piece.bytes = bytes[from..(from + PIECE_BYTES).min(bytes.len())].to_vec();
        }
        Ok(Response::Piece(piece))
    }
}
