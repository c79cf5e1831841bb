//! Tests that a resource found by a probe is adopted or stopped, and never started a second time.

use super::{services::record_maintenance, *};
use crate::{recovery::Conditions, types::service::Fencing};

/// Defines `fs` and `db`, which follows it, while these copies run. Returns the starts and stops.
fn define_with_strays(strays: &[(&str, &str)], drained: Option<&str>) -> Vec<String> {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![]);
    cluster.strays = strays.iter().map(|(host, service)| (node(host), slot(service))).collect();
    let (mut fs, mut db) = (service("fs", &[]), service("db", &["fs"]));
    (fs.placement.preferred, db.placement.with) = (vec![node("n1")], Some(name("fs")));
    (fs.safeguards.probe, db.safeguards.probe) = (true, true);
    let drain = drained.map(|host| Edit::Drain(node(host), Some(String::new())));
    cluster.edit([Edit::Put(fs.into()), Edit::Put(db.into())].into_iter().chain(drain).collect());
    cluster.advance(1000);
    assert_eq!(cluster.stage(), Stage::Recovered);
    cluster.take_log()
}

#[test]
fn running_group_is_adopted_on_its_node() {
    assert_eq!(define_with_strays(&[("n2", "fs"), ("n2", "db")], None), ["n2: start fs", "n2: start db"]);
}

#[test]
fn second_copy_stops_before_the_adoption() {
    assert_eq!(
        define_with_strays(&[("n2", "fs"), ("n3", "fs")], None),
        ["n3: clean fs", "n2: start fs", "n2: start db"]
    );
}

#[test]
fn group_on_a_drained_node_stops_in_order() {
    let log = define_with_strays(&[("n2", "fs"), ("n2", "db")], Some("n2"));
    assert_eq!(log, ["n2: clean db", "n2: clean fs", "n1: start fs", "n1: start db"]);
}

/// Returns a cluster after a maintenance of `fs` on n1. A probe has found it on n2, and its check on n1 is under way.
fn stray_after_maintenance() -> Cluster {
    let mut fs = service("fs", &[]);
    (fs.safeguards.probe, fs.placement.preferred) = (true, vec![node("n1")]);
    let mut cluster = Cluster::with_empty_log(&["n1", "n2"], vec![fs]);
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, Some(String::new()))]);
    record_maintenance(&mut cluster);
    cluster.strays.insert((node("n2"), slot("fs")));
    cluster.edit(vec![Edit::Maintain(Scope::Cluster, None)]);
    cluster.report_fact(&node("n1"), &slot("fs"), ProcessEventKind::HealthPending(true));
    record_maintenance(&mut cluster);
    cluster.advance(10_000);
    assert_eq!(cluster.take_log(), ["n1: keep fs", "n1: attend fs"]);
    cluster
}

#[test]
fn resource_that_was_moved_in_maintenance_is_adopted_after_a_slow_check() {
    let mut cluster = stray_after_maintenance();
    cluster.report_fact(&node("n1"), &slot("fs"), ProcessEventKind::Unhealthy("it does not run".into()));
    cluster.advance(1000);
    assert_eq!(cluster.take_log(), ["n1: stop fs", "n2: start fs"]);
}

#[test]
fn second_copy_stops_when_the_first_has_passed_its_check() {
    let mut cluster = stray_after_maintenance();
    cluster.report_fact(&node("n1"), &slot("fs"), ProcessEventKind::HealthPending(false));
    cluster.advance(100);
    assert_eq!(cluster.take_log(), ["n2: clean fs"]);
}

/// Advances time, and records the duties that the primary wants.
fn run_with_duties(cluster: &mut Cluster, seconds: u32) {
    for _ in 0..seconds * 10 {
        cluster.advance(100);
        let conditions =
            Conditions { has_quorum: true, has_duties: true, absent_voters: Some([].into()), ..<_>::default() };
        let mut record = None;
        cluster.with_node(&cluster.primary(), |recovery, now, out| {
            record = recovery.on_conditions(now, conditions, true, out)
        });
        let Some(ChangeKind::Fencing { changes, .. }) = record else { continue };
        let Catalog { fencing, unsupervised, .. } = Arc::make_mut(&mut cluster.catalog);
        changes.into_iter().for_each(|change| drop(fencing.apply(<_>::default(), change, unsupervised, |_| false)));
        cluster.edit(vec![]);
    }
}

/// Returns a cluster in which storage keeps failing on n1, while n2 is in maintenance.
fn failing_storage_beside_maintenance() -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2"], vec![]);
    let mut fs = service("fs", &[]);
    (fs.safeguards.probe, fs.safeguards.fencing) = (true, Fencing::Required);
    cluster.fails.insert((node("n1"), "fs".into()));
    cluster.edit(vec![Edit::Maintain(Scope::Node(node("n2")), Some(String::new())), Edit::Put(fs.into())]);
    run_with_duties(&mut cluster, 20);
    assert!(cluster.take_log().contains(&"n1: start fs".into()));
    cluster.fails.clear();
    cluster
}

#[test]
fn f1_retry_needs_a_recent_probe_of_a_node_in_maintenance() {
    let mut cluster = failing_storage_beside_maintenance();
    run_with_duties(&mut cluster, 60);
    assert_eq!(cluster.take_log(), ["n1: start fs"]);

    let mut cluster = failing_storage_beside_maintenance();
    cluster.strays.insert((node("n2"), slot("fs")));
    run_with_duties(&mut cluster, 60);
    assert_eq!(cluster.take_log(), [""; 0]);
}

#[test]
fn f1_result_of_a_probe_expires_in_maintenance() {
    let mut cluster = failing_storage_beside_maintenance();
    cluster.hangs.insert((node("n2"), "probe of fs".into()));
    run_with_duties(&mut cluster, 60);
    assert_eq!(cluster.take_log(), [""; 0]);
}

#[test]
fn adoption_that_takes_too_long_is_published_with_its_reason() {
    let mut cluster = Cluster::new(&["n1"], vec![]);
    cluster.strays.insert((node("n1"), slot("fs")));
    cluster.hangs.insert((node("n1"), "fs".into()));
    let mut fs = Service { start_timeout: Duration::from_secs(2), ..service("fs", &[]) };
    fs.safeguards.probe = true;
    cluster.edit(vec![Edit::Put(fs.into())]);
    cluster.advance(3000);
    assert_eq!(cluster.failures[0], (FailureKind::Adoption, "not ready within 2s".into()));
}
