//! The simulated world: hosts, networks, virtual time, and the event queue.

mod access;
mod clients;
mod conn;
mod consensus;
mod features;
mod fencing;
mod operators;
mod prompt;
mod recovery;
mod runner;
mod sites;
mod trace;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use quorate_core::{
    Durable, Effect, Event, Note, Publication, Timer,
    types::{Address, ConnId, Duration},
    wire::{Frame, Request},
};

use crate::{
    check::Checkers,
    dice::Dice,
    disk::Disk,
    fault::{Fault, Trap},
    host::{Host, Time, Tune},
    network::Network,
};
pub use access::AccessRun;
pub use clients::Clients;
use clients::Turn;
use conn::Conn;
pub use consensus::Consensus;
use consensus::{Seat, Step};
pub use fencing::{DISK, DeviceFault, Fences};
pub use operators::Operators;
use operators::Part;
pub use prompt::{PROMPT, Promptness};
pub use recovery::recovered;
pub use runner::{Process, Runners};
use trace::describe;

/// A scheduled event.
#[derive(Clone, Debug)]
enum SimEvent {
    /// An event for a host's agent. It is dropped if the agent has restarted since.
    Core { host: usize, start: u64, event: Event },
    /// A frame, or the end of a connection, arrives at one end of it.
    Arrival { conn: u64, end: usize, frame: Option<Frame> },
    /// A connection arrives at the host that was dialled.
    Connection { conn: u64 },
    /// A host retries a connection, until a deadline.
    Redial { host: usize, start: u64, id: ConnId, address: Address, until: Time },
    /// Fence devices and watchdogs act.
    Fencing,
    /// A disk has synced.
    Synced { host: usize, start: u64, number: u64 },
    /// A site has stored a write of its seat.
    Stored { host: usize, start: u64, number: u64 },
    /// Another machine of a site takes the seat, unless the seat is taken.
    Seat { host: usize, start: u64 },
    /// A stopped process runs again.
    Resume { host: usize },
    /// A step of the consensus model.
    Consensus(Step),
    /// An event for a client.
    Client(usize, Turn),
    /// A step of a service's process, or a check by its runner.
    Process { host: usize, number: u64, step: runner::Step },
    /// The runner of a killed agent reports the end of an instance to the agent of any other host.
    Ended { host: usize, request: Request, tries: u32 },
    /// An operator may change the catalog.
    Operator,
    /// A participant of recovery acts.
    Program(usize, Part),
    /// The fault of a triggered trap strikes, unless the traps were disarmed.
    Strike { fault: Fault },
}

/// Traffic counters of a host, for V8.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Frames.
    pub frames: u64,
    /// Frames that are not heartbeats.
    pub messages: u64,
    /// Bytes, as [`World::weigh`] counts them.
    pub bytes: u64,
    /// Changes that a seat gave its site to store.
    pub writes: u64,
}

/// The backup of a machine.
#[derive(Clone, Debug)]
pub struct Backup {
    disk: (Disk, u64),
    seat: Seat,
}

/// The state of a simulation.
#[derive(Clone, Debug)]
pub struct World {
    /// The virtual time.
    pub time: Time,
    /// The hosts.
    pub hosts: Vec<Host>,
    /// The networks.
    pub network: Network,
    /// The random number generator.
    pub dice: Dice,
    /// The checkers.
    pub check: Checkers,
    /// Whether Q1, Q4 and Q5 are checked continuously. Each check inspects all hosts, which is too slow for thousands.
    pub checks_all_hosts: bool,
    /// The traffic that each host has sent.
    pub traffic: Vec<Traffic>,
    /// Returns the size of a frame on the wire. Without this function no bytes are counted.
    pub weigh: Option<fn(&Frame) -> u64>,
    /// Lines of a readable trace, when one is wanted.
    pub trace: Option<Vec<String>>,
    /// The model of the consensus library.
    pub consensus: Consensus,
    /// The clients of the agents.
    pub clients: Clients,
    /// The access rules.
    pub access: AccessRun,
    /// The operators, who define services.
    pub operators: Operators,
    /// The runners of services.
    pub runners: Runners,
    /// The orders of seats, if the sites run their tickets in place of the runners.
    pub(crate) ticket_orders: Option<Vec<(usize, quorate_core::recovery::ProcessOrder)>>,
    /// Fence devices and watchdogs.
    pub fences: Fences,
    /// The checker of how promptly quorum returns.
    pub prompt: Promptness,
    /// The time of the next tick of the consensus model.
    ticked: Time,
    tune: Tune,
    seeds: Vec<usize>,
    traps: Vec<Trap>,
    /// Traps that the next start of a service triggers.
    ambushes: Vec<Trap>,
    /// Whether the faults of triggered traps are skipped.
    disarmed: bool,
    queue: BinaryHeap<Reverse<(Time, u64, usize)>>,
    /// The scheduled events, at the indices that `queue` has. `free` lists the unused indices.
    events: Vec<Option<SimEvent>>,
    free: Vec<usize>,
    next: u64,
    conns: BTreeMap<u64, Conn>,
    next_conn: u64,
}

impl World {
    /// Creates a world of `hosts` hosts whose agents do not run yet. Each agent gets the addresses of the hosts in
    /// `seeds`.
    #[must_use]
    pub fn new(seed: u64, hosts: usize, network: Network, tune: Tune) -> Self {
        let mut dice = Dice::new(seed);
        let rate = |dice: &mut Dice| 0.99 + dice.below(2001) as f64 / 100_000.0;
        Self {
            time: Time::ZERO,
            hosts: (0..hosts).map(|number| Host::new(number, rate(&mut dice))).collect(),
            network,
            check: Checkers::new(hosts),
            traffic: vec![Traffic::default(); hosts],
            checks_all_hosts: true,
            weigh: None,
            trace: None,
            consensus: Consensus::new(seed, hosts),
            clients: Clients::new(seed),
            access: AccessRun::default(),
            operators: Operators::new(seed),
            runners: Runners::new(seed, hosts),
            ticket_orders: None,
            fences: Fences::default(),
            prompt: Promptness::default(),
            ticked: Time::ZERO,
            tune,
            seeds: (0..hosts.min(3)).collect(),
            traps: Vec::new(),
            ambushes: Vec::new(),
            disarmed: false,
            queue: BinaryHeap::new(),
            events: Vec::new(),
            free: Vec::new(),
            next: 0,
            conns: BTreeMap::new(),
            next_conn: 0,
            dice,
        }
    }

    /// Writes a line into the trace.
    pub fn say(&mut self, line: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{:>14?}  {}", self.time, line()));
        }
    }

    /// Records a violation at the current time, unless an earlier one exists.
    pub fn fail(&mut self, invariant: &'static str, what: String) {
        self.check.fail(self.time, invariant, what);
    }

    fn schedule(&mut self, at: Time, event: SimEvent) {
        self.next += 1;
        let place = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[place] = Some(event);
        self.queue.push(Reverse((at.max(self.time), self.next, place)));
    }

    /// Runs all events up to `until`, or until a checker finds a violation.
    pub fn run_until(&mut self, until: Time) {
        while let Some(Reverse((at, _, place))) = self.queue.peek().copied() {
            if at > until || self.check.violation().is_some() {
                break;
            }
            self.queue.pop();
            self.time = at;
            self.free.push(place);
            if let Some(event) = self.events[place].take() {
                self.dispatch(event);
            }
        }
        self.time = self.time.max(until);
    }

    /// Runs the simulation for `span`.
    pub fn run_for(&mut self, span: Duration) {
        self.run_until(self.time + span);
    }

    /// Runs the simulation until `done`, which is checked every 50 ms, or for at most `limit`. Returns whether `done`
    /// became true.
    pub fn run_while(&mut self, limit: Duration, done: impl Fn(&Self) -> bool) -> bool {
        let end = self.time + limit;
        while !done(self) {
            if self.time >= end || self.check.violation().is_some() {
                return false;
            }
            self.run_for(Duration::from_millis(50));
        }
        true
    }

    fn dispatch(&mut self, event: SimEvent) {
        match event {
            SimEvent::Core { host, start, event } => {
                if self.hosts[host].starts == start {
                    self.handle(host, event);
                }
            }
            SimEvent::Arrival { conn, end, frame } => self.arrive(conn, end, frame),
            SimEvent::Connection { conn } => self.connect(conn),
            SimEvent::Redial { host, start, id, address, until } => {
                if self.hosts[host].starts == start && self.hosts[host].node.is_some() {
                    self.dial(host, id, address, until);
                }
            }
            SimEvent::Fencing => self.step_fences(),
            SimEvent::Synced { host, start, number } => {
                if self.hosts[host].starts == start && self.hosts[host].disk.sync(number) {
                    self.handle(host, Event::Persisted { number });
                }
            }
            SimEvent::Stored { host, start, number } => self.stored(host, start, number),
            SimEvent::Seat { host, start } => self.take_seat(host, start),
            SimEvent::Resume { host } => self.resume(host),
            SimEvent::Consensus(step) => self.consent(step),
            SimEvent::Client(client, turn) => self.client(client, turn),
            SimEvent::Process { host, number, step } => self.process(host, number, step),
            SimEvent::Ended { host, request, tries } => self.say_ended(host, request, tries),
            SimEvent::Operator => self.operator(),
            SimEvent::Program(program, part) => self.take_part(program, part),
            SimEvent::Strike { fault } => {
                if !self.disarmed {
                    fault.apply(self);
                }
            }
        }
    }

    /// Gives the agent of a host an event.
    pub fn handle(&mut self, host: usize, event: Event) {
        if self.hosts[host].node.is_none() {
            return;
        }
        if let Some((_, waiting)) = &mut self.hosts[host].paused {
            waiting.push(event);
            return;
        }
        let effects = self.hosts[host].handle(self.time, event);
        for effect in self.let_out(host, effects) {
            self.carry_out(host, effect);
        }
        self.check.after(self.time, &self.hosts[host]);
        if self.checks_all_hosts {
            self.check.quorum(self.time, &self.hosts);
            self.check.gaps(self.time, &self.hosts, &self.network);
        }
        if self.operators.active {
            self.renew_rights(host);
            self.check.recovery(self.time, host, &self.hosts, &self.operators.catalogs);
        }
    }

    fn carry_out(&mut self, host: usize, effect: Effect) {
        match effect {
            Effect::Dial { conn, address } => self.dial(host, conn, address, self.time + self.network.connect),
            Effect::Send { conn, frame } => self.send(host, conn, Some(frame)),
            Effect::Close { conn } => self.close(host, conn),
            Effect::Arm { timer, at } => self.arm(host, timer, self.hosts[host].when(at)),
            Effect::Persist { number, durable } => self.persist(host, number, durable),
            Effect::Publish(publication) => self.publish(host, publication),
            Effect::Note(note) => self.note(host, &note),
            Effect::Consensus(order) => self.order(host, order),
            Effect::Coordinated { ticket, reply, .. } => self.reply(ticket, reply),
            Effect::Process(order) => self.run_service(host, order),
            Effect::Call { id, call } => self.call(host, id, &call),
            Effect::Directed { outcome, .. } => self.say(|| format!("n{host} follows: {outcome:?}")),
            Effect::Reply { .. } | Effect::Serve { .. } | Effect::Answered { .. } => {}
            // Like the real agent: the node joins with a new identity.
            Effect::Outdated { newest } => {
                self.say(|| format!("n{host} is OUTDATED: start {newest} is known"));
                self.replace(host);
                self.hosts[host].disk.count_from(newest);
                self.start(host);
            }
            Effect::Superseded => self.crash(host),
            Effect::Unsupported(features) => {
                self.say(|| format!("n{host} LACKS {features}"));
                self.crash(host);
            }
            Effect::Departed { confirmed } => {
                self.say(|| format!("n{host} departed, confirmed: {confirmed}"));
                self.stop(host);
            }
        }
    }

    /// Begins a write, and triggers the traps that wait for it.
    fn persist(&mut self, host: usize, number: u64, durable: Durable) {
        let (least, most) = self.hosts[host].sync;
        self.hosts[host].disk.write(number, durable);
        let span = self.dice.span(least, most) + self.spring_traps(host);
        if span > Duration::from_millis(100) {
            self.check.gaps.on_hang(host, self.time + span);
        }
        self.hosts[host].disk.take_until(self.time + span);
        let start = self.hosts[host].starts;
        self.schedule(self.time + span, SimEvent::Synced { host, start, number });
    }

    /// Triggers the traps for a host's write. Returns the extra duration of the write.
    fn spring_traps(&mut self, host: usize) -> Duration {
        let mut span = Duration::ZERO;
        while let Some(at) = self.traps.iter().position(|trap| trap.host == host) {
            let trap = self.traps.swap_remove(at);
            span += trap.write;
            self.schedule(self.time + trap.wait, SimEvent::Strike { fault: *trap.fault });
        }
        span
    }

    /// Sets a trap for the next write of its host.
    pub fn set_trap(&mut self, trap: Trap) {
        self.traps.push(trap);
    }

    /// Sets a trap for the next start of a service on its host.
    pub fn lie_in_wait(&mut self, trap: Trap) {
        self.ambushes.push(trap);
    }

    /// Triggers the traps for the start of a service on a host.
    fn ambush(&mut self, host: usize) {
        while let Some(at) = self.ambushes.iter().position(|trap| trap.host == host) {
            let trap = self.ambushes.swap_remove(at);
            self.schedule(self.time + trap.wait, SimEvent::Strike { fault: *trap.fault });
        }
    }

    /// Removes all traps. While `disarmed` is set, the faults of traps that were already triggered are skipped too.
    pub fn disarm(&mut self, disarmed: bool) {
        self.traps.clear();
        self.ambushes.clear();
        self.disarmed = disarmed;
    }

    fn arm(&mut self, host: usize, timer: Timer, at: Time) {
        let start = self.hosts[host].starts;
        self.schedule(at, SimEvent::Core { host, start, event: Event::Timer(timer) });
    }

    fn publish(&mut self, host: usize, publication: Publication) {
        if !matches!(publication, Publication::NodeChanged { .. }) {
            self.say(|| format!("n{host} {}", describe(&publication)));
        }
        self.check.published(self.time, host, &self.hosts, &publication);
    }

    fn note(&mut self, host: usize, note: &Note) {
        if let Note::Delivered { peer, session, seq } = note {
            return self.check.delivered(self.time, &self.hosts[host].identity, peer, *session, *seq);
        }
        self.say(|| format!("n{host} {note:?}"));
    }

    /// Starts a host's agent.
    pub fn start(&mut self, host: usize) {
        if self.hosts[host].node.is_some()
            || !self.hosts[host].profile.features.contains(self.hosts[host].disk.features_used())
        {
            return;
        }
        self.say(|| format!("n{host} starts"));
        self.kill_rest(host);
        let seed = self.dice.number();
        self.hosts[host].start(self.network.networks, self.tune, seed);
        self.check.started(self.time, host, &self.hosts[host].identity);
        self.check.resumed(self.time, &self.hosts[host]);
        self.programs_join(host);
        self.handle(host, Event::Start);
        self.adopt(host);
        self.seat(host);
        let seeds = self.seeds.iter().flat_map(|&seed| self.addresses(seed));
        self.discover(host, seeds.collect());
    }

    fn discover(&mut self, host: usize, addresses: Vec<Address>) {
        self.handle(host, Event::Discovered { source: "static".to_owned(), addresses });
    }

    /// Removes the seeds from all running agents, which can then find only the peers that they remember. Agents that
    /// start later get the seeds as usual.
    pub fn withdraw_seeds(&mut self) {
        self.say(|| "the seeds are WITHDRAWN".to_owned());
        (0..self.hosts.len()).for_each(|host| self.discover(host, Vec::new()));
    }

    /// The hosts whose addresses agents get at their start.
    #[must_use]
    pub fn seeds(&self) -> &[usize] {
        &self.seeds
    }

    /// Starts all agents that do not run.
    pub fn start_all(&mut self) {
        (0..self.hosts.len()).for_each(|host| self.start(host));
    }

    /// Ends the agent and its connections. The disk is unchanged. A suspended machine wakes up for this.
    fn stop(&mut self, host: usize) {
        self.hosts[host].node = None;
        self.hosts[host].paused = None;
        if std::mem::take(&mut self.hosts[host].suspended) {
            self.wake_runner(host);
        }
        self.orphan(host);
        for id in self.hosts[host].conns.keys().copied().collect::<Vec<_>>() {
            self.close(host, id);
        }
    }

    /// Cuts the power of a machine.
    pub fn power_off(&mut self, host: usize) {
        self.kill_all(host);
        self.crash(host);
    }

    /// Replaces the machine with one of the same name and an empty disk, without starting it.
    pub fn replace(&mut self, host: usize) {
        self.power_off(host);
        self.hosts[host].replace();
        self.vacate(host);
    }

    /// Returns a backup of the machine.
    #[must_use]
    pub fn back_up(&self, host: usize) -> Backup {
        Backup { disk: self.hosts[host].back_up(), seat: self.consensus.back_up(host) }
    }

    /// Restores the machine from a backup, without starting it.
    pub fn restore(&mut self, host: usize, backup: Backup) {
        self.power_off(host);
        self.hosts[host].restore(backup.disk);
        self.consensus.restore(host, backup.seat);
    }

    /// Kills the agent, as `kill -9` does. Unsynced writes may be lost, as in a power cut.
    pub fn crash(&mut self, host: usize) {
        if self.hosts[host].node.is_some() {
            self.say(|| format!("n{host} CRASHES"));
            self.hosts[host].disk.crash(&mut self.dice);
            self.unseat(host);
            self.stop(host);
        }
    }

    /// Asks the agent to leave.
    pub fn leave(&mut self, host: usize) {
        self.say(|| format!("n{host} is asked to leave"));
        self.hosts[host].departs = true;
        self.handle(host, Event::Command(quorate_core::Command::Leave));
    }

    /// Forces a new cluster from the data of a host.
    pub fn force(&mut self, host: usize) {
        self.handle(host, Event::Command(quorate_core::Command::Refound { ticket: u64::MAX }));
    }

    /// Stops the process for a while (SIGSTOP), or suspends the machine with all clocks that stop then.
    pub fn pause(&mut self, host: usize, span: Duration, suspended: bool) {
        if self.hosts[host].node.is_some() && self.hosts[host].paused.is_none() {
            let how = if suspended { "SUSPENDED" } else { "PAUSED" };
            self.say(|| format!("n{host} is {how} for {span:?}"));
            self.hosts[host].suspended = suspended;
            self.hosts[host].paused = Some((self.time + span, Vec::new()));
            self.schedule(self.time + span, SimEvent::Resume { host });
        }
    }

    fn resume(&mut self, host: usize) {
        if self.hosts[host].paused.as_ref().is_none_or(|(until, _)| *until > self.time) {
            return;
        }
        self.say(|| format!("n{host} runs again"));
        let (_, waiting) = self.hosts[host].paused.take().unwrap_or_default();
        if std::mem::take(&mut self.hosts[host].suspended) {
            self.wake_runner(host);
        }
        for event in waiting {
            self.handle(host, event);
        }
    }

    /// Ends all network faults, and delivers the stalled frames.
    pub fn heal(&mut self) {
        self.say(|| "the networks HEAL".to_owned());
        self.network.heal();
        self.flush();
    }

    /// Whether exactly these hosts are in one stable view.
    #[must_use]
    pub fn agree(&self, hosts: &[usize]) -> bool {
        let mut id = None;
        hosts.iter().all(|&host| {
            let Some(node) = &self.hosts[host].node else { return false };
            let status = node.view();
            let stable = status.state == quorate_core::status::ViewState::Stable;
            let Some(view) = status.view.filter(|view| stable && view.members.len() == hosts.len()) else {
                return false;
            };
            *id.get_or_insert(view.id.clone()) == view.id && view.contains(&self.hosts[host].identity)
        })
    }

    /// Whether all hosts are in one stable view.
    #[must_use]
    pub fn all_agree(&self) -> bool {
        self.agree(&Vec::from_iter(0..self.hosts.len()))
    }

    /// Whether all hosts have quorum.
    #[must_use]
    pub fn all_have_quorum(&self) -> bool {
        self.hosts.iter().all(|host| host.node.as_ref().is_some_and(|node| node.granted(host.now(self.time)).is_some()))
    }

    /// Whether all running agents know each other's newest report.
    #[must_use]
    pub fn share_news(&self) -> bool {
        let nodes = || self.hosts.iter().filter_map(|host| Some((&host.identity.name, host.node.as_ref()?)));
        nodes().all(|(name, node)| {
            let newest = node.newest_report(name);
            nodes().all(|(_, other)| other.newest_report(name) == newest)
        })
    }

    /// The hosts whose agents run.
    #[must_use]
    pub fn running(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|&host| self.hosts[host].node.is_some()).collect()
    }
}
