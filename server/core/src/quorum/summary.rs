//! The quorum state that the layers above need: the current *grant*, which gives quorum to one view, and the voters on
//! which the grant's leading member, the *primary*, depends.

use alloc::collections::BTreeSet;

use super::{Quorum, RecordedGrants, tally::Configs};
use crate::types::{Epoch, Grant, Instant, NodeId, Voter};

/// A summary of the grant and the voters that is cheap to compare.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct QuorumSummary {
    epoch: Option<Epoch>,
    is_primary: bool,
    /// At the primary: the log index of the voters, the number of their sets, and whether they are changing.
    voters: (u64, usize, bool),
}

impl Quorum {
    /// Returns a summary that changes whenever the layers above must be notified.
    pub fn summary(&self) -> QuorumSummary {
        let is_primary = self.is_primary();
        let voters = (self.state.voters_index, self.state.voters.len(), self.electorate.is_changing());
        let voters = if is_primary { voters } else { <_>::default() };
        QuorumSummary { epoch: self.grant().map(|grant| grant.epoch), is_primary, voters }
    }

    /// The grant in force here.
    pub fn grant(&self) -> Option<&Grant> {
        self.right.grant()
    }

    /// Whether this node is the primary of the grant in force.
    pub fn is_primary(&self) -> bool {
        self.own_grant.as_ref().is_some_and(|own| self.grant() == Some(&own.grant))
    }

    /// Since when no node outside the view could act, if this node is the primary.
    pub fn exclusive_since(&self) -> Option<Instant> {
        self.own_grant.as_ref().map(|own| own.exclusive_since)
    }

    /// Returns the latest grants that this node has had recorded.
    pub fn recorded_grants(&self) -> &RecordedGrants {
        &self.recorded
    }

    /// Returns the voter sets whose majorities the primary needs.
    pub fn voter_configs(&self) -> Configs {
        self.electorate.configs(&self.state)
    }

    /// Returns the voters that never come back, because members with other data folders have their names.
    pub fn replaced_voters(&self) -> BTreeSet<NodeId> {
        let member = |voter: &Voter| self.view.as_ref().and_then(|view| view.member(&voter.name));
        let is_replaced = |voter: &Voter| member(voter).is_some_and(|member| member.identity.id != voter.id);
        self.state.all_voters().into_iter().filter(is_replaced).map(|voter| voter.id).collect()
    }

    /// Returns the future voters, if the voters are changing.
    pub fn future_voters(&self) -> Option<Configs> {
        self.electorate.future_voters()
    }

    /// Records whether the future voters hold the coordination log. They do not become voters before that.
    pub fn set_log_replicated(&mut self, is_replicated: bool) {
        self.is_log_replicated = is_replicated;
    }
}
