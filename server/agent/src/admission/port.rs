//! Answers requests that come directly to the peer port: from nodes that join, and from voters that fetch the key of the CA.

use futures_util::StreamExt;
use quorate_proto::store::v1::{AdmissionAnswer, AdmissionRefusal as Refusal, Author, admission_request::Kind};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{Issuer, Outcome, answer_of, ask, refusal};
use crate::{
    driver::Handle,
    logging::{Throttle, warn_if},
    transport::AdmissionCall,
};

/// Maximum number of concurrent requests (L1). Anyone who reaches the port can send a request.
const AT_ONCE: usize = 4;

/// Serves calls until the transport ends.
pub(super) async fn serve(issuer: &Issuer, handle: &Handle, calls: mpsc::Receiver<AdmissionCall>) {
    let told = &Throttle::default();
    let serve = |AdmissionCall { request, node, remote, answer }| async move {
        let outcome = match (request.kind, node) {
            (Some(Kind::Join(request)), _) => {
                let node = request.node.clone();
                let author = Author {
                    account: format!("node:{node}"),
                    credential: "invitation".into(),
                    address: remote.to_string(),
                    node: issuer.me.to_string(),
                    // The invitation allows this change, whatever the access rules are.
                    rules_revision: u64::MAX,
                };
                let outcome = ask(handle, None, Kind::Join(request), Some(author)).await;
                match outcome {
                    Ok(_) => tracing::info!(node, %remote, "an invitation admitted a node"),
                    Err(why) if refusal::may_pass(why) => {}
                    Err(why) => {
                        let is_news = told.is_news_each(&remote.to_string(), why.as_str_name());
                        warn_if!(is_news, %remote, ?why, "a request to join was refused");
                    }
                }
                outcome
            }
            (Some(Kind::AuthorityKey(generation)), Some(node)) => share(issuer, handle, &node, generation).await,
            _ => Err(Refusal::BadRequest),
        };
        // The caller may have given up.
        let _ = answer.send(answer_of(outcome));
    };
    ReceiverStream::new(calls).for_each_concurrent(AT_ONCE, serve).await;
}

/// Gives the key of the CA to a voter that the log names as its holder.
async fn share(issuer: &Issuer, handle: &Handle, node: &str, generation: u64) -> Outcome {
    let voters = handle.quorum().await.map_err(|_| Refusal::Unavailable)?.voters;
    let registry = issuer.registry();
    let allowed = registry.generation == generation
        && registry.holders.iter().any(|holder| holder == node)
        && voters.iter().any(|voter| voter.name.as_str() == node)
        && !issuer.credentials.evicted().contains(node);
    let authority_key = issuer.keys.current(&registry).filter(|_| allowed).ok_or(Refusal::NotReady)?;
    Ok(AdmissionAnswer { authority_key, ..AdmissionAnswer::default() })
}
