//! Sends signals to some or all processes of an instance.

use std::collections::BTreeSet;

use rustix::process::Signal;

use super::{error_log::log_error, machine::Machine, state::Role};
use crate::{
    process::{ProcessId, Stat, descendants},
    signal::SignalName,
};

/// Maximum number of walks in a row while new or running processes are still found.
pub(super) const MAX_WALKS: u32 = 8;

impl Machine {
    /// Sends a signal to the program, or, if no program runs, to the processes that it has left.
    pub(super) fn signal_program(&mut self, signal: SignalName) {
        let program = self.job.as_ref().filter(|job| matches!(job.role, Role::Daemon | Role::Task | Role::Start));
        let targets = match program {
            Some(job) => ProcessId::of(job.pid).into_iter().collect(),
            None => self.processes().iter().map(Stat::id).collect::<Vec<_>>(),
        };
        signal_each(targets, signal.signal());
    }

    /// Sends a signal to all processes outside the group `except`, until two walks in a row find no new process. A single
    /// walk may miss a process that loses its parent meanwhile, perhaps through this signal.
    pub(super) fn signal_all(&self, signal: Signal, except: Option<i32>) {
        let (mut reached, mut empty_walks) = (BTreeSet::new(), 0);
        for _ in 0..MAX_WALKS {
            let mut new = self.processes();
            new.retain(|stat| except != Some(stat.group) && reached.insert(stat.id()));
            signal_bottom_up(&new, signal);
            empty_walks = if new.is_empty() { empty_walks + 1 } else { 0 };
            if empty_walks == 2 {
                return;
            }
        }
    }

    /// Kills a job with all that it has started, and returns those processes.
    pub(super) fn kill_job(&self, pid: i32) -> Vec<ProcessId> {
        let members = self.processes().into_iter().filter(|stat| stat.pid == pid || stat.group == pid);
        let all: Vec<_> = members.chain(descendants(pid).unwrap_or_default()).collect();
        kill(&all);
        all.iter().map(Stat::id).collect()
    }

    /// Kills the processes that a job has left in its process group.
    pub(super) fn kill_group(&self, group: i32) {
        kill(&self.processes().into_iter().filter(|stat| stat.group == group).collect::<Vec<_>>());
    }
}

pub(super) fn kill(processes: &[Stat]) {
    signal_bottom_up(processes, Signal::KILL);
}

/// Signals children before their parents. The exit of a parent may orphan a process group of its session, and the
/// kernel then resumes the stopped processes of that group.
fn signal_bottom_up(processes: &[Stat], signal: Signal) {
    signal_each(processes.iter().rev().map(Stat::id), signal);
}

pub(super) fn signal_each(processes: impl IntoIterator<Item = ProcessId>, signal: Signal) {
    for process in processes {
        if let Err(error) = process.signal(signal) {
            log_error(format_args!("process {} cannot be sent {signal:?}: {error}", process.pid));
        }
    }
}
