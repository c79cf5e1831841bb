//! Relayed channels: a path through a common neighbour, used while no direct channel is up.
//!
//! The neighbour forwards frames and keeps no state. It forwards only frames of its direct peer, and only to nodes with
//! a direct channel, so each frame is forwarded at most once.

use alloc::boxed::Box;

use super::{
    Channels,
    effect::Out,
    report_invalid, set_fresh,
    table::{Channel, ChannelId, Stage},
};
use crate::{
    types::{ConnId, Instant, NodeName},
    wire::Frame,
};

impl Channels {
    /// Opens a channel to `peer` through `via`. Does nothing if the channel exists or `via` is unreachable.
    pub fn open_relay(&mut self, now: Instant, via: &NodeName, peer: &NodeName, out: Out<'_>) {
        let id = ChannelId::Relayed { via: via.clone(), peer: peer.clone() };
        if self.table.get(&id).is_some() || !self.table.has_direct(via) {
            return;
        }
        let mut channel = Channel::dialled(now, None);
        channel.stage = Stage::Greeting;
        self.table.insert(id.clone(), channel);
        self.send(&id, Frame::Hello(self.hello.clone()), out);
    }

    /// Handles a relayed frame from a neighbour. The frame is for this node, or is to be forwarded.
    pub(super) fn on_relay(
        &mut self,
        now: Instant,
        conn: ConnId,
        source: NodeName,
        destination: &NodeName,
        frame: Frame,
        out: Out<'_>,
    ) {
        let Some(neighbour) = self.table.get(&ChannelId::Direct(conn)).and_then(Channel::peer) else {
            return report_invalid(&ChannelId::Direct(conn), "a relay before the handshake", out);
        };
        let neighbour = neighbour.hello.identity.name.clone();
        if *destination != self.me.name {
            if source == neighbour
                && !matches!(frame, Frame::Relay { .. })
                && let Some(next_hop) = self.table.best_direct(destination)
            {
                let frame = Frame::Relay { source, destination: destination.clone(), frame: Box::new(frame) };
                out.push(super::Effect::Send { conn: next_hop, frame });
            }
            return;
        }
        let id = ChannelId::Relayed { via: neighbour, peer: source };
        if self.table.get(&id).is_none() {
            if !matches!(frame, Frame::Hello(_)) || self.table.handshakes() >= super::MAX_HANDSHAKES {
                return;
            }
            self.table.insert(id.clone(), Channel::accepted(now, None, None));
        } else if matches!(frame, Frame::Hello(_)) {
            // The other end restarted the channel, so this end does the same.
            self.remove_channel(now, &id, crate::types::Loss::Reset, out);
            self.table.insert(id.clone(), Channel::accepted(now, None, None));
        }
        if !self.table.get(&id).is_some_and(Channel::is_disconnected) {
            self.on_channel_frame(now, &id, frame, out);
        }
    }

    /// Prefers a new relay to the direct channels until these answer again. The peer may have given them up long before their
    /// slow heartbeats show it here.
    pub(super) fn doubt_direct_channels(&mut self, now: Instant, name: &NodeName, out: Out<'_>) {
        for id in self.table.ids_of(name).iter().filter(|id| id.relay().is_none()) {
            if let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) {
                peer.liveness.doubt(now);
                set_fresh(id, peer, false, out);
            }
        }
    }

    /// Sends a frame on a channel, direct or relayed.
    pub fn send(&mut self, id: &ChannelId, frame: Frame, out: Out<'_>) {
        match id {
            ChannelId::Direct(_) if self.table.get(id).is_some_and(Channel::is_disconnected) => {}
            ChannelId::Direct(conn) => out.push(super::Effect::Send { conn: *conn, frame }),
            ChannelId::Relayed { via, peer } => {
                let Some(conn) = self.table.best_direct(via) else { return };
                let (source, destination) = (self.me.name.clone(), peer.clone());
                let frame = Frame::Relay { source, destination, frame: Box::new(frame) };
                out.push(super::Effect::Send { conn, frame });
            }
        }
    }
}
