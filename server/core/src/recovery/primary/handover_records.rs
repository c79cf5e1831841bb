//! Records of unfinished handovers. A drain, a move or a new placement keeps the best replica from starting again, so a
//! crash or a loss of quorum would leave only the lagging ones. An attribute therefore names its node. If that replica
//! ends, the change is *suspended*: the replica starts there again, and the others wait for it (P4).

use alloc::{collections::BTreeSet, string::ToString as _, vec};

use super::Primary;
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    recovery::placement::{PlacementFacts, of_service},
    types::{Instant, NodeName, ServiceName, Slot},
    wire::{UnitReport, UnitState},
};

impl Primary {
    /// Returns the node of a replica that is due to stop, or has ended since, and has data that the others lack.
    fn handover_node(&self, role: &ServiceName) -> Option<NodeName> {
        let single = self.catalog.services.get(role).filter(|role| role.is_single())?;
        let (replicas, rules) = single.as_role().filter(|(_, rules)| rules.has_score_command)?;
        let active = self.active_nodes(replicas);
        let due = self.units_in(replicas, &[UnitState::Ready]).find(|(unit, node)| {
            self.replica(replicas, node).is_some_and(|state| state.was_promoted)
                && !self.due_units(&(unit.slot.clone(), (*node).clone())).is_empty()
                && !self.must_evacuate(&self.members[*node])
        });
        let has_successor = |node: &&NodeName| {
            of_service(&self.placement.units, replicas).any(|(_, other)| other != *node && active.contains(other))
        };
        let current = self.retained_node(role).or(due.map(|(_, node)| node).filter(has_successor));
        let node = current.cloned().or_else(|| self.known_handover_node(role))?;
        let best = self.score(replicas, rules, &node).filter(|_| active.contains(&node));
        let has_data =
            |other: &NodeName| *other != node && best.is_some() && self.score(replicas, rules, other) >= best;
        let is_revoked = due.is_none() && active.contains(&node);
        let is_over = active.iter().any(has_data)
            || self.promoted_nodes(role).iter().any(|holder| *holder != node || is_revoked)
            || self.roles.switchovers.range(Slot::all_of(role)).any(|(_, moving)| moving.is_forced);
        (!is_over).then_some(node)
    }

    /// Returns that node as of the last evaluation, or else of an earlier primary.
    fn known_handover_node(&self, role: &ServiceName) -> Option<NodeName> {
        let recorded = || NodeName::new(self.catalog.attributes.value(&AttributeKey::handover(role))?).ok();
        self.roles.handover_nodes.get(role).cloned().unwrap_or_else(recorded)
    }

    /// Notes those nodes. Runs after placement.
    pub(super) fn update_handover_nodes(&mut self, now: Instant) {
        let nodes = self.all_roles().map(|(role, ..)| (role.name.clone(), self.handover_node(&role.name)));
        self.roles.handover_nodes = nodes.collect();
        if self.roles.suspensions.keys().any(|role| self.known_handover_node(role).is_none()) {
            self.roles.check_at(now);
        }
    }

    /// Returns the next change of the attributes.
    pub(super) fn handover_record_change(&self) -> Option<ChangeKind> {
        self.roles.handover_nodes.iter().find_map(|(role, node)| {
            let key = AttributeKey::handover(role);
            let attribute = node.as_ref().map(|node| Attribute { value: node.to_string(), machine: 0 });
            let has_changed = self.catalog.attributes.value(&key) != node.as_ref().map(NodeName::as_str);
            has_changed.then_some(ChangeKind::Attribute { key, attribute })
        })
    }

    /// Suspends a change from the end of its replica until the next promotion. Runs before placement.
    pub(super) fn update_suspensions(&mut self) {
        let suspended = self.all_roles().filter_map(|(role, replicas, _)| {
            let node = self.known_handover_node(&role.name).filter(|node| self.members.contains_key(node))?;
            let has_ended = self.units_in(replicas, &[UnitState::Ready]).all(|(_, at)| *at != node);
            let lasts = self.roles.suspensions.contains_key(&role.name) && self.ready_node(&role.name).is_none();
            (has_ended || lasts).then(|| (role.name.clone(), node))
        });
        let suspended = suspended.collect();
        for (role, node) in core::mem::replace(&mut self.roles.suspensions, suspended) {
            // The others still lag, so a second demotion would only interrupt the writes.
            if self.ready_node(&role) == Some(&node) {
                self.fail_handover(&role);
            }
        }
    }

    /// Returns the node whose replica is on its way back. Nobody waits for one that keeps failing, or cannot start.
    pub(super) fn awaited_node(&self, role: &ServiceName, replicas: &ServiceName) -> Option<&NodeName> {
        let (node, service) = self.roles.suspensions.get(role).zip(self.catalog.services.get(replicas))?;
        let (slot, _) = of_service(&self.placement.units, replicas).find(|(_, at)| at == node)?;
        let is_starting = |unit: &UnitReport| {
            !matches!(unit.state, UnitState::Ready | UnitState::Failed)
                && unit.tries <= service.restart.tries
                && !unit.safety.is_stuck
        };
        self.unit(slot, node).is_some_and(is_starting).then_some(node)
    }

    /// Lets those replicas and their requirements start, and their roles too if they still have the most data.
    pub(super) fn add_suspension_facts(&self, facts: &mut PlacementFacts) {
        for (role, replicas, rules) in self.all_roles() {
            let Some(node) = self.roles.suspensions.get(&role.name) else { continue };
            for name in self.local_requirements(replicas) {
                facts.immobile.insert(name.clone(), node.clone());
                facts.former_hosts.insert(name.clone(), node.clone());
                facts.moves.retain(|slot, _| slot.service != *name);
                facts.running.retain(|(slot, at)| slot.service != *name || at == node || self.unit(slot, at).is_some());
            }
            let score = |node: &NodeName| self.score(replicas, rules, node);
            let is_best = self.members.keys().all(|other| other == node || score(other) < score(node));
            if is_best && self.units_in(&role.name, &[UnitState::Starting]).all(|(_, at)| at == node) {
                facts.immobile.insert(role.name.clone(), node.clone());
            }
        }
    }

    /// Returns a service and all that it requires on its node. A single instance serves it from any node.
    fn local_requirements<'a>(&'a self, name: &'a ServiceName) -> BTreeSet<&'a ServiceName> {
        let (mut pending, mut all) = (vec![name], BTreeSet::from([name]));
        while let Some(service) = pending.pop().and_then(|name| self.catalog.services.get(name)) {
            let is_local = |name: &&ServiceName| self.catalog.services.get(*name).is_some_and(|of| !of.is_single());
            pending.extend(self.catalog.requirements(service).filter(is_local).filter(|name| all.insert(*name)));
        }
        all
    }
}
