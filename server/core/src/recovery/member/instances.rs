//! Lifecycle of the instances on this node: a member starts, stops, freezes and monitors them, as ordered. A *unit* is
//! one such instance, its *runner* is its parent process, and its *name* is the lock that keeps it single. The *right
//! to act* is this node's quorum lease. On a site's *seat* in the cluster above, each instance is a *ticket*.

use alloc::vec::Vec;

use super::{Member, stops::STOP_MARGIN};
use crate::{
    recovery::{
        effect::{Effect, FailureKind, Out, ProcessEvent, ProcessEventKind, ProcessOrder, RecoveryUpdate},
        unit::{DesiredState, State, Unit},
    },
    types::{Duration, Instant, Slot, service::WithoutQuorum},
    wire::Stage,
};

/// Time for which a node remembers the failure of an instance that runs elsewhere. Only afterwards may the instance
/// return for a preference.
const FAILURE_RETENTION: Duration = Duration::from_secs(600);
/// Longest time for which a leaving node repeats a failed stop, before it stops the earlier members of the group.
const MAX_RETRY_TIME: Duration = Duration::from_secs(30);
/// Maximum number of further reasons, after the first, that the history gets for one failed stop.
const MAX_LATER_REASONS: u8 = 3;

impl Unit {
    /// Whether the instance may run only with the right to act.
    pub(super) fn needs_right(&self) -> bool {
        self.service.without_quorum != WithoutQuorum::CarryOn && !self.keep_sent
    }
}

impl Member {
    /// Whether an instance has lost its right to run.
    pub(super) fn is_right_expired(&self, unit: &Unit, now: Instant) -> bool {
        unit.needs_right() && !unit.is_inherited && self.deadline(unit) <= now
    }

    /// Returns when an instance must begin to stop, unless its right to act and its ticket are renewed.
    pub(super) fn deadline(&self, unit: &Unit) -> Instant {
        let by_quorum = self.right_end_of(unit) + unit.service.grace + unit.stop_delay();
        self.leases.deadline(&unit.service).map_or(by_quorum, |by_ticket| by_ticket.min(by_quorum))
    }

    /// Whether an instance has the right to start, or to continue after a pause.
    fn may_begin(&self, unit: &Unit, now: Instant) -> bool {
        self.right_end_of(unit) > now && self.leases.latest_start(&unit.service).is_none_or(|last| last > now)
    }

    pub(super) fn right_end_of(&self, unit: &Unit) -> Instant {
        if unit.service.is_exclusive() { self.named_right_end } else { self.right_end }
    }

    /// Handles an event of an instance's processes. Events of earlier runs are ignored.
    pub fn on_process_event(&mut self, now: Instant, event: ProcessEvent, out: Out<'_>) {
        let ProcessEvent { slot, run, kind } = event;
        match kind {
            ProcessEventKind::Adopted { service, generation, level, ready, in_maintenance } => {
                let unit = Unit {
                    keep: in_maintenance,
                    keep_sent: in_maintenance,
                    unattended: in_maintenance,
                    ..Unit::new(service, generation, level)
                };
                self.on_adopted(now, slot, run, unit, ready, out);
            }
            ProcessEventKind::Leftover { service, level } => {
                self.on_leftover(now, slot, Unit { run, ..Unit::new(service, 0, level) })
            }
            ProcessEventKind::Probe(result) => self.on_probe(now, slot, result, out),
            ProcessEventKind::ProbeOutdated => self.probe_again(&slot.service, out),
            ProcessEventKind::ProbeFailed(reason) => self.on_probe_failure(slot, reason, out),
            kind @ (ProcessEventKind::Score(_)
            | ProcessEventKind::Notified
            | ProcessEventKind::WrongRole(_)
            | ProcessEventKind::RoleCorrected) => {
                self.on_replica_event(now, &ProcessEvent { slot, run, kind }, out);
            }
            mut kind => {
                if let ProcessEventKind::Exited(reason) = &mut kind {
                    reason.extend(self.role_change_note(&slot));
                }
                let has_ended = matches!(kind, ProcessEventKind::Exited(_) | ProcessEventKind::RightExpired);
                self.on_run_event(now, ProcessEvent { slot, run, kind }, out);
                if has_ended {
                    self.check_rights(now, out);
                }
            }
        }
    }

    fn on_run_event(&mut self, now: Instant, ProcessEvent { slot, run, kind }: ProcessEvent, out: Out<'_>) {
        let is_expired =
            self.units.get(&slot).is_some_and(|unit| unit.is_inherited || self.is_right_expired(unit, now));
        let Some(unit) = self.units.get_mut(&slot).filter(|unit| unit.run == run) else { return };
        if !matches!(kind, ProcessEventKind::HealthPending(_)) {
            self.dirty.insert(slot.clone());
        }
        let (kind, is_unfit) = match kind {
            ProcessEventKind::CannotRun(reason) => (ProcessEventKind::Exited(reason), true),
            kind => (kind, false),
        };
        if matches!(kind, ProcessEventKind::Exited(_) | ProcessEventKind::RightExpired) {
            (unit.unattended, unit.is_inherited, unit.safety.is_stuck) = (false, false, false);
            (unit.deferred_stop, unit.stop_deadline, unit.retry_end, unit.extra_reason_count) = (None, None, None, 0);
            // The adoption of a stray can end before its runner starts. The resource is then still there, so stop it.
            if unit.safety.is_stray && unit.is_adoption {
                if unit.state == (State::Stopping { failed: true }) {
                    out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::Adoption, unit.report(&slot, None))));
                }
                unit.state = State::Stray;
                return self.stop(now, &slot, Duration::ZERO, false, out);
            }
            (unit.safety.is_stray, unit.safety.is_from_probe) = (false, false);
        }
        let was_live = unit.is_live();
        // After a failed start, a runner trusts a `stop` that reports a wrong configuration. A probe verifies the stop
        // (F1).
        let needs_probe = matches!(kind, ProcessEventKind::Exited(_))
            && (unit.guard.watchdog || unit.service.is_storage())
            && matches!(unit.state, State::Starting(_) | State::Stopping { failed: true });
        match kind {
            ProcessEventKind::Exited(reason) if unit.keep_sent => {
                (unit.keep_sent, unit.state) = (false, State::Waiting);
                unit.set_reason(&alloc::format!("ended during maintenance: {reason}"));
            }
            ProcessEventKind::Ready => {
                if matches!(unit.state, State::Starting(_)) {
                    unit.become_ready(now);
                }
            }
            ProcessEventKind::Unready(reason) => {
                if matches!(unit.state, State::Starting(_)) {
                    unit.set_reason(&reason);
                    unit.unready_reason = unit.reason.clone();
                }
            }
            ProcessEventKind::CheckFailure(reason) => {
                if unit.state == State::Ready {
                    unit.set_reason(&reason);
                }
            }
            ProcessEventKind::Degraded(reason) => {
                if unit.is_up() {
                    unit.degrade(&reason);
                }
            }
            ProcessEventKind::TimeoutExtended(extension) => {
                if let State::Starting(due) = &mut unit.state {
                    *due = (*due).max(now + extension);
                }
                unit.stop_deadline = unit.stop_deadline.map(|deadline| deadline.max(now + extension + STOP_MARGIN));
            }
            ProcessEventKind::Unhealthy(reason) => {
                if unit.is_up() && !unit.keep_sent {
                    self.stop_failed(now, &slot, &reason, out);
                }
            }
            ProcessEventKind::Stuck(reason) => {
                let previous = unit.reason.clone();
                unit.set_reason(&reason);
                // The first reason may only be a timeout, so publish later ones too: they may name the cause.
                if unit.safety.is_stuck && unit.reason != previous && unit.extra_reason_count < MAX_LATER_REASONS {
                    unit.extra_reason_count += 1;
                    out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::Stop, unit.report(&slot, None))));
                }
                unit.retry_end = unit
                    .retry_end
                    .or(unit.stop_deadline.filter(|_| self.leaving).map(|end| end.min(now + MAX_RETRY_TIME)));
                unit.late |= unit.retry_end.is_none();
                // A runner may have begun the stop by itself, with no deadline here, so mark the stop as overdue now.
                unit.stop_deadline = Some(now);
            }
            ProcessEventKind::Killed => {
                out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::Kill, unit.report(&slot, None))));
            }
            ProcessEventKind::StopConfirmed => {
                out.push(Effect::Publish(RecoveryUpdate::Failure(
                    FailureKind::ConfirmedStop,
                    unit.report(&slot, None),
                )));
            }
            ProcessEventKind::HealthPending(is_pending) => unit.awaits_health = is_pending,
            ProcessEventKind::KeepAcknowledged(in_maintenance) => unit.unattended = in_maintenance,
            ProcessEventKind::RightExpired => {
                (unit.keep_sent, unit.state) = (false, State::Waiting);
                unit.set_reason("the quorum grant that allowed this run had expired");
            }
            ProcessEventKind::Exited(reason) => match unit.state {
                State::Stopping { failed: false } => unit.state = State::Waiting,
                State::Stopping { failed: true } => {
                    let reason = unit.reason.clone();
                    unit.fail(now, &reason);
                }
                // The runner noticed first that the right had expired. This is not a failure.
                State::Starting(_) | State::Ready | State::Frozen if is_expired => unit.state = State::Waiting,
                // A retry on this node is useless, so the instance fails over at once.
                _ if is_unfit => unit.fail_after(0, now, &reason),
                _ => unit.fail(now, &reason),
            },
            ProcessEventKind::Adopted { .. }
            | ProcessEventKind::Leftover { .. }
            | ProcessEventKind::Probe(_)
            | ProcessEventKind::ProbeFailed(_)
            | ProcessEventKind::ProbeOutdated
            | ProcessEventKind::Score(_)
            | ProcessEventKind::Notified
            | ProcessEventKind::WrongRole(_)
            | ProcessEventKind::RoleCorrected
            | ProcessEventKind::CannotRun(_) => {}
        }
        let has_failed = |unit: &&Unit| was_live && matches!(unit.state, State::Backoff(_) | State::Failed(_));
        if let Some(unit) = self.units.get(&slot).filter(has_failed) {
            out.push(Effect::Publish(RecoveryUpdate::Failure(FailureKind::Run, unit.report(&slot, None))));
        }
        // Each promotion gets a new token, also on the same node (P2).
        if was_live && slot.service.is_role() && self.units.get(&slot).is_some_and(|unit| !unit.is_live()) {
            self.claims.release(&slot, out);
        }
        if needs_probe {
            self.probe_again(&slot.service, out);
        }
        self.advance(now, &slot, out);
    }

    fn on_adopted(&mut self, now: Instant, slot: Slot, run: u64, mut unit: Unit, ready: bool, out: Out<'_>) {
        self.last_run = self.last_run.max(run);
        unit.run = run;
        if ready {
            unit.become_ready(now);
        } else {
            unit.state = State::Starting(now + unit.service.start_timeout);
        }
        if self.is_seat && unit.needs_right() {
            if unit.service.is_exclusive() {
                self.claims.take_over(&slot, unit.service.reservation_time(self.margin, self.is_seat), out);
            }
            unit.is_inherited = !unit.service.is_exclusive() || self.claims.token(&slot).is_some();
        }
        self.dirty.insert(slot.clone());
        self.units.insert(slot.clone(), unit);
        self.update_serial(&slot);
    }

    /// Releases the names inherited from an earlier seat that no instance here needs according to the primary's orders.
    pub(super) fn release_inherited(&mut self, out: Out<'_>) {
        if self.stage != Stage::Prepare {
            let unused: Vec<Slot> =
                self.claims.inherited().filter(|slot| !self.units.contains_key(*slot)).cloned().collect();
            unused.iter().for_each(|slot| self.claims.release(slot, out));
        }
    }

    pub(super) fn advance_all(&mut self, now: Instant, out: Out<'_>) {
        let slots: Vec<Slot> = self.units.keys().cloned().collect();
        for slot in slots {
            self.advance(now, &slot, out);
        }
    }

    /// Takes an instance one step towards its order.
    pub(super) fn advance(&mut self, now: Instant, slot: &Slot, out: Out<'_>) {
        self.update_serial(slot);
        let Some(unit) = self.units.get(slot) else { return };
        // An instance leaves maintenance at once, but enters it only when it is ready or degraded.
        let enters_maintenance = unit.keep && !unit.keep_sent && (unit.state == State::Ready || unit.is_degraded());
        let leaves_maintenance = unit.keep_sent && !unit.keep;
        if enters_maintenance || leaves_maintenance {
            self.toggle_maintenance(now, slot, out);
        }
        let Some(unit) = self.units.get(slot).filter(|unit| !unit.keep_sent) else { return };
        let (desired, state, exclusive) = (unit.desired, unit.state, unit.service.is_exclusive());
        let idle = matches!(state, State::Stray | State::Waiting | State::Claiming | State::Backoff(_));
        if desired == DesiredState::Run && idle && !unit.may_start {
            // The order was to keep the instance running, but it is gone. It starts again when its dependencies are
            // ready.
            return;
        }
        let are_names_synced = self.primary.as_ref().is_some_and(|(epoch, _)| *epoch == self.names_epoch);
        let has_name = !exclusive || self.claims.token(slot).is_some() && are_names_synced;
        let may_begin = self.may_begin(unit, now);
        match (desired, state) {
            (DesiredState::Stop, State::Ready) if self.has_followers(slot) => {}
            (DesiredState::Stop, State::Stray | State::Starting(_) | State::Ready | State::Frozen) => {
                let timeout = unit.service.stop_timeout;
                self.stop(now, slot, timeout, false, out);
            }
            (DesiredState::Stop, State::Waiting | State::Claiming | State::Backoff(_)) => {
                self.claims.release(slot, out);
                self.units.remove(slot);
                self.dirty.insert(slot.clone());
            }
            (DesiredState::Run, State::Failed(due)) if due <= now => self.set_state(slot, State::Waiting),
            (DesiredState::Stop, State::Failed(due)) if now.since(due) >= FAILURE_RETENTION && !unit.failback => {
                self.units.remove(slot);
                self.dirty.insert(slot.clone());
            }
            (_, State::Failed(_)) => self.claims.release(slot, out),
            (DesiredState::Run, State::Waiting | State::Claiming) if !has_name => {
                self.claims.claim(slot, unit.service.reservation_time(self.margin, self.is_seat), out);
                self.set_state(slot, State::Claiming);
            }
            (DesiredState::Run, State::Stray) if !has_name => {
                self.claims.claim(slot, unit.service.reservation_time(self.margin, self.is_seat), out)
            }
            (DesiredState::Run, State::Stray | State::Waiting | State::Claiming) => self.start(now, slot, out),
            (DesiredState::Run, State::Backoff(due)) if due <= now && has_name => self.start(now, slot, out),
            (DesiredState::Run, State::Backoff(due)) if due <= now => self.set_state(slot, State::Waiting),
            (DesiredState::Run, State::Frozen) if has_name && may_begin => {
                let run = unit.run;
                out.push(Effect::Order(ProcessOrder::Thaw { slot: slot.clone(), run }));
                self.set_state(slot, State::Ready);
            }
            _ => {}
        }
    }

    /// Moves an instance into or out of maintenance. An instance that needs its name to keep running must hold the name
    /// before it comes out.
    fn toggle_maintenance(&mut self, now: Instant, slot: &Slot, out: Out<'_>) {
        let Some(unit) = self.units.get_mut(slot).filter(|unit| unit.desired != DesiredState::Hold) else { return };
        let is_named = !unit.service.is_exclusive() || self.claims.token(slot).is_some();
        if unit.keep || is_named || unit.desired == DesiredState::Stop {
            unit.keep_sent = unit.keep;
            if !unit.keep {
                unit.leave_maintenance(now);
            }
            out.push(Effect::Order(ProcessOrder::Keep { slot: slot.clone(), run: unit.run, keep: unit.keep }));
            self.dirty.insert(slot.clone());
        } else {
            self.claims.claim(slot, unit.service.reservation_time(self.margin, self.is_seat), out);
        }
    }

    fn set_state(&mut self, slot: &Slot, state: State) {
        if let Some(unit) = self.units.get_mut(slot).filter(|unit| unit.state != state) {
            unit.state = state;
            self.dirty.insert(slot.clone());
        }
    }

    fn start(&mut self, now: Instant, slot: &Slot, out: Out<'_>) {
        let Some(unit) = self.units.get(slot) else { return };
        if unit.needs_right() && !self.may_begin(unit, now) {
            // The instance starts with the next heartbeat that brings the right.
            return;
        }
        if unit.guard.needs_duty && !unit.has_duty() || self.probing.contains_key(&slot.service) {
            return;
        }
        let Some(promoted) = self.begin_replica_or_role(slot) else { return };
        let Some(unit) = self.units.get_mut(slot) else { return };
        self.last_run += 1;
        unit.is_adoption = unit.state == State::Stray;
        unit.dependents.clear();
        if self.is_seat {
            // For a starting ticket, a reason would mean that its services do not work, so clear the old one.
            unit.set_reason("");
        }
        (unit.is_inherited, unit.awaits_health) = (false, false);
        unit.run = self.last_run;
        unit.state = State::Starting(now + unit.service.start_timeout);
        self.dirty.insert(slot.clone());
        out.push(Effect::Order(ProcessOrder::Launch {
            slot: slot.clone(),
            run: unit.run,
            service: unit.service.clone(),
            generation: unit.generation,
            level: unit.level,
            token: self.leases.token(&unit.service, self.claims.token(slot)),
            epoch: self.primary.as_ref().map_or(self.void_epoch, |(epoch, _)| *epoch),
            requires_fencing: unit.guard.watchdog,
            promoted,
        }));
        if unit.service.placement.with.is_some() {
            self.send_dependents(out);
        }
    }
}
