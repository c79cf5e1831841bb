//! Rolling changes (U8). New definitions, restarts, drains and failbacks take one ready instance of a service at a
//! time. That instance has its *turn*, and the others are *queued*. A change *halts* when a changed instance fails.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{Primary, resync::SyncState};
use crate::{
    recovery::placement::{Obstacle, of_service},
    types::{
        NodeName, Reach, ServiceName, Slot,
        service::{Failover, Placement, Service, Units},
    },
    wire::{UnitReport, UnitState},
};

#[derive(Clone, Hash, Debug, Default)]
pub struct Rollouts {
    /// Ready instances that keep running until their turn.
    pub queued: Units,
    /// Services whose change has halted, with the instance that has failed or is unplaced.
    pub halted: BTreeMap<ServiceName, Slot>,
    /// The numbers of the changes that have failed. Old instances remember them, since the node of the failure may
    /// leave.
    pub failures: BTreeMap<ServiceName, u64>,
    /// The instances whose turn it is.
    turns: Units,
}

/// Instances that must not take their turn, because a queued dependent requires them, by service and node. The value is
/// the instance at which the dependent's change has halted; none while that change goes on.
type BlockedRequirements<'a> = BTreeMap<(&'a ServiceName, NodeName), Option<Slot>>;

impl Rollouts {
    /// Returns whether a planned instance waits for a queued instance.
    pub fn delays(&self, service: &Service, slot: &Slot, node: &NodeName) -> bool {
        match service.is_exclusive() {
            true => {
                self.queued.range((slot.clone(), NodeName::lowest())..).next().is_some_and(|(other, _)| other == slot)
                // A node runs one replica at a time.
                || service.role().is_some() && of_service(&self.queued, &service.name).any(|(_, at)| at == node)
            }
            false => self.queued.contains(&(slot.clone(), node.clone())),
        }
    }

    /// Returns the services whose change is in progress.
    pub fn active(&self) -> impl Iterator<Item = &ServiceName> {
        self.queued.iter().map(|(slot, _)| &slot.service).filter(|name| !self.halted.contains_key(*name))
    }
}

impl Primary {
    pub(super) fn find_rollouts(&self) -> Rollouts {
        let mut reports: BTreeMap<&ServiceName, Vec<(&UnitReport, &NodeName)>> = BTreeMap::new();
        for (unit, node) in self.reported_units() {
            reports.entry(&unit.slot.service).or_default().push((unit, node));
        }
        // Services whose dependents are still starting after the last step.
        let (mut rollouts, mut awaited) = (Rollouts::default(), BTreeSet::new());
        let mut blocked = BlockedRequirements::new();
        let rolling = self.order.iter().filter(|definition| definition.has_rolling_changes());
        let mut order: Vec<_> =
            rolling.filter_map(|definition| Some((definition, reports.get(&definition.name)?))).collect();
        // Old instances may have requirements that their new definition lacks, so sort by the higher level.
        order.sort_by_cached_key(|(definition, units)| {
            let old = units.iter().filter(|(unit, _)| !self.is_current(unit));
            old.map(|(unit, _)| unit.level).fold(self.level_of(&definition.name), u32::max)
        });
        for (service, units) in order.into_iter().rev() {
            // A new version must not get ahead of the new version of an earlier service in its group.
            let is_on_probation = |earlier: &Service| {
                let earlier_units = reports.get(&earlier.name).into_iter().flatten();
                let mut ready =
                    earlier_units.filter(|(unit, _)| unit.state == UnitState::Ready && !unit.in_maintenance);
                ready.clone().any(|(unit, _)| !self.is_current(unit))
                    && (ready.any(|(unit, _)| self.is_current(unit) && unit.safety.is_recent)
                        || self.is_restarting(service, units))
            };
            let must_wait =
                awaited.contains(&service.name) || self.catalog.group_chain(service).skip(1).any(is_on_probation);
            self.advance_rollout(service, units, must_wait, &blocked, &mut rollouts);
            self.queue_role(service, &mut rollouts);
            self.block_requirements(service, units, &rollouts, &mut blocked);
            if self.catalog.requirements(service).next().is_some()
                && (awaited.contains(&service.name) || self.is_restarting(service, units))
            {
                awaited.extend(self.catalog.requirements(service));
            }
        }
        rollouts
    }

    /// Keeps a single role with an earlier definition until the turn of its replica, and while another replica starts.
    /// Its next promotion would wait for those.
    fn queue_role(&self, replicas: &Service, rollouts: &mut Rollouts) {
        let Some(role) = replicas.role().filter(|role| role.is_single()) else { return };
        let is_starting = self.units_in(&replicas.name, &[UnitState::Starting]).next().is_some();
        for (unit, node) in self.units_in(&role.name, &[UnitState::Ready]) {
            let is_replica_queued = of_service(&rollouts.queued, &replicas.name).any(|(_, at)| at == node);
            let at = (unit.slot.clone(), node.clone());
            if !self.is_current(unit) && self.placement.units.contains(&at) && (is_replica_queued || is_starting) {
                rollouts.queued.insert(at);
                let failure = rollouts.halted.get(&replicas.name).cloned();
                rollouts.halted.extend(failure.map(|slot| (role.name.clone(), slot)));
            }
        }
    }

    /// Returns whether an instance of a service is between its stop and the evidence that it works. This state ends
    /// without another turn.
    fn is_restarting(&self, service: &Service, units: &[(&UnitReport, &NodeName)]) -> bool {
        let is_changing = |(unit, _): &(&UnitReport, &NodeName)| match unit.state {
            UnitState::Starting | UnitState::Stopping => !unit.late && !unit.safety.is_stuck,
            UnitState::Ready => unit.safety.is_recent && !unit.in_maintenance,
            _ => false,
        };
        let is_about_to_start = |(slot, node): &(Slot, NodeName)| {
            self.unit(slot, node).is_none_or(|unit| !unit.state.is_live() && !self.has_failed(unit))
                && service.failover == Failover::Auto
                && !self.catalog.is_maintained(&service.name, node)
                && self.may_start(service, slot, node, &Units::new())
        };
        units.iter().any(is_changing) || of_service(&self.placement.units, &service.name).any(is_about_to_start)
    }

    /// Keeps the change of a requirement from restarting a queued instance, which would get its new definition out of
    /// turn. Also keeps it from restarting any instance during the turn of another instance.
    fn block_requirements<'a>(
        &'a self,
        service: &'a Service,
        units: &[(&UnitReport, &NodeName)],
        rollouts: &Rollouts,
        blocked: &mut BlockedRequirements<'a>,
    ) {
        for (unit, node) in units {
            let at = (unit.slot.clone(), (*node).clone());
            let failure = rollouts.halted.get(&service.name).cloned();
            // An instance that moves may need its requirement to move first, so it blocks that only after a failure.
            let has_failure = || {
                units.iter().any(|(other, at)| {
                    other.state != UnitState::Ready
                        && self.has_failed(other)
                        && self.placement.units.contains(&(other.slot.clone(), (*at).clone()))
                })
            };
            let blocks_requirements = rollouts.queued.contains(&at)
                && !self.is_current(unit)
                && (self.placement.units.contains(&at) || has_failure())
                || of_service(&rollouts.turns, &service.name).any(|turn| *turn != at);
            let Some(failure) =
                blocks_requirements.then_some(failure).or_else(|| blocked.get(&(&service.name, at.1.clone())).cloned())
            else {
                continue;
            };
            let definition = self.catalog.definition(&service.name, unit.version);
            for dependency in definition.into_iter().flat_map(|old| self.catalog.requirements(old)) {
                let entry = blocked.entry((dependency, at.1.clone())).or_default();
                *entry = entry.take().or_else(|| failure.clone());
            }
        }
    }

    /// Returns the number of the current change, if it has failed and no instance is healthy with it.
    fn failed_change(&self, service: &Service, units: &[(&UnitReport, &NodeName)]) -> Option<u64> {
        let change = service.version + self.generations.get(&service.name).copied().unwrap_or_default();
        // The members repeat what they are told. A failure that was forgotten meanwhile would go back and forth.
        let (mut has_failed, mut works) = (self.rollouts.failures.get(&service.name) == Some(&change), false);
        for (unit, _) in units {
            has_failed |= unit.safety.failed_change == change || self.is_current(unit) && self.has_failed(unit);
            works |= self.is_current(unit) && unit.state == UnitState::Ready && !unit.safety.is_recent;
        }
        (has_failed && !works).then_some(change)
    }

    /// Returns a dependent that fails on the node of a changed instance, while it works on the node of an instance that
    /// is due.
    fn failed_dependent(&self, service: &Service, due: &[(Slot, NodeName)]) -> Option<&Slot> {
        let has_old_version = |node: &NodeName| {
            due.iter().any(|(slot, at)| at == node && self.unit(slot, at).is_some_and(|unit| !self.is_current(unit)))
        };
        let has_new_version = |node: &NodeName| {
            !has_old_version(node) && of_service(&self.placement.units, &service.name).any(|(_, at)| at == node)
        };
        self.order.iter().filter(|definition| definition.requires.contains(&service.name)).find_map(|dependent| {
            let mut planned = of_service(&self.placement.units, &dependent.name);
            let is_up = |(slot, node): &&(Slot, NodeName)| {
                self.unit(slot, node).is_some_and(|unit| unit.state == UnitState::Ready)
            };
            planned.clone().filter(is_up).find(|(_, node)| has_old_version(node))?;
            let (slot, _) = planned.find(|unit| !is_up(unit) && has_new_version(&unit.1))?;
            let mut reports = self.members.values().filter_map(|member| member.units.get(slot));
            reports.any(|unit| self.has_failed(unit)).then_some(slot)
        })
    }

    /// Returns whether an instance leaves a suitable node only because it prefers another node.
    fn leaves_for_failback(&self, service: &Service, at @ (slot, node): &(Slot, NodeName)) -> bool {
        let Placement { keep, network, apart, .. } = &service.placement;
        !keep
            && !self.placement.units.contains(at)
            && !self.moves.contains_key(slot)
            && network.as_ref().is_none_or(|name| self.members[node].host.networks.get(name) == Some(&Reach::Linked))
            && apart.is_empty()
            && self.order.iter().all(|other| !other.placement.apart.contains(&service.name))
    }

    fn has_failed(&self, unit: &UnitReport) -> bool {
        unit.safety.is_stuck || self.is_current(unit) && (unit.late || unit.tries > 1)
    }

    fn advance_rollout(
        &self,
        service: &Service,
        units: &[(&UnitReport, &NodeName)],
        must_wait: bool,
        blocked: &BlockedRequirements<'_>,
        rollouts: &mut Rollouts,
    ) {
        let due = units.iter().filter(|(unit, node)| self.is_due(service, unit, node));
        let mut due: Vec<_> = due.map(|(unit, node)| (unit.slot.clone(), (*node).clone())).collect();
        // Instances without a new place go last, so that they serve while the others move.
        // So does a promoted one: a broken change then halts before it.
        let is_promoted = |node: &NodeName| self.replica(&service.name, node).is_some_and(|state| state.was_promoted);
        due.sort_by_key(|(slot, node)| (is_promoted(node), self.placement.unplaced.contains_key(slot)));
        // Instances in maintenance are not due, but must still remember the failure.
        let failed_change = self.failed_change(service, units);
        if !due.is_empty() || units.iter().any(|(unit, _)| unit.state == UnitState::Ready && !self.is_current(unit)) {
            rollouts.failures.extend(failed_change.map(|change| (service.name.clone(), change)));
        }
        let Some(first) = due.first() else { return };
        rollouts.queued.extend(due.iter().cloned());
        let is_ending = |(unit, node): &(&UnitReport, &NodeName)| match unit.state {
            UnitState::Ready => !unit.in_maintenance && self.must_evacuate(&self.members[*node]),
            state => state == UnitState::Stopping && !unit.safety.is_stuck,
        };
        // The replicas must stay until a promotion has succeeded.
        let is_promoting = service.role().is_some_and(|role| {
            self.units_in(&role.name, &[UnitState::Starting]).next().is_some()
                || self.roles.elections.get(&service.name).is_some_and(|election| election.order.is_won)
        });
        let mut must_wait = must_wait || is_promoting || units.iter().any(is_ending);
        let mut failure = None;
        for (slot, node) in of_service(&self.placement.units, &service.name)
            .filter(|(slot, node)| !rollouts.delays(service, slot, node))
        {
            let unit = self.unit(slot, node);
            if self.catalog.is_maintained(&service.name, node)
                || self.is_ready(slot, node)
                    && unit.is_some_and(|unit| !unit.safety.is_recent)
                    && self.pending_sync(service, node).is_none()
            {
                continue;
            }
            must_wait = true;
            if unit.is_some_and(|unit| self.has_failed(unit))
                || self.pending_sync(service, node) == Some(SyncState::NoScore)
                || service.requires.iter().any(|dependency| !self.is_available(dependency, node, &Units::new()))
            {
                failure = Some(slot.clone());
            }
        }
        if let Some(slot) = self.failed_dependent(service, &due) {
            (must_wait, failure) = (true, Some(slot.clone()));
        }
        if failed_change.is_some() && !must_wait {
            (must_wait, failure) = (true, Some(first.0.clone()));
        }
        // A definition that suits no node must not end one instance after the other (U9).
        if self.placement.unplaced.contains_key(&first.0)
            && !self.catalog.drained.contains_key(&first.1)
            && (of_service(&self.placement.units, &service.name).next().is_none()
                || service.role().is_some() && self.suits_no_node(service))
        {
            (must_wait, failure) = (true, Some(first.0.clone()));
        }
        let hold = |(_, node): &(Slot, NodeName)| blocked.get(&(&service.name, node.clone()));
        let next = due.iter().find(|unit| !must_wait && hold(unit).is_none());
        let failure = if must_wait { failure } else { hold(first).cloned().flatten() };
        // An order to stop may be in flight, so a turn is not revoked. A replica that has its role back has no such order,
        // and lets a change pass that may repair the others.
        let yields = |unit: &(Slot, NodeName)| {
            next.is_some_and(|next| next != unit)
                && self.is_retained(unit)
                && service.role().is_some_and(|role| self.ready_node(&role.name) == Some(&unit.1))
        };
        match due.iter().find(|unit| self.rollouts.turns.contains(*unit) && !yields(unit)).or(next) {
            Some(turn) => {
                rollouts.queued.remove(turn);
                rollouts.turns.insert(turn.clone());
            }
            None => rollouts.halted.extend(failure.map(|slot| (service.name.clone(), slot))),
        }
    }

    /// Returns whether a ready instance must end for a reason that can wait.
    fn is_due(&self, service: &Service, unit: &UnitReport, node: &NodeName) -> bool {
        let (at, is_drained) = ((unit.slot.clone(), node.clone()), self.catalog.drained.contains_key(node));
        let suits = self.is_selected(service, node);
        if unit.state != UnitState::Ready
            || self.is_current(unit) && !is_drained && suits && !self.leaves_for_failback(service, &at)
            // An instance that comes out of maintenance may not hold its name yet.
            || unit.token.is_some() != service.is_exclusive() && !unit.in_maintenance
            || self.must_evacuate(&self.members[node])
            || self.restarts.contains(&at)
            || self.catalog.is_maintained(&service.name, node)
        {
            return false;
        }
        let has_new_node = || {
            service.is_exclusive()
                && of_service(&self.placement.units, &service.name).any(|(slot, _)| *slot == unit.slot)
        };
        let is_unsuitable_here = |(at, reason): &(NodeName, Obstacle)| {
            at == node && matches!(reason, Obstacle::Label(_) | Obstacle::NoNetwork(_) | Obstacle::Unlisted)
        };
        if self.placement.units.contains(&at) {
            !self.is_current(unit)
        } else {
            let is_needed = self.placement.unplaced.contains_key(&unit.slot) || !self.is_current(unit);
            is_drained && is_needed && of_service(&self.placement.units, &service.name).next().is_some()
                || has_new_node()
                || self
                    .placement
                    .unplaced
                    .get(&unit.slot)
                    .is_some_and(|obstacles| obstacles.iter().any(is_unsuitable_here))
        }
    }
}
