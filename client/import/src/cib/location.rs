//! Converts location constraints. Their scores are added up for each service and node.

use std::collections::BTreeMap;

use super::constraints::{Converted, is_promoted};
use super::values::{add_scores, score, version};
use super::{Converter, Resource};
use crate::model::{MAX_LIST_LEN, Node, Target};
use crate::tree::Element;

const RUNTIME_RULE: &str =
    "a rule can compare only the names and the fixed attributes of nodes, as texts, whole numbers or versions";

impl Converter<'_> {
    pub(super) fn read_location(&mut self, element: &Element) -> Converted {
        let is_role = is_promoted(element, "role")?;
        let mut subjects = Vec::new();
        for set in element.all("resource_set") {
            let is_role = is_promoted(set, "role")? || is_role;
            subjects.extend(self.set(set)?.members.into_iter().map(|resource| (resource, is_role)));
        }
        if subjects.is_empty() {
            subjects.extend(self.operand(element, "rsc")?.into_iter().map(|resource| (resource, is_role)));
        }
        if subjects.iter().all(|(resource, _)| resource.services.is_empty()) {
            element.change_all("not needed: any member but the target may call a fence device");
            return Ok(());
        }
        match element.attribute("resource-discovery") {
            Some(mode) if mode.value == "always" => mode.take("Quorate does the same"),
            Some(mode) if mode.value == "never" => mode.change("Quorate probes on all members"),
            Some(_) => return Err("Quorate probes on all members, and has no exclusive discovery"),
            None => {}
        }
        element.take("placement.preferred");
        if let Some(name) = element.read("node") {
            let score = element.read("score").and_then(score).ok_or("the score is invalid")?;
            match self.node(name) {
                Some(node) => self.add_scores(element, &subjects, false, &[(node, score)])?,
                None if score <= 0 => element.change("not needed: the node is not imported"),
                None => return Err("it names a node that is not imported"),
            }
        }
        for rule in element.all("rule") {
            let rule = self.resolve(rule).ok_or("id-ref names no rule")?;
            let score = rule.read("score").and_then(score).ok_or("a rule needs a fixed score")?;
            let matches = self.evaluate(rule, 0)?;
            let scores: Vec<_> = (0..matches.len()).filter(|node| matches[*node]).map(|node| (node, score)).collect();
            self.add_scores(element, &subjects, is_promoted(rule, "role")?, &scores)?;
            if !rule.is_all_accepted() {
                return Err(RUNTIME_RULE);
            }
        }
        Ok(())
    }

    fn add_scores(
        &mut self,
        element: &Element,
        subjects: &[(Resource, bool)],
        is_role: bool,
        scores: &[(usize, i64)],
    ) -> Converted {
        let is_ban = scores.iter().any(|(_, score)| *score < 0);
        for (resource, is_own_role) in subjects {
            for (position, &index) in resource.services.iter().enumerate() {
                let is_role = self.target(index, is_role || *is_own_role)?.is_role;
                if is_role && is_ban {
                    return Err("a node cannot be barred from the promoted role");
                } else if !self.spend(20 * (1 + scores.len())) {
                    return Ok(());
                } else if is_role {
                    element.change("promoted.preferred, which decides only among equal scores");
                } else if is_ban {
                    element.change("placement.only_preferred with the other nodes; add new nodes to that list");
                }
                // A service that follows a role does not choose its node.
                if let root @ Target { is_role: true, .. } = self.root(index)
                    && !is_ban
                    && position == 0
                {
                    element.change(
                        "promoted.preferred of the role that it follows, which decides only among equal scores",
                    );
                    add_all(&mut self.cluster.services[root.service].promotion_scores, scores);
                }
                // Only the first member of a group gets the scores.
                let service = &mut self.cluster.services[index];
                let follows = position > 0 && service.with == Some(Target::service(resource.services[position - 1]));
                let scores: Vec<_> =
                    scores.iter().map(|&(node, score)| (node, if follows { 0 } else { score })).collect();
                // Pacemaker adds the scores of a promotable clone to those of its role.
                if !is_role && !is_ban && service.promoted.is_some() {
                    element
                        .change("placement.preferred, and promoted.preferred, which decides only among equal scores");
                    add_all(&mut service.promotion_scores, &scores);
                }
                add_all(if is_role { &mut service.promotion_scores } else { &mut service.scores }, &scores);
            }
        }
        Ok(())
    }

    /// Returns for each node whether it matches a rule.
    fn evaluate(&self, rule: &Element, depth: usize) -> Converted<Vec<bool>> {
        let is_any = match rule.read("boolean-op") {
            None | Some("and") => false,
            Some("or") => true,
            Some(_) => return Err("boolean-op is invalid"),
        };
        if depth > 0 {
            rule.read("score");
        }
        rule.change("evaluated once, for the present nodes");
        let mut result = vec![!is_any || rule.children.is_empty(); self.cluster.nodes.len()];
        for child in &rule.children {
            let matches = match child.tag.as_str() {
                _ if !self.spend(20 * (1 + result.len())) => return Err(RUNTIME_RULE),
                "rule" => self.evaluate(child, depth + 1)?,
                "expression" => self.evaluate_expression(child).ok_or(RUNTIME_RULE)?,
                _ => return Err(RUNTIME_RULE),
            };
            for (all, one) in result.iter_mut().zip(matches) {
                *all = if is_any { *all || one } else { *all && one };
            }
        }
        Ok(result)
    }

    fn evaluate_expression(&self, expression: &Element) -> Option<Vec<bool>> {
        let (name, operation) = (expression.read("attribute")?, expression.read("operation")?);
        let (wanted, kind) = (expression.read("value").unwrap_or_default(), expression.read("type"));
        // An attribute that no node has in the configuration is set at run time, such as by ping.
        let is_known = self.cluster.nodes.iter().any(|node| attribute(node, name).is_some());
        if !is_known
            || self.is_set_by_agent(name)
            || expression.read("value-source").is_some_and(|source| source != "literal")
        {
            return None;
        }
        let matches = |node| {
            let order = match (attribute(node, name), kind, operation) {
                (value, _, "defined" | "not_defined") => return Some(value.is_some() == (operation == "defined")),
                (None, ..) => return Some(operation == "ne"),
                (Some(value), Some("string"), _) | (Some(value), None, "eq" | "ne") => {
                    value.to_ascii_lowercase().cmp(&wanted.to_ascii_lowercase())
                }
                (Some(value), None | Some("integer" | "number"), _) => {
                    value.parse::<i64>().ok()?.cmp(&wanted.parse().ok()?)
                }
                (Some(value), Some("version"), _) => version(value)?.cmp(&version(wanted)?),
                _ => return None,
            };
            let results = [
                ("eq", order.is_eq()),
                ("ne", order.is_ne()),
                ("lt", order.is_lt()),
                ("lte", order.is_le()),
                ("gt", order.is_gt()),
                ("gte", order.is_ge()),
            ];
            results.into_iter().find(|(known, _)| *known == operation).map(|(_, result)| result)
        };
        expression.change("evaluated once, for the present nodes");
        self.cluster.nodes.iter().map(matches).collect()
    }

    /// Returns whether an attribute is one that resource agents store permanently, and change at each failover.
    fn is_set_by_agent(&self, name: &str) -> bool {
        let has_role = |id: &str| {
            let services = self.resources.get(id).map_or(&[][..], |resource| &resource.services);
            services.first().is_some_and(|index| self.cluster.services[*index].promoted.is_some())
        };
        name.starts_with("master-")
            || name.starts_with("hana_")
            || name.ends_with("-data-status")
            || name.match_indices(['-', '_']).take(MAX_LIST_LEN).any(|(end, _)| has_role(&name[..end]))
    }
}

fn add_all(totals: &mut BTreeMap<usize, i64>, scores: &[(usize, i64)]) {
    for (node, score) in scores {
        let total = totals.entry(*node).or_default();
        *total = add_scores(*total, *score);
    }
}

fn attribute<'n>(node: &'n Node, name: &str) -> Option<&'n str> {
    match name {
        "#uname" => Some(&node.original),
        "#id" => Some(&node.id),
        "#kind" => Some("cluster"),
        _ => node.attributes.get(name).map(String::as_str),
    }
}
