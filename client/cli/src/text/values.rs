//! Text output for durable values.

use std::time::SystemTime;

use quorate::v1;

use super::coordination::{gap, value as shown};
use crate::output::{Paint, Tone};
use crate::words::{clean, count, short, short_duration, system_time, time};

/// Formats values, one per row.
pub fn values<'a>(values: impl IntoIterator<Item = &'a v1::Value>, paint: Paint) -> String {
    let rows = values.into_iter().map(|value| {
        let modified = value.modified_time.as_ref().and_then(time).unwrap_or_default();
        let size = value.value.len().to_string();
        [value.path.clone(), value.modified_revision.to_string(), modified, size, shown(&value.value)]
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
    let what = paint.text("set    ", Tone::Good);
    let (path, revision) = (paint.bold(clean(&value.path)), value.modified_revision);
    format!("{what}  {path}  revision {revision}, value {}{}\n", shown(&value.value), replaced(previous))
}

/// Formats the event for a value that was deleted.
pub fn deleted(deleted: &v1::ValueDeleted, previous: Option<&v1::Value>, paint: Paint) -> String {
    let what = paint.text("deleted", Tone::Middling);
    format!("{what}  {}  revision {}{}\n", paint.bold(clean(&deleted.path)), deleted.revision, replaced(previous))
}

fn replaced(previous: Option<&v1::Value>) -> String {
    previous.map(|value| format!(", was {}", shown(&value.value))).unwrap_or_default()
}

/// Formats paths, one per line.
pub fn paths(values: &[v1::Value]) -> String {
    values.iter().map(|value| clean(&value.path) + "\n").collect()
}

/// The result of a change.
pub fn changed(values: u32, revision: u64, lease_id: Option<u64>) -> String {
    let lease = lease_id.map(|id| format!(", with lease {id}")).unwrap_or_default();
    match values {
        0 => "nothing had to be changed".to_owned(),
        _ => format!("{} changed at revision {revision}{lease}", count(values as usize, "value")),
    }
}

/// A lease with its times.
pub fn lease(lease: &v1::ValueLease) -> String {
    let [remaining, ttl] = [lease.remaining, lease.ttl].map(|time| short(&time.unwrap_or_default()));
    format!("lease {} expires in {remaining}; its time to live is {ttl}", lease.id)
}

/// Explains why a job is skipped.
pub fn ran_before(name: &str, before: Option<&v1::Value>) -> String {
    let when = before.and_then(|value| value.modified_time.as_ref()).and_then(system_time);
    let ago = when.and_then(|when| SystemTime::now().duration_since(when).ok());
    let who = before.map(|value| clean(&String::from_utf8_lossy(&value.value))).unwrap_or_default();
    match ago {
        Some(ago) => format!("'{name}' was run {} ago by {who}\n", short_duration(ago)),
        None => format!("'{name}' was run in this period by {who}\n"),
    }
}
