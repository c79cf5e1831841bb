//! Tests of the key space, on tables in memory.

mod leases;
mod limits;
mod model;
mod restores;
mod watchers;

use alloc::{string::String, vec::Vec};

use super::*;
use crate::{
    types::{Duration, Epoch, Instant, WallTime},
    values::{Command, Entry, Leadership, Machine, MemoryTables, Poll},
};

#[derive(Clone, Default)]
struct Store {
    machine: Machine,
    tables: MemoryTables,
    is_disk_full: bool,
    now: Instant,
}

impl Store {
    fn entry(&self) -> Entry {
        Entry { index: self.machine.usage().applied + 1, time: WallTime(0), epoch: Epoch(1), has_history: true }
    }

    fn run(&mut self, command: Command<'_>) {
        let entry = self.entry();
        self.machine.apply(&mut self.tables, entry, command).unwrap();
        self.machine.flush(&mut self.tables).unwrap();
    }

    fn change(&mut self, change: &Change) -> Result<Receipt, Error> {
        let entry = self.entry();
        let receipt = self.machine.apply_etcd(&mut self.tables, entry, change).unwrap();
        self.machine.flush(&mut self.tables).unwrap();
        receipt
    }

    fn apply(&mut self, kind: ChangeKind) -> Result<Receipt, Error> {
        self.change(&Change { kind, writer: None, is_restricted: false, is_disk_full: self.is_disk_full })
    }

    fn write(&mut self, operation: Operation) -> Result<Receipt, Error> {
        self.apply(ChangeKind::Txn(operation.into()))
    }

    fn leader(&self) -> Leadership {
        Leadership { term: 1, now: self.now }
    }

    /// Lets time pass, and does all that the leader finds due.
    fn pass(&mut self, millis: u64) {
        for _ in 0..=millis / 250 {
            while let leader = self.leader()
                && let Poll::Due(cleanup) = self.machine.poll(&self.tables, leader, self.is_disk_full).unwrap()
            {
                self.run(Command::Cleanup(&cleanup));
            }
            self.now = self.now + Duration::from_millis(250);
        }
    }

    fn reader(&self) -> Reader<'_> {
        Reader::new(&self.tables, u64::MAX).unwrap()
    }

    fn head(&self) -> Head {
        self.machine.usage().etcd
    }

    fn all_at(&self, revision: u64) -> Result<Vec<KeyValue>, Error> {
        let read = Operation::Range(RangeQuery { revision, ..RangeQuery::default() });
        let (_, result) = self.reader().read(&read.into()).unwrap()?.results.remove(0);
        let OperationResult::Range { keys, .. } = result else { panic!("{result:?}") };
        Ok(keys)
    }

    fn names(&self) -> Vec<String> {
        self.all_at(0).unwrap().into_iter().map(|version| String::from_utf8(version.key).unwrap()).collect()
    }

    fn events_from(&self, from: u64) -> Events {
        self.reader().events(&EventQuery { from, range: KeyRange::default(), with_previous: true }).unwrap()
    }
}

fn put(key: &str, value: &[u8], lease: i64) -> Operation {
    Operation::Put(Put { key: key.into(), value: Some(value.into()), lease: Some(lease), with_previous: false })
}

fn delete_all() -> Operation {
    Operation::Delete { range: KeyRange::default(), with_previous: false }
}
