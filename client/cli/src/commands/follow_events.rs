//! Follows live events after the history, without a gap or a duplicate at the boundary.
//!
//! With a cursor, the watch resumes after the cursor. Without a cursor (there was no history yet), the watch starts at
//! the present, and the history is read again up to the first snapshot. After a reconnection, the view in a snapshot
//! may or may not also arrive as an event, so it is held back ([`ViewBuffer`]) until the next message. Agents do not repeat
//! changes of quorum, so a snapshot with a different quorum becomes an event ([`LastQuorum`]).

use std::time::SystemTime;

use futures_util::StreamExt;
use quorate::EventWatchOptions;
use quorate::v1::{self, EventKind, SnapshotReason, event::Kind, watch_events_response::Message};

use super::event_filter::EventFilter;
use crate::app::App;
use crate::failure::Failure;
use crate::formatting::enum_name;
use crate::watch::with_warnings;
use crate::{json, text};

/// The end of the history that was shown.
#[derive(Default)]
pub struct HistoryEnd {
    /// Cursor to resume from; empty when there was no history and no cursor was given.
    pub cursor: String,
    /// The last view shown.
    pub newest: Option<ViewRank>,
}

impl HistoryEnd {
    /// Records an event that was shown.
    pub fn record(&mut self, event: &v1::Event) {
        self.cursor.clone_from(&event.cursor);
        self.newest = event_rank(event);
    }
}

/// Follows until the stream fails.
pub async fn run(mut app: App, selection: EventFilter, end: HistoryEnd) -> Result<(), Failure> {
    let mut options = EventWatchOptions::new()
        .kinds(selection.kinds.iter().copied())
        .path_prefix(&selection.path_prefix)
        .with_missed_views(true);
    if !end.cursor.is_empty() {
        options = options.cursor(end.cursor);
    }
    let mut watch = with_warnings(app.client.watch_events(options)?, app.out.format());
    let mut buffer = ViewBuffer { pending: None, newest: end.newest };
    let mut quorum = LastQuorum::default();
    let mut has_recovery_snapshot = false;
    while let Some(message) = watch.next().await {
        let v1::WatchEventsResponse { cursor, message, .. } = message?;
        let missed = quorum.update(&cursor, message.as_ref()).filter(|_| selection.has(EventKind::Quorum));
        let ready = match message {
            Some(Message::Snapshot(snapshot)) => match snapshot.reason() {
                reason if is_gap(reason) => {
                    show_gap(&mut app, &cursor, &snapshot)?;
                    buffer.skip_to(snapshot.view.as_ref());
                    Vec::new()
                }
                _ if !selection.has_views() => Vec::new(),
                SnapshotReason::Resumed => buffer.hold(cursor, snapshot.view),
                _ => {
                    buffer.skip_to(snapshot.view.as_ref());
                    history_until(&app, &selection, snapshot.view.as_ref()).await?
                }
            },
            Some(Message::Event(event)) => buffer.release(event),
            Some(Message::Coordination(snapshot)) => {
                show_coordination_gap(&mut app, &cursor, &snapshot)?;
                Vec::new()
            }
            Some(Message::Recovery(snapshot)) => {
                if std::mem::replace(&mut has_recovery_snapshot, true) {
                    show_recovery_gap(&mut app, &cursor, &snapshot)?;
                }
                Vec::new()
            }
            Some(Message::Bookmark(_)) | None => buffer.pending.take().into_iter().collect(),
        };
        for event in ready.into_iter().chain(missed) {
            show(&mut app, &event)?;
        }
    }
    Ok(())
}

/// Writes one event.
pub fn show(app: &mut App, event: &v1::Event) -> Result<(), Failure> {
    Ok(app.out.show_line(&json::Event::from(event), |paint| text::event::event(event, paint))?)
}

/// Returns the history up to the view that a stream started with.
async fn history_until(app: &App, selection: &EventFilter, view: Option<&v1::View>) -> Result<Vec<v1::Event>, Failure> {
    let Some(last) = view.and_then(rank) else { return Ok(Vec::new()) };
    let mut history = app.client.list_events(selection.history_request.clone()).await?.events;
    history.retain(|event| event_rank(event).is_some_and(|rank| rank <= last));
    Ok(history)
}

/// Whether a snapshot with this reason replaces events that were lost.
fn is_gap(reason: SnapshotReason) -> bool {
    matches!(reason, SnapshotReason::Lagged | SnapshotReason::HistoryDropped | SnapshotReason::AccessChanged)
}

fn show_gap(app: &mut App, cursor: &str, snapshot: &v1::EventSnapshot) -> Result<(), Failure> {
    let id = snapshot.view.as_ref().and_then(|view| view.id.as_ref());
    let reason = enum_name::<SnapshotReason>(snapshot.reason);
    Ok(app.out.show_line(&json::Event::gap(cursor, snapshot), |paint| text::event::gap(&reason, id, paint))?)
}

/// Prints a gap marker for missing changes, at the end of the snapshot that replaces them.
fn show_coordination_gap(app: &mut App, cursor: &str, snapshot: &v1::CoordinationSnapshot) -> Result<(), Failure> {
    if snapshot.more || !is_gap(snapshot.reason()) {
        return Ok(());
    }
    let reason = enum_name::<SnapshotReason>(snapshot.reason);
    let text = |paint| text::event::coordination_gap(&reason, snapshot.revision, paint);
    Ok(app.out.show_line(&json::Event::coordination_gap(cursor, snapshot), text)?)
}

/// Prints a gap marker: changes of services and their recovery may be missing.
fn show_recovery_gap(app: &mut App, cursor: &str, snapshot: &v1::RecoverySnapshot) -> Result<(), Failure> {
    Ok(app.out.show_line(&json::Event::recovery_gap(cursor, snapshot), |paint| {
        text::event::recovery_gap(snapshot.recovery.as_ref(), paint)
    })?)
}

/// Whether the stream last reported quorum, and in which epoch; none before the first snapshot.
#[derive(Default)]
struct LastQuorum(Option<(bool, u64)>);

impl LastQuorum {
    /// Records the quorum in a message. Returns an event if a snapshot shows a change that no event has reported.
    fn update(&mut self, cursor: &str, message: Option<&Message>) -> Option<v1::Event> {
        let (quorum, is_snapshot) = match message? {
            Message::Snapshot(snapshot) => (snapshot.quorum.as_ref()?, true),
            Message::Event(v1::Event { kind: Some(Kind::Quorum(quorum)), .. }) => (quorum, false),
            _ => return None,
        };
        let current = (quorum.granted, quorum.epoch);
        let previous = self.0.replace(current)?;
        (is_snapshot && previous != current).then(|| v1::Event {
            cursor: cursor.to_owned(),
            observed_time: Some(SystemTime::now().into()),
            kind: Some(Kind::Quorum(quorum.clone())),
        })
    }
}

/// Buffer for a snapshot's view that is new and has not been shown as an event yet.
#[derive(Default)]
struct ViewBuffer {
    pending: Option<v1::Event>,
    /// The newest view that was shown or held; none before the first is known.
    newest: Option<ViewRank>,
}

impl ViewBuffer {
    /// Holds back a snapshot's view, unless the view was already seen. Returns the view that was held before.
    fn hold(&mut self, cursor: String, view: Option<v1::View>) -> Vec<v1::Event> {
        let previous = self.pending.take().into_iter().collect();
        let Some(view) = view else { return previous };
        // Without a newest view, the stream resumed from a cursor with no later history. The view then belongs to that
        // cursor.
        let is_new = self.newest.is_some() && rank(&view) > self.newest;
        self.skip_to(Some(&view));
        if is_new {
            let observed_time = view.commit_time;
            self.pending = Some(v1::Event { cursor, observed_time, kind: Some(Kind::View(view)) });
        }
        previous
    }

    /// Marks a view as shown.
    fn skip_to(&mut self, view: Option<&v1::View>) {
        self.newest = self.newest.take().max(view.and_then(rank));
    }

    /// Returns the events to show when `event` arrives. The held view comes first, unless `event` is the same or an
    /// earlier view.
    fn release(&mut self, event: v1::Event) -> Vec<v1::Event> {
        let Some(rank) = event_rank(&event) else {
            return self.pending.take().into_iter().chain([event]).collect();
        };
        let pending = self.pending.take_if(|pending| event_rank(pending).is_none_or(|pending| pending <= rank));
        let pending = pending.filter(|pending| event_rank(pending).is_none_or(|pending| pending < rank));
        self.newest = self.newest.take().max(Some(rank));
        pending.into_iter().chain([event]).collect()
    }
}

/// The position of a view in the order of all views: its incarnation, then its controller.
pub type ViewRank = (u64, String);

fn rank(view: &v1::View) -> Option<ViewRank> {
    let id = view.id.as_ref()?;
    Some((id.incarnation, id.controller.clone()))
}

fn event_rank(event: &v1::Event) -> Option<ViewRank> {
    match &event.kind {
        Some(Kind::View(view)) => rank(view),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(incarnation: u64) -> v1::View {
        let id = Some(v1::ViewId { incarnation, controller: "n1".to_owned() });
        v1::View { id, ..v1::View::default() }
    }

    fn event(incarnation: u64) -> v1::Event {
        v1::Event { kind: Some(Kind::View(view(incarnation))), ..v1::Event::default() }
    }

    fn buffer(newest: u64) -> ViewBuffer {
        ViewBuffer { pending: None, newest: Some((newest, "n1".to_owned())) }
    }

    fn incarnations(events: &[v1::Event]) -> Vec<u64> {
        events.iter().filter_map(event_rank).map(|(incarnation, _)| incarnation).collect()
    }

    #[test]
    fn view_in_snapshot_and_event_is_shown_once() {
        let mut buffer = buffer(11);
        assert!(buffer.hold("c".to_owned(), Some(view(13))).is_empty());
        assert_eq!(incarnations(&buffer.release(event(12))), [12]);
        assert_eq!(incarnations(&buffer.release(event(13))), [13]);
        assert!(buffer.pending.is_none());
    }

    #[test]
    fn view_only_in_snapshot_is_shown() {
        let mut buffer = buffer(11);
        assert!(buffer.hold("c".to_owned(), Some(view(13))).is_empty());
        assert_eq!(incarnations(&buffer.release(event(14))), [13, 14]);
        assert!(buffer.hold("c".to_owned(), Some(view(15))).is_empty());
        assert_eq!(incarnations(&buffer.hold("c".to_owned(), Some(view(16)))), [15]);
        let started = v1::Event { kind: Some(Kind::TransitionStarted(v1::TransitionStarted::default())), ..event(0) };
        assert_eq!(buffer.release(started).len(), 2);
    }

    #[test]
    fn known_view_is_not_shown_again() {
        let mut buffer = buffer(13);
        assert!(buffer.hold("c".to_owned(), Some(view(13))).is_empty());
        assert!(buffer.pending.is_none());
        let mut fresh = ViewBuffer::default();
        assert!(fresh.hold("c".to_owned(), Some(view(13))).is_empty());
        assert!(fresh.pending.is_none());
        assert_eq!(incarnations(&fresh.release(event(14))), [14]);
    }
}
