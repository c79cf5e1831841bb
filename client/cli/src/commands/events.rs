//! `quorate events`: prints the event history, then follows new events.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime};

use quorate::v1::{self, history_record::Kind};
use tokio::time::timeout;

use super::event_filter::EventFilter;
use super::follow_events::{self, HistoryEnd, show};
use crate::app::App;
use crate::args::EventsArgs;
use crate::failure::Failure;
use crate::formatting::system_time;
use crate::signals::until_interrupted;
use crate::{json, text};

/// Timeout for the cluster database. The command must also work without the database.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(1);

pub async fn run(mut app: App, args: EventsArgs) -> Result<(), Failure> {
    let selection = EventFilter::new(&args, SystemTime::now());
    let mut history_end = HistoryEnd { cursor: selection.history_request.cursor.clone(), newest: None };
    let mut incidents = incidents(&app, &selection).await.unwrap_or_default();
    if selection.has_views() {
        let history = app.client.list_events(selection.history_request.clone()).await?;
        if history.history_dropped {
            show_dropped(&mut app)?;
        }
        for event in &history.events {
            let time = event.observed_time.as_ref().and_then(system_time);
            let earlier =
                incidents.iter().take_while(|record| record.time.as_ref().and_then(system_time) < time).count();
            show_records(&mut app, incidents.drain(..earlier))?;
            show(&mut app, event)?;
            history_end.record(event);
        }
    }
    let has_incidents = !incidents.is_empty();
    show_records(&mut app, incidents)?;
    if !args.follow && !selection.has_views() && !has_incidents && !app.out.is_json() {
        eprintln!("only views are kept as history; use --follow to see the other kinds as they happen");
    }
    if args.follow {
        return until_interrupted(follow_events::run(app, selection, history_end)).await;
    }
    Ok(())
}

/// Returns the service failures and fencing steps since `--since`. JSON output has only events, which have cursors.
async fn incidents(app: &App, selection: &EventFilter) -> Option<VecDeque<v1::HistoryRecord>> {
    let since = selection
        .history_request
        .since_time
        .filter(|_| selection.has(v1::EventKind::Recovery) && !app.out.is_json())?;
    let request = v1::ListHistoryRequest {
        since_time: Some(since),
        kinds: vec![v1::HistoryKind::Action.into()],
        ..<_>::default()
    };
    let mut records = timeout(HISTORY_TIMEOUT, app.client.list_history(request)).await.ok()?.ok()?.records;
    let is_incident = |text: &str| text.starts_with("service ") || text.starts_with("fencing: ");
    records.retain(|record| matches!(&record.kind, Some(Kind::Action(action)) if is_incident(&action.text)));
    Some(records.into())
}

fn show_records(app: &mut App, records: impl IntoIterator<Item = v1::HistoryRecord>) -> Result<(), Failure> {
    Ok(records.into_iter().try_for_each(|record| app.out.text(&text::history::record(&record, app.out.paint())))?)
}

/// Prints a gap marker for the events that are missing before the first event.
fn show_dropped(app: &mut App) -> Result<(), Failure> {
    Ok(app.out.show_line(&json::Event::history_dropped(), |paint| text::event::gap("history_dropped", None, paint))?)
}
