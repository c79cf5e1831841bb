//! Displacement: a service leaves its node to a *rival*, which must run `apart` from it and has no other node. Placement
//! takes one service after the other, so it sees that need only afterwards, and runs again.

use alloc::collections::{BTreeMap, BTreeSet};

use super::{Obstacle, PlacementHost, Placer, TargetPlacement, of_service};
use crate::types::{NodeName, ServiceName, service::Service};

/// Maximum number of further runs of one placement.
const MAX_ATTEMPTS: usize = 8;

/// For each service, the nodes that it leaves to a rival, with that rival.
pub(super) type Exclusions = BTreeMap<ServiceName, BTreeMap<NodeName, ServiceName>>;

/// Returns the result of `place` with those exclusions that let more instances run.
pub(super) fn make_room<'a>(place: impl Fn(Exclusions) -> Placer<'a>) -> TargetPlacement {
    let (mut best, mut tried) = (place(Exclusions::new()), BTreeSet::new());
    while tried.len() < MAX_ATTEMPTS {
        let Some((service, node, rival)) = best.conflicts().find(|conflict| !tried.contains(conflict)) else { break };
        tried.insert((service.clone(), node.clone(), rival.clone()));
        let mut exclusions = best.exclusions.clone();
        exclusions.entry(service).or_default().insert(node, rival);
        let next = place(exclusions);
        if next.improves(&best) {
            best = next;
        }
    }
    best.result
}

impl Placer<'_> {
    /// Returns each service that could leave a node, with that node and the rival that runs nowhere without it.
    fn conflicts(&self) -> impl Iterator<Item = (ServiceName, NodeName, ServiceName)> {
        self.result.unplaced.iter().flat_map(move |(slot, obstacles)| {
            obstacles.iter().filter_map(move |(node, obstacle)| {
                let Obstacle::Apart(name) = obstacle else { return None };
                let service = self.catalog.services.get(name)?;
                self.can_give_way(service).then(|| (name.clone(), node.clone(), slot.service.clone()))
            })
        })
    }

    /// Returns whether a service has one instance, which nothing keeps on its node, and which works on another one.
    fn can_give_way(&self, service: &Service) -> bool {
        let suits = |host: &PlacementHost| {
            let key = (service.name.clone(), host.name.clone());
            self.obstacle(service, &[], host).is_none()
                && !self.facts.failed.contains_key(&key)
                && !self.facts.site_problems.contains_key(&key)
        };
        service.is_single()
            && service.role().is_none()
            && !service.name.is_role()
            && !self.facts.immobile.contains_key(&service.name)
            && self.facts.moves.keys().all(|slot| slot.service != service.name)
            && of_service(&self.result.units, &service.name).all(|(slot, node)| !self.is_pinned(slot, node))
            && self.facts.hosts.iter().any(suits)
    }

    /// Returns whether this placement has more instances than another one, and costs no service an instance or its role.
    fn improves(&self, other: &Self) -> bool {
        let count = |name: &ServiceName| self.assigned.get(name).map_or(0, BTreeSet::len);
        let mut roles = other.result.units.iter().filter(|(slot, _)| slot.service.is_role());
        self.result.units.len() > other.result.units.len()
            && other.assigned.iter().all(|(name, nodes)| count(name) >= nodes.len())
            && roles.all(|unit| self.result.units.contains(unit))
    }
}
