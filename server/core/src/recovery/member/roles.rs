//! Promoted roles at a member. A *replica* is an instance of a service that has such a role. The role is an instance of
//! its own beside the replica: it claims its name, waits for an election, and starts with the promotion.
//!
//! The member notifies its replica before each promotion, and once after it. It also ends a role whose replica has
//! ended, and demotes a replica that has no role (P6).

use alloc::{collections::BTreeSet, vec::Vec};

use super::Member;
use crate::{
    recovery::{
        effect::{
            Effect, FailureKind, Notification, ObservedRole, Out, ProcessEvent, ProcessEventKind, ProcessOrder,
            RecoveryUpdate,
        },
        unit::{DesiredState, State, Unit},
    },
    types::{
        Instant, NodeName, ServiceName, Slot,
        service::{Count, Promotion, Service},
    },
    wire::{ReplicaReport, RoleOrders},
};

impl Member {
    fn units_of<'a>(&'a self, service: &ServiceName) -> impl Iterator<Item = (&'a Slot, &'a Unit)> + use<'a> {
        self.units.range(Slot::all_of(service))
    }

    fn live_unit(&self, service: &ServiceName) -> Option<(&Slot, &Unit)> {
        self.units_of(service).find(|(_, unit)| unit.is_live())
    }

    /// Prepares the start of any instance, and returns the promoted nodes that it must know. Returns none if it has to
    /// wait: a role for its election (P2), a replica for the end of the role that its last run had, and a service beside
    /// a role for its promotion (P3).
    pub(super) fn begin_replica_or_role(&mut self, slot: &Slot) -> Option<BTreeSet<NodeName>> {
        let service = self.units.get(slot)?.service.clone();
        // The role may have failed since the orders were sent.
        let is_ready = |role: &ServiceName| self.units_of(role).any(|(_, unit)| unit.state == State::Ready);
        if service.placement.with.as_ref().is_some_and(|with| with.is_role() && !is_ready(with)) {
            return None;
        }
        if let Some((replicas, _)) = service.as_role() {
            if self.live_unit(&slot.service).is_some() {
                return None;
            }
            let election = self.orders.roles.get(replicas)?.election.clone();
            let election = election.filter(|election| election.is_won && election.candidate == *self.name())?;
            let (slot, _) = self.live_unit(replicas).filter(|(_, unit)| unit.state == State::Ready)?;
            let replica = &mut self.units.get_mut(&slot.clone())?.replica;
            if !replica.has_finished(&election) || replica.used_election == election.id {
                return None;
            }
            (replica.used_election, replica.was_promoted) = (election.id, false);
        } else if let Some(role) = service.role() {
            // Two replicas on one node would share their data.
            if self.live_unit(&role.name).is_some()
                || self.live_unit(&slot.service).is_some_and(|(other, _)| other != slot)
            {
                return None;
            }
            let mut promoted = self.orders.roles.get(&slot.service)?.promoted.clone();
            promoted.remove(self.name());
            // A resource agent learns the promoted nodes in its `start`. A program is told when it is ready.
            let follows = Some(if is_program(&service) { BTreeSet::new() } else { promoted.clone() });
            let unit = self.units.get_mut(slot)?;
            unit.replica = ReplicaReport { follows, ..ReplicaReport::default() };
            if unit.tries == 0 {
                self.forget_failed_promotions(&role.name);
            }
            return Some(promoted);
        }
        Some(BTreeSet::new())
    }

    /// Clears the failures of a role after a planned start of its replica, which may have removed their cause.
    fn forget_failed_promotions(&mut self, role: &ServiceName) {
        for (slot, unit) in self.units.range_mut(Slot::all_of(role)).filter(|(_, unit)| unit.tries > 0) {
            (unit.tries, unit.late, unit.state) = (0, false, State::Waiting);
            unit.set_reason("");
            self.dirty.insert(slot.clone());
        }
    }

    /// Returns the text to append to the end of a replica whose role changes. The role may have killed it.
    pub(super) fn role_change_note(&self, slot: &Slot) -> Option<&'static str> {
        let (_, role) = self.live_unit(&self.units.get(slot)?.service.role()?.name)?;
        (role.state != State::Ready).then_some(", in a change of its role; a late promotion or demotion kills it")
    }

    /// Handles a score, the end of a notification, or a wrong role and its end.
    pub(super) fn on_replica_event(&mut self, now: Instant, event: &ProcessEvent, out: Out<'_>) {
        let ProcessEvent { slot, run, kind } = event;
        let Some(unit) = self.units.get_mut(slot).filter(|unit| unit.run == *run) else { return };
        match *kind {
            ProcessEventKind::Score(score) => {
                let orders = self.orders.roles.get(&slot.service).filter(|_| unit.replica.was_promoted);
                unit.replica.score = score;
                unit.replica.score_peers = unit.next_score_peers.drain(..).collect();
                unit.next_score_peers.extend(orders.into_iter().flat_map(|orders| &orders.active).cloned());
            }
            ProcessEventKind::Notified => unit.replica.is_notifying = false,
            ProcessEventKind::RoleCorrected => unit.replica.has_wrong_role = false,
            ProcessEventKind::WrongRole(role) if unit.is_up() && !unit.keep_sent => {
                // Somebody else has changed the role, so another replica may have more data.
                unit.replica.was_promoted &= role == ObservedRole::Failed;
                self.on_wrong_role(now, slot, role, out);
            }
            _ => {}
        }
    }

    fn on_wrong_role(&mut self, now: Instant, slot: &Slot, observed: ObservedRole, out: Out<'_>) {
        let role = self.live_unit(&slot.service.role()).map(|(slot, unit)| (slot.clone(), unit.state));
        let Some(unit) = self.units.get_mut(slot) else { return };
        match (observed, role) {
            (ObservedRole::Promoted, None) => {
                unit.replica.has_wrong_role = true;
                // A demoted program replicates from nobody, until it is told of the promoted nodes again.
                if is_program(&unit.service) {
                    unit.replica.follows = Some(BTreeSet::new());
                }
                out.push(Effect::Order(ProcessOrder::Demote { slot: slot.clone(), run: unit.run }));
                out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::WrongRole, unit.report(slot, None))));
            }
            (ObservedRole::Unpromoted, Some((role, State::Ready))) => {
                self.stop_failed(now, &role, "its instance is not promoted any more", out);
            }
            (ObservedRole::Failed, Some((role, State::Ready))) => {
                self.stop_failed(now, &role, "its instance has failed while it was promoted", out);
            }
            _ => {}
        }
    }

    /// Forgets which replicas were promoted last. Another one may be promoted under a grant that this node misses.
    pub(super) fn forget_promotions(&mut self) {
        self.units.values_mut().for_each(|unit| unit.replica.was_promoted = false);
    }

    /// Brings the replicas and their report up to date. Runs after each event.
    pub(super) fn update_replicas(&mut self, now: Instant, out: Out<'_>) {
        let units = self.units.iter().filter(|(_, unit)| unit.service.promotion != Promotion::None && unit.is_live());
        let slots: Vec<Slot> = units.map(|(slot, _)| slot.clone()).collect();
        for slot in &slots {
            if slot.service.is_role() {
                self.check_role(now, slot, out);
            } else {
                self.update_replica(now, slot, out);
            }
        }
        let replicas = slots.into_iter().filter(|slot| !slot.service.is_role());
        let reports = replicas.filter_map(|slot| Some((slot.service.clone(), self.units.get(&slot)?.replica.clone())));
        let reports = reports.collect();
        self.needs_report |= self.safety.replicas != reports;
        self.safety.replicas = reports;
    }

    /// Ends a role whose replica has ended. The replica may be back before the primary notices.
    fn check_role(&mut self, now: Instant, slot: &Slot, out: Out<'_>) {
        // An agent that starts adopts its instances one by one, and has no orders until it has them all.
        let is_supervised = |unit: &&Unit| unit.is_up() && !unit.keep_sent && unit.desired != DesiredState::Hold;
        let replicas = self.units.get(slot).filter(is_supervised).and_then(|unit| unit.service.as_role());
        if replicas.is_some_and(|(replicas, _)| self.live_unit(replicas).is_none()) {
            self.stop_after_dependents(now, slot, false, out);
        }
    }

    fn update_replica(&mut self, now: Instant, slot: &Slot, out: Out<'_>) {
        let role = slot.service.role();
        let is_candidate = self.units_of(&role).any(|(slot, unit)| self.awaits_election(now, slot, unit));
        let role_state = self.live_unit(&role).map(|(_, unit)| unit.state);
        let is_promoted = role_state == Some(State::Ready);
        let Some(unit) = self.units.get_mut(slot) else { return };
        unit.replica.is_candidate = is_candidate;
        let Some(orders) = self.orders.roles.get(&slot.service) else { return };
        // The other holders of a role are no successors.
        let has_vacancy = unit.service.role().is_some_and(
            |role| matches!(role.placement.count, Count::Exactly(count) if orders.promoted.len() < count as usize),
        );
        let is_replaced = !has_vacancy
            && !orders.promoted.contains(&self.safety.identity.name)
            && !unit.replica.unannounced(&orders.promoted).is_empty();
        unit.replica.was_promoted = is_promoted || unit.replica.was_promoted && !is_replaced;
        unit.replica.has_seen_holder |= orders.promoted.iter().any(|node| *node != self.safety.identity.name);
        // In maintenance a replica also outlasts a stop of all others.
        unit.replica.has_seen_holder &= !unit.keep_sent;
        if !unit.next_score_peers.iter().eq(&orders.active) {
            unit.next_score_peers.clear();
            unit.replica.score_peers.clear();
        }
        // A program may have followed a node that is demoted now, so it is told of those that remain.
        if is_program(&unit.service) {
            unit.replica
                .follows
                .iter_mut()
                .filter(|known| !known.is_subset(&orders.promoted))
                .for_each(BTreeSet::clear);
        }
        // A resource agent may wait for its link to a lost node, and the election would wait with it.
        if unit.replica.is_notifying
            && !is_program(&unit.service)
            && orders.election.is_some()
            && unit.announced_nodes.iter().any(|node| !orders.promoted.contains(node))
        {
            unit.announced_nodes.clear();
            out.push(Effect::Order(ProcessOrder::CancelNotification { slot: slot.clone(), run: unit.run }));
        }
        let is_active = unit.state == State::Ready && orders.active.contains(&self.safety.identity.name);
        // With several promoted replicas, one must not follow the others before its demotion.
        if is_active
            && !matches!(role_state, Some(State::Stopping { .. }))
            && !unit.keep_sent
            && let Some(notification) = next_notification(&mut unit.replica, orders)
        {
            unit.announced_nodes = notification.promote.iter().filter(|_| notification.is_done).cloned().collect();
            out.push(Effect::Order(ProcessOrder::Notify { slot: slot.clone(), run: unit.run, notification }));
        }
    }

    /// Returns whether a role could start but for its election. Its former holder has then certainly ended.
    fn awaits_election(&self, now: Instant, slot: &Slot, unit: &Unit) -> bool {
        let is_due = match unit.state {
            State::Waiting | State::Claiming => true,
            State::Backoff(due) => due <= now,
            _ => false,
        };
        is_due
            && self.live_unit(&slot.service).is_none()
            && unit.desired == DesiredState::Run
            && unit.may_start
            && self.claims.token(slot).is_some()
            && self.primary.as_ref().is_some_and(|(epoch, _)| *epoch == self.names_epoch)
            && (!unit.guard.needs_duty || unit.has_duty())
    }
}

/// Returns whether the replicas of a service are programs with commands. Otherwise they are resource agents.
fn is_program(replicas: &Service) -> bool {
    !replicas.safeguards.is_resource
}

/// Returns the notification that a replica needs next, and notes it. Resource agents reset their replication after a
/// promotion, so none is announced twice.
fn next_notification(replica: &mut ReplicaReport, orders: &RoleOrders) -> Option<Notification> {
    if replica.is_notifying {
        return None;
    }
    let known = replica.follows.get_or_insert_with(|| orders.promoted.clone());
    let (active, promote) = (orders.active.clone(), &orders.promoted - known);
    let notification = if promote.is_empty() {
        let election = orders.election.as_ref().filter(|election| election.id != replica.election)?;
        replica.election = election.id;
        let (promote, demote) = ([election.candidate.clone()].into(), election.former.clone());
        Notification {
            is_done: false,
            is_forced: election.is_forced,
            active,
            promote,
            demote,
            promoted: orders.promoted.clone(),
        }
    } else {
        let promoted = &orders.promoted - &promote;
        Notification { is_done: true, is_forced: false, active, promote, demote: BTreeSet::new(), promoted }
    };
    (replica.follows, replica.is_notifying) = (Some(orders.promoted.clone()), true);
    Some(notification)
}
