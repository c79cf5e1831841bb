//! Records of unfinished handovers. A drain, a move or a new placement keeps the best replica from starting again, so a
//! crash or a loss of quorum would leave only the lagging ones. An attribute therefore names its node. If that replica
//! ends, the change is *suspended*: the replica starts there again, and the others wait for it (P4).

use alloc::{
    collections::BTreeSet,
    format,
    string::{String, ToString as _},
    vec,
    vec::Vec,
};

use super::Primary;
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    recovery::placement::{PlacementFacts, of_service},
    types::{Instant, NodeName, ServiceName, Slot},
    wire::{UnitReport, UnitState},
};

/// A replica that is due to stop, or has ended since, and has data that the others lack.
#[derive(Clone, Hash, Debug)]
pub(super) struct HandoverRecord {
    node: NodeName,
    kind: HandoverKind,
}

/// The way in which such a replica ends. Without a successor no election reads its last score, so it may have any data.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum HandoverKind {
    /// A successor is to catch up. Until then the replica starts again by itself.
    CatchUp,
    /// It stops without a successor, as in a stop of its service.
    Stop,
    /// Its node is drained last. An operator may then switch the node off, so its absence is no failure.
    Drain,
}

impl HandoverRecord {
    fn parse(text: &str) -> Option<Self> {
        let (node, kind) = match text.split_once(' ') {
            None => (text, HandoverKind::CatchUp),
            Some((node, "drain")) => (node, HandoverKind::Drain),
            Some((node, _)) => (node, HandoverKind::Stop),
        };
        Some(Self { node: NodeName::new(node).ok()?, kind })
    }

    fn to_text(&self) -> String {
        match self.kind {
            HandoverKind::CatchUp => self.node.to_string(),
            HandoverKind::Stop => format!("{} stop", self.node),
            HandoverKind::Drain => format!("{} drain", self.node),
        }
    }
}

impl Primary {
    fn unfinished_handover(&self, role: &ServiceName) -> Option<HandoverRecord> {
        let single = self.catalog.services.get(role).filter(|role| role.is_single())?;
        let (replicas, rules) = single.as_role().filter(|(_, rules)| rules.has_score_command)?;
        let active = self.active_nodes(replicas);
        let due = self.units_in(replicas, &[UnitState::Ready]).find(|(unit, node)| {
            self.replica(replicas, node).is_some_and(|state| state.was_promoted)
                && !self.due_units(&(unit.slot.clone(), (*node).clone())).is_empty()
        });
        let current = due.filter(|(_, node)| !self.must_evacuate(&self.members[*node])).map(|(_, node)| {
            let mut placed = of_service(&self.placement.units, replicas);
            let has_successor = placed.any(|(_, other)| other != node && active.contains(other));
            let kind = match self.catalog.drained.contains_key(node) {
                _ if has_successor || self.retained_node(role).is_some() => HandoverKind::CatchUp,
                true => HandoverKind::Drain,
                false => HandoverKind::Stop,
            };
            HandoverRecord { node: node.clone(), kind }
        });
        let retained =
            || self.retained_node(role).map(|node| HandoverRecord { node: node.clone(), kind: HandoverKind::CatchUp });
        let HandoverRecord { node, kind } = current.or_else(retained).or_else(|| self.known_handover(role))?;
        let best = self.score(replicas, rules, &node).filter(|_| active.contains(&node));
        let has_data =
            |other: &NodeName| *other != node && best.is_some() && self.score(replicas, rules, other) >= best;
        let is_revoked = due.is_none() && active.contains(&node);
        let is_over = kind == HandoverKind::CatchUp && active.iter().any(has_data)
            || self.promoted_nodes(role).iter().any(|holder| *holder != node || is_revoked)
            || self.roles.switchovers.range(Slot::all_of(role)).any(|(_, moving)| moving.is_forced);
        (!is_over).then_some(HandoverRecord { node, kind })
    }

    /// Returns the record of the last evaluation, or else of an earlier primary.
    fn known_handover(&self, role: &ServiceName) -> Option<HandoverRecord> {
        let recorded = || HandoverRecord::parse(self.catalog.attributes.value(&AttributeKey::handover(role))?);
        self.roles.handover_records.get(role).cloned().unwrap_or_else(recorded)
    }

    /// Notes the unfinished handovers. Runs after placement.
    pub(super) fn update_handover_records(&mut self, now: Instant) {
        let records = self.all_roles().map(|(role, ..)| (role.name.clone(), self.unfinished_handover(&role.name)));
        self.roles.handover_records = records.collect();
        if self.roles.suspensions.keys().any(|role| self.known_handover(role).is_none()) {
            self.roles.check_at(now);
        }
    }

    /// Returns the next change of the attributes.
    pub(super) fn handover_record_change(&self) -> Option<ChangeKind> {
        self.roles.handover_records.iter().find_map(|(role, record)| {
            let key = AttributeKey::handover(role);
            let attribute = record.as_ref().map(|record| Attribute { value: record.to_text(), machine: 0 });
            let has_changed = self.catalog.attributes.value(&key) != attribute.as_ref().map(|new| new.value.as_str());
            has_changed.then_some(ChangeKind::Attribute { key, attribute })
        })
    }

    /// Continues the waits of an earlier primary without another demotion. Runs before the first placement.
    pub(super) fn resume_failed_handovers(&mut self) {
        let was_waiting = |role: &&ServiceName| {
            let record = self.known_handover(role).filter(|record| record.kind == HandoverKind::CatchUp);
            !self.roles.handover_records.contains_key(*role)
                && record.is_some_and(|record| self.ready_node(role) == Some(&record.node))
        };
        for role in Vec::from_iter(self.all_roles().map(|(role, ..)| &role.name).filter(was_waiting).cloned()) {
            self.fail_handover(&role);
        }
    }

    /// Suspends a change from the end of its replica until the next promotion. Runs before placement.
    pub(super) fn update_suspensions(&mut self) {
        let suspended = self.all_roles().filter_map(|(role, replicas, _)| {
            let record = self.known_handover(&role.name).filter(|record| record.kind == HandoverKind::CatchUp)?;
            let node = Some(record.node).filter(|node| self.members.contains_key(node))?;
            let has_ended = self.units_in(replicas, &[UnitState::Ready]).all(|(_, at)| *at != node);
            let lasts = self.roles.suspensions.contains_key(&role.name) && self.ready_node(&role.name).is_none();
            (has_ended || lasts).then(|| (role.name.clone(), node))
        });
        let suspended = suspended.collect();
        for (role, node) in core::mem::replace(&mut self.roles.suspensions, suspended) {
            // The others still lag, so a second demotion would only interrupt the writes.
            if self.ready_node(&role) == Some(&node) {
                self.fail_handover(&role);
            }
        }
    }

    /// Returns the node for which the other replicas must wait: its replica is on its way back, or an operator keeps
    /// it from starting. Nobody waits for a lost node, or for a replica that keeps failing.
    pub(super) fn awaited_node(&self, role: &ServiceName, replicas: &ServiceName) -> Option<NodeName> {
        let (HandoverRecord { node, kind }, service) =
            self.known_handover(role).zip(self.catalog.services.get(replicas))?;
        let Some((slot, _)) = of_service(&self.placement.units, replicas).find(|(_, at)| *at == node) else {
            let is_excluded = self.catalog.drained.contains_key(&node) || !self.is_selected(service, &node);
            return (kind == HandoverKind::Drain || kind == HandoverKind::Stop && is_excluded).then_some(node);
        };
        let is_starting = |unit: &UnitReport| {
            !matches!(unit.state, UnitState::Ready | UnitState::Failed)
                && unit.tries <= service.restart.tries
                && !unit.safety.is_stuck
        };
        let lacks_score = kind != HandoverKind::Stop
            && self.active_nodes(replicas).contains(&node)
            && self.replica(replicas, &node).is_some_and(|state| state.score.is_none());
        (lacks_score || self.unit(slot, &node).map_or(kind == HandoverKind::Drain, is_starting)).then_some(node)
    }

    /// Lets those replicas and their requirements start, and their roles too if they still have the most data.
    pub(super) fn add_suspension_facts(&self, facts: &mut PlacementFacts) {
        for (role, replicas, rules) in self.all_roles() {
            let Some(node) = self.roles.suspensions.get(&role.name) else { continue };
            for name in self.local_requirements(replicas) {
                facts.immobile.insert(name.clone(), node.clone());
                facts.former_hosts.insert(name.clone(), node.clone());
                facts.moves.retain(|slot, _| slot.service != *name);
                facts.running.retain(|(slot, at)| slot.service != *name || at == node || self.unit(slot, at).is_some());
            }
            let score = |node: &NodeName| self.score(replicas, rules, node);
            let is_best = self.members.keys().all(|other| other == node || score(other) < score(node));
            if is_best && self.units_in(&role.name, &[UnitState::Starting]).all(|(_, at)| at == node) {
                facts.immobile.insert(role.name.clone(), node.clone());
            }
        }
    }

    /// Returns a service and all that it requires on its node. A single instance serves it from any node.
    pub(super) fn local_requirements<'a>(&'a self, name: &'a ServiceName) -> BTreeSet<&'a ServiceName> {
        let (mut pending, mut all) = (vec![name], BTreeSet::from([name]));
        while let Some(service) = pending.pop().and_then(|name| self.catalog.services.get(name)) {
            let is_local = |name: &&ServiceName| self.catalog.services.get(*name).is_some_and(|of| !of.is_single());
            pending.extend(self.catalog.requirements(service).filter(is_local).filter(|name| all.insert(*name)));
        }
        all
    }
}
