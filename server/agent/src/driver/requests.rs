//! The router of [requests between agents](crate::requests).

use futures_util::FutureExt;
use quorate_core::{Command, Event, quorum::Unanswered, types::NodeName};
use quorate_proto::store::v1::{AccessRequest, Author, ProgramRequest};
use tokio::sync::{mpsc, oneshot};

use super::Driver;
use crate::{
    requests::{
        Obstacle, Reply, Request, RequestError, ValuesRequest, decode_reply, decode_request, encode_reply,
        encode_request,
    },
    transport::Connections,
};

/// Maximum number of queued requests of one kind.
const QUESTIONS: usize = 1024;
const BUSY: Reply = Err(RequestError::NotDone(Obstacle::Busy));

/// Incoming requests of one kind, each with the channel for its reply.
pub type Questions<Q> = mpsc::Receiver<(Q, oneshot::Sender<Reply>)>;
/// The channel to the task that handles the requests of one kind.
pub(super) type Answerer<Q> = mpsc::Sender<(Q, oneshot::Sender<Reply>)>;

/// The sender of a request.
#[derive(Debug)]
pub(super) enum Asker {
    /// Another node.
    Node { name: NodeName, number: u64 },
    /// This node.
    Here(oneshot::Sender<Reply>),
}

impl<T: Connections> Driver<T> {
    /// Returns the access requests that this node receives from now on.
    pub fn access_questions(&mut self) -> Questions<AccessRequest> {
        let questions;
        (self.access, questions) = mpsc::channel(QUESTIONS);
        questions
    }

    /// Returns the requests about its program that this node receives from now on.
    pub fn program_questions(&mut self) -> Questions<ProgramRequest> {
        let questions;
        (self.program, questions) = mpsc::channel(QUESTIONS);
        questions
    }

    /// Sends a request to a node, or to the leader.
    pub(super) fn send_request(&mut self, to: Option<NodeName>, request: Request, reply: oneshot::Sender<Reply>) {
        if to.as_ref().map_or_else(|| self.node.leads(), |to| to == self.node.name()) {
            return self.route(request, Asker::Here(reply));
        }
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.asks.insert(ticket, reply);
        self.handle(Event::Command(Command::Ask { ticket, to, body: encode_request(request) }));
    }

    pub(super) fn receive_reply(&mut self, ticket: u64, delivery: Result<Vec<u8>, Unanswered>) {
        if let Some(reply) = self.asks.remove(&ticket) {
            let _ = reply.send(decode_reply(delivery));
        }
    }

    pub(super) fn receive_request(&mut self, body: &[u8], asker: Asker) {
        match decode_request(body) {
            Ok(request) => self.route(request, asker),
            Err(why) => self.reply(asker, Err(why)),
        }
    }

    fn route(&mut self, request: Request, asker: Asker) {
        match request {
            Request::Propose(entry) => self.reply_later(asker, self.council.leader().propose(entry)),
            Request::Read(piece) => {
                let leader = self.council.leader();
                self.reply_later(asker, async move { leader.read(piece) });
            }
            Request::Admission(request) => self.reply_later(asker, self.council.leader().admit(*request)),
            Request::Values(request, author) => self.serve_values(*request, author, asker),
            Request::Recovery(request) => self.serve_recovery(request, asker),
            Request::Access(request) => self.reply_later(asker, pass_on(&self.access, request)),
            Request::Program(request) => self.reply_later(asker, pass_on(&self.program, request)),
        }
    }

    /// Checks the names of a fenced write, and queues the write. No name is granted in between, since the driver does
    /// both.
    fn serve_values(&mut self, mut request: ValuesRequest, author: Option<Author>, asker: Asker) {
        if let ValuesRequest::Change(write) = &mut request
            && !write.held.is_empty()
        {
            let Some(check) = self.node.check_held(self.clock.now(), &write.held) else {
                return self.reply(asker, BUSY);
            };
            (write.change.not_held, write.change.fence) = (check.is_err(), check.ok());
        }
        match self.council.values() {
            Some(values) => self.reply_later(asker, values.serve(request, author)),
            None => self.reply(asker, Err(RequestError::NotDone(Obstacle::NotLeader))),
        }
    }

    pub(super) fn reply(&mut self, asker: Asker, reply: Reply) {
        match asker {
            Asker::Here(sender) => drop(sender.send(reply)),
            Asker::Node { name: to, number } => {
                self.handle(Event::Command(Command::Answer { to, number, body: encode_reply(reply) }))
            }
        }
    }

    /// Sends a reply when it is ready. The driver does not wait for it.
    pub(super) fn reply_later(&self, asker: Asker, reply: impl Future<Output = Reply> + Send + 'static) {
        match asker {
            Asker::Here(sender) => self.council.answer_here(sender, reply.boxed()),
            Asker::Node { name, number } => self.council.answer(name, number, reply.boxed()),
        }
    }
}

fn pass_on<Q>(answerer: &Answerer<Q>, question: Q) -> impl Future<Output = Reply> + use<Q> {
    let (sender, reply) = oneshot::channel();
    let failure = if answerer.try_send((question, sender)).is_ok() { Err(RequestError::OutcomeUnknown) } else { BUSY };
    reply.map(|reply| reply.unwrap_or(failure))
}
