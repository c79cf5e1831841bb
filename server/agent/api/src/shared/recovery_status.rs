//! Reads the state of recovery once, from its primary.

use quorate_proto::{
    store::v1::{recovery_answer::Kind as RecoveryResponse, recovery_request::Kind as RecoveryRequest},
    v1,
};

use super::{context::Caller, error::ApiError, recovery_monitor};

impl Caller {
    /// Returns the instances of all services. A dry run needs no quorum, and then gets none.
    ///
    /// # Errors
    /// Those of [`Self::recovery_status`].
    pub async fn known_instances(&self, is_dry_run: bool) -> Result<Vec<v1::ServiceInstance>, ApiError> {
        match self.recovery_status().await {
            Err(ApiError::QuorumLost) if is_dry_run => Ok(Vec::new()),
            status => Ok(status?.instances),
        }
    }

    /// Returns the current state of recovery.
    ///
    /// # Errors
    /// Those of [`Self::request_leader`].
    pub async fn recovery_status(&self) -> Result<v1::Recovery, ApiError> {
        match self.request_leader(RecoveryRequest::StatusAfter(0)).await? {
            RecoveryResponse::Status(status) => recovery_monitor::decode_recovery(&status.recovery)
                .map_err(|_| ApiError::Internal("unreadable recovery status from the leader")),
            _ => Err(ApiError::Internal("unexpected response from the recovery leader")),
        }
    }
}
