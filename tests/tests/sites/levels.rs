//! Tests of a site that only votes, and of three levels of clusters.

use quorate::{Client, ClientOptions, SessionOptions, v1};
use quorate_tests::{
    Cluster, LIMIT, Plan, free_address, names_of,
    services::PATIENT,
    shop::Shop,
    sites::{ARBITRATOR, Above, Sites},
    wait_for,
};

#[tokio::test(flavor = "multi_thread")]
async fn an_arbitrator_decides_between_two_sites_and_runs_nothing() {
    let mut sites = Sites::form(&[("berlin", 1), ("paris", 1), (ARBITRATOR, 1)]).await;
    let shop = Shop::default();
    shop.open(&sites, &["berlin", "paris", ARBITRATOR]).await;
    let above = sites.site(ARBITRATOR).cli(&["n1"]);
    shop.allow(&above, "").await;
    let at = shop.runs().await;

    // Two sites are a majority without the arbitrator.
    sites.site_mut(ARBITRATOR).agent_mut("n1").kill_dash_nine();
    sites.quorum().await;
    shop.runs_in(&at).await;
    sites.site_mut(ARBITRATOR).agent_mut("n1").restart();
    sites.quorum().await;

    let other = if at == "berlin" { "paris" } else { "berlin" };
    sites.site_mut(&at).agent_mut("n1").kill_dash_nine();
    shop.runs_in(other).await;
    assert_eq!(shop.sites(), [at.as_str(), other], "it never ran at the arbitrator");
}

/// A site with one agent, and the continent that it is a part of.
struct Place {
    cluster: Cluster,
    continent: &'static str,
}

const WORLD: &str = "world";
const PLACES: [(&str, &str, usize); 5] =
    [("berlin", "eu", 3), ("paris", "eu", 3), ("rome", "eu", 3), ("boston", "us", 1), ("tokyo", "asia", 1)];

/// Starts all sites: the sites of a continent form a cluster, and the continents form the world.
fn start() -> Vec<Place> {
    let (mut doors, mut gates) = (Vec::<(&str, String)>::new(), Vec::new());
    let mut places = Vec::new();
    for (site, continent, expected) in PLACES {
        let [door, gate] = [(); 2].map(|()| free_address("127.0.0.1"));
        let neighbours: Vec<_> =
            doors.iter().filter(|(at, _)| *at == continent).map(|(_, door)| door.clone()).collect();
        let level = Above { table: "above", cluster: continent, expected };
        let next = Above { table: "above.above", cluster: WORLD, expected: 3 };
        let text = level.toml(site, &door, &neighbours, "auto") + &next.toml(continent, &gate, &gates, "auto");
        let mut plan = Plan::new(1).flags(&PATIENT).quorate();
        plan.specs()[0].configure(&text);
        doors.push((continent, door));
        gates.push(gate);
        places.push(Place { cluster: plan.start(), continent });
    }
    places
}

/// Returns a client of one level, through the agents of these sites.
fn client(places: &[Place], level: &str) -> Client {
    let endpoints = places.iter().map(|place| place.cluster.agent("n1").api().to_owned());
    Client::new(ClientOptions::new(endpoints).at(level).call_timeout(LIMIT).rounds(100)).unwrap()
}

/// Waits until a site sees quorum in a stable view of the world with all continents. Returns the view.
async fn whole(place: &Place) -> v1::View {
    wait_for(format!("the world to be whole for {}", place.continent), LIMIT, async || {
        let client = client(std::slice::from_ref(place), WORLD);
        let view = client.view().await.map_err(|why| why.to_string())?.view.unwrap_or_default();
        let quorum = client.quorum().await.map_err(|why| why.to_string())?.quorum.unwrap_or_default();
        let is_whole = quorum.granted && names_of(&view) == ["asia", "eu", "us"];
        if is_whole { Ok(view) } else { Err(format!("{view:?} {quorum:?}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn clusters_of_clusters_form_a_cluster_and_outlive_the_one_that_leads() {
    let mut places = start();
    let before = whole(&places[4]).await;
    whole(&places[0]).await;
    let world = client(&places[3..], WORLD);
    let session = world.open_session(SessionOptions::default()).await.unwrap();
    let claim = v1::LockClaim { path: "migration".into(), ..v1::LockClaim::default() };
    session.acquire(claim).await.unwrap();

    // The site that leads its continent is lost, and another one represents the continent.
    let leader = client(&places[..3], "eu").quorum().await.unwrap().quorum.unwrap().holder;
    let at = PLACES.iter().position(|(site, ..)| *site == leader).unwrap();
    places[at].cluster.agent_mut("n1").kill_dash_nine();
    let left: Vec<usize> = (0..3).filter(|place| *place != at).collect();
    let after = whole(&places[left[0]]).await;
    client(&places[left[1]..=left[1]], WORLD).put_value("a", "1").await.unwrap();
    assert_eq!(client(&places[3..4], WORLD).value("a").await.unwrap().unwrap().value, b"1");
    assert!(session.is_live());
    assert_eq!(after.id, before.id, "no view was formed in the world");
}
