//! Status of the node, collected from its layers for the API.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::Node;
use crate::{
    quorum::{self, Candidate, Explanation, NotRefounded, QuorumStatus, connectivity, tally::Configs},
    status::{LinkStatus, MembershipState, NodeStatus, ViewStatus},
    types::{ClusterUid, Duration, Epoch, History, NodeName, Now, Profile, ViewId, Voter, service::LossTimes},
};

impl Node {
    /// Returns the view and its state at this node.
    #[must_use]
    pub fn view(&self) -> ViewStatus {
        let (view, state) = self.integration.view();
        ViewStatus { view: view.cloned(), state }
    }

    /// All nodes that are known, members first, then by name; this node is one of them.
    #[must_use]
    pub fn nodes(&self, now: Now) -> Vec<NodeStatus> {
        let reported = self.integration.reports().map(|report| report.origin.name.clone());
        let linked = self.links.iter().map(|(name, _)| name.clone());
        let evicted = self.integration.evictions().names();
        let mut names: BTreeSet<NodeName> = reported.chain(linked).chain(evicted).collect();
        names.insert(self.settings.identity.name.clone());
        let mut nodes: Vec<NodeStatus> = names.iter().filter_map(|name| self.node(now, name)).collect();
        nodes.sort_by(|a, b| {
            (a.membership != MembershipState::Member, &a.name).cmp(&(b.membership != MembershipState::Member, &b.name))
        });
        nodes
    }

    /// Returns the nodes to which this node has a link. They are few, however large the cluster is.
    pub fn linked_nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.links.iter().map(|(name, _)| name)
    }

    /// Returns the status of one node.
    #[must_use]
    pub fn node(&self, now: Now, name: &NodeName) -> Option<NodeStatus> {
        let report = self.integration.report(name);
        let link = self.links.get(name);
        let is_me = *name == self.settings.identity.name;
        let evicted = self.integration.evictions().has(name);
        let (view, _) = self.integration.view();
        let member = view.and_then(|view| view.member(name));
        let (identity, endpoints) = match (is_me, report, link) {
            (true, ..) => (Some(self.settings.identity.clone()), self.settings.endpoints.clone()),
            (false, Some(report), _) => (Some(report.origin.clone()), report.endpoints.clone()),
            (false, None, Some(link)) => (Some(link.peer().clone()), link.hello().endpoints.clone()),
            (false, None, None) if evicted => (None, Vec::new()),
            (false, None, None) => return None,
        };
        let leaving = if is_me { self.integration.is_leaving() } else { report.is_some_and(|report| report.leaving) };
        let membership = match (evicted, leaving, member.is_some()) {
            (true, ..) => MembershipState::Evicted,
            (_, true, _) => MembershipState::Leaving,
            (_, _, true) => MembershipState::Member,
            _ => MembershipState::Outsider,
        };
        let own_view = view.filter(|view| is_me || view.member(name).is_some()).map(|view| view.id.clone());
        Some(NodeStatus {
            name: name.clone(),
            since: member.map(|member| member.since).or_else(|| report.and_then(|report| report.since)),
            view: report.and_then(|report| report.view.clone()).max(own_view),
            identity,
            membership,
            endpoints,
            distrust: if is_me { self.channels.distrust_level() > 0 } else { self.channels.peer_distrusts(name) },
            link: if is_me { None } else { self.link_status(now, name) },
            profile: self.profile_of(name).cloned().unwrap_or_default(),
            suffrage: if is_me {
                self.quorum.suffrage()
            } else {
                report.map(|report| report.suffrage).unwrap_or_default()
            },
        })
    }

    /// Returns the profile of this node, or of another node that has reported.
    pub(super) fn profile_of(&self, name: &NodeName) -> Option<&Arc<Profile>> {
        if name == self.name() { Some(&self.settings.profile) } else { Some(&self.integration.report(name)?.profile) }
    }

    fn link_status(&self, now: Now, name: &NodeName) -> Option<LinkStatus> {
        let link = self.links.get(name)?;
        let channels = self.channels.status(now.at, name, &link.hello().endpoints, link.active());
        Some(LinkStatus { channels, ..link.status(now.at) })
    }

    /// The views known.
    #[must_use]
    pub fn history(&self) -> &History {
        self.integration.history()
    }

    /// Returns the epoch and the view under which this node has quorum now, and the guaranteed remaining time.
    #[must_use]
    pub fn granted(&self, now: Now) -> Option<(Epoch, &ViewId, Duration)> {
        self.quorum.granted(now)
    }

    /// Returns the epoch of which this node is the primary, and the guaranteed remaining time. No other node is a
    /// primary during that time.
    #[must_use]
    pub fn primary_lease(&self, now: Now) -> Option<(Epoch, Duration)> {
        let (epoch, _, remaining) = self.quorum.granted(now).filter(|_| self.quorum.is_primary())?;
        Some((epoch, remaining))
    }

    /// Whether this node is the primary of the newest epoch that it knows, whether or not it may act now.
    #[must_use]
    pub fn is_last_primary(&self) -> bool {
        self.quorum.last_primary() == Some(&self.settings.identity)
    }

    /// Returns the voter sets whose majorities this node's lease needs: two sets while the voters change.
    #[must_use]
    pub fn lease_voter_sets(&self) -> Option<&Configs> {
        self.quorum.lease_voter_sets()
    }

    /// The status of quorum.
    #[must_use]
    pub fn quorum_status(&self, now: Now) -> QuorumStatus {
        self.quorum.status(now)
    }

    /// Whether this node has a copy of the cluster database that is kept up to date: it votes, and has caught up.
    #[must_use]
    pub fn has_current_database(&self) -> bool {
        self.quorum.has_database() && !self.is_catching_up()
    }

    /// Returns whether this node has a copy of the cluster database, with or without a vote.
    #[must_use]
    pub fn has_copy(&self) -> bool {
        self.quorum.has_copy()
    }

    /// Returns the uid of the cluster that this node has joined.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterUid> {
        self.quorum.cluster()
    }

    /// Whether an operator could create a new cluster from this node's copy of the database.
    ///
    /// # Errors
    /// [`NotRefounded`] says why not.
    pub fn may_refound(&self, now: Now) -> Result<(), NotRefounded> {
        self.quorum.may_refound(now).map(drop)
    }

    /// Returns how long services may keep running here after a loss of quorum.
    #[must_use]
    pub fn loss_times(&self) -> LossTimes {
        self.settings.loss_times()
    }

    /// This node's name.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.settings.identity.name
    }

    /// Whether this node leads the log.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.quorum.leader().as_ref() == Some(&self.settings.identity.name)
    }

    /// The effect on quorum if some nodes failed and others left.
    #[must_use]
    pub fn explain_quorum(&self, now: Now, failing: &BTreeSet<NodeName>, leaving: &BTreeSet<NodeName>) -> Explanation {
        let reports = self.integration.members().filter_map(|member| self.integration.report(&member.name));
        let candidates: Vec<Candidate> = reports.filter_map(|report| Candidate::from_report(report)).collect();
        let status = self.quorum.status(now);
        let explanation = quorum::explain(&status, &candidates, failing, leaving);
        let names = self.integration.members().map(|member| member.name.clone());
        let remaining: Vec<NodeName> =
            names.filter(|name| !failing.contains(name) && !leaving.contains(name)).collect();
        let cut_off =
            connectivity::cut_off_voters(&explanation.remaining, &remaining, |a, b| self.integration.is_broken(a, b));
        if cut_off.is_empty() {
            return explanation;
        }
        quorum::explain(&status, &candidates, &failing.iter().chain(cut_off).cloned().collect(), leaving)
    }

    /// Returns the index of the log entry that last set the voters, and these voters, as far as known.
    #[must_use]
    pub fn voters(&self) -> (u64, &[Voter]) {
        self.quorum.voters()
    }

    /// Returns the score for this node's distrust of its timers, 0 to 8.
    #[must_use]
    pub fn distrust(&self) -> u32 {
        self.channels.distrust_level()
    }
}
