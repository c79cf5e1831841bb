//! TLS options of a client.

use std::path::PathBuf;

use quorate_tls::{ClientTls, Pair};
use rustls::pki_types::ServerName;

use crate::error::OptionsError;

/// The authorities that a client trusts, and its own certificate. All files are PEM. Changed files are reread for the
/// next connection; while they are unusable, the last valid content stays in use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsOptions {
    ca: PathBuf,
    pair: Option<Pair>,
    server_name: Option<String>,
}

impl TlsOptions {
    /// Trusts agents whose certificates the authorities in this file have signed, and no others.
    pub fn new(ca: impl Into<PathBuf>) -> Self {
        Self { ca: ca.into(), pair: None, server_name: None }
    }

    /// Presents this certificate to agents that ask for one. The file may also contain intermediate certificates. The
    /// key must have no password.
    #[must_use]
    pub fn certificate(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.pair = Some(Pair { certificate: certificate.into(), key: key.into() });
        self
    }

    /// Expects this name in the agents' certificates. Default: the host of the endpoint.
    #[must_use]
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.server_name = Some(name.into());
        self
    }

    /// Reads the files.
    pub(crate) fn load(&self) -> Result<ClientTls, OptionsError> {
        let name = self.server_name.clone().map(ServerName::try_from).transpose();
        let name = name.map_err(|_| OptionsError::ServerName(self.server_name.clone().unwrap_or_default()))?;
        Ok(ClientTls::new(self.ca.clone(), self.pair.clone(), name)?)
    }
}
