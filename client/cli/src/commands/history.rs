//! `quorate history`: lists the history records of the cluster database.

use std::time::SystemTime;

use quorate::v1;

use crate::app::App;
use crate::args::HistoryArgs;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App, args: HistoryArgs) -> Result<(), Failure> {
    let response = app.client.list_history(history_request(&args, SystemTime::now())).await?;
    let skipped = args.last.map_or(0, |last| response.records.len().saturating_sub(last));
    if response.history_dropped && args.since.is_none() && skipped == 0 && !app.out.is_json() {
        let text = text::event::gap("history_dropped", None, app.out.paint());
        app.out.text(&text)?;
    }
    for record in &response.records[skipped..] {
        app.out.show_line(&json::HistoryRecord::from(record), |paint| text::history::record(record, paint))?;
    }
    Ok(())
}

fn history_request(args: &HistoryArgs, now: SystemTime) -> v1::ListHistoryRequest {
    v1::ListHistoryRequest {
        since_time: args.since.as_ref().and_then(|since| since.time(now)).map(Into::into),
        until_time: args.until.as_ref().and_then(|until| until.time(now)).map(Into::into),
        kinds: args.kinds.iter().map(|&kind| v1::HistoryKind::from(kind).into()).collect(),
        ..v1::ListHistoryRequest::default()
    }
}
