//! Protobuf conversions for promoted roles, and for the attributes of resource agents.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::{
    database::attributes::{Attribute, AttributeKey},
    types::{NodeName, ServiceName},
    wire::{Election, ReplicaReport, RoleOrders},
};
use quorate_proto::{peer::v1 as pb, store::v1::StoredAttribute};

use super::{
    bounds::{WireError, list, name, names},
    primitives::service_name,
};

fn nodes_to_pb(nodes: &BTreeSet<NodeName>) -> Vec<String> {
    nodes.iter().map(ToString::to_string).collect()
}

fn nodes(field: &'static str, texts: Vec<String>) -> Result<BTreeSet<NodeName>, WireError> {
    Ok(names(field, texts)?.into_iter().collect())
}

pub(super) fn replica_to_pb((service, from): (&ServiceName, &ReplicaReport)) -> pb::ReplicaReport {
    pb::ReplicaReport {
        service: service.to_string(),
        score: from.score,
        follows: from.follows.as_ref().map(nodes_to_pb).unwrap_or_default(),
        knows_follows: from.follows.is_some(),
        score_peers: nodes_to_pb(&from.score_peers),
        was_promoted: from.was_promoted,
        has_wrong_role: from.has_wrong_role,
        has_seen_holder: from.has_seen_holder,
        is_candidate: from.is_candidate,
        is_notifying: from.is_notifying,
        election: from.election,
        used_election: from.used_election,
    }
}

pub(super) fn replicas(from: Vec<pb::ReplicaReport>) -> Result<BTreeMap<ServiceName, ReplicaReport>, WireError> {
    let replica = |from: pb::ReplicaReport| {
        let report = ReplicaReport {
            score: from.score,
            follows: from.knows_follows.then_some(nodes("replica.follows", from.follows)?),
            score_peers: nodes("replica.score_peers", from.score_peers)?,
            was_promoted: from.was_promoted,
            has_wrong_role: from.has_wrong_role,
            has_seen_holder: from.has_seen_holder,
            is_candidate: from.is_candidate,
            is_notifying: from.is_notifying,
            election: from.election,
            used_election: from.used_election,
        };
        Ok((service_name("replica.service", &from.service)?, report))
    };
    Ok(list("safety.replicas", from, replica)?.into_iter().collect())
}

pub(super) fn orders_to_pb((service, from): (&ServiceName, &RoleOrders)) -> pb::RoleOrders {
    pb::RoleOrders {
        service: service.to_string(),
        active: nodes_to_pb(&from.active),
        promoted: nodes_to_pb(&from.promoted),
        election: from.election.as_ref().map(|Election { id, candidate, former, is_won, is_forced }| {
            pb::RoleElection {
                id: *id,
                candidate: candidate.to_string(),
                former: nodes_to_pb(former),
                is_won: *is_won,
                is_forced: *is_forced,
            }
        }),
    }
}

pub(super) fn orders(from: Vec<pb::RoleOrders>) -> Result<BTreeMap<ServiceName, RoleOrders>, WireError> {
    let election = |pb::RoleElection { id, candidate, former, is_won, is_forced }| {
        let (candidate, former) = (name("election.candidate", &candidate)?, nodes("election.former", former)?);
        Ok::<_, WireError>(Election { id, candidate, former, is_won, is_forced })
    };
    let role = |from: pb::RoleOrders| {
        let (active, promoted) = (nodes("roles.active", from.active)?, nodes("roles.promoted", from.promoted)?);
        let orders = RoleOrders { active, promoted, election: from.election.map(election).transpose()? };
        Ok((service_name("roles.service", &from.service)?, orders))
    };
    Ok(list("orders.roles", from, role)?.into_iter().collect())
}

/// Converts an attribute, or its deletion, to protobuf.
#[must_use]
pub fn attribute_to_pb(key: &AttributeKey, attribute: Option<&Attribute>) -> StoredAttribute {
    StoredAttribute {
        name: key.name.clone(),
        node: key.node.as_ref().map(ToString::to_string).unwrap_or_default(),
        until_reboot: key.until_reboot,
        value: attribute.map(|attribute| attribute.value.clone()),
        machine: attribute.map_or(0, |attribute| attribute.machine),
    }
}

pub(super) fn attribute(from: StoredAttribute) -> Result<(AttributeKey, Option<Attribute>), WireError> {
    let node = if from.node.is_empty() { None } else { Some(name("attribute.node", &from.node)?) };
    let key = AttributeKey { name: from.name, node, until_reboot: from.until_reboot };
    Ok((key, from.value.map(|value| Attribute { value, machine: from.machine })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_orders_and_attributes_survive_the_wire() {
        let (service, node) = (ServiceName::new("db").unwrap(), NodeName::new("n1").unwrap());
        let set = || BTreeSet::from([node.clone()]);
        for follows in [None, Some(BTreeSet::new()), Some(set())] {
            let report = ReplicaReport { score: Some(-3), follows, is_candidate: true, election: 4, ..<_>::default() };
            assert_eq!(replicas(vec![replica_to_pb((&service, &report))]), Ok([(service.clone(), report)].into()));
        }
        let election = Some(Election { id: 9, candidate: node.clone(), former: set(), is_won: true, is_forced: true });
        let role = RoleOrders { active: set(), promoted: BTreeSet::new(), election };
        assert_eq!(orders(vec![orders_to_pb((&service, &role))]), Ok([(service, role)].into()));
        let key = AttributeKey { name: "a".into(), node: Some(node.clone()), until_reboot: true };
        for content in [None, Some(Attribute { value: String::new(), machine: 7 })] {
            assert_eq!(attribute(attribute_to_pb(&key, content.as_ref())), Ok((key.clone(), content)));
        }
    }
}
