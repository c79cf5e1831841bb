//! Model of a cluster for durable values: three copies under one log, and the leader's queue of requests.

use quorate_core::{
    request::{Obstacle, RequestError},
    types::{Duration, Epoch, Instant, WallTime},
    values::{
        ChangesSince, Cleanup, Command, Entry, Export, FencedWrites, Leadership, LeaseTimes, Machine, MemoryTables,
        Outcome, Page, Poll, Query, QueuePosition, Reader, Scope, Usage, ValuesChange, import,
    },
};

use super::{
    check::{CheckResult, Checker},
    clients::put,
};
use crate::rng::Rng;

pub const COPIES: usize = 3;
const INFALLIBLE: &str = "tables in memory do not fail";
/// Few changes fit this cache, so watches also read the history.
const CACHE_BYTES: usize = 4000;
const START_MILLIS: u64 = 1_800_000_000_000;

/// One attempt of a call.
#[derive(Clone)]
pub struct Attempt {
    pub call: usize,
    pub change: ValuesChange,
    /// The token under which the lock must be held.
    pub token: Option<u64>,
}

enum Request {
    Write(Box<Attempt>),
    /// The first read of the holder with this token.
    Read(u64),
}

enum Payload {
    Change(Box<ValuesChange>),
    Cleanup(Cleanup),
    Stage(u64, Vec<u8>),
    Activate { own: bool },
}

#[derive(Default)]
struct Replica {
    machine: Machine,
    tables: MemoryTables,
    disk: MemoryTables,
}

impl Replica {
    fn open(disk: MemoryTables) -> Self {
        Self { machine: Machine::load(&disk, CACHE_BYTES).expect(INFALLIBLE), tables: disk.clone(), disk }
    }

    fn apply(&mut self, (entry, payload): &(Entry, Payload)) -> Outcome {
        let command = match payload {
            Payload::Change(change) => Command::Change(change),
            Payload::Cleanup(cleanup) => Command::Cleanup(cleanup),
            Payload::Stage(number, piece) => Command::Stage { id: 1, number: *number, piece },
            Payload::Activate { own } => Command::Activate { id: 1, is_same_cluster: *own },
        };
        let outcome = self.machine.apply(&mut self.tables, *entry, command).expect(INFALLIBLE);
        self.machine.flush(&mut self.tables).expect(INFALLIBLE);
        outcome
    }
}

#[derive(Default)]
pub struct Cluster {
    pub now: Instant,
    /// The token of the lock's holder.
    pub token: u64,
    pub leader: usize,
    /// Replies in flight, by call.
    pub replies: Vec<(usize, Result<Outcome, RequestError>)>,
    replicas: [Replica; COPIES],
    log: Vec<(Entry, Payload)>,
    term: u64,
    /// Milliseconds by which the leader's clock is ahead.
    skew: u64,
    fenced_writes: FencedWrites,
    queue: Vec<(Request, QueuePosition)>,
}

impl Cluster {
    /// Returns an empty cluster, some time after the loss of this one.
    pub fn replacement(&self) -> Self {
        Self { now: self.now + Duration::from_secs(600), token: self.token + 1, ..Self::default() }
    }

    fn commit(&mut self, payload: Payload, has_history: bool) -> Outcome {
        let time = WallTime(START_MILLIS + self.now.as_nanos() / 1_000_000 + self.skew);
        let entry = (Entry { index: self.log.len() as u64 + 1, time, epoch: Epoch(self.term), has_history }, payload);
        let outcome = self.replicas[self.leader].apply(&entry);
        self.log.push(entry);
        outcome
    }

    pub fn write_in_format_1(&mut self, rng: &mut Rng, checker: &mut Checker) -> CheckResult {
        let edits = vec![put(rng, usize::MAX - self.log.len(), 0)];
        self.commit(Payload::Change(Box::new(ValuesChange { edits, ..ValuesChange::default() })), false);
        checker.check_latest(self.list())
    }

    pub fn accept(&mut self, mut attempt: Attempt) {
        attempt.change.not_held = attempt.token.is_some_and(|token| token != self.token);
        attempt.change.fence = (attempt.token == Some(self.token)).then_some(Epoch(self.term));
        let position = self.fenced_writes.enter(Scope::of_change(&attempt.change), attempt.change.fence.is_some());
        self.queue.push((Request::Write(Box::new(attempt)), position));
    }

    pub fn move_lock(&mut self) {
        self.token += 1;
        self.queue
            .push((Request::Read(self.token), self.fenced_writes.enter(Scope::of_query(&Query::default()), false)));
    }

    /// Serves any request whose turn has come.
    pub fn serve(&mut self, rng: &mut Rng, checker: &mut Checker) -> CheckResult {
        let due: Vec<_> =
            (0..self.queue.len()).filter(|at| self.fenced_writes.can_proceed(&self.queue[*at].1)).collect();
        if due.is_empty() {
            return Ok(());
        }
        let (request, position) = self.queue.remove(*rng.pick(&due));
        self.fenced_writes.leave(&position);
        match request {
            Request::Read(token) => checker.on_holder_read(token),
            // An agent gives up a request long before the cluster forgets the first one.
            Request::Write(attempt) if checker.is_overdue(attempt.call, self.now) && !attempt.change.is_late => {}
            Request::Write(attempt) => {
                let outcome = self.commit(Payload::Change(Box::new(attempt.change)), true);
                let reply =
                    if outcome == Outcome::Fenced { Err(RequestError::NotDone(Obstacle::Busy)) } else { Ok(outcome) };
                self.replies.push((attempt.call, reply));
            }
        }
        checker.check_latest(self.list())
    }

    /// Elects a leader. Writes that the last one accepted may still arrive in the log, and nobody waits for them.
    pub fn elect(&mut self, rng: &mut Rng) {
        (self.leader, self.term, self.skew) = (rng.below(COPIES), self.term + 1, rng.below(300_000) as u64);
        self.replicate(self.leader, usize::MAX);
        self.fenced_writes = FencedWrites::default();
        self.queue.retain(|(request, _)| matches!(request, Request::Write(_)) && rng.chance(0.7));
        self.queue.iter_mut().for_each(|(_, position)| *position = QueuePosition::default());
    }

    /// Applies further entries, after some that the copy has already.
    pub fn replicate(&mut self, copy: usize, count: usize) {
        let from = (self.usage(copy).applied as usize).saturating_sub(2);
        self.log[from..].iter().take(count).for_each(|entry| drop(self.replicas[copy].apply(entry)));
    }

    pub fn sync(&mut self, copy: usize) {
        self.replicas[copy].disk = self.replicas[copy].tables.clone();
    }

    pub fn crash(&mut self, rng: &mut Rng) {
        let copy = rng.below(COPIES);
        self.replicas[copy] = Replica::open(self.replicas[copy].disk.clone());
        if copy == self.leader {
            self.elect(rng);
        }
    }

    pub fn export(&self, mut export: Export) -> Vec<Vec<u8>> {
        std::iter::from_fn(|| export.next_piece(&self.replicas[self.leader].tables).expect(INFALLIBLE)).collect()
    }

    pub fn copy_to(&mut self, copy: usize) {
        let mut tables = MemoryTables::default();
        for piece in self.export(Export::for_peer()) {
            import(&mut tables, &piece).expect(INFALLIBLE);
        }
        if copy != self.leader {
            self.replicas[copy] = Replica::open(tables);
        }
    }

    pub fn restore(&mut self, pieces: &[Vec<u8>], own: bool) {
        for (piece, number) in pieces.iter().zip(0..) {
            self.commit(Payload::Stage(number, piece.clone()), true);
        }
        self.commit(Payload::Activate { own }, true);
        (0..COPIES).filter(|_| !own).for_each(|copy| {
            self.replicate(copy, usize::MAX);
            self.sync(copy);
        });
    }

    pub fn clean_up(&mut self, is_disk_full: bool, checker: &mut Checker) -> CheckResult {
        loop {
            let (leadership, leader) = (Leadership { term: self.term, now: self.now }, &mut self.replicas[self.leader]);
            let Poll::Due(mut cleanup) =
                leader.machine.poll(&leader.tables, leadership, is_disk_full).expect(INFALLIBLE)
            else {
                return Ok(());
            };
            // The checker reads every revision.
            cleanup.leases.truncate(1);
            self.commit(Payload::Cleanup(cleanup), true);
            checker.check_latest(self.list())?;
        }
    }

    pub fn lease(&mut self, account: &str, id: u64, renew: bool) -> Option<LeaseTimes> {
        let (leadership, leader) = (Leadership { term: self.term, now: self.now }, &mut self.replicas[self.leader]);
        leader.machine.lease(&leader.tables, leadership, account, id, renew).expect(INFALLIBLE)
    }

    fn reader(&self, copy: usize) -> Reader<'_> {
        Reader::new(&self.replicas[copy].tables).expect(INFALLIBLE)
    }

    pub fn read(&self, copy: usize, query: &Query) -> Option<Page> {
        self.reader(copy).page(query).expect(INFALLIBLE).ok()
    }

    pub fn list(&self) -> Page {
        self.read(self.leader, &Query { count: u32::MAX, ..Query::default() }).unwrap_or_default()
    }

    pub fn since(&self, copy: usize, revision: u64, bytes: usize) -> ChangesSince {
        self.replicas[copy]
            .machine
            .changes_since(revision, bytes)
            .unwrap_or_else(|| self.reader(copy).changes_since(revision, bytes).expect(INFALLIBLE))
    }

    pub fn usage(&self, copy: usize) -> Usage {
        self.replicas[copy].machine.usage()
    }
}
