//! Converts values and leases to messages of the API.

use quorate_core::{
    types::Path,
    values::{LeaseTimes, Value},
};
use quorate_proto::v1;

use crate::shared::map;

/// The message for a value.
#[must_use]
pub fn value(path: &Path, value: &Value) -> v1::Value {
    v1::Value {
        path: path.to_string(),
        value: value.value.to_vec(),
        created_revision: value.meta.created,
        modified_revision: value.meta.modified,
        modified_time: Some(map::timestamp(value.meta.time)),
        lease_id: value.meta.lease,
    }
}

pub fn lease(id: u64, times: LeaseTimes) -> v1::ValueLease {
    v1::ValueLease { id, ttl: times.ttl.try_into().ok(), remaining: times.remaining.try_into().ok() }
}
