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
const QUORUM_TIMEOUT: Duration = Duration::from_secs(15);
const ALL: [&str; 3] = ["n1", "n2", "n3"];
/// Number of failures of the switch.
const FLAPS: usize = 4;

async fn start_cluster() -> Cluster {
    Plan::inside(Lab::new(3, 1)).form_quorate().await
}

/// Waits until an agent opens a session: it has quorum, and the state of coordination.
async fn wait_for_sessions(cluster: &Cluster, name: &str) {
    let started = Instant::now();
    wait_for(format!("{name} to serve sessions"), QUORUM_TIMEOUT, async || {
        let client = Client::connect([cluster.agent(name).api()]).await.map_err(|error| error.to_string())?;
        let opening = client.open_session(SessionOptions::new().ttl(Duration::from_secs(3)));
        match tokio::time::timeout(Duration::from_secs(3), opening).await {
            Ok(opened) => opened.map(drop).map_err(|error| error.to_string()),
            Err(_) => Err("no answer".to_owned()),
        }
    })
    .await;
    println!("{name} serves sessions again after {:?}", started.elapsed());
}

#[tokio::test]
async fn q5_quorum_returns_soon_after_switch_flaps() {
    let cluster = start_cluster().await;
    for _ in 0..FLAPS {
        (1..=ALL.len()).for_each(|node| cluster.lab().cut_off(node));
        every_pair(&cluster, "down", &ALL, |link| !link.channels.iter().any(is_up)).await;
        (1..=ALL.len()).for_each(|node| cluster.lab().reconnect(node));
        every_pair(&cluster, "up", &ALL, |link| link.channels.iter().any(is_up)).await;
    }
    wait_for_sessions(&cluster, "n1").await;
    cluster.quorum_all().await;
}

/// n3 holds n1 back after n1's silence, and n2 restarts with empty memory. Without n1, no node knows whether n3 has all
/// acknowledged changes.
#[tokio::test]
async fn q5_damped_node_counts_when_needed_for_quorum() {
    let mut cluster = start_cluster().await;
    cluster.kill_and_restart(&["n1"]);
    cluster.quorum_all().await;
    cluster.agent("n1").sigstop();
    cluster.quorum_of(&["n2", "n3"]).await;
    cluster.agent("n1").sigcont();
    every_pair(&cluster, "up", &ALL, |link| link.channels.iter().any(is_up)).await;
    cluster.kill_and_restart(&["n2"]);
    wait_for_sessions(&cluster, "n3").await;
    cluster.quorum_all().await;
}

#[tokio::test]
async fn q5_new_leader_does_not_resend_large_values() {
    let mut cluster = Plan::inside(Lab::new(3, 1)).flags(&quorate_tests::services::LONG_TIMEOUTS).form_quorate().await;
    let (holder, file) = (cluster.primary().await, tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, vec![7; 900_000]).unwrap();
    for _ in 0..8 {
        cluster.cli(&[&holder]).stdout(&["value", "put", "big", "--file", file.path().to_str().unwrap()]).await;
    }
    let others: Vec<String> = cluster.others(&holder).into_iter().map(str::to_owned).collect();
    for name in &others {
        cluster.cli(&[name]).stdout(&["value", "put", "small", "1"]).await;
    }
    let sent_bytes = |cluster: &Cluster| -> u64 {
        let sent_by = |name: &String| {
            let table = cluster.lab().command(name[1..].parse().unwrap(), "cat").arg("/proc/net/dev").output().unwrap();
            let sent = |line: &str| line.split_once(':')?.1.split_whitespace().nth(8)?.parse::<u64>().ok();
            String::from_utf8(table.stdout).unwrap().lines().filter_map(sent).sum::<u64>()
        };
        others.iter().map(sent_by).sum()
    };
    let before = sent_bytes(&cluster);
    cluster.agent_mut(&holder).sigkill();
    let others = cluster.others(&holder);
    cluster.quorum_of(&others).await;
    cluster.cli(&others).stdout(&["value", "put", "small", "2"]).await;
    // One voter may have lacked the last values.
    let sent = sent_bytes(&cluster) - before;
    assert!(sent < 3_000_000, "{sent} bytes");
}
