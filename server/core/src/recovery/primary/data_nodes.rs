//! The nodes that have the data of a service's replicas. A replica that started elsewhere would count for `min_ready`
//! without that data. So an attribute records the nodes, and only an operator replaces one of them (P4).

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec::Vec,
};

use super::{Primary, resync::SyncState};
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    recovery::placement::{PlacementFacts, of_service},
    types::{
        NodeName, ServiceName, Slot,
        service::{Count, RoleRules, Service},
    },
};

/// Stands for the id of a node whose replica has yet to catch up.
const CATCHING_UP: &str = "catching-up";
/// Stands for the id of a node whose replica has moved away. It may return if its start on the new node fails.
const REPLACED: &str = "replaced";

/// The number of instances of a service that runs on every member.
const UNLIMITED: usize = usize::MAX;

fn is_id(text: &str) -> bool {
    text != CATCHING_UP && text != REPLACED
}

impl Primary {
    /// Returns the services whose replicas stay with their data, each with its number of instances.
    fn services_with_data(&self) -> impl Iterator<Item = (&Service, usize)> {
        self.all_roles().filter_map(|(_, replicas, rules)| {
            let service = self.catalog.services.get(replicas)?;
            let count = if let Count::Exactly(count) = service.placement.count { count as usize } else { UNLIMITED };
            (rules.has_score_command || rules.min_ready > 1).then_some((&**service, count))
        })
    }

    /// Returns the recorded nodes, each with the id that tells it from a new machine of the same name.
    pub(super) fn recorded_nodes(&self, service: &ServiceName) -> BTreeMap<NodeName, String> {
        let entries = self.catalog.attributes.data_nodes(service);
        entries.filter_map(|(name, id)| Some((NodeName::new(name).ok()?, id.into()))).collect()
    }

    fn short_id(&self, node: &NodeName) -> String {
        self.safety_of(node).map(|safety| format!("{:08x}", crc32fast::hash(&safety.identity.id.0))).unwrap_or_default()
    }

    /// Returns whether a member is a new machine with the name of a recorded node.
    pub(super) fn is_reinstalled(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.recorded_nodes(service).get(node).is_some_and(|id| is_id(id) && *id != self.short_id(node))
    }

    /// Returns whether a member has no replica, and gets none: a removal of the service has interrupted its replacement, and
    /// all replicas are placed. A promotion that waits for all nodes leaves it out.
    pub(super) fn is_surplus(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.members.contains_key(node)
            && self.recorded_nodes(service).get(node).is_some_and(|id| !is_id(id))
            && self.is_in_sync_set_unknown(service)
            && self.placement.unplaced.range(Slot::all_of(service)).next().is_none()
            && of_service(&self.placement.units, service).all(|(_, at)| at != node)
    }

    /// Returns the members that take the place of a recorded node, and have yet to catch up.
    fn replacements(&self, service: &ServiceName, count: usize) -> BTreeSet<&NodeName> {
        let recorded = self.recorded_nodes(service);
        let is_full = recorded.len() >= count
            || count == UNLIMITED && recorded.keys().any(|node| !self.members.contains_key(node));
        let is_new = |node: &&NodeName| recorded.get(*node).map_or(is_full, |id| *id != self.short_id(node));
        self.members.keys().filter(is_new).collect()
    }

    /// Returns how many of these replicas count for `min_ready`. All do if they include the last holder or all recorded
    /// nodes, since no other has more data then.
    pub(super) fn count_with_data(&self, service: &ServiceName, ready: &BTreeSet<&NodeName>) -> usize {
        let recorded = self.recorded_nodes(service);
        match self.services_with_data().find(|(other, _)| other.name == *service) {
            Some((_, count))
                if recorded.keys().any(|node| !ready.contains(node) && !self.is_surplus(service, node)) =>
            {
                let mut with_data = ready - &self.replacements(service, count);
                with_data.retain(|node| !self.has_lost_data(service, node));
                if self.recorded_holder(&service.role()).is_some_and(|holder| with_data.contains(&holder)) {
                    return ready.len();
                }
                // After a reduction of the instances, `min_ready` does not cover the nodes that have yet to leave the record.
                let recorded = recorded.values().filter(|id| is_id(id)).count();
                with_data.len().saturating_sub(recorded.saturating_sub(count))
            }
            _ => ready.len(),
        }
    }

    /// Returns the note for a ready replica that has restarted or takes the place of another, and still lags.
    pub(in crate::recovery) fn catch_up_wait(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        self.replica(&slot.service, node)?;
        let (service, count) = self.services_with_data().find(|(service, _)| service.name == slot.service)?;
        if self.is_ready(slot, node) && matches!(self.pending_sync(service, node), Some(SyncState::Resync(_))) {
            return Some("catches up after its restart, for at most its start_timeout".into());
        }
        let is_behind = self.replacements(&service.name, count).contains(node);
        is_behind.then(|| "catches up, and does not count for promoted.min_ready yet".into())
    }

    /// Returns the score of the promoted replica, unless it may lack writes that a replica confirmed before it left.
    fn recent_holder_score(&self, replicas: &ServiceName, rules: RoleRules) -> Option<i64> {
        let is_recent = |holder: &&NodeName| {
            !rules.has_score_command
                || self.replica(replicas, holder).is_some_and(|state| state.score_peers == self.active_nodes(replicas))
        };
        let holders = self.promoted_nodes(&replicas.role());
        holders.iter().filter(is_recent).filter_map(|node| self.score(replicas, rules, node)).min()
    }

    /// Keeps the first such score for the present replicas. Under writes, none of them may ever reach the latest one.
    pub(super) fn update_catch_up_targets(&mut self) {
        let targets = self.all_roles().filter_map(|(_, replicas, rules)| {
            let (latest, peers) = (self.recent_holder_score(replicas, rules)?, self.active_nodes(replicas));
            let is_stable = self.members.keys().filter(|node| self.replica(replicas, node).is_some()).eq(&peers);
            let known = self.roles.catch_up_targets.get(replicas).filter(|(known, _)| is_stable && *known == peers);
            Some((replicas.clone(), (peers, known.map_or(latest, |(_, first)| latest.min(*first)))))
        });
        self.roles.catch_up_targets = targets.collect();
    }

    pub(super) fn has_caught_up(&self, service: &Service, node: &NodeName) -> bool {
        let Some((replicas, rules)) = service.role().and_then(|role| role.as_role()) else { return false };
        let target = self
            .roles
            .catch_up_targets
            .get(replicas)
            .map(|(_, score)| if rules.has_score_command { *score } else { 0 });
        self.promoted_nodes(&replicas.role()).contains(node)
            || target.is_some() && self.score(replicas, rules, node) >= target
    }

    /// Returns whether a definition allows a node, and the node has its labels and its network.
    pub(super) fn is_selected(&self, Service { placement, .. }: &Service, node: &NodeName) -> bool {
        placement.allows(node)
            && self.members.get(node).is_none_or(|member| {
                placement.selector.iter().all(|label| member.host.labels.contains(label))
                    && placement.network.iter().all(|name| member.host.networks.contains_key(name))
            })
    }

    /// Returns the next change of the attributes. A node is added when its replica is ready, a replacement without its id
    /// until it has caught up. A node without a replica is removed when all replicas are ready, and one is promoted.
    /// If no other node replaces it, all must have caught up.
    pub(super) fn data_record_change(&self) -> Option<ChangeKind> {
        self.services_with_data().find_map(|(service @ Service { name, .. }, count)| {
            let (known, replacements) = (self.recorded_nodes(name), self.replacements(name, count));
            let id = |node: &NodeName| match replacements.contains(node) && !self.has_caught_up(service, node) {
                true => CATCHING_UP.into(),
                false => self.short_id(node),
            };
            let ready = of_service(&self.placement.units, name).filter(|(slot, node)| self.is_ready(slot, node));
            let ready: BTreeMap<_, _> = ready.map(|(_, node)| (node.clone(), id(node))).collect();
            let mut nodes = known.clone();
            let may_leave = |node: &NodeName| self.replica(name, node).is_none();
            if ready.len() == count
                && known.keys().any(may_leave)
                && ready.keys().any(|node| self.has_caught_up(service, node))
            {
                let lags = ready.keys().any(|node| !self.has_caught_up(service, node));
                nodes.retain(|node, id| !may_leave(node) || lags && is_id(id));
            }
            // With `every_member`, no move replaces a node. The absent ones are forgotten when they are the majority.
            if count == UNLIMITED
                && known.len() > 2 * self.members.len()
                && ready.len() > 1
                && ready.keys().all(|node| self.has_caught_up(service, node))
            {
                nodes.retain(|node, _| self.members.contains_key(node));
            }
            self.note_starting_replacements(name, count, &mut nodes);
            let has_holder = self.ready_node(&name.role()).is_some();
            nodes.extend(ready.into_iter().filter(|(_, id)| has_holder || id != CATCHING_UP));
            (nodes != known).then(|| {
                let value = Vec::from_iter(nodes.iter().map(|(node, id)| format!("{node}={id}"))).join(" ");
                let attribute = Some(Attribute { value, machine: 0 });
                ChangeKind::Attribute { key: AttributeKey::data_nodes(name), attribute }
            })
        })
    }

    /// Notes a move before the new replica is ready, since that may confirm writes in place of the old one already.
    fn note_starting_replacements(&self, service: &ServiceName, count: usize, nodes: &mut BTreeMap<NodeName, String>) {
        let placed: BTreeSet<_> = of_service(&self.placement.units, service).map(|(_, node)| node).collect();
        let new = &placed & &self.replacements(service, count);
        if new.is_empty() || self.ready_node(&service.role()).is_none() {
            return;
        }
        for node in new {
            nodes.entry(node.clone()).or_insert_with(|| CATCHING_UP.into());
        }
        for (node, id) in nodes {
            if placed.len() == count && !placed.contains(node) && self.replica(service, node).is_none() {
                *id = REPLACED.into();
            }
        }
    }

    /// Returns the reason why a replica, or its group, must not move to a node.
    pub(in crate::recovery) fn replica_move_obstacle(&self, slot: &Slot, to: &NodeName) -> Option<String> {
        let moves_along =
            |(service, _): &(&Service, usize)| self.catalog.is_same_or_later_member(&service.name, &slot.service);
        let (Service { name, .. }, count) = self.services_with_data().find(moves_along)?;
        let unplaced = self.placement.unplaced.range(Slot::all_of(&slot.service)).next().map(|(other, _)| other);
        match unplaced.filter(|_| !self.placement.unplaced.contains_key(slot)) {
            _ if self.is_live_on(slot, to) => None,
            _ if self.replica(name, to).is_some() => {
                Some(format!("{to} has another instance; `quorate service switchover {name} --to {to}` moves the role"))
            }
            _ if self.ready_node(name).is_some()
                && self.ready_node(&name.role()).is_none()
                && self.replacements(name, count).contains(to) =>
            {
                Some(format!(
                    "{to} could not catch up, since no instance is promoted; see `quorate service why {name}`"
                ))
            }
            Some(other) => Some(format!("{other:?} runs nowhere, and would take its place: move that one first")),
            None if count == 1 && self.ready_node(&name.role()).is_some() => {
                Some("no other instance has its data; add one first".into())
            }
            None => None,
        }
    }

    /// Keeps the replicas on those nodes, and the services that each of them is placed `with`.
    pub(super) fn add_data_facts(&self, facts: &mut PlacementFacts) {
        for (service, count) in self.services_with_data() {
            let group = self.catalog.group_chain(service).filter(|of| of.placement.count == service.placement.count);
            let (mut recorded, has_holder) =
                (self.recorded_nodes(&service.name), self.ready_node(&service.name.role()).is_some());
            recorded.retain(|node, id| (id != REPLACED || has_holder) && self.is_selected(service, node));
            // Without a primary, a replica elsewhere cannot catch up. It must not take the place of one with the data.
            let is_usable =
                |node: &&NodeName| self.members.contains_key(*node) && !self.catalog.drained.contains_key(*node);
            let is_complete = !has_holder && recorded.keys().filter(is_usable).count() >= count;
            for member in group {
                if is_complete {
                    facts.running.retain(|(slot, node)| slot.service != member.name || recorded.contains_key(node));
                }
                facts.data_nodes.entry(member.name.clone()).or_default().extend(recorded.keys().cloned());
            }
        }
    }
}
