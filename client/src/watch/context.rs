//! State of a watch across its connections: its cursor, the next endpoint, and the start of the current outage.
//!
//! The states are connected and cut off (`outage`); a message ends an outage, a failed stream begins one.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep, timeout_at};
use tonic::{Response, Status, Streaming};

use super::options::ResumeOptions;
use super::stream::{State, WatchStatus};
use crate::attempt::Attempt;
use crate::error::{Cause, Error, TriedList};
use crate::pool::Pool;
use crate::probe::MAX_SILENCE;
use crate::rotation::{Rotation, Step};
use crate::staleness::{QuorumRequirement, SEARCH_TIMEOUT};

/// A stream that lasted this long counts as healthy, so the next stream is opened without a pause.
pub(crate) const HEALTHY_STREAM_AGE: Duration = Duration::from_secs(2);

pub(super) struct WatchContext {
    pool: Pool,
    options: ResumeOptions,
    cursor: String,
    rotation: Rotation,
    outage: Option<Outage>,
    state: watch::Sender<State>,
    requirement: QuorumRequirement,
    /// The endpoint of the last message, and whether the message was stale; none after a stream has ended.
    source: Option<(usize, bool)>,
}

/// The reason why a stream was abandoned.
pub(super) enum StreamEnd {
    Failed(Cause),
    /// The stream's agent is stale, and this endpoint is current.
    Redirect(usize),
}

/// A time without messages.
struct Outage {
    since: Instant,
    tried: TriedList,
}

/// One open stream.
pub(super) struct Inbound<M> {
    pub(super) index: usize,
    generation: u64,
    pub(super) opened_at: Instant,
    stream: Streaming<M>,
    /// The idle timer. It is reset with each message, which costs less than a new timer.
    idle_timer: Pin<Box<Sleep>>,
    /// Whether the wait for the next message has begun.
    is_waiting: bool,
    /// Completes when the agent answers no probe.
    silence: BoxFuture<'static, ()>,
    /// The search for a current agent, while this stream's agent is stale.
    search: Option<BoxFuture<'static, Option<usize>>>,
}

impl WatchContext {
    pub(super) fn new(pool: Pool, options: ResumeOptions, cursor: String) -> (Self, watch::Receiver<State>) {
        let since = Instant::now();
        let (state, reader) =
            watch::channel(State { status: WatchStatus::Connecting { since, failed: None }, is_stale: false });
        let (rotation, requirement) = (pool.rotation(), QuorumRequirement::new(&pool));
        let outage = Some(Outage { since, tried: TriedList::default() });
        (Self { pool, options, cursor, rotation, outage, state, requirement, source: None }, reader)
    }

    /// Tries one endpoint after another until the stream opens. `last` is the previous stream, and how it ended. Fails
    /// when further attempts cannot help.
    pub(super) async fn open<M, O, F>(
        &mut self,
        open: &O,
        last: Option<(usize, Instant, StreamEnd)>,
    ) -> Result<Inbound<M>, Error>
    where
        O: Fn(Attempt, String) -> F,
        F: Future<Output = Result<Response<Streaming<M>>, Status>>,
    {
        let mut redirect = match last {
            Some((index, opened_at, end)) => self.on_stream_end(index, opened_at, end).await?,
            None => None,
        };
        loop {
            let step = redirect.take().map_or_else(|| self.rotation.step(), Step::redirect);
            let is_late = self.give_up_at().is_some_and(|end| Instant::now() + step.pause >= end);
            if is_late && self.has_failed() && !step.is_redirect {
                return Err(self.unavailable_error());
            }
            if !step.pause.is_zero() {
                sleep(step.pause).await;
            }
            let require_quorum = self.requirement.is_required();
            let attempt = Attempt { require_quorum, ..self.pool.attempt(step.index, None) };
            let generation = attempt.generation;
            let limit = self.pool.options().call_timeout;
            let mut silence = attempt.clone().until_silent().boxed();
            let opened = tokio::select! {
                biased;
                opened = timeout_at(self.deadline(limit), open(attempt, self.cursor.clone())) => opened.map_err(|_| limit),
                // A slow link may need longer to connect, and gets that time in the next round.
                () = &mut silence, if step.rounds_done == 0 => Err(MAX_SILENCE),
            };
            let cause = match opened {
                Ok(Ok(response)) => {
                    let stream = response.into_inner();
                    let idle_timer = Box::pin(sleep(Duration::ZERO));
                    let (index, opened_at) = (step.index, Instant::now());
                    return Ok(Inbound {
                        index,
                        generation,
                        opened_at,
                        stream,
                        idle_timer,
                        is_waiting: false,
                        silence,
                        search: None,
                    });
                }
                Ok(Err(status)) => self.pool.cause(step.index, generation, &status),
                Err(waited) => {
                    self.pool.reset_connection(step.index, generation);
                    Cause::Silent(waited)
                }
            };
            redirect = self.on_failure(step.index, cause).await?;
        }
    }

    /// Polls for the next message, or for the reason why the stream has ended.
    pub(super) fn poll_next<M>(&self, inbound: &mut Inbound<M>, cx: &mut Context<'_>) -> Poll<Result<M, StreamEnd>> {
        if let Some(Poll::Ready(current_agent)) = inbound.search.as_mut().map(|search| search.poll_unpin(cx)) {
            inbound.search = None;
            if let Some(current) = current_agent {
                return Poll::Ready(Err(StreamEnd::Redirect(current)));
            }
        }
        if let Poll::Ready(message) = inbound.stream.poll_next_unpin(cx) {
            inbound.is_waiting = false;
            return Poll::Ready(match message {
                Some(Ok(message)) => Ok(message),
                Some(Err(status)) => {
                    Err(StreamEnd::Failed(self.pool.cause(inbound.index, inbound.generation, &status)))
                }
                None => Err(StreamEnd::Failed(Cause::Ended)),
            });
        }
        let idle = self.options.idle_timeout;
        if !std::mem::replace(&mut inbound.is_waiting, true) {
            inbound.idle_timer.as_mut().reset(self.deadline(idle));
        }
        let waited = match inbound.silence.poll_unpin(cx) {
            Poll::Ready(()) => MAX_SILENCE,
            Poll::Pending => ready!(inbound.idle_timer.poll_unpin(cx).map(|()| idle)),
        };
        self.pool.reset_connection(inbound.index, inbound.generation);
        Poll::Ready(Err(StreamEnd::Failed(Cause::Silent(waited))))
    }

    /// Records a received message.
    pub(super) fn on_message<M>(&mut self, inbound: &mut Inbound<M>, cursor: &str, is_stale: bool) {
        let index = inbound.index;
        if !cursor.is_empty() {
            cursor.clone_into(&mut self.cursor);
        }
        let previous = self.source.replace((index, is_stale));
        if previous.is_none() {
            self.outage = None;
            self.pool.prefer(index);
        }
        if previous != self.source {
            self.pool.record_staleness(index, is_stale);
            let status = WatchStatus::Connected { endpoint: self.pool.name(index).to_owned() };
            self.state.send_replace(State { status, is_stale });
        }
        if is_stale && self.requirement == QuorumRequirement::Waived && inbound.search.is_none() {
            let (pool, pause) = (self.pool.clone(), sleep(SEARCH_TIMEOUT));
            inbound.search = Some(Box::pin(async move {
                let current_agent = pool.find_current(index, SEARCH_TIMEOUT).await;
                if current_agent.is_none() {
                    pause.await;
                }
                current_agent
            }));
        }
    }

    /// Handles the end of a stream. Returns the endpoint to try at once, or an error if another stream cannot help.
    async fn on_stream_end(
        &mut self,
        index: usize,
        opened_at: Instant,
        end: StreamEnd,
    ) -> Result<Option<usize>, Error> {
        // A move to another agent changes no status, but a cache is stale meanwhile.
        self.state.send_modify(|_| {});
        if self.source.take().is_some() {
            self.requirement = QuorumRequirement::new(&self.pool);
            if opened_at.elapsed() >= HEALTHY_STREAM_AGE {
                self.rotation.reset();
            }
        }
        match end {
            StreamEnd::Redirect(current) => Ok(Some(current)),
            StreamEnd::Failed(cause) => self.on_failure(index, cause).await,
        }
    }

    /// Records a failure. A move away from a stale agent is not an outage.
    async fn on_failure(&mut self, index: usize, cause: Cause) -> Result<Option<usize>, Error> {
        match self.requirement.on_failure(&self.pool, index, &cause, SEARCH_TIMEOUT).await {
            None => self.record_failure(index, cause).map(|()| None),
            redirect => Ok(redirect),
        }
    }

    fn record_failure(&mut self, index: usize, cause: Cause) -> Result<(), Error> {
        if let Cause::Refused(refusal) = &cause
            && refusal.is_final()
        {
            return Err(Error::Refused(refusal.clone()));
        }
        tracing::debug!(endpoint = self.pool.name(index), %cause, "a watch goes on elsewhere");
        let tried = self.pool.tried(index, cause);
        let outage = self.outage.get_or_insert_with(|| Outage { since: Instant::now(), tried: TriedList::default() });
        let failed = Some(tried.clone());
        outage.tried.record(tried);
        let status = WatchStatus::Connecting { since: outage.since, failed };
        self.state.send_modify(|state| state.status = status);
        Ok(())
    }

    /// Returns the deadline of an operation: after `limit`, or when the watch gives up if that is earlier.
    fn deadline(&self, limit: Duration) -> Instant {
        let limit = Instant::now() + limit;
        self.give_up_at().map_or(limit, |end| end.min(limit))
    }

    fn give_up_at(&self) -> Option<Instant> {
        Some(self.outage.as_ref()?.since + self.options.give_up_after?)
    }

    /// Whether an attempt has failed in this outage. Even the shortest `give_up_after` allows one attempt.
    fn has_failed(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| !outage.tried.is_empty())
    }

    fn unavailable_error(&mut self) -> Error {
        let tried = self.outage.take().map(|outage| outage.tried.into_vec()).unwrap_or_default();
        Error::Unavailable { tried }
    }
}
