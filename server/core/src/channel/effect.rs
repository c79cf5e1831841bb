//! Effects of channels. A channel is *trusted* once it has stayed good for its *hold*, the delay of flap damping.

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
    UnknownNode {
        /// The name that it gave.
        peer: NodeName,
        /// The address.
        remote: Address,
    },
    /// Open a connection.
    Dial {
        /// Its number.
        conn: ConnId,
        /// The address to dial.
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
    /// A peer completed the handshake.
    Greeted {
        /// The peer.
        hello: Arc<Hello>,
        /// The address it answered at, when it was dialled.
        dialled: Option<Address>,
    },
    /// The round trip to a peer takes longer than leases allow.
    HighLatency {
        /// The peer.
        peer: NodeName,
        /// The round-trip time.
        rtt: Duration,
        /// The lease length that this peer would need.
        lease: Duration,
    },
    /// An address was found to lead back to this node.
    OwnAddress {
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
        /// When the channel will be trusted if it stays good; none when relayed, since such a channel is never trusted.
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
        /// Cause of the loss.
        loss: Loss,
        /// The hold that would apply if the channel came back now.
        hold: Duration,
    },
    /// No channel to an address could be opened.
    Unreachable {
        /// The expected peer.
        peer: NodeName,
        /// The address.
        address: Address,
        /// The failure.
        loss: Loss,
    },
    /// A channel is trusted from now on, until it is down.
    Trusted {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: NodeName,
    },
    /// The hold of a channel was shortened. The channel will be trusted at this time, if it stays good.
    TrustExpected {
        /// The peer.
        peer: NodeName,
        /// The time.
        at: Instant,
    },
    /// Heartbeat answers on a channel have become overdue, or have resumed.
    Fresh {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: NodeName,
        /// Whether answers arrive in time.
        fresh: bool,
    },
    /// A peer started or stopped needing the link.
    PeerWantsLink {
        /// The peer.
        peer: NodeName,
        /// Whether the peer needs the link.
        wanted: bool,
    },
    /// A frame for the link.
    Deliver {
        /// The channel.
        id: ChannelId,
        /// The peer.
        peer: Identity,
        /// The frame, of a kind that belongs to the link layer.
        frame: Frame,
    },
    /// This node refused a peer.
    Refused {
        /// The identity that the other end sent.
        peer: Option<NodeName>,
        /// The remote address.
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
        /// The boot count of that start.
        newest: u64,
    },
    /// A heartbeat that carries a lease or a lease vote was sent.
    LeaseSent {
        /// The receiver.
        peer: Identity,
        /// When the lease in the heartbeat ends.
        lease: Option<Instant>,
        /// When the vote in the heartbeat ends.
        vote: Option<Instant>,
    },
    /// A heartbeat brought a lease or a lease vote, each with its epoch and the time until which it is certainly valid.
    LeaseReceived {
        /// The peer.
        peer: Identity,
        /// The lease that the peer shares.
        lease: Option<(Epoch, Instant)>,
        /// The peer's lease vote, with the voter sets that leases need.
        vote: Option<(Epoch, Instant, Arc<VoterSets>)>,
    },
    /// Arm a timer to check the channels for silence.
    ArmSilence {
        /// The time.
        at: Instant,
    },
    /// This node's timers ran late.
    Distrust {
        /// The delay.
        late: Duration,
        /// The new level of distrust, 0 to 8.
        level: u32,
    },
    /// A peer sent a frame that is invalid in the present state.
    InvalidFrame {
        /// The connection.
        conn: ConnId,
        /// The invalid message.
        reason: &'static str,
    },
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;
