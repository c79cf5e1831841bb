//! Promoted roles at the primary: which replica may have a role. A *replica* is an instance of a service with such a
//! role. The role is placed like any service that requires the replicas, but on the node with the highest score.
//!
//! ```text
//!   dependents stop, demote, name released --> name claimed --> election --> promote --> notify --> dependents start
//!                                                   ^               |           |
//!                                                   +--another is better, or the promotion fails
//! ```
//!
//! `elections` has the steps from the claim on, `switchover` moves a working role, and `handover` brings it back.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};

use super::{
    Primary, attempts::Attempts, elections::RunningElection, handover::FailedHandover,
    handover_records::HandoverRecord, in_sync::InSyncSet, lag::LagTargets, resync::SyncStates, stalls::ProgressMap,
    switchover::RunningSwitchover,
};
use crate::{
    database::attributes::{Attribute, AttributeKey},
    recovery::{
        directive::DirectiveError,
        placement::{Eligibility, Obstacle, PlacementFacts, of_service},
        status::ReplicaStatus,
    },
    types::{
        Instant, NodeName, ServiceName, Slot,
        service::{RoleRules, Service, Units},
    },
    wire::{ReplicaReport, UnitReport, UnitState},
};

/// The primary's state for all roles.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Roles {
    /// The election of each service of replicas.
    pub(super) elections: BTreeMap<ServiceName, RunningElection>,
    /// Number of elections in this grant.
    pub(super) election_count: u64,
    /// The attempts to promote each service of replicas.
    pub(super) attempts: BTreeMap<ServiceName, Attempts>,
    pub(super) switchovers: BTreeMap<Slot, RunningSwitchover>,
    /// The last promoted node of each role, with its last score.
    pub(super) last_holders: BTreeMap<ServiceName, (NodeName, i64)>,
    /// For each service of replicas: its active nodes, and the score with which one of them has caught up.
    pub(super) catch_up_targets: BTreeMap<ServiceName, (BTreeSet<NodeName>, i64)>,
    pub(super) sync_states: SyncStates,
    pub(super) progress: ProgressMap,
    /// The in-sync replicas of each service. Their attribute may be on its way.
    pub(super) in_sync: BTreeMap<ServiceName, InSyncSet>,
    pub(super) lag_targets: LagTargets,
    /// The failed handover of each role.
    pub(super) failed_handovers: BTreeMap<ServiceName, FailedHandover>,
    /// The record of each role. Its attribute may be on its way.
    pub(super) handover_records: BTreeMap<ServiceName, Option<HandoverRecord>>,
    /// The roles whose best replica starts again despite a change, with its node.
    pub(super) suspensions: BTreeMap<ServiceName, NodeName>,
    /// The roles that have moved for their followers, each with the target and the end of its pause.
    pub(super) pauses: BTreeMap<Slot, (NodeName, Instant)>,
    /// The promoted nodes of each role, and the time until which its dependents wait for notifications.
    pub(super) promotions: BTreeMap<ServiceName, (BTreeSet<NodeName>, Instant)>,
    /// The roles whose dependents wait for notifications.
    pub(super) unannounced: BTreeSet<ServiceName>,
    /// The replicas that had to stop at the last evaluation.
    pub(super) ending: Units,
    /// The time of the next evaluation that no report will cause.
    pub(super) next_check: Option<Instant>,
    /// Whether replicas that do not run yet count as ready, as in the forecast for new definitions.
    pub(super) assumes_replicas: bool,
}

impl Roles {
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.next_check.is_some_and(|time| time <= now)
    }

    pub(super) fn check_at(&mut self, time: Instant) {
        self.next_check = Some(self.next_check.map_or(time, |earlier| earlier.min(time)));
    }
}

impl Primary {
    /// Returns all roles, each with the service of its replicas and its rules.
    pub(super) fn all_roles(&self) -> impl Iterator<Item = (&Arc<Service>, &ServiceName, RoleRules)> {
        self.order.iter().filter_map(|role| role.as_role().map(|(replicas, rules)| (role, replicas, rules)))
    }

    pub(super) fn replica(&self, service: &ServiceName, node: &NodeName) -> Option<&ReplicaReport> {
        self.safety_of(node)?.replicas.get(service)
    }

    /// Returns whether an instance is a role whose replica has ended.
    pub(in crate::recovery) fn lacks_replica(&self, slot: &Slot, node: &NodeName) -> bool {
        let role = self.service_of(slot).and_then(|role| role.as_role());
        role.is_some_and(|(replicas, _)| self.replica(replicas, node).is_none())
    }

    /// Returns the instances of a service in one of these states.
    pub(super) fn units_in<'a>(
        &'a self,
        service: &'a ServiceName,
        states: &'a [UnitState],
    ) -> impl Iterator<Item = (&'a UnitReport, &'a NodeName)> {
        let of_members = self.members.iter().flat_map(move |(node, member)| {
            member.units.range(Slot::all_of(service)).map(move |(_, unit)| (unit, node))
        });
        of_members.filter(|(unit, _)| states.contains(&unit.state))
    }

    /// Returns the nodes that have a role, including absent ones in maintenance.
    pub(super) fn promoted_nodes(&self, role: &ServiceName) -> BTreeSet<NodeName> {
        let unsupervised = of_service(&self.catalog.unsupervised, role).map(|(_, node)| node);
        let absent = unsupervised.filter(|node| !self.members.contains_key(*node));
        self.units_in(role, &[UnitState::Ready]).map(|(_, node)| node).chain(absent).cloned().collect()
    }

    /// Returns the nodes of the ready replicas that were promoted last, and are not any more.
    pub(super) fn former_holders(&self, replicas: &ServiceName) -> BTreeSet<NodeName> {
        let ready = self.units_in(replicas, &[UnitState::Ready]).map(|(_, node)| node);
        let holders = ready.filter(|node| self.replica(replicas, node).is_some_and(|state| state.was_promoted));
        &holders.cloned().collect::<BTreeSet<_>>() - &self.promoted_nodes(&replicas.role())
    }

    /// Returns whether a replica was promoted last. Its member forgets that in a transition, so the record counts too.
    pub(super) fn may_have_last_write(&self, replicas: &ServiceName, node: &NodeName) -> bool {
        let is_recorded = || self.recorded_holder(&replicas.role()).as_ref() == Some(node);
        self.replica(replicas, node).is_some_and(|state| state.was_promoted || is_recorded())
    }

    /// Returns the nodes whose replicas take part in elections. One that must stop takes part only to hand over its role.
    pub(super) fn active_nodes(&self, replicas: &ServiceName) -> BTreeSet<NodeName> {
        let is_active = |(unit, node): &(&UnitReport, &NodeName)| {
            let is_ending = self.roles.ending.contains(&(unit.slot.clone(), (*node).clone()));
            !unit.in_maintenance
                && self.replica(replicas, node).is_some()
                && (!is_ending || self.may_have_last_write(replicas, node))
        };
        self.units_in(replicas, &[UnitState::Ready]).filter(is_active).map(|(_, node)| node.clone()).collect()
    }

    /// Returns the number that tells the boots of a member's machine apart; none before its report.
    pub(in crate::recovery) fn machine_of(&self, node: &NodeName) -> Option<u64> {
        self.safety_of(node).map(|safety| safety.machine)
    }

    /// Returns the attributes that have not ended with a boot.
    pub(in crate::recovery) fn attributes(&self) -> impl Iterator<Item = (&AttributeKey, &Attribute)> {
        let machine = |key: &AttributeKey| self.machine_of(key.node.as_ref()?);
        self.catalog.attributes.iter().filter(move |(key, attribute)| attribute.is_valid(key, machine(key)))
    }

    /// Returns the score of a replica (P4).
    pub(super) fn score(&self, replicas: &ServiceName, rules: RoleRules, node: &NodeName) -> Option<i64> {
        if rules.has_score_command {
            self.replica(replicas, node)?.score
        } else {
            self.catalog.attributes.score(replicas, node, self.machine_of(node))
        }
    }

    /// Returns the score of a replica. While the command of the last holder fails, its last result counts.
    pub(super) fn last_score(&self, replicas: &ServiceName, rules: RoleRules, node: &NodeName) -> Option<i64> {
        let holder = || self.roles.last_holders.get(&replicas.role()).filter(|(holder, _)| holder == node);
        self.score(replicas, rules, node).or_else(|| holder().map(|(_, score)| *score))
    }

    /// Adds the switchovers, and the eligibility of each replica.
    pub(super) fn add_role_facts(&self, facts: &mut PlacementFacts) {
        facts.moves.extend(self.roles.switchovers.iter().map(|(slot, moving)| (slot.clone(), moving.to.clone())));
        self.add_handover_facts(facts);
        self.add_successor_facts(facts);
        self.add_suspension_facts(facts);
        self.add_data_facts(facts);
        self.add_attempt_facts(facts);
        for (role, replicas, rules) in self.all_roles() {
            let eligibility = self.eligibility(&role.name, replicas, rules).into_iter();
            facts.eligibility.extend(eligibility.map(|(node, fitness)| ((role.name.clone(), node), fitness)));
        }
    }

    pub(super) fn eligibility(
        &self,
        role: &ServiceName,
        replicas: &ServiceName,
        rules: RoleRules,
    ) -> BTreeMap<NodeName, Eligibility> {
        let score = |node: &NodeName| self.score(replicas, rules, node);
        let active = self.active_nodes(replicas);
        if self.roles.assumes_replicas && active.is_empty() && !self.is_live(role) {
            return self.members.keys().map(|node| (node.clone(), Eligibility::Score(0))).collect();
        }
        // A score command that fails, or prints a negative number, says nothing about the data of its replica.
        let is_comparable = |node: &NodeName| !rules.has_score_command || score(node) >= Some(0);
        let comparable = active.iter().filter(|node| is_comparable(node)).collect();
        let ready = self.count_with_data(replicas, &comparable);
        let is_forced = |node: &NodeName| self.forced_targets(role).any(|target| target == node);
        // A replica that was promoted last has all data by itself.
        let has_enough = ready >= rules.min_ready as usize || self.former_holders(replicas).iter().any(is_comparable);
        // An instance from before the service had a role may accept writes, and has no score.
        let mut live = self.units_in(replicas, &[UnitState::Starting, UnitState::Ready, UnitState::Stopping]);
        let outdated = live.find(|(unit, node)| unit.version != 0 && self.replica(replicas, node).is_none());
        let rival = self.rival_node(replicas);
        let best = self.awaited_node(role, replicas).or_else(|| self.retained_node(role).cloned());
        let best = self.missing_in_sync_node(replicas, &comparable).or(best);
        let placed = of_service(&self.placement.units, replicas).map(|(_, node)| node).collect();
        let missing_scores = self.missing_first_scores(replicas, rules, &placed, &comparable);
        let unreached = self.unreached_node(role).map(|node| (score(&node), node));
        let unreached = unreached.or_else(|| self.best_maintained_node(replicas, rules));
        let mut all = BTreeMap::new();
        let is_staying = |(unit, node): &(&UnitReport, &NodeName)| {
            active.contains(*node) && !self.roles.ending.contains(&(unit.slot.clone(), (*node).clone()))
        };
        for (_, node) in self.units_in(replicas, &[UnitState::Ready]).filter(is_staying) {
            let fitness = match score(node) {
                _ if let Some((_, other)) = outdated => Eligibility::Barred(Obstacle::OutdatedInstance(other.clone())),
                _ if let Some(other) = rival.filter(|_| !is_forced(node)) => {
                    Eligibility::Barred(Obstacle::WrongRole(other.clone()))
                }
                None => Eligibility::Barred(Obstacle::NoScore),
                Some(score @ ..0) => Eligibility::Barred(Obstacle::NegativeScore(score)),
                _ if let Some(best) = best.clone().filter(|best| best != node && !is_forced(node)) => {
                    Eligibility::Barred(Obstacle::Lag(best))
                }
                own if let Some((_, best)) = unreached.clone().filter(|(best, _)| own < *best && !is_forced(node)) => {
                    Eligibility::Barred(Obstacle::Lag(best))
                }
                _ if let Some(best) = self.better_in_sync_node(replicas, rules, node).filter(|_| !is_forced(node)) => {
                    Eligibility::Barred(Obstacle::Lag(best))
                }
                _ if let Some(obstacle) = missing_scores.clone().filter(|_| !is_forced(node)) => {
                    Eligibility::Barred(obstacle)
                }
                Some(score) if has_enough || is_forced(node) => Eligibility::Score(score),
                Some(_) => Eligibility::Barred(Obstacle::TooFewReplicas { ready, needed: rules.min_ready }),
            };
            all.insert(node.clone(), fitness);
        }
        // The order to promote may be on its way, so a won election counts as the role.
        // So does an incomplete one: its scores arrive one by one, and the newest would always seem the best.
        // While all replicas lag behind one that stops, a new candidate would only begin the time to catch up again.
        let is_far_ahead =
            |node: &NodeName| !all.contains_key(node) && all.keys().all(|other| score(other) < score(node));
        let is_kept = |election: &&RunningElection| {
            election.order.is_won
                || !self.is_complete(replicas, election)
                || !election.is_overdue && active.iter().any(is_far_ahead) && self.is_behind(election)
        };
        let election = self.roles.elections.get(replicas).filter(is_kept);
        let live = self.units_in(role, &[UnitState::Starting, UnitState::Ready]).map(|(_, node)| node);
        for node in live.chain(election.map(|election| &election.order.candidate)) {
            let negative = score(node).filter(|score| *score < 0).map(Obstacle::NegativeScore);
            all.insert(node.clone(), negative.map_or(Eligibility::Promoted, Eligibility::Barred));
        }
        all
    }

    /// Returns a node whose replica is stopping, and may be promoted without the role (P1): its demotion has failed, or
    /// only a probe has found it. An election does not wait for such a replica.
    fn rival_node<'a>(&'a self, replicas: &'a ServiceName) -> Option<&'a NodeName> {
        let may_be_promoted = |(unit, node): &(&UnitReport, &NodeName)| {
            self.replica(replicas, node).is_some_and(|state| state.has_wrong_role)
                || unit.safety.is_from_probe && unit.safety.is_stuck
        };
        self.units_in(replicas, &[UnitState::Stopping]).find(may_be_promoted).map(|(_, node)| node)
    }

    /// Returns the best replica in maintenance, unless the last holder has all data. It takes no part in elections, but
    /// would lose its data to a winner with less. Its score is not read, so it may have reached that of the last holder.
    fn best_maintained_node(&self, replicas: &ServiceName, rules: RoleRules) -> Option<(Option<i64>, NodeName)> {
        let maintained = self.units_in(replicas, &[UnitState::Ready]).filter(|(unit, _)| unit.in_maintenance);
        let (_, best) = maintained.max_by_key(|(_, node)| self.score(replicas, rules, node))?;
        let last = self.roles.last_holders.get(&replicas.role()).map(|(_, score)| *score);
        let is_vacant = self.promoted_nodes(&replicas.role()).is_empty();
        (rules.has_score_command && is_vacant && self.former_holders(replicas).iter().all(|node| node == best))
            .then(|| (self.score(replicas, rules, best).max(last), best.clone()))
    }

    /// Returns the reason why a role would stay vacant after a restart of its replica.
    pub(super) fn replica_shortage(&self, role: &ServiceName) -> Option<String> {
        let (replicas, RoleRules { min_ready, .. }) = self.catalog.services.get(role)?.as_role()?;
        // A new definition may repair a failed replica.
        let will_run = |(slot, node): &&(Slot, NodeName)| {
            self.unit(slot, node).is_none_or(|unit| unit.state.is_live() || unit.tries == 0 || !self.is_current(unit))
        };
        let count = of_service(&self.placement.units, replicas).filter(will_run).count();
        (count < min_ready as usize)
            .then(|| format!("promoted.min_ready needs {min_ready} instances, but the cluster has {count}"))
    }

    /// Refuses the restart of a service on the selected nodes, if it would end a role that could not return (U9).
    pub(in crate::recovery) fn check_roles_return(
        &self,
        service: &ServiceName,
        is_selected: impl Fn(&NodeName) -> bool,
    ) -> Result<(), DirectiveError> {
        for (role, replicas, _) in self.all_roles() {
            if self.promoted_nodes(&role.name).iter().any(&is_selected)
                && self.local_requirements(replicas).contains(service)
                && let Some(reason) = self.replica_shortage(&role.name)
            {
                return Err(DirectiveError::RoleObstacle(format!(
                    "{replicas} would have no primary after a restart: {reason}; bring a replica back first"
                )));
            }
        }
        Ok(())
    }

    /// Returns the status of all running replicas.
    pub(in crate::recovery) fn replica_statuses(&self) -> Vec<ReplicaStatus> {
        let mut all = Vec::new();
        for (role, replicas, rules) in self.all_roles() {
            let promoted = self.promoted_nodes(&role.name);
            let nodes = self.members.keys().filter(|node| self.replica(replicas, node).is_some());
            all.extend(nodes.map(|node| ReplicaStatus {
                service: replicas.clone(),
                node: node.clone(),
                is_promoted: promoted.contains(node),
                score: self.score(replicas, rules, node),
                is_stalled: self.roles.progress.get(&(replicas.clone(), node.clone())).is_some_and(|of| of.is_stalled),
                is_out_of_sync: !self.is_durably_in_sync(replicas, node),
            }));
        }
        all.sort_by(|a, b| a.service.cmp(&b.service));
        all
    }
}
