//! Tests of the operator commands for a stuck lock.

use quorate_tests::wait_until;
use serde_json::Value;

use crate::cli::operator::Operator;
use crate::cli::support::three_nodes;

#[tokio::test]
async fn an_operator_frees_a_lock_whose_program_is_stuck() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let mut stuck = cli.start(&["lock", "job", "--ttl", "30s", "--label", "nightly", "--", "sleep", "600"]);
    wait_until("the lock is held", async || holder(&cli.json(&["lock", "job", "--show"]).await).is_some()).await;
    let names = cli.stdout(&["names"]).await;
    assert!(names.contains("nightly"), "{names}");

    let unconfirmed = cli.run(&["free", "job"]).await;
    assert_eq!(unconfirmed.code, 2, "there is nobody to ask");
    let freed = cli.json(&["free", "job", "--yes"]).await;
    assert_eq!(freed["ended_session_ids"].as_array().map(Vec::len), Some(1), "{freed}");
    // The holder is notified, and stops its command, before another client can get the lock.
    assert!(freed["reserved_seconds"].as_f64().is_some_and(|seconds| seconds > 0.0 && seconds <= 31.0), "{freed}");
    assert_eq!(stuck.wait().await.unwrap().code(), Some(9));
    let shown = cli.stdout(&["lock", "job", "--show"]).await;
    assert!(shown.contains("reserved"), "{shown}");
    // The holder has certainly ended.
    let freed = cli.json(&["free", "job", "--yes"]).await;
    assert_eq!(freed["reserved_seconds"], Value::Null, "{freed}");
    cli.stdout(&["lock", "job", "--no-wait", "--", "true"]).await;

    cli.run(&["sessions", "end", "1-999999", "--yes"]).await.assert_exit(4, "");
}

#[tokio::test]
async fn operator_frees_reserved_names_after_full_restart() {
    let (mut cluster, cli) = three_nodes(&[]).await;
    let mut holder = cli.start(&["lock", "job", "--ttl", "5m", "--", "sleep", "600"]);
    wait_until("the lock is held", async || self::holder(&cli.json(&["lock", "job", "--show"]).await).is_some()).await;
    let names = ["n1", "n2", "n3"];
    cluster.kill(&names);
    holder.kill().await.unwrap();
    cluster.restart(&names);
    cluster.quorum_all().await;

    cli.run(&["lock", "other", "--no-wait", "--", "true"]).await.assert_exit(8, "");
    let seconds = cli.json(&["names"]).await["all_reserved_seconds"].as_f64();
    assert!(seconds.is_some_and(|seconds| seconds > 60.0), "{seconds:?}");
    let status = cli.stdout(&["status"]).await;
    assert!(status.contains("quorate free --all-reserved"), "{status}");
    cli.stdout(&["free", "--all-reserved", "--yes"]).await;
    cli.stdout(&["lock", "other", "--no-wait", "--", "true"]).await;
    wait_until("all agents know it", async || !cli.stdout(&["status"]).await.contains("free --all-reserved")).await;
}

fn holder(lock: &Value) -> Option<&Value> {
    lock["holders"].as_array().and_then(|holders| holders.first())
}

#[tokio::test]
async fn yes_does_not_confirm_a_manual_failover_beside_other_reservations() {
    let mut op = Operator::new(3).await;
    op.apply("services.db = { $SLEEP, failover = 'manual', placement.preferred = ['n3'] }").await;
    op.cluster.kill(&["n3"]);
    op.wait_for("status", "quorate free _quorate/services/db/0").await;
    op.try_run("free --all-reserved --yes").await.exits(5).says("db/0 (--confirm-manual-failover");
    op.run("free --all-reserved --yes --confirm-manual-failover").await;
    op.wait_on("db", &["n1", "n2"]).await;
}
