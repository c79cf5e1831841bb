//! Quorum: the right of one view to write to shared data, as a lease under an epoch that rises with each grant.
//!
//! ```text
//!   views, stable, leases and votes, messages  -->  Quorum  -->  granted, lost
//!   applied log entries, leader changes        -->          -->  orders to consensus, leases and votes for heartbeats
//! ```
//!
//! *The log*, kept by a library (`consensus`), numbers the grants: each grant is an entry, so epochs rise and are
//! durable (Q2). *Leases* ensure that two views never have quorum at once (Q1), that the losing side knows first (Q3),
//! and that members that stay together never lose quorum (Q4). Each voter votes for the current grant in every
//! heartbeat, and each node that receives the votes of a majority has quorum (`votes`). Other members take their lease
//! from such a node, and this lease is never longer than its source (`right`). Leases do not depend on the timers of
//! the library.
//!
//! A new grant takes three steps: its entry is committed, nobody outside the view can act under an earlier grant any
//! more (`bid`), and all members switch at once (`switch`).

mod bid;
pub mod connectivity;
pub mod consensus;
mod effect;
mod election;
mod electorate;
mod explain;
mod founding;
mod ground;
mod recorded;
mod requests;
mod right;
mod rules;
mod status;
mod switch;
pub mod tally;
mod votes;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

pub use effect::{Effect, Unanswered};
pub use electorate::{Candidate, ReportOf};
pub use explain::{Advice, Explanation, explain};
pub use founding::NotRefounded;
pub use ground::Ground;
pub use recorded::RecordedGrants;
pub use status::{Lack, QuorumStatus};
pub(crate) use tally::majority;

use crate::{
    channel::{Leases, Support},
    database::Rules,
    settings::Settings,
    types::{
        Candidacy, CauseKind, ClusterUid, Duration, Epoch, Identity, Instant, Member, NodeId, NodeName, Now, Profile,
        Suffrage, ViewId, ViewRecord, Voter, VoterSets,
    },
    wire::{Payload, Word},
};
use bid::{Bid, OwnGrant};
use consensus::{Fact, Order, State};
use effect::{Out, say};
use election::Election;
use electorate::{Electorate, KnownVoters};
use founding::Move;
use requests::Requests;
use right::{Given, Right};
use switch::Switch;
use votes::Votes;

/// Maximum number of views that wait to be recorded with the next grant.
const UNRECORDED: usize = 64;

/// The quorum layer of a node.
#[derive(Clone, Hash, Debug)]
pub struct Quorum {
    me: Identity,
    lease: Duration,
    /// The longest validity of a vote.
    longest_vote: Duration,
    heartbeat: Duration,
    profile: Arc<Profile>,
    /// The cluster this node has become part of.
    cluster: Option<ClusterUid>,

    view: Option<Arc<ViewRecord>>,
    /// The view before the present one.
    earlier: Option<Arc<ViewRecord>>,
    /// Since when every member has the view.
    stable: Option<Instant>,
    leaving: bool,
    /// Nodes that left a view on purpose since the current grant began. They do not act any more.
    departed: BTreeSet<NodeName>,
    /// Views that no grant has recorded.
    unrecorded: BTreeMap<ViewId, Arc<ViewRecord>>,

    state: State,
    /// The cluster-wide rules, as applied on this node.
    rules: Rules,
    /// The number of the pending proposal that records data in the database, and the epoch to which a fencing record is
    /// bound.
    recording: Option<(u64, Option<Epoch>)>,
    /// Set while an operator replaces the cluster.
    moving: Option<Move>,
    /// The newest voters that this node knows, from its own log or from others.
    known_voters: KnownVoters,
    suffrage: Suffrage,
    /// Numbers for requests to consensus.
    number: u64,

    right: Right,
    votes: Votes,
    /// The grant that this node was asked to support, although leases do not depend on this node.
    asked: Epoch,
    own_grant: Option<OwnGrant>,
    bid: Option<Bid>,
    recorded: RecordedGrants,
    /// The number of members under the last grant, and until when a smaller view waits for them after an outage.
    regrouping: (usize, Instant),
    switch: Option<Switch>,
    /// Whether the future voters hold the coordination log.
    held: bool,
    election: Election,
    electorate: Electorate,
    requests: Requests,

    /// The last requested leases, links and timer.
    leases: Leases,
    wanted: BTreeSet<NodeName>,
    armed: Option<Instant>,
}

impl Quorum {
    /// Creates the layer. `cluster` is the cluster that the node has joined before, if any.
    pub fn new(settings: &Settings, cluster: Option<ClusterUid>) -> Self {
        Self {
            me: settings.identity.clone(),
            lease: settings.lease,
            longest_vote: settings.lease + settings.slack,
            heartbeat: settings.heartbeat,
            profile: settings.profile.clone(),
            cluster,
            view: None,
            earlier: None,
            stable: None,
            leaving: false,
            departed: BTreeSet::new(),
            unrecorded: BTreeMap::new(),
            state: State::default(),
            rules: Rules::default(),
            recording: None,
            moving: None,
            known_voters: KnownVoters::default(),
            suffrage: Suffrage::default(),
            number: settings.first_number(),
            right: Right::default(),
            votes: Votes::default(),
            asked: Epoch::default(),
            own_grant: None,
            bid: None,
            recorded: RecordedGrants::default(),
            regrouping: (0, Instant::ZERO),
            switch: None,
            held: false,
            election: Election::default(),
            electorate: Electorate::new(settings.voter_grace),
            requests: Requests::default(),
            leases: Leases::default(),
            wanted: BTreeSet::new(),
            armed: None,
        }
    }

    /// Handles the start of the node.
    pub fn on_start(&mut self, now: Now) {
        if self.cluster.is_some() {
            self.right.on_start(now.at + self.longest_vote);
        }
    }

    /// Returns the latest grant under which this node never acts again.
    pub fn halted(&self) -> Epoch {
        self.right.halted()
    }

    /// Restores the promise of an earlier seat of this site not to act again under this grant or earlier grants.
    pub fn resume(&mut self, halted: Epoch) {
        self.right.halt(halted);
    }

    /// Handles a view that was installed here, or learned from another node.
    pub fn on_view(&mut self, now: Now, view: &Arc<ViewRecord>, installed: bool, out: Out<'_>) {
        self.electorate.on_view(view);
        self.unrecorded.insert(view.id.clone(), view.clone());
        if self.unrecorded.len() > UNRECORDED {
            self.unrecorded.pop_first();
        }
        if !installed {
            return;
        }
        let left = view.causes.iter().filter(|cause| cause.kind == CauseKind::Left);
        self.departed.extend(left.map(|cause| cause.name.clone()));
        self.note_outage(now);
        self.earlier = self.view.replace(view.clone());
        self.stable = None;
        self.bid = None;
        self.right.look(view);
        // The next grant must not depend on voters chosen before this view.
        self.electorate.abandon(now.at);
        self.election.on_view(&self.me.name);
        self.settle(now, out);
    }

    /// Handles a view that every member has installed.
    pub fn on_stable(&mut self, now: Now, id: &ViewId, out: Out<'_>) {
        if self.view.as_ref().is_some_and(|view| view.id == *id) {
            self.stable = Some(now.at);
            // Requests to nodes outside the view were dropped. The log would otherwise wait for their timeout (Q5).
            let is_new = |peer: &&Identity| self.earlier.as_ref().is_some_and(|earlier| !earlier.contains(peer));
            out.extend(
                self.others().filter(is_new).map(|peer| Effect::Consensus(Order::Unreachable { peer: peer.id })),
            );
            if self.state.leading {
                // New members may have missed a change.
                self.tell_voters(out);
            }
            self.tell_resigned(out);
            self.settle(now, out);
        }
    }

    /// Handles the start of a transition, in which this node has left its view.
    pub fn on_left(&mut self, now: Now, out: Out<'_>) {
        self.stable = None;
        self.settle(now, out);
    }

    /// Stops acting, because the node leaves the cluster.
    pub fn on_leave(&mut self, now: Now, out: Out<'_>) {
        self.leaving = true;
        self.right.leave();
        self.bid = None;
        self.settle(now, out);
    }

    /// Handles a link that came up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, now: Now, peer: &Identity, out: Out<'_>) {
        if let (Some(grant), Some(cluster)) = (self.right.grant(), self.cluster)
            && self.is_member(peer)
        {
            out.push(say(&peer.name, Word::Granted { grant: grant.clone(), cluster }));
        }
        if !self.known_voters.list.is_empty() {
            let KnownVoters { index, list: voters } = self.known_voters.clone();
            out.push(say(&peer.name, Word::Voters { index, voters }));
        }
        self.repeat_next(now, peer, out);
        self.settle(now, out);
    }

    /// Handles the loss of a link.
    pub fn on_link_down(&mut self, now: Now, peer: &Identity, out: Out<'_>) {
        out.push(Effect::Consensus(Order::Unreachable { peer: peer.id }));
        self.requests.on_link_down(&peer.name, out);
        self.settle(now, out);
    }

    /// Handles a request that could not be sent.
    pub fn on_unsent(&mut self, number: u64, out: Out<'_>) {
        self.requests.on_unsent(number, out);
    }

    /// Does the periodic work, once per heartbeat.
    pub fn on_timer(&mut self, now: Now, report_of: ReportOf<'_>, out: Out<'_>) {
        self.settle(now, out);
        self.found(report_of, out);
        self.elect(now, report_of, out);
        self.repeat(out);
        self.tend(now, report_of, out);
        self.settle(now, out);
    }

    /// Handles the timer that this layer armed.
    pub fn on_due(&mut self, now: Now, out: Out<'_>) {
        self.armed = None;
        self.settle(now, out);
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
        self.settle(now, out);
    }

    /// Records a lease or a vote that a heartbeat gave to a peer, each with its end.
    pub fn on_lease_sent(&mut self, now: Now, peer: &Identity, lease: Option<Instant>, vote: Option<Instant>) {
        if let Some(until) = lease.max(vote) {
            self.right.on_given(now.at, peer, until);
        }
    }

    /// Handles a message from a peer's quorum layer, or a message that this layer carries.
    pub fn on_message(&mut self, now: Now, from: &Identity, payload: Payload, out: Out<'_>) {
        match payload {
            Payload::Quorum(word) => self.on_word(now, from, word, out),
            Payload::Consensus(message) => self.on_consensus_message(from, message, out),
            Payload::Request { number, body } => {
                out.push(Effect::Serve { from: from.name.clone(), number, body });
            }
            Payload::Answer { number, body } => self.requests.on_answer(&from.name, number, body, out),
            _ => {}
        }
        self.settle(now, out);
    }

    fn on_word(&mut self, now: Now, from: &Identity, word: Word, out: Out<'_>) {
        match word {
            Word::Found { cluster, voters } => self.on_found(from, cluster, voters, out),
            Word::Account { view } => self.on_account(now, &from.name, view, out),
            Word::Accounted { view, left } => self.on_accounted(now, &from.name, &view, left),
            Word::Next { grant, voter_sets, outside, within, over } => {
                self.on_next(now, from, grant, voter_sets, Given { outside, within, over }, out);
            }
            Word::Complete { epoch } => self.on_complete(from, epoch),
            Word::Outdated { epoch } => self.on_outdated(now, epoch),
            Word::Support { epoch } => {
                self.asked = epoch;
                // This node will vote, so its log must exist when the first entries arrive.
                self.take_up_log(out);
            }
            Word::Granted { grant, cluster } => self.on_granted(&grant, cluster, out),
            Word::Voters { index, voters } => self.on_voters(index, voters),
            Word::Resigned => self.election.on_resigned(&from.name),
            Word::Refounded { from: old, to } => self.on_refounded(now, from, old, to, out),
        }
    }

    /// Handles a report from the consensus library.
    pub fn on_fact(&mut self, now: Now, fact: Fact, out: Out<'_>) {
        match fact {
            Fact::State(state) => self.on_state(state, out),
            Fact::Done { number, applied } => self.on_done(now, number, applied, out),
            Fact::Rules(rules) => self.on_rules(rules, out),
            Fact::Send { to, message } => {
                if let Some(peer) = self.name_of(&to) {
                    out.push(Effect::Send { peer, payload: Payload::Consensus(message) });
                }
            }
        }
        self.settle(now, out);
    }

    fn on_state(&mut self, state: State, out: Out<'_>) {
        if state.cluster != self.state.cluster {
            out.push(Effect::Founding(state.cluster));
        }
        let leads_now = state.leading && !self.state.leading;
        self.state = state;
        self.on_moved(out);
        if self.moving.is_some() {
            // Until the move is complete, the state describes the abandoned log.
            return;
        }
        if let Some(cluster) = self.state.cluster.filter(|cluster| Some(*cluster) != self.cluster) {
            self.take_part(cluster, out);
        }
        // The voters of an existing cluster replace those of a cluster that is forming.
        let index = if self.state.confirmed { self.state.voters_index } else { 0 };
        let news = index > self.known_voters.index || self.known_voters.list.is_empty();
        if news && !self.state.voters.is_empty() {
            self.known_voters = KnownVoters { index, list: self.state.all_voters() };
        }
        // At the founding the voters are known before anybody leads.
        if leads_now || news && self.state.leading {
            self.tell_voters(out);
        }
    }

    fn on_consensus_message(&mut self, from: &Identity, message: Vec<u8>, out: Out<'_>) {
        if self.is_member(from) {
            self.take_up_log(out);
            out.push(Effect::Consensus(Order::Deliver { from: from.id, message }));
        }
    }

    fn take_up_log(&self, out: Out<'_>) {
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
    fn tell_voters(&self, out: Out<'_>) {
        let KnownVoters { index, list: voters } = &self.known_voters;
        for peer in self.others() {
            out.push(say(&peer.name, Word::Voters { index: *index, voters: voters.clone() }));
        }
    }

    /// Handles a log that belongs to another cluster than this node. The node adopts that cluster once it has had a
    /// leader. Otherwise a node with a cluster of its own deletes the log, as a failed founding.
    fn take_part(&mut self, cluster: ClusterUid, out: Out<'_>) {
        if self.state.confirmed {
            self.adopt(cluster, out);
        } else if self.cluster.is_some() {
            out.push(Effect::Consensus(Order::Forget));
        }
    }

    fn adopt(&mut self, cluster: ClusterUid, out: Out<'_>) {
        self.cluster = Some(cluster);
        out.push(Effect::Adopt(cluster));
    }

    /// Updates everything that follows from the known facts, and emits the changes.
    fn settle(&mut self, now: Now, out: Out<'_>) {
        self.count(now);
        self.lapse(now);
        self.seek_grant(now, out);
        self.go_over(now, out);
        self.rest();
        self.rest_on_log();
        self.rest_on_own_vote();
        self.count(now);
        self.proclaim(now, out);
        self.note_suffrage(out);
        self.want(out);
        self.publish_leases(now, out);
        self.arm(now, out);
    }

    fn note_suffrage(&mut self, out: Out<'_>) {
        let votes = self.known_voters.list.iter().any(|voter| voter.id == self.me.id);
        let suffrage = match (votes, self.profile.candidacy) {
            (true, Candidacy::Witness) => Suffrage::Witness,
            (true, _) => Suffrage::Voter,
            (false, _) => Suffrage::NonVoter,
        };
        if core::mem::replace(&mut self.suffrage, suffrage) != suffrage {
            out.push(Effect::Suffrage(suffrage));
        }
    }

    /// Requests the links that must be as prompt as those of watchers: the links between voters, and to their leader.
    fn want(&mut self, out: Out<'_>) {
        let is_peer = |member: &&Member| member.identity != self.me;
        let votes = |member: &&Member| self.known_voters.list.iter().any(|voter| voter.id == member.identity.id);
        let mine = self.suffrage != Suffrage::NonVoter;
        let members = self.view.iter().flat_map(|view| &view.members);
        let wanted = members.filter(is_peer).filter(|member| mine && votes(member));
        let wanted: BTreeSet<NodeName> = wanted.map(|member| member.identity.name.clone()).collect();
        if self.wanted != wanted {
            self.wanted = wanted.clone();
            out.push(Effect::Want(wanted));
        }
    }

    /// Returns the id of this node while it votes for the current grant: as a voter, on request, or as the primary. The
    /// vote of the primary shows the others which voters the leases depend on.
    fn supports(&self) -> Option<NodeId> {
        let epoch = self.right.grant()?.epoch;
        let voter_sets = self.votes.voter_sets(epoch)?;
        let counts = voter_sets.sets.iter().any(|set| set.contains(&self.me.id));
        (counts || self.asked == epoch || self.is_primary()).then_some(self.me.id)
    }

    /// Counts the votes, and extends the right to act for as long as a majority votes for the grant.
    fn count(&mut self, now: Now) {
        if let Some(epoch) = self.right.grant().map(|grant| grant.epoch) {
            let until = self.votes.last_until(epoch, self.supports()).min(now.at + self.longest_vote);
            if until > now.at {
                self.right.extend(epoch, until);
            }
        }
    }

    fn publish_leases(&mut self, now: Now, out: Out<'_>) {
        let leases = Leases { lease: self.right.lease(now.at), support: self.support() };
        if self.leases != leases {
            self.leases = leases.clone();
            out.push(Effect::Leases(leases));
        }
    }

    /// The lease vote for heartbeats. All members receive it; in larger clusters only the voters, from which the others
    /// take their leases.
    fn support(&self) -> Option<Support> {
        self.supports()?;
        let epoch = self.right.grant()?.epoch;
        let voter_sets = self.votes.voter_sets(epoch)?.clone();
        let mut audience = self.right.audience().clone();
        if self.right.is_wide() {
            match &self.leases.support {
                Some(known)
                    if known.epoch == epoch
                        && known.voter_sets == voter_sets
                        && known.audience.is_subset(&audience) =>
                {
                    audience = known.audience.clone();
                }
                _ => {
                    let names = voter_sets.sets.iter().flatten().filter_map(|id| self.name_of(id));
                    audience = Arc::new(names.filter(|name| audience.contains(name)).collect());
                }
            }
        }
        Some(Support { epoch, voter_sets, audience, length: self.lease })
    }

    /// Arms the timer for the next moment at which something changes by time alone.
    fn arm(&mut self, now: Now, out: Out<'_>) {
        let ends = self.right.held(now.at).map(|(_, until)| until).or_else(|| self.right.renewing(now.at));
        let switch = self.switch.as_ref().and_then(|switch| switch.due(now.at));
        let due = [ends, self.bid.as_ref().and_then(Bid::due), switch];
        let Some(at) = due.into_iter().flatten().filter(|at| *at > now.at).min() else { return };
        if self.armed.is_none_or(|armed| armed > at || armed <= now.at) {
            self.armed = Some(at);
            out.push(Effect::Arm { at });
        }
    }

    /// Whether this exact boot is in the view installed last.
    fn is_member(&self, identity: &Identity) -> bool {
        self.view.as_ref().is_some_and(|view| view.contains(identity))
    }

    /// The other members of the view.
    fn others(&self) -> impl Iterator<Item = &Identity> {
        let members = self.view.iter().flat_map(|view| &view.members).map(|member| &member.identity);
        members.filter(|identity| **identity != self.me)
    }

    /// The member with that data folder.
    fn name_of(&self, id: &NodeId) -> Option<NodeName> {
        self.others().find(|identity| identity.id == *id).map(|identity| identity.name.clone())
    }

    fn next_number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }
}
