//! Records of the replica with the last write. A drain, a move or a new placement may keep it from starting again, so a
//! stop, a crash or a loss of quorum would leave only the lagging ones. An attribute therefore names its node until
//! another replica is promoted. If that replica ends, changes are *suspended*: it starts there again, and the others
//! wait for it (P4). Only a role that declares its replication fails over, and only after a failure (P7).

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
        catalog::Catalog,
    },
    recovery::{
        failover_wait::awaits_last_primary,
        placement::{PlacementFacts, of_service},
    },
    types::{Instant, NodeName, Reach, ServiceName, Slot, service::Replication},
    wire::UnitState,
};

/// The replica that was promoted last.
#[derive(Clone, Hash, Debug)]
pub(super) struct HandoverRecord {
    pub(super) node: NodeName,
    pub(super) kind: HandoverKind,
}

/// The way in which such a replica ends. Without a successor no election reads its last score, so it may have any data.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum HandoverKind {
    /// No stop was due. It ends by a failure, or with its node.
    Unplanned,
    /// A successor is to catch up. Until then the replica starts again by itself.
    CatchUp,
    /// It stops whether or not a successor catches up: with its service, its agent or the cluster, or in the last drain.
    Stop,
}

impl HandoverRecord {
    /// Reads the attribute of a role.
    pub(super) fn read(catalog: &Catalog, role: &ServiceName) -> Option<Self> {
        let text = catalog.attributes.value(&AttributeKey::handover(role))?;
        let (node, kind) = match text.split_once(' ') {
            None => (text, HandoverKind::Unplanned),
            Some((node, "handover")) => (node, HandoverKind::CatchUp),
            Some((node, _)) => (node, HandoverKind::Stop),
        };
        Some(Self { node: NodeName::new(node).ok()?, kind })
    }

    fn to_text(&self) -> String {
        match self.kind {
            HandoverKind::Unplanned => self.node.to_string(),
            HandoverKind::CatchUp => format!("{} handover", self.node),
            HandoverKind::Stop => format!("{} stop", self.node),
        }
    }
}

impl Primary {
    /// Returns the record that follows from the reports.
    fn current_handover(&self, role: &ServiceName) -> Option<HandoverRecord> {
        let (replicas, _) = self.single_role_with_score(role)?;
        let stops = |node: &NodeName| {
            self.members.get(node).is_some_and(|member| member.host.leaving || self.shuts_down)
                && !self.catalog.is_maintained(replicas, node)
        };
        let record = self.reported_handover(role, replicas);
        if let Some(node) = self.next_sole_holder(replicas) {
            let new = HandoverRecord { node: node.clone(), kind: HandoverKind::Unplanned };
            let record = record.filter(|record| record.node == *node).unwrap_or(new);
            return Some(if stops(node) { HandoverRecord { kind: HandoverKind::Stop, ..record } } else { record });
        }
        // An agent that leaves just after its promotion may have been the primary, and has not recorded that promotion.
        let may_be_outdated = self.ready_node(role).is_none()
            && self.forced_targets(role).next().is_none()
            && record.as_ref().is_none_or(|record| self.active_nodes(replicas).contains(&record.node));
        let unrecorded = self.former_holders(replicas).into_iter().filter(|_| may_be_outdated);
        let last = unrecorded.chain(record.as_ref().map(|record| record.node.clone())).find(stops);
        last.map(|node| HandoverRecord { node, kind: HandoverKind::Stop }).or(record)
    }

    /// Returns the node whose replica is being promoted, if no other will be known to have its writes.
    fn next_sole_holder<'a>(&'a self, replicas: &'a ServiceName) -> Option<&'a NodeName> {
        let role = self.catalog.services.get(replicas)?.role().filter(|role| awaits_last_primary(role))?;
        let election = self.roles.elections.get(replicas).filter(|election| election.order.is_won);
        let mut starting = self.units_in(&role.name, &[UnitState::Starting]).filter(|(unit, _)| !unit.safety.is_stray);
        election.map(|election| &election.order.candidate).or_else(|| Some(starting.next()?.1))
    }

    /// Returns whether the attributes allow a promotion, whose node may be lost with its first write.
    pub(super) fn is_election_recorded(&self, replicas: &ServiceName) -> bool {
        let recorded = HandoverRecord::read(&self.catalog, &replicas.role()).map(|record| record.node);
        self.is_in_sync_set_recorded(replicas)
            && self.next_sole_holder(replicas).is_none_or(|node| recorded.as_ref() == Some(node))
    }

    fn reported_handover(&self, role: &ServiceName, replicas: &ServiceName) -> Option<HandoverRecord> {
        if self.forced_targets(role).next().is_some() {
            return None;
        }
        let (known, due) = (self.known_handover(role), self.due_holders(role, replicas));
        let plan =
            |node: &NodeName| HandoverRecord { node: node.clone(), kind: self.planned_kind(role, replicas, node) };
        if let Some(holder) = self.ready_node(role) {
            // A crash keeps the kind of a change that waits.
            let is_ending = !self.active_nodes(replicas).contains(holder) || self.must_evacuate(&self.members[holder]);
            return match known {
                _ if due.contains(&holder) => Some(plan(holder)),
                Some(record) if is_ending && record.node == *holder => Some(record),
                _ => Some(HandoverRecord { node: holder.clone(), kind: HandoverKind::Unplanned }),
            };
        }
        // A promotion that a change interrupts may have accepted writes already.
        let mut starting = self.units_in(role, &[UnitState::Starting]).map(|(_, node)| node);
        let interrupted = starting.find(|node| {
            of_service(&self.placement.units, role).all(|(_, at)| at != *node)
                || of_service(&self.roles.ending, replicas).any(|(_, at)| at == *node)
        });
        let is_recorded = |node: &&NodeName| known.as_ref().is_none_or(|old| old.node == **node);
        interrupted.or_else(|| due.into_iter().find(is_recorded)).map(plan).or(known)
    }

    /// Returns the nodes whose replicas were promoted last, and are to give up the role for a change.
    fn due_holders<'a>(&'a self, role: &ServiceName, replicas: &'a ServiceName) -> Vec<&'a NodeName> {
        let is_moving = self.roles.switchovers.range(Slot::all_of(role)).next().is_some();
        let is_restarted = |node: &NodeName| {
            self.units_in(role, &[UnitState::Ready]).any(|(unit, at)| {
                let is_queued = self.rollouts.queued.contains(&(unit.slot.clone(), at.clone()));
                at == node
                    && !is_queued
                    && (!self.is_current(unit) || self.restarts.contains(&(unit.slot.clone(), at.clone())))
            })
        };
        let due = self.units_in(replicas, &[UnitState::Ready]).filter(|(unit, node)| {
            let at = (unit.slot.clone(), (*node).clone());
            self.replica(replicas, node).is_some_and(|state| state.was_promoted)
                && !self.must_evacuate(&self.members[*node])
                && (is_moving
                    || is_restarted(node)
                    || self.roles.ending.contains(&at)
                    || !self.due_units(&at).is_empty())
        });
        due.map(|(_, node)| node).chain(self.retained_node(role)).collect()
    }

    /// Returns whether a replica that stays can take over from the one on a node. A drain also waits for one that is down.
    pub(super) fn has_successor(&self, replicas: &ServiceName, node: &NodeName) -> bool {
        let (active, is_drained) = (self.active_nodes(replicas), self.catalog.drained.contains_key(node));
        of_service(&self.placement.units, replicas)
            .any(|(_, other)| other != node && (is_drained || active.contains(other)))
    }

    fn planned_kind(&self, role: &ServiceName, replicas: &ServiceName, node: &NodeName) -> HandoverKind {
        if self.has_successor(replicas, node) || self.retained_node(role).is_some() {
            HandoverKind::CatchUp
        } else {
            HandoverKind::Stop
        }
    }

    /// Returns the recorded node, if its replica has ended without a plan while others ran on.
    pub(super) fn failed_holder(&self, replicas: &ServiceName) -> Option<NodeName> {
        self.followed_holder(replicas).filter(|node| !self.has_ready_unit(replicas, node))
    }

    /// Returns the recorded node, if no handover is planned, and a replica has run since that node had the role.
    pub(super) fn followed_holder(&self, replicas: &ServiceName) -> Option<NodeName> {
        let record = self.known_handover(&replicas.role()).filter(|record| record.kind == HandoverKind::Unplanned)?;
        let mut ready = self.units_in(replicas, &[UnitState::Ready]).map(|(_, node)| node);
        ready.any(|node| self.replica(replicas, node).is_some_and(|state| state.has_seen_holder)).then_some(record.node)
    }

    /// Returns the record while the other replicas may have to wait. With synchronous replication, a failure ends that.
    fn binding_record(&self, role: &ServiceName) -> Option<HandoverRecord> {
        let (replicas, rules) = self.single_role_with_score(role)?;
        let has_failed = || self.roles.last_holders.contains_key(role) || self.failed_holder(replicas).is_some();
        let is_binding = |record: &HandoverRecord| {
            record.kind != HandoverKind::Unplanned
                || self.ready_node(role).is_none() && !(rules.replication == Replication::Synchronous && has_failed())
        };
        self.known_handover(role).filter(is_binding)
    }

    pub(super) fn has_ready_unit(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.units_in(service, &[UnitState::Ready]).any(|(_, at)| at == node)
    }

    /// Returns whether an operator keeps a service from a node.
    pub(super) fn is_excluded(&self, name: &ServiceName, node: &NodeName) -> bool {
        self.catalog.drained.contains_key(node)
            || self.catalog.services.get(name).is_some_and(|service| !self.is_selected(service, node))
    }

    /// Returns the record of the last evaluation, or else of an earlier primary.
    pub(super) fn known_handover(&self, role: &ServiceName) -> Option<HandoverRecord> {
        self.roles.handover_records.get(role).cloned().unwrap_or_else(|| HandoverRecord::read(&self.catalog, role))
    }

    /// Returns the node that was promoted last.
    pub(super) fn recorded_holder(&self, role: &ServiceName) -> Option<NodeName> {
        self.known_handover(role).map(|record| record.node)
    }

    /// Updates the records. Runs after placement.
    pub(super) fn update_handover_records(&mut self, now: Instant) {
        let records = self.all_roles().map(|(role, ..)| (role.name.clone(), self.current_handover(&role.name)));
        self.roles.handover_records = records.collect();
        let is_over = |(role, node)| self.binding_record(role).is_none_or(|record| &record.node != node);
        if self.roles.suspensions.iter().any(is_over) {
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
            let record = self.binding_record(&role.name).filter(|_| self.catalog.is_wanted(&role.name))?;
            let may_start = record.kind == HandoverKind::CatchUp || !self.is_excluded(replicas, &record.node);
            let node = Some(record.node).filter(|node| may_start && self.members.contains_key(node))?;
            let has_ended = !self.has_ready_unit(replicas, &node);
            let lasts = self.roles.suspensions.contains_key(&role.name) && self.ready_node(&role.name).is_none();
            let mut holders = self.units_in(&role.name, &[UnitState::Ready]);
            ((has_ended || lasts) && holders.all(|(_, at)| *at == node)).then(|| (role.name.clone(), node))
        });
        let suspended = suspended.collect();
        for (role, node) in core::mem::replace(&mut self.roles.suspensions, suspended) {
            // The others still lag, so a second demotion would only interrupt the writes.
            if self.ready_node(&role) == Some(&node) {
                self.fail_handover(&role);
            }
        }
    }

    /// Returns the node for which the other replicas must wait, because its data cannot be compared with theirs (P7).
    pub(super) fn awaited_node(&self, role: &ServiceName, replicas: &ServiceName) -> Option<NodeName> {
        let (HandoverRecord { node, kind }, (_, rules)) =
            (self.binding_record(role)?, self.single_role_with_score(role)?);
        let may_fail_over = kind != HandoverKind::Stop && rules.replication != Replication::Unknown;
        let is_safe = kind == HandoverKind::Unplanned && rules.replication == Replication::Synchronous;
        let must_wait = match self.active_nodes(replicas).contains(&node) {
            true if may_fail_over => !is_safe && self.score(replicas, rules, &node).is_none(),
            true => self.score(replicas, rules, &node) < Some(0),
            false if may_fail_over => self.may_return(replicas, &node, kind, is_safe),
            false => true,
        };
        must_wait.then_some(node)
    }

    /// Returns whether the replica on a member is on its way back, or an operator keeps it from starting. With
    /// `is_hurried`, one failed start ends the wait.
    fn may_return(&self, replicas: &ServiceName, node: &NodeName, kind: HandoverKind, is_hurried: bool) -> bool {
        let Some(member) = self.members.get(node) else { return false };
        let fails = |name: &&ServiceName| {
            let Some(service) = self.catalog.services.get(*name) else { return false };
            let tries = if is_hurried { 0 } else { service.restart.tries };
            let is_down = |network| member.host.networks.get(network) != Some(&Reach::Linked);
            let mut units = member.units.range(Slot::all_of(name)).map(|(_, unit)| unit);
            units.any(|unit| unit.state != UnitState::Ready && (unit.tries > tries || unit.safety.is_stuck))
                || self.failed_probes(node).any(|(other, _)| other == *name)
                || service.placement.network.as_ref().is_some_and(is_down)
                    && of_service(&self.placement.units, name).all(|(_, at)| at != node)
        };
        kind != HandoverKind::CatchUp && self.is_excluded(replicas, node)
            || self.catalog.is_maintained(replicas, node)
            || self.has_ready_unit(replicas, node)
            || !self.must_evacuate(member) && !self.local_requirements(replicas).iter().any(fails)
    }

    /// Returns the recorded node, if its replica works and the candidate has not caught up with it in time.
    pub(super) fn unreached_node(&self, role: &ServiceName) -> Option<NodeName> {
        let (replicas, rules) = self.single_role_with_score(role)?;
        let election = self.roles.elections.get(replicas).filter(|election| election.is_overdue)?;
        self.recorded_holder(role).filter(|node| {
            self.active_nodes(replicas).contains(node)
                && self.score(replicas, rules, node) > self.score(replicas, rules, &election.order.candidate)
        })
    }

    /// Lets those replicas and their requirements start, and their roles too if they still have the most data.
    pub(super) fn add_suspension_facts(&self, facts: &mut PlacementFacts) {
        // A late report must not bring a revoked start back, or orders and reports would go back and forth.
        let keeps_place = |at: &(Slot, NodeName)| {
            let is_placed = self.placement.units.is_empty() || self.placement.units.contains(at);
            self.unit(&at.0, &at.1).is_some_and(|unit| is_placed || unit.state == UnitState::Ready)
        };
        for (role, replicas, rules) in self.all_roles() {
            let Some(node) = self.roles.suspensions.get(&role.name) else { continue };
            self.keep_replica(facts, replicas, node);
            for name in self.local_requirements(replicas) {
                facts.moves.retain(|slot, _| slot.service != *name);
                facts.running.retain(|unit| unit.0.service != *name || unit.1 == *node || keeps_place(unit));
            }
            let score = |node: &NodeName| self.score(replicas, rules, node);
            // A score may miss the last writes after a restart, so the last holder wins a tie unless it is to hand over.
            let stays = self.known_handover(&role.name).is_some_and(|record| record.kind != HandoverKind::CatchUp)
                && self.units_in(&role.name, &[UnitState::Failed]).all(|(_, at)| at != node);
            let wins_tie = stays || self.fails_elsewhere(&role.name, node);
            let rival = self.members.keys().filter(|other| *other != node).filter_map(score).max();
            let is_best = score(node) > rival || wins_tie && score(node) == rival;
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
