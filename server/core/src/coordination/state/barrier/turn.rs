//! The transitions of a barrier within one log entry.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use super::{
    super::{Barrier, BarrierStep, LastCall, PastGeneration, Phase},
    absent_node,
    admission::Numbering,
};
use crate::{
    types::{Duration, NodeName, Revision, SessionId, Token},
    wire::{
        AbortReason, Absence, Absences, Absentee, Arrival, BarrierTimer, Denial, Departure, Done, Ending, Entrance,
        Outcome, Participant, ParticipantId, Parties,
    },
};

/// Number of ended generations that are remembered.
const MAX_PAST_GENERATIONS: usize = 16;

/// The parts of the state outside a barrier that its transitions read.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// The sessions of the group that the plan names.
    pub group: &'a BTreeSet<SessionId>,
    /// The members of the view.
    pub members: &'a [Participant],
    /// The position of the entry.
    pub token: Token,
    /// Whether the cluster uses the feature `barrier-results`. Until then each step must be the one that 0.4.0 takes,
    /// since its agents apply the same log.
    pub has_results: bool,
}

/// A barrier while an entry changes it, with the steps and timers that result. Each belongs to a generation.
pub struct Turn<'a> {
    pub barrier: &'a mut Barrier,
    pub around: Surroundings<'a>,
    pub steps: Vec<(u64, BarrierStep)>,
    pub timers: Vec<(u64, BarrierTimer, Duration)>,
}

impl Turn<'_> {
    /// Records that a session stands for the participant that it names.
    pub fn visit(&mut self, session: SessionId, entrance: &Entrance) {
        let is_named = entrance.call.is_none() && self.around.has_results;
        let name = if is_named { entrance.participant.clone() } else { Arc::default() };
        if self.barrier.visitors.name(session).is_some_and(|earlier| *earlier != name) {
            self.note_end(session, None, Absence::Left);
        }
        self.barrier.visitors.insert(session, name);
        let id = entrance.id(session);
        self.barrier.memory.on_arrived(&id);
        if self.barrier.waiting.find(&id).is_none() {
            self.barrier.memory.on_withdrawn(&id);
        }
    }

    /// Gives a participant a place: the one of its earlier session, or a new one.
    pub fn arrive(&mut self, session: SessionId, entrance: &Entrance, numbering: Numbering) -> Done {
        self.renumber(numbering);
        self.visit(session, entrance);
        let Entrance { node, participant: name, value, call, .. } = entrance.clone();
        let mut arrival = Arrival { session, node, name, value, call, since: self.now(), called: Revision::default() };
        let id = arrival.id();
        let earlier =
            self.barrier.inside.find(&id).map(|earlier| earlier.session).and_then(|earlier| self.remove(earlier));
        // One that asks for the next generation has finished this one.
        if earlier.is_some() && (entrance.generation <= Some(self.barrier.generation) || !self.around.has_results) {
            self.barrier.inside.insert(Arrival { value: Arc::default(), ..arrival });
            self.steps.push((self.barrier.generation, BarrierStep::Arrived(session)));
            return self.barrier.passed(self.barrier.generation);
        }
        let earlier =
            self.barrier.waiting.find(&id).map(|earlier| earlier.session).and_then(|earlier| self.remove(earlier));
        if self.around.has_results && matches!(self.barrier.plan.parties, Parties::Members { .. }) {
            // A caller stands for the member through which it came first, also after it has moved to another agent.
            let last = self.barrier.memory.last_result().and_then(|last| last.participant(&id));
            if let Some(first) = earlier.as_ref().or(last.filter(|last| last.session == session)) {
                arrival.node = first.node.clone();
            }
        }
        self.barrier.wanted += u32::from(self.barrier.memory.dropped.remove(&id));
        self.barrier.waiting.insert(arrival);
        self.barrier.memory.on_arrived(&id);
        self.steps.push((self.barrier.next_generation(), BarrierStep::Arrived(session)));
        self.entered(self.barrier.next_generation())
    }

    fn renumber(&mut self, numbering: Numbering) {
        match numbering {
            Numbering::Renumber(generation) if generation > self.barrier.generation => {
                if self.barrier.has_begun && !matches!(self.barrier.plan.parties, Parties::Rendezvous { .. }) {
                    self.break_generation(AbortReason::Late, None);
                }
                let barrier = &mut *self.barrier;
                // The numbers between stay free until one above them has passed.
                barrier.memory.breaks += generation - barrier.generation;
                (barrier.generation, barrier.has_begun, barrier.last_call) = (generation, false, LastCall::NotYet);
                // Nobody misses a generation that the others are past.
                (barrier.memory.untold, barrier.memory.heard) = <_>::default();
            }
            Numbering::Renumber(generation) => {
                self.barrier.memory.breaks -= self.barrier.generation - generation;
                self.barrier.generation = generation;
            }
            Numbering::StartOver(generation) => *self.barrier = Barrier::new(self.barrier.plan.clone(), generation),
            Numbering::Next => {}
        }
    }

    /// Records that the caller of a waiting session is still there.
    pub fn confirm(&mut self, session: SessionId) -> Done {
        self.barrier.unconfirmed.remove(&session);
        self.entered(self.barrier.next_generation())
    }

    /// Tells a participant of the generation that it missed. The step ends the wait that the returned answer begins.
    pub fn tell(&mut self, session: SessionId, name: &Arc<str>, generation: u64) -> Done {
        self.barrier.memory.untold.remove(&session);
        self.barrier.memory.hear(name);
        self.steps.push((generation, BarrierStep::Missed(session, self.barrier.missed(generation))));
        self.entered(generation)
    }

    fn entered(&self, generation: u64) -> Done {
        Done::Entered { generation, since: self.now() }
    }

    /// Lets a session leave with the others inside, or give up its place. The others then continue to wait.
    pub fn leave(&mut self, session: SessionId) -> Result<Done, Denial> {
        let generation = self.barrier.generation;
        if self.barrier.inside.contains(session) {
            if self.barrier.leaving.insert(session) {
                self.steps.push((generation, BarrierStep::Left(session)));
            }
            Ok(Done::Leaving { generation })
        } else if self.barrier.waiting.contains(session) {
            let absent = Absences::first_of(self.barrier.absentees(self.around.group));
            self.remove(session);
            Ok(Done::Left { generation: self.barrier.next_generation(), absent })
        } else if let Some(&generation) = self.barrier.memory.untold.get(&session) {
            self.tell(session, &self.name_of(session), generation);
            Ok(Done::Leaving { generation })
        } else {
            // The earlier session of a restarted participant may have left with the others.
            let (id, mut outcomes) = (self.id_of(session), self.barrier.memory.outcomes.iter());
            let left = outcomes.rfind(|outcome| outcome.ending == Ending::Left);
            left.filter(|left| left.participant(&id).is_some_and(|own| own.session != session))
                .ok_or(Denial::NotThere)?
                .answer()
        }
    }

    /// Breaks the generation for one of its participants, or closes an open barrier for anybody.
    pub fn abort(&mut self, session: SessionId, reason: &Arc<str>) -> Result<Done, Denial> {
        if let Some(generation) = self.barrier.memory.untold.remove(&session) {
            self.barrier.memory.hear(&self.name_of(session));
            // The caller means a generation that has ended without it.
            return Ok(Done::Aborted { generation });
        }
        let generation = self.barrier.generation;
        let culprit = self.barrier.arrived().get(session).map(|arrival| arrival.absent(Absence::Aborted));
        let is_expected =
            self.barrier.phase == Phase::Gathering && self.barrier.memory.is_survivor(&self.id_of(session));
        if self.barrier.phase == Phase::Open {
            self.end_generation(None);
            self.steps.push((generation, BarrierStep::Closed));
        } else if culprit.is_some() || is_expected {
            let culprit = culprit.unwrap_or_else(|| self.barrier.absent_session(session, Absence::Aborted));
            self.break_generation(AbortReason::Requested(reason.clone()), Some(&culprit));
        } else {
            return Err(Denial::NotThere);
        }
        Ok(Done::Aborted { generation })
    }

    /// Handles the end of a session that has visited the barrier.
    pub fn on_session_ended(&mut self, session: SessionId, why: Absence) {
        let was_at_work = self.barrier.inside.contains(session) && !self.barrier.leaving.contains(&session);
        let arrival = self.remove(session);
        self.note_end(session, arrival.as_ref(), why);
        self.barrier.visitors.remove(session);
        self.barrier.memory.untold.remove(&session);
        let Some(arrival) = arrival else { return };
        let barrier = &mut *self.barrier;
        let breaks = match barrier.phase {
            Phase::Inside => was_at_work && self.around.has_results && barrier.plan.departure == Departure::Abort,
            _ if matches!(barrier.plan.parties, Parties::Group { .. }) => {
                if self.around.has_results && barrier.plan.departure == Departure::Wait {
                    barrier.wanted = barrier.wanted.max(barrier.waiting.len() as u32 + 1);
                }
                false
            }
            _ => {
                let has_others = !barrier.waiting.is_empty() || !barrier.memory.survivors.is_empty();
                let wanted = barrier.wanted;
                let aborts = self.apply_departure(Some(&arrival.node));
                if self.barrier.wanted < wanted {
                    self.barrier.memory.dropped.insert(arrival.id());
                }
                aborts && has_others
            }
        };
        if breaks {
            if arrival.call.is_some() && why == Absence::Died {
                // Its agent was lost. As a participant of the outcome, its retry hears of the break.
                self.barrier.waiting.insert(arrival.clone());
            }
            self.break_generation(AbortReason::Departed(session), Some(&arrival.absent(why)));
        }
    }

    /// Handles the end of a session of the group, whether it had arrived or not. `absentee` describes it.
    pub fn on_group_left(&mut self, session: SessionId, absentee: &Absentee) {
        if !self.barrier.has_begun {
            return;
        }
        self.barrier.memory.on_ended(ParticipantId::of(&absentee.name, None, session), Some(absentee.clone()));
        if self.apply_departure(None) {
            self.break_generation(AbortReason::Departed(session), Some(absentee));
        }
    }

    /// Handles a new view. A client that has arrived may outlive its node and move to another, so its place is kept.
    pub fn on_view(&mut self, present: &BTreeSet<&NodeName>) {
        let is_lost = |node: &&NodeName| !present.contains(node) && !self.barrier.waiting.has_node(node);
        let lost: Vec<NodeName> = self.barrier.nodes.iter().filter(is_lost).cloned().collect();
        for node in lost {
            let absentee = absent_node(&node, Absence::Died);
            if self.apply_departure(Some(&node)) {
                return self.break_generation(AbortReason::MemberDeparted(node), Some(&absentee));
            }
            if !self.barrier.nodes.contains(&node) {
                self.barrier.memory.on_ended(ParticipantId::Name(node.as_str().into()), Some(absentee));
            }
        }
    }

    /// Handles the deadline or the last call of the generation that gathers.
    pub fn on_timer(&mut self, timer: BarrierTimer) {
        let barrier = &mut *self.barrier;
        let (survivors, late) = (barrier.memory.survivors.len(), barrier.memory.awaited.len());
        // Two halves must not take turns.
        let may_go_on = barrier.shortfall() == 0 && (late == 0 || 2 * late < survivors);
        match (timer, &barrier.plan.parties) {
            _ if !barrier.has_begun => {}
            (BarrierTimer::Deadline, Parties::Rendezvous { .. }) if may_go_on => self.release(),
            (BarrierTimer::Deadline, _) => self.break_generation(AbortReason::Overdue, None),
            (BarrierTimer::LastCall, _) if barrier.last_call == LastCall::Running => barrier.last_call = LastCall::Over,
            _ => {}
        }
    }

    /// Takes the steps that are due: ends a stay, begins a generation, and releases it.
    pub fn advance(&mut self) {
        if self.barrier.is_unused() && self.barrier.memory.survivors.is_empty() {
            // Whoever comes now starts anew.
            self.barrier.memory.heard = None;
        }
        loop {
            let (generation, phase) = (self.barrier.generation, self.barrier.phase);
            match phase {
                Phase::Inside if self.barrier.leaving.len() == self.barrier.inside.len() => self.complete(),
                Phase::Gathering => {
                    self.update_beginning();
                    if self.is_full() {
                        self.release();
                    }
                }
                Phase::Inside | Phase::Open => {}
            }
            if (generation, phase) == (self.barrier.generation, self.barrier.phase) {
                return;
            }
        }
    }

    /// A generation begins with its first arrival, which fixes whom it waits for. A spare does not begin one.
    fn update_beginning(&mut self) {
        let (barrier, Surroundings { group, members, has_results, .. }) = (&mut *self.barrier, self.around);
        let (survivors, late) = (barrier.memory.survivors.len(), barrier.memory.awaited.len());
        let has_only_spares =
            matches!(barrier.plan.parties, Parties::Rendezvous { .. }) && late > 0 && late == survivors;
        if barrier.waiting.is_empty() || has_only_spares {
            (barrier.has_begun, barrier.last_call) = (false, LastCall::NotYet);
            barrier.nodes.retain(|_| !has_results);
            return;
        }
        if !barrier.has_begun {
            barrier.has_begun = true;
            barrier.memory.dropped.clear();
            (barrier.wanted, barrier.nodes) = match &barrier.plan.parties {
                Parties::Count(least) | Parties::Rendezvous { least, .. } => (*least, BTreeSet::new()),
                Parties::Members { labels } => (0, Participant::with_labels(members, labels).cloned().collect()),
                Parties::Group { least, .. } if !has_results => ((*least).max(group.len() as u32), BTreeSet::new()),
                // A participant that restarts has two sessions in the group for a while, so their number says nothing.
                Parties::Group { least, .. } if barrier.plan.departure == Departure::Wait => {
                    ((*least).max(survivors as u32), BTreeSet::new())
                }
                Parties::Group { least, .. } => (*least, BTreeSet::new()),
            };
            self.timers.extend(barrier.plan.deadline.map(|span| (barrier.generation, BarrierTimer::Deadline, span)));
        }
        let Parties::Rendezvous { last_call: span, .. } = barrier.plan.parties else { return };
        barrier.last_call = match barrier.last_call {
            _ if barrier.shortfall() > 0 => LastCall::NotYet,
            LastCall::NotYet if span.is_zero() => LastCall::Over,
            LastCall::NotYet => {
                self.timers.push((barrier.generation, BarrierTimer::LastCall, span));
                LastCall::Running
            }
            unchanged => unchanged,
        };
    }

    /// Whether everybody is there that the plan asks for (B3).
    fn is_full(&self) -> bool {
        let (barrier, group) = (&*self.barrier, self.around.group);
        let waiting = &barrier.waiting;
        barrier.has_begun
            && barrier.shortfall() == 0
            && barrier.unconfirmed.is_empty()
            && match &barrier.plan.parties {
                Parties::Count(_) => true,
                Parties::Members { .. } => {
                    let selects_somebody = !barrier.nodes.is_empty() || !self.around.has_results;
                    selects_somebody && barrier.nodes.iter().all(|node| waiting.has_node(node))
                }
                Parties::Group { .. } => {
                    waiting.len() >= group.len() && group.iter().all(|session| waiting.contains(*session))
                }
                Parties::Rendezvous { most, .. } => {
                    let awaits_newcomers = barrier.last_call != LastCall::Over && !barrier.memory.is_complete();
                    barrier.memory.awaited.is_empty() && (waiting.len() >= *most as usize || !awaits_newcomers)
                }
            }
    }

    /// Chooses the participants of the generation: in a rendezvous the survivors first, and else the oldest arrivals.
    fn choose(&self) -> Vec<Arrival> {
        let Barrier { waiting, memory, plan, .. } = &*self.barrier;
        match plan.parties {
            Parties::Rendezvous { most, .. } => {
                let (survivors, newcomers): (Vec<_>, Vec<_>) =
                    waiting.iter().partition(|arrival| memory.is_survivor(&arrival.id()));
                survivors.into_iter().chain(newcomers).take(most as usize).cloned().collect()
            }
            Parties::Count(count) if self.around.has_results => waiting.iter().take(count as usize).cloned().collect(),
            _ => waiting.iter().cloned().collect(),
        }
    }

    /// Asks the anonymous callers whether they are still there, since another arrival may be the retry of one of them
    /// (B2). Returns whether any was asked.
    fn call_roll(&mut self, chosen: &[Arrival]) -> bool {
        let newest = chosen.iter().map(|arrival| arrival.since).max().unwrap_or_default();
        for arrival in
            chosen.iter().filter(|arrival| chosen.len() > 1 && arrival.is_anonymous() && arrival.called < newest)
        {
            self.barrier.waiting.insert(Arrival { called: self.now(), ..arrival.clone() });
            self.barrier.unconfirmed.insert(arrival.session);
            self.steps.push((self.barrier.generation, BarrierStep::Called(arrival.session)));
        }
        !self.barrier.unconfirmed.is_empty()
    }

    /// Lets the participants pass, with one result for all (B4).
    fn release(&mut self) {
        let chosen = self.choose();
        if self.call_roll(&chosen) {
            return;
        }
        let (barrier, Surroundings { group, token, .. }) = (&mut *self.barrier, self.around);
        if barrier.memory.last_result().is_some_and(|last| last.token == token) {
            // Each result needs an entry of its own for its token.
            return self.timers.push((barrier.generation, BarrierTimer::LastCall, Duration::ZERO));
        }
        let mut result = Outcome::new(barrier.generation, token, Ending::Passed, barrier.absences(group, None));
        barrier.memory.rank(chosen).for_each(|participant| result.push(participant));
        if matches!(barrier.plan.parties, Parties::Rendezvous { .. }) {
            self.note_untold();
        } else {
            barrier.memory.untold.clear();
        }
        let barrier = &mut *self.barrier;
        let passed = result.participants().iter().filter_map(|passed| barrier.waiting.remove(passed.session));
        let inside = passed.filter(|_| barrier.plan.double).map(|passed| Arrival { value: Arc::default(), ..passed });
        barrier.inside = inside.collect();
        barrier.has_begun = false;
        self.publish(result, BarrierStep::Released);
        if self.barrier.plan.double {
            self.barrier.phase = Phase::Inside;
        } else if self.barrier.plan.stays_open {
            self.open();
        } else {
            self.end_generation(None);
        }
    }

    /// Opens a barrier that stays open. Those that wait beyond its count pass with the result of the others.
    fn open(&mut self) {
        let barrier = &mut *self.barrier;
        (barrier.phase, barrier.wanted) = (Phase::Open, 0);
        barrier.nodes.clear();
        let (generation, waiting) = (barrier.generation, core::mem::take(&mut barrier.waiting));
        let admitted = |spare: &Arrival| (generation, BarrierStep::Admitted(spare.session, barrier.passed(generation)));
        self.steps.extend(waiting.iter().map(admitted));
    }

    /// Ends the stay in a double barrier, since all have asked to leave.
    fn complete(&mut self) {
        let memory = &self.barrier.memory;
        let ended_inside = memory.gone.iter().filter(|(id, _)| memory.last_rank(id).is_some());
        let absent = Absences::first_of(ended_inside.map(|(_, absentee)| absentee.clone()));
        let outcome = self.outcome_for_arrived(Ending::Left, absent);
        self.publish(outcome, BarrierStep::Completed);
        self.end_generation(None);
    }

    /// Ends the generation with an error for all its participants, wherever they stand (B5).
    fn break_generation(&mut self, reason: AbortReason, culprit: Option<&Absentee>) {
        let absent = self.barrier.absences(self.around.group, culprit);
        let outcome = self.outcome_for_arrived(Ending::Broken(reason.clone()), absent);
        if !matches!(self.barrier.plan.parties, Parties::Rendezvous { .. }) {
            self.barrier.memory.untold.clear();
        }
        self.note_untold();
        let barrier = &mut *self.barrier;
        barrier.memory.heard.get_or_insert_default();
        for arrival in outcome
            .participants()
            .iter()
            .filter(|arrival| !barrier.memory.untold.contains_key(&arrival.session))
            .collect::<Vec<_>>()
        {
            barrier.memory.hear(&arrival.name);
        }
        if let Some(culprit) = culprit {
            barrier.memory.untold.retain(|session, _| Some(*session) != culprit.session);
            barrier.memory.hear(&culprit.name);
        }
        if barrier.phase == Phase::Gathering {
            core::mem::take(&mut barrier.waiting).iter().for_each(|arrival| barrier.memory.on_withdrawn(&arrival.id()));
        }
        self.publish(outcome, BarrierStep::Aborted);
        self.end_generation(Some(reason));
    }

    /// Notes the participants that do not wait for the end of this generation, so that their next call tells them.
    fn note_untold(&mut self) {
        let barrier = &*self.barrier;
        let session_of = |survivor: &Arrival| match &*survivor.name {
            "" => Some(survivor.session),
            name => barrier.visitors.session(name),
        };
        let untold: Vec<SessionId> = if barrier.phase == Phase::Inside {
            barrier
                .inside
                .iter()
                .map(|arrival| arrival.session)
                .filter(|session| !barrier.leaving.contains(session))
                .collect()
        } else {
            let group = self.around.group.iter().copied().filter(|session| !barrier.waiting.contains(*session));
            barrier.memory.awaited_survivors().filter_map(session_of).chain(group).collect()
        };
        let generation = barrier.generation;
        self.barrier.memory.untold.extend(untold.into_iter().map(|id| (id, generation)));
    }

    fn outcome_for_arrived(&self, ending: Ending, absent: Absences) -> Outcome {
        let mut outcome = Outcome::new(self.barrier.generation, self.around.token, ending, absent);
        for arrival in self.barrier.arrived().iter() {
            outcome.push(Arrival { value: Arc::default(), ..arrival.clone() });
        }
        outcome
    }

    fn publish(&mut self, outcome: Outcome, step: fn(Arc<Outcome>) -> BarrierStep) {
        let outcome = Arc::new(outcome);
        self.barrier.memory.push(outcome.clone());
        self.steps.push((outcome.generation, step(outcome)));
    }

    /// Goes on to the next generation; without `aborted`, from one that was passed.
    fn end_generation(&mut self, aborted: Option<AbortReason>) {
        let barrier = &mut *self.barrier;
        let released = barrier.phase == Phase::Inside || aborted.is_none();
        if barrier.past.len() == MAX_PAST_GENERATIONS {
            barrier.past.pop_front();
        }
        barrier.past.push_back(PastGeneration { generation: barrier.generation, released, aborted });
        (barrier.generation, barrier.phase) = (barrier.generation + 1, Phase::Gathering);
        (barrier.inside, barrier.leaving, barrier.has_begun, barrier.nodes) = <_>::default();
        (barrier.wanted, barrier.last_call, barrier.unconfirmed) = <_>::default();
    }

    /// Takes away the place of a session.
    fn remove(&mut self, session: SessionId) -> Option<Arrival> {
        let barrier = &mut *self.barrier;
        let generation = if barrier.inside.contains(session) { barrier.generation } else { barrier.next_generation() };
        let arrival = barrier.inside.remove(session).or_else(|| barrier.waiting.remove(session))?;
        barrier.leaving.remove(&session);
        barrier.unconfirmed.remove(&session);
        barrier.memory.on_withdrawn(&arrival.id());
        self.steps.push((generation, BarrierStep::Withdrawn(session)));
        Some(arrival)
    }

    /// Records the end of the participant that a session stands for, if it had a place or passed the last generation.
    fn note_end(&mut self, session: SessionId, arrival: Option<&Arrival>, why: Absence) {
        let id = arrival.map_or_else(|| self.id_of(session), Arrival::id);
        if arrival.is_some() || self.barrier.memory.is_survivor(&id) {
            let absentee =
                arrival.map_or_else(|| self.barrier.absent_session(session, why), |arrival| arrival.absent(why));
            // Callers without a name come and go, so their clean end is no news.
            let is_news = arrival.is_some() || why == Absence::Died || !absentee.name.is_empty();
            self.barrier.memory.on_ended(id, is_news.then_some(absentee));
        }
    }

    fn name_of(&self, session: SessionId) -> Arc<str> {
        self.barrier.visitors.name(session).cloned().unwrap_or_default()
    }

    fn id_of(&self, session: SessionId) -> ParticipantId {
        ParticipantId::of(&self.name_of(session), None, session)
    }

    /// Applies the plan's policy to the loss of a participant, or of its node. Returns whether that breaks the generation.
    fn apply_departure(&mut self, node: Option<&NodeName>) -> bool {
        match (self.barrier.plan.departure, &self.barrier.plan.parties, node) {
            (_, Parties::Rendezvous { .. }, _) | (Departure::Wait, ..) => {}
            (Departure::Abort, ..) => return true,
            (Departure::Shrink, Parties::Members { .. }, Some(node)) => drop(self.barrier.nodes.remove(node)),
            (Departure::Shrink, ..) => self.want_one_fewer(),
        }
        false
    }

    fn want_one_fewer(&mut self) {
        let least = match self.barrier.plan.parties {
            Parties::Group { least, .. } if self.around.has_results => least,
            _ => 0,
        };
        self.barrier.wanted = self.barrier.wanted.saturating_sub(1).max(least);
    }

    /// The revision of the entry; zero without results, since a snapshot of 0.4.0 has none.
    fn now(&self) -> Revision {
        Revision(if self.around.has_results { self.around.token.counter } else { 0 })
    }
}

impl Participant {
    /// Returns the names of the members that have all of these labels.
    pub(in super::super) fn with_labels<'a>(
        members: &'a [Self],
        labels: &'a [(String, String)],
    ) -> impl Iterator<Item = &'a NodeName> {
        let selected = members.iter().filter(|member| labels.iter().all(|label| member.labels.contains(label)));
        selected.map(|member| &member.identity.name)
    }
}
