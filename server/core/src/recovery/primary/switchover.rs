//! Switchovers: planned moves of a promoted role, for an operator or for a follower that cannot run on its node. The
//! target gets one attempt. After that the highest score decides again.

use alloc::{
    format,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};
use core::cmp::Reverse;

use super::{Outbox, Primary, forecast::placement_diff};
use crate::{
    recovery::{
        directive::{DirectiveError, Switchover},
        placement::{Eligibility, Obstacle, PlacementFacts, of_service, place},
        status::PlannedChange,
    },
    types::{
        Duration, Instant, NodeName, ServiceName, Slot,
        service::{RoleRules, Service, Units},
    },
    wire::UnitState,
};

/// Pause after a switchover for followers that has missed its target, or whose followers fail there too. Each one
/// interrupts the writes.
const FOLLOWER_PAUSE: Duration = Duration::from_secs(60);
/// Number of replicas, the best first, that are considered for such a switchover.
const MAX_TARGETS: usize = 3;

/// The expected course of a switchover.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SwitchoverPlan {
    /// The instance of the role.
    pub slot: Slot,
    /// The node that is demoted.
    pub from: Option<NodeName>,
    /// The node that is promoted.
    pub to: NodeName,
    /// The instances that move or restart.
    pub changes: Vec<PlannedChange>,
    /// Warnings, as text.
    pub warnings: Vec<String>,
}

/// The cause of a switchover, which decides what its target may lack.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum SwitchoverCause {
    /// A follower cannot run on the node. The target must have the highest score, even that of a resource agent.
    Follower,
    /// An operator asks for it.
    Request,
    /// An operator accepts the loss of writes.
    Force,
}

impl SwitchoverCause {
    const fn of(request: &Switchover) -> Self {
        if request.is_forced { Self::Force } else { Self::Request }
    }
}

/// A switchover that is under way.
#[derive(Clone, Hash, Debug)]
pub(super) struct RunningSwitchover {
    pub(super) to: NodeName,
    pub(super) cause: SwitchoverCause,
    /// Whether the target has begun its promotion, or has failed to catch up.
    pub(super) is_tried: bool,
}

impl Primary {
    /// Begins a switchover for an operator.
    pub fn switch_over(&mut self, now: Instant, request: &Switchover) -> Result<Outbox, DirectiveError> {
        let SwitchoverPlan { slot, from, to, .. } = self.plan_switchover(request)?;
        if from.as_ref() != Some(&to) {
            self.begin_switchover(slot, to, SwitchoverCause::of(request));
        }
        Ok(self.reconcile(now))
    }

    fn begin_switchover(&mut self, slot: Slot, to: NodeName, cause: SwitchoverCause) {
        if self.unit(&slot, &to).is_some_and(|unit| unit.state == UnitState::Failed) {
            self.restarts.insert((slot.clone(), to.clone()));
        }
        self.roles.failed_handovers.remove(&slot.service);
        self.roles.switchovers.insert(slot, RunningSwitchover { to, cause, is_tried: false });
    }

    /// Ends the switchovers that have had their attempt, or whose target cannot be promoted any more.
    pub(super) fn end_switchovers(&mut self) {
        let is_over = |(slot, moving): &(&Slot, &RunningSwitchover)| {
            let state = self.unit(slot, &moving.to).map(|unit| unit.state);
            !self.placement.units.contains(&((*slot).clone(), moving.to.clone()))
                && !self.awaits_restart(&slot.service)
                && !self.is_eligible(slot, &moving.to)
                || state == Some(UnitState::Ready)
                || moving.is_tried && state != Some(UnitState::Starting)
        };
        let over: Vec<Slot> = self.roles.switchovers.iter().filter(is_over).map(|(slot, _)| slot.clone()).collect();
        self.roles.switchovers.retain(|slot, _| !over.contains(slot));
    }

    /// Returns whether a role waits for the restart or the score of its last holder, as after a failed demotion.
    fn awaits_restart(&self, role: &ServiceName) -> bool {
        let Some((replicas, _)) = self.single_role_with_score(role) else { return false };
        self.awaited_node(role, replicas).is_some_and(|node| {
            self.roles.suspensions.contains_key(role) || self.active_nodes(replicas).contains(&node)
        })
    }

    /// Returns the nodes that an operator wants to have a role, even without all data.
    pub(super) fn forced_targets(&self, role: &ServiceName) -> impl Iterator<Item = &NodeName> {
        let all = self.roles.switchovers.range(Slot::all_of(role)).map(|(_, moving)| moving);
        all.filter(|moving| moving.cause == SwitchoverCause::Force).map(|moving| &moving.to)
    }

    fn is_eligible(&self, slot: &Slot, node: &NodeName) -> bool {
        let mut facts = self.facts();
        facts.moves.insert(slot.clone(), node.clone());
        place(&self.catalog, &self.levels, &facts).units.contains(&(slot.clone(), node.clone()))
    }

    /// Returns the plan of a switchover, or the reason why it cannot succeed (U9).
    pub(in crate::recovery) fn plan_switchover(&self, request: &Switchover) -> Result<SwitchoverPlan, DirectiveError> {
        let role = request.service.role();
        let found = self.catalog.services.get(&role).and_then(|role| role.as_role());
        let (replicas, rules) = found.ok_or(DirectiveError::Unknown)?;
        if self.members.values().any(|member| !member.has_reported) {
            return Err(DirectiveError::NotLeader);
        } else if !self.catalog.is_wanted(&role) {
            return Err(DirectiveError::Stopped);
        } else if request.from.iter().chain(&request.to).any(|node| !self.members.contains_key(node)) {
            return Err(DirectiveError::NotMember);
        }
        let holders: Vec<_> = self.units_in(&role, &[UnitState::Starting, UnitState::Ready]).collect();
        if let Some((unit, node)) = holders.iter().find(|(_, node)| request.to.as_ref() == Some(node)) {
            if holders.iter().any(|(_, other)| other != node && request.from.as_ref() == Some(other)) {
                return Err(refusal(format!("the instance on {node} is promoted already")));
            }
            let (slot, from, to) = (unit.slot.clone(), Some((*node).clone()), (*node).clone());
            return Ok(SwitchoverPlan { slot, from, to, changes: Vec::new(), warnings: Vec::new() });
        }
        let (slot, from) = match (&request.from, holders.as_slice()) {
            (None, []) => (Slot { service: role.clone(), index: 0 }, None),
            (None, [(unit, node)]) => (unit.slot.clone(), Some((*node).clone())),
            (None, _) => return Err(refusal("several instances are promoted: name the one to demote")),
            (Some(from), _) => match holders.iter().find(|(_, node)| *node == from) {
                Some((unit, _)) => (unit.slot.clone(), Some(from.clone())),
                None => return Err(refusal(format!("the instance on {from} is not promoted"))),
            },
        };
        if self.roles.switchovers.get(&slot).is_some_and(|moving| Some(&moving.to) != request.to.as_ref())
            && !self.awaits_restart(&role)
            && !(request.is_forced && self.members.keys().any(|node| self.role_delaying_fence(node) == Some(&role)))
        {
            return Err(refusal("another switchover is under way"));
        }
        let promoting = holders.iter().find(|(unit, _)| unit.slot == slot && unit.state == UnitState::Starting);
        if let Some((_, node)) = promoting.filter(|_| !request.is_forced) {
            return Err(refusal(format!("the instance on {node} is being promoted; --force kills it")));
        }
        let stuck = self.units_in(replicas, &[UnitState::Stopping]).find(|(unit, _)| unit.safety.is_stuck);
        if let Some((_, node)) = stuck.filter(|_| !request.is_forced) {
            return Err(refusal(format!("the instance on {node} fails to stop, and may accept writes")));
        }
        let lacks_score = |node: &&NodeName| {
            self.single_role_with_score(&role).is_some()
                && self.score(replicas, rules, node).is_none()
                && !request.is_forced
        };
        if let Some(node) = from.as_ref().filter(lacks_score) {
            return Err(refusal(format!(
                "the score command fails on {node}; --force accepts the loss of its last writes"
            )));
        }
        let targets = request.to.clone().map_or_else(|| self.best_targets(&role, replicas, rules), |to| [to].into());
        let mut first_error = None;
        for to in targets {
            match self.forecast_switchover(&slot, &to, SwitchoverCause::of(request)) {
                Ok(ref changes)
                    if !request.is_forced
                        && let Some(name) = self.stranded_follower(&slot, changes) =>
                {
                    first_error.get_or_insert_with(|| {
                        format!("{name} cannot run on {to}, and would move the role again: stop it first")
                    });
                }
                Ok(changes) => {
                    let warnings = self.switchover_warnings(replicas, rules, &to, request.is_forced, &changes);
                    return Ok(SwitchoverPlan { slot, from, to, changes, warnings });
                }
                Err(reason) => drop(first_error.get_or_insert(reason + &self.score_failure_note(replicas, rules, &to))),
            }
        }
        let is_maintained = self.units_in(replicas, &[UnitState::Ready]).any(|(unit, _)| unit.in_maintenance);
        let reason = if is_maintained {
            "the other instances are in maintenance, or not ready".into()
        } else if let Some(ticket) = self.missing_ticket(replicas) {
            Obstacle::Ticket(ticket.clone()).to_string()
        } else {
            "no other instance is ready".into()
        };
        Err(refusal(first_error.unwrap_or(reason)))
    }

    /// Returns the reason why a ready replica has no score, in parentheses; empty if it has a score, or gives no reason.
    fn score_failure_note(&self, replicas: &ServiceName, rules: RoleRules, node: &NodeName) -> String {
        let ready = self.units_in(replicas, &[UnitState::Ready]).find(|(_, at)| *at == node);
        let failing = ready.filter(|(unit, _)| !unit.reason.is_empty() && self.score(replicas, rules, node).is_none());
        failing.map(|(unit, _)| format!(" ({})", unit.reason)).unwrap_or_default()
    }

    /// Returns a ready member of a role's group that would run nowhere after these changes.
    fn stranded_follower<'a>(&self, role: &Slot, changes: &'a [PlannedChange]) -> Option<&'a ServiceName> {
        let follows = |name: &&ServiceName| {
            let service = self.catalog.services.get(*name).filter(|service| service.is_single());
            service
                .and_then(|service| self.catalog.first_member(service))
                .is_some_and(|first| first.name == role.service)
                && self.ready_node(name).is_some()
        };
        changes.iter().filter(|change| change.to.is_none()).map(|change| &change.slot.service).find(follows)
    }

    /// Returns the nodes of the unpromoted replicas, the highest score first.
    fn best_targets(&self, role: &ServiceName, replicas: &ServiceName, rules: RoleRules) -> Vec<NodeName> {
        let preferred = self.catalog.services.get(role).map(|role| role.placement.preferred.as_slice());
        let rank = |node: &NodeName| preferred.and_then(|all| all.iter().position(|other| other == node));
        let all = self.eligibility(role, replicas, rules).into_iter();
        let mut nodes: Vec<_> = all.filter(|(_, of)| *of != Eligibility::Promoted).map(|(node, _)| node).collect();
        nodes.sort_by_key(|node| (Reverse(self.score(replicas, rules, node)), rank(node).unwrap_or(usize::MAX)));
        nodes
    }

    fn forecast_switchover(
        &self,
        slot: &Slot,
        to: &NodeName,
        cause: SwitchoverCause,
    ) -> Result<Vec<PlannedChange>, String> {
        let mut simulated = self.clone();
        simulated.begin_switchover(slot.clone(), to.clone(), cause);
        simulated.update_placement();
        // The move may leave a follower of another role without a node.
        for (role, replicas, rules) in self.all_roles().filter(|(role, ..)| role.name != slot.service) {
            simulated.follow_stranded_members(self.started_at, &role.name, replicas, rules);
        }
        simulated.update_placement();
        if simulated.placement.units.contains(&(slot.clone(), to.clone())) {
            // An earlier move of the role may not have taken effect.
            let holders = self.reported_units().filter(|(unit, node)| {
                unit.slot == *slot
                    && unit.state.is_live()
                    && !self.placement.units.contains(&(slot.clone(), (*node).clone()))
            });
            let current =
                self.undo_pending_moves(self.placement.clone(), &holders.map(|(_, node)| node.clone()).collect());
            let mut changes = placement_diff(&current, &simulated.placement, &self.catalog);
            changes.extend(simulated.forecast_restarts(false));
            return Ok(changes);
        }
        // Place again with the role barred from all other nodes, to learn the obstacle on this one.
        let mut facts = simulated.facts();
        facts.eligibility.retain(|(role, node), _| *role != slot.service || node == to);
        let placement = place(&self.catalog, &self.levels, &facts);
        let obstacles = placement.unplaced.get(slot).map(AsRef::as_ref).unwrap_or_default();
        let found = obstacles.iter().find(|(node, _)| node == to).or(obstacles.first());
        Err(match found {
            Some((node, obstacle)) if node == to => format!("{to} cannot be promoted: {obstacle}"),
            Some((node, obstacle)) => format!("{slot} cannot leave {node}: {obstacle}"),
            None => format!("{slot} cannot move while it, its node or a service beside it is in maintenance"),
        })
    }

    fn switchover_warnings(
        &self,
        replicas: &ServiceName,
        rules: RoleRules,
        to: &NodeName,
        is_forced: bool,
        changes: &[PlannedChange],
    ) -> Vec<String> {
        let others = &self.active_nodes(replicas) - &self.promoted_nodes(&replicas.role());
        let own = self.score(replicas, rules, to).unwrap_or_default();
        let best = others.iter().filter_map(|node| Some((self.score(replicas, rules, node)?, node))).max();
        let lag = best
            .filter(|(score, _)| *score > own)
            .map(|(score, node)| format!("{to} has the score {own}, and {node} has {score}"));
        let gap = self.is_out_of_sync(replicas, to).then(|| format!("{to} is out of sync"));
        let result = match (rules.has_score_command, is_forced) {
            (true, false) => "unless it catches up, the highest score wins",
            _ => "writes that it lacks may be lost",
        };
        let lag = lag.or(gap).map(|cause| format!("{cause}: {result}"));
        let stopped = changes.iter().filter(|change| change.to.is_none());
        let stopped = stopped.map(|change| format!("{} will run nowhere", change.slot));
        let stays = |service: &&Arc<Service>| {
            service.placement.apart.contains(&replicas.role())
                && self.catalog.is_maintained(&service.name, to)
                && self.has_ready_unit(&service.name, to)
        };
        let rivals = self.order.iter().filter(stays).map(|rival| {
            format!("{} must run apart from the role, but stays on {to} until its maintenance ends", rival.name)
        });
        lag.into_iter().chain(stopped).chain(rivals).collect()
    }

    /// Moves a role away from a node on which a later member of its group cannot run, if another node suits it (U6).
    pub(super) fn follow_stranded_members(
        &mut self,
        now: Instant,
        role: &ServiceName,
        replicas: &ServiceName,
        rules: RoleRules,
    ) {
        self.roles.pauses.retain(|_, (_, until)| *until > now);
        self.roles.pauses.clone().into_values().for_each(|(_, until)| self.roles.check_at(until));
        let Some(facts) = &self.placement_facts else { return };
        let is_stranded = |facts: &PlacementFacts, units: &Units, name: &ServiceName, node: &NodeName| {
            facts.failed.contains_key(&(name.clone(), node.clone()))
                || of_service(units, name).all(|(_, at)| at != node)
        };
        let is_free = |slot: &Slot, node: &NodeName| {
            let has_failure =
                || facts.failed.keys().any(|(name, at)| at == node && self.catalog.is_same_or_later_member(name, role));
            self.roles.pauses.get(slot).is_none_or(|(target, _)| target == node && !has_failure())
                && !self.roles.switchovers.contains_key(slot)
        };
        let holders = of_service(&self.placement.units, role).filter(|(slot, node)| self.is_ready(slot, node));
        let found = holders.filter(|(slot, node)| slot.index == 0 && is_free(slot, node)).find_map(|(slot, node)| {
            let members = self.order.iter().filter(|service| {
                // A task that nothing requires is not worth an interruption of the writes.
                service.is_single()
                    && (!service.task || self.order.iter().any(|other| other.requires.contains(&service.name)))
                    && self.catalog.is_wanted(&service.name)
                    && !self.blocked.contains_key(&service.name)
                    && self.catalog.first_member(service).is_some_and(|first| first.name == *role)
            });
            let count = |facts: &PlacementFacts, units: &Units, node: &NodeName| {
                members.clone().filter(|member| is_stranded(facts, units, &member.name, node)).count()
            };
            let stranded = Some(count(facts, &self.placement.units, node)).filter(|count| *count > 0)?;
            let suits = |to: &NodeName| {
                let mut facts = facts.clone();
                facts.moves.insert(slot.clone(), to.clone());
                let units = place(&self.catalog, &self.levels, &facts).units;
                units.contains(&(slot.clone(), to.clone())) && count(&facts, &units, to) < stranded
            };
            let to = self.best_targets(role, replicas, rules).into_iter().take(MAX_TARGETS).find(suits)?;
            Some((slot.clone(), to))
        });
        if let Some((slot, to)) = found {
            self.roles.pauses.insert(slot.clone(), (to.clone(), now + FOLLOWER_PAUSE));
            self.begin_switchover(slot, to, SwitchoverCause::Follower);
            self.roles.check_at(now);
        }
    }
}

fn refusal(reason: impl Into<String>) -> DirectiveError {
    DirectiveError::RoleObstacle(reason.into())
}
