//! Freezes an instance with SIGSTOP to all its processes, and thaws it.

use std::{collections::BTreeSet, time::Duration};

use rustix::process::Signal;

use super::{
    machine::Machine,
    signals::{MAX_WALKS, signal_each},
    state::{FreezeState, Phase},
};
use crate::{event::Event, moment::Moment, process::Stat};

/// Time until the next check: while a process still runs, and when all are frozen.
const RECHECK_INTERVALS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));

impl Machine {
    /// Sets one reason to be frozen, and freezes the instance unless it is ending.
    pub(super) fn begin_freezing(&mut self, update: impl FnOnce(&mut FreezeState)) {
        if matches!(self.phase, Phase::Stopping(_) | Phase::Gone(..) | Phase::Done) {
            return;
        }
        let recheck_at = Moment::now();
        let new = FreezeState { by_agent: false, by_lapse: false, reported: false, recheck_at };
        update(self.frozen.get_or_insert(new));
        self.freeze();
    }

    /// Stops all running processes, until two walks in a row find the same processes and none of them runs. A single
    /// walk may miss an orphan that was reparented to the runner after the runner's children were read. The next walk
    /// finds that orphan, and no process that the first walk found stopped can fork or exit.
    pub(super) fn freeze(&mut self) {
        let (mut is_frozen, mut previous) = (false, None);
        for walk in 0..MAX_WALKS {
            let all = self.processes();
            let running: Vec<_> = all.iter().filter(|stat| !stat.is_halted()).collect();
            // A process that `vfork` blocks got its signal in an earlier walk, and stops before it runs again.
            if !running.iter().all(|stat| walk > 0 && is_blocked_by_vfork(stat, &all)) {
                signal_each(running.into_iter().map(Stat::id), Signal::STOP);
                previous = None;
                continue;
            }
            let found: BTreeSet<_> = all.iter().map(Stat::id).collect();
            is_frozen = previous.replace(found.clone()) == Some(found);
            if is_frozen {
                break;
            }
        }
        let Some(frozen) = &mut self.frozen else { return };
        frozen.recheck_at = Moment::now().after(if is_frozen { RECHECK_INTERVALS.1 } else { RECHECK_INTERVALS.0 });
        if is_frozen && !frozen.reported {
            frozen.reported = true;
            self.emit(Event::Frozen);
        }
    }

    /// Clears one reason to be frozen, and thaws the instance if none is left.
    pub(super) fn try_thaw(&mut self, update: impl FnOnce(&mut FreezeState)) {
        let Some(frozen) = &mut self.frozen else { return };
        update(frozen);
        if frozen.by_agent || frozen.by_lapse {
            return;
        }
        self.frozen = None;
        self.signal_all(Signal::CONT, None);
        // The processes could not act while frozen, so all timeouts restart.
        let now = Moment::now();
        let program = &self.launch.program;
        self.watchdog_at = self.watchdog_at.and(program.watchdog).map(|interval| now.after(interval));
        if let (Some(job), crate::Kind::Commands { timeout, .. }) = (&mut self.job, &program.kind) {
            job.deadline = Some(now.after(*timeout));
        }
        if self.job.is_none() && self.monitor_at.is_some() {
            self.schedule_monitor();
        }
        self.emit(Event::Thawed);
    }
}

/// Whether the process waits in the kernel for a stopped child. A parent that has called `vfork` does not stop until
/// the child has executed its program or exited (vfork(2)), and the child is stopped before that.
fn is_blocked_by_vfork(stat: &Stat, all: &[Stat]) -> bool {
    stat.is_uninterruptible() && all.iter().any(|child| child.parent == stat.pid && child.is_stopped())
}
