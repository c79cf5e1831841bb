//! `quorate fence`: configures, shows and tests fencing.

use std::path::PathBuf;
use std::time::Duration;

use quorate::Reason;
use quorate::v1::{self, FenceCheckResult, FenceStage};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::recovery::warn_about_last_copies;
use super::recovery_wait::print_progress;
use crate::app::App;
use crate::args::FenceAction;
use crate::confirm::confirm;
use crate::definition::{self, devices};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json::{Fencing, Shifts};
use crate::text::{fencing as text, recovery::shifts};

/// Interval between status checks during a fence test.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time for which a fence test tolerates a missing primary.
const NO_PRIMARY_TIMEOUT: Duration = Duration::from_secs(30);

pub async fn run(mut app: App, action: FenceAction) -> Result<(), Failure> {
    match action {
        FenceAction::Apply { files, dry_run, yes } => apply(app, &files, dry_run, yes).await,
        FenceAction::Show => {
            let response = app.client.fencing_config().await?;
            let file = devices::to_file(response.config.unwrap_or_default()).map_err(Failure::Usage)?;
            let toml = toml::to_string(&file).map_err(|error| Failure::Usage(error.to_string()))?;
            app.out.show(&file, |_| toml)?;
            Failure::if_stale(response.header.as_ref())
        }
        FenceAction::List => {
            let (recovery, is_above) = (app.recovery().await?, app.is_cluster_of_clusters().await);
            Ok(app.out.show(&Fencing::from(&recovery), |paint| text::list(&recovery, is_above, paint))?)
        }
        FenceAction::Plan { node } => show_plan(app, &node).await,
        FenceAction::Test { node: Some(node), power_off: true, level, yes } => power_off(app, &node, level, yes).await,
        FenceAction::Test { node, .. } => check_devices(app, node.as_deref()).await,
        FenceAction::Confirm { node, yes } => confirm_off(app, &node, yes).await,
    }
}

fn find_node(recovery: &v1::Recovery, name: &str) -> Result<v1::NodeFencing, Failure> {
    let member = v1::NodeFencing { node_name: name.into(), stage: FenceStage::Member.into(), ..<_>::default() };
    let fencing = recovery
        .fencing
        .iter()
        .find(|node| node.node_name == name)
        .cloned()
        .or(is_member(recovery, name).then_some(member));
    fencing.ok_or_else(|| {
        Failure::NotFound(format!("{name:?} is no member, has no fence device, and nothing waits for it"))
    })
}

fn is_member(recovery: &v1::Recovery, name: &str) -> bool {
    recovery.nodes.iter().any(|node| node.node_name == name)
}

fn dry_run_request(config: v1::FencingConfig) -> v1::ConfigureFencingRequest {
    v1::ConfigureFencingRequest { config: Some(config), dry_run: true, expected_revision: None }
}

/// Fails unless the cluster already has the fence devices that the service files define.
pub async fn require_applied(app: &App, config: v1::FencingConfig) -> Result<(), Failure> {
    if app.client.configure_fencing(dry_run_request(config)).await?.changes.is_empty() {
        return Ok(());
    }
    Err(Failure::Usage(
        "the fence devices in these files differ from the cluster's: run `quorate fence apply FILE` with them first"
            .into(),
    ))
}

async fn apply(mut app: App, files: &[PathBuf], is_dry_run: bool, yes: bool) -> Result<(), Failure> {
    let config = definition::read(files).map_err(Failure::Usage)?.fencing;
    let request =
        dry_run_request(config.ok_or_else(|| Failure::Usage("the files have no table [fencing.NAME]".into()))?);
    let v1::ConfigureFencingResponse { mut revision, changes, warnings, .. } =
        app.client.configure_fencing(request.clone()).await?;
    let lines = changes.iter().cloned().chain(warnings.iter().map(|warning| format!("! {warning}")));
    let plan: String = lines.map(|line| escape(&line) + "\n").collect();
    let applied = !is_dry_run && !changes.is_empty();
    if !app.out.is_json() {
        app.out.text(&plan)?;
    } else if applied && !yes {
        eprint!("{plan}");
    }
    if applied {
        confirm("The fence devices will be changed according to this plan.", yes)?;
        let request = v1::ConfigureFencingRequest { dry_run: false, expected_revision: Some(revision), ..request };
        revision = app.client.configure_fencing(request).await?.revision;
    }
    let text = if applied { "applied; check the devices with `quorate fence test`" } else { "nothing was changed" };
    app.report(&json!({ "applied": applied, "revision": revision, "changes": changes, "warnings": warnings }), text)
}

async fn show_plan(mut app: App, name: &str) -> Result<(), Failure> {
    let recovery = app.recovery().await?;
    let node = find_node(&recovery, name)?;
    let failed_nodes = is_member(&recovery, name).then(|| name.to_owned()).into_iter().collect();
    let forecast =
        app.client.explain_recovery(v1::ExplainRecoveryRequest { failed_nodes, drained_nodes: Vec::new() }).await?;
    let moves = [forecast.shifts.as_slice(), &forecast.restarts].concat();
    let json = json!({ "node": crate::json::NodeFencing::from(&node), "forecast": Shifts::from(&forecast) });
    let defined = app.client.services().await?.services;
    let services = defined.iter().filter_map(|service| service.service.as_ref());
    let manual: Vec<_> = services
        .filter(|service| service.failover() == v1::Failover::Manual)
        .map(|service| service.name.as_str())
        .collect();
    Ok(app.out.show(&json, |paint| {
        text::plan(&node, &manual) + &if is_member(&recovery, name) { shifts(&moves, paint) } else { String::new() }
    })?)
}

/// Returns the first status for which `is_done` holds.
async fn await_status(app: &App, mut is_done: impl FnMut(&v1::Recovery) -> bool) -> Result<v1::Recovery, Failure> {
    let mut last_response = Instant::now();
    loop {
        sleep(POLL_INTERVAL).await;
        match app.recovery().await {
            Ok(recovery) if is_done(&recovery) => return Ok(recovery),
            Ok(_) => last_response = Instant::now(),
            Err(error)
                if error.reason().is_none_or(|reason| *reason == Reason::QuorumLost)
                    && last_response.elapsed() < NO_PRIMARY_TIMEOUT => {}
            Err(error) => {
                return Err(Failure::Partial { done: "the test has begun, but its result is unknown".into(), error });
            }
        }
    }
}

async fn check_devices(mut app: App, name: Option<&str>) -> Result<(), Failure> {
    if let Some(name) = name {
        find_node(&app.recovery().await?, name)?;
    }
    app.client.test_fencing(None).await?;
    let is_selected = |node: &v1::NodeFencing| name.is_none_or(|name| node.node_name == name);
    let is_pending = |recovery: &v1::Recovery, node: &v1::NodeFencing| {
        let is_arming =
            node.watchdog.as_ref().is_some_and(|watchdog| watchdog.timeout.is_none()) && node.problems.is_empty();
        is_arming && is_member(recovery, &node.node_name)
            || node.checks.is_empty() && !node.executor.is_empty()
            || node.checks.iter().any(|check| check.result() == FenceCheckResult::Pending)
    };
    let mut recovery = await_status(&app, |recovery| {
        !recovery.fencing.iter().any(|node| is_selected(node) && is_pending(recovery, node))
    })
    .await?;
    recovery.fencing.retain(is_selected);
    app.out.show(&Fencing::from(&recovery), |paint| text::checks(&recovery.fencing, paint))?;
    let problem = |node: &v1::NodeFencing| {
        let is_unprotected = node.stage() == FenceStage::Member && node.checks.is_empty() && node.watchdog.is_none();
        let problem = node
            .problems
            .first()
            .map(String::as_str)
            .or(is_unprotected.then_some("no other member and no watchdog can fence it"));
        problem.map(|problem| escape(&format!("{}: {problem}", node.node_name)))
    };
    // A device that fails matters more than a node without one.
    recovery.fencing.sort_by_key(|node| node.problems.is_empty());
    let has_no_device = recovery.fencing.iter().all(|node| node.levels.is_empty() && node.watchdog.is_none());
    let problem = has_no_device
        .then(|| "there is no fence device to test".into())
        .or_else(|| recovery.fencing.iter().find_map(problem));
    problem.map_or(Ok(()), |problem| Err(Failure::ServiceDown(problem)))
}

async fn power_off(mut app: App, name: &str, level: Option<u32>, yes: bool) -> Result<(), Failure> {
    let before = app.recovery().await?;
    let (display_name, mut node) = (escape(name), find_node(&before, name)?);
    warn_about_last_copies(&mut app, &before, &[name.to_owned()]);
    let request = v1::ExplainRecoveryRequest { failed_nodes: Vec::new(), drained_nodes: vec![name.to_owned()] };
    // The agent gives the reason if it refuses the test.
    let shifts = app.client.explain_recovery(request).await.map(|forecast| forecast.shifts).unwrap_or_default();
    for shift in shifts.iter().filter(|shift| shift.to_node.is_empty()) {
        let text = format!("{}/{} has no other node, and stops during the test", shift.service, shift.instance);
        app.out.warn("no_other_node", &escape(&text));
    }
    confirm(
        &format!("The services of {display_name} will move away. Then its power will be cut, without a shutdown."),
        yes,
    )?;
    app.client.test_fence_level(name, level.unwrap_or(0)).await?;
    if !app.out.is_json() {
        eprintln!(
            "The test continues if you end this command. To cancel it: quorate maintenance on --node {display_name} --reason test"
        );
    }
    let previous_proof_time = node.last_proof.as_ref().and_then(|proof| proof.time);
    let is_done = |recovery: &v1::Recovery| {
        let previous = std::mem::replace(&mut node, find_node(recovery, name).unwrap_or_default());
        if node.reason != previous.reason && !node.reason.is_empty() {
            print_progress(&app, &text::status_line(&node));
        }
        node.stage() != FenceStage::Pending && node.last_proof.as_ref().is_none_or(|proof| !proof.powering_on)
    };
    let final_state = await_status(&app, is_done).await?;
    let Some(proof) = node
        .last_proof
        .as_ref()
        .filter(|proof| proof.time != previous_proof_time && proof.kind() == v1::FenceProofKind::Device)
    else {
        let failures = final_state.instances.iter().filter(|instance| instance.state() == v1::InstanceState::Failed);
        let failure = failures
            .filter(|instance| shifts.iter().any(|shift| shift.service == instance.service))
            .map(|instance| {
                format!(
                    "{}/{} fails on {}: {}",
                    instance.service, instance.instance, instance.node_name, instance.reason
                )
            })
            .next();
        let reason = node.problems.iter().chain([&node.reason]).chain(&failure).find(|reason| !reason.is_empty());
        return Err(Failure::ServiceDown(format!(
            "{display_name} was not fenced: {}",
            reason.map_or("see `quorate history`".into(), |reason| escape(reason))
        )));
    };
    if !node.reason.is_empty() {
        return Err(Failure::ServiceDown(escape(&format!(
            "{name} was switched off, but not on again: {}",
            node.reason
        ))));
    }
    for (number, other) in (1..).zip(&node.levels).filter(|(number, _)| level.is_none_or(|level| level == *number)) {
        let devices = other.devices.join(", ");
        if !proof.text.ends_with(&format!(" by {devices}")) {
            let text = format!("{devices} is not tested: run `quorate fence test {name} --power-off --level {number}`");
            app.out.warn("untested_level", &escape(&text));
        }
    }
    app.report(&crate::json::NodeFencing::from(&node), &format!("{display_name} was {}", escape(&proof.text)))
}

async fn confirm_off(mut app: App, name: &str, yes: bool) -> Result<(), Failure> {
    let recovery = app.recovery().await?;
    let (display_name, node) = (escape(name), find_node(&recovery, name)?);
    if node.stage() != FenceStage::Member && !node.instances.is_empty() {
        let instances = escape(&node.instances.join(", "));
        confirm(
            &format!(
                "{instances} will start elsewhere. If {display_name} is not really off, two nodes may write the same data."
            ),
            yes,
        )?;
    }
    let instances = app.client.confirm_fenced(name, recovery.epoch).await?.instances;
    let is_awaited = |other: &&v1::NodeFencing| {
        other.node_name != name
            && other.stage() == FenceStage::Blocked
            && other.instances.iter().any(|instance| instances.contains(instance))
    };
    let others: Vec<_> = recovery.fencing.iter().filter(is_awaited).map(|other| escape(&other.node_name)).collect();
    let text = match instances.as_slice() {
        _ if !others.is_empty() => {
            format!("{display_name} is confirmed as off; the services still wait for {}", others.join(", "))
        }
        [] => format!("nothing waits for {display_name}"),
        _ => format!("{display_name} is confirmed as off; {} may start elsewhere", escape(&instances.join(", "))),
    };
    app.report(&json!({ "node_name": name, "instances": instances }), &text)
}
