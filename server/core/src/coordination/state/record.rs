//! Converts the coordination state to snapshot records, and restores it from them.

use alloc::{sync::Arc, vec::Vec};

use super::{Barrier, Holder, Name, Record, State};
use crate::wire::Parties;

impl State {
    /// The state as records, without clocks.
    #[must_use]
    pub fn records(&self) -> Vec<Record> {
        let (origin, epoch, begin, revision) = (self.origin, self.epoch, self.begin.clone(), self.revision);
        let (generations, held_off, rules_revision) = (self.max_generation, self.held_off, self.rules_revision);
        let mut records =
            Vec::from([Record::Head { origin, epoch, begin, revision, generations, held_off, rules_revision }]);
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
            let barrier = Barrier { visitors: 0, ..barrier.clone() };
            records.push(Record::Barrier { path: path.clone(), barrier });
        }
        for session in self.sessions.values() {
            let visited = session.barriers.iter();
            records.extend(visited.map(|path| Record::Visit { path: path.clone(), session: session.id }));
        }
        records
    }

    /// Adds a record to a state that is being restored. Records that make no sense are ignored.
    pub fn restore(&mut self, record: Record) {
        match record {
            Record::Head { origin, epoch, begin, revision, generations, held_off, rules_revision } => {
                *self = Self {
                    origin,
                    epoch,
                    begin,
                    revision,
                    max_generation: generations,
                    held_off,
                    rules_revision,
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
            Record::Barrier { path, barrier } => {
                let barrier = Barrier { visitors: 0, ..barrier };
                if let Parties::Group { name, .. } = &barrier.plan.parties {
                    self.group_barriers.entry(name.clone()).or_default().insert(path.clone());
                }
                self.add_barrier(path, barrier);
            }
            Record::Visit { path, session } => self.add_visitor(session, &path),
            Record::Clock(_) => {}
        }
    }
}
