//! `quorate recovery`, `drain` and `undrain`: show recovery, and move services off a node or allow them back.

use std::time::Duration;

use futures_util::StreamExt;
use quorate::WatchStatus;
use quorate::v1::{self, watch_recovery_response::Message};
use tokio::time::{Instant, MissedTickBehavior};

use super::disconnected_note;
use super::recovered::{Goal, NOBODY, Up, check, check_still_running, follow, running, timed};
use crate::app::App;
use crate::args::{DrainArgs, RecoveryArgs, RecoveryQuestion, UndrainArgs, WhatIfArgs};
use crate::failure::Failure;
use crate::json::{self, Decision};
use crate::output::Tone;
use crate::signals::until_interrupted;
use crate::text::recovery as text;
use crate::words::clean;

/// Interval at which the screen is redrawn while nothing changes.
const REFRESH: Duration = Duration::from_secs(1);

pub async fn run(mut app: App, args: RecoveryArgs) -> Result<(), Failure> {
    if let Some(RecoveryQuestion::WhatIf(question)) = args.question {
        return what_if(app, question).await;
    }
    if args.watch {
        return until_interrupted(watch(app)).await;
    }
    let recovered = follow(&app, args.follow, Goal::default().up(Up::All)).await?;
    let answer = app.client.recovery().await?;
    app.out.show(&json::RecoveryAnswer::new(answer.header.as_ref(), answer.recovery.as_ref()), |paint| {
        text::recovery(&answer.recovery.unwrap_or_default(), paint)
    })?;
    match recovered {
        Some(recovered) => check(&app, &Up::All, &recovered).await,
        None => Ok(()),
    }
}

async fn what_if(mut app: App, args: WhatIfArgs) -> Result<(), Failure> {
    let request = v1::ExplainRecoveryRequest { failed_nodes: args.fail, drained_nodes: args.drain.clone() };
    let answer = app.client.explain_recovery(request).await?;
    if !args.drain.is_empty() {
        let instances = app.recovery().await?.instances;
        for one in instances.iter().filter(|one| one.unattended && args.drain.contains(&one.node_name)) {
            let (service, node) = (&one.service, &one.node_name);
            let text = format!("{service} and its group would stay on {node} until `quorate maintenance off`");
            app.out.warn("maintenance", &clean(&text));
        }
    }
    let all = [answer.shifts.as_slice(), &answer.restarts].concat();
    Ok(app.out.show(&json::Shifts::from(&answer), |paint| text::shifts(&all, paint))?)
}

/// Shows each change of recovery. JSON output has the full state, a terminal is redrawn, and other text output lists
/// the differences.
async fn watch(mut app: App) -> Result<(), Failure> {
    let mut watch = app.client.watch_recovery();
    let mut ticks = tokio::time::interval(REFRESH);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut seen = Seen::default();
    loop {
        tokio::select! {
            told = watch.next() => match told {
                Some(told) => if seen.take(told?) {
                    seen.show(&mut app, &watch.status())?;
                },
                None => return Ok(()),
            },
            _ = ticks.tick() => if app.out.is_terminal() && !app.out.is_json() {
                seen.draw(&mut app, &watch.status())?;
            },
        }
    }
}

/// The latest state that the watch has reported.
#[derive(Default)]
struct Seen {
    header: Option<v1::ResponseHeader>,
    /// The current state; none while recovery has no leader.
    now: Option<v1::Recovery>,
    /// The previous state.
    before: Option<v1::Recovery>,
    /// Time at which the current state arrived.
    at: Option<Instant>,
}

impl Seen {
    /// Records a message. Returns whether there is something to show.
    fn take(&mut self, told: v1::WatchRecoveryResponse) -> bool {
        self.header = told.header;
        match told.message {
            Some(Message::Recovery(recovery)) => {
                self.before = self.now.replace(recovery);
                self.at = Some(Instant::now());
                true
            }
            Some(Message::NoRecovery(_)) => {
                (self.now, self.before) = (None, None);
                true
            }
            Some(Message::Bookmark(_)) | None => false,
        }
    }

    fn show(&self, app: &mut App, status: &WatchStatus) -> Result<(), Failure> {
        if app.out.is_json() {
            app.out.json_line(&json::RecoveryAnswer::new(self.header.as_ref(), self.now.as_ref()))?;
        } else if app.out.is_terminal() {
            self.draw(app, status)?;
        } else {
            let nobody = || vec![NOBODY.to_owned()];
            let lines = self.now.as_ref().map_or_else(nobody, |now| text::changes(self.before.as_ref(), now));
            for line in lines {
                app.out.text(&format!("{}\n", timed(&line)))?;
            }
        }
        Ok(())
    }

    fn draw(&self, app: &mut App, status: &WatchStatus) -> Result<(), Failure> {
        let paint = app.out.paint();
        let mut screen = disconnected_note(status, paint);
        screen += &match &self.now {
            Some(now) => text::recovery(&aged(now, self.at.map(|at| at.elapsed()).unwrap_or_default()), paint),
            None => format!("{}\n", paint.text(NOBODY, Tone::Middling)),
        };
        app.out.screen(&screen, true)?;
        Ok(())
    }
}

/// Returns the same state with its age increased by `by`.
fn aged(recovery: &v1::Recovery, by: Duration) -> v1::Recovery {
    let since = recovery.since.and_then(|since| Duration::try_from(since).ok());
    let since = since.and_then(|since| (since + by).try_into().ok());
    v1::Recovery { since: since.or(recovery.since), ..recovery.clone() }
}

/// Drains a node, so that no service runs on it.
pub async fn drain(mut app: App, args: DrainArgs) -> Result<(), Failure> {
    let before = running(&app, args.follow).await?;
    let answer = app.client.drain_node(&args.node, &args.reason).await?;
    let goal = Goal::after(answer.revision, Up::Nothing).empty(&args.node).restarted(&before);
    let recovery = follow(&app, args.follow, goal).await?;
    let name = clean(&args.node);
    let outcome = check_still_running(&before, recovery.as_ref());
    let text = match &recovery {
        Some(_) if outcome.is_err() => format!("{name} is drained"),
        Some(v1::Recovery { unplaced, .. }) if let Some(one) = unplaced.first() => {
            format!("{name} is drained, but {}/{} can run nowhere", clean(&one.service), one.instance)
        }
        Some(_) => format!("{name} is drained, and everything is recovered"),
        None => format!("{name} is drained; its services move to other nodes, see `quorate recovery`"),
    };
    let decision = Decision { action: "drain", node_name: Some(args.node), ..Decision::default() };
    app.report(&decision.answered(&answer, recovery.as_ref()), &text).and(outcome)
}

/// Lets services run on a node again.
pub async fn undrain(mut app: App, args: UndrainArgs) -> Result<(), Failure> {
    let answer = app.client.undrain_node(&args.node).await?;
    let goal = Goal::after(answer.revision, Up::Nothing);
    let recovery = follow(&app, args.follow, goal).await?;
    let text = format!(
        "services may run on {} again; services that prefer this node, and groups that need it, move there",
        clean(&args.node)
    );
    let decision = Decision { action: "undrain", node_name: Some(args.node), ..Decision::default() };
    app.report(&decision.answered(&answer, recovery.as_ref()), &text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_goes_on_while_nothing_changes() {
        let since = prost_types::Duration { seconds: 2, nanos: 0 };
        let recovery = v1::Recovery { since: Some(since), ..v1::Recovery::default() };
        assert_eq!(aged(&recovery, Duration::from_secs(3)).since.map(|since| since.seconds), Some(5));
        assert_eq!(aged(&v1::Recovery::default(), Duration::from_secs(3)).since, None);
    }

    #[test]
    fn what_was_seen_is_kept_for_the_next_change() {
        let told = |message| v1::WatchRecoveryResponse { header: None, message: Some(message) };
        let recovery = |epoch| v1::Recovery { epoch, ..v1::Recovery::default() };
        let mut seen = Seen::default();
        assert!(seen.take(told(Message::Recovery(recovery(1)))));
        assert!(!seen.take(told(Message::Bookmark(v1::Bookmark {}))));
        assert!(seen.take(told(Message::Recovery(recovery(2)))));
        assert_eq!((seen.before.clone(), seen.now.clone()), (Some(recovery(1)), Some(recovery(2))));
        assert!(seen.take(told(Message::NoRecovery(v1::NoRecovery {}))));
        assert_eq!((seen.before, seen.now), (None, None));
    }
}
