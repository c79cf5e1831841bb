//! Tests with bad files of the cluster database: damaged, truncated, empty, missing, of another node, of a later
//! version, or in use. The agent names the file and the problem, and the other agents are not disturbed. An unusable
//! file is set aside, and the node votes as a new node.

use std::{
    fs,
    path::{Path, PathBuf},
};

use quorate_tests::{Cluster, Plan, Probe, seeded, services::LONG_TIMEOUTS, wait_until};
use redb::{Database, TableDefinition};

const FILE: &str = "database.redb";
const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");

/// Starts three voters, and kills the last. Also returns the path of that voter's database file.
async fn with_one_stopped() -> (Cluster, Probe, PathBuf) {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).flags(&["--damping-min", "1s"]).form_quorate().await;
    cluster.agent_mut("n3").sigkill();
    cluster.quorum_of(&["n1", "n2"]).await;
    let file = cluster.agent("n3").spec().data.join(FILE);
    let probe = Probe::start(&cluster);
    (cluster, probe, file)
}

/// Checks that n3 starts, logs the file's name and `expected`, and exits. The file must be unchanged.
async fn assert_refused(cluster: &mut Cluster, file: &Path, expected: &str) {
    let before = fs::read(file).ok();
    let n3 = cluster.agent_mut("n3");
    n3.restart();
    assert_eq!(n3.exit().await.code(), Some(3), "{expected}: {}", n3.log());
    let log = n3.log();
    let last = log.lines().last().unwrap();
    println!("{last}");
    assert!(last.contains(FILE) && last.contains(expected), "{expected}: {last}");
    assert!(fs::read(file).ok() == before, "a refused file is left alone: {last}");
}

/// Checks that n3 votes again with its own file, and that its failed starts did not disturb the other voters.
async fn assert_recovered(mut cluster: Cluster, probe: Probe, epoch: u64) {
    assert_eq!(cluster.quorum_of(&["n1", "n2"]).await, epoch, "the others were disturbed");
    cluster.agent_mut("n3").restart();
    assert!(cluster.quorum_all().await > epoch, "Q2");
    println!("{}", probe.check());
}

/// Checks that n3 reports an unusable file, keeps it beside a new file, and votes again as a new node.
async fn assert_set_aside(cluster: &mut Cluster, file: &Path, expected: &str) {
    let before = fs::read(file).ok().filter(|bytes| !bytes.is_empty());
    let n3 = cluster.agent_mut("n3");
    n3.restart();
    println!("{}", n3.wait_for_log(&["WARN", FILE, expected, "joins as a new one"]).await);
    let data = n3.spec().data.clone();
    wait_until("the file to be kept", async || {
        let folders = fs::read_dir(&data).unwrap().map(|entry| entry.unwrap().path());
        let mut set_aside = folders.filter(|path| path.display().to_string().contains("set-aside"));
        set_aside.any(|folder| fs::read(folder.join(FILE)).ok().filter(|bytes| !bytes.is_empty()) == before)
    })
    .await;
    cluster.quorum_all().await;
    cluster.wait_for_all_voters("n1").await;
    cluster.agent_mut("n3").sigkill();
    cluster.quorum_of(&["n1", "n2"]).await;
}

#[tokio::test]
async fn damaged_database_is_set_aside() {
    let (mut cluster, probe, file) = with_one_stopped().await;
    let good = fs::read(&file).unwrap();
    let (_, mut rng) = seeded("damage");
    let garbage = |length: usize, rng: &mut fastrand::Rng| (0..length).map(|_| rng.u8(..)).collect::<Vec<_>>();
    let mut damaged = vec![
        garbage(good.len(), &mut rng),
        b"#!/bin/sh\n".to_vec(),
        vec![0; good.len()],
        good[..good.len() / 2].to_vec(),
        good[..good.len() - 1].to_vec(),
        good[..100].to_vec(),
    ];
    // Flip many bits after the first page, because damage in unused space goes unnoticed. In the first page, flip one
    // bit of the magic number.
    let mut flipped = good.clone();
    flipped[4096..].chunks_mut(64).for_each(|part| part[rng.usize(..part.len())] ^= 1 << rng.u8(..8));
    damaged.push(flipped);
    let mut flipped = good.clone();
    flipped[2] ^= 1;
    damaged.push(flipped);
    for bytes in damaged {
        fs::write(&file, bytes).unwrap();
        assert_set_aside(&mut cluster, &file, "is damaged").await;
    }
    probe.assert_no_gap(&["n1", "n2"]);
}

/// A voter that forgot its vote could vote twice, and data that others rely on would be lost.
#[tokio::test]
async fn d1_missing_empty_or_foreign_database_makes_a_new_voter() {
    let (mut cluster, probe, file) = with_one_stopped().await;
    fs::write(&file, []).unwrap();
    assert_set_aside(&mut cluster, &file, "is missing or empty").await;
    fs::remove_file(&file).unwrap();
    assert_set_aside(&mut cluster, &file, "is missing or empty").await;
    fs::copy(cluster.agent("n1").spec().data.join(FILE), &file).unwrap();
    assert_set_aside(&mut cluster, &file, "is that of another node").await;
    probe.assert_no_gap(&["n1", "n2"]);
}

#[tokio::test]
async fn the_file_of_a_later_version_is_refused() {
    let (mut cluster, probe, file) = with_one_stopped().await;
    let epoch = cluster.quorum_of(&["n1", "n2"]).await;
    let good = fs::read(&file).unwrap();
    // The format of this value never changes: a checksum of its location and its content, and then the version number.
    let mut hasher = crc32fast::Hasher::new();
    for part in [b"meta".as_slice(), b"format"] {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    let version = [7];
    hasher.update(&version);
    let value = [hasher.finalize().to_le_bytes().as_slice(), &version].concat();
    let database = Database::open(&file).unwrap();
    let write = database.begin_write().unwrap();
    write.open_table(META).unwrap().insert("format", value.as_slice()).unwrap();
    write.commit().unwrap();
    drop(database);
    assert_refused(
        &mut cluster,
        &file,
        "has format 7, and this version supports formats up to 2: run a newer quorated",
    )
    .await;
    fs::write(&file, good).unwrap();
    assert_recovered(cluster, probe, epoch).await;
}

#[tokio::test]
async fn second_agent_on_same_folder_is_refused() {
    let mut cluster = Plan::new(3).with_quorum().flags(&LONG_TIMEOUTS).start();
    let epoch = cluster.quorum_all().await;
    let probe = Probe::start(&cluster);
    let folder = cluster.agent("n3").spec().data.clone();
    let mut second = cluster.add("second", |spec| {
        spec.data.clone_from(&folder);
        "n3".clone_into(&mut spec.name);
    });
    assert_eq!(second.exit().await.code(), Some(3), "{}", second.log());
    let log = second.log();
    let last = log.lines().last().unwrap();
    println!("{last}");
    assert!(last.contains(&folder.display().to_string()) && last.contains("another"), "{last}");
    assert_eq!(cluster.quorum_all().await, epoch, "the first one was disturbed");
    println!("{}", probe.check());
}
