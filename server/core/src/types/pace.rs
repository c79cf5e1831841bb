//! How often nodes exchange heartbeats. Large clusters take more time for everything, so that a node does less (V8, V9).

/// Largest cluster in which all members watch each other, and all times are as configured.
pub const MAX_SMALL_CLUSTER: usize = 9;

/// Factor by which heartbeats are slower, and leases longer, in a larger cluster.
pub const LARGE_CLUSTER_SLOWDOWN: u32 = 3;

/// The rate of heartbeats that a node wants on a link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum BeatRate {
    /// Nobody waits for the news that the peer has fallen silent.
    Slow,
    /// The peer is watched for a while. In a large cluster, all such links share a fixed number of heartbeats.
    Shared,
    /// The peer is a neighbour in the overlay, or a fellow voter. The link carries leases.
    Full,
}

/// The times that apply at a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Pace {
    /// The node knows of few others.
    #[default]
    Small,
    /// The node knows of many others, but its lease is still that of a small cluster.
    Growing,
    /// The node knows of many others.
    Large,
}
