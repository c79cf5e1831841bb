//! Effects of channels.

use alloc::{string::String, sync::Arc, vec::Vec};

use super::table::ChannelId;
use crate::{
    types::{Address, ConnId, Duration, Epoch, Identity, Instant, Loss, Network, NodeName, VoterSets},
    wire::{Frame, Hello, Refusal},
};

/// An effect of channels.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// An unknown node answers at an address that a member once had.
    Stranger {
        /// The name that it gave.
        peer: NodeName,
        /// The address.
        remote: Address,
    },
    /// Open a connection.
    Dial {
        /// Its number.
        conn: ConnId,
        /// Where to.
        address: Address,
    },
    /// Send a frame on a connection.
    Send {
        /// The connection.
        conn: ConnId,
        /// The frame.
        frame: Frame,
    },
    /// Close a connection.
    Close {
        /// The connection.
        conn: ConnId,
    },
    /// A peer introduced itself.
    Greeted {
        /// The peer.
        hello: Arc<Hello>,
        /// The address it answered at, when it was dialled.
        dialled: Option<Address>,
    },
    /// Answers of a peer take longer than leases allow.
    Far {
        /// The peer.
        peer: NodeName,
        /// How long a round trip takes.
        rtt: Duration,
        /// How long leases should be.
        lease: Duration,
    },
    /// An address was found to lead back to this node.
    Myself {
        /// The address.
        address: Address,
    },
    /// A channel is up.
    Up {
        /// The channel.
        id: ChannelId,
        /// The peer.
        hello: Arc<Hello>,
        /// Its network; none when relayed.
        network: Option<Network>,
        /// When it will count if it stays good; never when relayed.
        trusted_from: Option<Instant>,
    },
    /// A channel that was up is down.
    Down {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: Identity,
        /// Its network; none when relayed.
        network: Option<Network>,
        /// How it was lost.
        loss: Loss,
        /// How long it would have to stay good if it came back now.
        hold: Duration,
    },
    /// No channel to an address could be had.
    Unreachable {
        /// The expected peer.
        owner: NodeName,
        /// The address.
        address: Address,
        /// The failure.
        loss: Loss,
    },
    /// A channel counts from now on, until it is down.
    Trusted {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: NodeName,
    },
    /// A channel that is held back will count at this time, if it stays good: sooner than was said when it came up.
    Expected {
        /// The peer.
        peer: NodeName,
        /// The time.
        at: Instant,
    },
    /// Answers on a channel are overdue, or come again.
    Fresh {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: NodeName,
        /// Whether answers come.
        fresh: bool,
    },
    /// Whether the other end needs the link has changed.
    PeerWants {
        /// The peer.
        peer: NodeName,
        /// Whether it does.
        wanted: bool,
    },
    /// A frame for the link.
    Deliver {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: Identity,
        /// The frame: one of the link rows.
        frame: Frame,
    },
    /// This node refused a peer.
    Refused {
        /// The identity that the other end sent.
        peer: Option<NodeName>,
        /// From where.
        remote: Option<Address>,
        /// The reason.
        reason: Refusal,
        /// The reason as text.
        text: String,
    },
    /// A peer refused this node.
    RefusedBy {
        /// The address that was dialled.
        remote: Option<Address>,
        /// The reason.
        reason: Refusal,
        /// The reason as text.
        text: String,
    },
    /// A dialled peer belongs to a forced cluster that has replaced the cluster of this node.
    Superseded,
    /// A peer that has quorum knows of a newer start of this node.
    Outdated {
        /// Its number.
        newest: u64,
    },
    /// A heartbeat that carries a lease or a lease vote was sent.
    LeaseSent {
        /// The receiver.
        peer: Identity,
        /// When the lease in it ends.
        lease: Option<Instant>,
        /// When the vote in it ends.
        vote: Option<Instant>,
    },
    /// A heartbeat brought a lease or a lease vote, each with its grant and the time until which it is certainly valid.
    LeaseReceived {
        /// The peer.
        peer: Identity,
        /// Its right to act, shared.
        lease: Option<(Epoch, Instant)>,
        /// Its lease vote, with the voters on which leases rest.
        vote: Option<(Epoch, Instant, Arc<VoterSets>)>,
    },
    /// Look at the silence of channels at this time.
    ArmSilence {
        /// The time.
        at: Instant,
    },
    /// This node's timers ran late.
    Distrust {
        /// How late.
        late: Duration,
        /// The score now.
        level: u32,
    },
    /// A peer sent a frame that is invalid in the present state.
    Nonsense {
        /// The connection.
        conn: ConnId,
        /// The invalid message.
        what: &'static str,
    },
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;
