//! Handles the incoming consensus requests of other nodes.
//!
//! Each node has its own queue and task. Messages with entries of a leader are handled one after the other, in the
//! order of their arrival. All other requests are handled concurrently, up to a limit.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex},
};

use openraft::{EntryPayload, Raft, async_runtime::watch::WatchReceiver as _, raft::TransferLeaderRequest};
use quorate_core::types::NodeId;
use tokio::{
    runtime::Handle,
    sync::{Semaphore, mpsc},
    task::JoinSet,
    time::Instant,
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    message::{Append, Receipt, Reply, Request},
    receive::{self, IncomingSnapshot, NextStep},
    rpc::Rpc,
    witness::Witness,
};
use crate::{
    bulk::{self, Bulk, IncomingBulk},
    ids::ClusterUid,
    lock::lock,
    machine::Machine,
    opaque::Opaque,
    raft::{LogId, Types, Vote, codec},
    replica::{Applier, Replica},
    warn::warn_once,
};

/// Maximum number of queued messages of one node.
const QUEUE_CAPACITY: usize = 256;
/// Maximum number of concurrently handled requests of one node.
const MAX_CONCURRENT_REQUESTS: usize = 64;
/// Maximum number of nodes with a queue.
const MAX_PEERS: usize = 256;
/// Bytes of missed entries that are accepted regardless of disk space, so that deletions reach a full disk.
const UNCHECKED_BACKLOG_BYTES: u64 = 16 * 1024;

/// The queues for the requests of other nodes.
pub(crate) struct Inbox<M: Machine> {
    handler: Arc<RequestHandler<M>>,
    runtime: Handle,
    queues: Mutex<BTreeMap<NodeId, Queue>>,
    contacts: LeaderContacts,
}

/// The time at which each node last sent a message as a leader. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct LeaderContacts(Arc<Mutex<BTreeMap<NodeId, Instant>>>);

impl LeaderContacts {
    pub(crate) fn last(&self, node: NodeId) -> Option<Instant> {
        lock(&self.0).get(&node).copied()
    }

    pub(crate) fn has_any_since(&self, start: Instant) -> bool {
        lock(&self.0).values().any(|last| *last >= start)
    }
}

struct Queue {
    requests: mpsc::Sender<(u64, Vec<u8>)>,
    _task: AbortOnDropHandle<()>,
}

/// The shared context for handling requests.
struct RequestHandler<M: Machine> {
    cluster: ClusterUid,
    raft: Opaque<Raft<Types, Applier<M>>>,
    rpc: Arc<Rpc>,
    incoming: Mutex<Option<IncomingSnapshot>>,
    witness: Witness,
    replica: Arc<Replica<M>>,
    bulk: Option<Arc<dyn Bulk>>,
    blocking: bool,
}

impl<M: Machine> Inbox<M> {
    pub(crate) fn new(
        cluster: ClusterUid,
        raft: Raft<Types, Applier<M>>,
        rpc: Arc<Rpc>,
        runtime: Handle,
        witness: Witness,
        (replica, bulk, blocking): (Arc<Replica<M>>, Option<Arc<dyn Bulk>>, bool),
    ) -> Self {
        let incoming = Mutex::new(None);
        let handler = Arc::new(RequestHandler {
            cluster,
            raft: Opaque::new(raft),
            rpc,
            incoming,
            witness,
            replica,
            bulk,
            blocking,
        });
        Self { handler, runtime, queues: Mutex::new(BTreeMap::new()), contacts: LeaderContacts::default() }
    }

    pub(crate) fn contacts(&self) -> LeaderContacts {
        self.contacts.clone()
    }

    /// Returns the last applied index, if the log ends before it.
    pub(crate) fn missing_index(&self) -> Option<u64> {
        self.handler.missing_index()
    }

    pub(crate) fn witness(&self) -> &Witness {
        &self.handler.witness
    }

    /// Whether the log has all applied entries, and no leader has contradicted it.
    pub(crate) fn may_lead(&self) -> bool {
        self.missing_index().is_none() && self.witness().contradiction().is_none()
    }

    /// Queues a request. If the queue is full, the request is dropped, and its sender retries.
    pub(crate) fn enqueue(&self, from: NodeId, number: u64, body: Vec<u8>) {
        let mut queues = lock(&self.queues);
        if !queues.contains_key(&from) {
            if queues.len() >= MAX_PEERS {
                return warn_once!("requests of a node dropped: more nodes ask than can take part");
            }
            let queue = self.spawn_queue(from);
            queues.insert(from, queue);
        }
        if let Some(queue) = queues.get(&from)
            && queue.requests.try_send((number, body)).is_err()
        {
            warn_once!("request dropped: another node sends more than can be answered");
        }
    }

    /// Drops the queued requests of a node whose link went down.
    pub(crate) fn unreachable(&self, peer: NodeId) {
        lock(&self.queues).remove(&peer);
        lock(&self.contacts.0).remove(&peer);
    }

    fn spawn_queue(&self, from: NodeId) -> Queue {
        let (requests, queue) = mpsc::channel(QUEUE_CAPACITY);
        let task = self.runtime.spawn(serve_peer(self.handler.clone(), self.contacts.clone(), from, queue));
        Queue { requests, _task: AbortOnDropHandle::new(task) }
    }
}

/// Handles the requests of one node.
async fn serve_peer<M: Machine>(
    handler: Arc<RequestHandler<M>>,
    contacts: LeaderContacts,
    from: NodeId,
    mut queue: mpsc::Receiver<(u64, Vec<u8>)>,
) {
    let semaphore = Arc::new(Semaphore::new(MAX_CONCURRENT_REQUESTS));
    let mut tasks = JoinSet::new();
    while let Some((number, body)) = queue.recv().await {
        let request = match codec::decode::<Request>(&body) {
            Ok(request) if request.is_valid(from) => request,
            Ok(_) => {
                warn_once!("request dropped: it is invalid");
                continue;
            }
            Err(why) => {
                warn_once!(why, "request dropped: it cannot be decoded");
                continue;
            }
        };
        if matches!(
            request,
            Request::Append(_)
                | Request::SnapshotHead { .. }
                | Request::SnapshotPiece { .. }
                | Request::BulkPiece { .. }
        ) {
            lock(&contacts.0).insert(from, Instant::now());
        }
        while tasks.try_join_next().is_some() {}
        if matches!(request, Request::Append(_)) {
            handler.handle(from, number, request).await;
        } else if let Ok(permit) = semaphore.clone().acquire_owned().await {
            let handler = handler.clone();
            tasks.spawn(async move {
                handler.handle(from, number, request).await;
                drop(permit);
            });
        }
    }
}

impl<M: Machine> RequestHandler<M> {
    fn vote(&self) -> Vote {
        self.raft.metrics().borrow_watched().vote
    }

    fn missing_index(&self) -> Option<u64> {
        let applied = self.bulk.as_ref()?.applied_index();
        (self.raft.metrics().borrow_watched().last_log_index.unwrap_or(0) < applied).then_some(applied)
    }

    /// Handles a request, and responds. There is no response if the library has stopped.
    async fn handle(&self, from: NodeId, number: u64, request: Request) {
        if let Some(index) = self.witness.examine(&request) {
            self.rpc.report_contradiction(index).await;
            return self.rpc.decline(self.cluster, from, number);
        }
        if let Request::Vote(candidate) | Request::PreVote(candidate) = &request {
            // An applied entry is committed, so no leader may lack it (D2).
            if candidate.last_log_id.map(|id| id.index) < self.missing_index() || self.witness.opposes(candidate) {
                return self.rpc.decline(self.cluster, from, number);
            }
            self.end_lease_of(from).await;
        }
        let reply = match request {
            // The leader sends the entries again after its timeout.
            Request::Append(append) if !self.has_room_for(&append).await => None,
            Request::Append(append) => {
                self.raft.append_entries(append.into()).await.ok().map(|result| Reply::Append(result.into()))
            }
            Request::Vote(candidate) => self.raft.vote(candidate.into_request(self.vote())).await.ok().map(Reply::Vote),
            Request::PreVote(candidate) => {
                self.raft.pre_vote(candidate.into_request(self.vote())).await.ok().map(Reply::Vote)
            }
            Request::History => Some(Reply::History(lock(&self.replica.history).clone())),
            Request::Transfer(transfer) => self.raft.handle_transfer_leader(transfer).await.ok().map(Reply::Transfer),
            Request::SnapshotHead { vote, meta, size, checksum, bulk, history } => {
                match self.prepare_bulk(bulk).await {
                    Ok(bulk) => {
                        if self.witness.is_current(&vote) {
                            self.replica.set_received_history(history.unwrap_or_default());
                        }
                        let current_vote = self.vote();
                        let step = receive::begin(
                            &mut lock(&self.incoming),
                            current_vote,
                            (vote, meta),
                            (size, checksum),
                            bulk,
                        );
                        self.run_step(step).await.map(Reply::Snapshot)
                    }
                    Err(error) => Some(Reply::Snapshot(Receipt::Refused(error.to_string()))),
                }
            }
            Request::BulkPiece { number, bytes } => {
                let step = self.receive_bulk_piece(from, number, bytes).await;
                self.run_step(step).await.map(Reply::Snapshot)
            }
            Request::SnapshotPiece { offset, bytes } => {
                let current_vote = self.vote();
                let step = receive::on_piece(&mut lock(&self.incoming), from.into(), current_vote, offset, &bytes);
                self.run_step(step).await.map(Reply::Snapshot)
            }
        };
        if let Some(reply) = reply {
            self.rpc.respond(self.cluster, from, number, &reply).await;
        }
    }

    /// Returns whether the disk has room for the entries that were committed without this node (D5).
    /// Other entries are always taken: a refusal by a majority would block the deletions behind them.
    async fn has_room_for(&self, append: &Append) -> bool {
        let end = self.raft.metrics().borrow_watched().last_log_index;
        let is_missed = |id: LogId| Some(id.index) > end && Some(id) <= append.leader_commit;
        let sizes = append.entries.iter().map(|entry| match &entry.payload {
            EntryPayload::Normal(change) if is_missed(entry.log_id) => change.0.len() as u64,
            _ => 0,
        });
        let bytes: u64 = sizes.sum();
        bytes <= UNCHECKED_BACKLOG_BYTES
            || bulk::with(&self.bulk, self.blocking, move |bulk| bulk.admit_backlog(bytes)).await.is_ok()
    }

    /// Ends the lease of a leader that asks for votes. Such a leader has restarted, and need not wait until its own
    /// lease expires.
    async fn end_lease_of(&self, candidate: NodeId) {
        let vote = self.vote();
        if vote.committed && vote.leader_id.voted_for == candidate.into() {
            // When the library has stopped there is no answer to the request either.
            let _ = self.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, candidate.into(), None)).await;
        }
    }

    /// Returns the receiver for the bulk of a snapshot.
    async fn prepare_bulk(&self, has_bulk: bool) -> io::Result<Option<Box<dyn IncomingBulk>>> {
        match self.bulk.clone().filter(|_| has_bulk) {
            // Abandon an earlier transfer first: both would write to the same place.
            Some(bulk) => {
                drop(lock(&self.incoming).take());
                bulk::run(self.blocking, move || bulk.receive()).await.map(Some)
            }
            None => Ok(None),
        }
    }

    async fn receive_bulk_piece(&self, from: NodeId, number: u64, bytes: Vec<u8>) -> NextStep {
        let current_vote = self.vote();
        let mut bulk = match receive::take_bulk_receiver(&mut lock(&self.incoming), from.into(), current_vote, number) {
            Ok(bulk) => bulk,
            Err(receipt) => return NextStep::Respond(receipt),
        };
        let is_last = bytes.is_empty();
        let written = bulk::run(self.blocking, move || {
            if !is_last {
                bulk.write_piece(&bytes)?;
            }
            Ok(bulk)
        });
        match written.await {
            Ok(bulk) => receive::return_bulk_receiver(&mut lock(&self.incoming), from.into(), bulk, is_last),
            Err(error) => {
                *lock(&self.incoming) = None;
                NextStep::Respond(Receipt::Refused(error.to_string()))
            }
        }
    }

    async fn run_step(&self, step: NextStep) -> Option<Receipt> {
        match step {
            NextStep::Respond(receipt) => Some(receipt),
            NextStep::Install(vote, snapshot, bulk) => {
                self.replica.set_received_bulk(bulk);
                let installed = self.raft.install_full_snapshot(vote, snapshot).await.ok()?;
                Some(Receipt::Over(installed.vote))
            }
        }
    }
}
