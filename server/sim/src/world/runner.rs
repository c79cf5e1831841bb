//! What runs services on a host: it outlives the agent, and ends what the agent does not speak up for in time.
//!
//! ```text
//!   started --ready--> ready        started, ready --exits--> gone
//!   any --told to end, agent gone, right over--> ending --in time, or killed--> gone
//!   any --right over, if it freezes--> frozen --right back, told to--> any        frozen --told to end--> gone
//! ```
//!
//! The agent says, whenever it does anything, until when each run may go on. When that is over the runner acts by
//! itself: it ends the process, which is killed when `loss_timeout` is over too, or freezes it. A frozen process that
//! is to end is killed without going on. A machine that is suspended runs nothing. When it wakes up the runner's time
//! may be over long since; then it acts at once, but the process may do something for up to [`STUN`].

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

use super::{DISK, SimEvent, World, trace::brief};
use crate::{
    check::Launch,
    dice::Dice,
    host::{Host, number},
};

/// For how long a process may work after its machine woke up, though its time is over.
const STUN: Duration = Duration::from_millis(50);
/// The tickets of runners are above those of clients.
const ENDED: u64 = 1 << 62;
/// How long a kill takes at most.
const KILL: Duration = Duration::from_millis(20);
/// How long an agent takes to tell a runner of maintenance.
const ORDERED: Duration = Duration::from_millis(30);

/// All runners and their processes.
#[derive(Clone, Debug)]
pub struct Runners {
    seed: u64,
    dice: Dice,
    /// The processes of each host.
    all: Vec<Vec<Process>>,
    next: u64,
    /// Nothing fails any more that can do well.
    tame: bool,
    /// Whether a scenario defines the services. Then the order of their stops is checked (U7).
    pub(super) is_scripted: bool,
    /// Whether every stop must get its `stop_timeout` (U7).
    pub expects_orderly_stops: bool,
    /// How many were started.
    pub launched: u64,
    ended: u64,
}

/// One process.
#[derive(Clone, Debug)]
pub struct Process {
    /// Unique in its world.
    pub number: u64,
    /// The fencing token in its environment.
    pub token: Option<Token>,
    /// Of which start of the agent it is.
    start: u64,
    run: u64,
    /// Which instance.
    pub slot: Slot,
    /// Of which service.
    pub service: Arc<Service>,
    /// The disks that it has open.
    pub disks: BTreeSet<u8>,
    /// It has said that it is ready.
    pub ready: bool,
    /// It is stopped by a signal.
    pub frozen: bool,
    /// The runner did that by itself.
    lapsed: bool,
    ending: bool,
    /// The agent has told it to end.
    told: bool,
    /// Its machine has woken up too late: it is about to be dealt with.
    stunned: bool,
    /// Until when it may go on, by the host's clock.
    until: Option<Instant>,
    /// When it is killed.
    killed: Option<Instant>,
    /// The runner is to look at it when its time is over.
    watched: bool,
    /// It runs on in maintenance, whatever becomes of its agent.
    kept: bool,
    /// An earlier seat of the site has told it to end. For the present one that is no failure.
    void: bool,
    /// Which restart of the service it is, and on which level it was started.
    generation: u64,
    level: u32,
    /// What frees its name when both it and its agent have ended.
    ended: Option<Request>,
}

/// What happens to a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Ready,
    Unwell,
    Exit,
    /// Its time may be over.
    Look,
    /// It is dealt with, after its machine woke up.
    Deal,
    /// Its runner is told by this start of the agent whether it runs on in maintenance.
    Keep(u64, bool),
}

/// How the program of a service behaves on a host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Nature {
    Good,
    /// It takes about as long as it may to be ready.
    Slow,
    Hangs,
    Exits,
    /// It ends by itself now and then.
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

    /// How often a process has started or ended.
    #[must_use]
    pub fn worked(&self) -> u64 {
        self.launched + self.ended
    }

    /// From here on nothing fails that can do well.
    pub fn tame(&mut self) {
        self.tame = true;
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
        let name = service
            .name
            .as_str()
            .bytes()
            .fold(self.seed, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3));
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
    /// The agent of a host wants something done with a process.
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
            // A runner that keeps a process asks for no right: the agent names none either.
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

    /// Where what is ready runs, and which start of it that is. What is about to end is left out.
    #[must_use]
    pub fn instances(&self) -> Vec<(usize, Slot, u64)> {
        let all = self.runners.all.iter().enumerate();
        let ready =
            all.flat_map(|(host, all)| all.iter().filter(|one| one.ready && !one.ending).map(move |one| (host, one)));
        ready.map(|(host, one)| (host, one.slot.clone(), one.number)).collect()
    }

    /// Whether all that is ready runs on without its agent.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.runners.all.iter().flatten().all(|process| process.kept || !process.ready)
    }

    /// What operators are told to run on without its agent, though it does not.
    #[must_use]
    pub fn is_told_wrongly(&self) -> Option<(usize, Slot)> {
        let status = |host: &Host| host.node.as_ref()?.recovers().status(host.now(self.time).at);
        let units = self.hosts.iter().filter_map(status).flat_map(|status| status.units);
        let told = units.filter(|unit| unit.report.as_ref().is_some_and(|report| report.unattended));
        // The process of a task that is finished may be about to end.
        let catalog = self.catalog().unwrap_or_default();
        let told = told.filter(|unit| !catalog.is_finished(&unit.slot, &unit.node));
        let mut told = told.map(|unit| (number(&unit.node), unit.slot));
        told.find(|(host, slot)| self.runners.all[*host].iter().any(|process| process.slot == *slot && !process.kept))
    }

    /// Whether the program of a service never gets ready on a host.
    #[must_use]
    pub fn fails(&self, service: &Service, host: usize) -> bool {
        self.runners.is_bad(service, host)
    }

    /// A service's process is killed.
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
            return self.check.fail(self.time, "process", what);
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
        // It has a right from the start, also when its agent says nothing more.
        self.renew_rights(host);
        self.check.recovered.launch(self.time, launch);
        self.check_proof(host, &slot);
        self.check_single(host, &slot);
    }

    /// A process is told to end, and is killed at `at` by the host's clock.
    fn end_process(&mut self, host: usize, at: usize, killed: Instant) {
        let now = self.hosts[host].now(self.time).at;
        let within = killed.since(now);
        self.check_stop(host, at, within);
        let dice = &mut self.runners.dice;
        let takes = match dice.below(10) {
            0..6 => dice.span(Duration::ZERO, Duration::from_millis(80)),
            6..8 => dice.span(Duration::ZERO, within.max(Duration::from_nanos(1))),
            // It takes no notice.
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

    /// Checks that a process is told to end after its dependents, and with its full time (U7). The model has no order without an agent.
    fn check_stop(&mut self, host: usize, at: usize, within: Duration) {
        let (all, is_checked) = (&self.runners.all[host], self.runners.is_scripted && !self.fences.is_active);
        let Process { slot, service, .. } = &all[at];
        let dependent = all.iter().find(|other| other.service.requires.contains(&slot.service));
        let disks = service.body.strip_prefix(DISK).filter(|_| within >= service.stop_timeout).unwrap_or_default();
        let is_user =
            |other: &Process| !other.ending && !other.kept && disks.iter().any(|disk| other.disks.contains(disk));
        if let Some(other) = dependent.filter(|_| is_checked && self.hosts[host].node.is_some()) {
            self.check.fail(self.time, "U7", format!("n{host} stops {slot} before {}", other.slot));
        } else if let Some(other) = all.iter().find(|other| other.slot != *slot && is_user(other)) {
            self.check.fail(self.time, "U7", format!("n{host} stops {slot} while {} works on its disk", other.slot));
        } else if self.runners.expects_orderly_stops && within < service.stop_timeout {
            self.check.fail(self.time, "U7", format!("n{host} gives {slot} only {within:?} to stop"));
        }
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
            // The agent was gone before it came to that.
            Step::Keep(..) => {}
        }
    }

    /// Looks whether the time of a process is over.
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

    /// The right of a process to run is over, and was not renewed.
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
            return self.schedule(
                self.time + Duration::from_millis(200),
                SimEvent::Process { host, number, step: Step::Exit },
            );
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

    /// The runner of a killed agent says that its instance has ended: to an agent that it reaches, or again later.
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

    /// The agent that started it hears what happened, if it is there.
    fn tell_process(&mut self, host: usize, at: usize, kind: ProcessFactKind) {
        let process = &self.runners.all[host][at];
        let (start, slot, run) = (process.start, process.slot.clone(), process.run);
        if !matches!(kind, ProcessFactKind::Ready | ProcessFactKind::Kept(_)) && !process.told {
            self.check.recovered.failed(host, &slot);
        }
        let event = Event::Process(ProcessFact { slot, run, kind });
        // What is told comes in order.
        let after = Duration::from_micros(500);
        self.schedule(self.time + after, SimEvent::Core { host, start, event });
    }

    /// The agent has done something: it says until when its processes may go on.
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

    /// Whether a process works. Of one whose machine woke up too late, what it does until the runner has dealt with it
    /// does not count: nothing but its fencing token keeps that off.
    fn works(&self, host: usize, process: &Process) -> bool {
        !process.frozen && !process.stunned && !self.hosts[host].suspended
    }

    /// Something of a single instance works here from now on: nothing of it does anywhere else.
    fn check_single(&mut self, host: usize, slot: &Slot) {
        let works = |host: usize| {
            let mut own = self.runners.all[host].iter();
            own.find(|process| process.slot == *slot && process.service.is_exclusive() && self.works(host, process))
        };
        if works(host).is_none() {
            return;
        }
        if self.has_sites() {
            return self.check_ticket(host, slot);
        }
        if let Some(other) = (0..self.hosts.len()).find(|&other| other != host && works(other).is_some()) {
            let what = format!("{slot} works on n{host} and on n{other}");
            self.check.fail(self.time, "S1", what);
        }
    }
}
