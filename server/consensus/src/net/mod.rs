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
//! This layer does not interpret the responses. It only ensures that a leader's entries keep their order.

mod commits;
pub(crate) mod envelope;
pub(crate) mod inbox;
pub(crate) mod link;
pub(crate) mod message;
pub(crate) mod receive;
pub(crate) mod rpc;
