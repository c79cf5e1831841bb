//! Conflicts between a start and the duties of *other* instances, which may have the same storage open (F8). A *duty*
//! is the durable record that an instance may run on a node, with the resources that it uses.
//!
//! A definition names its storage only for some resource agents. So three rules apply: a group is on one node, named
//! storage is on one node, and a new resource waits for all resources that lost their service before it was defined.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

use super::Primary;
use crate::{
    database::{
        catalog::Catalog,
        fencing::{Duty, DutyKind},
    },
    types::{
        NodeName, ServiceName, Slot,
        resource::Storage,
        service::{Failover, Service},
    },
};

/// An instance with its node.
type Unit = (Slot, NodeName);

/// Index of the duties by the resources that they use: the services of their group, and named storage.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct UsageIndex {
    by_service: BTreeMap<ServiceName, Vec<Unit>>,
    by_storage: BTreeMap<String, Vec<(Storage, Unit)>>,
    /// The duties with a resource that has lost its service.
    removals: Vec<Slot>,
}

pub(super) struct Conflict<'a> {
    pub slot: &'a Slot,
    pub duty: &'a Duty,
}

impl UsageIndex {
    pub fn new(catalog: &Catalog) -> Self {
        let mut index = Self::default();
        for (slot, duty) in &catalog.fencing.duties {
            let (mut usage, unit) = (duty.usage.clone(), (slot.clone(), duty.holder.name.clone()));
            // A service added earlier in the group may describe storage that the instance has used all along.
            if let Some(service) =
                catalog.services.get(&slot.service).filter(|definition| catalog.requires_fencing(definition))
            {
                usage.members.extend(catalog.usage(service).members);
            }
            for (name, _) in usage.members {
                index.by_service.entry(name).or_default().push(unit.clone());
            }
            for storage in usage.storage {
                index.by_storage.entry(storage.name.clone()).or_default().push((storage, unit.clone()));
            }
            index.removals.extend(duty.removal.map(|_| slot.clone()));
        }
        index
    }
}

impl Primary {
    /// Returns the instances that must end before this instance starts on a node.
    pub(super) fn conflicts<'a>(
        &'a self,
        service: &'a Service,
        slot: &'a Slot,
        node: &'a NodeName,
    ) -> impl Iterator<Item = Conflict<'a>> {
        let conflict = |slot: &'a Slot| Some(Conflict { slot, duty: self.catalog.fencing.duties.get(slot)? });
        let index = &self.usage_index;
        let group =
            self.catalog.single_members(service).filter_map(|member| index.by_service.get(&member.name)).flatten();
        let storage = service.resource.storage.iter().flat_map(|needed| {
            let users = index.by_storage.get(&needed.name).into_iter().flatten();
            users.filter(|(other, _)| other.overlaps(needed)).map(|(_, unit)| unit)
        });
        let elsewhere = group.chain(storage).filter(move |(other, at)| other != slot && at != node);
        let users = elsewhere
            .filter_map(move |(other, _)| conflict(other))
            .filter(|other| other.duty.kind == DutyKind::Fencing || self.catalog.requires_fencing(service));
        let removals = index.removals.iter().filter(|other| other.service != service.name).filter_map(conflict);
        removals.filter(|old| self.may_reuse_resource(service, old)).chain(users)
    }

    /// Returns whether a service may have taken over a resource that an instance with an outdated definition still
    /// holds.
    fn may_reuse_resource(&self, service: &Service, Conflict { slot, duty }: &Conflict<'_>) -> bool {
        let (catalog, removal) = (&self.catalog, duty.removal.unwrap_or(u64::MAX));
        let is_removed = !catalog.services.contains_key(&slot.service);
        let is_guarded =
            service.is_storage() || service.failover == Failover::Manual || catalog.requires_fencing(service);
        let is_later =
            catalog.fencing.resource_revisions.get(&service.name).is_some_and(|revision| *revision >= removal);
        let is_same = || catalog.former_members(&duty.usage).any(|(_, old)| *old == service.resource.fingerprint);
        // An instance that waits for its turn in a rolling change is no conflict, or two changes would deadlock.
        let awaits_turn = || self.rollouts.queued.contains(&((*slot).clone(), duty.holder.name.clone()));
        is_guarded && duty.kind != DutyKind::Timed && (is_later || is_same()) && !awaits_turn()
            || is_removed && self.may_be_new_name(service, duty, removal)
    }

    /// Returns whether a service may be a removed service under a new name. This also applies without fencing.
    fn may_be_new_name(&self, service: &Service, duty: &Duty, removal: u64) -> bool {
        let previous = self.catalog.previous.get(&service.name).map(|old| old.version).filter(|version| *version != 0);
        let first_version = previous.map_or(service.version, |version| version.min(service.version));
        // A node repeats a failed stop, which would also stop the new resource, so that duty blocks the start too.
        let is_blocking = self.reporting_member(duty).is_none() || duty.kind != DutyKind::Timed;
        let may_be_same = service.safeguards.is_resource || removal == first_version;
        removal <= first_version && (self.required_duty(service).is_some() || may_be_same && is_blocking)
    }

    /// Returns the text that explains a wait for a conflict.
    pub(super) fn conflict_text(&self, Conflict { slot, duty }: &Conflict<'_>) -> String {
        let node = &duty.holder.name;
        if !self.catalog.services.contains_key(&slot.service) {
            format!("the removed service {slot} may still run (see `quorate fence list`)")
        } else if self.reporting_member(duty).is_none() {
            format!("{slot} may still use the same storage on {node}, which is lost (see `quorate fence list`)")
        } else {
            format!("{slot} must stop on {node} first, since it may use the same storage")
        }
    }

    /// Drops the new duties of unstarted instances whose storage is taken. Two such duties would block each other.
    pub(super) fn drop_conflicting_duties(&self, wanted: &mut BTreeMap<&Slot, Duty>) {
        let mut taken: Vec<(&Storage, NodeName)> = Vec::new();
        wanted.retain(|slot, duty| {
            let node = &duty.holder.name;
            let is_new = !self.catalog.fencing.duties.contains_key(*slot)
                && self.unit(slot, node).is_some_and(|unit| !unit.state.is_live());
            let service = self.service_of(slot).filter(|definition| !definition.resource.storage.is_empty());
            let Some(service) = service.filter(|definition| is_new && definition.is_single()) else { return true };
            let is_taken = |needed: &Storage| taken.iter().any(|(other, at)| at != node && other.overlaps(needed));
            let is_free =
                !service.resource.storage.iter().any(is_taken) && self.conflicts(service, slot, node).next().is_none();
            taken.extend(service.resource.storage.iter().filter(|_| is_free).map(|needed| (needed, node.clone())));
            is_free
        });
    }
}
