//! Tests of `quorate status` on unhealthy clusters, and of `quorate top`.

use quorate_tests::{Cli, MAX_WAIT, Plan, free_address, services::LONG_TIMEOUTS, wait_for};
use serde_json::Value;

/// The old majority comes back after the cluster was formed anew without it: both have quorum.
/// `--check` then exits with 11, the code for any problem other than a lack of quorum.
#[tokio::test]
async fn status_detects_two_clusters_with_one_name() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let uid = cluster.quorum("n1").await.cluster_uid;
    cluster.kill(&["n2", "n3"]);
    cluster.wait_for_minority("n1").await;
    cluster.cli(&["n1"]).stdout(&["force-new-cluster", "--cluster-uid", &uid]).await;
    // The old majority would stop if it found n1 at a known address.
    let forced = cluster.agent_mut("n1");
    forced.sigkill();
    forced.spec_mut().peers[0].1 = free_address("127.0.0.1");
    forced.restart();
    cluster.quorum_of(&["n1"]).await;
    cluster.restart(&["n2", "n3"]);
    cluster.quorum_of(&["n2", "n3"]).await;

    let cli = cluster.cli(&["n2", "n1", "n3"]);
    let status = wait_for("a status of both clusters", MAX_WAIT, async || {
        let output = cli.run(&["status", "--check", "-o", "json"]).await;
        let status: Value = serde_json::from_str(&output.stdout).map_err(|error| format!("{error}: {output:?}"))?;
        let is_reported = output.code == 11 && status["problems"][0]["kind"] == "two_clusters";
        if is_reported { Ok(status) } else { Err(format!("{output:?}")) }
    })
    .await;
    assert_eq!(status["answered_by"], "n1", "its epoch is the higher one: {status}");
    let problem = &status["problems"][0];
    assert_eq!((&problem["kind"], &problem["node_names"]), (&"two_clusters".into(), &serde_json::json!(["n2", "n3"])));
    assert!(problem["text"].as_str().unwrap().contains(&uid), "{problem}");
    let command = problem["command"].as_str().unwrap().strip_prefix("quorate ").unwrap();
    let history = cli.stdout(&command.split(' ').collect::<Vec<_>>()).await;
    assert!(history.contains("n1"), "{history}");
}

#[tokio::test]
async fn an_endpoint_that_does_not_answer_is_unknown() {
    let cluster = Plan::new(1).form_quorate().await;
    let dead = free_address("127.0.0.1");
    let cli = Cli::new([dead.as_str(), cluster.agent("n1").api()]);
    let text = cli.wait_until_healthy().await;
    let row = text.lines().find(|line| line.starts_with(&dead)).unwrap();
    assert!(row.contains("unknown") && row.contains("no answer") && !row.contains("down"), "{text}");
}

#[tokio::test]
async fn top_ends_when_q_is_typed() {
    use std::process::Stdio;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

    let cluster = Plan::new(1).form().await;
    let command = format!("{} top --endpoint {}", quorate_tests::cli_program().display(), cluster.agent("n1").api());
    // script(1) gives the command a terminal.
    let mut script = tokio::process::Command::new("script");
    script.args(["-qec", &command, "/dev/null"]).stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
    let mut top = script.spawn().unwrap();
    let (mut keys, mut screen) = (top.stdin.take().unwrap(), BufReader::new(top.stdout.take().unwrap()).lines());
    while !screen.next_line().await.unwrap().unwrap().contains("q or Ctrl-C") {}
    keys.write_all(b"q").await.unwrap();
    assert!(tokio::time::timeout(MAX_WAIT, top.wait()).await.unwrap().unwrap().success());
}
