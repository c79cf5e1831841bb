//! `quorate top`: shows the cluster on one screen that refreshes periodically.

use std::time::{Duration, SystemTime};

use quorate::v1;
use rustix::process::Signal;
use tokio::time::sleep;

use super::status;
use crate::app::App;
use crate::args::{GlobalArgs, TopArgs};
use crate::failure::Failure;
use crate::keyboard::Keyboard;
use crate::signals::Signals;
use crate::text;

/// Maximum age and maximum number of the changes shown.
const MAX_CHANGE_AGE: Duration = Duration::from_secs(24 * 60 * 60);
const MAX_CHANGES: usize = 8;
const MIN_INTERVAL: Duration = Duration::from_millis(100);

pub async fn run(app: App, args: TopArgs, global: &GlobalArgs) -> Result<(), Failure> {
    if app.out.is_json() {
        return Err(Failure::Usage("`quorate top` is for a terminal: `quorate status -o json` prints JSON".to_owned()));
    }
    let (mut signals, mut keyboard) = (Signals::install()?, Keyboard::open());
    tokio::select! {
        result = watch(app, args.interval.max(MIN_INTERVAL), global) => result,
        () = keyboard.wait_for_quit() => Ok(()),
        signal = signals.next() => if signal == Signal::INT { Ok(()) } else { Err(Failure::Interrupted(signal)) },
    }
}

async fn watch(mut app: App, interval: Duration, global: &GlobalArgs) -> Result<(), Failure> {
    let mut is_first = true;
    loop {
        // The cluster may come back, so the error is shown until then.
        let screen = match render(&app, global).await {
            Ok(screen) => screen,
            Err(failure @ Failure::Call(_)) => format!("{failure}\n"),
            Err(failure) => return Err(failure),
        };
        let now = humantime::format_rfc3339_seconds(SystemTime::now());
        app.out.redraw(&format!("{now}  q or Ctrl-C ends this\n\n{screen}"), is_first)?;
        is_first = false;
        sleep(interval).await;
    }
}

/// Renders the status, nodes, services and latest changes.
async fn render(app: &App, global: &GlobalArgs) -> Result<String, Failure> {
    let (health, paint) = (status::query_all_levels(app, global).await?, app.out.paint());
    let nodes = text::nodes::nodes(&health.best().nodes, &[], paint);
    let mut parts = vec![text::status::status(&health, paint), nodes];
    if health.best().has_quorum() {
        parts.extend(health.services.as_ref().map(|services| text::services::list(services, paint)));
        let since_time = SystemTime::now().checked_sub(MAX_CHANGE_AGE).map(Into::into);
        let request = v1::ListHistoryRequest { since_time, ..v1::ListHistoryRequest::default() };
        if let Ok(history) = app.client.list_history(request).await {
            let newest = history.records.iter().rev().take(MAX_CHANGES);
            parts.push(newest.map(|record| text::history::record(record, paint)).collect());
        }
    }
    Ok(parts.join("\n"))
}
