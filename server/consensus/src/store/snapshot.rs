//! Stores the last snapshot in the database, in pieces.

use redb::{ReadTransaction, ReadableTable as _, WriteTransaction};
use serde::{Deserialize, Serialize};

use super::{
    Disk,
    fault::StoreError,
    table::{self, SNAPSHOT, damaged},
};
use crate::{
    history::History,
    raft::{Snapshot, SnapshotMeta, codec},
};

/// Bytes in one piece: few enough that the database finds a place for them.
const PIECE_BYTES: usize = 256 * 1024;

/// The header that precedes the pieces.
#[derive(Serialize, Deserialize)]
struct Head {
    meta: SnapshotMeta,
    size: u64,
    checksum: u32,
    /// Release 0.4.0 neither writes nor reads it.
    #[serde(default)]
    history: History,
}

impl Disk {
    /// The last snapshot.
    pub(crate) fn snapshot(&self) -> std::io::Result<Option<Snapshot>> {
        self.read(load)
    }

    /// The history that was stored with the last snapshot.
    pub(crate) fn history(&self) -> std::io::Result<History> {
        self.read(|read| Ok(load_head(read)?.map(|head| head.history).unwrap_or_default()))
    }

    /// Replaces the last snapshot.
    pub(crate) fn save_snapshot(
        &self,
        era: u64,
        meta: &SnapshotMeta,
        history: History,
        bytes: &[u8],
    ) -> std::io::Result<()> {
        self.write_in_era(era, |write| save(write, meta, history, bytes))
    }
}

pub(super) fn save(
    write: &WriteTransaction,
    meta: &SnapshotMeta,
    history: History,
    bytes: &[u8],
) -> Result<(), StoreError> {
    let mut table = write.open_table(SNAPSHOT)?;
    table.retain(|_, _| false)?;
    let head = Head { meta: meta.clone(), size: bytes.len() as u64, checksum: crc32fast::hash(bytes), history };
    table.insert(0, table::encode_piece(0, &codec::encode(&head)?).as_slice())?;
    for (number, piece) in (1..).zip(bytes.chunks(PIECE_BYTES)) {
        table.insert(number, table::encode_piece(number, piece).as_slice())?;
    }
    Ok(())
}

fn load_head(read: &ReadTransaction) -> Result<Option<Head>, StoreError> {
    let table = read.open_table(SNAPSHOT)?;
    let Some(head) = table.get(0)? else { return Ok(None) };
    codec::decode(table::decode_piece(0, head.value())?)
        .map(Some)
        .map_err(|error| damaged("the snapshot's head".into(), &error))
}

pub(super) fn load(read: &ReadTransaction) -> Result<Option<Snapshot>, StoreError> {
    let Some(head) = load_head(read)? else { return Ok(None) };
    let table = read.open_table(SNAPSHOT)?;
    let mut bytes = Vec::new();
    for (expected, item) in (1..).zip(table.range(1..)?) {
        let (number, piece) = item?;
        if number.value() != expected {
            return Err(StoreError::Damaged(format!("piece {expected} of the snapshot is missing")));
        }
        bytes.extend_from_slice(table::decode_piece(expected, piece.value())?);
    }
    if bytes.len() as u64 != head.size || crc32fast::hash(&bytes) != head.checksum {
        return Err(StoreError::Damaged(format!(
            "its snapshot has {} of {} bytes, or other ones",
            bytes.len(),
            head.size
        )));
    }
    Ok(Some(Snapshot { meta: head.meta, snapshot: bytes }))
}
