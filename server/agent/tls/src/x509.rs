//! Makes and reads the keys, signing requests and certificates of the cluster's own CA. All keys are ECDSA P-256, and all
//! bytes are DER.

use std::{
    collections::BTreeSet,
    time::{Duration, UNIX_EPOCH},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_tls::{dns_names, provider, validity};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SanType, SerialNumber, SignatureAlgorithm,
};
use ring::{
    digest::{SHA256, digest},
    signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey},
};
use rustls::{
    RootCertStore,
    client::verify_server_cert_signed_by_trust_anchor,
    pki_types::{CertificateDer, CertificateSigningRequestDer, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};
use x509_parser::{certification_request::X509CertificationRequest, parse_x509_certificate, prelude::FromDer};

/// Prefix of the URI in a client certificate of the cluster's own CA. The id of the access key follows.
pub const CERTIFICATE_URI: &str = "quorate:key:";

/// Seconds of a day.
pub const DAY_SECS: u64 = 24 * 3600;
/// Seconds for which a certificate is valid.
const LIFETIME_SECS: u64 = 30 * DAY_SECS;
/// Seconds after which a certificate is renewed.
const RENEW_AFTER_SECS: u64 = 10 * DAY_SECS;
/// Seconds by which a certificate is backdated, to allow for clock skew.
const BACKDATE_SECS: u64 = 3600;

/// SHA-256.
#[must_use]
pub fn sha256(bytes: &[u8]) -> Vec<u8> {
    digest(&SHA256, bytes).as_ref().to_vec()
}

/// Bytes in hexadecimal.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Generates a private key.
pub fn new_key() -> Result<Vec<u8>, Error> {
    Ok(KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?.serialize_der())
}

/// Creates a signing request for a private key.
pub fn signing_request(key: &[u8]) -> Result<Vec<u8>, Error> {
    Ok(CertificateParams::default().serialize_request(&KeyPair::try_from(key)?)?.der().to_vec())
}

/// A public key whose owner has signed a request.
#[derive(Debug)]
pub struct PublicKey(Vec<u8>);

impl PublicKey {
    /// Returns the key of a signing request, if its signature is valid. The names and extensions in the request are
    /// ignored.
    pub fn from_request(request: &[u8]) -> Option<Self> {
        let (_, request) = X509CertificationRequest::from_der(request).ok()?;
        let info = &request.certification_request_info;
        let key = info.subject_pki.subject_public_key.data.to_vec();
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, &key).verify(info.raw, &request.signature_value.data).ok()?;
        Some(Self(key))
    }

    /// SHA-256 of the public key.
    pub fn fingerprint(&self) -> Vec<u8> {
        sha256(&self.subject_public_key_info())
    }
}

impl PublicKeyData for PublicKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

/// The claims in a node's certificate.
#[derive(Debug)]
pub struct Claims {
    pub(super) node: String,
    /// SHA-256 of the public key.
    pub fingerprint: Vec<u8>,
    /// The registry revision at which the certificate was issued; 0 if absent.
    pub revision: u64,
    pub(super) serial: Vec<u8>,
    /// Start of the validity period, in seconds of Unix time.
    pub(super) not_before: u64,
    /// End of the validity period, in seconds of Unix time.
    pub not_after: u64,
}

impl Claims {
    /// Reads a certificate with exactly one DNS name. Checks no signature.
    pub fn parse(certificate: &[u8]) -> Option<Self> {
        let [node] = <[String; 1]>::try_from(dns_names(&certificate.into())).ok()?;
        let (_, parsed) = parse_x509_certificate(certificate).ok()?;
        let revision = parsed.raw_serial().get(1..).and_then(<[u8]>::first_chunk).copied();
        Some(Self {
            node,
            fingerprint: sha256(parsed.public_key().raw),
            revision: revision.map_or(0, u64::from_be_bytes),
            serial: parsed.raw_serial().to_vec(),
            not_before: parsed.validity().not_before.timestamp().try_into().ok()?,
            not_after: parsed.validity().not_after.timestamp().try_into().ok()?,
        })
    }

    /// Returns the seconds until the certificate is due for renewal. A certificate that is not valid yet is due, too.
    pub fn renew_after(&self, now: u64) -> u64 {
        if now < self.not_before {
            0
        } else {
            self.not_after.saturating_sub(LIFETIME_SECS - RENEW_AFTER_SECS).saturating_sub(now)
        }
    }
}

/// Returns the certificate parameters of the CA with this key. A CA does not expire (A10).
fn authority_params(key: &KeyPair) -> CertificateParams {
    let id = hex(&sha256(key.der_bytes())[..8]);
    let mut params = params_with_name(&format!("Quorate CA {id}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    (params.not_before, params.not_after) = (UNIX_EPOCH.into(), rcgen::date_time_ymd(9999, 12, 31));
    params
}

fn params_with_name(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.use_authority_key_identifier_extension = true;
    params
}

fn issuer(key: &[u8]) -> Result<Issuer<'static, KeyPair>, Error> {
    let key = KeyPair::try_from(key)?;
    Ok(Issuer::new(authority_params(&key), key))
}

/// Creates the certificate of the CA with this key, signed by the previous CA or else by itself.
pub fn authority_certificate(key: &[u8], previous_key: Option<&[u8]>) -> Result<Vec<u8>, Error> {
    let (issuer, key) = (issuer(previous_key.unwrap_or(key))?, KeyPair::try_from(key)?);
    Ok(authority_params(&key).signed_by(&key, &issuer)?.der().to_vec())
}

/// Whether a private key belongs to a certificate.
pub fn is_key_of(key: &[u8], certificate: &[u8]) -> bool {
    let both = KeyPair::try_from(key).ok().zip(parse_x509_certificate(certificate).ok());
    both.is_some_and(|(key, (_, certificate))| key.subject_public_key_info() == certificate.public_key().raw)
}

/// Issues the certificate of a node at `now`, in seconds of Unix time. The serial number consists of 1, the revision,
/// and random bytes.
pub fn issue_for_node(
    authority_key: &[u8],
    node: &str,
    key: &PublicKey,
    revision: u64,
    now: u64,
) -> Result<Vec<u8>, Error> {
    let mut params = params_with_name(node);
    params.subject_alt_names = vec![SanType::DnsName(node.try_into()?)];
    let serial = [&[1][..], &revision.to_be_bytes(), &uuid::Uuid::new_v4().as_bytes()[8..]].concat();
    params.serial_number = Some(SerialNumber::from(serial));
    let usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    sign(params, usages, (now, now + LIFETIME_SECS), key, authority_key)
}

/// Returns a certificate that a node signs itself. `serial` gets the SHA-256 of the public key.
pub(super) fn self_signed(key: &[u8], node: &str, serial: impl FnOnce(&[u8]) -> Vec<u8>) -> Result<Vec<u8>, Error> {
    let (key, mut params) = (KeyPair::try_from(key)?, params_with_name(node));
    params.subject_alt_names = vec![SanType::DnsName(node.try_into()?)];
    params.serial_number = Some(serial(&sha256(&key.subject_public_key_info())).into());
    Ok(params.self_signed(&key)?.der().to_vec())
}

/// Returns the certificate of an agent's API. It has at least two DNS names, so no node accepts it as a peer's.
pub fn issue_for_api(
    authority_key: &[u8],
    node: &str,
    hosts: &[String],
    key: &PublicKey,
    now: u64,
) -> Result<Vec<u8>, Error> {
    let names: BTreeSet<_> = hosts.iter().cloned().chain([node.to_owned(), "localhost".to_owned()]).collect();
    let mut params = params_with_name(node);
    params.subject_alt_names = CertificateParams::new(Vec::from_iter(names))?.subject_alt_names;
    sign(params, vec![ExtendedKeyUsagePurpose::ServerAuth], (now, now + LIFETIME_SECS), key, authority_key)
}

/// Returns the certificate of a client. It has no DNS name, so no node accepts it as a peer's.
pub fn issue_for_client(
    authority_key: &[u8],
    account: &str,
    key_id: &str,
    key: &PublicKey,
    valid: (u64, u64),
) -> Result<Vec<u8>, Error> {
    let mut params = params_with_name(account);
    params.subject_alt_names = vec![SanType::URI(format!("{CERTIFICATE_URI}{key_id}").try_into()?)];
    sign(params, vec![ExtendedKeyUsagePurpose::ClientAuth], valid, key, authority_key)
}

/// Signs a certificate. Without a serial number in `params`, it gets one that consists of 2 and random bytes.
fn sign(
    mut params: CertificateParams,
    usages: Vec<ExtendedKeyUsagePurpose>,
    (now, until): (u64, u64),
    key: &PublicKey,
    authority_key: &[u8],
) -> Result<Vec<u8>, Error> {
    (params.key_usages, params.extended_key_usages) = (vec![KeyUsagePurpose::DigitalSignature], usages);
    params.serial_number.get_or_insert_with(|| [&[2][..], uuid::Uuid::new_v4().as_bytes()].concat().into());
    params.not_before = (UNIX_EPOCH + Duration::from_secs(now.saturating_sub(BACKDATE_SECS))).into();
    params.not_after = (UNIX_EPOCH + Duration::from_secs(until)).into();
    Ok(params.signed_by(key, &issuer(authority_key)?)?.der().to_vec())
}

/// Returns whether the certificate of an API is due for renewal. A certificate that is not valid yet is due, too.
pub fn is_due(certificate: &CertificateDer<'_>, now: u64) -> bool {
    let now = i64::try_from(now).unwrap_or(i64::MAX);
    validity(certificate).is_none_or(|valid| {
        now < *valid.start() || now + (LIFETIME_SECS - RENEW_AFTER_SECS).cast_signed() >= *valid.end()
    })
}

/// Returns a certificate in PEM form.
#[must_use]
pub fn pem(certificate: &[u8]) -> String {
    let lines: Vec<String> = certificate.chunks(48).map(|line| BASE64_STANDARD.encode(line)).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}

/// Reads a signing request in PEM form, and checks its signature. Returns it, and the SHA-256 of its public key.
#[must_use]
pub fn read_signing_request(pem: &str) -> Option<(Vec<u8>, [u8; 32])> {
    let request = CertificateSigningRequestDer::from_pem_slice(pem.as_bytes()).ok()?.to_vec();
    let hash = PublicKey::from_request(&request)?.fingerprint().try_into().ok()?;
    Some((request, hash))
}

/// Checks that this CA, or one of its successors in `intermediates`, has signed a certificate that was valid at that time.
pub(super) fn verify(
    authority: &[u8],
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    time: u64,
) -> Result<(), rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add(authority.into())?;
    let (parsed, time) =
        (ParsedCertificate::try_from(certificate)?, UnixTime::since_unix_epoch(Duration::from_secs(time)));
    let algorithms = provider().signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&parsed, &roots, intermediates, time, algorithms)
}
