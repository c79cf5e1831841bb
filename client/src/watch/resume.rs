//! The loop of a watch: open, read until the stream fails, open again after the last message.
//!
//! It runs only while the watch is polled, so dropping the watch drops the call with it. It is no generator, because a generator
//! copies each message into its state: with many watches, that memory is not in the processor's cache.

use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use futures_util::stream::poll_fn;
use futures_util::{FutureExt, StreamExt};
use tonic::{Response, Status, Streaming};

use super::options::ResumeOptions;
use super::session::{Inbound, Session};
use super::stream::Watch;
use crate::attempt::Attempt;
use crate::error::Error;
use crate::pool::Pool;

#[expect(clippy::large_enum_variant, reason = "a watch is reading nearly all the time")]
enum State<M, O> {
    Opening(BoxFuture<'static, Result<Self, Error>>),
    Reading(Session, Inbound<M>, O),
    Ended,
}

/// A watch that `open` opens after a cursor and whose messages have the cursor that `cursor_of` finds.
pub(super) fn watch<M, O, F>(
    pool: Pool,
    options: ResumeOptions,
    cursor: String,
    open: O,
    cursor_of: fn(&M) -> &str,
) -> Watch<M>
where
    M: Send + 'static,
    O: Fn(Attempt, String) -> F + Send + Sync + 'static,
    F: Future<Output = Result<Response<Streaming<M>>, Status>> + Send,
{
    let (session, status) = Session::new(pool, options, cursor);
    let mut state = State::opening(session, open);
    Watch { messages: poll_fn(move |cx| state.poll(cx, cursor_of)).boxed(), status }
}

impl<M, O, F> State<M, O>
where
    M: Send + 'static,
    O: Fn(Attempt, String) -> F + Send + Sync + 'static,
    F: Future<Output = Result<Response<Streaming<M>>, Status>> + Send,
{
    fn opening(mut session: Session, open: O) -> Self {
        Self::Opening(Box::pin(async move {
            let inbound = session.open(&open).await?;
            Ok(Self::Reading(session, inbound, open))
        }))
    }

    fn poll(&mut self, cx: &mut Context<'_>, cursor_of: fn(&M) -> &str) -> Poll<Option<Result<M, Error>>> {
        loop {
            let went_on = match self {
                Self::Opening(opening) => ready!(opening.poll_unpin(cx)).map(|reading| *self = reading),
                Self::Reading(session, inbound, _) => match ready!(session.poll_next(inbound, cx)) {
                    Ok(message) => {
                        session.received(inbound.index(), cursor_of(&message));
                        return Poll::Ready(Some(Ok(message)));
                    }
                    Err(cause) => session.lost(inbound.index(), inbound.opened(), cause).map(|()| self.reopen()),
                },
                Self::Ended => return Poll::Ready(None),
            };
            if let Err(error) = went_on {
                *self = Self::Ended;
                return Poll::Ready(Some(Err(error)));
            }
        }
    }

    fn reopen(&mut self) {
        if let Self::Reading(session, _, open) = std::mem::replace(self, Self::Ended) {
            *self = Self::opening(session, open);
        }
    }
}
