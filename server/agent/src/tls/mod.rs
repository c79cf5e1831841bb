//! Whom this agent trusts: other nodes at the peer listeners, clients at the API.
//!
//! Makes configurations of the TLS library from files, and again when the files change. A node's certificate names the node
//! (a DNS name among its subject alternative names) and is valid for both ends of a connection. `transport` compares this name
//! with the name in the handshake. Sessions are never resumed, so each connection is checked in full.

pub mod issued;
mod known;
mod peer;
#[cfg(test)]
mod tests;
mod verify;

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use quorate_core::types::NodeName;
use quorate_tls::{
    Fault, FileError, Pair, Renewed, certified, dns_names, has_extended_key_usage, provider, roots, validity,
};
use rustls::{
    ClientConfig, ServerConfig,
    client::Resumption,
    pki_types::UnixTime,
    server::{NoServerSessionStorage, WebPkiClientVerifier},
    sign::{CertifiedKey, SingleCertAndKey},
    version::TLS13,
};

use self::verify::NodeVerifier;
pub use self::{known::Known, peer::PeerTls};
use crate::config::ApiTlsConfig;

/// The two ends of a connection between nodes.
#[derive(Clone, Debug)]
struct Ends {
    accepting: Arc<ServerConfig>,
    dialling: Arc<ClientConfig>,
    own: Own,
}

/// This agent's own certificate.
#[derive(Clone, Debug)]
pub struct Own {
    /// Its file.
    pub file: PathBuf,
    /// From when until when it is valid, in seconds of Unix time.
    pub valid: (i64, i64),
}

impl Own {
    fn of(file: &Path, certified: &CertifiedKey) -> Self {
        let valid = certified.cert.first().and_then(validity);
        Self { file: file.into(), valid: valid.map_or((0, i64::MAX), |valid| valid.into_inner()) }
    }
}

/// Name of HTTP/2 in the TLS handshake (ALPN).
const H2: &[u8] = b"h2";

/// TLS for clients of the API.
#[derive(Clone, Debug)]
pub struct ApiTls(Renewed<ApiEnd>);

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
        let ApiTlsConfig { certificate, key, client_ca } = config.clone();
        let files = [certificate.clone(), key.clone()].into_iter().chain(client_ca.clone());
        let pair = Pair { certificate, key };
        let runs = AtomicBool::new(false);
        let load = move || {
            let end = api(&pair, client_ca.as_deref(), runs.load(Ordering::Relaxed))?;
            runs.store(true, Ordering::Relaxed);
            Ok(end)
        };
        Renewed::new(files, load).map(Self)
    }

    /// For the next connection that is accepted.
    #[must_use]
    pub fn accepting(&self) -> Arc<ServerConfig> {
        self.0.current().accepting
    }

    /// Reads the files again if they have changed: the certificate in use, and why the files cannot be used.
    #[must_use]
    pub fn look(&self) -> (Own, Option<FileError>) {
        let (end, fault) = self.0.look();
        (end.own, fault)
    }

    /// The DNS names in the certificate, in lower case; one may be `*.` and a domain.
    #[must_use]
    pub fn names(&self) -> Arc<[String]> {
        self.0.current().names
    }
}

fn ends(pair: &Pair, ca: &Path, node: &NodeName, known: &Known) -> Result<Ends, FileError> {
    let (roots, certified) = (roots(ca)?, certified(pair)?);
    // A cluster whose certificates name no purposes goes on working.
    let needs_usage = certified.cert.first().is_some_and(has_extended_key_usage);
    let verifier = Arc::new(NodeVerifier::new(roots, known.clone(), needs_usage).map_err(|why| unusable(ca, &why))?);
    own(pair, ca, node, &certified, &verifier)?;
    if !needs_usage {
        tracing::warn!(
            "{} has no extendedKeyUsage, so this node takes any such certificate of its CA for a node's: issue it for serverAuth and clientAuth",
            pair.certificate.display()
        );
    }
    let own = Own::of(&pair.certificate, &certified);
    let mut accepting = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(|why| unusable(ca, &why))?
        .with_client_cert_verifier(verifier.clone())
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified.clone())));
    settle(&mut accepting, &[H2]);
    let mut dialling = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(|why| unusable(ca, &why))?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    dialling.alpn_protocols = vec![H2.to_vec()];
    dialling.resumption = Resumption::disabled();
    // Whoever answers is not known by name yet.
    dialling.enable_sni = false;
    Ok(Ends { accepting: Arc::new(accepting), dialling: Arc::new(dialling), own })
}

/// Looks at this node's own certificate as its peers will.
fn own(
    pair: &Pair,
    ca: &Path,
    node: &NodeName,
    certified: &CertifiedKey,
    verifier: &NodeVerifier,
) -> Result<(), FileError> {
    let file = &pair.certificate;
    let (certificate, between) = certified.cert.split_first().ok_or_else(|| unusable(file, &"it is empty"))?;
    verifier.check(certificate, between, UnixTime::now()).map_err(|why| match Fault::of(&why) {
        Fault::UnknownIssuer => unusable(file, &format!("it is not signed by {}", ca.display())),
        Fault::Expired => unusable(file, &"it is expired"),
        Fault::NotYetValid => unusable(file, &"it is not valid yet"),
        Fault::WrongUsage => unusable(file, &"a node's certificate must be for both serverAuth and clientAuth"),
        fault => unusable(file, &fault),
    })?;
    let names = dns_names(certificate);
    if names.iter().any(|name| name == node.as_str()) {
        return Ok(());
    }
    let names = if names.is_empty() { "nobody".to_owned() } else { names.join(", ") };
    Err(unusable(file, &format!("it is for {names}, and this node is {node}: a DNS name in it must be the node's")))
}

/// A certificate that has expired does not keep the agent from starting, which does more than to serve clients; but one that is
/// in use is not replaced by it.
fn api(pair: &Pair, client_ca: Option<&Path>, runs: bool) -> Result<ApiEnd, FileError> {
    let certified = certified(pair)?;
    own_time(pair, &certified, runs)?;
    let own = Own::of(&pair.certificate, &certified);
    let names = certified.cert.first().map(dns_names).unwrap_or_default().into();
    let builder = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(|why| unusable(&pair.certificate, &why))?;
    let builder = match client_ca {
        None => builder.with_no_client_auth(),
        Some(ca) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots(ca)?), provider()).build();
            builder.with_client_cert_verifier(verifier.map_err(|why| unusable(ca, &why))?)
        }
    };
    let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    // HTTP/1.1 for browsers: gRPC-Web.
    settle(&mut config, &[H2, b"http/1.1"]);
    Ok(ApiEnd { accepting: Arc::new(config), names, own })
}

/// Refuses a certificate that every client would refuse because of its time. Who signed it is the clients' business.
fn own_time(pair: &Pair, certified: &CertifiedKey, runs: bool) -> Result<(), FileError> {
    match certified.cert.first().map(|certificate| verify::time_of(certificate, UnixTime::now())) {
        Some(Some(Fault::Expired)) if runs => Err(unusable(&pair.certificate, &"it is expired")),
        Some(Some(Fault::NotYetValid)) => Err(unusable(&pair.certificate, &"it is not valid yet")),
        _ => Ok(()),
    }
}

fn settle(config: &mut ServerConfig, protocols: &[&[u8]]) {
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
}

fn unusable(path: &Path, why: &dyn std::fmt::Display) -> FileError {
    FileError::Unusable { path: path.into(), why: why.to_string() }
}
