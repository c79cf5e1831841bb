//! Tests of sites with a bad network between them. Within each site, the network is healthy.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use quorate::{SessionOptions, v1};
use quorate_tests::{Agent, Impairment, Lab, MAX_WAIT, sites::Sites, ticket_service::TicketService, wait_for};

const ALL: [(&str, usize); 3] = [("berlin", 3), ("paris", 3), ("rome", 3)];

/// Returns impairments under which a round trip between two sites takes 200 ms, and two of a hundred requests get no
/// response.
fn wan_impairments() -> [Impairment; 2] {
    [Impairment { delay: Duration::from_millis(50), loss: 0.005, ..Impairment::default() }; 2]
}

/// Kills the agent that represents a site, and waits until the site is whole again.
async fn kill_leader(sites: &mut Sites, site: &str) {
    let leader = sites.site(site).primary().await;
    sites.site_mut(site).agent_mut(&leader).sigkill();
    sites.client(site).put_value("round", leader.clone()).await.unwrap();
    sites.site_mut(site).agent_mut(&leader).restart();
    sites.site(site).quorum_all().await;
}

/// Starts three sites, and a service whose ticket berlin has and paris may get.
async fn start_service_in_berlin() -> (Sites, TicketService) {
    let (sites, shop) = (Sites::form_in_lab(&ALL).await, TicketService::default());
    shop.define_in_all(&sites, &["berlin", "paris"]).await;
    shop.define_ticket(&sites.site("rome").cli(&["n1", "n2", "n3"]), "sites = [\"berlin\", \"paris\"]\n").await;
    shop.wait_for_run_in("berlin").await;
    (sites, shop)
}

#[tokio::test(flavor = "multi_thread")]
async fn h2_lossy_wan_keeps_view() {
    // These sites have a lease of 2 s, so a new representative needs 2 s more than with the defaults.
    let mut sites = Sites::form_in_lab_with_timing(&ALL, "detect_timeout = \"8s\"\n").await;
    let view = sites.quorum().await;
    let session = sites.client("rome").open_session(SessionOptions::default()).await.unwrap();
    let claim = v1::LockClaim { path: "migration".into(), ..v1::LockClaim::default() };
    session.acquire(claim).await.unwrap();
    for (site, _) in ALL {
        sites.for_each_uplink(site, |lab, network, node| lab.impair(network, node, wan_impairments()));
    }
    for _ in 0..2 {
        kill_leader(&mut sites, "berlin").await;
        // Each write takes some round trips, and heartbeats are lost meanwhile.
        for round in 0..20 {
            sites.client("paris").put_value("count", round.to_string()).await.unwrap();
        }
    }
    assert_eq!(sites.quorum().await, view, "no view was formed between sites");
    assert!(session.is_live(), "the session lives on");
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_h5_ticket_stays_exclusive_through_site_failures() {
    let (mut sites, shop) = start_service_in_berlin().await;

    // berlin is cut off: its agents still reach each other, and end the service before paris starts it.
    let process = shop.wait_for_run_in("berlin").await;
    sites.for_each_uplink("berlin", Lab::unplug);
    shop.wait_for_run_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    let last = shop.lines().into_iter().rfind(|(site, _)| site == "berlin");
    assert_eq!(last, Some(("berlin".to_owned(), process)), "it did not start in berlin again");
    assert_eq!(sites.site("berlin").quorum_all().await, 1, "nothing changed inside of berlin");
    sites.for_each_uplink("berlin", Lab::plug_in);
    sites.quorum().await;

    // Two of three sites are cut off: no site may run the service.
    let log = shop.log().display().to_string();
    let processes = |sites: &Sites| {
        let count = Cell::new(0);
        for (site, _) in ALL {
            sites.for_each_uplink(site, |lab, _, node| count.set(count.get() + lab.programs(node, &log).len()));
        }
        count.get()
    };
    assert!(processes(&sites) > 0, "it runs in paris");
    sites.for_each_uplink("rome", Lab::unplug);
    sites.for_each_uplink("berlin", Lab::unplug);
    wait_for("the service to end everywhere", MAX_WAIT, async || match processes(&sites) {
        0 => Ok(()),
        remaining => Err(format!("{remaining} processes are left")),
    })
    .await;
    sites.for_each_uplink("rome", Lab::plug_in);
    sites.for_each_uplink("berlin", Lab::plug_in);
    shop.wait_for_run().await;

    // All machines lose power, and start again.
    for (site, size) in ALL {
        sites.for_each_uplink(site, |lab, _, node| lab.kill_all(node));
        (1..=size).for_each(|agent| sites.site_mut(site).agent_mut(&format!("n{agent}")).sigkill());
    }
    for (site, size) in ALL {
        (1..=size).for_each(|agent| sites.site_mut(site).agent_mut(&format!("n{agent}")).restart());
    }
    sites.quorum().await;
    shop.wait_for_run().await;
    shop.assert_no_overlap();
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_resumed_site_does_not_restart_its_services() {
    let (sites, shop) = start_service_in_berlin().await;
    sites.site("berlin").agents().iter().for_each(Agent::sigstop);
    shop.wait_for_run_in("paris").await;
    sites.site("berlin").agents().iter().for_each(Agent::sigcont);
    sites.quorum().await;
    shop.wait_for_run_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    shop.assert_no_overlap();
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_isolated_site_loses_ticket_despite_leader_changes() {
    let (mut sites, shop) = start_service_in_berlin().await;
    sites.for_each_uplink("berlin", Lab::unplug);
    let start = Instant::now();
    while !shop.sites().contains(&"paris".to_owned()) {
        assert!(start.elapsed() < MAX_WAIT, "the ticket moves to paris");
        let leader = sites.site("berlin").primary().await;
        sites.site_mut("berlin").kill_and_restart(&[&leader]);
        sites.site("berlin").quorum_all().await;
    }
    sites.for_each_uplink("berlin", Lab::plug_in);
    sites.quorum().await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    shop.assert_no_overlap();
}
