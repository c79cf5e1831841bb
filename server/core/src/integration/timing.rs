//! The times of integration. In a large cluster they grow with its size, and with each failed attempt. So overload makes the
//! nodes slower, and never busier (V9).

use super::{Integration, transition::Settling};
use crate::types::{Duration, Features, LARGE_CLUSTER_SLOWDOWN, MAX_SMALL_CLUSTER, Now};

/// Factor by which the map must be steady for longer before a first view. Forming nodes also collect their updates for
/// longer.
const FORMING_SETTLE_FACTOR: u32 = 4;
/// Number of abandoned attempts after which the timeouts of a transition stop doubling.
pub(super) const MAX_DOUBLINGS: u32 = 2;

impl Integration {
    /// Whether the times of a large cluster apply.
    pub fn is_large(&self) -> bool {
        self.large_size > 0
    }

    /// Counts the nodes that are connected, or about to join. The times of a large cluster apply only if all of these know them. Seats have times of
    /// their own.
    pub(super) fn update_size(&mut self, connected: &[bool]) {
        // The first report of a node names no links.
        let counts =
            |&number: &usize| connected[number] || self.reports.at(number).is_some_and(|report| report.since.is_none());
        let reports = || self.reports.numbers().filter(counts).filter_map(|number| self.reports.at(number));
        let size = reports().count().max(self.members().count());
        let is_supported = reports().all(|report| report.profile.features.contains(Features::LARGE_CLUSTERS));
        let is_large = size > MAX_SMALL_CLUSTER && is_supported && self.settings.seat.is_none();
        self.large_size = if is_large { size as u32 } else { 0 };
    }

    /// Returns the time within which all watchers notice nodes that fell silent together.
    pub(super) fn silence_spread(&self) -> Duration {
        self.settings.heartbeat * if self.is_large() { LARGE_CLUSTER_SLOWDOWN } else { 1 } + self.settings.settle_time
    }

    /// Whether all members are in the map. Nobody waits for the transition then, except the nodes that join.
    pub(super) fn is_only_growing(&self) -> bool {
        self.members().all(|identity| self.map.get(&identity.name) == Some(identity))
    }

    /// Returns the time for which the map must have been steady.
    pub(super) fn steady_time(&self) -> Duration {
        let nodes_per_step = if self.is_large() && self.is_only_growing() { 10 } else { 100 };
        let least = if self.current.is_none() { FORMING_SETTLE_FACTOR } else { 1 };
        self.settings.settle_time * (1 + self.large_size / nodes_per_step).max(least)
    }

    /// Returns the longest time for which changes of the map can delay a transition.
    pub(super) fn settle_limit(&self) -> Duration {
        self.settings.settle_max * if self.is_large() && self.is_only_growing() { 1 + self.large_size / 50 } else { 1 }
    }

    /// Whether this node was late so recently that further nodes of a large cluster may be waiting to be heard.
    pub(super) fn is_behind(&self, now: Now) -> bool {
        self.is_large() && self.late_at.is_some_and(|at| now.at.since(at) < self.steady_time())
    }

    /// Returns the timeout of one phase of a transition.
    pub(super) fn phase_timeout(&self, settling: &Settling) -> Duration {
        self.settings.phase_timeout * (self.size_factor() << settling.abandoned())
    }

    /// Returns how long a node waits for a better one to admit it, before it leads a view of its own.
    pub(super) fn admission_wait(&self) -> Duration {
        self.settings.form_time * 9 * if self.is_large() { 1 + self.large_size / 50 } else { 1 }
    }

    /// Returns the timeout for reaching a peer for the first time.
    pub(super) fn reach_timeout(&self) -> Duration {
        self.settings.detect_timeout * 2 * self.size_factor()
    }

    /// Returns the factor for timeouts of work that all nodes do at the same time.
    fn size_factor(&self) -> u32 {
        if self.is_large() { 2 + self.large_size / 100 } else { 1 }
    }
}
