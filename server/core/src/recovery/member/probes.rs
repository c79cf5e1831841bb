//! Stray instances: resources that a probe finds, and instances that an earlier start of the agent has left.

use alloc::collections::BTreeSet;

use super::{Member, stops::STOP_SLACK};
use crate::{
    recovery::{
        effect::{Effect, Out, ProcessOrder},
        unit::{State, Unit},
    },
    types::{Instant, ServiceName, Slot, service::Fencing},
};

impl Member {
    /// Begins the probes that are ordered and not done. A service that drops out of the orders is probed again later.
    pub(super) fn probe(&mut self, out: Out<'_>) {
        let ordered: BTreeSet<_> = self.orders.probes.iter().collect();
        self.safety.probes.retain(|name, _| ordered.contains(name));
        let live: BTreeSet<_> =
            self.units.iter().filter(|(_, unit)| unit.is_live()).map(|(slot, _)| &slot.service).collect();
        for service in ordered.into_iter().filter_map(|name| self.definitions.get(name)) {
            let name = &service.name;
            if live.contains(name) {
                self.safety.probes.insert(name.clone(), service.version);
            } else if self.safety.probes.get(name) != Some(&service.version) && !self.probing.contains_key(name) {
                self.probing.insert(name.clone(), service.clone());
                out.push(Effect::Order(ProcessOrder::Probe {
                    service: service.clone(),
                    is_retry: self.safety.failed_probes.contains(name),
                    requires_fencing: self.orders.fenced_resources.contains(name),
                }));
            }
        }
        let (probing, before) = (&self.probing, self.safety.failed_probes.len());
        self.safety.failed_probes.retain(|name| probing.contains_key(name));
        self.unsaid |= self.safety.failed_probes.len() != before;
        if probing.len() == self.safety.failed_probes.len() {
            self.unsaid |= core::mem::take(&mut self.safety.is_new);
        }
    }

    /// Repeats the probe of a service, if it has a result.
    pub(super) fn probe_again(&mut self, name: &ServiceName, out: Out<'_>) {
        if self.safety.probes.remove(name).is_some() {
            self.probe(out);
        }
    }

    /// Reports a probe without a result, and repeats it.
    pub(super) fn on_probe_failure(&mut self, slot: Slot, out: Out<'_>) {
        self.probing.remove(&slot.service);
        if !self.safety.failed_probes.contains(&slot.service) {
            self.safety.failed_probes.push(slot.service);
            self.unsaid = true;
        }
        self.probe(out);
    }

    pub(super) fn on_probe(&mut self, slot: Slot, is_running: bool, out: Out<'_>) {
        let Some(service) = self.probing.remove(&slot.service) else { return };
        self.safety.probes.insert(slot.service.clone(), service.version);
        self.unsaid = true;
        if is_running {
            let known = self.units.remove(&slot).filter(|unit| unit.service.version == service.version);
            if known.is_none() {
                self.claims.release(&slot, out);
            }
            let mut unit = known.unwrap_or_else(|| Unit::new(service, 0, 0));
            (unit.state, unit.may_start) = (State::Stray, false);
            unit.safety.is_from_probe = true;
            self.add_stray(slot, unit, "a probe found it running");
        }
        self.probe(out);
    }

    pub(super) fn on_leftover(&mut self, now: Instant, slot: Slot, mut unit: Unit) {
        self.runs = self.runs.max(unit.run);
        // Its duty may name the watchdog.
        unit.guard.watchdog = unit.service.safeguards.fencing != Fencing::None;
        // An instance without a definition may be in maintenance, so the primary decides when it ends.
        if unit.service.version == 0 {
            (unit.state, unit.may_start) = (State::Stray, false);
            return self.add_stray(slot, unit, "its files in the data folder are lost or damaged, so it must restart");
        }
        unit.state = State::Stopping { failed: false };
        unit.stop_deadline = Some(now + unit.service.stop_timeout + STOP_SLACK);
        self.add_stray(slot, unit, "an earlier run of it has not ended");
    }

    fn add_stray(&mut self, slot: Slot, mut unit: Unit, why: &str) {
        unit.safety.is_stray = true;
        unit.say(why);
        self.units.insert(slot.clone(), unit);
        self.update_serial(&slot);
        self.dirty.insert(slot);
    }
}
