//! Stops an instance: first gracefully, then with SIGKILL, until no process is left.

use std::{collections::BTreeSet, time::Duration};

use rustix::process::{Pid, Signal, kill_process_group};

use super::{
    error_log::log_error,
    machine::Machine,
    signals::kill,
    state::{Phase, Role, Stage, StopState},
    writer::write_later,
};
use crate::{
    end::{EndRecord, StopOutcome, StopReason, time_now},
    event::Event,
    moment::Moment,
    program::Kind,
};

/// Time for which a runner stays after the end of its instance, to report that end to an agent.
const LINGER: Duration = Duration::from_secs(10);
/// Initial and maximum pause between two rounds of killing.
const KILL_BACKOFF: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));
/// A process that still exists this long after SIGKILL is stuck.
const STUCK_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause before a failed kill command is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The part of a stop's timeout that is reserved for the kill command.
const KILL_RESERVE: Duration = Duration::from_millis(100);
/// Timeout for the last writes of the log.
const LOG_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum time by which a hanging disk delays the report of an end.
const END_FILE_TIMEOUT: Duration = Duration::from_secs(5);

impl Machine {
    /// Ends the instance. If it is already ending, the deadline can only move earlier, and the first reason stays.
    pub(super) fn begin_stop(&mut self, reason: StopReason, timeout: Duration) {
        let kill = matches!(&self.launch.program.kind, Kind::Commands { kill: Some(_), .. });
        let stop_timeout = if kill { timeout.saturating_sub(KILL_RESERVE) } else { timeout };
        let (kill_at, stop_deadline) = (Moment::now().after(timeout), Moment::now().after(stop_timeout));
        match &mut self.phase {
            Phase::Gone(..) | Phase::Done => return,
            Phase::Stopping(stopping) => {
                stopping.kill_at = stopping.kill_at.min(kill_at);
                if let Some(job) = self.job.as_mut().filter(|job| job.role == Role::Stop) {
                    job.deadline = job.deadline.map(|deadline| deadline.min(stop_deadline));
                }
                return;
            }
            Phase::Starting | Phase::Cleanup(_) | Phase::Up => {}
        }
        // A confirmation from before the stop says nothing about its result.
        let folder = self.spawner.folder().clone();
        write_later(move || folder.take_confirmation());
        let must_not_resume = self.frozen.is_some() && self.right.is_expired(Moment::now());
        self.phase = Phase::Stopping(StopState {
            reason: reason.clone(),
            since: Moment::now(),
            kill_at,
            must_not_resume,
            stage: Stage::Signaled,
            stop: None,
            kill_error: String::new(),
            was_confirmed: false,
            timed_out: Vec::new(),
        });
        (self.monitor_at, self.watchdog_at, self.frozen, self.agent.deadline) = (None, None, None, None);
        self.emit(Event::Stopping(reason));
        self.cancel_action();
        match self.launch.program.kind.clone() {
            Kind::Commands { stop, timeout: limit, .. } if self.needs_undo => {
                self.run_stop_command(&stop, limit.min(stop_timeout))
            }
            _ => self.send_stop_signal(),
        }
    }

    /// Handles `BEGUN=1`: the start command does something that must be undone. If a stop is already under way, runs
    /// the stop command.
    pub(super) fn on_begun(&mut self) {
        let was_known = std::mem::replace(&mut self.needs_undo, true);
        if let (Phase::Stopping(stopping), Kind::Commands { stop, timeout, .. }) =
            (&self.phase, &self.launch.program.kind)
            && !was_known
        {
            let (stop, limit) = (stop.clone(), (*timeout).min(stopping.kill_at.until(Moment::now())));
            self.run_stop_command(&stop, limit);
        }
    }

    /// Forgets the last reported failure of the kill command, so that a new agent gets the report too.
    pub(super) fn reset_kill_error(&mut self) {
        if let Phase::Stopping(stopping) = &mut self.phase {
            stopping.kill_error.clear();
        }
    }

    /// Extends the deadline of a stop at the service's request, unless its right to run has expired.
    pub(super) fn extend_kill_deadline(&mut self, extension: Duration) {
        if let Phase::Stopping(stopping) = &mut self.phase
            && !self.lapsed
        {
            stopping.kill_at = stopping.kill_at.max(Moment::now().after(extension));
        }
    }

    /// Raises the time limit of later stops and kill commands.
    pub(super) fn raise_stop_timeout(&mut self, limit: Duration, command: Option<Vec<String>>) {
        let program = &mut self.launch.program;
        program.stop_timeout = program.stop_timeout.max(limit);
        if let Kind::Commands { stop, kill, timeout, .. } = &mut program.kind
            && limit > *timeout
        {
            *timeout = limit;
            if let Some(command) = command {
                if kill.as_ref() == Some(stop) || program.actions.is_empty() {
                    *kill = Some(command.clone());
                }
                *stop = command;
            }
        }
    }

    fn must_not_resume(&self) -> bool {
        matches!(&self.phase, Phase::Stopping(stopping) if stopping.must_not_resume)
    }

    /// Runs the stop command. First kills any other command that runs, because the stop command does not expect one.
    fn run_stop_command(&mut self, stop: &[String], limit: Duration) {
        if let Some(job) = self.job.take() {
            self.kill_job(job.pid);
        }
        // The stop command may need the frozen processes, so resume them if they may run.
        let signal = if self.must_not_resume() { Signal::KILL } else { Signal::CONT };
        self.signal_all(signal, None);
        match self.begin_job(stop, Role::Stop, Some(limit)) {
            Ok(()) => self.set_stage(Stage::CommandRunning),
            Err(error) => self.on_stop_ended(StopOutcome::Failed(error.to_string())),
        }
    }

    pub(super) fn on_stop_ended(&mut self, outcome: StopOutcome) {
        match (self.launch.program.kind.clone(), outcome) {
            (Kind::Commands { kill: Some(kill), stop, timeout, .. }, StopOutcome::Failed(reason)) => {
                // The agent does not know a limit from the metadata, and the same command may take as long again.
                let is_slow = matches!(&self.phase, Phase::Stopping(stopping) if Moment::now().until(stopping.since) >= timeout / 2);
                if is_slow && kill == stop && timeout < self.launch.program.stop_timeout {
                    self.report_failed_stop(reason);
                }
                self.run_kill_command(&kill, timeout);
            }
            (_, outcome) => self.on_commands_done(outcome),
        }
    }

    /// Reports the reason of a failed stop to the agent, unless that reason was already reported.
    fn report_failed_stop(&mut self, reason: String) {
        if let Phase::Stopping(stopping) = &mut self.phase
            && reason != stopping.kill_error
        {
            stopping.kill_error.clone_from(&reason);
            self.emit(Event::NotKilled(reason));
        }
    }

    /// Runs the kill command. It may outlast the instance's deadline, so the runner's own processes are killed first.
    fn run_kill_command(&mut self, kill: &[String], limit: Duration) {
        self.signal_all(Signal::KILL, None);
        match self.begin_job(kill, Role::Kill, Some(limit)) {
            Ok(()) => self.set_stage(Stage::CommandRunning),
            Err(error) => self.on_kill_ended(StopOutcome::Failed(error.to_string())),
        }
    }

    pub(super) fn on_kill_ended(&mut self, outcome: StopOutcome) {
        let was_confirmed = matches!(&self.phase, Phase::Stopping(stopping) if stopping.was_confirmed);
        let timed_out = matches!(&self.phase, Phase::Stopping(stopping) if !stopping.timed_out.is_empty());
        match outcome {
            StopOutcome::Done if timed_out => self.on_commands_done(StopOutcome::Killed),
            StopOutcome::Done | StopOutcome::Killed | StopOutcome::Confirmed => self.on_commands_done(outcome),
            // A command that finds the confirmation wrong removes it, so the confirmation must outlast a whole command.
            StopOutcome::Failed(_) if was_confirmed && self.is_confirmed() => {
                self.on_commands_done(StopOutcome::Confirmed);
            }
            StopOutcome::Failed(reason) => {
                self.set_stage(Stage::RetryKill { at: Moment::now().after(RETRY_DELAY) });
                self.report_failed_stop(reason);
            }
        }
    }

    /// Returns whether an operator has confirmed the end since the stop began. Waits up to 1 s for the disk.
    fn is_confirmed(&self) -> bool {
        let folder = self.spawner.folder().clone();
        write_later(move || folder.has_confirmation()).recv_timeout(RETRY_DELAY).unwrap_or(false)
    }

    /// Repeats the kill command, unless the kernel still holds a process of the last one. Each attempt would add another.
    fn repeat_kill_command(&mut self, kill: &[String], limit: Duration) {
        let was_confirmed = self.is_confirmed();
        let Phase::Stopping(stopping) = &mut self.phase else { return };
        stopping.was_confirmed = was_confirmed;
        match stopping.timed_out.iter().find(|process| process.is_alive()).map(|process| process.pid) {
            // The runner of a role has killed the last attempt. If the next one killed its action, neither would ever end.
            None if self.actions.is_running() => {
                stopping.stage = Stage::RetryKill { at: Moment::now().after(RETRY_DELAY) };
            }
            None => self.run_kill_command(kill, limit),
            Some(pid) => {
                stopping.stage = Stage::RetryKill { at: Moment::now().after(RETRY_DELAY) };
                stopping.kill_error.clear();
                self.emit(Event::Stuck { pid });
            }
        }
    }

    fn on_commands_done(&mut self, outcome: StopOutcome) {
        if let Phase::Stopping(stopping) = &mut self.phase {
            stopping.stop = Some(outcome);
        }
        self.set_stage(Stage::Signaled);
        self.send_stop_signal();
    }

    fn set_stage(&mut self, stage: Stage) {
        if let Phase::Stopping(stopping) = &mut self.phase {
            stopping.stage = stage;
        }
    }

    /// Sends the stop signal once to all processes: first to the program's group as a whole, so that no new fork is
    /// missed, then to the others. Processes that must not resume get no stop signal. With `stop_main_only`, signals
    /// only the main process while that runs.
    pub(super) fn send_stop_signal(&mut self) {
        if self.must_not_resume() {
            return self.continue_stop(Moment::now());
        }
        let signal = self.launch.program.stop_signal;
        if self.launch.program.stop_main_only && self.job.is_some() {
            self.signal_program(signal);
        } else {
            let group = self.signal_group(signal.signal());
            self.signal_all(signal.signal(), group);
        }
        // A process that is frozen, or that another program has stopped, could not exit.
        self.signal_all(Signal::CONT, None);
    }

    /// Sends the stop signal to the processes that outlive the main process. Its group gets one signal, so the commands
    /// of a cleanup get none.
    pub(super) fn signal_remaining(&mut self, group: i32) {
        // The id of an empty group may have been reused by another program.
        let has_members = !self.must_not_resume() && self.processes().iter().any(|stat| stat.group == group);
        let Some(leader) = Pid::from_raw(group).filter(|_| has_members) else { return self.send_stop_signal() };
        let signal = self.launch.program.stop_signal.signal();
        let reached = kill_process_group(leader, signal).is_ok().then_some(group);
        self.signal_all(signal, reached);
        self.signal_all(Signal::CONT, None);
    }

    /// Sends a signal to the program's process group. Returns the group, if a program runs.
    fn signal_group(&self, signal: Signal) -> Option<i32> {
        let group = self.job.as_ref()?.group;
        if let Err(error) = kill_process_group(Pid::from_raw(group)?, signal) {
            log_error(format_args!("the group of the program cannot be sent {signal:?}: {error}"));
        }
        Some(group)
    }

    /// Kills all remaining processes, the program's group first because a walk takes time. Checks again later: a
    /// process may have forked, or be stuck in the kernel.
    pub(super) fn continue_stop(&mut self, now: Moment) {
        if let Phase::Stopping(StopState { stage: Stage::RetryKill { .. }, .. }) = &self.phase
            && let Kind::Commands { kill: Some(kill), timeout, .. } = self.launch.program.kind.clone()
        {
            return self.repeat_kill_command(&kill, timeout);
        }
        self.signal_group(Signal::KILL);
        let remaining = self.processes();
        kill(&remaining);
        let Phase::Stopping(stopping) = &mut self.phase else { return };
        if matches!(stopping.stage, Stage::Signaled) {
            stopping.stage =
                Stage::Killed { since: now, wait: KILL_BACKOFF.0, retry_at: now, reported: BTreeSet::new() };
        }
        let Stage::Killed { since, wait, retry_at, reported } = &mut stopping.stage else { return };
        *wait = (*wait * 2).min(KILL_BACKOFF.1);
        *retry_at = now.after(*wait);
        if now.until(*since) < STUCK_TIMEOUT {
            return;
        }
        let stuck = remaining.iter().filter(|stat| !stat.has_ended()).map(|stat| stat.pid);
        let new: Vec<_> = stuck.filter(|pid| reported.insert(*pid)).collect();
        for pid in new {
            self.emit(Event::Stuck { pid });
        }
    }

    /// Handles the exit of the last child, which means that no process of the instance is left.
    pub(super) fn on_no_children(&mut self) {
        match &self.phase {
            Phase::Cleanup(_) => {
                self.phase = Phase::Up;
                self.on_ready();
            }
            Phase::Stopping(stopping) if !matches!(stopping.stage, Stage::CommandRunning | Stage::RetryKill { .. }) => {
                let (reason, stop) = (stopping.reason.clone(), stopping.stop.clone());
                self.on_gone(reason, stop);
            }
            _ => {}
        }
    }

    fn on_gone(&mut self, error: StopReason, stop: Option<StopOutcome>) {
        let lines_dropped = self.log.take().map_or(0, |log| log.close(LOG_FLUSH_TIMEOUT));
        let end =
            EndRecord { run: self.launch.run, why: error, exit: self.exit, stop, time: time_now(), lines_dropped };
        let (folder, record) = (self.spawner.folder().clone(), end.clone());
        let written = write_later(move || {
            if folder.is_working_folder() {
                folder.take_confirmation();
                if let Err(error) = folder.write_end_record(&record) {
                    log_error(format_args!("the end cannot be written: {error}"));
                }
            }
        });
        let _ = written.recv_timeout(END_FILE_TIMEOUT);
        // Without the file, only the name of this process shows that the instance has ended.
        let _ = std::fs::write("/proc/self/comm", "quorate-ended");
        self.run_end_hook(&end);
        self.phase = Phase::Gone(Box::new(end.clone()), Moment::now().after(LINGER));
        self.emit(Event::Gone(end));
        let is_unreachable =
            self.agent.connection.is_none() && self.own_folder().is_none_or(|folder| !folder.socket().exists());
        if self.agent.released || is_unreachable {
            self.phase = Phase::Done;
        }
    }
}
