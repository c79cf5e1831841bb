//! JSON output for the keys of etcd's clients.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate::v1;
use serde::Serialize;

use super::common::Header;
use super::object::objects;

objects! {
    /// A key.
    pub struct EtcdKey from(key: &v1::EtcdKey) {
        /// The key as text; null if it is not text.
        key: Option<String> = String::from_utf8(key.key.clone()).ok(),
        key_base64: String = STANDARD.encode(&key.key),
        /// The value as text; null if it is not text, or was not read.
        value: Option<String> = String::from_utf8(key.value.clone()).ok(),
        value_base64: Option<String> = Some(STANDARD.encode(&key.value)),
        created_revision: u64,
        modified_revision: u64,
        version: u64,
        /// The id in hexadecimal digits, as etcdctl takes it. JSON parsers would round the number.
        lease_id: Option<String> = (key.lease_id != 0).then(|| format!("{:x}", key.lease_id)),
    }
}

/// `value list --etcd`.
#[derive(Debug, Serialize)]
pub struct EtcdKeys {
    header: Option<Header>,
    keys: Vec<EtcdKey>,
}

impl EtcdKeys {
    pub fn new(response: &v1::ListEtcdKeysResponse, keys_only: bool) -> Self {
        let without_value = |key| if keys_only { EtcdKey { value: None, value_base64: None, ..key } } else { key };
        let keys = response.keys.iter().map(EtcdKey::from).map(without_value).collect();
        Self { header: response.header.as_ref().map(Header::from), keys }
    }
}

/// `value copy-etcd`.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct EtcdCopy {
    pub key_count: usize,
    pub lease_count: usize,
    pub source_revision: u64,
    /// Whether etcd may have changes that the copy lacks.
    pub source_changed: bool,
    /// The revision of the keys in this cluster; null after a dry run.
    pub revision: Option<u64>,
}
