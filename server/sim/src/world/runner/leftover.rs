//! Processes that outlive their agent in the simulator, and their adoption by the next agent.

use quorate_core::{
    Event,
    recovery::{ProcessFact, ProcessFactKind},
    types::{Duration, Instant, service::WithoutQuorum},
};

use super::{STUN, Step};
use crate::world::{SimEvent, World};

impl World {
    /// Handles the loss of a host's agent: its processes end. The processes of a site may keep running for a while, and
    /// the next seat may adopt them.
    pub(in crate::world) fn orphan(&mut self, host: usize) {
        if self.hosts[host].site.is_some() {
            return;
        }
        let now = self.hosts[host].now(self.time).at;
        let ends = self.runners.all[host].iter().filter(|process| !process.kept);
        let numbers: Vec<u64> = ends.map(|process| process.number).collect();
        for number in numbers {
            let Some(at) = self.runners.all[host].iter().position(|process| process.number == number) else { continue };
            let within = self.runners.all[host][at].service.loss_timeout;
            self.end_process(host, at, now + within);
        }
    }

    /// Ends all processes of a machine that loses power.
    pub(in crate::world) fn kill_all(&mut self, host: usize) {
        self.runners.all[host].clear();
        self.fences.on_power_loss(host);
    }

    /// Kills the processes of an earlier agent before the next one starts. Spares those in maintenance and those of a
    /// site, which the new agent adopts.
    pub(in crate::world) fn kill_rest(&mut self, host: usize) {
        let is_site = self.hosts[host].site.is_some();
        self.runners.all[host]
            .retain(|process| process.kept || is_site || self.fences.is_stuck(host, &process.service));
    }

    /// Reports the processes in maintenance, or those of its site, to a new agent.
    pub(in crate::world) fn adopt(&mut self, host: usize) {
        let start = self.hosts[host].starts;
        let mut facts = Vec::new();
        for process in &mut self.runners.all[host] {
            process.start = start;
            (process.void, process.lapsed) = (process.ending, process.frozen);
            if process.ready {
                self.check.recovered.said_ready(host, &process.slot, process.service.version);
            }
            let (service, generation, level) = (process.service.clone(), process.generation, process.level);
            let (ready, kept) = (process.ready, process.kept);
            let kind = if self.fences.is_stuck(host, &service) && !kept {
                ProcessFactKind::Leftover { service, level }
            } else {
                ProcessFactKind::Adopted { service, generation, level, ready, kept }
            };
            facts.push(ProcessFact { slot: process.slot.clone(), run: process.run, kind });
        }
        for fact in facts {
            self.handle(host, Event::Process(fact));
        }
    }

    /// Handles the wake-up of a machine: its runner acts at once.
    pub(in crate::world) fn wake_runner(&mut self, host: usize) {
        let now = self.hosts[host].now(self.time).at;
        let over = |time: Option<Instant>| time.is_some_and(|time| time <= now);
        let mut slots = Vec::new();
        for at in 0..self.runners.all[host].len() {
            let process = &mut self.runners.all[host][at];
            let number = process.number;
            let lost = process.until.map(|until| until + process.service.loss_timeout);
            let freezes = process.service.without_quorum == WithoutQuorum::Freeze;
            if process.frozen || process.kept {
                continue;
            }
            if over(process.killed) || over(lost) || freezes && over(process.until) {
                process.stunned = true;
                let works = self.runners.dice.span(Duration::ZERO, STUN);
                self.schedule(self.time + works, SimEvent::Process { host, number, step: Step::Deal });
            } else {
                slots.push(process.slot.clone());
                self.schedule(self.time, SimEvent::Process { host, number, step: Step::Look });
            }
        }
        for slot in slots {
            self.check_single(host, &slot);
        }
    }
}
