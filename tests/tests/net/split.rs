//! Tests of network partitions: all networks split into sides at once, and heal again.

use std::time::Instant;

use quorate_tests::{FaultScenario, ViewKey, id_of, wait_for_frames};

use super::FAST_RETRY_FLAGS;

/// Frames from each peer, about the silence after which a channel is down.
const SETTLE_FRAMES: u64 = 30;
/// A side gets one view if its nodes notice the split within a heartbeat and this time. A busy machine delays a node for longer
/// than the default.
const SETTLE_TIME: &str = "--settle-time=500ms";

/// Splits `size` nodes into sides, and heals the split. Expects one view for each side, and then one view of all that
/// descends from each of them.
async fn split_and_heal(label: &str, size: usize, sides: &[&[usize]]) {
    let name = |node: &usize| format!("n{node}");
    let side_names: Vec<Vec<String>> = sides.iter().map(|side| side.iter().map(name).collect()).collect();
    let side_names: Vec<Vec<&str>> = side_names.iter().map(|side| side.iter().map(String::as_str).collect()).collect();
    let flags = [&FAST_RETRY_FLAGS[..], &[SETTLE_TIME]].concat();
    let scenario =
        FaultScenario::start(size, &flags, side_names.iter().find(|side| side.len() > 1).map_or(&[], Vec::as_slice))
            .await;

    let split_at = Instant::now();
    scenario.lab().split(sides);
    let mut views = Vec::new();
    for side in &side_names {
        views.push(id_of(&scenario.cluster.agree(side).await));
    }
    println!("{label}: {views:?} after {:?}", split_at.elapsed());
    for side in side_names.iter().filter(|side| side.len() > 1) {
        wait_for_frames(&scenario.cluster, side, SETTLE_FRAMES).await;
    }
    scenario.assert_max_views(&scenario.names(), 1);

    let healed_at = Instant::now();
    scenario.lab().heal(sides.len());
    let full_view = scenario.cluster.agree_all().await;
    println!("{label}: {:?} {:?} after it healed", id_of(&full_view), healed_at.elapsed());
    let history = scenario.cluster.history().await;
    let before = ancestors(&history, &id_of(&full_view));
    assert!(views.iter().all(|view| before.contains(view)), "V4: {views:?} are not all among {before:?}");
    // Sides that meet one after the other may merge one after the other. No side splits meanwhile.
    scenario.assert_views_grew(&scenario.names());
    scenario.assert_max_views(&scenario.names(), sides.len());
    scenario.end(label, &[]).await;
}

/// Returns the ancestors of a view.
fn ancestors(history: &quorate_tests::History, id: &ViewKey) -> Vec<ViewKey> {
    let mut pending = vec![id.clone()];
    let mut visited = Vec::new();
    while let Some(view) = pending.pop().and_then(|id| history.get(&id)) {
        for parent in
            view.parents.iter().map(ViewKey::from).filter(|parent| !visited.contains(parent)).collect::<Vec<_>>()
        {
            visited.push(parent.clone());
            pending.push(parent);
        }
    }
    visited
}

#[tokio::test]
async fn v5_split_two_three_heals() {
    split_and_heal("split 2|3", 5, &[&[1, 2], &[3, 4, 5]]).await;
}

#[tokio::test]
async fn v5_three_sides_heal() {
    split_and_heal("split 2|2|1", 5, &[&[1, 4], &[2, 5], &[3]]).await;
}

/// Every node is cut off from every other.
#[tokio::test]
async fn v5_split_into_single_nodes_heals() {
    split_and_heal("split 1|1|1", 3, &[&[1], &[2], &[3]]).await;
}
