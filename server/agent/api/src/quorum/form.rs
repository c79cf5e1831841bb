//! `FormCluster`: the act that forms a cluster whose machines were not set up with `quorated init` (Q8).

use std::time::Duration;

use quorate_core::quorum::NoQuorumReason;
use quorate_proto::v1::FormClusterResponse;
use tokio::time::timeout;

use crate::shared::{context::Caller, error::ApiError};

/// Time for which the call waits for the cluster.
const FORM_TIMEOUT: Duration = Duration::from_secs(10);

const ONLY_JOINS: ApiError = ApiError::ClusterState {
    state: "not_configured",
    text: "this node only joins clusters: it has no quorum.bootstrap_expect, or a cluster has admitted it",
};
const TOO_FEW: ApiError = ApiError::ClusterState {
    state: "unformed",
    text: "the cluster is not formed yet: this agent forms it as soon as quorum.bootstrap_expect new nodes have met; \
           see `quorate status`",
};

/// Has this node form the cluster unless it has one, and waits for that.
pub(super) async fn form(caller: &Caller) -> Result<FormClusterResponse, ApiError> {
    let existed = caller.handle.cluster().is_some();
    if !existed {
        if let Some(NoQuorumReason::Unformed { expected: 0, .. }) = caller.handle.quorum().await?.lack {
            return Err(ONLY_JOINS);
        }
        caller.handle.form().await?;
    }
    let mut cluster = caller.handle.watch_cluster();
    let formed = async { *cluster.wait_for(Option::is_some).await.ok()? };
    let uid = timeout(FORM_TIMEOUT, formed).await.map_err(|_| TOO_FEW)?.ok_or(ApiError::Stopping)?;
    Ok(FormClusterResponse { header: caller.header(), cluster_uid: uid.to_string(), existed })
}
