//! The tables in the file, and typed values in them.
//!
//! | table | key | value |
//! |---|---|---|
//! | `meta` | one of the names below | see there |
//! | `log` | index | the entry |
//! | `snapshot` | 0 | its metadata, size, checksum and history |
//! | `snapshot` | 1, 2, ... | its pieces, in order |

use redb::{ReadableTable, Table, TableDefinition};
use serde::{Serialize, de::DeserializeOwned};

use super::{fault::StoreError, frame};
use crate::raft::codec;

pub(super) const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");
pub(super) const LOG: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("log");
pub(super) const SNAPSHOT: TableDefinition<'static, u32, &[u8]> = TableDefinition::new("snapshot");

/// Format of the file: a number. Its own form never changes.
pub(super) const FORMAT: &str = "format";
/// The node the file belongs to.
pub(super) const NODE: &str = "node";
/// How often the file was opened.
pub(super) const OPEN_COUNT: &str = "opened";
/// The cluster that the node takes part in.
pub(super) const CLUSTER: &str = "cluster";
/// The last vote given.
pub(super) const VOTE: &str = "vote";
/// The last entry that was purged from the start of the log.
pub(super) const PURGED: &str = "purged";
/// A position up to which the log was known to be committed. It may be outdated.
pub(super) const COMMITTED: &str = "committed";
/// The state of the journal: a [`JournalMark`](super::journal::JournalMark).
pub(super) const JOURNAL: &str = "journal";

pub(super) fn get_meta<T: DeserializeOwned>(
    table: &impl ReadableTable<&'static str, &'static [u8]>,
    key: &str,
) -> Result<Option<T>, StoreError> {
    table.get(key)?.map(|value| decode_meta(key, value.value())).transpose()
}

pub(super) fn decode_meta<T: DeserializeOwned>(key: &str, bytes: &[u8]) -> Result<T, StoreError> {
    frame::unpack("meta", key.as_bytes(), bytes)
        .and_then(codec::decode)
        .map_err(|reason| damaged(format!("`{key}`"), &reason))
}

pub(super) fn put_meta<T: Serialize>(table: &mut Table<&str, &[u8]>, key: &str, value: &T) -> Result<(), StoreError> {
    table.insert(key, encode_meta(key, value)?.as_slice())?;
    Ok(())
}

/// Encodes a value of `meta`.
pub(super) fn encode_meta(key: &str, value: &impl Serialize) -> Result<Vec<u8>, StoreError> {
    Ok(frame::pack("meta", key.as_bytes(), &codec::encode(value)?))
}

pub(super) fn encode_entry(index: u64, entry: &impl Serialize) -> Result<Vec<u8>, StoreError> {
    Ok(frame::pack("log", &index.to_le_bytes(), &codec::encode(entry)?))
}

pub(super) fn decode_entry<T: DeserializeOwned>(index: u64, bytes: &[u8]) -> Result<T, StoreError> {
    let entry = frame::unpack("log", &index.to_le_bytes(), bytes).and_then(codec::decode);
    entry.map_err(|reason| damaged(format!("entry {index} of the log"), &reason))
}

pub(super) fn encode_piece(piece: u32, body: &[u8]) -> Vec<u8> {
    frame::pack("snapshot", &piece.to_le_bytes(), body)
}

pub(super) fn decode_piece(piece: u32, bytes: &[u8]) -> Result<&[u8], StoreError> {
    frame::unpack("snapshot", &piece.to_le_bytes(), bytes)
        .map_err(|reason| damaged(format!("snapshot piece {piece}"), &reason))
}

pub(super) fn damaged(location: String, reason: &str) -> StoreError {
    StoreError::Damaged(format!("{location}: {reason}"))
}
