//! Computes the map: the member list that a node proposes for the next view. Equal reports lead to equal maps on all
//! nodes.
//!
//! Nodes are *connected* when a path of reported links leads to them. A link that either end reports as lost does not
//! count. The connected nodes are sorted into groups. The view of the best-ranked node is the base view: its overlay
//! defines who watches whom.
//!
//! - A member of the base view stays unless fewer than a third of its watchers reach it. Only connected watchers with a
//!   verdict count. So one bad pair removes nobody, and a node that most watchers cannot hear is out.
//! - A member that went on to a later view without the best-ranked node is out, since it no longer belongs to the base
//!   view.
//! - Another node joins when two thirds of its future watchers reach it and it reaches them, and when the resulting
//!   group is well connected. Half are enough when a common neighbour can relay between the others, so a path that
//!   loses long packets keeps no node out.
//! - Nodes that share another view join together, when two thirds of all paths to their future watchers are good. While
//!   that many paths may still become good, all of these nodes wait, so a group is not split because one of its members
//!   is heard first. A smaller group does not split it either: when all members but one have given up a node, the
//!   member that still hears this node stays with its own group.
//!
//! A node's map is the group that contains it. The remaining nodes are sorted in the same way, with the view of the
//! best-ranked of them as the base view, until none is left.
//!
//! A watcher has a *verdict* once a report says that it reaches a node, or that it does not. A *block* is a set of
//! nodes that share another view. A node is *damped* while it answers but is not trusted yet. Nodes are roster numbers.

use alloc::{collections::BTreeMap, sync::Arc, vec, vec::Vec};
use core::cmp::Reverse;

use super::{
    Evictions,
    overlay::{MAX_WATCHERS, Overlay},
    rank::Rank,
    reports::Reports,
    roster::{AdjacencyLists, NodeSet, Roster},
};
use crate::types::{Identity, Incarnation, NodeName, ViewId, ViewRecord};

/// Members of the proposed map, in order of their names.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Map {
    members: Vec<Identity>,
}

impl Map {
    /// The member of that name.
    pub fn get(&self, name: &NodeName) -> Option<&Identity> {
        let index = self.members.binary_search_by(|identity| identity.name.cmp(name)).ok()?;
        self.members.get(index)
    }

    /// Whether there is a member of that name.
    pub fn has(&self, name: &NodeName) -> bool {
        self.get(name).is_some()
    }

    /// The members.
    pub fn iter(&self) -> impl Iterator<Item = &Identity> {
        self.members.iter()
    }

    /// The names of the members.
    pub fn names(&self) -> impl Iterator<Item = &NodeName> {
        self.members.iter().map(|identity| &identity.name)
    }

    /// Returns the number of members.
    pub fn len(&self) -> usize {
        self.members.len()
    }
}

/// The relation of a node outside the base view to the group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum JoinDecision {
    /// The node joins.
    Join,
    /// The node does not join now. It may join soon together with the members of its view, or these may outnumber the
    /// group that it would join.
    Wait,
    /// The node does not join. The nodes of a block are then decided individually.
    Refuse,
}

/// Paths between nodes and their possible watchers.
#[derive(Clone, Copy, Default, Debug)]
struct PathCounts {
    all: usize,
    /// Good in both directions.
    good: usize,
    /// Not good yet, but damped or without a verdict.
    pending: usize,
    /// Neither good nor pending, but a common neighbour can relay.
    relayed: usize,
}

/// Whether a node may join when `reached` of `all` watchers reach it: two thirds, or half if all others can reach it
/// through a common neighbour. In that case they have checked its identity, and would have refused a node that must
/// stay out (U5).
fn is_enough(reached: usize, relayed: usize, all: usize) -> bool {
    reached > 0 && (reached * 3 >= all * 2 || reached * 2 >= all && reached + relayed >= all)
}

impl PathCounts {
    fn decision(self) -> JoinDecision {
        let is_two_thirds = |count: usize| count > 0 && count * 3 >= self.all * 2;
        match self {
            Self { all, good, relayed, .. } if is_enough(good, relayed, all) => JoinDecision::Join,
            Self { good, pending, .. } if is_two_thirds(good + pending) => JoinDecision::Wait,
            _ => JoinDecision::Refuse,
        }
    }
}

/// The reports and views from which the map is computed.
pub struct Topology<'a> {
    /// This node.
    me: &'a Identity,
    /// The reports of all nodes, its own included.
    reports: &'a Reports,
    /// The view this node installed last.
    current: Option<&'a Arc<ViewRecord>>,
    /// Views of other nodes.
    views: &'a BTreeMap<ViewId, Arc<ViewRecord>>,
    /// The views of other nodes that their controllers have reported. All members have installed these views.
    stable_views: Vec<&'a Arc<ViewRecord>>,
    /// The overlay of the current view.
    overlay: &'a Overlay,
    /// Evicted nodes.
    evicted: NodeSet,
    /// The incarnation since which each node, with its reported boot, is in this node's cluster; `None` if it is not.
    since: Vec<Option<Incarnation>>,
    /// Whether the rules of a large cluster apply.
    is_large: bool,
}

impl<'a> Topology<'a> {
    /// Collects the facts.
    pub fn new(
        me: &'a Identity,
        reports: &'a Reports,
        current: Option<&'a Arc<ViewRecord>>,
        views: &'a BTreeMap<ViewId, Arc<ViewRecord>>,
        evictions: &Evictions,
        overlay: &'a Overlay,
        is_large: bool,
    ) -> Self {
        let roster = reports.roster();
        let mut evicted = vec![false; roster.len()];
        for number in evictions.names().iter().filter_map(|name| roster.number(name)) {
            evicted[number] = true;
        }
        let mut since = vec![None; roster.len()];
        if let Some(view) = current.filter(|view| view.members.len() > 1) {
            for (member, number) in view.members.iter().zip(overlay.numbers()) {
                let report = reports.at(*number as usize).filter(|report| report.origin == member.identity);
                // For a node that has moved on to a later view, its own report says since when it belongs to its
                // cluster.
                let unmoved = report.filter(|report| report.view.as_ref().is_none_or(|reported| *reported <= view.id));
                since[*number as usize] = unmoved.map(|_| member.since);
            }
        }
        let is_reported = |view: &&Arc<ViewRecord>| {
            let report = reports.get(&view.id.controller);
            report.is_some_and(|report| report.view.as_ref() == Some(&view.id))
        };
        let stable_views = views.values().filter(|view| view.members.len() > 1).filter(is_reported).collect();
        Self { me, reports, current, views, stable_views, overlay, evicted, since, is_large }
    }

    fn roster(&self) -> &'a Roster {
        self.reports.roster()
    }

    /// Whether a node was evicted.
    pub fn is_evicted(&self, number: usize) -> bool {
        self.evicted[number]
    }

    /// The nodes that are connected by reported links, including this one. Between members, links without a verdict
    /// count as well, since watchers change with each view.
    pub fn connected(&self) -> NodeSet {
        let mut neighbours = self.undecided_pairs();
        for origin in self.reports.numbers() {
            for other in self.reports.reached(origin) {
                let reported = self.reports.at(other).is_some();
                if reported && !self.evicted[other] && !self.reports.is_denied(other, origin) {
                    neighbours.push((origin as u32, other as u32));
                    neighbours.push((other as u32, origin as u32));
                }
            }
        }
        let neighbours = AdjacencyLists::collect(self.roster().len(), &neighbours);
        let mut visited = vec![false; self.roster().len()];
        let Some(me) = self.roster().number(&self.me.name) else { return visited };
        visited[me] = true;
        let mut stack = vec![me];
        while let Some(number) = stack.pop() {
            for other in neighbours.get(number).iter().map(|&other| other as usize) {
                if !self.evicted[other] && !core::mem::replace(&mut visited[other], true) {
                    stack.push(other);
                }
            }
        }
        visited
    }

    /// Returns the pairs of members of this node's view that watch each other, where neither permanently denies
    /// reaching the other.
    fn undecided_pairs(&self) -> Vec<(u32, u32)> {
        let present = self.present_members(self.current, self.overlay);
        let is_undecided = |a: usize, b: usize| present[a] && present[b] && self.reports.is_pending(a, b);
        let pairs_of =
            |a: usize| self.overlay.watchers(a).filter(move |&b| is_undecided(a, b)).map(move |b| (a as u32, b as u32));
        members(&present).flat_map(pairs_of).collect()
    }

    /// Returns the members of a view that have reported with the boot that the view lists. `overlay` belongs to that
    /// view.
    fn present_members(&self, view: Option<&Arc<ViewRecord>>, overlay: &Overlay) -> NodeSet {
        let mut present = vec![false; self.roster().len()];
        for (member, &number) in view.iter().flat_map(|view| &view.members).zip(overlay.numbers()) {
            let report = self.reports.at(number as usize);
            present[number as usize] = report.is_some_and(|report| report.origin == member.identity);
        }
        present
    }

    /// Returns the last view that a node is known to have installed: the view that it reports, or a later view that the
    /// controller or this node knows.
    fn view_of(&self, number: usize) -> Option<&Arc<ViewRecord>> {
        let report = self.reports.at(number)?;
        let lists_node = |view: &&Arc<ViewRecord>| view.contains(&report.origin);
        let reported = report.view.as_ref().and_then(|reported| self.views.get(reported));
        let stable_views = self.stable_views.iter().copied().filter(lists_node).max_by(|a, b| a.id.cmp(&b.id));
        let known = reported.into_iter().chain(self.current.filter(lists_node)).chain(stable_views);
        known.max_by(|a, b| a.id.cmp(&b.id))
    }

    /// The rank of a node.
    pub fn rank(&self, number: usize) -> Rank {
        let ordinal = self.roster().ordinal(number);
        match self.reports.at(number) {
            Some(report) => {
                let since = self.since[number].or(report.since);
                // Among many nodes, chance decides which ones were alone for long enough to have a view.
                Rank::new(since, report.view.is_some() && !self.is_large, report.suffrage, ordinal)
            }
            None => Rank::unknown(ordinal),
        }
    }

    /// Returns the crowd: the nodes without a cluster that may join `hub`, if they are many. The hub alone admits these. Watchers
    /// from its present view would open links that the next view does not need (V9).
    pub fn crowd(&self, hub: usize, is_connected: impl Fn(usize) -> bool) -> NodeSet {
        let mut crowd = vec![false; self.roster().len()];
        let is_joining = |&number: &usize| {
            number != hub
                && self.rank(number).since().is_none()
                && self.reports.is_pending(hub, number)
                && is_connected(number)
        };
        let joining: Vec<usize> = self.reports.numbers().filter(|_| self.is_large).filter(is_joining).collect();
        if joining.len() > MAX_WATCHERS {
            joining.into_iter().for_each(|number| crowd[number] = true);
        }
        crowd
    }

    /// The map of this node, and its members' names in order of their rank.
    pub fn propose(&self, connected: &NodeSet) -> (Map, Vec<NodeName>) {
        let mut group = self.own_group(connected);
        if let Some(me) = self.roster().number(&self.me.name) {
            group[me] = true;
        }
        let members: Vec<usize> = self.roster().sorted().filter(|&number| group[number]).collect();
        let identity = |&number: &usize| {
            let known = self.reports.at(number).filter(|report| report.origin.name != self.me.name);
            known.map_or_else(|| self.me.clone(), |report| report.origin.clone())
        };
        let map = Map { members: members.iter().map(identity).collect() };
        let mut order = members;
        order.sort_by_cached_key(|&number| self.rank(number));
        (map, order.into_iter().map(|number| self.roster().name(number).clone()).collect())
    }

    /// The group this node is in; empty when it is in none.
    fn own_group(&self, connected: &NodeSet) -> NodeSet {
        let empty = vec![false; self.roster().len()];
        let mut remaining = connected.clone();
        for number in members(connected).filter(|&number| self.reports.at(number).is_some()) {
            if self.reports.at(number).is_some_and(|report| report.leaving) {
                remaining[number] = false;
            }
            for other in self.reports.unresponsive(number) {
                remaining[other] = false;
            }
        }
        let Some(me) = self.roster().number(&self.me.name).filter(|&me| remaining[me]) else { return empty };
        while let Some(best) = members(&remaining).min_by_key(|&number| self.rank(number)) {
            let group = self.group(best, &remaining);
            if group[me] {
                return group;
            }
            for number in members(&group) {
                remaining[number] = false;
            }
        }
        empty
    }

    /// The group among `remaining` whose base view is the view of `best`; never empty.
    fn group(&self, best: usize, remaining: &NodeSet) -> NodeSet {
        let base = self.view_of(best);
        let is_current = matches!((base, self.current), (Some(base), Some(current)) if base.id == current.id);
        let computed;
        let overlay = match base {
            Some(_) if is_current => self.overlay,
            Some(base) => {
                computed = Overlay::of_view(self.roster(), base);
                &computed
            }
            None => {
                computed = Overlay::new(self.roster(), vec![best as u32]);
                &computed
            }
        };
        let mut in_base = self.present_members(base, overlay);
        match base {
            Some(base) => self.drop_moved_members(&mut in_base, base, best),
            None => in_base[best] = true,
        }
        let blocks = self.block_decisions(&in_base, overlay, remaining);
        let crowd = self.crowd(best, |number| remaining[number]);
        let belongs = |number: usize| {
            if in_base[number] {
                return self.keeps_member(number, overlay, remaining);
            }
            if crowd[number] {
                return self.reach_each_other(best, number);
            }
            blocks
                .get(&number)
                .copied()
                .unwrap_or_else(|| self.count_paths([number].iter(), overlay, remaining).decision())
                == JoinDecision::Join
        };
        let mut group: NodeSet =
            remaining.iter().enumerate().map(|(number, &remaining)| remaining && belongs(number)).collect();
        let newcomers = members(&group).filter(|&number| !in_base[number]).collect();
        self.drop_unfit_newcomers(&mut group, newcomers, &blocks);
        if !group.contains(&true) {
            group[best] = true;
        }
        group
    }

    /// Removes members that went on from the base view to a later view without its best-ranked node. They join again
    /// like any other node. Otherwise a node that was cut off just long enough to give up the others would be taken
    /// back at once, and would leave again with the next outage.
    fn drop_moved_members(&self, in_base: &mut NodeSet, base: &ViewRecord, best: usize) {
        let Some(best) = self.reports.at(best).map(|report| &report.origin) else { return };
        let is_later_without_best = |view: &Arc<ViewRecord>| view.id > base.id && !view.contains(best);
        for (number, is_member) in in_base.iter_mut().enumerate().filter(|(_, is_member)| **is_member) {
            *is_member = !self.view_of(number).is_some_and(is_later_without_best);
        }
    }

    /// Whether a member stays: at least a third of its watchers reach it. Watchers that only damp it do not count,
    /// since a new member may have watchers that remember an outage.
    fn keeps_member(&self, number: usize, overlay: &Overlay, remaining: &NodeSet) -> bool {
        let is_undamped = |watcher: &usize| !self.is_damped(*watcher, number);
        let (reached, decided) = self.count_verdicts(number, overlay.watchers(number).filter(is_undamped), remaining);
        reached * 3 >= decided
    }

    /// The decision for nodes that share another view, by number. Nodes without an entry are decided individually.
    fn block_decisions(
        &self,
        in_base: &NodeSet,
        overlay: &Overlay,
        remaining: &NodeSet,
    ) -> BTreeMap<usize, JoinDecision> {
        let mut views: BTreeMap<&ViewId, (&Arc<ViewRecord>, Vec<usize>)> = BTreeMap::new();
        for number in members(remaining).filter(|&number| !in_base[number]) {
            let Some((view, report)) = self.view_of(number).zip(self.reports.at(number)) else { continue };
            if view.members.len() > 1 && view.contains(&report.origin) {
                views.entry(&view.id).or_insert((view, Vec::new())).1.push(number);
            }
        }
        let present = members(in_base).filter(|&number| remaining[number]).count();
        let mut blocks = BTreeMap::new();
        for (view, mut block) in views.into_values().filter(|(_, block)| block.len() > 1) {
            let block_overlay = Overlay::of_view(self.roster(), view);
            block.retain(|&number| self.keeps_member(number, &block_overlay, remaining));
            let decision = match self.count_paths(block.iter(), overlay, remaining).decision() {
                // A smaller group does not take a node away from a larger block.
                JoinDecision::Refuse if block.len() > present => JoinDecision::Wait,
                decision => decision,
            };
            if block.len() > 1 && decision != JoinDecision::Refuse {
                blocks.extend(block.into_iter().map(|number| (number, decision)));
            }
        }
        blocks
    }

    /// The paths between nodes and their possible watchers.
    fn count_paths<'n>(
        &self,
        nodes: impl Iterator<Item = &'n usize>,
        overlay: &Overlay,
        remaining: &NodeSet,
    ) -> PathCounts {
        let mut paths = PathCounts::default();
        for &number in nodes {
            let watchers = overlay.future_watchers(self.roster(), number);
            for watcher in watchers.into_iter().filter(|&watcher| remaining[watcher]) {
                let good = self.reach_each_other(number, watcher);
                paths.all += 1;
                paths.good += usize::from(good);
                let pending = !good && self.reports.is_pending(number, watcher);
                paths.pending += usize::from(pending);
                paths.relayed += usize::from(!good && !pending && self.reports.is_relayed(number, watcher));
            }
        }
        paths
    }

    /// Removes newcomers that do not fit the resulting group, since the next map would split it again. Of a newcomer's
    /// future watchers with a verdict, two thirds must reach it, or one third if it joins with its block. No member may
    /// fall below its third because of newcomers that do not reach it. The node that fits worst stays out, with its
    /// block if it is merely damped, and the others are checked again.
    fn drop_unfit_newcomers(
        &self,
        group: &mut NodeSet,
        mut newcomers: Vec<usize>,
        blocks: &BTreeMap<usize, JoinDecision>,
    ) {
        while !newcomers.is_empty() {
            let overlay = Overlay::new(self.roster(), members(group).map(|number| number as u32).collect());
            let tally = |number: usize| self.count_verdicts(number, overlay.watchers(number), group);
            let is_member_at_risk = |&number: &usize| {
                let (reached, decided) = tally(number);
                reached * 3 < decided && !newcomers.contains(&number)
            };
            let endangered: Vec<usize> = members(group).filter(is_member_at_risk).collect();
            let endangers = |number: usize| {
                let is_watcher_of = |&member: &usize| overlay.watchers(member).any(|watcher| watcher == number);
                endangered.iter().any(|member| is_watcher_of(member) && self.reports.is_denied(number, *member))
            };
            let misfit = |&number: &usize| {
                let (reached, decided) = tally(number);
                let relayed = |watcher: &usize| {
                    self.reports.is_denied(*watcher, number)
                        && self.reports.is_relayed(*watcher, number)
                        && group[*watcher]
                };
                let fits = if blocks.contains_key(&number) {
                    reached * 3 >= decided
                } else {
                    decided == 0 || is_enough(reached, overlay.watchers(number).filter(relayed).count(), decided)
                };
                let misfit = !fits || endangers(number);
                misfit.then(|| (reached * 1000 / decided.max(1), Reverse(self.rank(number)), number))
            };
            let Some((.., worst)) = newcomers.iter().filter_map(misfit).min() else { break };
            let is_only_damped = overlay.watchers(worst).all(|watcher| self.reports.is_pending(worst, watcher));
            let block_waits = is_only_damped && blocks.contains_key(&worst);
            let view = |number: usize| self.view_of(number).map(|view| &view.id);
            let is_out = |number: usize| number == worst || block_waits && view(number) == view(worst);
            newcomers.iter().filter(|&&number| is_out(number)).for_each(|&number| group[number] = false);
            newcomers.retain(|&number| group[number]);
        }
    }

    /// Whether two nodes do not reach each other only because of flap damping.
    fn is_damped(&self, a: usize, b: usize) -> bool {
        self.reports.is_denied(a, b) && self.reports.is_pending(a, b)
    }

    fn reach_each_other(&self, a: usize, b: usize) -> bool {
        a == b || (self.reports.reaches(a, b) && self.reports.reaches(b, a))
    }

    /// Counts the connected watchers that reach a node, and those that have a verdict.
    fn count_verdicts(
        &self,
        number: usize,
        watchers: impl Iterator<Item = usize>,
        remaining: &NodeSet,
    ) -> (usize, usize) {
        let (mut reached, mut decided) = (0, 0);
        for watcher in watchers.filter(|&watcher| remaining[watcher]) {
            let denied = self.reports.is_denied(watcher, number);
            let reaches = !denied && self.reports.reaches(watcher, number);
            reached += usize::from(reaches);
            decided += usize::from(reaches || denied);
        }
        (reached, decided)
    }
}

/// The numbers in a set.
pub fn members(set: &NodeSet) -> impl Iterator<Item = usize> {
    set.iter().enumerate().filter(|(_, is_member)| **is_member).map(|(number, _)| number)
}
