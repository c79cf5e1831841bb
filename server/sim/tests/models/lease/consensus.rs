//! Model of the consensus library's contract: one log outside all nodes, a majority commits, and at most one node leads
//! in a term. A response may be late, or be lost although the entry exists.

use std::collections::{BTreeMap, VecDeque};

use quorate_core::{
    database::{Applied, Change, ChangeKind, Database},
    quorum::consensus::{Fact, Order, State},
    types::{Epoch, Grant, Identity, NodeId, NodeName, ViewId, Voter, WallTime},
};

use crate::lease::{host::CLUSTER, world::NODES};

/// The log, and each node's consensus state.
#[derive(Clone, Hash, Debug)]
pub struct Consensus {
    pub term: u64,
    /// The leader, with its boot.
    pub leader: Option<(usize, u64)>,
    pub grant: Option<Grant>,
    pub epoch: Epoch,
    voters: BTreeMap<NodeId, NodeName>,
    pub replicas: [Replica; NODES],
}

/// The consensus state of a node.
#[derive(Clone, Hash, Debug, Default)]
pub struct Replica {
    /// The state that its core will know when all updates have arrived.
    pub state: State,
    /// Updates in flight to its core, in order.
    pub updates: VecDeque<Update>,
    /// Whether the node campaigns.
    pub campaigns: bool,
    pub proposals: VecDeque<Proposal>,
}

/// An update for a core.
#[derive(Clone, Hash, Debug)]
pub enum Update {
    State(State),
    Done(u64, Option<Applied>),
}

/// A grant that is to be recorded.
#[derive(Clone, Hash, Debug)]
pub struct Proposal {
    term: u64,
    number: u64,
    view: ViewId,
    primary: Identity,
}

impl From<Update> for Fact {
    fn from(update: Update) -> Self {
        match update {
            Update::State(state) => Self::State(state),
            Update::Done(number, applied) => Self::Done { number, applied },
        }
    }
}

impl Consensus {
    pub fn new(voters: impl Iterator<Item = Voter>) -> Self {
        let voters = voters.map(|voter| (voter.id, voter.name)).collect();
        let (grant, seats) = (None, Default::default());
        Self { term: 0, leader: None, grant, epoch: Epoch(0), voters, replicas: seats }
    }

    /// Starts a node's consensus from the state on its disk.
    pub fn start(&mut self, number: usize) {
        self.replicas[number] = Replica::default();
        let (voters, voters_index) = (vec![self.voters.clone()], 1);
        self.send_state(
            number,
            State { cluster: Some(CLUSTER), confirmed: true, voters, voters_index, ..State::default() },
        );
    }

    pub fn order(&mut self, number: usize, order: Order) {
        let replica = &mut self.replicas[number];
        match order {
            Order::Campaign => replica.campaigns = true,
            Order::Transfer { to } => {
                if let Some(other) = self.voters.keys().position(|id| *id == to) {
                    self.replicas[other].campaigns = true;
                }
            }
            Order::Propose { number, change: Change { kind: ChangeKind::Grant { view, primary, .. }, .. } } => {
                replica.proposals.push_back(Proposal { term: replica.state.term, number, view, primary });
            }
            _ => {}
        }
    }

    /// Makes a node the leader, in a higher term.
    pub fn elect(&mut self, number: usize, boot: u64) {
        self.term += 1;
        self.leader = Some((number, boot));
        self.replicas[number].campaigns = false;
        let id = self.voters.keys().nth(number).copied();
        let (term, sent) = (self.term, self.replicas[number].state.clone());
        self.send_state(number, State { term, leader: id, leading: true, ..sent });
    }

    /// Returns the current state of consensus, if the node has not been sent it yet.
    pub fn unsent_state(&self, number: usize, boot: u64) -> Option<State> {
        let leader = self.leader.and_then(|(leader, _)| self.voters.keys().nth(leader).copied());
        let sent = &self.replicas[number].state;
        let now = State { term: self.term, leader, leading: self.leads(number, boot), ..sent.clone() };
        (now != *sent).then_some(now)
    }

    fn send_state(&mut self, number: usize, state: State) {
        self.replicas[number].state = state.clone();
        self.replicas[number].updates.push_back(Update::State(state));
    }

    pub fn learn(&mut self, number: usize, boot: u64) {
        if let Some(state) = self.unsent_state(number, boot) {
            self.send_state(number, state);
        }
    }

    pub fn leads(&self, number: usize, boot: u64) -> bool {
        self.leader == Some((number, boot))
    }

    /// Whether a node's oldest proposal can be accepted: only from the leader of the term in which it was made.
    pub fn can_commit(&self, number: usize, boot: u64) -> bool {
        let current = |proposal: &Proposal| proposal.term == self.term;
        self.leads(number, boot) && self.replicas[number].proposals.front().is_some_and(current)
    }

    /// Commits a node's oldest proposal. The response may be lost.
    pub fn commit(&mut self, number: usize, responds: bool) {
        let Some(Proposal { number: proposal, view, primary, .. }) = self.replicas[number].proposals.pop_front() else {
            return;
        };
        let mut database = Database { grant: self.grant.take(), epoch: self.epoch, ..Database::default() };
        let kind = ChangeKind::Grant { view, primary, views: Vec::new() };
        let change = Change { wall: WallTime(0), kind };
        let applied = database.apply(change);
        (self.grant, self.epoch) = (database.grant, database.epoch);
        self.replicas[number].updates.push_back(Update::Done(proposal, responds.then_some(applied)));
    }
}
