//! Tests of a node whose database is in a paged store. The node can continue wherever the pages are reachable.

use std::{sync::Arc, time::Duration};

use quorate_consensus::{Consensus, Event, OpenError, Options, ProposeError};
use quorate_volume::{Memory, Used, Volume};
use tokio::{sync::mpsc, task::JoinHandle, time::sleep};

use crate::support::{CLUSTER, Diary, Node, disk::Seed, simulated, try_lead, voter, voters};

fn on_a_volume() -> Options {
    Options { snapshot_every: 1000, journal_bytes: 16 * 1024 * 1024, blocking: false, ..simulated() }
}

async fn open(shelf: &Memory, options: &Options) -> Result<(Node, mpsc::Receiver<Event>), OpenError> {
    Consensus::open(Volume::new(Arc::new(shelf.clone()), "seat"), voter(1), Diary::default(), options.clone()).await
}

/// Opens a single voter and makes it the leader. Founds the log if there is none yet.
async fn led(shelf: &Memory, options: &Options) -> (Node, JoinHandle<()>) {
    let (node, mut events) = open(shelf, options).await.unwrap();
    let listening = tokio::spawn(async move { while events.recv().await.is_some() {} });
    node.found(CLUSTER, voters(&[1])).await.unwrap();
    assert!(try_lead(&node).await, "it does not lead");
    (node, listening)
}

fn changes(node: &Node) -> usize {
    node.read(|diary| diary.changes.len())
}

#[tokio::test(start_paused = true)]
async fn what_was_acknowledged_is_found_by_the_next_one() {
    let (shelf, options) = (Memory::default(), Options { snapshot_every: 15, keep: 3, ..on_a_volume() });
    let demanding = Options { must_exist: true, ..options.clone() };
    assert!(matches!(open(&shelf, &demanding).await.unwrap_err(), OpenError::Missing { .. }));
    assert!(shelf.values().is_empty());
    for round in 0..4 {
        let (node, listening) = led(&shelf, if round == 0 { &options } else { &demanding }).await;
        assert_eq!(changes(&node), round * 20);
        for number in 0..20 {
            // Some entries are too large for the journal.
            let size = if number == 7 { 900_000 } else { number * 100 };
            node.propose(vec![number as u8; size]).await.unwrap();
        }
        if round == 1 {
            node.close().await;
        }
        listening.abort();
    }
}

/// Proposes entries until the backend fails, then opens the database again, several times. The backend may also fail during the opening.
async fn life(number: u64) {
    let (mut seed, shelf) = (Seed(number), Memory::default());
    let options = Options { snapshot_every: 12, keep: 3, ..on_a_volume() };
    let (node, listening) = led(&shelf, &options).await;
    drop(node);
    listening.abort();
    let mut acknowledged = 0;
    for _ in 0..5 {
        let (node, listening) = led(&shelf, &options).await;
        assert!(changes(&node) >= acknowledged, "seed {number}: {} of {acknowledged}", changes(&node));
        acknowledged = changes(&node);
        shelf.break_after(seed.below(60), seed.below(2) == 0);
        while let Ok(answer) = node.propose(vec![1; seed.below(3000) as usize]).await {
            acknowledged = String::from_utf8(answer).unwrap().parse().unwrap();
        }
        drop(node);
        listening.abort();
        for _ in 0..seed.below(3) {
            shelf.break_after(seed.below(10), seed.below(2) == 0);
            drop(open(&shelf, &options).await);
        }
        shelf.repair();
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_acknowledged_is_lost_when_the_shelf_fails() {
    for number in 0..40 {
        life(number).await;
    }
}

#[tokio::test(start_paused = true)]
async fn it_goes_on_after_a_failure_of_the_shelf() {
    let shelf = Memory::default();
    let (node, _listening) = led(&shelf, &on_a_volume()).await;
    node.propose(b"one".to_vec()).await.unwrap();
    shelf.break_after(0, false);
    node.propose(b"lost".to_vec()).await.unwrap_err();
    shelf.repair();
    node.mended().await;
    assert!(try_lead(&node).await, "it does not lead");
    node.propose(b"two".to_vec()).await.unwrap();
    assert_eq!(node.read(|diary| diary.changes.clone()), [b"one", b"two"]);
}

#[tokio::test(start_paused = true)]
async fn whoever_was_fenced_off_changes_nothing_any_more() {
    let shelf = Memory::default();
    let (old, _listening) = led(&shelf, &on_a_volume()).await;
    old.propose(b"one".to_vec()).await.unwrap();
    let taken = shelf.take_over();
    let known = taken.values();
    let late = old.propose(b"late".to_vec()).await.unwrap_err();
    assert!(matches!(late, ProposeError::Stopped | ProposeError::Unknown), "{late}");
    // The old node tries to continue.
    sleep(Duration::from_secs(30)).await;
    assert_eq!(taken.values(), known);
    let (new, _listening) = led(&taken, &on_a_volume()).await;
    new.propose(b"two".to_vec()).await.unwrap();
    assert_eq!(new.read(|diary| diary.changes.clone()), [b"one", b"two"]);
    old.close().await;
    assert!(new.propose(b"three".to_vec()).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn an_entry_costs_little_more_than_its_bytes() {
    let shelf = Memory::default();
    let (node, _listening) = led(&shelf, &on_a_volume()).await;
    for _ in 0..50 {
        let _ = shelf.used();
        node.propose(vec![7; 200]).await.unwrap();
        let Used { puts, edits, bytes, gets } = shelf.used();
        assert!(
            (puts, edits) == (1, 1) && bytes < 500 && gets <= 1,
            "{puts}, {edits} edits, {bytes} bytes, {gets} gets"
        );
    }
}
