//! Jobs of a service (daemon, task or command): starts them, and handles their exits and timeouts.

use std::time::Duration;

use super::{
    log::{ExitReasons, Log},
    machine::Machine,
    signals::kill,
    state::{Job, Phase, Role},
    tripwires,
};
use crate::{
    end::{StopOutcome, StopReason},
    event::{Event, Health},
    exit::Exit,
    moment::Moment,
    process::ProcessId,
    program::Kind,
    refusal::Refusal,
};

/// The exit code of a monitor command for "not running".
const NOT_RUNNING_CODE: i32 = 7;
/// Exit codes of a resource agent for "not installed" and "not configured".
const UNUSABLE_CODES: [i32; 2] = [5, 6];
/// Exit codes of a monitor command for a service that runs: healthy, promoted, degraded, promoted and degraded.
const RUNNING_CODES: [i32; 4] = [0, 8, 190, 191];

impl Machine {
    pub(super) fn start_program(&mut self) -> Result<(), Refusal> {
        let (argv, role, limit) = match self.launch.program.kind.clone() {
            Kind::Daemon { argv } => (argv, Role::Daemon, None),
            Kind::Task { argv } => (argv, Role::Task, None),
            Kind::Commands { start, timeout, start_timeout, .. } => {
                (start, Role::Start, Some(start_timeout.unwrap_or(timeout)))
            }
        };
        self.begin_job(&argv, role, limit)?;
        if let Some(job) = self.job.as_ref().filter(|_| role != Role::Start) {
            tripwires::start(job.group).map_err(|error| Refusal::System(error.to_string()))?;
        }
        if role == Role::Daemon {
            self.phase = Phase::Up;
        }
        Ok(())
    }

    pub(super) fn begin_job(&mut self, argv: &[String], role: Role, limit: Option<Duration>) -> Result<(), Refusal> {
        let log = self.log.as_ref().ok_or_else(|| Refusal::System("the log is closed".into()))?;
        let output = log.writers().map_err(|error| Refusal::System(error.to_string()))?;
        // Earlier output says nothing about this job.
        log.take_reasons();
        let pid = self.spawner.spawn(&self.launch, argv, output)?;
        self.children.watch();
        self.job =
            Some(Job { pid, group: pid, role, deadline: limit.map(|limit| Moment::now().after(limit)), status: None });
        Ok(())
    }

    /// Handles a daemon's notification of its main process. Only a process of the instance is accepted.
    pub(super) fn on_main_process(&mut self, pid: i32) {
        // The sender often exits right now. A walk can miss its child while that gets a new parent; the next one finds it.
        let is_own = (0..3).any(|_| self.processes().iter().any(|stat| stat.pid == pid));
        let Some(job) = self.job.as_mut().filter(|job| job.role == Role::Daemon && is_own && job.pid != pid) else {
            return;
        };
        job.pid = pid;
        self.record.service = ProcessId::of(pid);
        self.update_record();
        self.emit(Event::Started { pid });
    }

    /// Handles the exit of a child: a job, or a detached process.
    pub(super) fn on_exit(&mut self, pid: i32, exit: Exit) {
        let Some(job) = self.job.take_if(|job| job.pid == pid) else { return self.on_other_exit(pid, exit) };
        let ExitReasons { first, last } = self.exit_reasons();
        match job.role {
            Role::Daemon | Role::Task | Role::Start => {
                self.exit = Some(exit);
                self.watchdog_at = None;
                if let Some(reason) = self.actions.kill_by_role(exit) {
                    self.emit(Event::RoleKilled(reason));
                }
                self.emit(Event::Exited(exit));
                if !matches!(self.phase, Phase::Stopping(_)) {
                    self.on_program_ended(job.role, exit, job.status, first);
                } else if self.launch.program.stop_main_only {
                    self.signal_remaining(job.group);
                }
            }
            Role::Monitor => {
                self.kill_group(pid);
                let health = self.health_in_role(exit, health(exit, last.or(job.status)));
                self.on_monitor_result(health);
            }
            Role::Stop => self.on_stop_ended(self.stop_outcome(exit, last.or(job.status))),
            Role::Kill => self.on_kill_ended(self.stop_outcome(exit, last.or(job.status))),
        }
    }

    pub(super) fn exit_reasons(&self) -> ExitReasons {
        self.log.as_ref().map(Log::take_reasons).unwrap_or_default()
    }

    /// Returns the outcome of a stop or kill command. A resource agent that is not installed or not configured reports
    /// that for every action: if `start` has never succeeded, there is nothing to stop.
    fn stop_outcome(&self, exit: Exit, status: Option<String>) -> StopOutcome {
        match exit {
            Exit::Code(0) => StopOutcome::Done,
            Exit::Code(code) if UNUSABLE_CODES.contains(&code) && !self.ready && !self.launch.program.strict_stop => {
                StopOutcome::Done
            }
            _ => StopOutcome::Failed(status.unwrap_or_else(|| format!("it {exit}"))),
        }
    }

    fn on_program_ended(&mut self, role: Role, exit: Exit, status: Option<String>, reason: Option<String>) {
        match (role, exit) {
            (Role::Task, Exit::Code(0)) => {
                self.phase = Phase::Cleanup(Moment::now());
            }
            (Role::Start, Exit::Code(0)) => {
                self.phase = Phase::Up;
                self.on_ready();
                self.schedule_monitor();
            }
            (Role::Start, _) => {
                let message = status.unwrap_or_else(|| format!("the start command {exit}"));
                self.on_start_failed(message, reason);
            }
            _ => self.begin_stop(StopReason::Exited, self.launch.program.stop_timeout),
        }
    }

    fn on_start_failed(&mut self, message: String, reason: Option<String>) {
        let suffix = reason.map_or_else(String::new, |reason| format!(": {reason}"));
        self.begin_stop(StopReason::StartFailed(message + &suffix), self.launch.program.stop_timeout);
    }

    pub(super) fn on_ready(&mut self) {
        self.ready = true;
        self.emit(Event::Ready);
    }

    /// Handles the timeout of a job.
    pub(super) fn on_job_timeout(&mut self) {
        let Some(job) = self.job.take() else { return };
        let killed = self.kill_job(job.pid);
        if let Phase::Stopping(stopping) = &mut self.phase {
            stopping.timed_out = killed;
        }
        let ExitReasons { first, last } = self.exit_reasons();
        let reason = |subject: &str| last.unwrap_or_else(|| format!("{subject} took too long"));
        match job.role {
            Role::Monitor => self.on_monitor_result(Health::Failed(reason("the monitor command"))),
            Role::Stop => self.on_stop_ended(StopOutcome::Failed(reason("it"))),
            Role::Kill => self.on_kill_ended(StopOutcome::Failed(reason("it"))),
            _ => self.on_start_failed("the start command took too long".into(), first),
        }
    }

    /// Runs the monitor command.
    pub(super) fn run_monitor(&mut self) {
        let Kind::Commands { monitor, timeout, monitor_timeout, .. } = self.launch.program.kind.clone() else { return };
        let limit = monitor_timeout.unwrap_or(timeout);
        if let Err(error) = self.begin_job(&monitor, Role::Monitor, Some(limit)) {
            self.on_monitor_result(Health::Failed(error.to_string()));
        }
    }

    /// Replaces the monitor command. A call that is under way keeps its time limit.
    pub(super) fn set_monitor(&mut self, command: Vec<String>, pause: Duration, timeout: Option<Duration>) {
        if let Kind::Commands { monitor, interval, monitor_timeout, .. } = &mut self.launch.program.kind {
            (*monitor, *interval, *monitor_timeout) = (command, pause, timeout);
            self.monitor_at = self.monitor_at.map(|due| due.min(Moment::now().after(pause)));
        }
    }

    fn on_monitor_result(&mut self, health: Health) {
        self.emit(Event::Monitor(health));
        self.schedule_monitor();
    }

    pub(super) fn schedule_monitor(&mut self) {
        if let (Kind::Commands { interval, .. }, Phase::Up) = (&self.launch.program.kind, &self.phase) {
            self.monitor_at = Some(Moment::now().after(*interval));
        }
    }

    /// Kills the processes that a task has left behind, and schedules the next check.
    pub(super) fn kill_leftovers(&mut self) {
        kill(&self.processes());
        self.phase = Phase::Cleanup(Moment::now().after(Duration::from_millis(50)));
    }
}

fn health(exit: Exit, status: Option<String>) -> Health {
    match exit {
        Exit::Code(code) if RUNNING_CODES.contains(&code) => Health::Good,
        Exit::Code(NOT_RUNNING_CODE) => Health::NotRunning,
        _ => Health::Failed(status.unwrap_or_else(|| format!("the monitor command {exit}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn monitor_exit_codes_map_to_health() {
        for code in [0, 8, 190, 191] {
            assert_eq!(health(Exit::Code(code), None), Health::Good);
        }
        assert_eq!(health(Exit::Code(7), None), Health::NotRunning);
        assert_eq!(health(Exit::Signal(9), None), Health::Failed("the monitor command ended by signal 9".into()));
        assert_eq!(health(Exit::Code(1), Some("it is full".into())), Health::Failed("it is full".into()));
    }
}
