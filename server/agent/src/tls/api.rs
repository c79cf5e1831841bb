//! TLS for clients of the API, with certificates from files or from the cluster's own CA.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use quorate_tls::{Fault, FileError, Pair, Renewed, certified, dns_names, provider, roots};
use rustls::{DEFAULT_VERSIONS, ServerConfig, pki_types::UnixTime, server::WebPkiClientVerifier};

use super::{H2, Own, issued, server_config, unusable, verify};
use crate::{admission::Credentials, config::ApiTlsConfig};

/// The protocols of the API. Browsers need HTTP/1.1 for gRPC-Web.
const PROTOCOLS: [&[u8]; 2] = [H2, b"http/1.1"];

/// TLS for clients of the API.
#[derive(Clone, Debug)]
pub struct ApiTls(Source);

#[derive(Clone, Debug)]
enum Source {
    Files(Renewed<ApiEnd>),
    OwnAuthority(Credentials),
}

/// The agent's end of a client's connection.
#[derive(Clone, Debug)]
struct ApiEnd {
    accepting: Arc<ServerConfig>,
    names: Arc<[String]>,
    own: Own,
}

impl ApiTls {
    /// Reads the files.
    ///
    /// # Errors
    /// [`FileError`] for the first file that cannot be used.
    pub fn load(config: &ApiTlsConfig) -> Result<Self, FileError> {
        let files = [config.certificate.clone(), config.key.clone()].into_iter().chain(config.client_ca.clone());
        let (config, runs) = (config.clone(), AtomicBool::new(false));
        let load = move || {
            let end = read(&config, runs.load(Ordering::Relaxed))?;
            runs.store(true, Ordering::Relaxed);
            Ok(end)
        };
        Renewed::new(files, load).map(Source::Files).map(Self)
    }

    /// Returns TLS with a certificate of the cluster's own CA.
    #[must_use]
    pub fn issued(credentials: Credentials) -> Self {
        Self(Source::OwnAuthority(credentials))
    }

    /// Returns the configuration for the next connection; none while the agent has no certificate.
    #[must_use]
    pub fn accepting(&self) -> Option<Arc<ServerConfig>> {
        match &self.0 {
            Source::Files(files) => Some(files.current().accepting),
            Source::OwnAuthority(own) => Some(issued::for_clients(own.api_certified()?, &PROTOCOLS)),
        }
    }

    /// Reads the files again if they have changed. Returns the certificate in use, and why the files cannot be used; none with
    /// the cluster's own CA.
    #[must_use]
    pub fn look(&self) -> Option<(Own, Option<FileError>)> {
        let Source::Files(files) = &self.0 else { return None };
        let (end, fault) = files.look();
        Some((end.own, fault))
    }

    /// Returns the DNS names in a certificate from a file, in lower case. One may be `*.` and a domain.
    #[must_use]
    pub fn names(&self) -> Arc<[String]> {
        match &self.0 {
            Source::Files(files) => files.current().names,
            Source::OwnAuthority(_) => Arc::default(),
        }
    }
}

/// Reads the files. An expired certificate does not keep the agent from starting, but does not replace the current one
/// while the agent `runs`.
fn read(config: &ApiTlsConfig, runs: bool) -> Result<ApiEnd, FileError> {
    let (file, ca) = (&config.certificate, config.client_ca.as_deref());
    let certified = certified(&Pair { certificate: file.clone(), key: config.key.clone() })?;
    match certified.cert.first().and_then(|certificate| verify::time_of(certificate, UnixTime::now())) {
        Some(Fault::Expired) if runs => return Err(unusable(file, &"it is expired")),
        Some(Fault::NotYetValid) => return Err(unusable(file, &"it is not valid yet")),
        _ => {}
    }
    let (own, names) = (Own::of(file, &certified, ca), certified.cert.first().map(dns_names).unwrap_or_default());
    let verifier = match ca {
        None => WebPkiClientVerifier::no_client_auth(),
        Some(ca) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots(ca)?), provider());
            let verifier = if config.require_certificate { verifier } else { verifier.allow_unauthenticated() };
            verifier.build().map_err(|why| unusable(ca, &why))?
        }
    };
    Ok(ApiEnd { accepting: server_config(DEFAULT_VERSIONS, verifier, certified, &PROTOCOLS), names: names.into(), own })
}
