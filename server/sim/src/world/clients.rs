//! Simulated clients: programs with a session that take locks, bind names and meet at barriers, through any agent that
//! answers.
//!
//! A client has its own clock, by which it knows until when it may act. It gets each response from the agent that it
//! asked. If that agent dies, the client repeats the request at another agent, with the same id.

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::{
    Command, Event,
    coordination::{EndCause, Reply, WaitUntil},
    types::{Duration, Instant, Path, Secret, SessionId},
    wire::{Act, Answer, Claim, Denial, Done, Entrance, Mode, NameKind, Opening, Request},
};

use super::{SimEvent, World, entrances};
use crate::{check::HeldLock, host, rng::Rng};

/// Timeout after which a client repeats a request at another agent.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Time after which the clients turn to another barrier.
const BARRIER_TURN: Duration = Duration::from_secs(20);

/// All clients of a run.
#[derive(Clone, Debug)]
pub struct Clients {
    all: Vec<Client>,
    rng: Rng,
    /// The client that waits for each request, by the request's unique ticket.
    tickets: BTreeMap<u64, (usize, RequestKind)>,
    next_ticket: u64,
    /// Whether the clients begin no new work.
    is_stopping: bool,
    /// The kind of barrier with which the run begins.
    first_barrier: u64,
}

#[derive(Clone, Debug)]
struct Client {
    host: usize,
    clock_rate: f64,
    session: Option<LiveSession>,
    /// Its open request. It has one at a time, apart from renewals of its session.
    request: Option<OpenRequest>,
    /// The time until which it keeps its locks and names.
    hold_until: Instant,
    /// The time until which it is cut off from all agents.
    away_until: Instant,
    request_count: u64,
    /// Whether it has just entered the double barrier.
    is_inside: bool,
    /// A call without a session whose agent did not answer. It is repeated under a new session.
    unanswered_call: Option<Entrance>,
}

#[derive(Clone, Debug)]
struct LiveSession {
    id: SessionId,
    secret: Secret,
    ttl: Duration,
    /// The time until which the client may act.
    deadline: Instant,
    renewed_at: Instant,
}

#[derive(Clone, Debug)]
struct OpenRequest {
    ticket: u64,
    act: Act,
    id: Arc<str>,
    sent_at: Instant,
}

/// The kind of a request, and its time by the client's clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RequestKind {
    Renewal(Instant, SessionId),
    Operation(Instant, Option<SessionId>),
}

/// An event for a client.
#[derive(Clone, Debug)]
pub(super) enum ClientEvent {
    /// The client acts.
    Act,
    /// The client receives a reply.
    Reply(u64, Reply),
}

impl Clients {
    /// Returns an empty set of clients.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let rng = Rng::new(seed ^ 0xc11e_0715);
        Self {
            all: Vec::new(),
            rng,
            tickets: BTreeMap::new(),
            next_ticket: 0,
            is_stopping: false,
            first_barrier: seed % 6,
        }
    }

    /// Returns the number of clients with an open request.
    #[must_use]
    pub fn busy(&self) -> usize {
        self.all.iter().filter(|client| client.request.is_some()).count()
    }
}

pub(super) fn path(text: &str) -> Path {
    Path::new(text).unwrap_or_else(|error| panic!("{error}"))
}

impl World {
    /// Starts `count` clients.
    pub fn start_clients(&mut self, count: usize) {
        for number in 0..count {
            let rate = 0.99 + self.clients.rng.below(2001) as f64 / 100_000.0;
            let host = self.clients.rng.below(self.hosts.len());
            let (session, open, until, away) = (None, None, Instant::ZERO, Instant::ZERO);
            self.clients.all.push(Client {
                host,
                clock_rate: rate,
                session,
                request: open,
                hold_until: until,
                away_until: away,
                request_count: 0,
                is_inside: false,
                unanswered_call: None,
            });
            self.schedule_client(number);
        }
    }

    /// Makes the clients finish their current work, and begin no more.
    pub fn stop_clients(&mut self) {
        self.clients.is_stopping = true;
    }

    fn schedule_client(&mut self, client: usize) {
        let pause = self.clients.rng.duration(Duration::from_millis(20), Duration::from_millis(400));
        self.schedule(self.time + pause, SimEvent::Client(client, ClientEvent::Act));
    }

    /// The time by a client's clock.
    fn client_time(&self, client: usize) -> Instant {
        Instant::from_nanos((self.time.as_nanos() as f64 * self.clients.all[client].clock_rate) as u64)
    }

    pub(super) fn on_client_event(&mut self, client: usize, event: ClientEvent) {
        match event {
            ClientEvent::Act => {
                self.step_client(client);
                self.schedule_client(client);
            }
            ClientEvent::Reply(ticket, reply) => self.on_reply(client, ticket, reply),
        }
    }

    /// Delivers an agent's reply to a request.
    pub(super) fn deliver_reply(&mut self, ticket: u64, reply: Reply) {
        if let Some((client, _)) = self.clients.tickets.get(&ticket) {
            let (client, delay) =
                (*client, self.clients.rng.duration(Duration::from_micros(20), Duration::from_millis(2)));
            self.schedule(self.time + delay, SimEvent::Client(client, ClientEvent::Reply(ticket, reply)));
        }
    }

    fn step_client(&mut self, number: usize) {
        let now = self.client_time(number);
        if self.is_away(number) {
            return;
        }
        let expired = |own_session: &LiveSession| own_session.deadline + own_session.ttl * 3 < now;
        if self.clients.all[number].session.as_ref().is_some_and(expired) && self.clients.rng.chance(0.2) {
            // The session has been silent for long: the client opens a new one.
            self.lose_session(number);
        }
        self.retry_on_timeout(number, now);
        if self.clients.is_stopping {
            self.cancel_and_close(number, now);
        }
        let client = &self.clients.all[number];
        if let Some(own_session) = &client.session
            && now.since(own_session.renewed_at) > own_session.ttl / 3
        {
            self.renew(number, now);
        }
        let client = &self.clients.all[number];
        if client.request.is_some() {
            return;
        }
        if let Some(act) = self.next_act(number, now) {
            let count = &mut self.clients.all[number].request_count;
            *count += 1;
            let id: Arc<str> = format!("c{number}-{count}").into();
            self.start_request(number, act, id, now);
        }
    }

    /// Cancels a request that waits for other clients, because those may have gone, and closes the session.
    fn cancel_and_close(&mut self, number: usize, now: Instant) {
        let waits = |open: &mut OpenRequest| !matches!(open.act, Act::Close | Act::Open(_) | Act::Release { .. });
        let client = &mut self.clients.all[number];
        if let Some(open) = client.request.take_if(waits) {
            self.clients.tickets.remove(&open.ticket);
            let host = client.host;
            self.handle(host, Event::Command(Command::Cancel { caller_id: open.ticket }));
            let id: Arc<str> = format!("{}-close", open.id).into();
            self.start_request(number, Act::Close, id, now);
        }
    }

    /// Repeats a request that has timed out at another agent, with the same id.
    fn retry_on_timeout(&mut self, number: usize, now: Instant) {
        let client = &mut self.clients.all[number];
        let down = self.hosts[client.host].node.is_none();
        let late = |open: &OpenRequest| now.since(open.sent_at) > REQUEST_TIMEOUT;
        if down || client.request.as_ref().is_some_and(late) {
            let old = client.host;
            client.host = self.clients.rng.below(self.hosts.len());
            if let Some(open) = client.request.take() {
                self.clients.tickets.remove(&open.ticket);
                self.handle(old, Event::Command(Command::Cancel { caller_id: open.ticket }));
                match open.act {
                    Act::Enter(entrance) if entrance.call.is_some() => {
                        self.lose_session(number);
                        self.clients.all[number].unanswered_call = Some(entrance);
                    }
                    act => self.start_request(number, act, open.id, now),
                }
            }
        }
    }

    fn renew(&mut self, number: usize, now: Instant) {
        let Some(own_session) = &mut self.clients.all[number].session else { return };
        own_session.renewed_at = now;
        let kind = RequestKind::Renewal(now, own_session.id);
        self.send_request(number, Act::Renew, None, WaitUntil::Answer, kind);
    }

    fn start_request(&mut self, number: usize, act: Act, id: Arc<str>, now: Instant) {
        if matches!(act, Act::Release { .. } | Act::Close) {
            self.check.forget_lock(number);
        }
        let wait = if matches!(act, Act::Acquire(_)) { WaitUntil::Lost } else { WaitUntil::Granted };
        let session = self.clients.all[number].session.as_ref().map(|own_session| own_session.id);
        let kind = RequestKind::Operation(now, session);
        let ticket = self.send_request(number, act.clone(), Some(id.clone()), wait, kind);
        // The agent may have answered within the call.
        self.clients.all[number].request = Some(OpenRequest { ticket, act, id, sent_at: now });
    }

    fn send_request(
        &mut self,
        number: usize,
        act: Act,
        id: Option<Arc<str>>,
        wait: WaitUntil,
        kind: RequestKind,
    ) -> u64 {
        self.clients.next_ticket += 1;
        let ticket = self.clients.next_ticket;
        self.clients.tickets.insert(ticket, (number, kind));
        let client = &self.clients.all[number];
        let session = client.session.as_ref().map(|own_session| (own_session.id, own_session.secret));
        let host = client.host;
        let request = Request { session, id, permission: self.permission(ticket, host, &act), act };
        self.handle(host, Event::Command(Command::Coordinate { caller_id: ticket, request, wait_for: wait }));
        ticket
    }

    /// Chooses the next action of a client.
    fn next_act(&mut self, number: usize, now: Instant) -> Option<Act> {
        let held = self.check.held_lock(number).cloned();
        let client = &self.clients.all[number];
        let node = host::name(client.host);
        let Some(own_session) = &client.session else {
            let rng = &mut self.clients.rng;
            let ttl = *rng.pick(&[Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(6)]);
            let secret = Secret((u128::from(rng.next_u64()) | 1).to_be_bytes());
            let group = if rng.chance(0.5) { "group".into() } else { "".into() };
            let client = format!("client{number}").into();
            let opening = Opening { ttl, secret, label: "sim".into(), group, client, node, member: None };
            return (!self.clients.is_stopping).then_some(Act::Open(opening));
        };
        let (may_act, until) = (now < own_session.deadline, client.hold_until);
        if let Some(lock) = held {
            let token = Some(lock.token);
            return (now > until && may_act).then_some(Act::Release { path: lock.path, kind: NameKind::Lock, token });
        }
        if self.clients.is_stopping {
            return Some(Act::Close);
        }
        // All clients use one barrier for a while, so that they meet.
        let barrier = self.clients.first_barrier + self.time.as_nanos() / BARRIER_TURN.as_nanos() as u64;
        let (session, count) = (own_session.id, client.request_count);
        if let Some(entrance) = self.clients.all[number].unanswered_call.take() {
            return Some(Act::Enter(Entrance { node, ..entrance }));
        }
        let rng = &mut self.clients.rng;
        if std::mem::take(&mut self.clients.all[number].is_inside) && rng.chance(0.8) {
            return Some(Act::Leave { path: path("double") });
        }
        let name = path(&format!("name{}", rng.below(4)));
        Some(match rng.below(100) {
            0..40 => Act::Acquire(self.draw_claim()),
            40..52 => {
                let value = rng.next_u64().to_be_bytes().as_slice().into();
                Act::Bind { path: name, value, shared: false, expected: None }
            }
            52..60 => Act::Unbind { path: name, expected: None },
            60..90 => {
                let mut entrance = entrances::entrance(barrier, number, count, node);
                let knows_generation = entrance.call.is_none() && rng.chance(0.5);
                entrance.generation =
                    self.check.barriers.next_generation(session, &entrance.path).filter(|_| knows_generation);
                Act::Enter(entrance)
            }
            90..94 => Act::Leave { path: path("double") },
            94..96 => Act::Abort { path: path("single"), reason: "for a reason".into() },
            96..98 => Act::Close,
            _ => {
                // The client dies silently, and a new one replaces it.
                self.lose_session(number);
                return None;
            }
        })
    }

    fn draw_claim(&mut self) -> Claim {
        let rng = &mut self.clients.rng;
        let (name, mode) = match rng.below(10) {
            0..6 => (format!("lock{}", rng.below(2)), Mode::Exclusive),
            6..8 => ("lock0".to_owned(), Mode::Shared),
            _ => ("pool".to_owned(), Mode::Counted(2)),
        };
        let delay = if rng.chance(0.3) { Duration::from_secs(1) } else { Duration::ZERO };
        let wait = rng.chance(0.8);
        Claim { path: path(&name), kind: NameKind::Lock, mode, value: (*b"sim").as_slice().into(), wait, delay }
    }

    fn lose_session(&mut self, number: usize) {
        self.check.forget_lock(number);
        let client = &mut self.clients.all[number];
        client.session = None;
        if let Some(open) = client.request.take() {
            self.clients.tickets.remove(&open.ticket);
        }
    }

    fn is_away(&self, number: usize) -> bool {
        self.client_time(number) < self.clients.all[number].away_until
    }

    fn on_reply(&mut self, number: usize, ticket: u64, reply: Reply) {
        if self.is_away(number) {
            // The request is lost in transit.
            return;
        }
        let Some((_, kind)) = self.clients.tickets.get(&ticket).copied() else { return };
        match reply {
            Reply::Answer(response) => self.on_response(number, ticket, kind, response),
            Reply::Lost(end) => {
                self.clients.tickets.remove(&ticket);
                let current = self.clients.all[number].session.as_ref().map(|own_session| own_session.id);
                if matches!(kind, RequestKind::Operation(_, session) if session != current) {
                    return;
                }
                self.log(|| format!("client {number} is told that it lost what it held: {end:?}"));
                if end == EndCause::Expired {
                    self.check_session_end(number);
                }
                self.check.forget_lock(number);
            }
        }
    }

    /// S1: a session does not end before its client knows that it may have ended.
    fn check_session_end(&mut self, number: usize) {
        let (now, client) = (self.client_time(number), &self.clients.all[number]);
        let closes = client.request.as_ref().is_some_and(|open| open.act == Act::Close);
        if let Some(own_session) = client.session.as_ref().filter(|_| !closes)
            && now < own_session.deadline
        {
            let message =
                format!("client {number} is told that its session {:?} is over, before its time", own_session.id);
            self.fail("S1", message);
        }
    }

    fn on_response(&mut self, number: usize, ticket: u64, kind: RequestKind, response: Answer) {
        let Answer { outcome, .. } = response;
        self.check_permission(ticket, &outcome);
        match kind {
            RequestKind::Renewal(sent, session) => {
                self.clients.tickets.remove(&ticket);
                if self.clients.all[number].session.as_ref().is_none_or(|own_session| own_session.id != session) {
                    return;
                }
                match outcome {
                    Ok(Done::Renewed { ttl }) => self.on_renewed(number, sent + ttl),
                    Ok(_) | Err(Denial::Uncertain | Denial::Limit { .. }) => {}
                    Err(denial) => self.on_denial(number, &denial),
                }
            }
            RequestKind::Operation(sent, _) => {
                let Some(open) = self.clients.all[number].request.take_if(|open| open.ticket == ticket) else {
                    self.clients.tickets.remove(&ticket);
                    return;
                };
                self.log(|| format!("client {number}: {:?} is answered {outcome:?}", open.act));
                let keeps = matches!((&outcome, &open.act), (Ok(Done::Held { .. }), Act::Acquire(_)));
                if !keeps {
                    self.clients.tickets.remove(&ticket);
                }
                if let (Act::Enter(entrance), RequestKind::Operation(_, Some(session))) = (&open.act, kind) {
                    match self.check.barriers.on_answer(session, entrance, &outcome) {
                        Ok(is_new) => self.check.coordination.coverage.passed += u64::from(is_new),
                        Err((invariant, fault)) => {
                            self.fail(invariant, format!("{fault}: {entrance:?} gets {outcome:?}"))
                        }
                    }
                    if entrance.call.is_some() && !matches!(outcome, Err(Denial::Uncertain | Denial::Outdated(_))) {
                        // The agent of a call answers the roll call, and closes its session at the end.
                        let (now, id) = (self.client_time(number), format!("{}+", open.id).into());
                        let act = if matches!(outcome, Ok(Done::Called { .. })) { open.act } else { Act::Close };
                        return self.start_request(number, act, id, now);
                    }
                }
                match outcome {
                    Ok(done) => self.on_success(number, sent, &open.act, &done),
                    Err(Denial::Uncertain | Denial::Outdated(_)) => {
                        let now = self.client_time(number);
                        self.start_request(number, open.act, open.id, now);
                    }
                    Err(denial) => {
                        self.check_still_held(number, &open.act, &denial);
                        self.on_denial(number, &denial);
                    }
                }
            }
        }
    }

    fn on_renewed(&mut self, number: usize, deadline: Instant) {
        let Some(own_session) = &mut self.clients.all[number].session else { return };
        own_session.deadline = own_session.deadline.max(deadline);
        if let Some(lock) = self.check.held_lock(number).cloned() {
            let is_active = self.active_clients();
            // The answer may have come too late for the client itself.
            if is_active[number] {
                self.check.check_lock(self.time, number, lock, |other| is_active[other]);
            }
        }
    }

    /// Returns for each client whether it believes that it may act.
    fn active_clients(&self) -> Vec<bool> {
        let is_active = |(number, client): (usize, &Client)| {
            client.session.as_ref().is_some_and(|own_session| self.client_time(number) < own_session.deadline)
        };
        self.clients.all.iter().enumerate().map(is_active).collect()
    }

    fn on_success(&mut self, number: usize, sent: Instant, act: &Act, done: &Done) {
        match (act, done) {
            (Act::Open(_), Done::Opened { session, secret, ttl }) => {
                let own_session =
                    LiveSession { id: *session, secret: *secret, ttl: *ttl, deadline: sent + *ttl, renewed_at: sent };
                self.clients.all[number].session = Some(own_session);
            }
            (Act::Close, _) => self.lose_session(number),
            (Act::Enter(entrance), Done::Passed { .. }) => self.clients.all[number].is_inside = entrance.plan.double,
            (Act::Acquire(claim), Done::Held { token }) => {
                let keep = self.clients.rng.duration(Duration::from_millis(20), Duration::from_millis(1500));
                let away = self.clients.rng.duration(Duration::from_secs(1), Duration::from_secs(8));
                let disconnects = self.clients.rng.chance(0.1);
                let now = self.client_time(number);
                let client = &mut self.clients.all[number];
                client.hold_until = now + keep;
                if disconnects {
                    client.away_until = now + away;
                }
                // An agent that was paused may report a grant long after the session has ended.
                let Some(own_session) = client.session.as_ref().filter(|own_session| now < own_session.deadline) else {
                    return;
                };
                let (path, mode) = (claim.path.clone(), claim.mode);
                let lock = HeldLock { path, session: own_session.id, mode, token: *token };
                let is_active = self.active_clients();
                self.check.on_lock_granted(self.time, number, lock, |other| is_active[other]);
            }
            _ => {}
        }
    }

    /// S2: a granted name is held for as long as its session lives.
    fn check_still_held(&mut self, number: usize, act: &Act, denial: &Denial) {
        if let (Act::Release { path, .. }, Denial::NotHeld) = (act, denial) {
            self.fail("S2", format!("client {number} held {path}, and does no more, though its session lives"));
        }
    }

    fn on_denial(&mut self, number: usize, denial: &Denial) {
        match denial {
            Denial::SessionEnded => self.check_session_end(number),
            Denial::SessionLost => {}
            Denial::UnknownSession | Denial::WrongSecret | Denial::NoSession | Denial::OtherRequest => {
                return self.fail("S2", format!("client {number} is refused as {denial:?}"));
            }
            _ => return,
        }
        self.lose_session(number);
    }
}
