//! Network outages. A running instance stays through an outage for its `grace`, as it does through a loss of quorum.
//! Only the time above the default `grace` counts, so other instances leave a failed network at once.

use alloc::collections::{BTreeMap, BTreeSet};

use super::Primary;
use crate::types::{Instant, Network, NodeName, Reach, ServiceName, service::DEFAULT_GRACE};

/// The networks that are down or cut off.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Outages {
    /// The time at which each outage was first reported.
    since: BTreeMap<(NodeName, Network), Instant>,
    /// The services that stay on their nodes during an outage.
    pub in_grace: BTreeSet<(ServiceName, NodeName)>,
}

impl Primary {
    /// Notes the outages in the report of a member.
    pub(super) fn track_outages(&mut self, now: Instant, node: &NodeName) {
        let Some(member) = self.members.get(node) else { return };
        for (network, reach) in &member.host.networks {
            let key = (node.clone(), network.clone());
            if *reach == Reach::Linked {
                self.outages.since.remove(&key);
            } else {
                self.outages.since.entry(key).or_insert(now);
            }
        }
    }

    /// Determines the services that stay despite an outage. Returns whether they have changed.
    pub(super) fn update_outage_grace(&mut self, now: Instant) -> bool {
        let mut in_grace = BTreeSet::new();
        for ((node, network), since) in &self.outages.since {
            let live = self.members[node].units.values().filter(|unit| unit.state.is_live());
            let services = live.filter_map(|unit| self.service_of(&unit.slot)).filter(|service| {
                service.placement.network.as_ref() == Some(network) && now.since(*since) + DEFAULT_GRACE < service.grace
            });
            in_grace.extend(services.map(|service| (service.name.clone(), node.clone())));
        }
        core::mem::replace(&mut self.outages.in_grace, in_grace) != self.outages.in_grace
    }
}
