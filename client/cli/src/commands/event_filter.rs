//! The events that `quorate events` lists and follows.

use std::time::SystemTime;

use quorate::v1::{self, EventKind};

use crate::args::EventsArgs;

/// The events to list and to follow.
pub struct EventFilter {
    /// Start of the history to list.
    pub history_request: v1::ListEventsRequest,
    /// The kinds to show; empty means all.
    pub kinds: Vec<EventKind>,
    /// Path prefix of the names and barriers to show.
    pub path_prefix: String,
}

impl EventFilter {
    pub fn new(args: &EventsArgs, now: SystemTime) -> Self {
        let since = args.since.as_ref();
        let history_request = v1::ListEventsRequest {
            cursor: since.and_then(|since| since.cursor()).unwrap_or_default().to_owned(),
            since_time: since.and_then(|since| since.time(now)).map(Into::into),
            ..v1::ListEventsRequest::default()
        };
        let kinds = args.kinds.iter().map(|&kind| kind.into()).collect();
        Self { history_request, kinds, path_prefix: args.path_prefix.clone() }
    }

    /// Whether views are selected. Only views are stored as history.
    pub fn has_views(&self) -> bool {
        self.has(EventKind::View)
    }

    /// Whether events of this kind are selected.
    pub fn has(&self, kind: EventKind) -> bool {
        self.kinds.is_empty() || self.kinds.contains(&kind)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::args::EventKindArg;
    use crate::since::Since;

    fn args(kinds: Vec<EventKindArg>) -> EventsArgs {
        EventsArgs { follow: true, since: None, kinds, path_prefix: String::new() }
    }

    #[test]
    fn since_becomes_a_cursor_or_a_time() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1000);
        let select = |since| EventFilter::new(&EventsArgs { since, ..args(Vec::new()) }, now);
        let ago = select(Some(Since::Ago(Duration::from_secs(10)))).history_request;
        assert_eq!((ago.since_time.map(|time| time.seconds), ago.cursor.as_str()), (Some(990), ""));
        let after = select(Some(Since::Cursor("c1".to_owned()))).history_request;
        assert_eq!((after.since_time, after.cursor.as_str()), (None, "c1"));
        assert_eq!(select(None).history_request, v1::ListEventsRequest::default());
    }

    #[test]
    fn only_views_are_history() {
        let select = |kinds| EventFilter::new(&args(kinds), SystemTime::UNIX_EPOCH);
        assert!(select(Vec::new()).has_views());
        assert!(select(vec![EventKindArg::ViewStable, EventKindArg::View]).has_views());
        assert!(!select(vec![EventKindArg::ViewStable]).has_views());
    }
}
