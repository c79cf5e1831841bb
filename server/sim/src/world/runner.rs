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
//! runner then acts at once, but the process may work for up to [`MAX_WAKE_DELAY`].

mod check;
mod leftover;
pub(super) mod roles;
pub(super) mod script;

use std::{collections::BTreeSet, sync::Arc};

use quorate_core::{
    Command, Event,
    coordination::WaitUntil,
    recovery::{ProcessEvent, ProcessEventKind, ProcessOrder},
    types::{
        Duration, Instant, Slot, Token,
        service::{Service, WithoutQuorum},
    },
    wire::Request,
};

use self::script::Flaw;
use super::{SimEvent, World, trace::describe_order};
use crate::{check::Launch, host::Time, rng::Rng};

/// How long a process with an expired right may work after its machine woke up.
const MAX_WAKE_DELAY: Duration = Duration::from_millis(50);
/// The tickets of runners are above those of clients.
const FIRST_TICKET: u64 = 1 << 62;
/// Maximum duration of a kill.
const MAX_KILL_TIME: Duration = Duration::from_millis(20);
/// The delay of a maintenance order from the agent to a runner.
const ORDER_DELAY: Duration = Duration::from_millis(30);
/// The delay of a report from a runner to its agent. It is fixed, which keeps the reports in order.
const REPORT_DELAY: Duration = Duration::from_micros(500);

/// All runners and their processes.
#[derive(Clone, Debug)]
pub struct Runners {
    seed: u64,
    rng: Rng,
    /// The processes of each host.
    processes: Vec<Vec<Process>>,
    next: u64,
    /// Whether services that can be healthy have stopped failing.
    pub(super) faults_ended: bool,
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
    runner_froze: bool,
    is_stopping: bool,
    /// Whether the agent has ordered it to stop.
    stop_ordered: bool,
    /// Whether its machine woke up after its right expired, and the runner is about to act.
    is_overdue: bool,
    /// The end of its right to run, by the host's clock.
    right_until: Option<Instant>,
    /// The time at which it is killed.
    kill_at: Option<Instant>,
    /// Whether a check is scheduled for the end of its right.
    check_scheduled: bool,
    /// Whether it is in maintenance, and keeps running without its agent.
    in_maintenance: bool,
    /// Whether an earlier seat of the site ordered its stop. The current seat does not count that as a failure.
    inherited_stop: bool,
    /// The restart generation of its service, and the level on which it was started.
    generation: u64,
    level: u32,
    /// The request that frees its name when both it and its agent have ended.
    end_request: Option<Request>,
    /// The time of the health check that its agent waits for.
    health_due: Option<Time>,
    /// Whether its runner has reported a failed stop.
    has_failed_stop: bool,
}

/// An event of a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ProcessStep {
    Ready,
    Unhealthy,
    Exit,
    /// The runner checks the readiness or the health of a scenario's program.
    Check,
    /// The runner checks whether its time has expired.
    CheckDeadline,
    /// The runner acts on it, after its machine woke up.
    EnforceExpiry,
    /// This start of the agent turns maintenance on or off for the process.
    Maintenance(u64, bool),
}

/// The behaviour of a service's program on a host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Behavior {
    Healthy,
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
        let rng = Rng::new(seed ^ 0x12_0055);
        Self {
            seed,
            rng,
            processes: vec![Vec::new(); hosts],
            next: 0,
            faults_ended: false,
            is_scripted: false,
            expects_orderly_stops: false,
            launched: 0,
            ended: 0,
        }
    }

    /// The processes of a host.
    #[must_use]
    pub fn of(&self, host: usize) -> &[Process] {
        &self.processes[host]
    }

    /// Returns the number of process starts and ends so far.
    #[must_use]
    pub fn starts_and_exits(&self) -> u64 {
        self.launched + self.ended
    }

    /// Whether the program of a service never gets ready on a host.
    #[must_use]
    pub fn always_fails(&self, service: &Service, host: usize) -> bool {
        matches!(self.behavior(service, host), Behavior::Hangs | Behavior::Exits)
    }

    fn behavior(&self, service: &Service, host: usize) -> Behavior {
        if self.is_scripted {
            return if *service.body == *b"broken" { Behavior::Exits } else { Behavior::Healthy };
        }
        let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        let name = service.name.as_str().bytes().fold(self.seed, mix);
        let mut rng = Rng::new(name ^ service.version);
        let behavior = match rng.below(24) {
            0 => Behavior::Hangs,
            1 => Behavior::Exits,
            2 if rng.below(4) == host => Behavior::Hangs,
            3 | 4 if rng.below(4) == host => Behavior::Exits,
            5..9 => Behavior::Flaky,
            9..12 => Behavior::Slow,
            _ => Behavior::Healthy,
        };
        if self.faults_ended && matches!(behavior, Behavior::Flaky | Behavior::Slow) {
            Behavior::Healthy
        } else {
            behavior
        }
    }
}

impl World {
    /// Executes an agent's order for a process.
    pub(super) fn on_process_order(&mut self, host: usize, order: ProcessOrder) {
        self.log(|| format!("n{host} {}", describe_order(&order)));
        if let Some(orders) = &mut self.ticket_orders {
            return orders.push((host, order));
        }
        match order {
            ProcessOrder::Launch {
                slot,
                run,
                service,
                generation,
                level,
                token,
                epoch,
                requires_fencing,
                promoted,
            } => {
                if requires_fencing {
                    self.check_resource(host, &service);
                }
                self.prepare_replica(host, &service, &promoted);
                let launch = Launch { host, slot: slot.clone(), service: service.clone(), token, epoch };
                self.launch(launch, run, (generation, level));
                self.fire_launch_triggers(host);
            }
            ProcessOrder::Stop { slot, run, timeout: within } => {
                let now = self.hosts[host].now(self.time).at;
                if let Some(at) = self.find_process(host, &slot, run) {
                    self.check_demotion(host, at, within);
                    self.runners.processes[host][at].stop_ordered = true;
                    self.check.recovery.stopped(host, &slot);
                    self.stop_process(host, at, now + within);
                }
            }
            ProcessOrder::Freeze { slot, run } => {
                if let Some(at) = self.find_process(host, &slot, run) {
                    let process = &mut self.runners.processes[host][at];
                    (process.frozen, process.runner_froze) = (true, false);
                }
            }
            ProcessOrder::Thaw { slot, run } => {
                if let Some(at) = self.find_process(host, &slot, run) {
                    self.thaw(host, at);
                }
            }
            ProcessOrder::Redefine { slot, run, service } => {
                if let Some(at) = self.find_process(host, &slot, run) {
                    self.runners.processes[host][at].service = service;
                }
            }
            // A process in maintenance needs no right, and the agent sends none.
            ProcessOrder::Keep { slot, run, keep } => {
                if let Some(at) = self.find_process(host, &slot, run) {
                    let process = &self.runners.processes[host][at];
                    let (number, step) = (process.number, ProcessStep::Maintenance(process.start, keep));
                    self.schedule(self.time + ORDER_DELAY, SimEvent::Process { host, number, step });
                }
            }
            ProcessOrder::Notify { slot, run, notification } => {
                self.order_replica(host, &slot, run, Some(&notification))
            }
            ProcessOrder::Demote { slot, run } => self.order_replica(host, &slot, run, None),
            ProcessOrder::Probe { service, is_retry, .. } => self.begin_probe(host, service, is_retry),
            ProcessOrder::StopStray { slot, run, service, .. } => self.stop_stray(host, slot, run, service),
            ProcessOrder::Signal { .. }
            | ProcessOrder::CancelNotification { .. }
            | ProcessOrder::RequireFencing { .. }
            | ProcessOrder::StopTimeout { .. }
            | ProcessOrder::Dependents { .. } => {}
        }
    }

    /// Returns the host, slot and number of each ready process, except those that are about to end.
    #[must_use]
    pub fn instances(&self) -> Vec<(usize, Slot, u64)> {
        let all = self.runners.processes.iter().enumerate();
        let ready = all.flat_map(|(host, all)| {
            all.iter().filter(|process| process.ready && !process.is_stopping).map(move |process| (host, process))
        });
        ready.map(|(host, process)| (host, process.slot.clone(), process.number)).collect()
    }

    /// Whether the program of a service never gets ready on at least one host.
    #[must_use]
    pub fn fails_somewhere(&self, service: &Service) -> bool {
        (0..self.hosts.len()).any(|host| self.runners.always_fails(service, host))
    }

    /// Kills the process of a service.
    pub fn kill_service(&mut self, host: usize, slot: &Slot) {
        if let Some(at) = self.runners.processes[host].iter().position(|process| process.slot == *slot) {
            self.check.recovery.failed(host, slot);
            self.remove_process(host, at, "killed");
        }
    }

    fn find_process(&self, host: usize, slot: &Slot, run: u64) -> Option<usize> {
        let start = self.hosts[host].starts;
        let own = |process: &Process| process.slot == *slot && process.run == run && process.start == start;
        self.runners.processes[host].iter().position(own)
    }

    /// Adds a process that is not ready, and returns its number.
    fn add_process(&mut self, launch: Launch, run: u64, (generation, level): (u64, u32)) -> u64 {
        let Launch { host, slot, service, token, .. } = launch;
        self.runners.next += 1;
        self.runners.launched += 1;
        let number = self.runners.next;
        let start = self.hosts[host].starts;
        let ended = self.hosts[host].node.as_ref().and_then(|node| node.recovery_layer().holder_ended_request(&slot));
        let process = Process {
            number,
            token,
            start,
            run,
            slot,
            disks: self.open_disks(host, &service),
            service,
            ready: false,
            frozen: false,
            runner_froze: false,
            is_stopping: false,
            stop_ordered: false,
            is_overdue: false,
            right_until: None,
            kill_at: None,
            check_scheduled: false,
            in_maintenance: false,
            inherited_stop: false,
            generation,
            level,
            end_request: ended,
            health_due: None,
            has_failed_stop: false,
        };
        self.runners.processes[host].push(process);
        number
    }

    fn launch(&mut self, launch: Launch, run: u64, (generation, level): (u64, u32)) {
        let Launch { host, slot, service, .. } = launch.clone();
        if self.runners.processes[host].iter().any(|process| process.slot == slot) {
            let message = format!("n{host} starts {slot} while its process of an earlier run is there");
            return self.fail("process", message);
        }
        self.check_role_launch(&launch);
        let ms = Duration::from_millis;
        let behavior = self.runners.behavior(&service, host);
        let limit = service.start_timeout;
        let number = self.add_process(launch.clone(), run, (generation, level));
        let rng = &mut self.runners.rng;
        let ready_after = rng.duration(ms(5), ms(300)).min(limit / 2);
        let steps = match behavior {
            _ if self.script.is_some() => self.start_program(host, &service),
            _ if slot.service.is_role() => self.promote(host),
            Behavior::Healthy => vec![(ready_after, ProcessStep::Ready)],
            Behavior::Slow => vec![(rng.duration(ms(100), limit + limit / 8), ProcessStep::Ready)],
            Behavior::Hangs => vec![],
            Behavior::Exits => vec![(rng.duration(ms(5), ms(400)), ProcessStep::Exit)],
            Behavior::Flaky if rng.chance(0.6) => vec![(ready_after, ProcessStep::Ready)],
            Behavior::Flaky => {
                let step = if rng.chance(0.3) { ProcessStep::Unhealthy } else { ProcessStep::Exit };
                vec![(ready_after, ProcessStep::Ready), (rng.duration(ms(1), ms(6000)), step)]
            }
        };
        for (after, step) in steps {
            self.schedule(self.time + after, SimEvent::Process { host, number, step });
        }
        // The process has a right from its start, even if its agent sends nothing more.
        self.renew_rights(host);
        self.check.recovery.on_launch(self.time, launch);
        self.check_proof(host, &slot);
        self.check_single(host, &slot);
    }

    /// Orders the process at index `at` to stop. It is killed at `kill_at`, by the host's clock.
    fn stop_process(&mut self, host: usize, at: usize, kill_at: Instant) {
        let now = self.hosts[host].now(self.time).at;
        let within = kill_at.since(now);
        self.check_stop(host, at, within);
        let rng = &mut self.runners.rng;
        let stop_time = match rng.below(10) {
            _ if self.script.is_some() => self.stop_program(host, at),
            0..6 => rng.duration(Duration::ZERO, Duration::from_millis(80)),
            6..8 => rng.duration(Duration::ZERO, within.max(Duration::from_nanos(1))),
            // The process ignores the stop.
            _ => within + MAX_KILL_TIME,
        };
        let process = &mut self.runners.processes[host][at];
        if process.frozen {
            return self.remove_process(host, at, "killed while frozen");
        }
        process.is_stopping = true;
        let kill_at = process.kill_at.map_or(kill_at, |before| before.min(kill_at));
        process.kill_at = Some(kill_at);
        let number = process.number;
        if stop_time < within {
            self.schedule(self.time + stop_time, SimEvent::Process { host, number, step: ProcessStep::Exit });
        }
        let due = self.hosts[host].to_sim_time(kill_at);
        self.schedule(due, SimEvent::Process { host, number, step: ProcessStep::CheckDeadline });
    }

    fn thaw(&mut self, host: usize, at: usize) {
        let process = &mut self.runners.processes[host][at];
        (process.frozen, process.runner_froze) = (false, false);
        let slot = process.slot.clone();
        self.log(|| format!("n{host}: {slot} goes on"));
        self.check_single(host, &slot);
    }

    pub(super) fn on_process_step(&mut self, host: usize, number: u64, step: ProcessStep) {
        let Some(at) = self.runners.processes[host].iter().position(|process| process.number == number) else { return };
        if let Some((until, _)) = &self.hosts[host].paused
            && self.hosts[host].suspended
        {
            let until = *until;
            return self.schedule(until, SimEvent::Process { host, number, step });
        }
        let process = &mut self.runners.processes[host][at];
        match step {
            ProcessStep::Ready | ProcessStep::Unhealthy | ProcessStep::Exit if process.frozen => {
                let later = self.time + Duration::from_millis(200);
                self.schedule(later, SimEvent::Process { host, number, step });
            }
            ProcessStep::Ready if !process.is_stopping => {
                process.ready = true;
                let (slot, version) = (process.slot.clone(), process.service.version);
                self.check.recovery.on_ready(host, &slot, version);
                self.on_role_ready(host, at);
                self.report_process(host, at, ProcessEventKind::Ready);
            }
            ProcessStep::Unhealthy if !process.is_stopping && !self.runners.faults_ended => {
                self.report_process(host, at, ProcessEventKind::Unhealthy("it does not answer".to_owned()));
            }
            ProcessStep::Ready | ProcessStep::Unhealthy => {}
            ProcessStep::Exit if self.runners.faults_ended && !process.is_stopping && process.ready => {}
            ProcessStep::Exit => self.remove_process(host, at, "ended"),
            ProcessStep::Check => self.check_program(host, at),
            ProcessStep::CheckDeadline => self.check_deadline(host, at),
            ProcessStep::EnforceExpiry => self.enforce_expiry(host, at),
            ProcessStep::Maintenance(start, keep)
                if self.hosts[host].node.is_some() && self.hosts[host].starts == start =>
            {
                process.in_maintenance = keep;
                if !keep {
                    self.resume_checks(host, at);
                }
                self.report_process(host, at, ProcessEventKind::KeepAcknowledged(keep));
            }
            // The agent ended before it sent the order.
            ProcessStep::Maintenance(..) => {}
        }
    }

    /// Checks whether the time of a process has expired.
    fn check_deadline(&mut self, host: usize, at: usize) {
        let now = self.hosts[host].now(self.time).at;
        let process = &mut self.runners.processes[host][at];
        let number = process.number;
        if process.kill_at.is_some_and(|kill_at| kill_at <= now) {
            return self.remove_process(host, at, "killed");
        }
        process.check_scheduled = false;
        if process.frozen || process.in_maintenance {
            return;
        }
        let Some(until) = process.right_until else { return };
        if until > now {
            process.check_scheduled = true;
            let due = self.hosts[host].to_sim_time(until);
            return self.schedule(due, SimEvent::Process { host, number, step: ProcessStep::CheckDeadline });
        }
        self.on_right_expired(host, at, until);
    }

    /// Handles the expiry of a process's right to run.
    fn on_right_expired(&mut self, host: usize, at: usize, until: Instant) {
        let process = &mut self.runners.processes[host][at];
        let slot = process.slot.clone();
        let kill_at = until + process.service.loss_timeout;
        if process.kill_at.is_some_and(|before| before <= kill_at) {
            return;
        }
        if process.service.without_quorum == WithoutQuorum::Freeze && !process.is_stopping {
            (process.frozen, process.runner_froze) = (true, true);
            self.log(|| format!("n{host}'s runner freezes {slot}"));
        } else {
            self.log(|| format!("n{host}'s runner ends {slot}"));
            self.stop_process(host, at, kill_at);
        }
    }

    fn enforce_expiry(&mut self, host: usize, at: usize) {
        let process = &mut self.runners.processes[host][at];
        process.is_overdue = false;
        if process.service.without_quorum == WithoutQuorum::Freeze && !process.is_stopping {
            (process.frozen, process.runner_froze) = (true, true);
        } else {
            self.remove_process(host, at, "killed");
        }
    }

    /// Whether the processes of a service cannot end on a host.
    fn is_stuck(&self, host: usize, service: &Service) -> bool {
        self.fencing.is_stuck(host, service) || self.has_flaw(host, service, Flaw::FailsToStop)
    }

    fn remove_process(&mut self, host: usize, at: usize, reason: &str) {
        if self.is_stuck(host, &self.runners.processes[host][at].service) {
            self.report_failed_stop(host, at);
            let process = &mut self.runners.processes[host][at];
            let number = process.number;
            process.is_stopping = true;
            let later = self.time + Duration::from_millis(200);
            return self.schedule(later, SimEvent::Process { host, number, step: ProcessStep::Exit });
        }
        let is_inherited = self.runners.processes[host][at].inherited_stop;
        let kind =
            if is_inherited { ProcessEventKind::RightExpired } else { ProcessEventKind::Exited(reason.to_owned()) };
        self.report_process(host, at, kind);
        let process = self.runners.processes[host].remove(at);
        self.runners.ended += 1;
        self.log(|| format!("n{host}: {} of run {} is gone: {reason}", process.slot, process.run));
        self.end_program(host, &process.service, reason.starts_with("killed"));
        self.on_role_exit(host, &process, reason == "killed");
        let is_alone = self.hosts[host].node.is_none() || self.hosts[host].starts != process.start;
        if let Some(request) = process.end_request.filter(|_| is_alone) {
            let after = self.runners.rng.duration(Duration::from_millis(5), Duration::from_millis(300));
            self.schedule(self.time + after, SimEvent::ReportEnd { host, request, tries: 30 });
        }
    }

    /// Reports the end of an instance, for the runner of a killed agent, to any reachable agent. Retries later if there
    /// is none.
    pub(super) fn report_end(&mut self, host: usize, request: Request, tries: u32) {
        let is_open = |to: usize| (0..self.network.networks).any(|network| self.network.is_open(host, to, network));
        let reached = |to: &usize| *to != host && self.hosts[*to].node.is_some() && is_open(*to);
        let others: Vec<usize> = (0..self.hosts.len()).filter(reached).collect();
        if others.is_empty() {
            return self.report_end_later(host, request, tries);
        }
        let to = others[self.runners.rng.below(others.len())];
        self.log(|| format!("n{host} tells n{to} what has ended: {:?}", request.act));
        // In random runs, a report also gets lost now and then.
        if !self.record_instance_end(&request.act) && self.script.is_some() {
            return self.report_end_later(host, request, tries);
        }
        self.runners.next += 1;
        let (ticket, patience) = (FIRST_TICKET + self.runners.next, WaitUntil::Answer);
        self.handle(to, Event::Command(Command::Coordinate { caller_id: ticket, request, wait_for: patience }));
    }

    fn report_end_later(&mut self, host: usize, request: Request, tries: u32) {
        if tries > 0 {
            let later = self.time + Duration::from_millis(100);
            self.schedule(later, SimEvent::ReportEnd { host, request, tries: tries - 1 });
        }
    }

    /// Reports an event to the agent that started the process, if that agent still runs.
    fn report_process(&mut self, host: usize, at: usize, kind: ProcessEventKind) {
        let process = &self.runners.processes[host][at];
        let (start, slot, run) = (process.start, process.slot.clone(), process.run);
        let is_harmless = matches!(
            kind,
            ProcessEventKind::Ready | ProcessEventKind::KeepAcknowledged(_) | ProcessEventKind::HealthPending(_)
        );
        if !is_harmless && !process.stop_ordered {
            self.check.recovery.failed(host, &slot);
        }
        let event = Event::Process(ProcessEvent { slot, run, kind });
        self.schedule(self.time + REPORT_DELAY, SimEvent::Core { host, start, event });
    }

    /// Renews the rights of a host's processes, as the agent does after each step.
    pub(super) fn renew_rights(&mut self, host: usize) {
        if self.runners.processes[host].is_empty() {
            return;
        }
        let now = self.hosts[host].now(self.time).at;
        let Some(node) = &self.hosts[host].node else { return };
        let start = self.hosts[host].starts;
        let mut renewed = Vec::new();
        let mut checks = Vec::new();
        for (slot, run, until) in node.recovery_layer().rights() {
            let own = |process: &Process| process.run == run && process.slot == *slot && process.start == start;
            let Some(at) = self.runners.processes[host].iter().position(own) else { continue };
            let process = &mut self.runners.processes[host][at];
            process.right_until = until;
            if process.runner_froze && until.is_none_or(|until| until > now) {
                renewed.push(at);
            }
            if let Some(until) = until.filter(|_| !process.check_scheduled && !process.frozen) {
                process.check_scheduled = true;
                checks.push((process.number, until));
            }
        }
        for (number, until) in checks {
            let due = self.hosts[host].to_sim_time(until);
            self.schedule(due, SimEvent::Process { host, number, step: ProcessStep::CheckDeadline });
        }
        for at in renewed {
            self.thaw(host, at);
            let process = &mut self.runners.processes[host][at];
            process.check_scheduled = true;
            let number = process.number;
            self.schedule(self.time, SimEvent::Process { host, number, step: ProcessStep::CheckDeadline });
        }
    }
}
