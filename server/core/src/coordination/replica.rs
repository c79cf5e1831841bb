//! A replica of the coordination state. Committed entries are applied, others wait in the log. The primary applies each
//! entry at once, since it decides by its own log, and holds back all results until the entry is committed.

use alloc::{sync::Arc, vec::Vec};

use super::{
    history::History,
    log::Log,
    request_ids::{MAX_REQUEST_IDS, RequestIds},
    state::{Applied, BarrierStep, Record, State, StateEvent, call_digest},
    timers::{TimerKey, Timers},
};
use crate::{
    settings::Limits,
    types::{Epoch, Instant, Revision},
    wire::{BarrierTimer, Begin, Denial, Entry, EntryKind, Head, LimitKind, Request},
};

/// One node's copy of the log, and the state that results from it.
#[derive(Clone, Hash, Debug)]
pub struct Replica {
    pub state: State,
    pub log: Log,
    /// The last revision that a majority is known to have.
    pub committed: Revision,
    pub timers: Timers,
    pub history: History,
    pub request_ids: RequestIds,
    /// Whether watchers do not know yet that the replica was replaced.
    pub replaced: bool,
}

impl Replica {
    /// A replica that begins with a state.
    pub fn new(state: State, committed: Revision) -> Self {
        let (revision, epoch) = (state.revision(), state.epoch());
        Self {
            log: Log::after(revision, epoch),
            history: History::after(revision),
            committed,
            timers: Timers::default(),
            request_ids: RequestIds::default(),
            replaced: true,
            state,
        }
    }

    /// Returns the replica as records, each timer with its remaining time.
    pub fn records(&self, now: Instant) -> Vec<Record> {
        self.state.records().chain(self.timers.remaining_times(now).map(Record::Clock)).collect()
    }

    /// Returns how far the replica goes.
    pub fn head(&self) -> Head {
        let (end, epoch) = self.log.end();
        Head {
            origin: self.state.origin(),
            epoch,
            end,
            committed: self.committed,
            applied: self.state.revision(),
            begin: self.latest_begin(),
        }
    }

    /// Returns the first entry of the latest epoch in the log.
    fn latest_begin(&self) -> Option<Begin> {
        let (mut revision, applied) = (self.log.end().0, self.state.revision());
        while revision > applied {
            if let Some(EntryKind::Begin(begin)) = self.log.get(revision).map(|entry| &entry.kind) {
                return Some(begin.clone());
            }
            revision = Revision(revision.0 - 1);
        }
        self.state.begin().cloned()
    }

    /// The epoch whose log this replica follows. The log contains the first entry of that epoch.
    pub fn log_epoch(&self) -> Epoch {
        self.log.end().1
    }

    /// Takes an entry from the primary. Known entries stay, and a diverging tail is removed. Returns false if the
    /// diverging part is already applied.
    pub fn append(&mut self, entry: &Arc<Entry>) -> bool {
        match self.log.get(entry.revision) {
            Some(known) if known.epoch == entry.epoch => return true,
            Some(_) if entry.revision <= self.state.revision() => return false,
            Some(_) => self.log.truncate(Revision(entry.revision.0 - 1)),
            None => {}
        }
        if entry.revision == self.log.end().0.next() {
            self.log.push(entry.clone());
        }
        true
    }

    /// Applies and returns the next committed entry, if any.
    pub fn apply_next(&mut self, now: Instant) -> Option<(Arc<Entry>, Applied)> {
        let revision = self.state.revision().next();
        let entry = self.log.get(revision).filter(|_| revision <= self.committed).cloned()?;
        let applied = self.apply(now, &entry, None);
        Some((entry, applied))
    }

    /// Refuses a retry that its session could mistake for a new request (C6).
    pub fn check_request_id(&self, request: &Request) -> Result<(), Denial> {
        match self.state.digest_if_new(request) {
            Some(digest) if self.request_ids.contains(digest) => Err(Denial::Forgotten),
            Some(_) if self.request_ids.len() >= MAX_REQUEST_IDS && !request.act.only_keeps_or_releases() => {
                Err(Denial::Limit { what: LimitKind::Requests, limit: MAX_REQUEST_IDS as u64 })
            }
            _ => Ok(()),
        }
    }

    /// Tries an entry at the primary. Appends it to the log unless it is refused.
    pub fn propose(&mut self, now: Instant, epoch: Epoch, kind: EntryKind, limits: &Limits) -> (Arc<Entry>, Applied) {
        let entry = Arc::new(Entry { revision: self.log.end().0.next(), epoch, kind });
        let applied = self.apply(now, &entry, Some(limits));
        if applied.outcome.is_ok() {
            self.log.push(entry.clone());
            self.log.prune(self.committed);
        }
        (entry, applied)
    }

    /// Applies the whole log, committed or not, at a new primary.
    pub fn apply_all(&mut self, now: Instant) -> Vec<(Arc<Entry>, Applied)> {
        let mut results = Vec::new();
        while let Some(entry) = self.log.get(self.state.revision().next()).cloned() {
            let applied = self.apply(now, &entry, None);
            results.push((entry, applied));
        }
        results
    }

    fn apply(&mut self, now: Instant, entry: &Entry, limits: Option<&Limits>) -> Applied {
        let applied = self.state.apply(entry, limits);
        if matches!(entry.kind, EntryKind::Begin(_)) {
            self.timers.resume(now);
        }
        if let Some(digest) = applied.dropped_request {
            self.request_ids.insert(now, digest);
            self.request_ids.expire(now);
        }
        for clock in &applied.clocks {
            self.timers.start(now, clock.clone());
        }
        for change in &applied.changes {
            if let StateEvent::Barrier { path, step: BarrierStep::Released(result), .. } = &change.event {
                let calls = result
                    .participants()
                    .iter()
                    .filter_map(|passed| call_digest(path, &passed.name, passed.call.as_ref()));
                calls.for_each(|digest| self.request_ids.insert(now, digest));
            }
            match &change.event {
                StateEvent::Ended { session, .. } => self.timers.stop(&TimerKey::Session(*session)),
                StateEvent::Barrier { path, generation, step: BarrierStep::Released(_) | BarrierStep::Aborted(_) } => {
                    for timer in [BarrierTimer::Deadline, BarrierTimer::LastCall, BarrierTimer::Unused] {
                        if !self.state.awaits_barrier_timer(path, *generation, timer) {
                            self.timers.stop(&TimerKey::Barrier(path.clone(), *generation, timer));
                        }
                    }
                }
                _ => {}
            }
        }
        applied
    }

    /// Returns the entry for an expired timer, unless the timer is obsolete.
    pub fn expiry_entry(&self, key: TimerKey) -> Option<EntryKind> {
        match key {
            TimerKey::Session(id) => self.state.session(id).map(|_| EntryKind::Expire(id)),
            TimerKey::Reservation(path, since) => {
                let delayed = self.state.name(path.as_str()).and_then(|name| name.reservation);
                delayed.filter(|delay| delay.since == since).map(|_| EntryKind::ReservationExpired { path, since })
            }
            TimerKey::Barrier(path, generation, timer) => {
                let is_awaited = self.state.awaits_barrier_timer(&path, generation, timer);
                is_awaited.then_some(EntryKind::BarrierTimedOut { path, generation, timer })
            }
            TimerKey::HoldOff => self.state.is_held_off().then_some(EntryKind::LostSessionsExpired),
        }
    }

    /// Whether all applied entries are committed.
    pub fn is_committed(&self) -> bool {
        self.committed >= self.state.revision()
    }
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;

    use super::{Replica, State};
    use crate::{
        coordination::snapshot::OutgoingSnapshot,
        settings::Limits,
        types::{Duration, Epoch, Instant, NodeName, Path, Revision, Secret, SessionId},
        wire::{Act, Denial, Departure, Done, Entrance, Entry, EntryKind, Opening, Parties, Plan, Request},
    };

    #[test]
    fn c6_retry_is_refused_for_a_while_after_its_response_was_dropped() {
        let (mut replica, node, secret) =
            (Replica::new(State::new(Epoch(1), false), Revision(0)), NodeName::lowest(), Secret([7; 16]));
        let mut run = |request: Request| {
            replica.check_request_id(&request).unwrap();
            let kind = EntryKind::Request { from: (node.clone(), 0), request };
            replica.propose(Instant::ZERO, Epoch(1), kind, &Limits::default()).1.outcome.unwrap();
        };
        let (ttl, (label, group, client)) = (Duration::from_secs(600), <_>::default());
        let opening = Opening { ttl, secret, label, group, client, node: node.clone(), member: None };
        run(Request { session: None, id: None, act: Act::Open(opening), permission: None });
        let bind = |number: u32| Request {
            session: Some((SessionId { epoch: Epoch(1), number: 1 }, secret)),
            id: Some(alloc::format!("{number}").into()),
            act: Act::Bind { path: Path::new("a").unwrap(), value: [].into(), shared: false, expected: None },
            permission: None,
        };
        (0..70).map(bind).for_each(run);
        assert_eq!(
            [0, 69, 70].map(|number| replica.check_request_id(&bind(number))),
            [Err(Denial::Forgotten), Ok(()), Ok(())]
        );
        let (chunk, _) = OutgoingSnapshot::new(Instant::ZERO, Epoch(1), &replica).next_chunk(&replica.request_ids);
        assert_eq!((chunk.request_ids.len(), chunk.last), (6, true));
        for (seconds, is_refused) in [(89, true), (91, false)] {
            replica.request_ids.expire(Instant::ZERO + Duration::from_secs(seconds));
            assert_eq!(replica.check_request_id(&bind(0)).is_err(), is_refused);
        }
    }

    #[test]
    fn b2_retry_of_a_call_is_refused_after_its_barrier_has_dropped_the_result() {
        let (mut replica, node, secret) =
            (Replica::new(State::new(Epoch(1), false), Revision(0)), NodeName::lowest(), Secret([7; 16]));
        let mut run = |request: Request| {
            replica.check_request_id(&request)?;
            let kind = EntryKind::Request { from: (node.clone(), 0), request };
            replica.propose(Instant::ZERO, Epoch(1), kind, &Limits::default()).1.outcome
        };
        let mut call = |id: u32| {
            let (ttl, (label, group, client, participant, value)) = (Duration::from_secs(5), <_>::default());
            let opening = Opening { ttl, secret, label, group, client, node: node.clone(), member: None };
            let opened = run(Request { session: None, id: None, act: Act::Open(opening), permission: None });
            let Ok(Done::Opened { session, .. }) = opened else { panic!("{opened:?}") };
            let plan = Plan {
                parties: Parties::Count(1),
                double: false,
                departure: Departure::Abort,
                deadline: None,
                stays_open: false,
            };
            let (path, node, call) = (Path::new("b").unwrap(), node.clone(), Some(alloc::format!("{id}").into()));
            let act = Act::Enter(Entrance {
                path,
                plan,
                node,
                participant,
                generation: None,
                value,
                call,
                has_results: true,
            });
            run(Request { session: Some((session, secret)), id: Some("own".into()), act, permission: None })
        };
        (0..40).for_each(|id| drop(call(id).unwrap()));
        assert!(matches!(call(39), Ok(Done::Passed { generation: 40, .. })));
        assert_eq!(call(0), Err(Denial::Forgotten));
    }

    #[test]
    fn s2_a_member_applies_only_committed_entries() {
        let mut replica = Replica::new(State::default(), Revision(0));
        for revision in [1, 2].map(Revision) {
            assert!(replica.append(&Arc::new(Entry {
                revision,
                epoch: Epoch(1),
                kind: EntryKind::LostSessionsExpired
            })));
        }
        replica.committed = Revision(1);
        let mut next = || replica.apply_next(Instant::ZERO).map(|(entry, _)| entry.revision);
        assert_eq!([next(), next()], [Some(Revision(1)), None]);
    }
}
