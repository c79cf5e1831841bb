//! The cluster's secret: one text that all machines have, and by which a node without a certificate proves that it belongs (A20).
//!
//! The secret is never sent. A node makes a *voucher*: a certificate for its own key, whose serial number is a keyed hash of its name
//! and that key. The TLS handshake proves that it owns the key, so a voucher is of no use to anybody else.

use std::{fs::File, io::Read, path::Path};

use quorate_tls::FileError;
use ring::hmac;
use rustls::pki_types::CertificateDer;
use subtle::ConstantTimeEq;
use uuid::Uuid;

use super::{
    unusable,
    x509::{self, Claims},
};

/// Minimum number of characters. Anybody who reaches a peer port gets a voucher, and can test guesses against it.
const MIN_CHARS: usize = 32;
/// Maximum bytes of the file.
const MAX_FILE_BYTES: u64 = 4096;
/// First byte of the serial number of a voucher.
const SERIAL_MARK: u8 = 3;
/// Bytes of the keyed hash in a serial number, which has at most 20.
const PROOF_BYTES: usize = 19;

/// The secret of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterSecret(hmac::Key);

/// Returns the text of a new secret, with 244 random bits.
#[must_use]
pub fn generate() -> String {
    format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple())
}

/// Reads the text of a secret, without the white space around it. `path` names the source in errors.
///
/// # Errors
/// [`FileError`] when the source cannot be read, or has no secret.
pub fn read_text(source: impl Read, path: &Path) -> Result<String, FileError> {
    let mut bytes = Vec::new();
    let read = source.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes);
    if read.map_err(|error| unusable(path, &error))? as u64 > MAX_FILE_BYTES {
        return Err(unusable(path, &format!("it is no secret: it has more than {MAX_FILE_BYTES} bytes")));
    }
    let text = quorate_text::decode(&bytes).map_err(|error| unusable(path, &error))?;
    let text = text.trim();
    if text.len() < MIN_CHARS || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        let rule =
            format!("a secret is one random word of at least {MIN_CHARS} characters, as from `openssl rand -hex 32`");
        return Err(unusable(path, &rule));
    }
    Ok(text.to_owned())
}

/// Reads the text of the secret in a file.
///
/// # Errors
/// [`FileError`] when the file cannot be read, or has no secret.
pub fn read_file(path: &Path) -> Result<String, FileError> {
    read_text(File::open(path).map_err(|error| FileError::Read { path: path.into(), why: error.to_string() })?, path)
}

impl ClusterSecret {
    /// Returns the secret with this text.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, text.as_bytes()))
    }

    /// Returns the bytes by which the registry knows this secret.
    #[must_use]
    pub fn id(&self) -> Vec<u8> {
        hmac::sign(&self.0, b"id").as_ref().to_vec()
    }

    /// Returns the voucher of the node with this private key.
    pub(super) fn voucher(&self, node: &str, key: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        x509::self_signed(key, node, |fingerprint| self.serial(node, fingerprint))
    }

    /// Whether one of the certificates is a voucher of this secret for the node and the key in `claims`.
    pub(super) fn vouches_for<'a>(
        &self,
        claims: &Claims,
        mut certificates: impl Iterator<Item = &'a CertificateDer<'a>>,
    ) -> bool {
        let expected = self.serial(&claims.node, &claims.fingerprint);
        certificates.any(|one| Claims::parse(one).is_some_and(|voucher| voucher.serial.ct_eq(&expected).into()))
    }

    fn serial(&self, node: &str, fingerprint: &[u8]) -> Vec<u8> {
        let proof = hmac::sign(&self.0, &[b"voucher", fingerprint, node.as_bytes()].concat());
        [&[SERIAL_MARK], &proof.as_ref()[..PROOF_BYTES]].concat()
    }
}
