//! Stalled replication: the score of a replica stands still while that of its primary has risen. A failover would
//! lose the difference, so the replica leaves the in-sync set.

use alloc::collections::BTreeMap;

use super::Primary;
use crate::{
    types::{Duration, Instant, NodeName, ServiceName},
    wire::UnitState,
};

/// Time in which the score of a replica must change after a rise of the primary's.
const STALL_TIME: Duration = Duration::from_secs(20);

/// The progress of a replica since the last change of its score.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct Progress {
    /// Its last usable score. One that fails, or is not read in maintenance, shows no progress.
    score: Option<i64>,
    /// The primary's score at that time. Fixed scores differ without a stall.
    holder_score: i64,
    /// The time at which the replica counts as stalled.
    deadline: Option<Instant>,
    is_stalled: bool,
}

/// The progress by service and node.
pub(super) type ProgressMap = BTreeMap<(ServiceName, NodeName), Progress>;

impl Primary {
    pub(super) fn is_stalled(&self, replicas: &ServiceName, node: &NodeName) -> bool {
        self.roles.progress.get(&(replicas.clone(), node.clone())).is_some_and(|progress| progress.is_stalled)
    }

    /// Updates the progress of all replicas that have a primary.
    pub(super) fn update_progress(&mut self, now: Instant) {
        let mut all = ProgressMap::new();
        for (role, replicas, rules) in self.all_roles().filter(|(.., rules)| rules.has_score_command) {
            let holders = self.promoted_nodes(&role.name);
            let Some(holder_score) = holders.iter().filter_map(|node| self.score(replicas, rules, node)).min() else {
                continue;
            };
            for (_, node) in self.units_in(replicas, &[UnitState::Ready]) {
                let key = (replicas.clone(), node.clone());
                let known = self.roles.progress.get(&key);
                let score = self.score(replicas, rules, node).filter(|score| *score >= 0).or_else(|| known?.score);
                let known = known.filter(|old| old.score == score && score < Some(holder_score));
                let mut progress =
                    known.copied().unwrap_or(Progress { score, holder_score, deadline: None, is_stalled: false });
                if holder_score > progress.holder_score {
                    progress.is_stalled = now >= *progress.deadline.get_or_insert(now + STALL_TIME);
                }
                all.insert(key, progress);
            }
        }
        if let Some(next) = all.values().filter_map(|progress| progress.deadline).filter(|time| *time > now).min() {
            self.roles.check_at(next);
        }
        self.roles.progress = all;
    }
}
