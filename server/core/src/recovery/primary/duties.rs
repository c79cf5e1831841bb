//! Duties at the primary: which instances need one, and when a member's own report ends it. A *duty* is the durable
//! record that an instance may run on a node (its *holder*); until it ends, the instance starts nowhere else. A *proof*
//! is evidence from a fence device, a watchdog, the node or an operator that the instance has ended there. A *runner*
//! is an instance's parent process, and outlives the agent. A *seat* represents a site, and records no duties.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::cmp::Reverse;

use super::{MemberRecord, Primary};
use crate::{
    database::{
        catalog::{Catalog, Usage},
        fencing::{Duty, DutyKind, FenceChange, FenceState, Proof},
    },
    recovery::instance_path,
    types::{
        Duration, Identity, NodeName, Path, ServiceName, Slot, Token,
        service::{Failover, LossTimes, MAX_LOSS_TIME, Service, Units, WithoutQuorum},
    },
    wire::{Guard, UnitReport, UnitState},
};

/// Time between the kill of a dependent and the stop of the service below it.
const KILL_MARGIN: Duration = Duration::from_millis(50);

/// Returns for how long each service waits for its dependents after its `grace`. The services share a node, and
/// dependents come first.
pub fn stop_delays<'a>(services: impl Iterator<Item = &'a Service>) -> BTreeMap<ServiceName, Duration> {
    let (mut ends, mut delays) = (BTreeMap::<&ServiceName, Duration>::new(), BTreeMap::new());
    for service in services.filter(|service| service.without_quorum != WithoutQuorum::CarryOn && !service.task) {
        let delay = ends.get(&service.name).map(|end| end.saturating_sub(service.grace).min(MAX_LOSS_TIME));
        delays.extend(delay.map(|delay| (service.name.clone(), delay)));
        for dependency in service.dependencies() {
            let end = ends.entry(dependency).or_default();
            *end = (service.loss_time() + delay.unwrap_or_default() + KILL_MARGIN).max(*end);
        }
    }
    delays
}

/// Returns the change that ends a duty, after the runner of a killed agent has reported the end of the instance with
/// this name and token (F5).
pub fn runner_releases(
    state: &FenceState,
    path: &Path,
    token: Token,
    is_sender: impl Fn(&Identity) -> bool,
) -> Vec<FenceChange> {
    let is_match = |slot: &Slot, duty: &Duty| {
        duty.token == Some(token) && instance_path(slot).as_ref() == Some(path) && is_sender(&duty.holder)
    };
    let is_notable = state.duties.iter().any(|(slot, duty)| duty.kind != DutyKind::Timed && is_match(slot, duty));
    state.release_changes(is_notable.then_some(&Proof::Node), is_match)
}

/// Returns whether an instance was found in maintenance, so that it is neither adopted nor stopped.
pub fn is_unmanaged(catalog: &Catalog, unit: &UnitReport, node: &NodeName) -> bool {
    unit.safety.is_stray && unit.state == UnitState::Starting && catalog.is_maintained(&unit.slot.service, node)
}

impl Primary {
    /// Returns the member that can report for the holder of a duty. It has the same data folder, so it knows what the
    /// holder has left running.
    pub(super) fn reporting_member(&self, duty: &Duty) -> Option<&MemberRecord> {
        let has_same_data_folder =
            |member: &&MemberRecord| member.safety.as_ref().is_none_or(|safety| safety.succeeds(&duty.holder));
        self.members.get(&duty.holder.name).filter(has_same_data_folder)
    }

    /// Notes the duties that a runner ends while its killed agent is still a member. The last report of that agent must
    /// not renew them (F5).
    pub(super) fn track_runner_releases(&mut self, next: &Catalog) {
        let duties = &self.catalog.fencing.duties;
        for (slot, duty) in duties.iter().filter(|(slot, _)| !next.fencing.duties.contains_key(*slot)) {
            let proof = next.fencing.proofs.get(&duty.holder.name).filter(|record| record.holder == duty.holder);
            let is_reported = self.unit(slot, &duty.holder.name).is_some_and(|unit| unit.safety.serial == duty.serial);
            if is_reported && proof.is_some_and(|record| record.proof == Proof::Node) && duty.kind != DutyKind::Timed {
                self.runner_releases.insert((duty.holder.clone(), duty.serial));
            }
        }
    }

    pub(super) fn lost_duties(&self) -> impl Iterator<Item = (&Slot, &Duty)> {
        self.catalog.fencing.duties.iter().filter(|(_, duty)| self.reporting_member(duty).is_none())
    }

    /// Returns the instances that are left unplaced, so that recovery does not wait for their proof.
    pub(super) fn unfenced_slots(&self) -> BTreeMap<Slot, NodeName> {
        let is_long_wait = |duty: &Duty| match duty.kind {
            DutyKind::Timed => duty.loss_time > LossTimes::LOCAL.ttl * 2,
            DutyKind::Manual => false,
            DutyKind::FailedStop | DutyKind::Fencing => true,
        };
        let lost = self.lost_duties().filter(|(_, duty)| is_long_wait(duty));
        let mut slots: BTreeMap<_, _> = lost.map(|(slot, duty)| (slot.clone(), duty.holder.name.clone())).collect();
        let state = &self.catalog.fencing;
        if !state.former_nodes.is_empty() || !state.suspects.is_empty() {
            let absent = |slot: &Slot| {
                state.unaccounted_nodes(&slot.service).find(|node| !self.members.contains_key(*node)).cloned()
            };
            slots.extend(self.idle_proof_slots().filter_map(|slot| absent(&slot).map(|node| (slot, node))));
        }
        slots
    }

    /// Returns the instances that need a proof to start, and that this cluster does not run.
    fn idle_proof_slots(&self) -> impl Iterator<Item = Slot> {
        let units = self.reported_units().filter(|(unit, _)| unit.state.is_live() && !unit.safety.is_stray);
        let live: BTreeSet<_> = units.map(|(unit, _)| &unit.slot).collect();
        self.catalog.slots_needing_proof().filter(move |slot| !live.contains(slot))
    }

    /// Returns the kind of duty that a service needs before it starts; none if it needs no duty.
    pub(super) fn required_duty(&self, service: &Service) -> Option<DutyKind> {
        if self.is_seat || !service.is_exclusive() {
            None
        } else if service.failover == Failover::Manual && self.conditions.has_duties {
            Some(DutyKind::Manual)
        } else if self.catalog.requires_fencing(service) {
            Some(DutyKind::Fencing)
        } else {
            (service.loss_time() > LossTimes::LOCAL.max).then_some(DutyKind::Timed)
        }
    }

    /// Returns the resources that require fencing, among the instances of a member and its probes.
    pub(super) fn fenced_resources(&self, member: &MemberRecord, probes: &[ServiceName]) -> BTreeSet<ServiceName> {
        let names = member.units.keys().map(|slot| &slot.service).chain(probes);
        names
            .filter_map(|name| self.catalog.services.get(name))
            .filter(|service| service.safeguards.is_resource && self.required_duty(service) == Some(DutyKind::Fencing))
            .map(|service| service.name.clone())
            .collect()
    }

    /// Computes the delays for ordered stops, and the changes of duties that follow from the reports.
    pub(super) fn update_duties(&mut self, ending: &Units) {
        let duties = &self.catalog.fencing.duties;
        if self.conditions.has_duties {
            for member in self.members.values_mut() {
                let live = member.units.values().filter(|unit| unit.state.is_live());
                let mut services: Vec<_> =
                    live.filter_map(|unit| self.catalog.definition(&unit.slot.service, unit.version)).collect();
                // The duty of storage must cover a dependent from its first moment, so planned instances count too.
                let planned = self.placement.units.iter().filter(|(slot, node)| {
                    *node == member.host.name && member.units.get(slot).is_none_or(|unit| !unit.state.is_live())
                });
                let next = planned.filter_map(|(slot, _)| self.catalog.services.get(&slot.service));
                services.extend(next.filter(|service| self.catalog.requires_fencing(service)));
                services.sort_by_cached_key(|service| Reverse(self.levels.get(&service.name)));
                member.stop_delays = stop_delays(services.into_iter().map(AsRef::as_ref));
            }
        }
        let units = self.members.values().flat_map(|member| member.units.values().map(move |unit| (member, unit)));
        let mut wanted: BTreeMap<&Slot, Duty> =
            units.filter_map(|(member, unit)| Some((&unit.slot, self.wanted_duty(member, unit, ending)?))).collect();
        self.drop_conflicting_duties(&mut wanted);
        let reporter = |duty: &Duty| self.reporting_member(duty).and_then(|member| member.safety.as_ref());
        let is_over = |slot: &Slot, duty: &Duty| reporter(duty).is_some() && !wanted.contains_key(slot);
        let records_proof = |duty: &Duty| duty.kind != DutyKind::Timed && self.has_returned(duty);
        let state = &self.catalog.fencing;
        let mut changes = state.release_changes(None, |slot, duty| is_over(slot, duty) && !records_proof(duty));
        changes
            .extend(state.release_changes(Some(&Proof::Node), |slot, duty| is_over(slot, duty) && records_proof(duty)));
        let new = wanted.into_iter().filter(|(slot, duty)| duties.get(*slot) != Some(duty));
        changes.extend(new.map(|(slot, duty)| FenceChange::Begin(slot.clone(), duty)));
        let upgrade = |duty: &Duty| Duty { kind: DutyKind::Fencing, ..duty.clone() };
        let outdated = self.lost_duties().filter(|(slot, duty)| self.is_outdated(slot, duty));
        changes.extend(outdated.map(|(slot, duty)| FenceChange::Begin(slot.clone(), upgrade(duty))));
        let members = state.former_nodes.iter().filter(|node| self.members.contains_key(*node));
        changes.extend(members.cloned().map(FenceChange::ClearFormerNode));
        self.duty_changes = changes;
    }

    /// Returns whether a duty would end by time alone, although its service has since been set to require fencing (F1).
    pub(super) fn is_outdated(&self, slot: &Slot, duty: &Duty) -> bool {
        let service = self.service_of(slot).filter(|_| duty.kind == DutyKind::Timed);
        service.and_then(|service| self.required_duty(service)) == Some(DutyKind::Fencing)
    }

    /// Returns whether the holder of a duty was lost, and its node is a member again.
    fn has_returned(&self, duty: &Duty) -> bool {
        let safety = self.reporting_member(duty).and_then(|member| member.safety.as_ref());
        safety.is_some_and(|safety| safety.identity != duty.holder)
            || self.earlier_losses.contains(&(duty.holder.clone(), duty.serial))
    }

    /// Returns the duty that the cluster database should have for a reported instance.
    fn wanted_duty(&self, member: &MemberRecord, unit: &UnitReport, ending: &Units) -> Option<Duty> {
        let safety = member.safety.as_ref().filter(|_| unit.safety.serial != 0 && !self.is_seat)?;
        let holder = &safety.identity;
        let recorded = self.catalog.fencing.duties.get(&unit.slot);
        let continues_duty = |duty: &Duty| match duty.holder == *holder {
            true => duty.serial == unit.safety.serial || unit.state.is_live(),
            false => safety.succeeds(&duty.holder) && unit.state.is_live(),
        };
        let begins_duty = || {
            (unit.state.is_live() || unit.token.is_some())
                && !self.runner_releases.contains(&(holder.clone(), unit.safety.serial))
        };
        if !recorded.map_or_else(begins_duty, continues_duty) {
            return None;
        }
        let delay = member.stop_delays.get(&unit.slot.service).copied().unwrap_or_default();
        let service = self
            .catalog
            .definition(&unit.slot.service, unit.version)
            .filter(|definition| definition.version == unit.version);
        // An instance that must end keeps its recorded properties, regardless of the current definitions.
        let is_up_to_date = self.is_current(unit)
            && unit.state != UnitState::Stopping
            && !ending.contains(&(unit.slot.clone(), member.host.name.clone()))
            && !self.catalog.is_maintained(&unit.slot.service, &member.host.name);
        let retained = recorded.filter(|_| !is_up_to_date);
        let current_kind = self.service_of(&unit.slot).and_then(|service| self.required_duty(service));
        let required = match service.map_or(recorded.map(|duty| duty.kind), |service| self.required_duty(service)) {
            None | Some(DutyKind::Timed)
                if [retained.map(|duty| duty.kind), current_kind].contains(&Some(DutyKind::Fencing)) =>
            {
                Some(DutyKind::Fencing)
            }
            kind => kind,
        };
        let kind = match required {
            // No device switches off a node that has left cleanly, so only that node or an operator ends the duty (F5).
            Some(DutyKind::Fencing)
                if member.host.leaving
                    && (unit.in_maintenance || is_unmanaged(&self.catalog, unit, &member.host.name)) =>
            {
                DutyKind::FailedStop
            }
            None | Some(DutyKind::Timed) if unit.safety.is_stuck && self.conditions.has_duties => DutyKind::FailedStop,
            None if recorded.is_some() || !delay.is_zero() => DutyKind::Timed,
            kind => kind?,
        };
        Some(Duty {
            holder: holder.clone(),
            serial: unit.safety.serial,
            token: unit.token,
            kind,
            // The runner may still use an earlier, longer time, so the recorded time never shrinks.
            loss_time: (unit.safety.loss_time + delay).max(recorded.map_or(Duration::ZERO, |duty| duty.loss_time)),
            watchdog: unit.safety.watchdog.filter(|_| kind == DutyKind::Fencing && !unit.in_maintenance),
            usage: if kind == DutyKind::Timed { Usage::default() } else { self.usage_of(unit, retained) },
            removal: recorded.and_then(|duty| duty.removal),
        })
    }

    /// Returns the resources of an instance: those of its past duty, or else those of its definition.
    fn usage_of(&self, unit: &UnitReport, retained: Option<&Duty>) -> Usage {
        let name = &unit.slot.service;
        match (retained, self.catalog.definition(name, unit.version)) {
            (Some(duty), _) if !duty.usage.members.is_empty() => duty.usage.clone(),
            (_, Some(service)) if service.version == unit.version => self.catalog.usage(service),
            _ => Usage { members: [(name.clone(), <_>::default())].into(), ..Usage::default() },
        }
    }

    /// Returns the conditions under which an instance runs on a member.
    pub(super) fn guard(&self, slot: &Slot, member: &MemberRecord) -> Guard {
        let (service, duty) = (self.service_of(slot), self.catalog.fencing.duties.get(slot));
        let own_duty = duty.filter(|duty| member.safety.as_ref().is_some_and(|safety| safety.identity == duty.holder));
        let required = service.and_then(|service| self.required_duty(service));
        let stop_delay = match (own_duty, member.units.get(slot)) {
            (Some(duty), Some(unit)) => duty.loss_time.saturating_sub(unit.safety.loss_time),
            _ if service.is_some_and(|service| service.ticket.is_some()) => Duration::ZERO,
            _ => member.stop_delays.get(&slot.service).copied().unwrap_or_default(),
        };
        Guard {
            needs_duty: required.is_some() || duty.is_some() || self.record_obstacle(slot, &member.host.name).is_some(),
            duty: own_duty.map_or(0, |duty| duty.serial),
            stop_delay,
            failed_change: self.rollouts.failures.get(&slot.service).copied().unwrap_or_default(),
            watchdog: required == Some(DutyKind::Fencing)
                || own_duty.is_some_and(|duty| duty.kind == DutyKind::Fencing),
        }
    }
}
