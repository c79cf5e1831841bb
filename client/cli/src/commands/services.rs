//! `quorate service`: defines, controls and shows services.

use std::collections::BTreeMap;

use quorate::v1::{self, ChangeKind, placement::Count};
use quorate::{Error, Reason};

use super::recovered::{Goal, Up, check, check_still_running, follow, running};
use super::{fence, logs};
use crate::app::App;
use crate::args::{
    ApplyArgs, DisableArgs, FollowArgs, InstanceName, MoveArgs, NamedArgs, RemoveArgs, ServiceAction, ShowArgs,
};
use crate::confirm::confirm;
use crate::definition::{self, Definitions, nearest};
use crate::failure::Failure;
use crate::hints::{qualified, qualify};
use crate::json::{self, Decision};
use crate::output::Paint;
use crate::standing::{Services, Standing, why as explain};
use crate::text::services::{self as text, Fields};
use crate::words::{clean, clean_lines, count};

pub async fn run(app: App, action: ServiceAction) -> Result<(), Failure> {
    match action {
        ServiceAction::Apply(args) => apply(app, args).await,
        ServiceAction::List => list(app).await,
        ServiceAction::Show(args) => show(app, args).await,
        ServiceAction::Why { name } => why(app, &name).await,
        ServiceAction::Logs(args) => logs::run(app, args).await,
        ServiceAction::Agents { name } => agents(app, &name).await,
        ServiceAction::Start(args) => decide(app, Wish::Start, args).await,
        ServiceAction::Stop(args) => decide(app, Wish::Stop, args).await,
        ServiceAction::Restart { args, node } => decide(app, Wish::Restart(node.as_deref()), args).await,
        ServiceAction::Rollback(args) => decide(app, Wish::RollBack, args).await,
        ServiceAction::Enable(args) => decide(app, Wish::Enable, args).await,
        ServiceAction::Disable(args) => disable(app, args).await,
        ServiceAction::Move(args) => relocate(app, args).await,
        ServiceAction::Remove(args) => remove(app, args).await,
    }
}

/// Maximum number of plans while other clients keep changing the definitions.
const TRIES: usize = 5;

/// Options for applying a plan.
struct Manner {
    dry_run: bool,
    yes: bool,
    follow: FollowArgs,
    /// Whether all applied services must stay up.
    up: bool,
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
    let manner = Manner { dry_run: args.dry_run, yes: args.yes, follow: args.follow, up: true };
    for _ in 1..TRIES {
        match carry_out(&mut app, request.clone(), &manner).await {
            // `--yes` also accepts the new plan after another client's change, unless `--prune` could remove that
            // change.
            Err(Failure::Outdated(_)) if args.yes && !args.prune => {}
            done => return done,
        }
    }
    carry_out(&mut app, request, &manner).await
}

/// Removes services by applying all others unchanged.
async fn remove(mut app: App, args: RemoveArgs) -> Result<(), Failure> {
    let answer = app.client.services().await?;
    for name in &args.names {
        find(&answer.services, name)?;
    }
    let left = answer.services.iter().filter_map(|one| one.service.clone());
    let services = left.filter(|service| !args.names.contains(&service.name)).collect();
    let request =
        v1::ApplyServicesRequest { services, prune: true, dry_run: false, expected_revision: answer.revision };
    let manner = Manner { dry_run: args.dry_run, yes: args.yes, follow: args.follow, up: false };
    carry_out(&mut app, request, &manner).await
}

/// Shows the plan, asks for confirmation, and applies exactly that plan.
async fn carry_out(app: &mut App, request: v1::ApplyServicesRequest, manner: &Manner) -> Result<(), Failure> {
    let look = v1::ApplyServicesRequest { dry_run: true, ..request.clone() };
    let plan = app.client.apply_services(look).await.map_err(outdated)?;
    // If the definitions read here are newer than the plan, the agent refuses the plan.
    let has_change = plan.changes.iter().any(|one| one.kind() == ChangeKind::Changed);
    let known = if has_change { app.client.services().await?.services } else { Vec::new() };
    show_plan(app, &plan, &request.services, &known, manner)?;
    let mut answer = plan;
    let applied = !manner.dry_run && !answer.changes.is_empty();
    if applied {
        let changes = count(answer.changes.len(), "service");
        confirm(&format!("{changes} will be changed according to this plan."), manner.yes)?;
        let request = v1::ApplyServicesRequest { expected_revision: answer.revision, ..request.clone() };
        let planned = std::mem::take(&mut answer.changes);
        answer = app.client.apply_services(request).await.map_err(outdated)?;
        if answer.changes.is_empty() {
            // An earlier attempt applied the plan, but its response was lost.
            answer.changes = planned;
        }
    }
    let names = request.services.iter().map(|service| service.name.as_str());
    let up = if manner.up { Up::These(names.collect()) } else { Up::Nothing };
    let changed = Up::These(answer.changes.iter().map(|change| change.name.as_str()).collect());
    let recovery = follow(app, manner.follow, Goal::after(answer.revision, changed).up(up.clone())).await?;
    let done = || format!("applied; the definitions are at revision {}\n", answer.revision);
    let plan = json::Plan::new(&answer, applied, recovery.as_ref());
    app.report_with(&plan, |_| if applied { done() } else { String::new() })?;
    let Some(recovery) = recovery else { return Ok(()) };
    if manner.up && recovery.revision > answer.revision {
        check_unchanged(app, &request.services).await?;
    }
    check(app, &up, &recovery).await
}

/// Fails if another client has replaced one of the applied definitions.
async fn check_unchanged(app: &App, applied: &[v1::Service]) -> Result<(), Failure> {
    let present = app.client.services().await?.services;
    let replaced = applied.iter().find(|service| present.iter().all(|one| one.service.as_ref() != Some(service)));
    replaced.map_or(Ok(()), |v1::Service { name, .. }| {
        Err(Failure::Unsound(format!("{name} was changed again during the wait; see `quorate history`")))
    })
}

/// Prints the plan. With JSON, standard output has only one document, so a plan that needs confirmation goes to
/// standard error.
fn show_plan(
    app: &mut App,
    plan: &v1::ApplyServicesResponse,
    services: &[v1::Service],
    known: &[v1::DefinedService],
    manner: &Manner,
) -> Result<(), Failure> {
    let changed = |name: &str| plan.changes.iter().any(|one| one.name == name && one.kind() == ChangeKind::Changed);
    let fields = |services: &mut dyn Iterator<Item = &v1::Service>| -> BTreeMap<String, Fields> {
        let of = |service: &v1::Service| {
            let definition = definition::of_message(service).ok()?;
            Some((service.name.clone(), definition::fields(&definition)))
        };
        services.filter(|service| changed(&service.name)).filter_map(of).collect()
    };
    let before = fields(&mut known.iter().filter_map(|one| one.service.as_ref()));
    let after = fields(&mut services.iter());
    if !app.out.is_json() {
        let mut plan = plan.clone();
        let reasons = plan.shifts.iter_mut().chain(&mut plan.restarts).map(|shift| &mut shift.reason);
        reasons.chain(&mut plan.warnings).for_each(qualify);
        let text = text::plan(&plan, &before, &after, app.out.paint());
        app.out.verbatim(|out| out.text(&text))?;
    } else if !manner.yes && !manner.dry_run {
        let paint = Paint::new(crate::args::Color::Never, false, true);
        eprint!("{}", text::plan(plan, &before, &after, paint));
    }
    Ok(())
}

fn outdated(error: Error) -> Failure {
    if error.reason() == Some(&Reason::Conflict) { Failure::Outdated(error) } else { error.into() }
}

async fn list(mut app: App) -> Result<(), Failure> {
    let all = read(&app).await?;
    Ok(app.out.show(&json::Services::new(&all), |paint| text::list(&all, paint))?)
}

async fn agents(mut app: App, name: &str) -> Result<(), Failure> {
    let answer = app.client.service_agents(name).await?;
    let text = |paint| match name {
        "" => text::agents(&answer.agents),
        _ => answer.agents.iter().map(|agent| text::agent(agent, paint)).collect(),
    };
    Ok(app.out.show(&json::ServiceAgents::from(&answer), text)?)
}

async fn read(app: &App) -> Result<Services, Error> {
    Ok(Services { defined: app.client.services().await?, recovery: app.recovery().await? })
}

async fn show(mut app: App, args: ShowArgs) -> Result<(), Failure> {
    if args.toml {
        let answer = app.client.services().await?;
        let toml = toml_of(find(&answer.services, &args.name)?)?;
        let text = if app.out.is_terminal() { clean_lines(&toml) } else { toml };
        return Ok(app.out.verbatim(|out| out.text(&text))?);
    }
    let Services { defined: answer, recovery } = read(&app).await?;
    let defined = find(&answer.services, &args.name)?;
    let standing = Standing::new(defined, &recovery);
    let mut why =
        explain(&args.name, &answer.services, &recovery).ok_or_else(|| unknown(&answer.services, &args.name))?;
    why.causes.iter_mut().map(|cause| &mut cause.text).chain(&mut why.advice).for_each(qualify);
    let toml = toml_of(defined)?;
    let definition = definition::of_message(&defined.service.clone().unwrap_or_default()).map_err(Failure::Usage)?;
    let shown = json::ServiceShown::new(answer.header.as_ref(), &standing, definition, &why);
    let text = |paint| format!("{}\n{}", qualified(&text::one(&standing, &why, paint)), clean_lines(&toml));
    Ok(app.out.verbatim(|out| out.show(&shown, text))?)
}

fn toml_of(defined: &v1::DefinedService) -> Result<String, Failure> {
    let service = defined.service.clone().unwrap_or_default();
    let definition = definition::of_message(&service).map_err(Failure::Usage)?;
    definition::to_toml([(service.name, definition)]).map_err(Failure::Usage)
}

async fn why(mut app: App, name: &str) -> Result<(), Failure> {
    let Services { defined: answer, recovery } = match read(&app).await {
        Err(error) if error.reason() == Some(&Reason::QuorumLost) => {
            let what = "the state of services is unknown without quorum: no service is started, and most are stopped";
            return Err(Failure::Unsound(format!("{what}; see `quorate quorum` ({error})")));
        }
        read => read?,
    };
    let standing = Standing::new(find(&answer.services, name)?, &recovery);
    let why = explain(name, &answer.services, &recovery).ok_or_else(|| unknown(&answer.services, name))?;
    let printed = if why.runs { Vec::new() } else { logs::last(&app, name).await };
    app.out.show(&json::WhyAnswer::new(answer.header.as_ref(), &standing, &why, &printed), |paint| {
        text::why(&standing, &why, paint) + &text::printed(&printed)
    })?;
    if why.runs { Ok(()) } else { Err(Failure::NotRunning) }
}

fn find<'a>(services: &'a [v1::DefinedService], name: &str) -> Result<&'a v1::DefinedService, Failure> {
    let named = |one: &&v1::DefinedService| one.service.as_ref().is_some_and(|service| service.name == name);
    services.iter().find(named).ok_or_else(|| unknown(services, name))
}

fn unknown(services: &[v1::DefinedService], name: &str) -> Failure {
    let names = services.iter().filter_map(|one| one.service.as_ref()).map(|service| service.name.as_str());
    let meant = nearest(name, names).map(|meant| format!(": did you mean {meant:?}?")).unwrap_or_default();
    Failure::NotFound(format!("there is no service {name:?}{meant}"))
}

/// Action to apply to services.
#[derive(Debug, Clone, Copy)]
enum Wish<'a> {
    Start,
    Stop,
    /// Restarts on the given node only, if a node is named.
    Restart(Option<&'a str>),
    RollBack,
    Enable,
}

/// Applies the action to one service after another. A failure ends the loop, and is reported after the completed
/// actions.
async fn decide(mut app: App, wish: Wish<'_>, args: NamedArgs) -> Result<(), Failure> {
    let about = Up::These(args.names.iter().filter_map(|name| name.split('/').next()).collect());
    let rollback = if matches!(wish, Wish::RollBack) { roll_back(&app, &args.names).await? } else { <_>::default() };
    for (index, name) in args.names.iter().enumerate() {
        let client = &app.client;
        let (action, done, answer) = match wish {
            Wish::Start => ("start", "will start", client.start_service(name).await?),
            Wish::Stop => ("stop", "will stop", client.stop_service(name).await?),
            Wish::Restart(node) => ("restart", "will restart", restart(&app, name, node).await?),
            Wish::RollBack => ("rollback", "has its previous definition", rollback.clone()),
            Wish::Enable => ("enable", "is enabled", client.enable_service(name).await?),
        };
        let last = index + 1 == args.names.len();
        let flags = if last { args.follow } else { FollowArgs::default() };
        let stays = last && !matches!(wish, Wish::Stop);
        let up = if stays { about.clone() } else { Up::Nothing };
        let stops = args.names.iter().map(String::as_str).filter(|_| matches!(wish, Wish::Stop | Wish::Restart(None)));
        let goal = Goal::after(answer.revision, about.clone()).stops(stops.collect()).up(up.clone());
        let recovery = follow(&app, flags, goal).await?;
        let text = format!("{} {done}{}", clean(name), hint(recovery.as_ref()));
        let decision = Decision { action, service: Some(name.clone()), ..Decision::default() };
        let decision = decision.answered(&answer, recovery.as_ref());
        // Several documents have one line each.
        if args.names.len() > 1 {
            app.report_line(&decision, &text)?;
        } else {
            app.report(&decision, &text)?;
        }
        if let Some(recovery) = recovery {
            check(&app, &up, &recovery).await?;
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
            let there = instances
                .iter()
                .filter(|one| one.service == service && one.node_name == node)
                .max_by_key(|one| one.wanted);
            there.ok_or_else(|| Failure::NotFound(format!("{service:?} has no instance on {node:?}")))?.instance
        }
    };
    Ok(app.client.restart_instance(&service, index, node.unwrap_or_default()).await?)
}

/// Returns services to their previous definitions in one step, and warns of those that lose their fencing or their group.
async fn roll_back(app: &App, names: &[String]) -> Result<v1::ControlServiceResponse, Failure> {
    let find = |all: &v1::ListServicesResponse, name: &str| {
        all.services.iter().filter_map(|one| one.service.clone()).find(|one| one.name == name).unwrap_or_default()
    };
    let (names, before) = (Vec::from_iter(names.iter().map(String::as_str)), app.client.services().await?);
    let answer = app.client.roll_back_services(&names, before.revision).await?;
    let Ok(after) = app.client.services().await else { return Ok(answer) };
    for name in names {
        let (old, new) = (find(&before, name), find(&after, name));
        if old.fencing() == v1::Fencing::Required && new.fencing() != v1::Fencing::Required {
            app.out.warn("fencing", &clean(&format!("the previous definition of {name} lacks fencing = \"required\"")));
        }
        let [old, new] = [old, new].map(|one| one.placement.unwrap_or_default().with);
        if !old.is_empty() && new.is_empty() {
            app.out.warn("group", &clean(&format!("{name} leaves the group of {old}, and may run without it")));
        }
    }
    Ok(answer)
}

fn hint(recovery: Option<&v1::Recovery>) -> &'static str {
    if recovery.is_some_and(|recovery| recovery.unplaced.is_empty()) {
        "; recovery is complete"
    } else {
        "; see `quorate recovery`"
    }
}

async fn disable(mut app: App, args: DisableArgs) -> Result<(), Failure> {
    let answer = app.client.disable_service(&args.name, &args.reason).await?;
    let goal = Goal::after(answer.revision, Up::These(vec![&args.name])).stops(vec![&args.name]);
    let recovery = follow(&app, args.follow, goal).await?;
    let text = format!("{} is disabled{}", clean(&args.name), hint(recovery.as_ref()));
    let decision = Decision { action: "disable", service: Some(args.name), ..Decision::default() };
    app.report(&decision.answered(&answer, recovery.as_ref()), &text)
}

async fn relocate(mut app: App, args: MoveArgs) -> Result<(), Failure> {
    let InstanceName { service, index } = args.instance;
    let index = match index {
        Some(index) => index,
        None => only_instance(&app, &service).await?,
    };
    let before = running(&app, args.follow).await?;
    let answer = app.client.move_service(&service, index, &args.node).await?;
    let goal =
        Goal::after(answer.revision, Up::These(vec![&service])).there(&service, index, &args.node).restarted(&before);
    let recovery = follow(&app, args.follow, goal).await?;
    let text = format!("{}/{index} moves to {}{}", clean(&service), clean(&args.node), hint(recovery.as_ref()));
    let (service, instance, node_name) = (Some(service), Some(index), Some(args.node));
    let decision = Decision { action: "move", service, instance, node_name, ..Decision::default() };
    app.report(&decision.answered(&answer, recovery.as_ref()), &text)?;
    check_still_running(&before, recovery.as_ref())
}

/// Returns the index of a service's only instance. Fails if the service has several.
async fn only_instance(app: &App, name: &str) -> Result<u32, Failure> {
    let answer = app.client.services().await?;
    let service = find(&answer.services, name)?.service.as_ref();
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
