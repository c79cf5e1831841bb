//! `quorate maintenance`.

use std::time::Duration;

use quorate::v1::{FenceStage, Maintenance};

use super::recovered::{Goal, Up, check, follow};
use crate::app::App;
use crate::args::{FollowArgs, MaintenanceAction, ScopeArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::json::Decision;
use crate::text::services as text;
use crate::words::clean;

/// How long it may take until services run on without their agents: only then agents can be stopped.
const LONGEST: Duration = Duration::from_secs(30);

pub async fn run(app: App, action: MaintenanceAction) -> Result<(), Failure> {
    match action {
        MaintenanceAction::On { scope, reason } => begin(app, scope, reason).await,
        MaintenanceAction::Off { scope, follow } => end(app, scope, follow).await,
        MaintenanceAction::ConfirmStopped { node, yes } => confirm_stopped(app, node, yes).await,
    }
}

async fn begin(mut app: App, scope: ScopeArgs, reason: String) -> Result<(), Failure> {
    let answer = app.client.maintain(Maintenance { reason, ..message(&scope) }).await?;
    let wait = FollowArgs { wait: Some(Some(LONGEST)) };
    let recovery = follow(&app, wait, Goal::unattended(answer.revision, &scope)).await?;
    let said = format!(
        "{} is in maintenance: nothing is started, stopped or checked",
        text::scope(&scope.node, &scope.service)
    );
    app.report(&decision("maintenance-on", scope).answered(&answer, recovery.as_ref()), &said)
}

async fn end(mut app: App, scope: ScopeArgs, wait: FollowArgs) -> Result<(), Failure> {
    let answer = app.client.end_maintenance(message(&scope)).await?;
    warn_of_absent_nodes(&app).await;
    let recovery = follow(&app, wait, Goal::after(answer.revision, Up::All).up(Up::All)).await?;
    if let Some(recovery) = &recovery {
        check(&app, &Up::All, recovery).await?;
    }
    // Maintenance is over, whether or not the rest can be listed.
    let left = app.client.services().await.map(|answer| answer.maintenance).unwrap_or_default();
    let left: Vec<String> = left.iter().map(|one| text::scope(&one.node_name, &one.service)).collect();
    let more = if left.is_empty() { String::new() } else { format!("; still in maintenance: {}", left.join(", ")) };
    let said = format!("maintenance of {} has ended{more}", text::scope(&scope.node, &scope.service));
    app.report(&decision("maintenance-off", scope).answered(&answer, recovery.as_ref()), &said)
}

/// Names the instances that wait for absent nodes. The maintenance has ended, so a failure to ask is no error.
async fn warn_of_absent_nodes(app: &App) {
    let recovery = app.client.recovery().await.ok().and_then(|answer| answer.recovery).unwrap_or_default();
    for node in recovery.fencing.iter().filter(|node| node.stage() == FenceStage::Blocked && !node.instances.is_empty())
    {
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
