//! TLS between nodes: the source of the certificates, and whether plain text is still allowed.

use std::{path::Path, sync::Arc};

use quorate_core::types::NodeName;
use quorate_tls::{FileError, Pair, Renewed};
use rustls::{ClientConfig, ServerConfig};

use super::{Ends, Known, Own, ends, issued};
use crate::{
    admission::Credentials,
    config::{PeerMode, PeerTlsConfig, TlsConfig},
    error::AgentError,
};

/// TLS between nodes, for both ends.
#[derive(Clone, Debug)]
pub struct PeerTls {
    source: Source,
    mode: PeerMode,
}

#[derive(Clone, Debug)]
enum Source {
    Files(Renewed<Ends>),
    OwnAuthority(Credentials),
}

impl PeerTls {
    /// Loads the configured TLS for the node with this data folder. Returns `None` for plain text. Writes nothing.
    ///
    /// # Errors
    /// [`AgentError`] for the first file that cannot be used.
    pub fn configured(
        config: &TlsConfig,
        node: &NodeName,
        folder: &Path,
        known: &Known,
    ) -> Result<Option<Self>, AgentError> {
        let source = match &config.peer {
            Some(files) => {
                Self::load(files, node, known).map_err(|source| AgentError::Tls { key: "tls.peer", source })?.source
            }
            None if config.own_authority => Source::OwnAuthority(Credentials::load(folder)?),
            None => return Ok(None),
        };
        Ok(Some(Self { source, mode: config.peer_mode }))
    }

    /// Reads the files and checks that other nodes will trust this one. TLS is required.
    ///
    /// # Errors
    /// [`FileError`] for the first file that cannot be used.
    pub fn load(config: &PeerTlsConfig, node: &NodeName, known: &Known) -> Result<Self, FileError> {
        let PeerTlsConfig { certificate, key, ca } = config.clone();
        let files = [certificate.clone(), key.clone(), ca.clone()];
        let (pair, node, known) = (Pair { certificate, key }, node.clone(), known.clone());
        let ends = Renewed::new(files, move || ends(&pair, &ca, &node, &known))?;
        Ok(Self { source: Source::Files(ends), mode: PeerMode::Require })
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
            Source::OwnAuthority(credentials) => Some(credentials),
        }
    }

    /// Returns the configuration for the next accepted connection, or `None` while the node has no certificate.
    #[must_use]
    pub fn accepting(&self) -> Option<Arc<ServerConfig>> {
        Some(match self.source.clone() {
            Source::Files(files) => files.current().accepting,
            Source::OwnAuthority(own) => issued::accepting(own.certified()?, move |end, rest| own.check(end, rest)),
        })
    }

    /// Returns the configuration for the next dialled connection, or `None` while the node has no certificate.
    #[must_use]
    pub fn dialling(&self) -> Option<Arc<ClientConfig>> {
        Some(match self.source.clone() {
            Source::Files(files) => files.current().dialling,
            Source::OwnAuthority(own) => {
                issued::dialling(Some(own.certified()?), move |end, rest| own.check(end, rest))
            }
        })
    }

    /// Reads the files again if they have changed. Returns the certificate in use, and why the files cannot be used.
    /// Returns `None` with the cluster's own CA.
    #[must_use]
    pub fn look(&self) -> Option<(Own, Option<FileError>)> {
        let Source::Files(files) = &self.source else { return None };
        let (ends, fault) = files.look();
        Some((ends.own, fault))
    }
}
