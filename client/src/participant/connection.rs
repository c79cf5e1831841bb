//! Connection of a recovery participant to the agents: joins at one agent after another, and forwards their orders.

use std::convert::Infallible;

use futures_util::stream::poll_fn;
use quorate_proto::v1::{
    ParticipateRequest, ParticipateResponse, Phase, participate_request::Message as RequestMessage,
    participate_response::Message as ResponseMessage,
};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tonic::Streaming;

use super::phases::{Event, Order};
use super::program::{Notice, ParticipantOptions};
use crate::error::{Cause, Error};
use crate::pool::Pool;
use crate::watch::HEALTHY_STREAM_AGE;

/// Capacity of the queue of acknowledgements. Each order has one, so more than a few mean that the agent does not read.
const ACK_QUEUE_CAPACITY: usize = 16;

/// The agent-facing side of a participant.
pub(super) struct AgentConnection {
    pub(super) pool: Pool,
    pub(super) options: ParticipantOptions,
    pub(super) events: mpsc::Sender<Event>,
}

/// One stream to an agent.
struct AgentStream {
    index: usize,
    generation: u64,
    requests: mpsc::Sender<ParticipateRequest>,
    responses: Streaming<ParticipateResponse>,
}

impl AgentConnection {
    /// Participates until an agent sends a final refusal.
    pub(super) async fn run(self) -> Error {
        let mut rotation = self.pool.rotation();
        loop {
            let step = rotation.step();
            if !step.pause.is_zero() {
                sleep(step.pause).await;
            }
            let start = Instant::now();
            let mut has_joined = false;
            let Err(cause) = self.participate_at(step.index, &mut has_joined).await;
            let tried = self.pool.tried(step.index, cause);
            let final_error = match &tried.cause {
                Cause::Refused(refusal) if refusal.is_final() => Some(Error::Refused(refusal.clone())),
                _ => None,
            };
            self.send_event(Event::Notice(Notice::Away(tried))).await;
            if has_joined {
                self.send_event(Event::Order(Order { epoch: None, phase: Phase::Prepare, ack_sender: None })).await;
            }
            if let Some(error) = final_error {
                return error;
            }
            if has_joined && start.elapsed() >= HEALTHY_STREAM_AGE {
                rotation.reset();
            }
        }
    }

    /// Participates at one agent until the stream fails. Sets `has_joined` if the agent sent any message.
    async fn participate_at(&self, index: usize, has_joined: &mut bool) -> Result<Infallible, Cause> {
        let mut stream = self.open(index).await?;
        loop {
            let response = self.next(&mut stream).await?;
            if !std::mem::replace(has_joined, true) {
                self.pool.prefer(index);
                let endpoint = self.pool.name(index).to_owned();
                self.send_event(Event::Notice(Notice::Joined { endpoint })).await;
            }
            match response.message {
                Some(ResponseMessage::Order(order)) if order.phase() != Phase::Unspecified => {
                    let (epoch, phase) = (Some(order.epoch), order.phase());
                    self.send_event(Event::Order(Order { epoch, phase, ack_sender: Some(stream.requests.clone()) }))
                        .await;
                }
                Some(ResponseMessage::Isolated(isolated)) => {
                    self.send_event(Event::Notice(Notice::Isolated(isolated.phase()))).await;
                }
                // An unknown phase of a later version cannot be run, so it is not acknowledged.
                Some(ResponseMessage::Order(_) | ResponseMessage::Bookmark(_)) | None => {}
            }
        }
    }

    async fn open(&self, index: usize) -> Result<AgentStream, Cause> {
        let (requests, mut receiver) = mpsc::channel(ACK_QUEUE_CAPACITY);
        let introduction =
            ParticipateRequest { message: Some(RequestMessage::Participant(self.options.registration())) };
        requests.try_send(introduction).map_err(|_| Cause::Ended)?;
        let attempt = self.pool.attempt(index, None);
        let generation = attempt.generation;
        let request = attempt.request(poll_fn(move |cx| receiver.poll_recv(cx)));
        let call_timeout = self.pool.options().call_timeout;
        match timeout(call_timeout, attempt.recovery().participate(request)).await {
            Ok(response) => {
                let responses = response.map_err(|status| self.pool.cause(index, generation, &status))?.into_inner();
                Ok(AgentStream { index, generation, requests, responses })
            }
            Err(_) => {
                self.pool.reset_connection(index, generation);
                Err(Cause::Silent(call_timeout))
            }
        }
    }

    async fn next(&self, stream: &mut AgentStream) -> Result<ParticipateResponse, Cause> {
        let idle_timeout = self.options.idle_timeout;
        match timeout(idle_timeout, stream.responses.message()).await {
            Ok(Ok(Some(response))) => Ok(response),
            Ok(Ok(None)) => Err(Cause::Ended),
            Ok(Err(status)) => Err(self.pool.cause(stream.index, stream.generation, &status)),
            Err(_) => {
                self.pool.reset_connection(stream.index, stream.generation);
                Err(Cause::Silent(idle_timeout))
            }
        }
    }

    /// Sends an event to the program's side. The receiver is dropped only together with this sender.
    async fn send_event(&self, event: Event) {
        let _ = self.events.send(event).await;
    }
}
