//! Configurations of the TLS library for certificates of the cluster's own CA. `trust` decides whom they accept.

use std::{fmt, sync::Arc};

use quorate_tls::provider;
use rustls::{
    ClientConfig, DEFAULT_VERSIONS, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
    sign::CertifiedKey,
    version::TLS13,
};

use super::{ALPN_H2, client_config, server_config};

/// Returns the server configuration for peers. A node that joins has no certificate yet, so the handshake demands none.
/// The listener lets such a caller do nothing but join.
pub(super) fn peer_server(
    key: Arc<CertifiedKey>,
    check: impl Fn(&CertificateDer<'_>, &[CertificateDer<'_>]) -> Result<(), Error> + Send + Sync + 'static,
) -> Arc<ServerConfig> {
    server_config(&[&TLS13], Arc::new(Verifier(Box::new(check))), key, &[ALPN_H2])
}

/// Returns the server configuration for the API. The handshake only proves that a client owns the key of its
/// certificate: the access rules know the key.
pub(super) fn api_server(key: Arc<CertifiedKey>, protocols: &[&[u8]]) -> Arc<ServerConfig> {
    server_config(DEFAULT_VERSIONS, Arc::new(Verifier(Box::new(|_, _| Ok(())))), key, protocols)
}

/// Returns the client configuration for peers. `check` gets the certificate of the other end, and the rest of its
/// chain.
pub fn peer_client(
    key: Option<Arc<CertifiedKey>>,
    check: impl Fn(&CertificateDer<'_>, &[CertificateDer<'_>]) -> Result<(), Error> + Send + Sync + 'static,
) -> Arc<ClientConfig> {
    client_config(Arc::new(Verifier(Box::new(check))), key)
}

type CheckFn = dyn Fn(&CertificateDer<'_>, &[CertificateDer<'_>]) -> Result<(), Error> + Send + Sync;

struct Verifier(Box<CheckFn>);

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Verifier").finish_non_exhaustive()
    }
}

/// Defines the methods that all verifiers have: they check that the other end owns the key of its certificate.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, certificate, signed, &provider().signature_verification_algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, certificate, signed, &provider().signature_verification_algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            provider().signature_verification_algorithms.supported_schemes()
        }
    };
}

pub(super) use signature_methods;

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        (self.0)(certificate, intermediates).map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for Verifier {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        (self.0)(certificate, intermediates).map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}
