//! Tests of one-way networks: between two nodes, and for everything that a node sends or receives.

use quorate_tests::{
    FaultScenario, Impairment,
    links::{both_directions, has_trusted, is_relayed},
    wait_for_frames,
};

use super::{FAST_RETRY_FLAGS, SETTLE_FRAMES};

const ALL: [&str; 4] = ["n1", "n2", "n3", "n4"];

/// Frames from n2 to n3, or from n3 to n2, are lost on every network: a third node relays, and no node leaves.
async fn check_one_way_pair(label: &str, node: usize, sender: usize) {
    let scenario = FaultScenario::start(4, &FAST_RETRY_FLAGS, &ALL).await;
    let total_loss = Impairment::with_loss(1.0).for_peer(sender);
    scenario.lab().impair_everywhere(node, [Impairment::default(), total_loss]);
    both_directions(&scenario.cluster, "relayed", ["n2", "n3"], is_relayed).await;
    wait_for_frames(&scenario.cluster, &ALL, SETTLE_FRAMES).await;
    scenario.assert_same_view(&ALL).await;

    scenario.lab().clear_everywhere(node);
    both_directions(&scenario.cluster, "direct again", ["n2", "n3"], |link| has_trusted(link, 2)).await;
    scenario.assert_same_view(&ALL).await;
    scenario.end(label, &[]).await;
}

#[tokio::test]
async fn v6_loss_from_n2_to_n3_keeps_view() {
    check_one_way_pair("n2 to n3 lost", 3, 2).await;
}

#[tokio::test]
async fn v6_loss_from_n3_to_n2_keeps_view() {
    check_one_way_pair("n3 to n2 lost", 2, 3).await;
}

/// Everything that n4 sends, or everything that it receives, is lost. n4 leaves the view once, and stays out until the
/// networks heal.
async fn check_one_way_node(label: &str, impairments: [Impairment; 2]) {
    let others = ["n1", "n2", "n3"];
    let scenario = FaultScenario::start(4, &FAST_RETRY_FLAGS, &others).await;
    scenario.lab().impair_everywhere(4, impairments);
    scenario.cluster.agree(&others).await;
    scenario.cluster.agree(&["n4"]).await;
    wait_for_frames(&scenario.cluster, &others, SETTLE_FRAMES).await;
    scenario.cluster.agree(&others).await;
    scenario.assert_max_views(&ALL, 1);

    scenario.lab().clear_everywhere(4);
    scenario.cluster.agree_all().await;
    scenario.assert_max_views(&ALL, 2);
    scenario.end(label, &[]).await;
}

#[tokio::test]
async fn v6_node_that_cannot_send_leaves_view_once() {
    check_one_way_node("all that n4 sends lost", [Impairment::with_loss(1.0), Impairment::default()]).await;
}

#[tokio::test]
async fn v6_node_that_cannot_receive_leaves_view_once() {
    check_one_way_node("all that n4 receives lost", [Impairment::default(), Impairment::with_loss(1.0)]).await;
}
