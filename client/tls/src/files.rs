//! Reads certificates and keys from PEM files, and reports unusable files.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    RootCertStore,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{self, PemObject},
    },
    sign::CertifiedKey,
};
use thiserror::Error;

use crate::{fault::ALGORITHMS, provider};

/// Maximum size of a file, in bytes: enough for a bundle of a few hundred certificates.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The files of a certificate (with any intermediate certificates) and of its private key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pair {
    /// PEM file with the certificate itself first.
    pub certificate: PathBuf,
    /// PEM file: PKCS #8, SEC 1 or PKCS #1, without a password.
    pub key: PathBuf,
}

/// Error for an unusable file. The caller knows what the file is used for.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum FileError {
    /// The file cannot be read.
    #[error("cannot read {}: {why}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The error of the system.
        why: String,
    },
    /// The file has no item of the needed kind, or is truncated.
    #[error("{} holds no {what} in PEM form: {why}", path.display())]
    NotPem {
        /// The file.
        path: PathBuf,
        /// The kind of item that was expected.
        what: &'static str,
        /// Description of the error.
        why: String,
    },
    /// The content of the file is unusable.
    #[error("{} cannot be used: {why}", path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// Description of the error.
        why: String,
    },
    /// Certificate and key do not belong together.
    #[error("the key {} does not fit the certificate {}", key.display(), certificate.display())]
    Mismatch {
        /// The certificate's file.
        certificate: PathBuf,
        /// The key's file.
        key: PathBuf,
    },
}

/// Loads the trusted authorities from a PEM file.
///
/// # Errors
/// [`FileError`] if the file cannot be read, or holds no certificate that can sign others.
pub fn roots(path: &Path) -> Result<RootCertStore, FileError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path)? {
        roots.add(certificate).map_err(|error| unusable(path, &error))?;
    }
    Ok(roots)
}

/// Loads a certificate with its matching key. Warns if users other than the owner and the group can use the key.
///
/// # Errors
/// [`FileError`] for the first file that cannot be used.
pub fn certified(pair: &Pair) -> Result<Arc<CertifiedKey>, FileError> {
    let chain = certificates(&pair.certificate)?;
    let key = read_key(&pair.key)?;
    let certified = CertifiedKey::from_der(chain, key, &provider()).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            FileError::Mismatch { certificate: pair.certificate.clone(), key: pair.key.clone() }
        }
        rustls::Error::InvalidCertificate(error) if error.to_string().contains("UnsupportedCertVersion") => {
            unusable(&pair.certificate, &"it has X.509 version 1: issue it with an extension, such as extendedKeyUsage")
        }
        rustls::Error::InvalidCertificate(error) => unusable(&pair.certificate, &error),
        error => unusable(&pair.key, &format_args!("{error}; {ALGORITHMS}")),
    })?;
    warn_when_exposed(&pair.key);
    Ok(Arc::new(certified))
}

/// Returns the certificates in a PEM file.
///
/// # Errors
/// [`FileError`] if the file cannot be read, or holds no certificate.
pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileError> {
    let text = read(path)?;
    let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    match parsed {
        Ok(parsed) if !parsed.is_empty() => Ok(parsed),
        Ok(_) => Err(not_pem(path, "certificate", &pem::Error::NoItemsFound)),
        Err(error) => Err(not_pem(path, "certificate", &error)),
    }
}

fn read_key(path: &Path) -> Result<PrivateKeyDer<'static>, FileError> {
    PrivateKeyDer::from_pem_slice(&read(path)?).map_err(|error| not_pem(path, "private key without a password", &error))
}

fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    let failed = |error: String| FileError::Read { path: path.into(), why: error };
    let size = fs::metadata(path).map_err(|error| failed(error.to_string()))?.len();
    if size > MAX_FILE_BYTES {
        return Err(failed(format!("it has {size} bytes, allowed are {MAX_FILE_BYTES}")));
    }
    let bytes = fs::read(path).map_err(|error| failed(error.to_string()))?;
    match bytes.as_slice() {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Err(unusable(path, &"it is UTF-16: save it as UTF-8")),
        [0x30, 0x77 | 0x81 | 0x82, ..] => Err(unusable(path, &"it is DER or PKCS #12: convert it to PEM")),
        // Files that were joined have a byte order mark each.
        _ => Ok(String::from_utf8_lossy(&bytes).replace('\u{feff}', "").into_bytes()),
    }
}

fn not_pem(path: &Path, kind: &'static str, error: &pem::Error) -> FileError {
    // The library's error quotes the faulty line byte by byte, which could reveal a private key.
    let error = match error {
        pem::Error::NoItemsFound => "none is in it",
        pem::Error::MissingSectionEnd { .. } => "it is cut off",
        _ => "it is damaged",
    };
    FileError::NotPem { path: path.into(), what: kind, why: error.to_owned() }
}

pub(crate) fn unusable(path: &Path, reason: &dyn std::fmt::Display) -> FileError {
    FileError::Unusable { path: path.into(), why: reason.to_string() }
}

fn warn_when_exposed(key: &Path) {
    if let Some(mode) = fs::metadata(key).ok().map(|metadata| metadata.permissions().mode() & 0o777)
        && mode & 0o007 != 0
    {
        tracing::warn!(key = %key.display(), mode = %format_args!("{mode:o}"), "everybody on this machine can use this private key: chmod 600");
    }
}
