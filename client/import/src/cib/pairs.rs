//! Sets of `nvpair` elements, with Pacemaker's references and precedence.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::defaults::Subject;
use super::{Converter, refused, values};
use crate::tree::Element;

/// The steps that one pair costs beside its bytes.
const PAIR_STEPS: usize = 50;

/// The pairs that are in effect for an element. The converter that reads them must mark each.
#[derive(Clone, Default)]
pub struct Pairs<'a> {
    pairs: BTreeMap<&'a str, &'a Element>,
    /// The reason why pairs may be missing.
    pub fault: Option<String>,
}

impl<'a> Pairs<'a> {
    /// Returns each name with its value and its element.
    pub fn iter(&self) -> impl Iterator<Item = (&'a str, &'a str, &'a Element)> {
        self.pairs.iter().map(|(name, pair)| (*name, value(pair), *pair))
    }

    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.pairs.get(name).map(|pair| value(pair))
    }

    pub fn remove(&mut self, name: &str) -> Option<(&'a str, &'a Element)> {
        self.pairs.remove(name).map(|pair| (value(pair), pair))
    }

    /// Adds the pairs whose names are not set yet.
    pub fn inherit(&mut self, other: &Self) {
        other.pairs.iter().for_each(|(name, pair)| self.add(name, pair));
        self.fault = self.fault.take().or_else(|| other.fault.clone());
    }

    /// Returns the number of steps that reading the pairs costs.
    pub fn cost(&self) -> usize {
        self.iter().map(|(name, value, _)| PAIR_STEPS + name.len() + value.len()).sum()
    }

    /// Returns the reason why the pairs are not fully converted, if there is one.
    pub fn refusal(&self) -> Option<String> {
        self.fault.clone().or_else(|| self.pairs.values().find(|pair| !pair.is_accepted()).map(|pair| refused(pair)))
    }

    fn add(&mut self, name: &'a str, pair: &'a Element) {
        if !std::ptr::eq(*self.pairs.entry(name).or_insert(pair), pair) {
            pair.take_unused("no effect: another value has precedence");
        }
    }
}

fn value(pair: &Element) -> &str {
    pair.peek("value").unwrap_or_default()
}

impl<'a> Converter<'a> {
    /// Returns the pairs of all sets with this tag in an element.
    pub(super) fn pairs(&self, owner: &'a Element, tag: &'a str) -> Pairs<'a> {
        self.joint_pairs(&[owner], tag, None)
    }

    /// Returns the pairs of several elements whose sets compete. Only the rules of defaults have a subject.
    pub(super) fn joint_pairs(&self, owners: &[&'a Element], tag: &'a str, subject: Option<Subject>) -> Pairs<'a> {
        let mut to = Pairs::default();
        if !self.spend(owners.iter().map(|owner| owner.children.len()).sum()) {
            return to;
        }
        let mut sets = Vec::new();
        for reference in owners.iter().flat_map(|owner| owner.all(tag)) {
            match self.resolve(reference) {
                Some(set) if self.spend(set.size()) => sets.push(set),
                _ => to.fault = Some(refused(reference)),
            }
        }
        // Of sets with equal scores, Pacemaker takes the last one, although its manual says the first.
        sets.reverse();
        let score = |set: &Element| set.peek("score").and_then(values::score).unwrap_or(0);
        sets.sort_by_cached_key(|set| (set.id != "cib-bootstrap-options", Reverse(score(set))));
        sets.into_iter().for_each(|set| self.add_set(set, subject, &mut to));
        if self.spend(to.cost()) { to } else { Pairs::default() }
    }

    /// Returns the pairs of `rsc_defaults`, `op_defaults` or `crm_config`.
    pub(super) fn section_pairs(&self, section: &'a str, tag: &'a str, subject: Option<Subject>) -> Pairs<'a> {
        if !self.spend(self.configuration.children.len()) {
            return Pairs::default();
        }
        let sections = Vec::from_iter(self.configuration.all(section));
        let mut to = self.joint_pairs(&sections, tag, subject);
        for section in sections {
            section.take("its parts are listed");
            to.fault = to.fault.or(section.children.iter().find(|child| child.tag != tag).map(refused));
        }
        to
    }

    fn add_set(&self, set: &'a Element, subject: Option<Subject>, to: &mut Pairs<'a>) {
        set.read("score");
        let applies =
            set.all("rule").try_fold(true, |all, rule| Some(self.selects(self.resolve(rule)?, subject?)? && all));
        match applies {
            Some(_) => set.take("its parts are listed"),
            None => set.refuse("only defaults can depend on a rule, and only on the agent and the operation"),
        }
        if !set.is_head_accepted() {
            to.fault = Some(refused(set));
            return;
        }
        for child in set.children.iter().filter(|child| child.tag != "rule") {
            let is_plain = |pair: &&Element| {
                let is_known = |name: &str| matches!(name, "name" | "value");
                pair.children.is_empty() && pair.attributes.iter().all(|attribute| is_known(&attribute.name))
            };
            let pair = Some(child).filter(|child| child.tag == "nvpair").and_then(|child| self.resolve(child));
            match pair.filter(is_plain).and_then(|pair| Some((child.read("name").or(pair.read("name"))?, pair))) {
                Some((_, pair)) if pair.read("value").is_none() => pair.take_unused("no effect: it sets no value"),
                Some((_, pair)) if value(pair) == "#default" => {
                    pair.refuse("versions of Pacemaker differ in what #default overrides: remove the pair");
                    to.fault = Some(refused(pair));
                }
                Some((_, pair)) if applies == Some(false) => pair.take_unused("no effect: its rule matches nothing"),
                Some((name, pair)) => to.add(name, pair),
                None => to.fault = Some(refused(child)),
            }
        }
    }
}
