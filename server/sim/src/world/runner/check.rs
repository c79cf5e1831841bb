//! Checkers of processes: the order of stops (U7), single instances (S1), tickets (H3, H4), and maintenance.

use quorate_core::types::{Duration, Slot};

use super::Process;
use crate::{
    host::{Host, number},
    world::{DISK, World},
};

impl World {
    /// Whether all ready processes are in maintenance.
    #[must_use]
    pub fn all_in_maintenance(&self) -> bool {
        self.runners.processes.iter().flatten().all(|process| process.in_maintenance || !process.ready)
    }

    /// Returns an instance that the status shows as in maintenance although its process is not.
    #[must_use]
    pub fn misreported_instance(&self) -> Option<(usize, Slot)> {
        let status = |host: &Host| host.node.as_ref()?.recovery_layer().status(host.now(self.time).at);
        let units = self.hosts.iter().filter_map(status).flat_map(|status| status.units);
        let reported = units.filter(|unit| unit.report.as_ref().is_some_and(|report| report.unattended));
        // The process of a task that is finished may be about to end.
        let catalog = self.catalog().unwrap_or_default();
        let reported = reported.filter(|unit| !catalog.is_finished(&unit.slot, &unit.node));
        let mut reported = reported.map(|unit| (number(&unit.node), unit.slot));
        reported.find(|(host, slot)| {
            self.runners.processes[*host].iter().any(|process| process.slot == *slot && !process.in_maintenance)
        })
    }

    /// Checks that a process is stopped after its dependents, and with its full timeout (U7). The model has no stop
    /// order without an agent.
    pub(super) fn check_stop(&mut self, host: usize, at: usize, within: Duration) {
        let has_order = self.runners.is_scripted && !self.fencing.is_active && !self.roles.is_active();
        let all = &self.runners.processes[host];
        let Process { slot, service, .. } = &all[at];
        // A failed stop ends the order on its host, and a task may end before its dependents.
        let is_checked =
            has_order || self.script.is_some() && !service.task && !all.iter().any(|of| of.has_failed_stop);
        let dependent = all.iter().find(|other| other.service.requires.contains(&slot.service));
        let disks = service.body.strip_prefix(DISK).filter(|_| within >= service.stop_timeout).unwrap_or_default();
        let is_user = |other: &Process| {
            !other.is_stopping && !other.in_maintenance && disks.iter().any(|disk| other.disks.contains(disk))
        };
        if let Some(other) = dependent.filter(|_| is_checked && self.hosts[host].node.is_some()) {
            self.fail("U7", format!("n{host} stops {slot} before {}", other.slot));
        } else if let Some(other) = all.iter().find(|other| other.slot != *slot && is_user(other)) {
            self.fail("U7", format!("n{host} stops {slot} while {} works on its disk", other.slot));
        } else if self.runners.expects_orderly_stops && within < service.stop_timeout {
            self.fail("U7", format!("n{host} gives {slot} only {within:?} to stop"));
        }
    }

    /// Whether a process does work. On a machine that woke up too late, work before the runner acts does not count:
    /// only the fencing token guards against that.
    pub(super) fn is_working(&self, host: usize, process: &Process) -> bool {
        !process.frozen && !process.is_overdue && !self.hosts[host].suspended
    }

    /// Checks that a single instance that begins to work on this host works nowhere else.
    pub(super) fn check_single(&mut self, host: usize, slot: &Slot) {
        let works = |host: usize| {
            let mut own = self.runners.processes[host].iter();
            own.find(|process| {
                process.slot == *slot && process.service.is_exclusive() && self.is_working(host, process)
            })
        };
        if works(host).is_none() {
            return;
        }
        if self.has_sites() {
            return self.check_ticket(host, slot);
        }
        if let Some(other) = (0..self.hosts.len()).find(|&other| other != host && works(other).is_some()) {
            self.fail("S1", format!("{slot} works on n{host} and on n{other}"));
        }
    }

    /// Checks that a group of services that has started in a site has no process left in any other site (H3, H4).
    fn check_ticket(&mut self, host: usize, slot: &Slot) {
        let is_there = |other: &usize| self.runners.processes[*other].iter().any(|process| process.slot == *slot);
        let Some(other) = (0..self.hosts.len()).find(|other| *other != host && is_there(other)) else { return };
        let ends = self.runners.processes[other].iter().any(|process| process.slot == *slot && process.is_stopping);
        let (invariant, state) = if ends { ("H4", "has not stopped") } else { ("H3", "still runs") };
        self.fail(invariant, format!("{slot} starts in n{host}, and {state} in n{other}"));
    }
}
