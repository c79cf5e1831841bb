//! Tests of safe operations (Q6): machines are replaced and removed as fast as an operator types, and quorum stays. An
//! operation that would end quorum is announced first, and runs only when exactly that loss was confirmed.

use std::fs;

use quorate_tests::{Agent, Cluster, MAX_WAIT, Plan, Probe, services::LONG_TIMEOUTS, wait_for, wait_until};

/// Whether quorum is kept, according to `explain` at this agent.
async fn keeps_quorum(cluster: &Cluster, endpoint: &str, flag: &str, node: &str) -> bool {
    cluster.cli(&[endpoint]).json(&["explain", flag, node]).await["kept"].as_bool().unwrap()
}

/// Returns the ids of the voters, according to this agent.
async fn voters(cluster: &Cluster, endpoint: &str) -> Vec<String> {
    let client = cluster.agent(endpoint).client();
    let response = wait_for(format!("{endpoint} to name the voters"), MAX_WAIT, async || client.voters().await).await;
    response.voters.into_iter().map(|voter| voter.node_id).collect()
}

/// Leaves by command, as operators do.
async fn leave(cluster: &mut Cluster, name: &str) {
    let output = cluster.cli(&[name]).json(&["leave", "--yes"]).await;
    assert_eq!(output["confirmed"], true, "{name}: {output}");
    assert!(cluster.agent_mut(name).exit().await.success());
}

/// The new machines are there already, and the old ones leave at once, one after the other.
#[tokio::test]
async fn q6_old_machines_leave_after_new_ones_have_joined() {
    let mut cluster = Plan::new(6).flags(&LONG_TIMEOUTS).flags(&["--bootstrap-expect", "3"]).start_with_quorum().await;
    let probe = Probe::start(&cluster);
    for (name, endpoint) in [("n1", "n6"), ("n2", "n5"), ("n3", "n4")] {
        assert!(keeps_quorum(&cluster, endpoint, "--leave", name).await, "{name} may leave");
        leave(&mut cluster, name).await;
    }
    cluster.quorum_of(&["n4", "n5", "n6"]).await;
    probe.assert_no_gap(&["n4", "n5", "n6"]);
}

/// Each machine leaves first, and then its replacement joins.
#[tokio::test]
async fn q6_old_machines_leave_before_new_ones_join() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let mut new: Vec<Agent> = Vec::new();
    for (old, name) in [("n1", "m1"), ("n2", "m2"), ("n3", "m3")] {
        leave(&mut cluster, old).await;
        // Add the new machines as seeds, because all original machines leave in the end.
        let seeds: Vec<String> = new.iter().map(|agent| agent.spec().peers[0].1.clone()).collect();
        new.push(cluster.add(name, |spec| spec.seeds.extend(seeds)));
        let joined = new.last().unwrap();
        joined.wait_for_view("the new machine to be in the view", |view| view.members.len() == 3).await;
    }
    for agent in &new {
        let has_quorum = async || agent.client().quorum().await.is_ok_and(|response| response.quorum.unwrap().granted);
        wait_until("quorum", has_quorum).await;
    }
}

/// Machines get an empty disk and keep their name, each as soon as the previous machine votes again.
#[tokio::test]
async fn q6_machines_are_reimaged_in_sequence() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    for (name, other) in [("n3", "n1"), ("n2", "n1"), ("n1", "n2")] {
        let before = voters(&cluster, other).await;
        cluster.agent_mut(name).sigkill();
        fs::remove_dir_all(&cluster.agent(name).spec().data).unwrap();
        cluster.agent_mut(name).restart();
        wait_until("the new one to vote", async || {
            let current = voters(&cluster, other).await;
            current.len() == 3 && current.iter().filter(|id| !before.contains(id)).count() == 1
        })
        .await;
    }
    cluster.quorum_all().await;
}

/// A cluster of five shrinks to one. Before the nodes that stay would lose quorum, `--yes` is not enough.
#[tokio::test]
async fn q6_shrinking_cluster_needs_confirmation_to_end_quorum() {
    let mut cluster = Plan::new(5).flags(&LONG_TIMEOUTS).form_quorate().await;
    for name in ["n5", "n4", "n3"] {
        assert!(keeps_quorum(&cluster, "n1", "--leave", name).await, "{name} may leave");
        leave(&mut cluster, name).await;
        assert!(cluster.quorum("n1").await.granted && cluster.quorum("n2").await.granted, "without {name}");
    }
    assert!(!keeps_quorum(&cluster, "n1", "--leave", "n2").await);
    for args in [&["leave", "--yes"][..], &["evict", "n1", "--reason", "test", "--yes"]] {
        let output = cluster.cli(&["n2"]).run(args).await;
        assert_eq!(output.code, 5, "{output:?}");
        assert!(output.stderr.contains("lose quorum") && output.stderr.contains("--end-quorum"), "{output:?}");
    }
    let epoch = cluster.quorum_of(&["n1", "n2"]).await;
    // An evicted node no longer votes, so the second to last node may leave.
    cluster.cli(&["n1"]).json(&["evict", "n3", "--reason", "gone", "--yes"]).await;
    wait_until("the others to vote alone", async || !cluster.voters("n1").await.contains(&"n3".to_owned())).await;
    assert!(keeps_quorum(&cluster, "n1", "--leave", "n2").await);
    leave(&mut cluster, "n2").await;
    assert!(cluster.quorum_of(&["n1"]).await > epoch);
    // No node remains that could lose quorum.
    leave(&mut cluster, "n1").await;
}

#[tokio::test]
async fn q6_leave_with_end_quorum_ends_quorum() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    leave(&mut cluster, "n3").await;
    cluster.quorum_of(&["n1", "n2"]).await;
    cluster.cli(&["n2"]).json(&["leave", "--yes", "--end-quorum"]).await;
    assert!(cluster.agent_mut("n2").exit().await.success());
    cluster.wait_for_minority("n1").await;
}
