//! Keeping a session alive, at whichever agent answers.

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
    /// It surely lives until then.
    Until(Moment),
    /// The cluster has said that it is over.
    Ended(Error),
}

/// What keeps a session alive.
pub(super) struct Keeper {
    pub(super) pool: Pool,
    pub(super) session: String,
    pub(super) ttl: Duration,
    pub(super) standing: watch::Sender<Standing>,
}

/// A stream of signs of life at one agent.
struct Pulse {
    index: usize,
    /// The generation of its connection.
    generation: u64,
    signs: mpsc::Sender<KeepAliveRequest>,
    answers: Streaming<KeepAliveResponse>,
}

impl Keeper {
    /// Gives signs of life until the cluster says that the session is over.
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
                // Nothing was asked: the agent says that the session is over, or that it is stopping.
                unasked = pulse.answers.message() => {
                    let cause = unasked.map_or_else(|status| self.pool.cause(pulse.index, pulse.generation, &status), |_| Cause::Ended);
                    self.check(pulse.index, cause)?;
                    None
                }
            };
        }
    }

    /// Time from one sign of life to the next, and what an answer may take: two may fail before the session is in doubt.
    fn pace(&self) -> Duration {
        self.ttl / 3
    }

    /// Renews the session once, first through the open stream. While an answer is late, the next agent is asked as well: the
    /// first one may hang or be cut off, or only be slow.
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

    /// Takes a failure at one agent. Returns it as an error if every other agent would say the same.
    fn check(&self, index: usize, cause: Cause) -> Result<(), Refusal> {
        match cause {
            Cause::Refused(refusal) if refusal.is_final() => Err(refusal),
            cause => {
                tracing::debug!(endpoint = self.pool.name(index), %cause, "a session is kept alive elsewhere");
                Ok(())
            }
        }
    }

    /// One sign of life, answered.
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
