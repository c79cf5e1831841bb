//! Converts the coordination state to snapshot records, and restores it from them.

use alloc::{
    boxed::Box,
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use super::{Barrier, BarrierPart, Holder, Name, Record, Session, State};
use crate::{
    types::{Path, SessionId},
    wire::{Arrival, Outcome},
};

/// The records of a state, without clocks. They are made one object at a time, from a copy that shrinks.
#[derive(Clone, Hash, Debug)]
pub struct Records {
    /// The remaining records of the present object.
    ready: VecDeque<Record>,
    rest: State,
}

impl Iterator for Records {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        let State { sessions, names, barriers, .. } = &mut self.rest;
        if let Some(record) = self.ready.pop_front() {
            return Some(record);
        }
        if let Some((_, session)) = sessions.pop_first() {
            return Some(Record::Session(Session { names: <_>::default(), barriers: <_>::default(), ..session }));
        } else if let Some((path, name)) = names.pop_first() {
            self.ready.extend(name_records(&path, name));
        } else if let Some((path, barrier)) = barriers.pop_first() {
            self.ready.extend(barrier_records(&path, &barrier));
        }
        self.ready.pop_front()
    }
}

impl State {
    /// The state as records, without clocks.
    #[must_use]
    pub fn records(&self) -> Records {
        let (origin, epoch, begin, revision) = (self.origin, self.epoch, self.begin.clone(), self.revision);
        let (generations, held_off, rules_revision) = (self.max_generation, self.held_off, self.rules_revision);
        let has_barrier_results = self.has_barrier_results;
        let head =
            Record::Head { origin, epoch, begin, revision, generations, held_off, rules_revision, has_barrier_results };
        Records { ready: VecDeque::from([head]), rest: self.clone() }
    }

    /// Adds a record to a state that is being restored. Records that make no sense are ignored.
    pub fn restore(&mut self, record: Record) {
        match record {
            Record::Head {
                origin,
                epoch,
                begin,
                revision,
                generations,
                held_off,
                rules_revision,
                has_barrier_results,
            } => {
                *self = Self {
                    origin,
                    epoch,
                    begin,
                    revision,
                    max_generation: generations,
                    held_off,
                    rules_revision,
                    has_barrier_results,
                    ..Self::default()
                };
            }
            Record::Session(session) => self.add_session(session),
            Record::Name { path, kind, delayed } => {
                let mut name = Name::new(kind);
                name.reservation = delayed;
                self.names.insert(path, name);
            }
            Record::Holder { path, session, holder } => {
                if self.sessions.contains_key(&session) && self.names.contains_key(&path) {
                    let holder = Holder { label: self.label(session), ..holder };
                    self.add_claim(session, &path, holder.value.len());
                    self.names.get_mut(&path).map(|name| name.holders.insert(session, holder));
                }
            }
            Record::Waiter { path, position, waiter } => {
                if self.sessions.contains_key(&waiter.session) && self.names.contains_key(&path) {
                    self.add_claim(waiter.session, &path, waiter.value.len());
                    if let Some(name) = self.names.get_mut(&path) {
                        name.enqueue(position, waiter);
                    }
                }
            }
            Record::Barrier { path, barrier } => self.adopt_plan(&path, *barrier),
            Record::BarrierPart { path, part } => _ = self.update_barrier(&path, |barrier, _| add_part(barrier, part)),
            Record::Visit { path, session, participant } => {
                if self.sessions.contains_key(&session)
                    && self.update_barrier(&path, |barrier, _| barrier.visitors.insert(session, participant)).is_some()
                {
                    self.claim_barrier(session, &path);
                }
            }
            Record::Clock(_) => {}
        }
    }
}

fn name_records(path: &Path, name: Name) -> impl Iterator<Item = Record> {
    let head = Record::Name { path: path.clone(), kind: name.kind, delayed: name.reservation };
    // The record of the session has its label.
    let holder = |(session, holder)| Record::Holder {
        path: path.clone(),
        session,
        holder: Holder { label: Arc::default(), ..holder },
    };
    let waiter = |(position, waiter)| Record::Waiter { path: path.clone(), position, waiter };
    core::iter::once(head).chain(name.holders.into_iter().map(holder)).chain(name.queue.into_iter().map(waiter))
}

fn barrier_records(path: &Path, barrier: &Barrier) -> impl Iterator<Item = Record> {
    let head = Record::Barrier { path: path.clone(), barrier: Box::new(without_parts(barrier)) };
    let parts = parts(barrier).map(|part| Record::BarrierPart { path: path.clone(), part });
    let visit = |(session, participant): (SessionId, &Arc<str>)| Record::Visit {
        path: path.clone(),
        session,
        participant: participant.clone(),
    };
    core::iter::once(head).chain(parts).chain(barrier.visitors.iter().map(visit))
}

fn without_parts(barrier: &Barrier) -> Barrier {
    let mut rest = barrier.clone();
    rest.waiting = barrier.waiting.iter().map(|arrival| Arrival { value: Arc::default(), ..arrival.clone() }).collect();
    (rest.visitors, rest.memory.outcomes, rest.memory.untold, rest.memory.dropped) = <_>::default();
    rest.memory.heard.iter_mut().for_each(BTreeSet::clear);
    rest
}

fn parts(barrier: &Barrier) -> impl Iterator<Item = BarrierPart> {
    let values = barrier.waiting.iter().filter(|arrival| !arrival.value.is_empty()).cloned().map(BarrierPart::Value);
    let outcomes = barrier.memory.outcomes.iter().flat_map(|outcome| {
        let head = Outcome::new(outcome.generation, outcome.token, outcome.ending.clone(), outcome.absent.clone());
        let participants = outcome.participants().iter().cloned().map(BarrierPart::Participant);
        core::iter::once(BarrierPart::Outcome(head)).chain(participants)
    });
    let untold = barrier.memory.untold.iter().map(|(id, generation)| BarrierPart::Untold(*id, *generation));
    let heard = barrier.memory.heard.iter().flatten().cloned().map(BarrierPart::Heard);
    let dropped = barrier.memory.dropped.iter().cloned().map(BarrierPart::Dropped);
    values.chain(outcomes).chain(untold).chain(heard).chain(dropped)
}

fn add_part(barrier: &mut Barrier, part: BarrierPart) {
    match part {
        BarrierPart::Value(arrival) => barrier.waiting.insert(arrival),
        BarrierPart::Outcome(outcome) => barrier.memory.outcomes.push_back(Arc::new(outcome)),
        BarrierPart::Participant(participant) => {
            if let Some(outcome) = barrier.memory.outcomes.back_mut() {
                Arc::make_mut(outcome).push(participant);
            }
        }
        BarrierPart::Untold(id, generation) => _ = barrier.memory.untold.insert(id, generation),
        BarrierPart::Heard(name) => barrier.memory.hear(&name),
        BarrierPart::Dropped(id) => _ = barrier.memory.dropped.insert(id),
    }
}
