//! Handovers that have failed. A drain, a restart or a new definition demotes a working replica before it stops. If no
//! successor catches up with it, it gets the role back, and runs on until another replica has its data (P4, U9).

use alloc::{collections::BTreeSet, format, string::String, sync::Arc, vec, vec::Vec};

use super::Primary;
use crate::{
    recovery::placement::{Obstacle, PlacementFacts, of_service},
    types::{
        NodeName, ServiceName, Slot,
        service::{RoleRules, Service, Units},
    },
    wire::{UnitReport, UnitState},
};

/// A replica that should stop, and whose data no other replica has.
#[derive(Clone, Hash, Debug)]
pub(super) struct FailedHandover {
    replica: (Slot, NodeName),
    /// The score that another replica must reach before the next attempt. None if all others have failed to promote:
    /// an operator decides then.
    score: Option<i64>,
    /// Whether the role can return to the replica. If not, the change does not halt for it.
    can_return: bool,
}

impl Primary {
    /// Returns whether a demoted replica that must stop runs on, so that its successor can catch up with it.
    pub(super) fn is_handing_over(&self, unit: &UnitReport, node: &NodeName, ending: &Units) -> bool {
        let role = self.service_of(&unit.slot).and_then(|service| self.catalog.services.get(&service.role()?.name));
        let is_demoted = |role: &&Arc<Service>| {
            unit.state == UnitState::Ready
                && self.may_have_last_write(&unit.slot.service, node)
                && !self.promoted_nodes(&role.name).contains(node)
        };
        let Some(role) = role.filter(is_demoted) else { return false };
        // A restart could give it the definition with which the others fail.
        let awaits_retries = self.single_role_with_score(&role.name).is_some()
            && !self.must_evacuate(&self.members[node])
            && !self.fails_to_promote(&role.name, node)
            && !self.fails_elsewhere(&role.name, node);
        of_service(&self.placement.units, &role.name).any(|(slot, at)| {
            let is_pending =
                self.unit(slot, at).is_none_or(|unit| (awaits_retries || !unit.late) && unit.state != UnitState::Ready);
            // With fencing, the duties of the services beside the role outlast them for a moment.
            let mut conflicts = self.conflicts(role, slot, at);
            let awaits_group = conflicts.any(|old| self.catalog.is_same_or_later_member(&old.slot.service, &role.name));
            at != node && is_pending && (awaits_group || self.may_start(role, slot, at, ending))
        })
    }

    /// Notes that the candidate for a role has not caught up in time.
    pub(super) fn fail_handover(&mut self, role: &ServiceName) {
        self.roles.failed_handovers.retain(|other, handover| other != role || handover.can_return);
        self.retain_best_replica(role, |_, _, _| true);
    }

    /// Returns the replicas and the rules of a role whose handovers can be checked: it has one holder, and a score command.
    pub(super) fn single_role_with_score(&self, role: &ServiceName) -> Option<(&ServiceName, RoleRules)> {
        let single = self.catalog.services.get(role).filter(|role| role.is_single())?;
        single.as_role().filter(|(_, rules)| rules.has_score_command)
    }

    /// Returns whether a role has used up its tries on a node.
    fn fails_to_promote(&self, role: &ServiceName, node: &NodeName) -> bool {
        let tries = self.catalog.services.get(role).map_or(0, |role| role.restart.tries);
        self.members[node].units.range(Slot::all_of(role)).any(|(_, unit)| unit.late && unit.tries > tries)
    }

    /// Returns whether the replica on a node has all data, and all others that have it keep failing to promote.
    pub(super) fn fails_elsewhere(&self, role: &ServiceName, node: &NodeName) -> bool {
        let Some((replicas, rules)) = self.single_role_with_score(role) else { return false };
        let score = |node: &NodeName| self.score(replicas, rules, node);
        let failed: BTreeSet<_> = self.units_in(role, &[UnitState::Failed]).map(|(_, at)| at).collect();
        let mut successors = self.members.keys().filter(|other| *other != node && score(other) >= score(node));
        (self.may_have_last_write(replicas, node) || successors.clone().all(|other| score(other) == score(node)))
            && failed.iter().any(|other| *other != node)
            && successors.all(|other| failed.contains(other))
    }

    /// Keeps the best replicas from stopping without a handover, as under a new primary. Returns whether there are any.
    pub(super) fn prevent_missed_handovers(&mut self, ending: &Units) -> bool {
        let is_vacant = |(role, replicas, _): &(&Arc<Service>, &ServiceName, RoleRules)| {
            self.units_in(&role.name, &[UnitState::Starting, UnitState::Ready, UnitState::Stopping]).next().is_none()
                && self.catalog.is_wanted(&role.name)
                && self.roles.elections.get(*replicas).is_none_or(|election| !election.order.is_won)
                && self.forced_targets(&role.name).next().is_none()
        };
        let lacks_handover = |primary: &Self, unit: &UnitReport, node: &NodeName| {
            let (replicas, at) = (&unit.slot.service, (unit.slot.clone(), node.clone()));
            if ending.contains(&at) {
                let mut ready = primary.units_in(replicas, &[UnitState::Ready]);
                let is_drained =
                    primary.catalog.drained.contains_key(node) && primary.may_have_last_write(replicas, node);
                (ready.any(|(other, at)| !ending.contains(&(other.slot.clone(), at.clone())))
                    || is_drained && primary.has_successor(replicas, node))
                    && !primary.is_handing_over(unit, node, ending)
            } else {
                // A change that has halted for other replicas keeps this one running, but would leave it demoted. The
                // target of a switchover has its time to catch up first.
                primary.rollouts.halted.contains_key(replicas)
                    && primary.former_holders(replicas).contains(node)
                    && primary.roles.switchovers.range(Slot::all_of(&replicas.role())).next().is_none()
            }
        };
        let known = self.roles.failed_handovers.len();
        for role in Vec::from_iter(self.all_roles().filter(is_vacant).map(|(role, ..)| role.name.clone())) {
            self.retain_best_replica(&role, lacks_handover);
        }
        self.roles.failed_handovers.len() > known
    }

    /// Records the replica that is due to stop and ahead of all others, if it passes a filter.
    fn retain_best_replica(&mut self, role: &ServiceName, filter: impl Fn(&Self, &UnitReport, &NodeName) -> bool) {
        if self.roles.failed_handovers.contains_key(role) {
            return;
        }
        let Some((replicas, rules)) = self.single_role_with_score(role) else { return };
        let found = self.units_in(replicas, &[UnitState::Ready]).filter_map(|(unit, node)| {
            let score = self.last_score(replicas, rules, node).filter(|_| filter(self, unit, node))?;
            let score = (!self.fails_elsewhere(role, node)).then_some(score);
            Some(FailedHandover { replica: (unit.slot.clone(), node.clone()), score, can_return: true })
        });
        let best = found.filter(|handover| self.is_still_needed(role, handover)).max_by_key(|handover| handover.score);
        if let Some(handover) = best {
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
        // The last holder needs a successor that stays. Any other replica also yields to one that is due to stop.
        let was_promoted = |node: &NodeName| self.replica(replicas, node).is_some_and(|state| state.was_promoted);
        let counts = |other: &&NodeName| {
            !was_promoted(node) || of_service(&self.placement.units, replicas).any(|(_, at)| at == *other)
        };
        let has_data = |other: &NodeName| {
            other != node && handover.score.is_some() && self.score(replicas, rules, other) >= handover.score
        };
        let is_broken =
            || self.fails_to_promote(role, node) || !was_promoted(node) && self.score(replicas, rules, node).is_none();
        let has_successor = || {
            self.drained_holder_without_score(role) != Some(node)
                && self.active_nodes(replicas).iter().filter(counts).any(has_data)
        };
        self.unit(slot, node).is_some_and(|unit| unit.state == UnitState::Ready)
            && !self.due_units(&handover.replica).is_empty()
            // A restart in place keeps the data, and may repair the replica.
            && !(is_broken() && self.placement.units.contains(&handover.replica))
            && self.promoted_nodes(role).iter().all(|holder| holder == node)
            && !self.must_evacuate(&self.members[node])
            && self.awaited_node(role, replicas).is_none_or(|awaited| awaited == *node)
            && !has_successor()
            && (was_promoted(node) || self.former_holders(replicas).is_empty())
    }

    /// Returns the drained node of a promoted replica whose score command fails. No successor could be compared with it.
    fn drained_holder_without_score<'a>(&'a self, role: &'a ServiceName) -> Option<&'a NodeName> {
        let (replicas, rules) = self.single_role_with_score(role)?;
        self.ready_node(role).filter(|node| {
            self.catalog.drained.contains_key(*node)
                && self.score(replicas, rules, node).is_none()
                && self.forced_targets(role).next().is_none()
        })
    }

    /// Returns the instances that are due to stop, among a replica and all that it requires on its node.
    pub(super) fn due_units(&self, (replica, node): &(Slot, NodeName)) -> Units {
        let (mut pending, mut seen, mut due) = (vec![&replica.service], BTreeSet::new(), Units::new());
        while let Some(name) = pending.pop() {
            for (unit, _) in self.units_in(name, &[UnitState::Ready]).filter(|(_, at)| *at == node) {
                let at = (unit.slot.clone(), node.clone());
                let is_drained = unit.slot == *replica && self.catalog.drained.contains_key(node);
                due.extend(
                    (is_drained || !self.placement.units.contains(&at) || !self.is_ready(&unit.slot, node))
                        .then_some(at),
                );
                let definition = self.catalog.definition(name, unit.version);
                let required = definition.into_iter().flat_map(|service| self.catalog.requirements(service));
                pending.extend(required.filter(|other| seen.insert(*other)));
            }
        }
        due
    }

    /// Ends the waits that are over, and begins those of handovers that could only fail. Runs before placement.
    pub(super) fn end_failed_handovers(&mut self) {
        let mut all = core::mem::take(&mut self.roles.failed_handovers);
        all.retain(|role, handover| self.is_still_needed(role, handover));
        self.roles.failed_handovers = all;
        for role in Vec::from_iter(self.all_roles().map(|(role, ..)| role.name.clone())) {
            if let Some(holder) = self.drained_holder_without_score(&role).cloned() {
                self.retain_best_replica(&role, |_, _, node| *node == holder);
            }
        }
    }

    fn retained_replicas(&self) -> impl Iterator<Item = (&ServiceName, &(Slot, NodeName))> {
        let all = self.roles.failed_handovers.iter().filter(|(_, handover)| handover.can_return);
        all.map(|(role, handover)| (role, &handover.replica))
    }

    /// Returns the only node that may have a role after its failed handover.
    pub(super) fn retained_node(&self, role: &ServiceName) -> Option<&NodeName> {
        self.roles.failed_handovers.get(role).filter(|handover| handover.can_return).map(|handover| &handover.replica.1)
    }

    /// Returns whether an instance runs on after a failed handover.
    pub(super) fn is_retained(&self, unit: &(Slot, NodeName)) -> bool {
        self.retained_replicas().any(|(_, replica)| self.due_units(replica).contains(unit))
    }

    /// Keeps the roles and their groups beside such replicas.
    pub(super) fn add_handover_facts(&self, facts: &mut PlacementFacts) {
        for (role, (slot, node)) in self.retained_replicas() {
            let group = self.catalog.services.keys().filter(|name| self.catalog.is_same_or_later_member(name, role));
            facts.immobile.extend(group.map(|name| (name.clone(), node.clone())));
            self.keep_number(facts, slot, node);
            // A role needs a placed replica, so the last one stays placed on its drained node.
            if self.catalog.drained.contains_key(node)
                && of_service(&self.placement.units, &slot.service).all(|(_, at)| at == node)
            {
                let required = self.local_requirements(&slot.service).into_iter();
                facts.immobile.extend(required.map(|name| (name.clone(), node.clone())));
            }
            facts.retained_replicas.insert(slot.service.clone(), node.clone());
        }
    }

    /// Keeps a promoted replica on a node that its definition no longer selects, until one is ready on a selected node.
    pub(super) fn add_successor_facts(&self, facts: &mut PlacementFacts) {
        for (role, replicas, _) in self.all_roles() {
            let service = self.catalog.services.get(replicas).filter(|service| !service.is_single());
            let Some((service, holder)) = service.zip(self.ready_node(&role.name)) else { continue };
            if self.suits_no_node(service) {
                let ready = self.units_in(replicas, &[UnitState::Ready]);
                facts.halted_replicas.extend(ready.map(|(_, node)| (replicas.clone(), node.clone())));
            } else if self.roles.assumes_replicas {
                continue;
            }
            if !self.is_selected(service, holder)
                && (self.members.keys().any(|node| !self.is_excluded(replicas, node)) || self.suits_no_node(service))
                && self.active_nodes(replicas).iter().all(|node| self.is_excluded(replicas, node))
            {
                self.keep_replica(facts, replicas, holder);
            }
        }
    }

    pub(super) fn suits_no_node(&self, service: &Service) -> bool {
        self.members.keys().all(|node| !self.is_selected(service, node))
    }

    /// Places a replica and its requirements on a node, whatever their definitions select.
    pub(super) fn keep_replica(&self, facts: &mut PlacementFacts, replicas: &ServiceName, node: &NodeName) {
        for name in self.local_requirements(replicas) {
            facts.immobile.insert(name.clone(), node.clone());
            facts.former_hosts.insert(name.clone(), node.clone());
        }
    }

    /// Keeps the number of a retained replica from other nodes, where it could not start. They get the number that is planned
    /// for its own node, or else an unplaced one.
    fn keep_number(&self, facts: &mut PlacementFacts, slot: &Slot, node: &NodeName) {
        let planned = of_service(&self.placement.units, &slot.service);
        let own = planned.clone().find(|(_, at)| at == node).map(|(other, _)| other);
        let unplaced = self.placement.unplaced.range(Slot::all_of(&slot.service)).map(|(other, _)| other).next();
        let Some(spare) = own.or(unplaced).filter(|spare| *spare != slot) else { return };
        let moved = planned.filter(|(other, _)| other == slot).map(|(_, at)| (spare.clone(), at.clone()));
        facts.running.retain(|(other, _)| other != slot && other != spare);
        facts.running.extend(moved.chain([(slot.clone(), node.clone())]));
    }

    /// Halts the changes of the replicas whose roles have returned, and of their requirements. Runs after placement.
    pub(super) fn halt_failed_handovers(&mut self) {
        let retained = self.retained_replicas().count();
        for (role, FailedHandover { replica: (_, node), can_return, .. }) in &mut self.roles.failed_handovers {
            let obstacles = self.placement.unplaced.range(Slot::all_of(role)).flat_map(|(_, all)| all.iter());
            let mut own = obstacles.filter(|(at, _)| at == node);
            *can_return &= of_service(&self.placement.units, role).any(|(_, at)| at == node)
                || own.any(|(_, obstacle)| {
                    matches!(obstacle, Obstacle::NoScore | Obstacle::TooFewReplicas { .. } | Obstacle::Maintenance)
                });
        }
        if self.retained_replicas().count() < retained {
            self.update_placement();
        }
        for (slot, node) in Vec::from_iter(self.retained_replicas().flat_map(|(_, replica)| self.due_units(replica))) {
            self.rollouts.halted.insert(slot.service.clone(), slot.clone());
            self.rollouts.queued.insert((slot, node));
        }
    }

    /// Returns the reason why a replica, or its role, stays on a node.
    pub(in crate::recovery) fn handover_wait(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let name = slot.service.without_role();
        let (role, _) = self.retained_replicas().find(|(role, (_, at))| role.without_role() == name && at == node)?;
        Some(match self.roles.failed_handovers[role].score {
            None => format!("the other instances fail to promote; `quorate service switchover {name}` tries again"),
            Some(_) => format!(
                "no other instance has its data yet; `quorate service switchover {name} --force` accepts the loss"
            ),
        })
    }
}
