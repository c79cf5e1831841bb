//! Tests on networks that lose, delay, duplicate and reorder frames.

use std::{fs, time::Duration};

use quorate::{
    Session, SessionOptions,
    v1::{Channel, Link},
};
use quorate_tests::{
    Lab, Plan, Trial, Weather, exchange,
    failover::number,
    links::{both_ways, every_pair, has_trusted, is_relayed, is_up, link},
};

use super::{CALM, QUICK};

/// Frames between good nodes: about twenty times the silence after which a channel is down.
const LONG: u64 = 400;
/// About three times that silence.
const A_WHILE: u64 = 60;
const ALL: [&str; 4] = ["n1", "n2", "n3", "n4"];
const OTHERS: [&str; 3] = ["n1", "n2", "n3"];

/// n4 loses this share of its sent and received frames, on every network. It leaves the view at most once and then
/// stays out. It rejoins when the networks heal.
async fn loss(what: &str, share: f64) {
    let trial = Trial::of(4, &CALM, &OTHERS).await;
    trial.lab().spoil_everywhere(4, [Weather::losing(share); 2]);
    exchange(&trial.cluster, &OTHERS, LONG).await;
    trial.report(&format!("{what}, still"));
    trial.installed_at_most(&OTHERS, 1);

    trial.lab().clear_everywhere(4);
    trial.cluster.agree_all().await;
    trial.installed_at_most(&OTHERS, 2);
    trial.end(what, &[]).await;
}

#[tokio::test]
async fn v6_a_node_that_loses_30_percent_changes_the_view_once_at_most() {
    loss("30 % loss at n4", 0.3).await;
}

#[tokio::test]
async fn v6_a_node_that_loses_80_percent_is_out_once() {
    loss("80 % loss at n4", 0.8).await;
}

fn round_trip(channel: &Channel) -> Duration {
    let time = channel.round_trip_time.and_then(|time| time.try_into().ok());
    time.unwrap_or_default()
}

/// Every frame that n4 sends takes 300 to 400 ms: nobody leaves.
#[tokio::test]
async fn v6_delay_with_jitter_is_no_view_change() {
    let trial = Trial::of(4, &CALM, &ALL).await;
    let (delay, jitter) = (Duration::from_millis(300), Duration::from_millis(100));
    let slow = Weather { delay, jitter, ..Weather::default() };
    trial.lab().spoil_everywhere(4, [slow, Weather::default()]);
    let is_slow = |link: &Link| link.channels.iter().any(|channel| is_up(channel) && round_trip(channel) >= delay);
    link(&trial.cluster, "slow", "n1", "n4", is_slow).await;
    exchange(&trial.cluster, &ALL, A_WHILE).await;
    trial.nothing_changed(&ALL).await;

    trial.lab().clear_everywhere(4);
    every_pair(&trial.cluster, "fast again", &ALL, |link| !is_slow(link)).await;
    trial.nothing_changed(&ALL).await;
    trial.end("300 ms delay with 100 ms jitter at n4", &[]).await;
}

/// Long packets are lost between the leader and another node, as behind a tunnel whose router reports nothing. The
/// third node relays, and large messages get through. Heartbeats are short, so they alone would not reveal the fault.
#[tokio::test]
async fn v6_a_path_that_loses_long_packets_is_bypassed() {
    let (trial, _session, [leader, far]) = without_long_packets(&OTHERS).await;
    trial.nothing_changed(&trial.names()).await;

    trial.lab().clear_everywhere(number(&far));
    both_ways(&trial.cluster, "direct again", [&leader, &far], |link| has_trusted(link, 2)).await;
    trial.nothing_changed(&trial.names()).await;
    trial.end("long packets lost between two nodes", &[]).await;
}

#[tokio::test]
async fn v6_a_node_comes_back_behind_a_path_that_loses_long_packets() {
    let (mut trial, _session, [leader, far]) = without_long_packets(&[]).await;
    trial.cluster.agent_mut(&far).kill_dash_nine();
    trial.cluster.agree(&trial.cluster.others(&far)).await;
    trial.cluster.restart_and_agree(&far).await;
    trial.cluster.quorum_all().await;
    both_ways(&trial.cluster, "relayed after a restart", [&leader, &far], is_relayed).await;

    trial.lab().clear_everywhere(number(&far));
    both_ways(&trial.cluster, "direct again", [&leader, &far], |link| has_trusted(link, 2)).await;
    trial.end("a restart while long packets are lost", &[&format!("pinned {far}")]).await;
}

/// Starts three nodes. The leader and another node, whose names are returned, lose long packets between them and use a
/// relay. The session holds more data than fits into a short packet.
async fn without_long_packets(together: &[&str]) -> (Trial, Session, [String; 2]) {
    let trial = Trial::of(3, &[&QUICK[..], &["--bootstrap-expect=3"]].concat(), together).await;
    trial.cluster.quorum_all().await;
    let leader = trial.cluster.holder().await;
    let far = trial.cluster.others(&leader)[0].to_owned();
    let short = Weather { longest: Some(1400), ..Weather::default() }.for_peer(number(&leader));
    trial.lab().spoil_everywhere(number(&far), [short; 2]);
    let options = SessionOptions::new().ttl(Duration::from_secs(60));
    let session = trial.cluster.agent(&far).client().open_session(options).await.unwrap();
    for number in 0..20 {
        session.bind(&format!("large/{number}"), vec![b'x'; 30_000]).await.unwrap();
    }
    both_ways(&trial.cluster, "relayed", [&leader, &far], is_relayed).await;
    exchange(&trial.cluster, &trial.names(), A_WHILE).await;
    both_ways(&trial.cluster, "still relayed", [&leader, &far], is_relayed).await;
    (trial, session, [leader, far])
}

/// A round trip between any two nodes takes 240 to 280 ms. The cluster gets quorum, and the agents do not log its loss
/// repeatedly.
#[tokio::test]
async fn q5_distant_nodes_have_quorum_and_little_to_log() {
    let cluster = Plan::inside(Lab::new(3, 1)).quorate().form().await;
    let (delay, jitter) = (Duration::from_millis(60), Duration::from_millis(10));
    let far = Weather { delay, jitter, ..Weather::default() };
    (1..=3).for_each(|node| cluster.lab().spoil_everywhere(node, [far; 2]));
    let names = ["n1", "n2", "n3"];
    every_pair(&cluster, "far", &names, |link| link.channels.iter().any(|channel| round_trip(channel) >= delay * 4))
        .await;
    cluster.quorum_all().await;
    let lines = || cluster.agents().iter().map(|agent| fs::read_to_string(&agent.spec().log).unwrap().lines().count());
    let before: Vec<usize> = lines().collect();
    exchange(&cluster, &names, LONG / 2).await;
    cluster.quorum_all().await;
    let written: Vec<usize> = lines().zip(before).map(|(now, before)| now - before).collect();
    // On a busy machine, quorum may be lost a few times.
    assert!(written.iter().all(|count| *count < 30), "lines in the logs: {written:?}");
}

/// n3 receives everything 300 ms late, so a reader that comes from another agent may know a view that n3 does not know
/// yet. No history was dropped, so no event may be repeated, and no stream may restart.
#[tokio::test]
async fn e1_a_cursor_may_be_ahead_of_an_agent() {
    let mut trial = Trial::of(4, &CALM, &OTHERS).await;
    let late = Weather { delay: Duration::from_millis(300), ..Weather::default() };
    trial.lab().spoil_everywhere(3, [Weather::default(), late]);
    exchange(&trial.cluster, &ALL, A_WHILE).await;
    trial.nothing_changed(&ALL).await;

    trial.cluster.agent_mut("n4").kill_dash_nine();
    trial.cluster.agree(&OTHERS).await;
    trial.cluster.restart_and_agree("n4").await;
    trial.installed_at_most(&OTHERS, 2);
    trial.end("a crash with n3 300 ms late", &["pinned n4"]).await;
}

/// Everywhere, a third of all frames is duplicated and a third overtakes others. No node leaves, and a crash is
/// reported as usual.
#[tokio::test]
async fn v6_doubled_and_reordered_frames_are_no_view_change() {
    let mut trial = Trial::of(4, &CALM, &OTHERS).await;
    let delay = Duration::from_millis(5);
    let weather = Weather { delay, jitter: delay, duplicate: 0.33, overtake: 0.33, ..Weather::default() };
    (1..=4).for_each(|node| trial.lab().spoil_everywhere(node, [weather; 2]));
    exchange(&trial.cluster, &ALL, A_WHILE).await;
    trial.nothing_changed(&ALL).await;

    trial.cluster.agent_mut("n4").kill_dash_nine();
    trial.cluster.agree(&OTHERS).await;
    trial.installed_at_most(&OTHERS, 1);
    trial.cluster.restart_and_agree("n4").await;
    trial.installed_at_most(&OTHERS, 2);
    // A restarted agent knows no history until it is admitted.
    trial.end("doubled and reordered frames everywhere", &["pinned n4"]).await;
}
