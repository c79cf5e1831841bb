//! Forwards an admission call to the leader, and converts refusals to API errors.

use quorate_proto::store::v1::{AdmissionAnswer, AdmissionRefusal as Refusal, Registry, admission_request::Kind};

use crate::shared::{context::Caller, error::ApiError};

/// The CA does not exist yet, or is being rotated.
pub(super) const NOT_READY: ApiError = ApiError::ClusterState {
    state: "authority_not_ready",
    text: "the cluster's CA is not ready: retry; if this lasts, `quorate status` says what the leader waits for",
};

/// Sends a request about `node` to the leader, and returns the registry in the answer.
pub(super) async fn request_registry(caller: &Caller, node: &str, kind: Kind) -> Result<Registry, ApiError> {
    registry_of(request(caller, node, kind).await?)
}

/// Returns the registry in an answer.
pub(super) fn registry_of(response: AdmissionAnswer) -> Result<Registry, ApiError> {
    response.registry.ok_or(ApiError::Internal("the leader sent no registry"))
}

/// Sends a request about `node` to the leader, and returns the answer.
pub async fn request(caller: &Caller, node: &str, kind: Kind) -> Result<AdmissionAnswer, ApiError> {
    caller.check_cluster()?;
    let outcome = caller.request_leader_until(kind, |outcome| *outcome != Err(Refusal::NotReady)).await?;
    outcome.map_err(|refusal| refusal_error(refusal, node))
}

fn refusal_error(refusal: Refusal, node: &str) -> ApiError {
    match refusal {
        Refusal::NotConfigured => ApiError::ClusterState {
            state: "no_authority",
            text: "the cluster has no CA of its own: all agents need `tls.peer.authority = \"cluster\"`",
        },
        Refusal::NotReady => NOT_READY,
        Refusal::Evicted => ApiError::EvictionState { name: node.to_owned(), state: "is evicted: readmit it first" },
        Refusal::Full => ApiError::LimitReached { resource: "node keys and invitations", limit: None },
        _ => ApiError::Internal("the leader did not understand the request"),
    }
}
