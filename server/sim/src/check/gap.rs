//! Checker of Q4: a node that is connected to a majority of the voters never loses quorum, whatever the other nodes do.

use std::collections::BTreeMap;

use quorate_core::{
    quorum::{
        Lack,
        tally::{is_backed, majority},
    },
    types::{Duration, NodeId},
};

use crate::{
    host::{Host, Time},
    network::Network,
};

/// How long hosts must have been undisturbed, with quorum, before Q4 applies to them. By then every earlier fault has
/// been noticed, and the views have followed.
const CALM: Duration = Duration::from_secs(6);
/// The same for seats, which are slower.
const SEATS_CALM: Duration = Duration::from_secs(20);
/// Maximum delay of a route that counts as healthy.
const PROMPT: Duration = Duration::from_millis(20);

/// The checker of Q4: records when each host and route was last disturbed.
#[derive(Clone, Debug, Default)]
pub struct Gaps {
    hosts: Vec<Record>,
    /// The last time at which each pair of hosts had no healthy route, by network. The pairs that currently have none
    /// are in `bad`.
    ways: BTreeMap<(usize, usize, usize), Time>,
    bad: Vec<(usize, usize, usize)>,
    changes: u64,
    networks: usize,
    calm: Duration,
}

#[derive(Clone, Debug, Default)]
struct Record {
    start: u64,
    /// The last time at which the host was down or had restarted.
    disturbed: Time,
    /// The time until which its disk hung.
    hangs: Time,
    /// The time since which it has had quorum.
    has: Option<Time>,
}

impl Gaps {
    /// Records that a host's disk hangs until `until`. The host cannot take part in a transition, and may be excluded.
    pub fn on_hang(&mut self, host: usize, until: Time) {
        if let Some(record) = self.hosts.get_mut(host) {
            record.hangs = record.hangs.max(until);
        }
    }

    /// Checks all hosts after every event. Returns a description of a violation.
    pub fn look(&mut self, time: Time, hosts: &[Host], network: &Network) -> Option<String> {
        self.hosts.resize_with(hosts.len(), Record::default);
        self.calm = if hosts.iter().any(|host| host.site.is_some()) { SEATS_CALM } else { CALM };
        self.look_at_ways(time, hosts.len(), network);
        let mut losers = Vec::new();
        for (host, record) in hosts.iter().zip(&mut self.hosts) {
            let start = host.starts;
            // A node whose disk hangs leaves the view.
            let sound = host.paused.is_none() && start == record.start && host.sync.1 <= PROMPT;
            let Some(node) = host.node.as_ref().filter(|_| sound) else {
                *record = Record { start, disturbed: time, hangs: record.hangs, has: None };
                continue;
            };
            let now = host.now(time);
            match (node.granted(now).is_some(), record.has) {
                (true, None) => record.has = Some(time),
                (false, Some(_)) => {
                    let lack = node.quorum_status(now).lack;
                    if lack == Some(Lack::Renewing) {
                        continue;
                    }
                    if lack != Some(Lack::Leaving) {
                        losers.push((host.number, record.has.take()));
                    }
                    record.has = None;
                }
                _ => {}
            }
        }
        losers.into_iter().find_map(|(loser, had)| self.judge(time, hosts, loser, had?))
    }

    fn look_at_ways(&mut self, time: Time, hosts: usize, network: &Network) {
        if self.changes != network.changes {
            self.changes = network.changes;
            self.networks = network.networks;
            for way in self.bad.drain(..) {
                self.ways.insert(way, time);
            }
            let good = |from: usize, to: usize, on: usize| {
                let way = network.way(from, to, on);
                !way.cut && way.loss == 0.0 && way.delay + way.jitter <= PROMPT
            };
            for (a, b) in (0..hosts).flat_map(|a| (0..a).map(move |b| (a, b))) {
                let bad = (0..network.networks).filter(|on| !good(a, b, *on) || !good(b, a, *on));
                self.bad.extend(bad.map(|on| (a, b, on)));
            }
        }
    }

    /// Whether two hosts have had a healthy route to each other for long enough.
    fn meet(&self, time: Time, one: usize, other: usize) -> bool {
        let (a, b) = (one.max(other), one.min(other));
        a == b
            || (0..self.networks).any(|on| {
                let way = (a, b, on);
                !self.bad.contains(&way) && self.ways.get(&way).is_none_or(|last| time.since(*last) >= self.calm)
            })
    }

    /// Checks a host's loss of quorum. The loss is a violation if the host is connected to an undisturbed majority.
    fn judge(&mut self, time: Time, hosts: &[Host], loser: usize, had: Time) -> Option<String> {
        let node = hosts[loser].node.as_ref()?;
        let status = node.quorum_status(hosts[loser].now(time));
        let voters: Vec<NodeId> = status.voters.iter().map(|voter| voter.id).collect();
        let calm = |host: usize, has: Option<Time>| {
            let record = &self.hosts[host];
            let is_long = |since: Time| time.since(since) >= self.calm;
            is_long(record.disturbed.max(record.hangs)) && has.is_some_and(is_long)
        };
        // A host that half of the others cannot reach counts as the failed one.
        let others: Vec<usize> =
            (0..hosts.len()).filter(|host| *host != loser && hosts[*host].node.is_some()).collect();
        let met = others.iter().filter(|other| self.meet(time, loser, **other)).count();
        if !calm(loser, Some(had)) || met * 2 <= others.len() && others.len() > 2 {
            return None;
        }
        // A host outside the others' view has no claim to quorum. V6 checks whether the view may exclude it.
        let keeps = |one: usize, other: usize| {
            let view = hosts[one].node.as_ref().and_then(|node| node.view().view);
            view.is_some_and(|view| view.contains(&hosts[other].identity))
        };
        let mut group = vec![loser];
        for host in (0..hosts.len()).filter(|host| *host != loser) {
            let together = keeps(host, loser) && keeps(loser, host);
            if together && calm(host, self.hosts[host].has) && group.iter().all(|one| self.meet(time, *one, host)) {
                group.push(host);
            }
        }
        let is_here = |id: &NodeId| group.iter().any(|host| hosts[*host].identity.id == *id);
        // While the voters change, a majority of the new set must be present too.
        let is_backed_by_all = node.rests_on().is_none_or(|sets| is_backed(sets, is_here));
        (is_backed_by_all && voters.iter().filter(|id| is_here(id)).count() >= majority(voters.len())).then(|| {
            let names: Vec<_> = status.voters.iter().map(|voter| &voter.name).collect();
            format!("n{loser} lost quorum ({:?}) though it stands with a majority: {group:?} of {names:?}", status.lack)
        })
    }
}
