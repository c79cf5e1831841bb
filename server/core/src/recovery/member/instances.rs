//! Lifecycle of the instances on this node: a member starts, stops, freezes and monitors them, as ordered.

use alloc::vec::Vec;

use super::{Member, stops::STOP_SLACK};
use crate::{
    recovery::{
        effect::{Effect, FailureKind, News, Out, ProcessFact, ProcessFactKind, ProcessOrder},
        unit::{State, Unit, Want},
    },
    types::{Duration, Instant, Slot, service::WithoutQuorum},
    wire::Stage,
};

/// Time for which a node remembers the failure of an instance that runs elsewhere. Only afterwards may the instance
/// return for a preference.
const FORGET: Duration = Duration::from_secs(600);
/// Longest time for which a leaving node repeats a failed stop, before it stops the earlier members of the group.
const MAX_RETRY_TIME: Duration = Duration::from_secs(30);
/// Maximum number of further reasons, after the first, that the history gets for one failed stop.
const MAX_LATER_REASONS: u8 = 3;

impl Unit {
    /// Whether the instance may run only with the right to act.
    pub(super) fn needs_right(&self) -> bool {
        self.service.without_quorum != WithoutQuorum::CarryOn && !self.kept
    }
}

impl Member {
    /// Whether an instance has lost its right to run.
    pub(super) fn is_over(&self, unit: &Unit, now: Instant) -> bool {
        unit.needs_right() && !unit.inherits && self.deadline(unit) <= now
    }

    /// Returns when an instance must begin to stop, unless its right to act and its ticket are renewed.
    pub(super) fn deadline(&self, unit: &Unit) -> Instant {
        let by_quorum = self.right_of(unit) + unit.service.grace + unit.stop_delay();
        self.leases.deadline(&unit.service).map_or(by_quorum, |by_ticket| by_ticket.min(by_quorum))
    }

    /// Whether an instance has the right to start, or to continue after a pause.
    fn may_begin(&self, unit: &Unit, now: Instant) -> bool {
        self.right_of(unit) > now && self.leases.last_start(&unit.service).is_none_or(|last| last > now)
    }

    pub(super) fn right_of(&self, unit: &Unit) -> Instant {
        if unit.service.is_exclusive() { self.named_right } else { self.right }
    }

    /// Handles an event of an instance's processes. Events of earlier runs are ignored.
    pub fn on_fact(&mut self, now: Instant, fact: ProcessFact, out: Out<'_>) {
        let ProcessFact { slot, run, kind } = fact;
        match kind {
            ProcessFactKind::Adopted { service, generation, level, ready, kept } => {
                let unit = Unit { keep: kept, kept, unattended: kept, ..Unit::new(service, generation, level) };
                self.on_adopted(now, slot, run, unit, ready, out);
            }
            ProcessFactKind::Leftover { service, level } => {
                self.on_leftover(now, slot, Unit { run, ..Unit::new(service, 0, level) })
            }
            ProcessFactKind::Probe(result) => self.on_probe(now, slot, result, out),
            ProcessFactKind::ProbeOutdated => self.probe_again(&slot.service, out),
            ProcessFactKind::ProbeFailed(why) => self.on_probe_failure(slot, why, out),
            kind => {
                let has_ended = matches!(kind, ProcessFactKind::Gone(_) | ProcessFactKind::Lapsed);
                self.on_run_fact(now, ProcessFact { slot, run, kind }, out);
                if has_ended {
                    self.check_rights(now, out);
                }
            }
        }
    }

    fn on_run_fact(&mut self, now: Instant, ProcessFact { slot, run, kind }: ProcessFact, out: Out<'_>) {
        let lapsed = self.units.get(&slot).is_some_and(|unit| unit.inherits || self.is_over(unit, now));
        let Some(unit) = self.units.get_mut(&slot).filter(|unit| unit.run == run) else { return };
        if !matches!(kind, ProcessFactKind::HealthPending(_)) {
            self.dirty.insert(slot.clone());
        }
        let (kind, is_unfit) = match kind {
            ProcessFactKind::Unfit(why) => (ProcessFactKind::Gone(why), true),
            kind => (kind, false),
        };
        if matches!(kind, ProcessFactKind::Gone(_) | ProcessFactKind::Lapsed) {
            (unit.unattended, unit.inherits, unit.safety.is_stuck) = (false, false, false);
            (unit.deferred_stop, unit.stop_deadline, unit.retry_end, unit.later_reasons) = (None, None, None, 0);
            // An adoption can end before its runner starts. The resource is then still there.
            if unit.safety.is_stray && unit.is_adoption {
                unit.state = State::Stray;
                return self.stop(now, &slot, Duration::ZERO, false, out);
            }
            (unit.safety.is_stray, unit.safety.is_from_probe) = (false, false);
        }
        let was_live = unit.is_live();
        // After a failed start, a runner trusts a `stop` that reports a wrong configuration. A probe verifies the stop
        // (F1).
        let needs_probe = matches!(kind, ProcessFactKind::Gone(_))
            && (unit.guard.watchdog || unit.service.is_storage())
            && matches!(unit.state, State::Starting(_) | State::Stopping { failed: true });
        match kind {
            ProcessFactKind::Gone(why) if unit.kept => {
                (unit.kept, unit.state) = (false, State::Waiting);
                unit.say(&alloc::format!("ended during maintenance: {why}"));
            }
            ProcessFactKind::Ready => {
                if matches!(unit.state, State::Starting(_)) {
                    unit.become_ready(now);
                }
            }
            ProcessFactKind::Unready(why) => {
                if matches!(unit.state, State::Starting(_)) {
                    unit.say(&why);
                    unit.unready = unit.why.clone();
                }
            }
            ProcessFactKind::Degraded(why) => {
                if unit.is_up() {
                    unit.degrade(&why);
                }
            }
            ProcessFactKind::Extended(more) => {
                if let State::Starting(due) = &mut unit.state {
                    *due = (*due).max(now + more);
                }
                unit.stop_deadline = unit.stop_deadline.map(|deadline| deadline.max(now + more + STOP_SLACK));
            }
            ProcessFactKind::Unwell(why) => {
                if unit.is_up() && !unit.kept {
                    self.fail_live(now, &slot, &why, out);
                }
            }
            ProcessFactKind::Stuck(why) => {
                let before = unit.why.clone();
                unit.say(&why);
                // The first reason may only be a timeout, while a later reason names the cause.
                if unit.safety.is_stuck && unit.why != before && unit.later_reasons < MAX_LATER_REASONS {
                    unit.later_reasons += 1;
                    out.push(Effect::Publish(News::Failure(FailureKind::Stop, unit.report(&slot, None))));
                }
                unit.retry_end = unit
                    .retry_end
                    .or(unit.stop_deadline.filter(|_| self.leaving).map(|end| end.min(now + MAX_RETRY_TIME)));
                unit.late |= unit.retry_end.is_none();
                // A runner also stops the instance by itself: after a failed start, or when its right has expired.
                unit.stop_deadline = Some(now);
            }
            ProcessFactKind::Killed => {
                out.push(Effect::Publish(News::Failure(FailureKind::Kill, unit.report(&slot, None))));
            }
            ProcessFactKind::Confirmed => {
                out.push(Effect::Publish(News::Failure(FailureKind::ConfirmedStop, unit.report(&slot, None))));
            }
            ProcessFactKind::HealthPending(is_pending) => unit.awaits_health = is_pending,
            ProcessFactKind::Kept(kept) => unit.unattended = kept,
            ProcessFactKind::Lapsed => {
                (unit.kept, unit.state) = (false, State::Waiting);
                unit.say("the quorum grant that allowed this run had expired");
            }
            ProcessFactKind::Gone(why) => match unit.state {
                State::Stopping { failed: false } => unit.state = State::Waiting,
                State::Stopping { failed: true } => {
                    let why = unit.why.clone();
                    unit.fail(now, &why);
                }
                // The runner noticed first that the right had expired. This is not a failure.
                State::Starting(_) | State::Ready | State::Frozen if lapsed => unit.state = State::Waiting,
                // A retry on this node is useless.
                _ if is_unfit => unit.fail_after(0, now, &why),
                _ => unit.fail(now, &why),
            },
            ProcessFactKind::Adopted { .. }
            | ProcessFactKind::Leftover { .. }
            | ProcessFactKind::Probe(_)
            | ProcessFactKind::ProbeFailed(_)
            | ProcessFactKind::ProbeOutdated
            | ProcessFactKind::Unfit(_) => {}
        }
        let has_failed = |unit: &&Unit| was_live && matches!(unit.state, State::Backoff(_) | State::Failed(_));
        if let Some(unit) = self.units.get(&slot).filter(has_failed) {
            out.push(Effect::Publish(News::Failure(FailureKind::Run, unit.report(&slot, None))));
        }
        if needs_probe {
            self.probe_again(&slot.service, out);
        }
        self.advance(now, &slot, out);
    }

    fn on_adopted(&mut self, now: Instant, slot: Slot, run: u64, mut unit: Unit, ready: bool, out: Out<'_>) {
        self.runs = self.runs.max(run);
        unit.run = run;
        if ready {
            unit.become_ready(now);
        } else {
            unit.state = State::Starting(now + unit.service.start_timeout);
        }
        if self.is_seat && unit.needs_right() {
            if unit.service.is_exclusive() {
                self.claims.take_over(&slot, unit.service.delay(self.margin, self.is_seat), out);
            }
            unit.inherits = !unit.service.is_exclusive() || self.claims.token(&slot).is_some();
        }
        self.dirty.insert(slot.clone());
        self.units.insert(slot.clone(), unit);
        self.update_serial(&slot);
    }

    /// Releases the names inherited from an earlier seat that no instance here needs according to the primary's orders.
    pub(super) fn release_left(&mut self, out: Out<'_>) {
        if self.stage != Stage::Prepare {
            let unused: Vec<Slot> =
                self.claims.left().filter(|slot| !self.units.contains_key(*slot)).cloned().collect();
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
        // Starting and paused instances must be ready first.
        if unit.kept && !unit.keep || unit.keep && !unit.kept && (unit.state == State::Ready || unit.is_degraded()) {
            self.maintain(slot, out);
        }
        let Some(unit) = self.units.get(slot).filter(|unit| !unit.kept) else { return };
        let (want, state, exclusive) = (unit.want, unit.state, unit.service.is_exclusive());
        let idle = matches!(state, State::Stray | State::Waiting | State::Claiming | State::Backoff(_));
        if want == Want::Run && idle && !unit.may_start {
            // The order was to keep the instance running, but it is gone. It starts again when its dependencies are
            // ready.
            return;
        }
        let known = self.led.as_ref().is_some_and(|(epoch, _)| *epoch == self.named);
        let has_name = !exclusive || self.claims.token(slot).is_some() && known;
        let may_begin = self.may_begin(unit, now);
        match (want, state) {
            (Want::Stop, State::Stray | State::Starting(_) | State::Ready | State::Frozen) => {
                let within = unit.service.stop_timeout;
                self.stop(now, slot, within, false, out);
            }
            (Want::Stop, State::Waiting | State::Claiming | State::Backoff(_)) => {
                self.claims.release(slot, out);
                self.units.remove(slot);
                self.dirty.insert(slot.clone());
            }
            (Want::Run, State::Failed(due)) if due <= now => self.become_(slot, State::Waiting),
            (Want::Stop, State::Failed(due)) if now.since(due) >= FORGET && !unit.failback => {
                self.units.remove(slot);
                self.dirty.insert(slot.clone());
            }
            (_, State::Failed(_)) => self.claims.release(slot, out),
            (Want::Run, State::Waiting | State::Claiming) if !has_name => {
                self.claims.claim(slot, unit.service.delay(self.margin, self.is_seat), out);
                self.become_(slot, State::Claiming);
            }
            (Want::Run, State::Stray) if !has_name => {
                self.claims.claim(slot, unit.service.delay(self.margin, self.is_seat), out)
            }
            (Want::Run, State::Stray | State::Waiting | State::Claiming) => self.start(now, slot, out),
            (Want::Run, State::Backoff(due)) if due <= now && has_name => self.start(now, slot, out),
            (Want::Run, State::Backoff(due)) if due <= now => self.become_(slot, State::Waiting),
            (Want::Run, State::Frozen) if has_name && may_begin => {
                let run = unit.run;
                out.push(Effect::Order(ProcessOrder::Thaw { slot: slot.clone(), run }));
                self.become_(slot, State::Ready);
            }
            _ => {}
        }
    }

    /// Moves an instance into or out of maintenance. An instance that needs its name to keep running must hold the name
    /// before it comes out.
    fn maintain(&mut self, slot: &Slot, out: Out<'_>) {
        let Some(unit) = self.units.get_mut(slot).filter(|unit| unit.want != Want::Hold) else { return };
        let is_named = !unit.service.is_exclusive() || self.claims.token(slot).is_some();
        if unit.keep || is_named || unit.want == Want::Stop {
            unit.kept = unit.keep;
            out.push(Effect::Order(ProcessOrder::Keep { slot: slot.clone(), run: unit.run, keep: unit.keep }));
            self.dirty.insert(slot.clone());
        } else {
            self.claims.claim(slot, unit.service.delay(self.margin, self.is_seat), out);
        }
    }

    fn become_(&mut self, slot: &Slot, state: State) {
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
        let Some(unit) = self.units.get_mut(slot) else { return };
        self.runs += 1;
        unit.is_adoption = unit.state == State::Stray;
        unit.dependents.clear();
        if self.is_seat {
            // For a starting ticket, a reason would mean that its services do not work.
            unit.say("");
        }
        (unit.inherits, unit.awaits_health) = (false, false);
        unit.run = self.runs;
        unit.state = State::Starting(now + unit.service.start_timeout);
        self.dirty.insert(slot.clone());
        out.push(Effect::Order(ProcessOrder::Launch {
            slot: slot.clone(),
            run: unit.run,
            service: unit.service.clone(),
            generation: unit.generation,
            level: unit.level,
            token: self.leases.token(&unit.service, self.claims.token(slot)),
            epoch: self.led.as_ref().map_or(self.barred, |(epoch, _)| *epoch),
            requires_fencing: unit.guard.watchdog,
        }));
        if unit.service.placement.with.is_some() {
            self.tell_dependents(out);
        }
    }
}
