//! Messages between the *primary*, which places services under one *grant* of quorum, and the members, which run them.
//! A *unit* is an instance on a node. A *level* is a step of the start order. A *ticket* is the right of this cluster
//! to run a group of services, which it gets from a cluster of clusters.

use alloc::{boxed::Box, string::String, sync::Arc, vec::Vec};

use super::safety::{Guard, NodeOrders, NodeSafety, UnitSafety};
use crate::types::{Duration, Epoch, Instant, Networks, ServiceName, Slot, Token, ViewId, service::Service};

/// A message between the recovery layers of two nodes. Each belongs to one grant.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum RecoveryMessage {
    /// The primary asks for the status of a member. From then on the member starts nothing on earlier orders.
    StatusRequest {
        /// The grant.
        epoch: Epoch,
        /// The view of the grant. Only its members are asked.
        view: ViewId,
    },
    /// The answer of a member.
    StatusReport(StatusReport),
    /// Services that later orders refer to.
    Definitions {
        /// The grant.
        epoch: Epoch,
        /// The services.
        services: Vec<Arc<Service>>,
    },
    /// Everything that the receiver must do now.
    Orders(Orders),
    /// A member asks for how long the cluster has its tickets.
    TicketRequest {
        /// The grant.
        epoch: Epoch,
        /// The time of the request, by the member's clock.
        sent_at: Instant,
    },
    /// The answer of the primary.
    TicketLeases {
        /// The grant.
        epoch: Epoch,
        /// The time in the request.
        sent_at: Instant,
        /// The tickets that the cluster certainly has.
        leases: Vec<TicketLease>,
    },
}

/// Lease that says how long the services of a ticket may run.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TicketLease {
    /// The ticket.
    pub ticket: ServiceName,
    /// How long the cluster holds the ticket, counted from the request.
    pub left: Duration,
    /// The time after `left` within which the ticket's services must have stopped.
    pub stop_within: Duration,
    /// The fencing token of the ticket, if the seat knows it.
    pub token: Option<Token>,
}

/// The status of the instances and participants of a member.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StatusReport {
    /// The grant.
    pub epoch: Epoch,
    /// Whether the member is about to leave the cluster, so nothing may run there.
    pub leaving: bool,
    /// The state of the member's networks.
    pub networks: Networks,
    /// Its instances.
    pub units: Vec<UnitReport>,
    /// The participants on this node.
    pub participants: Vec<ParticipantReport>,
    /// Further details.
    pub safety: Box<NodeSafety>,
}

/// The status of one instance.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct UnitReport {
    /// The instance.
    pub slot: Slot,
    /// The version of its service.
    pub version: u64,
    /// The number of restarts that operators had requested when it started.
    pub generation: u64,
    /// Its level, as ordered.
    pub level: u32,
    /// The state of the instance.
    pub state: UnitState,
    /// Number of restarts since the instance was last ready for a while.
    pub tries: u32,
    /// Whether the instance failed or exceeded its time limit, and has not been ready since. Nothing waits for such an
    /// instance.
    pub late: bool,
    /// Whether the instance may keep running in maintenance without its agent.
    pub in_maintenance: bool,
    /// Whether the instance certainly keeps running without its agent.
    pub unattended: bool,
    /// The fencing token under which it runs, if any.
    pub token: Option<Token>,
    /// The ticket of the definition with which it runs, if that has one.
    pub ticket: Option<ServiceName>,
    /// Reason why the instance waits, or why it ended last, as text of at most 256 bytes.
    pub reason: String,
    /// Further details.
    pub safety: UnitSafety,
}

/// The state of an instance.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum UnitState {
    /// It waits for orders, or for quorum or its ticket.
    Waiting,
    /// It waits for its exclusive lock, which ensures that no other copy runs.
    Claiming,
    /// It was started and is not ready.
    Starting,
    /// It is ready.
    Ready,
    /// It failed, and starts again after a pause.
    Backoff,
    /// It is stopping.
    Stopping,
    /// It is paused by a signal.
    Frozen,
    /// The instance failed so often that another node should run it. If there is no such node, it starts again here
    /// after a long pause.
    Failed,
}

impl UnitState {
    /// Whether processes of the instance may be running.
    #[must_use]
    pub fn is_live(self) -> bool {
        matches!(self, Self::Starting | Self::Ready | Self::Stopping | Self::Frozen)
    }
}

/// A participant: a program that takes part in recovery and is not started by an agent.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ParticipantReport {
    /// Id of the participant, unique on its node.
    pub id: u64,
    /// A name for display.
    pub name: Arc<str>,
    /// Its level.
    pub level: u32,
    /// Services that must be ready before it recovers.
    pub requires: Vec<ServiceName>,
    /// The phase of its last order.
    pub phase: Phase,
    /// Whether it has acknowledged this phase.
    pub done: bool,
    /// Whether the participant exceeded its time limit, so that nothing waits for it any more.
    pub isolated: bool,
}

/// The phase of a participant. Participants acknowledge each phase.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Phase {
    /// It stops using shared resources.
    Prepare,
    /// It recovers. All lower levels have recovered.
    Recover,
    /// It continues. All participants have recovered.
    Resume,
}

/// The complete orders for a node. Instances without an order must stop.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Orders {
    /// The grant.
    pub epoch: Epoch,
    /// The stage of recovery.
    pub stage: Stage,
    /// The instances that must run.
    pub units: Vec<UnitOrder>,
    /// Instances whose failures do not count any more.
    pub reset_failures: Vec<Slot>,
    /// The id of each participant, and its phase.
    pub participants: Vec<(u64, Phase)>,
    /// Tickets that the cluster has lost, with no time for an orderly stop. An instance that needs such a ticket ends
    /// within its `loss_timeout`.
    pub lost_tickets: Vec<ServiceName>,
    /// Orders for the node as a whole.
    pub node: Box<NodeOrders>,
}

/// An instance that must run.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct UnitOrder {
    /// The instance.
    pub slot: Slot,
    /// Its level.
    pub level: u32,
    /// The version of the service.
    pub version: u64,
    /// The revision of its definition.
    pub revision: u64,
    /// The number of restarts that operators have requested.
    pub generation: u64,
    /// Whether the instance may start. Otherwise it only continues if it runs, since a dependency is not ready.
    pub start: bool,
    /// Whether it runs in maintenance: it is not checked, and needs neither quorum nor its agent.
    pub keep: bool,
    /// Whether the instance has left a working node for this one. It then gets one attempt to become ready (U9).
    pub failback: bool,
    /// The conditions under which it runs.
    pub guard: Guard,
}

/// The stage of recovery. Failed instances count as finished (R1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Stage {
    /// Not all members have reported, or some participants still use shared resources.
    Prepare,
    /// The lowest level on which something is not finished.
    Level(u32),
    /// All participants have recovered, and are ordered to continue.
    Resume,
    /// Recovery is complete.
    Recovered,
}

impl Stage {
    /// Whether everything on a level may start.
    #[must_use]
    pub fn reaches(self, level: u32) -> bool {
        match self {
            Self::Prepare => false,
            Self::Level(floor) => level <= floor,
            Self::Resume | Self::Recovered => true,
        }
    }
}
