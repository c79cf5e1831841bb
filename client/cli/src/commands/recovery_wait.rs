//! Waits until recovery is complete and services stay up, and prints the progress.

mod goal;
mod switchover;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use futures_util::StreamExt;
use quorate::v1::{self, RecoveryStage, watch_recovery_response::Message};
use tokio::time::{Instant, timeout, timeout_at};

pub use self::goal::{RecoveryGoal, ServiceSet, ready_services};
pub use self::switchover::Switchover;
use crate::app::App;
use crate::args::RecoveryWaitArgs;
use crate::failure::Failure;
use crate::formatting::{escape, short_duration};
use crate::service_status::{ServiceStatus, describe_stage, diagnose, group_chain, is_task};
use crate::text::recovery as text;
use crate::text::services::scope;

/// Time for which instances must keep their state to count as stable. Many programs are ready for a moment and then
/// exit.
const STABLE_TIME: Duration = Duration::from_secs(1);

/// Time after which a promotion that has not begun counts as failed. It spans a few `monitor` actions of a resource agent.
const PROMOTION_TIME: Duration = Duration::from_secs(30);

/// Interval between progress lines while nothing changes.
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);

/// Message shown while recovery has no leader.
pub const NO_LEADER: &str = "recovery has no leader: there is no quorum, or the cluster is changing";

/// Waits for the goal if the flags ask for a wait; otherwise returns none.
pub async fn await_recovery(
    app: &App,
    flags: RecoveryWaitArgs,
    goal: RecoveryGoal<'_>,
) -> Result<Option<v1::Recovery>, Failure> {
    let follows_change = goal.decided.is_some() || goal.unattended.is_some();
    match await_goal(app, flags, goal).await {
        Err(Failure::Call(error)) if follows_change => {
            Err(Failure::Partial { done: "the change was made, but waiting for its effect failed".into(), error })
        }
        result => result,
    }
}

/// Returns the scope or the instance whose maintenance keeps a goal from being reached.
async fn blocking_maintenance(app: &App, goal: &RecoveryGoal<'_>) -> Result<Option<String>, Failure> {
    let list = app.client.services().await?;
    if goal.concerns_only_tickets(&list.services) {
        return Ok(None);
    } else if let Some(blocker) = goal.blocked_by(&list.maintenance) {
        return Ok(Some(scope(&blocker.node_name, &blocker.service)));
    } else if list.maintenance.is_empty() || goal.stops.is_empty() {
        return Ok(None);
    }
    let instances = app.recovery().await?.instances;
    let blocker = instances.iter().find(|entry| {
        entry.unattended && goal.stops.contains(&&*entry.service) && !is_task(&entry.service, &list.services)
    });
    Ok(blocker.map(|entry| escape(&format!("{}/{} on {}", entry.service, entry.instance, entry.node_name))))
}

async fn await_goal(
    app: &App,
    flags: RecoveryWaitArgs,
    mut goal: RecoveryGoal<'_>,
) -> Result<Option<v1::Recovery>, Failure> {
    let Some(limit) = flags.wait else { return Ok(None) };
    if let Some(scope) = goal.unattended {
        let services = app.client.services().await?.services.into_iter().filter_map(|defined| defined.service);
        if !scope.service.is_empty() {
            let recovery = app.recovery().await?;
            goal.group = covered_group(&scope.service, &Vec::from_iter(services.clone()), &recovery);
        }
        goal.uncovered = services.filter(|service| !service.ticket.is_empty()).map(|service| service.name).collect();
    }
    if let Some((moved, Some(_), _)) = goal.target {
        let defined = app.client.services().await?.services;
        let services = defined.iter().filter_map(|defined| defined.service.as_ref());
        let chain = group_chain(services.clone());
        let members = services.filter(|service| chain(&service.name).contains(&moved));
        goal.group = members.map(|service| service.name.clone()).collect();
    } else if let Some(switchover) = &mut goal.switchover {
        switchover.find_dependents(&app.client.services().await?.services);
    }
    if goal.decided.is_some()
        && let Some(blocker) = blocking_maintenance(app, &goal).await?
    {
        let text = format!("{blocker} is in maintenance: the change takes effect after `quorate maintenance off`");
        return Err(Failure::NotRecovered(text));
    }
    let mut last = None;
    let waiting = watch(app, &mut goal, &mut last);
    match limit {
        None => waiting.await.map(Some),
        Some(limit) => match timeout(limit, waiting).await {
            Ok(result) => result.map(Some),
            Err(_) => Err(Failure::NotRecovered(match unreachable_agents(app).await {
                Some(cause) => format!("not recovered within {}: {cause}", short_duration(limit)),
                None => timeout_message(limit, &goal, last.as_ref()),
            })),
        },
    }
}

/// Returns the earlier members of a service's group, and the others that require fencing.
pub fn covered_group(name: &str, services: &[v1::Service], recovery: &v1::Recovery) -> Vec<String> {
    let by_name: BTreeMap<_, _> = services.iter().map(|service| (service.name.as_str(), service)).collect();
    let chain = group_chain(services);
    let members: Vec<_> = chain(name).into_iter().filter_map(|name| by_name.get(name).copied()).collect();
    let is_single = |service: &&&v1::Service| {
        let count = service.placement.as_ref().and_then(|placement| placement.count);
        matches!(count, None | Some(v1::placement::Count::Instances(1)))
    };
    let first = members.iter().rfind(is_single).map(|service| service.name.as_str());
    let instances = recovery.fencing.iter().flat_map(|node| &node.instances);
    let fenced = instances.filter_map(|instance| by_name.get(instance.split('/').next()?).copied());
    let others = fenced.filter(|service| {
        service.failover() != v1::Failover::Manual && first.is_some_and(|first| chain(&service.name).contains(&first))
    });
    members.iter().copied().chain(others).map(|service| service.name.clone()).collect()
}

/// Watches recovery until the goal is reached, and prints the progress for the user.
async fn watch(
    app: &App,
    goal: &mut RecoveryGoal<'_>,
    last: &mut Option<v1::Recovery>,
) -> Result<v1::Recovery, Failure> {
    let mut watch = app.client.watch_recovery();
    // Time at which the current state counts as stable.
    let mut stable_at: Option<Instant> = None;
    let mut remind_at = Instant::now() + REMINDER_INTERVAL;
    loop {
        let response = match (timeout_at(stable_at.unwrap_or(remind_at), watch.next()).await, stable_at) {
            (Ok(response), _) => response,
            (Err(_), Some(_)) => {
                if returning_nodes(app, &last.clone().unwrap_or_default()).await.is_empty() {
                    return Ok(last.take().unwrap_or_default());
                }
                stable_at = Some(Instant::now() + STABLE_TIME);
                continue;
            }
            (Err(_), None) if let Some(cause) = unreachable_agents(app).await => {
                print_progress(app, &cause);
                remind_at = Instant::now() + REMINDER_INTERVAL;
                continue;
            }
            (Err(_), None) => {
                if let Some(last) = last.as_ref()
                    && let Some(missed) = goal.failed_move(last)
                {
                    let failure =
                        if goal.has_missing_service(last) { Failure::ServiceDown } else { Failure::NotRecovered };
                    return Err(failure(missed));
                }
                let reminder = last.as_ref().map(|last| format!("still waiting for {}", goal.describe_wait(last)));
                print_progress(app, reminder.as_deref().unwrap_or(NO_LEADER));
                remind_at = Instant::now() + REMINDER_INTERVAL;
                continue;
            }
        };
        let Some(response) = response else { break };
        match response?.message {
            Some(Message::Recovery(recovery)) => {
                let changes = text::changes(last.as_ref(), &recovery);
                changes.iter().for_each(|line| print_progress(app, line));
                // Scores change with each write to a database, which is no progress.
                if !changes.is_empty() || recovery.replicas.is_empty() {
                    remind_at = Instant::now() + REMINDER_INTERVAL;
                }
                if let Some(switchover) = &mut goal.switchover {
                    if let Some(outcome) = switchover.failure(&recovery) {
                        return Err(Failure::NotRecovered(outcome));
                    }
                    switchover.note_lag(&recovery);
                }
                if let Some(halt) = goal.stall_reason(&recovery) {
                    return Err(Failure::ServiceDown(halt));
                }
                let states = goal.decided(&recovery).filter(|_| goal.is_reached(&recovery));
                let promotion = goal.expected_promotion(&recovery);
                let is_new = promotion != last.as_ref().and_then(|last| goal.expected_promotion(last));
                stable_at = match states {
                    None => None,
                    Some(_) if matches!(goal.up, ServiceSet::Empty) && !goal.has_missing_service(&recovery) => {
                        return Ok(recovery);
                    }
                    some if stable_at.is_some()
                        && !is_new
                        && some == last.as_ref().and_then(|last| goal.decided(last)) =>
                    {
                        stable_at
                    }
                    Some(_) if let Some(promotion) = promotion => {
                        print_progress(app, &format!("waiting for {promotion}"));
                        Some(Instant::now() + PROMOTION_TIME)
                    }
                    Some(_) => Some(Instant::now() + STABLE_TIME),
                };
                *last = Some(recovery);
            }
            Some(Message::NoRecovery(_)) => {
                print_progress(app, NO_LEADER);
                (*last, stable_at) = (None, None);
            }
            Some(Message::Bookmark(_)) | None => {}
        }
    }
    Err(Failure::NotRecovered("the agents ended the watch of recovery".to_owned()))
}

/// Describes the endpoints if none can be reached. A watch then connects again without a message, so its last state is old.
async fn unreachable_agents(app: &App) -> Option<String> {
    let error = app.client.view().await.err().filter(|error| matches!(error, quorate::Error::Unavailable { .. }))?;
    Some(escape(&format!("the state of recovery is unknown, since no agent answers: {error}")))
}

/// Returns the nodes that services wait for, and that are in the view again. Recovery includes them with the next grant.
pub async fn returning_nodes(app: &App, recovery: &v1::Recovery) -> BTreeSet<String> {
    let is_absent = |name: &String| recovery.nodes.iter().all(|node| node.node_name != *name);
    let blocked = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Blocked);
    let absent: BTreeSet<_> = blocked.map(|node| &node.node_name).filter(|name| is_absent(name)).collect();
    if absent.is_empty() {
        return BTreeSet::new();
    }
    let view = app.client.view().await.ok().and_then(|response| response.view).unwrap_or_default();
    view.members.into_iter().map(|member| member.node_name).filter(|name| absent.contains(name)).collect()
}

/// Fails with a description if a service that must stay up does not run.
pub async fn check_running(app: &App, up: &ServiceSet<'_>, recovery: &v1::Recovery) -> Result<(), Failure> {
    let defined = app.client.services().await?.services;
    describe_not_running(up, &defined, recovery).map_or(Ok(()), |text| Err(Failure::ServiceDown(text)))
}

/// Returns the services that have a ready instance before a change, if the flags ask to wait for the change.
pub async fn ready_before_change(app: &App, flags: RecoveryWaitArgs) -> Result<BTreeSet<String>, Failure> {
    let recovery = if flags.wait.is_some() { app.client.recovery().await?.recovery } else { None };
    Ok(recovery.as_ref().map(ready_services).unwrap_or_default())
}

/// Fails if a change has left one of these services without a ready instance.
pub fn check_still_running(before: &BTreeSet<String>, after: Option<&v1::Recovery>) -> Result<(), Failure> {
    let Some(after) = after.map(ready_services) else { return Ok(()) };
    let lost: Vec<_> = before.difference(&after).map(String::as_str).collect();
    let Some(first) = lost.first() else { return Ok(()) };
    Err(Failure::ServiceDown(escape(&format!(
        "{} ran before, and now nowhere; see `quorate service why {first}`",
        lost.join(", ")
    ))))
}

fn describe_not_running<'a>(
    up: &ServiceSet<'_>,
    defined: &'a [v1::DefinedService],
    recovery: &'a v1::Recovery,
) -> Option<String> {
    let chain = group_chain(defined.iter().filter_map(|service| service.service.as_ref()));
    // A later member of the group that lacks a proof does not come back with the others.
    let is_relevant = |service: &ServiceStatus<'a>| {
        up.contains(service.name())
            || !service.unfenced.is_empty() && chain(service.name()).into_iter().any(|name| up.contains(name))
    };
    let statuses = defined.iter().map(|service| ServiceStatus::new(service, recovery)).filter(is_relevant);
    let is_down = |service: &ServiceStatus<'_>| {
        service.defined.intent() == v1::ServiceIntent::Run && !service.is_standby && !service.is_running()
    };
    let names: Vec<_> = statuses.filter(is_down).map(|service| service.name().to_owned()).collect();
    let first = names.first()?;
    let cause = diagnose(first, defined, recovery).and_then(|diagnosis| diagnosis.causes.into_iter().next());
    let cause = cause.map_or_else(|| format!("{first} does not run"), |cause| cause.text);
    let suffix = if names.len() > 1 { format!("; also not running: {}", names[1..].join(", ")) } else { String::new() };
    Some(escape(&format!("{cause}{suffix}; see `quorate service why {first}`")))
}

fn timeout_message(limit: Duration, goal: &RecoveryGoal<'_>, last: Option<&v1::Recovery>) -> String {
    let cause = match last {
        None => format!("{NO_LEADER}; see `quorate quorum`"),
        Some(last) if last.stage() == RecoveryStage::Recovered => {
            format!("recovery waits for {}", goal.describe_wait(last))
        }
        Some(last) => {
            format!("recovery is at {} and waits for {}", escape(&describe_stage(last)), goal.describe_wait(last))
        }
    };
    format!("not recovered within {}: {cause}", short_duration(limit))
}

/// Prints a line with the time on standard error, unless the output is JSON.
pub fn print_progress(app: &App, line: &str) {
    if !app.out.is_json() {
        eprintln!("{}", timestamped(line));
    }
}

/// Prefixes a line with the time of this machine's clock.
pub fn timestamped(line: &str) -> String {
    format!("{}  {}", humantime::format_rfc3339_millis(SystemTime::now()), crate::hints::qualified(line))
}

#[cfg(test)]
mod tests {
    use quorate::v1::InstanceState;

    use super::goal::tests::recovery_at;
    use super::*;

    #[test]
    fn u4_failing_service_is_reported_with_cause() {
        let service = |name: &str| v1::DefinedService {
            service: Some(v1::Service { name: name.to_owned(), ..v1::Service::default() }),
            intent: v1::ServiceIntent::Run.into(),
            ..v1::DefinedService::default()
        };
        let defined = [service("api"), service("web")];
        let mut recovery = recovery_at(RecoveryStage::Recovered, "n2");
        assert_eq!(describe_not_running(&ServiceSet::Named(vec!["web"]), &defined, &recovery), None);
        (recovery.instances[0].state, recovery.instances[0].reason) =
            (InstanceState::Failed.into(), "exited with 1".to_owned());
        let text = describe_not_running(&ServiceSet::Named(vec!["web"]), &defined, &recovery).unwrap_or_default();
        assert_eq!(text, "web/1 on n2 keeps failing: exited with 1; see `quorate service why web`");
        let text = describe_not_running(&ServiceSet::All, &defined, &recovery).unwrap_or_default();
        assert!(text.ends_with("also not running: web; see `quorate service why api`"), "{text}");
        assert_eq!(describe_not_running(&ServiceSet::Empty, &defined, &recovery), None);
    }

    #[test]
    fn timeout_message_names_pending_instances() {
        let limit = Duration::from_secs(30);
        let mut last = recovery_at(RecoveryStage::Level, "n2");
        let wait = |what: &str| v1::RecoveryWait {
            node_name: "n2".to_owned(),
            what: what.to_owned(),
            reason: "starts".to_owned(),
        };
        last.waits = vec![wait("web/1"), wait("web/2")];
        let goal = RecoveryGoal::after(7, ServiceSet::All);
        let text = timeout_message(limit, &goal, Some(&last));
        assert_eq!(
            text,
            "not recovered within 30.0 s: recovery is at level 0 and waits for web/1 on n2 (starts) and 1 other"
        );
        assert!(timeout_message(limit, &goal, None).contains("no leader"));
        // The instance of a removed service does not stop.
        last = recovery_at(RecoveryStage::Recovered, "n2");
        let instance = &mut last.instances[0];
        (instance.wanted, instance.state, instance.reason) =
            (false, InstanceState::Stopping.into(), "disk busy".to_owned());
        assert_eq!(goal.describe_wait(&last), "web/1 on n2: stopping (disk busy)");
        assert_eq!(goal.describe_wait(&recovery_at(RecoveryStage::Recovered, "n2")), "the decision to take effect");
    }
}
