//! JSON output for recovery, its plans and its forecasts.

use std::collections::BTreeMap;

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, non_empty};
use super::coordination::Token;
use super::fencing::NodeFencing;
use crate::formatting::{enum_name, seconds};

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
    unplaced: Vec<UnplacedInstance>,
    blocked: Vec<BlockedService>,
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
    fn from(message: &v1::Rollout) -> Self {
        Self { service: message.service.clone(), queued_nodes: message.queued_nodes.clone(), halted: message.halted }
    }
}

impl From<&v1::Recovery> for Recovery {
    fn from(message: &v1::Recovery) -> Self {
        Self {
            epoch: message.epoch,
            stage: enum_name::<v1::RecoveryStage>(message.stage),
            level: (message.stage() == v1::RecoveryStage::Level).then_some(message.level),
            leader: non_empty(&message.leader),
            since_seconds: message.since.as_ref().and_then(seconds),
            took_seconds: message.took.as_ref().and_then(seconds),
            revision: message.revision,
            nodes: list(&message.nodes),
            instances: list(&message.instances),
            unplaced: list(&message.unplaced),
            blocked: list(&message.blocked),
            waits: list(&message.waits),
            standby: message.standby.clone(),
            fencing: list(&message.fencing),
            warnings: message.warnings.clone(),
            rollouts: list(&message.rollouts),
            failed_stops: list(&message.failed_stops),
            shutting_down: message.shutting_down,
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
    fn from(message: &v1::RecoveryNode) -> Self {
        Self {
            node_name: message.node_name.clone(),
            drained: message.drained,
            reason: non_empty(&message.reason),
            participants: list(&message.participants),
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
    fn from(message: &v1::ParticipantStatus) -> Self {
        Self {
            name: message.name.clone(),
            level: message.level,
            phase: enum_name::<v1::Phase>(message.phase),
            done: message.done,
            isolated: message.isolated,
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
    fn from(message: &v1::ServiceInstance) -> Self {
        Self {
            service: message.service.clone(),
            instance: message.instance,
            node_name: message.node_name.clone(),
            wanted: message.wanted,
            state: enum_name::<v1::InstanceState>(message.state),
            version: message.version,
            level: message.level,
            tries: message.tries,
            token: message.token.as_ref().map(Token::from),
            reason: non_empty(&message.reason),
            unattended: message.unattended,
        }
    }
}

/// An instance that can run nowhere.
#[derive(Debug, Serialize)]
pub struct UnplacedInstance {
    service: String,
    instance: u32,
    obstacles: Vec<Obstacle>,
}

impl From<&v1::UnplacedInstance> for UnplacedInstance {
    fn from(message: &v1::UnplacedInstance) -> Self {
        Self { service: message.service.clone(), instance: message.instance, obstacles: list(&message.obstacles) }
    }
}

/// The reason why an instance does not run on a node.
#[derive(Debug, Serialize)]
pub struct Obstacle {
    node_name: String,
    reason: String,
}

impl From<&v1::PlacementObstacle> for Obstacle {
    fn from(message: &v1::PlacementObstacle) -> Self {
        Self { node_name: message.node_name.clone(), reason: message.reason.clone() }
    }
}

/// A service that cannot run.
#[derive(Debug, Serialize)]
pub struct BlockedService {
    service: String,
    requires: String,
}

impl From<&v1::BlockedService> for BlockedService {
    fn from(message: &v1::BlockedService) -> Self {
        Self { service: message.service.clone(), requires: message.requires.clone() }
    }
}

/// An event about a service, or about recovery.
#[derive(Debug, Serialize)]
pub struct RecoveryChange {
    epoch: u64,
    #[serde(flatten)]
    what: ChangeSubject,
}

/// The subject of the change.
#[derive(Debug, Serialize)]
#[serde(tag = "change", rename_all = "snake_case")]
enum ChangeSubject {
    Step { stage: String, level: Option<u32>, leader: Option<String>, since_seconds: Option<f64> },
    Instance(Instance),
    Gone(Instance),
    Unplaced(UnplacedInstance),
    Blocked(BlockedService),
    Fencing(NodeFencing),
    NoRecovery {},
    Unknown {},
}

impl From<&v1::RecoveryChange> for RecoveryChange {
    fn from(message: &v1::RecoveryChange) -> Self {
        use v1::recovery_change::Change;

        let subject = match &message.change {
            Some(Change::Step(step)) => ChangeSubject::Step {
                stage: enum_name::<v1::RecoveryStage>(step.stage),
                level: (step.stage() == v1::RecoveryStage::Level).then_some(step.level),
                leader: non_empty(&step.leader),
                since_seconds: step.since.as_ref().and_then(seconds),
            },
            Some(Change::Instance(entry)) => ChangeSubject::Instance(entry.into()),
            Some(Change::Gone(entry)) => ChangeSubject::Gone(entry.into()),
            Some(Change::Unplaced(entry)) => ChangeSubject::Unplaced(entry.into()),
            Some(Change::Blocked(entry)) => ChangeSubject::Blocked(entry.into()),
            Some(Change::Fencing(entry)) => ChangeSubject::Fencing(entry.into()),
            Some(Change::NoRecovery(_)) => ChangeSubject::NoRecovery {},
            None => ChangeSubject::Unknown {},
        };
        Self { epoch: message.epoch, what: subject }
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
    fn from(message: &v1::RecoveryWait) -> Self {
        Self { node_name: message.node_name.clone(), what: non_empty(&message.what), reason: message.reason.clone() }
    }
}

/// `recovery`, also a line of `--watch`.
#[derive(Debug, Serialize)]
pub struct RecoveryOutput {
    header: Option<Header>,
    /// Null while recovery has no leader.
    recovery: Option<Recovery>,
}

impl RecoveryOutput {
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
    fn from(message: &v1::Shift) -> Self {
        Self {
            service: message.service.clone(),
            instance: message.instance,
            from_node: non_empty(&message.from_node),
            to_node: non_empty(&message.to_node),
            reason: non_empty(&message.reason),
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
    fn from(message: &v1::ExplainRecoveryResponse) -> Self {
        Self {
            header: message.header.as_ref().map(Header::from),
            shifts: list(&message.shifts),
            restarts: list(&message.restarts),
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
    fn from(message: &v1::ServiceChange) -> Self {
        let (name, fields) = (message.name.clone(), message.fields.clone());
        Self { name, kind: enum_name::<v1::ChangeKind>(message.kind), fields, goes_on: message.goes_on }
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
    pub fn new(response: &v1::ApplyServicesResponse, applied: bool, recovery: Option<&v1::Recovery>) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            applied,
            revision: response.revision,
            changes: list(&response.changes),
            shifts: list(&response.shifts),
            restarts: list(&response.restarts),
            warnings: response.warnings.clone(),
            failover_seconds: response
                .failover_times
                .iter()
                .map(|failover| (failover.service.clone(), failover.time.as_ref().and_then(seconds)))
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
    pub fn with_response(self, response: &v1::ControlServiceResponse, recovery: Option<&v1::Recovery>) -> Self {
        let header = response.header.as_ref().map(Header::from);
        Self { header, revision: response.revision, recovery: recovery.map(Recovery::from), ..self }
    }
}
