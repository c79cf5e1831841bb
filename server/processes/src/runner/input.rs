//! What the runner's one loop takes in.

use std::os::unix::net::UnixStream;

use crate::wire::Order;

/// Inputs that wait for the loop.
pub(super) const QUEUE: usize = 256;

/// What happened.
pub(super) enum Input {
    /// Some child has ended.
    Child,
    /// The timer went off.
    Timer,
    /// An agent has connected.
    Connected(UnixStream),
    /// The agent on this connection said something.
    Order(u64, Order),
    /// This connection has ended.
    Disconnected(u64),
    /// The service has sent datagrams.
    Notices,
    /// The dependents have ended after the loss of the agent, or their time is over.
    DependentsEnded,
    /// Somebody asks the runner itself to end.
    Terminate,
}
