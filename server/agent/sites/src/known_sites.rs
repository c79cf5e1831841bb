//! Keeps the known certificates of other sites in this site's durable values. So the next seat accepts the same expired
//! ones, whichever agent holds it.

use std::{io, sync::Arc, time::Duration};

use quorate_agent_tls::KnownCertificates;
use quorate_paged_store::PageBackend;
use tokio::{task::spawn_blocking, time::sleep};

/// Time between two looks for a change.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// The certificates that the seat knows, and their copy in the site.
pub(super) struct KnownSites {
    known: KnownCertificates,
    backend: Arc<dyn PageBackend>,
    path: String,
    stored: String,
}

impl KnownSites {
    /// Adds the certificates that earlier seats have stored below `prefix` to `known`. Blocks.
    pub(super) fn load(known: KnownCertificates, backend: Arc<dyn PageBackend>, prefix: &str) -> io::Result<Self> {
        let path = format!("{prefix}/known-certificates");
        let stored = String::from_utf8_lossy(&backend.get(&path)?.unwrap_or_default()).into_owned();
        known.add_lines(&stored);
        Ok(Self { known, backend, path, stored })
    }

    /// Stores each change. Never ends.
    pub(super) async fn save_changes(mut self) {
        loop {
            let lines = self.known.lines();
            if lines != self.stored {
                let (backend, edit) = (self.backend.clone(), (self.path.clone(), Some(lines.as_bytes().into())));
                if let Ok(Ok(())) = spawn_blocking(move || backend.put(vec![edit])).await {
                    self.stored = lines;
                }
            }
            sleep(SAVE_INTERVAL).await;
        }
    }
}
