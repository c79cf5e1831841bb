//! JSON output for the status of fencing.

use quorate::v1;
use serde::Serialize;
use serde_json::{Value, json};

use super::common::{list, non_empty};
use super::object::objects;
use crate::formatting::{enum_name, rfc3339, seconds};

objects! {
    /// The fencing of all nodes.
    pub struct Fencing from(recovery: &v1::Recovery) {
        epoch: u64,
        nodes: Vec<NodeFencing> = list(&recovery.fencing),
        warnings: Vec<String>,
    }
}

/// The fencing of one node.
#[derive(Debug, Serialize)]
pub struct NodeFencing(Value);

impl From<&v1::NodeFencing> for NodeFencing {
    fn from(node: &v1::NodeFencing) -> Self {
        let check = |entry: &v1::FenceCheck| {
            let (result, reason) = (enum_name::<v1::FenceCheckResult>(entry.result), non_empty(&entry.reason));
            json!({ "device": entry.device, "executor": entry.executor, "result": result, "reason": reason })
        };
        let watchdog = |entry: &v1::WatchdogStatus| {
            let timeout = entry.timeout.as_ref().and_then(seconds);
            json!({ "device": entry.device, "timeout_seconds": timeout, "weak": entry.weak })
        };
        let proof = |entry: &v1::FenceProof| {
            let (kind, time) = (enum_name::<v1::FenceProofKind>(entry.kind), entry.time.as_ref().and_then(rfc3339));
            json!({ "kind": kind, "text": entry.text, "time": time, "powering_on": entry.powering_on })
        };
        Self(json!({
            "node_name": node.node_name,
            "stage": enum_name::<v1::FenceStage>(node.stage),
            "reason": non_empty(&node.reason),
            "instances": node.instances,
            "levels": Vec::from_iter(node.levels.iter().map(|level| &level.devices)),
            "executor": non_empty(&node.executor),
            "delay_seconds": node.delay.as_ref().and_then(seconds),
            "checks": Vec::from_iter(node.checks.iter().map(check)),
            "watchdog": node.watchdog.as_ref().map(watchdog),
            "problems": node.problems,
            "last_proof": node.last_proof.as_ref().map(proof),
        }))
    }
}
