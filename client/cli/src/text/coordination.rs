//! Text output for sessions, names, locks, elections and barriers.

use quorate::v1::{self, SnapshotReason, name_change, session_change::Change};

use crate::formatting::{duration_or_dash, duration_text, enum_name, escape, or_dash, plural};
use crate::output::{Paint, Tone};

/// Maximum number of characters of a value in a table.
const MAX_VALUE_CHARS: usize = 40;
/// Maximum number of a session's paths in a sentence.
const MAX_PATHS: usize = 5;
/// Maximum number of absent participants in a sentence.
const MAX_ABSENT: usize = 10;

/// Explanation for a lock that has no holder but is unavailable.
const RESERVED_TEXT: &str = "reserved because its former holder may still be running";

/// A fencing token.
pub fn token(token: Option<&v1::Token>) -> String {
    token.map_or_else(|| "-".to_owned(), |token| format!("{}.{}", token.epoch, token.counter))
}

/// Formats a value on one line: as text if possible, and truncated if long.
pub fn value(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if text.chars().count() > MAX_VALUE_CHARS => {
            format!("{}...", escape(&text.chars().take(MAX_VALUE_CHARS).collect::<String>()))
        }
        Ok(text) => or_dash(text),
        Err(_) => plural(bytes.len(), "byte"),
    }
}

/// Formats bindings, one per row.
pub fn bindings<'a>(bindings: impl IntoIterator<Item = &'a v1::Binding>, paint: Paint) -> String {
    let rows = bindings.into_iter().map(|binding| {
        [
            binding.path.clone(),
            enum_name::<v1::NameKind>(binding.kind),
            enum_name::<v1::NameMode>(binding.mode),
            binding.session_id.clone(),
            or_dash(&binding.session_label),
            token(binding.token.as_ref()),
            value(&binding.value),
        ]
    });
    paint.plain_table(["PATH", "KIND", "MODE", "SESSION", "LABEL", "TOKEN", "VALUE"], rows)
}

/// Describes a session briefly: its id, its label, and what it holds.
pub fn session(session: &v1::Session) -> String {
    let label = if session.label.is_empty() { String::new() } else { format!(" ({})", escape(&session.label)) };
    let held = [session.paths.as_slice(), &session.barrier_paths].concat();
    let more = held.len().saturating_sub(MAX_PATHS);
    let first = escape(&held[..held.len() - more].join(", "));
    let holds = match (held.is_empty(), more) {
        (true, _) => String::new(),
        (false, 0) => format!(", which holds {first}"),
        (false, more) => format!(", which holds {first} and {more} more"),
    };
    format!("session {}{label}{holds}", escape(&session.session_id))
}

/// Explains why a lock without a holder is unavailable.
fn reserved_text(remaining: Option<&prost_types::Duration>) -> String {
    remaining.map_or_else(
        || RESERVED_TEXT.to_owned(),
        |remaining| format!("{RESERVED_TEXT}; free in {}", duration_text(remaining)),
    )
}

/// Formats a lock with its holders and waiters.
pub fn lock(response: &v1::GetLockResponse, paint: Paint) -> String {
    let mut text = match (response.holders.is_empty(), response.delayed) {
        (true, true) => format!("not held; {}\n", reserved_text(response.reserved_for.as_ref())),
        (true, false) => "not held\n".to_owned(),
        (false, _) => bindings(&response.holders, paint),
    };
    if response.limit > 0 {
        text.push_str(&format!("{} of {} places are taken\n", response.holder_count, response.limit));
    }
    if response.waiting > 0 {
        let more = if response.waiting as usize > response.waiting_session_ids.len() { ", ..." } else { "" };
        let first = response.waiting_session_ids.join(", ");
        text.push_str(&format!("{} waiting: {}{more}\n", response.waiting, escape(&first)));
    }
    text
}

/// Explains why a lock cannot be granted yet.
pub fn lock_wait_reason(response: &v1::GetLockResponse) -> String {
    let holder = |binding: &v1::Binding| match binding.session_label.as_str() {
        "" => binding.session_id.clone(),
        label => format!("{} ({label})", binding.session_id),
    };
    let first: Vec<_> = response.holders.iter().take(3).map(holder).collect();
    let first = escape(&first.join(", "));
    let mut text = match (response.holders.len(), response.delayed) {
        (0, true) => reserved_text(response.reserved_for.as_ref()),
        (0, false) => "not held at the moment".to_owned(),
        (1..=3, _) => format!("held by session {first}"),
        _ => format!("held by session {first} and {} more", response.holder_count.saturating_sub(3)),
    };
    if response.waiting > 1 {
        text.push_str(&format!(", {} in the queue", response.waiting));
    }
    text
}

/// The leader of an election.
pub fn leader(leader: Option<&v1::Binding>) -> String {
    let Some(leader) = leader else { return "no leader\n".to_owned() };
    let (token, value) = (token(leader.token.as_ref()), value(&leader.value));
    format!("session {} leads, token {token}, value {value}\n", escape(&leader.session_id))
}

/// A change of a name.
pub fn binding_change(binding: &v1::Binding, unbound: Option<&str>, paint: Paint) -> String {
    let (action, tone) = match unbound {
        None => ("bound  ", Tone::Good),
        Some(_) => ("unbound", Tone::Warning),
    };
    let reason = unbound.map(|reason| format!(" ({reason})")).unwrap_or_default();
    format!(
        "{}  {}  {} of session {}, token {}, value {}{reason}",
        paint.text(action, tone),
        paint.bold(escape(&binding.path)),
        enum_name::<v1::NameKind>(binding.kind),
        escape(&binding.session_id),
        token(binding.token.as_ref()),
        value(&binding.value),
    )
}

/// Returns a line about changes that are missing before a snapshot; none if the snapshot has another reason.
pub fn gap(reason: i32, subject: &str) -> Option<String> {
    let is_gap = matches!(
        SnapshotReason::try_from(reason),
        Ok(SnapshotReason::Lagged | SnapshotReason::HistoryDropped | SnapshotReason::AccessChanged)
    );
    let reason = enum_name::<SnapshotReason>(reason);
    is_gap.then(|| format!("-- changes are missing here ({reason}); the current {subject} are:\n"))
}

/// The bindings at the start of a watch, or after a gap in it.
pub fn snapshot(snapshot: &v1::NameSnapshot, paint: Paint) -> String {
    let gap = gap(snapshot.reason, "bindings");
    gap.into_iter().chain(snapshot.bindings.iter().map(|bound| binding_change(bound, None, paint) + "\n")).collect()
}

/// An event of a name.
pub fn name_change(event: &v1::NameChange, paint: Paint) -> String {
    match &event.change {
        Some(name_change::Change::Bound(binding)) => binding_change(binding, None, paint),
        Some(name_change::Change::Unbound(unbound)) => {
            let (binding, reason) =
                (unbound.binding.clone().unwrap_or_default(), enum_name::<v1::EndReason>(unbound.reason));
            binding_change(&binding, Some(&reason), paint)
        }
        None => "a change of a name that this version does not know".to_owned(),
    }
}

/// An event of a session.
pub fn session_change(event: &v1::SessionChange, paint: Paint) -> String {
    match &event.change {
        Some(Change::Opened(session)) => format!(
            "{}  session {}  label {}, through {}",
            paint.text("opened", Tone::Good),
            escape(&session.session_id),
            or_dash(&session.label),
            escape(&session.node_name)
        ),
        Some(Change::Ended(ended)) => format!(
            "{}  session {}  label {} ({})",
            paint.text("ended", Tone::Warning),
            escape(&ended.session_id),
            or_dash(&ended.label),
            enum_name::<v1::EndReason>(ended.reason)
        ),
        None => "a change of a session that this version does not know".to_owned(),
    }
}

/// An event of a barrier.
pub fn barrier_step(step: &v1::BarrierStep, paint: Paint) -> String {
    let kind = enum_name::<v1::BarrierStepKind>(step.kind);
    let tone = if step.kind() == v1::BarrierStepKind::Broken { Tone::Bad } else { Tone::Plain };
    let session =
        if step.session_id.is_empty() { String::new() } else { format!("  session {}", escape(&step.session_id)) };
    let reason = if step.broken.is_empty() { String::new() } else { format!(": {}", escape(&step.broken)) };
    let path = paint.bold(escape(&step.path));
    format!("barrier {}  {path}, generation {}{session}{reason}", paint.text(kind, tone), step.generation)
}

/// Formats sessions, one per row.
pub fn sessions(response: &v1::ListSessionsResponse, paint: Paint) -> String {
    let rows = response.sessions.iter().map(|session| {
        [
            session.session_id.clone(),
            or_dash(&session.account),
            or_dash(&session.label),
            or_dash(&session.group),
            session.node_name.clone(),
            duration_or_dash(session.ttl),
            duration_or_dash(session.left),
            or_dash(&session.paths.join(", ")),
            or_dash(&session.barrier_paths.join(", ")),
        ]
    });
    paint.plain_table(["SESSION", "ACCOUNT", "LABEL", "GROUP", "NODE", "TTL", "LEFT", "NAMES", "BARRIERS"], rows)
}

/// Formats barriers, one per row.
pub fn barriers<'a>(barriers: impl IntoIterator<Item = &'a v1::Barrier>, paint: Paint) -> String {
    let rows = barriers.into_iter().map(|barrier| {
        let phase = match (barrier.inside, barrier.open) {
            (true, _) => "inside",
            (false, true) => "open",
            (false, false) => "gathering",
        };
        let last = match barrier.past.last() {
            None => "-".to_owned(),
            Some(past) if past.broken.is_empty() => format!("{} passed", past.generation),
            Some(past) => format!("{} broken: {}", past.generation, escape(&past.broken)),
        };
        [
            barrier.path.clone(),
            barrier.generation.to_string(),
            phase.to_owned(),
            barrier.arrived_count.to_string(),
            missing_participants(barrier),
            last,
        ]
    });
    paint.plain_table(["PATH", "GENERATION", "PHASE", "ARRIVED", "MISSING", "LAST"], rows)
}

/// Formats the number of missing participants, and their names as far as they are known.
pub fn missing_participants(barrier: &v1::Barrier) -> String {
    match (barrier.missing, barrier.absent.is_empty()) {
        (0, _) => "-".to_owned(),
        (missing, true) => missing.to_string(),
        (missing, false) => format!("{missing}: {}", absent_participants(&barrier.absent)),
    }
}

/// Names the first absent participants.
pub fn absent_participants(absent: &[v1::AbsentParticipant]) -> String {
    let describe = |absent: &v1::AbsentParticipant| {
        let who = [&absent.name, &absent.session_id, &absent.node_name].into_iter().find(|text| !text.is_empty());
        let who = escape(who.map_or("", String::as_str));
        match absent.reason() {
            v1::AbsenceReason::Late => who.to_string(),
            _ => format!("{who} ({})", enum_name::<v1::AbsenceReason>(absent.reason)),
        }
    };
    let more = (absent.len() > MAX_ABSENT).then(|| "...".to_owned());
    absent.iter().take(MAX_ABSENT).map(describe).chain(more).collect::<Vec<_>>().join(", ")
}

/// Formats the participants that passed a barrier, one per row.
pub fn barrier_participants(participants: &[v1::BarrierParticipant], paint: Paint) -> String {
    let rows = participants.iter().enumerate().map(|(rank, participant)| {
        [rank.to_string(), or_dash(&participant.name), participant.node_name.clone(), value(&participant.value)]
    });
    paint.plain_table(["RANK", "PARTICIPANT", "NODE", "VALUE"], rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binding(bytes: &[u8]) -> v1::Binding {
        v1::Binding {
            path: "a/b".to_owned(),
            kind: v1::NameKind::Lock.into(),
            mode: v1::NameMode::Exclusive.into(),
            session_id: "3-1".to_owned(),
            value: bytes.to_vec(),
            token: Some(v1::Token { epoch: 3, counter: 7 }),
            modified_revision: 9,
            session_label: "job".to_owned(),
        }
    }

    #[test]
    fn values_are_shown_on_one_line() {
        assert_eq!(value(b""), "-");
        assert_eq!(value(b"a\nb"), "a\\nb");
        assert_eq!(value(&[0xff, 0xfe]), "2 bytes");
        assert_eq!(value(&[b'x'; 50]), format!("{}...", "x".repeat(40)));
    }

    #[test]
    fn lock_shows_holders_and_waiters() {
        let mut response = v1::GetLockResponse { holders: vec![binding(b"me")], waiting: 3, ..<_>::default() };
        response.waiting_session_ids = vec!["3-2".to_owned(), "3-3".to_owned()];
        let text = lock(&response, Paint::NONE);
        assert_eq!(
            text,
            "PATH  KIND  MODE       SESSION  LABEL  TOKEN  VALUE\na/b   lock  exclusive  3-1      job    3.7    me\n3 waiting: 3-2, 3-3, ...\n"
        );
        assert_eq!(lock(&v1::GetLockResponse::default(), Paint::NONE), "not held\n");
        assert_eq!(lock_wait_reason(&response), "held by session 3-1 (job), 3 in the queue");
        let many = v1::GetLockResponse { holders: vec![binding(b""); 4], holder_count: 9, ..<_>::default() };
        assert_eq!(lock_wait_reason(&many), "held by session 3-1 (job), 3-1 (job), 3-1 (job) and 6 more");
        let free = v1::GetLockResponse { delayed: true, ..<_>::default() };
        assert_eq!(lock_wait_reason(&free), RESERVED_TEXT);
    }

    #[test]
    fn unbinding_shows_reason() {
        let text = binding_change(&binding(b"v"), Some("expired"), Paint::NONE);
        assert_eq!(text, "unbound  a/b  lock of session 3-1, token 3.7, value v (expired)");
    }
}
