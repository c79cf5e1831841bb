//! The position of the last durable write, in a file of its own (D2).
//!
//! A journal that ends early looks the same after a torn write, which nobody was told of, and after the loss of an acknowledged one. The
//! watermark is written after each sync, so it is never ahead of intact files. It needs no sync itself: an old one only proves less.

use std::sync::Arc;

use quorate_core::types::NodeId;
use redb::StorageBackend;

use super::{
    fault::Fault,
    format::{JOURNAL, WATERMARK},
    frame,
};

/// The generation of the journal, which rises with each sync of the database, and the number of its frames.
pub(super) type Position = (u64, u32);

/// Bytes of the file: checksum, generation and frames.
const LENGTH: usize = 16;

pub(super) struct Watermark {
    pub file: Arc<dyn StorageBackend>,
    pub node: NodeId,
}

impl Watermark {
    pub(super) fn advance(&self, (generation, frames): Position) {
        let body = [generation.to_le_bytes().as_slice(), &frames.to_le_bytes()].concat();
        let _ = self.file.write(0, &frame::pack(WATERMARK, &self.node.0, &body));
    }

    pub(super) fn position(&self) -> Option<Position> {
        let mut bytes = [0; LENGTH];
        self.file.read(0, &mut bytes).ok()?;
        let (generation, frames) = frame::unpack(WATERMARK, &self.node.0, &bytes).ok()?.split_first_chunk()?;
        Some((u64::from_le_bytes(*generation), u32::from_le_bytes(frames.try_into().ok()?)))
    }

    /// Fails if the database and its journal end before the watermark.
    pub(super) fn check(&self, found: Position) -> Result<(), Fault> {
        match self.position().filter(|written| *written > found) {
            None => Ok(()),
            Some((generation, frames)) if generation == found.0 => {
                Err(Fault::Damaged(format!("{JOURNAL} has lost its last {} acknowledged writes", frames - found.1)))
            }
            Some(_) => Err(Fault::Damaged(format!("it is older than {WATERMARK}, and lacks acknowledged writes"))),
        }
    }
}
