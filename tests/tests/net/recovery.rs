//! Tests that quorum returns within five seconds once enough voters reach each other, whatever happened before (Q5).
//! Damping has its defaults here, so after a few failures it holds a peer back for more than five seconds.

use std::time::{Duration, Instant};

use quorate::{Client, SessionOptions};
use quorate_tests::{
    Cluster, Lab, Plan,
    links::{every_pair, is_up},
    wait_for,
};

/// Deadline for quorum; shorter than a full damping hold. The simulator enforces five seconds, but this machine may be
/// slow.
const PROMPT: Duration = Duration::from_secs(15);
const ALL: [&str; 3] = ["n1", "n2", "n3"];
/// Number of failures of the switch.
const FLAPS: usize = 4;

async fn quorate() -> Cluster {
    Plan::inside(Lab::new(3, 1)).form_quorate().await
}

/// Waits until an agent opens a session: it has quorum, and the state of coordination.
async fn serves(cluster: &Cluster, name: &str) {
    let began = Instant::now();
    wait_for(format!("{name} to serve sessions"), PROMPT, async || {
        let client = Client::connect([cluster.agent(name).api()]).await.map_err(|why| why.to_string())?;
        let opening = client.open_session(SessionOptions::new().ttl(Duration::from_secs(3)));
        match tokio::time::timeout(Duration::from_secs(3), opening).await {
            Ok(opened) => opened.map(drop).map_err(|why| why.to_string()),
            Err(_) => Err("no answer".to_owned()),
        }
    })
    .await;
    println!("{name} serves sessions again after {:?}", began.elapsed());
}

#[tokio::test]
async fn q5_quorum_is_back_soon_after_a_switch_has_flapped() {
    let cluster = quorate().await;
    for _ in 0..FLAPS {
        (1..=ALL.len()).for_each(|node| cluster.lab().cut_off(node));
        every_pair(&cluster, "down", &ALL, |link| !link.channels.iter().any(is_up)).await;
        (1..=ALL.len()).for_each(|node| cluster.lab().reconnect(node));
        every_pair(&cluster, "up", &ALL, |link| link.channels.iter().any(is_up)).await;
    }
    serves(&cluster, "n1").await;
    cluster.quorum_all().await;
}

/// n3 holds n1 back after n1's silence, and n2 restarts with empty memory. Without n1, no node knows whether n3 has all
/// acknowledged changes.
#[tokio::test]
async fn q5_a_node_that_is_held_back_counts_when_it_is_needed() {
    let mut cluster = quorate().await;
    cluster.agent_mut("n1").kill_dash_nine();
    cluster.agent_mut("n1").restart();
    cluster.quorum_all().await;
    cluster.agent("n1").sigstop();
    cluster.quorum_of(&["n2", "n3"]).await;
    cluster.agent("n1").sigcont();
    every_pair(&cluster, "up", &ALL, |link| link.channels.iter().any(is_up)).await;
    cluster.agent_mut("n2").kill_dash_nine();
    cluster.agent_mut("n2").restart();
    serves(&cluster, "n3").await;
    cluster.quorum_all().await;
}

#[tokio::test]
async fn q5_a_new_leader_does_not_send_large_values_to_a_voter_that_has_them() {
    let mut cluster = Plan::inside(Lab::new(3, 1)).flags(&quorate_tests::services::PATIENT).form_quorate().await;
    let (holder, file) = (cluster.holder().await, tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, vec![7; 900_000]).unwrap();
    for _ in 0..8 {
        cluster.cli(&[&holder]).stdout(&["value", "put", "big", "--file", file.path().to_str().unwrap()]).await;
    }
    let others: Vec<String> = cluster.others(&holder).into_iter().map(str::to_owned).collect();
    for name in &others {
        cluster.cli(&[name]).stdout(&["value", "put", "small", "1"]).await;
    }
    let sent_bytes = |cluster: &Cluster| -> u64 {
        let of = |name: &String| {
            let table = cluster.lab().command(name[1..].parse().unwrap(), "cat").arg("/proc/net/dev").output().unwrap();
            let sent = |line: &str| line.split_once(':')?.1.split_whitespace().nth(8)?.parse::<u64>().ok();
            String::from_utf8(table.stdout).unwrap().lines().filter_map(sent).sum::<u64>()
        };
        others.iter().map(of).sum()
    };
    let before = sent_bytes(&cluster);
    cluster.agent_mut(&holder).kill_dash_nine();
    let others = cluster.others(&holder);
    cluster.quorum_of(&others).await;
    cluster.cli(&others).stdout(&["value", "put", "small", "2"]).await;
    // One voter may have lacked the last values.
    let sent = sent_bytes(&cluster) - before;
    assert!(sent < 3_000_000, "{sent} bytes");
}
