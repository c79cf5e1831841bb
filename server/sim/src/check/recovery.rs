//! Checkers of recovery. They use the orders and actions of the members and the actions of their runners. Of the
//! primary they use only its placement.
//!
//! **R1.** No service starts in an epoch before all members of the view knew the grant, all participants had stopped,
//! and all its dependencies had been finished in this epoch, at one moment. An instance is finished when its member and
//! its runner saw it ready while the member followed the grant, when it has failed, or when it exceeded its time limit.
//! A service with a level of its own depends on everything on lower levels, and so does a participant. Instances that
//! the primary did not want at that moment do not count, and neither do participants that were isolated or have left.
//! The checker searches for this moment after each step of the primary, which is before the orders arrive anywhere. No
//! service starts in an epoch in which its requirements were never ready. After a member has left a view, nothing
//! starts there on orders of the view's grant.
//!
//! Claims about the *current* state would not be sound: an instance that was ready a moment ago may have died
//! unnoticed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_core::{
    Node,
    database::catalog::{Catalog, MAX_SERVICES},
    recovery::{MAX_PARTICIPANTS, ParticipantCall, RecoveryStatus, UnitStatus},
    types::{Epoch, NodeName, ServiceName, Slot, Token, service::Service},
    wire::{Phase, UnitState},
};

use super::Checkers;
use crate::host::{Host, Time, number};

/// The start of a service instance on a host.
#[derive(Clone, Debug)]
pub struct Launch {
    /// The host.
    pub host: usize,
    /// The instance.
    pub slot: Slot,
    /// The definition of its service.
    pub service: Arc<Service>,
    /// The fencing token under which it may run.
    pub token: Option<Token>,
    /// The epoch of the grant.
    pub epoch: Epoch,
}

/// The checker state for services and participants.
#[derive(Clone, Debug, Default)]
pub struct RecoveryChecker {
    members: Vec<HostRecord>,
    /// The instances that have just started, and the participants that were just ordered to recover.
    unchecked: Vec<StartRecord>,
    /// The hosts that know each grant.
    reported: BTreeMap<Epoch, BTreeSet<usize>>,
    /// The instances that were ready in each epoch, with their host and version.
    ready: BTreeSet<(Epoch, Slot, usize, u64)>,
    /// For each epoch, the level up to which everything may have started.
    open_level: BTreeMap<Epoch, u32>,
    /// The last placement that a primary reported.
    last_status: Option<RecoveryStatus>,
    /// Services that were allowed to start, because all their dependencies had been finished.
    startable: BTreeSet<(Epoch, ServiceName)>,
    /// Instances that have failed and, to their agent's knowledge, were not ready since. The value is whether the
    /// runner has reported them ready again.
    failed: BTreeMap<(usize, Slot), bool>,
    /// Instances that were ordered to stop, and were not ready since.
    stopped: BTreeSet<(usize, Slot)>,
    /// Tasks that have completed at least once.
    finished: BTreeSet<ServiceName>,
    /// The start deadline of the latest run of each instance.
    deadlines: BTreeMap<(usize, Slot), Time>,
    /// The highest token of each instance, with the host and the agent start that held it.
    tokens: BTreeMap<Slot, (Token, usize, u64)>,
    participants: BTreeMap<usize, ParticipantRecord>,
    /// Coverage counters, which show that the run exercised recovery.
    pub coverage: RecoveryCoverage,
}

/// Coverage counters of recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecoveryCoverage {
    /// Services that were started.
    pub launches: u64,
    /// Participants that were ordered to recover.
    pub calls: u64,
    /// Participants that were isolated.
    pub isolated: u64,
}

/// The checker's record of one host.
#[derive(Clone, Debug, Default)]
struct HostRecord {
    starts: u64,
    /// The epoch of the grant that the host follows.
    epoch: Option<Epoch>,
    /// Orders of this grant or an earlier one are void.
    left_epoch: Epoch,
    /// Whether its instances have changed.
    changed: bool,
    /// The instances that have reported readiness, with their versions.
    reported_ready: BTreeSet<(Slot, u64)>,
    /// The revision of its last decision, if it is the primary.
    revision: Option<(Epoch, u64)>,
    /// Instances that had failed before this start. Until the host follows a grant, other nodes still see them as
    /// failed.
    failed: BTreeSet<Slot>,
}

/// The checker's record of a participant.
#[derive(Clone, Debug, Default)]
struct ParticipantRecord {
    host: usize,
    last_order: Option<(Epoch, Phase)>,
    done: bool,
    isolated: bool,
    prepared: BTreeSet<Epoch>,
    recovered: BTreeSet<Epoch>,
    /// The epochs in which recovery did not have to wait for this participant.
    excused: BTreeSet<Epoch>,
}

#[derive(Clone, Debug)]
struct StartRecord {
    description: String,
    level: u32,
    /// The service, or `None` for a participant.
    service: Option<ServiceName>,
    epoch: Epoch,
    requires: Vec<ServiceName>,
    /// A violation that is evident from the start itself.
    fault: Option<&'static str>,
}

impl RecoveryChecker {
    /// Returns the state for a new run.
    #[must_use]
    pub fn new(hosts: usize) -> Self {
        Self { members: vec![HostRecord::default(); hosts], ..Self::default() }
    }

    /// Records the start of an agent. A seat that has moved keeps its state.
    pub(super) fn on_start(&mut self, time: Time, host: usize, moved: bool) {
        if moved {
            let member = &mut self.members[host];
            (member.epoch, member.revision, member.changed) = (None, None, true);
            return;
        }
        let HostRecord { starts, left_epoch: left, epoch: host_epoch, failed: before, .. } =
            std::mem::take(&mut self.members[host]);
        let late = self.deadlines.iter().filter(|(_, due)| **due <= time).map(|(at, _)| at);
        let failed = self.failed.keys().chain(late).filter(|(at, _)| *at == host);
        // After a start that no node has noticed, the others still have their earlier knowledge.
        let unnoticed = before.into_iter().filter(|_| host_epoch.is_none());
        let failed = failed.map(|(_, slot)| slot.clone()).chain(unnoticed).collect();
        self.failed.retain(|(at, _), _| *at != host);
        self.members[host] = HostRecord { starts: starts + 1, left_epoch: left, failed, ..HostRecord::default() };
        self.deadlines.retain(|(at, _), _| *at != host);
    }

    /// Records that an agent leaves its view.
    pub(super) fn left(&mut self, host: usize) {
        let member = &mut self.members[host];
        member.left_epoch = member.left_epoch.max(member.epoch.unwrap_or_default());
    }

    /// Records that an agent has published a change of an instance.
    pub(super) fn on_unit_change(&mut self, host: usize) {
        self.members[host].changed = true;
    }

    /// Records that a process has reported readiness.
    pub fn on_ready(&mut self, host: usize, slot: &Slot, version: u64) {
        self.members[host].reported_ready.insert((slot.clone(), version));
        if let Some(is_ready_again) = self.failed.get_mut(&(host, slot.clone())) {
            *is_ready_again = true;
        }
    }

    /// Records that a process has exited on its own, or is unhealthy.
    pub fn failed(&mut self, host: usize, slot: &Slot) {
        self.failed.insert((host, slot.clone()), false);
    }

    /// Records that an agent stops a process.
    pub fn stopped(&mut self, host: usize, slot: &Slot) {
        self.stopped.insert((host, slot.clone()));
    }

    /// Records the start of a service.
    pub fn on_launch(&mut self, time: Time, launch: Launch) {
        let Launch { host, slot, service, token, epoch } = launch;
        // Clocks differ.
        let due = time + service.start_timeout / 10 * 9;
        if self.deadlines.insert((host, slot.clone()), due).is_some_and(|before| before <= time) {
            self.failed(host, &slot);
        }
        self.coverage.launches += 1;
        let starts = self.members[host].starts;
        let mut fault = (epoch <= self.members[host].left_epoch).then_some("by orders that are void");
        if token.is_some() != service.is_exclusive() {
            fault = Some("without a token, or with one that it does not need");
        } else if let Some(token) = token {
            let known = self.tokens.entry(slot.clone()).or_insert((token, host, starts));
            if token < known.0 || token == known.0 && (known.1, known.2) != (host, starts) {
                fault = Some("with a token that is not higher than the one before");
            }
            *known = (token, host, starts);
        }
        let description = format!("n{host} starts {slot} with {token:?} in epoch {epoch}");
        let (level, requires, service) = (service.level, service.requires.clone(), Some(service.name.clone()));
        self.unchecked.push(StartRecord { description, level, service, epoch, requires, fault });
    }

    /// Records that a participant has joined.
    pub fn on_join(&mut self, number: usize, host: usize) {
        let epoch = self.members[host].epoch;
        let participant = self.participants.entry(number).or_default();
        participant.host = host;
        // The checker cannot always distinguish the participant from its earlier connection.
        participant.excused.extend(epoch);
        (participant.last_order, participant.done, participant.isolated) = (None, false, false);
    }

    /// Records that a participant has left.
    pub fn on_leave(&mut self, number: usize) {
        let epoch = self.participant_epoch(number);
        self.participants.entry(number).or_default().excused.extend(epoch);
    }

    fn participant_epoch(&self, number: usize) -> Option<Epoch> {
        self.participants.get(&number).and_then(|participant| self.members[participant.host].epoch)
    }

    /// Records an agent's call to a participant.
    pub fn on_call(
        &mut self,
        number: usize,
        host: usize,
        level: u32,
        requires: &[ServiceName],
        call: &ParticipantCall,
    ) {
        let host_epoch = self.members[host].epoch;
        let left = self.members[host].left_epoch;
        let participant = self.participants.entry(number).or_default();
        participant.host = host;
        match *call {
            ParticipantCall::Phase { epoch, phase } => {
                let has_stopped =
                    participant.done && participant.last_order.is_some_and(|(_, ordered)| ordered == Phase::Prepare);
                if has_stopped {
                    participant.prepared.insert(epoch);
                }
                // A participant that has stopped has nothing to do when it is ordered to stop again.
                participant.done = has_stopped && phase == Phase::Prepare;
                (participant.last_order, participant.isolated) = (Some((epoch, phase)), false);
                if phase != Phase::Prepare {
                    self.coverage.calls += 1;
                    let description =
                        format!("n{host} tells program {number} of level {level}: {phase:?} in epoch {epoch}");
                    let level = if phase == Phase::Recover { level } else { u32::MAX };
                    let fault = (epoch <= left).then_some("by orders that are void");
                    let requires = requires.to_vec();
                    self.unchecked.push(StartRecord { description, level, service: None, epoch, requires, fault });
                }
            }
            ParticipantCall::Isolated { .. } => {
                self.coverage.isolated += 1;
                participant.isolated = true;
                participant.excused.extend(host_epoch);
            }
        }
    }

    /// Records that a participant has completed a phase.
    pub fn on_ack(&mut self, number: usize, epoch: Epoch, phase: Phase) {
        let host_epoch = self.participant_epoch(number);
        let Some(participant) = self.participants.get_mut(&number) else { return };
        // The participant may answer the previous agent while this one does not run.
        if participant.last_order.is_none() && phase == Phase::Prepare {
            participant.last_order = Some((epoch, phase));
        }
        if participant.last_order != Some((epoch, phase)) {
            return;
        }
        participant.done = true;
        match phase {
            Phase::Prepare => participant.prepared.extend(host_epoch),
            Phase::Recover => drop(participant.recovered.insert(epoch)),
            Phase::Resume => {}
        }
    }

    /// Records that a member follows a new grant.
    fn on_grant(&mut self, host: usize, epoch: Epoch) {
        self.reported.entry(epoch).or_default().insert(host);
        for participant in self.participants.values_mut().filter(|participant| participant.host == host) {
            if participant.done && participant.last_order.is_some_and(|(_, phase)| phase == Phase::Prepare) {
                participant.prepared.insert(epoch);
            }
            if participant.isolated {
                participant.excused.insert(epoch);
            }
        }
    }

    /// The level up to which everything may start, and the services that may start, according to the actions of the
    /// members and the placement of the primary; none before all members know the grant and all participants have
    /// stopped.
    fn start_limits(&self, time: Time, status: &RecoveryStatus, catalog: &Catalog) -> Option<(u32, Vec<ServiceName>)> {
        let epoch = status.epoch;
        let informed = self.reported.get(&epoch)?;
        if !status.nodes.iter().all(|post| informed.contains(&number(&post.name))) {
            return None;
        }
        let done = self.finished_services(time, status, catalog);
        let is_down =
            |dependency: &ServiceName, node: &NodeName| self.is_down(status, catalog, &done, dependency, node);
        let level = |name: &ServiceName| status.levels.get(name).copied().unwrap_or_default();
        let mut floor = u32::MAX;
        for (node, report) in
            status.nodes.iter().flat_map(|post| post.participants.iter().map(move |report| (&post.name, report)))
        {
            let participant = self.participants.get(&(report.id as usize))?;
            if participant.excused.contains(&epoch) {
                continue;
            }
            if !participant.prepared.contains(&epoch) {
                return None;
            }
            if !participant.recovered.contains(&epoch)
                && !report.requires.iter().any(|dependency| is_down(dependency, node))
            {
                let required = report.requires.iter().map(|dependency| level(dependency) + 1);
                floor = floor.min(required.max().unwrap_or_default().max(report.level));
            }
        }
        let open = catalog.services.keys().filter(|name| !done.contains(*name)).map(level);
        let startable = catalog
            .services
            .values()
            .filter(|service| service.dependencies().all(|dependency| done.contains(dependency)));
        Some((open.fold(floor, u32::min), startable.map(|service| service.name.clone()).collect()))
    }

    /// Returns the services that recovery no longer has to wait for.
    fn finished_services(&self, time: Time, status: &RecoveryStatus, catalog: &Catalog) -> BTreeSet<ServiceName> {
        let mut order: Vec<&Arc<Service>> = catalog.services.values().collect();
        order.sort_by_key(|service| status.levels.get(&service.name));
        let mut done = BTreeSet::new();
        for service in order {
            let is_done = |unit: &&UnitStatus| {
                let at = (number(&unit.node), unit.slot.clone());
                let member = self.members.get(at.0);
                let had_failed = member.is_some_and(|member| member.epoch.is_none() && member.failed.contains(&at.1));
                let is_late = self.failed.contains_key(&at) || self.deadlines.get(&at).is_some_and(|due| *due <= time);
                let lacks = |dependency| self.is_down(status, catalog, &done, dependency, &unit.node);
                // An instance in maintenance keeps its old definition.
                let in_maintenance = unit.report.as_ref().is_some_and(|report| report.in_maintenance);
                let waits = !self.is_ready(status, catalog, unit) && !is_late && !had_failed && !in_maintenance;
                !waits || service.requires.iter().any(lacks)
            };
            let mut units = status.units.iter().filter(|unit| unit.wanted && unit.slot.service == service.name);
            if units.all(|unit| is_done(&unit)) {
                done.insert(service.name.clone());
            }
        }
        done
    }

    fn is_ready(&self, status: &RecoveryStatus, catalog: &Catalog, unit: &UnitStatus) -> bool {
        let version = catalog.services.get(&unit.slot.service).map_or(0, |service| service.version);
        catalog.is_finished(&unit.slot, &unit.node)
            || status.queued.iter().any(|(slot, _)| *slot == unit.slot)
            || self.ready.contains(&(status.epoch, unit.slot.clone(), number(&unit.node), version))
    }

    /// Whether a service is down for a node: recovery no longer waits for it, and it either does not serve the node or
    /// ends soon because one of its own requirements is down.
    fn is_down(
        &self,
        status: &RecoveryStatus,
        catalog: &Catalog,
        done: &BTreeSet<ServiceName>,
        dependency: &ServiceName,
        node: &NodeName,
    ) -> bool {
        let Some(service) = catalog.services.get(dependency) else { return true };
        let mut requires = service.requires.iter();
        done.contains(dependency)
            && (!self.serves(status, catalog, dependency, node)
                || requires.any(|next| self.is_down(status, catalog, done, next, node)))
    }

    /// Whether a service serves a node: the relevant instance has been ready, has neither failed nor been stopped
    /// since, and the primary knows that it is ready.
    fn serves(&self, status: &RecoveryStatus, catalog: &Catalog, dependency: &ServiceName, node: &NodeName) -> bool {
        let units = || status.units.iter().filter(|unit| unit.wanted && unit.slot.service == *dependency);
        let is_up = |unit: &UnitStatus| {
            let at = (number(&unit.node), unit.slot.clone());
            let is_known = unit.report.as_ref().is_some_and(|report| report.state == UnitState::Ready);
            let is_known = is_known || catalog.is_finished(&unit.slot, &unit.node);
            let has_ended = self.failed.contains_key(&at) || self.stopped.contains(&at);
            is_known && !has_ended && self.is_ready(status, catalog, unit)
        };
        match units().find(|unit| unit.node == *node) {
            Some(unit) => is_up(unit),
            None => units().any(is_up),
        }
    }

    /// Checks the starts and calls since the last check, and returns the first violation.
    fn check_starts(&mut self) -> Option<(&'static str, String)> {
        for record in std::mem::take(&mut self.unchecked) {
            let StartRecord { description, level, service, epoch, requires, fault } = record;
            if let Some(fault) = fault {
                let invariant = if fault.contains("token") { "S1" } else { "R1" };
                return Some((invariant, format!("{description}, {fault}")));
            }
            let open = self.open_level.get(&epoch);
            if open.is_none_or(|open| *open < level) {
                return Some(("R1", format!("{description} on level {level}, where only {open:?} was reached")));
            }
            if service.is_some_and(|service| !self.startable.contains(&(epoch, service))) {
                return Some(("R1", format!("{description} before all that it depends on was ready")));
            }
            let was_ready = |dependency: &&ServiceName| {
                let mut ready = self.ready.iter();
                self.finished.contains(*dependency)
                    || ready.any(|(at, slot, ..)| *at == epoch && slot.service == **dependency)
            };
            if let Some(dependency) = requires.iter().find(|dependency| !was_ready(dependency)) {
                return Some(("R1", format!("{description}, where {dependency}, which it requires, was never ready")));
            }
        }
        None
    }
}

impl Checkers {
    /// Notes a forced switchover. In its epoch, the role need not wait for replicas that start.
    pub fn on_forced_switchover(&mut self, epoch: Epoch, role: ServiceName) {
        self.recovery.startable.insert((epoch, role));
    }

    /// Checks recovery after every event of a run with services.
    pub fn check_recovery(&mut self, time: Time, host: usize, hosts: &[Host], catalogs: &BTreeMap<u64, Arc<Catalog>>) {
        let Some(node) = &hosts[host].node else { return self.recovery.unchecked.clear() };
        let recovery = node.recovery_layer();
        let epoch = recovery.stage().map(|(epoch, _)| epoch);
        if self.recovery.members[host].epoch != epoch {
            let member = &mut self.recovery.members[host];
            (member.epoch, member.changed) = (epoch, true);
            if let Some(epoch) = epoch {
                self.recovery.on_grant(host, epoch);
            }
        }
        if std::mem::take(&mut self.recovery.members[host].changed) {
            self.check_units(time, host, node, epoch);
        }
        let revision = recovery.revision();
        if self.recovery.members[host].revision != revision {
            let before = std::mem::replace(&mut self.recovery.members[host].revision, revision);
            if let Some(status) = recovery.status(hosts[host].now(time).at) {
                let skips = match (before, revision) {
                    (Some((epoch, previous)), Some((now, next))) => epoch == now && next > previous + 1,
                    _ => false,
                };
                if let Some(placed) = self.recovery.last_status.take().filter(|_| skips) {
                    // Of several decisions in one step, some may rest on the placement before it.
                    self.check_primary(time, &placed, catalogs);
                }
                self.check_primary(time, &status, catalogs);
                self.recovery.last_status = Some(status);
            }
        }
        if let Some((invariant, description)) = self.recovery.check_starts() {
            self.fail(time, invariant, description);
        }
    }

    fn check_units(&mut self, time: Time, host: usize, node: &Node, epoch: Option<Epoch>) {
        let units = node.recovery_layer().units();
        // L1.
        if units.len() > 2 * MAX_SERVICES {
            self.fail(time, "L1", format!("n{host} holds {} instances", units.len()));
        }
        let Some(epoch) = epoch else { return };
        for unit in units.into_iter().filter(|unit| unit.state == UnitState::Ready) {
            let at = (host, unit.slot.clone());
            if self.recovery.failed.get(&at) == Some(&true) {
                self.recovery.failed.remove(&at);
            }
            self.recovery.stopped.remove(&at);
            self.recovery.deadlines.remove(&at);
            if self.recovery.members[host].reported_ready.contains(&(unit.slot.clone(), unit.version)) {
                self.recovery.ready.insert((epoch, unit.slot, host, unit.version));
            }
        }
    }

    fn check_primary(&mut self, time: Time, status: &RecoveryStatus, catalogs: &BTreeMap<u64, Arc<Catalog>>) {
        if let Some(post) = status.nodes.iter().find(|post| post.participants.len() > MAX_PARTICIPANTS) {
            let description = format!("{} programs at {} are known", post.participants.len(), post.name);
            self.fail(time, "L1", description);
        }
        let empty = Arc::default();
        let catalog = catalogs.get(&status.catalog).unwrap_or(&empty);
        self.recovery.finished.extend(catalog.finished.keys().map(|(slot, _)| slot.service.clone()));
        if let Some((floor, startable)) = self.recovery.start_limits(time, status, catalog) {
            self.recovery.startable.extend(startable.into_iter().map(|service| (status.epoch, service)));
            let open = self.recovery.open_level.entry(status.epoch).or_default();
            *open = floor.max(*open);
        }
    }
}
