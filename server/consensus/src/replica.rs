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
    history::History,
    ids::ClusterUid,
    limits::MAX_SNAPSHOT_BYTES,
    lock::lock,
    machine::Machine,
    raft::{ChangeResponse, Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, Types},
    store::DiskWriter,
};

/// The error for a task of an earlier era.
const STALE_ERA_ERROR: &str = "this part in the cluster has ended";

/// The machine and its position in the log.
pub(crate) struct Replica<M> {
    state: RwLock<ReplicaState<M>>,
    /// Bytes that were applied and are in no snapshot.
    bytes_since_snapshot: AtomicU64,
    /// The bulk that came with a snapshot, until that is installed.
    received_bulk: Mutex<Option<Box<dyn IncomingBulk>>>,
    /// The history of the applied entries. It changes under the lock of the state, but its readers do not wait for that.
    pub history: Arc<Mutex<History>>,
    /// The history that came with a snapshot, until that is installed.
    received_history: Mutex<History>,
}

struct ReplicaState<M> {
    machine: M,
    position: SnapshotMeta,
    /// The era that may apply entries. Tasks of the library may outlive their Raft instance.
    era: u64,
    /// During a replay: the index that the machine had reached before.
    replay_end: Option<u64>,
}

impl<M: Machine> ReplicaState<M> {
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
        let state = ReplicaState { machine, position: SnapshotMeta::default(), era: 0, replay_end: None };
        let (bytes_since_snapshot, received_bulk, history, received_history) = Default::default();
        Self { state: RwLock::new(state), bytes_since_snapshot, received_bulk, history, received_history }
    }

    /// Whether more than `bytes` were applied since the last call that returned true.
    pub(crate) fn take_snapshot_due(&self, bytes: u64) -> bool {
        let is_due = self.bytes_since_snapshot.load(Ordering::Relaxed) > bytes;
        if is_due {
            self.bytes_since_snapshot.store(0, Ordering::Relaxed);
        }
        is_due
    }

    /// Sets the bulk of the snapshot that is installed next.
    pub(crate) fn set_received_bulk(&self, bulk: Option<Box<dyn IncomingBulk>>) {
        *lock(&self.received_bulk) = bulk;
    }

    /// Sets the history of the snapshot that is installed next.
    pub(crate) fn set_received_history(&self, history: History) {
        *lock(&self.received_history) = history;
    }

    pub(crate) fn read<T>(&self, reader: impl FnOnce(&M) -> T) -> T {
        reader(&self.read_state().machine)
    }

    pub(crate) fn write<T>(&self, change: impl FnOnce(&mut M) -> T) -> T {
        self.end_replay();
        change(&mut self.write_state().machine)
    }

    /// Notifies the machine that it will go back to a snapshot, and apply the entries up to its current position again.
    pub(crate) fn begin_replay(&self) {
        let mut state = self.write_state();
        state.replay_end = state.replay_end.max(state.index());
        let is_needed = state.replay_end.is_some();
        state.machine.set_replay(is_needed);
    }

    /// Ends a replay whose log is given up.
    pub(crate) fn end_replay(&self) {
        self.write_state().end_replay();
    }

    /// Returns the position of the machine in the log.
    pub(crate) fn position(&self) -> SnapshotMeta {
        self.read_state().position.clone()
    }

    /// Starts a new era. From now on, only callers with that era can apply anything.
    pub(crate) fn new_era(&self) -> u64 {
        let mut state = self.write_state();
        state.era += 1;
        state.era
    }

    /// Takes the state of a snapshot.
    pub(crate) fn restore(
        &self,
        era: u64,
        meta: &SnapshotMeta,
        history: History,
        snapshot: &[u8],
    ) -> Result<(), String> {
        let mut guard = self.write_state();
        if guard.era != era {
            return Err(STALE_ERA_ERROR.into());
        }
        guard.machine.restore(snapshot)?;
        guard.position = meta.clone();
        *lock(&self.history) = history.until(meta.last_log_id);
        guard.end_replay_if_complete();
        Ok(())
    }

    /// Applies one entry, and returns the machine's response.
    pub(crate) fn apply(&self, era: u64, entry: &Entry) -> io::Result<ChangeResponse> {
        let mut state = self.write_state();
        if state.era != era {
            return Err(io::Error::new(io::ErrorKind::NotConnected, STALE_ERA_ERROR));
        }
        let id = entry.log_id;
        let response = match &entry.payload {
            EntryPayload::Normal(change) => {
                self.bytes_since_snapshot.fetch_add(change.0.len() as u64, Ordering::Relaxed);
                ChangeResponse(state.machine.apply(id.index, &change.0)?)
            }
            EntryPayload::Membership(members) => {
                state.position.last_membership = StoredMembership::new(Some(id), members.clone());
                ChangeResponse::default()
            }
            EntryPayload::Blank => ChangeResponse::default(),
        };
        state.position.last_log_id = Some(id);
        lock(&self.history).push(entry);
        state.end_replay_if_complete();
        Ok(response)
    }

    /// Returns the state, its position and its history, all of one moment.
    fn snapshot(&self) -> (Snapshot, History) {
        let state = self.read_state();
        (Snapshot { meta: state.position.clone(), snapshot: state.machine.snapshot() }, lock(&self.history).clone())
    }

    fn read_state(&self) -> RwLockReadGuard<'_, ReplicaState<M>> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_state(&self) -> RwLockWriteGuard<'_, ReplicaState<M>> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state machine for the library: the replica, and the storage for its snapshots.
pub(crate) struct Applier<M> {
    pub replica: Arc<Replica<M>>,
    pub era: u64,
    pub writer: DiskWriter,
    pub cluster: ClusterUid,
    pub bulk: Option<Arc<dyn Bulk>>,
}

/// Writes a snapshot to the disk, while the machine continues.
pub(crate) struct Builder {
    snapshot: Snapshot,
    history: History,
    writer: DiskWriter,
    bulk: Option<Arc<dyn Bulk>>,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let (snapshot, history) = (self.snapshot.clone(), self.history.clone());
        if snapshot.snapshot.len() > MAX_SNAPSHOT_BYTES {
            let size = snapshot.snapshot.len();
            tracing::error!(size, limit = MAX_SNAPSHOT_BYTES, "the snapshot is too large to be sent to other nodes");
        }
        // After a power cut the log must not end before the snapshot does, nor the bulk before the log begins.
        self.writer.wait_flushed(snapshot.meta.last_log_id.map_or(0, |id| id.index)).await;
        bulk::with(&self.bulk, self.writer.blocking(), |bulk| bulk.sync()).await?;
        self.writer
            .run(move |disk, era| {
                disk.save_snapshot(era, &snapshot.meta, history, &snapshot.snapshot)?;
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
            let response = self.replica.apply(self.era, &entry)?;
            if let Some(responder) = responder {
                responder.send(response);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (snapshot, history) = self.replica.snapshot();
        Builder { snapshot, history, writer: self.writer.clone(), bulk: self.bulk.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, state: Vec<u8>) -> io::Result<()> {
        let restore_error =
            |error| io::Error::new(io::ErrorKind::InvalidData, format!("a snapshot cannot be restored: {error}"));
        let received_bulk = lock(&self.replica.received_bulk).take();
        if let Some(received_bulk) = received_bulk {
            let cluster = self.cluster;
            bulk::run(self.writer.blocking(), move || received_bulk.finish(cluster)).await?;
        }
        let history = std::mem::take(&mut *lock(&self.replica.received_history));
        self.replica.restore(self.era, meta, history.clone(), &state).map_err(restore_error)?;
        let meta = meta.clone();
        self.writer.run(move |disk, era| disk.save_snapshot(era, &meta, history, &state)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        self.writer.run(|disk, _| disk.snapshot()).await
    }
}
