//! The *generation* of a service: the number of restarts that operators have requested. An instance of an earlier
//! generation restarts. Only the instances keep the number, so a new primary learns it from their reports.

use alloc::collections::BTreeSet;

use super::{Outbox, Primary};
use crate::{
    types::{Instant, ServiceName},
    wire::{UnitReport, UnitState},
};

impl Primary {
    /// Restarts the instances of a service for an operator. Earlier failures of the service no longer count.
    pub fn restart(&mut self, now: Instant, service: &ServiceName) -> Outbox {
        // A node may still report an outdated generation. Its instance must not pass for a restarted one.
        let reported = self.reported_units().filter(|(unit, _)| unit.slot.service == *service);
        let last = reported.map(|(unit, _)| unit.generation).chain(self.generations.get(service).copied()).max();
        self.generations.insert(service.clone(), last.unwrap_or_default() + 1);
        self.are_generations_known = true;
        self.reconcile(now)
    }

    /// Takes the highest generations of the reports. An instance that has failed over does not count: its generation was
    /// lost with its node, and would restart the successor when that node returns.
    pub(super) fn update_generations(&mut self) {
        if !self.are_generations_known {
            self.generations.clear();
        }
        let is_higher = |unit: &UnitReport| {
            unit.generation > 0 && self.generations.get(&unit.slot.service).is_none_or(|known| unit.generation > *known)
        };
        if self.reported_units().any(|(unit, _)| is_higher(unit)) {
            self.raise_generations();
        }
        self.are_generations_known |= self.members.values().all(|member| member.has_reported);
    }

    fn raise_generations(&mut self) {
        let mut generations = core::mem::take(&mut self.generations);
        let is_up = |unit: &UnitReport| matches!(unit.state, UnitState::Starting | UnitState::Ready);
        let is_exclusive = |unit: &UnitReport| self.service_of(&unit.slot).is_some_and(|of| of.is_exclusive());
        let units = || self.reported_units().map(|(unit, _)| unit);
        let running: BTreeSet<_> =
            units().filter(|unit| is_up(unit) && is_exclusive(unit)).map(|unit| &unit.slot).collect();
        for unit in units().filter(|unit| unit.generation > 0 && (is_up(unit) || !running.contains(&unit.slot))) {
            let generation = generations.entry(unit.slot.service.clone()).or_default();
            *generation = unit.generation.max(*generation);
        }
        self.generations = generations;
    }
}
