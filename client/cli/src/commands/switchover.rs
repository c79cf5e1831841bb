//! `quorate service switchover`: moves a promoted role to another instance.

use quorate::v1;

use super::recovery_wait::{RecoveryGoal, ServiceSet, Switchover, await_recovery, check_still_running, ready_services};
use super::services::recovery_hint;
use crate::app::App;
use crate::args::SwitchoverArgs;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json;
use crate::service_status::{role_name, without_role};
use crate::text::roles as text;

pub async fn run(mut app: App, args: SwitchoverArgs) -> Result<(), Failure> {
    let SwitchoverArgs { name, to, from, dry_run, force, follow } = args;
    let service = without_role(&name);
    let before = if follow.wait.is_some() { app.recovery().await? } else { v1::Recovery::default() };
    let ready_before = ready_services(&before);
    let (to_node, from_node) = (to.unwrap_or_default(), from.unwrap_or_default());
    let request = v1::SwitchOverRequest { service: service.to_owned(), to_node, from_node, dry_run, force };
    let response = app.client.switch_over(request).await?;
    if !app.out.is_json() {
        let plan = text::plan(&response, app.out.paint());
        app.out.text(&plan).map_err(Failure::ResultNotWritten)?;
    }
    let role = role_name(service);
    // A switchover is not stored, so it has no revision.
    let goal = RecoveryGoal::after(0, ServiceSet::Named(vec![service]))
        .promoted(Switchover::new(&role, &response.to_node, &before, force))
        .restarted(&ready_before);
    let recovery = await_recovery(&app, follow, goal).await?;
    let is_change = response.from_node != response.to_node;
    let (name, from, to) = (escape(service), escape(&response.from_node), escape(&response.to_node));
    let former = if from.is_empty() { String::new() } else { format!(" instead of {from}") };
    let text = match (is_change, dry_run, &recovery) {
        (false, ..) => format!("{name} is promoted on {to} already"),
        (true, true, _) => format!("{name} would be promoted on {to}{former}; nothing was changed"),
        (true, false, None) => format!("{name} will be promoted on {to}{former}{}", recovery_hint(None)),
        (true, false, Some(state)) => format!("{name} is promoted on {to}{former}{}", recovery_hint(Some(state))),
    };
    app.report(&json::Switchover::new(&response, service, is_change && !dry_run, recovery.as_ref()), &text)?;
    check_still_running(&ready_before, recovery.as_ref())
}
