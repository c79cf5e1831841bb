//! `quorate recovery`, `drain` and `undrain`: show recovery, and move services off a node or allow them back.

use std::time::Duration;

use futures_util::StreamExt;
use quorate::WatchStatus;
use quorate::v1::{self, watch_recovery_response::Message};
use tokio::time::{Instant, MissedTickBehavior};

use super::disconnected_note;
use super::recovery_wait::{
    NO_LEADER, RecoveryGoal, ServiceSet, await_recovery, check_running, check_still_running, ready_services,
    timestamped,
};
use crate::app::App;
use crate::args::{DrainArgs, RecoveryAction, RecoveryArgs, UndrainArgs, WhatIfArgs};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json::{self, Decision};
use crate::output::Tone;
use crate::service_status::{is_task, last_copies};
use crate::signals::until_interrupted;
use crate::text::recovery as text;

/// Interval at which the screen is redrawn while nothing changes.
const REDRAW_INTERVAL: Duration = Duration::from_secs(1);

pub async fn run(mut app: App, args: RecoveryArgs) -> Result<(), Failure> {
    if let Some(RecoveryAction::WhatIf(question)) = args.question {
        return what_if(app, question).await;
    }
    if args.watch {
        return until_interrupted(watch(app)).await;
    }
    let recovered = await_recovery(&app, args.follow, RecoveryGoal::default().up(ServiceSet::All)).await?;
    let response = app.client.recovery().await?;
    app.out.show(&json::RecoveryOutput::new(response.header.as_ref(), response.recovery.as_ref()), |paint| {
        text::recovery(&response.recovery.unwrap_or_default(), paint)
    })?;
    match recovered {
        Some(recovered) => check_running(&app, &ServiceSet::All, &recovered).await,
        None => Ok(()),
    }
}

async fn what_if(mut app: App, args: WhatIfArgs) -> Result<(), Failure> {
    let request = v1::ExplainRecoveryRequest { failed_nodes: args.fail, drained_nodes: args.drain.clone() };
    let response = app.client.explain_recovery(request).await?;
    if !args.drain.is_empty() {
        let recovery = app.recovery().await?;
        warn_about_last_copies(&mut app, &recovery, &args.drain);
        let mut instances = recovery.instances;
        instances.retain(|instance| instance.unattended && args.drain.contains(&instance.node_name));
        if !instances.is_empty() {
            let services = app.client.services().await?.services;
            instances.retain(|instance| !is_task(&instance.service, &services));
        }
        for instance in &instances {
            let (service, node) = (&instance.service, &instance.node_name);
            let text = format!("{service} and its group would stay on {node} until `quorate maintenance off`");
            app.out.warn("maintenance", &escape(&text));
        }
    }
    let shifts = [response.shifts.as_slice(), &response.restarts].concat();
    Ok(app.out.show(&json::Shifts::from(&response), |paint| text::shifts(&shifts, paint))?)
}

/// Shows each change of recovery. JSON output has the full state, a terminal is redrawn, and other text output lists
/// the differences.
async fn watch(mut app: App) -> Result<(), Failure> {
    let mut watch = app.client.watch_recovery();
    let mut ticks = tokio::time::interval(REDRAW_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut state = WatchState::default();
    loop {
        tokio::select! {
            response = watch.next() => match response {
                Some(response) => if state.apply(response?) {
                    state.show(&mut app, &watch.status())?;
                },
                None => return Ok(()),
            },
            _ = ticks.tick() => if app.out.is_terminal() && !app.out.is_json() {
                state.draw(&mut app, &watch.status())?;
            },
        }
    }
}

/// The latest state that the watch has reported.
#[derive(Default)]
struct WatchState {
    header: Option<v1::ResponseHeader>,
    /// The current state; none while recovery has no leader.
    current: Option<v1::Recovery>,
    /// The previous state.
    previous: Option<v1::Recovery>,
    /// Time at which the current state arrived.
    received_at: Option<Instant>,
}

impl WatchState {
    /// Records a message. Returns whether there is something to show.
    fn apply(&mut self, response: v1::WatchRecoveryResponse) -> bool {
        self.header = response.header;
        match response.message {
            Some(Message::Recovery(recovery)) => {
                self.previous = self.current.replace(recovery);
                self.received_at = Some(Instant::now());
                true
            }
            Some(Message::NoRecovery(_)) => {
                (self.current, self.previous) = (None, None);
                true
            }
            Some(Message::Bookmark(_)) | None => false,
        }
    }

    fn show(&self, app: &mut App, status: &WatchStatus) -> Result<(), Failure> {
        if app.out.is_json() {
            app.out.json_line(&json::RecoveryOutput::new(self.header.as_ref(), self.current.as_ref()))?;
        } else if app.out.is_terminal() {
            self.draw(app, status)?;
        } else {
            let no_leader = || vec![NO_LEADER.to_owned()];
            let lines = self
                .current
                .as_ref()
                .map_or_else(no_leader, |recovery| text::changes(self.previous.as_ref(), recovery));
            for line in lines {
                app.out.text(&format!("{}\n", timestamped(&line)))?;
            }
        }
        Ok(())
    }

    fn draw(&self, app: &mut App, status: &WatchStatus) -> Result<(), Failure> {
        let paint = app.out.paint();
        let mut screen = disconnected_note(status, paint);
        screen += &match &self.current {
            Some(recovery) => text::recovery(
                &add_age(recovery, self.received_at.map(|received_at| received_at.elapsed()).unwrap_or_default()),
                paint,
            ),
            None => format!("{}\n", paint.text(NO_LEADER, Tone::Warning)),
        };
        app.out.redraw(&screen, true)?;
        Ok(())
    }
}

/// Returns the same state with its age increased by `elapsed`.
fn add_age(recovery: &v1::Recovery, elapsed: Duration) -> v1::Recovery {
    let since = recovery.since.and_then(|since| Duration::try_from(since).ok());
    let since = since.and_then(|since| (since + elapsed).try_into().ok());
    v1::Recovery { since: since.or(recovery.since), ..recovery.clone() }
}

/// Warns of each primary that these nodes would leave without a replica.
pub(super) fn warn_about_last_copies(app: &mut App, recovery: &v1::Recovery, drained: &[String]) {
    for text in last_copies(recovery, drained) {
        app.out.warn("no_standby", &escape(&text));
    }
}

/// Drains a node, so that no service runs on it.
pub async fn drain(mut app: App, args: DrainArgs) -> Result<(), Failure> {
    // A drain without a wait needs neither a leader of recovery nor the right to see it.
    let before = match app.client.recovery().await {
        Err(_) if args.follow.wait.is_none() => v1::Recovery::default(),
        response => response?.recovery.unwrap_or_default(),
    };
    let ready_before = ready_services(&before);
    let response = app.client.drain_node(&args.node, &args.reason).await?;
    if before.replicas.iter().any(|replica| replica.node_name == args.node) {
        // Another node may have been drained meanwhile.
        let others = app.client.services().await.unwrap_or_default().drained.into_iter().map(|node| node.node_name);
        warn_about_last_copies(&mut app, &before, &Vec::from_iter(others.chain([args.node.clone()])));
    }
    let goal = RecoveryGoal::after(response.revision, ServiceSet::Empty).drained(&args.node).restarted(&ready_before);
    let recovery = await_recovery(&app, args.follow, goal).await?;
    let name = escape(&args.node);
    let outcome = check_still_running(&ready_before, recovery.as_ref());
    let text = match &recovery {
        Some(_) if outcome.is_err() => format!("{name} is drained"),
        Some(v1::Recovery { unplaced, .. }) if let Some(instance) = unplaced.first() => {
            format!("{name} is drained, but {}/{} can run nowhere", escape(&instance.service), instance.instance)
        }
        Some(_) => format!("{name} is drained, and everything is recovered"),
        None => format!("{name} is drained; its services move to other nodes, see `quorate recovery`"),
    };
    let decision = Decision { action: "drain", node_name: Some(args.node), ..Decision::default() };
    app.report(&decision.with_response(&response, recovery.as_ref()), &text).and(outcome)
}

/// Lets services run on a node again.
pub async fn undrain(mut app: App, args: UndrainArgs) -> Result<(), Failure> {
    let response = app.client.undrain_node(&args.node).await?;
    let goal = RecoveryGoal::after(response.revision, ServiceSet::Empty);
    let recovery = await_recovery(&app, args.follow, goal).await?;
    let text = format!(
        "services may run on {} again; services that prefer this node, and groups that need it, move there",
        escape(&args.node)
    );
    let decision = Decision { action: "undrain", node_name: Some(args.node), ..Decision::default() };
    app.report(&decision.with_response(&response, recovery.as_ref()), &text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_increases_by_elapsed_time() {
        let since = prost_types::Duration { seconds: 2, nanos: 0 };
        let recovery = v1::Recovery { since: Some(since), ..v1::Recovery::default() };
        assert_eq!(add_age(&recovery, Duration::from_secs(3)).since.map(|since| since.seconds), Some(5));
        assert_eq!(add_age(&v1::Recovery::default(), Duration::from_secs(3)).since, None);
    }

    #[test]
    fn watch_state_keeps_previous_recovery() {
        let response = |message| v1::WatchRecoveryResponse { header: None, message: Some(message) };
        let recovery = |epoch| v1::Recovery { epoch, ..v1::Recovery::default() };
        let mut state = WatchState::default();
        assert!(state.apply(response(Message::Recovery(recovery(1)))));
        assert!(!state.apply(response(Message::Bookmark(v1::Bookmark {}))));
        assert!(state.apply(response(Message::Recovery(recovery(2)))));
        assert_eq!((state.previous.clone(), state.current.clone()), (Some(recovery(1)), Some(recovery(2))));
        assert!(state.apply(response(Message::NoRecovery(v1::NoRecovery {}))));
        assert_eq!((state.previous, state.current), (None, None));
    }
}
