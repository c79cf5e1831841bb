//! Model checks: stateright explores all orders of events among three nodes.

mod lease;
mod membership;
mod shared;
