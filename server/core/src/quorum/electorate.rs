//! Chooses the voters, and changes the voter set step by step. A voter *supports* the *grant*, which gives quorum to
//! one view, by sending lease votes for it in its heartbeats. The *primary* is the member that the grant names.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::{String, ToString},
    sync::Arc,
    vec,
    vec::Vec,
};

use super::{
    Quorum,
    consensus::{Order, State},
    effect::{Effect, Out, send},
    tally::{Configs, has_majority, majority_value},
};
use crate::{
    settings::MAX_VOTERS,
    types::{
        Candidacy, CauseKind, Duration, Instant, NodeId, NodeName, Now, ViewRecord, Voter, VoterPolicy, VoterSets,
    },
    wire::{QuorumMessage, Report},
};

/// Looks up the newest report of a member.
pub type ReportOf<'a> = &'a dyn Fn(&NodeName) -> Option<Arc<Report>>;

/// Voters, with the index of the log entry that made them voters.
#[derive(Clone, Hash, Debug, Default)]
pub struct KnownVoters {
    /// The index of the entry.
    pub index: u64,
    /// The voters.
    pub list: Vec<Voter>,
}

impl KnownVoters {
    /// Whether the node with this data folder is a voter.
    pub fn contains(&self, id: NodeId) -> bool {
        self.list.iter().any(|voter| voter.id == id)
    }
}

/// The label by which voters are spread.
const ZONE_LABEL: &str = "zone";
/// Time for which new voters support the grant before leases depend on them, in heartbeats.
const SUPPORT_BEATS: u32 = 2;
/// Replaces `SUPPORT_BEATS` while some of the new voters are silent.
const SILENT_SUPPORT_BEATS: u32 = 10;
/// A departure never reduces the voters below this number. This many nodes have a copy of the cluster database, if
/// enough nodes exist.
const MIN_COPIES: usize = 3;

/// A node that may vote.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Candidate {
    /// The node.
    pub voter: Voter,
    /// Whether the node is a witness, with no other task.
    pub witness: bool,
    /// The zone of the node.
    pub zone: Option<String>,
}

impl Candidate {
    /// Builds a candidate from a node's report; none when the node may not vote or is leaving.
    #[must_use]
    pub fn from_report(report: &Report) -> Option<Self> {
        let profile = &report.profile;
        (profile.candidacy != Candidacy::Never && !report.leaving).then(|| Self {
            voter: Voter::from(&report.origin),
            witness: profile.candidacy == Candidacy::Witness,
            zone: profile.label(ZONE_LABEL).map(ToString::to_string),
        })
    }
}

/// Reason why a voter is absent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Absence {
    /// The voter failed, and may come back.
    Failed,
    /// The voter has been missing for too long.
    Lost,
    /// The voter left on purpose.
    Left,
    /// The voter was evicted.
    Evicted,
}

/// Returns the best voters among these candidates. An evicted voter is removed. A voter that left, is lost, or returned
/// with another data folder is removed when another node can take its place. A voter that left is also removed without
/// a replacement, unless fewer than three would remain: so all nodes may stop one after the other, and any two that
/// return first have quorum.
#[must_use]
pub fn next_voters(
    current: &[Voter],
    candidates: &[Candidate],
    max_voters: usize,
    absence: impl Fn(&Voter) -> Absence,
) -> Vec<Voter> {
    let mut spare = candidates.iter().filter(|candidate| !current.contains(&candidate.voter)).count();
    let mut keeps_place = |voter: &&Voter| {
        let has_same_name = candidates.iter().any(|candidate| candidate.voter.name == voter.name);
        let absence = absence(voter);
        let is_replaced = spare > 0 && (has_same_name || matches!(absence, Absence::Lost | Absence::Left));
        spare -= usize::from(is_replaced);
        let is_removed =
            is_replaced || absence == Absence::Evicted || absence == Absence::Left && candidates.len() >= MIN_COPIES;
        !is_removed
    };
    let is_present = |voter: &&Voter| candidates.iter().any(|candidate| candidate.voter == **voter);
    let absent = current.iter().filter(|voter| !is_present(voter)).filter(|voter| keeps_place(voter));
    let retained: Vec<Candidate> =
        absent.map(|voter| Candidate { voter: voter.clone(), witness: false, zone: None }).collect();
    choose_voters(current, candidates, max_voters, &retained)
}

/// Chooses an odd number of voters, at most `max_voters`, among the candidates and the `retained` voters, which are
/// absent but keep their place. Witnesses come first, then as few voters as possible in each zone, then current voters,
/// then the given order. While some are retained, current voters come before zones, since another change could cost
/// quorum. If the number decreases, absent voters are removed first.
#[must_use]
pub fn choose_voters(
    current: &[Voter],
    candidates: &[Candidate],
    max_voters: usize,
    retained: &[Candidate],
) -> Vec<Voter> {
    let total = (candidates.len() + retained.len()).min(max_voters.min(MAX_VOTERS));
    let size = total.saturating_sub(usize::from(total.is_multiple_of(2)));
    let present = candidates.iter().filter(|candidate| current.contains(&candidate.voter)).count();
    let mut chosen: Vec<&Candidate> = retained.iter().take(size.saturating_sub(present)).collect();
    let mut remaining: Vec<&Candidate> = candidates.iter().collect();
    while chosen.len() < size {
        let zone_count = |candidate: &Candidate| {
            let same = |other: &&&Candidate| candidate.zone.is_some() && candidate.zone == other.zone;
            chosen.iter().filter(same).count()
        };
        let cost = |candidate: &&Candidate| {
            let (zone_count, is_new) = (zone_count(candidate), usize::from(!current.contains(&candidate.voter)));
            let (first, second) = if retained.is_empty() { (zone_count, is_new) } else { (is_new, zone_count) };
            (!candidate.witness, first, second)
        };
        let Some(best) = (0..remaining.len()).min_by_key(|&index| (cost(&remaining[index]), index)) else { break };
        chosen.push(remaining.remove(best));
    }
    let mut voters: Vec<Voter> = chosen.into_iter().map(|candidate| candidate.voter.clone()).collect();
    voters.sort();
    voters
}

/// State for maintaining the voter set: missing voters, and the change under way.
#[derive(Clone, Hash, Debug)]
pub struct Electorate {
    /// The grace period of missing voters: as configured, and as currently in force.
    configured_grace: Duration,
    grace: Duration,
    /// Time since which each voter has been missing.
    missing_since: BTreeMap<NodeId, Instant>,
    /// Nodes that left on purpose and have not returned.
    left: BTreeSet<NodeName>,
    change: Option<VoterChange>,
}

/// A change of voters.
#[derive(Clone, Hash, Debug)]
struct VoterChange {
    voters: Vec<Voter>,
    /// The new voters that have supported the grant.
    supporters: BTreeSet<NodeId>,
    /// Time since which a majority of the future voters has supported the grant.
    supported_since: Option<Instant>,
    /// Whether leases also depend on the new voters.
    joint: bool,
    /// Time since which majorities of the old and the new voters have voted under both sets.
    joint_since: Option<Instant>,
    /// Number of the request that asked consensus to make the change.
    number: Option<u64>,
    /// End time of the change, with or without success. Leases depend on these voters for one more lease, since the
    /// update about the voters in force may be late.
    ended_at: Option<Instant>,
}

impl VoterChange {
    fn new(voters: Vec<Voter>) -> Self {
        Self {
            voters,
            supporters: BTreeSet::new(),
            supported_since: None,
            joint: false,
            joint_since: None,
            number: None,
            ended_at: None,
        }
    }
}

impl Electorate {
    /// Creates the state. `grace` is how long missing voters keep their place.
    pub fn new(grace: Duration) -> Self {
        Self { configured_grace: grace, grace, missing_since: BTreeMap::new(), left: BTreeSet::new(), change: None }
    }

    /// Sets the grace period of missing voters, or restores the configured period. Returns the period in force.
    pub fn set_grace(&mut self, grace: Option<Duration>) -> Duration {
        self.grace = grace.unwrap_or(self.configured_grace);
        self.grace
    }

    /// Records from a new view which nodes left, and which are present.
    pub fn on_view(&mut self, view: &ViewRecord) {
        let left = view.causes.iter().filter(|cause| cause.kind == CauseKind::Left);
        self.left.extend(left.map(|cause| cause.name.clone()));
        self.left.retain(|name| view.member(name).is_none());
    }

    /// The voter sets on which leases depend: the present and the future ones.
    pub fn configs(&self, state: &State) -> Configs {
        let mut configs = state.configs();
        configs.extend(self.future_voters().into_iter().flatten());
        configs.sort_unstable();
        configs.dedup();
        configs
    }

    /// Whether leases also depend on future voters.
    pub fn is_changing(&self) -> bool {
        self.change.as_ref().is_some_and(|change| change.joint)
    }

    /// Returns the future voters, once leases also depend on them.
    pub fn future_voters(&self) -> Option<Configs> {
        let change = self.change.as_ref().filter(|change| change.joint)?;
        Some(vec![change.voters.iter().map(|voter| voter.id).collect()])
    }

    /// Handles the result of a request to consensus. Returns whether the request was a change of voters.
    pub fn on_done(&mut self, now: Instant, number: u64) -> bool {
        let change = self.change.as_mut().filter(|change| change.number == Some(number));
        change.map(|change| change.ended_at = Some(now)).is_some()
    }

    /// Abandons a change. Consensus may still make it if it was asked to.
    pub fn abandon(&mut self, now: Instant) {
        self.change = self.change.take().filter(|change| change.number.is_some());
        if let Some(change) = &mut self.change {
            change.ended_at.get_or_insert(now);
        }
    }

    /// Drops a change that ended more than `lease` ago.
    fn expire_change(&mut self, now: Instant, lease: Duration) {
        self.change.take_if(|change| change.ended_at.is_some_and(|ended| now.since(ended) > lease));
    }

    /// Notes the missing voters, and since when they are missing.
    fn update_missing(&mut self, now: Instant, voters: &[Voter], present: impl Fn(&Voter) -> bool) {
        self.missing_since.retain(|id, _| voters.iter().any(|voter| voter.id == *id && !present(voter)));
        for voter in voters.iter().filter(|voter| !present(voter)) {
            self.missing_since.entry(voter.id).or_insert(now);
        }
    }

    /// Returns the reason why a voter is absent.
    fn absence(&self, now: Instant, voter: &Voter, departing: &BTreeSet<NodeName>) -> Absence {
        let is_overdue = |since: &Instant| now.since(*since) >= self.grace;
        match &voter.name {
            name if self.left.contains(name) || departing.contains(name) => Absence::Left,
            _ if self.missing_since.get(&voter.id).is_some_and(is_overdue) => Absence::Lost,
            _ => Absence::Failed,
        }
    }
}

impl Quorum {
    /// Moves the voter set towards the wanted voters, one change at a time. Only the primary does so.
    pub(super) fn reconcile_voters(&mut self, now: Now, report_of: ReportOf<'_>, out: Out<'_>) {
        self.electorate.expire_change(now.at, self.max_vote_time());
        let has_grant = |view: &ViewRecord| self.own_grant.as_ref().is_some_and(|own| own.grant.view == view.id);
        let leads = self.state.leading && self.stable_since.is_some();
        let Some(view) = self.view.clone().filter(|view| leads && has_grant(view)) else {
            self.electorate.abandon(now.at);
            return;
        };
        let current = self.state.all_voters();
        let present = |voter: &Voter| view.members.iter().any(|member| member.identity.id == voter.id);
        self.electorate.update_missing(now.at, &current, present);
        if self.electorate.change.is_none() {
            let wanted = self.wanted_voters(now, &current, report_of);
            // A leader completes a change that an earlier leader left unfinished.
            if wanted.is_empty() || wanted == current && self.state.voters.len() == 1 {
                return self.reconcile_learners(&current, report_of, out);
            }
            self.electorate.change = Some(VoterChange::new(wanted));
        }
        self.advance_voter_change(now, out);
    }

    /// Chooses learners, which receive the log without a vote, when few nodes vote. Of two nodes only one votes, and
    /// the other can form a new cluster if the voter is lost for good.
    fn reconcile_learners(&mut self, voters: &[Voter], report_of: ReportOf<'_>, out: Out<'_>) {
        let candidates = self.candidates(report_of).into_iter().map(|candidate| candidate.voter);
        let mut learners: Vec<Voter> = candidates.filter(|voter| !voters.contains(voter)).collect();
        let has_copy = |voter: &Voter| self.state.learners.contains_key(&voter.id);
        learners.sort_by_key(|voter| (!has_copy(voter), voter.clone()));
        learners.truncate(MIN_COPIES.saturating_sub(voters.len()));
        // A learner that is away stays until another node takes its place.
        if learners.iter().all(has_copy) {
            return;
        }
        let number = self.next_number();
        self.electorate.change = Some(VoterChange { number: Some(number), ..VoterChange::new(voters.to_vec()) });
        out.push(Effect::Consensus(Order::SetLearners { number, learners }));
    }

    /// Returns the newest reports of the members of the view.
    pub(super) fn member_reports(&self, report_of: ReportOf<'_>) -> Vec<Arc<Report>> {
        self.view.iter().flat_map(|view| &view.members).filter_map(|member| report_of(&member.identity.name)).collect()
    }

    /// Returns the members that may vote and are not about to leave.
    fn candidates(&self, report_of: ReportOf<'_>) -> Vec<Candidate> {
        let candidates =
            self.member_reports(report_of).into_iter().filter_map(|report| Candidate::from_report(&report));
        candidates.filter(|candidate| !self.resigned().contains(&candidate.voter.name)).collect()
    }

    /// Returns the voters that the cluster should have.
    pub(super) fn wanted_voters(&self, now: Now, current: &[Voter], report_of: ReportOf<'_>) -> Vec<Voter> {
        let candidates = self.candidates(report_of);
        let VoterPolicy::Auto { most: max_voters } = &self.rules.policy else {
            return self.pinned_voters(current, &candidates);
        };
        let absence = |voter: &Voter| match self.rules.evictions.has(&voter.name) {
            true => Absence::Evicted,
            false => self.electorate.absence(now.at, voter, self.resigned()),
        };
        next_voters(current, &candidates, *max_voters as usize, absence)
    }

    /// The pinned voters that are known: present voters, and members of the view.
    fn pinned_voters(&self, current: &[Voter], candidates: &[Candidate]) -> Vec<Voter> {
        let VoterPolicy::Pinned { names } = &self.rules.policy else { return Vec::new() };
        let known = |name: &NodeName| {
            let present = candidates.iter().map(|candidate| &candidate.voter).find(|voter| voter.name == *name);
            present.or_else(|| current.iter().find(|voter| voter.name == *name)).cloned()
        };
        let mut voters: Vec<Voter> = names.iter().filter_map(known).collect();
        voters.sort();
        voters
    }

    /// Advances a change of voters. New voters first support the grant. Then leases also depend on them. When all
    /// voters have known this for the longest validity of a vote, and the new voters hold the coordination log,
    /// consensus makes the change. So nothing outlives the voters on which it depends.
    fn advance_voter_change(&mut self, now: Now, out: Out<'_>) {
        let Some(epoch) = self.own_grant.as_ref().map(|own| own.grant.epoch) else { return };
        let Some(change) = self.electorate.change.clone().filter(|change| change.number.is_none()) else { return };
        let own_vote = self.own_voter_id();
        let until = |id: &NodeId| self.votes.until(id, epoch, own_vote);
        for voter in change.voters.iter().filter(|voter| until(&voter.id) <= now.at) {
            if voter.id == self.me.id {
                self.requested_support = epoch;
            } else {
                out.push(send(&voter.name, QuorumMessage::Support { epoch }));
            }
        }
        let future_set: Configs = vec![change.voters.iter().map(|voter| voter.id).collect()];
        // Restart the change before the new voters' votes expire, so that no node loses quorum if some of them fail. A
        // silent new voter would leave the cluster with less tolerance for failures than before.
        let expiry_margin = now.at + self.lease / 3;
        let is_silent = |id: &NodeId| until(id) <= expiry_margin;
        if majority_value(&future_set, until) <= expiry_margin || change.supporters.iter().any(is_silent) {
            self.electorate.change = Some(VoterChange::new(change.voters));
            return;
        }
        let added_voters = || change.voters.iter().map(|voter| voter.id).filter(|id| !self.state.is_voter(id));
        // In a large cluster, some new voters send heartbeats slowly until leases depend on them, so wait longer.
        let beats = if added_voters().any(|id| is_silent(&id)) { SILENT_SUPPORT_BEATS } else { SUPPORT_BEATS };
        let supporters = added_voters().filter(|id| !is_silent(id)).chain(change.supporters.iter().copied()).collect();
        let supported = change.supported_since.unwrap_or(now.at);
        // After this time the other members have heard from the new voters too.
        let joint = change.joint || now.at.since(supported) >= self.heartbeat * beats;
        let change = VoterChange { supported_since: Some(supported), joint, supporters, ..change };
        self.electorate.change = Some(change.clone());
        self.update_voter_sets();
        let Some(voter_sets) = self.votes.voter_sets(epoch).filter(|_| joint) else { return };
        let uses_joint_sets =
            |id: &NodeId| own_vote == Some(*id) || self.votes.has_voted_with(id, epoch, voter_sets.number);
        let since = has_majority(&voter_sets.sets, uses_joint_sets).then(|| change.joint_since.unwrap_or(now.at));
        let mut change = VoterChange { joint_since: since, ..change };
        if since.is_some_and(|since| now.at.since(since) > self.max_vote_time()) && self.is_log_replicated {
            let (number, voters) = (self.next_number(), change.voters.clone());
            change.number = Some(number);
            out.push(Effect::Consensus(Order::SetVoters { number, voters }));
        }
        self.electorate.change = Some(change);
    }

    /// Makes the primary's leases depend on the current and the future voters.
    pub(super) fn update_voter_sets(&mut self) {
        let Some(epoch) = self.own_grant.as_ref().map(|own| own.grant.epoch).filter(|_| self.state.leading) else {
            return;
        };
        let sets = self.electorate.configs(&self.state);
        let known = self.votes.voter_sets(epoch);
        if !sets.is_empty() && known.is_none_or(|known| known.sets != sets) {
            // The next even number: the primary's changes are even, and those of other nodes odd.
            let number = known.map_or(2, |known| known.number / 2 * 2 + 2);
            self.votes.update_voter_sets(epoch, &Arc::new(VoterSets { number, index: self.state.voters_index, sets }));
        }
    }

    /// Lets the only voter continue its grant when it is a site's seat and has moved to another machine (H2). There is
    /// no other vote from which it could learn the voter sets, so it takes them from its log.
    pub(super) fn resume_single_voter(&mut self) {
        let Some(epoch) = self.right.grant().filter(|grant| grant.primary == self.me).map(|grant| grant.epoch) else {
            return;
        };
        if self.state.leading && self.votes.voter_sets(epoch).is_none() {
            let sets = self.state.configs();
            if sets.iter().flatten().eq([&self.me.id]) {
                self.votes
                    .update_voter_sets(epoch, &Arc::new(VoterSets { number: 1, index: self.state.voters_index, sets }));
            }
        }
    }

    /// Drops the old voters from the leases once the log has switched to the new voters. The primary announces this,
    /// but may fail first, so each node also checks its own log.
    pub(super) fn drop_old_voter_set(&mut self) {
        let Some(epoch) = self.right.grant().map(|grant| grant.epoch) else { return };
        let index = self.state.voters_index;
        let predates_log_change = |known: &&Arc<VoterSets>| known.sets.len() == 2 && known.index < index;
        let Some(known) = self.votes.voter_sets(epoch).filter(predates_log_change) else { return };
        let sets = self.state.configs();
        if sets.len() == 1 && known.sets.contains(&sets[0]) {
            let number = known.number.div_ceil(2) * 2 + 1;
            self.votes.update_voter_sets(epoch, &Arc::new(VoterSets { number, index, sets }));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, sync::Arc, vec, vec::Vec};

    use super::{Absence, Candidate, Quorum, State, next_voters};
    use crate::{
        settings::Settings,
        types::{Boot, Epoch, Grant, Identity, Incarnation, NodeId, NodeName, ViewId, ViewRecord, Voter, VoterSets},
    };

    #[test]
    fn q4_old_voter_set_is_dropped_once_the_log_has_switched() {
        let me = Identity { name: NodeName::new("n2").unwrap(), id: NodeId([2; 16]), boot: Boot::default() };
        let mut quorum = Quorum::new(&Settings::new("c", me.clone(), Vec::new()), None);
        let set = |numbers: &[u8]| voters(numbers).into_iter().map(|voter| (voter.id, voter.name)).collect();
        let id = ViewId { incarnation: Incarnation(1), controller: me.name.clone() };
        let grant = Grant { epoch: Epoch(7), view: id.clone(), primary: me };
        let view = ViewRecord::plain(id, Vec::new().into(), Vec::new());
        quorum.right.adopt_grant(&grant, &view, &view);
        let sets: Vec<_> =
            [&[1, 2, 9][..], &[1, 2, 3]].map(|set| voters(set).iter().map(|voter| voter.id).collect()).into();
        quorum.votes.update_voter_sets(grant.epoch, &Arc::new(VoterSets { number: 2, index: 40, sets: sets.clone() }));
        let mut sets_after = |voters: Vec<_>, index| {
            quorum.state = State { voters, voters_index: index, ..State::default() };
            quorum.drop_old_voter_set();
            quorum.votes.voter_sets(grant.epoch).unwrap().sets.clone()
        };
        assert_eq!(sets_after(vec![set(&[1, 2, 9])], 40), sets, "the change has not begun");
        assert_eq!(sets_after(vec![set(&[1, 2, 9]), set(&[1, 2, 3])], 41), sets, "it has not ended");
        assert_eq!(sets_after(vec![set(&[1, 2, 3])], 42), sets[1..], "n1 may have failed before it could say so");
    }

    fn voters(numbers: &[u8]) -> Vec<Voter> {
        let voter =
            |number: &u8| Voter { id: NodeId([*number; 16]), name: NodeName::new(&format!("n{number}")).unwrap() };
        numbers.iter().map(voter).collect()
    }

    fn voters_after(current: &[u8], present: &[u8], absence: impl Fn(&Voter) -> Absence) -> Vec<Voter> {
        let present = voters(present).into_iter().map(|voter| Candidate { voter, witness: false, zone: None });
        next_voters(&voters(current), &present.collect::<Vec<_>>(), 5, absence)
    }

    #[test]
    fn q4_shrinking_voter_set_keeps_present_voters() {
        let n1_left = |voter: &Voter| if voter.id.0[0] == 1 { Absence::Left } else { Absence::Failed };
        assert_eq!(
            voters_after(&[0, 1, 2, 3, 4], &[0, 3, 4], n1_left),
            voters(&[0, 3, 4]),
            "n2 has failed while n1 leaves"
        );
        assert_eq!(voters_after(&[0, 1, 2, 3, 4], &[0, 2, 3, 4], n1_left), voters(&[0, 2, 3]));
    }

    #[test]
    fn failed_voter_is_replaced_only_once_lost() {
        assert_eq!(voters_after(&[0, 1, 2], &[0, 1, 3], |_| Absence::Failed), voters(&[0, 1, 2]));
        assert_eq!(voters_after(&[0, 1, 2], &[0, 1, 3], |_| Absence::Lost), voters(&[0, 1, 3]));
        assert_eq!(voters_after(&[0, 1, 2], &[1, 2], |_| Absence::Left), voters(&[0, 1, 2]), "three vote at least");
    }
}
