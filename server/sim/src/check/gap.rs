//! Checker of Q4: a node that is connected to a majority of the voters never loses quorum, whatever the other nodes do.

use std::collections::BTreeMap;

use quorate_core::{
    quorum::{
        NoQuorumReason,
        tally::{has_majority, majority},
    },
    types::{Duration, NodeId},
};

use crate::{
    host::{Host, Time},
    network::Network,
};

/// How long hosts must have been undisturbed, with quorum, before Q4 applies to them. By then every earlier fault has
/// been noticed, and the views have followed.
const STABLE_TIME: Duration = Duration::from_secs(6);
/// The same for seats, which are slower.
const SEAT_STABLE_TIME: Duration = Duration::from_secs(20);
/// Maximum delay of a route that counts as healthy.
const MAX_HEALTHY_DELAY: Duration = Duration::from_millis(20);

/// The checker of Q4: records when each host and route was last disturbed.
#[derive(Clone, Debug, Default)]
pub struct GapChecker {
    hosts: Vec<HostRecord>,
    /// The last time at which each pair of hosts had no healthy route, by network. The pairs that currently have none
    /// are in `bad`.
    last_bad: BTreeMap<(usize, usize, usize), Time>,
    bad_routes: Vec<(usize, usize, usize)>,
    changes: u64,
    networks: usize,
    stable_time: Duration,
}

#[derive(Clone, Debug, Default)]
struct HostRecord {
    start: u64,
    /// The last time at which the host was down or had restarted.
    disturbed_at: Time,
    /// The time until which its disk hung.
    hangs_until: Time,
    /// The time since which it has had quorum.
    quorum_since: Option<Time>,
}

impl GapChecker {
    /// Records that a host's disk hangs until `until`. The host cannot take part in a transition, and may be excluded.
    pub fn on_hang(&mut self, host: usize, until: Time) {
        if let Some(record) = self.hosts.get_mut(host) {
            record.hangs_until = record.hangs_until.max(until);
        }
    }

    /// Checks all hosts after every event. Returns a description of a violation.
    pub fn check(&mut self, time: Time, hosts: &[Host], network: &Network) -> Option<String> {
        self.hosts.resize_with(hosts.len(), HostRecord::default);
        self.stable_time = if hosts.iter().any(|host| host.site.is_some()) { SEAT_STABLE_TIME } else { STABLE_TIME };
        self.update_routes(time, hosts.len(), network);
        let mut losers = Vec::new();
        for (host, record) in hosts.iter().zip(&mut self.hosts) {
            let start = host.starts;
            // A node whose disk hangs leaves the view.
            let is_healthy = host.paused.is_none() && start == record.start && host.sync_time.1 <= MAX_HEALTHY_DELAY;
            let Some(node) = host.node.as_ref().filter(|_| is_healthy) else {
                *record = HostRecord { start, disturbed_at: time, hangs_until: record.hangs_until, quorum_since: None };
                continue;
            };
            let now = host.now(time);
            match (node.granted(now).is_some(), record.quorum_since) {
                (true, None) => record.quorum_since = Some(time),
                (false, Some(_)) => {
                    let lack = node.quorum_status(now).lack;
                    if lack == Some(NoQuorumReason::Renewing) {
                        continue;
                    }
                    if lack != Some(NoQuorumReason::Leaving) {
                        losers.push((host.number, record.quorum_since.take()));
                    }
                    record.quorum_since = None;
                }
                _ => {}
            }
        }
        losers.into_iter().find_map(|(loser, since_granted)| self.check_loss(time, hosts, loser, since_granted?))
    }

    fn update_routes(&mut self, time: Time, hosts: usize, network: &Network) {
        if self.changes != network.changes {
            self.changes = network.changes;
            self.networks = network.networks;
            for route in self.bad_routes.drain(..) {
                self.last_bad.insert(route, time);
            }
            let is_good = |from: usize, to: usize, net: usize| {
                let route = network.route(from, to, net);
                !route.cut && route.loss == 0.0 && route.delay + route.jitter <= MAX_HEALTHY_DELAY
            };
            for (a, b) in (0..hosts).flat_map(|a| (0..a).map(move |b| (a, b))) {
                let bad = (0..network.networks).filter(|net| !is_good(a, b, *net) || !is_good(b, a, *net));
                self.bad_routes.extend(bad.map(|net| (a, b, net)));
            }
        }
    }

    /// Whether two hosts have had a healthy route to each other for long enough.
    fn are_connected(&self, time: Time, first: usize, other: usize) -> bool {
        let (a, b) = (first.max(other), first.min(other));
        a == b
            || (0..self.networks).any(|net| {
                let route = (a, b, net);
                !self.bad_routes.contains(&route)
                    && self.last_bad.get(&route).is_none_or(|last| time.since(*last) >= self.stable_time)
            })
    }

    /// Checks a host's loss of quorum. The loss is a violation if the host is connected to an undisturbed majority.
    fn check_loss(&mut self, time: Time, hosts: &[Host], loser: usize, since_granted: Time) -> Option<String> {
        let node = hosts[loser].node.as_ref()?;
        let status = node.quorum_status(hosts[loser].now(time));
        let voters: Vec<NodeId> = status.voters.iter().map(|voter| voter.id).collect();
        let is_stable = |host: usize, quorum_since: Option<Time>| {
            let record = &self.hosts[host];
            let is_long = |since: Time| time.since(since) >= self.stable_time;
            is_long(record.disturbed_at.max(record.hangs_until)) && quorum_since.is_some_and(is_long)
        };
        // A host that half of the others cannot reach counts as the failed one.
        let others: Vec<usize> =
            (0..hosts.len()).filter(|host| *host != loser && hosts[*host].node.is_some()).collect();
        let connected = others.iter().filter(|other| self.are_connected(time, loser, **other)).count();
        if !is_stable(loser, Some(since_granted)) || connected * 2 <= others.len() && others.len() > 2 {
            return None;
        }
        // A host outside the others' view has no claim to quorum. V6 checks whether the view may exclude it.
        let has_member = |first: usize, other: usize| {
            let view = hosts[first].node.as_ref().and_then(|node| node.view().view);
            view.is_some_and(|view| view.contains(&hosts[other].identity))
        };
        let mut group = vec![loser];
        for host in (0..hosts.len()).filter(|host| *host != loser) {
            let together = has_member(host, loser) && has_member(loser, host);
            if together
                && is_stable(host, self.hosts[host].quorum_since)
                && group.iter().all(|first| self.are_connected(time, *first, host))
            {
                group.push(host);
            }
        }
        let is_here = |id: &NodeId| group.iter().any(|host| hosts[*host].identity.id == *id);
        // While the voters change, a majority of the new set must be present too.
        let is_backed_by_all = node.lease_voter_sets().is_none_or(|sets| has_majority(sets, is_here));
        (is_backed_by_all && voters.iter().filter(|id| is_here(id)).count() >= majority(voters.len())).then(|| {
            let names: Vec<_> = status.voters.iter().map(|voter| &voter.name).collect();
            format!("n{loser} lost quorum ({:?}) though it stands with a majority: {group:?} of {names:?}", status.lack)
        })
    }
}
