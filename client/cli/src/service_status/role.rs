//! The status of a promoted role. Recovery lists a role as a service of its own, which has no definition.

use quorate::v1::{self, InstanceState};

use super::{Cause, Diagnosis, describe_obstacles, diagnosis::describe_unfenced, is_failing};
use crate::formatting::times;

const SUFFIX: &str = ":promoted";

/// Returns `min_ready` of a single role. With synchronous replication, its default is all instances but one.
fn min_ready(service: &v1::Service, promoted: &v1::Promotion) -> u32 {
    match (promoted.min_ready, promoted.replication(), service.placement.as_ref().and_then(|all| all.count)) {
        (0, v1::Replication::Synchronous, Some(v1::placement::Count::Instances(all))) => all.saturating_sub(1),
        (given, ..) => given,
    }
}

/// Returns the name of a service's role.
pub fn role_name(service: &str) -> String {
    format!("{service}{SUFFIX}")
}

/// Returns whether a name is that of a role.
pub fn is_role(name: &str) -> bool {
    name.ends_with(SUFFIX)
}

/// Returns the service that a role belongs to. Other names stay as they are.
pub fn without_role(name: &str) -> &str {
    name.strip_suffix(SUFFIX).unwrap_or(name)
}

/// Returns the token of the role that a replica holds.
pub fn role_token<'a>(replica: &v1::Replica, recovery: &'a v1::Recovery) -> Option<&'a v1::Token> {
    let is_held = |entry: &&v1::ServiceInstance| {
        entry.service.strip_suffix(SUFFIX) == Some(&replica.service)
            && entry.node_name == replica.node_name
            && entry.state() == InstanceState::Ready
    };
    recovery.instances.iter().find(is_held)?.token.as_ref()
}

/// Describes each replicated service that these nodes would leave with one instance, or with one that is in sync.
pub fn last_copies(recovery: &v1::Recovery, drained: &[String]) -> Vec<String> {
    let services = recovery.replicas.chunk_by(|a, b| a.service == b.service);
    let last = services.filter(|all| {
        let (leaving, staying): (Vec<_>, Vec<_>) = all.iter().partition(|of| drained.contains(&of.node_name));
        let in_sync = |replicas: &[&v1::Replica]| replicas.iter().filter(|of| !of.out_of_sync).count();
        !leaving.is_empty() && staying.len() == 1 || in_sync(&leaving) > 0 && in_sync(&staying) == 1
    });
    let describe = |all: &[v1::Replica]| {
        format!(
            "the primary of {} loses its last replica: it cannot fail over, and synchronous replication confirms no writes",
            all[0].service
        )
    };
    last.map(describe).collect()
}

/// The status of the promoted role of one service.
#[derive(Debug)]
pub struct RoleStatus<'a> {
    /// Name of the service.
    pub service: &'a str,
    /// The instances of the role. One is starting during its promotion, and stopping during its demotion.
    pub instances: Vec<&'a v1::ServiceInstance>,
    /// The running instances of the service, each with the token of its role.
    pub replicas: Vec<(&'a v1::Replica, Option<&'a v1::Token>)>,
    /// The ready instances without a score that have a reason.
    pub(super) score_failures: Vec<&'a v1::ServiceInstance>,
    /// A ready instance whose `is_promoted` fails.
    unknown_role: Option<&'a v1::ServiceInstance>,
    unplaced: Vec<&'a v1::UnplacedInstance>,
    /// The nodes whose replicas are in maintenance.
    maintained_nodes: Vec<&'a str>,
    /// The nodes whose replicas replace others, and do not count for `min_ready` yet.
    replacement_nodes: Vec<&'a str>,
    /// The lost nodes that may still have the role.
    unfenced: Vec<&'a v1::NodeFencing>,
    /// Number of instances that should be promoted.
    wanted: usize,
    /// `min_ready` of a single role with a score command.
    needed_scores: Option<usize>,
    is_manual: bool,
    /// Whether one replica is ready, and another one starts.
    awaits_start: bool,
}

impl<'a> RoleStatus<'a> {
    /// Returns the status of a service's role; none if the service has no role.
    pub fn new(service: &'a v1::Service, recovery: &'a v1::Recovery) -> Option<Self> {
        let (wanted, name) = (service.promoted.as_ref()?.count.max(1) as usize, role_name(&service.name));
        let replicas = recovery.replicas.iter().filter(|replica| replica.service == service.name);
        let may_have_role = |node: &&v1::NodeFencing| {
            node.stage() != v1::FenceStage::Member
                && node.instances.iter().any(|entry| entry.split('/').next() == Some(&name))
        };
        let with_score = service.promoted.as_ref().filter(|promoted| wanted == 1 && !promoted.score.is_empty());
        let fails_to_score = |entry: &&v1::ServiceInstance| {
            entry.service == service.name
                && entry.state() == InstanceState::Ready
                && !entry.reason.is_empty()
                && replicas.clone().any(|replica| replica.node_name == entry.node_name && replica.score.is_none())
        };
        let own = recovery.instances.iter().filter(|entry| entry.service == service.name);
        let replacements = own.clone().filter(|entry| entry.reason.starts_with("catches up, and does not count"));
        let has_state = |state: InstanceState| own.clone().any(|entry| entry.state() == state);
        Some(Self {
            awaits_start: has_state(InstanceState::Ready) && has_state(InstanceState::Starting),
            replacement_nodes: replacements.map(|entry| entry.node_name.as_str()).collect(),
            unknown_role: own
                .clone()
                .find(|entry| entry.state() == InstanceState::Ready && entry.reason.starts_with("its is_promoted")),
            maintained_nodes: own.filter(|entry| entry.unattended).map(|entry| entry.node_name.as_str()).collect(),
            score_failures: recovery.instances.iter().filter(fails_to_score).collect(),
            service: &service.name,
            instances: recovery.instances.iter().filter(|entry| entry.service == name).collect(),
            replicas: replicas.map(|replica| (replica, role_token(replica, recovery))).collect(),
            unplaced: recovery.unplaced.iter().filter(|entry| entry.service == name).collect(),
            unfenced: recovery.fencing.iter().filter(may_have_role).collect(),
            wanted,
            needed_scores: with_score.map(|promoted| min_ready(service, promoted).max(1) as usize),
            is_manual: service.failover() == v1::Failover::Manual,
        })
    }

    /// Returns the instances of the role whose replicas are promoted.
    pub fn holders(&self) -> impl Iterator<Item = &'a v1::ServiceInstance> {
        self.instances
            .iter()
            .copied()
            .filter(|entry| entry.state() == InstanceState::Ready && !self.lacks_replica(entry))
    }

    /// Returns the nodes whose instances are promoted.
    pub fn promoted_nodes(&self) -> Vec<&'a str> {
        self.holders().map(|entry| entry.node_name.as_str()).collect()
    }

    /// Returns whether the replica of a role has ended in maintenance, where the role stays.
    fn lacks_replica(&self, role: &v1::ServiceInstance) -> bool {
        role.unattended && self.replicas.iter().all(|(replica, _)| replica.node_name != role.node_name)
    }

    /// Returns whether maintenance keeps the role from failing over.
    pub fn is_vacant_in_maintenance(&self) -> bool {
        !self.is_complete() && self.is_in_maintenance()
    }

    /// Returns whether an instance of a role is promoted, and stays so.
    fn is_settled(&self, role: &v1::ServiceInstance) -> bool {
        role.wanted && role.state() == InstanceState::Ready && !self.lacks_replica(role)
    }

    /// Returns whether as many instances are promoted as the definition asks for.
    pub fn is_complete(&self) -> bool {
        self.instances.iter().filter(|entry| self.is_settled(entry)).count() >= self.wanted
    }

    /// Returns whether a promotion has failed, or no instance can be promoted.
    pub fn has_problem(&self) -> bool {
        !self.unplaced.is_empty()
            || self.instances.iter().any(|entry| entry.wanted && is_failing(entry) || self.lacks_replica(entry))
    }

    /// Returns whether no instance is promoted, since a demotion or a promotion has yet to finish, or waits for a replica
    /// that starts.
    pub fn is_changing(&self) -> bool {
        let is_busy =
            |entry: &&v1::ServiceInstance| matches!(entry.state(), InstanceState::Stopping | InstanceState::Starting);
        self.holders().next().is_none() && (self.instances.iter().any(is_busy) || self.awaits_start)
    }

    /// Returns whether replicas with a score run, and none of them may be promoted.
    pub fn lacks_candidate(&self) -> bool {
        self.instances.is_empty()
            && !self.unplaced.is_empty()
            && self.replicas.iter().any(|(replica, _)| replica.score.is_some())
    }

    /// Describes a promotion that has failed, also during its next attempt; none once enough instances are promoted.
    pub fn failed_promotion(&self) -> Option<String> {
        let failures = self.instances.iter().filter(|entry| entry.tries > 0 && entry.state() != InstanceState::Ready);
        let entry = failures.max_by_key(|entry| (is_failing(entry), entry.tries)).filter(|_| !self.is_complete())?;
        Some(format!("{} on {} {}", self.service, entry.node_name, describe_activity(entry)))
    }

    /// Returns the node with the best score among those that have not tried the role.
    fn best_untried_node(&self) -> Option<&'a str> {
        let is_untried = |replica: &&v1::Replica| {
            replica.score >= Some(0)
                && !self.maintained_nodes.contains(&replica.node_name.as_str())
                && self.instances.iter().all(|entry| entry.node_name != replica.node_name)
        };
        let replicas = self.replicas.iter().map(|(replica, _)| *replica);
        replicas.filter(is_untried).max_by_key(|replica| replica.score).map(|replica| replica.node_name.as_str())
    }

    /// Returns the reason of a missing score in parentheses, preferably that of a holder; empty if none is known.
    fn score_note(&self) -> String {
        let holders = self.promoted_nodes();
        let first = self.score_failures.iter().min_by_key(|entry| !holders.contains(&entry.node_name.as_str()));
        first.map(|entry| format!(" ({}: {})", entry.node_name, entry.reason)).unwrap_or_default()
    }

    /// Returns whether replicas run, and all of them are in maintenance.
    pub fn is_in_maintenance(&self) -> bool {
        !self.replicas.is_empty()
            && self.replicas.iter().all(|(replica, _)| self.maintained_nodes.contains(&replica.node_name.as_str()))
    }

    /// Describes the replicas that get no writes of the primary.
    pub fn stalled_replication(&self) -> Option<String> {
        let stalled = self.replicas.iter().filter(|(replica, _)| replica.stalled);
        let nodes = Vec::from_iter(stalled.map(|(replica, _)| replica.node_name.as_str())).join(", ");
        (!nodes.is_empty()).then(|| {
            format!("{} does not replicate to {nodes}: the score there stands still below the primary's", self.service)
        })
    }

    /// Describes a role whose other replicas are all out of sync, or in maintenance.
    pub fn missing_in_sync_replica(&self) -> Option<String> {
        let is_maintained = |node: &str| self.maintained_nodes.contains(&node);
        let others = self.replicas.iter().map(|(replica, _)| replica);
        let others = others.filter(|replica| !replica.promoted && !is_maintained(&replica.node_name));
        let nodes = Vec::from_iter(others.clone().map(|replica| replica.node_name.as_str())).join(" or ");
        (self.holders().count() == 1
            && !self.holders().any(|holder| is_maintained(&holder.node_name))
            && !nodes.is_empty()
            && others.clone().all(|replica| replica.out_of_sync))
        .then(|| format!("{} cannot fail over until {nodes} has caught up with its primary", self.service))
    }

    /// Describes a replica whose role cannot be checked.
    pub fn failed_role_check(&self) -> Option<String> {
        self.unknown_role
            .map(|entry| format!("the role of {} on {} is unknown: {}", self.service, entry.node_name, entry.reason))
    }

    /// Describes a role that could not move, since too few replicas have a score. The replicas on
    /// `excluded_node` do not count.
    pub fn missing_successor(&self, excluded_node: &str) -> Option<String> {
        let others = self.replicas.iter().map(|(replica, _)| replica).filter(|replica| !replica.promoted);
        // The maintenance of the primary itself is meant to prevent a failover.
        let is_supervised = self.holders().all(|holder| !holder.unattended);
        let is_unfit = |replica: &&&v1::Replica| {
            replica.score < Some(0)
                || replica.node_name == excluded_node
                || is_supervised && self.maintained_nodes.contains(&replica.node_name.as_str())
        };
        let unfit: Vec<_> = others.clone().filter(is_unfit).map(|replica| replica.node_name.as_str()).collect();
        let (fit, needed) = (others.count() - unfit.len(), self.needed_scores?);
        if let Some((holder, _)) = self.replicas.iter().find(|(replica, _)| replica.promoted && replica.score.is_none())
        {
            return Some(format!(
                "{} cannot switch over: its score command fails on {}{}",
                self.service,
                holder.node_name,
                self.score_note()
            ));
        }
        let behind = Vec::from_iter(self.replacement_nodes.iter().copied().filter(|node| !unfit.contains(node)));
        let cause = if !unfit.is_empty() && fit < needed {
            format!("no usable score comes from {}{}", unfit.join(", "), self.score_note())
        } else if !behind.is_empty() && fit < needed + behind.len() {
            format!("{} has yet to catch up", behind.join(" or "))
        } else {
            return None;
        };
        self.is_complete()
            .then(|| format!("{} cannot fail over: promoted.min_ready is {needed}, and {cause}", self.service))
    }

    /// Adds the reasons why too few instances are promoted.
    pub(super) fn add_causes(&self, diagnosis: &mut Diagnosis) {
        if self.is_complete() {
            return;
        }
        let (service, name) = (self.service, role_name(self.service));
        let cause = |instance, node: Option<&String>, text| Cause {
            kind: "role",
            service: service.to_owned(),
            instance,
            node_name: node.cloned(),
            text,
        };
        let known = diagnosis.causes.len();
        for entry in &self.unplaced {
            let subject = if self.promoted_nodes().is_empty() { "no instance" } else { "no other instance" };
            let text =
                format!("{subject} of {service} can be promoted: {}{}", describe_obstacles(entry), self.score_note());
            diagnosis.causes.push(cause(Some(entry.instance), None, text));
        }
        if !self.unplaced.is_empty() && self.instances.is_empty() && !self.is_in_maintenance() {
            diagnosis
                .advice
                .extend(self.maintained_nodes.iter().map(|node| format!("quorate maintenance off --node {node}")));
        }
        let has_candidate = self.replicas.iter().any(|(replica, _)| {
            replica.score >= Some(0) && !self.maintained_nodes.contains(&replica.node_name.as_str())
        });
        if has_candidate && !self.unplaced.is_empty() && self.instances.is_empty() && self.unfenced.is_empty() {
            diagnosis.advice.push(format!("quorate service switchover {service} --force --dry-run"));
        }
        for entry in self.instances.iter().filter(|entry| !self.is_settled(entry)) {
            let text = format!("{service} on {} {}", entry.node_name, describe_activity(entry));
            diagnosis.causes.push(cause(Some(entry.instance), Some(&entry.node_name), text));
            match entry.state() {
                InstanceState::Claiming if self.is_manual => {
                    diagnosis.advice.push(format!("quorate free _quorate/services/{name}/{}", entry.instance));
                }
                InstanceState::Failed => {
                    diagnosis.advice.push(format!("quorate service switchover {service} --to {}", entry.node_name));
                }
                _ => {}
            }
        }
        let keeps_failing = self.instances.iter().any(|entry| entry.wanted && entry.tries > 1);
        if let Some(node) = self.best_untried_node().filter(|_| keeps_failing && self.promoted_nodes().is_empty()) {
            diagnosis.advice.push(format!("quorate service switchover {service} --to {node} --force --dry-run"));
        }
        for node in self.unfenced.iter().filter(|_| !self.is_manual) {
            let text = format!("{service} may still be promoted on {}", describe_unfenced(node, &self.instances));
            diagnosis.causes.push(cause(None, Some(&node.node_name), text));
        }
        if diagnosis.causes.len() == known {
            diagnosis.causes.push(cause(None, None, format!("the promotion of {service} has not begun")));
        }
    }
}

fn describe_activity(instance: &v1::ServiceInstance) -> String {
    let activity = match instance.state() {
        InstanceState::Waiting | InstanceState::Claiming => "waits for its promotion",
        InstanceState::Starting => "is being promoted",
        InstanceState::Ready if instance.unattended => "keeps the role in maintenance",
        InstanceState::Ready => "is about to be demoted",
        InstanceState::Stopping => "is being demoted",
        InstanceState::Backoff | InstanceState::Failed => "has failed in its promoted role",
        InstanceState::Frozen | InstanceState::Unspecified => "is not promoted",
    };
    let reason = if instance.reason.is_empty() { String::new() } else { format!(": {}", instance.reason) };
    let tries = if instance.tries > 0 { format!(" (failed {})", times(instance.tries)) } else { String::new() };
    format!("{activity}{reason}{tries}")
}
