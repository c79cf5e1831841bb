//! Finds services that should run but do not.

use quorate::v1;

use super::problem::{Problem, ProblemKind, problem};
use crate::formatting::{escape, plural};
use crate::service_status::{
    RoleStatus, ServiceStatus, awaits_operator, describe_failed_stop, describe_wait, diagnose,
};

/// Maximum number of services that are named individually.
const MAX_LISTED: usize = 5;
/// Seconds of recovery after which a participant is named.
const PARTICIPANT_TIMEOUT_SECS: i64 = 5;

/// Returns the services that fail, suit no node, cannot fail over, or wait for an operator. First starts and dependents of these services
/// do not count.
pub fn down_services(endpoint: &str, defined: &[v1::DefinedService], recovery: &v1::Recovery) -> Vec<Problem> {
    let statuses: Vec<_> = defined.iter().map(|entry| ServiceStatus::new(entry, recovery)).collect();
    let down: Vec<_> = statuses
        .iter()
        .filter(|entry| {
            matches!(entry.state(), "failed" | "degraded" | "unplaced")
                || entry.instances.iter().copied().any(awaits_operator)
                || entry.role.iter().flat_map(|role| &role.instances).copied().any(awaits_operator)
                || entry.state() == "waiting" && entry.role.as_ref().is_some_and(|role| role.is_vacant_in_maintenance())
                || matches!(entry.state(), "starting" | "waiting")
                    && (entry.instances.iter().copied().any(has_failure)
                        || failed_promotion(entry).is_some()
                        || entry.role.as_ref().is_some_and(RoleStatus::is_changing))
        })
        .collect();
    let mut problems: Vec<Problem> =
        down.iter().take(MAX_LISTED).map(|entry| describe(endpoint, entry, defined, recovery)).collect();
    if let Some(more) = down.len().checked_sub(MAX_LISTED).filter(|more| *more > 0) {
        let text = format!("{} fail or have no suitable node", plural(more, "other service"));
        problems.push(problem(ProblemKind::Service, text, [], "service list", endpoint));
    }
    let mut without_successor = statuses
        .iter()
        .filter(|entry| {
            entry.is_running() || entry.rollout.is_some() || matches!(entry.state(), "degraded" | "starting")
        })
        .filter_map(|entry| {
            let (role, command) = (entry.role.as_ref()?, format!("service logs {}", entry.name()));
            let cause =
                role.missing_successor("").or_else(|| role.failed_role_check()).or_else(|| role.stalled_replication());
            let text = cause.into_iter().chain(role.missing_in_sync_replica()).reduce(|a, b| format!("{a}; {b}"))?;
            Some(problem(ProblemKind::Service, escape(&text), entry.nodes(), &command, endpoint))
        });
    problems.extend(without_successor.by_ref().take(MAX_LISTED));
    if let more @ 1.. = without_successor.count() {
        let text = format!("{} may not fail over either", plural(more, "other role"));
        problems.push(problem(ProblemKind::Service, text, [], "recovery", endpoint));
    }
    problems
}

/// Returns the tickets that are to run, and have not started in any site.
pub fn waiting_tickets(endpoint: &str, defined: &[v1::DefinedService], recovery: &v1::Recovery) -> Vec<Problem> {
    let statuses = defined.iter().map(|entry| ServiceStatus::new(entry, recovery));
    let waiting = statuses.filter(|entry| matches!(entry.state(), "starting" | "waiting")).take(MAX_LISTED);
    waiting.map(|entry| describe(endpoint, &entry, defined, recovery)).collect()
}

/// Returns the nodes that wait for an operator, the faults of fence devices, and failed stops.
pub fn fencing_problems(endpoint: &str, recovery: &v1::Recovery) -> Vec<Problem> {
    let blocked = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Blocked);
    let blocked = blocked.map(|node| {
        let state = if node.last_proof.is_some() { "keeps services waiting" } else { "is not fenced" };
        (format!("{} {state}: {}", node.node_name, node.reason), &node.node_name)
    });
    let stops = recovery.failed_stops.iter().map(|stop| (describe_failed_stop(stop), &stop.node_name));
    let faults = recovery.fencing.iter().filter_map(|node| {
        Some((format!("fencing of {}: {}", node.node_name, node.problems.first()?), &node.node_name))
    });
    let all = blocked.chain(stops).chain(faults).take(MAX_LISTED);
    all.map(|(text, node)| problem(ProblemKind::Fencing, escape(&text), [node.as_str()], "fence list", endpoint))
        .collect()
}

/// Returns the programs for which recovery has waited for long. Services on higher levels wait with it.
pub fn late_participants(endpoint: &str, recovery: &v1::Recovery) -> Vec<Problem> {
    let is_late =
        recovery.took.is_none() && recovery.since.is_some_and(|since| since.seconds >= PARTICIPANT_TIMEOUT_SECS);
    let is_participant = |wait: &&v1::RecoveryWait| {
        let nodes = recovery.nodes.iter().filter(|node| node.node_name == wait.node_name);
        is_late && nodes.flat_map(|node| &node.participants).any(|entry| entry.name == wait.what)
    };
    let describe = |entry: &v1::RecoveryWait| {
        let text = format!("recovery waits for the participant {}", describe_wait(entry));
        problem(ProblemKind::Participant, text, [entry.node_name.as_str()], "recovery", endpoint)
    };
    recovery.waits.iter().filter(is_participant).take(MAX_LISTED).map(describe).collect()
}

fn describe(
    endpoint: &str,
    status: &ServiceStatus<'_>,
    defined: &[v1::DefinedService],
    recovery: &v1::Recovery,
) -> Problem {
    let name = status.name();
    // A missing primary matters more than a missing replica.
    let is_vacant = status.role.as_ref().is_some_and(RoleStatus::lacks_candidate);
    let causes = diagnose(name, defined, recovery).into_iter().flat_map(|diagnosis| diagnosis.causes);
    let cause = causes.min_by_key(|cause| is_vacant && cause.kind != "role");
    let text =
        failed_promotion(status).or(cause.map(|cause| cause.text)).unwrap_or_else(|| format!("{name} does not run"));
    problem(ProblemKind::Service, escape(&text), status.nodes(), &format!("service why {name}"), endpoint)
}

/// Returns whether an instance has failed. The failure counts in `tries` only after the stop, which may take minutes.
fn has_failure(instance: &v1::ServiceInstance) -> bool {
    instance.tries > 0
        || instance.wanted && instance.state() == v1::InstanceState::Stopping && !instance.reason.is_empty()
}

fn failed_promotion(status: &ServiceStatus<'_>) -> Option<String> {
    status.role.as_ref()?.failed_promotion()
}

#[cfg(test)]
mod tests {
    use quorate::v1::{InstanceState, RecoveryStage, ServiceIntent};

    use super::*;

    #[test]
    fn failed_services_are_problems_and_starting_ones_are_not() {
        let service = |name: &str| v1::DefinedService {
            service: Some(v1::Service { name: name.to_owned(), ..v1::Service::default() }),
            intent: ServiceIntent::Run.into(),
            ..v1::DefinedService::default()
        };
        let instance = |name: &str, state: InstanceState| v1::ServiceInstance {
            service: name.to_owned(),
            node_name: "n2".to_owned(),
            wanted: true,
            state: state.into(),
            reason: "exited with 1".to_owned(),
            ..v1::ServiceInstance::default()
        };
        let names: Vec<String> = (1..=7).map(|number| format!("s{number}")).collect();
        let defined: Vec<_> = names.iter().map(|name| service(name)).chain([service("new"), service("up")]).collect();
        let mut instances: Vec<_> = names.iter().map(|name| instance(name, InstanceState::Failed)).collect();
        instances.extend([instance("new", InstanceState::Starting), instance("up", InstanceState::Ready)]);
        let mut recovery =
            v1::Recovery { stage: RecoveryStage::Recovered.into(), instances, ..v1::Recovery::default() };
        let problems = down_services("a:1", &defined, &recovery);
        assert_eq!((problems.len(), problems[5].text.as_str()), (6, "2 other services fail or have no suitable node"));
        assert_eq!(problems[0].command, "quorate service why s1 --endpoint a:1");
        assert!(problems[0].text.contains("exited with 1"), "{}", problems[0].text);
        recovery.instances.drain(..7);
        assert_eq!(down_services("a:1", &defined[7..], &recovery), []);
        recovery.instances.push(v1::ServiceInstance {
            wanted: false,
            tries: 4,
            ..instance("new", InstanceState::Failed)
        });
        assert_eq!(
            down_services("a:1", &defined[7..], &recovery).len(),
            1,
            "it starts after its failures on another node"
        );
        recovery.instances = vec![instance("new", InstanceState::Stopping), instance("up", InstanceState::Ready)];
        assert_eq!(down_services("a:1", &defined[7..], &recovery)[0].text, "new/0 on n2 is stopping: exited with 1");
    }

    #[test]
    fn failed_promotion_is_a_problem_during_its_next_attempt_and_beside_a_lost_replica() {
        let count = Some(v1::placement::Count::Instances(2));
        let (placement, promoted) = (v1::Placement { count, ..v1::Placement::default() }, v1::Promotion::default());
        let service = v1::Service {
            name: "db".to_owned(),
            placement: Some(placement),
            promoted: Some(promoted),
            ..v1::Service::default()
        };
        let intent = ServiceIntent::Run.into();
        let defined = [v1::DefinedService { service: Some(service), intent, ..v1::DefinedService::default() }];
        let instance = |name: &str, node: &str, state: InstanceState| v1::ServiceInstance {
            service: name.to_owned(),
            node_name: node.to_owned(),
            wanted: true,
            state: state.into(),
            ..v1::ServiceInstance::default()
        };
        let role = v1::ServiceInstance { tries: 2, ..instance("db:promoted", "n1", InstanceState::Starting) };
        let replica = v1::Replica {
            service: "db".to_owned(),
            node_name: "n2".to_owned(),
            score: Some(1),
            ..v1::Replica::default()
        };
        let instances =
            vec![instance("db", "n1", InstanceState::Ready), instance("db", "n2", InstanceState::Ready), role];
        let mut recovery = v1::Recovery { instances, replicas: vec![replica], ..v1::Recovery::default() };
        for _ in 0..2 {
            let problems = down_services("a:1", &defined, &recovery);
            assert_eq!(problems[0].text, "db on n1 is being promoted (failed 2 times)");
            let advice = diagnose("db", &defined, &recovery).map(|diagnosis| diagnosis.advice);
            assert_eq!(advice, Some(vec!["quorate service switchover db --to n2 --force --dry-run".to_owned()]));
            recovery.unplaced.push(v1::UnplacedInstance { service: "db".to_owned(), ..Default::default() });
        }
    }
}
