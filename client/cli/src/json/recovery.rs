//! JSON output for recovery, its plans and its forecasts.

use std::collections::BTreeMap;

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, some_text};
use super::coordination::Token;
use super::fencing::NodeFencing;
use crate::words::{seconds, word};

/// The state of recovery.
#[derive(Debug, Serialize)]
pub struct Recovery {
    epoch: u64,
    stage: String,
    /// Only with the stage `level`.
    level: Option<u32>,
    leader: Option<String>,
    since_seconds: Option<f64>,
    took_seconds: Option<f64>,
    revision: u64,
    nodes: Vec<RecoveryNode>,
    instances: Vec<Instance>,
    unplaced: Vec<Unplaced>,
    blocked: Vec<Blocked>,
    waits: Vec<Wait>,
    standby: Vec<String>,
    fencing: Vec<NodeFencing>,
    warnings: Vec<String>,
    rollouts: Vec<Rollout>,
    failed_stops: Vec<Instance>,
    shutting_down: bool,
}

/// A rolling change.
#[derive(Debug, Serialize)]
struct Rollout {
    service: String,
    queued_nodes: Vec<String>,
    halted: bool,
}

impl From<&v1::Rollout> for Rollout {
    fn from(from: &v1::Rollout) -> Self {
        Self { service: from.service.clone(), queued_nodes: from.queued_nodes.clone(), halted: from.halted }
    }
}

impl From<&v1::Recovery> for Recovery {
    fn from(from: &v1::Recovery) -> Self {
        Self {
            epoch: from.epoch,
            stage: word::<v1::RecoveryStage>(from.stage),
            level: (from.stage() == v1::RecoveryStage::Level).then_some(from.level),
            leader: some_text(&from.leader),
            since_seconds: from.since.as_ref().and_then(seconds),
            took_seconds: from.took.as_ref().and_then(seconds),
            revision: from.revision,
            nodes: list(&from.nodes),
            instances: list(&from.instances),
            unplaced: list(&from.unplaced),
            blocked: list(&from.blocked),
            waits: list(&from.waits),
            standby: from.standby.clone(),
            fencing: list(&from.fencing),
            warnings: from.warnings.clone(),
            rollouts: list(&from.rollouts),
            failed_stops: list(&from.failed_stops),
            shutting_down: from.shutting_down,
        }
    }
}

/// A member.
#[derive(Debug, Serialize)]
pub struct RecoveryNode {
    node_name: String,
    drained: bool,
    reason: Option<String>,
    participants: Vec<Participant>,
}

impl From<&v1::RecoveryNode> for RecoveryNode {
    fn from(from: &v1::RecoveryNode) -> Self {
        Self {
            node_name: from.node_name.clone(),
            drained: from.drained,
            reason: some_text(&from.reason),
            participants: list(&from.participants),
        }
    }
}

/// A program that takes part in recovery.
#[derive(Debug, Serialize)]
pub struct Participant {
    name: String,
    level: u32,
    phase: String,
    done: bool,
    isolated: bool,
}

impl From<&v1::ParticipantStatus> for Participant {
    fn from(from: &v1::ParticipantStatus) -> Self {
        Self {
            name: from.name.clone(),
            level: from.level,
            phase: word::<v1::Phase>(from.phase),
            done: from.done,
            isolated: from.isolated,
        }
    }
}

/// An instance of a service.
#[derive(Debug, Serialize)]
pub struct Instance {
    service: String,
    instance: u32,
    node_name: String,
    wanted: bool,
    state: String,
    version: u64,
    level: u32,
    tries: u32,
    token: Option<Token>,
    reason: Option<String>,
    unattended: bool,
}

impl From<&v1::ServiceInstance> for Instance {
    fn from(from: &v1::ServiceInstance) -> Self {
        Self {
            service: from.service.clone(),
            instance: from.instance,
            node_name: from.node_name.clone(),
            wanted: from.wanted,
            state: word::<v1::InstanceState>(from.state),
            version: from.version,
            level: from.level,
            tries: from.tries,
            token: from.token.as_ref().map(Token::from),
            reason: some_text(&from.reason),
            unattended: from.unattended,
        }
    }
}

/// An instance that can run nowhere.
#[derive(Debug, Serialize)]
pub struct Unplaced {
    service: String,
    instance: u32,
    obstacles: Vec<Obstacle>,
}

impl From<&v1::UnplacedInstance> for Unplaced {
    fn from(from: &v1::UnplacedInstance) -> Self {
        Self { service: from.service.clone(), instance: from.instance, obstacles: list(&from.obstacles) }
    }
}

/// The reason why an instance does not run on a node.
#[derive(Debug, Serialize)]
pub struct Obstacle {
    node_name: String,
    reason: String,
}

impl From<&v1::PlacementObstacle> for Obstacle {
    fn from(from: &v1::PlacementObstacle) -> Self {
        Self { node_name: from.node_name.clone(), reason: from.reason.clone() }
    }
}

/// A service that cannot run.
#[derive(Debug, Serialize)]
pub struct Blocked {
    service: String,
    requires: String,
}

impl From<&v1::BlockedService> for Blocked {
    fn from(from: &v1::BlockedService) -> Self {
        Self { service: from.service.clone(), requires: from.requires.clone() }
    }
}

/// An event about a service, or about recovery.
#[derive(Debug, Serialize)]
pub struct RecoveryChange {
    epoch: u64,
    #[serde(flatten)]
    what: Changed,
}

/// The subject of the change.
#[derive(Debug, Serialize)]
#[serde(tag = "change", rename_all = "snake_case")]
enum Changed {
    Step { stage: String, level: Option<u32>, leader: Option<String>, since_seconds: Option<f64> },
    Instance(Instance),
    Gone(Instance),
    Unplaced(Unplaced),
    Blocked(Blocked),
    Fencing(NodeFencing),
    NoRecovery {},
    Unknown {},
}

impl From<&v1::RecoveryChange> for RecoveryChange {
    fn from(from: &v1::RecoveryChange) -> Self {
        use v1::recovery_change::Change;

        let what = match &from.change {
            Some(Change::Step(step)) => Changed::Step {
                stage: word::<v1::RecoveryStage>(step.stage),
                level: (step.stage() == v1::RecoveryStage::Level).then_some(step.level),
                leader: some_text(&step.leader),
                since_seconds: step.since.as_ref().and_then(seconds),
            },
            Some(Change::Instance(one)) => Changed::Instance(one.into()),
            Some(Change::Gone(one)) => Changed::Gone(one.into()),
            Some(Change::Unplaced(one)) => Changed::Unplaced(one.into()),
            Some(Change::Blocked(one)) => Changed::Blocked(one.into()),
            Some(Change::Fencing(one)) => Changed::Fencing(one.into()),
            Some(Change::NoRecovery(_)) => Changed::NoRecovery {},
            None => Changed::Unknown {},
        };
        Self { epoch: from.epoch, what }
    }
}

/// An item that the current stage waits for.
#[derive(Debug, Serialize)]
pub struct Wait {
    node_name: String,
    what: Option<String>,
    reason: String,
}

impl From<&v1::RecoveryWait> for Wait {
    fn from(from: &v1::RecoveryWait) -> Self {
        Self { node_name: from.node_name.clone(), what: some_text(&from.what), reason: from.reason.clone() }
    }
}

/// `recovery`, also a line of `--watch`.
#[derive(Debug, Serialize)]
pub struct RecoveryAnswer {
    header: Option<Header>,
    /// Null while recovery has no leader.
    recovery: Option<Recovery>,
}

impl RecoveryAnswer {
    pub fn new(header: Option<&v1::ResponseHeader>, recovery: Option<&v1::Recovery>) -> Self {
        Self { header: header.map(Header::from), recovery: recovery.map(Recovery::from) }
    }
}

/// An instance that moves to another node.
#[derive(Debug, Serialize)]
pub struct Shift {
    service: String,
    instance: u32,
    from_node: Option<String>,
    to_node: Option<String>,
    reason: Option<String>,
}

impl From<&v1::Shift> for Shift {
    fn from(from: &v1::Shift) -> Self {
        Self {
            service: from.service.clone(),
            instance: from.instance,
            from_node: some_text(&from.from_node),
            to_node: some_text(&from.to_node),
            reason: some_text(&from.reason),
        }
    }
}

/// `recovery what-if`.
#[derive(Debug, Serialize)]
pub struct Shifts {
    header: Option<Header>,
    shifts: Vec<Shift>,
    restarts: Vec<Shift>,
}

impl From<&v1::ExplainRecoveryResponse> for Shifts {
    fn from(from: &v1::ExplainRecoveryResponse) -> Self {
        Self {
            header: from.header.as_ref().map(Header::from),
            shifts: list(&from.shifts),
            restarts: list(&from.restarts),
        }
    }
}

/// The change of one definition.
#[derive(Debug, Serialize)]
pub struct Change {
    name: String,
    kind: String,
    fields: Vec<String>,
    goes_on: bool,
}

impl From<&v1::ServiceChange> for Change {
    fn from(from: &v1::ServiceChange) -> Self {
        let (name, fields) = (from.name.clone(), from.fields.clone());
        Self { name, kind: word::<v1::ChangeKind>(from.kind), fields, goes_on: from.goes_on }
    }
}

/// `service apply` and `service remove`.
#[derive(Debug, Serialize)]
pub struct Plan {
    header: Option<Header>,
    applied: bool,
    revision: u64,
    changes: Vec<Change>,
    shifts: Vec<Shift>,
    restarts: Vec<Shift>,
    warnings: Vec<String>,
    failover_seconds: BTreeMap<String, Option<f64>>,
    recovery: Option<Recovery>,
}

impl Plan {
    pub fn new(answer: &v1::ApplyServicesResponse, applied: bool, recovery: Option<&v1::Recovery>) -> Self {
        Self {
            header: answer.header.as_ref().map(Header::from),
            applied,
            revision: answer.revision,
            changes: list(&answer.changes),
            shifts: list(&answer.shifts),
            restarts: list(&answer.restarts),
            warnings: answer.warnings.clone(),
            failover_seconds: answer
                .failover_times
                .iter()
                .map(|one| (one.service.clone(), one.time.as_ref().and_then(seconds)))
                .collect(),
            recovery: recovery.map(Recovery::from),
        }
    }
}

/// An operator's decision.
#[derive(Debug, Default, Serialize)]
pub struct Decision {
    pub action: &'static str,
    pub service: Option<String>,
    pub instance: Option<u32>,
    pub node_name: Option<String>,
    pub header: Option<Header>,
    pub revision: u64,
    pub recovery: Option<Recovery>,
}

impl Decision {
    /// Adds the response, and the state of recovery after a wait.
    pub fn answered(self, answer: &v1::ControlServiceResponse, recovery: Option<&v1::Recovery>) -> Self {
        let header = answer.header.as_ref().map(Header::from);
        Self { header, revision: answer.revision, recovery: recovery.map(Recovery::from), ..self }
    }
}
