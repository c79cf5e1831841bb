//! Model of a replicated database with a promoted role. A *replica* is its process on a host. The role is a process of its
//! own there, which starts with `promote` and ends with `demote`. If it must be killed, the replica is killed too.
//!
//! The data of a host is a position in a log. A promoted replica advances it, and the others copy it from the host that
//! they were told to follow. A program reports that position as its score. A resource agent stores it as an attribute
//! when it is notified of an election.

mod check;

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::{
    Event,
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    recovery::{Notification, ObservedRole, ProcessEvent, ProcessEventKind},
    types::{Duration, NodeName, Slot, Token, service::Service},
};

use super::{Process, ProcessStep};
use crate::{
    host::{Host, Time, name, number},
    rng::Rng,
    world::{SimEvent, World},
};

/// Time between two checks of a replica's role and score.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two attempts to write an attribute, or to read it back.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The database, and the state of its checkers.
#[derive(Clone, Debug)]
pub struct RoleModel {
    rng: Rng,
    /// The state of each host; empty in a run without roles.
    pub replicas: Vec<ReplicaModel>,
    /// Whether commands fail and hang now and then.
    pub has_faults: bool,
    /// Whether nothing has failed, so that the order of P3 holds across hosts.
    pub is_calm: bool,
    /// The highest number of promoted replicas that a definition has allowed.
    pub max_count: u32,
    /// The time until which a replica with less data may win, because of what an operator has done.
    pub excused_until: Time,
    /// Number of promotions and demotions that have begun.
    pub changes: u64,
    /// The last token of each instance of the role.
    tokens: BTreeMap<Slot, Token>,
}

/// The database on one host.
#[derive(Clone, Debug, Default)]
pub struct ReplicaModel {
    /// The position in the log. It survives the process.
    pub data: i64,
    /// Whether replication is stalled.
    pub is_lagging: bool,
    /// Whether the score is negative.
    pub is_barred: bool,
    /// The position at the last write of any promoted replica.
    data_at_last_write: i64,
    /// The last score that it has printed or stored.
    score: Option<i64>,
    /// The last time at which it was not ready, or had no valid score.
    unfit_at: Time,
    /// The host that it copies from.
    source: Option<usize>,
    is_promoted: bool,
    /// The time since which it is promoted by itself, and its agent could have corrected that.
    wrong_since: Option<Time>,
    /// Whether its agent was told of a promotion, and has not ordered the demotion.
    is_serving: bool,
}

/// A step of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::world) enum RoleStep {
    /// The periodic check of role and score.
    Check,
    /// The notification before a promotion runs. The flag says whether another replica is promoted.
    Prepare(bool),
    /// The notification after a promotion runs, and names this host.
    Follow(usize),
    /// A resource agent waits until it can read this score back, and then ends its notification.
    ReadBack(i64),
    /// A demotion without the role ends.
    Correct,
}

impl RoleModel {
    /// Returns the model of a run without roles.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(seed ^ 0x401e),
            replicas: Vec::new(),
            has_faults: false,
            is_calm: false,
            max_count: 0,
            excused_until: Time::ZERO,
            changes: 0,
            tokens: BTreeMap::new(),
        }
    }

    pub(super) fn is_active(&self) -> bool {
        !self.replicas.is_empty()
    }

    fn fails(&mut self, probability: f64) -> bool {
        self.has_faults && self.rng.chance(probability)
    }

    /// Returns the duration of a command.
    fn command_time(&mut self) -> Duration {
        let limit = if self.fails(0.1) { 2500 } else { 60 };
        self.rng.duration(Duration::from_millis(2), Duration::from_millis(limit))
    }
}

fn has_score_command(replicas: &Service) -> bool {
    replicas.role().and_then(|role| role.as_role()).is_some_and(|(_, rules)| rules.has_score_command)
}

fn score_key(replica: &Process, host: usize) -> AttributeKey {
    AttributeKey { name: format!("master-{}", replica.slot.service), node: Some(name(host)), until_reboot: false }
}

impl World {
    fn replica_process(&self, host: usize) -> Option<&Process> {
        self.runners.processes[host].iter().find(|process| process.service.role().is_some())
    }

    fn role_process(&self, host: usize) -> Option<&Process> {
        self.runners.processes[host].iter().find(|process| process.slot.service.is_role())
    }

    /// Returns the hosts whose replicas got the role, and accept writes.
    #[must_use]
    pub fn promoted_hosts(&self) -> Vec<usize> {
        let works = |host: usize, process: Option<&Process>| process.is_some_and(|of| self.is_working(host, of));
        let accepts_writes = |host: &usize| {
            self.roles.replicas[*host].is_promoted
                && works(*host, self.replica_process(*host))
                && works(*host, self.role_process(*host))
        };
        (0..self.roles.replicas.len()).filter(accepts_writes).collect()
    }

    /// Returns the hosts with a ready replica.
    #[must_use]
    pub fn replica_hosts(&self) -> Vec<usize> {
        let is_ready = |host: &usize| self.replica_process(*host).is_some_and(|of| of.ready && !of.is_stopping);
        (0..self.hosts.len()).filter(is_ready).collect()
    }

    /// Returns whether a replica runs with an earlier definition.
    #[must_use]
    pub fn has_outdated_replica(&self) -> bool {
        let catalog = self.catalog().unwrap_or_default();
        let mut running = (0..self.hosts.len()).filter_map(|host| Some(&self.replica_process(host)?.service));
        running.any(|own| catalog.services.get(&own.name).is_some_and(|new| new.version != own.version))
    }

    /// Changes the role of a replica without any order, as an administrator of the database can.
    pub fn flip_role(&mut self, host: usize) {
        if self.replica_hosts().contains(&host) && self.role_process(host).is_none_or(|role| role.ready) {
            self.log(|| format!("n{host}'s replica CHANGES ITS ROLE"));
            let has_role = self.role_process(host).is_some();
            let replica = &mut self.roles.replicas[host];
            (replica.is_promoted, replica.wrong_since) = (false, (!has_role).then_some(self.time));
        }
    }

    /// Lets the promoted replicas write, and the others copy.
    fn replicate(&mut self) {
        let writers = self.promoted_hosts();
        // A scenario sets the positions itself.
        if self.script.is_none() {
            self.write_and_copy(&writers);
        }
        if !writers.is_empty() {
            self.roles.replicas.iter_mut().for_each(|replica| replica.data_at_last_write = replica.data);
        }
    }

    fn write_and_copy(&mut self, writers: &[usize]) {
        let end = self.roles.replicas.iter().map(|replica| replica.data).max().unwrap_or_default() + 1;
        for host in writers {
            self.roles.replicas[*host].data = end;
        }
        let runs = |world: &Self, host: usize| world.replica_process(host).is_some_and(|of| world.is_working(host, of));
        for host in 0..self.hosts.len() {
            let ReplicaModel { source: Some(source), is_lagging: false, data, .. } = self.roles.replicas[host] else {
                continue;
            };
            let is_open = (0..self.network.networks).any(|network| self.network.is_open(source, host, network));
            if is_open && runs(self, host) && runs(self, source) && !self.roles.fails(0.4) {
                self.roles.replicas[host].data = data.max(self.roles.replicas[source].data);
            }
        }
    }

    /// Handles a launch before its process exists. `promoted` has the nodes in its environment.
    pub(super) fn prepare_replica(&mut self, host: usize, service: &Service, promoted: &BTreeSet<NodeName>) {
        if service.role().is_some() {
            let source = promoted.first().map(number).filter(|_| !has_score_command(service));
            let replica = &mut self.roles.replicas[host];
            (replica.source, replica.is_promoted, replica.wrong_since, replica.score) = (source, false, None, None);
        }
    }

    /// Begins the promotion of a role's new process, and returns its steps.
    pub(super) fn promote(&mut self, host: usize) -> Vec<(Duration, ProcessStep)> {
        let can_promote = self.replica_hosts().contains(&host);
        let replica = &mut self.roles.replicas[host];
        (replica.is_promoted, replica.wrong_since, replica.is_serving) = (can_promote, None, false);
        self.roles.changes += 1;
        self.check_promoted_count();
        let time = self.roles.command_time();
        match (!can_promote || self.roles.fails(0.15), self.roles.fails(0.05)) {
            (true, _) => vec![(time, ProcessStep::Exit)],
            (false, true) => Vec::new(),
            (false, false) => vec![(time, ProcessStep::Ready)],
        }
    }

    /// Handles a process that is about to report its readiness.
    pub(super) fn on_role_ready(&mut self, host: usize, at: usize) {
        let Process { service, number, .. } = self.runners.processes[host][at].clone();
        if service.name.is_role() {
            (self.roles.replicas[host].is_serving, self.roles.replicas[host].source) = (true, None);
        } else if service.role().is_some() {
            self.roles.replicas[host].unfit_at = self.time;
            self.on_role_step(host, number, RoleStep::Check);
        }
    }

    /// Handles the end of a process. A role that is killed takes its replica along.
    pub(super) fn on_role_exit(&mut self, host: usize, process: &Process, is_killed: bool) {
        if process.slot.service.is_role() {
            self.roles.replicas[host].is_promoted = false;
            let replica = self.runners.processes[host].iter().position(|other| other.service.role().is_some());
            let is_killed = is_killed && (self.roles.has_faults || self.script.is_some());
            if let Some(at) = replica.filter(|_| is_killed) {
                self.remove_process(host, at, "killed with its role");
            }
        }
    }

    /// Begins a notification, or without one the demotion of a replica that has promoted itself.
    pub(super) fn order_replica(&mut self, host: usize, slot: &Slot, run: u64, notification: Option<&Notification>) {
        let Some(at) = self.find_process(host, slot, run) else { return };
        let step = match notification {
            None => RoleStep::Correct,
            Some(Notification { is_done: true, promote, .. }) => RoleStep::Follow(promote.first().map_or(host, number)),
            Some(Notification { promoted, .. }) => RoleStep::Prepare(!promoted.is_empty()),
        };
        let (number, time) = (self.runners.processes[host][at].number, self.roles.command_time());
        self.schedule(self.time + time, SimEvent::Role { host, number, step });
    }

    pub(in crate::world) fn on_role_step(&mut self, host: usize, number: u64, step: RoleStep) {
        let Some(process) = self.runners.processes[host].iter().find(|of| of.number == number).cloned() else { return };
        let later = |world: &mut Self, pause: Duration, step: RoleStep| {
            world.schedule(world.time + pause, SimEvent::Role { host, number, step });
        };
        if self.hosts[host].suspended {
            self.roles.replicas[host].wrong_since.iter_mut().for_each(|since| *since = self.time);
            return later(self, RETRY_PAUSE * 5, step);
        }
        self.replicate();
        let (is_program, own) = (has_score_command(&process.service), &self.roles.replicas[host]);
        let score = if own.is_barred { -1 } else { own.data };
        match step {
            RoleStep::Check => {
                self.check_replica(host, &process, score);
                return later(self, CHECK_INTERVAL, step);
            }
            RoleStep::Correct => {
                self.roles.replicas[host].wrong_since = None;
                return self.report_replica(host, &process, ProcessEventKind::RoleCorrected);
            }
            RoleStep::Prepare(_) if is_program => self.print_score(host, &process, score),
            RoleStep::Prepare(true) => {}
            RoleStep::Prepare(false) => {
                let is_stored = self.store_score(host, &process, score);
                return later(self, RETRY_PAUSE, if is_stored { RoleStep::ReadBack(score) } else { step });
            }
            RoleStep::ReadBack(score) if self.is_readable(host, &process, score) => {}
            RoleStep::ReadBack(_) => return later(self, RETRY_PAUSE, RoleStep::Prepare(false)),
            RoleStep::Follow(source) => self.roles.replicas[host].source = Some(source).filter(|other| *other != host),
        }
        self.report_replica(host, &process, ProcessEventKind::Notified);
    }

    /// Compares the role of a replica with its orders, and renews its score.
    fn check_replica(&mut self, host: usize, process: &Process, score: i64) {
        self.check_wrong_role(host, process);
        let own = &self.roles.replicas[host];
        let observed = match self.role_process(host) {
            None if own.wrong_since.is_some() => Some(ObservedRole::Promoted),
            Some(role) if role.ready && !role.is_stopping && !own.is_promoted => Some(ObservedRole::Unpromoted),
            _ => None,
        };
        let is_outdated = own.score.is_none_or(|stored| (stored < 0) != (score < 0));
        if let Some(role) = observed {
            self.report_replica(host, process, ProcessEventKind::WrongRole(role));
        }
        if has_score_command(&process.service) {
            self.print_score(host, process, score);
        } else if is_outdated {
            self.roles.replicas[host].unfit_at = self.time;
            self.store_score(host, process, score.min(0));
        }
    }

    fn print_score(&mut self, host: usize, process: &Process, score: i64) {
        let score = (!self.roles.fails(0.02)).then_some(score);
        let replica = &mut self.roles.replicas[host];
        if score.min(replica.score) < Some(0) {
            replica.unfit_at = self.time;
        }
        replica.score = score;
        self.report_replica(host, process, ProcessEventKind::Score(score));
    }

    /// Writes the attribute of a resource agent. Returns whether the cluster has stored it.
    fn store_score(&mut self, host: usize, process: &Process, score: i64) -> bool {
        let (key, attribute) = (score_key(process, host), Some(Attribute { value: score.to_string(), machine: 0 }));
        let is_stored = self.granted_epoch(&self.hosts[host]).is_some()
            && self.commit_change(|_| Some(ChangeKind::Attribute { key, attribute })).is_some();
        if is_stored {
            self.log(|| format!("n{host} stores the score {score}"));
            self.roles.replicas[host].score = Some(score);
        }
        is_stored
    }

    /// Returns whether the primary answers a read of a resource agent's attribute with this score.
    fn is_readable(&self, host: usize, process: &Process, score: i64) -> bool {
        let (key, value, epoch) = (score_key(process, host), score.to_string(), self.granted_epoch(&self.hosts[host]));
        let peers = self.hosts.iter().filter(|peer| epoch.is_some() && self.granted_epoch(peer) == epoch);
        let mut attributes = peers.filter_map(|peer| peer.node.as_ref()?.recovery_layer().attributes()).flatten();
        attributes.any(|(other, attribute)| *other == key && attribute.value == value)
    }

    fn granted_epoch(&self, host: &Host) -> Option<u64> {
        let node = host.node.as_ref().filter(|_| host.paused.is_none())?;
        node.granted(host.now(self.time)).map(|(epoch, ..)| epoch.0)
    }

    fn report_replica(&mut self, host: usize, process: &Process, kind: ProcessEventKind) {
        self.log(|| format!("n{host}'s replica reports {kind:?}"));
        let event = Event::Process(ProcessEvent { slot: process.slot.clone(), run: process.run, kind });
        self.schedule(self.time + super::REPORT_DELAY, SimEvent::Core { host, start: process.start, event });
    }
}
