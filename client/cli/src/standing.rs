//! The status of each service, and why a service does not run: computed from the definitions and the state of recovery.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use quorate::v1::{self, InstanceState, RecoveryStage, ServiceIntent, placement::Count};
use serde::Serialize;

use crate::words::{clean, times, word};

/// All services as defined, and the state of recovery.
#[derive(Debug)]
pub struct Services {
    pub defined: v1::ListServicesResponse,
    pub recovery: v1::Recovery,
}

impl Services {
    /// Returns the status of each service.
    pub fn standings(&self) -> Vec<Standing<'_>> {
        self.defined.services.iter().map(|one| Standing::new(one, &self.recovery)).collect()
    }
}

/// The status of one service.
#[derive(Debug)]
pub struct Standing<'a> {
    /// The definition of the service.
    pub defined: &'a v1::DefinedService,
    /// The instances, including those that are about to end.
    pub instances: Vec<&'a v1::ServiceInstance>,
    /// The instances that fit on no node.
    pub unplaced: Vec<&'a v1::UnplacedInstance>,
    /// The required services that run nowhere.
    pub blocked_by: Vec<&'a str>,
    /// The lost nodes on which the service may still run.
    pub unfenced: Vec<&'a v1::NodeFencing>,
    /// The instances that fail to stop.
    pub failed_stops: Vec<&'a v1::ServiceInstance>,
    /// The failed stops of other services on nodes that this service must leave.
    pub other_failed_stops: Vec<&'a v1::ServiceInstance>,
    /// The rolling change of the service.
    pub rollout: Option<&'a v1::Rollout>,
    /// Whether the service does not run here because another site, or no site, has its ticket.
    pub is_standby: bool,
    /// Number of instances that should run.
    pub wanted: usize,
    /// Number of ready instances, including those that wait for their turn in a rolling change, or for the end of a
    /// maintenance.
    pub ready: usize,
}

impl<'a> Standing<'a> {
    pub fn new(defined: &'a v1::DefinedService, recovery: &'a v1::Recovery) -> Self {
        let name = name_of(defined);
        let instances: Vec<_> = recovery.instances.iter().filter(|one| one.service == name).collect();
        let placed = instances.iter().filter(|one| one.wanted).count();
        let unplaced: Vec<_> = recovery.unplaced.iter().filter(|one| one.service == name).collect();
        let blocked = recovery.blocked.iter().filter(|one| one.service == name);
        let is_standby = recovery.standby.iter().any(|standby| standby == name);
        let is_wanted = defined.intent() == ServiceIntent::Run && !is_standby;
        let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
        let is_to_stop = |own: &&&v1::ServiceInstance| {
            own.state() == InstanceState::Ready && (!own.wanted || own.version != defined.version)
        };
        let may_delay = |stuck: &&v1::ServiceInstance| {
            instances.iter().filter(is_to_stop).any(|own| own.node_name == stuck.node_name && own.level < stuck.level)
        };
        let mut standing = Self {
            other_failed_stops: recovery.failed_stops.iter().filter(may_delay).collect(),
            unfenced: lost
                .filter(|node| node.instances.iter().any(|one| one.split('/').next() == Some(name)))
                .collect(),
            failed_stops: recovery.failed_stops.iter().filter(|one| one.service == name).collect(),
            rollout: recovery.rollouts.iter().find(|one| one.service == name),
            defined,
            is_standby,
            wanted: if is_wanted { wanted(defined, placed) } else { 0 },
            ready: 0,
            instances,
            unplaced,
            blocked_by: blocked.map(|one| one.requires.as_str()).collect(),
        };
        let is_queued = |one: &v1::ServiceInstance| {
            one.state() == InstanceState::Ready
                && (one.unattended && one.wanted
                    || standing.rollout.is_some_and(|rollout| rollout.queued_nodes.contains(&one.node_name)))
        };
        standing.ready = standing.instances.iter().filter(|one| standing.is_ready(one) || is_queued(one)).count();
        standing
    }

    pub fn name(&self) -> &'a str {
        name_of(self.defined)
    }

    /// Whether all wanted instances run.
    pub fn runs(&self) -> bool {
        let current = self.instances.iter().filter(|one| self.is_ready(one)).count();
        self.wanted > 0 && current >= self.wanted && self.unplaced.is_empty() && self.blocked_by.is_empty()
    }

    /// Returns the nodes where the service should run, or runs on until its turn in a rolling change.
    pub fn nodes(&self) -> Vec<&'a str> {
        let wanted = self.instances.iter().filter(|one| one.wanted).map(|one| &one.node_name);
        let queued = self.rollout.into_iter().flat_map(|rollout| &rollout.queued_nodes);
        wanted.chain(queued).map(String::as_str).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns the state of the service as one word.
    pub fn state(&self) -> &'static str {
        let any = |states: &[InstanceState]| self.instances.iter().any(|one| states.contains(&one.state()));
        let fails = self.instances.iter().any(|one| one.wanted && is_failing(one));
        // A failed instance stays listed for a while, but does not run.
        let runs_still =
            !self.unfenced.is_empty() || self.instances.iter().any(|one| one.state() != InstanceState::Failed);
        match self.defined.intent() {
            ServiceIntent::Stopped | ServiceIntent::Disabled if runs_still => "stopping",
            ServiceIntent::Stopped => "stopped",
            ServiceIntent::Disabled => "disabled",
            _ if self.is_standby && self.instances.is_empty() => "standby",
            _ if self.is_standby => "stopping",
            _ if !self.blocked_by.is_empty() => "blocked",
            _ if self.rollout.is_some_and(|one| one.halted) => "degraded",
            _ if self.runs() => "ready",
            _ if any(&[InstanceState::Frozen]) => "frozen",
            _ if self.instances.iter().any(|one| self.is_degraded_ticket(one)) => "degraded",
            _ if self.ready > 0 && (!self.unplaced.is_empty() || fails) => "degraded",
            _ if fails => "failed",
            _ if any(&[InstanceState::Starting, InstanceState::Claiming]) => "starting",
            _ if !self.unplaced.is_empty() => "unplaced",
            _ => "waiting",
        }
    }

    /// Returns the required services that do not run, if they keep this service from starting.
    fn lacks(&self, services: &'a [v1::DefinedService], recovery: &'a v1::Recovery) -> Vec<&'a str> {
        if !self.blocked_by.is_empty() || !self.is_waiting() {
            return self.blocked_by.clone();
        }
        let required = self.defined.service.iter().flat_map(|service| &service.requires);
        let other = |name: &String| services.iter().find(|one| name_of(one) == *name);
        required.filter_map(other).filter(|one| !Standing::new(one, recovery).runs()).map(name_of).collect()
    }

    /// Returns whether an instance is a ticket whose services do not work in its site. Only then does a starting ticket
    /// have a reason.
    fn is_degraded_ticket(&self, one: &v1::ServiceInstance) -> bool {
        let kind = self.defined.service.as_ref().and_then(|service| service.kind.as_ref());
        matches!(kind, Some(v1::service::Kind::SiteGroup(_)))
            && one.state() == InstanceState::Starting
            && !one.reason.is_empty()
    }

    fn is_waiting(&self) -> bool {
        self.instances.iter().any(|one| one.wanted && one.state() == InstanceState::Waiting)
    }

    fn is_ready(&self, one: &v1::ServiceInstance) -> bool {
        one.wanted && one.state() == InstanceState::Ready && one.version == self.defined.version
    }
}

/// Returns whether the end of an instance on a member is not recorded yet. After a power loss, that instance would need
/// a fencing proof.
pub fn has_unrecorded_end(recovery: &v1::Recovery) -> bool {
    let instances: BTreeSet<_> =
        recovery.instances.iter().map(|one| (&one.node_name, format!("{}/{}", one.service, one.instance))).collect();
    let mut members = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Member);
    members.any(|node| node.instances.iter().any(|one| !instances.contains(&(&node.node_name, one.clone()))))
}

/// Returns a function that follows `placement.with` from a service to the first service of its group.
pub fn first_in_group<'a>(services: impl IntoIterator<Item = &'a v1::Service>) -> impl Fn(&'a str) -> Option<&'a str> {
    let link = |service: &'a v1::Service| Some((service.name.as_str(), service.placement.as_ref()?.with.as_str()));
    let with: BTreeMap<_, _> = services.into_iter().filter_map(link).filter(|(_, to)| !to.is_empty()).collect();
    move |name| successors(Some(name), |name| with.get(name).copied()).take(with.len() + 1).last()
}

/// Returns whether an instance waits for an operator to free its lock.
pub fn awaits_operator(one: &v1::ServiceInstance) -> bool {
    one.state() == InstanceState::Claiming && one.reason.contains("`quorate free ")
}

/// Whether an instance has failed, and will be started again.
fn is_failing(one: &v1::ServiceInstance) -> bool {
    matches!(one.state(), InstanceState::Failed | InstanceState::Backoff)
}

fn name_of(defined: &v1::DefinedService) -> &str {
    defined.service.as_ref().map_or("", |service| &service.name)
}

fn wanted(defined: &v1::DefinedService, placed: usize) -> usize {
    match defined.service.as_ref().and_then(|service| service.placement.as_ref()?.count.as_ref()) {
        None => 1,
        Some(Count::Instances(count)) => *count as usize,
        Some(Count::EveryMember(_)) => placed,
    }
}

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
pub struct Why {
    /// Whether the service runs.
    pub runs: bool,
    /// The causes; empty if the service runs.
    pub causes: Vec<Cause>,
    /// Commands that help, or show more details.
    pub advice: Vec<String>,
}

/// Explains why a service does not run.
pub fn why(name: &str, services: &[v1::DefinedService], recovery: &v1::Recovery) -> Option<Why> {
    let defined = services.iter().find(|one| name_of(one) == name)?;
    let standing = Standing::new(defined, recovery);
    let mut diagnosis = Why { runs: standing.runs(), causes: Vec::new(), advice: Vec::new() };
    if !diagnosis.runs {
        explain(&standing, services, recovery, &mut BTreeSet::from([name]), &mut diagnosis);
    }
    Some(diagnosis)
}

fn explain<'a>(
    standing: &Standing<'a>,
    services: &'a [v1::DefinedService],
    recovery: &'a v1::Recovery,
    seen: &mut BTreeSet<&'a str>,
    why: &mut Why,
) {
    let name = standing.name();
    let cause = |kind, text: String| Cause { kind, service: name.to_owned(), instance: None, node_name: None, text };
    for one in standing.failed_stops.iter().chain(&standing.other_failed_stops) {
        let (service, instance, node_name) = (one.service.clone(), Some(one.instance), Some(one.node_name.clone()));
        let cause = Cause { kind: "failed_stop", service, instance, node_name, text: failed_stop(one) };
        if !why.causes.contains(&cause) {
            why.causes.push(cause);
        }
    }
    if matches!(standing.defined.intent(), ServiceIntent::Stopped | ServiceIntent::Disabled) {
        for one in standing.instances.iter().filter(|one| one.state() == InstanceState::Ready) {
            let end = if one.unattended { " until its maintenance ends" } else { "" };
            let text = format!("{name}/{} still runs on {}{end}", one.instance, one.node_name);
            why.causes.push(Cause {
                instance: Some(one.instance),
                node_name: Some(one.node_name.clone()),
                ..cause("running", text)
            });
        }
        for node in &standing.unfenced {
            let text = format!("{name} may still run on {}, which is lost: {}", node.node_name, node.reason);
            why.causes.push(Cause { node_name: Some(node.node_name.clone()), ..cause("unfenced", text) });
            why.advice.push("quorate fence list".to_owned());
        }
    }
    match standing.defined.intent() {
        ServiceIntent::Disabled => {
            let reason = &standing.defined.reason;
            let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            why.causes.push(cause("disabled", format!("{name} is disabled{because}")));
            why.advice.push(format!("quorate service enable {name}"));
            return;
        }
        ServiceIntent::Stopped => {
            why.causes.push(cause("stopped", format!("{name} was stopped")));
            if standing.failed_stops.is_empty() && standing.unfenced.is_empty() {
                why.advice.push(format!("quorate service start {name}"));
            }
            return;
        }
        _ if standing.is_standby => {
            let ticket = standing.defined.service.as_ref().map_or("", |service| &service.ticket);
            why.causes.push(cause("standby", format!("{name} runs in the site that has the ticket {ticket}")));
            why.advice.push("quorate sites".to_owned());
            return;
        }
        _ => {}
    }
    let lacks = standing.lacks(services, recovery);
    for required in &lacks {
        let other = services.iter().find(|one| name_of(one) == *required).map(|one| Standing::new(one, recovery));
        let state = if other.as_ref().is_some_and(|other| !other.unfenced.is_empty()) {
            "runs on no member"
        } else {
            "does not run"
        };
        why.causes.push(cause("blocked", format!("{name} requires {required}, which {state}")));
        if let Some(other) = other.filter(|_| seen.insert(required)) {
            explain(&other, services, recovery, seen, why);
        }
    }
    if !lacks.is_empty() {
        return;
    }
    why.causes.extend(standing.unplaced.iter().map(|one| unplaced(one)));
    why.causes
        .extend(standing.instances.iter().filter(|one| !standing.is_ready(one)).map(|one| instance(one, standing)));
    let is_manual = standing.defined.service.as_ref().is_some_and(|one| one.failover() == v1::Failover::Manual);
    let claiming = standing.instances.iter().filter(|one| is_manual && one.state() == InstanceState::Claiming);
    why.advice.extend(claiming.map(|one| format!("quorate free _quorate/services/{name}/{}", one.instance)));
    for node in standing.unfenced.iter().filter(|_| !is_manual) {
        why.causes.push(cause("unfenced", format!("{} is not fenced yet: {}", node.node_name, node.reason)));
        why.advice.push("quorate fence list".to_owned());
    }
    why.causes.extend(standing.rollout.map(|one| cause("rollout", rollout(one))));
    if standing.rollout.is_some_and(|one| one.halted)
        && standing.instances.iter().any(|one| one.version != 0 && one.version != standing.defined.version)
    {
        why.advice.push(format!("quorate service rollback {name}"));
    } else if standing.instances.iter().any(|one| one.state() == InstanceState::Failed) {
        why.advice.push(format!("quorate service restart {name}"));
    }
    if standing.unplaced.is_empty() && standing.instances.is_empty() {
        why.causes.push(if recovery.revision < standing.defined.version {
            cause("new", format!("{name} was defined a moment ago, and recovery has not started it yet"))
        } else {
            cause("unplaced", format!("{name} runs nowhere: no member is suitable"))
        });
    }
    if standing.is_waiting() && recovery.stage() != RecoveryStage::Recovered {
        why.causes.extend(recovery.waits.iter().map(|wait| waiting(name, wait)));
    }
}

/// Describes a rolling change.
pub fn rollout(one: &v1::Rollout) -> String {
    let state = if one.halted { "has halted" } else { "is under way" };
    format!("the rolling change of {} {state}; it runs unchanged on {}", one.service, one.queued_nodes.join(", "))
}

/// Describes an instance that fails to stop.
pub fn failed_stop(one: &v1::ServiceInstance) -> String {
    let why = if one.reason.is_empty() { "its stop_timeout is over" } else { &one.reason };
    format!("{}/{} fails to stop on {}: {why}", one.service, one.instance, one.node_name)
}

fn unplaced(one: &v1::UnplacedInstance) -> Cause {
    let (service, index) = (one.service.clone(), one.instance);
    let text = format!("{service}/{index} can run nowhere: {}", obstacles(one));
    Cause { kind: "unplaced", service, instance: Some(index), node_name: None, text }
}

fn instance(one: &v1::ServiceInstance, standing: &Standing<'_>) -> Cause {
    let (service, index, node) = (one.service.clone(), one.instance, &one.node_name);
    let doing = match one.state() {
        InstanceState::Waiting => "waits for its turn",
        InstanceState::Claiming => "waits for its lock: another instance may still be running",
        InstanceState::Starting if standing.is_degraded_ticket(one) => "does not work",
        InstanceState::Starting => "is starting",
        InstanceState::Ready if one.version != standing.defined.version => "still runs with its earlier definition",
        InstanceState::Ready => "is about to stop",
        InstanceState::Backoff => "failed, and is started again after a pause",
        InstanceState::Stopping => "is stopping",
        InstanceState::Frozen => "is frozen because there is no quorum",
        InstanceState::Failed => "keeps failing",
        InstanceState::Unspecified => "is in a state that this version of quorate does not know",
    };
    let because = if one.reason.is_empty() { String::new() } else { format!(": {}", one.reason) };
    let tries = if one.tries > 0 { format!(" (failed {})", times(one.tries)) } else { String::new() };
    let text = format!("{service}/{index} on {node} {doing}{because}{tries}");
    Cause { kind: "instance", service, instance: Some(index), node_name: Some(node.clone()), text }
}

fn waiting(name: &str, wait: &v1::RecoveryWait) -> Cause {
    let what = if wait.what.is_empty() { String::new() } else { format!("{} on ", wait.what) };
    let text = format!("recovery waits for {what}{}: {}", wait.node_name, wait.reason);
    Cause { kind: "recovery", service: name.to_owned(), instance: None, node_name: Some(wait.node_name.clone()), text }
}

/// Describes, node by node, why an instance can run nowhere.
pub fn obstacles(one: &v1::UnplacedInstance) -> String {
    let all: Vec<_> = one.obstacles.iter().map(|at| format!("{}: {}", at.node_name, at.reason)).collect();
    if all.is_empty() { "there are no nodes".to_owned() } else { all.join("; ") }
}

/// Describes the progress of recovery briefly.
pub fn stage(recovery: &v1::Recovery) -> String {
    let lacks_proof = recovery.stage() == RecoveryStage::Recovered && missing_proofs(recovery).next().is_some();
    if lacks_proof { "incomplete".to_owned() } else { stage_at(recovery.stage, recovery.level) }
}

/// Returns the lost nodes whose fencing proofs unplaced instances wait for. The stage in the API advances without these
/// instances.
pub fn missing_proofs(recovery: &v1::Recovery) -> impl Iterator<Item = &v1::NodeFencing> {
    let unplaced: BTreeSet<_> =
        recovery.unplaced.iter().map(|one| format!("{}/{}", one.service, one.instance)).collect();
    let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
    lost.filter(move |node| node.instances.iter().any(|one| unplaced.contains(one)))
}

/// Returns the name of a stage. Only the stage `Level` shows the level.
pub fn stage_at(stage: i32, level: u32) -> String {
    match RecoveryStage::try_from(stage) {
        Ok(RecoveryStage::Level) => format!("level {level}"),
        _ => word::<RecoveryStage>(stage),
    }
}

/// Describes an item that recovery waits for, briefly.
pub fn wait(wait: &v1::RecoveryWait) -> String {
    let what = if wait.what.is_empty() { String::new() } else { format!("{} on ", clean(&wait.what)) };
    format!("{what}{} ({})", clean(&wait.node_name), clean(&wait.reason))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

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

    fn texts(services: &[v1::DefinedService], recovery: &v1::Recovery) -> (&'static str, bool, Vec<String>) {
        let Why { runs, causes, .. } = why("web", services, recovery).unwrap();
        let state = Standing::new(&services[0], recovery).state();
        (state, runs, causes.into_iter().map(|cause| cause.text).collect())
    }

    #[test]
    fn what_runs_needs_no_reason() {
        let both = recovery(vec![instance("web", 0, InstanceState::Ready), instance("web", 1, InstanceState::Ready)]);
        assert_eq!(texts(&[defined("web", 2)], &both), ("ready", true, vec![]));
        let standing_of = defined("web", 3);
        let standing = Standing::new(&standing_of, &both);
        assert_eq!((standing.ready, standing.wanted, standing.nodes()), (2, 3, vec!["n1"]));
    }

    #[test]
    fn what_an_operator_decided_comes_first() {
        let mut web = defined("web", 1);
        web.intent = ServiceIntent::Disabled.into();
        web.reason = "eats memory".to_owned();
        let nothing = recovery(Vec::new());
        let told = texts(std::slice::from_ref(&web), &nothing);
        assert_eq!(told, ("disabled", false, vec!["web is disabled: eats memory".to_owned()]));
        web.intent = ServiceIntent::Stopped.into();
        let running = recovery(vec![instance("web", 0, InstanceState::Stopping)]);
        assert_eq!(texts(std::slice::from_ref(&web), &nothing).0, "stopped");
        assert_eq!(texts(std::slice::from_ref(&web), &running).0, "stopping");
        let failed = recovery(vec![instance("web", 0, InstanceState::Failed)]);
        assert_eq!(texts(std::slice::from_ref(&web), &failed).0, "stopped");
        assert_eq!(why("web", &[web], &nothing).unwrap().advice, ["quorate service start web"]);
    }

    #[test]
    fn a_service_whose_ticket_another_site_has_is_no_problem() {
        let mut web = defined("web", 1);
        web.service.as_mut().unwrap().ticket = "shop".to_owned();
        let stands = v1::Recovery { standby: vec!["web".to_owned()], ..recovery(Vec::new()) };
        let expected = vec!["web runs in the site that has the ticket shop".to_owned()];
        assert_eq!(texts(&[web], &stands), ("standby", false, expected));
    }

    #[test]
    fn what_it_requires_is_explained_too() {
        let mut db = defined("db", 1);
        db.intent = ServiceIntent::Stopped.into();
        let blocked = vec![v1::BlockedService { service: "web".to_owned(), requires: "db".to_owned() }];
        let stands = v1::Recovery { blocked, ..recovery(Vec::new()) };
        let told = texts(&[defined("web", 1), db], &stands);
        let expected = vec!["web requires db, which does not run".to_owned(), "db was stopped".to_owned()];
        assert_eq!(told, ("blocked", false, expected));
    }

    #[test]
    fn nodes_that_do_not_suit_and_failures_are_named() {
        let obstacles = vec![v1::PlacementObstacle { node_name: "n2".to_owned(), reason: "is drained".to_owned() }];
        let nowhere = v1::UnplacedInstance { service: "web".to_owned(), instance: 1, obstacles };
        let mut stands = recovery(vec![instance("web", 0, InstanceState::Ready)]);
        stands.unplaced.push(nowhere);
        let (state, runs, causes) = texts(&[defined("web", 2)], &stands);
        assert_eq!((state, runs), ("degraded", false));
        assert_eq!(causes, ["web/1 can run nowhere: n2: is drained"]);

        let mut failed = instance("web", 0, InstanceState::Failed);
        (failed.reason, failed.tries) = ("exit code 1".to_owned(), 3);
        let (state, _, causes) = texts(&[defined("web", 1)], &recovery(vec![failed]));
        assert_eq!(state, "failed");
        assert_eq!(causes, ["web/0 on n1 keeps failing: exit code 1 (failed 3 times)"]);
    }

    #[test]
    fn what_waits_for_something_that_keeps_failing_says_so() {
        let mut db = instance("db", 0, InstanceState::Failed);
        db.reason = "exited with 1".to_owned();
        let stands = recovery(vec![instance("web", 0, InstanceState::Waiting), db]);
        let mut web = defined("web", 1);
        web.service.get_or_insert_default().requires.push("db".to_owned());
        let (state, _, causes) = texts(&[web, defined("db", 1)], &stands);
        assert_eq!(state, "waiting");
        assert_eq!(causes, ["web requires db, which does not run", "db/0 on n1 keeps failing: exited with 1"]);
    }

    #[test]
    fn a_turn_that_has_not_come_says_what_comes_before() {
        let mut stands = recovery(vec![instance("web", 0, InstanceState::Waiting)]);
        stands.stage = RecoveryStage::Level.into();
        let reason = "starts".to_owned();
        stands.waits = vec![v1::RecoveryWait { node_name: "n2".to_owned(), what: "db/0".to_owned(), reason }];
        let (state, _, causes) = texts(&[defined("web", 1)], &stands);
        assert_eq!(state, "waiting");
        assert_eq!(causes, ["web/0 on n1 waits for its turn", "recovery waits for db/0 on n2: starts"]);
    }

    #[test]
    fn an_earlier_definition_and_a_new_one_are_not_taken_for_the_present_one() {
        let mut old = instance("web", 0, InstanceState::Ready);
        old.version = 2;
        let (state, runs, causes) = texts(&[defined("web", 1)], &recovery(vec![old]));
        assert_eq!((state, runs), ("waiting", false));
        assert_eq!(causes, ["web/0 on n1 still runs with its earlier definition"]);
        let behind = v1::Recovery { revision: 2, ..recovery(Vec::new()) };
        assert!(texts(&[defined("web", 1)], &behind).2[0].contains("a moment ago"));
        assert!(why("api", &[defined("web", 1)], &behind).is_none());
    }
}
