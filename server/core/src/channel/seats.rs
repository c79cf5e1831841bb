//! Channels to *seats*: nodes that each represent a site in a cluster of sites. A seat moves to another machine when
//! the primary of its site changes, and its peers must not treat that as a failure. So a lost connection to a seat is
//! not a lost channel: only silence counts. The channel stays without a connection until another channel to the same
//! seat is up, or the silence timeout expires.

use super::{
    Channels, close_connection,
    effect::Out,
    set_fresh,
    table::{Channel, ChannelId},
};
use crate::{
    types::{Instant, Loss},
    wire::Hello,
};

impl Channels {
    /// Handles the loss of a channel's connection. Returns whether the channel stays, because it is up and leads to a
    /// seat.
    pub(super) fn keep_disconnected(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) -> bool {
        let Some(channel) = self.table.get_mut(id) else { return false };
        let remote = channel.remote.clone().filter(|_| channel.dialled);
        let Some(peer) = channel.peer_mut().filter(|peer| peer.up_since.is_some() && peer.hello.seat.is_some()) else {
            return false;
        };
        if !core::mem::replace(&mut peer.disconnected, true) {
            set_fresh(id, peer, false, out);
            if let Some(remote) = remote {
                self.dialer.on_ended(now, &remote);
            }
        }
        true
    }

    /// Handles the hello of a seat. Closes the connections to earlier seats of its site.
    pub(super) fn replace_seat(&mut self, now: Instant, hello: &Hello, out: Out<'_>) {
        self.gate.on_seat(hello);
        for old in self.table.older_seats(hello) {
            if self.keep_disconnected(now, &old, out) {
                close_connection(&old, out);
            } else {
                self.fail(now, &old, Loss::Restarted, out);
            }
        }
    }
}

impl Channel {
    /// Whether the channel has lost its connection.
    pub(super) fn is_disconnected(&self) -> bool {
        self.peer().is_some_and(|peer| peer.disconnected)
    }
}
