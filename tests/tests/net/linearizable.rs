//! Linearizability test of names with compare-and-set, locks with tokens, durable values, and barriers (S1, S2, B1,
//! D1). Clients call all agents, while agents are killed, frozen, cut off and restarted.
//!
//! `QUORATE_TEST_SECONDS=1800 cargo test --workspace --test system linearizable:: -- --nocapture` runs the test for half an
//! hour.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use fastrand::Rng;
use quorate::{
    Client, ClientOptions, Error, Reason, Session, SessionOptions,
    v1::{
        BarrierPlan, BindNameRequest, LockClaim, Token, ValueCondition, barrier_plan::Parties,
        value_condition::Condition,
    },
};
use quorate_tests::{
    Cluster, Lab, Plan,
    history::{BarrierArrival, Invocation, Recorder, Reply, check_barriers, linearize},
    seeded, wait_until,
};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

/// Clients of names and locks.
const CLIENTS: usize = 6;
/// Number of read-only clients, each at one agent.
const READERS: usize = 3;
/// Participants of the barrier.
const PARTIES: usize = 3;
/// Number of names, and of locks, in use at a time. The paths change after each fault, so that no history gets too long
/// to search.
const NAMES: u64 = 2;
/// Time to live of sessions; shorter than some faults.
const TTL: Duration = Duration::from_secs(2);
/// Time after which a participant gives up at the barrier.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);

/// State that all clients share.
#[derive(Default)]
struct Shared {
    recorder: Recorder,
    meetings: Mutex<Vec<BarrierArrival>>,
    /// Rises before the state may be lost, because generations restart after a loss.
    state_losses: AtomicU64,
    /// Number of faults so far; part of every path.
    round: AtomicU64,
    /// For each client of names and locks: the client records no more calls for rounds before this one.
    rounds: Vec<AtomicU64>,
    stopped: AtomicBool,
    counts: Mutex<BTreeMap<&'static str, usize>>,
}

impl Shared {
    fn count(&self, event: &'static str) {
        *self.counts.lock().unwrap().entry(event).or_default() += 1;
    }

    fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Relaxed)
    }
}

/// Outcome of a call, for the history.
enum Outcome {
    Response(Reply),
    /// The call may or may not have taken effect.
    Unknown,
    /// The session is over. An attempt before the last one may have been carried out before that.
    SessionEnded,
    /// Not carried out.
    Refused,
}

fn outcome_of(error: &Error) -> Outcome {
    match error.reason() {
        _ if !matches!(error, Error::Refused(_)) => Outcome::Unknown,
        // This says nothing about a holder: after a loss of the state, no name is granted for a while.
        Some(Reason::NameDelayed) => Outcome::Refused,
        Some(Reason::NameHeld) => Outcome::Response(Reply::Busy),
        Some(Reason::NameChanged | Reason::ValueChanged) => Outcome::Response(Reply::Conflict),
        Some(Reason::NameNotHeld) => Outcome::Response(Reply::NotHeld),
        Some(Reason::SessionEnded | Reason::SessionLost | Reason::SessionUnknown) => Outcome::SessionEnded,
        // An attempt before the last one may have changed a value.
        Some(Reason::OutcomeUnknown | Reason::QuorumLost) => Outcome::Unknown,
        _ => Outcome::Refused,
    }
}

fn token(token: Option<Token>) -> (u64, u64) {
    let token = token.expect("a grant has a token");
    (token.epoch, token.counter)
}

/// A client of names and locks.
struct Worker {
    number: usize,
    round: u64,
    /// Time at which the worker entered `round`.
    round_start: Duration,
    shared: Arc<Shared>,
    client: Client,
    rng: Rng,
    session: Option<Session>,
    /// Last time at which the session certainly existed.
    last_alive: Duration,
    /// Paths that the session may have held, with the revisions of its bindings.
    revisions: BTreeMap<String, Option<u64>>,
    /// Last seen revision of each durable value.
    modified: BTreeMap<String, u64>,
    value: u32,
}

impl Worker {
    async fn run(mut self) {
        while !self.shared.is_stopped() {
            // The pause keeps the load within what the checker can handle.
            sleep(Duration::from_millis(self.rng.u64(..8))).await;
            self.advance_round();
            if self.rng.u8(..4) == 0 {
                self.call_value().await;
                continue;
            }
            let Some(session) = self.session().await else { continue };
            if self.rng.u8(..16) == 0 {
                self.end_session(session).await;
                continue;
            }
            let is_lock = self.rng.bool();
            let path = self.path(is_lock);
            let start_time = self.shared.recorder.now();
            let (request, outcome) = match self.rng.u8(..5) {
                0 | 1 if is_lock => self.lock(&session, &path).await,
                0 | 1 => self.bind(&session, &path).await,
                2 => self.release(&session, &path, is_lock).await,
                _ => (Invocation::Read, self.read(&path, is_lock).await),
            };
            self.record(&path, request, start_time, outcome, &session);
        }
    }

    fn path(&mut self, is_lock: bool) -> String {
        let kind = if is_lock { "locks" } else { "names" };
        format!("{}/{kind}/{}", self.round, self.rng.u64(..NAMES))
    }

    /// Moves on to the names of the current round. The worker is done with earlier names once its session has certainly
    /// existed in this round. From then on, the session may lose them unnoticed.
    fn advance_round(&mut self) {
        let round = self.shared.round.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.round, round) != round {
            self.round_start = self.shared.recorder.now();
        }
        let session = self.session.clone();
        if session.is_some() && self.last_alive < self.round_start {
            return;
        }
        let prefix = format!("{round}/");
        let (current, past) =
            std::mem::take(&mut self.revisions).into_iter().partition(|(path, _)| path.starts_with(&prefix));
        self.revisions = past;
        if let Some(session) = session {
            self.record_session_end(&session);
        }
        self.revisions = current;
        self.shared.rounds[self.number].store(round, Ordering::Relaxed);
    }

    async fn session(&mut self) -> Option<Session> {
        if self.session.is_none() {
            let opened = self.client.open_session(SessionOptions::new().ttl(TTL)).await.ok();
            self.shared.count(if opened.is_some() { "session opened" } else { "session not opened" });
            (self.session, self.last_alive) = (opened, self.shared.recorder.now());
            self.revisions.clear();
        }
        self.session.clone()
    }

    /// Closes the session, or leaves it to expire.
    async fn end_session(&mut self, session: Session) {
        self.session = None;
        self.record_session_end(&session);
        if self.rng.bool() {
            let _ = session.close().await;
        }
        self.shared.count("session ended");
    }

    /// Records that the session may have ended at any time since `last_alive`. It is lost with the state when all agents are
    /// killed.
    fn record_session_end(&self, session: &Session) {
        for path in self.revisions.keys() {
            self.shared.recorder.record(
                path,
                Invocation::EndSession { session: session.id().to_owned() },
                self.last_alive,
                None,
            );
        }
    }

    fn record(&mut self, path: &str, request: Invocation, start_time: Duration, outcome: Outcome, session: &Session) {
        let recorder = &self.shared.recorder;
        match outcome {
            Outcome::Response(response) => {
                self.shared.count("answered");
                if request != Invocation::Read {
                    self.last_alive = start_time;
                }
                recorder.record(path, request, start_time, Some(response));
            }
            Outcome::Unknown if request == Invocation::Read => self.shared.count("read failed"),
            Outcome::Unknown => {
                self.shared.count("unknown");
                recorder.record(path, request, start_time, None);
            }
            Outcome::SessionEnded => {
                self.shared.count("session was over");
                if request != Invocation::Read {
                    recorder.record(path, request, start_time, None);
                }
                self.record_session_end(session);
                self.session = None;
            }
            Outcome::Refused => self.shared.count("refused"),
        }
    }

    /// Sets, deletes or reads a durable value.
    async fn call_value(&mut self) {
        let path = format!("{}/values/{}", self.round, self.rng.u64(..NAMES));
        let start_time = self.shared.recorder.now();
        let expected = self.rng.bool().then(|| self.modified.get(&path).copied().unwrap_or(0));
        let conditions = expected.map(|revision| ValueCondition {
            path: path.clone(),
            condition: Some(Condition::ModifiedRevision(revision)),
        });
        let (request, outcome) = match self.rng.u8(..6) {
            0..3 => {
                self.value += 1;
                let value = format!("{}/{}", self.number, self.value).into_bytes();
                let set = self.client.put_value_if(&path, value.clone(), conditions.into_iter().collect()).await;
                let set = set.map(|set| Reply::Set(set.modified_revision));
                (
                    Invocation::Set { value: Some(value), expected },
                    set.map_or_else(|error| outcome_of(&error), Outcome::Response),
                )
            }
            3 => {
                let deleted = self.client.delete_value(&path).await.map(|response| Reply::Deleted(response.deleted));
                let outcome = deleted.map_or_else(|error| outcome_of(&error), Outcome::Response);
                (Invocation::Set { value: None, expected: None }, outcome)
            }
            _ => (Invocation::Read, self.read_value(&path).await),
        };
        match outcome {
            Outcome::Response(response) => {
                self.shared.count("value answered");
                if let Reply::Set(revision) | Reply::Value(Some((_, revision))) = &response {
                    self.modified.insert(path.clone(), *revision);
                }
                self.shared.recorder.record(&path, request, start_time, Some(response));
            }
            Outcome::Unknown if request != Invocation::Read => {
                self.shared.count("value unknown");
                self.shared.recorder.record(&path, request, start_time, None);
            }
            Outcome::Unknown | Outcome::Refused | Outcome::SessionEnded => self.shared.count("value refused"),
        }
    }

    async fn read_value(&self, path: &str) -> Outcome {
        let result = self.client.value(path).await;
        result.map_or(Outcome::Unknown, |value| {
            Outcome::Response(Reply::Value(value.map(|value| (value.value, value.modified_revision))))
        })
    }

    async fn bind(&mut self, session: &Session, path: &str) -> (Invocation, Outcome) {
        self.value += 1;
        let value = format!("{}/{}", session.id(), self.value).into_bytes();
        let known = *self.revisions.entry(path.to_owned()).or_default();
        let expected = self.rng.bool().then_some(known.unwrap_or(0));
        let request =
            BindNameRequest { path: path.into(), value: value.clone(), expected_revision: expected, ..<_>::default() };
        let outcome = match session.bind_name(request).await {
            Ok(bound) => {
                self.revisions.insert(path.to_owned(), Some(bound.modified_revision));
                Outcome::Response(Reply::Acquired { token: token(bound.token), revision: bound.modified_revision })
            }
            Err(error) => outcome_of(&error),
        };
        (Invocation::Acquire { session: session.id().to_owned(), value, expected }, outcome)
    }

    async fn lock(&mut self, session: &Session, path: &str) -> (Invocation, Outcome) {
        self.revisions.entry(path.to_owned()).or_default();
        let claim = LockClaim { path: path.into(), no_wait: true, ..<_>::default() };
        let outcome = match session.acquire(claim).await {
            Ok(granted) => Outcome::Response(Reply::Acquired { token: token(granted.token), revision: 0 }),
            Err(error) => outcome_of(&error),
        };
        (Invocation::Acquire { session: session.id().to_owned(), value: Vec::new(), expected: None }, outcome)
    }

    async fn release(&mut self, session: &Session, path: &str, is_lock: bool) -> (Invocation, Outcome) {
        self.revisions.insert(path.to_owned(), None);
        let result = match is_lock {
            true => session.release(path).await.map(drop),
            false => session.unbind(path).await.map(drop),
        };
        let outcome = result.map_or_else(|error| outcome_of(&error), |()| Outcome::Response(Reply::Released));
        (Invocation::Release { session: session.id().to_owned() }, outcome)
    }

    /// Reads a name or a lock linearizably.
    async fn read(&self, path: &str, is_lock: bool) -> Outcome {
        let result = match is_lock {
            true => self.client.lock(path).await.map(|lock| lock.holders),
            false => self.client.name(path).await.map(|name| name.bindings),
        };
        let Ok(result) = result else { return Outcome::Unknown };
        Outcome::Response(Reply::Holder(result.into_iter().next().map(|held| (held.session_id, held.value))))
    }
}

/// Reads at one agent only, also while that agent fails.
async fn run_reader(mut worker: Worker) {
    while !worker.shared.is_stopped() {
        worker.advance_round();
        let is_lock = worker.rng.bool();
        let is_value = worker.rng.u8(..4) == 0;
        let path = match is_value {
            true => format!("{}/values/{}", worker.round, worker.rng.u64(..NAMES)),
            false => worker.path(is_lock),
        };
        let start_time = worker.shared.recorder.now();
        let outcome = if is_value { worker.read_value(&path).await } else { worker.read(&path, is_lock).await };
        if let Outcome::Response(response) = outcome {
            worker.shared.count("read at one agent");
            worker.shared.recorder.record(&path, Invocation::Read, start_time, Some(response));
        }
        // A few reads are enough.
        sleep(Duration::from_millis(worker.rng.u64(1..40))).await;
    }
}

/// Enters the barrier in a loop.
async fn run_participant(shared: Arc<Shared>, client: Client) {
    let mut reused = None;
    while !shared.is_stopped() {
        let Some(session) = reused.take().or(client.open_session(SessionOptions::new().ttl(TTL)).await.ok()) else {
            continue;
        };
        let path = format!("gate/{}", shared.state_losses.load(Ordering::Relaxed));
        let plan = BarrierPlan { parties: Some(Parties::Count(PARTIES as u32)), ..<_>::default() };
        let arrived = shared.recorder.now();
        let entered = timeout(BARRIER_TIMEOUT, session.enter_barrier(&path, plan)).await;
        let passed = match &entered {
            Ok(Ok(passed)) => Some((shared.recorder.now(), passed.generation)),
            // Nobody passed.
            Ok(Err(error)) if error.reason() == Some(&Reason::BarrierBroken) => {
                shared.count("barrier broken");
                reused = Some(session);
                continue;
            }
            Ok(Err(_)) | Err(_) => None,
        };
        shared.count(if passed.is_some() { "barrier passed" } else { "barrier: not told" });
        let id = session.id().to_owned();
        shared.meetings.lock().unwrap().push(BarrierArrival { path, session: id, arrived, passed });
        // A participant without a response drops its session, and returns with a new one.
        if passed.is_some() {
            reused = Some(session);
        }
    }
}

/// Fault of the agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    KillOne,
    KillLeader,
    KillTwo,
    KillAll,
    FreezeLeader,
    FreezeOne,
    CutLeader,
    CutOne,
}

impl Fault {
    const ALL: [Self; 8] = [
        Self::KillOne,
        Self::KillLeader,
        Self::KillTwo,
        Self::KillAll,
        Self::FreezeLeader,
        Self::FreezeOne,
        Self::CutLeader,
        Self::CutOne,
    ];

    /// Injects the fault for `time`, and then repairs it.
    async fn inject(self, cluster: &mut Cluster, shared: &Shared, rng: &mut Rng, duration: Duration) {
        let names = ["n1", "n2", "n3"];
        let leader = cluster.primary().await;
        let random_node = (*rng.choice(&names).unwrap()).to_owned();
        let victim =
            if matches!(self, Self::KillLeader | Self::FreezeLeader | Self::CutLeader) { leader } else { random_node };
        let number = names.iter().position(|name| *name == victim).unwrap() + 1;
        match self {
            Self::KillOne | Self::KillLeader | Self::KillTwo | Self::KillAll => {
                let spared = match self {
                    Self::KillAll => 0,
                    Self::KillTwo => 1,
                    _ => 2,
                };
                let mut killed = names.to_vec();
                killed.rotate_left(number - 1);
                killed.truncate(3 - spared);
                if killed.len() > 1 {
                    shared.state_losses.fetch_add(1, Ordering::Relaxed);
                }
                cluster.kill(&killed);
                sleep(duration).await;
                cluster.restart(&killed);
            }
            Self::FreezeLeader | Self::FreezeOne => {
                cluster.agent(&victim).sigstop();
                sleep(duration).await;
                cluster.agent(&victim).sigcont();
            }
            Self::CutLeader | Self::CutOne => {
                cluster.lab().cut_off(number);
                sleep(duration).await;
                cluster.lab().reconnect(number);
            }
        }
        cluster.quorum_all().await;
    }
}

/// Statistics of the names whose histories passed the check.
#[derive(Debug, Default)]
struct CheckStats {
    names: usize,
    /// Highest number of calls on one name.
    longest: usize,
}

impl CheckStats {
    /// Checks all names of the rounds before `round`, while the clients continue.
    async fn check_before(&mut self, shared: &Shared, round: u64) {
        let calls = shared.recorder.take(|path| {
            let (path_round, _) = path.split_once('/').expect("a path begins with its round");
            path_round.parse::<u64>().expect("rounds are counted") < round
        });
        self.names += calls.len();
        self.longest = calls.values().map(Vec::len).fold(self.longest, usize::max);
        let search = move || {
            for (path, calls) in &calls {
                linearize(calls).unwrap_or_else(|error| panic!("{path}: {error}"));
            }
        };
        spawn_blocking(search).await.expect("all that was answered can have come about one after the other");
    }
}

#[tokio::test]
async fn history_under_faults_is_linearizable() {
    let (_, mut rng) = seeded("faults");
    let seconds = std::env::var("QUORATE_TEST_SECONDS").map_or(20, |text| text.parse().expect("a number of seconds"));
    let flags = ["--damping-min=1s", "--damping-max=2s", "--redial-max=1s"];
    let mut cluster = Plan::inside(Lab::new(3, 1)).flags(&flags).form_quorate().await;
    let rounds = (0..CLIENTS + READERS).map(|_| AtomicU64::new(0)).collect();
    let shared = Arc::new(Shared { rounds, ..Shared::default() });
    let client = |endpoints: Vec<String>| {
        Client::new(ClientOptions::new(endpoints).call_timeout(Duration::from_secs(3))).unwrap()
    };
    let names = ["n1", "n2", "n3"];
    let mut worker = |number: usize, endpoints: Vec<String>| Worker {
        number,
        round: 0,
        round_start: Duration::ZERO,
        shared: Arc::clone(&shared),
        client: client(endpoints),
        rng: rng.fork(),
        session: None,
        last_alive: Duration::ZERO,
        revisions: BTreeMap::new(),
        modified: BTreeMap::new(),
        value: 0,
    };
    let mut clients: Vec<_> =
        (0..CLIENTS).map(|number| tokio::spawn(worker(number, cluster.endpoints(names[number % 3])).run())).collect();
    clients.extend((0..READERS).map(|number| {
        let agent = cluster.agent(names[number]).api().to_owned();
        tokio::spawn(run_reader(worker(CLIENTS + number, vec![agent])))
    }));
    clients.extend((0..PARTIES).map(|number| {
        tokio::spawn(run_participant(Arc::clone(&shared), client(cluster.endpoints(names[number % 3]))))
    }));

    let (start, mut faults, mut stats) = (Instant::now(), BTreeMap::<Fault, usize>::new(), CheckStats::default());
    while start.elapsed() < Duration::from_secs(seconds) {
        let fault = *rng.choice(&Fault::ALL).unwrap();
        shared.round.fetch_add(1, Ordering::Relaxed);
        *faults.entry(fault).or_default() += 1;
        let time = Duration::from_millis(rng.u64(200..2500));
        fault.inject(&mut cluster, &shared, &mut rng, time).await;
        let passed = shared.counts.lock().unwrap().get("answered").copied().unwrap_or(0);
        wait_until("clients go on", async || {
            shared.counts.lock().unwrap().get("answered").is_some_and(|now| *now > passed + 20)
        })
        .await;
        let past = shared.rounds.iter().map(|round| round.load(Ordering::Relaxed)).min();
        stats.check_before(&shared, past.unwrap_or(0)).await;
    }
    shared.stopped.store(true, Ordering::Relaxed);
    for client in clients {
        client.await.unwrap();
    }

    stats.check_before(&shared, u64::MAX).await;

    let meetings = shared.meetings.lock().unwrap();
    println!("{:?}: faults {faults:?}; clients {:?}", start.elapsed(), shared.counts.lock().unwrap());
    println!("{} names, {} calls of one at most", stats.names, stats.longest);
    println!("{} generations passed", check_barriers(&meetings, PARTIES).unwrap_or_else(|error| panic!("B1: {error}")));
}
