//! Fencing at the primary: which nodes are switched off, and which proofs end the duties of lost nodes. A *duty* is the
//! durable record that an instance may run on a node (its *holder*). A *proof* is evidence from a fence device or a
//! watchdog that the instance has ended there. An *executor* is a member that calls a device. A *test* is an operator's
//! request to switch a running node off, to check its devices.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{MemberRecord, Outbox, Primary};
use crate::{
    database::{
        ChangeKind,
        catalog::Scope,
        fencing::{Duty, DutyKind, FenceChange, Proof},
    },
    quorum::RecordedGrants,
    recovery::fencer::Input,
    types::{Duration, Identity, Instant, NodeName, ServiceName, Slot, service::LossTimes},
    wire::{RecoveryMessage, UnitReport, UnitState},
};

/// Minimum fence delay for a node that the primary has never met: after a power failure it may still be booting.
const STARTUP_DELAY: Duration = Duration::from_secs(30);
/// Maximum extra delay for a node that has reconnected, and waits for the end of its flap damping.
pub const RETURN_TIME: Duration = Duration::from_secs(35);
/// Maximum number of changes in one log entry.
const MAX_CHANGES_PER_ENTRY: usize = 256;

/// Facts from the lower layers, renewed with each heartbeat.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Conditions {
    /// Whether the primary has the right to act under its grant (F2).
    pub has_quorum: bool,
    /// The voters that are not members; none unless a new resource waits for all voters to check whether it runs.
    pub absent_voters: Option<BTreeSet<NodeName>>,
    /// Whether the cluster records duties. A cluster of clusters does not.
    pub has_duties: bool,
    /// Whether quorum ends when the leaving members are gone.
    pub quorum_ends: bool,
    /// The members that are to be fenced, as many as quorum can spare (F4).
    pub expendable: BTreeSet<NodeName>,
    /// Lost holders of duties that this agent has never met.
    pub never_seen: BTreeSet<NodeName>,
    /// Lost holders of duties that have reconnected, and are about to join.
    pub rejoining: BTreeSet<NodeName>,
}

/// The nodes that [`Conditions`] are about.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Absences {
    /// Members that are leaving.
    pub leaving: BTreeSet<NodeName>,
    /// Members that are to be fenced.
    pub targets: BTreeSet<NodeName>,
    /// Lost holders of duties.
    pub lost: BTreeSet<NodeName>,
}

/// Returns how long another machine must wait for `time` to pass, with a margin for clock drift and for killing
/// processes.
pub fn with_drift_margin(time: Duration) -> Duration {
    time + time / 32 + LossTimes::LOCAL.margin
}

impl Primary {
    pub(in crate::recovery) fn absences(&self) -> Absences {
        let names = |selects: &dyn Fn(&MemberRecord) -> bool| {
            self.members.values().filter(|member| selects(member)).map(|member| member.host.name.clone()).collect()
        };
        Absences {
            leaving: names(&|member| member.host.leaving),
            targets: names(&|member| self.is_fence_target(member)),
            lost: self.lost_duties().map(|(_, duty)| duty.holder.name.clone()).collect(),
        }
    }

    /// Returns whether a member is to be fenced: for a test, or after a failed stop.
    pub(super) fn is_fence_target(&self, member: &MemberRecord) -> bool {
        let state = &self.catalog.fencing;
        !state.config.devices.is_empty()
            && (member.safety.as_ref().is_some_and(|safety| state.test_targets.contains(&safety.identity))
                || self.asks_for_fencing(member))
            && self.may_fence(&member.host.name)
    }

    /// Returns whether a failed stop or start keeps a test from switching a member off.
    fn prevents_test(&self, member: &MemberRecord) -> bool {
        let has_failed = |unit: Option<&UnitReport>| unit.is_some_and(|unit| unit.state == UnitState::Failed);
        (member.units.values().any(|unit| unit.safety.is_stuck) || self.starts_before_test(member).any(has_failed))
            && !self.asks_for_fencing(member)
    }

    /// Returns the instances with fencing that must be ready elsewhere before a test; none for one without a report.
    fn starts_before_test(&self, member: &MemberRecord) -> impl Iterator<Item = Option<&UnitReport>> {
        let is_before_call = !self.catalog.fencing.has_power_off(&member.host.name) && !self.asks_for_fencing(member);
        let must_be_ready = move |(slot, node): &&(Slot, NodeName)| {
            let requires_fencing =
                || self.service_of(slot).is_some_and(|service| self.catalog.requires_fencing(service));
            is_before_call && requires_fencing() && !self.is_finished(slot, node)
        };
        self.placement.units.iter().filter(must_be_ready).map(|(slot, node)| self.unit(slot, node))
    }

    /// Returns whether a device may switch a node off.
    pub(super) fn may_fence(&self, node: &NodeName) -> bool {
        let state = &self.catalog.fencing;
        let awaits_test =
            state.has_test(node) && self.members.contains_key(node) && !state.config.levels_of(node).is_empty();
        // A node of a cluster that was abandoned by mistake may still be working, so it is never switched off.
        !state.former_nodes.contains(node)
            && !self.is_in_maintenance(node)
            && (awaits_test || !state.usable_levels(node).is_empty())
    }

    /// Returns whether a device would switch a member off after its loss.
    pub(super) fn would_fence(&self, node: &NodeName) -> bool {
        !self.is_exempt_by_maintenance(node, false) && !self.catalog.fencing.usable_levels(node).is_empty()
    }

    pub(super) fn is_in_maintenance(&self, node: &NodeName) -> bool {
        self.is_exempt_by_maintenance(node, self.members.contains_key(node))
    }

    /// Returns whether maintenance exempts a node from fencing by devices, as a member or as a lost node.
    pub(super) fn is_exempt_by_maintenance(&self, node: &NodeName, is_member: bool) -> bool {
        // A service with several instances is in maintenance everywhere, so it counts only if it was named itself.
        let exempts_node = |name: &ServiceName| {
            let service = self.catalog.services.get(name);
            // On a lost node only services with fencing count, so that no other delays the failover of storage.
            (is_member || service.is_some_and(|definition| self.catalog.requires_fencing(definition)))
                && (self.catalog.in_maintenance.contains_key(&Scope::Service(name.clone()))
                    || service.is_some_and(|service| service.is_single()))
        };
        [Scope::Cluster, Scope::Node(node.clone())].iter().any(|scope| self.catalog.in_maintenance.contains_key(scope))
            || self.catalog.unsupervised.iter().any(|(slot, at)| {
                at == node && exempts_node(&slot.service) && self.catalog.is_maintained(&slot.service, node)
            })
    }

    /// Returns the members, the best executor first.
    pub(super) fn executors(&self) -> Vec<&NodeName> {
        let mut members: Vec<&MemberRecord> = self.members.values().collect();
        members.sort_by_key(|member| (member.host.leaving, !member.host.runs_services));
        members.into_iter().map(|member| &member.host.name).collect()
    }

    /// Returns the time for which the holder of a duty has certainly had no right to act. A timed duty extends the
    /// reservation of a name, so it also counts from the end of the holder's lease.
    fn absence_time(&self, now: Instant, duty: &Duty) -> Duration {
        let Some(since) = self.lost_since.get(&duty.holder).copied() else { return Duration::ZERO };
        now.since(if duty.kind == DutyKind::Timed { since.min(self.exclusive_since) } else { since })
    }

    /// Returns the time that a lost node has to stop its instances, or to return, before a device fences it.
    pub(super) fn fence_delay(&self, node: &NodeName) -> Duration {
        let duties = self.catalog.fencing.duties.values();
        let duties = duties.filter(|duty| duty.holder.name == *node && duty.kind == DutyKind::Fencing);
        let startup = self.conditions.never_seen.contains(node).then_some(STARTUP_DELAY);
        let delay =
            duties.map(|duty| duty.loss_time).chain(startup).fold(self.catalog.fencing.config.delay, Duration::max);
        match self.conditions.rejoining.contains(node) {
            true => delay + RETURN_TIME,
            false if self.was_fenced_for_failed_stop(node) => Duration::ZERO,
            false => delay,
        }
    }

    /// Returns whether a device was ordered to switch off a lost node that has a service with `fence_on_stop_failure`.
    /// The grant of that call may end before its proof.
    fn was_fenced_for_failed_stop(&self, node: &NodeName) -> bool {
        let state = &self.catalog.fencing;
        let fences_on_failure =
            |slot: &Slot| self.service_of(slot).is_some_and(|service| service.safeguards.fence_on_stop_failure);
        !self.members.contains_key(node)
            && state.has_power_off(node)
            && state.duties.iter().any(|(slot, duty)| duty.holder.name == *node && fences_on_failure(slot))
    }

    /// Returns the time after which a duty ends by itself or by its watchdog; none if time does not end it (F7).
    pub(super) fn expiry(&self, slot: &Slot, duty: &Duty) -> Option<Duration> {
        let node = &duty.holder.name;
        let reset_time = match duty.kind {
            _ if self.is_outdated(slot, duty) => return None,
            DutyKind::Timed => Duration::ZERO,
            _ if self.catalog.fencing.former_nodes.contains(node) => return None,
            _ if self.catalog.unsupervised.contains(&(slot.clone(), node.clone())) => return None,
            _ => {
                let term = duty.watchdog?;
                self.catalog.fencing.config.watchdog(node).filter(|device| device.revision == term.revision)?;
                term.reset_time()
            }
        };
        Some(with_drift_margin(duty.loss_time + reset_time))
    }

    /// Returns the nodes whose devices may be swapped. A test begins with all nodes present; here its target is still a
    /// member, and other nodes are lost.
    fn miswired_nodes(&self) -> Vec<&NodeName> {
        let state = &self.catalog.fencing;
        let Some(target) = state.test_targets.iter().find(|target| self.members.contains_key(&target.name)) else {
            return Vec::new();
        };
        let is_lost = |node: &&NodeName| !self.members.contains_key(*node) && !state.config.levels_of(node).is_empty();
        let mut nodes: Vec<_> = state.config.nodes().into_iter().filter(is_lost).collect();
        nodes.extend((!nodes.is_empty()).then_some(&target.name));
        nodes
    }

    /// Returns the nodes that devices are to switch off now.
    fn fence_targets(&self, now: Instant) -> BTreeSet<NodeName> {
        if !self.miswired_nodes().is_empty() {
            return BTreeSet::new();
        }
        let lost = self.lost_duties().filter(|(_, duty)| duty.kind == DutyKind::Fencing);
        let lost: BTreeSet<_> = lost.map(|(_, duty)| (&duty.holder.name, self.absence_time(now, duty))).collect();
        // The device may have been unreachable for as long as the node, so a reconnected node gets time to join.
        let has_just_returned = |node: &NodeName| {
            self.conditions.rejoining.contains(node)
                && self.connected_since.get(node).is_some_and(|since| now.since(*since) < RETURN_TIME)
        };
        let due =
            lost.into_iter().filter(|(node, absence)| *absence >= self.fence_delay(node) && !has_just_returned(node));
        let due = due.map(|(node, _)| node);
        let tests = self.catalog.fencing.test_targets.iter().map(|target| &target.name);
        let absent = due.chain(tests).filter(|node| !self.members.contains_key(*node) && self.may_fence(node));
        let is_evacuated = |member: &MemberRecord| {
            let pins = self.pins();
            let cannot_stop =
                |unit: &UnitReport| unit.safety.is_stuck || pins.contains(&(&unit.slot.service, &member.host.name));
            !self.prevents_test(member)
                && self.starts_before_test(member).next().is_none()
                && member.units.values().all(|unit| !unit.state.is_live() || cannot_stop(unit))
        };
        let members =
            self.conditions.expendable.iter().filter(|node| self.members.get(*node).is_some_and(is_evacuated));
        absent.chain(members).cloned().collect()
    }

    /// Removes members from the targets until all members have confirmed that they still run.
    fn confirm_targets(&mut self, mut targets: BTreeSet<NodeName>) -> BTreeSet<NodeName> {
        if targets.iter().all(|node| !self.members.contains_key(node)) {
            self.unconfirmed_members = None;
        } else if !self.unconfirmed_members.get_or_insert_with(|| self.members.keys().cloned().collect()).is_empty() {
            targets.retain(|node| !self.members.contains_key(node));
        }
        targets
    }

    /// Does the periodic work of one heartbeat. `can_record` says that no earlier record is in flight to the log.
    pub fn on_timer(&mut self, now: Instant, conditions: Conditions, can_record: bool) -> Outbox {
        let mut outbox = Outbox::new();
        if self.update_outage_grace(now) || self.conditions != conditions || self.roles.is_due(now) {
            self.conditions = conditions;
            outbox = self.reconcile(now);
        }
        if !self.may_decide() {
            return outbox;
        }
        let lost = self
            .lost_duties()
            .map(|(_, duty)| (duty.holder.clone(), self.lost_since.get(&duty.holder).copied().unwrap_or(now)));
        self.lost_since = lost.collect();
        for node in &self.conditions.rejoining {
            self.connected_since.entry(node.clone()).or_insert(now);
        }
        let mut has_changed = can_record && self.approve_departures();
        if !self.catalog.fencing.config.devices.is_empty() {
            let targets = self.confirm_targets(self.fence_targets(now));
            let mut fencer = core::mem::take(&mut self.fencer);
            let input = Input { now, state: &self.catalog.fencing, members: self.executors() };
            fencer.plan_checks(input.state, &input.members);
            has_changed |= fencer.step(&input, &targets);
            self.fencer = fencer;
        }
        if has_changed {
            outbox.extend(self.reconcile(now));
        }
        let request = RecoveryMessage::StatusRequest { epoch: self.epoch, view: self.view.clone() };
        let unconfirmed = self.fencer.members_to_poll(now).chain(self.unconfirmed_members.iter().flatten());
        outbox.extend(unconfirmed.map(|node| (node.clone(), request.clone())));
        outbox
    }

    fn may_decide(&self) -> bool {
        self.conditions.has_quorum && self.members.values().all(|member| member.has_reported)
    }

    /// Returns the next record of duties and proofs.
    pub fn take_fence_record(&mut self, now: Instant) -> Option<ChangeKind> {
        if !self.may_decide() {
            return None;
        }
        let mut changes = core::mem::take(&mut self.fencer.changes);
        let state = &self.catalog.fencing;
        let holders: BTreeSet<&Identity> = self.lost_since.keys().chain(&state.test_targets).collect();
        // A member that is off leaves the view. Until then the response of a device proves nothing.
        for holder in holders.into_iter().filter(|holder| !self.members.contains_key(&holder.name)) {
            let Some(proof) = self.fencer.proof(&holder.name) else { continue };
            if let Proof::Devices(level) = &proof
                && state.test_targets.contains(holder)
            {
                changes
                    .extend(level.iter().map(|device| FenceChange::Trust(device.clone(), holder.name.clone(), true)));
            }
            let duties =
                state.duties.iter().filter(|(_, duty)| duty.holder == *holder && duty.kind != DutyKind::Manual);
            let slots = duties.map(|(slot, duty)| (slot.clone(), duty.serial)).collect();
            changes.push(FenceChange::Release { holder: holder.clone(), slots, proof: Some(proof) });
        }
        let has_expired = |slot: &Slot, duty: &Duty| {
            self.reporting_member(duty).is_none()
                && self.expiry(slot, duty).is_some_and(|time| self.absence_time(now, duty) >= time)
        };
        changes
            .extend(state.release_changes(None, |slot, duty| duty.kind == DutyKind::Timed && has_expired(slot, duty)));
        changes.extend(state.release_changes(Some(&Proof::Watchdog), |slot, duty| {
            duty.kind == DutyKind::Fencing && has_expired(slot, duty)
        }));
        for target in state.test_targets.iter().filter(|target| self.has_test_failed(target)) {
            changes.push(FenceChange::AbandonTest(target.clone()));
            // A test interrupted after its call may have switched any machine, or none, so distrust the device.
            let calls =
                state.power_offs.iter().filter(|(_, node)| *node == target.name && !self.fencer.has_failed(node));
            changes.extend(calls.cloned().map(|(device, node)| FenceChange::Trust(device, node, false)));
        }
        changes.extend(self.absent_voter_suspects());
        changes.extend(self.false_proofs());
        changes.extend(self.duty_changes.iter().take(MAX_CHANGES_PER_ENTRY).cloned());
        (!changes.is_empty()).then_some(ChangeKind::Fencing { epoch: self.epoch, changes })
    }

    fn has_test_failed(&self, Identity { name, .. }: &Identity) -> bool {
        let must_stay =
            |member: &MemberRecord| !self.conditions.expendable.contains(name) || self.prevents_test(member);
        let is_spared = self.members.get(name).is_some_and(must_stay) || !self.miswired_nodes().is_empty();
        !self.fencer.awaits_reports() && (is_spared || !self.may_fence(name) || self.fencer.has_failed(name))
    }

    /// Returns the changes that mark devices as untrusted: devices that may be swapped, or that reported a node as off
    /// whose agent has returned without a restart.
    fn false_proofs(&self) -> Vec<FenceChange> {
        let mut changes = Vec::new();
        let state = &self.catalog.fencing;
        let was_called = state.power_offs.iter().any(|(_, node)| state.has_test(node));
        for node in self.miswired_nodes().into_iter().filter(|_| was_called) {
            let devices = self.catalog.fencing.config.levels_of(node).into_iter().flatten();
            changes.extend(devices.map(|device| FenceChange::Trust(device, node.clone(), false)));
        }
        for (node, record) in &self.catalog.fencing.proofs {
            let boot = self.safety_of(node).map(|safety| safety.identity.boot);
            if let Proof::Devices(level) = &record.proof
                && boot == Some(record.holder.boot)
            {
                changes.extend(level.iter().map(|device| FenceChange::Trust(device.clone(), node.clone(), false)));
            }
        }
        changes
    }

    /// Carries over this primary's knowledge of lost nodes, moves and handovers from an earlier grant. A lost node has
    /// had no right to act since then, unless it was a member of a grant in between (F7).
    pub fn inherit_from(&mut self, previous: &Self, recorded: &RecordedGrants) {
        self.earlier_losses = previous.lost_duties().map(|(_, duty)| (duty.holder.clone(), duty.serial)).collect();
        if let Some(members) = recorded.members_between(previous.epoch, self.epoch) {
            self.lost_since = previous.lost_since.clone();
            self.lost_since
                .retain(|holder, _| !self.members.contains_key(&holder.name) && !members.contains(&holder.name));
            self.roles.failed_handovers = previous.roles.failed_handovers.clone();
            self.roles.lag_targets = previous.roles.lag_targets.clone();
            self.moves = previous.moves.clone();
            self.moves.retain(|_, node| self.members.contains_key(node));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::types::{Epoch, Grant, Incarnation, ViewId};

    fn identity(name: &str) -> Identity {
        Identity { name: NodeName::new(name).unwrap(), id: <_>::default(), boot: <_>::default() }
    }

    fn new_primary(epoch: u64) -> Primary {
        let primary = identity("n1");
        let view = ViewId { incarnation: Incarnation(epoch), controller: primary.name.clone() };
        Primary::new(Instant::ZERO, &Grant { epoch: Epoch(epoch), view, primary }, <_>::default(), Vec::new(), false)
    }

    #[test]
    fn s1_timed_duty_counts_from_end_of_lease() {
        let at = |millis| Instant::ZERO + Duration::from_millis(millis);
        let slot = Slot { service: ServiceName::new("db").unwrap(), index: 0 };
        let duty = Duty {
            holder: identity("n2"),
            serial: 1,
            token: None,
            kind: DutyKind::Timed,
            loss_time: Duration::from_millis(1600),
            watchdog: None,
            usage: <_>::default(),
            removal: None,
        };
        let mut primary = Primary { exclusive_since: at(700), ..new_primary(2) };
        alloc::sync::Arc::make_mut(&mut primary.catalog).fencing.duties.insert(slot, duty.clone());
        primary.on_timer(at(1200), Conditions { has_quorum: true, ..Conditions::default() }, true);
        // The margin is 300 ms.
        assert_eq!([2599, 2600].map(|millis| primary.take_fence_record(at(millis)).is_some()), [false, true]);
        let fenced = Duty { kind: DutyKind::Fencing, ..duty };
        assert_eq!(primary.absence_time(at(2600), &fenced), Duration::from_millis(1400));
    }

    #[test]
    fn f7_absence_carries_over_only_known_grants_without_node() {
        let [primary, lost] = ["n1", "n2"].map(identity);
        let carries_over = |epoch, between: &[(u64, &[&Identity])]| {
            let (mut previous, mut next) = (new_primary(3), new_primary(epoch));
            previous.lost_since.insert(lost.clone(), Instant::ZERO);
            next.inherit_from(&previous, &RecordedGrants::from_grants(between));
            next.lost_since.contains_key(&lost)
        };
        assert!(carries_over(4, &[]));
        assert!(carries_over(6, &[(4, &[&primary]), (5, &[&primary])]));
        assert!(!carries_over(6, &[(4, &[&primary, &lost]), (5, &[&primary])]), "the node was a member");
        assert!(!carries_over(6, &[(5, &[&primary])]), "another primary may have had it as a member");
        assert!(!carries_over(2, &[]), "the cluster is another one");
    }
}
