//! The node ids under which a data folder has run services. A repaired node has a new id, but still knows what it has left running.

use std::{fs, path::Path};

use quorate_agent_host::store;
use quorate_core::types::NodeId;

/// Name of the file. It has the ids without separators, the newest first.
const FILE: &str = "node-ids";
/// Maximum number of stored ids.
const MAX_IDS: usize = 8;

/// Records the present id, and returns the former ones. If the file is lost, an operator must give the proof.
pub fn former_ids(data_dir: &Path, current: NodeId) -> Vec<NodeId> {
    let stored = fs::read(data_dir.join(FILE)).unwrap_or_default();
    let ids = stored.as_chunks().0.iter().copied().map(NodeId);
    let former: Vec<NodeId> = ids.filter(|id| *id != current).take(MAX_IDS - 1).collect();
    let bytes: Vec<u8> = [current].iter().chain(&former).flat_map(|id| id.0).collect();
    if bytes != stored
        && let Err(error) = store::replace(data_dir, FILE, &bytes)
    {
        tracing::warn!("{error}");
    }
    former
}
