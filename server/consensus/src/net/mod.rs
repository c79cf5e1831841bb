//! The network layer of consensus: requests and responses in messages that the caller carries.
//!
//! ```text
//!   link.rs   the library asks another node        inbox.rs   another node asks the library
//!      |            ^                                  ^              |
//!      | request    | answer                           | request      | answer
//!      v            |                                  |              v
//!   ask.rs    numbers, who waits for which         envelope.rs  version, cluster, kind, number, checksum
//! ```
//!
//! Nothing here knows what consensus needs the answers for, except that a leader's entries keep their order.

pub(crate) mod ask;
mod commits;
pub(crate) mod envelope;
pub(crate) mod inbox;
pub(crate) mod link;
pub(crate) mod message;
pub(crate) mod receive;
