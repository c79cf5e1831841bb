//! Converts the core's types to and from protobuf, one to one: the frames between nodes, and the records of the database.
//!
//! This crate has only the mapping and its bounds: it knows no connections, no files, and not what a frame means. All input from
//! outside is checked here once, so the core only ever sees well-formed values. Malformed input gives a [`WireError`].
//! For each type, `x_to_pb` converts to protobuf, and `x` reads and checks the protobuf form.
//!
//! ```text
//!   core::wire::Frame  --encode-->  peer.v1.Frame  --codec-->  bytes
//!   core::wire::Frame  <--decode--  peer.v1.Frame  <--codec--  bytes
//! ```

pub mod access;
mod bounds;
mod coordination;
pub mod database;
pub mod etcd;
mod fencing;
mod frame;
mod payload;
mod primitives;
mod quorum;
mod recovery;
mod roles;
mod safety;
mod site;
#[cfg(test)]
mod tests;
pub mod values;

pub use bounds::WireError;

/// The conversions that other crates need for messages of their own.
pub mod parts {
    pub use super::{
        bounds::name,
        coordination::{entry, entry_to_pb, record, record_to_pb},
        payload::{evictions, evictions_to_pb},
        primitives::{token, token_to_pb, view, view_id, view_id_to_pb, view_to_pb},
        quorum::{maybe_uid, maybe_uid_to_pb},
    };
}

pub use coordination::{decode_request, encode_request};
pub use frame::{decode, encode};
pub use roles::attribute_to_pb;
