//! JSON output for events, and for gaps in the event stream.

use quorate::v1;
use serde::Serialize;

use super::common::{ViewId, some_text};
use super::coordination::{BarrierStep, NameEvent, SessionChange};
use super::membership::View;
use super::quorum::Quorum;
use super::recovery::{Recovery, RecoveryChange};
use crate::words::{seconds, time, word};

/// Each line of `events`.
#[derive(Debug, Serialize)]
pub struct Event {
    #[serde(flatten)]
    what: What,
    cursor: Option<String>,
    observed_time: Option<String>,
}

/// The content of an event.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum What {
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
        let what = match &event.kind {
            Some(v1::event::Kind::View(view)) => What::View { view: view.into() },
            Some(v1::event::Kind::TransitionStarted(started)) => What::TransitionStarted {
                left_view_id: started.left_view_id.as_ref().map(ViewId::from),
                controller: some_text(&started.controller),
                summary: started.summary.clone(),
            },
            Some(v1::event::Kind::ViewStable(stable)) => What::ViewStable {
                view_id: stable.view_id.as_ref().map(ViewId::from),
                install_seconds: stable.install_duration.as_ref().and_then(seconds),
            },
            Some(v1::event::Kind::Quorum(quorum)) => What::Quorum { quorum: quorum.into() },
            Some(v1::event::Kind::Session(change)) => What::Session(change.into()),
            Some(v1::event::Kind::Name(change)) => What::Name(change.into()),
            Some(v1::event::Kind::Barrier(step)) => What::Barrier(step.into()),
            Some(v1::event::Kind::Recovery(change)) => What::Recovery(change.into()),
            Some(v1::event::Kind::Refusal(v1::Refusal { caller, text, count })) => {
                What::Refusal { caller: super::access::caller(caller.as_ref()), text: text.clone(), count: *count }
            }
            None => What::Unknown {},
        };
        Self { what, cursor: some_text(&event.cursor), observed_time: event.observed_time.as_ref().and_then(time) }
    }
}

impl Event {
    /// Returns the gap marker for dropped history before the first listed event.
    pub fn history_dropped() -> Self {
        let what = What::Gap { reason: "history_dropped".to_owned(), view: None, state: None };
        Self { what, cursor: None, observed_time: None }
    }

    /// Returns the gap marker for changes of sessions, names and barriers that are missing before this snapshot.
    pub fn coordination_gap(cursor: &str, snapshot: &v1::CoordinationSnapshot) -> Self {
        let reason = word::<v1::SnapshotReason>(snapshot.reason);
        let what = What::CoordinationGap { reason, revision: snapshot.revision };
        Self { what, cursor: some_text(cursor), observed_time: None }
    }

    /// Returns the gap marker for changes of services and their recovery that may be missing before this snapshot.
    pub fn recovery_gap(cursor: &str, snapshot: &v1::RecoverySnapshot) -> Self {
        let what = What::RecoveryGap { recovery: snapshot.recovery.as_ref().map(Recovery::from) };
        Self { what, cursor: some_text(cursor), observed_time: None }
    }

    /// Returns the gap marker for events that are missing before this snapshot.
    pub fn gap(cursor: &str, snapshot: &v1::EventSnapshot) -> Self {
        let what = What::Gap {
            reason: word::<v1::SnapshotReason>(snapshot.reason),
            view: snapshot.view.as_ref().map(View::from),
            state: Some(word::<v1::ViewState>(snapshot.state)),
        };
        Self { what, cursor: some_text(cursor), observed_time: None }
    }
}
