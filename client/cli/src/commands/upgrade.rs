//! `quorate upgrade`: shows the plan, and on request restarts one agent after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate::{Client, Error, Reason, Session, SessionOptions, v1};
use serde::Serialize;
use tokio::time::{Instant, sleep, timeout};

use super::lockouts;
use super::recovery_wait::{RecoveryGoal, ServiceSet, await_recovery, print_progress};
use super::retry::retry_while;
use super::status::query_health;
use crate::app::App;
use crate::args::{GlobalArgs, RecoveryWaitArgs, ScopeArgs, UpgradeArgs};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::{escape, plural, short_duration};
use crate::health::Health;
use crate::signals::Signals;
use crate::text;
use crate::upgrade::{Plan, PlanInputs, Role, UpgradeStep};

/// The reason of the maintenance that an upgrade begins. A later run ends such a maintenance when its node is healthy.
const MAINTENANCE_REASON: &str = "quorate upgrade";
/// The lock that an upgrade holds while it runs.
const LOCK_PATH: &str = "quorate-upgrade";
/// TTL of the lock's session. The session outlasts the restart of the only endpoint.
const LOCK_TTL: Duration = Duration::from_secs(15);
/// Pause between two checks of the cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Interval between progress messages during a wait.
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);

/// One line of the output of `--run`.
#[derive(Serialize)]
struct RestartReport<'a> {
    node_name: &'a str,
    version: &'a str,
    seconds: f64,
}

/// The state of the cluster before the upgrade, to which it must return after each restart.
struct Baseline {
    members: BTreeSet<String>,
    voters: usize,
    problems: BTreeSet<String>,
    /// The number of in-sync instances of each service with a role.
    in_sync: BTreeMap<String, usize>,
}

impl Baseline {
    /// Returns the state of the cluster. The replicas on `returning` nodes count as in sync, since they are to catch up.
    fn of(health: &Health, returning: &[&str]) -> Self {
        let mut in_sync = BTreeMap::new();
        for replica in health.services.iter().flat_map(|state| &state.recovery.replicas) {
            *in_sync.entry(replica.service.clone()).or_default() +=
                usize::from(!replica.out_of_sync || returning.contains(&replica.node_name.as_str()));
        }
        Self {
            in_sync,
            members: health.best().members().into_iter().map(str::to_owned).collect(),
            voters: health.best().voters.iter().filter(|voter| voter.present).count(),
            problems: health.problems.iter().map(|problem| problem.text.clone()).collect(),
        }
    }

    /// Describes how the cluster's current state is worse than the baseline.
    fn regression(&self, health: &Health) -> Option<String> {
        let current = Self::of(health, &[]);
        let missing = || self.members.difference(&current.members).next().map(|name| format!("{name} is not a member"));
        let voters = || {
            (current.voters < self.voters).then(|| format!("{} of {} voters are there", current.voters, self.voters))
        };
        let problem = || current.problems.difference(&self.problems).next().cloned();
        let lag = || {
            current.in_sync.iter().find_map(|(service, count)| {
                let before = self.in_sync.get(service).filter(|before| count < before)?;
                Some(format!("{count} of {before} instances of {service} are in sync"))
            })
        };
        let no_quorum = (!health.best().has_quorum()).then(|| "there is no quorum".to_owned());
        no_quorum.or_else(missing).or_else(voters).or_else(problem).or_else(lag)
    }
}

pub async fn run(mut app: App, args: UpgradeArgs, global: GlobalArgs) -> Result<(), Failure> {
    let lock = if args.run && !args.end_quorum { acquire_lock(&app, args.wait).await? } else { None };
    let result = upgrade(&mut app, &args, global).await;
    if let Some(session) = lock {
        // If the call fails, the session expires.
        let _ = session.close().await;
    }
    result
}

/// Waits until no other upgrade runs (Q7). Returns none if the cluster or the caller cannot have the lock: the agents still refuse a
/// restart that ends quorum.
async fn acquire_lock(app: &App, limit: Duration) -> Result<Option<Session>, Failure> {
    let Ok(session) = app.client.open_session(SessionOptions::new().ttl(LOCK_TTL).label(MAINTENANCE_REASON)).await
    else {
        return Ok(None);
    };
    let claim = |no_wait| v1::LockClaim { path: LOCK_PATH.to_owned(), no_wait, ..v1::LockClaim::default() };
    let is_taken = session.acquire(claim(true)).await.is_err_and(|error| error.reason() == Some(&Reason::NameHeld));
    if is_taken {
        print_step(
            app,
            &format!("another upgrade runs, and this one waits for its turn; see `quorate lock {LOCK_PATH} --show`"),
        );
        let limit = limit.saturating_mul(app.client.nodes().await?.nodes.len().try_into().unwrap_or(u32::MAX));
        let timed_out =
            |_| Failure::UpgradeBlocked(format!("another upgrade still runs after {}", short_duration(limit)));
        timeout(limit, session.acquire(claim(false))).await.map_err(timed_out)??;
    }
    Ok(Some(session))
}

async fn upgrade(app: &mut App, args: &UpgradeArgs, global: GlobalArgs) -> Result<(), Failure> {
    let health = query_health(app).await?;
    let plan = plan(app, &health, args).await?;
    let restarts = plan.restarts().count();
    if !args.run {
        let next = match (restarts, plan.obstacles.is_empty()) {
            (_, false) => String::new(),
            (0, true) => "\nNothing to do: these agents run their installed programs.\n".to_owned(),
            _ => format!("\nAdd --run to restart {}, in this order.\n", plural(restarts, "agent")),
        };
        return Ok(app.out.show(&plan, |paint| text::upgrade::plan(&plan, paint) + &next)?);
    }
    if !plan.obstacles.is_empty() {
        return Err(Failure::UpgradeBlocked(plan.obstacles.join("; ")));
    }
    if !app.out.is_json() {
        app.out.text(&(text::upgrade::plan(&plan, app.out.paint()) + "\n"))?;
    } else {
        plan.notices.iter().for_each(|notice| app.out.warn(notice.kind, &notice.text));
    }
    if restarts > 0 {
        confirm(&format!("This restarts {}.", plural(restarts, "agent")), args.yes)?;
    }
    // An earlier run was interrupted, and its node is back.
    let mut returning = Vec::new();
    for stale in health.maintenance().iter().filter(|maintenance| maintenance.reason == MAINTENANCE_REASON) {
        if health.best().members().contains(&stale.node_name.as_str()) {
            end_maintenance(app, &stale.node_name, args.wait).await?;
            returning.push(stale.node_name.as_str());
        }
    }
    let (baseline, above) = (Baseline::of(&health, &returning), client_above(app, global).await?);
    let mut signals = Signals::install()?;
    for (done, step) in plan.restarts().enumerate() {
        let start = Instant::now();
        let name = &step.node_name;
        let stopped = format!("the upgrade stopped at {name}, after {done} of {restarts} agents");
        let version = tokio::select! {
            version = restart(app, step, (&baseline, above.as_ref()), args) => version,
            signal = signals.next() => {
                app.out.warn("interrupted", &format!("{stopped}. {}", describe_next_steps(app, name).await));
                return Err(Failure::Interrupted(signal));
            }
        };
        let version = match version {
            Ok(version) => version,
            Err(error) => {
                return Err(Failure::UpgradeStopped(format!(
                    "{stopped}: {error}. {}",
                    describe_next_steps(app, name).await
                )));
            }
        };
        let line = format!("{name} runs {version}, and the cluster is healthy ({})", short_duration(start.elapsed()));
        let report = RestartReport { node_name: name, version: &version, seconds: start.elapsed().as_secs_f64() };
        app.report_line(&report, &escape(&line))?;
    }
    if !app.out.is_json() {
        app.out.text(&format!("Done: {} restarted.\n", plural(restarts, "agent")))?;
    }
    Ok(())
}

/// Describes the state that an upgrade leaves behind when it stops at a node, and the next steps.
async fn describe_next_steps(app: &App, node: &str) -> String {
    let is_own =
        |maintenance: &v1::Maintenance| maintenance.reason == MAINTENANCE_REASON && maintenance.node_name == node;
    let state = match app.client.services().await.map(|response| response.maintenance.iter().any(is_own)) {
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
    let facts = PlanInputs {
        programs: app.client.programs(None).await?,
        voters: &health.best().voters,
        defined: services.map_or(&[], |state| &state.defined.services),
        instances: services.map_or(&[], |state| &state.recovery.instances),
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
        obstacles
            .extend(health.problems.iter().map(|problem| format!("{} (--ignore-problems accepts that)", problem.text)));
    }
    if !args.accept_lockout && plan.nodes.iter().any(UpgradeStep::begins_to_enforce) {
        obstacles.extend(lockouts::find(app, services.map_or(&[], |state| &state.defined.services)).await?);
    }
    plan.obstacles.extend(obstacles);
    Ok(plan)
}

/// Takes one node through maintenance and restart. Returns the version that it runs then.
async fn restart(
    app: &App,
    step: &UpgradeStep,
    (baseline, above): (&Baseline, Option<&Client>),
    args: &UpgradeArgs,
) -> Result<String, Failure> {
    let (name, limit) = (step.node_name.as_str(), args.wait);
    let check_health =
        async || baseline.regression(&query_health(app).await.map_err(|error| error.to_string())?).map_or(Ok(()), Err);
    wait_until(app, limit, check_health).await?;
    // A maintenance that an operator began stays as it is.
    let is_own = !app
        .client
        .services()
        .await?
        .maintenance
        .iter()
        .any(|entry| entry.node_name == name && entry.service.is_empty());
    let scope = ScopeArgs { node: name.to_owned(), service: String::new() };
    if is_own {
        print_step(app, &format!("{name} goes into maintenance"));
        let response = retry_on(Reason::Conflict, limit, async || app.client.maintain(maintenance(name)).await).await?;
        await_recovery(
            app,
            RecoveryWaitArgs { wait: Some(Some(limit)) },
            RecoveryGoal::unattended(response.revision, &scope),
        )
        .await?;
    }
    print_step(app, &format!("{name} restarts"));
    let request = v1::RestartAgentRequest {
        node_name: name.to_owned(),
        boot_id: step.boot_id.clone(),
        end_quorum: args.end_quorum,
    };
    match retry_on(Reason::NotServed, limit, async || app.client.restart_agent_with(request.clone()).await).await {
        Err(error)
            if matches!(error.reason(), Some(Reason::ClusterState | Reason::AccessDenied | Reason::NotServed)) =>
        {
            return Err(error.into());
        }
        // After any other error the restart may have begun.
        _ => {}
    }
    let check_restarted = async || {
        let response = app.client.programs(Some(name)).await.map_err(|_| format!("{name} has not joined again"))?;
        match response.programs.into_iter().next().unwrap_or_default() {
            program if program.boot_id.is_empty() => Err(format!("{name} does not answer")),
            program if program.boot_id == step.boot_id => Err(format!("{name} has not restarted")),
            program if program.replaced => Err(format!("{name} does not run its installed program")),
            program => Ok(program.version),
        }
    };
    let version = wait_until(app, limit, check_restarted).await?;
    if is_own {
        // Under the grant of an earlier view, the services of the node still count as absent.
        let check_quorum = async || {
            let health = query_health(app).await.map_err(|error| error.to_string())?;
            let (quorum, view) = (health.best().quorum(), health.best().view());
            let is_current = quorum.zip(view).is_some_and(|(quorum, view)| quorum.granted && quorum.view_id == view.id);
            is_current.then_some(()).ok_or_else(|| format!("the view with {name} has no quorum"))
        };
        wait_until(app, limit, check_quorum).await?;
        end_maintenance(app, name, limit).await?;
    }
    wait_until(app, limit, check_health).await?;
    if let Some(above) = above {
        let check_primary =
            async || above.recovery().await.map_err(|_| "the cluster of clusters has no primary".to_owned());
        wait_until(app, limit, check_primary).await?;
    }
    Ok(version)
}

/// Returns a client of the cluster of clusters above this site, if that cluster has a primary. Each restart in the
/// leading site removes the primary for some seconds, and the outages of consecutive restarts must not add up.
async fn client_above(app: &App, global: GlobalArgs) -> Result<Option<Client>, Failure> {
    match app.connect_above(global, App::without_warnings).await {
        Ok((_, above)) => Ok(above.recovery().await.is_ok().then_some(above.client)),
        Err(Failure::Usage(_)) => Ok(None),
        Err(failure) => Err(failure),
    }
}

fn maintenance(node: &str) -> v1::Maintenance {
    v1::Maintenance { node_name: node.to_owned(), service: String::new(), reason: MAINTENANCE_REASON.to_owned() }
}

async fn end_maintenance(app: &App, node: &str, limit: Duration) -> Result<(), Failure> {
    print_step(app, &format!("the maintenance of {node} ends"));
    let end = async || app.client.end_maintenance(v1::Maintenance { reason: String::new(), ..maintenance(node) }).await;
    let response = retry_on(Reason::Conflict, limit, end).await?;
    await_recovery(
        app,
        RecoveryWaitArgs { wait: Some(Some(limit)) },
        RecoveryGoal::after(response.revision, ServiceSet::Empty),
    )
    .await
    .map(drop)
}

/// Repeats a change while it fails for this reason.
async fn retry_on<T>(reason: Reason, limit: Duration, change: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    let start = Instant::now();
    retry_while(POLL_INTERVAL, |error| may_have_reason(error, &reason) && start.elapsed() < limit, change).await
}

/// Whether an agent may have refused for this reason. The unknown outcome of an earlier attempt can hide the reason.
fn may_have_reason(error: &Error, reason: &Reason) -> bool {
    match error {
        Error::Unavailable { tried } | Error::Deadline { tried, .. } => {
            tried.iter().any(|attempt| attempt.cause.reason() == Some(reason))
        }
        _ => error.reason().is_some_and(|actual| actual == reason || *actual == Reason::OutcomeUnknown),
    }
}

/// Waits until a condition holds. The condition's error says why it does not hold yet.
async fn wait_until<T>(
    app: &App,
    limit: Duration,
    condition: impl AsyncFn() -> Result<T, String>,
) -> Result<T, Failure> {
    let (start, mut remind_after) = (Instant::now(), REMINDER_INTERVAL);
    loop {
        let reason = match condition().await {
            Ok(value) => return Ok(value),
            Err(reason) => reason,
        };
        if start.elapsed() >= limit {
            return Err(Failure::NotRecovered(format!("{reason} after {}", short_duration(limit))));
        }
        if start.elapsed() >= remind_after {
            print_step(app, &format!("still waiting: {reason}"));
            remind_after += REMINDER_INTERVAL;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn print_step(app: &App, progress: &str) {
    print_progress(app, &escape(progress));
}
