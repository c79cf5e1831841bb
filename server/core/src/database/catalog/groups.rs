//! Service groups: chains of services joined by `with`, and the fencing that they share. A *member* is a service here,
//! and `with` names an *earlier* one. A *ticket* is the right of one cluster (*site*) to run a group.

use alloc::collections::BTreeSet;

use super::{Catalog, MAX_SERVICES};
use crate::types::{
    ServiceName,
    service::{Fencing, Service},
};

/// The members with one instance that require fencing, or come before a member that does.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct GroupIndex(BTreeSet<ServiceName>);

impl Catalog {
    /// Computes the index of the groups. Call it after filling `services` or `fencing` directly.
    pub fn index_groups(&mut self) {
        let members = self.services.values().filter(|service| self.has_own_fencing(service));
        let singles = members.flat_map(|member| self.single_members(member));
        self.groups = GroupIndex(singles.map(|single| single.name.clone()).collect());
    }

    /// Returns a service and its predecessors in its chain of `with`.
    pub fn group_chain<'a>(&'a self, service: &'a Service) -> impl Iterator<Item = &'a Service> {
        let next = |member: &&Service| self.services.get(member.placement.with.as_ref()?).map(AsRef::as_ref);
        core::iter::successors(Some(service), next).take(MAX_SERVICES)
    }

    /// Returns whether a service is `other`, or a later member of its group.
    #[must_use]
    pub fn is_same_or_later_member(&self, name: &ServiceName, other: &ServiceName) -> bool {
        self.services.get(name).is_some_and(|service| self.group_chain(service).any(|member| member.name == *other))
    }

    /// Returns the members of a service's chain that have one instance. Services that share such a member run on one node.
    pub fn single_members<'a>(&'a self, service: &'a Service) -> impl Iterator<Item = &'a Service> {
        self.group_chain(service).filter(|member| member.is_single())
    }

    /// Returns the earliest member of the chain that has one instance. This member represents the group on its node.
    #[must_use]
    pub fn first_member<'a>(&'a self, service: &'a Service) -> Option<&'a Service> {
        self.single_members(service).last()
    }

    /// Returns whether placement keeps two services on one node.
    #[must_use]
    pub fn share_a_node(&self, service: &Service, other: &Service) -> bool {
        let first = self.first_member(service);
        first.is_some_and(|first| self.group_chain(other).any(|member| member.name == first.name))
    }

    /// Returns whether the failover of a service needs proof that the old instance has ended. The whole group shares
    /// that need, since any member may be its storage or use it.
    #[must_use]
    pub fn requires_fencing(&self, service: &Service) -> bool {
        self.group_chain(service).any(|member| self.has_own_fencing(member) || self.groups.0.contains(&member.name))
    }

    /// Returns the ticket of a service, or else that of an earlier member of its group.
    #[must_use]
    pub fn ticket_of<'a>(&'a self, service: &'a Service) -> Option<&'a ServiceName> {
        self.group_chain(service).find_map(|member| member.ticket.as_ref())
    }

    /// Returns the tickets of the services that require fencing. A timeout does not move them away from a lost site.
    #[must_use]
    pub fn fenced_tickets(&self) -> BTreeSet<&ServiceName> {
        let fenced = self.services.values().filter(|service| self.requires_fencing(service));
        fenced.filter_map(|service| self.ticket_of(service)).collect()
    }

    /// Returns whether a service needs proof for its own sake, and not only for that of its group.
    #[must_use]
    pub fn has_own_fencing(&self, service: &Service) -> bool {
        let replicas = service.as_role().and_then(|(replicas, _)| self.services.get(replicas));
        service.safeguards.fencing != Fencing::None || replicas.is_some_and(|of| of.safeguards.fences_role)
    }

    /// Returns the earlier members of a service's group that are storage. The service runs only while they do.
    pub fn storage_of<'a>(&'a self, service: &'a Service) -> impl Iterator<Item = &'a ServiceName> {
        self.group_chain(service).skip(1).filter(|member| member.is_storage()).map(|member| &member.name)
    }

    /// Returns the services without which a service stops: those that it requires, and its storage.
    pub fn requirements<'a>(&'a self, service: &'a Service) -> impl Iterator<Item = &'a ServiceName> {
        service.requires.iter().chain(self.storage_of(service))
    }
}
