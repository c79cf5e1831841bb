//! `quorate upgrade`: shows the plan, and on request restarts one agent after the other.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate::{Client, Error, Reason, Session, SessionOptions, v1};
use serde::Serialize;
use tokio::time::{Instant, sleep, timeout};

use super::recovered::{Goal, Up, follow, print_progress};
use super::status::look;
use crate::app::App;
use crate::args::{FollowArgs, Global, ScopeArgs, UpgradeArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::health::Health;
use crate::signals::Signals;
use crate::text;
use crate::upgrade::{Facts, Plan, Role, Step};
use crate::words::{clean, count, short_duration};

/// The reason of the maintenance that an upgrade begins. A later run ends such a maintenance when its node is healthy.
const REASON: &str = "quorate upgrade";
/// The lock that an upgrade holds while it runs.
const TURN: &str = "quorate-upgrade";
/// TTL of the lock's session. The session outlasts the restart of the only endpoint.
const TURN_TTL: Duration = Duration::from_secs(15);
/// Pause between two checks of the cluster.
const PAUSE: Duration = Duration::from_millis(200);
/// Interval between progress messages during a wait.
const REMINDER: Duration = Duration::from_secs(10);

/// One line of the output of `--run`.
#[derive(Serialize)]
struct Restarted<'a> {
    node_name: &'a str,
    version: &'a str,
    seconds: f64,
}

/// The state of the cluster before the upgrade, to which it must return after each restart.
struct Baseline {
    members: BTreeSet<String>,
    voters: usize,
    problems: BTreeSet<String>,
}

impl Baseline {
    fn of(health: &Health) -> Self {
        Self {
            members: health.best().members().into_iter().map(str::to_owned).collect(),
            voters: health.best().voters.iter().filter(|voter| voter.present).count(),
            problems: health.problems.iter().map(|problem| problem.text.clone()).collect(),
        }
    }

    /// Describes how the cluster's current state is worse than the baseline.
    fn shortfall(&self, health: &Health) -> Option<String> {
        let now = Self::of(health);
        let missing = || self.members.difference(&now.members).next().map(|name| format!("{name} is not a member"));
        let voters =
            || (now.voters < self.voters).then(|| format!("{} of {} voters are there", now.voters, self.voters));
        let problem = || now.problems.difference(&self.problems).next().cloned();
        let no_quorum = (!health.best().has_quorum()).then(|| "there is no quorum".to_owned());
        no_quorum.or_else(missing).or_else(voters).or_else(problem)
    }
}

pub async fn run(mut app: App, args: UpgradeArgs, global: Global) -> Result<(), Failure> {
    let turn = if args.run && !args.end_quorum { take_turn(&app, args.wait).await? } else { None };
    let result = upgrade(&mut app, &args, global).await;
    if let Some(session) = turn {
        // If the call fails, the session expires.
        let _ = session.close().await;
    }
    result
}

/// Waits until no other upgrade runs (Q7). Returns none if the cluster or the caller cannot have the lock: the agents still refuse a
/// restart that ends quorum.
async fn take_turn(app: &App, limit: Duration) -> Result<Option<Session>, Failure> {
    let Ok(session) = app.client.open_session(SessionOptions::new().ttl(TURN_TTL).label(REASON)).await else {
        return Ok(None);
    };
    let claim = |no_wait| v1::LockClaim { path: TURN.to_owned(), no_wait, ..v1::LockClaim::default() };
    let is_taken = session.acquire(claim(true)).await.is_err_and(|why| why.reason() == Some(&Reason::NameHeld));
    if is_taken {
        say(app, &format!("another upgrade runs, and this one waits for its turn; see `quorate lock {TURN} --show`"));
        let limit = limit.saturating_mul(app.client.nodes().await?.nodes.len().try_into().unwrap_or(u32::MAX));
        let late = |_| Failure::Blocked(format!("another upgrade still runs after {}", short_duration(limit)));
        timeout(limit, session.acquire(claim(false))).await.map_err(late)??;
    }
    Ok(Some(session))
}

async fn upgrade(app: &mut App, args: &UpgradeArgs, global: Global) -> Result<(), Failure> {
    let health = look(app).await?;
    let plan = plan(app, &health, args).await?;
    let restarts = plan.restarts().count();
    if !args.run {
        let next = match (restarts, plan.obstacles.is_empty()) {
            (_, false) => String::new(),
            (0, true) => "\nNothing to do: these agents run their installed programs.\n".to_owned(),
            _ => format!("\nAdd --run to restart {}, in this order.\n", count(restarts, "agent")),
        };
        return Ok(app.out.show(&plan, |paint| text::upgrade::plan(&plan, paint) + &next)?);
    }
    if !plan.obstacles.is_empty() {
        return Err(Failure::Blocked(plan.obstacles.join("; ")));
    }
    if !app.out.is_json() {
        app.out.text(&(text::upgrade::plan(&plan, app.out.paint()) + "\n"))?;
    }
    if restarts > 0 {
        confirm(&format!("This restarts {}.", count(restarts, "agent")), args.yes)?;
    }
    // An earlier run was interrupted, and its node is back.
    for left in health.maintenance().iter().filter(|one| one.reason == REASON) {
        if health.best().members().contains(&left.node_name.as_str()) {
            end_maintenance(app, &left.node_name, args.wait).await?;
        }
    }
    let (baseline, above) = (Baseline::of(&health), working_level_above(app, global).await?);
    let mut signals = Signals::take()?;
    for (done, step) in plan.restarts().enumerate() {
        let begun = Instant::now();
        let name = &step.node_name;
        let stopped = format!("the upgrade stopped at {name}, after {done} of {restarts} agents");
        let version = tokio::select! {
            version = restart(app, step, (&baseline, above.as_ref()), args) => version,
            signal = signals.next() => {
                app.out.warn("interrupted", &format!("{stopped}. {}", leftovers(app, name).await));
                return Err(Failure::Interrupted(signal));
            }
        };
        let version = match version {
            Ok(version) => version,
            Err(why) => return Err(Failure::Stopped(format!("{stopped}: {why}. {}", leftovers(app, name).await))),
        };
        let line = format!("{name} runs {version}, and the cluster is healthy ({})", short_duration(begun.elapsed()));
        let restarted = Restarted { node_name: name, version: &version, seconds: begun.elapsed().as_secs_f64() };
        app.report_line(&restarted, &clean(&line))?;
    }
    if !app.out.is_json() {
        app.out.text(&format!("Done: {} restarted.\n", count(restarts, "agent")))?;
    }
    Ok(())
}

/// Describes the state that an upgrade leaves behind when it stops at a node, and the next steps.
async fn leftovers(app: &App, node: &str) -> String {
    let is_own = |one: &v1::Maintenance| one.reason == REASON && one.node_name == node;
    let state = match app.client.services().await.map(|answer| answer.maintenance.iter().any(is_own)) {
        Ok(false) => {
            return "No node is left in maintenance. Look at `quorate status`, then run this command again".to_owned();
        }
        Ok(true) => "is still",
        Err(_) => "may still be",
    };
    format!(
        "{node} {state} in maintenance, so its services do not restart or fail over. Look at `quorate status` and at its log, \
         then run this command again, or `quorate maintenance off --node {node}`"
    )
}

async fn plan(app: &App, health: &Health, args: &UpgradeArgs) -> Result<Plan, Failure> {
    let services = health.services.as_ref();
    let facts = Facts {
        programs: app.client.programs(None).await?,
        voters: &health.best().voters,
        defined: services.map_or(&[], |all| &all.defined.services),
        instances: services.map_or(&[], |all| &all.recovery.instances),
    };
    let (running, with_ticket) = (facts.running(), facts.running_with_ticket());
    let mut plan = Plan::new(facts, args);
    if !health.best().has_quorum() {
        plan.obstacles.push("the cluster has no quorum".to_owned());
        return Ok(plan);
    }
    let mut obstacles = Vec::new();
    for step in plan.nodes.iter_mut().filter(|step| step.restarts) {
        let nodes = vec![step.node_name.clone()];
        let request = v1::ExplainQuorumRequest { leaving_nodes: nodes.clone(), ..<_>::default() };
        let keeps_quorum = step.role == Role::NonVoter || app.client.explain_quorum(request).await?.kept;
        if !keeps_quorum {
            obstacles.extend(
                (!args.end_quorum)
                    .then(|| format!("quorum ends while {} restarts (--end-quorum accepts that)", step.node_name)),
            );
            step.stop(&with_ticket, &running);
        } else if !step.moved_services.is_empty() {
            let request = v1::ExplainRecoveryRequest { drained_nodes: nodes, ..<_>::default() };
            let shifts = app.client.explain_recovery(request).await?.shifts.into_iter();
            let unplaced = shifts.filter(|shift| shift.to_node.is_empty()).map(|shift| shift.service);
            step.stop(&(&unplaced.collect() & &step.moved_services), &running);
            step.stop(&step.tied_services(&running), &running);
        }
    }
    if !args.ignore_problems && plan.restarts().next().is_some() {
        obstacles.extend(health.problems.iter().map(|one| format!("{} (--ignore-problems accepts that)", one.text)));
    }
    plan.obstacles.extend(obstacles);
    Ok(plan)
}

/// Takes one node through maintenance and restart. Returns the version that it runs then.
async fn restart(
    app: &App,
    step: &Step,
    (baseline, above): (&Baseline, Option<&Client>),
    args: &UpgradeArgs,
) -> Result<String, Failure> {
    let (name, limit) = (step.node_name.as_str(), args.wait);
    let healthy = async || baseline.shortfall(&look(app).await.map_err(|why| why.to_string())?).map_or(Ok(()), Err);
    until(app, limit, healthy).await?;
    // A maintenance that an operator began stays as it is.
    let is_own =
        !app.client.services().await?.maintenance.iter().any(|one| one.node_name == name && one.service.is_empty());
    let scope = ScopeArgs { node: name.to_owned(), service: String::new() };
    if is_own {
        say(app, &format!("{name} goes into maintenance"));
        let answer = despite(Reason::Conflict, limit, async || app.client.maintain(maintenance(name)).await).await?;
        follow(app, FollowArgs { wait: Some(Some(limit)) }, Goal::unattended(answer.revision, &scope)).await?;
    }
    say(app, &format!("{name} restarts"));
    let request = v1::RestartAgentRequest {
        node_name: name.to_owned(),
        boot_id: step.boot_id.clone(),
        end_quorum: args.end_quorum,
    };
    match despite(Reason::NotServed, limit, async || app.client.restart_agent_with(request.clone()).await).await {
        Err(why) if matches!(why.reason(), Some(Reason::ClusterState | Reason::AccessDenied | Reason::NotServed)) => {
            return Err(why.into());
        }
        // After any other error the restart may have begun.
        _ => {}
    }
    let back = async || {
        let answer = app.client.programs(Some(name)).await.map_err(|_| format!("{name} has not joined again"))?;
        match answer.programs.into_iter().next().unwrap_or_default() {
            program if program.boot_id.is_empty() => Err(format!("{name} does not answer")),
            program if program.boot_id == step.boot_id => Err(format!("{name} has not restarted")),
            program if program.replaced => Err(format!("{name} does not run its installed program")),
            program => Ok(program.version),
        }
    };
    let version = until(app, limit, back).await?;
    if is_own {
        // Under the grant of an earlier view, the services of the node still count as absent.
        let granted = async || {
            let health = look(app).await.map_err(|why| why.to_string())?;
            let (quorum, view) = (health.best().quorum(), health.best().view());
            let is_current = quorum.zip(view).is_some_and(|(quorum, view)| quorum.granted && quorum.view_id == view.id);
            is_current.then_some(()).ok_or_else(|| format!("the view with {name} has no quorum"))
        };
        until(app, limit, granted).await?;
        end_maintenance(app, name, limit).await?;
    }
    until(app, limit, healthy).await?;
    if let Some(above) = above {
        let led = async || above.recovery().await.map_err(|_| "the cluster of clusters has no primary".to_owned());
        until(app, limit, led).await?;
    }
    Ok(version)
}

/// Returns a client of the cluster of clusters above this site, if that cluster has a primary. Each restart in the
/// leading site removes the primary for some seconds, and the outages of consecutive restarts must not add up.
async fn working_level_above(app: &App, global: Global) -> Result<Option<Client>, Failure> {
    match app.above(global, App::without_warnings).await {
        Ok((_, above)) => Ok(above.recovery().await.is_ok().then_some(above.client)),
        Err(Failure::Usage(_)) => Ok(None),
        Err(failure) => Err(failure),
    }
}

fn maintenance(node: &str) -> v1::Maintenance {
    v1::Maintenance { node_name: node.to_owned(), service: String::new(), reason: REASON.to_owned() }
}

async fn end_maintenance(app: &App, node: &str, limit: Duration) -> Result<(), Failure> {
    say(app, &format!("the maintenance of {node} ends"));
    let end = async || app.client.end_maintenance(v1::Maintenance { reason: String::new(), ..maintenance(node) }).await;
    let answer = despite(Reason::Conflict, limit, end).await?;
    follow(app, FollowArgs { wait: Some(Some(limit)) }, Goal::after(answer.revision, Up::Nothing)).await.map(drop)
}

/// Repeats a change while it fails for this reason. An agent of 0.2.0 also reports a conflict while it catches up after a restart.
async fn despite<T>(reason: Reason, limit: Duration, change: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    let begun = Instant::now();
    loop {
        match change().await {
            Err(why) if may_be_for(&why, &reason) && begun.elapsed() < limit => sleep(PAUSE).await,
            result => return result,
        }
    }
}

/// Whether an agent may have refused for this reason. The unknown outcome of an earlier attempt can hide the reason.
fn may_be_for(error: &Error, reason: &Reason) -> bool {
    match error {
        Error::Unavailable { tried } | Error::Deadline { tried, .. } => {
            tried.iter().any(|one| one.cause.reason() == Some(reason))
        }
        _ => error.reason().is_some_and(|given| given == reason || *given == Reason::OutcomeUnknown),
    }
}

/// Waits until a condition holds. The condition's error says why it does not hold yet.
async fn until<T>(app: &App, limit: Duration, condition: impl AsyncFn() -> Result<T, String>) -> Result<T, Failure> {
    let (begun, mut remind_after) = (Instant::now(), REMINDER);
    loop {
        let why = match condition().await {
            Ok(found) => return Ok(found),
            Err(why) => why,
        };
        if begun.elapsed() >= limit {
            return Err(Failure::NotRecovered(format!("{why} after {}", short_duration(limit))));
        }
        if begun.elapsed() >= remind_after {
            say(app, &format!("still waiting: {why}"));
            remind_after += REMINDER;
        }
        sleep(PAUSE).await;
    }
}

fn say(app: &App, progress: &str) {
    print_progress(app, &clean(progress));
}
