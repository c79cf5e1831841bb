//! Stores the newest reachability report of each node, and tracks which reports are still to be forwarded.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::hash::{Hash, Hasher};

use super::roster::Roster;
use crate::{
    types::{Boot, Instant, NodeName},
    wire::{Report, Stamp, Unreached},
};

/// Maximum number of reports in one message.
pub const REPORTS_PER_MESSAGE: usize = 256;

/// The result for a received report.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum InsertOutcome {
    /// The report is new.
    New {
        /// The earlier report of the same node.
        previous: Option<Arc<Report>>,
    },
    /// The report, or a newer one of the same node, was known.
    Outdated,
    /// Too many nodes are known.
    Full,
}

/// The newest report of each node, by its number.
#[derive(Clone, Debug, Default)]
pub struct Reports {
    roster: Roster,
    newest: Vec<ReportEntry>,
    count: usize,
    /// The reports to forward, each with the neighbours that sent it.
    unforwarded: BTreeMap<NodeName, Vec<NodeName>>,
    /// Boot and number of each forgotten node's last report, so that no older one counts as new, and the time.
    forgotten: BTreeMap<NodeName, (Boot, u64, Instant)>,
    limit: usize,
    version: u64,
}

/// The known facts about a node: its report, if any, and the nodes in it as numbers.
#[derive(Clone, Debug, Default)]
struct ReportEntry {
    report: Option<Arc<Report>>,
    /// In ascending order.
    reached: Vec<u32>,
    unreached: Vec<u32>,
    /// Unreached nodes that answer, and will be trusted soon when flap damping ends.
    damped: Vec<u32>,
    /// Unreached nodes that a common neighbour can reach.
    relayed: Vec<u32>,
    unresponsive: Vec<u32>,
}

/// Hashes the reports and the forwarding state. The numbers depend on the order of arrival, and the version on history,
/// so both are left out.
impl Hash for Reports {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { roster: _, newest: _, count, unforwarded, forgotten, limit: _, version: _ } = self;
        (count, unforwarded, forgotten).hash(state);
        self.iter().for_each(|report| report.hash(state));
    }
}

impl Reports {
    /// Creates an empty set for at most `limit` reports.
    pub fn new(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Stores a report from a neighbour, or from this node itself.
    pub fn insert(&mut self, report: Arc<Report>, from: Option<&NodeName>) -> InsertOutcome {
        let name = &report.origin.name;
        let stamp = (report.origin.boot, report.number);
        let previous = self.get(name);
        let known = previous.map(|known| (known.origin.boot, known.number));
        // A forgotten node may return with its last report still being the newest, so only older ones are outdated.
        let outdated = self.forgotten.get(name).is_some_and(|(boot, number, _)| stamp < (*boot, *number));
        if known.is_some_and(|known| stamp <= known) || previous.is_none() && outdated {
            if let (true, Some(from)) = (known == Some(stamp), from)
                && let Some(senders) = self.unforwarded.get_mut(name)
            {
                senders.push(from.clone());
            }
            return InsertOutcome::Outdated;
        }
        let previous = previous.cloned();
        if previous.is_none() {
            if self.count >= self.limit {
                return InsertOutcome::Full;
            }
            self.count += 1;
        }
        self.version += 1;
        self.forgotten.remove(name);
        self.unforwarded.insert(name.clone(), from.into_iter().cloned().collect());
        self.set(report);
        InsertOutcome::New { previous }
    }

    fn set(&mut self, report: Arc<Report>) {
        let number = self.intern(&report.origin.name);
        let mut reached: Vec<u32> = report.reached.iter().filter_map(|name| self.intern_mentioned(name)).collect();
        reached.sort_unstable();
        let mut unreached = |is_selected: fn(&Unreached) -> bool| -> Vec<u32> {
            let selected = report.unreached.iter().filter(|unreached| is_selected(unreached));
            selected.filter_map(|unreached| self.intern_mentioned(&unreached.name)).collect()
        };
        let (damped, relayed) = (unreached(|unreached| unreached.is_damped), unreached(|unreached| unreached.relayed));
        let unreached = unreached(|_| true);
        let unresponsive = report.unresponsive.iter().filter_map(|name| self.intern_mentioned(name)).collect();
        self.newest[number] = ReportEntry { report: Some(report), reached, unreached, damped, relayed, unresponsive };
    }

    /// Returns the number of a node, and assigns one if needed.
    pub fn intern(&mut self, name: &NodeName) -> usize {
        let number = self.roster.intern(name);
        if number == self.newest.len() {
            self.newest.push(ReportEntry::default());
        }
        number
    }

    /// Like `intern`, for a node that another node's report mentions. There is room for a few such nodes for each node
    /// that may report (L1).
    fn intern_mentioned(&mut self, name: &NodeName) -> Option<u32> {
        let known = self.roster.number(name);
        let number = known.or_else(|| (self.roster.len() < self.limit * 4).then(|| self.intern(name)))?;
        Some(number as u32)
    }

    /// Returns the numbering of all mentioned nodes.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Reassigns numbers to the nodes that have reported and to those in their reports. The numbers of other nodes are
    /// free again.
    pub fn renumber(&mut self) {
        self.roster = Roster::default();
        let newest = core::mem::take(&mut self.newest);
        for report in newest.into_iter().filter_map(|entry| entry.report) {
            self.set(report);
        }
    }

    /// The newest report of a node.
    pub fn get(&self, name: &NodeName) -> Option<&Arc<Report>> {
        self.at(self.roster.number(name)?)
    }

    /// The newest report of the node with this number.
    pub fn at(&self, number: usize) -> Option<&Arc<Report>> {
        self.newest[number].report.as_ref()
    }

    /// All newest reports, in order of the names.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Report>> {
        self.roster.sorted().filter_map(|number| self.at(number))
    }

    /// Returns the numbers of all nodes that have reported, in order of the names.
    pub fn numbers(&self) -> impl Iterator<Item = usize> {
        self.roster.sorted().filter(|&number| self.at(number).is_some())
    }

    /// Returns the nodes that a node reaches.
    pub fn reached(&self, number: usize) -> impl Iterator<Item = usize> {
        self.newest[number].reached.iter().map(|&other| other as usize)
    }

    /// Returns the nodes that a node reports as not answering a transition.
    pub fn unresponsive(&self, number: usize) -> impl Iterator<Item = usize> {
        self.newest[number].unresponsive.iter().map(|&other| other as usize)
    }

    /// Whether a node says that it reaches another.
    pub fn reaches(&self, from: usize, to: usize) -> bool {
        self.newest[from].reached.binary_search(&(to as u32)).is_ok()
    }

    /// Whether one of two nodes says that it does not reach the other.
    pub fn is_denied(&self, a: usize, b: usize) -> bool {
        self.newest[a].unreached.contains(&(b as u32)) || self.newest[b].unreached.contains(&(a as u32))
    }

    /// Whether two nodes that do not reach each other can communicate through a common neighbour.
    pub fn is_relayed(&self, a: usize, b: usize) -> bool {
        self.newest[a].relayed.contains(&(b as u32)) || self.newest[b].relayed.contains(&(a as u32))
    }

    /// Whether two nodes that do not reach each other may do so soon: neither permanently denies it.
    pub fn is_pending(&self, a: usize, b: usize) -> bool {
        let denies = |from: usize, to: usize| {
            let (entry, to) = (&self.newest[from], to as u32);
            entry.unreached.contains(&to) && !entry.damped.contains(&to)
        };
        !denies(a, b) && !denies(b, a)
    }

    /// A summary of the reports, without their content.
    pub fn stamps(&self) -> Vec<Stamp> {
        self.iter().map(|report| stamp(report)).collect()
    }

    /// Returns the reports that a node with this summary lacks, or has in an older version.
    pub fn newer_than(&self, stamps: &[Stamp]) -> Vec<Arc<Report>> {
        let known: BTreeMap<&NodeName, (u64, u64)> =
            stamps.iter().map(|stamp| (&stamp.origin, (stamp.boot, stamp.number))).collect();
        let lacks = |report: &&Arc<Report>| {
            known.get(&report.origin.name).is_none_or(|known| *known < (report.origin.boot.count, report.number))
        };
        self.iter().filter(lacks).cloned().collect()
    }

    /// Takes the reports to pass on, each with the neighbours from which it came.
    pub fn take_unforwarded(&mut self) -> Vec<(Arc<Report>, Vec<NodeName>)> {
        let unforwarded = core::mem::take(&mut self.unforwarded);
        unforwarded.into_iter().filter_map(|(name, from)| Some((self.get(&name)?.clone(), from))).collect()
    }

    /// Forgets a node.
    pub fn forget(&mut self, now: Instant, name: &NodeName) {
        let Some(number) = self.roster.number(name) else { return };
        if let Some(report) = core::mem::take(&mut self.newest[number]).report {
            self.version += 1;
            self.count -= 1;
            self.unforwarded.remove(name);
            self.forgotten.insert(name.clone(), (report.origin.boot, report.number, now));
            if self.forgotten.len() > self.limit
                && let Some(oldest) =
                    self.forgotten.iter().min_by_key(|(_, entry)| entry.2).map(|(name, _)| name.clone())
            {
                self.forgotten.remove(&oldest);
            }
        }
    }

    /// Returns a version that rises with every change.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the number of nodes that have reported.
    pub fn len(&self) -> usize {
        self.count
    }
}

fn stamp(report: &Report) -> Stamp {
    Stamp { origin: report.origin.name.clone(), boot: report.origin.boot.count, number: report.number }
}

#[cfg(test)]
mod tests {
    use alloc::{format, sync::Arc, vec};

    use super::{InsertOutcome, Reports};
    use crate::{
        types::{Boot, Identity, Instant, NodeId, NodeName, Suffrage},
        wire::Report,
    };

    fn report(name: &str, boot: u64, number: u64) -> Arc<Report> {
        let boot = Boot { count: boot, id: [0; 16] };
        Arc::new(Report {
            origin: Identity { name: NodeName::new(name).unwrap(), id: NodeId::default(), boot },
            number,
            view: None,
            unsettled: false,
            since: None,
            leaving: false,
            endpoints: vec![],
            reached: vec![],
            unreached: vec![],
            unresponsive: vec![],
            cluster: None,
            suffrage: Suffrage::default(),
            features_used: <_>::default(),
            has_disk_fault: false,
            profile: Arc::default(),
        })
    }

    #[test]
    fn only_newer_reports_are_stored_and_forwarded() {
        let mut reports = Reports::new(8);
        assert_eq!(reports.insert(report("a", 1, 5), None), InsertOutcome::New { previous: None });
        assert_eq!(reports.insert(report("a", 1, 5), None), InsertOutcome::Outdated);
        assert_eq!(reports.insert(report("a", 1, 4), None), InsertOutcome::Outdated);
        let outcome = reports.insert(report("a", 2, 1), None);
        assert_eq!(outcome, InsertOutcome::New { previous: Some(report("a", 1, 5)) }, "a new boot counts anew");
        assert_eq!(reports.take_unforwarded().len(), 1);
        assert!(reports.take_unforwarded().is_empty());
    }

    #[test]
    fn stamps_select_missing_and_newer_reports() {
        let (mut first, mut other) = (Reports::new(8), Reports::new(8));
        for report in [report("a", 1, 5), report("b", 2, 1), report("c", 1, 1)] {
            first.insert(report, None);
        }
        for report in [report("a", 1, 5), report("b", 1, 9), report("d", 1, 1)] {
            other.insert(report, None);
        }
        let names = |reports: vec::Vec<Arc<Report>>| -> vec::Vec<_> {
            reports.iter().map(|report| format!("{:?} {}", report.origin, report.number)).collect()
        };
        assert_eq!(names(first.newer_than(&other.stamps())), ["b#2 1", "c#1 1"]);
        assert_eq!(names(other.newer_than(&first.stamps())), ["d#1 1"]);
    }

    #[test]
    fn all_senders_of_a_report_are_recorded() {
        let mut reports = Reports::new(8);
        let name = |text| NodeName::new(text).unwrap();
        reports.insert(report("a", 1, 5), Some(&name("b")));
        reports.insert(report("a", 1, 5), Some(&name("c")));
        reports.insert(report("a", 1, 4), Some(&name("d")));
        assert_eq!(reports.take_unforwarded()[0].1, [name("b"), name("c")]);
    }

    #[test]
    fn forgotten_node_returns_only_with_its_last_or_a_newer_report() {
        let mut reports = Reports::new(8);
        reports.insert(report("a", 1, 5), None);
        reports.forget(Instant::ZERO, &NodeName::new("a").unwrap());
        assert_eq!(reports.insert(report("a", 1, 4), None), InsertOutcome::Outdated);
        assert_eq!(reports.insert(report("a", 1, 5), None), InsertOutcome::New { previous: None });
        assert_eq!(reports.insert(report("a", 1, 5), None), InsertOutcome::Outdated);
    }

    #[test]
    fn l1_report_count_is_limited() {
        let mut reports = Reports::new(8);
        let stored =
            (0..20).filter(|i| reports.insert(report(&format!("n{i}"), 1, 1), None) != InsertOutcome::Full).count();
        assert_eq!(stored, 8);
    }
}
