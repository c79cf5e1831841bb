//! Probes at the primary. A *probe* checks whether a resource, such as a mount, is already active on a node, and a copy
//! that it finds is a *stray*. A resource starts only when all members have probed it, and no stray is left. A
//! *suspect* is a durable (resource, node) entry which says that the resource may be active there.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec::Vec,
};

use super::{MemberRecord, Primary};
use crate::{
    database::{
        catalog::{Catalog, Scope},
        fencing::FenceChange,
    },
    recovery::placement::{PlacementFacts, of_service},
    types::{
        NodeName, ServiceName, Slot,
        service::{Count, Service, Units},
    },
    wire::{UnitReport, UnitState},
};

#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Probes {
    /// The services that each member probes.
    pub orders: BTreeMap<NodeName, Vec<ServiceName>>,
    /// For each service that is not probed everywhere, a member whose result is missing.
    missing: BTreeMap<ServiceName, NodeName>,
    /// For the first service of a group with fencing, a service of that group whose probe is under way.
    groups: BTreeMap<ServiceName, ServiceName>,
    /// The members whose probes are not all done.
    probing_nodes: BTreeSet<NodeName>,
    /// The stray copies of single instances.
    strays: Units,
    /// The resources that a probe has found on a member, or must check for after maintenance.
    suspects: BTreeSet<(ServiceName, NodeName)>,
    /// The recorded suspects whose probe is done.
    cleared_suspects: BTreeSet<(ServiceName, NodeName)>,
}

impl Probes {
    pub fn is_under_way(&self, node: &NodeName) -> bool {
        self.probing_nodes.contains(node)
    }
}

impl Primary {
    /// Notes the storage whose maintenance ends with the next catalog. An operator may have left it mounted anywhere.
    pub(super) fn track_maintenance_end(&mut self, next: &Catalog) {
        let ends = |name: &&ServiceName| {
            let ends_on = |node: &NodeName| self.catalog.is_maintained(name, node) && !next.is_maintained(name, node);
            next.needs_all_probes(name) && self.members.keys().any(ends_on)
        };
        if self.catalog.in_maintenance != next.in_maintenance {
            self.rechecks.extend(next.services.keys().filter(ends).cloned());
        }
    }

    /// Collects the stray copies, which placement must know.
    pub(super) fn update_strays(&mut self) {
        let strays = self.reported_units().filter(|(unit, _)| unit.safety.is_stray && unit.safety.serial != 0);
        self.probes.strays = strays.map(|(unit, node)| (unit.slot.clone(), node.clone())).collect();
    }

    pub(super) fn update_probes(&mut self) {
        self.rechecks.extend(self.catalog.fencing.unprobed.iter().cloned());
        self.probes = Probes { strays: core::mem::take(&mut self.probes.strays), ..self.find_probes() };
        self.rechecks.retain(|name| self.probes.missing.contains_key(name));
    }

    /// Returns the changes that record absent voters as suspects, since they have not probed the new resources.
    pub(super) fn absent_voter_suspects(&self) -> impl Iterator<Item = FenceChange> {
        self.conditions.absent_voters.iter().flatten().flat_map(|node| {
            self.catalog.fencing.unprobed.iter().map(|name| FenceChange::Suspect((name.clone(), node.clone()), true))
        })
    }

    /// Records the suspects of the probes, so that they outlast the loss of the node (F1).
    pub(super) fn update_suspects(&mut self) {
        let (Probes { suspects, cleared_suspects: clean, .. }, catalog) = (&self.probes, &self.catalog);
        let new = suspects.difference(&catalog.fencing.suspects).filter(|(name, _)| catalog.needs_all_probes(name));
        let is_cleared = |suspect: &&(ServiceName, NodeName)| {
            !catalog.needs_all_probes(&suspect.0) || clean.contains(*suspect) && !suspects.contains(*suspect)
        };
        self.duty_changes.extend(new.map(|suspect| FenceChange::Suspect(suspect.clone(), true)));
        self.duty_changes.extend(
            catalog
                .fencing
                .suspects
                .iter()
                .filter(is_cleared)
                .map(|suspect| FenceChange::Suspect(suspect.clone(), false)),
        );
    }

    /// Returns whether all instances of a service are in maintenance. An operator may move them to any node.
    fn is_fully_in_maintenance(&self, service: &Service) -> bool {
        let in_maintenance = of_service(&self.catalog.unsupervised, &service.name)
            .filter(|(_, node)| self.catalog.is_maintained(&service.name, node));
        matches!(service.placement.count, Count::Exactly(count) if in_maintenance.count() >= count as usize)
    }

    /// Returns whether storage is unplaced. Operators then mount it by hand, so it is probed again when it is placed.
    fn is_unplaced_storage(&self, name: &ServiceName) -> bool {
        of_service(&self.placement.units, name).next().is_none()
            && self.catalog.needs_all_probes(name)
            && !self.is_live(name)
    }

    /// Returns the services that a member probes. A new member also probes the storage that is not to run.
    fn services_to_probe(&self, is_new: bool) -> Vec<&Service> {
        let suspects = self.catalog.fencing.suspects.iter();
        let suspects =
            suspects.filter(|(name, node)| self.members.contains_key(node) && !self.catalog.is_maintained(name, node));
        let in_doubt: BTreeSet<_> = suspects.map(|(name, _)| name).chain(&self.rechecks).collect();
        let needs_probe = |service: &Service| {
            (self.catalog.group_chain(service).all(|definition| self.catalog.is_wanted(&definition.name))
                && !self.is_unplaced_storage(&service.name)
                || in_doubt.contains(&service.name)
                || is_new && self.catalog.needs_all_probes(&service.name))
                && !self.is_fully_in_maintenance(service)
                && service.ticket.as_ref().is_none_or(|ticket| self.has_ticket(ticket))
        };
        self.order
            .iter()
            .map(AsRef::as_ref)
            .filter(|service| service.safeguards.probe && needs_probe(service))
            .collect()
    }

    /// Returns whether a node in maintenance skips a probe. It probes only the services that are about to start on
    /// another node.
    fn skips_probe(&self, name: &ServiceName, node: &NodeName) -> bool {
        self.catalog.is_maintained(name, node)
            && (self.members.keys().all(|other| self.catalog.is_maintained(name, other))
                || self.is_live(name)
                || self.is_unplaced_storage(name))
    }

    /// Returns the members on which an operator may start storage now. They stay suspects, however the maintenance ends.
    fn maintenance_suspects(&self) -> BTreeSet<(ServiceName, NodeName)> {
        if self.catalog.in_maintenance.is_empty() {
            return BTreeSet::new();
        }
        let members = Vec::from_iter(self.members.keys().cloned());
        let mut suspects = BTreeSet::from_iter(self.catalog.suspects_in_maintenance(&members));
        for node in
            members.iter().filter(|node| self.catalog.in_maintenance.contains_key(&Scope::Node((*node).clone())))
        {
            let down = self.catalog.services.keys().filter(|name| self.is_unplaced_storage(name));
            suspects.extend(down.map(|name| (name.clone(), node.clone())));
        }
        suspects
    }

    fn find_probes(&self) -> Probes {
        let mut probes = Probes { suspects: self.maintenance_suspects(), ..Probes::default() };
        let (services, mut machines) = (self.services_to_probe(false), BTreeMap::<u64, usize>::new());
        for safety in self.members.values().filter_map(|member| member.safety.as_ref()) {
            *machines.entry(safety.machine).or_default() += 1;
        }
        for (node, member) in &self.members {
            let strays = member.units.values().filter(|unit| unit.safety.is_from_probe);
            probes.suspects.extend(strays.map(|unit| (unit.slot.service.clone(), node.clone())));
            let is_new = member.safety.as_ref().is_some_and(|safety| safety.is_new);
            let services = if is_new { &self.services_to_probe(true) } else { &services };
            let Some(safety) = member.safety.as_ref().filter(|_| !services.is_empty()) else { continue };
            // Agents on one machine would find each other's resources, so they do not probe. Machine 0 is unknown.
            if safety.machine != 0 && machines[&safety.machine] > 1 {
                probes
                    .cleared_suspects
                    .extend(self.catalog.fencing.suspects.iter().filter(|(_, at)| at == node).cloned());
            } else {
                self.add_probes(&mut probes, member, &safety.probes, services);
            }
        }
        probes
    }

    /// Adds the probes of one member, which has `results` for these versions.
    fn add_probes(
        &self,
        probes: &mut Probes,
        member: &MemberRecord,
        results: &BTreeMap<ServiceName, u64>,
        services: &[&Service],
    ) {
        let (node, live) =
            (&member.host.name, member.units.values().filter(|unit| unit.state.is_live() && !unit.safety.is_stray));
        let owners =
            live.filter_map(|unit| Some((self.service_of(&unit.slot)?.resource.probe_target?, &unit.slot.service)));
        let owners: BTreeMap<_, _> = owners.collect();
        let outdated: Vec<_> = member.units.values().filter(|unit| self.has_lost_resource(unit)).collect();
        for service in services.iter().filter(|service| !self.skips_probe(&service.name, node)) {
            let (name, suspect) = (&service.name, (service.name.clone(), node.clone()));
            // Skip a probe that would mistake the resource of another service for its own, and stop it.
            if service.resource.probe_target.and_then(|target| owners.get(&target)).is_some_and(|owner| *owner != name)
            {
                probes.cleared_suspects.insert(suspect);
                continue;
            }
            if results.get(name) == Some(&service.version) {
                probes.cleared_suspects.extend(self.catalog.fencing.suspects.get(&suspect).cloned());
            } else {
                probes.suspects.extend(self.rechecks.contains(name).then_some(suspect));
                probes.missing.insert(name.clone(), node.clone());
                let first = self
                    .first_in_fenced_group(name)
                    .filter(|_| self.failed_probes(node).all(|(other, _)| other != name));
                probes.groups.extend(first.map(|first| (first.clone(), name.clone())));
                if self.awaits_old_instance(service, node, &outdated) {
                    continue;
                }
                probes.probing_nodes.insert(node.clone());
            }
            probes.orders.entry(node.clone()).or_default().push(name.clone());
        }
    }

    /// Returns whether an instance is about to stop, since its service was removed or may have another resource now.
    fn has_lost_resource(&self, unit: &UnitReport) -> bool {
        let is_changed = |service: &Service| {
            service.version != unit.version && service.safeguards.is_resource && !service.has_rolling_changes()
        };
        unit.state.is_live()
            && !unit.safety.is_stuck
            && !unit.in_maintenance
            && self.service_of(&unit.slot).is_none_or(|service| is_changed(service) && !unit.safety.is_stray)
    }

    /// Returns whether a probe must wait, since it may find a resource that has yet to stop cleanly under its old
    /// service.
    fn awaits_old_instance(&self, service: &Service, node: &NodeName, outdated: &[&UnitReport]) -> bool {
        // The failover of storage must not wait for the failed stop of another group.
        let is_pinned =
            |unit: &UnitReport| unit.safety.precedes_failed_stop && self.catalog.needs_all_probes(&service.name);
        let slot = Slot { service: service.name.clone(), index: 0 };
        outdated
            .iter()
            .any(|unit| unit.slot.service != service.name && unit.version < service.version && !is_pinned(unit))
            || self.conflicts(service, &slot, node).any(|old| old.duty.holder.name == *node)
    }

    /// Returns the first service of the group, which represents it; none unless `name` requires fencing.
    fn first_in_fenced_group(&self, name: &ServiceName) -> Option<&ServiceName> {
        let service = self.catalog.services.get(name).filter(|service| self.catalog.requires_fencing(service))?;
        Some(&self.catalog.first_member(service)?.name)
    }

    /// Returns the services whose probe has no result on a member, with the reasons.
    pub(super) fn failed_probes(&self, node: &NodeName) -> impl Iterator<Item = (&ServiceName, &String)> + use<'_> {
        self.safety_of(node).into_iter().flat_map(|safety| &safety.failed_probes)
    }

    /// Returns whether the last probe of a service on a member found a program missing. The program may be on the
    /// storage of its group.
    pub(super) fn lacks_programs(&self, name: &ServiceName, node: &NodeName) -> bool {
        self.safety_of(node).is_some_and(|safety| safety.not_installed.contains(name))
    }

    /// Returns whether a stray may yet be adopted with its group. A ready copy rules that out, once it was checked after
    /// its maintenance. Without such a copy, the place of the group must still be open: not all members have probed it,
    /// or its record of maintenance names the former node.
    pub(super) fn may_adopt(&self, name: &ServiceName) -> bool {
        if let Some((unit, node)) = self.units_in(name, &[UnitState::Ready]).next() {
            return (unit.in_maintenance || unit.safety.is_recent)
                && !self.catalog.is_maintained(name, node)
                && self.service_of(&unit.slot).is_some_and(|service| service.is_single());
        }
        self.first_in_group(name).is_some_and(|first| {
            self.probes.groups.contains_key(first)
                || self.pending_takeovers().any(|(slot, _)| self.first_in_group(&slot.service) == Some(first))
        })
    }

    /// Keeps a stray on its node, unless the instance runs elsewhere already. With fencing, its group follows.
    pub(super) fn prefer_strays(&self, facts: &mut PlacementFacts) {
        let slots: BTreeSet<&Slot> = self.probes.strays.iter().map(|(slot, _)| slot).collect();
        for slot in slots {
            let copies = self.members.iter().filter_map(|(node, member)| Some((member.units.get(slot)?, node)));
            let copies = copies.filter(|(unit, _)| unit.state.is_live() && unit.state != UnitState::Stopping);
            let is_planned = |node: &NodeName| self.placement.units.contains(&(slot.clone(), node.clone()));
            if let Some((_, node)) = copies.min_by_key(|(unit, node)| (unit.safety.is_stray, !is_planned(node))) {
                let first = self.first_in_fenced_group(&slot.service).filter(|first| !self.is_live(first));
                for slot in
                    first.map(|first| Slot { service: first.clone(), index: 0 }).into_iter().chain([slot.clone()])
                {
                    facts.running.retain(|(other, _)| *other != slot);
                    facts.running.insert((slot, node.clone()));
                }
            }
        }
    }

    /// Returns the reason why the resource of an instance may be in use elsewhere.
    pub(in crate::recovery) fn start_obstacle(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let is_conflicting_stray = |(other, at): &&(Slot, NodeName)| (other == slot) != (at == node);
        let is_absent = |node: &&NodeName| !self.members.contains_key(*node);
        let service = self.service_of(slot)?;
        if let Some(other) = self.conflicts(service, slot, node).next() {
            Some(self.conflict_text(&other))
        } else if let Some(node) = self.probes.missing.get(&slot.service) {
            Some(match self.failed_probes(node).find(|(name, _)| **name == slot.service) {
                Some((_, reason)) => format!("its probe fails on {node}: {reason}"),
                None => format!("{node} has not probed it yet"),
            })
        } else if self.catalog.fencing.unprobed.contains(&slot.service)
            && self.conditions.absent_voters.as_ref().is_none_or(|voters| !voters.is_empty())
        {
            Some("not all voters have probed it yet".into())
        } else if let Some(node) = self.catalog.fencing.suspect_nodes(&slot.service).find(is_absent) {
            Some(format!("it may run on {node}, which is absent (see `quorate fence list`)"))
        } else if let Some((_, node)) = of_service(&self.probes.strays, &slot.service).find(is_conflicting_stray) {
            Some(format!("it must stop on {node} first"))
        } else if !self.probes.groups.is_empty()
            && let Some(other) =
                self.first_in_fenced_group(&slot.service).and_then(|first| self.probes.groups.get(first))
        {
            Some(format!("not all members have probed {other} of its group yet"))
        } else {
            self.awaited_stop(service, node)
        }
    }
}
