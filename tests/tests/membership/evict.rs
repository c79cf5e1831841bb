//! Tests of evictions: an evicted node stays out, and learns the reason, until it is readmitted.

use quorate::v1::{CauseKind, NodeState};
use quorate_tests::{Cluster, StreamChecker, causes_of, id_of, wait_until};

const REASON: &str = "its disk is failing";

/// Waits until an agent knows that another node is evicted.
async fn wait_for_eviction(cluster: &Cluster, name: &str, evicted: &str) {
    wait_until(format!("{name} to refuse {evicted}"), async || {
        let node = cluster.agent(name).client().node(evicted).await.ok().and_then(|response| response.node);
        node.is_some_and(|node| node.state() == NodeState::Evicted)
    })
    .await;
}

#[tokio::test]
async fn an_evicted_node_stays_out_until_it_is_readmitted() {
    let mut cluster = Cluster::form(3).await;
    let checker = StreamChecker::follow(&cluster).await;
    cluster.agent("n1").client().evict("n3", REASON).await.unwrap();
    let without = cluster.agree(&["n1", "n2"]).await;
    let causes = causes_of(&without, "n3");
    assert!(causes.len() == 1 && causes[0].kind() == CauseKind::Evicted, "{without:?}");
    assert!(without.transition.as_ref().unwrap().summary.contains("n3"), "{without:?}");
    for name in ["n1", "n2"] {
        wait_for_eviction(&cluster, name, "n3").await;
    }

    // A restart does not help: the node is refused with the operator's reason, and both sides log that.
    cluster.kill_and_restart(&["n3"]);
    cluster.agent("n3").wait_for_log(&["WARN", "refused by a peer", "Evicted", REASON]).await;
    cluster.agent("n1").wait_for_log(&["WARN", "peer refused", "peer=\"n3\"", "Evicted", REASON]).await;
    cluster.agent("n3").wait_for_members(&["n3"]).await;
    assert_eq!(id_of(&cluster.agree(&["n1", "n2"]).await), id_of(&without), "the others are not disturbed");

    cluster.agent("n2").client().readmit("n3").await.unwrap();
    let with = cluster.agree_all().await;
    let causes = causes_of(&with, "n3");
    assert_eq!(causes.len(), 1, "{with:?}");
    // n3 was never seen to crash: its streams moved on when it was killed.
    checker.verify(&cluster, &["n3"]).await;
}

/// An eviction is stored on the disk of every node that knows of it.
#[tokio::test]
async fn an_eviction_survives_a_stop_of_all() {
    let mut cluster = Cluster::form(3).await;
    cluster.agent("n1").client().evict("n3", REASON).await.unwrap();
    cluster.agree(&["n1", "n2"]).await;
    cluster.agent_mut("n3").sigkill();
    for name in ["n1", "n2"] {
        cluster.agent(name).sigterm();
    }
    for name in ["n1", "n2"] {
        cluster.agent_mut(name).exit().await;
    }
    cluster.restart(&["n1", "n2", "n3"]);
    let view = cluster.agree(&["n1", "n2"]).await;
    cluster.agent("n3").wait_for_log(&["refused by a peer", "Evicted", REASON]).await;
    assert_eq!(id_of(&cluster.agree(&["n1", "n2"]).await), id_of(&view));
}

/// A node that is not running can be evicted too.
#[tokio::test]
async fn a_node_that_is_down_can_be_evicted() {
    let mut cluster = Cluster::form(3).await;
    let without = cluster.kill_and_agree("n2").await;
    cluster.agent("n3").client().evict("n2", REASON).await.unwrap();
    cluster.agent_mut("n2").restart();
    cluster.agent("n2").wait_for_log(&["refused by a peer", "Evicted", REASON]).await;
    assert_eq!(id_of(&cluster.agree(&["n1", "n3"]).await), id_of(&without));
    wait_for_eviction(&cluster, "n1", "n2").await;
    cluster.agent("n1").client().readmit("n2").await.unwrap();
    cluster.agree_all().await;
}
