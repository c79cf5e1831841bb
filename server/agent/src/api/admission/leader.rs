//! Takes a call about admission to the leader, and turns refusals into errors of the API.

use std::time::Duration;

use quorate_proto::store::v1::{AdmissionRefusal as Refusal, Registry, admission_request::Kind};
use tokio::time::{Instant, sleep};

use crate::{
    access::Permit,
    admission,
    api::shared::{context::Context, deadline::patience, error::ApiError},
};

/// How long a request is tried, and the time between two tries.
const PATIENCE: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(50);

/// The CA does not exist yet, or is being rotated.
pub(super) const NOT_READY: ApiError = ApiError::ClusterState {
    state: "authority_not_ready",
    text: "the cluster's CA is not ready: retry; if this lasts, `quorate status` says what the leader waits for",
};

/// Asks the leader something about this node, and returns the registry of its answer.
pub(super) async fn ask(context: &Context, node: &str, kind: Kind) -> Result<Registry, ApiError> {
    if context.handle.cluster().is_none() {
        return Err(context.no_cluster());
    }
    let (end, mut unsure) = (Instant::now() + patience(PATIENCE), false);
    let permit = Permit::current();
    loop {
        let author = permit.signature();
        let error = match admission::ask(&context.handle, None, kind.clone(), author.clone()).await {
            Ok(answer) => return answer.registry.ok_or(ApiError::Internal("the leader sent no registry")),
            Err(Refusal::Outdated) => {
                permit.review(author.map_or(0, |author| author.rules_revision) + 1).await?;
                continue;
            }
            Err(Refusal::NotReady) => NOT_READY,
            Err(Refusal::Unavailable) => ApiError::QuorumLost,
            Err(Refusal::Uncertain) => {
                unsure = !matches!(kind, Kind::Read(_));
                ApiError::QuorumLost
            }
            Err(refusal) => return Err(lasting(refusal, node)),
        };
        if Instant::now() >= end {
            return Err(if unsure { ApiError::OutcomeUnknown } else { error });
        }
        context.stopping.run_until_cancelled(sleep(PAUSE)).await.ok_or(ApiError::Stopping)?;
    }
}

fn lasting(refusal: Refusal, node: &str) -> ApiError {
    match refusal {
        Refusal::NotConfigured => ApiError::ClusterState {
            state: "no_authority",
            text: "the cluster has no CA of its own: all agents need `tls.peer.authority = \"cluster\"`",
        },
        Refusal::Evicted => ApiError::EvictionState { name: node.to_owned(), state: "is evicted: readmit it first" },
        Refusal::Full => ApiError::LimitReached { what: "node keys and invitations", limit: None },
        _ => ApiError::Internal("the leader did not understand the request"),
    }
}
