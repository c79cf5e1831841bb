//! Converts the coordination state to snapshot records, and restores it from them.

use alloc::{boxed::Box, collections::BTreeSet, sync::Arc, vec::Vec};

use super::{Barrier, BarrierPart, Holder, Name, Record, State};
use crate::wire::{Arrival, Outcome};

impl State {
    /// The state as records, without clocks.
    #[must_use]
    pub fn records(&self) -> Vec<Record> {
        let (origin, epoch, begin, revision) = (self.origin, self.epoch, self.begin.clone(), self.revision);
        let (generations, held_off, rules_revision) = (self.max_generation, self.held_off, self.rules_revision);
        let has_barrier_results = self.has_barrier_results;
        let head =
            Record::Head { origin, epoch, begin, revision, generations, held_off, rules_revision, has_barrier_results };
        let mut records = Vec::from([head]);
        records.extend(self.sessions.values().cloned().map(|mut session| {
            session.names.clear();
            session.barriers.clear();
            Record::Session(session)
        }));
        for (path, name) in &self.names {
            let Name { kind, holders, queue, reservation: delayed, .. } = name;
            records.push(Record::Name { path: path.clone(), kind: *kind, delayed: *delayed });
            records.extend(holders.iter().map(|(session, holder)| Record::Holder {
                path: path.clone(),
                session: *session,
                // The record of the session has its label.
                holder: Holder { label: Arc::default(), ..holder.clone() },
            }));
            records.extend(queue.iter().map(|(position, waiter)| Record::Waiter {
                path: path.clone(),
                position: *position,
                waiter: waiter.clone(),
            }));
        }
        for (path, barrier) in &self.barriers {
            records.push(Record::Barrier { path: path.clone(), barrier: Box::new(without_parts(barrier)) });
            records.extend(parts(barrier).map(|part| Record::BarrierPart { path: path.clone(), part }));
        }
        for session in self.sessions.values() {
            records.extend(session.barriers.iter().filter_map(|path| {
                let participant = self.barriers.get(path)?.visitors.name(session.id)?.clone();
                Some(Record::Visit { path: path.clone(), session: session.id, participant })
            }));
        }
        records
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
                    self.names.entry(path).and_modify(|name| drop(name.holders.insert(session, holder)));
                }
            }
            Record::Waiter { path, position, waiter } => {
                if self.sessions.contains_key(&waiter.session) && self.names.contains_key(&path) {
                    self.add_claim(waiter.session, &path, waiter.value.len());
                    self.names.entry(path).and_modify(|name| name.enqueue(position, waiter));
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
