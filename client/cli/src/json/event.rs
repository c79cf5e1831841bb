//! JSON output for events, and for gaps in the event stream.

use quorate::v1;
use serde::Serialize;

use super::common::{ViewId, non_empty};
use super::coordination::{BarrierStep, NameEvent, SessionChange};
use super::membership::View;
use super::quorum::Quorum;
use super::recovery::{Recovery, RecoveryChange};
use crate::formatting::{enum_name, rfc3339, seconds};

/// Each line of `events`.
#[derive(Debug, Serialize)]
pub struct Event {
    #[serde(flatten)]
    kind: EventKind,
    cursor: Option<String>,
    observed_time: Option<String>,
}

/// The content of an event.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum EventKind {
    View { view: View },
    TransitionStarted { left_view_id: Option<ViewId>, controller: Option<String>, summary: String },
    ViewStable { view_id: Option<ViewId>, install_seconds: Option<f64> },
    Quorum { quorum: Quorum },
    Session(SessionChange),
    Name(NameEvent),
    Barrier(BarrierStep),
    Recovery(RecoveryChange),
    Refusal { caller: serde_json::Value, text: String, count: u64 },
    RecoveryGap { recovery: Option<Recovery> },
    Gap { reason: String, view: Option<View>, state: Option<String> },
    CoordinationGap { reason: String, revision: u64 },
    Unknown {},
}

impl From<&v1::Event> for Event {
    fn from(event: &v1::Event) -> Self {
        let kind = match &event.kind {
            Some(v1::event::Kind::View(view)) => EventKind::View { view: view.into() },
            Some(v1::event::Kind::TransitionStarted(started)) => EventKind::TransitionStarted {
                left_view_id: started.left_view_id.as_ref().map(ViewId::from),
                controller: non_empty(&started.controller),
                summary: started.summary.clone(),
            },
            Some(v1::event::Kind::ViewStable(stable)) => EventKind::ViewStable {
                view_id: stable.view_id.as_ref().map(ViewId::from),
                install_seconds: stable.install_duration.as_ref().and_then(seconds),
            },
            Some(v1::event::Kind::Quorum(quorum)) => EventKind::Quorum { quorum: quorum.into() },
            Some(v1::event::Kind::Session(change)) => EventKind::Session(change.into()),
            Some(v1::event::Kind::Name(change)) => EventKind::Name(change.into()),
            Some(v1::event::Kind::Barrier(step)) => EventKind::Barrier(step.into()),
            Some(v1::event::Kind::Recovery(change)) => EventKind::Recovery(change.into()),
            Some(v1::event::Kind::Refusal(v1::Refusal { caller, text, count })) => {
                EventKind::Refusal { caller: super::access::caller(caller.as_ref()), text: text.clone(), count: *count }
            }
            None => EventKind::Unknown {},
        };
        Self { kind, cursor: non_empty(&event.cursor), observed_time: event.observed_time.as_ref().and_then(rfc3339) }
    }
}

impl Event {
    /// Returns the gap marker for dropped history before the first listed event.
    pub fn history_dropped() -> Self {
        let kind = EventKind::Gap { reason: "history_dropped".to_owned(), view: None, state: None };
        Self { kind, cursor: None, observed_time: None }
    }

    /// Returns the gap marker for changes of sessions, names and barriers that are missing before this snapshot.
    pub fn coordination_gap(cursor: &str, snapshot: &v1::CoordinationSnapshot) -> Self {
        let reason = enum_name::<v1::SnapshotReason>(snapshot.reason);
        let kind = EventKind::CoordinationGap { reason, revision: snapshot.revision };
        Self { kind, cursor: non_empty(cursor), observed_time: None }
    }

    /// Returns the gap marker for changes of services and their recovery that may be missing before this snapshot.
    pub fn recovery_gap(cursor: &str, snapshot: &v1::RecoverySnapshot) -> Self {
        let kind = EventKind::RecoveryGap { recovery: snapshot.recovery.as_ref().map(Recovery::from) };
        Self { kind, cursor: non_empty(cursor), observed_time: None }
    }

    /// Returns the gap marker for events that are missing before this snapshot.
    pub fn gap(cursor: &str, snapshot: &v1::EventSnapshot) -> Self {
        let kind = EventKind::Gap {
            reason: enum_name::<v1::SnapshotReason>(snapshot.reason),
            view: snapshot.view.as_ref().map(View::from),
            state: Some(enum_name::<v1::ViewState>(snapshot.state)),
        };
        Self { kind, cursor: non_empty(cursor), observed_time: None }
    }
}
