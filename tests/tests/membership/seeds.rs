//! Tests of discovery: seeds that start late, one seed for all, and several networks.

use std::fs;

use quorate::v1::{ChannelState, LinkState, Node};
use quorate_tests::{MAX_WAIT, Plan, StreamChecker, services::LONG_TIMEOUTS, wait_for, wait_until};

/// The only seed is down when the others start. Once up, it introduces them to each other.
#[tokio::test]
async fn late_seed_merges_all_nodes() {
    let mut plan = Plan::new(3);
    let seed = plan.specs()[2].peers[0].1.clone();
    for spec in plan.specs() {
        spec.seeds = vec![seed.clone()];
    }
    let mut cluster = plan.start_without(&["n3"]);
    cluster.agree(&["n1"]).await;
    cluster.agree(&["n2"]).await;
    let checker = StreamChecker::follow_some(&cluster, &["n1", "n2"]).await;
    cluster.restart_and_agree("n3").await;
    // The streams of each side report the other side's history.
    checker.verify(&cluster, &[]).await;
}

/// All seeds name one machine, which fails. The other nodes restart, and find each other by the addresses that they have saved.
#[tokio::test]
async fn saved_addresses_reconnect_nodes_without_a_seed() {
    let mut plan = Plan::new(3);
    let seed = plan.specs()[0].peers[0].1.clone();
    for spec in plan.specs() {
        spec.seeds = vec![seed.clone()];
    }
    let mut cluster = plan.form().await;
    cluster.kill_and_agree("n1").await;
    for (name, other) in [("n2", "n3"), ("n3", "n2")] {
        let file = cluster.agent(name).spec().data.join("peers.txt");
        let address = &cluster.agent(other).spec().peers[0].1;
        let is_saved = async || fs::read_to_string(&file).is_ok_and(|text| text.contains(address));
        wait_until(format!("{name} to have saved the address of {other}"), is_saved).await;
    }
    cluster.kill_and_restart(&["n2", "n3"]);
    cluster.agree(&["n2", "n3"]).await;
}

fn check_channels(node: &Node, networks: &[&str]) -> Result<(), String> {
    let link = node.link.as_ref().ok_or("no link")?;
    let is_usable = |network: &&str| {
        let mut channels = link.channels.iter().filter(|channel| channel.network == **network);
        channels.any(|channel| channel.state() == ChannelState::Up && channel.trusted && channel.relayed_by.is_empty())
    };
    let active = link.channels.iter().filter(|channel| channel.active).count();
    let is_up = link.state() == LinkState::Up && networks.iter().all(is_usable) && active == 1;
    if is_up { Ok(()) } else { Err(format!("{link:?}")) }
}

/// Two networks: each pair has a channel on both, and one of them carries the messages.
#[tokio::test]
async fn links_use_every_network() {
    let networks = [("front", "127.0.0.1"), ("back", "127.0.0.2")];
    let cluster = Plan::on(3, &networks).flags(&LONG_TIMEOUTS).form().await;
    let checker = StreamChecker::follow(&cluster).await;
    for agent in cluster.agents() {
        let names = networks.map(|(name, _)| name);
        wait_for(format!("all channels of {}", agent.name()), MAX_WAIT, async || {
            let nodes = agent.client().nodes().await.map_err(|error| error.to_string())?.nodes;
            let mut others = nodes.iter().filter(|node| !node.is_self);
            others.try_for_each(|node| {
                check_channels(node, &names).map_err(|error| format!("{}: {error}", node.node_name))
            })
        })
        .await;
    }
    assert!(checker.reported_views("n1").is_empty(), "it is no matter of membership");
    checker.verify(&cluster, &[]).await;
}

/// The seeds are known by host names.
#[tokio::test]
async fn seeds_may_be_host_names() {
    let mut plan = Plan::new(3);
    for spec in plan.specs() {
        for seed in &mut spec.seeds {
            *seed = seed.replace("127.0.0.1", "localhost");
        }
    }
    plan.form().await;
}
