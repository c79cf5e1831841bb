//! Records the member counts that one member saw, with their times.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use tokio::time::{sleep, timeout};

/// Polling interval. Changes are timestamped on arrival, so polling costs no precision.
const PAUSE: Duration = Duration::from_millis(5);

/// Member counts that one member saw. Clones share the record.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sightings(Arc<Mutex<Seen>>);

#[derive(Debug, Default)]
struct Seen {
    /// The number of members seen last, and since when.
    last: Option<(Instant, usize)>,
    /// All member counts that were seen.
    counts: BTreeSet<usize>,
}

impl Sightings {
    /// Records the current member count.
    pub(crate) fn see(&self, count: usize) {
        let mut seen = self.lock();
        if seen.last.is_none_or(|(_, last)| last != count) {
            seen.last = Some((Instant::now(), count));
            seen.counts.insert(count);
        }
    }

    /// Records a member count from before the observation began.
    pub(crate) fn saw(&self, count: usize) {
        self.lock().counts.insert(count);
    }

    /// Returns the number of distinct member counts.
    pub(crate) fn different(&self) -> usize {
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

    fn lock(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Waits until every member in `all` sees `count` members. Returns the time from `start` until the last of them did.
///
/// # Errors
/// After `limit`, with the counts that the members see instead.
pub(crate) async fn all_see(
    all: &[Sightings],
    count: usize,
    start: Instant,
    limit: Duration,
) -> Result<Duration, String> {
    let seen = async {
        loop {
            let since: Option<Vec<Instant>> = all.iter().map(|one| one.since(count)).collect();
            if let Some(last) = since.and_then(|since| since.into_iter().max()) {
                return last.saturating_duration_since(start);
            }
            sleep(PAUSE).await;
        }
    };
    timeout(limit, seen).await.map_err(|_| {
        let reached = all.iter().filter(|one| one.since(count).is_some()).count();
        let mut others: Vec<_> = all.iter().filter_map(Sightings::last).filter(|last| *last != count).collect();
        others.sort_unstable();
        others.dedup();
        let of = all.len();
        format!("after {} s {reached} of {of} saw {count} members, others {others:?}", limit.as_secs())
    })
}
