//! The context in which an instance is started: slot, node, epoch and fencing token.

use quorate_core::types::Slot;

/// Facts that an instance gets in its environment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InstanceContext {
    /// The slot of the instance.
    pub slot: Slot,
    /// The node.
    pub node: String,
    /// The epoch under which it is started.
    pub epoch: u64,
    /// The fencing token, if the instance holds a name.
    pub token: Option<String>,
    /// Address of the agent's API.
    pub endpoint: String,
    /// Address of the system bus, if the agent was given one.
    pub bus: Option<String>,
    /// Whether the cluster requires fencing for the instance, even if its definition does not say so.
    pub requires_fencing: bool,
}
