//! The tables in the file, and typed values in them.
//!
//! | table | key | value |
//! |---|---|---|
//! | `meta` | one of the names below | see there |
//! | `log` | index | the entry |
//! | `snapshot` | 0 | its metadata, size and checksum |
//! | `snapshot` | 1, 2, ... | its pieces, in order |

use redb::{ReadableTable, Table, TableDefinition};
use serde::{Serialize, de::DeserializeOwned};

use super::{fault::Fault, frame};
use crate::raft::codec;

pub(super) const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");
pub(super) const LOG: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("log");
pub(super) const SNAPSHOT: TableDefinition<'static, u32, &[u8]> = TableDefinition::new("snapshot");

/// Format of the file: a number. Its own form never changes.
pub(super) const FORMAT: &str = "format";
/// The node the file belongs to.
pub(super) const NODE: &str = "node";
/// How often the file was opened.
pub(super) const OPENED: &str = "opened";
/// The cluster that the node takes part in.
pub(super) const CLUSTER: &str = "cluster";
/// The last vote given.
pub(super) const VOTE: &str = "vote";
/// The last entry that was purged from the start of the log.
pub(super) const PURGED: &str = "purged";
/// A position up to which the log was known to be committed. It may be outdated.
pub(super) const COMMITTED: &str = "committed";
/// The state of the journal: a [`Mark`](super::journal::Mark).
pub(super) const JOURNAL: &str = "journal";

pub(super) fn get_meta<T: DeserializeOwned>(
    table: &impl ReadableTable<&'static str, &'static [u8]>,
    key: &str,
) -> Result<Option<T>, Fault> {
    table.get(key)?.map(|value| meta_of(key, value.value())).transpose()
}

pub(super) fn meta_of<T: DeserializeOwned>(key: &str, bytes: &[u8]) -> Result<T, Fault> {
    frame::unpack("meta", key.as_bytes(), bytes)
        .and_then(codec::decode)
        .map_err(|why| damaged(format!("`{key}`"), &why))
}

pub(super) fn put_meta<T: Serialize>(table: &mut Table<&str, &[u8]>, key: &str, value: &T) -> Result<(), Fault> {
    table.insert(key, meta_bytes(key, value)?.as_slice())?;
    Ok(())
}

/// Encodes a value of `meta`.
pub(super) fn meta_bytes(key: &str, value: &impl Serialize) -> Result<Vec<u8>, Fault> {
    Ok(frame::pack("meta", key.as_bytes(), &codec::encode(value)?))
}

pub(super) fn entry_bytes(index: u64, entry: &impl Serialize) -> Result<Vec<u8>, Fault> {
    Ok(frame::pack("log", &index.to_le_bytes(), &codec::encode(entry)?))
}

pub(super) fn entry_of<T: DeserializeOwned>(index: u64, bytes: &[u8]) -> Result<T, Fault> {
    let entry = frame::unpack("log", &index.to_le_bytes(), bytes).and_then(codec::decode);
    entry.map_err(|why| damaged(format!("entry {index} of the log"), &why))
}

pub(super) fn piece_bytes(piece: u32, body: &[u8]) -> Vec<u8> {
    frame::pack("snapshot", &piece.to_le_bytes(), body)
}

pub(super) fn piece_of(piece: u32, bytes: &[u8]) -> Result<&[u8], Fault> {
    frame::unpack("snapshot", &piece.to_le_bytes(), bytes)
        .map_err(|why| damaged(format!("snapshot piece {piece}"), &why))
}

pub(super) fn damaged(place: String, why: &str) -> Fault {
    Fault::Damaged(format!("{place}: {why}"))
}
