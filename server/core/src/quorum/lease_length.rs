//! The length of votes and leases. They are longer in a large cluster, whose heartbeats are slower.

use super::Quorum;
use crate::types::{Duration, Now};

impl Quorum {
    /// Handles the start of the node. `had_long_votes` is whether an earlier start may have given long votes.
    pub fn on_start(&mut self, now: Now, had_long_votes: bool) {
        if self.cluster.is_some() {
            self.right.on_start(now.at + if had_long_votes { self.long_lease } else { self.lease } + self.slack);
        }
    }

    /// Sets whether this node may give long votes under the grant of a large view. It must be durable that it may (Q1).
    pub fn allow_long_votes(&mut self, is_allowed: bool) {
        self.allows_long_votes = is_allowed;
    }

    /// Whether the grant in force is that of a large view; none without a grant.
    pub fn has_large_grant(&self) -> Option<bool> {
        self.right.grant().map(|_| self.right.is_large_cluster())
    }

    /// Returns the validity of this node's votes, on a path without delay.
    pub(super) fn vote_length(&self) -> Duration {
        if self.allows_long_votes && self.right.is_large_cluster() { self.long_lease } else { self.lease }
    }

    /// Returns the longest validity of any node's vote for the newest grant.
    pub(super) fn max_vote_time(&self) -> Duration {
        self.slack + if self.right.is_large_cluster() { self.long_lease } else { self.lease }
    }
}
