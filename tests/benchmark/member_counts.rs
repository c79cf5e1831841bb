//! Records the member counts that one member saw, with their times.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use tokio::time::{sleep, timeout};

/// Polling interval. Changes are timestamped on arrival, so polling costs no precision.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Member counts that one member saw. Clones share the record.
#[derive(Debug, Clone, Default)]
pub(crate) struct MemberCounts(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The number of members seen last, and since when.
    last: Option<(Instant, usize)>,
    /// All member counts that were seen.
    counts: BTreeSet<usize>,
}

impl MemberCounts {
    /// Records the current member count.
    pub(crate) fn record(&self, count: usize) {
        let mut state = self.lock();
        if state.last.is_none_or(|(_, last)| last != count) {
            state.last = Some((Instant::now(), count));
            state.counts.insert(count);
        }
    }

    /// Records a member count from before the observation began.
    pub(crate) fn record_past(&self, count: usize) {
        self.lock().counts.insert(count);
    }

    /// Returns the number of distinct member counts.
    pub(crate) fn distinct(&self) -> usize {
        self.lock().counts.len()
    }

    /// Returns the latest member count.
    fn last(&self) -> Option<usize> {
        self.lock().last.map(|(_, count)| count)
    }

    /// Returns since when the member has seen `count` members, if that is its current count.
    fn since(&self, count: usize) -> Option<Instant> {
        self.lock().last.filter(|(_, last)| *last == count).map(|(at, _)| at)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Waits until every member in `members` sees `count` members. Returns the time from `start` until the last of them did.
///
/// # Errors
/// After `limit`, with the counts that the members see instead.
pub(crate) async fn wait_for_count(
    members: &[MemberCounts],
    count: usize,
    start: Instant,
    limit: Duration,
) -> Result<Duration, String> {
    let reached_at = async {
        loop {
            let since: Option<Vec<Instant>> = members.iter().map(|member| member.since(count)).collect();
            if let Some(last) = since.and_then(|since| since.into_iter().max()) {
                return last.saturating_duration_since(start);
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(limit, reached_at).await.map_err(|_| {
        let reached = members.iter().filter(|member| member.since(count).is_some()).count();
        let mut others: Vec<_> = members.iter().filter_map(MemberCounts::last).filter(|last| *last != count).collect();
        others.sort_unstable();
        others.dedup();
        let total = members.len();
        format!("after {} s {reached} of {total} saw {count} members, others {others:?}", limit.as_secs())
    })
}
