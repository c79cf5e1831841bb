//! One event as text: a headline, then the causes and the duration of each phase.

use quorate::v1::{self, event::Kind};

use super::coordination;
use crate::formatting::{duration_text, enum_name, escape, plural, time_or_dash, view_id};
use crate::output::{Paint, Tone};

const INDENT: &str = "    ";

/// Formats an event on one or more lines.
pub fn event(event: &v1::Event, paint: Paint) -> String {
    let timestamp = time_or_dash(event.observed_time.as_ref());
    let (headline, details) = match &event.kind {
        Some(Kind::View(view)) => (view_headline(view, paint), view_details(view)),
        Some(Kind::TransitionStarted(started)) => (started_headline(started, paint), Vec::new()),
        Some(Kind::ViewStable(stable)) => (stable_headline(stable, paint), Vec::new()),
        Some(Kind::Quorum(quorum)) => (super::quorum::change(quorum, paint), Vec::new()),
        Some(Kind::Session(change)) => (coordination::session_change(change, paint), Vec::new()),
        Some(Kind::Name(change)) => (coordination::name_change(change, paint), Vec::new()),
        Some(Kind::Barrier(step)) => (coordination::barrier_step(step, paint), Vec::new()),
        Some(Kind::Recovery(change)) => (super::recovery::change(change, paint), Vec::new()),
        Some(Kind::Refusal(refusal)) => {
            (super::access::refusal(refusal, paint), refusal.caller.iter().map(super::access::caller).collect())
        }
        None => ("an event of a kind this version does not know".to_owned(), Vec::new()),
    };
    let details: String = details.iter().map(|line| format!("{INDENT}{line}\n")).collect();
    format!("{timestamp}  {headline}\n{details}")
}

/// A line about missing events.
pub fn gap(reason: &str, id: Option<&v1::ViewId>, paint: Paint) -> String {
    let suffix = id.map_or_else(String::new, |id| format!("; continuing from view {}", view_id(Some(id))));
    gap_line(reason, &suffix, paint)
}

/// A line about missing changes of sessions, names and barriers.
pub fn coordination_gap(reason: &str, revision: u64, paint: Paint) -> String {
    gap_line(reason, &format!("; sessions, names and barriers continue from revision {revision}"), paint)
}

/// A line about missing changes of services and their recovery.
pub fn recovery_gap(recovery: Option<&v1::Recovery>, paint: Paint) -> String {
    let stage = recovery.map_or_else(|| "recovery has no leader".to_owned(), crate::service_status::describe_stage);
    let text = format!("-- gap: the stream started over; services and their recovery continue from: {stage}");
    format!("{}\n", paint.text(text, Tone::Bad))
}

fn gap_line(reason: &str, suffix: &str, paint: Paint) -> String {
    let cause = match reason {
        "access_changed" => "the access rules have changed",
        "lagged" => "this client was too slow, and events were dropped",
        _ => "older events are no longer kept",
    };
    format!("{}\n", paint.text(format!("-- gap: {cause}{suffix}"), Tone::Bad))
}

fn view_headline(view: &v1::View, paint: Paint) -> String {
    let names: Vec<String> = view.members.iter().map(|member| escape(&member.node_name)).collect();
    let missed = if view.missed { paint.text(" (missed here)", Tone::Warning) } else { String::new() };
    let title = paint.bold(format!("view {}", view_id(view.id.as_ref())));
    format!("{title}{missed}  {}: {}", plural(names.len(), "member"), names.join(", "))
}

fn view_details(view: &v1::View) -> Vec<String> {
    let Some(transition) = &view.transition else { return Vec::new() };
    let mut details = Vec::from_iter((!transition.summary.is_empty()).then(|| escape(&transition.summary)));
    details.extend(transition.causes.iter().map(cause));
    details.push(phases(transition, &view.parents));
    details
}

/// Formats a cause, as in "- lost n3: n1 over default: connection reset; n2 over default: silent for 1.0 s".
fn cause(cause: &v1::Cause) -> String {
    let observed = |entry: &v1::Observation| match entry.network.is_empty() {
        true => format!("{}: {}", escape(&entry.observer), escape(&entry.text)),
        false => format!("{} over {}: {}", escape(&entry.observer), escape(&entry.network), escape(&entry.text)),
    };
    let observed: Vec<String> = cause.observations.iter().map(observed).collect();
    let observed = if observed.is_empty() { escape(&cause.text) } else { observed.join("; ") };
    let kind = enum_name::<v1::CauseKind>(cause.kind);
    match observed.is_empty() {
        true => format!("- {kind} {}", escape(&cause.node_name)),
        false => format!("- {kind} {}: {observed}", escape(&cause.node_name)),
    }
}

/// Formats the phases of a transition, as in "settled in 52 ms, prepared in 3.0 ms, 1 attempt, after view 11@n1".
pub(super) fn phases(transition: &v1::Transition, parents: &[v1::ViewId]) -> String {
    let mut parts = Vec::new();
    parts.extend(transition.settle_duration.as_ref().map(|duration| format!("settled in {}", duration_text(duration))));
    parts.extend(
        transition.prepare_duration.as_ref().map(|duration| format!("prepared in {}", duration_text(duration))),
    );
    parts.push(plural(transition.attempts as usize, "attempt"));
    let parents: Vec<String> = parents.iter().map(|id| view_id(Some(id))).collect();
    if !parents.is_empty() {
        parts.push(format!("after view {}", parents.join(" and ")));
    }
    parts.join(", ")
}

fn started_headline(started: &v1::TransitionStarted, paint: Paint) -> String {
    let title = paint.text("transition started", Tone::Warning);
    let mut text = format!("{title}  left view {}", view_id(started.left_view_id.as_ref()));
    if !started.controller.is_empty() {
        text += &format!(", controller {}", escape(&started.controller));
    }
    if !started.summary.is_empty() {
        text += &format!(": {}", escape(&started.summary));
    }
    text
}

fn stable_headline(stable: &v1::ViewStable, paint: Paint) -> String {
    let title = paint.text("view stable", Tone::Good);
    let elapsed = stable.install_duration.as_ref();
    let elapsed =
        elapsed.map_or_else(String::new, |duration| format!(", installed everywhere in {}", duration_text(duration)));
    format!("{title}  view {}{elapsed}", view_id(stable.view_id.as_ref()))
}

#[cfg(test)]
mod tests {
    use prost_types::{Duration, Timestamp};

    use super::*;

    fn id(incarnation: u64) -> v1::ViewId {
        v1::ViewId { incarnation, controller: "n1".to_owned() }
    }

    fn at_noon(kind: Kind) -> v1::Event {
        let noon = Timestamp { seconds: 1_795_348_800, nanos: 0 };
        v1::Event { cursor: "c".to_owned(), observed_time: Some(noon), kind: Some(kind) }
    }

    fn millis(millis: i32) -> Option<Duration> {
        Some(Duration { seconds: 0, nanos: millis * 1_000_000 })
    }

    #[test]
    fn a_view_comes_with_its_causes_and_phases() {
        let observation = v1::Observation {
            observer: "n1".to_owned(),
            network: "lan".to_owned(),
            text: "connection reset".to_owned(),
        };
        let cause = v1::Cause {
            kind: v1::CauseKind::Lost.into(),
            node_name: "n3".to_owned(),
            observations: vec![observation],
            text: String::new(),
        };
        let transition = v1::Transition {
            summary: "n3 was lost".to_owned(),
            causes: vec![cause],
            settle_duration: millis(52),
            prepare_duration: millis(3),
            attempts: 1,
        };
        let member = |name: &str| v1::Member { node_name: name.to_owned(), ..v1::Member::default() };
        let view = v1::View {
            id: Some(id(12)),
            members: vec![member("n1"), member("n2")],
            parents: vec![id(11)],
            transition: Some(transition),
            commit_time: None,
            missed: true,
        };
        assert_eq!(
            event(&at_noon(Kind::View(view)), Paint::NONE),
            "2026-11-22T12:00:00.000Z  view 12@n1 (missed here)  2 members: n1, n2\n    \
             n3 was lost\n    \
             - lost n3: n1 over lan: connection reset\n    \
             settled in 52 ms, prepared in 3.0 ms, 1 attempt, after view 11@n1\n"
        );
    }

    #[test]
    fn transitions_and_stable_views_take_one_line() {
        let started = v1::TransitionStarted {
            left_view_id: Some(id(11)),
            controller: "n1".to_owned(),
            summary: "n3 is silent".to_owned(),
        };
        assert_eq!(
            event(&at_noon(Kind::TransitionStarted(started)), Paint::NONE),
            "2026-11-22T12:00:00.000Z  transition started  left view 11@n1, controller n1: n3 is silent\n"
        );
        let stable = v1::ViewStable { view_id: Some(id(12)), install_duration: millis(2) };
        assert_eq!(
            event(&at_noon(Kind::ViewStable(stable)), Paint::NONE),
            "2026-11-22T12:00:00.000Z  view stable  view 12@n1, installed everywhere in 2.0 ms\n"
        );
    }

    #[test]
    fn gap_shows_reason_and_next_view() {
        let text = gap("lagged", Some(&id(12)), Paint::NONE);
        assert_eq!(text, "-- gap: this client was too slow, and events were dropped; continuing from view 12@n1\n");
        assert_eq!(gap("history_dropped", None, Paint::NONE), "-- gap: older events are no longer kept\n");
    }
}
