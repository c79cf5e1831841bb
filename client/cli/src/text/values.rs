//! Text output for durable values.

use std::time::SystemTime;

use quorate::v1;

use super::coordination::{gap, value as value_text};
use crate::formatting::{duration_text, escape, plural, rfc3339, short_duration, system_time};
use crate::output::{Paint, Tone};

/// Formats values, one per row.
pub fn values<'a>(values: impl IntoIterator<Item = &'a v1::Value>, paint: Paint) -> String {
    let rows = values.into_iter().map(|value| {
        let modified = value.modified_time.as_ref().and_then(rfc3339).unwrap_or_default();
        let size = value.value.len().to_string();
        [value.path.clone(), value.modified_revision.to_string(), modified, size, value_text(&value.value)]
    });
    paint.plain_table(["PATH", "REVISION", "CHANGED", "BYTES", "VALUE"], rows)
}

/// The values at the start of a watch, or after a gap in it.
pub fn snapshot(snapshot: &v1::ValueSnapshot, paint: Paint) -> String {
    let gap = gap(snapshot.reason, "values").filter(|_| snapshot.first);
    gap.into_iter().chain(snapshot.values.iter().map(|value| put(value, None, paint))).collect()
}

/// Formats the event for a value that was set.
pub fn put(value: &v1::Value, previous: Option<&v1::Value>, paint: Paint) -> String {
    let action = paint.text("set    ", Tone::Good);
    let (path, revision) = (paint.bold(escape(&value.path)), value.modified_revision);
    format!("{action}  {path}  revision {revision}, value {}{}\n", value_text(&value.value), previous_suffix(previous))
}

/// Formats the event for a value that was deleted.
pub fn deleted(deleted: &v1::ValueDeleted, previous: Option<&v1::Value>, paint: Paint) -> String {
    let action = paint.text("deleted", Tone::Warning);
    format!(
        "{action}  {}  revision {}{}\n",
        paint.bold(escape(&deleted.path)),
        deleted.revision,
        previous_suffix(previous)
    )
}

fn previous_suffix(previous: Option<&v1::Value>) -> String {
    previous.map(|value| format!(", was {}", value_text(&value.value))).unwrap_or_default()
}

/// Formats paths, one per line.
pub fn paths(values: &[v1::Value]) -> String {
    values.iter().map(|value| escape(&value.path) + "\n").collect()
}

/// The result of a change.
pub fn change_summary(values: u32, revision: u64, lease_id: Option<u64>) -> String {
    let lease = lease_id.map(|id| format!(", with lease {id}")).unwrap_or_default();
    match values {
        0 => "nothing had to be changed".to_owned(),
        _ => format!("{} changed at revision {revision}{lease}", plural(values as usize, "value")),
    }
}

/// A lease with its times.
pub fn lease(lease: &v1::ValueLease) -> String {
    let [remaining, ttl] = [lease.remaining, lease.ttl].map(|time| duration_text(&time.unwrap_or_default()));
    format!("lease {} expires in {remaining}; its time to live is {ttl}", lease.id)
}

/// Explains why a job is skipped.
pub fn skip_reason(name: &str, record: Option<&v1::Value>) -> String {
    let last_run = record.and_then(|value| value.modified_time.as_ref()).and_then(system_time);
    let ago = last_run.and_then(|last_run| SystemTime::now().duration_since(last_run).ok());
    let owner = record.map(|value| escape(&String::from_utf8_lossy(&value.value))).unwrap_or_default();
    match ago {
        Some(ago) => format!("'{name}' was run {} ago by {owner}\n", short_duration(ago)),
        None => format!("'{name}' was run in this period by {owner}\n"),
    }
}
