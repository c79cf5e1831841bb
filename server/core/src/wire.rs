//! Messages between agents, in the types of the core. The agent maps each of them to `quorate.peer.v1`.
//!
//! All layers define their messages here, so a lower layer can carry messages of an upper layer without importing it.
//! `channel` reads the first variants of [`Frame`], `link` reads the link variants, and neither decodes a [`Payload`].
//!
//! A *view* is the agreed member list. A *grant* gives quorum to one view, under a new epoch. A *seat* is the node that
//! represents a cluster (*site*) in a cluster of clusters.

mod barrier;
mod barrier_state;
mod coordination;
mod entry;
mod proposal;
mod recovery;
mod request;
mod roles;
mod safety;
mod site;
pub mod snapshot;

use alloc::{boxed::Box, string::String, sync::Arc, vec::Vec};

pub use barrier::{
    AbortReason, Absence, Absences, Absentee, Arrival, BarrierTimer, Departure, Ending, Entrance, Outcome,
    ParticipantId, Parties, Plan,
};
pub use coordination::{Batch, CoordinationMessage, Head, LogState, SnapshotChunk};
pub use entry::{Begin, Entry, EntryKind, Participant};
pub use proposal::{Proposal, ProposalDiff};
pub use recovery::{
    Orders, ParticipantReport, Phase, RecoveryMessage, Stage, StatusReport, TicketLease, UnitOrder, UnitReport,
    UnitState,
};
pub use request::{
    Act, Answer, Claim, Denial, Done, LimitKind, Mode, NameKind, Opening, Permission, RangeKind, Request,
};
pub use roles::{Election, ReplicaReport, RoleOrders};
pub use safety::{FenceAction, FenceJob, FenceResult, Guard, NodeOrders, NodeSafety, UnitSafety, Watchdog};
pub use site::{SiteProblem, SiteState, SiteTicket};

use crate::types::{
    Address, ClusterUid, Duration, Epoch, Features, Grant, Identity, Incarnation, Loss, Network, NodeName, Profile,
    Suffrage, ViewId, ViewRecord, Voter, VoterSets,
};

/// Lowest version of the protocol this core speaks.
pub const MIN_VERSION: u32 = 2;
/// Highest version of the protocol this core speaks.
pub const MAX_VERSION: u32 = 2;

/// One frame of a channel.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Frame {
    /// First frame of the dialling end.
    Hello(Hello),
    /// First frame of the accepting end, when it accepts.
    Welcome(Hello),
    /// Only frame of an end that does not accept.
    Refuse {
        /// The reason.
        reason: Refusal,
        /// The reason as text, with the values of both sides.
        text: String,
        /// With [`Refusal::StaleBoot`], from a node that has quorum: the highest known boot count of the refused node.
        newest: Option<u64>,
    },
    /// Heartbeat.
    Beat(Beat),
    /// Deliberate close of the channel.
    Close(Goodbye),
    /// Start of a link's numbering.
    LinkReset {
        /// Session of the sender.
        own: u64,
        /// Session of the receiver as the sender knows it; 0 when it does not.
        peer: u64,
    },
    /// A numbered message.
    LinkData {
        /// Session of the sender.
        own: u64,
        /// Session of the receiver.
        peer: u64,
        /// Number of the message, from 1.
        seq: u64,
        /// All messages up to this one were received.
        ack: u64,
        /// The message.
        payload: Payload,
    },
    /// Acknowledgement without a message.
    LinkAck {
        /// Session of the sender.
        own: u64,
        /// Session of the receiver.
        peer: u64,
        /// All messages up to this one were received.
        ack: u64,
    },
    /// A frame of a relayed channel, on its way through a common neighbour.
    Relay {
        /// The sender.
        source: NodeName,
        /// The receiver.
        destination: NodeName,
        /// The frame; never a relay itself.
        frame: Box<Frame>,
    },
}

/// Handshake message that introduces an agent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hello {
    /// Lowest protocol version that the agent speaks.
    pub min_version: u32,
    /// Highest protocol version that the agent speaks.
    pub max_version: u32,
    /// Name of the agent's cluster.
    pub cluster: Arc<str>,
    /// The uid of its cluster, if it belongs to one.
    pub uid: Option<ClusterUid>,
    /// Its identity.
    pub identity: Identity,
    /// Addresses at which the agent can be reached.
    pub endpoints: Vec<(Network, Address)>,
    /// The network of this channel; the dialling end may not know it.
    pub network: Option<Network>,
    /// The features that the agent supports.
    pub features: Features,
    /// Highest incarnation that the agent has ever promised; zero if unknown.
    pub promised: Incarnation,
    /// Number of the seat, if the sender represents a site. Of two seats with one identity, the higher number counts.
    pub seat: Option<Epoch>,
}

/// Why an agent does not accept a channel.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Refusal {
    /// The version ranges do not overlap, or the agent lacks a feature that the cluster uses.
    ProtocolVersion,
    /// Different clusters.
    WrongCluster,
    /// Two clusters with the same name that were formed separately.
    ForeignCluster,
    /// A forced cluster has replaced the cluster of the refused node.
    Superseded,
    /// A node with the same name and another identity is in the cluster.
    NameTaken,
    /// An operator evicted the node.
    Evicted,
    /// The agent dialled itself.
    Myself,
    /// A later boot of the same node is known.
    StaleBoot,
    /// The first frame was not a proper Hello.
    BadHello,
    /// The agent is leaving the cluster.
    Leaving,
}

/// Heartbeat. A channel is up only while answers come back, so a one-way path counts as down.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Beat {
    /// Number of this heartbeat on this channel, from 1.
    pub seq: u64,
    /// Number of the other end's heartbeat received last; 0 before the first.
    pub echo: u64,
    /// Time since that heartbeat was received. The other end subtracts it from the round-trip time.
    pub held: Duration,
    /// Whether the sender needs the link.
    pub wanted: bool,
    /// How far the sender distrusts its timers, 0 to 8. Both ends extend their timeouts by the larger of their values.
    pub distrust: u32,
    /// Whether the sender must notice soon if the receiver falls silent. Both then send heartbeats at the full rate.
    pub prompt: bool,
    /// Longest interval between heartbeats that is enough for the sender. Both ends use the longer of their two values.
    pub period: Duration,
    /// The sender's lease, which the receiver may use for the same time.
    pub lease: Option<Validity>,
    /// The sender's lease vote.
    pub vote: Option<Vote>,
    /// Index of the last entry of the log that the sender has applied; 0 if unknown.
    pub applied: u64,
}

/// How long a lease or a lease vote is valid.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Validity {
    /// The grant to which it belongs.
    pub epoch: Epoch,
    /// How long it is valid after it was sent, by the clock of the sender.
    pub left: Duration,
}

/// A lease vote: the sender supports this grant, and no other.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Vote {
    /// The grant, and how long the vote is valid.
    pub validity: Validity,
    /// The voter sets on which leases of this grant depend.
    pub voter_sets: Arc<VoterSets>,
}

/// Why a channel ends on purpose.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Goodbye {
    /// Neither end needs the link.
    Idle,
    /// Another channel is kept instead.
    Duplicate,
    /// The sender leaves the cluster.
    Leaving,
    /// The receiver was evicted.
    Evicted,
    /// The sender received no answer for too long.
    Silent,
}

/// Messages that links carry.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Payload {
    /// Summary of the sender's reports and view. The receiver sends newer data, and its view if that differs.
    Summary {
        /// View installed last.
        view: Option<ViewId>,
        /// The newest report of each node.
        stamps: Vec<Stamp>,
        /// Whether the receiver must answer with its own summary, as both ends do on a new link.
        wants_reply: bool,
    },
    /// Updates on which nodes reach which.
    Reports(Vec<Arc<Report>>),
    /// Views the receiver may not know.
    Views(Vec<Arc<ViewRecord>>),
    /// Evictions and readmissions.
    Evictions(Vec<Eviction>),
    /// First phase: promise this view and leave the old one.
    Prepare(Arc<Proposal>),
    /// The same, as the difference from a view that the receiver had.
    PrepareDiff(Arc<ProposalDiff>),
    /// The promise is durable and the old view was left.
    Promise {
        /// The proposed view.
        id: ViewId,
        /// The view installed last in this boot.
        head: Option<ViewId>,
    },
    /// The proposal is refused.
    Reject {
        /// The proposed view.
        id: ViewId,
        /// The reason.
        reason: RejectReason,
        /// Incarnation promised so far.
        promised: Incarnation,
    },
    /// Asks for the views that lead to the receiver's last one.
    FetchHistory {
        /// The transition that needs the views.
        id: ViewId,
        /// Views the sender has.
        known: Vec<ViewId>,
    },
    /// Earlier views that the receiver lacks: asked for, or sent ahead of a commit.
    History {
        /// The transition that needs the views.
        id: ViewId,
        /// The views.
        views: Vec<Arc<ViewRecord>>,
        /// Whether no more follow.
        last: bool,
    },
    /// Second phase: install the view. The views that the receiver lacks were sent before. A view without members
    /// has those of the proposal.
    Commit(Arc<ViewRecord>),
    /// The view is installed.
    Installed {
        /// The view.
        id: ViewId,
    },
    /// Every member has installed the view.
    Stable {
        /// The view.
        id: ViewId,
        /// Time of the second phase.
        install: Duration,
    },
    /// The receiver has left, and is out of the view.
    Farewell {
        /// The view without the receiver.
        id: ViewId,
    },
    /// A message of quorum.
    Quorum(QuorumMessage),
    /// A message of coordination.
    Coordination(CoordinationMessage),
    /// A message of recovery.
    Recovery(RecoveryMessage),
    /// An opaque message of the consensus library.
    Consensus(Vec<u8>),
    /// A request to the leader, which only the agent decodes.
    Request {
        /// Returned with the answer.
        number: u64,
        /// The request.
        body: Vec<u8>,
    },
    /// The answer to a request.
    Answer {
        /// Number of the request.
        number: u64,
        /// The answer.
        body: Vec<u8>,
    },
}

/// A message between the quorum layers of two nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum QuorumMessage {
    /// The cluster is formed for the first time, with these voters.
    Bootstrap {
        /// The uid of the new cluster.
        cluster: ClusterUid,
        /// Its voters.
        voters: Vec<Voter>,
    },
    /// Asks how long nodes outside a view may act on leases and votes of the receiver.
    GetLeaseTime {
        /// The view.
        view: ViewId,
    },
    /// The answer to [`QuorumMessage::GetLeaseTime`].
    LeaseTime {
        /// The view.
        view: ViewId,
        /// The remaining time.
        left: Duration,
    },
    /// The sender permanently stopped acting under earlier grants, and asks the receiver to do the same.
    Next {
        /// The next grant.
        grant: Grant,
        /// The voter sets on which its leases depend.
        voter_sets: Arc<VoterSets>,
        /// How long nodes outside the view may act on leases and votes of the sender.
        outside: Duration,
        /// How long members of the view may act on leases and votes of the sender.
        within: Duration,
        /// Time since the last of the leases and votes outside the view expired.
        over: Duration,
    },
    /// No member acts under earlier grants any more, so the receiver may vote for this one.
    Complete {
        /// The grant.
        epoch: Epoch,
    },
    /// The sender no longer acts under grants up to this one, so the receiver's request is outdated.
    Outdated {
        /// The grant.
        epoch: Epoch,
    },
    /// Asks a future voter to support the current grant.
    Support {
        /// The grant.
        epoch: Epoch,
    },
    /// A grant is in force. Heartbeats carry its leases.
    Granted {
        /// The grant.
        grant: Grant,
        /// The uid of the cluster.
        cluster: ClusterUid,
    },
    /// The current voters.
    Voters {
        /// Index of the log entry. The higher one counts.
        index: u64,
        /// The voters.
        voters: Vec<Voter>,
    },
    /// The sender is about to leave, and does not lead this view any more.
    Resigned,
    /// After a disaster: the sender has created a new cluster, and the receiver belongs to it from now on.
    Refounded {
        /// The uid of the old cluster.
        from: ClusterUid,
        /// The uid of the new cluster.
        to: ClusterUid,
    },
}

/// The report of one node: which nodes it reaches. Reports are numbered, and flooded along links.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Report {
    /// The reporting node.
    pub origin: Identity,
    /// Rises within a boot.
    pub number: u64,
    /// View installed last in this boot.
    pub view: Option<ViewId>,
    /// Whether the origin has left that view and needs the next one.
    pub unsettled: bool,
    /// Incarnation with which the origin's boot entered the cluster; `None` before.
    pub since: Option<Incarnation>,
    /// Whether the origin is leaving.
    pub leaving: bool,
    /// Where the origin can be reached.
    pub endpoints: Vec<(Network, Address)>,
    /// Nodes that the origin reaches, sorted by name.
    pub reached: Vec<NodeName>,
    /// Nodes that the origin should reach and does not, sorted by name.
    pub unreached: Vec<Unreached>,
    /// Nodes that did not answer a transition in time, sorted by name. Includes the origin if its disk did not answer.
    pub unresponsive: Vec<NodeName>,
    /// The cluster the origin has become part of, or takes part in forming.
    pub cluster: Option<ClusterUid>,
    /// Whether the origin votes.
    pub suffrage: Suffrage,
    /// The features that the origin's cluster uses. Only voters report them, so that a new feature causes few reports.
    pub features_used: Features,
    /// Whether the origin's disk is full or stalled, so that another voter should lead.
    pub has_disk_fault: bool,
    /// The profile of the origin.
    pub profile: Arc<Profile>,
}

/// Identifies a report without its content.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Stamp {
    /// The reporting node.
    pub origin: NodeName,
    /// The start of the origin's agent, as in [`Boot::count`](crate::types::Boot).
    pub boot: u64,
    /// Number of the report.
    pub number: u64,
}

/// A node that should be reached and is not.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Unreached {
    /// The node.
    pub name: NodeName,
    /// The loss that was observed on each network.
    pub losses: Vec<(Option<Network>, Loss)>,
    /// Whether the node answers again, and is likely to count as reached soon.
    pub is_damped: bool,
    /// Whether the node can only be reached through a common neighbour.
    pub relayed: bool,
}

/// An eviction or a readmission. Of two entries for one name, the higher stamp wins.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Eviction {
    /// The node.
    pub name: NodeName,
    /// Rises with each change for the name.
    pub stamp: u64,
    /// False when the eviction was lifted.
    pub evicted: bool,
    /// The operator's reason.
    pub reason: String,
}

/// Why a proposal is refused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RejectReason {
    /// A higher view was promised.
    Promised,
    /// The receiver knows a better controller.
    Outranked,
    /// The receiver's boot is not among the members.
    NotMember,
    /// The receiver is leaving.
    Leaving,
    /// The receiver lacks the view that a difference refers to, and needs the whole proposal.
    UnknownBase,
}
