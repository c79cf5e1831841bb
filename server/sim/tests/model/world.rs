//! The state of the membership model (three nodes, their links and disks), and its transitions.

use std::collections::{BTreeSet, VecDeque};

use quorate_core::{
    integration::{Effect, Integration},
    status::ViewState,
    types::{Incarnation, ViewId},
    wire::Payload,
};

use crate::{
    host::{Host, NOW},
    shared::Shared,
    steps::{News, Step, others},
    witness::Witness,
};

/// How many nodes there are.
pub const NODES: usize = 3;

/// One end of a link.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum End {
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
pub enum Begin {
    /// All nodes run, and no link is up.
    Apart,
    /// All links are up, and all updates have arrived.
    Linked,
    /// All are in one stable view.
    Formed,
    /// The last node was partitioned from the others, and each side has installed its own view.
    Parted,
}

/// A state of the model.
#[derive(Clone, PartialEq, Hash, Debug)]
pub struct World {
    pub hosts: [Shared<Host>; NODES],
    /// The end at the first node of its link to the second.
    pub ends: [[End; NODES]; NODES],
    /// The messages in flight from the first node to the second.
    pub sent: [[Shared<VecDeque<Payload>>; NODES]; NODES],
    /// The checker, with the publications of the nodes.
    pub witness: Shared<Witness>,
    /// The highest incarnation that any node has promised, proposed or installed.
    highest: u64,
    /// The delayed updates.
    pub late: BTreeSet<News>,
    /// The remaining budget of faults.
    pub left: Bounds,
}

impl World {
    /// Returns the initial state of a check.
    pub fn new(begin: Begin, bounds: Bounds) -> Self {
        let calm = Bounds { blame: bounds.blame, ..Bounds::default() };
        let mut world = Self::apart(calm);
        if begin >= Begin::Linked {
            world.go_on(0, |step| matches!(step, Step::News(_) | Step::Connect(..)));
        }
        if begin >= Begin::Formed {
            world.go_on(1, |_| true);
            assert!(world.has_common_view(), "the nodes do not form a view");
        }
        if begin >= Begin::Parted {
            others(2).for_each(|other| world.lose(2, other));
            world.go_on(2, |step| !matches!(step, Step::Connect(..)));
        }
        world.left = bounds;
        world
    }

    fn apart(bounds: Bounds) -> Self {
        let empty = || Shared::new(VecDeque::new());
        let mut world = Self {
            hosts: std::array::from_fn(|number| Shared::new(Host::new(number))),
            ends: [[End::Down; NODES]; NODES],
            sent: std::array::from_fn(|_| std::array::from_fn(|_| empty())),
            witness: Shared::new(Witness::default()),
            highest: 0,
            late: BTreeSet::new(),
            left: bounds,
        };
        (0..NODES).for_each(|number| world.start(number));
        world
    }

    /// Advances along one fixed schedule, in which nothing is late and timers fire only when nothing else can happen.
    fn go_on(&mut self, incarnation: u64, may: impl Fn(&Step) -> bool) {
        self.left.incarnation = incarnation;
        while let Some(next) = self.steps().into_iter().filter(&may).find_map(|step| self.after(step)) {
            *self = next;
        }
    }

    /// Returns the state after a step, or `None` if nothing changes or a bound is exceeded.
    pub fn after(&self, step: Step) -> Option<Self> {
        let mut next = self.clone();
        next.take(step)?;
        // If no more updates may be late, there is only one next step.
        while let Some(news) = next.prompt().filter(|_| next.left.late == 0) {
            next.arrive(news);
        }
        (next.highest <= next.left.incarnation).then_some(next)
    }

    fn take(&mut self, step: Step) -> Option<()> {
        match step {
            Step::News(news) => self.arrive(news),
            Step::Late(news) => {
                self.left.late = self.left.late.checked_sub(1)?;
                self.late.insert(news);
            }
            Step::Timer(number) => return self.fire(number),
            Step::Sync(number) => {
                let result = self.hosts[number].change(Host::sync);
                self.carry_out(number, result);
            }
            Step::Deliver(from, to) => self.deliver(from, to),
            Step::Connect(one, other) => self.arrive(News::Connect(one, other)),
            Step::Notice(one, other) => self.notice(one, other),
            Step::Cut(one, other) => {
                self.left.cuts -= 1;
                self.lose(one, other);
            }
            Step::Split(number) => {
                self.left.splits -= 1;
                others(number).for_each(|other| self.lose(number, other));
            }
            Step::Crash(number, kept) => self.crash(number, kept),
            Step::Start(number) => self.start(number),
        }
        Some(())
    }

    fn arrive(&mut self, news: News) {
        self.late.remove(&news);
        match news {
            News::Connect(one, other) => {
                self.ends[one][other] = End::Up;
                let hello = self.hosts[other].hello();
                self.act(one, |node, out| node.on_link_up(NOW, &hello, out));
            }
            News::Trust(one, other) => {
                self.ends[one][other] = End::Trusted;
                let peer = self.hosts[other].identity.name.clone();
                self.act(one, |node, out| node.on_link_trusted(NOW, &peer, true, Vec::new(), out));
            }
            News::Message(from, to) => self.deliver(from, to),
            News::Batch(number) => {
                self.hosts[number].change(|host| host.batch = false);
                self.act(number, |node, out| node.on_batch(NOW, out));
            }
        }
    }

    fn notice(&mut self, one: usize, other: usize) {
        self.ends[one][other] = End::Down;
        self.drop_sent(other, one);
        let peer = self.hosts[other].identity.name.clone();
        self.act(one, |node, out| node.on_link_down(NOW, &peer, Vec::new(), out));
    }

    /// Drops the messages in flight from one node to another.
    fn drop_sent(&mut self, from: usize, to: usize) {
        self.sent[from][to] = Shared::new(VecDeque::new());
        self.late.remove(&News::Message(from, to));
    }

    /// Fails both ends of a link. Each end notices that in its own step, and receives messages until then.
    fn lose(&mut self, one: usize, other: usize) {
        for (from, to) in [(one, other), (other, one)] {
            if self.ends[from][to] != End::Down {
                self.ends[from][to] = End::Lost;
                self.late.retain(|news| ![News::Trust(from, to), News::Connect(to, from)].contains(news));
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
            self.left.timeouts = self.left.timeouts.checked_sub(1)?;
        }
        Some(())
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let Some(payload) = self.sent[from][to].change(VecDeque::pop_front) else { return };
        let peer = self.hosts[from].identity.clone();
        self.act(to, |node, out| node.on_message(NOW, &peer, payload, out));
    }

    fn crash(&mut self, number: usize, kept: usize) {
        self.left.crashes -= 1;
        let identity = self.hosts[number].identity.clone();
        self.witness.change(|witness| witness.crashed(&identity));
        self.hosts[number].change(|host| host.crash(kept));
        self.late.remove(&News::Batch(number));
        for other in others(number) {
            self.lose(number, other);
            self.ends[number][other] = End::Down;
            self.drop_sent(other, number);
        }
    }

    fn start(&mut self, number: usize) {
        let blame = self.left.blame;
        let effects = self.hosts[number].change(|host| host.start(blame));
        let identity = self.hosts[number].identity.clone();
        self.witness.change(|witness| witness.started(&identity));
        self.carry_out(number, Ok(effects));
    }

    /// Runs an action on a node, and executes its effects.
    fn act(&mut self, number: usize, act: impl FnOnce(&mut Integration, &mut Vec<Effect>)) {
        let result = self.hosts[number].change(|host| host.act(act));
        self.carry_out(number, result);
    }

    fn carry_out(&mut self, number: usize, result: Result<Vec<Effect>, String>) {
        match result {
            Ok(effects) => effects.into_iter().for_each(|effect| self.effect(number, effect)),
            Err(said) => self.witness.change(|witness| witness.fail("core", said)),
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
            Effect::TransitionStarted { .. } => self.witness.change(|witness| witness.on_left(me)),
            Effect::View { view, installed } => self.witness.change(|witness| {
                witness.on_view(me, &view);
                if installed {
                    witness.on_install(me, &view);
                }
            }),
            Effect::Stable { id, .. } => self.witness.change(|witness| witness.on_stable(me, &id)),
            _ => {}
        }
    }

    /// Sends a message, unless the node or its peer knows that the link is down.
    fn send(&mut self, from: usize, to: usize, payload: Payload) {
        match (self.ends[from][to], self.ends[to][from]) {
            (End::Down, _) | (End::Lost, End::Down) => {}
            _ => self.sent[from][to].change(|sent| sent.push_back(payload)),
        }
    }

    /// Whether only a fault can still happen.
    pub fn is_quiet(&self) -> bool {
        let mut unhurried = self.clone();
        unhurried.left.timeouts = 1;
        let is_over = |step| match step {
            Step::Timer(number) => unhurried.clone().fire(number).is_none(),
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
