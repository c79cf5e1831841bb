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

use super::{issued::signatures, known::Known};

/// Checks nodes' certificates at either end.
#[derive(Debug)]
pub(super) struct NodeVerifier {
    roots: Arc<RootCertStore>,
    as_client: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    known: Known,
    /// Whether a new certificate must name its purposes. Otherwise a client's certificate without any would admit a node (A15).
    needs_usage: bool,
}

impl NodeVerifier {
    pub(super) fn new(roots: RootCertStore, known: Known, needs_usage: bool) -> Result<Self, VerifierBuilderError> {
        let roots = Arc::new(roots);
        let as_client = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider()).build()?;
        Ok(Self { roots, as_client, algorithms: provider().signature_verification_algorithms, known, needs_usage })
    }

    /// Checks a certificate and its intermediates. An expired certificate passes if it was known before.
    pub(super) fn check(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        match self.check_at(certificate, between, now) {
            Ok(()) => {
                self.known.note(certificate);
                Ok(())
            }
            Err(why) if Fault::of(&why) == Fault::Expired && self.known.has(certificate) => {
                let last = std::iter::once(certificate).chain(between).filter_map(validity).map(|valid| *valid.end());
                let last = last.min().and_then(|last| u64::try_from(last).ok()).ok_or(why)?;
                self.check_at(certificate, between, UnixTime::since_unix_epoch(Duration::from_secs(last)))
            }
            refused => refused,
        }
    }

    fn check_at(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, between, now, self.algorithms.all)?;
        self.as_client.verify_client_cert(certificate, between, now)?;
        let is_for_nodes = !self.needs_usage || has_extended_key_usage(certificate) || self.known.has(certificate);
        if is_for_nodes { Ok(()) } else { Err(CertificateError::InvalidPurpose.into()) }
    }
}

/// Returns the fault if a certificate is expired or not yet valid, regardless of its issuer.
pub(super) fn time_of(certificate: &CertificateDer<'_>, now: UnixTime) -> Option<Fault> {
    let algorithms = provider().signature_verification_algorithms;
    let nobody = RootCertStore::empty();
    let parsed = ParsedCertificate::try_from(certificate).ok()?;
    // The library checks the time before it searches for the issuer, which fails without roots.
    let checked = verify_server_cert_signed_by_trust_anchor(&parsed, &nobody, &[], now, algorithms.all);
    checked.err().map(|why| Fault::of(&why)).filter(|fault| matches!(fault, Fault::Expired | Fault::NotYetValid))
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(certificate, between, now).map(|()| ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for NodeVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.as_client.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(certificate, between, now).map(|()| ClientCertVerified::assertion())
    }

    signatures!();
}
