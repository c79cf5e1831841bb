//! Tests of failing services: retries, and placement on other nodes.

use super::*;
use crate::types::{Network, Reach};

#[test]
fn u3_failing_service_is_retried_on_all_nodes_forever() {
    let mut cluster = Cluster::new(&["n1", "n2"], chain());
    let first = cluster.fail_on_host("db");
    cluster.advance(3000);
    let second = cluster.host("db").unwrap();
    assert_ne!(first, second);
    assert_eq!(cluster.stage(), Stage::Recovered);
    cluster.fail_on_host("db");
    cluster.advance(300_000);
    assert!(cluster.running.is_empty(), "{:?}", cluster.running);
    let status = cluster.nodes[&node("n1")].status(cluster.now).unwrap();
    assert_eq!(status.stage, Stage::Recovered, "the cluster goes on without it");
    let failed = status.units.iter().filter(|unit| unit.report.as_ref().is_some_and(|r| r.state == UnitState::Failed));
    assert!(failed.clone().all(|unit| unit.report.as_ref().unwrap().reason == "exit code 1"));
    assert_eq!(failed.count(), 2);
    let log = cluster.take_log();
    for name in ["n1", "n2"] {
        let tries = log.iter().filter(|line| **line == alloc::format!("{name}: start db")).count();
        assert!((8..30).contains(&tries), "{tries} tries at {name}");
    }
    // The service runs on the node that is repaired, whichever it is.
    cluster.fails.remove(&(node(&first), String::from("db")));
    cluster.advance(60_000);
    assert_eq!(cluster.host("db"), Some(first));
    assert!(cluster.host("top").is_some());
}

#[test]
fn u3_group_tries_other_nodes_for_a_later_member_with_growing_pauses() {
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], chain()[..2].to_vec());
    cluster.fails.extend(["n1", "n2", "n3"].map(|node_name| (node(node_name), String::from("web"))));
    cluster.crash("web");
    cluster.advance(600_000);
    cluster.take_log();
    cluster.advance(1_200_000);
    let moves = cluster.take_log().iter().filter(|line| line.ends_with("start db")).count();
    assert!((2..12).contains(&moves), "{moves} moves");
    let host = node(&cluster.host("db").unwrap());
    cluster.fails.retain(|(node_name, _)| *node_name == host);
    cluster.advance(660_000);
    assert!(cluster.host("web").is_some());
}

#[test]
fn u3_failures_count_while_a_dependent_stops() {
    let mut cluster = Cluster::new(&["n1"], chain());
    for _ in 0..4 {
        cluster.slow_stops.insert(String::from("web"));
        cluster.end_process(&node("n1"), &slot("db"), "killed");
        cluster.slow_stops.clear();
        cluster.end_process(&node("n1"), &slot("web"), "ended");
        cluster.advance(500);
    }
    let reports = cluster.nodes[&node("n1")].units();
    let db = reports.iter().find(|unit| unit.slot == slot("db")).unwrap();
    assert_eq!((db.state, db.tries), (UnitState::Failed, 4), "{:?}", cluster.log);
}

#[test]
fn a_move_clears_the_failures_on_its_target() {
    let mut cluster = Cluster::new(&["n1", "n2"], vec![service("db", &[])]);
    let first = cluster.fail_on_host("db");
    cluster.advance(3000);
    cluster.fails.clear();
    assert_ne!(cluster.host("db"), Some(first.clone()));
    assert_eq!(cluster.direct(Directive::Move(slot("db"), node(&first))), Ok(()));
    cluster.advance(1000);
    assert_eq!(cluster.host("db"), Some(first));
}

#[test]
fn operator_restart_clears_failures() {
    let mut cluster = Cluster::new(&["n1"], chain());
    cluster.fail_on_host("db");
    cluster.advance(30_000);
    cluster.fails.clear();
    assert_eq!(cluster.host("db"), None);
    assert_eq!(cluster.direct(Directive::Restart(name("db"))), Ok(()));
    assert!(cluster.host("top").is_some());
}

/// A health check that fails on one node only, long after the window in which failures count.
#[test]
fn u3_unhealthy_service_moves_to_another_node() {
    let mut cluster = Cluster::new(&["n1", "n2"], vec![service("web", &[])]);
    let first = cluster.host("web").unwrap();
    for _ in 0..4 {
        cluster.advance(50_000);
        if cluster.host("web").as_ref() == Some(&first) {
            cluster.report_fact(&node(&first), &slot("web"), ProcessEventKind::Unhealthy("no answer".to_string()));
        }
    }
    cluster.advance(1000);
    assert_ne!(cluster.host("web").unwrap(), first);
}

#[test]
fn u2_unfit_node_causes_immediate_failover() {
    let mut cluster = Cluster::new(&["n1", "n2"], vec![service("web", &[])]);
    let first = cluster.host("web").unwrap();
    cluster.end_process_with(
        &node(&first),
        &slot("web"),
        ProcessEventKind::CannotRun("there is no such unit".to_string()),
    );
    cluster.advance(100);
    assert!(cluster.host("web").is_some_and(|second| second != first), "{:?}", cluster.log);
}

/// Another instance of the service has failed on that node before.
#[test]
fn u2_instance_returns_after_failing_on_another_node() {
    let mut web = service("web", &[]);
    (web.placement.count, web.restart.tries) = (Count::Exactly(2), 0);
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![web]);
    let mut units: Vec<(NodeName, Slot)> = cluster.running.keys().cloned().collect();
    units.sort_by_key(|(_, slot)| slot.index);
    cluster.fails.insert((units[1].0.clone(), String::from("web")));
    for (host, slot) in units.iter().rev() {
        cluster.end_process(host, slot, "killed");
    }
    cluster.advance(10_000);
    assert_eq!(cluster.running.len(), 2, "{:?}", cluster.log);
}

/// The service has an instance on every node where the other service runs.
#[test]
fn u2_failed_service_moves_with_its_colocated_service() {
    let (vip, mut web) = (service("vip", &[]), service("web", &[]));
    (web.placement.count, web.placement.with, web.restart.tries) = (Count::Every, Some(name("vip")), 0);
    let mut cluster = Cluster::new(&["n1", "n2"], vec![vip, web]);
    let first = cluster.crash("web");
    cluster.advance(1000);
    let second = cluster.host("web");
    assert!(second.is_some() && second != Some(first), "{:?}", cluster.log);
    assert_eq!(cluster.host("vip"), second);
}

/// On one node, a requirement of the service waits for a service that hangs.
#[test]
fn u1_u2_failover_picks_a_node_with_working_requirements_and_stays() {
    let (mut net, mut log, mut web) = (service("net", &[]), service("log", &["net"]), service("web", &["log"]));
    (net.placement.count, log.placement.count) = (Count::Every, Count::Every);
    (web.placement.preferred, web.placement.keep) = (vec![node("n1"), node("n2")], false);
    (net.restart.tries, web.restart.tries) = (0, 0);
    let mut cluster = Cluster::new(&["n1", "n2", "n3"], vec![net, log, web]);
    cluster.hangs.insert((node("n2"), String::from("net")));
    cluster.end_process(&node("n2"), &slot("net"), "killed");
    // The service is tried again, and hangs.
    cluster.advance(6000);
    cluster.end_process(&node("n1"), &slot("web"), "killed");
    cluster.advance(500);
    assert_eq!(cluster.host("web").as_deref(), Some("n3"), "{:?}", cluster.log);
    // Neither a transition nor further attempts bring the service to its preferred node.
    cluster.take_log();
    cluster.run_transition();
    cluster.advance(60_000);
    let log = cluster.take_log();
    assert!(!log.iter().any(|line| line.contains("web")), "{log:?}");
}

/// A new service never gets ready, and the stop of another service hangs. Neither is related to the other services.
#[test]
fn u1_u2_hanging_service_blocks_no_unrelated_service() {
    let mut cluster = Cluster::new(&["n1", "n2"], [chain(), vec![service("stuck", &[])]].concat());
    cluster.slow_stops.insert("stuck".to_string());
    cluster.edit(vec![Edit::Remove(name("stuck"))]);
    cluster.hangs = cluster.up.iter().map(|name| (name.clone(), String::from("new"))).collect();
    cluster.edit(vec![Edit::Put(Arc::new(service("new", &[])))]);
    cluster.take_log();
    for crashed in ["top", "web", "db"] {
        cluster.crash(crashed);
        cluster.advance(500);
        assert!(cluster.host("top").is_some(), "{crashed}: {:?}", cluster.log);
    }
    // A transition does not wait for the hanging service either.
    let before = cluster.host("db").unwrap();
    cluster.kill_node(&before);
    cluster.run_transition();
    cluster.advance(200);
    assert!(cluster.host("top").is_some(), "{:?}", cluster.log);
}

#[test]
fn start_timeout_stops_and_retries_the_instance() {
    let mut cluster = Cluster::new(&["n1"], vec![]);
    cluster.hangs.insert((node("n1"), String::from("db")));
    cluster.edit(vec![Edit::Put(Arc::new(service("db", &[])))]);
    cluster.take_log();
    cluster.advance(30_000);
    assert_eq!(cluster.take_log(), ["n1: stop db"]);
    let status = cluster.nodes[&node("n1")].status(cluster.now).unwrap();
    let report = status.units[0].report.as_ref().unwrap();
    assert_eq!((report.state, &report.reason[..]), (UnitState::Backoff, "not ready within 30s"));
    cluster.hangs.clear();
    cluster.advance(500);
    assert_eq!(cluster.stage(), Stage::Recovered);
}

#[test]
fn stop_after_expired_right_is_no_failure() {
    let mut db = service("db", &[]);
    db.restart.tries = 0;
    let mut cluster = Cluster::new(&["n1"], vec![db]);
    let (host, epoch) = (node("n1"), cluster.epoch);
    cluster.with_node(&host, |recovery, now, _| recovery.on_right(Some((epoch, now))));
    cluster.now = cluster.now + Duration::from_millis(500);
    cluster.end_process(&host, &slot("db"), "its right to run was over");
    cluster.take_log();
    cluster.with_node(&host, |recovery, now, _| recovery.on_right(Some((epoch, now + Duration::from_secs(9)))));
    cluster.advance(100);
    assert_eq!(cluster.take_log(), ["n1: start db"]);
}

#[test]
fn r1_instance_with_expired_right_is_reported_as_stopping() {
    let mut cluster = Cluster::new(&["n1"], vec![service("db", &[])]);
    let (host, epoch) = (node("n1"), cluster.epoch);
    cluster.with_node(&host, |recovery, now, _| recovery.on_right(Some((epoch, now))));
    cluster.slow_stops.insert(String::from("db"));
    cluster.now = cluster.now + Duration::from_secs(5);
    let view = ViewId { incarnation: Incarnation(epoch.0), controller: host.clone() };
    let request = RecoveryMessage::StatusRequest { epoch: epoch.next(), view };
    cluster.with_node(&host, |recovery, now, out| recovery.on_message(now, &node("n1"), request, out));
    assert_eq!(cluster.nodes[&host].units()[0].state, UnitState::Stopping, "the right to run it is over");
}

#[test]
fn with_manual_failover_an_instance_stays_where_it_fails() {
    let manual = Service { failover: Failover::Manual, ..service("db", &[]) };
    let mut cluster = Cluster::new(&["n1", "n2"], vec![manual]);
    let first = cluster.fail_on_host("db");
    cluster.advance(120_000);
    assert_eq!(cluster.host("db"), None);
    cluster.fails.clear();
    cluster.advance(60_000);
    assert_eq!(cluster.host("db"), Some(first));
}

#[test]
fn reserved_name_reports_the_free_command() {
    let mut cluster = Cluster::new(&["n1"], vec![]);
    let path = Path::new("_quorate/services/db/0").unwrap();
    cluster.names.insert(path.clone(), VecDeque::from([(node("n9"), 0)]));
    let manual = Service { failover: Failover::Manual, ..service("db", &[]) };
    cluster.edit(vec![Edit::Put(Arc::new(manual))]);
    let reason = |cluster: &mut Cluster, reserved: bool| {
        cluster.with_node(&node("n1"), |recovery, _, _| recovery.mark_reserved(|name| reserved && *name == path));
        cluster.nodes[&node("n1")].units()[0].reason.clone()
    };
    assert_eq!(reason(&mut cluster, false), "");
    assert!(reason(&mut cluster, true).ends_with("(see `quorate free _quorate/services/db/0`)"));
    assert_eq!(reason(&mut cluster, false), "");
}

#[test]
fn instance_outlasts_an_outage_of_its_network_within_its_grace() {
    let front = Network::new("front").unwrap();
    let set_reach = |cluster: &mut Cluster, host: &str, reach: Reach| {
        cluster.with_node(&node(host), |recovery, now, out| {
            recovery.on_networks(now, [(front.clone(), reach)].into(), out)
        });
    };
    let mut cluster = Cluster::new(&["n1", "n2"], vec![]);
    ["n1", "n2"].into_iter().for_each(|host| set_reach(&mut cluster, host, Reach::Linked));
    let mut vip = Service { grace: Duration::from_secs(3), ..service("vip", &[]) };
    (vip.placement.network, vip.placement.preferred) = (Some(front.clone()), vec![node("n1")]);
    cluster.edit(vec![Edit::Put(vip.into())]);
    assert_eq!(cluster.take_log(), ["n1: start vip"]);
    let log_after = |cluster: &mut Cluster, millis: u64| {
        cluster.advance(millis);
        cluster
            .with_node(&node("n1"), |recovery, now, out| drop(recovery.on_conditions(now, <_>::default(), true, out)));
        cluster.take_log()
    };
    for _ in 0..2 {
        set_reach(&mut cluster, "n1", Reach::Down);
        assert_eq!(log_after(&mut cluster, 2000), [""; 0]);
        set_reach(&mut cluster, "n1", Reach::Linked);
    }
    set_reach(&mut cluster, "n1", Reach::Down);
    assert_eq!(log_after(&mut cluster, 2500), ["n1: stop vip", "n2: start vip"]);
}
