//! A model of the consensus library, with the worst behaviour that its contract allows.
//!
//! Each cluster has one log, which is kept outside all hosts. The model keeps the library's guarantees: an entry is
//! reported as applied only when the leader could reach a majority of the voters, each leader of a later term has the
//! entry, and at most one host leads in a term. Everything else is random: elections fail, responses are lost although
//! the entry exists, entries vanish with their leader, updates about leaders and voters are late, and a replaced leader
//! may long believe that it leads.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_core::{
    Event,
    database::{
        Applied, Change, ChangeKind, Database, Rules,
        catalog::{Catalog, Edit},
    },
    quorum::{
        consensus::{Fact, Order, State},
        tally,
    },
    types::{Candidacy, ClusterUid, Duration, NodeId, NodeName, Profile, Voter},
};

use super::{SimEvent, World};
use crate::{host::Time, rng::Rng};

/// How often hosts learn the current leader.
const TICK: Duration = Duration::from_millis(100);

/// A scheduled step of the consensus model.
#[derive(Clone, Debug)]
pub(super) enum ConsensusStep {
    /// A majority may have accepted a proposal.
    Commit { host: usize, start: u64, term: u64, number: u64, change: Change },
    /// A majority may have accepted a change of voters: the joint configuration, or the final one.
    Voters { host: usize, start: u64, term: u64, number: u64, voters: BTreeMap<NodeId, NodeName>, joint: bool },
    /// An election ends.
    Elected { host: usize, start: u64 },
    /// Hosts learn the current state of consensus.
    Tick,
}

/// The logs of all clusters, and each host's consensus state.
#[derive(Clone, Debug)]
pub struct Consensus {
    logs: BTreeMap<ClusterUid, Log>,
    replicas: Vec<Replica>,
    /// A separate random number generator, so that this model does not affect runs without quorum.
    rng: Rng,
}

/// The log of one cluster: its content, applied.
#[derive(Clone, Debug, Default)]
struct Log {
    database: Database,
    index: u64,
    term: u64,
    leader: Option<(usize, u64)>,
    voters: Vec<BTreeMap<NodeId, NodeName>>,
    voters_index: u64,
    learners: BTreeMap<NodeId, NodeName>,
}

/// A host's consensus state. `cluster` is durable, and the rest is the last state that was sent to its core.
#[derive(Clone, Debug, Default)]
pub(super) struct Replica {
    cluster: Option<ClusterUid>,
    state: State,
    rules: Rules,
    /// The arrival time of the last fact that was sent to its core.
    last_arrival: Time,
}

impl Consensus {
    /// Returns a model without any cluster.
    #[must_use]
    pub fn new(seed: u64, hosts: usize) -> Self {
        Self { logs: BTreeMap::new(), replicas: vec![Replica::default(); hosts], rng: Rng::new(seed ^ 0xc0_4535) }
    }

    pub(super) fn back_up(&self, host: usize) -> Replica {
        self.replicas[host].clone()
    }

    /// Restores a host's state from a backup. Later facts still arrive after the earlier ones.
    pub(super) fn restore(&mut self, host: usize, replica: Replica) {
        self.replicas[host] = Replica { last_arrival: self.replicas[host].last_arrival, ..replica };
    }
}

/// Maximum number of hosts that may vote.
const MAX_CANDIDATES: usize = 7;

impl World {
    /// From here on agents start as candidates for votes, more than half of whom must meet to form the cluster.
    pub fn enable_voters(&mut self) {
        let hosts = self.hosts.len();
        let candidates = hosts.min(MAX_CANDIDATES);
        let rng = &mut self.consensus.rng;
        let expect = rng.between(candidates / 2 + 1, candidates) as u32;
        let witness = if rng.chance(0.3) { rng.below(candidates) } else { hosts };
        let zones = rng.between(1, 4);
        for host in &mut self.hosts {
            let candidacy = match host.number {
                number if number == witness => Candidacy::Witness,
                number if number < candidates => Candidacy::Auto,
                _ => Candidacy::Never,
            };
            let zone = ("zone".to_owned(), format!("z{}", host.number % zones));
            let labels = if zones > 1 { vec![zone] } else { Vec::new() };
            host.profile = Arc::new(Profile { candidacy, bootstrap_expect: expect, labels, ..Profile::default() });
        }
    }

    fn send_fact(&mut self, host: usize, fact: Fact) {
        let start = self.hosts[host].starts;
        let after = self.consensus.rng.duration(Duration::ZERO, Duration::from_millis(2));
        // Facts come in order.
        let at = (self.time + after).max(self.consensus.replicas[host].last_arrival);
        self.consensus.replicas[host].last_arrival = at;
        self.schedule(at, SimEvent::Core { host, start, event: Event::Consensus(fact) });
    }

    /// Changes a host's view of the consensus state, and sends that to its core if it differs.
    fn update_replica(&mut self, host: usize, change: impl FnOnce(&mut State)) {
        let before = self.consensus.replicas[host].state.clone();
        change(&mut self.consensus.replicas[host].state);
        let state = self.consensus.replicas[host].state.clone();
        if state != before {
            self.send_fact(host, Fact::State(state));
        }
    }

    /// Starts a host's consensus from the state on its disk.
    pub(super) fn start_replica(&mut self, host: usize) {
        let Replica { cluster, state, .. } = self.consensus.replicas[host].clone();
        let State { voters, voters_index, term, confirmed, .. } = state;
        self.consensus.replicas[host].rules = Rules::default();
        self.consensus.replicas[host].state =
            State { cluster, confirmed, voters, voters_index, term, ..State::default() };
        if cluster.is_some() {
            self.send_fact(host, Fact::State(self.consensus.replicas[host].state.clone()));
        }
    }

    /// Drops a host's consensus state, because its disk and log are lost.
    pub(super) fn drop_replica(&mut self, host: usize) {
        let replica = &mut self.consensus.replicas[host];
        *replica = Replica { last_arrival: replica.last_arrival, ..Replica::default() };
    }

    pub(super) fn on_consensus_order(&mut self, host: usize, order: Order) {
        self.log(|| format!("n{host} consensus: {}", describe_order(&order)));
        match order {
            Order::Bootstrap { cluster, voters } => self.bootstrap(host, cluster, &voters),
            Order::Join { cluster } => self.join(host, cluster),
            Order::DeleteLog => {
                self.consensus.replicas[host].cluster = None;
                self.update_replica(host, |state| *state = State::default());
            }
            Order::Refound { cluster } => self.refound(host, cluster),
            Order::Campaign => self.campaign(host, false),
            Order::Transfer { to } => self.transfer(host, to),
            Order::Propose { number, change } => self.propose(host, number, change),
            Order::SetVoters { number, voters } => self.set_voters(host, number, &voters),
            Order::SetLearners { number, learners } => self.set_learners(host, number, &learners),
            Order::Deliver { .. } | Order::Unreachable { .. } => {}
        }
    }

    fn bootstrap(&mut self, host: usize, cluster: ClusterUid, voters: &[Voter]) {
        let log = self.consensus.logs.entry(cluster).or_insert_with(|| Log {
            voters: vec![voters.iter().map(|voter| (voter.id, voter.name.clone())).collect()],
            index: 1,
            voters_index: 1,
            ..Log::default()
        });
        let (voters, index) = (log.voters.clone(), log.voters_index);
        let yields = self.cluster_log(host).is_some_and(|(other, log)| cluster < other && log.term == 0);
        if yields {
            self.on_consensus_order(host, Order::DeleteLog);
        }
        self.join(host, cluster);
        self.update_replica(host, |state| {
            if state.voters_index < index {
                (state.voters, state.voters_index) = (voters, index);
            }
        });
        self.tick_soon();
    }

    fn join(&mut self, host: usize, cluster: ClusterUid) {
        let replica = &mut self.consensus.replicas[host];
        if *replica.cluster.get_or_insert(cluster) == cluster {
            self.update_replica(host, |state| state.cluster = Some(cluster));
        }
    }

    fn refound(&mut self, host: usize, cluster: ClusterUid) {
        let Some(old) = self.consensus.replicas[host].cluster.and_then(|old| self.consensus.logs.get(&old)).cloned()
        else {
            return;
        };
        let identity = self.hosts[host].identity.clone();
        let voters = vec![BTreeMap::from([(identity.id, identity.name)])];
        let mut database = old.database;
        database.await_former_nodes(old.voters.into_iter().flat_map(BTreeMap::into_values));
        let epoch = database.epoch;
        database.skip_epochs(epoch, quorate_core::types::WallTime(0));
        let log = Log { database, voters: voters.clone(), index: 1, voters_index: 1, ..Log::default() };
        self.consensus.logs.insert(cluster, log);
        self.consensus.replicas[host].cluster = Some(cluster);
        self.update_replica(host, |state| {
            *state = State { cluster: Some(cluster), confirmed: true, voters, voters_index: 1, ..State::default() };
        });
    }

    fn cluster_log(&self, host: usize) -> Option<(ClusterUid, &Log)> {
        let cluster = self.consensus.replicas[host].cluster?;
        Some((cluster, self.consensus.logs.get(&cluster)?))
    }

    /// Returns the voters in force in the cluster with the most hosts.
    #[must_use]
    pub fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        let count = |cluster: &ClusterUid| {
            self.consensus.replicas.iter().filter(|replica| replica.cluster == Some(*cluster)).count()
        };
        let log = self.consensus.logs.iter().max_by_key(|(cluster, _)| count(cluster));
        log.map(|(_, log)| log.voters.iter().map(|set| set.keys().copied().collect()).collect()).unwrap_or_default()
    }

    /// Whether a host knows the voters in force.
    pub(super) fn knows_voters(&self, host: usize) -> bool {
        self.cluster_log(host)
            .is_some_and(|(_, log)| self.consensus.replicas[host].state.voters_index == log.voters_index)
    }

    fn cluster_log_mut(&mut self, host: usize) -> Option<&mut Log> {
        let cluster = self.consensus.replicas[host].cluster?;
        self.consensus.logs.get_mut(&cluster)
    }

    /// Whether two hosts can exchange messages now.
    fn can_reach(&self, a: usize, b: usize) -> bool {
        let open = (0..self.network.networks).any(|network| self.network.is_open(a, b, network));
        self.hosts[a].is_awake() && self.hosts[b].is_awake() && (a == b || open)
    }

    /// Whether a host can exchange messages with a majority of the voters now.
    fn has_majority(&self, host: usize) -> bool {
        let Some((cluster, log)) = self.cluster_log(host) else { return false };
        let reachable: BTreeSet<NodeId> = (0..self.hosts.len())
            .filter(|&other| self.consensus.replicas[other].cluster == Some(cluster) && self.can_reach(host, other))
            .map(|other| self.hosts[other].identity.id)
            .collect();
        let configs = log.voters.iter().map(|set| set.keys().copied().collect()).collect();
        tally::has_majority(&configs, |id| reachable.contains(id))
    }

    /// Leaders and candidates write to all voters. A voter that was absent when the cluster formed joins the log then.
    fn write_to_voters(&mut self, host: usize) {
        let Some((_, log)) = self.cluster_log(host) else { return };
        let votes = |other: &usize| log.voters.iter().any(|set| set.contains_key(&self.hosts[*other].identity.id));
        let lacks = |other: &usize| self.consensus.replicas[*other].cluster.is_none() && self.can_reach(host, *other);
        let lacking = (0..self.hosts.len()).filter(votes).filter(lacks);
        let lacking: Vec<NodeId> = lacking.map(|other| self.hosts[other].identity.id).collect();
        for to in lacking {
            self.send_fact(host, Fact::Send { to, message: Vec::new() });
        }
    }

    fn campaign(&mut self, host: usize, is_transfer: bool) {
        self.write_to_voters(host);
        let refused = !is_transfer && self.consensus.rng.chance(0.2);
        let start = self.hosts[host].starts;
        let after = self.consensus.rng.duration(Duration::from_millis(1), Duration::from_millis(8));
        if !refused {
            let step = ConsensusStep::Elected { host, start };
            self.schedule(self.time + after, SimEvent::Consensus(step));
        }
    }

    fn transfer(&mut self, host: usize, to: NodeId) {
        let Some(other) = self.hosts.iter().position(|other| other.identity.id == to) else { return };
        if self.can_reach(host, other) && self.is_leader(host) && !self.consensus.rng.chance(0.1) {
            self.campaign(other, true);
        }
    }

    fn is_leader(&self, host: usize) -> bool {
        let start = self.hosts[host].starts;
        self.cluster_log(host).is_some_and(|(_, log)| log.leader == Some((host, start)))
    }

    fn on_election_end(&mut self, host: usize, start: u64) {
        let id = self.hosts[host].identity.id;
        let alive = self.hosts[host].starts == start;
        let votes = self.cluster_log(host).is_some_and(|(_, log)| log.voters.iter().any(|set| set.contains_key(&id)));
        if !alive || !votes || !self.has_majority(host) || self.is_leader(host) {
            return;
        }
        let Some(log) = self.cluster_log_mut(host) else { return };
        log.term += 1;
        log.leader = Some((host, start));
        let (term, voters, voters_index) = (log.term, log.voters.clone(), log.voters_index);
        let learners = log.learners.clone();
        self.log(|| format!("n{host} LEADS in term {term}"));
        self.send_rules(host);
        self.update_replica(host, |state| {
            let (cluster, confirmed) = (state.cluster, true);
            *state =
                State { cluster, confirmed, term, leader: Some(id), leading: true, voters, voters_index, learners };
        });
        self.tick_soon();
    }

    fn propose(&mut self, host: usize, number: u64, change: Change) {
        let start = self.hosts[host].starts;
        let Some(term) = self.cluster_log(host).map(|(_, log)| log.term).filter(|_| self.is_leader(host)) else {
            return self.send_fact(host, Fact::Done { number, applied: None });
        };
        let step = ConsensusStep::Commit { host, start, term, number, change };
        let after = self.consensus.rng.duration(Duration::from_millis(1), Duration::from_millis(6));
        self.schedule(self.time + after, SimEvent::Consensus(step));
    }

    fn set_voters(&mut self, host: usize, number: u64, voters: &[Voter]) {
        let start = self.hosts[host].starts;
        let Some((cluster, log)) = self.cluster_log(host).filter(|_| self.is_leader(host)) else {
            return self.send_fact(host, Fact::Done { number, applied: None });
        };
        let term = log.term;
        let named = |other: &usize| voters.iter().any(|voter| voter.id == self.hosts[*other].identity.id);
        let fresh = |other: &usize| self.consensus.replicas[*other].cluster != Some(cluster);
        let fresh: Vec<usize> = (0..self.hosts.len()).filter(named).filter(fresh).collect();
        // New voters get the log first. If one of them does not get it, nothing changes.
        if fresh.iter().any(|&other| !self.can_reach(host, other)) {
            return self.send_fact(host, Fact::Done { number, applied: None });
        }
        fresh.into_iter().for_each(|other| self.join(other, cluster));
        let voters = voters.iter().map(|voter| (voter.id, voter.name.clone())).collect();
        let step = ConsensusStep::Voters { host, start, term, number, voters, joint: true };
        self.schedule(self.time + Duration::from_millis(3), SimEvent::Consensus(step));
    }

    /// Gives other hosts copies of the log, unless the response is lost or the host does not lead.
    fn set_learners(&mut self, host: usize, number: u64, learners: &[Voter]) {
        if !self.is_leader(host) || !self.has_majority(host) || self.consensus.rng.chance(0.2) {
            return self.send_fact(host, Fact::Done { number, applied: None });
        }
        let Some((cluster, _)) = self.cluster_log(host) else { return };
        let named = |other: &usize| learners.iter().any(|learner| learner.id == self.hosts[*other].identity.id);
        let fresh =
            |other: &usize| self.consensus.replicas[*other].cluster != Some(cluster) && self.can_reach(host, *other);
        let fresh: Vec<usize> = (0..self.hosts.len()).filter(named).filter(fresh).collect();
        fresh.into_iter().for_each(|other| self.join(other, cluster));
        let Some(log) = self.cluster_log_mut(host) else { return };
        log.index += 1;
        log.voters_index = log.index;
        log.learners = learners.iter().map(|learner| (learner.id, learner.name.clone())).collect();
        let (learners, index) = (log.learners.clone(), log.voters_index);
        self.update_replica(host, |state| (state.learners, state.voters_index) = (learners, index));
        self.send_fact(host, Fact::Done { number, applied: Some(Applied::Done) });
        self.tick_soon();
    }

    pub(super) fn on_consensus_step(&mut self, step: ConsensusStep) {
        match step {
            ConsensusStep::Commit { host, start, term, number, change } => {
                self.commit(host, start, term, number, change)
            }
            ConsensusStep::Voters { host, start, term, number, voters, joint } => {
                self.change_voters(host, start, term, number, voters, joint);
            }
            ConsensusStep::Elected { host, start } => self.on_election_end(host, start),
            ConsensusStep::Tick => {
                self.tick();
                if self.checks_all_hosts {
                    self.check_quorum_return();
                    self.check.outsiders(self.time, &self.hosts);
                }
            }
        }
    }

    /// Whether a host still leads in a term, and can commit an entry. If not, the entry may be committed nevertheless.
    fn commit_outcome(&mut self, host: usize, start: u64, term: u64) -> Option<bool> {
        let leads =
            self.cluster_log(host).is_some_and(|(_, log)| log.term == term && log.leader == Some((host, start)));
        let alive = self.hosts[host].starts == start && self.hosts[host].node.is_some();
        if leads && alive && self.has_majority(host) {
            return Some(true);
        }
        // Another host leads by now, or the majority is away. Another leader may still commit an entry that some voters
        // have.
        let stray = self.cluster_log(host).is_some_and(|(_, log)| log.term == term) && self.consensus.rng.chance(0.3);
        if stray || !leads || !alive { stray.then_some(false) } else { None }
    }

    fn commit(&mut self, host: usize, start: u64, term: u64, number: u64, change: Change) {
        let outcome = self.commit_outcome(host, start, term);
        let Some(is_confirmed) = outcome else {
            return self.send_fact(host, Fact::Done { number, applied: None });
        };
        let Some(log) = self.cluster_log_mut(host) else { return };
        log.index += 1;
        let finished = matches!(change.kind, ChangeKind::Finished { .. });
        let applied: Applied = log.database.apply(change);
        let catalog = finished.then(|| log.database.rules.catalog.clone());
        self.send_rules(host);
        if let Some(catalog) = catalog {
            self.operators.record(catalog);
        }
        let lost = self.consensus.rng.chance(0.05);
        self.send_fact(host, Fact::Done { number, applied: (is_confirmed && !lost).then_some(applied) });
    }

    /// Commits a change of the catalog, if a leader is able to and the resulting catalog is valid.
    pub(super) fn commit_catalog(&mut self, edits: Vec<Edit>) -> Option<Arc<Catalog>> {
        let max_loss_time = self.max_loss_time();
        let rules = self.commit_change(|Database { rules, .. }| {
            let mut catalog = Catalog::clone(&rules.catalog);
            catalog.apply(edits.clone());
            let is_valid = catalog.errors_within(max_loss_time).is_empty();
            is_valid.then_some(ChangeKind::Catalog { edits, expected: rules.catalog.revision })
        });
        Some(rules?.catalog)
    }

    /// The same for any change that an operator derives from the database. Returns the rules after it.
    pub(crate) fn commit_change(&mut self, change: impl FnOnce(&Database) -> Option<ChangeKind>) -> Option<Rules> {
        let leads = |host: &usize| self.is_leader(*host) && self.has_majority(*host);
        let host = (0..self.hosts.len()).find(leads)?;
        let wall = self.hosts[host].now(self.time).wall;
        let log = self.cluster_log_mut(host)?;
        let kind = change(&log.database)?;
        log.index += 1;
        log.database.apply(Change { wall, kind });
        let rules = log.database.rules.clone();
        self.send_rules(host);
        Some(rules)
    }

    /// Returns the newest catalog, if there is a leader.
    #[must_use]
    pub fn catalog(&self) -> Option<Catalog> {
        let host = (0..self.hosts.len()).find(|&host| self.is_leader(host))?;
        self.cluster_log(host).map(|(_, log)| Catalog::clone(&log.database.rules.catalog))
    }

    /// Sends the newest rules to a host, which has applied the whole log.
    fn send_rules(&mut self, host: usize) {
        let Some((_, log)) = self.cluster_log(host) else { return };
        let rules = log.database.rules.clone();
        if self.consensus.replicas[host].rules != rules {
            self.consensus.replicas[host].rules = rules.clone();
            self.send_fact(host, Fact::Rules(rules));
        }
    }

    fn change_voters(
        &mut self,
        host: usize,
        start: u64,
        term: u64,
        number: u64,
        voters: BTreeMap<NodeId, NodeName>,
        joint: bool,
    ) {
        if self.commit_outcome(host, start, term) != Some(true) {
            return self.send_fact(host, Fact::Done { number, applied: None });
        }
        let Some(log) = self.cluster_log_mut(host) else { return };
        log.index += 1;
        log.voters_index = log.index;
        // Learners that become voters are no longer learners, and all other learners are removed.
        log.learners.clear();
        match (joint, log.voters.first().cloned()) {
            (true, Some(old)) => log.voters = vec![old, voters.clone()],
            _ => log.voters = vec![voters.clone()],
        }
        let (sets, index) = (log.voters.clone(), log.voters_index);
        self.update_replica(host, |state| {
            (state.voters, state.voters_index) = (sets.clone(), index);
            state.learners.clear();
        });
        if joint {
            let step = ConsensusStep::Voters { host, start, term, number, voters, joint: false };
            let after = self.consensus.rng.duration(Duration::from_millis(1), Duration::from_millis(200));
            return self.schedule(self.time + after, SimEvent::Consensus(step));
        }
        // A new voter has the entry from the leader, or the change would not have been accepted.
        let leader = Some(self.hosts[host].identity.id);
        for other in (0..self.hosts.len()).filter(|other| *other != host) {
            if voters.contains_key(&self.hosts[other].identity.id) && self.can_reach(host, other) {
                self.update_replica(other, |state| {
                    (state.term, state.leader, state.leading, state.confirmed) = (term, leader, false, true);
                    (state.voters, state.voters_index) = (sets.clone(), index);
                });
            }
        }
        self.send_fact(host, Fact::Done { number, applied: Some(Applied::Done) });
        self.tick_soon();
    }

    fn tick_soon(&mut self) {
        let after = self.consensus.rng.duration(Duration::from_millis(1), Duration::from_millis(20));
        self.schedule(self.time + after, SimEvent::Consensus(ConsensusStep::Tick));
    }

    /// Hosts that can hear from the leader learn of it, sooner or later. A replaced leader may find out that it no
    /// longer leads.
    fn tick(&mut self) {
        for host in 0..self.hosts.len() {
            if self.is_leader(host) {
                self.write_to_voters(host);
            }
            let Some((_, log)) = self.cluster_log(host) else { continue };
            if self.hosts[host].node.is_none() || self.consensus.replicas[host].state.cluster.is_none() {
                continue;
            }
            // A host that takes part without a vote is sent nothing.
            let id = self.hosts[host].identity.id;
            let votes = log.learners.contains_key(&id) || log.voters.iter().any(|set| set.contains_key(&id));
            if !votes && self.consensus.replicas[host].state.voters.is_empty() {
                continue;
            }
            let (leader, term, voters, index) = (log.leader, log.term, log.voters.clone(), log.voters_index);
            let learners = log.learners.clone();
            let hears = leader.is_some_and(|(leader, _)| self.can_reach(host, leader) && self.is_leader(leader));
            if hears && self.consensus.rng.chance(0.7) {
                self.send_rules(host);
                let id = leader.map(|(leader, _)| self.hosts[leader].identity.id);
                let leading = self.is_leader(host);
                self.update_replica(host, |state| {
                    (state.term, state.leader, state.leading, state.confirmed) = (term, id, leading, true);
                    (state.voters, state.voters_index, state.learners) = (voters, index, learners);
                });
            } else if self.consensus.replicas[host].state.leading
                && !self.has_majority(host)
                && self.consensus.rng.chance(0.2)
            {
                self.update_replica(host, |state| (state.leader, state.leading) = (None, false));
                let start = self.hosts[host].starts;
                if let Some(log) = self.cluster_log_mut(host).filter(|log| log.leader == Some((host, start))) {
                    log.leader = None;
                }
            }
        }
        if self.next_tick <= self.time {
            self.next_tick = self.time + TICK;
            self.schedule(self.next_tick, SimEvent::Consensus(ConsensusStep::Tick));
        }
    }
}

fn describe_order(order: &Order) -> String {
    match order {
        Order::Propose { number, change: Change { kind: ChangeKind::Grant { view, .. }, .. } } => {
            format!("propose {number}: grant {view}")
        }
        other => format!("{other:?}"),
    }
}
