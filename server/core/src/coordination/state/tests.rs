//! Tests of the coordination state: the effect of each kind of log entry.

mod barriers;

use alloc::{format, string::ToString, sync::Arc, vec, vec::Vec};

use super::super::timers::Timers;
use super::{Clock, EndCause, Record, State, StateChange, StateEvent};
use crate::{
    settings::Limits,
    types::{
        Boot, Duration, Epoch, Identity, Incarnation, Instant, NodeId, NodeName, Path, Revision, Secret, SessionId,
        Token, ViewId, service::UNTIL_FREED,
    },
    wire::{
        Act, Begin, Claim, Denial, Departure, Done, Entrance, Entry, EntryKind, LimitKind, Mode, NameKind, Opening,
        Participant, Parties, Plan, RangeKind, Request,
    },
};

const SECRET: Secret = Secret([7; 16]);

/// A state under test, with the output of the entries applied so far.
struct Fixture {
    state: State,
    limits: Limits,
    events: Vec<StateEvent>,
    clocks: Vec<Clock>,
}

fn path(text: &str) -> Path {
    Path::new(text).unwrap()
}

fn node(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn member(name: &str, zone: &str) -> Participant {
    let identity = Identity { name: node(name), id: NodeId::default(), boot: Boot::default() };
    Participant { identity, labels: vec![("zone".to_string(), zone.to_string())] }
}

fn begin(members: &[Participant]) -> EntryKind {
    let view = ViewId { incarnation: Incarnation(1), controller: node("n1") };
    EntryKind::Begin(Begin { view, members: members.into(), over: Duration::ZERO })
}

fn opening(ttl_secs: u64) -> Opening {
    let (ttl, label, client) = (Duration::from_secs(ttl_secs), Arc::from("test"), Arc::from("client"));
    Opening { ttl, secret: SECRET, label, group: "".into(), client, node: node("n1"), member: None }
}

impl Fixture {
    fn new() -> Self {
        Self::with_state(State::new(Epoch(1), false))
    }

    fn with_state(state: State) -> Self {
        let mut fixture = Self { state, limits: Limits::default(), events: vec![], clocks: vec![] };
        fixture.apply(begin(&[member("n1", "a"), member("n2", "b"), member("n3", "b")])).unwrap();
        fixture
    }

    fn apply(&mut self, kind: EntryKind) -> Result<Done, Denial> {
        let entry = Entry { revision: self.state.revision().next(), epoch: self.state.epoch(), kind };
        let before = self.state.clone();
        let mut follower = self.state.clone();
        let applied = self.state.apply(&entry, Some(&self.limits));
        if applied.outcome.is_ok() {
            follower.apply(&entry, None);
            assert_eq!(follower, self.state, "a member comes to the same");
            let mut restored = State::default();
            self.state.records().for_each(|record| restored.restore(record));
            assert_eq!(restored, self.state, "a snapshot has everything");
        } else {
            assert_eq!(before, self.state, "what is denied changes nothing");
        }
        self.events.extend(applied.changes.into_iter().map(|StateChange { event, .. }| event));
        self.clocks.extend(applied.clocks);
        applied.outcome
    }

    fn request(&mut self, session: Option<SessionId>, id: Option<&str>, act: Act) -> Result<Done, Denial> {
        let session = session.map(|session| (session, SECRET));
        let request = Request { session, id: id.map(Arc::from), act, permission: None };
        self.apply(EntryKind::Request { from: (node("n1"), 1), request })
    }

    fn open_in(&mut self, group: &str) -> SessionId {
        self.open_with(Opening { group: group.into(), ..opening(10) })
    }

    fn open_with(&mut self, opening: Opening) -> SessionId {
        match self.request(None, None, Act::Open(opening)) {
            Ok(Done::Opened { session, .. }) => session,
            other => panic!("{other:?}"),
        }
    }

    fn open(&mut self) -> SessionId {
        self.open_in("")
    }

    fn lock(&mut self, session: SessionId, mode: Mode, wait: bool) -> Result<Done, Denial> {
        self.request(Some(session), None, Act::Acquire(claim(mode, wait, Duration::ZERO)))
    }

    fn release(&mut self, session: SessionId) -> Result<Done, Denial> {
        self.request(Some(session), None, Act::Release { path: path("lock"), kind: NameKind::Lock, token: None })
    }

    fn enter(&mut self, session: SessionId, entrance: &Entrance) -> Result<Done, Denial> {
        self.request(Some(session), None, Act::Enter(entrance.clone()))
    }

    fn holders(&self) -> Vec<SessionId> {
        self.state.name("lock").map(|name| name.holders.keys().copied().collect()).unwrap_or_default()
    }
}

fn claim(mode: Mode, wait: bool, delay: Duration) -> Claim {
    Claim { path: path("lock"), kind: NameKind::Lock, mode, value: Arc::from([].as_slice()), wait, delay }
}

fn bind_bytes(text: &str, size: usize, expected: Option<Revision>) -> Act {
    Act::Bind { path: path(text), value: vec![0; size].into(), shared: false, expected }
}

fn entrance(parties: Parties) -> Entrance {
    let plan = Plan { parties, double: false, departure: Departure::Abort, deadline: None, stays_open: false };
    let (participant, generation, value, call) = <_>::default();
    Entrance { path: path("barrier"), plan, node: node("n1"), participant, generation, value, call, has_results: true }
}

fn token(done: Result<Done, Denial>) -> Token {
    match done {
        Ok(Done::Held { token }) => token,
        other => panic!("{other:?}"),
    }
}

#[test]
fn s1_a_lock_has_one_holder_and_the_queue_is_fair() {
    let mut fixture = Fixture::new();
    let (a, b, c) = (fixture.open(), fixture.open(), fixture.open());
    let first = token(fixture.lock(a, Mode::Exclusive, true));
    assert_eq!(token(fixture.lock(a, Mode::Exclusive, true)), first, "once more gives no other token");
    assert_eq!(fixture.lock(b, Mode::Exclusive, false), Err(Denial::Held { by: a }));
    assert_eq!(fixture.lock(b, Mode::Exclusive, true), Ok(Done::Queued { ahead: 0 }));
    assert_eq!(fixture.lock(c, Mode::Exclusive, true), Ok(Done::Queued { ahead: 1 }));
    assert_eq!(fixture.release(a), Ok(Done::Released));
    assert_eq!(fixture.holders(), [b]);
    let second = token(fixture.lock(b, Mode::Exclusive, true));
    assert!(second > first);
    assert_eq!(fixture.release(a), Err(Denial::NotHeld));
    fixture.apply(EntryKind::Expire(b)).unwrap();
    assert_eq!(fixture.holders(), [c]);
    assert!(token(fixture.lock(c, Mode::Exclusive, true)) > second);
}

#[test]
fn shared_waiter_does_not_overtake_exclusive_waiter() {
    let mut fixture = Fixture::new();
    let (a, b, c, d) = (fixture.open(), fixture.open(), fixture.open(), fixture.open());
    fixture.lock(a, Mode::Shared, true).unwrap();
    fixture.lock(b, Mode::Shared, true).unwrap();
    assert_eq!(fixture.lock(c, Mode::Exclusive, true), Ok(Done::Queued { ahead: 0 }));
    assert_eq!(fixture.lock(d, Mode::Shared, true), Ok(Done::Queued { ahead: 1 }));
    fixture.release(a).unwrap();
    fixture.release(b).unwrap();
    assert_eq!(fixture.holders(), [c]);
    fixture.release(c).unwrap();
    assert_eq!(fixture.holders(), [d]);
    assert_eq!(fixture.lock(d, Mode::Exclusive, true), Err(Denial::OtherMode { mode: Mode::Shared }));
}

#[test]
fn exclusive_waiter_leaving_unblocks_shared_waiters() {
    let mut fixture = Fixture::new();
    let (a, b, c) = (fixture.open(), fixture.open(), fixture.open());
    fixture.lock(a, Mode::Shared, true).unwrap();
    fixture.lock(b, Mode::Exclusive, true).unwrap();
    fixture.lock(c, Mode::Shared, true).unwrap();
    fixture.release(b).unwrap();
    assert_eq!(fixture.holders(), [a, c]);
}

#[test]
fn counted_lock_limits_its_holders() {
    let mut fixture = Fixture::new();
    let sessions: Vec<_> = (0..3).map(|_| fixture.open()).collect();
    for session in &sessions {
        fixture.lock(*session, Mode::Counted(2), true).unwrap();
    }
    assert_eq!(fixture.holders(), sessions[..2]);
    let late = fixture.open();
    assert_eq!(fixture.lock(late, Mode::Counted(3), true), Err(Denial::OtherMode { mode: Mode::Counted(2) }));
    fixture.release(sessions[0]).unwrap();
    assert_eq!(fixture.holders(), sessions[1..]);
}

#[test]
fn delay_reserves_lock_only_after_unclean_end() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open(), fixture.open());
    let delay = Duration::from_secs(5);
    fixture.request(Some(a), None, Act::Acquire(claim(Mode::Exclusive, true, delay))).unwrap();
    fixture.apply(EntryKind::Expire(a)).unwrap();
    let since = fixture.state.revision();
    assert_eq!(fixture.clocks.last(), Some(&Clock::Delay(path("lock"), since, delay)));
    assert_eq!(fixture.lock(b, Mode::Exclusive, false), Err(Denial::Delayed));
    fixture.request(Some(b), None, Act::Acquire(claim(Mode::Exclusive, true, delay))).unwrap();
    assert_eq!(fixture.holders(), []);
    fixture.apply(EntryKind::ReservationExpired { path: path("lock"), since: Revision(1) }).unwrap();
    assert_eq!(fixture.holders(), [], "of another time");
    fixture.apply(EntryKind::ReservationExpired { path: path("lock"), since }).unwrap();
    assert_eq!(fixture.holders(), [b]);
    let c = fixture.open();
    fixture.request(Some(b), None, Act::Close).unwrap();
    assert!(matches!(fixture.lock(c, Mode::Exclusive, false), Ok(Done::Held { .. })));
}

#[test]
fn s1_only_the_ended_holder_can_end_its_reservation() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open(), fixture.open());
    let claim = claim(Mode::Exclusive, true, Duration::from_secs(5));
    let held = token(fixture.request(Some(a), None, Act::Acquire(claim.clone())));
    fixture.request(Some(b), None, Act::Acquire(claim.clone())).unwrap();
    let ended = |token| Act::HolderEnded { path: path("lock"), token };
    let earlier = Token { counter: held.counter - 1, ..held };
    assert_eq!(fixture.request(Some(a), None, ended(earlier)), Err(Denial::NotHeld), "of another holder");
    fixture.apply(EntryKind::Expire(a)).unwrap();
    assert_eq!(fixture.request(Some(a), None, ended(earlier)), Err(Denial::NotHeld), "of another holder");
    let session = Some((a, Secret([9; 16])));
    let request = Request { session, id: None, act: ended(held), permission: None };
    let outcome = fixture.apply(EntryKind::Request { from: (node("n1"), 0), request });
    assert_eq!(outcome, Err(Denial::NotHeld), "of another session");
    assert_eq!(fixture.holders(), []);
    assert_eq!(fixture.request(Some(a), None, ended(held)), Ok(Done::Released));
    assert_eq!(fixture.holders(), [b], "though the delay is not over");

    let held = token(fixture.request(Some(b), None, Act::Acquire(claim)));
    assert_eq!(fixture.request(Some(b), None, ended(held)), Ok(Done::Released), "its session lives");
    assert_eq!(fixture.holders(), []);
}

#[test]
fn s1_a_delay_counts_from_when_a_lost_member_could_act_last() {
    let mut fixture = Fixture::new();
    let lost = member("n3", "b").identity;
    let delay = Duration::from_secs(2);
    for (inactive_for, remaining) in [(500, Some(1500)), (2500, None)] {
        let session = fixture.open_with(Opening { node: lost.name.clone(), member: Some(lost.clone()), ..opening(10) });
        fixture.request(Some(session), None, Act::Acquire(claim(Mode::Exclusive, true, delay))).unwrap();
        let EntryKind::Begin(base) = begin(&[member("n1", "a"), member("n2", "b")]) else { panic!("no beginning") };
        fixture.apply(EntryKind::Begin(Begin { over: Duration::from_millis(inactive_for), ..base })).unwrap();
        let delayed = fixture.state.name("lock").and_then(|name| name.reservation);
        assert_eq!(delayed.map(|delay| delay.time), remaining.map(Duration::from_millis));
        if let Some(delay) = delayed {
            fixture.apply(EntryKind::ReservationExpired { path: path("lock"), since: delay.since }).unwrap();
        }
    }
}

#[test]
fn with_manual_failover_only_an_operator_frees_the_name_of_a_lost_instance() {
    let mut fixture = Fixture::new();
    let lost = member("n3", "b").identity;
    let claim = claim(Mode::Exclusive, true, UNTIL_FREED);
    let client = fixture.open();
    let denied = fixture.request(Some(client), None, Act::Acquire(claim.clone()));
    assert_eq!(denied, Err(Denial::OutOfRange(RangeKind::Delay)), "not for clients");
    let session =
        fixture.open_with(Opening { client: "agent n3".into(), node: node("n3"), member: Some(lost), ..opening(5) });
    fixture.request(Some(session), None, Act::Acquire(claim)).unwrap();
    fixture.apply(begin(&[member("n1", "a"), member("n2", "b")])).unwrap();
    let mut timers = Timers::default();
    let clock = fixture.clocks.last().cloned().unwrap();
    timers.start(Instant::ZERO + Duration::from_secs(1 << 30), clock);
    assert_eq!(timers.pop_due(Instant::ZERO + Duration::from_secs(1 << 33)), None);
    let next = fixture.open();
    assert_eq!(fixture.lock(next, Mode::Exclusive, true), Ok(Done::Queued { ahead: 0 }));
    assert_eq!(fixture.holders(), []);
    fixture.request(None, None, Act::EndReservation { path: Some(path("lock")) }).unwrap();
    assert_eq!(fixture.holders(), [next]);
}

#[test]
fn s1_no_name_is_granted_during_hold_off() {
    let mut fixture = Fixture::with_state(State::new(Epoch(1), true));
    let (a, b) = (fixture.open(), fixture.open());
    for mode in [Mode::Exclusive, Mode::Shared, Mode::Counted(2)] {
        assert_eq!(fixture.lock(a, mode, false), Err(Denial::Delayed));
    }
    let bind = |shared| Act::Bind { path: path("x"), value: (*b"1").as_slice().into(), shared, expected: None };
    assert_eq!(fixture.request(Some(a), None, bind(false)), Err(Denial::Delayed));
    assert_eq!(fixture.request(Some(a), None, bind(true)), Err(Denial::Delayed));
    // Waiting sessions queue, and a session that leaves the queue does not free the name.
    assert_eq!(fixture.lock(a, Mode::Exclusive, true), Ok(Done::Queued { ahead: 0 }));
    assert_eq!(fixture.lock(b, Mode::Exclusive, true), Ok(Done::Queued { ahead: 1 }));
    fixture.release(a).unwrap();
    assert_eq!(fixture.holders(), []);
    fixture.apply(EntryKind::LostSessionsExpired).unwrap();
    assert_eq!(fixture.holders(), [b]);
    assert!(fixture.request(Some(a), None, bind(true)).is_ok());
}

#[test]
fn a_binding_changes_only_from_the_revision_expected() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open(), fixture.open());
    let bind = |value: &[u8], expected| Act::Bind { path: path("x"), value: value.into(), shared: false, expected };
    let Ok(Done::Bound { token, modified }) = fixture.request(Some(a), None, bind(b"1", Some(Revision(0)))) else {
        panic!()
    };
    assert_eq!(fixture.request(Some(a), None, bind(b"2", Some(Revision(0)))), Err(Denial::Changed { modified }));
    let again = fixture.request(Some(a), None, bind(b"2", Some(modified)));
    assert!(matches!(again, Ok(Done::Bound { token: same, modified: later }) if same == token && later > modified));
    assert_eq!(fixture.request(Some(b), None, bind(b"3", None)), Err(Denial::Held { by: a }));
    let acquire = Act::Acquire(Claim { path: path("x"), ..claim(Mode::Exclusive, true, Duration::ZERO) });
    assert_eq!(fixture.request(Some(b), None, acquire), Err(Denial::OtherKind { kind: NameKind::Binding }));
    fixture.request(Some(a), None, Act::Close).unwrap();
    assert_eq!(fixture.state.name("x"), None);
    assert!(matches!(fixture.request(Some(b), None, bind(b"3", Some(Revision(0)))), Ok(Done::Bound { .. })));
}

#[test]
fn request_with_id_is_idempotent() {
    let mut fixture = Fixture::new();
    let a = fixture.open();
    let bind = |text: &str| bind_bytes(text, 0, Some(Revision(0)));
    let first = fixture.request(Some(a), Some("one"), bind("x"));
    assert!(first.is_ok());
    assert_eq!(fixture.request(Some(a), Some("one"), bind("x")), first);
    assert_eq!(fixture.request(Some(a), Some("one"), bind("y")), Err(Denial::OtherRequest));
    assert!(matches!(fixture.request(Some(a), Some("two"), bind("x")), Err(Denial::Changed { .. })));
    let acquire = || Act::Acquire(claim(Mode::Exclusive, true, Duration::ZERO));
    let held = fixture.request(Some(a), Some("three"), acquire()).unwrap();
    fixture.release(a).unwrap();
    assert_eq!(fixture.request(Some(a), Some("three"), acquire()), Ok(held), "a late replica takes nothing");
    assert_eq!(fixture.holders(), []);
}

#[test]
fn request_without_valid_session_is_denied() {
    let mut fixture = Fixture::new();
    let a = fixture.open();
    assert_eq!(fixture.request(None, None, Act::Renew), Err(Denial::NoSession));
    let request = Request { session: Some((a, Secret([0; 16]))), id: None, act: Act::Close, permission: None };
    let kind = EntryKind::Request { from: (node("n1"), 1), request };
    assert_eq!(fixture.apply(kind), Err(Denial::WrongSecret));
    let later = SessionId { epoch: Epoch(1), number: 999 };
    assert_eq!(fixture.request(Some(later), None, Act::Renew), Err(Denial::UnknownSession));
    fixture.request(Some(a), None, Act::Close).unwrap();
    assert_eq!(fixture.request(Some(a), None, Act::Renew), Err(Denial::SessionEnded));
    assert_eq!(fixture.request(Some(a), None, Act::Close), Ok(Done::Closed), "closing is safe to repeat");
    let mut later = State::new(Epoch(5), false);
    later.revision = Revision(10);
    assert_eq!(later.check_session(a, SECRET), Err(Denial::SessionLost));
}

#[test]
fn s1_a_session_that_an_operator_ends_leaves_its_names_reserved() {
    let mut fixture = Fixture::new();
    let (a, b) = (fixture.open(), fixture.open());
    let end = |session, at_once| Act::EndSession { session, at_once };
    fixture.lock(a, Mode::Exclusive, true).unwrap();
    fixture.lock(b, Mode::Exclusive, true).unwrap();
    assert_eq!(fixture.request(None, None, end(a, false)), Ok(Done::Closed));
    assert!(matches!(fixture.events.last(), Some(StateEvent::Ended { end: EndCause::Ended, .. })));
    assert_eq!(fixture.holders(), [], "its client may still count on it");
    assert!(matches!(fixture.clocks.last(), Some(Clock::Delay(_, _, time)) if *time == Duration::from_secs(10)));
    assert_eq!(fixture.request(None, None, end(a, false)), Ok(Done::Closed), "it is safe to repeat");
    let free = |path| Act::EndReservation { path };
    assert_eq!(fixture.request(None, None, free(Some(path("other")))), Ok(Done::Released));
    assert_eq!(fixture.holders(), []);
    fixture.request(None, None, free(Some(path("lock")))).unwrap();
    assert_eq!(fixture.holders(), [b]);
    let c = fixture.open();
    fixture.lock(c, Mode::Exclusive, true).unwrap();
    fixture.request(None, None, end(b, true)).unwrap();
    assert_eq!(fixture.holders(), [c], "its client has surely ended");
    let unknown = SessionId { epoch: Epoch(1), number: 999 };
    assert_eq!(fixture.request(None, None, end(unknown, false)), Err(Denial::UnknownSession));
}

#[test]
fn operator_ends_hold_off_after_state_loss() {
    let mut fixture = Fixture::with_state(State::new(Epoch(5), true));
    let a = fixture.open();
    fixture.lock(a, Mode::Exclusive, true).unwrap();
    assert_eq!(fixture.holders(), []);
    let single = Act::EndReservation { path: Some(path("lock")) };
    assert_eq!(fixture.request(None, None, single), Err(Denial::Delayed), "all names are reserved, not one");
    fixture.request(None, None, Act::EndReservation { path: None }).unwrap();
    assert_eq!((fixture.holders(), fixture.state.is_held_off()), (vec![a], false));
    fixture.apply(EntryKind::LostSessionsExpired).unwrap();
    assert_eq!(fixture.holders(), [a]);
}

#[test]
fn l1_requests_over_a_limit_are_denied() {
    let limit = |kind, limit| Err(Denial::Limit { what: kind, limit });
    let mut fixture = Fixture::new();
    let (a, b, c) = (fixture.open(), fixture.open(), fixture.open());
    fixture.limits = Limits { queue: 1, client_sessions: 3, session_names: 2, value_bytes: 4, ..Limits::default() };
    fixture.lock(a, Mode::Exclusive, true).unwrap();
    fixture.lock(b, Mode::Exclusive, true).unwrap();
    assert_eq!(fixture.lock(c, Mode::Exclusive, true), limit(LimitKind::Queue, 1));
    let bind = |text: &str, size: usize| bind_bytes(text, size, None);
    assert_eq!(fixture.request(Some(c), None, bind("x", 5)), limit(LimitKind::ValueBytes, 4));
    fixture.request(Some(c), None, bind("x", 4)).unwrap();
    fixture.request(Some(c), None, bind("y", 4)).unwrap();
    assert_eq!(fixture.request(Some(c), None, bind("z", 4)), limit(LimitKind::SessionNames, 2));
    fixture.limits = Limits { participants: 3, ..Limits::default() };
    assert_eq!(
        fixture.enter(c, &entrance(Parties::Count(4))),
        limit(LimitKind::Participants, 3),
        "they could never come"
    );
    fixture.limits = Limits { client_sessions: 3, ..Limits::default() };
    assert_eq!(fixture.request(None, None, Act::Open(opening(1))), limit(LimitKind::ClientSessions, 3));
}

/// Restores many sessions with all kinds of holdings from their records. When all sessions have ended, nothing is left.
#[test]
fn state_round_trips_through_records_and_leaks_nothing() {
    let mut fixture = Fixture::new();
    let sessions: Vec<_> = (0..20).map(|n| fixture.open_in(if n % 2 == 0 { "g" } else { "" })).collect();
    for (n, session) in sessions.iter().enumerate() {
        fixture.lock(*session, Mode::Exclusive, true).unwrap();
        let bind =
            Act::Bind { path: path(&format!("name/{n}")), value: vec![1; n].into(), shared: true, expected: None };
        fixture.request(Some(*session), Some("bind"), bind).unwrap();
        if n % 2 == 0 {
            let group = entrance(Parties::Group { name: "g".into(), least: 15 });
            fixture.enter(*session, &group).unwrap();
        }
    }
    let records: Vec<Record> = fixture.state.records().collect();
    let mut restored = State::default();
    records.into_iter().for_each(|record| restored.restore(record));
    assert_eq!(restored, fixture.state);
    for session in sessions {
        fixture.apply(EntryKind::Expire(session)).unwrap();
    }
    assert_eq!((fixture.state.sizes(), fixture.state.bytes()), ((0, 0, 0), 0));
    assert!(matches!(fixture.events.last(), Some(StateEvent::Ended { end: EndCause::Expired, .. })));
}
