//! Placement: where instances run, as a pure function of the catalog, the members and the running instances.

mod cost;
mod obstacle;
#[cfg(test)]
mod tests;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

pub use self::obstacle::Obstacle;
use crate::{
    database::catalog::Catalog,
    types::{
        Networks, NodeName, ServiceName, Slot,
        service::{Count, Service, Units},
    },
    wire::Trouble,
};

/// A member, as placement sees it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Site {
    /// Its name.
    pub name: NodeName,
    /// Its labels, in order of their keys.
    pub labels: Vec<(String, String)>,
    /// Whether it may run services at all: a witness does not.
    pub runs: bool,
    /// Whether it is about to leave.
    pub leaving: bool,
    /// The state of its networks.
    pub networks: Networks,
}

/// The instances of one service.
pub(super) fn of_service<'a>(
    units: &'a Units,
    service: &'a ServiceName,
) -> impl Iterator<Item = &'a (Slot, NodeName)> + Clone {
    let first = (Slot { service: service.clone(), index: 0 }, NodeName::least());
    units.range(first..).take_while(|(slot, _)| slot.service == *service)
}

/// The facts for placement, in addition to the catalog.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Facts {
    /// The members.
    pub sites: Vec<Site>,
    /// Where instances run now. They stay if they may.
    pub running: Units,
    /// Where services have failed too often: whether they did again after that, and a number that is higher the later it
    /// was.
    pub failed: BTreeMap<(ServiceName, NodeName), (bool, u64)>,
    /// Those of them that are so recent that a group does not leave a node with the same failure for them.
    pub recent_failures: BTreeSet<(ServiceName, NodeName)>,
    /// Instances that have failed too often where they are and were not ready since, also while they are tried again.
    pub down: Units,
    /// Instances that have failed to stop.
    pub failed_stops: Units,
    /// Where an operator wants instances.
    pub moves: BTreeMap<Slot, NodeName>,
    /// The tickets that this cluster has; none while that is not known. What runs then stays.
    pub tickets: Option<BTreeSet<ServiceName>>,
    /// The sites that must not get a ticket, each with the reason.
    pub site_obstacles: BTreeMap<(ServiceName, NodeName), String>,
    /// The sites in which the services of a ticket do not work, each with the reason.
    pub troubles: BTreeMap<(ServiceName, NodeName), (Trouble, String)>,
    /// The entries of `Catalog::kept` that do not hold a ticket in its site.
    pub movable: Units,
    /// Instances that may still run on a lost node.
    pub unfenced: BTreeMap<Slot, NodeName>,
    /// Running services that could start nowhere, with their nodes. They leave for no drain and no preference (U9).
    pub immobile: BTreeMap<ServiceName, NodeName>,
    /// Running services whose network has failed on their node, for less than their `grace`.
    pub in_grace: BTreeSet<(ServiceName, NodeName)>,
    /// Whether quorum ends when the leaving members are gone.
    pub quorum_ends: bool,
}

/// Where everything runs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Goal {
    /// Each instance that is to run, and where.
    pub units: Units,
    /// Instances that can run nowhere, with the reason for each node.
    pub unplaced: BTreeMap<Slot, Arc<[(NodeName, Obstacle)]>>,
}

/// Decides where all instances run. Equal facts lead to equal goals.
///
/// Services are placed in order of their levels, then of their names, so one that is to be `with` another finds that
/// one placed. What requires a service that runs nowhere has no place, and takes none from others (U1). Of the nodes
/// that suit, it takes the one with the lowest cost.
#[must_use]
pub fn place(catalog: &Catalog, levels: &BTreeMap<ServiceName, u32>, facts: &Facts) -> Goal {
    let mut order: Vec<&Service> = catalog.services.values().map(AsRef::as_ref).collect();
    order.retain(|service| catalog.is_wanted(&service.name));
    // In order of their names already.
    order.sort_by_cached_key(|service| levels.get(&service.name).copied().unwrap_or_default());
    let mut shunned: BTreeMap<&ServiceName, Vec<&ServiceName>> = BTreeMap::new();
    for service in catalog.services.values() {
        for other in &service.placement.apart {
            shunned.entry(other).or_default().push(&service.name);
        }
    }
    let mut followers: BTreeMap<&ServiceName, Vec<&Service>> = BTreeMap::new();
    for service in &order {
        if let Some(with) = &service.placement.with {
            followers.entry(with).or_default().push(service);
        }
    }
    let pending = order.iter().rev().enumerate().map(|(rank, service)| (&service.name, (rank, *service))).collect();
    let (goal, hosts, load, unable) = (Goal::default(), BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    let mut places = Places { catalog, facts, shunned, followers, pending, goal, hosts, load, unable };
    for service in order {
        places.pending.remove(&service.name);
        places.place(service);
        places.note_unable(service);
    }
    places.goal
}

/// Whether a node suits an instance in one way.
type Suits<'a> = &'a dyn Fn(&Slot, &NodeName) -> bool;

struct Places<'a> {
    catalog: &'a Catalog,
    facts: &'a Facts,
    /// Which services are to be apart from each.
    shunned: BTreeMap<&'a ServiceName, Vec<&'a ServiceName>>,
    /// Which services must be with each.
    followers: BTreeMap<&'a ServiceName, Vec<&'a Service>>,
    /// The services that are not placed yet, with their ranks. The one that is placed last has rank 0.
    pending: BTreeMap<&'a ServiceName, (usize, &'a Service)>,
    goal: Goal,
    /// Where the instances of each service are to run.
    hosts: BTreeMap<&'a ServiceName, BTreeSet<&'a NodeName>>,
    /// How many instances are to run on each node.
    load: BTreeMap<&'a NodeName, usize>,
    /// Where each service is to run and cannot, though it can elsewhere.
    unable: BTreeMap<&'a ServiceName, BTreeSet<NodeName>>,
}

impl<'a> Places<'a> {
    fn place(&mut self, service: &'a Service) {
        match service.placement.count {
            Count::Every => {
                let slot = Slot { service: service.name.clone(), index: 0 };
                let mut obstacles = Vec::new();
                for site in &self.facts.sites {
                    let obstacle = if self.is_held(&slot, &site.name) {
                        None
                    } else {
                        self.obstacle(service, core::slice::from_ref(&slot), site)
                    };
                    match obstacle {
                        None => self.take(service, &slot, site),
                        Some(obstacle) => obstacles.push((site.name.clone(), obstacle)),
                    }
                }
                if obstacles.len() == self.facts.sites.len() {
                    self.goal.unplaced.insert(slot, obstacles.into());
                }
            }
            Count::Exactly(count) => self.place_some(service, count),
        }
    }

    /// Chooses the nodes first, and then the instance for each node. Present instances count together for their nodes,
    /// or instances that do not stay could change places for ever.
    fn place_some(&mut self, service: &'a Service, count: u32) {
        let held = self.hold(service, count);
        let slots = (0..count).map(|index| Slot { service: service.name.clone(), index });
        let slots: Vec<Slot> = slots.filter(|slot| !held.contains(slot)).collect();
        let mut chosen = Vec::new();
        let mut obstacles = Vec::new();
        for _ in 0..slots.len() {
            obstacles.clear();
            let mut candidates = Vec::new();
            for site in &self.facts.sites {
                match self.obstacle(service, &slots, site) {
                    Some(obstacle) => obstacles.push((site.name.clone(), obstacle)),
                    None => candidates.push(site),
                }
            }
            let Some(site) = self.best_site(service, count, candidates) else { break };
            self.occupy(service, site);
            chosen.push(&site.name);
        }
        let obstacles: Arc<[_]> = obstacles.into();
        for slot in self.assign(slots, chosen) {
            self.goal.unplaced.insert(slot, obstacles.clone());
        }
    }

    /// Whether an instance stays on a node, whatever else there is: it runs there in maintenance, or may.
    fn is_held(&self, slot: &Slot, node: &NodeName) -> bool {
        let at = (slot.clone(), node.clone());
        let is_maintained = self.catalog.is_maintained(&slot.service, node);
        self.catalog.kept.contains(&at) && !self.facts.movable.contains(&at)
            || is_maintained && self.facts.running.contains(&at)
    }

    /// Keeps instances in maintenance on their nodes, and returns them. An instance whose node is absent, or that has ended
    /// there, runs nowhere else.
    fn hold(&mut self, service: &'a Service, count: u32) -> BTreeSet<Slot> {
        let facts = self.facts;
        let kept = of_service(&self.catalog.kept, &service.name);
        let all = kept.chain(of_service(&facts.running, &service.name)).filter(|(slot, _)| slot.index < count);
        let held: Vec<_> = all.filter(|(slot, node)| self.is_held(slot, node)).cloned().collect();
        let mut slots = BTreeSet::new();
        for (slot, node) in held {
            if !slots.insert(slot.clone()) {
                continue;
            }
            let has_ended = self.catalog.is_maintained(&slot.service, &node)
                && !facts.running.contains(&(slot.clone(), node.clone()));
            match facts.sites.iter().find(|site| site.name == node) {
                Some(_) if has_ended => drop(self.goal.unplaced.insert(slot, [(node, Obstacle::Maintenance)].into())),
                Some(site) => self.take(service, &slot, site),
                None => drop(self.goal.unplaced.insert(slot, [(node, Obstacle::Kept)].into())),
            }
        }
        let slot = |index| Slot { service: service.name.clone(), index };
        for (slot, node) in facts.unfenced.range(slot(0)..slot(count)) {
            if slots.insert(slot.clone()) {
                self.goal.unplaced.insert(slot.clone(), [(node.clone(), Obstacle::Unfenced)].into());
            }
        }
        slots
    }

    /// Gives each of these nodes an instance: the one that an operator wants there, or one that runs there, or one that has
    /// done its work there, or any.
    /// Returns the instances without a node.
    fn assign(&mut self, mut slots: Vec<Slot>, mut nodes: Vec<&'a NodeName>) -> Vec<Slot> {
        let facts = self.facts;
        let ways: [Suits<'_>; 4] = [
            &|slot, node| facts.moves.get(slot) == Some(node),
            &|slot, node| facts.running.contains(&(slot.clone(), node.clone())),
            &|slot, node| self.catalog.is_finished(slot, node),
            &|_, _| true,
        ];
        for suits in ways {
            slots.retain(|slot| match nodes.iter().position(|node| suits(slot, node)) {
                Some(at) => {
                    self.goal.units.insert((slot.clone(), nodes.remove(at).clone()));
                    false
                }
                None => true,
            });
        }
        slots
    }

    fn occupy(&mut self, service: &'a Service, site: &'a Site) {
        self.hosts.entry(&service.name).or_default().insert(&site.name);
        *self.load.entry(&site.name).or_default() += 1;
    }

    fn take(&mut self, service: &'a Service, slot: &Slot, site: &'a Site) {
        self.occupy(service, site);
        self.goal.units.insert((slot.clone(), site.name.clone()));
    }

    /// Notes where a service that has its place cannot run: it is down there, or something that it requires is.
    fn note_unable(&mut self, service: &'a Service) {
        // Services that require it continue if it may run in maintenance, so they do not move (U1).
        if of_service(&self.catalog.kept, &service.name).next().is_some() {
            return;
        }
        let is_unable = |unit: &&(Slot, NodeName)| {
            let is_down = self.facts.down.contains(*unit) || self.misses(service, &unit.1);
            is_down && !self.catalog.is_finished(&unit.0, &unit.1)
        };
        let units = of_service(&self.goal.units, &service.name);
        let unable: BTreeSet<NodeName> = units.filter(is_unable).map(|(_, node)| node.clone()).collect();
        // If it can run nowhere, services that require it gain nothing by moving.
        if unable.len() < of_service(&self.goal.units, &service.name).count() {
            self.unable.insert(&service.name, unable);
        }
    }

    /// Whether something that a service requires is to run on a node and cannot, though it can elsewhere.
    fn misses(&self, service: &Service, node: &NodeName) -> bool {
        service.requires.iter().any(|on| self.unable.get(on).is_some_and(|nodes| nodes.contains(node)))
    }

    fn runs(&self, service: &ServiceName, site: &Site) -> bool {
        self.hosts.get(service).is_some_and(|hosts| hosts.contains(&site.name))
    }

    fn is_immobile(&self, service: &Service, site: &Site) -> bool {
        self.facts.immobile.get(&service.name) == Some(&site.name)
    }

    /// Returns the services that must run apart from this one, whichever of the two says so.
    fn rivals<'b>(&'b self, service: &'b Service) -> impl Iterator<Item = &'b ServiceName> {
        service.placement.apart.iter().chain(self.shunned.get(&service.name).into_iter().flatten().copied())
    }
}
