//! Pacemaker's notations for booleans, scores, times and roles.

pub use quorate_text::pacemaker::duration;

use crate::tree::Mark;

/// The score that means "must". Its negative means "must not".
pub const INFINITY: i64 = 1_000_000;

pub fn boolean(text: &str) -> Option<bool> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" | "1" => Some(true),
        "false" | "no" | "off" | "n" | "0" => Some(false),
        _ => None,
    }
}

pub fn score(text: &str) -> Option<i64> {
    match text.trim().to_ascii_uppercase().as_str() {
        "INFINITY" | "+INFINITY" => Some(INFINITY),
        "-INFINITY" => Some(-INFINITY),
        number => number.parse::<i64>().ok().map(|score| score.clamp(-INFINITY, INFINITY)),
    }
}

/// Adds two scores. "Must not" wins over "must", and that over all numbers.
pub fn add_scores(left: i64, right: i64) -> i64 {
    match (left.min(right), left.max(right)) {
        (low, _) if low == -INFINITY => low,
        (_, INFINITY) => INFINITY,
        _ => (left + right).clamp(-INFINITY, INFINITY),
    }
}

/// Parses a version such as `1.10`. Zeros at its end make no difference.
pub fn version(text: &str) -> Option<Vec<u64>> {
    let mut parts: Vec<u64> = text.split('.').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    parts.truncate(parts.iter().rposition(|part| *part != 0).map_or(0, |last| last + 1));
    Some(parts)
}

/// The role of a resource.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Started,
    Stopped,
    Promoted,
    Unpromoted,
}

pub fn role(text: &str) -> Option<Role> {
    match text.trim().to_ascii_lowercase().as_str() {
        "started" => Some(Role::Started),
        "stopped" => Some(Role::Stopped),
        "promoted" | "master" => Some(Role::Promoted),
        "unpromoted" | "slave" => Some(Role::Unpromoted),
        _ => None,
    }
}

/// Refuses a part whose value cannot be read.
pub fn refuse_value(mark: &Mark) {
    mark.refuse("the value is invalid, or outside of Quorate's range");
}
