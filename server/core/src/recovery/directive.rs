//! Directives: what operators ask of the primary.

use alloc::string::String;

use super::placement::Obstacle;
use crate::types::{NodeName, ServiceName, Slot};

/// A request of an operator to the primary.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Directive {
    /// End the instances of a service and start them again; its failures are forgotten.
    Restart(ServiceName),
    /// Restart one instance. A service on every member needs the node.
    RestartInstance(Slot, Option<NodeName>),
    /// Check all fence devices now.
    CheckDevices,
    /// Stop all services in order, and then all agents.
    ShutDown,
    /// Have an instance run on a node.
    Move(Slot, NodeName),
}

/// Why a directive is not followed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NotDirected {
    /// This node does not lead.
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
    /// The instance cannot run there.
    Obstacle(Obstacle),
    /// It would go back at once, for it does not stay where it is and suits another node better.
    WouldReturn,
    /// It stays with this first member of its group.
    Follows(ServiceName),
}
