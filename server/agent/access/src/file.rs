//! This node's copy of the access rules on disk. With it, a node that starts without quorum still applies them (A8).

use std::{fs, io, path::Path, sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_host::store::replace;
use quorate_agent_wire::access as records;
use quorate_atomic_file::frame::FileFormat;
use quorate_core::access::AccessState;
use quorate_proto::store::v1 as pb;
use tokio::{sync::watch, task::spawn_blocking, time::sleep};

const FILE: &str = "access.quorate";
const FORMAT: FileFormat = FileFormat { magic: b"QACCESS\n", version: 1 };
/// Pause after a failed write.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Reads the copy. A node without one has no rules. The error says why a copy cannot be read.
pub(super) fn read(folder: &Path) -> Result<AccessState, String> {
    let path = folder.join(FILE);
    let read = || match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(AccessState::default()),
        Err(error) => Err(error.to_string()),
        Ok(bytes) => {
            let body = FORMAT.unpack(&bytes).map_err(|error| error.to_string())?;
            records::state(pb::Access::decode(body).map_err(|error| error.to_string())?)
        }
    };
    read().map_err(|error| format!("{} cannot be read: {error}", path.display()))
}

/// Writes the rules whenever they change.
pub(super) async fn write_on_change(folder: Arc<Path>, mut rules: watch::Receiver<Arc<AccessState>>) {
    while rules.changed().await.is_ok() {
        let (folder, state) = (folder.clone(), rules.borrow_and_update().clone());
        let write = move || replace(&folder, FILE, &FORMAT.pack(&records::state_to_pb(&state).encode_to_vec()));
        if let Ok(Err(error)) = spawn_blocking(write).await {
            tracing::warn!("the access rules apply, but are not on this node's disk yet: {error}");
            rules.mark_changed();
            sleep(RETRY_PAUSE).await;
        }
    }
}
