//! Tests of quorum on slow disks (Q5): an election needs several synced writes, and must be given the time for them.

use std::time::Duration;

use quorate_tests::{Plan, slow_disk};

/// Sync time of a busy hard disk.
const SYNC: Duration = Duration::from_millis(50);

#[tokio::test]
async fn q5_a_cluster_on_slow_disks_has_quorum_and_gets_it_again() {
    let mut plan = Plan::new(3).quorate();
    plan.specs().iter_mut().for_each(|spec| slow_disk(spec, SYNC));
    let mut cluster = plan.start();
    let before = cluster.quorum_all().await;
    let leader = cluster.holder().await;
    cluster.agent_mut(&leader).kill_dash_nine();
    let without = cluster.quorum_of(&cluster.others(&leader)).await;
    assert!(without > before, "Q2");
}
