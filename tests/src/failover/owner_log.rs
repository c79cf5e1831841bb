//! Records which node had the virtual address and when, and detects two owners at once.
//!
//! An observation was true at some moment between the request and the arrival of the response. So a node is seen
//! *surely after* another node when its request was sent after the other's response had arrived. In these tests each
//! node has the address once, and never again after another node. So it is an error if an earlier owner is seen surely
//! after its successor.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Observations, shared by the observers and the tests.
#[derive(Debug, Clone, Default)]
pub struct OwnerLog {
    spans: Arc<Mutex<BTreeMap<String, Span>>>,
}

/// Period in which a node was seen to have the address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// Arrival of the first positive response.
    pub first: Instant,
    /// Start of the last request with a positive response.
    pub last_sent: Instant,
    /// Arrival of the last positive response.
    pub last: Instant,
    /// Number of positive responses.
    pub count: u64,
}

/// Two nodes had the address at once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overlap {
    /// The earlier owner.
    pub old: String,
    /// The later owner.
    pub new: String,
    /// Minimum duration of the overlap.
    pub time: Duration,
}

impl OwnerLog {
    /// Records that a node had the address at some moment between `sent` and `arrived`.
    pub fn record(&self, node: &str, sent: Instant, arrived: Instant) {
        let mut spans = self.spans.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || Span { first: arrived, last_sent: sent, last: arrived, count: 0 };
        let span = spans.entry(node.to_owned()).or_insert_with(new);
        span.first = span.first.min(arrived);
        span.last_sent = span.last_sent.max(sent);
        span.last = span.last.max(arrived);
        span.count += 1;
    }

    /// Returns all nodes that had the address, in the order of their first observation.
    #[must_use]
    pub fn spans(&self) -> Vec<(String, Span)> {
        let spans = self.spans.lock().unwrap_or_else(PoisonError::into_inner);
        let mut all: Vec<_> = spans.iter().map(|(node, span)| (node.clone(), *span)).collect();
        all.sort_by_key(|(_, span)| span.first);
        all
    }

    /// Returns the period in which a node had the address.
    #[must_use]
    pub fn span_of(&self, node: &str) -> Option<Span> {
        self.spans.lock().unwrap_or_else(PoisonError::into_inner).get(node).copied()
    }

    /// Returns the longest overlap of two owners.
    #[must_use]
    pub fn overlap(&self) -> Option<Overlap> {
        let all = self.spans();
        let pairs = all.iter().enumerate().flat_map(|(index, old)| all[index + 1..].iter().map(move |new| (old, new)));
        let overlaps = pairs.filter_map(|((old, before), (new, after))| {
            let time = before.last_sent.checked_duration_since(after.first)?;
            Some(Overlap { old: old.clone(), new: new.clone(), time })
        });
        overlaps.max_by_key(|overlap| overlap.time)
    }
}

impl fmt::Display for Overlap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} still had the address {:?} after {} was first seen to have it", self.old, self.time, self.new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a log from node, time of the request and time of the response, in milliseconds.
    fn log_of(all: &[(&str, u64, u64)]) -> OwnerLog {
        let (log, zero) = (OwnerLog::default(), Instant::now());
        let at = |millis| zero + Duration::from_millis(millis);
        all.iter().for_each(|&(node, sent, arrived)| log.record(node, at(sent), at(arrived)));
        log
    }

    #[test]
    fn concurrent_observations_are_no_overlap() {
        assert_eq!(log_of(&[("n1", 0, 1), ("n2", 5, 9), ("n1", 4, 30)]).overlap(), None);
        assert_eq!(log_of(&[("n1", 0, 1), ("n2", 5, 9), ("n1", 8, 30)]).overlap(), None);
    }

    #[test]
    fn old_owner_seen_after_new_owner_is_overlap() {
        let overlap =
            log_of(&[("n1", 0, 1), ("n2", 5, 9), ("n1", 12, 13), ("n3", 20, 21)]).overlap().expect("an overlap");
        assert_eq!((overlap.old.as_str(), overlap.new.as_str()), ("n1", "n2"));
        assert_eq!(overlap.time, Duration::from_millis(3));
    }

    #[test]
    fn owners_are_ordered_by_first_response() {
        let all = log_of(&[("n2", 0, 5), ("n1", 7, 8), ("n2", 6, 10)]).spans();
        assert_eq!(all.iter().map(|(node, _)| node.as_str()).collect::<Vec<_>>(), ["n2", "n1"]);
        assert_eq!(all[0].1.count, 2);
    }
}
