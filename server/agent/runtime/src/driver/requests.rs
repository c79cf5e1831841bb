//! The router of [requests between agents](crate::requests).

use futures_util::FutureExt;
use quorate_agent_transport::Connections;
use quorate_consensus::VoterTerm;
use quorate_core::{Command, Event, quorum::DeliveryError, types::NodeName};
use quorate_proto::store::v1::{AccessRequest, Author, ProgramRequest};
use tokio::sync::{mpsc, oneshot};

use super::Driver;
use crate::requests::{
    Obstacle, Reply, Request, RequestError, Response, ValuesRequest, decode_reply, decode_request, encode_reply,
    encode_request,
};

/// Maximum number of queued requests of one kind.
const MAX_QUEUED_REQUESTS: usize = 1024;
const BUSY: Reply = Err(RequestError::NotDone(Obstacle::Busy));

/// Incoming requests of one kind, each with the channel for its reply.
pub type RequestReceiver<Q> = mpsc::Receiver<(Q, oneshot::Sender<Reply>)>;
/// The channel to the task that handles the requests of one kind.
pub(super) type RequestSender<Q> = mpsc::Sender<(Q, oneshot::Sender<Reply>)>;

/// The sender of a request.
#[derive(Debug)]
pub(super) enum Requester {
    /// Another node.
    Node { name: NodeName, number: u64 },
    /// This node.
    Local(oneshot::Sender<Reply>),
}

impl<T: Connections> Driver<T> {
    /// Returns the access requests that this node receives from now on.
    pub fn access_requests(&mut self) -> RequestReceiver<AccessRequest> {
        let receiver;
        (self.access, receiver) = mpsc::channel(MAX_QUEUED_REQUESTS);
        receiver
    }

    /// Returns the requests about its program that this node receives from now on.
    pub fn program_requests(&mut self) -> RequestReceiver<ProgramRequest> {
        let receiver;
        (self.program, receiver) = mpsc::channel(MAX_QUEUED_REQUESTS);
        receiver
    }

    /// Sends a request to a node, or to the leader.
    pub(super) fn send_request(&mut self, to: Option<NodeName>, request: Request, reply: oneshot::Sender<Reply>) {
        if to.as_ref().map_or_else(|| self.node.is_leader(), |to| to == self.node.name()) {
            return self.route(request, Requester::Local(reply), None);
        }
        let ticket = self.next_request_id;
        self.next_request_id += 1;
        self.sent_requests.insert(ticket, reply);
        let body = encode_request(request, self.consensus.voter_term());
        self.handle(Event::Command(Command::SendRequest { caller_id: ticket, to, body }));
    }

    pub(super) fn receive_reply(&mut self, ticket: u64, delivery: Result<Vec<u8>, DeliveryError>) {
        if let Some(reply) = self.sent_requests.remove(&ticket) {
            let _ = reply.send(decode_reply(delivery));
        }
    }

    pub(super) fn receive_request(&mut self, body: &[u8], requester: Requester) {
        match decode_request(body) {
            Ok((request, sender)) => self.route(request, requester, sender),
            Err(error) => self.reply(requester, Err(error)),
        }
    }

    fn route(&mut self, request: Request, requester: Requester, sender: Option<VoterTerm>) {
        match request {
            Request::Propose(entry) => self.reply_later(requester, self.consensus.leader().propose(entry)),
            Request::Read(piece) => {
                let leader = self.consensus.leader();
                self.reply_later(requester, async move { leader.read(piece) });
            }
            Request::Admission(request) => self.reply_later(requester, self.consensus.leader().admit(*request)),
            Request::Values(request, author) => self.serve_values(*request, author, requester, sender),
            Request::Recovery(request) => self.serve_recovery(request, requester),
            Request::Access(request) => self.reply_later(requester, dispatch(&self.access, request)),
            Request::Abandon => {
                self.consensus.abandon_attempts();
                self.reply(requester, Ok(Response::Applied(Vec::new())));
            }
            Request::Program(request) => self.reply_later(requester, dispatch(&self.program, request)),
        }
    }

    /// Checks the names of a fenced write, and queues the write. No name is granted in between, since the driver does
    /// both.
    fn serve_values(
        &mut self,
        mut request: ValuesRequest,
        author: Option<Author>,
        requester: Requester,
        sender: Option<VoterTerm>,
    ) {
        if let ValuesRequest::Change(write) = &mut request
            && !write.held.is_empty()
        {
            let Some(check) = self.node.check_held(self.clock.now(), &write.held) else {
                return self.reply(requester, BUSY);
            };
            (write.change.not_held, write.change.fence) = (check.is_err(), check.ok());
        }
        let Some(values) = self.consensus.values() else {
            return self.reply(requester, Err(RequestError::NotDone(Obstacle::NotLeader)));
        };
        let (is_short_read, reply) = (request.is_short_read(), values.serve(request, author, sender));
        match requester {
            // Two changes of thread would take longer than the work.
            Requester::Node { name, number } if is_short_read => {
                tokio::spawn(self.consensus.reply_to_peer(name, number, reply.boxed()));
            }
            requester => self.reply_later(requester, reply),
        }
    }

    pub(super) fn reply(&mut self, requester: Requester, reply: Reply) {
        match requester {
            Requester::Local(sender) => drop(sender.send(reply)),
            Requester::Node { name: to, number } => {
                self.handle(Event::Command(Command::SendResponse { to, number, body: encode_reply(reply) }))
            }
        }
    }

    /// Sends a reply when it is ready. The driver does not wait for it.
    pub(super) fn reply_later(&self, requester: Requester, reply: impl Future<Output = Reply> + Send + 'static) {
        match requester {
            // The reply is computed also if nobody waits for it any more.
            Requester::Local(sender) => self.consensus.spawn(reply.map(|reply| drop(sender.send(reply))).boxed()),
            Requester::Node { name, number } => {
                self.consensus.spawn(self.consensus.reply_to_peer(name, number, reply.boxed()))
            }
        }
    }
}

fn dispatch<Q>(handler: &RequestSender<Q>, request: Q) -> impl Future<Output = Reply> + use<Q> {
    let (sender, reply) = oneshot::channel();
    let failure = if handler.try_send((request, sender)).is_ok() { Err(RequestError::OutcomeUnknown) } else { BUSY };
    reply.map(|reply| reply.unwrap_or(failure))
}
