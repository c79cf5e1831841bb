//! Applies the log entries that affect barriers: arriving, leaving, aborting and closing.
//! A *visitor* is a live session that has ever entered a barrier. The barrier is kept while it has one.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    AbortReason, Arrival, Barrier, BarrierStep, Clock, MissingParties, Passage, Phase, Session, State, StateEvent,
    Step, limits::check_limit, passage_outcome, remove_from_group,
};
use crate::{
    types::{NodeName, Path, SessionId},
    wire::{Denial, Done, LimitKind, Participant, Parties, Plan, RangeKind},
};

/// The size of a barrier, and of each visit to it, in bytes and without strings.
const BARRIER_BYTES: usize = 256;
const VISIT_BYTES: usize = 64;

impl Step<'_> {
    pub(super) fn enter(
        &mut self,
        session: SessionId,
        path: &Path,
        plan: &Plan,
        arrival: &Arrival,
        requested: Option<u64>,
    ) -> Result<Done, Denial> {
        if plan.parties == Parties::Count(0) {
            return Err(Denial::OutOfRange(RangeKind::Parties));
        }
        if let Parties::Group { name, .. } = &plan.parties
            && self.state.sessions.get(&session).is_none_or(|session| session.group != *name)
        {
            return Err(Denial::OtherGroup);
        }
        if let Some(requested) = requested
            && let Some(ended) = self.past_outcome(path, requested)?
        {
            return Ok(ended);
        }
        if let Some(existing) = self.state.barriers.get(path) {
            if !existing.is_idle() && existing.plan != *plan {
                return Err(Denial::OtherPlan);
            }
            if existing.phase == Phase::Open {
                return Ok(Done::Passed { generation: existing.generation });
            }
            if existing.early.contains_key(&session) {
                return Ok(Done::Entered { generation: existing.generation + 1 });
            }
            if existing.arrived.contains_key(&session) {
                return Ok(Done::Entered { generation: existing.generation });
            }
        }
        self.check_barrier_limits(session, path, plan)?;
        self.visit(session, path, plan);
        if let Some(done) = self.rejoin(session, path, arrival) {
            return Ok(done);
        }
        let Some(barrier) = self.state.barriers.get_mut(path) else { return Err(Denial::NotThere) };
        if barrier.phase == Phase::Inside {
            barrier.early.insert(session, arrival.clone());
            let generation = barrier.generation + 1;
            self.emit_step(path, generation, BarrierStep::Arrived(session));
            return Ok(Done::Entered { generation });
        }
        let is_first = barrier.arrived.is_empty();
        barrier.arrived.insert(session, arrival.clone());
        let generation = barrier.generation;
        if is_first {
            self.begin_generation(path);
        }
        self.emit_step(path, generation, BarrierStep::Arrived(session));
        self.advance(path);
        Ok(Done::Entered { generation })
    }

    /// The result of a generation that has ended; none if the generation can still be entered.
    fn past_outcome(&self, path: &Path, generation: u64) -> Result<Option<Done>, Denial> {
        let barrier = self.state.barriers.get(path);
        let (current, last) = match barrier {
            Some(barrier) => (barrier.generation, barrier.generation + u64::from(barrier.phase == Phase::Inside)),
            None => (self.state.max_generation + 1, self.state.max_generation + 1),
        };
        match barrier.map(|barrier| barrier.passage(generation, false)) {
            _ if generation == 0 || generation > last => Err(Denial::OutOfRange(RangeKind::Generation)),
            _ if generation >= current => Ok(None),
            passage => {
                let done = Done::Passed { generation };
                passage_outcome(passage.unwrap_or(Passage::Forgotten), generation, done.clone(), done).map(Some)
            }
        }
    }

    /// Gives this session the place of the same participant's earlier session, which has ended or soon will.
    fn rejoin(&mut self, session: SessionId, path: &Path, arrival: &Arrival) -> Option<Done> {
        let barrier = self.state.barriers.get_mut(path)?;
        let (previous, generation) = barrier.replace_session(session, arrival)?;
        let is_inside = barrier.phase == Phase::Inside && generation == barrier.generation;
        // No participant waits for the other session any more.
        self.state.leave_group(previous);
        self.emit_step(path, generation, BarrierStep::Withdrawn(previous));
        self.emit_step(path, generation, BarrierStep::Arrived(session));
        self.advance(path);
        Some(if is_inside { Done::Passed { generation } } else { Done::Entered { generation } })
    }

    /// Finds or creates the barrier, applies the plan to it, and records the session as a visitor.
    fn visit(&mut self, session: SessionId, path: &Path, plan: &Plan) {
        let state = &mut *self.state;
        if state.barriers.get(path).is_some_and(|barrier| barrier.plan != *plan) {
            state.remove_group_barrier(path);
        }
        match state.barriers.get_mut(path) {
            Some(barrier) => barrier.plan = plan.clone(),
            None => state.add_barrier(path.clone(), Barrier::new(plan.clone(), state.max_generation + 1)),
        }
        state.add_visitor(session, path);
        if let Parties::Group { name, .. } = &plan.parties {
            state.group_barriers.entry(name.clone()).or_default().insert(path.clone());
        }
    }

    /// Starts a generation: fixes the participants that it waits for, and starts its deadline.
    fn begin_generation(&mut self, path: &Path) {
        let members = self.members();
        let state = &mut *self.state;
        let Some(barrier) = state.barriers.get_mut(path) else { return };
        let group_size = awaited_group(&state.groups, &barrier.plan).len();
        barrier.begin(&members, group_size);
        if let Some(span) = barrier.plan.deadline {
            self.clocks.push(Clock::Barrier(path.clone(), barrier.generation, span));
        }
    }

    fn check_barrier_limits(&self, session: SessionId, path: &Path, plan: &Plan) -> Result<(), Denial> {
        let Some(limits) = self.limits else { return Ok(()) };
        // Refuse a count that could never be reached.
        let wanted = match &plan.parties {
            Parties::Count(count) | Parties::Group { least: count, .. } => *count as usize,
            Parties::Members { .. } => 0,
        };
        check_limit(LimitKind::Participants, wanted.saturating_sub(1), limits.participants)?;
        let known = self.state.sessions.get(&session);
        if !known.is_some_and(|session| session.barriers.contains(path)) {
            check_limit(LimitKind::SessionNames, known.map_or(0, Session::claim_count), limits.session_names)?;
            self.state.accounts.check_claim(self.permission, known)?;
        }
        check_limit(LimitKind::StateBytes, self.state.bytes, limits.state_bytes)?;
        match self.state.barriers.get(path) {
            Some(barrier) => check_limit(LimitKind::Participants, barrier.size(), limits.participants),
            None => check_limit(LimitKind::Names, self.state.path_count(), limits.names),
        }
    }

    pub(super) fn leave(&mut self, session: SessionId, path: &Path) -> Result<Done, Denial> {
        let barrier = self.state.barriers.get_mut(path).ok_or(Denial::NotThere)?;
        let generation = barrier.generation;
        if barrier.early.remove(&session).is_some() {
            self.emit_step(path, generation + 1, BarrierStep::Withdrawn(session));
            return Ok(Done::Left { generation: generation + 1 });
        }
        if !barrier.arrived.contains_key(&session) {
            return Err(Denial::NotThere);
        }
        if barrier.phase == Phase::Inside {
            if barrier.leaving.insert(session) {
                self.emit_step(path, generation, BarrierStep::Left(session));
            }
            self.advance(path);
            return Ok(Done::Leaving { generation });
        }
        // A participant that stops waiting does not count as departed: the others continue to wait.
        barrier.arrived.remove(&session);
        self.emit_step(path, generation, BarrierStep::Withdrawn(session));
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
        self.abort_generation(path, AbortReason::Requested(reason.clone()));
        Ok(Done::Aborted { generation })
    }

    /// Closes an open barrier, so that new participants wait again.
    fn close(&mut self, path: &Path) {
        let Some(barrier) = self.state.barriers.get_mut(path) else { return };
        let generation = barrier.generation;
        barrier.end(None);
        self.emit_step(path, generation, BarrierStep::Closed);
        self.remove_if_unused(path);
    }

    pub(super) fn on_barrier_timeout(&mut self, path: &Path, generation: u64) {
        let is_gathering = |barrier: &Barrier| {
            barrier.generation == generation && barrier.phase == Phase::Gathering && !barrier.arrived.is_empty()
        };
        if self.state.barriers.get(path).is_some_and(is_gathering) {
            self.abort_generation(path, AbortReason::Overdue);
        }
    }

    /// Handles the end of a session that took part in the barrier.
    pub(super) fn depart(&mut self, session: SessionId, path: &Path) {
        let Some(barrier) = self.state.barriers.get_mut(path) else { return };
        self.state.bytes -= VISIT_BYTES;
        barrier.visitors -= 1;
        let generation = barrier.generation;
        if barrier.early.remove(&session).is_some() {
            self.emit_step(path, generation + 1, BarrierStep::Withdrawn(session));
        } else if let Some(Arrival { node, .. }) = barrier.arrived.remove(&session) {
            barrier.leaving.remove(&session);
            let has_others = !barrier.arrived.is_empty();
            let is_ungrouped = !matches!(barrier.plan.parties, Parties::Group { .. });
            let aborts = is_ungrouped && barrier.remove_departed(Some(&node));
            self.emit_step(path, generation, BarrierStep::Withdrawn(session));
            if aborts && has_others {
                self.abort_generation(path, AbortReason::Departed(session));
            }
        }
        self.advance(path);
        self.remove_if_unused(path);
    }

    /// Handles the end of a session of a group, whether the session had arrived or not.
    pub(super) fn on_group_left(&mut self, group: &Arc<str>, session: SessionId) {
        if group.is_empty() {
            return;
        }
        let barriers = self.state.group_barriers.get(group);
        let is_waiting =
            |path: &&Path| self.state.barriers.get(*path).is_some_and(|barrier| !barrier.arrived.is_empty());
        let paths: Vec<Path> = barriers.into_iter().flatten().filter(is_waiting).cloned().collect();
        for path in paths {
            if self.state.barriers.get_mut(&path).is_some_and(|barrier| barrier.remove_departed(None)) {
                self.abort_generation(&path, AbortReason::Departed(session));
            }
            self.advance(&path);
        }
    }

    /// Handles a change of the view. Barriers may be waiting for nodes that are gone.
    pub(super) fn on_members(&mut self, members: &[Participant]) {
        let present: BTreeSet<&NodeName> = members.iter().map(|member| &member.identity.name).collect();
        let is_waiting = |barrier: &Barrier| {
            barrier.phase == Phase::Gathering && barrier.nodes.iter().any(|node| !present.contains(node))
        };
        let affected = self.state.barriers.iter().filter(|(_, barrier)| is_waiting(barrier));
        let paths: Vec<Path> = affected.map(|(path, _)| path.clone()).collect();
        for path in paths {
            let Some(barrier) = self.state.barriers.get_mut(&path) else { continue };
            let gone: Vec<NodeName> = barrier.nodes.iter().filter(|node| !present.contains(node)).cloned().collect();
            for node in gone {
                // A client that has arrived may outlive its node and move to another, so its place is kept.
                let has_arrived = barrier.arrived.values().any(|arrival| arrival.node == node);
                if !has_arrived && barrier.remove_departed(Some(&node)) {
                    self.abort_generation(&path, AbortReason::MemberDeparted(node));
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
        let group = awaited_group(groups, &barrier.plan);
        let generation = barrier.generation;
        if barrier.is_full(group) {
            match &barrier.plan {
                Plan { double: true, .. } => barrier.phase = Phase::Inside,
                Plan { stays_open: true, .. } => barrier.open(),
                _ => barrier.end(None),
            }
            self.emit_step(path, generation, BarrierStep::Released);
        } else if barrier.is_everyone_leaving() {
            barrier.end(None);
            self.emit_step(path, generation, BarrierStep::Completed);
            self.begin_with_early(path);
        }
    }

    fn abort_generation(&mut self, path: &Path, reason: AbortReason) {
        let Some(barrier) = self.state.barriers.get_mut(path) else { return };
        let generation = barrier.generation;
        barrier.end(Some(reason.clone()));
        self.emit_step(path, generation, BarrierStep::Aborted(reason));
        self.begin_with_early(path);
    }

    /// Starts a generation with the participants that arrived early, if any.
    fn begin_with_early(&mut self, path: &Path) {
        if self.state.barriers.get(path).is_some_and(|barrier| !barrier.arrived.is_empty()) {
            self.begin_generation(path);
            self.advance(path);
        }
    }

    /// Removes a barrier when all sessions that ever visited it have ended, unless it stays open.
    fn remove_if_unused(&mut self, path: &Path) {
        let is_unused = |barrier: &Barrier| barrier.visitors == 0 && barrier.phase != Phase::Open;
        if self.state.barriers.get(path).is_some_and(is_unused) {
            self.state.remove_group_barrier(path);
            if let Some(barrier) = self.state.barriers.remove(path) {
                self.state.max_generation = self.state.max_generation.max(barrier.generation);
            }
            self.state.bytes -= BARRIER_BYTES + path.as_str().len();
        }
    }

    fn emit_step(&mut self, path: &Path, generation: u64, step: BarrierStep) {
        self.emit(StateEvent::Barrier { path: path.clone(), generation, step });
    }
}

/// Returns the sessions of the group that a barrier waits for; empty if it does not wait for a group.
fn awaited_group<'a>(groups: &'a BTreeMap<Arc<str>, BTreeSet<SessionId>>, plan: &Plan) -> &'a BTreeSet<SessionId> {
    static NOBODY: BTreeSet<SessionId> = BTreeSet::new();
    match &plan.parties {
        Parties::Group { name, .. } => groups.get(name).unwrap_or(&NOBODY),
        _ => &NOBODY,
    }
}

impl State {
    /// The missing participants of a barrier.
    #[must_use]
    pub fn missing(&self, barrier: &Barrier) -> MissingParties {
        barrier.missing(awaited_group(&self.groups, &barrier.plan))
    }

    pub(super) fn add_barrier(&mut self, path: Path, barrier: Barrier) {
        self.bytes += BARRIER_BYTES + path.as_str().len();
        self.barriers.insert(path, barrier);
    }

    /// Records the session as a visitor of the barrier.
    pub(super) fn add_visitor(&mut self, session: SessionId, path: &Path) {
        let Some(session) = self.sessions.get_mut(&session) else { return };
        if let Some(barrier) = self.barriers.get_mut(path)
            && session.barriers.insert(path.clone())
        {
            barrier.visitors += 1;
            self.accounts.add_claims(session, 1);
            self.bytes += VISIT_BYTES;
        }
    }

    /// Removes the barrier from the list of barriers that wait for its group.
    fn remove_group_barrier(&mut self, path: &Path) {
        if let Some(Parties::Group { name, .. }) = self.barriers.get(path).map(|barrier| &barrier.plan.parties) {
            remove_from_group(&mut self.group_barriers, name, path);
        }
    }
}
