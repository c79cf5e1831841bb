//! `quorate shutdown`: stops all services and agents of the cluster.

use std::time::Duration;

use futures_util::StreamExt;
use quorate::v1::{self, InstanceState, watch_recovery_response::Message};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::recovered::print_progress;
use crate::app::App;
use crate::args::Global;
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::json::Decision;
use crate::standing::{failed_stop, has_unrecorded_end};
use crate::text::recovery::changes;
use crate::words::{clean, count};

/// Time without an update after which the result of the shutdown is unknown. It is longer than the interval between
/// bookmarks.
const SILENCE: Duration = Duration::from_secs(30);
/// Longest wait for the agents to exit after the services have stopped. A supervisor may start them again at once.
const EXIT_TIME: Duration = Duration::from_secs(10);
/// Time without an answer after which the agents count as gone.
const ANSWER_TIME: Duration = Duration::from_millis(500);

pub async fn run(mut app: App, yes: bool, global: Global) -> Result<(), Failure> {
    let before = app.recovery().await?;
    let agents = count(before.nodes.len(), "agent");
    for (kind, text) in site_warnings(&app, global).await.unwrap_or_default() {
        app.out.warn(kind, &clean(&text));
    }
    confirm(&format!("All services will stop, and then {agents}."), yes)?;
    let answer = app.client.shut_down_cluster().await?;
    let unknown = "the shutdown was requested, but its end was not seen: check the logs of the agents";
    let end = follow(&app, before).await.ok_or_else(|| Failure::NotRecovered(unknown.into()))?;
    if let Some(stuck) = end.failed_stops.first() {
        let is_guarded = end.fencing.iter().any(|node| node.node_name == stuck.node_name && node.watchdog.is_some());
        let reset = if is_guarded { ", until its watchdog resets the machine" } else { "" };
        let text = format!("{}; it may still be in use there after the agent has exited{reset}", failed_stop(stuck));
        return Err(Failure::Unsound(clean(&text)));
    }
    if let Some(node) =
        end.fencing.iter().find(|node| node.stage() != v1::FenceStage::Member && !node.instances.is_empty())
    {
        let (instances, name) = (node.instances.join(", "), &node.node_name);
        return Err(Failure::Unsound(clean(&format!(
            "{agents} will exit, but {instances} may still run on {name}, which is lost"
        ))));
    }
    // Waits for the agents to exit, because starting an agent that still runs has no effect.
    let _ = timeout(EXIT_TIME, agents_are_gone(&app)).await;
    let decision = Decision { action: "shutdown", ..Decision::default() }.answered(&answer, None);
    app.report(&decision, "all services have stopped; the agents exit")
}

/// Returns when no endpoint answers.
async fn agents_are_gone(app: &App) {
    while timeout(ANSWER_TIME, app.client.agent()).await.is_ok_and(|answer| answer.is_ok()) {
        sleep(ANSWER_TIME / 5).await;
    }
}

/// Returns the first status in which all instances have ended or have failed to stop.
async fn follow(app: &App, mut last: v1::Recovery) -> Option<v1::Recovery> {
    let (mut watch, mut heard, mut is_under_way) = (app.client.watch_recovery(), Instant::now(), false);
    loop {
        match timeout_at(heard + SILENCE, watch.next()).await.ok()??.ok()?.message {
            Some(Message::Recovery(now)) => {
                let has_all_reports = now.waits.iter().all(|wait| !wait.what.is_empty());
                if has_all_reports {
                    let lines =
                        changes(Some(&last), &v1::Recovery { instances: now.instances.clone(), ..last.clone() });
                    lines.iter().for_each(|line| print_progress(app, line));
                }
                let has_ended =
                    |one: &v1::ServiceInstance| one.state() == InstanceState::Failed || now.failed_stops.contains(one);
                if now.shutting_down
                    && has_all_reports
                    && now.instances.iter().all(has_ended)
                    && !has_unrecorded_end(&now)
                {
                    return Some(now);
                }
                // The request is lost if the membership changes before the members receive it.
                if !now.shutting_down && now.stage() != v1::RecoveryStage::Prepare {
                    let _ = app.client.shut_down_cluster().await;
                }
                is_under_way = now.shutting_down;
                if has_all_reports {
                    last = now;
                }
            }
            Some(Message::NoRecovery(_)) => is_under_way = false,
            Some(Message::Bookmark(_)) | None => {}
        }
        if is_under_way {
            heard = Instant::now();
        }
    }
}

/// Returns the effects of the shutdown on the cluster of clusters, each with its kind; none if that cluster is unknown
/// or does not answer.
async fn site_warnings(app: &App, global: Global) -> Option<Vec<(&'static str, String)>> {
    let (level, App { client: above, .. }) = app.above(global, App::without_warnings).await.ok()?;
    let site = above.agent().await.ok()?.agent?.node_name;
    let request = v1::ExplainQuorumRequest { failing_nodes: vec![site.clone()], ..<_>::default() };
    let (quorum, defined, recovery) =
        tokio::try_join!(above.explain_quorum(request), above.services(), above.recovery()).ok()?;
    if !quorum.kept {
        return Some(vec![("quorum", format!("{level} will lose quorum, so tickets stop in all sites"))]);
    }
    let is_manual = |name: &str| {
        let mut tickets = defined.services.iter().filter_map(|one| one.service.as_ref());
        tickets.any(|one| one.name == name && one.failover() == v1::Failover::Manual)
    };
    let held = recovery.recovery?.instances.into_iter().filter(|one| one.wanted && one.node_name == site);
    let warnings = held.map(|one| {
        let effect = if one.unattended {
            format!("is in maintenance, but its services stop, and it will wait for `quorate --at {level} maintenance confirm-stopped {site}`")
        } else if is_manual(&one.service) {
            "is manual, so it will wait for an operator, also when this site returns".to_owned()
        } else {
            "will move if this site reaches one that can take it: check that with `quorate status` there".to_owned()
        };
        ("ticket", format!("the ticket {} {effect}", one.service))
    });
    Some(warnings.collect())
}
