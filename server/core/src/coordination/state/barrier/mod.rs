//! A barrier: a point that its participants pass together or not at all (B1 to B5). `docs/reference/barriers.md` has the
//! table of its semantics.
//!
//! ```text
//!   gathering  --all are there-->  next generation                               (single)
//!   gathering  --all are there-->  inside  --all have left-->  next generation   (double)
//!   gathering  --all are there-->  open  --closed-->  next generation            (one that stays open)
//!   gathering, inside  --aborted, overdue, a participant went-->  next generation
//! ```
//!
//! `admission` decides what a request means, `turn` changes the barrier, and `memory` keeps the outcomes. This file has the
//! questions about who is there.

mod admission;
mod memory;
mod turn;

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

pub(super) use admission::Admission;
pub(super) use turn::{Surroundings, Turn};

use super::{Arrivals, Barrier, Phase};
use crate::{
    types::{NodeName, SessionId},
    wire::{Absence, Absences, Absentee, BarrierTimer, Parties},
};

/// Number of absentees that an outcome names.
const MAX_ABSENTEES: usize = 1000;

/// The missing participants.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MissingParties {
    /// Members of the view from which no session has arrived.
    pub nodes: Vec<NodeName>,
    /// Sessions that the barrier waits for.
    pub sessions: Vec<SessionId>,
    /// Number of participants that the barrier waits for, known or not.
    pub count: usize,
    /// The participants that are expected or have ended, with the reasons.
    pub absent: Absences,
}

impl Barrier {
    /// The participants of the current generation that are there.
    #[must_use]
    pub fn arrived(&self) -> &Arrivals {
        if self.phase == Phase::Inside { &self.inside } else { &self.waiting }
    }

    /// Whether no session has entered the barrier, and it is not open. Such a barrier is kept only for retries.
    pub(super) fn is_unused(&self) -> bool {
        self.visitors.is_empty() && self.phase != Phase::Open
    }

    /// Whether nobody waits, nobody is inside, and the barrier is not open.
    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.phase == Phase::Gathering
    }

    /// Whether a session waits, or is inside.
    pub(super) fn has_place(&self, session: SessionId) -> bool {
        self.waiting.contains(session) || self.inside.contains(session)
    }

    /// The generation that a new arrival waits for.
    fn next_generation(&self) -> u64 {
        self.generation + u64::from(self.phase == Phase::Inside)
    }

    /// Whether an expired timer still means something.
    pub(super) fn awaits_timer(&self, generation: u64, timer: BarrierTimer) -> bool {
        self.generation == generation
            && match timer {
                BarrierTimer::Deadline => self.has_begun && self.plan.deadline.is_some(),
                BarrierTimer::LastCall => self.has_begun,
                BarrierTimer::Unused => self.is_unused(),
            }
    }

    /// The participants that the generation waits for or expects, as far as they are known.
    fn late<'a>(&'a self, group: &'a BTreeSet<SessionId>) -> impl Iterator<Item = Absentee> + 'a {
        let is_gathering = self.phase == Phase::Gathering;
        let is_counted = matches!(self.plan.parties, Parties::Count(_) | Parties::Rendezvous { .. });
        let staying = self.inside.iter().filter(|arrival| !self.leaving.contains(&arrival.session));
        let silent = self.unconfirmed.iter().filter_map(|session| self.waiting.get(*session));
        let survivors = self.memory.awaited_survivors().take_while(move |_| is_gathering && is_counted);
        let nodes = self.nodes.iter().take_while(move |_| is_gathering).filter(|node| !self.waiting.has_node(node));
        let sessions =
            group.iter().take_while(move |_| is_gathering).filter(|session| !self.waiting.contains(**session));
        (staying.chain(silent).chain(survivors).map(|arrival| arrival.absent(Absence::Late)))
            .chain(nodes.map(|node| absent_node(node, Absence::Late)))
            .chain(sessions.map(|session| self.absent_session(*session, Absence::Late)))
    }

    /// The participants that have ended since the last result, and the late.
    fn absentees<'a>(&'a self, group: &'a BTreeSet<SessionId>) -> impl Iterator<Item = Absentee> + 'a {
        self.memory.gone.values().cloned().chain(self.late(group))
    }

    /// Lists the absentees, with `culprit` first.
    fn absences(&self, group: &BTreeSet<SessionId>, culprit: Option<&Absentee>) -> Absences {
        let is_other = |other: &Absentee| {
            culprit.is_none_or(|culprit| {
                other.session != culprit.session || other.session.is_none() && other.node != culprit.node
            })
        };
        let mut all = culprit.cloned().into_iter().chain(self.absentees(group).filter(is_other));
        let known: Arc<[Absentee]> = all.by_ref().take(MAX_ABSENTEES).collect();
        Absences { count: (known.len() + all.count()).max(self.shortfall()) as u32, known }
    }

    fn absent_session(&self, session: SessionId, reason: Absence) -> Absentee {
        let name = self.visitors.name(session).cloned().unwrap_or_default();
        Absentee { name, session: Some(session), node: None, reason }
    }

    /// The number of further arrivals that the generation needs at least.
    fn shortfall(&self) -> usize {
        if self.phase == Phase::Gathering { (self.wanted as usize).saturating_sub(self.waiting.len()) } else { 0 }
    }

    /// The missing participants, as far as they are known, and their number.
    pub(super) fn missing(&self, group: &BTreeSet<SessionId>) -> MissingParties {
        let mut missing = MissingParties { absent: self.absences(group, None), ..MissingParties::default() };
        // Any participant fills a count, so those of the last generation are only expected.
        if self.phase == Phase::Inside || !matches!(self.plan.parties, Parties::Count(_)) {
            for late in self.late(group) {
                match late.session {
                    Some(session) => missing.sessions.push(session),
                    None => missing.nodes.extend(late.node),
                }
            }
        }
        missing.count = (missing.nodes.len() + missing.sessions.len()).max(self.shortfall());
        missing
    }
}

fn absent_node(node: &NodeName, reason: Absence) -> Absentee {
    Absentee { name: Arc::default(), session: None, node: Some(node.clone()), reason }
}
