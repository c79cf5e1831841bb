//! Channels: a channel is one network path to one peer, with a status (up or down) and a round-trip time.
//!
//! ```text
//!   frames, connections, beats  -->  Channels  -->  up, down, trusted, fresh; frames for the link
//!   targets, closes, relays     -->            -->  dial, send, close
//! ```
//!
//! A channel is one connection of the transport, or a path that a common neighbour relays. A channel is *greeted* when
//! the handshake is complete, *up* only while heartbeats are answered, and *fresh* while no answer is overdue. It is
//! *trusted* once it has stayed good for its *hold*, the delay of flap damping. Other frames pass through undecoded.
//!
//! ```text
//!   Dialling --connected--> Greeting --hello/welcome--> Greeted --first echo--> Greeted, up
//!      any --closed, refused, silent for too long--> gone
//! ```

mod clock;
mod damper;
mod dialer;
mod distrust;
mod effect;
mod gate;
mod handshake;
mod lease_exchange;
mod leases;
mod liveness;
mod periodic;
mod rates;
mod relay;
mod seats;
mod status;
mod table;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use rand_pcg::Pcg32;

pub use clock::shorten_for_drift;
pub use effect::Effect;
pub use gate::Gate;
pub use leases::{Lease, LeaseVote, Leases};
pub use liveness::{BeatOptions, Liveness};
pub use table::ChannelId;

use crate::{
    settings::Settings,
    types::{
        Address, BeatRate, ClusterUid, ConnId, Duration, Identity, Incarnation, Instant, Loss, Network, NodeName, Pace,
    },
    wire::{Beat, Frame, Goodbye, Hello, MAX_VERSION, MIN_VERSION, Refusal},
};
use damper::Damper;
use dialer::Dialer;
use distrust::Distrust;
use effect::Out;
use table::{Channel, ChannelTable, Stage};

/// Maximum number of channels that are not greeted yet. Further connections are closed at once (L1).
const MAX_HANDSHAKES: usize = 1024;

/// All channels of a node.
#[derive(Clone, Debug)]
pub struct Channels {
    me: Identity,
    hello: Hello,
    heartbeat: Duration,
    lease: Duration,
    slack: Duration,
    detect_timeout: Duration,
    open_timeout: Duration,
    /// The checks of the handshake.
    pub gate: Gate,
    /// Index of the last entry of the log that this node has applied, for its heartbeats.
    pub applied: u64,
    table: ChannelTable,
    dialer: Dialer,
    damper: Damper,
    distrust: Distrust,
    /// The peers whose links are needed, each with its rate of heartbeats.
    wanted: BTreeMap<NodeName, BeatRate>,
    pace: Pace,
    next_beat: Option<Instant>,
    /// Number of heartbeats between the last timer and the next.
    timer_beats: u32,
    leases: Leases,
    /// Whether a dial has ended without any answer, not even a refusal.
    was_unanswered: bool,
}

impl Channels {
    /// Creates the layer, without channels.
    pub fn new(settings: &Settings, rng: Pcg32) -> Self {
        let hello = Hello {
            min_version: MIN_VERSION,
            max_version: MAX_VERSION,
            cluster: settings.cluster.clone(),
            uid: None,
            promised: Incarnation::default(),
            identity: settings.identity.clone(),
            endpoints: settings.endpoints.clone(),
            network: None,
            features: settings.profile.features,
            seat: settings.seat,
        };
        Self {
            me: settings.identity.clone(),
            hello,
            heartbeat: settings.heartbeat,
            lease: settings.lease,
            slack: settings.slack,
            detect_timeout: settings.detect_timeout,
            open_timeout: settings.open_timeout(),
            gate: Gate::new(settings.cluster.clone(), settings.identity.clone()),
            applied: 0,
            table: ChannelTable::default(),
            dialer: Dialer::new(settings.identity.name.clone(), settings.heartbeat, settings.redial_max, rng),
            damper: Damper::new(settings.damping_min, settings.damping_max),
            distrust: Distrust::default(),
            wanted: BTreeMap::new(),
            pace: Pace::Small,
            next_beat: None,
            timer_beats: 1,
            was_unanswered: false,
            leases: Leases::default(),
        }
    }

    /// Sets the uid of the cluster that this node has joined.
    pub fn set_uid(&mut self, uid: Option<ClusterUid>) {
        self.hello.uid = uid;
        self.gate.uid = uid;
    }

    /// Sets the incarnation that this node has promised, or is about to promise.
    pub fn set_promised(&mut self, promised: Incarnation) {
        self.hello.promised = promised;
    }

    /// Replaces the addresses to dial, each with the expected peer, and dials those that are due.
    pub fn set_targets(&mut self, now: Instant, targets: &BTreeMap<Address, Option<NodeName>>, out: Out<'_>) {
        self.dialer.set_targets(now, targets);
        self.dial(now, out);
    }

    /// Replaces the peers whose links this node needs. Heartbeats carry this to the peers, at once if a link is newly
    /// needed, no longer needed, or needs a higher rate.
    pub fn set_wanted(&mut self, now: Instant, wanted: BTreeMap<NodeName, BeatRate>, out: Out<'_>) {
        let previous = core::mem::replace(&mut self.wanted, wanted);
        let has_changed = |name: &&NodeName| {
            let (previous, wanted) = (previous.get(*name), self.wanted.get(*name));
            previous.is_some() != wanted.is_some() || wanted > previous
        };
        let names: BTreeSet<&NodeName> = previous.keys().chain(self.wanted.keys()).filter(has_changed).collect();
        for id in names.into_iter().flat_map(|name| self.table.ids_of(name)).collect::<Vec<_>>() {
            let period = self.table.get(&id).and_then(Channel::peer).map(|peer| self.period_at(self.rate_of(peer)));
            if let Some((peer, period)) = self.table.get_mut(&id).and_then(Channel::peer_mut).zip(period)
                && self.wanted.get(&peer.hello.identity.name) > Some(&BeatRate::Slow)
                && !peer.liveness.is_watching()
                && peer.liveness.speed_up(now, period)
            {
                set_fresh(&id, peer, false, out);
            }
            self.send_beat(now, &id, out);
        }
    }

    /// Dials the addresses of a peer at once, because the peer was just heard of.
    pub fn dial_now(&mut self, now: Instant, peer: &NodeName, out: Out<'_>) {
        self.dialer.reset_backoff(now, peer);
        self.dial(now, out);
    }

    /// Handles a connection that a peer opened.
    pub fn on_accepted(&mut self, now: Instant, conn: ConnId, network: Network, remote: Address, out: Out<'_>) {
        if self.table.handshakes() >= MAX_HANDSHAKES {
            out.push(Effect::Close { conn });
            return;
        }
        let id = ChannelId::Direct(conn);
        self.table.insert(id, Channel::accepted(now, Some(network), Some(remote)));
    }

    /// Handles a dialled connection that has opened.
    pub fn on_connected(&mut self, now: Instant, conn: ConnId, out: Out<'_>) {
        let id = ChannelId::Direct(conn);
        let Some(channel) = self.table.get_mut(&id) else { return out.push(Effect::Close { conn }) };
        channel.stage = Stage::Greeting;
        channel.since = now;
        self.send(&id, Frame::Hello(self.hello.clone()), out);
    }

    /// Handles a connection that ended, or could not be opened.
    pub fn on_disconnected(&mut self, now: Instant, conn: ConnId, loss: Loss, out: Out<'_>) {
        let id = ChannelId::Direct(conn);
        if !self.keep_disconnected(now, &id, out) {
            self.fail(now, &id, loss, out);
        }
    }

    /// Returns the highest index of the log that a peer has applied.
    pub fn highest_applied(&self) -> u64 {
        self.table.peers().map(|peer| peer.applied).max().unwrap_or(0)
    }

    /// Whether other nodes may exist: there is a channel, a dial is under way, or one has had no answer.
    pub fn may_have_peers(&self) -> bool {
        self.was_unanswered || self.table.len() > 0
    }

    /// Whether a peer has accepted a connection and has not answered within a heartbeat.
    pub fn is_greeting(&self, now: Instant) -> bool {
        self.table.has_greeting_since(now - self.heartbeat)
    }

    /// Handles a frame that arrived on a connection.
    pub fn on_frame(&mut self, now: Instant, conn: ConnId, frame: Frame, out: Out<'_>) {
        let id = ChannelId::Direct(conn);
        if self.table.get(&id).is_none_or(Channel::is_disconnected) {
            return;
        }
        match frame {
            Frame::Relay { source, destination, frame } => self.on_relay(now, conn, source, &destination, *frame, out),
            frame => self.on_channel_frame(now, &id, frame, out),
        }
    }

    fn on_channel_frame(&mut self, now: Instant, id: &ChannelId, frame: Frame, out: Out<'_>) {
        match frame {
            Frame::Hello(hello) => self.on_hello(now, id, hello, out),
            Frame::Welcome(hello) => self.on_welcome(now, id, hello, out),
            Frame::Refuse { reason, text, newest } => self.on_refuse(now, id, reason, text, newest, out),
            Frame::Beat(beat) => self.on_beat(now, id, &beat, out),
            Frame::Close(goodbye) => self.on_goodbye(now, id, goodbye, out),
            frame @ (Frame::LinkReset { .. } | Frame::LinkData { .. } | Frame::LinkAck { .. }) => {
                match self.table.get(id).and_then(Channel::peer) {
                    Some(peer) => {
                        let peer = peer.hello.identity.clone();
                        out.push(Effect::Deliver { id: id.clone(), peer, frame });
                    }
                    None => self.on_early_frame(id, "a link frame before the handshake", out),
                }
            }
            Frame::Relay { .. } => report_invalid(id, "a relay inside a relay", out),
        }
    }

    fn on_beat(&mut self, now: Instant, id: &ChannelId, beat: &Beat, out: Out<'_>) {
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else {
            return self.on_early_frame(id, "a heartbeat before the handshake", out);
        };
        peer.applied = beat.applied;
        let was_watched = peer.liveness.is_watched();
        let is_new_echo = peer.liveness.on_beat(now, beat);
        let name = peer.hello.identity.name.clone();
        let is_first_echo = is_new_echo && peer.up_since.is_none();
        let is_newest = peer.liveness.last_received() == beat.seq;
        if is_new_echo {
            set_fresh(id, peer, true, out);
        }
        if core::mem::replace(&mut peer.wants_link, beat.wanted) != beat.wanted {
            out.push(Effect::PeerWantsLink { peer: name, wanted: beat.wanted });
        }
        if is_first_echo {
            self.mark_up(now, id, out);
        }
        if is_newest {
            self.on_leases(id, beat, out);
        }
        if is_first_echo || beat.echo == 0 || (beat.prompt && !was_watched) {
            self.send_beat(now, id, out);
        }
    }

    /// Marks a channel as up, after its first heartbeat was answered.
    fn mark_up(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        let Some(identity) = self.table.get(id).and_then(Channel::peer).map(|peer| &peer.hello.identity) else {
            return;
        };
        let last_boot = self.table.last_boot(&identity.name);
        let restarted = last_boot.is_some_and(|(_, boot)| boot != identity.boot);
        if last_boot.is_some_and(|(folder, _)| folder != identity.id) {
            self.damper.forget(&identity.name);
        }
        let Some(channel) = self.table.get_mut(id) else { return };
        let network = channel.network.clone();
        let Some(peer) = channel.peer_mut() else { return };
        let hello = peer.hello.clone();
        let name = hello.identity.name.clone();
        let hold = match &network {
            Some(network) => self.damper.on_up(now, &name, network, restarted),
            // A relayed channel is never trusted.
            None => Duration::MAX,
        };
        peer.up_since = Some(now);
        peer.fresh = true;
        peer.hold = hold;
        peer.trusted_from = network.is_some().then(|| now + hold);
        let (wanted, trusted_from) = (peer.wants_link, peer.trusted_from);
        self.table.record_boot(&hello.identity);
        out.push(Effect::Up { id: id.clone(), hello, network, trusted_from });
        out.push(Effect::PeerWantsLink { peer: name.clone(), wanted });
        self.trust_if_due(now, id, out);
        if matches!(id, ChannelId::Direct(_)) {
            for disconnected in self.table.disconnected(&name) {
                self.remove_channel(now, &disconnected, Loss::Closed, out);
            }
        } else if self.pace != Pace::Small {
            self.doubt_direct_channels(now, &name, out);
        }
    }

    /// Marks a channel as trusted when its hold is over.
    fn trust_if_due(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return };
        if !peer.trusted && peer.trusted_from.is_some_and(|from| from <= now) {
            peer.trusted = true;
            out.push(Effect::Trusted { id: id.clone(), peer: peer.hello.identity.name.clone() });
        }
    }

    fn on_goodbye(&mut self, now: Instant, id: &ChannelId, goodbye: Goodbye, out: Out<'_>) {
        match goodbye {
            Goodbye::Silent => self.fail(now, id, Loss::PeerSilent, out),
            Goodbye::Leaving => self.fail(now, id, Loss::Left, out),
            Goodbye::Idle | Goodbye::Duplicate | Goodbye::Evicted => {
                if goodbye == Goodbye::Evicted {
                    let text = String::from("the peer does not accept this node any more");
                    let remote = self.table.get(id).and_then(|channel| channel.remote.clone());
                    out.push(Effect::RefusedBy { remote, reason: Refusal::Evicted, text });
                }
                self.remove_channel(now, id, Loss::Closed, out);
            }
        }
        close_connection(id, out);
    }

    /// Closes a channel on purpose.
    pub fn close(&mut self, now: Instant, id: &ChannelId, goodbye: Goodbye, out: Out<'_>) {
        if self.table.get(id).is_some() {
            self.send(id, Frame::Close(goodbye), out);
            self.remove_channel(now, id, Loss::Closed, out);
            close_connection(id, out);
        }
    }

    /// Closes all channels to a peer on purpose.
    pub fn close_peer(&mut self, now: Instant, peer: &NodeName, goodbye: Goodbye, out: Out<'_>) {
        for id in self.table.ids_of(peer) {
            self.close(now, &id, goodbye, out);
        }
    }

    /// Closes all channels: the node stops.
    pub fn close_all(&mut self, now: Instant, out: Out<'_>) {
        for id in self.table.ids() {
            self.close(now, &id, Goodbye::Leaving, out);
        }
    }

    /// Handles the unintended loss of a channel.
    fn fail(&mut self, now: Instant, id: &ChannelId, loss: Loss, out: Out<'_>) {
        self.was_unanswered |= loss == Loss::Unreachable;
        let Some(channel) = self.table.get(id) else { return };
        // The first heartbeat is large. If only the handshake got through, report a path that loses long packets.
        let is_unanswered = channel.peer().is_some_and(|peer| peer.up_since.is_none())
            && matches!(loss, Loss::Silent(_) | Loss::PeerSilent);
        let greeted = channel.peer().is_some();
        if let Some(remote) = channel.remote.as_ref().filter(|_| channel.dialled && (is_unanswered || !greeted)) {
            if let Some(expected) = self.dialer.expected_peer(remote) {
                let loss = if is_unanswered { Loss::Truncated } else { loss };
                out.push(Effect::Unreachable { peer: expected.clone(), address: remote.clone(), loss });
            }
            if !greeted {
                self.dialer.on_failed(now, remote, Duration::ZERO);
            }
        }
        self.remove_channel(now, id, loss, out);
        close_connection(id, out);
    }

    /// Removes a channel from the table, and reports it as down if it was up.
    fn remove_channel(&mut self, now: Instant, id: &ChannelId, loss: Loss, out: Out<'_>) {
        let Some(channel) = self.table.remove(id) else { return };
        let Stage::Greeted(peer) = channel.stage else { return };
        if let (true, Some(remote)) = (channel.dialled, &channel.remote) {
            if peer.up_since.is_some() {
                self.dialer.on_ended(now, remote);
            } else {
                self.dialer.on_failed(now, remote, Duration::ZERO);
            }
        }
        let Some(up_since) = peer.up_since else { return };
        let name = &peer.hello.identity.name;
        let hold = match &channel.network {
            // A network has not failed while another channel to the peer is up there.
            Some(network) if !matches!(loss, Loss::Left | Loss::Closed) && !self.table.is_up(name, network) => {
                self.damper.on_down(now, name, network, loss, up_since)
            }
            _ => Duration::ZERO,
        };
        let network = channel.network;
        out.push(Effect::Down { id: id.clone(), peer: peer.hello.identity.clone(), network, loss, hold });
        if matches!(id, ChannelId::Direct(_)) && !self.table.has_direct(name) {
            for relayed in self.table.relayed_by(name) {
                self.fail(now, &relayed, Loss::Unreachable, out);
            }
        }
    }
}

/// Records whether answers arrive in time on a channel that is up.
fn set_fresh(id: &ChannelId, peer: &mut table::Peer, fresh: bool, out: Out<'_>) {
    if peer.up_since.is_some() && core::mem::replace(&mut peer.fresh, fresh) != fresh {
        out.push(Effect::Fresh { id: id.clone(), peer: peer.hello.identity.name.clone(), fresh });
    }
}

/// Closes the connection of a channel. A relayed channel has no connection of its own.
fn close_connection(id: &ChannelId, out: Out<'_>) {
    if let ChannelId::Direct(conn) = id {
        out.push(Effect::Close { conn: *conn });
    }
}

fn report_invalid(id: &ChannelId, reason: &'static str, out: Out<'_>) {
    if let ChannelId::Direct(conn) = id {
        out.push(Effect::InvalidFrame { conn: *conn, reason });
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use rand_core::SeedableRng;
    use rand_pcg::Pcg32;

    use super::Channels;
    use crate::{
        settings::Settings,
        types::{Address, Boot, ConnId, Duration, Identity, Instant, Loss, Network, NodeId, NodeName},
        wire::{Beat, Frame},
    };

    const S: Duration = Duration::from_secs(1);

    fn channels(name: &str) -> Channels {
        let identity = Identity { name: NodeName::new(name).unwrap(), id: NodeId::default(), boot: Boot::default() };
        Channels::new(&Settings::new("c", identity, vec![]), Pcg32::seed_from_u64(1))
    }

    /// Both ends dialled, and the other end closes one of the two connections.
    #[test]
    fn v6_only_loss_of_last_channel_on_a_network_is_a_failure() {
        let (mut channels, peer, start) = (channels("me"), channels("peer"), Instant::ZERO);
        let (network, mut out) = (Network::new("default").unwrap(), Vec::new());
        for conn in [ConnId(1), ConnId(3)] {
            channels.on_accepted(start, conn, network.clone(), Address::new("peer:1"), &mut out);
            channels.on_frame(start, conn, Frame::Hello(peer.hello.clone()), &mut out);
            let beat = Beat {
                seq: 1,
                echo: 1,
                held: Duration::ZERO,
                wanted: true,
                distrust: 0,
                prompt: true,
                period: S / 10,
                lease: None,
                vote: None,
                applied: 0,
            };
            channels.on_frame(start, conn, Frame::Beat(beat), &mut out);
        }
        channels.on_disconnected(start + S, ConnId(1), Loss::Reset, &mut out);
        assert!(channels.damper.record(&peer.me.name, &network).is_none());
        channels.on_disconnected(start + S * 3, ConnId(3), Loss::Silent(S), &mut out);
        let record = channels.damper.record(&peer.me.name, &network).unwrap();
        assert_eq!((record.failures, record.loss), (1, Loss::Silent(S)));
    }
}
