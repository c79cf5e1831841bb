//! TLS between nodes: the source of the certificates, and whether plain text is still allowed.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use quorate_agent_config::{PeerMode, PeerTlsConfig, TlsConfig};
use quorate_core::{types::NodeName, wire::Eviction};
use quorate_tls::{FileError, Pair, Renewed};
use rustls::{ClientConfig, ServerConfig, pki_types::CertificateDer};
use tokio::sync::watch;

use super::{ChainExpiry, KnownCertificates, PeerConfigs, issued, load_peer_configs, secret::ClusterSecret};
use crate::{Credentials, SetupError};

/// TLS between nodes, for both ends.
#[derive(Clone, Debug)]
pub struct PeerTls {
    source: Source,
    mode: PeerMode,
    node: NodeName,
    evicted: watch::Sender<BTreeSet<String>>,
}

#[derive(Clone, Debug)]
enum Source {
    Files(Renewed<PeerConfigs>),
    ClusterCa(Credentials),
}

impl PeerTls {
    /// Loads the configured TLS for the node with this data folder. Returns `None` for plain text. Writes nothing.
    ///
    /// # Errors
    /// [`SetupError`] for the first file that cannot be used.
    pub fn from_config(
        config: &TlsConfig,
        node: &NodeName,
        folder: &Path,
        known: &KnownCertificates,
    ) -> Result<Option<Self>, SetupError> {
        let source = match &config.peer {
            Some(files) => Self::load(files, node, known)?.source,
            None if config.own_authority => {
                let secret = config.secret_file.as_deref().map(ClusterSecret::load).transpose()?.flatten();
                Source::ClusterCa(Credentials::load(folder, secret)?)
            }
            None => return Ok(None),
        };
        Ok(Some(Self { source, mode: config.peer_mode, node: node.clone(), evicted: <_>::default() }))
    }

    /// Reads the files and checks that other nodes will trust this one. TLS is required.
    ///
    /// # Errors
    /// [`FileError`] for the first file that cannot be used.
    pub fn load(config: &PeerTlsConfig, node: &NodeName, known: &KnownCertificates) -> Result<Self, FileError> {
        let PeerTlsConfig { certificate, key, ca } = config.clone();
        let files = [certificate.clone(), key.clone(), ca.clone()];
        let (pair, name, known) = (Pair { certificate, key }, node.clone(), known.clone());
        let ends = Renewed::new(files, move || load_peer_configs(&pair, &ca, &name, &known))?;
        Ok(Self { source: Source::Files(ends), mode: PeerMode::Require, node: node.clone(), evicted: <_>::default() })
    }

    /// Sets all evictions that the node knows.
    pub fn set_evictions(&self, evictions: &[Eviction]) {
        let evicted = evictions.iter().filter(|entry| entry.evicted);
        self.evicted.send_replace(evicted.map(|entry| entry.name.to_string()).collect());
        self.credentials().inspect(|credentials| credentials.set_evictions(evictions));
    }

    /// Returns whether a certificate with these names is that of an evicted node (A11), apart from the name `except`. One that
    /// also names this node is shared by the cluster, and tells no machine from another.
    #[must_use]
    pub fn is_evicted(&self, names: &[String], except: &str) -> bool {
        let evicted = self.evicted.borrow();
        names.iter().any(|name| name != except && evicted.contains(name))
            && names.iter().all(|name| name != self.node.as_str())
    }

    /// Waits until the peer with these names and this certificate is evicted, or the secret that has admitted it ends.
    pub async fn until_revoked(&self, names: &[String], certificate: Option<&CertificateDer<'_>>) {
        let mut changes = self.evicted.subscribe();
        let eviction = async { while !self.is_evicted(names, "") && changes.changed().await.is_ok() {} };
        match self.credentials().zip(certificate) {
            Some((credentials, certificate)) => tokio::select! {
                () = eviction => {}
                () = credentials.until_refused(certificate) => {}
            },
            None => eviction.await,
        }
    }

    /// Returns the mode, which says whether plain text is still allowed.
    #[must_use]
    pub fn mode(&self) -> PeerMode {
        self.mode
    }

    /// The credentials from the cluster's own CA; none with certificates from files.
    #[must_use]
    pub fn credentials(&self) -> Option<&Credentials> {
        match &self.source {
            Source::Files(_) => None,
            Source::ClusterCa(credentials) => Some(credentials),
        }
    }

    /// Returns the configuration for the next accepted connection, or `None` while the node has neither a certificate nor a voucher.
    #[must_use]
    pub fn server_config(&self) -> Option<Arc<ServerConfig>> {
        Some(match self.source.clone() {
            Source::Files(files) => files.current().server,
            Source::ClusterCa(credentials) => {
                issued::peer_server(credentials.shown()?, move |leaf, chain| credentials.check(leaf, chain))
            }
        })
    }

    /// Returns the configuration for the next dialled connection, or `None` while the node has neither a certificate nor a voucher.
    #[must_use]
    pub fn client_config(&self) -> Option<Arc<ClientConfig>> {
        Some(match self.source.clone() {
            Source::Files(files) => files.current().client,
            Source::ClusterCa(credentials) => {
                issued::peer_client(Some(credentials.shown()?), move |leaf, chain| credentials.check(leaf, chain))
            }
        })
    }

    /// Reads the files again if they have changed. Returns the certificate in use, and why the files cannot be used.
    /// Returns `None` with the cluster's own CA.
    #[must_use]
    pub fn reload(&self) -> Option<(ChainExpiry, Option<FileError>)> {
        let Source::Files(files) = &self.source else { return None };
        let (configs, error) = files.look();
        Some((configs.expiry, error))
    }
}
