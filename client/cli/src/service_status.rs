//! The status of each service: computed from the definitions and the state of recovery.

mod diagnosis;
mod role;

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use quorate::v1::{self, InstanceState, RecoveryStage, ServiceIntent, placement::Count};

pub use self::diagnosis::{Cause, Diagnosis, describe_failed_stop, describe_obstacles, describe_rollout, diagnose};
pub use self::role::{RoleStatus, is_role, last_copies, role_name, role_token, without_role};
use crate::formatting::{enum_name, escape};

/// Returns the services that a service requires. A placement `with` a role implies that role.
pub fn requirements(service: &v1::Service) -> impl Iterator<Item = &str> {
    let with = service.placement.iter().map(|placement| &placement.with);
    let implied = with.filter(|name| is_role(name) && !service.requires.contains(name));
    service.requires.iter().chain(implied).map(String::as_str)
}

/// All services as defined, and the state of recovery.
#[derive(Debug)]
pub struct Services {
    pub defined: v1::ListServicesResponse,
    pub recovery: v1::Recovery,
}

impl Services {
    /// Returns the status of each service.
    pub fn statuses(&self) -> Vec<ServiceStatus<'_>> {
        self.defined.services.iter().map(|defined| ServiceStatus::new(defined, &self.recovery)).collect()
    }

    /// Returns the status of each promoted role.
    pub fn roles(&self) -> Vec<RoleStatus<'_>> {
        let services = self.defined.services.iter().filter_map(|defined| defined.service.as_ref());
        services.filter_map(|service| RoleStatus::new(service, &self.recovery)).collect()
    }
}

/// The status of one service.
#[derive(Debug)]
pub struct ServiceStatus<'a> {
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
    /// The promoted role of the service.
    pub role: Option<RoleStatus<'a>>,
    /// Whether the service does not run here because another site, or no site, has its ticket.
    pub is_standby: bool,
    /// Number of instances that should run.
    pub wanted: usize,
    /// Number of ready instances, including those that wait for their turn in a rolling change, or for the end of a
    /// maintenance.
    pub ready: usize,
}

impl<'a> ServiceStatus<'a> {
    pub fn new(defined: &'a v1::DefinedService, recovery: &'a v1::Recovery) -> Self {
        let name = name_of(defined);
        let instances: Vec<_> = recovery.instances.iter().filter(|entry| entry.service == name).collect();
        let placed = instances.iter().filter(|entry| entry.wanted).count();
        let unplaced: Vec<_> = recovery.unplaced.iter().filter(|entry| entry.service == name).collect();
        let blocked = recovery.blocked.iter().filter(|entry| entry.service == name);
        let is_standby = recovery.standby.iter().any(|standby| standby == name);
        let is_wanted = defined.intent() == ServiceIntent::Run && !is_standby;
        let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
        let must_stop = |instance: &&&v1::ServiceInstance| {
            instance.state() == InstanceState::Ready && (!instance.wanted || instance.version != defined.version)
        };
        let role = role_name(name);
        let demotions = recovery
            .instances
            .iter()
            .filter(|entry| entry.service == role && (!entry.wanted || entry.state() == InstanceState::Stopping));
        let may_delay = |stuck: &&v1::ServiceInstance| {
            instances
                .iter()
                .filter(must_stop)
                .copied()
                .chain(demotions.clone())
                .any(|instance| instance.node_name == stuck.node_name && instance.level < stuck.level)
        };
        let mut status = Self {
            other_failed_stops: recovery.failed_stops.iter().filter(may_delay).collect(),
            unfenced: lost
                .filter(|node| node.instances.iter().any(|entry| entry.split('/').next() == Some(name)))
                .collect(),
            failed_stops: recovery.failed_stops.iter().filter(|entry| without_role(&entry.service) == name).collect(),
            role: defined.service.as_ref().and_then(|service| RoleStatus::new(service, recovery)),
            rollout: recovery.rollouts.iter().find(|entry| entry.service == name),
            defined,
            is_standby,
            wanted: if is_wanted { wanted_count(defined, placed) } else { 0 },
            ready: 0,
            instances,
            unplaced,
            blocked_by: blocked.map(|entry| entry.requires.as_str()).collect(),
        };
        let is_queued = |entry: &v1::ServiceInstance| {
            entry.state() == InstanceState::Ready
                && (entry.unattended && entry.wanted
                    || status.rollout.is_some_and(|rollout| rollout.queued_nodes.contains(&entry.node_name)))
        };
        status.ready = status.instances.iter().filter(|entry| status.is_ready(entry) || is_queued(entry)).count();
        status
    }

    pub fn name(&self) -> &'a str {
        name_of(self.defined)
    }

    /// Returns whether the service fails over only by hand.
    pub fn has_manual_failover(&self) -> bool {
        self.defined.service.as_ref().is_some_and(|service| service.failover() == v1::Failover::Manual)
    }

    /// Whether all wanted instances run, and enough of them are promoted.
    pub fn is_running(&self) -> bool {
        self.has_all_instances() && self.role.as_ref().is_none_or(RoleStatus::is_complete)
    }

    /// Returns the nodes whose instances are promoted.
    pub fn promoted_nodes(&self) -> Vec<&'a str> {
        self.role.as_ref().map(RoleStatus::promoted_nodes).unwrap_or_default()
    }

    /// Whether all wanted instances run.
    pub fn has_all_instances(&self) -> bool {
        let current = self.instances.iter().filter(|instance| self.is_ready(instance)).count();
        self.wanted > 0 && current >= self.wanted && self.unplaced.is_empty() && self.blocked_by.is_empty()
    }

    /// Returns the nodes where the service should run, or runs on until its turn in a rolling change.
    pub fn nodes(&self) -> Vec<&'a str> {
        let wanted = self.instances.iter().filter(|instance| instance.wanted).map(|instance| &instance.node_name);
        let queued = self.rollout.into_iter().flat_map(|rollout| &rollout.queued_nodes);
        wanted.chain(queued).map(String::as_str).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns the state of the service as one word.
    pub fn state(&self) -> &'static str {
        let any = |states: &[InstanceState]| self.instances.iter().any(|entry| states.contains(&entry.state()));
        let has_failure = self.instances.iter().any(|entry| entry.wanted && is_failing(entry));
        // A failed instance stays listed for a while, but does not run.
        let may_still_run =
            !self.unfenced.is_empty() || self.instances.iter().any(|entry| entry.state() != InstanceState::Failed);
        match self.defined.intent() {
            ServiceIntent::Stopped | ServiceIntent::Disabled if may_still_run => "stopping",
            ServiceIntent::Stopped => "stopped",
            ServiceIntent::Disabled => "disabled",
            _ if self.is_standby && self.instances.is_empty() => "standby",
            _ if self.is_standby => "stopping",
            _ if !self.blocked_by.is_empty() => "blocked",
            _ if self.rollout.is_some_and(|entry| entry.halted) => "degraded",
            _ if self.is_running() => "ready",
            _ if self.has_all_instances() && self.role.as_ref().is_some_and(RoleStatus::has_problem) => "degraded",
            _ if self.has_all_instances() => "starting",
            _ if any(&[InstanceState::Frozen]) => "frozen",
            _ if self.instances.iter().any(|entry| self.is_degraded_ticket(entry)) => "degraded",
            _ if self.ready > 0 && (!self.unplaced.is_empty() || has_failure) => "degraded",
            _ if has_failure => "failed",
            _ if any(&[InstanceState::Starting, InstanceState::Claiming]) => "starting",
            _ if !self.unplaced.is_empty() => "unplaced",
            _ => "waiting",
        }
    }

    /// Returns the required services that do not run, if they keep this service from starting.
    fn missing_requirements(&self, services: &'a [v1::DefinedService], recovery: &'a v1::Recovery) -> Vec<&'a str> {
        if !self.blocked_by.is_empty() || !self.is_waiting() {
            return self.blocked_by.clone();
        }
        let required = self.defined.service.iter().flat_map(requirements);
        let is_missing = |name: &&str| {
            let other = services.iter().find(|defined| name_of(defined) == without_role(name));
            other.map(|defined| ServiceStatus::new(defined, recovery)).is_some_and(|other| {
                if is_role(name) { other.promoted_nodes().is_empty() } else { !other.has_all_instances() }
            })
        };
        required.filter(is_missing).collect()
    }

    /// Returns whether an instance is a ticket whose services do not work in its site. Only then does a starting ticket
    /// have a reason.
    fn is_degraded_ticket(&self, instance: &v1::ServiceInstance) -> bool {
        let kind = self.defined.service.as_ref().and_then(|service| service.kind.as_ref());
        matches!(kind, Some(v1::service::Kind::SiteGroup(_)))
            && instance.state() == InstanceState::Starting
            && !instance.reason.is_empty()
    }

    fn is_waiting(&self) -> bool {
        self.instances.iter().any(|instance| instance.wanted && instance.state() == InstanceState::Waiting)
    }

    fn is_ready(&self, instance: &v1::ServiceInstance) -> bool {
        instance.wanted && instance.state() == InstanceState::Ready && instance.version == self.defined.version
    }
}

/// Returns whether the end of an instance on a member is not recorded yet. After a power loss, that instance would need
/// a fencing proof.
pub fn has_unrecorded_end(recovery: &v1::Recovery) -> bool {
    let instances: BTreeSet<_> = recovery
        .instances
        .iter()
        .map(|entry| (&entry.node_name, format!("{}/{}", entry.service, entry.instance)))
        .collect();
    let mut members = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Member);
    members.any(|node| node.instances.iter().any(|entry| !instances.contains(&(&node.node_name, entry.clone()))))
}

/// Returns a function that follows `placement.with`: it lists a service, and then the earlier members of its group.
pub fn group_chain<'a>(services: impl IntoIterator<Item = &'a v1::Service>) -> impl Fn(&'a str) -> Vec<&'a str> {
    let link = |service: &'a v1::Service| Some((service.name.as_str(), service.placement.as_ref()?.with.as_str()));
    let with: BTreeMap<_, _> = services.into_iter().filter_map(link).filter(|(_, to)| !to.is_empty()).collect();
    move |name| {
        // A role runs with its service.
        let next = |name: &&'a str| if is_role(name) { Some(without_role(name)) } else { with.get(name).copied() };
        successors(Some(name), next).take(2 * (with.len() + 1)).collect()
    }
}

/// Returns a function that finds the first service of a service's group.
pub fn first_in_group<'a>(services: impl IntoIterator<Item = &'a v1::Service>) -> impl Fn(&'a str) -> Option<&'a str> {
    let chain = group_chain(services);
    move |name| chain(name).pop()
}

/// Returns whether a service without the key `fencing` may need a proof before it, or its role, starts elsewhere. Only
/// the agent knows the exception: a role with synchronous replication that is no storage.
pub fn needs_proof_by_default(service: &v1::Service) -> bool {
    use v1::{placement::Count, service::Kind};
    let count = service.placement.as_ref().and_then(|placement| placement.count);
    let is_resource =
        matches!(service.kind, Some(Kind::Ocf(_) | Kind::Systemd(_))) && !matches!(count, Some(Count::EveryMember(_)));
    let has_role = service.promoted.as_ref().is_some_and(|role| role.replication() != v1::Replication::Synchronous);
    service.fencing() == v1::Fencing::Unspecified
        && service.failover() != v1::Failover::Manual
        && (is_resource || has_role)
}

/// Returns whether a service is a task. A finished one is `unattended` without any maintenance.
pub fn is_task(name: &str, services: &[v1::DefinedService]) -> bool {
    let mut all = services.iter().filter_map(|entry| entry.service.as_ref());
    all.any(|entry| entry.name == name && matches!(entry.kind, Some(v1::service::Kind::Task(_))))
}

/// Returns whether an instance waits for an operator to free its lock.
pub fn awaits_operator(instance: &v1::ServiceInstance) -> bool {
    instance.state() == InstanceState::Claiming && instance.reason.contains("`quorate free ")
}

/// Whether an instance has failed, and will be started again.
fn is_failing(instance: &v1::ServiceInstance) -> bool {
    matches!(instance.state(), InstanceState::Failed | InstanceState::Backoff)
}

fn name_of(defined: &v1::DefinedService) -> &str {
    defined.service.as_ref().map_or("", |service| &service.name)
}

fn wanted_count(defined: &v1::DefinedService, placed: usize) -> usize {
    match defined.service.as_ref().and_then(|service| service.placement.as_ref()?.count.as_ref()) {
        None => 1,
        Some(Count::Instances(count)) => *count as usize,
        Some(Count::EveryMember(_)) => placed,
    }
}

/// Describes the progress of recovery briefly.
pub fn describe_stage(recovery: &v1::Recovery) -> String {
    let lacks_proof = recovery.stage() == RecoveryStage::Recovered && missing_proofs(recovery).next().is_some();
    if lacks_proof { "incomplete".to_owned() } else { stage_name(recovery.stage, recovery.level) }
}

/// Returns the lost nodes whose fencing proofs unplaced instances wait for. The stage in the API advances without these
/// instances.
pub fn missing_proofs(recovery: &v1::Recovery) -> impl Iterator<Item = &v1::NodeFencing> {
    let unplaced: BTreeSet<_> =
        recovery.unplaced.iter().map(|entry| format!("{}/{}", entry.service, entry.instance)).collect();
    let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
    lost.filter(move |node| node.instances.iter().any(|entry| unplaced.contains(entry)))
}

/// Returns the name of a stage. Only the stage `Level` shows the level.
pub fn stage_name(stage: i32, level: u32) -> String {
    match RecoveryStage::try_from(stage) {
        Ok(RecoveryStage::Level) => format!("level {level}"),
        _ => enum_name::<RecoveryStage>(stage),
    }
}

/// Describes an item that recovery waits for, briefly.
pub fn describe_wait(wait: &v1::RecoveryWait) -> String {
    let subject = if wait.what.is_empty() { String::new() } else { format!("{} on ", escape(&wait.what)) };
    format!("{subject}{} ({})", escape(&wait.node_name), escape(&wait.reason))
}
