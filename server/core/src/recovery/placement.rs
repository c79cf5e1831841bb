//! Placement: where instances run, as a pure function of the catalog, the members and the running instances. A *slot*
//! is a service name and an index, and a *unit* is a slot on a node. A *group* is a chain of services placed `with`
//! each other. In a cluster of clusters, each host is a site, and each service is a *ticket* that one site holds.

mod cost;
mod displacement;
mod obstacle;
#[cfg(test)]
mod tests;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

use self::displacement::Exclusions;
pub use self::obstacle::{Eligibility, Obstacle};
use crate::{
    database::catalog::Catalog,
    types::{
        Networks, NodeName, ServiceName, Slot,
        service::{Count, Service, Units},
    },
    wire::SiteProblem,
};

/// A member, as placement sees it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PlacementHost {
    /// Name of the node.
    pub name: NodeName,
    /// Labels of the node, sorted by key.
    pub labels: Vec<(String, String)>,
    /// Whether the node may run services at all: a witness does not.
    pub runs_services: bool,
    /// Whether the node is about to leave.
    pub leaving: bool,
    /// The state of the node's networks.
    pub networks: Networks,
}

/// Returns the instances of one service.
pub(super) fn of_service<'a>(
    units: &'a Units,
    service: &'a ServiceName,
) -> impl Iterator<Item = &'a (Slot, NodeName)> + Clone {
    let first = (Slot { service: service.clone(), index: 0 }, NodeName::lowest());
    units.range(first..).take_while(|(slot, _)| slot.service == *service)
}

/// The facts for placement, in addition to the catalog.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct PlacementFacts {
    /// The members.
    pub hosts: Vec<PlacementHost>,
    /// Where instances run now. They stay if they may.
    pub running: Units,
    /// The nodes on which services have failed too often, each with (whether the service failed again after that, the
    /// sequence number of the failure).
    pub failed: BTreeMap<(ServiceName, NodeName), (bool, u64)>,
    /// The entries of `failed` that are recent. A group does not move to such a node from a node with the same failure.
    pub recent_failures: BTreeSet<(ServiceName, NodeName)>,
    /// Instances that have failed too often on their nodes and have not been ready since, even during a retry.
    pub down: Units,
    /// Instances that have failed to stop.
    pub failed_stops: Units,
    /// The target nodes of operators' moves.
    pub moves: BTreeMap<Slot, NodeName>,
    /// The tickets that this cluster has; none while that is not known. Running instances then stay.
    pub tickets: Option<BTreeSet<ServiceName>>,
    /// The sites that must not get a ticket, each with the reason.
    pub site_obstacles: BTreeMap<(ServiceName, NodeName), String>,
    /// The sites in which the services of a ticket do not work, each with the reason.
    pub site_problems: BTreeMap<(ServiceName, NodeName), (SiteProblem, String)>,
    /// The entries of `Catalog::unsupervised` that only record a ticket's site, and so do not pin it there.
    pub movable: Units,
    /// Instances that may still run on a lost node.
    pub unfenced: BTreeMap<Slot, NodeName>,
    /// Running services that could start nowhere, with their nodes. Neither a drain nor a preference moves them (U9).
    pub immobile: BTreeMap<ServiceName, NodeName>,
    /// Running services whose network has failed on their node, for less than their `grace`.
    pub in_grace: BTreeSet<(ServiceName, NodeName)>,
    /// Whether quorum ends when the leaving members are gone.
    pub quorum_ends: bool,
    /// The services of replicas that run on beside their roles after a failed handover, with their nodes.
    pub retained_replicas: BTreeMap<ServiceName, NodeName>,
    /// The replicas that run on because their definition suits no node, by service and node.
    pub halted_replicas: BTreeSet<(ServiceName, NodeName)>,
    /// Services that run on a node that their definitions may no longer select, to finish a handover.
    pub former_hosts: BTreeMap<ServiceName, NodeName>,
    /// The nodes that have the data of a service. Each keeps one instance for itself, even while it is absent.
    pub data_nodes: BTreeMap<ServiceName, BTreeSet<NodeName>>,
    /// For each promoted role, the nodes with a ready replica.
    pub eligibility: BTreeMap<(ServiceName, NodeName), Eligibility>,
    /// For each promoted role, the nodes whose replicas have ended in a promotion. The latest has the highest number.
    pub failed_promotions: BTreeMap<(ServiceName, NodeName), usize>,
}

/// The result of placement: where each instance is to run.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct TargetPlacement {
    /// Each instance that is to run, and where.
    pub units: Units,
    /// Instances that can run nowhere, with the reason for each node.
    pub unplaced: BTreeMap<Slot, Arc<[(NodeName, Obstacle)]>>,
}

/// Decides where all instances run. Equal facts lead to equal results.
///
/// Services are placed in order of their levels, then of their names, so a service that is to be `with` another is
/// placed after it. A service whose requirement runs nowhere stays unplaced, and takes no place from others (U1). Each
/// instance gets the suitable node with the lowest cost. A service then gives way to a later one that has no other node.
#[must_use]
pub fn place(catalog: &Catalog, levels: &BTreeMap<ServiceName, u32>, facts: &PlacementFacts) -> TargetPlacement {
    displacement::make_room(|exclusions| place_in_order(catalog, levels, facts, exclusions))
}

fn place_in_order<'a>(
    catalog: &'a Catalog,
    levels: &BTreeMap<ServiceName, u32>,
    facts: &'a PlacementFacts,
    exclusions: Exclusions,
) -> Placer<'a> {
    let mut order: Vec<&Service> = catalog.services.values().map(AsRef::as_ref).collect();
    order.retain(|service| catalog.is_wanted(&service.name));
    // The services are already sorted by name.
    order.sort_by_cached_key(|service| levels.get(&service.name).copied().unwrap_or_default());
    let mut excluded_by: BTreeMap<&ServiceName, Vec<&ServiceName>> = BTreeMap::new();
    for service in catalog.services.values() {
        for other in &service.placement.apart {
            excluded_by.entry(other).or_default().push(&service.name);
        }
    }
    let mut followers: BTreeMap<&ServiceName, Vec<&Service>> = BTreeMap::new();
    for service in &order {
        // A replica stays where it is, however its promotion ends.
        if let Some(with) = service.placement.with.as_ref().filter(|_| !service.name.is_role()) {
            followers.entry(with).or_default().push(service);
        }
    }
    let pending = order.iter().rev().enumerate().map(|(rank, service)| (&service.name, (rank, *service))).collect();
    let (result, assigned, load, unusable_nodes) = <_>::default();
    let mut placer =
        Placer { catalog, facts, exclusions, excluded_by, followers, pending, result, assigned, load, unusable_nodes };
    for service in order {
        placer.pending.remove(&service.name);
        placer.place(service);
        placer.mark_unusable(service);
    }
    placer
}

type Criterion<'a> = &'a dyn Fn(&Slot, &NodeName) -> bool;

struct Placer<'a> {
    catalog: &'a Catalog,
    facts: &'a PlacementFacts,
    exclusions: Exclusions,
    /// For each service, the services that are to be apart from it.
    excluded_by: BTreeMap<&'a ServiceName, Vec<&'a ServiceName>>,
    /// For each service, the services that must be with it.
    followers: BTreeMap<&'a ServiceName, Vec<&'a Service>>,
    /// The services that are not placed yet, with their ranks. The service that is placed last has rank 0.
    pending: BTreeMap<&'a ServiceName, (usize, &'a Service)>,
    result: TargetPlacement,
    /// Where the instances of each service are to run.
    assigned: BTreeMap<&'a ServiceName, BTreeSet<&'a NodeName>>,
    /// How many instances are to run on each node.
    load: BTreeMap<&'a NodeName, usize>,
    /// For each service, the nodes where it is placed but cannot run, although it can run elsewhere.
    unusable_nodes: BTreeMap<&'a ServiceName, BTreeSet<NodeName>>,
}

impl<'a> Placer<'a> {
    fn place(&mut self, service: &'a Service) {
        match service.placement.count {
            Count::Every => {
                let slot = Slot { service: service.name.clone(), index: 0 };
                let mut obstacles = Vec::new();
                for host in &self.facts.hosts {
                    let obstacle = if self.is_pinned(&slot, &host.name) {
                        None
                    } else {
                        self.obstacle(service, core::slice::from_ref(&slot), host)
                    };
                    match obstacle {
                        None => self.place_on(service, &slot, host),
                        Some(obstacle) => obstacles.push((host.name.clone(), obstacle)),
                    }
                }
                if obstacles.len() == self.facts.hosts.len() {
                    self.result.unplaced.insert(slot, obstacles.into());
                }
            }
            Count::Exactly(count) => self.place_counted(service, count),
        }
    }

    /// Chooses the nodes first, and then the instance for each node. Running instances count together for their nodes.
    /// Otherwise instances that need not stay could swap places for ever.
    fn place_counted(&mut self, service: &'a Service, count: u32) {
        let pinned = self.pin(service, count);
        let slots = (0..count).map(|index| Slot { service: service.name.clone(), index });
        let slots: Vec<Slot> = slots.filter(|slot| !pinned.contains(slot)).collect();
        let mut chosen = Vec::new();
        let mut obstacles = Vec::new();
        for _ in 0..slots.len() {
            obstacles.clear();
            let mut candidates = Vec::new();
            for host in &self.facts.hosts {
                match self.obstacle(service, &slots, host) {
                    Some(obstacle) => obstacles.push((host.name.clone(), obstacle)),
                    None => candidates.push(host),
                }
            }
            let Some(host) = self.best_host(service, count, candidates) else { break };
            self.occupy(service, host);
            chosen.push(&host.name);
        }
        let obstacles: Arc<[_]> = obstacles.into();
        for slot in self.assign(slots, chosen) {
            self.result.unplaced.insert(slot, obstacles.clone());
        }
    }

    /// Whether an instance must stay on a node in any case, because it runs or may run there in maintenance.
    fn is_pinned(&self, slot: &Slot, node: &NodeName) -> bool {
        let at = (slot.clone(), node.clone());
        let is_maintained = self.catalog.is_maintained(&slot.service, node);
        self.catalog.unsupervised.contains(&at) && !self.facts.movable.contains(&at)
            || is_maintained && self.facts.running.contains(&at)
    }

    /// Keeps instances in maintenance on their nodes, and returns them. An instance whose node is absent, or that has ended
    /// there, runs nowhere else.
    fn pin(&mut self, service: &'a Service, count: u32) -> BTreeSet<Slot> {
        let facts = self.facts;
        let recorded = of_service(&self.catalog.unsupervised, &service.name);
        let candidates =
            recorded.chain(of_service(&facts.running, &service.name)).filter(|(slot, _)| slot.index < count);
        let pinned: Vec<_> = candidates.filter(|(slot, node)| self.is_pinned(slot, node)).cloned().collect();
        let mut slots = BTreeSet::new();
        for (slot, node) in pinned {
            if !slots.insert(slot.clone()) {
                continue;
            }
            let has_ended = self.catalog.is_maintained(&slot.service, &node)
                && !facts.running.contains(&(slot.clone(), node.clone()));
            match facts.hosts.iter().find(|host| host.name == node) {
                Some(_) if has_ended => drop(self.result.unplaced.insert(slot, [(node, Obstacle::Maintenance)].into())),
                Some(host) => self.place_on(service, &slot, host),
                None => drop(self.result.unplaced.insert(slot, [(node, Obstacle::Unconfirmed)].into())),
            }
        }
        let slot = |index| Slot { service: service.name.clone(), index };
        for (slot, node) in facts.unfenced.range(slot(0)..slot(count)) {
            if slots.insert(slot.clone()) {
                self.result.unplaced.insert(slot.clone(), [(node.clone(), Obstacle::Unfenced)].into());
            }
        }
        slots
    }

    /// Assigns an instance to each of these nodes. In order of preference: the instance that an operator wants there,
    /// that runs there, that has finished there, or any other. Returns the instances without a node.
    fn assign(&mut self, mut slots: Vec<Slot>, mut nodes: Vec<&'a NodeName>) -> Vec<Slot> {
        let facts = self.facts;
        let criteria: [Criterion<'_>; 4] = [
            &|slot, node| facts.moves.get(slot) == Some(node),
            &|slot, node| facts.running.contains(&(slot.clone(), node.clone())),
            &|slot, node| self.catalog.is_finished(slot, node),
            &|_, _| true,
        ];
        for suits in criteria {
            slots.retain(|slot| match nodes.iter().position(|node| suits(slot, node)) {
                Some(at) => {
                    self.result.units.insert((slot.clone(), nodes.remove(at).clone()));
                    false
                }
                None => true,
            });
        }
        slots
    }

    fn occupy(&mut self, service: &'a Service, host: &'a PlacementHost) {
        self.assigned.entry(&service.name).or_default().insert(&host.name);
        *self.load.entry(&host.name).or_default() += 1;
    }

    fn place_on(&mut self, service: &'a Service, slot: &Slot, host: &'a PlacementHost) {
        self.occupy(service, host);
        self.result.units.insert((slot.clone(), host.name.clone()));
    }

    /// Notes the nodes where a placed service cannot run, because it or one of its requirements is down there.
    fn mark_unusable(&mut self, service: &'a Service) {
        // If the service may run in maintenance, the services that require it continue, so they do not move (U1).
        if of_service(&self.catalog.unsupervised, &service.name).next().is_some() {
            return;
        }
        let is_unusable = |unit: &&(Slot, NodeName)| {
            let is_down = self.facts.down.contains(*unit) || self.lacks_requirement(service, &unit.1);
            is_down && !self.catalog.is_finished(&unit.0, &unit.1)
        };
        let units = of_service(&self.result.units, &service.name);
        let unusable: BTreeSet<NodeName> = units.filter(is_unusable).map(|(_, node)| node.clone()).collect();
        // If the service can run nowhere, the services that require it gain nothing by moving.
        if unusable.len() < of_service(&self.result.units, &service.name).count() {
            self.unusable_nodes.insert(&service.name, unusable);
        }
    }

    /// Whether a requirement of a service is placed on a node but cannot run there, although it can run elsewhere.
    fn lacks_requirement(&self, service: &Service, node: &NodeName) -> bool {
        service
            .requires
            .iter()
            .any(|dependency| self.unusable_nodes.get(dependency).is_some_and(|nodes| nodes.contains(node)))
    }

    fn is_placed_on(&self, service: &ServiceName, host: &PlacementHost) -> bool {
        self.assigned.get(service).is_some_and(|nodes| nodes.contains(&host.name))
    }

    fn is_immobile(&self, service: &Service, host: &PlacementHost) -> bool {
        self.facts.immobile.get(&service.name) == Some(&host.name)
    }

    /// Returns the services that must run apart from this service, whichever of the two definitions says so.
    fn anti_affinities<'b>(&'b self, service: &'b Service) -> impl Iterator<Item = &'b ServiceName> {
        service.placement.apart.iter().chain(self.excluded_by.get(&service.name).into_iter().flatten().copied())
    }
}
