//! Converts the core's types to and from protobuf, one to one: the frames between nodes, and the records of the database.
//!
//! This crate has only the mapping and its bounds: it knows no connections, no files, and not what a frame means. All input from
//! outside is checked here once, so the core only ever sees well-formed values. Malformed input gives a [`WireError`].
//! For each type, `x_out` converts to protobuf, and `x` reads and checks the protobuf form.
//!
//! ```text
//!   core::wire::Frame  --encode-->  peer.v1.Frame  --codec-->  bytes
//!   core::wire::Frame  <--decode--  peer.v1.Frame  <--codec--  bytes
//! ```

pub mod access;
mod bounds;
mod coordination;
pub mod database;
mod fencing;
mod frame;
mod payload;
mod primitives;
mod quorum;
mod recovery;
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
        coordination::{entry, entry_out, record, record_out},
        payload::{evictions, evictions_out},
        primitives::{token, token_out, view, view_id, view_id_out, view_out},
        quorum::{maybe_uid, maybe_uid_out},
    };
}

pub use coordination::{decode_request, encode_request};
pub use frame::{decode, encode};
