//! The outcomes of earlier generations: ranks, survivors, and those that have ended (B4, B5).

use alloc::{sync::Arc, vec, vec::Vec};

use super::{super::Memory, MAX_ABSENTEES};
use crate::wire::{Absences, Absentee, Arrival, Ending, Outcome, ParticipantId};

/// Number of outcomes that are kept. A generation of a double barrier has two.
const MAX_OUTCOMES: usize = 32;
/// Size up to which outcomes are kept, beside the newest one and the last result.
const MAX_OUTCOME_BYTES: usize = 1024 * 1024;

impl Memory {
    /// The participants that were missing when a generation was broken.
    #[must_use]
    pub fn absent_at_break(&self, generation: u64) -> Absences {
        let broken = self.outcome(generation, |ending| matches!(ending, Ending::Broken(_)));
        broken.map(|outcome| outcome.absent.brief()).unwrap_or_default()
    }

    /// The newest outcome with which participants passed.
    pub(super) fn last_result(&self) -> Option<&Arc<Outcome>> {
        self.outcomes.iter().rfind(|outcome| outcome.ending == Ending::Passed)
    }

    /// The newest outcome of a generation whose ending `matches`.
    pub(super) fn outcome(&self, generation: u64, matches: impl Fn(&Ending) -> bool) -> Option<&Arc<Outcome>> {
        self.outcomes.iter().rfind(|outcome| outcome.generation == generation && matches(&outcome.ending))
    }

    /// The outcome with which the participants of a generation passed.
    pub(super) fn result(&self, generation: u64) -> Option<Arc<Outcome>> {
        self.outcome(generation, |ending| *ending == Ending::Passed).cloned()
    }

    pub(super) fn last_rank(&self, id: &ParticipantId) -> Option<u32> {
        self.last_result()?.rank(id)
    }

    pub(super) fn is_survivor(&self, id: &ParticipantId) -> bool {
        self.last_rank(id).is_some_and(|rank| self.survivors.contains(&rank))
    }

    /// Whether there is a last result, and none of its participants has ended.
    pub(super) fn is_complete(&self) -> bool {
        self.last_result().is_some_and(|last| last.participants().len() == self.survivors.len())
    }

    /// The survivors that do not wait, as they arrived last time.
    pub(super) fn awaited_survivors(&self) -> impl Iterator<Item = &Arrival> {
        let participants = self.last_result().map(|last| last.participants()).unwrap_or_default();
        self.awaited.iter().filter_map(|rank| participants.get(*rank as usize))
    }

    /// Records that a participant knows of the last break.
    pub(in super::super) fn hear(&mut self, name: &Arc<str>) {
        if let Some(heard) = self.heard.as_mut().filter(|_| !name.is_empty()) {
            heard.insert(name.clone());
        }
    }

    /// Whether a name belongs to the participants, as far as they are known, and has not heard of the last break.
    pub(super) fn is_unaware(&self, name: &Arc<str>) -> bool {
        !name.is_empty()
            && self.heard.as_ref().is_some_and(|heard| !heard.contains(name))
            && self.last_result().is_none_or(|last| last.rank(&ParticipantId::Name(name.clone())).is_some())
    }

    /// Records that a participant has a place at the barrier. One that had ended is back.
    pub(super) fn on_arrived(&mut self, id: &ParticipantId) {
        self.gone.remove(id);
        if let Some(rank) = self.last_rank(id) {
            self.survivors.insert(rank);
            self.awaited.remove(&rank);
        }
    }

    /// Records that a participant has no place any more.
    pub(super) fn on_withdrawn(&mut self, id: &ParticipantId) {
        self.awaited.extend(self.last_rank(id).filter(|rank| self.survivors.contains(rank)));
    }

    /// Records that a participant has ended, and lists it if `absentee` is given.
    pub(super) fn on_ended(&mut self, id: ParticipantId, absentee: Option<Absentee>) {
        if let Some(rank) = self.last_rank(&id) {
            self.survivors.remove(&rank);
            self.awaited.remove(&rank);
        }
        if let Some(absentee) = absentee.filter(|_| self.gone.len() < MAX_ABSENTEES) {
            self.gone.insert(id, absentee);
        }
    }

    /// Orders participants by their new ranks. One of the last result keeps its rank if that exists. The others fill the
    /// holes, sorted so that `w2` comes before `w10`.
    pub(super) fn rank(&self, participants: Vec<Arrival>) -> impl Iterator<Item = Arrival> + use<> {
        let (mut ranked, mut others) = (vec![None; participants.len()], Vec::new());
        for participant in participants {
            match self.last_rank(&participant.id()).and_then(|rank| ranked.get_mut(rank as usize)) {
                Some(place) => *place = Some(participant),
                None => others.push(participant),
            }
        }
        others.sort_by_cached_key(|other| (other.name.len(), other.name.clone(), other.node.clone(), other.session));
        let mut others = others.into_iter();
        ranked.into_iter().filter_map(move |place| place.or_else(|| others.next()))
    }

    /// Adds an outcome, and drops old ones.
    pub(super) fn push(&mut self, outcome: Arc<Outcome>) {
        if outcome.ending == Ending::Passed {
            let known = (0..).zip(outcome.participants()).filter(|(_, participant)| !participant.is_anonymous());
            self.survivors = known.map(|(rank, _)| rank).collect();
            self.awaited = self.survivors.clone();
            self.gone.clear();
            (self.breaks, self.heard) = (0, None);
        } else if matches!(outcome.ending, Ending::Broken(_)) {
            // The next result names only those that the last one had.
            let last = self.last_result().cloned();
            self.gone.retain(|id, _| last.as_ref().is_some_and(|last| last.rank(id).is_some()));
            self.breaks += 1;
        }
        self.outcomes.push_back(outcome);
        let last_result = self.last_result().cloned();
        let mut count = self.outcomes.len();
        let mut bytes: usize = self.outcomes.iter().rev().skip(1).map(|outcome| outcome.bytes()).sum();
        self.outcomes.retain(|outcome| {
            let is_kept = count <= MAX_OUTCOMES && bytes <= MAX_OUTCOME_BYTES;
            count -= 1;
            bytes = bytes.saturating_sub(outcome.bytes());
            is_kept || last_result.as_ref().is_some_and(|last| Arc::ptr_eq(last, outcome))
        });
    }
}
