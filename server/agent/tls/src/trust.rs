//! Decides whether a certificate of the cluster's own CA belongs to a node of this cluster. Reads no clock (A10).

use std::collections::BTreeSet;

use quorate_proto::store::v1::{Invitation, Registry};
use rustls::{CertificateError, Error, pki_types::CertificateDer};

use super::{
    registry,
    secret::ClusterSecret,
    x509::{self, Claims, sha256},
};

/// Checks a peer's certificate against this node's copy of the registry and its known evictions.
pub fn verify_with_registry(
    registry: &Registry,
    evicted: &BTreeSet<String>,
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
) -> Result<(), Error> {
    let claims = Claims::parse(certificate).ok_or(CertificateError::UnknownIssuer)?;
    if evicted.contains(&claims.node) {
        return Err(CertificateError::Revoked.into());
    }
    if registry::has_key(registry, &claims.node, &claims.fingerprint) {
        return Ok(());
    }
    let signed_by = |authority: &Vec<u8>| x509::verify(authority, certificate, intermediates, claims.not_before);
    if claims.revision <= registry.revision {
        let was_ours = registry.authorities.iter().any(|authority| signed_by(authority).is_ok());
        return Err(if was_ours { CertificateError::Revoked } else { CertificateError::UnknownIssuer }.into());
    }
    // The certificate is newer than this copy, and the CA signs only recorded keys.
    signed_by(trusted_authority(registry, evicted).ok_or(CertificateError::UnknownIssuer)?)
}

/// Checks a peer that the registry does not accept, by its voucher. A node with a certificate (`is_certified`) knows the CA, so it
/// accepts the voucher only of a peer that has none. Returns none without such a voucher.
pub fn verify_with_secret(
    (secret, is_certified): (&ClusterSecret, bool),
    registry: &Registry,
    evicted: &BTreeSet<String>,
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
) -> Option<Result<(), Error>> {
    let claims = Claims::parse(certificate)?;
    let chain = std::iter::once(certificate).chain(intermediates.iter().filter(|_| !is_certified));
    let is_revoked = evicted.contains(&claims.node)
        || registry::is_secret_ended(registry, &secret.id(), |node| evicted.contains(node));
    secret.vouches_for(&claims, chain).then(|| if is_revoked { Err(CertificateError::Revoked.into()) } else { Ok(()) })
}

/// Returns the certificate of the current CA, unless a node that had its key is evicted or revoked (A11).
pub fn trusted_authority<'a>(registry: &'a Registry, evicted: &BTreeSet<String>) -> Option<&'a Vec<u8>> {
    let exposed = registry.exposed || registry.holders.iter().any(|holder| evicted.contains(holder));
    registry.authorities.first().filter(|_| !exposed)
}

/// Checks a peer's certificate for a new node, which has only its invitation.
pub fn verify_with_invitation(
    invitation: &Invitation,
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
) -> Result<(), Error> {
    let authority = intermediates.iter().find(|authority| sha256(authority) == invitation.authority_hash);
    let (claims, authority) = Claims::parse(certificate).zip(authority).ok_or(CertificateError::UnknownIssuer)?;
    x509::verify(authority, certificate, intermediates, claims.not_before)?;
    if claims.revision < invitation.least_revision { Err(CertificateError::Revoked.into()) } else { Ok(()) }
}
