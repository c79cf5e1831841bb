//! Obtains a new *grant*: a log entry that gives quorum to one view under a higher epoch, and names its proposer as the
//! *primary*. The leader of the log has the grant recorded, checks that all members answer and that nobody outside the
//! view can act under an earlier grant, and then lets all members switch (`switch`). Until then the members keep quorum
//! under the earlier grant.
//!
//! ```text
//!   leads, view stable --propose--> Recording --granted: its epoch--> Polling --all answer, no outsider acts--> Switching
//!      ^--- a heartbeat --- Backoff <--- a node knows of a higher epoch --------------------------------------------+
//!   any: another view, the lead is lost --> none        OwnGrant: its lease expired, or a switch began --> none
//! ```

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{
    Quorum,
    consensus::Order,
    effect::{Effect, Out, send},
    status::NoQuorumReason,
};
use crate::{
    database::{Applied, Change, ChangeKind},
    types::{ClusterUid, Duration, Epoch, Grant, Instant, NodeName, Now, ViewId, ViewRecord, VoterSets},
    wire::QuorumMessage,
};

/// Time for which a member without an answer may delay the next grant, in heartbeats. A failed member has left the
/// view by then.
const POLL_TIMEOUT_BEATS: u32 = 20;
/// Timeout of a switch, in heartbeats. After it another grant is requested.
const SWITCH_TIMEOUT_BEATS: u32 = 20;
/// Time for the last members to return after an outage. A grant without them would end their sessions and services.
const REGROUP_TIMEOUT: Duration = Duration::from_millis(600);

/// The grant whose primary this node is.
#[derive(Clone, Hash, Debug)]
pub struct OwnGrant {
    pub grant: Grant,
    /// Whether a majority has supported the grant, which puts it in force.
    pub in_force: bool,
    /// Whether a member knows of a higher epoch, so that a new grant with a still higher epoch is needed.
    pub is_outdated: bool,
    /// Time since which no node outside the grant's view could act.
    pub exclusive_since: Instant,
}

/// An attempt of this node to obtain a grant.
#[derive(Clone, Hash, Debug)]
pub struct GrantAttempt {
    view: ViewId,
    stage: Stage,
}

#[derive(Clone, Hash, Debug)]
enum Stage {
    /// The attempt failed. The next attempt does not start before this time.
    Backoff(Instant),
    /// The proposal with this number is writing the grant to the log.
    Recording(u64),
    /// The members report how long nodes outside the view may act on their leases and votes.
    Polling(LeasePoll),
    /// All members were asked to switch to this epoch, at this time.
    Switching(Epoch, Instant),
}

#[derive(Clone, Hash, Debug)]
struct LeasePoll {
    epoch: Epoch,
    since: Instant,
    /// Members without an answer.
    missing: BTreeSet<NodeName>,
    /// Arrival time of the last answer.
    last_response: Instant,
    /// Time until which a node outside the view may act.
    outside_until: Instant,
}

impl LeasePoll {
    /// Whether all members answer while no node outside can act, or a member has had enough time to answer.
    fn is_complete(&self, now: Instant, timeout: Duration) -> bool {
        let all_answered = self.missing.is_empty() && self.outside_until <= self.last_response;
        all_answered || self.outside_until <= now && !self.missing.is_empty() && now.since(self.since) > timeout
    }
}

impl GrantAttempt {
    /// Returns when the attempt continues without an event.
    pub fn due(&self) -> Option<Instant> {
        match &self.stage {
            Stage::Backoff(until) => Some(*until),
            Stage::Polling(poll) => Some(poll.outside_until),
            Stage::Recording(_) | Stage::Switching(..) => None,
        }
    }
}

impl Quorum {
    /// Ends this node's own grant if its lease has expired. The node is then no longer the primary.
    pub(super) fn expire_own_grant(&mut self, now: Now) {
        let is_expired = |own: &OwnGrant| own.in_force && self.right.current(now.at).is_none();
        if self.own_grant.as_ref().is_some_and(is_expired) {
            self.end_own_grant();
        }
    }

    /// Ends this node's own grant. The node is no longer the primary, and stops acting under the grant.
    pub(super) fn end_own_grant(&mut self) {
        if let Some(own) = self.own_grant.take() {
            self.right.halt(own.grant.epoch);
        }
    }

    /// Prepares the wait for returning members, before another view replaces the current one: a minority view starts
    /// the wait, and a view with the grant sets the number of members to wait for.
    pub(super) fn record_outage(&mut self, now: Now) {
        let Some(view) = &self.view else { return };
        // A grant for a minority can get into the log, but never into force, so check for a minority first.
        if self.regrouping.0 > 0 && matches!(self.check_voter_majority(view), NoQuorumReason::Minority { .. }) {
            self.regrouping.1 = now.at + REGROUP_TIMEOUT;
        } else if self.right.grant().is_some_and(|grant| grant.view == view.id) {
            self.regrouping.0 = view.members.len();
        }
    }

    /// Tries to obtain a grant for the current view, if this node leads the log.
    pub(super) fn seek_grant(&mut self, now: Now, out: Out<'_>) {
        let Some(view) = self.stable_since.and_then(|_| self.view.clone()).filter(|_| !self.leaving) else { return };
        if !self.state.leading {
            self.grant_attempt = None;
            return;
        }
        let is_current = |own: &OwnGrant| own.grant.view == view.id && !own.is_outdated;
        if self.own_grant.as_ref().is_some_and(is_current) || self.election.is_handing_over(now, &view, &self.me) {
            return;
        }
        if view.members.len() < self.regrouping.0 && now.at < self.regrouping.1 {
            return;
        }
        match self.grant_attempt.take().filter(|attempt| attempt.view == view.id) {
            Some(attempt) => self.advance_attempt(now, &view, attempt, out),
            None => self.propose_grant(now, &view, out),
        }
    }

    fn advance_attempt(&mut self, now: Now, view: &Arc<ViewRecord>, attempt: GrantAttempt, out: Out<'_>) {
        match &attempt.stage {
            Stage::Backoff(until) if *until <= now.at => self.propose_grant(now, view, out),
            Stage::Switching(_, since) if now.at.since(*since) > self.heartbeat * SWITCH_TIMEOUT_BEATS => {
                self.propose_grant(now, view, out)
            }
            Stage::Polling(poll) if poll.is_complete(now.at, self.heartbeat * POLL_TIMEOUT_BEATS) => {
                let grant = Grant { epoch: poll.epoch, view: view.id.clone(), primary: self.me.clone() };
                self.grant_attempt = Some(GrantAttempt { stage: Stage::Switching(poll.epoch, now.at), ..attempt });
                let sets = self.electorate.configs(&self.state);
                let voter_sets = Arc::new(VoterSets { number: 1, index: self.state.voters_index, sets });
                self.begin_switch(now, grant, view.clone(), voter_sets, out);
            }
            Stage::Polling(poll) if poll.outside_until <= now.at && poll.missing.is_empty() => {
                // Nodes outside could act until now, so check again that all members still answer.
                let epoch = poll.epoch;
                self.start_poll(now, view, epoch, out);
            }
            _ => self.grant_attempt = Some(attempt),
        }
    }

    fn propose_grant(&mut self, now: Now, view: &Arc<ViewRecord>, out: Out<'_>) {
        let number = self.next_number();
        let views: Vec<_> = self.unrecorded_views.values().cloned().collect();
        self.grant_attempt = Some(GrantAttempt { view: view.id.clone(), stage: Stage::Recording(number) });
        self.recorded.on_proposal(number, view);
        let kind = ChangeKind::Grant { view: view.id.clone(), primary: self.me.clone(), views };
        let change = Change { wall: now.wall, kind };
        out.push(Effect::Consensus(Order::Propose { number, change }));
    }

    /// Handles the result of a proposal.
    pub(super) fn on_proposal_done(&mut self, now: Now, number: u64, applied: Option<Applied>, out: Out<'_>) {
        self.recorded.on_done(number, applied.as_ref());
        if self.electorate.on_done(now.at, number) || self.on_recorded(now, number, applied.as_ref()) {
            return;
        }
        let Some(attempt) =
            self.grant_attempt.as_mut().filter(|attempt| matches!(attempt.stage, Stage::Recording(n) if n == number))
        else {
            return;
        };
        let Some(Applied::Granted { epoch }) = applied else {
            attempt.stage = Stage::Backoff(now.at + self.heartbeat);
            return;
        };
        self.unrecorded_views.clear();
        if let Some(view) = self.view.clone() {
            self.start_poll(now, &view, epoch, out);
        }
    }

    /// Asks all members how long nodes outside the view may act on their leases and votes.
    fn start_poll(&mut self, now: Now, view: &Arc<ViewRecord>, epoch: Epoch, out: Out<'_>) {
        let missing: BTreeSet<NodeName> = self.other_members().map(|peer| peer.name.clone()).collect();
        out.extend(missing.iter().map(|name| send(name, QuorumMessage::GetLeaseTime { view: view.id.clone() })));
        let until = now.at + self.right.issued(now.at, view, &self.departed).outside;
        let poll = LeasePoll { epoch, since: now.at, missing, last_response: now.at, outside_until: until };
        self.grant_attempt = Some(GrantAttempt { view: view.id.clone(), stage: Stage::Polling(poll) });
    }

    pub(super) fn on_poll_request(&mut self, now: Now, from: &NodeName, view: ViewId, out: Out<'_>) {
        if let Some(known) = self.view.as_ref().filter(|known| known.id == view) {
            let remaining = self.right.issued(now.at, known, &self.departed).outside;
            out.push(send(from, QuorumMessage::LeaseTime { view, left: remaining }));
        }
    }

    pub(super) fn on_poll_response(&mut self, now: Now, from: &NodeName, view: &ViewId, remaining: Duration) {
        if let Some(GrantAttempt { view: known, stage: Stage::Polling(poll) }) = &mut self.grant_attempt
            && known == view
            && poll.missing.remove(from)
        {
            // This node's clock may be faster than the other's, so add the maximum drift.
            poll.outside_until = poll.outside_until.max(now.at + remaining + remaining / 49);
            poll.last_response = now.at;
        }
    }

    /// Repeats the request to members without an answer, since it may be lost.
    pub(super) fn resend_poll(&self, out: Out<'_>) {
        if let Some(GrantAttempt { view, stage: Stage::Polling(poll) }) = &self.grant_attempt {
            out.extend(poll.missing.iter().map(|name| send(name, QuorumMessage::GetLeaseTime { view: view.clone() })));
        }
    }

    /// Handles a member that no longer acts under grants up to this epoch. This node then needs a higher epoch.
    pub(super) fn on_outdated(&mut self, now: Now, epoch: Epoch) {
        if let Some(GrantAttempt { stage: stage @ Stage::Switching(..), .. }) = &mut self.grant_attempt
            && matches!(stage, Stage::Switching(own, _) if *own <= epoch)
        {
            *stage = Stage::Backoff(now.at + self.heartbeat);
        }
        if let Some(own) = &mut self.own_grant {
            own.is_outdated |= own.grant.epoch <= epoch;
        }
    }

    /// Starts this node's own grant.
    pub(super) fn begin_own_grant(&mut self, grant: Grant, exclusive_since: Instant) {
        self.grant_attempt = None;
        // A site's seat that has moved to another machine may continue a grant from before a restore: replace that.
        let is_outdated = grant.epoch < self.rules.least_epoch;
        self.own_grant = Some(OwnGrant { grant, in_force: false, is_outdated, exclusive_since });
    }

    /// Announces this node's own grant to all members as soon as a majority supports it.
    pub(super) fn announce_grant(&mut self, now: Now, out: Out<'_>) {
        let (Some(own), Some(cluster)) = (&mut self.own_grant, self.cluster) else { return };
        if own.in_force || self.right.current(now.at).is_none() {
            return;
        }
        own.in_force = true;
        // A primary gives its grant up before an outage changes the view, so note the number of members now.
        self.regrouping.0 = self.view.as_ref().map_or(0, |view| view.members.len());
        let grant = own.grant.clone();
        self.departed.clear();
        out.extend(
            self.other_members().map(|peer| send(&peer.name, QuorumMessage::Granted { grant: grant.clone(), cluster })),
        );
    }

    /// Handles the primary's announcement that its grant is in force.
    pub(super) fn on_granted(&mut self, grant: &Grant, cluster: ClusterUid, out: Out<'_>) {
        let views = [&self.view, &self.previous_view].into_iter().flatten();
        let view = views.into_iter().find(|view| view.id == grant.view && view.contains(&grant.primary)).cloned();
        let (Some(view), Some(current)) = (view, self.view.clone()) else { return };
        if self.cluster.is_none() {
            self.adopt(cluster, out);
            if self.state.cluster.is_some_and(|known| known != cluster) {
                out.push(Effect::Consensus(Order::DeleteLog));
            }
        }
        if self.cluster == Some(cluster) && !self.leaving && view.contains(&self.me) {
            self.right.adopt_grant(grant, &view, &current);
            self.unrecorded_views.clear();
            self.departed.clear();
        }
    }
}
