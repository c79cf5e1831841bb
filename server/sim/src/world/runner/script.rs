//! Programs and resources that do what a [scenario](crate::scenario) says, in place of the random ones.
//!
//! A *resource* is something like a mount. It outlasts its runner, an operator can start and stop it by hand, and a probe
//! finds it. Each process writes its start and its end into the trace of the script.

use std::{collections::BTreeSet, sync::Arc};

use quorate_core::{
    Event,
    recovery::{DirectiveError, FailureKind, ProbeResult, ProcessEvent, ProcessEventKind},
    types::{Duration, ServiceName, Slot, service::Service},
};

use super::{Process, ProcessStep, SimEvent, World};
use crate::{check::Launch, host::Time};

/// Time between two checks of a process, and of a probe that hangs.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Pause before a probe without a result is repeated, as in the agent.
const PROBE_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Something that is wrong with a program on one node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Flaw {
    /// Each start fails. A process that is ready runs on.
    FailsToStart,
    /// The node cannot even try a start, as without the file of a secret.
    CannotRun,
    /// A start does not end. For a role, the promotion hangs.
    HangsInStart,
    /// The health check fails.
    Unhealthy,
    /// Each stop fails, and is repeated. A loss of power repairs this.
    FailsToStop,
    /// No probe and no health check ends. A loss of power repairs this.
    HangsInCheck,
    /// A probe ends without a result.
    FailsInProbe,
    /// A probe finds that the node lacks the software.
    NotInstalled,
}

/// The behaviour of a service's processes. It is the body of the definition, so a change of it restarts them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Program {
    /// Its name in the trace and in flaws. Services with the same name control the same resource.
    pub name: String,
    pub start_time: Duration,
    pub stop_time: Duration,
    /// Time from its readiness to its first health check, for which a rolling change waits.
    pub health_delay: Duration,
}

impl Program {
    pub fn body(&self) -> Arc<[u8]> {
        let [start, stop, health] = [self.start_time, self.stop_time, self.health_delay].map(|time| time.as_millis());
        format!("{} {start} {stop} {health}", self.name).into_bytes().into()
    }

    fn of(service: &Service) -> Self {
        let body = String::from_utf8_lossy(&service.body);
        let mut words = body.split(' ');
        let name = words.next().unwrap_or_default().to_owned();
        let mut time = || Duration::from_millis(words.next().and_then(|word| word.parse().ok()).unwrap_or_default());
        Self { name, start_time: time(), stop_time: time(), health_delay: time() }
    }
}

/// The state of the machines in a scenario, and what has happened on them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Script {
    /// The flaws, by host and program.
    pub flaws: BTreeSet<(usize, String, Flaw)>,
    /// The resources that are active, by host.
    pub resources: BTreeSet<(usize, String)>,
    /// Lines such as `n1 db starts`.
    pub trace: Vec<(Time, String)>,
    /// The failures that agents have published for the history.
    pub failures: Vec<(usize, ServiceName, FailureKind)>,
    /// The answer to the last directive.
    pub outcome: Option<Result<(), DirectiveError>>,
}

impl Script {
    pub(super) fn on_power_loss(&mut self, host: usize) {
        self.resources.retain(|(at, _)| *at != host);
        self.flaws.retain(|(at, _, flaw)| *at != host || !matches!(flaw, Flaw::FailsToStop | Flaw::HangsInCheck));
    }
}

impl World {
    /// Hands all services over to a scenario. Nothing fails by chance from now on.
    pub(crate) fn start_script(&mut self) {
        self.operators.active = true;
        self.stop_operators();
        self.script = Some(Script::default());
        self.roles.replicas.resize(self.hosts.len(), <_>::default());
        self.roles.replicas.iter_mut().for_each(|replica| replica.data = 1);
    }

    pub(super) fn has_flaw(&self, host: usize, service: &Service, flaw: Flaw) -> bool {
        self.script.as_ref().is_some_and(|script| script.flaws.contains(&(host, Program::of(service).name, flaw)))
    }

    fn has_resource(&self, host: usize, service: &Service) -> bool {
        self.script.as_ref().is_some_and(|script| script.resources.contains(&(host, Program::of(service).name)))
    }

    /// Adds a line to the trace of the script.
    pub(in crate::world) fn note(&mut self, host: usize, text: impl FnOnce() -> String) {
        if let Some(script) = &mut self.script {
            script.trace.push((self.time, format!("n{host} {}", text())));
        }
    }

    /// Begins the start of a process, and returns its steps.
    pub(super) fn start_program(&mut self, host: usize, service: &Service) -> Vec<(Duration, ProcessStep)> {
        let Program { name, start_time, .. } = Program::of(service);
        if !self.has_flaw(host, service, Flaw::CannotRun) {
            self.note(host, || format!("{name} starts"));
        }
        let mut steps = if service.name.is_role() { self.promote(host) } else { Vec::new() };
        steps.retain(|(_, step)| *step == ProcessStep::Exit);
        let delay = self.runners.rng.duration(Duration::from_millis(70), Duration::from_millis(200));
        steps.push((start_time + delay, ProcessStep::Check));
        steps
    }

    /// Ends the start of a process, or checks its health.
    pub(super) fn check_program(&mut self, host: usize, at: usize) {
        let process = self.runners.processes[host][at].clone();
        if process.is_stopping {
            return;
        }
        let (number, service) = (process.number, &process.service);
        self.schedule(self.time + CHECK_INTERVAL, SimEvent::Process { host, number, step: ProcessStep::Check });
        if !process.ready {
            return self.end_start(host, at, service);
        } else if process.in_maintenance || self.has_flaw(host, service, Flaw::HangsInCheck) {
            return;
        }
        let is_gone = service.safeguards.is_resource && !self.has_resource(host, service);
        if is_gone || self.has_flaw(host, service, Flaw::Unhealthy) {
            self.report_process(host, at, ProcessEventKind::Unhealthy("its check fails".to_owned()));
        } else if self.runners.processes[host][at].health_due.take_if(|due| *due <= self.time).is_some() {
            self.report_process(host, at, ProcessEventKind::HealthPending(false));
        }
    }

    fn end_start(&mut self, host: usize, at: usize, service: &Service) {
        let Program { name, health_delay, .. } = Program::of(service);
        if self.has_flaw(host, service, Flaw::CannotRun) {
            self.report_process(host, at, ProcessEventKind::CannotRun("a file is missing".to_owned()));
            self.runners.processes[host].remove(at);
        } else if self.has_flaw(host, service, Flaw::FailsToStart) {
            self.remove_process(host, at, "its start has failed");
        } else if !self.has_flaw(host, service, Flaw::HangsInStart) {
            self.note(host, || format!("{name} is ready"));
            if let Some(script) = self.script.as_mut().filter(|_| service.safeguards.is_resource) {
                script.resources.insert((host, name));
            }
            if !health_delay.is_zero() {
                self.await_health(host, at, health_delay);
            }
            self.on_process_step(host, self.runners.processes[host][at].number, ProcessStep::Ready);
        }
    }

    fn await_health(&mut self, host: usize, at: usize, delay: Duration) {
        self.runners.processes[host][at].health_due = Some(self.time + delay);
        self.report_process(host, at, ProcessEventKind::HealthPending(true));
    }

    /// Handles the end of a maintenance. A single resource counts as healthy only after its next check.
    pub(super) fn resume_checks(&mut self, host: usize, at: usize) {
        let service = &self.runners.processes[host][at].service;
        if self.script.is_some() && service.safeguards.is_resource && service.is_single() {
            self.await_health(host, at, Duration::ZERO);
        }
    }

    /// Begins the stop of a process, and returns how long it needs.
    pub(super) fn stop_program(&mut self, host: usize, at: usize) -> Duration {
        let process = &self.runners.processes[host][at];
        let Program { name, stop_time, .. } = Program::of(&process.service);
        let aborts_promotion = process.slot.service.is_role() && !process.ready;
        if !process.is_stopping {
            self.note(host, || format!("{name} stops"));
        }
        // An aborted promotion may still take effect, so the runner of the role kills the replica first.
        let is_replica = |other: &&mut Process| aborts_promotion && other.service.role().is_some();
        if let Some(replica) = self.runners.processes[host].iter_mut().find(is_replica) {
            replica.kill_at = Some(self.hosts[host].now(self.time).at);
            let step = SimEvent::Process { host, number: replica.number, step: ProcessStep::CheckDeadline };
            self.schedule(self.time, step);
        }
        stop_time + self.runners.rng.duration(Duration::from_millis(1), Duration::from_millis(50))
    }

    /// Handles the end of a process, which takes its resource along.
    pub(super) fn end_program(&mut self, host: usize, service: &Service, is_killed: bool) {
        let Some(script) = &mut self.script else { return };
        let name = Program::of(service).name;
        script.resources.remove(&(host, name.clone()));
        self.note(host, || format!("{name} {}", if is_killed { "is killed" } else { "ended" }));
    }

    /// Reports the first failure of a stop.
    pub(super) fn report_failed_stop(&mut self, host: usize, at: usize) {
        if self.script.is_some() && !std::mem::replace(&mut self.runners.processes[host][at].has_failed_stop, true) {
            self.report_process(host, at, ProcessEventKind::Stuck("it is busy".to_owned()));
        }
    }

    pub(super) fn begin_probe(&mut self, host: usize, service: Arc<Service>, is_retry: bool) {
        let delay = self.runners.rng.duration(Duration::from_millis(10), Duration::from_millis(100));
        let end = self.time + delay + if is_retry { PROBE_RETRY_DELAY } else { Duration::ZERO };
        self.schedule(end, SimEvent::Probe { host, start: self.hosts[host].starts, service });
    }

    pub(in crate::world) fn end_probe(&mut self, host: usize, start: u64, service: Arc<Service>) {
        let kind = if self.hosts[host].starts != start {
            return;
        } else if self.has_flaw(host, &service, Flaw::HangsInCheck) {
            return self.schedule(self.time + CHECK_INTERVAL, SimEvent::Probe { host, start, service });
        } else if self.has_flaw(host, &service, Flaw::FailsInProbe) {
            ProcessEventKind::ProbeFailed("no such pool".to_owned())
        } else if self.has_flaw(host, &service, Flaw::NotInstalled) {
            ProcessEventKind::Probe(ProbeResult::NotInstalled)
        } else if self.has_resource(host, &service) {
            ProcessEventKind::Probe(ProbeResult::Present)
        } else {
            ProcessEventKind::Probe(ProbeResult::Absent)
        };
        let slot = Slot { service: service.name.clone(), index: 0 };
        self.handle(host, Event::Process(ProcessEvent { slot, run: 0, kind }));
    }

    /// Stops a resource that a probe has found.
    pub(super) fn stop_stray(&mut self, host: usize, slot: Slot, run: u64, service: Arc<Service>) {
        let (kill_at, at) =
            (self.hosts[host].now(self.time).at + service.stop_timeout, self.runners.processes[host].len());
        self.add_process(Launch { host, slot, service, token: None, epoch: <_>::default() }, run, (0, 0));
        self.runners.processes[host][at].stop_ordered = true;
        self.stop_process(host, at, kill_at);
    }

    /// Checks that a resource with fencing is active on no other host when it starts, whoever has started it there (F1).
    pub(super) fn check_resource(&mut self, host: usize, service: &Service) {
        let is_active = |other: &usize| *other != host && self.has_resource(*other, service);
        if let Some(other) = (0..self.hosts.len()).find(is_active).filter(|_| service.is_single()) {
            self.fail("F1", format!("{} starts on n{host}, and its resource is active on n{other}", service.name));
        }
    }
}
