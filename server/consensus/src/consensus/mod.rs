//! The `Consensus` handle: the public operations, and the events for the caller.
//!
//! ```text
//!   lifecycle.rs    found, join, forget, refound: the cluster of this node, if any
//!   running.rs      the Raft instance and its tasks
//!   propose.rs      proposals
//!   read.rs         linearizable reads
//!   attempts.rs     the undecided changes for which reads wait
//!   batch.rs        batching of proposals
//!   voters.rs       changes of voters and learners
//!   leader.rs       detection of a silent leader
//!   compare.rs      the check of a log that no leader continues
//!   recovery.rs     restart after a failure
//!   compaction.rs   the size of the log
//!   commit_note.rs  the committed position, for a start after a crash
//!   notifier.rs     State and Failed events, only the newest of each
//! ```

mod attempts;
mod batch;
mod commit_note;
mod compaction;
mod compare;
mod leader;
mod lifecycle;
mod notifier;
mod propose;
mod read;
mod recovery;
mod running;
mod state;
mod voters;

use std::{
    fmt,
    sync::{Arc, PoisonError, RwLock, Weak},
};

use openraft::{Config, RaftMetrics};
use quorate_core::types::NodeId;
use quorate_paged_store::Files;
use tokio::{
    runtime::Handle,
    sync::{Mutex, mpsc},
};

pub use self::{attempts::Attempt, read::VoterTerm};
use self::{attempts::Attempts, notifier::Notifier, running::ActiveRaft};
use crate::{
    bulk::{self, Bulk},
    error::{Error, OpenError},
    event::{Event, State},
    ids::{ClusterUid, Voter},
    limits::MAX_MESSAGE_BYTES,
    machine::Machine,
    net::{
        envelope::{Envelope, Kind},
        rpc::Rpc,
    },
    opaque::Opaque,
    options::Options,
    replica::Replica,
    store::{Backends, Disk, DiskStats, FILE, OpenedDisk},
    warn::warn_once,
};

/// Maximum number of events queued for the caller. Messages are among them, so senders wait when the queue is full.
const EVENT_QUEUE_CAPACITY: usize = 256;

/// Consensus: an ordered, durable log run by a few voters, under a state machine. Clones share one instance. It ends
/// when the last clone is dropped, or when it is [closed](Self::close).
///
/// The caller must receive the [`Event`]s continuously. Otherwise, calls that wait for other nodes never end.
pub struct Consensus<M: Machine>(Arc<Opaque<Inner<M>>>);

impl<M: Machine> fmt::Debug for Consensus<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consensus").field("me", &self.0.me).finish_non_exhaustive()
    }
}

impl<M: Machine> Clone for Consensus<M> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// A weak reference, which does not keep the consensus alive.
pub struct WeakConsensus<M: Machine>(Weak<Opaque<Inner<M>>>);

impl<M: Machine> WeakConsensus<M> {
    /// The consensus, unless it has ended.
    #[must_use]
    pub fn upgrade(&self) -> Option<Consensus<M>> {
        self.0.upgrade().map(Consensus)
    }
}

impl<M: Machine> fmt::Debug for WeakConsensus<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WeakConsensus").finish_non_exhaustive()
    }
}

impl<M: Machine> Clone for WeakConsensus<M> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

struct Inner<M: Machine> {
    me: Voter,
    options: Arc<Options>,
    config: Arc<Config>,
    runtime: Handle,
    disk: Arc<Disk>,
    replica: Arc<Replica<M>>,
    /// The machine's state under an empty log.
    initial_snapshot: Vec<u8>,
    /// The data that the machine stores outside its snapshots.
    bulk: Option<Arc<dyn Bulk>>,
    rpc: Arc<Rpc>,
    notifier: Notifier,
    attempts: Arc<Attempts>,
    /// The running parts, while this node takes part in a cluster.
    running: RwLock<Option<Arc<ActiveRaft<M>>>>,
    /// Locked during each change of the life cycle. True after the consensus was closed.
    lifecycle: Mutex<bool>,
    /// Locked during each change of the voters.
    voter_change: Mutex<()>,
}

impl<M: Machine> Consensus<M> {
    /// Opens the database among the files of this node: in a folder, or in a [paged store](quorate_paged_store::PagedStore). A node
    /// that took part in a cluster resumes that, with the machine at the last entry known to be committed. The node
    /// campaigns only on request.
    ///
    /// # Errors
    /// [`OpenError`] if the database cannot be used. It is unchanged then, unless a write itself failed.
    pub async fn open(
        files: impl Into<Files>,
        me: Voter,
        machine: M,
        options: Options,
    ) -> Result<(Self, mpsc::Receiver<Event>), OpenError> {
        let (files, id, store_options) = (files.into(), me.id, options.clone());
        let open_store = move |machine: &mut M| {
            OpenedDisk::in_files(files, id, &store_options, &mut |state: &[u8]| machine.restore(state))
        };
        Self::open_with(open_store, me, machine, options).await
    }

    /// Opens the database on storage that is not a file, for tests and simulations.
    ///
    /// # Errors
    /// [`OpenError`], as for [`open`](Self::open).
    pub async fn open_with_backend(
        backends: impl Into<Backends>,
        me: Voter,
        machine: M,
        options: Options,
    ) -> Result<(Self, mpsc::Receiver<Event>), OpenError> {
        let (id, store_options) = (me.id, options.clone());
        let backends = backends.into();
        let open_store = move |machine: &mut M| {
            OpenedDisk::on_backends(backends, id, &store_options, &mut |state: &[u8]| machine.restore(state))
        };
        Self::open_with(open_store, me, machine, options).await
    }

    async fn open_with(
        open_store: impl FnOnce(&mut M) -> Result<OpenedDisk, OpenError> + Send + 'static,
        me: Voter,
        mut machine: M,
        options: Options,
    ) -> Result<(Self, mpsc::Receiver<Event>), OpenError> {
        options.validate()?;
        let initial_snapshot = machine.snapshot();
        let work = move || open_store(&mut machine).map(|opened| (opened, machine));
        let (opened, machine) = if options.blocking {
            let to_open_error = |error: tokio::task::JoinError| OpenError::Io {
                action: "open",
                path: FILE.into(),
                source: error.into(),
            };
            tokio::task::spawn_blocking(work).await.map_err(to_open_error)??
        } else {
            work()?
        };
        let (events, receiver) = mpsc::channel(EVENT_QUEUE_CAPACITY);
        let cluster = opened.cluster;
        let bulk = machine.bulk();
        let replica = Arc::new(Replica::new(machine));
        let inner = Inner {
            me,
            config: Arc::new(options.config()),
            options: Arc::new(options),
            runtime: Handle::current(),
            rpc: Arc::new(Rpc::new(events.clone(), opened.open_count)),
            disk: Arc::new(opened.disk),
            notifier: Notifier::new(events),
            attempts: Arc::default(),
            replica,
            initial_snapshot,
            bulk,
            running: RwLock::new(None),
            lifecycle: Mutex::new(false),
            voter_change: Mutex::new(()),
        };
        if let Some(cluster) = cluster
            && let Err(reason) = inner.start(cluster).await
        {
            return Err(inner.start_error(cluster, reason).await);
        }
        // Only other voters can commit an entry that this log lacks.
        let is_alone = |running: &Arc<ActiveRaft<M>>| matches!(&running.state(inner.me.id).voters[..], [set] if set.keys().eq([&inner.me.id]));
        if let Some(index) = inner.running().filter(is_alone).and_then(|running| running.inbox.missing_index()) {
            inner.stop().await;
            let reason = format!("its log ends before entry {index}, which this node has applied");
            return Err(OpenError::Damaged { path: inner.disk.path().into(), reason });
        }
        let inner = Arc::new(Opaque::new(inner));
        tokio::spawn(Inner::recovery_loop(Arc::downgrade(&inner), inner.notifier.failures()));
        Ok((Self(inner), receiver))
    }

    /// Returns a weak reference, which does not keep the consensus alive.
    #[must_use]
    pub fn downgrade(&self) -> WeakConsensus<M> {
        WeakConsensus(Arc::downgrade(&self.0))
    }

    /// Returns the current consensus state of this node.
    pub fn state(&self) -> State {
        let inner = &self.0;
        let mut state = inner.running().map_or_else(State::default, |running| running.state(inner.me.id));
        state.last = state::log_end(&inner.disk);
        if inner.notifier.has_failed() {
            // The failed library cannot report that it no longer leads.
            (state.leader, state.leading) = (None, false);
        }
        state
    }

    /// Returns the number and duration of writes to the disk.
    #[must_use]
    pub fn disk_stats(&self) -> DiskStats {
        self.0.disk.stats()
    }

    /// Returns the index of the last entry that this node has applied; 0 while it takes no part.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
        self.0.running().map_or(0, |running| running.applied_index())
    }

    /// Returns the index of the last entry that was removed from the log because a snapshot covers it.
    #[must_use]
    pub fn purged_index(&self) -> Option<u64> {
        self.0.running()?.purged_index()
    }

    /// Reads the machine, with the changes applied so far on this node. It blocks further changes, so be quick.
    pub fn read<T>(&self, reader: impl FnOnce(&M) -> T) -> T {
        self.0.replica.read(reader)
    }

    /// Starts an election, after a pre-vote among the other voters. Does nothing if this node leads, or if the lease of
    /// another leader has not ended. May be called repeatedly.
    pub fn campaign(&self) {
        if let Some(running) = self.0.running().filter(|running| running.inbox.may_lead()) {
            self.0.runtime.spawn(async move { running.raft.trigger().elect(true).await });
        }
    }

    /// Hands leadership over to another voter. Nothing happens when this node does not lead, when `to` is no voter, or when it
    /// stores nothing of this leader: its disk may have failed, and an attempt would leave the cluster without a leader.
    pub fn transfer(&self, to: NodeId) {
        let Some(running) = self.0.running() else { return };
        let timeout = self.0.options.lease * lifecycle::MAX_SILENT_LEASES;
        self.0.runtime.spawn(async move {
            let is_following = |metrics: &RaftMetrics<crate::raft::Types>| {
                metrics.replication.as_ref().and_then(|all| all.get(&to.into())).is_some_and(Option::is_some)
            };
            let metrics = running.raft.wait(Some(timeout)).metrics(is_following, "the successor follows").await;
            // The library would also make a learner the leader, and that leader could never change the voters.
            if metrics.is_ok_and(|metrics| metrics.membership_config.voter_ids().any(|id| id == to.into())) {
                // A library that has stopped leads no longer.
                let _ = running.raft.trigger().transfer_leader(to.into()).await;
            }
        });
    }

    /// Handles a message from another node. A damaged message is dropped. A request for another cluster is declined.
    pub fn deliver(&self, from: NodeId, message: Vec<u8>) {
        if from == self.0.me.id {
            return warn_once!("message dropped: it came from this node itself");
        }
        if message.len() > MAX_MESSAGE_BYTES {
            return warn_once!(size = message.len(), "message dropped: it is too large");
        }
        let envelope = match Envelope::decode(message) {
            Ok(envelope) => envelope,
            Err(error) => return warn_once!("message dropped: {error}"),
        };
        let Some(running) = self.0.running().filter(|running| running.cluster == envelope.cluster) else {
            if envelope.kind == Kind::Request {
                self.0.rpc.decline(envelope.cluster, from, envelope.number);
            }
            return;
        };
        match envelope.kind {
            Kind::Request if self.answer_probe(&running, from, envelope.number, &envelope.body) => {}
            Kind::Request => running.inbox.enqueue(from, envelope.number, envelope.body),
            Kind::Response => self.0.rpc.on_response(from, envelope.number, envelope.body),
        }
    }

    /// Reports that the link to a node went down, or that a message to it could not be sent. Pending requests to that
    /// node fail at once. Without this report, entries wait for [`Options::request_timeout`] before they are sent
    /// again.
    pub fn unreachable(&self, peer: NodeId) {
        self.0.rpc.unreachable(peer);
        if let Some(running) = self.0.running() {
            running.inbox.unreachable(peer);
        }
    }

    /// Reopens the database and restarts consensus: the machine noticed that its [bulk](crate::Bulk) lost something.
    pub fn fail(&self, reason: &str) {
        self.0.notifier.fail(reason);
    }

    /// Ends everything and closes the file, for all clones.
    pub async fn close(self) {
        let inner = &self.0;
        *inner.lifecycle.lock().await = true;
        inner.stop().await;
        // State that cannot be written now will be learned again. The disk reports its own failure.
        let _ = bulk::with(&inner.bulk, inner.options.blocking, |bulk| bulk.sync()).await;
        let _ = inner.disk.run(Disk::checkpoint).await;
        let close_files = inner.close_fn();
        let close = || {
            close_files();
            Ok(())
        };
        let _ = bulk::run(inner.options.blocking, close).await;
    }
}

impl<M: Machine> Inner<M> {
    fn running(&self) -> Option<Arc<ActiveRaft<M>>> {
        self.running.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the error of a failed start. A disk that is full or fails is no damage: the caller would set intact files aside.
    async fn start_error(&self, cluster: ClusterUid, reason: String) -> OpenError {
        let bulk_error =
            bulk::with(&self.bulk, self.options.blocking, move |bulk| bulk.assign_cluster(cluster)).await.err();
        let path = self.disk.path().into();
        match self.disk.first_error().or(bulk_error).filter(|error| error.kind() != std::io::ErrorKind::InvalidData) {
            Some(source) => OpenError::Io { action: "apply", path, source },
            None => OpenError::Damaged { path, reason },
        }
    }

    /// Returns a function that closes the files, which may write to them.
    fn close_fn(&self) -> impl FnOnce() + Send + 'static {
        let (disk, bulk) = (self.disk.clone(), self.bulk.clone());
        move || {
            disk.close();
            if let Some(bulk) = bulk {
                bulk.close();
            }
        }
    }

    fn report_failure(&self, error: impl ToString) -> Error {
        let error = self.disk.failure().unwrap_or_else(|| error.to_string());
        self.notifier.fail(&error);
        Error::Failed(error)
    }
}

impl<M: Machine> Drop for Inner<M> {
    fn drop(&mut self) {
        // Tasks of the library end when they notice; the files are free at once.
        self.close_fn()();
    }
}
