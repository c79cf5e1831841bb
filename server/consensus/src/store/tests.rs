//! Tests of the store, including the library's own storage test suite.

use std::{sync::Arc, time::Duration};

use openraft::{
    EntryPayload, RaftLogReader, RaftSnapshotBuilder, StorageError,
    impls::leader_id_std::LeaderId,
    storage::{IOFlushed, RaftLogStorage, RaftStateMachine},
    testing::log::{StoreBuilder, Suite},
    type_config::{TypeConfigExt, alias::CommittedLeaderIdOf},
};
use quorate_core::types::NodeId;
use redb::backends::InMemoryBackend;

use super::{Backends, Disk, LogStore, OpenedDisk, tail::MAX_UNWRITTEN_BYTES};
use crate::{
    ids::ClusterUid,
    machine::Machine,
    options::Options,
    raft::{Change, Entry, LogId, Peer, SnapshotMeta, Types, Vote},
    replica::{Applier, Replica},
};

/// A machine that only counts changes.
struct Counter(u64);

impl Machine for Counter {
    fn apply(&mut self, _: u64, _: &[u8]) -> std::io::Result<Vec<u8>> {
        self.0 += 1;
        Ok(Vec::new())
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_le_bytes().to_vec()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.0 = u64::from_le_bytes(snapshot.try_into().map_err(|_| "not eight bytes")?);
        Ok(())
    }
}

fn open_on(database: Arc<InMemoryBackend>, options: &Options) -> Arc<Disk> {
    let backends = Backends { database, journal: Arc::new(InMemoryBackend::new()) };
    Arc::new(OpenedDisk::on_backends(backends, NodeId::default(), options, &mut |_| Ok(())).unwrap().disk)
}

fn new_disk(options: &Options) -> Arc<Disk> {
    open_on(Arc::new(InMemoryBackend::new()), options)
}

fn log_id(index: u64) -> LogId {
    LogId::new(CommittedLeaderIdOf::<Types>::new(1), index)
}

fn blank_entry(index: u64) -> Entry {
    Entry { log_id: log_id(index), payload: EntryPayload::Blank }
}

/// Returns options with which writes run on the caller's thread.
fn inline_options() -> Options {
    Options { blocking: false, ..Options::default() }
}

struct Builder;

impl StoreBuilder<Types, LogStore, Applier<Counter>> for Builder {
    async fn build(&self) -> Result<((), LogStore, Applier<Counter>), StorageError<Types>> {
        let writer = new_disk(&Options::default()).new_writer();
        let replica = Arc::new(Replica::new(Counter(0)));
        let (log, era) = (LogStore(writer.clone()), replica.new_era());
        Ok(((), log, Applier { era, replica, writer, cluster: ClusterUid::default(), bulk: None }))
    }
}

#[tokio::test]
async fn openraft_storage_suite_passes() {
    Suite::test_all(Builder).await.unwrap();
}

#[tokio::test]
async fn writer_of_stale_era_is_refused() {
    let disk = new_disk(&inline_options());
    let replica = Arc::new(Replica::new(Counter(0)));
    let (old, old_era) = (disk.new_writer(), replica.new_era());
    old.run(|disk, era| disk.save_snapshot(era, &SnapshotMeta::default(), <_>::default(), b"old")).await.unwrap();
    replica.restore(old_era, &SnapshotMeta::default(), <_>::default(), &7_u64.to_le_bytes()).unwrap();
    let (new, new_era) = (disk.new_writer(), replica.new_era());
    old.run(|disk, era| disk.save_snapshot(era, &SnapshotMeta::default(), <_>::default(), b"late")).await.unwrap_err();
    replica.restore(old_era, &SnapshotMeta::default(), <_>::default(), &8_u64.to_le_bytes()).unwrap_err();
    assert_eq!(disk.snapshot().unwrap().unwrap().snapshot, b"old");
    assert_eq!(replica.read(|counter| counter.0), 7);
    new.run(|disk, era| disk.save_snapshot(era, &SnapshotMeta::default(), <_>::default(), b"new")).await.unwrap();
    replica.restore(new_era, &SnapshotMeta::default(), <_>::default(), &9_u64.to_le_bytes()).unwrap();
    assert_eq!((disk.failure(), replica.read(|counter| counter.0)), (None, 9));
}

/// As after a power cut: other nodes had reported an entry as committed before it was on this disk.
#[tokio::test]
async fn committed_index_beyond_log_end_is_clamped() {
    let backend = Arc::new(InMemoryBackend::new());
    let disk = open_on(backend.clone(), &inline_options());
    let mut log = LogStore(disk.new_writer());
    let vote = Vote { leader_id: LeaderId { term: 1, voted_for: Peer([1; 16]) }, committed: true };
    log.save_vote(&vote).await.unwrap();
    let (flushed, written) = Types::oneshot();
    log.append((0..3).map(blank_entry), IOFlushed::signal(flushed)).await.unwrap();
    written.await.unwrap().unwrap();
    log.save_committed(Some(log_id(7))).await.unwrap();
    disk.checkpoint().unwrap();
    disk.close();
    let mut log = LogStore(open_on(backend, &inline_options()).new_writer());
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(2)));
}

#[tokio::test]
async fn entries_are_readable_at_once_and_flushed_only_when_on_disk() {
    let disk = new_disk(&inline_options());
    let mut log = LogStore(disk.new_writer());
    let mut receivers = Vec::new();
    for indices in [0..2, 2..3, 3..5] {
        let (flushed, receiver) = Types::oneshot();
        log.append(indices.map(blank_entry), IOFlushed::signal(flushed)).await.unwrap();
        receivers.push(receiver);
    }
    // None of these calls waited, so no other task has run.
    assert_eq!(disk.last_log_id().unwrap(), None);
    let indices = |entries: Vec<Entry>| entries.iter().map(|entry| entry.log_id.index).collect::<Vec<_>>();
    assert_eq!(indices(log.try_get_log_entries(1..4).await.unwrap()), [1, 2, 3]);
    assert_eq!(indices(log.limited_get_log_entries(0, 5).await.unwrap()), [0, 1, 2, 3, 4]);
    for receiver in receivers {
        receiver.await.unwrap().unwrap();
    }
    assert_eq!(disk.last_log_id().unwrap().map(|id| id.index), Some(4));
    // The next entry follows those on the disk.
    log.append([blank_entry(5)], IOFlushed::noop()).await.unwrap();
    assert_eq!(indices(log.try_get_log_entries(3..).await.unwrap()), [3, 4, 5]);
    log.truncate_after(Some(log_id(3))).await.unwrap();
    assert_eq!(indices(log.try_get_log_entries(..).await.unwrap()), [0, 1, 2, 3]);
    assert_eq!(log.get_log_state().await.unwrap().last_log_id.map(|id| id.index), Some(3));
}

#[tokio::test]
async fn append_waits_when_too_many_bytes_are_unwritten() {
    let disk = new_disk(&inline_options());
    let mut log = LogStore(disk.new_writer());
    let entry = |index, size| Entry { log_id: log_id(index), payload: EntryPayload::Normal(Change(vec![0; size])) };
    log.append([entry(0, 1)], IOFlushed::noop()).await.unwrap();
    log.append([entry(1, MAX_UNWRITTEN_BYTES)], IOFlushed::noop()).await.unwrap();
    assert_eq!(disk.last_log_id().unwrap(), None);
    log.append([entry(2, 1)], IOFlushed::noop()).await.unwrap();
    assert_eq!(disk.last_log_id().unwrap().map(|id| id.index), Some(1));
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_on_a_busy_disk_waits_only_for_its_own_entries() {
    let disk = new_disk(&Options { write_delay: Duration::from_millis(10), ..inline_options() });
    let (writer, replica) = (disk.new_writer(), Arc::new(Replica::new(Counter(0))));
    let era = replica.new_era();
    // Entries arrive faster than a write ends, so the disk is never idle.
    let append = async |index| {
        let entry = blank_entry(index);
        replica.apply(era, &entry).unwrap();
        writer.append(vec![entry], IOFlushed::noop()).unwrap();
        tokio::time::sleep(Duration::from_millis(2)).await;
    };
    append(0).await;
    append(1).await;
    let mut applier =
        Applier { replica: replica.clone(), era, writer: writer.clone(), cluster: ClusterUid::default(), bulk: None };
    let mut builder = applier.get_snapshot_builder().await;
    let load = async {
        for index in 2..1000 {
            append(index).await;
        }
    };
    let snapshot = tokio::select! {
        snapshot = builder.build_snapshot() => snapshot.unwrap(),
        () = load => panic!("the snapshot waits for later entries"),
    };
    assert!(disk.last_log_id().unwrap() >= snapshot.meta.last_log_id, "the log ends before the snapshot");
}
