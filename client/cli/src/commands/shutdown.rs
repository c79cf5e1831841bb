//! `quorate shutdown`: stops all services and agents of the cluster.

use std::time::Duration;

use futures_util::StreamExt;
use quorate::v1::{self, InstanceState, watch_recovery_response::Message};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::recovery_wait::print_progress;
use crate::app::App;
use crate::args::GlobalArgs;
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::{escape, plural};
use crate::json::Decision;
use crate::risk::{self, Risk};
use crate::service_status::{describe_failed_stop, has_unrecorded_end};
use crate::text::recovery::changes;

/// Time without an update after which the result of the shutdown is unknown. It is longer than the interval between
/// bookmarks.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(30);
/// Longest wait for the agents to exit after the services have stopped. A supervisor may start them again at once.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time without an answer after which the agents count as gone.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// The kind of the warning that the cluster of clusters loses quorum.
const QUORUM_KIND: &str = "quorum";

pub async fn run(mut app: App, yes: bool, end_quorum: bool, global: GlobalArgs) -> Result<(), Failure> {
    let before = app.recovery().await?;
    let agents = plural(before.nodes.len(), "agent");
    for (kind, text) in site_warnings(&app, global).await.unwrap_or_default() {
        // On a terminal, the answer to the question accepts the loss of quorum.
        let is_accepted = kind != QUORUM_KIND || end_quorum || !yes;
        risk::check(
            &app.out,
            "nothing was stopped",
            [Risk { kind, text: escape(&text), flag: "--end-quorum", is_accepted }],
        )?;
    }
    confirm(&format!("All services will stop, and then {agents}."), yes)?;
    let response = app.client.shut_down_cluster().await?;
    let unknown = "the shutdown was requested, but its end was not seen: check the logs of the agents";
    let final_state = await_services_stop(&app, before).await.ok_or_else(|| Failure::NotRecovered(unknown.into()))?;
    if let Some(stuck) = final_state.failed_stops.first() {
        let has_watchdog =
            final_state.fencing.iter().any(|node| node.node_name == stuck.node_name && node.watchdog.is_some());
        let reset = if has_watchdog { ", until its watchdog resets the machine" } else { "" };
        let text =
            format!("{}; it may still be in use there after the agent has exited{reset}", describe_failed_stop(stuck));
        return Err(Failure::ServiceDown(escape(&text)));
    }
    if let Some(node) =
        final_state.fencing.iter().find(|node| node.stage() != v1::FenceStage::Member && !node.instances.is_empty())
    {
        let (instances, name) = (node.instances.join(", "), &node.node_name);
        return Err(Failure::ServiceDown(escape(&format!(
            "{agents} will exit, but {instances} may still run on {name}, which is lost"
        ))));
    }
    // Waits for the agents to exit, because starting an agent that still runs has no effect.
    let _ = timeout(EXIT_TIMEOUT, await_agents_exit(&app)).await;
    let decision = Decision { action: "shutdown", ..Decision::default() }.with_response(&response, None);
    app.report(&decision, "all services have stopped; the agents exit")
}

/// Returns when no endpoint answers.
async fn await_agents_exit(app: &App) {
    while timeout(PROBE_TIMEOUT, app.client.agent()).await.is_ok_and(|response| response.is_ok()) {
        sleep(PROBE_TIMEOUT / 5).await;
    }
}

/// Returns the first status in which all instances have ended or have failed to stop.
async fn await_services_stop(app: &App, mut last: v1::Recovery) -> Option<v1::Recovery> {
    let (mut watch, mut last_update, mut is_shutting_down) = (app.client.watch_recovery(), Instant::now(), false);
    loop {
        match timeout_at(last_update + UPDATE_TIMEOUT, watch.next()).await.ok()??.ok()?.message {
            Some(Message::Recovery(recovery)) => {
                let has_all_reports = recovery.waits.iter().all(|wait| !wait.what.is_empty());
                if has_all_reports {
                    let lines =
                        changes(Some(&last), &v1::Recovery { instances: recovery.instances.clone(), ..last.clone() });
                    lines.iter().for_each(|line| print_progress(app, line));
                }
                let has_ended = |instance: &v1::ServiceInstance| {
                    instance.state() == InstanceState::Failed || recovery.failed_stops.contains(instance)
                };
                if recovery.shutting_down
                    && has_all_reports
                    && recovery.instances.iter().all(has_ended)
                    && !has_unrecorded_end(&recovery)
                {
                    return Some(recovery);
                }
                // The request is lost if the membership changes before the members receive it.
                if !recovery.shutting_down && recovery.stage() != v1::RecoveryStage::Prepare {
                    let _ = app.client.shut_down_cluster().await;
                }
                is_shutting_down = recovery.shutting_down;
                if has_all_reports {
                    last = recovery;
                }
            }
            Some(Message::NoRecovery(_)) => is_shutting_down = false,
            Some(Message::Bookmark(_)) | None => {}
        }
        if is_shutting_down {
            last_update = Instant::now();
        }
    }
}

/// Returns the effects of the shutdown on the cluster of clusters, each with its kind; none if that cluster is unknown
/// or does not answer.
async fn site_warnings(app: &App, global: GlobalArgs) -> Option<Vec<(&'static str, String)>> {
    let (level, App { client: above, .. }) = app.connect_above(global, App::without_warnings).await.ok()?;
    let site = above.agent().await.ok()?.agent?.node_name;
    let request = v1::ExplainQuorumRequest { failing_nodes: vec![site.clone()], ..<_>::default() };
    let (quorum, defined, recovery) =
        tokio::try_join!(above.explain_quorum(request), above.services(), above.recovery()).ok()?;
    if !quorum.kept {
        return Some(vec![(QUORUM_KIND, format!("{level} will lose quorum, so tickets stop in all sites"))]);
    }
    let is_manual = |name: &str| {
        let mut tickets = defined.services.iter().filter_map(|ticket| ticket.service.as_ref());
        tickets.any(|ticket| ticket.name == name && ticket.failover() == v1::Failover::Manual)
    };
    let local_tickets =
        recovery.recovery?.instances.into_iter().filter(|ticket| ticket.wanted && ticket.node_name == site);
    let warnings = local_tickets.map(|ticket| {
        let effect = if ticket.unattended {
            format!("is in maintenance, but its services stop, and it will wait for `quorate --at {level} maintenance confirm-stopped {site}`")
        } else if is_manual(&ticket.service) {
            "is manual, so it will wait for an operator, also when this site returns".to_owned()
        } else {
            "will move if this site reaches one that can take it: check that with `quorate status` there".to_owned()
        };
        ("ticket", format!("the ticket {} {effect}", ticket.service))
    });
    Some(warnings.collect())
}
