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
    /// For a service with a promoted role: the promoted nodes, separated by spaces.
    pub promoted_nodes: String,
    /// For a role: the folder of the instance that gets it.
    pub replica_folder: String,
    /// The folder with the stand-ins for Pacemaker's commands.
    pub stand_ins: String,
    /// The paths at which the agent's Unix socket may be, separated by line ends.
    pub sockets: String,
}

impl InstanceContext {
    /// Returns a context that has only the slot.
    #[must_use]
    pub fn of(slot: Slot) -> Self {
        let (node, endpoint, promoted_nodes, replica_folder, stand_ins, sockets) = <_>::default();
        let (epoch, token, bus, requires_fencing) = <_>::default();
        Self {
            slot,
            node,
            epoch,
            token,
            endpoint,
            bus,
            requires_fencing,
            promoted_nodes,
            replica_folder,
            stand_ins,
            sockets,
        }
    }
}
