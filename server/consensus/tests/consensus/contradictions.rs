//! Tests with a voter that returns from an old copy of its disk, so that the cluster loses confirmed changes. The node that
//! has them reports that when it returns, and keeps them (D8).
//!
//! In each test, nodes 1 and 2 confirm changes while node 3 is down. Then node 2 is rolled back, and goes on with node 3.

use std::{fs, path::PathBuf, time::Duration};

use quorate_consensus::{Options, WATERMARK};
use tokio::time::sleep;

use crate::support::{Cluster, RecordingMachine, id, options, voters, wait_until};

/// The files of a node at one moment.
struct DiskCopy(Vec<(PathBuf, Vec<u8>)>);

impl DiskCopy {
    fn of(cluster: &Cluster, number: u8) -> Self {
        let paths = fs::read_dir(cluster.folder(number)).unwrap().map(|file| file.unwrap().path());
        Self(paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect())
    }

    fn restore(&self) {
        self.0.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
    }
}

/// Lets all messages arrive and all writes end. The clock is simulated.
async fn settle() {
    sleep(Duration::from_millis(500)).await;
}

/// Returns the cluster without node 3, and the old copy of node 2. Its logs keep few entries.
async fn begin() -> (Cluster, DiskCopy) {
    let options = Options { blocking: false, snapshot_every: 20, keep: 0, ..options() };
    let mut cluster = Cluster::with_leader(3, options).await;
    write(&cluster, 1, &["common"]).await;
    cluster.close(3).await;
    let copy = DiskCopy::of(&cluster, 2);
    (cluster, copy)
}

async fn write(cluster: &Cluster, leader: u8, changes: &[&str]) {
    for change in changes {
        cluster.propose(leader, change).await.unwrap();
    }
    settle().await;
}

/// Has node 2 lead in the next term, which is the one that it also takes after a rollback.
async fn begin_next_term(cluster: &mut Cluster) {
    cluster.close(1).await;
    cluster.open(1).await;
    cluster.elect(2).await;
}

/// Kills nodes 1 and 2, and has the old copy of node 2 lead and make these changes.
async fn roll_back(cluster: &mut Cluster, copy: &DiskCopy, changes: &[&str]) {
    cluster.kill(1);
    cluster.kill(2);
    settle().await;
    copy.restore();
    cluster.open(2).await;
    cluster.open(3).await;
    cluster.elect(2).await;
    write(cluster, 2, changes).await;
}

async fn wait_for_contradiction(cluster: &Cluster) {
    wait_until("node 1 reports the contradiction", || cluster.network.events(1).contradiction.is_some()).await;
}

/// Lets node 1 return twice. Each time it must report the contradiction, and have its change. The cluster must go on.
async fn assert_kept(cluster: &mut Cluster, bulk_index: Option<u64>) {
    for _ in 0..2 {
        cluster.try_open_with(1, RecordingMachine { bulk_index, ..<_>::default() }).await.unwrap();
        wait_for_contradiction(cluster).await;
        write(cluster, 2, &["afterwards"]).await;
        assert_eq!(cluster.changes(1).last().unwrap(), b"lost");
        cluster.kill(1);
        settle().await;
    }
}

#[tokio::test(start_paused = true)]
async fn d8_last_change_before_a_crash_is_not_truncated() {
    let (mut cluster, copy) = begin().await;
    write(&cluster, 1, &["lost"]).await;
    roll_back(&mut cluster, &copy, &["other"]).await;
    assert_kept(&mut cluster, None).await;
}

#[tokio::test(start_paused = true)]
async fn d8_change_is_not_replaced_by_a_snapshot() {
    let (mut cluster, copy) = begin().await;
    write(&cluster, 1, &["lost"]).await;
    roll_back(&mut cluster, &copy, &["other"; 30]).await;
    assert!(cluster.nodes[&2].purged_index() > Some(10));
    // The leader then knows its past only from its snapshot.
    cluster.close(2).await;
    cluster.open(2).await;
    cluster.elect(2).await;
    assert_kept(&mut cluster, None).await;
}

#[tokio::test(start_paused = true)]
async fn d8_shorter_log_contradicts_entries_that_only_a_snapshot_has() {
    let (mut cluster, copy) = begin().await;
    write(&cluster, 1, &["lost"; 30]).await;
    assert!(cluster.nodes[&1].purged_index() > Some(10));
    roll_back(&mut cluster, &copy, &[]).await;
    assert_kept(&mut cluster, None).await;
}

/// Has node 2 use one term twice, with these changes.
async fn check_term_used_twice(first: &[&str], second: &[&str]) {
    let (mut cluster, copy) = begin().await;
    begin_next_term(&mut cluster).await;
    write(&cluster, 2, first).await;
    let term = cluster.nodes[&2].state().term;
    roll_back(&mut cluster, &copy, second).await;
    assert_eq!(cluster.nodes[&2].state().term, term);
    assert_kept(&mut cluster, None).await;
}

#[tokio::test(start_paused = true)]
async fn d8_same_term_and_index_with_other_content() {
    check_term_used_twice(&["same", "lost"], &["same", "other"]).await;
}

#[tokio::test(start_paused = true)]
async fn d8_same_term_with_fewer_entries() {
    check_term_used_twice(&["lost"], &[]).await;
}

#[tokio::test(start_paused = true)]
async fn d8_same_term_in_a_snapshot() {
    check_term_used_twice(&["lost"], &["other"; 30]).await;
}

#[tokio::test(start_paused = true)]
async fn d8_bulk_proves_a_change_whose_note_a_power_cut_has_taken() {
    let (mut cluster, copy) = begin().await;
    write(&cluster, 1, &["lost"]).await;
    let index = cluster.nodes[&1].applied_index();
    roll_back(&mut cluster, &copy, &["other"]).await;
    fs::remove_file(cluster.folder(1).join(WATERMARK)).unwrap();
    assert_kept(&mut cluster, Some(index)).await;
}

#[tokio::test(start_paused = true)]
async fn d8_bulk_ahead_of_the_log_is_contradicted() {
    for changes in [&[][..], &["other"; 5]] {
        let (mut cluster, copy) = begin().await;
        let short_log = DiskCopy::of(&cluster, 1);
        write(&cluster, 1, &["lost"; 3]).await;
        let bulk_index = Some(cluster.nodes[&1].applied_index());
        roll_back(&mut cluster, &copy, changes).await;
        short_log.restore();
        cluster.try_open_with(1, RecordingMachine { bulk_index, ..<_>::default() }).await.unwrap();
        wait_for_contradiction(&cluster).await;
    }
}

#[tokio::test(start_paused = true)]
async fn d8_bulk_ahead_of_the_log_agrees_with_a_cluster_that_has_lost_nothing() {
    let (mut cluster, _) = begin().await;
    let short_log = DiskCopy::of(&cluster, 1);
    write(&cluster, 1, &["kept"; 3]).await;
    let bulk_index = Some(cluster.nodes[&1].applied_index());
    cluster.close(1).await;
    cluster.open(3).await;
    cluster.elect(2).await;
    short_log.restore();
    cluster.try_open_with(1, RecordingMachine { bulk_index, ..<_>::default() }).await.unwrap();
    write(&cluster, 2, &["later"]).await;
    cluster.wait_replicated(2, &[1]).await;
}

#[tokio::test(start_paused = true)]
async fn d8_returning_node_with_a_later_term_does_not_displace_the_majority() {
    let (mut cluster, copy) = begin().await;
    for _ in 0..2 {
        cluster.close(1).await;
        cluster.open(1).await;
        cluster.elect(1).await;
    }
    write(&cluster, 1, &["lost"; 3]).await;
    roll_back(&mut cluster, &copy, &["other"]).await;
    cluster.open(1).await;
    for _ in 0..10 {
        settle().await;
        cluster.nodes[&1].campaign();
        assert!(!cluster.nodes[&1].is_leader());
    }
    cluster.elect(2).await;
    wait_for_contradiction(&cluster).await;
    assert_eq!([2, 3].map(|number| cluster.network.events(number).contradiction), [None, None]);
}

#[tokio::test(start_paused = true)]
async fn d8_replaced_voter_compares_its_log_on_request() {
    for is_lost in [false, true] {
        let (mut cluster, before) = begin().await;
        write(&cluster, 1, &["change"]).await;
        let after = DiskCopy::of(&cluster, 2);
        roll_back(&mut cluster, if is_lost { &before } else { &after }, &["other"]).await;
        cluster.nodes[&2].set_voters(voters(&[2, 3])).await.unwrap();
        settle().await;
        cluster.open(1).await;
        cluster.nodes[&1].compare_with(id(2));
        sleep(options().lease * 10).await;
        assert_eq!(cluster.network.events(1).contradiction.is_some(), is_lost);
    }
}
