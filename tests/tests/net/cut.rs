//! Tests that cut off a network, a pair of nodes, or one node. Only the last is the loss of a node. Each test uses two
//! networks.

use std::time::Instant;

use quorate::v1::CauseKind;
use quorate_tests::{
    FaultScenario, ViewKey, causes_of, id_of,
    links::{both_directions, every_pair, has_trusted, is_active_on, is_dead, is_relayed},
    wait_for_frames,
};

use super::{FAST_RETRY_FLAGS, SETTLE_FRAMES};

/// One of two networks fails for everybody: links fail over and back, and nobody leaves.
#[tokio::test]
async fn v6_loss_of_one_network_keeps_view() {
    let scenario = FaultScenario::start(3, &FAST_RETRY_FLAGS, &["n1", "n2", "n3"]).await;
    let (cluster, names) = (&scenario.cluster, scenario.names());
    every_pair(cluster, "over the preferred network", &names, |link| is_active_on(link, "net0")).await;

    let cut_at = Instant::now();
    (1..=3).for_each(|node| scenario.lab().unplug(0, node));
    every_pair(cluster, "over the other network", &names, |link| is_active_on(link, "net1")).await;
    println!("net0 cut: all links have failed over after {:?}", cut_at.elapsed());
    every_pair(cluster, "the network is down", &names, |link| is_active_on(link, "net1") && is_dead(link, "net0"))
        .await;
    wait_for_frames(cluster, &names, SETTLE_FRAMES).await;
    scenario.assert_same_view(&names).await;

    (1..=3).for_each(|node| scenario.lab().plug_in(0, node));
    every_pair(cluster, "both networks up", &names, |link| has_trusted(link, 2)).await;
    scenario.assert_same_view(&names).await;
    scenario.end("one network cut and back", &[]).await;
}

/// Two of `size` nodes cannot reach each other on any network: a third node relays, and no node leaves.
async fn check_bad_pair(size: usize) {
    let names: Vec<_> = (1..=size).map(|node| format!("n{node}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let scenario = FaultScenario::start(size, &FAST_RETRY_FLAGS, &names).await;
    let cut_at = Instant::now();
    scenario.lab().block_everywhere([2, 3]);
    both_directions(&scenario.cluster, "relayed", ["n2", "n3"], is_relayed).await;
    println!("{size} nodes: n2 and n3 relayed to each other after {:?}", cut_at.elapsed());
    wait_for_frames(&scenario.cluster, &names, SETTLE_FRAMES).await;
    scenario.assert_same_view(&names).await;
    both_directions(&scenario.cluster, "still relayed", ["n2", "n3"], is_relayed).await;

    scenario.lab().unblock_everywhere([2, 3]);
    both_directions(&scenario.cluster, "direct again", ["n2", "n3"], |link| has_trusted(link, 2)).await;
    scenario.assert_same_view(&names).await;
    scenario.end(&format!("one bad pair of {size}"), &[]).await;
}

#[tokio::test]
async fn v6_one_bad_pair_of_3_keeps_view() {
    check_bad_pair(3).await;
}

#[tokio::test]
async fn v6_one_bad_pair_of_5_keeps_view() {
    check_bad_pair(5).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn v6_one_bad_pair_of_10_keeps_view() {
    check_bad_pair(10).await;
}

/// One node is cut off: two views, and one again when the networks heal, with the history of both sides.
#[tokio::test]
async fn v5_isolated_node_rejoins() {
    let scenario = FaultScenario::start(3, &FAST_RETRY_FLAGS, &["n1", "n2"]).await;
    let cut_at = Instant::now();
    scenario.lab().cut_off(3);
    let majority = scenario.cluster.agree(&["n1", "n2"]).await;
    println!("n3 cut off: {:?} after {:?}", id_of(&majority), cut_at.elapsed());
    let minority = scenario.cluster.agree(&["n3"]).await;
    let causes = causes_of(&majority, "n3");
    assert!(causes.len() == 1 && causes[0].kind() == CauseKind::Lost, "{majority:?}");
    assert!(causes[0].observations.iter().any(|observation| observation.text.contains("silent")), "{majority:?}");
    wait_for_frames(&scenario.cluster, &["n1", "n2"], SETTLE_FRAMES).await;

    let healed_at = Instant::now();
    scenario.lab().reconnect(3);
    let full_view = scenario.cluster.agree_all().await;
    println!("one view {:?} {:?} after the networks healed", id_of(&full_view), healed_at.elapsed());
    let parents: Vec<_> = full_view.parents.iter().map(ViewKey::from).collect();
    assert!(parents.contains(&id_of(&majority)) && parents.contains(&id_of(&minority)), "{parents:?}");
    scenario.checker.wait_for_view(&full_view).await;
    // V4: each side learns the view of the other.
    for (name, other) in [("n1", &minority), ("n2", &minority), ("n3", &majority)] {
        let views = scenario.checker.reported_views(&format!("pinned {name}"));
        assert!(views.iter().any(|view| view.missed && view.id == other.id), "{name}: {views:?}");
    }
    scenario.assert_max_views(&["n1", "n2", "n3"], 2);
    scenario.end("one node cut off and back", &[]).await;
}
