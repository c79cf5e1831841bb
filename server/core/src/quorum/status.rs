//! Quorum status of this node: whether it has quorum, and if not, why.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    Quorum,
    tally::{Configs, has_majority},
};
use crate::settings::Forming;
use crate::types::{
    ClusterUid, Duration, Epoch, Grant, Identity, Instant, NodeName, Now, Suffrage, ViewId, ViewRecord, Voter,
    VoterPolicy,
};

/// Reason why a node has no quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NoQuorumReason {
    /// The node leaves the cluster.
    Leaving,
    /// The cluster was never formed.
    Unformed {
        /// Number of nodes that may vote and must be in one view; 0 if it is not configured on this node.
        expected: u32,
        /// Whether this node may form the cluster then.
        forming: Forming,
    },
    /// No view is in force: the members are agreeing on the next view.
    Transition,
    /// Too few of the voters are in the view.
    Minority {
        /// Voters that are not in the view, sorted by name.
        missing: Vec<NodeName>,
        /// Whether so many voters have returned with new data folders that the others can never be a majority.
        for_good: bool,
    },
    /// A grant is pending.
    Pending,
    /// The last grant has just ended in favour of the next one.
    Renewing,
}

/// The status of quorum at a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumStatus {
    /// The epoch and view for which this node has quorum, and the guaranteed remaining time.
    pub granted: Option<(Epoch, ViewId, Duration)>,
    /// Reason why this node has no quorum.
    pub lack: Option<NoQuorumReason>,
    /// The newest grant known here.
    pub grant: Option<Grant>,
    /// Id of the cluster.
    pub cluster: Option<ClusterUid>,
    /// The leader of the log.
    pub leader: Option<NodeName>,
    /// The voters, as far as known.
    pub voters: Vec<Voter>,
    /// Policy for choosing voters.
    pub policy: VoterPolicy,
    /// Nodes that have a copy of the database without a vote, as far as known.
    pub copies: Vec<NodeName>,
}

impl Quorum {
    /// Returns the epoch and view for which this node has quorum, and the remaining time.
    pub fn granted(&self, now: Now) -> Option<(Epoch, &ViewId, Duration)> {
        if let Some((grant, until)) = self.right.current(now.at) {
            return Some((grant.epoch, &grant.view, until.since(now.at)));
        }
        // A node that votes alone has quorum even after it was suspended, since no other node can have had it. Only
        // its own vote never expires, so a majority without an end means that it votes alone.
        let grant = self.right.grant()?;
        let is_sole_voter =
            self.votes.majority_until(grant.epoch, self.own_voter_id()) == Instant::from_nanos(u64::MAX);
        is_sole_voter.then_some((grant.epoch, &grant.view, self.vote_length()))
    }

    /// The primary of the newest known grant.
    pub fn last_primary(&self) -> Option<&Identity> {
        self.right.latest_grant().map(|grant| &grant.primary)
    }

    /// Returns the voter sets whose majorities this node's lease depends on: two sets while the voters change.
    pub fn lease_voter_sets(&self) -> Option<&Configs> {
        let epoch = self.right.latest_grant()?.epoch;
        self.votes.voter_sets(epoch).map(|voter_sets| &voter_sets.sets)
    }

    /// Returns the id of the cluster that this node has joined.
    pub fn cluster(&self) -> Option<ClusterUid> {
        self.cluster
    }

    /// The voters, as far as known, and the index of the log entry that made them voters.
    pub fn voters(&self) -> (u64, &[Voter]) {
        (self.known_voters.index, &self.known_voters.list)
    }

    /// Whether leases depend on two voter sets.
    pub fn is_changing_voters(&self) -> bool {
        self.lease_voter_sets().is_some_and(|sets| sets.len() > 1)
    }

    /// Whether this node is a voter or a witness.
    pub fn is_voter(&self) -> bool {
        self.suffrage != Suffrage::NonVoter
    }

    /// Returns the voting role of this node.
    pub fn suffrage(&self) -> Suffrage {
        self.suffrage
    }

    /// The status of quorum at this node.
    pub fn status(&self, now: Now) -> QuorumStatus {
        let granted = self.granted(now).map(|(epoch, view, remaining)| (epoch, view.clone(), remaining));
        QuorumStatus {
            lack: granted.is_none().then(|| self.no_quorum_reason(now)),
            granted,
            grant: self.right.latest_grant().cloned(),
            cluster: self.cluster,
            leader: self.leader(),
            voters: self.known_voters.list.clone(),
            policy: self.rules.policy.clone(),
            copies: self.state.learners.values().cloned().collect(),
        }
    }

    fn no_quorum_reason(&self, now: Now) -> NoQuorumReason {
        if self.leaving {
            return NoQuorumReason::Leaving;
        }
        if self.right.renewal_deadline(now.at).is_some() {
            return NoQuorumReason::Renewing;
        }
        let (Some(view), Some(_)) = (&self.view, self.stable_since) else { return NoQuorumReason::Transition };
        match self.check_voter_majority(view) {
            // A node with a new disk has no cluster until there is quorum, so a permanent loss goes before `Unformed`.
            reason @ NoQuorumReason::Minority { for_good: true, .. } => reason,
            _ if self.cluster.is_none() => {
                NoQuorumReason::Unformed { expected: self.profile.bootstrap_expect, forming: self.forming }
            }
            reason => reason,
        }
    }

    /// Returns `Minority` if the view lacks a majority of the known voters, and otherwise `Pending`.
    pub(super) fn check_voter_majority(&self, view: &ViewRecord) -> NoQuorumReason {
        let is_member = |id: &_| view.members.iter().any(|member| member.identity.id == *id);
        // The voters in force: two sets during a change, as far as this node keeps the log. Voters reported by others
        // may be newer.
        let in_force = if self.suffrage == Suffrage::NonVoter { Vec::new() } else { self.state.all_voters() };
        let mut configs = if in_force.is_empty() { Vec::new() } else { self.state.configs() };
        configs.extend(
            (!self.known_voters.list.is_empty()).then(|| self.known_voters.list.iter().map(|voter| voter.id).collect()),
        );
        if configs.is_empty() || has_majority(&configs, is_member) {
            return NoQuorumReason::Pending;
        }
        let missing = in_force.iter().chain(&self.known_voters.list).filter(|voter| !is_member(&voter.id));
        let missing: BTreeSet<NodeName> = missing.map(|voter| voter.name.clone()).collect();
        let is_replaced = |voter: &&Voter| view.member(&voter.name).is_some() && !is_member(&voter.id);
        let replaced = in_force.iter().chain(&self.known_voters.list).filter(is_replaced);
        let replaced: BTreeSet<_> = replaced.map(|voter| voter.id).collect();
        let for_good = !has_majority(&configs, |id| !replaced.contains(id));
        NoQuorumReason::Minority { missing: missing.into_iter().collect(), for_good }
    }
}
