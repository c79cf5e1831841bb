//! Converts the status of fencing to messages of the public API.

use std::time::{Duration, SystemTime};

use quorate_agent_definition::device::level_messages;
use quorate_core::{
    database::fencing::{Proof, ProofRecord},
    recovery::{DeviceCheck, FenceStage, NodeFencing},
    wire::FenceResult,
};
use quorate_proto::v1;

pub(super) fn node_to_pb(from: &NodeFencing) -> v1::NodeFencing {
    let stage = match from.stage {
        FenceStage::Member => v1::FenceStage::Member,
        FenceStage::Absent => v1::FenceStage::Absent,
        FenceStage::Pending => v1::FenceStage::Pending,
        FenceStage::Blocked => v1::FenceStage::Blocked,
    };
    v1::NodeFencing {
        node_name: from.node.to_string(),
        stage: stage.into(),
        reason: from.reason.clone(),
        instances: from.slots.iter().map(|slot| format!("{slot:?}")).collect(),
        levels: level_messages(&from.levels),
        executor: from.executor.as_ref().map(ToString::to_string).unwrap_or_default(),
        delay: from.delay.try_into().ok(),
        checks: from.checks.iter().map(check_to_pb).collect(),
        watchdog: from.watchdog.as_ref().map(|(name, armed)| v1::WatchdogStatus {
            device: name.to_string(),
            timeout: armed.and_then(|armed| armed.term.timeout.try_into().ok()),
            weak: armed.is_some_and(|armed| armed.is_weak),
        }),
        problems: from.problems.clone(),
        last_proof: from.proof.as_ref().map(proof_to_pb),
    }
}

fn check_to_pb(from: &DeviceCheck) -> v1::FenceCheck {
    let (result, reason) = match &from.result {
        None => (v1::FenceCheckResult::Pending, ""),
        Some(FenceResult::On) => (v1::FenceCheckResult::On, ""),
        Some(FenceResult::Off) => (v1::FenceCheckResult::Off, ""),
        Some(FenceResult::Failed(message)) => (v1::FenceCheckResult::Failed, message.as_str()),
    };
    v1::FenceCheck {
        device: from.device.to_string(),
        executor: from.executor.to_string(),
        result: result.into(),
        reason: reason.into(),
    }
}

fn proof_to_pb(from: &ProofRecord) -> v1::FenceProof {
    let kind = match from.proof {
        Proof::Devices(_) => v1::FenceProofKind::Device,
        Proof::Watchdog => v1::FenceProofKind::Watchdog,
        Proof::Node => v1::FenceProofKind::Node,
        Proof::Operator => v1::FenceProofKind::Operator,
    };
    let time = SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(from.time.0)).map(Into::into);
    v1::FenceProof { kind: kind.into(), text: from.proof.to_string(), time, powering_on: from.power_on }
}
