//! The life cycle of consensus: founding, joining and leaving a cluster.
//!
//! ```text
//!              found, join                 refound
//!   nothing --------------> in a cluster ----------> in another one
//!           <--------------
//!               forget
//! ```
//!
//! Each transition is one transaction of the file. The running tasks are stopped before it, and restarted after it.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError},
};

use openraft::{
    Raft,
    async_runtime::watch::WatchReceiver as _,
    errors::{Fatal, InitializeError, RaftError},
    impls::leader_id_std::LeaderId,
};
use quorate_core::types::NodeId;
use tokio::time::timeout_at;
use tokio_util::task::AbortOnDropHandle;

use super::{
    Consensus, Inner, batch::Batcher, commit_note, compaction, leader::LeaderMonitor, notifier::Publisher,
    running::ActiveRaft, state,
};
use crate::{
    bulk::{self, Bulk},
    error::Error,
    history::History,
    ids::{ClusterUid, Voter},
    machine::Machine,
    net::{evidence::Evidence, inbox::Inbox, link::LinkFactory, witness::Witness},
    opaque::Opaque,
    raft::{Membership, NodeInfo, Peer, Snapshot, SnapshotMeta, StoredMembership, Types, Vote, log_id, node_map, term},
    replica::Applier,
    store::{Disk, LogStore},
};

/// Number of leases for which a leader may be silent before it no longer counts. An election needs a silence of one
/// lease.
pub(super) const MAX_SILENT_LEASES: u32 = 5;

impl<M: Machine> Consensus<M> {
    /// Founds a cluster with these voters, this node among them. A repeated call changes nothing. Each founder may call
    /// it, all with the same arguments: their logs begin with the same entry. There is no leader until a node
    /// campaigns. Of two concurrent foundings, the one with the lower uid wins. This node gives up the other one,
    /// unless its vote may have elected a leader there.
    ///
    /// # Errors
    /// The [`Error`] says what was changed: nothing, unless the disk failed.
    pub async fn found(&self, cluster: ClusterUid, voters: Vec<Voter>) -> Result<(), Error> {
        let inner = &self.0;
        if !voters.iter().any(|voter| voter.id == inner.me.id) {
            return Err(Error::NotAVoter);
        }
        let _guard = self.enter(cluster, true).await?;
        let Some(running) = inner.running() else { return Err(Error::Stopped) };
        match running.raft.initialize(node_map(voters)).await {
            Ok(()) => {}
            // The node already has a log of the same cluster.
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(RaftError::APIError(InitializeError::NotInMembers(_) | InitializeError::InvalidMembership(_))) => {
                return Err(Error::NotAVoter);
            }
            Err(RaftError::Fatal(error)) => return Err(inner.report_failure(error)),
        }
        // The library handles calls in order, so the first entry is on the disk when this call returns. Its metrics may
        // follow a little later.
        running.raft.is_initialized().await.map_err(|error| inner.report_failure(error))?;
        let wait = running.raft.wait(Some(inner.options.request_timeout));
        let _ = wait.metrics(|metrics| metrics.membership_config.log_id().is_some(), "the voters are known").await;
        inner.publish();
        Ok(())
    }

    /// Joins a cluster with an empty log, and waits for a leader to send one. Changes nothing if this node already
    /// takes part in that cluster.
    ///
    /// # Errors
    /// The [`Error`] says what was changed: nothing, unless the disk failed.
    pub async fn join(&self, cluster: ClusterUid) -> Result<(), Error> {
        drop(self.enter(cluster, false).await?);
        Ok(())
    }

    /// Leaves the cluster: removes the log, the votes and the snapshot, and resets the machine to its initial state.
    /// Other nodes must no longer count on this node's vote when this is called.
    ///
    /// # Errors
    /// [`Error::Failed`] when the disk failed; [`Error::Stopped`].
    pub async fn forget(&self) -> Result<(), Error> {
        let inner = &self.0;
        let _guard = self.lock_lifecycle().await?;
        inner.stop().await;
        inner.disk.new_writer().run(Disk::leave).await.map_err(|error| inner.report_failure(error))?;
        inner.reset_machine().map_err(|error| inner.report_failure(error))
    }

    /// Founds a new cluster from this node's state, after a disaster from which a majority will never return. The whole
    /// log is applied, also entries that were not known to be committed, since they may have been acknowledged. Then
    /// `change` repairs the state. A new log, whose only voter is this node, begins with a snapshot of that state.
    /// Messages of the old cluster are ignored from then on. Changes nothing if this node already takes part in
    /// `cluster`.
    ///
    /// # Errors
    /// [`Error::NoCluster`] and [`Error::Stopped`]: nothing was changed. [`Error::Failed`]: the old cluster or the new
    /// one is in the file.
    pub async fn refound(&self, cluster: ClusterUid, change: impl FnOnce(&mut M) + Send) -> Result<(), Error> {
        let inner = &self.0;
        let _guard = self.lock_lifecycle().await?;
        match inner.running() {
            None => return Err(Error::NoCluster),
            Some(running) if running.cluster == cluster => return Ok(()),
            Some(_) => inner.stop().await,
        }
        let (vote, meta) = inner
            .apply_remaining()
            .and_then(|()| inner.successor_log_start())
            .map_err(|error| inner.report_failure(error))?;
        inner.replica.write(change);
        let bytes = inner.replica.read(M::snapshot);
        let prepare_bulk = move |bulk: &dyn Bulk| bulk.sync().and_then(|()| bulk.add_cluster(cluster));
        bulk::with(&inner.bulk, inner.options.blocking, prepare_bulk)
            .await
            .map_err(|error| inner.report_failure(error))?;
        let work = move |disk: &Disk, era| disk.enter_with_snapshot(era, cluster, &vote, &meta, &bytes);
        inner.disk.new_writer().run(work).await.map_err(|error| inner.report_failure(error))?;
        inner.start(cluster).await.map_err(|error| inner.report_failure(error))
    }

    /// Enters a cluster, if this node is in none, or in a founding that yields to this one.
    async fn enter(&self, cluster: ClusterUid, is_founding: bool) -> Result<tokio::sync::MutexGuard<'_, bool>, Error> {
        let inner = &self.0;
        let guard = self.lock_lifecycle().await?;
        match inner.running() {
            Some(running) if running.cluster == cluster => return Ok(guard),
            Some(running) => {
                let current = running.cluster;
                let is_abandoned = is_founding
                    && cluster < current
                    && inner.abandon_founding(current).await.map_err(|error| inner.report_failure(error))?;
                if !is_abandoned {
                    return Err(Error::OtherCluster { found: current, requested: cluster });
                }
            }
            None => {}
        }
        inner
            .disk
            .new_writer()
            .run(move |disk, era| disk.enter(era, cluster))
            .await
            .map_err(|error| inner.report_failure(error))?;
        inner.start(cluster).await.map_err(|error| inner.report_failure(error))?;
        Ok(guard)
    }

    /// Takes the life cycle lock. If a cancelled caller has left consensus stopped, restarts it first.
    async fn lock_lifecycle(&self) -> Result<tokio::sync::MutexGuard<'_, bool>, Error> {
        let inner = &self.0;
        let closed = inner.lifecycle.lock().await;
        if *closed {
            return Err(Error::Stopped);
        }
        if inner.running().is_none() {
            // Wait until any write of that caller has completed or failed.
            let stored_cluster =
                inner.disk.new_writer().run(|disk, _| disk.wait_for_write().and_then(|()| disk.cluster())).await;
            if let Some(cluster) = stored_cluster.map_err(|error| inner.report_failure(error))? {
                inner.start(cluster).await.map_err(|error| inner.report_failure(error))?;
            }
        }
        Ok(closed)
    }
}

impl<M: Machine> Inner<M> {
    /// Starts consensus from the stored state: the machine from its snapshot, the library from the log.
    pub(super) async fn start(&self, cluster: ClusterUid) -> Result<(), String> {
        let (snapshot, history) = self.load(cluster).await.map_err(|error| error.to_string())?;
        let (era, writer) = (self.replica.new_era(), self.disk.new_writer());
        self.replica.restore(era, &snapshot.meta, history, &snapshot.snapshot)?;
        let me = Peer::from(self.me.id);
        let (rpc, options, bulk) = (self.rpc.clone(), self.options.clone(), self.bulk.clone());
        let (log, history) = (LogStore(writer.clone()), self.replica.history.clone());
        let evidence = Arc::new(Evidence::new(history.clone(), log.clone()));
        let links =
            LinkFactory { me, cluster, rpc, options, bulk: bulk.clone(), announced_commit: <_>::default(), evidence };
        let announced_commit = links.announced_commit.clone();
        let applier =
            Applier { replica: self.replica.clone(), era, writer: writer.clone(), cluster, bulk: bulk.clone() };
        let raft = Raft::new(me, self.config.clone(), links, log.clone(), applier).await;
        let raft = raft.map_err(|error| error.to_string())?;
        // A response means that the library is up, and that its metrics are past their initial values.
        raft.is_initialized().await.map_err(|error| error.to_string())?;
        let witness = Witness::new(history, log, raft.metrics(), bulk.clone());
        let replica_parts = (self.replica.clone(), bulk, self.options.blocking);
        let inbox = Inbox::new(cluster, raft.clone(), self.rpc.clone(), self.runtime.clone(), witness, replica_parts);
        let (disk, publisher) = (self.disk.clone(), self.notifier.publisher());
        let leader_monitor = LeaderMonitor::new(inbox.contacts(), self.options.lease * MAX_SILENT_LEASES);
        let observer = Observer { cluster, me: self.me.id, raft: raft.clone(), disk, publisher, leader_monitor };
        let observer = self.runtime.spawn(observer.run());
        let compaction = compaction::run(
            raft.clone(),
            self.replica.clone(),
            self.disk.clone(),
            self.bulk.clone(),
            self.options.log_bytes,
        );
        let notes = commit_note::run(raft.metrics(), self.disk.watermark(), cluster, self.options.blocking);
        let _upkeep = [self.runtime.spawn(compaction), self.runtime.spawn(notes)].map(AbortOnDropHandle::new);
        let (observer, batcher) = (AbortOnDropHandle::new(observer), Batcher::start(raft.clone(), &self.runtime));
        let running = ActiveRaft {
            cluster,
            raft: Opaque::new(raft),
            inbox,
            batcher,
            announced_commit,
            probes: <_>::default(),
            writer,
            observer,
            _upkeep,
        };
        *self.running.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(running));
        self.publish();
        Ok(())
    }

    /// Prepares the bulk and the log for a start, and returns the snapshot to start from.
    async fn load(&self, cluster: ClusterUid) -> std::io::Result<(Snapshot, History)> {
        bulk::with(&self.bulk, self.options.blocking, move |bulk| bulk.assign_cluster(cluster)).await?;
        let applied = self.bulk.as_ref().map_or(0, |bulk| bulk.applied_index());
        let load = move |disk: &Disk| {
            disk.recall_committed(cluster, applied)?;
            Ok((disk.snapshot()?, disk.history()?))
        };
        let (snapshot, history) = self.disk.run(load).await?;
        let initial = || Snapshot { meta: SnapshotMeta::default(), snapshot: self.initial_snapshot.clone() };
        Ok((snapshot.unwrap_or_else(initial), history))
    }

    /// Stops the library and its tasks.
    pub(super) async fn stop(&self) {
        let running = self.running.write().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(running) = running {
            running.observer.abort();
            let _ = running.raft.shutdown().await;
            running.writer.wait_idle().await;
        }
        // Some tasks of the library may still run. From here on, their work has no effect.
        self.replica.new_era();
        drop(self.disk.new_writer());
    }

    /// Publishes the state, if it has changed.
    fn publish(&self) {
        let Some(running) = self.running() else { return };
        let mut state = running.state(self.me.id);
        state.last = state::log_end(&self.disk);
        self.notifier.publish_state(state);
    }

    /// Stops a founding in which this node has done no more than vote for itself. Returns whether it was stopped.
    async fn abandon_founding(&self, cluster: ClusterUid) -> Result<bool, String> {
        let me = Peer::from(self.me.id);
        let is_idle = || -> std::io::Result<bool> {
            let is_own_vote = |vote: Vote| vote.leader_id.voted_for == me && !vote.committed;
            Ok(self.disk.last_log_id()?.is_none_or(|last| last.index == 0) && self.disk.vote()?.is_none_or(is_own_vote))
        };
        if !is_idle().map_err(|error| error.to_string())? {
            return Ok(false);
        }
        // The node may have voted for another one before it stopped.
        self.stop().await;
        let is_abandoned = is_idle().map_err(|error| error.to_string())?;
        if !is_abandoned {
            self.start(cluster).await?;
        }
        Ok(is_abandoned)
    }

    /// Applies all remaining entries of the log.
    fn apply_remaining(&self) -> std::io::Result<()> {
        let from = self.replica.position().last_log_id.map_or(0, |id| id.index + 1);
        let era = self.replica.new_era();
        self.disk.entries(from.., usize::MAX)?.iter().try_for_each(|entry| self.replica.apply(era, entry).map(drop))
    }

    /// Returns the vote and the position of a log that succeeds the current one, with this node as the only voter.
    fn successor_log_start(&self) -> std::io::Result<(Vote, SnapshotMeta)> {
        let last = self.disk.last_log_id()?;
        let voted_term = self.disk.vote()?.map_or(0, |vote| vote.leader_id.term);
        let term = last.as_ref().map_or(0, term).max(voted_term) + 1;
        // The bulk ignores entries up to its own index, and may be ahead of the log.
        let applied = self.bulk.as_ref().map_or(0, |bulk| bulk.applied_index());
        let id = log_id(term, last.map_or(0, |id| id.index + 1).max(applied));
        let me = Peer::from(self.me.id);
        let nodes = BTreeMap::from([(me, NodeInfo { name: self.me.name.clone() })]);
        let members = Membership::new(vec![[me].into()], nodes).map_err(std::io::Error::other)?;
        let vote = Vote { leader_id: LeaderId { term, voted_for: me }, committed: false };
        let last_membership = StoredMembership::new(Some(id), members);
        Ok((vote, SnapshotMeta { last_log_id: Some(id), last_membership }))
    }
}

/// Watches the library, and publishes changes of its state.
struct Observer<M: Machine> {
    cluster: ClusterUid,
    me: NodeId,
    raft: Raft<Types, Applier<M>>,
    disk: Arc<Disk>,
    publisher: Publisher,
    leader_monitor: LeaderMonitor,
}

impl<M: Machine> Observer<M> {
    async fn run(mut self) {
        let mut metrics = self.raft.metrics();
        loop {
            let (mut state, running) = {
                let metrics = metrics.borrow_watched();
                (state::from_metrics(self.cluster, self.me, &metrics), metrics.running_state.clone())
            };
            match running {
                Ok(()) => {}
                Err(Fatal::Stopped) => return,
                Err(error) => return self.fail(&error.to_string()),
            }
            let next_check = self.leader_monitor.clear_if_silent(self.me, &mut state);
            // Look up the end of the log only for a new state, not for every commit.
            if self.publisher.is_new(&state) {
                state.last = state::log_end(&self.disk);
                self.publisher.publish_state(state);
            }
            let changed = async {
                match next_check {
                    Some(at) => timeout_at(at, metrics.changed()).await.unwrap_or(Ok(())),
                    None => metrics.changed().await,
                }
            };
            if changed.await.is_err() {
                return self.fail("consensus stopped in an impossible state");
            }
        }
    }

    fn fail(&self, error: &str) {
        self.publisher.fail(&self.disk.failure().unwrap_or_else(|| error.to_owned()));
    }
}
