//! The public type `Watch`: a stream of updates that reconnects by itself.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::Stream;
use futures_util::stream::BoxStream;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::error::{Error, Tried};

/// A stream of what an agent sends, which reconnects and resumes by itself.
///
/// **Messages.** The watch yields everything that the agent sends, unchanged: a snapshot first, then changes, and
/// bookmarks while nothing changes. Each message has a cursor that resumes after it, also in another watch or another
/// process.
///
/// **Whole snapshots and transactions.** For values and names, these can span several messages, and only the last has a
/// cursor. The watch holds them back until the last has arrived, so a program never gets only a part, or a part twice.
///
/// **What it does on its own.** When the stream breaks, ends, or is silent for `idle_timeout`, the watch resumes after
/// the last message. It does the same within 2 s if its agent is frozen. It tries the endpoints in turn, with growing pauses (with jitter, 4 s at most). The agent then
/// sends a snapshot with a reason: `RESUMED` means no gap, while `LAGGED` and `HISTORY_DROPPED` mean a gap that this
/// snapshot bridges. The watch yields all three.
///
/// **Stale data.** When its agent is cut off, the watch moves to one that has quorum. If there is none, it stays, and
/// [`is_stale`](Self::is_stale) says so. Watches of membership always stay, since they report the loss.
///
/// **When it ends.** With one error and then `None`: a refusal that another agent would repeat (as `BAD_CURSOR`), or
/// [`Error::Unavailable`] when `give_up_after` is set and passed. Otherwise never.
///
/// **Polling.** Works only while it is polled; only a probe of its agent runs in the background. A reader that does not poll is held
/// back by HTTP/2 flow control, and the agent sends a `LAGGED` snapshot if it fell too far behind. Dropping the watch
/// cancels the call.
pub struct Watch<M> {
    pub(super) messages: BoxStream<'static, Result<M, Error>>,
    /// Notifies of each change of the status, and of the end of each stream.
    pub(crate) state: watch::Receiver<State>,
}

/// The state of a watch as its reader sees it.
pub(crate) struct State {
    pub(crate) status: WatchStatus,
    pub(super) is_stale: bool,
}

/// Connection status of a watch. While the watch is disconnected, its last message may be out of date.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum WatchStatus {
    /// The watch is searching for an agent that answers.
    Connecting {
        /// Time at which the last connection ended or, before the first connection, the watch was created.
        since: Instant,
        /// The last failure, if any.
        failed: Option<Tried>,
    },
    /// Messages come from this endpoint.
    Connected {
        /// The endpoint as `host:port`.
        endpoint: String,
    },
}

impl<M> Watch<M> {
    /// Whether the watch was connected when it was last polled.
    pub fn status(&self) -> WatchStatus {
        self.state.borrow().status.clone()
    }

    /// Whether the last message came from an agent that is cut off or has not joined.
    pub fn is_stale(&self) -> bool {
        self.state.borrow().is_stale
    }
}

impl<M> Stream for Watch<M> {
    type Item = Result<M, Error>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.messages.as_mut().poll_next(cx)
    }
}

impl<M> std::fmt::Debug for Watch<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watch").field("status", &self.status()).finish_non_exhaustive()
    }
}
