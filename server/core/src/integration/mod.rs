//! Integration, the membership layer: turns link states into agreed views. It knows nothing of quorum.
//!
//! ```text
//!   link up, down, trusted; messages  -->  reports  -->  map  -->  transition  -->  views
//!                                          (flooded)   (same at all)   (two phases)
//! ```
//!
//! `reports` stores which nodes each node reaches. `map` computes the next view from the reports, and `transition`
//! makes the members agree on that view. While nothing changes, this layer does nothing.

mod causes;
mod effect;
mod evictions;
mod fingerprint;
mod flood;
mod leave;
mod map;
mod overlay;
mod pacing;
mod rank;
mod reports;
mod roster;
mod saved;
mod timing;
mod transition;
mod watching;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

pub use effect::{Effect, NeededLink};
pub use evictions::{EvictionError, Evictions};
pub use saved::{SavedViews, ViewMark};

use crate::{
    settings::Settings,
    status::ViewState,
    types::{
        ClusterUid, DiskFault, Duration, Features, History, Identity, Incarnation, Instant, Loss, Network, NodeName,
        Now, Suffrage, ViewId, ViewRecord,
    },
    wire::{Eviction, Hello, Payload, Report, Unreached},
};
use effect::Out;
use map::{Map, Topology};
use overlay::Overlay;
use pacing::Pacing;
use reports::Reports;
use transition::Stage;
use watching::ReachState;

/// Time for which an unreachable node is remembered.
const FORGET_TIMEOUT: Duration = Duration::from_secs(60);
/// Minimum exclusion time of a node that did not answer a transition, or could not make its promise durable.
const EXCLUSION_TIME: Duration = Duration::from_secs(30);
/// Heartbeats between two checks for changes that result from time alone.
const CHECK_INTERVAL_BEATS: u32 = 5;

/// The state of a peer, as the link layer reports it.
#[derive(Clone, Hash, Debug)]
struct Peer {
    identity: Identity,
    up: bool,
    trusted: bool,
    /// Whether the peer's answers are overdue, or it has not answered since it was asked for faster heartbeats.
    stale: bool,
    losses: Vec<(Option<Network>, Loss)>,
    /// Whether the peer was recently sent this node's view.
    has_view: bool,
    /// Whether the peer receives all updates, and not only this node's own.
    gets_all_updates: bool,
}

impl Peer {
    /// Creates the state of a newly known peer.
    fn new(identity: Identity, up: bool) -> Self {
        Self {
            identity,
            up,
            trusted: false,
            stale: false,
            losses: Vec::new(),
            has_view: false,
            gets_all_updates: false,
        }
    }
}

/// The inputs of a map: versions of the reports, of foreign views and of evictions, and the view.
type MapInputs = (u64, u64, u64, Option<ViewId>);

/// The integration layer of a node.
#[derive(Clone, Debug)]
pub struct Integration {
    me: Identity,
    settings: Arc<Settings>,
    /// This and the next three fields come from the quorum layer, and go into this node's reports.
    cluster: Option<ClusterUid>,
    founding: Option<ClusterUid>,
    suffrage: Suffrage,
    features_used: Features,
    disk_faults: BTreeSet<DiskFault>,
    /// End of the time in which a node without a view searches for others.
    form_until: Instant,
    /// Whether a peer has ever accepted a connection without answering at once.
    has_slow_peer: bool,

    peers: BTreeMap<NodeName, Peer>,
    reports: Reports,
    reach_states: BTreeMap<NodeName, ReachState>,
    /// Nodes to which no path of reported links leads, and since when.
    unconnected: BTreeMap<NodeName, Instant>,
    evictions: Evictions,
    /// Nodes that did not answer a transition, and since when. Includes this node if its disk did not answer.
    unresponsive: BTreeMap<NodeName, Instant>,
    /// Peers that will soon count as reached, and when.
    trusted_at: BTreeMap<NodeName, Instant>,
    /// Whether peers are needed urgently. If so, members that did not answer are excluded only briefly.
    urgent: bool,
    /// Time at which a timer of this node last ran late.
    late_at: Option<Instant>,
    /// End of the time in which further nodes of a simultaneous outage may be reported as silent.
    silences_until: Instant,
    discovered: BTreeSet<NodeName>,
    /// The peers whose silence is noticed soon.
    watched: BTreeSet<NodeName>,

    current: Option<Arc<ViewRecord>>,
    in_view: bool,
    stable: bool,
    promised: Incarnation,
    /// Deadline for the reports of all members, if this node represents a site and has just moved to this machine.
    resume_deadline: Option<Instant>,
    /// All reports of this node have higher numbers than this.
    last_report: u64,
    history: History,
    foreign_views: BTreeMap<ViewId, Arc<ViewRecord>>,
    foreign_version: u64,
    /// The foreign views to forward, each with the neighbour that sent it.
    unforwarded_views: BTreeMap<ViewId, NodeName>,
    overlay: Overlay,

    /// The inputs of the last map.
    last_map_inputs: Option<MapInputs>,
    map: Map,
    /// The number of connected nodes if the cluster is large; otherwise 0.
    large_size: u32,
    /// The members of the map, best-ranked first.
    ranking: Vec<NodeName>,
    stage: Stage,
    /// Nodes that did not lead a transition in time, and are passed over as controllers.
    skipped: BTreeSet<NodeName>,
    timer_token: u64,
    /// The numbers of the newest write, and of the newest durable write.
    last_write: u64,
    durable_write: u64,
    batch_armed: bool,
    pacing: Pacing,
    beats_since_check: u32,
    leaving: bool,
    departed: bool,
}

impl Integration {
    /// Creates the layer of a node without a view, whose highest promise was `promised`.
    pub fn new(
        settings: &Settings,
        promised: Incarnation,
        evictions: Vec<Eviction>,
        cluster: Option<ClusterUid>,
        features_used: Features,
    ) -> Self {
        Self {
            me: settings.identity.clone(),
            settings: Arc::new(settings.clone()),
            cluster,
            founding: None,
            suffrage: Suffrage::default(),
            features_used,
            disk_faults: BTreeSet::new(),
            form_until: Instant::ZERO,
            has_slow_peer: false,
            peers: BTreeMap::new(),
            reports: Reports::new(settings.max_nodes),
            reach_states: BTreeMap::new(),
            unconnected: BTreeMap::new(),
            evictions: Evictions::new(evictions),
            unresponsive: BTreeMap::new(),
            trusted_at: BTreeMap::new(),
            urgent: false,
            late_at: None,
            silences_until: Instant::ZERO,
            discovered: BTreeSet::new(),
            watched: BTreeSet::new(),
            current: None,
            in_view: false,
            stable: false,
            promised,
            resume_deadline: None,
            last_report: settings.first_number(),
            history: History::new(settings.history),
            foreign_views: BTreeMap::new(),
            foreign_version: 0,
            unforwarded_views: BTreeMap::new(),
            overlay: Overlay::default(),
            last_map_inputs: None,
            map: Map::default(),
            large_size: 0,
            ranking: Vec::new(),
            stage: Stage::Idle,
            skipped: BTreeSet::new(),
            timer_token: 0,
            last_write: 0,
            durable_write: 0,
            batch_armed: false,
            pacing: Pacing::default(),
            beats_since_check: 0,
            leaving: false,
            departed: false,
        }
    }

    /// Handles the start of the node.
    pub fn on_start(&mut self, now: Now, out: Out<'_>) {
        self.form_until = now.at + self.settings.form_time;
        out.push(Effect::Refuse { evicted: self.evictions.reasons() });
        self.arm_batch(now, out);
    }

    /// Handles a link that came up. Both ends exchange summaries, and then what the other end lacks.
    pub fn on_link_up(&mut self, now: Now, hello: &Hello, out: Out<'_>) {
        let identity = hello.identity.clone();
        let name = identity.name.clone();
        let gets_all_updates = self.needs_all_updates(&self.topology(), &identity);
        // A site's node that has moved to another machine counted as reached throughout, so it stays trusted.
        let trusted =
            self.peers.get(&name).is_some_and(|previous| previous.trusted && previous.identity == hello.identity);
        let peer = Peer { gets_all_updates, trusted, ..Peer::new(identity, true) };
        let restarted =
            self.peers.insert(name.clone(), peer).is_some_and(|previous| previous.identity != hello.identity);
        if restarted || self.urgent {
            self.unresponsive.remove(&name);
        }
        self.refresh_report(now);
        out.push(Effect::send(&name, self.summary(false)));
        if !self.evictions.is_empty() {
            out.push(Effect::send(&name, Payload::Evictions(self.evictions.all())));
        }
        self.resend_transition(&name, out);
        self.arm_routine_batch(now, out);
    }

    /// Handles the loss of a link.
    pub fn on_link_down(&mut self, now: Now, peer: &NodeName, losses: Vec<(Option<Network>, Loss)>, out: Out<'_>) {
        if let Some(state) = self.peers.get_mut(peer) {
            state.up = false;
            state.trusted = false;
            state.losses = losses;
        }
        self.reach_states.insert(peer.clone(), ReachState::Unreached);
        self.arm_batch(now, out);
    }

    /// Records whether a peer counts as reached. `losses` contains the reasons if not.
    pub fn on_link_trusted(
        &mut self,
        now: Now,
        peer: &NodeName,
        trusted: bool,
        losses: Vec<(Option<Network>, Loss)>,
        out: Out<'_>,
    ) {
        if let Some(state) = self.peers.get_mut(peer) {
            state.trusted = trusted;
            state.losses = losses;
        }
        if trusted {
            self.reach_states.remove(peer);
            self.arm_routine_batch(now, out);
        } else {
            self.reach_states.insert(peer.clone(), ReachState::Unreached);
            self.arm_batch(now, out);
        }
    }

    /// Records whether a peer answers heartbeats in time.
    pub fn on_link_fresh(&mut self, now: Now, peer: NodeName, fresh: bool, out: Out<'_>) {
        if let Some(state) = self.peers.get_mut(&peer) {
            state.stale = !fresh;
            if fresh && state.trusted {
                self.arm_routine_batch(now, out);
            }
        }
    }

    /// Records when a peer is expected to count as reached. A transition may wait for it.
    pub fn on_link_expected(&mut self, peer: NodeName, at: Instant) {
        self.trusted_at.insert(peer, at);
    }

    /// Records that a needed peer could not be reached.
    pub fn on_unreachable(&mut self, identity: &Identity, losses: Vec<(Option<Network>, Loss)>) {
        let peer = Peer::new(identity.clone(), false);
        self.peers.entry(identity.name.clone()).or_insert(peer).losses = losses;
    }

    /// Sets whether peers are needed urgently, because the cluster does not work without the missing peers.
    pub fn set_urgent(&mut self, urgent: bool) {
        self.urgent = urgent;
    }

    /// Records that a peer has accepted a connection and has not answered yet. It may be busy with many other nodes.
    pub fn on_slow_greeting(&mut self) {
        self.has_slow_peer = true;
    }

    /// Sets the peers from discovery that are not in the view and need a link.
    pub fn set_discovered(&mut self, discovered: BTreeSet<NodeName>) {
        self.discovered = discovered;
    }

    /// Sets the cluster that this node has joined. It is persisted with the next write, and reported to all nodes.
    pub fn set_cluster(&mut self, now: Now, cluster: ClusterUid, out: Out<'_>) {
        if self.cluster != Some(cluster) {
            self.cluster = Some(cluster);
            self.persist(out);
            self.arm_batch(now, out);
        }
    }

    /// Sets the cluster that this node helps to form.
    pub fn set_founding(&mut self, now: Now, founding: Option<ClusterUid>, out: Out<'_>) {
        self.founding = founding;
        self.arm_batch(now, out);
    }

    /// Sets whether this node votes. Voters rank first.
    pub fn set_suffrage(&mut self, now: Now, suffrage: Suffrage, out: Out<'_>) {
        if core::mem::replace(&mut self.suffrage, suffrage) != suffrage {
            self.arm_batch(now, out);
        }
    }

    /// Sets whether the disk has a fault.
    pub fn set_disk_fault(&mut self, now: Now, fault: DiskFault, is_present: bool, out: Out<'_>) {
        let has_changed = if is_present { self.disk_faults.insert(fault) } else { self.disk_faults.remove(&fault) };
        if has_changed {
            self.arm_batch(now, out);
        }
    }

    /// Adds features that the cluster uses. No feature ever stops being used.
    pub fn use_features(&mut self, now: Now, features: Features, out: Out<'_>) {
        if !self.features_used.contains(features) {
            self.features_used = self.features_used | features;
            self.persist(out);
            out.push(Effect::FeaturesUsed(self.features_used));
            self.arm_batch(now, out);
        }
    }

    /// Handles a message from a peer.
    pub fn on_message(&mut self, now: Now, from: &Identity, payload: Payload, out: Out<'_>) {
        if self.departed {
            return;
        }
        match payload {
            Payload::Summary { view, stamps, wants_reply } => {
                self.on_summary(&from.name, view.as_ref(), &stamps, wants_reply, out)
            }
            Payload::Reports(reports) => self.on_reports(now, &from.name, reports, out),
            Payload::Views(views) => self.on_views(now, &from.name, views, out),
            Payload::Evictions(entries) => self.on_evictions(now, entries, out),
            Payload::Prepare(proposal) => self.on_prepare(now, from, proposal, out),
            Payload::PrepareDiff(diff) => self.on_prepare_diff(now, from, &diff, out),
            Payload::Promise { id, head } => self.on_promise(now, &from.name, &id, head, out),
            Payload::Reject { id, reason, promised } => self.on_reject(now, &from.name, &id, reason, promised, out),
            Payload::FetchHistory { id, known } => self.on_fetch(&from.name, id, &known, out),
            Payload::History { id, views, last } => self.on_history(now, &from.name, &id, views, last, out),
            Payload::Commit(view) => self.on_commit(now, &from.name, &view, out),
            Payload::Installed { id } => self.on_installed(now, &from.name, &id, out),
            Payload::Stable { id, install } => self.on_stable(now, &from.name, &id, install, out),
            Payload::Farewell { .. } => self.depart(true, out),
            // These messages belong to the layers above.
            Payload::Quorum(_)
            | Payload::Coordination(_)
            | Payload::Recovery(_)
            | Payload::Consensus(_)
            | Payload::Request { .. }
            | Payload::Answer { .. } => {}
        }
    }

    /// Delays the next transition after a report of newly silent nodes, so that one transition covers all of them. When
    /// nodes fall silent together, all their watchers notice this within one heartbeat.
    fn record_silences(&mut self, now: Now, previous: Option<&Report>, name: &NodeName) {
        let Some(report) = self.reports.get(name) else { return };
        let was_reported_lost = |lost: &NodeName| {
            let others = self.reports.iter().filter(|other| other.origin.name != *name);
            previous.into_iter().chain(others.map(AsRef::as_ref)).any(|other| lists_unreached(other, lost))
        };
        let fell_silent = |unreached: &Unreached| {
            unreached.losses.iter().any(|(_, loss)| matches!(loss, Loss::Silent(_) | Loss::PeerSilent))
                && previous.is_some()
                && !was_reported_lost(&unreached.name)
        };
        if report.unreached.iter().any(fell_silent) {
            self.silences_until = now.at + self.silence_spread();
        }
    }

    /// Forwards the collected updates, and recomputes the map.
    pub fn on_batch(&mut self, now: Now, out: Out<'_>) {
        self.begin_batch(now);
        if self.departed {
            return;
        }
        self.update_reach_states(now);
        self.refresh_report(now);
        self.flood(now, out);
        self.update_map(now, out);
        self.update_hub(now);
        self.update_needed_links(now, out);
        self.update_flood_peers(out);
        if self.leaving {
            self.check_departure(out);
        }
    }

    /// Extends this node's timeouts by the span that its own timers ran late.
    pub fn on_late(&mut self, now: Now, late: Duration) {
        self.late_at = Some(now.at);
        for state in self.reach_states.values_mut() {
            state.extend(late);
        }
        if self.current.is_none() {
            self.form_until = self.form_until + late;
        }
    }

    /// Called once per `beats` heartbeats. Checks from time to time for changes that result from time alone.
    pub fn on_timer(&mut self, now: Now, beats: u32, out: Out<'_>) {
        self.arm_due_batch(now, out);
        self.beats_since_check += beats;
        if self.beats_since_check < CHECK_INTERVAL_BEATS && !self.urgent {
            return;
        }
        self.beats_since_check = 0;
        self.peers.values_mut().for_each(|peer| peer.has_view = false);
        self.trusted_at.retain(|_, at| now.at.since(*at) < self.settings.settle_time);
        let excluded = self.unresponsive.len();
        let is_writing = |name: &NodeName| *name == self.me.name && self.durable_write < self.last_write;
        // Without quorum the exclusion is short. If the others suffice, they regain quorum first, and it is long again.
        let exclusion =
            if self.urgent { (self.settings.phase_timeout * 2).min(EXCLUSION_TIME) } else { EXCLUSION_TIME };
        self.unresponsive.retain(|name, since| now.at.since(*since) < exclusion || is_writing(name));
        if self.resume_deadline.is_some() || self.has_overdue_peers(now) || self.unresponsive.len() < excluded {
            self.arm_batch(now, out);
        }
        self.forget_lost_nodes(now, out);
    }

    fn topology(&self) -> Topology<'_> {
        let (reports, current) = (&self.reports, self.current.as_ref());
        Topology::new(&self.me, reports, current, &self.foreign_views, &self.evictions, &self.overlay, self.is_large())
    }

    /// The present inputs of a map.
    fn map_inputs(&self) -> MapInputs {
        (self.reports.version(), self.foreign_version, self.last_write, self.view_id())
    }

    /// Recomputes the map, and acts on it.
    fn update_map(&mut self, now: Now, out: Out<'_>) {
        let inputs = self.map_inputs();
        let may_propose = self.may_propose(now) && !self.leaving;
        if self.last_map_inputs.as_ref() == Some(&inputs) {
            if may_propose {
                self.update_transition(now, false, out);
            }
            return;
        }
        self.last_map_inputs = Some(inputs);
        let connected = self.topology().connected();
        self.update_size(&connected);
        let (map, ranking) = self.topology().propose(&connected);
        self.unconnected.retain(|name, _| !self.reports.roster().number(name).is_some_and(|number| connected[number]));
        for number in self.reports.numbers().filter(|&number| !connected[number]) {
            self.unconnected.entry(self.reports.roster().name(number).clone()).or_insert(now.at);
        }
        let changed = self.map != map;
        self.ranking = ranking;
        if changed {
            self.map = map;
            self.skipped.clear();
        }
        if may_propose {
            self.update_transition(now, changed, out);
        }
    }

    /// Forgets nodes that were unreachable for long and belong to no known view.
    fn forget_lost_nodes(&mut self, now: Now, out: Out<'_>) {
        let in_view = |name: &NodeName| self.current.as_ref().is_some_and(|view| view.member(name).is_some());
        let linked = |name: &NodeName| self.peers.get(name).is_some_and(|peer| peer.up);
        let gone = |(name, since): &(&NodeName, &Instant)| {
            now.at.since(**since) > FORGET_TIMEOUT && !in_view(name) && !linked(name)
        };
        let gone: Vec<NodeName> = self.unconnected.iter().filter(gone).map(|(name, _)| name.clone()).collect();
        if gone.is_empty() {
            return;
        }
        for name in gone {
            self.unconnected.remove(&name);
            self.peers.remove(&name);
            self.reach_states.remove(&name);
            self.reports.forget(now.at, &name);
            out.push(Effect::Changed { name });
        }
        self.renumber();
    }

    /// Reassigns the numbers of nodes, so that the numbers of forgotten nodes are free again.
    fn renumber(&mut self) {
        self.reports.renumber();
        for member in self.foreign_views.values().chain(&self.current).flat_map(|view| &view.members) {
            self.reports.intern(&member.identity.name);
        }
        if let Some(view) = &self.current {
            self.overlay = Overlay::of_view(self.reports.roster(), view);
        }
    }

    /// Returns the view installed last, and its state at this node.
    pub fn view(&self) -> (Option<&Arc<ViewRecord>>, ViewState) {
        let state = match (&self.current, self.in_view, self.stable) {
            (None, ..) => ViewState::Forming,
            (Some(_), false, _) => ViewState::Transition,
            (Some(_), true, false) => ViewState::Installed,
            (Some(_), true, true) => ViewState::Stable,
        };
        (self.current.as_ref(), state)
    }

    /// Returns the id of the view installed last.
    fn view_id(&self) -> Option<ViewId> {
        self.current.as_ref().map(|view| view.id.clone())
    }

    /// Returns the members of the view installed last.
    pub fn members(&self) -> impl Iterator<Item = &Identity> {
        self.current.iter().flat_map(|view| &view.members).map(|member| &member.identity)
    }

    /// The views known.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Whether a path of reported links leads to a node.
    pub fn is_connected(&self, name: &NodeName) -> bool {
        self.reports.get(name).is_some() && !self.unconnected.contains_key(name)
    }

    /// The newest report of a node.
    pub fn report(&self, name: &NodeName) -> Option<&Arc<Report>> {
        self.reports.get(name)
    }

    /// Returns a version that changes with each report.
    pub fn reports_version(&self) -> u64 {
        self.reports.version()
    }

    /// Returns the number of nodes that have reported.
    pub fn report_count(&self) -> usize {
        self.reports.len()
    }

    /// All newest reports.
    pub fn reports(&self) -> impl Iterator<Item = &Arc<Report>> {
        self.reports.iter()
    }

    /// Whether one of two nodes reports that it has no direct link to the other.
    pub fn is_broken(&self, a: &NodeName, b: &NodeName) -> bool {
        let denies = |from, to| self.report(from).is_some_and(|report| lists_unreached(report, to));
        denies(a, b) || denies(b, a)
    }

    /// The evictions.
    pub fn evictions(&self) -> &Evictions {
        &self.evictions
    }

    /// Whether the node is leaving.
    pub fn is_leaving(&self) -> bool {
        self.leaving
    }
}

fn lists_unreached(report: &Report, name: &NodeName) -> bool {
    report.unreached.binary_search_by(|unreached| unreached.name.cmp(name)).is_ok()
}
