//! The reconnection loop of a watch: opens a stream, reads until it fails, and resumes after the last message.
//!
//! The loop runs only while the watch is polled, so dropping the watch drops the call. The loop is not a generator,
//! because a generator copies each message into its state: with many watches, that memory is not in the processor's
//! cache.

use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use futures_util::stream::poll_fn;
use futures_util::{FutureExt, StreamExt};
use tokio::time::Instant;
use tonic::{Response, Status, Streaming};

use super::backlog::Backlog;
use super::context::{Inbound, StreamEnd, WatchContext};
use super::message::Message;
use super::options::ResumeOptions;
use super::stream::Watch;
use crate::attempt::Attempt;
use crate::error::Error;
use crate::pool::Pool;

#[expect(clippy::large_enum_variant, reason = "a watch is reading nearly all the time")]
enum State<M, O> {
    Opening(BoxFuture<'static, Result<Self, Error>>),
    Reading(WatchContext, Inbound<M>, Backlog<M>, O),
    Ended,
}

/// Creates a watch. `open` opens a stream after a cursor, and `cursor_of` returns the cursor of a message.
pub(super) fn watch<M, O, F>(
    pool: Pool,
    options: ResumeOptions,
    cursor: String,
    open: O,
    cursor_of: fn(&M) -> &str,
) -> Watch<M>
where
    M: Message,
    O: Fn(Attempt, String) -> F + Send + Sync + 'static,
    F: Future<Output = Result<Response<Streaming<M>>, Status>> + Send,
{
    let (context, state) = WatchContext::new(pool, options, cursor);
    let mut stream = State::opening(context, open, None);
    Watch { messages: poll_fn(move |cx| stream.poll(cx, cursor_of)).boxed(), state }
}

impl<M, O, F> State<M, O>
where
    M: Message,
    O: Fn(Attempt, String) -> F + Send + Sync + 'static,
    F: Future<Output = Result<Response<Streaming<M>>, Status>> + Send,
{
    fn opening(mut context: WatchContext, open: O, last: Option<(usize, Instant, StreamEnd)>) -> Self {
        Self::Opening(Box::pin(async move {
            let inbound = context.open(&open, last).await?;
            Ok(Self::Reading(context, inbound, Backlog::new(), open))
        }))
    }

    fn poll(&mut self, cx: &mut Context<'_>, cursor_of: fn(&M) -> &str) -> Poll<Option<Result<M, Error>>> {
        loop {
            match self {
                Self::Opening(opening) => match ready!(opening.poll_unpin(cx)) {
                    Ok(reading) => *self = reading,
                    Err(error) => {
                        *self = Self::Ended;
                        return Poll::Ready(Some(Err(error)));
                    }
                },
                Self::Reading(context, inbound, backlog, _) => {
                    match ready!(read(context, inbound, backlog, cx, cursor_of)) {
                        Ok(message) => return Poll::Ready(Some(Ok(message))),
                        Err(end) => self.reopen(end),
                    }
                }
                Self::Ended => return Poll::Ready(None),
            }
        }
    }

    fn reopen(&mut self, end: StreamEnd) {
        if let Self::Reading(context, inbound, _, open) = std::mem::replace(self, Self::Ended) {
            *self = Self::opening(context, open, Some((inbound.index, inbound.opened_at, end)));
        }
    }
}

/// Returns the next message that the program may get, or why the stream has ended.
fn read<M: Message>(
    context: &mut WatchContext,
    inbound: &mut Inbound<M>,
    backlog: &mut Backlog<M>,
    cx: &mut Context<'_>,
    cursor_of: fn(&M) -> &str,
) -> Poll<Result<M, StreamEnd>> {
    loop {
        if let Some(message) = backlog.pop() {
            return Poll::Ready(Ok(message));
        }
        let message = ready!(context.poll_next(inbound, cx))?;
        context.on_message(inbound, cursor_of(&message), message.is_stale());
        let has_cursor = !cursor_of(&message).is_empty();
        if let Some(message) = backlog.push(message, has_cursor) {
            return Poll::Ready(Ok(message));
        }
    }
}
