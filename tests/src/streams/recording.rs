//! Recording of one event stream: its messages in order, each with its arrival time and its agent.

use std::{fmt, time::Instant};

use quorate::v1::{self, SnapshotReason, ViewState, event::Kind, watch_events_response::Message};

use crate::views::{ViewKey, id_of, names_of};

/// Recording of one stream.
#[derive(Debug, Clone, Default)]
pub(super) struct Recording {
    pub(super) entries: Vec<Entry>,
}

/// One message, or the end of a connection.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// Arrival time.
    pub(super) at: Instant,
    /// The agent it came from; empty for the end of a connection.
    pub(super) from: String,
    /// Cursor that resumes after this entry; empty for the end of a connection.
    pub(super) cursor: String,
    /// Content of the entry.
    pub(super) content: Content,
}

#[derive(Debug, Clone)]
pub(super) enum Content {
    Snapshot { reason: SnapshotReason, view: Option<v1::View>, state: ViewState },
    View(v1::View),
    Started { left: Option<ViewKey> },
    Stable(ViewKey),
    Bookmark,
    Ended(String),
}

impl Recording {
    /// Records a message.
    pub(super) fn record(&mut self, message: v1::WatchEventsResponse) {
        let from = message.header.map(|header| header.node_name).unwrap_or_default();
        let content = match message.message {
            Some(Message::Snapshot(snapshot)) => {
                let (reason, state) = (snapshot.reason(), snapshot.state());
                Content::Snapshot { reason, view: snapshot.view, state }
            }
            Some(Message::Event(event)) => match event.kind.expect("an event of a known kind") {
                Kind::View(view) => Content::View(view),
                Kind::TransitionStarted(started) => {
                    Content::Started { left: started.left_view_id.as_ref().map(ViewKey::from) }
                }
                Kind::ViewStable(stable) => {
                    Content::Stable(stable.view_id.as_ref().map(ViewKey::from).expect("a view id"))
                }
                Kind::Quorum(_)
                | Kind::Session(_)
                | Kind::Name(_)
                | Kind::Barrier(_)
                | Kind::Recovery(_)
                | Kind::Refusal(_) => Content::Bookmark,
            },
            Some(Message::Bookmark(_) | Message::Coordination(_) | Message::Recovery(_)) | None => Content::Bookmark,
        };
        self.entries.push(Entry { at: Instant::now(), from, cursor: message.cursor, content });
    }

    /// Records the end of a connection, unless the previous entry is also an end.
    pub(super) fn record_end(&mut self, cause: String) {
        if !matches!(self.entries.last(), None | Some(Entry { content: Content::Ended(_), .. })) {
            let (from, cursor) = (String::new(), String::new());
            self.entries.push(Entry { at: Instant::now(), from, cursor, content: Content::Ended(cause) });
        }
    }

    /// Whether any message has arrived.
    pub(super) fn has_started(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns the cursor to resume from; empty at first.
    pub(super) fn cursor(&self) -> &str {
        self.entries.iter().rfind(|entry| !entry.cursor.is_empty()).map_or("", |entry| entry.cursor.as_str())
    }

    /// Returns the views that were reported as events.
    pub(super) fn views(&self) -> impl Iterator<Item = &v1::View> {
        self.entries.iter().filter_map(|entry| match &entry.content {
            Content::View(view) => Some(view),
            _ => None,
        })
    }

    /// Whether this view was reported as stable.
    pub(super) fn has_stable(&self, id: &ViewKey) -> bool {
        self.entries.iter().any(|entry| entry.content.is_stable(id))
    }

    /// Whether the last reported view is this view, and was reported as stable.
    pub(super) fn ends_stable_with(&self, id: &ViewKey) -> bool {
        let last = self.entries.iter().rev().find(|entry| !matches!(entry.content, Content::Bookmark));
        last.is_some_and(|entry| entry.content.is_stable(id))
    }

    /// Returns the arrival time of the first view after `since` for which `condition` is true.
    pub(super) fn reported_at(&self, since: Instant, condition: impl Fn(&v1::View) -> bool) -> Option<Instant> {
        let mut later = self.entries.iter().filter(|entry| entry.at >= since);
        later.find(|entry| matches!(&entry.content, Content::View(view) if condition(view))).map(|entry| entry.at)
    }
}

impl Content {
    fn is_stable(&self, id: &ViewKey) -> bool {
        match self {
            Self::Stable(stable) => stable == id,
            Self::Snapshot { view: Some(view), state: ViewState::Stable, .. } => id_of(view) == *id,
            _ => false,
        }
    }
}

impl fmt::Display for Recording {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(first) = self.entries.first() else { return f.write_str("  nothing") };
        for entry in self.entries.iter().filter(|entry| !matches!(entry.content, Content::Bookmark)) {
            writeln!(f, "  {:8.3?} {:3} {}", entry.at - first.at, entry.from, entry.content)?;
        }
        Ok(())
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Snapshot { reason, view, state } => {
                let view = view.as_ref().map(|view| (id_of(view), names_of(view)));
                write!(f, "snapshot {} {view:?} {}", reason.as_str_name(), state.as_str_name())
            }
            Self::View(view) => {
                let parents: Vec<_> = view.parents.iter().map(ViewKey::from).collect();
                let missed = if view.missed { " missed" } else { "" };
                write!(f, "view {:?} {:?} after {parents:?}{missed}", id_of(view), names_of(view))
            }
            Self::Started { left } => write!(f, "transition started, left {left:?}"),
            Self::Stable(id) => write!(f, "stable {id:?}"),
            Self::Bookmark => f.write_str("bookmark"),
            Self::Ended(cause) => write!(f, "connection ended: {cause}"),
        }
    }
}
