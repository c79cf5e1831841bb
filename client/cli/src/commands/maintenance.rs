//! `quorate maintenance`: starts and ends maintenance.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::time::Duration;

use quorate::v1::{self, FenceStage, Fencing, Maintenance, service::Kind};

use super::recovered::{Goal, Up, check, covered_group, follow, returning_nodes};
use crate::app::App;
use crate::args::{FollowArgs, MaintenanceAction, ScopeArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::json::Decision;
use crate::text::services as text;
use crate::words::clean;

/// Timeout until services run on without their agents. Only then can the agents be stopped.
const LONGEST: Duration = Duration::from_secs(30);

pub async fn run(app: App, action: MaintenanceAction) -> Result<(), Failure> {
    match action {
        MaintenanceAction::On { scope, reason } => begin(app, scope, reason).await,
        MaintenanceAction::Off { scope, follow, yes } => end(app, scope, follow, yes).await,
        MaintenanceAction::ConfirmStopped { node, yes } => confirm_stopped(app, node, yes).await,
    }
}

async fn begin(mut app: App, scope: ScopeArgs, reason: String) -> Result<(), Failure> {
    let answer = app.client.maintain(Maintenance { reason, ..message(&scope) }).await?;
    let wait = FollowArgs { wait: Some(Some(LONGEST)) };
    let recovery = follow(&app, wait, Goal::unattended(answer.revision, &scope)).await?;
    let runs = |one: &v1::ServiceInstance| {
        one.service == scope.service && (one.unattended || one.state() == v1::InstanceState::Ready)
    };
    if !scope.service.is_empty() && recovery.as_ref().is_some_and(|now| !now.instances.iter().any(runs)) {
        let text = format!("{} runs nowhere, and will not start before `quorate maintenance off`", scope.service);
        app.out.warn("not_running", &clean(&text));
    }
    let effect = if app.is_above().await {
        "no ticket starts, stops or moves; a site still checks and restarts the services of its tickets"
    } else {
        "nothing is started, stopped or checked"
    };
    let said = format!("{} is in maintenance: {effect}", text::scope(&scope.node, &scope.service));
    app.report(&decision("maintenance-on", scope).answered(&answer, recovery.as_ref()), &said)
}

async fn end(mut app: App, scope: ScopeArgs, wait: FollowArgs, yes: bool) -> Result<(), Failure> {
    if !yes {
        confirm_starts(&app, &scope).await?;
    }
    let answer = app.client.end_maintenance(message(&scope)).await?;
    // The maintenance has ended, so a failure to ask about its effects is no error.
    let status = app.recovery().await.unwrap_or_default();
    warn_of_absent_nodes(&app, &status).await;
    let recovery = follow(&app, wait, Goal::after(answer.revision, Up::All).up(Up::All)).await?;
    if let Some(recovery) = &recovery {
        check(&app, &Up::All, recovery).await?;
    }
    let said = outcome(&scope, app.client.services().await.unwrap_or_default(), &status);
    app.report(&decision("maintenance-off", scope).answered(&answer, recovery.as_ref()), &said)
}

/// Describes the end of a maintenance, and the maintenances that remain.
fn outcome(scope: &ScopeArgs, listed: v1::ListServicesResponse, recovery: &v1::Recovery) -> String {
    let name = text::scope(&scope.node, &scope.service);
    let services: Vec<_> = listed.services.into_iter().filter_map(|one| one.service).collect();
    let covers = |one: &&Maintenance| match (one.node_name.as_str(), one.service.as_str()) {
        ("", "") => true,
        (_, other) => other != scope.service && covered_group(other, &services, recovery).contains(&scope.service),
    };
    let describe = |one: &Maintenance| text::scope(&one.node_name, &one.service);
    if let Some(other) = listed.maintenance.iter().find(covers) {
        return format!("{name} stays in maintenance until that of {} ends", describe(other));
    }
    let left: Vec<String> = listed.maintenance.iter().map(describe).collect();
    let more = if left.is_empty() { String::new() } else { format!("; still in maintenance: {}", left.join(", ")) };
    format!("maintenance of {name} has ended{more}")
}

/// Asks before commands with fencing start. No probe finds a copy that an operator has started by hand (F1).
async fn confirm_starts(app: &App, scope: &ScopeArgs) -> Result<(), Failure> {
    // An account may end a maintenance without the right to list services.
    let listed = app.client.services().await.unwrap_or_default();
    let is_scope = |one: &Maintenance| one.node_name == message(scope).node_name && one.service == scope.service;
    let services: Vec<_> = listed.services.iter().filter_map(|one| one.service.as_ref()).collect();
    if fenced_commands(&services, true).is_empty() || !listed.maintenance.iter().any(is_scope) {
        return Ok(());
    }
    let recovery = app.recovery().await?;
    let has_device = recovery.fencing.iter().any(|node| !node.levels.is_empty() || node.watchdog.is_some());
    let is_held = |at: &v1::PlacementObstacle| {
        at.reason.starts_with("in maintenance") && (scope.node.is_empty() || at.node_name == scope.node)
    };
    let waits = |name: &&str| {
        recovery.unplaced.iter().any(|one| one.service == *name && one.obstacles.iter().any(is_held))
            || recovery.blocked.iter().any(|one| one.service == *name)
    };
    let names = Vec::from_iter(fenced_commands(&services, has_device).into_iter().filter(waits));
    if names.is_empty() {
        return Ok(());
    }
    let text = clean(&format!(
        "{} may start now. Quorate cannot find a copy that was started by hand: stop that first, or it runs twice.",
        names.join(", ")
    ));
    confirm(&text, false).map_err(|failure| match failure {
        Failure::Usage(_) => Failure::Usage(format!("{text} Then add --yes")),
        failure => failure,
    })
}

/// Returns the commands in groups that may require fencing. With a fence device, any resource may be storage that
/// requires it by default.
fn fenced_commands<'a>(services: &[&'a v1::Service], has_device: bool) -> Vec<&'a str> {
    let earlier: BTreeMap<_, _> =
        services.iter().filter_map(|one| Some((&one.name, &one.placement.as_ref()?.with))).collect();
    let first = |one: &'a v1::Service| {
        successors(Some(&one.name), |name| earlier.get(name).copied().filter(|with| !with.is_empty())).last()
    };
    let may_require = |one: &v1::Service| match one.fencing() {
        Fencing::Required => true,
        Fencing::None => false,
        Fencing::Unspecified => has_device && matches!(one.kind, Some(Kind::Ocf(_) | Kind::Systemd(_))),
    };
    let groups: BTreeSet<_> = services.iter().filter(|one| may_require(one)).map(|one| first(one)).collect();
    let commands = services.iter().filter(|one| matches!(one.kind, Some(Kind::Program(_))));
    commands.filter(|one| groups.contains(&first(one))).map(|one| one.name.as_str()).collect()
}

/// Names the instances that wait for absent nodes.
async fn warn_of_absent_nodes(app: &App, recovery: &v1::Recovery) {
    let returning = returning_nodes(app, recovery).await;
    let blocked = recovery.fencing.iter().filter(|node| node.stage() == FenceStage::Blocked);
    for node in blocked.filter(|node| !node.instances.is_empty() && !returning.contains(&node.node_name)) {
        let (name, instances) = (&node.node_name, node.instances.join(", "));
        let text = format!(
            "{instances} may run on {name}, and cannot start or fail over: bring {name} back, or switch it off and run `quorate fence confirm {name}`"
        );
        app.out.warn("unfenced_node", &clean(&text));
    }
}

async fn confirm_stopped(mut app: App, node: String, yes: bool) -> Result<(), Failure> {
    let name = clean(&node);
    confirm(
        &format!(
            "Services that ran on {name} during maintenance will start on other nodes. Any that still run there will run twice."
        ),
        yes,
    )?;
    let answer = app.client.confirm_stopped(&node).await?;
    let decision = Decision { action: "confirm-stopped", node_name: Some(node), ..Decision::default() };
    app.report(
        &decision.answered(&answer, None),
        &format!("{name} is confirmed as stopped; what it ran in maintenance may start on other nodes"),
    )
}

fn message(scope: &ScopeArgs) -> Maintenance {
    Maintenance { node_name: scope.node.clone(), service: scope.service.clone(), reason: String::new() }
}

fn decision(action: &'static str, scope: ScopeArgs) -> Decision {
    let given = |text: String| (!text.is_empty()).then_some(text);
    Decision { action, node_name: given(scope.node), service: given(scope.service), ..Decision::default() }
}
