//! Reads the names, identities, validity period and issuer of a certificate.

use std::ops::RangeInclusive;

use rustls::pki_types::CertificateDer;
use webpki::EndEntityCert;

/// Returns the DNS names in a certificate's subject alternative names, in lower case; empty if the certificate cannot
/// be parsed.
#[must_use]
pub fn dns_names(certificate: &CertificateDer<'_>) -> Vec<String> {
    EndEntityCert::try_from(certificate)
        .map(|certificate| certificate.valid_dns_names().map(str::to_ascii_lowercase).collect())
        .unwrap_or_default()
}

/// Returns the identities of a certificate's owner: `uri:` and `dns:` for its subject alternative names, then `sha256:`
/// for the fingerprint of its public key. The common name never counts, since authorities often sign whichever common
/// name is requested.
#[must_use]
pub fn identities(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok(parsed) = EndEntityCert::try_from(certificate) else { return Vec::new() };
    let fingerprint: Vec<_> = key_hash(certificate).iter().flatten().map(|byte| format!("{byte:02x}")).collect();
    let uris = parsed.valid_uri_names().map(|uri| format!("uri:{uri}"));
    let names = dns_names(certificate).into_iter().map(|name| format!("dns:{name}"));
    uris.chain(names).chain([format!("sha256:{}", fingerprint.concat())]).collect()
}

/// Returns the SHA-256 of a certificate's public key; none when it cannot be read.
#[must_use]
pub fn key_hash(certificate: &CertificateDer<'_>) -> Option<[u8; 32]> {
    let key = EndEntityCert::try_from(certificate).ok()?.subject_public_key_info();
    ring::digest::digest(&ring::digest::SHA256, &key).as_ref().try_into().ok()
}

/// Returns the validity period of a certificate, in seconds of Unix time; none if the certificate cannot be parsed.
#[must_use]
pub fn validity(certificate: &CertificateDer<'_>) -> Option<RangeInclusive<i64>> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let validity = parsed.validity();
    Some(validity.not_before.timestamp()..=validity.not_after.timestamp())
}

/// Returns whether a certificate names its purposes. A certificate that names none passes the check for every purpose.
#[must_use]
pub fn has_extended_key_usage(certificate: &CertificateDer<'_>) -> bool {
    x509_parser::parse_x509_certificate(certificate)
        .is_ok_and(|(_, parsed)| matches!(parsed.extended_key_usage(), Ok(Some(_))))
}

/// Returns whether a certificate names this authority as its issuer. Checks no signature.
#[must_use]
pub fn is_issuer(authority: &CertificateDer<'_>, certificate: &CertificateDer<'_>) -> bool {
    let parse = |bytes| x509_parser::parse_x509_certificate(bytes).ok().map(|(_, parsed)| parsed);
    parse(authority).zip(parse(certificate)).is_some_and(|(authority, issued)| authority.subject() == issued.issuer())
}
