//! Drains that wait for a handover. Nothing starts on a drained node, so a crash or a loss of quorum would leave only the
//! lagging replicas. An attribute therefore records the node, and its replica may start until another one is promoted (P4).

use alloc::{collections::BTreeSet, string::ToString as _, vec};

use super::Primary;
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    recovery::placement::PlacementFacts,
    types::{NodeName, ServiceName},
    wire::UnitState,
};

impl Primary {
    /// Returns the drained node whose replica has data that the others lack.
    fn waiting_drain(&self, role: &ServiceName) -> Option<&NodeName> {
        let recorded = || self.catalog.attributes.value(&AttributeKey::handover(role));
        let name = self.retained_node(role).map(NodeName::as_str).or_else(recorded)?;
        let (node, _) = self.catalog.drained.get_key_value(name)?;
        self.promoted_nodes(role).iter().all(|holder| holder == node).then_some(node)
    }

    /// Returns the next change of the attributes that record such nodes.
    pub(super) fn drain_record_change(&self) -> Option<ChangeKind> {
        self.all_roles().find_map(|(role, ..)| {
            let (key, node) = (AttributeKey::handover(&role.name), self.waiting_drain(&role.name));
            let attribute = node.map(|node| Attribute { value: node.to_string(), machine: 0 });
            let has_changed = self.catalog.attributes.value(&key) != node.map(NodeName::as_str);
            has_changed.then_some(ChangeKind::Attribute { key, attribute })
        })
    }

    /// Suspends a waiting drain from the end of its replica until the next promotion. Runs before placement.
    pub(super) fn suspend_drains(&mut self) {
        let suspended = self.all_roles().filter_map(|(role, replicas, _)| {
            let node = self.waiting_drain(&role.name).filter(|node| self.members.contains_key(*node))?;
            let has_ended = self.units_in(replicas, &[UnitState::Ready]).all(|(_, at)| at != node);
            let lasts = self.roles.suspended_drains.contains_key(&role.name) && self.ready_node(&role.name).is_none();
            (has_ended || lasts).then(|| (role.name.clone(), node.clone()))
        });
        self.roles.suspended_drains = suspended.collect();
    }

    /// Lets those replicas and their requirements start, and their roles too if they still have the most data.
    pub(super) fn add_drain_facts(&self, facts: &mut PlacementFacts) {
        for (role, replicas, rules) in self.all_roles() {
            let Some(node) = self.roles.suspended_drains.get(&role.name) else { continue };
            let score = |node: &NodeName| self.score(replicas, rules, node);
            let is_best = self.members.keys().all(|other| other == node || score(other) < score(node));
            let (mut pending, mut seen) = (vec![replicas], BTreeSet::new());
            while let Some(service) = pending.pop().and_then(|name| self.catalog.services.get(name)) {
                facts.immobile.insert(service.name.clone(), node.clone());
                // A single instance serves the replica from any node.
                let is_local = |name: &&ServiceName| self.catalog.services.get(*name).is_some_and(|of| !of.is_single());
                pending.extend(self.catalog.requirements(service).filter(is_local).filter(|name| seen.insert(*name)));
            }
            if is_best && self.units_in(&role.name, &[UnitState::Starting]).all(|(_, at)| at == node) {
                facts.immobile.insert(role.name.clone(), node.clone());
            }
        }
    }
}
