//! Converts switchovers, replicas and attributes between the core and messages.

use prost::Message as _;
use quorate_agent_wire::attribute_to_pb;
use quorate_core::{
    recovery::{Recovery, ReplicaStatus, Switchover, SwitchoverPlan},
    types::{NodeName, ServiceName},
};
use quorate_proto::{store::v1 as pb, v1};

/// Decodes a request for a switchover, whose names the API has checked.
#[must_use]
pub fn decode_switchover(bytes: &[u8]) -> Option<Switchover> {
    let request = v1::SwitchOverRequest::decode(bytes).ok()?;
    let (from, to) = (NodeName::new(&request.from_node).ok(), NodeName::new(&request.to_node).ok());
    Some(Switchover { service: ServiceName::or_role(&request.service).ok()?, from, to, is_forced: request.force })
}

/// Converts the plan of a switchover to a response.
#[must_use]
pub fn switchover_to_pb(plan: SwitchoverPlan) -> v1::SwitchOverResponse {
    let v1::ExplainRecoveryResponse { header, shifts, restarts } = super::shifts_to_pb(plan.changes);
    let (from_node, to_node) = (plan.from.map(|node| node.to_string()).unwrap_or_default(), plan.to.to_string());
    v1::SwitchOverResponse { header, from_node, to_node, shifts, restarts, warnings: plan.warnings }
}

/// Answers a request for attributes; none if this node is not the primary.
#[must_use]
pub fn attributes_to_pb(recovery: &Recovery, query: &pb::AttributeQuery) -> Option<pb::AttributeList> {
    let matching = recovery.attributes()?.filter(|(key, _)| query.name.is_empty() || key.name == query.name);
    Some(pb::AttributeList {
        attributes: matching.map(|(key, attribute)| attribute_to_pb(key, Some(attribute))).collect(),
        machine: NodeName::new(&query.node).ok().and_then(|node| recovery.machine_of(&node)),
    })
}

pub(super) fn replica_to_pb(replica: &ReplicaStatus) -> v1::Replica {
    let ReplicaStatus { service, node, is_promoted, score, is_stalled, is_out_of_sync } = replica;
    v1::Replica {
        service: service.to_string(),
        node_name: node.to_string(),
        promoted: *is_promoted,
        score: *score,
        stalled: *is_stalled,
        out_of_sync: *is_out_of_sync,
    }
}
