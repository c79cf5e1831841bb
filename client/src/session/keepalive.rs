//! The background task that sends a session's keepalives to any agent that answers.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{FuturesUnordered, poll_fn};
use quorate_proto::v1::{KeepAliveRequest, KeepAliveResponse};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tonic::{Status, Streaming};

use crate::clock::BootInstant;
use crate::error::{Cause, Error, Refusal, stream_ended};
use crate::pool::Pool;
use crate::rotation::{Rotation, Step};

/// The state of a session.
#[derive(Debug, Clone)]
pub(super) enum SessionState {
    /// The session is guaranteed to live until this moment.
    LiveUntil(BootInstant),
    /// The cluster has reported that the session has ended.
    Ended(Error),
}

/// The keepalive task of a session.
pub(super) struct KeepAliveTask {
    pub(super) pool: Pool,
    pub(super) session: String,
    pub(super) ttl: Duration,
    pub(super) state: watch::Sender<SessionState>,
}

/// A keepalive stream to one agent.
struct KeepAliveStream {
    index: usize,
    /// The generation of its connection.
    generation: u64,
    requests: mpsc::Sender<KeepAliveRequest>,
    responses: Streaming<KeepAliveResponse>,
}

impl KeepAliveTask {
    /// Sends keepalives until the cluster reports that the session has ended.
    pub(super) async fn run(self) {
        let Err(refusal) = self.run_until_refused().await;
        tracing::warn!(why = %refusal, "a session is over");
        self.state.send_replace(SessionState::Ended(Error::Refused(refusal)));
    }

    async fn run_until_refused(&self) -> Result<Infallible, Refusal> {
        let (mut rotation, mut open) = (self.pool.rotation(), None);
        sleep(self.interval()).await;
        loop {
            let mut stream = self.renew(rotation, open).await?;
            rotation = Rotation::new(self.pool.len(), stream.index + 1);
            open = tokio::select! {
                () = sleep(self.interval()) => Some(stream),
                // An unsolicited message: the session has ended, or the agent is stopping.
                unsolicited = stream.responses.message() => {
                    let cause = unsolicited.map_or_else(|status| self.pool.cause(stream.index, stream.generation, &status), |_| Cause::Ended);
                    self.handle_failure(stream.index, cause)?;
                    None
                }
            };
        }
    }

    /// Returns the interval and timeout of keepalives. Two keepalives may fail before the session is in doubt.
    fn interval(&self) -> Duration {
        self.ttl / 3
    }

    /// Renews the session once, first through the open stream. If the response is late, the next agent is asked as
    /// well: the first agent may hang, be cut off, or only be slow.
    async fn renew(&self, mut rotation: Rotation, open: Option<KeepAliveStream>) -> Result<KeepAliveStream, Refusal> {
        let first = open.as_ref().map_or_else(|| rotation.step(), |stream| Step::redirect(stream.index));
        let mut attempts = FuturesUnordered::from_iter([self.renew_at(first, open)]);
        loop {
            let has_room = attempts.len() < self.pool.len();
            tokio::select! {
                Some(result) = attempts.next() => match result {
                    Ok(stream) => return Ok(stream),
                    Err((index, cause)) => self.handle_failure(index, cause)?,
                },
                () = sleep(self.interval() / 4), if has_room => {}
            }
            attempts.push(self.renew_at(rotation.step(), None));
        }
    }

    async fn renew_at(&self, step: Step, open: Option<KeepAliveStream>) -> Result<KeepAliveStream, (usize, Cause)> {
        sleep(step.pause.min(self.interval())).await;
        let (sent_at, index) = (BootInstant::now(), step.index);
        let generation =
            open.as_ref().map_or_else(|| self.pool.attempt(index, None).generation, |stream| stream.generation);
        match timeout(self.interval(), self.send_keepalive(index, open)).await {
            Ok(Ok(stream)) => {
                self.state.send_replace(SessionState::LiveUntil(sent_at.plus(self.ttl)));
                Ok(stream)
            }
            Ok(Err(status)) => Err((index, self.pool.cause(index, generation, &status))),
            Err(_) => Err((index, Cause::Silent(self.interval()))),
        }
    }

    /// Handles a failure at one agent. Returns it as an error if every other agent would refuse too.
    fn handle_failure(&self, index: usize, cause: Cause) -> Result<(), Refusal> {
        match cause {
            Cause::Refused(refusal) if refusal.is_final() => Err(refusal),
            cause => {
                tracing::debug!(endpoint = self.pool.name(index), %cause, "a session is kept alive elsewhere");
                Ok(())
            }
        }
    }

    /// Sends one keepalive, and waits for its response.
    async fn send_keepalive(&self, index: usize, open: Option<KeepAliveStream>) -> Result<KeepAliveStream, Status> {
        let keepalive = KeepAliveRequest { session: self.session.clone() };
        let mut stream = match open {
            Some(open) => {
                open.requests.send(keepalive).await.map_err(|_| stream_ended())?;
                open
            }
            None => {
                let (requests, mut receiver) = mpsc::channel(1);
                requests.try_send(keepalive).map_err(|_| stream_ended())?;
                let attempt = self.pool.attempt(index, None);
                let request = attempt.request(poll_fn(move |cx| receiver.poll_recv(cx)));
                let responses = attempt.sessions().keep_alive(request).await?.into_inner();
                KeepAliveStream { index, generation: attempt.generation, requests, responses }
            }
        };
        stream.responses.message().await?.ok_or_else(stream_ended)?;
        Ok(stream)
    }
}
