//! Tests with damaged files: each is refused with an error that names it, and stays unchanged.

use std::{fs, path::PathBuf};

use quorate_consensus::{Consensus, OpenError, Options};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};

use crate::support::{self, CLUSTER, Cluster, RecordingMachine, disk::Disk, disk::Seed, id, options, voter, voters};

const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");
const LOG: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("log");
const SNAPSHOT: TableDefinition<'static, u32, &[u8]> = TableDefinition::new("snapshot");

/// Returns a closed node that led alone for a while, and its file. The file has a snapshot, and a log after it.
async fn closed_node() -> (Cluster, PathBuf) {
    let options = Options { snapshot_every: 10, keep: 4, ..options() };
    let mut cluster = Cluster::with_leader(1, options).await;
    for number in 0..25 {
        cluster.propose(1, &format!("change {number}")).await.unwrap();
    }
    let file = cluster.folder(1).join("database.redb");
    support::wait_until("there is a snapshot, and the log was cut off", || cluster.nodes[&1].purged_index().is_some())
        .await;
    cluster.close(1).await;
    (cluster, file)
}

/// Opens the node, and returns the expected error. Checks that the file is unchanged.
async fn expect_open_error(cluster: &mut Cluster, file: &PathBuf) -> OpenError {
    let before = fs::read(file).unwrap();
    let error = cluster.try_open(1).await.expect_err("it was opened");
    assert!(fs::read(file).unwrap() == before, "the file was changed: {error}");
    assert!(error.to_string().contains("database.redb"), "{error}");
    error
}

fn assert_damaged(error: &OpenError, expected: &str) {
    assert!(matches!(error, OpenError::Damaged { reason, .. } if reason.contains(expected)), "{error}");
}

/// Changes the file through the database itself.
fn tamper(file: &PathBuf, change: impl FnOnce(&redb::WriteTransaction)) {
    let database = Database::open(file).unwrap();
    let write = database.begin_write().unwrap();
    change(&write);
    write.commit().unwrap();
}

/// Checks that the tampered file is refused as damaged, with this text in the reason. Then writes the `good` bytes back.
async fn expect_damage(cluster: &mut Cluster, file: &PathBuf, good: &[u8], expected: &str) {
    assert_damaged(&expect_open_error(cluster, file).await, expected);
    fs::write(file, good).unwrap();
}

fn flip_last_bit(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    bytes
}

fn framed(table: &str, key: &[u8], body: &[u8]) -> Vec<u8> {
    let mut hasher = crc32fast::Hasher::new();
    for part in [table.as_bytes(), key] {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.update(body);
    [&hasher.finalize().to_le_bytes(), body].concat()
}

fn log_range(file: &PathBuf) -> (u64, u64) {
    let database = Database::open(file).unwrap();
    let table = database.begin_read().unwrap().open_table(LOG).unwrap();
    let first = table.first().unwrap().unwrap().0.value();
    (first, table.last().unwrap().unwrap().0.value())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn intact_file_reopens_repeatedly() {
    let (mut cluster, file) = closed_node().await;
    for _ in 0..3 {
        cluster.open(1).await;
        // All of it was known to be committed when it was closed.
        assert_eq!(cluster.changes(1).len(), 25);
        assert!(matches!(cluster.try_open(1).await, Err(OpenError::Locked { .. })));
        cluster.elect(1).await;
        assert_eq!(cluster.changes(1).len(), 25);
        cluster.close(1).await;
    }
    let (first, last) = log_range(&file);
    assert!(first > 0 && last >= 25, "{first} to {last}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changed_values_are_detected() {
    let (mut cluster, file) = closed_node().await;
    let good = fs::read(&file).unwrap();
    let (first, last) = log_range(&file);
    assert!(last - first >= 3);
    for index in [first, last] {
        tamper(&file, |write| {
            let mut log = write.open_table(LOG).unwrap();
            let bad = flip_last_bit(log.get(index).unwrap().unwrap().value());
            log.insert(index, bad.as_slice()).unwrap();
        });
        expect_damage(&mut cluster, &file, &good, &format!("entry {index} of the log: its checksum")).await;
    }
    for piece in [0, 1] {
        tamper(&file, |write| {
            let mut snapshot = write.open_table(SNAPSHOT).unwrap();
            let bad = flip_last_bit(snapshot.get(piece).unwrap().unwrap().value());
            snapshot.insert(piece, bad.as_slice()).unwrap();
        });
        expect_damage(&mut cluster, &file, &good, &format!("snapshot piece {piece}: its checksum")).await;
    }
    for key in ["format", "node", "cluster", "vote", "purged"] {
        tamper(&file, |write| {
            let mut meta = write.open_table(META).unwrap();
            let bad = flip_last_bit(meta.get(key).unwrap().unwrap().value());
            meta.insert(key, bad.as_slice()).unwrap();
        });
        expect_damage(&mut cluster, &file, &good, &format!("`{key}`: its checksum")).await;
    }
    cluster.open(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_values_are_detected() {
    let (mut cluster, file) = closed_node().await;
    let good = fs::read(&file).unwrap();
    let (first, _) = log_range(&file);
    for index in [first, first + 1] {
        tamper(&file, |write| drop(write.open_table(LOG).unwrap().remove(index).unwrap()));
        expect_damage(&mut cluster, &file, &good, &format!("entry {index} of the log is missing")).await;
    }
    tamper(&file, |write| write.open_table(SNAPSHOT).unwrap().retain(|_, _| false).unwrap());
    expect_damage(&mut cluster, &file, &good, "the log was cut off at").await;
    tamper(&file, |write| drop(write.open_table(SNAPSHOT).unwrap().remove(1).unwrap()));
    expect_damage(&mut cluster, &file, &good, "its snapshot has 0 of").await;
    tamper(&file, |write| drop(write.open_table(META).unwrap().remove("vote").unwrap()));
    expect_damage(&mut cluster, &file, &good, "its last vote is older").await;
    tamper(&file, |write| drop(write.open_table(META).unwrap().remove("node").unwrap()));
    assert_damaged(&expect_open_error(&mut cluster, &file).await, "`node` is missing");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn undecodable_entry_is_detected() {
    let (mut cluster, file) = closed_node().await;
    let (_, last) = log_range(&file);
    let bad = framed("log", &last.to_le_bytes(), b"\x93nonsense");
    tamper(&file, |write| drop(write.open_table(LOG).unwrap().insert(last, bad.as_slice()).unwrap()));
    assert_damaged(&expect_open_error(&mut cluster, &file).await, &format!("entry {last} of the log"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_format_or_other_node_is_reported() {
    let (mut cluster, file) = closed_node().await;
    let good = fs::read(&file).unwrap();
    tamper(&file, |write| {
        drop(write.open_table(META).unwrap().insert("format", framed("meta", b"format", &[7]).as_slice()).unwrap());
    });
    let newer = expect_open_error(&mut cluster, &file).await;
    assert!(matches!(newer, OpenError::Newer { version: 7, known: 2, .. }), "{newer}");
    fs::write(&file, &good).unwrap();
    let other =
        Consensus::open(&cluster.folder(1), voter(2), RecordingMachine::default(), options()).await.err().unwrap();
    assert!(matches!(other, OpenError::OtherNode { found, expected, .. } if found == id(1) && expected == id(2)));
    assert!(fs::read(&file).unwrap() == good);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snapshot_rejected_by_machine_is_reported() {
    /// A machine that refuses every snapshot.
    struct RejectingMachine;
    impl quorate_consensus::Machine for RejectingMachine {
        fn apply(&mut self, _: u64, _: &[u8]) -> std::io::Result<Vec<u8>> {
            Ok(Vec::new())
        }
        fn snapshot(&self) -> Vec<u8> {
            Vec::new()
        }
        fn restore(&mut self, _: &[u8]) -> Result<(), String> {
            Err("not mine".into())
        }
    }
    let (cluster, file) = closed_node().await;
    let good = fs::read(&file).unwrap();
    let error = Consensus::open(&cluster.folder(1), voter(1), RejectingMachine, options()).await.err().unwrap();
    assert_damaged(&error, "its snapshot cannot be restored: not mine");
    assert!(fs::read(&file).unwrap() == good);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_file_is_reported_as_damaged() {
    let mut cluster = Cluster::new(options());
    let file = cluster.folder(1).join("database.redb");
    for bytes in [b"x".to_vec(), b"something else entirely".to_vec(), vec![0; 100_000], vec![0xFF; 5000]] {
        fs::write(&file, bytes).unwrap();
        let error = expect_open_error(&mut cluster, &file).await;
        assert!(matches!(error, OpenError::Damaged { .. }), "{error}");
    }
    fs::remove_file(&file).unwrap();
    let database = Database::create(&file).unwrap();
    let write = database.begin_write().unwrap();
    write.open_table(TableDefinition::<u64, u64>::new("accounts")).unwrap();
    write.commit().unwrap();
    drop(database);
    assert_damaged(&expect_open_error(&mut cluster, &file).await, "not a cluster database");
    // An empty file counts as a new one, as does a missing file.
    for _ in 0..2 {
        fs::write(&file, []).unwrap();
        cluster.open(1).await;
        cluster.close(1).await;
    }
    let folder = cluster.folder(1).join("missing");
    let error = Consensus::open(&folder, voter(1), RecordingMachine::default(), options()).await.err().unwrap();
    assert!(matches!(error, OpenError::Io { .. }), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn truncated_or_corrupted_file_is_refused_or_intact() {
    let (mut cluster, file) = closed_node().await;
    let good = fs::read(&file).unwrap();
    for length in [1, 100, 4096, good.len() / 2, good.len() - 4096, good.len() - 1] {
        fs::write(&file, &good[..length]).unwrap();
        let error = expect_open_error(&mut cluster, &file).await;
        assert!(matches!(error, OpenError::Damaged { .. }), "{length}: {error}");
    }
    let mut seed = Seed(11);
    let (mut refusals, rounds) = (0, 60);
    for _ in 0..rounds {
        let mut bad = good.clone();
        let at = seed.below(bad.len() as u64) as usize;
        bad[at] ^= 1 << seed.below(8);
        let disk = Disk::with(bad.clone());
        let opened =
            Consensus::open_with_backend(disk.clone(), voter(1), RecordingMachine::default(), cluster.options.clone())
                .await;
        match opened {
            Err(OpenError::Damaged { .. }) => {
                refusals += 1;
                assert!(disk.bytes() == bad);
            }
            Err(other) => panic!("byte {at}: {other}"),
            // The bit is in a place that is not used.
            Ok((node, events)) => {
                let _task = cluster.network.attach(1, &node, events);
                cluster.nodes.insert(1, node);
                cluster.elect(1).await;
                assert_eq!(cluster.changes(1).len(), 25, "byte {at}");
                cluster.kill(1);
            }
        }
    }
    assert!(refusals > 0 && refusals < rounds, "{refusals}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_options_are_refused_before_file_is_created() {
    let mut cluster = Cluster::new(Options { keep: 2_000_000, ..options() });
    let error = cluster.try_open(1).await.unwrap_err();
    assert!(matches!(error, OpenError::Options(_)), "{error}");
    assert!(!cluster.folder(1).join("database.redb").exists());
    cluster.options = options();
    cluster.open(1).await;
    cluster.nodes[&1].found(CLUSTER, voters(&[1])).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn must_exist_refuses_missing_or_empty_file() {
    let mut cluster = Cluster::new(Options { must_exist: true, ..options() });
    let file = cluster.folder(1).join("database.redb");
    assert!(matches!(cluster.try_open(1).await, Err(OpenError::Missing { .. })));
    assert!(!file.exists());
    fs::write(&file, []).unwrap();
    assert!(matches!(cluster.try_open(1).await, Err(OpenError::Missing { .. })));
    assert!(fs::read(&file).unwrap().is_empty());
}
