//! Model of the runners of services. A runner outlives its agent, and ends a process whose right to run is not renewed
//! in time.
//!
//! ```text
//!   started --ready--> ready        started, ready --exits--> gone
//!   any --stop order, agent gone, right expired--> stopping --in time, or killed--> gone
//!   any --right expired, if it freezes--> frozen --right renewed, thaw order--> any        frozen --stop order--> gone
//! ```
//!
//! After each of its steps, the agent renews the right of each run. When a right expires, the runner acts on its own:
//! it freezes the process, or stops it and kills it after `loss_timeout`. A frozen process that must end is killed
//! without resuming. A suspended machine runs nothing. When it wakes up, the right may have expired long ago. The
//! runner then acts at once, but the process may work for up to [`STUN`].

mod check;
mod leftover;

use std::{collections::BTreeSet, sync::Arc};

use quorate_core::{
    Command, Event,
    coordination::Patience,
    recovery::{ProcessFact, ProcessFactKind, ProcessOrder},
    types::{
        Duration, Instant, Slot, Token,
        service::{Service, WithoutQuorum},
    },
    wire::Request,
};

use super::{SimEvent, World, trace::brief};
use crate::{check::Launch, dice::Dice};

/// How long a process with an expired right may work after its machine woke up.
const STUN: Duration = Duration::from_millis(50);
/// The tickets of runners are above those of clients.
const ENDED: u64 = 1 << 62;
/// Maximum duration of a kill.
const KILL: Duration = Duration::from_millis(20);
/// The delay of a maintenance order from the agent to a runner.
const ORDERED: Duration = Duration::from_millis(30);

/// All runners and their processes.
#[derive(Clone, Debug)]
pub struct Runners {
    seed: u64,
    dice: Dice,
    /// The processes of each host.
    all: Vec<Vec<Process>>,
    next: u64,
    /// Whether services that can be healthy have stopped failing.
    pub(super) tame: bool,
    /// Whether a scenario defines the services. Then the order of their stops is checked (U7).
    pub(super) is_scripted: bool,
    /// Whether every stop must get its `stop_timeout` (U7).
    pub expects_orderly_stops: bool,
    /// Number of processes that were started.
    pub launched: u64,
    ended: u64,
}

/// A simulated process.
#[derive(Clone, Debug)]
pub struct Process {
    /// Unique in its world.
    pub number: u64,
    /// The fencing token in its environment.
    pub token: Option<Token>,
    /// The start of the agent that it belongs to.
    start: u64,
    run: u64,
    /// Its instance.
    pub slot: Slot,
    /// The definition of its service.
    pub service: Arc<Service>,
    /// The disks that it has open.
    pub disks: BTreeSet<u8>,
    /// Whether it has reported readiness.
    pub ready: bool,
    /// Whether it is frozen.
    pub frozen: bool,
    /// Whether the runner froze it on its own.
    lapsed: bool,
    ending: bool,
    /// Whether the agent has ordered it to stop.
    told: bool,
    /// Whether its machine woke up after its right expired, and the runner is about to act.
    stunned: bool,
    /// The end of its right to run, by the host's clock.
    until: Option<Instant>,
    /// The time at which it is killed.
    killed: Option<Instant>,
    /// Whether a check is scheduled for the end of its right.
    watched: bool,
    /// Whether it is in maintenance, and keeps running without its agent.
    kept: bool,
    /// Whether an earlier seat of the site ordered its stop. The current seat does not count that as a failure.
    void: bool,
    /// The restart generation of its service, and the level on which it was started.
    generation: u64,
    level: u32,
    /// The request that frees its name when both it and its agent have ended.
    ended: Option<Request>,
}

/// An event of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Ready,
    Unwell,
    Exit,
    /// The runner checks whether its time has expired.
    Look,
    /// The runner acts on it, after its machine woke up.
    Deal,
    /// This start of the agent turns maintenance on or off for the process.
    Keep(u64, bool),
}

/// The behaviour of a service's program on a host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Nature {
    Good,
    /// It needs about its whole start timeout to become ready.
    Slow,
    Hangs,
    Exits,
    /// It exits on its own now and then.
    Flaky,
}

impl Runners {
    /// Runners with nothing to run.
    #[must_use]
    pub fn new(seed: u64, hosts: usize) -> Self {
        let dice = Dice::new(seed ^ 0x12_0055);
        Self {
            seed,
            dice,
            all: vec![Vec::new(); hosts],
            next: 0,
            tame: false,
            is_scripted: false,
            expects_orderly_stops: false,
            launched: 0,
            ended: 0,
        }
    }

    /// The processes of a host.
    #[must_use]
    pub fn of(&self, host: usize) -> &[Process] {
        &self.all[host]
    }

    /// Returns the number of process starts and ends so far.
    #[must_use]
    pub fn worked(&self) -> u64 {
        self.launched + self.ended
    }

    /// Whether the program of a service never gets ready on a host.
    #[must_use]
    pub fn is_bad(&self, service: &Service, host: usize) -> bool {
        matches!(self.nature(service, host), Nature::Hangs | Nature::Exits)
    }

    fn nature(&self, service: &Service, host: usize) -> Nature {
        if self.is_scripted {
            return if *service.body == *b"broken" { Nature::Exits } else { Nature::Good };
        }
        let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        let name = service.name.as_str().bytes().fold(self.seed, mix);
        let mut dice = Dice::new(name ^ service.version);
        let nature = match dice.below(24) {
            0 => Nature::Hangs,
            1 => Nature::Exits,
            2 if dice.below(4) == host => Nature::Hangs,
            3 | 4 if dice.below(4) == host => Nature::Exits,
            5..9 => Nature::Flaky,
            9..12 => Nature::Slow,
            _ => Nature::Good,
        };
        if self.tame && matches!(nature, Nature::Flaky | Nature::Slow) { Nature::Good } else { nature }
    }
}

impl World {
    /// Executes an agent's order for a process.
    pub(super) fn run_service(&mut self, host: usize, order: ProcessOrder) {
        self.say(|| format!("n{host} {}", brief(&order)));
        if let Some(orders) = &mut self.ticket_orders {
            return orders.push((host, order));
        }
        match order {
            ProcessOrder::Launch { slot, run, service, generation, level, token, epoch, .. } => {
                let launch = Launch { host, slot: slot.clone(), service: service.clone(), token, epoch };
                self.launch(launch, run, (generation, level));
                self.ambush(host);
            }
            ProcessOrder::Stop { slot, run, within } => {
                let now = self.hosts[host].now(self.time).at;
                if let Some(at) = self.find(host, &slot, run) {
                    self.runners.all[host][at].told = true;
                    self.check.recovered.stopped(host, &slot);
                    self.end_process(host, at, now + within);
                }
            }
            ProcessOrder::Freeze { slot, run } => {
                if let Some(at) = self.find(host, &slot, run) {
                    let process = &mut self.runners.all[host][at];
                    (process.frozen, process.lapsed) = (true, false);
                }
            }
            ProcessOrder::Thaw { slot, run } => {
                if let Some(at) = self.find(host, &slot, run) {
                    self.thaw(host, at);
                }
            }
            ProcessOrder::Define { slot, run, service } => {
                if let Some(at) = self.find(host, &slot, run) {
                    self.runners.all[host][at].service = service;
                }
            }
            // A process in maintenance needs no right, and the agent sends none.
            ProcessOrder::Keep { slot, run, keep } => {
                if let Some(at) = self.find(host, &slot, run) {
                    let process = &self.runners.all[host][at];
                    let (number, step) = (process.number, Step::Keep(process.start, keep));
                    self.schedule(self.time + ORDERED, SimEvent::Process { host, number, step });
                }
            }
            ProcessOrder::Signal { .. }
            | ProcessOrder::Probe { .. }
            | ProcessOrder::Clean { .. }
            | ProcessOrder::RequireFencing { .. }
            | ProcessOrder::StopTimeout { .. }
            | ProcessOrder::Dependents { .. } => {}
        }
    }

    /// Returns the host, slot and number of each ready process, except those that are about to end.
    #[must_use]
    pub fn instances(&self) -> Vec<(usize, Slot, u64)> {
        let all = self.runners.all.iter().enumerate();
        let ready =
            all.flat_map(|(host, all)| all.iter().filter(|one| one.ready && !one.ending).map(move |one| (host, one)));
        ready.map(|(host, one)| (host, one.slot.clone(), one.number)).collect()
    }

    /// Whether the program of a service never gets ready on at least one host.
    #[must_use]
    pub fn fails_somewhere(&self, service: &Service) -> bool {
        (0..self.hosts.len()).any(|host| self.runners.is_bad(service, host))
    }

    /// Kills the process of a service.
    pub fn kill_service(&mut self, host: usize, slot: &Slot) {
        if let Some(at) = self.runners.all[host].iter().position(|process| process.slot == *slot) {
            self.check.recovered.failed(host, slot);
            self.gone(host, at, "killed");
        }
    }

    fn find(&self, host: usize, slot: &Slot, run: u64) -> Option<usize> {
        let start = self.hosts[host].starts;
        let own = |process: &Process| process.slot == *slot && process.run == run && process.start == start;
        self.runners.all[host].iter().position(own)
    }

    fn launch(&mut self, launch: Launch, run: u64, (generation, level): (u64, u32)) {
        let Launch { host, slot, service, token, .. } = launch.clone();
        if self.runners.all[host].iter().any(|process| process.slot == slot) {
            let what = format!("n{host} starts {slot} while its process of an earlier run is there");
            return self.fail("process", what);
        }
        let ms = Duration::from_millis;
        let nature = self.runners.nature(&service, host);
        let limit = service.start_timeout;
        self.runners.next += 1;
        self.runners.launched += 1;
        let number = self.runners.next;
        let start = self.hosts[host].starts;
        let ended = self.hosts[host].node.as_ref().and_then(|node| node.recovers().ended(&slot));
        let process = Process {
            number,
            token,
            start,
            run,
            slot: slot.clone(),
            disks: self.open_disks(host, &service),
            service,
            ready: false,
            frozen: false,
            lapsed: false,
            ending: false,
            told: false,
            stunned: false,
            until: None,
            killed: None,
            watched: false,
            kept: false,
            void: false,
            generation,
            level,
            ended,
        };
        self.runners.all[host].push(process);
        let dice = &mut self.runners.dice;
        let soon = dice.span(ms(5), ms(300)).min(limit / 2);
        let steps = match nature {
            Nature::Good => vec![(soon, Step::Ready)],
            Nature::Slow => vec![(dice.span(ms(100), limit + limit / 8), Step::Ready)],
            Nature::Hangs => vec![],
            Nature::Exits => vec![(dice.span(ms(5), ms(400)), Step::Exit)],
            Nature::Flaky if dice.chance(0.6) => vec![(soon, Step::Ready)],
            Nature::Flaky => {
                let step = if dice.chance(0.3) { Step::Unwell } else { Step::Exit };
                vec![(soon, Step::Ready), (dice.span(ms(1), ms(6000)), step)]
            }
        };
        for (after, step) in steps {
            self.schedule(self.time + after, SimEvent::Process { host, number, step });
        }
        // The process has a right from its start, even if its agent sends nothing more.
        self.renew_rights(host);
        self.check.recovered.launch(self.time, launch);
        self.check_proof(host, &slot);
        self.check_single(host, &slot);
    }

    /// Orders the process at index `at` to stop. It is killed at `killed`, by the host's clock.
    fn end_process(&mut self, host: usize, at: usize, killed: Instant) {
        let now = self.hosts[host].now(self.time).at;
        let within = killed.since(now);
        self.check_stop(host, at, within);
        let dice = &mut self.runners.dice;
        let takes = match dice.below(10) {
            0..6 => dice.span(Duration::ZERO, Duration::from_millis(80)),
            6..8 => dice.span(Duration::ZERO, within.max(Duration::from_nanos(1))),
            // The process ignores the stop.
            _ => within + KILL,
        };
        let process = &mut self.runners.all[host][at];
        if process.frozen {
            return self.gone(host, at, "killed while frozen");
        }
        process.ending = true;
        let killed = process.killed.map_or(killed, |before| before.min(killed));
        process.killed = Some(killed);
        let number = process.number;
        if takes < within {
            self.schedule(self.time + takes, SimEvent::Process { host, number, step: Step::Exit });
        }
        let due = self.hosts[host].when(killed);
        self.schedule(due, SimEvent::Process { host, number, step: Step::Look });
    }

    fn thaw(&mut self, host: usize, at: usize) {
        let process = &mut self.runners.all[host][at];
        (process.frozen, process.lapsed) = (false, false);
        let slot = process.slot.clone();
        self.say(|| format!("n{host}: {slot} goes on"));
        self.check_single(host, &slot);
    }

    pub(super) fn process(&mut self, host: usize, number: u64, step: Step) {
        let Some(at) = self.runners.all[host].iter().position(|process| process.number == number) else { return };
        if let Some((until, _)) = &self.hosts[host].paused
            && self.hosts[host].suspended
        {
            let until = *until;
            return self.schedule(until, SimEvent::Process { host, number, step });
        }
        let process = &mut self.runners.all[host][at];
        match step {
            Step::Ready | Step::Unwell | Step::Exit if process.frozen => {
                let later = self.time + Duration::from_millis(200);
                self.schedule(later, SimEvent::Process { host, number, step });
            }
            Step::Ready if !process.ending => {
                process.ready = true;
                let (slot, version) = (process.slot.clone(), process.service.version);
                self.check.recovered.said_ready(host, &slot, version);
                self.tell_process(host, at, ProcessFactKind::Ready);
            }
            Step::Unwell if !process.ending && !self.runners.tame => {
                self.tell_process(host, at, ProcessFactKind::Unwell("it does not answer".to_owned()));
            }
            Step::Ready | Step::Unwell => {}
            Step::Exit if self.runners.tame && !process.ending && process.ready => {}
            Step::Exit => self.gone(host, at, "ended"),
            Step::Look => self.look(host, at),
            Step::Deal => self.deal(host, at),
            Step::Keep(start, keep) if self.hosts[host].node.is_some() && self.hosts[host].starts == start => {
                process.kept = keep;
                self.tell_process(host, at, ProcessFactKind::Kept(keep));
            }
            // The agent ended before it sent the order.
            Step::Keep(..) => {}
        }
    }

    /// Checks whether the time of a process has expired.
    fn look(&mut self, host: usize, at: usize) {
        let now = self.hosts[host].now(self.time).at;
        let process = &mut self.runners.all[host][at];
        let number = process.number;
        if process.killed.is_some_and(|killed| killed <= now) {
            return self.gone(host, at, "killed");
        }
        process.watched = false;
        if process.frozen || process.kept {
            return;
        }
        let Some(until) = process.until else { return };
        if until > now {
            process.watched = true;
            let due = self.hosts[host].when(until);
            return self.schedule(due, SimEvent::Process { host, number, step: Step::Look });
        }
        self.lapse(host, at, until);
    }

    /// Handles the expiry of a process's right to run.
    fn lapse(&mut self, host: usize, at: usize, until: Instant) {
        let process = &mut self.runners.all[host][at];
        let slot = process.slot.clone();
        let killed = until + process.service.loss_timeout;
        if process.killed.is_some_and(|before| before <= killed) {
            return;
        }
        if process.service.without_quorum == WithoutQuorum::Freeze && !process.ending {
            (process.frozen, process.lapsed) = (true, true);
            self.say(|| format!("n{host}'s runner freezes {slot}"));
        } else {
            self.say(|| format!("n{host}'s runner ends {slot}"));
            self.end_process(host, at, killed);
        }
    }

    fn deal(&mut self, host: usize, at: usize) {
        let process = &mut self.runners.all[host][at];
        process.stunned = false;
        if process.service.without_quorum == WithoutQuorum::Freeze && !process.ending {
            (process.frozen, process.lapsed) = (true, true);
        } else {
            self.gone(host, at, "killed");
        }
    }

    fn gone(&mut self, host: usize, at: usize, why: &str) {
        let process = &mut self.runners.all[host][at];
        if self.fences.is_stuck(host, &process.service) {
            let number = process.number;
            process.ending = true;
            let later = self.time + Duration::from_millis(200);
            return self.schedule(later, SimEvent::Process { host, number, step: Step::Exit });
        }
        let is_void = self.runners.all[host][at].void;
        let kind = if is_void { ProcessFactKind::Lapsed } else { ProcessFactKind::Gone(why.to_owned()) };
        self.tell_process(host, at, kind);
        let process = self.runners.all[host].remove(at);
        self.runners.ended += 1;
        self.say(|| format!("n{host}: {} of run {} is gone: {why}", process.slot, process.run));
        let is_alone = self.hosts[host].node.is_none() || self.hosts[host].starts != process.start;
        if let Some(request) = process.ended.filter(|_| is_alone) {
            let after = self.runners.dice.span(Duration::from_millis(5), Duration::from_millis(300));
            self.schedule(self.time + after, SimEvent::Ended { host, request, tries: 30 });
        }
    }

    /// Reports the end of an instance, for the runner of a killed agent, to any reachable agent. Retries later if there
    /// is none.
    pub(super) fn say_ended(&mut self, host: usize, request: Request, tries: u32) {
        let is_open = |to: usize| (0..self.network.networks).any(|network| self.network.open(host, to, network));
        let reached = |to: &usize| *to != host && self.hosts[*to].node.is_some() && is_open(*to);
        let others: Vec<usize> = (0..self.hosts.len()).filter(reached).collect();
        if others.is_empty() {
            if tries > 0 {
                let later = self.time + Duration::from_millis(100);
                self.schedule(later, SimEvent::Ended { host, request, tries: tries - 1 });
            }
            return;
        }
        let to = others[self.runners.dice.below(others.len())];
        self.say(|| format!("n{host} tells n{to} what has ended: {:?}", request.act));
        self.end_duty(&request.act);
        self.runners.next += 1;
        let (ticket, patience) = (ENDED + self.runners.next, Patience::Answer);
        self.handle(to, Event::Command(Command::Coordinate { ticket, request, patience }));
    }

    /// Reports an event to the agent that started the process, if that agent still runs.
    fn tell_process(&mut self, host: usize, at: usize, kind: ProcessFactKind) {
        let process = &self.runners.all[host][at];
        let (start, slot, run) = (process.start, process.slot.clone(), process.run);
        if !matches!(kind, ProcessFactKind::Ready | ProcessFactKind::Kept(_)) && !process.told {
            self.check.recovered.failed(host, &slot);
        }
        let event = Event::Process(ProcessFact { slot, run, kind });
        // A fixed delay keeps the reports in order.
        let after = Duration::from_micros(500);
        self.schedule(self.time + after, SimEvent::Core { host, start, event });
    }

    /// Renews the rights of a host's processes, as the agent does after each step.
    pub(super) fn renew_rights(&mut self, host: usize) {
        if self.runners.all[host].is_empty() {
            return;
        }
        let now = self.hosts[host].now(self.time).at;
        let Some(node) = &self.hosts[host].node else { return };
        let start = self.hosts[host].starts;
        let mut back = Vec::new();
        let mut looks = Vec::new();
        for (slot, run, until) in node.recovers().rights() {
            let own = |process: &Process| process.run == run && process.slot == *slot && process.start == start;
            let Some(at) = self.runners.all[host].iter().position(own) else { continue };
            let process = &mut self.runners.all[host][at];
            process.until = until;
            if process.lapsed && until.is_none_or(|until| until > now) {
                back.push(at);
            }
            if let Some(until) = until.filter(|_| !process.watched && !process.frozen) {
                process.watched = true;
                looks.push((process.number, until));
            }
        }
        for (number, until) in looks {
            let due = self.hosts[host].when(until);
            self.schedule(due, SimEvent::Process { host, number, step: Step::Look });
        }
        for at in back {
            self.thaw(host, at);
            let process = &mut self.runners.all[host][at];
            process.watched = true;
            let number = process.number;
            self.schedule(self.time, SimEvent::Process { host, number, step: Step::Look });
        }
    }
}
