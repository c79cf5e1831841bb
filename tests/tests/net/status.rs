//! Tests of `quorate status` on failing networks: it shows the side with quorum, and what to do next.

use quorate_tests::{
    Cli, Cluster, Lab, MAX_WAIT, Plan,
    links::{every_pair, has_trusted},
    wait_for,
    web::http,
};
use serde_json::Value;

use super::FAST_RETRY_FLAGS;

/// Waits until `status --check` exits with this code and reports these kinds of problems.
async fn wait_for_problems(cli: &Cli, code: i32, kinds: &[&str]) -> Value {
    wait_for(format!("exit code {code} and {kinds:?}"), MAX_WAIT, async || {
        let output = cli.run(&["status", "--check", "-o", "json"]).await;
        let status: Value = serde_json::from_str(&output.stdout).map_err(|error| format!("{error}: {output:?}"))?;
        let problems = status["problems"].as_array().unwrap();
        let actual: Vec<&str> = problems.iter().map(|problem| problem["kind"].as_str().unwrap()).collect();
        if (output.code, actual.as_slice()) == (code, kinds) {
            Ok(status)
        } else {
            Err(format!("{}: {status}", output.code))
        }
    })
    .await
}

/// Runs the suggested command of the first problem of this kind. The command must succeed.
async fn follow_advice(cluster: &Cluster, status: &Value, kind: &str) -> String {
    let problems = status["problems"].as_array().unwrap();
    let problem = problems.iter().find(|problem| problem["kind"] == kind).unwrap();
    let args: Vec<&str> = problem["command"].as_str().unwrap().split(' ').collect();
    assert_eq!(args[0], "quorate");
    cluster.cli(&["n1"]).stdout(&args[1..]).await
}

#[tokio::test]
async fn a_partition_is_shown_from_the_side_that_has_quorum() {
    let cluster = Plan::inside(Lab::new(3, 2)).flags(&FAST_RETRY_FLAGS).form_quorate().await;
    every_pair(&cluster, "both networks up", &["n1", "n2", "n3"], |link| has_trusted(link, 2)).await;
    // The node that will be cut off is asked first, and it will have the higher view id of the two.
    let cli = cluster.cli(&["n3", "n1", "n2"]);
    wait_for_problems(&cli, 0, &[]).await;

    cluster.lab().cut_off(3);
    let epoch = cluster.quorum_of(&["n1", "n2"]).await;
    cluster.agree(&["n3"]).await;
    let status = wait_for_problems(&cli, 11, &["split", "missing_voters"]).await;
    assert_ne!(status["answered_by"], "n3", "{status}");
    assert_eq!((&status["quorum"]["granted"], &status["quorum"]["epoch"]), (&true.into(), &epoch.into()), "{status}");
    assert_eq!((&status["member_count"], &status["agents"][0]["quorum"]["granted"]), (&2.into(), &false.into()));
    assert_eq!(status["problems"][0]["node_names"], serde_json::json!(["n3"]), "{status}");
    let links = follow_advice(&cluster, &status, "split").await;
    assert!(links.contains("n1") && links.contains("down"), "{links}");
    let advice = follow_advice(&cluster, &status, "missing_voters").await;
    assert!(advice.contains("n3"), "{advice}");
    let text = cli.stdout(&["status"]).await;
    for expected in
        [&format!("yes, epoch {epoch}; not at n3"), "split: n3 is in view", "next: quorate links --endpoint"]
    {
        assert!(text.contains(expected), "{expected:?} is missing in:\n{text}");
    }

    // A client that asks only the side without quorum learns that there is no quorum.
    let alone = wait_for_problems(&cluster.cli(&["n3"]), 7, &["no_quorum"]).await;
    assert!(alone["problems"][0]["text"].as_str().unwrap().contains("n1"), "{alone}");

    cluster.lab().reconnect(3);
    cluster.quorum_all().await;
    wait_for_problems(&cli, 0, &[]).await;
}

#[tokio::test]
async fn failed_network_is_reported_once() {
    let cluster = Plan::inside(Lab::new(3, 2)).flags(&FAST_RETRY_FLAGS).form_quorate().await;
    every_pair(&cluster, "both networks up", &["n1", "n2", "n3"], |link| has_trusted(link, 2)).await;
    (1..=3).for_each(|node| cluster.lab().unplug(1, node));
    let cli = cluster.cli(&["n1", "n2", "n3"]);
    let expected = "network 'net1' is down between n1 and n2, n1 and n3, n2 and n3";
    let status = wait_for("all pairs to be named", MAX_WAIT, async || {
        let status = wait_for_problems(&cli, 11, &["bad_link"]).await;
        if status["problems"][0]["text"] == expected { Ok(status) } else { Err(status.to_string()) }
    })
    .await;
    assert!(follow_advice(&cluster, &status, "bad_link").await.contains("net1"));
}

#[tokio::test]
async fn discovery_leaves_out_the_loopback_addresses_of_other_machines() {
    let cluster = Plan::inside(Lab::new(3, 1)).flags(&FAST_RETRY_FLAGS).form_quorate().await;
    cluster.wait_until_ready().await;
    let response = http(cluster.agent("n2").http(), "GET /discovery/members", &[]).await;
    let groups: Vec<Value> = serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
    assert!(groups.len() == 1 && groups[0]["labels"]["__meta_quorate_node"] == "n2", "{response}");
}
