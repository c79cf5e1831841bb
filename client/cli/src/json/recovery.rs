//! JSON output for recovery, its plans and its forecasts.

use std::collections::BTreeMap;

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, non_empty};
use super::coordination::Token;
use super::fencing::NodeFencing;
use super::object::objects;
use super::roles::Replica;
use crate::formatting::{enum_name, seconds};
use crate::service_status::role_token;

objects! {
    /// The state of recovery.
    pub struct Recovery from(message: &v1::Recovery) {
        epoch: u64,
        stage: String = enum_name::<v1::RecoveryStage>(message.stage),
        /// Only with the stage `level`.
        level: Option<u32> = (message.stage() == v1::RecoveryStage::Level).then_some(message.level),
        leader: Option<String> = non_empty(&message.leader),
        since_seconds: Option<f64> = message.since.as_ref().and_then(seconds),
        took_seconds: Option<f64> = message.took.as_ref().and_then(seconds),
        revision: u64,
        nodes: Vec<RecoveryNode> = list(&message.nodes),
        instances: Vec<Instance> = list(&message.instances),
        unplaced: Vec<UnplacedInstance> = list(&message.unplaced),
        blocked: Vec<BlockedService> = list(&message.blocked),
        waits: Vec<Wait> = list(&message.waits),
        standby: Vec<String>,
        fencing: Vec<NodeFencing> = list(&message.fencing),
        warnings: Vec<String>,
        rollouts: Vec<Rollout> = list(&message.rollouts),
        failed_stops: Vec<Instance> = list(&message.failed_stops),
        shutting_down: bool,
        replicas: Vec<Replica> =
            message.replicas.iter().map(|replica| Replica::new(replica, role_token(replica, message))).collect(),
    }

    /// A rolling change.
    struct Rollout from(message: &v1::Rollout) {
        service: String,
        queued_nodes: Vec<String>,
        halted: bool,
    }

    /// A member.
    pub struct RecoveryNode from(message: &v1::RecoveryNode) {
        node_name: String,
        drained: bool,
        reason: Option<String> = non_empty(&message.reason),
        participants: Vec<Participant> = list(&message.participants),
    }

    /// A program that takes part in recovery.
    pub struct Participant from(message: &v1::ParticipantStatus) {
        name: String,
        level: u32,
        phase: String = enum_name::<v1::Phase>(message.phase),
        done: bool,
        isolated: bool,
    }

    /// An instance of a service.
    pub struct Instance from(message: &v1::ServiceInstance) {
        service: String,
        instance: u32,
        node_name: String,
        wanted: bool,
        state: String = enum_name::<v1::InstanceState>(message.state),
        version: u64,
        level: u32,
        tries: u32,
        token: Option<Token> = message.token.as_ref().map(Token::from),
        reason: Option<String> = non_empty(&message.reason),
        unattended: bool,
    }

    /// An instance that can run nowhere.
    pub struct UnplacedInstance from(message: &v1::UnplacedInstance) {
        service: String,
        instance: u32,
        obstacles: Vec<Obstacle> = list(&message.obstacles),
    }

    /// The reason why an instance does not run on a node.
    pub struct Obstacle from(message: &v1::PlacementObstacle) {
        node_name: String,
        reason: String,
    }

    /// A service that cannot run.
    pub struct BlockedService from(message: &v1::BlockedService) {
        service: String,
        requires: String,
    }

    /// An item that the current stage waits for.
    pub struct Wait from(message: &v1::RecoveryWait) {
        node_name: String,
        what: Option<String> = non_empty(&message.what),
        reason: String,
    }

    /// `recovery`, also a line of `--watch`.
    pub struct RecoveryOutput new(header: Option<&v1::ResponseHeader>, recovery: Option<&v1::Recovery>) {
        header: Option<Header> = header.map(Header::from),
        /// Null while recovery has no leader.
        recovery: Option<Recovery> = recovery.map(Recovery::from),
    }

    /// An instance that moves to another node.
    pub struct Shift from(message: &v1::Shift) {
        service: String,
        instance: u32,
        from_node: Option<String> = non_empty(&message.from_node),
        to_node: Option<String> = non_empty(&message.to_node),
        reason: Option<String> = non_empty(&message.reason),
    }

    /// `recovery what-if`.
    pub struct Shifts from(message: &v1::ExplainRecoveryResponse) {
        header: Option<Header> = message.header.as_ref().map(Header::from),
        shifts: Vec<Shift> = list(&message.shifts),
        restarts: Vec<Shift> = list(&message.restarts),
    }

    /// The change of one definition.
    pub struct Change from(message: &v1::ServiceChange) {
        name: String,
        kind: String = enum_name::<v1::ChangeKind>(message.kind),
        fields: Vec<String>,
        goes_on: bool,
    }

    /// `service apply` and `service remove`.
    pub struct Plan new(response: &v1::ApplyServicesResponse, is_applied: bool, recovery: Option<&v1::Recovery>) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        applied: bool = is_applied,
        revision: u64,
        changes: Vec<Change> = list(&response.changes),
        shifts: Vec<Shift> = list(&response.shifts),
        restarts: Vec<Shift> = list(&response.restarts),
        warnings: Vec<String>,
        failover_seconds: BTreeMap<String, Option<f64>> = response
            .failover_times
            .iter()
            .map(|failover| (failover.service.clone(), failover.time.as_ref().and_then(seconds)))
            .collect(),
        failover_waits: Vec<FailoverWait> = list(&response.failover_waits),
        recovery: Option<Recovery> = recovery.map(Recovery::from),
    }

    struct FailoverWait from(wait: &v1::FailoverWait) {
        service: String,
        reason: String,
    }
}

/// An event about a service, or about recovery.
#[derive(Debug, Serialize)]
pub struct RecoveryChange {
    epoch: u64,
    #[serde(flatten)]
    subject: ChangeSubject,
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
        Self { epoch: message.epoch, subject }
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
