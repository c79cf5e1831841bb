//! Converts order constraints to `requires` and `after`.

use super::constraints::{CYCLE, Converted, Link, add};
use super::values::{boolean, score};
use super::{Converter, Resource};
use crate::model::Count;
use crate::tree::Element;

const ENDS_BEFORE_DEMOTION: &str = "a service that needs the role ends before the demotion. If it is an address, \
    replicas must not replicate through it";

/// A resource and its action.
type Step<'r> = (&'r Resource, &'r str);

/// The options of an order constraint.
#[derive(Clone, Copy)]
struct Order<'a> {
    element: &'a Element,
    is_mandatory: bool,
    is_symmetrical: bool,
}

impl<'a> Converter<'a> {
    pub(super) fn read_order(&mut self, element: &'a Element) -> Converted {
        let is_mandatory = match (element.read("kind"), element.read("score").map(score)) {
            (Some("Optional"), _) | (None, Some(Some(0))) => false,
            (Some("Mandatory"), _) | (None, None | Some(Some(1..))) => true,
            _ => return Err("only mandatory and optional orders can be expressed"),
        };
        let flag = |name| element.read(name).map_or(Some(true), boolean).ok_or("it has an invalid value");
        if !flag("require-all")? {
            return Err("a service cannot depend on any one of several others");
        }
        let order = Order { element, is_mandatory, is_symmetrical: flag("symmetrical")? };
        element.take(if is_mandatory { "requires" } else { "after" });
        if element.all("resource_set").next().is_none() {
            let first_action = element.read("first-action").unwrap_or("start");
            let then_action = element.read("then-action").unwrap_or(first_action);
            let (first, then) = (self.operand(element, "first")?, self.operand(element, "then")?);
            return self.order_all((&first, first_action), (&then, then_action), order);
        }
        let mut previous: (Vec<Resource>, &str) = (Vec::new(), "start");
        for set in element.all("resource_set") {
            let (action, set) = (set.read("action").unwrap_or("start"), self.set(set)?);
            let steps: Vec<_> = if set.is_sequential { set.members.chunks(1).collect() } else { vec![&set.members] };
            for step in steps.into_iter().filter(|step| !step.is_empty()) {
                self.order_all((&previous.0, previous.1), (step, action), order)?;
                previous = (step.to_vec(), action);
            }
        }
        Ok(())
    }

    fn order_all(&mut self, first: (&[Resource], &str), then: (&[Resource], &str), order: Order<'a>) -> Converted {
        for earlier in first.0 {
            then.0.iter().try_for_each(|later| self.order_steps((earlier, first.1), (later, then.1), order))?;
        }
        Ok(())
    }

    fn order_steps(&mut self, first: Step, then: Step, order: Order<'a>) -> Converted {
        if first.0.services.is_empty() || then.0.services.is_empty() {
            return Err("a fence device or an empty group cannot be ordered");
        } else if !order.is_symmetrical {
            order.element.change("the order holds for starts, and in reverse for stops");
        }
        match (first.1, then.1) {
            ("start" | "promote", "start") => self.start_after(then.0, first.0, first.1 == "promote", order),
            // The reverse of an order of stops is one of starts, but Pacemaker does not make a requirement of that.
            ("stop", "stop" | "demote") => {
                order.element.change("the order holds for stops, and in reverse for starts");
                self.start_after(first.0, then.0, then.1 == "demote", Order { is_symmetrical: false, ..order })
            }
            ("demote", "stop") => Err(ENDS_BEFORE_DEMOTION),
            (_, "promote") if self.cluster.services[then.0.services[0]].promoted.is_none() => {
                Err("the later resource has no role to promote: set then-action, whose default is first-action")
            }
            ("start" | "promote", "promote") => Err("a promotion cannot wait for another service"),
            _ => Err("only a start can follow a start or a promotion"),
        }
    }

    fn start_after(&mut self, later: &Resource, earlier: &Resource, is_role: bool, order: Order<'a>) -> Converted {
        // The members of a group form a chain, so its ends are enough.
        let dependents = if later.is_loose { &later.services } else { &later.services[..1] };
        let skipped = if earlier.is_loose { 0 } else { earlier.services.len() - 1 };
        for &dependent in dependents {
            for &service in &earlier.services[skipped..] {
                let link =
                    Link { service: dependent, target: self.target(service, is_role)?, constraint: order.element };
                if !self.spend(100) {
                    return Ok(());
                } else if !order.is_mandatory {
                    self.advice.push(link);
                    continue;
                } else if self.depends_on(service, dependent) {
                    return Err(CYCLE);
                } else if !is_role && self.cluster.services[service].count != Count::Single {
                    order.element.change("requires: the instance on the same node counts, or else any one");
                }
                let services = &self.cluster.services;
                let is_interleaved = services[dependent].is_interleaved && services[service].count != Count::Single;
                self.interleavings.extend(is_interleaved.then_some(link));
                self.one_way_orders.extend((!order.is_symmetrical).then_some(link));
                add(&mut self.cluster.services[dependent].requires, link.target)?;
            }
        }
        Ok(())
    }

    /// Lets the optional orders of single instances decide the direction of colocations. That of a clone is fixed.
    pub(super) fn propose_advice(&mut self) {
        for Link { service, target, .. } in self.advice.clone() {
            let is_single = |index: usize| self.cluster.services[index].count == Count::Single;
            if is_single(service) && is_single(target.service) && !self.depends_on(target.service, service) {
                // `finish_orders` reports a full list.
                let _ = add(&mut self.cluster.services[service].after, target);
            }
        }
    }

    /// Converts the orders whose outcome depends on the colocations.
    pub(super) fn finish_orders(&mut self) {
        for Link { service, target, constraint } in std::mem::take(&mut self.advice) {
            if self.depends_on(target.service, service) {
                constraint.change_instead(
                    "the order is only advice, and other constraints start the services in the opposite one",
                );
            } else if let Err(reason) = add(&mut self.cluster.services[service].after, target) {
                constraint.refuse(reason);
            }
        }
        for &Link { service, target, constraint } in &self.one_way_orders {
            let is_tied = if target.is_role {
                self.chain(service).contains(&target)
            } else {
                self.follows(service, target.service)
            };
            if !is_tied {
                constraint
                    .refuse("a service would start and run only while the other one does, which needs a colocation");
            }
        }
    }
}
