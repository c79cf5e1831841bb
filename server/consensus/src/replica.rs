//! Adapts the caller's machine to the library's state machine interface, with its log position and the membership at
//! that position.
//!
//! The state is in memory. It is rebuilt from the last snapshot on the disk, and the log after that snapshot.

use std::{
    io,
    sync::{
        Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
        atomic::{AtomicU64, Ordering},
    },
};

use futures_util::{Stream, TryStreamExt};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder, storage::EntryResponder, storage::RaftStateMachine};

use crate::{
    bulk::{self, Bulk, IncomingBulk},
    ids::ClusterUid,
    limits::MAX_SNAPSHOT,
    lock::lock,
    machine::Machine,
    raft::{Answer, Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, Types},
    store::Pass,
};

/// The error for a task of an earlier era.
const OVER: &str = "this part in the cluster has ended";

/// The machine and its position in the log.
pub(crate) struct Replica<M> {
    seat: RwLock<Seat<M>>,
    /// Bytes that were applied and are in no snapshot.
    grown: AtomicU64,
    /// The bulk that came with a snapshot, until that is installed.
    arrived: Mutex<Option<Box<dyn IncomingBulk>>>,
}

struct Seat<M> {
    machine: M,
    position: SnapshotMeta,
    /// The era that may apply entries. Tasks of the library may outlive their Raft instance.
    era: u64,
    /// During a replay: the index that the machine had reached before.
    replay_end: Option<u64>,
}

impl<M: Machine> Seat<M> {
    fn index(&self) -> Option<u64> {
        self.position.last_log_id.map(|id| id.index)
    }

    fn end_replay(&mut self) {
        if self.replay_end.take().is_some() {
            self.machine.set_replay(false);
        }
    }

    fn end_replay_if_complete(&mut self) {
        if self.index() >= self.replay_end {
            self.end_replay();
        }
    }
}

impl<M: Machine> Replica<M> {
    pub(crate) fn new(machine: M) -> Self {
        let seat = Seat { machine, position: SnapshotMeta::default(), era: 0, replay_end: None };
        Self { seat: RwLock::new(seat), grown: AtomicU64::new(0), arrived: Mutex::new(None) }
    }

    /// Whether more than `bytes` were applied since the last call that returned true.
    pub(crate) fn grown_by(&self, bytes: u64) -> bool {
        let is_so = self.grown.load(Ordering::Relaxed) > bytes;
        if is_so {
            self.grown.store(0, Ordering::Relaxed);
        }
        is_so
    }

    /// Sets the bulk of the snapshot that is installed next.
    pub(crate) fn bring(&self, bulk: Option<Box<dyn IncomingBulk>>) {
        *lock(&self.arrived) = bulk;
    }

    pub(crate) fn read<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        look(&self.look().machine)
    }

    pub(crate) fn write<T>(&self, change: impl FnOnce(&mut M) -> T) -> T {
        self.end_replay();
        change(&mut self.change().machine)
    }

    /// Notifies the machine that it will go back to a snapshot, and apply the entries up to its current position again.
    pub(crate) fn begin_replay(&self) {
        let mut seat = self.change();
        seat.replay_end = seat.replay_end.max(seat.index());
        let is_needed = seat.replay_end.is_some();
        seat.machine.set_replay(is_needed);
    }

    /// Ends a replay whose log is given up.
    pub(crate) fn end_replay(&self) {
        self.change().end_replay();
    }

    /// Returns the position of the machine in the log.
    pub(crate) fn position(&self) -> SnapshotMeta {
        self.look().position.clone()
    }

    /// Starts a new era. From now on, only callers with that era can apply anything.
    pub(crate) fn new_era(&self) -> u64 {
        let mut seat = self.change();
        seat.era += 1;
        seat.era
    }

    /// Takes the state of a snapshot.
    pub(crate) fn restore(&self, era: u64, meta: &SnapshotMeta, state: &[u8]) -> Result<(), String> {
        let mut seat = self.change();
        if seat.era != era {
            return Err(OVER.into());
        }
        seat.machine.restore(state)?;
        seat.position = meta.clone();
        seat.end_replay_if_complete();
        Ok(())
    }

    /// Applies one entry, and returns the machine's response.
    pub(crate) fn apply(&self, era: u64, entry: &Entry) -> io::Result<Answer> {
        let mut seat = self.change();
        if seat.era != era {
            return Err(io::Error::new(io::ErrorKind::NotConnected, OVER));
        }
        let id = entry.log_id;
        let answer = match &entry.payload {
            EntryPayload::Normal(change) => {
                self.grown.fetch_add(change.0.len() as u64, Ordering::Relaxed);
                Answer(seat.machine.apply(id.index, &change.0)?)
            }
            EntryPayload::Membership(members) => {
                seat.position.last_membership = StoredMembership::new(Some(id), members.clone());
                Answer::default()
            }
            EntryPayload::Blank => Answer::default(),
        };
        seat.position.last_log_id = Some(id);
        seat.end_replay_if_complete();
        Ok(answer)
    }

    /// Returns a consistent pair of state and position.
    fn capture(&self) -> Snapshot {
        let seat = self.look();
        Snapshot { meta: seat.position.clone(), snapshot: seat.machine.snapshot() }
    }

    fn look(&self) -> RwLockReadGuard<'_, Seat<M>> {
        self.seat.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self) -> RwLockWriteGuard<'_, Seat<M>> {
        self.seat.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state machine for the library: the replica, and the storage for its snapshots.
pub(crate) struct Applier<M> {
    pub replica: Arc<Replica<M>>,
    pub era: u64,
    pub pass: Pass,
    pub cluster: ClusterUid,
    pub bulk: Option<Arc<dyn Bulk>>,
}

/// Writes a snapshot to the disk, while the machine continues.
pub(crate) struct Builder {
    snapshot: Snapshot,
    pass: Pass,
    bulk: Option<Arc<dyn Bulk>>,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let snapshot = self.snapshot.clone();
        if snapshot.snapshot.len() > MAX_SNAPSHOT {
            let size = snapshot.snapshot.len();
            tracing::error!(size, limit = MAX_SNAPSHOT, "the snapshot is too large to be sent to other nodes");
        }
        // After a power cut the log must not end before the snapshot does, nor the bulk before the log begins.
        self.pass.flushed_through(snapshot.meta.last_log_id.map_or(0, |id| id.index)).await;
        bulk::with(&self.bulk, self.pass.blocking(), |bulk| bulk.settle()).await?;
        self.pass
            .run(move |disk, era| {
                disk.save_snapshot(era, &snapshot.meta, &snapshot.snapshot)?;
                Ok(snapshot)
            })
            .await
    }
}

impl<M: Machine> RaftStateMachine<Types> for Applier<M> {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let position = self.replica.position();
        Ok((position.last_log_id, position.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let answer = self.replica.apply(self.era, &entry)?;
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder { snapshot: self.replica.capture(), pass: self.pass.clone(), bulk: self.bulk.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, state: Vec<u8>) -> io::Result<()> {
        let wrong = |why| io::Error::new(io::ErrorKind::InvalidData, format!("a snapshot cannot be restored: {why}"));
        let arrived = lock(&self.replica.arrived).take();
        if let Some(arrived) = arrived {
            let cluster = self.cluster;
            bulk::run(self.pass.blocking(), move || arrived.finish(cluster)).await?;
        }
        self.replica.restore(self.era, meta, &state).map_err(wrong)?;
        let meta = meta.clone();
        self.pass.run(move |disk, era| disk.save_snapshot(era, &meta, &state)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        self.pass.run(|disk, _| disk.snapshot()).await
    }
}
