//! The longest time that any session may last, as recorded in the cluster database.
//!
//! The state is lost when a majority of the voters restarts, but a client may rely on its locks until its session time
//! is over. So the database must know a session time before a session with this time is opened, and a new state grants
//! no name for the recorded time (S1). The recorded time decreases slowly after long sessions have ended, so a single
//! long session does not delay every later restart.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{Coordination, Denial, LimitKind, Request, effect::Out, state::TTL_RANGE};
use crate::{
    types::{Duration, Instant, NodeName},
    wire::Act,
};

/// Interval of the check whether sessions have become much shorter.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The lowest recorded value. Most sessions are shorter.
const MIN_RECORDED_TTL: Duration = Duration::from_secs(10);

/// The primary's state for changing the recorded time.
#[derive(Clone, Hash, Debug)]
pub struct TtlTracker {
    /// The value that the database is asked to record. Until then, the lower of this and the recorded value counts.
    requested: Option<Duration>,
    /// The requests that wait for the new value, by node and request number.
    parked: BTreeMap<(NodeName, u64), Request>,
    checked_at: Instant,
}

impl TtlTracker {
    /// Creates the state for the primary of a new grant.
    pub fn new(now: Instant) -> Self {
        Self { requested: None, parked: BTreeMap::new(), checked_at: now }
    }

    /// Whether a request opens a session that may last longer than the database certainly allows for.
    pub fn exceeds(&self, recorded: Duration, request: &Request) -> bool {
        let recorded_ttl = self.requested.map_or(recorded, |requested| requested.min(recorded));
        ttl(request).is_some_and(|ttl| TTL_RANGE.contains(&ttl) && ttl > recorded_ttl)
    }

    /// Parks a request until the database has recorded its session time.
    pub fn park(&mut self, from: &NodeName, number: u64, request: Request, limit: usize) -> Result<(), Denial> {
        if self.parked.len() >= limit {
            return Err(Denial::Limit { what: LimitKind::Requests, limit: limit as u64 });
        }
        self.requested = self.requested.or_else(|| ttl(&request).map(whole_seconds));
        self.parked.insert((from.clone(), number), request);
        Ok(())
    }

    /// Handles a newly recorded value. Returns the requests that need not wait any more.
    fn on_recorded(&mut self, recorded: Duration) -> BTreeMap<(NodeName, u64), Request> {
        if self.requested != Some(recorded) {
            return BTreeMap::new();
        }
        let exceeds = |request: &Request| ttl(request).is_some_and(|ttl| ttl > recorded);
        let (waiting, ready) = core::mem::take(&mut self.parked).into_iter().partition(|(_, request)| exceeds(request));
        self.parked = waiting;
        self.requested = self.parked.values().filter_map(ttl).max().map(whole_seconds);
        ready
    }

    /// Checks from time to time whether all sessions are much shorter than the recorded value.
    fn lower_if_due(&mut self, now: Instant, recorded: Duration, longest_ttl: impl FnOnce() -> Option<Duration>) {
        if self.requested.is_none() && now.since(self.checked_at) >= CHECK_INTERVAL {
            self.checked_at = now;
            let longest_ttl = longest_ttl().map(whole_seconds).unwrap_or_default().max(MIN_RECORDED_TTL);
            self.requested = (longest_ttl * 2 <= recorded).then_some(longest_ttl);
        }
    }
}

impl Coordination {
    /// The value that the database must record, if it differs.
    #[must_use]
    pub fn requested_longest_ttl(&self) -> Option<Duration> {
        self.leader.as_ref().and_then(|leader| leader.ttl_tracker.requested)
    }

    /// Handles the database's value for the longest time that a session lasts after its last keep-alive.
    pub fn on_longest_ttl(&mut self, now: Instant, ttl: Duration, out: Out<'_>) {
        self.longest_ttl = ttl;
        let Some(leader) = &mut self.leader else { return };
        for ((from, number), request) in leader.ttl_tracker.on_recorded(ttl) {
            self.execute_batch(now, &from, Vec::from([(number, request)]), out);
        }
        self.deliver_deferred(out);
        self.advance_commit(now, out);
    }

    /// Asks the database for a lower value when all sessions have been much shorter than the recorded value for a
    /// while.
    pub(super) fn check_longest_ttl(&mut self, now: Instant) {
        let (Some(leader), Some(replica)) = (&mut self.leader, &self.replica) else { return };
        // A new primary may undo the uncommitted end of a session, so look only at a fully committed state.
        if replica.is_committed() && !replica.state.is_held_off() {
            leader.ttl_tracker.lower_if_due(now, self.longest_ttl, || replica.state.longest_ttl());
        }
    }
}

/// Returns the session time of a request that opens a session.
fn ttl(request: &Request) -> Option<Duration> {
    if let Act::Open(opening) = &request.act { Some(opening.ttl) } else { None }
}

/// Rounds up to whole seconds, so that sessions of many different times do not each cause a write to the database.
fn whole_seconds(ttl: Duration) -> Duration {
    Duration::from_secs(ttl.as_secs() + u64::from(ttl.subsec_nanos() > 0))
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{CHECK_INTERVAL, MIN_RECORDED_TTL, TtlTracker};
    use crate::{
        types::{Duration, Instant, NodeName, Secret},
        wire::{Act, Denial, LimitKind, Opening, Request},
    };

    fn secs(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    fn at(secs: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(secs)
    }

    fn n1() -> NodeName {
        NodeName::new("n1").unwrap()
    }

    fn open(ttl: Duration) -> Request {
        let (secret, label, group, client) = (Secret([7; 16]), "".into(), "".into(), "c".into());
        let opening = Opening { ttl, secret, label, group, client, node: n1(), member: None };
        Request { session: None, id: None, act: Act::Open(opening), permission: None }
    }

    /// Reports `ttl` as recorded. Returns the numbers of the requests that need not wait any more.
    fn recorded(tracker: &mut TtlTracker, ttl: Duration) -> Vec<u64> {
        tracker.on_recorded(ttl).into_iter().map(|((_, number), _)| number).collect()
    }

    #[test]
    fn s1_longer_session_waits_until_its_ttl_is_recorded() {
        let mut tracker = TtlTracker::new(at(0));
        assert!(!tracker.exceeds(secs(10), &open(secs(10))));
        assert!(tracker.exceeds(secs(10), &open(Duration::from_millis(19_001))));
        assert!(!tracker.exceeds(secs(10), &open(secs(4000))), "which is refused");
        for (number, ttl) in [(1, Duration::from_millis(19_001)), (2, secs(60)), (3, secs(30))] {
            tracker.park(&n1(), number, open(ttl), 3).unwrap();
        }
        let full = Err(Denial::Limit { what: LimitKind::Requests, limit: 3 });
        assert_eq!(tracker.park(&n1(), 4, open(secs(20)), 3), full);
        assert_eq!(tracker.requested, Some(secs(20)));
        assert_eq!(recorded(&mut tracker, secs(12)), vec![], "somebody else's doing");
        assert_eq!(recorded(&mut tracker, secs(20)), vec![1]);
        assert_eq!(tracker.requested, Some(secs(60)), "then at once for all others");
        assert_eq!(recorded(&mut tracker, secs(60)), vec![2, 3]);
        assert_eq!(tracker.requested, None);
    }

    #[test]
    fn s1_lower_ttl_applies_as_soon_as_it_is_requested() {
        let mut tracker = TtlTracker::new(at(0));
        tracker.lower_if_due(at(59), secs(3600), || Some(secs(30)));
        assert_eq!(tracker.requested, None, "not yet");
        tracker.lower_if_due(at(0) + CHECK_INTERVAL, secs(50), || Some(secs(30)));
        assert_eq!(tracker.requested, None, "not worth it");
        tracker.lower_if_due(at(200), secs(3600), || Some(secs(30)));
        assert_eq!(tracker.requested, Some(secs(30)));
        assert!(tracker.exceeds(secs(3600), &open(secs(31))), "the database may say 30 s by now");
        tracker.park(&n1(), 1, open(secs(3600)), 3).unwrap();
        assert_eq!(tracker.requested, Some(secs(30)), "one after the other");
        assert_eq!(recorded(&mut tracker, secs(30)), vec![]);
        assert_eq!(tracker.requested, Some(secs(3600)));
        assert_eq!(recorded(&mut tracker, secs(3600)), vec![1]);
        tracker.lower_if_due(at(400), secs(3600), || None);
        assert_eq!(tracker.requested, Some(MIN_RECORDED_TTL));
    }
}
