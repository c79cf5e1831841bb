//! Periodic checks of fence devices. They also detect a device that reports a running node as off.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{Fencer, Input, MAX_EXECUTORS};
use crate::{
    database::fencing::{FenceChange, FenceState},
    types::{DeviceName, Duration, Instant, NodeName},
    wire::{FenceAction, FenceResult},
};

/// Time between two checks of a device by one member.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// A check starts only while fewer than this many jobs are open.
const MAX_OPEN_JOBS: usize = 8;
/// A status report that comes this long after a device said "off" shows that the node still runs.
const MAX_REPORT_DELAY: Duration = Duration::from_secs(2);

/// The check of one device for one node, by one member.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct DeviceCheck {
    /// The device.
    pub device: DeviceName,
    /// The member that calls the device.
    pub executor: NodeName,
    /// The last answer to `status`; none before the first.
    pub result: Option<FenceResult>,
    due: Instant,
    job: Option<u64>,
}

#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Checks {
    first_due: Instant,
    by_target: BTreeMap<NodeName, Vec<DeviceCheck>>,
    /// Members that a device has reported as off, and when. If such a member still reports, the device is distrusted.
    reported_off: BTreeMap<(DeviceName, NodeName), Instant>,
    /// Members that a power-off test may have switched off by mistake, and when.
    unconfirmed: BTreeMap<NodeName, Instant>,
}

impl Checks {
    pub fn starting_at(first: Instant) -> Self {
        Self { first_due: first, ..Self::default() }
    }

    pub fn failing_executors(&self, target: &NodeName) -> BTreeSet<&NodeName> {
        let checks = self.by_target.get(target).into_iter().flatten();
        let failing = checks.filter(|check| matches!(check.result, Some(FenceResult::Failed(_))));
        failing.map(|check| &check.executor).collect()
    }

    /// Notes that a device reports a node as off. A member may just have failed, so only its next report proves the
    /// device wrong.
    pub fn note_reported_off(&mut self, input: &Input<'_>, device: &DeviceName, node: &NodeName) {
        if input.members.contains(&node) {
            self.reported_off.entry((device.clone(), node.clone())).or_insert(input.now);
        }
    }
}

impl Fencer {
    /// Creates the checks, if there are none yet.
    pub fn plan_checks(&mut self, state: &FenceState, members: &[&NodeName]) {
        if !self.checks.by_target.is_empty() {
            return;
        }
        for device in state.config.devices.values().filter(|device| !device.is_watchdog) {
            for target in &device.nodes {
                let executors = members.iter().copied().filter(|member| *member != target).take(MAX_EXECUTORS).cloned();
                let due = self.checks.first_due;
                let check =
                    |executor| DeviceCheck { device: device.name.clone(), executor, result: None, due, job: None };
                self.checks.by_target.entry(target.clone()).or_default().extend(executors.map(check));
            }
        }
    }

    /// Returns the checks of a node's devices. A false "off" appears only after the distrust is recorded, so that a
    /// restart cannot undo it.
    pub fn checks_of(&self, target: &NodeName, state: &FenceState) -> Vec<DeviceCheck> {
        let mut checks = self.checks.by_target.get(target).cloned().unwrap_or_default();
        for check in &mut checks {
            let device_and_node = (check.device.clone(), target.clone());
            check.result.take_if(|_| {
                self.checks.reported_off.contains_key(&device_and_node) && !state.distrusted.contains(&device_and_node)
            });
        }
        checks
    }

    /// Makes all checks due, and forgets their results.
    pub fn check_now(&mut self) {
        self.checks.first_due = Instant::ZERO;
        for check in self.checks.by_target.values_mut().flatten() {
            self.jobs.cancel(check.job.take());
            (check.result, check.due) = (None, Instant::ZERO);
        }
    }

    /// Returns the members whose next report would show that a device has not switched them off.
    pub fn members_to_poll(&self, now: Instant) -> impl Iterator<Item = &NodeName> {
        let entries =
            self.checks.reported_off.iter().map(|((_, node), since)| (node, since)).chain(&self.checks.unconfirmed);
        entries.filter(move |(_, since)| now.since(**since) >= MAX_REPORT_DELAY).map(|(node, _)| node)
    }

    /// Returns whether a power-off test must stay open: its device may have hit another member, whose loss is not known yet.
    pub fn awaits_reports(&self) -> bool {
        !self.checks.unconfirmed.is_empty()
    }

    pub(super) fn on_member_alive(&mut self, now: Instant, from: &NodeName) {
        self.checks.unconfirmed.retain(|node, since| node != from || now.since(*since) < MAX_REPORT_DELAY);
        if self.awaits_reports() {
            return;
        }
        for ((device, node), since) in self.checks.reported_off.clone() {
            if node == *from && now.since(since) >= MAX_REPORT_DELAY {
                self.record(FenceChange::Trust(device, node, false));
            }
        }
    }

    pub(super) fn step_checks(&mut self, input: &Input<'_>) {
        let mut jobs = self.jobs.open.values();
        if jobs.any(|(_, job, _)| job.action == FenceAction::Off && input.state.has_test(&job.target)) {
            self.checks.unconfirmed = input.members.iter().map(|node| ((*node).clone(), input.now)).collect();
        }
        self.checks.reported_off.retain(|device_and_node, _| {
            !input.state.distrusted.contains(device_and_node) || input.state.has_test(&device_and_node.1)
        });
        let mut by_target = core::mem::take(&mut self.checks.by_target);
        for (target, checks) in &mut by_target {
            checks.iter_mut().for_each(|check| self.step_check(input, target, check));
        }
        self.checks.by_target = by_target;
    }

    fn step_check(&mut self, input: &Input<'_>, target: &NodeName, check: &mut DeviceCheck) {
        // Many devices allow only one session, so a check waits until its device has no other job.
        let is_free = || {
            self.jobs.open.len() < MAX_OPEN_JOBS
                && self.jobs.open.values().all(|(_, job, _)| job.device.name != check.device)
        };
        let is_switching_on = self.attempts.get(target).is_some_and(|attempt| attempt.switches_on);
        if check.job.is_none() && !is_switching_on && check.due <= input.now && is_free() {
            check.job = self.jobs.start(input, &check.executor, target, &(check.device.clone(), FenceAction::Status));
        }
        let Some(result) = check.job.and_then(|id| self.jobs.finish(input.now, id)) else { return };
        // A device that switches the wrong machine also says "on". So no check restores trust.
        if result == FenceResult::Off && !input.state.power_offs.contains(&(check.device.clone(), target.clone())) {
            self.checks.note_reported_off(input, &check.device, target);
        }
        (check.job, check.due, check.result) = (None, input.now + CHECK_INTERVAL, Some(result));
    }
}
