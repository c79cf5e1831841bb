//! This node's copy of the access rules on disk. With it, a node that starts without quorum still applies them (A8).

use std::{fs, io, path::Path, sync::Arc, time::Duration};

use prost::Message;
use quorate_core::access::AccessState;
use quorate_files::frame::Shell;
use quorate_proto::store::v1 as pb;
use tokio::{sync::watch, task::spawn_blocking, time::sleep};

use super::records;
use crate::store::replace;

const FILE: &str = "access.quorate";
const SHELL: Shell = Shell { magic: b"QACCESS\n", version: 1 };
/// Pause after a failed write.
const RETRY: Duration = Duration::from_secs(5);

/// Reads the copy. A node without one has no rules. The error says why a copy cannot be read.
pub(super) fn read(folder: &Path) -> Result<AccessState, String> {
    let path = folder.join(FILE);
    let read = || match fs::read(&path) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(AccessState::default()),
        Err(why) => Err(why.to_string()),
        Ok(bytes) => {
            let body = SHELL.unpack(&bytes).map_err(|why| why.to_string())?;
            records::state(pb::Access::decode(body).map_err(|why| why.to_string())?)
        }
    };
    read().map_err(|why| format!("{} cannot be read: {why}", path.display()))
}

/// Writes the rules whenever they change.
pub(super) async fn keep(folder: Arc<Path>, mut rules: watch::Receiver<Arc<AccessState>>) {
    while rules.changed().await.is_ok() {
        let (folder, state) = (folder.clone(), rules.borrow_and_update().clone());
        let write = move || replace(&folder, FILE, &SHELL.pack(&records::state_out(&state).encode_to_vec()));
        if let Ok(Err(why)) = spawn_blocking(write).await {
            tracing::warn!("the access rules apply, but are not on this node's disk yet: {why}");
            rules.mark_changed();
            sleep(RETRY).await;
        }
    }
}
