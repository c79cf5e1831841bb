//! Tests of sites with a bad network between them. Within each site, the network is healthy.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use quorate::{SessionOptions, v1};
use quorate_tests::{Agent, LIMIT, Lab, Weather, shop::Shop, sites::Sites, wait_for};

const ALL: [(&str, usize); 3] = [("berlin", 3), ("paris", 3), ("rome", 3)];

/// Returns impairments under which a round trip between two sites takes 200 ms, and two of a hundred requests get no
/// response.
fn far() -> [Weather; 2] {
    [Weather { delay: Duration::from_millis(50), loss: 0.005, ..Weather::default() }; 2]
}

/// Kills the agent that represents a site, and waits until the site is whole again.
async fn kill_leader(sites: &mut Sites, site: &str) {
    let leader = sites.site(site).holder().await;
    sites.site_mut(site).agent_mut(&leader).kill_dash_nine();
    sites.client(site).put_value("round", leader.clone()).await.unwrap();
    sites.site_mut(site).agent_mut(&leader).restart();
    sites.site(site).quorum_all().await;
}

/// Starts three sites, and a service whose ticket berlin has and paris may get.
async fn running_in_berlin() -> (Sites, Shop) {
    let (sites, shop) = (Sites::form_apart(&ALL).await, Shop::default());
    shop.open(&sites, &["berlin", "paris"]).await;
    shop.allow(&sites.site("rome").cli(&["n1", "n2", "n3"]), "sites = [\"berlin\", \"paris\"]\n").await;
    shop.runs_in("berlin").await;
    (sites, shop)
}

#[tokio::test(flavor = "multi_thread")]
async fn h2_a_long_way_with_losses_is_no_reason_for_a_view() {
    // These sites have a lease of 2 s, so a new representative needs 2 s more than with the defaults.
    let mut sites = Sites::form_apart_with_timing(&ALL, "detect_timeout = \"8s\"\n").await;
    let view = sites.quorum().await;
    let session = sites.client("rome").open_session(SessionOptions::default()).await.unwrap();
    let claim = v1::LockClaim { path: "migration".into(), ..v1::LockClaim::default() };
    session.acquire(claim).await.unwrap();
    for (site, _) in ALL {
        sites.between(site, |lab, network, node| lab.spoil(network, node, far()));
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
async fn h3_h5_whatever_happens_to_sites_a_ticket_is_in_one_of_them() {
    let (mut sites, shop) = running_in_berlin().await;

    // berlin is cut off: its agents still reach each other, and end the service before paris starts it.
    let process = shop.runs_in("berlin").await;
    sites.between("berlin", Lab::unplug);
    shop.runs_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    let last = shop.lines().into_iter().rfind(|(site, _)| site == "berlin");
    assert_eq!(last, Some(("berlin".to_owned(), process)), "it did not start in berlin again");
    assert_eq!(sites.site("berlin").quorum_all().await, 1, "nothing changed inside of berlin");
    sites.between("berlin", Lab::plug_in);
    sites.quorum().await;

    // Two of three sites are cut off: no site may run the service.
    let log = shop.log().display().to_string();
    let processes = |sites: &Sites| {
        let count = Cell::new(0);
        for (site, _) in ALL {
            sites.between(site, |lab, _, node| count.set(count.get() + lab.programs(node, &log).len()));
        }
        count.get()
    };
    assert!(processes(&sites) > 0, "it runs in paris");
    sites.between("rome", Lab::unplug);
    sites.between("berlin", Lab::unplug);
    wait_for("the service to end everywhere", LIMIT, async || match processes(&sites) {
        0 => Ok(()),
        left => Err(format!("{left} processes are left")),
    })
    .await;
    sites.between("rome", Lab::plug_in);
    sites.between("berlin", Lab::plug_in);
    shop.runs().await;

    // All machines lose power, and start again.
    for (site, size) in ALL {
        sites.between(site, |lab, _, node| lab.kill_all(node));
        (1..=size).for_each(|agent| sites.site_mut(site).agent_mut(&format!("n{agent}")).kill_dash_nine());
    }
    for (site, size) in ALL {
        (1..=size).for_each(|agent| sites.site_mut(site).agent_mut(&format!("n{agent}")).restart());
    }
    sites.quorum().await;
    shop.runs().await;
    shop.ran_one_at_a_time();
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_a_frozen_site_does_not_start_its_services_again_when_it_wakes_up() {
    let (sites, shop) = running_in_berlin().await;
    sites.site("berlin").agents().iter().for_each(Agent::sigstop);
    shop.runs_in("paris").await;
    sites.site("berlin").agents().iter().for_each(Agent::sigcont);
    sites.quorum().await;
    shop.runs_in("paris").await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    shop.ran_one_at_a_time();
}

#[tokio::test(flavor = "multi_thread")]
async fn h3_new_leaders_of_a_site_that_is_cut_off_do_not_keep_its_ticket() {
    let (mut sites, shop) = running_in_berlin().await;
    sites.between("berlin", Lab::unplug);
    let start = Instant::now();
    while !shop.sites().contains(&"paris".to_owned()) {
        assert!(start.elapsed() < LIMIT, "the ticket moves to paris");
        let leader = sites.site("berlin").holder().await;
        sites.site_mut("berlin").agent_mut(&leader).kill_dash_nine();
        sites.site_mut("berlin").agent_mut(&leader).restart();
        sites.site("berlin").quorum_all().await;
    }
    sites.between("berlin", Lab::plug_in);
    sites.quorum().await;
    assert_eq!(shop.sites(), ["berlin", "paris"]);
    shop.ran_one_at_a_time();
}
