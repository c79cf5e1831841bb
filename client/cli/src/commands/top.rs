//! `quorate top`: shows the cluster on one screen that refreshes periodically.

use std::time::{Duration, SystemTime};

use quorate::v1;
use rustix::process::Signal;
use tokio::time::sleep;

use super::status;
use crate::app::App;
use crate::args::{Global, TopArgs};
use crate::failure::Failure;
use crate::keyboard::Keyboard;
use crate::signals::Signals;
use crate::text;

/// Maximum age and maximum number of the changes shown.
const RECENT: Duration = Duration::from_secs(24 * 60 * 60);
const CHANGES: usize = 8;
const SHORTEST: Duration = Duration::from_millis(100);

pub async fn run(app: App, args: TopArgs, global: &Global) -> Result<(), Failure> {
    if app.out.is_json() {
        return Err(Failure::Usage("`quorate top` is for a terminal: `quorate status -o json` prints JSON".to_owned()));
    }
    let (mut signals, mut keyboard) = (Signals::take()?, Keyboard::open());
    tokio::select! {
        watched = watch(app, args.interval.max(SHORTEST), global) => watched,
        () = keyboard.quit() => Ok(()),
        signal = signals.next() => if signal == Signal::INT { Ok(()) } else { Err(Failure::Interrupted(signal)) },
    }
}

async fn watch(mut app: App, interval: Duration, global: &Global) -> Result<(), Failure> {
    let mut first = true;
    loop {
        // The cluster may come back, so the error is shown until then.
        let screen = match screen(&app, global).await {
            Ok(screen) => screen,
            Err(failure @ Failure::Call(_)) => format!("{failure}\n"),
            Err(failure) => return Err(failure),
        };
        let now = humantime::format_rfc3339_seconds(SystemTime::now());
        app.out.screen(&format!("{now}  q or Ctrl-C ends this\n\n{screen}"), first)?;
        first = false;
        sleep(interval).await;
    }
}

/// Renders the status, nodes, services and latest changes.
async fn screen(app: &App, global: &Global) -> Result<String, Failure> {
    let (health, paint) = (status::look_at_all_levels(app, global).await?, app.out.paint());
    let nodes = text::nodes::nodes(&health.best().nodes, &[], paint);
    let mut parts = vec![text::status::status(&health, paint), nodes];
    if health.best().has_quorum() {
        parts.extend(health.services.as_ref().map(|services| text::services::list(services, paint)));
        let since_time = SystemTime::now().checked_sub(RECENT).map(Into::into);
        let recent = v1::ListHistoryRequest { since_time, ..v1::ListHistoryRequest::default() };
        if let Ok(history) = app.client.list_history(recent).await {
            let newest = history.records.iter().rev().take(CHANGES);
            parts.push(newest.map(|record| text::history::record(record, paint)).collect());
        }
    }
    Ok(parts.join("\n"))
}
