//! `quorate maintenance`: starts and ends maintenance.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate::v1::{self, FenceStage, Fencing, Maintenance, service::Kind};

use super::recovery_wait::{RecoveryGoal, ServiceSet, await_recovery, check_running, covered_group, returning_nodes};
use crate::app::App;
use crate::args::{MaintenanceAction, RecoveryWaitArgs, ScopeArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json::Decision;
use crate::service_status::{ServiceStatus, first_in_group, needs_proof_by_default};
use crate::text::services as text;

/// Timeout until services run on without their agents. Only then can the agents be stopped.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(30);

pub async fn run(app: App, action: MaintenanceAction) -> Result<(), Failure> {
    match action {
        MaintenanceAction::On { scope, reason } => begin(app, scope, reason).await,
        MaintenanceAction::Off { scope, follow, yes } => end(app, scope, follow, yes).await,
        MaintenanceAction::ConfirmStopped { node, yes } => confirm_stopped(app, node, yes).await,
    }
}

async fn begin(mut app: App, scope: ScopeArgs, reason: String) -> Result<(), Failure> {
    let response = app.client.maintain(Maintenance { reason, ..to_message(&scope) }).await?;
    let wait = RecoveryWaitArgs { wait: Some(Some(BEGIN_TIMEOUT)) };
    let recovery = await_recovery(&app, wait, RecoveryGoal::unattended(response.revision, &scope)).await?;
    let is_running = |instance: &v1::ServiceInstance| {
        instance.service == scope.service && (instance.unattended || instance.state() == v1::InstanceState::Ready)
    };
    if !scope.service.is_empty() && recovery.as_ref().is_some_and(|state| !state.instances.iter().any(is_running)) {
        let text = format!("{} runs nowhere, and will not start before `quorate maintenance off`", scope.service);
        app.out.warn("not_running", &escape(&text));
    }
    if let Some(recovery) = recovery.as_ref().filter(|state| !state.replicas.is_empty()) {
        let list = app.client.services().await.unwrap_or_default();
        let roles = list.services.iter().filter_map(|entry| ServiceStatus::new(entry, recovery).role);
        for role in
            roles.filter(|role| scope.service.is_empty() || scope.service == role.service || role.is_in_maintenance())
        {
            if !role.replicas.is_empty() && role.promoted_nodes().is_empty() {
                let text =
                    format!("{} has no primary, and may get none before `quorate maintenance off`", role.service);
                app.out.warn("not_running", &escape(&text));
            } else if !scope.service.is_empty() && scope.service != role.service {
                app.out.warn(
                    "no_standby",
                    &escape(&format!("{} is in maintenance too, and cannot fail over", role.service)),
                );
            } else if let Some(text) = role.missing_successor(&scope.node).or_else(|| role.missing_in_sync_replica()) {
                app.out.warn("no_standby", &escape(&text));
            }
        }
    }
    // The wait above leaves only such instances with their agents.
    let has_ticket = |instance: &v1::ServiceInstance| {
        instance.state() == v1::InstanceState::Ready && !instance.unattended && scope.includes(instance)
    };
    let effect = if app.is_cluster_of_clusters().await {
        "no ticket starts, stops or moves; a site still checks and restarts the services of its tickets"
    } else if recovery.iter().flat_map(|state| &state.instances).any(has_ticket) {
        "nothing is started, stopped or checked, except services with a ticket"
    } else {
        "nothing is started, stopped or checked"
    };
    let summary = format!("{} is in maintenance: {effect}", text::scope(&scope.node, &scope.service));
    app.report(&decision("maintenance-on", scope).with_response(&response, recovery.as_ref()), &summary)
}

async fn end(mut app: App, scope: ScopeArgs, wait: RecoveryWaitArgs, yes: bool) -> Result<(), Failure> {
    if !yes {
        confirm_starts(&app, &scope).await?;
    }
    let response = app.client.end_maintenance(to_message(&scope)).await?;
    // The maintenance has ended, so a failure to ask about its effects is no error.
    let status = app.recovery().await.unwrap_or_default();
    warn_of_absent_nodes(&app, &status).await;
    let recovery =
        await_recovery(&app, wait, RecoveryGoal::after(response.revision, ServiceSet::All).up(ServiceSet::All)).await?;
    if let Some(recovery) = &recovery {
        check_running(&app, &ServiceSet::All, recovery).await?;
    }
    let summary = describe_outcome(&scope, app.client.services().await.unwrap_or_default(), &status);
    app.report(&decision("maintenance-off", scope).with_response(&response, recovery.as_ref()), &summary)
}

/// Describes the end of a maintenance, and the maintenances that remain.
fn describe_outcome(scope: &ScopeArgs, list: v1::ListServicesResponse, recovery: &v1::Recovery) -> String {
    let name = text::scope(&scope.node, &scope.service);
    let services: Vec<_> = list.services.into_iter().filter_map(|entry| entry.service).collect();
    let covers = |entry: &&Maintenance| match (entry.node_name.as_str(), entry.service.as_str()) {
        ("", "") => true,
        (_, other) => other != scope.service && covered_group(other, &services, recovery).contains(&scope.service),
    };
    let describe = |entry: &Maintenance| text::scope(&entry.node_name, &entry.service);
    if let Some(other) = list.maintenance.iter().find(covers) {
        return format!("{name} stays in maintenance until that of {} ends", describe(other));
    }
    let remaining: Vec<String> = list.maintenance.iter().map(describe).collect();
    let suffix =
        if remaining.is_empty() { String::new() } else { format!("; still in maintenance: {}", remaining.join(", ")) };
    format!("maintenance of {name} has ended{suffix}")
}

/// Asks before commands with fencing start. No probe finds a copy that an operator has started by hand (F1).
async fn confirm_starts(app: &App, scope: &ScopeArgs) -> Result<(), Failure> {
    // An account may end a maintenance without the right to list services.
    let list = app.client.services().await.unwrap_or_default();
    let is_scope =
        |entry: &Maintenance| entry.node_name == to_message(scope).node_name && entry.service == scope.service;
    let services: Vec<_> = list.services.iter().filter_map(|entry| entry.service.as_ref()).collect();
    let commands = fenced_commands(&services);
    if commands.is_empty() || !list.maintenance.iter().any(is_scope) {
        return Ok(());
    }
    let recovery = app.recovery().await?;
    let is_maintenance = |obstacle: &v1::PlacementObstacle| {
        obstacle.reason.starts_with("in maintenance") && (scope.node.is_empty() || obstacle.node_name == scope.node)
    };
    let is_waiting = |name: &&str| {
        recovery.unplaced.iter().any(|entry| entry.service == *name && entry.obstacles.iter().any(is_maintenance))
            || recovery.blocked.iter().any(|entry| entry.service == *name)
    };
    let names = Vec::from_iter(commands.into_iter().filter(is_waiting));
    if names.is_empty() {
        return Ok(());
    }
    let text = escape(&format!(
        "{} may start now. Quorate cannot find a copy that was started by hand: stop that first, or it runs twice.",
        names.join(", ")
    ));
    confirm(&text, false).map_err(|failure| match failure {
        Failure::Usage(_) => Failure::Usage(format!("{text} Then add --yes")),
        failure => failure,
    })
}

/// Returns the commands in groups that may require fencing.
fn fenced_commands<'a>(services: &[&'a v1::Service]) -> Vec<&'a str> {
    let first = first_in_group(services.iter().copied());
    let may_require = |service: &v1::Service| service.fencing() == Fencing::Required || needs_proof_by_default(service);
    let groups: BTreeSet<_> =
        services.iter().filter(|service| may_require(service)).map(|service| first(&service.name)).collect();
    let commands = services.iter().filter(|service| matches!(service.kind, Some(Kind::Program(_))));
    commands.filter(|service| groups.contains(&first(&service.name))).map(|service| service.name.as_str()).collect()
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
        app.out.warn("unfenced_node", &escape(&text));
    }
}

async fn confirm_stopped(mut app: App, node: String, yes: bool) -> Result<(), Failure> {
    let name = escape(&node);
    confirm(
        &format!(
            "Services that ran on {name} during maintenance will start on other nodes. Any that still run there will run twice."
        ),
        yes,
    )?;
    let response = app.client.confirm_stopped(&node).await?;
    let decision = Decision { action: "confirm-stopped", node_name: Some(node), ..Decision::default() };
    app.report(
        &decision.with_response(&response, None),
        &format!("{name} is confirmed as stopped; what it ran in maintenance may start on other nodes"),
    )
}

fn to_message(scope: &ScopeArgs) -> Maintenance {
    Maintenance { node_name: scope.node.clone(), service: scope.service.clone(), reason: String::new() }
}

fn decision(action: &'static str, scope: ScopeArgs) -> Decision {
    let non_empty = |text: String| (!text.is_empty()).then_some(text);
    Decision { action, node_name: non_empty(scope.node), service: non_empty(scope.service), ..Decision::default() }
}
