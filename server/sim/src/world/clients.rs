//! Simulated clients: programs with a session that take locks, bind names and meet at barriers, through any agent that
//! answers.
//!
//! A client has its own clock, by which it knows until when it may act. It gets each response from the agent that it
//! asked. If that agent dies, the client repeats the request at another agent, with the same id.

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::{
    Command, Event,
    coordination::{End, Patience, Reply},
    types::{Duration, Instant, Path, Secret, SessionId},
    wire::{Act, Answer, Claim, Denial, Departure, Done, Mode, NameKind, Opening, Parties, Plan, Request},
};

use super::{SimEvent, World};
use crate::{
    check::{Belief, PARTIES},
    dice::Dice,
    host,
};

/// Timeout after which a client repeats a request at another agent.
const PATIENCE: Duration = Duration::from_secs(3);

/// All clients of a run.
#[derive(Clone, Debug)]
pub struct Clients {
    all: Vec<Client>,
    dice: Dice,
    /// The client that waits for each request, by the request's unique ticket.
    tickets: BTreeMap<u64, (usize, Asked)>,
    next: u64,
    /// Whether the clients begin no new work.
    resting: bool,
}

#[derive(Clone, Debug)]
struct Client {
    host: usize,
    rate: f64,
    session: Option<Live>,
    /// Its open request. It has one at a time, apart from renewals of its session.
    errand: Option<Errand>,
    /// The time until which it keeps its locks and names.
    until: Instant,
    /// The time until which it is cut off from all agents.
    away: Instant,
    turn: u64,
}

#[derive(Clone, Debug)]
struct Live {
    id: SessionId,
    secret: Secret,
    ttl: Duration,
    /// The time until which the client may act.
    deadline: Instant,
    renewed: Instant,
}

#[derive(Clone, Debug)]
struct Errand {
    ticket: u64,
    act: Act,
    id: Arc<str>,
    since: Instant,
}

/// The kind of a request, and its time by the client's clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Asked {
    Renewal(Instant, SessionId),
    Errand(Instant, Option<SessionId>),
}

/// An event for a client.
#[derive(Clone, Debug)]
pub(super) enum Turn {
    /// The client acts.
    Act,
    /// The client receives a reply.
    Told(u64, Reply),
}

impl Clients {
    /// Returns an empty set of clients.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let dice = Dice::new(seed ^ 0xc11e_0715);
        Self { all: Vec::new(), dice, tickets: BTreeMap::new(), next: 0, resting: false }
    }

    /// Returns the number of clients with an open request.
    #[must_use]
    pub fn busy(&self) -> usize {
        self.all.iter().filter(|client| client.errand.is_some()).count()
    }
}

fn path(text: &str) -> Path {
    Path::new(text).unwrap_or_else(|error| panic!("{error}"))
}

impl World {
    /// Starts `count` clients.
    pub fn employ(&mut self, count: usize) {
        for number in 0..count {
            let rate = 0.99 + self.clients.dice.below(2001) as f64 / 100_000.0;
            let host = self.clients.dice.below(self.hosts.len());
            let (session, errand, until, away) = (None, None, Instant::ZERO, Instant::ZERO);
            self.clients.all.push(Client { host, rate, session, errand, until, away, turn: 0 });
            self.turn(number);
        }
    }

    /// Makes the clients finish their current work, and begin no more.
    pub fn rest(&mut self) {
        self.clients.resting = true;
    }

    fn turn(&mut self, client: usize) {
        let pause = self.clients.dice.span(Duration::from_millis(20), Duration::from_millis(400));
        self.schedule(self.time + pause, SimEvent::Client(client, Turn::Act));
    }

    /// The time by a client's clock.
    fn client_time(&self, client: usize) -> Instant {
        Instant::from_nanos((self.time.as_nanos() as f64 * self.clients.all[client].rate) as u64)
    }

    pub(super) fn client(&mut self, client: usize, turn: Turn) {
        match turn {
            Turn::Act => {
                self.act(client);
                self.turn(client);
            }
            Turn::Told(ticket, reply) => self.told(client, ticket, reply),
        }
    }

    /// Delivers an agent's reply to a request.
    pub(super) fn reply(&mut self, ticket: u64, reply: Reply) {
        if let Some((client, _)) = self.clients.tickets.get(&ticket) {
            let (client, way) = (*client, self.clients.dice.span(Duration::from_micros(20), Duration::from_millis(2)));
            self.schedule(self.time + way, SimEvent::Client(client, Turn::Told(ticket, reply)));
        }
    }

    fn act(&mut self, number: usize) {
        let now = self.client_time(number);
        if self.is_away(number) {
            return;
        }
        let expired = |live: &Live| live.deadline + live.ttl * 3 < now;
        if self.clients.all[number].session.as_ref().is_some_and(expired) && self.clients.dice.chance(0.2) {
            // The session has been silent for long: the client opens a new one.
            self.lose_session(number);
        }
        self.give_up(number, now);
        if self.clients.resting {
            self.let_go(number, now);
        }
        let client = &self.clients.all[number];
        if let Some(live) = &client.session
            && now.since(live.renewed) > live.ttl / 3
        {
            self.renew(number, now);
        }
        let client = &self.clients.all[number];
        if client.errand.is_some() {
            return;
        }
        if let Some(act) = self.next_act(number, now) {
            let turn = &mut self.clients.all[number].turn;
            *turn += 1;
            let id: Arc<str> = format!("c{number}-{turn}").into();
            self.errand(number, act, id, now);
        }
    }

    /// Cancels a request that waits for other clients, because those may have gone, and closes the session.
    fn let_go(&mut self, number: usize, now: Instant) {
        let waits = |errand: &mut Errand| !matches!(errand.act, Act::Close | Act::Open(_) | Act::Release { .. });
        let client = &mut self.clients.all[number];
        if let Some(errand) = client.errand.take_if(waits) {
            self.clients.tickets.remove(&errand.ticket);
            let host = client.host;
            self.handle(host, Event::Command(Command::Forget { ticket: errand.ticket }));
            let id: Arc<str> = format!("{}-close", errand.id).into();
            self.errand(number, Act::Close, id, now);
        }
    }

    /// Repeats a request that has timed out at another agent, with the same id.
    fn give_up(&mut self, number: usize, now: Instant) {
        let client = &mut self.clients.all[number];
        let down = self.hosts[client.host].node.is_none();
        let late = |errand: &Errand| now.since(errand.since) > PATIENCE;
        if down || client.errand.as_ref().is_some_and(late) {
            let old = client.host;
            client.host = self.clients.dice.below(self.hosts.len());
            if let Some(errand) = client.errand.take() {
                self.clients.tickets.remove(&errand.ticket);
                self.handle(old, Event::Command(Command::Forget { ticket: errand.ticket }));
                self.errand(number, errand.act, errand.id, now);
            }
        }
    }

    fn renew(&mut self, number: usize, now: Instant) {
        let Some(live) = &mut self.clients.all[number].session else { return };
        live.renewed = now;
        let asked = Asked::Renewal(now, live.id);
        self.ask(number, Act::Renew, None, Patience::Answer, asked);
    }

    fn errand(&mut self, number: usize, act: Act, id: Arc<str>, now: Instant) {
        if matches!(act, Act::Release { .. } | Act::Close) {
            self.check.doubts(number);
        }
        let patience = if matches!(act, Act::Acquire(_)) { Patience::Lost } else { Patience::Granted };
        let session = self.clients.all[number].session.as_ref().map(|live| live.id);
        let asked = Asked::Errand(now, session);
        let ticket = self.ask(number, act.clone(), Some(id.clone()), patience, asked);
        // The agent may have answered within the call.
        self.clients.all[number].errand = Some(Errand { ticket, act, id, since: now });
    }

    fn ask(&mut self, number: usize, act: Act, id: Option<Arc<str>>, patience: Patience, asked: Asked) -> u64 {
        self.clients.next += 1;
        let ticket = self.clients.next;
        self.clients.tickets.insert(ticket, (number, asked));
        let client = &self.clients.all[number];
        let session = client.session.as_ref().map(|live| (live.id, live.secret));
        let host = client.host;
        let request = Request { session, id, permission: self.permission(ticket, host, &act), act };
        self.handle(host, Event::Command(Command::Coordinate { ticket, request, patience }));
        ticket
    }

    /// Chooses the next action of a client.
    fn next_act(&mut self, number: usize, now: Instant) -> Option<Act> {
        let holds = self.check.belief(number).cloned();
        let client = &self.clients.all[number];
        let node = host::name(client.host);
        let Some(live) = &client.session else {
            let dice = &mut self.clients.dice;
            let ttl = *dice.pick(&[Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(6)]);
            let secret = Secret((u128::from(dice.number()) | 1).to_be_bytes());
            let group = if dice.chance(0.5) { "group".into() } else { "".into() };
            let client = format!("client{number}").into();
            let opening = Opening { ttl, secret, label: "sim".into(), group, client, node, member: None };
            return (!self.clients.resting).then_some(Act::Open(opening));
        };
        let (may_act, until) = (now < live.deadline, client.until);
        if let Some(belief) = holds {
            let token = Some(belief.token);
            return (now > until && may_act).then_some(Act::Release { path: belief.path, kind: NameKind::Lock, token });
        }
        if self.clients.resting {
            return Some(Act::Close);
        }
        let dice = &mut self.clients.dice;
        let name = path(&format!("name{}", dice.below(4)));
        Some(match dice.below(100) {
            0..40 => Act::Acquire(self.claim()),
            40..52 => {
                let value = dice.number().to_be_bytes().as_slice().into();
                Act::Bind { path: name, value, shared: false, expected: None }
            }
            52..60 => Act::Unbind { path: name, expected: None },
            60..90 => {
                let (barrier, double) = *dice.pick(&[("single", false), ("double", true), ("patient", false)]);
                let departure = if barrier == "patient" { Departure::Wait } else { Departure::Abort };
                let deadline = (barrier == "single").then_some(Duration::from_secs(4));
                let plan = Plan { parties: Parties::Count(PARTIES), double, departure, deadline, stays_open: false };
                Act::Enter { path: path(barrier), plan, node, participant: "".into(), generation: None }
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

    fn claim(&mut self) -> Claim {
        let dice = &mut self.clients.dice;
        let (name, mode) = match dice.below(10) {
            0..6 => (format!("lock{}", dice.below(2)), Mode::Exclusive),
            6..8 => ("lock0".to_owned(), Mode::Shared),
            _ => ("pool".to_owned(), Mode::Counted(2)),
        };
        let delay = if dice.chance(0.3) { Duration::from_secs(1) } else { Duration::ZERO };
        let wait = dice.chance(0.8);
        Claim { path: path(&name), kind: NameKind::Lock, mode, value: (*b"sim").as_slice().into(), wait, delay }
    }

    fn lose_session(&mut self, number: usize) {
        self.check.doubts(number);
        let client = &mut self.clients.all[number];
        client.session = None;
        if let Some(errand) = client.errand.take() {
            self.clients.tickets.remove(&errand.ticket);
        }
    }

    fn is_away(&self, number: usize) -> bool {
        self.client_time(number) < self.clients.all[number].away
    }

    fn told(&mut self, number: usize, ticket: u64, reply: Reply) {
        if self.is_away(number) {
            // The request is lost in transit.
            return;
        }
        let Some((_, asked)) = self.clients.tickets.get(&ticket).copied() else { return };
        match reply {
            Reply::Answer(answer) => self.answered(number, ticket, asked, answer),
            Reply::Lost(end) => {
                self.clients.tickets.remove(&ticket);
                let current = self.clients.all[number].session.as_ref().map(|live| live.id);
                if matches!(asked, Asked::Errand(_, session) if session != current) {
                    return;
                }
                self.say(|| format!("client {number} is told that it lost what it held: {end:?}"));
                if end == End::Expired {
                    self.expect_over(number);
                }
                self.check.doubts(number);
            }
        }
    }

    /// S1: a session does not end before its client knows that it may have ended.
    fn expect_over(&mut self, number: usize) {
        let (now, client) = (self.client_time(number), &self.clients.all[number]);
        let closes = client.errand.as_ref().is_some_and(|errand| errand.act == Act::Close);
        if let Some(live) = client.session.as_ref().filter(|_| !closes)
            && now < live.deadline
        {
            let what = format!("client {number} is told that its session {:?} is over, before its time", live.id);
            self.fail("S1", what);
        }
    }

    fn answered(&mut self, number: usize, ticket: u64, asked: Asked, answer: Answer) {
        let Answer { outcome, .. } = answer;
        self.check_permission(ticket, &outcome);
        match asked {
            Asked::Renewal(sent, session) => {
                self.clients.tickets.remove(&ticket);
                if self.clients.all[number].session.as_ref().is_none_or(|live| live.id != session) {
                    return;
                }
                match outcome {
                    Ok(Done::Renewed { ttl }) => self.renewed(number, sent + ttl),
                    Ok(_) | Err(Denial::Uncertain | Denial::Limit { .. }) => {}
                    Err(denial) => self.denied(number, &denial),
                }
            }
            Asked::Errand(sent, _) => {
                let Some(errand) = self.clients.all[number].errand.take_if(|errand| errand.ticket == ticket) else {
                    self.clients.tickets.remove(&ticket);
                    return;
                };
                self.say(|| format!("client {number}: {:?} is answered {outcome:?}", errand.act));
                let keeps = matches!((&outcome, &errand.act), (Ok(Done::Held { .. }), Act::Acquire(_)));
                if !keeps {
                    self.clients.tickets.remove(&ticket);
                }
                match outcome {
                    Ok(done) => self.done(number, sent, &errand.act, &done),
                    Err(Denial::Uncertain | Denial::Outdated(_)) => {
                        let now = self.client_time(number);
                        self.errand(number, errand.act, errand.id, now);
                    }
                    Err(denial) => {
                        self.silent_loss(number, &errand.act, &denial);
                        self.denied(number, &denial);
                    }
                }
            }
        }
    }

    fn renewed(&mut self, number: usize, deadline: Instant) {
        let Some(live) = &mut self.clients.all[number].session else { return };
        live.deadline = live.deadline.max(deadline);
        if let Some(belief) = self.check.belief(number).cloned() {
            let acts = self.acting();
            // The answer may have come too late for the client itself.
            if acts[number] {
                self.check.believes(self.time, number, belief, |other| acts[other]);
            }
        }
    }

    /// Returns for each client whether it believes that it may act.
    fn acting(&self) -> Vec<bool> {
        let acts = |(number, client): (usize, &Client)| {
            client.session.as_ref().is_some_and(|live| self.client_time(number) < live.deadline)
        };
        self.clients.all.iter().enumerate().map(acts).collect()
    }

    fn done(&mut self, number: usize, sent: Instant, act: &Act, done: &Done) {
        match (act, done) {
            (Act::Open(_), Done::Opened { session, secret, ttl }) => {
                let live = Live { id: *session, secret: *secret, ttl: *ttl, deadline: sent + *ttl, renewed: sent };
                self.clients.all[number].session = Some(live);
            }
            (Act::Close, _) => self.lose_session(number),
            (Act::Acquire(claim), Done::Held { token }) => {
                let keep = self.clients.dice.span(Duration::from_millis(20), Duration::from_millis(1500));
                let away = self.clients.dice.span(Duration::from_secs(1), Duration::from_secs(8));
                let goes = self.clients.dice.chance(0.1);
                let now = self.client_time(number);
                let client = &mut self.clients.all[number];
                client.until = now + keep;
                if goes {
                    client.away = now + away;
                }
                // An agent that was paused may report a grant long after the session has ended.
                let Some(live) = client.session.as_ref().filter(|live| now < live.deadline) else { return };
                let (path, mode) = (claim.path.clone(), claim.mode);
                let belief = Belief { path, session: live.id, mode, token: *token };
                let acts = self.acting();
                self.check.granted(self.time, number, belief, |other| acts[other]);
            }
            _ => {}
        }
    }

    /// S2: a granted name is held for as long as its session lives.
    fn silent_loss(&mut self, number: usize, act: &Act, denial: &Denial) {
        if let (Act::Release { path, .. }, Denial::NotHeld) = (act, denial) {
            self.fail("S2", format!("client {number} held {path}, and does no more, though its session lives"));
        }
    }

    fn denied(&mut self, number: usize, denial: &Denial) {
        match denial {
            Denial::SessionEnded => self.expect_over(number),
            Denial::SessionLost => {}
            Denial::UnknownSession | Denial::WrongSecret | Denial::NoSession | Denial::OtherRequest => {
                return self.fail("S2", format!("client {number} is refused as {denial:?}"));
            }
            _ => return,
        }
        self.lose_session(number);
    }
}
