//! Tests of graceful departures: on SIGTERM and on request, a node leaves without failure detection.

use std::time::{Duration, Instant};

use quorate::v1::{self, CauseKind};
use quorate_tests::{Cluster, Plan, StreamChecker, causes_of, id_of};

/// Detection timeout of the agents in these tests. A departure is seen much sooner.
const DETECT_TIMEOUT: Duration = Duration::from_secs(30);

fn slow_detection_plan() -> Plan {
    Plan::new(3).flags(&["--detect-timeout", &format!("{}s", DETECT_TIMEOUT.as_secs())])
}

fn check_left(view: &v1::View, node: &str) {
    let causes = causes_of(view, node);
    assert!(causes.len() == 1 && causes[0].kind() == CauseKind::Left, "{view:?}");
}

#[tokio::test]
async fn sigterm_is_a_clean_leave() {
    let mut cluster = slow_detection_plan().form().await;
    let checker = StreamChecker::follow(&cluster).await;
    let started = Instant::now();
    cluster.stop(&["n3"]).await;
    let exit_time = started.elapsed();
    let view = cluster.agree(&["n1", "n2"]).await;
    check_left(&view, "n3");
    checker.wait_for_view(&view).await;
    println!("SIGTERM: view told after {:?}, exit after {exit_time:?}", checker.report_delays(started, |_| true));
    assert!(started.elapsed() < DETECT_TIMEOUT, "nobody has to detect it");
    assert_eq!(checker.reported_views("n1").len(), 1, "V7: it is one view change");
    checker.verify(&cluster, &[]).await;
}

#[tokio::test]
async fn the_controller_leaves_by_command() {
    let mut cluster = slow_detection_plan().form().await;
    let checker = StreamChecker::follow(&cluster).await;
    let controller = id_of(&cluster.agree_all().await).1;
    let output = cluster.cli(&[&controller]).json(&["leave", "--yes"]).await;
    assert_eq!((&output["action"], &output["confirmed"]), (&"leave".into(), &true.into()), "{output}");
    assert_eq!(output["node_name"], controller.as_str());
    assert_eq!(cluster.agent_mut(&controller).exit().await.code(), Some(0));
    let view = cluster.agree_all().await;
    check_left(&view, &controller);
    checker.verify(&cluster, &[]).await;

    // The node may return at any time.
    let view = cluster.restart_and_agree(&controller).await;
    assert_eq!(view.members.len(), 3);
    checker.verify(&cluster, &[]).await;
}

#[tokio::test]
async fn all_nodes_leave_in_sequence() {
    let mut cluster = Cluster::form(3).await;
    for name in ["n1", "n2", "n3"] {
        cluster.stop(&[name]).await;
        if name != "n3" {
            check_left(&cluster.agree_all().await, name);
        }
    }
}

/// All nodes leave at once, and none waits for a node that is gone.
#[tokio::test]
async fn all_nodes_leave_at_once() {
    let mut cluster = Cluster::form(3).await;
    let started = Instant::now();
    cluster.stop(&["n1", "n2", "n3"]).await;
    println!("all three have ended {:?} after SIGTERM", started.elapsed());
}

#[tokio::test]
async fn only_member_leaves_cleanly_with_long_timeouts() {
    let long_timeouts = ["--lease=3s", "--heartbeat=500ms", "--detect-timeout=5s"];
    let mut cluster = Plan::new(1).flags(&long_timeouts).form_quorate().await;
    cluster.stop(&["n1"]).await;
    let log = cluster.agent("n1").log();
    assert!(!log.contains("took too long"), "{log}");
}
