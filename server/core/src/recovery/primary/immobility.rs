//! Finds running services that could not start again until an operator acts. They are never stopped for a move (U9).
//! The cause is a possible second copy: a *probe*, the check whether a resource is active on a node, fails there or has
//! found a copy that does not stop, or the node is an absent *suspect* on which the resource may be active.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec,
};

use super::Primary;
use crate::{
    recovery::placement::of_service,
    types::{NodeName, ServiceName, service::Units},
    wire::UnitState,
};

impl Primary {
    /// Returns the ready resources that could start nowhere, each with a reason.
    fn blocked_resources(&self) -> BTreeMap<&ServiceName, String> {
        let mut reasons = BTreeMap::new();
        for (name, node) in self.catalog.fencing.suspects.iter().filter(|(_, node)| !self.members.contains_key(node)) {
            reasons.insert(name, format!("{name} may run on {node}, which is absent"));
        }
        for (node, member) in &self.members {
            for (name, _) in self.failed_probes(node) {
                reasons.insert(name, format!("the probe of {name} fails on {node}"));
            }
            for unit in member.units.values().filter(|unit| unit.safety.is_from_probe && unit.safety.is_stuck) {
                reasons.insert(&unit.slot.service, format!("a second copy of {} fails to stop on {node}", unit.slot));
            }
        }
        reasons.retain(|name, _| self.ready_node(name).is_some());
        reasons
    }

    /// Returns a node on which an instance of a service is ready.
    pub(super) fn ready_node<'a>(&'a self, name: &'a ServiceName) -> Option<&'a NodeName> {
        self.units_in(name, &[UnitState::Ready]).map(|(_, node)| node).next()
    }

    /// Returns the reason why a running service, or a later member of its group, could not start again.
    pub(in crate::recovery) fn restart_obstacle(&self, name: &ServiceName) -> Option<String> {
        self.blocked_resources()
            .into_iter()
            .find_map(|(other, reason)| self.catalog.is_same_or_later_member(other, name).then_some(reason))
    }

    /// Returns the reason why a service would stay down after these stops: it or a requirement could not start again.
    pub(super) fn obstacle_after_stops(&self, name: &ServiceName, stops: &Units) -> Option<String> {
        let mut reasons = self.blocked_resources();
        reasons.retain(|other, _| of_service(stops, other).next().is_some());
        let (mut pending, mut seen) = (vec![name], BTreeSet::new());
        while let Some(name) = pending.pop().filter(|_| !reasons.is_empty()) {
            if let Some(reason) = reasons.remove(name) {
                return Some(reason);
            }
            let needs =
                self.catalog.services.get(name).into_iter().flat_map(|service| self.catalog.requirements(service));
            pending.extend(needs.filter(|other| seen.insert(*other)));
        }
        None
    }

    /// Returns the reason why the group of a running service could not start on another node.
    pub(super) fn group_obstacle(&self, name: &ServiceName) -> Option<String> {
        self.restart_obstacle(self.first_in_group(name)?)
    }

    pub(super) fn first_in_group(&self, name: &ServiceName) -> Option<&ServiceName> {
        Some(&self.catalog.first_member(self.catalog.services.get(name)?)?.name)
    }

    /// Returns all members of the groups that have a resource which could start nowhere, with their nodes.
    pub(super) fn immobile_services(&self) -> BTreeMap<ServiceName, NodeName> {
        let blocked = self.blocked_resources().into_keys();
        let groups: BTreeMap<_, _> =
            blocked.filter_map(|name| self.first_in_group(name).zip(self.ready_node(name))).collect();
        let names = self.catalog.services.keys().take_while(|_| !groups.is_empty());
        names
            .filter_map(|name| Some((name.clone(), NodeName::clone(groups.get(self.first_in_group(name)?)?))))
            .collect()
    }
}
