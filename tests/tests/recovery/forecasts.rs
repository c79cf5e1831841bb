//! Tests that groups move as a whole (U6), and that forecasts say what will happen (U9).

use std::fs;

use quorate::v1;
use quorate_tests::{services::*, wait_until};

use super::{plan, preferring};

#[tokio::test]
async fn u6_group_moves_to_the_only_node_where_its_third_member_works() {
    let (cluster, fixture) = (plan(3).form_quorate().await, ServiceFixture::default());
    let text = "groups.shop = ['fs', 'db', 'web']
        services.fs = { command = ['sleep', '1000'], placement.preferred = ['n1', 'n2'] }
        services.db.command = ['sleep', '1000']
        services.web.command = ['sh', '-c', 'test $QUORATE_NODE = n3 && exec sleep 1000']";
    fs::write(fixture.file("shop.toml"), text).unwrap();
    cluster.cli(&["n1"]).stdout(&["service", "apply", &fixture.file("shop.toml"), "--yes"]).await;
    let is_group_on_n3 = |status| ready(&status).into_values().flatten().eq(["n3"; 3]);
    wait_until("the group on n3", async || recovery(cluster.agent("n1")).await.is_ok_and(is_group_on_n3)).await;
}

#[tokio::test]
async fn u9_forecasts_cover_quorum_manual_failover_and_restarts() {
    let (cluster, fixture) = (plan(3).form_quorate().await, ServiceFixture::default());
    let service_on = |name: &str, node: &str| {
        let placement = preferring(node);
        v1::Service { placement, failover: v1::Failover::Manual.into(), ..fixture.single(name) }
    };
    let mut services = vec![service_on("db", "n3"), requiring(service_on("web", "n1"), &["db"])];
    apply(cluster.agent("n1"), services.clone()).await.unwrap();
    wait_until("both", async || recovery(cluster.agent("n1")).await.is_ok_and(|status| ready(&status).len() == 2))
        .await;
    let what_if = async |nodes| cluster.cli(&["n1"]).stdout(&["recovery", "what-if", "--fail", nodes]).await;
    assert_eq!(what_if("n2,n3").await.matches("nowhere  no quorum with 1 of 3 voters").count(), 2);
    let text = what_if("n3").await;
    assert!(text.contains("after an operator") && text.contains("it restarts, since it requires db"), "{text}");
    services[0].stop_timeout = millis(20_000);
    let plan = apply(cluster.agent("n1"), services).await.unwrap();
    assert!(plan.shifts.is_empty() && plan.restarts.iter().map(|restart| &restart.service).eq(["web"]), "{plan:?}");
}
