//! Obstacles: the reasons why an instance cannot run on a node.

use alloc::string::String;
use core::fmt;

use super::{PlacementHost, Placer, of_service};
use crate::types::{
    Network, NodeName, Reach, ServiceName, Slot,
    service::{Count, Service, Units, WithoutQuorum},
};

/// Reason why an instance does not run on a node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Obstacle {
    /// The node is a witness, and runs nothing.
    Witness,
    /// The node is about to leave.
    Leaving,
    /// The node is drained.
    Drained,
    /// Maintenance is active, so nothing is started.
    Maintenance,
    /// The instance may still run on the node: it was in maintenance when the node left, and has not been seen since.
    Unconfirmed,
    /// The instance may still run on the node: the node is lost, and is not fenced or confirmed as stopped yet.
    Unfenced,
    /// Quorum is about to end.
    QuorumEnds,
    /// The node lacks this label, or has another value for it.
    Label(String),
    /// The node has no such network.
    NoNetwork(Network),
    /// This network has no carrier on the node.
    NoCarrier(Network),
    /// This network reaches no other node from this node, although it does from other nodes.
    CutOff(Network),
    /// Another instance of the service runs on the node.
    Occupied,
    /// No instance of this other service runs on the node.
    MissingColocated(ServiceName),
    /// This other service runs on the node, and the two must run apart.
    Apart(ServiceName),
    /// This required service runs nowhere.
    MissingRequirement(ServiceName),
    /// The instance starts after this service, which waits for the fencing of a lost node.
    After(ServiceName),
    /// This cluster lacks this ticket: the right, given by the cluster above, to run the service.
    Ticket(ServiceName),
    /// The service runs only on the nodes that its definition lists.
    Unlisted,
    /// The site must not get the ticket, for this reason.
    Site(String),
    /// Other nodes have the data of all instances.
    NoData,
    /// The role has no ready replica on the node.
    NoReplica,
    /// The replica on the node is in maintenance, because a service of its group is.
    GroupMaintenance,
    /// The replica on the node has no score.
    NoScore,
    /// The instance on this node was started before its service had a role.
    OutdatedInstance(NodeName),
    /// The instance on this node may be promoted without the role, and has not ended.
    WrongRole(NodeName),
    /// The replica on the node has this negative score.
    NegativeScore(i64),
    /// The replica may lack data of the one on this node, which has not handed over its role.
    Lag(NodeName),
    /// A promotion needs more ready replicas.
    TooFewReplicas {
        /// Their number.
        ready: usize,
        /// The minimum.
        needed: u32,
    },
    /// The first promotion needs the score of the replica on this node; none if that runs nowhere.
    MissingScore(Option<NodeName>),
}

/// The fitness of a replica for its promoted role.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Eligibility {
    /// The replica has the role, and keeps it whatever the other scores are (P5).
    Promoted,
    /// The replica can be promoted, and has this score.
    Score(i64),
    /// The replica cannot be promoted.
    Barred(Obstacle),
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Witness => f.write_str("witnesses run no services"),
            Self::Leaving => f.write_str("leaving the cluster"),
            Self::Drained => f.write_str("drained"),
            Self::Maintenance => f.write_str("in maintenance, so nothing is started"),
            Self::Unconfirmed => f.write_str(
                "absent since maintenance, a failed stop or a start with fencing, and the instance may still run there \
                 (see `quorate maintenance confirm-stopped NODE`)",
            ),
            Self::Unfenced => f.write_str("lost, and the instance may still run there (see `quorate fence list`)"),
            Self::QuorumEnds => f.write_str("quorum ends when the leaving nodes are gone"),
            Self::Label(key) => write!(f, "label {key:.128} does not match"),
            Self::NoNetwork(network) => write!(f, "has no network {network}"),
            Self::NoCarrier(network) => write!(f, "network {network} has no carrier"),
            Self::CutOff(network) => write!(f, "network {network} reaches no other node"),
            Self::Occupied => f.write_str("another instance already runs there"),
            Self::MissingColocated(service) => write!(f, "{service} does not run there"),
            Self::Apart(service) => write!(f, "{service} runs there, and the two must run apart"),
            Self::MissingRequirement(service) => write!(f, "the required service {service} runs nowhere"),
            Self::After(service) => {
                write!(f, "it starts after {service}, which waits for a lost node (see `quorate fence list`)")
            }
            Self::Ticket(ticket) => write!(f, "this cluster does not have the ticket {ticket}"),
            Self::Unlisted => f.write_str("not among the nodes of the service"),
            Self::Site(reason) => f.write_str(reason),
            Self::NoData => f.write_str("the data is on other nodes (only an operator's move starts an instance here)"),
            Self::NoReplica => f.write_str("its instance there is not ready"),
            Self::GroupMaintenance => {
                f.write_str("a service beside its instance is in maintenance (see `quorate service list`)")
            }
            Self::WrongRole(node) => write!(f, "the instance on {node} may accept writes, and has yet to end"),
            Self::OutdatedInstance(node) => write!(f, "the instance on {node} has yet to restart as a replica"),
            Self::Lag(node) => {
                write!(
                    f,
                    "its instance there may lack data of the one on {node} (`switchover --force` accepts the loss)"
                )
            }
            Self::NoScore => f.write_str("its instance there has no score"),
            Self::NegativeScore(score) => write!(f, "its instance there has the negative score {score}"),
            Self::MissingScore(node) => {
                let node = node.as_ref().map_or("an absent instance", NodeName::as_str);
                write!(
                    f,
                    "the first promotion needs the score of {node} (`switchover --force` accepts the loss of its data)"
                )
            }
            Self::TooFewReplicas { ready, needed } => {
                write!(
                    f,
                    "promoted.min_ready needs {needed} ready instances with the data, but the cluster has {ready}"
                )
            }
        }
    }
}

impl Placer<'_> {
    /// Returns the reason why none of these instances of a service can run on a node.
    pub(super) fn obstacle(&self, service: &Service, slots: &[Slot], host: &PlacementHost) -> Option<Obstacle> {
        let placement = &service.placement;
        if !host.runs_services {
            return Some(Obstacle::Witness);
        }
        if let Some(ticket) = service.ticket.as_ref().filter(|ticket| !self.has_ticket(service, ticket, host)) {
            return Some(Obstacle::Ticket(ticket.clone()));
        }
        let is_former_host = self.facts.former_hosts.get(&service.name) == Some(&host.name);
        if !placement.allows(&host.name) && !is_former_host {
            return Some(Obstacle::Unlisted);
        }
        if host.leaving {
            return Some(Obstacle::Leaving);
        }
        let is_finished = |slot: &Slot| self.catalog.is_finished(slot, &host.name);
        // Only a short grace forces an early stop: a long one may outlast a restart, and allows an orderly stop.
        let needs_quorum = service.without_quorum == WithoutQuorum::Stop && service.grace < service.stop_timeout;
        if self.facts.quorum_ends && needs_quorum && !slots.iter().any(is_finished) {
            return Some(Obstacle::QuorumEnds);
        }
        if self.catalog.is_maintained(&service.name, &host.name) && !slots.iter().any(is_finished) {
            return Some(Obstacle::Maintenance);
        }
        if self.catalog.drained.contains_key(&host.name)
            && !self.follows_maintenance(service, host)
            && !self.is_immobile(service, host)
        {
            return Some(Obstacle::Drained);
        }
        if let Some(reason) = self.facts.site_obstacles.get(&(service.name.clone(), host.name.clone())) {
            return Some(Obstacle::Site(reason.clone()));
        }
        if let Some(obstacle) = self.unmet_need(service, host)
            && !(is_former_host && matches!(obstacle, Obstacle::Label(_) | Obstacle::NoNetwork(_)))
        {
            return Some(obstacle);
        }
        if self.is_placed_on(&service.name, host) {
            return Some(Obstacle::Occupied);
        }
        if !is_former_host && self.lacks_data(service, slots, host) {
            return Some(Obstacle::NoData);
        }
        let is_retained = |with: &ServiceName| match service.name.is_role() {
            true => self.facts.retained_replicas.get(with) == Some(&host.name),
            false => self.facts.halted_replicas.contains(&(with.clone(), host.name.clone())),
        };
        if let Some(with) = placement.with.as_ref().filter(|with| !self.is_placed_on(with, host) && !is_retained(with))
        {
            return Some(Obstacle::MissingColocated(with.clone()));
        }
        if service.name.is_role() {
            match self.facts.eligibility.get(&(service.name.clone(), host.name.clone())) {
                None if placement.with.as_ref().is_some_and(|with| self.catalog.is_maintained(with, &host.name)) => {
                    return Some(Obstacle::GroupMaintenance);
                }
                None => return Some(Obstacle::NoReplica),
                Some(Eligibility::Barred(obstacle)) => return Some(obstacle.clone()),
                Some(Eligibility::Promoted | Eligibility::Score(_)) => {}
            }
        }
        let apart = self
            .anti_affinities(service)
            .find(|other| self.is_placed_on(other, host))
            .or_else(|| self.exclusions.get(&service.name)?.get(&host.name))
            .map(|other| Obstacle::Apart(other.clone()));
        apart
            .or_else(|| {
                self.missing_requirement(service).map(|dependency| Obstacle::MissingRequirement(dependency.clone()))
            })
            .or_else(|| self.awaited_proof(service))
    }

    /// Returns whether all remaining instances belong to nodes with data, and no operator has chosen this other one.
    fn lacks_data(&self, service: &Service, slots: &[Slot], host: &PlacementHost) -> bool {
        let (Some(nodes), Count::Exactly(count)) = (self.facts.data_nodes.get(&service.name), service.placement.count)
        else {
            return false;
        };
        let others = self.assigned.get(&service.name).into_iter().flatten().filter(|node| !nodes.contains(**node));
        !nodes.contains(&host.name)
            && nodes.len() + others.count() >= count as usize
            && !self.is_running_on(&service.name, host)
            && slots.iter().all(|slot| self.facts.moves.get(slot) != Some(&host.name))
            && !self.facts.moves.iter().any(|(slot, to)| {
                *to == host.name
                    && self.catalog.group_chain(service).skip(1).any(|earlier| earlier.name == slot.service)
            })
    }

    /// Returns whether a service runs beside an earlier member of its group that maintenance keeps on the node (U9).
    fn follows_maintenance(&self, service: &Service, host: &PlacementHost) -> bool {
        let is_pinned = |earlier: &Service| {
            self.catalog.is_maintained(&earlier.name, &host.name) && self.is_placed_on(&earlier.name, host)
        };
        !self.catalog.in_maintenance.is_empty()
            && self.is_running_on(&service.name, host)
            && self.catalog.group_chain(service).skip(1).any(is_pinned)
    }

    /// Returns the obstacle of a service that does not run, and starts `after` a service that waits for fencing.
    fn awaited_proof(&self, service: &Service) -> Option<Obstacle> {
        let awaits_proof = |dependency: &&ServiceName| {
            let obstacles = self.result.unplaced.get(&Slot { service: (*dependency).clone(), index: 0 });
            !self.assigned.contains_key(*dependency)
                && obstacles.is_some_and(|all| {
                    all.iter().any(|(_, reason)| matches!(reason, Obstacle::Unfenced | Obstacle::After(_)))
                })
        };
        let dependency = service.after.iter().find(awaits_proof)?;
        of_service(&self.facts.running, &service.name).next().is_none().then(|| Obstacle::After(dependency.clone()))
    }

    /// Returns a label or a network that a service needs and a node lacks.
    pub(super) fn unmet_need(
        &self,
        Service { name, placement, .. }: &Service,
        host: &PlacementHost,
    ) -> Option<Obstacle> {
        let label = placement.selector.iter().find(|label| !host.labels.contains(label));
        let network =
            placement.network.as_ref().filter(|_| !self.facts.in_grace.contains(&(name.clone(), host.name.clone())));
        label.map(|(key, _)| Obstacle::Label(key.clone())).or_else(|| self.network_obstacle(network?, host))
    }

    /// Whether the cluster has the ticket of a service. While that is not known, running instances stay on their nodes.
    fn has_ticket(&self, service: &Service, ticket: &ServiceName, host: &PlacementHost) -> bool {
        self.facts.tickets.as_ref().map_or_else(|| self.is_running_on(&service.name, host), |all| all.contains(ticket))
    }

    /// Returns a required service that runs nowhere. If that service may run in maintenance, running instances
    /// continue.
    fn missing_requirement<'b>(&self, service: &'b Service) -> Option<&'b ServiceName> {
        let has_instance = |units: &Units, name: &ServiceName| of_service(units, name).next().is_some();
        let may_run = |dependency: &ServiceName| {
            has_instance(&self.catalog.unsupervised, dependency) && has_instance(&self.facts.running, &service.name)
        };
        service.requires.iter().find(|dependency| !self.assigned.contains_key(*dependency) && !may_run(dependency))
    }

    /// Returns the reason why a service that needs a network cannot run on a node. If no node reaches others over the
    /// network, a carrier is enough.
    fn network_obstacle(&self, network: &Network, host: &PlacementHost) -> Option<Obstacle> {
        let reach = |host: &PlacementHost| host.networks.get(network).copied();
        match reach(host) {
            None => Some(Obstacle::NoNetwork(network.clone())),
            Some(Reach::Down) => Some(Obstacle::NoCarrier(network.clone())),
            Some(Reach::Alone) if self.facts.hosts.iter().any(|host| reach(host) == Some(Reach::Linked)) => {
                Some(Obstacle::CutOff(network.clone()))
            }
            Some(Reach::Alone | Reach::Linked) => None,
        }
    }
}
