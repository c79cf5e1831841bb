//! Test of a node whose networks flap for two minutes.

use std::{
    ops::Range,
    time::{Duration, Instant},
};

use quorate_tests::{FaultScenario, seeded, wait_for_frames};

use super::DAMPING_FLAGS;

/// Time for which a node flaps.
const FLAP_DURATION: Duration = Duration::from_secs(120);
/// Length of each down and up period, in frames between healthy nodes: one to four times the silence after which a
/// channel is down.
const PERIOD_FRAMES: Range<u64> = 20..80;
const ALL: [&str; 4] = ["n1", "n2", "n3", "n4"];
const OTHERS: [&str; 3] = ["n1", "n2", "n3"];

/// The networks of n4 fail and heal in turn for two minutes.
#[tokio::test]
#[ignore = "slow"]
async fn v6_flapping_node_leaves_view_once() {
    let scenario = FaultScenario::start(4, &DAMPING_FLAGS, &OTHERS).await;
    let (_, mut rng) = seeded("flaps");
    let (started, mut flaps) = (Instant::now(), 0);
    while started.elapsed() < FLAP_DURATION {
        scenario.lab().cut_off(4);
        wait_for_frames(&scenario.cluster, &OTHERS, rng.u64(PERIOD_FRAMES)).await;
        scenario.lab().reconnect(4);
        wait_for_frames(&scenario.cluster, &OTHERS, rng.u64(PERIOD_FRAMES)).await;
        scenario.assert_max_views(&ALL, 1);
        flaps += 1;
    }
    scenario.report(&format!("{flaps} flaps of n4, still"));
    scenario.cluster.agree_all().await;
    scenario.assert_max_views(&ALL, 2);
    scenario.end(&format!("{flaps} flaps of n4"), &[]).await;
}
