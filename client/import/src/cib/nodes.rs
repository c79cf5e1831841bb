//! Converts the nodes and their attributes.

use std::collections::{BTreeMap, BTreeSet};

use super::Converter;
use super::values::boolean;
use crate::corosync::{is_host, mark_name};
use crate::model::{MAX_NODES, Node};
use crate::names::{Names, is_secret, normalize};
use crate::tree::Element;

const MAX_LABELS: usize = 16;

impl<'a> Converter<'a> {
    /// Matches the nodes with those of `corosync.conf`, or creates them if it has none.
    pub(super) fn read_nodes(&mut self, configuration: &'a Element) {
        let elements: Vec<_> = configuration.section("nodes").filter(|element| element.tag == "node").collect();
        let unames: BTreeSet<_> = elements.iter().filter_map(|element| element.peek("uname")).collect();
        let mut names = Names::new(unames.iter().copied());
        let (has_nodelist, mut by_name, mut by_id) = (!self.cluster.nodes.is_empty(), BTreeMap::new(), BTreeMap::new());
        for (index, node) in self.cluster.nodes.iter().enumerate() {
            names.assign(&node.name);
            if unames.contains(node.original.as_str()) {
                by_name.insert(node.original.clone(), index);
            } else if !node.id.is_empty() {
                by_id.insert(node.id.clone(), index);
            }
        }
        for element in elements {
            let uname = element.read("uname").unwrap_or_default();
            let known = by_name.remove(uname).or_else(|| by_id.remove(&element.id));
            if !matches!(element.read("type"), None | Some("member" | "normal")) {
                element.refuse("there are no remote nodes: each node runs an agent");
            } else if !is_host(uname) || self.nodes.contains_key(uname) || self.nodes.len() >= MAX_NODES {
                element.refuse("the name is invalid or repeated, or there are more than 2,048 nodes");
            } else if known.is_none() && has_nodelist {
                element.refuse("corosync.conf does not list this node");
            } else {
                let index = known.unwrap_or_else(|| {
                    let addresses = [(0, uname.to_owned())].into();
                    self.cluster.nodes.push(Node { name: names.assign(uname), addresses, ..Node::default() });
                    self.cluster.nodes.len() - 1
                });
                self.nodes.insert(uname, index);
                let node = &mut self.cluster.nodes[index];
                if known.is_some() && node.original.is_empty() && node.name != normalize(uname) {
                    node.name = names.assign(uname);
                }
                (node.original, node.id) = (uname.to_owned(), element.id.clone());
                mark_name(element, "node", uname, &node.name);
                self.read_node(element, index);
            }
        }
    }

    /// Returns the index of the node that has this name in Pacemaker, which ignores case.
    pub(super) fn node(&self, name: &str) -> Option<usize> {
        let unlisted =
            || self.cluster.nodes.iter().position(|node| !name.is_empty() && node.original.eq_ignore_ascii_case(name));
        self.nodes.get(name).copied().or_else(|| self.spend(self.cluster.nodes.len()).then(unlisted)?)
    }

    /// Returns the nodes whose names change, so that resource agents see another one.
    pub(super) fn renamed_nodes(&self) -> impl Iterator<Item = &Node> {
        self.cluster.nodes.iter().filter(|node| !node.original.is_empty() && node.original != node.name)
    }

    fn read_node(&mut self, element: &'a Element, index: usize) {
        element
            .attribute("description")
            .into_iter()
            .for_each(|text| text.change("not needed: a node has no description"));
        self.read_utilization(element);
        let pairs = self.pairs(element, "instance_attributes");
        let node = &mut self.cluster.nodes[index];
        for (name, value, pair) in pairs.iter() {
            node.attributes.insert(name.to_owned(), value.to_owned());
            match (name, boolean(value)) {
                ("standby" | "maintenance", Some(false)) => pair.take("off"),
                ("standby", _) => pair.refuse("a file cannot say this: run `quorate drain NODE` before `apply`"),
                ("maintenance", _) => {
                    pair.refuse("a file cannot say this: run `quorate maintenance on --node NODE` before `apply`");
                    self.properties.inactive = Some(format!("the node {} is in maintenance", node.name));
                }
                _ if name.starts_with("master-") => pair.change("left out: most resource agents set their scores again; pgsqlms needs promoted.score, or `quorate attribute set`, if all copies have stopped as standbys"),
                _ if is_secret(name) => pair.refuse("this may be a secret, and all members can read labels"),
                _ if is_label(name, value) && node.labels.len() < MAX_LABELS => {
                    node.labels.insert(name.to_owned(), value.to_owned());
                    self.labels.push((pair, name, index));
                }
                _ => pair.refuse("it does not fit the limits of labels: use `quorate attribute set`"),
            }
        }
    }

    /// Returns the new name of an attribute. Resource agents put their name into it, and a role cannot keep its old one.
    pub(super) fn attribute_name(&self, name: &str) -> String {
        let splits = name.match_indices(['_', '-']).map(|(at, _)| at);
        let service = |id: &str| self.role_names.get(id);
        let by_prefix = splits.clone().rev().find_map(|at| Some(format!("{}{}", service(&name[..at])?, &name[at..])));
        let by_suffix = || splits.clone().find_map(|at| Some(format!("{}{}", &name[..=at], service(&name[at + 1..])?)));
        by_prefix.or_else(by_suffix).unwrap_or_else(|| name.to_owned())
    }

    /// Marks the attributes that have become labels.
    pub(super) fn mark_labels(&self) {
        for (pair, name, node) in &self.labels {
            pair.change(format!(
                "a label; if a resource agent reads it, also run `quorate attribute set {} VALUE --node {}`",
                self.attribute_name(name),
                self.cluster.nodes[*node].name
            ));
        }
    }

    /// Marks the capacities of a node, or the needs of a resource.
    pub(super) fn read_utilization(&self, element: &Element) {
        for set in element.all("utilization") {
            if self.properties.uses_utilization && !set.children.is_empty() {
                set.refuse("placement knows no capacities");
            } else {
                set.change_all("not needed: without placement-strategy it has no effect");
            }
        }
    }
}

fn is_label(name: &str, value: &str) -> bool {
    let is_key =
        (1..=63).contains(&name.len()) && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"-_./".contains(&c));
    is_key && value.len() <= 128 && !value.contains(char::is_control)
}
