//! The parts that all constraints share: their operands, the graph of dependencies, and the effect of a refusal.

use super::values::{Role, boolean, role};
use super::{Converter, Resource, refused};
use crate::model::{MAX_LIST_LEN, Service, Target};
use crate::tree::Element;

/// The result of converting a constraint. The error is the reason for its refusal.
pub type Converted<T = ()> = Result<T, &'static str>;

pub const CYCLE: &str = "the services would depend on each other in a circle";

/// A `resource_set`, or one side of a simple constraint.
pub struct Set {
    pub members: Vec<Resource>,
    pub is_sequential: bool,
}

/// A dependency of a service, with the constraint that has asked for it.
#[derive(Clone, Copy)]
pub struct Link<'a> {
    pub service: usize,
    pub target: Target,
    pub constraint: &'a Element,
}

impl<'a> Converter<'a> {
    pub(super) fn read_constraints(&mut self, configuration: &'a Element) {
        for tag in configuration.section("tags").filter(|tag| tag.tag == "tag") {
            tag.change_all("constraints name the tagged resources instead");
            self.aliases.entry(&tag.id).or_default().extend(tag.all("obj_ref").map(|member| member.id.as_str()));
        }
        let constraints: Vec<_> = configuration.section("constraints").collect();
        let stage = |constraint: &Element| match constraint.tag.as_str() {
            "rsc_order" => 0,
            "rsc_colocation" if constraint.peek("score").is_some_and(|score| score.starts_with('-')) => 2,
            "rsc_colocation" => 1,
            _ => 3,
        };
        let of_stage = |number| constraints.iter().copied().filter(move |constraint| stage(constraint) == number);
        // Orders come first, since they decide the direction of placement.with. Locations depend on the result.
        of_stage(0).for_each(|constraint| self.read_constraint(constraint));
        self.propose_advice();
        of_stage(1).for_each(|constraint| self.read_constraint(constraint));
        self.interleave();
        self.cluster.services.iter_mut().for_each(|service| service.after.clear());
        of_stage(2).for_each(|constraint| self.read_constraint(constraint));
        self.finish_orders();
        of_stage(3).for_each(|constraint| self.read_constraint(constraint));
        self.place_services();
        for constraint in constraints.iter().filter(|constraint| !constraint.is_all_accepted()) {
            self.deactivate_subjects(constraint);
        }
    }

    fn read_constraint(&mut self, constraint: &'a Element) {
        let result = match constraint.tag.as_str() {
            "rsc_order" => self.read_order(constraint),
            "rsc_colocation" => self.read_colocation(constraint),
            "rsc_location" => self.read_location(constraint),
            "rsc_ticket" => Err("tickets need a cluster of clusters: set it up, and give the service the key ticket"),
            _ => Err("Quorate has no such constraint"),
        };
        result.unwrap_or_else(|reason| constraint.refuse(reason));
    }

    /// Comments out the services that a refused constraint would have restricted.
    fn deactivate_subjects(&mut self, constraint: &Element) {
        let is_start = |name| matches!(constraint.peek(name), None | Some("start" | "promote"));
        let is_plain_order =
            is_start("first-action") && is_start("then-action") && constraint.peek("kind") != Some("Serialize");
        let named =
            [constraint.peek("rsc"), constraint.peek("then"), constraint.peek("first").filter(|_| !is_plain_order)];
        let in_sets =
            constraint.children.iter().flat_map(|set| set.all("resource_ref")).map(|member| member.id.as_str());
        let ids: Vec<_> = named.into_iter().flatten().chain(in_sets).collect();
        let mut services = Vec::new();
        if ids.is_empty() && self.spend(20 * self.cluster.services.len()) {
            services.extend(0..self.cluster.services.len());
        }
        for id in ids {
            services.extend(self.expand(id).into_iter().flatten().flat_map(|resource| resource.services));
        }
        let reason = refused(constraint);
        services.into_iter().for_each(|index| self.cluster.services[index].deactivate(&reason));
    }

    /// Returns the resources that an id stands for; `None` for each that is not imported.
    fn expand(&self, id: &str) -> Vec<Option<Resource>> {
        let find =
            |id: &str| self.resources.get(id).filter(|resource| self.spend(20 * resource.services.len())).cloned();
        match self.aliases.get(id).filter(|_| !self.resources.contains_key(id)) {
            Some(ids) if self.spend(20 * ids.len()) => ids.iter().map(|id| find(id)).collect(),
            _ => vec![find(id)],
        }
    }

    /// Returns the resources that an attribute of a constraint names.
    pub(super) fn operand(&self, constraint: &Element, attribute: &str) -> Converted<Vec<Resource>> {
        self.resources_of(constraint.read(attribute).ok_or("the constraint must name its resources by id")?)
    }

    fn resources_of(&self, id: &str) -> Converted<Vec<Resource>> {
        self.expand(id).into_iter().collect::<Option<_>>().ok_or("it names a resource that is not imported")
    }

    pub(super) fn set(&self, element: &Element) -> Converted<Set> {
        let flag = |name| element.read(name).map_or(Some(true), boolean).ok_or("a set has an invalid value");
        if !flag("require-all")? {
            return Err("a service cannot depend on any one of several others");
        }
        element.take("its members are linked one by one");
        let mut members = Vec::new();
        for member in element.all("resource_ref") {
            member.take("a member of the set");
            members.extend(self.resources_of(&member.id)?);
        }
        Ok(Set { members, is_sequential: flag("sequential")? })
    }

    /// Returns the target for a service or its role.
    pub(super) fn target(&self, service: usize, is_role: bool) -> Converted<Target> {
        if is_role && self.cluster.services[service].promoted.is_none() {
            return Err("it names the promoted role of a resource that has none");
        }
        Ok(Target { service, is_role })
    }

    /// Returns whether a service is another one, or starts after it.
    pub(super) fn depends_on(&self, service: usize, other: usize) -> bool {
        self.reaches(service, other, |service, queue| queue.extend(service.dependencies()))
    }

    /// Returns whether a service is another one, or Pacemaker runs it only on a node of that.
    pub(super) fn follows(&self, service: usize, other: usize) -> bool {
        self.reaches(service, other, |service, queue| queue.extend(&service.partners))
    }

    /// Returns whether a service is another one, or runs only while that does.
    pub(super) fn requires(&self, service: usize, other: usize) -> bool {
        self.reaches(service, other, |service, queue| {
            queue.extend(service.requires.iter().map(|target| target.service))
        })
    }

    fn reaches(&self, service: usize, other: usize, add_next: fn(&Service, &mut Vec<usize>)) -> bool {
        let mut seen = vec![false; self.cluster.services.len()];
        let mut queue = vec![service];
        self.spend(seen.len() / 16);
        while let Some(index) = queue.pop() {
            if index == other || !self.spend(1) {
                return true;
            } else if !std::mem::replace(&mut seen[index], true) {
                add_next(&self.cluster.services[index], &mut queue);
            }
        }
        false
    }
}

/// Returns whether an attribute selects the promoted role.
pub fn is_promoted(element: &Element, attribute: &str) -> Converted<bool> {
    match element.read(attribute).map(role) {
        None | Some(Some(Role::Started)) => Ok(false),
        Some(Some(Role::Promoted)) => Ok(true),
        _ => Err("only the roles Started and Promoted can be named"),
    }
}

/// Adds a target to a list of a service.
pub fn add(list: &mut Vec<Target>, target: Target) -> Converted {
    // `with` and `apart` may imply one more entry.
    if list.len() >= MAX_LIST_LEN - 1 {
        return Err("a list of a service has at most 64 names");
    }
    list.extend((!list.contains(&target)).then_some(target));
    Ok(())
}
