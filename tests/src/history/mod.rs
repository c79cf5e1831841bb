//! Records the requests and responses of clients, and checks these histories for linearizability.
//!
//! ```text
//!   clients --calls--> agents      record: each call with its start and end time
//!                                  model: valid responses of a register that one session holds at a time
//!                                  check: an order of all calls that fits both, by search
//!                                  barriers: generations of barriers, which need no search
//! ```

mod barriers;
mod check;
mod model;
mod record;

pub use barriers::{BarrierArrival, check_barriers};
pub use check::linearize;
pub use model::{Holder, Invocation, Register, Reply};
pub use record::{Call, Recorder};
