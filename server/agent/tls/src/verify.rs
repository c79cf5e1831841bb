//! Verifies the certificate of a node: signed by the cluster's authority, valid now, and usable for both ends.
//!
//! The names in the certificate are not checked here: an agent dials an address without knowing which node answers. A
//! client-only certificate is refused, so a client cannot pose as a node even where nodes and clients share an
//! authority.

use std::{sync::Arc, time::Duration};

use quorate_tls::{Fault, has_extended_key_usage, provider, validity};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{
        ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};

use super::{issued::signature_methods, known::KnownCertificates};

/// Checks nodes' certificates at either end.
#[derive(Debug)]
pub(super) struct NodeVerifier {
    roots: Arc<RootCertStore>,
    client_verifier: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    known: KnownCertificates,
    /// Whether a new certificate must name its purposes. Otherwise a client's certificate without any would admit a node (A15).
    needs_usage: bool,
}

impl NodeVerifier {
    pub(super) fn new(
        roots: RootCertStore,
        known: KnownCertificates,
        needs_usage: bool,
    ) -> Result<Self, VerifierBuilderError> {
        let roots = Arc::new(roots);
        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider()).build()?;
        Ok(Self {
            roots,
            client_verifier,
            algorithms: provider().signature_verification_algorithms,
            known,
            needs_usage,
        })
    }

    /// Checks a certificate and its intermediates. An expired certificate passes if it was known before.
    pub(super) fn check(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        match self.check_at(certificate, intermediates, now) {
            Ok(()) => {
                self.known.record(certificate);
                Ok(())
            }
            Err(error) if Fault::of(&error) == Fault::Expired && self.known.contains(certificate) => {
                let expiry =
                    std::iter::once(certificate).chain(intermediates).filter_map(validity).map(|valid| *valid.end());
                let expiry = expiry.min().and_then(|expiry| u64::try_from(expiry).ok()).ok_or(error)?;
                self.check_at(certificate, intermediates, UnixTime::since_unix_epoch(Duration::from_secs(expiry)))
            }
            refused => refused,
        }
    }

    fn check_at(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, self.algorithms.all)?;
        self.client_verifier.verify_client_cert(certificate, intermediates, now)?;
        let is_for_nodes = !self.needs_usage || has_extended_key_usage(certificate) || self.known.contains(certificate);
        if is_for_nodes { Ok(()) } else { Err(CertificateError::InvalidPurpose.into()) }
    }
}

/// Returns the fault if a certificate is expired or not yet valid, regardless of its issuer.
pub(super) fn validity_fault(certificate: &CertificateDer<'_>, now: UnixTime) -> Option<Fault> {
    let algorithms = provider().signature_verification_algorithms;
    let no_roots = RootCertStore::empty();
    let parsed = ParsedCertificate::try_from(certificate).ok()?;
    // The library checks the time before it searches for the issuer, which fails without roots.
    let result = verify_server_cert_signed_by_trust_anchor(&parsed, &no_roots, &[], now, algorithms.all);
    result.err().map(|error| Fault::of(&error)).filter(|fault| matches!(fault, Fault::Expired | Fault::NotYetValid))
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(certificate, intermediates, now).map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for NodeVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.client_verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(certificate, intermediates, now).map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}
