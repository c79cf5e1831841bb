//! Fencing in the successor of a lost cluster: a forced cluster, or a new cluster that restores its backup (F1).
//! The successor may lack the last records of where instances run, so it waits for all nodes of the lost cluster.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{Database, RecordKind};
use crate::types::{Features, NodeName, WallTime};

/// A node that left longer than this before the last record is taken to be gone for good.
const MAX_ABSENCE_MILLIS: u64 = 7 * 24 * 3600 * 1000;

impl Database {
    /// Returns whether any failover needs proof that an instance has ended, so a successor must wait for the nodes.
    #[must_use]
    pub fn uses_proofs(&self) -> bool {
        let catalog = &self.rules.catalog;
        self.rules.features.contains(Features::FENCING)
            && (catalog.slots_needing_proof().next().is_some() || !catalog.fencing.config.devices.is_empty())
    }

    /// Returns the nodes that the history shows as members in its last week.
    pub fn recent_members(&self) -> impl Iterator<Item = &NodeName> {
        // The time at which each node left; none while it is a member.
        let mut departures: BTreeMap<&NodeName, Option<WallTime>> = BTreeMap::new();
        for record in self.history.iter() {
            if let RecordKind::View { joined, departed, .. } = &record.kind {
                departures.extend(departed.iter().map(|node| (node, Some(record.time))));
                departures.extend(joined.iter().map(|node| (node, None)));
            }
        }
        let end = self.history.iter().next_back().map_or(0, |record| record.time.0);
        departures.retain(|_, time| time.is_none_or(|time| end.saturating_sub(time.0) < MAX_ABSENCE_MILLIS));
        departures.into_keys()
    }

    /// Returns the nodes on which the cluster may have started services after this copy was made.
    #[must_use]
    pub fn known_nodes(&self) -> BTreeSet<NodeName> {
        let (catalog, state) = (&self.rules.catalog, &self.rules.catalog.fencing);
        let holders =
            state.duties.values().map(|duty| &duty.holder).chain(self.grant.iter().map(|grant| &grant.primary));
        let preferred = catalog.services.values().flat_map(|service| &service.placement.preferred);
        let named = state.config.nodes().into_iter().chain(&state.former_nodes).chain(preferred);
        self.recent_members().chain(named).chain(holders.map(|holder| &holder.name)).cloned().collect()
    }

    /// Makes a forced cluster wait for the nodes of the old cluster. Drops the old cluster's unfinished work on
    /// devices.
    pub fn await_former_nodes(&mut self, voters: impl IntoIterator<Item = NodeName>) {
        if self.uses_proofs() {
            let nodes = self.known_nodes().into_iter().chain(voters).collect();
            let state = &mut Arc::make_mut(&mut self.rules.catalog).fencing;
            state.former_nodes = nodes;
            state.test_targets.clear();
            state.proofs.values_mut().for_each(|record| record.power_on = false);
        }
    }
}
