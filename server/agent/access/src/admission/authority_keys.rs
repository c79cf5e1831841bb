//! Stores the CA's private key on a voter, in a separate file. The key is in no log, snapshot or backup.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
    sync::Mutex,
};

use quorate_agent_host::lock;
use quorate_agent_tls::{file, x509};
use quorate_proto::store::v1::{self as pb, Registry};
use tokio::task::spawn_blocking;

const FILE: &str = "authority-key.quorate";

/// The keys of CAs that this node has: none, one, or two during a rotation.
pub(super) struct AuthorityKeys {
    folder: PathBuf,
    keys: Mutex<Vec<Vec<u8>>>,
}

impl AuthorityKeys {
    /// Reads the file. A voter fetches the key again if the file is damaged.
    pub(super) fn load(folder: &Path) -> Self {
        let stored = file::read::<pb::AuthorityKeys>(folder, FILE).inspect_err(|error| tracing::warn!("{error}"));
        Self { folder: folder.into(), keys: Mutex::new(stored.unwrap_or_default().keys) }
    }

    /// Returns the key of the registry's current CA.
    pub(super) fn current(&self, registry: &Registry) -> Option<Vec<u8>> {
        let certificate = registry.authorities.first()?;
        lock(&self.keys).iter().find(|key| x509::is_key_of(key, certificate)).cloned()
    }

    pub(super) fn is_empty(&self) -> bool {
        lock(&self.keys).is_empty()
    }

    /// Stores exactly these keys. Without keys there is no file.
    pub(super) async fn store(&self, keys: Vec<Vec<u8>>) -> Result<(), String> {
        if *lock(&self.keys) == keys {
            return Ok(());
        }
        let (folder, message) = (self.folder.clone(), pb::AuthorityKeys { keys: keys.clone() });
        let write = move || {
            if !message.keys.is_empty() {
                return file::write(&folder, FILE, &message).map_err(|error| error.to_string());
            }
            match fs::remove_file(folder.join(FILE)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(format!("cannot remove {FILE}: {error}")),
                _ => Ok(()),
            }
        };
        spawn_blocking(write).await.map_err(|error| error.to_string())??;
        *lock(&self.keys) = keys;
        Ok(())
    }
}

impl fmt::Debug for AuthorityKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AuthorityKeys").field("folder", &self.folder).finish_non_exhaustive()
    }
}
