//! Effects of links.

use alloc::{sync::Arc, vec::Vec};

use crate::{
    channel::ChannelId,
    types::{Identity, Instant, Loss, Network, NodeName},
    wire::{Frame, Goodbye, Hello, Payload},
};

/// An effect of links.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// Send a frame on a channel.
    Send {
        /// The channel.
        id: ChannelId,
        /// The frame.
        frame: Frame,
    },
    /// Open a channel through a neighbour.
    OpenRelay {
        /// The neighbour.
        via: NodeName,
        /// The peer.
        peer: NodeName,
    },
    /// Close a channel.
    CloseChannel {
        /// The channel.
        id: ChannelId,
        /// The reason.
        goodbye: Goodbye,
    },
    /// The link is up. Messages are delivered from now on.
    Up {
        /// The peer.
        hello: Arc<Hello>,
    },
    /// The link is down. Unacknowledged messages may or may not have arrived.
    Down {
        /// The peer.
        peer: Identity,
        /// The cause for each network. `None` stands for a relayed channel, or for the link itself.
        losses: Vec<(Option<Network>, Loss)>,
        /// Whether the peer still counts as reached: it represents a site, and has only moved to another machine.
        moved: bool,
    },
    /// The peer started or stopped counting as reached.
    Trusted {
        /// The peer.
        peer: Identity,
        /// Whether the peer counts as reached.
        trusted: bool,
    },
    /// Heartbeat answers resumed on a direct channel, or are overdue on all of them.
    Fresh {
        /// The peer.
        peer: NodeName,
        /// Whether answers arrive in time.
        fresh: bool,
    },
    /// The peer will count as reached at this time, if its channel stays good.
    Expected {
        /// The peer.
        peer: NodeName,
        /// The time.
        at: Instant,
    },
    /// A message arrived.
    Deliver {
        /// The peer.
        peer: Identity,
        /// Session of the peer.
        session: u64,
        /// Number of the message in that session.
        seq: u64,
        /// The message.
        payload: Payload,
    },
    /// The visible status of the link changed.
    Changed {
        /// The peer.
        peer: NodeName,
    },
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;
