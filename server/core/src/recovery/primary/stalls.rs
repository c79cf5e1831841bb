//! Stalled replication: the score of a replica stands still while that of its primary has risen. The status reports
//! it, since a failover would lose the difference. No decision depends on it.

use alloc::collections::BTreeMap;

use super::Primary;
use crate::types::{Duration, Instant, NodeName, ServiceName};

/// Time in which the score of a replica must change after a rise of the primary's.
const STALL_TIME: Duration = Duration::from_secs(20);

/// The progress of a replica since the last change of its score.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct Progress {
    score: i64,
    /// The primary's score at that time. Fixed scores differ without a stall.
    holder_score: i64,
    /// The time at which the replica counts as stalled.
    deadline: Option<Instant>,
    pub(super) is_stalled: bool,
}

/// The progress by service and node.
pub(super) type ProgressMap = BTreeMap<(ServiceName, NodeName), Progress>;

impl Primary {
    /// Updates the progress of all replicas that have a primary.
    pub(super) fn update_progress(&mut self, now: Instant) {
        let mut all = ProgressMap::new();
        for (role, replicas, rules) in self.all_roles().filter(|(.., rules)| rules.has_score_command) {
            let holders = self.promoted_nodes(&role.name);
            let holder_score = holders.iter().filter_map(|node| self.score(replicas, rules, node)).min();
            for node in self.active_nodes(replicas) {
                let Some((score, holder_score)) = self.score(replicas, rules, &node).zip(holder_score) else {
                    continue;
                };
                let key = (replicas.clone(), node);
                let known = self
                    .roles
                    .progress
                    .get(&key)
                    .filter(|old| old.score == score && (0..holder_score).contains(&score));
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
