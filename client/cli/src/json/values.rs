//! JSON output for durable values.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate::v1;
use serde::Serialize;

use super::common::{Header, list};
use super::object::objects;
use crate::formatting::{rfc3339, seconds};

objects! {
    /// A value.
    pub struct Value from(value: &v1::Value) {
        path: String,
        /// The value as text; null if it is not text.
        value: Option<String> = String::from_utf8(value.value.clone()).ok(),
        value_base64: String = STANDARD.encode(&value.value),
        created_revision: u64,
        modified_revision: u64,
        modified_time: Option<String> = value.modified_time.as_ref().and_then(rfc3339),
        lease_id: Option<u64> = (value.lease_id != 0).then_some(value.lease_id),
    }

    /// `value list`.
    pub struct Values from(response: &v1::ListValuesResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        values: Vec<Value> = list(&response.values),
    }

    /// `value lease grant`, `renew` and `show`.
    pub struct Lease new(header: Option<v1::ResponseHeader>, lease: &v1::ValueLease) {
        header: Option<Header> = header.as_ref().map(Header::from),
        lease_id: u64 = lease.id,
        ttl_seconds: Option<f64> = lease.ttl.as_ref().and_then(seconds),
        remaining_seconds: Option<f64> = lease.remaining.as_ref().and_then(seconds),
    }
}

/// `value list --paths-only`.
#[derive(Debug, Serialize)]
pub struct ValuePaths<'a> {
    header: Option<Header>,
    paths: Vec<&'a str>,
}

impl<'a> From<&'a v1::ListValuesResponse> for ValuePaths<'a> {
    fn from(response: &'a v1::ListValuesResponse) -> Self {
        let paths = response.values.iter().map(|value| value.path.as_str()).collect();
        Self { header: response.header.as_ref().map(Header::from), paths }
    }
}

/// `value count`.
#[derive(Debug, Serialize)]
pub struct ValueCount {
    pub header: Option<Header>,
    pub count: u64,
}

/// `value put`, `delete`, `txn` and `lease revoke`.
#[derive(Debug, Serialize)]
pub struct ChangedValues {
    pub header: Option<Header>,
    pub revision: u64,
    pub changed: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease_id: Option<u64>,
}

impl ChangedValues {
    pub fn new(header: Option<v1::ResponseHeader>, revision: u64, changed: u32) -> Self {
        Self { header: header.as_ref().map(Header::from), revision, changed, lease_id: None }
    }
}

/// `value export --file` and `value import`.
#[derive(Debug, Default, Serialize)]
pub struct TransferSummary {
    pub value_count: usize,
    /// Revision that was exported, or of the last transaction of an import.
    pub revision: Option<u64>,
}

/// A line of `value watch`.
#[derive(Debug, Default, Serialize)]
pub struct ValueChange<'a> {
    /// "snapshot", "put" or "deleted".
    pub event: &'static str,
    pub cursor: &'a str,
    /// The reason for a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub values: Option<Vec<Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// Path of the deleted value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// Whether a snapshot begins with this line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous: Option<Value>,
}
