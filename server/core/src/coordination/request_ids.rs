//! The ids of recent requests whose responses their sessions have dropped. A retry of such a request must not run again (C6).
//!
//! The ids expire by each replica's own clock, so they are no part of the state. Only the primary consults them, and a
//! refusal is not in the log.

use alloc::{
    collections::{BTreeSet, VecDeque},
    vec::Vec,
};

use crate::types::{Duration, Instant};

/// Time for which an id is kept: the window of retries, and the time that an attempt may be under way.
const RETENTION: Duration = Duration::from_secs(90);
/// Ids that are added within this time expire together.
const BUCKET_SPAN: Duration = Duration::from_millis(100);
/// Number of ids at which the primary refuses further requests (L1).
pub const MAX_REQUEST_IDS: usize = 8_000_000;

/// The digests of the ids.
#[derive(Clone, Hash, Debug, Default)]
pub struct RequestIds {
    all: BTreeSet<u64>,
    /// The digests in the order of their arrival, each bucket with the end of its span.
    buckets: VecDeque<(Instant, Vec<u64>)>,
}

impl RequestIds {
    pub fn insert(&mut self, now: Instant, digest: u64) {
        self.all.insert(digest);
        match self.buckets.back_mut() {
            Some((end, bucket)) if now < *end => bucket.push(digest),
            _ => self.buckets.push_back((now + BUCKET_SPAN, Vec::from([digest]))),
        }
    }

    /// Forgets the oldest bucket that is due. One at a time, so that no step takes long.
    pub fn expire(&mut self, now: Instant) {
        if let Some((_, bucket)) = self.buckets.pop_front_if(|(end, _)| *end + RETENTION <= now) {
            for digest in bucket {
                self.all.remove(&digest);
            }
        }
    }

    pub fn contains(&self, digest: u64) -> bool {
        self.all.contains(&digest)
    }

    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns the digests from this one on, in ascending order.
    pub fn iter_from(&self, first: u64) -> impl Iterator<Item = u64> {
        self.all.range(first..).copied()
    }
}
