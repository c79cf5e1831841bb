//! The life of the instances on this node: a member starts, stops, freezes and watches them, as ordered.

use alloc::vec::Vec;

use super::Member;
use crate::{
    recovery::{
        effect::{Effect, Out, ProcessFact, ProcessFactKind, ProcessOrder},
        unit::{State, Unit, Want},
    },
    types::{
        Duration, Instant, ServiceName, Slot,
        service::{Service, WithoutQuorum},
    },
    wire::Stage,
};

/// For how long it is remembered that an instance has failed here, while it runs elsewhere: only then may it come back
/// for a preference.
const FORGET: Duration = Duration::from_secs(600);

impl Unit {
    /// Whether it may run only with the right to act.
    pub(super) fn needs_right(&self) -> bool {
        self.service.without_quorum != WithoutQuorum::CarryOn && !self.kept
    }
}

impl Member {
    /// Whether an instance has lost its right to run.
    pub(super) fn is_over(&self, unit: &Unit, now: Instant) -> bool {
        unit.needs_right() && !unit.inherits && self.deadline(unit) <= now
    }

    /// When an instance must begin to stop, unless its right to act and its ticket are renewed.
    pub(super) fn deadline(&self, unit: &Unit) -> Instant {
        let by_quorum = self.right_of(unit) + unit.service.grace;
        self.leases.deadline(&unit.service).map_or(by_quorum, |by_ticket| by_ticket.min(by_quorum))
    }

    /// Whether an instance has the right to start, or to continue after a pause.
    fn may_begin(&self, unit: &Unit, now: Instant) -> bool {
        self.right_of(unit) > now && self.leases.last_start(&unit.service).is_none_or(|last| last > now)
    }

    fn right_of(&self, unit: &Unit) -> Instant {
        if unit.service.is_exclusive() { self.named_right } else { self.right }
    }

    /// An instance has lost its right to run. It must stop within its `loss_timeout`.
    pub(super) fn lose(&mut self, slot: &Slot, why: &str, out: Out<'_>) {
        let Some(unit) = self.units.get_mut(slot).filter(|unit| !unit.kept) else { return };
        self.dirty.insert(slot.clone());
        if unit.is_live() {
            unit.say(why);
            let within = unit.service.loss_timeout;
            self.stop(slot, within, false, out);
        } else if matches!(unit.state, State::Claiming | State::Backoff(_)) {
            unit.state = State::Waiting;
        }
    }

    /// Stops or pauses instances that need quorum, when the right to act has expired.
    pub fn check_rights(&mut self, now: Instant, out: Out<'_>) {
        let slots = self.units.iter().filter(|(_, unit)| unit.is_up() && self.is_over(unit, now));
        let slots: Vec<Slot> = slots.map(|(slot, _)| slot.clone()).collect();
        for slot in slots {
            let Some(unit) = self.units.get_mut(&slot) else { continue };
            let has_ticket = self.leases.deadline(&unit.service).is_none_or(|deadline| deadline > now);
            let why = if has_ticket { "there is no quorum" } else { "its ticket was not renewed" };
            if unit.service.without_quorum == WithoutQuorum::Freeze && unit.state == State::Ready {
                unit.state = State::Frozen;
                unit.say(why);
                out.push(Effect::Order(ProcessOrder::Freeze { slot: slot.clone(), run: unit.run }));
                self.dirty.insert(slot);
            } else {
                self.lose(&slot, why, out);
            }
        }
    }

    /// Handles an event of an instance's processes. Events of earlier runs are ignored.
    pub fn on_fact(&mut self, now: Instant, fact: ProcessFact, out: Out<'_>) {
        let ProcessFact { slot, run, kind } = fact;
        if let ProcessFactKind::Adopted { service, generation, level, ready, kept } = kind {
            let unit = Unit { keep: kept, kept, unattended: kept, ..Unit::new(service, generation, level) };
            return self.on_adopted(now, slot, run, unit, ready, out);
        }
        let lapsed = self.units.get(&slot).is_some_and(|unit| unit.inherits || self.is_over(unit, now));
        let Some(unit) = self.units.get_mut(&slot).filter(|unit| unit.run == run) else { return };
        self.dirty.insert(slot.clone());
        let (kind, is_unfit) = match kind {
            ProcessFactKind::Unfit(why) => (ProcessFactKind::Gone(why), true),
            kind => (kind, false),
        };
        if matches!(kind, ProcessFactKind::Gone(_) | ProcessFactKind::Lapsed) {
            (unit.unattended, unit.inherits) = (false, false);
        }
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
            ProcessFactKind::Extended(more) => {
                if let State::Starting(due) = &mut unit.state {
                    *due = (*due).max(now + more);
                }
            }
            ProcessFactKind::Unwell(why) => {
                if unit.is_up() && !unit.kept {
                    self.fail_live(&slot, &why, out);
                }
            }
            ProcessFactKind::Stuck(why) => {
                unit.say(&why);
                unit.late = true;
            }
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
                // Its runner noticed first that the right had expired. This is no failure.
                State::Starting(_) | State::Ready | State::Frozen if lapsed => unit.state = State::Waiting,
                // It is of no use to try it again here.
                _ if is_unfit => unit.fail_after(0, now, &why),
                _ => unit.fail(now, &why),
            },
            ProcessFactKind::Adopted { .. } | ProcessFactKind::Unfit(_) => {}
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
                self.claims.take_over(&slot, unit.service.delay(self.margin), out);
            }
            unit.inherits = !unit.service.is_exclusive() || self.claims.token(&slot).is_some();
        }
        self.dirty.insert(slot.clone());
        self.units.insert(slot, unit);
    }

    /// Gives back the names that an earlier seat has left, and that no instance here needs by the orders of the primary.
    pub(super) fn release_left(&mut self, out: Out<'_>) {
        if self.stage != Stage::Prepare {
            let unused: Vec<Slot> =
                self.claims.left().filter(|slot| !self.units.contains_key(*slot)).cloned().collect();
            unused.iter().for_each(|slot| self.claims.release(slot, out));
        }
    }

    /// A live instance failed. All its processes must end before it starts again.
    pub(super) fn fail_live(&mut self, slot: &Slot, why: &str, out: Out<'_>) {
        if let Some(unit) = self.units.get_mut(slot) {
            unit.say(why);
            let within = unit.service.stop_timeout;
            self.stop(slot, within, true, out);
        }
    }

    pub(super) fn stop(&mut self, slot: &Slot, within: Duration, failed: bool, out: Out<'_>) {
        if let Some(unit) = self.units.get_mut(slot) {
            let within =
                if is_lost(&unit.service, &self.lost) { unit.service.loss_timeout.min(within) } else { within };
            unit.state = State::Stopping { failed };
            self.dirty.insert(slot.clone());
            out.push(Effect::Order(ProcessOrder::Stop { slot: slot.clone(), run: unit.run, within }));
        }
    }

    /// Instances that are stopping have less time when their ticket is lost meanwhile.
    pub(super) fn hurry(&self, out: Out<'_>) {
        let ends = |unit: &Unit| matches!(unit.state, State::Stopping { .. }) && is_lost(&unit.service, &self.lost);
        for (slot, unit) in self.units.iter().filter(|(_, unit)| ends(unit)) {
            let (slot, within) = (slot.clone(), unit.service.loss_timeout);
            out.push(Effect::Order(ProcessOrder::Stop { slot, run: unit.run, within }));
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
        let Some(unit) = self.units.get(slot) else { return };
        // Starting and paused instances must be ready first.
        if unit.kept && !unit.keep || unit.keep && !unit.kept && unit.state == State::Ready {
            self.maintain(slot, out);
        }
        let Some(unit) = self.units.get(slot).filter(|unit| !unit.kept) else { return };
        let (want, state, exclusive) = (unit.want, unit.state, unit.service.is_exclusive());
        let idle = matches!(state, State::Waiting | State::Claiming | State::Backoff(_));
        if want == Want::Run && idle && !unit.may_start {
            // The order was to keep it running, but the instance is gone. It starts again when its dependencies are
            // ready.
            return;
        }
        let known = self.led.as_ref().is_some_and(|(epoch, _)| *epoch == self.named);
        let has_name = !exclusive || self.claims.token(slot).is_some() && known;
        let may_begin = self.may_begin(unit, now);
        match (want, state) {
            (Want::Stop, State::Starting(_) | State::Ready | State::Frozen) => {
                let within = unit.service.stop_timeout;
                self.stop(slot, within, false, out);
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
                let delay = unit.service.delay(self.margin);
                self.claims.claim(slot, delay, out);
                self.become_(slot, State::Claiming);
            }
            (Want::Run, State::Waiting | State::Claiming) => self.start(now, slot, out),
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

    /// An instance is in maintenance from now on, or comes out of it. Where it needs its name to run on it must hold it
    /// first.
    fn maintain(&mut self, slot: &Slot, out: Out<'_>) {
        let Some(unit) = self.units.get_mut(slot).filter(|unit| unit.want != Want::Hold) else { return };
        let is_named = !unit.service.is_exclusive() || self.claims.token(slot).is_some();
        if unit.keep || is_named || unit.want == Want::Stop {
            unit.kept = unit.keep;
            out.push(Effect::Order(ProcessOrder::Keep { slot: slot.clone(), run: unit.run, keep: unit.keep }));
            self.dirty.insert(slot.clone());
        } else {
            let delay = unit.service.delay(self.margin);
            self.claims.claim(slot, delay, out);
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
            // It starts with the next heartbeat that brings the right.
            return;
        }
        let Some(unit) = self.units.get_mut(slot) else { return };
        self.runs += 1;
        unit.inherits = false;
        unit.run = self.runs;
        unit.state = State::Starting(now + unit.service.start_timeout);
        self.dirty.insert(slot.clone());
        out.push(Effect::Order(ProcessOrder::Launch {
            slot: slot.clone(),
            run: unit.run,
            service: unit.service.clone(),
            generation: unit.generation,
            level: unit.level,
            token: self.claims.token(slot),
            epoch: self.led.as_ref().map_or(self.barred, |(epoch, _)| *epoch),
        }));
    }
}

/// Whether the cluster has lost the ticket of a service, so that another site may run it soon.
fn is_lost(service: &Service, lost: &[ServiceName]) -> bool {
    service.ticket.as_ref().is_some_and(|ticket| lost.contains(ticket))
}
