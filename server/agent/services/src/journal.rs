//! Reads the output of systemd units from the journal. It uses `journalctl`, because the file format is internal to
//! systemd.

use std::{
    collections::VecDeque,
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

/// Returns the last lines of a unit, or the lines after a cursor, and the next cursor. Their texts have about
/// `max_bytes` at most. If the journal cannot be read, a single line says why.
pub(super) fn read(
    unit: &str,
    is_user_unit: bool,
    after: Option<&str>,
    (lines, max_bytes): (usize, u64),
) -> (Vec<Line>, String) {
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
    let (lines, cursor) = select(entries.take(MAX_LINES.max(lines)), after.is_none(), max_bytes);
    (lines, cursor.unwrap_or_else(|| after.map_or_else(|| format_since(now), str::to_owned)))
}

/// Returns the first lines that fit, or the last ones for a tail, and the cursor after them.
fn select(entries: impl Iterator<Item = Entry>, is_tail: bool, max_bytes: u64) -> (Vec<Line>, Option<String>) {
    let (mut lines, mut cursor, mut bytes) = (VecDeque::new(), None, 0);
    for entry in entries {
        let time = UNIX_EPOCH + Duration::from_micros(entry.micros.parse().unwrap_or_default());
        let text = message(entry.message);
        bytes += text.len() as u64;
        if !is_tail && bytes > max_bytes && !lines.is_empty() {
            break;
        }
        while bytes > max_bytes
            && let Some(Line { text, .. }) = lines.pop_front()
        {
            bytes -= text.len() as u64;
        }
        lines.push_back(Line { time, source: Source::Stdout, text });
        cursor = Some(entry.cursor);
    }
    (lines.into(), cursor)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_fit_their_limit_and_the_cursor_skips_none() {
        let selected = |is_tail, max_bytes| {
            let entry = |text: &str| Entry { cursor: text.into(), micros: "1".into(), message: text.into() };
            let (lines, cursor) = select(["aa", "bb", "cc"].into_iter().map(entry), is_tail, max_bytes);
            lines.into_iter().map(|line| line.text).chain(cursor).collect::<Vec<_>>()
        };
        assert_eq!(selected(false, 5), ["aa", "bb", "bb"]);
        assert_eq!(selected(false, 1), ["aa", "aa"]);
        assert_eq!(selected(true, 5), ["bb", "cc", "cc"]);
    }
}
