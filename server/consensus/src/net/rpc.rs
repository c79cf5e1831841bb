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
const MIN_LINK_BYTES_PER_SEC: usize = 128 * 1024;

/// The reason that a request has no response.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// The link to the node is down, or the node takes no part in the cluster, perhaps not yet.
    Unreachable,
    /// The request timed out.
    Timeout,
    /// The request cannot be encoded, or the response cannot be decoded.
    Codec(String),
}

/// The pending requests, and the channel for outgoing messages.
pub(crate) struct Rpc {
    events: mpsc::Sender<Event>,
    pending: Mutex<PendingRequests>,
}

struct PendingRequests {
    next_number: u64,
    requests: BTreeMap<u64, (NodeId, oneshot::Sender<Vec<u8>>)>,
}

impl Rpc {
    /// `open_count`: how often the folder was opened.
    pub(crate) fn new(events: mpsc::Sender<Event>, open_count: u32) -> Self {
        Self {
            events,
            pending: Mutex::new(PendingRequests {
                next_number: u64::from(open_count) << 32,
                requests: BTreeMap::new(),
            }),
        }
    }

    /// Sends a request to a node, and waits for the response. The timeout is `timeout`, plus the time that the request
    /// needs on a slow link.
    pub(crate) async fn call(
        &self,
        cluster: ClusterUid,
        to: NodeId,
        request: &Request,
        timeout: Duration,
    ) -> Result<Reply, CallError> {
        let body = codec::encode(request).map_err(|error| CallError::Codec(error.to_string()))?;
        let timeout = timeout + Duration::from_secs((body.len() / MIN_LINK_BYTES_PER_SEC) as u64);
        let (number, response) = self.register(to);
        let _guard = PendingGuard { rpc: self, number };
        let exchange = async {
            self.send(to, Envelope { kind: Kind::Request, cluster, number, body }).await;
            response.await
        };
        match tokio::time::timeout(timeout, exchange).await {
            Err(_) => Err(CallError::Timeout),
            Ok(Err(_)) => Err(CallError::Unreachable),
            Ok(Ok(body)) if body.is_empty() => Err(CallError::Unreachable),
            Ok(Ok(body)) => codec::decode(&body).map_err(CallError::Codec),
        }
    }

    /// Answers a request of `to`.
    pub(crate) async fn respond(&self, cluster: ClusterUid, to: NodeId, number: u64, reply: &Reply) {
        match codec::encode(reply) {
            Ok(body) => self.send(to, Envelope { kind: Kind::Response, cluster, number, body }).await,
            Err(why) => tracing::error!(%why, "an answer cannot be written as bytes"),
        }
    }

    /// Answers a request of `to` if that needs no waiting. Returns whether it did.
    pub(crate) fn try_respond(&self, cluster: ClusterUid, to: NodeId, number: u64, reply: &Reply) -> bool {
        codec::encode(reply).is_ok_and(|body| self.try_send_response(cluster, to, number, body))
    }

    /// Responds to `to` that this node takes no part in the cluster, so that `to` need not wait.
    pub(crate) fn decline(&self, cluster: ClusterUid, to: NodeId, number: u64) {
        // If the queue is full, the other node waits until its timeout.
        self.try_send_response(cluster, to, number, Vec::new());
    }

    /// Tells the caller of a contradiction.
    pub(crate) async fn report_contradiction(&self, index: u64) {
        // The receiver is gone only during shutdown.
        let _ = self.events.send(Event::Contradicted { index }).await;
    }

    fn try_send_response(&self, cluster: ClusterUid, to: NodeId, number: u64, body: Vec<u8>) -> bool {
        let message = Envelope { kind: Kind::Response, cluster, number, body }.encode();
        self.events.try_send(Event::Send { to, message }).is_ok()
    }

    /// Handles a response.
    pub(crate) fn on_response(&self, from: NodeId, number: u64, body: Vec<u8>) {
        let mut pending = lock(&self.pending);
        // Only the node that was asked may respond. Other responses, and late ones, are ignored.
        if pending.requests.get(&number).is_some_and(|(to, _)| *to == from)
            && let Some((_, sender)) = pending.requests.remove(&number)
        {
            let _ = sender.send(body);
        }
    }

    /// Fails the pending requests to a node whose link went down.
    pub(crate) fn unreachable(&self, peer: NodeId) {
        lock(&self.pending).requests.retain(|_, (to, _)| *to != peer);
    }

    fn register(&self, to: NodeId) -> (u64, oneshot::Receiver<Vec<u8>>) {
        let (sender, receiver) = oneshot::channel();
        let mut pending = lock(&self.pending);
        let number = pending.next_number;
        pending.next_number += 1;
        pending.requests.insert(number, (to, sender));
        (number, receiver)
    }

    async fn send(&self, to: NodeId, envelope: Envelope) {
        // The receiver is gone only during shutdown.
        let _ = self.events.send(Event::Send { to, message: envelope.encode() }).await;
    }
}

/// Removes a pending request when its caller stops waiting.
struct PendingGuard<'a> {
    rpc: &'a Rpc,
    number: u64,
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        lock(&self.rpc.pending).requests.remove(&self.number);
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

    fn spawn_request(rpc: Arc<Rpc>, timeout: Duration) -> JoinHandle<Result<(), CallError>> {
        tokio::spawn(async move { rpc.call(CLUSTER, A, &request(), timeout).await.map(|_| ()) })
    }

    #[tokio::test(start_paused = true)]
    async fn response_must_match_peer_and_number_and_arrive_in_time() {
        let (events, mut out) = mpsc::channel(4);
        let rpc = Arc::new(Rpc::new(events, 3));
        let call = spawn_request(rpc.clone(), Duration::from_secs(1));
        let Some(Event::Send { to: A, message }) = out.recv().await else { panic!("nothing was sent") };
        let number = Envelope::decode(message).unwrap().number;
        assert_eq!(number, 3 << 32);
        let body = codec::encode(&Reply::Snapshot(Receipt::Lost)).unwrap();
        rpc.on_response(B, number, body.clone());
        rpc.on_response(A, number + 1, body.clone());
        tokio::task::yield_now().await;
        assert!(!call.is_finished());
        rpc.on_response(A, number, body);
        assert_eq!(call.await.unwrap(), Ok(()));
        let result = rpc.call(CLUSTER, A, &request(), Duration::from_secs(1)).await.map(|_| ());
        assert_eq!(result, Err(CallError::Timeout));
        assert!(lock(&rpc.pending).requests.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn large_request_gets_longer_timeout() {
        let (events, _out) = mpsc::channel(4);
        let (rpc, start) = (Rpc::new(events, 1), tokio::time::Instant::now());
        let request = Request::SnapshotPiece { offset: 0, bytes: vec![7; 1024 * 1024] };
        let result = rpc.call(CLUSTER, A, &request, Duration::from_secs(2)).await.map(|_| ());
        assert_eq!((result, start.elapsed().as_secs()), (Err(CallError::Timeout), 10));
    }

    #[tokio::test]
    async fn link_down_fails_pending_request() {
        let (events, mut out) = mpsc::channel(4);
        let rpc = Arc::new(Rpc::new(events, 1));
        let call = spawn_request(rpc.clone(), Duration::from_secs(3600));
        out.recv().await.unwrap();
        rpc.unreachable(B);
        tokio::task::yield_now().await;
        assert!(!call.is_finished());
        rpc.unreachable(A);
        assert_eq!(call.await.unwrap(), Err(CallError::Unreachable));
    }

    #[tokio::test]
    async fn declined_request_fails_at_once() {
        let (events, mut out) = mpsc::channel(4);
        let rpc = Arc::new(Rpc::new(events, 1));
        let call = spawn_request(rpc.clone(), Duration::from_secs(3600));
        let Some(Event::Send { message, .. }) = out.recv().await else { panic!("nothing was sent") };
        rpc.decline(CLUSTER, B, Envelope::decode(message).unwrap().number);
        let Some(Event::Send { to: B, message }) = out.recv().await else { panic!("nothing was answered") };
        let response = Envelope::decode(message).unwrap();
        assert_eq!(response.kind, Kind::Response);
        rpc.on_response(A, response.number, response.body);
        assert_eq!(call.await.unwrap(), Err(CallError::Unreachable));
    }
}
