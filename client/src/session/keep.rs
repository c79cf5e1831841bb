//! The background task that sends a session's keepalives to any agent that answers.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{FuturesUnordered, poll_fn};
use quorate_proto::v1::{KeepAliveRequest, KeepAliveResponse};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tonic::{Status, Streaming};

use crate::clock::Moment;
use crate::error::{Cause, Error, Refusal, stream_ended};
use crate::pool::Pool;
use crate::rotation::{Rotation, Step};

/// The state of a session.
#[derive(Debug, Clone)]
pub(super) enum Standing {
    /// The session is guaranteed to live until this moment.
    Until(Moment),
    /// The cluster has reported that the session has ended.
    Ended(Error),
}

/// The keepalive task of a session.
pub(super) struct Keeper {
    pub(super) pool: Pool,
    pub(super) session: String,
    pub(super) ttl: Duration,
    pub(super) standing: watch::Sender<Standing>,
}

/// A keepalive stream to one agent.
struct Pulse {
    index: usize,
    /// The generation of its connection.
    generation: u64,
    signs: mpsc::Sender<KeepAliveRequest>,
    answers: Streaming<KeepAliveResponse>,
}

impl Keeper {
    /// Sends keepalives until the cluster reports that the session has ended.
    pub(super) async fn keep(self) {
        let Err(refusal) = self.keep_until_refused().await;
        tracing::warn!(why = %refusal, "a session is over");
        self.standing.send_replace(Standing::Ended(Error::Refused(refusal)));
    }

    async fn keep_until_refused(&self) -> Result<Infallible, Refusal> {
        let (mut rotation, mut open) = (self.pool.rotation(), None);
        sleep(self.pace()).await;
        loop {
            let mut pulse = self.renew(rotation, open).await?;
            rotation = Rotation::new(self.pool.len(), pulse.index + 1);
            open = tokio::select! {
                () = sleep(self.pace()) => Some(pulse),
                // An unsolicited message: the session has ended, or the agent is stopping.
                unasked = pulse.answers.message() => {
                    let cause = unasked.map_or_else(|status| self.pool.cause(pulse.index, pulse.generation, &status), |_| Cause::Ended);
                    self.check(pulse.index, cause)?;
                    None
                }
            };
        }
    }

    /// Returns the interval and timeout of keepalives. Two keepalives may fail before the session is in doubt.
    fn pace(&self) -> Duration {
        self.ttl / 3
    }

    /// Renews the session once, first through the open stream. If the response is late, the next agent is asked as
    /// well: the first agent may hang, be cut off, or only be slow.
    async fn renew(&self, mut rotation: Rotation, open: Option<Pulse>) -> Result<Pulse, Refusal> {
        let first = open.as_ref().map_or_else(|| rotation.step(), |pulse| Step::at_once(pulse.index));
        let mut attempts = FuturesUnordered::from_iter([self.renew_at(first, open)]);
        loop {
            let has_room = attempts.len() < self.pool.len();
            tokio::select! {
                Some(renewed) = attempts.next() => match renewed {
                    Ok(pulse) => return Ok(pulse),
                    Err((index, cause)) => self.check(index, cause)?,
                },
                () = sleep(self.pace() / 4), if has_room => {}
            }
            attempts.push(self.renew_at(rotation.step(), None));
        }
    }

    async fn renew_at(&self, step: Step, open: Option<Pulse>) -> Result<Pulse, (usize, Cause)> {
        sleep(step.pause.min(self.pace())).await;
        let (sent, index) = (Moment::now(), step.index);
        let generation =
            open.as_ref().map_or_else(|| self.pool.attempt(index, None).generation, |pulse| pulse.generation);
        match timeout(self.pace(), self.beat(index, open)).await {
            Ok(Ok(pulse)) => {
                self.standing.send_replace(Standing::Until(sent.after(self.ttl)));
                Ok(pulse)
            }
            Ok(Err(status)) => Err((index, self.pool.cause(index, generation, &status))),
            Err(_) => Err((index, Cause::Silent(self.pace()))),
        }
    }

    /// Handles a failure at one agent. Returns it as an error if every other agent would refuse too.
    fn check(&self, index: usize, cause: Cause) -> Result<(), Refusal> {
        match cause {
            Cause::Refused(refusal) if refusal.is_final() => Err(refusal),
            cause => {
                tracing::debug!(endpoint = self.pool.name(index), %cause, "a session is kept alive elsewhere");
                Ok(())
            }
        }
    }

    /// Sends one keepalive, and waits for its response.
    async fn beat(&self, index: usize, open: Option<Pulse>) -> Result<Pulse, Status> {
        let sign = KeepAliveRequest { session: self.session.clone() };
        let mut pulse = match open {
            Some(open) => {
                open.signs.send(sign).await.map_err(|_| stream_ended())?;
                open
            }
            None => {
                let (signs, mut receiver) = mpsc::channel(1);
                signs.try_send(sign).map_err(|_| stream_ended())?;
                let attempt = self.pool.attempt(index, None);
                let request = attempt.request(poll_fn(move |cx| receiver.poll_recv(cx)));
                let answers = attempt.sessions().keep_alive(request).await?.into_inner();
                Pulse { index, generation: attempt.generation, signs, answers }
            }
        };
        pulse.answers.message().await?.ok_or_else(stream_ended)?;
        Ok(pulse)
    }
}
