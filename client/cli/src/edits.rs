//! Constructors for the edits and conditions of a change of durable values.

use quorate::v1::{self, value_condition::Condition, value_edit::Edit};

/// Returns the edit that sets a value.
pub fn put(path: impl Into<String>, value: impl Into<Vec<u8>>) -> v1::ValueEdit {
    v1::ValueEdit { path: path.into(), edit: Some(Edit::Put(value.into())) }
}

/// Returns the edit that sets a value, with a lease if there is one.
pub fn put_leased(path: String, value: impl Into<Vec<u8>>, lease: Option<u64>) -> v1::ValueEdit {
    let Some(lease_id) = lease else { return put(path, value) };
    v1::ValueEdit { path, edit: Some(Edit::PutLeased(v1::LeasedValue { value: value.into(), lease_id })) }
}

/// Returns the edit that deletes a value.
pub fn delete(path: impl Into<String>) -> v1::ValueEdit {
    v1::ValueEdit { path: path.into(), edit: Some(Edit::Delete(true)) }
}

/// Returns the condition that a value was last changed at a revision; 0 means that the value does not exist.
pub fn changed_at(path: &str, revision: u64) -> v1::ValueCondition {
    v1::ValueCondition { path: path.to_owned(), condition: Some(Condition::ModifiedRevision(revision)) }
}

/// Returns the condition that a name is held under a token, which is written EPOCH.COUNTER.
pub fn held_under(path: &str, token: &str) -> Result<v1::ValueCondition, String> {
    let parse = || {
        let (epoch, counter) = token.split_once('.')?;
        Some(v1::Token { epoch: epoch.parse().ok()?, counter: counter.parse().ok()? })
    };
    let token = parse().ok_or_else(|| format!("{token:?} is not a token such as 7.42"))?;
    Ok(v1::ValueCondition { path: path.to_owned(), condition: Some(Condition::HeldUnder(token)) })
}
