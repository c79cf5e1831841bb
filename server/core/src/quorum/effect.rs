//! Effects of quorum.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::consensus::Order;
use crate::{
    access::AccessState,
    channel::Leases,
    database::catalog::Catalog,
    types::{ClusterUid, Duration, Features, Instant, NodeName, Suffrage},
    wire::{Eviction, Payload, QuorumMessage},
};

/// An effect of quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send a message to a peer.
    Send {
        /// The peer.
        peer: NodeName,
        /// The message.
        payload: Payload,
    },
    /// Pass this order to the consensus library.
    Consensus(Order),
    /// Send this lease and this vote in heartbeats from now on.
    Leases(Leases),
    /// This node has joined a cluster. Persist this, and report it to all nodes.
    Adopt(ClusterUid),
    /// This node helps to form a cluster that it has not joined yet; none if it has stopped. Report this to all nodes.
    Bootstrapping(Option<ClusterUid>),
    /// Report to all nodes whether this node votes.
    Suffrage(Suffrage),
    /// Write the durable state, of which this layer has changed its part.
    Persist,
    /// Links to these peers are needed, and their silence must be noticed soon.
    NeededLinks(BTreeSet<NodeName>),
    /// Arm the timer of the quorum layer.
    Arm {
        /// The time.
        at: Instant,
    },
    /// The cluster database has these evictions. Enforce them, and send them to all nodes.
    Evictions(Vec<Eviction>),
    /// The cluster database has this longest time that a session lasts after its last sign of life.
    LongestTtl(Duration),
    /// A missing voter keeps its place for this long.
    VoterGrace(Duration),
    /// The current access rules.
    Access(Arc<AccessState>),
    /// The cluster uses these features.
    Features(Features),
    /// The current service catalog.
    Catalog(Arc<Catalog>),
    /// A request for the leader arrived.
    Serve {
        /// The sender.
        from: NodeName,
        /// Number to return with the answer.
        number: u64,
        /// The request.
        body: Vec<u8>,
    },
    /// A request was answered, or will not be.
    Response {
        /// The id under which the caller sent the request.
        caller_id: u64,
        /// The answer.
        result: Result<Vec<u8>, DeliveryError>,
    },
}

/// Returns the effect that sends a quorum message to a peer.
pub fn send(peer: &NodeName, message: QuorumMessage) -> Effect {
    Effect::Send { peer: peer.clone(), payload: Payload::Quorum(message) }
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;

/// Reason why a request has no answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeliveryError {
    /// It was not sent: no leader is known, there is no link to that node, or too many requests are open.
    Unsent,
    /// The link was lost, so the request may or may not have been executed.
    Lost,
}
