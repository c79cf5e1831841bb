//! Applies the log entries that affect barriers: arriving, leaving, aborting and closing.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    AbortReason, Arrival, Barrier, BarrierStep, Clock, Missing, Passage, Phase, Session, State, Step, What,
    limits::fits, passed, remove_from_group,
};
use crate::{
    types::{NodeName, Path, SessionId},
    wire::{Denial, Done, LimitKind, Participant, Parties, Plan, RangeKind},
};

/// The size of a barrier, and of each visit to it, in bytes and without strings.
const BARRIER_BYTES: usize = 256;
const PLACE_BYTES: usize = 64;

impl Step<'_> {
    pub(super) fn enter(
        &mut self,
        session: SessionId,
        path: &Path,
        plan: &Plan,
        arrival: &Arrival,
        wanted: Option<u64>,
    ) -> Result<Done, Denial> {
        if plan.parties == Parties::Count(0) {
            return Err(Denial::OutOfRange(RangeKind::Parties));
        }
        if let Parties::Group { name, .. } = &plan.parties
            && self.state.sessions.get(&session).is_none_or(|session| session.group != *name)
        {
            return Err(Denial::OtherGroup);
        }
        if let Some(wanted) = wanted
            && let Some(ended) = self.has_ended(path, wanted)?
        {
            return Ok(ended);
        }
        if let Some(known) = self.state.barriers.get(path) {
            if !known.is_idle() && known.plan != *plan {
                return Err(Denial::OtherPlan);
            }
            if known.phase == Phase::Open {
                return Ok(Done::Passed { generation: known.generation });
            }
            if known.early.contains_key(&session) {
                return Ok(Done::Entered { generation: known.generation + 1 });
            }
            if known.arrived.contains_key(&session) {
                return Ok(Done::Entered { generation: known.generation });
            }
        }
        self.check_place(session, path, plan)?;
        self.visit(session, path, plan);
        if let Some(done) = self.take_place(session, path, arrival) {
            return Ok(done);
        }
        let Some(barrier) = self.state.barriers.get_mut(path) else { return Err(Denial::NotThere) };
        if barrier.phase == Phase::Inside {
            barrier.early.insert(session, arrival.clone());
            let generation = barrier.generation + 1;
            self.tell_step(path, generation, BarrierStep::Arrived(session));
            return Ok(Done::Entered { generation });
        }
        let first = barrier.arrived.is_empty();
        barrier.arrived.insert(session, arrival.clone());
        let generation = barrier.generation;
        if first {
            self.begin_generation(path);
        }
        self.tell_step(path, generation, BarrierStep::Arrived(session));
        self.advance(path);
        Ok(Done::Entered { generation })
    }

    /// The result of a generation that has ended.
    fn has_ended(&self, path: &Path, generation: u64) -> Result<Option<Done>, Denial> {
        let known = self.state.barriers.get(path);
        let (now, last) = match known {
            Some(known) => (known.generation, known.generation + u64::from(known.phase == Phase::Inside)),
            None => (self.state.generations + 1, self.state.generations + 1),
        };
        match known.map(|known| known.passage(generation, false)) {
            _ if generation == 0 || generation > last => Err(Denial::OutOfRange(RangeKind::Generation)),
            _ if generation >= now => Ok(None),
            passage => {
                let through = Done::Passed { generation };
                passed(passage.unwrap_or(Passage::Forgotten), generation, through.clone(), through).map(Some)
            }
        }
    }

    /// Gives this session the place of the same participant's earlier session, which has ended or soon will.
    fn take_place(&mut self, session: SessionId, path: &Path, arrival: &Arrival) -> Option<Done> {
        let barrier = self.state.barriers.get_mut(path)?;
        let (before, generation) = barrier.replace(session, arrival)?;
        let is_inside = barrier.phase == Phase::Inside && generation == barrier.generation;
        // No participant waits for the other session any more.
        self.state.leave_group(before);
        self.tell_step(path, generation, BarrierStep::Gone(before));
        self.tell_step(path, generation, BarrierStep::Arrived(session));
        self.advance(path);
        Some(if is_inside { Done::Passed { generation } } else { Done::Entered { generation } })
    }

    /// Finds or creates the barrier, applies the plan to it, and records the session as a visitor.
    fn visit(&mut self, session: SessionId, path: &Path, plan: &Plan) {
        let state = &mut *self.state;
        if state.barriers.get(path).is_some_and(|barrier| barrier.plan != *plan) {
            state.unlist(path);
        }
        match state.barriers.get_mut(path) {
            Some(barrier) => barrier.plan = plan.clone(),
            None => state.add_barrier(path.clone(), Barrier::new(plan.clone(), state.generations + 1)),
        }
        state.note_visit(session, path);
        if let Parties::Group { name, .. } = &plan.parties {
            state.gatherings.entry(name.clone()).or_default().insert(path.clone());
        }
    }

    /// Starts a generation: fixes the participants that it waits for, and starts its deadline.
    fn begin_generation(&mut self, path: &Path) {
        let members = self.members();
        let state = &mut *self.state;
        let Some(barrier) = state.barriers.get_mut(path) else { return };
        let group = awaited(&state.groups, &barrier.plan).len();
        barrier.begin(&members, group);
        if let Some(span) = barrier.plan.deadline {
            self.clocks.push(Clock::Barrier(path.clone(), barrier.generation, span));
        }
    }

    fn check_place(&self, session: SessionId, path: &Path, plan: &Plan) -> Result<(), Denial> {
        let Some(limits) = self.limits else { return Ok(()) };
        // Refuse a count that could never be reached.
        let wanted = match &plan.parties {
            Parties::Count(count) | Parties::Group { least: count, .. } => *count as usize,
            Parties::Members { .. } => 0,
        };
        fits(LimitKind::Participants, wanted.saturating_sub(1), limits.participants)?;
        let known = self.state.sessions.get(&session);
        if !known.is_some_and(|session| session.barriers.contains(path)) {
            fits(LimitKind::SessionNames, known.map_or(0, Session::places), limits.session_names)?;
            self.state.accounts.check_place(self.permission, known)?;
        }
        fits(LimitKind::StateBytes, self.state.bytes, limits.state_bytes)?;
        match self.state.barriers.get(path) {
            Some(barrier) => fits(LimitKind::Participants, barrier.size(), limits.participants),
            None => fits(LimitKind::Names, self.state.paths(), limits.names),
        }
    }

    pub(super) fn leave(&mut self, session: SessionId, path: &Path) -> Result<Done, Denial> {
        let barrier = self.state.barriers.get_mut(path).ok_or(Denial::NotThere)?;
        let generation = barrier.generation;
        if barrier.early.remove(&session).is_some() {
            self.tell_step(path, generation + 1, BarrierStep::Gone(session));
            return Ok(Done::Left { generation: generation + 1 });
        }
        if !barrier.arrived.contains_key(&session) {
            return Err(Denial::NotThere);
        }
        if barrier.phase == Phase::Inside {
            if barrier.leaving.insert(session) {
                self.tell_step(path, generation, BarrierStep::Left(session));
            }
            self.advance(path);
            return Ok(Done::Leaving { generation });
        }
        // A participant that stops waiting does not count as departed: the others continue to wait.
        barrier.arrived.remove(&session);
        self.tell_step(path, generation, BarrierStep::Gone(session));
        Ok(Done::Left { generation })
    }

    pub(super) fn abort(&mut self, session: SessionId, path: &Path, reason: &Arc<str>) -> Result<Done, Denial> {
        let barrier = self.state.barriers.get(path).ok_or(Denial::NotThere)?;
        let generation = barrier.generation;
        if barrier.phase == Phase::Open {
            self.close(path);
            return Ok(Done::Aborted { generation });
        }
        if !barrier.arrived.contains_key(&session) {
            return Err(Denial::NotThere);
        }
        self.give_up(path, AbortReason::Asked(reason.clone()));
        Ok(Done::Aborted { generation })
    }

    /// Closes an open barrier, so that new participants wait again.
    fn close(&mut self, path: &Path) {
        let Some(barrier) = self.state.barriers.get_mut(path) else { return };
        let generation = barrier.generation;
        barrier.end(None);
        self.tell_step(path, generation, BarrierStep::Closed);
        self.forget_barrier(path);
    }

    pub(super) fn overdue(&mut self, path: &Path, generation: u64) {
        let gathers = |barrier: &Barrier| {
            barrier.generation == generation && barrier.phase == Phase::Gathering && !barrier.arrived.is_empty()
        };
        if self.state.barriers.get(path).is_some_and(gathers) {
            self.give_up(path, AbortReason::Overdue);
        }
    }

    /// Handles the end of a session that took part in the barrier.
    pub(super) fn depart(&mut self, session: SessionId, path: &Path) {
        let Some(barrier) = self.state.barriers.get_mut(path) else { return };
        self.state.bytes -= PLACE_BYTES;
        barrier.visitors -= 1;
        let generation = barrier.generation;
        if barrier.early.remove(&session).is_some() {
            self.tell_step(path, generation + 1, BarrierStep::Gone(session));
        } else if let Some(Arrival { node, .. }) = barrier.arrived.remove(&session) {
            barrier.leaving.remove(&session);
            let others = !barrier.arrived.is_empty();
            let is_member = !matches!(barrier.plan.parties, Parties::Group { .. });
            let ends = is_member && barrier.remove_departed(Some(&node));
            self.tell_step(path, generation, BarrierStep::Gone(session));
            if ends && others {
                self.give_up(path, AbortReason::Departed(session));
            }
        }
        self.advance(path);
        self.forget_barrier(path);
    }

    /// Handles the end of a session of a group, whether the session had arrived or not.
    pub(super) fn on_group_left(&mut self, group: &Arc<str>, session: SessionId) {
        if group.is_empty() {
            return;
        }
        let gatherings = self.state.gatherings.get(group);
        let waits = |path: &&Path| self.state.barriers.get(*path).is_some_and(|barrier| !barrier.arrived.is_empty());
        let paths: Vec<Path> = gatherings.into_iter().flatten().filter(waits).cloned().collect();
        for path in paths {
            if self.state.barriers.get_mut(&path).is_some_and(|barrier| barrier.remove_departed(None)) {
                self.give_up(&path, AbortReason::Departed(session));
            }
            self.advance(&path);
        }
    }

    /// Handles a change of the view. Barriers may be waiting for nodes that are gone.
    pub(super) fn on_members(&mut self, members: &[Participant]) {
        let here: BTreeSet<&NodeName> = members.iter().map(|member| &member.identity.name).collect();
        let waits = |barrier: &Barrier| {
            barrier.phase == Phase::Gathering && barrier.nodes.iter().any(|node| !here.contains(node))
        };
        let concerned = self.state.barriers.iter().filter(|(_, barrier)| waits(barrier));
        let paths: Vec<Path> = concerned.map(|(path, _)| path.clone()).collect();
        for path in paths {
            let Some(barrier) = self.state.barriers.get_mut(&path) else { continue };
            let gone: Vec<NodeName> = barrier.nodes.iter().filter(|node| !here.contains(node)).cloned().collect();
            for node in gone {
                // The client of such a session may still exist, and move to another node.
                let came = barrier.arrived.values().any(|arrival| arrival.node == node);
                if !came && barrier.remove_departed(Some(&node)) {
                    self.give_up(&path, AbortReason::MemberDeparted(node));
                    break;
                }
            }
            self.advance(&path);
        }
    }

    /// Releases the participants when all have arrived, and ends the generation when all have left.
    fn advance(&mut self, path: &Path) {
        let State { barriers, groups, .. } = &mut *self.state;
        let Some(barrier) = barriers.get_mut(path) else { return };
        let group = awaited(groups, &barrier.plan);
        let generation = barrier.generation;
        if barrier.is_full(group) {
            match &barrier.plan {
                Plan { double: true, .. } => barrier.phase = Phase::Inside,
                Plan { stays_open: true, .. } => barrier.open(),
                _ => barrier.end(None),
            }
            self.tell_step(path, generation, BarrierStep::Released);
        } else if barrier.is_empty_inside() {
            barrier.end(None);
            self.tell_step(path, generation, BarrierStep::Completed);
            self.resume(path);
        }
    }

    fn give_up(&mut self, path: &Path, why: AbortReason) {
        let Some(barrier) = self.state.barriers.get_mut(path) else { return };
        let generation = barrier.generation;
        barrier.end(Some(why.clone()));
        self.tell_step(path, generation, BarrierStep::Aborted(why));
        self.resume(path);
    }

    /// Starts a generation with the participants that arrived early, if any.
    fn resume(&mut self, path: &Path) {
        if self.state.barriers.get(path).is_some_and(|barrier| !barrier.arrived.is_empty()) {
            self.begin_generation(path);
            self.advance(path);
        }
    }

    /// Removes a barrier when all sessions that ever visited it have ended, unless it stays open.
    fn forget_barrier(&mut self, path: &Path) {
        let is_over = |barrier: &Barrier| barrier.visitors == 0 && barrier.phase != Phase::Open;
        if self.state.barriers.get(path).is_some_and(is_over) {
            self.state.unlist(path);
            if let Some(barrier) = self.state.barriers.remove(path) {
                self.state.generations = self.state.generations.max(barrier.generation);
            }
            self.state.bytes -= BARRIER_BYTES + path.as_str().len();
        }
    }

    fn tell_step(&mut self, path: &Path, generation: u64, step: BarrierStep) {
        self.tell(What::Barrier { path: path.clone(), generation, step });
    }
}

/// Returns the sessions of the group that a barrier waits for; empty if it does not wait for a group.
fn awaited<'a>(groups: &'a BTreeMap<Arc<str>, BTreeSet<SessionId>>, plan: &Plan) -> &'a BTreeSet<SessionId> {
    static NOBODY: BTreeSet<SessionId> = BTreeSet::new();
    match &plan.parties {
        Parties::Group { name, .. } => groups.get(name).unwrap_or(&NOBODY),
        _ => &NOBODY,
    }
}

impl State {
    /// The missing participants of a barrier.
    #[must_use]
    pub fn missing(&self, barrier: &Barrier) -> Missing {
        barrier.missing(awaited(&self.groups, &barrier.plan))
    }

    pub(super) fn add_barrier(&mut self, path: Path, barrier: Barrier) {
        self.bytes += BARRIER_BYTES + path.as_str().len();
        self.barriers.insert(path, barrier);
    }

    /// Records the session as a visitor of the barrier.
    pub(super) fn note_visit(&mut self, session: SessionId, path: &Path) {
        let Some(session) = self.sessions.get_mut(&session) else { return };
        if let Some(barrier) = self.barriers.get_mut(path)
            && session.barriers.insert(path.clone())
        {
            barrier.visitors += 1;
            self.accounts.add_places(session, 1);
            self.bytes += PLACE_BYTES;
        }
    }

    /// Removes the barrier from the list of barriers that wait for its group.
    fn unlist(&mut self, path: &Path) {
        if let Some(Parties::Group { name, .. }) = self.barriers.get(path).map(|barrier| &barrier.plan.parties) {
            remove_from_group(&mut self.gatherings, name, path);
        }
    }
}
