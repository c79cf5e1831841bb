//! Model of a cluster for durable values: three copies under one log, and the leader's queue of requests.

use quorate_core::{
    request::{Obstacle, RequestError},
    types::{Duration, Epoch, Instant, WallTime},
    values::{
        Cleanup, Command, Entry, Export, Fences, Leadership, LeaseTimes, Machine, MemoryTables, Outcome, Page, Poll,
        Query, Reader, Scope, Since, Turn, Usage, ValuesChange, import,
    },
};

use super::{
    check::{Checker, Verdict},
    clients::put,
};
use crate::dice::Dice;

pub const COPIES: usize = 3;
const MEMORY: &str = "tables in memory do not fail";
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
        Self { machine: Machine::load(&disk, CACHE_BYTES).expect(MEMORY), tables: disk.clone(), disk }
    }

    fn apply(&mut self, (entry, payload): &(Entry, Payload)) -> Outcome {
        let command = match payload {
            Payload::Change(change) => Command::Change(change),
            Payload::Cleanup(cleanup) => Command::Cleanup(cleanup),
            Payload::Stage(number, piece) => Command::Stage { id: 1, number: *number, piece },
            Payload::Activate { own } => Command::Activate { id: 1, own: *own },
        };
        let outcome = self.machine.apply(&mut self.tables, *entry, command).expect(MEMORY);
        self.machine.flush(&mut self.tables).expect(MEMORY);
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
    fences: Fences,
    queue: Vec<(Request, Turn)>,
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

    pub fn write_in_format_1(&mut self, dice: &mut Dice, checker: &mut Checker) -> Verdict {
        let edits = vec![put(dice, usize::MAX - self.log.len(), 0)];
        self.commit(Payload::Change(Box::new(ValuesChange { edits, ..ValuesChange::default() })), false);
        checker.latest(self.list())
    }

    pub fn accept(&mut self, mut attempt: Attempt) {
        attempt.change.not_held = attempt.token.is_some_and(|token| token != self.token);
        attempt.change.fence = (attempt.token == Some(self.token)).then_some(Epoch(self.term));
        let turn = self.fences.enter(Scope::of_change(&attempt.change), attempt.change.fence.is_some());
        self.queue.push((Request::Write(Box::new(attempt)), turn));
    }

    pub fn move_lock(&mut self) {
        self.token += 1;
        self.queue.push((Request::Read(self.token), self.fences.enter(Scope::of_query(&Query::default()), false)));
    }

    /// Serves any request whose turn has come.
    pub fn serve(&mut self, dice: &mut Dice, checker: &mut Checker) -> Verdict {
        let due: Vec<_> = (0..self.queue.len()).filter(|at| self.fences.is_due(&self.queue[*at].1)).collect();
        if due.is_empty() {
            return Ok(());
        }
        let (request, turn) = self.queue.remove(*dice.pick(&due));
        self.fences.leave(&turn);
        match request {
            Request::Read(token) => checker.holder_has_read(token),
            // An agent gives up a request long before the cluster forgets the first one.
            Request::Write(attempt) if checker.is_overdue(attempt.call, self.now) && !attempt.change.is_late => {}
            Request::Write(attempt) => {
                let outcome = self.commit(Payload::Change(Box::new(attempt.change)), true);
                let reply =
                    if outcome == Outcome::Fenced { Err(RequestError::NotDone(Obstacle::Busy)) } else { Ok(outcome) };
                self.replies.push((attempt.call, reply));
            }
        }
        checker.latest(self.list())
    }

    /// Elects a leader. Writes that the last one accepted may still arrive in the log, and nobody waits for them.
    pub fn elect(&mut self, dice: &mut Dice) {
        (self.leader, self.term, self.skew) = (dice.below(COPIES), self.term + 1, dice.below(300_000) as u64);
        self.replicate(self.leader, usize::MAX);
        self.fences = Fences::default();
        self.queue.retain(|(request, _)| matches!(request, Request::Write(_)) && dice.chance(0.7));
        self.queue.iter_mut().for_each(|(_, turn)| *turn = Turn::default());
    }

    /// Applies further entries, after some that the copy has already.
    pub fn replicate(&mut self, copy: usize, count: usize) {
        let from = (self.usage(copy).applied as usize).saturating_sub(2);
        self.log[from..].iter().take(count).for_each(|entry| drop(self.replicas[copy].apply(entry)));
    }

    pub fn sync(&mut self, copy: usize) {
        self.replicas[copy].disk = self.replicas[copy].tables.clone();
    }

    pub fn crash(&mut self, dice: &mut Dice) {
        let copy = dice.below(COPIES);
        self.replicas[copy] = Replica::open(self.replicas[copy].disk.clone());
        if copy == self.leader {
            self.elect(dice);
        }
    }

    pub fn export(&self, mut export: Export) -> Vec<Vec<u8>> {
        std::iter::from_fn(|| export.next_piece(&self.replicas[self.leader].tables).expect(MEMORY)).collect()
    }

    pub fn copy_to(&mut self, copy: usize) {
        let mut tables = MemoryTables::default();
        for piece in self.export(Export::for_peer()) {
            import(&mut tables, &piece).expect(MEMORY);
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

    pub fn clean_up(&mut self, is_disk_full: bool, checker: &mut Checker) -> Verdict {
        loop {
            let (leadership, leader) = (Leadership { term: self.term, now: self.now }, &mut self.replicas[self.leader]);
            let Poll::Due(mut cleanup) = leader.machine.poll(&leader.tables, leadership, is_disk_full).expect(MEMORY)
            else {
                return Ok(());
            };
            // The checker reads every revision.
            cleanup.leases.truncate(1);
            self.commit(Payload::Cleanup(cleanup), true);
            checker.latest(self.list())?;
        }
    }

    pub fn lease(&mut self, account: &str, id: u64, renew: bool) -> Option<LeaseTimes> {
        let (leadership, leader) = (Leadership { term: self.term, now: self.now }, &mut self.replicas[self.leader]);
        leader.machine.lease(&leader.tables, leadership, account, id, renew).expect(MEMORY)
    }

    fn reader(&self, copy: usize) -> Reader<'_> {
        Reader::new(&self.replicas[copy].tables).expect(MEMORY)
    }

    pub fn read(&self, copy: usize, query: &Query) -> Option<Page> {
        self.reader(copy).page(query).expect(MEMORY).ok()
    }

    pub fn list(&self) -> Page {
        self.read(self.leader, &Query { count: u32::MAX, ..Query::default() }).unwrap_or_default()
    }

    pub fn since(&self, copy: usize, revision: u64, bytes: usize) -> Since {
        self.replicas[copy]
            .machine
            .since(revision, bytes)
            .unwrap_or_else(|| self.reader(copy).since(revision, bytes).expect(MEMORY))
    }

    pub fn usage(&self, copy: usize) -> Usage {
        self.replicas[copy].machine.usage()
    }
}
