//! Plans of barriers, their participants, and the outcomes of their generations.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use crate::types::{Duration, NodeName, Path, Revision, SessionId, Token};

/// Number of absentees in an answer whose size must not grow with its barrier.
const MAX_BRIEF_ABSENTEES: usize = 16;

/// A request to enter a barrier.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entrance {
    /// The barrier.
    pub path: Path,
    /// The settings of the barrier. All participants must give the same.
    pub plan: Plan,
    /// The node that the participant used.
    pub node: NodeName,
    /// A participant that returns under the same name takes its earlier place; empty for none.
    pub participant: Arc<str>,
    /// The generation to pass, if it may have been passed already.
    pub generation: Option<u64>,
    /// Data for the other participants.
    pub value: Arc<[u8]>,
    /// Set if the session lasts for one call: the id that the caller gave to that call, which may be empty.
    pub call: Option<Arc<str>>,
    /// Whether the cluster uses the feature `barrier-results`.
    pub has_results: bool,
}

impl Entrance {
    /// Returns the identity of the caller, which uses this session.
    #[must_use]
    pub fn id(&self, session: SessionId) -> ParticipantId {
        ParticipantId::of(&self.participant, self.call.as_ref(), session)
    }
}

/// The settings of a barrier.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Plan {
    /// The participants that it waits for.
    pub parties: Parties,
    /// Whether the participants also leave together.
    pub double: bool,
    /// Policy for the departure of a participant.
    pub departure: Departure,
    /// Time for a generation to gather; no limit if none.
    pub deadline: Option<Duration>,
    /// Whether it stays open after it was passed, until somebody closes it.
    pub stays_open: bool,
}

/// The participants that a barrier waits for.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Parties {
    /// This many participants.
    Count(u32),
    /// One session from each member with these labels. The view at the first arrival counts.
    Members {
        /// The labels, in order of their keys; all members if there are none.
        labels: Vec<(String, String)>,
    },
    /// All sessions of a group.
    Group {
        /// The group.
        name: Arc<str>,
        /// The smallest number of sessions.
        least: u32,
    },
    /// The live participants of the last generation, and newcomers.
    Rendezvous {
        /// The smallest number of participants.
        least: u32,
        /// The largest number of participants. Further ones are spares.
        most: u32,
        /// Time to wait for further arrivals, in the first generation and after a loss.
        last_call: Duration,
    },
}

/// Policy of a barrier for the departure of a participant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Departure {
    /// The generation is aborted.
    Abort,
    /// The barrier waits for a replacement.
    Wait,
    /// The barrier waits for one participant fewer.
    Shrink,
}

/// The identity of a participant (B2).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ParticipantId {
    /// Its name, which outlives its sessions.
    Name(Arc<str>),
    /// The id of its call, which outlives the agent that was asked.
    Call(Arc<str>),
    /// Its session.
    Session(SessionId),
}

impl ParticipantId {
    /// Returns the most lasting identity that a caller has.
    #[must_use]
    pub fn of(name: &Arc<str>, call: Option<&Arc<str>>, session: SessionId) -> Self {
        match call {
            _ if !name.is_empty() => Self::Name(name.clone()),
            Some(call) if !call.is_empty() => Self::Call(call.clone()),
            _ => Self::Session(session),
        }
    }
}

/// The arrival of a participant at a barrier.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Arrival {
    /// Its session.
    pub session: SessionId,
    /// The node that it used.
    pub node: NodeName,
    /// Its name; empty for none.
    pub name: Arc<str>,
    /// Its data for the others.
    pub value: Arc<[u8]>,
    /// Set if its session lasts for one call: the id of that call, which may be empty.
    pub call: Option<Arc<str>>,
    /// The revision at which it arrived.
    pub since: Revision,
    /// The revision of the last roll call that included it.
    pub called: Revision,
}

impl Arrival {
    /// Returns its identity.
    #[must_use]
    pub fn id(&self) -> ParticipantId {
        ParticipantId::of(&self.name, self.call.as_ref(), self.session)
    }

    /// Whether it has neither a name nor a session of its own, so that its next call cannot be recognised.
    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        self.call.is_some() && self.name.is_empty()
    }

    /// Describes it as missing.
    #[must_use]
    pub fn absent(&self, reason: Absence) -> Absentee {
        Absentee { name: self.name.clone(), session: Some(self.session), node: Some(self.node.clone()), reason }
    }

    /// The approximate size in bytes, without its value.
    pub(crate) fn bytes(&self) -> usize {
        160 + self.name.len() + self.call.as_ref().map_or(0, |call| call.len())
    }
}

/// Why a participant is missing.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Absence {
    /// It has not arrived, or has not asked to leave.
    Late,
    /// It ended without a word.
    Died,
    /// It closed its session.
    Left,
    /// It aborted the generation.
    Aborted,
}

/// A participant that is missing, as far as it is known.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Absentee {
    /// Its name; empty for none.
    pub name: Arc<str>,
    /// Its session.
    pub session: Option<SessionId>,
    /// Its node.
    pub node: Option<NodeName>,
    /// Why it is missing.
    pub reason: Absence,
}

impl Absentee {
    /// The approximate size in bytes.
    pub(crate) const BYTES: usize = 256;
}

/// The participants that are missing (B5).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Absences {
    /// The first of those that are known. One that broke the generation comes first.
    pub known: Arc<[Absentee]>,
    /// The number of all, known or not.
    pub count: u32,
}

impl Absences {
    /// Returns the first few.
    #[must_use]
    pub fn brief(&self) -> Self {
        Self { known: self.known.iter().take(MAX_BRIEF_ABSENTEES).cloned().collect(), count: self.count }
    }

    /// Lists the first few of these, without a look at the others.
    pub(crate) fn first_of(all: impl Iterator<Item = Absentee>) -> Self {
        let known: Arc<[Absentee]> = all.take(MAX_BRIEF_ABSENTEES).collect();
        Self { count: known.len() as u32, known }
    }
}

/// How a generation, or the stay in a double barrier, ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Ending {
    /// The participants passed.
    Passed,
    /// The participants left.
    Left,
    /// The generation was broken.
    Broken(AbortReason),
}

/// Why a participant does not pass a generation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum AbortReason {
    /// A participant requested it.
    Requested(Arc<str>),
    /// The time limit was exceeded.
    Overdue,
    /// A participant departed.
    Departed(SessionId),
    /// A member of the view departed.
    MemberDeparted(NodeName),
    /// The generation went on without the caller.
    Late,
}

/// The common outcome of all participants, from the entry that ends their wait (B4).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Outcome {
    /// The generation.
    pub generation: u64,
    /// The position of that entry.
    pub token: Token,
    /// How the wait ended.
    pub ending: Ending,
    /// The participants that were missing.
    pub absent: Absences,
    participants: Vec<Arrival>,
    ranks: BTreeMap<ParticipantId, u32>,
    bytes: usize,
}

impl Outcome {
    /// Creates an outcome without participants.
    #[must_use]
    pub fn new(generation: u64, token: Token, ending: Ending, absent: Absences) -> Self {
        let bytes = 128 + Absentee::BYTES * absent.known.len();
        Self { generation, token, ending, absent, participants: Vec::new(), ranks: BTreeMap::new(), bytes }
    }

    /// Adds the participant with the next rank.
    pub fn push(&mut self, participant: Arrival) {
        self.bytes += participant.bytes() + participant.value.len();
        self.ranks.insert(participant.id(), self.participants.len() as u32);
        self.participants.push(participant);
    }

    /// The participants, in the order of their ranks.
    #[must_use]
    pub fn participants(&self) -> &[Arrival] {
        &self.participants
    }

    /// Returns the rank of a participant.
    #[must_use]
    pub fn rank(&self, id: &ParticipantId) -> Option<u32> {
        self.ranks.get(id).copied()
    }

    /// Returns a participant.
    #[must_use]
    pub fn participant(&self, id: &ParticipantId) -> Option<&Arrival> {
        self.participants.get(self.rank(id)? as usize)
    }

    /// The approximate size in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The purpose of a timer of a barrier.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum BarrierTimer {
    /// The deadline of the generation.
    Deadline,
    /// The last call for further arrivals.
    LastCall,
    /// The time for which a barrier without sessions is kept.
    Unused,
}
