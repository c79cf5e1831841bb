//! Tests of planned restarts: one agent after the other, and all at once.

use quorate_tests::{Cluster, StreamChecker, id_of};

/// Each of the three agents gets SIGTERM, exits and restarts, with a stream open on each agent throughout.
#[tokio::test]
async fn e1_streams_survive_a_rolling_restart() {
    let mut cluster = Cluster::form(3).await;
    let checker = StreamChecker::follow(&cluster).await;
    for name in ["n1", "n2", "n3"] {
        cluster.stop(&[name]).await;
        let view_without = cluster.agree_all().await;
        checker.wait_for_view(&view_without).await;
        let view_with = cluster.restart_and_agree(name).await;
        assert!(id_of(&view_with) > id_of(&view_without), "V2");
        checker.wait_for_view(&view_with).await;
    }
    for stream in ["n1", "n2", "n3"] {
        assert!(checker.reported_views(stream).len() >= 6, "each departure and each return is a view");
    }
    checker.verify(&cluster, &[]).await;
}

/// A rolling restart that does not wait for the streams: readers that fail over still get every event.
#[tokio::test]
async fn e1_streams_survive_a_fast_rolling_restart() {
    let mut cluster = Cluster::form(3).await;
    let checker = StreamChecker::follow(&cluster).await;
    for name in ["n3", "n2", "n1"] {
        cluster.stop(&[name]).await;
        cluster.restart_and_agree(name).await;
    }
    checker.verify(&cluster, &[]).await;
}

/// The history is lost when all agents stop, and streams report that. Incarnations continue from the disks.
#[tokio::test]
async fn v2_incarnations_rise_after_all_agents_stop() {
    let mut cluster = Cluster::form(3).await;
    let mut last = id_of(&cluster.agree_all().await);
    let checker = StreamChecker::follow(&cluster).await;
    for _ in 0..2 {
        cluster.stop(&["n1", "n2", "n3"]).await;
        cluster.restart(&["n1", "n2", "n3"]);
        let view = cluster.agree_all().await;
        assert!(id_of(&view).0 > last.0, "V2: {:?} after {last:?}", id_of(&view));
        last = id_of(&view);
    }
    checker.verify(&cluster, &["n1", "n2", "n3"]).await;
}

/// Incarnations also continue after a power cut.
#[tokio::test]
async fn v2_incarnations_rise_after_all_agents_crash() {
    let mut cluster = Cluster::form(3).await;
    let before = id_of(&cluster.agree_all().await);
    cluster.kill_and_restart(&["n1", "n2", "n3"]);
    let after = id_of(&cluster.agree_all().await);
    assert!(after.0 > before.0, "V2: {after:?} after {before:?}");
}
