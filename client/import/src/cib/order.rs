//! Converts order constraints to `requires` and `after`.

use super::constraints::{CYCLE, Converted, add};
use super::values::{boolean, score};
use super::{Converter, Resource};
use crate::model::{Count, Target};
use crate::tree::Element;

const ADDRESS_ENDS_FIRST: &str = "the address ends before the demotion, so replicas must not replicate through it: \
    see docs/guides/promoted-roles.md#postgresql";

/// A resource and its action.
type Step<'r> = (&'r Resource, &'r str);

/// The options of an order constraint.
#[derive(Clone, Copy)]
struct Order<'r> {
    element: &'r Element,
    is_mandatory: bool,
    is_symmetrical: bool,
}

impl Converter<'_> {
    pub(super) fn read_order(&mut self, element: &Element) -> Converted {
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

    fn order_all(&mut self, first: (&[Resource], &str), then: (&[Resource], &str), order: Order) -> Converted {
        for earlier in first.0 {
            then.0.iter().try_for_each(|later| self.order_steps((earlier, first.1), (later, then.1), order))?;
        }
        Ok(())
    }

    fn order_steps(&mut self, first: Step, then: Step, order: Order) -> Converted {
        if first.0.services.is_empty() || then.0.services.is_empty() {
            return Err("a fence device or an empty group cannot be ordered");
        } else if !order.is_symmetrical {
            order.element.change("the order holds for starts, and in reverse for stops");
        }
        match (first.1, then.1) {
            ("start" | "promote", "start") => self.start_after(then.0, first.0, first.1 == "promote", order),
            // The reverse of an order of stops is one of starts.
            ("stop", "stop" | "demote") => self.start_after(first.0, then.0, then.1 == "demote", order),
            ("demote", "stop") if !order.is_symmetrical && self.is_address_of_role(then.0, first.0) => {
                order.element.change(ADDRESS_ENDS_FIRST);
                Ok(())
            }
            (_, "promote") if self.cluster.services[then.0.services[0]].promoted.is_none() => {
                Err("the later resource has no role to promote: set then-action, whose default is first-action")
            }
            ("start" | "promote", "promote") => Err("a promotion cannot wait for another service"),
            _ => Err("only a start can follow a start or a promotion"),
        }
    }

    /// Returns whether a resource has an address, and requires the role of another one.
    fn is_address_of_role(&self, addresses: &Resource, replicas: &Resource) -> bool {
        let (services, role) = (&self.cluster.services, Target { service: replicas.services[0], is_role: true });
        let first = &services[addresses.services[0]];
        (first.with == Some(role) || first.requires.contains(&role))
            && addresses.services.iter().any(|index| services[*index].agent_type().starts_with("IPaddr"))
    }

    fn start_after(&mut self, later: &Resource, earlier: &Resource, is_role: bool, order: Order) -> Converted {
        // The members of a group form a chain, so its ends are enough.
        let dependents = if later.is_loose { &later.services } else { &later.services[..1] };
        let skipped = if earlier.is_loose { 0 } else { earlier.services.len() - 1 };
        for &dependent in dependents {
            for &service in &earlier.services[skipped..] {
                let target = self.target(service, is_role)?;
                if self.depends_on(service, dependent) {
                    return Err(CYCLE);
                } else if !is_role && order.is_mandatory && self.cluster.services[service].count != Count::Single {
                    order.element.change("requires: the instance on the same node counts, or else any one");
                }
                let to = &mut self.cluster.services[dependent];
                add(if order.is_mandatory { &mut to.requires } else { &mut to.after }, target)?;
            }
        }
        Ok(())
    }
}
