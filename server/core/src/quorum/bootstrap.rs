//! Bootstraps a cluster for the first time, and lets an operator create a new cluster after a disaster (*refound*).
//!
//! Only nodes that never belonged to a cluster form one: if [`Forming`] allows it, and the expected number of them is in one view. So
//! agents may start at any time and in any order, and a few early nodes do not form a cluster of their own. A node that
//! has belonged to a cluster only ever continues with that cluster.
//!
//! No voter leads the new log until the expected number of nodes takes part, with a vote or without one. These nodes
//! form no other cluster, and the remaining ones are too few. So two clusters never form instead of one.

use alloc::{sync::Arc, vec::Vec};
use core::hash::Hasher;

use siphasher::sip128::{Hasher128, SipHasher24};

use super::{
    Quorum,
    consensus::Order,
    effect::{Effect, Out, send},
    electorate::{Candidate, KnownVoters, ReportOf, choose_voters},
    tally::has_majority,
};
use crate::{
    settings::Forming,
    types::{Candidacy, ClusterUid, Identity, NodeId, Now, ViewRecord, Voter, VoterPolicy},
    wire::{QuorumMessage, Report},
};

/// Reason why no new cluster is created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotRefounded {
    /// The members are agreeing on a view.
    Transition,
    /// The cluster was never formed.
    Unformed,
    /// This node has no copy of the cluster database: it never was a voter or a learner.
    NonVoter,
    /// A majority of the voters is in the view, so the view has quorum or will get it.
    Majority,
}

/// The move from a cluster to the one that replaces it.
#[derive(Clone, Hash, Debug)]
pub struct ClusterMove {
    from: ClusterUid,
    to: ClusterUid,
    /// Whether this node forms the new cluster. If not, its own log must be deleted first.
    founder: bool,
    /// The members at the time of the command. Only these follow, not lost voters that return during a slow move.
    followers: Vec<NodeId>,
}

impl Quorum {
    /// Handles an operator's request to form the cluster.
    pub fn request_forming(&mut self) {
        self.forming = Forming::Requested;
    }

    /// Forms the cluster, if that is this node's task and the conditions are met.
    pub(super) fn bootstrap(&mut self, report_of: ReportOf<'_>, out: Out<'_>) {
        let Some(view) = self.stable_since.and_then(|_| self.view.clone()).filter(|_| !self.leaving) else { return };
        if let Some(cluster) = self.state.cluster {
            return self.forward_bootstrap(cluster, report_of, out);
        }
        let expected = self.profile.bootstrap_expect as usize;
        let is_own_task = match self.forming {
            Forming::Never => false,
            Forming::Allowed => view.id.controller == self.me.name,
            Forming::Requested => true,
        };
        if expected == 0 || self.cluster.is_some() || !is_own_task {
            return;
        }
        let reports = self.member_reports(report_of);
        let has_no_cluster = |report: &Arc<Report>| report.cluster.is_none();
        if reports.len() < view.members.len() || !reports.iter().all(has_no_cluster) {
            return;
        }
        let candidates: Vec<Candidate> = reports.iter().filter_map(|report| Candidate::from_report(report)).collect();
        if candidates.len() < expected {
            return;
        }
        let max_voters = match self.rules.policy {
            VoterPolicy::Auto { most: max_voters } => (max_voters as usize).max(expected),
            VoterPolicy::Pinned { .. } => expected,
        };
        let voters = choose_voters(&[], &candidates, max_voters, &[]);
        let cluster = new_uid(&self.me, &view, None);
        self.announce_bootstrap(cluster, &voters, &voters, out);
        if voters.iter().any(|voter| voter.id == self.me.id) {
            out.push(Effect::Consensus(Order::Bootstrap { cluster, voters }));
        }
    }

    /// Forwards the announcement of a new cluster. Each voter does so, since the announcing node may be gone. Until
    /// enough nodes take part, all others that may vote must know it as well. Of two simultaneous announcements, the
    /// one with the lower uid wins.
    fn forward_bootstrap(&self, cluster: ClusterUid, report_of: ReportOf<'_>, out: Out<'_>) {
        if self.state.leader.is_some() || !self.state.is_voter(&self.me.id) {
            return;
        }
        let (voters, may_elect) = (self.state.all_voters(), self.may_elect(report_of));
        let is_behind = |report: &Arc<Report>| report.cluster.is_none_or(|reported| cluster < reported);
        let reports = self.other_members().filter_map(|peer| report_of(&peer.name)).filter(is_behind);
        let behind = reports.filter_map(|report| Candidate::from_report(&report)).map(|candidate| candidate.voter);
        let behind: Vec<Voter> = behind.filter(|voter| !may_elect || voters.contains(voter)).collect();
        self.announce_bootstrap(cluster, &voters, &behind, out);
    }

    /// Whether a node may lead the log: this node belongs to the cluster, or the expected number of members takes part
    /// in forming it.
    pub(super) fn may_elect(&self, report_of: ReportOf<'_>) -> bool {
        let takes_part =
            |report: &Arc<Report>| report.profile.candidacy != Candidacy::Never && report.cluster == self.state.cluster;
        let members = self.view.iter().flat_map(|view| &view.members);
        let reports = members.filter_map(|member| report_of(&member.identity.name));
        self.cluster.is_some() || reports.filter(takes_part).count() >= self.profile.bootstrap_expect as usize
    }

    fn announce_bootstrap(&self, cluster: ClusterUid, voters: &[Voter], recipients: &[Voter], out: Out<'_>) {
        for voter in recipients.iter().filter(|voter| self.name_of(&voter.id).is_some()) {
            out.push(send(&voter.name, QuorumMessage::Bootstrap { cluster, voters: voters.to_vec() }));
        }
    }

    /// Handles another member's announcement of a new cluster. This node takes part, with a vote if it was chosen. It
    /// belongs to the cluster as soon as the log has begun. A node without a vote cannot see this, and stays with the
    /// first announcement.
    pub(super) fn on_bootstrap(&mut self, from: &Identity, cluster: ClusterUid, voters: Vec<Voter>, out: Out<'_>) {
        let may_join = self.cluster.is_none() && self.profile.candidacy != Candidacy::Never;
        if !may_join || self.leaving || !self.is_member(from) {
            return;
        }
        let is_chosen = voters.iter().any(|voter| voter.id == self.me.id);
        let has_no_other_log = self.state.cluster.is_none_or(|known| known == cluster);
        if is_chosen && (has_no_other_log || self.state.is_voter(&self.me.id)) {
            out.push(Effect::Consensus(Order::Bootstrap { cluster, voters }));
        } else if !is_chosen && self.state.cluster.is_none() {
            out.push(Effect::Consensus(Order::Join { cluster }));
        }
    }

    /// After a disaster: creates a new cluster from this node's copy of the database. When the new log is durable, all
    /// members of the view follow.
    pub fn refound(&mut self, now: Now, out: Out<'_>) -> Result<ClusterUid, NotRefounded> {
        let (view, from) = self.may_refound(now)?;
        let to = from.successor(new_uid(&self.me, &view, Some(from)));
        let followers = view.members.iter().map(|member| member.identity.id).collect();
        self.refounding = Some(ClusterMove { from, to, founder: true, followers });
        out.push(Effect::Consensus(Order::Refound { cluster: to }));
        Ok(to)
    }

    /// Checks that this node may create a new cluster. Returns the view and the old cluster.
    pub fn may_refound(&self, now: Now) -> Result<(Arc<ViewRecord>, ClusterUid), NotRefounded> {
        let Some(view) = self.stable_since.and_then(|_| self.view.clone()) else {
            return Err(NotRefounded::Transition);
        };
        let from = self.cluster.ok_or(NotRefounded::Unformed)?;
        if self.refounding.as_ref().is_some_and(|next| !next.founder) {
            return Err(NotRefounded::Transition);
        }
        if !self.has_any_copy() {
            return Err(NotRefounded::NonVoter);
        }
        let is_present = |id: &NodeId| view.members.iter().any(|member| member.identity.id == *id);
        let mut configs = if self.has_copy() { self.state.configs() } else { Vec::new() };
        // This node's log may lack the latest change of voters.
        if configs.is_empty() || self.known_voters.index > self.state.voters_index {
            configs.push(self.known_voters.list.iter().map(|voter| voter.id).collect());
        }
        if self.granted(now).is_some() || has_majority(&configs, is_present) {
            return Err(NotRefounded::Majority);
        }
        Ok((view, from))
    }

    /// Handles the message that the sender has created a new cluster. This node follows as soon as its own log is
    /// deleted.
    pub(super) fn on_refounded(&mut self, now: Now, sender: &Identity, from: ClusterUid, to: ClusterUid, out: Out<'_>) {
        // Of two clusters that members announce at the same time, the one with the lower uid wins.
        let known_cluster = self.refounding.as_ref().filter(|next| !next.founder).map(|next| next.to).or(self.cluster);
        let wins = known_cluster.is_some_and(|known_cluster| {
            known_cluster == from
                || known_cluster.supersedes(from) && !known_cluster.supersedes(to) && to < known_cluster
        });
        // A cluster that has quorum again may have confirmed changes that the sender lacks, so its nodes do not follow.
        let has_recovered = self.cluster == Some(from) && self.granted(now).is_some();
        if wins && !has_recovered && self.is_member(sender) {
            self.refounding = Some(ClusterMove { from, to, founder: false, followers: Vec::new() });
            out.push(Effect::Consensus(Order::DeleteLog));
            self.complete_move(out);
        }
    }

    /// Completes the move to the new cluster, once the founder has the new log, or a follower has deleted its log.
    pub(super) fn complete_move(&mut self, out: Out<'_>) {
        let Some(ClusterMove { from, to, founder, followers }) = self.refounding.clone() else { return };
        if self.state.cluster != founder.then_some(to) {
            return;
        }
        self.refounding = None;
        self.discard_leases();
        self.adopt(to, out);
        let peers = self.other_members().filter(|peer| followers.contains(&peer.id));
        out.extend(peers.map(|peer| send(&peer.name, QuorumMessage::Refounded { from, to })));
    }

    /// Discards the leases and votes of the old cluster.
    fn discard_leases(&mut self) {
        self.grant_attempt = None;
        self.switch = None;
        self.end_own_grant();
        self.known_voters = KnownVoters::default();
        self.outdated_voters_index = 0;
    }
}

/// Returns a uid that no other founding has: each start of an agent has its own identity, and forms at most one cluster
/// from a view.
fn new_uid(founder: &Identity, view: &ViewRecord, from: Option<ClusterUid>) -> ClusterUid {
    let mut hasher = SipHasher24::new();
    hasher.write(&founder.boot.id);
    hasher.write_u64(view.id.incarnation.0);
    hasher.write(&from.unwrap_or_default().0);
    ClusterUid(hasher.finish128().as_bytes())
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec};

    use super::*;
    use crate::{
        database::{Applied, ChangeKind},
        quorum::consensus::{Fact, State},
        settings::Settings,
        types::{Boot, Epoch, Grant, Incarnation, Instant, Member, NodeName, Profile, ViewId, VoterSets, WallTime},
        wire::Payload,
    };

    fn node(number: u8) -> Identity {
        Identity {
            name: NodeName::new(&format!("n{number}")).unwrap(),
            id: NodeId([number; 16]),
            boot: Boot::default(),
        }
    }

    fn view(size: u8) -> Arc<ViewRecord> {
        let id = ViewId { incarnation: Incarnation(size.into()), controller: node(1).name };
        let members: Vec<_> = (1..=size).map(|number| Member::new(node(number), id.incarnation)).collect();
        Arc::new(ViewRecord::plain(id, members.into(), Vec::new()))
    }

    #[test]
    fn q8_new_nodes_form_a_cluster_only_with_a_permission_or_on_request() {
        let profile = Arc::new(Profile { bootstrap_expect: 3, ..Profile::default() });
        let report_of = |name: &NodeName| {
            Some(Arc::new(Report {
                origin: (1..=3).map(node).find(|node| node.name == *name)?,
                number: 1,
                view: None,
                unsettled: false,
                since: None,
                leaving: false,
                endpoints: Vec::new(),
                reached: Vec::new(),
                unreached: Vec::new(),
                unresponsive: Vec::new(),
                cluster: None,
                suffrage: <_>::default(),
                features_used: <_>::default(),
                has_disk_fault: false,
                profile: profile.clone(),
            }))
        };
        let forms = |forming, me, members| {
            let settings = Settings { forming, profile: profile.clone(), ..Settings::new("c", node(me), Vec::new()) };
            let (mut quorum, mut out) = (Quorum::new(&settings, None), Vec::new());
            (quorum.view, quorum.stable_since) = (Some(view(members)), Some(Instant::from_nanos(1)));
            quorum.bootstrap(&report_of, &mut out);
            !out.is_empty()
        };
        let all = [Forming::Never, Forming::Allowed, Forming::Requested];
        assert_eq!(all.map(|forming| forms(forming, 1, 3)), [false, true, true], "the controller");
        assert_eq!(all.map(|forming| forms(forming, 2, 3)), [false, false, true], "another member");
        assert_eq!(all.map(|forming| forms(forming, 1, 2)), [false; 3], "too few nodes");
    }

    #[test]
    fn voters_returning_during_a_forced_move_do_not_follow() {
        let (from, now) = (ClusterUid([7; 16]), Now { at: Instant::from_nanos(1), wall: WallTime(1) });
        let mut quorum = Quorum::new(&Settings::new("c", node(1), Vec::new()), Some(from));
        let voters = vec![(1..=5).map(node).map(|node| (node.id, node.name)).collect()];
        quorum.state = State { cluster: Some(from), voters, ..State::default() };
        (quorum.view, quorum.stable_since) = (Some(view(2)), Some(now.at));
        let mut out = Vec::new();
        let to = quorum.refound(now, &mut out).unwrap();

        (quorum.view, quorum.state.cluster) = (Some(view(5)), Some(to));
        quorum.complete_move(&mut out);
        out.retain(|effect| matches!(effect, Effect::Send { .. }));
        assert_eq!(out, [send(&node(2).name, QuorumMessage::Refounded { from, to })]);
    }

    #[test]
    fn copy_of_a_former_voter_is_outdated_until_its_log_goes_on() {
        let (cluster, now) = (Some(ClusterUid([7; 16])), Now { at: Instant::from_nanos(1), wall: WallTime(1) });
        let voters = vec![(1..=3).map(node).map(|node| (node.id, node.name)).collect()];
        let state = State { cluster, confirmed: true, voters, voters_index: 5, ..State::default() };
        let start = |outdated_index| {
            let quorum = Quorum::new(&Settings::new("c", node(1), Vec::new()), cluster);
            let mut quorum = quorum.with_outdated_voters_index(outdated_index);
            quorum.on_consensus_event(now, Fact::State(state.clone()), &mut Vec::new());
            (quorum.view, quorum.stable_since) = (Some(view(1)), Some(now.at));
            quorum
        };
        let copy = |quorum: &Quorum| (quorum.has_copy(), quorum.has_database());
        let (mut quorum, mut out) = (start(0), Vec::new());
        assert_eq!(copy(&quorum), (true, true));

        let voters = (3..=5).map(node).map(|node| Voter { id: node.id, name: node.name }).collect();
        quorum.on_message(now, &node(3), Payload::Quorum(QuorumMessage::Voters { index: 9, voters }), &mut out);
        assert!(out.contains(&Effect::Persist));
        let mut restarted = start(quorum.outdated_voters_index());
        assert_eq!([copy(&quorum), copy(&restarted)], [(false, false); 2]);
        quorum.view = Some(view(2));
        assert!(quorum.may_refound(now).is_ok(), "two former voters are no majority");

        restarted.on_consensus_event(now, Fact::State(State { voters_index: 12, ..state.clone() }), &mut out);
        assert_eq!(copy(&restarted), (true, true));
    }

    #[test]
    fn primary_seeks_another_grant_when_the_log_refuses_its_fencing_record() {
        let now = Now { at: Instant::from_nanos(1), wall: WallTime(1) };
        for (epoch, is_outdated) in [(Epoch(2), false), (Epoch(3), true)] {
            let (mut quorum, mut out) = (Quorum::new(&Settings::new("c", node(1), Vec::new()), None), Vec::new());
            quorum.state.leading = true;
            quorum.begin_own_grant(Grant { epoch: Epoch(3), view: view(2).id.clone(), primary: node(1) }, now.at);
            quorum.record_change(now, ChangeKind::Fencing { epoch, changes: Vec::new() }, &mut out);
            let (number, _) = quorum.pending_record.unwrap();
            quorum.on_proposal_done(now, number, Some(Applied::Stale { revision: 1 }), &mut out);
            assert_eq!(quorum.own_grant.unwrap().is_outdated, is_outdated);
        }
    }

    #[test]
    fn returning_member_is_reported_unreachable_to_the_log() {
        let now = Now { at: Instant::from_nanos(1), wall: WallTime(1) };
        let (mut quorum, mut out) = (Quorum::new(&Settings::new("c", node(1), Vec::new()), None), Vec::new());
        (2..=3).for_each(|size| quorum.on_view(now, &view(size), true, &mut out));
        quorum.on_stable(now, &view(3).id, &mut out);
        out.retain(|effect| matches!(effect, Effect::Consensus(Order::Unreachable { .. })));
        assert_eq!(out, [Effect::Consensus(Order::Unreachable { peer: node(3).id })]);
    }

    #[test]
    fn node_with_quorum_keeps_its_log_when_a_forced_cluster_is_announced() {
        let (from, now) = (ClusterUid([7; 16]), Now { at: Instant::from_nanos(1), wall: WallTime(1) });
        for has_quorum in [false, true] {
            let (mut quorum, view) = (Quorum::new(&Settings::new("c", node(1), Vec::new()), Some(from)), view(2));
            if has_quorum {
                let grant = Grant { epoch: Epoch(1), view: view.id.clone(), primary: node(1) };
                quorum.right.adopt_grant(&grant, &view, &view);
                let sets = vec![[node(1).id].into_iter().collect()];
                quorum.votes.update_voter_sets(grant.epoch, &Arc::new(VoterSets { number: 1, index: 1, sets }));
            }
            (quorum.view, quorum.state.cluster) = (Some(view), Some(from));
            let mut out = Vec::new();
            quorum.on_refounded(now, &node(2), from, from.successor(ClusterUid([8; 16])), &mut out);
            assert_eq!(out.contains(&Effect::Consensus(Order::DeleteLog)), !has_quorum);
        }
    }
}
