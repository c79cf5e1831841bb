//! Converts colocation constraints to `placement.with` and `placement.apart`.
//!
//! A service has only one `with`, which also orders it. So services that share a node form a tree, and a constraint
//! joins two trees in a direction that agrees with the orders.

use super::constraints::{CYCLE, Converted, Link, add, is_promoted};
use super::values::{INFINITY, boolean, score};
use super::{Converter, Resource};
use crate::model::{Count, Target};
use crate::tree::Element;

const ALSO_REQUIRES: &str = "placement.with and requires: the service starts after the other one, and restarts with it";
const REVERSED: &str = "placement.with in the other direction, which agrees with the other constraints";

/// A resource, and whether its promoted role is meant.
type Side<'r> = (&'r Resource, bool);

impl<'a> Converter<'a> {
    pub(super) fn read_colocation(&mut self, element: &'a Element) -> Converted {
        let is_together = match element.read("score").and_then(score) {
            Some(0) => {
                element.change_all("not needed: the score 0 has no effect");
                return Ok(());
            }
            Some(score) if score.abs() == INFINITY => score > 0,
            _ => return Err("only the scores INFINITY and -INFINITY can be expressed"),
        };
        if element.read("node-attribute").is_some_and(|name| name != "#uname") {
            return Err("services can share only a node, not the value of an attribute");
        } else if element.read("influence").is_some_and(|value| boolean(value) != Some(true)) {
            return Err("a service that keeps failing always moves its whole group");
        }
        element.take(if is_together { "placement.with" } else { "placement.apart" });
        if element.all("resource_set").next().is_none() {
            let (own_role, other_role) = (is_promoted(element, "rsc-role")?, is_promoted(element, "with-rsc-role")?);
            let (own, others) = (self.operand(element, "rsc")?, self.operand(element, "with-rsc")?);
            return self.colocate_all((&own, own_role), (&others, other_role), is_together, element);
        }
        // Within a set, each member follows those before it. A set follows the set after it, and the ends
        // of sequential sets stand for them.
        let mut previous: (Vec<Resource>, bool) = (Vec::new(), false);
        for set in element.all("resource_set") {
            let (is_role, set) = (is_promoted(set, "role")?, self.set(set)?);
            for index in (1..set.members.len()).filter(|_| set.is_sequential) {
                let earlier = &set.members[if is_together { index - 1 } else { 0 }..index];
                self.colocate_all((&set.members[index..=index], is_role), (earlier, is_role), is_together, element)?;
            }
            let count = if set.is_sequential { set.members.len().min(1) } else { set.members.len() };
            let last = &set.members[set.members.len() - count..];
            self.colocate_all((&previous.0, previous.1), (last, is_role), is_together, element)?;
            previous = (set.members[..count].to_vec(), is_role);
        }
        Ok(())
    }

    fn colocate_all(
        &mut self,
        own: (&[Resource], bool),
        others: (&[Resource], bool),
        is_together: bool,
        element: &'a Element,
    ) -> Converted {
        for resource in own.0 {
            for other in others.0 {
                self.colocate((resource, own.1), (other, others.1), is_together, element)?;
            }
        }
        Ok(())
    }

    fn colocate(&mut self, own: Side, other: Side, is_together: bool, element: &'a Element) -> Converted {
        let (Some(&service), Some(&partner)) = (own.0.services.first(), other.0.services.first()) else {
            return Err("a fence device or an empty group has no node");
        };
        if own.0.is_loose || other.0.is_loose {
            return Err("a group that is not ordered and colocated cannot be placed as a whole");
        } else if own.1 {
            return Err("a promoted role cannot follow or avoid another service: scores choose its node");
        } else if !self.spend(20) {
            return Err(CYCLE);
        }
        let target = self.target(partner, other.1)?;
        if is_together {
            self.cluster.services[service].partners.extend(&other.0.services);
            self.join(service, target, element)?;
            other
                .0
                .services
                .last()
                .filter(|_| !target.is_role)
                .map_or(Ok(()), |last| self.require(service, *last, element))
        } else if self.chain(service).contains(&target)
            || self.runs_with(service, partner) && !self.may_avoid_role(service, partner)
            || self.runs_with(partner, service)
            || self.root(service) == self.root(partner) && self.is_on_one_node(self.root(service))
        {
            Err("other constraints put the services on one node")
        } else if target.is_role && self.depends_on(partner, service) {
            Err(CYCLE)
        } else {
            if !target.is_role {
                self.yield_to(service, partner, element)?;
            }
            add(&mut self.cluster.services[service].apart, target)
        }
    }

    /// Keeps each interleaved clone on the nodes of those that it starts after, as Pacemaker does without a colocation.
    pub(super) fn interleave(&mut self) {
        for Link { service, target, constraint } in std::mem::take(&mut self.interleavings) {
            let earlier = target.service;
            if self.follows(service, earlier) {
                continue;
            }
            self.cluster.services[service].partners.push(earlier);
            constraint.change_instead("requires, and the later clone runs only on the nodes of the earlier one");
            // A clone on every member is wherever its list of nodes allows it.
            if self.cluster.services[earlier].count != Count::EveryMember
                && !self.try_link(Target::service(service), Target::service(earlier), constraint)
            {
                constraint.refuse("an interleaved clone must run with the earlier one, but has another partner");
            }
        }
    }

    /// Makes a service start after one that it avoids, unless they are ordered already. The lower level wins a node, as the
    /// other resource does in Pacemaker.
    fn yield_to(&mut self, service: usize, rival: usize, element: &Element) -> Converted {
        element.change("placement.apart and after: if too few nodes are left, the service that starts first runs");
        if self.depends_on(rival, service) || self.depends_on(service, rival) {
            return Ok(());
        }
        add(&mut self.cluster.services[service].after, Target::service(rival))
    }

    /// Makes a service require its partner, unless it starts first. `with` alone would leave it beside a failed one.
    fn require(&mut self, service: usize, partner: usize, element: &Element) -> Converted {
        let target = Target::service(partner);
        if self.cluster.services[service].requires.contains(&target) || self.depends_on(partner, service) {
            return Ok(());
        }
        element.change(ALSO_REQUIRES);
        add(&mut self.cluster.services[service].requires, target)
    }

    fn join(&mut self, service: usize, target: Target, element: &'a Element) -> Converted {
        let (own_root, other_root) =
            (self.root(service), if target.is_role { target } else { self.root(target.service) });
        if self.chain(service).contains(&target) || own_root == other_root && self.is_on_one_node(own_root) {
            element.take("other links put the services on one node");
            if self.runs_with(target.service, service) {
                element.change_instead(REVERSED);
            }
            return Ok(());
        }
        if self.try_link(own_root, target, element) {
            if own_root.service != service {
                element.change_instead("placement.with of an earlier service, since each service has only one");
            } else if !self.cluster.services[service].requires.contains(&target) {
                element.change(ALSO_REQUIRES);
            }
            return Ok(());
        }
        // With one node on each side, the direction makes no difference to where they run.
        let is_reversible = self.is_on_one_node(own_root) && self.is_on_one_node(other_root);
        if is_reversible
            && [Target::service(service), own_root].into_iter().any(|to| self.try_link(other_root, to, element))
        {
            element.change_instead(REVERSED);
            return Ok(());
        }
        Err("a service runs with only one other, and starts after it")
    }

    /// Sets `with` of a service that has none, unless that closes a circle.
    fn try_link(&mut self, from: Target, to: Target, constraint: &'a Element) -> bool {
        let is_free = !from.is_role && self.cluster.services[from.service].with.is_none();
        let is_possible = is_free && !self.depends_on(to.service, from.service);
        if is_possible {
            self.cluster.services[from.service].with = Some(to);
            self.joints.push(Link { service: from.service, target: to, constraint });
        }
        is_possible
    }

    /// Returns whether a service needs only one of a clone's nodes, and the clone has several.
    fn may_avoid_role(&self, service: usize, clone: usize) -> bool {
        self.is_on_one_node(Target::service(service)) && !self.is_on_one_node(Target::service(clone))
    }

    pub(super) fn runs_with(&self, service: usize, other: usize) -> bool {
        self.chain(service).iter().any(|link| link.service == other)
    }

    /// Returns a service, and all that it runs with.
    pub(super) fn chain(&self, service: usize) -> Vec<Target> {
        let next = |link: &Target| {
            if link.is_role { Some(Target::service(link.service)) } else { self.cluster.services[link.service].with }
        };
        let chain: Vec<_> = std::iter::successors(Some(Target::service(service)), next).collect();
        self.spend(chain.len());
        chain
    }

    /// Returns the last link of a service's chain that runs on exactly the same nodes.
    pub(super) fn root(&self, service: usize) -> Target {
        let chain = self.chain(service);
        chain.iter().copied().take_while(|link| self.is_on_one_node(*link)).last().unwrap_or(chain[0])
    }

    pub(super) fn is_on_one_node(&self, target: Target) -> bool {
        let service = &self.cluster.services[target.service];
        if target.is_role {
            service.promoted == Some(1)
        } else {
            matches!(service.count, Count::Single | Count::Instances(1))
        }
    }
}
