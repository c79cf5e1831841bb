//! Forecasts match what happens, and a preference costs one attempt at most (U9).

use super::*;

#[test]
fn u9_plan_names_each_instance_that_restarts_with_a_changed_one() {
    let mut cluster = Cluster::of(&["n1", "n2"], [chain(), vec![service("other", &[])]].concat());
    let (mut catalog, edits) = (Catalog::clone(&cluster.catalog), vec![Edit::Put(Arc::new(service("db", &[])))]);
    catalog.apply(edits.clone());
    let forecast = cluster.nodes[&node("n1")].what_if(&Question { catalog: Some(catalog), ..Question::default() });
    let expected: Vec<_> =
        forecast.unwrap().into_iter().map(|one| alloc::format!("{}: stop {}", one.to.unwrap(), one.slot)).collect();
    cluster.take_log();
    cluster.edit(edits);
    cluster.log.retain(|line| line.contains("stop ") && !line.ends_with("db"));
    assert_eq!((expected.len(), expected), (2, cluster.log));
}

#[test]
fn u9_failback_tries_a_broken_node_once() {
    for broken in ["db", "web"] {
        let mut services = chain();
        (services[0].placement.preferred, services[0].placement.keep) = (vec![node("n2")], false);
        let mut cluster = Cluster::of(&["n1"], services);
        cluster.fails.insert((node("n2"), broken.into()));
        cluster.nodes.insert(node("n2"), fresh(&node("n2")));
        cluster.up.insert(node("n2"));
        cluster.form();
        cluster.pass(700_000);
        let attempt = alloc::format!("n2: start {broken}");
        assert_eq!(cluster.log.iter().filter(|line| **line == attempt).count(), 1, "{:?}", cluster.log);
        assert_eq!(cluster.host("web").as_deref(), Some("n1"));
        cluster.fails.clear();
        cluster.direct(Directive::Restart(name(broken))).unwrap();
        assert_eq!(cluster.host("web").as_deref(), Some("n2"), "an operator allows another attempt");
    }
}
