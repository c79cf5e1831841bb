//! Converts Pacemaker's configuration, the CIB. Each submodule converts one section of it.

mod colocation;
mod conflicts;
mod constraints;
mod defaults;
mod fencing;
mod location;
mod nodes;
mod operations;
mod order;
mod pairs;
mod placement;
mod primitive;
mod properties;
mod resources;
mod risks;
mod values;

use std::cell::Cell;
use std::collections::BTreeMap;

use self::constraints::Link;
use self::properties::Properties;
use crate::model::Cluster;
use crate::names::Names;
use crate::report::printable;
use crate::tree::{Element, Reason};
use crate::{Error, ErrorKind, Outcome};

/// Maximum number of steps for references, rules and constraints, whose cost does not follow the size of the file.
const MAX_STEPS: usize = 100_000_000;

/// The services that the id of a primitive, a group or a clone stands for.
#[derive(Clone, Default)]
struct Resource {
    /// The services, in their order of starting. A fence device has none.
    services: Vec<usize>,
    /// Whether this is a group whose members are not both ordered and colocated.
    is_loose: bool,
}

/// The state of a conversion.
struct Converter<'a> {
    cluster: &'a mut Cluster,
    /// The elements that `id-ref` and `template` can name, by tag and id.
    elements: BTreeMap<(&'a str, &'a str), &'a Element>,
    /// Indexes of nodes, by their names in Pacemaker.
    nodes: BTreeMap<&'a str, usize>,
    /// Indexes of fence devices, by their ids.
    devices: BTreeMap<&'a str, usize>,
    resources: BTreeMap<&'a str, Resource>,
    /// The ids of resources that each tag or template stands for.
    aliases: BTreeMap<&'a str, Vec<&'a str>>,
    names: Names,
    /// The primitive of each service.
    primitives: Vec<&'a Element>,
    /// The names of the promotable services, by the ids of their primitives.
    role_names: BTreeMap<&'a str, String>,
    /// The node attributes that have become labels, each with its name and the index of its node.
    labels: Vec<(&'a Element, &'a str, usize)>,
    /// The properties that name the last primary of a resource, each with its name.
    primary_records: Vec<(&'a Element, &'a str)>,
    properties: Properties,
    configuration: &'a Element,
    /// The optional orders. They give way to colocations.
    advice: Vec<Link<'a>>,
    /// The mandatory orders that hold in one direction only.
    one_way_orders: Vec<Link<'a>>,
    /// The mandatory orders whose later clone is interleaved.
    interleavings: Vec<Link<'a>>,
    /// Each `with`, and the colocation that has led to it.
    joints: Vec<Link<'a>>,
    steps: Cell<usize>,
}

/// Adds a CIB to a cluster, which may have nodes from `corosync.conf`.
pub fn convert(root: &Element, cluster: &mut Cluster) -> Result<(), Error> {
    let configuration = if root.tag == "cib" { header(root) } else { root };
    configuration.take("its parts are listed");
    let mut elements = BTreeMap::new();
    index(configuration, &mut elements);
    let names = Names::new(elements.keys().filter(|(tag, _)| *tag == "primitive").map(|(_, id)| *id));
    let mut converter = Converter {
        cluster,
        elements,
        nodes: BTreeMap::new(),
        devices: BTreeMap::new(),
        resources: BTreeMap::new(),
        aliases: BTreeMap::new(),
        names,
        primitives: Vec::new(),
        role_names: BTreeMap::new(),
        labels: Vec::new(),
        primary_records: Vec::new(),
        properties: Properties::default(),
        configuration,
        advice: Vec::new(),
        one_way_orders: Vec::new(),
        interleavings: Vec::new(),
        joints: Vec::new(),
        steps: Cell::new(0),
    };
    converter.read_properties(configuration);
    converter.read_nodes(configuration);
    converter.read_resources(configuration);
    converter.mark_labels();
    converter.mark_primary_records();
    converter.read_levels(configuration);
    converter.read_constraints(configuration);
    converter.refuse_conflicts();
    converter.refuse_risks();
    converter.mark_defaults();
    for alert in configuration.section("alerts") {
        alert.refuse("there are no alert agents: use `quorate events --follow` or the metrics");
    }
    configuration.section("acls").for_each(|rule| rule.refuse("write access rules with `quorate access`"));
    // An unknown section may hold constraints.
    if let Some(reason) = configuration.children.iter().find(|section| !section.is_accepted()).map(refused) {
        converter.cluster.services.iter_mut().for_each(|service| service.deactivate(&reason));
    }
    converter.deactivate_dependents();
    if converter.spend(0) { Ok(()) } else { Err(Error::new(configuration.line, ErrorKind::TooComplex)) }
}

/// Marks the root and the state of the cluster, and returns the configuration.
fn header(root: &Element) -> &Element {
    const BOOKKEEPING: &str = "admin_epoch epoch num_updates validate-with cib-last-written have-quorum dc-uuid \
        crm_feature_set update-client update-origin update-user execution-date no-quorum-panic";
    root.take("its parts are listed");
    for attribute in &root.attributes {
        match (attribute.name.as_str(), attribute.value.as_str()) {
            ("remote-tls-port" | "remote-clear-port", "0" | "-1") => attribute.take("off"),
            ("remote-tls-port" | "remote-clear-port", _) => attribute.refuse("set api.listen and tls.api for clients"),
            (name, _) if is_listed(BOOKKEEPING, name) => attribute.change("not needed: Pacemaker's bookkeeping"),
            _ => {}
        }
    }
    root.all("status").for_each(|status| status.change("not needed: this is state, and Quorate probes the resources"));
    root.all("configuration").next().unwrap_or(root)
}

fn index<'a>(element: &'a Element, elements: &mut BTreeMap<(&'a str, &'a str), &'a Element>) {
    if !element.id.is_empty() {
        elements.entry((&element.tag, &element.id)).or_insert(element);
    }
    element.children.iter().for_each(|child| index(child, elements));
}

/// Returns whether a list of words has a name.
fn is_listed(words: &str, name: &str) -> bool {
    words.split(' ').any(|word| word == name)
}

/// Returns the reason for commenting out what depends on a refused element.
fn refused(element: &Element) -> String {
    let place = format!("the {} in line {} is refused", printable(&element.tag), element.line);
    match element.get() {
        Some((Outcome::Refused, reason)) => format!("{place}: {reason}"),
        _ => format!("{place}, or a part of it"),
    }
}

impl<'a> Converter<'a> {
    /// Counts steps, and returns whether the work may go on. Once it may not, the result is discarded.
    fn spend(&self, steps: usize) -> bool {
        self.steps.set(self.steps.get().saturating_add(steps));
        self.steps.get() <= MAX_STEPS
    }

    /// Returns the element that `id-ref` names, or the element itself if it has no reference.
    fn resolve(&self, element: &'a Element) -> Option<&'a Element> {
        let Some(id) = element.read("id-ref") else { return Some(element) };
        let target = self.elements.get(&(element.tag.as_str(), id)).filter(|target| target.peek("id-ref").is_none());
        match target {
            Some(target) => element.take(format!("refers to line {}", target.line)),
            None => element.refuse("id-ref names no such element"),
        }
        target.copied()
    }

    /// Refuses the primitive of a service, which is then commented out.
    fn refuse_service(&mut self, index: usize, reason: impl Into<Reason>) {
        let reason = reason.into();
        self.cluster.services[index].deactivate(reason.clone());
        self.primitives[index].refuse(reason);
    }

    /// Comments out each service that refers to one that is commented out.
    fn deactivate_dependents(&mut self) {
        let services = &mut self.cluster.services;
        let mut dependents = vec![Vec::new(); services.len()];
        for (index, service) in services.iter().enumerate() {
            let apart = service.apart.iter().map(|target| target.service);
            for other in service.dependencies().chain(apart).chain(service.partners.iter().copied()) {
                dependents[other].push(index);
            }
        }
        let mut queue: Vec<_> = (0..services.len()).filter(|index| services[*index].inactive.is_some()).collect();
        while let Some(index) = queue.pop() {
            for &dependent in &dependents[index] {
                if services[dependent].inactive.is_none() {
                    let reason = format!("it is tied to {}, which is commented out", services[index].name);
                    services[dependent].deactivate(reason);
                    queue.push(dependent);
                }
            }
        }
    }
}
