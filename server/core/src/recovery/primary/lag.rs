//! The lag of replicas in time. A replica must reach a score of its primary within `max_lag`, and then gets the next one.
//! Under writes, it may never have the latest.

use alloc::collections::BTreeMap;

use crate::types::{Duration, Instant, NodeName, ServiceName};

/// The score that a replica must reach.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct LagTarget {
    score: i64,
    /// None while the replica has the primary's latest score.
    pub(super) deadline: Option<Instant>,
}

/// The targets by service and node.
pub(super) type LagTargets = BTreeMap<(ServiceName, NodeName), LagTarget>;

impl LagTarget {
    pub(super) const fn new(score: i64) -> Self {
        Self { score, deadline: None }
    }

    /// Compares the score of a replica, and takes the primary's `latest` one as the next target if this one is over.
    /// Returns whether the replica has reached the target in time; none while that is open.
    pub(super) fn update(&mut self, now: Instant, own: Option<i64>, latest: i64, max_lag: Duration) -> Option<bool> {
        let is_reached = own >= Some(self.score.min(latest));
        let is_over = is_reached || self.deadline.is_some_and(|deadline| deadline <= now);
        if is_over {
            *self = Self::new(latest);
        }
        if own < Some(latest) {
            self.deadline = self.deadline.into_iter().chain([now + max_lag]).min();
        }
        is_over.then_some(is_reached)
    }
}
