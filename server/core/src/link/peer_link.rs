//! The link to one peer: its channels, its session and its state. [`LinkState`] shows the transitions.
//! A peer that is a *seat* represents a site, and may move to another machine without counting as lost.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::{
    Effect,
    effect::Out,
    window::{Inbox, Outbox},
};
use crate::{
    channel::ChannelId,
    status::{LinkState, LinkStatus},
    types::{Duration, Identity, Instant, Loss, Network, NodeName},
    wire::{Frame, Goodbye, Hello, Payload},
};

/// A reset is repeated after this fraction of the time for which it has had no answer.
const RESET_BACKOFF_DIVISOR: u32 = 4;

/// The link to one peer.
#[derive(Clone, Debug)]
pub struct Link {
    hello: Arc<Hello>,
    state: LinkState,
    since: Instant,
    channels: BTreeMap<ChannelId, LinkChannel>,
    active: Option<ChannelId>,
    /// When the reset was last repeated.
    reset_repeated_at: Instant,
    own_session: u64,
    peer_session: u64,
    outbox: Outbox,
    inbox: Inbox,
    /// The latest failure on each network. `None` stands for a relayed channel, or for the link itself.
    losses: BTreeMap<Option<Network>, Loss>,
    failures: u64,
    last_relay_attempt: Instant,
    next_relay: usize,
    /// Whether a direct channel was stable for long enough, and direct channels have been up without a gap since.
    has_stable_channel: bool,
    /// Whether answers arrive in time on a direct channel.
    fresh: bool,
    /// Whether a new session is being agreed on with a seat that has moved.
    moved: bool,
    /// Whether the peer needs the link.
    pub peer_wants: bool,
    /// Start of the idle time, after which a link that is not needed is closed.
    pub idle_since: Instant,
}

/// A channel as the link sees it.
#[derive(Clone, Debug)]
struct LinkChannel {
    /// Rank of the channel: 0 is the preferred network, and relayed channels come last.
    preference: usize,
    network: Option<Network>,
    fresh: bool,
    since: Instant,
}

impl Link {
    /// A link without channels.
    pub fn new(now: Instant, hello: Arc<Hello>) -> Self {
        Self {
            hello,
            state: LinkState::Down,
            since: now,
            channels: BTreeMap::new(),
            active: None,
            reset_repeated_at: now,
            own_session: 0,
            peer_session: 0,
            outbox: Outbox::default(),
            inbox: Inbox::default(),
            losses: BTreeMap::new(),
            failures: 0,
            last_relay_attempt: now,
            next_relay: 0,
            has_stable_channel: false,
            fresh: false,
            moved: false,
            peer_wants: false,
            idle_since: now,
        }
    }

    /// The identity of the peer.
    pub fn peer(&self) -> &Identity {
        &self.hello.identity
    }

    /// Returns the peer's last handshake message.
    pub fn hello(&self) -> &Arc<Hello> {
        &self.hello
    }

    /// Its state.
    pub fn state(&self) -> LinkState {
        self.state
    }

    /// Returns when the link entered its state.
    pub fn since(&self) -> Instant {
        self.since
    }

    /// Whether the peer counts as reached: the link is up, a direct channel has been good for long enough, and some
    /// direct channel has been up ever since.
    pub fn is_trusted(&self) -> bool {
        self.is_reached() && self.has_stable_channel
    }

    fn is_reached(&self) -> bool {
        self.state == LinkState::Up || self.moved
    }

    /// Whether answers arrive in time on a direct channel.
    #[must_use]
    pub fn is_fresh(&self) -> bool {
        self.fresh
    }

    /// Whether there is a channel over this network; over any network, if none is given.
    pub(super) fn reaches_over(&self, network: Option<&Network>) -> bool {
        let is_match = |channel: &LinkChannel| {
            channel.network.is_some() && network.is_none_or(|wanted| channel.network.as_ref() == Some(wanted))
        };
        self.channels.values().any(is_match)
    }

    /// The channel that carries messages.
    pub fn active(&self) -> Option<&ChannelId> {
        self.active.as_ref()
    }

    /// The latest failure on each network: why the peer is down, or not trusted.
    pub fn losses(&self) -> Vec<(Option<Network>, Loss)> {
        let mut losses = self.losses.clone();
        for channel in self.channels.values().filter(|channel| channel.network.is_some() && !self.has_stable_channel) {
            losses.insert(channel.network.clone(), Loss::Damped);
        }
        losses.into_iter().collect()
    }

    /// Records that a channel could not be opened, unless a more specific cause is known.
    pub fn record_loss(&mut self, network: Option<Network>, loss: Loss) {
        let is_specific = |loss| matches!(loss, Loss::Silent(_) | Loss::Reset | Loss::Left | Loss::Restarted);
        let known = self.losses.get(&network).copied();
        if !known.is_some_and(is_specific) {
            self.losses.insert(network, loss);
        }
    }

    pub(super) fn add_channel(
        &mut self,
        now: Instant,
        id: ChannelId,
        hello: &Arc<Hello>,
        preference: usize,
        network: Option<Network>,
        out: Out<'_>,
    ) {
        if self.hello.identity != hello.identity {
            (self.own_session, self.peer_session) = (0, 0);
            self.peer_wants = false;
            self.idle_since = now;
        }
        self.hello = hello.clone();
        self.losses.remove(&network);
        self.channels.insert(id, LinkChannel { preference, network, fresh: true, since: now });
        self.update_freshness(out);
    }

    fn update_freshness(&mut self, out: Out<'_>) {
        let fresh = self.channels.values().any(|channel| channel.network.is_some() && channel.fresh);
        if core::mem::replace(&mut self.fresh, fresh) != fresh {
            out.push(Effect::Fresh { peer: self.peer().name.clone(), fresh });
        }
    }

    /// Starts a new session.
    pub(super) fn open(&mut self, now: Instant, session: u64, out: Out<'_>) {
        self.own_session = session;
        self.outbox = Outbox::default();
        self.inbox = Inbox::default();
        self.set_state(now, LinkState::Reset);
        self.select_channel(now, out);
        self.send_reset(out);
    }

    pub(super) fn remove_channel(&mut self, now: Instant, id: &ChannelId, loss: Loss, out: Out<'_>) {
        let was_trusted = self.is_trusted();
        let Some(channel) = self.channels.remove(id) else { return };
        self.losses.insert(channel.network, loss);
        self.update_freshness(out);
        self.has_stable_channel &= self.channels.values().any(|channel| channel.network.is_some());
        if self.channels.is_empty() {
            self.go_down(now, was_trusted, out);
            return;
        }
        if was_trusted && !self.is_trusted() {
            out.push(Effect::Trusted { peer: self.peer().clone(), trusted: false });
        }
        self.select_channel(now, out);
    }

    fn go_down(&mut self, now: Instant, was_trusted: bool, out: Out<'_>) {
        let was_up = self.is_reached();
        self.active = None;
        self.moved = false;
        self.set_state(now, LinkState::Down);
        self.last_relay_attempt = now;
        if was_trusted {
            out.push(Effect::Trusted { peer: self.peer().clone(), trusted: false });
        }
        if was_up {
            self.failures += 1;
            out.push(Effect::Down { peer: self.peer().clone(), losses: self.losses(), moved: false });
        }
    }

    /// Ends the session although channels are up. Reports the link as down, and starts a new session at once.
    pub(super) fn fail(&mut self, now: Instant, loss: Loss, session: u64, out: Out<'_>) {
        let was_trusted = self.is_trusted();
        self.losses.insert(None, loss);
        self.go_down(now, was_trusted, out);
        self.open(now, session, out);
    }

    /// Handles a new session of the peer. A seat starts a new session when it has moved.
    fn on_peer_session(&mut self, now: Instant, session: u64, out: Out<'_>) {
        if self.hello.seat.is_none() {
            return self.fail(now, Loss::Reset, session, out);
        }
        self.moved = true;
        out.push(Effect::Down { peer: self.peer().clone(), losses: Vec::new(), moved: true });
        self.open(now, session, out);
    }

    pub(super) fn trust_channel(&mut self, id: &ChannelId, out: Out<'_>) {
        let was_trusted = self.is_trusted();
        self.has_stable_channel |= self.channels.contains_key(id);
        if !was_trusted && self.is_trusted() {
            out.push(Effect::Trusted { peer: self.peer().clone(), trusted: true });
        }
    }

    pub(super) fn set_channel_fresh(&mut self, now: Instant, id: &ChannelId, fresh: bool, out: Out<'_>) {
        if let Some(channel) = self.channels.get_mut(id) {
            channel.fresh = fresh;
            self.update_freshness(out);
            self.select_channel(now, out);
        }
    }

    /// Chooses the channel for messages: fresh before stale, direct before relayed, networks in order. Messages that
    /// the last channel may have lost are sent again.
    fn select_channel(&mut self, now: Instant, out: Out<'_>) {
        let rank = |(id, channel): &(&ChannelId, &LinkChannel)| (!channel.fresh, channel.preference, (*id).clone());
        let best = self.channels.iter().min_by_key(rank).map(|(id, _)| id.clone());
        if best == self.active {
            return;
        }
        self.active = best;
        out.push(Effect::Changed { peer: self.peer().name.clone() });
        if self.state == LinkState::Up {
            self.resend(now, true, 1, out);
        }
    }

    fn set_state(&mut self, now: Instant, state: LinkState) {
        self.state = state;
        self.since = now;
    }

    fn send_reset(&self, out: Out<'_>) {
        self.transmit(Frame::LinkReset { own: self.own_session, peer: self.peer_session }, out);
    }

    fn transmit(&self, frame: Frame, out: Out<'_>) {
        if let Some(id) = &self.active {
            out.push(Effect::Send { id: id.clone(), frame });
        }
    }

    /// Handles a reset, in which the peer names its own session and the session of this end that it knows.
    pub(super) fn on_reset(
        &mut self,
        now: Instant,
        id: &ChannelId,
        session: u64,
        echoed_session: u64,
        next_session: &mut u64,
        out: Out<'_>,
    ) {
        if !self.channels.contains_key(id) || session < self.peer_session {
            return;
        }
        if session > self.peer_session {
            self.peer_session = session;
            if self.state == LinkState::Up {
                *next_session += 1;
                self.on_peer_session(now, *next_session, out);
            }
        }
        if echoed_session != self.own_session {
            return self.send_reset(out);
        }
        if self.state == LinkState::Reset {
            self.go_up(now, out);
        }
        // Send an acknowledgement, not a reset: it confirms the peer's number, and asks for no answer.
        self.send_ack(out);
    }

    fn go_up(&mut self, now: Instant, out: Out<'_>) {
        self.set_state(now, LinkState::Up);
        self.moved = false;
        self.losses.clear();
        out.push(Effect::Up { hello: self.hello.clone() });
        if self.is_trusted() {
            out.push(Effect::Trusted { peer: self.peer().clone(), trusted: true });
        }
    }

    /// Whether a frame belongs to the open session. `session` has the peer's number first, then that of this end.
    fn in_session(&self, session: (u64, u64)) -> bool {
        session == (self.peer_session, self.own_session) && self.state != LinkState::Down
    }

    pub(super) fn on_data(
        &mut self,
        now: Instant,
        session: (u64, u64),
        seq: u64,
        ack: u64,
        payload: Payload,
        out: Out<'_>,
    ) {
        if !self.in_session(session) {
            return;
        }
        self.on_ack(now, session, ack, out);
        for (seq, payload) in self.inbox.on_data(seq, payload) {
            out.push(Effect::Deliver { peer: self.peer().clone(), session: session.0, seq, payload });
        }
    }

    pub(super) fn on_ack(&mut self, now: Instant, session: (u64, u64), ack: u64, out: Out<'_>) {
        if !self.in_session(session) {
            return;
        }
        if self.state == LinkState::Reset {
            // The peer uses this end's session number, so it has received that number.
            self.go_up(now, out);
        }
        self.outbox.on_ack(now, ack);
    }

    fn send_ack(&self, out: Out<'_>) {
        let ack = self.inbox.delivered();
        self.transmit(Frame::LinkAck { own: self.own_session, peer: self.peer_session, ack }, out);
    }

    /// Sends a message; false when the queue is full.
    pub(super) fn send(&mut self, now: Instant, payload: Payload, out: Out<'_>) -> bool {
        let Some(seq) = self.outbox.push(now, payload.clone()) else { return false };
        self.transmit(self.data_frame(seq, payload), out);
        self.inbox.ack_due = false;
        true
    }

    fn data_frame(&self, seq: u64, payload: Payload) -> Frame {
        Frame::LinkData { own: self.own_session, peer: self.peer_session, seq, ack: self.inbox.delivered(), payload }
    }

    fn resend(&mut self, now: Instant, all: bool, patience: u32, out: Out<'_>) {
        for (seq, payload) in self.outbox.overdue(now, all, patience) {
            self.transmit(self.data_frame(seq, payload), out);
        }
    }

    pub(super) fn on_timer(&mut self, now: Instant, patience: u32, out: Out<'_>) {
        match self.state {
            LinkState::Down => {}
            // The pauses grow with the wait, since the peer may be busy.
            LinkState::Reset if now.since(self.reset_repeated_at) * RESET_BACKOFF_DIVISOR < now.since(self.since) => {}
            LinkState::Reset => {
                self.reset_repeated_at = now;
                self.send_reset(out);
            }
            LinkState::Up => {
                self.resend(now, false, patience, out);
                if core::mem::take(&mut self.inbox.ack_due) {
                    self.send_ack(out);
                }
            }
        }
    }

    /// Requests a relayed channel if there is no other channel. Tries one neighbour after the other.
    pub(super) fn try_relay(&mut self, now: Instant, delay: Duration, relays: &[NodeName], out: Out<'_>) {
        if !self.channels.is_empty() || relays.is_empty() || now.since(self.last_relay_attempt) < delay {
            return;
        }
        self.last_relay_attempt = now;
        let via = relays[self.next_relay % relays.len()].clone();
        self.next_relay = self.next_relay.wrapping_add(1);
        out.push(Effect::OpenRelay { via, peer: self.peer().name.clone() });
    }

    /// Whether a relayed channel remains although a direct channel has been good for a while.
    pub(super) fn has_idle_relay(&self, now: Instant, delay: Duration) -> bool {
        let is_good_direct = |(id, channel): (&ChannelId, &LinkChannel)| {
            id.relay().is_none() && channel.fresh && now.since(channel.since) > delay
        };
        self.channels.keys().any(|id| id.relay().is_some()) && self.channels.iter().any(is_good_direct)
    }

    pub(super) fn close_channels(&self, relayed_only: bool, out: Out<'_>) {
        for id in self.channels.keys().filter(|id| !relayed_only || id.relay().is_some()) {
            out.push(Effect::CloseChannel { id: id.clone(), goodbye: Goodbye::Idle });
        }
    }

    /// Returns the status of the link, without its channels.
    pub(crate) fn status(&self, now: Instant) -> LinkStatus {
        LinkStatus {
            state: self.state,
            age: now.since(self.since),
            trusted: self.is_trusted(),
            unacknowledged: self.outbox.len(),
            sent: self.outbox.last(),
            received: self.inbox.delivered(),
            retransmitted: self.outbox.retransmitted,
            failures: self.failures,
            channels: Vec::new(),
        }
    }
}
