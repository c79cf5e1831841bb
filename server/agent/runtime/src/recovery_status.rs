//! Converts the status of recovery to messages of the public API.

mod fencing;
mod roles;

use std::collections::BTreeMap;

use prost::Message;
use quorate_core::{
    database::catalog::Catalog,
    recovery::{ForecastScenario, NodeRecoveryStatus, PlannedChange, RecoveryStatus, UnitStatus, Wait},
    types::{Duration, Epoch, NodeName, Slot, Token},
    wire::{ParticipantReport, Phase, Stage, UnitState},
};
use quorate_proto::{store::v1 as pb, v1};

pub use self::roles::{attributes_to_pb, decode_switchover, switchover_to_pb};
use crate::{consensus, details};

/// Combines an epoch and a revision into one number, which rises with the grant and within it.
#[must_use]
pub fn revision(epoch: Epoch, revision: u64) -> u64 {
    (epoch.0 << 32) | (revision & 0xffff_ffff)
}

/// Decodes a what-if request about failed or drained nodes.
#[must_use]
pub fn decode_forecast_input(bytes: &[u8]) -> Option<ForecastScenario> {
    let request = v1::ExplainRecoveryRequest::decode(bytes).ok()?;
    let names = |names: Vec<String>| names.iter().filter_map(|name| NodeName::new(name).ok()).collect();
    Some(ForecastScenario { gone: names(request.failed_nodes), drained: names(request.drained_nodes), catalog: None })
}

/// Returns the forecast input for these changes to the catalog, or `None` if they are invalid.
#[must_use]
pub fn forecast_input_for(catalog: &Catalog, change: pb::CatalogChange) -> Option<ForecastScenario> {
    let mut catalog = catalog.clone();
    let edits: Result<Vec<_>, _> = change.edits.into_iter().map(consensus::edit).collect();
    catalog.apply(edits.ok()?);
    catalog.errors().is_empty().then(|| ForecastScenario { catalog: Some(catalog), ..ForecastScenario::default() })
}

/// Converts the predicted moves and restarts of instances to a response.
#[must_use]
pub fn shifts_to_pb(shifts: Vec<PlannedChange>) -> v1::ExplainRecoveryResponse {
    let name = |node: Option<NodeName>| node.map(|node| node.to_string()).unwrap_or_default();
    let shift = |shift: PlannedChange| v1::Shift {
        service: shift.slot.service.to_string(),
        instance: shift.slot.index,
        from_node: name(shift.from),
        to_node: name(shift.to),
        reason: shift.reason,
    };
    let is_restart = |shift: &v1::Shift| !shift.to_node.is_empty() && shift.to_node == shift.from_node;
    let (restarts, shifts) = shifts.into_iter().map(shift).partition(is_restart);
    let mut forecast = v1::ExplainRecoveryResponse { header: None, shifts, restarts };
    details::fit_forecast(&mut forecast);
    forecast
}

/// Converts the status of recovery to its message.
#[must_use]
pub fn recovery_to_pb(status: &RecoveryStatus, leader: String) -> v1::Recovery {
    let (stage, level) = match status.stage {
        Stage::Prepare => (v1::RecoveryStage::Prepare, 0),
        Stage::Level(level) => (v1::RecoveryStage::Level, level),
        Stage::Resume => (v1::RecoveryStage::Resume, 0),
        Stage::Recovered => (v1::RecoveryStage::Recovered, 0),
    };
    let unplaced = status.unplaced.iter().filter(|(slot, _)| !status.standby.contains(&slot.service));
    let unplaced = unplaced.map(|(slot, obstacles)| v1::UnplacedInstance {
        service: slot.service.to_string(),
        instance: slot.index,
        obstacles: obstacles
            .iter()
            .map(|(node, reason)| v1::PlacementObstacle { node_name: node.to_string(), reason: reason.to_string() })
            .collect(),
    });
    let blocked = status
        .blocked
        .iter()
        .map(|(service, required)| v1::BlockedService { service: service.to_string(), requires: required.to_string() });
    let is_stuck = |unit: &&UnitStatus| unit.report.as_ref().is_some_and(|report| report.safety.is_stuck);
    let mut recovery = v1::Recovery {
        epoch: status.epoch.0,
        stage: stage.into(),
        level,
        leader,
        since: Some(duration_to_pb(status.age)),
        took: status.duration.map(duration_to_pb),
        revision: status.catalog,
        nodes: status.nodes.iter().map(member_to_pb).collect(),
        instances: status.units.iter().map(|unit| unit_to_pb(unit, status)).collect(),
        unplaced: unplaced.collect(),
        blocked: blocked.collect(),
        waits: status.waits.iter().map(wait_to_pb).collect(),
        standby: status.standby.iter().map(ToString::to_string).collect(),
        fencing: status.fencing.iter().map(fencing::node_to_pb).collect(),
        warnings: Vec::new(),
        rollouts: rollouts_to_pb(status),
        shutting_down: status.shuts_down,
        replicas: status.replicas.iter().map(roles::replica_to_pb).collect(),
        failed_stops: status.units.iter().filter(is_stuck).map(|unit| unit_to_pb(unit, status)).collect(),
    };
    details::fit_recovery(&mut recovery);
    recovery
}

fn rollouts_to_pb(status: &RecoveryStatus) -> Vec<v1::Rollout> {
    let mut nodes = BTreeMap::<_, Vec<String>>::new();
    for (slot, node) in &status.queued {
        nodes.entry(&slot.service).or_default().push(node.to_string());
    }
    nodes
        .into_iter()
        .map(|(service, queued_nodes)| v1::Rollout {
            service: service.to_string(),
            queued_nodes,
            halted: status.halted.contains(service),
        })
        .collect()
}

fn duration_to_pb(time: Duration) -> prost_types::Duration {
    prost_types::Duration::try_from(time).unwrap_or_default()
}

fn member_to_pb(member: &NodeRecoveryStatus) -> v1::RecoveryNode {
    v1::RecoveryNode {
        node_name: member.name.to_string(),
        drained: member.drained.is_some(),
        reason: member.drained.clone().unwrap_or_default(),
        participants: member.participants.iter().map(participant_to_pb).collect(),
    }
}

fn participant_to_pb(participant: &ParticipantReport) -> v1::ParticipantStatus {
    v1::ParticipantStatus {
        name: participant.name.to_string(),
        level: participant.level,
        phase: phase_to_pb(participant.phase).into(),
        done: participant.done,
        isolated: participant.isolated,
    }
}

/// Converts a phase to its API value.
#[must_use]
pub fn phase_to_pb(phase: Phase) -> v1::Phase {
    match phase {
        Phase::Prepare => v1::Phase::Prepare,
        Phase::Recover => v1::Phase::Recover,
        Phase::Resume => v1::Phase::Resume,
    }
}

fn unit_to_pb(unit: &UnitStatus, status: &RecoveryStatus) -> v1::ServiceInstance {
    let Slot { service, index } = &unit.slot;
    let mut message = v1::ServiceInstance {
        service: service.to_string(),
        instance: *index,
        node_name: unit.node.to_string(),
        wanted: unit.wanted,
        state: v1::InstanceState::Waiting.into(),
        level: status.levels.get(service).copied().unwrap_or_default(),
        ..v1::ServiceInstance::default()
    };
    if let Some(report) = &unit.report {
        message.state = state_to_pb(report.state).into();
        message.version = report.version;
        message.tries = report.tries;
        message.token = report.token.map(|Token { epoch, counter }| v1::Token { epoch: epoch.0, counter });
        message.reason.clone_from(&report.reason);
        message.unattended = report.unattended;
    }
    message
}

fn state_to_pb(state: UnitState) -> v1::InstanceState {
    match state {
        UnitState::Waiting => v1::InstanceState::Waiting,
        UnitState::Claiming => v1::InstanceState::Claiming,
        UnitState::Starting => v1::InstanceState::Starting,
        UnitState::Ready => v1::InstanceState::Ready,
        UnitState::Backoff => v1::InstanceState::Backoff,
        UnitState::Stopping => v1::InstanceState::Stopping,
        UnitState::Frozen => v1::InstanceState::Frozen,
        UnitState::Failed => v1::InstanceState::Failed,
    }
}

fn wait_to_pb(wait: &Wait) -> v1::RecoveryWait {
    v1::RecoveryWait { node_name: wait.node.to_string(), what: wait.subject.clone(), reason: wait.reason.clone() }
}
