//! The stream of `WatchQuorum`: each change of quorum, and between them a new promise before the last one ends (M3).

use std::{sync::Arc, time::Duration};

use quorate_agent_runtime::driver::QuorumState;
use quorate_proto::v1::{self, Bookmark, WatchQuorumResponse, watch_quorum_response::Message};
use tokio::{sync::watch, time::sleep};

use crate::shared::{
    context::{Caller, Context, WatchSlot},
    error::ApiError,
    quorum::quorum,
    watch::{BOOKMARK_INTERVAL, Watch},
};

/// Number of messages within the time of one promise.
const RENEWALS_PER_PROMISE: u32 = 3;
/// Shortest time between two renewals, as when the lease runs out.
const MIN_RENEWAL_INTERVAL: Duration = Duration::from_millis(10);

/// One stream of `WatchQuorum`.
#[derive(Debug)]
pub(super) struct QuorumWatch {
    context: Arc<Context>,
    updates: watch::Receiver<QuorumState>,
    /// The status that the reader has, without its time.
    sent: Option<v1::Quorum>,
    /// Time until the next message.
    pause: Duration,
    _watcher: WatchSlot,
}

impl QuorumWatch {
    pub(super) fn open(caller: &Caller) -> Result<Self, ApiError> {
        let (watcher, updates) = (caller.quorum_watch_slot()?, caller.handle.watch_quorum());
        Ok(Self { context: Arc::clone(&caller.context), updates, sent: None, pause: Duration::ZERO, _watcher: watcher })
    }
}

impl Watch for QuorumWatch {
    type Message = WatchQuorumResponse;

    async fn next(&mut self) -> Result<Vec<WatchQuorumResponse>, ApiError> {
        tokio::select! {
            () = sleep(self.pause) => {}
            changed = self.updates.changed() => changed.map_err(|_| ApiError::Stopping)?,
            () = self.context.stopping.cancelled() => return Err(ApiError::Stopping),
        }
        self.updates.mark_unchanged();
        let (status, now) = self.context.quorum_promises.get(&self.context.handle).await?;
        let remaining = status.granted.as_ref().map(|(.., remaining)| *remaining);
        let pause = remaining.map_or(BOOKMARK_INTERVAL, |remaining| remaining / RENEWALS_PER_PROMISE);
        self.pause = pause.clamp(MIN_RENEWAL_INTERVAL, BOOKMARK_INTERVAL);
        let quorum = quorum(&status);
        let (valid_duration, state) = (quorum.valid_duration, v1::Quorum { valid_duration: None, ..quorum.clone() });
        let has_changed = self.sent.replace(state) != self.sent;
        Ok(vec![WatchQuorumResponse {
            header: self.context.header(),
            message: Some(if has_changed { Message::Quorum(quorum) } else { Message::Bookmark(Bookmark {}) }),
            valid_duration,
            valid_until_time: remaining.map(|remaining| (now + remaining).into()),
        }])
    }
}
