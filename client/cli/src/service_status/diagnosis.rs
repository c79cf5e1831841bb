//! The causes why a service does not run.

use std::collections::BTreeSet;

use quorate::v1::{self, InstanceState, RecoveryStage, ServiceIntent};
use serde::Serialize;

use super::{ServiceStatus, name_of, without_role};
use crate::formatting::times;

/// One cause why a service does not run. It is also part of the JSON output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Cause {
    /// Machine-readable kind of the cause.
    pub kind: &'static str,
    /// The affected service, which may be a required service.
    pub service: String,
    /// The affected instance, if any.
    pub instance: Option<u32>,
    /// The affected node, if any.
    pub node_name: Option<String>,
    /// The cause as text.
    pub text: String,
}

/// The diagnosis of a service: whether it runs, and if not, the causes.
#[derive(Debug)]
pub struct Diagnosis {
    /// Whether the service runs.
    pub is_running: bool,
    /// The causes; empty if the service runs.
    pub causes: Vec<Cause>,
    /// Commands that help, or show more details.
    pub advice: Vec<String>,
}

/// Explains why a service does not run.
pub fn diagnose(name: &str, services: &[v1::DefinedService], recovery: &v1::Recovery) -> Option<Diagnosis> {
    let defined = services.iter().find(|service| name_of(service) == name)?;
    let status = ServiceStatus::new(defined, recovery);
    // A restart that has halted at a handover leaves all instances ready, also those that the replicas require.
    let halt = status.rollout.filter(|rollout| rollout.halted && status.is_running());
    let is_running = status.is_running() && halt.is_none();
    let mut diagnosis = Diagnosis { is_running, causes: Vec::new(), advice: Vec::new() };
    if !diagnosis.is_running {
        add_causes(&status, services, recovery, &mut BTreeSet::from([name]), &mut diagnosis);
    }
    let is_queued =
        |entry: &&&v1::ServiceInstance| halt.is_some_and(|halt| halt.queued_nodes.contains(&entry.node_name));
    diagnosis.causes.extend(status.instances.iter().filter(is_queued).map(|entry| instance_cause(entry, &status)));
    let score_failures =
        status.role.iter().filter(|_| !is_running && status.rollout.is_some()).flat_map(|role| &role.score_failures);
    diagnosis.causes.extend(score_failures.map(|entry| Cause {
        text: format!("{name}/{} on {} has no score: {}", entry.instance, entry.node_name, entry.reason),
        ..instance_cause(entry, &status)
    }));
    Some(diagnosis)
}

fn add_causes<'a>(
    status: &ServiceStatus<'a>,
    services: &'a [v1::DefinedService],
    recovery: &'a v1::Recovery,
    seen: &mut BTreeSet<&'a str>,
    diagnosis: &mut Diagnosis,
) {
    let name = status.name();
    let cause = |kind, text: String| Cause { kind, service: name.to_owned(), instance: None, node_name: None, text };
    for entry in status.failed_stops.iter().chain(&status.other_failed_stops) {
        let (service, instance, node_name) =
            (entry.service.clone(), Some(entry.instance), Some(entry.node_name.clone()));
        let cause = Cause { kind: "failed_stop", service, instance, node_name, text: describe_failed_stop(entry) };
        if !diagnosis.causes.contains(&cause) {
            diagnosis.causes.push(cause);
        }
    }
    if matches!(status.defined.intent(), ServiceIntent::Stopped | ServiceIntent::Disabled) {
        for entry in status.instances.iter().filter(|entry| entry.state() == InstanceState::Ready) {
            let end = if entry.unattended { " until its maintenance ends" } else { "" };
            let text = format!("{name}/{} still runs on {}{end}", entry.instance, entry.node_name);
            diagnosis.causes.push(Cause {
                instance: Some(entry.instance),
                node_name: Some(entry.node_name.clone()),
                ..cause("running", text)
            });
        }
        for node in &status.unfenced {
            let text = format!("{name} may still run on {}", describe_unfenced(node, &status.instances));
            diagnosis.causes.push(Cause { node_name: Some(node.node_name.clone()), ..cause("unfenced", text) });
            diagnosis.advice.push("quorate fence list".to_owned());
        }
    }
    match status.defined.intent() {
        ServiceIntent::Disabled => {
            let reason = &status.defined.reason;
            let suffix = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            diagnosis.causes.push(cause("disabled", format!("{name} is disabled{suffix}")));
            diagnosis.advice.push(format!("quorate service enable {name}"));
            return;
        }
        ServiceIntent::Stopped => {
            diagnosis.causes.push(cause("stopped", format!("{name} was stopped")));
            if status.failed_stops.is_empty() && status.unfenced.is_empty() {
                diagnosis.advice.push(format!("quorate service start {name}"));
            }
            return;
        }
        _ if status.is_standby => {
            let ticket = status.defined.service.as_ref().map_or("", |service| &service.ticket);
            diagnosis.causes.push(cause("standby", format!("{name} runs in the site that has the ticket {ticket}")));
            diagnosis.advice.push("quorate sites".to_owned());
            return;
        }
        _ => {}
    }
    let missing = status.missing_requirements(services, recovery);
    for required in &missing {
        let other = services.iter().find(|entry| name_of(entry) == without_role(required));
        let other = other.map(|entry| ServiceStatus::new(entry, recovery));
        let state = if other.as_ref().is_some_and(|other| !other.unfenced.is_empty()) {
            "runs on no member"
        } else {
            "does not run"
        };
        diagnosis.causes.push(cause("blocked", format!("{name} requires {required}, which {state}")));
        if let Some(other) = other.filter(|other| seen.insert(other.name())) {
            add_causes(&other, services, recovery, seen, diagnosis);
        }
    }
    if !missing.is_empty() {
        return;
    }
    diagnosis.causes.extend(status.unplaced.iter().map(|entry| unplaced_cause(entry)));
    let mut unready = Vec::from_iter(status.instances.iter().filter(|entry| !status.is_ready(entry)));
    // An instance that runs on with its earlier definition usually waits for one that fails.
    unready.sort_by_key(|entry| entry.state() == InstanceState::Ready);
    diagnosis.causes.extend(unready.into_iter().map(|entry| instance_cause(entry, status)));
    let is_manual = status.has_manual_failover();
    let claiming = status.instances.iter().filter(|entry| is_manual && entry.state() == InstanceState::Claiming);
    diagnosis.advice.extend(claiming.map(|entry| format!("quorate free _quorate/services/{name}/{}", entry.instance)));
    for node in status.unfenced.iter().filter(|_| is_manual) {
        // An instance that waits for its lock has a cause of its own.
        let is_unclaimed = |number: &u32| status.instances.iter().all(|entry| entry.instance != *number);
        let numbers =
            node.instances.iter().filter_map(|entry| entry.strip_prefix(name)?.strip_prefix('/')?.parse().ok());
        for number in numbers.filter(is_unclaimed) {
            let text = format!("{name}/{number} may still run on {}, and fails over by hand", node.node_name);
            let node_name = Some(node.node_name.clone());
            diagnosis.causes.push(Cause { instance: Some(number), node_name, ..cause("unfenced", text) });
            diagnosis.advice.push(format!("quorate free _quorate/services/{name}/{number}"));
        }
    }
    for node in status.unfenced.iter().filter(|_| !is_manual) {
        diagnosis.causes.push(cause("unfenced", format!("{} is not fenced yet: {}", node.node_name, node.reason)));
        diagnosis.advice.push("quorate fence list".to_owned());
    }
    if let Some(role) = status.role.as_ref().filter(|_| status.ready > 0) {
        if role.has_problem() && role.instances.is_empty() && !status.unplaced.is_empty() {
            let drained = recovery.nodes.iter().filter(|node| node.drained);
            diagnosis.advice.extend(drained.map(|node| format!("quorate undrain {}", node.node_name)));
        }
        role.add_causes(diagnosis);
    }
    diagnosis.causes.extend(status.rollout.map(|entry| cause("rollout", describe_rollout(entry))));
    if status.rollout.is_some_and(|entry| entry.halted)
        && status.instances.iter().any(|entry| entry.version != 0 && entry.version != status.defined.version)
    {
        diagnosis.advice.push(format!("quorate service rollback {name}"));
    } else if let Some(failed) = status.instances.iter().find(|entry| entry.state() == InstanceState::Failed) {
        // A restart of all replicas would also move their role.
        let has_primary = !status.promoted_nodes().is_empty();
        let node = if has_primary { format!(" --node {}", failed.node_name) } else { String::new() };
        diagnosis.advice.push(format!("quorate service restart {name}{node}"));
    }
    if status.unplaced.is_empty() && status.instances.is_empty() {
        diagnosis.causes.push(if recovery.revision < status.defined.version {
            cause("new", format!("{name} was defined a moment ago, and recovery has not started it yet"))
        } else {
            cause("unplaced", format!("{name} runs nowhere: no member is suitable"))
        });
    }
    if status.is_waiting() && recovery.stage() != RecoveryStage::Recovered {
        diagnosis.causes.extend(recovery.waits.iter().map(|wait| wait_cause(name, wait)));
    }
}

/// Describes a rolling change.
pub fn describe_rollout(rollout: &v1::Rollout) -> String {
    let state = if rollout.halted { "has halted" } else { "is under way" };
    format!(
        "the rolling change of {} {state}; it runs unchanged on {}",
        rollout.service,
        rollout.queued_nodes.join(", ")
    )
}

/// Describes a node that is to be fenced. It is lost unless it reports one of these instances.
pub(super) fn describe_unfenced(node: &v1::NodeFencing, instances: &[&v1::ServiceInstance]) -> String {
    let is_member = instances.iter().any(|entry| entry.node_name == node.node_name);
    format!("{}{}: {}", node.node_name, if is_member { "" } else { ", which is lost" }, node.reason)
}

/// Describes an instance that fails to stop.
pub fn describe_failed_stop(stop: &v1::ServiceInstance) -> String {
    let reason = if stop.reason.is_empty() { "its stop_timeout is over" } else { &stop.reason };
    format!("{}/{} fails to stop on {}: {reason}", stop.service, stop.instance, stop.node_name)
}

fn unplaced_cause(unplaced: &v1::UnplacedInstance) -> Cause {
    let (service, index) = (unplaced.service.clone(), unplaced.instance);
    let text = format!("{service}/{index} can run nowhere: {}", describe_obstacles(unplaced));
    Cause { kind: "unplaced", service, instance: Some(index), node_name: None, text }
}

fn instance_cause(instance: &v1::ServiceInstance, status: &ServiceStatus<'_>) -> Cause {
    let (service, index, node) = (instance.service.clone(), instance.instance, &instance.node_name);
    let activity = match instance.state() {
        InstanceState::Waiting if instance.tries > 0 => "failed, and waits for its turn",
        InstanceState::Waiting => "waits for its turn",
        InstanceState::Claiming => "waits for its lock: another instance may still be running",
        InstanceState::Starting if status.is_degraded_ticket(instance) => "does not work",
        InstanceState::Starting => "is starting",
        InstanceState::Ready if instance.version != status.defined.version => "still runs with its earlier definition",
        InstanceState::Ready => "is about to stop",
        InstanceState::Backoff => "failed, and is started again after a pause",
        InstanceState::Stopping => "is stopping",
        InstanceState::Frozen => "is frozen because there is no quorum",
        InstanceState::Failed => "keeps failing",
        InstanceState::Unspecified => "is in a state that this version of quorate does not know",
    };
    let suffix = if instance.reason.is_empty() { String::new() } else { format!(": {}", instance.reason) };
    let tries = if instance.tries > 0 { format!(" (failed {})", times(instance.tries)) } else { String::new() };
    let text = format!("{service}/{index} on {node} {activity}{suffix}{tries}");
    Cause { kind: "instance", service, instance: Some(index), node_name: Some(node.clone()), text }
}

fn wait_cause(name: &str, wait: &v1::RecoveryWait) -> Cause {
    let subject = if wait.what.is_empty() { String::new() } else { format!("{} on ", wait.what) };
    let text = format!("recovery waits for {subject}{}: {}", wait.node_name, wait.reason);
    Cause { kind: "recovery", service: name.to_owned(), instance: None, node_name: Some(wait.node_name.clone()), text }
}

/// Describes, node by node, why an instance can run nowhere.
pub fn describe_obstacles(unplaced: &v1::UnplacedInstance) -> String {
    let reasons: Vec<_> =
        unplaced.obstacles.iter().map(|entry| format!("{}: {}", entry.node_name, entry.reason)).collect();
    if reasons.is_empty() { "there are no nodes".to_owned() } else { reasons.join("; ") }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate::v1::placement::Count;

    use super::*;

    fn defined(name: &str, count: u32) -> v1::DefinedService {
        let count = Some(Count::Instances(count));
        let placement = Some(v1::Placement { count, ..v1::Placement::default() });
        let service = v1::Service { name: name.to_owned(), placement, ..v1::Service::default() };
        let intent = ServiceIntent::Run.into();
        v1::DefinedService { service: Some(service), version: 3, intent, ..v1::DefinedService::default() }
    }

    fn instance(service: &str, instance: u32, state: InstanceState) -> v1::ServiceInstance {
        v1::ServiceInstance {
            service: service.to_owned(),
            instance,
            node_name: "n1".to_owned(),
            wanted: true,
            state: state.into(),
            version: 3,
            ..v1::ServiceInstance::default()
        }
    }

    fn recovery(instances: Vec<v1::ServiceInstance>) -> v1::Recovery {
        v1::Recovery { revision: 3, stage: RecoveryStage::Recovered.into(), instances, ..v1::Recovery::default() }
    }

    fn diagnose_web(services: &[v1::DefinedService], recovery: &v1::Recovery) -> (&'static str, bool, Vec<String>) {
        let Diagnosis { is_running: runs, causes, .. } = diagnose("web", services, recovery).unwrap();
        let state = ServiceStatus::new(&services[0], recovery).state();
        (state, runs, causes.into_iter().map(|cause| cause.text).collect())
    }

    #[test]
    fn running_service_has_no_causes() {
        let both = recovery(vec![instance("web", 0, InstanceState::Ready), instance("web", 1, InstanceState::Ready)]);
        assert_eq!(diagnose_web(&[defined("web", 2)], &both), ("ready", true, vec![]));
        let web = defined("web", 3);
        let status = ServiceStatus::new(&web, &both);
        assert_eq!((status.ready, status.wanted, status.nodes()), (2, 3, vec!["n1"]));
    }

    #[test]
    fn halted_restart_of_ready_instances_is_a_cause() {
        let mut current = recovery(vec![instance("web", 0, InstanceState::Ready)]);
        let (service, queued_nodes) = ("web".to_owned(), vec!["n1".to_owned()]);
        current.rollouts.push(v1::Rollout { service, queued_nodes, halted: true });
        let (state, runs, causes) = diagnose_web(&[defined("web", 1)], &current);
        assert_eq!((state, runs), ("degraded", false));
        assert_eq!(causes[0], "the rolling change of web has halted; it runs unchanged on n1");
    }

    #[test]
    fn failing_instance_of_a_halted_change_is_the_first_cause() {
        let old = v1::ServiceInstance { version: 2, ..instance("web", 0, InstanceState::Ready) };
        let current = recovery(vec![old, instance("web", 1, InstanceState::Failed)]);
        assert_eq!(diagnose_web(&[defined("web", 2)], &current).2[0], "web/1 on n1 keeps failing");
    }

    #[test]
    fn operator_intent_is_reported_first() {
        let mut web = defined("web", 1);
        web.intent = ServiceIntent::Disabled.into();
        web.reason = "eats memory".to_owned();
        let empty = recovery(Vec::new());
        let actual = diagnose_web(std::slice::from_ref(&web), &empty);
        assert_eq!(actual, ("disabled", false, vec!["web is disabled: eats memory".to_owned()]));
        web.intent = ServiceIntent::Stopped.into();
        let running = recovery(vec![instance("web", 0, InstanceState::Stopping)]);
        assert_eq!(diagnose_web(std::slice::from_ref(&web), &empty).0, "stopped");
        assert_eq!(diagnose_web(std::slice::from_ref(&web), &running).0, "stopping");
        let failed = recovery(vec![instance("web", 0, InstanceState::Failed)]);
        assert_eq!(diagnose_web(std::slice::from_ref(&web), &failed).0, "stopped");
        assert_eq!(diagnose("web", &[web], &empty).unwrap().advice, ["quorate service start web"]);
    }

    #[test]
    fn service_without_its_ticket_is_standby() {
        let mut web = defined("web", 1);
        web.service.as_mut().unwrap().ticket = "shop".to_owned();
        let current = v1::Recovery { standby: vec!["web".to_owned()], ..recovery(Vec::new()) };
        let expected = vec!["web runs in the site that has the ticket shop".to_owned()];
        assert_eq!(diagnose_web(&[web], &current), ("standby", false, expected));
    }

    #[test]
    fn required_service_is_diagnosed_too() {
        let mut db = defined("db", 1);
        db.intent = ServiceIntent::Stopped.into();
        let blocked = vec![v1::BlockedService { service: "web".to_owned(), requires: "db".to_owned() }];
        let current = v1::Recovery { blocked, ..recovery(Vec::new()) };
        let actual = diagnose_web(&[defined("web", 1), db], &current);
        let expected = vec!["web requires db, which does not run".to_owned(), "db was stopped".to_owned()];
        assert_eq!(actual, ("blocked", false, expected));
    }

    #[test]
    fn placement_obstacles_and_failures_are_causes() {
        let obstacles = vec![v1::PlacementObstacle { node_name: "n2".to_owned(), reason: "is drained".to_owned() }];
        let unplaced = v1::UnplacedInstance { service: "web".to_owned(), instance: 1, obstacles };
        let mut current = recovery(vec![instance("web", 0, InstanceState::Ready)]);
        current.unplaced.push(unplaced);
        let (state, runs, causes) = diagnose_web(&[defined("web", 2)], &current);
        assert_eq!((state, runs), ("degraded", false));
        assert_eq!(causes, ["web/1 can run nowhere: n2: is drained"]);

        let mut failed = instance("web", 0, InstanceState::Failed);
        (failed.reason, failed.tries) = ("exit code 1".to_owned(), 3);
        let (state, _, causes) = diagnose_web(&[defined("web", 1)], &recovery(vec![failed]));
        assert_eq!(state, "failed");
        assert_eq!(causes, ["web/0 on n1 keeps failing: exit code 1 (failed 3 times)"]);
    }

    #[test]
    fn waiting_service_names_failing_requirement() {
        let mut db = instance("db", 0, InstanceState::Failed);
        db.reason = "exited with 1".to_owned();
        let current = recovery(vec![instance("web", 0, InstanceState::Waiting), db]);
        let mut web = defined("web", 1);
        web.service.get_or_insert_default().requires.push("db".to_owned());
        let (state, _, causes) = diagnose_web(&[web, defined("db", 1)], &current);
        assert_eq!(state, "waiting");
        assert_eq!(causes, ["web requires db, which does not run", "db/0 on n1 keeps failing: exited with 1"]);
    }

    #[test]
    fn waiting_service_names_the_role_that_it_follows() {
        let current =
            recovery(vec![instance("web", 0, InstanceState::Waiting), instance("db", 0, InstanceState::Ready)]);
        let (mut web, mut db) = (defined("web", 1), defined("db", 1));
        web.service.get_or_insert_default().placement.get_or_insert_default().with = "db:promoted".to_owned();
        db.service.get_or_insert_default().promoted = Some(v1::Promotion::default());
        assert_eq!(diagnose_web(&[web, db], &current).2[0], "web requires db:promoted, which does not run");
    }

    #[test]
    fn waiting_instance_names_pending_recovery_step() {
        let mut current = recovery(vec![instance("web", 0, InstanceState::Waiting)]);
        current.stage = RecoveryStage::Level.into();
        let reason = "starts".to_owned();
        current.waits = vec![v1::RecoveryWait { node_name: "n2".to_owned(), what: "db/0".to_owned(), reason }];
        let (state, _, causes) = diagnose_web(&[defined("web", 1)], &current);
        assert_eq!(state, "waiting");
        assert_eq!(causes, ["web/0 on n1 waits for its turn", "recovery waits for db/0 on n2: starts"]);
    }

    #[test]
    fn outdated_or_unstarted_definition_is_not_ready() {
        let mut old = instance("web", 0, InstanceState::Ready);
        old.version = 2;
        let (state, runs, causes) = diagnose_web(&[defined("web", 1)], &recovery(vec![old]));
        assert_eq!((state, runs), ("waiting", false));
        assert_eq!(causes, ["web/0 on n1 still runs with its earlier definition"]);
        let behind = v1::Recovery { revision: 2, ..recovery(Vec::new()) };
        assert!(diagnose_web(&[defined("web", 1)], &behind).2[0].contains("a moment ago"));
        assert!(diagnose("api", &[defined("web", 1)], &behind).is_none());
    }
}
