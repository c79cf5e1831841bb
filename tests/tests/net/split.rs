//! Tests of network partitions: all networks split into sides at once, and heal again.

use std::time::Instant;

use quorate_tests::{Id, Trial, exchange, id_of};

use super::QUICK;

/// Frames from each peer, about the silence after which a channel is down.
const A_WHILE: u64 = 30;
/// A side gets one view if its nodes notice the split within a heartbeat and this time. A busy machine delays a node for longer
/// than the default.
const SETTLE_TIME: &str = "--settle-time=500ms";

/// Splits `size` nodes into sides, and heals the split. Expects one view for each side, and then one view of all that
/// descends from each of them.
async fn split_and_heal(what: &str, size: usize, sides: &[&[usize]]) {
    let name = |node: &usize| format!("n{node}");
    let named: Vec<Vec<String>> = sides.iter().map(|side| side.iter().map(name).collect()).collect();
    let named: Vec<Vec<&str>> = named.iter().map(|side| side.iter().map(String::as_str).collect()).collect();
    let flags = [&QUICK[..], &[SETTLE_TIME]].concat();
    let trial = Trial::of(size, &flags, named.iter().find(|side| side.len() > 1).map_or(&[], Vec::as_slice)).await;

    let split = Instant::now();
    trial.lab().split(sides);
    let mut views = Vec::new();
    for side in &named {
        views.push(id_of(&trial.cluster.agree(side).await));
    }
    println!("{what}: {views:?} after {:?}", split.elapsed());
    for side in named.iter().filter(|side| side.len() > 1) {
        exchange(&trial.cluster, side, A_WHILE).await;
    }
    trial.installed_at_most(&trial.names(), 1);

    let healed = Instant::now();
    trial.lab().mend(sides.len());
    let whole = trial.cluster.agree_all().await;
    println!("{what}: {:?} {:?} after it healed", id_of(&whole), healed.elapsed());
    let history = trial.cluster.history().await;
    let before = ancestors(&history, &id_of(&whole));
    assert!(views.iter().all(|view| before.contains(view)), "V4: {views:?} are not all among {before:?}");
    // Sides that meet one after the other may merge one after the other. No side splits meanwhile.
    trial.only_grew(&trial.names());
    trial.installed_at_most(&trial.names(), sides.len());
    trial.end(what, &[]).await;
}

/// Returns the ancestors of a view.
fn ancestors(history: &quorate_tests::History, id: &Id) -> Vec<Id> {
    let mut open = vec![id.clone()];
    let mut found = Vec::new();
    while let Some(view) = open.pop().and_then(|id| history.get(&id)) {
        for parent in view.parents.iter().map(Id::from).filter(|parent| !found.contains(parent)).collect::<Vec<_>>() {
            found.push(parent.clone());
            open.push(parent);
        }
    }
    found
}

#[tokio::test]
async fn v5_two_against_three_heals() {
    split_and_heal("split 2|3", 5, &[&[1, 2], &[3, 4, 5]]).await;
}

#[tokio::test]
async fn v5_three_sides_heal() {
    split_and_heal("split 2|2|1", 5, &[&[1, 4], &[2, 5], &[3]]).await;
}

/// Every node is cut off from every other.
#[tokio::test]
async fn v5_a_network_that_fails_for_all_heals() {
    split_and_heal("split 1|1|1", 3, &[&[1], &[2], &[3]]).await;
}
