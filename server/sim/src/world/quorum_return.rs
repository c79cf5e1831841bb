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
pub const RETURN_LIMIT: Duration = Duration::from_secs(5);

/// The same in random runs, where faults strike in the middle of transitions. Each unresponsive node delays a
/// transition by the timeout of a phase.
const LOOSE_RETURN_LIMIT: Duration = Duration::from_secs(15);

/// The same for seats, which wait longer for each other.
const SEAT_RETURN_LIMIT: Duration = Duration::from_secs(45);

/// Maximum sync time of a healthy disk.
const MAX_HEALTHY_SYNC: Duration = Duration::from_millis(3);

/// The conditions that matter for Q5. Any change restarts the time limit.
#[derive(Clone, Debug, Default, PartialEq)]
struct Conditions {
    /// For each agent that runs and is not paused: its start, and whether it is leaving.
    agents: Vec<Option<(u64, bool)>>,
    disks: Vec<Duration>,
    /// Whether each host knows the voters. The consensus model informs some hosts late.
    informed: Vec<bool>,
    /// Pairs that cannot work together.
    cut_pairs: BTreeSet<(usize, usize)>,
    /// Whether a network is slow or loses frames, or agents wait for processors.
    is_degraded: bool,
    /// Whether any agent that runs is part of a cluster.
    formed: bool,
    voters: Vec<BTreeSet<NodeId>>,
}

/// The state of the checker of Q5.
#[derive(Clone, Debug, Default)]
pub struct ReturnChecker {
    conditions: Conditions,
    since: Time,
    /// Whether quorum has returned since then.
    has_returned: bool,
    /// The longest time that quorum took to return.
    pub longest: Duration,
    /// Whether the strict time limit applies: in a storm, but not when faults strike in the middle of transitions.
    pub strict: bool,
}

impl World {
    /// Checks that quorum has returned in time.
    pub(super) fn check_quorum_return(&mut self) {
        let conditions = self.conditions();
        if self.quorum_return.conditions != conditions {
            (self.quorum_return.conditions, self.quorum_return.since, self.quorum_return.has_returned) =
                (conditions, self.time, false);
        }
        if self.quorum_return.has_returned {
            return;
        }
        let Some(majority) = self.working_majority() else { return };
        let elapsed = self.time.since(self.quorum_return.since);
        let all = self.quorum_return.conditions.voters.iter().flatten().all(|id| majority.contains(id));
        let works = |host: &Host| {
            let node = host.node.as_ref().filter(|_| majority.contains(&host.identity.id));
            node.is_some_and(|node| node.granted(host.now(self.time)).is_some() && (!all || node.is_serving()))
        };
        if self.hosts.iter().any(works) {
            self.quorum_return.has_returned = true;
            self.quorum_return.longest = self.quorum_return.longest.max(elapsed);
            self.log(|| format!("quorum is there {elapsed:?} after the last change"));
        } else if elapsed > self.return_limit() {
            let hosts = self.hosts.iter().filter(|host| majority.contains(&host.identity.id));
            let names: Vec<&str> = hosts.map(|host| host.identity.name.as_str()).collect();
            self.fail("Q5", format!("no quorum for {elapsed:?} though {} can work together", names.join(", ")));
        }
    }

    fn return_limit(&self) -> Duration {
        match self.has_sites() {
            true => SEAT_RETURN_LIMIT,
            false if self.quorum_return.strict => RETURN_LIMIT,
            false => LOOSE_RETURN_LIMIT,
        }
    }

    /// Whether a host's node is a voter.
    #[must_use]
    pub fn is_voter(&self, host: usize) -> bool {
        self.voters().iter().any(|set| set.contains(&self.hosts[host].identity.id))
    }

    fn conditions(&self) -> Conditions {
        let runs = |host: &Host| host.is_awake().then(|| (host.starts, host.is_leaving(self.time)));
        let is_cut =
            |a: usize, b: usize| !(0..self.network.networks).any(|network| self.network.is_unchanged(a, b, network));
        let pairs = (0..self.hosts.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
        Conditions {
            agents: self.hosts.iter().map(runs).collect(),
            disks: self.hosts.iter().map(|host| host.sync_time.1).collect(),
            informed: (0..self.hosts.len()).map(|host| self.knows_voters(host)).collect(),
            cut_pairs: pairs.filter(|&(a, b)| is_cut(a, b)).collect(),
            is_degraded: self.network.is_degraded() || self.has_budget(),
            formed: self.hosts.iter().any(|host| host.node.as_ref().is_some_and(|node| node.cluster().is_some())),
            voters: self.voters(),
        }
    }

    /// The largest majority of the voters that can work together.
    fn working_majority(&self) -> Option<BTreeSet<NodeId>> {
        let Conditions { agents, disks, informed, cut_pairs, is_degraded, formed, voters } =
            &self.quorum_return.conditions;
        let votes = |host: &usize| voters.iter().any(|set| set.contains(&self.hosts[*host].identity.id));
        let works = |host: &usize| {
            let stays = agents[*host].is_some_and(|(_, leaves)| !leaves);
            stays && disks[*host] <= MAX_HEALTHY_SYNC && !self.hosts[*host].disk.is_slow(self.time)
        };
        let all_work = cut_pairs.is_empty() && (0..self.hosts.len()).all(|host| works(&host));
        if *is_degraded || !(*formed || all_work) {
            return None;
        }
        let is_healthy = |host: &usize| works(host) && informed[*host];
        let healthy: Vec<usize> = (0..self.hosts.len()).filter(votes).filter(is_healthy).collect();
        let together = |side: &Vec<usize>| side.iter().all(|a| side.iter().all(|b| !cut_pairs.contains(&(*a, *b))));
        let side = |number: u32| -> Vec<usize> {
            healthy.iter().enumerate().filter(|(at, _)| number >> at & 1 == 1).map(|(_, host)| *host).collect()
        };
        let ids =
            |side: Vec<usize>| -> BTreeSet<NodeId> { side.iter().map(|host| self.hosts[*host].identity.id).collect() };
        let sides = (1..1u32 << healthy.len()).map(side).filter(together).map(ids);
        let has_seed =
            |ids: &BTreeSet<NodeId>| self.seeds.iter().any(|&seed| ids.contains(&self.hosts[seed].identity.id));
        sides
            .filter(has_seed)
            .filter(|ids| tally::has_majority(voters, |id| ids.contains(id)))
            .max_by_key(BTreeSet::len)
    }
}
