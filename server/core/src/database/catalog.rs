//! The catalog in the cluster database: all service definitions, and the operators' decisions about them.
//!
//! A *duty* records that an instance may run on a node, and a *proof* shows that it has ended. A *suspect* is a node
//! that may have a resource without a duty, until a *probe* (a status check there) clears it. In a cluster of clusters
//! each node is a whole cluster (*site*), and each service is a *ticket*: the right of one site to run some services.

mod groups;
mod roles;
#[cfg(test)]
pub(crate) mod tests;
mod usage;
mod validation;

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

pub use self::{groups::GroupIndex, usage::Usage, validation::CatalogError};
use super::{attributes::Attributes, fencing::FenceState};
use crate::types::{
    NodeId, NodeName, ServiceName, Slot,
    fencing::FenceConfig,
    service::{Count, Failover, Service, Units},
};

/// Maximum number of services of a cluster (L1).
pub const MAX_SERVICES: usize = 1000;
/// Maximum total number of instances of the services with a fixed count (L1).
pub const MAX_TOTAL_INSTANCES: usize = 10_000;
/// Maximum number of nodes that are drained at once (L1).
pub const MAX_DRAINED: usize = 1000;
/// Maximum total size of all definitions, in bytes (L1).
pub const MAX_CATALOG_BYTES: usize = 8 * 1024 * 1024;

/// The site and the catalog revision with which a ticket was entered in [`Catalog::unsupervised`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct TicketOrigin {
    /// The id of the site. It changes when the site is formed anew.
    pub site_id: NodeId,
    /// The revision of the catalog.
    pub revision: u64,
}

/// All service definitions, and the operators' decisions about them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Catalog {
    /// Rises with each change.
    pub revision: u64,
    /// The service definitions, and the promoted roles that follow from them.
    pub services: BTreeMap<ServiceName, Arc<Service>>,
    /// The services that an operator has stopped or disabled. All others are to run.
    pub stop_intents: BTreeMap<ServiceName, Intent>,
    /// Nodes on which no service is to run, and why.
    pub drained: BTreeMap<NodeName, String>,
    /// Finished tasks (services that run once), each with the version of the definition that it ran.
    pub finished: BTreeMap<FinishedInstance, u64>,
    /// The scopes in maintenance, each with the reason. Their instances are not started, stopped or checked.
    pub in_maintenance: BTreeMap<Scope, String>,
    /// Instances that keep running in maintenance, even without their agents. No other node starts such an instance
    /// until it is known to have ended, or an agent checks it again.
    pub unsupervised: Units,
    /// In a cluster of clusters, `unsupervised` lists the tickets that no timeout frees. This map has their origins.
    pub ticket_origins: BTreeMap<(Slot, NodeName), TicketOrigin>,
    /// The definition of each service before its last change. Version 0 means that no instance can have it.
    pub previous: BTreeMap<ServiceName, Arc<Service>>,
    /// Fence devices, duties, suspects and proofs.
    pub fencing: FenceState,
    /// The attributes of resource agents. Their changes are no decisions of operators, so the revision stays.
    pub attributes: Attributes,
    /// The groups (services joined by `with`) that require fencing. This is derived, and not stored.
    pub groups: GroupIndex,
}

/// The scope of maintenance.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Scope {
    /// All services.
    Cluster,
    /// All instances on a node.
    Node(NodeName),
    /// All instances of a service.
    Service(ServiceName),
}

/// A finished instance of a task, with its node if the task runs on every node.
pub type FinishedInstance = (Slot, Option<NodeName>);

/// Reason why a service must not run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Intent {
    /// An operator stopped it.
    Stopped,
    /// An operator disabled it, for this reason.
    Disabled(String),
}

/// One change of the catalog.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Edit {
    /// Add a service, or replace its definition.
    Put(Arc<Service>),
    /// Replace a definition while its instances keep running. The caller has checked that
    /// [`Service::can_update_in_place`] and the command of the service allow that.
    UpdateInPlace(Arc<Service>),
    /// Return a service to an earlier definition and its version, so instances with this version keep running.
    Revert(Arc<Service>),
    /// Keep this definition as the previous one, since instances still have it.
    KeepPrevious(Arc<Service>),
    /// Replace the fence devices.
    Fencing(Arc<FenceConfig>),
    /// Remove a service.
    Remove(ServiceName),
    /// Stop or disable a service; with none, let it run.
    SetIntent(ServiceName, Option<Intent>),
    /// Drain a node for this reason; with none, let it run services again.
    Drain(NodeName, Option<String>),
    /// Begin maintenance for this reason; with none, end it.
    Maintain(Scope, Option<String>),
    /// An operator confirms that no unsupervised instance on this node runs any more.
    ConfirmStopped(NodeName),
}

impl Scope {
    /// Returns the node name and the service name, for messages. Each is empty if the scope names none.
    #[must_use]
    pub fn names(&self) -> (String, String) {
        match self {
            Self::Cluster => (String::new(), String::new()),
            Self::Node(name) => (name.to_string(), String::new()),
            Self::Service(name) => (String::new(), name.to_string()),
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the cluster"),
            Self::Node(name) => write!(f, "node {name}"),
            Self::Service(name) => write!(f, "service {name}"),
        }
    }
}

impl Edit {
    /// A short description for the history.
    #[must_use]
    pub fn summary(&self) -> String {
        match self {
            Self::Put(service) | Self::UpdateInPlace(service) => alloc::format!("{} defined", service.name),
            Self::Revert(service) => alloc::format!("{} returned to its previous definition", service.name),
            Self::KeepPrevious(service) => alloc::format!("{} keeps its definition for a rollback", service.name),
            Self::Fencing(config) => alloc::format!("fence devices set: {}", config.devices.len()),
            Self::Remove(name) => alloc::format!("{name} removed"),
            Self::SetIntent(name, None) => alloc::format!("{name} set to run"),
            Self::SetIntent(name, Some(Intent::Stopped)) => alloc::format!("{name} stopped"),
            Self::SetIntent(name, Some(Intent::Disabled(reason))) => alloc::format!("{name} disabled: {reason}"),
            Self::Drain(node, Some(reason)) => alloc::format!("{node} drained: {reason}"),
            Self::Drain(node, None) => alloc::format!("{node} no longer drained"),
            Self::Maintain(scope, Some(reason)) => alloc::format!("{scope} in maintenance: {reason}"),
            Self::Maintain(scope, None) => alloc::format!("{scope} no longer in maintenance"),
            Self::ConfirmStopped(node) => alloc::format!("{node} confirmed as stopped after maintenance"),
        }
    }
}

impl Catalog {
    /// Restores the catalog of a backup. Instances of unchanged services continue. All other services receive a new
    /// version, since versions may have been used twice.
    pub fn restore(&mut self, backup: &Self) {
        let disabled = self.disable_unlocated_replicas(backup);
        let mut attributes = self.attributes.after_restore(&backup.attributes, backup.services.keys());
        let removed = self.services.keys().filter(|name| !backup.services.contains_key(*name));
        removed.for_each(|name| attributes.forget_in_sync_set(name));
        let Self { revision, mut services, finished, unsupervised, ticket_origins: origins, mut fencing, .. } =
            core::mem::take(self);
        // The devices of a backup may describe old cabling and switch the wrong machines, so current devices are kept.
        if fencing.config.devices.is_empty() {
            fencing.configure(backup.fencing.config.clone());
            fencing.distrusted.clone_from(&backup.fencing.distrusted);
        }
        services
            .retain(|name, service| backup.services.get(name).is_some_and(|other| service.has_same_definition(other)));
        let changed = backup.services.values().filter(|service| !services.contains_key(&service.name));
        let changed: Vec<Edit> = changed.cloned().map(Edit::Put).chain(disabled).collect();
        *self = Self {
            revision: revision.max(backup.revision),
            services,
            finished,
            unsupervised,
            ticket_origins: origins,
            fencing,
            attributes,
            ..backup.clone()
        };
        self.previous.values_mut().for_each(|service| Arc::make_mut(service).version = 0);
        self.fencing.resource_revisions.retain(|name, _| self.services.contains_key(name));
        self.apply(changed);
        // Tasks that had finished by then do not run again.
        for (finished, version) in &backup.finished {
            let version_in = |catalog: &Self| catalog.services.get(&finished.0.service).map(|service| service.version);
            if let Some(current) = version_in(self).filter(|_| version_in(backup) == Some(*version)) {
                self.finish(finished.clone(), current);
            }
        }
    }

    /// Applies edits. The revision rises once.
    pub fn apply(&mut self, edits: impl IntoIterator<Item = Edit>) {
        self.revision += 1;
        let finished = core::mem::take(&mut self.finished);
        for edit in edits {
            match edit {
                Edit::Put(service) => self.put(&service, self.revision),
                Edit::UpdateInPlace(service) => {
                    let version = self.services.get(&service.name).map_or(self.revision, |known| known.version);
                    self.put(&service, version);
                }
                Edit::Revert(service) => self.put(&service, service.version),
                Edit::KeepPrevious(service) => drop(self.previous.insert(service.name.clone(), service)),
                Edit::Fencing(config) => self.fencing.configure(config),
                Edit::Remove(name) => {
                    self.remove(&name.role());
                    self.remove(&name);
                    self.attributes.remove_service(&name);
                }
                Edit::SetIntent(name, Some(intent)) => drop(self.stop_intents.insert(name, intent)),
                Edit::SetIntent(name, None) => drop(self.stop_intents.remove(&name)),
                Edit::Drain(node, Some(reason)) => drop(self.drained.insert(node, reason)),
                Edit::Drain(node, None) => drop(self.drained.remove(&node)),
                Edit::Maintain(scope, Some(reason)) => drop(self.in_maintenance.insert(scope, reason)),
                Edit::Maintain(scope, None) => drop(self.in_maintenance.remove(&scope)),
                Edit::ConfirmStopped(node) => {
                    let is_unsupervised = |slot: &Slot| self.unsupervised.contains(&(slot.clone(), node.clone()));
                    self.fencing.duties.retain(|slot, duty| duty.holder.name != node || !is_unsupervised(slot));
                    self.unsupervised.retain(|(_, host)| *host != node);
                    self.ticket_origins.retain(|(_, host), _| *host != node);
                }
            }
        }
        self.index_groups();
        self.update_removals();
        let mut unprobed = core::mem::take(&mut self.fencing.unprobed);
        unprobed.retain(|name| self.needs_all_probes(name));
        self.fencing.unprobed = unprobed;
        // A task that was stopped or redefined must run again, so its entry in `finished` is dropped.
        let is_still_finished =
            |((slot, _), version): &(FinishedInstance, u64)| self.can_finish(&slot.service, *version);
        self.finished = finished.into_iter().filter(is_still_finished).collect();
    }

    fn put(&mut self, service: &Service, version: u64) {
        if !self.services.contains_key(&service.name) {
            self.fencing.unprobed.insert(service.name.clone());
            if service.role().is_none() && !service.name.is_role() {
                self.attributes.remove_records(&service.name);
            }
        }
        let old_fingerprint = self.services.get(&service.name).map(|old| old.resource.fingerprint);
        // Without a duty or a suspect, no old instance can hold the new resource, so only storage records the revision.
        let may_conflict = !self.fencing.duties.is_empty() || !self.fencing.suspects.is_empty() || service.is_storage();
        if old_fingerprint != Some(service.resource.fingerprint) && may_conflict {
            self.fencing.resource_revisions.insert(service.name.clone(), self.revision);
        }
        let new = Arc::new(Service { version, revision: self.revision, ..service.clone() });
        if let Some(old) =
            self.services.insert(service.name.clone(), new).filter(|old| !old.has_same_definition(service))
        {
            self.previous.insert(service.name.clone(), old);
        }
        self.put_role(service);
    }

    fn remove(&mut self, name: &ServiceName) {
        self.previous.remove(name);
        self.services.remove(name);
        self.fencing.resource_revisions.remove(name);
        self.stop_intents.remove(name);
        self.in_maintenance.remove(&Scope::Service(name.clone()));
    }

    /// Returns the definition that has this version, or else the present one.
    #[must_use]
    pub fn definition(&self, name: &ServiceName, version: u64) -> Option<&Arc<Service>> {
        let present = self.services.get(name)?;
        self.previous.get(name).filter(|old| old.version == version && present.version != version).or(Some(present))
    }

    /// Returns whether absent nodes, too, must probe for the resource of a service before it starts. This never holds
    /// for a service that needs a ticket, since a site must be able to take over while some of its nodes are down.
    #[must_use]
    pub fn needs_all_probes(&self, name: &ServiceName) -> bool {
        let Some(service) = self.services.get(name) else { return false };
        let replaces_fencing = service.failover == Failover::Manual && !self.fencing.config.devices.is_empty();
        service.safeguards.probe && service.ticket.is_none() && (replaces_fencing || self.requires_fencing(service))
    }

    /// Returns whether an operator may move the resource of a service by hand: the cluster or the service (checked
    /// with the dummy node `NodeName::lowest()`), or a node with a duty for it, is in maintenance.
    #[must_use]
    pub fn is_movable_by_hand(&self, name: &ServiceName) -> bool {
        self.is_maintained(name, &NodeName::lowest())
            || self.fencing.holders(name).any(|node| self.is_maintained(name, node))
    }

    /// Returns each storage service in maintenance, paired with each of `nodes` to which an operator may move it.
    #[must_use]
    pub fn suspects_in_maintenance(&self, nodes: &[NodeName]) -> Vec<(ServiceName, NodeName)> {
        let mut suspects = Vec::new();
        for name in self.services.keys().filter(|name| self.needs_all_probes(name) && self.is_movable_by_hand(name)) {
            let others = nodes.iter().filter(|node| self.fencing.holders(name).all(|holder| holder != *node));
            suspects.extend(others.map(|node| (name.clone(), node.clone())));
        }
        suspects
    }

    /// Returns the storage that an operator may have started on `nodes` in maintenance while `name` was stopped.
    #[must_use]
    pub fn suspects_at_start(&self, name: &ServiceName, nodes: &[NodeName]) -> Vec<(ServiceName, NodeName)> {
        let nodes = nodes
            .iter()
            .filter(|node| self.in_maintenance.contains_key(&Scope::Node((*node).clone())) && !self.is_wanted(name));
        let is_idle_storage = |service: &&Arc<Service>| {
            self.needs_all_probes(&service.name)
                && self.fencing.holders(&service.name).next().is_none()
                && self.group_chain(service).any(|member| member.name == *name || member.requires.contains(name))
        };
        nodes
            .flat_map(|node| {
                self.services.values().filter(is_idle_storage).map(|member| (member.name.clone(), node.clone()))
            })
            .collect()
    }

    /// Returns the instances whose failover needs a proof, because a timeout is not enough.
    pub fn slots_needing_proof(&self) -> impl Iterator<Item = Slot> {
        let services = self
            .services
            .values()
            .filter(|candidate| candidate.failover == Failover::Manual || self.requires_fencing(candidate));
        services.flat_map(|service| {
            let count = if let Count::Exactly(count) = service.placement.count { count } else { 0 };
            (0..count).map(|index| Slot { service: service.name.clone(), index })
        })
    }

    /// Returns the instances that need a proof, and that a node may run although no duty records it.
    pub fn unaccounted_slots(&self, node: &NodeName) -> impl Iterator<Item = Slot> {
        self.slots_needing_proof()
            .filter(move |slot| self.fencing.unaccounted_nodes(&slot.service).any(|other| other == node))
    }

    /// Records that a task has finished with this version. This is not an operator's decision, so the revision stays.
    pub fn finish(&mut self, finished: FinishedInstance, version: u64) {
        if self.finished.len() < MAX_TOTAL_INSTANCES && self.can_finish(&finished.0.service, version) {
            self.finished.insert(finished, version);
        }
    }

    /// Records that an instance keeps running in maintenance, or that it has ended or is supervised again. This is not
    /// an operator's decision, so the revision stays.
    pub fn set_unsupervised(&mut self, unit: (Slot, NodeName), unsupervised: bool, origin: Option<TicketOrigin>) {
        if !unsupervised {
            self.unsupervised.remove(&unit);
            self.ticket_origins.remove(&unit);
        } else if self.unsupervised.len() < MAX_TOTAL_INSTANCES && !self.unsupervised.contains(&unit) {
            self.ticket_origins.extend(origin.map(|origin| (unit.clone(), origin)));
            self.unsupervised.insert(unit);
        }
    }

    /// Returns whether the site with this id is the one for which a ticket was entered in `unsupervised`. A site that
    /// was formed anew has another id, and cannot know what is still running.
    #[must_use]
    pub fn is_origin_site(&self, unit: &(Slot, NodeName), id: NodeId) -> bool {
        self.ticket_origins.get(unit).is_none_or(|origin| origin.site_id == id)
    }

    /// Returns whether the maintenance of service `name` covers service `other`. It covers the earlier services of its
    /// group, and with fencing the whole group.
    #[must_use]
    pub fn maintenance_covers(&self, name: &ServiceName, other: &ServiceName) -> bool {
        self.services.get(name).zip(self.services.get(other)).is_some_and(|(service, other_service)| {
            self.is_same_or_later_member(name, other)
                || other.without_role() == name.as_str()
                || self.requires_fencing(service) && self.share_a_node(service, other_service)
        })
    }

    /// Whether instances of a service on a node are in maintenance.
    #[must_use]
    pub fn is_maintained(&self, service: &ServiceName, node: &NodeName) -> bool {
        let has_scope = |scope: Scope| self.in_maintenance.contains_key(&scope);
        // A service must stop when its site loses its ticket, so it never counts as in maintenance.
        let needs_ticket = || self.services.get(service).is_some_and(|service| service.ticket.is_some());
        let covers_via_group =
            |scope: &Scope| matches!(scope, Scope::Service(name) if self.maintenance_covers(name, service));
        !self.in_maintenance.is_empty()
            && !needs_ticket()
            && (has_scope(Scope::Cluster)
                || has_scope(Scope::Node(node.clone()))
                || has_scope(Scope::Service(service.clone()))
                || self.in_maintenance.keys().any(covers_via_group))
    }

    fn can_finish(&self, name: &ServiceName, version: u64) -> bool {
        self.is_wanted(name)
            && self.services.get(name).is_some_and(|service| service.task && service.version == version)
    }

    /// Whether an instance belongs to a finished task. A task that runs on every node must have finished on this node.
    #[must_use]
    pub fn is_finished(&self, slot: &Slot, node: &NodeName) -> bool {
        !self.finished.is_empty()
            && self
                .services
                .get(&slot.service)
                .is_some_and(|service| self.finished.get(&service.finished_key(slot, node)) == Some(&service.version))
    }

    /// Whether a service is to run.
    #[must_use]
    pub fn is_wanted(&self, name: &ServiceName) -> bool {
        self.services.contains_key(name)
            && !self.stop_intents.contains_key(name)
            && !self.stop_intents.contains_key(name.without_role())
    }

    /// Returns the start level of each service: at least its own, and above its dependencies, which must have no cycle.
    #[must_use]
    pub fn levels(&self) -> BTreeMap<ServiceName, u32> {
        let mut levels = BTreeMap::new();
        for name in self.services.keys() {
            self.level(name, &mut levels);
        }
        levels
    }

    fn level(&self, name: &ServiceName, levels: &mut BTreeMap<ServiceName, u32>) -> u32 {
        if let Some(level) = levels.get(name) {
            return *level;
        }
        let Some(service) = self.services.get(name) else { return 0 };
        let above_dependencies =
            service.dependencies().map(|dependency| self.level(dependency, levels) + 1).max().unwrap_or_default();
        let level = above_dependencies.max(service.level);
        levels.insert(name.clone(), level);
        level
    }
}
