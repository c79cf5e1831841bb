//! Reads and changes the cluster database for the API services. Changes go through the leader.

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{consensus, consensus::Proposal};
use quorate_core::{
    StaleReason,
    database::{Applied, Change, ChangeKind, Database},
    quorum::NoQuorumReason,
};
use quorate_proto::{store::v1::ReadPiece, v1::ResponseHeader};

use super::{
    context::{Caller, Context},
    deadline::with_deadline,
    error::ApiError,
    retry::LEADER_TIMEOUT,
};

impl Caller {
    /// Makes a change through the leader.
    ///
    /// # Errors
    /// Those of [`Self::require_features`].
    pub async fn change(&self, kind: ChangeKind) -> Result<Applied, ApiError> {
        self.require_features(kind.needed_features()).await?;
        self.request_leader(Proposal::from(&Change { wall: wall(), kind })).await
    }

    /// Returns the cluster database: this node's copy if the node votes, otherwise the leader's.
    ///
    /// # Errors
    /// [`ApiError::ClusterState`] when the cluster was never formed, [`ApiError::QuorumLost`], [`ApiError::Stopping`].
    pub async fn database(&self) -> Result<Database, ApiError> {
        self.read_database(async {
            match self.handle.database().await? {
                Some(own) => Ok(own),
                None => {
                    consensus::fetch(|piece| self.handle.request(None, piece)).await.map_err(|_| ApiError::QuorumLost)
                }
            }
        })
        .await
    }

    /// Returns the cluster database, at least as new as the leader's copy. A change must be derived from this result:
    /// the copy of a voter lags after a restart, and while its disk fails.
    ///
    /// # Errors
    /// Those of [`Self::database`].
    pub async fn latest_database(&self) -> Result<Database, ApiError> {
        self.read_database(async {
            // The response about a revision that does not exist has only the current one.
            if let Some(own) = self.handle.database().await?
                && own.revision >= self.request_leader(ReadPiece { revision: u64::MAX, offset: 0 }).await?.revision
            {
                return Ok(own);
            }
            consensus::fetch(|piece| self.request_leader(piece)).await
        })
        .await
    }

    /// Returns this node's copy, also if the node does not vote.
    ///
    /// # Errors
    /// Those of [`Self::database`].
    pub async fn stale_database(&self) -> Result<Database, ApiError> {
        self.read_database(async { self.handle.stale_database().await?.ok_or(ApiError::QuorumLost) }).await
    }

    async fn read_database(
        &self,
        read: impl Future<Output = Result<Database, ApiError>>,
    ) -> Result<Database, ApiError> {
        self.check_cluster()?;
        let database = with_deadline(LEADER_TIMEOUT, read).await.ok_or(ApiError::QuorumLost)??;
        self.gate.rules.update_if_newer(&database.rules.access);
        self.permit.recheck(0).await?;
        Ok(database)
    }
}

impl Context {
    /// Checks that this node belongs to a cluster.
    ///
    /// # Errors
    /// [`ApiError::Stale`] while one may exist, which sends the caller to another agent. Otherwise [`ApiError::unformed`].
    pub fn check_cluster(&self) -> Result<(), ApiError> {
        self.check_joined()
            .map_err(|stale| if self.handle.readiness().not_ready.is_some() { stale } else { ApiError::unformed() })
    }

    /// Checks that this node belongs to a cluster, for a call that another agent may serve without quorum.
    /// The error makes the caller retry instead of giving up.
    ///
    /// # Errors
    /// [`ApiError::Stale`].
    pub fn check_joined(&self) -> Result<(), ApiError> {
        self.handle.cluster().map(drop).ok_or(ApiError::Stale(StaleReason::NotJoined))
    }

    /// Returns whether this node has no cluster, and waits for other voters. Those may have formed one without it.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn expects_cluster(&self) -> Result<bool, ApiError> {
        Ok(self.handle.cluster().is_none()
            && matches!(
                self.handle.quorum().await?.lack,
                Some(NoQuorumReason::Unformed { expected: 1.., .. } | NoQuorumReason::Transition)
            ))
    }

    /// Returns the response header with the revision of this database.
    #[must_use]
    pub fn database_header(&self, database: &Database) -> Option<ResponseHeader> {
        self.header().map(|header| ResponseHeader { revision: database.revision, ..header })
    }
}
