//! One stream of `WatchNames`: all bindings first, then each change in order.

use quorate_agent_runtime::{driver::NodeReader, subscribers::Interest};
use quorate_core::{
    access::PathFilter,
    coordination::{StateChange, StateEvent, state::Binding},
};
use quorate_proto::v1::{
    Bookmark, NameSnapshot, NameUnbound, SnapshotReason, WatchNamesResponse, watch_names_response::Message,
};

use crate::shared::{
    change_feed::{ChangeFeed, ChangeFeedItem},
    context::{Caller, WatchSlot, mark_filtered},
    coordination::{binding, binding_size, bindings, end_reason},
    cursor::LogPosition,
    error::ApiError,
    leader::AtRevision,
    page::split_by_size,
    watch::Watch,
};

/// One stream of `WatchNames`.
pub struct NameWatch {
    caller: Caller,
    prefix: String,
    feed: ChangeFeed<Vec<Binding>>,
    pending: Vec<WatchNamesResponse>,
    _watcher: WatchSlot,
}

impl NameWatch {
    /// Opens a stream of the names that begin with `prefix`, after `cursor` or from now on.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`], [`ApiError::LimitReached`], [`ApiError::NotServed`].
    pub async fn open(caller: &Caller, prefix: String, cursor: &str) -> Result<Self, ApiError> {
        let cursor = caller.cursors.read_position(cursor)?;
        let watcher = caller.watch_slot()?;
        let reader_prefix = prefix.clone();
        let snapshot = move |access: NodeReader<'_>, filter: &PathFilter| {
            let state = access.state().into_iter();
            state.flat_map(|state| bindings(state, filter, &reader_prefix, "").collect::<Vec<_>>()).collect()
        };
        let feed = ChangeFeed::open(caller, Interest::paths(&prefix), cursor, snapshot).await?;
        let (caller, pending) = (caller.clone(), Vec::new());
        Ok(Self { caller, prefix, feed, pending, _watcher: watcher })
    }

    fn push(&mut self, position: LogPosition, resumable: bool, message: Message) {
        let cursor = if resumable { self.caller.cursors.write_position(position) } else { String::new() };
        let header = mark_filtered(
            self.caller.header_at_revision(AtRevision(position.revision)),
            self.feed.path_filter(),
            &self.prefix,
        );
        self.pending.push(WatchNamesResponse { header, cursor, message: Some(message) });
    }

    fn push_snapshot(&mut self, position: LogPosition, reason: SnapshotReason, all: &[Binding]) {
        let mut parts = split_by_size(all.iter().map(|bound| binding(bound, self.feed.path_filter())), binding_size);
        let count = parts.len().max(1);
        parts.resize_with(count, Vec::new);
        for (number, bindings) in parts.into_iter().enumerate() {
            let (first, more) = (number == 0, number + 1 < count);
            self.push(
                position,
                !more,
                Message::Snapshot(NameSnapshot { reason: reason.into(), bindings, more, first }),
            );
        }
    }

    fn push_change(&mut self, position: LogPosition, change: &StateChange) {
        match &change.event {
            StateEvent::Bound(bound) if bound.path.as_str().starts_with(&self.prefix) => {
                self.push(position, true, Message::Bound(binding(bound, self.feed.path_filter())));
            }
            StateEvent::Unbound { binding: previous, end } if previous.path.as_str().starts_with(&self.prefix) => {
                let unbound = NameUnbound {
                    binding: Some(binding(previous, self.feed.path_filter())),
                    reason: end_reason(*end).into(),
                };
                self.push(position, true, Message::Unbound(unbound));
            }
            _ => {}
        }
    }
}

impl Watch for NameWatch {
    type Message = WatchNamesResponse;

    async fn next(&mut self) -> Result<Vec<WatchNamesResponse>, ApiError> {
        while self.pending.is_empty() {
            match self.feed.next(&self.caller).await? {
                ChangeFeedItem::Snapshot(position, reason, all) => self.push_snapshot(position, reason, &all),
                ChangeFeedItem::Changes(changes) => {
                    changes.iter().for_each(|(position, change)| self.push_change(*position, change))
                }
                ChangeFeedItem::Idle(position) => self.push(position, true, Message::Bookmark(Bookmark {})),
            }
        }
        self.feed.on_sent();
        Ok(std::mem::take(&mut self.pending))
    }
}
