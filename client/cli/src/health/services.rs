//! Finds services that should run but do not.

use quorate::v1;

use super::problem::{Problem, ProblemKind, problem};
use crate::standing::{Standing, awaits_operator, failed_stop, wait, why};
use crate::words::{clean, count};

/// Maximum number of services that are named individually.
const NAMED: usize = 5;
/// Seconds of recovery after which a participant is named.
const PARTICIPANT_TIMEOUT: i64 = 5;

/// Returns the services that fail, suit no node, or wait for an operator. First starts and dependents of these services
/// do not count.
pub fn down(endpoint: &str, defined: &[v1::DefinedService], recovery: &v1::Recovery) -> Vec<Problem> {
    let all = defined.iter().map(|one| Standing::new(one, recovery));
    let down: Vec<_> = all
        .filter(|one| {
            matches!(one.state(), "failed" | "degraded" | "unplaced")
                || one.instances.iter().copied().any(awaits_operator)
                || matches!(one.state(), "starting" | "waiting") && one.instances.iter().any(|one| one.tries > 0)
        })
        .collect();
    let mut found: Vec<Problem> =
        down.iter().take(NAMED).map(|one| describe(endpoint, one, defined, recovery)).collect();
    if let Some(more) = down.len().checked_sub(NAMED).filter(|more| *more > 0) {
        let text = format!("{} fail or have no suitable node", count(more, "other service"));
        found.push(problem(ProblemKind::Service, text, [], "service list", endpoint));
    }
    found
}

/// Returns the tickets that are to run, and have not started in any site.
pub fn waiting_tickets(endpoint: &str, defined: &[v1::DefinedService], recovery: &v1::Recovery) -> Vec<Problem> {
    let all = defined.iter().map(|one| Standing::new(one, recovery));
    let waiting = all.filter(|one| matches!(one.state(), "starting" | "waiting")).take(NAMED);
    waiting.map(|one| describe(endpoint, &one, defined, recovery)).collect()
}

/// Returns the nodes that wait for an operator, the faults of fence devices, and failed stops.
pub fn fencing(endpoint: &str, recovery: &v1::Recovery) -> Vec<Problem> {
    let blocked = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Blocked);
    let blocked = blocked.map(|node| {
        let state = if node.last_proof.is_some() { "keeps services waiting" } else { "is not fenced" };
        (format!("{} {state}: {}", node.node_name, node.reason), &node.node_name)
    });
    let stops = recovery.failed_stops.iter().map(|one| (failed_stop(one), &one.node_name));
    let faults = recovery.fencing.iter().filter_map(|node| {
        Some((format!("fencing of {}: {}", node.node_name, node.problems.first()?), &node.node_name))
    });
    let all = blocked.chain(stops).chain(faults).take(NAMED);
    all.map(|(text, node)| problem(ProblemKind::Fencing, clean(&text), [node.as_str()], "fence list", endpoint))
        .collect()
}

/// Returns the programs for which recovery has waited for long. Services on higher levels wait with it.
pub fn participants(endpoint: &str, recovery: &v1::Recovery) -> Vec<Problem> {
    let is_late = recovery.took.is_none() && recovery.since.is_some_and(|since| since.seconds >= PARTICIPANT_TIMEOUT);
    let is_participant = |wait: &&v1::RecoveryWait| {
        let nodes = recovery.nodes.iter().filter(|node| node.node_name == wait.node_name);
        is_late && nodes.flat_map(|node| &node.participants).any(|one| one.name == wait.what)
    };
    let describe = |one: &v1::RecoveryWait| {
        let text = format!("recovery waits for the participant {}", wait(one));
        problem(ProblemKind::Participant, text, [one.node_name.as_str()], "recovery", endpoint)
    };
    recovery.waits.iter().filter(is_participant).take(NAMED).map(describe).collect()
}

fn describe(endpoint: &str, one: &Standing<'_>, defined: &[v1::DefinedService], recovery: &v1::Recovery) -> Problem {
    let name = one.name();
    let cause = why(name, defined, recovery).and_then(|diagnosis| diagnosis.causes.into_iter().next());
    let text = cause.map_or_else(|| format!("{name} does not run"), |cause| cause.text);
    problem(ProblemKind::Service, clean(&text), one.nodes(), &format!("service why {name}"), endpoint)
}

#[cfg(test)]
mod tests {
    use quorate::v1::{InstanceState, RecoveryStage, ServiceIntent};

    use super::*;

    #[test]
    fn what_fails_is_named_and_what_starts_is_not() {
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
        let mut now = v1::Recovery { stage: RecoveryStage::Recovered.into(), instances, ..v1::Recovery::default() };
        let found = down("a:1", &defined, &now);
        assert_eq!((found.len(), found[5].text.as_str()), (6, "2 other services fail or have no suitable node"));
        assert_eq!(found[0].command, "quorate service why s1 --endpoint a:1");
        assert!(found[0].text.contains("exited with 1"), "{}", found[0].text);
        now.instances.drain(..7);
        assert_eq!(down("a:1", &defined[7..], &now), []);
        now.instances.push(v1::ServiceInstance { wanted: false, tries: 4, ..instance("new", InstanceState::Failed) });
        assert_eq!(down("a:1", &defined[7..], &now).len(), 1, "it starts after its failures on another node");
    }
}
