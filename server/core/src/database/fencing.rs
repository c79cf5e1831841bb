//! The durable state of fencing. A *duty* records that an instance may run on a node, and outlasts all agents (F6).
//! A *proof* is evidence that the instance has ended. A *probe* checks whether a resource is active on a node, and a
//! *suspect* is a node that may have a resource without a duty. A *level* is a set of devices that switch a node off.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use super::catalog::Usage;
use crate::types::{
    DeviceName, Duration, Identity, NodeName, ServiceName, Slot, Token, WallTime,
    fencing::{FenceConfig, Level, WatchdogTerm},
    service::Units,
};

/// A node that is fenced twice within this time stays off.
const REFENCE_WINDOW_MILLIS: u64 = 600_000;
/// Maximum number of nodes whose last proof is stored (L1).
const MAX_PROOFS: usize = 1000;
/// Maximum number of names that a message lists.
const MAX_LISTED: usize = 8;

/// Devices, duties and proofs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct FenceState {
    /// The devices.
    pub config: Arc<FenceConfig>,
    /// The duties, by instance. An instance with a duty starts on no other node.
    pub duties: BTreeMap<Slot, Duty>,
    /// The catalog revision at which each service got its present resource, which an older duty may still cover.
    pub resource_revisions: BTreeMap<ServiceName, u64>,
    /// New services with fencing, until their first duty or suspect. All voters must probe for their resources.
    pub unprobed: BTreeSet<ServiceName>,
    /// Nodes of a lost cluster. The last duties of that cluster are unknown, so each node may run any instance until it
    /// joins or an operator confirms it.
    pub former_nodes: BTreeSet<NodeName>,
    /// Services whose resource may be on a node without a duty: a probe has found it there, or is still due.
    pub suspects: BTreeSet<(ServiceName, NodeName)>,
    /// The last proof for each node.
    pub proofs: BTreeMap<NodeName, ProofRecord>,
    /// Devices that may be miswired for a node. They give no proof for that node.
    pub distrusted: BTreeSet<(DeviceName, NodeName)>,
    /// Devices that were asked to switch a node off, and not yet to switch it on.
    pub power_offs: BTreeSet<(DeviceName, NodeName)>,
    /// The agents whose nodes an operator wants switched off as a test.
    pub test_targets: BTreeSet<Identity>,
    /// The number of the level that the test uses, from 1; 0 for the first level that works.
    pub test_level: u32,
}

/// The record that an instance may run on a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Duty {
    /// The agent that runs the instance, with its boot.
    pub holder: Identity,
    /// The number under which that agent requested the duty. The agent never reuses a number that it has given up.
    pub serial: u64,
    /// The fencing token of the instance.
    pub token: Option<Token>,
    /// The reason for the duty.
    pub kind: DutyKind,
    /// Time within which the instance and its dependents should end after the lease of their node has expired.
    pub loss_time: Duration,
    /// The watchdog that guards the instance.
    pub watchdog: Option<WatchdogTerm>,
    /// The resources that the instance may have open.
    pub usage: Usage,
    /// The first catalog revision in which one of these resources has lost its service; none while each has its
    /// service. The catalog keeps this up to date.
    pub removal: Option<u64>,
}

/// The reason for a duty. The holder's node and an operator can end a duty of any kind.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum DutyKind {
    /// The instance may run for longer than its exclusive lock is reserved. A timeout ends the duty.
    Timed,
    /// The service has manual failover.
    Manual,
    /// The instance has failed to stop, or its agent has left it running in maintenance.
    FailedStop,
    /// The service requires fencing. A device or a watchdog ends the duty.
    Fencing,
}

/// Evidence that instances have ended on a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Proof {
    /// These devices have switched the node off, and say that it is off.
    Devices(Level),
    /// The timeout of the watchdog has expired.
    Watchdog,
    /// The node itself reports it.
    Node,
    /// An operator confirms it.
    Operator,
}

/// The last proof for a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ProofRecord {
    /// The agent that the proof is about, with its boot.
    pub holder: Identity,
    /// The evidence.
    pub proof: Proof,
    /// The time of the proof.
    pub time: WallTime,
    /// The time at which a device last fenced the node, apart from tests.
    pub last_off: Option<WallTime>,
    /// Whether the node is still to be switched on.
    pub power_on: bool,
}

/// A change of the state.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum FenceChange {
    /// Records or updates a duty, unless another node holds it.
    Begin(Slot, Duty),
    /// Ends duties.
    Release {
        /// The holder of the duties.
        holder: Identity,
        /// The instances, with the serial numbers of their duties.
        slots: Vec<(Slot, u64)>,
        /// The evidence; none for an ordinary stop or a timeout.
        proof: Option<Proof>,
    },
    /// Sets whether a device gives proof for a node.
    Trust(DeviceName, NodeName, bool),
    /// Sets whether a device may have switched a node off.
    PowerOff(DeviceName, NodeName, bool),
    /// Begins a test, with its [`FenceState::test_level`].
    BeginTest(Identity, u32),
    /// Abandons a test.
    AbandonTest(Identity),
    /// Ends the attempts to switch a node on.
    EndPowerOn(NodeName),
    /// Ends the wait for a node of a lost cluster.
    ClearFormerNode(NodeName),
    /// Adds a suspect (true), or clears it (false).
    Suspect((ServiceName, NodeName), bool),
    /// Adds a line to the history.
    Note(String),
}

/// Returns the first few names, with commas.
pub fn format_names<T: fmt::Display>(names: impl IntoIterator<Item = T>) -> String {
    let mut names = names.into_iter();
    let first = names.by_ref().take(MAX_LISTED).map(|name| name.to_string()).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Devices(level) => write!(f, "switched off by {}", format_names(level)),
            Self::Watchdog => f.write_str("the time of its watchdog is over"),
            Self::Node => f.write_str("the node reports that nothing is left"),
            Self::Operator => f.write_str("confirmed by an operator"),
        }
    }
}

impl FenceState {
    /// Replaces the devices. A distrusted device stays distrusted when it changes, and so do its replacements, however
    /// late they come.
    pub(super) fn configure(&mut self, config: Arc<FenceConfig>) {
        for (name, node) in core::mem::take(&mut self.distrusted) {
            let (old, new) = (self.config.levels_of(&node).concat(), config.levels_of(&node).concat());
            let inherits_distrust =
                |device: &DeviceName| if new.contains(&name) { *device == name } else { !old.contains(device) };
            let mut successors: Vec<_> = new.iter().filter(|device| inherits_distrust(device)).collect();
            successors.extend(successors.is_empty().then_some(&name));
            self.distrusted.extend(successors.into_iter().map(|device| (device.clone(), node.clone())));
        }
        self.power_offs
            .retain(|(name, node)| config.devices.get(name).is_some_and(|device| device.nodes.contains(node)));
        self.config = config;
    }

    /// Returns the nodes that have a duty for a service.
    pub fn holders<'a>(&'a self, service: &'a ServiceName) -> impl Iterator<Item = &'a NodeName> {
        let duties = self.duties.range(Slot { service: service.clone(), index: 0 }..);
        duties.take_while(move |(slot, _)| slot.service == *service).map(|(_, duty)| &duty.holder.name)
    }

    /// Returns the nodes that may run a service although no duty says so.
    pub fn unaccounted_nodes<'a>(&'a self, service: &'a ServiceName) -> impl Iterator<Item = &'a NodeName> {
        self.former_nodes.iter().chain(self.suspect_nodes(service))
    }

    /// Returns the nodes on which a probe has found the resource of a service, or is still due.
    pub fn suspect_nodes<'a>(&'a self, service: &'a ServiceName) -> impl Iterator<Item = &'a NodeName> {
        let suspects = self.suspects.range((service.clone(), NodeName::lowest())..);
        suspects.take_while(move |(name, _)| name == service).map(|(_, node)| node)
    }

    /// Returns the changes that clear a node as a suspect and as a former node.
    #[must_use]
    pub fn clearing_changes(&self, node: &NodeName) -> Vec<FenceChange> {
        let suspects = self
            .suspects
            .iter()
            .filter(|(_, other)| other == node)
            .map(|suspect| FenceChange::Suspect(suspect.clone(), false));
        suspects.chain(self.former_nodes.get(node).cloned().map(FenceChange::ClearFormerNode)).collect()
    }

    /// Returns whether an operator wants a node switched off as a test.
    #[must_use]
    pub fn has_test(&self, node: &NodeName) -> bool {
        self.test_targets.iter().any(|target| target.name == *node)
    }

    /// Returns whether services would wait for a lost node, and no device can give the proof in its place.
    #[must_use]
    pub fn needs_return_of(&self, node: &NodeName) -> bool {
        let has_duty = self
            .duties
            .values()
            .any(|duty| duty.holder.name == *node && matches!(duty.kind, DutyKind::Fencing | DutyKind::FailedStop));
        has_duty && self.usable_levels(node).is_empty() || self.suspects.iter().any(|(_, other)| other == node)
    }

    /// Returns whether a device was asked to switch a node off, and not yet to switch it on.
    #[must_use]
    pub fn has_power_off(&self, node: &NodeName) -> bool {
        self.power_offs.iter().any(|(_, other)| other == node)
    }

    /// Returns the levels that may fence a node: the trusted levels. A test on which no instance depends uses its own
    /// level, or else the distrusted levels, if any.
    #[must_use]
    pub fn usable_levels(&self, node: &NodeName) -> Vec<Level> {
        let is_trusted =
            |level: &Level| level.iter().all(|name| !self.distrusted.contains(&(name.clone(), node.clone())));
        let levels = self.config.levels_of(node);
        let is_test = self.has_test(node) && self.duties.values().all(|duty| duty.holder.name != *node);
        if is_test && let Some(index) = self.test_level.checked_sub(1) {
            return levels.into_iter().nth(index as usize).into_iter().collect();
        }
        let (trusted, distrusted_levels): (Vec<_>, Vec<_>) = levels.into_iter().partition(is_trusted);
        if is_test && !distrusted_levels.is_empty() { distrusted_levels } else { trusted }
    }

    /// Returns the changes that end the selected duties, one for each holder.
    pub fn release_changes(
        &self,
        proof: Option<&Proof>,
        is_selected: impl Fn(&Slot, &Duty) -> bool,
    ) -> Vec<FenceChange> {
        let mut holders: BTreeMap<&Identity, Vec<(Slot, u64)>> = BTreeMap::new();
        for (slot, duty) in self.duties.iter().filter(|(slot, duty)| is_selected(slot, duty)) {
            holders.entry(&duty.holder).or_default().push((slot.clone(), duty.serial));
        }
        let release = |(holder, slots): (&Identity, _)| FenceChange::Release {
            holder: holder.clone(),
            slots,
            proof: proof.cloned(),
        };
        holders.into_iter().map(release).collect()
    }

    /// Applies a change, and returns its line for the history, if it has one. A proof also removes the instances from
    /// `unsupervised`. The own report of a node in maintenance does not, since its operator may start them again.
    pub fn apply(
        &mut self,
        now: WallTime,
        change: FenceChange,
        unsupervised: &mut Units,
        is_maintained: impl Fn(&NodeName) -> bool,
    ) -> Option<String> {
        match change {
            FenceChange::Begin(slot, duty) => {
                self.unprobed.remove(&slot.service);
                let existing = self.duties.get(&slot);
                if existing.is_none_or(|existing| existing.holder.name == duty.holder.name) {
                    let removal = existing.and_then(|existing| existing.removal).or(duty.removal);
                    self.duties.insert(slot, Duty { removal, ..duty });
                }
                None
            }
            FenceChange::Release { holder, mut slots, proof } => {
                slots.retain(|(slot, serial)| {
                    self.duties.get(slot).is_some_and(|duty| duty.holder == holder && duty.serial == *serial)
                });
                for (slot, _) in &slots {
                    self.duties.remove(slot);
                    if proof.as_ref().is_some_and(|proof| *proof != Proof::Node || !is_maintained(&holder.name)) {
                        unsupervised.remove(&(slot.clone(), holder.name.clone()));
                    }
                }
                if matches!(proof, Some(Proof::Devices(_))) && !slots.is_empty() {
                    unsupervised.retain(|(_, node)| *node != holder.name);
                }
                self.record_proof(now, &holder, &slots, proof?)
            }
            FenceChange::Trust(device, node, true) => {
                let line = format!("{device} has switched {node} off in a test, and is trusted again");
                self.distrusted.remove(&(device, node)).then_some(line)
            }
            FenceChange::Trust(device, node, false) => {
                let line = format!("{device} may not be wired to {node}, and gives no proof any more");
                self.proofs.remove(&node);
                self.test_targets.retain(|target| target.name != node);
                self.distrusted.insert((device, node)).then_some(line)
            }
            FenceChange::PowerOff(device, node, true) => {
                self.power_offs.insert((device, node));
                None
            }
            FenceChange::PowerOff(device, node, false) => {
                self.power_offs.remove(&(device, node));
                None
            }
            // Two tests at once could not show which device has switched off which node, so the second is ignored.
            FenceChange::BeginTest(..) if !self.test_targets.is_empty() => None,
            FenceChange::BeginTest(target, level) => {
                self.test_level = level;
                self.test_targets.insert(target.clone()).then(|| format!("power-off test of {} requested", target.name))
            }
            FenceChange::AbandonTest(target) => {
                self.test_targets.remove(&target).then(|| format!("power-off test of {} failed", target.name))
            }
            FenceChange::EndPowerOn(node) => {
                self.proofs.get_mut(&node)?.power_on = false;
                None
            }
            FenceChange::ClearFormerNode(node) => {
                self.former_nodes.remove(&node).then(|| format!("{node} of the lost cluster is accounted for"))
            }
            FenceChange::Suspect(suspect, true) => {
                self.unprobed.remove(&suspect.0);
                self.suspects.insert(suspect);
                None
            }
            FenceChange::Suspect(suspect, false) => {
                self.suspects.remove(&suspect);
                None
            }
            FenceChange::Note(line) => Some(line),
        }
    }

    fn record_proof(
        &mut self,
        time: WallTime,
        holder: &Identity,
        slots: &[(Slot, u64)],
        proof: Proof,
    ) -> Option<String> {
        let (node, is_off) = (&holder.name, matches!(proof, Proof::Devices(_)));
        let is_test = is_off && self.test_targets.remove(holder);
        if slots.is_empty() && !is_test {
            return None;
        }
        // A power-off clears all suspects of the node, and a watchdog only those of the services that it guarded.
        // Other proofs clear none: an agent that has not probed knows only its own instances.
        let is_reset_by_watchdog =
            |service: &ServiceName| proof == Proof::Watchdog && slots.iter().any(|(slot, _)| slot.service == *service);
        self.suspects.retain(|(service, other)| other != node || !is_off && !is_reset_by_watchdog(service));
        let previous_off = self.proofs.get(node).and_then(|record| record.last_off);
        let is_real_off = is_off && !is_test;
        let stays_off = is_real_off
            && previous_off.is_some_and(|previous_off| time.0.abs_diff(previous_off.0) < REFENCE_WINDOW_MILLIS);
        let mut line = format!("{node}: {proof}");
        if !slots.is_empty() {
            line += &format!("; {} may start elsewhere", format_names(slots.iter().map(|(slot, _)| slot)));
        }
        if stays_off {
            line += "; it stays off, since it was fenced twice in 10 minutes";
        }
        let (last_off, power_on) = (is_real_off.then_some(time).or(previous_off), is_off && !stays_off);
        self.proofs.insert(node.clone(), ProofRecord { holder: holder.clone(), proof, time, last_off, power_on });
        if self.proofs.len() > MAX_PROOFS {
            let oldest = self.proofs.iter().min_by_key(|(_, record)| record.time)?.0.clone();
            self.proofs.remove(&oldest);
        }
        Some(line)
    }
}
