//! Tests of a site that only votes, and of three levels of clusters.

use quorate::{Client, ClientOptions, SessionOptions, v1};
use quorate_tests::{
    Cluster, MAX_WAIT, Plan, free_address, names_of,
    services::LONG_TIMEOUTS,
    sites::{ARBITRATOR, ParentConfig, Sites},
    ticket_service::TicketService,
    wait_for,
};

#[tokio::test(flavor = "multi_thread")]
async fn an_arbitrator_decides_between_two_sites_and_runs_nothing() {
    let mut sites = Sites::form(&[("berlin", 1), ("paris", 1), (ARBITRATOR, 1)]).await;
    let shop = TicketService::default();
    shop.define_in_all(&sites, &["berlin", "paris", ARBITRATOR]).await;
    let above = sites.site(ARBITRATOR).cli(&["n1"]);
    shop.define_ticket(&above, "").await;
    let host = shop.wait_for_run().await;

    // Two sites are a majority without the arbitrator.
    sites.site_mut(ARBITRATOR).agent_mut("n1").sigkill();
    sites.quorum().await;
    shop.wait_for_run_in(&host).await;
    sites.site_mut(ARBITRATOR).agent_mut("n1").restart();
    sites.quorum().await;

    let other = if host == "berlin" { "paris" } else { "berlin" };
    sites.site_mut(&host).agent_mut("n1").sigkill();
    shop.wait_for_run_in(other).await;
    assert_eq!(shop.sites(), [host.as_str(), other], "it never ran at the arbitrator");
}

/// A site with one agent, and the continent that it is a part of.
struct Site {
    cluster: Cluster,
    continent: &'static str,
}

const WORLD: &str = "world";
const SITES: [(&str, &str, usize); 5] =
    [("berlin", "eu", 3), ("paris", "eu", 3), ("rome", "eu", 3), ("boston", "us", 1), ("tokyo", "asia", 1)];

/// Starts all sites: the sites of a continent form a cluster, and the continents form the world.
fn start() -> Vec<Site> {
    let (mut continent_addresses, mut world_addresses) = (Vec::<(&str, String)>::new(), Vec::new());
    let mut sites = Vec::new();
    for (site, continent, expected) in SITES {
        let [continent_address, world_address] = [(); 2].map(|()| free_address("127.0.0.1"));
        let neighbours: Vec<_> = continent_addresses
            .iter()
            .filter(|(other, _)| *other == continent)
            .map(|(_, continent_address)| continent_address.clone())
            .collect();
        let level = ParentConfig { table: "above", cluster: continent, expected };
        let next = ParentConfig { table: "above.above", cluster: WORLD, expected: 3 };
        let text = level.toml(site, &continent_address, &neighbours, "auto")
            + &next.toml(continent, &world_address, &world_addresses, "auto");
        let mut plan = Plan::new(1).flags(&LONG_TIMEOUTS).with_quorum();
        plan.specs()[0].configure(&text);
        continent_addresses.push((continent, continent_address));
        world_addresses.push(world_address);
        sites.push(Site { cluster: plan.start(), continent });
    }
    sites
}

/// Returns a client of one level, through the agents of these sites.
fn client(sites: &[Site], level: &str) -> Client {
    let endpoints = sites.iter().map(|site| site.cluster.agent("n1").api().to_owned());
    Client::new(ClientOptions::new(endpoints).at(level).call_timeout(MAX_WAIT).rounds(100)).unwrap()
}

/// Waits until a site sees quorum in a stable view of the world with all continents. Returns the view.
async fn wait_for_world(site: &Site) -> v1::View {
    wait_for(format!("the world to be whole for {}", site.continent), MAX_WAIT, async || {
        let client = client(std::slice::from_ref(site), WORLD);
        let view = client.view().await.map_err(|error| error.to_string())?.view.unwrap_or_default();
        let quorum = client.quorum().await.map_err(|error| error.to_string())?.quorum.unwrap_or_default();
        let is_complete = quorum.granted && names_of(&view) == ["asia", "eu", "us"];
        if is_complete { Ok(view) } else { Err(format!("{view:?} {quorum:?}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn three_levels_survive_loss_of_leading_site() {
    let mut sites = start();
    let before = wait_for_world(&sites[4]).await;
    wait_for_world(&sites[0]).await;
    let world = client(&sites[3..], WORLD);
    let session = world.open_session(SessionOptions::default()).await.unwrap();
    let claim = v1::LockClaim { path: "migration".into(), ..v1::LockClaim::default() };
    session.acquire(claim).await.unwrap();

    // The site that leads its continent is lost, and another one represents the continent.
    let leader = client(&sites[..3], "eu").quorum().await.unwrap().quorum.unwrap().holder;
    let lost = SITES.iter().position(|(site, ..)| *site == leader).unwrap();
    sites[lost].cluster.agent_mut("n1").sigkill();
    let survivors: Vec<usize> = (0..3).filter(|index| *index != lost).collect();
    let after = wait_for_world(&sites[survivors[0]]).await;
    client(&sites[survivors[1]..=survivors[1]], WORLD).put_value("a", "1").await.unwrap();
    assert_eq!(client(&sites[3..4], WORLD).value("a").await.unwrap().unwrap().value, b"1");
    assert!(session.is_live());
    assert_eq!(after.id, before.id, "no view was formed in the world");
}
