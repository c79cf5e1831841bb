//! Directives: operator requests to the primary, such as restart, move and shutdown.

use alloc::string::String;

use super::placement::Obstacle;
use crate::types::{NodeName, ServiceName, Slot};

/// A request of an operator to the primary.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Directive {
    /// Stop the instances of a service and start them again. This clears the failures of the service.
    Restart(ServiceName),
    /// Restart one instance. The node must be given for a service that runs on every member.
    RestartInstance(Slot, Option<NodeName>),
    /// Check all fence devices now.
    CheckDevices,
    /// Stop all services in order, and then all agents.
    ShutDown,
    /// Move an instance to a node.
    Move(Slot, NodeName),
    /// Move a promoted role.
    SwitchOver(Switchover),
}

/// Reason why a directive is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DirectiveError {
    /// This node is not the primary.
    NotLeader,
    /// There is no such service or instance.
    Unknown,
    /// The service is stopped or disabled.
    Stopped,
    /// The node is not a member.
    NotMember,
    /// The instance may still run on this absent node.
    Unfenced(NodeName),
    /// The instance would stop, and start nowhere for this reason.
    NoStart(String),
    /// The instance cannot run on the target node.
    Obstacle(Obstacle),
    /// The instance would move back at once, because its placement lacks `keep` and prefers another node.
    WouldReturn,
    /// The instance stays with the first member of its group, which is this service.
    Follows(ServiceName),
    /// The role or its replica cannot move, for this reason.
    RoleObstacle(String),
}

/// An operator's request for a switchover.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Switchover {
    /// The service, or its role.
    pub service: ServiceName,
    /// The node to demote; none if at most one is promoted.
    pub from: Option<NodeName>,
    /// The node to promote; none for the one with the highest score.
    pub to: Option<NodeName>,
    /// Whether the operator accepts the loss of writes.
    pub is_forced: bool,
}
