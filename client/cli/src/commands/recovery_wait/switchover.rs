//! The course of a switchover, as a wait for recovery observes it.

use std::collections::{BTreeMap, BTreeSet};

use quorate::v1::{self, InstanceState};

use crate::formatting::escape;
use crate::service_status::{role_name, without_role};

/// A switchover that the leader has accepted.
#[derive(Debug)]
pub struct Switchover<'a> {
    pub(super) role: &'a str,
    /// The target.
    pub(super) node: &'a str,
    /// The tokens of the role before the switchover. Any other token belongs to a later promotion.
    former_tokens: Vec<v1::Token>,
    /// Whether no lag can make the switchover fail: it is forced, or the promotion of its target has begun.
    is_lag_accepted: bool,
    /// The scores of the target and of a better replica, in the last state before the outcome.
    lag: Option<String>,
    /// The services that depend on the role.
    dependents: BTreeSet<String>,
}

impl<'a> Switchover<'a> {
    /// Returns the switchover of a role to a node. `before` is the state before it.
    pub fn new(role: &'a str, node: &'a str, before: &v1::Recovery, is_forced: bool) -> Self {
        let former_tokens = promotions(before, role).filter_map(|instance| instance.token).collect();
        Self { role, node, former_tokens, is_lag_accepted: is_forced, lag: None, dependents: BTreeSet::new() }
    }

    /// Notes the dependents of the role. The wait ends with them, even if other services still start.
    pub(super) fn find_dependents(&mut self, services: &[v1::DefinedService]) {
        let mut dependents = BTreeMap::<&str, Vec<&str>>::new();
        for service in services.iter().filter_map(|defined| defined.service.as_ref()) {
            for name in service.requires.iter().chain(service.placement.iter().map(|placement| &placement.with)) {
                dependents.entry(name).or_default().push(&service.name);
            }
        }
        let mut pending = vec![self.role.to_owned()];
        while let Some(name) = pending.pop() {
            let next = dependents.remove(name.as_str()).unwrap_or_default();
            pending.extend(next.into_iter().flat_map(|service| [service.to_owned(), role_name(service)]));
            self.dependents.insert(name);
        }
    }

    /// Returns whether a service is the role, or depends on it.
    pub(super) fn affects(&self, service: &str) -> bool {
        service == self.role || self.dependents.contains(service)
    }

    /// Notes whether the target lags behind another unpromoted replica.
    pub(super) fn note_lag(&mut self, recovery: &v1::Recovery) {
        let (role, node) = (self.role, self.node);
        self.is_lag_accepted |= recovery
            .instances
            .iter()
            .any(|entry| entry.service == role && entry.node_name == node && entry.state() == InstanceState::Starting);
        let replicas = recovery.replicas.iter().filter(|entry| entry.service == without_role(role) && !entry.promoted);
        let own = replicas.clone().find(|replica| replica.node_name == node).and_then(|replica| replica.score);
        let best = replicas.filter_map(|replica| Some((replica.score?, &replica.node_name))).max();
        let lag = own.zip(best).filter(|(own, (best, _))| own < best && !self.is_lag_accepted);
        self.lag = lag.map(|(own, (best, other))| format!("its score was {own}, and that of {other} was {best}"));
    }

    /// Describes the outcome, if a later promotion has given the role to another node than the target.
    pub(super) fn failure(&self, recovery: &v1::Recovery) -> Option<String> {
        let (role, node) = (self.role, self.node);
        if recovery.instances.iter().any(|entry| entry.service == role && entry.node_name == node && entry.wanted) {
            return None;
        }
        let is_new = |entry: &&v1::ServiceInstance| entry.token.is_some_and(|new| !self.former_tokens.contains(&new));
        let winner = &promotions(recovery, role).find(is_new)?.node_name;
        let is_failure = |entry: &&v1::ServiceInstance| {
            without_role(&entry.service) == without_role(role)
                && entry.node_name == node
                && entry.state() == InstanceState::Failed
        };
        let cause = match (recovery.instances.iter().find(is_failure), &self.lag) {
            (Some(failure), _) => format!("which has failed: {}", failure.reason),
            (None, Some(lag)) => format!("which has not caught up: {lag}"),
            (None, None) => "because of a failure or a new epoch; see `quorate history --last 10`".to_owned(),
        };
        (winner != node).then(|| escape(&format!("{winner} was promoted instead of {node}, {cause}")))
    }
}

/// Returns the promoted instances of a role.
fn promotions<'r>(recovery: &'r v1::Recovery, role: &'r str) -> impl Iterator<Item = &'r v1::ServiceInstance> {
    recovery.instances.iter().filter(move |entry| entry.service == role && entry.state() == InstanceState::Ready)
}
