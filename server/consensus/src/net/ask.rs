//! Sends requests to other nodes, and matches their responses.
//!
//! A response is matched to its request by number. The high bits of a number count how often the folder was opened. So
//! a response to a request from before a restart is not taken for that of a later request.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use quorate_core::types::NodeId;
use tokio::sync::{mpsc, oneshot};

use super::{
    envelope::{Envelope, Kind},
    message::{Reply, Request},
};
use crate::{event::Event, ids::ClusterUid, lock::lock, raft::codec};

/// The lowest link speed that timeouts allow for, in bytes a second. An abandoned request stays in the queue of its
/// link, and delays its retry.
const SLOWEST_LINK: usize = 128 * 1024;

/// The reason that a request has no response.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum NoAnswer {
    /// The link to the node is down, or the node takes no part in the cluster, perhaps not yet.
    Unreachable,
    /// The request timed out.
    Late,
    /// The request cannot be encoded, or the response cannot be decoded.
    Nonsense(String),
}

/// The pending requests, and the channel for outgoing messages.
pub(crate) struct Asker {
    events: mpsc::Sender<Event>,
    waiting: Mutex<Waiting>,
}

struct Waiting {
    next: u64,
    open: BTreeMap<u64, (NodeId, oneshot::Sender<Vec<u8>>)>,
}

impl Asker {
    /// `times`: how often the folder was opened.
    pub(crate) fn new(events: mpsc::Sender<Event>, times: u32) -> Self {
        Self { events, waiting: Mutex::new(Waiting { next: u64::from(times) << 32, open: BTreeMap::new() }) }
    }

    /// Sends a request to a node, and waits for the response. The timeout is `limit`, plus the time that the request
    /// needs on a slow link.
    pub(crate) async fn ask(
        &self,
        cluster: ClusterUid,
        to: NodeId,
        request: &Request,
        limit: Duration,
    ) -> Result<Reply, NoAnswer> {
        let body = codec::encode(request).map_err(|why| NoAnswer::Nonsense(why.to_string()))?;
        let limit = limit + Duration::from_secs((body.len() / SLOWEST_LINK) as u64);
        let (number, answer) = self.note(to);
        let _forget = Forget { asker: self, number };
        let exchange = async {
            self.send(to, Envelope { kind: Kind::Request, cluster, number, body }).await;
            answer.await
        };
        match tokio::time::timeout(limit, exchange).await {
            Err(_) => Err(NoAnswer::Late),
            Ok(Err(_)) => Err(NoAnswer::Unreachable),
            Ok(Ok(body)) if body.is_empty() => Err(NoAnswer::Unreachable),
            Ok(Ok(body)) => codec::decode(&body).map_err(NoAnswer::Nonsense),
        }
    }

    /// Answers a request of `to`.
    pub(crate) async fn answer(&self, cluster: ClusterUid, to: NodeId, number: u64, reply: &Reply) {
        match codec::encode(reply) {
            Ok(body) => self.send(to, Envelope { kind: Kind::Answer, cluster, number, body }).await,
            Err(why) => tracing::error!(%why, "an answer cannot be written as bytes"),
        }
    }

    /// Responds to `to` that this node takes no part in the cluster, so that `to` need not wait.
    pub(crate) fn decline(&self, cluster: ClusterUid, to: NodeId, number: u64) {
        let message = Envelope { kind: Kind::Answer, cluster, number, body: Vec::new() }.encode();
        // If the queue is full, the other node waits until its timeout.
        let _ = self.events.try_send(Event::Send { to, message });
    }

    /// Handles a response.
    pub(crate) fn answered(&self, from: NodeId, number: u64, body: Vec<u8>) {
        let mut waiting = lock(&self.waiting);
        // Only the node that was asked may respond. Other responses, and late ones, are ignored.
        if waiting.open.get(&number).is_some_and(|(to, _)| *to == from)
            && let Some((_, answer)) = waiting.open.remove(&number)
        {
            let _ = answer.send(body);
        }
    }

    /// Fails the pending requests to a node whose link went down.
    pub(crate) fn unreachable(&self, peer: NodeId) {
        lock(&self.waiting).open.retain(|_, (to, _)| *to != peer);
    }

    fn note(&self, to: NodeId) -> (u64, oneshot::Receiver<Vec<u8>>) {
        let (answer, wait) = oneshot::channel();
        let mut waiting = lock(&self.waiting);
        let number = waiting.next;
        waiting.next += 1;
        waiting.open.insert(number, (to, answer));
        (number, wait)
    }

    async fn send(&self, to: NodeId, envelope: Envelope) {
        // The receiver is gone only during shutdown.
        let _ = self.events.send(Event::Send { to, message: envelope.encode() }).await;
    }
}

/// Removes a pending request when its caller stops waiting.
struct Forget<'a> {
    asker: &'a Asker,
    number: u64,
}

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        lock(&self.asker.waiting).open.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::task::JoinHandle;

    use super::*;
    use crate::net::message::Receipt;

    const A: NodeId = NodeId([1; 16]);
    const B: NodeId = NodeId([2; 16]);
    const CLUSTER: ClusterUid = ClusterUid([9; 16]);

    fn request() -> Request {
        Request::SnapshotPiece { offset: 0, bytes: vec![] }
    }

    fn spawn_request(asker: Arc<Asker>, limit: Duration) -> JoinHandle<Result<(), NoAnswer>> {
        tokio::spawn(async move { asker.ask(CLUSTER, A, &request(), limit).await.map(|_| ()) })
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_one_that_was_asked_answers_and_only_in_time() {
        let (events, mut out) = mpsc::channel(4);
        let asker = Arc::new(Asker::new(events, 3));
        let asking = spawn_request(asker.clone(), Duration::from_secs(1));
        let Some(Event::Send { to: A, message }) = out.recv().await else { panic!("nothing was sent") };
        let number = Envelope::decode(message).unwrap().number;
        assert_eq!(number, 3 << 32);
        let body = codec::encode(&Reply::Snapshot(Receipt::Lost)).unwrap();
        asker.answered(B, number, body.clone());
        asker.answered(A, number + 1, body.clone());
        tokio::task::yield_now().await;
        assert!(!asking.is_finished());
        asker.answered(A, number, body);
        assert_eq!(asking.await.unwrap(), Ok(()));
        let late = asker.ask(CLUSTER, A, &request(), Duration::from_secs(1)).await.map(|_| ());
        assert_eq!(late, Err(NoAnswer::Late));
        assert!(lock(&asker.waiting).open.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_request_has_time_for_a_slow_link() {
        let (events, _out) = mpsc::channel(4);
        let (asker, begun) = (Asker::new(events, 1), tokio::time::Instant::now());
        let request = Request::SnapshotPiece { offset: 0, bytes: vec![7; 1024 * 1024] };
        let late = asker.ask(CLUSTER, A, &request, Duration::from_secs(2)).await.map(|_| ());
        assert_eq!((late, begun.elapsed().as_secs()), (Err(NoAnswer::Late), 10));
    }

    #[tokio::test]
    async fn a_link_that_goes_down_ends_the_wait() {
        let (events, mut out) = mpsc::channel(4);
        let asker = Arc::new(Asker::new(events, 1));
        let asking = spawn_request(asker.clone(), Duration::from_secs(3600));
        out.recv().await.unwrap();
        asker.unreachable(B);
        tokio::task::yield_now().await;
        assert!(!asking.is_finished());
        asker.unreachable(A);
        assert_eq!(asking.await.unwrap(), Err(NoAnswer::Unreachable));
    }

    #[tokio::test]
    async fn who_takes_no_part_says_so_at_once() {
        let (events, mut out) = mpsc::channel(4);
        let asker = Arc::new(Asker::new(events, 1));
        let asking = spawn_request(asker.clone(), Duration::from_secs(3600));
        let Some(Event::Send { message, .. }) = out.recv().await else { panic!("nothing was sent") };
        asker.decline(CLUSTER, B, Envelope::decode(message).unwrap().number);
        let Some(Event::Send { to: B, message }) = out.recv().await else { panic!("nothing was answered") };
        let answer = Envelope::decode(message).unwrap();
        assert_eq!(answer.kind, Kind::Answer);
        asker.answered(A, answer.number, answer.body);
        assert_eq!(asking.await.unwrap(), Err(NoAnswer::Unreachable));
    }
}
