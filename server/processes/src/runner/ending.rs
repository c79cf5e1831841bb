//! Stops an instance: first gracefully, then with SIGKILL, until no process is left.

use std::{collections::BTreeSet, time::Duration};

use rustix::process::{Pid, Signal, kill_process_group};

use super::{
    complain::complain,
    machine::Machine,
    signals::kill,
    state::{Ending, Phase, Role, Stage},
    writer::write_later,
};
use crate::{
    end::{End, StopOutcome, Why, time_now},
    event::Event,
    moment::Moment,
    program::Kind,
};

/// Time for which a runner stays after the end of its instance, to report that end to an agent.
const LINGER: Duration = Duration::from_secs(10);
/// Initial and maximum pause between two rounds of killing.
const ROUNDS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));
/// A process that still exists this long after SIGKILL is stuck.
const STUCK: Duration = Duration::from_secs(5);
/// Pause before a failed kill command is repeated.
const AGAIN: Duration = Duration::from_secs(1);
/// The part of a stop's timeout that is reserved for the kill command.
const RESERVE: Duration = Duration::from_millis(100);
/// Timeout for the last writes of the log.
const LOG: Duration = Duration::from_secs(2);
/// Maximum time by which a hanging disk delays the report of an end.
const END_FILE: Duration = Duration::from_secs(5);

impl Machine {
    /// Ends the instance. If it is already ending, the deadline can only move earlier, and the first reason stays.
    pub(super) fn end(&mut self, why: Why, timeout: Duration) {
        let kill = matches!(&self.launch.program.kind, Kind::Commands { kill: Some(_), .. });
        let to_stop = if kill { timeout.saturating_sub(RESERVE) } else { timeout };
        let (kill_at, late_at) = (Moment::now().after(timeout), Moment::now().after(to_stop));
        match &mut self.phase {
            Phase::Gone(..) | Phase::Left => return,
            Phase::Ending(ending) => {
                ending.kill_at = ending.kill_at.min(kill_at);
                if let Some(job) = self.job.as_mut().filter(|job| job.role == Role::Stop) {
                    job.deadline = job.deadline.map(|deadline| deadline.min(late_at));
                }
                return;
            }
            Phase::Starting | Phase::Clearing(_) | Phase::Up => {}
        }
        // A confirmation from before the stop says nothing about its result.
        let folder = self.spawner.folder().clone();
        write_later(move || folder.take_confirmation());
        let doomed = self.frozen.is_some() && self.right.is_over(Moment::now());
        self.phase = Phase::Ending(Ending {
            why: why.clone(),
            since: Moment::now(),
            kill_at,
            doomed,
            stage: Stage::Asked,
            stop: None,
            not_killed: String::new(),
            was_confirmed: false,
            late: Vec::new(),
        });
        (self.look_at, self.silent_at, self.frozen, self.agent.missed_at) = (None, None, None, None);
        self.tell(Event::Stopping(why));
        match self.launch.program.kind.clone() {
            Kind::Commands { stop, timeout: limit, .. } if self.undo => self.command(&stop, limit.min(to_stop)),
            _ => self.ask(),
        }
    }

    /// Handles `BEGUN=1`: the start command does something that must be undone. If a stop is already under way, runs
    /// the stop command.
    pub(super) fn on_begun(&mut self) {
        let was_known = std::mem::replace(&mut self.undo, true);
        if let (Phase::Ending(ending), Kind::Commands { stop, timeout, .. }) = (&self.phase, &self.launch.program.kind)
            && !was_known
        {
            let (stop, limit) = (stop.clone(), (*timeout).min(ending.kill_at.until(Moment::now())));
            self.command(&stop, limit);
        }
    }

    /// Forgets the last reported failure of the kill command, so that a new agent gets the report too.
    pub(super) fn say_again(&mut self) {
        if let Phase::Ending(ending) = &mut self.phase {
            ending.not_killed.clear();
        }
    }

    /// Extends the deadline of a stop at the service's request, unless its right to run has expired.
    pub(super) fn extend_end(&mut self, more: Duration) {
        if let Phase::Ending(ending) = &mut self.phase
            && !self.lapsed
        {
            ending.kill_at = ending.kill_at.max(Moment::now().after(more));
        }
    }

    /// Raises the time limit of later stops and kill commands.
    pub(super) fn extend_stop(&mut self, limit: Duration, command: Option<Vec<String>>) {
        let program = &mut self.launch.program;
        program.stop_timeout = program.stop_timeout.max(limit);
        if let Kind::Commands { stop, kill, timeout, .. } = &mut program.kind
            && limit > *timeout
        {
            *timeout = limit;
            if let Some(command) = command {
                (*stop, *kill) = (command.clone(), Some(command));
            }
        }
    }

    fn is_doomed(&self) -> bool {
        matches!(&self.phase, Phase::Ending(ending) if ending.doomed)
    }

    /// Runs the stop command. First kills any other command that runs, because the stop command does not expect one.
    fn command(&mut self, stop: &[String], limit: Duration) {
        if let Some(job) = self.job.take() {
            self.kill_job(job.pid);
        }
        // The stop command may need the frozen processes, so resume them if they may run.
        let signal = if self.is_doomed() { Signal::KILL } else { Signal::CONT };
        self.send_everybody(signal, None);
        match self.begin_job(stop, Role::Stop, Some(limit)) {
            Ok(()) => self.set_stage(Stage::Commanded),
            Err(why) => self.on_stop_ended(StopOutcome::Failed(why.to_string())),
        }
    }

    pub(super) fn on_stop_ended(&mut self, outcome: StopOutcome) {
        match (self.launch.program.kind.clone(), outcome) {
            (Kind::Commands { kill: Some(kill), stop, timeout, .. }, StopOutcome::Failed(why)) => {
                // The agent does not know a limit from the metadata, and the same command may take as long again.
                let is_slow =
                    matches!(&self.phase, Phase::Ending(ending) if Moment::now().until(ending.since) >= timeout / 2);
                if is_slow && kill == stop && timeout < self.launch.program.stop_timeout {
                    self.report_failed_stop(why);
                }
                self.kill_by_command(&kill, timeout);
            }
            (_, outcome) => self.on_ended_by_command(outcome),
        }
    }

    /// Reports the reason of a failed stop to the agent, unless that reason was already reported.
    fn report_failed_stop(&mut self, why: String) {
        if let Phase::Ending(ending) = &mut self.phase
            && why != ending.not_killed
        {
            ending.not_killed.clone_from(&why);
            self.tell(Event::NotKilled(why));
        }
    }

    /// Runs the kill command. It may outlast the instance's deadline, so the runner's own processes are killed first.
    fn kill_by_command(&mut self, kill: &[String], limit: Duration) {
        self.send_everybody(Signal::KILL, None);
        match self.begin_job(kill, Role::Kill, Some(limit)) {
            Ok(()) => self.set_stage(Stage::Commanded),
            Err(why) => self.on_kill_ended(StopOutcome::Failed(why.to_string())),
        }
    }

    pub(super) fn on_kill_ended(&mut self, outcome: StopOutcome) {
        let was_confirmed = matches!(&self.phase, Phase::Ending(ending) if ending.was_confirmed);
        let was_late = matches!(&self.phase, Phase::Ending(ending) if !ending.late.is_empty());
        match outcome {
            StopOutcome::Done if was_late => self.on_ended_by_command(StopOutcome::Killed),
            StopOutcome::Done | StopOutcome::Killed | StopOutcome::Confirmed => self.on_ended_by_command(outcome),
            // A command that finds the confirmation wrong removes it, so the confirmation must outlast a whole command.
            StopOutcome::Failed(_) if was_confirmed && self.is_confirmed() => {
                self.on_ended_by_command(StopOutcome::Confirmed);
            }
            StopOutcome::Failed(why) => {
                self.set_stage(Stage::Again { at: Moment::now().after(AGAIN) });
                self.report_failed_stop(why);
            }
        }
    }

    /// Returns whether an operator has confirmed the end since the stop began. Waits up to 1 s for the disk.
    fn is_confirmed(&self) -> bool {
        let folder = self.spawner.folder().clone();
        write_later(move || folder.has_confirmation()).recv_timeout(AGAIN).unwrap_or(false)
    }

    /// Repeats the kill command, unless the kernel still holds a process of the last one. Each attempt would add another.
    fn repeat_kill_command(&mut self, kill: &[String], limit: Duration) {
        let was_confirmed = self.is_confirmed();
        let Phase::Ending(ending) = &mut self.phase else { return };
        ending.was_confirmed = was_confirmed;
        match ending.late.iter().find(|process| process.is_alive()).map(|process| process.pid) {
            None => self.kill_by_command(kill, limit),
            Some(pid) => {
                ending.stage = Stage::Again { at: Moment::now().after(AGAIN) };
                ending.not_killed.clear();
                self.tell(Event::Stuck { pid });
            }
        }
    }

    fn on_ended_by_command(&mut self, outcome: StopOutcome) {
        if let Phase::Ending(ending) = &mut self.phase {
            ending.stop = Some(outcome);
        }
        self.set_stage(Stage::Asked);
        self.ask();
    }

    fn set_stage(&mut self, stage: Stage) {
        if let Phase::Ending(ending) = &mut self.phase {
            ending.stage = stage;
        }
    }

    /// Sends the stop signal once to all processes: first to the program's group as a whole, so that no new fork is
    /// missed, then to the others. Processes that must not resume get no stop signal. With `stop_main_only`, signals
    /// only the main process while that runs.
    pub(super) fn ask(&mut self) {
        if self.is_doomed() {
            return self.go_on_ending(Moment::now());
        }
        let signal = self.launch.program.stop_signal;
        if self.launch.program.stop_main_only && self.job.is_some() {
            self.send(signal);
        } else {
            let group = self.send_group(signal.signal());
            self.send_everybody(signal.signal(), group);
        }
        // A process that is frozen, or that another program has stopped, could not exit.
        self.send_everybody(Signal::CONT, None);
    }

    /// Sends the stop signal to the processes that outlive the main process. Its group gets one signal, so the commands
    /// of a cleanup get none.
    pub(super) fn ask_rest(&mut self, group: i32) {
        // The id of an empty group may have been reused by another program.
        let is_left = !self.is_doomed() && self.processes().iter().any(|stat| stat.group == group);
        let Some(leader) = Pid::from_raw(group).filter(|_| is_left) else { return self.ask() };
        let signal = self.launch.program.stop_signal.signal();
        let reached = kill_process_group(leader, signal).is_ok().then_some(group);
        self.send_everybody(signal, reached);
        self.send_everybody(Signal::CONT, None);
    }

    /// Sends a signal to the program's process group. Returns the group, if a program runs.
    fn send_group(&self, signal: Signal) -> Option<i32> {
        let group = self.job.as_ref()?.group;
        if let Err(why) = kill_process_group(Pid::from_raw(group)?, signal) {
            complain(format_args!("the group of the program cannot be sent {signal:?}: {why}"));
        }
        Some(group)
    }

    /// Kills all remaining processes, the program's group first because a walk takes time. Checks again later: a
    /// process may have forked, or be stuck in the kernel.
    pub(super) fn go_on_ending(&mut self, now: Moment) {
        if let Phase::Ending(Ending { stage: Stage::Again { .. }, .. }) = &self.phase
            && let Kind::Commands { kill: Some(kill), timeout, .. } = self.launch.program.kind.clone()
        {
            return self.repeat_kill_command(&kill, timeout);
        }
        self.send_group(Signal::KILL);
        let left = self.processes();
        kill(&left);
        let Phase::Ending(ending) = &mut self.phase else { return };
        if matches!(ending.stage, Stage::Asked) {
            ending.stage = Stage::Killed { since: now, wait: ROUNDS.0, again_at: now, told: BTreeSet::new() };
        }
        let Stage::Killed { since, wait, again_at, told } = &mut ending.stage else { return };
        *wait = (*wait * 2).min(ROUNDS.1);
        *again_at = now.after(*wait);
        if now.until(*since) < STUCK {
            return;
        }
        let stuck = left.iter().filter(|stat| !stat.has_ended()).map(|stat| stat.pid);
        let new: Vec<_> = stuck.filter(|pid| told.insert(*pid)).collect();
        for pid in new {
            self.tell(Event::Stuck { pid });
        }
    }

    /// Handles the exit of the last child, which means that no process of the instance is left.
    pub(super) fn on_nothing_left(&mut self) {
        match &self.phase {
            Phase::Clearing(_) => {
                self.phase = Phase::Up;
                self.on_ready();
            }
            Phase::Ending(ending) if !matches!(ending.stage, Stage::Commanded | Stage::Again { .. }) => {
                let (why, stop) = (ending.why.clone(), ending.stop.clone());
                self.on_gone(why, stop);
            }
            _ => {}
        }
    }

    fn on_gone(&mut self, why: Why, stop: Option<StopOutcome>) {
        let lines_dropped = self.log.take().map_or(0, |log| log.close(LOG));
        let end = End { run: self.launch.run, why, exit: self.exit, stop, time: time_now(), lines_dropped };
        let (folder, record) = (self.spawner.folder().clone(), end.clone());
        let written = write_later(move || {
            if folder.is_working_folder() {
                folder.take_confirmation();
                if let Err(why) = folder.write_end(&record) {
                    complain(format_args!("the end cannot be written: {why}"));
                }
            }
        });
        let _ = written.recv_timeout(END_FILE);
        // Without the file, only the name of this process shows that the instance has ended.
        let _ = std::fs::write("/proc/self/comm", "quorate-ended");
        self.report_end(&end);
        self.phase = Phase::Gone(Box::new(end.clone()), Moment::now().after(LINGER));
        self.tell(Event::Gone(end));
        let is_unreachable =
            self.agent.connection.is_none() && self.own_folder().is_none_or(|folder| !folder.socket().exists());
        if self.agent.bye || is_unreachable {
            self.phase = Phase::Left;
        }
    }
}
