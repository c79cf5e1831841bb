//! Fencing at the primary: which nodes are switched off, and which proofs end the duties of lost nodes.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Lead, Post, Say};
use crate::{
    database::{
        ChangeKind,
        catalog::Scope,
        fencing::{Duty, DutyKind, FenceChange, Proof},
    },
    quorum::RecordedGrants,
    recovery::fencer::Input,
    types::{Duration, Identity, Instant, NodeName, ServiceName, Slot, service::LossTimes},
    wire::{RecoveryTalk, UnitReport, UnitState},
};

/// Minimum fence delay for a node that the primary has never met: after a power failure it may still be booting.
const STARTUP_DELAY: Duration = Duration::from_secs(30);
/// Maximum extra delay for a node that has reconnected, and waits for the end of its flap damping.
pub const RETURN_TIME: Duration = Duration::from_secs(35);
/// Maximum number of changes in one log entry.
const BATCH: usize = 256;

/// The ability of a cluster to record duties.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum DutySupport {
    /// Some node may lack the feature.
    #[default]
    None,
    /// The feature can be enabled. That prevents a downgrade, so only manual failover or a failed stop enables it.
    OnDemand,
    /// The cluster uses the feature.
    InUse,
}

/// Facts from the lower layers, renewed with each heartbeat.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Conditions {
    /// Whether the primary has the right to act under its grant (F2).
    pub has_quorum: bool,
    /// The voters that are not members. They are determined only while a new resource waits for its probes.
    pub absent_voters: Option<BTreeSet<NodeName>>,
    /// Whether duties can be recorded.
    pub duties: DutySupport,
    /// Whether quorum ends when the leaving members are gone.
    pub quorum_ends: bool,
    /// The members that are to be fenced, as many as quorum can spare (F4).
    pub expendable: BTreeSet<NodeName>,
    /// Lost holders of duties that this agent has never met.
    pub strangers: BTreeSet<NodeName>,
    /// Lost holders of duties that have reconnected, and are about to join.
    pub joiners: BTreeSet<NodeName>,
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
pub fn with_margin(time: Duration) -> Duration {
    time + time / 32 + LossTimes::LOCAL.margin
}

impl Lead {
    pub(in crate::recovery) fn absences(&self) -> Absences {
        let names = |selects: &dyn Fn(&Post) -> bool| {
            self.posts.values().filter(|post| selects(post)).map(|post| post.site.name.clone()).collect()
        };
        Absences {
            leaving: names(&|post| post.site.leaving),
            targets: names(&|post| self.is_target(post)),
            lost: self.lost_duties().map(|(_, duty)| duty.holder.name.clone()).collect(),
        }
    }

    /// Returns whether a member is to be fenced: for a test, or after a failed stop.
    pub(super) fn is_target(&self, post: &Post) -> bool {
        let state = &self.catalog.fencing;
        !state.config.devices.is_empty()
            && (post.safety.as_ref().is_some_and(|safety| state.tests.contains(&safety.identity))
                || self.asks_for_fencing(post))
            && self.may_fence(&post.site.name)
    }

    /// Returns whether an instance with `fence_on_stop_failure`, or a later member of its group, has failed to stop on a member.
    fn asks_for_fencing(&self, post: &Post) -> bool {
        post.units.values().any(|unit| {
            // A wrong parameter makes the probe fail on all nodes, which would switch them off one after the other.
            unit.safety.is_stuck
                && !unit.safety.is_from_probe
                && self.catalog.fencing.duties.get(&unit.slot).is_some_and(|duty| duty.holder.name == post.site.name)
                && self.service_of(&unit.slot).map_or(unit.safety.asks_for_fencing, |service| {
                    self.catalog.group_chain(service).any(|one| one.safeguards.fence_on_stop_failure)
                })
        })
    }

    /// Returns whether a failed stop or start keeps a test from switching a member off.
    fn prevents_test(&self, post: &Post) -> bool {
        let has_failed = |unit: Option<&UnitReport>| unit.is_some_and(|unit| unit.state == UnitState::Failed);
        (post.units.values().any(|unit| unit.safety.is_stuck) || self.starts_before_test(post).any(has_failed))
            && !self.asks_for_fencing(post)
    }

    /// Returns the instances with fencing that must be ready elsewhere before a test calls the device of a member.
    fn starts_before_test(&self, post: &Post) -> impl Iterator<Item = Option<&UnitReport>> {
        let waits = !self.catalog.fencing.has_called_device(&post.site.name) && !self.asks_for_fencing(post);
        let is_awaited = move |(slot, node): &&(Slot, NodeName)| {
            let requires_fencing = || self.service_of(slot).is_some_and(|one| self.catalog.requires_fencing(one));
            waits && requires_fencing() && !self.is_finished(slot, node)
        };
        self.goal.units.iter().filter(is_awaited).map(|(slot, node)| self.unit(slot, node))
    }

    /// Returns whether a device may switch a node off.
    pub(super) fn may_fence(&self, node: &NodeName) -> bool {
        let state = &self.catalog.fencing;
        let awaits_test =
            state.has_test(node) && self.posts.contains_key(node) && !state.config.levels_of(node).is_empty();
        // A node of a cluster that was abandoned by mistake may still be working.
        !state.former_nodes.contains(node)
            && !self.is_in_maintenance(node)
            && (awaits_test || !state.usable_levels(node).is_empty())
    }

    /// Returns whether a device would switch a member off after its loss.
    pub(super) fn would_fence(&self, node: &NodeName) -> bool {
        !self.maintenance_spares(node, false) && !self.catalog.fencing.usable_levels(node).is_empty()
    }

    pub(super) fn is_in_maintenance(&self, node: &NodeName) -> bool {
        self.maintenance_spares(node, self.posts.contains_key(node))
    }

    /// Returns whether maintenance exempts a node from fencing by devices, as a member or as a lost node.
    pub(super) fn maintenance_spares(&self, node: &NodeName, is_member: bool) -> bool {
        // A base service with several instances is in maintenance everywhere, although the operator works on one node.
        let is_meant = |name: &ServiceName| {
            let service = self.catalog.services.get(name);
            // The maintenance of a minor service must not delay the failover of storage.
            (is_member || service.is_some_and(|one| self.catalog.requires_fencing(one)))
                && (self.catalog.maintained.contains_key(&Scope::Service(name.clone()))
                    || service.is_some_and(|service| service.is_single()))
        };
        [Scope::Cluster, Scope::Node(node.clone())].iter().any(|scope| self.catalog.maintained.contains_key(scope))
            || self.catalog.kept.iter().any(|(slot, at)| {
                at == node && is_meant(&slot.service) && self.catalog.is_maintained(&slot.service, node)
            })
    }

    /// Returns the members, the best executor first.
    pub(super) fn executors(&self) -> Vec<&NodeName> {
        let mut posts: Vec<&Post> = self.posts.values().collect();
        posts.sort_by_key(|post| (post.site.leaving, !post.site.runs));
        posts.into_iter().map(|post| &post.site.name).collect()
    }

    /// Returns the time for which the holder of a duty has certainly had no right to act.
    fn absence(&self, now: Instant, duty: &Duty) -> Duration {
        self.lost_since.get(&duty.holder).map_or(Duration::ZERO, |since| now.since(*since))
    }

    /// Returns the time that a lost node has to stop its instances, or to return, before a device fences it.
    pub(super) fn fence_delay(&self, node: &NodeName) -> Duration {
        let duties = self.catalog.fencing.duties.values();
        let duties = duties.filter(|duty| duty.holder.name == *node && duty.kind == DutyKind::Fencing);
        let startup = self.conditions.strangers.contains(node).then_some(STARTUP_DELAY);
        let delay =
            duties.map(|duty| duty.loss_time).chain(startup).fold(self.catalog.fencing.config.delay, Duration::max);
        match self.conditions.joiners.contains(node) {
            true => delay + RETURN_TIME,
            false if self.was_called_for_a_stop(node) => Duration::ZERO,
            false => delay,
        }
    }

    /// Returns whether a device was ordered to switch off a lost node that has a service with `fence_on_stop_failure`.
    /// The grant of that call may end before its proof.
    fn was_called_for_a_stop(&self, node: &NodeName) -> bool {
        let state = &self.catalog.fencing;
        let asks = |slot: &Slot| self.service_of(slot).is_some_and(|one| one.safeguards.fence_on_stop_failure);
        !self.posts.contains_key(node)
            && state.has_called_device(node)
            && state.duties.iter().any(|(slot, duty)| duty.holder.name == *node && asks(slot))
    }

    /// Returns the time after which a duty ends by itself or by its watchdog (F7).
    pub(super) fn expiry(&self, slot: &Slot, duty: &Duty) -> Option<Duration> {
        let node = &duty.holder.name;
        let reset_time = match duty.kind {
            _ if self.is_outdated(slot, duty) => return None,
            DutyKind::Timed => Duration::ZERO,
            _ if self.catalog.fencing.former_nodes.contains(node) => return None,
            _ if self.catalog.kept.contains(&(slot.clone(), node.clone())) => return None,
            _ => {
                let term = duty.watchdog?;
                self.catalog.fencing.config.watchdog(node).filter(|device| device.revision == term.revision)?;
                term.reset_time()
            }
        };
        Some(with_margin(duty.loss_time + reset_time))
    }

    /// Returns the nodes whose devices may be swapped. A test begins with all nodes present; here its target is still a
    /// member, and other nodes are lost.
    fn miswired_nodes(&self) -> Vec<&NodeName> {
        let state = &self.catalog.fencing;
        let Some(target) = state.tests.iter().find(|target| self.posts.contains_key(&target.name)) else {
            return Vec::new();
        };
        let is_lost = |node: &&NodeName| !self.posts.contains_key(*node) && !state.config.levels_of(node).is_empty();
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
        let lost: BTreeSet<_> = lost.map(|(_, duty)| (&duty.holder.name, self.absence(now, duty))).collect();
        // The device may have been unreachable for as long as the node.
        let has_just_returned = |node: &NodeName| {
            self.conditions.joiners.contains(node)
                && self.connected_since.get(node).is_some_and(|since| now.since(*since) < RETURN_TIME)
        };
        let due =
            lost.into_iter().filter(|(node, absence)| *absence >= self.fence_delay(node) && !has_just_returned(node));
        let due = due.map(|(node, _)| node);
        let tests = self.catalog.fencing.tests.iter().map(|target| &target.name);
        let absent = due.chain(tests).filter(|node| !self.posts.contains_key(*node) && self.may_fence(node));
        let is_empty = |post: &Post| {
            let pins = self.pins();
            let stays =
                |unit: &UnitReport| unit.safety.is_stuck || pins.contains(&(&unit.slot.service, &post.site.name));
            !self.prevents_test(post)
                && self.starts_before_test(post).next().is_none()
                && post.units.values().all(|unit| !unit.state.is_live() || stays(unit))
        };
        let members = self.conditions.expendable.iter().filter(|node| self.posts.get(*node).is_some_and(is_empty));
        absent.chain(members).cloned().collect()
    }

    /// Removes members from the targets until all members have confirmed that they still run.
    fn confirm_targets(&mut self, mut targets: BTreeSet<NodeName>) -> BTreeSet<NodeName> {
        if targets.iter().all(|node| !self.posts.contains_key(node)) {
            self.unconfirmed_members = None;
        } else if !self.unconfirmed_members.get_or_insert_with(|| self.posts.keys().cloned().collect()).is_empty() {
            targets.retain(|node| !self.posts.contains_key(node));
        }
        targets
    }

    /// Does the periodic work of one heartbeat. `can_record` says that no earlier record is in flight to the log.
    pub fn on_timer(&mut self, now: Instant, conditions: Conditions, can_record: bool) -> Say {
        let mut say = Say::new();
        if self.review_outages(now) || self.conditions != conditions {
            self.conditions = conditions;
            say = self.review(now);
        }
        if !self.may_decide() {
            return say;
        }
        let lost = self
            .lost_duties()
            .map(|(_, duty)| (duty.holder.clone(), self.lost_since.get(&duty.holder).copied().unwrap_or(now)));
        self.lost_since = lost.collect();
        for node in &self.conditions.joiners {
            self.connected_since.entry(node.clone()).or_insert(now);
        }
        let mut has_news = can_record && self.clear_departures();
        if !self.catalog.fencing.config.devices.is_empty() {
            let targets = self.confirm_targets(self.fence_targets(now));
            let mut fencer = core::mem::take(&mut self.fencer);
            let input = Input { now, state: &self.catalog.fencing, members: self.executors() };
            fencer.plan_checks(input.state, &input.members);
            has_news |= fencer.step(&input, &targets);
            self.fencer = fencer;
        }
        if has_news {
            say.extend(self.review(now));
        }
        let request = RecoveryTalk::StatusRequest { epoch: self.epoch, view: self.view.clone() };
        let unconfirmed = self.fencer.suspects(now).chain(self.unconfirmed_members.iter().flatten());
        say.extend(unconfirmed.map(|node| (node.clone(), request.clone())));
        say
    }

    fn may_decide(&self) -> bool {
        self.conditions.has_quorum && self.posts.values().all(|post| post.reported)
    }

    /// Returns the next record of duties and proofs.
    pub fn take_fence_record(&mut self, now: Instant) -> Option<ChangeKind> {
        if !self.may_decide() {
            return None;
        }
        let mut changes = core::mem::take(&mut self.fencer.changes);
        let state = &self.catalog.fencing;
        let holders: BTreeSet<&Identity> = self.lost_since.keys().chain(&state.tests).collect();
        // A member that is off leaves the view. Until then the response of a device proves nothing.
        for holder in holders.into_iter().filter(|holder| !self.posts.contains_key(&holder.name)) {
            let Some(proof) = self.fencer.proof(&holder.name) else { continue };
            if let Proof::Devices(level) = &proof
                && state.tests.contains(holder)
            {
                changes
                    .extend(level.iter().map(|device| FenceChange::Trust(device.clone(), holder.name.clone(), true)));
            }
            let duties =
                state.duties.iter().filter(|(_, duty)| duty.holder == *holder && duty.kind != DutyKind::Manual);
            let slots = duties.map(|(slot, duty)| (slot.clone(), duty.serial)).collect();
            changes.push(FenceChange::Release { holder: holder.clone(), slots, proof: Some(proof) });
        }
        let is_over = |slot: &Slot, duty: &Duty| {
            self.heir(duty).is_none() && self.expiry(slot, duty).is_some_and(|time| self.absence(now, duty) >= time)
        };
        changes.extend(state.releases(None, |slot, duty| duty.kind == DutyKind::Timed && is_over(slot, duty)));
        changes.extend(
            state.releases(Some(&Proof::Watchdog), |slot, duty| duty.kind == DutyKind::Fencing && is_over(slot, duty)),
        );
        for target in state.tests.iter().filter(|target| self.has_test_failed(target)) {
            changes.push(FenceChange::AbandonTest(target.clone()));
            // The test was interrupted after its call, so the device may have switched any machine, or none.
            let calls = state.outlets.iter().filter(|(_, node)| *node == target.name && !self.fencer.has_failed(node));
            changes.extend(calls.cloned().map(|(device, node)| FenceChange::Trust(device, node, false)));
        }
        changes.extend(self.first_suspects());
        changes.extend(self.false_proofs());
        changes.extend(self.duty_changes.iter().take(BATCH).cloned());
        (!changes.is_empty()).then_some(ChangeKind::Fencing { epoch: self.epoch, changes })
    }

    fn has_test_failed(&self, Identity { name, .. }: &Identity) -> bool {
        let must_stay = |post: &Post| !self.conditions.expendable.contains(name) || self.prevents_test(post);
        let is_spared = self.posts.get(name).is_some_and(must_stay) || !self.miswired_nodes().is_empty();
        !self.fencer.awaits_reports() && (is_spared || !self.may_fence(name) || self.fencer.has_failed(name))
    }

    /// Returns the changes that mark devices as untrusted: devices that may be swapped, or that reported a node as off
    /// whose agent has returned without a restart.
    fn false_proofs(&self) -> Vec<FenceChange> {
        let mut changes = Vec::new();
        let state = &self.catalog.fencing;
        let was_called = state.outlets.iter().any(|(_, node)| state.has_test(node));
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

    /// Carries over this primary's knowledge of lost nodes and moves from an earlier grant. A lost node has had no
    /// right to act since then, unless it was a member of a grant in between (F7).
    pub fn succeed(&mut self, before: &Self, recorded: &RecordedGrants) {
        self.earlier_losses = before.lost_duties().map(|(_, duty)| (duty.holder.clone(), duty.serial)).collect();
        if let Some(members) = recorded.members_between(before.epoch, self.epoch) {
            self.lost_since = before.lost_since.clone();
            self.lost_since
                .retain(|holder, _| !self.posts.contains_key(&holder.name) && !members.contains(&holder.name));
            self.moves = before.moves.clone();
            self.moves.retain(|_, node| self.posts.contains_key(node));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::types::{Epoch, Grant, Incarnation, ViewId};

    #[test]
    fn f7_absence_lasts_only_across_known_grants_without_the_node() {
        let [primary, lost] = ["n1", "n2"].map(|name| Identity {
            name: NodeName::new(name).unwrap(),
            id: <_>::default(),
            boot: <_>::default(),
        });
        let lead = |epoch| {
            let view = ViewId { incarnation: Incarnation(epoch), controller: primary.name.clone() };
            let grant = Grant { epoch: Epoch(epoch), view, primary: primary.clone() };
            Lead::new(Instant::ZERO, &grant, <_>::default(), Vec::new(), false)
        };
        let lasts = |epoch, between: &[(u64, &[&Identity])]| {
            let (mut before, mut next) = (lead(3), lead(epoch));
            before.lost_since.insert(lost.clone(), Instant::ZERO);
            next.succeed(&before, &RecordedGrants::of(between));
            next.lost_since.contains_key(&lost)
        };
        assert!(lasts(4, &[]));
        assert!(lasts(6, &[(4, &[&primary]), (5, &[&primary])]));
        assert!(!lasts(6, &[(4, &[&primary, &lost]), (5, &[&primary])]), "the node was a member");
        assert!(!lasts(6, &[(5, &[&primary])]), "another primary may have had it as a member");
        assert!(!lasts(2, &[]), "the cluster is another one");
    }
}
