//! Decides what a request means at a barrier, and answers repeats. Nothing here changes the barrier.

use alloc::sync::Arc;

use super::super::{Barrier, PastGeneration, Phase};
use crate::{
    types::{Revision, SessionId},
    wire::{
        AbortReason, Absence, Absences, Denial, Done, Ending, Entrance, Outcome, ParticipantId, Parties, RangeKind,
    },
};

/// The highest generation that a caller may ask for. Every language counts exactly up to here.
const MAX_GENERATION: u64 = 1 << 53;

/// The meaning of a request to enter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Admission {
    /// The caller has passed already, and gets this answer.
    Passed(Done),
    /// The caller has missed the end of this generation, and hears of it now.
    Missed(u64),
    /// The session waits already, and shows that its caller is still there.
    Waiting,
    /// The caller arrives, or takes over its earlier place.
    Arrives(Numbering),
}

/// The generation that an arrival is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Numbering {
    /// The one that comes next.
    Next,
    /// The next generation gets this number. Those that wait for a lower one are late.
    Renumber(u64),
    /// All earlier participants have ended, and new ones start over with this number.
    StartOver(u64),
}

impl Barrier {
    /// Decides about a request to enter.
    pub(in super::super) fn admit(
        &self,
        session: SessionId,
        entrance: &Entrance,
        has_results: bool,
    ) -> Result<Admission, Denial> {
        if let Some(outcome) = self.outcome_of_call(session, entrance) {
            return outcome.repeat(session, entrance).map(Admission::Passed);
        }
        // A name that has no session to be told through hears of a break only if it would wait alone.
        let last_break = self
            .past
            .back()
            .filter(|_| self.is_idle() && self.plan == entrance.plan && self.memory.is_unaware(&entrance.participant));
        if let Some(generation) = self.memory.untold.get(&session).or(last_break.map(|past| &past.generation)) {
            return Ok(Admission::Missed(*generation));
        }
        if has_results && entrance.call.is_none() && self.visitors.session(&entrance.participant) > Some(session) {
            // A request of a participant's earlier session must not push out its successor.
            return Err(Denial::NotThere);
        }
        let answers_roll_call = entrance.call.is_some() && self.waiting.contains(session);
        let admission = match entrance.generation.filter(|_| !answers_roll_call) {
            Some(requested) => self.admit_to(requested, session, entrance, has_results)?,
            None => Admission::Arrives(Numbering::Next),
        };
        match self.waiting.get(session) {
            _ if matches!(admission, Admission::Passed(_)) => Ok(admission),
            _ if !self.is_idle() && self.plan != entrance.plan => Err(Denial::OtherPlan),
            _ if has_results && self.inside.contains(session) && entrance.generation != Some(self.generation) => {
                Err(Denial::Inside)
            }
            _ if self.phase == Phase::Open || self.inside.contains(session) => {
                Ok(Admission::Passed(self.passed(self.generation)))
            }
            Some(arrival)
                if has_results && (&arrival.name, &arrival.value) != (&entrance.participant, &entrance.value) =>
            {
                Err(Denial::OtherValue)
            }
            Some(_) => Ok(Admission::Waiting),
            None => Ok(admission),
        }
    }

    /// The outcome of an earlier attempt of a call without a session, at this agent or another one.
    pub(in super::super) fn outcome_of_call(&self, session: SessionId, entrance: &Entrance) -> Option<&Arc<Outcome>> {
        let (call, id) = (entrance.call.as_ref()?, entrance.id(session));
        self.memory.outcomes.iter().find(|outcome| {
            let earlier = outcome.participant(&id);
            earlier
                .is_some_and(|earlier| earlier.session == session || !call.is_empty() && earlier.call == entrance.call)
        })
    }

    /// Decides about a request that names its generation (B4).
    fn admit_to(
        &self,
        requested: u64,
        session: SessionId,
        entrance: &Entrance,
        has_results: bool,
    ) -> Result<Admission, Denial> {
        let (id, next) = (&entrance.id(session), self.next_generation());
        let is_rendezvous = matches!(self.plan.parties, Parties::Rendezvous { .. });
        let late = |generation| Denial::Broken { generation, reason: AbortReason::Late, absent: Absences::default() };
        if requested > MAX_GENERATION || requested > next && !(has_results && self.phase == Phase::Gathering) {
            return Err(Denial::OutOfRange(RangeKind::Generation));
        }
        if requested + self.memory.breaks >= self.generation {
            let is_inside = requested == self.generation && self.inside.find(id).is_some();
            return match requested {
                _ if requested > next || has_results && self.is_idle() => Ok(Numbering::Renumber(requested)),
                _ if requested == next || is_inside || is_rendezvous || !has_results => Ok(Numbering::Next),
                _ => Err(late(requested)),
            }
            .map(Admission::Arrives);
        }
        if has_results && self.is_unused() && !self.may_have_missed(requested, id) {
            return Ok(Admission::Arrives(Numbering::StartOver(requested)));
        }
        if is_rendezvous {
            // A rendezvous may have gone on without the caller, which then is a newcomer.
            let own = self.memory.outcomes.iter().find(|outcome| {
                outcome.generation >= requested && outcome.ending == Ending::Passed && outcome.rank(id).is_some()
            });
            return own.map_or(Ok(Admission::Arrives(Numbering::Next)), |own| own.answer().map(Admission::Passed));
        }
        let past = self.past.iter().rfind(|past| past.generation == requested).ok_or(Denial::Forgotten)?;
        // A caller without a name cannot show that it took part, so its plan must fit.
        let may_be_among = |result: &Arc<Outcome>| {
            result.rank(id).is_some() || entrance.participant.is_empty() && self.plan == entrance.plan
        };
        match self.memory.result(requested) {
            _ if !past.released => Err(self.missed(requested)),
            Some(result) if !may_be_among(&result) => Err(late(requested)),
            result => Ok(Admission::Passed(Done::Passed { generation: requested, result })),
        }
    }

    /// Whether a participant passed the last result, and may have ended before it heard of that.
    fn may_have_missed(&self, generation: u64, id: &ParticipantId) -> bool {
        self.memory.last_result().is_some_and(|last| last.generation == generation && last.rank(id).is_some())
            && self.memory.gone.get(id).is_none_or(|gone| gone.reason != Absence::Left)
    }

    /// The answer for a caller that passes a generation that was released earlier.
    pub(in super::super) fn passed(&self, generation: u64) -> Done {
        Done::Passed { generation, result: self.memory.result(generation) }
    }

    /// The error for a participant that did not get through a generation (B5).
    pub(super) fn missed(&self, generation: u64) -> Denial {
        let past = self.past.iter().rfind(|past| past.generation == generation);
        match past.and_then(|past| past.aborted.clone()) {
            Some(reason) => Denial::Broken { generation, reason, absent: self.memory.absent_at_break(generation) },
            None if matches!(self.plan.parties, Parties::Rendezvous { .. }) => {
                Denial::Broken { generation, reason: AbortReason::Late, absent: Absences::default() }
            }
            None if past.is_some() || generation >= self.generation => Denial::NotThere,
            None => Denial::Forgotten,
        }
    }

    /// Answers the repeat of a request that entered `generation` at the revision `since`.
    pub(in super::super) fn repeat_entry(
        &self,
        session: SessionId,
        entrance: &Entrance,
        (generation, since): (u64, Revision),
    ) -> Result<Done, Denial> {
        let id = &entrance.id(session);
        let is_own = |outcome: &&Arc<Outcome>| {
            outcome.generation >= generation
                && outcome.token.counter >= since.0
                && outcome.participant(id).is_some_and(|participant| participant.session == session)
        };
        if let Some(outcome) = self.memory.outcomes.iter().find(is_own) {
            return outcome.repeat(session, entrance);
        }
        let was_released = match self.past.iter().rfind(|past| past.generation == generation) {
            Some(past) => past.released,
            None => generation == self.generation && self.phase != Phase::Gathering,
        };
        let has_spares = matches!(self.plan.parties, Parties::Rendezvous { .. });
        if self.unconfirmed.contains(&session) {
            Ok(Done::Called { generation })
        } else if self.waiting.contains(session) {
            Ok(Done::Entered { generation, since })
        } else if was_released && (self.plan.stays_open || !has_spares && self.memory.result(generation).is_none()) {
            Ok(self.passed(generation))
        } else {
            Err(self.missed(generation))
        }
    }

    /// Answers the repeat of a request to leave `generation`.
    pub(in super::super) fn repeat_exit(&self, session: SessionId, generation: u64) -> Result<Done, Denial> {
        if generation == self.generation && self.leaving.contains(&session) {
            return Ok(Done::Leaving { generation });
        }
        let left = self.memory.outcome(generation, |ending| *ending == Ending::Left);
        match self.past.iter().rfind(|past| past.generation == generation) {
            Some(PastGeneration { aborted: None, .. }) if left.is_none_or(|left| left.has_session(session)) => {
                left.map_or(Ok(Done::Left { generation, absent: Absences::default() }), |left| left.answer())
            }
            _ => Err(self.missed(generation)),
        }
    }
}

impl Outcome {
    /// Returns the answer for its participants.
    ///
    /// # Errors
    /// [`Denial::Broken`] if the generation was broken.
    pub fn answer(self: &Arc<Self>) -> Result<Done, Denial> {
        let generation = self.generation;
        match &self.ending {
            Ending::Passed => Ok(Done::Passed { generation, result: Some(self.clone()) }),
            Ending::Left => Ok(Done::Left { generation, absent: self.absent.brief() }),
            Ending::Broken(reason) => {
                Err(Denial::Broken { generation, reason: reason.clone(), absent: self.absent.brief() })
            }
        }
    }

    /// Answers a request whose id this outcome has answered before, unless it asks for something else now.
    fn repeat(self: &Arc<Self>, session: SessionId, entrance: &Entrance) -> Result<Done, Denial> {
        let own = self.participant(&entrance.id(session)).filter(|_| self.ending == Ending::Passed);
        if own.is_some_and(|own| own.value != entrance.value || entrance.generation > Some(self.generation)) {
            return Err(Denial::OtherRequest);
        }
        self.answer()
    }

    fn has_session(&self, session: SessionId) -> bool {
        self.participants().iter().any(|participant| participant.session == session)
    }
}
