//! Formats protobuf enums, durations, times and names as text.

use std::time::{Duration, SystemTime};

use prost_types::Timestamp;
use quorate::v1;

/// An enum of the schema whose names begin with the name of the enum.
pub trait ProtoEnum: TryFrom<i32> {
    /// Common prefix of all value names.
    const PREFIX: &'static str;

    /// Returns the name of the value in the schema.
    fn name(&self) -> &'static str;
}

macro_rules! named {
    ($($kind:ident $prefix:literal)*) => {
        $(impl ProtoEnum for v1::$kind {
            const PREFIX: &'static str = $prefix;

            fn name(&self) -> &'static str {
                self.as_str_name()
            }
        })*
    };
}

named! {
    ViewState "VIEW_STATE_"
    NodeState "NODE_STATE_"
    LinkState "LINK_STATE_"
    ChannelState "CHANNEL_STATE_"
    CauseKind "CAUSE_KIND_"
    SnapshotReason "SNAPSHOT_REASON_"
    QuorumReason "QUORUM_REASON_"
    VoterMode "VOTER_MODE_"
    NameKind "NAME_KIND_"
    NameMode "NAME_MODE_"
    EndReason "END_REASON_"
    AbsenceReason "ABSENCE_REASON_"
    BarrierStepKind "BARRIER_STEP_KIND_"
    ServiceIntent "SERVICE_INTENT_"
    ChangeKind "CHANGE_KIND_"
    RecoveryStage "RECOVERY_STAGE_"
    InstanceState "INSTANCE_STATE_"
    AccessMode "ACCESS_MODE_"
    SpaceAccess "SPACE_ACCESS_"
    Phase "PHASE_"
    FenceStage "FENCE_STAGE_"
    FenceCheckResult "FENCE_CHECK_RESULT_"
    FenceProofKind "FENCE_PROOF_KIND_"
    OutputStream "OUTPUT_STREAM_"
}

/// The name of an enum's value in lower case without the prefix; `unknown_7` for one this version does not know.
pub fn enum_name<E: ProtoEnum>(value: i32) -> String {
    match E::try_from(value) {
        Ok(known) => known.name().trim_start_matches(E::PREFIX).to_ascii_lowercase(),
        Err(_) => format!("unknown_{value}"),
    }
}

/// A duration as seconds; `None` for a negative one, which no agent sends.
pub fn seconds(duration: &prost_types::Duration) -> Option<f64> {
    Duration::try_from(*duration).ok().map(|duration| duration.as_secs_f64())
}

/// A time as RFC 3339 with milliseconds; `None` for one before 1970, which no agent sends.
pub fn rfc3339(timestamp: &Timestamp) -> Option<String> {
    let time = system_time(timestamp)?;
    Some(humantime::format_rfc3339_millis(time).to_string())
}

/// Converts a timestamp to a `SystemTime`.
pub fn system_time(timestamp: &Timestamp) -> Option<SystemTime> {
    SystemTime::try_from(*timestamp).ok().filter(|time| *time >= SystemTime::UNIX_EPOCH)
}

/// Formats a protobuf duration like [`short_duration`].
pub fn duration_text(duration: &prost_types::Duration) -> String {
    Duration::try_from(*duration).map_or_else(|_| "?".to_owned(), short_duration)
}

/// A duration as text, with as much detail as a reader needs.
pub fn short_duration(duration: Duration) -> String {
    let micros = duration.as_micros();
    let millis = duration.as_secs_f64() * 1e3;
    match micros {
        0..1000 => format!("{micros} us"),
        1000..10_000 => format!("{millis:.1} ms"),
        10_000..1_000_000 => format!("{millis:.0} ms"),
        1_000_000..60_000_000 => format!("{:.1} s", duration.as_secs_f64()),
        _ => humantime::format_duration(Duration::from_secs(duration.as_secs())).to_string(),
    }
}

/// A view id as text.
pub fn view_id(id: Option<&v1::ViewId>) -> String {
    id.map_or_else(|| "-".to_owned(), |id| format!("{}@{}", id.incarnation, escape(&id.controller)))
}

/// Escapes control characters, so that untrusted text is safe for a terminal and stays on one line.
pub fn escape(text: &str) -> String {
    let escape_char = |c: char| if c.is_control() { c.escape_default().to_string() } else { c.to_string() };
    text.chars().map(escape_char).collect()
}

/// Escapes each line of untrusted text for a terminal. TOML does not escape the control characters above 127.
pub fn escape_lines(text: &str) -> String {
    text.lines().map(|line| escape(line) + "\n").collect()
}

/// The text, or a dash when there is none.
pub fn or_dash(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { escape(text) }
}

/// Formats a time, or a dash when there is none.
pub fn time_or_dash(timestamp: Option<&Timestamp>) -> String {
    timestamp.and_then(rfc3339).unwrap_or_else(|| "-".to_owned())
}

/// Formats a duration, or a dash when there is none.
pub fn duration_or_dash(duration: Option<prost_types::Duration>) -> String {
    duration.as_ref().map_or_else(|| "-".to_owned(), duration_text)
}

/// Formats a count with its noun, as in "1 member" or "2 members".
pub fn plural(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

/// Joins names, as in "n1, n2 and n3".
pub fn join_names(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Formats a number of repetitions, as in "once" or "3 times".
pub fn times(number: u32) -> String {
    if number == 1 { "once".to_owned() } else { format!("{number} times") }
}

/// Returns the line number, from 1, of a byte offset in a text.
pub fn line_number(text: &str, offset: usize) -> usize {
    let before = text.as_bytes().get(..offset).unwrap_or(text.as_bytes());
    before.iter().filter(|byte| **byte == b'\n').count() + 1
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn enum_names_are_lower_case_without_prefix() {
        assert_eq!(enum_name::<v1::ViewState>(v1::ViewState::Stable.into()), "stable");
        assert_eq!(enum_name::<v1::SnapshotReason>(v1::SnapshotReason::HistoryDropped.into()), "history_dropped");
        assert_eq!(enum_name::<v1::LinkState>(77), "unknown_77");
    }

    #[test]
    fn durations_get_the_unit_that_fits() {
        for (micros, expected) in [
            (0, "0 us"),
            (420, "420 us"),
            (3_240, "3.2 ms"),
            (52_000, "52 ms"),
            (1_250_000, "1.2 s"),
            (3_725_000_000, "1h 2m 5s"),
        ] {
            assert_eq!(short_duration(Duration::from_micros(micros)), expected);
        }
        assert_eq!(duration_text(&prost_types::Duration { seconds: -1, nanos: 0 }), "?");
    }

    #[test]
    fn times_are_rfc_3339() {
        let noon = Timestamp { seconds: 1_795_348_800, nanos: 250_000_000 };
        assert_eq!(rfc3339(&noon).unwrap(), "2026-11-22T12:00:00.250Z");
        assert_eq!(rfc3339(&Timestamp { seconds: -1, nanos: 0 }), None);
        assert_eq!(seconds(&prost_types::Duration { seconds: 1, nanos: 500_000_000 }), Some(1.5));
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape("a\u{1b}[2Jb\nc"), "a\\u{1b}[2Jb\\nc");
        assert_eq!(or_dash(""), "-");
        assert_eq!(view_id(None), "-");
        assert_eq!(
            (join_names(&["n1"]), join_names(&["n1", "n2", "n3"])),
            ("n1".to_owned(), "n1, n2 and n3".to_owned())
        );
        assert_eq!((plural(1, "member"), plural(3, "member")), ("1 member".to_owned(), "3 members".to_owned()));
    }
}
