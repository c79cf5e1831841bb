//! Tests of quorum while real agents are killed, stopped and started: when quorum is lost, which agents report the
//! loss, and that no two agents ever contradict each other.

use std::time::{Duration, Instant};

use quorate::v1::{self, QuorumReason};
use quorate_tests::{Cluster, MAX_WAIT, Plan, Probe, seeded, services::LONG_TIMEOUTS, wait_for, wait_until};

async fn start_cluster(size: usize) -> Cluster {
    Plan::new(size).flags(&["--damping-min", "1s"]).form_quorate().await
}

/// Kills an agent, waits until the others have quorum without it, restarts it, and waits until all have quorum.
async fn kill_and_restart(cluster: &mut Cluster, name: &str, probe: &Probe) {
    let before = cluster.quorum_all().await;
    probe.check();
    let killed_at = Instant::now();
    cluster.agent_mut(name).sigkill();
    let epoch_without = cluster.quorum_of(&cluster.others(name)).await;
    println!("kill -9 {name}: epoch {before} -> {epoch_without} after {:?}; {}", killed_at.elapsed(), probe.check());
    assert!(epoch_without > before, "Q2");
    cluster.agent_mut(name).restart();
    let epoch_with = cluster.quorum_all().await;
    assert!(epoch_with > epoch_without, "Q2");
    probe.check();
}

#[tokio::test]
async fn q2_epoch_rises_when_any_of_three_is_killed_and_returns() {
    let mut cluster = start_cluster(3).await;
    let probe = Probe::start(&cluster);
    let leader = cluster.primary().await;
    let other = cluster.others(&leader)[0].to_owned();
    kill_and_restart(&mut cluster, &other, &probe).await;
    let leader = cluster.primary().await;
    kill_and_restart(&mut cluster, &leader, &probe).await;
}

#[tokio::test]
async fn a_majority_is_lost_and_comes_back() {
    let mut cluster = start_cluster(3).await;
    let probe = Probe::start(&cluster);
    let before = cluster.quorum_all().await;
    cluster.agent_mut("n2").sigkill();
    cluster.agent_mut("n3").sigkill();
    assert_eq!(cluster.wait_for_minority("n1").await, ["n2", "n3"]);
    let output = cluster.cli(&["n1"]).run(&["quorum"]).await;
    assert_eq!(output.code, 7, "{output:?}");
    assert!(output.stdout.contains("too few voters"), "{output:?}");

    cluster.agent_mut("n2").restart();
    let epoch_after = cluster.quorum_of(&["n1", "n2"]).await;
    assert!(epoch_after > before, "Q2: {epoch_after} after {before}");
    cluster.cli(&["n1"]).wait_for_success(&["quorum", "-o", "json"]).await;
    println!("{}", probe.check());
}

#[tokio::test]
async fn q2_epochs_rise_after_all_agents_are_killed() {
    let mut cluster = start_cluster(3).await;
    let probe = Probe::start(&cluster);
    let mut last = cluster.quorum_all().await;
    let uid = cluster.quorum("n1").await.cluster_uid;
    for _ in 0..3 {
        cluster.kill(&["n1", "n2", "n3"]);
        cluster.restart(&["n3", "n1", "n2"]);
        let epoch = cluster.quorum_all().await;
        assert!(epoch > last, "Q2: {epoch} after {last}");
        assert_eq!(cluster.quorum("n2").await.cluster_uid, uid, "it is the same cluster");
        last = epoch;
    }
    println!("{}", probe.check());
}

#[tokio::test]
async fn q1_leader_paused_past_its_lease_does_not_report_old_grant() {
    let cluster = start_cluster(3).await;
    let probe = Probe::start(&cluster);
    let before = cluster.quorum_all().await;
    let leader = cluster.primary().await;
    cluster.agent(&leader).sigstop();
    let stopped_at = Instant::now();
    let epoch_without = cluster.quorum_of(&cluster.others(&leader)).await;
    println!("SIGSTOP {leader}: epoch {before} -> {epoch_without} after {:?}; {}", stopped_at.elapsed(), probe.check());
    // Requests to the frozen agent wait in its sockets, and are answered as soon as it resumes.
    cluster.agent(&leader).sigcont();
    let response = cluster.agent(&leader).client().quorum().await.unwrap().quorum.unwrap();
    assert!(!response.granted || response.epoch > before, "Q1: {response:?}");
    let epoch_with = cluster.quorum_all().await;
    assert!(epoch_with > epoch_without, "Q2");
    println!("SIGCONT: {}", probe.check());
}

#[tokio::test]
async fn a_leader_that_leaves_hands_over_first() {
    let mut cluster = start_cluster(3).await;
    let probe = Probe::start(&cluster);
    let before = cluster.quorum_all().await;
    let leader = cluster.primary().await;
    probe.check();
    cluster.stop(&[&leader]).await;
    let epoch = cluster.quorum_of(&cluster.others(&leader)).await;
    assert!(epoch > before, "Q2");
    println!("SIGTERM {leader}: {}", probe.check());
}

#[tokio::test]
async fn cluster_forms_only_with_expected_nodes() {
    let mut cluster = Plan::new(3).with_quorum().start_without(&["n3"]);
    cluster.agree(&["n1", "n2"]).await;
    let quorum = cluster.quorum("n1").await;
    assert_eq!(quorum.reason(), QuorumReason::NotFormed, "{quorum:?}");
    assert!(quorum.cluster_uid.is_empty() && quorum.text.contains('3'), "{quorum:?}");
    cluster.agent_mut("n3").restart();
    assert!(cluster.quorum_all().await > 0);
    assert_eq!(cluster.wait_for_voters("n2", 3).await, ["n1", "n2", "n3"]);
    assert_eq!(cluster.agent("n2").client().voters().await.unwrap().mode(), v1::VoterMode::Auto);
}

#[tokio::test]
async fn two_clusters_of_one_name_never_merge() {
    let mut first = start_cluster(1).await;
    // A second cluster with the same name forms separately, and finds the first cluster later.
    let seed = first.agents()[0].spec().peers[0].1.clone();
    let mut other = first.add("m1", |spec| spec.seeds.clear());
    wait_until("the other one to have quorum", async || quorum_at(&other).await.granted).await;
    let uids = [first.quorum("n1").await.cluster_uid, quorum_at(&other).await.cluster_uid];
    assert!(uids[0] != uids[1] && uids.iter().all(|uid| !uid.is_empty()), "{uids:?}");
    other.sigkill();
    other.add_seed(&seed);
    other.restart();
    other.wait_for_log(&["refused", "formed separately", &uids[0]]).await;
    wait_until("it to have quorum of its own again", async || quorum_at(&other).await.granted).await;
    assert_eq!(quorum_at(&other).await.cluster_uid, uids[1]);
    assert_eq!(first.agree_all().await.members.len(), 1);
}

#[tokio::test]
async fn voters_change_without_loss_of_quorum() {
    let cluster = Plan::new(5).flags(&LONG_TIMEOUTS).form_quorate().await;
    let probe = Probe::start(&cluster);
    assert_eq!(cluster.wait_for_voters("n4", 5).await, ["n1", "n2", "n3", "n4", "n5"]);
    // Any agent accepts the command, even one that does not lead and will not vote.
    let output = cluster.cli(&["n5"]).run(&["voters", "pin", "n1", "n2", "n3"]).await;
    assert_eq!(output.code, 0, "{output:?}");
    wait_until("three to vote", async || cluster.voters("n4").await == ["n1", "n2", "n3"]).await;
    let forecast = cluster.cli(&["n4"]).stdout(&["explain", "--fail", "n1,n2"]).await;
    assert!(forecast.contains("would be lost") && forecast.contains("n4, n5 could vote"), "{forecast}");
    let forecast = cluster.cli(&["n4"]).stdout(&["explain", "--fail", "n4,n5"]).await;
    assert!(forecast.contains("would be kept"), "{forecast}");
    let output = cluster.cli(&["n1"]).run(&["voters", "pin", "n9"]).await;
    assert_eq!((output.code, output.stderr.contains("n9")), (4, true), "{output:?}");
    let listed = cluster.cli(&["n5"]).stdout(&["voters", "auto", "--most", "3"]).await;
    assert!(listed.contains("auto, at most 3"), "{listed}");
    let output = cluster.cli(&["n1"]).run(&["voters", "auto", "--most", "4"]).await;
    assert_eq!((output.code, output.stderr.contains("1, 3, 5 and 7")), (2, true), "{output:?}");
    cluster.cli(&["n5"]).stdout(&["voters", "auto"]).await;
    wait_until("five to vote", async || cluster.voters("n4").await.len() == 5).await;
    cluster.quorum_all().await;
    println!("{}", probe.check());
}

#[tokio::test]
async fn a_voter_that_does_not_come_back_is_replaced() {
    let mut cluster = Plan::new(4).flags(&["--bootstrap-expect", "3", "--voter-grace", "1s"]).start_with_quorum().await;
    let lost_voter = cluster.wait_for_voters("n1", 3).await.into_iter().find(|name| name != "n1").unwrap();
    cluster.agent_mut(&lost_voter).sigkill();
    wait_until("another to vote in its place", async || {
        let voters = cluster.voters("n1").await;
        voters.len() == 3 && !voters.contains(&lost_voter)
    })
    .await;
    cluster.agent_mut(&lost_voter).restart();
    cluster.quorum_all().await;
}

async fn quorum_at(agent: &quorate_tests::Agent) -> v1::Quorum {
    wait_for("an answer", MAX_WAIT, async || agent.client().quorum().await.map(|response| response.quorum.unwrap()))
        .await
}

/// Random kills, stops and starts under the probe. `QUORATE_TEST_SECONDS` says for how long.
#[tokio::test]
async fn q1_grants_never_overlap_under_random_faults() {
    let (_, mut rng) = seeded("random faults under the probe");
    let seconds = std::env::var("QUORATE_TEST_SECONDS").map_or(20, |text| text.parse().unwrap());
    let mut cluster = start_cluster(5).await;
    let probe = Probe::start(&cluster);
    let end = Instant::now() + Duration::from_secs(seconds);
    let mut faults = 0;
    while Instant::now() < end {
        let name = format!("n{}", rng.usize(1..=5));
        faults += 1;
        let running = cluster.agent(&name).is_running();
        match rng.u32(0..10) {
            0..4 if running => cluster.agent_mut(&name).sigkill(),
            4..7 if running => {
                let span = Duration::from_millis(rng.u64(100..2500));
                cluster.agent(&name).sigstop();
                tokio::time::sleep(span).await;
                cluster.agent(&name).sigcont();
            }
            _ if !running => cluster.agent_mut(&name).restart(),
            _ => {}
        }
        tokio::time::sleep(Duration::from_millis(rng.u64(0..1500))).await;
        probe.check();
    }
    for number in 1..=5 {
        let agent = cluster.agent_mut(&format!("n{number}"));
        if !agent.is_running() {
            agent.restart();
        }
    }
    cluster.quorum_all().await;
    let summary = probe.check();
    // Query the epoch after the probe's last checked response.
    let epoch = cluster.quorum_all().await;
    println!("{faults} faults, epoch {epoch} at last; {summary}");
    assert!(summary.epochs.last().is_some_and(|last| *last <= epoch));
}
