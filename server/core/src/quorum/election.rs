//! Election of the leader of the log: the controller of the view, if it votes. Other voters campaign only if that
//! fails.
//!
//! The library never starts an election by itself. In a stable view with a majority of the voters and without a leader,
//! the voters campaign in the order of their rank, at intervals. The last leader campaigns at once, because the others
//! may not know that it has stepped down. A leader that does not rank first hands over the lead.
//!
//! The leader obtains *grants*: each gives quorum to one view. If the cluster is a site, the leader also runs its
//! *seat*, the node that represents the site in a cluster of sites.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    Quorum,
    consensus::Order,
    effect::{Effect, Out, send},
    electorate::ReportOf,
    tally::has_majority,
};
use crate::{
    types::{Candidacy, Duration, Identity, Instant, NodeId, NodeName, Now, SeatAbility, ViewRecord},
    wire::QuorumMessage,
};

/// Interval between the campaigns of two voters, in heartbeats.
const STAGGER_BEATS: u32 = 4;
/// Longest pause between two attempts to be elected, in heartbeats.
const MAX_BACKOFF_BEATS: u32 = 16;
/// Time for which a view may be without a grant of its own, in heartbeats, before the reported leader is doubted.
const LEADER_TIMEOUT_BEATS: u32 = 20;
/// Timeout of a hand-over, in heartbeats. After it the leader continues to lead.
const HANDOVER_TIMEOUT_BEATS: u32 = 5;
/// Pause between two hand-overs of a leader whose disk has a fault, in heartbeats.
const HANDOVER_PAUSE_BEATS: u32 = 20;

/// The election in the present view.
#[derive(Clone, Hash, Debug, Default)]
pub struct Election {
    /// Time since which there has been no leader among the members.
    leaderless_since: Option<Instant>,
    /// The successor, and the deadline of the hand-over; this node if it keeps the lead. Only a disk fault or a departure
    /// sets it twice in a view.
    handover: Option<(NodeName, Instant)>,
    /// Members that gave up the lead in this view.
    resigned: BTreeSet<NodeName>,
    /// The last known leader, with its term.
    last_leader: Option<(u64, Identity)>,
    /// Earliest time of this node's next campaign, and the pause after that.
    next_campaign: Option<(Instant, Duration)>,
}

impl Election {
    /// Resets the election for a new view. Keeps only the last known leader, and whether this node is about to leave.
    pub fn on_view(&mut self, me: &NodeName) {
        let resigned = self.resigned.take(me).into_iter().collect();
        *self = Self { last_leader: self.last_leader.take(), resigned, ..Self::default() };
    }

    /// Whether a member still leads in a term. A member that has restarted since then does not.
    fn still_leads(&mut self, term: u64, member: &Identity) -> bool {
        if self.last_leader.as_ref().is_none_or(|(known_term, leader)| *known_term != term || leader.id != member.id) {
            self.last_leader = Some((term, member.clone()));
        }
        self.last_leader.as_ref().is_some_and(|(_, leader)| leader == member)
    }

    /// Whether a member was the leader of a term.
    fn has_led(&self, term: u64, member: &Identity) -> bool {
        self.last_leader.as_ref().is_some_and(|(known_term, leader)| *known_term == term && leader == member)
    }

    /// Records that a member gives up the lead in this view.
    pub fn on_resigned(&mut self, name: &NodeName) {
        self.resigned.insert(name.clone());
    }

    /// Members that gave up the lead in this view, since they are about to leave.
    pub fn resigned(&self) -> &BTreeSet<NodeName> {
        &self.resigned
    }

    /// Whether the lead is being handed over. If no member can take it, a departing leader continues, since its vote
    /// can only be handed over under a grant of the present view.
    pub fn is_handing_over(&self, now: Now, view: &ViewRecord, me: &Identity) -> bool {
        let is_pending = |(to, until): &(NodeName, Instant)| *until > now.at && view.member(to).is_some();
        let should_hand_over =
            view.id.controller != me.name || self.resigned.contains(&me.name) || self.handover.is_some();
        should_hand_over && self.handover.as_ref().is_none_or(is_pending)
    }
}

fn seat_of(member: &Identity, report_of: ReportOf<'_>) -> SeatAbility {
    report_of(&member.name).map(|report| report.profile.seat).unwrap_or_default()
}

fn has_disk_fault(member: &Identity, report_of: ReportOf<'_>) -> bool {
    report_of(&member.name).is_some_and(|report| report.has_disk_fault)
}

impl Quorum {
    /// The voters of the view in the order in which they are to lead. In a site, those that can hold its seat come first.
    /// Among equals, those with a full or stalled disk come last.
    fn leader_order(&self, report_of: ReportOf<'_>) -> Vec<&Identity> {
        // A former voter's own log may still list it as a voter, so use the newest known voters.
        let mut order = self.present_voters();
        let has_seat = order.iter().any(|identity| matches!(seat_of(identity, report_of), SeatAbility::Able(_)));
        let sort_key = |identity: &&Identity| {
            let witness =
                report_of(&identity.name).is_some_and(|report| report.profile.candidacy == Candidacy::Witness);
            let loses_seat = has_seat && seat_of(identity, report_of).is_unable();
            (self.election.resigned.contains(&identity.name), loses_seat, witness, has_disk_fault(identity, report_of))
        };
        order.sort_by_key(sort_key);
        order
    }

    /// Campaigns or hands over the lead, when it is this node's turn.
    pub(super) fn elect(&mut self, now: Now, report_of: ReportOf<'_>, out: Out<'_>) {
        let (Some(view), Some(stable)) = (self.view.clone(), self.stable_since) else { return };
        let order = self.leader_order(report_of);
        let first = order.first().map(|identity| (*identity).clone());
        let position = order.iter().position(|identity| **identity == self.me);
        let leader =
            order.iter().find(|identity| self.state.leader == Some(identity.id)).map(|leader| (*leader).clone());
        if self.state.leading {
            (self.election.leaderless_since, self.election.next_campaign) = (None, None);
            self.election.last_leader = Some((self.state.term, self.me.clone()));
            let gains_seat = |first: &Identity| {
                seat_of(&self.me, report_of).is_unable() && matches!(seat_of(first, report_of), SeatAbility::Able(_))
            };
            let gains_disk = has_disk_fault(&self.me, report_of)
                && first.as_ref().is_some_and(|first| !has_disk_fault(first, report_of));
            if gains_disk {
                self.election.handover.take_if(|(_, end)| *end + self.heartbeat * HANDOVER_PAUSE_BEATS <= now.at);
            }
            let should_lead = |first: &Identity| {
                view.id.controller == first.name || self.is_resigned() || gains_seat(first) || gains_disk
            };
            return self.hand_over(now, first.filter(|first| *first != self.me && should_lead(first)), out);
        }
        let has_grant = self.right.grant().is_some_and(|grant| grant.view == view.id);
        let is_timed_out = !has_grant && now.at.since(stable) > self.heartbeat * LEADER_TIMEOUT_BEATS;
        let is_present = |id: &NodeId| order.iter().any(|identity| identity.id == *id);
        let can_win = !self.leaving && has_majority(&self.state.configs(), is_present) && self.may_elect(report_of);
        let has_live_leader = leader.is_some_and(|leader| self.election.still_leads(self.state.term, &leader));
        if has_live_leader && !is_timed_out {
            (self.election.leaderless_since, self.election.next_campaign) = (None, None);
            return;
        }
        let leaderless_since = *self.election.leaderless_since.get_or_insert(now.at);
        let Some(position) = position.filter(|_| can_win) else { return };
        let (next_campaign, backoff) = self.election.next_campaign.unwrap_or((now.at, self.heartbeat));
        let was_leader = self.election.has_led(self.state.term, &self.me) && !self.is_resigned();
        let wait = if was_leader { Duration::ZERO } else { self.heartbeat * STAGGER_BEATS * position as u32 };
        if now.at.since(leaderless_since) >= wait && next_campaign <= now.at {
            // An attempt ends those under way, of this node and of others. On a busy machine one attempt takes longer
            // than a heartbeat, so the pauses grow, and the first choice has the shortest.
            self.election.next_campaign =
                Some((now.at + backoff * (position as u32 + 1), (backoff * 2).min(self.heartbeat * MAX_BACKOFF_BEATS)));
            out.push(Effect::Consensus(Order::Campaign));
        }
    }

    /// Hands the lead over to `first`, unless the hand-over of this view is set. Without `first`, this node keeps the lead.
    fn hand_over(&mut self, now: Now, first: Option<Identity>, out: Out<'_>) {
        let Some(first) = first else {
            // The best-ranked leader continues at once.
            self.election.handover.get_or_insert((self.me.name.clone(), now.at));
            return;
        };
        if self.election.handover.is_none() {
            self.election.handover = Some((first.name, now.at + self.heartbeat * HANDOVER_TIMEOUT_BEATS));
            out.push(Effect::Consensus(Order::Transfer { to: first.id }));
        }
    }

    fn is_resigned(&self) -> bool {
        self.election.resigned.contains(&self.me.name)
    }

    /// Notifies all members if this node is about to leave.
    pub(super) fn announce_resignation(&self, out: Out<'_>) {
        if self.is_resigned() {
            out.extend(self.other_members().map(|peer| send(&peer.name, QuorumMessage::Resigned)));
        }
    }

    /// Announces that this node is about to leave. Other nodes take over its lead and its vote, and its grant ends when
    /// the next grant begins.
    pub fn resign(&mut self, now: Now, report_of: ReportOf<'_>, out: Out<'_>) {
        self.election.on_resigned(&self.me.name.clone());
        self.announce_resignation(out);
        self.grant_attempt = None;
        self.election.handover = None;
        self.elect(now, report_of, out);
        self.reconcile(now, out);
    }

    /// Whether nothing depends on this node any more: it does not lead, no other node must take over its vote, and no
    /// lease needs the vote.
    #[must_use]
    pub fn can_leave(&self, now: Now, report_of: ReportOf<'_>, has_recent_quorum: bool) -> bool {
        let must_keep_voting =
            has_recent_quorum && self.awaits_voter_change(now, report_of) || self.supports_old_leases(now);
        !self.state.leading && self.own_grant.is_none() && !must_keep_voting
    }

    /// Whether quorum would end if this node left now, but not if it waited for the new voters.
    #[must_use]
    pub fn is_vote_needed(&self, now: Now, report_of: ReportOf<'_>) -> bool {
        let others: BTreeSet<NodeId> = self.other_members().map(|peer| peer.id).collect();
        let needs_replacement =
            self.awaits_voter_change(now, report_of) && !has_majority(&self.state.configs(), |id| others.contains(id));
        needs_replacement || self.supports_old_leases(now)
    }

    /// Whether leases would end without this node although it is no longer a voter. Leases also need the old voters
    /// until all nodes use the new set.
    fn supports_old_leases(&self, now: Now) -> bool {
        let Some(grant) = self.right.grant().filter(|_| !self.known_voters.contains(self.me.id)) else { return false };
        let with_own_vote = self.votes.majority_until(grant.epoch, Some(self.me.id));
        with_own_vote > now.at && self.votes.others_majority_until(grant.epoch) <= now.at
    }

    /// Whether this node votes, and the other members are about to change the voters.
    fn awaits_voter_change(&self, now: Now, report_of: ReportOf<'_>) -> bool {
        if self.view.is_none() || !self.known_voters.contains(self.me.id) {
            return false;
        }
        let wanted = self.wanted_voters(now, &self.known_voters.list, report_of);
        !wanted.is_empty() && wanted != self.known_voters.list
    }

    /// Whether the voters are changing, or this node is about to become a voter. A non-voter does not know the
    /// operators' choice of voters, so it waits only for as long after `since` as the primary needs to ask for its
    /// support.
    #[must_use]
    pub fn awaits_vote(&self, now: Now, since: Instant, report_of: ReportOf<'_>) -> bool {
        if self.is_changing_voters() || self.is_voter() {
            return self.is_changing_voters();
        }
        let is_requested = self.right.grant().is_some_and(|grant| grant.epoch == self.requested_support);
        let wanted = self.wanted_voters(now, &self.known_voters.list, report_of);
        let is_wanted = wanted.iter().any(|voter| voter.id == self.me.id);
        is_wanted && (is_requested || now.at.since(since) < self.handover_timeout())
    }

    /// Whether quorum still depends on this node alone, although other members are to vote.
    #[must_use]
    pub fn awaits_copies(&self, now: Now, report_of: ReportOf<'_>) -> bool {
        self.lease_voter_sets().is_some_and(|sets| sets.iter().any(|set| set.iter().eq([&self.me.id])))
            && self.wanted_voters(now, &self.known_voters.list, report_of).len() > 1
    }

    /// Returns the members that have announced their departure.
    #[must_use]
    pub fn resigned(&self) -> &BTreeSet<NodeName> {
        self.election.resigned()
    }

    /// Returns how long a departing node tries to hand over. Other nodes first take over the vote, which takes as long
    /// as the longest vote is valid, and then the lead.
    #[must_use]
    pub fn handover_timeout(&self) -> Duration {
        self.max_vote_time() + self.heartbeat * HANDOVER_TIMEOUT_BEATS * 3
    }
}
