//! Tests of the connections between sites: TLS, any agent as the entry point, changed addresses, and wrong addresses.

use std::fs;

use quorate_tests::{Cluster, free_address, names_of, sites::Sites, tls::Certificates};

/// Changes the configuration of a site's only agent, and restarts the agent.
fn reconfigure(site: &mut Cluster, change: impl Fn(&str) -> String) {
    let agent = site.agent_mut("n1");
    let file = agent.spec().data.with_extension("toml");
    let lines: Vec<String> = fs::read_to_string(&file).unwrap().lines().map(change).collect();
    fs::write(file, lines.join("\n")).unwrap();
    agent.sigkill();
    agent.restart();
}

#[tokio::test(flavor = "multi_thread")]
async fn site_with_new_address_rejoins_over_tls_through_standby() {
    let authority = Certificates::new("sites");
    let mut sites = Sites::form_with_tls(&[("berlin", 2), ("paris", 1)], &authority).await;
    let berlin = sites.site("berlin");
    // One of two sites votes, and paris is going to lose its vote.
    berlin.cli(&["n1"]).stdout(&["--at", "eu", "--timeout=30s", "voters", "pin", "berlin"]).await;
    quorate_tests::wait_until("berlin to be the only voter", async || {
        let voters = sites.client("berlin").voters().await.unwrap_or_default().voters;
        matches!(&voters[..], [voter] if voter.node_name == "berlin" && voter.leader)
    })
    .await;
    sites.quorum().await;
    let follower = berlin.agent(berlin.others(&berlin.primary().await)[0]);
    let config = fs::read_to_string(follower.spec().data.with_extension("toml")).unwrap();
    let entry = config.lines().find_map(|line| line.strip_prefix("listen = ")).unwrap();
    let address = free_address("127.0.0.1");
    reconfigure(sites.site_mut("paris"), |line| match line.split(' ').next() {
        Some("listen") => format!("listen = {address:?}"),
        Some("seeds") => format!("seeds = [{entry}]"),
        _ => line.to_owned(),
    });
    sites.quorum().await;
    let nodes = sites.site("berlin").cli(&["n1"]).json(&["--at", "eu", "nodes"]).await.to_string();
    assert!(nodes.contains(&address), "{nodes}");

    // As a new member, paris knows no address but its seed.
    sites.rejoin("paris");
    reconfigure(sites.site_mut("paris"), str::to_owned);
    sites.quorum().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn h6_seed_in_another_site_is_refused() {
    let mut sites = Sites::form(&[("berlin", 1), ("paris", 2)]).await;
    // Both sites have a node n1.
    let foreign_address = sites.site("paris").agent("n2").spec().peers[0].1.clone();
    let agent = sites.site_mut("berlin").agent_mut("n1");
    agent.add_seed(&foreign_address);
    agent.sigkill();
    agent.restart();
    agent.wait_for_log(&["the cluster names differ"]).await;
    sites.site("berlin").quorum_all().await;
    let view = sites.site("paris").agent("n2").view().await.unwrap().view.unwrap();
    assert_eq!(names_of(&view), ["n1", "n2"]);
}
