//! TLS for clients of the API, with certificates from files or from the cluster's own CA.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use quorate_agent_config::ApiTlsConfig;
use quorate_tls::{Fault, FileError, Pair, Renewed, certified, dns_names, provider, roots};
use rustls::{DEFAULT_VERSIONS, ServerConfig, pki_types::UnixTime, server::WebPkiClientVerifier};

use super::{ALPN_H2, ChainExpiry, issued, server_config, unusable, verify};
use crate::Credentials;

/// The protocols of the API. Browsers need HTTP/1.1 for gRPC-Web.
const ALPN_PROTOCOLS: [&[u8]; 2] = [ALPN_H2, b"http/1.1"];

/// TLS for clients of the API.
#[derive(Clone, Debug)]
pub struct ApiTls(Source);

#[derive(Clone, Debug)]
enum Source {
    Files(Renewed<LoadedFiles>),
    ClusterCa(Credentials),
}

/// The agent's end of a client's connection.
#[derive(Clone, Debug)]
struct LoadedFiles {
    server: Arc<ServerConfig>,
    names: Arc<[String]>,
    expiry: ChainExpiry,
}

impl ApiTls {
    /// Reads the files.
    ///
    /// # Errors
    /// [`FileError`] for the first file that cannot be used.
    pub fn load(config: &ApiTlsConfig) -> Result<Self, FileError> {
        let files = [config.certificate.clone(), config.key.clone()].into_iter().chain(config.client_ca.clone());
        let (config, is_running) = (config.clone(), AtomicBool::new(false));
        let load = move || {
            let loaded = read(&config, is_running.load(Ordering::Relaxed))?;
            is_running.store(true, Ordering::Relaxed);
            Ok(loaded)
        };
        Renewed::new(files, load).map(Source::Files).map(Self)
    }

    /// Returns TLS with a certificate of the cluster's own CA.
    #[must_use]
    pub fn issued(credentials: Credentials) -> Self {
        Self(Source::ClusterCa(credentials))
    }

    /// Returns the configuration for the next connection; none while the agent has no certificate.
    #[must_use]
    pub fn server_config(&self) -> Option<Arc<ServerConfig>> {
        match &self.0 {
            Source::Files(files) => Some(files.current().server),
            Source::ClusterCa(credentials) => Some(issued::api_server(credentials.api_certified()?, &ALPN_PROTOCOLS)),
        }
    }

    /// Reads the files again if they have changed. Returns the certificate in use, and why the files cannot be used; none with
    /// the cluster's own CA.
    #[must_use]
    pub fn reload(&self) -> Option<(ChainExpiry, Option<FileError>)> {
        let Source::Files(files) = &self.0 else { return None };
        let (loaded, error) = files.look();
        Some((loaded.expiry, error))
    }

    /// Returns the DNS names in a certificate from a file, in lower case. One may be `*.` and a domain.
    #[must_use]
    pub fn dns_names(&self) -> Arc<[String]> {
        match &self.0 {
            Source::Files(files) => files.current().names,
            Source::ClusterCa(_) => Arc::default(),
        }
    }
}

/// Reads the files. An expired certificate does not keep the agent from starting, but does not replace the current one
/// while the agent `is_running`.
fn read(config: &ApiTlsConfig, is_running: bool) -> Result<LoadedFiles, FileError> {
    let (file, ca) = (&config.certificate, config.client_ca.as_deref());
    let certified = certified(&Pair { certificate: file.clone(), key: config.key.clone() })?;
    match certified.cert.first().and_then(|certificate| verify::validity_fault(certificate, UnixTime::now())) {
        Some(Fault::Expired) if is_running => return Err(unusable(file, &"it is expired")),
        Some(Fault::NotYetValid) => return Err(unusable(file, &"it is not valid yet")),
        _ => {}
    }
    let (expiry, names) =
        (ChainExpiry::of(file, &certified, ca), certified.cert.first().map(dns_names).unwrap_or_default());
    let verifier = match ca {
        None => WebPkiClientVerifier::no_client_auth(),
        Some(ca) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots(ca)?), provider());
            let verifier = if config.require_certificate { verifier } else { verifier.allow_unauthenticated() };
            verifier.build().map_err(|error| unusable(ca, &error))?
        }
    };
    Ok(LoadedFiles {
        server: server_config(DEFAULT_VERSIONS, verifier, certified, &ALPN_PROTOCOLS),
        names: names.into(),
        expiry,
    })
}
