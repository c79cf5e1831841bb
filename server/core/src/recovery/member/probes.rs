//! Probes and strays at a member. A *probe* checks whether a resource, such as a mount, is already active on this node.
//! A *stray* is a copy that a probe finds, or that an earlier start of the agent has left.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use super::{Member, stops::STOP_MARGIN};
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
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// Age at which the result of such a probe expires, while the next one is under way.
const MAINTENANCE_EXPIRY: Duration = Duration::from_secs(3);
/// Pause between two probes of a resource whose programs are missing.
const NOT_INSTALLED_INTERVAL: Duration = Duration::from_secs(30);

impl Member {
    /// Begins the probes that are ordered and not done. A service that drops out of the orders is probed again later.
    pub(super) fn start_probes(&mut self, out: Out<'_>) {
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
        let (probing, count_before) = (&self.probing, self.safety.failed_probes.len());
        self.safety.failed_probes.retain(|name, _| probing.contains_key(name));
        self.needs_report |= self.safety.failed_probes.len() != count_before;
        if probing.len() == self.safety.failed_probes.len() {
            self.needs_report |= core::mem::take(&mut self.safety.is_new);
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
                self.needs_report |= self.safety.probes.remove(name).is_some();
            }
            if is_in_doubt && age >= MAINTENANCE_INTERVAL
                || self.safety.not_installed.contains(name) && age >= NOT_INSTALLED_INTERVAL
            {
                due.push(service.clone());
            }
        }
        due.into_iter().for_each(|service| self.begin_probe(service, out));
    }

    /// Repeats the probe of a service, if it has a result.
    pub(super) fn probe_again(&mut self, name: &ServiceName, out: Out<'_>) {
        if self.safety.probes.remove(name).is_some() {
            self.start_probes(out);
        }
    }

    /// Reports a probe without a result, and repeats it.
    pub(super) fn on_probe_failure(&mut self, slot: Slot, reason: String, out: Out<'_>) {
        self.probing.remove(&slot.service);
        self.safety.probes.remove(&slot.service);
        self.needs_report |= self.safety.failed_probes.get(&slot.service) != Some(&reason);
        self.safety.failed_probes.insert(slot.service, reason);
        self.start_probes(out);
    }

    pub(super) fn on_probe(&mut self, now: Instant, slot: Slot, result: ProbeResult, out: Out<'_>) {
        let Some(service) = self.probing.remove(&slot.service) else { return };
        self.safety.probes.insert(slot.service.clone(), service.version);
        self.probe_times.insert(slot.service.clone(), now);
        self.safety.not_installed.retain(|name| *name != slot.service);
        self.safety.not_installed.extend((result == ProbeResult::NotInstalled).then(|| slot.service.clone()));
        self.needs_report = true;
        if result == ProbeResult::Present {
            let existing = self.units.remove(&slot).filter(|unit| unit.service.version == service.version);
            if existing.is_none() {
                self.claims.release(&slot, out);
            }
            let mut unit = existing.unwrap_or_else(|| Unit::new(service, 0, 0));
            (unit.state, unit.may_start) = (State::Stray, false);
            unit.safety.is_from_probe = true;
            self.add_stray(slot, unit, "a probe found it running");
        }
        self.start_probes(out);
    }

    pub(super) fn on_leftover(&mut self, now: Instant, slot: Slot, mut unit: Unit) {
        self.last_run = self.last_run.max(unit.run);
        // The record of the earlier run (its duty) may promise a watchdog, so keep the instance guarded.
        unit.guard.watchdog = unit.service.safeguards.fencing != Fencing::None;
        // Version 0 means that the definition is lost. The instance may be in maintenance, so the primary decides.
        if unit.service.version == 0 {
            (unit.state, unit.may_start) = (State::Stray, false);
            return self.add_stray(slot, unit, "its files in the data folder are lost or damaged, so it must restart");
        }
        unit.state = State::Stopping { failed: false };
        unit.stop_deadline = Some(now + unit.service.stop_timeout + STOP_MARGIN);
        self.add_stray(slot, unit, "an earlier run of it has not ended");
    }

    fn add_stray(&mut self, slot: Slot, mut unit: Unit, reason: &str) {
        unit.safety.is_stray = true;
        unit.set_reason(reason);
        self.units.insert(slot.clone(), unit);
        self.update_serial(&slot);
        self.dirty.insert(slot);
    }
}
