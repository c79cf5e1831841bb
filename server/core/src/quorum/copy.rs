//! Decides whether this node's copy of the cluster database counts. The leader stops sending the log to a voter that it
//! removes, often before the entry that removes it. So the log of a former voter may list it as a voter for ever.

use super::{
    Quorum,
    effect::{Effect, Out},
};
use crate::types::Suffrage;

impl Quorum {
    /// Returns whether this node has a copy of the database that is kept up to date.
    pub fn has_database(&self) -> bool {
        let has_log = self.state.cluster.is_some() && self.state.cluster == self.cluster;
        self.suffrage != Suffrage::NonVoter && has_log && !self.is_copy_outdated()
    }

    /// Returns whether this node has a copy of the database, with or without a vote.
    pub fn has_copy(&self) -> bool {
        self.state.cluster == self.cluster && self.is_in_own_log() && !self.is_copy_outdated()
    }

    /// Returns whether this node has a copy that may be outdated. After a disaster, that is better than none.
    pub(super) fn has_any_copy(&self) -> bool {
        self.state.cluster == self.cluster && !self.state.voters.is_empty()
    }

    /// Returns the value for [`DurableState::outdated_voters_index`](crate::DurableState::outdated_voters_index).
    pub fn outdated_voters_index(&self) -> u64 {
        self.outdated_voters_index
    }

    /// Restores the stored [`Self::outdated_voters_index`].
    #[must_use]
    pub fn with_outdated_voters_index(self, outdated_voters_index: u64) -> Self {
        Self { outdated_voters_index, ..self }
    }

    /// Marks the copy as outdated if other nodes know later voters without this node. The next voters that reach this
    /// node's log end the mark.
    pub(super) fn mark_outdated_copy(&mut self, out: Out<'_>) {
        let index = self.state.voters_index;
        let is_removed = self.known_voters.index > index && !self.known_voters.contains(self.me.id);
        if is_removed && self.state.confirmed && self.is_in_own_log() && self.outdated_voters_index != index {
            self.outdated_voters_index = index;
            out.push(Effect::Persist);
        }
    }

    fn is_copy_outdated(&self) -> bool {
        self.outdated_voters_index > 0 && self.outdated_voters_index == self.state.voters_index && !self.state.leading
    }

    fn is_in_own_log(&self) -> bool {
        self.state.is_voter(&self.me.id) || self.state.learners.contains_key(&self.me.id)
    }
}
