//! Converts the section `resources`: groups and clones, and what their members inherit.

use super::defaults::Subject;
use super::pairs::Pairs;
use super::values::{Role, boolean, role};
use super::{Converter, Resource, refused};
use crate::model::{Count, Kind, MAX_SERVICES, Target};
use crate::tree::Element;

/// Meta attributes that only groups and clones read.
pub const CONTAINER_KEYS: &str = "ordered collocated interleave notify globally-unique promotable clone-max clone-min \
    clone-node-max promoted-max promoted-node-max master-max master-node-max";

/// What a resource passes on to its members. The defaults come after it.
#[derive(Clone, Default)]
pub struct Scope<'a> {
    pub meta: Pairs<'a>,
    pub parameters: Pairs<'a>,
    pub count: Count,
    pub promoted: Option<usize>,
}

impl<'a> Converter<'a> {
    pub(super) fn read_resources(&mut self, configuration: &'a Element) {
        for element in configuration.section("resources") {
            self.read_resource(element, &Scope::default(), &["primitive", "group", "clone", "master"]);
        }
        for template in configuration.section("resources").filter(|element| element.tag == "template") {
            if !self.aliases.contains_key(template.id.as_str()) {
                self.aliases.insert(&template.id, Vec::new());
                template.change_all("not needed: no resource uses this template");
            }
        }
        if let Some(reason) = &self.properties.inactive {
            self.cluster.services.iter_mut().for_each(|service| service.deactivate(reason));
        }
    }

    /// Returns the pairs of a resource and its template, followed by those that it inherits.
    pub(super) fn scope(&self, elements: &[&'a Element], parent: &Scope<'a>) -> Scope<'a> {
        let mut scope = Scope {
            meta: self.joint_pairs(elements, "meta_attributes", None),
            parameters: self.joint_pairs(elements, "instance_attributes", None),
            count: parent.count,
            promoted: parent.promoted,
        };
        if self.spend(parent.meta.cost() + parent.parameters.cost()) {
            scope.meta.inherit(&parent.meta);
            scope.parameters.inherit(&parent.parameters);
        }
        scope
    }

    /// Converts a resource, if it has one of the allowed tags.
    fn read_resource(&mut self, element: &'a Element, parent: &Scope<'a>, allowed: &[&str]) -> Option<Resource> {
        if element.tag == "bundle" {
            element.refuse("there are no bundles: run the container as a command or a systemd unit");
        }
        if !allowed.contains(&element.tag.as_str()) || !self.spend(1) {
            return None;
        } else if element.id.is_empty() || self.resources.contains_key(element.id.as_str()) {
            element.refuse("the id is missing or repeated");
            return None;
        } else if self.is_full(element) {
            element.refuse("a cluster has at most 1,000 services and roles, and as many fence devices");
            return None;
        }
        let resource = match element.tag.as_str() {
            "primitive" => Resource { services: Vec::from_iter(self.read_primitive(element, parent)), is_loose: false },
            _ => self.read_container(element, parent),
        };
        self.resources.insert(&element.id, resource.clone());
        Some(resource)
    }

    /// Returns whether the cluster has no room for a resource. A role counts as a service, and a clone may have one.
    fn is_full(&self, element: &Element) -> bool {
        let services = self.cluster.services.len()
            + self.cluster.role_count
            + usize::from(matches!(element.tag.as_str(), "clone" | "master"));
        services.max(self.cluster.devices.len()) >= MAX_SERVICES
    }

    fn read_container(&mut self, element: &'a Element, parent: &Scope<'a>) -> Resource {
        let scope = self.scope(&[element], parent);
        let mut meta = scope.meta.clone();
        meta.inherit(&self.defaults(Subject::default()));
        element.attribute("description").into_iter().for_each(|text| text.change("only services have a description"));
        let is_stop =
            |(name, value, _): &(&str, &str, &Element)| *name == "target-role" && role(value) == Some(Role::Stopped);
        let stop = scope.meta.iter().find(is_stop).filter(|_| !parent.meta.iter().any(|pair| is_stop(&pair)));
        let (resource, mut fault) = if element.tag == "group" {
            self.read_group(element, &scope, &mut meta)
        } else {
            self.read_clone(element, scope.clone(), &mut meta)
        };
        if resource.services.is_empty() {
            scope.meta.iter().for_each(|(.., pair)| pair.take_unused("no effect: there is no service"));
        }
        let is_member = |child: &Element| {
            let first = self.elements.get(&(child.tag.as_str(), child.id.as_str()));
            self.resources.contains_key(child.id.as_str()) && first.is_some_and(|first| std::ptr::eq(*first, child))
        };
        fault = fault.or((!element.is_head_accepted()).then(|| refused(element)));
        fault = fault.or(element.children.iter().find(|child| !child.is_accepted() && !is_member(child)).map(refused));
        // Pacemaker runs such a member, although whoever has stopped the whole may not know that.
        if let Some((.., pair)) = stop
            && resource.services.iter().any(|index| self.cluster.services[*index].inactive.is_none())
        {
            pair.refuse("a member has a target-role that lets it run: give both the same one");
            fault = fault.or(Some(refused(pair)));
        }
        if let Some(reason) = fault {
            resource.services.iter().for_each(|index| self.cluster.services[*index].deactivate(&reason));
        }
        resource
    }

    fn read_group(&mut self, element: &'a Element, scope: &Scope<'a>, meta: &mut Pairs) -> (Resource, Option<String>) {
        element.take("each member has requires and placement.with for the one before it");
        let mut flag = |name| {
            let Some((value, pair)) = meta.remove(name) else { return true };
            pair.take("the links between the members");
            boolean(value) != Some(false)
        };
        let (is_ordered, is_colocated) = (flag("ordered"), flag("collocated"));
        let members = element.children.iter().filter_map(|child| self.read_resource(child, scope, &["primitive"]));
        let services: Vec<_> = members.flat_map(|member| member.services).collect();
        if is_colocated && !is_ordered {
            element.change("placement.with also starts the members in their order");
        }
        for link in services.windows(2) {
            let (previous, service) = (Target::service(link[0]), &mut self.cluster.services[link[1]]);
            service.requires.extend(is_ordered.then_some(previous));
            service.with = is_colocated.then_some(previous);
            service.partners.extend(is_colocated.then_some(link[0]));
        }
        (Resource { is_loose: !(is_ordered && is_colocated) && services.len() > 1, services }, None)
    }

    fn read_clone(
        &mut self,
        element: &'a Element,
        mut scope: Scope<'a>,
        meta: &mut Pairs,
    ) -> (Resource, Option<String>) {
        let is_interleaved = meta.get("interleave").and_then(boolean) == Some(true);
        let options = CloneOptions::read(element, meta);
        let nodes = self.cluster.nodes.len().clamp(1, 1000);
        let instances = options.instances.map_or(nodes, |count| count.clamp(1, nodes));
        // Only a number of instances has exclusive names, which fencing needs.
        let is_counted = options.instances.is_some() || options.promoted.is_some();
        scope.count = if is_counted { Count::Instances(instances) } else { Count::EveryMember };
        scope.promoted = options.promoted.map(|count| count.min(instances));
        let member =
            element.children.iter().find_map(|child| self.read_resource(child, &scope, &["primitive", "group"]));
        let resource = member.unwrap_or_default();
        // A constraint that names a part of a clone applies to the whole.
        for part in element.all("group").flat_map(|group| group.all("primitive")) {
            let known = self.resources.get_mut(part.id.as_str());
            if let Some(known) = known.filter(|known| known.services.iter().any(|own| resource.services.contains(own)))
            {
                known.clone_from(&resource);
            }
        }
        resource.services.iter().for_each(|index| self.cluster.services[*index].is_interleaved = is_interleaved);
        let is_unit = |index: &usize| matches!(self.cluster.services[*index].kind, Kind::Systemd(_));
        match options.promoted {
            Some(_) if resource.services.len() > 1 => element.refuse("a group cannot be promoted as a whole"),
            Some(_) if resource.services.iter().any(is_unit) => element.refuse("only a resource agent can be promoted"),
            Some(_) => element.change(
                "placement.instances for the present nodes; promoted.replication = \"asynchronous\", with the risk of \
                 lost writes: as in Pacemaker, a failover promotes the best replica that is left",
            ),
            None if is_counted => element.take("placement.instances"),
            None => element.change("placement.every_member: no instance fails over, so none gets its node fenced"),
        }
        self.cluster.role_count += options.promoted.map_or(0, |_| resource.services.len());
        let fault = options.fault.filter(|_| !resource.services.is_empty());
        (resource, fault)
    }
}

/// The meta attributes of a clone.
#[derive(Default)]
struct CloneOptions {
    instances: Option<usize>,
    promoted: Option<usize>,
    fault: Option<String>,
}

impl CloneOptions {
    fn read(element: &Element, meta: &mut Pairs) -> Self {
        let is_promotable = element.tag == "master" || meta.get("promotable").and_then(boolean) == Some(true);
        let mut to = Self { promoted: is_promotable.then_some(1), ..Self::default() };
        for (present, former) in [("promoted-max", "master-max"), ("promoted-node-max", "master-node-max")] {
            if meta.get(present).is_some()
                && let Some((_, pair)) = meta.remove(former)
            {
                pair.take_unused("no effect: the present name has precedence");
            }
        }
        for name in CONTAINER_KEYS.split(' ').filter(|name| *name != "collocated") {
            let Some((value, pair)) = meta.remove(name) else { continue };
            match (name, boolean(value), value.trim().parse::<usize>().ok()) {
                ("promotable", Some(_), _) => pair.take("promoted"),
                ("clone-max", _, Some(count @ 1..)) => {
                    to.instances = Some(count);
                    pair.take("placement.instances, at most one for each node");
                }
                ("promoted-max" | "master-max" | "promoted-node-max" | "master-node-max", ..) if !is_promotable => {
                    pair.take("no effect: the clone is not promotable");
                }
                ("promoted-max" | "master-max", _, Some(count @ 1..)) => {
                    to.promoted = Some(count);
                    pair.take("promoted.count");
                }
                ("notify", Some(true), _) if is_promotable => pair.change("only promote and demote are notified"),
                ("notify", Some(false), _) if is_promotable => pair.change("promote and demote are always notified"),
                ("clone-node-max" | "promoted-node-max" | "master-node-max", _, Some(1))
                | ("clone-min", _, Some(0 | 1))
                | ("globally-unique" | "ordered" | "notify", Some(false), _) => pair.take("Quorate does the same"),
                ("interleave", Some(_), _) => {
                    pair.change("a dependent requires the instance on its node, or else any one")
                }
                ("notify", Some(true), _) => pair.refuse("starts and stops are not notified"),
                ("globally-unique", Some(true), _) => pair.refuse("the instances of a service are all alike"),
                ("ordered", Some(true), _) => pair.refuse("the instances of a service start at the same time"),
                ("clone-min", _, Some(_)) => pair.refuse("dependents cannot wait for a number of instances"),
                (_, _, Some(2..)) => pair.refuse("a node has at most one instance of a service"),
                _ => super::values::refuse_value(pair),
            }
            to.fault = to.fault.or((!pair.is_accepted()).then(|| refused(pair)));
        }
        to
    }
}
