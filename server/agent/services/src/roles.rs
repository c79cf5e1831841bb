//! Promoted roles on this node. A *replica* is an instance of a service that has such a role.
//!
//! ```text
//!   role's runner --`quorated role`--> replica's runner --> promote, demote    (role.rs)
//!   agent, one task for each replica --> replica's runner --> notify, score    (replica.rs)
//!   replica's runner --`quorated ocf`--> several actions of a resource agent   (sequence.rs)
//! ```

mod notification;
mod postgres;
pub(crate) mod replica;
pub mod role;
pub mod sequence;
