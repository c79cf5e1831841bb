//! A barrier: a point that its participants pass together or not at all (B1).
//!
//! ```text
//!   gathering  --all are there-->  next generation                               (single)
//!   gathering  --all are there-->  inside  --all have left-->  next generation   (double)
//!   gathering  --all are there-->  open  --closed-->  next generation            (one that stays open)
//!   gathering, inside  --aborted, overdue, a participant went-->  next generation
//! ```
//!
//! Each step is one log entry, so all members see the same participants pass, whichever node fails.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use super::{AbortReason, Arrival, Barrier, PastGeneration, Phase};
use crate::{
    types::{NodeName, SessionId},
    wire::{Departure, Participant, Parties, Plan},
};

/// Number of ended generations that are remembered.
const MAX_PAST_GENERATIONS: usize = 16;

/// The missing participants.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MissingParties {
    /// Members of the view from which no session has arrived.
    pub nodes: Vec<NodeName>,
    /// Sessions that are known to be missing.
    pub sessions: Vec<SessionId>,
    /// Number of missing participants, known or not.
    pub count: usize,
}

/// The position of a participant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Passage {
    /// The participant waits for others.
    Waiting,
    /// The participant has passed.
    Passed,
    /// The generation was aborted.
    Aborted(AbortReason),
    /// The generation is too old to be known.
    Forgotten,
}

impl Barrier {
    pub(super) fn new(plan: Plan, generation: u64) -> Self {
        Self {
            plan,
            generation,
            phase: Phase::Gathering,
            arrived: BTreeMap::new(),
            leaving: BTreeSet::new(),
            early: BTreeMap::new(),
            nodes: BTreeSet::new(),
            wanted: 0,
            past: VecDeque::new(),
            visitors: 0,
        }
    }

    /// Whether the barrier has no participants and is not open.
    pub(super) fn is_idle(&self) -> bool {
        self.arrived.is_empty() && self.early.is_empty() && self.phase != Phase::Open
    }

    /// Gives a session the place of an earlier session of the same participant. Returns the earlier session and the
    /// generation.
    pub(super) fn replace_session(&mut self, session: SessionId, arrival: &Arrival) -> Option<(SessionId, u64)> {
        if arrival.participant.is_empty() {
            return None;
        }
        for (arrivals, generation) in [(&mut self.arrived, self.generation), (&mut self.early, self.generation + 1)] {
            let same_participant = |(id, known): (&SessionId, &Arrival)| {
                (known.participant == arrival.participant && *id != session).then_some(*id)
            };
            if let Some(previous) = arrivals.iter().find_map(same_participant) {
                arrivals.remove(&previous);
                arrivals.insert(session, arrival.clone());
                self.leaving.remove(&previous);
                return Some((previous, generation));
            }
        }
        None
    }

    /// Returns the number of participants.
    pub(super) fn size(&self) -> usize {
        self.arrived.len() + self.early.len()
    }

    /// Starts a generation at its first arrival, and fixes the participants that the barrier waits for.
    pub(super) fn begin(&mut self, members: &[Participant], group_size: usize) {
        match &self.plan.parties {
            Parties::Count(count) => self.wanted = *count,
            Parties::Members { labels } => {
                let has_labels = |member: &&Participant| labels.iter().all(|label| member.labels.contains(label));
                self.nodes = members.iter().filter(has_labels).map(|member| member.identity.name.clone()).collect();
            }
            Parties::Group { least, .. } => self.wanted = (*least).max(group_size as u32),
        }
    }

    /// The missing participants, as far as they are known, and their number.
    #[must_use]
    pub fn missing(&self, group: &BTreeSet<SessionId>) -> MissingParties {
        let is_absent = |session: &&SessionId| !self.arrived.contains_key(*session);
        let mut missing = MissingParties::default();
        match &self.plan.parties {
            _ if self.phase == Phase::Open => return missing,
            _ if self.phase == Phase::Inside => {
                let inside = self.arrived.keys().filter(|session| !self.leaving.contains(*session));
                missing.sessions = inside.copied().collect();
            }
            Parties::Count(_) => {}
            Parties::Members { .. } => {
                let arrived_nodes: BTreeSet<&NodeName> = self.arrived.values().map(|arrival| &arrival.node).collect();
                missing.nodes = self.nodes.iter().filter(|node| !arrived_nodes.contains(node)).cloned().collect();
            }
            Parties::Group { .. } => missing.sessions = group.iter().filter(is_absent).copied().collect(),
        }
        let known = missing.nodes.len().max(missing.sessions.len());
        let shortfall = match (self.phase, &self.plan.parties) {
            (Phase::Inside, _) | (_, Parties::Members { .. }) => 0,
            _ => (self.wanted as usize).saturating_sub(self.arrived.len()),
        };
        missing.count = known.max(shortfall);
        missing
    }

    /// Whether all participants have arrived.
    pub(super) fn is_full(&self, group: &BTreeSet<SessionId>) -> bool {
        let arrived = self.arrived.len();
        self.phase == Phase::Gathering
            && arrived > 0
            && match &self.plan.parties {
                Parties::Count(_) => arrived >= self.wanted as usize,
                Parties::Members { .. } => arrived >= self.nodes.len() && self.missing(group).count == 0,
                Parties::Group { .. } => {
                    arrived >= (self.wanted as usize).max(group.len()) && self.missing(group).count == 0
                }
            }
    }

    /// Whether all participants inside have asked to leave.
    pub(super) fn is_everyone_leaving(&self) -> bool {
        self.phase == Phase::Inside && self.arrived.keys().all(|session| self.leaving.contains(session))
    }

    /// Opens a barrier that stays open, after all participants have arrived.
    pub(super) fn open(&mut self) {
        self.phase = Phase::Open;
        self.arrived.clear();
        self.nodes.clear();
        self.wanted = 0;
    }

    /// Ends the generation; without `aborted`, as passed. Participants that arrived early begin the next generation.
    pub(super) fn end(&mut self, aborted: Option<AbortReason>) {
        let released = self.phase == Phase::Inside || aborted.is_none();
        if self.past.len() == MAX_PAST_GENERATIONS {
            self.past.pop_front();
        }
        self.past.push_back(PastGeneration { generation: self.generation, released, aborted });
        self.generation += 1;
        self.phase = Phase::Gathering;
        self.arrived = core::mem::take(&mut self.early);
        self.leaving.clear();
        self.nodes.clear();
        self.wanted = 0;
    }

    /// Stops waiting for a participant that departed, or that was expected from a departed node. Returns whether this
    /// aborts the generation.
    pub(super) fn remove_departed(&mut self, node: Option<&NodeName>) -> bool {
        if self.plan.departure == Departure::Shrink && self.phase == Phase::Gathering {
            match (&self.plan.parties, node) {
                (Parties::Members { .. }, Some(node)) => drop(self.nodes.remove(node)),
                _ => self.wanted = self.wanted.saturating_sub(1),
            }
        }
        // A participant that ends after the barrier was passed counts as having left it, so it aborts nothing.
        self.plan.departure == Departure::Abort && self.phase == Phase::Gathering
    }

    /// The position of a participant that wants to enter, or to leave.
    #[must_use]
    pub fn passage(&self, generation: u64, is_leaving: bool) -> Passage {
        if generation == self.generation {
            let has_passed = !is_leaving && self.phase != Phase::Gathering;
            return if has_passed { Passage::Passed } else { Passage::Waiting };
        }
        if generation > self.generation {
            return Passage::Waiting;
        }
        match self.past.iter().find(|past| past.generation == generation) {
            Some(PastGeneration { released: true, aborted: None, .. }) => Passage::Passed,
            Some(PastGeneration { released: true, .. }) if !is_leaving => Passage::Passed,
            Some(PastGeneration { aborted: Some(reason), .. }) => Passage::Aborted(reason.clone()),
            Some(PastGeneration { released: false, aborted: None, .. }) | None => Passage::Forgotten,
        }
    }
}
