//! What the layers above need to know of quorum: the current grant, and the voters on which its primary depends.

use alloc::collections::BTreeSet;

use super::{Quorum, RecordedGrants, tally::Configs};
use crate::types::{Epoch, Grant, Instant, NodeId, Voter};

/// Tells one ground from another at little cost.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Ground {
    epoch: Option<Epoch>,
    is_primary: bool,
    voters: (u64, usize, bool),
}

impl Quorum {
    /// A summary that changes whenever the layers above must be told.
    pub fn ground(&self) -> Ground {
        let is_primary = self.is_primary();
        let voters = (self.state.voters_index, self.state.voters.len(), self.electorate.is_changing());
        let voters = if is_primary { voters } else { <_>::default() };
        Ground { epoch: self.grant().map(|grant| grant.epoch), is_primary, voters }
    }

    /// The grant in force here.
    pub fn grant(&self) -> Option<&Grant> {
        self.right.grant()
    }

    /// Whether this node holds it.
    pub fn is_primary(&self) -> bool {
        self.own_grant.as_ref().is_some_and(|own| self.grant() == Some(&own.grant))
    }

    /// Since when no node outside the view could act, if this node is the primary.
    pub fn alone_since(&self) -> Option<Instant> {
        self.own_grant.as_ref().map(|own| own.alone)
    }

    /// Returns the latest grants that this node has had recorded.
    pub fn recorded_grants(&self) -> &RecordedGrants {
        &self.recorded
    }

    /// The voters by whose majorities the primary goes.
    pub fn configs(&self) -> Configs {
        self.electorate.configs(&self.state)
    }

    /// The voters that never come back: members go by their names, with other data folders.
    pub fn replaced(&self) -> BTreeSet<NodeId> {
        let member = |voter: &Voter| self.view.as_ref().and_then(|view| view.member(&voter.name));
        let is_replaced = |voter: &Voter| member(voter).is_some_and(|member| member.identity.id != voter.id);
        self.state.all_voters().into_iter().filter(is_replaced).map(|voter| voter.id).collect()
    }

    /// The voters that are to come, if they change.
    pub fn coming(&self) -> Option<Configs> {
        self.electorate.coming()
    }

    /// Notes whether the future voters hold the coordination log. They do not vote before.
    pub fn note_held(&mut self, held: bool) {
        self.held = held;
    }
}
