//! Checks of the fields of requests about values.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use quorate_agent_runtime::requests::Change;
use quorate_core::{
    access::{Need, Right},
    types::{Epoch, MAX_PATH_BYTES, Token},
    values::{Condition, Edit, INTERNAL_PREFIX, LeaseGrant, MAX_EDITS, MAX_VALUE_BYTES, PathRange},
};
use quorate_proto::v1::{self, value_condition, value_edit};

use crate::shared::{
    context::Caller,
    error::ApiError,
    request::{check_text, claimable_path, parse_duration},
};

const MAX_TTL: Duration = Duration::from_secs(365 * 24 * 3600);

/// Requires `root` for the cluster's own values. They hold the whole state of the cluster above, including its secrets.
pub fn check_reserved_path(caller: &Caller, path: &str) -> Result<(), ApiError> {
    if path.starts_with(INTERNAL_PREFIX) { caller.require(Need::Right(Right::Root)) } else { Ok(()) }
}

/// The conditions of a request.
pub struct Conditions {
    pub all: Vec<v1::ValueCondition>,
    /// The period that replaces each `older_than`.
    pub period: Option<prost_types::Duration>,
}

impl From<Vec<v1::ValueCondition>> for Conditions {
    fn from(all: Vec<v1::ValueCondition>) -> Self {
        Self { all, period: None }
    }
}

/// Adds conditions on values, and the names that must be held.
pub fn add_conditions(
    caller: &Caller,
    write: &mut Change,
    Conditions { all, period }: Conditions,
) -> Result<(), ApiError> {
    use value_condition::Condition as Kind;
    if all.len() > MAX_EDITS {
        return Err(ApiError::bad_request(
            "conditions",
            format!("has {} entries; at most {MAX_EDITS} are allowed", all.len()),
        ));
    }
    let period = period.map(|period| parse_duration("period", period)).transpose()?;
    if period.is_some() && !all.iter().any(|entry| matches!(entry.condition, Some(Kind::OlderThan(_)))) {
        return Err(ApiError::bad_request("period", "needs a condition with older_than"));
    }
    for v1::ValueCondition { path: text, condition } in all {
        let path = caller.readable_path("conditions.path", &text)?;
        if !matches!(condition, Some(Kind::HeldUnder(_))) {
            check_reserved_path(caller, &text)?;
        }
        match condition.ok_or_else(|| ApiError::bad_request("conditions.condition", "is missing"))? {
            Kind::OlderThan(age) => {
                write.change.conditions.push(Condition::OlderThan {
                    path,
                    age: parse_duration("conditions.older_than", age)?,
                    period,
                });
            }
            Kind::ModifiedRevision(revision) => write.change.conditions.push(Condition::Modified { path, revision }),
            Kind::HeldUnder(token) => {
                write.held.push((path, Token { epoch: Epoch(token.epoch), counter: token.counter }))
            }
        }
    }
    Ok(())
}

pub fn edits(all: Vec<v1::ValueEdit>) -> Result<Vec<Edit>, ApiError> {
    if all.is_empty() || all.len() > MAX_EDITS {
        return Err(ApiError::bad_request("edits", format!("has {} entries; 1 to {MAX_EDITS} are allowed", all.len())));
    }
    let mut paths = BTreeSet::new();
    let edit = |v1::ValueEdit { path: text, edit }| {
        let path = claimable_path("edits.path", &text)?;
        if !paths.insert(text) {
            return Err(ApiError::bad_request("edits.path", format!("{:?} appears twice", path.as_str())));
        }
        match edit {
            Some(value_edit::Edit::Put(value)) => {
                Ok(Edit { path, value: Some(check_content("edits.put", value)?), lease: 0 })
            }
            Some(value_edit::Edit::PutLeased(v1::LeasedValue { value, lease_id: lease })) => {
                Ok(Edit { path, value: Some(check_content("edits.put_leased.value", value)?), lease })
            }
            Some(value_edit::Edit::Delete(true)) => Ok(Edit { path, value: None, lease: 0 }),
            _ => Err(ApiError::bad_request("edits.edit", "must be put, or delete with true")),
        }
    };
    all.into_iter().map(edit).collect()
}

pub fn check_content(field: &'static str, value: Vec<u8>) -> Result<Arc<[u8]>, ApiError> {
    if value.len() > MAX_VALUE_BYTES {
        return Err(ApiError::bad_request(
            field,
            format!("has {} bytes; at most {MAX_VALUE_BYTES} are allowed", value.len()),
        ));
    }
    Ok(value.into())
}

pub fn range(caller: &Caller, prefix: String, start: String, end: String) -> Result<PathRange, ApiError> {
    let prefix = caller.readable_prefix("prefix", prefix)?;
    check_reserved_path(caller, &prefix)?;
    check_text("start_path", &start, MAX_PATH_BYTES)?;
    check_text("end_path", &end, MAX_PATH_BYTES)?;
    if !end.is_empty() && end < start {
        return Err(ApiError::bad_request("end_path", "comes before start_path"));
    }
    // All paths between two bounds share their prefix, which may be hidden.
    let shared: String = start.chars().zip(end.chars()).map_while(|(a, b)| (a == b).then_some(a)).collect();
    if shared.len() > prefix.len() {
        caller.readable_prefix("start_path", shared)?;
    }
    Ok(PathRange { prefix, start, end })
}

pub fn lease_grant(ttl: prost_types::Duration) -> Result<LeaseGrant, ApiError> {
    let ttl = parse_duration("ttl", ttl)?;
    if !(Duration::from_secs(1)..=MAX_TTL).contains(&ttl) {
        return Err(ApiError::bad_request("ttl", format!("is {ttl:?}; allowed is 1 s to 365 days")));
    }
    Ok(LeaseGrant { seed: uuid::Uuid::new_v4().as_u64_pair().1, ttl })
}

pub fn lease_id(id: u64) -> Result<u64, ApiError> {
    if id == 0 { Err(ApiError::bad_request("lease_id", "is missing")) } else { Ok(id) }
}
