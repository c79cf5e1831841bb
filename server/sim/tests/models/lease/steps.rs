//! The possible steps from a state of the lease model.

use crate::lease::world::{NODES, World};

/// The side of each node. Nodes with the same number reach each other.
pub type Sides = [u8; NODES];

/// A step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// The node installs the view it has agreed on.
    Install(usize),
    /// The node takes the lead of the log.
    Elect(usize),
    /// The node's oldest proposal is committed. The flag says whether the node gets the response.
    Commit(usize, bool),
    /// The node learns that it no longer leads the log.
    Depose(usize),
    /// The node and all nodes that reach it agree on a view of themselves.
    Agree(usize),
    /// The clock advances by a tick, and heartbeats are sent.
    Tick,
    /// The node's heartbeats go out once more.
    Beat(usize),
    /// The first node's heartbeat to the second goes out, and arrives late.
    SendLate(usize, usize),
    /// That late heartbeat arrives.
    ReceiveLate(usize, usize),
    /// All further messages from the first node to the second are delayed. For a node and itself: its updates from
    /// consensus.
    Stall(usize, usize),
    /// The delayed messages arrive, in order.
    Unstall(usize, usize),
    /// The machine wakes up.
    Wake(usize),
    /// The agent comes back with a new boot.
    Start(usize),
    /// Links come up and fail.
    Partition(Sides),
    /// The machine is suspended.
    Suspend(usize),
    /// The agent dies.
    Crash(usize),
}

impl World {
    /// Returns all possible steps. The tick follows the steps that can happen at once, and faults come last.
    pub fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for number in (0..NODES).filter(|number| self.hosts[*number].is_awake()) {
            self.steps_of(number, &mut steps);
        }
        if self.budget.ticks > 0 {
            steps.push(Step::Tick);
        }
        self.faults(&mut steps);
        steps
    }

    fn steps_of(&self, number: usize, steps: &mut Vec<Step>) {
        let boot = self.boot(number);
        let replica = &self.log.replicas[number];
        let push_if = |steps: &mut Vec<Step>, condition: bool, step: Step| steps.extend(condition.then_some(step));
        push_if(steps, self.views.to_install(number).is_some(), Step::Install(number));
        if self.has_majority(number) {
            push_if(steps, replica.campaigns && !self.log.leads(number, boot), Step::Elect(number));
            push_if(steps, self.log.can_commit(number, boot), Step::Commit(number, true));
        }
        push_if(steps, replica.state.leading && self.hears_leader(number), Step::Depose(number));
        let side = self.side(number);
        let first = side.first().is_some_and(|(first, _)| *first == number);
        push_if(steps, first && !self.views.is_agreed(&side), Step::Agree(number));
        for from in others(number) {
            push_if(steps, self.late_beats[from][number].is_some(), Step::ReceiveLate(from, number));
        }
        for (from, stalled) in self.stalled.iter().enumerate() {
            push_if(steps, stalled[number], Step::Unstall(from, number));
        }
    }

    fn faults(&self, steps: &mut Vec<Step>) {
        for number in 0..NODES {
            let host = &self.hosts[number];
            let boot = self.boot(number);
            if host.quorum.is_none() {
                steps.push(Step::Start(number));
                continue;
            }
            if host.asleep {
                steps.push(Step::Wake(number));
                continue;
            }
            if self.budget.lost_responses > 0 && self.has_majority(number) && self.log.can_commit(number, boot) {
                steps.push(Step::Commit(number, false));
            }
            if self.budget.beats > 0 {
                steps.push(Step::Beat(number));
            }
            if self.budget.late > 0 {
                let linked = others(number).filter(|other| self.are_linked(number, *other));
                steps.extend(
                    linked.filter(|to| self.late_beats[number][*to].is_none()).map(|to| Step::SendLate(number, to)),
                );
            }
            if self.budget.stalls > 0 {
                let from = (0..NODES).filter(|from| self.are_linked(*from, number) && !self.stalled[*from][number]);
                steps.extend(from.map(|from| Step::Stall(from, number)));
            }
            if self.budget.suspends > 0 {
                steps.push(Step::Suspend(number));
            }
            if self.budget.crashes > 0 {
                steps.push(Step::Crash(number));
            }
        }
        if self.budget.partitions > 0 {
            let partitions = [[0, 0, 0], [0, 1, 1], [0, 1, 0], [0, 0, 1], [0, 1, 2]];
            steps.extend(partitions.into_iter().filter(|sides| *sides != self.sides).map(Step::Partition));
        }
    }
}

/// The other nodes.
pub fn others(number: usize) -> impl Iterator<Item = usize> {
    (0..NODES).filter(move |other| *other != number)
}
