//! Probes at the primary: a resource starts only when all members have looked for it, and no stray copy is left.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec::Vec,
};

use super::Lead;
use crate::{
    database::{catalog::Catalog, fencing::FenceChange},
    recovery::placement::{Facts, of_service},
    types::{
        NodeName, ServiceName, Slot,
        service::{Count, Service, Units},
    },
    wire::UnitState,
};

/// The probes of all members.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Probes {
    /// The services that each member probes.
    pub orders: BTreeMap<NodeName, Vec<ServiceName>>,
    /// For each service that is not probed everywhere, a member that is missing.
    missing: BTreeMap<ServiceName, NodeName>,
    /// The members whose probes are not all done.
    busy: BTreeSet<NodeName>,
    /// The stray copies of single instances.
    strays: Units,
    /// The resources that a probe has found on a member, or must look for after maintenance.
    suspects: BTreeSet<(ServiceName, NodeName)>,
    /// The recorded suspects whose probe is done.
    clean: BTreeSet<(ServiceName, NodeName)>,
}

impl Probes {
    pub fn is_under_way(&self, node: &NodeName) -> bool {
        self.busy.contains(node)
    }
}

impl Lead {
    /// Notes the storage whose maintenance ends with the next catalog. An operator may have left it mounted anywhere.
    pub(super) fn note_end_of_maintenance(&mut self, next: &Catalog) {
        let ends = |name: &&ServiceName| {
            next.needs_all_probes(name)
                && self
                    .posts
                    .keys()
                    .any(|node| self.catalog.is_maintained(name, node) && !next.is_maintained(name, node))
        };
        if self.catalog.maintained != next.maintained {
            self.rechecks.extend(next.services.keys().filter(ends).cloned());
        }
    }

    /// Determines the probes.
    pub(super) fn review_probes(&mut self) {
        self.rechecks.extend(self.catalog.fencing.unprobed.iter().cloned());
        self.probes = self.find_probes();
        self.rechecks.retain(|name| self.probes.missing.contains_key(name));
    }

    /// Returns the records that absent voters have not probed the new resources.
    pub(super) fn first_suspects(&self) -> impl Iterator<Item = FenceChange> {
        self.conditions.absent_voters.iter().flatten().flat_map(|node| {
            self.catalog.fencing.unprobed.iter().map(|name| FenceChange::Suspect((name.clone(), node.clone()), true))
        })
    }

    /// Records the doubts of the probes, so that these outlast the loss of the node (F1).
    pub(super) fn review_suspects(&mut self) {
        let (Probes { suspects, clean, .. }, catalog) = (&self.probes, &self.catalog);
        let new = suspects.difference(&catalog.fencing.suspects).filter(|(name, _)| catalog.needs_all_probes(name));
        let is_over = |pair: &&(ServiceName, NodeName)| {
            !catalog.needs_all_probes(&pair.0) || clean.contains(*pair) && !suspects.contains(*pair)
        };
        self.duty_changes.extend(new.map(|pair| FenceChange::Suspect(pair.clone(), true)));
        self.duty_changes.extend(
            catalog.fencing.suspects.iter().filter(is_over).map(|pair| FenceChange::Suspect(pair.clone(), false)),
        );
    }

    /// Returns whether all instances of a service are in maintenance. An operator may move them to any node.
    fn is_all_kept(&self, service: &Service) -> bool {
        let kept = of_service(&self.catalog.kept, &service.name)
            .filter(|(_, node)| self.catalog.is_maintained(&service.name, node));
        matches!(service.placement.count, Count::Exactly(count) if kept.count() >= count as usize)
    }

    fn find_probes(&self) -> Probes {
        let (mut probes, mut machines) = (Probes::default(), BTreeMap::<u64, usize>::new());
        for safety in self.posts.values().filter_map(|post| post.safety.as_ref()) {
            *machines.entry(safety.machine).or_default() += 1;
        }
        let recorded = &self.catalog.fencing.suspects;
        let doubts: BTreeSet<_> = recorded
            .iter()
            .filter(|(_, node)| self.posts.contains_key(node))
            .map(|(name, _)| name)
            .chain(&self.rechecks)
            .collect();
        let may_run = |service: &Service| {
            (self.catalog.group_chain(service).all(|one| self.catalog.is_wanted(&one.name))
                || doubts.contains(&service.name))
                && !self.is_all_kept(service)
                && service.ticket.as_ref().is_none_or(|ticket| self.has_ticket(ticket))
        };
        let services: Vec<_> =
            self.order.iter().filter(|service| service.safeguards.probe && may_run(service)).collect();
        // A node in maintenance probes only what is about to start on another one.
        let is_exempt = |name: &ServiceName, node: &NodeName| {
            self.catalog.is_maintained(name, node)
                && (self.posts.keys().all(|other| self.catalog.is_maintained(name, other)) || self.is_live(name))
        };
        for (node, post) in &self.posts {
            let strays = post.units.values().filter(|unit| unit.safety.is_stray && unit.safety.serial != 0);
            probes.strays.extend(strays.map(|unit| (unit.slot.clone(), node.clone())));
            let found = post.units.values().filter(|unit| unit.safety.is_from_probe);
            probes.suspects.extend(found.map(|unit| (unit.slot.service.clone(), node.clone())));
            let Some(safety) = post.safety.as_ref().filter(|_| !services.is_empty()) else {
                continue;
            };
            // Agents on one machine would find each other's resources.
            if safety.machine != 0 && machines[&safety.machine] > 1 {
                probes.clean.extend(recorded.iter().filter(|(_, at)| at == node).cloned());
                continue;
            }
            // A renamed resource must stop under its old name first.
            let mut stops =
                post.units.values().filter(|unit| unit.state.is_live() && !unit.safety.is_stuck && !unit.kept);
            let is_busy = stops.any(|unit| !self.catalog.services.contains_key(&unit.slot.service));
            for service in services.iter().filter(|service| !is_exempt(&service.name, node)) {
                let is_done = safety.probes.get(&service.name) == Some(&service.version);
                let pair = (service.name.clone(), node.clone());
                if is_done && recorded.contains(&pair) {
                    probes.clean.insert(pair);
                } else if !is_done && self.rechecks.contains(&service.name) {
                    probes.suspects.insert(pair);
                }
                if !is_done {
                    probes.missing.insert(service.name.clone(), node.clone());
                }
                if !is_done && !is_busy {
                    probes.busy.insert(node.clone());
                }
                if is_done || !is_busy {
                    probes.orders.entry(node.clone()).or_default().push(service.name.clone());
                }
            }
        }
        probes
    }

    /// Returns the services whose probe has no result on a member.
    pub(super) fn failed_probes(&self, node: &NodeName) -> &[ServiceName] {
        self.posts.get(node).and_then(|post| post.safety.as_ref()).map_or(&[], |safety| &safety.failed_probes)
    }

    /// Makes a stray resource stay on its node, unless the instance runs elsewhere already.
    pub(super) fn prefer_strays(&self, facts: &mut Facts) {
        let slots: BTreeSet<&Slot> = self.probes.strays.iter().map(|(slot, _)| slot).collect();
        for slot in slots {
            let copies = self.posts.iter().filter_map(|(node, post)| Some((post.units.get(slot)?, node)));
            let copies = copies.filter(|(unit, _)| unit.state.is_live() && unit.state != UnitState::Stopping);
            let is_goal = |node: &NodeName| self.goal.units.contains(&(slot.clone(), node.clone()));
            if let Some((_, node)) = copies.min_by_key(|(unit, node)| (unit.safety.is_stray, !is_goal(node))) {
                facts.running.retain(|(other, _)| other != slot);
                facts.running.insert((slot.clone(), node.clone()));
            }
        }
    }

    /// Returns the reason why a running service, or a later member of its group, could not start again until an operator acts (U9).
    pub(in crate::recovery) fn restart_obstacle(&self, name: &ServiceName) -> Option<String> {
        let is_affected = |other: &ServiceName| {
            let service = self.catalog.services.get(other).filter(|_| self.is_ready_anywhere(other));
            service.is_some_and(|service| self.catalog.group_chain(service).any(|one| one.name == *name))
        };
        let on_members = self.posts.iter().find_map(|(node, post)| {
            let mut copies = post.units.values().filter(|unit| unit.safety.is_from_probe && unit.safety.is_stuck);
            let copy = copies.find(|unit| is_affected(&unit.slot.service));
            let probe = self.failed_probes(node).iter().find(|other| is_affected(other));
            let copy = copy.map(|unit| format!("a second copy of {} fails to stop on {node}", unit.slot));
            copy.or_else(|| probe.map(|other| format!("the probe of {other} fails on {node}")))
        });
        on_members.or_else(|| {
            let mut suspects = self.catalog.fencing.suspects.iter();
            let (other, node) = suspects.find(|(other, node)| !self.posts.contains_key(node) && is_affected(other))?;
            Some(format!("{other} may run on {node}, which is absent"))
        })
    }

    fn is_ready_anywhere(&self, name: &ServiceName) -> bool {
        let mut units = self.posts.values().flat_map(|post| post.units.values());
        units.any(|unit| unit.slot.service == *name && unit.state == UnitState::Ready)
    }

    /// Returns the reason why the resource of an instance may be in use elsewhere.
    pub(in crate::recovery) fn start_obstacle(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let conflicts = |(other, at): &&(Slot, NodeName)| (other == slot) != (at == node);
        let is_absent = |node: &&NodeName| !self.posts.contains_key(*node);
        if let Some(node) = self.probes.missing.get(&slot.service) {
            let fails = self.failed_probes(node).contains(&slot.service);
            Some(if fails { format!("its probe fails on {node}") } else { format!("{node} has not probed it yet") })
        } else if self.catalog.fencing.unprobed.contains(&slot.service)
            && self.conditions.absent_voters.as_ref().is_none_or(|voters| !voters.is_empty())
        {
            Some("not all voters have probed it yet".into())
        } else if let Some(node) = self.catalog.fencing.suspect_nodes(&slot.service).find(is_absent) {
            Some(format!("it may run on {node}, which is absent (see `quorate fence list`)"))
        } else if let Some((_, node)) = of_service(&self.probes.strays, &slot.service).find(conflicts) {
            Some(format!("it must stop on {node} first"))
        } else {
            let service = self.catalog.services.get(&slot.service)?;
            let conflict = self.conflicts(service, slot, node).next().map(|other| self.conflict_text(&other));
            conflict.or_else(|| self.awaited_stop(service, node))
        }
    }
}
