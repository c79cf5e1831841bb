//! Stops instances on this node. Dependents stop first, even without orders of the primary (U7). A *group* is a chain
//! of services placed `with` each other. A *runner* is an instance's parent process, a *name* is the lock of a single
//! instance, and a *duty* is the durable record that the instance may run on this node.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::iter::successors;

use super::Member;
use crate::{
    recovery::{
        effect::{Effect, FailureKind, Out, ProcessOrder, RecoveryUpdate},
        unit::{DesiredState, State, Unit},
    },
    types::{
        Duration, Instant, ServiceName, Slot,
        service::{Service, WithoutQuorum, stop_time},
    },
};

/// Reason for an instance that stops without quorum. It stays until the next orders.
pub(super) const NO_QUORUM: &str = "there is no quorum";
/// Time beyond the stop timeout after which a stop counts as failed.
pub(super) const STOP_MARGIN: Duration = Duration::from_secs(1);
/// That time for a role. A late demotion is no failure yet: the runner kills the replica, and then checks its role.
const DEMOTION_MARGIN: Duration = Duration::from_secs(5);
/// Time for which an agent stays after the last stop of a shutdown, so that clients see the result.
const SHUTDOWN_LINGER: Duration = Duration::from_secs(1);

impl Unit {
    /// Returns whether the dependencies of this instance should wait for its end.
    fn holds_dependencies(&self) -> bool {
        (self.is_up() || matches!(self.state, State::Stopping { .. })) && !self.keep_sent && !self.safety.is_stuck
    }
}

impl Member {
    fn dependents<'a>(&'a self, slot: &'a Slot) -> impl Iterator<Item = &'a Unit> {
        self.units.values().filter(|unit| {
            unit.holds_dependencies() && unit.service.dependencies().any(|dependency| *dependency == slot.service)
        })
    }

    /// Returns whether a dependent is stopping, or is going to stop because it requires the instance.
    fn awaits_dependents(&self, slot: &Slot) -> bool {
        let is_storage = self.units.get(slot).is_some_and(|unit| unit.service.is_storage());
        self.dependents(slot).any(|unit| {
            let follows = unit.service.placement.with.as_ref() == Some(&slot.service);
            !unit.is_up() || unit.service.requires.contains(&slot.service) || is_storage && follows
        })
    }

    /// Returns whether an instance is a promoted role with a service beside it that has yet to end (P3). The primary
    /// does not wait for one that has failed before, or whose start it has not heard of.
    pub(super) fn has_followers(&self, slot: &Slot) -> bool {
        slot.service.is_role()
            && self.dependents(slot).any(|unit| unit.service.placement.with.as_ref() == Some(&slot.service))
    }

    /// Returns the services before an instance in its group, by the definitions with which they run here.
    pub(super) fn earlier_in_group<'a>(&'a self, unit: &'a Unit) -> impl Iterator<Item = &'a ServiceName> {
        let earlier = |name: &&ServiceName| {
            self.units.values().find(|other| other.service.name == **name)?.service.placement.with.as_ref()
        };
        successors(unit.service.placement.with.as_ref(), earlier).take(self.units.len())
    }

    /// Returns whether a failed instance keeps running, because a later member of its group fails to stop. This needs
    /// the instance's name and quorum.
    fn is_pinned(&self, now: Instant, slot: &Slot) -> bool {
        let mut stuck =
            self.units.values().filter(|unit| unit.safety.is_stuck && !unit.service.safeguards.fence_on_stop_failure);
        !self.leaving
            && self.claims.token(slot).is_some()
            && self.units.get(slot).is_some_and(|unit| !self.is_right_expired(unit, now))
            && stuck.any(|unit| self.earlier_in_group(unit).any(|name| *name == slot.service))
    }

    /// Stops an instance that has lost its name, within its `loss_timeout`. A duty keeps other nodes from starting the
    /// instance, so with a duty it may also use the rest of its `grace` (U7). Its runner gets no further right, and so
    /// enforces that limit.
    pub(super) fn on_name_lost(&mut self, now: Instant, slot: &Slot, reason: &str, out: Out<'_>) {
        let has_dependents = self.dependents(slot).next().is_some();
        let unit_with_duty = self.units.get(slot).filter(|unit| unit.has_duty());
        let remaining = unit_with_duty.map_or(Duration::ZERO, |unit| self.deadline(unit).since(now));
        let Some(unit) = self.units.get_mut(slot).filter(|unit| !unit.keep_sent) else { return };
        self.dirty.insert(slot.clone());
        if unit.is_live() {
            // A runner names the cause of a failed stop only once, so do not overwrite it.
            if !unit.safety.is_stuck {
                unit.set_reason(reason);
            }
            let Service { loss_timeout, stop_timeout, .. } = *unit.service;
            let (timeout, delay) = ((loss_timeout + remaining).min(stop_timeout.max(loss_timeout)), unit.stop_delay());
            if has_dependents && unit.is_up() && !delay.is_zero() {
                (unit.state, unit.deferred_stop) =
                    (State::Stopping { failed: false }, Some((now + delay.max(remaining), timeout)));
            } else {
                self.stop(now, slot, timeout, false, out);
            }
        } else if matches!(unit.state, State::Claiming | State::Backoff(_)) {
            unit.state = State::Waiting;
        }
    }

    /// Stops an instance that has failed. All its processes must end before it starts again.
    pub(super) fn stop_failed(&mut self, now: Instant, slot: &Slot, reason: &str, out: Out<'_>) {
        if let Some(unit) = self.units.get_mut(slot) {
            unit.set_reason(reason);
        }
        self.stop_after_dependents(now, slot, true, out);
    }

    /// Stops an instance without an order. A ready instance first waits for the dependents that the primary is going to
    /// stop.
    pub(super) fn stop_after_dependents(&mut self, now: Instant, slot: &Slot, failed: bool, out: Out<'_>) {
        let delay = self.own_stop_time().filter(|_| self.awaits_dependents(slot) || self.is_pinned(now, slot));
        let Some(unit) = self.units.get_mut(slot) else { return };
        let timeout = unit.service.stop_timeout;
        match delay.filter(|_| unit.state == State::Ready) {
            Some(delay) => {
                (unit.state, unit.deferred_stop) = (State::Stopping { failed }, Some((now + delay, timeout)));
                self.dirty.insert(slot.clone());
            }
            None => self.stop(now, slot, timeout, failed, out),
        }
    }

    /// Stops or pauses the instances whose right to run has expired, and the instances whose dependents have ended.
    pub fn check_rights(&mut self, now: Instant, out: Out<'_>) {
        let must_stop = |(slot, unit): &(&Slot, &Unit)| match unit.deferred_stop {
            Some((until, _)) => (until <= now || !self.awaits_dependents(slot)) && !self.is_pinned(now, slot),
            None => {
                let lacks_quorum =
                    unit.needs_right() && !unit.is_inherited && self.right_end_of(unit) + unit.service.grace <= now;
                unit.is_up()
                    && (self.is_right_expired(unit, now)
                        || lacks_quorum && !self.dependents(slot).any(Unit::needs_right))
            }
        };
        let slots: Vec<Slot> = self.units.iter().filter(must_stop).map(|(slot, _)| slot.clone()).collect();
        for slot in slots {
            let is_lost_role =
                slot.service.is_role() && self.units.get(&slot).is_some_and(|unit| self.is_right_expired(unit, now));
            let Some(unit) = self.units.get_mut(&slot) else { continue };
            if let (Some((_, timeout)), State::Stopping { failed }) = (unit.deferred_stop, unit.state) {
                // The right may have expired during the wait, which leaves no time for an orderly demotion (P1).
                let timeout = if is_lost_role { timeout.min(unit.service.loss_timeout) } else { timeout };
                self.stop(now, &slot, timeout, failed, out);
                continue;
            }
            let has_ticket = self.leases.deadline(&unit.service).is_none_or(|deadline| deadline > now);
            unit.set_reason(if has_ticket { NO_QUORUM } else { "its ticket was not renewed" });
            if unit.service.without_quorum == WithoutQuorum::Freeze && unit.state == State::Ready {
                unit.state = State::Frozen;
                out.push(Effect::Order(ProcessOrder::Freeze { slot: slot.clone(), run: unit.run }));
                self.dirty.insert(slot);
            } else {
                let timeout = unit.service.loss_timeout;
                self.stop(now, &slot, timeout, false, out);
            }
        }
    }

    pub(super) fn stop(&mut self, now: Instant, slot: &Slot, timeout: Duration, failed: bool, out: Out<'_>) {
        let Some(unit) = self.units.get_mut(slot) else { return };
        let is_lost = is_ticket_lost(&unit.service, &self.lost_tickets);
        let timeout = if is_lost { self.leases.stop_time(now, &unit.service).min(timeout) } else { timeout };
        if unit.state == State::Stray && unit.safety.is_from_probe {
            out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::Stray, unit.report(slot, None))));
        }
        out.push(Effect::Order(if unit.state == State::Stray {
            self.last_run += 1;
            (unit.run, unit.is_adoption) = (self.last_run, false);
            let requires_fencing = self.orders.fenced_resources.contains(&slot.service);
            ProcessOrder::StopStray {
                slot: slot.clone(),
                run: unit.run,
                service: unit.service.clone(),
                requires_fencing,
            }
        } else {
            ProcessOrder::Stop { slot: slot.clone(), run: unit.run, timeout }
        }));
        (unit.state, unit.deferred_stop) = (State::Stopping { failed }, None);
        let margin = if slot.service.is_role() { DEMOTION_MARGIN } else { STOP_MARGIN };
        unit.stop_deadline.get_or_insert(now + timeout.max(unit.service.stop_timeout) + margin);
        self.dirty.insert(slot.clone());
    }

    /// Applies a longer `stop_timeout` from the current definition to live instances. The longer time may fix a failed
    /// stop.
    pub(super) fn extend_stops(&mut self, out: Out<'_>) {
        for (slot, unit) in self.units.iter_mut().filter(|(_, unit)| unit.is_live()) {
            let Some(&timeout) = self.orders.stop_timeouts.get(&slot.service) else { continue };
            // A resource agent without the `stop_timeout` key may have less time than stated, so send any other value.
            if timeout != unit.service.stop_timeout {
                out.push(Effect::Order(ProcessOrder::StopTimeout { slot: slot.clone(), run: unit.run, timeout }));
            }
            if timeout > unit.service.stop_timeout {
                Arc::make_mut(&mut unit.service).stop_timeout = timeout;
            }
        }
    }

    /// Shortens the stops of instances whose ticket was lost during the stop.
    pub(super) fn shorten_stops(&self, now: Instant, out: Out<'_>) {
        let must_shorten = |unit: &Unit| {
            matches!(unit.state, State::Stopping { .. }) && is_ticket_lost(&unit.service, &self.lost_tickets)
        };
        for (slot, unit) in self.units.iter().filter(|(_, unit)| must_shorten(unit)) {
            let (slot, timeout) = (slot.clone(), self.leases.stop_time(now, &unit.service));
            out.push(Effect::Order(ProcessOrder::Stop { slot, run: unit.run, timeout }));
        }
    }

    /// Sends each runner the instances that must end before its own instance if the agent is gone.
    pub(super) fn send_dependents(&mut self, out: Out<'_>) {
        let mut by_service: BTreeMap<ServiceName, Vec<Slot>> = BTreeMap::new();
        for (slot, unit) in self.units.iter().filter(|(_, unit)| unit.holds_dependencies() && unit.needs_right()) {
            unit.service
                .dependencies()
                .for_each(|dependency| by_service.entry(dependency.clone()).or_default().push(slot.clone()));
        }
        for (slot, unit) in &mut self.units {
            let dependents = by_service.get(&slot.service).cloned().unwrap_or_default();
            if unit.state == State::Ready && unit.dependents != dependents && !self.is_seat {
                unit.dependents.clone_from(&dependents);
                out.push(Effect::Order(ProcessOrder::Dependents { slot: slot.clone(), run: unit.run, dependents }));
            }
        }
    }

    /// Notes failed stops and the progress of a shutdown, and sends runners their dependents. Runs once a heartbeat.
    pub(super) fn check_stops(&mut self, now: Instant, out: Out<'_>) {
        let deferred =
            self.units.iter().filter(|(slot, unit)| unit.deferred_stop.is_some() && self.is_pinned(now, slot));
        let pinned: Vec<Slot> = deferred.map(|(slot, _)| slot.clone()).collect();
        for (slot, unit) in &mut self.units {
            if unit.stop_deadline.is_some_and(|deadline| deadline <= now)
                && !core::mem::replace(&mut unit.safety.is_stuck, true)
            {
                // A runner begins the stop by itself after a failed start, or after the end of its program.
                unit.safety.stops_after_failure = unit.state != State::Stopping { failed: false };
                self.needs_report = true;
                out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::Stop, unit.report(slot, None))));
            }
            if unit.retry_end.is_some_and(|end| end <= now) || pinned.contains(slot) {
                self.needs_report |= !core::mem::replace(&mut unit.late, true);
            }
        }
        self.send_dependents(out);
        if self.shutdown_busy_at.is_some() && self.leave_timeout().is_some() {
            self.shutdown_busy_at = Some(now);
        }
    }

    /// Stops the instances of a leaving node that has no primary to order it.
    pub fn stop_without_primary(&mut self, now: Instant, out: Out<'_>) {
        if !self.leaving {
            return;
        }
        (self.orders.stop_time, self.safety.shuts_down) = (Duration::ZERO, false);
        let barrier = self.units.values().filter(|unit| unit.holds_dependencies()).map(|unit| unit.service.level).max();
        let is_next = |(slot, unit): &(&Slot, &Unit)| {
            !self.is_seat && Some(unit.level) >= barrier && self.dependents(slot).next().is_none()
        };
        for slot in self.units.iter().filter(is_next).map(|(slot, _)| slot.clone()).collect::<Vec<_>>() {
            if let Some(unit) = self.units.get_mut(&slot).filter(|unit| !unit.keep_sent) {
                unit.desired = DesiredState::Stop;
                self.advance(now, &slot, out);
            }
        }
    }

    fn own_stop_time(&self) -> Option<Duration> {
        stop_time(
            self.units
                .values()
                .filter(|unit| {
                    unit.is_live() && !unit.keep_sent && (unit.state, unit.desired) != (State::Stray, DesiredState::Run)
                })
                .filter(|unit| !(self.leaving && unit.safety.is_stuck && unit.late))
                .map(|unit| (unit.level, &*unit.service)),
        )
    }

    /// Returns how long a departure may have to wait for services; none if it need not wait.
    pub fn leave_timeout(&self) -> Option<Duration> {
        let for_others = Some(self.orders.stop_time).filter(|time| !time.is_zero());
        // The margin lets a failed stop reach the cluster database before the node leaves.
        self.own_stop_time().max(for_others).map(|time| time + STOP_MARGIN * 2)
    }

    /// Returns the time at which the agent leaves, if the cluster shuts down. The time is postponed while services
    /// stop.
    pub fn shutdown_time(&self) -> Option<Instant> {
        self.shutdown_busy_at.map(|last| last + SHUTDOWN_LINGER)
    }
}

/// Returns whether the cluster has lost the ticket of a service, so that another site may run it soon.
fn is_ticket_lost(service: &Service, lost: &[ServiceName]) -> bool {
    service.ticket.as_ref().is_some_and(|ticket| lost.contains(ticket))
}
