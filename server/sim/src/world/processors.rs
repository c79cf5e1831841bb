//! Processors that all agents share. Each event costs time, and waits in its agent's backlog until the agent has its turn.

use std::collections::VecDeque;

use quorate_core::{Event, types::Duration};

use super::{SimEvent, World};

/// Time for which an agent keeps a processor while others wait.
const SLICE: Duration = Duration::from_millis(3);

/// The processor time that the agents have together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Budget {
    /// The number of processors.
    pub processors: usize,
    /// The factor by which they are slower than those that the costs were measured on.
    pub slowdown: u32,
}

/// A round-robin scheduler.
#[derive(Clone, Debug, Default)]
pub(super) struct Scheduler {
    /// Without a budget, computing takes no time.
    budget: Option<Budget>,
    /// The hosts that have a processor.
    running: Vec<usize>,
    waiting: VecDeque<usize>,
}

impl World {
    /// Sets the budget. Without one, all backlogs are handled at once.
    pub fn set_budget(&mut self, budget: Option<Budget>) {
        self.log(|| format!("the BUDGET is {budget:?}"));
        self.scheduler.budget = budget;
        for host in (0..self.hosts.len()).filter(|_| budget.is_none()) {
            self.hosts[host].work_left = Duration::ZERO;
            while let Some(event) = self.hosts[host].backlog.pop_front() {
                self.handle_now(host, event);
            }
        }
    }

    /// Returns whether computing takes time.
    #[must_use]
    pub fn has_budget(&self) -> bool {
        self.scheduler.budget.is_some()
    }

    /// Gives the agent of a host an event, as soon as it has a processor.
    pub fn handle(&mut self, host: usize, event: Event) {
        if self.hosts[host].node.is_none() {
            return;
        }
        if !self.has_budget() && self.hosts[host].backlog.is_empty() {
            return self.handle_now(host, event);
        }
        self.hosts[host].backlog.push_back(event);
        if !self.scheduler.running.contains(&host) && !self.scheduler.waiting.contains(&host) {
            self.scheduler.waiting.push_back(host);
            self.assign_processors();
        }
    }

    /// Charges a host for work that it has just done.
    pub(super) fn charge(&mut self, host: usize, time: Duration) {
        if let Some(budget) = self.scheduler.budget {
            self.hosts[host].work_left += time * budget.slowdown;
            self.traffic[host].processor_time += time * budget.slowdown;
        }
    }

    fn assign_processors(&mut self) {
        let processors = self.scheduler.budget.map_or(usize::MAX, |budget| budget.processors);
        while self.scheduler.running.len() < processors
            && let Some(host) = self.scheduler.waiting.pop_front()
        {
            self.scheduler.running.push(host);
            self.schedule(self.time, SimEvent::Compute { host, slice_left: SLICE });
        }
    }

    /// Lets a host that has a processor go on with its work, or give the processor up.
    pub(super) fn compute(&mut self, host: usize, slice_left: Duration) {
        if !slice_left.is_zero()
            && self.hosts[host].work_left.is_zero()
            && let Some(event) = self.hosts[host].backlog.pop_front()
        {
            self.handle_now(host, event);
        }
        let has_work = !self.hosts[host].work_left.is_zero() || !self.hosts[host].backlog.is_empty();
        if has_work && !slice_left.is_zero() {
            let span = self.hosts[host].work_left.min(slice_left);
            self.hosts[host].work_left -= span;
            return self.schedule(self.time + span, SimEvent::Compute { host, slice_left: slice_left - span });
        }
        self.scheduler.running.retain(|running| *running != host);
        self.scheduler.waiting.extend(has_work.then_some(host));
        self.assign_processors();
    }
}
