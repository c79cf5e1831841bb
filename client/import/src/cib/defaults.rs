//! The values that apply where a resource sets none: `rsc_defaults`, `op_defaults`, and those of Pacemaker itself.

use std::time::Duration;

use super::Converter;
use super::pairs::Pairs;
use super::values::duration;
use crate::tree::Element;

/// The resource or operation for which defaults are read. A group and a clone have no agent.
#[derive(Clone, Copy, Default)]
pub struct Subject<'s> {
    /// Class, provider and type.
    pub agent: [&'s str; 3],
    /// Name and interval.
    pub operation: Option<(&'s str, Duration)>,
}

impl<'a> Converter<'a> {
    /// Returns the defaults of a resource or of an operation.
    pub(super) fn defaults(&self, subject: Subject) -> Pairs<'a> {
        let section = if subject.operation.is_some() { "op_defaults" } else { "rsc_defaults" };
        self.section_pairs(section, "meta_attributes", Some(subject))
    }

    /// Marks the defaults that nothing has used, and reports those of Pacemaker.
    pub(super) fn mark_defaults(&self) {
        let [resources, operations] = [None, Some(("", Duration::ZERO))]
            .map(|operation| self.defaults(Subject { operation, ..Subject::default() }));
        resources.iter().chain(operations.iter()).for_each(|(.., pair)| pair.take_unused("no effect: nothing uses it"));
        if self.cluster.services.is_empty() {
            return;
        }
        if operations.get("timeout").is_none() {
            self.configuration.implied("timeout").take("20 s for each action that sets none");
        }
        if resources.get("resource-stickiness").is_none() {
            let effect = "placement.failback for a service with one best node; others stay where they are";
            self.configuration.implied("resource-stickiness").change(effect);
        }
    }

    /// Returns whether a rule selects a subject; `None` if that depends on more, such as the node or the time.
    pub(super) fn selects(&self, rule: &'a Element, subject: Subject) -> Option<bool> {
        let is_any = match rule.read("boolean-op") {
            None | Some("and") => false,
            Some("or") => true,
            Some(_) => return None,
        };
        rule.read("score");
        rule.take("evaluated for each resource and operation");
        let mut results = Vec::new();
        for child in rule.children.iter().filter(|_| self.spend(20)) {
            child.take("evaluated for each resource and operation");
            results.push(match child.tag.as_str() {
                "rule" => self.selects(child, subject)?,
                "rsc_expression" => {
                    let wanted = ["class", "provider", "type"].map(|name| child.read(name));
                    wanted.into_iter().zip(subject.agent).all(|(wanted, own)| wanted.is_none_or(|text| text == own))
                }
                "op_expression" => {
                    let (name, interval) = subject.operation?;
                    let wanted = child.read("interval").map_or(Some(interval), duration)?;
                    child.read("name")? == name && wanted == interval
                }
                _ => return None,
            });
        }
        let result = if is_any { results.contains(&true) } else { !results.contains(&false) };
        (!results.is_empty() && rule.is_all_accepted()).then_some(result)
    }
}
