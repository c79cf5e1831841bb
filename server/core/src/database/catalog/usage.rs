//! Tracks the resources that an instance may have open. Its *duty*, the record that it may run on a node, lists them,
//! since the definitions can change before the instance has ended (F8). A *member* is a service of the same group.

use alloc::{collections::BTreeSet, vec::Vec};

use super::Catalog;
use crate::types::{
    ServiceName, Slot,
    resource::{Fingerprint, Storage},
    service::Service,
};

/// Maximum number of members of a chain that a duty names, besides the first member (L1).
const MAX_MEMBERS: usize = 32;

/// The resources of an instance and of the earlier members of its group.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Usage {
    /// The services, each with the resource that it had.
    pub members: BTreeSet<(ServiceName, Fingerprint)>,
    /// The storage of the members with one instance. For the other members, each node has its own storage.
    pub storage: BTreeSet<Storage>,
}

impl Catalog {
    /// Returns the resources that an instance with this definition uses if it starts now.
    #[must_use]
    pub fn usage(&self, service: &Service) -> Usage {
        let mut usage = Usage::default();
        for member in self.group_chain(service).take(MAX_MEMBERS).chain(self.first_member(service)) {
            usage.members.insert((member.name.clone(), member.resource.fingerprint));
            usage.storage.extend(member.resource.storage.iter().filter(|_| member.is_single()).cloned());
        }
        usage
    }

    /// Returns the members of a usage that were removed, or have another resource now.
    pub fn former_members<'a>(&'a self, usage: &'a Usage) -> impl Iterator<Item = &'a (ServiceName, Fingerprint)> {
        let members = usage.members.iter();
        members.filter(|(name, fingerprint)| {
            self.services.get(name).is_none_or(|service| service.resource.fingerprint != *fingerprint)
        })
    }

    /// Sets `removal` in each duty: the first catalog revision in which one of its resources lost its service.
    pub(in crate::database) fn update_removals(&mut self) {
        let removal = |slot: &Slot, usage: &Usage, recorded: Option<u64>| {
            let removed = Some(&slot.service).filter(|name| !self.services.contains_key(*name));
            let names = self.former_members(usage).map(|(name, _)| name).chain(removed);
            let revisions =
                names.map(|name| self.fencing.resource_revisions.get(name).copied().unwrap_or(self.revision));
            revisions.min().map(|revision| revision.min(recorded.unwrap_or(revision)))
        };
        let removals: Vec<_> =
            self.fencing.duties.iter().map(|(slot, duty)| removal(slot, &duty.usage, duty.removal)).collect();
        self.fencing.duties.values_mut().zip(removals).for_each(|(duty, removal)| duty.removal = removal);
    }
}
