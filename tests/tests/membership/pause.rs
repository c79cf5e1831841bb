//! Tests of pauses: an agent that is frozen for a while leaves the view, and returns with the same boot id.

use std::time::{Duration, Instant};

use quorate::v1::CauseKind;
use quorate_tests::{Plan, StreamChecker, causes_of, id_of};

/// Minimum time for which an agent is frozen.
const MIN_FREEZE_TIME: Duration = Duration::from_secs(3);

#[tokio::test]
async fn a_frozen_agent_leaves_and_comes_back() {
    let cluster = Plan::new(3).flags(&["--damping-min", "1s"]).form().await;
    let mut checker = StreamChecker::follow(&cluster).await;
    checker.pin(cluster.agent("n3")).await;
    let first = cluster.agree_all().await;

    let frozen_at = Instant::now();
    cluster.agent("n3").sigstop();
    let view_without = cluster.agree(&["n1", "n2"]).await;
    println!("SIGSTOP: view {:?} told after {:?}", id_of(&view_without), checker.report_delays(frozen_at, |_| true));
    let causes = causes_of(&view_without, "n3");
    assert!(causes.len() == 1 && causes[0].kind() == CauseKind::Lost, "{view_without:?}");
    assert!(causes[0].observations.iter().any(|observation| observation.text.contains("silent")), "{view_without:?}");
    tokio::time::sleep(MIN_FREEZE_TIME.saturating_sub(frozen_at.elapsed())).await;

    cluster.agent("n3").sigcont();
    let view_with = cluster.agree_all().await;
    assert_eq!(view_with.members.len(), 3);
    for member in &first.members {
        assert!(
            view_with.members.iter().any(|other| other.boot_id == member.boot_id),
            "the boots are the same: {view_with:?}"
        );
    }
    let causes = causes_of(&view_with, "n3");
    assert!(causes.len() == 1 && causes[0].kind() == CauseKind::Returned, "{view_with:?}");

    checker.verify(&cluster, &[]).await;
    // Both the stream pinned to the frozen agent and the SDK's stream report the view that the agent missed, and mark
    // it.
    let views = checker.reported_views("pinned n3");
    let missed: Vec<_> = views.iter().filter(|view| view.missed).map(id_of).collect();
    assert!(missed.contains(&id_of(&view_without)), "V4: {missed:?}");
}
