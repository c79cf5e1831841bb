//! The times at which the certificates in this agent's files expire (A16).

use std::path::{Path, PathBuf};

use quorate_tls::{certificates, is_issuer, validity};
use rustls::{pki_types::CertificateDer, sign::CertifiedKey};

/// The certificates on which one end of this agent relies.
#[derive(Clone, Debug)]
pub struct ChainExpiry {
    /// The certificate of this end.
    pub certificate: Expiry,
    /// The CA certificate in the same file that expires first.
    pub intermediate: Option<Expiry>,
    /// The trusted root: that of the end's own chain, or else the root that lasts longest.
    pub root: Option<Expiry>,
}

/// The validity of a certificate.
#[derive(Clone, Debug)]
pub struct Expiry {
    /// The file of the certificate.
    pub file: PathBuf,
    /// The start and the end of the validity, in seconds of Unix time.
    pub validity: (i64, i64),
}

impl Expiry {
    fn of(file: &Path, certificate: Option<&CertificateDer<'_>>) -> Self {
        let valid = certificate.and_then(validity).map_or((0, i64::MAX), std::ops::RangeInclusive::into_inner);
        Self { file: file.into(), validity: valid }
    }
}

impl ChainExpiry {
    /// Returns the times of the chain from `file`, and of its root in the file `ca`.
    pub(super) fn of(file: &Path, certified: &CertifiedKey, ca: Option<&Path>) -> Self {
        let chain = &certified.cert;
        let root = ca.and_then(|ca| {
            let roots = certificates(ca).ok()?;
            let rank = |root: &CertificateDer<'_>| {
                (chain.iter().any(|link| is_issuer(root, link)), Expiry::of(ca, Some(root)))
            };
            Some(roots.iter().map(rank).max_by_key(|(is_own, expiry)| (*is_own, expiry.validity.1))?.1)
        });
        let intermediates = chain.iter().skip(1).map(|link| Expiry::of(file, Some(link)));
        let intermediate = intermediates.min_by_key(|expiry| expiry.validity.1);
        Self { certificate: Expiry::of(file, chain.first()), intermediate, root }
    }
}
