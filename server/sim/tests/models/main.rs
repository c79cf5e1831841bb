//! Model checks: stateright explores all orders of events among three nodes, or three callers of a barrier.

mod barrier;
mod lease;
mod membership;
mod shared;
