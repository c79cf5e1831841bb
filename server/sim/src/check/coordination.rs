//! Checkers of sessions and names. The changes that agents publish must form one history (S2, E1), and
//! the locks that clients believe they hold must be compatible (S1).

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::{
    coordination::{StateChange, StateEvent, Update, state::EndCause},
    quorum::tally::majority,
    types::{Epoch, Instant, NodeId, Now, Path, Revision, SessionId, Token, WallTime},
    wire::Mode,
};

use super::Checkers;
use crate::host::{Host, Time};

/// The checker state for coordination.
#[derive(Clone, Debug, Default)]
pub struct CoordinationChecker {
    /// The changes of each revision, as they were first published.
    log: BTreeMap<(Epoch, Revision), Vec<StateChange>>,
    /// The position of each host in the stream.
    positions: BTreeMap<usize, (Epoch, Revision)>,
    /// The origin epochs of all coordination states so far.
    origins: BTreeSet<Epoch>,
    /// The hosts that were absent when the newest state began, and have not received it since.
    latecomers: BTreeSet<usize>,
    /// The start count of each host when a grant began. A state begins before any agent publishes it, and a host that
    /// restarts in between has lost it.
    starts: BTreeMap<Epoch, Vec<u64>>,
    /// The highest token of each exclusive name, and its session.
    tokens: BTreeMap<Path, (Token, SessionId)>,
    /// The lock that each client believes it holds.
    held_locks: BTreeMap<usize, HeldLock>,
    /// Coverage counters, which show that the run exercised coordination.
    pub coverage: CoordinationCoverage,
}

/// Coverage counters of coordination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CoordinationCoverage {
    /// Published changes.
    pub changes: u64,
    /// Locks granted to clients.
    pub locks: u64,
    /// Barriers passed.
    pub passed: u64,
    /// Sessions that expired.
    pub expired: u64,
    /// Times that the state was lost.
    pub lost: u64,
    /// Readers that resumed.
    pub resumed: u64,
}

/// A client's belief that it holds a lock.
#[derive(Clone, Debug)]
pub struct HeldLock {
    /// The path of the lock.
    pub path: Path,
    /// Its session.
    pub session: SessionId,
    /// The mode of the lock.
    pub mode: Mode,
    /// The token it was given.
    pub token: Token,
}

/// A reader of the change stream that moves from agent to agent.
#[derive(Clone, Debug, Default)]
pub struct ChangeReader {
    cursor: Option<(Epoch, Revision)>,
}

impl CoordinationChecker {
    /// Records that a node has quorum under this epoch.
    pub(super) fn on_grant(&mut self, epoch: Epoch, hosts: &[Host]) {
        self.starts.entry(epoch).or_insert_with(|| hosts.iter().map(|host| host.starts).collect());
    }
}

impl Checkers {
    /// Checks an update that an agent publishes to its subscribers: changes, or a notice that everything may have
    /// changed.
    pub(super) fn on_coordination(&mut self, time: Time, host: usize, hosts: &[Host], update: &Update) {
        let Update { origin, revision, changes } = update;
        let (origin, revision) = (*origin, *revision);
        self.on_origin(time, host, hosts, origin);
        let Some(changes) = changes else {
            self.coordination.positions.insert(host, (origin, revision));
            return;
        };
        if let Some(early) = changes.iter().find(|change| change.revision > revision) {
            return self.fail(time, "E1", format!("n{host} tells of {early:?}, but only {revision:?} is committed"));
        }
        let mut by_revision: BTreeMap<Revision, Vec<StateChange>> = BTreeMap::new();
        for change in changes.iter() {
            by_revision.entry(change.revision).or_default().push(change.clone());
        }
        for (revision, changes) in by_revision {
            self.on_revision(time, host, origin, revision, changes);
        }
    }

    /// S2: a new state begins only if a majority of the voters lost its memory.
    fn on_origin(&mut self, time: Time, host: usize, hosts: &[Host], origin: Epoch) {
        if origin == Epoch::default() {
            // The host has no state yet.
            return;
        }
        if self.coordination.origins.last() == Some(&origin) {
            self.coordination.latecomers.remove(&host);
        }
        if self.coordination.origins.contains(&origin) {
            return;
        }
        self.coordination.on_grant(origin, hosts);
        // A voter outside the view counts as lost: it was away for longer than voters keep their place.
        let view = hosts[host].node.as_ref().and_then(|node| node.view().view);
        let away = |number: usize| view.as_ref().is_some_and(|view| view.member(&crate::host::name(number)).is_none());
        if let Some(before) = self.coordination.origins.last() {
            let earlier_starts = &self.coordination.starts[before];
            let now = Now { at: Instant::ZERO, wall: WallTime(0) };
            let node = hosts[host].node.as_ref();
            let voters = node.map(|node| node.quorum_status(now).voters).unwrap_or_default();
            let voters: BTreeSet<NodeId> = voters.iter().map(|voter| voter.id).collect();
            // While the voters change, it is enough that a majority of one set lost its memory.
            let sets = node.and_then(|node| node.lease_voter_sets()).cloned().unwrap_or_default();
            // A voter whose data folder no longer exists is lost too.
            let remembers = |voter: &&NodeId| {
                let host = hosts.iter().position(|host| host.identity.id == **voter);
                host.is_some_and(|number| {
                    hosts[number].starts == earlier_starts[number]
                        && !away(number)
                        && !self.coordination.latecomers.contains(&number)
                })
            };
            let restarted = |set: &BTreeSet<NodeId>| set.len() - set.iter().filter(remembers).count();
            let is_lost = |set: &BTreeSet<NodeId>| restarted(set) >= majority(set.len());
            if !is_lost(&voters) && !sets.iter().any(is_lost) {
                let restarted = restarted(&voters);
                let message = format!(
                    "n{host} begins a new state with {origin} though {restarted} restarted or are away since {before}, of {} voters",
                    voters.len()
                );
                self.fail(time, "S2", message);
            }
            self.coordination.coverage.lost += 1;
        }
        self.coordination.origins.insert(origin);
        self.coordination.latecomers = (0..hosts.len()).filter(|number| away(*number)).collect();
    }

    /// S2 and E1: all agents publish the same history, each without gaps and in order.
    fn on_revision(&mut self, time: Time, host: usize, origin: Epoch, revision: Revision, changes: Vec<StateChange>) {
        let position = (origin, revision);
        match self.coordination.log.get(&position) {
            Some(known) if *known != changes => {
                let message = format!("n{host} tells {changes:?} of {position:?}, others told {known:?}");
                return self.fail(time, "S2", message);
            }
            Some(_) => {}
            None => {
                let is_expiry =
                    |change: &&StateChange| matches!(change.event, StateEvent::Ended { end: EndCause::Expired, .. });
                self.coordination.coverage.changes += changes.len() as u64;
                self.coordination.coverage.expired += changes.iter().filter(is_expiry).count() as u64;
                self.coordination.log.insert(position, changes);
            }
        }
        if let Some(before) = self.coordination.positions.insert(host, position).filter(|before| before.0 == origin) {
            if before >= position {
                return self.fail(time, "E1", format!("n{host} tells of {position:?} after {before:?}"));
            }
            let between = (std::ops::Bound::Excluded(before), std::ops::Bound::Excluded(position));
            if let Some((missed, _)) = self.coordination.log.range(between).next() {
                self.fail(time, "E1", format!("n{host} tells of {position:?} after {before:?}, without {missed:?}"));
            }
        }
    }

    /// S1: checks the grant of a lock to a client. `may_act` says whether another client still believes that it may act.
    pub fn on_lock_granted(&mut self, time: Time, client: usize, lock: HeldLock, may_act: impl Fn(usize) -> bool) {
        let HeldLock { path, session, mode, token } = &lock;
        self.coordination.coverage.locks += 1;
        if *mode == Mode::Exclusive {
            let (highest, holder) = self.coordination.tokens.entry(path.clone()).or_insert((*token, *session));
            if (*token, *session) != (*highest, *holder) && token <= highest {
                let message = format!("client {client} is granted {path} with {token}, after {highest} of {holder:?}");
                return self.fail(time, "S1", message);
            }
            (*highest, *holder) = (*token, *session);
        }
        self.check_lock(time, client, lock, may_act);
    }

    /// S1: all clients that believe they hold a lock must be able to share it, even if the state that granted it to one
    /// of them was lost.
    pub fn check_lock(&mut self, time: Time, client: usize, lock: HeldLock, may_act: impl Fn(usize) -> bool) {
        let is_rival =
            |(other, known): &(&usize, &HeldLock)| **other != client && known.path == lock.path && may_act(**other);
        let others: Vec<_> = self.coordination.held_locks.iter().filter(is_rival).collect();
        let fault = match lock.mode {
            Mode::Exclusive => others.first(),
            Mode::Shared => others.iter().find(|(_, known)| known.mode != Mode::Shared),
            Mode::Counted(limit) => others.first().filter(|_| others.len() >= limit as usize),
        };
        if let Some((other, known)) = fault {
            let message = format!("client {client} holds {lock:?} while client {other} holds {known:?}");
            self.fail(time, "S1", message);
        }
        self.coordination.held_locks.insert(client, lock);
    }

    /// Records that a client no longer believes that it holds a lock.
    pub fn forget_lock(&mut self, client: usize) {
        self.coordination.held_locks.remove(&client);
    }

    /// Returns the lock that a client believes it holds.
    #[must_use]
    pub fn held_lock(&self, client: usize) -> Option<&HeldLock> {
        self.coordination.held_locks.get(&client)
    }

    /// E1: a reader that resumes on a host gets all changes since its cursor, and none twice.
    pub fn resume_changes(&mut self, time: Time, reader: &mut ChangeReader, host: &Host) {
        let Some(node) = &host.node else { return };
        let Some((state, _)) = node.coordination_state().filter(|(state, committed)| state.revision() <= *committed)
        else {
            return;
        };
        let head = (state.origin(), state.revision());
        // A seat shows only state that the next seat will have too.
        if host.site.as_ref().is_some_and(|site| site.gate.stored_log().is_none_or(|stored| stored < head)) {
            return;
        }
        let replayed = reader.cursor.and_then(|(origin, revision)| node.changes_after(origin, revision));
        if let (Some(replayed), Some(cursor)) =
            (replayed, reader.cursor.filter(|cursor| cursor.0 == head.0 && cursor.1 <= head.1))
        {
            self.coordination.coverage.resumed += 1;
            let between = (std::ops::Bound::Excluded(cursor), std::ops::Bound::Included(head));
            let mut by_revision: BTreeMap<Revision, Vec<StateChange>> = BTreeMap::new();
            for change in replayed {
                by_revision.entry(change.revision).or_default().push(change.clone());
            }
            let published = self.coordination.log.range(between);
            let missed =
                published.map(|((_, revision), _)| *revision).find(|revision| !by_revision.contains_key(revision));
            if let Some(missed) = missed {
                let message = format!("a reader at n{} with {cursor:?} is not told of {missed:?}", host.number);
                self.fail(time, "E1", message);
            }
            // Changes from before the first fully committed copy were not published, but the reader gets them.
            for (revision, changes) in by_revision {
                let known = self.coordination.log.entry((head.0, revision)).or_insert_with(|| changes.clone());
                if *known != changes {
                    let message =
                        format!("a reader at n{} is told {changes:?} of {revision:?}, not {known:?}", host.number);
                    return self.fail(time, "E1", message);
                }
            }
        }
        let ahead = reader.cursor.is_some_and(|cursor| cursor.0 == head.0 && cursor.1 > head.1);
        if !ahead {
            reader.cursor = Some(head);
        }
    }
}
