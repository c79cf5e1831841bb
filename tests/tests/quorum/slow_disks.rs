//! Tests of quorum on slow disks (Q5): an election needs several synced writes, and must be given the time for them.

use std::time::Duration;

use quorate_tests::{Plan, slow_disk};

/// Sync time of a busy hard disk.
const SYNC_TIME: Duration = Duration::from_millis(50);

#[tokio::test]
async fn q5_cluster_on_slow_disks_gains_and_regains_quorum() {
    let mut plan = Plan::new(3).with_quorum();
    plan.specs().iter_mut().for_each(|spec| slow_disk(spec, SYNC_TIME));
    let mut cluster = plan.start();
    let before = cluster.quorum_all().await;
    let leader = cluster.primary().await;
    cluster.agent_mut(&leader).sigkill();
    let after = cluster.quorum_of(&cluster.others(&leader)).await;
    assert!(after > before, "Q2");
}
