//! The in-sync replicas of a role with a score command. A replica leaves the set when it ends or stalls beside a promoted
//! one, and returns when it has caught up. Scores cannot show what an absent replica has, so a promotion needs the score
//! of an in-sync replica (P4). An attribute records the set.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::Primary;
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    types::{Instant, NodeName, ServiceName, service::RoleRules},
    wire::UnitState,
};

/// The in-sync replicas of one service.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct InSyncSet {
    /// Their nodes; empty before the first promotion.
    nodes: BTreeSet<NodeName>,
    /// The score with which each other replica returns. Under writes, it may never reach the latest one.
    targets: BTreeMap<NodeName, i64>,
}

impl InSyncSet {
    pub(super) fn excludes(&self, node: &NodeName) -> bool {
        !self.nodes.is_empty() && !self.nodes.contains(node)
    }
}

impl Primary {
    /// Returns the set of the last evaluation, or else of an earlier primary.
    pub(super) fn in_sync_set(&self, replicas: &ServiceName) -> InSyncSet {
        self.roles.in_sync.get(replicas).cloned().unwrap_or_else(|| {
            let text = self.catalog.attributes.value(&AttributeKey::in_sync(replicas)).unwrap_or_default();
            let nodes = text.split_whitespace().filter_map(|name| NodeName::new(name).ok()).collect();
            InSyncSet { nodes, targets: BTreeMap::new() }
        })
    }

    /// Returns the set that follows from the reports.
    fn next_in_sync_set(&self, replicas: &ServiceName, rules: RoleRules) -> InSyncSet {
        let (known, holders) = (self.in_sync_set(replicas), self.promoted_nodes(&replicas.role()));
        let (mut nodes, sources) = match holders.is_empty() {
            true => (known.nodes.clone(), self.former_holders(replicas)),
            false => (holders.clone(), holders),
        };
        let scores = sources.iter().filter_map(|node| self.last_score(replicas, rules, node));
        let (latest, mut targets) = (scores.filter(|score| *score >= 0).min(), BTreeMap::new());
        let running = self.units_in(replicas, &[UnitState::Ready, UnitState::Frozen]).map(|(_, node)| node);
        for node in running.filter(|node| !sources.is_empty() && !self.is_stalled(replicas, node)) {
            if !known.excludes(node) {
                nodes.insert(node.clone());
            } else if let Some((score, latest)) = self.score(replicas, rules, node).zip(latest) {
                let target = known.targets.get(node).map_or(latest, |first| latest.min(*first));
                if score >= target {
                    nodes.insert(node.clone());
                } else {
                    targets.insert(node.clone(), target);
                }
            }
        }
        InSyncSet { nodes, targets }
    }

    /// Updates the sets. Runs after placement.
    pub(super) fn update_in_sync_sets(&mut self, now: Instant) {
        let next = |replicas, rules: RoleRules| match rules.has_score_command {
            true => self.next_in_sync_set(replicas, rules),
            false => InSyncSet::default(),
        };
        let sets: BTreeMap<_, _> =
            self.all_roles().map(|(_, replicas, rules)| (replicas.clone(), next(replicas, rules))).collect();
        if sets.iter().any(|(replicas, set)| set.nodes != self.in_sync_set(replicas).nodes) {
            self.roles.check_at(now);
        }
        self.roles.in_sync = sets;
    }

    /// Returns the next change of the attributes.
    pub(super) fn in_sync_record_change(&self) -> Option<ChangeKind> {
        self.roles.in_sync.iter().find_map(|(replicas, set)| {
            let key = AttributeKey::in_sync(replicas);
            let value = Vec::from_iter(set.nodes.iter().map(NodeName::as_str)).join(" ");
            let has_changed = self.catalog.attributes.value(&key).unwrap_or_default() != value;
            let attribute = (!value.is_empty()).then_some(Attribute { value, machine: 0 });
            has_changed.then_some(ChangeKind::Attribute { key, attribute })
        })
    }

    /// Returns an in-sync node to wait for, preferably the last holder, if none of these replicas with a score is in sync.
    /// A node that leaves cannot wait for a successor, and a reinstalled one has lost its data.
    pub(super) fn missing_in_sync_node(&self, replicas: &ServiceName, ready: &BTreeSet<&NodeName>) -> Option<NodeName> {
        let is_present = |node: &NodeName| ready.contains(node) && !self.must_evacuate(&self.members[node]);
        let (present, missing): (Vec<_>, Vec<_>) = self.in_sync_set(replicas).nodes.into_iter().partition(is_present);
        if missing.is_empty() || present.iter().any(|node| !self.is_reinstalled(replicas, node)) {
            return None;
        }
        self.recorded_holder(&replicas.role()).filter(|holder| missing.contains(holder)).or(missing.into_iter().next())
    }
}
