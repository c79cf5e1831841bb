//! Tests with the previous release and the current release in one cluster.

use quorate::{SessionOptions, v1};
use quorate_tests::{
    Cluster, MAX_WAIT, Probe, StreamChecker, agent_program,
    services::{ServiceFixture, ready},
    sites::Sites,
    ticket_service::TicketService,
    tls::Certificates,
};

use crate::upgrade::{load::Load, support::*};

const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

/// Kills an agent that runs none of these services, and starts it again when the others have gone on without it.
async fn crash(cluster: &mut Cluster, probe: &Probe) {
    // The service with the ticket moves when its agent restarts.
    let has_moved = |status: &v1::Recovery| ready(status).get("db").map(drop).ok_or("db is not ready".to_owned());
    let hosts = ready(&cluster.recovered(&NODES, has_moved).await);
    let leader = cluster.primary().await;
    let is_free = |node: &&str| *node != "n1" && *node != "n2" && !hosts["db"].contains(&(*node).to_owned());
    let victim = std::iter::once(leader.as_str()).chain(NODES).find(is_free).unwrap();
    cluster.agent_mut(victim).sigkill();
    cluster.quorum_all().await;
    cluster.agent_mut(victim).restart();
    cluster.quorum_all().await;
    cli(cluster).wait_until_healthy().await;
    probe.assert_no_gap(&cluster.others(victim));
}

#[tokio::test(flavor = "multi_thread")]
async fn g1_five_nodes_upgrade_and_downgrade_under_load() {
    let previous = PreviousRelease::find();
    let (old, new) = (previous.file("quorated"), agent_program());
    let sizes = [("berlin", 5), ("paris", 1), ("rome", 1)];
    let flags = [
        "--disable-feature=named-risks",
        "--disable-feature=member-cursors",
        "--disable-feature=barrier-results",
        "--disable-feature=large-clusters",
        "--disable-feature=large-deletions",
    ];
    let mut sites = Sites::form_with_program(&sizes, &old, &flags).await;
    let (fixture, shop, client) = (ServiceFixture::default(), TicketService::default(), client(sites.site("berlin")));
    shop.define_in_all(&sites, &["berlin", "paris"]).await;
    shop.define_ticket(&cli(sites.site("paris")), "sites = [\"berlin\", \"paris\"]\n").await;
    shop.wait_for_run_in("berlin").await;
    let service_on = |name: &str, node: &str| {
        let placement = v1::Placement { preferred: vec![node.into()], ..<_>::default() };
        v1::Service { placement: Some(placement), ..fixture.single(name) }
    };
    let services =
        vec![service_on("store", "n1"), v1::Service { requires: vec!["store".into()], ..service_on("web", "n2") }];
    client.apply_services(v1::ApplyServicesRequest { services, ..<_>::default() }).await.unwrap();
    let started = fixture.wait_for_lines(2).await;

    let session =
        async |client: &quorate::Client| client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let (holder, global, late) =
        (session(&client).await, session(&sites.client("paris")).await, session(&client).await);
    let claim = || v1::LockClaim { path: "held".into(), no_wait: true, ..<_>::default() };
    let token = holder.acquire(claim()).await.unwrap().token;
    global.acquire(claim()).await.unwrap();
    let plan = || v1::BarrierPlan { parties: Some(v1::barrier_plan::Parties::Count(2)), ..<_>::default() };
    let above = sites.quorum().await;
    let mut load = Load::start(&client).await;
    // Each stream resumes at an agent of the other release when its own restarts.
    let streams = StreamChecker::follow(sites.site("berlin")).await.without_cursors();
    let probe = Probe::with_streams(std::time::Duration::from_millis(50), sites.site("berlin"));

    let (early, ()) = tokio::join!(holder.enter_barrier("gate", plan()), async {
        // Each CLI takes the cluster to its own release, so each meets agents of both.
        let berlin = sites.site_mut("berlin");
        for (program, cli) in [(new, cli(berlin)), (&old, cli(berlin).program(previous.file("quorate")))] {
            for node in NODES {
                switch_program(berlin, &cli, node, program).await;
                // The other nodes keep quorum (Q4), and no responses contradict each other (Q1).
                probe.assert_no_gap(&berlin.others(node));
                if node == "n3" {
                    crash(berlin, &probe).await;
                }
                load.wait_for_progress().await;
            }
        }
        late.enter_barrier("gate", plan()).await.unwrap();
    });
    early.unwrap();
    drop((load, probe));

    assert_eq!(fixture.lines(), started, "U1: no service without a ticket was stopped or started");
    assert_eq!(client.lock("held").await.unwrap().holders[0].token, token, "S1: the lock was held throughout");
    assert_eq!((holder.is_live(), global.is_live()), (true, true), "the sessions in the site and above it");
    shop.wait_for_run_in("berlin").await;
    assert_eq!(shop.sites(), ["berlin"], "the site kept its ticket");
    assert_eq!(sites.quorum().await, above, "the site stayed in the view");
    shop.assert_no_overlap();
    streams.verify(sites.site("berlin"), &[]).await;
}

/// Upgrades three nodes one after the other, while clients work and one of them holds a lock.
async fn upgrade_three_nodes(certificates: Option<&Certificates>) {
    let mut plan = PreviousRelease::find().plan(3);
    if let Some(certificates) = certificates {
        plan.specs().iter_mut().for_each(|spec| certificates.secure_peers(spec));
    }
    let mut cluster = plan.form_quorate().await;
    let (cli, client) = (cli(&cluster), client(&cluster));
    let holder = client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let token = holder.acquire(v1::LockClaim { path: "held".into(), ..<_>::default() }).await.unwrap().token;
    let mut load = Load::start(&client).await;
    for node in &NODES[..3] {
        switch_program(&mut cluster, &cli, node, agent_program()).await;
        load.wait_for_progress().await;
    }
    assert_eq!(client.lock("held").await.unwrap().holders[0].token, token, "S1: the lock was held throughout");
    assert!(holder.is_live());
    let before = client.value("count").await.unwrap().unwrap();
    load.wait_for_progress().await;
    let old = cli.stdout(&["value", "get", "count", "--revision", &before.modified_revision.to_string()]).await;
    assert_eq!(old.trim().as_bytes(), before.value, "the history has started by itself");
}

#[tokio::test(flavor = "multi_thread")]
async fn g1_previous_release_upgrades_in_plain_text_and_keeps_a_lock() {
    upgrade_three_nodes(None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn g1_previous_release_upgrades_with_tls_and_keeps_a_lock() {
    upgrade_three_nodes(Some(&Certificates::new("ours"))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_restart_upgrade_keeps_data() {
    let (previous, fixture) = (PreviousRelease::find(), ServiceFixture::default());
    let mut cluster = previous.plan(3).form_quorate().await;
    let client = client(&cluster);
    client.set_setting("voter_grace", "2m").await.unwrap();
    let services = vec![fixture.single("db")];
    client.apply_services(v1::ApplyServicesRequest { services, ..<_>::default() }).await.unwrap();
    fixture.wait_for_lines(1).await;
    let (epoch, uid) = (cluster.quorum_all().await, cluster.quorum("n1").await.cluster_uid);

    cluster.agents().iter().for_each(quorate_tests::Agent::sigterm);
    for node in &NODES[..3] {
        assert!(cluster.agent_mut(node).exit().await.success());
        cluster.agent_mut(node).spec_mut().install(agent_program());
    }
    cluster.restart(&NODES[..3]);

    assert!(cluster.quorum_all().await > epoch);
    assert_eq!(cluster.quorum("n1").await.cluster_uid, uid);
    assert_eq!(client.settings().await.unwrap().settings[0].value, "2m");
    cluster.recovered(&NODES[..3], |now| ready(now).contains_key("db").then_some(()).ok_or_else(|| "db".into())).await;
}
