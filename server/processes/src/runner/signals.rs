//! Signals to the processes of an instance: to some of them, or to all.

use std::collections::BTreeSet;

use rustix::process::Signal;

use super::{complain::complain, machine::Machine, state::Role};
use crate::{
    process::{ProcessId, Stat, below},
    signal::SignalName,
};

/// Walks in a row while there is still somebody new, or who runs.
pub(super) const WALKS: u32 = 8;

impl Machine {
    /// Sends a signal to the program, or where none runs to whatever was left running.
    pub(super) fn send(&mut self, signal: SignalName) {
        let program = self.job.as_ref().filter(|job| matches!(job.role, Role::Daemon | Role::Task | Role::Start));
        let to = match program {
            Some(job) => ProcessId::of(job.pid).into_iter().collect(),
            None => self.processes().iter().map(Stat::id).collect::<Vec<_>>(),
        };
        send_all(to, signal.signal());
    }

    /// Sends a signal to everybody outside a group, until two walks in a row find nobody new: one alone may miss who loses
    /// its parent meanwhile, perhaps by this very signal.
    pub(super) fn send_everybody(&self, signal: Signal, but: Option<i32>) {
        let (mut reached, mut quiet) = (BTreeSet::new(), 0);
        for _ in 0..WALKS {
            let mut new = self.processes();
            new.retain(|stat| but != Some(stat.group) && reached.insert(stat.id()));
            send_upwards(&new, signal);
            quiet = if new.is_empty() { quiet + 1 } else { 0 };
            if quiet == 2 {
                return;
            }
        }
    }

    /// Kills a job with all that it has started, and returns those processes.
    pub(super) fn kill_job(&self, pid: i32) -> Vec<ProcessId> {
        let mine = self.processes().into_iter().filter(|stat| stat.pid == pid || stat.group == pid);
        let all: Vec<_> = mine.chain(below(pid).unwrap_or_default()).collect();
        kill(&all);
        all.iter().map(Stat::id).collect()
    }

    /// Kills what a job has left in its process group.
    pub(super) fn kill_group(&self, group: i32) {
        kill(&self.processes().into_iter().filter(|stat| stat.group == group).collect::<Vec<_>>());
    }
}

pub(super) fn kill(processes: &[Stat]) {
    send_upwards(processes, Signal::KILL);
}

/// To children before their parents: with the end of a parent a group of its session may have nobody left who cares for it,
/// and then the kernel lets those of it go on that are stopped.
fn send_upwards(processes: &[Stat], signal: Signal) {
    send_all(processes.iter().rev().map(Stat::id), signal);
}

pub(super) fn send_all(processes: impl IntoIterator<Item = ProcessId>, signal: Signal) {
    for process in processes {
        if let Err(why) = process.signal(signal) {
            complain(format_args!("process {} cannot be sent {signal:?}: {why}", process.pid));
        }
    }
}
