//! Remembers the last valid certificate of each node, so that peers still trust it after it expires.
//!
//! The expiry of a certificate says nothing new about the node that had it before. Nodes that run together continue to
//! trust each other, so a forgotten renewal does not split a cluster. An expired certificate is refused if it was never
//! seen while it was valid, or if it has been replaced. The list is stored in the data folder, like `known_hosts` of
//! SSH, so that a restart changes nothing.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    sync::{Arc, Mutex},
};

use quorate_agent_host::{
    lock,
    store::{error::StoreError, replace},
};
use quorate_tls::dns_names;
use rustls::pki_types::CertificateDer;

use crate::x509::{hex, sha256};

/// The file.
const FILE: &str = "known-certificates.txt";
/// The first lines of the file.
const HEADER: &str = "# The last valid certificate of each node (SHA-256, DNS names). Written by quorated. Delete a line to trust that\n\
                    # certificate no more after it expired.\n";
/// Maximum number of stored fingerprints (L1).
const MAX_FINGERPRINTS: usize = 4096;

/// The fingerprint of the last valid certificate of each set of names; clones share it.
#[derive(Clone, Debug, Default)]
pub struct KnownCertificates(Arc<Mutex<Inner>>);

#[derive(Debug, Default)]
struct Inner {
    fingerprints: BTreeMap<String, String>,
    is_dirty: bool,
}

impl Inner {
    /// Returns whether that changes anything.
    fn insert(&mut self, names: String, hash: String) -> bool {
        let has_room = self.fingerprints.len() < MAX_FINGERPRINTS || self.fingerprints.contains_key(&names);
        has_room && self.fingerprints.insert(names, hash.clone()) != Some(hash)
    }
}

impl KnownCertificates {
    /// Loads the fingerprints from the data folder.
    #[must_use]
    pub fn load(folder: &Path) -> Self {
        let known = Self::default();
        known.add_lines(&fs::read_to_string(folder.join(FILE)).unwrap_or_default());
        known
    }

    /// Adds the fingerprints in a text from [`Self::lines`]. They replace those with the same names.
    pub fn add_lines(&self, text: &str) {
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        let mut inner = lock(&self.0);
        for (hash, names) in lines.filter_map(|line| line.split_once(' ')) {
            inner.insert(names.to_owned(), hash.to_lowercase());
        }
    }

    /// Returns a line for each fingerprint, with its names.
    #[must_use]
    pub fn lines(&self) -> String {
        lock(&self.0).fingerprints.iter().fold(String::new(), |text, (names, hash)| text + hash + " " + names + "\n")
    }

    /// Writes the file if the fingerprints have changed. Blocks.
    ///
    /// # Errors
    /// [`StoreError`]. The next call tries again.
    pub fn save(&self, folder: &Path) -> Result<(), StoreError> {
        // A certificate that is recorded during the write sets the flag again.
        if !std::mem::replace(&mut lock(&self.0).is_dirty, false) {
            return Ok(());
        }
        let text = HEADER.to_owned() + &self.lines();
        replace(folder, FILE, text.as_bytes()).inspect_err(|_| lock(&self.0).is_dirty = true)
    }

    /// Records a valid certificate that a node has presented.
    pub(super) fn record(&self, certificate: &CertificateDer<'_>) {
        let (names, hash) = (dns_names(certificate).join(" "), hex(&sha256(certificate)));
        let mut inner = lock(&self.0);
        let is_new = inner.insert(names, hash);
        inner.is_dirty |= is_new;
    }

    /// Whether this is the last certificate with these names that was valid when it was shown.
    pub(super) fn contains(&self, certificate: &CertificateDer<'_>) -> bool {
        let names = dns_names(certificate).join(" ");
        lock(&self.0).fingerprints.get(&names) == Some(&hex(&sha256(certificate)))
    }
}
