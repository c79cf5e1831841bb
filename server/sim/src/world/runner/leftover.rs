//! Processes that outlive their agent in the simulator, and their adoption by the next agent.

use quorate_core::{
    Event,
    recovery::{ProcessEvent, ProcessEventKind},
    types::{Duration, Instant, service::WithoutQuorum},
};

use super::{MAX_WAKE_DELAY, ProcessStep};
use crate::world::{SimEvent, World};

impl World {
    /// Handles the loss of a host's agent: its processes end. The processes of a site may keep running for a while, and
    /// the next seat may adopt them.
    pub(in crate::world) fn stop_orphans(&mut self, host: usize) {
        if self.hosts[host].site.is_some() {
            return;
        }
        let now = self.hosts[host].now(self.time).at;
        let stopping = self.runners.processes[host].iter().filter(|process| !process.in_maintenance);
        let numbers: Vec<u64> = stopping.map(|process| process.number).collect();
        for number in numbers {
            let Some(at) = self.runners.processes[host].iter().position(|process| process.number == number) else {
                continue;
            };
            let within = self.runners.processes[host][at].service.loss_timeout;
            self.stop_process(host, at, now + within);
        }
    }

    /// Ends all processes of a machine that loses power.
    pub(in crate::world) fn kill_all(&mut self, host: usize) {
        self.runners.processes[host].clear();
        self.fencing.on_power_loss(host);
        if let Some(script) = &mut self.script {
            script.on_power_loss(host);
        }
    }

    /// Kills the processes of an earlier agent before the next one starts. Spares those in maintenance and those of a
    /// site, which the new agent adopts. In a scenario, the new agent waits for the end of the others.
    pub(in crate::world) fn kill_leftovers(&mut self, host: usize) {
        let spares_all = self.hosts[host].site.is_some() || self.script.is_some();
        self.runners.processes[host]
            .retain(|process| process.in_maintenance || spares_all || self.fencing.is_stuck(host, &process.service));
    }

    /// Reports the processes in maintenance, or those of its site, to a new agent.
    pub(in crate::world) fn adopt(&mut self, host: usize) {
        let start = self.hosts[host].starts;
        let mut facts = Vec::new();
        for process in &mut self.runners.processes[host] {
            process.start = start;
            (process.inherited_stop, process.runner_froze) = (process.is_stopping, process.frozen);
            if process.ready {
                self.check.recovery.on_ready(host, &process.slot, process.service.version);
            }
            let (service, generation, level) = (process.service.clone(), process.generation, process.level);
            let (ready, in_maintenance) = (process.ready, process.in_maintenance);
            let kind = if (self.script.is_some() || self.fencing.is_stuck(host, &service)) && !in_maintenance {
                ProcessEventKind::Leftover { service, level }
            } else {
                ProcessEventKind::Adopted { service, generation, level, ready, in_maintenance }
            };
            facts.push(ProcessEvent { slot: process.slot.clone(), run: process.run, kind });
        }
        for fact in facts {
            self.handle(host, Event::Process(fact));
        }
    }

    /// Handles the wake-up of a machine: its runner acts at once.
    pub(in crate::world) fn wake_runner(&mut self, host: usize) {
        let now = self.hosts[host].now(self.time).at;
        let has_passed = |time: Option<Instant>| time.is_some_and(|time| time <= now);
        let mut slots = Vec::new();
        for at in 0..self.runners.processes[host].len() {
            let process = &mut self.runners.processes[host][at];
            let number = process.number;
            let lost = process.right_until.map(|until| until + process.service.loss_timeout);
            let freezes = process.service.without_quorum == WithoutQuorum::Freeze;
            if process.frozen || process.in_maintenance {
                continue;
            }
            if has_passed(process.kill_at) || has_passed(lost) || freezes && has_passed(process.right_until) {
                process.is_overdue = true;
                let delay = self.runners.rng.duration(Duration::ZERO, MAX_WAKE_DELAY);
                self.schedule(self.time + delay, SimEvent::Process { host, number, step: ProcessStep::EnforceExpiry });
            } else {
                slots.push(process.slot.clone());
                self.schedule(self.time, SimEvent::Process { host, number, step: ProcessStep::CheckDeadline });
            }
        }
        self.check_promoted_count();
        for slot in slots {
            self.check_single(host, &slot);
        }
    }
}
