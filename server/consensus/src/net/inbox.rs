//! Handles the incoming consensus requests of other nodes.
//!
//! Each node has its own queue and task. Messages with entries of a leader are handled one after the other, in the
//! order of their arrival. All other requests are handled concurrently, up to a limit.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex},
};

use openraft::{
    EntryPayload, Raft,
    async_runtime::watch::WatchReceiver as _,
    raft::{AppendEntriesRequest, TransferLeaderRequest},
};
use quorate_core::types::NodeId;
use tokio::{
    runtime::Handle,
    sync::{Semaphore, mpsc},
    task::JoinSet,
    time::Instant,
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    ask::Asker,
    message::{Receipt, Reply, Request},
    receive::{self, Arriving, Next},
};
use crate::{
    bulk::{self, Bulk, IncomingBulk},
    ids::ClusterUid,
    lock::lock,
    machine::Machine,
    opaque::Opaque,
    raft::{LogId, Types, codec},
    replica::{Applier, Replica},
    warn::warn_once,
};

/// Maximum number of queued messages of one node.
const QUEUE: usize = 256;
/// Maximum number of concurrently handled requests of one node.
const AT_ONCE: usize = 64;
/// Maximum number of nodes with a queue.
const NODES: usize = 256;
/// Bytes of missed entries that are accepted regardless of disk space, so that deletions reach a full disk.
const SMALL_BACKLOG: u64 = 16 * 1024;

/// The queues for the requests of other nodes.
pub(crate) struct Inbox<M: Machine> {
    desk: Arc<Desk<M>>,
    runtime: Handle,
    queues: Mutex<BTreeMap<NodeId, Queue>>,
    signs: Signs,
}

/// The time at which each node last sent a message as a leader. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Signs(Arc<Mutex<BTreeMap<NodeId, Instant>>>);

impl Signs {
    pub(crate) fn last(&self, node: NodeId) -> Option<Instant> {
        lock(&self.0).get(&node).copied()
    }
}

struct Queue {
    requests: mpsc::Sender<(u64, Vec<u8>)>,
    _task: AbortOnDropHandle<()>,
}

/// The shared context for handling requests.
struct Desk<M: Machine> {
    cluster: ClusterUid,
    raft: Opaque<Raft<Types, Applier<M>>>,
    asker: Arc<Asker>,
    arriving: Mutex<Option<Arriving>>,
    replica: Arc<Replica<M>>,
    bulk: Option<Arc<dyn Bulk>>,
    blocking: bool,
}

impl<M: Machine> Inbox<M> {
    pub(crate) fn new(
        cluster: ClusterUid,
        raft: Raft<Types, Applier<M>>,
        asker: Arc<Asker>,
        runtime: Handle,
        (replica, bulk, blocking): (Arc<Replica<M>>, Option<Arc<dyn Bulk>>, bool),
    ) -> Self {
        let arriving = Mutex::new(None);
        let desk = Arc::new(Desk { cluster, raft: Opaque::new(raft), asker, arriving, replica, bulk, blocking });
        Self { desk, runtime, queues: Mutex::new(BTreeMap::new()), signs: Signs::default() }
    }

    pub(crate) fn signs(&self) -> Signs {
        self.signs.clone()
    }

    /// Returns the last applied index, if the log ends before it.
    pub(crate) fn missing_index(&self) -> Option<u64> {
        self.desk.missing_index()
    }

    /// Queues a request. If the queue is full, the request is dropped, and its sender retries.
    pub(crate) fn put(&self, from: NodeId, number: u64, body: Vec<u8>) {
        let mut queues = lock(&self.queues);
        if !queues.contains_key(&from) {
            if queues.len() >= NODES {
                return warn_once!("requests of a node dropped: more nodes ask than can take part");
            }
            let queue = self.open(from);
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
        lock(&self.signs.0).remove(&peer);
    }

    fn open(&self, from: NodeId) -> Queue {
        let (requests, queue) = mpsc::channel(QUEUE);
        let task = self.runtime.spawn(work(self.desk.clone(), self.signs.clone(), from, queue));
        Queue { requests, _task: AbortOnDropHandle::new(task) }
    }
}

/// Handles the requests of one node.
async fn work<M: Machine>(desk: Arc<Desk<M>>, signs: Signs, from: NodeId, mut queue: mpsc::Receiver<(u64, Vec<u8>)>) {
    let places = Arc::new(Semaphore::new(AT_ONCE));
    let mut beside = JoinSet::new();
    while let Some((number, body)) = queue.recv().await {
        let request = match codec::decode::<Request>(&body) {
            Ok(request) if request.is_sound(from) => request,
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
            lock(&signs.0).insert(from, Instant::now());
        }
        while beside.try_join_next().is_some() {}
        if matches!(request, Request::Append(_)) {
            desk.handle(from, number, request).await;
        } else if let Ok(place) = places.clone().acquire_owned().await {
            let desk = desk.clone();
            beside.spawn(async move {
                desk.handle(from, number, request).await;
                drop(place);
            });
        }
    }
}

impl<M: Machine> Desk<M> {
    fn missing_index(&self) -> Option<u64> {
        let applied = self.bulk.as_ref()?.applied();
        (self.raft.metrics().borrow_watched().last_log_index.unwrap_or(0) < applied).then_some(applied)
    }

    /// Handles a request, and responds. There is no response if the library has stopped.
    async fn handle(&self, from: NodeId, number: u64, request: Request) {
        if let Request::Vote(candidate) | Request::PreVote(candidate) = &request {
            // An applied entry is committed, so no leader may lack it (D2).
            if candidate.last_log_id.map(|id| id.index) < self.missing_index() {
                return self.asker.decline(self.cluster, from, number);
            }
            self.end_lease_of(from).await;
        }
        let reply = match request {
            // The leader sends the entries again after its timeout.
            Request::Append(append) if !self.admits(&append).await => None,
            Request::Append(append) => self.raft.append_entries(append).await.ok().map(Reply::Append),
            Request::Vote(vote) => self.raft.vote(vote).await.ok().map(Reply::Vote),
            Request::PreVote(vote) => self.raft.pre_vote(vote).await.ok().map(Reply::Vote),
            Request::Transfer(transfer) => self.raft.handle_transfer_leader(transfer).await.ok().map(Reply::Transfer),
            Request::SnapshotHead { vote, meta, size, checksum, bulk } => match self.prepare(bulk).await {
                Ok(bulk) => {
                    let current = self.raft.metrics().borrow_watched().vote;
                    let next = receive::begin(&mut lock(&self.arriving), current, (vote, meta), (size, checksum), bulk);
                    self.go_on(next).await.map(Reply::Snapshot)
                }
                Err(why) => Some(Reply::Snapshot(Receipt::Refused(why.to_string()))),
            },
            Request::BulkPiece { number, bytes } => {
                let next = self.take_bulk(from, number, bytes).await;
                self.go_on(next).await.map(Reply::Snapshot)
            }
            Request::SnapshotPiece { offset, bytes } => {
                let current = self.raft.metrics().borrow_watched().vote;
                let next = receive::piece(&mut lock(&self.arriving), from.into(), current, offset, &bytes);
                self.go_on(next).await.map(Reply::Snapshot)
            }
        };
        if let Some(reply) = reply {
            self.asker.answer(self.cluster, from, number, &reply).await;
        }
    }

    /// Returns whether the disk has room for the entries that were committed without this node (D5).
    /// Other entries are always taken: a refusal by a majority would block the deletions behind them.
    async fn admits(&self, append: &AppendEntriesRequest<Types>) -> bool {
        let end = self.raft.metrics().borrow_watched().last_log_index;
        let is_missed = |id: LogId| Some(id.index) > end && Some(id) <= append.leader_commit;
        let sizes = append.entries.iter().map(|entry| match &entry.payload {
            EntryPayload::Normal(change) if is_missed(entry.log_id) => change.0.len() as u64,
            _ => 0,
        });
        let bytes: u64 = sizes.sum();
        bytes <= SMALL_BACKLOG
            || bulk::with(&self.bulk, self.blocking, move |bulk| bulk.admit_backlog(bytes)).await.is_ok()
    }

    /// Ends the lease of a leader that asks for votes. Such a leader has restarted, and need not wait until its own
    /// lease expires.
    async fn end_lease_of(&self, candidate: NodeId) {
        let vote = self.raft.metrics().borrow_watched().vote;
        if vote.committed && vote.leader_id.voted_for == candidate.into() {
            // When the library has stopped there is no answer to the request either.
            let _ = self.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, candidate.into(), None)).await;
        }
    }

    /// Returns the receiver for the bulk of a snapshot.
    async fn prepare(&self, has_bulk: bool) -> io::Result<Option<Box<dyn IncomingBulk>>> {
        match self.bulk.clone().filter(|_| has_bulk) {
            // Abandon an earlier transfer first: both would write to the same place.
            Some(bulk) => {
                drop(lock(&self.arriving).take());
                bulk::run(self.blocking, move || bulk.receive()).await.map(Some)
            }
            None => Ok(None),
        }
    }

    async fn take_bulk(&self, from: NodeId, number: u64, bytes: Vec<u8>) -> Next {
        let current = self.raft.metrics().borrow_watched().vote;
        let mut bulk = match receive::bulk_piece(&mut lock(&self.arriving), from.into(), current, number) {
            Ok(bulk) => bulk,
            Err(receipt) => return Next::Tell(receipt),
        };
        let last = bytes.is_empty();
        let taken = bulk::run(self.blocking, move || {
            if !last {
                bulk.take(&bytes)?;
            }
            Ok(bulk)
        });
        match taken.await {
            Ok(bulk) => receive::took(&mut lock(&self.arriving), from.into(), bulk, last),
            Err(why) => {
                *lock(&self.arriving) = None;
                Next::Tell(Receipt::Refused(why.to_string()))
            }
        }
    }

    async fn go_on(&self, next: Next) -> Option<Receipt> {
        match next {
            Next::Tell(receipt) => Some(receipt),
            Next::Install(vote, snapshot, bulk) => {
                self.replica.bring(bulk);
                let installed = self.raft.install_full_snapshot(vote, snapshot).await.ok()?;
                Some(Receipt::Over(installed.vote))
            }
        }
    }
}
