//! Tests that forecasts match what happens, and that a preference costs one attempt at most (U9).

use super::*;

#[test]
fn u9_plan_names_each_instance_that_restarts_with_a_changed_one() {
    let mut cluster = Cluster::new(&["n1", "n2"], [chain(), vec![service("other", &[])]].concat());
    let (mut catalog, edits) = (Catalog::clone(&cluster.catalog), vec![Edit::Put(Arc::new(service("db", &[])))]);
    catalog.apply(edits.clone());
    let forecast = cluster.nodes[&node("n1")]
        .forecast(&ForecastScenario { catalog: Some(catalog), ..ForecastScenario::default() });
    let expected: Vec<_> = forecast
        .unwrap()
        .into_iter()
        .map(|shift| alloc::format!("{}: stop {}", shift.to.unwrap(), shift.slot))
        .collect();
    cluster.take_log();
    cluster.edit(edits);
    cluster.log.retain(|line| line.contains("stop ") && !line.ends_with("db"));
    assert_eq!((expected.len(), expected), (2, cluster.log));
}

#[test]
fn failover_time_includes_the_stops_of_dependents_on_other_nodes() {
    let dependent = |text: &str, required: &str, seconds| Service {
        stop_timeout: Duration::from_secs(seconds),
        ..service(text, &[required])
    };
    let mut vip = dependent("vip", "db", 100);
    vip.placement.with = Some(name("db"));
    let services = vec![service("db", &[]), vip, dependent("app", "vip", 30), dependent("web", "app", 10)];
    assert_eq!(crate::recovery::failover_times(&catalog(services))[&name("db")], Duration::from_secs(40));
}

#[test]
fn u9_failback_tries_a_broken_node_once() {
    for broken in ["db", "web"] {
        let mut services = chain();
        (services[0].placement.preferred, services[0].placement.keep) = (vec![node("n2")], false);
        let mut cluster = Cluster::new(&["n1"], services);
        cluster.fails.insert((node("n2"), broken.into()));
        cluster.nodes.insert(node("n2"), new_recovery(&node("n2")));
        cluster.up.insert(node("n2"));
        cluster.run_transition();
        cluster.advance(700_000);
        let attempt = alloc::format!("n2: start {broken}");
        assert_eq!(cluster.log.iter().filter(|line| **line == attempt).count(), 1, "{:?}", cluster.log);
        assert_eq!(cluster.host("web").as_deref(), Some("n1"));
        cluster.fails.clear();
        cluster.direct(Directive::Restart(name(broken))).unwrap();
        assert_eq!(cluster.host("web").as_deref(), Some("n2"), "an operator allows another attempt");
    }
}

#[test]
fn u9_forecast_names_the_move_of_a_group_whose_member_is_displaced() {
    let (mut rival, mut disk) = (service("a", &[]), service("disk", &[]));
    let (mut db, mut vip) = (service("db", &["disk"]), service("vip", &["db"]));
    (db.placement.with, vip.placement.with) = (Some(name("disk")), Some(name("db")));
    (disk.placement.preferred, rival.placement.apart) = (vec![node("n3")], vec![name("db")]);
    for item in [&mut rival, &mut vip] {
        (item.placement.preferred, item.placement.only_preferred) = (vec![node("n2"), node("n3")], true);
    }
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![rival, disk, db, vip]);
    assert_eq!(cluster.host("db").as_deref(), Some("n3"));
    let forecast =
        cluster.nodes[&node("n1")].forecast(&ForecastScenario { drained: [node("n2")].into(), ..<_>::default() });
    let forecast = forecast.unwrap();
    cluster.edit(vec![Edit::Drain(node("n2"), Some(String::new()))]);
    cluster.advance(1000);
    assert_eq!(cluster.host("db").as_deref(), Some("n1"));
    for service in ["a", "disk", "db", "vip"] {
        let target = forecast.iter().find(|item| item.slot == slot(service)).map(|item| item.to.clone());
        assert_eq!(target, Some(cluster.host(service).map(|host| node(&host))), "{service}");
    }
}
