//! Applies the log entries that affect barriers, and keeps the barriers in step with sessions, groups and limits.
//! A barrier lasts while one of its *visitors* lives. After that it is *unused*: hidden, and kept a while for retries.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};
use core::hash::Hasher;

use siphasher::sip::SipHasher13;

use super::{
    Barrier, Clock, EndCause, Memory, MissingParties, Phase, Session, State, StateEvent, Step,
    barrier::{Admission, Surroundings, Turn},
    limits::check_limit,
    remove_from_group,
};
use crate::{
    types::{Duration, NodeName, Path, SessionId},
    wire::{Absence, Absentee, Act, BarrierTimer, Denial, Done, Entrance, LimitKind, Participant, Parties, RangeKind},
};

/// Total size of the values that wait at one barrier. A result must fit into the 4 MiB that gRPC clients accept.
const MAX_VALUE_BYTES: usize = 1024 * 1024;
/// Time for which an unused barrier is kept.
const UNUSED_TIME: Duration = Duration::from_secs(60);
/// Total size up to which unused barriers are kept.
const MAX_UNUSED_BYTES: usize = 64 * 1024 * 1024;

/// The number and the size of the unused barriers. The limits for clients do not count them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct UnusedBarriers {
    pub count: usize,
    bytes: usize,
}

impl Step<'_> {
    pub(super) fn enter(&mut self, session: SessionId, entrance: &Entrance) -> Result<Done, Denial> {
        let (path, has_results) = (&entrance.path, entrance.has_results || self.state.has_barrier_results);
        let group = self.state.sessions.get(&session).map(|session| session.group.clone()).unwrap_or_default();
        if matches!(&entrance.plan.parties, Parties::Group { name, .. } if *name != group) {
            return Err(Denial::OtherGroup);
        }
        let new = Barrier::new(entrance.plan.clone(), if has_results { 1 } else { self.state.max_generation + 1 });
        let barrier = self.state.barriers.get(path).unwrap_or(&new);
        let admission = barrier.admit(session, entrance, has_results)?;
        // A restarted participant takes over its name even if it only asks for a result.
        let returns = has_results && entrance.call.is_none() && barrier.phase != Phase::Open;
        let visits = match &admission {
            Admission::Arrives(_) => true,
            Admission::Passed(_) => returns && !barrier.has_place(session),
            Admission::Missed(_) | Admission::Waiting => false,
        };
        if visits {
            self.check_barrier_limits(session, entrance, barrier)?;
        }
        let superseded = visits.then(|| earlier_session(barrier, session, entrance, &admission)).flatten();
        self.state.has_barrier_results = has_results;
        if let Some(earlier) = superseded {
            self.supersede(earlier);
        }
        if matches!(admission, Admission::Arrives(_)) {
            self.state.adopt_plan(path, new);
        }
        if visits {
            self.state.claim_barrier(session, path);
        }
        self.take_turn(path, |turn| {
            Ok(match admission {
                Admission::Passed(done) => {
                    if visits {
                        turn.visit(session, entrance);
                    }
                    done
                }
                Admission::Missed(generation) => turn.tell(session, &entrance.participant, generation),
                Admission::Waiting => turn.confirm(session),
                Admission::Arrives(numbering) => turn.arrive(session, entrance, numbering),
            })
        })
    }

    fn check_barrier_limits(&self, session: SessionId, entrance: &Entrance, barrier: &Barrier) -> Result<(), Denial> {
        let Some(limits) = self.limits else { return Ok(()) };
        let wanted = match &entrance.plan.parties {
            Parties::Count(0) | Parties::Rendezvous { least: 0, .. } => {
                return Err(Denial::OutOfRange(RangeKind::Parties));
            }
            Parties::Members { labels }
                if barrier.is_idle() && Participant::with_labels(&self.members(), labels).next().is_none() =>
            {
                return Err(Denial::OutOfRange(RangeKind::Parties));
            }
            Parties::Members { .. } => 0,
            Parties::Count(count) | Parties::Group { least: count, .. } | Parties::Rendezvous { most: count, .. } => {
                *count
            }
        };
        check_limit(LimitKind::Participants, (wanted as usize).saturating_sub(1), limits.participants)?;
        let known = self.state.sessions.get(&session);
        if !known.is_some_and(|session| session.barriers.contains(&entrance.path)) {
            check_limit(LimitKind::SessionNames, known.map_or(0, Session::claim_count), limits.session_names)?;
            self.state.accounts.check_claim(self.permission, known)?;
        }
        check_limit(LimitKind::StateBytes, self.state.bytes, limits.state_bytes)?;
        if barrier.is_unused() {
            check_limit(LimitKind::Names, self.state.path_count(), limits.names)?;
        }
        let id = entrance.id(session);
        let earlier = barrier.waiting.find(&id).or_else(|| barrier.inside.find(&id));
        let others = barrier.waiting.len() + barrier.inside.len() - usize::from(earlier.is_some());
        check_limit(LimitKind::Participants, others, limits.participants)?;
        let values = barrier.waiting.value_bytes() - earlier.map_or(0, |earlier| earlier.value.len());
        for (what, bytes, limit) in [
            (LimitKind::ValueBytes, entrance.value.len(), limits.value_bytes),
            (LimitKind::BarrierValueBytes, values + entrance.value.len(), MAX_VALUE_BYTES),
        ] {
            if bytes > limit {
                return Err(Denial::Limit { what, limit: limit as u64 });
            }
        }
        Ok(())
    }

    /// Takes the earlier session of a participant out of its group, so that no barrier waits for it.
    fn supersede(&mut self, earlier: SessionId) {
        let group = self.state.leave_group(earlier);
        if self.state.has_barrier_results {
            self.state.barriers_of_group(&group).iter().for_each(|path| self.change_barrier(path, |_| {}));
        }
    }

    pub(super) fn leave(&mut self, session: SessionId, path: &Path) -> Result<Done, Denial> {
        self.take_turn(path, |turn| turn.leave(session))
    }

    pub(super) fn abort(&mut self, session: SessionId, path: &Path, reason: &Arc<str>) -> Result<Done, Denial> {
        self.take_turn(path, |turn| turn.abort(session, reason))
    }

    pub(super) fn on_barrier_timer(&mut self, path: &Path, generation: u64, timer: BarrierTimer) {
        match self.state.barriers.get(path).filter(|barrier| barrier.generation == generation) {
            Some(barrier) if timer == BarrierTimer::Unused && barrier.is_unused() => self.state.delete_barrier(path),
            Some(_) => self.change_barrier(path, |turn| turn.on_timer(timer)),
            None => {}
        }
    }

    /// Handles the end of a session at the barriers that it has visited, and at those that wait for its group.
    pub(super) fn depart(&mut self, session: &Session, end: EndCause) {
        let reason = if end == EndCause::Closed { Absence::Left } else { Absence::Died };
        let absentee = |path: Path| {
            let name = self.state.barriers.get(&path).and_then(|barrier| barrier.visitors.name(session.id).cloned());
            let node = Some(session.node.clone());
            (path, Absentee { name: name.unwrap_or_default(), session: Some(session.id), node, reason })
        };
        let awaited: Vec<_> = self.state.barriers_of_group(&session.group).into_iter().map(absentee).collect();
        for path in &session.barriers {
            self.change_barrier(path, |turn| turn.on_session_ended(session.id, reason));
        }
        for (path, absentee) in awaited {
            self.change_barrier(&path, |turn| turn.on_group_left(session.id, &absentee));
        }
    }

    /// Handles a change of the view. Barriers may be waiting for nodes that are gone.
    pub(super) fn on_members(&mut self, members: &[Participant]) {
        let present: BTreeSet<&NodeName> = members.iter().map(|member| &member.identity.name).collect();
        let affected = self.state.barriers.iter().filter(|(_, barrier)| {
            barrier.phase == Phase::Gathering && barrier.nodes.iter().any(|node| !present.contains(node))
        });
        for path in affected.map(|(path, _)| path.clone()).collect::<Vec<_>>() {
            self.change_barrier(&path, |turn| turn.on_view(&present));
        }
    }

    fn change_barrier(&mut self, path: &Path, change: impl FnOnce(&mut Turn<'_>)) {
        // Without the barrier there is nothing to change.
        drop(self.take_turn(path, |turn| {
            change(turn);
            Ok(Done::Synced)
        }));
    }

    /// Changes a barrier, takes the steps that follow, and reports them. A refusal changes nothing.
    fn take_turn(
        &mut self,
        path: &Path,
        change: impl FnOnce(&mut Turn<'_>) -> Result<Done, Denial>,
    ) -> Result<Done, Denial> {
        let (members, token, has_results) = (self.members(), self.token(), self.state.has_barrier_results);
        let was_unused = self.state.barriers.get(path).is_some_and(Barrier::is_unused);
        let turned = self.state.update_barrier(path, |barrier, group| {
            let around = Surroundings { group, members: &members, token, has_results };
            let mut turn = Turn { barrier, around, steps: Vec::new(), timers: Vec::new() };
            let done = change(&mut turn)?;
            turn.advance();
            if !has_results {
                turn.barrier.memory = Memory::default();
            }
            Ok((done, turn.steps, turn.timers, turn.barrier.is_unused().then_some(turn.barrier.generation)))
        });
        let (done, steps, mut timers, unused) = turned.ok_or(Denial::NotThere)??;
        for (generation, step) in steps {
            self.emit(StateEvent::Barrier { path: path.clone(), generation, step });
        }
        match unused.filter(|_| !was_unused) {
            Some(generation) if has_results && self.state.unused_barriers.bytes <= MAX_UNUSED_BYTES => {
                timers.push((generation, BarrierTimer::Unused, UNUSED_TIME));
            }
            Some(_) => self.state.delete_barrier(path),
            None => {}
        }
        let clock = |(generation, timer, span)| Clock::Barrier(path.clone(), generation, timer, span);
        self.clocks.extend(timers.into_iter().map(clock));
        Ok(done)
    }

    /// Answers the repeat of a completed request at a barrier with the present position of its session.
    pub(super) fn repeat_at_barrier(
        &self,
        session: SessionId,
        path: &Path,
        act: &Act,
        done: Done,
    ) -> Result<Done, Denial> {
        let barrier = self.state.barriers.get(path);
        match (act, done) {
            (Act::Enter(entrance), Done::Entered { generation, since }) => {
                barrier.ok_or(Denial::Forgotten)?.repeat_entry(session, entrance, (generation, since))
            }
            (_, Done::Leaving { generation }) => barrier.ok_or(Denial::Forgotten)?.repeat_exit(session, generation),
            (_, done @ Done::Passed { generation, .. }) => {
                Ok(barrier.map_or(done, |barrier| barrier.passed(generation)))
            }
            (_, done) => Ok(done),
        }
    }
}

/// The session from which `session` takes over its participant: the one with its place, or with its name in the group.
fn earlier_session(
    barrier: &Barrier,
    session: SessionId,
    entrance: &Entrance,
    admission: &Admission,
) -> Option<SessionId> {
    let id = entrance.id(session);
    let placed = barrier.inside.find(&id).or_else(|| barrier.waiting.find(&id)).map(|earlier| earlier.session);
    let is_group = matches!(entrance.plan.parties, Parties::Group { .. });
    let named = barrier.visitors.session(&entrance.participant).filter(|_| is_group);
    placed.filter(|_| matches!(admission, Admission::Arrives(_))).or(named).filter(|earlier| *earlier != session)
}

impl State {
    /// The missing participants of a barrier.
    #[must_use]
    pub fn missing(&self, barrier: &Barrier) -> MissingParties {
        barrier.missing(awaited_group(barrier).and_then(|name| self.groups.get(name)).unwrap_or(&NOBODY))
    }

    /// Returns the digest of a call without a session, if it has an id and its barrier has no outcome for it.
    pub(super) fn digest_of_new_call(&self, session: SessionId, entrance: &Entrance) -> Option<u64> {
        let known = self.barriers.get(&entrance.path).and_then(|barrier| barrier.outcome_of_call(session, entrance));
        call_digest(&entrance.path, &entrance.participant, entrance.call.as_ref()).filter(|_| known.is_none())
    }

    /// Whether an expired timer of a barrier still means something.
    #[must_use]
    pub fn awaits_barrier_timer(&self, path: &Path, generation: u64, timer: BarrierTimer) -> bool {
        self.barriers.get(path).is_some_and(|barrier| barrier.awaits_timer(generation, timer))
    }

    /// Changes a barrier, given the sessions of its group, and counts its new size.
    pub(super) fn update_barrier<T>(
        &mut self,
        path: &Path,
        change: impl FnOnce(&mut Barrier, &BTreeSet<SessionId>) -> T,
    ) -> Option<T> {
        self.count_barrier(path, -1);
        let barrier = self.barriers.get_mut(path)?;
        let group = awaited_group(barrier).and_then(|name| self.groups.get(name)).unwrap_or(&NOBODY);
        let result = change(barrier, group);
        self.count_barrier(path, 1);
        Some(result)
    }

    fn count_barrier(&mut self, path: &Path, sign: isize) {
        let Some(barrier) = self.barriers.get(path) else { return };
        let bytes = sign * (barrier.bytes() + path.as_str().len()).cast_signed();
        if barrier.is_unused() {
            let UnusedBarriers { count, bytes: total } = &mut self.unused_barriers;
            (*count, *total) = (count.strict_add_signed(sign), total.strict_add_signed(bytes));
        } else {
            self.bytes = self.bytes.strict_add_signed(bytes);
        }
    }

    /// Adds a barrier, or gives the one at this path its plan.
    pub(super) fn adopt_plan(&mut self, path: &Path, new: Barrier) {
        if self.barriers.get(path).is_some_and(|barrier| barrier.plan == new.plan) {
            return;
        }
        let barrier = match self.remove_barrier(path) {
            Some(barrier) => Barrier { plan: new.plan, ..barrier },
            None => new,
        };
        if let Some(group) = awaited_group(&barrier) {
            self.group_barriers.get_or_insert(group, BTreeSet::new).insert(path.clone());
        }
        self.barriers.insert(path.clone(), barrier);
        self.count_barrier(path, 1);
    }

    fn remove_barrier(&mut self, path: &Path) -> Option<Barrier> {
        self.count_barrier(path, -1);
        let barrier = self.barriers.remove(path)?;
        if let Some(group) = awaited_group(&barrier) {
            remove_from_group(&mut self.group_barriers, group, path);
        }
        Some(barrier)
    }

    fn delete_barrier(&mut self, path: &Path) {
        self.max_generation =
            self.max_generation.max(self.remove_barrier(path).map_or(0, |barrier| barrier.generation));
    }

    /// Counts the barrier among those of the session.
    pub(super) fn claim_barrier(&mut self, session: SessionId, path: &Path) {
        if let Some(session) = self.sessions.get_mut(&session)
            && session.barriers.insert(path.clone())
        {
            self.accounts.add_claims(session, 1);
        }
    }

    /// The barriers at which somebody waits for this group, or is inside.
    fn barriers_of_group(&self, group: &str) -> Vec<Path> {
        let is_busy = |path: &&Path| self.barriers.get(*path).is_some_and(|barrier| !barrier.is_idle());
        self.group_barriers.get(group).into_iter().flatten().filter(is_busy).cloned().collect()
    }
}

/// Identifies a call without a session for longer than its barrier keeps its result (B2); none if it has no id.
#[must_use]
pub fn call_digest(path: &Path, name: &str, call: Option<&Arc<str>>) -> Option<u64> {
    let mut hasher = SipHasher13::new();
    // Texts have no control characters.
    hasher.write([path.as_str(), name, call.filter(|call| !call.is_empty())?].join("\0").as_bytes());
    Some(hasher.finish())
}

static NOBODY: BTreeSet<SessionId> = BTreeSet::new();

/// The group that a barrier waits for.
fn awaited_group(barrier: &Barrier) -> Option<&Arc<str>> {
    if let Parties::Group { name, .. } = &barrier.plan.parties { Some(name) } else { None }
}
