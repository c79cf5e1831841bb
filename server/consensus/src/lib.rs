//! Consensus: an ordered, durable log run by a few voters, under a state machine that it is given.
//!
//! ```text
//!        the agent
//!   propose, set_voters, campaign     State, Failed
//!            |                                ^
//!   +--------v--------------------------------|--------+
//!   | Consensus      life cycle, proposals, voters      |
//!   | raft           openraft, hidden here              |
//!   | store          the log and snapshots in one file  |
//!   | net            requests over Send, responses over |
//!   |                deliver                            |
//!   +--------^--------------------------------|---------+
//!            | deliver, unreachable           v Send
//!        the agent's links
//! ```
//!
//! The caller decides which nodes vote, which of them campaigns and when, and what a change means. The crate opens no
//! sockets: it hands out messages, and the caller delivers incoming ones. No type of the underlying library is part of
//! the interface, so that library can be replaced.

mod bulk;
mod consensus;
mod error;
mod event;
mod history;
mod ids;
mod limits;
mod lock;
mod machine;
mod net;
mod opaque;
mod options;
mod raft;
mod replica;
mod store;
mod warn;

pub use redb::{BackendError, StorageBackend};

pub use bulk::{Bulk, BulkPieces, IncomingBulk};
pub use consensus::{Attempt, Consensus, VoterTerm, WeakConsensus};
pub use error::{Error, OpenError, ProposeError};
pub use event::{Event, State};
pub use ids::{ClusterUid, NodeId, Voter};
pub use limits::{MAX_CHANGE_BYTES, MAX_MESSAGE_BYTES};
pub use machine::Machine;
pub use options::{Options, OptionsError};
pub use store::{Backends, DiskStats, FILE, JOURNAL, Position, WATERMARK, cluster_in, watermark_in};
