//! The processor time that an agent needs for an event and its effects. The figures are rounded from profiles of real agents.

use quorate_core::{
    Effect, Event, Publication, Timer,
    types::{Duration, ViewRecord},
    wire::{CoordinationMessage, EntryKind, Frame, Payload},
};

const MICRO: Duration = Duration::from_micros(1);

/// The start of a process.
const START: u32 = 20_000;
/// One end of a connection, from its opening to its end.
const CONNECTION: u32 = 600;
/// One end of a frame, without the lists in it.
const FRAME: u32 = 50;
/// A timer.
const TIMER: u32 = 60;
/// A synced write.
const WRITE: u32 = 1000;
/// One end of a report, without the names in it.
const REPORT: u32 = 3;

/// Returns the time for an event, at an agent that has this many reports and channels.
pub(crate) fn of_event(event: &Event, reports: usize, channels: usize) -> Duration {
    MICRO
        * match event {
            Event::Start => START,
            Event::Accepted { .. } | Event::Connected { .. } => CONNECTION,
            Event::Frame { frame, .. } => of_frame(frame),
            Event::Timer(Timer::Batch) => TIMER + 3 * reports as u32,
            Event::Timer(Timer::Heartbeat) => TIMER + 2 * channels as u32,
            _ => TIMER,
        }
}

/// Returns the time for an effect.
pub(crate) fn of_effect(effect: &Effect) -> Duration {
    MICRO
        * match effect {
            Effect::Send { frame, .. } => of_frame(frame),
            Effect::Persist { .. } => WRITE,
            Effect::Publish(Publication::View { view, .. }) => 4 * view.members.len() as u32,
            _ => 0,
        }
}

fn of_frame(frame: &Frame) -> u32 {
    match frame {
        Frame::LinkData { payload, .. } => FRAME + of_payload(payload) as u32,
        Frame::Relay { frame, .. } => of_frame(frame),
        _ => FRAME,
    }
}

/// A member takes a microsecond, and a name a quarter.
fn of_payload(payload: &Payload) -> usize {
    let of_view = |view: &ViewRecord| view.members.len() + view.causes.len() / 2;
    match payload {
        Payload::Summary { stamps, .. } => stamps.len() / 2,
        Payload::Reports(reports) => {
            reports.iter().map(|report| REPORT as usize + report.reached.len() / 4 + report.unreached.len()).sum()
        }
        Payload::Views(views) | Payload::History { views, .. } => views.iter().map(|view| of_view(view)).sum(),
        Payload::Prepare(proposal) => proposal.members.len(),
        Payload::PrepareDiff(diff) => diff.added.len() + diff.positions.len() / 8,
        Payload::Commit(view) => of_view(view),
        Payload::Coordination(CoordinationMessage::Snapshot(chunk)) => chunk.records.len(),
        Payload::Coordination(CoordinationMessage::Entries(batch)) => {
            let of_entry = |kind: &EntryKind| if let EntryKind::Begin(begin) = kind { begin.members.len() } else { 2 };
            batch.entries.iter().map(|entry| of_entry(&entry.kind)).sum()
        }
        _ => 0,
    }
}
