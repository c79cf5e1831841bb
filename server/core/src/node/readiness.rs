//! Readiness of a node: whether its data is current (C3), and whether the cluster can rely on it again after its start
//! (C5). A *grant* gives quorum to one view. *Seeds* are the configured addresses of peers.

use super::{Departure, Node};
use crate::{
    quorum::NoQuorumReason,
    status::ViewState,
    types::{Duration, Epoch, Instant, NodeName, Now},
};

/// Time for which a node may lack quorum or a current copy before its data counts as stale. A change of the grant
/// takes less.
const STALE_GRACE: Duration = Duration::from_millis(500);
/// Age at which a voter's copy of the database is no longer current.
const MAX_LAG: Duration = Duration::from_secs(2);
/// Time that a node waits for silent seeds, or for direct links to the voters. The wait is limited, since
/// a slow network looks the same as machines that do not exist yet, or as a path that was broken before.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why the data of a node may be out of date.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StaleReason {
    /// The node belongs to no formed cluster.
    #[error("has not joined a cluster")]
    NotJoined,
    /// The node has no quorum.
    #[error("has no quorum")]
    NoQuorum,
    /// The node lacks the present sessions, names and barriers. Its database and values are current.
    #[error("has no current copy of the sessions and locks")]
    Coordination,
    /// The node votes, and has not applied the present grant, lags behind other voters, or its disk fails.
    #[error("has no current copy of the cluster database")]
    Database,
}

/// The reason why it is not safe yet to stop another node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NotReady {
    /// The node is leaving.
    #[error("the node is leaving the cluster")]
    Leaving,
    /// The node has had no view.
    #[error("the node has had no view since it started")]
    NoView,
    /// The node is new and alone, and some of its seeds are silent or have no address yet.
    #[error("the node has a new data folder, and waits for an answer from its seeds")]
    Searching,
    /// The data of the node is stale.
    #[error("the node {0}")]
    Stale(StaleReason),
    /// The grant or the voters do not include this start of the node yet.
    #[error("the node is still joining: the cluster does not count on its vote yet")]
    Joining,
}

/// The state of a node as health checks and clients see it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Readiness {
    /// Reason why the data of the node may be out of date; none while it is current.
    pub stale: Option<StaleReason>,
    /// Reason why the node is not ready; none while it is. A node whose cluster was never formed is ready, so that the
    /// next node starts.
    pub not_ready: Option<NotReady>,
    /// Whether the node is in a minority or in no cluster. Unlike a change of leader, this state lasts.
    pub is_cut_off: bool,
    /// Whether the cluster refuses the node because an operator has evicted it.
    pub is_evicted: bool,
}

impl Readiness {
    /// Returns why the database and the values may be out of date. They do not depend on sessions.
    #[must_use]
    pub fn stale_storage(&self) -> Option<StaleReason> {
        self.stale.filter(|reason| *reason != StaleReason::Coordination)
    }
}

impl Default for Readiness {
    fn default() -> Self {
        Self {
            stale: Some(StaleReason::NotJoined),
            not_ready: Some(NotReady::NoView),
            is_cut_off: false,
            is_evicted: false,
        }
    }
}

/// The earlier observations that readiness depends on.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadinessState {
    /// Last time at which the data was current.
    current_at: Option<Instant>,
    /// Time since which the data has been current under a grant of the present view.
    settled_since: Option<Instant>,
    /// Whether this start of the node has been ready in a formed cluster.
    has_joined: bool,
    replication: ReplicationLag,
    /// Last time at which the node had current data without a vote; none once its copy of the database is that recent.
    non_voter_at: Option<Instant>,
    /// Whether the node was in a minority or in no cluster at the last heartbeat.
    is_cut_off: bool,
    /// Whether a peer has refused the node as evicted, and no link has come up since then.
    pub(super) is_evicted: bool,
    /// Time of the node's first view.
    first_view_at: Option<Instant>,
    /// Whether the node has stopped waiting for its seeds.
    has_searched: bool,
    /// Whether a report names a cluster, in the reports of `reports_version`.
    is_cluster_reported: bool,
    reports_version: Option<u64>,
}

/// The age of this node's copy of the log.
#[derive(Clone, Debug, Default)]
struct ReplicationLag {
    /// An index that this node lacks, and the time at which others had applied it.
    target: Option<(u64, Instant)>,
    /// This node has all entries that others had applied at this time.
    complete_at: Instant,
}

impl ReplicationLag {
    fn update(&mut self, now: Instant, own: u64, highest: u64) {
        if own >= highest {
            *self = Self { target: None, complete_at: now };
            return;
        }
        if let Some((_, at)) = self.target.take_if(|(index, _)| own >= *index) {
            self.complete_at = at;
        }
        self.target.get_or_insert((highest, now));
    }

    fn is_lagging(&self, now: Instant) -> bool {
        self.target.is_some() && now.since(self.complete_at) >= MAX_LAG
    }
}

impl ReadinessState {
    /// Returns the reason why the data is stale; none if the data is current, or was within [`STALE_GRACE`].
    fn stale(&mut self, now: Instant, lag: Option<StaleReason>) -> Option<StaleReason> {
        if lag.is_none() {
            self.current_at = Some(now);
        }
        lag.filter(|_| self.current_at.is_none_or(|at| now.since(at) >= STALE_GRACE))
    }
}

impl Node {
    /// Updates the observations that readiness depends on. Call it at each heartbeat, with the index of the last log
    /// entry that this node has applied.
    pub fn update_progress(&mut self, now: Now, index: u64) {
        self.channels.applied = index;
        let highest = if self.quorum.is_voter() { self.channels.highest_applied() } else { 0 };
        self.readiness_state.replication.update(now.at, index, highest);
        let complete_at = self.readiness_state.replication.complete_at;
        self.readiness_state.non_voter_at.take_if(|at| self.quorum.is_voter() && complete_at > *at);
        self.readiness_state.is_cut_off = self.quorum.granted(now).is_none()
            && matches!(
                self.quorum.status(now).lack,
                Some(NoQuorumReason::Minority { .. } | NoQuorumReason::Unformed { .. })
            );
    }

    /// Whether this node has become a voter, and its own copy of the database is still older than the data that it has
    /// read from the leader.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        self.quorum.is_voter() && self.readiness_state.non_voter_at.is_some()
    }

    /// Whether this node is the only voter, and other members are about to get its data and vote.
    #[must_use]
    pub fn awaits_copies(&self, now: Now) -> bool {
        self.quorum.awaits_copies(now, &|name| self.integration.report(name).cloned())
    }

    /// Returns the readiness of the node. Call it after each event. `applied` is the last epoch in this node's copy of the cluster
    /// database; none while its disk fails.
    pub fn readiness(&mut self, now: Now, applied: Option<Epoch>) -> Readiness {
        let is_formed = self.quorum.cluster().is_some() || self.is_cluster_reported();
        let lag = if is_formed { self.lag(now, applied) } else { self.lag_without_quorum() };
        let stale = self.readiness_state.stale(now.at, lag);
        if is_formed && lag.is_none() && !self.quorum.is_voter() {
            self.readiness_state.non_voter_at = Some(now.at);
        }
        if is_formed && !self.readiness_state.has_joined {
            self.readiness_state.has_joined = self.has_joined(now, lag.is_none());
        }
        let not_ready = match stale {
            _ if self.departure != Departure::Staying => Some(NotReady::Leaving),
            _ if self.integration.view().1 == ViewState::Forming => Some(NotReady::NoView),
            _ if !is_formed => self.is_searching(now.at).then_some(NotReady::Searching),
            Some(reason) => Some(NotReady::Stale(reason)),
            None => (!self.readiness_state.has_joined).then_some(NotReady::Joining),
        };
        let [is_cut_off, is_evicted] =
            [self.readiness_state.is_cut_off, self.readiness_state.is_evicted].map(|is_so| is_so && stale.is_some());
        Readiness { stale, not_ready, is_cut_off, is_evicted }
    }

    /// Whether the report of any node names a cluster. This is how a node with a new disk learns that a cluster exists.
    fn is_cluster_reported(&mut self) -> bool {
        let version = self.integration.reports_version();
        if self.readiness_state.reports_version.replace(version) != Some(version) {
            self.readiness_state.is_cluster_reported =
                self.integration.reports().any(|report| report.cluster.is_some());
        }
        self.readiness_state.is_cluster_reported
    }

    fn is_searching(&mut self, now: Instant) -> bool {
        let is_alone = self.integration.view().0.is_none_or(|view| view.members.len() < 2);
        let waited = now.since(*self.readiness_state.first_view_at.get_or_insert(now));
        let may_have_peers = self.channels.may_have_peers() || self.discovery.has_empty_source();
        self.readiness_state.has_searched |= !is_alone || !may_have_peers || waited >= SEARCH_TIMEOUT;
        !self.readiness_state.has_searched
    }

    fn lag(&self, now: Now, applied: Option<Epoch>) -> Option<StaleReason> {
        let Some((epoch, ..)) = self.quorum.granted(now) else {
            return Some(if self.quorum.cluster().is_some() { StaleReason::NoQuorum } else { StaleReason::NotJoined });
        };
        if self.quorum.is_voter() && (applied < Some(epoch) || self.readiness_state.replication.is_lagging(now.at)) {
            return Some(StaleReason::Database);
        }
        (!self.coordination.is_served() || self.coordination.state().is_none()).then_some(StaleReason::Coordination)
    }

    /// Returns the lag of a node without a formed cluster. A node that expects no quorum has only its view, which is
    /// current unless the node is alone in it.
    fn lag_without_quorum(&self) -> Option<StaleReason> {
        let has_peers = self.integration.view().0.is_some_and(|view| view.members.len() > 1);
        (self.settings.profile.bootstrap_expect > 0 || !has_peers).then_some(StaleReason::NotJoined)
    }

    fn has_joined(&mut self, now: Now, is_current: bool) -> bool {
        let since = (is_current && self.is_settled()).then(|| self.readiness_state.settled_since.unwrap_or(now.at));
        self.readiness_state.settled_since = since;
        let report_of = |name: &NodeName| self.integration.report(name).cloned();
        since.is_some_and(|since| {
            !self.quorum.awaits_vote(now, since, &report_of)
                && (self.reaches_voters() || now.at.since(since) >= SEARCH_TIMEOUT)
        })
    }

    /// Whether this node, if it votes, has a direct link to each other voter of the view. A relay is not enough, since
    /// the relaying node may be the next to stop.
    fn reaches_voters(&self) -> bool {
        self.voter_peers.iter().all(|voter| self.integration.is_trusted(voter))
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Instant, ReadinessState, ReplicationLag, STALE_GRACE, StaleReason::NoQuorum};

    #[test]
    fn c3_lag_is_measured_in_time_not_entries() {
        let lags_at = |own: fn(u64) -> u64| {
            let mut replication = ReplicationLag::default();
            let lags = |tick: &u64| {
                let now = Instant::ZERO + Duration::from_millis(100 * tick);
                replication.update(now, own(*tick), 1000 * tick);
                replication.is_lagging(now)
            };
            (0..100).filter(lags).collect::<alloc::vec::Vec<_>>()
        };
        assert_eq!(lags_at(|tick| 1000 * tick.saturating_sub(5)), [], "half a second behind");
        assert!(lags_at(|tick| if tick < 50 { 0 } else { 1000 * tick }).into_iter().eq(20..50), "stuck, then complete");
        assert!(lags_at(|tick| 100 * tick).ends_with(&[97, 98, 99]), "ever further behind");
    }

    #[test]
    fn c3_data_is_stale_from_the_start_and_again_after_the_grace() {
        let (mut state, start) = (ReadinessState::default(), Instant::ZERO);
        assert_eq!(state.stale(start, Some(NoQuorum)), Some(NoQuorum));
        assert_eq!(state.stale(start, None), None);
        assert_eq!(state.stale(start + (STALE_GRACE - Duration::from_millis(1)), Some(NoQuorum)), None);
        assert_eq!(state.stale(start + STALE_GRACE, Some(NoQuorum)), Some(NoQuorum));
    }
}
