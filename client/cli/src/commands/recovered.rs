//! Waits until recovery is complete and services stay up, and prints the progress.

mod goal;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use futures_util::StreamExt;
use quorate::v1::{self, RecoveryStage, watch_recovery_response::Message};
use tokio::time::{Instant, timeout, timeout_at};

use self::goal::ready_services;
pub use self::goal::{Goal, Up};
use crate::app::App;
use crate::args::FollowArgs;
use crate::failure::Failure;
use crate::standing::{Standing, stage, why};
use crate::text::recovery as text;
use crate::text::services::scope;
use crate::words::{clean, short_duration};

/// Time for which instances must keep their state to count as stable. Many programs are ready for a moment and then
/// exit.
const STEADY: Duration = Duration::from_secs(1);

/// Interval between progress lines while nothing changes.
const REMINDER: Duration = Duration::from_secs(10);

/// Message shown while recovery has no leader.
pub const NOBODY: &str = "recovery has no leader: there is no quorum, or the cluster is changing";

/// Waits for the goal if the flags ask for a wait; otherwise returns none.
pub async fn follow(app: &App, flags: FollowArgs, goal: Goal<'_>) -> Result<Option<v1::Recovery>, Failure> {
    let follows_change = goal.decided.is_some() || goal.unattended.is_some();
    match wait(app, flags, goal).await {
        Err(Failure::Call(error)) if follows_change => {
            Err(Failure::Partial { done: "the change was made, but waiting for its effect failed".into(), error })
        }
        result => result,
    }
}

/// Returns the scope or the instance whose maintenance keeps a goal from being reached.
async fn maintenance_in_the_way(app: &App, goal: &Goal<'_>) -> Result<Option<String>, Failure> {
    let listed = app.client.services().await?;
    if let Some(held) = goal.held_by(&listed.maintenance) {
        return Ok(Some(scope(&held.node_name, &held.service)));
    } else if listed.maintenance.is_empty() || goal.stops.is_empty() {
        return Ok(None);
    }
    // A finished task needs no agent either.
    let is_task = |name: &str| {
        let mut services = listed.services.iter().filter_map(|one| one.service.as_ref());
        services.any(|one| one.name == name && matches!(one.kind, Some(v1::service::Kind::Task(_))))
    };
    let instances = app.recovery().await?.instances;
    let held =
        instances.iter().find(|one| one.unattended && goal.stops.contains(&&*one.service) && !is_task(&one.service));
    Ok(held.map(|one| clean(&format!("{}/{} on {}", one.service, one.instance, one.node_name))))
}

async fn wait(app: &App, flags: FollowArgs, mut goal: Goal<'_>) -> Result<Option<v1::Recovery>, Failure> {
    let Some(limit) = flags.wait else { return Ok(None) };
    if let Some(scope) = goal.unattended {
        let services = app.client.services().await?.services.into_iter().filter_map(|defined| defined.service);
        if !scope.service.is_empty() {
            let recovery = app.recovery().await?;
            goal.group = covered_group(&scope.service, &Vec::from_iter(services.clone()), &recovery);
        }
        goal.uncovered = services.filter(|service| !service.ticket.is_empty()).map(|service| service.name).collect();
    }
    if goal.decided.is_some()
        && let Some(held) = maintenance_in_the_way(app, &goal).await?
    {
        let text = format!("{held} is in maintenance: the change takes effect after `quorate maintenance off`");
        return Err(Failure::NotRecovered(text));
    }
    let mut last = None;
    let waiting = watch(app, &goal, &mut last);
    match limit {
        None => waiting.await.map(Some),
        Some(limit) => match timeout(limit, waiting).await {
            Ok(recovered) => recovered.map(Some),
            Err(_) => Err(Failure::NotRecovered(late(limit, &goal, last.as_ref()))),
        },
    }
}

/// Returns the earlier members of a service's group, and the others that require fencing.
pub fn covered_group(name: &str, services: &[v1::Service], recovery: &v1::Recovery) -> Vec<String> {
    let all: BTreeMap<_, _> = services.iter().map(|one| (one.name.as_str(), one)).collect();
    let chain = |name: &str| std::iter::successors(all.get(name), |one| all.get(one.placement.as_ref()?.with.as_str()));
    let is_single = |one: &&&v1::Service| {
        matches!(
            one.placement.as_ref().and_then(|placement| placement.count),
            None | Some(v1::placement::Count::Instances(1))
        )
    };
    let first = chain(name).filter(is_single).last();
    let guarded =
        recovery.fencing.iter().flat_map(|node| &node.instances).filter_map(|one| all.get(one.split('/').next()?));
    let others = guarded
        .filter(|one| one.failover() != v1::Failover::Manual && chain(&one.name).any(|member| Some(member) == first));
    chain(name).chain(others).map(|one| one.name.clone()).collect()
}

/// Watches recovery until the goal is reached, and prints the progress for the user.
async fn watch(app: &App, goal: &Goal<'_>, last: &mut Option<v1::Recovery>) -> Result<v1::Recovery, Failure> {
    let mut watch = app.client.watch_recovery();
    // Time at which the current state counts as stable.
    let mut due: Option<Instant> = None;
    let mut remind_at = Instant::now() + REMINDER;
    loop {
        let told = match (timeout_at(due.unwrap_or(remind_at), watch.next()).await, due) {
            (Ok(told), _) => told,
            (Err(_), Some(_)) => {
                if returning_nodes(app, &last.clone().unwrap_or_default()).await.is_empty() {
                    return Ok(last.take().unwrap_or_default());
                }
                due = Some(Instant::now() + STEADY);
                continue;
            }
            (Err(_), None) => {
                if let Some(last) = last.as_ref()
                    && let Some(missed) = goal.missed(last)
                {
                    let failure = if goal.misses_a_service(last) { Failure::Unsound } else { Failure::NotRecovered };
                    return Err(failure(missed));
                }
                let reminder = last.as_ref().map(|last| format!("still waiting for {}", goal.waits_for(last)));
                print_progress(app, reminder.as_deref().unwrap_or(NOBODY));
                remind_at = Instant::now() + REMINDER;
                continue;
            }
        };
        let Some(told) = told else { break };
        match told?.message {
            Some(Message::Recovery(now)) => {
                text::changes(last.as_ref(), &now).iter().for_each(|line| print_progress(app, line));
                if let Some(halt) = goal.halt(&now) {
                    return Err(Failure::Unsound(halt));
                }
                let decided = goal.decided(&now).filter(|_| goal.is_reached(&now));
                due = match decided {
                    None => None,
                    Some(_) if matches!(goal.up, Up::Nothing) && !goal.misses_a_service(&now) => return Ok(now),
                    some if due.is_some() && some == last.as_ref().and_then(|last| goal.decided(last)) => due,
                    Some(_) => Some(Instant::now() + STEADY),
                };
                *last = Some(now);
                remind_at = Instant::now() + REMINDER;
            }
            Some(Message::NoRecovery(_)) => {
                print_progress(app, NOBODY);
                (*last, due) = (None, None);
            }
            Some(Message::Bookmark(_)) | None => {}
        }
    }
    Err(Failure::NotRecovered("the agents ended the watch of recovery".to_owned()))
}

/// Returns the nodes that services wait for, and that are in the view again. Recovery includes them with the next grant.
pub async fn returning_nodes(app: &App, recovery: &v1::Recovery) -> BTreeSet<String> {
    let is_absent = |name: &String| recovery.nodes.iter().all(|node| node.node_name != *name);
    let blocked = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Blocked);
    let absent: BTreeSet<_> = blocked.map(|node| &node.node_name).filter(|name| is_absent(name)).collect();
    if absent.is_empty() {
        return BTreeSet::new();
    }
    let view = app.client.view().await.ok().and_then(|answer| answer.view).unwrap_or_default();
    view.members.into_iter().map(|member| member.node_name).filter(|name| absent.contains(name)).collect()
}

/// Fails with a description if a service that must stay up does not run.
pub async fn check(app: &App, up: &Up<'_>, recovery: &v1::Recovery) -> Result<(), Failure> {
    let defined = app.client.services().await?.services;
    unsound(up, &defined, recovery).map_or(Ok(()), |what| Err(Failure::Unsound(what)))
}

/// Returns the services that have a ready instance before a change, if the flags ask to wait for the change.
pub async fn running(app: &App, flags: FollowArgs) -> Result<BTreeSet<String>, Failure> {
    let recovery = if flags.wait.is_some() { app.client.recovery().await?.recovery } else { None };
    Ok(recovery.as_ref().map(ready_services).unwrap_or_default())
}

/// Fails if a change has left one of these services without a ready instance.
pub fn check_still_running(before: &BTreeSet<String>, after: Option<&v1::Recovery>) -> Result<(), Failure> {
    let Some(after) = after.map(ready_services) else { return Ok(()) };
    let lost: Vec<_> = before.difference(&after).map(String::as_str).collect();
    let Some(first) = lost.first() else { return Ok(()) };
    Err(Failure::Unsound(clean(&format!(
        "{} ran before, and now nowhere; see `quorate service why {first}`",
        lost.join(", ")
    ))))
}

fn unsound(up: &Up<'_>, defined: &[v1::DefinedService], recovery: &v1::Recovery) -> Option<String> {
    let services = defined.iter().filter_map(|one| one.service.as_ref());
    let earlier: BTreeMap<_, _> =
        services.filter_map(|one| Some((one.name.as_str(), one.placement.as_ref()?.with.as_str()))).collect();
    // A later member of the group that lacks a proof does not come back with the others.
    let counts = |one: &Standing<'_>| {
        let mut group = std::iter::successors(Some(one.name()), |name| earlier.get(name).copied());
        up.has(one.name()) || !one.unfenced.is_empty() && group.any(|name| up.has(name))
    };
    let standings = defined.iter().map(|one| Standing::new(one, recovery)).filter(counts);
    let is_down = |one: &Standing<'_>| one.defined.intent() == v1::ServiceIntent::Run && !one.is_standby && !one.runs();
    let names: Vec<_> = standings.filter(is_down).map(|one| one.name().to_owned()).collect();
    let first = names.first()?;
    let cause = why(first, defined, recovery).and_then(|why| why.causes.into_iter().next());
    let cause = cause.map_or_else(|| format!("{first} does not run"), |cause| cause.text);
    let more = if names.len() > 1 { format!("; also not running: {}", names[1..].join(", ")) } else { String::new() };
    Some(clean(&format!("{cause}{more}; see `quorate service why {first}`")))
}

fn late(limit: Duration, goal: &Goal<'_>, last: Option<&v1::Recovery>) -> String {
    let cause = match last {
        None => format!("{NOBODY}; see `quorate quorum`"),
        Some(last) if last.stage() == RecoveryStage::Recovered => {
            format!("recovery waits for {}", goal.waits_for(last))
        }
        Some(last) => format!("recovery is at {} and waits for {}", clean(&stage(last)), goal.waits_for(last)),
    };
    format!("not recovered within {}: {cause}", short_duration(limit))
}

/// Prints a line with the time on standard error, unless the output is JSON.
pub fn print_progress(app: &App, line: &str) {
    if !app.out.is_json() {
        eprintln!("{}", timed(line));
    }
}

/// Prefixes a line with the time of this machine's clock.
pub fn timed(line: &str) -> String {
    format!("{}  {}", humantime::format_rfc3339_millis(SystemTime::now()), crate::hints::qualified(line))
}

#[cfg(test)]
mod tests {
    use quorate::v1::InstanceState;

    use super::goal::tests::stands;
    use super::*;

    #[test]
    fn u4_what_does_not_stay_up_is_named_with_its_cause() {
        let service = |name: &str| v1::DefinedService {
            service: Some(v1::Service { name: name.to_owned(), ..v1::Service::default() }),
            intent: v1::ServiceIntent::Run.into(),
            ..v1::DefinedService::default()
        };
        let defined = [service("api"), service("web")];
        let mut now = stands(RecoveryStage::Recovered, "n2");
        assert_eq!(unsound(&Up::These(vec!["web"]), &defined, &now), None);
        (now.instances[0].state, now.instances[0].reason) = (InstanceState::Failed.into(), "exited with 1".to_owned());
        let told = unsound(&Up::These(vec!["web"]), &defined, &now).unwrap_or_default();
        assert_eq!(told, "web/1 on n2 keeps failing: exited with 1; see `quorate service why web`");
        let told = unsound(&Up::All, &defined, &now).unwrap_or_default();
        assert!(told.ends_with("also not running: web; see `quorate service why api`"), "{told}");
        assert_eq!(unsound(&Up::Nothing, &defined, &now), None);
    }

    #[test]
    fn a_wait_that_is_too_long_says_what_for() {
        let limit = Duration::from_secs(30);
        let mut last = stands(RecoveryStage::Level, "n2");
        let wait = |what: &str| v1::RecoveryWait {
            node_name: "n2".to_owned(),
            what: what.to_owned(),
            reason: "starts".to_owned(),
        };
        last.waits = vec![wait("web/1"), wait("web/2")];
        let goal = Goal::after(7, Up::All);
        let text = late(limit, &goal, Some(&last));
        assert_eq!(
            text,
            "not recovered within 30.0 s: recovery is at level 0 and waits for web/1 on n2 (starts) and 1 other"
        );
        assert!(late(limit, &goal, None).contains("no leader"));
        // The instance of a removed service does not stop.
        last = stands(RecoveryStage::Recovered, "n2");
        let left = &mut last.instances[0];
        (left.wanted, left.state, left.reason) = (false, InstanceState::Stopping.into(), "disk busy".to_owned());
        assert_eq!(goal.waits_for(&last), "web/1 on n2: stopping (disk busy)");
        assert_eq!(goal.waits_for(&stands(RecoveryStage::Recovered, "n2")), "the decision to take effect");
    }
}
