//! Classifies and describes the refusals that a node gets when it joins or renews its certificate.

use quorate_proto::store::v1::AdmissionRefusal as Refusal;

/// Whether the same request may succeed in a moment, or at another leader.
pub fn is_transient(refusal: Refusal) -> bool {
    matches!(refusal, Refusal::Unavailable | Refusal::Uncertain | Refusal::NotReady | Refusal::NotConfigured)
}

/// Returns the error text of a refusal: the cause and the remedy.
pub fn text(refusal: Refusal, node: &str) -> String {
    let invite = format!("run `quorate node invite {node}`, and `quorated join` with the new invitation");
    match refusal {
        Refusal::Unavailable | Refusal::Uncertain => "no leader with quorum answers".into(),
        Refusal::NotConfigured => "not all agents have `tls.peer.authority = \"cluster\"`".into(),
        Refusal::NotReady => "the cluster's CA is not ready".into(),
        Refusal::BadRequest | Refusal::Outdated | Refusal::Unspecified => {
            "the cluster does not understand the request".into()
        }
        Refusal::UnknownInvitation => {
            format!("the invitation is unknown (expired, cancelled, replaced, or older than the CA): {invite}")
        }
        Refusal::Expired => format!("the invitation has expired: {invite}"),
        Refusal::Spent => format!(
            "the invitation has already admitted another key: if that was not you, run `quorate evict {node} --reason stranger`; otherwise {invite}"
        ),
        Refusal::Evicted => format!("node {node} is evicted: after `quorate readmit {node}`, {invite}"),
        Refusal::UnknownKey => format!("the key of this node is not recorded: stop the agent, {invite}"),
        Refusal::SecretEnded => {
            format!("an eviction has ended the cluster's secret: give all nodes a new one, or {invite}")
        }
        Refusal::KeyInUse => format!("another node has the same key, so the data folder is a copy: {invite}"),
        Refusal::Full => "the cluster has too many keys and invitations: evict the nodes that are gone".into(),
    }
}
