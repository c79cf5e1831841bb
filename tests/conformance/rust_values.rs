//! Steps of the Rust driver with durable values and leases.

use quorate::{
    Client, ReadOptions, ValueRange, ValueWatchOptions,
    v1::{self, value_condition::Condition, value_edit::Edit, watch_values_response::Message},
};
use serde_json::{Value, json};

use crate::{Args, Failure, flag, number, seconds, text, value};

/// Changes values. `held` is the token of the lock that the step names. The last arm is the operation `first`.
pub async fn change(client: &Client, args: &Args, held: Option<v1::Token>) -> Result<Value, Failure> {
    let path = text(args, "path");
    Ok(match text(args, "op").as_str() {
        "put" => {
            let unchanged = number(args, "revision").map(|at| condition(&path, Condition::ModifiedRevision(at)));
            let fence = held.map(|token| condition(&text(args, "lock"), Condition::HeldUnder(token)));
            let request = v1::PutValueRequest {
                path,
                value: value(args),
                conditions: unchanged.into_iter().chain(fence).collect(),
                lease_id: lease_id(args),
                ttl: seconds(args, "ttl").and_then(|ttl| ttl.try_into().ok()),
                ..<_>::default()
            };
            let response = client.put_value_with(request).await?;
            json!({"revision": response.modified_revision, "lease": response.lease_id})
        }
        "delete" => json!({"deleted": client.delete_value(&path).await?.deleted}),
        "delete_prefix" => {
            let response = client.delete_values(&range(args), Vec::new()).await?;
            json!({"revision": response.revision, "deleted": response.deleted})
        }
        "change" => {
            let response = client.change_values(transaction(args)).await?;
            json!({"revision": response.revision, "changed": response.changed})
        }
        _ => {
            let period = seconds(args, "period").unwrap_or_default();
            json!({"first": client.first_in_period(&path, period, &text(args, "who")).await?})
        }
    })
}

pub async fn read(client: &Client, args: &Args) -> Result<Value, Failure> {
    let options = ReadOptions::new().revision(number(args, "at_revision").unwrap_or_default());
    let options = if args.contains_key("local") { options.local(true) } else { options };
    Ok(match text(args, "op").as_str() {
        "value" => match client.value_with(&text(args, "path"), options).await?.value {
            Some(stored) => value_json(&stored),
            None => json!({"value": null, "revision": 0, "lease": 0}),
        },
        "values" => {
            let values = client.values_in(&range(args), options).await?.values;
            let path = |value: Option<&v1::Value>| value.map(|value| value.path.clone());
            json!({"count": values.len(), "first": path(values.first()), "last": path(values.last())})
        }
        _ => json!({"count": client.count_values(&range(args), options).await?.count}), // `count`
    })
}

pub async fn lease(client: &Client, args: &Args) -> Result<Value, Failure> {
    let lease = match text(args, "op").as_str() {
        "grant_lease" => client.grant_lease(seconds(args, "ttl").unwrap_or_default()).await?.lease,
        "renew_lease" => client.renew_lease(lease_id(args)).await?.lease,
        "lease" => client.lease(lease_id(args)).await?.lease,
        _ => return Ok(json!({"deleted": client.revoke_lease(lease_id(args)).await?.deleted})), // `revoke_lease`
    };
    let v1::ValueLease { id, ttl, remaining } = lease.unwrap_or_default();
    Ok(
        json!({"lease": id, "ttl": ttl.map(|duration| duration.seconds), "remaining": remaining.map(|duration| duration.seconds)}),
    )
}

pub fn watch_options(args: &Args) -> ValueWatchOptions {
    ValueWatchOptions::new(text(args, "path"))
        .cursor(text(args, "cursor"))
        .exact(flag(args, "exact"))
        .with_previous(flag(args, "with_previous"))
        .after_revision(number(args, "after_revision").unwrap_or_default())
}

/// Returns the answer of `next`.
pub fn watch_event_json(response: &v1::WatchValuesResponse) -> Value {
    let (kind, mut fields) = match &response.message {
        None => return json!({"kind": null}),
        Some(Message::Bookmark(_)) => ("bookmark", json!({})),
        Some(Message::Snapshot(snapshot)) => {
            let paths: Vec<_> = snapshot.values.iter().map(|value| &value.path).collect();
            let reason = snapshot.reason().as_str_name();
            ("snapshot", json!({"reason": reason, "paths": paths, "first": snapshot.first, "more": snapshot.more}))
        }
        Some(Message::Put(put)) => ("put", value_json(put)),
        Some(Message::Deleted(deleted)) => ("deleted", json!({"path": deleted.path, "revision": deleted.revision})),
    };
    fields["kind"] = kind.into();
    fields["previous"] = response.previous.as_ref().map(|value| value_json(value)["value"].take()).into();
    fields
}

fn value_json(v1::Value { path, value, modified_revision, lease_id, .. }: &v1::Value) -> Value {
    let text = (value.len() <= 256).then(|| String::from_utf8_lossy(value));
    json!({"path": path, "value": text, "size": value.len(), "revision": modified_revision, "lease": lease_id})
}

fn transaction(args: &Args) -> v1::ChangeValuesRequest {
    let map = |name| args.get(name).and_then(Value::as_object).into_iter().flatten();
    let put = map("put").map(|(path, value)| {
        let value = value.as_str().unwrap_or_default().into();
        let edit = match lease_id(args) {
            0 => Edit::Put(value),
            lease_id => Edit::PutLeased(v1::LeasedValue { value, lease_id }),
        };
        v1::ValueEdit { path: path.clone(), edit: Some(edit) }
    });
    let paths = args.get("delete").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    let deleted = paths.map(|path| v1::ValueEdit { path: path.to_owned(), edit: Some(Edit::Delete(true)) });
    let conditions =
        map("revisions").map(|(path, at)| condition(path, Condition::ModifiedRevision(at.as_u64().unwrap_or(0))));
    v1::ChangeValuesRequest { conditions: conditions.collect(), edits: put.chain(deleted).collect(), ..<_>::default() }
}

fn condition(path: &str, condition: Condition) -> v1::ValueCondition {
    v1::ValueCondition { path: path.to_owned(), condition: Some(condition) }
}

fn range(args: &Args) -> ValueRange {
    let range = if flag(args, "all") { ValueRange::all() } else { ValueRange::prefix(text(args, "prefix")) };
    range.start(text(args, "start")).end(text(args, "end_before"))
}

fn lease_id(args: &Args) -> u64 {
    number(args, "lease").unwrap_or_default()
}
