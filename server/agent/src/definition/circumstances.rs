//! The circumstances under which an instance is started.

use quorate_core::types::Slot;

/// What an instance finds in its environment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Circumstances {
    /// Which instance it is.
    pub slot: Slot,
    /// The node.
    pub node: String,
    /// The epoch under which it is started.
    pub epoch: u64,
    /// Its fencing token, if it is held by a name.
    pub token: Option<String>,
    /// Where the agent serves its API.
    pub endpoint: String,
    /// Where the system bus is, if the agent was told.
    pub bus: Option<String>,
    /// Whether the cluster requires fencing for it, which its definition need not say.
    pub requires_fencing: bool,
}
