//! The status of fencing, for the API. A *duty* is the durable record that an instance may run on a node. After the
//! loss of the node, it ends with a *proof*: evidence from a device, a watchdog, the node or an operator that nothing
//! runs there. On a *seat*, in a cluster of clusters, the nodes are sites and the instances are their *tickets*.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::Primary;
use crate::{
    database::fencing::{Duty, DutyKind, Proof, ProofRecord, format_names},
    recovery::fencer::DeviceCheck,
    types::{DeviceName, Duration, NodeName, ServiceName, Slot, fencing::Level},
    wire::{FenceResult, Watchdog},
};

/// Fencing status of one node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeFencing {
    /// The node.
    pub node: NodeName,
    /// The progress towards a proof.
    pub stage: FenceStage,
    /// The explanation of the stage.
    pub reason: String,
    /// The instances that wait for a proof, or would if the node were lost.
    pub slots: Vec<Slot>,
    /// The fencing levels of the node.
    pub levels: Vec<Level>,
    /// The member that calls the node's devices first.
    pub executor: Option<NodeName>,
    /// Time between the loss of the node and that call.
    pub delay: Duration,
    /// The checks of the node's devices.
    pub checks: Vec<DeviceCheck>,
    /// The node's watchdog, with its state if it is armed.
    pub watchdog: Option<(DeviceName, Option<Watchdog>)>,
    /// Reasons why fencing of the node may not work.
    pub problems: Vec<String>,
    /// The last proof for the node, unless its lost instances still need another proof.
    pub proof: Option<ProofRecord>,
}

/// The progress towards a proof.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FenceStage {
    /// The node is a member, and needs no proof.
    Member,
    /// The node is absent, and nothing waits for it.
    Absent,
    /// A proof is expected without an operator.
    Pending,
    /// Only the node, a repaired device or an operator can give the proof.
    Blocked,
}

fn blocked(reason: &str) -> (FenceStage, String) {
    (FenceStage::Blocked, reason.to_string())
}

impl Primary {
    /// Returns the status of all nodes that have a device, a proof, or instances that need a proof.
    pub(in crate::recovery) fn fence_status(&self) -> Vec<NodeFencing> {
        let state = &self.catalog.fencing;
        let members = self.members.iter().filter(|(node, member)| {
            member.host.runs_services && !state.config.devices.is_empty() || self.failed_probes(node).next().is_some()
        });
        let names = state
            .config
            .nodes()
            .into_iter()
            .chain(state.proofs.keys())
            .chain(&state.former_nodes)
            .chain(state.suspects.iter().map(|(_, node)| node))
            .chain(self.catalog.unsupervised.iter().filter(|_| self.is_seat).map(|(_, site)| site))
            .chain(members.map(|(node, _)| node));
        let mut nodes: BTreeMap<&NodeName, Vec<(&Slot, &Duty)>> = names.map(|node| (node, Vec::new())).collect();
        let unfenced = self.unfenced_slots();
        for (slot, duty) in
            state.duties.iter().filter(|(slot, duty)| duty.kind != DutyKind::Timed || unfenced.contains_key(*slot))
        {
            nodes.entry(&duty.holder.name).or_default().push((slot, duty));
        }
        let executors = self.executors();
        nodes.into_iter().map(|(node, duties)| self.node_fencing(node, &duties, &executors)).collect()
    }

    fn node_fencing(&self, node: &NodeName, duties: &[(&Slot, &Duty)], executors: &[&NodeName]) -> NodeFencing {
        let state = &self.catalog.fencing;
        let (levels, checks) = (state.config.levels_of(node), self.fencer.checks_of(node, state));
        let reported = self.safety_of(node).and_then(|safety| safety.watchdog.clone());
        let watchdog = state.config.watchdog(node).map(|device| device.name.clone());
        let mut problems = self.device_problems(node, &checks);
        if let (Some(name), Some(Err(cause))) = (&watchdog, &reported) {
            problems.push(format!("the watchdog {name} is not armed: {cause}"));
        }
        for (name, cause) in self.failed_probes(node) {
            problems.push(format!("the probe of {name} fails there, so that resource can start nowhere: {cause}"));
        }
        let needs_device =
            !state.config.devices.is_empty() && duties.iter().any(|(_, duty)| duty.kind == DutyKind::Fencing);
        if needs_device && levels.is_empty() && watchdog.is_none() {
            problems.push("it has no fence device and no watchdog, so its loss needs an operator".into());
        }
        let mut slots: BTreeSet<Slot> = duties.iter().map(|(slot, _)| (*slot).clone()).collect();
        let tickets = self.catalog.unsupervised.iter().filter(|(_, site)| self.is_seat && site == node);
        slots.extend(tickets.map(|(slot, _)| slot.clone()));
        let is_suspect_here =
            |(name, at): &(ServiceName, NodeName)| at == node && !self.catalog.is_movable_by_hand(name);
        let is_doubtful = !self.members.contains_key(node)
            && (state.former_nodes.contains(node) || state.suspects.iter().any(is_suspect_here));
        if is_doubtful {
            slots.extend(self.catalog.unaccounted_slots(node));
        }
        let (stage, reason) = match self.fence_stage(node, duties) {
            _ if is_doubtful && state.former_nodes.contains(node) => {
                blocked("it belongs to the lost cluster, and may run any service")
            }
            (FenceStage::Absent, _) if is_doubtful => blocked(
                "a probe has found a resource there, or it has not probed one that is new or was in maintenance",
            ),
            _ if slots.iter().any(|slot| self.is_rebuilt(&(slot.clone(), node.clone()))) => {
                blocked("it has joined as a new member, which does not know what was left running")
            }
            (FenceStage::Absent, _) if self.is_seat && !slots.is_empty() => {
                let is_manual = slots.iter().all(|slot| self.is_manual(slot));
                blocked(if is_manual { "failover is manual" } else { "no device can fence a site" })
            }
            stage => stage,
        };
        // An earlier proof, or the proof of another instance, could be mistaken for the proof that the node still
        // lacks, so it is not shown.
        let is_misleading = |record: &ProofRecord| {
            let mut lost = duties.iter().filter(|(_, duty)| self.reporting_member(duty).is_none());
            lost.any(|(_, duty)| record.proof == Proof::Node || duty.holder != record.holder)
        };
        NodeFencing {
            node: node.clone(),
            stage,
            reason,
            slots: slots.into_iter().collect(),
            executor: levels.first().and_then(|_| self.fencer.executors(executors, node).first().copied().cloned()),
            levels,
            delay: self.fence_delay(node),
            checks,
            watchdog: watchdog.map(|name| (name, reported.and_then(Result::ok))),
            problems,
            proof: state.proofs.get(node).filter(|record| !is_misleading(record)).cloned(),
        }
    }

    fn device_problems(&self, node: &NodeName, checks: &[DeviceCheck]) -> Vec<String> {
        let state = &self.catalog.fencing;
        let mut distrusted = BTreeSet::from_iter(state.config.levels_of(node).concat());
        distrusted.retain(|device| state.distrusted.contains(&(device.clone(), node.clone())));
        let failures =
            checks.iter().filter_map(|DeviceCheck { device, executor, result, .. }| match result.as_ref()? {
                FenceResult::Failed(reason) => Some(format!("{device} fails on {executor}: {reason}")),
                FenceResult::Off if self.members.contains_key(node) && !distrusted.contains(device) => {
                    Some(format!("{device} tells {executor} that the running node is off"))
                }
                FenceResult::On | FenceResult::Off => None,
            });
        let distrust_texts = distrusted.iter().map(|device| {
            format!("{device} called the running node off, or a test hit the wrong node or was interrupted: it gives no proof until `quorate fence test {node} --power-off` passes")
        });
        distrust_texts.chain(failures).collect()
    }

    fn fence_stage(&self, node: &NodeName, duties: &[(&Slot, &Duty)]) -> (FenceStage, String) {
        let (member, failure) = (self.members.get(node), self.fencer.failures.get(node).cloned().unwrap_or_default());
        let lost: Vec<_> = duties.iter().filter(|(_, duty)| self.reporting_member(duty).is_none()).collect();
        let expiries: Option<Vec<_>> = lost.iter().map(|(slot, duty)| self.expiry(slot, duty)).collect();
        let has_lost_duty = |kind: DutyKind| lost.iter().any(|(_, duty)| duty.kind == kind);
        let is_test = self.catalog.fencing.has_test(node);
        let has_failed = self.fencer.has_failed(node);
        if let Some((level, executor)) = self.fencer.progress(node).filter(|_| !has_failed) {
            (FenceStage::Pending, format!("{executor} is switching it off with {}", format_names(level)))
        } else if member.is_none() && self.conditions.rejoining.contains(node) && !lost.is_empty() {
            (FenceStage::Pending, "it is connected again, and joins when its link has been stable".into())
        } else if !has_failed && member.is_none() && has_lost_duty(DutyKind::Fencing) && self.may_fence(node) {
            let delay = self.fence_delay(node);
            (FenceStage::Pending, format!("it is switched off unless it returns within {delay:.1?} of its loss"))
        } else if let Some(time) = expiries.into_iter().flatten().max() {
            let by = if has_lost_duty(DutyKind::Fencing) { "its watchdog" } else { "grace and loss_timeout" };
            (FenceStage::Pending, format!("the cluster waits {time:.1?} for {by}"))
        } else if has_failed && !is_test {
            blocked(&format!("all levels have failed, and are tried again: {failure}"))
        } else if is_test || self.conditions.expendable.contains(node) {
            (FenceStage::Pending, "its services move away before it is switched off".into())
        } else if member.is_some_and(|member| self.is_fence_target(member)) {
            (FenceStage::Member, "a stop has failed, and the node is fenced as soon as quorum lasts without it".into())
        } else if let Some(reason) = self.fence_wait(node) {
            (FenceStage::Member, reason)
        } else if lost.is_empty() && !duties.is_empty() && self.is_exempt_by_maintenance(node, false) {
            (FenceStage::Member, "it is not fenced while it, or a service on it, is in maintenance".into())
        } else if lost.is_empty() {
            (if member.is_some() { FenceStage::Member } else { FenceStage::Absent }, failure)
        } else if member.is_some() {
            blocked("it has returned with another data folder, which does not know what was left running")
        } else if self.is_in_maintenance(node) {
            blocked("it is in maintenance, so it is not fenced")
        } else if has_lost_duty(DutyKind::Fencing) {
            blocked("no trusted device and no watchdog can fence it")
        } else if lost.iter().any(|(slot, _)| self.catalog.unsupervised.contains(&((*slot).clone(), node.clone()))) {
            blocked("it has left during maintenance: start its agent")
        } else if lost.iter().all(|(_, duty)| self.is_switched_off(duty)) {
            blocked("it was switched off, but failover is manual")
        } else {
            blocked(if has_lost_duty(DutyKind::Manual) { "failover is manual" } else { "a stop had failed there" })
        }
    }

    /// Returns whether a device has switched the holder of a duty off.
    fn is_switched_off(&self, duty: &Duty) -> bool {
        let record = self.catalog.fencing.proofs.get(&duty.holder.name);
        record.is_some_and(|record| record.holder == duty.holder && matches!(record.proof, Proof::Devices(_)))
    }
}
