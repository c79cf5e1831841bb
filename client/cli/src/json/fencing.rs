//! JSON output for the status of fencing.

use quorate::v1;
use serde::Serialize;
use serde_json::{Value, json};

use super::common::{list, some_text};
use crate::words::{seconds, time, word};

/// The fencing of all nodes.
#[derive(Debug, Serialize)]
pub struct Fencing {
    epoch: u64,
    nodes: Vec<NodeFencing>,
    warnings: Vec<String>,
}

impl From<&v1::Recovery> for Fencing {
    fn from(from: &v1::Recovery) -> Self {
        Self { epoch: from.epoch, nodes: list(&from.fencing), warnings: from.warnings.clone() }
    }
}

/// The fencing of one node.
#[derive(Debug, Serialize)]
pub struct NodeFencing(Value);

impl From<&v1::NodeFencing> for NodeFencing {
    fn from(from: &v1::NodeFencing) -> Self {
        let check = |one: &v1::FenceCheck| {
            let (result, reason) = (word::<v1::FenceCheckResult>(one.result), some_text(&one.reason));
            json!({ "device": one.device, "executor": one.executor, "result": result, "reason": reason })
        };
        let watchdog = |one: &v1::WatchdogStatus| {
            let timeout = one.timeout.as_ref().and_then(seconds);
            json!({ "device": one.device, "timeout_seconds": timeout, "weak": one.weak })
        };
        let proof = |one: &v1::FenceProof| {
            let (kind, time) = (word::<v1::FenceProofKind>(one.kind), one.time.as_ref().and_then(time));
            json!({ "kind": kind, "text": one.text, "time": time, "powering_on": one.powering_on })
        };
        Self(json!({
            "node_name": from.node_name,
            "stage": word::<v1::FenceStage>(from.stage),
            "reason": some_text(&from.reason),
            "instances": from.instances,
            "levels": Vec::from_iter(from.levels.iter().map(|level| &level.devices)),
            "executor": some_text(&from.executor),
            "delay_seconds": from.delay.as_ref().and_then(seconds),
            "checks": Vec::from_iter(from.checks.iter().map(check)),
            "watchdog": from.watchdog.as_ref().map(watchdog),
            "problems": from.problems,
            "last_proof": from.last_proof.as_ref().map(proof),
        }))
    }
}
