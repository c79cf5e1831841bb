//! JSON output for callers, access rules, keys and refusals.

use quorate::v1;
use serde_json::{Value, json};

use super::common::non_empty;
use crate::formatting::{enum_name, rfc3339};
use crate::rules::Rules;

/// Returns the caller as JSON; null if there is no caller.
pub fn caller(caller: Option<&v1::Caller>) -> Value {
    caller.map_or(Value::Null, |v1::Caller { account, credential, address, node_name }| {
        json!({ "account": account, "credential": non_empty(credential), "address": address, "node_name": node_name })
    })
}

/// `access whoami`.
pub fn whoami(response: &v1::GetCallerResponse) -> Value {
    json!({
        "caller": caller(response.caller.as_ref()),
        "shows": response.shows,
        "groups": response.groups,
        "may": response.may,
        "expire_time": response.expire_time.as_ref().and_then(rfc3339),
        "mode": enum_name::<v1::AccessMode>(response.mode),
    })
}

/// Output of the commands that change the access mode.
pub fn mode(revision: u64, mode: i32) -> Value {
    json!({ "revision": revision, "mode": enum_name::<v1::AccessMode>(mode), "trial_end_time": null })
}

/// `access`, `access rules` and `access key list`.
pub fn state(response: &v1::GetAccessResponse) -> Value {
    let mut json = mode(response.revision, response.mode);
    json["rules"] = json!(response.rules.clone().map(Rules::from));
    json["keys"] = response.keys.iter().map(key).collect();
    json
}

/// A key without its secret.
pub fn key(key: &v1::AccessKey) -> Value {
    json!({
        "key_id": key.key_id,
        "account": key.account,
        "expire_time": key.expire_time.as_ref().and_then(rfc3339),
        "disabled": key.disabled,
    })
}

/// `access report`.
pub fn report(response: &v1::GetAccessReportResponse) -> Value {
    let refusals = response.refused.iter().map(|calls| {
        json!({
            "caller": caller(calls.caller.as_ref()),
            "method": calls.method,
            "lacks": calls.lacks,
            "count": calls.count,
            "last_time": calls.last_time.as_ref().and_then(rfc3339),
        })
    });
    json!({
        "refused": refusals.collect::<Value>(),
        "draft": response.draft.clone().map(Rules::from),
        "since_time": response.since_time.as_ref().and_then(rfc3339),
        "silent_nodes": response.silent_nodes,
        "truncated": response.truncated,
    })
}
