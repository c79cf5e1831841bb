//! Computes the orders of the primary: which instances each member must run, start and stop now. A *unit* is an
//! instance on a node. A *group* is a chain of services placed `with` each other. A *stray* is a copy that was found
//! running, for example by a *probe*. A *ticket* is the right of this site to run a service.

use alloc::{
    boxed::Box,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{MemberRecord, Outbox, Primary};
use crate::{
    database::catalog::Scope,
    recovery::placement::of_service,
    types::{
        Duration, NodeName, ServiceName, Slot,
        service::{InTransition, Service, Units},
    },
    wire::{NodeOrders, Orders, ParticipantReport, Phase, RecoveryMessage, Stage, UnitOrder, UnitReport, UnitState},
};

/// Maximum size of the definitions in one message, in bytes.
const MAX_DEFINITION_BYTES: usize = 128 * 1024;
/// Time for which a leaving site waits for the end of a ticket's record.
const RECORD_END_TIMEOUT: Duration = Duration::from_secs(5);

/// The instances that must stop now, and the levels that decide their order.
pub(super) struct StopPlan<'a> {
    pub(super) units: Units,
    /// For each service that a stopping instance depends on, directly or indirectly: the highest level of its stopping
    /// dependents.
    dependent_levels: BTreeMap<&'a ServiceName, u32>,
    /// The services that stay on a node, because a later member of their group fails to stop there.
    pins: BTreeSet<(&'a ServiceName, &'a NodeName)>,
    /// The highest level of all stopping instances.
    max_level: Option<u32>,
    /// The highest level among the instances that stop before all lower levels: their services have a `level`, or were
    /// deleted.
    barrier: Option<u32>,
}

impl Primary {
    /// Returns the live instances that must stop: they are on the wrong node, have an old definition, or require a
    /// service that is no longer ready.
    pub(super) fn units_to_stop(&self) -> Units {
        let mut live: Vec<_> = self.reported_units().filter(|(unit, _)| unit.state.is_live()).collect();
        live.sort_by_cached_key(|(unit, _)| self.level_of(&unit.slot.service));
        let mut ending = BTreeSet::new();
        for (unit, node) in live {
            let unit_at = (unit.slot.clone(), node.clone());
            let service = self.catalog.definition(&unit.slot.service, unit.version);
            let mut required = service.into_iter().flat_map(|service| self.catalog.requirements(service));
            let runs_here = |dependency: &ServiceName| {
                let mut units = self.members[node].units.values();
                units.any(|other| {
                    other.slot.service == *dependency
                        && other.state.is_live()
                        && !ending.contains(&(other.slot.clone(), node.clone()))
                })
            };
            let is_wanted = match self.placement.units.contains(&unit_at) {
                true => self.is_current(unit) || self.rollouts.queued.contains(&unit_at),
                false => {
                    self.rollouts.queued.contains(&unit_at)
                        && service.and_then(|definition| definition.placement.with.as_ref()).is_none_or(runs_here)
                }
            };
            // A stray group is adopted as a whole, so a stray keeps running until all probes are done.
            let is_stray = unit.safety.is_stray && unit.state == UnitState::Starting;
            let awaits_adoption = is_stray && (self.probes.is_under_way(node) || self.may_adopt(&unit.slot.service));
            let is_satisfied = |dependency: &ServiceName| {
                self.is_available(dependency, node, &ending)
                    || of_service(&self.catalog.unsupervised, dependency)
                        .any(|unsupervised| !ending.contains(unsupervised))
                    || is_stray && runs_here(dependency)
                    || service.is_some_and(|service| self.is_available_remotely(dependency, service, node, &ending))
            };
            let loses_replica = service
                .and_then(|role| role.as_role())
                .is_some_and(|(replicas, _)| of_service(&ending, replicas).any(|(_, at)| at == node));
            let keeps_running = self.catalog.is_maintained(&unit.slot.service, node)
                || awaits_adoption
                || is_wanted
                    && !loses_replica
                    && (!self.restarts.contains(&unit_at) || self.is_retained(&unit_at))
                    && !self.catalog.is_finished(&unit.slot, node)
                    && required.all(is_satisfied);
            if !keeps_running {
                ending.insert(unit_at);
            }
        }
        ending
    }

    /// Returns whether a requirement is ready on another node, while one of its instances is still starting on this
    /// node.
    fn is_available_remotely(
        &self,
        dependency: &ServiceName,
        dependent: &Service,
        node: &NodeName,
        ending: &Units,
    ) -> bool {
        let mut planned = of_service(&self.placement.units, dependency);
        let is_first_start_here = |(slot, at): &(Slot, NodeName)| {
            let is_new = |unit: &UnitReport| {
                unit.tries == 0 && matches!(unit.state, UnitState::Waiting | UnitState::Claiming | UnitState::Starting)
            };
            at == node && self.unit(slot, at).is_none_or(is_new)
        };
        let required = self.catalog.services.get(dependency);
        required.is_some_and(|service| service.is_exclusive() && service.in_transition != InTransition::Restart)
            && planned.clone().any(is_first_start_here)
            && self.catalog.group_chain(dependent).all(|earlier| earlier.name != *dependency)
            && planned.any(|(_, at)| self.is_available(dependency, at, ending))
    }

    /// Returns the order in which these instances stop.
    pub(super) fn plan_stops(&self, units: Units) -> StopPlan<'_> {
        let (pins, mut barrier, mut max_level) = (self.pins(), None, None);
        let mut dependent_levels: BTreeMap<&ServiceName, u32> = BTreeMap::new();
        let mut own_levels: BTreeMap<&ServiceName, u32> = BTreeMap::new();
        // Instances that exceed their stop timeout delay only their group. The same holds for instances that stay until
        // their node is fenced.
        let stops = units.iter().filter(|(slot, node)| {
            !self.conditions.expendable.contains(node) || !pins.contains(&(&slot.service, node))
        });
        for (unit, node) in
            stops.filter_map(|(slot, node)| Some((self.unit(slot, node)?, node))).filter(|(unit, _)| !unit.late)
        {
            for dependency in self.recorded_group(&unit.slot, node) {
                dependent_levels
                    .entry(dependency)
                    .and_modify(|level| *level = unit.level.max(*level))
                    .or_insert(unit.level);
            }
            max_level = max_level.max(Some(unit.level));
            match self.catalog.definition(&unit.slot.service, unit.version) {
                Some(service) => {
                    let level = own_levels.entry(&service.name).or_default();
                    *level = unit.level.max(*level);
                    // While another stop has failed, this instance may wait for ever, so it is no barrier then.
                    if service.level > 0 && pins.is_empty() {
                        barrier = barrier.max(Some(unit.level));
                    }
                    // An old instance may have dependencies that its new definition lacks, so use its own version.
                    for dependency in service.dependencies() {
                        dependent_levels
                            .entry(dependency)
                            .and_modify(|level| *level = unit.level.max(*level))
                            .or_insert(unit.level);
                    }
                }
                None => barrier = barrier.max(Some(unit.level)),
            }
        }
        let order: &[Arc<Service>] = if own_levels.is_empty() { &[] } else { &self.order };
        for service in order.iter().rev() {
            let level = own_levels.get(&service.name).max(dependent_levels.get(&service.name)).copied();
            for (dependency, level) in
                level.into_iter().flat_map(|level| service.dependencies().map(move |dependency| (dependency, level)))
            {
                let entry = dependent_levels.entry(dependency).or_default();
                *entry = level.max(*entry);
            }
        }
        StopPlan { units, dependent_levels, pins, max_level, barrier }
    }

    /// Returns the services before an instance in its group, as recorded at its start, whatever the catalog says now.
    fn recorded_group<'a>(
        &'a self,
        slot: &'a Slot,
        node: &NodeName,
    ) -> impl Iterator<Item = &'a ServiceName> + use<'a> {
        let duty = self.catalog.fencing.duties.get(slot).filter(|duty| duty.holder.name == *node);
        let group = duty.into_iter().flat_map(|duty| &duty.usage.members);
        group.map(|(name, _)| name).filter(|name| **name != slot.service)
    }

    /// Returns the earlier members of groups with a failed stop. A node that is about to leave stops everything that it
    /// can.
    pub(super) fn pins(&self) -> BTreeSet<(&ServiceName, &NodeName)> {
        let mut pins = BTreeSet::new();
        let is_staying =
            |member: &MemberRecord| !member.host.leaving && !self.shuts_down && !self.conditions.quorum_ends;
        for (node, member) in self.members.iter().filter(|(_, member)| is_staying(member)) {
            let stuck = member.units.values().filter(|unit| unit.state == UnitState::Stopping && unit.late);
            // Only the node knows the group of a removed service, and only the part that runs. Levels cover the rest.
            let is_removed = |unit: &&UnitReport| !self.catalog.services.contains_key(&unit.slot.service);
            let level = stuck.clone().filter(is_removed).map(|unit| unit.level).max();
            let may_be_below = |unit: &&UnitReport| {
                self.service_of(&unit.slot).is_none_or(|definition| {
                    definition.ticket.is_none()
                        && (unit.safety.precedes_failed_stop || self.catalog.requires_fencing(definition))
                })
            };
            let below = member.units.values().filter(|unit| Some(unit.level) < level).filter(may_be_below);
            pins.extend(below.map(|unit| (&unit.slot.service, node)));
            for unit in stuck {
                let service = self.catalog.definition(&unit.slot.service, unit.version);
                let group = service
                    .into_iter()
                    .flat_map(|service| self.catalog.group_chain(service))
                    .map(|definition| &definition.name);
                // Another site waits only as long as the ticket specifies, so a service without it must stop.
                let must_stay = |name: &&ServiceName| **name != unit.slot.service && !self.lacks_ticket(name);
                pins.extend(
                    group.chain(self.recorded_group(&unit.slot, node)).filter(must_stay).map(|name| (name, node)),
                );
            }
        }
        pins
    }

    /// Whether an instance must wait until its dependents, and services with a higher `level`, have stopped. The dependencies
    /// of a deleted service are unknown, so its instances stop in the order of their levels.
    fn must_defer_stop(&self, unit: &UnitReport, node: &NodeName, plan: &StopPlan<'_>) -> bool {
        let is_defined = self.catalog.services.contains_key(&unit.slot.service);
        let dependent_level = plan.dependent_levels.get(&unit.slot.service).copied().max(plan.barrier);
        plan.pins.contains(&(&unit.slot.service, node))
            || self.elected_roles(node).any(|role| role.service == unit.slot.service.role())
            || self.awaits_promotion(&unit.slot, node)
            || self.is_handing_over(unit, node, &plan.units)
            || Some(unit.level) < if is_defined { dependent_level } else { plan.max_level }
    }

    /// Whether an instance may start on a node: its service is admitted, and everything that it requires is ready.
    pub(super) fn may_start(&self, service: &Service, slot: &Slot, node: &NodeName, ending: &Units) -> bool {
        let (name, current) = self.admission_key(service);
        self.admitted.get(&name) == Some(&current)
            && self.start_obstacle(slot, node).is_none()
            && !self.rollouts.delays(service, slot, node)
            && service.requires.iter().all(|dependency| self.is_available(dependency, node, ending))
            && !self.awaits_earlier_starts(service, slot, node)
            && !self.awaits_notifications(service)
            && !self.lacks_storage(service, node, ending)
            && self.epoch >= self.least_epoch
    }

    pub(super) fn orders_for(&self, node: &NodeName, plan: &StopPlan<'_>, stop_time: Duration) -> Orders {
        let member = &self.members[node];
        let mut units = Vec::new();
        let is_restarted = |slot: &Slot| self.restarts.contains(&(slot.clone(), node.clone()));
        let is_failback = |slot: &Slot| self.failbacks.contains(&(slot.clone(), node.clone()));
        for unit in member.units.values().filter(|unit| unit.state.is_live()) {
            let keeps_running =
                !plan.units.contains(&(unit.slot.clone(), node.clone())) || self.must_defer_stop(unit, node, plan);
            if keeps_running && unit.state != UnitState::Stopping {
                let UnitReport { slot, level, version, generation, .. } = unit.clone();
                let service = self.service_of(&slot).filter(|_| self.is_current(unit));
                let start = service.is_some_and(|service| self.may_start(service, &slot, node, &plan.units));
                let start =
                    start && (!unit.safety.is_stray || self.placement.units.contains(&(slot.clone(), node.clone())));
                let revision = service.map_or(version, |service| service.revision);
                let is_maintained = self.catalog.is_maintained(&slot.service, node);
                // An instance that keeps running with new dependencies stops in their order.
                let is_unaffected =
                    service.is_some() && !is_maintained && !plan.units.contains(&(slot.clone(), node.clone()));
                let level = if is_unaffected { self.level_of(&slot.service) } else { level };
                let keep = is_maintained && self.catalog.unsupervised.contains(&(slot.clone(), node.clone()));
                units.push(UnitOrder {
                    failback: false,
                    guard: self.guard(&slot, member),
                    slot,
                    level,
                    version,
                    revision,
                    generation,
                    start: start && !is_maintained,
                    keep,
                });
            }
        }
        let placed: BTreeSet<_> =
            self.placement.units.iter().filter(|(_, at)| at == node).map(|(slot, _)| slot).collect();
        let elected: BTreeSet<_> = self.elected_roles(node).collect();
        for &slot in placed.union(&elected) {
            // A stopping instance starts again after it has ended, but only with the same definition.
            let will_restart = |unit: &UnitReport| unit.state == UnitState::Stopping && self.is_current(unit);
            let live = member.units.get(slot).is_some_and(|unit| unit.state.is_live() && !will_restart(unit));
            let is_over = self.catalog.is_finished(slot, node);
            let service = self.service_of(slot);
            let Some(service) = service.filter(|_| !live && !is_over) else { continue };
            // Instances with an old definition stop first.
            let awaits_dependent_stop = plan.dependent_levels.contains_key(&slot.service);
            // A failed instance gets an order even if it may not start, so that its member keeps the failure count.
            let has_failures = member.units.get(slot).is_some_and(|unit| unit.tries > 0 && self.is_current(unit));
            let is_maintained = self.catalog.is_maintained(&slot.service, node);
            let start = !awaits_dependent_stop
                && placed.contains(slot)
                && !is_maintained
                && self.may_start(service, slot, node, &plan.units)
                && !is_restarted(slot);
            if start || has_failures || elected.contains(slot) {
                let (level, (_, (version, generation))) = (self.level_of(&slot.service), self.admission_key(service));
                units.push(UnitOrder {
                    slot: slot.clone(),
                    level,
                    version,
                    revision: service.revision,
                    generation,
                    start,
                    keep: false,
                    failback: is_failback(slot),
                    guard: self.guard(slot, member),
                });
            }
        }
        units.sort_by(|a, b| a.slot.cmp(&b.slot));
        let moved = |unit: &UnitReport| self.moves.get(&unit.slot) == Some(node) || is_restarted(&unit.slot);
        let is_over = |unit: &&UnitReport| unit.state == UnitState::Failed && (moved(unit) || !self.is_current(unit));
        let forget = member.units.values().filter(is_over).map(|unit| unit.slot.clone()).collect();
        let last_phase = |participant: &ParticipantReport| {
            let sent = member
                .sent_orders
                .as_ref()
                .and_then(|sent| sent.participants.iter().find(|(id, _)| *id == participant.id));
            sent.map_or(participant.phase, |(_, phase)| *phase)
        };
        let phase =
            |participant: &ParticipantReport| self.phase_for(participant, last_phase(participant), node, &plan.units);
        let participants = member.participants.iter().map(|participant| (participant.id, phase(participant))).collect();
        let live = member.units.values().filter(|unit| unit.state.is_live());
        let needed = live.filter_map(|unit| unit.ticket.clone());
        let lost: BTreeSet<ServiceName> = needed.filter(|ticket| self.has_lost_ticket(ticket)).collect();
        let lost = lost.into_iter().collect();
        let may_lack_timeout =
            |unit: &&UnitReport| unit.state == UnitState::Stopping || unit.state.is_live() && !self.is_current(unit);
        let services = member.units.values().filter(may_lack_timeout).filter_map(|unit| self.service_of(&unit.slot));
        let probes = self.probes.orders.get(node).cloned().unwrap_or_default();
        let has_records = self.catalog.unsupervised.iter().any(|(_, at)| at == node);
        let node = Box::new(NodeOrders {
            roles: self.role_orders(&units),
            stop_timeouts: services.map(|service| (service.name.clone(), service.stop_timeout)).collect(),
            fenced_resources: self.fenced_resources(member, &probes),
            probes,
            strays: member.units.values().filter(|unit| unit.safety.is_stray).map(|unit| unit.slot.clone()).collect(),
            jobs: self.fencer.jobs_of(node),
            watchdog: self.catalog.fencing.config.watchdog(node).cloned(),
            stop_time: match member.may_leave {
                true => Duration::ZERO,
                false if member.host.leaving && self.awaits_end_of_record(node) => RECORD_END_TIMEOUT,
                false => stop_time,
            },
            shuts_down: self.shuts_down,
            in_maintenance: self.catalog.in_maintenance.contains_key(&Scope::Node(node.clone())),
            maintenance_revision: if has_records { self.catalog.revision } else { 0 },
        });
        Orders {
            epoch: self.epoch,
            stage: self.stage,
            units,
            reset_failures: forget,
            participants,
            lost_tickets: lost,
            node,
        }
    }

    /// Returns the current phase of a participant. `last_phase` is its last order. That order may not have arrived yet, so an
    /// acknowledgement counts only for this phase.
    fn phase_for(&self, participant: &ParticipantReport, last_phase: Phase, node: &NodeName, ending: &Units) -> Phase {
        let has_requirements =
            participant.requires.iter().all(|dependency| self.is_available(dependency, node, ending));
        let reached = self.stage.reaches(participant.level);
        let stopped = participant.phase == Phase::Prepare && participant.done;
        match (has_requirements, self.stage) {
            // The participant continues after it has acknowledged its phase.
            _ if participant.isolated => last_phase,
            (false, _) => Phase::Prepare,
            _ if last_phase == Phase::Prepare && !stopped => Phase::Prepare,
            (true, Stage::Resume | Stage::Recovered) if last_phase >= Phase::Recover => Phase::Resume,
            (true, _) if reached => Phase::Recover.max(last_phase),
            (true, _) => last_phase,
        }
    }

    /// Returns the messages that send orders to a member, unless the same orders were already sent.
    pub(super) fn send(&mut self, node: &NodeName, orders: Orders) -> Outbox {
        let Some(member) = self.members.get_mut(node) else { return Outbox::new() };
        // Orders name a probe without its version, so equal orders are sent again if that definition has changed.
        let is_known = |name: &ServiceName| {
            self.catalog
                .services
                .get(name)
                .is_none_or(|service| member.known_revisions.get(name) == Some(&service.revision))
        };
        if member.sent_orders.as_ref() == Some(&orders) && orders.node.probes.iter().all(is_known) {
            return Outbox::new();
        }
        let mut outbox = Outbox::new();
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let of_units = orders.units.iter().map(|order| (&order.slot.service, Some(order.version)));
        for (name, version) in of_units.chain(orders.node.probes.iter().map(|name| (name, None))) {
            let Some(service) = self.catalog.services.get(name) else { continue };
            if version.is_some_and(|version| version != service.version)
                || member.known_revisions.get(&service.name) == Some(&service.revision)
            {
                continue;
            }
            member.known_revisions.insert(service.name.clone(), service.revision);
            bytes += service.body.len() + 256;
            batch.push(service.clone());
            if bytes >= MAX_DEFINITION_BYTES {
                let services = core::mem::take(&mut batch);
                outbox.push((node.clone(), RecoveryMessage::Definitions { epoch: self.epoch, services }));
                bytes = 0;
            }
        }
        if !batch.is_empty() {
            outbox.push((node.clone(), RecoveryMessage::Definitions { epoch: self.epoch, services: batch }));
        }
        // The member keeps the definitions that its orders refer to, and no others.
        let ordered: BTreeSet<&ServiceName> =
            orders.units.iter().map(|order| &order.slot.service).chain(&orders.node.probes).collect();
        member.known_revisions.retain(|name, _| ordered.contains(name));
        member.sent_orders = Some(orders.clone());
        outbox.push((node.clone(), RecoveryMessage::Orders(orders)));
        outbox
    }
}
