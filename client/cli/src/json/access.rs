//! JSON output for callers, access rules, keys and refusals.

use quorate::v1;
use serde_json::{Value, json};

use super::common::some_text;
use crate::rules::Rules;
use crate::words::{time, word};

/// Returns the caller as JSON; null if there is no caller.
pub fn caller(caller: Option<&v1::Caller>) -> Value {
    caller.map_or(Value::Null, |v1::Caller { account, credential, address, node_name }| {
        json!({ "account": account, "credential": some_text(credential), "address": address, "node_name": node_name })
    })
}

/// `access whoami`.
pub fn whoami(answer: &v1::GetCallerResponse) -> Value {
    json!({
        "caller": caller(answer.caller.as_ref()),
        "shows": answer.shows,
        "groups": answer.groups,
        "may": answer.may,
        "expire_time": answer.expire_time.as_ref().and_then(time),
        "mode": word::<v1::AccessMode>(answer.mode),
    })
}

/// Output of the commands that change the access mode.
pub fn mode(revision: u64, mode: i32, trial_end: Option<&prost_types::Timestamp>) -> Value {
    json!({ "revision": revision, "mode": word::<v1::AccessMode>(mode), "trial_end_time": trial_end.and_then(time) })
}

/// `access`, `access rules` and `access key list`.
pub fn state(answer: &v1::GetAccessResponse) -> Value {
    let mut all = mode(answer.revision, answer.mode, answer.trial_end_time.as_ref());
    all["rules"] = json!(answer.rules.clone().map(Rules::from));
    all["keys"] = answer.keys.iter().map(key).collect();
    all
}

/// A key without its secret.
pub fn key(key: &v1::AccessKey) -> Value {
    json!({ "key_id": key.key_id, "account": key.account, "expire_time": key.expire_time.as_ref().and_then(time) })
}

/// `access report`.
pub fn report(answer: &v1::GetAccessReportResponse) -> Value {
    let refused = answer.refused.iter().map(|calls| {
        json!({
            "caller": caller(calls.caller.as_ref()),
            "method": calls.method,
            "lacks": calls.lacks,
            "count": calls.count,
            "last_time": calls.last_time.as_ref().and_then(time),
        })
    });
    json!({
        "refused": refused.collect::<Value>(),
        "draft": answer.draft.clone().map(Rules::from),
        "since_time": answer.since_time.as_ref().and_then(time),
        "silent_nodes": answer.silent_nodes,
        "truncated": answer.truncated,
    })
}
