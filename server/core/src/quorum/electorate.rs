//! Chooses the voters, and changes the voter set step by step.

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
    effect::{Effect, Out, say},
    tally::{Configs, backed_until, is_backed},
};
use crate::{
    settings::MAX_VOTERS,
    types::{
        Candidacy, CauseKind, Duration, Instant, NodeId, NodeName, Now, ViewRecord, Voter, VoterPolicy, VoterSets,
    },
    wire::{Report, Word},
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
const ZONE: &str = "zone";
/// Time for which new voters support the grant before leases depend on them, in heartbeats.
const HEARD: u32 = 2;
/// Replaces `HEARD` while some of the new voters are silent.
const UNHEARD: u32 = 10;
/// A departure never reduces the voters below this number. This many nodes have a copy of the cluster database, if
/// enough nodes exist.
const LEAST: usize = 3;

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
    pub fn of(report: &Report) -> Option<Self> {
        let profile = &report.profile;
        (profile.candidacy != Candidacy::Never && !report.leaving).then(|| Self {
            voter: Voter::from(&report.origin),
            witness: profile.candidacy == Candidacy::Witness,
            zone: profile.label(ZONE).map(ToString::to_string),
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
pub fn succeed(
    current: &[Voter],
    candidates: &[Candidate],
    most: usize,
    absence: impl Fn(&Voter) -> Absence,
) -> Vec<Voter> {
    let mut spare = candidates.iter().filter(|candidate| !current.contains(&candidate.voter)).count();
    let mut stays = |voter: &&Voter| {
        let has_namesake = candidates.iter().any(|candidate| candidate.voter.name == voter.name);
        let absence = absence(voter);
        let is_replaced = spare > 0 && (has_namesake || matches!(absence, Absence::Lost | Absence::Left));
        spare -= usize::from(is_replaced);
        let goes = is_replaced || absence == Absence::Evicted || absence == Absence::Left && candidates.len() >= LEAST;
        !goes
    };
    let is_here = |voter: &&Voter| candidates.iter().any(|candidate| candidate.voter == **voter);
    let absent = current.iter().filter(|voter| !is_here(voter)).filter(|voter| stays(voter));
    let stay: Vec<Candidate> =
        absent.map(|voter| Candidate { voter: voter.clone(), witness: false, zone: None }).collect();
    choose(current, candidates, most, &stay)
}

/// Chooses an odd number of voters, at most `most`, among the candidates and the voters that `stay` although they are
/// not candidates. Witnesses come first, then as few voters as possible in each zone, then current voters, then the
/// given order. While some voters that stay are absent, current voters come before zones, since another change could
/// cost quorum. If the number decreases, absent voters are removed first.
#[must_use]
pub fn choose(current: &[Voter], candidates: &[Candidate], most: usize, stay: &[Candidate]) -> Vec<Voter> {
    let total = (candidates.len() + stay.len()).min(most.min(MAX_VOTERS));
    let size = total.saturating_sub(usize::from(total.is_multiple_of(2)));
    let here = candidates.iter().filter(|one| current.contains(&one.voter)).count();
    let mut chosen: Vec<&Candidate> = stay.iter().take(size.saturating_sub(here)).collect();
    let mut left: Vec<&Candidate> = candidates.iter().collect();
    while chosen.len() < size {
        let shared = |one: &Candidate| {
            let same = |other: &&&Candidate| one.zone.is_some() && one.zone == other.zone;
            chosen.iter().filter(same).count()
        };
        let cost = |one: &&Candidate| {
            let (shared, is_new) = (shared(one), usize::from(!current.contains(&one.voter)));
            let (first, second) = if stay.is_empty() { (shared, is_new) } else { (is_new, shared) };
            (!one.witness, first, second)
        };
        let Some(best) = (0..left.len()).min_by_key(|&at| (cost(&left[at]), at)) else { break };
        chosen.push(left.remove(best));
    }
    let mut voters: Vec<Voter> = chosen.into_iter().map(|one| one.voter.clone()).collect();
    voters.sort();
    voters
}

/// State for maintaining the voter set: missing voters, and the change under way.
#[derive(Clone, Hash, Debug)]
pub struct Electorate {
    /// The grace period of missing voters: as configured, and as currently in force.
    configured: Duration,
    grace: Duration,
    /// Time since which each voter has been missing.
    missing: BTreeMap<NodeId, Instant>,
    /// Nodes that left on purpose and have not returned.
    left: BTreeSet<NodeName>,
    change: Option<Change>,
}

/// A change of voters.
#[derive(Clone, Hash, Debug)]
struct Change {
    voters: Vec<Voter>,
    /// The new voters that have supported the grant.
    heard: BTreeSet<NodeId>,
    /// Time since which a majority of the future voters has supported the grant.
    supported: Option<Instant>,
    /// Whether leases also depend on the new voters.
    joint: bool,
    /// Time since which majorities of the old and the new voters have voted under both sets.
    since: Option<Instant>,
    /// Number of the request that asked consensus to make the change.
    number: Option<u64>,
    /// End time of the change, with or without success. Leases depend on these voters for one more lease, since the
    /// update about the voters in force may be late.
    ended: Option<Instant>,
}

impl Change {
    fn to(voters: Vec<Voter>) -> Self {
        Self { voters, heard: BTreeSet::new(), supported: None, joint: false, since: None, number: None, ended: None }
    }
}

impl Electorate {
    /// Creates the state. `grace` is how long missing voters keep their place.
    pub fn new(grace: Duration) -> Self {
        Self { configured: grace, grace, missing: BTreeMap::new(), left: BTreeSet::new(), change: None }
    }

    /// Sets the grace period of missing voters, or restores the configured period. Returns the period in force.
    pub fn set_grace(&mut self, grace: Option<Duration>) -> Duration {
        self.grace = grace.unwrap_or(self.configured);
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
        configs.extend(self.coming().into_iter().flatten());
        configs.sort_unstable();
        configs.dedup();
        configs
    }

    /// Whether leases also depend on future voters.
    pub fn is_changing(&self) -> bool {
        self.change.as_ref().is_some_and(|change| change.joint)
    }

    /// Returns the future voters, once leases also depend on them.
    pub fn coming(&self) -> Option<Configs> {
        let change = self.change.as_ref().filter(|change| change.joint)?;
        Some(vec![change.voters.iter().map(|voter| voter.id).collect()])
    }

    /// Handles the result of a request to consensus. Returns whether the request was a change of voters.
    pub fn on_done(&mut self, now: Instant, number: u64) -> bool {
        let change = self.change.as_mut().filter(|change| change.number == Some(number));
        change.map(|change| change.ended = Some(now)).is_some()
    }

    /// Abandons a change. Consensus may still make it if it was asked to.
    pub fn abandon(&mut self, now: Instant) {
        self.change = self.change.take().filter(|change| change.number.is_some());
        if let Some(change) = &mut self.change {
            change.ended.get_or_insert(now);
        }
    }

    /// Drops a change that ended more than `lease` ago.
    fn let_go(&mut self, now: Instant, lease: Duration) {
        self.change.take_if(|change| change.ended.is_some_and(|ended| now.since(ended) > lease));
    }

    /// Notes the missing voters, and since when they are missing.
    fn note_missing(&mut self, now: Instant, voters: &[Voter], present: impl Fn(&Voter) -> bool) {
        self.missing.retain(|id, _| voters.iter().any(|voter| voter.id == *id && !present(voter)));
        for voter in voters.iter().filter(|voter| !present(voter)) {
            self.missing.entry(voter.id).or_insert(now);
        }
    }

    /// Returns the reason why a voter is absent.
    fn absence(&self, now: Instant, voter: &Voter, departing: &BTreeSet<NodeName>) -> Absence {
        let late = |since: &Instant| now.since(*since) >= self.grace;
        match &voter.name {
            name if self.left.contains(name) || departing.contains(name) => Absence::Left,
            _ if self.missing.get(&voter.id).is_some_and(late) => Absence::Lost,
            _ => Absence::Failed,
        }
    }
}

impl Quorum {
    /// Moves the voter set towards the wanted voters, one change at a time. Only the primary does so.
    pub(super) fn tend(&mut self, now: Now, report_of: ReportOf<'_>, out: Out<'_>) {
        self.electorate.let_go(now.at, self.longest_vote);
        let holds = |view: &ViewRecord| self.own_grant.as_ref().is_some_and(|own| own.grant.view == view.id);
        let leads = self.state.leading && self.stable.is_some();
        let Some(view) = self.view.clone().filter(|view| leads && holds(view)) else {
            self.electorate.abandon(now.at);
            return;
        };
        let current = self.state.all_voters();
        let present = |voter: &Voter| view.members.iter().any(|member| member.identity.id == voter.id);
        self.electorate.note_missing(now.at, &current, present);
        if self.electorate.change.is_none() {
            let wanted = self.wanted_voters(now, &current, report_of);
            // A leader completes a change that an earlier leader left unfinished.
            if wanted.is_empty() || wanted == current && self.state.voters.len() == 1 {
                return self.keep_copies(&current, report_of, out);
            }
            self.electorate.change = Some(Change::to(wanted));
        }
        self.advance(now, out);
    }

    /// Chooses learners, which receive the log without a vote, when few nodes vote. Of two nodes only one votes, and
    /// the other can form a new cluster if the voter is lost for good.
    fn keep_copies(&mut self, voters: &[Voter], report_of: ReportOf<'_>, out: Out<'_>) {
        let candidates = self.candidates(report_of).into_iter().map(|candidate| candidate.voter);
        let mut learners: Vec<Voter> = candidates.filter(|one| !voters.contains(one)).collect();
        let has_copy = |one: &Voter| self.state.learners.contains_key(&one.id);
        learners.sort_by_key(|one| (!has_copy(one), one.clone()));
        learners.truncate(LEAST.saturating_sub(voters.len()));
        // A learner that is away stays until another node takes its place.
        if learners.iter().all(has_copy) {
            return;
        }
        let number = self.next_number();
        self.electorate.change = Some(Change { number: Some(number), ..Change::to(voters.to_vec()) });
        out.push(Effect::Consensus(Order::SetLearners { number, learners }));
    }

    /// Returns the newest reports of the members of the view.
    pub(super) fn member_reports(&self, report_of: ReportOf<'_>) -> Vec<Arc<Report>> {
        self.view.iter().flat_map(|view| &view.members).filter_map(|member| report_of(&member.identity.name)).collect()
    }

    /// Returns the members that may vote and are not about to leave.
    fn candidates(&self, report_of: ReportOf<'_>) -> Vec<Candidate> {
        let candidates = self.member_reports(report_of).into_iter().filter_map(|report| Candidate::of(&report));
        candidates.filter(|candidate| !self.resigned().contains(&candidate.voter.name)).collect()
    }

    /// Returns the voters that the cluster should have.
    pub(super) fn wanted_voters(&self, now: Now, current: &[Voter], report_of: ReportOf<'_>) -> Vec<Voter> {
        let candidates = self.candidates(report_of);
        let VoterPolicy::Auto { most } = &self.rules.policy else { return self.pinned(current, &candidates) };
        let absence = |voter: &Voter| match self.rules.evictions.has(&voter.name) {
            true => Absence::Evicted,
            false => self.electorate.absence(now.at, voter, self.resigned()),
        };
        succeed(current, &candidates, *most as usize, absence)
    }

    /// The pinned voters that are known: present voters, and members of the view.
    fn pinned(&self, current: &[Voter], candidates: &[Candidate]) -> Vec<Voter> {
        let VoterPolicy::Pinned { names } = &self.rules.policy else { return Vec::new() };
        let known = |name: &NodeName| {
            let here = candidates.iter().map(|candidate| &candidate.voter).find(|voter| voter.name == *name);
            here.or_else(|| current.iter().find(|voter| voter.name == *name)).cloned()
        };
        let mut voters: Vec<Voter> = names.iter().filter_map(known).collect();
        voters.sort();
        voters
    }

    /// Advances a change of voters. New voters first support the grant. Then leases also depend on them. When all
    /// voters have known this for the longest validity of a vote, and the new voters hold the coordination log,
    /// consensus makes the change. So nothing outlives the voters on which it depends.
    fn advance(&mut self, now: Now, out: Out<'_>) {
        let Some(epoch) = self.own_grant.as_ref().map(|own| own.grant.epoch) else { return };
        let Some(change) = self.electorate.change.clone().filter(|change| change.number.is_none()) else { return };
        let me = self.supports();
        let until = |id: &NodeId| self.votes.until(id, epoch, me);
        for voter in change.voters.iter().filter(|voter| until(&voter.id) <= now.at) {
            if voter.id == self.me.id {
                self.asked = epoch;
            } else {
                out.push(say(&voter.name, Word::Support { epoch }));
            }
        }
        let next: Configs = vec![change.voters.iter().map(|voter| voter.id).collect()];
        // Restart the change before the new voters' votes expire, so that no node loses quorum if some of them fail. A
        // silent new voter would leave the cluster with less tolerance for failures than before.
        let soon = now.at + self.lease / 3;
        let is_silent = |id: &NodeId| until(id) <= soon;
        if backed_until(&next, until) <= soon || change.heard.iter().any(is_silent) {
            self.electorate.change = Some(Change::to(change.voters));
            return;
        }
        let new = || change.voters.iter().map(|voter| voter.id).filter(|id| !self.state.is_voter(id));
        // In a large cluster, some new voters have no prompt link to this node before leases depend on them.
        let beats = if new().any(|id| is_silent(&id)) { UNHEARD } else { HEARD };
        let heard = new().filter(|id| !is_silent(id)).chain(change.heard.iter().copied()).collect();
        let supported = change.supported.unwrap_or(now.at);
        // After this time the other members have heard from the new voters too.
        let joint = change.joint || now.at.since(supported) >= self.heartbeat * beats;
        let change = Change { supported: Some(supported), joint, heard, ..change };
        self.electorate.change = Some(change.clone());
        self.rest();
        let Some(voter_sets) = self.votes.voter_sets(epoch).filter(|_| joint) else { return };
        let knows = |id: &NodeId| me == Some(*id) || self.votes.knows(id, epoch, voter_sets.number);
        let since = is_backed(&voter_sets.sets, knows).then(|| change.since.unwrap_or(now.at));
        let mut change = Change { since, ..change };
        if since.is_some_and(|since| now.at.since(since) > self.longest_vote) && self.held {
            let (number, voters) = (self.next_number(), change.voters.clone());
            change.number = Some(number);
            out.push(Effect::Consensus(Order::SetVoters { number, voters }));
        }
        self.electorate.change = Some(change);
    }

    /// Makes the primary's leases depend on the current and the future voters.
    pub(super) fn rest(&mut self) {
        let Some(epoch) = self.own_grant.as_ref().map(|own| own.grant.epoch).filter(|_| self.state.leading) else {
            return;
        };
        let sets = self.electorate.configs(&self.state);
        let known = self.votes.voter_sets(epoch);
        if !sets.is_empty() && known.is_none_or(|known| known.sets != sets) {
            let number = known.map_or(2, |known| known.number / 2 * 2 + 2);
            self.votes.rest_on(epoch, &Arc::new(VoterSets { number, index: self.state.voters_index, sets }));
        }
    }

    /// Lets the only voter continue the grant of its earlier seat (H2). There is no other vote from which it could
    /// learn the voter sets.
    pub(super) fn rest_on_own_vote(&mut self) {
        let Some(epoch) = self.right.grant().filter(|grant| grant.primary == self.me).map(|grant| grant.epoch) else {
            return;
        };
        if self.state.leading && self.votes.voter_sets(epoch).is_none() {
            let sets = self.state.configs();
            if sets.iter().flatten().eq([&self.me.id]) {
                self.votes.rest_on(epoch, &Arc::new(VoterSets { number: 1, index: self.state.voters_index, sets }));
            }
        }
    }

    /// Drops the old voters from the leases once the log has switched to the new voters. The primary announces this,
    /// but may fail first, so each node also checks its own log.
    pub(super) fn rest_on_log(&mut self) {
        let Some(epoch) = self.right.grant().map(|grant| grant.epoch) else { return };
        let index = self.state.voters_index;
        let may_be_over = |known: &&Arc<VoterSets>| known.sets.len() == 2 && known.index < index;
        let Some(known) = self.votes.voter_sets(epoch).filter(may_be_over) else { return };
        let sets = self.state.configs();
        if sets.len() == 1 && known.sets.contains(&sets[0]) {
            let number = known.number.div_ceil(2) * 2 + 1;
            self.votes.rest_on(epoch, &Arc::new(VoterSets { number, index, sets }));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, sync::Arc, vec, vec::Vec};

    use super::{Absence, Candidate, Quorum, State, succeed};
    use crate::{
        settings::Settings,
        types::{Boot, Epoch, Grant, Identity, Incarnation, NodeId, NodeName, ViewId, ViewRecord, Voter, VoterSets},
    };

    #[test]
    fn q4_voters_before_do_not_count_when_the_log_names_the_new_ones() {
        let me = Identity { name: NodeName::new("n2").unwrap(), id: NodeId([2; 16]), boot: Boot::default() };
        let mut quorum = Quorum::new(&Settings::new("c", me.clone(), Vec::new()), None);
        let set = |numbers: &[u8]| voters(numbers).into_iter().map(|voter| (voter.id, voter.name)).collect();
        let id = ViewId { incarnation: Incarnation(1), controller: me.name.clone() };
        let grant = Grant { epoch: Epoch(7), view: id.clone(), primary: me };
        let view = ViewRecord::plain(id, Vec::new().into(), Vec::new());
        quorum.right.enter(&grant, &view, &view);
        let sets: Vec<_> =
            [&[1, 2, 9][..], &[1, 2, 3]].map(|set| voters(set).iter().map(|voter| voter.id).collect()).into();
        quorum.votes.rest_on(grant.epoch, &Arc::new(VoterSets { number: 2, index: 40, sets: sets.clone() }));
        let mut rest_on = |voters: Vec<_>, index| {
            quorum.state = State { voters, voters_index: index, ..State::default() };
            quorum.rest_on_log();
            quorum.votes.voter_sets(grant.epoch).unwrap().sets.clone()
        };
        assert_eq!(rest_on(vec![set(&[1, 2, 9])], 40), sets, "the change has not begun");
        assert_eq!(rest_on(vec![set(&[1, 2, 9]), set(&[1, 2, 3])], 41), sets, "it has not ended");
        assert_eq!(rest_on(vec![set(&[1, 2, 3])], 42), sets[1..], "n1 may have failed before it could say so");
    }

    fn voters(numbers: &[u8]) -> Vec<Voter> {
        let voter =
            |number: &u8| Voter { id: NodeId([*number; 16]), name: NodeName::new(&format!("n{number}")).unwrap() };
        numbers.iter().map(voter).collect()
    }

    fn of(current: &[u8], here: &[u8], absence: impl Fn(&Voter) -> Absence) -> Vec<Voter> {
        let here = voters(here).into_iter().map(|voter| Candidate { voter, witness: false, zone: None });
        succeed(&voters(current), &here.collect::<Vec<_>>(), 5, absence)
    }

    #[test]
    fn q4_where_fewer_are_to_vote_those_stay_that_are_there() {
        let n1_left = |voter: &Voter| if voter.id.0[0] == 1 { Absence::Left } else { Absence::Failed };
        assert_eq!(of(&[0, 1, 2, 3, 4], &[0, 3, 4], n1_left), voters(&[0, 3, 4]), "n2 has failed while n1 leaves");
        assert_eq!(of(&[0, 1, 2, 3, 4], &[0, 2, 3, 4], n1_left), voters(&[0, 2, 3]));
    }

    #[test]
    fn a_voter_that_failed_keeps_its_place_for_a_while() {
        assert_eq!(of(&[0, 1, 2], &[0, 1, 3], |_| Absence::Failed), voters(&[0, 1, 2]));
        assert_eq!(of(&[0, 1, 2], &[0, 1, 3], |_| Absence::Lost), voters(&[0, 1, 3]));
        assert_eq!(of(&[0, 1, 2], &[1, 2], |_| Absence::Left), voters(&[0, 1, 2]), "three vote at least");
    }
}
