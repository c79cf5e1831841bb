//! Rate limit for warnings: the same warning about the same source is logged once a minute. A misconfigured peer
//! retries every few seconds, and a sender of garbage must not fill the disk with warnings.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use crate::lock;

/// Maximum number of remembered sources (L1).
const KEPT: usize = 1024;
/// Number of significant characters of a source or a warning. Remote parties may supply part of the text.
const LENGTH: usize = 256;
/// Minimum time between two equal warnings about the same source.
const AGAIN: Duration = Duration::from_secs(60);

/// The last warning for each source. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Throttle {
    told: Arc<Mutex<BTreeMap<String, Told>>>,
}

#[derive(Debug)]
struct Told {
    what: String,
    at: Instant,
}

impl Throttle {
    /// Records a warning, and returns whether to log it. While the table is full, warnings about new sources are
    /// suppressed.
    #[must_use]
    pub fn is_news(&self, place: &str, what: &str) -> bool {
        let (place, what, at) = (short(place), short(what), Instant::now());
        let mut told = lock(&self.told);
        if told.get(place).is_some_and(|told| told.what == what && at.duration_since(told.at) < AGAIN) {
            return false;
        }
        if told.len() >= KEPT && !told.contains_key(place) {
            told.retain(|_, told| at.duration_since(told.at) < AGAIN);
        }
        let has_room = told.len() < KEPT || told.contains_key(place);
        if has_room {
            told.insert(place.to_owned(), Told { what: what.to_owned(), at });
        }
        has_room
    }

    /// Like `is_news`, for a source where several warnings alternate. Each warning is throttled separately.
    #[must_use]
    pub fn is_news_each(&self, place: &str, what: &str) -> bool {
        self.is_news(&format!("{place} {what}"), what)
    }

    /// Returns the last warning about a source.
    #[must_use]
    pub fn last(&self, place: &str) -> Option<String> {
        lock(&self.told).get(short(place)).map(|told| told.what.clone())
    }

    /// Forgets a source that is healthy again.
    pub fn forget(&self, place: &str) {
        lock(&self.told).remove(short(place));
    }
}

/// Logs a warning if the condition holds, and a debug line otherwise: `warn_if!(should_warn, fields, "text")`.
macro_rules! warn_if {
    ($condition:expr, $($event:tt)+) => {
        if $condition { ::tracing::warn!($($event)+) } else { ::tracing::debug!($($event)+) }
    };
}
pub(crate) use warn_if;

fn short(text: &str) -> &str {
    text.char_indices().nth(LENGTH).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::{KEPT, Throttle};

    #[test]
    fn the_same_thing_at_the_same_place_is_told_once() {
        let throttle = Throttle::default();
        assert!(throttle.is_news("a:1", "expired"));
        assert!(!throttle.is_news("a:1", "expired"));
        assert!(throttle.is_news("a:1", "plain"), "something else");
        assert!(throttle.is_news("b:1", "expired"), "somewhere else");
        assert_eq!(throttle.last("a:1").as_deref(), Some("plain"));
        throttle.forget("a:1");
        assert_eq!(throttle.last("a:1"), None);
        assert!(throttle.is_news("a:1", "plain"), "again, after it was well");
    }

    #[test]
    fn l1_only_so_many_places_are_kept() {
        let throttle = Throttle::default();
        for n in 0..2 * KEPT {
            assert_eq!(throttle.is_news(&n.to_string(), "expired"), n < KEPT, "a flood is no flood of warnings");
        }
        assert_eq!(crate::lock(&throttle.told).len(), KEPT);
    }
}
