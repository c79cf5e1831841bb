//! Answers requests that come directly to the peer port: from nodes that join, and from voters that fetch the key of the CA.

use futures_util::StreamExt;
use quorate_agent_host::{logging::Throttle, warn_if};
use quorate_agent_runtime::{
    driver::Handle,
    requests::admission::{AdmissionResult, to_answer},
};
use quorate_agent_transport::AdmissionCall;
use quorate_proto::store::v1::{AdmissionAnswer, AdmissionRefusal as Refusal, Author, admission_request::Kind};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{Issuer, ask, refusal};

/// Maximum number of concurrent requests (L1). Anyone who reaches the port can send a request.
const MAX_CONCURRENT_CALLS: usize = 4;

/// Serves calls until the transport ends.
pub(super) async fn serve(issuer: &Issuer, handle: &Handle, calls: mpsc::Receiver<AdmissionCall>) {
    let throttle = &Throttle::default();
    let serve = |AdmissionCall { request, node: caller, remote, reply: answer }| async move {
        let outcome = match (request.kind, caller) {
            (Some(Kind::Join(request)), _) => {
                let joiner = request.node.clone();
                let author = Author {
                    account: format!("node:{joiner}"),
                    credential: "invitation".into(),
                    address: remote.to_string(),
                    node: issuer.me.to_string(), // The node that received the request.
                    // The invitation allows this change, whatever the access rules are.
                    rules_revision: u64::MAX,
                };
                let outcome = ask(handle, None, Kind::Join(request), Some(author)).await;
                match outcome {
                    Ok(_) => tracing::info!(node = joiner, %remote, "an invitation admitted a node"),
                    Err(why) if refusal::is_transient(why) => {}
                    Err(why) => {
                        let should_warn = throttle.should_log_each(&remote.to_string(), why.as_str_name());
                        warn_if!(should_warn, %remote, ?why, "a request to join was refused");
                    }
                }
                outcome
            }
            (Some(Kind::AuthorityKey(generation)), Some(caller)) => {
                share_key(issuer, handle, &caller, generation).await
            }
            _ => Err(Refusal::BadRequest),
        };
        // The caller may have given up.
        let _ = answer.send(to_answer(outcome));
    };
    ReceiverStream::new(calls).for_each_concurrent(MAX_CONCURRENT_CALLS, serve).await;
}

/// Gives the key of the CA to a voter that the log names as its holder. Any other caller gets the transient
/// `NotReady`. The registry is the leader's, since this node may have lost its vote and its log.
async fn share_key(issuer: &Issuer, handle: &Handle, caller: &str, generation: u64) -> AdmissionResult {
    let voters = handle.quorum().await.map_err(|_| Refusal::Unavailable)?.voters;
    let registry = ask(handle, None, Kind::Read(true), None).await?.registry.unwrap_or_default();
    let is_allowed = registry.generation == generation
        && registry.holders.iter().any(|holder| holder == caller)
        && voters.iter().any(|voter| voter.name.as_str() == caller)
        && !issuer.credentials.evicted().contains(caller);
    let authority_key = issuer.keys.current(&registry).filter(|_| is_allowed).ok_or(Refusal::NotReady)?;
    Ok(AdmissionAnswer { authority_key, ..AdmissionAnswer::default() })
}
