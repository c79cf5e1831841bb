//! Forecasts of a failure, a drain or a change of definitions. They use the same decisions as recovery itself (U9). A
//! *duty* is the durable record that an instance may run on a node. If that node is lost, the instance starts elsewhere
//! only after a timeout, or a *proof* that it has ended: fencing, or a confirmation by an operator.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{Primary, conflicts::Conflict, dependency_order, duties::stop_delays, fencing::with_drift_margin};
use crate::{
    database::{
        catalog::{Catalog, Intent},
        fencing::{Duty, DutyKind},
    },
    recovery::{
        failover_wait::awaits_last_primary,
        placement::{Obstacle, PlacementFacts, TargetPlacement, of_service, place},
        status::{ForecastScenario, PlannedChange},
    },
    types::{
        Duration, NodeName, ServiceName, Slot,
        service::{Count, Failover, InTransition, LossTimes, RoleRules, Service, WithoutQuorum},
    },
};

/// Maximum number of nodes that an explanation names when it says why an instance does not run on them.
const MAX_LISTED_NODES: usize = 16;

/// Returns the worst-case failover time of each single-instance service, counted from when the cluster has quorum
/// without the lost node. Leaves out services that wait for fencing, an operator or the lost node, and their dependents.
#[must_use]
pub fn failover_times(catalog: &Catalog) -> BTreeMap<ServiceName, Duration> {
    let order = dependency_order(catalog, &catalog.levels());
    let delays = stop_delays(order.iter().rev().map(AsRef::as_ref));
    let remote_stops = remote_stop_times(catalog, &order);
    let mut unbounded = BTreeSet::new();
    let mut times = BTreeMap::new();
    for service in order.iter().filter(|service| service.is_exclusive()) {
        if service.failover == Failover::Manual
            || catalog.requires_fencing(service)
            || needs_all_replicas(catalog, service)
            || awaits_last_primary(service)
            || service.dependencies().any(|dependency| unbounded.contains(dependency))
        {
            unbounded.insert(&service.name);
            continue;
        }
        let own_time = match delays.get(&service.name) {
            None if service.loss_time() <= LossTimes::LOCAL.max => service.loss_time() + LossTimes::LOCAL.margin,
            delay => with_drift_margin(service.loss_time() + delay.copied().unwrap_or_default()),
        };
        let time = service
            .dependencies()
            .filter_map(|dependency| times.get(dependency).copied())
            .chain(remote_stops.get(&service.name).copied().filter(|_| service.is_single()))
            .fold(own_time, Duration::max);
        times.insert(service.name.clone(), time);
    }
    times
}

/// Returns whether a service is a role whose `min_ready` counts each of several replicas.
fn needs_all_replicas(catalog: &Catalog, service: &Service) -> bool {
    service.as_role().is_some_and(|(replicas, RoleRules { min_ready, .. })| {
        let count = catalog.services.get(replicas).map(|replicas| replicas.placement.count);
        min_ready > 1 && count == Some(Count::Exactly(min_ready))
    })
}

/// Returns, for each service, the time in which the services that require it stop on other nodes. It starts again only
/// after them.
fn remote_stop_times<'a>(catalog: &Catalog, order: &'a [Arc<Service>]) -> BTreeMap<&'a ServiceName, Duration> {
    let (mut all, mut remote) = (BTreeMap::<_, Duration>::new(), BTreeMap::<_, Duration>::new());
    let first = |service: &Service| catalog.first_member(service).map(|first| first.name.clone());
    for service in order.iter().rev().filter(|service| !service.task) {
        let end = service.stop_timeout.saturating_add(all.get(&service.name).copied().unwrap_or_default());
        let (remote_end, group) = (remote.get(&service.name).copied().unwrap_or_default(), first(service));
        for name in &service.requires {
            let is_local = group.is_some() && catalog.services.get(name).and_then(|other| first(other)) == group;
            for (times, time) in [(&mut all, end), (&mut remote, if is_local { remote_end } else { end })] {
                let longest = times.entry(name).or_default();
                *longest = time.max(*longest);
            }
        }
    }
    remote
}

/// Returns, for each service with fencing, the time in which a lost node may stop it before a device fences the node.
#[must_use]
pub fn fence_waits(catalog: &Catalog) -> BTreeMap<ServiceName, Duration> {
    let order = dependency_order(catalog, &catalog.levels());
    let delays = stop_delays(order.iter().rev().map(AsRef::as_ref));
    let fenced = order.iter().filter(|service| catalog.requires_fencing(service));
    fenced
        .map(|definition| {
            (
                definition.name.clone(),
                definition.loss_time() + delays.get(&definition.name).copied().unwrap_or_default(),
            )
        })
        .collect()
}

impl Primary {
    /// Returns the instances that would move or restart, if the cluster keeps quorum.
    pub(in crate::recovery) fn forecast(&self, scenario: &ForecastScenario) -> Vec<PlannedChange> {
        let mut catalog = scenario.catalog.clone().unwrap_or_else(|| Catalog::clone(&self.catalog));
        catalog.drained.extend(scenario.drained.iter().map(|node| (node.clone(), String::new())));
        catalog.fencing.duties.retain(|_, duty| !scenario.gone.contains(&duty.holder.name));
        let mut simulated = Self { rollouts: <_>::default(), ..self.clone() };
        simulated.set_catalog(Arc::new(catalog));
        simulated.roles.assumes_replicas = scenario.catalog.is_some();
        simulated.members.retain(|node, _| !scenario.gone.contains(node));
        simulated.placement.units.retain(|(_, node)| !scenario.gone.contains(node));
        if !scenario.gone.is_empty() {
            // Drained replicas do not count for a later failover.
            let drained = self.reported_units().filter(|(_, node)| scenario.drained.contains(*node));
            simulated.roles.ending.extend(drained.map(|(unit, node)| (unit.slot.clone(), node.clone())));
        }
        simulated.update_placement();
        for (role, replicas, rules) in self.all_roles() {
            simulated.follow_stranded_members(self.started_at, &role.name, replicas, rules);
        }
        simulated.update_placement();
        let current = place(&self.catalog, &self.levels, &PlacementFacts { immobile: BTreeMap::new(), ..self.facts() });
        let mut changes = placement_diff(
            &self.undo_pending_moves(current, &(&scenario.gone | &scenario.drained)),
            &simulated.final_placement(),
            &simulated.catalog,
        );
        for change in changes.iter_mut().filter(|change| change.to.is_some()) {
            if change.to.as_ref().is_some_and(|node| simulated.catalog.is_finished(&change.slot, node)) {
                change.reason = String::from("it has finished, and does not run again");
            } else if let Some(node) = change.from.as_ref().filter(|node| scenario.gone.contains(*node)) {
                change.reason = self.failover_wait_text(&change.slot, node);
            } else if let Some(reason) =
                change.to.as_ref().and_then(|node| simulated.start_wait_text(&change.slot, node))
            {
                change.reason = reason;
            }
        }
        for change in changes.iter_mut().filter(|change| change.to.is_some()) {
            let name = &change.slot.service;
            let current_obstacle = || self.group_obstacle(name).filter(|_| scenario.catalog.is_none());
            if let Some(reason) = simulated.group_obstacle(name).or_else(current_obstacle) {
                let is_unmoved = change
                    .from
                    .clone()
                    .is_some_and(|node| simulated.placement.units.contains(&(change.slot.clone(), node)));
                change.reason =
                    format!("it starts nowhere while {reason}{}", if is_unmoved { ", so its group stays" } else { "" });
                change.to.take_if(|_| scenario.catalog.is_none());
            } else if let Some(node) = change.to.as_ref().filter(|node| self.lacks_programs(name, node)) {
                let separator = if change.reason.is_empty() { "" } else { "; " };
                change.reason += &format!("{separator}it may fail: its probe misses a program on {node}");
            }
        }
        if scenario.catalog.is_none() {
            self.mark_failing_ticket_moves(&mut changes);
        }
        for change in changes.iter_mut().filter(|change| change.to.is_none()) {
            // A move may be under way, so name the node on which the instance really runs.
            let is_live = |node: &&NodeName| self.is_live_on(&change.slot, node);
            if !self.is_rolling(&change.slot.service) && change.from.as_ref().is_some_and(|node| !is_live(&node)) {
                change.from = self.members.keys().find(is_live).or(change.from.as_ref()).cloned();
            }
            if let Some(duty) =
                self.catalog.fencing.duties.get(&change.slot).filter(|duty| self.reporting_member(duty).is_none())
            {
                change.from = None;
                change.reason += &format!("; but it may still run on {}, which is lost", duty.holder.name);
            }
        }
        let rollouts = if scenario.catalog.is_some() { simulated.find_rollouts() } else { self.rollouts.clone() };
        // A version that fails soon after each start is in `halted` only while it is down, so check `failures` too.
        let is_halted = |name: &ServiceName| rollouts.halted.contains_key(name) || rollouts.failures.contains_key(name);
        for change in changes.iter_mut().filter(|entry| is_halted(&entry.slot.service)) {
            let is_queued_on = |node: &NodeName| {
                !scenario.gone.contains(node) && rollouts.queued.contains(&(change.slot.clone(), node.clone()))
            };
            let Some(node) = change.from.clone().filter(is_queued_on) else { continue };
            if scenario.catalog.is_none() {
                change.reason = format!("not while its change is halted: it runs on unchanged on {node}");
            } else if change.to.is_none() {
                change.from = None;
                change.reason += &format!("; so the change halts, and it runs on unchanged on {node}");
            }
        }
        changes.extend(simulated.forecast_restarts(!scenario.gone.is_empty()));
        changes
    }

    /// Returns the placement after the unplaced instances have stopped. Their groups may move only then.
    fn final_placement(&self) -> TargetPlacement {
        let mut facts = PlacementFacts { immobile: BTreeMap::new(), ..self.facts() };
        loop {
            let (placement, count_before) = (place(&self.catalog, &self.levels, &facts), facts.running.len());
            facts.running.retain(|(slot, _)| !placement.unplaced.contains_key(slot) || self.is_rolling(&slot.service));
            if facts.running.len() == count_before {
                return placement;
            }
        }
    }

    /// Returns whether the instances of a service stop one at a time, and so keep running while they are unplaced.
    fn is_rolling(&self, name: &ServiceName) -> bool {
        self.catalog.services.get(name).is_some_and(|service| service.has_rolling_changes())
    }

    /// Returns the sentence that says which instance a start would wait for; none if an orderly stop ends the wait.
    fn start_wait_text(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let service = self.service_of(slot)?;
        let is_in_group = |other: &Slot| {
            other == slot
                || self.service_of(other).is_some_and(|other_service| self.catalog.share_a_node(service, other_service))
        };
        let stuck = self.reported_units().find(|(unit, _)| unit.safety.is_stuck && is_in_group(&unit.slot));
        let failed_stop =
            stuck.map(|(unit, at)| format!("only after {} has ended on {at}, where it fails to stop", unit.slot));
        failed_stop.or_else(|| {
            self.conflicts(service, slot, node).find_map(|Conflict { slot, duty }| {
                let at = &duty.holder.name;
                if !self.catalog.services.contains_key(&slot.service) {
                    return Some(format!("only after the removed service {slot} is known to have ended"));
                }
                let outlasts_stop = self.unit(slot, at).is_none_or(|unit| unit.safety.is_stuck || unit.in_maintenance);
                outlasts_stop.then(|| format!("only after {slot} has ended on {at}, since it may use the same storage"))
            })
        })
    }

    /// Undoes the planned moves from or to these nodes that have not happened yet, so that the forecast lists them.
    pub(super) fn undo_pending_moves(
        &self,
        mut placement: TargetPlacement,
        nodes: &BTreeSet<NodeName>,
    ) -> TargetPlacement {
        for (unit, node) in self.reported_units().filter(|(unit, _)| unit.state.is_live()) {
            let is_pending_move = |(slot, at): &(Slot, NodeName)| {
                *slot == unit.slot && (nodes.contains(node) || nodes.contains(at)) && !self.is_live_on(slot, at)
            };
            let target =
                of_service(&placement.units, &unit.slot.service).find(|target| is_pending_move(target)).cloned();
            if let Some(target) = target {
                placement.units.remove(&target);
                placement.units.insert((unit.slot.clone(), node.clone()));
            }
        }
        placement
    }

    /// Returns the sentence that says what the failover from a lost node waits for; empty if only for a timeout.
    fn failover_wait_text(&self, slot: &Slot, node: &NodeName) -> String {
        let mut group = self.service_of(slot).into_iter().flat_map(|definition| self.catalog.group_chain(definition));
        let level = self.service_of(slot).map_or(0, |service| service.level);
        let is_manual_on_lower_level = |(other, duty): (&Slot, &Duty)| {
            duty.kind == DutyKind::Manual && duty.holder.name == *node && self.level_of(&other.service) < level
        };
        let is_manual = group.any(|definition| definition.failover == Failover::Manual)
            || self.catalog.fencing.duties.iter().any(is_manual_on_lower_level);
        let blocks_failover = |(other, duty): &(&Slot, &Duty)| {
            let services = self.service_of(slot).zip(self.service_of(other));
            let is_in_fenced_group = services.is_some_and(|(own, other)| {
                self.catalog.share_a_node(own, other) && self.catalog.requires_fencing(own)
            });
            duty.kind != DutyKind::Timed && (*other == slot || duty.holder.name == *node && is_in_fenced_group)
        };
        let duties = &self.catalog.fencing.duties;
        let ends_by_fencing = |slot: &Slot, duty: &Duty| {
            duty.kind == DutyKind::Fencing && (self.would_fence(node) || self.expiry(slot, duty).is_some())
        };
        let blocking = duties.iter().filter(blocks_failover);
        // A duty that only an operator can end decides first, and then the instance's own duty.
        match blocking.max_by_key(|(other, duty)| (duty.kind != DutyKind::Fencing, *other == slot)) {
            Some((slot, duty)) if ends_by_fencing(slot, duty) => format!("after {node} is fenced"),
            None if !is_manual => {
                let needs_proof = |dependency: &&ServiceName| {
                    let duty = duties.get(&Slot { service: (*dependency).clone(), index: 0 });
                    duty.is_some_and(|duty| duty.kind != DutyKind::Timed && duty.holder.name == *node)
                };
                let dependency = self.service_of(slot).and_then(|service| service.dependencies().find(needs_proof));
                dependency.map(|dependency| format!("only after {dependency} has its proof")).unwrap_or_default()
            }
            _ => String::from("only after an operator has confirmed that it has ended"),
        }
    }

    /// Returns the instances that restart in place with an unchanged definition, or whose restart must wait or fails.
    pub(super) fn forecast_restarts(mut self, has_transition: bool) -> Vec<PlannedChange> {
        let services = self
            .catalog
            .services
            .values()
            .filter(|definition| has_transition && definition.in_transition == InTransition::Restart);
        let by_transition: BTreeSet<_> = services.map(|service| service.name.clone()).collect();
        for name in &by_transition {
            *self.generations.entry(name.clone()).or_default() += 1;
        }
        let ending = self.units_to_stop();
        let restart = |(slot, node): &(Slot, NodeName)| {
            let restarts_replica = |role: &&Arc<Service>| {
                role.as_role().is_some_and(|(replicas, _)| of_service(&ending, replicas).any(|(_, at)| at == node))
            };
            let shortage = || self.replica_shortage(&self.service_of(slot).filter(restarts_replica)?.name);
            let obstacle = self.obstacle_after_stops(&slot.service, &ending).or_else(shortage);
            let reason = if let Some(obstacle) = &obstacle {
                format!("it stops, and starts nowhere while {obstacle}")
            } else if by_transition.contains(&slot.service) {
                String::from("it restarts at each change of members")
            } else if !self.is_current(self.unit(slot, node)?) {
                format!("it stops, and starts {}", self.start_wait_text(slot, node)?)
            } else {
                let mut required = self.catalog.requirements(self.service_of(slot)?);
                format!(
                    "it restarts, since it requires {}",
                    required.find(|dependency| !self.is_available(dependency, node, &ending))?
                )
            };
            let to = obstacle.is_none().then(|| node.clone());
            Some(PlannedChange { slot: slot.clone(), from: Some(node.clone()), to, reason })
        };
        let units = ending.intersection(&self.placement.units);
        units.filter(|(slot, node)| !self.catalog.is_finished(slot, node)).filter_map(restart).collect()
    }

    /// Returns the instances that would stop if the loss of these nodes ended quorum.
    pub(in crate::recovery) fn without_quorum(
        &self,
        lost_nodes: &BTreeSet<NodeName>,
        reason: &str,
    ) -> Vec<PlannedChange> {
        let would_stop = |unit @ (slot, node): &&(Slot, NodeName)| {
            let carries_on =
                self.service_of(slot).is_some_and(|service| service.without_quorum == WithoutQuorum::CarryOn);
            let survives = !lost_nodes.contains(node)
                && (carries_on || self.catalog.unsupervised.contains(*unit) && !self.is_ticket_record(unit));
            !survives && !self.catalog.is_finished(slot, node)
        };
        let units = self.placement.units.iter().filter(would_stop).cloned();
        units.map(|(slot, node)| PlannedChange { slot, from: Some(node), to: None, reason: reason.into() }).collect()
    }
}

/// Returns the moves, starts and stops that lead from one placement to another.
pub(super) fn placement_diff(
    current: &TargetPlacement,
    future: &TargetPlacement,
    catalog: &Catalog,
) -> Vec<PlannedChange> {
    let mut changes = Vec::new();
    let mut added: BTreeSet<&(Slot, NodeName)> = future.units.difference(&current.units).collect();
    for (slot, from) in current.units.difference(&future.units) {
        let to = added.iter().find(|(other, _)| other == slot).copied();
        if let Some(to) = to {
            added.remove(to);
        }
        let reason = match (to, future.unplaced.get(slot)) {
            (Some(_), _) => String::new(),
            (None, Some(obstacles)) => obstacles_text(obstacles),
            (None, None) => String::from(match catalog.stop_intents.get(&slot.service) {
                _ if !catalog.services.contains_key(&slot.service) => "the service was removed",
                Some(Intent::Stopped) => "the service is stopped",
                Some(Intent::Disabled(_)) => "the service is disabled",
                None => "fewer instances are needed",
            }),
        };
        changes.push(PlannedChange {
            slot: slot.clone(),
            from: Some(from.clone()),
            to: to.map(|(_, node)| node.clone()),
            reason,
        });
    }
    for (slot, to) in added {
        changes.push(PlannedChange { slot: slot.clone(), from: None, to: Some(to.clone()), reason: String::new() });
    }
    let changed: BTreeSet<Slot> = changes.iter().map(|change| change.slot.clone()).collect();
    for (slot, obstacles) in future.unplaced.iter().filter(|(slot, _)| !current.unplaced.contains_key(*slot)) {
        if !changed.contains(slot) {
            let reason = obstacles_text(obstacles);
            changes.push(PlannedChange { slot: slot.clone(), from: None, to: None, reason });
        }
    }
    changes.sort_by(|a, b| a.slot.cmp(&b.slot));
    changes
}

pub(super) fn obstacles_text(obstacles: &[(NodeName, Obstacle)]) -> String {
    // A missing ticket (the right of this site to run the service) affects every node, so name it once.
    if let [(_, ticket @ Obstacle::Ticket(_)), others @ ..] = obstacles
        && others.iter().all(|(_, other)| other == ticket)
    {
        return ticket.to_string();
    }
    let listed = obstacles.iter().take(MAX_LISTED_NODES).map(|(node, obstacle)| format!("{node}: {obstacle}"));
    let more = obstacles.len().checked_sub(MAX_LISTED_NODES).filter(|more| *more > 0);
    let texts: Vec<String> = listed.chain(more.map(|more| format!("and {more} more"))).collect();
    if texts.is_empty() { String::from("there is no node") } else { texts.join("; ") }
}
