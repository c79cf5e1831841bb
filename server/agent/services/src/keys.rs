//! Generates and hashes access keys: `qk.ID.SECRET` for accounts, and `qs.SECRET` for running services. Keeps the keys of
//! this node's services, which `quorate-agent-access` looks up.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_host::lock;
use quorate_agent_tls::x509::sha256;
use uuid::Uuid;

/// Prefix of an account's key.
pub const ACCOUNT_PREFIX: &str = "qk.";
/// Prefix of a service's key.
pub const SERVICE_PREFIX: &str = "qs.";

/// Lifetime of a key if the request gives none.
pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);

/// Returns the hash of a key. Keys have 244 random bits, so a fast hash without salt is enough.
#[must_use]
pub fn hash(text: &str) -> [u8; 32] {
    sha256(text.as_bytes()).try_into().expect("SHA-256 has 32 bytes")
}

fn new_secret() -> String {
    format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple())
}

/// Generates a key for an account, and returns its id and text.
#[must_use]
pub fn new_account_key() -> (String, String) {
    let id = new_secret()[..12].to_owned();
    let text = format!("{ACCOUNT_PREFIX}{id}.{}", new_secret());
    (id, text)
}

/// Generates a key for a service.
#[must_use]
pub fn new_service_key() -> String {
    format!("{SERVICE_PREFIX}{}", new_secret())
}

/// The keys of the services that run on this node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct ServiceKeys(Arc<Mutex<HashMap<[u8; 32], Arc<str>>>>);

/// Guard that keeps a service's key valid until it is dropped.
#[derive(Debug)]
pub struct ServiceKeyGuard(ServiceKeys, [u8; 32]);

impl ServiceKeys {
    /// Makes a key valid.
    #[must_use]
    pub fn add(&self, text: &str, service: &str) -> ServiceKeyGuard {
        let hash = hash(text);
        lock(&self.0).insert(hash, format!("service:{service}").into());
        ServiceKeyGuard(self.clone(), hash)
    }

    /// Returns whether no service runs here.
    pub fn is_empty(&self) -> bool {
        lock(&self.0).is_empty()
    }

    /// Returns the credential that a key proves.
    pub fn credential(&self, text: &str) -> Option<Arc<str>> {
        lock(&self.0).get(&hash(text)).cloned()
    }
}

impl Drop for ServiceKeyGuard {
    fn drop(&mut self) {
        lock(&self.0.0).remove(&self.1);
    }
}
