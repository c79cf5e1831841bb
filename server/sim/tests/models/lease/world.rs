//! The state of the lease model (three voters, their links and their clock), and its transitions.

use std::collections::VecDeque;

use quorate_core::{
    quorum::{Effect, NoQuorumReason, Quorum},
    types::{Identity, Instant, Now, WallTime},
    wire::{Payload, QuorumMessage},
};

use crate::lease::{
    checker::Invariants,
    consensus::Consensus,
    host::{Heartbeat, Host, TICK, expiry},
    steps::{Sides, Step, others},
    views::Views,
};
use crate::shared::Shared;

/// How many nodes there are; all vote.
pub const NODES: usize = 3;
/// Maximum number of events that follow each other within one step.
const MAX_EVENTS_PER_STEP: usize = 1000;

/// The remaining budget of ticks and faults, and the bounds of the search.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Bounds {
    /// Ticks of the clock.
    pub ticks: usize,
    /// Changes of the links. Each leads to one of the five partitions of three nodes.
    pub partitions: usize,
    /// Crashes, each at any point; every node may come back.
    pub crashes: usize,
    /// Suspends of machines, each at any point and of any length.
    pub suspends: usize,
    /// Heartbeats besides those that come with each tick, and with a new lease.
    pub beats: usize,
    /// Stalls, each of any length, of all messages from one node to another or of a node's updates from consensus. All
    /// other messages arrive at once.
    pub stalls: usize,
    /// Late heartbeats, each with any delay. Other heartbeats arrive at once or never.
    pub late: usize,
    /// Grants that are recorded although the proposer gets no response.
    pub lost_responses: usize,
    /// The highest incarnation of a view, the highest epoch and the highest term. States beyond them are not explored.
    pub incarnation: u64,
    pub epoch: u64,
    pub term: u64,
}

/// A state of the model.
#[derive(Clone, PartialEq, Hash, Debug)]
pub struct World {
    /// The clock that all nodes share.
    at: Instant,
    pub hosts: [Shared<Host>; NODES],
    pub sides: Sides,
    /// The messages in flight from the first node to the second.
    pub sent: [[Shared<VecDeque<Payload>>; NODES]; NODES],
    /// Whether those messages are delayed. For a node and itself: its updates from consensus.
    pub stalled: [[bool; NODES]; NODES],
    /// Heartbeats that are late.
    pub late_beats: [[Option<Heartbeat>; NODES]; NODES],
    pub log: Shared<Consensus>,
    pub views: Shared<Views>,
    pub invariants: Shared<Invariants>,
    pub budget: Bounds,
}

impl World {
    /// Returns the initial state: all nodes are in one view that has quorum.
    pub fn new(bounds: Bounds) -> Self {
        let setup = Bounds { ticks: 10, incarnation: 1, epoch: 1, term: 1, ..Bounds::default() };
        let hosts: [Host; NODES] = std::array::from_fn(Host::new);
        let log = Consensus::new(hosts.iter().map(Host::voter));
        let empty = || Shared::new(VecDeque::new());
        let mut world = Self {
            at: Instant::ZERO,
            hosts: hosts.map(Shared::new),
            sides: [0; NODES],
            sent: std::array::from_fn(|_| std::array::from_fn(|_| empty())),
            stalled: [[false; NODES]; NODES],
            late_beats: std::array::from_fn(|_| std::array::from_fn(|_| None)),
            log: Shared::new(log),
            views: Shared::new(Views::default()),
            invariants: Shared::new(Invariants::default()),
            budget: setup,
        };
        (0..NODES).for_each(|number| world.start(number));
        let is_done = |world: &Self| world.invariants.published.iter().all(Option::is_some);
        // Advance time until all nodes have quorum, and then deliver the messages in flight.
        let mut seen = vec![world.clone()];
        while let Some(next) = world.steps().into_iter().find_map(|step| {
            let next = world.after(step).filter(|_| step != Step::Tick || !is_done(&world));
            next.filter(|next| !seen.contains(next))
        }) {
            seen.push(next.clone());
            world = next;
        }
        assert!(is_done(&world), "the nodes do not form a cluster");
        world.budget = bounds;
        world
    }

    /// Returns the state after a step, or `None` if nothing changes or a bound is exceeded.
    pub fn after(&self, step: Step) -> Option<Self> {
        let mut next = self.clone();
        next.apply(step)?;
        next.check_exclusive();
        next.run_immediate();
        let within = next.views.incarnation <= next.budget.incarnation
            && next.log.epoch.0 <= next.budget.epoch
            && next.log.term <= next.budget.term;
        (within && next != *self).then_some(next)
    }

    fn apply(&mut self, step: Step) -> Option<()> {
        match step {
            Step::Beat(number) => {
                self.budget.beats -= 1;
                self.beat(number);
            }
            Step::Install(number) => {
                let view = self.views.to_install(number)?;
                self.views.change(|views| views.mark_installed(number));
                self.act(number, |quorum, now, out| quorum.on_view(now, &view, true, out));
            }
            Step::Elect(number) => {
                let boot = self.boot(number);
                self.log.change(|log| log.elect(number, boot));
            }
            Step::Commit(number, responds) => {
                self.budget.lost_responses -= usize::from(!responds);
                self.log.change(|log| log.commit(number, responds));
            }
            Step::Depose(number) => self.learn(number),
            Step::Agree(number) => self.agree(number),
            Step::Tick => self.tick(),
            Step::SendLate(from, to) => {
                self.budget.late -= 1;
                self.late_beats[from][to] = Some(self.send_heartbeat(from, to)?);
            }
            Step::ReceiveLate(from, to) => {
                let heartbeat = self.late_beats[from][to].take()?;
                self.receive_heartbeat(from, to, heartbeat);
            }
            Step::Stall(from, to) => {
                self.budget.stalls -= 1;
                self.stalled[from][to] = true;
            }
            Step::Unstall(from, to) => self.stalled[from][to] = false,
            Step::Suspend(number) => {
                self.budget.suspends -= 1;
                self.hosts[number].change(|host| host.asleep = true);
            }
            Step::Wake(number) => {
                self.hosts[number].change(|host| host.asleep = false);
                self.fire_until(self.at);
            }
            Step::Crash(number) => self.crash(number),
            Step::Start(number) => self.start(number),
            Step::Partition(sides) => self.partition(sides),
        }
        Some(())
    }

    /// Runs all events that are not delayed.
    fn run_immediate(&mut self) {
        for _ in 0..MAX_EVENTS_PER_STEP {
            if self.run_next().is_none() {
                return;
            }
        }
        self.invariants.change(|invariants| invariants.fail("core", "the nodes never come to rest".into()));
    }

    fn run_next(&mut self) -> Option<()> {
        let awake = |world: &Self, number: &usize| world.hosts[*number].is_awake();
        let pairs = (0..NODES).flat_map(|to| (0..NODES).map(move |from| (from, to)));
        for (from, to) in pairs.filter(|(from, to)| !self.stalled[*from][*to] && awake(self, to)).collect::<Vec<_>>() {
            let arrived = if from == to { self.deliver_update(to) } else { self.deliver(from, to) };
            if arrived.is_some() {
                return arrived;
            }
        }
        for number in (0..NODES).filter(|number| awake(self, number)).collect::<Vec<_>>() {
            if self.hosts[number].has_unsent() {
                self.hosts[number].change(|host| host.sent_epochs = host.epochs());
                others(number).for_each(|to| self.exchange(number, to));
                return Some(());
            }
            if let Some(id) = self.views.to_stabilize(number) {
                self.views.change(|views| views.mark_stable(number));
                self.act(number, |quorum, now, out| quorum.on_stable(now, &id, out));
                return Some(());
            }
            if !self.log.replicas[number].state.leading && self.hears_leader(number) {
                self.learn(number);
                return Some(());
            }
        }
        None
    }

    /// Whether a node does not know the leader of the log, and can learn it.
    pub fn hears_leader(&self, number: usize) -> bool {
        let leads = |(leader, boot)| self.can_reach(number, leader) && self.boot(leader) == boot;
        self.log.leader.is_some_and(leads) && self.log.unsent_state(number, self.boot(number)).is_some()
    }

    fn learn(&mut self, number: usize) {
        let boot = self.boot(number);
        self.log.change(|log| log.learn(number, boot));
    }

    pub fn boot(&self, number: usize) -> u64 {
        self.hosts[number].identity.boot.count
    }

    fn now(&self) -> Now {
        Now { at: self.at, wall: WallTime(0) }
    }

    /// Runs an action on a node, and executes its effects.
    fn act(&mut self, number: usize, act: impl FnOnce(&mut Quorum, Now, &mut Vec<Effect>)) {
        let now = self.now();
        match self.hosts[number].change(|host| host.act(|quorum, out| act(quorum, now, out))) {
            Ok(effects) => effects.into_iter().for_each(|effect| self.effect(number, effect)),
            Err(message) => self.invariants.change(|invariants| invariants.fail("core", message)),
        }
        self.check_exclusive();
        self.publish(number);
    }

    fn effect(&mut self, number: usize, effect: Effect) {
        match effect {
            Effect::Send { peer, payload } => {
                let to = self.hosts.iter().position(|host| host.identity.name == peer);
                to.into_iter().for_each(|to| self.send(number, to, payload.clone()));
            }
            Effect::Consensus(order) => self.log.change(|log| log.order(number, order)),
            _ => {}
        }
    }

    /// Sends a message. Skips the list of voters, which all nodes know, and duplicates of messages in flight.
    fn send(&mut self, from: usize, to: usize, payload: Payload) {
        let known =
            matches!(payload, Payload::Quorum(QuorumMessage::Voters { .. })) || self.sent[from][to].contains(&payload);
        if self.are_linked(from, to) && !known {
            self.sent[from][to].change(|sent| sent.push_back(payload));
        }
    }

    fn deliver(&mut self, from: usize, to: usize) -> Option<()> {
        self.sent[from][to].front()?;
        let payload = self.sent[from][to].change(VecDeque::pop_front)?;
        let peer = self.hosts[from].identity.clone();
        self.act(to, |quorum, now, out| quorum.on_message(now, &peer, payload, out));
        Some(())
    }

    fn deliver_update(&mut self, number: usize) -> Option<()> {
        self.log.replicas[number].updates.front()?;
        let update = self.log.change(|log| log.replicas[number].updates.pop_front())?;
        self.act(number, |quorum, now, out| quorum.on_consensus_event(now, update.into(), out));
        Some(())
    }

    fn beat(&mut self, number: usize) {
        self.act(number, |quorum, now, out| quorum.on_timer(now, &|_| None, out));
        others(number).for_each(|to| self.exchange(number, to));
    }

    fn exchange(&mut self, from: usize, to: usize) {
        if self.can_reach(from, to)
            && let Some(heartbeat) = self.send_heartbeat(from, to)
        {
            self.receive_heartbeat(from, to, heartbeat);
        }
    }

    fn send_heartbeat(&mut self, from: usize, to: usize) -> Option<Heartbeat> {
        let peer = self.hosts[to].identity.clone();
        let (heartbeat, lease, vote) = self.hosts[from].heartbeat(self.at, &peer)?;
        self.act(from, |quorum, now, _| quorum.on_lease_sent(now, &peer, lease, vote));
        Some(heartbeat)
    }

    fn receive_heartbeat(&mut self, from: usize, to: usize, heartbeat: Heartbeat) {
        let peer = self.hosts[from].identity.clone();
        let since = heartbeat.counts_from(self.at);
        let lease = heartbeat.lease.map(|validity| (validity.epoch, expiry(since, validity)));
        let vote = heartbeat.vote.map(|vote| (vote.validity.epoch, expiry(since, vote.validity), vote.voter_sets));
        self.act(to, |quorum, now, out| quorum.on_lease_received(now, &peer, lease, vote, out));
    }

    /// Advances the clock by a tick, and fires the due timers of the nodes that are awake.
    fn tick(&mut self) {
        self.budget.ticks -= 1;
        let end = self.at + TICK;
        self.fire_until(end);
        self.at = end;
        for number in 0..NODES {
            if self.hosts[number].is_awake() {
                self.beat(number);
            }
        }
    }

    fn fire_until(&mut self, end: Instant) {
        let due = |world: &Self| {
            let awake = (0..NODES).filter(|number| world.hosts[*number].is_awake());
            awake
                .filter_map(|number| world.hosts[number].due.map(|due| (due, number)))
                .filter(|(due, _)| *due <= end)
                .min()
        };
        while let Some((due, number)) = due(self) {
            self.at = self.at.max(due);
            self.hosts[number].change(|host| host.due = None);
            self.act(number, Quorum::on_deadline);
        }
    }

    /// The nodes that can reach this one now, and itself.
    pub fn side(&self, number: usize) -> Vec<(usize, Identity)> {
        let here = (0..NODES).filter(|other| self.can_reach(number, *other));
        here.map(|other| (other, self.hosts[other].identity.clone())).collect()
    }

    fn agree(&mut self, number: usize) {
        let side = self.side(number);
        self.views.change(|views| views.agree(&side));
        for (member, _) in side {
            self.act(member, Quorum::on_transition);
        }
    }

    pub fn are_linked(&self, first: usize, other: usize) -> bool {
        let run = self.hosts[first].quorum.is_some() && self.hosts[other].quorum.is_some();
        run && self.sides[first] == self.sides[other]
    }

    /// Whether two nodes can exchange messages now.
    pub fn can_reach(&self, first: usize, other: usize) -> bool {
        self.are_linked(first, other) && self.hosts[first].is_awake() && self.hosts[other].is_awake()
    }

    /// Whether the node can exchange messages with a majority of the voters now.
    pub fn has_majority(&self, number: usize) -> bool {
        (0..NODES).filter(|other| self.can_reach(number, *other)).count() * 2 > NODES
    }

    /// Changes the partition. Messages in flight on failed links are lost, except for heartbeats that have arrived and
    /// wait.
    fn partition(&mut self, sides: Sides) {
        self.budget.partitions -= 1;
        let before = self.links();
        self.sides = sides;
        self.relink(&before);
    }

    fn links(&self) -> Vec<(usize, usize)> {
        let pairs = (0..NODES).flat_map(|first| others(first).map(move |other| (first, other)));
        pairs.filter(|(first, other)| self.are_linked(*first, *other)).collect()
    }

    /// Notifies all nodes of the links that have failed or come up.
    fn relink(&mut self, before: &[(usize, usize)]) {
        let now = self.links();
        for &(first, other) in before.iter().filter(|link| !now.contains(link)) {
            self.sent[first][other] = Shared::new(VecDeque::new());
            self.stalled[first][other] = false;
            let peer = self.hosts[other].identity.clone();
            self.act(first, |quorum, now, out| quorum.on_link_down(now, &peer, out));
        }
        for &(first, other) in now.iter().filter(|link| !before.contains(link)) {
            let peer = self.hosts[other].identity.clone();
            self.act(first, |quorum, now, out| quorum.on_link_up(now, &peer, out));
        }
    }

    fn crash(&mut self, number: usize) {
        self.budget.crashes -= 1;
        let before = self.links();
        self.hosts[number].change(Host::crash);
        self.stalled[number][number] = false;
        others(number).for_each(|other| self.late_beats[other][number] = None);
        self.views.change(|views| views.forget(number));
        self.log.change(|log| log.replicas[number] = crate::lease::consensus::Replica::default());
        self.invariants.change(|invariants| invariants.published[number] = None);
        self.relink(&before);
    }

    fn start(&mut self, number: usize) {
        let (before, now) = (self.links(), self.now());
        self.hosts[number].change(|host| host.start(number, now));
        self.log.change(|log| log.start(number));
        self.relink(&before);
    }

    /// Publishes the node's quorum status, as the core's `Node` does.
    fn publish(&mut self, number: usize) {
        let now = self.now();
        let Some(quorum) = &self.hosts[number].quorum else { return };
        let granted = quorum.granted(now).map(|(epoch, view, _)| (epoch, view.clone()));
        if self.invariants.published[number] == granted || granted.is_none() && is_renewing(&self.hosts[number], now) {
            return;
        }
        let hosts = &self.hosts;
        let excused = |other: usize| hosts[other].asleep || is_renewing(&hosts[other], now);
        self.invariants.change(|invariants| invariants.on_quorum(number, granted, excused));
    }

    /// Checks the answers that all nodes would give now about their quorum.
    fn check_exclusive(&mut self) {
        let grants = (0..NODES).filter_map(|number| {
            let (epoch, view, _) = self.hosts[number].quorum.as_ref()?.granted(self.now())?;
            Some((number, epoch, view.clone()))
        });
        let grants: Vec<_> = grants.collect();
        if grants.windows(2).any(|pair| pair[0].2 != pair[1].2) {
            self.invariants.change(|invariants| invariants.check_exclusive(&grants));
        }
    }
}

/// Whether a node has stopped in favour of the next grant, which it is about to have.
fn is_renewing(host: &Host, now: Now) -> bool {
    host.quorum.as_ref().is_some_and(|quorum| quorum.status(now).lack == Some(NoQuorumReason::Renewing))
}
