//! Reads the output of systemd units from the journal. It uses `journalctl`, because the file format is internal to
//! systemd.

use std::{
    process::{Command, Stdio},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use quorate_processes::output::{Line, Source};
use serde::Deserialize;
use serde_json::Value;

/// Maximum number of lines after a cursor. The rest comes with the next response.
const MAX_LINES: usize = 1000;

/// The relevant fields of a journal entry.
#[derive(Deserialize)]
struct Entry {
    #[serde(rename = "__CURSOR")]
    cursor: String,
    #[serde(rename = "__REALTIME_TIMESTAMP")]
    micros: String,
    #[serde(rename = "MESSAGE", default)]
    message: Value,
}

/// Returns the last lines of a unit, or the lines after a cursor, and the next cursor. If the journal cannot be read, a
/// single line says why.
pub(super) fn read(unit: &str, is_user_unit: bool, after: Option<&str>, lines: usize) -> (Vec<Line>, String) {
    let (now, after) = (SystemTime::now(), after.filter(|after| !after.is_empty()));
    let mut command = Command::new("journalctl");
    command.args(["--quiet", "--no-pager", "--output=json", "--output-fields=MESSAGE"]).stdin(Stdio::null());
    command.args(is_user_unit.then_some("--user")).arg(format!("--unit={unit}"));
    match after {
        Some(after) if after.starts_with('@') => command.arg(format!("--since={after}")),
        Some(after) => command.arg(format!("--after-cursor={after}")),
        None => command.arg(format!("--lines={lines}")),
    };
    let output = match command.output() {
        Ok(output) if output.status.success() => output,
        Ok(output) => return (vec![error_line(&String::from_utf8_lossy(&output.stderr), now)], String::new()),
        Err(error) => return (vec![error_line(&error.to_string(), now)], String::new()),
    };
    let text = String::from_utf8_lossy(&output.stdout);
    let entries = text.lines().filter_map(|line| serde_json::from_str::<Entry>(line).ok());
    let mut next = after.map_or_else(|| format_since(now), str::to_owned);
    let line = |entry: Entry| {
        next = entry.cursor;
        let at = UNIX_EPOCH + Duration::from_micros(entry.micros.parse().unwrap_or_default());
        Line { time: at, source: Source::Stdout, text: message(entry.message) }
    };
    let lines = entries.take(MAX_LINES.max(lines)).map(line).collect();
    (lines, next)
}

fn error_line(reason: &str, at: SystemTime) -> Line {
    Line {
        time: at,
        source: Source::Runner,
        text: format!("the journal cannot be read by journalctl: {}", reason.trim()),
    }
}

/// Formats a time for journalctl.
fn format_since(at: SystemTime) -> String {
    let at = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("@{}.{:06}", at.as_secs(), at.subsec_micros())
}

/// Converts a message to text. A message that is not UTF-8 comes as an array of bytes.
fn message(message: Value) -> String {
    match message {
        Value::String(text) => text,
        Value::Array(bytes) => {
            let bytes: Vec<u8> =
                bytes.iter().filter_map(Value::as_u64).filter_map(|byte| byte.try_into().ok()).collect();
            String::from_utf8_lossy(&bytes).into_owned()
        }
        _ => String::new(),
    }
}
