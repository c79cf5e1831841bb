//! The possible steps from a state of the membership model.

use quorate_core::wire::Payload;

use crate::membership::world::{LinkEnd, NODES, World};

/// An update in flight. It arrives at once, unless it is delayed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Update {
    /// The first node's end of the link to the second comes up: the other end is up already.
    Connect(usize, usize),
    /// The second node counts as reached at the first.
    Trust(usize, usize),
    /// A report, a view that a report refers to, or a summary of the sender's knowledge, from the first node to the
    /// second.
    Message(usize, usize),
    /// The node forwards the reports that it has gathered, and evaluates the map.
    Batch(usize),
}

/// A step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// An update arrives.
    Arrive(Update),
    /// An update is delayed, and may arrive at any later time.
    Delay(Update),
    /// The timer of the node's transition fires.
    Timer(usize),
    /// The node's oldest write becomes durable.
    Sync(usize),
    /// The second node receives the oldest message from the first, which is a message of the two phases.
    Deliver(usize, usize),
    /// The link between two nodes comes up, at the first one first.
    Connect(usize, usize),
    /// The first node notices that its link to the second has failed. Messages in flight to it are lost.
    DetectFailure(usize, usize),
    /// The link between two nodes fails.
    Cut(usize, usize),
    /// Both links of a node fail.
    Split(usize),
    /// The node dies. This many of its writes in flight reach the disk.
    Crash(usize, usize),
    /// The node restarts with a new boot.
    Start(usize),
}

impl World {
    /// Returns all possible steps. Faults come last.
    pub fn steps(&self) -> Vec<Step> {
        if let Some(update) = self.next_immediate() {
            return vec![Step::Arrive(update), Step::Delay(update)];
        }
        let mut steps: Vec<Step> = self.updates().into_iter().map(Step::Arrive).collect();
        for (node, other) in pairs() {
            self.steps_of_link(node, other, &mut steps);
        }
        for number in 0..NODES {
            self.steps_of(number, &mut steps);
        }
        self.faults(&mut steps);
        steps
    }

    /// Returns the next update that is not delayed.
    pub fn next_immediate(&self) -> Option<Update> {
        self.updates().into_iter().find(|update| !self.late.contains(update))
    }

    /// Returns all updates in flight.
    pub fn updates(&self) -> Vec<Update> {
        let connect =
            pairs().filter(|&(node, other)| self.may_connect(node, other) && self.ends[other][node] != LinkEnd::Down);
        let trust = pairs().filter(|&(node, other)| self.ends[node][other] == LinkEnd::Up);
        let messages = pairs().filter(|&(node, other)| self.next_message(node, other).is_some_and(is_update));
        let batches = (0..NODES).filter(|&number| self.hosts[number].batch);
        let links = connect.map(|(node, other)| Update::Connect(node, other));
        let links = links.chain(trust.map(|(node, other)| Update::Trust(node, other)));
        links
            .chain(messages.map(|(node, other)| Update::Message(node, other)))
            .chain(batches.map(Update::Batch))
            .collect()
    }

    /// Returns the next message that the second node receives from the first.
    fn next_message(&self, from: usize, to: usize) -> Option<&Payload> {
        self.sent[from][to].front().filter(|_| self.ends[to][from] != LinkEnd::Down)
    }

    fn steps_of_link(&self, node: usize, other: usize, steps: &mut Vec<Step>) {
        if self.next_message(node, other).is_some_and(|payload| !is_update(payload)) {
            steps.push(Step::Deliver(node, other));
        }
        // The order of the two ends matters only when the other end is late.
        let first = node < other || self.budget.late > 0;
        if first && self.may_connect(node, other) && self.ends[other][node] == LinkEnd::Down {
            steps.push(Step::Connect(node, other));
        }
        if self.ends[node][other] == LinkEnd::Lost {
            steps.push(Step::DetectFailure(node, other));
        }
    }

    fn may_connect(&self, node: usize, other: usize) -> bool {
        let run = self.hosts[node].node.is_some() && self.hosts[other].node.is_some();
        run && self.ends[node][other] == LinkEnd::Down && self.ends[other][node] != LinkEnd::Lost
    }

    fn steps_of(&self, number: usize, steps: &mut Vec<Step>) {
        let host = &self.hosts[number];
        if host.node.is_none() {
            return steps.push(Step::Start(number));
        }
        if !host.writes.is_empty() {
            steps.push(Step::Sync(number));
        }
        steps.push(Step::Timer(number));
    }

    fn faults(&self, steps: &mut Vec<Step>) {
        if self.budget.cuts > 0 {
            let pairs = pairs().filter(|(node, other)| node < other && self.is_up(*node, *other));
            steps.extend(pairs.map(|(node, other)| Step::Cut(node, other)));
        }
        for number in (0..NODES).filter(|&number| self.hosts[number].node.is_some()) {
            if self.budget.splits > 0 && others(number).all(|other| self.is_up(number, other)) {
                steps.push(Step::Split(number));
            }
            if self.budget.crashes > 0 {
                let stored = 0..=self.hosts[number].writes.len();
                steps.extend(stored.map(|stored| Step::Crash(number, stored)));
            }
        }
    }

    fn is_up(&self, node: usize, other: usize) -> bool {
        let up = |end| matches!(end, LinkEnd::Up | LinkEnd::Trusted);
        up(self.ends[node][other]) && up(self.ends[other][node])
    }
}

fn is_update(payload: &Payload) -> bool {
    matches!(payload, Payload::Summary { .. } | Payload::Reports(_) | Payload::Views(_) | Payload::Evictions(_))
}

/// The other nodes.
pub fn others(number: usize) -> impl Iterator<Item = usize> {
    (0..NODES).filter(move |other| *other != number)
}

fn pairs() -> impl Iterator<Item = (usize, usize)> {
    (0..NODES).flat_map(|node| others(node).map(move |other| (node, other)))
}
