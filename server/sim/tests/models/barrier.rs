//! Model of one barrier on the real coordination state: callers enter, retry, restart, abort and die in every order.
//! A caller learns its answer only by a retry, so every response may be lost.

use std::{collections::BTreeSet, sync::Arc};

use quorate_core::{
    coordination::{
        State, StateEvent,
        state::{BarrierStep, Clock},
    },
    settings::Limits,
    types::{Duration, Epoch, NodeName, Path, Secret, SessionId},
    wire::{
        Act, BarrierTimer, Denial, Departure, Done, Entrance, Entry, EntryKind, Opening, Outcome, Parties, Plan,
        Request,
    },
};
use quorate_sim::check::barriers::BarrierChecker;
use stateright::{Checker, Model, Property};

const SECRET: Secret = Secret([7; 16]);

/// How the callers identify themselves.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Identity {
    /// A session and a name. They count their generations, and restart with a new session.
    Name,
    /// The id of each call. A retry has a new session.
    CallId,
    /// Nothing. A retry has a new session.
    Anonymous,
}

struct BarrierModel {
    plan: Plan,
    identity: Identity,
    callers: usize,
    /// Number of actions in a run that change the state.
    actions: u8,
    /// Number of restarts and aborts among them.
    faults: u8,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Caller {
    session: SessionId,
    /// Its open request, with the id.
    request: Option<(Arc<str>, Act)>,
    /// The last generation that it passed.
    passed: u64,
    is_inside: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct World {
    state: State,
    callers: Vec<Caller>,
    /// Sessions whose programs have ended, and that have not expired yet.
    orphans: BTreeSet<SessionId>,
    timers: BTreeSet<(u64, BarrierTimer)>,
    results: Vec<Arc<Outcome>>,
    answers: Vec<(SessionId, Entrance, Result<Done, Denial>)>,
    actions: u8,
    faults: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Action {
    Request(usize),
    Retry(usize),
    Restart(usize),
    Abort(usize),
    Expire(SessionId),
    Timer(u64, BarrierTimer),
}

fn path() -> Path {
    Path::new("b").unwrap_or_else(|error| panic!("{error}"))
}

fn node() -> NodeName {
    quorate_sim::host::name(0)
}

fn request(session: Option<SessionId>, id: Option<Arc<str>>, act: Act) -> EntryKind {
    let request = Request { session: session.map(|session| (session, SECRET)), id, act, permission: None };
    EntryKind::Request { from: (node(), 0), request }
}

impl World {
    fn apply(&mut self, kind: EntryKind) -> Result<Done, Denial> {
        let entry = Entry { revision: self.state.revision().next(), epoch: Epoch(1), kind };
        let applied = self.state.apply(&entry, Some(&Limits::default()));
        for change in applied.changes {
            if let StateEvent::Barrier { step: BarrierStep::Released(result), .. } = change.event {
                self.results.push(result);
            }
        }
        for clock in applied.clocks {
            if let Clock::Barrier(_, generation, timer @ (BarrierTimer::Deadline | BarrierTimer::LastCall), _) = clock {
                self.timers.insert((generation, timer));
            }
        }
        self.timers.retain(|(generation, timer)| self.state.awaits_barrier_timer(&path(), *generation, *timer));
        applied.outcome
    }

    fn open(&mut self) -> SessionId {
        let (ttl, (label, client)) = (Duration::from_secs(5), <_>::default());
        let opening = Opening { ttl, secret: SECRET, label, group: "g".into(), client, node: node(), member: None };
        match self.apply(request(None, None, Act::Open(opening))) {
            Ok(Done::Opened { session, .. }) => session,
            other => panic!("{other:?}"),
        }
    }

    /// Sends a request under a new id. A refusal answers it at once.
    fn send(&mut self, number: usize, act: Act) {
        let id: Arc<str> = self.state.revision().to_string().into();
        self.callers[number].request = Some((id.clone(), act.clone()));
        if let Err(denial) = self.apply(request(Some(self.callers[number].session), Some(id), act)) {
            self.on_answer(number, Err(denial));
        }
    }

    /// The answer that a retry of the caller's open request would get; none while it has to wait.
    fn answer(&self, caller: &Caller) -> Option<Result<Done, Denial>> {
        let (id, act) = caller.request.clone()?;
        let kind = request(Some(caller.session), Some(id), act);
        let answer =
            self.state.clone().apply(&Entry { revision: self.state.revision().next(), epoch: Epoch(1), kind }, None);
        Some(answer.outcome).filter(|answer| !matches!(answer, Ok(Done::Entered { .. } | Done::Leaving { .. })))
    }

    fn on_answer(&mut self, number: usize, answer: Result<Done, Denial>) {
        let caller = &mut self.callers[number];
        caller.is_inside = false;
        let Some((_, Act::Enter(entrance))) = caller.request.take() else { return };
        match answer {
            Ok(Done::Called { .. }) => return self.send(number, Act::Enter(entrance)),
            Ok(Done::Passed { generation, .. }) => {
                (caller.passed, caller.is_inside) = (generation, entrance.plan.double)
            }
            _ => {}
        }
        let (session, is_call) = (caller.session, entrance.call.is_some());
        self.answers.push((session, entrance, answer));
        if is_call {
            drop(self.apply(request(Some(session), None, Act::Close)));
            self.callers[number].session = self.open();
        }
    }

    /// B1 to B5, as the callers see them. Each result is the one of the log.
    fn is_consistent(&self) -> bool {
        let mut checker = BarrierChecker::default();
        self.results.is_sorted_by(|earlier, later| earlier.token < later.token)
            && self.answers.iter().all(|(session, entrance, answer)| {
                let is_logged = match answer {
                    Ok(Done::Passed { result, .. }) => {
                        result.as_ref().is_some_and(|result| self.results.contains(result))
                    }
                    answer => matches!(answer, Err(Denial::Broken { .. })),
                };
                is_logged && checker.on_answer(*session, entrance, answer).is_ok()
            })
    }

    /// Whether all callers wait, and nothing else can happen.
    fn is_stuck(&self) -> bool {
        let waits = |caller: &Caller| caller.request.is_some() && self.answer(caller).is_none();
        self.orphans.is_empty() && self.timers.is_empty() && self.callers.iter().all(waits)
    }
}

impl BarrierModel {
    fn next_request(&self, world: &World, number: usize) -> Act {
        let (caller, value) = (&world.callers[number], format!("{number} {}", world.state.revision()));
        if caller.is_inside {
            return Act::Leave { path: path() };
        }
        let (participant, generation, call) = match self.identity {
            Identity::Name => (format!("w{number}").into(), Some(caller.passed + 1), None),
            Identity::CallId => (Arc::default(), None, Some(value.as_str().into())),
            Identity::Anonymous => (Arc::default(), None, Some(Arc::default())),
        };
        let (plan, value) = (self.plan.clone(), value.as_bytes().into());
        Act::Enter(Entrance {
            path: path(),
            plan,
            node: node(),
            participant,
            generation,
            value,
            call,
            has_results: true,
        })
    }
}

impl Model for BarrierModel {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        let (callers, orphans, timers, results, answers) = <_>::default();
        let (state, actions, faults) = (State::new(Epoch(1), false), self.actions, self.faults);
        let mut world = World { state, callers, orphans, timers, results, answers, actions, faults };
        for _ in 0..self.callers {
            let session = world.open();
            world.callers.push(Caller { session, request: None, passed: 0, is_inside: false });
        }
        vec![world]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        for (number, caller) in world.callers.iter().enumerate() {
            actions.push(if caller.request.is_some() { Action::Retry(number) } else { Action::Request(number) });
            if world.faults > 0 && (self.identity == Identity::Name || caller.request.is_some()) {
                actions.push(Action::Restart(number));
            }
            if world.faults > 0 && self.identity == Identity::Name {
                actions.push(Action::Abort(number));
            }
        }
        actions.extend(world.orphans.iter().copied().map(Action::Expire));
        actions.extend(world.timers.iter().map(|(generation, timer)| Action::Timer(*generation, *timer)));
        actions.retain(|action| world.actions > 0 || matches!(action, Action::Retry(_)));
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut world = world.clone();
        world.actions -= u8::from(!matches!(action, Action::Retry(_)));
        world.faults -= u8::from(matches!(action, Action::Restart(_) | Action::Abort(_)));
        match action {
            Action::Request(number) => world.send(number, self.next_request(&world, number)),
            Action::Retry(number) => world.on_answer(number, world.answer(&world.callers[number])?),
            Action::Restart(number) => {
                let session = world.open();
                let caller = &mut world.callers[number];
                world.orphans.insert(std::mem::replace(&mut caller.session, session));
                caller.is_inside = false;
                if let Some((_, act)) = caller.request.take().filter(|_| self.identity != Identity::Name) {
                    world.send(number, act);
                }
            }
            Action::Abort(number) => {
                let abort = Act::Abort { path: path(), reason: "why".into() };
                world.apply(request(Some(world.callers[number].session), None, abort)).ok()?;
            }
            Action::Expire(session) => {
                world.orphans.remove(&session);
                world.apply(EntryKind::Expire(session)).ok()?;
            }
            Action::Timer(generation, timer) => {
                world.timers.remove(&(generation, timer));
                world.apply(EntryKind::BarrierTimedOut { path: path(), generation, timer }).ok()?;
            }
        }
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("B1 to B5", |_, world: &World| world.is_consistent()),
            Property::always("those that all wait pass", |_, world: &World| !world.is_stuck()),
            Property::sometimes("a generation passes after a fault", |model: &Self, world: &World| {
                world.faults < model.faults && !world.results.is_empty()
            }),
        ]
    }
}

/// Checks each plan and identity, with this number of actions.
fn check(actions: u8, faults: u8) {
    let plan = |parties, departure| Plan { parties, double: false, departure, deadline: None, stays_open: false };
    let (two, second) = (plan(Parties::Count(2), Departure::Abort), Duration::from_secs(1));
    let rendezvous = plan(Parties::Rendezvous { least: 1, most: 2, last_call: second }, Departure::Wait);
    for (plan, identity, callers) in [
        (Plan { deadline: Some(second), ..two.clone() }, Identity::Name, 2),
        (Plan { double: true, ..two.clone() }, Identity::Name, 2),
        (plan(Parties::Group { name: "g".into(), least: 2 }, Departure::Wait), Identity::Name, 2),
        (Plan { deadline: Some(second), ..rendezvous }, Identity::Name, 3),
        (two.clone(), Identity::CallId, 3),
        (Plan { departure: Departure::Wait, ..two }, Identity::Anonymous, 3),
    ] {
        // A third caller multiplies the orders as much as two more actions.
        let actions = actions - 2 * u8::from(callers > 2);
        let checker =
            BarrierModel { plan: plan.clone(), identity, callers, actions, faults }.checker().spawn_dfs().join();
        println!("{plan:?}: {} states", checker.unique_state_count());
        checker.assert_properties();
    }
}

#[test]
fn barrier_keeps_invariants() {
    check(6, 2);
}

#[test]
#[ignore = "slow"]
fn barrier_keeps_invariants_in_longer_runs() {
    check(8, 3);
}
