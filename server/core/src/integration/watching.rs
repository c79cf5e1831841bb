//! Decides which peers this node watches and reports on, and which links it needs for that.
//! An *outsider* is a node outside this node's view. A *hold* is the time that flap damping delays trust in a peer.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    Effect, Integration, NeededLink, Peer, Stage, effect::Out, map::Topology, overlay::MAX_WATCHERS, pacing::News,
    rank::Rank,
};
use crate::{
    types::{BeatRate, Duration, Features, Instant, NodeName, Now, Suffrage},
    wire::{Report, Unreached},
};

/// Number of best-ranked nodes to which every member keeps a link.
const STANDBY_LINKS: usize = 3;
/// Longest remaining hold of a peer for which other nodes wait, to join together with it.
const MAX_AWAITED_HOLD: Duration = Duration::from_secs(30);
/// Maximum number of outsiders that are watched while none of them answers. For a node that was cut off from a thousand
/// others, all of them are outsiders, and any of them leads to the rest.
const MAX_UNREACHABLE_OUTSIDERS: usize = 4 * MAX_WATCHERS;
/// Maximum number of neighbours named as relays to one peer.
const MAX_RELAYS: usize = 4;

/// Status of a peer that should be reached, but is not.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ReachState {
    /// The peer has had no time to be reached yet, so there is no verdict.
    Waiting(Instant),
    /// The peer was lost, or was not reached in time.
    Unreached,
}

impl ReachState {
    /// Extends the wait by `span`.
    pub fn extend(&mut self, span: Duration) {
        if let Self::Waiting(since) = self {
            *since = *since + span;
        }
    }

    fn is_overdue(&self, now: Now, timeout: Duration) -> bool {
        matches!(self, Self::Waiting(since) if now.at.since(*since) > timeout)
    }
}

impl Integration {
    /// Returns the nodes that this node watches: its neighbours in the overlay, and outsiders that it would watch if
    /// they were members.
    ///
    /// The members of the best-ranked node's view decide about outsiders. A node outside that view watches only a few
    /// of them, or many small clusters that meet would all watch each other.
    fn nodes_to_watch(&self, topology: &Topology<'_>) -> BTreeSet<NodeName> {
        let roster = self.reports.roster();
        let Some(me) = roster.number(&self.me.name).filter(|_| !self.is_forming()) else { return BTreeSet::new() };
        let name = |number: usize| roster.name(number).clone();
        let mut to_watch: BTreeSet<NodeName> = self.overlay.watchers(me).map(name).collect();
        let hub = self.best_connected(topology, 1).first().copied().unwrap_or(me);
        let is_in_base_view = hub == me || self.overlay.has(hub);
        let crowd = topology.crowd(hub, |number| !self.unconnected.contains_key(roster.name(number)));
        let would_watch = |number: &usize| {
            let left = self.reports.at(*number).is_some_and(|report| report.leaving);
            let outsider = !self.overlay.has(*number) && !topology.is_evicted(*number) && !left;
            outsider
                && if crowd[*number] { hub == me } else { self.overlay.future_watchers(roster, *number).contains(&me) }
        };
        let mut outsiders: Vec<usize> = self.reports.numbers().filter(would_watch).collect();
        let reachable = outsiders.iter().filter(|&&number| !self.is_unreachable(number)).count();
        let limit = match (is_in_base_view, self.is_large()) {
            (true, _) => reachable.max(MAX_UNREACHABLE_OUTSIDERS),
            (false, true) => STANDBY_LINKS,
            (false, false) => MAX_WATCHERS,
        };
        if outsiders.len() > limit {
            outsiders.sort_by_cached_key(|&number| (self.is_unreachable(number), topology.rank(number)));
            outsiders.truncate(limit);
        }
        to_watch.extend(outsiders.into_iter().map(name));
        to_watch
    }

    /// Whether this node watches nobody, and reports all its links. That holds without a view, and among many nodes also for a
    /// node that is alone in its view.
    fn is_forming(&self) -> bool {
        self.current.is_none() || self.is_large() && !self.is_clustered()
    }

    /// Returns the other nodes that report reaching this node.
    fn nodes_reaching_me(&self) -> BTreeSet<NodeName> {
        let roster = self.reports.roster();
        let Some(me) = roster.number(&self.me.name) else { return BTreeSet::new() };
        let claims_me = |number: &usize| *number != me && self.reports.reaches(*number, me);
        self.reports.numbers().filter(claims_me).map(|number| roster.name(number).clone()).collect()
    }

    /// Whether to report on a node that claims to reach this node: it watches this node, or is in another view. Two
    /// members that merely have a link would otherwise name each other for ever, each because the other does.
    fn may_watch_me(&self, name: &NodeName) -> bool {
        let number = self.reports.roster().number(name);
        number.is_some_and(|number| !self.overlay.has(number)) || self.watches(name)
    }

    /// Whether this node and another watch each other as members of its view.
    pub(super) fn watches(&self, name: &NodeName) -> bool {
        let roster = self.reports.roster();
        let numbers = roster.number(&self.me.name).zip(roster.number(name));
        numbers.is_some_and(|(me, number)| self.overlay.watchers(me).any(|watcher| watcher == number))
    }

    /// Whether a node is unreachable both directly and through other nodes.
    fn is_unreachable(&self, number: usize) -> bool {
        let name = self.reports.roster().name(number);
        self.unconnected.contains_key(name) && !self.peers.get(name).is_some_and(|peer| peer.up)
    }

    /// The best-ranked connected nodes that have reported, at most `limit`. Nodes that answer come first.
    pub(super) fn best_connected(&self, topology: &Topology<'_>, limit: usize) -> Vec<usize> {
        let is_connected = |number: &usize| !self.unconnected.contains_key(self.reports.roster().name(*number));
        let mut best: Vec<(Rank, usize)> = Vec::with_capacity(limit + 1);
        for number in self.reports.numbers().filter(is_connected) {
            let rank = topology.rank(number);
            if best.len() < limit || best.last().is_some_and(|(last, _)| rank < *last) {
                best.insert(best.partition_point(|(other, _)| *other < rank), (rank, number));
                best.truncate(limit);
            }
        }
        best.into_iter().map(|(_, number)| number).collect()
    }

    /// Brings this node's own report up to date.
    pub(super) fn refresh_report(&mut self, now: Now) {
        let report = self.own_report(now);
        let known = self.reports.get(&self.me.name);
        let number = known.map_or(self.last_report, |known| known.number);
        let news = known.map_or(News::Urgent, |known| self.news(known, &report));
        let due = self.routine_report_time(now);
        if news == News::Routine && due > now.at {
            self.request_batch(due);
        } else if news != News::None {
            let (me, previous) = (self.me.name.clone(), known.cloned());
            self.pacing.reported_at = now.at;
            self.reports.insert(Arc::new(Report { number: number + 1, ..report }), None);
            self.record_silences(now, previous.as_deref(), &me);
        }
    }

    /// Compares two reports of this node, as far as others need to know. A new view alone needs no report
    /// during a successful transition, since the controller reports the view when it is stable. After an abandoned
    /// transition, each node that has installed the view reports it, because its rank depends on that.
    fn news(&self, known: &Report, report: &Report) -> News {
        let leads = self.current.as_ref().is_some_and(|view| view.id.controller == self.me.name);
        let must_report_view = if self.stable { leads } else { !self.stage.is_under_way() };
        if must_report_view && known.view != report.view { News::Urgent } else { News::between(known, report) }
    }

    fn own_report(&self, now: Now) -> Report {
        let topology = self.topology();
        let to_watch = self.nodes_to_watch(&topology);
        let forming = self.is_forming();
        // While some watched nodes have had no time to be reached, the links to the best-ranked nodes of the map keep
        // this node connected.
        let standby =
            if self.awaits_any(&to_watch) { &self.ranking[..STANDBY_LINKS.min(self.ranking.len())] } else { &[] };
        let reaching_me = self.nodes_reaching_me();
        // A link without a watcher may have been dead for long. It counts once it is watched and has answered.
        let reported_reached = self.reports.get(&self.me.name);
        let reported_reached =
            |name: &NodeName| reported_reached.is_some_and(|report| report.reached.binary_search(name).is_ok());
        let is_answering = |name: &NodeName, peer: &Peer| forming || !peer.stale && self.watched.contains(name);
        let counts_as_reached =
            |(name, peer): &(&NodeName, &Peer)| peer.trusted && (reported_reached(name) || is_answering(name, peer));
        let trusted = self.peers.iter().filter(counts_as_reached).map(|(name, _)| name);
        let is_watcher = |name: &NodeName| reaching_me.contains(name) && self.may_watch_me(name);
        let must_report =
            |name: &&NodeName| forming || to_watch.contains(*name) || standby.contains(*name) || is_watcher(name);
        let reached = trusted.filter(must_report).cloned().collect();
        let candidates: BTreeSet<NodeName> = to_watch.into_iter().chain(reaching_me).collect();
        let unreached = candidates
            .into_iter()
            .filter(|name| self.is_unreached(name))
            .map(|name| {
                let peer = self.peers.get(&name);
                let losses = peer.map(|peer| peer.losses.clone()).unwrap_or_default();
                let damped = self.is_damped(now, &name);
                // A directly connected peer on hold has a known time at which it is trusted. A link without one is
                // relayed.
                let relayed = peer.is_some_and(|peer| peer.up) && self.trust_time(&name).is_none();
                Unreached { name, losses, is_damped: damped, relayed }
            })
            .collect();
        let clustered = self.current.as_ref().filter(|view| view.members.len() > 1);
        Report {
            origin: self.me.clone(),
            number: 0,
            view: self.view_id(),
            unsettled: matches!(self.stage, Stage::Settling(_))
                && self.current.is_some()
                && !(self.in_view && self.stable),
            since: clustered.and_then(|view| view.member(&self.me.name)).map(|member| member.since),
            leaving: self.leaving,
            endpoints: self.settings.endpoints.clone(),
            reached,
            unreached,
            unresponsive: self.unresponsive.keys().cloned().collect(),
            cluster: self.cluster.or(self.founding),
            suffrage: self.suffrage,
            features_used: if self.suffrage == Suffrage::NonVoter { Features::default() } else { self.features_used },
            has_disk_fault: !self.disk_faults.is_empty(),
            profile: self.settings.profile.clone(),
        }
    }

    /// Whether a peer is still unreached, although it has had the time to be reached.
    fn is_unreached(&self, name: &NodeName) -> bool {
        !self.is_trusted(name) && self.reach_states.get(name) == Some(&ReachState::Unreached)
    }

    /// Whether a peer is connected again, and its hold is expected to end soon.
    fn is_damped(&self, now: Now, name: &NodeName) -> bool {
        self.trust_time(name).is_some_and(|at| at <= now.at + MAX_AWAITED_HOLD)
    }

    /// Returns when a connected peer is expected to count as reached, if that is known.
    fn trust_time(&self, name: &NodeName) -> Option<Instant> {
        self.trusted_at.get(name).copied().filter(|_| self.peers.get(name).is_some_and(|peer| peer.up))
    }

    /// Whether this node has a trusted direct link to a peer.
    pub fn is_trusted(&self, name: &NodeName) -> bool {
        self.peers.get(name).is_some_and(|peer| peer.trusted)
    }

    /// Whether some nodes to be watched are unreached, but have had no time to be reached yet.
    fn awaits_any(&self, to_watch: &BTreeSet<NodeName>) -> bool {
        to_watch
            .iter()
            .any(|name| !self.is_trusted(name) && self.reach_states.get(name) != Some(&ReachState::Unreached))
    }

    /// Whether some members to be watched are unreached, but have had no time to be reached yet.
    pub(super) fn awaits_member(&self) -> bool {
        self.reach_states.iter().any(|(name, state)| *state != ReachState::Unreached && self.watches(name))
    }

    /// The best-ranked nodes, of the map and of all that can be reached.
    fn best_ranked(&self, topology: &Topology<'_>, limit: usize) -> BTreeSet<NodeName> {
        let known = self.best_connected(topology, limit).into_iter().map(|number| self.reports.roster().name(number));
        known.chain(self.ranking.iter().take(limit)).cloned().collect()
    }

    /// Gives each expected peer a timeout, and ends the wait for peers whose timeout has expired. A peer with a longer
    /// hold is not waited for: until this node reports that it does not reach the peer, the peer's report alone would
    /// connect the two.
    pub(super) fn update_reach_states(&mut self, now: Now) {
        let mut expected = self.nodes_to_watch(&self.topology());
        expected.extend(self.nodes_reaching_me());
        expected.remove(&self.me.name);
        self.reach_states.retain(|name, _| expected.contains(name));
        let (timeout, holds_new_links) = (self.reach_timeout(), self.new_link_time(now) > now.at);
        for name in expected {
            if self.is_trusted(&name) {
                continue;
            }
            if holds_new_links && !self.peers.contains_key(&name) && !self.watched.contains(&name) {
                self.reach_states.remove(&name);
            }
            let has_long_hold = self.trust_time(&name).is_some_and(|at| at > now.at + timeout);
            let state = self.reach_states.entry(name).or_insert(ReachState::Waiting(now.at));
            if has_long_hold || state.is_overdue(now, timeout) {
                *state = ReachState::Unreached;
            }
        }
    }

    /// Whether a peer has had the time to be reached and was not.
    pub(super) fn has_overdue_peers(&self, now: Now) -> bool {
        self.reach_states.values().any(|state| state.is_overdue(now, self.reach_timeout()))
    }

    /// Determines the needed links: to watched nodes, to the best-ranked nodes, to outsiders from discovery, and to all
    /// nodes of the map while this node may lead.
    pub(super) fn update_needed_links(&mut self, now: Now, out: Out<'_>) {
        let topology = self.topology();
        // Nodes that this node watches, and that watch it.
        let mut to_watch = self.nodes_to_watch(&topology);
        to_watch.extend(self.nodes_reaching_me().into_iter().filter(|name| self.may_watch_me(name)));
        let mut names = to_watch.clone();
        // Links to possible later controllers can wait until the transition is over.
        names.extend(self.best_ranked(&topology, if self.is_forming() { 1 } else { STANDBY_LINKS }));
        let (wanted, new_link_time) = (names.len(), self.new_link_time(now));
        let is_known =
            |name: &NodeName| *name == self.me.name || self.peers.contains_key(name) || self.watched.contains(name);
        names.retain(|name| new_link_time <= now.at || is_known(name) || self.controller() == Some(name));
        if names.len() < wanted {
            self.request_batch(new_link_time);
        }
        names.extend(self.discovered.iter().cloned());
        if self.may_lead() {
            names.extend(self.map.names().cloned());
        }
        names.remove(&self.me.name);
        names.retain(|name| !self.evictions.has(name));
        // A transition needs links that work. In a large cluster, each member checks only its own link to the controller.
        let is_in_transition = |name: &NodeName| {
            if self.is_large() { self.controller() == Some(name) } else { !matches!(self.stage, Stage::Idle) }
        };
        // The loss of a node that this node reports as reached must be noticed soon.
        let own_report = self.reports.get(&self.me.name);
        let reported_reached =
            |name: &NodeName| own_report.is_some_and(|report| report.reached.binary_search(name).is_ok());
        let needed_link = |name: NodeName| {
            let report = self.reports.get(&name)?;
            let is_watched = is_in_transition(&name) || to_watch.contains(&name) || reported_reached(&name);
            let rate = match is_watched {
                true if !self.is_large() || self.watches(&name) => BeatRate::Full,
                true => BeatRate::Shared,
                false => BeatRate::Slow,
            };
            let (identity, endpoints) = (report.origin.clone(), report.endpoints.clone());
            let needed_link = NeededLink { identity, endpoints, relays: self.relays(&name), rate };
            Some((name, needed_link))
        };
        let links: BTreeMap<NodeName, NeededLink> = names.into_iter().filter_map(needed_link).collect();
        let watched = links
            .iter()
            .filter(|(_, needed_link)| needed_link.rate > BeatRate::Slow)
            .map(|(name, _)| name.clone())
            .collect();
        let previous = core::mem::replace(&mut self.watched, watched);
        if self.watched.difference(&previous).any(|name| self.is_trusted(name)) {
            self.arm_routine_batch(now, out);
        }
        out.push(Effect::NeededLinks { links });
    }

    /// Returns possible relays to an untrusted node: neighbours that report reaching it, or that it reports reaching.
    pub fn relays(&self, name: &NodeName) -> Vec<NodeName> {
        let Some(number) = self.reports.roster().number(name) else { return Vec::new() };
        if self.is_trusted(name) {
            return Vec::new();
        }
        let either_reaches = |(neighbour, _): &(&NodeName, &Peer)| {
            let neighbour = self.reports.roster().number(neighbour);
            let reaches = |from, to| self.reports.reaches(from, to);
            neighbour.is_some_and(|neighbour| reaches(neighbour, number) || reaches(number, neighbour))
        };
        let trusted = self.peers.iter().filter(|(_, peer)| peer.trusted);
        trusted.filter(either_reaches).map(|(name, _)| name.clone()).take(MAX_RELAYS).collect()
    }

    /// Whether this node leads a transition, or is the first choice for the next.
    fn may_lead(&self) -> bool {
        match &self.stage {
            Stage::Leading(_) => true,
            Stage::Settling(_) => self.candidate() == Some(&self.me.name),
            _ => false,
        }
    }
}
