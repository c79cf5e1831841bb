//! Rate limit for warnings: the same warning about the same source is logged once a minute. A misconfigured peer
//! retries every few seconds, and a sender of garbage must not fill the disk with warnings.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use crate::lock;

/// Maximum number of remembered sources (L1).
const MAX_SOURCES: usize = 1024;
/// Number of significant characters of a source or a warning. Remote parties may supply part of the text.
const MAX_CHARS: usize = 256;
/// Minimum time between two equal warnings about the same source.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// The last warning for each source. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Throttle {
    warnings: Arc<Mutex<BTreeMap<String, LastWarning>>>,
}

#[derive(Debug)]
struct LastWarning {
    text: String,
    at: Instant,
}

impl Throttle {
    /// Records a warning, and returns whether to log it. While the table is full, warnings about new sources are
    /// suppressed.
    #[must_use]
    pub fn should_log(&self, source: &str, text: &str) -> bool {
        let (source, text, at) = (truncate(source), truncate(text), Instant::now());
        let mut last = lock(&self.warnings);
        if last.get(source).is_some_and(|last| last.text == text && at.duration_since(last.at) < REPEAT_INTERVAL) {
            return false;
        }
        if last.len() >= MAX_SOURCES && !last.contains_key(source) {
            last.retain(|_, last| at.duration_since(last.at) < REPEAT_INTERVAL);
        }
        let has_room = last.len() < MAX_SOURCES || last.contains_key(source);
        if has_room {
            last.insert(source.to_owned(), LastWarning { text: text.to_owned(), at });
        }
        has_room
    }

    /// Like `should_log`, for a source where several warnings alternate. Each warning is throttled separately.
    #[must_use]
    pub fn should_log_each(&self, source: &str, text: &str) -> bool {
        self.should_log(&format!("{source} {text}"), text)
    }

    /// Returns the last warning about a source.
    #[must_use]
    pub fn last(&self, source: &str) -> Option<String> {
        lock(&self.warnings).get(truncate(source)).map(|last| last.text.clone())
    }

    /// Forgets a source that is healthy again.
    pub fn forget(&self, source: &str) {
        lock(&self.warnings).remove(truncate(source));
    }
}

/// Logs a warning if the condition holds, and a debug line otherwise: `warn_if!(should_warn, fields, "text")`.
#[macro_export]
macro_rules! warn_if {
    ($condition:expr, $($event:tt)+) => {
        if $condition { ::tracing::warn!($($event)+) } else { ::tracing::debug!($($event)+) }
    };
}

fn truncate(text: &str) -> &str {
    text.char_indices().nth(MAX_CHARS).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::{MAX_SOURCES, Throttle};

    #[test]
    fn same_warning_of_one_source_is_logged_once() {
        let throttle = Throttle::default();
        assert!(throttle.should_log("a:1", "expired"));
        assert!(!throttle.should_log("a:1", "expired"));
        assert!(throttle.should_log("a:1", "plain"), "something else");
        assert!(throttle.should_log("b:1", "expired"), "somewhere else");
        assert_eq!(throttle.last("a:1").as_deref(), Some("plain"));
        throttle.forget("a:1");
        assert_eq!(throttle.last("a:1"), None);
        assert!(throttle.should_log("a:1", "plain"), "again, after it was well");
    }

    #[test]
    fn l1_number_of_sources_is_bounded() {
        let throttle = Throttle::default();
        for n in 0..2 * MAX_SOURCES {
            assert_eq!(
                throttle.should_log(&n.to_string(), "expired"),
                n < MAX_SOURCES,
                "a flood is no flood of warnings"
            );
        }
        assert_eq!(crate::lock(&throttle.warnings).len(), MAX_SOURCES);
    }
}
