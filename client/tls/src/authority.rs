//! An in-memory certificate authority for experiments and tests. It is not meant for long-term trust.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    time::{Duration, SystemTime},
};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};

use crate::Pair;

/// Validity period of certificates, unless the subject sets another.
const VALIDITY: Duration = Duration::from_secs(30 * 24 * 3600);
/// Time by which certificates are backdated, because clocks differ.
const CLOCK_SKEW: Duration = Duration::from_secs(3600);

/// A certificate authority.
#[derive(Debug)]
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

/// The subject of a certificate.
#[derive(Debug, Clone)]
pub struct Subject {
    /// The common name and first DNS name.
    pub name: String,
    /// More DNS names and IP addresses.
    pub hosts: Vec<String>,
    /// The allowed use of the certificate.
    pub usage: Usage,
    /// Start of the validity period.
    pub from: SystemTime,
    /// End of the validity period.
    pub until: SystemTime,
}

/// The purpose of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// A node, which both opens and accepts connections.
    Node,
    /// A client of the API.
    Client,
}

/// A certificate with its key, as PEM.
#[derive(Debug, Clone)]
pub struct Issued {
    /// The certificate.
    pub certificate: String,
    /// Its private key.
    pub key: String,
}

impl Subject {
    /// Returns the subject for a node of this name, also reachable as `hosts`, valid for thirty days.
    #[must_use]
    pub fn node(name: &str, hosts: &[&str]) -> Self {
        let hosts = hosts.iter().map(|&host| host.to_owned()).collect();
        let now = SystemTime::now();
        Self { name: name.to_owned(), hosts, usage: Usage::Node, from: now - CLOCK_SKEW, until: now + VALIDITY }
    }

    /// Returns the subject for a client of this name, valid for thirty days.
    #[must_use]
    pub fn client(name: &str) -> Self {
        Self { usage: Usage::Client, ..Self::node(name, &[]) }
    }
}

impl Authority {
    /// Creates an authority with a new key.
    ///
    /// # Errors
    /// Fails if the system provides no random numbers.
    pub fn new(name: &str) -> Result<Self, Error> {
        let mut params = CertificateParams::new(Vec::new())?;
        params.distinguished_name = distinguished_name(name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params.not_before = (SystemTime::now() - CLOCK_SKEW).into();
        params.not_after = (SystemTime::now() + VALIDITY).into();
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let pem = params.self_signed(&key)?.pem();
        Ok(Self { issuer: Issuer::new(params, key), pem })
    }

    /// Returns the authority's certificate as PEM.
    #[must_use]
    pub fn pem(&self) -> &str {
        &self.pem
    }

    /// Signs a certificate.
    ///
    /// # Errors
    /// Fails if a name is invalid.
    pub fn issue(&self, subject: &Subject) -> Result<Issued, Error> {
        let names: Vec<_> = std::iter::once(&subject.name).chain(&subject.hosts).cloned().collect();
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name = distinguished_name(&subject.name);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = match subject.usage {
            Usage::Node => vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth],
            Usage::Client => vec![ExtendedKeyUsagePurpose::ClientAuth],
        };
        params.use_authority_key_identifier_extension = true;
        params.not_before = subject.from.into();
        params.not_after = subject.until.into();
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let certificate = params.signed_by(&key, &self.issuer)?.pem();
        Ok(Issued { certificate, key: key.serialize_pem() })
    }
}

impl Issued {
    /// Writes `stem.pem` and `stem.key` into a folder, and replaces existing files.
    ///
    /// # Errors
    /// Returns the I/O error of the system.
    pub fn write(&self, folder: &Path, stem: &str) -> io::Result<Pair> {
        let pair = Pair { certificate: folder.join(format!("{stem}.pem")), key: folder.join(format!("{stem}.key")) };
        fs::write(&pair.certificate, &self.certificate)?;
        let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&pair.key);
        file?.write_all(self.key.as_bytes())?;
        Ok(pair)
    }
}

fn distinguished_name(name: &str) -> DistinguishedName {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    subject
}
