//! Access of all services to the cluster database: its content, and changes, which its leader makes.

use std::time::Duration;

use quorate_core::{
    StaleReason,
    database::{Applied, Change, ChangeKind, Database},
};
use quorate_proto::v1::ResponseHeader;
use tokio::time::{Instant, sleep};

use super::{
    context::Context,
    deadline::{in_time, patience},
    error::ApiError,
};
use crate::{
    access::Permit,
    clock::wall,
    consensus::{self, Answer},
};

/// How long a change is tried while nobody has done anything, and the leader is waited for.
const PATIENCE: Duration = Duration::from_secs(3);
/// Time between two tries.
const PAUSE: Duration = Duration::from_millis(50);

impl Context {
    /// Makes a change through the leader.
    ///
    /// # Errors
    /// Those of [`Self::propose`].
    pub async fn change(&self, kind: ChangeKind) -> Result<Applied, ApiError> {
        self.propose(consensus::proposal(&Change { wall: wall(), kind })).await
    }

    /// Appends to the log, through the leader, something that may be appended twice. Retries until a leader has taken it.
    ///
    /// # Errors
    /// [`ApiError::QuorumLost`], [`ApiError::OutcomeUnknown`], [`ApiError::Stopping`].
    pub async fn propose(&self, proposal: Vec<u8>) -> Result<Applied, ApiError> {
        let (begun, patience) = (Instant::now(), patience(PATIENCE));
        let (permit, mut unsure) = (Permit::current(), false);
        loop {
            match self.handle.propose(consensus::signed(&proposal, permit.signature())).await? {
                Answer::Applied(Applied::Outdated(revision)) => permit.review(revision).await?,
                Answer::Applied(applied) => return Ok(applied),
                Answer::Refused => {}
                Answer::Unknown => unsure = true,
            }
            if begun.elapsed() >= patience {
                return Err(if unsure { ApiError::OutcomeUnknown } else { ApiError::QuorumLost });
            }
            self.pause().await?;
        }
    }

    /// Waits between two tries to reach the leader.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn pause(&self) -> Result<(), ApiError> {
        self.stopping.run_until_cancelled(sleep(PAUSE)).await.ok_or(ApiError::Stopping)
    }

    /// What the cluster database has: as this node has it when it votes, otherwise as the node has it that leads.
    ///
    /// # Errors
    /// [`ApiError::ClusterState`] when the cluster was never formed, [`ApiError::QuorumLost`], [`ApiError::Stopping`].
    pub async fn database(&self) -> Result<Database, ApiError> {
        self.read_database(async { Ok(self.handle.database().await?) }).await
    }

    /// The same, as new as the copy of the node that leads. A change must be derived from this one: the copy of a voter lags
    /// after a restart, and while its disk fails.
    ///
    /// # Errors
    /// Those of [`Self::database`].
    pub async fn latest_database(&self) -> Result<Database, ApiError> {
        self.read_database(async {
            loop {
                if let Some(database) = self.handle.latest_database().await? {
                    return Ok(Some(database));
                }
                self.pause().await?;
            }
        })
        .await
    }

    /// Returns the error of a node that belongs to no cluster. While one may exist, the error sends the caller to another agent.
    pub fn no_cluster(&self) -> ApiError {
        match self.handle.readiness().not_ready {
            Some(_) => ApiError::Stale(StaleReason::NotJoined),
            None => ApiError::unformed(),
        }
    }

    async fn read_database(
        &self,
        read: impl Future<Output = Result<Option<Database>, ApiError>>,
    ) -> Result<Database, ApiError> {
        if self.handle.cluster().is_none() {
            return Err(self.no_cluster());
        }
        let database = in_time(PATIENCE, read).await.ok_or(ApiError::QuorumLost)??.ok_or(ApiError::QuorumLost)?;
        self.gate.rules.offer(&database.rules.access);
        Permit::current().review(0).await?;
        Ok(database)
    }

    /// What an answer out of the database was true at.
    #[must_use]
    pub fn header_of(&self, database: &Database) -> Option<ResponseHeader> {
        self.header().map(|header| ResponseHeader { revision: database.revision, ..header })
    }
}
