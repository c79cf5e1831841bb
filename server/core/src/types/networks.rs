//! The state of a node's networks.

use alloc::collections::BTreeMap;

use super::Network;

/// The networks of a node.
pub type Networks = BTreeMap<Network, Reach>;

/// The state of a network on one node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Reach {
    /// The network's interface has no carrier, or no interface has its address.
    Down,
    /// No other node is reached over this network, although nodes are reached over other networks.
    Alone,
    /// Other nodes are reached over this network, or there are none.
    Linked,
}
