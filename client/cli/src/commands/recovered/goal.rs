//! The condition that ends a wait for recovery, and the reasons why it does not hold.

use std::collections::BTreeSet;

use quorate::v1::{self, InstanceState, RecoveryStage};

use crate::args::ScopeArgs;
use crate::standing::{failed_stop, has_unrecorded_end};
use crate::text::recovery as text;
use crate::words::{clean, count};

/// The conditions that end a wait, besides a complete recovery.
#[derive(Debug, Default)]
pub struct Goal<'a> {
    /// Minimum revision that recovery must use.
    revision: u64,
    /// The services that a decision concerns, if any. Their unwanted instances must have ended or failed.
    pub(super) decided: Option<Up<'a>>,
    /// A node that must have no instances left, except failed ones.
    empty: Option<&'a str>,
    /// An instance that must be ready on a given node.
    there: Option<(&'a str, u32, &'a str)>,
    /// The scope of a maintenance. Each ready instance in it must run on without its agent.
    pub(super) unattended: Option<&'a ScopeArgs>,
    /// The services with a ticket, which maintenance does not cover.
    pub(super) uncovered: Vec<String>,
    /// The services that the maintenance of a service covers.
    pub(super) group: Vec<String>,
    /// The services that ran before the decision. Recovery does not wait for the start of a service that has failed
    /// earlier.
    ran: Option<&'a BTreeSet<String>>,
    /// The services whose instances must all stop, permanently or for a restart.
    pub(super) stops: Vec<&'a str>,
    /// The services that must stay up.
    pub(super) up: Up<'a>,
}

/// A selection of services.
#[derive(Debug, Clone, Default)]
pub enum Up<'a> {
    /// No service.
    #[default]
    Nothing,
    /// The services with these names.
    These(Vec<&'a str>),
    /// All services that should run.
    All,
}

impl Up<'_> {
    pub(super) fn has(&self, service: &str) -> bool {
        match self {
            Self::Nothing => false,
            Self::These(names) => names.contains(&service),
            Self::All => true,
        }
    }
}

impl<'a> Goal<'a> {
    /// Returns the goal after a decision about services: recovery has its revision, and their unwanted instances have ended.
    pub fn after(revision: u64, about: Up<'a>) -> Self {
        Self { revision, decided: Some(about), ..Self::default() }
    }

    /// Adds the condition that no instance is left on a node.
    pub fn empty(self, node: &'a str) -> Self {
        Self { empty: Some(node), ..self }
    }

    /// Adds the condition that an instance is ready on a node.
    pub fn there(self, service: &'a str, instance: u32, node: &'a str) -> Self {
        Self { there: Some((service, instance, node)), ..self }
    }

    /// Adds the condition that none of these services is about to start.
    pub fn restarted(self, services: &'a BTreeSet<String>) -> Self {
        Self { ran: Some(services), ..self }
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
    pub fn up(self, up: Up<'a>) -> Self {
        Self { up, ..self }
    }

    /// Returns the maintenance that blocks the changes that this goal waits for.
    pub(super) fn held_by<'m>(&self, maintenance: &'m [v1::Maintenance]) -> Option<&'m v1::Maintenance> {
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

    /// Returns the states of the instances that must stay up; none while one of them may still start or fail.
    pub(super) fn decided<'r>(
        &self,
        recovery: &'r v1::Recovery,
    ) -> Option<Vec<(&'r v1::ServiceInstance, InstanceState)>> {
        let up = recovery.instances.iter().filter(|one| one.wanted && self.up.has(&one.service));
        up.map(|one| (one, one.state())).map(|(one, state)| (!is_open(state)).then_some((one, state))).collect()
    }

    /// Whether the decision concerns a service.
    fn is_affected(&self, service: &str) -> bool {
        self.decided.as_ref().is_some_and(|services| services.has(service))
    }

    /// Whether recovery is complete, and has taken the decision into account.
    fn is_recovered(&self, recovery: &v1::Recovery) -> bool {
        recovery.stage() == RecoveryStage::Recovered && recovery.revision >= self.revision
    }

    /// Whether an instance must end on its current node.
    fn must_end(&self, one: &v1::ServiceInstance) -> bool {
        self.is_affected(&one.service) && !one.wanted || self.empty == Some(one.node_name.as_str())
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
    pub(super) fn misses_a_service(&self, recovery: &v1::Recovery) -> bool {
        self.ran.is_some_and(|all| !all.is_subset(&ready_services(recovery)))
    }

    /// Describes the missing condition in a few words.
    pub(super) fn waits_for(&self, recovery: &v1::Recovery) -> String {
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

    /// Describes the outcome of a move, if recovery is complete and the instance is not on its target.
    pub(super) fn missed(&self, recovery: &v1::Recovery) -> Option<String> {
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

    /// Returns whether a dependent of a stopped service still runs. A finished task has no instance that would outlast
    /// the dependent.
    fn awaits_dependents(&self, recovery: &v1::Recovery) -> bool {
        let is_stopped = |name: &str| self.is_affected(name) && !self.up.has(name);
        let runs = |name: &str| {
            recovery.instances.iter().any(|one| one.service == name && !one.unattended && !has_failed(one))
        };
        recovery.blocked.iter().any(|one| is_stopped(&one.requires) && runs(&one.service))
    }

    /// Returns an instance that must end, and the lost node on which it may still run.
    fn unproven<'r>(&self, recovery: &'r v1::Recovery) -> Option<(&'r String, &'r v1::NodeFencing)> {
        let is_to_end = |service: &str| self.there.is_none() && !self.up.has(service) && self.is_affected(service);
        let lost = recovery.fencing.iter().filter(|node| node.stage() != v1::FenceStage::Member);
        lost.flat_map(|node| node.instances.iter().map(move |instance| (instance, node))).find(|(instance, node)| {
            self.empty == Some(&node.node_name) || instance.split('/').next().is_some_and(is_to_end)
        })
    }

    /// Returns the reason why waiting is futile: a proof needs an operator, or a rolling change has halted at an
    /// instance that keeps failing or fits no node.
    pub(super) fn halt(&self, recovery: &v1::Recovery) -> Option<String> {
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
            && self.is_recovered(recovery)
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
            && self.is_recovered(recovery)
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

    pub(super) fn is_reached(&self, recovery: &v1::Recovery) -> bool {
        let is_there = |&(service, index, node): &(&str, u32, &str)| {
            let found = |one: &v1::ServiceInstance| {
                one.service == service && one.instance == index && one.node_name == node && one.wanted
            };
            recovery.instances.iter().any(|one| found(one) && one.state() == InstanceState::Ready)
        };
        self.is_recovered(recovery)
            && !awaits_fencing(recovery, |name| self.up.has(name))
            && self.unproven(recovery).is_none()
            && !has_unrecorded_end(recovery)
            && !self.awaits_dependents(recovery)
            && !recovery.rollouts.iter().any(|one| self.up.has(&one.service))
            && !recovery.instances.iter().any(|one| self.is_kept_by(one))
            && self.there.as_ref().is_none_or(is_there)
    }
}

/// Returns whether a selected service waits for a fencing proof that needs no operator.
fn awaits_fencing(recovery: &v1::Recovery, selects: impl Fn(&str) -> bool) -> bool {
    let pending = recovery.fencing.iter().filter(|node| node.stage() == v1::FenceStage::Pending);
    pending.flat_map(|node| &node.instances).filter_map(|instance| instance.split('/').next()).any(selects)
}

/// Whether an instance state is transient.
fn is_open(state: InstanceState) -> bool {
    matches!(
        state,
        InstanceState::Claiming | InstanceState::Starting | InstanceState::Backoff | InstanceState::Stopping
    )
}

fn has_failed(one: &v1::ServiceInstance) -> bool {
    one.state() == InstanceState::Failed
}

/// Returns the services that have a ready instance.
pub(super) fn ready_services(recovery: &v1::Recovery) -> BTreeSet<String> {
    recovery.instances.iter().filter(|one| one.state() == InstanceState::Ready).map(|one| one.service.clone()).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn stands(stage: RecoveryStage, node: &str) -> v1::Recovery {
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
}
