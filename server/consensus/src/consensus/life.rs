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
    type_config::alias::CommittedLeaderIdOf,
};
use quorate_core::types::NodeId;
use tokio::time::timeout_at;
use tokio_util::task::AbortOnDropHandle;

use super::{Consensus, Inner, batch::Batches, beat, leader::LastSign, news::Herald, running::Running, state, tidy};
use crate::{
    bulk::{self, Bulk},
    error::Error,
    ids::{ClusterUid, Voter},
    machine::Machine,
    net::{inbox::Inbox, link::Links},
    opaque::Opaque,
    raft::{Label, LogId, Membership, Peer, SnapshotMeta, StoredMembership, Types, Vote, node_map, term},
    replica::Applier,
    store::{Disk, Log},
};

/// Number of leases for which a leader may be silent before it no longer counts. An election needs a silence of one
/// lease.
pub(super) const SILENCE: u32 = 5;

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
        let _life = self.enter(cluster, true).await?;
        let Some(running) = inner.running() else { return Err(Error::Stopped) };
        match running.raft.initialize(node_map(voters)).await {
            Ok(()) => {}
            // The node already has a log of the same cluster.
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(RaftError::APIError(InitializeError::NotInMembers(_))) => return Err(Error::NotAVoter),
            Err(RaftError::Fatal(why)) => return Err(inner.failed(why)),
        }
        // The library handles calls in order, so the first entry is on the disk when this call returns. Its metrics may
        // follow a little later.
        running.raft.is_initialized().await.map_err(|why| inner.failed(why))?;
        let known = running.raft.wait(Some(inner.options.request_timeout));
        let _ = known.metrics(|metrics| metrics.membership_config.log_id().is_some(), "the voters are known").await;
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
        let _life = self.alive().await?;
        inner.stop().await;
        inner.disk.new_pass().run(Disk::leave).await.map_err(|why| inner.failed(why))?;
        inner.take_part_in_nothing().map_err(|why| inner.failed(why))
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
        let _life = self.alive().await?;
        match inner.running() {
            None => return Err(Error::NoCluster),
            Some(running) if running.cluster == cluster => return Ok(()),
            Some(_) => inner.stop().await,
        }
        let (vote, meta) = inner.catch_up().and_then(|()| inner.new_beginning()).map_err(|why| inner.failed(why))?;
        inner.replica.write(change);
        let bytes = inner.replica.read(M::snapshot);
        let keep = move |bulk: &dyn Bulk| bulk.settle().and_then(|()| bulk.also_of(cluster));
        bulk::with(&inner.bulk, inner.options.blocking, keep).await.map_err(|why| inner.failed(why))?;
        let work = move |disk: &Disk, era| disk.enter_with(era, cluster, &vote, &meta, &bytes);
        inner.disk.new_pass().run(work).await.map_err(|why| inner.failed(why))?;
        inner.start(cluster).await.map_err(|why| inner.failed(why))
    }

    /// Enters a cluster, if this node is in none, or in a founding that yields to this one.
    async fn enter(&self, cluster: ClusterUid, founds: bool) -> Result<tokio::sync::MutexGuard<'_, bool>, Error> {
        let inner = &self.0;
        let life = self.alive().await?;
        match inner.running() {
            Some(running) if running.cluster == cluster => return Ok(life),
            Some(running) => {
                let found = running.cluster;
                let gives_way =
                    founds && cluster < found && inner.give_way(found).await.map_err(|why| inner.failed(why))?;
                if !gives_way {
                    return Err(Error::OtherCluster { found, wanted: cluster });
                }
            }
            None => {}
        }
        inner.disk.new_pass().run(move |disk, era| disk.enter(era, cluster)).await.map_err(|why| inner.failed(why))?;
        inner.start(cluster).await.map_err(|why| inner.failed(why))?;
        Ok(life)
    }

    /// Takes the life cycle lock. If a cancelled caller has left consensus stopped, restarts it first.
    async fn alive(&self) -> Result<tokio::sync::MutexGuard<'_, bool>, Error> {
        let inner = &self.0;
        let closed = inner.life.lock().await;
        if *closed {
            return Err(Error::Stopped);
        }
        if inner.running().is_none() {
            // Wait until any write of that caller has completed or failed.
            let waited = inner.disk.new_pass().run(|disk, _| disk.wait().and_then(|()| disk.cluster())).await;
            if let Some(cluster) = waited.map_err(|why| inner.failed(why))? {
                inner.start(cluster).await.map_err(|why| inner.failed(why))?;
            }
        }
        Ok(closed)
    }
}

impl<M: Machine> Inner<M> {
    /// Starts consensus from the stored state: the machine from its snapshot, the library from the log.
    pub(super) async fn start(&self, cluster: ClusterUid) -> Result<(), String> {
        let snapshot = self.disk.run(|disk| disk.snapshot()).await.map_err(|why| why.to_string())?;
        let (meta, state) = snapshot
            .map_or_else(|| (SnapshotMeta::default(), self.pristine.clone()), |kept| (kept.meta, kept.snapshot));
        bulk::with(&self.bulk, self.options.blocking, move |bulk| bulk.begin(cluster))
            .await
            .map_err(|why| why.to_string())?;
        let (era, pass) = (self.replica.new_era(), self.disk.new_pass());
        self.replica.restore(era, &meta, &state)?;
        let me = Peer::from(self.me.id);
        let (asker, options, bulk) = (self.asker.clone(), self.options.clone(), self.bulk.clone());
        let links = Links { me, cluster, asker, options, bulk: bulk.clone() };
        let applier = Applier { replica: self.replica.clone(), era, pass: pass.clone(), cluster, bulk: bulk.clone() };
        let raft = Raft::new(me, self.config.clone(), links, Log(pass.clone()), applier).await;
        let raft = raft.map_err(|why| why.to_string())?;
        // A response means that the library is up, and that its metrics are past their initial values.
        raft.is_initialized().await.map_err(|why| why.to_string())?;
        let machine = (self.replica.clone(), bulk, self.options.blocking);
        let inbox = Inbox::new(cluster, raft.clone(), self.asker.clone(), self.runtime.clone(), machine);
        let (disk, herald) = (self.disk.clone(), self.news.herald());
        let leader = LastSign::new(inbox.signs(), self.options.lease * SILENCE);
        let observer = Observer { cluster, me: self.me.id, raft: raft.clone(), disk, herald, leader };
        let observer = self.runtime.spawn(observer.run());
        let tidy =
            tidy::run(raft.clone(), self.replica.clone(), self.disk.clone(), self.bulk.clone(), self.options.log_bytes);
        let beat = beat::run(raft.clone(), self.options.heartbeat);
        let _chores = [self.runtime.spawn(tidy), self.runtime.spawn(beat)].map(AbortOnDropHandle::new);
        let (observer, batches) = (AbortOnDropHandle::new(observer), Batches::start(raft.clone(), &self.runtime));
        let running = Running {
            cluster,
            raft: Opaque::new(raft),
            inbox,
            batches,
            unknown_upto: 0.into(),
            pass,
            observer,
            _chores,
        };
        *self.running.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(running));
        self.publish();
        Ok(())
    }

    /// Stops the library and its tasks.
    pub(super) async fn stop(&self) {
        let running = self.running.write().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(running) = running {
            running.observer.abort();
            let _ = running.raft.shutdown().await;
            running.pass.settled().await;
        }
        // Some tasks of the library may still run. From here on, their work has no effect.
        self.replica.new_era();
        drop(self.disk.new_pass());
    }

    /// Publishes the state, if it has changed.
    fn publish(&self) {
        let Some(running) = self.running() else { return };
        let mut state = running.state(self.me.id);
        state.last = state::last(&self.disk);
        self.news.state(state);
    }

    /// Stops a founding in which this node has done no more than vote for itself. Returns whether it was stopped.
    async fn give_way(&self, cluster: ClusterUid) -> Result<bool, String> {
        let me = Peer::from(self.me.id);
        let is_idle = || -> std::io::Result<bool> {
            let own = |vote: Vote| vote.leader_id.voted_for == me && !vote.committed;
            Ok(self.disk.last()?.is_none_or(|last| last.index == 0) && self.disk.vote()?.is_none_or(own))
        };
        if !is_idle().map_err(|why| why.to_string())? {
            return Ok(false);
        }
        // The node may have voted for another one before it stopped.
        self.stop().await;
        let gives_way = is_idle().map_err(|why| why.to_string())?;
        if !gives_way {
            self.start(cluster).await?;
        }
        Ok(gives_way)
    }

    /// Applies all remaining entries of the log.
    fn catch_up(&self) -> std::io::Result<()> {
        let from = self.replica.position().last_log_id.map_or(0, |id| id.index + 1);
        let era = self.replica.new_era();
        self.disk.entries(from.., usize::MAX)?.iter().try_for_each(|entry| self.replica.apply(era, entry).map(drop))
    }

    /// Returns the vote and the position of a log that succeeds the current one, with this node as the only voter.
    fn new_beginning(&self) -> std::io::Result<(Vote, SnapshotMeta)> {
        let last = self.disk.last()?;
        let voted = self.disk.vote()?.map_or(0, |vote| vote.leader_id.term);
        let term = last.as_ref().map_or(0, term).max(voted) + 1;
        // The bulk ignores entries up to its own index, and may be ahead of the log.
        let applied = self.bulk.as_ref().map_or(0, |bulk| bulk.applied());
        let id = LogId::new(CommittedLeaderIdOf::<Types>::new(term), last.map_or(0, |id| id.index + 1).max(applied));
        let me = Peer::from(self.me.id);
        let nodes = BTreeMap::from([(me, Label { name: self.me.name.clone() })]);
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
    herald: Herald,
    leader: LastSign,
}

impl<M: Machine> Observer<M> {
    async fn run(mut self) {
        let mut metrics = self.raft.metrics();
        loop {
            let (mut state, running) = {
                let metrics = metrics.borrow_watched();
                (state::of(self.cluster, self.me, &metrics), metrics.running_state.clone())
            };
            match running {
                Ok(()) => {}
                Err(Fatal::Stopped) => return,
                Err(why) => return self.fail(&why.to_string()),
            }
            let look_again = self.leader.doubt(self.me, &mut state);
            // Look up the end of the log only for a new state, not for every commit.
            if self.herald.is_new(&state) {
                state.last = state::last(&self.disk);
                self.herald.state(state);
            }
            let changed = async {
                match look_again {
                    Some(at) => timeout_at(at, metrics.changed()).await.unwrap_or(Ok(())),
                    None => metrics.changed().await,
                }
            };
            if changed.await.is_err() {
                return self.fail("consensus stopped in an impossible state");
            }
        }
    }

    fn fail(&self, why: &str) {
        self.herald.fail(&self.disk.failure().unwrap_or_else(|| why.to_owned()));
    }
}
