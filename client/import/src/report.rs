//! The report: the outcome of each part of the inputs.

use std::fmt;

use crate::model::Cluster;
use crate::tree::{Element, Reason};

const UNKNOWN: &str = "the import does not know this, or not in this place";
const INSIDE_REFUSED: &str = "part of a refused element";
/// Maximum number of characters of a name in the report.
const MAX_NAME_CHARS: usize = 200;

/// The outcome of a part of an input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Outcome {
    /// The output has the same effect.
    Taken,
    /// The output does the job in another way, or does not need the part.
    Changed,
    /// The output lacks the effect.
    Refused,
}

impl Outcome {
    /// Returns the word for the outcome.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Taken => "taken",
            Self::Changed => "changed",
            Self::Refused => "refused",
        }
    }
}

/// One element, attribute, section or key. An entry never has the value of a parameter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Name of the input.
    pub file: String,
    /// Line of the part, from 1.
    pub line: usize,
    /// The part, such as `primitive[vip]`, `primitive[vip]@type`, `nvpair[vip-ip] ip` or `totem default token`.
    pub part: String,
    /// The outcome.
    pub outcome: Outcome,
    /// The reason for the outcome, or the key that the part has become.
    pub reason: String,
    /// Whether the outcome only follows from that of the enclosing element.
    pub is_inherited: bool,
}

/// A service or a fence device that is written as a comment, so that `apply` does not use it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Inactive {
    /// Name of the service or device.
    pub name: String,
    /// The first reason.
    pub reason: String,
}

/// The outcomes of an import. `Display` gives the text of `report.txt`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Report {
    /// All parts, in the order of the inputs.
    pub entries: Vec<Entry>,
    /// The services and devices that are commented out.
    pub inactive: Vec<Inactive>,
}

impl Report {
    /// Returns the number of parts with an outcome.
    #[must_use]
    pub fn count(&self, outcome: Outcome) -> usize {
        self.entries.iter().filter(|entry| entry.outcome == outcome).count()
    }

    /// Returns the refusals, without those of the parts of a refused element.
    pub fn refusals(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| entry.outcome == Outcome::Refused && !entry.is_inherited)
    }

    /// Returns the numbers of the outcomes as a phrase.
    #[must_use]
    pub fn summary(&self) -> String {
        let count = |outcome: Outcome| format!("{} {}", self.count(outcome), outcome.as_str());
        [Outcome::Taken, Outcome::Changed, Outcome::Refused].map(count).join(", ")
    }

    pub(crate) fn add(&mut self, file: &str, root: &Element) {
        let start = self.entries.len();
        self.add_element(file, root, false);
        self.entries[start..].sort_by_key(|entry| entry.line);
    }

    pub(crate) fn add_inactive(&mut self, cluster: &Cluster) {
        let services = cluster.services.iter().map(|service| (&service.name, &service.inactive));
        for (name, reason) in services.chain(cluster.devices.iter().map(|device| (&device.name, &device.inactive))) {
            self.inactive.extend(reason.as_ref().map(|reason| Inactive { name: name.clone(), reason: reason.clone() }));
        }
    }

    fn add_element(&mut self, file: &str, element: &Element, is_in_refused: bool) {
        let mut push = |line, part, (outcome, reason): (Outcome, Reason), is_inherited| {
            self.entries.push(Entry {
                file: file.to_owned(),
                line,
                part,
                outcome,
                reason: reason.into(),
                is_inherited,
            });
        };
        let (inside, unknown) = ((Outcome::Refused, INSIDE_REFUSED.into()), (Outcome::Refused, UNKNOWN.into()));
        let own = if is_in_refused { inside.clone() } else { element.get().unwrap_or_else(|| unknown.clone()) };
        let (label, is_refused) = (label(element), own.0 == Outcome::Refused);
        if !element.tag.is_empty() {
            push(element.line, label.clone(), own.clone(), is_in_refused);
        }
        for attribute in &element.attributes {
            if element.tag == "nvpair" && matches!(attribute.name.as_str(), "name" | "value") {
                continue;
            }
            let (mark, is_inherited) = match attribute.get() {
                _ if is_refused => (inside.clone(), true),
                Some((_, reason)) if reason.is_empty() => ((own.0, "see its element".into()), true),
                mark => (mark.unwrap_or_else(|| unknown.clone()), false),
            };
            push(attribute.line, format!("{label}@{}", printable(&attribute.name)), mark, is_inherited);
        }
        for (name, mark) in element.defaults.borrow().iter().filter(|_| !is_refused) {
            let mark = mark.get().unwrap_or_else(|| unknown.clone());
            push(element.line, format!("{label} default {name}"), mark, false);
        }
        element.children.iter().for_each(|child| self.add_element(file, child, is_refused));
    }
}

fn label(element: &Element) -> String {
    let id = if element.id.is_empty() { String::new() } else { format!("[{}]", printable(&element.id)) };
    let name = element.peek("name").filter(|_| element.tag == "nvpair");
    format!("{}{id}{}", printable(&element.tag), name.map(|name| format!(" {}", printable(name))).unwrap_or_default())
}

/// Returns a name of the input in a form that fits one line of a report or a comment.
pub(crate) fn printable(name: &str) -> String {
    name.chars().take(MAX_NAME_CHARS).map(|c| if c.is_control() { '?' } else { c }).collect()
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}:{}: {} {}: {}", self.file, self.line, self.outcome.as_str(), self.part, self.reason)
    }
}

impl fmt::Display for Inactive {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{} is commented out: {}", self.name, self.reason)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        writeln!(f, "{}", self.summary())?;
        self.inactive.iter().try_for_each(|inactive| writeln!(f, "{inactive}"))?;
        writeln!(f)?;
        self.entries.iter().try_for_each(|entry| writeln!(f, "{entry}"))
    }
}
