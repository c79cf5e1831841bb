//! The stage of recovery, and the admission of services whose dependencies are finished (U1).

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{Lead, duties::is_unmanaged};
use crate::{
    recovery::placement::of_service,
    types::{
        NodeName, ServiceName, Slot,
        service::{Service, Units},
    },
    wire::{ParticipantReport, Phase, Stage, UnitReport},
};

impl Lead {
    /// Determines the stage, and the services that may start.
    pub(super) fn admit(&mut self) {
        let settled = self.settled();
        let stage = self.find_stage(&settled);
        let prepared = self.prepared || stage != Stage::Prepare;
        let first = |service: &&Arc<Service>| {
            let reached = stage.reaches(service.level) || service.level == 0 && prepared;
            reached && service.needs().all(|on| settled.contains(on))
        };
        let new: Vec<_> = self.catalog.services.values().filter(first).map(|one| self.present(one)).collect();
        self.unsettled = self.catalog.services.keys().filter(|name| !settled.contains(name)).cloned().collect();
        (self.stage, self.prepared) = (stage, prepared);
        self.admitted.extend(new);
    }

    /// Returns the name of a service, with its current version and its number of requested restarts.
    pub(super) fn present(&self, service: &Service) -> (ServiceName, (u64, u64)) {
        let generation = self.generations.get(&service.name).copied().unwrap_or_default();
        (service.name.clone(), (service.version, generation))
    }

    /// Returns the services that, like their dependencies, delay no start: each instance is ready, runs in maintenance,
    /// has failed, or cannot start because a requirement has failed.
    pub(in crate::recovery) fn settled(&self) -> BTreeSet<&ServiceName> {
        let mut settled = BTreeSet::new();
        for service in self.order.iter() {
            // A ready instance may have to stop because a dependency is not ready.
            if !service.needs().all(|on| settled.contains(on)) {
                continue;
            }
            let is_done = |(slot, node): &(Slot, NodeName)| {
                let is_exempt = |unit: &UnitReport| unit.late || unit.kept || is_unmanaged(&self.catalog, unit, node);
                self.is_finished(slot, node)
                    || self.unit(slot, node).is_some_and(is_exempt)
                    || self.rollouts.delays(service, slot, node)
                    || self.lacks(&service.requires, node, &settled)
                    || self.lacks_storage(service, node, &Units::new())
            };
            if of_service(&self.goal.units, &service.name).all(is_done) {
                settled.insert(&service.name);
            }
        }
        settled
    }

    /// Whether a requirement is not ready on a node, although nothing waits for it.
    fn lacks(&self, requires: &[ServiceName], node: &NodeName, settled: &BTreeSet<&ServiceName>) -> bool {
        let is_given_up = |on: &ServiceName| settled.contains(on) || !self.catalog.services.contains_key(on);
        requires.iter().any(|on| is_given_up(on) && !self.serves(on, node, &Units::new()))
    }

    /// Returns the lowest stage that is not complete.
    fn find_stage(&self, settled: &BTreeSet<&ServiceName>) -> Stage {
        let all = self.posts.iter().flat_map(|(node, post)| post.participants.iter().map(move |one| (node, one)));
        let programs: Vec<_> = all.filter(|(_, program)| !program.isolated).collect();
        let stopped = |program: &ParticipantReport| program.phase > Phase::Prepare || program.done;
        if !programs.iter().all(|(_, program)| stopped(program)) {
            return Stage::Prepare;
        }
        let open = self.goal.units.iter().map(|(slot, _)| &slot.service).filter(|service| !settled.contains(service));
        let takeovers = self.pending_takeovers().map(|(slot, _)| &slot.service);
        let units = open.chain(takeovers).chain(self.rollouts.active()).map(|service| self.level_of(service));
        let waits = |(node, program): &(&NodeName, &ParticipantReport), phase: Phase| {
            let has = program.phase > phase || program.phase == phase && program.done;
            !has && !self.lacks(&program.requires, node, settled)
        };
        let late = programs.iter().filter(|one| waits(one, Phase::Recover));
        match units.chain(late.map(|(_, program)| self.program_level(program))).min() {
            Some(level) => Stage::Level(level),
            None if programs.iter().any(|one| waits(one, Phase::Resume)) => Stage::Resume,
            None => Stage::Recovered,
        }
    }

    pub(in crate::recovery) fn level_of(&self, service: &ServiceName) -> u32 {
        self.levels.get(service).copied().unwrap_or_default()
    }

    /// Returns the level of a participant: at least its own level, and above all services that it requires.
    pub(in crate::recovery) fn program_level(&self, program: &ParticipantReport) -> u32 {
        let required = program.requires.iter().filter_map(|on| self.levels.get(on)).map(|level| level + 1);
        required.max().unwrap_or_default().max(program.level)
    }
}
