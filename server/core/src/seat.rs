//! The seat of a site: the node that represents a cluster in a cluster of clusters.
//!
//! A seat is a [`Node`] that the primary of the site runs. When the primary changes, the next primary continues the
//! same seat, and its peers notice only a new connection. For that, the site stores every commitment that the seat has
//! made to others ([`Kept`]). All other state is lost with the old node, and comes back from the peers.
//!
//! ```text
//!   effects of one event --> output gate --> effects to execute at once
//!                              |     ^
//!                  state to store    stored: releases the effects that waited for it
//! ```
//!
//! No layer of the node waits for the site. The [`Outlet`] holds back outgoing effects until the site has stored the
//! state that they depend on.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};

use crate::{
    Durable, Effect, Event, Node, Publication,
    coordination::{LogChange, LogMark, SavedLog},
    integration::{SavedViews, ViewMark},
    types::{Address, Duration, Epoch, NodeName, Now, Revision},
};

/// Longest time that a seat waits for its agent to regain the right to lead, as between two grants. The seat does
/// nothing meanwhile.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// Whether an agent that led under `before` keeps its seat when it leads under `now`: no other agent has led in between.
#[must_use]
pub fn continues(before: Epoch, now: Epoch) -> bool {
    now == before || now == before.next()
}

/// Returns the time between two equal reports of one site: 10 s for every ten `sites`. Every seat stores every report,
/// so its load does not grow with the number of sites (H7).
#[must_use]
pub fn report_period(sites: usize) -> Duration {
    Duration::from_secs(10) * sites.div_ceil(10).clamp(1, 100) as u32
}

/// Returns how long the last report of a lost site is kept: three periods. After a loss of its state, the cluster above
/// grants no name for the longest such time.
#[must_use]
pub fn report_ttl(sites: usize) -> Duration {
    report_period(sites) * 3
}

/// Returns the number of a new seat, from the number of the `last` seat and the `epoch` of the site. The site stores it
/// before the seat starts. The epoch alone is not enough: a primary that was frozen may take the seat again under the
/// same grant.
#[must_use]
pub fn next_number(last: Epoch, epoch: Epoch) -> Epoch {
    epoch.max(Epoch(last.0.saturating_add(1)))
}

/// The state of a seat that its site stores.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Kept {
    /// The durable state that every node stores.
    pub durable: Durable,
    /// The seat never acts under this grant or an earlier one again.
    pub halted: Epoch,
    /// The log of sessions, names and barriers, as far as the seat has it.
    pub log: Option<SavedLog>,
    /// The views, up to the seat's current view.
    pub views: SavedViews,
    /// The last known addresses of other seats. Nothing depends on them, but the next seat finds its peers sooner.
    pub peers: BTreeMap<NodeName, Vec<Address>>,
}

/// A change of the stored state. Fields that are none stay as they are.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Change {
    /// As in [`Kept`].
    pub durable: Option<Durable>,
    /// As in [`Kept`].
    pub halted: Option<Epoch>,
    /// As in [`Kept`].
    pub log: Option<LogChange>,
    /// As in [`Kept`].
    pub views: Option<SavedViews>,
    /// As in [`Kept`].
    pub peers: Option<BTreeMap<NodeName, Vec<Address>>>,
}

impl Kept {
    /// Applies a change.
    pub fn apply(&mut self, change: Change) {
        let Change { durable, halted, log, views, peers } = change;
        self.durable = durable.unwrap_or_else(|| core::mem::take(&mut self.durable));
        self.halted = halted.unwrap_or(self.halted);
        self.views = views.unwrap_or_else(|| core::mem::take(&mut self.views));
        self.peers = peers.unwrap_or_else(|| core::mem::take(&mut self.peers));
        if let Some(log) = log {
            log.apply(&mut self.log);
        }
    }
}

/// An action that the output gate asks its caller to take.
#[derive(Clone, PartialEq, Debug)]
pub enum Step {
    /// Execute this effect; never [`Effect::Persist`].
    Do(Effect),
    /// Store this change, in order and only while this seat is the site's seat. Then call [`Outlet::on_stored`].
    Store {
        /// Number of the write, rising.
        number: u64,
        /// The change to store.
        change: Change,
    },
}

/// Holds back a seat's outgoing messages until its site has stored the state that they depend on.
#[derive(Clone, Debug, Default)]
pub struct Outlet {
    /// The state that is stored, or about to be.
    halted: Epoch,
    view: ViewMark,
    log: Option<LogMark>,
    /// How far the log is stored, and how far it will be with each write under way.
    stored_log: Option<LogMark>,
    logs: VecDeque<(u64, Option<LogMark>)>,
    peers: BTreeMap<NodeName, Vec<Address>>,
    /// The last update about other nodes whose addresses were checked.
    looked: u64,
    /// The numbers of the last write, of the last write on which messages depend, and of the last stored write.
    written: u64,
    needed: u64,
    stored: u64,
    /// Writes that the node itself waits for, each with its number in the gate and in the node.
    awaited: VecDeque<(u64, u64)>,
    /// Effects that wait for a write.
    waiting: VecDeque<(u64, Effect)>,
}

impl Outlet {
    /// Returns the output gate of a seat that starts from its site's stored state.
    #[must_use]
    pub fn new(kept: &Kept) -> Self {
        let log = kept.log.as_ref().and_then(SavedLog::mark);
        let (halted, view, peers) = (kept.halted, kept.views.mark.clone(), kept.peers.clone());
        Self { halted, view, log, stored_log: log, peers, ..Self::default() }
    }

    /// Handles the effects of one event.
    pub fn pass(&mut self, now: Now, node: &Node, effects: Vec<Effect>, out: &mut Vec<Step>) {
        let mut change = self.commit(now, node);
        if change != Change::default() {
            self.needed = self.written + 1;
        }
        for effect in &effects {
            if let Effect::Persist { number, durable } = effect {
                change.durable = Some(durable.clone());
                self.awaited.push_back((self.written + 1, *number));
            }
        }
        if core::mem::replace(&mut self.looked, node.heard()) != node.heard() {
            let mut peers = self.peers.clone();
            peers.extend(node.peers());
            let view = node.view().view;
            peers.retain(|name, _| view.as_ref().is_some_and(|view| view.member(name).is_some()));
            if self.peers != peers {
                self.peers.clone_from(&peers);
                change.peers = Some(peers);
            }
        }
        if change != Change::default() {
            self.written += 1;
            out.push(Step::Store { number: self.written, change });
        }
        for effect in effects {
            match effect {
                Effect::Persist { .. } => {}
                effect if self.stored < self.needed && tells_others(&effect) => {
                    self.waiting.push_back((self.needed, effect));
                }
                effect => out.push(Step::Do(effect)),
            }
        }
    }

    /// Returns the commitments that the node has made since the last call.
    fn commit(&mut self, now: Now, node: &Node) -> Change {
        let mut change = Change::default();
        let (halted, view) = node.commitment();
        if core::mem::replace(&mut self.halted, halted) != halted {
            change.halted = Some(halted);
        }
        if self.view != view {
            self.view = view;
            change.views = Some(node.saved_views());
        }
        if node.log_differs(self.log.as_ref()) {
            let log = node.log_change(now, self.log);
            self.log = log.mark(self.log);
            self.logs.push_back((self.written + 1, self.log));
            change.log = Some(log);
        }
        change
    }

    /// Returns the epoch with which the log of sessions, names and barriers began, and the revision up to which the
    /// next seat will have it. Readers must not see more.
    #[must_use]
    pub fn stored_log(&self) -> Option<(Epoch, Revision)> {
        self.stored_log.map(|log| (log.origin, log.end))
    }

    /// Handles the completion of the write with this number, and of all earlier writes. Adds the effects that may be
    /// executed now, and returns an event to pass to the node afterwards.
    pub fn on_stored(&mut self, number: u64, out: &mut Vec<Effect>) -> Option<Event> {
        self.stored = self.stored.max(number);
        let logs = self.logs.partition_point(|(write, _)| *write <= self.stored);
        if let Some((_, log)) = self.logs.drain(..logs).next_back() {
            self.stored_log = log;
        }
        let free = self.waiting.partition_point(|(needed, _)| *needed <= self.stored);
        out.extend(self.waiting.drain(..free).map(|(_, effect)| effect));
        let done = self.awaited.partition_point(|(write, _)| *write <= self.stored);
        self.awaited.drain(..done).next_back().map(|(_, number)| Event::Persisted { number })
    }
}

/// Whether an effect gives others information that may depend on the site's stored state.
fn tells_others(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::Send { .. }
            | Effect::Close { .. }
            | Effect::Coordinated { .. }
            | Effect::Answered { .. }
            | Effect::Process(_)
            | Effect::Call { .. }
            | Effect::Publish(
                Publication::Coordination(_)
                    | Publication::View { .. }
                    | Publication::Stable { .. }
                    | Publication::TransitionStarted { .. }
            )
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{Change, Kept, Outlet, Step};
    use crate::{
        Durable, Effect, Event, Node, Settings,
        types::{Address, Boot, ConnId, Epoch, Identity, Incarnation, Network, NodeId, NodeName, Now},
        wire::{Frame, Goodbye},
    };

    fn seat(kept: Kept) -> Node {
        let (id, boot) = (NodeId([1; 16]), Boot { count: 1, id: [1; 16] });
        let identity = Identity { name: NodeName::new("berlin").unwrap(), id, boot };
        let endpoints = vec![(Network::new("default").unwrap(), Address::new("a"))];
        let settings = Settings { seat: Some(Epoch(7)), ..Settings::new("eu", identity, endpoints) };
        Node::resume(settings, kept, 1).unwrap()
    }

    fn send() -> Effect {
        Effect::Send { conn: ConnId(2), frame: Frame::Close(Goodbye::Idle) }
    }

    #[test]
    fn h9_nothing_is_sent_before_what_it_depends_on_is_stored() {
        let kept = Kept { halted: Epoch(3), ..Kept::default() };
        let (node, mut outlet) = (seat(kept), Outlet::new(&Kept::default()));
        let change = Change { halted: Some(Epoch(3)), ..Change::default() };
        let mut steps = Vec::new();
        outlet.pass(Now::default(), &node, vec![send()], &mut steps);
        assert_eq!(steps, [Step::Store { number: 1, change }]);
        // Later effects keep their order.
        steps.clear();
        outlet.pass(Now::default(), &node, vec![send()], &mut steps);
        assert_eq!(steps, []);
        let mut free = Vec::new();
        assert_eq!((outlet.on_stored(1, &mut free), free), (None, vec![send(), send()]));
    }

    #[test]
    fn what_the_node_itself_waits_for_holds_nothing_back() {
        let (node, mut outlet) = (seat(Kept::default()), Outlet::new(&Kept::default()));
        let durable = Durable { promised: Incarnation(5), ..Durable::default() };
        let persist = |number| Effect::Persist { number, durable: durable.clone() };
        let mut steps = Vec::new();
        outlet.pass(Now::default(), &node, vec![persist(4), send(), persist(5)], &mut steps);
        let change = Change { durable: Some(durable.clone()), ..Change::default() };
        assert_eq!(steps, [Step::Store { number: 1, change }, Step::Do(send())]);
        assert_eq!(outlet.on_stored(1, &mut Vec::new()), Some(Event::Persisted { number: 5 }));
    }
}
