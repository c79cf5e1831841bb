//! Quorum: the right of one view to write to shared data, as a lease under an epoch that rises with each grant.
//!
//! ```text
//!   views, stable, leases and votes, messages  -->  Quorum  -->  granted, lost
//!   applied log entries, leader changes        -->          -->  orders to consensus, leases and votes for heartbeats
//! ```
//!
//! A *grant* gives quorum to one view, and names one member as its *primary*.
//!
//! *The log*, kept by a library (`consensus`), numbers the grants: each grant is an entry, so epochs rise and are
//! durable (Q2). *Leases* ensure that two views never have quorum at once (Q1), that the losing side knows first (Q3),
//! and that members that stay together never lose quorum (Q4). Each voter votes for the current grant in every
//! heartbeat, and each node that receives the votes of a majority has quorum (`votes`). Other members take their lease
//! from such a node, and this lease is never longer than its source (`right`). Leases do not depend on the timers of
//! the library.
//!
//! A new grant takes three steps: its entry is committed, nobody outside the view can act under an earlier grant any
//! more (`grant_attempt`), and all members switch at once (`switch`).

mod bootstrap;
pub mod connectivity;
pub mod consensus;
mod copy;
mod effect;
mod election;
mod electorate;
mod explain;
mod grant_attempt;
mod lease_length;
mod recorded;
mod requests;
mod right;
mod rules;
mod status;
mod summary;
mod switch;
pub mod tally;
mod votes;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

pub use bootstrap::NotRefounded;
pub use effect::{DeliveryError, Effect};
pub use electorate::{Candidate, ReportOf};
pub use explain::{Advice, Explanation, explain};
pub use recorded::RecordedGrants;
pub use status::{NoQuorumReason, QuorumStatus};
pub use summary::QuorumSummary;
pub(crate) use tally::majority;

use crate::{
    channel::{LeaseVote, Leases},
    database::Rules,
    settings::{Forming, Settings},
    types::{
        Candidacy, CauseKind, ClusterUid, Duration, Epoch, Identity, Instant, LARGE_CLUSTER_SLOWDOWN, NodeId, NodeName,
        Now, Profile, Suffrage, ViewId, ViewRecord, Voter, VoterSets,
    },
    wire::{Payload, QuorumMessage},
};
use bootstrap::ClusterMove;
use consensus::{Fact, Order, State};
use effect::{Out, send};
use election::Election;
use electorate::{Electorate, KnownVoters};
use grant_attempt::{GrantAttempt, OwnGrant};
use requests::Requests;
use right::{IssuedLeases, Right};
use switch::Switch;
use votes::Votes;

/// Maximum number of views that wait to be recorded with the next grant.
const MAX_UNRECORDED_VIEWS: usize = 64;

/// The quorum layer of a node.
#[derive(Clone, Hash, Debug)]
pub struct Quorum {
    me: Identity,
    lease: Duration,
    /// The lease in a large cluster.
    long_lease: Duration,
    /// The longest extension of a vote by a round trip.
    slack: Duration,
    allows_long_votes: bool,
    heartbeat: Duration,
    profile: Arc<Profile>,
    forming: Forming,
    /// The cluster this node has become part of.
    cluster: Option<ClusterUid>,

    view: Option<Arc<ViewRecord>>,
    /// The view before the present one.
    previous_view: Option<Arc<ViewRecord>>,
    /// Since when every member has the view.
    stable_since: Option<Instant>,
    leaving: bool,
    /// Nodes that left a view on purpose since the current grant began. They do not act any more.
    departed: BTreeSet<NodeName>,
    /// Views that no grant has recorded.
    unrecorded_views: BTreeMap<ViewId, Arc<ViewRecord>>,

    state: State,
    /// The cluster-wide rules, as applied on this node.
    rules: Rules,
    /// The number of the pending proposal that records data in the database, and the epoch to which a fencing record is
    /// bound.
    pending_record: Option<(u64, Option<Epoch>)>,
    /// Set while an operator replaces the cluster.
    refounding: Option<ClusterMove>,
    /// The newest voters that this node knows, from its own log or from others.
    known_voters: KnownVoters,
    /// Index of the voters in this node's log when it learned that it is no longer a voter; 0 if it never has.
    outdated_voters_index: u64,
    suffrage: Suffrage,
    /// Numbers for requests to consensus.
    last_number: u64,

    right: Right,
    votes: Votes,
    /// The grant that this node was asked to support, although leases do not depend on this node.
    requested_support: Epoch,
    own_grant: Option<OwnGrant>,
    grant_attempt: Option<GrantAttempt>,
    recorded: RecordedGrants,
    /// The number of members under the last grant (0: none yet), and until when a smaller view waits for them.
    regrouping: (usize, Instant),
    switch: Option<Switch>,
    /// Whether the future voters hold the coordination log.
    is_log_replicated: bool,
    election: Election,
    electorate: Electorate,
    requests: Requests,

    /// The last requested leases, links and timer.
    leases: Leases,
    priority_links: BTreeSet<NodeName>,
    timer_deadline: Option<Instant>,
}

impl Quorum {
    /// Creates the layer. `cluster` is the cluster that the node has joined before, if any.
    pub fn new(settings: &Settings, cluster: Option<ClusterUid>) -> Self {
        Self {
            me: settings.identity.clone(),
            lease: settings.lease,
            long_lease: settings.lease * if settings.seat.is_none() { LARGE_CLUSTER_SLOWDOWN } else { 1 },
            slack: settings.slack,
            allows_long_votes: false,
            heartbeat: settings.heartbeat,
            profile: settings.profile.clone(),
            forming: settings.forming,
            cluster,
            view: None,
            previous_view: None,
            stable_since: None,
            leaving: false,
            departed: BTreeSet::new(),
            unrecorded_views: BTreeMap::new(),
            state: State::default(),
            rules: Rules::default(),
            pending_record: None,
            refounding: None,
            known_voters: KnownVoters::default(),
            outdated_voters_index: 0,
            suffrage: Suffrage::default(),
            last_number: settings.first_number(),
            right: Right::default(),
            votes: Votes::default(),
            requested_support: Epoch::default(),
            own_grant: None,
            grant_attempt: None,
            recorded: RecordedGrants::default(),
            regrouping: (0, Instant::ZERO),
            switch: None,
            is_log_replicated: false,
            election: Election::default(),
            electorate: Electorate::new(settings.voter_grace),
            requests: Requests::default(),
            leases: Leases::default(),
            priority_links: BTreeSet::new(),
            timer_deadline: None,
        }
    }

    /// Returns the latest grant under which this node never acts again.
    pub fn halted_epoch(&self) -> Epoch {
        self.right.halted()
    }

    /// Restores the promise not to act again under grants up to `halted`, for a site's seat that has moved here.
    pub fn resume(&mut self, halted: Epoch) {
        self.right.halt(halted);
    }

    /// Handles a view that was installed here, or learned from another node.
    pub fn on_view(&mut self, now: Now, view: &Arc<ViewRecord>, is_installed: bool, out: Out<'_>) {
        self.electorate.on_view(view);
        self.unrecorded_views.insert(view.id.clone(), view.clone());
        if self.unrecorded_views.len() > MAX_UNRECORDED_VIEWS {
            self.unrecorded_views.pop_first();
        }
        if !is_installed {
            return;
        }
        let departures = view.causes.iter().filter(|cause| cause.kind == CauseKind::Left);
        self.departed.extend(departures.map(|cause| cause.name.clone()));
        self.record_outage(now);
        self.previous_view = self.view.replace(view.clone());
        self.stable_since = None;
        self.grant_attempt = None;
        self.right.on_view(view);
        // The next grant must not depend on voters chosen before this view.
        self.electorate.abandon(now.at);
        self.election.on_view(&self.me.name);
        self.reconcile(now, out);
    }

    /// Handles a view that every member has installed.
    pub fn on_stable(&mut self, now: Now, id: &ViewId, out: Out<'_>) {
        if self.view.as_ref().is_some_and(|view| view.id == *id) {
            self.stable_since = Some(now.at);
            // Requests to new members were dropped while they were outside. Fail them now, not at their timeout (Q5).
            let is_new = |peer: &&Identity| self.previous_view.as_ref().is_some_and(|earlier| !earlier.contains(peer));
            out.extend(
                self.other_members().filter(is_new).map(|peer| Effect::Consensus(Order::Unreachable { peer: peer.id })),
            );
            if self.state.leading {
                // New members may have missed a change of voters, so send the voters again.
                self.broadcast_voters(out);
            }
            self.announce_resignation(out);
            self.reconcile(now, out);
        }
    }

    /// Handles the start of a transition, in which this node has left its view.
    pub fn on_transition(&mut self, now: Now, out: Out<'_>) {
        self.stable_since = None;
        self.reconcile(now, out);
    }

    /// Stops acting, because the node leaves the cluster.
    pub fn on_leave(&mut self, now: Now, out: Out<'_>) {
        self.leaving = true;
        self.right.leave();
        self.grant_attempt = None;
        self.reconcile(now, out);
    }

    /// Handles a link that came up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, now: Now, peer: &Identity, out: Out<'_>) {
        if let (Some(grant), Some(cluster)) = (self.right.grant(), self.cluster)
            && self.is_member(peer)
        {
            out.push(send(&peer.name, QuorumMessage::Granted { grant: grant.clone(), cluster }));
        }
        if !self.known_voters.list.is_empty() {
            let KnownVoters { index, list: voters } = self.known_voters.clone();
            out.push(send(&peer.name, QuorumMessage::Voters { index, voters }));
        }
        self.resend_next(now, peer, out);
        self.reconcile(now, out);
    }

    /// Handles the loss of a link.
    pub fn on_link_down(&mut self, now: Now, peer: &Identity, out: Out<'_>) {
        out.push(Effect::Consensus(Order::Unreachable { peer: peer.id }));
        self.requests.on_link_down(&peer.name, out);
        self.reconcile(now, out);
    }

    /// Handles a request that could not be sent.
    pub fn on_unsent(&mut self, number: u64, out: Out<'_>) {
        self.requests.on_unsent(number, out);
    }

    /// Does the periodic work, once per heartbeat.
    pub fn on_timer(&mut self, now: Now, report_of: ReportOf<'_>, out: Out<'_>) {
        self.reconcile(now, out);
        self.bootstrap(report_of, out);
        self.elect(now, report_of, out);
        self.resend_poll(out);
        self.reconcile_voters(now, report_of, out);
        self.reconcile(now, out);
    }

    /// Handles the timer that this layer armed.
    pub fn on_deadline(&mut self, now: Now, out: Out<'_>) {
        self.timer_deadline = None;
        self.reconcile(now, out);
    }

    /// Handles a lease or a vote from a peer's heartbeat, each with its grant and its end.
    pub fn on_lease_received(
        &mut self,
        now: Now,
        peer: &Identity,
        lease: Option<(Epoch, Instant)>,
        vote: Option<(Epoch, Instant, Arc<VoterSets>)>,
        out: Out<'_>,
    ) {
        if let Some((epoch, until)) = lease {
            self.right.extend(epoch, until);
        }
        if let Some((epoch, until, voter_sets)) = vote {
            self.votes.on_vote(now.at, peer.id, epoch, until, &voter_sets);
        }
        self.reconcile(now, out);
    }

    /// Records a lease or a vote that a heartbeat gave to a peer, each with its end.
    pub fn on_lease_sent(&mut self, now: Now, peer: &Identity, lease: Option<Instant>, vote: Option<Instant>) {
        if let Some(until) = lease.max(vote) {
            self.right.on_issued(now.at, peer, until);
        }
    }

    /// Handles a message from a peer's quorum layer, or a message that this layer carries.
    pub fn on_message(&mut self, now: Now, from: &Identity, payload: Payload, out: Out<'_>) {
        match payload {
            Payload::Quorum(inner) => self.on_quorum_message(now, from, inner, out),
            Payload::Consensus(message) => self.on_consensus_message(from, message, out),
            Payload::Request { number, body } => {
                out.push(Effect::Serve { from: from.name.clone(), number, body });
            }
            Payload::Answer { number, body } => self.requests.on_response(&from.name, number, body, out),
            _ => {}
        }
        self.reconcile(now, out);
    }

    fn on_quorum_message(&mut self, now: Now, from: &Identity, message: QuorumMessage, out: Out<'_>) {
        match message {
            QuorumMessage::Bootstrap { cluster, voters } => self.on_bootstrap(from, cluster, voters, out),
            QuorumMessage::GetLeaseTime { view } => self.on_poll_request(now, &from.name, view, out),
            QuorumMessage::LeaseTime { view, left } => self.on_poll_response(now, &from.name, &view, left),
            QuorumMessage::Next { grant, voter_sets, outside, within, over } => {
                self.on_next(now, from, grant, voter_sets, IssuedLeases { outside, within, expired_for: over }, out);
            }
            QuorumMessage::Complete { epoch } => self.on_complete(from, epoch),
            QuorumMessage::Outdated { epoch } => self.on_outdated(now, epoch),
            QuorumMessage::Support { epoch } => {
                self.requested_support = epoch;
                // This node will vote, so its log must exist when the first entries arrive.
                self.join_log(out);
            }
            QuorumMessage::Granted { grant, cluster } => self.on_granted(&grant, cluster, out),
            QuorumMessage::Voters { index, voters } => self.on_voters(index, voters),
            QuorumMessage::Resigned => self.election.on_resigned(&from.name),
            QuorumMessage::Refounded { from: old, to } => self.on_refounded(now, from, old, to, out),
        }
    }

    /// Handles a report from the consensus library.
    pub fn on_consensus_event(&mut self, now: Now, event: Fact, out: Out<'_>) {
        match event {
            Fact::State(state) => self.on_state(state, out),
            Fact::Done { number, applied } => self.on_proposal_done(now, number, applied, out),
            Fact::Rules(rules) => self.on_rules(rules, out),
            Fact::Send { to, message } => {
                if let Some(peer) = self.name_of(&to) {
                    out.push(Effect::Send { peer, payload: Payload::Consensus(message) });
                }
            }
        }
        self.reconcile(now, out);
    }

    fn on_state(&mut self, state: State, out: Out<'_>) {
        if state.cluster != self.state.cluster {
            out.push(Effect::Bootstrapping(state.cluster));
        }
        let became_leader = state.leading && !self.state.leading;
        self.state = state;
        self.complete_move(out);
        if self.refounding.is_some() {
            // Until the move is complete, the state describes the abandoned log.
            return;
        }
        if let Some(cluster) = self.state.cluster.filter(|cluster| Some(*cluster) != self.cluster) {
            self.on_foreign_log(cluster, out);
        }
        // The voters of a cluster that is still forming get index 0, so that those of an existing cluster replace them.
        let index = if self.state.confirmed { self.state.voters_index } else { 0 };
        let is_newer = index > self.known_voters.index || self.known_voters.list.is_empty();
        if is_newer && !self.state.voters.is_empty() {
            self.known_voters = KnownVoters { index, list: self.state.all_voters() };
        }
        // In a new cluster the voters are known before anybody leads, so a new leader sends them even if unchanged.
        if became_leader || is_newer && self.state.leading {
            self.broadcast_voters(out);
        }
    }

    fn on_consensus_message(&mut self, from: &Identity, message: Vec<u8>, out: Out<'_>) {
        if self.is_member(from) {
            self.join_log(out);
            out.push(Effect::Consensus(Order::Deliver { from: from.id, message }));
        }
    }

    fn join_log(&self, out: Out<'_>) {
        if let (None, Some(cluster)) = (self.state.cluster, self.cluster) {
            out.push(Effect::Consensus(Order::Join { cluster }));
        }
    }

    fn on_voters(&mut self, index: u64, voters: Vec<Voter>) {
        if index > self.known_voters.index || self.known_voters.list.is_empty() {
            self.known_voters = KnownVoters { index, list: voters };
        }
    }

    /// Sends the current voters to all members.
    fn broadcast_voters(&self, out: Out<'_>) {
        let KnownVoters { index, list: voters } = &self.known_voters;
        for peer in self.other_members() {
            out.push(send(&peer.name, QuorumMessage::Voters { index: *index, voters: voters.clone() }));
        }
    }

    /// Handles a log that belongs to another cluster than this node. The node adopts that cluster once it has had a
    /// leader. Otherwise a node with a cluster of its own deletes the log, as a failed founding.
    fn on_foreign_log(&mut self, cluster: ClusterUid, out: Out<'_>) {
        if self.state.confirmed {
            self.adopt(cluster, out);
        } else if self.cluster.is_some() {
            out.push(Effect::Consensus(Order::DeleteLog));
        }
    }

    fn adopt(&mut self, cluster: ClusterUid, out: Out<'_>) {
        self.cluster = Some(cluster);
        out.push(Effect::Adopt(cluster));
    }

    /// Updates everything that follows from the known facts, and emits the changes.
    fn reconcile(&mut self, now: Now, out: Out<'_>) {
        self.count_votes(now);
        self.expire_own_grant(now);
        self.seek_grant(now, out);
        self.finish_switch(now, out);
        self.update_voter_sets();
        self.drop_old_voter_set();
        self.resume_single_voter();
        self.count_votes(now);
        self.announce_grant(now, out);
        self.update_suffrage(out);
        self.mark_outdated_copy(out);
        self.update_priority_links(out);
        self.publish_leases(now, out);
        self.arm_timer(now, out);
    }

    fn update_suffrage(&mut self, out: Out<'_>) {
        let is_voter = self.known_voters.list.iter().any(|voter| voter.id == self.me.id);
        let suffrage = match (is_voter, self.profile.candidacy) {
            (true, Candidacy::Witness) => Suffrage::Witness,
            (true, _) => Suffrage::Voter,
            (false, _) => Suffrage::NonVoter,
        };
        if core::mem::replace(&mut self.suffrage, suffrage) != suffrage {
            out.push(Effect::Suffrage(suffrage));
        }
    }

    /// Requests the links between voters, which need heartbeats at the full rate like the links of watchers.
    fn update_priority_links(&mut self, out: Out<'_>) {
        let voters = if self.is_voter() { self.present_voters() } else { Vec::new() };
        let peers = voters.into_iter().filter(|voter| **voter != self.me);
        let links: BTreeSet<NodeName> = peers.map(|voter| voter.name.clone()).collect();
        if self.priority_links != links {
            self.priority_links = links.clone();
            out.push(Effect::NeededLinks(links));
        }
    }

    /// Returns the id of this node while it votes for the current grant: as a voter, on request, or as the primary. The
    /// vote of the primary shows the others which voters the leases depend on.
    fn own_voter_id(&self) -> Option<NodeId> {
        let epoch = self.right.grant()?.epoch;
        let voter_sets = self.votes.voter_sets(epoch)?;
        let is_voter = voter_sets.sets.iter().any(|set| set.contains(&self.me.id));
        (is_voter || self.requested_support == epoch || self.is_primary()).then_some(self.me.id)
    }

    /// Counts the votes, and extends the right to act for as long as a majority votes for the grant.
    fn count_votes(&mut self, now: Now) {
        if let Some(epoch) = self.right.grant().map(|grant| grant.epoch) {
            let until =
                self.votes.majority_until(epoch, self.own_voter_id()).min(now.at + self.vote_length() + self.slack);
            if until > now.at {
                self.right.extend(epoch, until);
            }
        }
    }

    fn publish_leases(&mut self, now: Now, out: Out<'_>) {
        let leases = Leases { lease: self.right.lease(now.at), vote: self.own_vote() };
        if self.leases != leases {
            self.leases = leases.clone();
            out.push(Effect::Leases(leases));
        }
    }

    /// The lease vote for heartbeats. All members receive it; in larger clusters only the voters, from which the others
    /// take their leases.
    fn own_vote(&self) -> Option<LeaseVote> {
        self.own_voter_id()?;
        let epoch = self.right.grant()?.epoch;
        let voter_sets = self.votes.voter_sets(epoch)?.clone();
        let mut recipients = self.right.recipients().clone();
        if self.right.is_large_cluster() {
            match &self.leases.vote {
                Some(previous)
                    if previous.epoch == epoch
                        && previous.voter_sets == voter_sets
                        && previous.recipients.is_subset(&recipients) =>
                {
                    recipients = previous.recipients.clone();
                }
                _ => {
                    let names = voter_sets.sets.iter().flatten().filter_map(|id| self.name_of(id));
                    recipients = Arc::new(names.filter(|name| recipients.contains(name)).collect());
                }
            }
        }
        Some(LeaseVote { epoch, voter_sets, recipients, length: self.vote_length() })
    }

    /// Arms the timer for the next moment at which something changes by time alone.
    fn arm_timer(&mut self, now: Now, out: Out<'_>) {
        let right_end =
            self.right.current(now.at).map(|(_, until)| until).or_else(|| self.right.renewal_deadline(now.at));
        let switch = self.switch.as_ref().and_then(|switch| switch.deadline(now.at));
        let deadlines = [right_end, self.grant_attempt.as_ref().and_then(GrantAttempt::due), switch];
        let Some(at) = deadlines.into_iter().flatten().filter(|at| *at > now.at).min() else { return };
        if self.timer_deadline.is_none_or(|armed| armed > at || armed <= now.at) {
            self.timer_deadline = Some(at);
            out.push(Effect::Arm { at });
        }
    }

    /// Whether this exact boot is in the view installed last.
    fn is_member(&self, identity: &Identity) -> bool {
        self.view.as_ref().is_some_and(|view| view.contains(identity))
    }

    /// Returns the members of the view that are among the newest known voters, in rank order.
    fn present_voters(&self) -> Vec<&Identity> {
        let Some(view) = &self.view else { return Vec::new() };
        let position =
            |voter: &Voter| view.members.position(&voter.name).filter(|&at| view.members[at].identity.id == voter.id);
        let mut positions: Vec<usize> = self.known_voters.list.iter().filter_map(position).collect();
        positions.sort_unstable();
        positions.into_iter().map(|at| &view.members[at].identity).collect()
    }

    /// The other members of the view.
    fn other_members(&self) -> impl Iterator<Item = &Identity> {
        let members = self.view.iter().flat_map(|view| &view.members).map(|member| &member.identity);
        members.filter(|identity| **identity != self.me)
    }

    /// The member with that data folder.
    fn name_of(&self, id: &NodeId) -> Option<NodeName> {
        self.other_members().find(|identity| identity.id == *id).map(|identity| identity.name.clone())
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}
