//! Durable values in the agent: connects their store to the log and to requests.
//!
//! ```text
//!   any agent --> the leader's driver, for fenced writes --> LocalValues::serve --> the log
//!                                                                                     |
//!   any voter <-- reads and watches its own store <-- StateMachine applies the log <--+
//! ```

mod bulk;
mod etcd;
mod local;
mod maintenance;
mod reader;
mod space;
mod tallies;
mod write_queue;

pub use bulk::Bulk;
pub use local::LocalValues;
pub use reader::{changes_after, read_blocking};
