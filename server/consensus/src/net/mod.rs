//! The network layer of consensus: requests and responses in messages that the caller carries.
//!
//! ```text
//!   link.rs   requests of the library              inbox.rs   requests of other nodes
//!      |            ^                                  ^              |
//!      | request    | response                         | request      | response
//!      v            |                                  |              v
//!   rpc.rs    numbers, pending requests            envelope.rs  version, cluster, kind, number, checksum
//! ```
//!
//! This layer does not interpret the responses. It ensures that a leader's entries keep their order, and that they
//! contradict no committed ones: `evidence.rs` at the sender, `witness.rs` at the receiver.

mod commits;
pub(crate) mod envelope;
pub(crate) mod evidence;
pub(crate) mod inbox;
pub(crate) mod link;
pub(crate) mod message;
pub(crate) mod receive;
pub(crate) mod rpc;
pub(crate) mod witness;
