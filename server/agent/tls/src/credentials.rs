//! A node's credentials under the cluster's own CA: its key and certificates, its copy of the registry, and the known evictions.

use std::{
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use quorate_agent_host::{lock, store::error::StoreError};
use quorate_core::wire::Eviction;
use quorate_proto::store::v1::{self as pb, Registry};
use quorate_tls::provider;
use rustls::{
    pki_types::{CertificateDer, PrivatePkcs8KeyDer},
    sign::CertifiedKey,
};
use tokio::sync::watch;

use super::{file, trust, x509};
use crate::SetupError;

/// The file in the data folder.
pub const FILE: &str = "credentials.quorate";

/// A node's TLS credentials under the cluster's own CA. Clones share them.
#[derive(Clone)]
pub struct Credentials {
    folder: Arc<Path>,
    state: Arc<Mutex<State>>,
    /// The evicted nodes. The core persists this set.
    evicted: watch::Sender<Arc<BTreeSet<String>>>,
}

struct State {
    key: Vec<u8>,
    /// The key and the hash with which `quorated join` can repeat its request.
    joining: (Vec<u8>, Vec<u8>),
    certified: Option<Arc<CertifiedKey>>,
    /// The certificate of the API, and its hosts.
    api: (Option<Arc<CertifiedKey>>, Vec<String>),
    registry: Arc<Registry>,
    is_dirty: bool,
}

impl Credentials {
    /// Reads the file, if there is one. Writes nothing.
    ///
    /// # Errors
    /// [`StoreError`] when the file cannot be used.
    pub fn load(folder: &Path) -> Result<Self, StoreError> {
        let stored = file::read(folder, FILE).map_err(|error| match error {
            StoreError::Damaged { path, detail } => {
                let detail = format!("{detail}; remove the file, and run `quorated join` with a new invitation");
                StoreError::Damaged { path, detail }
            }
            error => error,
        })?;
        let pb::NodeCredentials { key, chain, registry, joining_key, joining_secret_hash, api_chain, api_hosts } =
            stored;
        let api = (certified_key(&key, api_chain).ok(), api_hosts);
        let joining = (joining_key, joining_secret_hash);
        let (certified, registry) = (certified_key(&key, chain).ok(), Arc::new(registry.unwrap_or_default()));
        let state = Arc::new(Mutex::new(State { key, joining, certified, api, registry, is_dirty: false }));
        Ok(Self { folder: folder.into(), state, evicted: watch::Sender::default() })
    }

    /// Returns the certificate with its key; none before the node is admitted.
    #[must_use]
    pub fn certified(&self) -> Option<Arc<CertifiedKey>> {
        lock(&self.state).certified.clone()
    }

    /// Returns the certificate of the API with its key, if there is one.
    #[must_use]
    pub fn api_certified(&self) -> Option<Arc<CertifiedKey>> {
        lock(&self.state).api.0.clone()
    }

    /// Returns the hosts in the certificate of the API.
    pub fn api_hosts(&self) -> Vec<String> {
        lock(&self.state).api.1.clone()
    }

    /// Uses a new certificate for new connections of clients.
    pub fn install_for_api(&self, chain: Vec<Vec<u8>>, hosts: Vec<String>) -> Result<(), rustls::Error> {
        let mut state = lock(&self.state);
        (state.api, state.is_dirty) = ((Some(certified_key(&state.key, chain)?), hosts), true);
        Ok(())
    }

    /// Checks the certificate of another node.
    ///
    /// # Errors
    /// The reason why the certificate is not trusted.
    pub fn check(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), rustls::Error> {
        trust::verify_with_registry(&self.registry(), &self.evicted(), certificate, intermediates)
    }

    /// Sets all evictions that the node knows. They apply at once, even without quorum (A11).
    pub fn set_evictions(&self, evictions: &[Eviction]) {
        let names = evictions.iter().filter(|entry| entry.evicted).map(|entry| entry.name.to_string());
        let names = Arc::new(names.collect::<BTreeSet<_>>());
        self.evicted.send_if_modified(|current| std::mem::replace(current, Arc::clone(&names)) != names);
    }

    /// Returns the names of the evicted nodes.
    pub fn evicted(&self) -> Arc<BTreeSet<String>> {
        self.evicted.borrow().clone()
    }

    /// Subscribes to the names of the evicted nodes.
    pub fn watch_evicted(&self) -> watch::Receiver<Arc<BTreeSet<String>>> {
        self.evicted.subscribe()
    }

    /// Returns this node's copy of the registry.
    pub fn registry(&self) -> Arc<Registry> {
        Arc::clone(&lock(&self.state).registry)
    }

    /// Returns the path of the file.
    pub fn path(&self) -> PathBuf {
        self.folder.join(FILE)
    }

    /// Returns the node's certificate (DER), if it has one.
    pub fn certificate(&self) -> Option<Vec<u8>> {
        self.certified()?.cert.first().map(|certificate| certificate.to_vec())
    }

    /// Returns a signing request (DER) for the node's key.
    pub fn signing_request(&self) -> Result<Vec<u8>, rcgen::Error> {
        let key = lock(&self.state).key.clone();
        x509::signing_request(&key)
    }

    /// Makes a key unless there is one. The key is durable before any node learns of it. Blocks.
    pub fn ensure_key(&self) -> Result<(), SetupError> {
        let mut state = lock(&self.state);
        if state.key.is_empty() {
            (state.key, state.is_dirty) = (x509::new_key()?, true);
        }
        drop(state);
        Ok(self.save()?)
    }

    /// Adopts a registry if it is newer than the local copy.
    pub fn update_registry(&self, registry: Arc<Registry>) {
        let mut state = lock(&self.state);
        if registry.revision > state.registry.revision {
            (state.registry, state.is_dirty) = (registry, true);
        }
    }

    /// Uses a new certificate for new connections.
    pub fn install(&self, chain: Vec<Vec<u8>>) -> Result<(), rustls::Error> {
        let mut state = lock(&self.state);
        (state.certified, state.is_dirty) = (Some(certified_key(&state.key, chain)?), true);
        Ok(())
    }

    /// Writes the file if anything has changed. Blocks, but does not delay handshakes.
    pub fn save(&self) -> Result<(), StoreError> {
        let mut state = lock(&self.state);
        if !std::mem::take(&mut state.is_dirty) {
            return Ok(());
        }
        let chain_bytes = |certified: &Option<Arc<CertifiedKey>>| {
            certified.iter().flat_map(|certified| &certified.cert).map(|certificate| certificate.to_vec()).collect()
        };
        let (chain, api_chain, api_hosts) =
            (chain_bytes(&state.certified), chain_bytes(&state.api.0), state.api.1.clone());
        let (key, registry) = (state.key.clone(), Arc::clone(&state.registry));
        let (joining_key, joining_secret_hash) = state.joining.clone();
        drop(state);
        let message = pb::NodeCredentials {
            key,
            chain,
            registry: Some((*registry).clone()),
            joining_key,
            joining_secret_hash,
            api_chain,
            api_hosts,
        };
        file::write(&self.folder, FILE, &message).inspect_err(|_| lock(&self.state).is_dirty = true)
    }
}

/// Combines a certificate chain with its key. Fails if they do not match.
pub fn certified_key(key: &[u8], chain: Vec<Vec<u8>>) -> Result<Arc<CertifiedKey>, rustls::Error> {
    let chain = chain.into_iter().map(CertificateDer::from).collect();
    CertifiedKey::from_der(chain, PrivatePkcs8KeyDer::from(key.to_vec()).into(), &provider()).map(Arc::new)
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("folder", &self.folder).finish_non_exhaustive()
    }
}
