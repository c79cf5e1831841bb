//! The position of the last durable write, in a file of its own (D2).
//!
//! A journal that ends early looks the same after a torn write, which was never acknowledged, and after the loss of an
//! acknowledged one. The watermark is written after each sync, so it is never ahead of intact files. It needs no sync
//! itself: an old one only proves less. The caller may keep a second copy elsewhere, which shows when all files of the
//! database are replaced together.
//!
//! A second record in the file notes the last committed entry, also without a sync (D8).

use std::{io, sync::Arc};

use quorate_core::types::NodeId;
use quorate_paged_store::Files;
use redb::StorageBackend;

use super::{
    fault::StoreError,
    format::{JOURNAL, WATERMARK},
    frame,
};
use crate::{
    ids::ClusterUid,
    raft::{LogId, log_id, term},
};

/// The generation of the journal, which rises with each sync of the database, and the number of its frames.
pub type Position = (u64, u32);

/// Bytes of the first record: checksum, generation and frames.
const POSITION_BYTES: usize = 16;
/// Bytes of the second record: checksum, term and index.
const NOTE_BYTES: usize = 20;

#[derive(Clone)]
pub(crate) struct Watermark {
    pub file: Arc<dyn StorageBackend>,
    pub node: NodeId,
}

impl Watermark {
    pub(super) fn advance(&self, (generation, frames): Position) {
        let body = [generation.to_le_bytes().as_slice(), &frames.to_le_bytes()].concat();
        let _ = self.file.write(0, &frame::pack(WATERMARK, &self.node.0, &body));
    }

    pub(super) fn position(&self) -> Option<Position> {
        let mut bytes = [0; POSITION_BYTES];
        self.file.read(0, &mut bytes).ok()?;
        let (generation, frames) = frame::unpack(WATERMARK, &self.node.0, &bytes).ok()?.split_first_chunk()?;
        Some((u64::from_le_bytes(*generation), u32::from_le_bytes(frames.try_into().ok()?)))
    }

    /// Notes that this entry of a cluster's log is committed. Blocks.
    pub(crate) fn note_committed(&self, cluster: ClusterUid, id: &LogId) -> io::Result<()> {
        let body = [term(id).to_le_bytes(), id.index.to_le_bytes()].concat();
        self.file.write(POSITION_BYTES as u64, &frame::pack(WATERMARK, &cluster.0, &body)).map_err(io::Error::other)
    }

    /// Returns the entry of this cluster's log that was last noted as committed.
    pub(super) fn committed(&self, cluster: ClusterUid) -> Option<LogId> {
        let mut bytes = [0; NOTE_BYTES];
        self.file.read(POSITION_BYTES as u64, &mut bytes).ok()?;
        let (term, index) = frame::unpack(WATERMARK, &cluster.0, &bytes).ok()?.split_first_chunk()?;
        Some(log_id(u64::from_le_bytes(*term), u64::from_le_bytes(index.try_into().ok()?)))
    }
}

/// Returns the position of the last durable write among the files of a node, if it can be read. Blocks.
#[must_use]
pub fn watermark_in(files: impl Into<Files>, node: NodeId) -> Option<Position> {
    Watermark { file: files.into().open(WATERMARK).ok()??, node }.position()
}

/// Fails if the database and its journal end before a position that was `written`. `record_name` names the record of that position.
pub(super) fn check(found: Position, written: Position, record_name: &str) -> Result<(), StoreError> {
    if written <= found {
        Ok(())
    } else if written.0 == found.0 {
        Err(StoreError::Damaged(format!("{JOURNAL} has lost its last {} acknowledged writes", written.1 - found.1)))
    } else {
        Err(StoreError::Damaged(format!("it is older than {record_name}, and lacks acknowledged writes")))
    }
}
