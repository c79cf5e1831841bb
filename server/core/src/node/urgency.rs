//! Decides whether this node needs its peers urgently, because the cluster does not work without them. It then
//! readmits unstable peers sooner.

use super::Node;
use crate::{
    quorum::NoQuorumReason,
    types::{Duration, Now},
};

/// Time for which quorum may be missing before peers are needed urgently. A remaining majority regains quorum sooner.
/// So a flapping peer is not readmitted just because its own loss cost the others quorum for a moment (V6).
const URGENCY_DELAY: Duration = Duration::from_secs(2);

impl Node {
    /// Notifies the lower layers when the cluster has not worked here for a while, and when it works again (Q5). The
    /// cluster works when there is quorum and coordination has its state: a majority that lost the state needs the
    /// nodes that have it. Nodes that cannot get quorum never become urgent.
    pub(super) fn update_urgency(&mut self, now: Now) {
        let expects_quorum = self.quorum.cluster().is_some() || self.settings.profile.bootstrap_expect > 0;
        let is_available = self.quorum.granted(now).is_some() && self.coordination.is_served();
        self.unavailable_since =
            if expects_quorum && !is_available { self.unavailable_since.or(Some(now.at)) } else { None };
        // A view without a majority cannot regain quorum by waiting, so it is urgent at once.
        let is_minority = || matches!(self.quorum.status(now).lack, Some(NoQuorumReason::Minority { .. }));
        let urgent = self.is_unavailable(now) || self.unavailable_since.is_some() && is_minority();
        self.channel(|channels, out| channels.set_urgent(now.at, urgent, out));
        self.integration.set_urgent(urgent);
    }

    /// Whether the cluster has not worked here for a while.
    pub(super) fn is_unavailable(&self, now: Now) -> bool {
        self.unavailable_since.is_some_and(|since| now.at.since(since) >= URGENCY_DELAY)
    }
}
