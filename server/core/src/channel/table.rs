//! The table of all channels, with look-ups by id and by peer.

use alloc::{
    boxed::Box,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::liveness::Liveness;
use crate::{
    types::{Address, Boot, ConnId, Duration, Epoch, Identity, Instant, Network, NodeId, NodeName},
    wire::Hello,
};

/// One path to one peer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ChannelId {
    /// A connection.
    Direct(ConnId),
    /// Through a common neighbour.
    Relayed {
        /// The neighbour.
        via: NodeName,
        /// The peer.
        peer: NodeName,
    },
}

impl ChannelId {
    /// The neighbour that relays.
    pub fn relay(&self) -> Option<&NodeName> {
        match self {
            Self::Direct(_) => None,
            Self::Relayed { via, .. } => Some(via),
        }
    }
}

/// A channel.
#[derive(Clone, Debug)]
pub struct Channel {
    /// Whether this end opened the channel.
    pub dialled: bool,
    /// Network, once known; none when relayed.
    pub network: Option<Network>,
    /// The other end's address; none when relayed.
    pub remote: Option<Address>,
    /// When the channel entered its stage.
    pub since: Instant,
    /// Progress of the connection setup.
    pub stage: Stage,
}

/// Stage of a channel's connection setup.
#[derive(Clone, Debug)]
pub enum Stage {
    /// The transport is connecting.
    Dialling,
    /// Connected; the handshake is not complete.
    Greeting,
    /// The handshake is complete.
    Greeted(Box<Peer>),
}

/// The other end of a greeted channel.
#[derive(Clone, Debug)]
pub struct Peer {
    /// The peer's handshake message.
    pub hello: Arc<Hello>,
    /// Heartbeats.
    pub liveness: Liveness,
    /// Since when heartbeats have been answered; none until the first answer.
    pub up_since: Option<Instant>,
    /// Whether answers come in time.
    pub fresh: bool,
    /// How long the channel must stay good before it is trusted.
    pub hold: Duration,
    /// Time from which the channel is trusted; none while it is not up, and when relayed.
    pub trusted_from: Option<Instant>,
    /// Whether the channel is trusted.
    pub trusted: bool,
    /// Whether the connection is lost, and the peer may return on another connection.
    pub disconnected: bool,
    /// Index of the last entry of the log that the peer has applied.
    pub applied: u64,
    /// Whether the peer needs the link.
    pub wants_link: bool,
    /// Whether a round-trip time that is too long for leases was already reported.
    pub latency_reported: bool,
    /// The epoch and the end of the last lease that this channel carried.
    pub sent_lease: (Epoch, Instant),
    /// The epoch, and the number of the voter sets, in the last lease vote that this channel carried.
    pub sent_vote: (Epoch, u64),
}

impl Peer {
    /// Creates the state of a peer that has just completed the handshake.
    pub fn new(now: Instant, hello: Arc<Hello>) -> Self {
        Self {
            hello,
            liveness: Liveness::new(now),
            up_since: None,
            fresh: false,
            hold: Duration::ZERO,
            trusted_from: None,
            trusted: false,
            disconnected: false,
            applied: 0,
            wants_link: false,
            latency_reported: false,
            sent_lease: (Epoch::default(), Instant::ZERO),
            sent_vote: (Epoch::default(), 0),
        }
    }
}

impl Channel {
    /// A channel this end opens.
    pub fn dialled(now: Instant, remote: Option<Address>) -> Self {
        Self { dialled: true, network: None, remote, since: now, stage: Stage::Dialling }
    }

    /// A channel the other end opened.
    pub fn accepted(now: Instant, network: Option<Network>, remote: Option<Address>) -> Self {
        Self { dialled: false, network, remote, since: now, stage: Stage::Greeting }
    }

    /// The other end, once it is known.
    pub fn peer(&self) -> Option<&Peer> {
        match &self.stage {
            Stage::Greeted(peer) => Some(peer),
            _ => None,
        }
    }

    /// The other end, once it is known.
    pub fn peer_mut(&mut self) -> Option<&mut Peer> {
        match &mut self.stage {
            Stage::Greeted(peer) => Some(peer),
            _ => None,
        }
    }
}

/// All channels.
#[derive(Clone, Debug, Default)]
pub struct ChannelTable {
    channels: BTreeMap<ChannelId, Channel>,
    /// The greeted channels, by peer.
    by_peer: BTreeMap<NodeName, BTreeSet<ChannelId>>,
    /// Number of channels that are not greeted.
    handshakes: usize,
    last_boot: BTreeMap<NodeName, (NodeId, Boot)>,
}

impl ChannelTable {
    /// Adds a channel that has not been greeted, under an id that is not in use.
    pub fn insert(&mut self, id: ChannelId, channel: Channel) {
        self.handshakes += 1;
        self.channels.insert(id, channel);
    }

    /// Marks a channel as greeted, with the hello of the other end.
    pub fn mark_greeted(&mut self, now: Instant, id: &ChannelId, hello: Arc<Hello>) -> Option<&Channel> {
        let channel = self.channels.get_mut(id).filter(|channel| channel.peer().is_none())?;
        self.handshakes -= 1;
        self.by_peer.entry(hello.identity.name.clone()).or_default().insert(id.clone());
        channel.stage = Stage::Greeted(Box::new(Peer::new(now, hello)));
        channel.since = now;
        Some(channel)
    }

    /// A channel.
    pub fn get(&self, id: &ChannelId) -> Option<&Channel> {
        self.channels.get(id)
    }

    /// A channel.
    pub fn get_mut(&mut self, id: &ChannelId) -> Option<&mut Channel> {
        self.channels.get_mut(id)
    }

    /// Removes a channel.
    pub fn remove(&mut self, id: &ChannelId) -> Option<Channel> {
        let channel = self.channels.remove(id)?;
        match channel.peer() {
            Some(peer) => {
                let name = &peer.hello.identity.name;
                if let Some(ids) = self.by_peer.get_mut(name) {
                    ids.remove(id);
                    if ids.is_empty() {
                        self.by_peer.remove(name);
                    }
                }
            }
            None => self.handshakes -= 1,
        }
        Some(channel)
    }

    /// All channels.
    pub fn ids(&self) -> Vec<ChannelId> {
        self.channels.keys().cloned().collect()
    }

    /// The other ends of all greeted channels.
    pub fn peers(&self) -> impl Iterator<Item = &Peer> {
        self.channels.values().filter_map(Channel::peer)
    }

    /// Returns the number of channels.
    pub fn len(&self) -> usize {
        self.channels.len()
    }

    /// Returns the number of channels that are not greeted.
    pub fn handshakes(&self) -> usize {
        self.handshakes
    }

    /// Whether a dialled channel has been open since this time, and is not up yet.
    pub fn has_greeting_since(&self, since: Instant) -> bool {
        let is_greeting = |channel: &Channel| match &channel.stage {
            Stage::Dialling => false,
            Stage::Greeting => true,
            Stage::Greeted(peer) => peer.up_since.is_none(),
        };
        self.channels.values().any(|channel| channel.dialled && channel.since <= since && is_greeting(channel))
    }

    /// The channels to a peer, direct ones first.
    pub fn ids_of(&self, name: &NodeName) -> Vec<ChannelId> {
        self.channels_to(name).map(|(id, ..)| id.clone()).collect()
    }

    /// The greeted channels to a peer, direct ones first.
    pub fn channels_to(&self, name: &NodeName) -> impl Iterator<Item = (&ChannelId, &Channel, &Peer)> {
        let ids = self.by_peer.get(name).into_iter().flatten();
        ids.filter_map(|id| {
            let channel = self.channels.get(id)?;
            Some((id, channel, channel.peer()?))
        })
    }

    /// The identity on the open channels to a name; the latest boot if there are several.
    pub fn connected_identity(&self, name: &NodeName) -> Option<&Identity> {
        self.channels_to(name).map(|(.., peer)| &peer.hello.identity).max_by_key(|identity| identity.boot)
    }

    /// Whether a heartbeat from a node of that name arrived on a direct channel within this time.
    pub fn is_responsive(&self, now: Instant, name: &NodeName, within: Duration) -> bool {
        self.channels_to(name)
            .any(|(id, _, peer)| matches!(id, ChannelId::Direct(_)) && peer.liveness.received_within(now, within))
    }

    /// The channels to earlier boots of a node.
    pub fn older_boots(&self, identity: &Identity) -> Vec<ChannelId> {
        let older = self.channels_to(&identity.name).filter(|(.., peer)| peer.hello.identity.boot < identity.boot);
        older.map(|(id, ..)| id.clone()).collect()
    }

    /// The channels to earlier seats of the sender's site: machines that represented the site before it.
    pub fn older_seats(&self, hello: &Hello) -> Vec<ChannelId> {
        let is_older = |peer: &Peer| peer.hello.identity == hello.identity && peer.hello.seat < hello.seat;
        self.channels_to(&hello.identity.name).filter(|(.., peer)| is_older(peer)).map(|(id, ..)| id.clone()).collect()
    }

    /// The channels to a peer whose connections are gone.
    pub fn disconnected(&self, name: &NodeName) -> Vec<ChannelId> {
        self.channels_to(name).filter(|(.., peer)| peer.disconnected).map(|(id, ..)| id.clone()).collect()
    }

    /// Returns the data folder and the boot that the last channel to a node of this name led to.
    pub fn last_boot(&self, name: &NodeName) -> Option<(NodeId, Boot)> {
        self.last_boot.get(name).copied()
    }

    /// Records that a channel to this boot is up.
    pub fn record_boot(&mut self, identity: &Identity) {
        self.last_boot.insert(identity.name.clone(), (identity.id, identity.boot));
    }

    /// Whether a direct channel to a peer is up.
    pub fn has_direct(&self, name: &NodeName) -> bool {
        self.best_direct(name).is_some()
    }

    /// Whether a channel to a peer is up on a network.
    pub fn is_up(&self, name: &NodeName, network: &Network) -> bool {
        self.channels_to(name)
            .any(|(_, channel, peer)| peer.up_since.is_some() && channel.network.as_ref() == Some(network))
    }

    /// A direct channel to a peer that is up, fresh ones first.
    pub fn best_direct(&self, name: &NodeName) -> Option<ConnId> {
        let mut best = None;
        for (id, _, peer) in self.channels_to(name) {
            let ChannelId::Direct(conn) = id else { break };
            if peer.up_since.is_some() && !peer.disconnected {
                if peer.fresh {
                    return Some(*conn);
                }
                best = Some(*conn);
            }
        }
        best
    }

    /// The channels that a neighbour relays.
    pub fn relayed_by(&self, neighbour: &NodeName) -> Vec<ChannelId> {
        self.channels.keys().filter(|id| id.relay() == Some(neighbour)).cloned().collect()
    }

    /// Whether a channel already uses this address, so dialling is useless: a channel to the `expected` peer, or to any
    /// node if none is expected.
    pub fn covers(&self, address: &Address, expected: Option<&NodeName>) -> bool {
        let uses_address = |(_, channel, peer): (&ChannelId, &Channel, &Peer)| {
            let dialled = channel.dialled && channel.remote.as_ref() == Some(address);
            let endpoint = |network| {
                peer.hello
                    .endpoints
                    .iter()
                    .any(|(own_network, own_address)| own_network == network && own_address == address)
            };
            !peer.disconnected && (dialled || channel.network.as_ref().is_some_and(endpoint))
        };
        match expected {
            Some(expected) => self.channels_to(expected).any(uses_address),
            None => self.by_peer.keys().any(|name| self.channels_to(name).any(uses_address)),
        }
    }

    /// Returns the duplicates to close: all but the oldest of the channels that lead to one peer on one network and
    /// have been up for `grace`. Considers only peers whose name is greater than `me`.
    pub fn duplicates(&self, now: Instant, grace: Duration, me: &NodeName) -> Vec<ChannelId> {
        let mut duplicates = Vec::new();
        for name in self.by_peer.iter().filter(|(name, ids)| ids.len() > 1 && *name > me).map(|(name, _)| name) {
            let mut oldest_by_network: BTreeMap<&Network, (Instant, &ChannelId)> = BTreeMap::new();
            for (id, channel, peer) in self.channels_to(name) {
                let Some(network) = &channel.network else { continue };
                let Some(up) = peer.up_since.filter(|up| now.since(*up) >= grace) else { continue };
                match oldest_by_network.get_mut(network) {
                    None => {
                        oldest_by_network.insert(network, (up, id));
                    }
                    Some(oldest) if up < oldest.0 => duplicates.push(core::mem::replace(oldest, (up, id)).1.clone()),
                    Some(_) => duplicates.push(id.clone()),
                }
            }
        }
        duplicates
    }

    /// Subtracts a pause of this node from a channel's silence.
    pub fn discount_pause(&mut self, id: &ChannelId, span: Duration) {
        if let Some(channel) = self.channels.get_mut(id) {
            channel.since = channel.since + span;
            if let Some(peer) = channel.peer_mut() {
                peer.liveness.discount_pause(span);
            }
        }
    }
}
