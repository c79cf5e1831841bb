//! Handovers that have failed. A drain, a restart or a new definition demotes a working replica before it stops. If no
//! successor catches up with it, it gets the role back, and runs on until another replica has its data (P4, U9).

use alloc::{format, string::String, vec::Vec};

use super::Primary;
use crate::{
    recovery::placement::{PlacementFacts, of_service},
    types::{NodeName, ServiceName, Slot},
    wire::UnitState,
};

/// A replica that should stop, and whose data no other replica has.
#[derive(Clone, Hash, Debug)]
pub(super) struct FailedHandover {
    replica: (Slot, NodeName),
    /// The score that another replica must reach before the next attempt.
    score: i64,
    /// Whether the role can return to the replica. If not, the best other replica is promoted.
    can_return: bool,
}

impl Primary {
    /// Notes that the candidate for a role has not caught up in time.
    pub(super) fn fail_handover(&mut self, role: &ServiceName) {
        let single = self.catalog.services.get(role).filter(|role| role.is_single());
        let Some((replicas, rules)) = single.and_then(|role| role.as_role()) else { return };
        let former = self.former_holders(replicas);
        let found = self.units_in(replicas, &[UnitState::Ready]).find_map(|(unit, node)| {
            let score = self.score(replicas, rules, node).filter(|_| former.contains(node))?;
            Some(FailedHandover { replica: (unit.slot.clone(), node.clone()), score, can_return: true })
        });
        if let Some(handover) = found.filter(|handover| self.is_still_needed(role, handover))
            && !self.roles.failed_handovers.contains_key(role)
        {
            self.roles.ending.remove(&handover.replica);
            self.roles.failed_handovers.insert(role.clone(), handover);
        }
    }

    /// Returns whether a replica runs, is due to stop but may stay, and is still the only one with its data.
    fn is_still_needed(&self, role: &ServiceName, handover: &FailedHandover) -> bool {
        let Some((replicas, rules)) = self.catalog.services.get(role).and_then(|role| role.as_role()) else {
            return false;
        };
        let (slot, node) = &handover.replica;
        let has_data = |other: &NodeName| other != node && self.score(replicas, rules, other) >= Some(handover.score);
        self.unit(slot, node).is_some_and(|unit| unit.state == UnitState::Ready)
            && !(self.placement.units.contains(&handover.replica) && self.is_ready(slot, node))
            && !self.must_evacuate(&self.members[node])
            && !self.active_nodes(replicas).iter().any(has_data)
    }

    /// Ends the waits that are over. Runs before placement.
    pub(super) fn end_failed_handovers(&mut self) {
        let mut all = core::mem::take(&mut self.roles.failed_handovers);
        all.retain(|role, handover| self.is_still_needed(role, handover));
        self.roles.failed_handovers = all;
    }

    fn retained_replicas(&self) -> impl Iterator<Item = (&ServiceName, &(Slot, NodeName))> {
        let all = self.roles.failed_handovers.iter().filter(|(_, handover)| handover.can_return);
        all.map(|(role, handover)| (role, &handover.replica))
    }

    /// Returns whether a replica runs on after a failed handover.
    pub(super) fn is_retained(&self, unit: &(Slot, NodeName)) -> bool {
        self.retained_replicas().any(|(_, replica)| replica == unit)
    }

    /// Keeps the roles and their groups beside such replicas.
    pub(super) fn add_handover_facts(&self, facts: &mut PlacementFacts) {
        for (role, (slot, node)) in self.retained_replicas() {
            let group = self.catalog.services.keys().filter(|name| self.catalog.is_same_or_later_member(name, role));
            facts.immobile.extend(group.map(|name| (name.clone(), node.clone())));
            facts.retained_replicas.insert(slot.service.clone(), node.clone());
        }
    }

    /// Halts the changes of the replicas whose roles have returned. Runs after placement.
    pub(super) fn halt_failed_handovers(&mut self) {
        for (role, handover) in &mut self.roles.failed_handovers {
            handover.can_return &= of_service(&self.placement.units, role).any(|(_, at)| *at == handover.replica.1);
        }
        for (slot, node) in Vec::from_iter(self.retained_replicas().map(|(_, replica)| replica.clone())) {
            self.rollouts.halted.insert(slot.service.clone(), slot.clone());
            self.rollouts.queued.insert((slot, node));
        }
    }

    /// Returns the reason why a replica, or its role, stays on a node.
    pub(in crate::recovery) fn handover_wait(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let name = slot.service.without_role();
        self.retained_replicas().any(|(role, (_, at))| role.without_role() == name && at == node).then(|| {
            format!("no other instance has its data yet; `quorate service switchover {name} --force` accepts the loss")
        })
    }
}
