//! Placement: where instances run, as a pure function of the catalog, the members and the running instances.

#[cfg(test)]
mod tests;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};
use core::{cmp::Reverse, fmt, hash::Hasher};

use siphasher::sip::SipHasher13;

use crate::{
    database::catalog::Catalog,
    types::{
        Network, Networks, NodeName, Reach, ServiceName, Slot,
        service::{Count, Service, Units, WithoutQuorum},
    },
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
    /// Instances that may still run on a lost node.
    pub unfenced: BTreeMap<Slot, NodeName>,
    /// Running services that could start nowhere, with their nodes. They leave for no drain and no preference (U9).
    pub immobile: BTreeMap<ServiceName, NodeName>,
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

/// Why an instance does not run on a node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Obstacle {
    /// The node is a witness, and runs nothing.
    Witness,
    /// The node is about to leave.
    Leaving,
    /// The node is drained.
    Drained,
    /// It is in maintenance, and nothing is started.
    Maintenance,
    /// It may still run there: it was in maintenance when the node went, and has not been seen since.
    Kept,
    /// It may still run there: the node is lost, and there is no proof yet.
    Unfenced,
    /// Quorum is about to end.
    QuorumEnds,
    /// The node has not this label, or another value of it.
    Label(String),
    /// The node has no such network.
    NoNetwork(Network),
    /// This network has no carrier there.
    NoCarrier(Network),
    /// This network reaches no other node from there, and it does from others.
    CutOff(Network),
    /// Another instance of it runs there.
    Occupied,
    /// An instance of this service does not run there.
    Without(ServiceName),
    /// This service runs there, and the two are to be apart.
    Apart(ServiceName),
    /// This service, which it requires, runs nowhere.
    Lacks(ServiceName),
    /// This service, after which it starts, waits for a proof.
    After(ServiceName),
    /// This cluster does not have this ticket.
    Ticket(ServiceName),
    /// It runs only on the nodes that its definition names.
    Unlisted,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Witness => f.write_str("witnesses run no services"),
            Self::Leaving => f.write_str("leaving the cluster"),
            Self::Drained => f.write_str("drained"),
            Self::Maintenance => f.write_str("in maintenance, so nothing is started"),
            Self::Kept => f.write_str(
                "absent since maintenance, and the instance may still run there \
                 (see `quorate maintenance confirm-stopped`)",
            ),
            Self::Unfenced => f.write_str("lost, and the instance may still run there (see `quorate fence list`)"),
            Self::QuorumEnds => f.write_str("quorum ends when the leaving nodes are gone"),
            Self::Label(key) => write!(f, "label {key} does not match"),
            Self::NoNetwork(network) => write!(f, "has no network {network}"),
            Self::NoCarrier(network) => write!(f, "network {network} has no carrier"),
            Self::CutOff(network) => write!(f, "network {network} reaches no other node"),
            Self::Occupied => f.write_str("another instance already runs there"),
            Self::Without(service) => write!(f, "{service} does not run there"),
            Self::Apart(service) => write!(f, "{service} runs there, and the two must run apart"),
            Self::Lacks(service) => write!(f, "the required service {service} runs nowhere"),
            Self::After(service) => {
                write!(f, "it starts after {service}, which waits for a lost node (see `quorate fence list`)")
            }
            Self::Ticket(ticket) => write!(f, "this cluster does not have the ticket {ticket}"),
            Self::Unlisted => f.write_str("not among the nodes of the service"),
        }
    }
}

/// Decides where all instances run. Equal facts lead to equal goals.
///
/// Services are placed in order of their levels, then of their names, so one that is to be `with` another finds that
/// one placed. What requires a service that runs nowhere has no place, and takes none from others (U1). Of the nodes
/// that suit, one is taken by what comes first here: where an operator wants it; where nothing runs from which it is to
/// be apart, or else only services of the lowest rank (U1); where nothing is down that it requires there, directly or by way of others (U2); where it has not
/// failed, or, when it has everywhere, where it was not tried again, or else where that was longest ago; where most
/// of its group can run (U2, U6); where those have not failed, or longest ago; where it runs, if it stays; the preferred ones in
/// their order; where the label to spread over has the fewest instances; where it runs, whatever else runs there (U1);
/// where the fewest instances run; and then by a hash of service and node (rendezvous hashing, Thaler and Ravishankar
/// 1998), so that a node that comes or goes moves little.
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

/// A failure as in [`Facts::failed`]. The default stands for none.
type Failure = (bool, u64);

/// How badly a node suits the later members of a group: the number that can run there, their latest failure, and the number with one.
type GroupCost = (Reverse<usize>, Failure, usize);

/// How badly a node suits an instance.
type Cost = (bool, Option<usize>, bool, Failure, GroupCost, bool, usize, usize, bool, usize, u64);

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
                    None => candidates.push((self.cost(service, count, site), site)),
                }
            }
            self.drop_vain_moves(service, &mut candidates);
            rank_by_latest_failure(&mut candidates);
            let Some((_, site)) = candidates.into_iter().min_by_key(|(cost, _)| *cost) else { break };
            self.occupy(service, site);
            chosen.push(&site.name);
        }
        let obstacles: Arc<[_]> = obstacles.into();
        for slot in self.assign(slots, chosen) {
            self.goal.unplaced.insert(slot, obstacles.clone());
        }
    }

    /// Removes the nodes on which a group would only repeat the failures of its later members. A move restarts the working ones (U1).
    fn drop_vain_moves(&self, service: &Service, candidates: &mut Vec<(Cost, &Site)>) {
        let Facts { running, failed, recent_failures, .. } = self.facts;
        let runs = |site: &Site| of_service(running, &service.name).any(|(_, node)| *node == site.name);
        let is_member = |name: &&ServiceName| {
            let member = self.catalog.services.get(*name);
            member.is_some_and(|member| self.catalog.group_chain(member).any(|one| one.name == service.name))
        };
        let has_failed = |(_, _, _, own, (_, _, failures), ..): &Cost| *own == Failure::default() && *failures > 0;
        let Some(&(cost, home)) = candidates.iter().find(|(cost, site)| has_failed(cost) && runs(site)) else { return };
        let names = failed.keys().filter(|(_, node)| *node == home.name).map(|(name, _)| name);
        let names: Vec<_> = names.filter(is_member).collect();
        candidates.retain(|(other, site)| {
            let has_more_members = other.4.0 < cost.4.0;
            runs(site)
                || has_more_members
                || names.iter().any(|name| !recent_failures.contains(&((*name).clone(), site.name.clone())))
        });
    }

    /// Whether an instance stays on a node, whatever else there is: it runs there in maintenance, or may.
    fn is_held(&self, slot: &Slot, node: &NodeName) -> bool {
        let at = (slot.clone(), node.clone());
        let is_maintained = self.catalog.is_maintained(&slot.service, node);
        self.catalog.kept.contains(&at) || is_maintained && self.facts.running.contains(&at)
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

    /// Why none of these instances of a service can be on a node.
    fn obstacle(&self, service: &Service, slots: &[Slot], site: &Site) -> Option<Obstacle> {
        let placement = &service.placement;
        if !site.runs {
            return Some(Obstacle::Witness);
        }
        if let Some(ticket) = service.ticket.as_ref().filter(|ticket| !self.has_ticket(service, ticket, site)) {
            return Some(Obstacle::Ticket(ticket.clone()));
        }
        if !placement.allows(&site.name) {
            return Some(Obstacle::Unlisted);
        }
        if site.leaving {
            return Some(Obstacle::Leaving);
        }
        let is_finished = |slot: &Slot| self.catalog.is_finished(slot, &site.name);
        // A long grace may outlast the restart of an agent, and still leaves the time for an orderly stop.
        let needs_quorum = service.without_quorum == WithoutQuorum::Stop && service.grace < service.stop_timeout;
        if self.facts.quorum_ends && needs_quorum && !slots.iter().any(is_finished) {
            return Some(Obstacle::QuorumEnds);
        }
        if self.catalog.is_maintained(&service.name, &site.name) && !slots.iter().any(is_finished) {
            return Some(Obstacle::Maintenance);
        }
        if self.catalog.drained.contains_key(&site.name)
            && !self.follows_maintenance(service, site)
            && !self.is_immobile(service, site)
        {
            return Some(Obstacle::Drained);
        }
        if let Some(obstacle) = self.unmet_need(service, site) {
            return Some(obstacle);
        }
        if self.runs(&service.name, site) {
            return Some(Obstacle::Occupied);
        }
        if let Some(with) = placement.with.as_ref().filter(|with| !self.runs(with, site)) {
            return Some(Obstacle::Without(with.clone()));
        }
        let apart =
            self.rivals(service).find(|other| self.runs(other, site)).map(|other| Obstacle::Apart(other.clone()));
        apart
            .or_else(|| self.lacks(service).map(|on| Obstacle::Lacks(on.clone())))
            .or_else(|| self.awaited_proof(service))
    }

    fn is_immobile(&self, service: &Service, site: &Site) -> bool {
        self.facts.immobile.get(&service.name) == Some(&site.name)
    }

    /// Returns whether a service runs beside an earlier member of its group that maintenance keeps on the node (U9).
    fn follows_maintenance(&self, service: &Service, site: &Site) -> bool {
        let is_kept = |one: &Service| self.catalog.is_maintained(&one.name, &site.name) && self.runs(&one.name, site);
        !self.catalog.maintained.is_empty()
            && of_service(&self.facts.running, &service.name).any(|(_, node)| *node == site.name)
            && self.catalog.group_chain(service).skip(1).any(is_kept)
    }

    /// Returns the obstacle of a service that does not run, and starts after one that waits for a proof.
    fn awaited_proof(&self, service: &Service) -> Option<Obstacle> {
        let waits = |on: &&ServiceName| {
            let obstacles = self.goal.unplaced.get(&Slot { service: (*on).clone(), index: 0 });
            !self.hosts.contains_key(*on)
                && obstacles.is_some_and(|all| {
                    all.iter().any(|(_, why)| matches!(why, Obstacle::Unfenced | Obstacle::After(_)))
                })
        };
        let on = service.after.iter().find(waits)?;
        of_service(&self.facts.running, &service.name).next().is_none().then(|| Obstacle::After(on.clone()))
    }

    /// Returns a label or a network that a service needs and a node lacks.
    fn unmet_need(&self, Service { placement, .. }: &Service, site: &Site) -> Option<Obstacle> {
        let label = placement.selector.iter().find(|label| !site.labels.contains(label));
        label
            .map(|(key, _)| Obstacle::Label(key.clone()))
            .or_else(|| self.obstacle_on(placement.network.as_ref()?, site))
    }

    /// Whether the cluster has the ticket of a service. While that is not known, what runs on a node stays.
    fn has_ticket(&self, service: &Service, ticket: &ServiceName, site: &Site) -> bool {
        match &self.facts.tickets {
            Some(tickets) => tickets.contains(ticket),
            None => of_service(&self.facts.running, &service.name).any(|(_, node)| *node == site.name),
        }
    }

    /// A required service that runs nowhere. If that service may run in maintenance, running instances continue.
    fn lacks<'b>(&self, service: &'b Service) -> Option<&'b ServiceName> {
        let has = |units: &Units, name: &ServiceName| of_service(units, name).next().is_some();
        let may_run = |on: &ServiceName| has(&self.catalog.kept, on) && has(&self.facts.running, &service.name);
        service.requires.iter().find(|on| !self.hosts.contains_key(*on) && !may_run(on))
    }

    /// Why a service that needs a network cannot be on a node. When no node reaches others over it, a carrier is
    /// enough.
    fn obstacle_on(&self, network: &Network, site: &Site) -> Option<Obstacle> {
        let reach = |site: &Site| site.networks.get(network).copied();
        match reach(site) {
            None => Some(Obstacle::NoNetwork(network.clone())),
            Some(Reach::Down) => Some(Obstacle::NoCarrier(network.clone())),
            Some(Reach::Alone) if self.facts.sites.iter().any(|site| reach(site) == Some(Reach::Linked)) => {
                Some(Obstacle::CutOff(network.clone()))
            }
            Some(Reach::Alone | Reach::Linked) => None,
        }
    }

    /// How badly a node suits, compared element by element.
    fn cost(&self, service: &Service, count: u32, site: &Site) -> Cost {
        let placement = &service.placement;
        let own = |slot: &Slot| slot.service == service.name && slot.index < count;
        let wanted = self.facts.moves.iter().any(|(slot, node)| own(slot) && *node == site.name);
        let stays = |slot: &Slot| self.facts.moves.get(slot).is_none_or(|node| *node == site.name);
        let mut running = of_service(&self.facts.running, &service.name);
        let runs = running.any(|(slot, node)| own(slot) && *node == site.name && stays(slot));
        let preferred = placement.preferred.iter().position(|name| *name == site.name);
        (
            !wanted && !self.is_immobile(service, site),
            self.displaced_rank(service, site, runs),
            self.misses(service, &site.name),
            self.facts.failed.get(&(service.name.clone(), site.name.clone())).copied().unwrap_or_default(),
            self.group_cost(&service.name, site),
            placement.keep && !runs,
            preferred.unwrap_or(placement.preferred.len()),
            placement.spread.as_ref().map_or(0, |key| self.in_domain(service, key, site)),
            !runs,
            self.load.get(&site.name).copied().unwrap_or_default(),
            rendezvous(&service.name, &site.name),
        )
    }

    /// Returns the services that must run apart from this one, whichever of the two says so.
    fn rivals<'b>(&'b self, service: &'b Service) -> impl Iterator<Item = &'b ServiceName> {
        service.placement.apart.iter().chain(self.shunned.get(&service.name).into_iter().flatten().copied())
    }

    /// Returns those of them that are on a node now.
    fn conflicts<'b>(&'b self, service: &'b Service, site: &'b Site) -> impl Iterator<Item = &'b ServiceName> {
        let is_there = |other: &&ServiceName| {
            self.catalog.is_wanted(other) && of_service(&self.facts.running, other).any(|(_, node)| *node == site.name)
        };
        self.rivals(service).filter(is_there)
    }

    /// Returns the highest rank among the services that would have to leave a node for this one. Where this one `runs` already,
    /// only services without another place count.
    fn displaced_rank(&self, service: &Service, site: &Site, runs: bool) -> Option<usize> {
        // A rival that fails to stop makes no room.
        if self
            .rivals(service)
            .any(|other| of_service(&self.facts.failed_stops, other).any(|(_, node)| *node == site.name))
        {
            return Some(usize::MAX);
        }
        let has_other_place = |other: &Service| {
            self.facts.sites.iter().any(|to| to.name != site.name && self.obstacle(other, &[], to).is_none())
        };
        let displaced = self.conflicts(service, site).filter_map(|other| self.pending.get(other));
        displaced.filter(|(_, other)| !runs || !has_other_place(other)).map(|(rank, _)| *rank).max()
    }

    /// Counts the services that can follow this one to a node, directly or in a chain (U6), and those of them that have failed there.
    /// Failures may pass, so they do not drive a group to a node where it can never run (U2). Where this service runs, `apart`
    /// counts only for a member that it keeps down, or the group would move whenever other services come and go (U1).
    fn group_cost(&self, service: &ServiceName, site: &Site) -> GroupCost {
        let runs = of_service(&self.facts.running, service).any(|(_, node)| *node == site.name);
        let can_run = |other: &&Service| {
            let has_rival =
                self.conflicts(other, site).next().is_some() || self.rivals(other).any(|rival| self.runs(rival, site));
            let is_excluded = has_rival && (!runs || self.is_displaced(other, site));
            !is_excluded && other.placement.allows(&site.name) && self.unmet_need(other, site).is_none()
        };
        let followers = |name: &ServiceName| self.followers.get(name).into_iter().flatten().copied().filter(can_run);
        let (mut open, mut members, mut failures) = (Vec::from_iter(followers(service)), 0, Vec::new());
        while let Some(member) = open.pop() {
            members += 1;
            failures.extend(self.facts.failed.get(&(member.name.clone(), site.name.clone())).copied());
            open.extend(followers(&member.name).filter(|next| next.name != *service));
        }
        (Reverse(members), failures.iter().copied().max().unwrap_or_default(), failures.len())
    }

    /// Returns whether a member that requires the one before it runs nowhere, and a rival of higher rank has this node.
    fn is_displaced(&self, member: &Service, site: &Site) -> bool {
        let rank = |name: &ServiceName| self.pending.get(name).map_or(usize::MAX, |(rank, _)| *rank);
        // A rival in the same group would come along.
        let first = |service: &Service| self.catalog.group_chain(service).last().map(|first| first.name.clone());
        let is_stranger =
            |name: &ServiceName| self.catalog.services.get(name).is_some_and(|rival| first(rival) != first(member));
        member.placement.with.as_ref().is_some_and(|with| member.requires.contains(with))
            && of_service(&self.facts.running, &member.name).next().is_none()
            && self.conflicts(member, site).any(|rival| rank(rival) > rank(&member.name) && is_stranger(rival))
    }

    /// How many instances are where a label has the value that it has on this node.
    fn in_domain(&self, service: &Service, key: &str, site: &Site) -> usize {
        let value = |site: &Site| site.labels.iter().find(|(other, _)| other == key).map(|(_, value)| value.clone());
        let own = value(site);
        let hosts = self.hosts.get(&service.name);
        let sites = self.facts.sites.iter().filter(|site| hosts.is_some_and(|hosts| hosts.contains(&site.name)));
        sites.filter(|site| value(site) == own).count()
    }
}

/// Makes a group that has failed on all its nodes try them in turn, whichever member has failed there (U3).
fn rank_by_latest_failure(candidates: &mut [(Cost, &Site)]) {
    let latest = |(_, _, _, own, (_, members, _), ..): &Cost| *own.max(members);
    if candidates.iter().all(|(cost, _)| latest(cost) != Failure::default()) {
        for (cost, _) in candidates {
            cost.3 = latest(cost);
        }
    }
}

fn rendezvous(service: &ServiceName, node: &NodeName) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(service.as_str().as_bytes());
    hasher.write(node.as_str().as_bytes());
    hasher.finish()
}
