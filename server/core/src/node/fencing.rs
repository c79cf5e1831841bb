//! Gives recovery the quorum status that fencing and ordered stops need, and stores its *duties*: the records that an
//! instance may run on a node. A *seat*, which represents a cluster in a cluster of clusters, has no duties.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Effect, Node};
use crate::{
    recovery::{Absences, Conditions, RETURN_TIME},
    types::{Duration, Features, NodeId, NodeName, Now},
};

/// Time for a node to join the view after its channel is trusted.
const JOIN_TIME: Duration = Duration::from_secs(3);

impl Node {
    /// Sets the machine number and the former ids of the data folder. Agents that see the same resources share this
    /// number. Call it before the first event.
    pub fn set_machine(&mut self, machine: u64, former_ids: Vec<NodeId>) {
        self.recovery.set_machine(machine, former_ids);
    }

    /// Returns whether the agent of a node answers this agent, as a member or not.
    #[must_use]
    pub fn is_connected(&self, node: &NodeName) -> bool {
        self.channels.is_connected(node)
    }

    /// Does the fencing work of one heartbeat.
    pub(super) fn run_fencing(&mut self, now: Now, out: &mut Vec<Effect>) {
        let (conditions, can_record, mut record) = (self.fencing_conditions(now), self.quorum.can_record(), None);
        let state = &self.recovery.catalog().fencing;
        for peer in self
            .channels
            .peers_with_long_hold()
            .into_iter()
            .filter(|peer| state.needs_return_of(peer))
            .collect::<Vec<_>>()
        {
            self.channel(|channels, out| channels.limit_hold(now.at, &peer, out));
        }
        self.recovery(now, out, |recovery, out| record = recovery.on_conditions(now.at, conditions, can_record, out));
        if let Some(record) = record.filter(|_| self.features_used().contains(Features::FENCING)) {
            self.quorum(|quorum, out| quorum.record_change(now, record, out));
        }
    }

    fn fencing_conditions(&self, now: Now) -> Conditions {
        let has_duties = self.settings.seat.is_none() && self.wanted_features().contains(Features::FENCING);
        let Some(Absences { leaving, targets, mut lost }) =
            self.recovery.absences().filter(|_| self.settings.seat.is_none())
        else {
            return Conditions { has_duties, ..Conditions::default() };
        };
        let has_quorum_without = |failing: &BTreeSet<NodeName>| self.explain_quorum(now, failing, &leaving).has_quorum;
        // The fencing targets that can all be switched off without a loss of quorum.
        let mut expendable = BTreeSet::new();
        for target in targets {
            expendable.insert(target);
            if !has_quorum_without(&expendable) {
                expendable.pop_last();
            }
        }
        let is_joining = |from| now.at < from + JOIN_TIME && from <= now.at + RETURN_TIME;
        let joiners =
            lost.iter().filter(|node| self.channels.trusted_from(node).is_some_and(is_joining)).cloned().collect();
        lost.retain(|node| self.integration.report(node).is_none());
        let epoch = self.quorum.granted(now).map(|(epoch, ..)| epoch);
        Conditions {
            has_quorum: self.is_settled() && epoch == self.recovery.revision().map(|(epoch, _)| epoch),
            absent_voters: (!self.recovery.catalog().fencing.unprobed.is_empty()).then(|| self.absent_voters(now)),
            has_duties,
            quorum_ends: !leaving.is_empty() && !has_quorum_without(&BTreeSet::new()),
            expendable,
            never_seen: lost,
            rejoining: joiners,
        }
    }

    fn absent_voters(&self, now: Now) -> BTreeSet<NodeName> {
        let voters = self.quorum_status(now).voters.into_iter().map(|voter| voter.name);
        voters.filter(|voter| self.integration.members().all(|member| member.name != *voter)).collect()
    }
}
