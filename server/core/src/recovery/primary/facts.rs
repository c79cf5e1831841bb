//! Builds the input of placement from the members' reports: which instances run, have failed or must move.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::Primary;
use crate::{
    recovery::placement::{PlacementFacts, PlacementHost},
    types::{Duration, Instant, NodeName, ServiceName, Slot, service::Service},
    wire::{UnitReport, UnitState},
};

/// Initial and maximum pause before a group (services placed `with` each other) returns to a node where one of its
/// later services has failed. It doubles with each failure there.
const RETURN_BACKOFF: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

/// The last failure of a service on a node.
#[derive(Clone, Copy, Hash, Debug, Default)]
pub(super) struct Failure {
    /// Number of failed attempts on the node.
    tries: u32,
    /// Sequence number among all failures.
    number: u64,
    /// End of the pause before the service's group returns to the node; none after the pause.
    pause_end: Option<Instant>,
}

impl Primary {
    /// Records the failures in the report of a node. The node of the latest failure is tried last. If several instances
    /// of a service failed on a node in sequence, all their attempts count. No attempt counts while another is under
    /// way or succeeds there.
    pub(super) fn track_failures(&mut self, now: Instant, node: &NodeName) {
        let Some(member) = self.members.get(node) else { return };
        let mut attempts: BTreeMap<&ServiceName, u32> = BTreeMap::new();
        for unit in member.units.values() {
            let tries = attempts.entry(&unit.slot.service).or_default();
            *tries = tries.saturating_add(unit.tries);
        }
        for unit in member.units.values().filter(|unit| unit.state != UnitState::Failed) {
            attempts.remove(&unit.slot.service);
        }
        self.failures.retain(|(service, at), _| at != node || attempts.contains_key(service));
        let mut number = self.failures.values().map(|failure| failure.number).max().unwrap_or_default();
        for (service, tries) in attempts {
            let recorded = self.failures.entry((service.clone(), node.clone())).or_default();
            if recorded.tries != tries {
                number += 1;
                let allowed = self.catalog.services.get(service).map_or(0, |service| service.restart.tries);
                let pause = RETURN_BACKOFF.0.saturating_mul(1 << tries.saturating_sub(allowed + 1).min(8));
                *recorded = Failure { tries, number, pause_end: Some(now + pause.min(RETURN_BACKOFF.1)) };
            }
        }
        // A failing instance reports each attempt, so the pauses need no timer.
        for failure in self.failures.values_mut() {
            failure.pause_end.take_if(|end| *end <= now);
        }
    }

    /// Returns the facts for placement: the instances that run, have failed or must move. The node where an instance
    /// runs takes precedence over a node where it ran before.
    pub(in crate::recovery) fn facts(&self) -> PlacementFacts {
        let mut facts = PlacementFacts {
            moves: self.moves.clone(),
            tickets: self.tickets.as_ref().map(|tickets| tickets.held.clone()),
            unfenced: self.unfenced_slots(),
            immobile: self.immobile_services(),
            in_grace: self.outages.in_grace.clone(),
            quorum_ends: self.conditions.quorum_ends,
            ..PlacementFacts::default()
        };
        let runs = |unit: &&UnitReport| unit.state.is_live() && unit.state != UnitState::Stopping;
        let units = self.reported_units().map(|(unit, _)| unit);
        let running_slots: BTreeSet<&Slot> = units.filter(runs).map(|unit| &unit.slot).collect();
        let is_down = |unit: &UnitReport| {
            let too_often = |service: &Arc<Service>| unit.tries > service.restart.tries;
            unit.late && self.is_current(unit) && self.service_of(&unit.slot).is_some_and(too_often)
        };
        for (name, member) in &self.members {
            facts.hosts.push(PlacementHost { leaving: self.must_evacuate(member), ..member.host.clone() });
            for unit in member.units.values() {
                if unit.safety.is_stuck {
                    facts.failed_stops.insert((unit.slot.clone(), name.clone()));
                }
                if is_down(unit) {
                    facts.down.insert((unit.slot.clone(), name.clone()));
                }
                if unit.state == UnitState::Failed && !self.is_manual(&unit.slot) {
                    let at = (unit.slot.service.clone(), name.clone());
                    let is_cleared = self.restarts.contains(&(unit.slot.clone(), name.clone()));
                    let recorded = self.failures.get(&at).filter(|_| self.is_current(unit) && !is_cleared);
                    let allowed = self.service_of(&unit.slot).map_or(0, |service| service.restart.tries);
                    // Further failures are not counted: the cause may be gone on the node with the most failures (U3).
                    let is_repeated = |tries: u32| tries > allowed + 1;
                    facts.recent_failures.extend(recorded.and_then(|failure| failure.pause_end).map(|_| at.clone()));
                    facts.failed.extend(recorded.map(|failure| (at, (is_repeated(failure.tries), failure.number))));
                } else if runs(&unit) || !running_slots.contains(&unit.slot) {
                    facts.running.insert((unit.slot.clone(), name.clone()));
                }
            }
        }
        // Earlier decisions hold until the orders have taken effect, or instances could change places for ever.
        let decided: BTreeSet<&Slot> = self.placement.units.iter().map(|(slot, _)| slot).collect();
        facts.running.retain(|(slot, _)| !decided.contains(slot));
        facts.running.extend(self.placement.units.iter().cloned());
        self.add_record_facts(&mut facts);
        self.prefer_strays(&mut facts);
        self.add_site_facts(&mut facts);
        self.add_role_facts(&mut facts);
        // Nothing is started in maintenance, so decisions about instances that do not run there are dropped.
        let may_have_started = |(slot, node): &(Slot, NodeName)| {
            self.is_live_on(slot, node)
                || self.catalog.is_finished(slot, node)
                || self.elected_roles(node).any(|role| role == slot)
        };
        facts.running.retain(|unit| !self.catalog.is_maintained(&unit.0.service, &unit.1) || may_have_started(unit));
        facts
    }
}
