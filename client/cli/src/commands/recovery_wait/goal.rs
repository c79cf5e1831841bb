//! The condition that ends a wait for recovery, and the reasons why it does not hold.

use std::collections::BTreeSet;

use quorate::v1::{self, InstanceState, RecoveryStage};

use super::switchover::Switchover;
use crate::args::ScopeArgs;
use crate::formatting::{escape, plural};
use crate::service_status::{describe_failed_stop, describe_obstacles, has_unrecorded_end, is_role, without_role};
use crate::text::recovery as text;

/// The conditions that end a wait, besides a complete recovery.
#[derive(Debug, Default)]
pub struct RecoveryGoal<'a> {
    /// Minimum revision that recovery must use.
    revision: u64,
    /// The services that a decision concerns, if any. Their unwanted instances must have ended or failed.
    pub(super) decided: Option<ServiceSet<'a>>,
    /// A node that must have no instances left, except failed ones.
    drained: Option<&'a str>,
    /// An instance that must be ready on a given node. Without a number, any instance of the service will do.
    pub(super) target: Option<(&'a str, Option<u32>, &'a str)>,
    /// The switchover whose role is the target.
    pub(super) switchover: Option<Switchover<'a>>,
    /// The scope of a maintenance. Each ready instance in it must run on without its agent.
    pub(super) unattended: Option<&'a ScopeArgs>,
    /// The services with a ticket, which maintenance does not cover.
    pub(super) uncovered: Vec<String>,
    /// The services that the maintenance of a service covers, or that move with the target.
    pub(super) group: Vec<String>,
    /// The services that ran before the decision. Recovery does not wait for the start of a service that has failed
    /// earlier.
    ready_before: Option<&'a BTreeSet<String>>,
    /// The services whose instances must all stop, permanently or for a restart.
    pub(super) stops: Vec<&'a str>,
    /// The services that must stay up.
    pub(super) up: ServiceSet<'a>,
}

/// A selection of services.
#[derive(Debug, Clone, Default)]
pub enum ServiceSet<'a> {
    /// No service.
    #[default]
    Empty,
    /// The services with these names, and their roles.
    Named(Vec<&'a str>),
    /// All services that should run.
    All,
}

impl ServiceSet<'_> {
    pub(super) fn contains(&self, service: &str) -> bool {
        match self {
            Self::Empty => false,
            Self::Named(names) => names.contains(&service) || names.contains(&without_role(service)),
            Self::All => true,
        }
    }
}

impl<'a> RecoveryGoal<'a> {
    /// Returns the goal after a decision about services: recovery has its revision, and their unwanted instances have ended.
    pub fn after(revision: u64, services: ServiceSet<'a>) -> Self {
        Self { revision, decided: Some(services), ..Self::default() }
    }

    /// Adds the condition that no instance is left on a node.
    pub fn drained(self, node: &'a str) -> Self {
        Self { drained: Some(node), ..self }
    }

    /// Adds the condition that an instance is ready on a node.
    pub fn target(self, service: &'a str, instance: u32, node: &'a str) -> Self {
        Self { target: Some((service, Some(instance), node)), ..self }
    }

    /// Adds the condition that the target of a switchover has the role.
    pub fn promoted(self, switchover: Switchover<'a>) -> Self {
        Self { target: Some((switchover.role, None, switchover.node)), switchover: Some(switchover), ..self }
    }

    /// Adds the condition that none of these services is about to start.
    pub fn restarted(self, services: &'a BTreeSet<String>) -> Self {
        Self { ready_before: Some(services), ..self }
    }

    /// Adds the condition that all instances of these services have stopped once.
    pub fn stops(self, services: Vec<&'a str>) -> Self {
        Self { stops: services, ..self }
    }

    /// Returns the goal after the start of a maintenance: its instances run on without their agents.
    pub fn unattended(revision: u64, scope: &'a ScopeArgs) -> Self {
        Self { revision, unattended: Some(scope), ..Self::default() }
    }

    /// Adds the condition that these services have been stable for a while: up, or failing.
    pub fn up(self, up: ServiceSet<'a>) -> Self {
        Self { up, ..self }
    }

    /// Returns whether all services of the decision have a ticket. Maintenance does not cover them.
    pub(super) fn concerns_only_tickets(&self, services: &[v1::DefinedService]) -> bool {
        let has_ticket = |name: &str| {
            let mut all = services.iter().filter_map(|entry| entry.service.as_ref());
            all.any(|service| service.name == without_role(name) && !service.ticket.is_empty())
        };
        match (self.target, &self.decided) {
            (Some((name, ..)), _) => has_ticket(name),
            (_, Some(ServiceSet::Named(names))) => !names.is_empty() && names.iter().all(|name| has_ticket(name)),
            _ => false,
        }
    }

    /// Returns the maintenance that blocks the changes that this goal waits for.
    pub(super) fn blocked_by<'m>(&self, maintenance: &'m [v1::Maintenance]) -> Option<&'m v1::Maintenance> {
        let is_affected = |service: &str| {
            matches!(&self.up, ServiceSet::Named(names) if names.contains(&service))
                || self.target.is_some_and(|(name, ..)| without_role(name) == service)
        };
        let blocks = |entry: &&v1::Maintenance| match (entry.node_name.as_str(), entry.service.as_str()) {
            ("", "") => true,
            (node, "") => self.drained == Some(node),
            (_, service) => is_affected(service),
        };
        maintenance.iter().find(blocks)
    }

    /// Returns the states of the instances that must stay up; none while one of them may still start or fail.
    pub(super) fn decided<'r>(
        &self,
        recovery: &'r v1::Recovery,
    ) -> Option<Vec<(&'r v1::ServiceInstance, InstanceState)>> {
        let up = recovery.instances.iter().filter(|instance| instance.wanted && self.up.contains(&instance.service));
        up.map(|instance| (instance, instance.state()))
            .map(|(instance, state)| (!is_transient(state)).then_some((instance, state)))
            .collect()
    }

    /// Whether the decision concerns a service.
    fn is_affected(&self, service: &str) -> bool {
        self.decided.as_ref().is_some_and(|services| services.contains(service))
    }

    /// Whether recovery is complete, and has taken the decision into account.
    fn is_recovered(&self, recovery: &v1::Recovery) -> bool {
        recovery.stage() == RecoveryStage::Recovered && recovery.revision >= self.revision
    }

    /// Whether the role of a switchover and all its dependents are ready, while recovery waits for other services.
    fn are_dependents_ready(&self, recovery: &v1::Recovery) -> bool {
        let Some(switchover) = &self.switchover else { return false };
        let mut instances = recovery.instances.iter().filter(|entry| switchover.affects(&entry.service));
        recovery.stage() == RecoveryStage::Level
            && !self.has_missing_service(recovery)
            && instances.all(|entry| entry.wanted && entry.state() == InstanceState::Ready)
    }

    /// Whether an instance must end on its current node.
    fn must_end(&self, instance: &v1::ServiceInstance) -> bool {
        self.is_affected(&instance.service) && !instance.wanted || self.drained == Some(instance.node_name.as_str())
    }

    /// Whether the state of an instance keeps the goal from being reached: the instance has to start or to end, or still needs its agent.
    fn is_pending(&self, instance: &v1::ServiceInstance) -> bool {
        let needs_agent = instance.state() == InstanceState::Ready
            && !instance.unattended
            && !self.uncovered.iter().any(|name| name == without_role(&instance.service));
        let restarts = instance.wanted
            && matches!(instance.state(), InstanceState::Claiming | InstanceState::Starting | InstanceState::Backoff)
            && instance.tries > 0
            && self.switchover.as_ref().is_none_or(|switchover| switchover.affects(&instance.service))
            && self.ready_before.is_some_and(|services| services.contains(&instance.service));
        let is_target = |(_, _, node)| instance.node_name == node && self.group.contains(&instance.service);
        restarts
            || self.target.is_some_and(is_target) && instance.reason.starts_with("catches up")
            || self.must_end(instance) && !has_failed(instance)
            || needs_agent
                && self
                    .unattended
                    .is_some_and(|scope| scope.includes(instance) || self.group.contains(&instance.service))
    }

    /// Returns whether a service that ran before has no ready instance. It may be between two attempts.
    pub(super) fn has_missing_service(&self, recovery: &v1::Recovery) -> bool {
        self.ready_before.is_some_and(|services| !services.is_subset(&ready_services(recovery)))
    }

    /// Describes a promotion that may yet happen, although nothing is starting. A resource agent may set its score only
    /// in a later `monitor`, and the dependents of a role wait for its notifications.
    pub(super) fn expected_promotion(&self, recovery: &v1::Recovery) -> Option<String> {
        let is_needed = |name: &str| {
            let must_run = |name: &str| {
                self.up.contains(name) || self.ready_before.is_some_and(|services| services.contains(name))
            };
            must_run(name) || recovery.blocked.iter().any(|entry| entry.requires == name && must_run(&entry.service))
        };
        let needed = || recovery.instances.iter().filter(|entry| entry.wanted && is_needed(&entry.service));
        if recovery.replicas.is_empty() || needed().any(has_failed) {
            return None;
        }
        let has_replica = |role: &str| recovery.replicas.iter().any(|entry| entry.service == without_role(role));
        let mut roles = recovery.unplaced.iter().filter(|entry| is_role(&entry.service) && has_replica(&entry.service));
        if let Some(role) = roles.find(|entry| is_needed(&entry.service)) {
            let (service, obstacles) = (without_role(&role.service), describe_obstacles(role));
            return Some(escape(&format!("an instance of {service} that can be promoted ({obstacles})")));
        }
        needed().find(|entry| entry.state() == InstanceState::Waiting).map(|entry| text::instance_line(entry, None))
    }

    /// Describes the missing condition in a few words.
    pub(super) fn describe_wait(&self, recovery: &v1::Recovery) -> String {
        let more = |number: usize| if number > 0 { format!(" and {}", plural(number, "other")) } else { String::new() };
        if let [first, others @ ..] = recovery.waits.as_slice() {
            let stuck =
                recovery.failed_stops.first().map(|entry| format!("; {}", escape(&describe_failed_stop(entry))));
            return format!(
                "{}{}{}",
                crate::service_status::describe_wait(first),
                more(others.len()),
                stuck.unwrap_or_default()
            );
        }
        if let Some((instance, node)) = self.unfenced_instance(recovery) {
            return escape(&format!("a proof that {instance} has ended on {}", node.node_name));
        }
        let is_unsettled = |entry: &&v1::ServiceInstance| {
            let must_run =
                self.up.contains(&entry.service) || self.target.is_some_and(|(name, ..)| name == entry.service);
            self.is_pending(entry) || entry.wanted && must_run && is_transient(entry.state())
        };
        let mut unsettled = recovery.instances.iter().filter(is_unsettled);
        match unsettled.next() {
            Some(first) => format!("{}{}", text::instance_line(first, None), more(unsettled.count())),
            None if let Some(promotion) = self.expected_promotion(recovery) => promotion,
            None => recovery.failed_stops.first().map_or_else(
                || "the decision to take effect".to_owned(),
                |entry| format!("a stop: {}", escape(&describe_failed_stop(entry))),
            ),
        }
    }

    /// Describes the outcome of a move, if recovery is complete and the instance is not on its target.
    pub(super) fn failed_move(&self, recovery: &v1::Recovery) -> Option<String> {
        let (service, index, node) = self.target?;
        let is_target = |instance: &&v1::ServiceInstance| {
            instance.service == service && index.is_none_or(|index| instance.instance == index)
        };
        let instances = recovery.instances.iter().filter(is_target);
        // A switchover also waits for a replica that restarts.
        let is_involved =
            |instance| is_target(&instance) || index.is_none() && instance.service == without_role(service);
        let is_over = recovery.stage() == RecoveryStage::Recovered
            && !awaits_fencing(recovery, |name| name == service)
            && !recovery.instances.iter().any(|instance| is_involved(instance) && is_transient(instance.state()));
        // A role that has failed is on no node, even if it is still wanted there.
        let placed = instances.filter(|instance| instance.wanted && (index.is_some() || !has_failed(instance)));
        let nodes: Vec<_> = placed.map(|instance| instance.node_name.as_str()).collect();
        (is_over && !nodes.contains(&node)).then(|| {
            let name = without_role(service);
            let outcome = match (index, nodes.first()) {
                (Some(index), Some(other)) => format!("{name}/{index} has not stayed on {node}: it is on {other}"),
                (Some(index), None) => format!("{name}/{index} has not stayed on {node}: it runs nowhere"),
                (None, Some(_)) => format!("{name} is not promoted on {node}, but on {}", nodes.join(", ")),
                (None, None) => format!("{name} is not promoted on {node}, nor on any other node"),
            };
            escape(&format!("{outcome}; see `quorate service why {name}`"))
        })
    }

    /// Returns whether a dependent of a stopped service still runs. A finished task has no instance that would outlast
    /// the dependent.
    fn awaits_dependents(&self, recovery: &v1::Recovery) -> bool {
        let is_stopped = |name: &str| self.is_affected(name) && !self.up.contains(name);
        let is_running = |name: &str| {
            recovery.instances.iter().any(|entry| entry.service == name && !entry.unattended && !has_failed(entry))
        };
        recovery.blocked.iter().any(|entry| is_stopped(&entry.requires) && is_running(&entry.service))
    }

    /// Returns an instance that must end, and the lost node on which it may still run.
    fn unfenced_instance<'r>(&self, recovery: &'r v1::Recovery) -> Option<(&'r String, &'r v1::NodeFencing)> {
        let must_end = |service: &str| self.target.is_none() && !self.up.contains(service) && self.is_affected(service);
        let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
        lost.flat_map(|node| node.instances.iter().map(move |instance| (instance, node))).find(|(instance, node)| {
            self.drained == Some(&node.node_name) || instance.split('/').next().is_some_and(must_end)
        })
    }

    /// Returns the reason why waiting is futile: a proof needs an operator, or a rolling change has halted at an
    /// instance that keeps failing or fits no node.
    pub(super) fn stall_reason(&self, recovery: &v1::Recovery) -> Option<String> {
        if let Some((instance, node)) = self.unfenced_instance(recovery)
            && node.stage() == v1::FenceStage::Blocked
        {
            let name = &node.node_name;
            return Some(escape(&format!(
                "{instance} may still run on {name}, which is lost; see `quorate fence list`"
            )));
        }
        let mut unattended = recovery.instances.iter().filter(|entry| entry.unattended);
        if let Some(entry) = unattended.find(|entry| self.drained == Some(&entry.node_name))
            && self.is_recovered(recovery)
        {
            let (service, node) = (&entry.service, &entry.node_name);
            return Some(escape(&format!("{service} and its group stay on {node} until `quorate maintenance off`")));
        }
        let is_stuck = |entry: &&v1::ServiceInstance| {
            entry.wanted
                && entry.state() == InstanceState::Ready
                && self.drained == Some(&entry.node_name)
                && !entry.reason.is_empty()
        };
        if let Some(entry) = recovery.instances.iter().find(is_stuck)
            && self.is_recovered(recovery)
        {
            return Some(escape(&format!(
                "{} and its group stay on {}: {}",
                entry.service, entry.node_name, entry.reason
            )));
        }
        let is_final = |entry: &v1::Rollout| {
            let instances = || recovery.instances.iter().filter(|instance| instance.service == entry.service);
            let lacks_requirement = |instance: &v1::ServiceInstance| {
                instance.state() == InstanceState::Waiting
                    && recovery.instances.iter().any(|other| {
                        other.wanted && other.level < instance.level && other.state() == InstanceState::Failed
                    })
            };
            entry.halted
                && (instances().any(has_failed)
                    || instances().any(lacks_requirement)
                    || instances().all(|instance| !instance.wanted))
        };
        let is_relevant = |entry: &&v1::Rollout| {
            entry.halted
                && (self.up.contains(&entry.service)
                    || entry.queued_nodes.iter().any(|node| self.drained == Some(node)))
        };
        // A change also halts for the change of a dependent, and stays halted when its failed instance is gone.
        let is_settled = |instance: &v1::ServiceInstance| {
            instance.state() == InstanceState::Ready && instance.tries == 0
                || recovery.rollouts.iter().all(|entry| entry.service != instance.service)
        };
        if !recovery.rollouts.iter().any(is_final) && !recovery.instances.iter().all(is_settled) {
            return None;
        }
        let rollout = recovery
            .rollouts
            .iter()
            .filter(is_relevant)
            .max_by_key(|entry| is_final(entry))
            .filter(|_| recovery.revision >= self.revision)?;
        Some(escape(&format!(
            "{}; see `quorate service why {}`",
            crate::service_status::describe_rollout(rollout),
            rollout.service
        )))
    }

    pub(super) fn is_reached(&self, recovery: &v1::Recovery) -> bool {
        let is_on_target = |&(service, index, node): &(&str, Option<u32>, &str)| {
            let is_target = |entry: &v1::ServiceInstance| {
                entry.service == service
                    && index.is_none_or(|index| entry.instance == index)
                    && entry.node_name == node
                    && entry.wanted
            };
            recovery.instances.iter().any(|entry| is_target(entry) && entry.state() == InstanceState::Ready)
        };
        let is_complete = self.is_recovered(recovery)
            && !awaits_fencing(recovery, |name| self.up.contains(name))
            && self.unfenced_instance(recovery).is_none()
            && !has_unrecorded_end(recovery)
            && !self.awaits_dependents(recovery)
            && !recovery.rollouts.iter().any(|entry| self.up.contains(&entry.service))
            && !recovery.instances.iter().any(|entry| self.is_pending(entry));
        (is_complete || self.are_dependents_ready(recovery)) && self.target.as_ref().is_none_or(is_on_target)
    }
}

/// Returns whether a selected service waits for a fencing proof that needs no operator.
fn awaits_fencing(recovery: &v1::Recovery, selects: impl Fn(&str) -> bool) -> bool {
    let pending = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Pending);
    pending.flat_map(|node| &node.instances).filter_map(|instance| instance.split('/').next()).any(selects)
}

/// Whether an instance state is transient.
fn is_transient(state: InstanceState) -> bool {
    matches!(
        state,
        InstanceState::Claiming | InstanceState::Starting | InstanceState::Backoff | InstanceState::Stopping
    )
}

fn has_failed(instance: &v1::ServiceInstance) -> bool {
    instance.state() == InstanceState::Failed
}

/// Returns the services that have a ready instance.
pub fn ready_services(recovery: &v1::Recovery) -> BTreeSet<String> {
    recovery
        .instances
        .iter()
        .filter(|instance| instance.state() == InstanceState::Ready)
        .map(|instance| instance.service.clone())
        .collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn recovery_at(stage: RecoveryStage, node: &str) -> v1::Recovery {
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
    fn goal_is_reached_when_all_conditions_hold() {
        let recovered = recovery_at(RecoveryStage::Recovered, "n2");
        assert!(RecoveryGoal::default().is_reached(&recovered));
        assert!(!RecoveryGoal::default().is_reached(&recovery_at(RecoveryStage::Level, "n2")));
        assert!(RecoveryGoal { revision: 7, ..RecoveryGoal::default() }.is_reached(&recovered));
        assert!(!RecoveryGoal { revision: 8, ..RecoveryGoal::default() }.is_reached(&recovered));
        assert!(RecoveryGoal { drained: Some("n1"), ..RecoveryGoal::default() }.is_reached(&recovered));
        assert!(!RecoveryGoal { drained: Some("n2"), ..RecoveryGoal::default() }.is_reached(&recovered));
        assert!(
            RecoveryGoal { target: Some(("web", Some(1), "n2")), ..RecoveryGoal::default() }.is_reached(&recovered)
        );
        assert!(
            !RecoveryGoal { target: Some(("web", Some(1), "n3")), ..RecoveryGoal::default() }.is_reached(&recovered)
        );
        let mut ending = recovered;
        ending.instances[0].wanted = false;
        assert!(RecoveryGoal::default().is_reached(&ending));
        assert!(!RecoveryGoal::after(7, ServiceSet::All).is_reached(&ending));
        assert!(RecoveryGoal::after(7, ServiceSet::Named(vec!["db"])).is_reached(&ending), "that is about another one");
        ending.instances[0].state = InstanceState::Failed.into();
        assert!(RecoveryGoal::after(7, ServiceSet::All).is_reached(&ending));
    }

    #[test]
    fn move_names_an_instance_that_does_not_get_ready() {
        let mut recovery = recovery_at(RecoveryStage::Recovered, "n2");
        let instance = &mut recovery.instances[0];
        (instance.state, instance.reason) = (InstanceState::Starting.into(), "db has no score".to_owned());
        let wait = RecoveryGoal::default().target("web", 1, "n2").describe_wait(&recovery);
        assert_eq!(wait, "web/1 on n2: starting (db has no score)");
    }

    #[test]
    fn switchover_waits_only_for_the_dependents_of_its_role() {
        let service = |name: &str, requires: &str| v1::DefinedService {
            service: Some(v1::Service { name: name.into(), requires: vec![requires.into()], ..<_>::default() }),
            ..<_>::default()
        };
        let mut switchover = Switchover::new("db:promoted", "n2", &<_>::default(), false);
        switchover.find_dependents(&[service("vip", "db:promoted"), service("web", "vip"), service("reader", "db")]);
        let goal = RecoveryGoal::default().promoted(switchover);
        let is_reached = |starting: &str, node: &str| {
            let mut recovery = recovery_at(RecoveryStage::Level, node);
            let instance = |name: &str| {
                let state = if name == starting { InstanceState::Starting } else { InstanceState::Ready };
                v1::ServiceInstance { service: name.into(), state: state.into(), ..recovery.instances[0].clone() }
            };
            recovery.instances = ["db", "reader", "db:promoted", "vip", "web"].map(instance).into();
            goal.is_reached(&recovery)
        };
        assert!(is_reached("db", "n2") && is_reached("reader", "n2"));
        assert!(!is_reached("db:promoted", "n2") && !is_reached("vip", "n2") && !is_reached("web", "n2"));
        assert!(!is_reached("db", "n1"));
    }

    #[test]
    fn undone_move_ends_wait() {
        let goal = RecoveryGoal::default().target("web", 1, "n2");
        let text = goal.failed_move(&recovery_at(RecoveryStage::Recovered, "n3"));
        assert_eq!(text.as_deref(), Some("web/1 has not stayed on n2: it is on n3; see `quorate service why web`"));
        assert_eq!(goal.failed_move(&recovery_at(RecoveryStage::Level, "n3")), None, "it may be on its way");
        assert_eq!(goal.failed_move(&recovery_at(RecoveryStage::Recovered, "n2")), None);
        assert_eq!(RecoveryGoal::default().failed_move(&recovery_at(RecoveryStage::Recovered, "n3")), None);
        let mut ending = recovery_at(RecoveryStage::Recovered, "n3");
        (ending.instances[0].wanted, ending.instances[0].state) = (false, InstanceState::Stopping.into());
        assert_eq!(goal.failed_move(&ending), None, "it is slow to stop");
        ending.instances.clear();
        let stage = v1::FenceStage::Pending.into();
        ending.fencing.push(v1::NodeFencing { stage, instances: vec!["web/1".into()], ..<_>::default() });
        assert_eq!(goal.failed_move(&ending), None, "its node is being fenced");
    }

    #[test]
    fn u4_blocking_maintenance_is_detected() {
        let maintenance = |node: &str, service: &str| {
            [v1::Maintenance { node_name: node.to_owned(), service: service.to_owned(), reason: String::new() }]
        };
        let restart = RecoveryGoal::after(7, ServiceSet::All).up(ServiceSet::Named(vec!["web"]));
        assert!(restart.blocked_by(&maintenance("", "")).is_some());
        assert!(restart.blocked_by(&maintenance("", "web")).is_some());
        assert!(restart.blocked_by(&maintenance("", "db")).is_none());
        assert!(restart.blocked_by(&maintenance("n2", "")).is_none(), "it may run elsewhere");
        assert!(RecoveryGoal::after(7, ServiceSet::All).drained("n2").blocked_by(&maintenance("n2", "")).is_some());
    }

    #[test]
    fn maintenance_does_not_block_a_service_with_a_ticket() {
        let service = v1::Service { name: "db".into(), ticket: "shop".into(), ..<_>::default() };
        let services = [v1::DefinedService { service: Some(service), ..<_>::default() }];
        let goal = |names| RecoveryGoal::after(7, ServiceSet::Named(names));
        assert!(goal(vec!["db"]).concerns_only_tickets(&services));
        let switchover = Switchover::new("db:promoted", "n2", &<_>::default(), false);
        assert!(goal(vec![]).promoted(switchover).concerns_only_tickets(&services));
        assert!(!goal(vec!["db", "web"]).concerns_only_tickets(&services));
    }

    #[test]
    fn u4_only_ready_or_failed_instances_are_settled() {
        let goal = RecoveryGoal::after(7, ServiceSet::All).up(ServiceSet::Named(vec!["web"]));
        let mut recovery = recovery_at(RecoveryStage::Recovered, "n2");
        let mut decided = |state: InstanceState, wanted: bool| {
            (recovery.instances[0].state, recovery.instances[0].wanted) = (state.into(), wanted);
            goal.decided(&recovery).map(|decided| decided.len())
        };
        assert_eq!(decided(InstanceState::Ready, true), Some(1));
        assert_eq!(decided(InstanceState::Failed, true), Some(1));
        assert_eq!(decided(InstanceState::Backoff, true), None);
        assert_eq!(decided(InstanceState::Starting, true), None);
        assert_eq!(decided(InstanceState::Stopping, false), Some(0), "it is about to end there");
        recovery.instances[0].wanted = true;
        assert!(RecoveryGoal::after(7, ServiceSet::All).decided(&recovery).is_some(), "nobody asked for it");
    }
}
