//! The switch from one grant to the next. No member ever acts under both, and there is hardly a moment without quorum.
//! A *grant* gives quorum to one view under one epoch, and names its *primary*. To *act* is to report quorum.
//!
//! ```text
//!   primary of the next grant --Next--> each member: stop acting under earlier grants, and confirm that to all
//!   all members have confirmed, and the leases that they gave have expired --> the grant begins: its voters vote for it
//! ```
//!
//! Each member's confirmation is final and goes to all members, so the next grant also begins if its primary fails
//! meanwhile. If a member does not answer, the others wait until the leases that it gave have expired: its right
//! depends on the votes of a majority, and one of these voters has answered.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use super::{
    Quorum,
    effect::{Out, send},
    right::IssuedLeases,
    tally::majority_expiry,
};
use crate::{
    channel::shorten_for_drift,
    types::{
        Duration, Epoch, Grant, Identity, Instant, MAX_SMALL_CLUSTER, NodeId, NodeName, Now, ViewRecord, VoterSets,
    },
    wire::QuorumMessage,
};

/// Returns the longest time that a span on another node's clock can last on the local clock, which may run faster.
fn with_max_drift(span: Duration) -> Duration {
    span + span / 49
}

/// State of the switch to a grant that is about to begin, or has begun.
#[derive(Clone, Hash, Debug)]
pub struct Switch {
    grant: Grant,
    view: Arc<ViewRecord>,
    voter_sets: Arc<VoterSets>,
    /// Members that stopped acting under earlier grants. The two times say until when others may act on a member's
    /// leases and votes: first nodes outside the view, then members.
    ready: BTreeMap<NodeId, (Instant, Instant)>,
    /// Whether the primary has reported the switch as complete.
    is_complete: bool,
    /// No node acts under an earlier grant any more.
    has_started: bool,
}

impl Switch {
    /// The epoch of the grant.
    pub fn epoch(&self) -> Epoch {
        self.grant.epoch
    }

    /// Returns when the grant begins, if that is known.
    fn start_time(&self, now: Instant) -> Option<Instant> {
        if self.is_complete {
            return Some(now);
        }
        if self.ready.len() == self.view.members.len() {
            return self.ready.values().map(|(outside, _)| *outside).max();
        }
        // Quorum depends on a majority, so it is over when the leases and votes of any majority have expired. A late
        // member delays nothing.
        let expiry_of = |id: &NodeId| self.ready.get(id).map(|(outside, within)| *outside.max(within));
        majority_expiry(&self.voter_sets.sets, expiry_of)
    }

    /// Returns when the switch continues without an event.
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        if self.has_started { None } else { self.start_time(now) }
    }
}

impl Quorum {
    /// Stops acting under earlier grants in favour of the next grant, and notifies the other members.
    pub(super) fn begin_switch(
        &mut self,
        now: Now,
        grant: Grant,
        view: Arc<ViewRecord>,
        voter_sets: Arc<VoterSets>,
        out: Out<'_>,
    ) {
        // Other nodes may wait, by their own clocks, until the longest vote has expired, and then vote for the next
        // grant at once. So callers wait that long, plus one heartbeat.
        let timeout = with_max_drift(with_max_drift(self.max_vote_time())) + self.heartbeat;
        self.right.yield_to(now.at, grant.epoch, timeout);
        self.own_grant = self.own_grant.take().filter(|own| own.grant.epoch >= grant.epoch);
        let (is_complete, has_started, ready) = (false, false, BTreeMap::new());
        let switch = Switch { grant, view, voter_sets, ready, is_complete, has_started };
        let recipients: Vec<NodeName> = self.switch_recipients(&switch).map(|member| member.name.clone()).collect();
        self.switch = Some(switch);
        self.mark_ready(now, &self.me.clone(), self.issued_leases(now));
        for name in recipients {
            self.send_next(now, &name, out);
        }
    }

    /// Returns the members to notify that this node has switched: all members, or in larger clusters only the voters
    /// and the primary. The primary notifies the others.
    fn switch_recipients<'a>(&'a self, switch: &'a Switch) -> impl Iterator<Item = &'a Identity> {
        let notifies_all = switch.view.members.len() <= MAX_SMALL_CLUSTER || switch.grant.primary == self.me;
        let is_voter = |identity: &Identity| switch.voter_sets.sets.iter().any(|set| set.contains(&identity.id));
        let members =
            switch.view.members.iter().map(|member| &member.identity).filter(|identity| **identity != self.me);
        members.filter(move |identity| notifies_all || is_voter(identity) || **identity == switch.grant.primary)
    }

    fn issued_leases(&self, now: Now) -> IssuedLeases {
        let view = self.switch.as_ref().map(|switch| &switch.view);
        view.map(|view| self.right.issued(now.at, view, &self.departed)).unwrap_or_default()
    }

    fn send_next(&self, now: Now, peer: &NodeName, out: Out<'_>) {
        let Some(switch) = &self.switch else { return };
        let IssuedLeases { outside, within, expired_for } = self.issued_leases(now);
        let (grant, voter_sets) = (switch.grant.clone(), switch.voter_sets.clone());
        out.push(send(peer, QuorumMessage::Next { grant, voter_sets, outside, within, over: expired_for }));
    }

    /// Repeats `Next` to a peer whose link has come up, since earlier messages may be lost.
    pub(super) fn resend_next(&self, now: Now, peer: &Identity, out: Out<'_>) {
        if self.switch.as_ref().is_some_and(|switch| switch.view.contains(peer)) {
            self.send_next(now, &peer.name, out);
        }
    }

    fn mark_ready(&mut self, now: Now, member: &Identity, issued: IssuedLeases) {
        if let Some(switch) = self.switch.as_mut().filter(|switch| switch.view.contains(member)) {
            let ended = now.at - shorten_for_drift(issued.expired_for);
            let outside = if issued.outside.is_zero() { ended } else { now.at + with_max_drift(issued.outside) };
            let ends = (outside, now.at + with_max_drift(issued.within));
            switch.ready.entry(member.id).or_insert(ends);
        }
    }

    /// Handles `Next`: a member has permanently stopped acting under earlier grants, and asks this node to do the same.
    pub(super) fn on_next(
        &mut self,
        now: Now,
        from: &Identity,
        grant: Grant,
        voter_sets: Arc<VoterSets>,
        issued: IssuedLeases,
        out: Out<'_>,
    ) {
        let latest = self.switch.as_ref().map(Switch::epoch).unwrap_or_default().max(self.right.halted());
        if grant.epoch < latest || grant.epoch <= self.right.halted() {
            if grant.primary == *from {
                out.push(send(&from.name, QuorumMessage::Outdated { epoch: latest }));
            }
            return;
        }
        if self.switch.as_ref().is_none_or(|switch| switch.grant != grant) {
            let mut views = self.view.iter().chain(&self.previous_view);
            let Some(view) = views.find(|view| view.id == grant.view).cloned() else { return };
            if !view.contains(&self.me) {
                return;
            }
            self.begin_switch(now, grant, view, voter_sets, out);
        }
        self.mark_ready(now, from, issued);
    }

    /// Handles `Complete`: the primary of the next grant reports that the switch is complete.
    pub(super) fn on_complete(&mut self, from: &Identity, epoch: Epoch) {
        if let Some(switch) = &mut self.switch
            && switch.grant.epoch == epoch
            && switch.grant.primary == *from
        {
            switch.is_complete = true;
        }
    }

    /// Starts the next grant as soon as no member acts under an earlier one.
    pub(super) fn finish_switch(&mut self, now: Now, out: Out<'_>) {
        let Some(switch) = self.switch.as_mut().filter(|switch| !switch.has_started) else { return };
        if switch.start_time(now.at).is_none_or(|at| at > now.at) {
            return;
        }
        switch.has_started = true;
        let Switch { grant, view, voter_sets, ready, .. } = switch.clone();
        let ended = ready.values().map(|(outside, _)| *outside).max().filter(|_| ready.len() == view.members.len());
        let is_large_cluster = view.members.len() > MAX_SMALL_CLUSTER;
        if is_large_cluster && grant.primary == self.me {
            let is_voter = |identity: &&Identity| voter_sets.sets.iter().any(|set| set.contains(&identity.id));
            let epoch = grant.epoch;
            out.extend(
                self.other_members().filter(is_voter).map(|voter| send(&voter.name, QuorumMessage::Complete { epoch })),
            );
        }
        self.votes.update_voter_sets(grant.epoch, &voter_sets);
        let current_view = self.view.clone().unwrap_or_else(|| view.clone());
        self.right.adopt_grant(&grant, &view, &current_view);
        if grant.primary == self.me && self.right.grant() == Some(&grant) {
            self.begin_own_grant(grant, ended.unwrap_or(now.at));
        }
    }
}
