//! Tests on networks that lose, delay, duplicate and reorder frames.

use std::{fs, time::Duration};

use quorate::{
    Session, SessionOptions,
    v1::{Channel, Link},
};
use quorate_tests::{
    FaultScenario, Impairment, Lab, Plan,
    failover::node_number,
    links::{both_directions, every_pair, has_trusted, is_relayed, is_up, wait_for_link},
    wait_for_frames,
};

use super::{DAMPING_FLAGS, FAST_RETRY_FLAGS};

/// Frames between good nodes: about twenty times the silence after which a channel is down.
const LONG_RUN_FRAMES: u64 = 400;
/// About three times that silence.
const SETTLE_FRAMES: u64 = 60;
const ALL: [&str; 4] = ["n1", "n2", "n3", "n4"];
const OTHERS: [&str; 3] = ["n1", "n2", "n3"];

/// n4 loses this share of its sent and received frames, on every network. It leaves the view at most once and then
/// stays out. It rejoins when the networks heal.
async fn check_loss(label: &str, loss_rate: f64) {
    let scenario = FaultScenario::start(4, &DAMPING_FLAGS, &OTHERS).await;
    scenario.lab().impair_everywhere(4, [Impairment::with_loss(loss_rate); 2]);
    wait_for_frames(&scenario.cluster, &OTHERS, LONG_RUN_FRAMES).await;
    scenario.report(&format!("{label}, still"));
    scenario.assert_max_views(&OTHERS, 1);

    scenario.lab().clear_everywhere(4);
    scenario.cluster.agree_all().await;
    scenario.assert_max_views(&OTHERS, 2);
    scenario.end(label, &[]).await;
}

#[tokio::test]
async fn v6_node_with_30_percent_loss_changes_view_at_most_once() {
    check_loss("30 % loss at n4", 0.3).await;
}

#[tokio::test]
async fn v6_node_with_80_percent_loss_leaves_view_once() {
    check_loss("80 % loss at n4", 0.8).await;
}

fn round_trip(channel: &Channel) -> Duration {
    let time = channel.round_trip_time.and_then(|time| time.try_into().ok());
    time.unwrap_or_default()
}

/// Every frame that n4 sends takes 300 to 400 ms: nobody leaves.
#[tokio::test]
async fn v6_delay_with_jitter_keeps_view() {
    let scenario = FaultScenario::start(4, &DAMPING_FLAGS, &ALL).await;
    let (delay, jitter) = (Duration::from_millis(300), Duration::from_millis(100));
    let slow = Impairment { delay, jitter, ..Impairment::default() };
    scenario.lab().impair_everywhere(4, [slow, Impairment::default()]);
    let is_slow = |link: &Link| link.channels.iter().any(|channel| is_up(channel) && round_trip(channel) >= delay);
    wait_for_link(&scenario.cluster, "slow", "n1", "n4", is_slow).await;
    wait_for_frames(&scenario.cluster, &ALL, SETTLE_FRAMES).await;
    scenario.assert_same_view(&ALL).await;

    scenario.lab().clear_everywhere(4);
    every_pair(&scenario.cluster, "fast again", &ALL, |link| !is_slow(link)).await;
    scenario.assert_same_view(&ALL).await;
    scenario.end("300 ms delay with 100 ms jitter at n4", &[]).await;
}

/// Long packets are lost between the leader and another node, as behind a tunnel whose router reports nothing. The
/// third node relays, and large messages get through. Heartbeats are short, so they alone would not reveal the fault.
#[tokio::test]
async fn v6_a_path_that_loses_long_packets_is_bypassed() {
    let (scenario, _session, [leader, remote]) = start_with_mtu_black_hole(&OTHERS).await;
    scenario.assert_same_view(&scenario.names()).await;

    scenario.lab().clear_everywhere(node_number(&remote));
    both_directions(&scenario.cluster, "direct again", [&leader, &remote], |link| has_trusted(link, 2)).await;
    scenario.assert_same_view(&scenario.names()).await;
    scenario.end("long packets lost between two nodes", &[]).await;
}

#[tokio::test]
async fn v6_a_node_comes_back_behind_a_path_that_loses_long_packets() {
    let (mut scenario, _session, [leader, remote]) = start_with_mtu_black_hole(&[]).await;
    scenario.cluster.agent_mut(&remote).sigkill();
    scenario.cluster.agree(&scenario.cluster.others(&remote)).await;
    scenario.cluster.restart_and_agree(&remote).await;
    scenario.cluster.quorum_all().await;
    both_directions(&scenario.cluster, "relayed after a restart", [&leader, &remote], is_relayed).await;

    scenario.lab().clear_everywhere(node_number(&remote));
    both_directions(&scenario.cluster, "direct again", [&leader, &remote], |link| has_trusted(link, 2)).await;
    scenario.end("a restart while long packets are lost", &[&format!("pinned {remote}")]).await;
}

/// Starts three nodes. The leader and another node, whose names are returned, lose long packets between them and use a
/// relay. The session holds more data than fits into a short packet.
async fn start_with_mtu_black_hole(together: &[&str]) -> (FaultScenario, Session, [String; 2]) {
    let scenario =
        FaultScenario::start(3, &[&FAST_RETRY_FLAGS[..], &["--bootstrap-expect=3"]].concat(), together).await;
    scenario.cluster.quorum_all().await;
    let leader = scenario.cluster.primary().await;
    let remote = scenario.cluster.others(&leader)[0].to_owned();
    let small_mtu = Impairment { max_length: Some(1400), ..Impairment::default() }.for_peer(node_number(&leader));
    scenario.lab().impair_everywhere(node_number(&remote), [small_mtu; 2]);
    let options = SessionOptions::new().ttl(Duration::from_secs(60));
    let session = scenario.cluster.agent(&remote).client().open_session(options).await.unwrap();
    for number in 0..20 {
        session.bind(&format!("large/{number}"), vec![b'x'; 30_000]).await.unwrap();
    }
    both_directions(&scenario.cluster, "relayed", [&leader, &remote], is_relayed).await;
    wait_for_frames(&scenario.cluster, &scenario.names(), SETTLE_FRAMES).await;
    both_directions(&scenario.cluster, "still relayed", [&leader, &remote], is_relayed).await;
    (scenario, session, [leader, remote])
}

/// A round trip between any two nodes takes 240 to 280 ms. The cluster gets quorum, and the agents do not log its loss
/// repeatedly.
#[tokio::test]
async fn q5_high_latency_keeps_quorum_and_logs_little() {
    let cluster = Plan::inside(Lab::new(3, 1)).with_quorum().form().await;
    let (delay, jitter) = (Duration::from_millis(60), Duration::from_millis(10));
    let latency = Impairment { delay, jitter, ..Impairment::default() };
    (1..=3).for_each(|node| cluster.lab().impair_everywhere(node, [latency; 2]));
    let names = ["n1", "n2", "n3"];
    every_pair(&cluster, "far", &names, |link| link.channels.iter().any(|channel| round_trip(channel) >= delay * 4))
        .await;
    cluster.quorum_all().await;
    let lines = || cluster.agents().iter().map(|agent| fs::read_to_string(&agent.spec().log).unwrap().lines().count());
    let before: Vec<usize> = lines().collect();
    wait_for_frames(&cluster, &names, LONG_RUN_FRAMES / 2).await;
    cluster.quorum_all().await;
    let new_lines: Vec<usize> = lines().zip(before).map(|(now, before)| now - before).collect();
    // On a busy machine, quorum may be lost a few times.
    assert!(new_lines.iter().all(|count| *count < 30), "lines in the logs: {new_lines:?}");
}

/// n3 receives everything 300 ms late, so a reader that comes from another agent may know a view that n3 does not know
/// yet. No history was dropped, so no event may be repeated, and no stream may restart.
#[tokio::test]
async fn e1_a_cursor_may_be_ahead_of_an_agent() {
    let mut scenario = FaultScenario::start(4, &DAMPING_FLAGS, &OTHERS).await;
    let late = Impairment { delay: Duration::from_millis(300), ..Impairment::default() };
    scenario.lab().impair_everywhere(3, [Impairment::default(), late]);
    wait_for_frames(&scenario.cluster, &ALL, SETTLE_FRAMES).await;
    scenario.assert_same_view(&ALL).await;

    scenario.cluster.agent_mut("n4").sigkill();
    scenario.cluster.agree(&OTHERS).await;
    scenario.cluster.restart_and_agree("n4").await;
    scenario.assert_max_views(&OTHERS, 2);
    scenario.end("a crash with n3 300 ms late", &["pinned n4"]).await;
}

/// Everywhere, a third of all frames is duplicated and a third overtakes others. No node leaves, and a crash is
/// reported as usual.
#[tokio::test]
async fn v6_duplicated_and_reordered_frames_keep_view() {
    let mut scenario = FaultScenario::start(4, &DAMPING_FLAGS, &OTHERS).await;
    let delay = Duration::from_millis(5);
    let impairment = Impairment { delay, jitter: delay, duplicate: 0.33, reorder: 0.33, ..Impairment::default() };
    (1..=4).for_each(|node| scenario.lab().impair_everywhere(node, [impairment; 2]));
    wait_for_frames(&scenario.cluster, &ALL, SETTLE_FRAMES).await;
    scenario.assert_same_view(&ALL).await;

    scenario.cluster.agent_mut("n4").sigkill();
    scenario.cluster.agree(&OTHERS).await;
    scenario.assert_max_views(&OTHERS, 1);
    scenario.cluster.restart_and_agree("n4").await;
    scenario.assert_max_views(&OTHERS, 2);
    // A restarted agent knows no history until it is admitted.
    scenario.end("doubled and reordered frames everywhere", &["pinned n4"]).await;
}
