//! The inputs of the runner's event loop.

use std::os::unix::net::UnixStream;

use super::actions::Client;
use crate::wire::Order;

/// Capacity of the input queue.
pub(super) const INPUT_CAPACITY: usize = 256;

/// An input of the event loop.
pub(super) enum Input {
    /// Some child has ended.
    ChildExited,
    /// The timer went off, or the client of an action has disconnected.
    Timer,
    /// An agent has connected.
    Connected(UnixStream),
    /// The agent on this connection has sent an order.
    Order(u64, Order),
    /// This connection has ended.
    Disconnected(u64),
    /// A client requests an action.
    Action(Client),
    /// The service has sent datagrams.
    Notifications,
    /// The dependents have ended after the loss of the agent, or the wait for them has timed out.
    DependentsEnded,
    /// The runner itself is asked to terminate.
    Terminate,
}
