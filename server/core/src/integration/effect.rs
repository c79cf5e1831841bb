//! Effects of integration.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use crate::{
    types::{
        Address, BeatRate, ClusterUid, Duration, Features, Identity, Incarnation, Instant, Network, NodeName, ViewId,
        ViewRecord,
    },
    wire::{Eviction, Payload},
};

/// An effect of integration.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// Send a message to a peer.
    Send {
        /// The peer.
        peer: NodeName,
        /// The message.
        payload: Payload,
    },
    /// Make the promised incarnation, the evictions and the cluster durable, then confirm the write.
    Persist {
        /// Number of the write.
        number: u64,
        /// Highest incarnation promised.
        promised: Incarnation,
        /// All evictions.
        evictions: Vec<Eviction>,
        /// The cluster this node has become part of.
        cluster: Option<ClusterUid>,
        /// The features that this cluster uses.
        features_used: Features,
    },
    /// The set of features that the cluster uses has grown to this.
    FeaturesUsed(Features),
    /// The needed links, with the addresses of their peers and the nodes that may relay.
    NeededLinks {
        /// The peers.
        links: BTreeMap<NodeName, NeededLink>,
    },
    /// A report shows a new peer: dial it at once.
    DialNow {
        /// The peer.
        peer: NodeName,
    },
    /// These names are refused from now on, each with the reason.
    Refuse {
        /// The names.
        evicted: BTreeMap<NodeName, String>,
    },
    /// The node left its view (V3).
    TransitionStarted {
        /// The view that was left.
        left: Option<ViewId>,
        /// The controller, if known.
        controller: Option<NodeName>,
        /// The reason as text.
        summary: String,
    },
    /// A view was installed here, or learned from another node (V4).
    View {
        /// The view.
        view: Arc<ViewRecord>,
        /// Whether the view was just installed here.
        installed: bool,
    },
    /// Every member has installed the view.
    Stable {
        /// The view.
        id: ViewId,
        /// Duration of the second phase, in which the members installed it; none for a restored view.
        install: Option<Duration>,
    },
    /// The status of a node changed.
    Changed {
        /// The node.
        name: NodeName,
    },
    /// The map differs from the view and is settling.
    MapChanged {
        /// Its members.
        members: Vec<NodeName>,
    },
    /// A transition was aborted.
    Aborted {
        /// The proposed view.
        id: ViewId,
        /// The reason as text.
        reason: String,
    },
    /// Arm the timer for processing the collected reports.
    ArmBatch {
        /// The time.
        at: Instant,
    },
    /// Arm the timer of the transition.
    ArmTransition {
        /// Number of the timer. Only the timer armed last counts.
        token: u64,
        /// The time.
        at: Instant,
    },
    /// Arm the timeout for the others' agreement to this node's leaving.
    ArmLeave {
        /// The time.
        at: Instant,
    },
    /// The node has left.
    Departed {
        /// Whether the others agreed.
        confirmed: bool,
    },
    /// A limit was reached.
    LimitReached {
        /// The name of the limit.
        name: &'static str,
        /// Its value.
        limit: usize,
    },
}

impl Effect {
    /// Returns the effect that sends a message to a peer.
    pub(super) fn send(peer: &NodeName, payload: Payload) -> Self {
        Self::Send { peer: peer.clone(), payload }
    }
}

/// A link that is needed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NeededLink {
    /// The last known identity of the peer.
    pub identity: Identity,
    /// The addresses of the peer.
    pub endpoints: Vec<(Network, Address)>,
    /// Neighbours that may relay to the peer.
    pub relays: Vec<NodeName>,
    /// The rate of heartbeats, which decides how soon silence of the peer is noticed.
    pub rate: BeatRate,
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;
