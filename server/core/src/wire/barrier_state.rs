//! The state of a barrier, as snapshots carry it.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use super::barrier::{AbortReason, Absentee, Arrival, Outcome, ParticipantId, Plan};
use crate::types::{NodeName, Revision, SessionId};

/// A barrier.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Barrier {
    /// Its settings.
    pub plan: Plan,
    /// The current generation.
    pub generation: u64,
    /// The phase of the current generation.
    pub phase: Phase,
    /// The participants that wait to pass, in this generation or a later one.
    pub waiting: Arrivals,
    /// The participants inside a double barrier, without their values.
    pub inside: Arrivals,
    /// Those inside that have asked to leave.
    pub leaving: BTreeSet<SessionId>,
    /// Whether the generation has begun to gather.
    pub has_begun: bool,
    /// The nodes that the generation waits for, if the plan has members.
    pub nodes: BTreeSet<NodeName>,
    /// The smallest number of participants with which the generation passes.
    pub wanted: u32,
    /// The last call of a rendezvous.
    pub last_call: LastCall,
    /// The sessions that have not answered the roll call.
    pub unconfirmed: BTreeSet<SessionId>,
    /// How the last generations ended.
    pub past: VecDeque<PastGeneration>,
    /// The details of the last generations.
    pub memory: Memory,
    /// The live sessions that have entered the barrier.
    pub visitors: Visitors,
}

impl Barrier {
    /// Creates a barrier at which nobody has been.
    #[must_use]
    pub fn new(plan: Plan, generation: u64) -> Self {
        let (waiting, inside, leaving, has_begun, nodes, wanted) = <_>::default();
        let (last_call, unconfirmed, past, memory, visitors) = <_>::default();
        let phase = Phase::Gathering;
        Self {
            plan,
            generation,
            phase,
            waiting,
            inside,
            leaving,
            has_begun,
            nodes,
            wanted,
            last_call,
            unconfirmed,
            past,
            memory,
            visitors,
        }
    }

    /// The approximate size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let Memory { outcomes, gone, untold, heard, dropped, .. } = &self.memory;
        let arrivals = [&self.waiting, &self.inside].map(|arrivals| arrivals.bytes + arrivals.value_bytes);
        let outcomes = outcomes.iter().map(|outcome| outcome.bytes());
        512 + 64 * (self.visitors.names.len() + untold.len())
            + Absentee::BYTES * (gone.len() + heard.as_ref().map_or(0, BTreeSet::len) + dropped.len())
            + outcomes.chain(arrivals).sum::<usize>()
    }
}

/// The phase of a generation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Phase {
    /// Some participants are missing.
    Gathering,
    /// All participants have passed, and are inside.
    Inside,
    /// The barrier is open: new participants pass at once.
    Open,
}

/// The state of the last call for further arrivals.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum LastCall {
    /// Too few participants have arrived.
    #[default]
    NotYet,
    /// Its timer runs.
    Running,
    /// Its timer has expired.
    Over,
}

/// The end of a generation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PastGeneration {
    /// The generation.
    pub generation: u64,
    /// Whether its participants passed.
    pub released: bool,
    /// The reason, if the generation was aborted.
    pub aborted: Option<AbortReason>,
}

/// The history of the earlier generations of a barrier. The *last result* is the newest outcome with which participants passed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Memory {
    /// The last outcomes, oldest first. The last result is always among them.
    pub outcomes: VecDeque<Arc<Outcome>>,
    /// The number of generations just before the current one that were broken or skipped.
    pub breaks: u64,
    /// The ranks in the last result of the participants that have not ended.
    pub survivors: BTreeSet<u32>,
    /// The ranks of the survivors that do not wait at the barrier.
    pub awaited: BTreeSet<u32>,
    /// The participants that have ended since the last result.
    pub gone: BTreeMap<ParticipantId, Absentee>,
    /// The sessions that missed the end of a generation, and have not heard of it.
    pub untold: BTreeMap<SessionId, u64>,
    /// The names that have heard of a break since the last result; none if no other name needs to.
    pub heard: Option<BTreeSet<Arc<str>>>,
    /// The participants for which the count of this generation has shrunk.
    pub dropped: BTreeSet<ParticipantId>,
}

/// A part of a barrier that has a record of its own, so that no record is large.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum BarrierPart {
    /// A waiting participant, with its value.
    Value(Arrival),
    /// The next outcome, without its participants.
    Outcome(Outcome),
    /// The next participant of the last outcome.
    Participant(Arrival),
    /// A session that has not heard of the end of this generation.
    Untold(SessionId, u64),
    /// A name that has heard of a break.
    Heard(Arc<str>),
    /// A participant for which the count has shrunk.
    Dropped(ParticipantId),
}

impl BarrierPart {
    /// The approximate size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Value(arrival) | Self::Participant(arrival) => arrival.bytes() + arrival.value.len(),
            Self::Outcome(outcome) => outcome.bytes(),
            Self::Untold(..) | Self::Heard(_) | Self::Dropped(_) => 160,
        }
    }
}

/// Arrivals, indexed so that no step of a barrier has to look at all of them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Arrivals {
    by_session: BTreeMap<SessionId, Arrival>,
    by_id: BTreeMap<ParticipantId, SessionId>,
    by_age: BTreeSet<(Revision, SessionId)>,
    per_node: BTreeMap<NodeName, usize>,
    bytes: usize,
    value_bytes: usize,
}

impl Arrivals {
    /// Adds an arrival, in the place of an earlier one of its session.
    pub fn insert(&mut self, arrival: Arrival) {
        self.remove(arrival.session);
        self.by_id.insert(arrival.id(), arrival.session);
        self.by_age.insert((arrival.since, arrival.session));
        *self.per_node.entry(arrival.node.clone()).or_default() += 1;
        self.bytes += arrival.bytes();
        self.value_bytes += arrival.value.len();
        self.by_session.insert(arrival.session, arrival);
    }

    /// Removes and returns the arrival of a session.
    pub fn remove(&mut self, session: SessionId) -> Option<Arrival> {
        let arrival = self.by_session.remove(&session)?;
        self.by_id.remove(&arrival.id());
        self.by_age.remove(&(arrival.since, session));
        match self.per_node.get_mut(&arrival.node) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(self.per_node.remove(&arrival.node)),
        }
        self.bytes -= arrival.bytes();
        self.value_bytes -= arrival.value.len();
        Some(arrival)
    }

    /// Returns the arrival of a session.
    #[must_use]
    pub fn get(&self, session: SessionId) -> Option<&Arrival> {
        self.by_session.get(&session)
    }

    /// Whether a session is among them.
    #[must_use]
    pub fn contains(&self, session: SessionId) -> bool {
        self.by_session.contains_key(&session)
    }

    /// Returns the arrival of a participant, whichever session it used.
    #[must_use]
    pub fn find(&self, id: &ParticipantId) -> Option<&Arrival> {
        self.get(*self.by_id.get(id)?)
    }

    /// Whether one of them came through this node.
    #[must_use]
    pub fn has_node(&self, node: &NodeName) -> bool {
        self.per_node.contains_key(node)
    }

    /// Returns the arrivals, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Arrival> {
        self.by_age.iter().filter_map(|(_, session)| self.get(*session))
    }

    /// Returns their number.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_session.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_session.is_empty()
    }

    /// Returns the total size of their values.
    #[must_use]
    pub fn value_bytes(&self) -> usize {
        self.value_bytes
    }
}

impl FromIterator<Arrival> for Arrivals {
    fn from_iter<T: IntoIterator<Item = Arrival>>(all: T) -> Self {
        let mut arrivals = Self::default();
        all.into_iter().for_each(|arrival| arrivals.insert(arrival));
        arrivals
    }
}

/// The live sessions that have entered a barrier, each with the name of the participant that it stands for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Visitors {
    names: BTreeMap<SessionId, Arc<str>>,
    sessions: BTreeMap<Arc<str>, SessionId>,
}

impl Visitors {
    /// Adds a session. An earlier session under the same name loses the name.
    pub fn insert(&mut self, session: SessionId, name: Arc<str>) {
        self.remove(session);
        if !name.is_empty()
            && let Some(previous) = self.sessions.insert(name.clone(), session)
        {
            self.names.insert(previous, Arc::default());
        }
        self.names.insert(session, name);
    }

    /// Removes a session, and returns its name.
    pub fn remove(&mut self, session: SessionId) -> Option<Arc<str>> {
        let name = self.names.remove(&session)?;
        self.sessions.remove(&name);
        Some(name)
    }

    /// Returns the name that a session stands for, which may be empty; none if the session is no visitor.
    #[must_use]
    pub fn name(&self, session: SessionId) -> Option<&Arc<str>> {
        self.names.get(&session)
    }

    /// Returns all sessions with their names.
    pub fn iter(&self) -> impl Iterator<Item = (SessionId, &Arc<str>)> {
        self.names.iter().map(|(session, name)| (*session, name))
    }

    /// Returns the session that stands for a name.
    #[must_use]
    pub fn session(&self, name: &str) -> Option<SessionId> {
        self.sessions.get(name).copied()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }
}
