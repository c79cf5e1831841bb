//! The format of backup files (D3).
//!
//! ```text
//!   file  = head | "QRTVALS\n" | block ... | empty block
//!   head  = a quorate.store.v1.Backup in a checksummed frame
//!   block = length, 4 bytes | CRC-32, 4 bytes | a piece of the values
//! ```
//!
//! The head announces the values with a checksum over all pieces. In data formats 1 and 2 it does not, and a file without
//! values ends after it.

mod decoder;
#[cfg(test)]
mod tests;

use std::io::{self, Read};

pub use decoder::{Decoder, Part};
use prost::Message;
use quorate_atomic_file::frame::{FileFormat, FrameError};
use quorate_proto::store::v1::Backup;

const FORMAT: FileFormat = FileFormat { magic: b"QRTBKUP\n", version: 1 };
/// First bytes of the part with the values.
pub const VALUES_MARKER: &[u8; 8] = b"QRTVALS\n";
/// Bytes of a block before its piece.
pub const BLOCK_HEADER_BYTES: usize = 8;
/// Maximum size of the head in bytes.
pub const MAX_HEAD_BYTES: usize = 16 * 1024 * 1024;

/// Reason why a file cannot be restored.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The file is of another kind.
    #[error("it is not a backup of a cluster database")]
    Foreign,
    /// A later release wrote the file.
    #[error("it has format {found}, and this release supports formats up to {supported}: upgrade Quorate")]
    Newer {
        /// Format of the file.
        found: u32,
        /// Newest known format.
        supported: u32,
    },
    /// The file was changed or cut short.
    #[error("it is damaged: {0}")]
    Damaged(String),
    /// The file cannot be read.
    #[error("it cannot be read: {0}")]
    Io(String),
}

/// Description of a backup whose checksums match.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Summary {
    /// Name of the cluster.
    pub cluster: String,
    /// Unique identity of the cluster.
    pub cluster_uid: [u8; 16],
    /// Time of the backup, in milliseconds since 1970.
    pub created_unix_millis: u64,
    /// Version of the agent that made it.
    pub program_version: String,
    /// Highest epoch.
    pub epoch: u64,
    /// Number of values; none if a file of data format 1 or 2 ends after its head.
    pub value_count: Option<u64>,
    /// Revision of the values; none in data formats 1 and 2.
    pub revision: Option<u64>,
    /// Whether the agent could not confirm that its copy was current.
    pub stale: bool,
    /// Revision of the keys of etcd's clients; 0 in data formats 1 and 2.
    pub etcd_revision: u64,
    /// Number of leases of etcd's clients.
    pub etcd_lease_count: u64,
    /// Whether the backup was made during a copy of etcd's keys, and has only a part of them.
    pub etcd_copy_incomplete: bool,
}

/// Encodes the head.
#[must_use]
pub fn encode_head(head: &Backup) -> Vec<u8> {
    FORMAT.pack(&head.encode_to_vec())
}

/// Decodes the head.
///
/// # Errors
/// [`Error`], unless the bytes are exactly one head.
pub fn decode_head(bytes: &[u8]) -> Result<Backup, Error> {
    let body = FORMAT.unpack(bytes).map_err(|fault| match fault {
        FrameError::Foreign => Error::Foreign,
        FrameError::Newer { found, supported } => Error::Newer { found, supported },
        FrameError::Damaged(reason) => Error::Damaged(reason),
    })?;
    Backup::decode(body).map_err(|error| Error::Damaged(error.to_string()))
}

/// Encodes a piece of the values. An empty piece ends the file.
#[must_use]
pub fn encode_block(piece: &[u8]) -> Vec<u8> {
    let length = u32::try_from(piece.len()).unwrap_or(u32::MAX);
    [&length.to_le_bytes(), &crc32fast::hash(piece).to_le_bytes(), piece].concat()
}

/// Reads a whole file and checks it, with one part in memory at a time.
///
/// # Errors
/// The first fault of the file.
pub fn verify(mut file: impl Read) -> Result<Summary, Error> {
    let (mut decoder, mut buffer) = (Decoder::default(), vec![0; 64 * 1024]);
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return decoder.finish(),
            Ok(length) => decoder.push(&buffer[..length]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(Error::Io(error.to_string())),
        }
        while decoder.next_part()?.is_some() {}
    }
}
