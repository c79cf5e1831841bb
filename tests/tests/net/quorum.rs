//! Tests of quorum on failing networks: which side has quorum, that the other side reported its loss first, and that no
//! responses contradict each other. A probe polls every agent.

use std::time::{Duration, Instant};

use quorate_tests::{
    Cluster, Impairment, Lab, Plan, Probe,
    failover::node_number,
    links::{both_directions, is_relayed},
    wait_for_frames, wait_until,
};

use super::FAST_RETRY_FLAGS;

/// Frames from each peer: about twice the silence after which a channel is down.
const SETTLE_FRAMES: u64 = 30;

async fn start_probed(plan: Plan) -> (Cluster, Probe) {
    let cluster = plan.with_quorum().flags(&FAST_RETRY_FLAGS).start_with_quorum().await;
    let probe = Probe::start(&cluster);
    (cluster, probe)
}

/// Starts `size` agents, each on one network.
async fn start_nodes(size: usize) -> (Cluster, Probe) {
    start_probed(Plan::inside(Lab::new(size, 1))).await
}

/// Two machines, n1 and n2, and a witness, n3.
async fn start_with_witness() -> (Cluster, Probe) {
    let mut plan = Plan::inside(Lab::new(3, 1));
    plan.specs()[2].flags.extend(["--vote", "witness"].map(str::to_owned));
    start_probed(plan).await
}

/// Checks that the losers report their loss of quorum, and did so before the winners had a new grant. Returns the new
/// epoch.
async fn check_quorum_moves(cluster: &Cluster, probe: &Probe, before: u64, winners: &[&str], losers: &[&str]) -> u64 {
    let cut_at = Instant::now();
    let epoch = cluster.quorum_of(winners).await;
    println!("{winners:?} have epoch {before} -> {epoch} after {:?}; {}", cut_at.elapsed(), probe.check());
    assert!(epoch > before, "Q2");
    for loser in losers {
        assert_eq!(cluster.wait_for_minority(loser).await, winners, "{loser} names the voters that it misses");
    }
    println!("{losers:?} said no {:?} before anybody had the new grant", probe.assert_lost_first(losers, before));
    if winners.len() > 1 {
        wait_for_frames(cluster, winners, SETTLE_FRAMES).await;
    }
    // Check again: no loser has reported quorum since.
    probe.assert_lost_first(losers, before);
    epoch
}

/// Waits, after the networks have healed, until all agents have quorum in one view.
async fn check_healed(cluster: &Cluster, probe: &Probe, before: u64) {
    let started = Instant::now();
    let epoch = cluster.quorum_all().await;
    println!("epoch {before} -> {epoch} {:?} after it healed; {}", started.elapsed(), probe.check());
    assert!(epoch > before, "Q2");
}

/// Five nodes split into a side of two and a side of three. `with_leader` says whether the leader is among the two.
async fn check_two_three_split(with_leader: bool) {
    let (cluster, probe) = start_nodes(5).await;
    let before = cluster.quorum_all().await;
    let leader = cluster.primary().await;
    let mut names = cluster.others(&leader);
    names.insert(if with_leader { 0 } else { names.len() }, &leader);
    let (losers, winners) = names.split_at_mut(2);
    losers.sort_unstable();
    winners.sort_unstable();
    let sides = [&*winners, losers].map(|side| side.iter().map(|name| node_number(name)).collect::<Vec<_>>());
    println!("{leader} leads; {winners:?} against {losers:?}");
    cluster.lab().split(&sides.each_ref().map(Vec::as_slice));
    let epoch = check_quorum_moves(&cluster, &probe, before, winners, losers).await;
    cluster.lab().heal(2);
    check_healed(&cluster, &probe, epoch).await;
}

#[tokio::test]
async fn q3_split_two_three_gives_quorum_to_three() {
    check_two_three_split(false).await;
}

#[tokio::test]
async fn q3_two_with_the_leader_lose_quorum_to_three() {
    check_two_three_split(true).await;
}

#[tokio::test]
async fn q3_isolated_leader_loses_quorum_before_next_grant() {
    let (cluster, probe) = start_nodes(3).await;
    let before = cluster.quorum_all().await;
    let leader = cluster.primary().await;
    cluster.lab().cut_off(node_number(&leader));
    let epoch = check_quorum_moves(&cluster, &probe, before, &cluster.others(&leader), &[&leader]).await;
    cluster.lab().reconnect(node_number(&leader));
    check_healed(&cluster, &probe, epoch).await;
}

/// None of three sides has a majority: no agent reports quorum until the sides rejoin.
#[tokio::test]
async fn q1_three_sides_have_no_quorum() {
    let (cluster, probe) = start_nodes(5).await;
    let before = cluster.quorum_all().await;
    cluster.lab().split(&[&[1, 4], &[2, 5], &[3]]);
    for (side, missing) in
        [(["n1", "n4"].as_slice(), ["n2", "n3", "n5"].as_slice()), (&["n2", "n5"], &["n1", "n3", "n4"])]
    {
        cluster.agree(side).await;
        for name in side {
            assert_eq!(cluster.wait_for_minority(name).await, missing);
        }
    }
    cluster.agree(&["n3"]).await;
    assert_eq!(cluster.wait_for_minority("n3").await, ["n1", "n2", "n4", "n5"]);
    let granted_before = probe.check().yes_count;
    wait_for_frames(&cluster, &["n1", "n4"], SETTLE_FRAMES).await;
    let summary = probe.check();
    println!("three sides: {summary}");
    assert_eq!(summary.yes_count, granted_before, "somebody said yes in a minority");
    cluster.lab().heal(3);
    check_healed(&cluster, &probe, before).await;
}

/// In a cluster of two machines and a witness, one node is cut off. The other two have quorum, and the witness does not
/// lead.
async fn check_isolation_with_witness(isolated: &str) {
    let (cluster, probe) = start_with_witness().await;
    let before = cluster.quorum_all().await;
    let rest = cluster.others(isolated);
    cluster.lab().cut_off(node_number(isolated));
    let epoch = check_quorum_moves(&cluster, &probe, before, &rest, &[isolated]).await;
    cluster.wait_for_new_primary(rest[0], "n3").await;
    cluster.lab().reconnect(node_number(isolated));
    check_healed(&cluster, &probe, epoch).await;
}

#[tokio::test]
async fn q3_a_leader_is_cut_off_from_another_machine_and_the_witness() {
    check_isolation_with_witness("n1").await;
}

#[tokio::test]
async fn q3_a_machine_is_cut_off_from_the_leader_and_the_witness() {
    check_isolation_with_witness("n2").await;
}

#[tokio::test]
async fn q3_a_witness_is_cut_off_from_both_machines() {
    check_isolation_with_witness("n3").await;
}

/// The cable between two machines is cut, and both reach the witness: they stay together, and nothing is lost.
#[tokio::test]
async fn cut_between_two_machines_with_witness_keeps_quorum() {
    let (cluster, probe) = start_with_witness().await;
    let epoch = cluster.quorum_all().await;
    probe.check();
    cluster.lab().block_everywhere([1, 2]);
    both_directions(&cluster, "relayed", ["n1", "n2"], is_relayed).await;
    wait_for_frames(&cluster, &["n1", "n2", "n3"], SETTLE_FRAMES).await;
    let summary = probe.check();
    assert_eq!(cluster.quorum_all().await, epoch, "{summary}");
    println!("n1 and n2 apart, both with the witness: {summary}");
}

/// Everywhere, a tenth of all frames is lost and the others are delayed. The leader is killed meanwhile. No responses
/// may contradict each other.
#[tokio::test]
async fn q1_responses_agree_on_lossy_networks() {
    let (mut cluster, probe) = start_nodes(5).await;
    let before = cluster.quorum_all().await;
    let impairment = Impairment {
        loss: 0.1,
        delay: Duration::from_millis(5),
        jitter: Duration::from_millis(20),
        ..Impairment::default()
    };
    (1..=5).for_each(|node| cluster.lab().impair_everywhere(node, [impairment; 2]));
    wait_for_frames(&cluster, &["n1", "n2", "n3", "n4", "n5"], SETTLE_FRAMES).await;
    println!("bad networks: {}", probe.check());
    let leader = cluster.primary().await;
    cluster.agent_mut(&leader).sigkill();
    let rest = cluster.others(&leader);
    wait_until("somebody to have a new grant", async || {
        let quorum = cluster.quorum(rest[0]).await;
        quorum.granted && quorum.epoch > before && quorum.holder != leader
    })
    .await;
    wait_for_frames(&cluster, &rest, SETTLE_FRAMES).await;
    println!("{leader} killed on bad networks: {}", probe.check());
    cluster.agent_mut(&leader).restart();
    (1..=5).for_each(|node| cluster.lab().clear_everywhere(node));
    check_healed(&cluster, &probe, before).await;
}
