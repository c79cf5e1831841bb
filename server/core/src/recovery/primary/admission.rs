//! The stage of recovery, and the admission of services whose dependencies are finished (U1).

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{Primary, duties::is_unmanaged};
use crate::{
    recovery::placement::of_service,
    types::{
        NodeName, ServiceName, Slot,
        service::{Service, Units},
    },
    wire::{ParticipantReport, Phase, Stage, UnitReport, UnitState},
};

impl Primary {
    /// Determines the stage, and the services that may start.
    pub(super) fn admit(&mut self) {
        let settled = self.settled_services();
        let stage = self.find_stage(&settled);
        let prepared = self.is_prepared || stage != Stage::Prepare;
        let is_admissible = |service: &&Arc<Service>| {
            let reached = stage.reaches(service.level) || service.level == 0 && prepared;
            reached && service.dependencies().all(|dependency| settled.contains(dependency))
        };
        let new: Vec<_> = self
            .catalog
            .services
            .values()
            .filter(is_admissible)
            .map(|definition| self.admission_key(definition))
            .collect();
        self.unsettled = self.catalog.services.keys().filter(|name| !settled.contains(name)).cloned().collect();
        (self.stage, self.is_prepared) = (stage, prepared);
        self.admitted.extend(new);
    }

    /// Returns the name of a service, with (its current version, its number of requested restarts).
    pub(super) fn admission_key(&self, service: &Service) -> (ServiceName, (u64, u64)) {
        let generation = self.generations.get(&service.name).copied().unwrap_or_default();
        (service.name.clone(), (service.version, generation))
    }

    /// Returns the services that, like their dependencies, delay no start: each instance is ready, runs in maintenance,
    /// has failed, or cannot start because a requirement has failed.
    pub(in crate::recovery) fn settled_services(&self) -> BTreeSet<&ServiceName> {
        let mut settled = BTreeSet::new();
        for service in self.order.iter() {
            // Even a ready instance may have to stop for a dependency, so its dependencies must settle first.
            // A role that is ready needs only its own replica, so its dependents do not wait for the others.
            let mut placed = of_service(&self.placement.units, &service.name);
            let is_promoted = service.name.is_role() && placed.any(|(slot, node)| self.is_ready(slot, node));
            if !is_promoted && !service.dependencies().all(|dependency| settled.contains(dependency)) {
                continue;
            }
            let failed_holder = service.role().and_then(|_| self.failed_holder(&service.name));
            let is_settled = |(slot, node): &(Slot, NodeName)| {
                let is_exempt =
                    |unit: &UnitReport| unit.late || unit.in_maintenance || is_unmanaged(&self.catalog, unit, node);
                self.is_finished(slot, node)
                    || self.unit(slot, node).is_some_and(is_exempt)
                    || failed_holder.as_ref() == Some(node)
                    || self.is_dispensable_replica(service, slot, node)
                    || self.rollouts.delays(service, slot, node)
                    || self.lacks_requirement(&service.requires, node, &settled)
                    || self.lacks_storage(service, node, &Units::new())
            };
            if of_service(&self.placement.units, &service.name).all(is_settled) {
                settled.insert(&service.name);
            }
        }
        settled
    }

    /// Whether a vacant role need not wait for a replica: an operator forces it, or it fails over to replicas that have
    /// run on. For one that starts, `min_ready` must then vouch for the data.
    fn is_dispensable_replica(&self, service: &Service, slot: &Slot, node: &NodeName) -> bool {
        let Some(role) = service.role().filter(|role| self.ready_node(&role.name).is_none()) else { return false };
        let has_failed = |unit: &UnitReport| unit.state == UnitState::Stopping && self.is_current(unit);
        let is_covered = role.as_role().is_some_and(|(_, rules)| rules.min_ready > 1);
        self.forced_targets(&role.name).next().is_some()
            || (is_covered || self.unit(slot, node).is_some_and(has_failed))
                && self.followed_holder(&service.name).is_some()
    }

    /// Whether a requirement is not ready on a node, and is not expected to be: it has settled or is undefined.
    fn lacks_requirement(&self, requires: &[ServiceName], node: &NodeName, settled: &BTreeSet<&ServiceName>) -> bool {
        let is_given_up =
            |dependency: &ServiceName| settled.contains(dependency) || !self.catalog.services.contains_key(dependency);
        requires.iter().any(|dependency| is_given_up(dependency) && !self.is_available(dependency, node, &Units::new()))
    }

    /// Returns the lowest stage that is not complete.
    fn find_stage(&self, settled: &BTreeSet<&ServiceName>) -> Stage {
        let entries =
            self.members.iter().flat_map(|(node, member)| member.participants.iter().map(move |entry| (node, entry)));
        let participants: Vec<_> = entries.filter(|(_, participant)| !participant.isolated).collect();
        let has_stopped = |participant: &ParticipantReport| participant.phase > Phase::Prepare || participant.done;
        if !participants.iter().all(|(_, participant)| has_stopped(participant)) {
            return Stage::Prepare;
        }
        let open =
            self.placement.units.iter().map(|(slot, _)| &slot.service).filter(|service| !settled.contains(service));
        let takeovers = self.pending_takeovers().map(|(slot, _)| &slot.service);
        let units = open.chain(takeovers).chain(self.rollouts.active()).map(|service| self.level_of(service));
        let is_awaited = |(node, participant): &(&NodeName, &ParticipantReport), phase: Phase| {
            let has_finished = participant.phase > phase || participant.phase == phase && participant.done;
            !has_finished && !self.lacks_requirement(&participant.requires, node, settled)
        };
        let late = participants.iter().filter(|entry| is_awaited(entry, Phase::Recover));
        match units.chain(late.map(|(_, participant)| self.participant_level(participant))).min() {
            Some(level) => Stage::Level(level),
            None if participants.iter().any(|entry| is_awaited(entry, Phase::Resume)) => Stage::Resume,
            None => Stage::Recovered,
        }
    }

    pub(in crate::recovery) fn level_of(&self, service: &ServiceName) -> u32 {
        self.levels.get(service).copied().unwrap_or_default()
    }

    /// Returns the level of a participant: at least its own level, and above all services that it requires.
    pub(in crate::recovery) fn participant_level(&self, participant: &ParticipantReport) -> u32 {
        let required =
            participant.requires.iter().filter_map(|dependency| self.levels.get(dependency)).map(|level| level + 1);
        required.max().unwrap_or_default().max(participant.level)
    }
}
