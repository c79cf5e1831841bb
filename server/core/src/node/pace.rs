//! Decides whether the times of a large cluster apply to heartbeats and leases.

use super::Node;
use crate::types::Pace;

impl Node {
    /// Passes the pace to the channels and to quorum. Heartbeats slow down only once the leases are long, and votes are long
    /// only once the next start of this node would wait for them (Q1).
    pub(super) fn update_pace(&mut self) {
        let (is_large, has_large_grant) = (self.integration.is_large(), self.quorum.has_large_grant());
        self.channels.set_pace(match (is_large, has_large_grant) {
            (false, _) => Pace::Small,
            (true, Some(false)) => Pace::Growing,
            (true, Some(true) | None) => Pace::Large,
        });
        if is_large && has_large_grant == Some(true) && self.long_votes_write.is_none() {
            self.integration(|integration, out| {
                integration.persist(out);
            });
        }
        self.quorum
            .allow_long_votes(is_large && self.long_votes_write.is_some_and(|write| write <= self.durable_write));
    }

    /// Returns whether the write with this number says that this node may have given long votes. All later ones do so, too.
    pub(super) fn stores_long_votes(&mut self, write: u64) -> bool {
        self.long_votes_write = self.long_votes_write.or(self.integration.is_large().then_some(write));
        self.long_votes_write.is_some()
    }
}
