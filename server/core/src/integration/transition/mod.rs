//! The transition from one view to the next: a two-phase protocol, led by the best-ranked member of the map.
//!
//! ```text
//!            map differs               steady, not the first choice        Prepare
//!   Idle ----------------> Settling ------------------------------> (waits) ------> Promising --durable--> Promised
//!    ^                      |  ^  steady, first choice                                                       | Commit
//!    |                      v  |                                                                             v
//!    |                    Leading: Promising -> Preparing -> Fetching -> Committing                      Installed
//!    |                                                                     | all installed                   | Stable
//!    +---------------------------------------------------------------------+---------------------------------+
//! ```
//!
//! In every stage, a disturbance of the map or the timeout of a phase leads straight back to Settling, and the next
//! attempt has a higher incarnation. A node never takes back a promise or an installed view:
//!
//! - V2: a promise is durable before it is given, and a view is installed only if it is the one promised last.
//! - V3: the old view is left before the promise is given, and the commit waits for all promises.
//! - V1: a controller proposes one list of members for an incarnation, since its own promise comes first.
//! - V4: with its promise each member reports the view that it had; the controller collects the views that some members
//!   lack, and sends them ahead of the commit.

mod follow;
mod history;
mod lead;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};

pub use history::chunk_views;

use super::{Effect, Integration, effect::Out, overlay::Overlay, timing::MAX_DOUBLINGS};
use crate::{
    types::{Duration, Identity, Incarnation, Instant, Member, NodeName, Now, ViewId, ViewRecord},
    wire::Proposal,
};

/// The stage of this node in a transition.
#[derive(Clone, Hash, Debug)]
pub enum Stage {
    /// The view equals the map.
    Idle,
    /// A transition is needed; the map is not steady yet, or another node is to lead.
    Settling(Settling),
    /// A proposal was accepted; the write with this number makes the promise durable.
    Promising(FollowerState, u64),
    /// The promise was given.
    Promised(FollowerState),
    /// The view is installed here.
    Installed(FollowerState),
    /// This node leads.
    Leading(ControllerState),
}

impl Stage {
    /// Whether a transition is under way.
    pub(super) fn is_under_way(&self) -> bool {
        self.current_proposal().is_some()
    }

    /// The current proposal, and the settling before it.
    fn current_proposal(&self) -> Option<(&Arc<Proposal>, &Settling)> {
        match self {
            Self::Promising(following, _) | Self::Promised(following) | Self::Installed(following) => {
                Some((&following.proposal, &following.settling))
            }
            Self::Leading(lead) => Some((&lead.proposal, &lead.settling)),
            Self::Idle | Self::Settling(_) => None,
        }
    }
}

/// State of a transition that is needed but has not begun.
#[derive(Clone, Hash, Debug)]
pub struct Settling {
    /// Time at which the need was first seen.
    started: Instant,
    /// Time of the last change of the map.
    changed_at: Instant,
    /// Number of attempts that this node has led so far.
    attempts: u32,
    /// Number of attempts of any controller that this node has abandoned so far, as far as they extend the timeouts.
    abandoned: u32,
    /// Deadline for the first choice of controller to start leading.
    lead_deadline: Option<Instant>,
}

impl Settling {
    /// Starts the settling now.
    fn new(now: Now) -> Self {
        Self { started: now.at, changed_at: now.at, attempts: 0, abandoned: 0, lead_deadline: None }
    }

    /// Returns the number of attempts that this node has abandoned.
    pub(super) fn abandoned(&self) -> u32 {
        self.abandoned
    }

    /// Counts an abandoned attempt.
    fn abandon(&mut self) {
        self.abandoned = (self.abandoned + 1).min(MAX_DOUBLINGS);
    }
}

/// State of a transition that another node leads.
#[derive(Clone, Hash, Debug)]
pub struct FollowerState {
    proposal: Arc<Proposal>,
    /// Members that were in this node's map when it accepted. If one leaves the map, the transition is disturbed.
    expected: BTreeSet<NodeName>,
    deadline: Instant,
    settling: Settling,
    /// Earlier views that came ahead of the commit.
    learned: Vec<Arc<ViewRecord>>,
}

/// State of a transition that this node leads.
#[derive(Clone, Hash, Debug)]
pub struct ControllerState {
    proposal: Arc<Proposal>,
    settling: Settling,
    started: Instant,
    deadline: Instant,
    causes: Vec<crate::types::Cause>,
    /// The view that each member had, according to its promise; none if it had no view.
    heads: BTreeMap<NodeName, Option<ViewId>>,
    learned: Vec<Arc<ViewRecord>>,
    phase: Phase,
}

/// The phase of a transition at its controller.
#[derive(Clone, Hash, Debug)]
enum Phase {
    /// The write with this number makes the controller's own promise durable.
    Promising(u64),
    /// Waits for all promises.
    Preparing,
    /// Waits for these members to send the views that the controller lacks.
    Fetching(BTreeSet<NodeName>),
    /// Waits until these members have installed the view.
    Committing { view: Arc<ViewRecord>, waiting: BTreeSet<NodeName>, since: Instant },
}

impl Integration {
    /// Starts, continues or abandons a transition after the map was recomputed.
    pub(super) fn update_transition(&mut self, now: Now, changed: bool, out: Out<'_>) {
        if matches!(self.stage, Stage::Idle | Stage::Settling(_)) && !self.needs_transition() {
            self.stage = Stage::Idle;
            return;
        }
        match &mut self.stage {
            Stage::Idle => self.settle(Settling::new(now), out),
            Stage::Settling(settling) if changed => {
                settling.changed_at = now.at;
                settling.lead_deadline = None;
                let settling = settling.clone();
                self.settle(settling, out);
            }
            Stage::Settling(_) => {}
            _ => {
                if let Some(reason) = self.abort_reason(now) {
                    self.abort(now, reason, out);
                }
            }
        }
    }

    /// Whether the view differs from the map.
    fn needs_transition(&self) -> bool {
        let Some(current) = &self.current else { return true };
        if !self.in_view || !self.stable {
            return true;
        }
        let has_same_members =
            current.members.len() == self.map.len() && self.map.iter().all(|identity| current.contains(identity));
        let reports_other_view = |name: &NodeName| {
            // All members have installed the view, so a report with an earlier one is outdated.
            let report = self.reports.get(name).filter(|report| report.view.as_ref() >= Some(&current.id));
            *name != self.me.name
                && report.is_some_and(|report| report.unsettled || report.view.as_ref() > Some(&current.id))
        };
        !has_same_members || self.map.names().any(reports_other_view)
    }

    fn settle(&mut self, settling: Settling, out: Out<'_>) {
        let limit = self.settle_deadline(&settling);
        let upcoming = self.trusted_at.iter().filter(|(name, at)| **at <= limit && !self.map.has(name));
        let last = upcoming.map(|(_, at)| *at).max().unwrap_or_default().max(settling.changed_at);
        let due = (last + self.steady_time()).max(self.silences_until).min(limit).max(settling.changed_at);
        self.stage = Stage::Settling(settling);
        self.arm(due, out);
    }

    /// Returns the latest time to which changes of the map can delay the transition.
    fn settle_deadline(&self, settling: &Settling) -> Instant {
        let forming = self.current.is_none();
        let first = if forming { settling.started.max(self.form_until) } else { settling.started };
        first + self.settle_limit()
    }

    fn arm(&mut self, at: Instant, out: Out<'_>) {
        self.timer_token += 1;
        out.push(Effect::ArmTransition { token: self.timer_token, at });
    }

    /// The node that must lead: the best-ranked one of the map that was not skipped.
    pub(super) fn candidate(&self) -> Option<&NodeName> {
        self.ranking.iter().find(|name| !self.skipped.contains(*name)).or(self.ranking.first())
    }

    /// Returns the node that leads the transition, or is expected to; none if no transition is needed.
    pub(super) fn controller(&self) -> Option<&NodeName> {
        match &self.stage {
            Stage::Settling(_) => self.candidate(),
            stage => stage.current_proposal().map(|(proposal, _)| &proposal.id.controller),
        }
    }

    /// Returns a reason in the map to abandon the transition, if there is one.
    fn abort_reason(&self, now: Now) -> Option<String> {
        let (proposal, _) = self.stage.current_proposal()?;
        let expected = match &self.stage {
            Stage::Promising(following, _) | Stage::Promised(following) | Stage::Installed(following) => {
                Some(&following.expected)
            }
            _ => None,
        };
        let has_left_map = |member: &&Member| {
            let name = &member.identity.name;
            expected.is_none_or(|expected| expected.contains(name)) && self.map.get(name) != Some(&member.identity)
        };
        if let Some(member) = proposal.members.iter().find(has_left_map) {
            return Some(format!("{} became unreachable", member.identity.name));
        }
        let Stage::Leading(lead) = &self.stage else { return None };
        // In a large cluster, another attempt costs as much as another transition.
        let can_still_admit = matches!(lead.phase, Phase::Promising(_) | Phase::Preparing)
            && !self.is_large()
            && now.at.since(lead.settling.started) < self.settings.settle_max;
        // A lost member that returns is not a newcomer: it joins again only after it has been stable for a while.
        // Admitting it at once would change the view, and its next outage would change the view again (V6).
        let was_member = |identity: &Identity| self.current.as_ref().is_some_and(|view| view.contains(identity));
        let is_newcomer =
            |identity: &&Identity| proposal.members.get(&identity.name).is_none() && !was_member(identity);
        let newcomer = self.map.iter().find(is_newcomer).filter(|_| can_still_admit)?;
        Some(format!("{} became reachable", newcomer.name))
    }

    /// Abandons the transition and returns to Settling. The next attempt has a higher incarnation.
    fn abort(&mut self, now: Now, reason: String, out: Out<'_>) {
        let Some((proposal, settling)) = self.stage.current_proposal() else { return };
        let (id, mut settling) = (proposal.id.clone(), settling.clone());
        out.push(Effect::Aborted { id, reason });
        if self.is_large() {
            settling.abandon();
        }
        settling.changed_at = now.at;
        settling.lead_deadline = None;
        if now.at.since(settling.started) > self.settle_limit() {
            // The next attempt waits for a steady map again, but not for ever.
            settling.started = now.at;
        }
        self.settle(settling, out);
        self.arm_batch(now, out);
    }

    /// Handles the timer of the transition.
    pub fn on_transition_timer(&mut self, now: Now, token: u64, out: Out<'_>) {
        if token != self.timer_token || self.leaving {
            return;
        }
        match &self.stage {
            Stage::Idle => {}
            Stage::Settling(_) => self.on_settled(now, out),
            Stage::Promising(following, _) => self.abort_on_slow_disk(now, following.deadline, out),
            Stage::Promised(following) | Stage::Installed(following) => {
                let controller = following.proposal.id.controller.clone();
                if self.is_in_time(now, following.deadline) {
                    self.skipped.insert(controller.clone());
                }
                self.abort(now, format!("{controller} did not respond in time"), out);
            }
            Stage::Leading(_) => self.on_phase_timeout(now, out),
        }
    }

    /// Abandons the transition because this node's promise is not durable in time. The node reports this and does not
    /// lead, so no member waits for it while its disk hangs.
    fn abort_on_slow_disk(&mut self, now: Now, deadline: Instant, out: Out<'_>) {
        if self.is_in_time(now, deadline) {
            self.unresponsive.insert(self.me.name.clone(), now.at);
        }
        self.abort(now, String::from("the disk did not store the promise in time"), out);
    }

    /// Whether a timeout is handled on time. Otherwise this node was suspended, and no other node is to blame.
    fn is_in_time(&self, now: Now, deadline: Instant) -> bool {
        now.at.since(deadline) < self.settings.heartbeat
    }

    /// Acts on a steady map: leads the transition, or gives the first choice of controller time to lead.
    fn on_settled(&mut self, now: Now, out: Out<'_>) {
        let Stage::Settling(settling) = self.stage.clone() else { return };
        let lead_deadline = settling.lead_deadline;
        let limit = self.settle_deadline(&settling);
        if now.at < self.silences_until.min(limit) {
            return self.arm(self.silences_until.min(limit), out);
        }
        if self.unresponsive.contains_key(&self.me.name) {
            return self.arm(now.at + self.settings.phase_timeout, out);
        }
        if now.at < limit && self.expects_joiners(now) {
            return self.arm(limit.min(now.at + self.steady_time()), out);
        }
        if lead_deadline.is_some_and(|deadline| deadline <= now.at) {
            self.stage = Stage::Settling(Settling { lead_deadline: None, ..settling.clone() });
            if let Some(candidate) = self.candidate().cloned() {
                self.skipped.insert(candidate);
            }
        }
        let leads = self.candidate() == Some(&self.me.name);
        if leads && now.at < self.earliest_lead(&settling) {
            // The awaited node may be gone before that, so check again in between.
            return self.arm(self.earliest_lead(&settling).min(now.at + self.settings.settle_max), out);
        }
        if lead_deadline.is_none() && (leads || !self.is_large()) {
            out.push(Effect::MapChanged { members: self.ranking.clone() });
        }
        if leads {
            return self.start_leading(now, out);
        }
        let candidate_wait =
            if self.is_large() && self.is_only_growing() { self.settle_limit() } else { Duration::ZERO };
        let deadline = now.at.max(self.form_until) + self.phase_timeout(&settling) + candidate_wait;
        if let Stage::Settling(settling) = &mut self.stage {
            let deadline = *settling.lead_deadline.get_or_insert(deadline);
            self.arm(deadline, out);
        }
    }

    /// Whether the map only grows, and some reachable nodes without a view are not in it yet. Their reports are
    /// in transit, and waiting lets all of them join at once (V7).
    fn expects_joiners(&self, now: Now) -> bool {
        if !self.is_only_growing() {
            return false;
        }
        let is_joining = |report: &Arc<crate::wire::Report>| {
            let name = &report.origin.name;
            let unresponsive = self.unresponsive.contains_key(name) || report.unresponsive.contains(name);
            let is_excluded = self.evictions.has(name) || unresponsive || !self.is_connected(name);
            let is_new = report.view.is_none() || self.is_large() && report.since.is_none();
            is_new && !report.leaving && !is_excluded && !self.map.has(name)
        };
        self.is_behind(now) || self.reports.iter().any(is_joining)
    }

    /// Returns when a node without a view may form its first view. The node waits ten times as long while it can reach
    /// nodes that are not in its map, or that rank before it. These are likely to admit it, and it would then have to
    /// leave its own view again.
    fn first_view_time(&self) -> Instant {
        let alone = self.map.len() == 1 && (self.has_slow_peer || self.peers.values().any(|peer| peer.up));
        if alone || self.is_outranked() { self.form_until + self.admission_wait() } else { self.form_until }
    }

    /// Whether a connected node ranks before this one.
    fn is_outranked(&self) -> bool {
        let best = self.best_connected(&self.topology(), 1);
        best.first().is_some_and(|&best| *self.reports.roster().name(best) != self.me.name)
    }

    /// Returns the earliest time at which this node may lead. Among many nodes, small groups do not merge while a better node
    /// is likely to admit them all.
    fn earliest_lead(&self, settling: &Settling) -> Instant {
        match self.current {
            None => self.first_view_time(),
            Some(_)
                if self.is_large()
                    && self.stable
                    && self.is_only_growing()
                    && self.is_outranked()
                    && self.skipped.is_empty() =>
            {
                settling.started + self.admission_wait()
            }
            Some(_) => Instant::ZERO,
        }
    }

    /// Makes a promise durable. Everything that relies on it waits for the write.
    fn promise(&mut self, incarnation: Incarnation, out: Out<'_>) -> u64 {
        assert!(incarnation > self.promised, "a promise only rises (V2)");
        self.promised = incarnation;
        self.persist(out)
    }

    /// Writes the durable data, and returns the number of the write.
    pub fn persist(&mut self, out: Out<'_>) -> u64 {
        self.last_write += 1;
        let evictions = self.evictions.all();
        let (number, promised, cluster) = (self.last_write, self.promised, self.cluster);
        out.push(Effect::Persist { number, promised, evictions, cluster, features_used: self.features_used });
        self.last_write
    }

    /// Leaves the view, unless it was left before. From then on this member does not act on it (V3).
    pub(super) fn leave_view(&mut self, controller: Option<NodeName>, summary: String, out: Out<'_>) {
        if core::mem::replace(&mut self.in_view, false) {
            out.push(Effect::TransitionStarted { left: self.view_id(), controller, summary });
        }
        self.stable = false;
    }

    /// Handles the confirmation that a write is durable.
    pub fn on_persisted(&mut self, now: Now, number: u64, out: Out<'_>) {
        self.durable_write = self.durable_write.max(number);
        match &mut self.stage {
            Stage::Promising(following, write) if number >= *write => {
                let (following, controller) = (following.clone(), following.proposal.id.controller.clone());
                self.send_promise(&controller, following.proposal.id.clone(), out);
                self.stage = Stage::Promised(following);
            }
            Stage::Leading(lead) if matches!(lead.phase, Phase::Promising(write) if number >= write) => {
                lead.phase = Phase::Preparing;
                let proposal = lead.proposal.clone();
                self.send_proposal(&proposal, out);
                self.on_promise(now, &self.me.name.clone(), &proposal.id, self.view_id(), out);
            }
            _ => {}
        }
    }

    /// Installs a view. The node acts on this view from now on.
    pub(super) fn install(&mut self, now: Now, view: &Arc<ViewRecord>, out: Out<'_>) {
        assert!(view.contains(&self.me), "a node installs only views that contain it (V2)");
        assert!(
            self.current.as_ref().is_none_or(|current| current.id < view.id) && view.id.incarnation == self.promised,
            "views are installed in rising order, as promised (V2)"
        );
        self.current = Some(view.clone());
        self.in_view = true;
        self.stable = false;
        self.skipped.clear();
        self.peers.values_mut().for_each(|peer| peer.has_view = false);
        for member in &view.members {
            self.reports.intern(&member.identity.name);
        }
        self.overlay = Overlay::of_view(self.reports.roster(), view);
        self.history.insert(view.clone());
        out.push(Effect::View { view: view.clone(), installed: true });
        self.arm_batch(now, out);
    }

    fn become_stable(&mut self, now: Now, id: ViewId, install: Option<Duration>, out: Out<'_>) {
        self.pacing.stable_at = now.at;
        self.stable = true;
        self.stage = Stage::Idle;
        out.push(Effect::Stable { id, install });
    }
}
