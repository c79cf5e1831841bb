//! Nodes as Pacemaker lists them.

use std::collections::BTreeSet;

use quorate_proto::v1::Attribute;

use crate::{cluster::Cluster, failure::Failure};

/// A present or past member.
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) is_member: bool,
}

/// Returns the number of a node. It depends only on the name, so all nodes agree on it, and it never changes.
pub(crate) fn id(name: &str) -> u32 {
    crc32fast::hash(name.as_bytes()).max(1)
}

/// Returns the known nodes and the owners of `attributes`, sorted by name.
pub(crate) fn list(cluster: &dyn Cluster, attributes: &[Attribute]) -> Result<Vec<Node>, Failure> {
    let members = cluster.members()?;
    let owners = attributes.iter().map(|attribute| &attribute.node_name).filter(|name| !name.is_empty());
    let names: BTreeSet<_> = cluster.known_nodes()?.into_iter().chain(members.iter().chain(owners).cloned()).collect();
    Ok(names.into_iter().map(|name| Node { is_member: members.contains(&name), name }).collect())
}
