//! TLS for an agent: which nodes it trusts at the peer listeners, and which clients at the API.
//!
//! Makes configurations of the TLS library, either from files, again when they change, or from the credentials that the
//! cluster's own CA has issued. Also owns the formats of that CA: its certificates, and its registry of node keys. This crate
//! opens no connection and knows nothing of the log: `quorate-agent-access` runs the CA.
//!
//! A node's certificate names the node (a DNS name among its subject alternative names) and is valid for both ends of a
//! connection. `quorate-agent-transport` compares this name with the name in the handshake. Sessions are never resumed, so each
//! connection is checked in full.

mod api;
pub mod credentials;
mod error;
mod expiry;
pub mod file;
pub mod issued;
mod known;
mod peer;
pub mod registry;
pub mod secret;
#[cfg(test)]
mod tests;
pub mod trust;
mod verify;
pub mod x509;

use std::{path::Path, sync::Arc};

use quorate_core::types::NodeName;
use quorate_tls::{Fault, FileError, Pair, certified, dns_names, has_extended_key_usage, provider, roots};
use rustls::{
    ClientConfig, ServerConfig, SupportedProtocolVersion,
    client::{Resumption, danger::ServerCertVerifier},
    pki_types::UnixTime,
    server::{NoServerSessionStorage, danger::ClientCertVerifier},
    sign::{CertifiedKey, SingleCertAndKey},
    version::TLS13,
};

use self::verify::NodeVerifier;
pub use self::{
    api::ApiTls,
    credentials::Credentials,
    error::SetupError,
    expiry::{ChainExpiry, Expiry},
    known::KnownCertificates,
    peer::PeerTls,
};

/// The two ends of a connection between nodes.
#[derive(Clone, Debug)]
struct PeerConfigs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    expiry: ChainExpiry,
}

/// Name of HTTP/2 in the TLS handshake (ALPN).
const ALPN_H2: &[u8] = b"h2";

fn load_peer_configs(
    pair: &Pair,
    ca: &Path,
    node: &NodeName,
    known: &KnownCertificates,
) -> Result<PeerConfigs, FileError> {
    secret::check_private(&pair.key)?;
    let (roots, certified) = (roots(ca)?, certified(pair)?);
    // A cluster whose certificates name no purposes goes on working.
    let needs_usage = certified.cert.first().is_some_and(has_extended_key_usage);
    let verifier =
        Arc::new(NodeVerifier::new(roots, known.clone(), needs_usage).map_err(|error| unusable(ca, &error))?);
    verify_own_certificate(pair, ca, node, &certified, &verifier)?;
    if !needs_usage {
        tracing::warn!(
            "{} has no extendedKeyUsage, so this node takes any such certificate of its CA for a node's: issue it for serverAuth and clientAuth",
            pair.certificate.display()
        );
    }
    let own = ChainExpiry::of(&pair.certificate, &certified, Some(ca));
    let server = server_config(&[&TLS13], verifier.clone(), certified.clone(), &[ALPN_H2]);
    Ok(PeerConfigs { server, client: client_config(verifier, Some(certified)), expiry: own })
}

/// Verifies this node's own certificate as its peers will.
fn verify_own_certificate(
    pair: &Pair,
    ca: &Path,
    node: &NodeName,
    certified: &CertifiedKey,
    verifier: &NodeVerifier,
) -> Result<(), FileError> {
    let file = &pair.certificate;
    let (certificate, intermediates) = certified.cert.split_first().ok_or_else(|| unusable(file, &"it is empty"))?;
    verifier.check(certificate, intermediates, UnixTime::now()).map_err(|error| match Fault::of(&error) {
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

/// Returns the configuration of an end that accepts connections.
fn server_config(
    versions: &[&'static SupportedProtocolVersion],
    verifier: Arc<dyn ClientCertVerifier>,
    key: Arc<CertifiedKey>,
    protocols: &[&[u8]],
) -> Arc<ServerConfig> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(versions)
        .expect("the provider has all versions")
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}

/// Returns the configuration of an end that dials peers.
fn client_config(verifier: Arc<dyn ServerCertVerifier>, key: Option<Arc<CertifiedKey>>) -> Arc<ClientConfig> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .expect("the provider has TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let mut config = match key {
        Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![ALPN_H2.to_vec()];
    config.resumption = Resumption::disabled();
    // The name of the node at this address is not known yet.
    config.enable_sni = false;
    Arc::new(config)
}

fn unusable(path: &Path, reason: &dyn std::fmt::Display) -> FileError {
    FileError::Unusable { path: path.into(), why: reason.to_string() }
}
