//! Freezes an instance with SIGSTOP to all its processes, and thaws it.

use std::{collections::BTreeSet, time::Duration};

use rustix::process::Signal;

use super::{
    machine::Machine,
    signals::{WALKS, send_all},
    state::{Frozen, Phase},
};
use crate::{event::Event, moment::Moment, process::Stat};

/// Time until the next check: while a process still runs, and when all are frozen.
const AGAIN: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));

impl Machine {
    /// Sets one reason to be frozen, and freezes the instance unless it is ending.
    pub(super) fn begin_freezing(&mut self, note: impl FnOnce(&mut Frozen)) {
        if matches!(self.phase, Phase::Ending(_) | Phase::Gone(..) | Phase::Left) {
            return;
        }
        let again_at = Moment::now();
        let new = Frozen { by_agent: false, by_lapse: false, told: false, again_at };
        note(self.frozen.get_or_insert(new));
        self.freeze();
    }

    /// Stops all running processes, until two walks in a row find the same processes and none of them runs. A single
    /// walk may miss an orphan that was reparented to the runner after the runner's children were read. The next walk
    /// finds that orphan, and no process that the first walk found stopped can fork or exit.
    pub(super) fn freeze(&mut self) {
        let (mut still, mut before) = (false, None);
        for walk in 0..WALKS {
            let all = self.processes();
            let running: Vec<_> = all.iter().filter(|stat| !stat.is_still()).collect();
            // A process that `vfork` blocks got its signal in an earlier walk, and stops before it runs again.
            if !running.iter().all(|stat| walk > 0 && is_held(stat, &all)) {
                send_all(running.into_iter().map(Stat::id), Signal::STOP);
                before = None;
                continue;
            }
            let found: BTreeSet<_> = all.iter().map(Stat::id).collect();
            still = before.replace(found.clone()) == Some(found);
            if still {
                break;
            }
        }
        let Some(frozen) = &mut self.frozen else { return };
        frozen.again_at = Moment::now().after(if still { AGAIN.1 } else { AGAIN.0 });
        if still && !frozen.told {
            frozen.told = true;
            self.tell(Event::Frozen);
        }
    }

    /// Clears one reason to be frozen, and thaws the instance if none is left.
    pub(super) fn thaw_if(&mut self, note: impl FnOnce(&mut Frozen)) {
        let Some(frozen) = &mut self.frozen else { return };
        note(frozen);
        if frozen.by_agent || frozen.by_lapse {
            return;
        }
        self.frozen = None;
        self.send_everybody(Signal::CONT, None);
        // The processes could not act while frozen, so all timeouts restart.
        let now = Moment::now();
        let program = &self.launch.program;
        self.silent_at = self.silent_at.and(program.watchdog).map(|interval| now.after(interval));
        if let (Some(job), crate::Kind::Commands { timeout, .. }) = (&mut self.job, &program.kind) {
            job.deadline = Some(now.after(*timeout));
        }
        if self.job.is_none() && self.look_at.is_some() {
            self.look_later();
        }
        self.tell(Event::Thawed);
    }
}

/// Whether the process waits in the kernel for a stopped child. A parent that has called `vfork` does not stop until
/// the child has executed its program or exited (vfork(2)), and the child is stopped before that.
fn is_held(stat: &Stat, all: &[Stat]) -> bool {
    stat.is_uninterruptible() && all.iter().any(|child| child.parent == stat.pid && child.is_stopped())
}
