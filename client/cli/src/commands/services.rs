//! `quorate service`: defines, controls and shows services.

use std::collections::BTreeMap;

use quorate::v1::{self, ChangeKind, placement::Count};
use quorate::{Error, Reason};

use super::recovery_wait::{
    RecoveryGoal, ServiceSet, await_recovery, check_running, check_still_running, ready_before_change,
};
use super::{fence, logs, switchover};
use crate::app::App;
use crate::args::{
    ApplyArgs, DisableArgs, InstanceName, MoveArgs, RecoveryWaitArgs, RemoveArgs, ServiceAction, ServiceNamesArgs,
    ShowArgs,
};
use crate::confirm::confirm;
use crate::definition::{self, Definitions, most_similar};
use crate::failure::Failure;
use crate::formatting::{escape, escape_lines, plural};
use crate::hints::{qualified, qualify};
use crate::json::{self, Decision};
use crate::output::Paint;
use crate::service_status::{ServiceStatus, Services, diagnose as explain, is_role, without_role};
use crate::text::services::{self as text, Fields};

pub async fn run(app: App, action: ServiceAction) -> Result<(), Failure> {
    match action {
        ServiceAction::Apply(args) => apply(app, args).await,
        ServiceAction::List => list(app).await,
        ServiceAction::Show(args) => show(app, ShowArgs { name: without_role(&args.name).to_owned(), ..args }).await,
        ServiceAction::Why { name } => explain_service(app, without_role(&name)).await,
        ServiceAction::Logs(args) => logs::run(app, args).await,
        ServiceAction::Agents { name } => agents(app, &name).await,
        ServiceAction::Start(args) => control(app, ControlAction::Start, args).await,
        ServiceAction::Stop(args) => control(app, ControlAction::Stop, args).await,
        ServiceAction::Restart { args, node } => control(app, ControlAction::Restart(node.as_deref()), args).await,
        ServiceAction::Rollback(args) => control(app, ControlAction::RollBack, args).await,
        ServiceAction::Enable(args) => control(app, ControlAction::Enable, args).await,
        ServiceAction::Disable(args) => disable(app, args).await,
        ServiceAction::Move(args) => move_instance(app, args).await,
        ServiceAction::Switchover(args) => switchover::run(app, args).await,
        ServiceAction::Remove(args) => remove(app, args).await,
    }
}

/// Maximum number of plans while other clients keep changing the definitions.
const MAX_PLAN_ATTEMPTS: usize = 5;

/// Options for applying a plan.
struct ApplyOptions {
    dry_run: bool,
    yes: bool,
    follow: RecoveryWaitArgs,
    /// Whether all applied services must stay up.
    must_stay_up: bool,
}

async fn apply(mut app: App, args: ApplyArgs) -> Result<(), Failure> {
    let Definitions { services, fencing } = definition::read(&args.files).map_err(Failure::Usage)?;
    if let Some(config) = fencing {
        fence::require_applied(&app, config).await?;
    }
    if services.is_empty() && !args.prune {
        return Err(Failure::Usage("the files define no service: there is no table [services.NAME]".to_owned()));
    }
    let request = v1::ApplyServicesRequest { services, prune: args.prune, ..v1::ApplyServicesRequest::default() };
    let options = ApplyOptions { dry_run: args.dry_run, yes: args.yes, follow: args.follow, must_stay_up: true };
    for _ in 1..MAX_PLAN_ATTEMPTS {
        match plan_and_apply(&mut app, request.clone(), &options).await {
            // `--yes` also accepts the new plan after another client's change, unless `--prune` could remove that
            // change.
            Err(Failure::PlanOutdated(_)) if args.yes && !args.prune => {}
            result => return result,
        }
    }
    plan_and_apply(&mut app, request, &options).await
}

/// Removes services by applying all others unchanged.
async fn remove(mut app: App, args: RemoveArgs) -> Result<(), Failure> {
    let response = app.client.services().await?;
    for name in &args.names {
        find_service(&response.services, name)?;
    }
    let existing = response.services.iter().filter_map(|defined| defined.service.clone());
    let services = existing.filter(|service| !args.names.contains(&service.name)).collect();
    let request =
        v1::ApplyServicesRequest { services, prune: true, dry_run: false, expected_revision: response.revision };
    let options = ApplyOptions { dry_run: args.dry_run, yes: args.yes, follow: args.follow, must_stay_up: false };
    plan_and_apply(&mut app, request, &options).await
}

/// Shows the plan, asks for confirmation, and applies exactly that plan.
async fn plan_and_apply(
    app: &mut App,
    request: v1::ApplyServicesRequest,
    options: &ApplyOptions,
) -> Result<(), Failure> {
    let dry_run = v1::ApplyServicesRequest { dry_run: true, ..request.clone() };
    let plan = app.client.apply_services(dry_run).await.map_err(map_conflict)?;
    // If the definitions read here are newer than the plan, the agent refuses the plan.
    let has_change = plan.changes.iter().any(|entry| entry.kind() == ChangeKind::Changed);
    let existing = if has_change { app.client.services().await?.services } else { Vec::new() };
    show_plan(app, &plan, &request.services, &existing, options)?;
    let mut response = plan;
    let applied = !options.dry_run && !response.changes.is_empty();
    if applied {
        let changes = plural(response.changes.len(), "service");
        confirm(&format!("{changes} will be changed according to this plan."), options.yes)?;
        let request = v1::ApplyServicesRequest { expected_revision: response.revision, ..request.clone() };
        let planned = std::mem::take(&mut response.changes);
        response = app.client.apply_services(request).await.map_err(map_conflict)?;
        if response.changes.is_empty() {
            // An earlier attempt applied the plan, but its response was lost.
            response.changes = planned;
        }
    }
    let names = request.services.iter().map(|service| service.name.as_str());
    let up = if options.must_stay_up { ServiceSet::Named(names.collect()) } else { ServiceSet::Empty };
    let changed = ServiceSet::Named(response.changes.iter().map(|change| change.name.as_str()).collect());
    let recovery =
        await_recovery(app, options.follow, RecoveryGoal::after(response.revision, changed).up(up.clone())).await?;
    let summary = || format!("applied; the definitions are at revision {}\n", response.revision);
    let plan = json::Plan::new(&response, applied, recovery.as_ref());
    app.report_with(&plan, |_| if applied { summary() } else { String::new() })?;
    let Some(recovery) = recovery else { return Ok(()) };
    if options.must_stay_up && recovery.revision > response.revision {
        check_unchanged(app, &request.services).await?;
    }
    check_running(app, &up, &recovery).await
}

/// Fails if another client has replaced one of the applied definitions.
async fn check_unchanged(app: &App, applied: &[v1::Service]) -> Result<(), Failure> {
    let current = app.client.services().await?.services;
    let replaced =
        applied.iter().find(|service| current.iter().all(|defined| defined.service.as_ref() != Some(service)));
    replaced.map_or(Ok(()), |v1::Service { name, .. }| {
        Err(Failure::ServiceDown(format!("{name} was changed again during the wait; see `quorate history`")))
    })
}

/// Prints the plan. With JSON, standard output has only one document, so a plan that needs confirmation goes to
/// standard error.
fn show_plan(
    app: &mut App,
    plan: &v1::ApplyServicesResponse,
    services: &[v1::Service],
    existing: &[v1::DefinedService],
    options: &ApplyOptions,
) -> Result<(), Failure> {
    let is_changed =
        |name: &str| plan.changes.iter().any(|entry| entry.name == name && entry.kind() == ChangeKind::Changed);
    let fields = |services: &mut dyn Iterator<Item = &v1::Service>| -> BTreeMap<String, Fields> {
        let to_fields = |service: &v1::Service| {
            let definition = definition::from_message(service).ok()?;
            Some((service.name.clone(), definition::fields(&definition)))
        };
        services.filter(|service| is_changed(&service.name)).filter_map(to_fields).collect()
    };
    let before = fields(&mut existing.iter().filter_map(|entry| entry.service.as_ref()));
    let after = fields(&mut services.iter());
    if !app.out.is_json() {
        let mut plan = plan.clone();
        let reasons = plan.shifts.iter_mut().chain(&mut plan.restarts).map(|shift| &mut shift.reason);
        let waits = plan.failover_waits.iter_mut().map(|wait| &mut wait.reason);
        reasons.chain(waits).chain(&mut plan.warnings).for_each(qualify);
        let text = text::plan(&plan, &before, &after, app.out.paint());
        app.out.verbatim(|out| out.text(&text))?;
    } else if !options.yes && !options.dry_run {
        let paint = Paint::new(crate::args::Color::Never, false, true);
        eprint!("{}", text::plan(plan, &before, &after, paint));
    }
    Ok(())
}

fn map_conflict(error: Error) -> Failure {
    if error.reason() == Some(&Reason::Conflict) { Failure::PlanOutdated(error) } else { error.into() }
}

async fn list(mut app: App) -> Result<(), Failure> {
    let services = read_services(&app).await?;
    Ok(app.out.show(&json::Services::new(&services), |paint| text::list(&services, paint))?)
}

async fn agents(mut app: App, name: &str) -> Result<(), Failure> {
    let response = app.client.service_agents(name).await?;
    let text = |paint| match name {
        "" => text::agents(&response.agents),
        _ => response.agents.iter().map(|agent| text::agent(agent, paint)).collect(),
    };
    Ok(app.out.show(&json::ServiceAgents::from(&response), text)?)
}

async fn read_services(app: &App) -> Result<Services, Error> {
    Ok(Services { defined: app.client.services().await?, recovery: app.recovery().await? })
}

async fn show(mut app: App, args: ShowArgs) -> Result<(), Failure> {
    if args.toml {
        let response = app.client.services().await?;
        let toml = to_toml(find_service(&response.services, &args.name)?)?;
        let text = if app.out.is_terminal() { escape_lines(&toml) } else { toml };
        app.out.verbatim(|out| out.text(&text))?;
        return Failure::if_stale(response.header.as_ref());
    }
    let Services { defined: response, recovery } = read_services(&app).await?;
    let defined = find_service(&response.services, &args.name)?;
    let status = ServiceStatus::new(defined, &recovery);
    let mut explanation =
        explain(&args.name, &response.services, &recovery).ok_or_else(|| not_found(&response.services, &args.name))?;
    explanation.causes.iter_mut().map(|cause| &mut cause.text).chain(&mut explanation.advice).for_each(qualify);
    let toml = to_toml(defined)?;
    let definition = definition::from_message(&defined.service.clone().unwrap_or_default()).map_err(Failure::Usage)?;
    let report = json::ServiceDetails::new(response.header.as_ref(), &status, definition, &explanation);
    let text = |paint| format!("{}\n{}", qualified(&text::details(&status, &explanation, paint)), escape_lines(&toml));
    Ok(app.out.verbatim(|out| out.show(&report, text))?)
}

fn to_toml(defined: &v1::DefinedService) -> Result<String, Failure> {
    let service = defined.service.clone().unwrap_or_default();
    let definition = definition::from_message(&service).map_err(Failure::Usage)?;
    definition::to_toml([(service.name, definition)]).map_err(Failure::Usage)
}

async fn explain_service(mut app: App, name: &str) -> Result<(), Failure> {
    let Services { defined: response, recovery } = match read_services(&app).await {
        Err(error) if error.reason() == Some(&Reason::QuorumLost) => {
            let text = "the state of services is unknown without quorum: no service is started, and most are stopped";
            return Err(Failure::ServiceDown(format!("{text}; see `quorate quorum` ({error})")));
        }
        read => read?,
    };
    let status = ServiceStatus::new(find_service(&response.services, name)?, &recovery);
    let explanation =
        explain(name, &response.services, &recovery).ok_or_else(|| not_found(&response.services, name))?;
    // The output of instances that work would displace that of one that fails.
    let mut nodes = explanation.causes.iter().filter(|cause| cause.service == name).flat_map(|cause| &cause.node_name);
    let is_member = |node: &&String| recovery.nodes.iter().any(|member| member.node_name == **node);
    let has_ready = status.instances.iter().any(|entry| entry.state() == v1::InstanceState::Ready);
    let node = nodes.find(is_member).filter(|_| has_ready).cloned().unwrap_or_default();
    let log_lines = if explanation.is_running { Vec::new() } else { logs::last_lines(&app, name, node).await };
    app.out
        .show(&json::DiagnosisOutput::new(response.header.as_ref(), &status, &explanation, &log_lines), |paint| {
            text::diagnosis_text(&status, &explanation, paint) + &text::last_output(&log_lines)
        })?;
    if explanation.is_running { Ok(()) } else { Err(Failure::NotRunning) }
}

fn find_service<'a>(services: &'a [v1::DefinedService], name: &str) -> Result<&'a v1::DefinedService, Failure> {
    let has_name = |defined: &&v1::DefinedService| defined.service.as_ref().is_some_and(|service| service.name == name);
    services.iter().find(has_name).ok_or_else(|| not_found(services, name))
}

fn not_found(services: &[v1::DefinedService], name: &str) -> Failure {
    let names = services.iter().filter_map(|defined| defined.service.as_ref()).map(|service| service.name.as_str());
    let suggestion =
        most_similar(name, names).map(|suggestion| format!(": did you mean {suggestion:?}?")).unwrap_or_default();
    Failure::NotFound(format!("there is no service {name:?}{suggestion}"))
}

/// Action to apply to services.
#[derive(Debug, Clone, Copy)]
enum ControlAction<'a> {
    Start,
    Stop,
    /// Restarts on the given node only, if a node is named.
    Restart(Option<&'a str>),
    RollBack,
    Enable,
}

/// Applies the action to one service after another. A failure ends the loop, and is reported after the completed
/// actions.
async fn control(mut app: App, control: ControlAction<'_>, args: ServiceNamesArgs) -> Result<(), Failure> {
    let affected = ServiceSet::Named(args.names.iter().filter_map(|name| name.split('/').next()).collect());
    let rollback =
        if matches!(control, ControlAction::RollBack) { roll_back(&app, &args.names).await? } else { <_>::default() };
    for (index, name) in args.names.iter().enumerate() {
        let client = &app.client;
        let (action, effect, response) = match control {
            ControlAction::Start => ("start", "will start", client.start_service(name).await?),
            ControlAction::Stop => ("stop", "will stop", client.stop_service(name).await?),
            ControlAction::Restart(node) => ("restart", "will restart", restart(&app, name, node).await?),
            ControlAction::RollBack => ("rollback", "has its previous definition", rollback.clone()),
            ControlAction::Enable => ("enable", "is enabled", client.enable_service(name).await?),
        };
        let is_last = index + 1 == args.names.len();
        let flags = if is_last { args.follow } else { RecoveryWaitArgs::default() };
        let must_stay_up = is_last && !matches!(control, ControlAction::Stop);
        let up = if must_stay_up { affected.clone() } else { ServiceSet::Empty };
        let stops = args
            .names
            .iter()
            .map(String::as_str)
            .filter(|_| matches!(control, ControlAction::Stop | ControlAction::Restart(None)));
        let goal = RecoveryGoal::after(response.revision, affected.clone()).stops(stops.collect()).up(up.clone());
        let recovery = await_recovery(&app, flags, goal).await?;
        let text = format!("{} {effect}{}", escape(name), recovery_hint(recovery.as_ref()));
        let decision = Decision { action, service: Some(name.clone()), ..Decision::default() };
        let decision = decision.with_response(&response, recovery.as_ref());
        // Several documents have one line each.
        if args.names.len() > 1 {
            app.report_line(&decision, &text)?;
        } else {
            app.report(&decision, &text)?;
        }
        if let Some(recovery) = recovery {
            check_running(&app, &up, &recovery).await?;
        }
    }
    Ok(())
}

/// Restarts a service, or the instance that a number or a node selects.
async fn restart(app: &App, name: &str, node: Option<&str>) -> Result<v1::ControlServiceResponse, Failure> {
    let InstanceName { service, index } = name.parse().map_err(Failure::Usage)?;
    let index = match (index, node) {
        (None, None) => return Ok(app.client.restart_service(name).await?),
        (Some(index), _) => index,
        (None, Some(node)) => {
            let instances = app.recovery().await?.instances;
            let instance = instances
                .iter()
                .filter(|candidate| candidate.service == service && candidate.node_name == node)
                .max_by_key(|candidate| candidate.wanted);
            instance.ok_or_else(|| Failure::NotFound(format!("{service:?} has no instance on {node:?}")))?.instance
        }
    };
    Ok(app.client.restart_instance(&service, index, node.unwrap_or_default()).await?)
}

/// Returns services to their previous definitions in one step.
async fn roll_back(app: &App, names: &[String]) -> Result<v1::ControlServiceResponse, Error> {
    let names = Vec::from_iter(names.iter().map(String::as_str));
    app.client.roll_back_services(&names, app.client.services().await?.revision).await
}

pub(super) fn recovery_hint(recovery: Option<&v1::Recovery>) -> &'static str {
    if recovery.is_some_and(|recovery| recovery.unplaced.is_empty() && recovery.stage() == v1::RecoveryStage::Recovered)
    {
        "; recovery is complete"
    } else {
        "; see `quorate recovery`"
    }
}

async fn disable(mut app: App, args: DisableArgs) -> Result<(), Failure> {
    let response = app.client.disable_service(&args.name, &args.reason).await?;
    let goal = RecoveryGoal::after(response.revision, ServiceSet::Named(vec![&args.name])).stops(vec![&args.name]);
    let recovery = await_recovery(&app, args.follow, goal).await?;
    let text = format!("{} is disabled{}", escape(&args.name), recovery_hint(recovery.as_ref()));
    let decision = Decision { action: "disable", service: Some(args.name), ..Decision::default() };
    app.report(&decision.with_response(&response, recovery.as_ref()), &text)
}

async fn move_instance(mut app: App, args: MoveArgs) -> Result<(), Failure> {
    let InstanceName { service, index } = args.instance;
    if is_role(&service) {
        let command = format!("quorate service switchover {} --to {}", without_role(&service), args.node);
        return Err(Failure::Usage(format!("{service} is a role: move it with `{command}`")));
    }
    let index = match index {
        Some(index) => index,
        None => only_instance(&app, &service).await?,
    };
    let ready_before = ready_before_change(&app, args.follow).await?;
    let response = app.client.move_service(&service, index, &args.node).await?;
    let goal = RecoveryGoal::after(response.revision, ServiceSet::Named(vec![&service]))
        .target(&service, index, &args.node)
        .restarted(&ready_before);
    let recovery = await_recovery(&app, args.follow, goal).await?;
    let text =
        format!("{}/{index} moves to {}{}", escape(&service), escape(&args.node), recovery_hint(recovery.as_ref()));
    let (service, instance, node_name) = (Some(service), Some(index), Some(args.node));
    let decision = Decision { action: "move", service, instance, node_name, ..Decision::default() };
    app.report(&decision.with_response(&response, recovery.as_ref()), &text)?;
    check_still_running(&ready_before, recovery.as_ref())
}

/// Returns the index of a service's only instance. Fails if the service has several.
async fn only_instance(app: &App, name: &str) -> Result<u32, Failure> {
    let response = app.client.services().await?;
    let service = find_service(&response.services, name)?.service.as_ref();
    match service.and_then(|service| service.placement.as_ref()?.count.as_ref()) {
        None | Some(Count::Instances(0 | 1)) => Ok(0),
        Some(Count::Instances(count)) => {
            let text = format!("{name} has {count} instances: name one, from {name}/0 to {name}/{}", count - 1);
            Err(Failure::Usage(text))
        }
        Some(Count::EveryMember(_)) => {
            Err(Failure::Usage(format!("{name} runs on every member, so it cannot be moved")))
        }
    }
}
