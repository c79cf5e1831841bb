//! One seeded run: the machines, the injected faults, and the checks at the end.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use quorate_core::{
    database::{Change, ChangeKind, Database, RecordKind},
    quorum::QuorumStatus,
    types::{Duration, Epoch, NodeId, VoterPolicy, WallTime},
};

use crate::seeded::{
    check::Checker,
    disk::Seed,
    host::{ClusterPlan, Host, Pause},
    network::Network,
};

/// How long the cluster may take to converge without faults, in milliseconds.
const CONVERGENCE_TIMEOUT: u64 = 60_000;

/// The statistics of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    pub responses: u64,
    pub quorate: u64,
    pub epochs: u64,
    pub proposed: u64,
    pub acknowledged: u64,
    pub trace: u32,
}

/// A fault to inject, or a repair.
#[derive(Debug)]
enum Fault {
    Kill(usize),
    PowerCut(usize),
    PowerCutOfAll,
    Start(usize),
    StartAll,
    Stop(usize, u64),
    Suspend(usize, u64),
    CutOneWay(usize, usize),
    CutBothWays(usize, usize),
    Split(BTreeSet<usize>),
    Reset(usize, usize),
    Slow(usize, u64),
    Voters(u32),
    Heal,
}

/// The whole state of a run.
struct World {
    now: u64,
    seed: Seed,
    hosts: Vec<Host>,
    network: Network,
    checker: Checker,
    /// The last response of each agent.
    responses: Vec<Option<QuorumStatus>>,
    proposed: u64,
    acknowledged: Arc<Mutex<BTreeSet<Duration>>>,
}

/// Executes the run with this seed.
pub fn run(number: u64) -> Outcome {
    let mut world = World::new(number);
    world.form();
    for _ in 0..15 + world.seed.below(20) {
        let pause = if world.seed.below(2) == 0 { 200 } else { 2000 };
        let pause = world.seed.below(pause);
        world.advance(pause);
        world.inject_fault();
    }
    world.repair_all();
    world.converge();
    world.check_durability();
    Outcome {
        responses: world.checker.responses,
        quorate: world.checker.quorate,
        epochs: world.checker.epochs.len() as u64,
        proposed: world.proposed,
        acknowledged: world.acknowledged.lock().unwrap().len() as u64,
        trace: world.network.trace(),
    }
}

impl World {
    fn new(number: u64) -> Self {
        let mut seed = Seed(number);
        let hosts = 3 + seed.below(3) as usize;
        let majority = hosts as u64 / 2 + 1;
        let expect = majority + seed.below(hosts as u64 - majority + 1);
        let plan = ClusterPlan { hosts, expect: expect as u32 };
        let hosts = (0..hosts).map(|number| Host::new(number, plan.clone(), &mut seed)).collect();
        Self {
            now: 0,
            seed,
            hosts,
            network: Network::default(),
            checker: Checker::default(),
            responses: Vec::new(),
            proposed: 0,
            acknowledged: Arc::default(),
        }
    }

    fn random_host(&mut self) -> usize {
        self.seed.below(self.hosts.len() as u64) as usize
    }

    /// Advances the time by `span` milliseconds, with occasional writes.
    fn advance(&mut self, span: u64) {
        for _ in 0..span {
            self.tick();
            if self.seed.below(50) == 0 {
                self.write();
            }
        }
    }

    /// Advances the time by one millisecond: delivers due packets, runs all agents, then queues what they sent.
    fn tick(&mut self) {
        self.now += 1;
        crate::seeded::NOW.set(self.now);
        for number in 0..self.hosts.len() {
            if self.hosts[number].power_loss_at.is_some_and(|due| due <= self.now) {
                self.cut_power(number);
            }
        }
        self.network.deliver(self.now, &self.hosts);
        self.responses = self.hosts.iter_mut().map(|host| host.run(self.now)).collect();
        for number in 0..self.hosts.len() {
            for operation in self.hosts[number].take_operations() {
                self.network.execute(number, operation, self.now, &mut self.seed);
            }
            if self.hosts[number].has_ended() {
                self.kill(number);
            }
        }
        for response in &self.responses {
            let epoch =
                response.as_ref().and_then(|response| response.granted.as_ref()).map_or(0, |(epoch, ..)| epoch.0);
            self.network.add_to_trace(epoch);
        }
        self.checker.responses(&self.hosts, &self.responses);
    }

    /// Whether all agents have quorum in one view that contains them all.
    fn has_converged(&self) -> bool {
        let mut epochs = BTreeSet::new();
        self.hosts.iter().all(|host| {
            let Some(agent) = &host.agent else { return false };
            let view = agent.handle.view().view;
            epochs.insert(agent.handle.epoch());
            view.is_some_and(|view| view.members.len() == self.hosts.len())
        }) && epochs.len() == 1
            && !epochs.contains(&0)
    }

    fn form(&mut self) {
        for number in 0..self.hosts.len() {
            self.start(number);
            let pause = self.seed.below(300);
            self.advance(pause);
        }
        let pause = self.seed.below(4000);
        self.advance(pause);
    }

    fn start(&mut self, number: usize) {
        if self.hosts[number].agent.is_none() {
            // An agent cannot open a disk whose power is about to fail.
            if self.hosts[number].power_loss_at.is_some() {
                self.cut_power(number);
            }
            self.hosts[number].start(self.now, &mut self.seed);
        }
    }

    fn kill(&mut self, number: usize) {
        self.hosts[number].kill(&mut self.seed);
        self.network.on_agent_exit(&self.hosts[number], self.now);
    }

    fn cut_power(&mut self, number: usize) {
        tracing::warn!("POWER of n{number} is gone");
        self.hosts[number].lose_power(&mut self.seed);
        self.network.on_agent_exit(&self.hosts[number], self.now);
    }

    /// Schedules a power loss in a moment, perhaps in the middle of a write.
    fn schedule_power_loss(&mut self, number: usize) {
        let host = &mut self.hosts[number];
        host.disk.cut_power_after(self.seed.below(60));
        host.power_loss_at = Some(self.now + self.seed.below(30));
    }

    fn pause(&mut self, number: usize, span: u64, suspended: bool) {
        let host = &mut self.hosts[number];
        if host.is_awake() {
            host.pause = Some(Pause { until: self.now + span, suspended });
        }
    }

    /// Proposes a new value through a random agent, if that agent runs.
    fn write(&mut self) {
        let number = self.random_host();
        let Some(agent) = self.hosts[number].agent.as_ref() else { return };
        self.proposed += 1;
        let grace = Duration::from_secs(60) + Duration::from_millis(self.proposed);
        let change = Change { wall: WallTime(self.now), kind: ChangeKind::VoterGrace(Some(grace)) };
        let acknowledged = self.acknowledged.clone();
        agent.propose(change, move || _ = acknowledged.lock().unwrap().insert(grace));
    }

    /// Returns a machine whose agent does not run, or `from` if there is none.
    fn next_down(&self, from: usize) -> usize {
        let mut all = (from..self.hosts.len()).chain(0..from);
        all.find(|number| self.hosts[*number].agent.is_none()).unwrap_or(from)
    }

    fn random_fault(&mut self) -> Fault {
        let (a, b) = (self.random_host(), self.random_host());
        match self.seed.below(40) {
            0..5 => Fault::Kill(a),
            5..9 => Fault::PowerCut(a),
            9 => Fault::PowerCutOfAll,
            10..16 => Fault::Start(self.next_down(a)),
            16..18 => Fault::StartAll,
            18..21 => Fault::Stop(a, 50 + self.seed.below(3000)),
            21..23 => Fault::Suspend(a, 50 + self.seed.below(3000)),
            23..26 if a != b => Fault::CutOneWay(a, b),
            26..29 if a != b => Fault::CutBothWays(a, b),
            29..32 => Fault::Split((0..self.hosts.len()).filter(|_| self.seed.below(2) == 0).collect()),
            32 if a != b => Fault::Reset(a, b),
            33 => Fault::Slow(a, 20 + self.seed.below(400)),
            34 => Fault::Voters(1 + 2 * self.seed.below(3) as u32),
            _ => Fault::Heal,
        }
    }

    fn inject_fault(&mut self) {
        let fault = self.random_fault();
        tracing::warn!("FAULT {fault:?}");
        let all = 0..self.hosts.len();
        match fault {
            Fault::Kill(a) => self.kill(a),
            Fault::PowerCut(a) => self.schedule_power_loss(a),
            Fault::PowerCutOfAll => all.for_each(|number| self.schedule_power_loss(number)),
            Fault::Start(a) => self.start(a),
            Fault::StartAll => all.for_each(|number| self.start(number)),
            Fault::Stop(a, span) => self.pause(a, span, false),
            Fault::Suspend(a, span) => self.pause(a, span, true),
            Fault::CutOneWay(a, b) => self.network.cut(a, b),
            Fault::CutBothWays(a, b) => {
                self.network.cut(a, b);
                self.network.cut(b, a);
            }
            Fault::Split(side) => {
                for (a, b) in all.clone().flat_map(|a| all.clone().map(move |b| (a, b))) {
                    if side.contains(&a) != side.contains(&b) {
                        self.network.cut(a, b);
                    }
                }
            }
            Fault::Reset(a, b) => self.network.reset(a, b, self.now),
            Fault::Slow(a, millis) => self.network.slow(a, millis),
            Fault::Voters(most) => {
                let number = self.random_host();
                let kind = ChangeKind::Policy(VoterPolicy::Auto { most });
                let change = Change { wall: WallTime(self.now), kind };
                self.hosts[number].agent.iter().for_each(|agent| agent.propose(change.clone(), || {}));
            }
            Fault::Heal => self.network.heal(),
        }
    }

    /// Repairs all faults.
    fn repair_all(&mut self) {
        tracing::warn!("all is MENDED");
        self.network.heal();
        // Wait until paused agents have resumed, and scheduled power losses have happened.
        while self.hosts.iter().any(|host| host.is_paused() || host.power_loss_at.is_some()) {
            self.tick();
        }
        (0..self.hosts.len()).for_each(|number| self.start(number));
    }

    /// Runs until all agents have quorum in one view.
    fn converge(&mut self) {
        let end = self.now + CONVERGENCE_TIMEOUT;
        while !self.has_converged() {
            assert!(self.now < end, "not all have quorum in one view: {}", self.report());
            self.advance(50);
        }
    }

    /// Checks that every voter, as the holder of a complete copy, has all acknowledged writes (D1) and has forgotten no
    /// epoch (Q2).
    fn check_durability(&mut self) {
        let acknowledged = self.acknowledged.lock().unwrap().clone();
        let newest = self.checker.epochs.last_key_value().map_or(Epoch(0), |(epoch, _)| *epoch);
        let end = self.now + CONVERGENCE_TIMEOUT;
        loop {
            self.tick();
            let voters: BTreeSet<NodeId> = self
                .responses
                .iter()
                .flatten()
                .flat_map(|response| response.voters.iter().map(|voter| voter.id))
                .collect();
            let lacks = |host: &&Host| {
                let agent = host.agent.as_ref().unwrap();
                agent.read(|database| database.epoch < newest || !acknowledged.is_subset(&written(database)))
            };
            let mut voters = self.hosts.iter().filter(|host| voters.contains(&host.id()));
            let Some(lagging) = voters.find(lacks) else { return };
            assert!(self.now < end, "D1: n{} lacks what was acknowledged: {}", lagging.number, self.report());
        }
    }

    fn report(&self) -> String {
        let describe = |host: &Host| {
            let Some(agent) = &host.agent else { return format!("\n  n{}: does not run", host.number) };
            let quorum = agent.handle.watch_quorum().borrow().clone();
            let view = agent.handle.view();
            let (epoch, writes) = agent.read(|database| (database.epoch, written(database).len()));
            format!("\n  n{}: {view:?}, {quorum:?}, database: epoch {epoch}, {writes} writes", host.number)
        };
        self.hosts.iter().map(describe).collect()
    }
}

/// The values that were ever written, as the history has them.
fn written(database: &Database) -> BTreeSet<Duration> {
    let value = |kind: &RecordKind| if let RecordKind::VoterGrace(grace) = kind { *grace } else { None };
    database.history.iter().filter_map(|record| value(&record.kind)).collect()
}
