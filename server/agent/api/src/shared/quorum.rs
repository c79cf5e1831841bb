//! Converts the state of quorum to messages of the public API.

use quorate_agent_runtime::driver::QuorumState;
use quorate_core::{
    quorum::{NoQuorumReason, QuorumStatus},
    settings::Forming,
    types::NodeName,
};
use quorate_proto::v1::{self, QuorumReason};

use super::map;

/// Converts the full status of quorum.
#[must_use]
pub fn quorum(status: &QuorumStatus) -> v1::Quorum {
    let grant = status.grant.as_ref();
    v1::Quorum {
        granted: status.granted.is_some(),
        epoch: grant.map_or(0, |grant| grant.epoch.0),
        view_id: grant.map(|grant| map::view_id(&grant.view)),
        valid_duration: status.granted.as_ref().map(|(_, _, remaining)| map::duration(*remaining)),
        holder: grant.map(|grant| grant.primary.name.to_string()).unwrap_or_default(),
        cluster_uid: status.cluster.map(|cluster| cluster.to_string()).unwrap_or_default(),
        ..no_quorum_message(status.lack.as_ref())
    }
}

/// Converts the state of quorum that events carry.
#[must_use]
pub fn state_message(state: &QuorumState) -> v1::Quorum {
    v1::Quorum {
        granted: state.granted.is_some(),
        epoch: state.granted.as_ref().map_or(0, |(epoch, _)| epoch.0),
        view_id: state.granted.as_ref().map(|(_, view)| map::view_id(view)),
        ..no_quorum_message(state.lack.as_ref())
    }
}

/// Converts the reason for a lack of quorum; empty if there is quorum.
fn no_quorum_message(cause: Option<&NoQuorumReason>) -> v1::Quorum {
    let Some(cause) = cause else { return v1::Quorum::default() };
    let (reason, text) = describe_reason(cause);
    let missing_voters = match cause {
        NoQuorumReason::Minority { missing, .. } => missing.iter().map(NodeName::to_string).collect(),
        _ => Vec::new(),
    };
    v1::Quorum { reason: reason.into(), text, missing_voters, ..v1::Quorum::default() }
}

fn describe_reason(lack: &NoQuorumReason) -> (QuorumReason, String) {
    match lack {
        NoQuorumReason::Leaving => (QuorumReason::Leaving, "this node is leaving the cluster".into()),
        NoQuorumReason::Unformed { expected: 0, .. } => {
            let text = "the cluster was never formed, or this node has not reached it: check discovery.seeds and the network; only \
                        for a new cluster, set quorum.bootstrap_expect on all nodes to the number of nodes, and restart the agents";
            (QuorumReason::NotFormed, text.into())
        }
        NoQuorumReason::Unformed { forming: Forming::Never, .. } => {
            let text = "the cluster was never formed, or this node has not reached it: check discovery.seeds and the network; only \
                        for a new cluster, run `quorate form` once";
            (QuorumReason::NotFormed, text.into())
        }
        NoQuorumReason::Unformed { expected, .. } => {
            let text =
                format!("the cluster was never formed: {expected} nodes that may vote must first be in one view");
            (QuorumReason::NotFormed, text)
        }
        NoQuorumReason::Transition => (QuorumReason::Transition, "the members are agreeing on a new view".into()),
        NoQuorumReason::Minority { missing, for_good: true } => {
            (QuorumReason::Minority, permanent_loss_advice(missing))
        }
        NoQuorumReason::Minority { missing, for_good: false } => {
            let names: Vec<_> = missing.iter().map(NodeName::as_str).collect();
            (QuorumReason::Minority, format!("too few voters are in the view; missing: {}", names.join(", ")))
        }
        NoQuorumReason::Pending | NoQuorumReason::Renewing => {
            (QuorumReason::Pending, "waiting for the voters to grant quorum".into())
        }
    }
}

/// Returns the advice for a cluster whose missing voters can never make a majority again.
#[must_use]
pub fn permanent_loss_advice(missing: &[NodeName]) -> String {
    let names: Vec<_> = missing.iter().map(NodeName::as_str).collect();
    format!(
        "voters missing: {}; too many have returned with new data folders, which have no vote: put the old folders back, or run \
         `quorate force-new-cluster` at a voter that has its data",
        names.join(", ")
    )
}
