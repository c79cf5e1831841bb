//! The state of the membership model (three nodes, their links and disks), and its transitions.

use std::collections::{BTreeSet, VecDeque};

use quorate_core::{
    integration::{Effect, Integration},
    status::ViewState,
    types::{Incarnation, ViewId},
    wire::Payload,
};

use crate::membership::{
    checker::Invariants,
    host::{Host, NOW},
    steps::{Step, Update, others},
};
use crate::shared::Shared;

/// How many nodes there are.
pub const NODES: usize = 3;

/// One end of a link.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum LinkEnd {
    /// Down, and the node knows it.
    Down,
    /// Up; the peer does not count as reached yet.
    Up,
    /// Up, and the peer counts as reached.
    Trusted,
    /// It has failed, and the node has not noticed.
    Lost,
}

/// The remaining budget of faults, and the bounds of the search.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Bounds {
    /// Crashes, each at any point; every node comes back.
    pub crashes: usize,
    /// Links that fail, and come up again.
    pub cuts: usize,
    /// Nodes that lose both links at once, and get them back.
    pub splits: usize,
    /// Late updates, each with any delay. Other updates arrive at once.
    pub late: usize,
    /// Transitions that are aborted by the timeout of a phase, whether or not the phase really took too long.
    pub timeouts: usize,
    /// The highest incarnation that may be promised. States beyond it are not explored.
    pub incarnation: u64,
    /// Whether a node that did not answer in time is kept out afterwards. Otherwise each timeout seems to be caused by
    /// the waiting node's own pause.
    pub blame: bool,
}

/// The initial state of a check.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Initial {
    /// All nodes run, and no link is up.
    Unlinked,
    /// All links are up, and all updates have arrived.
    Linked,
    /// All are in one stable view.
    Formed,
    /// The last node was partitioned from the others, and each side has installed its own view.
    Partitioned,
}

/// A state of the model.
#[derive(Clone, PartialEq, Hash, Debug)]
pub struct World {
    pub hosts: [Shared<Host>; NODES],
    /// The end at the first node of its link to the second.
    pub ends: [[LinkEnd; NODES]; NODES],
    /// The messages in flight from the first node to the second.
    pub sent: [[Shared<VecDeque<Payload>>; NODES]; NODES],
    /// The checker, with the publications of the nodes.
    pub invariants: Shared<Invariants>,
    /// The highest incarnation that any node has promised, proposed or installed.
    highest: u64,
    /// The delayed updates.
    pub late: BTreeSet<Update>,
    /// The remaining budget of faults.
    pub budget: Bounds,
}

impl World {
    /// Returns the initial state of a check.
    pub fn new(initial: Initial, bounds: Bounds) -> Self {
        let setup = Bounds { blame: bounds.blame, ..Bounds::default() };
        let mut world = Self::unlinked(setup);
        if initial >= Initial::Linked {
            world.advance(0, |step| matches!(step, Step::Arrive(_) | Step::Connect(..)));
        }
        if initial >= Initial::Formed {
            world.advance(1, |_| true);
            assert!(world.has_common_view(), "the nodes do not form a view");
        }
        if initial >= Initial::Partitioned {
            others(2).for_each(|other| world.fail_link(2, other));
            world.advance(2, |step| !matches!(step, Step::Connect(..)));
        }
        world.budget = bounds;
        world
    }

    fn unlinked(bounds: Bounds) -> Self {
        let empty = || Shared::new(VecDeque::new());
        let mut world = Self {
            hosts: std::array::from_fn(|number| Shared::new(Host::new(number))),
            ends: [[LinkEnd::Down; NODES]; NODES],
            sent: std::array::from_fn(|_| std::array::from_fn(|_| empty())),
            invariants: Shared::new(Invariants::default()),
            highest: 0,
            late: BTreeSet::new(),
            budget: bounds,
        };
        (0..NODES).for_each(|number| world.start(number));
        world
    }

    /// Advances along one fixed schedule, in which nothing is late and timers fire only when nothing else can happen.
    fn advance(&mut self, incarnation: u64, is_allowed: impl Fn(&Step) -> bool) {
        self.budget.incarnation = incarnation;
        while let Some(next) = self.steps().into_iter().filter(&is_allowed).find_map(|step| self.after(step)) {
            *self = next;
        }
    }

    /// Returns the state after a step, or `None` if nothing changes or a bound is exceeded.
    pub fn after(&self, step: Step) -> Option<Self> {
        let mut next = self.clone();
        next.apply(step)?;
        // If no more updates may be late, there is only one next step.
        while let Some(update) = next.next_immediate().filter(|_| next.budget.late == 0) {
            next.arrive(update);
        }
        (next.highest <= next.budget.incarnation).then_some(next)
    }

    fn apply(&mut self, step: Step) -> Option<()> {
        match step {
            Step::Arrive(update) => self.arrive(update),
            Step::Delay(update) => {
                self.budget.late = self.budget.late.checked_sub(1)?;
                self.late.insert(update);
            }
            Step::Timer(number) => return self.fire(number),
            Step::Sync(number) => {
                let result = self.hosts[number].change(Host::sync);
                self.execute(number, result);
            }
            Step::Deliver(from, to) => self.deliver(from, to),
            Step::Connect(first, other) => self.arrive(Update::Connect(first, other)),
            Step::DetectFailure(first, other) => self.detect_failure(first, other),
            Step::Cut(first, other) => {
                self.budget.cuts -= 1;
                self.fail_link(first, other);
            }
            Step::Split(number) => {
                self.budget.splits -= 1;
                others(number).for_each(|other| self.fail_link(number, other));
            }
            Step::Crash(number, stored) => self.crash(number, stored),
            Step::Start(number) => self.start(number),
        }
        Some(())
    }

    fn arrive(&mut self, update: Update) {
        self.late.remove(&update);
        match update {
            Update::Connect(first, other) => {
                self.ends[first][other] = LinkEnd::Up;
                let hello = self.hosts[other].hello();
                self.act(first, |node, out| node.on_link_up(NOW, &hello, out));
            }
            Update::Trust(first, other) => {
                self.ends[first][other] = LinkEnd::Trusted;
                let peer = self.hosts[other].identity.name.clone();
                self.act(first, |node, out| node.on_link_trusted(NOW, &peer, true, Vec::new(), out));
            }
            Update::Message(from, to) => self.deliver(from, to),
            Update::Batch(number) => {
                self.hosts[number].change(|host| host.batch = false);
                self.act(number, |node, out| node.on_batch(NOW, out));
            }
        }
    }

    fn detect_failure(&mut self, first: usize, other: usize) {
        self.ends[first][other] = LinkEnd::Down;
        self.drop_sent(other, first);
        let peer = self.hosts[other].identity.name.clone();
        self.act(first, |node, out| node.on_link_down(NOW, &peer, Vec::new(), out));
    }

    /// Drops the messages in flight from one node to another.
    fn drop_sent(&mut self, from: usize, to: usize) {
        self.sent[from][to] = Shared::new(VecDeque::new());
        self.late.remove(&Update::Message(from, to));
    }

    /// Fails both ends of a link. Each end notices that in its own step, and receives messages until then.
    fn fail_link(&mut self, first: usize, other: usize) {
        for (from, to) in [(first, other), (other, first)] {
            if self.ends[from][to] != LinkEnd::Down {
                self.ends[from][to] = LinkEnd::Lost;
                self.late.retain(|update| ![Update::Trust(from, to), Update::Connect(to, from)].contains(update));
            }
        }
    }

    fn fire(&mut self, number: usize) -> Option<()> {
        let (before, token) = (self.hosts[number].clone(), self.hosts[number].token);
        let (mut settled, steady) = (false, |effect: &Effect| matches!(effect, Effect::MapChanged { .. }));
        self.act(number, |node, out| {
            node.on_transition_timer(NOW, token, out);
            settled = out.iter().any(steady);
        });
        if before == self.hosts[number] {
            return None;
        }
        if !settled {
            self.budget.timeouts = self.budget.timeouts.checked_sub(1)?;
        }
        Some(())
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let Some(payload) = self.sent[from][to].change(VecDeque::pop_front) else { return };
        let peer = self.hosts[from].identity.clone();
        self.act(to, |node, out| node.on_message(NOW, &peer, payload, out));
    }

    fn crash(&mut self, number: usize, stored: usize) {
        self.budget.crashes -= 1;
        let identity = self.hosts[number].identity.clone();
        self.invariants.change(|invariants| invariants.on_crash(&identity));
        self.hosts[number].change(|host| host.crash(stored));
        self.late.remove(&Update::Batch(number));
        for other in others(number) {
            self.fail_link(number, other);
            self.ends[number][other] = LinkEnd::Down;
            self.drop_sent(other, number);
        }
    }

    fn start(&mut self, number: usize) {
        let blame = self.budget.blame;
        let effects = self.hosts[number].change(|host| host.start(blame));
        let identity = self.hosts[number].identity.clone();
        self.invariants.change(|invariants| invariants.on_start(&identity));
        self.execute(number, Ok(effects));
    }

    /// Runs an action on a node, and executes its effects.
    fn act(&mut self, number: usize, act: impl FnOnce(&mut Integration, &mut Vec<Effect>)) {
        let result = self.hosts[number].change(|host| host.act(act));
        self.execute(number, result);
    }

    fn execute(&mut self, number: usize, result: Result<Vec<Effect>, String>) {
        match result {
            Ok(effects) => effects.into_iter().for_each(|effect| self.effect(number, effect)),
            Err(message) => self.invariants.change(|invariants| invariants.fail("core", message)),
        }
    }

    fn effect(&mut self, number: usize, effect: Effect) {
        self.highest = self.highest.max(incarnation(&effect).0);
        let me = &self.hosts[number].identity;
        match effect {
            Effect::Send { peer, payload } => {
                let to = self.hosts.iter().position(|host| host.identity.name == peer);
                to.into_iter().for_each(|to| self.send(number, to, payload.clone()));
            }
            Effect::TransitionStarted { .. } => self.invariants.change(|invariants| invariants.on_left(me)),
            Effect::View { view, installed } => self.invariants.change(|invariants| {
                invariants.on_view(me, &view);
                if installed {
                    invariants.on_install(me, &view);
                }
            }),
            Effect::Stable { id, .. } => self.invariants.change(|invariants| invariants.on_stable(me, &id)),
            _ => {}
        }
    }

    /// Sends a message, unless the node or its peer knows that the link is down.
    fn send(&mut self, from: usize, to: usize, payload: Payload) {
        match (self.ends[from][to], self.ends[to][from]) {
            (LinkEnd::Down, _) | (LinkEnd::Lost, LinkEnd::Down) => {}
            _ => self.sent[from][to].change(|sent| sent.push_back(payload)),
        }
    }

    /// Whether only a fault can still happen.
    pub fn is_quiet(&self) -> bool {
        let mut probe = self.clone();
        probe.budget.timeouts = 1;
        let is_over = |step| match step {
            Step::Timer(number) => probe.clone().fire(number).is_none(),
            step => matches!(step, Step::Cut(..) | Step::Split(_) | Step::Crash(..)),
        };
        self.steps().into_iter().all(is_over)
    }

    /// Whether all nodes are in one view and may act on it.
    pub fn has_common_view(&self) -> bool {
        let views: BTreeSet<Option<&ViewId>> = self.hosts.iter().map(|host| stable_view(host)).collect();
        views.len() == 1 && !views.contains(&None)
    }
}

/// Returns the incarnation in an effect. Promises alone would not do: a broken core may omit them, and its check must
/// terminate too.
fn incarnation(effect: &Effect) -> Incarnation {
    match effect {
        Effect::Persist { promised, .. } => *promised,
        Effect::Send { payload: Payload::Prepare(proposal), .. } => proposal.id.incarnation,
        Effect::View { view, .. } => view.id.incarnation,
        _ => Incarnation(0),
    }
}

fn stable_view(host: &Host) -> Option<&ViewId> {
    let (view, state) = host.node.as_ref()?.view();
    view.map(|view| &view.id).filter(|_| state == ViewState::Stable)
}
