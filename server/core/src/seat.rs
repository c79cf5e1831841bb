//! The seat of a site: the node that represents a cluster (*site*) in a cluster of clusters.
//!
//! Each *grant* of quorum in a cluster has an epoch, and names a *primary*, which leads that cluster.
//! A seat is a [`Node`] that the primary of the site runs. When the primary changes, the next primary continues the
//! same seat, and its peers notice only a new connection. For that, the site stores every commitment that the seat has
//! made to others ([`SeatState`]). All other state is lost with the old node, and comes back from the peers.
//!
//! ```text
//!   effects of one event --> output gate --> effects to execute at once
//!                              |     ^
//!                  state to store    stored: releases the effects that waited for it
//! ```
//!
//! No layer of the node waits for the site. The [`OutputGate`] holds back outgoing effects until the site has stored the
//! state that they depend on.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};

use crate::{
    DurableState, Effect, Event, Node, Publication,
    coordination::{LogChange, LogMark, SavedLog},
    integration::{SavedViews, ViewMark},
    types::{Address, Duration, Epoch, NodeName, Now, Revision},
};

/// Longest time that a seat waits for its agent to regain the right to lead, as between two grants. The seat does
/// nothing meanwhile.
pub const MAX_PAUSE: Duration = Duration::from_secs(2);

/// Whether an agent that led under `before` keeps its seat when it leads under `now`: no other agent has led in between.
#[must_use]
pub fn keeps_seat(before: Epoch, now: Epoch) -> bool {
    now == before || now == before.next()
}

/// Returns the time between two equal reports of one site: 10 s for every ten `sites`. Every seat stores every report,
/// so the period grows with the number of sites to keep the load of a seat constant (H7).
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
pub struct SeatState {
    /// The durable state that every node stores.
    pub durable: DurableState,
    /// The seat never acts under this grant or an earlier one again.
    pub halted: Epoch,
    /// The log of sessions, names and barriers, as far as the seat has it.
    pub log: Option<SavedLog>,
    /// The views, up to the seat's current view.
    pub views: SavedViews,
    /// The last known addresses of other seats, including lost ones. The seeds of the next seat may not lead to them.
    pub peers: BTreeMap<NodeName, Vec<Address>>,
}

/// A change of the stored state. Fields that are none stay as they are.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SeatChange {
    /// As in [`SeatState`].
    pub durable: Option<DurableState>,
    /// As in [`SeatState`].
    pub halted: Option<Epoch>,
    /// As in [`SeatState`].
    pub log: Option<LogChange>,
    /// As in [`SeatState`].
    pub views: Option<SavedViews>,
    /// As in [`SeatState`].
    pub peers: Option<BTreeMap<NodeName, Vec<Address>>>,
}

impl SeatState {
    /// Applies a change.
    pub fn apply(&mut self, change: SeatChange) {
        let SeatChange { durable, halted, log, views, peers } = change;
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
pub enum GateAction {
    /// Execute this effect; never [`Effect::Persist`].
    Execute(Effect),
    /// Store this change, in order and only while this seat is the site's seat. Then call [`OutputGate::on_stored`].
    Store {
        /// Number of the write, rising.
        number: u64,
        /// The change to store.
        change: SeatChange,
    },
}

/// Holds back a seat's outgoing messages until its site has stored the state that they depend on.
#[derive(Clone, Debug, Default)]
pub struct OutputGate {
    /// The halted epoch, the view and the log position that are stored, or about to be.
    halted: Epoch,
    view: ViewMark,
    log: Option<LogMark>,
    /// The stored log position, and the number and log position of each write under way. None means no log.
    stored_log: Option<LogMark>,
    pending_logs: VecDeque<(u64, Option<LogMark>)>,
    peers: BTreeMap<NodeName, Vec<Address>>,
    /// The [`Node::reports_version`] at which the addresses of the peers were last compared.
    checked_version: u64,
    /// The numbers of the last write, of the last write on which messages depend, and of the last stored write.
    last_write: u64,
    required_write: u64,
    stored_write: u64,
    /// Writes that the node itself waits for, each with its number in the gate and in the node.
    awaited_writes: VecDeque<(u64, u64)>,
    /// Effects that are held back, each with the number of the write that it waits for.
    held_effects: VecDeque<(u64, Effect)>,
}

impl OutputGate {
    /// Returns the output gate of a seat that starts from its site's stored state.
    #[must_use]
    pub fn new(state: &SeatState) -> Self {
        let log = state.log.as_ref().and_then(SavedLog::mark);
        let (halted, view, peers) = (state.halted, state.views.mark.clone(), state.peers.clone());
        Self { halted, view, log, stored_log: log, peers, ..Self::default() }
    }

    /// Handles the effects of one event.
    pub fn on_effects(&mut self, now: Now, node: &Node, effects: Vec<Effect>, out: &mut Vec<GateAction>) {
        let mut change = self.take_commitments(now, node);
        if change != SeatChange::default() {
            self.required_write = self.last_write + 1;
        }
        for effect in &effects {
            if let Effect::Persist { number, durable } = effect {
                change.durable = Some(durable.clone());
                self.awaited_writes.push_back((self.last_write + 1, *number));
            }
        }
        let checked_version = core::mem::replace(&mut self.checked_version, node.reports_version());
        if checked_version != node.reports_version() || change.views.is_some() {
            let mut peers = self.peers.clone();
            let view = node.view().view;
            peers.retain(|name, _| view.as_ref().is_some_and(|view| view.member(name).is_some()));
            peers.extend(node.peers());
            if self.peers != peers {
                self.peers.clone_from(&peers);
                change.peers = Some(peers);
            }
        }
        if change != SeatChange::default() {
            self.last_write += 1;
            out.push(GateAction::Store { number: self.last_write, change });
        }
        for effect in effects {
            match effect {
                Effect::Persist { .. } => {}
                effect if self.stored_write < self.required_write && is_visible_to_others(&effect) => {
                    self.held_effects.push_back((self.required_write, effect));
                }
                effect => out.push(GateAction::Execute(effect)),
            }
        }
    }

    /// Returns the commitments that the node has made since the last call.
    fn take_commitments(&mut self, now: Now, node: &Node) -> SeatChange {
        let mut change = SeatChange::default();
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
            self.pending_logs.push_back((self.last_write + 1, self.log));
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
        self.stored_write = self.stored_write.max(number);
        let log_count = self.pending_logs.partition_point(|(write, _)| *write <= self.stored_write);
        if let Some((_, log)) = self.pending_logs.drain(..log_count).next_back() {
            self.stored_log = log;
        }
        let effect_count = self.held_effects.partition_point(|(needed, _)| *needed <= self.stored_write);
        out.extend(self.held_effects.drain(..effect_count).map(|(_, effect)| effect));
        let write_count = self.awaited_writes.partition_point(|(write, _)| *write <= self.stored_write);
        self.awaited_writes.drain(..write_count).next_back().map(|(_, number)| Event::Persisted { number })
    }
}

/// Whether an effect gives others information that may depend on the site's stored state.
fn is_visible_to_others(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::Send { .. }
            | Effect::Close { .. }
            | Effect::CoordinationReply { .. }
            | Effect::Response { .. }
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

    use super::{GateAction, OutputGate, SeatChange, SeatState};
    use crate::{
        DurableState, Effect, Event, Node, Settings,
        types::{Address, Boot, ConnId, Epoch, Identity, Incarnation, Network, NodeId, NodeName, Now},
        wire::{Frame, Goodbye},
    };

    fn seat(state: SeatState) -> Node {
        let (id, boot) = (NodeId([1; 16]), Boot { count: 1, id: [1; 16] });
        let identity = Identity { name: NodeName::new("berlin").unwrap(), id, boot };
        let endpoints = vec![(Network::new("default").unwrap(), Address::new("a"))];
        let settings = Settings { seat: Some(Epoch(7)), ..Settings::new("eu", identity, endpoints) };
        Node::resume(settings, state, 1).unwrap()
    }

    fn send() -> Effect {
        Effect::Send { conn: ConnId(2), frame: Frame::Close(Goodbye::Idle) }
    }

    #[test]
    fn h9_messages_wait_until_their_state_is_stored() {
        let state = SeatState { halted: Epoch(3), ..SeatState::default() };
        let (node, mut gate) = (seat(state), OutputGate::new(&SeatState::default()));
        let change = SeatChange { halted: Some(Epoch(3)), ..SeatChange::default() };
        let mut actions = Vec::new();
        gate.on_effects(Now::default(), &node, vec![send()], &mut actions);
        assert_eq!(actions, [GateAction::Store { number: 1, change }]);
        // Later effects keep their order.
        actions.clear();
        gate.on_effects(Now::default(), &node, vec![send()], &mut actions);
        assert_eq!(actions, []);
        let mut released = Vec::new();
        assert_eq!((gate.on_stored(1, &mut released), released), (None, vec![send(), send()]));
    }

    #[test]
    fn persist_effect_delays_no_message() {
        let (node, mut gate) = (seat(SeatState::default()), OutputGate::new(&SeatState::default()));
        let durable = DurableState { promised: Incarnation(5), ..DurableState::default() };
        let persist = |number| Effect::Persist { number, durable: durable.clone() };
        let mut actions = Vec::new();
        gate.on_effects(Now::default(), &node, vec![persist(4), send(), persist(5)], &mut actions);
        let change = SeatChange { durable: Some(durable.clone()), ..SeatChange::default() };
        assert_eq!(actions, [GateAction::Store { number: 1, change }, GateAction::Execute(send())]);
        assert_eq!(gate.on_stored(1, &mut Vec::new()), Some(Event::Persisted { number: 5 }));
    }
}
