//! The nodes that have the data of a service's replicas. A replica that started elsewhere would count for `min_ready`
//! without that data. So an attribute records the nodes, and only an operator replaces one of them (P4).

use alloc::{collections::BTreeSet, vec::Vec};

use super::Primary;
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey},
    },
    recovery::placement::{PlacementFacts, of_service},
    types::{
        NodeName,
        service::{Count, Service},
    },
};

impl Primary {
    /// Returns the services whose replicas stay with their data, each with its number of instances.
    fn services_with_data(&self) -> impl Iterator<Item = (&Service, usize)> {
        self.all_roles().filter_map(|(_, replicas, rules)| {
            let service = self.catalog.services.get(replicas)?;
            let Count::Exactly(count) = service.placement.count else { return None };
            (rules.has_score_command || rules.min_ready > 1).then_some((&**service, count as usize))
        })
    }

    /// Returns the recorded nodes that the definition still allows.
    fn data_nodes(&self, service: &Service) -> BTreeSet<NodeName> {
        let recorded = self.catalog.attributes.value(&AttributeKey::data_nodes(&service.name)).unwrap_or_default();
        let nodes = recorded.split_whitespace().filter_map(|name| NodeName::new(name).ok());
        nodes.filter(|node| self.is_selected(service, node)).collect()
    }

    fn is_selected(&self, Service { placement, .. }: &Service, node: &NodeName) -> bool {
        let labels = self.members.get(node).map(|member| &member.host.labels);
        placement.allows(node) && labels.is_none_or(|labels| placement.selector.iter().all(|of| labels.contains(of)))
    }

    /// Returns the next change of the attributes. A node is added when its replica is ready, and removed when all
    /// replicas are ready elsewhere.
    pub(super) fn data_record_change(&self) -> Option<ChangeKind> {
        self.services_with_data().find_map(|(service, count)| {
            let placed = of_service(&self.placement.units, &service.name);
            let ready: BTreeSet<_> = placed
                .filter(|(slot, at)| self.is_ready(slot, at) && self.is_selected(service, at))
                .map(|(_, at)| at.clone())
                .collect();
            let known = self.data_nodes(service);
            let is_complete = ready.len() == count && self.is_only_on(service, &ready);
            let nodes = if is_complete { ready } else { &known | &ready };
            (nodes != known).then(|| {
                let value = Vec::from_iter(nodes.iter().map(NodeName::as_str)).join(" ");
                let attribute = Some(Attribute { value, machine: 0 });
                ChangeKind::Attribute { key: AttributeKey::data_nodes(&service.name), attribute }
            })
        })
    }

    fn is_only_on(&self, service: &Service, nodes: &BTreeSet<NodeName>) -> bool {
        self.members.keys().all(|node| nodes.contains(node) || self.replica(&service.name, node).is_none())
    }

    /// Keeps the replicas on those nodes, and the services that each of them is placed `with`.
    pub(super) fn add_data_facts(&self, facts: &mut PlacementFacts) {
        for (service, _) in self.services_with_data() {
            let group = self.catalog.group_chain(service).filter(|of| of.placement.count == service.placement.count);
            for member in group {
                facts.data_nodes.entry(member.name.clone()).or_default().extend(self.data_nodes(service));
            }
        }
    }
}
