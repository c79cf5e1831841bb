//! Fence devices, their tests, and confirmations. [`Client::recovery`] returns the status of fencing.

use quorate_proto::v1;

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::Error;
use crate::retry::Safety;

impl Client {
    /// Replaces all fence devices and levels. With `dry_run` it only returns what would change.
    ///
    /// Blocks until the change is durable. Repeated when needed. Reasons: `BAD_REQUEST`, `CONFLICT`, `CLUSTER_STATE`, `QUORUM_LOST`,
    /// `OUTCOME_UNKNOWN`.
    pub async fn configure_fencing(
        &self,
        request: v1::ConfigureFencingRequest,
    ) -> Result<v1::ConfigureFencingResponse, Error> {
        let configure = |a: Attempt, r| async move { a.fencing().configure_fencing(r).await };
        self.unary_with_limits(self.limits(request.dry_run), request, configure).await.result
    }

    /// Returns all fence devices and levels.
    ///
    /// Does not block. Repeated when needed. Reasons: `QUORUM_LOST`.
    pub async fn fencing_config(&self) -> Result<v1::GetFencingConfigResponse, Error> {
        self.unary(v1::GetFencingConfigRequest {}, |a, r| async move { a.fencing().get_fencing_config(r).await }).await
    }

    /// Begins a check of all devices, or switches one member off and on after its services have moved.
    ///
    /// Does not wait for the result. A power-off is not repeated once it was sent. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`,
    /// `CLUSTER_STATE`, `CONFLICT`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn test_fencing(&self, power_off_node: Option<&str>) -> Result<v1::TestFencingResponse, Error> {
        let test = |a: Attempt, r| async move { a.fencing().test_fencing(r).await };
        match power_off_node {
            Some(node) => self.test_fence_level(node, 0).await,
            None => self.unary(v1::TestFencingRequest::default(), test).await,
        }
    }

    /// Begins the power-off of [`test_fencing`](Self::test_fencing) with one level of the node, from 1. With 0, any level may act.
    pub async fn test_fence_level(&self, node_name: &str, level: u32) -> Result<v1::TestFencingResponse, Error> {
        self.call(Safety::AtMostOnce, |a| {
            let request = a.request(v1::TestFencingRequest { power_off_node: node_name.to_owned(), level });
            async move { a.fencing().test_fencing(request).await }
        })
        .await
    }

    /// Confirms that a lost node is off, so that its instances start elsewhere. If that is wrong, they run twice.
    ///
    /// `epoch` is the epoch of the recovery status that showed the node as lost. Blocks until the record is durable.
    /// Repeated when needed.
    /// Reasons: `BAD_REQUEST`, `CLUSTER_STATE` for a member, `CONFLICT` under another epoch, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn confirm_fenced(&self, node_name: &str, epoch: u64) -> Result<v1::ConfirmFencedResponse, Error> {
        let request = v1::ConfirmFencedRequest { node_name: node_name.to_owned(), epoch };
        self.unary(request, |a, r| async move { a.fencing().confirm_fenced(r).await }).await
    }
}
