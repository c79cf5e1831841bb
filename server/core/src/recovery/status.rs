//! Status of recovery for the API: where instances run, what they wait for, and why they cannot run.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{
    Obstacle, claims,
    directive::DirectiveError,
    member::AWAITS_OPERATOR,
    placement::place,
    primary::{NodeFencing, Primary, is_unmanaged},
};
use crate::{
    database::{catalog::Catalog, fencing::DutyKind},
    types::{Duration, Epoch, Instant, NodeName, ServiceName, Slot, service::Units},
    wire::{ParticipantReport, Phase, SiteProblem, Stage, UnitReport, UnitState},
};

/// Maximum number of reported reasons why instances can run nowhere (L1).
const MAX_OBSTACLES: usize = 10_000;

/// The status of recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecoveryStatus {
    /// The grant.
    pub epoch: Epoch,
    /// The stage of recovery.
    pub stage: Stage,
    /// Time since recovery began under this grant.
    pub age: Duration,
    /// How long it took until recovery was complete for the first time.
    pub duration: Option<Duration>,
    /// The catalog's revision.
    pub catalog: u64,
    /// The level of each service.
    pub levels: BTreeMap<ServiceName, u32>,
    /// The members, in order of their names.
    pub nodes: Vec<NodeRecoveryStatus>,
    /// Each instance that runs or is to run, and where.
    pub units: Vec<UnitStatus>,
    /// Instances that can run nowhere, with the reason for each node. With very many instances or nodes, some reasons
    /// are left out.
    pub unplaced: Vec<(Slot, Vec<(NodeName, Obstacle)>)>,
    /// Services whose ticket (the right of one site to run them) the cluster lacks: another site runs them.
    pub standby: BTreeSet<ServiceName>,
    /// Services that cannot run, each with a required service that does not run.
    pub blocked: Vec<(ServiceName, ServiceName)>,
    /// The nodes, instances and participants that the current stage waits for.
    pub waits: Vec<Wait>,
    /// Ready instances that wait for their turn in a rolling change.
    pub queued: Units,
    /// The services whose rolling changes have halted.
    pub halted: BTreeSet<ServiceName>,
    /// The fencing status of nodes.
    pub fencing: Vec<NodeFencing>,
    /// Whether the whole cluster shuts down.
    pub shuts_down: bool,
    /// The running instances of the services with a promoted role.
    pub replicas: Vec<ReplicaStatus>,
}

/// Status of an instance of a service with a promoted role.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaStatus {
    /// The service.
    pub service: ServiceName,
    /// The node.
    pub node: NodeName,
    /// Whether the instance is promoted.
    pub is_promoted: bool,
    /// Its score.
    pub score: Option<i64>,
    /// Whether its score stands still, although that of the primary has risen.
    pub is_stalled: bool,
    /// Whether it may have missed writes or has lost data, and has yet to catch up.
    pub is_out_of_sync: bool,
}

/// Status of a member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeRecoveryStatus {
    /// Name of the node.
    pub name: NodeName,
    /// The reason for the drain, if the node is drained.
    pub drained: Option<String>,
    /// The participants on the node.
    pub participants: Vec<ParticipantReport>,
}

/// Status of an instance.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnitStatus {
    /// The instance.
    pub slot: Slot,
    /// The node.
    pub node: NodeName,
    /// Whether the instance is to run on this node.
    pub wanted: bool,
    /// The status of the instance; none if the node has not started it.
    pub report: Option<UnitReport>,
}

/// A node, instance or participant that the current stage waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wait {
    /// The level; none before the first level.
    pub level: Option<u32>,
    /// The node.
    pub node: NodeName,
    /// The instance or participant; empty if the node itself has not answered.
    pub subject: String,
    /// The current action, as text.
    pub reason: String,
}

/// The assumptions of a forecast.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ForecastScenario {
    /// Members that are assumed to be gone.
    pub gone: BTreeSet<NodeName>,
    /// Nodes that are assumed to be drained.
    pub drained: BTreeSet<NodeName>,
    /// The catalog that is assumed; none for the current one.
    pub catalog: Option<Catalog>,
}

/// A start, stop, move or restart of an instance that a forecast expects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlannedChange {
    /// The instance.
    pub slot: Slot,
    /// The node that the instance would leave. None if no stop is expected: the instance has no node now, or `reason`
    /// says that it may still run on a lost node or runs on in a halted change.
    pub from: Option<NodeName>,
    /// The node on which the instance would run; none if it would run nowhere.
    pub to: Option<NodeName>,
    /// The reason why the instance restarts, waits, or can run nowhere.
    pub reason: String,
}

impl Primary {
    pub(super) fn status(&self, now: Instant) -> RecoveryStatus {
        let node_status = |(name, node_status): (&NodeName, &super::primary::MemberRecord)| NodeRecoveryStatus {
            name: name.clone(),
            drained: self.catalog.drained.get(name).cloned(),
            participants: node_status.participants.clone(),
        };
        let services = &self.catalog.services;
        RecoveryStatus {
            epoch: self.epoch,
            stage: self.stage,
            age: now.since(self.started_at),
            duration: self.recovered_at.map(|at| at.since(self.started_at)),
            catalog: self.catalog.revision,
            levels: self.levels.clone(),
            nodes: self.members.iter().map(node_status).collect(),
            units: self.unit_statuses(),
            unplaced: self.unplaced(),
            standby: services.keys().filter(|name| self.lacks_ticket(name)).cloned().collect(),
            blocked: self.blocked.clone().into_iter().collect(),
            waits: self.waits(),
            queued: self.rollouts.queued.clone(),
            halted: self.rollouts.halted.keys().cloned().collect(),
            fencing: self.fence_status(),
            shuts_down: self.shuts_down,
            replicas: self.replica_statuses(),
        }
    }

    /// Whether a service needs a ticket that this cluster lacks. Then another site runs the service, or no site does.
    pub(super) fn lacks_ticket(&self, service: &ServiceName) -> bool {
        self.missing_ticket(service).is_some()
    }

    /// Returns the ticket of a service, if this cluster does not have it.
    pub(super) fn missing_ticket(&self, service: &ServiceName) -> Option<&ServiceName> {
        self.catalog.services.get(service)?.ticket.as_ref().filter(|ticket| !self.has_ticket(ticket))
    }

    fn unplaced(&self) -> Vec<(Slot, Vec<(NodeName, Obstacle)>)> {
        let mut remaining = MAX_OBSTACLES;
        let truncated = |(slot, obstacles): (&Slot, &Arc<[(NodeName, Obstacle)]>)| {
            let truncated: Vec<_> = obstacles.iter().take(remaining).cloned().collect();
            remaining -= truncated.len();
            (slot.clone(), truncated)
        };
        self.placement.unplaced.iter().map(truncated).collect()
    }

    fn unit_statuses(&self) -> Vec<UnitStatus> {
        let mut statuses: BTreeMap<(Slot, NodeName), UnitStatus> = BTreeMap::new();
        for (slot, node) in &self.placement.units {
            let unit = UnitStatus { slot: slot.clone(), node: node.clone(), wanted: true, report: None };
            statuses.insert((slot.clone(), node.clone()), unit);
        }
        for (name, member) in &self.members {
            for report in member.units.values() {
                let (slot, node) = (report.slot.clone(), name.clone());
                let new = UnitStatus { slot: slot.clone(), node: node.clone(), wanted: false, report: None };
                statuses.entry((slot, node)).or_insert(new).report = Some(self.report_with_reason(report, name));
            }
        }
        let is_finished = |unit: &&mut UnitStatus| unit.wanted && self.catalog.is_finished(&unit.slot, &unit.node);
        for unit in statuses.values_mut().filter(is_finished) {
            unit.report = Some(self.finished_report(&unit.slot));
        }
        statuses.into_values().collect()
    }

    /// Returns a report with the reason that only the primary knows.
    fn report_with_reason(&self, report: &UnitReport, node: &NodeName) -> UnitReport {
        let slot = &report.slot;
        let duty = self
            .catalog
            .fencing
            .duties
            .get(slot)
            .filter(|duty| report.state == UnitState::Claiming && duty.holder.name != *node);
        let reason = match (duty, duty.and_then(|_| claims::path(slot))) {
            _ if report.state == UnitState::Ready
                && let Some(reason) = self.handover_wait(slot, node).or_else(|| self.catch_up_wait(slot, node)) =>
            {
                if report.reason.is_empty() {
                    reason
                } else {
                    alloc::format!("{reason}; {}", report.reason)
                }
            }
            _ if report.safety.is_stuck
                && let Some(wait) = self.fence_wait(node) =>
            {
                let cause = if report.reason.is_empty() { "its stop_timeout is over" } else { &report.reason };
                alloc::format!("{cause}; {wait}")
            }
            _ if self.rollouts.queued.contains(&(slot.clone(), node.clone())) => {
                match self.rollouts.halted.get(&slot.service) {
                    Some(failed) if failed.service == slot.service => {
                        String::from("runs on unchanged, since the change has halted")
                    }
                    Some(failed) => alloc::format!("runs on unchanged, since {failed:?} is not ready"),
                    None => String::from("waits for its turn in a rolling change"),
                }
            }
            _ if !report.state.is_live()
                && let Some(reason) = self.election_wait(slot, node) =>
            {
                reason
            }
            (Some(duty), Some(path))
                if duty.kind == DutyKind::Manual && !self.members.contains_key(&duty.holder.name) =>
            {
                alloc::format!("{AWAITS_OPERATOR} (see `quorate free {path}`)")
            }
            (Some(duty), _) if duty.kind != DutyKind::Timed => {
                alloc::format!("it may still run on {}", duty.holder.name)
            }
            _ if report.state == UnitState::Claiming
                && let Some(reason) = self.record_obstacle(slot, node) =>
            {
                reason
            }
            _ if report.in_maintenance && self.lacks_replica(slot, node) => {
                String::from("its instance has ended, and no other one is promoted before `quorate maintenance off`")
            }
            _ if is_unmanaged(&self.catalog, report, node) => {
                alloc::format!("{}; it stays as it is until `quorate maintenance off`", report.reason)
            }
            _ if report.safety.is_stray && report.state == UnitState::Starting => {
                self.start_obstacle(slot, node).unwrap_or_else(|| report.reason.clone())
            }
            _ if report.state == UnitState::Ready && self.catalog.drained.contains_key(node) => {
                let reason = self.restart_obstacle(&slot.service);
                reason.map_or_else(
                    || report.reason.clone(),
                    |reason| alloc::format!("it could start nowhere else while {reason}"),
                )
            }
            _ => report.reason.clone(),
        };
        UnitReport { reason, ..report.clone() }
    }

    /// The status of a finished task (a run-once service), whether or not its processes have ended.
    fn finished_report(&self, slot: &Slot) -> UnitReport {
        UnitReport {
            slot: slot.clone(),
            version: self.catalog.services.get(&slot.service).map_or(0, |service| service.version),
            generation: 0,
            level: self.level_of(&slot.service),
            state: UnitState::Ready,
            tries: 0,
            late: false,
            // Nothing is left of the task that needs its agent.
            in_maintenance: true,
            unattended: true,
            token: None,
            ticket: None,
            reason: String::from("task completed"),
            safety: <_>::default(),
        }
    }

    /// For each service, how many instances should run and are not ready. A task is not ready while it runs, so a running
    /// task counts only after it has failed too often.
    pub(super) fn not_ready(&self) -> BTreeMap<ServiceName, usize> {
        let keeps_failing = |slot: &Slot, tries: u32| {
            let mut reports = self.members.values().filter_map(|member| member.units.get(slot));
            reports.any(|unit| unit.tries > tries)
        };
        let is_healthy = |slot: &Slot, node: &NodeName| {
            let service = self.catalog.services.get(&slot.service);
            let is_running_task = || {
                service.is_some_and(|service_def| service_def.task && !keeps_failing(slot, service_def.restart.tries))
            };
            let state = self.members.get(node).and_then(|member| member.units.get(slot)).map(|unit| unit.state);
            state == Some(UnitState::Ready)
                || state == Some(UnitState::Starting) && is_running_task()
                || self.catalog.is_finished(slot, node)
        };
        let mut counts: BTreeMap<ServiceName, usize> =
            self.catalog.services.keys().map(|name| (name.clone(), 0)).collect();
        let placed = self.placement.units.iter().filter(|(slot, node)| !is_healthy(slot, node)).map(|(slot, _)| slot);
        let unplaced = self.placement.unplaced.keys().filter(|slot| !self.lacks_ticket(&slot.service));
        for slot in placed.chain(unplaced) {
            *counts.entry(slot.service.clone()).or_default() += 1;
        }
        counts
    }

    pub(super) fn failed_stops(&self) -> BTreeSet<ServiceName> {
        let units = self.members.values().flat_map(|member| member.units.values());
        units.filter(|unit| unit.safety.is_stuck).map(|unit| unit.slot.service.clone()).collect()
    }

    fn waits(&self) -> Vec<Wait> {
        let mut waits = Vec::new();
        for (name, member) in &self.members {
            if !member.has_reported {
                let (subject, reason) = (String::new(), String::from("no status report yet"));
                waits.push(Wait { level: None, node: name.clone(), subject, reason });
            }
            for participant in member.participants.iter().filter(|participant| !participant.isolated) {
                waits.extend(self.participant_wait(name, participant));
            }
        }
        if let Stage::Level(level) = self.stage {
            for (slot, node) in self.pending_takeovers().filter(|(slot, _)| self.level_of(&slot.service) == level) {
                let reason = String::from("runs on, and waits for its lock after the maintenance");
                waits.push(Wait { level: Some(level), node: node.clone(), subject: slot.to_string(), reason });
            }
            let (settled, rolling) = (self.settled_services(), self.rollouts.active().collect::<BTreeSet<_>>());
            let unfinished = self
                .placement
                .units
                .iter()
                .filter(|(slot, _)| {
                    self.level_of(&slot.service) == level
                        && (!settled.contains(&slot.service) || rolling.contains(&slot.service))
                })
                .filter(|(slot, node)| !self.is_finished(slot, node));
            for (slot, node) in unfinished {
                let report = self.members.get(node).and_then(|member| member.units.get(slot));
                let reason = self
                    .start_obstacle(slot, node)
                    .or_else(|| Some(describe_action(&self.report_with_reason(report?, node))));
                let reason = reason.unwrap_or_else(|| String::from("start requested"));
                waits.push(Wait { level: Some(level), node: node.clone(), subject: slot.to_string(), reason });
            }
        }
        waits
    }

    fn participant_wait(&self, node: &NodeName, participant: &ParticipantReport) -> Option<Wait> {
        let (level, reason) = match (self.stage, participant.phase) {
            (Stage::Prepare, Phase::Prepare) if !participant.done => (None, "not confirmed as stopped yet"),
            (Stage::Level(level), Phase::Prepare | Phase::Recover)
                if self.participant_level(participant) == level
                    && !(participant.phase == Phase::Recover && participant.done) =>
            {
                (Some(level), "recovers")
            }
            (Stage::Resume, Phase::Recover) => (None, "resume requested"),
            (Stage::Resume, Phase::Resume) if !participant.done => (None, "not confirmed as resumed yet"),
            _ => return None,
        };
        Some(Wait { level, node: node.clone(), subject: participant.name.to_string(), reason: String::from(reason) })
    }

    /// Checks that an instance can be moved to a node, and would stay there.
    pub(super) fn check_move(&self, slot: &Slot, node: &NodeName) -> Result<(), DirectiveError> {
        let service = self.catalog.services.get(&slot.service).ok_or(DirectiveError::Unknown)?;
        if !self.members.contains_key(node) {
            return Err(DirectiveError::NotMember);
        }
        if !self.catalog.is_wanted(&slot.service) {
            return Err(DirectiveError::Stopped);
        }
        if let Some(reason) = self.replica_move_obstacle(slot, node) {
            return Err(DirectiveError::RoleObstacle(reason));
        }
        let (mut facts, at) = (self.facts(), (slot.clone(), node.clone()));
        facts.immobile.clear();
        facts.recent_failures.retain(|(_, at)| at != node);
        facts.failed.retain(|(other, at), _| at != node || !self.catalog.is_same_or_later_member(other, &slot.service));
        if let Some((SiteProblem::NoNode, reason)) = facts.site_problems.remove(&(slot.service.clone(), node.clone())) {
            return Err(DirectiveError::Obstacle(Obstacle::Site(reason)));
        }
        facts.moves.insert(slot.clone(), node.clone());
        let placement = place(&self.catalog, &self.levels, &facts);
        match placement.unplaced.get(slot).map(AsRef::as_ref) {
            Some([(lost, Obstacle::Unfenced | Obstacle::Unconfirmed)]) => {
                return Err(DirectiveError::Unfenced(lost.clone()));
            }
            Some([(_, Obstacle::Maintenance)]) => return Err(DirectiveError::Obstacle(Obstacle::Maintenance)),
            _ => {}
        }
        // Refuse if the instance would stop, and then wait for an absent node to be fenced or confirmed (U9).
        let mut doubtful =
            self.catalog.fencing.unaccounted_nodes(&slot.service).filter(|node| !self.members.contains_key(*node));
        if let Some(lost) =
            doubtful.next().filter(|_| self.catalog.slots_needing_proof().any(|other_slot| other_slot == *slot))
        {
            return Err(DirectiveError::Unfenced(lost.clone()));
        }
        let would_return = match self.catalog.first_member(service) {
            Some(first) if first.name != service.name => DirectiveError::Follows(first.name.clone()),
            _ => DirectiveError::WouldReturn,
        };
        if !placement.units.contains(&at) {
            // Place again with all other nodes excluded, to learn the obstacle on that node.
            facts.hosts.iter_mut().filter(|host| host.name != *node).for_each(|host| host.leaving = true);
            let placement = place(&self.catalog, &self.levels, &facts);
            let mut obstacles = placement.unplaced.get(slot).into_iter().flat_map(|obstacles| obstacles.iter());
            let unplaced = obstacles.find(|(name, _)| name == node);
            return Err(match unplaced {
                Some((_, obstacle)) => DirectiveError::Obstacle(obstacle.clone()),
                None if placement.units.contains(&at) => would_return,
                None if placement.units.iter().any(|(other, _)| other == slot) => {
                    DirectiveError::Obstacle(Obstacle::Maintenance)
                }
                None => DirectiveError::Unknown,
            });
        }
        facts.moves.clear();
        facts.running = placement.units;
        let after = place(&self.catalog, &self.levels, &facts);
        if after.units.contains(&at) && service.is_exclusive() { Ok(()) } else { Err(would_return) }
    }
}

/// The current action of an instance, as text.
fn describe_action(report: &UnitReport) -> String {
    let state = match report.state {
        UnitState::Waiting => "waits",
        UnitState::Claiming if report.token.is_some() => "waits",
        UnitState::Claiming => "waits for its lock",
        UnitState::Starting => "starts",
        UnitState::Ready => "still runs with the earlier definition",
        UnitState::Backoff => "failed, and is started again",
        UnitState::Stopping => "is stopping",
        UnitState::Frozen => "is frozen",
        UnitState::Failed => "keeps failing, and is retried",
    };
    if report.reason.is_empty() { String::from(state) } else { alloc::format!("{state}: {}", report.reason) }
}
