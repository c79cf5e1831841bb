//! Elections: the steps of a promotion from the claim of the role's name to the start of its dependents.
//!
//! Scores that were taken while the former holder ran are outdated. So an election begins only when a candidate holds the
//! name, and notifies all replicas. The candidate wins if placement still chooses it afterwards. Each election allows one
//! attempt, because a resource agent may change the scores and fail on purpose.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use super::{Primary, switchover::SwitchoverCause};
use crate::{
    recovery::placement::of_service,
    types::{
        Duration, Instant, NodeName, ServiceName, Slot,
        service::{Service, Units},
    },
    wire::{Election, RoleOrders, UnitOrder, UnitState},
};

/// Time in which a candidate may catch up with a replica that has a higher score.
const CATCH_UP_TIME: Duration = Duration::from_secs(5);
/// Longest time for which dependents wait for the notifications after a promotion. A replica may need one of them, such
/// as an address, to finish its notification.
const MAX_NOTIFY_WAIT: Duration = Duration::from_secs(5);

/// An election that is under way.
#[derive(Clone, Hash, Debug)]
pub(super) struct RunningElection {
    pub(super) order: Election,
    /// The instance of the role.
    slot: Slot,
    /// The nodes whose replicas are notified.
    active: BTreeSet<NodeName>,
    /// The end of the candidate's time to catch up.
    catch_up_end: Instant,
    /// Whether that time is over, and the candidate still lags.
    pub(super) is_overdue: bool,
    /// Whether the candidate has lagged in an earlier election, which this one repeats.
    is_repeated: bool,
}

impl Primary {
    /// Ends the elections whose promotion has begun, and the switchovers that have had their attempt. Runs before placement.
    pub(super) fn end_elections(&mut self, now: Instant) {
        self.update_attempts();
        for (replicas, mut election) in core::mem::take(&mut self.roles.elections) {
            let candidate = self.replica(&replicas, &election.order.candidate);
            let is_used = candidate.is_some_and(|state| state.used_election == election.order.id);
            let is_valid = candidate.is_some_and(|state| state.is_candidate) && !is_used;
            election.is_overdue = !election.order.is_won
                && now >= election.catch_up_end
                && self.is_complete(&replicas, &election)
                && self.is_behind(&election);
            let switchover = self.roles.switchovers.get_mut(&election.slot);
            if let Some(switchover) = switchover.filter(|moving| moving.to == election.order.candidate) {
                switchover.is_tried |= is_used || election.is_overdue;
            }
            if election.is_overdue {
                self.fail_handover(&election.slot.service);
            }
            if is_valid {
                self.roles.elections.insert(replicas, election);
            }
        }
        self.resume_failed_handovers();
        self.update_suspensions();
        self.end_failed_handovers();
        self.end_switchovers();
    }

    pub(super) fn is_complete(&self, replicas: &ServiceName, election: &RunningElection) -> bool {
        let has_finished = |node| self.replica(replicas, node).is_some_and(|state| state.has_finished(&election.order));
        election.active.iter().all(has_finished)
    }

    /// Returns whether an unpromoted replica has more data than the candidate, and no operator has accepted that.
    pub(super) fn is_behind(&self, election: &RunningElection) -> bool {
        let Some((replicas, rules)) = self.service_of(&election.slot).and_then(|role| role.as_role()) else {
            return false;
        };
        let own = self.score(replicas, rules, &election.order.candidate);
        // The other holders of the role, present or planned, need not be caught up with.
        let is_holder =
            |node: &NodeName| of_service(&self.placement.units, &election.slot.service).any(|(_, at)| at == node);
        let mut others = election.active.iter().filter(|node| !is_holder(node));
        // A holder that has crashed, or was killed for a failed demotion, may return with its data.
        let may_return = |(node, score): &(NodeName, i64)| {
            Some(*score) > own
                && !election.active.contains(node)
                && of_service(&self.placement.units, replicas).any(|(_, at)| at == node)
        };
        let last_holder = self.roles.last_holders.get(&election.slot.service).cloned();
        let unknown_holder = || Some((self.failed_holder(replicas)?, i64::MAX));
        let has_better = others.any(|node| self.last_score(replicas, rules, node) > own)
            || last_holder.or_else(unknown_holder).as_ref().is_some_and(may_return);
        match self.roles.switchovers.get(&election.slot).map(|moving| moving.cause) {
            Some(SwitchoverCause::Force) => false,
            Some(SwitchoverCause::Follower) => has_better,
            Some(SwitchoverCause::Request) | None => rules.has_score_command && has_better,
        }
    }

    /// Begins and decides elections, and notes what dependents wait for. `ending` has the instances that must stop.
    pub(super) fn update_roles(&mut self, now: Instant, ending: &Units) {
        self.roles.next_check = None;
        let is_replica = |(slot, node): &&(Slot, NodeName)| self.replica(&slot.service, node).is_some();
        let ending: Units = ending.iter().filter(is_replica).cloned().collect();
        if ending != self.roles.ending {
            // Placement has used the earlier set.
            self.roles.ending = ending;
            self.roles.check_at(now);
        }
        let roles: Vec<_> =
            self.all_roles().map(|(role, replicas, rules)| (role.name.clone(), replicas.clone(), rules)).collect();
        self.update_catch_up_targets();
        self.update_sync_states(now);
        self.update_progress(now);
        let mut promotions = core::mem::take(&mut self.roles.promotions);
        self.roles.unannounced.clear();
        self.roles.last_holders.retain(|role, _| self.catalog.services.contains_key(role));
        for (role, replicas, rules) in roles {
            self.update_election(now, &role, &replicas);
            let promoted = self.promoted_nodes(&role);
            if let Some(node) = promoted.first()
                && let Some(score) = self.score(&replicas, rules, node)
            {
                self.roles.last_holders.insert(role.clone(), (node.clone(), score));
            }
            let known = promotions.remove(&role).filter(|(nodes, _)| *nodes == promoted);
            let until = known.map_or(now + MAX_NOTIFY_WAIT, |(_, until)| until);
            if now < until && !self.is_announced(&replicas, &promoted) {
                self.roles.unannounced.insert(role.clone());
                self.roles.check_at(until);
            }
            self.forget_failures(&role);
            self.follow_stranded_members(now, &role, &replicas, rules);
            self.roles.promotions.insert(role, (promoted, until));
        }
    }

    fn update_election(&mut self, now: Instant, role: &ServiceName, replicas: &ServiceName) {
        if self.roles.elections.get(replicas).is_some_and(|election| election.order.is_won) {
            return;
        }
        let (known, active) = (self.roles.elections.remove(replicas), self.active_nodes(replicas));
        let is_candidate = |(slot, node): &&(Slot, NodeName)| {
            self.unit(slot, node).is_some_and(|unit| unit.token.is_some() && !unit.state.is_live())
                && self.replica(replicas, node).is_some_and(|state| state.is_candidate)
                && active.contains(node)
        };
        let is_known = |(slot, node): &&(Slot, NodeName)| {
            known.as_ref().is_some_and(|election| election.slot == *slot && election.order.candidate == *node)
        };
        // Resource agents expect one promotion at a time.
        let is_busy = self.units_in(role, &[UnitState::Starting]).next().is_some();
        let candidates = of_service(&self.placement.units, role).filter(is_candidate).filter(|_| !is_busy);
        let Some(unit) = candidates.clone().find(is_known).or_else(|| candidates.clone().next()) else { return };
        let ((slot, candidate), is_known) = (unit.clone(), is_known(&unit));
        let (mut catch_up_end, mut is_repeated) = (now + CATCH_UP_TIME, false);
        let is_forced = self.forced_targets(role).any(|target| *target == candidate);
        if let Some(mut election) = known.filter(|election| is_known && election.order.is_forced == is_forced) {
            catch_up_end = election.catch_up_end;
            let is_complete = election.active == active && self.is_complete(replicas, &election);
            election.order.is_won = is_complete && (now >= catch_up_end || !self.is_behind(&election));
            if election.order.is_won || election.active == active && !is_complete {
                self.roles.elections.insert(replicas.clone(), election);
                return;
            }
            is_repeated = is_complete;
        }
        self.roles.election_count += 1;
        let (id, former) = ((self.epoch.0 << 32) + self.roles.election_count, &self.former_holders(replicas) & &active);
        let order = Election { id, candidate, former, is_won: false, is_forced };
        let election = RunningElection { order, slot, active, catch_up_end, is_overdue: false, is_repeated };
        self.roles.elections.insert(replicas.clone(), election);
    }

    /// Returns the roles whose promotion may have begun on a node without a report. They must not be withdrawn: the
    /// replica may have accepted writes. Without the permission to start, the node soon reports either outcome.
    pub(super) fn elected_roles<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a Slot> {
        let won = self.roles.elections.values().filter(|election| election.order.is_won);
        won.filter(move |election| election.order.candidate == *node).map(|election| &election.slot)
    }

    /// Returns whether the stop of a role, or of its replica, waits for a promotion. An abort would kill the replica.
    pub(super) fn awaits_promotion(&self, slot: &Slot, node: &NodeName) -> bool {
        let Some(service) = self.service_of(slot) else { return false };
        let role: &Service = service.role().map_or(service, |role| role);
        let Some((replicas, _)) = role.as_role() else { return false };
        self.units_in(&role.name, &[UnitState::Starting]).any(|(unit, at)| at == node && !unit.safety.is_stray)
            && self.has_ready_unit(replicas, node)
            && self.forced_targets(&role.name).all(|target| target == node)
            && !self.must_evacuate(&self.members[node])
            && !self.lacks_ticket(&role.name)
    }

    fn is_announced(&self, replicas: &ServiceName, promoted: &BTreeSet<NodeName>) -> bool {
        let active = self.active_nodes(replicas);
        let mut states = active.iter().filter_map(|node| self.replica(replicas, node));
        promoted.is_empty() || states.all(|state| !state.is_notifying && state.unannounced(promoted).is_empty())
    }

    /// Clears the failures of a role that is ready elsewhere. The next failover must not wait for their pauses.
    fn forget_failures(&mut self, role: &ServiceName) {
        let is_ready = |slot: &Slot| self.units_in(role, &[UnitState::Ready]).any(|(unit, _)| unit.slot == *slot);
        let failed = self.units_in(role, &[UnitState::Failed]).filter(|(unit, _)| is_ready(&unit.slot));
        let failed: Vec<_> = failed.map(|(unit, node)| (unit.slot.clone(), node.clone())).collect();
        self.restarts.extend(failed);
    }

    /// Returns whether a service requires a role whose replicas have yet to learn of its promotion.
    pub(super) fn awaits_notifications(&self, service: &Service) -> bool {
        service.requires.iter().any(|dependency| self.roles.unannounced.contains(dependency))
    }

    /// Returns the orders for the replicas among these instances.
    pub(super) fn role_orders(&self, units: &[UnitOrder]) -> BTreeMap<ServiceName, RoleOrders> {
        let has_role = |name: &&ServiceName| self.catalog.services.get(*name).is_some_and(|of| of.role().is_some());
        let orders = |name: &ServiceName| {
            let election = self.roles.elections.get(name);
            RoleOrders {
                active: election.map_or_else(|| self.active_nodes(name), |election| election.active.clone()),
                promoted: self.promoted_nodes(&name.role()),
                election: election.map(|RunningElection { order, .. }| Election {
                    is_won: order.is_won && self.is_election_recorded(name),
                    ..order.clone()
                }),
            }
        };
        units
            .iter()
            .map(|order| &order.slot.service)
            .filter(has_role)
            .map(|name| (name.clone(), orders(name)))
            .collect()
    }

    /// Returns the step of an election that the instance of a role waits for.
    pub(in crate::recovery) fn election_wait(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let (replicas, _) = self.service_of(slot)?.as_role()?;
        let election = self.roles.elections.get(replicas).filter(|election| election.order.candidate == *node)?;
        let may_lag = election.is_repeated || self.roles.switchovers.contains_key(slot);
        if !election.order.is_won && may_lag && self.is_behind(election) {
            return Some("it catches up with another replica".into());
        } else if election.order.is_won && !self.is_election_recorded(replicas) {
            return Some("the voters have yet to record its election".into());
        }
        let is_pending =
            |node: &&NodeName| self.replica(replicas, node).is_none_or(|of| !of.has_finished(&election.order));
        election.active.iter().find(is_pending).map(|other| alloc::format!("{other} has yet to prepare the promotion"))
    }
}
