//! Placement costs, which decide among the nodes on which an instance can run. A *rival* of a service must run `apart`
//! from it. The *later members* of its group are the services placed `with` it, directly or in a chain. In a cluster of
//! clusters, each node is a site, and each service is a *ticket* that one site holds.

use alloc::vec::Vec;
use core::{cmp::Reverse, hash::Hasher};

use siphasher::sip::SipHasher13;

use super::{Eligibility, PlacementFacts, PlacementHost, Placer, of_service};
use crate::{
    types::{NodeName, ServiceName, Slot, service::Service},
    wire::SiteProblem,
};

/// Whether a failure was repeated, and its sequence number. Lower is better, and the default means no failure.
type FailureRank = (bool, u64);

/// The cost of a node for an instance. The first field that differs decides, and the lower value wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    /// Whether no operator wants the instance on this node.
    is_not_requested: bool,
    /// For a promoted role: whether it would have to move here, and the score of the replica. Nothing else outweighs a
    /// score, since a lower one may lose data.
    role: (bool, Reverse<i64>),
    /// The rank of the last promotion here that has ended its replica; none if there is none.
    failed_promotion: Option<usize>,
    /// The highest rank among the rivals that would have to leave; none if there are none (U1). Higher is placed first.
    displaced_rank: Option<usize>,
    /// Whether a direct or indirect requirement is down on this node (U2).
    misses_requirement: bool,
    /// The state of a ticket's services in this site (H10).
    health: SiteHealth,
    /// The service's own failure on this node.
    failure: FailureRank,
    group: GroupCost,
    /// Whether the instance would move, although its placement says `keep`.
    breaks_keep: bool,
    /// The position of the node among the preferred ones.
    preference: usize,
    /// The number of the service's instances on nodes with the same value of the `spread` label.
    domain_count: usize,
    /// Whether the instance does not run on this node yet (U1).
    is_move: bool,
    /// Whether the node has no promoted replica of the service.
    is_unpromoted: bool,
    /// The number of all instances on this node.
    load: usize,
    /// A hash of service and node, so that few instances move when a node joins or leaves (rendezvous hashing, Thaler
    /// and Ravishankar 1998).
    hash: u64,
}

/// The state of a ticket's services in a site. A move stops the working services, so a ticket stays unless another site
/// may do better (U9).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SiteHealth {
    Good,
    EarlierFailure,
    FailingHolder,
    FailingCandidate,
}

/// The cost of a node for the later members of a group (U2, U6).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct GroupCost {
    /// The number of later members that can run on the node.
    followers: Reverse<usize>,
    /// Their latest failure on the node.
    failure: FailureRank,
    /// The number of later members that have failed on the node.
    failed_followers: usize,
}

impl Placer<'_> {
    /// Returns the node for one of `count` instances of a service.
    pub(super) fn best_host<'s>(
        &self,
        service: &Service,
        count: u32,
        hosts: Vec<&'s PlacementHost>,
    ) -> Option<&'s PlacementHost> {
        let mut candidates = hosts.into_iter().map(|host| (self.cost(service, count, host), host)).collect();
        if !service.name.is_role() {
            self.drop_useless_moves(service, &mut candidates);
        }
        rank_by_latest_failure(&mut candidates);
        candidates.into_iter().min_by_key(|(cost, _)| *cost).map(|(_, host)| host)
    }

    /// Removes the nodes on which a group would only repeat the failures of its later members. A move restarts the
    /// working members (U1).
    fn drop_useless_moves(&self, service: &Service, candidates: &mut Vec<(Cost, &PlacementHost)>) {
        let PlacementFacts { failed, recent_failures, .. } = self.facts;
        let runs = |host: &PlacementHost| self.is_running_on(&service.name, host);
        let only_followers_failed =
            |cost: &Cost| cost.failure == FailureRank::default() && cost.group.failed_followers > 0;
        let Some(&(cost, current_host)) =
            candidates.iter().find(|(cost, host)| only_followers_failed(cost) && runs(host))
        else {
            return;
        };
        let names = failed.keys().filter(|(_, node)| *node == current_host.name).map(|(name, _)| name);
        let names: Vec<_> = names.filter(|name| self.catalog.is_same_or_later_member(name, &service.name)).collect();
        candidates.retain(|(other, host)| {
            let has_more_followers = other.group.followers < cost.group.followers;
            runs(host)
                || has_more_followers
                || names.iter().any(|name| !recent_failures.contains(&((*name).clone(), host.name.clone())))
        });
    }

    fn cost(&self, service: &Service, count: u32, host: &PlacementHost) -> Cost {
        let placement = &service.placement;
        let is_own_slot = |slot: &Slot| slot.service == service.name && slot.index < count;
        let is_move_target = self.facts.moves.iter().any(|(slot, node)| is_own_slot(slot) && *node == host.name);
        let is_not_moving_away = |slot: &Slot| self.facts.moves.get(slot).is_none_or(|node| *node == host.name);
        let mut running = of_service(&self.facts.running, &service.name);
        let runs = running.any(|(slot, node)| is_own_slot(slot) && *node == host.name && is_not_moving_away(slot));
        let preferred = placement.preferred.iter().position(|name| *name == host.name);
        let eligibility = |role: &Service| self.facts.eligibility.get(&(role.name.clone(), host.name.clone()));
        Cost {
            is_not_requested: !is_move_target && !self.is_immobile(service, host),
            role: match eligibility(service) {
                Some(Eligibility::Promoted) => (!runs, Reverse(0)),
                Some(Eligibility::Score(score)) => (true, Reverse(*score)),
                _ => (false, Reverse(0)),
            },
            failed_promotion: self.facts.failed_promotions.get(&(service.name.clone(), host.name.clone())).copied(),
            displaced_rank: self.displaced_rank(service, host, runs),
            misses_requirement: self.lacks_requirement(service, &host.name),
            health: match self.facts.site_problems.get(&(service.name.clone(), host.name.clone())) {
                None => SiteHealth::Good,
                Some((SiteProblem::EarlierFailure, _)) => SiteHealth::EarlierFailure,
                Some(_) if runs => SiteHealth::FailingHolder,
                Some(_) => SiteHealth::FailingCandidate,
            },
            failure: self.facts.failed.get(&(service.name.clone(), host.name.clone())).copied().unwrap_or_default(),
            group: self.group_cost(&service.name, host),
            breaks_keep: placement.keep && !runs && !service.name.is_role(),
            preference: preferred.unwrap_or(placement.preferred.len()),
            domain_count: placement.spread.as_ref().map_or(0, |key| self.count_in_domain(service, key, host)),
            is_move: !runs,
            is_unpromoted: service.role().is_none_or(|role| eligibility(role) != Some(&Eligibility::Promoted)),
            load: self.load.get(&host.name).copied().unwrap_or_default(),
            hash: rendezvous_hash(&service.name, &host.name),
        }
    }

    fn running_rivals<'b>(
        &'b self,
        service: &'b Service,
        host: &'b PlacementHost,
    ) -> impl Iterator<Item = &'b ServiceName> {
        self.anti_affinities(service)
            .filter(move |other| self.catalog.is_wanted(other) && self.is_running_on(other, host))
    }

    /// Returns whether a service runs on a node now, wherever it is being placed.
    pub(super) fn is_running_on(&self, service: &ServiceName, host: &PlacementHost) -> bool {
        of_service(&self.facts.running, service).any(|(_, node)| *node == host.name)
    }

    /// Returns the highest rank among the services that would have to leave a node for this service. If this service
    /// already `runs` there, only services without another place count.
    fn displaced_rank(&self, service: &Service, host: &PlacementHost, runs: bool) -> Option<usize> {
        // A rival that fails to stop makes no room, so this node gets the highest cost.
        let mut failed_stops =
            self.anti_affinities(service).flat_map(|other| of_service(&self.facts.failed_stops, other));
        if failed_stops.any(|(_, node)| *node == host.name) {
            return Some(usize::MAX);
        }
        let has_other_node = |other: &Service| {
            self.facts
                .hosts
                .iter()
                .any(|target| target.name != host.name && self.obstacle(other, &[], target).is_none())
        };
        let displaced = self.running_rivals(service, host).filter_map(|other| self.pending.get(other));
        displaced.filter(|(_, other)| !runs || !has_other_node(other)).map(|(rank, _)| *rank).max()
    }

    /// Counts the services that can follow this service to a node, directly or in a chain (U6), and how many of them
    /// have failed there. Failures may be temporary, so they do not drive a group to a node where it can never run
    /// (U2). On a node where this service runs, `apart` counts only for a member that it keeps down. Otherwise the
    /// group would move whenever other services come and go (U1).
    fn group_cost(&self, service: &ServiceName, host: &PlacementHost) -> GroupCost {
        let runs = self.is_running_on(service, host);
        let can_run = |other: &&Service| {
            let has_rival = self.running_rivals(other, host).next().is_some()
                || self.anti_affinities(other).any(|rival| self.is_placed_on(rival, host));
            let is_excluded = has_rival && (!runs || self.is_displaced(other, host));
            !is_excluded && other.placement.allows(&host.name) && self.unmet_need(other, host).is_none()
        };
        let followers = |name: &ServiceName| self.followers.get(name).into_iter().flatten().copied().filter(can_run);
        let (mut unvisited, mut follower_count, mut failures) = (Vec::from_iter(followers(service)), 0, Vec::new());
        while let Some(member) = unvisited.pop() {
            follower_count += 1;
            failures.extend(self.facts.failed.get(&(member.name.clone(), host.name.clone())).copied());
            unvisited.extend(followers(&member.name).filter(|next| next.name != *service));
        }
        let failure = failures.iter().copied().max().unwrap_or_default();
        GroupCost { followers: Reverse(follower_count), failure, failed_followers: failures.len() }
    }

    /// Returns whether a group member that requires its predecessor runs nowhere, and a rival of higher rank occupies
    /// this node.
    fn is_displaced(&self, follower: &Service, host: &PlacementHost) -> bool {
        let rank = |name: &ServiceName| self.pending.get(name).map_or(usize::MAX, |(rank, _)| *rank);
        // A rival in the same group would move along with it, so it does not count.
        let first = |service: &Service| self.catalog.group_chain(service).last().map(|first| first.name.clone());
        let is_in_other_group =
            |name: &ServiceName| self.catalog.services.get(name).is_some_and(|rival| first(rival) != first(follower));
        follower.placement.with.as_ref().is_some_and(|with| follower.requires.contains(with))
            && of_service(&self.facts.running, &follower.name).next().is_none()
            && self
                .running_rivals(follower, host)
                .any(|rival| rank(rival) > rank(&follower.name) && is_in_other_group(rival))
    }

    /// Returns the number of instances on nodes that have the same value of a label as this node.
    fn count_in_domain(&self, service: &Service, key: &str, host: &PlacementHost) -> usize {
        let value =
            |host: &PlacementHost| host.labels.iter().find(|(other, _)| other == key).map(|(_, value)| value.clone());
        let domain = value(host);
        self.facts.hosts.iter().filter(|host| self.is_placed_on(&service.name, host) && value(host) == domain).count()
    }
}

/// Makes a group that has failed on all its nodes try them in turn, whichever member has failed there (U3).
fn rank_by_latest_failure(candidates: &mut [(Cost, &PlacementHost)]) {
    let latest = |cost: &Cost| cost.failure.max(cost.group.failure);
    if candidates.iter().all(|(cost, _)| latest(cost) != FailureRank::default()) {
        for (cost, _) in candidates {
            cost.failure = latest(cost);
        }
    }
}

fn rendezvous_hash(service: &ServiceName, node: &NodeName) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(service.as_str().as_bytes());
    hasher.write(node.as_str().as_bytes());
    hasher.finish()
}
