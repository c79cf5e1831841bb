//! Tests with disks that fail during use and recover, and with power losses.

use std::{future::Future, time::Duration};

use quorate_consensus::{Consensus, Options, ProposeError};

use crate::support::{
    CLUSTER, Cluster, Node, OTHER_CLUSTER, RecordingMachine,
    disk::{Disk, Seed},
    options,
    seeds::on_all_processors,
    simulated_options, try_lead, voter, voters, wait_until, with_timeout,
};

/// Returns options with a shorter timeout, for tests that wait for a response that may never come.
fn short_timeout_options() -> Options {
    Options { request_timeout: Duration::from_secs(5), ..options() }
}

/// Nodes 1 to `count`, founded, and led by node 1, which is on this disk.
async fn led_on(disk: &Disk, count: u8, options: Options) -> Cluster {
    let mut cluster = Cluster::new(options.clone());
    let (node, events) =
        Consensus::open_with_backend(disk.clone(), voter(1), RecordingMachine::default(), options).await.unwrap();
    drop(cluster.network.attach(1, &node, events));
    cluster.nodes.insert(1, node);
    for number in 2..=count {
        cluster.open(number).await;
    }
    for node in cluster.nodes.values() {
        node.found(CLUSTER, (1..=count).map(voter).collect()).await.unwrap();
    }
    cluster.elect(1).await;
    cluster
}

async fn check_disk_failure(inject_fault: impl Fn(&Disk), expected: &str) {
    let disk = Disk::default();
    let cluster = led_on(&disk, 1, options()).await;
    let mut acknowledged = 0;
    for number in 0..20 {
        cluster.propose(1, &number.to_string()).await.unwrap();
        acknowledged += 1;
    }
    inject_fault(&disk);
    let large = "x".repeat(100_000);
    let failed = with_timeout("a proposal fails", async {
        loop {
            match cluster.propose(1, &large).await {
                Ok(_) => acknowledged += 1,
                Err(error) => return error,
            }
        }
    });
    assert!(matches!(failed.await, ProposeError::Stopped | ProposeError::Unknown));
    wait_until("the failure is told", || cluster.network.events(1).failure.is_some()).await;
    let error = cluster.network.events(1).failure.unwrap();
    assert!(error.contains("database.redb") && error.contains(expected), "{error}");
    assert!(!cluster.nodes[&1].state().leading, "a leader without a disk");
    disk.repair();
    wait_until("it is mended", || cluster.network.events(1).recoveries > 0).await;
    cluster.elect(1).await;
    let changes = cluster.changes(1);
    assert!(changes.len() == acknowledged || changes.len() == acknowledged + 1, "{} of {acknowledged}", changes.len());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_sync_is_reported_and_loses_nothing() {
    check_disk_failure(Disk::fail_syncs, "the disk does not answer").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_is_reported_and_loses_nothing() {
    check_disk_failure(Disk::fill, "no storage space").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_with_failed_disk_is_replaced_and_follows_after_repair() {
    let disk = Disk::default();
    let cluster = led_on(&disk, 3, short_timeout_options()).await;
    cluster.propose(1, "before").await.unwrap();
    disk.fail_syncs();
    // The others have the entry on their disks. Whether they learned of its commit is a matter of chance.
    let _ = cluster.propose(1, "with the failure").await;
    let has_no_leader = |number: u8| cluster.network.events(number).state.leader.is_none();
    wait_until("nobody counts as leader", || [1, 2, 3].into_iter().all(has_no_leader)).await;
    let leader = cluster.elect_any().await;
    assert_ne!(leader, 1, "a leader without a disk");
    cluster.propose(leader, "after").await.unwrap();
    disk.repair();
    wait_until("it is mended", || cluster.network.events(1).recoveries > 0).await;
    cluster.wait_replicated(leader, &[1, 2, 3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn brief_disk_failure_ends_leadership() {
    let disk = Disk::default();
    let cluster = led_on(&disk, 3, short_timeout_options()).await;
    disk.fail_syncs();
    let _ = cluster.propose(1, "with the failure").await;
    wait_until("it fails", || cluster.network.events(1).failure.is_some()).await;
    disk.repair();
    wait_until("it is mended", || cluster.network.events(1).recoveries > 0).await;
    let has_no_leader = |number: u8| cluster.network.events(number).state.leader.is_none();
    wait_until("nobody counts as leader", || [1, 2, 3].into_iter().all(has_no_leader)).await;
    // The others may have an entry that the former leader lacks.
    let leader = cluster.elect_any().await;
    cluster.propose(leader, "after").await.unwrap();
    cluster.wait_replicated(leader, &[1, 2, 3]).await;
}

/// Runs a single voter repeatedly: it starts, proposes until the power fails, and loses unsynced data. Returns how many
/// acknowledged changes were lost, or why the file could not be opened.
async fn run_power_cuts(number: u64, ignores_syncs: bool) -> Result<usize, String> {
    let mut seed = Seed(number);
    let disk = Disk::default();
    let options = Options { snapshot_every: 12, keep: 3, blocking: false, ..simulated_options() };
    let start = |disk: Disk| Consensus::open_with_backend(disk, voter(1), RecordingMachine::default(), options.clone());
    let (node, _events) = start(disk.clone()).await.map_err(|error| error.to_string())?;
    node.found(CLUSTER, voters(&[1])).await.unwrap();
    drop(node);
    if ignores_syncs {
        disk.ignore_syncs();
    }
    let mut acknowledged = 0;
    for _ in 0..4 {
        let (node, mut events) = start(disk.clone()).await.map_err(|error| error.to_string())?;
        let drain_task = tokio::spawn(async move { while events.recv().await.is_some() {} });
        if try_lead(&node).await {
            let stored = node.read(|machine| machine.changes.len());
            if stored < acknowledged {
                return Ok(acknowledged - stored);
            }
            acknowledged = stored;
        }
        disk.cut_power_after(seed.below(250));
        while let Ok(response) = node.propose(vec![1; seed.below(3000) as usize]).await {
            acknowledged = String::from_utf8(response).unwrap().parse().unwrap();
        }
        drop(node);
        drain_task.abort();
        disk.lose_power(&mut seed);
        for _ in 0..seed.below(3) {
            // The power fails again while the file is being opened.
            disk.cut_power_after(seed.below(30));
            drop(start(disk.clone()).await);
            disk.lose_power(&mut seed);
        }
    }
    Ok(0)
}

fn run_seeds(numbers: std::ops::Range<u64>, ignores_syncs: bool) -> Vec<(u64, Result<usize, String>)> {
    on_all_processors(numbers, |number| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(run_power_cuts(number, ignores_syncs))
    })
}

#[test]
fn power_cut_loses_no_acknowledged_change() {
    for (number, outcome) in run_seeds(0..120, false) {
        assert_eq!(outcome, Ok(0), "seed {number}");
    }
}

#[test]
fn ignored_syncs_are_detected_as_data_loss() {
    let bad = run_seeds(0..20, true).into_iter().filter(|(_, outcome)| *outcome != Ok(0)).count();
    assert!(bad > 10, "{bad} of 20");
}

/// Cuts the power during `work` on a single voter with a few changes, each time a little later, until the work
/// completes. `check` gets the reopened node, and whether the work had completed.
async fn interrupt_at_each_step<F: Future<Output = Result<(), quorate_consensus::Error>>>(
    work: impl Fn(Node) -> F,
    check: impl Fn(&Node, bool),
) {
    let options = Options { blocking: false, ..simulated_options() };
    for steps in 0.. {
        let disk = Disk::default();
        let start =
            || Consensus::open_with_backend(disk.clone(), voter(1), RecordingMachine::default(), options.clone());
        let (node, mut events) = start().await.unwrap();
        let drain_task = tokio::spawn(async move { while events.recv().await.is_some() {} });
        node.found(CLUSTER, voters(&[1])).await.unwrap();
        assert!(try_lead(&node).await);
        for number in 0..5 {
            node.propose(vec![number]).await.unwrap();
        }
        disk.cut_power_after(steps);
        let is_complete = work(node.clone()).await.is_ok();
        drop(node);
        drain_task.abort();
        disk.lose_power(&mut Seed(steps));
        let (node, _events) = start().await.unwrap();
        check(&node, is_complete);
        if is_complete {
            return assert!(steps > 3, "{steps}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn refound_is_atomic_under_power_cut() {
    let work = |node: Node| async move {
        node.refound(OTHER_CLUSTER, |machine| machine.changes.push(b"mended".to_vec())).await
    };
    interrupt_at_each_step(work, |node, is_complete| {
        let is_new = node.state().cluster == Some(OTHER_CLUSTER);
        assert!(is_new || (!is_complete && node.state().cluster == Some(CLUSTER)));
        assert_eq!(node.read(|machine| machine.changes.contains(&b"mended".to_vec())), is_new);
        assert!(node.read(|machine| machine.changes.len()) >= if is_new { 6 } else { 4 });
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn forget_is_atomic_under_power_cut() {
    interrupt_at_each_step(
        |node| async move { node.forget().await },
        |node, is_complete| match node.state().cluster {
            None => assert_eq!(node.read(|machine| machine.changes.len()), 0),
            Some(cluster) => {
                assert!(cluster == CLUSTER && !is_complete && node.read(|machine| machine.changes.len()) >= 4)
            }
        },
    )
    .await;
}
