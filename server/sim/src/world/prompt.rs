//! Checker of Q5: as soon as enough voters reach each other, quorum returns within five seconds, whatever happened
//! before.
//!
//! *Enough voters* are a majority of each current voter set that can work together: their agents run and do not leave,
//! their disks work, the networks between any two of them are undisturbed in both directions, and their logs contain
//! the voters. One of them is a seed, since restarted agents know no other addresses. Other hosts and cut links do not
//! matter. The time counts from the last change of any of this, anywhere. While a network is slow or loses frames the
//! checker expects nothing, since a leader behind it is in the view and cannot renew leases in time. A cluster without
//! any member is formed by more nodes than its voters, so then all hosts must be able to work together.
//!
//! Quorum is back when one of these voters reports it. If all voters can work together, the cluster must also serve
//! requests about sessions, names and barriers. Otherwise the voters may have to wait for a voter that has more of the
//! state than they do (S2).

use std::collections::BTreeSet;

use quorate_core::{
    quorum::tally,
    types::{Duration, NodeId},
};

use super::World;
use crate::host::{Host, Time};

/// Time limit for the return of quorum.
pub const PROMPT: Duration = Duration::from_secs(5);

/// The same in random runs, where faults strike in the middle of transitions. Each unresponsive node delays a
/// transition by the timeout of a phase.
const AFTER_ANYTHING: Duration = Duration::from_secs(15);

/// The same for seats, which wait longer for each other.
const OF_SEATS: Duration = Duration::from_secs(45);

/// Maximum sync time of a healthy disk.
const USUAL_SYNC: Duration = Duration::from_millis(3);

/// The conditions that matter for Q5. Any change restarts the time limit.
#[derive(Clone, Debug, Default, PartialEq)]
struct Situation {
    /// For each agent that runs and is not paused: its start, and whether it is leaving.
    agents: Vec<Option<(u64, bool)>>,
    disks: Vec<Duration>,
    /// Whether each host knows the voters. The consensus model informs some hosts late.
    informed: Vec<bool>,
    /// Pairs that cannot work together.
    apart: BTreeSet<(usize, usize)>,
    /// Whether a network is slow or loses frames.
    spoiled: bool,
    /// Whether any agent that runs is part of a cluster.
    formed: bool,
    voters: Vec<BTreeSet<NodeId>>,
}

/// The state of the checker of Q5.
#[derive(Clone, Debug, Default)]
pub struct Promptness {
    situation: Situation,
    since: Time,
    /// Whether quorum has returned since then.
    there: bool,
    /// The longest time that quorum took to return.
    pub longest: Duration,
    /// Whether the strict time limit applies: in a storm, but not when faults strike in the middle of transitions.
    pub strict: bool,
}

impl World {
    /// Checks that quorum has returned in time.
    pub(super) fn look_for_quorum(&mut self) {
        let situation = self.situation();
        if self.prompt.situation != situation {
            (self.prompt.situation, self.prompt.since, self.prompt.there) = (situation, self.time, false);
        }
        if self.prompt.there {
            return;
        }
        let Some(enough) = self.enough_voters() else { return };
        let took = self.time.since(self.prompt.since);
        let all = self.prompt.situation.voters.iter().flatten().all(|id| enough.contains(id));
        let works = |host: &Host| {
            let node = host.node.as_ref().filter(|_| enough.contains(&host.identity.id));
            node.is_some_and(|node| node.granted(host.now(self.time)).is_some() && (!all || node.is_served()))
        };
        if self.hosts.iter().any(works) {
            self.prompt.there = true;
            self.prompt.longest = self.prompt.longest.max(took);
            self.say(|| format!("quorum is there {took:?} after the last change"));
        } else if took > self.longest_allowed() {
            let hosts = self.hosts.iter().filter(|host| enough.contains(&host.identity.id));
            let names: Vec<&str> = hosts.map(|host| host.identity.name.as_str()).collect();
            self.fail("Q5", format!("no quorum for {took:?} though {} can work together", names.join(", ")));
        }
    }

    fn longest_allowed(&self) -> Duration {
        match self.has_sites() {
            true => OF_SEATS,
            false if self.prompt.strict => PROMPT,
            false => AFTER_ANYTHING,
        }
    }

    /// Whether a host's node is a voter.
    #[must_use]
    pub fn votes(&self, host: usize) -> bool {
        self.voters().iter().any(|set| set.contains(&self.hosts[host].identity.id))
    }

    fn situation(&self) -> Situation {
        let runs = |host: &Host| host.is_awake().then(|| (host.starts, host.is_leaving(self.time)));
        let apart =
            |a: usize, b: usize| !(0..self.network.networks).any(|network| self.network.is_usual(a, b, network));
        let pairs = (0..self.hosts.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
        Situation {
            agents: self.hosts.iter().map(runs).collect(),
            disks: self.hosts.iter().map(|host| host.sync.1).collect(),
            informed: (0..self.hosts.len()).map(|host| self.knows_voters(host)).collect(),
            apart: pairs.filter(|&(a, b)| apart(a, b)).collect(),
            spoiled: self.network.is_spoiled(),
            formed: self.hosts.iter().any(|host| host.node.as_ref().is_some_and(|node| node.cluster().is_some())),
            voters: self.voters(),
        }
    }

    /// The largest majority of the voters that can work together.
    fn enough_voters(&self) -> Option<BTreeSet<NodeId>> {
        let Situation { agents, disks, informed, apart, spoiled, formed, voters } = &self.prompt.situation;
        let votes = |host: &usize| voters.iter().any(|set| set.contains(&self.hosts[*host].identity.id));
        let works = |host: &usize| {
            let stays = agents[*host].is_some_and(|(_, leaves)| !leaves);
            stays && disks[*host] <= USUAL_SYNC && !self.hosts[*host].disk.is_late(self.time)
        };
        let all_work = apart.is_empty() && (0..self.hosts.len()).all(|host| works(&host));
        if *spoiled || !(*formed || all_work) {
            return None;
        }
        let is_well = |host: &usize| works(host) && informed[*host];
        let well: Vec<usize> = (0..self.hosts.len()).filter(votes).filter(is_well).collect();
        let together = |side: &Vec<usize>| side.iter().all(|a| side.iter().all(|b| !apart.contains(&(*a, *b))));
        let side = |number: u32| -> Vec<usize> {
            well.iter().enumerate().filter(|(at, _)| number >> at & 1 == 1).map(|(_, host)| *host).collect()
        };
        let ids =
            |side: Vec<usize>| -> BTreeSet<NodeId> { side.iter().map(|host| self.hosts[*host].identity.id).collect() };
        let sides = (1..1u32 << well.len()).map(side).filter(together).map(ids);
        let has_seed =
            |ids: &BTreeSet<NodeId>| self.seeds.iter().any(|&seed| ids.contains(&self.hosts[seed].identity.id));
        sides.filter(has_seed).filter(|ids| tally::is_backed(voters, |id| ids.contains(id))).max_by_key(BTreeSet::len)
    }
}
