//! One stream of `WatchNames`: all bindings first, then each change in order.

use std::sync::Arc;

use futures_util::StreamExt as _;
use quorate_agent_runtime::subscribers::Interest;
use quorate_core::coordination::{StateChange, StateEvent};
use quorate_proto::v1::{
    Binding, Bookmark, NameSnapshot, NameUnbound, WatchNamesResponse, watch_names_response::Message,
};

use crate::shared::{
    change_feed::{ChangeFeed, ChangeFeedItem},
    context::{Caller, WatchSlot, mark_filtered},
    coordination::{binding, binding_size, bindings, end_reason},
    cursor::LogPosition,
    error::ApiError,
    leader::AtRevision,
    snapshot::{Part, StateCopy},
    watch::Watch,
};

/// One stream of `WatchNames`.
pub struct NameWatch {
    caller: Caller,
    prefix: String,
    feed: ChangeFeed<Binding>,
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
        let list = move |StateCopy { state, filter, .. }| {
            let prefix = reader_prefix.clone();
            let items = async_stream::stream! {
                for bound in bindings(&state, &filter, &prefix, "") {
                    let message = binding(&bound, &filter);
                    let bytes = binding_size(&message);
                    yield (message, bytes);
                }
            };
            items.boxed()
        };
        let feed = ChangeFeed::open(caller, Interest::paths(&prefix), cursor, Arc::new(list)).await?;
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
                ChangeFeedItem::Snapshot(position, reason, Part { items: bindings, first, more }) => {
                    let snapshot = NameSnapshot { reason: reason.into(), bindings, more, first };
                    self.push(position, !more, Message::Snapshot(snapshot));
                }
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
