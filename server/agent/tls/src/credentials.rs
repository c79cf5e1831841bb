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

use super::{file, registry, secret::ClusterSecret, trust, x509};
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
    secret: Option<ClusterSecret>,
    /// Whether the copy of the registry says that the secret has ended.
    is_secret_ended: watch::Sender<bool>,
}

struct State {
    key: Vec<u8>,
    /// The key and the hash with which `quorated join` can repeat its request.
    joining: (Vec<u8>, Vec<u8>),
    certified: Option<Arc<CertifiedKey>>,
    /// The proof that this node has the secret.
    voucher: Option<Arc<CertifiedKey>>,
    /// The certificate of the API, and its hosts.
    api: (Option<Arc<CertifiedKey>>, Vec<String>),
    registry: Arc<Registry>,
    /// Whether the node has quorum, and the number of nodes that form the cluster.
    quorum: (bool, usize),
    is_dirty: bool,
}

impl Credentials {
    /// Reads the file, if there is one. Writes nothing.
    ///
    /// # Errors
    /// [`StoreError`] when the file cannot be used.
    pub fn load(folder: &Path, secret: Option<ClusterSecret>) -> Result<Self, StoreError> {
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
        let is_ended =
            secret.as_ref().is_some_and(|secret| registry::is_secret_ended(&registry, &secret.id(), |_| false));
        let state = Arc::new(Mutex::new(State {
            key,
            joining,
            certified,
            voucher: None,
            api,
            registry,
            quorum: (false, 0),
            is_dirty: false,
        }));
        Ok(Self {
            folder: folder.into(),
            state,
            evicted: watch::Sender::default(),
            secret,
            is_secret_ended: watch::Sender::new(is_ended),
        })
    }

    /// Returns the certificate with its key; none before the node is admitted.
    #[must_use]
    pub fn certified(&self) -> Option<Arc<CertifiedKey>> {
        lock(&self.state).certified.clone()
    }

    /// Returns what this node shows its peers: its certificate and its voucher, as far as it has them.
    pub(super) fn shown(&self) -> Option<Arc<CertifiedKey>> {
        let State { certified, voucher, .. } = &*lock(&self.state);
        match (certified, voucher) {
            (Some(certified), Some(voucher)) => {
                Some(Arc::new(CertifiedKey::new([&certified.cert[..], &voucher.cert].concat(), certified.key.clone())))
            }
            _ => certified.clone().or(voucher.clone()),
        }
    }

    /// Returns the id of the cluster's secret, if this node has one.
    #[must_use]
    pub fn secret_id(&self) -> Option<Vec<u8>> {
        self.secret.as_ref().map(ClusterSecret::id)
    }

    /// Waits until the copy of the registry says that the secret has ended.
    pub async fn until_secret_ends(&self) {
        drop(self.is_secret_ended.subscribe().wait_for(|is_ended| *is_ended).await);
    }

    /// Waits until a peer that the secret has admitted must go: the secret has ended, and the peer's key is not recorded.
    pub async fn until_refused(&self, certificate: &CertificateDer<'_>) {
        let is_voucher = |claims: &x509::Claims| {
            self.secret.as_ref().is_some_and(|secret| secret.vouches_for(claims, std::iter::once(certificate)))
        };
        if x509::Claims::parse(certificate).as_ref().is_some_and(is_voucher) {
            self.until_secret_ends().await;
            if self.check(certificate, &[]).is_err() {
                return;
            }
        }
        std::future::pending().await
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
        let (registry, evicted) = (self.registry(), self.evicted());
        trust::verify_with_registry(&registry, &evicted, certificate, intermediates).or_else(|refusal| {
            let (is_certified, (has_quorum, founders)) = (self.certified().is_some(), lock(&self.state).quorum);
            // A member without quorum may have missed an eviction. The last founders must get in all the same, to give it quorum.
            let is_forming = registry.keys.len() < founders && registry.secrets.iter().all(|known| !known.ended);
            let own = self
                .secret
                .as_ref()
                .filter(|_| !is_certified || has_quorum || is_forming)
                .map(|secret| (secret, is_certified));
            own.and_then(|own| trust::verify_with_secret(own, &registry, &evicted, certificate, intermediates))
                .unwrap_or(Err(refusal))
        })
    }

    /// Sets whether the node has quorum. `founders` is the number of nodes that form the cluster.
    pub fn set_quorum(&self, has_quorum: bool, founders: usize) {
        lock(&self.state).quorum = (has_quorum, founders);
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

    /// Makes a key unless there is one, and the voucher of the node with this name. The key is durable before any node learns of it. Blocks.
    pub fn ensure_key(&self, node: &str) -> Result<(), SetupError> {
        let mut state = lock(&self.state);
        if state.key.is_empty() {
            (state.key, state.is_dirty) = (x509::new_key()?, true);
        }
        let voucher = self.secret.as_ref().map(|secret| secret.voucher(node, &state.key)).transpose()?;
        state.voucher = voucher.and_then(|voucher| certified_key(&state.key, vec![voucher]).ok());
        drop(state);
        Ok(self.save()?)
    }

    /// Adopts a registry if it is newer than the local copy.
    pub fn update_registry(&self, registry: Arc<Registry>) {
        let mut state = lock(&self.state);
        if registry.revision > state.registry.revision {
            let is_ended = self.secret_id().is_some_and(|id| registry::is_secret_ended(&registry, &id, |_| false));
            (state.registry, state.is_dirty) = (registry, true);
            self.is_secret_ended.send_replace(is_ended);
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
