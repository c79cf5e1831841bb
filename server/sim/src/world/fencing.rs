//! Simulated fence devices, watchdogs and instances that cannot end, with the checkers of F1 to F8. The checkers
//! inspect processes and power.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_core::{
    Command, Event,
    database::{ChangeKind, catalog::Edit, fencing::Proof},
    recovery::{FenceEvent, FenceWork, runner_releases},
    types::{
        DeviceName, Duration, Epoch, Instant, ServiceName, Slot,
        fencing::{Device, FenceConfig, WatchdogTerm},
        service::{Fencing, Service},
    },
    wire::{Act, FenceAction, FenceJob, FenceResult, Watchdog},
};

use super::{SimEvent, World};
use crate::host::{self, Time};

/// Prefix of the body of a service that opens disks. Each further byte is the number of one.
pub const DISK: &[u8] = b"disk";
const STEP_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout of each watchdog, and of each action of the fence agent.
const DEVICE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for which a member's right may be interrupted by a change of epochs.
const RIGHT_SLACK: Duration = Duration::from_millis(450);

/// A fault of the fence agent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeviceFault {
    /// Each action fails.
    Fails,
    /// No action ends.
    Hangs,
    /// `off` succeeds, and does nothing.
    IgnoresOff,
}

/// The fencing hardware of all hosts.
#[derive(Clone, Debug, Default)]
pub struct FencingModel {
    /// The present fault of the fence agent.
    pub fault: Option<DeviceFault>,
    /// The hosts on which instances with fencing do not end, until the power fails.
    pub stuck: BTreeSet<usize>,
    /// The same for single services, with or without fencing.
    pub stuck_services: BTreeSet<(usize, ServiceName)>,
    /// The hosts that have left in order, with quorum (F5).
    pub spared: BTreeSet<usize>,
    /// The number of hosts that the fence agent has switched off, and that watchdogs have reset.
    pub power_offs: usize,
    pub(super) is_active: bool,
    off: BTreeSet<usize>,
    /// The time at which each job ends, by executor, grant and id.
    jobs: BTreeMap<(usize, Epoch, u64), Time>,
    feeders: BTreeMap<usize, Feeder>,
    /// The last time at which each host had quorum.
    last_quorum: BTreeMap<usize, Time>,
}

#[derive(Clone, Debug, Default)]
struct Feeder {
    fed_at: Time,
    deadlines: BTreeMap<Slot, Instant>,
    /// The deadlines from earlier starts of the agent, until their instances have ended.
    inherited: BTreeMap<Slot, Instant>,
    /// The agent start that last got a confirmation, and the serial numbers in that confirmation.
    confirmed: (u64, BTreeSet<u64>),
}

impl FencingModel {
    pub(super) fn is_stuck(&self, host: usize, service: &Service) -> bool {
        self.stuck.contains(&host) && service.safeguards.fencing == Fencing::Required
            || self.stuck_services.contains(&(host, service.name.clone()))
    }

    pub(super) fn on_power_loss(&mut self, host: usize) {
        self.stuck.remove(&host);
        self.stuck_services.retain(|(at, _)| *at != host);
        self.feeders.remove(&host);
    }
}

impl World {
    /// Gives all started hosts a fence agent, a watchdog, both or neither. Returns whether a leader has recorded that.
    pub fn install_fencing(&mut self, has_agent: bool, has_watchdog: bool) -> bool {
        let mut config = FenceConfig { delay: Duration::from_secs(1), ..FenceConfig::default() };
        for (name, is_watchdog) in
            [has_agent.then_some(("pdu", false)), has_watchdog.then_some(("watchdog", true))].into_iter().flatten()
        {
            let Ok(name) = DeviceName::new(name) else { return false };
            let nodes = self.hosts.iter().filter(|of| of.starts > 0).map(|of| host::name(of.number)).collect();
            let device = Device {
                name: name.clone(),
                revision: 1,
                nodes,
                is_watchdog,
                power_on: true,
                timeout: DEVICE_TIMEOUT,
                body: Arc::default(),
            };
            config.devices.insert(name, Arc::new(device));
        }
        if !std::mem::replace(&mut self.fencing.is_active, true) {
            self.schedule(self.time, SimEvent::Fencing);
        }
        self.edit_catalog(vec![Edit::Fencing(Arc::new(config))])
    }

    /// Records a runner's report that its instance has ended. Returns whether that has succeeded, or was not needed.
    pub(super) fn record_instance_end(&mut self, act: &Act) -> bool {
        let (true, Act::HolderEnded { path, token }) = (self.fencing.is_active, act) else { return true };
        let rules = self.commit_change(|database| {
            let changes = runner_releases(&database.rules.catalog.fencing, path, *token, |_| true);
            Some(ChangeKind::Fencing { epoch: database.epoch, changes })
        });
        rules.is_some()
    }

    pub(super) fn step_fencing(&mut self) {
        self.schedule(self.time + STEP_INTERVAL, SimEvent::Fencing);
        for host in 0..self.hosts.len() {
            self.step_watchdog(host);
            let Some(node) = &self.hosts[host].node else { continue };
            self.fencing.off.remove(&host);
            let now = self.hosts[host].now(self.time);
            if node.quorum_status(now).lack.is_none() {
                self.fencing.last_quorum.insert(host, self.time);
            }
            if self.hosts[host].paused.is_none() {
                let work = node.recovery_layer().fence_work(now.at);
                self.update_feeder(host, &work);
                work.jobs.iter().for_each(|job| self.step_job(host, work.epoch, job));
            }
        }
    }

    fn update_feeder(&mut self, host: usize, work: &FenceWork) {
        let Some(device) = &work.watchdog else { return };
        let feeder = self.fencing.feeders.entry(host).or_insert(Feeder { fed_at: self.time, ..Feeder::default() });
        let confirmed = (self.hosts[host].starts, work.deadlines.iter().map(|(_, serial, _)| *serial).collect());
        if feeder.confirmed.0 != confirmed.0 {
            feeder.inherited.append(&mut feeder.deadlines);
        }
        feeder.deadlines = work.deadlines.iter().map(|(slot, _, deadline)| (slot.clone(), *deadline)).collect();
        let is_left = |slot: &Slot| self.runners.of(host).iter().any(|process| process.slot == *slot);
        feeder.inherited.retain(|slot, _| !feeder.deadlines.contains_key(slot) && is_left(slot));
        if feeder.confirmed != confirmed {
            feeder.confirmed = confirmed.clone();
            let watchdog =
                Watchdog { term: WatchdogTerm { revision: device.revision, timeout: DEVICE_TIMEOUT }, is_weak: false };
            self.handle(host, Event::Command(Command::Fencing(FenceEvent::Watchdog(Ok(watchdog), confirmed.1))));
        }
    }

    fn step_watchdog(&mut self, host: usize) {
        let Some(feeder) = self.fencing.feeders.get_mut(&host) else { return };
        let now = self.hosts[host].now(self.time).at;
        let is_overdue = self.runners.of(host).iter().any(|process| {
            feeder
                .deadlines
                .get(&process.slot)
                .or(feeder.inherited.get(&process.slot))
                .is_some_and(|deadline| *deadline <= now)
        });
        if !is_overdue && !self.hosts[host].suspended {
            feeder.fed_at = self.time;
        } else if feeder.fed_at + DEVICE_TIMEOUT <= self.time {
            self.log(|| format!("n{host} is RESET by its watchdog"));
            self.fencing.power_offs += 1;
            self.power_off(host);
        }
    }

    fn step_job(&mut self, host: usize, epoch: Epoch, job: &FenceJob) {
        let target = host::number(&job.target);
        if job.action == FenceAction::Off {
            self.check_power_off(host, target);
        }
        let end = *self
            .fencing
            .jobs
            .entry((host, epoch, job.id))
            .or_insert_with(|| self.time + self.rng.duration(STEP_INTERVAL, DEVICE_TIMEOUT / 3));
        let result = match (self.fencing.fault, job.action) {
            (fault, _) if self.time < end || fault == Some(DeviceFault::Hangs) => return,
            (Some(DeviceFault::Fails), _) => FenceResult::Failed("no connection".into()),
            (Some(DeviceFault::IgnoresOff), FenceAction::Off) => FenceResult::Off,
            (_, FenceAction::Off) => {
                self.fencing.power_offs += usize::from(self.fencing.off.insert(target));
                self.note(target, || "is switched off".to_owned());
                self.power_off(target);
                FenceResult::Off
            }
            (_, FenceAction::Status) if self.fencing.off.contains(&target) => FenceResult::Off,
            (_, FenceAction::Status) => FenceResult::On,
            (_, FenceAction::On) => {
                self.start(target);
                FenceResult::On
            }
        };
        self.log(|| format!("n{host} FENCES n{target}: {:?} gives {result:?}", job.action));
        self.handle(host, Event::Command(Command::Fencing(FenceEvent::Job(epoch, job.id, result))));
    }

    /// Checks a member that is switching a host off.
    fn check_power_off(&mut self, host: usize, target: usize) {
        let Some(node) = &self.hosts[host].node else { return };
        let (voters, view) = (node.quorum_status(self.hosts[host].now(self.time)).voters, node.view().view);
        let stays =
            |name| host::number(name) != target && view.as_ref().is_some_and(|view| view.member(name).is_some());
        let (invariant, reason) = if host == target
            || self.fencing.last_quorum.get(&host).is_none_or(|last| *last + RIGHT_SLACK < self.time)
        {
            ("F2", "without the right to")
        } else if 2 * voters.iter().filter(|voter| stays(&voter.name)).count() <= voters.len() {
            ("F4", "although quorum needs it")
        } else if self.fencing.spared.contains(&target) {
            ("F5", "although its instances have ended")
        } else {
            return;
        };
        self.fail(invariant, format!("n{host} switches n{target} off {reason}"));
    }

    /// Returns the disks that a new process opens: its own, and those of the process that it follows. No other host may have one (F8).
    pub(super) fn open_disks(&mut self, host: usize, service: &Service) -> BTreeSet<u8> {
        let earlier = self
            .runners
            .of(host)
            .iter()
            .filter(|process| service.placement.with.as_ref() == Some(&process.slot.service));
        let own = service.body.strip_prefix(DISK).unwrap_or_default();
        let disks: BTreeSet<u8> = earlier.flat_map(|process| &process.disks).chain(own).copied().collect();
        for other in (0..self.hosts.len()).filter(|other| *other != host) {
            if let Some(user) = self.runners.of(other).iter().find(|process| !process.disks.is_disjoint(&disks)) {
                let message = format!(
                    "{} opens {disks:?} on n{host}, and {} has {:?} on n{other}",
                    service.name, user.slot, user.disks
                );
                self.fail("F8", message);
            }
        }
        disks
    }

    /// Checks that nothing of an instance with fencing is left elsewhere when it starts, not even on a suspended machine.
    pub(super) fn check_proof(&mut self, host: usize, slot: &Slot) {
        let has_instance = |other: &usize| {
            self.runners
                .of(*other)
                .iter()
                .any(|entry| entry.slot == *slot && entry.service.safeguards.fencing == Fencing::Required)
        };
        let Some(other) = (0..self.hosts.len()).filter(|other| *other != host).find(has_instance) else { return };
        let proof =
            self.catalog().and_then(|catalog| Some(catalog.fencing.proofs.get(&host::name(other))?.proof.clone()));
        let invariant = match proof {
            Some(Proof::Watchdog) => "F7",
            Some(_) => "F3",
            None if self.hosts.iter().all(|entry| entry.starts > 1 || entry.node.is_none()) => "F6",
            None => "F1",
        };
        self.fail(invariant, format!("{slot} starts on n{host}, and is still there on n{other}; proof: {proof:?}"));
    }
}
