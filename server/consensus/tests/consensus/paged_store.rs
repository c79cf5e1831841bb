//! Tests of a node whose database is in a paged store. The node can continue wherever the pages are reachable.

use std::{sync::Arc, time::Duration};

use quorate_consensus::{Consensus, Event, OpenError, Options, ProposeError};
use quorate_paged_store::{BackendStats, MemoryBackend, PagedStore};
use tokio::{sync::mpsc, task::JoinHandle, time::sleep};

use crate::support::{CLUSTER, Node, RecordingMachine, disk::Seed, simulated_options, try_lead, voter, voters};

fn paged_options() -> Options {
    Options { snapshot_every: 1000, journal_bytes: 16 * 1024 * 1024, blocking: false, ..simulated_options() }
}

async fn open(backend: &MemoryBackend, options: &Options) -> Result<(Node, mpsc::Receiver<Event>), OpenError> {
    Consensus::open(
        PagedStore::new(Arc::new(backend.clone()), "seat"),
        voter(1),
        RecordingMachine::default(),
        options.clone(),
    )
    .await
}

/// Opens a single voter and makes it the leader. Founds the log if there is none yet.
async fn open_leader(backend: &MemoryBackend, options: &Options) -> (Node, JoinHandle<()>) {
    let (node, mut events) = open(backend, options).await.unwrap();
    let drain_task = tokio::spawn(async move { while events.recv().await.is_some() {} });
    node.found(CLUSTER, voters(&[1])).await.unwrap();
    assert!(try_lead(&node).await, "it does not lead");
    (node, drain_task)
}

fn change_count(node: &Node) -> usize {
    node.read(|machine| machine.changes.len())
}

#[tokio::test(start_paused = true)]
async fn acknowledged_changes_survive_reopen() {
    let (backend, options) = (MemoryBackend::default(), Options { snapshot_every: 15, keep: 3, ..paged_options() });
    let must_exist = Options { must_exist: true, ..options.clone() };
    assert!(matches!(open(&backend, &must_exist).await.unwrap_err(), OpenError::Missing { .. }));
    assert!(backend.values().is_empty());
    for round in 0..4 {
        let (node, drain_task) = open_leader(&backend, if round == 0 { &options } else { &must_exist }).await;
        assert_eq!(change_count(&node), round * 20);
        for number in 0..20 {
            // Some entries are too large for the journal.
            let size = if number == 7 { 900_000 } else { number * 100 };
            node.propose(vec![number as u8; size]).await.unwrap();
        }
        if round == 1 {
            node.close().await;
        }
        drain_task.abort();
    }
}

/// Proposes entries until the backend fails, then opens the database again, several times. The backend may also fail during the opening.
async fn run_backend_failures(number: u64) {
    let (mut seed, backend) = (Seed(number), MemoryBackend::default());
    let options = Options { snapshot_every: 12, keep: 3, ..paged_options() };
    let (node, drain_task) = open_leader(&backend, &options).await;
    drop(node);
    drain_task.abort();
    let mut acknowledged = 0;
    for _ in 0..5 {
        let (node, drain_task) = open_leader(&backend, &options).await;
        assert!(change_count(&node) >= acknowledged, "seed {number}: {} of {acknowledged}", change_count(&node));
        acknowledged = change_count(&node);
        backend.fail_after(seed.below(60), seed.below(2) == 0);
        while let Ok(response) = node.propose(vec![1; seed.below(3000) as usize]).await {
            acknowledged = String::from_utf8(response).unwrap().parse().unwrap();
        }
        drop(node);
        drain_task.abort();
        for _ in 0..seed.below(3) {
            backend.fail_after(seed.below(10), seed.below(2) == 0);
            drop(open(&backend, &options).await);
        }
        backend.repair();
    }
}

#[tokio::test(start_paused = true)]
async fn backend_failure_loses_no_acknowledged_change() {
    for number in 0..40 {
        run_backend_failures(number).await;
    }
}

#[tokio::test(start_paused = true)]
async fn node_recovers_after_backend_failure() {
    let backend = MemoryBackend::default();
    let (node, _drain_task) = open_leader(&backend, &paged_options()).await;
    node.propose(b"one".to_vec()).await.unwrap();
    backend.fail_after(0, false);
    node.propose(b"lost".to_vec()).await.unwrap_err();
    backend.repair();
    node.recovered().await;
    assert!(try_lead(&node).await, "it does not lead");
    node.propose(b"two".to_vec()).await.unwrap();
    assert_eq!(node.read(|machine| machine.changes.clone()), [b"one", b"two"]);
}

#[tokio::test(start_paused = true)]
async fn fenced_node_changes_nothing() {
    let backend = MemoryBackend::default();
    let (old, _drain_task) = open_leader(&backend, &paged_options()).await;
    old.propose(b"one".to_vec()).await.unwrap();
    let new_backend = backend.take_over();
    let before = new_backend.values();
    let late = old.propose(b"late".to_vec()).await.unwrap_err();
    assert!(matches!(late, ProposeError::Stopped | ProposeError::Unknown), "{late}");
    // The old node tries to continue.
    sleep(Duration::from_secs(30)).await;
    assert_eq!(new_backend.values(), before);
    let (new, _drain_task) = open_leader(&new_backend, &paged_options()).await;
    new.propose(b"two".to_vec()).await.unwrap();
    assert_eq!(new.read(|machine| machine.changes.clone()), [b"one", b"two"]);
    old.close().await;
    assert!(new.propose(b"three".to_vec()).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn an_entry_costs_little_more_than_its_bytes() {
    let backend = MemoryBackend::default();
    let (node, _drain_task) = open_leader(&backend, &paged_options()).await;
    for _ in 0..50 {
        let _ = backend.take_stats();
        node.propose(vec![7; 200]).await.unwrap();
        let BackendStats { puts, edits, bytes, gets } = backend.take_stats();
        assert!(
            (puts, edits) == (1, 1) && bytes < 500 && gets <= 1,
            "{puts}, {edits} edits, {bytes} bytes, {gets} gets"
        );
    }
}
