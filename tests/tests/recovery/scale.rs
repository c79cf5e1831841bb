//! Tests of many services.

use quorate::v1::{self, placement::Count};
use quorate_tests::services::*;

use super::{plan, ready_count, remove_services};

/// Two hundred services on five nodes, each of which requires up to three of those before it, in forty levels.
#[tokio::test]
async fn two_hundred_services_in_a_deep_graph_follow_a_killed_node() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(5).form_quorate().await;
    let service = |number: usize| {
        let dependencies: Vec<String> = (1..=3)
            .filter_map(|step| {
                (number / 5).checked_sub(step).map(|level| format!("s{}", level * 5 + (number + step) % 5))
            })
            .collect();
        let placement = v1::Placement { count: Some(Count::Instances(1)), ..<_>::default() };
        let script = format!("echo start s{number} >> {}; exec sleep 100000", fixture.file("log"));
        let service = fixture.ready_when_logged(fixture.script(&format!("s{number}"), &script));
        v1::Service { requires: dependencies, placement: Some(placement), ..service }
    };
    let services: Vec<v1::Service> = (0..200).map(service).collect();
    apply(cluster.agent("n1"), services.clone()).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3", "n4", "n5"], ready_count(200)).await;
    // On a busy machine quorum may be lost meanwhile, and then services restart.
    let lines = fixture.lines();
    assert!(lines.len() >= 200, "{} started", lines.len());
    for service in &services {
        let first = |name: &str| position(&lines, &format!("start {name}"));
        let started = first(&service.name);
        assert!(
            service.requires.iter().all(|dependency| first(dependency) < started),
            "{} started too early",
            service.name
        );
    }
    cluster.agent_mut("n4").sigkill();
    let status = cluster.recovered(&["n1", "n2", "n3", "n5"], ready_count(200)).await;
    println!("recovered after {:?}", status.took);
    remove_services(&fixture, &cluster).await;
}

fn position(lines: &[String], line: &str) -> usize {
    lines.iter().position(|other| other == line).unwrap_or_else(|| panic!("no {line:?}"))
}

/// Each instance names the obstacle on each node, which is 5 MB in all.
#[tokio::test]
async fn responses_fit_a_default_client_with_the_most_instances() {
    let cluster = plan(3).form_quorate().await;
    let (agent, stage) = (cluster.agent(cluster.others(&cluster.primary().await)[0]), ServiceFixture::default());
    let service = |number: usize, instances| {
        let (count, selector) = (Some(Count::Instances(instances)), [("k".repeat(200), "v".into())].into());
        let placement = Some(v1::Placement { count, selector, ..<_>::default() });
        v1::Service { placement, ..stage.single(&format!("{number:063}")) }
    };
    let refusal = apply(agent, (0..1000).map(|number| service(number, 1001)).collect()).await.unwrap_err();
    assert!(refusal.message().contains("instances") && refusal.message().len() < 4096, "{refusal}");
    let applied = apply(agent, (0..1000).map(|number| service(number, 10)).collect()).await.unwrap();
    assert_eq!(applied.shifts.len(), 10_000);
    assert!(applied.shifts[0].reason.contains("does not match"), "{:?}", applied.shifts[0]);
    quorate_tests::wait_for("all instances", quorate_tests::MAX_WAIT, async || match recovery(agent).await {
        Ok(status) if status.unplaced.len() == 10_000 => Ok(()),
        other => Err(format!("{:?}", other.map(|status| status.unplaced.len()))),
    })
    .await;
}
