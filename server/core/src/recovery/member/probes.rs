//! Probes and stray instances at a member: resources that a probe finds, and instances left by an earlier start of the
//! agent.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use super::{Member, stops::STOP_SLACK};
use crate::{
    recovery::{
        effect::{Effect, Out, ProbeResult, ProcessOrder},
        unit::{State, Unit},
    },
    types::{
        Duration, Instant, ServiceName, Slot,
        service::{Fencing, Service},
    },
};

/// Pause between two probes of storage on a node in maintenance. Its operator may mount the storage at any time (F1).
const MAINTENANCE_PAUSE: Duration = Duration::from_secs(1);
/// Age at which the result of such a probe expires, while the next one is under way.
const MAINTENANCE_EXPIRY: Duration = Duration::from_secs(3);
/// Pause between two probes of a resource whose programs are missing.
const INSTALLATION_PAUSE: Duration = Duration::from_secs(30);

impl Member {
    /// Begins the probes that are ordered and not done. A service that drops out of the orders is probed again later.
    pub(super) fn probe(&mut self, out: Out<'_>) {
        let ordered: BTreeSet<_> = self.orders.probes.iter().collect();
        self.safety.probes.retain(|name, _| ordered.contains(name));
        self.probe_times.retain(|name, _| ordered.contains(name));
        self.safety.not_installed.retain(|name| ordered.contains(name));
        let live: BTreeSet<_> =
            self.units.iter().filter(|(_, unit)| unit.is_live()).map(|(slot, _)| &slot.service).collect();
        self.probe_times.retain(|name, _| !live.contains(name));
        self.safety.not_installed.retain(|name| !live.contains(name));
        let mut due = Vec::new();
        for service in ordered.into_iter().filter_map(|name| self.definitions.get(name)) {
            if live.contains(&service.name) {
                self.safety.probes.insert(service.name.clone(), service.version);
            } else if self.safety.probes.get(&service.name) != Some(&service.version) {
                due.push(service.clone());
            }
        }
        due.into_iter().for_each(|service| self.begin_probe(service, out));
        let (probing, before) = (&self.probing, self.safety.failed_probes.len());
        self.safety.failed_probes.retain(|name, _| probing.contains_key(name));
        self.unsaid |= self.safety.failed_probes.len() != before;
        if probing.len() == self.safety.failed_probes.len() {
            self.unsaid |= core::mem::take(&mut self.safety.is_new);
        }
    }

    fn begin_probe(&mut self, service: Arc<Service>, out: Out<'_>) {
        let name = &service.name;
        if !self.probing.contains_key(name) {
            self.probing.insert(name.clone(), service.clone());
            let (is_retry, requires_fencing) =
                (self.safety.failed_probes.contains_key(name), self.orders.fenced_resources.contains(name));
            out.push(Effect::Order(ProcessOrder::Probe { service, is_retry, requires_fencing }));
        }
    }

    /// Repeats the probes whose results an operator may have invalidated. A result stays valid while the next probe is
    /// under way.
    pub(super) fn repeat_probes(&mut self, now: Instant, out: Out<'_>) {
        if !self.orders.in_maintenance && self.safety.not_installed.is_empty() {
            return;
        }
        let mut due = Vec::new();
        for (name, time) in &self.probe_times {
            let is_live = self.units.iter().any(|(slot, unit)| slot.service == *name && unit.is_live());
            let Some(service) = self.definitions.get(name).filter(|_| !is_live) else { continue };
            let is_in_doubt =
                self.orders.in_maintenance && (service.is_storage() || self.orders.fenced_resources.contains(name));
            let age = now.since(*time);
            if is_in_doubt && age >= MAINTENANCE_EXPIRY {
                self.unsaid |= self.safety.probes.remove(name).is_some();
            }
            if is_in_doubt && age >= MAINTENANCE_PAUSE
                || self.safety.not_installed.contains(name) && age >= INSTALLATION_PAUSE
            {
                due.push(service.clone());
            }
        }
        due.into_iter().for_each(|service| self.begin_probe(service, out));
    }

    /// Repeats the probe of a service, if it has a result.
    pub(super) fn probe_again(&mut self, name: &ServiceName, out: Out<'_>) {
        if self.safety.probes.remove(name).is_some() {
            self.probe(out);
        }
    }

    /// Reports a probe without a result, and repeats it.
    pub(super) fn on_probe_failure(&mut self, slot: Slot, why: String, out: Out<'_>) {
        self.probing.remove(&slot.service);
        self.safety.probes.remove(&slot.service);
        self.unsaid |= self.safety.failed_probes.get(&slot.service) != Some(&why);
        self.safety.failed_probes.insert(slot.service, why);
        self.probe(out);
    }

    pub(super) fn on_probe(&mut self, now: Instant, slot: Slot, result: ProbeResult, out: Out<'_>) {
        let Some(service) = self.probing.remove(&slot.service) else { return };
        self.safety.probes.insert(slot.service.clone(), service.version);
        self.probe_times.insert(slot.service.clone(), now);
        self.safety.not_installed.retain(|name| *name != slot.service);
        self.safety.not_installed.extend((result == ProbeResult::NotInstalled).then(|| slot.service.clone()));
        self.unsaid = true;
        if result == ProbeResult::Present {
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
        // The duty of the instance may name the watchdog.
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
