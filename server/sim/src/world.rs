//! The simulated world: hosts, networks, virtual time, and the event queue.

mod access;
mod clients;
mod conn;
mod consensus;
mod entrances;
mod features;
mod fencing;
mod operators;
mod processors;
mod quorum_return;
mod recovery;
mod runner;
mod sites;
mod trace;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    sync::Arc,
};

use quorate_core::{
    DurableState, Effect, Event, LogEvent, Publication, Timer,
    recovery::RecoveryUpdate,
    types::{Address, ConnId, Duration, service::Service},
    wire::{Frame, Request},
};

use crate::{
    check::Checkers,
    cost,
    disk::Disk,
    fault::{Fault, TriggeredFault},
    host::{Host, Time, Tune},
    network::Network,
    rng::Rng,
};
pub use access::AccessModel;
use clients::ClientEvent;
pub use clients::Clients;
use conn::Conn;
pub use consensus::Consensus;
use consensus::{ConsensusStep, Replica};
pub use fencing::{DISK, DeviceFault, FencingModel};
pub use operators::Operators;
use operators::ParticipantAction;
pub use processors::Budget;
use processors::Scheduler;
pub use quorum_return::{RETURN_LIMIT, ReturnChecker};
pub use recovery::expect_recovery;
pub(crate) use runner::script::{Program, Script};
pub use runner::{
    Process, Runners,
    roles::{ReplicaModel, RoleModel},
    script::Flaw,
};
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
    /// A host that has a processor goes on, for the rest of its time slice.
    Compute { host: usize, slice_left: Duration },
    /// Fence devices and watchdogs act.
    Fencing,
    /// A disk has synced.
    Synced { host: usize, start: u64, number: u64 },
    /// A site has stored a write of its seat.
    Stored { host: usize, start: u64, number: u64 },
    /// Another machine of a site takes the seat, unless the seat is taken.
    TakeSeat { host: usize, start: u64 },
    /// A stopped process runs again.
    Resume { host: usize },
    /// A step of the consensus model.
    Consensus(ConsensusStep),
    /// An event for a client.
    Client(usize, ClientEvent),
    /// A step of a service's process, or a check by its runner.
    Process { host: usize, number: u64, step: runner::ProcessStep },
    /// The probe for the resource of a service ends, unless it hangs.
    Probe { host: usize, start: u64, service: Arc<Service> },
    /// A step of a replica of the database.
    Role { host: usize, number: u64, step: runner::roles::RoleStep },
    /// The runner of a killed agent reports the end of an instance to the agent of any other host.
    ReportEnd { host: usize, request: Request, tries: u32 },
    /// An operator may change the catalog.
    Operator,
    /// A participant of recovery acts.
    Participant(usize, ParticipantAction),
    /// The fault of a triggered trap strikes, unless the traps were disarmed.
    Inject { fault: Fault },
}

/// Traffic counters of a host, for V8.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Frames.
    pub frames: u64,
    /// Frames that are not heartbeats.
    pub messages: u64,
    /// Bytes, as [`World::frame_size`] counts them.
    pub bytes: u64,
    /// Changes that a seat gave its site to store.
    pub writes: u64,
    /// Processor time, while there is a [`Budget`].
    pub processor_time: Duration,
}

/// The backup of a machine.
#[derive(Clone, Debug)]
pub struct Backup {
    disk: (Disk, u64),
    replica: Replica,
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
    pub rng: Rng,
    /// The checkers.
    pub check: Checkers,
    /// Whether Q1, Q4 and Q5 are checked continuously. Each check inspects all hosts, which is too slow for thousands.
    pub checks_all_hosts: bool,
    /// Whether a client of each host renews its promise of quorum all the time (M3).
    pub follows_quorum: bool,
    /// The traffic that each host has sent.
    pub traffic: Vec<Traffic>,
    /// Returns the size of a frame on the wire. Without this function no bytes are counted.
    pub frame_size: Option<fn(&Frame) -> u64>,
    /// Lines of a readable trace, when one is wanted.
    pub trace: Option<Vec<String>>,
    /// The model of the consensus library.
    pub consensus: Consensus,
    /// The clients of the agents.
    pub clients: Clients,
    /// The access rules.
    pub access: AccessModel,
    /// The operators, who define services.
    pub operators: Operators,
    /// The runners of services.
    pub runners: Runners,
    /// The programs and resources, if a scenario controls them.
    pub(crate) script: Option<Script>,
    /// The database with a promoted role.
    pub roles: RoleModel,
    /// The orders of seats, if the sites run their tickets in place of the runners.
    pub(crate) ticket_orders: Option<Vec<(usize, quorate_core::recovery::ProcessOrder)>>,
    /// Fence devices and watchdogs.
    pub fencing: FencingModel,
    /// The checker of how promptly quorum returns.
    pub quorum_return: ReturnChecker,
    /// The time of the next tick of the consensus model.
    next_tick: Time,
    scheduler: Scheduler,
    tune: Tune,
    seeds: Vec<usize>,
    write_triggers: Vec<TriggeredFault>,
    /// Traps that the next start of a service triggers.
    launch_triggers: Vec<TriggeredFault>,
    /// Whether the faults of triggered traps are skipped.
    disarmed: bool,
    queue: BinaryHeap<Reverse<(Time, u64, usize)>>,
    /// The scheduled events, at the indices that `queue` has. `free` lists the unused indices.
    events: Vec<Option<SimEvent>>,
    free: Vec<usize>,
    next_seq: u64,
    conns: BTreeMap<u64, Conn>,
    next_conn: u64,
}

impl World {
    /// Creates a world of `hosts` hosts whose agents do not run yet. Each agent gets the addresses of the hosts in
    /// `seeds`.
    #[must_use]
    pub fn new(seed: u64, hosts: usize, network: Network, tune: Tune) -> Self {
        let mut rng = Rng::new(seed);
        let rate = |rng: &mut Rng| 0.99 + rng.below(2001) as f64 / 100_000.0;
        Self {
            time: Time::ZERO,
            hosts: (0..hosts).map(|number| Host::new(number, rate(&mut rng))).collect(),
            network,
            check: Checkers::new(hosts),
            traffic: vec![Traffic::default(); hosts],
            checks_all_hosts: true,
            follows_quorum: false,
            frame_size: None,
            trace: None,
            consensus: Consensus::new(seed, hosts),
            clients: Clients::new(seed),
            access: AccessModel::default(),
            operators: Operators::new(seed),
            runners: Runners::new(seed, hosts),
            script: None,
            roles: RoleModel::new(seed),
            ticket_orders: None,
            fencing: FencingModel::default(),
            quorum_return: ReturnChecker::default(),
            next_tick: Time::ZERO,
            scheduler: Scheduler::default(),
            tune,
            seeds: (0..hosts.min(3)).collect(),
            write_triggers: Vec::new(),
            launch_triggers: Vec::new(),
            disarmed: false,
            queue: BinaryHeap::new(),
            events: Vec::new(),
            free: Vec::new(),
            next_seq: 0,
            conns: BTreeMap::new(),
            next_conn: 0,
            rng,
        }
    }

    /// Writes a line into the trace.
    pub fn log(&mut self, line: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{:>14?}  {}", self.time, line()));
        }
    }

    /// Records a violation at the current time, unless an earlier one exists.
    pub fn fail(&mut self, invariant: &'static str, message: String) {
        self.check.fail(self.time, invariant, message);
    }

    fn schedule(&mut self, at: Time, event: SimEvent) {
        self.next_seq += 1;
        let index = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[index] = Some(event);
        self.queue.push(Reverse((at.max(self.time), self.next_seq, index)));
    }

    /// Runs all events up to `until`, or until a checker finds a violation.
    pub fn run_until(&mut self, until: Time) {
        while let Some(Reverse((at, _, index))) = self.queue.peek().copied() {
            if at > until || self.check.violation().is_some() {
                break;
            }
            self.queue.pop();
            self.time = at;
            self.free.push(index);
            if let Some(event) = self.events[index].take() {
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
    pub fn wait_for(&mut self, limit: Duration, done: impl Fn(&Self) -> bool) -> bool {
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
            SimEvent::Compute { host, slice_left } => self.compute(host, slice_left),
            SimEvent::Fencing => self.step_fencing(),
            SimEvent::Synced { host, start, number } => {
                if self.hosts[host].starts == start && self.hosts[host].disk.sync(number) {
                    self.handle(host, Event::Persisted { number });
                }
            }
            SimEvent::Stored { host, start, number } => self.on_stored(host, start, number),
            SimEvent::TakeSeat { host, start } => self.take_seat(host, start),
            SimEvent::Resume { host } => self.resume(host),
            SimEvent::Consensus(step) => self.on_consensus_step(step),
            SimEvent::Client(client, input) => self.on_client_event(client, input),
            SimEvent::Process { host, number, step } => self.on_process_step(host, number, step),
            SimEvent::Probe { host, start, service } => self.end_probe(host, start, service),
            SimEvent::Role { host, number, step } => self.on_role_step(host, number, step),
            SimEvent::ReportEnd { host, request, tries } => self.report_end(host, request, tries),
            SimEvent::Operator => self.step_operator(),
            SimEvent::Participant(participant, action) => self.step_participant(participant, action),
            SimEvent::Inject { fault } => {
                if !self.disarmed {
                    fault.apply(self);
                }
            }
        }
    }

    /// Gives the agent of a host an event at once.
    fn handle_now(&mut self, host: usize, event: Event) {
        let Some(node) = &self.hosts[host].node else { return };
        let [(_, channels), _, _, (_, reports), ..] = node.table_sizes();
        if let Some((_, waiting)) = &mut self.hosts[host].paused {
            waiting.push(event);
            return;
        }
        self.charge(host, cost::of_event(&event, reports, channels));
        let effects = self.hosts[host].handle(self.time, event);
        if self.has_budget() {
            self.charge(host, effects.iter().map(cost::of_effect).sum());
            // Q4 is about hosts that have the time to answer.
            self.check.gaps.on_hang(host, self.time);
        }
        for effect in self.gate_effects(host, effects) {
            self.execute(host, effect);
        }
        self.check.check_limits(self.time, &self.hosts[host]);
        if self.follows_quorum {
            self.check.renew_promise(self.time, &mut self.hosts[host]);
        }
        if self.checks_all_hosts {
            self.check.check_quorum(self.time, &self.hosts);
            self.check.gaps(self.time, &self.hosts, &self.network);
        }
        if self.operators.active {
            self.renew_rights(host);
            self.check.check_recovery(self.time, host, &self.hosts, &self.operators.catalogs);
        }
    }

    fn execute(&mut self, host: usize, effect: Effect) {
        match effect {
            Effect::Dial { conn, address } => self.dial(host, conn, address, self.time + self.network.connect_timeout),
            Effect::Send { conn, frame } => self.send(host, conn, Some(frame)),
            Effect::Close { conn } => self.close(host, conn),
            Effect::Arm { timer, at } => self.arm(host, timer, self.hosts[host].to_sim_time(at)),
            Effect::Persist { number, durable } => self.persist(host, number, durable),
            Effect::Publish(publication) => self.publish(host, publication),
            Effect::Log(note) => self.on_log_event(host, &note),
            Effect::Consensus(order) => self.on_consensus_order(host, order),
            Effect::CoordinationReply { caller_id: ticket, reply, .. } => self.deliver_reply(ticket, reply),
            Effect::Process(order) => self.on_process_order(host, order),
            Effect::Call { id, call } => self.call_participant(host, id, &call),
            Effect::DirectiveResult { outcome, .. } => {
                self.log(|| format!("n{host} follows: {outcome:?}"));
                if let Some(script) = &mut self.script {
                    script.outcome = Some(outcome);
                }
            }
            Effect::Reply { .. } | Effect::Serve { .. } | Effect::Response { .. } => {}
            // Like the real agent: the node joins with a new identity.
            Effect::Outdated { newest } => {
                self.log(|| format!("n{host} is OUTDATED: start {newest} is known"));
                self.replace(host);
                self.hosts[host].disk.count_from(newest);
                self.start(host);
            }
            Effect::Superseded => self.crash(host),
            Effect::Unsupported(features) => {
                self.log(|| format!("n{host} LACKS {features}"));
                self.crash(host);
            }
            Effect::Departed { confirmed } => {
                self.log(|| format!("n{host} departed, confirmed: {confirmed}"));
                self.stop(host);
            }
        }
    }

    /// Begins a write, and triggers the traps that wait for it.
    fn persist(&mut self, host: usize, number: u64, durable: DurableState) {
        let (min, max) = self.hosts[host].sync_time;
        self.hosts[host].disk.write(number, durable);
        let span = self.rng.duration(min, max) + self.fire_write_triggers(host);
        if span > Duration::from_millis(100) {
            self.check.gaps.on_hang(host, self.time + span);
        }
        self.hosts[host].disk.delay_until(self.time + span);
        let start = self.hosts[host].starts;
        self.schedule(self.time + span, SimEvent::Synced { host, start, number });
    }

    /// Triggers the traps for a host's write. Returns the extra duration of the write.
    fn fire_write_triggers(&mut self, host: usize) -> Duration {
        let mut span = Duration::ZERO;
        while let Some(at) = self.write_triggers.iter().position(|trigger| trigger.host == host) {
            let trigger = self.write_triggers.swap_remove(at);
            span += trigger.write_delay;
            self.schedule(self.time + trigger.delay, SimEvent::Inject { fault: *trigger.fault });
        }
        span
    }

    /// Sets a trap for the next write of its host.
    pub fn inject_on_write(&mut self, trigger: TriggeredFault) {
        self.write_triggers.push(trigger);
    }

    /// Sets a trap for the next start of a service on its host.
    pub fn inject_on_launch(&mut self, trigger: TriggeredFault) {
        self.launch_triggers.push(trigger);
    }

    /// Triggers the traps for the start of a service on a host.
    fn fire_launch_triggers(&mut self, host: usize) {
        while let Some(at) = self.launch_triggers.iter().position(|trigger| trigger.host == host) {
            let trigger = self.launch_triggers.swap_remove(at);
            self.schedule(self.time + trigger.delay, SimEvent::Inject { fault: *trigger.fault });
        }
    }

    /// Removes all traps. While `disarmed` is set, the faults of traps that were already triggered are skipped too.
    pub fn disarm(&mut self, disarmed: bool) {
        self.write_triggers.clear();
        self.launch_triggers.clear();
        self.disarmed = disarmed;
    }

    fn arm(&mut self, host: usize, timer: Timer, at: Time) {
        let start = self.hosts[host].starts;
        self.schedule(at, SimEvent::Core { host, start, event: Event::Timer(timer) });
    }

    fn publish(&mut self, host: usize, publication: Publication) {
        if !matches!(publication, Publication::NodeChanged { .. }) {
            self.log(|| format!("n{host} {}", describe(&publication)));
        }
        if let (Some(script), Publication::Recovery(RecoveryUpdate::Failure(kind, unit))) =
            (&mut self.script, &publication)
        {
            script.failures.push((host, unit.slot.service.clone(), *kind));
        }
        self.check.on_publication(self.time, host, &self.hosts, &publication);
    }

    fn on_log_event(&mut self, host: usize, note: &LogEvent) {
        if let LogEvent::Delivered { peer, session, seq } = note {
            return self.check.on_delivery(self.time, &self.hosts[host].identity, peer, *session, *seq);
        }
        self.log(|| format!("n{host} {note:?}"));
    }

    /// Starts a host's agent.
    pub fn start(&mut self, host: usize) {
        if self.hosts[host].node.is_some()
            || !self.hosts[host].profile.features.contains(self.hosts[host].disk.features_used())
        {
            return;
        }
        self.log(|| format!("n{host} starts"));
        self.kill_leftovers(host);
        let seed = self.rng.next_u64();
        self.hosts[host].start(self.network.networks, self.tune, seed);
        self.check.on_start(self.time, host, &self.hosts[host].identity);
        self.check.on_seat_start(self.time, &self.hosts[host]);
        self.join_participants(host);
        self.handle_now(host, Event::Start);
        self.adopt(host);
        self.start_replica(host);
        let seeds = self.seeds.iter().flat_map(|&seed| self.addresses(seed));
        self.discover(host, seeds.collect());
    }

    fn discover(&mut self, host: usize, addresses: Vec<Address>) {
        self.handle(host, Event::Discovered { source: "static".to_owned(), addresses });
    }

    /// Removes the seeds from all running agents, which can then find only the peers that they remember. Agents that
    /// start later get the seeds as usual.
    pub fn withdraw_seeds(&mut self) {
        self.log(|| "the seeds are WITHDRAWN".to_owned());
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
        self.hosts[host].backlog.clear();
        if std::mem::take(&mut self.hosts[host].suspended) {
            self.wake_runner(host);
        }
        self.stop_orphans(host);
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
        self.drop_replica(host);
    }

    /// Returns a backup of the machine.
    #[must_use]
    pub fn back_up(&self, host: usize) -> Backup {
        Backup { disk: self.hosts[host].back_up(), replica: self.consensus.back_up(host) }
    }

    /// Restores the machine from a backup, without starting it.
    pub fn restore(&mut self, host: usize, backup: Backup) {
        self.power_off(host);
        self.hosts[host].restore(backup.disk);
        self.consensus.restore(host, backup.replica);
    }

    /// Kills the agent, as `kill -9` does. Unsynced writes may be lost, as in a power cut.
    pub fn crash(&mut self, host: usize) {
        if self.hosts[host].node.is_some() {
            self.log(|| format!("n{host} CRASHES"));
            self.hosts[host].disk.crash(&mut self.rng);
            self.end_seat(host);
            self.stop(host);
        }
    }

    /// Asks the agent to leave.
    pub fn leave(&mut self, host: usize) {
        self.log(|| format!("n{host} is asked to leave"));
        self.hosts[host].is_departing = true;
        self.handle(host, Event::Command(quorate_core::Command::Leave));
    }

    /// Forces a new cluster from the data of a host.
    pub fn force_cluster(&mut self, host: usize) {
        self.handle(host, Event::Command(quorate_core::Command::Refound { caller_id: u64::MAX }));
    }

    /// Stops the process for a while (SIGSTOP), or suspends the machine with all clocks that stop then.
    pub fn pause(&mut self, host: usize, span: Duration, suspended: bool) {
        if self.hosts[host].node.is_some() && self.hosts[host].paused.is_none() {
            let state = if suspended { "SUSPENDED" } else { "PAUSED" };
            self.log(|| format!("n{host} is {state} for {span:?}"));
            self.hosts[host].suspended = suspended;
            self.hosts[host].paused = Some((self.time + span, Vec::new()));
            self.schedule(self.time + span, SimEvent::Resume { host });
        }
    }

    fn resume(&mut self, host: usize) {
        if self.hosts[host].paused.as_ref().is_none_or(|(until, _)| *until > self.time) {
            return;
        }
        self.log(|| format!("n{host} runs again"));
        let (_, waiting) = self.hosts[host].paused.take().unwrap_or_default();
        if std::mem::take(&mut self.hosts[host].suspended) {
            self.wake_runner(host);
        }
        for event in waiting {
            self.handle_now(host, event);
        }
    }

    /// Ends all network faults, and delivers the stalled frames.
    pub fn heal(&mut self) {
        self.log(|| "the networks HEAL".to_owned());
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
    pub fn have_newest_reports(&self) -> bool {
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
