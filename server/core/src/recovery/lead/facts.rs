//! Builds the input of placement from the members' reports: which instances run, have failed or must move.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::Lead;
use crate::{
    recovery::placement::{Facts, Site},
    types::{Duration, Instant, NodeName, ServiceName, Slot, service::Service},
    wire::{UnitReport, UnitState},
};

/// Initial and maximum pause before a group returns to a node where a later member has failed. It doubles with each
/// failure there.
const RETURN_PAUSE: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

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

impl Lead {
    /// Records the failures in the report of a node. The node of the latest failure is tried last. If several instances
    /// of a service failed on a node in sequence, all their attempts count. No attempt counts while another is under
    /// way or succeeds there.
    pub(super) fn note_failures(&mut self, now: Instant, node: &NodeName) {
        let Some(post) = self.posts.get(node) else { return };
        let mut all: BTreeMap<&ServiceName, u32> = BTreeMap::new();
        for unit in post.units.values() {
            let tries = all.entry(&unit.slot.service).or_default();
            *tries = tries.saturating_add(unit.tries);
        }
        for unit in post.units.values().filter(|unit| unit.state != UnitState::Failed) {
            all.remove(&unit.slot.service);
        }
        self.failures.retain(|(service, at), _| at != node || all.contains_key(service));
        let mut number = self.failures.values().map(|failure| failure.number).max().unwrap_or_default();
        for (service, tries) in all {
            let known = self.failures.entry((service.clone(), node.clone())).or_default();
            if known.tries != tries {
                number += 1;
                let allowed = self.catalog.services.get(service).map_or(0, |service| service.restart.tries);
                let pause = RETURN_PAUSE.0.saturating_mul(1 << tries.saturating_sub(allowed + 1).min(8));
                *known = Failure { tries, number, pause_end: Some(now + pause.min(RETURN_PAUSE.1)) };
            }
        }
        // A failing instance reports each attempt, so the pauses need no timer.
        for failure in self.failures.values_mut() {
            failure.pause_end.take_if(|end| *end <= now);
        }
    }

    /// Returns the facts for placement: the instances that run, have failed or must move. The node where an instance
    /// runs takes precedence over a node where it ran before.
    pub(in crate::recovery) fn facts(&self) -> Facts {
        let mut facts = Facts {
            moves: self.moves.clone(),
            tickets: self.tickets.as_ref().map(|tickets| tickets.held.clone()),
            unfenced: self.unfenced(),
            immobile: self.immobile_services(),
            in_grace: self.outages.in_grace.clone(),
            quorum_ends: self.conditions.quorum_ends,
            ..Facts::default()
        };
        let runs = |unit: &&UnitReport| unit.state.is_live() && unit.state != UnitState::Stopping;
        let all = self.reported_units().map(|(unit, _)| unit);
        let settled: BTreeSet<&Slot> = all.filter(runs).map(|unit| &unit.slot).collect();
        let is_down = |unit: &UnitReport| {
            let too_often = |service: &Arc<Service>| unit.tries > service.restart.tries;
            unit.late && self.is_current(unit) && self.service_of(&unit.slot).is_some_and(too_often)
        };
        for (name, post) in &self.posts {
            facts.sites.push(Site { leaving: self.is_vacated(post), ..post.site.clone() });
            for unit in post.units.values() {
                if unit.safety.is_stuck {
                    facts.failed_stops.insert((unit.slot.clone(), name.clone()));
                }
                if is_down(unit) {
                    facts.down.insert((unit.slot.clone(), name.clone()));
                }
                if unit.state == UnitState::Failed && !self.is_manual(&unit.slot) {
                    let at = (unit.slot.service.clone(), name.clone());
                    let is_cleared = self.restarts.contains(&(unit.slot.clone(), name.clone()));
                    let known = self.failures.get(&at).filter(|_| self.is_current(unit) && !is_cleared);
                    let allowed = self.service_of(&unit.slot).map_or(0, |service| service.restart.tries);
                    // Further failures are not counted: the cause may be gone on the node with the most failures (U3).
                    let often = |tries: u32| tries > allowed + 1;
                    facts.recent_failures.extend(known.and_then(|failure| failure.pause_end).map(|_| at.clone()));
                    facts.failed.extend(known.map(|failure| (at, (often(failure.tries), failure.number))));
                } else if runs(&unit) || !settled.contains(&unit.slot) {
                    facts.running.insert((unit.slot.clone(), name.clone()));
                }
            }
        }
        // Earlier decisions hold until the orders have taken effect, or instances could change places for ever.
        let decided: BTreeSet<&Slot> = self.goal.units.iter().map(|(slot, _)| slot).collect();
        facts.running.retain(|(slot, _)| !decided.contains(slot));
        facts.running.extend(self.goal.units.iter().cloned());
        self.add_record_facts(&mut facts);
        self.prefer_strays(&mut facts);
        self.add_site_facts(&mut facts);
        // Nothing is started in maintenance, so decisions about instances that do not run there are dropped.
        let is_there =
            |(slot, node): &(Slot, NodeName)| self.is_live_in(slot, node) || self.catalog.is_finished(slot, node);
        facts.running.retain(|unit| !self.catalog.is_maintained(&unit.0.service, &unit.1) || is_there(unit));
        facts
    }
}
