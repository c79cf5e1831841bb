//! Waiting until everything is recovered and stays up, and telling what happens meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use futures_util::StreamExt;
use quorate::v1::{self, InstanceState, RecoveryStage, watch_recovery_response::Message};
use tokio::time::{Instant, timeout, timeout_at};

use crate::app::App;
use crate::args::{FollowArgs, ScopeArgs};
use crate::failure::Failure;
use crate::standing::{Standing, failed_stop, has_unrecorded_end, stage, why};
use crate::text::recovery as text;
use crate::text::services::scope;
use crate::words::{clean, count, short_duration};

/// For how long instances must stay as they are to be believed: many programs are ready for a moment and then end.
const STEADY: Duration = Duration::from_secs(1);

/// From one line to the next while nothing changes.
const REMINDER: Duration = Duration::from_secs(10);

/// What is said while nobody leads.
pub const NOBODY: &str = "recovery has no leader: there is no quorum, or the cluster is changing";

/// What must be so for the wait to be over, besides that all is recovered.
#[derive(Debug, Default)]
pub struct Goal<'a> {
    /// The revision that recovery goes by, at least.
    revision: u64,
    /// The services that something was decided about, if it was: what of them is not to run where it is has ended there, or failed.
    decided: Option<Up<'a>>,
    /// A node on which no instance is left, but for those that failed there.
    empty: Option<&'a str>,
    /// An instance that is ready on a node.
    there: Option<(&'a str, u32, &'a str)>,
    /// What is in maintenance: all of it that is ready runs on without its agent.
    unattended: Option<&'a ScopeArgs>,
    /// The services with a ticket, which maintenance does not cover.
    uncovered: Vec<String>,
    /// The services that the maintenance of a service covers.
    group: Vec<String>,
    /// The services that ran before the decision. Recovery does not wait for the start of one that has failed earlier.
    ran: Option<&'a BTreeSet<String>>,
    /// The services of which each instance has to stop, for good or for a restart.
    stops: Vec<&'a str>,
    /// What has to stay up.
    up: Up<'a>,
}

/// Some of the services.
#[derive(Debug, Clone, Default)]
pub enum Up<'a> {
    /// None.
    #[default]
    Nothing,
    /// Those of these names.
    These(Vec<&'a str>),
    /// All that are to run.
    All,
}

impl Up<'_> {
    fn has(&self, service: &str) -> bool {
        match self {
            Self::Nothing => false,
            Self::These(names) => names.contains(&service),
            Self::All => true,
        }
    }
}

impl<'a> Goal<'a> {
    /// What follows from a decision about services: all is recovered by it, and what of them is to end has ended.
    pub fn after(revision: u64, about: Up<'a>) -> Self {
        Self { revision, decided: Some(about), ..Self::default() }
    }

    /// The same, and no instance is left on a node.
    pub fn empty(self, node: &'a str) -> Self {
        Self { empty: Some(node), ..self }
    }

    /// The same, and an instance is ready on a node.
    pub fn there(self, service: &'a str, instance: u32, node: &'a str) -> Self {
        Self { there: Some((service, instance, node)), ..self }
    }

    /// The same, and none of these services is about to start.
    pub fn restarted(self, services: &'a BTreeSet<String>) -> Self {
        Self { ran: Some(services), ..self }
    }

    /// The same, and all instances of these services have stopped once.
    pub fn stops(self, services: Vec<&'a str>) -> Self {
        Self { stops: services, ..self }
    }

    /// What is in maintenance by a decision runs on without its agents.
    pub fn unattended(revision: u64, scope: &'a ScopeArgs) -> Self {
        Self { revision, unattended: Some(scope), ..Self::default() }
    }

    /// The same, and these services have stayed as they are for a while: up, or failing.
    pub fn up(self, up: Up<'a>) -> Self {
        Self { up, ..self }
    }

    /// The maintenance during which nothing is done that this goal waits for.
    fn held_by<'m>(&self, maintenance: &'m [v1::Maintenance]) -> Option<&'m v1::Maintenance> {
        let is_about = |service: &str| {
            matches!(&self.up, Up::These(names) if names.contains(&service))
                || self.there.is_some_and(|(name, ..)| name == service)
        };
        let holds = |one: &&v1::Maintenance| match (one.node_name.as_str(), one.service.as_str()) {
            ("", "") => true,
            (node, "") => self.empty == Some(node),
            (_, service) => is_about(service),
        };
        maintenance.iter().find(holds)
    }

    /// The states of the instances that have to stay up; none while one of them may still start or fail.
    fn decided<'r>(&self, recovery: &'r v1::Recovery) -> Option<Vec<(&'r v1::ServiceInstance, InstanceState)>> {
        let up = recovery.instances.iter().filter(|one| one.wanted && self.up.has(&one.service));
        up.map(|one| (one, one.state())).map(|(one, state)| (!is_open(state)).then_some((one, state))).collect()
    }

    /// Whether an instance is to end where it is.
    fn must_end(&self, one: &v1::ServiceInstance) -> bool {
        let is_about = self.decided.as_ref().is_some_and(|about| about.has(&one.service));
        is_about && !one.wanted || self.empty == Some(one.node_name.as_str())
    }

    /// Whether the state of an instance keeps the goal from being reached: the instance has to start or to end, or still needs its agent.
    fn is_kept_by(&self, one: &v1::ServiceInstance) -> bool {
        let needs_agent =
            one.state() == InstanceState::Ready && !one.unattended && !self.uncovered.contains(&one.service);
        let restarts = one.wanted
            && matches!(one.state(), InstanceState::Claiming | InstanceState::Starting | InstanceState::Backoff)
            && one.tries > 0
            && self.ran.is_some_and(|all| all.contains(&one.service));
        restarts
            || self.must_end(one) && !has_failed(one)
            || needs_agent && self.unattended.is_some_and(|scope| scope.has(one) || self.group.contains(&one.service))
    }

    /// Returns whether a service that ran before has no ready instance. It may be between two attempts.
    fn misses_a_service(&self, recovery: &v1::Recovery) -> bool {
        self.ran.is_some_and(|all| !all.is_subset(&ready_services(recovery)))
    }

    /// What it still waits for, in a few words.
    fn waits_for(&self, recovery: &v1::Recovery) -> String {
        let more = |number: usize| if number > 0 { format!(" and {}", count(number, "other")) } else { String::new() };
        if let [first, others @ ..] = recovery.waits.as_slice() {
            let stuck = recovery.failed_stops.first().map(|one| format!("; {}", clean(&failed_stop(one))));
            return format!("{}{}{}", crate::standing::wait(first), more(others.len()), stuck.unwrap_or_default());
        }
        if let Some((instance, node)) = self.unproven(recovery) {
            return clean(&format!("a proof that {instance} has ended on {}", node.node_name));
        }
        let holds = |one: &&v1::ServiceInstance| {
            self.is_kept_by(one) || one.wanted && self.up.has(&one.service) && is_open(one.state())
        };
        let mut open = recovery.instances.iter().filter(holds);
        match open.next() {
            Some(first) => format!("{}{}", text::instance_line(first, None), more(open.count())),
            None => recovery.failed_stops.first().map_or_else(
                || "the decision to take effect".to_owned(),
                |one| format!("a stop: {}", clean(&failed_stop(one))),
            ),
        }
    }

    /// What became of a move, if all is recovered and the instance is not where it was sent.
    fn missed(&self, recovery: &v1::Recovery) -> Option<String> {
        let (service, index, node) = self.there?;
        let is_it = |one: &&v1::ServiceInstance| one.service == service && one.instance == index;
        let mut runs = recovery.instances.iter().filter(is_it);
        let is_over = recovery.stage() == RecoveryStage::Recovered
            && !awaits_fencing(recovery, |name| name == service)
            && !runs.clone().any(|one| is_open(one.state()));
        let place = runs.find(|one| one.wanted).map(|one| one.node_name.as_str());
        (is_over && place != Some(node)).then(|| {
            let now = place.map_or_else(|| "it runs nowhere".to_owned(), |place| format!("it is on {place}"));
            clean(&format!("{service}/{index} has not stayed on {node}: {now}; see `quorate service why {service}`"))
        })
    }

    /// Returns whether a dependent of a stopped service still runs. A finished task has no instance that would outlast it.
    fn awaits_dependents(&self, recovery: &v1::Recovery) -> bool {
        let is_stopped = |name: &str| self.decided.as_ref().is_some_and(|all| all.has(name)) && !self.up.has(name);
        let runs = |name: &str| {
            recovery.instances.iter().any(|one| one.service == name && !one.unattended && !has_failed(one))
        };
        recovery.blocked.iter().any(|one| is_stopped(&one.requires) && runs(&one.service))
    }

    /// Returns an instance that is to end, and the lost node on which it may still run.
    fn unproven<'r>(&self, recovery: &'r v1::Recovery) -> Option<(&'r String, &'r v1::NodeFencing)> {
        let is_to_end = |service: &str| {
            self.there.is_none() && !self.up.has(service) && self.decided.as_ref().is_some_and(|all| all.has(service))
        };
        let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
        lost.flat_map(|node| node.instances.iter().map(move |instance| (instance, node))).find(|(instance, node)| {
            self.empty == Some(&node.node_name) || instance.split('/').next().is_some_and(is_to_end)
        })
    }

    /// Returns the reason why waiting is in vain: a proof needs an operator, or a rolling change has halted at an instance that keeps
    /// failing or has no place.
    fn halt(&self, recovery: &v1::Recovery) -> Option<String> {
        if let Some((instance, node)) = self.unproven(recovery)
            && node.stage() == v1::FenceStage::Blocked
        {
            let name = &node.node_name;
            return Some(clean(&format!(
                "{instance} may still run on {name}, which is lost; see `quorate fence list`"
            )));
        }
        let mut unattended = recovery.instances.iter().filter(|one| one.unattended);
        if let Some(one) = unattended.find(|one| self.empty == Some(&one.node_name))
            && recovery.stage() == RecoveryStage::Recovered
            && recovery.revision >= self.revision
        {
            let (service, node) = (&one.service, &one.node_name);
            return Some(clean(&format!("{service} and its group stay on {node} until `quorate maintenance off`")));
        }
        let stays = |one: &&v1::ServiceInstance| {
            one.wanted
                && one.state() == InstanceState::Ready
                && self.empty == Some(&one.node_name)
                && !one.reason.is_empty()
        };
        if let Some(one) = recovery.instances.iter().find(stays)
            && recovery.stage() == RecoveryStage::Recovered
            && recovery.revision >= self.revision
        {
            return Some(clean(&format!("{} and its group stay on {}: {}", one.service, one.node_name, one.reason)));
        }
        let is_final = |one: &v1::Rollout| {
            let instances = || recovery.instances.iter().filter(|instance| instance.service == one.service);
            one.halted && (instances().any(has_failed) || instances().all(|instance| !instance.wanted))
        };
        let matters = |one: &&v1::Rollout| {
            one.halted && (self.up.has(&one.service) || one.queued_nodes.iter().any(|node| self.empty == Some(node)))
        };
        // A change also halts for the change of a dependent, and stays halted when its failed instance is gone.
        let is_calm = |instance: &v1::ServiceInstance| {
            instance.state() == InstanceState::Ready && instance.tries == 0
                || recovery.rollouts.iter().all(|one| one.service != instance.service)
        };
        if !recovery.rollouts.iter().any(is_final) && !recovery.instances.iter().all(is_calm) {
            return None;
        }
        let rollout = recovery
            .rollouts
            .iter()
            .filter(matters)
            .max_by_key(|one| is_final(one))
            .filter(|_| recovery.revision >= self.revision)?;
        Some(clean(&format!("{}; see `quorate service why {}`", crate::standing::rollout(rollout), rollout.service)))
    }

    fn is_reached(&self, recovery: &v1::Recovery) -> bool {
        let is_there = |&(service, index, node): &(&str, u32, &str)| {
            let found = |one: &v1::ServiceInstance| {
                one.service == service && one.instance == index && one.node_name == node && one.wanted
            };
            recovery.instances.iter().any(|one| found(one) && one.state() == InstanceState::Ready)
        };
        recovery.stage() == RecoveryStage::Recovered
            && recovery.revision >= self.revision
            && !awaits_fencing(recovery, |name| self.up.has(name))
            && self.unproven(recovery).is_none()
            && !has_unrecorded_end(recovery)
            && !self.awaits_dependents(recovery)
            && !recovery.rollouts.iter().any(|one| self.up.has(&one.service))
            && !recovery.instances.iter().any(|one| self.is_kept_by(one))
            && self.there.as_ref().is_none_or(is_there)
    }
}

/// Returns whether one of some services waits for a proof that needs no operator.
fn awaits_fencing(recovery: &v1::Recovery, selects: impl Fn(&str) -> bool) -> bool {
    let pending = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Pending);
    pending.flat_map(|node| &node.instances).filter_map(|instance| instance.split('/').next()).any(selects)
}

/// Whether it is about to become something else.
fn is_open(state: InstanceState) -> bool {
    matches!(
        state,
        InstanceState::Claiming | InstanceState::Starting | InstanceState::Backoff | InstanceState::Stopping
    )
}

fn has_failed(one: &v1::ServiceInstance) -> bool {
    one.state() == InstanceState::Failed
}

/// Waits as the flags say; none when they do not.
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
    let instances = app.client.recovery().await?.recovery.unwrap_or_default().instances;
    let held =
        instances.iter().find(|one| one.unattended && goal.stops.contains(&&*one.service) && !is_task(&one.service));
    Ok(held.map(|one| clean(&format!("{}/{} on {}", one.service, one.instance, one.node_name))))
}

async fn wait(app: &App, flags: FollowArgs, mut goal: Goal<'_>) -> Result<Option<v1::Recovery>, Failure> {
    let Some(limit) = flags.wait else { return Ok(None) };
    if let Some(scope) = goal.unattended {
        let services = app.client.services().await?.services.into_iter().filter_map(|defined| defined.service);
        if !scope.service.is_empty() {
            let recovery = app.client.recovery().await?.recovery.unwrap_or_default();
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

/// Watches until the goal is reached; what happens is told to people.
async fn watch(app: &App, goal: &Goal<'_>, last: &mut Option<v1::Recovery>) -> Result<v1::Recovery, Failure> {
    let mut watch = app.client.watch_recovery();
    // When that which is now has lasted for long enough.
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
                if let Some(missed) = last.as_ref().and_then(|last| goal.missed(last)) {
                    return Err(Failure::NotRecovered(missed));
                }
                remind(app, goal, last.as_ref());
                remind_at = Instant::now() + REMINDER;
                continue;
            }
        };
        let Some(told) = told else { break };
        match told?.message {
            Some(Message::Recovery(now)) => {
                if !app.out.is_json() {
                    text::changes(last.as_ref(), &now).iter().for_each(|line| eprintln!("{}", timed(line)));
                }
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
                if !app.out.is_json() {
                    eprintln!("{}", timed(NOBODY));
                }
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

/// An error that says what of that which has to stay up does not.
pub async fn check(app: &App, up: &Up<'_>, recovery: &v1::Recovery) -> Result<(), Failure> {
    let defined = app.client.services().await?.services;
    unsound(up, &defined, recovery).map_or(Ok(()), |what| Err(Failure::Unsound(what)))
}

/// Returns the services that have a ready instance before a change, if the flags ask to wait for it.
pub async fn running(app: &App, flags: FollowArgs) -> Result<BTreeSet<String>, Failure> {
    let recovery = if flags.wait.is_some() { app.client.recovery().await?.recovery } else { None };
    Ok(recovery.as_ref().map(ready_services).unwrap_or_default())
}

fn ready_services(recovery: &v1::Recovery) -> BTreeSet<String> {
    recovery.instances.iter().filter(|one| one.state() == InstanceState::Ready).map(|one| one.service.clone()).collect()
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
    let standings = defined.iter().map(|one| Standing::new(one, recovery)).filter(|one| up.has(one.name()));
    let is_down = |one: &Standing<'_>| one.defined.intent() == v1::ServiceIntent::Run && !one.is_standby && !one.runs();
    let names: Vec<_> = standings.filter(is_down).map(|one| one.name().to_owned()).collect();
    let first = names.first()?;
    let cause = why(first, defined, recovery).and_then(|why| why.causes.into_iter().next());
    let cause = cause.map_or_else(|| format!("{first} does not run"), |cause| cause.text);
    let more = if names.len() > 1 { format!("; also not running: {}", names[1..].join(", ")) } else { String::new() };
    Some(clean(&format!("{cause}{more}; see `quorate service why {first}`")))
}

/// Tells people what is still waited for.
fn remind(app: &App, goal: &Goal<'_>, last: Option<&v1::Recovery>) {
    if !app.out.is_json() {
        let what = last.map_or_else(|| NOBODY.to_owned(), |last| format!("still waiting for {}", goal.waits_for(last)));
        eprintln!("{}", timed(&what));
    }
}

fn late(limit: Duration, goal: &Goal<'_>, last: Option<&v1::Recovery>) -> String {
    let limit = short_duration(limit);
    match last {
        None => format!("not recovered within {limit}: {NOBODY}; see `quorate quorum`"),
        Some(last) if last.stage() == RecoveryStage::Recovered => {
            format!("not recovered within {limit}: recovery waits for {}", goal.waits_for(last))
        }
        Some(last) => {
            format!(
                "not recovered within {limit}: recovery is at {} and waits for {}",
                clean(&stage(last)),
                goal.waits_for(last)
            )
        }
    }
}

/// A line with the time by this machine's clock.
pub fn timed(line: &str) -> String {
    format!("{}  {line}", humantime::format_rfc3339_millis(SystemTime::now()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stands(stage: RecoveryStage, node: &str) -> v1::Recovery {
        let instance = v1::ServiceInstance {
            service: "web".to_owned(),
            instance: 1,
            node_name: node.to_owned(),
            wanted: true,
            state: InstanceState::Ready.into(),
            ..v1::ServiceInstance::default()
        };
        v1::Recovery { stage: stage.into(), revision: 7, instances: vec![instance], ..v1::Recovery::default() }
    }

    #[test]
    fn the_wait_is_over_when_all_of_the_goal_is_reached() {
        let recovered = stands(RecoveryStage::Recovered, "n2");
        assert!(Goal::default().is_reached(&recovered));
        assert!(!Goal::default().is_reached(&stands(RecoveryStage::Level, "n2")));
        assert!(Goal { revision: 7, ..Goal::default() }.is_reached(&recovered));
        assert!(!Goal { revision: 8, ..Goal::default() }.is_reached(&recovered));
        assert!(Goal { empty: Some("n1"), ..Goal::default() }.is_reached(&recovered));
        assert!(!Goal { empty: Some("n2"), ..Goal::default() }.is_reached(&recovered));
        assert!(Goal { there: Some(("web", 1, "n2")), ..Goal::default() }.is_reached(&recovered));
        assert!(!Goal { there: Some(("web", 1, "n3")), ..Goal::default() }.is_reached(&recovered));
        let mut ending = recovered;
        ending.instances[0].wanted = false;
        assert!(Goal::default().is_reached(&ending));
        assert!(!Goal::after(7, Up::All).is_reached(&ending));
        assert!(Goal::after(7, Up::These(vec!["db"])).is_reached(&ending), "that is about another one");
        ending.instances[0].state = InstanceState::Failed.into();
        assert!(Goal::after(7, Up::All).is_reached(&ending));
    }

    #[test]
    fn a_move_that_was_undone_is_not_waited_for() {
        let goal = Goal::default().there("web", 1, "n2");
        let told = goal.missed(&stands(RecoveryStage::Recovered, "n3"));
        assert_eq!(told.as_deref(), Some("web/1 has not stayed on n2: it is on n3; see `quorate service why web`"));
        assert_eq!(goal.missed(&stands(RecoveryStage::Level, "n3")), None, "it may be on its way");
        assert_eq!(goal.missed(&stands(RecoveryStage::Recovered, "n2")), None);
        assert_eq!(Goal::default().missed(&stands(RecoveryStage::Recovered, "n3")), None);
        let mut ending = stands(RecoveryStage::Recovered, "n3");
        (ending.instances[0].wanted, ending.instances[0].state) = (false, InstanceState::Stopping.into());
        assert_eq!(goal.missed(&ending), None, "it is slow to stop");
        ending.instances.clear();
        let stage = v1::FenceStage::Pending.into();
        ending.fencing.push(v1::NodeFencing { stage, instances: vec!["web/1".into()], ..<_>::default() });
        assert_eq!(goal.missed(&ending), None, "its node is being fenced");
    }

    #[test]
    fn u4_nothing_is_waited_for_that_maintenance_holds_back() {
        let maintenance = |node: &str, service: &str| {
            [v1::Maintenance { node_name: node.to_owned(), service: service.to_owned(), reason: String::new() }]
        };
        let restart = Goal::after(7, Up::All).up(Up::These(vec!["web"]));
        assert!(restart.held_by(&maintenance("", "")).is_some());
        assert!(restart.held_by(&maintenance("", "web")).is_some());
        assert!(restart.held_by(&maintenance("", "db")).is_none());
        assert!(restart.held_by(&maintenance("n2", "")).is_none(), "it may run elsewhere");
        assert!(Goal::after(7, Up::All).empty("n2").held_by(&maintenance("n2", "")).is_some());
    }

    #[test]
    fn u4_what_starts_is_not_decided_and_what_fails_is() {
        let goal = Goal::after(7, Up::All).up(Up::These(vec!["web"]));
        let mut now = stands(RecoveryStage::Recovered, "n2");
        let mut decided = |state: InstanceState, wanted: bool| {
            (now.instances[0].state, now.instances[0].wanted) = (state.into(), wanted);
            goal.decided(&now).map(|decided| decided.len())
        };
        assert_eq!(decided(InstanceState::Ready, true), Some(1));
        assert_eq!(decided(InstanceState::Failed, true), Some(1));
        assert_eq!(decided(InstanceState::Backoff, true), None);
        assert_eq!(decided(InstanceState::Starting, true), None);
        assert_eq!(decided(InstanceState::Stopping, false), Some(0), "it is about to end there");
        now.instances[0].wanted = true;
        assert!(Goal::after(7, Up::All).decided(&now).is_some(), "nobody asked for it");
    }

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
        // Removed, and it does not end.
        last = stands(RecoveryStage::Recovered, "n2");
        let left = &mut last.instances[0];
        (left.wanted, left.state, left.reason) = (false, InstanceState::Stopping.into(), "disk busy".to_owned());
        assert_eq!(goal.waits_for(&last), "web/1 on n2: stopping (disk busy)");
        assert_eq!(goal.waits_for(&stands(RecoveryStage::Recovered, "n2")), "the decision to take effect");
    }
}
