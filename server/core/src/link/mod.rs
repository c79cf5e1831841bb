//! Links: a link combines all channels to one peer into one reliable ordered message stream.
//!
//! ```text
//!   channel up, down, trusted, fresh; frames  -->  Links  -->  link up, down, trusted; messages
//!   wanted peers, messages to send            -->         -->  frames, relays to open, channels to close
//! ```
//!
//! Each end numbers a session and sends the number to the other end (`LinkReset`). The link is up when each end has
//! received its own number back. Messages then use the best channel, and stay numbered in the same session on every
//! channel. So a failover between networks neither loses, duplicates nor reorders messages, and no other layer notices
//! it. A link fails only when all its channels have failed.
//!
//! A *seat*, the node that represents a site in a cluster of sites, may move to another machine, and starts a new
//! session there. The link is then down for messages, and the layers above repeat them as after any failure. But the
//! peer counts as reached (*trusted*) all the while, unless its channels fall silent.

mod effect;
mod peer_link;
mod window;

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

pub use effect::Effect;
use effect::Out;
pub use peer_link::Link;

use crate::{
    channel::ChannelId,
    status::LinkState,
    types::{Duration, Identity, Instant, Loss, Network, NodeName},
    wire::{Frame, Hello, Payload},
};

/// Time after which an unneeded link is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time that a needed link waits for a direct channel before a relay is tried, and between two tries.
const RELAY_DELAY: Duration = Duration::from_millis(500);
/// Time for which a link that is down and not needed is remembered.
const FORGET_TIMEOUT: Duration = Duration::from_secs(60);

/// All links of a node.
#[derive(Clone, Debug)]
pub struct Links {
    links: BTreeMap<NodeName, Link>,
    /// The needed peers, each with the neighbours that may relay to it.
    wanted: BTreeMap<NodeName, Vec<NodeName>>,
    networks: Vec<Network>,
    next_session: u64,
}

impl Links {
    /// Creates the layer, without links. `networks` gives the order of preference, and sessions have higher numbers
    /// than `last_session`.
    pub fn new(networks: Vec<Network>, last_session: u64) -> Self {
        Self { links: BTreeMap::new(), wanted: BTreeMap::new(), networks, next_session: last_session }
    }

    /// Replaces the peers that are needed, each with the neighbours that may relay to it.
    pub fn set_wanted(&mut self, now: Instant, wanted: BTreeMap<NodeName, Vec<NodeName>>) {
        for name in self.wanted.keys().filter(|name| !wanted.contains_key(*name)) {
            if let Some(link) = self.links.get_mut(name) {
                link.idle_since = now;
            }
        }
        self.wanted = wanted;
    }

    /// Whether any peer is reached over this network; over any network, if none is given.
    pub fn reaches_over(&self, network: Option<&Network>) -> bool {
        self.links.values().any(|link| link.reaches_over(network))
    }

    /// Handles a channel that came up.
    pub fn on_channel_up(
        &mut self,
        now: Instant,
        id: ChannelId,
        hello: &Arc<Hello>,
        network: Option<&Network>,
        trusted_from: Option<Instant>,
        out: Out<'_>,
    ) {
        let name = &hello.identity.name;
        let preference = match network {
            Some(network) => self.networks.iter().position(|known| known == network).unwrap_or(self.networks.len()),
            None => usize::MAX,
        };
        let link = self.links.entry(name.clone()).or_insert_with(|| Link::new(now, hello.clone()));
        link.add_channel(now, id, hello, preference, network.cloned(), out);
        if link.state() == LinkState::Down {
            self.next_session += 1;
            link.open(now, self.next_session, out);
        }
        if let Some(at) = trusted_from.filter(|at| *at > now) {
            out.push(Effect::Expected { peer: name.clone(), at });
        }
        out.push(Effect::Changed { peer: name.clone() });
    }

    /// Handles the loss of a channel.
    pub fn on_channel_down(&mut self, now: Instant, id: &ChannelId, peer: &NodeName, loss: Loss, out: Out<'_>) {
        if let Some(link) = self.links.get_mut(peer) {
            link.remove_channel(now, id, loss, out);
            out.push(Effect::Changed { peer: peer.clone() });
        }
    }

    /// Records that no connection to a peer could be opened.
    pub fn on_unreachable(&mut self, peer: &NodeName, network: Option<Network>, loss: Loss) {
        if let Some(link) = self.links.get_mut(peer) {
            link.record_loss(network, loss);
        }
    }

    /// Handles a channel that has become trusted.
    pub fn on_channel_trusted(&mut self, id: &ChannelId, peer: &NodeName, out: Out<'_>) {
        if let Some(link) = self.links.get_mut(peer) {
            link.trust_channel(id, out);
            out.push(Effect::Changed { peer: peer.clone() });
        }
    }

    /// Records whether answers arrive in time on a channel.
    pub fn on_channel_fresh(&mut self, now: Instant, id: &ChannelId, peer: &NodeName, fresh: bool, out: Out<'_>) {
        if let Some(link) = self.links.get_mut(peer) {
            link.set_channel_fresh(now, id, fresh, out);
        }
    }

    /// Records whether the peer needs the link.
    pub fn on_peer_wants(&mut self, now: Instant, peer: &NodeName, wanted: bool) {
        if let Some(link) = self.links.get_mut(peer) {
            link.peer_wants = wanted;
            link.idle_since = now;
        }
    }

    /// Handles a frame of the link layer.
    pub fn on_frame(&mut self, now: Instant, id: &ChannelId, peer: &Identity, frame: Frame, out: Out<'_>) {
        let Some(link) = self.links.get_mut(&peer.name).filter(|link| link.peer() == peer) else { return };
        match frame {
            Frame::LinkReset { own, peer } => link.on_reset(now, id, own, peer, &mut self.next_session, out),
            Frame::LinkData { own, peer, seq, ack, payload } => link.on_data(now, (own, peer), seq, ack, payload, out),
            Frame::LinkAck { own, peer, ack } => link.on_ack(now, (own, peer), ack, out),
            _ => {}
        }
    }

    /// Sends a message. Returns false, and drops the message, if the link is not up: the layer above repeats important
    /// messages when it is up again. A link with a full queue fails.
    pub fn send(&mut self, now: Instant, peer: &NodeName, payload: Payload, out: Out<'_>) -> bool {
        let Some(link) = self.links.get_mut(peer) else { return false };
        if link.state() != LinkState::Up {
            return false;
        }
        if link.send(now, payload, out) {
            return true;
        }
        self.next_session += 1;
        link.fail(now, Loss::Overflow, self.next_session, out);
        false
    }

    /// Does the periodic work: acknowledgements, retransmissions, relays and unneeded links. Called once per heartbeat.
    /// The waits before a retransmission and before a relay are multiplied by `patience`, since both add to an overload.
    pub fn on_timer(&mut self, now: Instant, patience: u32, out: Out<'_>) {
        for (name, relays) in &self.wanted {
            let Some(link) = self.links.get_mut(name) else { continue };
            link.try_relay(now, RELAY_DELAY * patience, relays, out);
        }
        for (name, link) in &mut self.links {
            link.on_timer(now, patience, out);
            let idle = !self.wanted.contains_key(name) && !link.peer_wants && now.since(link.idle_since) > IDLE_TIMEOUT;
            if idle || link.has_idle_relay(now, RELAY_DELAY) {
                link.close_channels(!idle, out);
            }
        }
        let wanted = &self.wanted;
        self.links.retain(|name, link| {
            wanted.contains_key(name) || link.state() != LinkState::Down || now.since(link.since()) <= FORGET_TIMEOUT
        });
    }

    /// Creates a link for a needed peer that has none yet, so that relays are tried for it.
    pub fn ensure_link(&mut self, now: Instant, hello: Arc<Hello>) {
        let name = hello.identity.name.clone();
        self.links.entry(name).or_insert_with(|| Link::new(now, hello));
    }

    /// Returns the number of links.
    pub fn count(&self) -> usize {
        self.links.len()
    }

    /// The link to a peer.
    pub fn get(&self, peer: &NodeName) -> Option<&Link> {
        self.links.get(peer)
    }

    /// All links.
    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, &Link)> {
        self.links.iter()
    }
}
